//! Names the records of a snapshot that are in no shard yet, and rows among them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::hidden::HiddenRows;
use crate::memtable::{LogBatch, MemBatch};
use crate::model::{IdTerm, RecordId, Signal, UnixNanos};
use crate::predicate::Predicate;
use crate::read::snapshot::{ReadError, scan};

/// Records of one signal that are in no shard.
#[derive(Clone)]
pub(crate) enum Batch {
    Here(Arc<MemBatch>),
    InLog(Arc<LogBatch>),
}

impl Batch {
    /// Its earliest and its latest time.
    pub(crate) fn times(&self) -> (UnixNanos, UnixNanos) {
        match self {
            Batch::Here(batch) => (batch.time_min, batch.time_max),
            Batch::InLog(batch) => (batch.summary.time_min, batch.summary.time_max),
        }
    }

    /// No record has an id below the first or above the second.
    pub(crate) fn record_ids(&self) -> (RecordId, RecordId) {
        match self {
            Batch::Here(batch) => (batch.record_first(), batch.record_last()),
            Batch::InLog(batch) => {
                let first = batch.object.record_first;
                (first, RecordId(first.0 + batch.object.records.saturating_sub(1)))
            }
        }
    }

    /// Whether it is in one of the log objects with these versions.
    pub(crate) fn is_in(&self, versions: &BTreeSet<u64>) -> bool {
        matches!(self, Batch::InLog(batch) if versions.contains(&batch.object.version))
    }

    pub(crate) fn signal(&self) -> Signal {
        match self {
            Batch::Here(batch) => batch.signal,
            Batch::InLog(batch) => batch.summary.signal,
        }
    }

    pub(crate) fn may_match(&self, predicate: &Predicate) -> bool {
        let (time_min, time_max) = self.times();
        predicate.may_match_between(time_min, time_max) && !predicate.excludes_signal(self.signal())
    }
}

/// Which rows are read.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) enum Selection<'a> {
    /// Those that match and are not hidden.
    Matching(Cow<'a, Predicate>),
    /// Those that have one of the ids and are not hidden.
    WithIds(Cow<'a, [IdTerm]>),
    /// These, by the number of their batch.
    At(BTreeMap<usize, Vec<u32>>),
}

impl Selection<'_> {
    pub(crate) fn rows(
        &self,
        (number, batch): (usize, &MemBatch),
        hidden: &HiddenRows,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<u32>, ReadError> {
        match self {
            Selection::Matching(predicate) => scan::matching(batch, hidden, predicate, cancelled),
            Selection::WithIds(terms) => {
                let rows = batch.rows_with(terms).into_iter().map(|row| row as u32);
                Ok(hidden.visible_in_batch(batch, rows.collect()))
            }
            Selection::At(rows) => Ok(rows.get(&number).cloned().unwrap_or_default()),
        }
    }

    /// The same for some batches only.
    pub(crate) fn of(&self, batches: &[(usize, Arc<LogBatch>)]) -> Selection<'_> {
        match self {
            Selection::Matching(predicate) => Selection::Matching(Cow::Borrowed(predicate)),
            Selection::WithIds(terms) => Selection::WithIds(Cow::Borrowed(terms)),
            Selection::At(rows) => {
                let own = batches.iter().filter_map(|(at, _)| Some((*at, rows.get(at)?.clone())));
                Selection::At(own.collect())
            }
        }
    }
}
