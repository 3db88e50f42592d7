//! Counts the requests of each service, and computes their rate and percentiles.

use std::collections::BTreeMap;
use std::sync::Arc;

use needle_sql::steps::covered_time;
use needle_storage::model::failure::FailureReader;
use needle_storage::model::{RecordId, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Predicate};
use needle_storage::{ReadError, TimeBuckets};

use super::access_rollup::LineQuery;
use super::by_service::{ByService, of_services};
use super::resolve::is_on_service;
use super::sources::{Sources, find};
use super::{Batch, Census, census};
use crate::response::RequestSource;
use crate::rollups::durations::{ExactBudget, Percentiles};
use crate::rollups::reader::Reader;
use crate::rollups::totals::{DURATION_AND_FAILURE, Tally};

/// The tallies of some time buckets, by their numbers.
pub(super) type Buckets = BTreeMap<usize, Tally>;

/// The requests of a service whose record matches the query.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct RequestSummary {
    /// What they are counted from. `None` if no record of the service stands for a request.
    pub(crate) source: Option<RequestSource>,
    /// Number of requests.
    pub(crate) count: u64,
    /// Number of failed requests.
    pub(crate) failed: u64,
    /// Requests per second.
    pub(crate) rate: f64,
    /// Failed requests per request, from 0 to 1. `None` without requests.
    pub(crate) failed_share: Option<f64>,
    /// Their durations.
    pub(crate) percentiles: Percentiles,
}

/// The requests that match a query, by service and time.
pub(crate) struct RequestStats {
    tallies: ByService<Buckets>,
    buckets: TimeBuckets,
    /// Up to so many durations of access lines are scanned, although rollups have their sketches.
    exact_max: u64,
    budget: ExactBudget,
    pub(super) sources: Sources,
}

impl RequestStats {
    pub(crate) fn new(buckets: TimeBuckets, exact_max: u64) -> RequestStats {
        let (tallies, budget, sources) = Default::default();
        RequestStats { tallies, buckets, exact_max, budget, sources }
    }

    /// Takes the server and consumer spans of the first bucket that the caller has counted, if they
    /// are the requests of the service. The other sources have been added.
    pub(crate) fn take_served(&mut self, service: &str, tally: &mut Tally) {
        if self.sources.by_service.get(service) == Some(&RequestSource::ServerSpans) {
            self.tallies.get_mut(service).insert(0, std::mem::take(tally));
        }
    }

    /// Counts the requests of all other sources. `matching` is the census of the records that match
    /// `predicate`.
    pub(crate) fn add_other_sources(
        &mut self,
        reader: &Reader<'_>,
        predicate: &Predicate,
        mut matching: Census,
    ) -> Result<(), ReadError> {
        let has_filter = !is_on_service(predicate);
        if has_filter && !matching.is_empty() {
            matching = census(reader, &of_services(&matching.into_keys().collect()))?;
        }
        let sources = find(reader, &matching, &mut |mut batch: Batch| {
            if has_filter {
                retain_matching(reader, predicate, &mut batch)?;
            }
            for (name, requests) in batch {
                let tallies = self.tallies.get_mut(&name);
                for one in requests {
                    let tally = tallies.entry(self.buckets.of(one.time)).or_default();
                    tally.add(one.time, one.failed, one.duration_ns, &mut self.budget);
                }
            }
            Ok::<(), ReadError>(())
        })?;
        for (lines, services) in &sources.lines {
            self.add_access_lines(reader, &LineQuery { services, lines: *lines, predicate })?;
        }
        self.sources = sources;
        Ok(())
    }

    fn add_access_lines(
        &mut self,
        reader: &Reader<'_>,
        lines: &LineQuery<'_>,
    ) -> Result<(), ReadError> {
        let (mut tallies, buckets) = (ByService::<Buckets>::default(), self.buckets);
        let mut rest =
            lines.ask(reader, (reader.rollups()?, buckets), &mut |name, time, total| {
                let tally = tallies.get_mut(name).entry(buckets.of(time)).or_default();
                tally.add_total(total, &mut self.budget);
            })?;
        let sketched = tallies.values().flat_map(Buckets::values).map(|it| it.durations.len());
        if (1..=self.exact_max).contains(&sketched.sum()) {
            tallies = ByService::default();
            rest = lines.ask(reader, (&[], buckets), &mut |_, _, _| {})?;
        }
        let columns = [column::TIMESTAMP, column::SERVICE_NAME];
        lines.scan(reader, &rest, &columns, Some(&DURATION_AND_FAILURE), &mut |view, rows| {
            let durations = DurationReader::new(view);
            let failures = FailureReader::new(view);
            tallies.for_each(view, rows, |tallies, row| {
                let (time, has_failed) = (view.time(row), failures.response(row).is_some());
                let tally = tallies.entry(buckets.of(time)).or_default();
                tally.add(time, has_failed, durations.get(row), &mut self.budget);
            });
        })?;
        tallies.into_iter().for_each(|(name, own)| *self.tallies.get_mut(&name) = own);
        Ok(())
    }

    /// The note on access lines that differ from the requests.
    pub(crate) fn note(&self) -> Option<String> {
        self.sources.note.clone()
    }

    pub(super) fn into_buckets(self) -> impl Iterator<Item = (String, Buckets)> {
        self.tallies.into_iter()
    }

    /// The numbers of each service in the first bucket.
    pub(crate) fn summaries(
        self,
        reader: &Reader<'_>,
        now: UnixNanos,
    ) -> BTreeMap<String, RequestSummary> {
        let mut tallies: BTreeMap<String, Buckets> = self.tallies.into_iter().collect();
        let summary = |(name, source): (String, RequestSource)| {
            let Tally { count: requests, failed, durations, times } =
                tallies.get_mut(&name).and_then(|own| own.remove(&0)).unwrap_or_default();
            let covered = covered_time((reader.start, reader.end), times, now);
            let seconds = covered.end.since(covered.start).max(1) as f64 / 1e9;
            let summary = RequestSummary {
                source: Some(source),
                count: requests,
                failed,
                rate: requests as f64 / seconds,
                failed_share: (requests > 0).then(|| failed as f64 / requests as f64),
                percentiles: durations.percentiles(),
            };
            (name, summary)
        };
        self.sources.by_service.into_iter().map(summary).collect()
    }
}

/// Keeps the requests whose record matches.
fn retain_matching(
    reader: &Reader<'_>,
    predicate: &Predicate,
    batch: &mut Batch,
) -> Result<(), ReadError> {
    let requests = batch.iter().flat_map(|(_, requests)| requests);
    let records = requests.map(|request| (request.record_id, request.time)).collect();
    let wanted = Predicate::And(vec![Predicate::Among(Arc::new(records)), predicate.clone()]);
    let mut matching: Vec<RecordId> = Vec::new();
    reader.scan(&wanted, &[column::RECORD_ID], None, &mut |view, rows| {
        matching.extend(rows.iter().map(|row| view.record_id(*row as usize)));
    })?;
    matching.sort_unstable();
    for (_, requests) in batch {
        requests.retain(|request| matching.binary_search(&request.record_id).is_ok());
    }
    Ok(())
}
