//! Counts the requests of each service, and computes their rate and percentiles.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use needle_sql::steps::covered_time;
use needle_storage::ReadError;
use needle_storage::model::{RecordId, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Field, FieldTest, Predicate};

use super::reader::{ByService, Reader, of_services};
use super::{Batch, Census, census, find};
use crate::durations::{Durations, ExactBudget};
use crate::response::{RequestSource, RequestSummary};
use crate::stitch::access_lines;

/// Makes a scan read the columns with durations.
pub(super) static HAS_DURATION: Predicate =
    Predicate::Field { field: Field::Duration, test: FieldTest::Exists };

/// Some requests of one service.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    requests: u64,
    failed: u64,
    durations: Durations,
    /// The times of the first and of the last.
    times: Option<(UnixNanos, UnixNanos)>,
}

impl Tally {
    pub(crate) fn add(
        &mut self,
        time: UnixNanos,
        failed: bool,
        duration_ns: Option<i64>,
        budget: &mut ExactBudget,
    ) {
        self.requests += 1;
        self.failed += u64::from(failed);
        let (first, last) = self.times.unwrap_or((time, time));
        self.times = Some((first.min(time), last.max(time)));
        if let Some(duration_ns) = duration_ns {
            self.durations.add(duration_ns, budget);
        }
    }
}

/// The requests that match a query, by service.
#[derive(Default)]
pub(crate) struct RequestStats {
    tallies: ByService<Tally>,
    budget: ExactBudget,
}

impl RequestStats {
    /// Adds server and consumer spans that the caller has counted.
    pub(crate) fn add_served(&mut self, service: &str, tally: Tally) {
        *self.tallies.get_mut(service) = tally;
    }

    /// Counts the requests of all other sources, and returns the numbers of each service.
    /// `matching` is the census of the records that match `predicate`.
    pub(crate) fn finish(
        mut self,
        reader: &Reader<'_>,
        predicate: &Predicate,
        mut matching: Census,
    ) -> Result<BTreeMap<String, RequestSummary>, ReadError> {
        let has_filter = !matches!(predicate, Predicate::All);
        let open = matching.iter().filter(|(_, sent)| has_filter && !sent.served_spans);
        let open: BTreeSet<String> = open.map(|(name, _)| name.clone()).collect();
        if !open.is_empty() {
            matching.extend(census(reader, &of_services(&open))?);
        }
        let sources = find(reader, &matching, &mut |mut batch: Batch| {
            if has_filter {
                retain_matching(reader, predicate, &mut batch)?;
            }
            for (name, requests) in batch {
                let tally = self.tallies.get_mut(&name);
                for one in requests {
                    tally.add(one.time, one.failed, one.duration_ns, &mut self.budget);
                }
            }
            Ok::<(), ReadError>(())
        })?;
        if let Some(lines) = sources.access_lines {
            self.add_access_lines(reader, &Predicate::And(vec![lines, predicate.clone()]))?;
        }
        Ok(self.summaries(reader, sources.by_service))
    }

    fn add_access_lines(
        &mut self,
        reader: &Reader<'_>,
        lines: &Predicate,
    ) -> Result<(), ReadError> {
        let failed = access_lines::failed();
        let read = Predicate::And(vec![failed.clone(), HAS_DURATION.clone()]);
        let columns = [column::TIMESTAMP, column::SERVICE_NAME];
        reader.scan(lines, &columns, Some(&read), &mut |view, rows| {
            let durations = DurationReader::new(view);
            self.tallies.for_each(view, rows, |tally, row| {
                let has_failed = failed.matches(view, row);
                tally.add(view.time(row), has_failed, durations.get(row), &mut self.budget);
            });
        })
    }

    fn summaries(
        self,
        reader: &Reader<'_>,
        sources: BTreeMap<String, RequestSource>,
    ) -> BTreeMap<String, RequestSummary> {
        let mut tallies: BTreeMap<String, Tally> = self.tallies.into_iter().collect();
        let summary = |(name, source): (String, RequestSource)| {
            let Tally { requests, failed, durations, times, .. } =
                tallies.remove(&name).unwrap_or_default();
            let covered = covered_time((reader.start, reader.end), times, reader.snapshot);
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
        sources.into_iter().map(summary).collect()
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
