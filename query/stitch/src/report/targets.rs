//! Gives the time in which a service waits for a database, a queue, a model or a partner to that
//! target.

use std::cmp::Reverse;
use std::collections::HashMap;

use needle_model::{SpanKind, StatusCode};

use needle_api::{Node, TargetKind, TargetSummary};

/// For each node, the call whose target its self time belongs to. `parents` are indexes of nodes.
///
/// That is a call to anything but an endpoint, or to an endpoint of which the journey has no
/// record. What the same service does within a call, such as the HTTP request of a model's client,
/// is part of that call.
pub(super) fn calls_waited_for(nodes: &[Node], parents: &[Option<usize>]) -> Vec<Option<usize>> {
    let is_local = |node: &Node, parent: usize| {
        node.service == nodes[parent].service
            && !matches!(node.kind, SpanKind::SERVER | SpanKind::CONSUMER)
    };
    let mut is_answered = vec![false; nodes.len()];
    for (index, node) in nodes.iter().enumerate().rev() {
        if let Some(parent) = parents[index] {
            is_answered[parent] |= is_answered[index] || !is_local(node, parent);
        }
    }
    let mut calls: Vec<Option<usize>> = Vec::with_capacity(nodes.len());
    for (index, node) in nodes.iter().enumerate() {
        let outer = parents[index].filter(|it| is_local(node, *it)).and_then(|it| calls[it]);
        calls.push(match node.target_kind {
            None => outer,
            Some(TargetKind::Endpoint) => outer.or((!is_answered[index]).then_some(index)),
            Some(_) => Some(index),
        });
    }
    calls
}

/// The targets with the self times of their calls, the most time first.
pub(super) fn targets(nodes: &[Node], waited_for: &[Option<usize>]) -> Vec<TargetSummary> {
    let mut by_name: HashMap<&str, TargetSummary, ahash::RandomState> = HashMap::default();
    for (index, (node, call)) in nodes.iter().zip(waited_for).enumerate() {
        let Some(call) = *call else { continue };
        let Some((name, kind)) = nodes[call].target.as_deref().zip(nodes[call].target_kind) else {
            continue;
        };
        let new = || TargetSummary { name: name.to_owned(), kind, ..TargetSummary::default() };
        let target = by_name.entry(name).or_insert_with(new);
        let is_call = call == index && !node.is_duplicate();
        target.calls += u64::from(is_call);
        target.errors += u64::from(is_call && node.status == StatusCode::ERROR);
        target.total_ns = target.total_ns.saturating_add(node.self_time_ns);
    }
    let mut targets = Vec::from_iter(by_name.into_values());
    targets.sort_by_cached_key(|target| (Reverse(target.total_ns), target.name.clone()));
    targets
}
