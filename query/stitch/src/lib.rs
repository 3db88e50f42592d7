//! Stitches the records of a request into one tree.
//!
//! # Terms
//!
//! - **Call**: a span that waits for another service or sends it a message (a client or producer
//!   span). A call has one callee.
//! - **Orphan**: log records, or the first span of a trace, whose parent no record names.
//! - **Inferred span**: a node for one call to a service that sent log records but no spans. It is
//!   made of these log records.
//! - **Access line**: a log record about one HTTP request, as proxies write them. In a service
//!   without spans it takes the place of a span ([`infer::access`]).
//! - **Clock offset**: what must be added to the times of one clock so that they agree with the
//!   clock of the service that received the request.
//!
//! # Example
//!
//! `gateway` calls `orders` and `legacy-auth`. `legacy-auth` only logs, and its clock is 80 ms
//! ahead.
//!
//! ```text
//! span  gateway      server  "POST /checkout"  0..400 ms    trace 7f3a, request r-1
//! span  gateway      client  "POST /orders"    100..390 ms  peer orders
//! span  gateway      client  "GET /token"      10..60 ms    peer legacy-auth
//! span  orders       server  "POST /orders"    105..380 ms
//! log   orders       "reserve stock"           200 ms       no span id
//! log   legacy-auth  "check token"             92 ms        request r-1
//! log   legacy-auth  "token ok"                138 ms       request r-1
//! ```
//!
//! 1. **Collect** ([`collect`]): the search began with the id `r-1`. It leads to the log records of
//!    `legacy-auth` and to the first span of `gateway`, whose trace id leads to all other records.
//! 2. **Tree** ([`tree`]): each span goes under the span that it names as its parent.
//! 3. **Clocks** ([`infer::clock_skew`]): the span of `orders` lies within its call, so the clock
//!    of `orders` may be right.
//! 4. **Log records on spans** ([`infer::logs_on_spans`]): "reserve stock" names no span. It goes
//!    to the span of `orders` that was at work at 200 ms.
//! 5. **Inferred spans** ([`infer::inferred_spans`]): the log records of `legacy-auth` go under
//!    the call that names the service. They lie right within it if their clock is moved by -80 ms.
//! 6. **Orphans** ([`infer::orphans`]): if no call named `legacy-auth`, its log records would go
//!    into the call without a callee that they fill best.
//! 7. **Report** ([`report`]): the tree becomes a list of nodes.
//!
//! ```text
//! gateway  POST /checkout
//!   gateway  GET /token
//!     legacy-auth  (inferred span)   check token, token ok
//!   gateway  POST /orders
//!     orders  POST /orders           reserve stock
//! ```
//!
//! If a clock matters and is not known, the caller of [`stitch`] looks at other journeys of the
//! same process ([`observe_offsets`]) and stitches a second time. For a journey without
//! spans, it supplies a [`CallGraph`] from other requests of its kind ([`learn_call_graph`]).
//!
//! # Invariants
//!
//! - Every record is in the answer exactly once.
//! - The answer does not depend on the order in which records arrived, on the order in which they
//!   are read, or on the order of a hash table. Pages from different nodes rely on that.
//! - Nothing recurses, so a chain of 10,000 spans needs no deep stack.
//! - Modules use only modules above them in this list: `collect`, `tree`, `matching`, `infer`,
//!   `report`, `outline`, `page`.

mod collect;
pub mod duplicate_statements;
mod infer;
pub mod limits;
mod matching;
mod outline;
mod page;
pub mod peer_names;
mod report;
#[doc(hidden)]
pub mod test_records;
mod tree;

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use needle_model::{CanonicalId, Log, RecordId, TraceId, UnixNanos};

pub use collect::{
    CollectedRecords, JourneyLimit, LOG_KEYS, LogBodies, LogHeader, RecordBits, RecordRef,
    RecordVisitor, SESSION_KEYS, SPAN_KEYS, SourceInterner, SpanBody, URL_KEYS, access_lines,
    collect_beside, collect_records, ids_of_record, is_weak, joins_nothing, low_half,
    request_range_of,
};
pub use infer::call_graph::CallGraph;
pub use infer::clock_evidence::{UncertainClock, observe_offsets};
pub use infer::clock_observations::OffsetObservation;
pub use infer::logs_alone::{ReadCallGraph, RequestKind};
pub use outline::{JourneyOutline, JourneyReader, outline, read_collected, read_copies};
pub use page::{PageEnd, filled};
pub(crate) use report::explain_failure;
pub use report::{NodeRecords, is_arriving};

use collect::{join_cut_traces, name_services_of_logs, sort_by_time};
use infer::calls::CallIndex;
use infer::clock_evidence::uncertain_clocks;
use infer::clock_skew::ClockOffsets;
use infer::orphans::{attach_enclosed_roots, place_orphans};
use infer::related_traces::RelatedTraces;
use infer::{
    access, inferred_spans, joined_ids, logs_alone, logs_on_spans, lost_context, missing_parents,
};
use needle_api::{Hub, Journey, JourneyHead};
use report::{SummaryBuilder, TreeAnnotations, completeness_of, flatten};
use tree::{NodeKind, Tree, depths, merge_duplicates};

/// How a journey is stitched.
#[derive(Clone, Copy, Debug)]
pub struct StitchOptions {
    /// Whether to infer parents that no record names.
    pub inferred: bool,
    /// Whether to show times by the corrected clocks.
    pub corrected: bool,
    /// The current time. Records of a recent journey may still be arriving.
    pub now: UnixNanos,
}

/// A journey whose records may not have been read as a whole yet.
pub struct StitchedJourney {
    /// Its nodes contain no log records, and only those spans that were read.
    pub journey: Journey,
    /// The records of each node.
    pub records: Vec<NodeRecords>,
    /// Processes whose clock offset other journeys may show.
    pub uncertain_clocks: BTreeSet<UncertainClock>,
}

/// Stitches the records that were collected for an id. `None` if there are none.
///
/// `observations`: what other journeys show about clocks. `call_graph` is asked only if the own
/// times of the journey leave the unit of a duration in doubt, or a tree without spans.
pub fn stitch(
    id: &str,
    collected: &mut CollectedRecords,
    options: StitchOptions,
    observations: Arc<Vec<OffsetObservation>>,
    call_graph: &mut ReadCallGraph<'_>,
) -> Option<StitchedJourney> {
    let mut spans = std::mem::take(&mut collected.spans);
    let mut logs = std::mem::take(&mut collected.logs);
    join_cut_traces(&mut spans, &mut logs);
    name_services_of_logs(&spans, &mut logs);
    sort_by_time(&mut spans, &mut logs);
    let mut summary = SummaryBuilder::of(&spans, &logs)?;
    let spans = merge_duplicates(spans);
    summary.count_spans(&spans);
    summary.count_failed_logs(&spans, &logs);
    summary.remove_hubs(&collected.hubs);
    let linked = summary.linked_journeys(&spans, std::mem::take(&mut collected.incoming));

    let mut tree = Tree::of_spans(spans);
    let mut clocks = ClockOffsets::estimate(&tree, observations);
    clocks.apply(&mut tree);
    if options.inferred {
        let is_asked = |hub: &Hub| CanonicalId::of(&hub.id) == CanonicalId::of(id);
        let is_one_request = !collected.hubs.iter().any(is_asked);
        infer(&mut tree, logs, &summary.ids_of_traces, &mut clocks, is_one_request, call_graph);
    } else {
        let others = logs_on_spans::attach_by_span_id(&mut tree, logs);
        inferred_spans::add_without_inference(&mut tree, others);
    }
    let uncertain_clocks = uncertain_clocks(&tree, &clocks);

    let missing_parents = tree.missing.len();
    summary.whole_seconds.move_nodes(&mut tree);
    let (nodes, records) = flatten(tree, options.corrected);
    let (start, end) = summary.shown_range((&nodes, &records), &clocks, options.corrected);
    let annotations = TreeAnnotations::of(&nodes, &records, end.since(start));
    for service in &mut summary.services {
        let times = annotations.times.get(service.name.as_str()).copied().unwrap_or_default();
        service.self_time_ns = times.self_ns;
        service.waiting_time_ns = times.waiting_ns;
        service.exclusive_time_ns = times.exclusive_ns;
    }
    let TreeAnnotations { gaps, groups, pauses, targets, .. } = annotations;
    let head = JourneyHead {
        id: id.to_owned(),
        completeness: completeness_of(collected, summary.end, missing_parents, options.now),
        trace_ids: summary.trace_ids,
        request_ids: summary.request_ids,
        hubs: std::mem::take(&mut collected.hubs),
        start,
        end,
        duration_ns: end.since(start),
        services: summary.services,
        targets,
        first_error: None,
        nodes_total: nodes.len(),
        gaps,
        pauses,
        groups,
        linked,
        mentions: None,
        clock: clocks.into_offsets(),
    };
    let journey = Journey { head, nodes, next_cursor: None };
    Some(StitchedJourney { journey, records, uncertain_clocks })
}

/// Learns who calls whom from the log records of some requests of one kind.
pub fn learn_call_graph(requests: &[Vec<Log>]) -> CallGraph {
    let mut sources = SourceInterner::default();
    let requests = Vec::from_iter(requests.iter().map(|request| {
        let mut logs = Vec::from_iter(request.iter().map(|log| sources.log_header(log, None)));
        sort_by_time(&mut [], &mut logs);
        logs
    }));

    // The requests need their durations before they are compared.
    let units = access::units::learn(requests.iter().flat_map(|logs| access::readings(logs)));
    let of_units = Arc::new(CallGraph::with_units(units.clone()));
    let mut graph = CallGraph::with_units(units);
    for logs in requests {
        let mut tree = Tree::of_spans(Vec::new());
        let clocks = &mut ClockOffsets::default();
        infer(&mut tree, logs, &[], clocks, true, &mut |_| Some(of_units.clone()));
        graph.add(&tree);
    }
    graph
}

/// For each span that [`stitch`] drops as a copy, the span that it keeps.
pub fn copies_of(collected: &CollectedRecords) -> HashMap<RecordId, RecordId> {
    let mut span_ids: Vec<_> = collected.spans.iter().filter_map(|span| span.span_id).collect();
    span_ids.sort_unstable();
    if span_ids.windows(2).all(|pair| pair[0] != pair[1]) {
        return HashMap::new();
    }
    let (mut spans, mut logs) = (collected.spans.clone(), collected.logs.clone());
    join_cut_traces(&mut spans, &mut logs);
    sort_by_time(&mut spans, &mut []);
    tree::find_copies(&spans)
        .map(|(copy, kept)| (spans[copy].record_id, spans[kept].record_id))
        .collect()
}

/// Finds a parent for everything whose parent no record names. What a record or a call names comes
/// first, then what only time shows.
fn infer(
    tree: &mut Tree,
    mut logs: Vec<LogHeader>,
    ids_of_traces: &[(TraceId, Vec<CanonicalId>)],
    clocks: &mut ClockOffsets,
    is_one_request: bool,
    call_graph: &mut ReadCallGraph<'_>,
) {
    let mut traces = RelatedTraces::of(tree, ids_of_traces);
    let mut calls = CallIndex::of(tree, &logs);
    missing_parents::attach_missing_parents(tree, &calls);
    lost_context::attach_by_links(tree, &traces);
    lost_context::attach_by_calls(tree, &traces, &mut calls, clocks);
    let read_unit = &mut |service: &Arc<str>, time| {
        let kind = RequestKind { service: service.clone(), label: None, reaches: Vec::new(), time };
        call_graph(&kind)?.units.get(service).copied()
    };
    let has_requests =
        access::add_requests(tree, &mut logs, (&traces, &calls), clocks, is_one_request, read_unit);
    if has_requests {
        traces = RelatedTraces::of(tree, ids_of_traces);
        calls = CallIndex::of(tree, &logs);
        *clocks = clocks.estimate_again(tree);
        clocks.apply(tree);
    }

    let depths = depths(tree);
    let left = logs_on_spans::attach_to_own_spans(tree, logs);
    let without_spans = logs_on_spans::attach_by_time(tree, &depths, &traces, left.without_span_id);
    inferred_spans::attach_to_named_callers(tree, &mut calls, clocks, left.naming_caller);
    let mut orphans = inferred_spans::attach_to_calls(tree, &mut calls, without_spans, clocks);
    orphans.extend(lost_context::remaining_roots(tree, &traces, clocks));
    place_orphans(tree, &traces, &mut calls, orphans, clocks);
    missing_parents::move_under_inferred_spans(tree, &calls);
    if is_one_request {
        // The offsets depend on the parents.
        if logs_alone::move_under_callers(tree, call_graph) {
            *clocks = clocks.estimate_again(tree);
            clocks.apply(tree);
        }
        joined_ids::attach_callees(tree, &calls);
        attach_enclosed_roots(tree, &calls);
    }
    if has_requests {
        access::settle(tree, &calls);
    }

    for node in tree.nodes.iter().filter(|node| node.node_kind == NodeKind::FromLogs) {
        clocks.report_offset(&node.service, &node.process);
    }
}
