//! Estimates how certain it is that log records belong to one call and not to another.
//!
//! For each call it collects the alternatives: other calls that the same records may belong to, and
//! how much more each would cost. A difference in cost is read as a log-likelihood.

use std::collections::BTreeMap;

use super::align::Alignment;
use super::align_cost::{COST_IMPOSSIBLE, COST_UNANSWERED, COST_UNNAMED_CALL, edge_matches};
use super::assign::{Assignment, ProcessCandidates};
use super::interval::{CallWindow, Containment, Interval};

/// Converts a difference in cost to a log-likelihood. Chosen so that confidences match the measured
/// accuracy (`make soak IN=stitch_accuracy`).
const LIKELIHOOD_PER_COST: f64 = 1.0;
/// Other calls that are compared: those that began last before the records.
const OTHER_CALLS_MAX: usize = 64;
/// Alternatives that are less likely are dropped.
const WEIGHT_MIN: f64 = 0.02;

/// What else may be true of the records in one call.
#[derive(Clone, Debug, Default)]
pub(crate) struct Alternatives {
    /// Other calls with their likelihood, where the chosen call has 1.
    pub(crate) other_calls: BTreeMap<usize, f64>,
    /// The likelihood that the records belong to none of the known calls.
    pub(crate) no_call: f64,
    /// The probability that all records belong to the same call.
    pub(crate) undivided: f64,
}

impl Alternatives {
    /// The probability of the chosen call.
    pub(crate) fn probability(&self) -> f64 {
        self.undivided / (1.0 + self.no_call + self.other_calls.values().sum::<f64>())
    }

    fn add(&mut self, call: Option<usize>, extra_cost: f64) {
        let weight = (-LIKELIHOOD_PER_COST * extra_cost.max(0.0)).exp();
        if weight < WEIGHT_MIN {
            return;
        }
        match call {
            Some(call) => {
                let known = self.other_calls.entry(call).or_default();
                *known = known.max(weight);
            }
            None => self.no_call = self.no_call.max(weight),
        }
    }
}

/// One process: its candidates, and the alignment that was chosen.
pub(crate) struct ProcessAlignment<'a> {
    pub(crate) candidates: &'a ProcessCandidates,
    pub(crate) chosen: Option<&'a Alignment>,
    /// The interval of each log record, before the clock is moved by the alignment.
    pub(crate) intervals: &'a [Interval],
    pub(crate) resolution_ns: i64,
}

/// The log records that were matched with one call.
struct MatchedLogs {
    process: usize,
    call: usize,
    window: usize,
    /// By the clock of the chosen alignment.
    intervals: Vec<Interval>,
}

impl ProcessAlignment<'_> {
    fn windows(&self) -> &[CallWindow] {
        &self.candidates.windows
    }

    /// How much speaks for these intervals in a call; `None` if they do not lie in it.
    fn evidence(&self, intervals: &[Interval], window: usize) -> Option<f64> {
        let window = self.windows()[window];
        let is_within = |interval: &Interval| {
            let has_begun = window.start.since(interval.start) <= self.resolution_ns;
            has_begun && interval.end <= window.end
        };
        let unnamed = if window.named { 0.0 } else { COST_UNNAMED_CALL };
        let edges = || f64::from(edge_matches(intervals, window, self.resolution_ns));
        intervals.iter().all(is_within).then(|| edges() - unnamed)
    }

    fn window_of(&self, call: usize) -> Option<usize> {
        self.candidates.calls.iter().position(|known| *known == call)
    }

    fn matched_logs(&self, process: usize) -> impl Iterator<Item = MatchedLogs> + '_ {
        let mut by_window: BTreeMap<usize, Vec<Interval>> = BTreeMap::new();
        if let Some(alignment) = self.chosen {
            for (interval, (window, containment)) in
                self.intervals.iter().zip(&alignment.placements)
            {
                if *containment != Containment::Outside {
                    let shifted = interval.shifted(alignment.shift_ns);
                    by_window.entry(*window).or_default().push(shifted);
                }
            }
        }
        let call_of = |window: usize| self.candidates.calls[window];
        by_window.into_iter().map(move |(window, intervals)| MatchedLogs {
            process,
            call: call_of(window),
            window,
            intervals,
        })
    }
}

/// The alternatives for each call of each process, by the numbers of both.
pub(crate) fn alternatives_by_call(
    processes: &[ProcessAlignment<'_>],
    assignments: &[Assignment],
) -> BTreeMap<(usize, usize), Alternatives> {
    let numbered = processes.iter().enumerate();
    let all: Vec<MatchedLogs> =
        numbered.flat_map(|(number, process)| process.matched_logs(number)).collect();
    let mut by_call: BTreeMap<usize, Vec<&MatchedLogs>> = BTreeMap::new();
    all.iter().for_each(|matched| by_call.entry(matched.call).or_default().push(matched));
    let mut by_process_and_call = BTreeMap::new();
    for matched in &all {
        let mut alternatives = Alternatives { undivided: 1.0, ..Alternatives::default() };
        add_other_calls(processes, &by_call, matched, &mut alternatives);
        add_other_assignments(processes, assignments, matched, &mut alternatives);
        by_process_and_call.insert((matched.process, matched.call), alternatives);
    }
    by_process_and_call
}

/// Moves the records to each other call, or exchanges them with the records there.
fn add_other_calls(
    processes: &[ProcessAlignment<'_>],
    by_call: &BTreeMap<usize, Vec<&MatchedLogs>>,
    matched: &MatchedLogs,
    alternatives: &mut Alternatives,
) {
    let process = &processes[matched.process];
    let (windows, resolution_ns) = (process.windows(), process.resolution_ns);
    let start = matched.intervals.iter().map(|interval| interval.start).min().unwrap_or_default();
    let begun = windows.partition_point(|window| window.start.since(start) <= resolution_ns);
    let if_unanswered =
        |window: usize| if windows[window].needs_answer() { COST_UNANSWERED } else { 0.0 };
    let here = process.evidence(&matched.intervals, matched.window).unwrap_or(-COST_UNANSWERED);
    for other in begun.saturating_sub(OTHER_CALLS_MAX)..begun {
        let call = process.candidates.calls[other];
        if call == matched.call {
            continue;
        }
        if let Some(there) = process.evidence(&matched.intervals, other) {
            let leaves_unanswered = if_unanswered(matched.window);
            let extra_cost = match by_call.get(&call).map(Vec::as_slice) {
                None => here - there + leaves_unanswered - if_unanswered(other),
                Some(logs_there) => {
                    let exchange = cost_of_exchange(processes, matched, logs_there);
                    here - there + exchange.min(COST_IMPOSSIBLE + leaves_unanswered)
                }
            };
            alternatives.add(Some(call), extra_cost);
        } else if matched.intervals.len() > 1
            && !process.chosen.is_some_and(|chosen| chosen.by_thread)
        {
            // Records in the middle of this call may belong to the other one.
            let is_undecided = |interval: &&Interval| {
                let one = std::slice::from_ref(*interval);
                process.evidence(one, other).is_some()
                    && edge_matches(one, windows[matched.window], resolution_ns) == 0
            };
            let undecided = matched.intervals.iter().filter(is_undecided).count();
            alternatives.undivided *= 0.9_f64.powi(undecided.min(3) as i32);
        }
    }
}

/// The cost of moving the records of another call into the call of `matched`.
fn cost_of_exchange(
    processes: &[ProcessAlignment<'_>],
    matched: &MatchedLogs,
    logs_there: &[&MatchedLogs],
) -> f64 {
    let [other] = logs_there else { return f64::INFINITY };
    let process = &processes[other.process];
    let here = process.evidence(&other.intervals, other.window).unwrap_or(-COST_UNANSWERED);
    let window = process.window_of(matched.call);
    let there = window.and_then(|window| process.evidence(&other.intervals, window));
    there.map_or(f64::INFINITY, |there| here - there)
}

/// Compares with the other ways to distribute the calls, which may use other clock offsets.
fn add_other_assignments(
    processes: &[ProcessAlignment<'_>],
    assignments: &[Assignment],
    matched: &MatchedLogs,
    alternatives: &mut Alternatives,
) {
    let process = &processes[matched.process];
    let Some(best) = assignments.first() else { return };
    let Some(chosen) = process.chosen else { return };
    let ProcessCandidates { calls, alignments, .. } = process.candidates;
    for assignment in &assignments[1..] {
        let Some(choice) = assignment.choices.get(matched.process) else { continue };
        // Where the other assignment puts the records of this call.
        let mut logs_by_call: BTreeMap<Option<usize>, usize> = BTreeMap::new();
        for (log, (window, containment)) in chosen.placements.iter().enumerate() {
            if *window != matched.window || *containment == Containment::Outside {
                continue;
            }
            let there = choice.map(|choice| alignments[choice].placements[log]);
            let there = there.filter(|(_, at)| *at != Containment::Outside);
            *logs_by_call.entry(there.map(|(window, _)| calls[window])).or_default() += 1;
        }
        let most = logs_by_call.into_iter().max_by_key(|(call, logs)| (*logs, *call));
        let call = most.and_then(|(call, _)| call);
        if call != Some(matched.call) {
            alternatives.add(call, assignment.cost - best.cost);
        }
    }
}
