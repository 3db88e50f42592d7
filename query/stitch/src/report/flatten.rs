//! Turns the tree into the list of nodes of the answer, in pre-order.

use std::collections::HashMap;
use std::sync::Arc;

use needle_api::{Inference, Node};
use needle_model::labels::is_same_request;
use needle_model::{RecordId, RecordPlace, StatusCode};

use super::critical_path::critical_path;
use super::failure::{is_step, node_status};
use super::folding::mark_folded;
use super::self_time::{exclusive_time_ns, self_times_ns};
use crate::collect::{LogHeader, SpanBody};
use crate::duplicate_statements::{Statement, duplicates, product_of};
use crate::tree::{NodeKind, Tree, TreeNode, TreeOrder, shown_start};

/// The records of a node that may not have been read as a whole yet.
#[derive(Clone, Debug, Default)]
pub struct NodeRecords {
    /// The number of the node's span, and where to read it.
    pub(crate) span_at: Option<(RecordId, RecordPlace)>,
    /// In time order.
    pub logs: Vec<LogHeader>,
    /// The clock offset, by which nodes are compared. Shown times may be as recorded.
    pub offset_ns: i64,
    /// Whether the node is the request of an access line.
    pub is_request: bool,
    /// Whether that is the line of a proxy, which only waits for its upstream.
    pub is_proxy: bool,
    /// The address to which that proxy has last sent the request.
    pub upstream: Option<String>,
    /// Whether the node consists of logs, and its parent does not wait for it.
    pub is_job: bool,
    /// Whether the node is a span within a request.
    pub(crate) is_step: bool,
}

impl NodeRecords {
    /// The record that is the span of the node.
    pub fn span_of(&self, node: &Node) -> Option<RecordId> {
        let loaded = node.span.as_ref().map(|span| span.common.record_id);
        loaded.or(self.span_at.map(|(record_id, _)| record_id))
    }

    /// The log records that stand for a moment. The time of an access line may lie outside of its
    /// request.
    pub(crate) fn moments(&self) -> impl Iterator<Item = &LogHeader> {
        self.logs.iter().filter(|log| !self.is_request || log.access.is_none())
    }
}

/// All nodes in pre-order, and the records of each.
pub(crate) fn flatten(mut tree: Tree, corrected: bool) -> (Vec<Node>, Vec<NodeRecords>) {
    flag_duplicate_statements(&mut tree);
    let order = TreeOrder::of(&tree, corrected);
    let is_no_span = |root: &usize| tree.nodes[*root].node_kind != NodeKind::Span;
    let main_root = order.roots.iter().copied().min_by_key(is_no_span);
    let critical = main_root.map(|root| critical_path(&tree, &order.children, root));
    let critical = critical.unwrap_or_default();
    let visited = order.pre_order();
    let top_down: Vec<usize> = visited.iter().map(|(index, _)| *index).collect();
    let self_times_ns = self_times_ns(&tree, &top_down);
    let exclusive = |(node, children): (_, &Vec<usize>)| exclusive_time_ns(&tree, node, children);
    let exclusive_times_ns: Vec<i64> =
        tree.nodes.iter().zip(&order.children).map(exclusive).collect();
    let ids = node_ids(&tree, &visited);
    let mut labels = labels_of(&tree, &top_down);
    let steps = Vec::from_iter(tree.nodes.iter().map(|node| is_step(&tree, node)));
    // This index of a million spans takes as much memory as their nodes.
    tree.by_span = HashMap::default();
    let mut nodes = Vec::with_capacity(visited.len());
    let mut records = Vec::with_capacity(visited.len());
    let [missing_parent, logs_only]: [Arc<str>; 2] = ["missing parent".into(), "logs only".into()];
    for (index, depth) in visited {
        let node = &mut tree.nodes[index];
        let mut logs = std::mem::take(&mut node.logs);
        logs.sort_by_key(|log| (log.time, log.record_id));
        let candidates = node.candidates.iter().map(|other| ids[*other].to_string()).collect();
        let inferred = node.inferred.take().map(|why| Inference { candidates, ..why });
        let unnamed =
            if node.node_kind == NodeKind::MissingParent { &missing_parent } else { &logs_only };
        let name = node.name().unwrap_or(unnamed).clone();
        let (status, span) = (node_status(node, &logs, steps[index]), node.span.take());
        let (target, target_kind) = span.as_ref().and_then(|span| span.target.clone()).unzip();
        let mut answer = Node {
            node_id: ids[index].clone(),
            parent_node_id: node.parent.map(|parent| ids[parent].clone()),
            depth,
            service: node.service.clone(),
            label: labels[index].take().unwrap_or_else(|| name.clone()),
            target,
            target_kind,
            folded: false,
            name,
            kind: node.kind,
            start: shown_start(node, corrected),
            corrected_by_ns: if corrected { node.offset_ns } else { 0 },
            duration_ns: span.as_ref().map_or(node.duration_ns(), |span| span.duration_ns),
            self_time_ns: self_times_ns[index],
            exclusive_time_ns: exclusive_times_ns[index],
            status,
            failure: None,
            exceptions: Vec::new(),
            critical: critical[index],
            inferred,
            missing: node.node_kind == NodeKind::MissingParent,
            flags: std::mem::take(&mut node.flags),
            is_span: span.is_some(),
            span: None,
            logs: Vec::new(),
            logs_total: logs.len(),
            log_errors: logs.iter().filter(|log| log.severity.is_error()).count(),
            children: order.children[index].len(),
        };
        let mut span_at = None;
        match span.map(|span| (span.record_id, span.body)) {
            Some((_, SpanBody::Loaded(span))) => answer.span = Some(span),
            Some((record_id, SpanBody::OnDisk(place))) => span_at = Some((record_id, place)),
            None => {}
        }
        nodes.push(answer);
        let is_request = node.access.is_some();
        let is_proxy = is_request && node.calls_other_service;
        records.push(NodeRecords {
            span_at,
            logs,
            offset_ns: node.offset_ns,
            is_request,
            is_job: node.is_job,
            is_step: steps[index],
            is_proxy,
            upstream: node.access.as_ref().and_then(|line| line.upstream.clone()),
        });
    }
    mark_folded(&mut nodes);
    (nodes, records)
}

fn flag_duplicate_statements(tree: &mut Tree) {
    let statements = tree.nodes.iter().enumerate().filter_map(|(number, node)| {
        let span = node.span.as_ref()?;
        let product = product_of(&span.target.as_ref()?.0);
        let group = (span.trace_id?, &*node.service, product);
        let (scope, text) = span.statement.as_ref()?;
        Some(Statement {
            group,
            scope: &**scope,
            text: *text,
            id: span.span_id?,
            parent: span.parent_span_id,
            has_failed: span.status == StatusCode::ERROR,
            time: node.start..node.end,
            number,
        })
    });
    for recordings in duplicates(&Vec::from_iter(statements)) {
        let target = tree.nodes[recordings.counted].span.as_ref().and_then(|it| it.target.clone());
        for duplicate in recordings.duplicates() {
            let node = &mut tree.nodes[duplicate];
            node.flags.push(Node::DUPLICATE_STATEMENT);
            // Its time belongs to the same target, whatever it calls the server.
            node.span.iter_mut().for_each(|span| span.target.clone_from(&target));
        }
    }
}

/// The label of each node. A proxy knows no routes, so its request takes the label of the span that
/// served it.
fn labels_of(tree: &Tree, top_down: &[usize]) -> Vec<Option<Arc<str>>> {
    let mut labels = Vec::from_iter(tree.nodes.iter().map(|node| node.label().cloned()));
    let mut has_route = Vec::from_iter(tree.nodes.iter().map(|node| node.span.is_some()));
    for &index in top_down.iter().rev() {
        let Some(parent) = tree.nodes[index].parent.filter(|_| has_route[index]) else { continue };
        let both = tree.nodes[parent].access.as_ref().zip(labels[index].as_ref());
        if both.is_some_and(|(line, label)| is_same_request(&line.label, label) == Some(true)) {
            labels[parent] = labels[index].clone();
            has_route[parent] = true;
        }
    }
    labels
}

/// The id of each node in the answer: the span id, with the span kind or a number added if several
/// nodes share it.
fn node_ids(tree: &Tree, visited: &[(usize, usize)]) -> Vec<Arc<str>> {
    let mut ids: Vec<Arc<str>> = vec![Arc::from(""); tree.nodes.len()];
    let mut used: HashMap<Arc<str>, usize, ahash::RandomState> = HashMap::default();
    for &(index, _) in visited {
        let node = &tree.nodes[index];
        let plain = plain_id(node);
        let is_span = node.span.is_some();
        let with_kind = || {
            let id = format!("{plain}-{}", node.kind.name());
            (is_span && !used.contains_key(&*id)).then_some(id)
        };
        let is_always_numbered = (node.node_kind == NodeKind::FromLogs && node.inferred.is_some())
            || node.access.is_some();
        let id: Arc<str> = if !is_always_numbered && !used.contains_key(&*plain) {
            plain.into()
        } else if let Some(with_kind) = with_kind() {
            with_kind.into()
        } else {
            let mut number = used.get(&*plain).copied().unwrap_or(0) + 1;
            while used.contains_key(&*format!("{plain}-{number}")) {
                number += 1;
            }
            used.insert(plain.as_str().into(), number);
            format!("{plain}-{number}").into()
        };
        used.entry(id.clone()).or_insert(1);
        ids[index] = id;
    }
    ids
}

fn plain_id(node: &TreeNode) -> String {
    match (node.node_kind, node.span_id) {
        (NodeKind::MissingParent, Some(span_id)) => format!("missing-{span_id}"),
        (NodeKind::Span, Some(span_id)) => span_id.to_string(),
        _ if node.access.is_some() => format!("request-{}", node.service),
        (NodeKind::FromLogs, _) if node.inferred.is_some() => format!("inferred-{}", node.service),
        (NodeKind::FromLogs, _) => format!("logs-{}", node.service),
        (_, None) => format!("record-{}", node.first_record.0),
    }
}
