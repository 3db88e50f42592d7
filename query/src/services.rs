//! Computes the number of records, the error ratio and the latency of each service.

use std::collections::HashMap;

use needle_storage::model::{RecordsView, Signal, SpanKind, StatusCode, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage};

use crate::durations::{Durations, Percentiles};
use crate::limits::SERVICES_MAX;
use crate::response::{CompletenessState, ServiceSummary, ServicesAnswer};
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
}

/// The counts of one service.
#[derive(Debug, Default)]
pub(crate) struct Service {
    pub(crate) spans: u64,
    pub(crate) logs: u64,
    pub(crate) errors: u64,
    last_seen: UnixNanos,
    durations: Durations,
    /// Whether `durations` contains handled requests only. Until the first one, it contains all
    /// spans.
    handles_requests: bool,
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
                Some(number) => self.services[number].add(view, row, time),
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

    /// The services by name. Rates are over the requested time range, or where it is open, over
    /// that of the records.
    pub(crate) fn answer(
        mut self,
        start: Option<UnixNanos>,
        end: Option<UnixNanos>,
        coverage: &Coverage,
    ) -> ServicesAnswer {
        let from = start.or(self.first).unwrap_or_default();
        let to = end.or(self.last).unwrap_or(from);
        let seconds = to.since(from).max(0) as f64 / 1e9;
        let mut completeness = completeness(coverage);
        if let Some(beyond) = self.overflow() {
            completeness.state = CompletenessState::Partial;
            completeness.reasons.push(beyond);
        }
        let numbers = std::mem::take(&mut self.numbers).into_iter();
        let mut services: Vec<ServiceSummary> = numbers
            .map(|(name, number)| std::mem::take(&mut self.services[number]).summary(name, seconds))
            .collect();
        services.sort_by(|a, b| a.name.cmp(&b.name));
        ServicesAnswer { services, seconds, completeness }
    }
}

impl Service {
    fn add(&mut self, view: &RecordsView<'_>, row: usize, time: UnixNanos) {
        self.last_seen = self.last_seen.max(time);
        match view.signal {
            Signal::Logs => {
                self.logs += 1;
                self.errors += u64::from(view.severity(row).is_error());
            }
            Signal::Spans => {
                self.spans += 1;
                self.errors += u64::from(view.status(row) == Some(StatusCode::ERROR));
                if let Some(duration_ns) = view.duration_ns(row) {
                    self.add_duration(view.kind(row).unwrap_or_default(), duration_ns);
                }
            }
        }
    }

    fn add_duration(&mut self, kind: SpanKind, duration_ns: i64) {
        let handles = matches!(kind, SpanKind::SERVER | SpanKind::CONSUMER);
        if handles && !self.handles_requests {
            self.handles_requests = true;
            self.durations = Durations::default();
        }
        if handles || !self.handles_requests {
            self.durations.add(duration_ns);
        }
    }

    fn summary(self, name: String, seconds: f64) -> ServiceSummary {
        // A rate over less than a second would not be meaningful.
        const SECONDS_MIN: f64 = 1.0;
        let records = (self.spans + self.logs) as f64;
        let Percentiles { p50_ns, p95_ns, p99_ns, exact } = self.durations.percentiles();
        ServiceSummary {
            name,
            spans: self.spans,
            logs: self.logs,
            errors: self.errors,
            rate: records / seconds.max(SECONDS_MIN),
            error_ratio: self.errors as f64 / records,
            p50_ns,
            p95_ns,
            p99_ns,
            exact,
            last_seen: self.last_seen,
        }
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{
        LogRow, LogsBuilder, RowIds, Severity, SpanId, SpanRow, SpansBuilder, TraceId,
    };

    use super::*;

    #[test]
    fn latency_is_that_of_handled_requests() {
        let mut spans = SpansBuilder::with_capacity(4);
        spans.set_service(Some("cart"));
        let ids = RowIds {
            trace_id: Some(TraceId([1; 16])),
            span_id: Some(SpanId([1; 8])),
            ..RowIds::default()
        };
        for (kind, duration_ns, status_code) in
            [(3, 9_000_000_000, 0), (2, 10, 0), (2, 30, 2), (1, 5, 0)]
        {
            let start = UnixNanos(1_000_000_000);
            let end = start.saturating_add_signed(duration_ns);
            spans.append(&SpanRow {
                start,
                end,
                ids,
                kind,
                status_code,
                name: "x",
                ..SpanRow::default()
            });
        }
        let mut logs = LogsBuilder::with_capacity(1);
        logs.set_service(Some("cart"));
        logs.append(&LogRow {
            timestamp: UnixNanos(3_000_000_000),
            severity: Severity::ERROR,
            ..LogRow::default()
        });
        let mut stats = ServiceStats::default();
        let (spans, logs) = (spans.finish(), logs.finish());
        stats.add(&RecordsView::new(Signal::Spans, &spans), &[0, 1, 2, 3]);
        stats.add(&RecordsView::new(Signal::Logs, &logs), &[0]);

        let answer = stats.answer(None, None, &Coverage::default());
        assert_eq!(answer.seconds, 2.0);
        let [cart] = answer.services.as_slice() else { panic!("one service") };
        assert_eq!((cart.name.as_str(), cart.spans, cart.logs, cart.errors), ("cart", 4, 1, 2));
        assert_eq!((cart.p50_ns, cart.p99_ns), (Some(10), Some(30)));
        assert_eq!((cart.rate, cart.error_ratio), (2.5, 0.4));
    }

    #[test]
    fn services_beyond_the_limit_are_reported_and_known_ones_are_still_counted() {
        let mut stats = ServiceStats::default();
        for name in (0..=SERVICES_MAX).map(|n| format!("s{n}")).chain(["s0".to_owned()]) {
            let mut logs = LogsBuilder::with_capacity(1);
            logs.set_service(Some(&name));
            logs.append(&LogRow::default());
            stats.add(&RecordsView::new(Signal::Logs, &logs.finish()), &[0]);
        }
        let answer = stats.answer(None, None, &Coverage::default());
        assert_eq!((answer.services.len(), answer.services[0].logs), (SERVICES_MAX, 2));
        assert_eq!(answer.completeness.state, CompletenessState::Partial);
        assert!(
            answer.completeness.reasons[0].starts_with("1 records belong to services"),
            "{:?}",
            answer.completeness
        );
    }
}
