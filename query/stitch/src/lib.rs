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
//! spans, it supplies a [`CallModel`] from other requests of its time ([`learn_call_model`]).
//!
//! # Invariants
//!
//! - Every record is in the answer exactly once.
//! - The answer does not depend on the order in which records arrived, on the order in which they
//!   are read, or on the order of a hash table. Pages from different nodes rely on that.
//! - Nothing recurses, so a chain of 10,000 spans needs no deep stack.
//! - Modules use only modules above them in this list: `collect`, `call_model`, `tree`,
//!   `matching`, `infer`, `report`, `outline`, `page`.

mod call_model;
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

use needle_model::{CanonicalId, RecordId, TraceId, UnixNanos};

pub use call_model::CallModel;
pub use collect::{
    CollectedRecords, JourneyLimit, LOG_KEYS, LogBodies, LogHeader, RecordBits, RecordRef,
    RecordVisitor, SESSION_KEYS, SPAN_KEYS, SourceInterner, SpanBody, access_lines, collect_beside,
    collect_records, ids_of_record, is_weak, joins_nothing, low_half, request_range_of,
};
pub use infer::clock_evidence::{UncertainClock, observe_offsets};
pub use infer::clock_observations::OffsetObservation;
pub use infer::logs_alone::CallSource;
pub use outline::{
    JourneyOutline, JourneyReader, outline, read_collected, read_copies, read_texts,
};
pub use page::{PageEnd, filled};
pub(crate) use report::explain_failure;
pub use report::{NodeRecords, is_arriving};

use collect::{join_cut_traces, name_services_of_logs, sort_by_time, suit_call_model};
use infer::calls::CallIndex;
use infer::clock_evidence::uncertain_clocks;
use infer::clock_skew::ClockOffsets;
use infer::orphans::{attach_enclosed_roots, place_orphans};
use infer::related_traces::RelatedTraces;
use infer::{
    access, inferred_spans, joined_ids, logs_alone, logs_on_spans, lost_context, missing_parents,
    stated_callers,
};
use limits::INFERRED_LINES_MAX;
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
/// `observations`: what other journeys show about clocks. `source` is asked for a model only if the
/// journey has no spans.
pub fn stitch(
    id: &str,
    collected: &mut CollectedRecords,
    options: StitchOptions,
    observations: Arc<Vec<OffsetObservation>>,
    source: &mut dyn CallSource,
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
        let has_no_spans = tree.nodes.is_empty();
        if has_no_spans && is_one_request && suit_call_model(&logs) {
            collected.complete_texts(&mut logs);
            logs_alone::add_visits(&mut tree, logs, &mut clocks, source);
            let calls = CallIndex::of(&tree, &[]);
            joined_ids::attach_callees(&mut tree, &calls);
        } else {
            let beyond = beyond_inference(&logs, has_no_spans);
            let may_infer = beyond.is_none() && !source.is_cancelled();
            collected.cut.extend(beyond);
            infer(&mut tree, logs, &summary.ids_of_traces, &mut clocks, is_one_request, may_infer);
            stated_callers::move_under_stated_callers(&mut tree, source.stated_calls());
        }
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

/// Learns a model from the logs of some requests, whose texts were read.
pub fn learn_call_model(mut requests: Vec<CollectedRecords>) -> CallModel {
    requests.iter_mut().for_each(|request| sort_by_time(&mut [], &mut request.logs));
    let logs = requests.iter().map(|request| &request.logs[..]);
    CallModel::learn(&Vec::from_iter(logs.filter(|logs| logs.iter().any(|log| log.text.is_some()))))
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

/// Says why the logs of a journey are too many for inferred parents, if they are.
fn beyond_inference(logs: &[LogHeader], has_no_spans: bool) -> Option<String> {
    let has_calls =
        has_no_spans && logs.iter().any(|it| it.source.service != logs[0].source.service);
    let lines = logs.iter().filter(|log| has_calls || log.access.is_some()).count();
    (lines > INFERRED_LINES_MAX).then(|| {
        format!("callers are inferred for up to {INFERRED_LINES_MAX} lines, and it has {lines}")
    })
}

/// Finds a parent for everything whose parent no record names. What a record or a call names comes
/// first, then what only time shows. Without `may_infer`, access lines stay roots.
fn infer(
    tree: &mut Tree,
    mut logs: Vec<LogHeader>,
    ids_of_traces: &[(TraceId, Vec<CanonicalId>)],
    clocks: &mut ClockOffsets,
    is_one_request: bool,
    may_infer: bool,
) {
    let mut traces = RelatedTraces::of(tree, ids_of_traces);
    let mut calls = CallIndex::of(tree, &logs);
    missing_parents::attach_missing_parents(tree, &calls);
    lost_context::attach_by_links(tree, &traces);
    lost_context::attach_by_calls(tree, &traces, &mut calls, clocks);
    let has_requests =
        access::add_requests(tree, &mut logs, (&traces, &calls), clocks, is_one_request, may_infer);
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
