//! Counts a failure once, although its service reports it in several records.
//!
//! A service logs an exception, and then an access line with the status 500. The line adds nothing,
//! so the exception *explains* it. A span with a failed response also explains a line. The log of
//! an exception explains the status of its own span, because it stands for an event of that span
//! (OpenTelemetry, "Semantic conventions for exceptions in logs").

use std::collections::{BTreeMap, HashSet};

use needle_storage::model::SpanId;

use crate::search::error_records::{ErrorSign, IS_STATED, Occurrence, Shape};

/// The errors that another one may explain, by service. They wait until all errors are read.
#[derive(Default)]
pub(super) struct WaitingErrors(BTreeMap<String, ServiceErrors>);

impl WaitingErrors {
    /// Keeps the records that have to wait, and passes the others to `count`.
    pub(super) fn add(
        &mut self,
        service: &str,
        shape: &Shape,
        records: impl Iterator<Item = Occurrence>,
        mut count: impl FnMut(Occurrence),
    ) {
        let errors = self.0.entry(service.to_owned()).or_default();
        let mut waiting = Vec::new();
        for record in records {
            if shape.sign == Some(ErrorSign::LogException) {
                errors.spans_with_exception.extend(record.request.zip(record.span));
            }
            if shape.sign > Some(ErrorSign::Stated) && record.request.is_some() {
                waiting.push(record);
            } else {
                count(record);
            }
        }
        if let Some(sign) = shape.sign.filter(|_| !waiting.is_empty()) {
            errors.waiting.entry((sign, shape.clone())).or_default().extend(waiting);
        }
    }

    /// The services that have waiting errors.
    pub(super) fn into_services(self) -> impl Iterator<Item = (String, ServiceErrors)> {
        self.0.into_iter().filter(|(_, errors)| !errors.waiting.is_empty())
    }
}

/// The waiting errors of one service.
#[derive(Default)]
pub(super) struct ServiceErrors {
    /// By sign, so that each comes behind those that may explain it.
    waiting: BTreeMap<(ErrorSign, Shape), Vec<Occurrence>>,
    /// The request and the span of each log with an exception.
    spans_with_exception: HashSet<(u64, SpanId), ahash::RandomState>,
}

impl ServiceErrors {
    /// Visits each error, with whether it is explained. `requests` has the hashes of the requests
    /// with other errors of the service.
    pub(super) fn for_each(
        self,
        mut requests: HashSet<u64, ahash::RandomState>,
        mut visit: impl FnMut(&Shape, Occurrence, bool),
    ) {
        let (mut last_sign, mut of_last_sign) = (None, Vec::new());
        for ((sign, shape), records) in self.waiting {
            if last_sign.replace(sign) != Some(sign) {
                requests.extend(of_last_sign.drain(..));
            }
            of_last_sign.extend(records.iter().filter_map(|record| record.request));
            for record in records {
                let is_explained = if sign == ErrorSign::SpanStatus {
                    let span = record.request.zip(record.span);
                    span.is_some_and(|span| self.spans_with_exception.contains(&span))
                } else {
                    record.request.is_some_and(|request| requests.contains(&request))
                };
                visit(&shape, record, is_explained);
            }
        }
    }
}

/// The condition of a step for the errors that nothing explains. `service` selects their service.
pub(super) fn unexplained(service: &str) -> String {
    let logged = format!("trace_group(span_id, {service} kind:log has:exception)");
    let is_stated = format!("({IS_STATED}) (kind:log OR has:exception OR -{logged})");
    let has_no_error = format!("-journey({service} ({IS_STATED}))");
    let has_no_span = format!("(kind:span OR -journey({service} kind:span is:failure))");
    format!("({is_stated} OR {has_no_error} {has_no_span})")
}
