//! Links spans to their parents.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use needle_api::Inference;
use needle_model::{SpanId, SpanKind, TraceId};

use super::dedup::FlaggedSpan;
use super::node::{NodeKind, TreeNode};
use crate::collect::{LogHeader, ProcessId};

/// What identifies a span. Span ids are unique within their trace only.
pub(crate) type SpanKey = (Option<TraceId>, SpanId);

/// The nodes of a journey, in no particular order. Parents are indices.
///
/// The tree may have several roots until later steps find out who called them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tree {
    pub(crate) nodes: Vec<TreeNode>,
    /// Several spans share a key in Zipkin's client and server pairs, and in conflicts.
    pub(crate) by_span: HashMap<SpanKey, Vec<usize>, ahash::RandomState>,
    /// The nodes of parents that were never received.
    pub(crate) missing: BTreeMap<SpanKey, usize>,
}

impl Tree {
    /// Links all spans to the parents that they name. The spans are in time order.
    pub(crate) fn of_spans(spans: Vec<FlaggedSpan>) -> Tree {
        let nodes = spans.into_iter().map(TreeNode::of_span).collect();
        let mut tree = Tree { nodes, ..Tree::default() };
        for (index, node) in tree.nodes.iter().enumerate() {
            if let Some(span_id) = node.span_id {
                tree.by_span.entry((node.trace_id, span_id)).or_default().push(index);
            }
        }
        for index in 0..tree.nodes.len() {
            tree.link_to_parent(index);
        }
        cut_cycles(&mut tree.nodes);
        tree.set_missing_ranges();
        tree.find_calls_without_kind();
        tree
    }

    fn link_to_parent(&mut self, index: usize) {
        if let Some(caller) = self.caller_with_same_id(index) {
            self.nodes[index].parent = Some(caller);
            return;
        }
        let node = &self.nodes[index];
        let Some(parent_id) = node.span.as_ref().and_then(|span| span.parent_span_id) else {
            return;
        };
        if Some(parent_id) == node.span_id {
            self.nodes[index].flags.push("self_parent");
            return;
        }
        let key = (node.trace_id, parent_id);
        let same_id = self.by_span.get(&key);
        if let Some(parent) = same_id.and_then(|same| self.parent_among(same, &node.service)) {
            self.nodes[index].parent = Some(parent);
            return;
        }
        let missing = *self.missing.entry(key).or_insert(self.nodes.len());
        if missing == self.nodes.len() {
            self.nodes.push(TreeNode::missing_parent(key.0, key.1));
        }
        self.nodes[index].parent = Some(missing);
    }

    /// In Zipkin's model a server span has the id of the client span that called it.
    fn caller_with_same_id(&self, index: usize) -> Option<usize> {
        let node = &self.nodes[index];
        let caller_kind = match node.kind {
            SpanKind::SERVER => SpanKind::CLIENT,
            SpanKind::CONSUMER => SpanKind::PRODUCER,
            _ => return None,
        };
        let same_id = self.by_span.get(&(node.trace_id, node.span_id?))?;
        same_id.iter().copied().find(|&other| self.nodes[other].kind == caller_kind)
    }

    /// Chooses the parent among spans with the same id: the one of the child's own service, else
    /// the server or consumer span, which is the inner one.
    fn parent_among(&self, same_id: &[usize], service: &str) -> Option<usize> {
        let rank = |index: usize| {
            let node = &self.nodes[index];
            let is_callee = matches!(node.kind, SpanKind::SERVER | SpanKind::CONSUMER);
            (*node.service == *service, is_callee)
        };
        let best = same_id.iter().copied().map(rank).max()?;
        same_id.iter().copied().find(|&index| rank(index) == best)
    }

    /// Older tracers send no span kind. A span is a call if its child belongs to another service,
    /// or if it is named like a database statement or a message.
    fn find_calls_without_kind(&mut self) {
        let has_kind = |node: &TreeNode| node.kind != SpanKind::default();
        for index in 0..self.nodes.len() {
            let node = &self.nodes[index];
            if node.node_kind != NodeKind::Span {
                continue;
            }
            let is_named_like_call = node.is_statement() || node.sends_message();
            let is_call = !has_kind(node) && is_named_like_call;
            if let Some(parent) = node.parent {
                let caller = &self.nodes[parent];
                let is_span = caller.node_kind == NodeKind::Span;
                if is_span && !has_kind(caller) && caller.service != node.service {
                    self.nodes[parent].calls_other_service = true;
                }
            }
            self.nodes[index].calls_other_service |= is_call;
        }
    }

    /// Gives each missing parent the time range of its children.
    fn set_missing_ranges(&mut self) {
        for index in 0..self.nodes.len() {
            let Some(parent) = self.nodes[index].parent else { continue };
            if self.nodes[parent].node_kind == NodeKind::MissingParent {
                let child = &self.nodes[index];
                let (start, end, first) = (child.start, child.end, child.first_record);
                let node = &mut self.nodes[parent];
                node.start = node.start.min(start);
                node.end = node.end.max(end);
                node.first_record = node.first_record.min(first);
            }
        }
    }

    /// Adds an inferred span: a node made of the log records of a service without spans.
    pub(crate) fn add_inferred_span(
        &mut self,
        (service, process): (&Arc<str>, Arc<ProcessId>),
        logs: Vec<LogHeader>,
        offset_ns: i64,
        parent: Option<usize>,
        inference: Inference,
    ) -> usize {
        let node = TreeNode::from_logs(service, process, logs, offset_ns);
        self.nodes.push(TreeNode { parent, inferred: Some(inference), ..node });
        self.nodes.len() - 1
    }

    /// The nodes without a parent.
    pub(crate) fn roots(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|&index| self.nodes[index].parent.is_none()).collect()
    }

    /// The root above a node, or the node itself.
    pub(crate) fn root_of(&self, mut index: usize) -> usize {
        while let Some(parent) = self.nodes[index].parent {
            index = parent;
        }
        index
    }

    /// Whether one node is an ancestor of another.
    pub(crate) fn is_ancestor(&self, ancestor: usize, index: usize) -> bool {
        let mut above = self.nodes[index].parent;
        while let Some(parent) = above {
            if parent == ancestor {
                return true;
            }
            above = self.nodes[parent].parent;
        }
        false
    }

    /// The root that represents the journey: the earliest span without a parent, else the earliest
    /// missing parent.
    pub(crate) fn main_root(&self) -> Option<usize> {
        self.roots().into_iter().min_by_key(|&index| {
            let node = &self.nodes[index];
            let latest_end_first = std::cmp::Reverse(node.end);
            let is_no_span = node.node_kind != NodeKind::Span;
            (is_no_span, node.start, latest_end_first, node.span_id, node.first_record)
        })
    }

    /// Names a span in a reason: `the call "POST /orders" from gateway`.
    pub(crate) fn describe(&self, index: usize) -> String {
        let node = &self.nodes[index];
        let name = node.label().map_or("", |label| &**label);
        let (what, relation) = match node.kind {
            SpanKind::PRODUCER => ("message", "from"),
            _ if node.is_calling() => ("call", "from"),
            _ if node.access.is_some() => ("request", "to"),
            _ => ("span", "of"),
        };
        format!("the {what} \"{name}\" {relation} {}", node.service)
    }
}

/// Cuts each cycle of parents above the span that starts last.
fn cut_cycles(nodes: &mut [TreeNode]) {
    #[derive(Clone, Copy, PartialEq)]
    enum Visited {
        No,
        OnThisPath(usize),
        Earlier,
    }
    let mut visited = vec![Visited::No; nodes.len()];
    for first in 0..nodes.len() {
        let mut path = Vec::new();
        let mut next = Some(first);
        while let Some(index) = next {
            match visited[index] {
                Visited::Earlier => break,
                Visited::OnThisPath(at) => {
                    let order = |index: usize| {
                        let node = &nodes[index];
                        (node.start, node.span_id, node.first_record)
                    };
                    let last = path[at..].iter().copied().max_by_key(|&member| order(member));
                    let last = last.expect("a cycle has a member");
                    nodes[last].parent = None;
                    nodes[last].flags.push("cycle");
                    break;
                }
                Visited::No => {
                    visited[index] = Visited::OnThisPath(path.len());
                    path.push(index);
                    next = nodes[index].parent;
                }
            }
        }
        path.into_iter().for_each(|index| visited[index] = Visited::Earlier);
    }
}
