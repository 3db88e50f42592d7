//! Creates inferred spans: one for each call to a service that only logs.
//!
//! If `gateway` calls `legacy-auth` twice, and only log records of `legacy-auth` were received,
//! then its records are divided between the two calls. Each part becomes a node under its call.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use needle_api::Inference;

use super::attach::{ParentCandidate, PendingAttachment};
use super::calls::CallIndex;
use super::clock_skew::ClockOffsets;
use super::log_facts::{log_interval, resolution_ns, weaken_by_low_half};
use super::logs_on_spans::LogGroups;
use super::orphans::Orphan;
use super::process_logs::ProcessLogs;
use super::sent_no_spans;
use crate::collect::{LogHeader, ServiceProcess};
use crate::matching::{
    Alignment, Alternatives, Assignment, CallEvidence, Containment, Interval, OffsetPrior,
    ProcessAlignment, ProcessCandidates, alternatives_by_call, assign_calls, evidence_by_call,
    likeliest_offset,
};
use crate::tree::{Tree, TreeNode};

/// How often calls that two processes claim are taken away from one of them.
const EXCLUSION_ROUNDS_MAX: usize = 2;

/// Attaches log records that name a span of another service as their caller.
///
/// They lie within the calls that they name, which shows the clock offset of their process.
pub(crate) fn attach_to_named_callers(
    tree: &mut Tree,
    calls: &mut CallIndex,
    clocks: &mut ClockOffsets,
    logs: Vec<(usize, LogHeader)>,
) {
    let mut by_process: BTreeMap<ServiceProcess, LogsByCaller> = BTreeMap::new();
    for (caller, log) in logs {
        let process = (log.source.service.clone(), log.source.process.clone());
        by_process.entry(process).or_default().entry(caller).or_default().push(log);
    }
    for ((service, process), by_caller) in by_process {
        let known_ns = clocks.offset_ns(&service, &process);
        let shift_ns = shift_into_callers(tree, calls, &by_caller, known_ns);
        let offset_ns = known_ns.saturating_add(shift_ns);
        if offset_ns != known_ns {
            clocks.record_offset(&service, &process, offset_ns, 0.6);
        }
        for (caller, logs) in by_caller {
            let caller_name = tree.describe(caller);
            let because = format!("its logs name {caller_name} as their parent");
            let inference = Inference::placed(&sent_no_spans(&service), &because, 0.98);
            let process = (&service, process.clone());
            let node = tree.add_inferred_span(process, logs, offset_ns, Some(caller), inference);
            if let Some(call) = calls.of_node(caller) {
                calls.all[call].callee.get_or_insert(node);
            }
        }
    }
}

/// The log records of one process by the node of their caller.
type LogsByCaller = BTreeMap<usize, Vec<LogHeader>>;

/// How far a clock must be moved so that log records lie within their callers.
fn shift_into_callers(
    tree: &Tree,
    calls: &CallIndex,
    by_caller: &LogsByCaller,
    offset_ns: i64,
) -> i64 {
    let (mut least_ns, mut most_ns) = (i64::MIN, i64::MAX);
    let (mut within, mut all) = (0, 0);
    for (caller, logs) in by_caller {
        let call = calls.of_node(*caller).map(|call| &calls.all[call]);
        let Some(call) = call.filter(|call| !call.asynchronous && !call.failed) else { continue };
        let Interval { start, end } = call.callee_interval(tree);
        let resolution_ns = resolution_ns(logs);
        for interval in logs.iter().map(|log| log_interval(log, offset_ns)) {
            let early_ns = start.since(interval.start).saturating_sub(resolution_ns);
            let room_ns = end.since(interval.end);
            least_ns = least_ns.max(early_ns);
            most_ns = most_ns.min(room_ns);
            all += 1;
            within += usize::from(early_ns <= 0 && room_ns >= 0);
        }
    }
    // A clock that is right for most records is right. The others were written late.
    if within * 4 >= all * 3 {
        0
    } else if least_ns > most_ns {
        // The service goes on after it answered, so only the start of the calls counts.
        least_ns.max(0)
    } else {
        likeliest_offset(least_ns, most_ns)
    }
}

/// Attaches log records to the calls that name their service. Returns those that no call names.
pub(crate) fn attach_to_calls(
    tree: &mut Tree,
    calls: &mut CallIndex,
    groups: LogGroups,
    clocks: &mut ClockOffsets,
) -> Vec<Orphan> {
    let mut by_service: BTreeMap<Arc<str>, Vec<ProcessLogs>> = BTreeMap::new();
    for ((traces, service, process), logs) in groups {
        let offset_ns = clocks.offset_ns(&service, &process);
        let prior = clocks.prior_of(&service, &process);
        let process = ProcessLogs { traces, service, process, offset_ns, prior, logs };
        let processes = by_service.entry(process.service.clone()).or_default();
        processes.extend(process.split_by_clock(tree, calls, clocks));
    }
    let count_logs = |processes: &[ProcessLogs]| -> usize {
        processes.iter().map(|process| process.logs.len()).sum()
    };
    let mut orphans = Vec::new();
    for mut processes in by_service.into_values() {
        // Each round finds one clock offset per process. Processes that name no instance may be
        // several, with several offsets.
        loop {
            let count = count_logs(&processes);
            processes = attach_service(tree, calls, processes, clocks, &mut orphans);
            if count_logs(&processes) == count {
                break;
            }
        }
        orphans.extend(processes.into_iter().map(ProcessLogs::into_orphan));
    }
    orphans
}

/// Distributes the calls to one service among its processes. Returns the log records that are left.
fn attach_service(
    tree: &mut Tree,
    calls: &mut CallIndex,
    processes: Vec<ProcessLogs>,
    clocks: &mut ClockOffsets,
    orphans: &mut Vec<Orphan>,
) -> Vec<ProcessLogs> {
    let (candidates, assignments) = distribute_calls(tree, calls, &processes);
    let mut alternatives = alternatives_of(&processes, &candidates, &assignments);
    let choices = &assignments[0].choices;
    let mut left = Vec::new();
    for (number, (mut process, candidates)) in processes.into_iter().zip(candidates).enumerate() {
        if let Some(choice) = choices[number] {
            let ProcessCandidates { calls: callers, mut alignments, .. } = candidates;
            let of_call = |call: &usize| Some((*call, alternatives.remove(&(number, *call))?));
            let alternatives = callers.iter().filter_map(of_call).collect();
            let alignment = alignments.swap_remove(choice);
            let aligned = AlignedProcess { callers, alignment, alternatives };
            aligned.attach(&mut process, tree, calls, clocks, orphans);
        }
        if !process.logs.is_empty() {
            left.push(process);
        }
    }
    left
}

/// The candidates of each process and the ways to distribute the calls, the best first.
fn distribute_calls(
    tree: &Tree,
    calls: &CallIndex,
    processes: &[ProcessLogs],
) -> (Vec<ProcessCandidates>, Vec<Assignment>) {
    let is_only_process = processes.len() == 1;
    let candidates_without = |excluded: &[BTreeSet<usize>]| -> Vec<ProcessCandidates> {
        let candidates = |(process, excluded): (&ProcessLogs, &BTreeSet<usize>)| {
            process.candidates(tree, calls, is_only_process, excluded)
        };
        processes.iter().zip(excluded).map(candidates).collect()
    };
    let mut candidates = candidates_without(&vec![BTreeSet::new(); processes.len()]);
    let mut assignments = assign_calls(&candidates);
    for _ in 0..EXCLUSION_ROUNDS_MAX {
        let excluded = calls_of_others(processes, &candidates, &assignments[0].choices);
        if excluded.iter().all(BTreeSet::is_empty) {
            break;
        }
        let separated = candidates_without(&excluded);
        let separated_assignments = assign_calls(&separated);
        if separated_assignments[0].cost >= assignments[0].cost {
            break;
        }
        (candidates, assignments) = (separated, separated_assignments);
    }
    (candidates, assignments)
}

/// For each process the calls for which another process has more evidence. A call has one callee.
fn calls_of_others(
    processes: &[ProcessLogs],
    candidates: &[ProcessCandidates],
    choices: &[Option<usize>],
) -> Vec<BTreeSet<usize>> {
    let mut best: BTreeMap<usize, (CallEvidence, usize)> = BTreeMap::new();
    for (number, (process, candidates)) in processes.iter().zip(candidates).enumerate() {
        let Some(choice) = choices[number] else { continue };
        let Alignment { placements, shift_ns, .. } = &candidates.alignments[choice];
        let (intervals, resolution_ns) = (process.intervals(), resolution_ns(&process.logs));
        let windows = &candidates.windows;
        let found = evidence_by_call(&intervals, placements, windows, *shift_ns, resolution_ns);
        for (window, evidence) in found {
            let known = best.entry(candidates.calls[window]).or_insert((evidence, number));
            if evidence > known.0 {
                *known = (evidence, number);
            }
        }
    }
    let of_others = |process: usize| {
        let others = best.iter().filter(move |(_, (_, owner))| *owner != process);
        others.map(|(call, _)| *call).collect()
    };
    (0..processes.len()).map(of_others).collect()
}

/// The alternatives for each call of each process, by the numbers of both.
fn alternatives_of(
    processes: &[ProcessLogs],
    candidates: &[ProcessCandidates],
    assignments: &[Assignment],
) -> BTreeMap<(usize, usize), Alternatives> {
    let intervals: Vec<Vec<Interval>> = processes.iter().map(ProcessLogs::intervals).collect();
    let choices = &assignments[0].choices;
    let aligned = |(number, process): (usize, &ProcessLogs)| ProcessAlignment {
        candidates: &candidates[number],
        chosen: choices[number].map(|choice| &candidates[number].alignments[choice]),
        intervals: &intervals[number],
        resolution_ns: resolution_ns(&process.logs),
    };
    let aligned: Vec<ProcessAlignment<'_>> = processes.iter().enumerate().map(aligned).collect();
    alternatives_by_call(&aligned, assignments)
}

/// The alignment that was chosen for a process.
struct AlignedProcess {
    /// The calls that the alignment refers to.
    callers: Vec<usize>,
    alignment: Alignment,
    alternatives: BTreeMap<usize, Alternatives>,
}

/// The log records that were matched with one call.
#[derive(Default)]
struct LogsOfCall {
    logs: Vec<LogHeader>,
    /// Whether some were written after the call.
    go_on_after: bool,
}

impl AlignedProcess {
    /// Turns the log records within calls into inferred spans. The others stay in `process`.
    fn attach(
        mut self,
        process: &mut ProcessLogs,
        tree: &mut Tree,
        calls: &mut CallIndex,
        clocks: &mut ClockOffsets,
        orphans: &mut Vec<Orphan>,
    ) {
        let shift_ns = self.alignment.shift_ns;
        let offset_ns = process.offset_ns.saturating_add(shift_ns);
        let by_call = self.divide_logs(process);
        if shift_ns != 0 && !by_call.is_empty() {
            clocks.record_offset(&process.service, &process.process, offset_ns, 0.4);
        } else if !by_call.is_empty() {
            clocks.count_agreement(process.offset_ns);
        }
        let has_target = |call: usize| calls.all[call].target.is_some();
        let any_named = by_call.iter().any(|(call, _)| has_target(*call));
        for (call, found) in by_call {
            if calls.all[call].target.is_some() {
                let alternatives = self.alternatives.remove(&call).unwrap_or_default();
                add_inferred_span(tree, calls, process, call, found, (shift_ns, alternatives));
                continue;
            }
            // The call names nobody. Another service may match it better, so this is decided later.
            let clock = if any_named || shift_ns == 0 {
                (offset_ns, OffsetPrior::default())
            } else {
                (process.offset_ns, process.prior)
            };
            let (service, instance) = (process.service.clone(), process.process.clone());
            let traces = process.traces.clone();
            orphans.push(Orphan::of_logs(traces, service, instance, clock, found.logs));
        }
    }

    /// Takes the log records that belong to calls out of `process`.
    fn divide_logs(&mut self, process: &mut ProcessLogs) -> Vec<(usize, LogsOfCall)> {
        let mut by_window: BTreeMap<usize, LogsOfCall> = BTreeMap::new();
        let placements = std::mem::take(&mut self.alignment.placements);
        let mut left = Vec::new();
        for (log, (window, containment)) in process.logs.drain(..).zip(placements) {
            if containment == Containment::Outside {
                left.push(log);
                continue;
            }
            let found = by_window.entry(window).or_default();
            found.logs.push(log);
            found.go_on_after |= containment == Containment::After;
        }
        process.logs = left;
        by_window.into_iter().map(|(window, found)| (self.callers[window], found)).collect()
    }
}

/// Adds an inferred span for the log records in a call that names their service.
fn add_inferred_span(
    tree: &mut Tree,
    calls: &mut CallIndex,
    process: &ProcessLogs,
    call: usize,
    LogsOfCall { logs, go_on_after }: LogsOfCall,
    (shift_ns, alternatives): (i64, Alternatives),
) {
    let caller = tree.describe(calls.all[call].node);
    let (caller, similarity) = match &calls.all[call].target {
        Some(target) if *target.peer == *process.service => (caller, target.similarity),
        Some(target) => (format!("{caller} to {}", target.peer), target.similarity),
        None => (format!("{caller}, which has no other callee"), 0.6),
    };
    let offset_ns = process.offset_ns.saturating_add(shift_ns);
    let (how, confidence) = match (shift_ns, go_on_after) {
        (0, false) if calls.all[call].asynchronous => (format!("its logs follow {caller}"), 0.95),
        (0, false) => (format!("its logs fall within {caller}"), 0.98),
        (0, true) => (format!("its logs begin within {caller} and go on after it"), 0.95),
        _ => {
            let moved_ms = offset_ns as f64 / 1e6;
            (format!("its logs fit {caller} if its clock is moved by {moved_ms:+.1} ms"), 0.95)
        }
    };
    let subject = sent_no_spans(&process.service);
    // Even a name that is only similar means the service in nearly all cases.
    let confidence = confidence * (1.0 + similarity) / 2.0 * alternatives.probability();
    let inference = Inference::placed(&subject, &how, confidence);
    let inference = weaken_by_low_half(inference, &logs, &process.traces);
    let others = alternatives.other_calls.iter().map(|(call, weight)| (*call, *weight));
    let candidates = std::iter::once((call, 1.0)).chain(others);
    let candidate =
        |(call, weight): (usize, f64)| ParentCandidate { node: calls.all[call].node, weight };
    let candidates = candidates.map(candidate).collect();
    let of_process = (&process.service, process.process.clone());
    let node = tree.add_inferred_span(of_process, logs, offset_ns, None, Inference::default());
    PendingAttachment { candidates, subject, inference }.attach(tree, node);
    calls.all[call].callee = Some(node);
}

/// Adds one root for each service that only logs, without inferring anything.
pub(crate) fn add_without_inference(tree: &mut Tree, logs: Vec<LogHeader>) {
    let mut by_service: BTreeMap<Arc<str>, Vec<LogHeader>> = BTreeMap::new();
    for log in logs {
        by_service.entry(log.source.service.clone()).or_default().push(log);
    }
    let node = |(service, logs): (Arc<str>, Vec<LogHeader>)| {
        TreeNode::from_logs(&service, Arc::default(), logs, 0)
    };
    tree.nodes.extend(by_service.into_iter().map(node));
}
