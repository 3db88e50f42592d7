//! Links the records of a plain group by their span ids, if these leave nothing to infer.
//!
//! That is so for one trace with one root, whose spans have distinct ids and name parents that were
//! received, and whose log records name spans of their own service. The stitcher finds the same
//! parents, but needs the outlines of the records.
//!
//! The stitcher never moves a span away from the parent that it names. So a log record whose place
//! nobody asks for changes no link between the others, and needs no span id.

use needle_sql::steps::{JourneyMember, TreeNode};
use needle_storage::model::{RecordId, SpanId};

use super::groups::Group;
use super::id_graph::GraphRecord;

/// The nodes in pre-order, without self times. It sets the node of each member; these are in the
/// order of the group. A log record that is no seed and does not `match` is put at the root.
pub(super) fn of(
    group: Group<'_>,
    members: &mut [JourneyMember],
    matches: impl Fn(RecordId) -> bool,
) -> Option<Vec<TreeNode>> {
    let mut spans: Vec<&GraphRecord> = group.records().filter(|it| it.is_span).collect();
    spans.sort_unstable_by_key(|span| span.span_id);
    let first = spans.first().filter(|first| first.span_id != GraphRecord::NO_SPAN)?;
    let trace_id = group.graph.raw(first.set).trace_id()?;
    let has_trace =
        |set: u32| set == first.set || group.graph.raw(set).trace_id() == Some(trace_id);
    if !spans.iter().all(|span| has_trace(span.set))
        || spans.windows(2).any(|pair| pair[0].span_id == pair[1].span_id)
    {
        return None;
    }
    let find = |span_id: SpanId| spans.binary_search_by_key(&span_id, |span| span.span_id).ok();
    let (mut first_child, mut next_sibling) = (vec![None; spans.len()], vec![None; spans.len()]);
    let mut root = None;
    for (at, span) in spans.iter().enumerate() {
        match span.parent {
            GraphRecord::NO_SPAN => root = Some(at),
            parent => next_sibling[at] = first_child[find(parent)?].replace(at),
        }
    }
    let (mut nodes, mut numbers) = (Vec::with_capacity(spans.len()), vec![0; spans.len()]);
    let mut waiting = vec![(root?, None)];
    while let Some((at, parent)) = waiting.pop() {
        numbers[at] = nodes.len() as u32;
        nodes.push(TreeNode { parent, is_inferred: false, self_time_ns: 0 });
        waiting.extend(next_sibling[at].map(|sibling| (sibling, parent)));
        waiting.extend(first_child[at].map(|child| (child, Some(numbers[at]))));
    }
    // The others are below a second root, or in a cycle.
    if nodes.len() < spans.len() {
        return None;
    }
    for (record, member) in group.records().zip(members) {
        if !(record.is_span || member.is_seed || matches(record.record_id)) {
            member.node = 0;
            continue;
        }
        let (at, service) = (find(record.span_id)?, record.service?);
        let is_own = has_trace(record.set) && spans[at].service == Some(service);
        member.node = is_own.then_some(numbers[at])?;
    }
    Some(nodes)
}
