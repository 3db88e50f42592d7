//! Reads records in order of acceptance, starting at a record id, for clients that follow new
//! records.

use std::borrow::Cow;
use std::sync::Arc;

use crate::memtable::ShardList;
use crate::model::{Record, RecordId, RecordsView, UnixNanos};
use crate::predicate::{Predicate, RequiredColumns, matching_rows_of_each};
use crate::read::snapshot::scan::failures::note_shard;

use super::top_k::PendingHit;
use crate::model::record_place::RecordSource;
use crate::read::snapshot::scan::batch::{Batch, Selection};
use crate::read::snapshot::scan::segments::Segment;
use crate::read::snapshot::scan::{RowNumbers, RowSink, Scan, ScanOrder};
use crate::read::snapshot::shared::batch_read::BatchRead;
use crate::read::snapshot::{Coverage, PLACE_COLUMNS, ReadError, Snapshot};

type RowTest<'a> = &'a dyn Fn(u32) -> bool;

/// Records in order of acceptance.
#[derive(Clone, Debug, Default)]
pub struct RecordsSince {
    /// The matching records, in order of acceptance.
    pub records: Vec<Record>,
    /// The record id for the next call.
    pub next: RecordId,
    /// What was read.
    pub coverage: Coverage,
}

/// Records in order of acceptance, each with the predicates that it matches.
#[derive(Clone, Debug, Default)]
pub struct MatchesByPredicate {
    /// Records that match at least one predicate, in order of acceptance, with the positions of
    /// these predicates in the request.
    pub records: Vec<(Record, Vec<usize>)>,
    /// The record id for the next call.
    pub next: RecordId,
    /// What was read.
    pub coverage: Coverage,
}

impl Snapshot {
    /// Matching records that were accepted from `from` on, in order of acceptance: at most `limit`,
    /// and a page. Flushed records are read from their shards.
    pub fn accepted_from(
        &self,
        from: RecordId,
        predicate: &Predicate,
        limit: usize,
    ) -> Result<RecordsSince, ReadError> {
        let (until, mut coverage) = (self.accepted_until(from), self.coverage_from(from));
        let live = self.match_batches((from, until), &[predicate], &mut coverage)?;
        let mut hits: Vec<PendingHit> = live.into_iter().map(|(hit, _)| hit).collect();
        self.match_shards(from, predicate, &mut hits, &mut coverage)?;
        hits.retain(|hit| hit.place.1 < until);
        hits.sort_unstable_by_key(|hit| hit.place.1);
        let first = &hits[..limit.min(hits.len())];
        let (records, fetched) = self.fetch_page(first, &mut coverage, &|| false)?;
        Ok(RecordsSince { records, next: next_after(&hits, fetched, until), coverage })
    }

    /// A snapshot with at least the records from `from` on, and the id up to which it has all.
    pub fn accepted_since(&self, from: RecordId) -> (Snapshot, RecordId) {
        let shards = self.shards.select(|it| it.record_max >= from).map(|(_, it)| it.clone());
        let shards = Arc::new(ShardList::new(shards.collect()));
        let mut recent = Snapshot { shards, ..self.clone() };
        recent.batches.retain(|batch| batch.record_ids().1 >= from);
        (recent, self.accepted_until(from))
    }

    /// The first id from `from` on that a record may have, judging by the ranges of batches and
    /// shards. Ids are not consecutive: other tenants use some, and a repair skips far ahead.
    pub fn first_accepted_from(&self, from: RecordId) -> RecordId {
        let live = self.batches.iter().map(Batch::record_ids);
        let flushed = self.shards.select(|it| it.record_max >= from);
        let flushed = flushed.map(|(_, shard)| (shard.record_min, shard.record_max));
        let firsts = live.chain(flushed).filter(|(_, last)| *last >= from).map(|(first, _)| first);
        firsts.fold(self.accepted_until(from), Ord::min).max(from)
    }

    /// Records accepted from `from` on and before `until` that match one of several predicates, up
    /// to the size of a page. A row is converted to a record only once.
    pub fn accepted_between(
        &self,
        from: RecordId,
        until: RecordId,
        predicates: &[&Predicate],
    ) -> Result<MatchesByPredicate, ReadError> {
        let until = until.min(self.accepted_until(from)).max(from);
        let mut coverage = self.coverage_from(from);
        let mut hits = self.match_batches((from, until), predicates, &mut coverage)?;
        for (at, predicate) in predicates.iter().enumerate() {
            let mut flushed = Vec::new();
            self.match_shards(from, predicate, &mut flushed, &mut coverage)?;
            hits.extend(flushed.into_iter().filter(|hit| hit.place.1 < until).map(|hit| (hit, at)));
        }
        hits.sort_unstable_by_key(|(hit, at)| (hit.place.1, *at));
        let each: Vec<&[(PendingHit, usize)]> =
            hits.chunk_by(|(one, _), (other, _)| one.place.1 == other.place.1).collect();
        let wanted: Vec<PendingHit> = each.iter().map(|same| same[0].0).collect();
        let matches = |record: &Record| {
            let at =
                each.binary_search_by_key(&record.common().record_id, |same| same[0].0.place.1);
            at.map_or_else(
                |_| Vec::new(),
                |at| each[at].iter().map(|(_, predicate)| *predicate).collect(),
            )
        };
        let (records, fetched) = self.fetch_page(&wanted, &mut coverage, &|| false)?;
        let records = records
            .into_iter()
            .map(|record| {
                let matched = matches(&record);
                (record, matched)
            })
            .collect();
        Ok(MatchesByPredicate { records, next: next_after(&wanted, fetched, until), coverage })
    }

    /// The matching rows of batches between two record ids, each with the place of its predicate.
    fn match_batches(
        &self,
        (from, until): (RecordId, RecordId),
        predicates: &[&Predicate],
        coverage: &mut Coverage,
    ) -> Result<Vec<(PendingHit, usize)>, ReadError> {
        let mut hits = Vec::new();
        // The rows of a view are sorted by record id.
        let mut add =
            |number, view: &RecordsView<'_>, numbers: RowNumbers<'_>, is_kept: RowTest<'_>| {
                let first = first_row(view, from);
                let rows = view.batch().slice(first, first_row(view, until) - first);
                let view = RecordsView::new(view.signal, &rows);
                for (at, rows) in matching_rows_of_each(predicates, &view).into_iter().enumerate() {
                    for local in rows.into_iter().filter(|local| is_kept(local + first as u32)) {
                        let row = numbers.of(local + first as u32);
                        let place = (view.time(local as usize), view.record_id(local as usize));
                        hits.push((
                            PendingHit { place, source: RecordSource::Memory(number), row },
                            at,
                        ));
                    }
                }
            };
        let mut batches =
            self.batches_where(|it| it.record_ids().1 >= from && it.record_ids().0 < until);
        batches.retain(|number| {
            let Batch::Here(batch) = &self.batches[*number] else { return true };
            let view = batch.view();
            let rows = first_row(&view, from) as u32..first_row(&view, until) as u32;
            let visible = self.hidden.visible_in_batch(batch, rows.collect());
            add(*number, &view, RowNumbers::Same, &|row| visible.binary_search(&row).is_ok());
            false
        });
        if !batches.is_empty() {
            let any = Predicate::Or(predicates.iter().map(|it| (*it).clone()).collect());
            let columns = RequiredColumns::of(&any).with(&PLACE_COLUMNS);
            let selection = Selection::Matching(Cow::Owned(any));
            let read = BatchRead { batches, selection, columns: Some(&columns) };
            self.read_batches(&read, &|| false, coverage, &mut |number, view, rows, numbers| {
                add(number, view, numbers, &|row| rows.binary_search(&row).is_ok());
            })?;
        }
        Ok(hits)
    }

    /// Adds the matching rows of shards, starting at a record id.
    fn match_shards(
        &self,
        from: RecordId,
        predicate: &Predicate,
        hits: &mut Vec<PendingHit>,
        coverage: &mut Coverage,
    ) -> Result<(), ReadError> {
        let columns = RequiredColumns::default().with(&PLACE_COLUMNS);
        let scan = Scan::new(predicate, columns, &self.hidden, ScanOrder::Whole);
        let segments =
            self.segments(&self.candidates(None), |it| it.record_max >= from, coverage)?;
        for Segment { source, meta } in segments.iter().filter(|it| it.meta.record_max >= from) {
            let mut sink = SinceCollector { from, source: *source, hits };
            note_shard(coverage, meta, scan.shard(self, meta, &mut sink, &|| false))?;
        }
        Ok(())
    }
}

/// Where a read goes on that has fetched so many of all hits before `until`.
fn next_after(hits: &[PendingHit], fetched: usize, until: RecordId) -> RecordId {
    let last = hits[..fetched].last().filter(|_| fetched < hits.len());
    last.map_or(until, |last| RecordId(last.place.1.0 + 1))
}

/// The first row of a batch in memory with at least this record id.
fn first_row(view: &RecordsView<'_>, from: RecordId) -> usize {
    let (mut first, mut end) = (0, view.len());
    while first < end {
        let middle = usize::midpoint(first, end);
        if view.record_id(middle) < from { first = middle + 1 } else { end = middle }
    }
    first
}

/// Collects every row from a record id on.
struct SinceCollector<'a> {
    from: RecordId,
    source: RecordSource,
    hits: &'a mut Vec<PendingHit>,
}

impl RowSink for SinceCollector<'_> {
    fn wants(&mut self, _time_min: UnixNanos, _time_max: UnixNanos) -> bool {
        true
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>) {
        for row in rows {
            let record_id = view.record_id(*row as usize);
            if record_id >= self.from {
                self.hits.push(PendingHit {
                    place: (view.time(*row as usize), record_id),
                    source: self.source,
                    row: numbers.of(*row),
                });
            }
        }
    }
}
