//! Recognizes the journeys that stay within one service and have no server or consumer span.

use std::sync::Arc;

use needle_storage::model::SpanKind;

/// What a record says about the request of its journey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A server or consumer span.
    Served,
    /// A client or producer span without a parent.
    RootCall,
    /// Any other span without a parent.
    RootJob,
    /// Any other span with a parent.
    Child,
    /// A log with a trace id.
    TracedLog,
    /// A log with only request ids.
    Log,
}

impl Role {
    pub(super) fn of_span(kind: SpanKind, is_root: bool) -> Role {
        match kind {
            SpanKind::SERVER | SpanKind::CONSUMER => Role::Served,
            _ if !is_root => Role::Child,
            SpanKind::CLIENT | SpanKind::PRODUCER => Role::RootCall,
            _ => Role::RootJob,
        }
    }

    pub(super) fn of_log(has_trace: bool) -> Role {
        if has_trace { Role::TracedLog } else { Role::Log }
    }
}

/// A journey of one service in which no span serves a request.
#[derive(Clone, Debug)]
pub(crate) struct Unserved {
    pub(crate) service: Arc<str>,
    /// Whether it has a log or an entry span. Such a record may stand for a request.
    pub(crate) may_be_request: bool,
}

impl Unserved {
    /// Whether it is a background journey, given whether the requests of its service are spans.
    pub(crate) fn is_background(&self, is_served_by_spans: bool) -> bool {
        !self.may_be_request || is_served_by_spans
    }

    /// Judges a journey by the service and the role of each record. A trace without its root is not
    /// unserved, because the missing span may be the request.
    pub(super) fn of<S: PartialEq>(
        records: impl Iterator<Item = (S, Role)>,
        name_of: impl FnOnce(S) -> Option<Arc<str>>,
    ) -> Option<Unserved> {
        let mut only_service = None;
        let mut has_root = false;
        let mut has_trace = false;
        let mut may_be_request = false;
        for (service, role) in records {
            if role == Role::Served || only_service.is_some_and(|only| only != service) {
                return None;
            }
            only_service = Some(service);
            has_root |= matches!(role, Role::RootCall | Role::RootJob);
            has_trace |= role != Role::Log;
            may_be_request |= !matches!(role, Role::RootCall | Role::Child);
        }
        let service = name_of(only_service.filter(|_| has_root || !has_trace)?)?;
        Some(Unserved { service, may_be_request })
    }
}
