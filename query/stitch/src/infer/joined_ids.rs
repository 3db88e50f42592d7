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
//!
//! A span may also log an id that the whole request has. So a callee is taken from below another
//! service only if nothing shows that this service got the id.

use std::collections::{BTreeMap, BTreeSet};

use needle_api::Inference;
use needle_model::{CanonicalId, TraceId, UnixNanos};

use super::calls::CallIndex;
use crate::collect::{LogHeader, RecordSource};
use crate::limits::UNNAMED_CLOCK_ERROR_MAX_NS;
use crate::tree::{NodeKind, Tree, TreeNode, TreeOrder};

/// A node with a record that has an id in addition to the node's own.
struct Mention {
    node: usize,
    /// The other ids of that record.
    own_ids: BTreeSet<CanonicalId>,
    /// Whether the node has a request id of its own, and not only a trace id.
    has_request_id: bool,
    /// The first time at which its service shows the id, by the corrected clock.
    known_since: UnixNanos,
    /// Whether another service has the id in the node's trace, or beside the node's own ids.
    is_passed_on: bool,
}

impl Mention {
    /// Whether a record has one of the node's own ids.
    fn shares_id_with(&self, source: &RecordSource, trace_id: Option<TraceId>) -> bool {
        let trace_id = trace_id.map(CanonicalId::of_trace);
        source.ids.iter().chain(&trace_id).any(|id| self.own_ids.contains(id))
    }
}

/// Moves the nodes that have only the callee's id below the node that mentions it.
pub(crate) fn attach_callees(tree: &mut Tree, calls: &CallIndex) {
    let mut mentions = mentions(tree);
    if mentions.is_empty() {
        return;
    }
    note_who_knows(tree, &mut mentions);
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
        if let Some(caller) = caller_of(tree, calls, mention, &nodes) {
            attach_to(tree, caller, &nodes);
        }
    }
}

fn sources_of(node: &TreeNode) -> impl Iterator<Item = &RecordSource> {
    let of_span = node.span.iter().map(|span| &*span.source);
    of_span.chain(node.logs.iter().map(|log| &*log.source))
}

/// The records of a node, each with its trace and the time from which it shows that its ids were
/// known. A span or an access line is about a whole request, so that is the start of the node.
fn records_of(
    node: &TreeNode,
) -> impl Iterator<Item = (&RecordSource, Option<TraceId>, UnixNanos)> {
    let of_span = node.span.iter().map(|span| (&*span.source, span.trace_id, node.start));
    let of_logs = node.logs.iter().map(|log| {
        (&*log.source, log.trace_id, if log.access.is_some() { node.start } else { log.time })
    });
    let corrected = |time: UnixNanos| time.saturating_add_signed(node.offset_ns);
    of_span.chain(of_logs).map(move |(source, trace_id, time)| (source, trace_id, corrected(time)))
}

/// The parent of a span, if that is of the same service.
fn own_parent(tree: &Tree, index: usize) -> Option<usize> {
    let node = &tree.nodes[index];
    let parent = node.parent.filter(|_| node.node_kind == NodeKind::Span);
    parent.filter(|parent| tree.nodes[*parent].service == node.service)
}

/// For each node, the one with which its service began to work on the request.
fn entries(tree: &Tree) -> Vec<usize> {
    let mut entries: Vec<usize> = (0..tree.nodes.len()).collect();
    for (index, _) in TreeOrder::of(tree, false).pre_order() {
        if let Some(parent) = own_parent(tree, index) {
            entries[index] = entries[parent];
        }
    }
    entries
}

/// For each id that a node learned after it began, the first such node.
fn mentions(tree: &Tree) -> BTreeMap<CanonicalId, Mention> {
    let mut found: BTreeMap<CanonicalId, Mention> = BTreeMap::new();
    let entries = entries(tree);
    for (index, node) in tree.nodes.iter().enumerate() {
        // A client span may have the id from the header of its response.
        let caller = node.parent.filter(|_| node.is_calling()).map(|parent| &tree.nodes[parent]);
        let first = caller.and_then(|caller| sources_of(caller).next());
        let Some(first) = first.or_else(|| sources_of(node).next()) else { continue };
        let entry =
            sources_of(&tree.nodes[entries[index]]).next().filter(|_| entries[index] != index);
        let first = [first, entry.unwrap_or(first)];
        let is_own = |id: &CanonicalId| first.iter().any(|first| first.ids.contains(id));
        for (source, trace_id, known_since) in records_of(node) {
            for id in source.ids.iter().filter(|id| !is_own(id)) {
                let is_first = |known: &Mention| {
                    tree.nodes[known.node].corrected_start() <= node.corrected_start()
                };
                if found.get(id).is_some_and(is_first) {
                    continue;
                }
                let known = source.ids.iter().filter(|id| is_own(id)).cloned();
                let own_ids: BTreeSet<_> =
                    known.chain(trace_id.map(CanonicalId::of_trace)).collect();
                if !own_ids.is_empty() && !own_ids.contains(id) {
                    let has_request_id = first.iter().any(|first| !first.ids.is_empty());
                    let mention = Mention {
                        node: index,
                        own_ids,
                        has_request_id,
                        known_since,
                        is_passed_on: false,
                    };
                    found.insert(id.clone(), mention);
                }
            }
        }
    }
    found
}

/// Adds to the mentions what all other records with their ids show.
fn note_who_knows(tree: &Tree, mentions: &mut BTreeMap<CanonicalId, Mention>) {
    for node in &tree.nodes {
        for (source, trace_id, time) in records_of(node) {
            for id in &source.ids {
                let Some(mention) = mentions.get_mut(id) else { continue };
                let caller = &tree.nodes[mention.node];
                let is_in_trace = node.span.is_some() && node.trace_id == caller.trace_id;
                if source.service == caller.service {
                    mention.known_since = mention.known_since.min(time);
                } else if is_in_trace || mention.shares_id_with(source, trace_id) {
                    mention.is_passed_on = true;
                }
            }
        }
    }
}

/// Whether a node's own records have the id, and none of them with the caller's ids.
fn has_only(node: &TreeNode, id: &CanonicalId, mention: &Mention) -> bool {
    if let Some(span) = &node.span {
        return span.source.ids.contains(id)
            && !mention.shares_id_with(&span.source, span.trace_id);
    }
    let mut logs = node.logs.iter().filter(|log| log.source.ids.contains(id));
    logs.all(|log| !mention.shares_id_with(&log.source, log.trace_id))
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
fn attach_to(tree: &mut Tree, (caller, confidence): (usize, f64), nodes: &[usize]) {
    let Some(&callee) = nodes.first() else { return };
    let (service, callee_service) =
        (tree.nodes[caller].service.clone(), tree.nodes[callee].service.clone());
    let with_id: BTreeSet<usize> = nodes.iter().copied().collect();
    for &index in nodes {
        let is_callee = tree.nodes[index].service == callee_service;
        let parent = if is_callee { caller } else { callee };
        let is_placed = index != callee
            && (tree.is_ancestor(callee, index)
                || !is_callee && tree.nodes[index].parent.is_some_and(|it| with_id.contains(&it)));
        let is_in_caller =
            |above: usize| tree.nodes[above].service == service && tree.is_ancestor(caller, above);
        let is_placed =
            is_placed || is_callee && tree.nodes[index].parent.is_some_and(is_in_caller);
        if is_placed || tree.is_ancestor(index, parent) {
            continue;
        }
        let (because, confidence) = if is_callee {
            (format!("{service} recorded its request id beside its own"), confidence)
        } else {
            (
                format!("it has the request id of {callee_service}, which began before it"),
                confidence.min(0.7),
            )
        };
        let node = &mut tree.nodes[index];
        (node.parent, node.inferred) =
            (Some(parent), Some(Inference::placed("", &because, confidence)));
        node.candidates.clear();
    }
}

/// The node that called the first of the nodes with the callee's id, and the confidence. `None` if
/// they stay where they are.
fn caller_of(
    tree: &Tree,
    calls: &CallIndex,
    mention: &Mention,
    nodes: &[usize],
) -> Option<(usize, f64)> {
    let callee = *nodes.first()?;
    let (above, below) = (&tree.nodes[mention.node], &tree.nodes[callee]);
    if above.node_kind == NodeKind::FromLogs {
        let early_ns = above.corrected_start().since(below.corrected_start());
        let is_shorter = below.duration_ns() < above.duration_ns();
        let has_begun = early_ns <= 0 || (is_shorter && early_ns <= UNNAMED_CLOCK_ERROR_MAX_NS);
        return has_begun.then_some((mention.node, 0.95));
    }
    let encloses = |index: &usize| {
        let node = &tree.nodes[*index];
        node.corrected_start() <= below.corrected_start()
            && below.corrected_end() <= node.corrected_end()
    };
    if encloses(&mention.node) && !tree.is_ancestor(mention.node, callee) {
        return (!is_certain(below)).then_some((mention.node, 0.95));
    }
    // What stands below a call has answered it, and may have handed the id back.
    if mention.is_passed_on || above.is_calling() {
        return None;
    }
    // The line may stand on an inner span that began after the callee answered.
    let mut own_spans = std::iter::successors(Some(mention.node), |span| own_parent(tree, *span));
    Some((own_spans.find(encloses)?, confidence_against_time(tree, calls, mention, nodes)?))
}

/// Whether more than time speaks for the parent that a node has.
fn is_certain(node: &TreeNode) -> bool {
    node.inferred.as_ref().is_some_and(|why| why.confidence >= 0.9)
}

/// The confidence that the service of a mention is the caller, although the times put the callee
/// below another service. `None` if they did not, or if that service is the likelier caller.
fn confidence_against_time(
    tree: &Tree,
    calls: &CallIndex,
    mention: &Mention,
    nodes: &[usize],
) -> Option<f64> {
    let (caller, callee) =
        (&tree.nodes[mention.node].service, &tree.nodes[*nodes.first()?].service);
    let of_callee =
        || nodes.iter().map(|node| &tree.nodes[*node]).filter(|node| node.service == *callee);
    let names_callee = |node: &usize| {
        let target = calls.of_node(*node).and_then(|call| calls.all[call].target.as_ref());
        target.is_some_and(|target| *target.service == **callee)
    };
    let is_named = |node: &TreeNode| node.parent.iter().chain(&node.candidates).any(names_callee);
    // A call that names nobody was chosen by time too, unless the lines have its span id.
    let is_guess = |node: &TreeNode| {
        let call = node.parent.and_then(|parent| calls.of_node(parent));
        call.is_some_and(|call| !calls.all[call].asynchronous)
            && node.logs.iter().all(|log| log.span_id.is_none())
            && node.span.is_none()
    };
    if of_callee().any(|node| is_named(node) || (is_certain(node) && !is_guess(node))) {
        return None;
    }
    let mut parents = of_callee().filter_map(|node| Some(&tree.nodes[node.parent?]));
    let rival = parents.find(|parent| parent.service != *caller && parent.service != *callee)?;
    // An id that the caller had before the other service began may have been passed through it.
    let is_new = mention.known_since > rival.corrected_start();
    if mention.has_request_id {
        return Some(if is_new && !rival.is_waiting() { 0.9 } else { 0.7 });
    }
    // The only request id of a trace is often that of the whole request.
    let is_callees_own = is_new && of_callee().count() == nodes.len();
    (is_callees_own && !rival.is_waiting()).then_some(0.7)
}
