//! Distributes the calls to a service among its processes.
//!
//! Each process has its own clock, and each call has one callee. The best alignment of every
//! process by itself may use a call twice, so this beam search looks for the combination with the
//! lowest total cost.

use std::collections::BTreeSet;

use super::align::Alignment;
use super::align_cost::{COST_IMPOSSIBLE, COST_UNANSWERED, cost_without_call};
use super::interval::{CallWindow, Containment};

/// Assignments that are kept at each step.
const BEAM_WIDTH: usize = 64;
/// Calls in all kept assignments together, so that many calls make the beam narrower.
const BEAM_CALLS_MAX: usize = 4_096;

/// The calls that one process may have answered, and the ways to match its records with them.
#[derive(Debug, Default)]
pub(crate) struct ProcessCandidates {
    pub(crate) calls: Vec<usize>,
    /// The window of each call.
    pub(crate) windows: Vec<CallWindow>,
    /// The best first.
    pub(crate) alignments: Vec<Alignment>,
}

/// One way to distribute the calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assignment {
    pub(crate) cost: f64,
    used_calls: BTreeSet<usize>,
    /// The alignment of each process, by number. `None` if no call is left for it.
    pub(crate) choices: Vec<Option<usize>>,
}

/// The ways to distribute the calls among the processes, the best first.
pub(crate) fn assign_calls(processes: &[ProcessCandidates]) -> Vec<Assignment> {
    let calls: BTreeSet<usize> =
        processes.iter().flat_map(|process| process.calls.iter().copied()).collect();
    let width = (BEAM_CALLS_MAX / calls.len().max(1)).clamp(1, BEAM_WIDTH);
    let mut assignments = vec![Assignment::default()];
    for ProcessCandidates { calls, alignments, .. } in processes {
        let records = alignments.first().map_or(0, |alignment| alignment.placements.len());
        let without_call = cost_without_call(records);
        let mut longer: Vec<Assignment> = assignments
            .iter()
            .map(|assignment| assignment.with(None, without_call, &BTreeSet::new()))
            .collect();
        for (number, alignment) in alignments.iter().enumerate() {
            let matched = alignment.placements.iter().filter(|(_, at)| *at != Containment::Outside);
            let used: BTreeSet<usize> = matched.map(|(window, _)| calls[*window]).collect();
            let add =
                |assignment: &Assignment| assignment.with(Some(number), alignment.cost, &used);
            longer.extend(assignments.iter().map(add));
        }
        // The sort is stable: of equal assignments the first one stays first.
        longer.sort_by(|a, b| a.cost.total_cmp(&b.cost));
        longer.truncate(width);
        assignments = longer;
    }
    // For a single process, the cost of its alignments includes unanswered calls.
    if processes.len() > 1 {
        let need_answer = calls_that_need_answer(processes);
        for assignment in &mut assignments {
            let unanswered = need_answer.difference(&assignment.used_calls).count();
            assignment.cost += COST_UNANSWERED * unanswered as f64;
        }
    }
    assignments.sort_by(|a, b| a.cost.total_cmp(&b.cost));
    assignments
}

fn calls_that_need_answer(processes: &[ProcessCandidates]) -> BTreeSet<usize> {
    let calls = processes.iter().flat_map(|process| process.calls.iter().zip(&process.windows));
    calls.filter(|(_, window)| window.needs_answer()).map(|(call, _)| *call).collect()
}

impl Assignment {
    /// This assignment with one more process.
    fn with(&self, choice: Option<usize>, cost: f64, used: &BTreeSet<usize>) -> Assignment {
        let mut longer = self.clone();
        let twice = used.iter().filter(|call| !longer.used_calls.insert(**call)).count();
        longer.cost += cost + COST_IMPOSSIBLE * twice as f64;
        longer.choices.push(choice);
        longer
    }
}
