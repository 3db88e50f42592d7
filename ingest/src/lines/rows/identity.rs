//! Decides whether the content of a request of logs identifies it, so that an equal request is a
//! retry. Equal events may happen within one second, so a whole second is not enough.

use std::hash::Hash;

use needle_storage::model::UnixNanos;

use crate::ids::RecordIds;
use crate::lines::fields::unordered::SOURCE_HASHER;

/// What the records of a request have shown so far.
#[derive(Debug, Default)]
pub(crate) struct RequestIdentity {
    /// Whether a time or the id of a document identifies it by itself.
    pub(crate) is_certain: bool,
    /// The first time that a record or an envelope had.
    first_time: Option<UnixNanos>,
    /// The hash of the first record.
    first_record: Option<u64>,
    has_different_records: bool,
    has_id: bool,
}

impl RequestIdentity {
    /// Whether an equal request is a retry. An id counts only among different records, because a
    /// loop may log one line with one id many times a second.
    pub(crate) fn is_known(&self) -> bool {
        self.is_certain || self.first_time.is_some() && self.has_id && self.has_different_records
    }

    /// Takes a time that the request has. A fraction of a second, or a second time, identifies it.
    pub(crate) fn note_time(&mut self, time: Option<UnixNanos>) {
        if let Some(time) = time.filter(|time| time.0 != 0 && !self.is_certain) {
            self.is_certain =
                time.0 % 1_000_000_000 != 0 || *self.first_time.get_or_insert(time) != time;
        }
    }

    /// Takes the ids and the text of a record.
    pub(crate) fn note_record(&mut self, ids: &RecordIds, text: impl Hash) {
        self.has_id |= ids.trace_id.is_some() || ids.request_id.is_some();
        if !self.is_certain && !self.has_different_records {
            let hash = SOURCE_HASHER.hash_one((ids.trace_id, &ids.request_id, text));
            self.has_different_records = *self.first_record.get_or_insert(hash) != hash;
        }
    }
}
