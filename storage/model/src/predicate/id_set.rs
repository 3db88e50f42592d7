//! Tests the ids of a row against many wanted ones, at the cost of one.

use std::collections::HashSet;

use super::{IdKind, IdTest};
use crate::{CanonicalId, RecordsView, SpanId, TraceId};

/// The ids of some tests, of which one must match.
#[derive(Default)]
pub(super) struct IdSet<'t, 'v> {
    /// Trace ids of 128 bits.
    traces: HashSet<&'t CanonicalId, ahash::RandomState>,
    /// The same after a service has [cut](TraceId::is_cut_from) them to 64 bits.
    cut_traces: HashSet<TraceId, ahash::RandomState>,
    /// Trace ids of 64 bits, which match every trace that ends in them.
    trace_ends: HashSet<&'t [u8], ahash::RandomState>,
    requests: HashSet<&'t CanonicalId, ahash::RandomState>,
    spans: HashSet<SpanId, ahash::RandomState>,
    /// The last request id, and whether it is wanted. Rows of one journey are neighbours, and
    /// normalising an id costs more than comparing its spelling.
    last_request: Option<(&'v str, bool)>,
}

impl<'t, 'v> IdSet<'t, 'v> {
    pub(super) fn new(tests: impl IntoIterator<Item = &'t IdTest>) -> IdSet<'t, 'v> {
        let mut set = IdSet::default();
        for test in tests {
            if test.looks_at(IdKind::Trace) {
                test.ids.iter().for_each(|id| set.add_trace(id));
            }
            if test.looks_at(IdKind::Request) {
                set.requests.extend(&test.ids);
            }
            if test.looks_at(IdKind::Span) {
                set.spans.extend(&test.spans);
            }
        }
        set
    }

    fn add_trace(&mut self, id: &'t CanonicalId) {
        match id {
            CanonicalId::Short(end) => _ = self.trace_ends.insert(end),
            CanonicalId::Wide(whole) => {
                let mut cut = TraceId(*whole);
                cut.0[..8].fill(0);
                self.cut_traces.extend(cut.is_cut_from(TraceId(*whole)).then_some(cut));
                self.traces.insert(id);
            }
            CanonicalId::Opaque(_) => {}
        }
    }

    /// Whether a row has one of the ids.
    pub(super) fn holds(&mut self, view: &RecordsView<'v>, row: usize) -> bool {
        view.trace_id(row).is_some_and(|trace| self.has_trace(trace))
            || view.span_id(row).is_some_and(|span| self.spans.contains(&span))
            || !self.requests.is_empty() && view.request_ids(row).any(|id| self.has_request(id))
    }

    fn has_trace(&self, trace: TraceId) -> bool {
        self.trace_ends.contains(&trace.0[8..])
            || self.cut_traces.contains(&trace)
            || self.traces.contains(&CanonicalId::of_trace(trace))
    }

    fn has_request(&mut self, text: &'v str) -> bool {
        if let Some((last, is_wanted)) = self.last_request
            && last == text
        {
            return is_wanted;
        }
        let is_wanted = CanonicalId::of(text).is_some_and(|id| self.requests.contains(&id));
        self.last_request = Some((text, is_wanted));
        is_wanted
    }
}
