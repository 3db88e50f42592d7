//! Finds the calls between spans and their parents.

use needle_storage::model::{RecordId, RecordsView, SpanId, SpanKind, StatusCode, TraceId, column};
use needle_storage::predicate::Predicate;

use super::edges::{Call, Edges, Pair, Target};
use super::peers::PeerReader;
use crate::requests::serves_request;

/// The columns that are read.
pub(super) const COLUMNS: [&str; 8] = [
    column::RECORD_ID,
    column::TRACE_ID,
    column::SPAN_ID,
    column::PARENT_SPAN_ID,
    column::SERVICE_NAME,
    column::KIND,
    column::STATUS_CODE,
    column::DURATION,
];

/// The fields of a span that are needed to find its parent. Sorting by them puts copies next to
/// each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Span {
    trace_id: TraceId,
    span_id: SpanId,
    kind: SpanKind,
    service: u32,
    record_id: RecordId,
    parent: Option<SpanId>,
    peer: Option<u32>,
    duration_ns: i64,
    failed: bool,
    /// Whether the span matches the query.
    matches: bool,
}

impl Span {
    fn is_copy_of(&self, other: &Span) -> bool {
        let identity = |span: &Span| (span.trace_id, span.span_id, span.kind, span.service);
        identity(self) == identity(other)
    }

    fn calls(&self) -> bool {
        matches!(self.kind, SpanKind::CLIENT | SpanKind::PRODUCER)
    }

    fn handles(&self) -> bool {
        serves_request(self.kind)
    }
}

/// Reads the spans of one view.
pub(super) struct SpanReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The rows that match the query, ascending; `None` if all do.
    matching: Option<Vec<u32>>,
    /// The number of each service, by its code in the view.
    services: Vec<Option<u32>>,
    peers: PeerReader<'v, 'a>,
}

impl<'v, 'a> SpanReader<'v, 'a> {
    pub(super) fn new(view: &'v RecordsView<'a>, rows: &[u32], wanted: Option<&Predicate>) -> Self {
        let matching = wanted.map(|wanted| wanted.select(view, rows));
        let services = vec![None; view.services().map_or(0, |names| names.texts())];
        SpanReader { view, matching, services, peers: PeerReader::new(view) }
    }

    pub(super) fn span(&mut self, row: usize, edges: &mut Edges) -> Option<Span> {
        let view = self.view;
        let mut number = || edges.service(view.service(row));
        let service = match view.services().and_then(|names| names.code(row)) {
            None => number(),
            Some(code) => {
                self.services[code] = self.services[code].or_else(number);
                self.services[code]
            }
        };
        let mut span = Span {
            trace_id: view.trace_id(row)?,
            span_id: view.span_id(row)?,
            kind: view.kind(row).unwrap_or_default(),
            service: service?,
            record_id: view.record_id(row),
            parent: view.parent_span_id(row),
            peer: None,
            duration_ns: view.duration_ns(row).unwrap_or(0),
            failed: view.status(row) == Some(StatusCode::ERROR),
            matches: self
                .matching
                .as_ref()
                .is_none_or(|it| it.binary_search(&(row as u32)).is_ok()),
        };
        if span.calls() {
            span.peer = self.peers.number(row, |peer| edges.peer(peer));
        }
        Some(span)
    }
}

/// Counts the calls of some whole traces. A call whose spans were received several times counts
/// once.
pub(super) fn count_calls(spans: Vec<Span>, edges: &mut Edges) {
    let mut spans: Vec<&Span> = spans.iter().collect();
    spans.sort_unstable();
    spans.dedup_by(|later, first| later.is_copy_of(first));
    for trace in spans.chunk_by(|one, other| one.trace_id == other.trace_id) {
        Trace(trace).count_calls(edges);
    }
}

/// The spans of a trace, sorted by id and without copies.
struct Trace<'a>(&'a [&'a Span]);

impl Trace<'_> {
    fn count_calls(&self, edges: &mut Edges) {
        let mut answered = vec![false; self.0.len()];
        for span in self.0 {
            match self.parent(span) {
                Parent::None => {}
                Parent::Missing => edges.missing_parents += u64::from(span.matches),
                Parent::At(at) => {
                    let parent = &self.0[at];
                    // An internal child span in the same service does not show that the call was
                    // received.
                    answered[at] |=
                        parent.service != span.service || span.handles() || span.calls();
                    if parent.service != span.service && (parent.matches || span.matches) {
                        add_call(parent, span, edges);
                    }
                }
            }
        }
        for (span, _) in self
            .0
            .iter()
            .zip(&answered)
            .filter(|(span, answered)| span.calls() && span.matches && !**answered)
        {
            match span.peer {
                None => edges.unanswered += 1,
                Some(peer) => {
                    let pair = Pair {
                        caller: span.service,
                        callee: Target::Peer(peer),
                        is_message: span.kind == SpanKind::PRODUCER,
                    };
                    edges.add(
                        pair,
                        Call {
                            failed: span.failed,
                            duration_ns: span.duration_ns,
                            confidence: 1.0,
                        },
                    );
                }
            }
        }
    }

    /// The spans with an id, and the index of the first one.
    fn with_id(&self, span_id: SpanId) -> (usize, &[&Span]) {
        let first = self.0.partition_point(|span| span.span_id < span_id);
        let count = self.0[first..].iter().take_while(|span| span.span_id == span_id).count();
        (first, &self.0[first..first + count])
    }

    fn parent(&self, span: &Span) -> Parent {
        // In the model of Zipkin, the server span has the same id as the client span.
        let calling =
            if span.kind == SpanKind::SERVER { SpanKind::CLIENT } else { SpanKind::PRODUCER };
        let (first, same_id) =
            if span.handles() { self.with_id(span.span_id) } else { (0, &[][..]) };
        let callers = same_id.iter().enumerate().filter(|(_, other)| other.kind == calling);
        if let Some((at, _)) = callers.min_by_key(|(_, caller)| caller.record_id) {
            return Parent::At(first + at);
        }
        let Some(parent_id) = span.parent.filter(|parent_id| *parent_id != span.span_id) else {
            return Parent::None;
        };
        let (first, same_id) = self.with_id(parent_id);
        // If several spans have the parent id, prefer the one of the same service, then the one
        // that handles a request, because it is the innermost.
        let nearness = |parent: &Span| {
            (parent.service == span.service, parent.handles(), std::cmp::Reverse(parent.record_id))
        };
        let nearest = same_id.iter().enumerate().max_by_key(|(_, parent)| nearness(parent));
        nearest.map_or(Parent::Missing, |(at, _)| Parent::At(first + at))
    }
}

/// The result of the search for a parent.
enum Parent {
    /// The span has no parent.
    None,
    /// The parent was not received, or is outside of the time range.
    Missing,
    /// The index of the parent.
    At(usize),
}

/// Counts a call with the duration that the caller measured. If the caller does not wait or has no
/// span for the call, the duration of the callee is used.
fn add_call(caller: &Span, callee: &Span, edges: &mut Edges) {
    let is_message = caller.kind == SpanKind::PRODUCER || callee.kind == SpanKind::CONSUMER;
    let waits = caller.kind == SpanKind::CLIENT && !is_message;
    let pair = Pair { caller: caller.service, callee: Target::Service(callee.service), is_message };
    let duration_ns = if waits { caller.duration_ns } else { callee.duration_ns };
    edges.add(
        pair,
        Call {
            failed: callee.failed || (caller.calls() && caller.failed),
            duration_ns,
            confidence: 1.0,
        },
    );
}
