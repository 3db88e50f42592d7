//! Arranges a journey that consists of log records only.
//!
//! The process that wrote first received the request. Another process goes under the one that was
//! at work for the whole time of its own records; of several, under the innermost. If there is
//! none, but the first process was still at work when it began, it goes under the first one.
//! Processes that begin at the same time stand side by side: their clocks do not tell who called.

use std::cmp::Reverse;

use needle_api::Inference;

use super::orphan::{Orphan, OrphanKind};
use crate::infer::sent_no_spans;
use crate::matching::Interval;
use crate::tree::Tree;

/// Adds a node for each process.
pub(super) fn add_processes(tree: &mut Tree, mut orphans: Vec<Orphan>) {
    // Callers come before their callees.
    orphans.sort_by_key(|orphan| {
        let (service, process) = (orphan.service.clone(), orphan.process.clone());
        (orphan.interval.start, Reverse(orphan.length_ns()), service, process)
    });
    let mut placed: Vec<(Interval, usize)> = Vec::new();
    for orphan in orphans {
        let interval = orphan.interval;
        let OrphanKind::Logs(logs) = orphan.kind else { continue };
        let (parent, inference) =
            caller_of(tree, &placed, interval, &sent_no_spans(&orphan.service));
        let process = (&orphan.service, orphan.process);
        let node = tree.add_inferred_span(process, logs, orphan.offset_ns, parent, inference);
        placed.push((interval, node));
    }
}

fn caller_of(
    tree: &Tree,
    earlier: &[(Interval, usize)],
    interval: Interval,
    subject: &str,
) -> (Option<usize>, Inference) {
    let length_ns = |interval: &Interval| interval.end.since(interval.start);
    let contains =
        |(other, _): &&(Interval, usize)| other.start < interval.start && interval.end <= other.end;
    let innermost = earlier.iter().filter(contains).min_by_key(|(other, _)| length_ns(other));
    let service_of = |node: usize| &tree.nodes[node].service;
    if let Some(&(_, node)) = innermost {
        let service = service_of(node);
        let because = format!("its logs fall between the first and the last log of {service}");
        return (Some(node), Inference::placed(subject, &because, 0.7));
    }
    match earlier.first() {
        Some(&(first, node)) if first.start < interval.start && interval.start <= first.end => {
            let service = service_of(node);
            let because = format!("{service} logged first and was still running when it began");
            (Some(node), Inference::placed(subject, &because, 0.6))
        }
        _ => (None, Inference::placed(subject, "its logs have the id", 0.7)),
    }
}
