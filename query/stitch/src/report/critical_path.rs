//! Finds the critical path of a journey: the nodes that determined its duration.

use std::cmp::Reverse;

use needle_model::SpanKind;

use crate::tree::Tree;

const ROUNDING_NS: i64 = 2_000_000;

/// Marks the nodes that the end of `root` waited for.
///
/// It goes from the end of a span backwards, always to the child that ended last before. This is an
/// estimate, because spans do not say what they waited for. Nobody waits for the consumer of a
/// message.
pub(crate) fn critical_path(tree: &Tree, children: &[Vec<usize>], root: usize) -> Vec<bool> {
    let mut critical = vec![false; tree.nodes.len()];
    let mut stack = vec![(root, tree.nodes[root].corrected_end())];
    while let Some((index, until)) = stack.pop() {
        critical[index] = true;
        let node = &tree.nodes[index];
        let mut waited_for = node.corrected_end().min(until);
        let mut by_end: Vec<usize> = children[index].clone();
        by_end.sort_by_key(|&child| (Reverse(tree.nodes[child].corrected_end()), child));
        for child_index in by_end {
            let child = &tree.nodes[child_index];
            let start = child.corrected_start();
            let end = child.corrected_end().min(node.corrected_end());
            let is_message = node.kind == SpanKind::PRODUCER || child.kind == SpanKind::CONSUMER;
            // The times of an access line are cut to milliseconds.
            let slack_ns =
                if node.access.is_some() || child.access.is_some() { ROUNDING_NS } else { 0 };
            let is_inside = start < end && node.corrected_start().since(start) <= slack_ns;
            if !is_message && end.since(waited_for) <= slack_ns && is_inside {
                stack.push((child_index, end));
                waited_for = start;
            }
        }
    }
    critical
}
