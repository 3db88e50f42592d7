//! Counts records or requests by service or operation and by time, with the tables of rollups. The
//! aggregations of the pages for services have this form.

use std::collections::BTreeMap;

use needle_sql::steps::{TotalsBy, TotalsRow, WantedTotals};
use needle_storage::model::failure::IS_FAILURE;
use needle_storage::model::{RecordsView, Signal, column};
use needle_storage::predicate::{DurationReader, Predicate};
use needle_storage::{ColumnScan, ReadError};

use super::by_service::ByService;
use super::stats::{Buckets, RequestStats};
use super::{census, served_spans};
use crate::limits::SERIES_CELLS_MAX;
use crate::response::RequestSource;
use crate::rollups::durations::{ExactBudget, exact_max};
use crate::rollups::reader::Reader;
use crate::rollups::totals::{HAS_DURATION, MINUTES_FILE, SERVICES_FILE, Total, has_durations};
use crate::rollups::{Question, Scope, decode};

/// The rows of an aggregation.
pub(crate) struct Series {
    pub(crate) rows: Vec<TotalsRow>,
    /// Whether all percentiles are exact.
    pub(crate) exact: bool,
    /// On access lines that differ from the requests.
    pub(crate) note: Option<String>,
}

/// The groups so far, by value. A record without a value is in the group of the empty text.
#[derive(Default)]
struct Groups {
    /// Whether only failures count. No scope of a cell tells them, but its total does.
    only_failed: bool,
    by_value: ByService<Buckets>,
    budget: ExactBudget,
}

/// Computes an aggregation of the records that match `filter`, in which `is:request` and
/// `is:failed` are not resolved. None if rollups do not help.
pub(crate) fn series(
    reader: &Reader<'_>,
    filter: &Predicate,
    wanted: &WantedTotals,
) -> Result<Option<Series>, ReadError> {
    let (requests, filter) = split(filter);
    let has_percentiles = !wanted.shares.is_empty();
    let rows: u64 = reader.rollups()?.iter().map(|rollup| rollup.rows).sum();
    // A tally has the durations of failed requests together with the others.
    if rows <= exact_max(true)
        || filter.tests_request()
        || (has_percentiles && requests == Some(true))
    {
        return Ok(None);
    }
    let no_groups = || Groups { only_failed: requests == Some(true), ..Groups::default() };
    let mut groups = no_groups();
    let served = |spans: Option<Predicate>| {
        Predicate::And(spans.into_iter().chain([filter.clone()]).collect())
    };
    if !groups.add_records(reader, &served(requests.map(|_| served_spans(false))), wanted)? {
        return Ok(None);
    }
    let Some(only_failed) = requests else {
        return Ok(Some(finish(groups.by_value.into_iter().collect(), wanted)));
    };
    let mut others =
        RequestStats::new(wanted.buckets, if has_percentiles { exact_max(true) } else { 0 });
    others.add_other_sources(reader, &filter, census(reader, &filter)?)?;
    let sources = &others.sources;
    let has_names = sources.by_service.values().all(|it| *it == RequestSource::ServerSpans);
    if wanted.by == TotalsBy::Operation && !has_names {
        return Ok(None);
    }
    if !sources.sampled.is_empty() {
        groups = no_groups();
        if !groups.add_records(reader, &served(Some(sources.server_spans(false))), wanted)? {
            return Ok(None);
        }
    }
    let note = sources.note.clone();
    let mut groups: BTreeMap<String, Buckets> = groups.by_value.into_iter().collect();
    for (service, buckets) in others.into_buckets() {
        let value = if wanted.by == TotalsBy::Service { service } else { String::new() };
        add_requests(groups.entry(value).or_default(), buckets, only_failed);
    }
    Ok(Some(Series { note, ..finish(groups, wanted) }))
}

/// Whether a filter asks for failed requests or for all, if it does at all; and its other
/// conditions.
fn split(filter: &Predicate) -> (Option<bool>, Predicate) {
    match filter {
        Predicate::IsRequest { failed } => (Some(*failed), Predicate::All),
        Predicate::And(all) => {
            let (requests, mut others): (Vec<_>, Vec<_>) = all.iter().map(split).unzip();
            others.retain(|other| !matches!(other, Predicate::All));
            let others = if others.is_empty() { Predicate::All } else { Predicate::And(others) };
            (requests.into_iter().max().flatten(), others)
        }
        other => (None, other.clone()),
    }
}

impl Groups {
    /// Adds the matching records. False if no rollup can answer, or if there are too many groups.
    fn add_records(
        &mut self,
        reader: &Reader<'_>,
        predicate: &Predicate,
        wanted: &WantedTotals,
    ) -> Result<bool, ReadError> {
        let (has_percentiles, by_operation) =
            (!wanted.shares.is_empty(), wanted.by == TotalsBy::Operation);
        let is_enough = |file: &str, signal, scope: &Scope| {
            (!has_percentiles || has_durations(file, signal, scope))
                && (!by_operation || scope.name.is_some())
        };
        let predicates = [predicate];
        let files = [SERVICES_FILE, MINUTES_FILE];
        let question = Question::new(&files, &predicates, reader.range());
        let question = Question { buckets: wanted.buckets, is_enough: &is_enough, ..question };
        let mut cells = 0;
        let rest =
            question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
                let total: Total<'_> = decode(cell.payload);
                let rows = if self.only_failed { total.failed } else { total.rows };
                let sketch = if has_percentiles { total.sketch } else { &[] };
                let value = value_of(wanted.by, &cell.scope.service, cell.scope.name.as_deref());
                if rows > 0 && cells <= SERIES_CELLS_MAX {
                    let tally = self
                        .by_value
                        .get_mut(value)
                        .entry(wanted.buckets.of(cell.time))
                        .or_default();
                    cells += usize::from(tally.count == 0);
                    tally.add_total(Total { rows, sketch, ..total }, &mut self.budget);
                }
            })?;
        if !rest.is_reduced || cells > SERIES_CELLS_MAX {
            return Ok(false);
        }
        let columns = &[column::TIMESTAMP, column::SERVICE_NAME, column::NAME];
        let also = has_percentiles.then_some(&HAS_DURATION);
        let failed = self.only_failed.then(|| IS_FAILURE.clone());
        let predicate = &Predicate::And(std::iter::once(predicate.clone()).chain(failed).collect());
        let scan = ColumnScan { predicate, start: None, end: None, columns, attributes: &[], also };
        let mut is_supported = true;
        rest.scan_columns(reader, &scan, &mut |view, rows| {
            // The name of a log is an attribute.
            is_supported &=
                !(by_operation && view.signal == Signal::Logs) && cells <= SERIES_CELLS_MAX;
            if is_supported {
                cells += self.add_rows(view, rows, wanted);
            }
        })?;
        Ok(is_supported)
    }

    /// Returns the number of new tallies.
    fn add_rows(&mut self, view: &RecordsView<'_>, rows: &[u32], wanted: &WantedTotals) -> usize {
        let (durations, mut new) = (DurationReader::new(view), 0);
        for row in rows.iter().map(|row| *row as usize) {
            let (time, value) =
                (view.time(row), value_of(wanted.by, view.service(row), view.name(row)));
            let tally = self.by_value.get_mut(value).entry(wanted.buckets.of(time)).or_default();
            new += usize::from(tally.count == 0);
            tally.add(time, self.only_failed, durations.get(row), &mut self.budget);
        }
        new
    }
}

fn value_of<'v>(by: TotalsBy, service: &'v str, name: Option<&'v str>) -> &'v str {
    match by {
        TotalsBy::Nothing => "",
        TotalsBy::Service => service,
        TotalsBy::Operation => name.unwrap_or_default(),
    }
}

fn add_requests(group: &mut Buckets, requests: Buckets, only_failed: bool) {
    for (bucket, tally) in requests {
        let count = if only_failed { tally.failed } else { tally.count };
        if count > 0 {
            let sum = group.entry(bucket).or_default();
            sum.count += count;
            sum.durations.add_all(tally.durations);
        }
    }
}

fn finish(groups: BTreeMap<String, Buckets>, wanted: &WantedTotals) -> Series {
    let mut series = Series { rows: Vec::new(), exact: true, note: None };
    for (value, buckets) in groups {
        for (bucket, mut tally) in buckets {
            series.exact &= wanted.shares.is_empty() || tally.durations.is_exact();
            let percentiles = wanted.shares.iter().map(|share| tally.durations.percentile(*share));
            let (value, percentiles_ns) = (value.clone(), percentiles.collect());
            series.rows.push(TotalsRow { value, bucket, count: tally.count, percentiles_ns });
        }
    }
    series
}
