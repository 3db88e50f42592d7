//! Computes the numbers of each service: its records, and its requests.

pub(crate) mod calls;
pub(crate) mod graph;
pub(crate) mod requests;
pub(crate) mod span_metrics;

use indexmap::IndexMap;
use needle_sql::steps::covered_time;
use needle_storage::model::failure::{FailureReader, IS_FAILURE};
use needle_storage::model::{RecordsView, Signal, SpanKind, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, PartialResult, ReadError, Rollup, TimeBuckets};

use crate::limits::SERVICES_MAX;
use crate::output::completeness::completeness;
use crate::response::{CompletenessState, RequestSource, ServiceSummary, ServicesAnswer};
use crate::rollups::durations::{Durations, ExactBudget, Percentiles};
use crate::rollups::reader::Reader;
use crate::rollups::totals::{SERVICES_FILE, Tally, Total, serves_request, widened};
use crate::rollups::{Cell, Question, Rest, decode};
use requests::{RequestStats, RequestSummary, Sent};

/// The columns that are read for counts, and for times and durations besides.
const COUNTED_COLUMNS: [&str; 1] = [column::SERVICE_NAME];
const MEASURED_COLUMNS: [&str; 4] =
    [column::SERVICE_NAME, column::TIMESTAMP, column::KIND, column::DURATION];

/// The services with records that match a predicate, by name. Rates of records are over the time
/// range, or without a start, from the first matching record on. Percentiles of up to `exact_max`
/// durations are exact.
pub(crate) fn answer(
    reader: Reader<'_>,
    predicate: &Predicate,
    exact_max: u64,
) -> Result<ServicesAnswer, ReadError> {
    let mut stats = ServiceStats::measure(&reader, predicate, exact_max)?;
    let now = UnixNanos::now();
    let covered = match stats.times {
        Some((first, last)) if reader.start.is_none() => first..reader.end.unwrap_or(last),
        times => covered_time((reader.start, reader.end), times, now),
    };
    let seconds = covered.end.since(covered.start).max(0) as f64 / 1e9;

    let census = stats.services().map(|(name, service)| (name.to_owned(), service.sent)).collect();
    let mut requests = RequestStats::new(TimeBuckets::ONE, exact_max);
    requests.add_other_sources(&reader, predicate, census)?;
    for (name, service) in &mut stats.services {
        requests.take_served(name, &mut service.served);
    }
    let mut notes = Vec::from_iter(requests.note());
    let mut requests = requests.summaries(&reader, now);

    let mut completeness = completeness(&reader.coverage());
    if let Some(beyond) = stats.overflow() {
        completeness.state = CompletenessState::Partial;
        completeness.reasons.push(beyond);
    }
    let summary = |(name, service): (String, Service)| {
        let requests = requests.remove(&name).unwrap_or_default();
        service.summary(name, seconds, requests)
    };
    let mut services: Vec<ServiceSummary> = stats.services.into_iter().map(summary).collect();
    services.sort_by(|a, b| a.name.cmp(&b.name));
    notes.extend(note_on_unmatched_requests(&services));
    Ok(ServicesAnswer { services, silent: None, seconds, notes: notes.into(), completeness })
}

/// A query may match records of a service, but none of those that stand for its requests.
fn note_on_unmatched_requests(services: &[ServiceSummary]) -> Option<String> {
    let has_none = |it: &&ServiceSummary| it.requests_from.is_some() && it.requests == 0;
    services.iter().find(has_none).map(|service| {
        format!(
            "the query matches records of {}, but none that stands for a request: to count the \
             requests that have such a record, write is:request | where journey(...)",
            service.name
        )
    })
}

/// Counts records by service.
#[derive(Debug, Default)]
pub(crate) struct ServiceStats {
    services: IndexMap<String, Service, ahash::RandomState>,
    /// Records of services beyond [`SERVICES_MAX`].
    overflow: u64,
    /// The times of the first and of the last record.
    times: Option<(UnixNanos, UnixNanos)>,
    budget: ExactBudget,
}

/// The counts of one service.
#[derive(Debug, Default)]
pub(crate) struct Service {
    pub(crate) spans: u64,
    pub(crate) logs: u64,
    pub(crate) errors: u64,
    last_seen: UnixNanos,
    sent: Sent,
    /// Its server and consumer spans.
    served: Tally,
    /// The durations of its spans, while it has none of those.
    durations: Durations,
}

impl ServiceStats {
    /// Counts the matching records and their errors.
    pub(crate) fn count(reader: &Reader<'_>, predicate: &Predicate) -> Result<Self, ReadError> {
        let (mut stats, rest) =
            ServiceStats::of_rollups(reader, predicate, reader.rollups()?, false)?;
        stats.add_rest(reader, predicate, &rest, &COUNTED_COLUMNS)?;
        Ok(stats)
    }

    /// The same with their times and durations.
    fn measure(
        reader: &Reader<'_>,
        predicate: &Predicate,
        exact_max: u64,
    ) -> Result<Self, ReadError> {
        let all = reader.rollups()?;
        let (of_logs, of_spans): (Vec<_>, Vec<_>) =
            all.iter().cloned().partition(|rollup| rollup.signal == Signal::Logs);
        let has_many_spans = of_spans.iter().map(|rollup| rollup.rows).sum::<u64>() > exact_max;
        let rollups = if has_many_spans { all } else { &of_logs };
        let (mut stats, mut rest) = ServiceStats::of_rollups(reader, predicate, rollups, true)?;
        if (1..=exact_max).contains(&stats.services.values().map(Service::shown_durations).sum()) {
            (stats, rest) = ServiceStats::of_rollups(reader, predicate, &of_logs, true)?;
        }
        stats.add_rest(reader, predicate, &rest, &MEASURED_COLUMNS)?;
        Ok(stats)
    }

    fn of_rollups<'s>(
        reader: &Reader<'s>,
        predicate: &Predicate,
        rollups: &[Rollup],
        with_durations: bool,
    ) -> Result<(ServiceStats, Rest<'s>), ReadError> {
        let (mut stats, predicates) = (ServiceStats::default(), [predicate]);
        let question = Question::new(&[SERVICES_FILE], &predicates, reader.range());
        let rest = question.ask(reader.snapshot, rollups, reader.cancelled, &mut |cell| {
            let total: Total<'_> = decode(cell.payload);
            let total = Total { sketch: if with_durations { total.sketch } else { &[] }, ..total };
            stats.times = widened(stats.times, total.times);
            match stats.number(&cell.scope.service) {
                Some(number) => stats.services[number].add_cell(&cell, total, &mut stats.budget),
                None => stats.overflow += total.rows,
            }
        })?;
        Ok((stats, rest))
    }

    fn add_rest(
        &mut self,
        reader: &Reader<'_>,
        predicate: &Predicate,
        rest: &Rest<'_>,
        columns: &[&'static str],
    ) -> Result<(), ReadError> {
        let also = Some(&*IS_FAILURE);
        let scan = ColumnScan { predicate, start: None, end: None, columns, attributes: &[], also };
        rest.scan_partial_results(reader, &scan, &mut |part| self.add_part(part))
    }

    fn add_part(&mut self, part: &ServiceStats) {
        self.times = widened(self.times, part.times);
        self.overflow += part.overflow;
        for (name, service) in &part.services {
            match self.number(name) {
                Some(number) => self.services[number].add_part(service, &mut self.budget),
                None => self.overflow += service.spans + service.logs,
            }
        }
    }

    /// The index of a service, or `None` if there are too many services.
    fn number(&mut self, name: &str) -> Option<usize> {
        self.services.get_index_of(name).or_else(|| {
            let has_room = self.services.len() < SERVICES_MAX;
            has_room.then(|| self.services.insert_full(name.to_owned(), Service::default()).0)
        })
    }

    /// All counted services.
    pub(crate) fn services(&self) -> impl Iterator<Item = (&str, &Service)> {
        self.services.iter().map(|(name, service)| (name.as_str(), service))
    }

    /// A description of the records that were not counted by service.
    pub(crate) fn overflow(&self) -> Option<String> {
        (self.overflow > 0).then(|| {
            format!(
                "{} records belong to services beyond the first {SERVICES_MAX}: use a shorter time \
                 range",
                self.overflow
            )
        })
    }
}

impl PartialResult for ServiceStats {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let names = view.services();
        let mut known: Vec<Option<usize>> = vec![None; names.map_or(0, |names| names.texts())];
        let mut unnamed = None;
        let failures = FailureReader::new(view);
        for row in rows.iter().map(|row| *row as usize) {
            let time = view.time(row);
            self.times = widened(self.times, Some((time, time)));
            let code = names.and_then(|names| names.code(row));
            let number = code.map_or(&mut unnamed, |code| &mut known[code]);
            *number = number.or_else(|| self.number(view.service(row)));
            let failed = failures.is_failure(row);
            match *number {
                Some(number) => self.services[number].add(view, row, failed, &mut self.budget),
                None => self.overflow += 1,
            }
        }
    }

    fn finish(&mut self) -> usize {
        let mut bytes = 0;
        for (name, service) in &mut self.services {
            if service.sent.served.all > 0 {
                service.durations = Durations::default();
            }
            bytes += size_of::<Service>() + name.len();
            bytes += service.durations.shrink() + service.served.durations.shrink();
        }
        bytes
    }
}

impl Service {
    fn add_part(&mut self, part: &Service, budget: &mut ExactBudget) {
        self.spans += part.spans;
        self.logs += part.logs;
        self.errors += part.errors;
        self.last_seen = self.last_seen.max(part.last_seen);
        self.sent.add_part(&part.sent);
        self.served.add_part(&part.served, budget);
        if self.sent.served.all == 0 {
            self.durations.add_part(&part.durations, budget);
        }
    }

    fn add(&mut self, view: &RecordsView<'_>, row: usize, failed: bool, budget: &mut ExactBudget) {
        let time = view.time(row);
        self.last_seen = self.last_seen.max(time);
        self.sent.add(view, row, failed);
        self.errors += u64::from(failed);
        if view.signal == Signal::Logs {
            self.logs += 1;
            return;
        }
        self.spans += 1;
        let duration_ns = view.duration_ns(row);
        if view.kind(row).is_some_and(serves_request) {
            self.served.add(time, failed, duration_ns, budget);
        } else if let Some(duration_ns) = duration_ns.filter(|_| self.sent.served.all == 0) {
            self.durations.add(duration_ns, budget);
        }
    }

    fn add_cell(&mut self, cell: &Cell<'_>, total: Total<'_>, budget: &mut ExactBudget) {
        let kind = SpanKind(cell.scope.kind);
        self.last_seen = total.times.map_or(self.last_seen, |(_, last)| last.max(self.last_seen));
        self.sent.add_cell(cell, total);
        self.errors += total.failed;
        if cell.signal == Signal::Logs {
            self.logs += total.rows;
            return;
        }
        self.spans += total.rows;
        if serves_request(kind) {
            self.served.add_total(total, budget);
        } else if self.sent.served.all == 0 {
            self.durations.add_sketch(total.sketch, budget);
        }
    }

    /// The number of durations that its percentiles are of.
    fn shown_durations(&self) -> u64 {
        if self.sent.served.all > 0 { self.served.durations.len() } else { self.durations.len() }
    }

    fn summary(self, name: String, seconds: f64, requests: RequestSummary) -> ServiceSummary {
        // A rate over less than a second would not be meaningful.
        const SECONDS_MIN: f64 = 1.0;
        let records = self.spans + self.logs;
        let Percentiles { p50_ns, p95_ns, p99_ns, exact } = match requests.source {
            _ if self.sent.served.all == 0 => self.durations.percentiles(),
            Some(RequestSource::ServerSpans) => requests.percentiles,
            _ => self.served.durations.percentiles(),
        };
        ServiceSummary {
            name,
            spans: self.spans,
            logs: self.logs,
            errors: self.errors,
            rate: records as f64 / seconds.max(SECONDS_MIN),
            error_ratio: self.errors as f64 / records as f64,
            p50_ns,
            p95_ns,
            p99_ns,
            percentiles_exact: exact,
            last_seen: self.last_seen,
            requests_from: requests.source,
            requests: requests.count,
            failed_requests: requests.failed,
            request_rate: requests.rate,
            failed_share: requests.failed_share,
            request_p50_ns: requests.percentiles.p50_ns,
            request_p95_ns: requests.percentiles.p95_ns,
            request_p99_ns: requests.percentiles.p99_ns,
            request_percentiles_exact: requests.percentiles.exact,
            ..ServiceSummary::default()
        }
    }
}
