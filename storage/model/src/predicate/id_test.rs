//! Tests the trace, request and span ids of a record.

use serde::{Deserialize, Serialize};

use crate::id_terms::IdMatcher;
use crate::{CanonicalId, IdHash, IdTerm, RecordsView, SpanId};

/// A test for an id.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IdTest {
    /// Which ids of the record are tested.
    pub kind: IdKind,
    /// The trace and request ids that the text may mean, the most likely first.
    pub ids: Vec<CanonicalId>,
    /// The span ids that it may mean, in the same order.
    pub spans: Vec<SpanId>,
}

/// Which ids of a record are tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdKind {
    /// All of them.
    Any,
    /// The trace id.
    Trace,
    /// Request ids.
    Request,
    /// The span id.
    Span,
}

impl IdTest {
    /// A test for an id in any spelling; `None` for a placeholder such as `-` or `null`. If a text
    /// may mean several ids, the test matches all of them.
    pub fn of(kind: IdKind, text: &str) -> Option<IdTest> {
        /// A random id of 64 bits is almost never shorter without its leading zeros.
        const RANDOM_DIGITS_MIN: usize = 12;
        let mut ids = if kind == IdKind::Span { Vec::new() } else { CanonicalId::readings(text) };
        let has_spans = matches!(kind, IdKind::Any | IdKind::Span);
        let mut spans = if has_spans { SpanId::readings(text) } else { Vec::new() };

        // Many servers count their requests, and 32 in hex digits would be the request 50.
        let text = text.trim();
        if matches!(kind, IdKind::Any | IdKind::Request) && text.len() < RANDOM_DIGITS_MIN {
            ids.truncate(1);
            spans.retain(|span| SpanId::from_decimal(text) == Some(*span));
        }
        (!ids.is_empty() || !spans.is_empty()).then_some(IdTest { kind, ids, spans })
    }

    /// A test for a trace or request id, in any spelling.
    pub fn of_id(id: CanonicalId) -> IdTest {
        IdTest { kind: IdKind::Any, ids: vec![id], spans: Vec::new() }
    }

    /// A test that never matches.
    pub fn nothing() -> IdTest {
        IdTest { kind: IdKind::Any, ids: Vec::new(), spans: Vec::new() }
    }

    /// The trace and request ids that the text may mean.
    pub fn ids(&self) -> impl Iterator<Item = CanonicalId> + use<> {
        self.ids.clone().into_iter()
    }

    /// The span ids that it may mean.
    pub fn spans(&self) -> impl Iterator<Item = SpanId> + use<> {
        self.spans.clone().into_iter()
    }

    /// The terms under which a matching record is indexed.
    pub fn terms(&self) -> Vec<IdTerm> {
        let mut terms = Vec::new();
        for id in self.ids() {
            terms.push(id.term());
            if let CanonicalId::Short(short) = id {
                terms.push(IdTerm::of_low_half(short));
            }
        }
        terms.extend(self.spans().map(IdTerm::of_span));
        terms
    }

    /// The rows that have one of its [terms](IdTest::terms), ascending. The test itself also finds
    /// a trace that was cut to 64 bits.
    pub fn rows_with_terms(&self, view: &RecordsView<'_>) -> Vec<u32> {
        IdMatcher::new(&self.terms()).rows(view)
    }

    /// Whether it tests the ids of this kind.
    pub(super) fn looks_at(&self, kind: IdKind) -> bool {
        self.kind == IdKind::Any || self.kind == kind
    }

    /// The hashes under which a matching record is found.
    pub(super) fn keys(&self) -> Vec<IdHash> {
        let terms = self.terms();
        // For a 128-bit id the first hash covers all bits, which finds request ids; the last covers
        // its low half, which finds traces.
        match self.kind {
            IdKind::Request => terms.iter().filter_map(|term| term.keys().next()).collect(),
            IdKind::Trace => terms.iter().filter_map(|term| term.keys().last()).collect(),
            IdKind::Any | IdKind::Span => terms.iter().flat_map(IdTerm::keys).collect(),
        }
    }
}
