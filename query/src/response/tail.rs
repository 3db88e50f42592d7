//! The events of a tail.

use std::sync::{Arc, OnceLock};

use needle_storage::model::{Record, RecordId};

/// A record for tails, together with its serialized form.
#[derive(Debug)]
pub struct TailedRecord {
    record: Record,
    shown: OnceLock<Box<str>>,
}

impl TailedRecord {
    /// The record.
    pub fn record(&self) -> &Record {
        &self.record
    }

    /// The serialized form. The first tail creates it, and the others reuse it.
    pub fn shown(&self, show: impl FnOnce(&Record) -> String) -> &str {
        self.shown.get_or_init(|| show(&self.record).into())
    }
}

impl From<Record> for TailedRecord {
    fn from(record: Record) -> Self {
        TailedRecord { record, shown: OnceLock::new() }
    }
}

/// An event of a tail.
#[derive(Clone, Debug)]
pub enum TailEvent {
    /// A matching record.
    Record {
        /// The record. All tails that it matches share it.
        record: Arc<TailedRecord>,
        /// The cursor to resume after this record.
        cursor: RecordId,
    },
    /// Some records were skipped, because the client was too slow or resumed too late.
    Gap {
        /// Number of skipped records, matching or not; 0 if the backfill lacks some.
        skipped: u64,
        /// The cursor to resume after the gap.
        cursor: RecordId,
    },
    /// There was no match for a while.
    Heartbeat {
        /// The cursor to resume from here.
        cursor: RecordId,
    },
}
