//! Gives the nodes of access lines their final times.
//!
//! A line with whole seconds, as nginx writes them, leaves the start of its request open by a
//! second. Within that second the node is moved around what happened in it, else into its parent.

use needle_api::Inference;
use needle_model::UnixNanos;

use crate::collect::AccessLine;
use crate::infer::calls::CallIndex;
use crate::matching::Interval;
use crate::tree::{NodeKind, Tree, TreeNode, TreeOrder};

/// Finishes the nodes of access lines, after all other nodes were placed.
pub(crate) fn settle(tree: &mut Tree, calls: &CallIndex) {
    move_under_inferred_spans(tree, calls);
    let order = TreeOrder::of(tree, false);
    let top_down: Vec<usize> = order.pre_order().into_iter().map(|(index, _)| index).collect();
    let mut is_known = vec![true; tree.nodes.len()];
    for &index in top_down.iter().rev() {
        let node = &tree.nodes[index];
        let Some(line) = node.access.clone() else { continue };
        let children = order.children[index].iter().filter(|child| is_known[**child]);
        let children = children.map(|child| interval_of(&tree.nodes[*child]));
        let logs = node.logs.iter().filter(|log| log.access.is_none()).map(|log| {
            let time = log.time.saturating_add_signed(node.offset_ns);
            Interval { start: time, end: time }
        });
        let content = children.chain(logs).reduce(Interval::joined);
        let content = content.map(|content| content.shifted(node.offset_ns.saturating_neg()));
        is_known[index] = content.is_some() || !line.is_coarse();
        let node = &mut tree.nodes[index];
        (node.start, node.end) = match content {
            Some(content) if line.duration_ns.is_none() => (content.start, content.end),
            Some(content) if line.is_coarse() => {
                // What goes on after the response does not move the start.
                let end = content.start.saturating_add_signed(line.duration_ns.unwrap_or(0));
                centered(&line, Interval { end: content.end.min(end), ..content })
            }
            _ => (line.start, line.end()),
        };
    }
    for index in top_down.into_iter().filter(|index| !is_known[*index]) {
        let node = &tree.nodes[index];
        let (Some(line), Some(parent)) = (&node.access, node.parent) else { continue };
        let around = interval_of(&tree.nodes[parent]).shifted(node.offset_ns.saturating_neg());
        let (start, end) = centered(line, around);
        (tree.nodes[index].start, tree.nodes[index].end) = (start, end);
    }
}

fn interval_of(node: &TreeNode) -> Interval {
    Interval { start: node.corrected_start(), end: node.corrected_end() }
}

/// The start and the end of a request, as near to the middle of an interval as its line allows.
fn centered(line: &AccessLine, interval: Interval) -> (UnixNanos, UnixNanos) {
    let duration_ns = line.duration_ns.unwrap_or(0);
    let spare_ns = interval.end.since(interval.start).saturating_sub(duration_ns);
    let latest = line.start.saturating_add_signed(line.resolution_ns);
    let start = interval.start.saturating_add_signed(spare_ns / 2).clamp(line.start, latest);
    (start, start.saturating_add_signed(duration_ns))
}

/// If a service that only logs answered a call, then it sent the requests within that call.
fn move_under_inferred_spans(tree: &mut Tree, calls: &CallIndex) {
    for index in 0..tree.nodes.len() {
        let node = &tree.nodes[index];
        let call = node.parent.filter(|_| node.is_indirect).and_then(|it| calls.of_node(it));
        let Some(callee) = call.and_then(|call| calls.all[call].callee) else { continue };
        if tree.nodes[callee].node_kind != NodeKind::FromLogs || tree.is_ancestor(index, callee) {
            continue;
        }
        let because =
            format!("it falls within a call that {} answered", tree.nodes[callee].service);
        let node = &mut tree.nodes[index];
        node.parent = Some(callee);
        node.inferred =
            node.inferred.take().map(|why| Inference::placed("", &because, why.confidence));
    }
}
