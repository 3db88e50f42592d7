//! Counts a failed request once, although its service reports it in an error and in a response.
//!
//! A service logs an exception, and then an access line with the status 500. The line adds nothing,
//! so the exception *explains* it. A span with a failed response also explains a line.

use std::collections::{BTreeMap, HashSet};

use crate::search::error_records::{ErrorSign, IS_STATED, Occurrence, Shape};

/// The errors that have an id and show only in their response. They wait until all errors are read.
#[derive(Default)]
pub(super) struct WaitingResponses {
    /// By service, and then by sign, so that spans come before logs.
    by_service: BTreeMap<String, BTreeMap<(ErrorSign, Shape), Vec<Occurrence>>>,
}

impl WaitingResponses {
    /// Whether a record has to wait.
    pub(super) fn may_be_explained(shape: &Shape, record: &Occurrence) -> bool {
        shape.sign > Some(ErrorSign::Stated) && record.request.is_some()
    }

    pub(super) fn add(&mut self, service: &str, shape: &Shape, records: Vec<Occurrence>) {
        if let Some(sign) = shape.sign.filter(|_| !records.is_empty()) {
            let shapes = self.by_service.entry(service.to_owned()).or_default();
            shapes.entry((sign, shape.clone())).or_default().extend(records);
        }
    }

    /// The responses of each service.
    pub(super) fn into_services(self) -> impl Iterator<Item = (String, ServiceResponses)> {
        self.by_service.into_iter().map(|(service, shapes)| (service, ServiceResponses(shapes)))
    }
}

/// The waiting responses of one service.
pub(super) struct ServiceResponses(BTreeMap<(ErrorSign, Shape), Vec<Occurrence>>);

impl ServiceResponses {
    /// Visits each response, with whether it is explained. `explained` has the hashes of the
    /// requests with other errors of the service.
    pub(super) fn for_each(
        self,
        mut explained: HashSet<u64, ahash::RandomState>,
        mut visit: impl FnMut(&Shape, Occurrence, bool),
    ) {
        let mut of_spans = Vec::new();
        for ((sign, shape), records) in self.0 {
            if sign == ErrorSign::LogResponse {
                explained.extend(of_spans.drain(..));
            } else {
                of_spans.extend(records.iter().filter_map(|record| record.request));
            }
            for record in records {
                visit(&shape, record, record.request.is_some_and(|it| explained.contains(&it)));
            }
        }
    }
}

/// The condition of a step for the errors that nothing explains. `service` selects their service.
pub(super) fn unexplained(service: &str) -> String {
    let has_no_error = format!("-journey({service} ({IS_STATED}))");
    let has_no_span = format!("(kind:span OR -journey({service} kind:span is:failure))");
    format!("({IS_STATED} OR {has_no_error} {has_no_span})")
}
