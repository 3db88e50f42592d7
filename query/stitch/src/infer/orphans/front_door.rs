//! Finds services that only log and called the first span.
//!
//! A proxy in front of a request logs before the first span begins and after it ends. A service
//! that sends a message logs before the span of the consumer begins. Both are causes, so their
//! nodes stand above the spans and not below them.

use needle_api::Inference;
use needle_model::SpanKind;

use super::orphan::{Orphan, OrphanKind};
use super::placer::OrphanPlacer;
use crate::infer::calls::CallIndex;
use crate::infer::sent_no_spans;
use crate::matching::OffsetPrior;
use crate::tree::{NodeKind, Tree};

/// Access logs round the duration from which the start of the request is derived.
const ROUNDING_NS: i64 = 1_000_000;

/// Adds a root for each orphan that caused a root span. Returns the other orphans.
pub(super) fn add_callers_of_roots(
    placer: &mut OrphanPlacer<'_>,
    mut orphans: Vec<Orphan>,
) -> Vec<Orphan> {
    // The innermost first: a proxy behind another proxy called the span, and was called itself.
    orphans.sort_by_key(Orphan::length_ns);
    let mut left = Vec::new();
    for orphan in orphans {
        let called = roots_called_by(placer, &orphan);
        if called.is_empty() {
            left.push(orphan);
            continue;
        }
        let service = orphan.service.clone();
        let reason = "its logs have the id, and no record names its caller";
        let Some(caller) = placer.add_root(orphan, reason, 0.8) else { continue };
        for (root, is_message) in called {
            let subject = placer.subject_of(root);
            let (how, confidence) = if is_message {
                (format!("{service} logged before it began, and no span sent the message"), 0.6)
            } else {
                (format!("it falls between the first and the last log of {service}"), 0.85)
            };
            let node = &mut placer.tree.nodes[root];
            node.parent = Some(caller);
            node.inferred = Some(Inference::placed(&subject, &how, confidence));
        }
    }
    // Roots that have a parent now are no orphans any more.
    let has_parent = |root: usize| placer.tree.nodes[root].parent.is_some();
    left.retain(|orphan| !matches!(orphan.kind, OrphanKind::Root(root) if has_parent(root)));
    left
}

/// The roots that an orphan caused, and whether by a message.
fn roots_called_by(placer: &OrphanPlacer<'_>, orphan: &Orphan) -> Vec<(usize, bool)> {
    let (tree, interval) = (&*placer.tree, orphan.interval);
    if orphan.is_root() {
        return Vec::new();
    }
    let is_of_request = |root: &usize| match tree.nodes[*root].trace_id {
        Some(trace_id) => orphan.traces.is_empty() || orphan.traces.contains(&trace_id),
        // An inferred span that was added by this module.
        None => true,
    };
    let mut roots: Vec<usize> = tree.roots().into_iter().filter(is_of_request).collect();
    roots.sort_by_key(|&root| (tree.nodes[root].corrected_start(), root));
    let Some(first) = roots.first().map(|&root| &tree.nodes[root]) else { return Vec::new() };
    if first.kind == SpanKind::CONSUMER && interval.end <= first.corrected_start() {
        return vec![(roots[0], true)];
    }
    // A service that was called cannot have worked longer than its caller. The receiver of a
    // message can, but then the span that sent it is short. Where clocks are off, a proxy is
    // recognised by being at work for nearly as long as the span behind it.
    let OffsetPrior { middle_ns, spread_ns, .. } = orphan.prior;
    let clock_error_ns =
        if spread_ns > 0 { middle_ns.saturating_abs().saturating_add(spread_ns) } else { 0 };
    let is_within = |root: &usize| {
        let node = &tree.nodes[*root];
        let is_as_long = node.duration_ns() > orphan.length_ns() / 10 * 9;
        let allowed_ns = if is_as_long { clock_error_ns.max(ROUNDING_NS) } else { 0 };
        let begins_before = interval.start.since(node.corrected_start()) <= allowed_ns;
        let ends_after = node.corrected_end().since(interval.end) <= allowed_ns;
        let is_waited_for = node.duration_ns() > orphan.length_ns() / 2;
        begins_before && ends_after && is_waited_for && node.duration_ns() < orphan.length_ns()
    };
    if !is_within(&roots[0]) {
        return Vec::new();
    }
    roots.into_iter().filter(is_within).map(|root| (root, false)).collect()
}

/// Attaches the first spans that are left to a service that wrote before and after them, and that
/// nobody can have called: it wrote first, and no span sent a message.
pub(crate) fn attach_enclosed_roots(tree: &mut Tree, calls: &CallIndex) {
    if calls.all.iter().any(|call| call.asynchronous && call.callee.is_none()) {
        return;
    }
    let roots = tree.roots();
    let first = roots.iter().min_by_key(|&&root| (tree.nodes[root].corrected_start(), root));
    let Some(&caller) = first.filter(|root| tree.nodes[**root].node_kind == NodeKind::FromLogs)
    else {
        return;
    };
    let (service, end) = (tree.nodes[caller].service.clone(), tree.nodes[caller].corrected_end());
    let mut is_caller = false;
    for root in roots {
        let node = &mut tree.nodes[root];
        if node.node_kind == NodeKind::Span && node.corrected_end() <= end {
            let because = format!("it falls between the first and the last log of {service}");
            (node.parent, node.inferred) =
                (Some(caller), Some(Inference::placed("", &because, 0.7)));
            is_caller = true;
        }
    }
    if is_caller {
        let inference = Inference::placed(&sent_no_spans(&service), "it wrote the first log", 0.7);
        tree.nodes[caller].inferred = Some(inference);
    }
}
