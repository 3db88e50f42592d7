//! Attaches a callee to the caller that logged the callee's id.
//!
//! Some services give each request an id of their own and return it. The caller then writes a line
//! with both ids:
//!
//! ```text
//! compute  [req-A] GET http://images/v2/7
//! images   [req-B] no such image
//! compute  [req-A] 404, X-Openstack-Request-Id: req-B
//! ```
//!
//! That line says who called, which times only suggest. A callee may also log the id of its caller.
//! But it knows that id from its first line on, and it begins later than the caller.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::CanonicalId;

use crate::limits::UNNAMED_CLOCK_ERROR_MAX_NS;
use crate::response::Inference;
use crate::stitch::collect::{LogHeader, RecordSource};
use crate::stitch::tree::{NodeKind, Tree, TreeNode};

/// A node with a record that has an id in addition to the node's own.
struct Mention {
    node: usize,
    /// The other ids of that record.
    own_ids: BTreeSet<CanonicalId>,
}

/// Moves the nodes that have only the callee's id below the node that mentions it.
pub(crate) fn attach_callees(tree: &mut Tree) {
    let mentions = mentions(tree);
    if mentions.is_empty() {
        return;
    }
    let mut carriers: BTreeMap<CanonicalId, Vec<usize>> = BTreeMap::new();
    let is_free = |node: &TreeNode| node.parent.is_none() || node.inferred.is_some();
    for (index, node) in tree.nodes.iter().enumerate().filter(|(_, node)| is_free(node)) {
        let ids: BTreeSet<&CanonicalId> = sources_of(node).flat_map(|source| &source.ids).collect();
        for id in ids.into_iter().filter(|id| mentions.contains_key(id)) {
            carriers.entry(id.clone()).or_default().push(index);
        }
    }
    for (id, mut nodes) in carriers {
        let mention = &mentions[&id];
        nodes.retain(|&node| tree.nodes[node].service != tree.nodes[mention.node].service);
        nodes.retain(|&node| has_only(&tree.nodes[node], &id, mention));
        let mut nodes: Vec<usize> =
            nodes.into_iter().map(|node| split_off(tree, node, &id)).collect();
        nodes.sort_by_key(|&node| (tree.nodes[node].corrected_start(), node));
        attach_to(tree, mention.node, &nodes);
    }
}

fn sources_of(node: &TreeNode) -> impl Iterator<Item = &RecordSource> {
    let of_span = node.span.iter().map(|span| &*span.source);
    of_span.chain(node.logs.iter().map(|log| &*log.source))
}

/// For each id that a node learned after it began, the first such node.
fn mentions(tree: &Tree) -> BTreeMap<CanonicalId, Mention> {
    let mut found: BTreeMap<CanonicalId, Mention> = BTreeMap::new();
    for (index, node) in tree.nodes.iter().enumerate() {
        // A client span may have the id from the header of its response.
        let caller = node.parent.filter(|_| node.is_calling()).map(|parent| &tree.nodes[parent]);
        let first = caller.and_then(|caller| sources_of(caller).next());
        let Some(first) = first.or_else(|| sources_of(node).next()) else { continue };
        let of_span = node.span.iter().map(|span| (&span.source, span.trace_id));
        for (source, trace_id) in
            of_span.chain(node.logs.iter().map(|log| (&log.source, log.trace_id)))
        {
            for id in source.ids.iter().filter(|id| !first.ids.contains(id)) {
                let is_first = |known: &Mention| {
                    tree.nodes[known.node].corrected_start() <= node.corrected_start()
                };
                if found.get(id).is_some_and(is_first) {
                    continue;
                }
                let known = source.ids.iter().filter(|id| first.ids.contains(id)).cloned();
                let own_ids: BTreeSet<_> =
                    known.chain(trace_id.map(CanonicalId::of_trace)).collect();
                if !own_ids.is_empty() && !own_ids.contains(id) {
                    found.insert(id.clone(), Mention { node: index, own_ids });
                }
            }
        }
    }
    found
}

/// Whether a node's own records have the id, and none of them with the caller's ids.
fn has_only(node: &TreeNode, id: &CanonicalId, mention: &Mention) -> bool {
    let is_callers = |source: &RecordSource, trace_id: Option<_>| {
        let trace_id = trace_id.map(CanonicalId::of_trace);
        source.ids.iter().chain(&trace_id).any(|id| mention.own_ids.contains(id))
    };
    if let Some(span) = &node.span {
        return span.source.ids.contains(id) && !is_callers(&span.source, span.trace_id);
    }
    let mut logs = node.logs.iter().filter(|log| log.source.ids.contains(id));
    logs.all(|log| !is_callers(&log.source, log.trace_id))
}

/// The node with the lines of one id. If a service was called several times, its lines with other
/// ids stay where they are.
fn split_off(tree: &mut Tree, index: usize, id: &CanonicalId) -> usize {
    let node = &mut tree.nodes[index];
    let has_id = |log: &LogHeader| log.source.ids.contains(id);
    if node.node_kind != NodeKind::FromLogs
        || node.logs.iter().all(has_id)
        || !node.logs.iter().any(has_id)
    {
        return index;
    }
    let (own, others) = std::mem::take(&mut node.logs).into_iter().partition(has_id);
    let with = |logs| TreeNode {
        parent: node.parent,
        inferred: node.inferred.clone(),
        candidates: node.candidates.clone(),
        ..TreeNode::from_logs(&node.service, node.process.clone(), logs, node.offset_ns)
    };
    let (own, others) = (with(own), with(others));
    *node = others;
    tree.nodes.push(own);
    tree.nodes.len() - 1
}

/// Attaches the nodes with the callee's id, the earliest first. The first one is the callee, and
/// other services got the id from it.
fn attach_to(tree: &mut Tree, caller: usize, nodes: &[usize]) {
    let Some(&callee) = nodes.first() else { return };
    if !may_have_called(tree, caller, callee) {
        return;
    }
    let (service, callee_service) =
        (tree.nodes[caller].service.clone(), tree.nodes[callee].service.clone());
    let with_id: BTreeSet<usize> = nodes.iter().copied().collect();
    for &index in nodes {
        let is_callee = tree.nodes[index].service == callee_service;
        let parent = if is_callee { caller } else { callee };
        let is_placed = index != callee
            && (tree.is_ancestor(callee, index)
                || !is_callee && tree.nodes[index].parent.is_some_and(|it| with_id.contains(&it)));
        if is_placed || tree.is_ancestor(index, parent) {
            continue;
        }
        let (reason, confidence) = if is_callee {
            (format!("{service} recorded its request id beside its own"), 0.95)
        } else {
            (format!("it has the request id of {callee_service}, which began before it"), 0.7)
        };
        let node = &mut tree.nodes[index];
        (node.parent, node.inferred) = (Some(parent), Some(Inference::of(reason, confidence)));
        node.candidates.clear();
    }
}

fn may_have_called(tree: &Tree, caller: usize, callee: usize) -> bool {
    let (above, below) = (&tree.nodes[caller], &tree.nodes[callee]);
    let early_ns = above.corrected_start().since(below.corrected_start());
    let is_shorter = below.duration_ns() < above.duration_ns();
    let has_begun = early_ns <= 0 || (is_shorter && early_ns <= UNNAMED_CLOCK_ERROR_MAX_NS);
    if above.node_kind == NodeKind::FromLogs {
        return has_begun;
    }
    // A span may log an id that the whole request has. A call below it, or one that names the
    // callee, is then the better parent.
    let is_named = below.inferred.as_ref().is_some_and(|why| why.confidence >= 0.9);
    let is_within = early_ns <= 0 && below.corrected_end() <= above.corrected_end();
    is_within && !is_named && !tree.is_ancestor(caller, callee)
}
