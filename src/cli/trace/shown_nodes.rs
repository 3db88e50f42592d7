//! Chooses the nodes that get a row. It leaves out those that the server has marked as folded, and
//! the members of a group beside its slowest one.

use std::collections::{HashMap, HashSet};

use needle_api::folded_depths;

use crate::cli::response_reader::{Journey, Node};

/// A node with a row.
#[derive(Clone, Copy)]
pub(super) struct ShownNode<'a> {
    pub(super) node: &'a Node,
    pub(super) depth: usize,
    /// The number of its siblings that do the same, and have no row.
    pub(super) repeats: usize,
}

/// The nodes in pre-order; with `unfold`, all of them.
pub(super) fn of(journey: &Journey, unfold: bool) -> Vec<ShownNode<'_>> {
    let depths = folded_depths(journey.nodes.iter().map(|it| (it.depth, it.folded && !unfold)));
    let nodes = journey.nodes.iter().zip(depths);
    let nodes =
        nodes.filter_map(|(node, depth)| Some(ShownNode { node, depth: depth?, repeats: 0 }));
    let groups = journey.groups.iter().filter(|_| !unfold);
    without_repeats(nodes.collect(), &groups.map(|it| it.slowest_node_id.as_str()).collect())
}

/// A member of a group keeps its row if it or a node below it has a log or a failure.
fn without_repeats<'a>(
    mut nodes: Vec<ShownNode<'a>>,
    slowest: &HashSet<&str>,
) -> Vec<ShownNode<'a>> {
    let mut above: Vec<usize> = Vec::new();
    let mut parents = Vec::new();
    for (at, shown) in nodes.iter().enumerate() {
        above.truncate(shown.depth);
        parents.push(above.last().copied());
        above.push(at);
    }
    let step = |at: usize, node: &'a Node| (parents[at], &node.service, &node.label, &node.target);
    let mut leads = HashMap::new();
    let mut is_telling = vec![false; nodes.len()];
    for (at, &ShownNode { node, .. }) in nodes.iter().enumerate().rev() {
        leads.extend(slowest.contains(node.node_id.as_str()).then(|| (step(at, node), at)));
        is_telling[at] |= !node.logs.is_empty() || node.status.as_deref() == Some("error");
        if let Some(parent) = parents[at] {
            is_telling[parent] |= is_telling[at];
        }
    }
    let mut is_hidden = vec![false; nodes.len()];
    for at in 0..nodes.len() {
        let lead = leads.get(&step(at, nodes[at].node)).filter(|it| **it != at && !is_telling[at]);
        is_hidden[at] = lead.is_some() || parents[at].is_some_and(|parent| is_hidden[parent]);
        if let Some(&lead) = lead {
            nodes[lead].repeats += 1;
        }
    }
    nodes.into_iter().zip(is_hidden).filter(|(_, is_hidden)| !is_hidden).map(|it| it.0).collect()
}
