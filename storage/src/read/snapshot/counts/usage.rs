//! Tells how much space shards take, and reads what is in them.

use crate::model::Signal;
use crate::model::field_stats::field_columns;
use crate::predicate::{Predicate, RequiredColumns, TIME_COLUMNS};
use crate::read::snapshot::column_scan::{RowVisitor, TimeBounded};
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::read::snapshot::{Coverage, ReadError, Snapshot};

/// The size of some shards, with their indexes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredSize {
    /// The number of their records.
    pub records: u64,
    /// The length of their files.
    pub bytes: u64,
}

impl Snapshot {
    /// The size of the shards of a signal. It includes hidden records.
    pub fn stored_size(&self, signal: Signal) -> StoredSize {
        let shards = self.shards.iter().filter(|shard| shard.signal == signal);
        shards.fold(StoredSize::default(), |sum, shard| StoredSize {
            records: sum.records + shard.rows,
            bytes: sum.bytes + shard.bytes,
        })
    }

    /// The records that are in shards, and the others.
    pub fn flushed_and_unflushed(&self) -> (Snapshot, Snapshot) {
        let flushed = Snapshot { batches: Vec::new(), ..self.clone() };
        (flushed, Snapshot { shards: Default::default(), ..self.clone() })
    }

    /// Calls `visit` with all rows of a signal, unordered. The view has every field.
    pub fn scan_fields<'a>(
        &self,
        signal: Signal,
        cancelled: &dyn Fn() -> bool,
        visit: &'a mut RowVisitor<'a>,
    ) -> Result<Coverage, ReadError> {
        let columns = RequiredColumns::default().with(&field_columns());
        let columns = columns.with(&TIME_COLUMNS).with_every_attribute();
        let mut sink = TimeBounded { range: TimeRange(None, None), needs_time: true, visit };
        self.sweep(&Predicate::Signal(signal), columns, cancelled, (&mut sink, None))
    }
}
