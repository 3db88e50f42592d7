//! Sorts the children of each node for display.

use needle_model::{RecordId, SpanId, UnixNanos};

use super::node::{NodeKind, TreeNode};
use super::span_tree::Tree;
use crate::collect::ProcessId;

/// The roots, and the children of each node, by time.
pub(crate) struct TreeOrder {
    pub(crate) children: Vec<Vec<usize>>,
    pub(crate) roots: Vec<usize>,
}

impl TreeOrder {
    /// `corrected`: whether nodes are shown, and so sorted, by their corrected clocks.
    pub(crate) fn of(tree: &Tree, corrected: bool) -> TreeOrder {
        let count = tree.nodes.len();
        let mut order = TreeOrder { children: vec![Vec::new(); count], roots: Vec::new() };
        let mut by_time: Vec<usize> = (0..count).collect();
        let key = |index: usize| sort_key(&tree.nodes[index], corrected, index);
        by_time.sort_by(|&a, &b| key(a).cmp(&key(b)));
        for index in by_time {
            match tree.nodes[index].parent {
                Some(parent) => order.children[parent].push(index),
                None => order.roots.push(index),
            }
        }
        order
    }

    /// All nodes in pre-order, each with its depth.
    pub(crate) fn pre_order(&self) -> Vec<(usize, usize)> {
        let mut stack: Vec<(usize, usize)> =
            self.roots.iter().rev().map(|&root| (root, 0)).collect();
        let mut visited = Vec::with_capacity(self.children.len());
        while let Some((index, depth)) = stack.pop() {
            visited.push((index, depth));
            stack.extend(self.children[index].iter().rev().map(|&child| (child, depth + 1)));
        }
        visited
    }
}

type SortKey<'a> =
    (UnixNanos, bool, Option<SpanId>, &'a str, &'a ProcessId, UnixNanos, RecordId, usize);

/// By time. Nodes that start at the same time are sorted by their content, so that the order of
/// arrival does not matter.
fn sort_key(node: &TreeNode, corrected: bool, index: usize) -> SortKey<'_> {
    let after_missing = node.node_kind != NodeKind::MissingParent;
    let start = shown_start(node, corrected);
    let TreeNode { span_id, service, process, end, first_record, .. } = node;
    (start, after_missing, *span_id, service, process, *end, *first_record, index)
}

/// The start that is shown to the user.
pub(crate) fn shown_start(node: &TreeNode, corrected: bool) -> UnixNanos {
    if corrected { node.corrected_start() } else { node.start }
}

/// The depth of each node.
pub(crate) fn depths(tree: &Tree) -> Vec<usize> {
    let mut depths = vec![0; tree.nodes.len()];
    for (index, depth) in TreeOrder::of(tree, false).pre_order() {
        depths[index] = depth;
    }
    depths
}
