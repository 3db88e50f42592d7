//! Counts which fields records have.

use serde::{Deserialize, Serialize};

use crate::model::field_stats::FieldCounts;
use crate::model::{RecordsView, UnixNanos};
use crate::predicate::Predicate;
use crate::read::shard_cache::ShardCache;
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::shard::{ShardMeta, ShardReader};

use crate::read::snapshot::reuse::{Reusing, WholeSegment};
use crate::read::snapshot::scan::{RowNumbers, RowSink, ScanError};
use crate::read::snapshot::shared::SharedScan;
use crate::read::snapshot::sweep::{CountFields, Total};
use crate::read::snapshot::{Coverage, ReadError, Snapshot};

/// Counts the fields of records between two times.
#[derive(Clone)]
pub(crate) struct Fields {
    pub(crate) range: TimeRange,
    pub(crate) counts: FieldCounts,
}

impl Fields {
    fn take_counts(&mut self, shard: &ShardMeta, fields: &CountFields<'_>) -> bool {
        let counts = self.bounds_suffice(shard.time_min, shard.time_max).then(fields).flatten();
        counts.map(|counts| self.counts.add_all(counts)).is_some()
    }
}

impl Total for Fields {
    type Part = Fields;

    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.wants(time_min, time_max)
    }

    fn take_compound(&mut self, shard: &ShardMeta, fields: &CountFields<'_>) -> bool {
        self.take_counts(shard, fields)
    }

    fn empty_part(&self) -> Self::Part {
        Fields { counts: FieldCounts::default(), ..*self }
    }

    fn bytes_of(part: &Self::Part) -> Option<usize> {
        (!part.counts.more).then(|| part.counts.memory_bytes())
    }

    fn merge(&mut self, part: Self::Part) {
        self.counts.add_all(part.counts);
    }
}

impl Reusing for Fields {
    fn add_segment(&mut self, segment: &WholeSegment<'_>) -> Result<bool, ScanError> {
        let counts = segment.result((), || self.empty_part(), |part| part.counts)?;
        Ok(counts.map(|counts| self.counts.add_all(FieldCounts::clone(&counts))).is_some())
    }
}

impl RowSink for Fields {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.range.overlaps(time_min, time_max)
    }

    fn take_shard(&mut self, shard: &ShardReader, cache: &ShardCache) -> bool {
        let unpacked = || cache.unpacked_fields(&shard.meta, || shard.packed_fields());
        self.take_counts(&shard.meta, &|| shard.fields().cloned().or_else(unpacked))
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.range.contains(time_min, time_max)
    }

    fn take_between(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        _time_min: UnixNanos,
        _time_max: UnixNanos,
    ) {
        self.counts.add(view, rows);
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        self.counts.add(view, &self.range.select(view, rows));
    }
}

/// The parameters of [`Snapshot::fields`].
#[derive(Serialize, Deserialize)]
pub(crate) struct FieldScan {
    pub(crate) predicate: Predicate,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
}

impl SharedScan for FieldScan {
    const NAME: &'static str = "fields";
    type Answer = FieldCounts;

    fn answer(
        &self,
        part: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Option<Self::Answer>, Coverage), ReadError> {
        let (counts, coverage) = part.fields(&self.predicate, self.start, self.end, cancelled)?;
        Ok((Some(counts).filter(|counts| !counts.more), coverage))
    }
}
