//! Attaches a single orphan to its parent.

use needle_api::Inference;
use needle_model::TraceId;

use super::orphan::{Orphan, OrphanKind};
use crate::infer::calls::CallIndex;
use crate::infer::clock_skew::ClockOffsets;
use crate::infer::log_facts::weaken_by_low_half;
use crate::infer::related_traces::RelatedTraces;
use crate::infer::{LOST_CONTEXT, sent_no_spans};
use crate::limits::LATE_MAX_NS;
use crate::tree::{NodeKind, Tree};

/// The state of a journey while its orphans are placed.
pub(super) struct OrphanPlacer<'a> {
    pub(super) tree: &'a mut Tree,
    pub(super) traces: &'a RelatedTraces,
    pub(super) calls: &'a mut CallIndex,
    pub(super) clocks: &'a mut ClockOffsets,
}

/// What it costs to be late, compared with leaving a part of a call unfilled.
///
/// The least cost is longer than calls between neighbouring services take, so that a call which
/// contains all records comes before a shorter one that ended just before.
pub(super) fn late_cost_ns(late_ns: i64) -> i64 {
    const LATE_COST: i64 = 20;
    const LATE_COST_MIN_NS: i64 = 2_000_000;
    if late_ns <= 0 { 0 } else { late_ns.saturating_mul(LATE_COST).max(LATE_COST_MIN_NS) }
}

impl OrphanPlacer<'_> {
    /// Attaches an orphan, and returns its node.
    ///
    /// `shift_ns`: how far its clock must be moved to fit there.
    pub(super) fn attach(
        &mut self,
        orphan: Orphan,
        parent: usize,
        shift_ns: i64,
        reason: &str,
        confidence: f64,
    ) -> usize {
        let offset_ns = orphan.offset_ns.saturating_add(shift_ns);
        match orphan.kind {
            OrphanKind::Root(root) => {
                let inference = Inference::placed(&self.subject_of(root), reason, confidence);
                self.tree.nodes[root].parent = Some(parent);
                self.tree.nodes[root].inferred = Some(inference);
                root
            }
            OrphanKind::Logs(logs) => {
                if shift_ns != 0 {
                    self.clocks.record_offset(&orphan.service, &orphan.process, offset_ns, 0.2);
                }
                let inference =
                    Inference::placed(&sent_no_spans(&orphan.service), reason, confidence);
                let inference = weaken_by_low_half(inference, &logs, &orphan.traces);
                let process = (&orphan.service, orphan.process);
                self.tree.add_inferred_span(process, logs, offset_ns, Some(parent), inference)
            }
        }
    }

    /// Adds the node of log records that have no parent. `None` for root spans, which have a node.
    pub(super) fn add_root(
        &mut self,
        orphan: Orphan,
        reason: &str,
        confidence: f64,
    ) -> Option<usize> {
        let OrphanKind::Logs(logs) = orphan.kind else { return None };
        let inference = Inference::placed(&sent_no_spans(&orphan.service), reason, confidence);
        let process = (&orphan.service, orphan.process);
        Some(self.tree.add_inferred_span(process, logs, orphan.offset_ns, None, inference))
    }

    /// Says why a node is an orphan.
    pub(super) fn subject_of(&self, node: usize) -> String {
        let node = &self.tree.nodes[node];
        match node.node_kind {
            NodeKind::FromLogs => sent_no_spans(&node.service),
            _ if node.access.is_some() => "This is an access log.".into(),
            _ => LOST_CONTEXT.into(),
        }
    }

    /// Whether a call belongs to the request of an orphan, and not to the orphan itself.
    pub(super) fn is_of_request(&self, call: usize, orphan: &Orphan) -> bool {
        let trace_id = self.calls.all[call].trace_id;
        if !orphan.is_root() {
            let in_traces = trace_id.is_some_and(|trace_id| orphan.traces.contains(&trace_id));
            return orphan.traces.is_empty() || in_traces;
        }
        let is_related = |own: &TraceId| {
            trace_id.is_some_and(|other| other != *own && self.traces.are_related(other, *own))
        };
        orphan.traces.first().is_some_and(is_related)
    }

    /// How long after a call an orphan may go on without its clock being suspected.
    ///
    /// If calls name the service and the orphan fits into none of them, its clock is off or a call
    /// is missing. Then nothing is tolerated.
    pub(super) fn late_max_ns(&self, orphan: &Orphan) -> i64 {
        let is_named = self.calls.names_service(&orphan.service);
        if orphan.is_root() || is_named { 0 } else { LATE_MAX_NS }
    }
}
