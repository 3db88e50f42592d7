//! Reuses a result that needs many reads, such as the stitched requests of some time.
//!
//! Such a result belongs to no segment, because a late record of a request may be anywhere. So the
//! snapshot notes the *read set* while the result is computed: the times that were scanned, and the
//! ids that were looked up. The result holds until a record arrives with such a time or id, or
//! until stored records are removed. Optimistic transactions validate their reads in the same way
//! (Kung and Robinson, ACM TODS 6 (1981), 213-226).

use std::any::{Any, type_name};
use std::borrow::Cow;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use serde::Serialize;

use super::scan::batch::Selection;
use super::scan::time_range::TimeRange;
use super::shared::batch_read::BatchRead;
use super::{Coverage, ReadError, Snapshot, scan};
use crate::id_index::keys_of;
use crate::model::id_terms::for_each_id_hash;
use crate::model::{IdHash, IdTerm, RecordId, RecordsView, Tenant, UnixNanos, column};
use crate::predicate::{Predicate, RequiredColumns, TIME_COLUMNS};
use crate::read::partial_cache::CachedQuestion;
use crate::shard::{Projection, RowRanges};

/// The columns by which a record is in a read set, besides its time.
const ID_COLUMNS: [&str; 6] = [
    column::RECORD_ID,
    column::TRACE_ID,
    column::SPAN_ID,
    column::REQUEST_ID,
    column::MORE_IDS,
    column::LINKS,
];

/// A result that depends only on the question of its caller, and on searches, scans of columns,
/// counts and lookups of ids.
pub trait ReusableResult: Any + Send + Sync {
    /// With more new rows to check, it is quicker to compute the result again.
    const CHECKED_ROWS_MAX: u64;

    /// Its approximate memory. None if some reads have failed, or if it will soon change.
    fn bytes(&self) -> Option<usize>;
}

/// The results of one question, for one query.
pub struct ReusableResults<'s> {
    snapshot: &'s Snapshot,
    /// None if the snapshot keeps no results.
    question: Option<CachedQuestion>,
}

/// What a snapshot was taken of.
#[derive(Clone)]
pub(super) struct Origin {
    pub(super) tenant: Tenant,
    /// It changes when stored records are removed.
    pub(super) removal_epoch: u64,
    /// The numbers of batches and of shards. A snapshot of some of them keeps no results.
    pub(super) sources: (usize, usize),
}

/// A result in the cache.
struct Entry<T> {
    result: Arc<T>,
    reads: ReadSet,
    /// No record below this id changes the result.
    checked_until: AtomicU64,
}

/// The times and the ids that some reads have asked for.
#[derive(Default)]
pub(super) struct ReadSet {
    times: Vec<TimeRange>,
    keys: Vec<IdHash>,
    /// Whether it has a result that could not be kept.
    is_unusable: bool,
}

/// The times and the ids of the records of a snapshot from some id on.
#[derive(Default)]
pub(super) struct NewRecords {
    from: RecordId,
    /// Both are ascending.
    times: Vec<UnixNanos>,
    keys: Vec<IdHash>,
}

impl ReusableResults<'_> {
    /// The cached result of a variant of the question, if it still holds and `fits`. Otherwise
    /// `compute` reads it from the snapshot that it gets.
    pub fn get_or_compute<T: ReusableResult>(
        &self,
        variant: impl Hash,
        fits: impl FnOnce(&T) -> bool,
        compute: impl FnOnce(Snapshot) -> Result<T, ReadError>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Arc<T>, ReadError> {
        let snapshot = self.snapshot;
        let Some(question) = &self.question else { return compute(snapshot.clone()).map(Arc::new) };
        let variant = (type_name::<T>(), variant);

        // The result may be a part of a larger one, which then depends on the same reads.
        if let Some(known) = question.peek_whole::<Entry<T>>(&variant)
            && fits(&known.result)
            && snapshot.confirms(&known, cancelled)?
        {
            question.count_use(&variant);
            snapshot.note(|outer| outer.add(&known.reads));
            return Ok(known.result.clone());
        }

        let noted = Arc::<Mutex<ReadSet>>::default();
        let result = compute(Snapshot { read_set: Some(noted.clone()), ..snapshot.clone() })?;
        let result = Arc::new(result);
        let bytes = result.bytes();
        let mut reads = std::mem::take(&mut *noted.lock());
        reads.is_unusable |= bytes.is_none();
        snapshot.note(|outer| outer.add(&reads));

        if let Some(bytes) = bytes.filter(|_| !reads.is_unusable) {
            let bytes = bytes + reads.finish();
            let checked_until = AtomicU64::new(snapshot.next_record.0);
            let entry = Entry { result: result.clone(), reads, checked_until };
            question.put_whole(&variant, Arc::new(entry), bytes);
        }
        Ok(result)
    }
}

impl ReadSet {
    fn add(&mut self, other: &ReadSet) {
        self.times.extend(&other.times);
        self.keys.extend(&other.keys);
        self.is_unusable |= other.is_unusable;
    }

    /// Ends the set after its last read, and returns its memory.
    fn finish(&mut self) -> usize {
        self.keys.sort_unstable();
        self.keys.dedup();
        self.keys.shrink_to_fit();
        size_of_val(&self.keys[..]) + self.times.capacity() * size_of::<TimeRange>()
    }

    fn has_one_of(&self, records: &NewRecords) -> bool {
        let has_record = |range: &TimeRange| {
            let first = records.times.partition_point(|time| Some(*time) < range.0);
            records.times.get(first).is_some_and(|time| range.contains(*time, *time))
        };
        self.times.iter().any(has_record)
            || self.keys.iter().any(|key| records.keys.binary_search(key).is_ok())
    }
}

impl NewRecords {
    fn add(&mut self, view: &RecordsView<'_>, rows: impl Iterator<Item = usize>) {
        for row in rows.filter(|row| view.record_id(*row) >= self.from) {
            self.times.push(view.time(row));
            for_each_id_hash(view, row, |key| self.keys.push(key));
        }
    }
}

impl Snapshot {
    /// The results of a question about the records that match a predicate.
    pub fn reusable(
        &self,
        question: &impl Serialize,
        predicate: &Predicate,
    ) -> ReusableResults<'_> {
        // Replayed and repaired records have old ids, so no check would find them.
        let is_readable = self.replayed.is_none() && self.unreadable.is_empty();
        let has_all = |origin: &&Origin| origin.sources == (self.batches.len(), self.shards.len());
        let origin = self.origin.as_ref().filter(has_all);
        let origin = origin.filter(|_| is_readable && self.deadline.is_none());
        let question = origin
            .and_then(|it| self.question(&(&it.tenant, it.removal_epoch, question), predicate));
        ReusableResults { snapshot: self, question }
    }

    /// Whether a reusable result is computed from it. The caller must then look up each id that
    /// the result depends on, even if it knows the answer.
    pub fn notes_reads(&self) -> bool {
        self.read_set.is_some()
    }

    /// Notes a read of the records between two times that match a predicate.
    pub(super) fn note_times(&self, predicate: &Predicate, range: TimeRange) {
        if let Some(log) = &self.read_log {
            log.add(predicate);
        }

        // A set of stored records gets no new member.
        let is_fixed = || predicate.conditions().iter().any(|it| matches!(it, Predicate::Among(_)));
        self.note(|reads| reads.times.extend((!is_fixed()).then_some(range)));
    }

    /// Notes a lookup of some ids.
    pub(super) fn note_ids(&self, terms: &[IdTerm]) {
        if let Some(log) = &self.read_log {
            log.add_ids(terms);
        }
        self.note(|reads| reads.keys.extend(keys_of(terms)));
    }

    fn note(&self, change: impl FnOnce(&mut ReadSet)) {
        if let Some(reads) = &self.read_set {
            change(&mut reads.lock());
        }
    }

    /// Whether the records of this snapshot give the result of an entry.
    fn confirms<T: ReusableResult>(
        &self,
        entry: &Entry<T>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<bool, ReadError> {
        let checked_until = RecordId(entry.checked_until.load(Ordering::Relaxed));
        if checked_until >= self.next_record {
            return Ok(checked_until == self.next_record);
        }

        // The entries of a query were mostly checked together, so they share one read.
        let mut records = self.new_records.lock();
        if records.as_ref().is_none_or(|known| known.from > checked_until) {
            let Some(found) = self.records_from(checked_until, T::CHECKED_ROWS_MAX, cancelled)?
            else {
                return Ok(false);
            };
            *records = Some(found);
        }
        let holds = records.as_ref().is_some_and(|records| !entry.reads.has_one_of(records));
        if holds {
            entry.checked_until.fetch_max(self.next_record.0, Ordering::Relaxed);
        }
        Ok(holds)
    }

    /// The records from an id on. None if that needs more than `rows_max` rows, or a read fails.
    fn records_from(
        &self,
        from: RecordId,
        rows_max: u64,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<NewRecords>, ReadError> {
        let batches = self.batches_where(|batch| batch.record_ids().1 >= from);
        let ids_of_batches = batches.iter().map(|number| self.batches[*number].record_ids());
        let unflushed: u64 = ids_of_batches.map(|(first, last)| 1 + last.0 - first.0).sum();
        let mut coverage = Coverage::default();
        let mut segments =
            self.segments(&self.candidates(None), |it| it.record_max >= from, &mut coverage)?;
        segments.retain(|segment| segment.meta.record_max >= from);
        if unflushed + segments.iter().map(|segment| segment.meta.rows).sum::<u64>() > rows_max {
            return Ok(None);
        }

        let mut records = NewRecords { from, ..NewRecords::default() };
        let columns = RequiredColumns::default().with(&TIME_COLUMNS).with(&ID_COLUMNS);
        let selection = Selection::Matching(Cow::Owned(Predicate::All));
        let read = BatchRead { batches, selection, columns: Some(&columns) };
        self.read_batches(&read, cancelled, &mut coverage, &mut |_, view, rows, _| {
            records.add(view, rows.iter().map(|row| *row as usize));
        })?;
        for segment in &segments {
            let rows = RowRanges::of(0..segment.meta.rows as u32);
            let outcome = scan::guarded(&self.cache, &segment.meta, &mut |reader| {
                reader.read(&rows, Projection::Columns(&columns), &mut |view, _| {
                    records.add(view, 0..view.len());
                    Ok(!cancelled())
                })
            });
            scan::failures::note_shard(&mut coverage, &segment.meta, outcome)?;
        }
        if cancelled() {
            return Err(ReadError::Cancelled);
        }

        records.times.sort_unstable();
        records.keys.sort_unstable();
        Ok(coverage.failures.is_empty().then_some(records))
    }
}
