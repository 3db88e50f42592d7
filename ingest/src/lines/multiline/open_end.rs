//! Describes the end of a record to which lines may still be joined.

use needle_storage::model::UnixNanos;

use super::join::{RepeatedHead, Tail};
use crate::lines::fields::entry::Entry;
use crate::open_records::StoredEnd;

/// More lines without any mark are no message, but the output of something else.
pub(crate) const PLAIN_LINES_MAX: usize = 1_000;

/// What decides whether the next line of its source belongs to a record.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OpenEnd {
    pub(crate) tail: Tail,
    /// Where the names in its head end, if that has a time and a level.
    pub(crate) names_end: Option<usize>,
    /// Where the level stands in its first line.
    pub(crate) level_at: (usize, usize),
    pub(crate) repeated: RepeatedHead,
    /// The time of the envelope of its last line.
    pub(crate) time: Option<UnixNanos>,
    /// The level of the envelope of its first line; 0 for none.
    pub(crate) severity: u8,
    /// How many more lines without any mark it takes.
    pub(crate) plain_lines_left: usize,
    /// Whether its last line lacks a part, which the next request may begin with.
    pub(crate) is_cut: bool,
}

impl OpenEnd {
    /// Of a record that has only what its envelopes say.
    pub(crate) fn of(envelopes: &Entry<'_>) -> OpenEnd {
        let severity = envelopes.level.as_ref().map_or(0, |level| level.severity.0);
        OpenEnd { time: envelopes.time, severity, ..OpenEnd::default() }
    }

    /// What the next request gets of it.
    pub(crate) fn stored(self) -> StoredEnd {
        StoredEnd {
            tail: self.tail,
            stamp: self.time.map(|time| time.0),
            envelope_severity: self.severity,
            takes_plain: self.plain_lines_left > 0,
            is_cut: self.is_cut,
        }
    }
}
