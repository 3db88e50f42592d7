//! Selects the records that a rewrite of shards drops: deleted and expired ones.

use std::sync::Arc;

use arrow::array::{BooleanArray, RecordBatch};
use arrow::compute::filter_record_batch;

use crate::memtable::Tombstones;
use crate::model::{RecordId, RecordsView, UnixNanos, column};
use crate::retention::RetentionInForce;
use crate::shard::{Projection, ShardError, ShardMeta, ShardReader};

/// How long, in nanoseconds, an expired record may stay in a shard with records that are not
/// expired.
const OVERDUE_NS_MAX: u64 = 86_400_000_000_000;

/// The records to drop from the shards of one tenant.
#[derive(Clone, Debug)]
pub(crate) struct PurgeFilter {
    pub(crate) tombstones: Arc<Tombstones>,
    pub(crate) retention: Arc<RetentionInForce>,
    /// The trusted time; without it only the records of a confirmed preview expire.
    pub(crate) now: Option<UnixNanos>,
}

impl PurgeFilter {
    /// The time at which the age of a record is judged.
    fn now_for(&self, record: RecordId) -> Option<UnixNanos> {
        let confirmation = self.retention.confirmation.filter(|it| record < it.before);
        self.now.max(confirmation.map(|it| it.time))
    }

    /// Whether every record of the shard is expired.
    pub(crate) fn all_expired(&self, shard: &ShardMeta) -> bool {
        let last = self.retention.end_of_all(shard.signal, shard.time_max);
        self.now_for(shard.record_max).is_some_and(|now| last <= now)
    }

    /// Whether no record of the shard is expired.
    pub(crate) fn none_expired(&self, shard: &ShardMeta) -> bool {
        let first = self.retention.end_of_any(shard.signal, shard.time_min);
        self.now_for(shard.record_min).is_none_or(|now| first > now)
    }

    /// Whether some records of the shard may expire long before others.
    pub(crate) fn partly_expired(&self, shard: &ShardMeta) -> bool {
        let first = self.retention.end_of_any(shard.signal, shard.time_min);
        let last = self.retention.end_of_all(shard.signal, shard.time_max);
        self.now.is_some_and(|now| first <= now) && last.0 - first.0 > OVERDUE_NS_MAX
    }

    /// Whether each record of a batch is expired.
    fn expired(&self, view: &RecordsView<'_>) -> Vec<bool> {
        let is_past = |(row, end)| self.now_for(view.record_id(row)).is_some_and(|now| now >= end);
        self.retention.ends(view).into_iter().enumerate().map(is_past).collect()
    }

    /// When to rewrite the shard without its expired records: as soon as half of them are expired,
    /// and at the latest a day after the first. If all of them expire within that day, the shard is
    /// not rewritten but removed as a whole. `ends` are the times at which its records expire.
    pub(crate) fn next_purge(mut ends: Vec<UnixNanos>) -> UnixNanos {
        ends.sort_unstable();
        let (Some(first), Some(last)) = (ends.first(), ends.last()) else { return UnixNanos::MAX };
        let latest = UnixNanos(first.0.saturating_add(OVERDUE_NS_MAX));
        if *last <= latest { *last } else { ends[(ends.len() - 1) / 2].min(latest) }
    }

    /// When some records of a segment expire: the first, the last, and an even sample of the
    /// others.
    pub(crate) fn sampled_ends(&self, segment: &ShardReader) -> Result<Vec<UnixNanos>, ShardError> {
        const SAMPLED_MIN: usize = 4_096;
        let mut ends = Vec::new();
        self.read_ages(segment, &mut |view| ends.extend(self.retention.ends(view)))?;
        ends.sort_unstable();
        let last = ends.pop();
        let step = (ends.len() / SAMPLED_MIN).max(1);
        Ok(ends.into_iter().step_by(step).chain(last).collect())
    }

    /// Whether a record of the segment is deleted or expired.
    pub(crate) fn drops_any(&self, segment: &ShardReader) -> Result<bool, ShardError> {
        Ok(!self.tombstones.rows_of_shard(segment)?.is_empty()
            || (!self.none_expired(&segment.meta) && self.past(segment)? > 0))
    }

    /// How many records of the shard are expired.
    pub(crate) fn past(&self, shard: &ShardReader) -> Result<u64, ShardError> {
        let mut count = 0;
        self.read_ages(shard, &mut |view| {
            count += self.expired(view).into_iter().map(u64::from).sum::<u64>();
        })?;
        Ok(count)
    }

    /// Reads the columns that decide whether a record is expired.
    fn read_ages(
        &self,
        shard: &ShardReader,
        visit: &mut dyn FnMut(&RecordsView<'_>),
    ) -> Result<(), ShardError> {
        let columns = self.retention.columns(shard.meta.signal).with(&[column::RECORD_ID]);
        shard.read(&shard.all(), Projection::Columns(&columns), &mut |view, _| {
            visit(view);
            Ok(true)
        })?;
        Ok(())
    }

    /// The records of a shard that are neither deleted nor expired.
    pub(crate) fn surviving_records(
        &self,
        shard: &ShardReader,
    ) -> Result<Vec<RecordBatch>, ShardError> {
        let deleted = self.tombstones.rows_of_shard(shard)?;
        let may_expire = !self.none_expired(&shard.meta);
        let mut first = 0;
        let mut stay = Vec::new();
        for batch in shard.batches()? {
            let view = RecordsView::new(shard.meta.signal, &batch);
            let expired = if may_expire { self.expired(&view) } else { vec![false; view.len()] };
            let rows =
                (0..view.len()).map(|row| !deleted.contains(first + row as u32) && !expired[row]);
            let rows: BooleanArray = rows.map(Some).collect();
            first += view.len() as u32;
            stay.push(filter_record_batch(&batch, &rows)?);
        }
        if u64::from(first) != shard.meta.rows {
            return Err(ShardError::Form(format!(
                "it has {first} rows, but {} in the catalog",
                shard.meta.rows
            )));
        }
        Ok(stay)
    }
}
