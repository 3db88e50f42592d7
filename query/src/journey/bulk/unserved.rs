//! Recognizes the journeys that stay within one service and have no server or consumer span.

use std::sync::Arc;

use needle_storage::model::{RecordsView, Signal, SpanKind};
use serde::{Deserialize, Serialize};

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

    pub(super) fn of_row(view: &RecordsView<'_>, row: usize) -> Role {
        match view.signal {
            Signal::Spans => Role::of_span(
                view.kind(row).unwrap_or_default(),
                view.parent_span_id(row).is_none(),
            ),
            Signal::Logs => Role::of_log(view.trace_id(row).is_some()),
        }
    }
}

/// What some records of a journey say about its request. The caller numbers their services.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) enum Roles {
    /// There are no records.
    #[default]
    None,
    /// They are of several services, or one of them serves a request.
    Served,
    Unserved {
        service: u32,
        has_root: bool,
        has_trace: bool,
        may_be_request: bool,
    },
}

impl Roles {
    pub(super) fn of(service: u32, role: Role) -> Roles {
        match role {
            Role::Served => Roles::Served,
            _ => Roles::Unserved {
                service,
                has_root: matches!(role, Role::RootCall | Role::RootJob),
                has_trace: role != Role::Log,
                may_be_request: !matches!(role, Role::RootCall | Role::Child),
            },
        }
    }

    /// Those of the records of both.
    pub(super) fn with(self, other: Roles) -> Roles {
        match (self, other) {
            (Roles::None, only) | (only, Roles::None) => only,
            (
                Roles::Unserved { service, has_root, has_trace, may_be_request },
                Roles::Unserved {
                    service: its,
                    has_root: root,
                    has_trace: trace,
                    may_be_request: request,
                },
            ) if service == its => Roles::Unserved {
                service,
                has_root: has_root || root,
                has_trace: has_trace || trace,
                may_be_request: may_be_request || request,
            },
            _ => Roles::Served,
        }
    }

    pub(super) fn has_records(self) -> bool {
        !matches!(self, Roles::None)
    }

    /// The same with other numbers for the services.
    pub(super) fn renumbered(mut self, number_of: impl FnOnce(u32) -> u32) -> Roles {
        if let Roles::Unserved { service, .. } = &mut self {
            *service = number_of(*service);
        }
        self
    }

    /// Judges a whole journey. A trace without its root is not unserved, because the missing span
    /// may be the request.
    pub(super) fn unserved(
        self,
        name_of: impl FnOnce(u32) -> Option<Arc<str>>,
    ) -> Option<Unserved> {
        match self {
            Roles::Unserved { service, has_root, has_trace, may_be_request }
                if has_root || !has_trace =>
            {
                Some(Unserved { service: name_of(service)?, may_be_request })
            }
            _ => None,
        }
    }
}

/// A journey of one service in which no span serves a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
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

    /// Judges a journey by the service and the role of each record.
    pub(super) fn of<S: Copy + PartialEq>(
        records: impl Iterator<Item = (S, Role)>,
        name_of: impl FnOnce(S) -> Option<Arc<str>>,
    ) -> Option<Unserved> {
        let mut records = records.peekable();
        let (first, _) = *records.peek()?;
        let roles = records.map(|(service, role)| Roles::of(u32::from(service != first), role));
        roles.fold(Roles::None, Roles::with).unserved(|_| name_of(first))
    }
}
