//! Lists the terms under which a record is found. Indexes are built from them and scans verify with
//! them, so that a record is found in the same way in memory and in shards.

use std::collections::HashSet;

use crate::{CanonicalId, IdHash, IdTerm, RecordsView, TraceId, Value};

/// Calls `visit` with the term of every id of a record: its trace (also by its low half), its span,
/// its request ids, and the traces that its links refer to.
pub fn for_each_id_term(view: &RecordsView<'_>, row: usize, mut visit: impl FnMut(IdTerm)) {
    if let Some(trace) = view.trace_id(row) {
        let normal = CanonicalId::of_trace(trace);
        normal.low_half_term().into_iter().for_each(&mut visit);
        visit(normal.term());
    }
    view.span_id(row).map(IdTerm::of_span).into_iter().for_each(&mut visit);
    view.request_ids(row).filter_map(CanonicalId::of).for_each(|id| visit(id.term()));
    for_each_linked_trace(view, row, |trace| visit(IdTerm::of_link(&CanonicalId::of_trace(trace))));
}

/// Calls `visit` with the hashes under which a record is found: those of its trace, its span, its
/// request ids, and the traces that its links refer to. For each term of [`for_each_id_term`], one
/// of its [`IdTerm::keys`] is among them.
pub fn for_each_id_hash(view: &RecordsView<'_>, row: usize, mut visit: impl FnMut(IdHash)) {
    view.trace_id(row).map(IdHash::of_trace).into_iter().for_each(&mut visit);
    view.span_id(row).map(IdHash::of_span).into_iter().for_each(&mut visit);
    view.request_ids(row).filter_map(CanonicalId::of).for_each(|id| visit(id.key()));
    for_each_linked_trace(view, row, |trace| visit(IdHash::of_trace(trace)));
}

/// Calls `visit` with the traces that the links of a span refer to.
pub fn for_each_linked_trace(view: &RecordsView<'_>, row: usize, visit: impl FnMut(TraceId)) {
    if let Some(Ok(Value::Array(links))) = view.links_json(row).map(Value::from_json) {
        let trace =
            |link: &Value| link.get("trace_id").and_then(Value::as_str).and_then(TraceId::from_hex);
        links.iter().filter_map(trace).for_each(visit);
    }
}

/// Finds rows by id.
pub struct IdMatcher {
    terms: HashSet<IdTerm>,
    keys: HashSet<IdHash>,
}

impl IdMatcher {
    /// Matches any of these ids.
    pub fn new(terms: &[IdTerm]) -> IdMatcher {
        IdMatcher {
            terms: terms.iter().cloned().collect(),
            keys: terms.iter().flat_map(IdTerm::keys).collect(),
        }
    }

    /// The rows that have one of them.
    pub fn rows(&self, view: &RecordsView<'_>) -> Vec<u32> {
        let (mut trace, mut request) = (CachedIdMatch::default(), CachedIdMatch::default());
        let mut carries = |row: usize| {
            let by_trace = |id: TraceId| trace.of(id, || self.has_trace(id));
            view.trace_id(row).is_some_and(by_trace)
                || view
                    .span_id(row)
                    .is_some_and(|id| self.has(IdHash::of_span(id), || IdTerm::of_span(id)))
                || view.request_ids(row).any(|text| request.of(text, || self.has_request(text)))
                || self.has_linked_trace(view, row)
        };
        (0..view.len()).filter(|row| carries(*row)).map(|row| row as u32).collect()
    }

    /// Hashes are compared first, because that needs no allocation.
    fn has(&self, key: IdHash, term: impl FnOnce() -> IdTerm) -> bool {
        self.keys.contains(&key) && self.terms.contains(&term())
    }

    fn has_trace(&self, trace: TraceId) -> bool {
        let has_term = || {
            let normal = CanonicalId::of_trace(trace);
            self.terms.contains(&normal.term())
                || normal.low_half_term().is_some_and(|half| self.terms.contains(&half))
        };
        self.keys.contains(&IdHash::of_trace(trace)) && has_term()
    }

    fn has_request(&self, text: &str) -> bool {
        CanonicalId::of(text).is_some_and(|id| self.has(id.key(), || id.term()))
    }

    fn has_linked_trace(&self, view: &RecordsView<'_>, row: usize) -> bool {
        let mut has = false;
        for_each_linked_trace(view, row, |trace| {
            has |= self
                .has(IdHash::of_trace(trace), || IdTerm::of_link(&CanonicalId::of_trace(trace)));
        });
        has
    }
}

/// Caches the result for the last id, because rows of one journey, with the same ids, are
/// neighbours.
struct CachedIdMatch<T>(Option<(T, bool)>);

impl<T> Default for CachedIdMatch<T> {
    fn default() -> Self {
        CachedIdMatch(None)
    }
}

impl<T: PartialEq + Copy> CachedIdMatch<T> {
    fn of(&mut self, id: T, find_out: impl FnOnce() -> bool) -> bool {
        let known = self.0.filter(|(latest, _)| *latest == id).map(|(_, wanted)| wanted);
        let wanted = known.unwrap_or_else(find_out);
        self.0 = Some((id, wanted));
        wanted
    }
}
