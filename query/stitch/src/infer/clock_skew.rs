//! Estimates the clock offset of each process.
//!
//! The clock of the main root counts as right. A *clock offset* is what must be added to the times
//! of another clock to agree with it. Calls connect the clocks: what a callee recorded must lie
//! within the call, so `gateway -> orders -> stock` gives the offset of `orders`, then of `stock`.
//! Clocks that no call reaches count as right.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap, HashSet};
use std::sync::Arc;

use needle_api::ClockOffset;

use super::clock_observations::{
    ClockId, ObservationSource, OffsetObservation, bounds_between_spans,
};
use crate::collect::ProcessId;
use crate::matching::{OffsetBounds, OffsetEstimate, OffsetPrior, agreed_offsets};
use crate::tree::{NodeKind, Tree, TreeNode};

/// The estimated offsets of a journey's clocks.
#[derive(Debug, Default)]
pub(crate) struct ClockOffsets {
    offsets: HashMap<ClockId, i64>,
    /// How far an offset may be off that only log records of other journeys show.
    uncertainties: HashMap<ClockId, i64>,
    /// Offsets and uncertainties of several processes that name the same instance, or none.
    of_same_name: HashMap<ClockId, Vec<(i64, i64)>>,
    /// Clocks whose offset was measured by spans or in other journeys.
    measured: HashSet<ClockId>,
    /// The expected offset of a clock that is not in `offsets`.
    prior: OffsetPrior,
    /// The offsets that the prior is made of.
    known: Vec<i64>,
    /// What other journeys show.
    observations: Arc<Vec<OffsetObservation>>,
    /// The offset of services with a single process. It also applies to records that name no
    /// process.
    single_process: HashMap<String, Option<i64>>,
    /// The offsets that the answer contains, by service and instance.
    reported: BTreeMap<(String, Option<String>), ClockOffset>,
}

impl ClockOffsets {
    /// Estimates the offsets from the calls of this journey and from what other journeys show.
    pub(crate) fn estimate(tree: &Tree, observations: Arc<Vec<OffsetObservation>>) -> ClockOffsets {
        let root_clock = tree.main_root().and_then(|root| reference_clock(tree, root));
        let Some(reference) = root_clock.or_else(|| best_connected(&observations)) else {
            return ClockOffsets { observations, ..ClockOffsets::default() };
        };
        let mut bounds = bounds_between_spans(tree);
        for observed in observations.iter() {
            if observed.source == ObservationSource::Spans {
                let clocks = (observed.caller.clone(), observed.callee.clone());
                bounds.entry(clocks).or_default().push(observed.bounds);
            }
        }
        let estimates = offsets_from(&reference, &bounds);
        let mut clocks = ClockOffsets::of_estimates(tree, &estimates, &reference);
        clocks.add_observations_of_logs(&estimates, &observations);
        let measured = clocks.offsets.keys().chain(clocks.of_same_name.keys());
        clocks.measured = measured.cloned().collect();
        clocks.observations = observations;
        clocks
    }

    /// Repeats the estimate after more calls and callees were connected.
    pub(crate) fn estimate_again(&self, tree: &Tree) -> ClockOffsets {
        ClockOffsets::estimate(tree, self.observations.clone())
    }

    fn of_estimates(
        tree: &Tree,
        estimates: &BTreeMap<ClockId, OffsetEstimate>,
        reference: &ClockId,
    ) -> ClockOffsets {
        let offset =
            |(clock, estimate): (&ClockId, &OffsetEstimate)| (clock.clone(), estimate.offset_ns);
        let mut clocks = ClockOffsets {
            known: estimates.values().map(|estimate| estimate.offset_ns).collect(),
            offsets: estimates.iter().map(offset).collect(),
            ..ClockOffsets::default()
        };
        clocks.update_prior();
        for node in tree.nodes.iter().filter(|node| node.node_kind == NodeKind::Span) {
            let clock = ClockId::of_node(node);
            if let Some(estimate) = estimates.get(&clock).filter(|_| clock != *reference) {
                let OffsetEstimate { offset_ns, confidence, .. } = *estimate;
                clocks.report(&node.service, node.process.instance.as_ref(), offset_ns, confidence);
            }
        }
        clocks
    }

    /// Adds the clocks of services that only log, by their log records in other journeys.
    fn add_observations_of_logs(
        &mut self,
        estimates: &BTreeMap<ClockId, OffsetEstimate>,
        observations: &[OffsetObservation],
    ) {
        let mut by_callee: BTreeMap<&ClockId, Vec<OffsetBounds>> = BTreeMap::new();
        for observed in observations {
            let is_new = !estimates.contains_key(&observed.callee);
            let caller = estimates.get(&observed.caller);
            if let Some(caller) = caller
                && observed.source == ObservationSource::Logs
                && is_new
            {
                let bounds = observed.bounds.moved_by(caller.offset_ns);
                by_callee.entry(&observed.callee).or_default().push(bounds);
            }
        }
        let others_right = self.prior.spread_ns == 0;
        for (clock, bounds) in by_callee {
            match agreed_offsets(bounds, others_right).as_slice() {
                [] => {}
                [(offset_ns, uncertainty_ns)] => {
                    self.offsets.insert(clock.clone(), *offset_ns);
                    // A clock that may be right stays right where all others are right.
                    if *offset_ns != 0 || !others_right {
                        self.uncertainties.insert(clock.clone(), *uncertainty_ns);
                    }
                }
                several => {
                    self.of_same_name.insert(clock.clone(), several.to_vec());
                }
            }
        }
    }

    /// The offsets and uncertainties of several processes that name the same instance, or none.
    /// Empty if there is only one process.
    pub(crate) fn offsets_of_same_name(&self, service: &str, process: &ProcessId) -> &[(i64, i64)] {
        self.of_same_name.get(&ClockId::of(service, process)).map_or(&[], Vec::as_slice)
    }

    fn report(
        &mut self,
        service: &str,
        instance: Option<&String>,
        offset_ns: i64,
        confidence: f64,
    ) {
        let key = (service.to_owned(), instance.cloned());
        if self.reported.contains_key(&key) {
            return;
        }
        let single = self.single_process.entry(key.0.clone());
        single.and_modify(|single| *single = None).or_insert(Some(offset_ns));
        let (service, instance) = key.clone();
        self.reported.insert(key, ClockOffset { service, instance, offset_ns, confidence });
    }

    /// Adds an offset that only the log records of a process show.
    pub(crate) fn record_offset(
        &mut self,
        service: &str,
        process: &ProcessId,
        offset_ns: i64,
        confidence: f64,
    ) {
        self.known.push(offset_ns);
        self.offsets.entry(ClockId::of_process(service, process)).or_insert(offset_ns);
        self.report(service, process.instance.as_ref(), offset_ns, confidence);
    }

    /// Counts a clock whose offset is confirmed by log records.
    pub(crate) fn count_agreement(&mut self, offset_ns: i64) {
        self.known.push(offset_ns);
    }

    /// Includes the offsets that were added since the estimate.
    pub(crate) fn update_prior(&mut self) {
        self.prior = OffsetPrior::of_offsets(self.known.clone());
    }

    /// What to expect of the clock of a process beyond its known offset.
    pub(crate) fn prior_of(&self, service: &str, process: &ProcessId) -> OffsetPrior {
        let uncertainty_ns = self.uncertainties.get(&ClockId::of(service, process));
        match (self.known_offset_ns(service, process), uncertainty_ns) {
            (Some(_), Some(&uncertainty_ns)) => OffsetPrior::within(uncertainty_ns),
            (Some(_), None) => OffsetPrior::default(),
            (None, _) => self.prior,
        }
    }

    /// Whether spans, or other journeys, determine the clock of a process.
    pub(crate) fn is_measured(&self, service: &str, process: &ProcessId) -> bool {
        self.measured.contains(&ClockId::of(service, process))
    }

    /// Whether several clocks of the journey are known and agree.
    pub(crate) fn agree(&self) -> bool {
        self.prior.agree()
    }

    /// Whether the known clocks of the journey disagree.
    pub(crate) fn are_skewed(&self) -> bool {
        self.prior.spread_ns > 0
    }

    /// The offset of a process; 0 if nothing is known about it.
    pub(crate) fn offset_ns(&self, service: &str, process: &ProcessId) -> i64 {
        self.known_offset_ns(service, process).unwrap_or(0)
    }

    fn known_offset_ns(&self, service: &str, process: &ProcessId) -> Option<i64> {
        let of_process = self.offsets.get(&ClockId::of_process(service, process));
        let known = of_process.or_else(|| self.offsets.get(&ClockId::of(service, process)));
        let names_no_process = process.instance.is_none();
        let single = || self.single_process.get(service).copied().flatten();
        known.copied().or_else(|| if names_no_process { single() } else { None })
    }

    /// Reports the offset of a process that has no span in this journey.
    pub(crate) fn report_offset(&mut self, service: &str, process: &ProcessId) {
        let clock = ClockId::of(service, process);
        if self.uncertainties.contains_key(&clock)
            && let Some(&offset_ns) = self.offsets.get(&clock).filter(|offset_ns| **offset_ns != 0)
        {
            self.report(service, process.instance.as_ref(), offset_ns, 0.8);
        }
    }

    /// The offset that the answer contains for a service and instance.
    pub(crate) fn reported_ns(&self, service: &str, instance: Option<&String>) -> i64 {
        let key = (service.to_owned(), instance.cloned());
        self.reported.get(&key).map_or(0, |offset| offset.offset_ns)
    }

    /// Sets the offset of every node.
    pub(crate) fn apply(&self, tree: &mut Tree) {
        for node in &mut tree.nodes {
            node.offset_ns = self.offset_ns(&node.service, &node.process);
        }
        // A missing parent has the clock of its first child.
        for index in 0..tree.nodes.len() {
            let Some(parent) = tree.nodes[index].parent else { continue };
            if tree.nodes[parent].node_kind == NodeKind::MissingParent
                && tree.nodes[index].first_record == tree.nodes[parent].first_record
            {
                tree.nodes[parent].offset_ns = tree.nodes[index].offset_ns;
            }
        }
    }

    /// The offsets for the answer, by service and instance.
    pub(crate) fn into_offsets(self) -> Vec<ClockOffset> {
        self.reported.into_values().collect()
    }
}

/// The clock of the main root; of its first child if the root is missing.
fn reference_clock(tree: &Tree, root: usize) -> Option<ClockId> {
    if tree.nodes[root].node_kind == NodeKind::Span {
        return Some(ClockId::of_node(&tree.nodes[root]));
    }
    let is_child = |node: &&TreeNode| node.parent == Some(root) && node.node_kind == NodeKind::Span;
    let children = tree.nodes.iter().filter(is_child);
    let first = children.min_by_key(|node| (node.start, node.span_id, node.first_record));
    first.map(ClockId::of_node)
}

/// The clock that most others were compared with, for a journey without spans.
fn best_connected(observations: &[OffsetObservation]) -> Option<ClockId> {
    let mut calls: BTreeMap<&ClockId, usize> = BTreeMap::new();
    observations.iter().for_each(|observed| *calls.entry(&observed.caller).or_default() += 1);
    let most = calls.into_iter().max_by_key(|(clock, calls)| (*calls, Reverse(*clock)));
    most.map(|(clock, _)| clock.clone())
}

/// The offsets of all clocks that calls connect with the reference.
///
/// Of several paths to a clock the one with the least slack counts (Dijkstra's algorithm).
fn offsets_from(
    reference: &ClockId,
    calls: &BTreeMap<(ClockId, ClockId), Vec<OffsetBounds>>,
) -> BTreeMap<ClockId, OffsetEstimate> {
    let mut neighbors: BTreeMap<&ClockId, Vec<(&ClockId, OffsetEstimate)>> = BTreeMap::new();
    for ((caller, callee), bounds) in calls {
        let there = OffsetEstimate::of(bounds);
        let back = OffsetEstimate { offset_ns: there.offset_ns.saturating_neg(), ..there };
        neighbors.entry(caller).or_default().push((callee, there));
        neighbors.entry(callee).or_default().push((caller, back));
    }
    let right = OffsetEstimate { offset_ns: 0, confidence: 1.0, slack_ns: 0 };
    let mut done: BTreeMap<ClockId, OffsetEstimate> = BTreeMap::new();
    let mut reached: BTreeMap<&ClockId, OffsetEstimate> = BTreeMap::from([(reference, right)]);
    let mut next: BinaryHeap<Reverse<(i64, &ClockId)>> =
        BinaryHeap::from([Reverse((0, reference))]);
    while let Some(Reverse((_, from))) = next.pop() {
        if done.contains_key(from) {
            continue;
        }
        let here = reached[from];
        done.insert(from.clone(), here);
        for (to, step) in neighbors.get(from).into_iter().flatten() {
            if done.contains_key(*to) {
                continue;
            }
            let there = OffsetEstimate {
                offset_ns: here.offset_ns.saturating_add(step.offset_ns),
                confidence: here.confidence * step.confidence,
                slack_ns: here.slack_ns.saturating_add(step.slack_ns),
            };
            if reached.get(to).is_none_or(|known| there.slack_ns < known.slack_ns) {
                reached.insert(to, there);
                next.push(Reverse((there.slack_ns, to)));
            }
        }
    }
    done
}
