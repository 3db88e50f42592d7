//! Computes the numbers of each service: its records, and its requests.

use std::collections::HashMap;

use needle_storage::model::{RecordsView, Signal, StatusCode, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError};

use crate::durations::{Durations, ExactBudget};
use crate::limits::SERVICES_MAX;
use crate::requests::{Reader, RequestStats, Sent, Tally, serves_request};
use crate::response::{
    CompletenessState, Percentiles, RequestSummary, ServiceSummary, ServicesAnswer,
};
use crate::search::completeness;

/// The columns that are read.
const COLUMNS: [&str; 6] = [
    column::TIMESTAMP,
    column::SERVICE_NAME,
    column::SEVERITY_NUMBER,
    column::KIND,
    column::STATUS_CODE,
    column::DURATION,
];

/// The services with records that match a predicate, by name. Rates of records are over the time
/// range, or where it is open, over that of the matching records.
pub(crate) fn answer(
    reader: Reader<'_>,
    predicate: &Predicate,
) -> Result<ServicesAnswer, ReadError> {
    let mut stats = ServiceStats::default();
    reader.scan(predicate, &COLUMNS, None, &mut |view, rows| stats.add(view, rows))?;
    let from = reader.start.or(stats.first).unwrap_or_default();
    let to = reader.end.or(stats.last).unwrap_or(from);
    let seconds = to.since(from).max(0) as f64 / 1e9;

    let census = stats.services().map(|(name, service)| (name.to_owned(), service.sent)).collect();
    let mut requests = RequestStats::default();
    for (name, number) in &stats.numbers {
        requests.add_served(name, std::mem::take(&mut stats.services[*number].served));
    }
    let mut requests = requests.finish(&reader, predicate, census)?;

    let mut completeness = completeness(&reader.coverage());
    if let Some(beyond) = stats.overflow() {
        completeness.state = CompletenessState::Partial;
        completeness.reasons.push(beyond);
    }
    let summary = |(name, number): (String, usize)| {
        let requests = requests.remove(&name).unwrap_or_default();
        std::mem::take(&mut stats.services[number]).summary(name, seconds, requests)
    };
    let mut services: Vec<ServiceSummary> = stats.numbers.into_iter().map(summary).collect();
    services.sort_by(|a, b| a.name.cmp(&b.name));
    let notes = note_on_unmatched_requests(&services).into_iter().collect();
    Ok(ServicesAnswer { services, seconds, notes, completeness })
}

/// A query may match records of a service, but none of those that stand for its requests.
fn note_on_unmatched_requests(services: &[ServiceSummary]) -> Option<String> {
    let has_none = |it: &&ServiceSummary| it.requests.source.is_some() && it.requests.count == 0;
    services.iter().find(has_none).map(|service| {
        format!(
            "the query matches records of {}, but none that stands for a request: to count the \
             requests that have such a record, write is:request | where journey(...)",
            service.name
        )
    })
}

/// The scan for all records between two times that match a predicate.
pub(crate) fn scan(
    start: Option<UnixNanos>,
    end: Option<UnixNanos>,
    predicate: &Predicate,
) -> ColumnScan<'_> {
    ColumnScan { predicate, start, end, columns: &COLUMNS, attributes: &[], also: None }
}

/// Counts records by service.
#[derive(Debug, Default)]
pub(crate) struct ServiceStats {
    numbers: HashMap<String, usize, ahash::RandomState>,
    services: Vec<Service>,
    /// Records of services beyond [`SERVICES_MAX`].
    overflow: u64,
    first: Option<UnixNanos>,
    last: Option<UnixNanos>,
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
    /// Counts the records of some rows.
    pub(crate) fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let names = view.services();
        let mut known: Vec<Option<usize>> = vec![None; names.map_or(0, |names| names.texts())];
        let mut unnamed = None;
        for row in rows.iter().map(|row| *row as usize) {
            let time = view.time(row);
            self.first = Some(self.first.map_or(time, |first| first.min(time)));
            self.last = Some(self.last.map_or(time, |last| last.max(time)));
            let code = names.and_then(|names| names.code(row));
            let number = code.map_or(&mut unnamed, |code| &mut known[code]);
            let number = match *number {
                Some(number) => Some(number),
                None => {
                    *number = self.number(view.service(row));
                    *number
                }
            };
            match number {
                Some(number) => self.services[number].add(view, row, time, &mut self.budget),
                None => self.overflow += 1,
            }
        }
    }

    /// The index of a service, or `None` if there are too many services.
    fn number(&mut self, name: &str) -> Option<usize> {
        if let Some(number) = self.numbers.get(name) {
            return Some(*number);
        }
        let number = self.services.len();
        (number < SERVICES_MAX).then(|| {
            self.numbers.insert(name.to_owned(), number);
            self.services.push(Service::default());
            number
        })
    }

    /// All counted services.
    pub(crate) fn services(&self) -> impl Iterator<Item = (&str, &Service)> {
        self.numbers.iter().map(|(name, number)| (name.as_str(), &self.services[*number]))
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

impl Service {
    fn add(
        &mut self,
        view: &RecordsView<'_>,
        row: usize,
        time: UnixNanos,
        budget: &mut ExactBudget,
    ) {
        self.last_seen = self.last_seen.max(time);
        self.sent.add(view, row);
        if view.signal == Signal::Logs {
            self.logs += 1;
            self.errors += u64::from(view.severity(row).is_error());
            return;
        }
        let failed = view.status(row) == Some(StatusCode::ERROR);
        self.spans += 1;
        self.errors += u64::from(failed);
        let duration_ns = view.duration_ns(row);
        if view.kind(row).is_some_and(serves_request) {
            self.served.add(time, failed, duration_ns, budget);
        } else if let Some(duration_ns) = duration_ns.filter(|_| !self.sent.served_spans) {
            self.durations.add(duration_ns, budget);
        }
    }

    fn summary(self, name: String, seconds: f64, requests: RequestSummary) -> ServiceSummary {
        // A rate over less than a second would not be meaningful.
        const SECONDS_MIN: f64 = 1.0;
        let records = self.spans + self.logs;
        let Percentiles { p50_ns, p95_ns, p99_ns, exact } = if self.sent.served_spans {
            requests.percentiles
        } else {
            self.durations.percentiles()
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
            exact,
            last_seen: self.last_seen,
            requests,
        }
    }
}
