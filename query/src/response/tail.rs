//! The events of a tail.

use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;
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

/// Where a tail resumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TailCursor {
    /// The first new record that was not sent whole.
    pub next_record: RecordId,
    /// How many of the rows that steps make of that record were sent.
    pub rows_sent: usize,
    /// How many rows of the backfill were not sent. They are its newest.
    pub older_left: usize,
}

impl From<RecordId> for TailCursor {
    fn from(next_record: RecordId) -> TailCursor {
        TailCursor { next_record, rows_sent: 0, older_left: 0 }
    }
}

/// Writes `17` before a record, `17.2` after two of its rows, and `17-3` if three older rows come
/// first.
impl fmt::Display for TailCursor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.next_record.0, self.rows_sent, self.older_left) {
            (id, 0, 0) => write!(formatter, "{id}"),
            (id, rows, 0) => write!(formatter, "{id}.{rows}"),
            (id, _, older) => write!(formatter, "{id}-{older}"),
        }
    }
}

impl FromStr for TailCursor {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<TailCursor, ParseIntError> {
        let before = |id: &str| id.parse().map(|id| TailCursor::from(RecordId(id)));
        if let Some((id, rows)) = text.split_once('.') {
            Ok(TailCursor { rows_sent: rows.parse()?, ..before(id)? })
        } else if let Some((id, older)) = text.split_once('-') {
            Ok(TailCursor { older_left: older.parse()?, ..before(id)? })
        } else {
            before(text)
        }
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
        cursor: TailCursor,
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
