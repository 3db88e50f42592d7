//! Finds out what a journey shows about clocks, for other journeys of the same processes.
//!
//! A clock belongs to a host, not to a request. If one journey leaves open how far a clock is off,
//! others that were recorded at the same time may show it.

use std::collections::{BTreeMap, BTreeSet};

use super::calls::CallIndex;
use super::clock_observations::{
    ClockId, ObservationSource, OffsetObservation, bounds_between_spans,
};
use super::clock_skew::ClockOffsets;
use super::log_facts::{log_interval, resolution_ns, thread_count};
use super::logs_on_spans::SpanIdIndex;
use crate::collect::{
    CollectedRecords, LogHeader, ProcessId, ServiceProcess, join_cut_traces, name_services_of_logs,
    sort_by_time,
};
use crate::matching::{Interval, OffsetBounds};
use crate::tree::{NodeKind, Tree, merge_duplicates};

/// A process whose clock offset would improve the journey, and is not known.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UncertainClock {
    /// The service of the process.
    pub service: String,
    /// Its instance, if the records name one.
    pub instance: Option<String>,
}

/// Above this confidence, other journeys are not consulted.
const CONFIDENCE_SUFFICIENT: f64 = 0.85;

/// The processes that were placed by time with an uncertain clock.
///
/// There are none if several clocks are known and agree: then the unknown ones count as right.
pub(crate) fn uncertain_clocks(tree: &Tree, clocks: &ClockOffsets) -> BTreeSet<UncertainClock> {
    if clocks.agree() {
        return BTreeSet::new();
    }
    let mut uncertain = BTreeSet::new();
    for node in tree.nodes.iter().filter(|node| node.node_kind != NodeKind::MissingParent) {
        let Some(inference) = &node.inferred else { continue };
        let may_be_wrong = inference.confidence < CONFIDENCE_SUFFICIENT || clocks.are_skewed();
        if may_be_wrong && !clocks.is_measured(&node.service, &node.process) {
            let (service, instance) = (node.service.to_string(), node.process.instance.clone());
            uncertain.insert(UncertainClock { service, instance });
        }
    }
    uncertain
}

/// Everything that the records of a journey show about clocks without doubt.
pub fn observe_offsets(mut records: CollectedRecords) -> Vec<OffsetObservation> {
    join_cut_traces(&mut records.spans, &mut records.logs);
    name_services_of_logs(&records.spans, &mut records.logs);
    sort_by_time(&mut records.spans, &mut records.logs);
    let tree = Tree::of_spans(merge_duplicates(records.spans));
    let calls = CallIndex::of(&tree, &records.logs);
    let mut observations: Vec<OffsetObservation> = Vec::new();
    for ((caller, callee), bounds) in bounds_between_spans(&tree) {
        observations.extend(bounds.into_iter().map(|bounds| OffsetObservation {
            caller: caller.clone(),
            callee: callee.clone(),
            bounds,
            source: ObservationSource::Spans,
        }));
    }
    let span_ids = SpanIdIndex::of(&tree);
    let (mut naming_caller, mut others) = (Vec::new(), Vec::new());
    for log in records.logs {
        match span_ids.node_named_by(&tree, &log) {
            Some(node) => naming_caller.push((node, log)),
            None => others.push(log),
        }
    }
    observations.extend(in_named_callers(&tree, &calls, naming_caller));
    observations.extend(in_single_calls(&tree, &calls, logs_without_spans(&tree, others)));
    observations
}

/// Observations from log records that name a span of another service as their caller.
fn in_named_callers(
    tree: &Tree,
    calls: &CallIndex,
    logs: Vec<(usize, LogHeader)>,
) -> Vec<OffsetObservation> {
    let mut by_caller: BTreeMap<(usize, ServiceProcess), Vec<LogHeader>> = BTreeMap::new();
    for (caller, log) in logs {
        let node = &tree.nodes[caller];
        if node.node_kind == NodeKind::Span && node.service != log.source.service {
            let process = (log.source.service.clone(), log.source.process.clone());
            by_caller.entry((caller, process)).or_default().push(log);
        }
    }
    let waits = |caller: usize| {
        let call = calls.of_node(caller).map(|call| &calls.all[call]);
        call.is_some_and(|call| !call.asynchronous && !call.failed)
    };
    let observed = by_caller.iter().filter(|((caller, _), _)| waits(*caller));
    observed
        .filter_map(|((caller, (service, process)), logs)| {
            observation_of(tree, *caller, (service, process), logs)
        })
        .collect()
}

type LogsByProcess = BTreeMap<ServiceProcess, Vec<LogHeader>>;

fn logs_without_spans(tree: &Tree, logs: Vec<LogHeader>) -> LogsByProcess {
    let spans = tree.nodes.iter().filter(|node| node.node_kind == NodeKind::Span);
    let with_spans: BTreeSet<&str> = spans.map(|node| &*node.service).collect();
    let mut by_process = LogsByProcess::new();
    for log in logs.into_iter().filter(|log| !with_spans.contains(&*log.source.service)) {
        let process = (log.source.service.clone(), log.source.process.clone());
        by_process.entry(process).or_default().push(log);
    }
    by_process
}

/// Observations from services that were called once, by a single process.
fn in_single_calls(
    tree: &Tree,
    calls: &CallIndex,
    by_process: LogsByProcess,
) -> Vec<OffsetObservation> {
    let mut processes: BTreeMap<&str, usize> = BTreeMap::new();
    by_process.keys().for_each(|(service, _)| *processes.entry(service).or_default() += 1);
    let mut observations = Vec::new();
    for ((service, process), logs) in &by_process {
        let callers: Vec<usize> = calls.to_service(service, process.instance.as_ref()).collect();
        let [call] = callers.as_slice() else { continue };
        let call = &calls.all[*call];
        let names_instance = call.target.as_ref().is_some_and(|target| target.instance.is_some());
        let is_single_process = names_instance || processes[&**service] == 1;
        let waits = !call.asynchronous && !call.failed;
        if waits && is_single_process && thread_count(logs) <= 1 {
            observations.extend(observation_of(tree, call.node, (service, process), logs));
        }
    }
    observations
}

/// The bounds from log records that lie within a call. `None` if they last longer than the call.
fn observation_of(
    tree: &Tree,
    caller: usize,
    (service, process): (&str, &ProcessId),
    logs: &[LogHeader],
) -> Option<OffsetObservation> {
    let caller = &tree.nodes[caller];
    let logged = logs.iter().map(|log| log_interval(log, 0)).reduce(Interval::joined)?;
    let at_least_ns = caller.start.since(logged.start).saturating_sub(resolution_ns(logs));
    let at_most_ns = caller.end.since(logged.end);
    let (caller, callee) = (ClockId::of_node(caller), ClockId::of(service, process));
    let bounds = OffsetBounds { at_least_ns, at_most_ns: Some(at_most_ns) };
    let is_observation = at_least_ns <= at_most_ns && caller != callee;
    let source = ObservationSource::Logs;
    is_observation.then_some(OffsetObservation { caller, callee, bounds, source })
}
