//! Defines what is observed about clocks: the bounds that calls set for the offset between two.
//!
//! The clocks of one host are the same clock. Where the host is unknown, each process counts as
//! one.

use std::collections::BTreeMap;
use std::ops::Range;

use needle_model::{SpanKind, StatusCode};

use crate::collect::ProcessId;
use crate::matching::OffsetBounds;
use crate::tree::{NodeKind, Tree, TreeNode};

/// A proxy passes on a failure with these statuses. 504 is its own timeout (RFC 9110, 15.6.5).
const PASSED_ON: Range<i64> = 500..504;

/// Identifies a clock.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ClockId {
    Host(String),
    /// The service, and its instance if that is known.
    Process(String, Option<String>),
}

impl ClockId {
    pub(crate) fn of(service: &str, process: &ProcessId) -> ClockId {
        match &process.host {
            Some(host) => ClockId::Host(host.clone()),
            None => ClockId::of_process(service, process),
        }
    }

    pub(crate) fn of_process(service: &str, process: &ProcessId) -> ClockId {
        ClockId::Process(service.to_owned(), process.instance.clone())
    }

    pub(crate) fn of_node(node: &TreeNode) -> ClockId {
        ClockId::of(&node.service, &node.process)
    }
}

/// The bounds that one call sets for its callee's clock, relative to its caller's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetObservation {
    pub(crate) caller: ClockId,
    pub(crate) callee: ClockId,
    pub(crate) bounds: OffsetBounds,
    pub(crate) source: ObservationSource,
}

/// The records from which bounds were derived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObservationSource {
    /// A span that names its parent.
    Spans,
    /// Log records that only one call can have caused.
    Logs,
}

/// The bounds of all calls between spans, by the clocks of caller and callee.
pub(crate) fn bounds_between_spans(tree: &Tree) -> BTreeMap<(ClockId, ClockId), Vec<OffsetBounds>> {
    let mut bounds: BTreeMap<(ClockId, ClockId), Vec<OffsetBounds>> = BTreeMap::new();
    for callee in &tree.nodes {
        let caller = callee.parent.map(|parent| &tree.nodes[parent]);
        let Some(caller) = caller.filter(|caller| waits_for(caller, callee)) else { continue };
        // Without a duration, a line may have the time of the start or of the end.
        let is_timed =
            |node: &TreeNode| node.access.as_ref().is_none_or(|it| it.duration_ns.is_some());
        if !is_timed(caller) || !is_timed(callee) {
            continue;
        }
        let clocks = (ClockId::of_node(caller), ClockId::of_node(callee));
        if clocks.0 != clocks.1 {
            bounds.entry(clocks).or_default().push(bounds_of(caller, callee));
        }
    }
    bounds
}

/// Whether the caller waits for the callee. Messages set no bounds, because they may wait in a
/// queue. Some client libraries create no client span; then the server span is a child of the
/// caller's server or internal span.
fn waits_for(caller: &TreeNode, callee: &TreeNode) -> bool {
    let may_wait = matches!(caller.kind, SpanKind::CLIENT | SpanKind::SERVER | SpanKind::INTERNAL);
    let is_request = callee.kind == SpanKind::SERVER || callee.access.is_some();
    may_wait && caller.node_kind == NodeKind::Span && is_request
}

fn bounds_of(caller: &TreeNode, callee: &TreeNode) -> OffsetBounds {
    // The node of an access line is longer than its request, by what rounding leaves open.
    let slack_ns = callee.access.as_ref().map_or(0, |line| line.slack_ns());
    let at_least_ns = caller.start.since(callee.start).saturating_sub(slack_ns);
    let at_most_ns = caller.end.since(callee.end).saturating_add(slack_ns);

    // A callee that worked longer than the call shows only that it did not begin earlier. So does
    // one whose caller has given up: a paused process serves a request long after that.
    let is_within = at_most_ns >= at_least_ns && !may_have_given_up(caller, callee);
    OffsetBounds { at_least_ns, at_most_ns: is_within.then_some(at_most_ns) }
}

/// Whether a call has failed, and may have lacked the answer of its callee. Only an access line has
/// a status that can rule out a timeout. A failure that took most of its time is then the answer.
fn may_have_given_up(caller: &TreeNode, callee: &TreeNode) -> bool {
    let duration_ns = |node: &TreeNode| node.end.since(node.start);
    let is_answer = caller.access.as_ref().is_some_and(|it| PASSED_ON.contains(&it.status))
        && has_failed(callee)
        && duration_ns(callee) >= duration_ns(caller) / 2;
    has_failed(caller) && !is_answer
}

fn has_failed(call: &TreeNode) -> bool {
    call.span.as_ref().is_some_and(|span| span.status == StatusCode::ERROR)
        || call.access.as_ref().is_some_and(|line| line.has_failed)
}
