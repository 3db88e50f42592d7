//! Finds the calls between spans and their parents.

use needle_storage::model::failure::{FailedResponse, FailureReader};
use needle_storage::model::{RecordId, RecordsView, SpanId, SpanKind, TraceId, UnixNanos, column};
use needle_storage::{ColumnScan, ReadError};

use super::edges::{Call, Edges, Pair, Target};
use super::peers::{self, PeerNumber, PeerReader};
use super::traces::TraceGroups;
use crate::rollups::reader::Visit;
use crate::rollups::totals::serves_request;
use crate::stitch::duplicate_statements::{Statement, Text, duplicates};

/// The scope of a span that matches the query.
pub(super) const MATCHING: u32 = 1;

/// The columns that are read.
pub(super) const COLUMNS: [&str; 10] = [
    column::RECORD_ID,
    column::TIMESTAMP,
    column::SCOPE,
    column::TRACE_ID,
    column::SPAN_ID,
    column::PARENT_SPAN_ID,
    column::SERVICE_NAME,
    column::KIND,
    column::STATUS_CODE,
    column::DURATION,
];

/// The attributes that are read.
pub(super) fn scanned_keys() -> Vec<&'static str> {
    peers::scanned_keys().into_iter().chain(FailedResponse::span_keys()).collect()
}

/// The fields of a span that are needed to find its parent. Sorting by them puts copies next to
/// each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Span {
    pub(super) trace_id: TraceId,
    span_id: SpanId,
    kind: SpanKind,
    service: u32,
    pub(super) record_id: RecordId,
    parent: Option<SpanId>,
    peer: Option<PeerNumber>,
    duration_ns: i64,
    failed: bool,
    /// Its start.
    pub(super) time: UnixNanos,
    /// A number that the caller has given it.
    scope: u32,
}

impl Span {
    fn is_copy_of(&self, other: &Span) -> bool {
        let identity = |span: &Span| (span.trace_id, span.span_id, span.kind, span.service);
        identity(self) == identity(other)
    }

    fn calls(&self) -> bool {
        matches!(self.kind, SpanKind::CLIENT | SpanKind::PRODUCER)
    }

    fn is_transport_of(&self, parent: &Span) -> bool {
        let is_system = |span: &Span| span.peer.is_some_and(|peer| peer.is_system);
        self.calls() && self.service == parent.service && is_system(parent) && !is_system(self)
    }

    fn handles(&self) -> bool {
        serves_request(self.kind)
    }
}

/// Reads the spans of one view.
struct SpanReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The scope of each row of the view.
    scopes: Vec<u32>,
    /// The number of each service, by its code in the view.
    services: Vec<Option<u32>>,
    peers: PeerReader<'v, 'a>,
    failures: FailureReader<'v, 'a>,
}

impl<'v, 'a> SpanReader<'v, 'a> {
    fn new(view: &'v RecordsView<'a>, rows: &[u32], of_rows: Option<Vec<u32>>) -> Self {
        let mut scopes = vec![MATCHING; view.len()];
        let given = rows.iter().zip(of_rows.unwrap_or_default());
        given.for_each(|(row, scope)| scopes[*row as usize] = scope);
        let services = vec![None; view.services().map_or(0, |names| names.texts())];
        SpanReader {
            view,
            scopes,
            services,
            peers: PeerReader::new(view),
            failures: FailureReader::new(view),
        }
    }

    fn span(&mut self, row: usize, edges: &mut Edges) -> Option<Span> {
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
            failed: self.failures.is_failure(row),
            time: view.time(row),
            scope: self.scopes[row],
        };
        if span.calls() {
            span.peer = self.peers.number(row, |peer| edges.peer(peer));
        }
        Some(span)
    }
}

/// Runs a scan of spans.
pub(super) type ScanSpans<'a> =
    dyn Fn(&ColumnScan<'_>, &mut Visit<'_>) -> Result<(), ReadError> + 'a;
/// Returns the scope of each of some rows; none if all have [`MATCHING`].
pub(super) type ScopesOfRows<'a> = dyn FnMut(&RecordsView<'_>, &[u32]) -> Option<Vec<u32>> + 'a;

/// Passes the spans of each trace to `take`, sorted by id. `edges` numbers their services and
/// peers.
pub(super) fn for_each_trace(
    (run, scan): (&ScanSpans<'_>, ColumnScan<'_>),
    scopes_of: &mut ScopesOfRows<'_>,
    edges: &mut Edges,
    take: &mut dyn FnMut(&[&Span], &mut Edges),
) -> Result<(), ReadError> {
    let mut take_group = |group: Vec<Span>, edges: &mut Edges| {
        let mut spans: Vec<&Span> = group.iter().collect();
        spans.sort_unstable();
        spans.chunk_by(|one, other| one.trace_id == other.trace_id).for_each(|it| take(it, edges));
    };
    let of_ids = ColumnScan { columns: &[column::TRACE_ID], attributes: &[], also: None, ..scan };
    let mut traces = TraceGroups::new();
    loop {
        run(&of_ids, &mut |view, rows| traces.count(view, rows))?;
        while traces.has_unread() {
            run(&scan, &mut |view, rows| {
                let mut reader = SpanReader::new(view, rows, scopes_of(view, rows));
                for group in traces.read(view, rows, |row| reader.span(row, edges)) {
                    take_group(group, edges);
                }
            })?;
            traces.end_scan().for_each(|group| take_group(group, edges));
        }
        if !traces.next_range() {
            return Ok(());
        }
    }
}

/// What a trace shows.
pub(super) enum Found {
    /// A span whose parent was not found.
    MissingParent,
    /// A calling span without a child span and without a peer name.
    Unanswered,
    Call(Pair, Call),
}

/// Passes what the spans of a trace show to `take`, with the scopes of the caller and of the
/// callee, or twice with that of the only span. A call whose spans were received several times
/// counts once.
pub(super) fn find_calls(trace: &[&Span], take: &mut dyn FnMut(Found, [u32; 2])) {
    if trace.windows(2).any(|pair| pair[1].is_copy_of(pair[0])) {
        let mut spans = trace.to_vec();
        spans.dedup_by(|later, first| later.is_copy_of(first));
        return Trace(&spans).find_calls(take);
    }
    Trace(trace).find_calls(take);
}

/// The spans of a trace, sorted by id and without copies.
struct Trace<'a>(&'a [&'a Span]);

impl Trace<'_> {
    fn find_calls(&self, take: &mut dyn FnMut(Found, [u32; 2])) {
        let mut answered = vec![false; self.0.len()];
        // The HTTP requests by which the client of a model or a database makes a call, with that.
        let mut transports = Vec::new();
        for (index, span) in self.0.iter().enumerate() {
            match self.parent(span) {
                Parent::None => {}
                Parent::Missing => take(Found::MissingParent, [span.scope; 2]),
                Parent::At(at) if span.is_transport_of(self.0[at]) => transports.push((index, at)),
                Parent::At(at) => {
                    let parent = &self.0[at];
                    // An internal child span in the same service does not show that the call was
                    // received.
                    answered[at] |=
                        parent.service != span.service || span.handles() || span.calls();
                    if parent.service != span.service {
                        take(call_between(parent, span), [parent.scope, span.scope]);
                    }
                }
            }
        }
        for (transport, call) in transports {
            let is_answered = std::mem::replace(&mut answered[transport], true);
            answered[call] |= is_answered;
        }
        for recordings in duplicates(&self.statements()) {
            // An inner span does not show that an outer one was received.
            let is_received = recordings.spans.last().is_some_and(|innermost| answered[*innermost]);
            answered[recordings.counted] = is_received;
            recordings.duplicates().for_each(|duplicate| answered[duplicate] = true);
        }
        let spans = self.0.iter().zip(answered);
        for (span, _) in spans.filter(|(span, answered)| span.calls() && !answered) {
            let to_peer = |peer: PeerNumber| {
                let is_message = span.kind == SpanKind::PRODUCER;
                let pair =
                    Pair { caller: span.service, callee: Target::Peer(peer.number), is_message };
                let (failed, duration_ns) = (span.failed, span.duration_ns);
                Found::Call(pair, Call { failed, duration_ns, confidence: 1.0, queue: None })
            };
            take(span.peer.map_or(Found::Unanswered, to_peer), [span.scope; 2]);
        }
    }

    fn statements(&self) -> Vec<Statement<(u32, u16), u32>> {
        let statement = |(number, span): (usize, &&Span)| {
            let database = span.peer?.database?;
            let time = span.time..span.time.saturating_add_signed(span.duration_ns.max(0));
            let group = (span.service, database.product);
            Some(Statement {
                group,
                scope: database.scope,
                text: Text::default(),
                id: span.span_id,
                parent: span.parent,
                has_failed: span.failed,
                time,
                number,
            })
        };
        self.0.iter().enumerate().filter_map(statement).collect()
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

/// A call with the duration that the caller measured. If the caller does not wait or has no
/// span for the call, the duration of the callee is used.
fn call_between(caller: &Span, callee: &Span) -> Found {
    let is_message = caller.kind == SpanKind::PRODUCER || callee.kind == SpanKind::CONSUMER;
    let waits = caller.kind == SpanKind::CLIENT && !is_message;
    let pair = Pair { caller: caller.service, callee: Target::Service(callee.service), is_message };
    let duration_ns = if waits { caller.duration_ns } else { callee.duration_ns };
    let failed = callee.failed || (caller.calls() && caller.failed);
    let queue = caller.peer.filter(|_| is_message).map(|peer| peer.number);
    Found::Call(pair, Call { failed, duration_ns, confidence: 1.0, queue })
}
