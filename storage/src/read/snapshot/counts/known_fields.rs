//! Tells which fields a tenant's records have at all, for the types of columns and for warnings.
//!
//! Many queries ask, so each piece of the shard list keeps its answer.
//! For a reader with a filter, the cache keeps the answer of each segment.

use std::sync::Arc;

use super::fields::Fields;
use crate::memtable::ShardList;
use crate::model::field_stats::{FieldCounts, field_columns};
use crate::model::{UnixNanos, column};
use crate::predicate::{Predicate, RequiredColumns, TIME_COLUMNS};
use crate::read::snapshot::reuse::{Reusing as _, WholeSegment};
use crate::read::snapshot::scan::hidden::HiddenRows;
use crate::read::snapshot::scan::segments::Segment;
use crate::read::snapshot::scan::source::Source;
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::read::snapshot::scan::{self, RowSink, Scan, ScanError, ScanOrder};
use crate::read::snapshot::shared::{SharedScan, Sharing};
use crate::read::snapshot::{Coverage, ReadError, Snapshot};

impl Snapshot {
    /// The fields of all records and the types of their values, from the metadata of batches in
    /// memory and shards. Only shards without this metadata, or with deleted records, are read. The
    /// counts for records in memory include deleted ones.
    pub fn known_fields(
        &self,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(FieldCounts, Coverage), ReadError> {
        if self.filter().is_some() {
            return self.read_known_fields(cancelled);
        }
        let (mut all, mut coverage) = (FieldCounts::default(), self.coverage_of_parts());
        let mut add = |part: &Snapshot| {
            part.read_known_fields(cancelled).map(|(counts, own)| {
                let is_whole = own.failures.is_empty() && own.covered.is_none();
                coverage.include(own);
                (counts, is_whole)
            })
        };
        all.add_all(add(&Snapshot { shards: Arc::default(), ..self.clone() })?.0);
        let with_deleted = self.hidden.tombstones.locate(&self.id_index).among(&self.shards);
        let stored = Snapshot { batches: Vec::new(), unreadable: Vec::new(), ..self.clone() };
        for (first, shards, known) in self.shards.pieces() {
            let next = with_deleted.get(with_deleted.partition_point(|at| *at < first));
            let has_deleted = next.is_some_and(|at| *at < first + shards.len());
            if let Some(counts) = known.get().filter(|_| !has_deleted) {
                all.add_all(counts.clone());
                continue;
            }
            let hidden = if has_deleted { self.hidden.clone() } else { HiddenRows::default() };
            let piece = Snapshot { shards: Arc::new(shards), hidden, ..stored.clone() };
            let (counts, is_whole) = add(&piece)?;
            if is_whole && !has_deleted {
                known.get_or_init(|| counts.clone());
            }
            all.add_all(counts);
        }
        Ok((all, coverage))
    }

    /// The batches and shards that may have records of a time range.
    pub fn around(&self, start: Option<UnixNanos>, end: Option<UnixNanos>) -> Snapshot {
        let range = TimeRange(start, end);
        let shards = self.shards.part(|it| range.overlaps(it.time_min, it.time_max));
        let mut around = Snapshot { shards: Arc::new(shards), ..self.clone() };
        around.batches.retain(|batch| range.overlaps(batch.times().0, batch.times().1));
        around
    }

    /// Its shards, with the batches and so many of the newest shards of the whole snapshot.
    pub fn with_newest(&self, whole: &Snapshot, shards: usize) -> Snapshot {
        let newest = whole.shards.iter().rev().take(shards);
        let added = Vec::from_iter(newest.filter(|it| self.shards.find(it).is_none()).cloned());
        Snapshot { shards: Arc::new(self.shards.changed(&[], &added)), ..whole.clone() }
    }

    /// The number of its shards.
    pub fn shard_count(&self) -> usize {
        self.shards.len()
    }

    /// The records in memory and in so many shards with the latest times.
    pub fn newest(&self, shards: usize) -> Snapshot {
        let newest = self.shards.iter().rev().take(shards).cloned().collect();
        Snapshot { shards: Arc::new(ShardList::new(newest)), ..self.clone() }
    }

    /// Reads the fields of all sources.
    fn read_known_fields(
        &self,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(FieldCounts, Coverage), ReadError> {
        let is_filtered = self.filter().is_some();
        let question = is_filtered.then(|| self.question_of_metadata(KnownFields::NAME)).flatten();
        let empty = Fields { range: TimeRange(None, None), counts: Default::default() };
        let mut sink = empty.clone();
        let mut coverage = self.coverage_of_parts();
        let columns = RequiredColumns::default().with(&field_columns()).with(&[column::LINE_FORM]);
        let columns = columns.with(&TIME_COLUMNS).with_every_attribute();
        let all = Predicate::All;
        let scan = Scan::new(&all, columns, &self.hidden, ScanOrder::Whole);
        let read = |source: &Source, sink: &mut Fields, cancelled: &dyn Fn() -> bool| match source {
            Source::Memory(_, batch) if !is_filtered => self.load(batch).map(|batch| {
                batch.into_iter().for_each(|batch| sink.counts.add_all(batch.fields().clone()));
            }),
            Source::Memory(_, batch) => self.load(batch)?.map_or(Ok(()), |batch| {
                scan::live(&batch, &self.hidden, &all, cancelled, sink)
                    .map_err(|ReadError::Cancelled| ScanError::Cancelled)
            }),
            Source::Segment(Segment { meta, .. }) => {
                let read = |sink: &mut dyn RowSink| scan.shard(self, meta, sink, cancelled);
                if let Some(question) = &question
                    && sink.add_segment(&WholeSegment { meta, question, read: &read })?
                {
                    return Ok(());
                }
                read(sink)
            }
        };
        let sharing =
            Sharing::new(&KnownFields, |sink: &mut Fields, it, _| sink.counts.add_all(it));
        let (sources, target) = (self.sources_of(&scan), (&mut sink, Some(&sharing)));
        self.read_sources(&sources, (&read, &read), cancelled, target, &mut coverage)?;
        Ok((sink.counts, coverage))
    }
}

/// The scan of [`Snapshot::known_fields`].
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct KnownFields;

impl SharedScan for KnownFields {
    const NAME: &'static str = "known-fields";
    type Answer = FieldCounts;

    fn answer(
        &self,
        part: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Option<Self::Answer>, Coverage), ReadError> {
        part.known_fields(cancelled).map(|(counts, coverage)| (Some(counts), coverage))
    }
}
