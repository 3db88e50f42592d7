//! Matches the log records of one process with the calls that name its service.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use needle_model::TraceId;

use super::calls::CallIndex;
use super::clock_skew::ClockOffsets;
use super::log_facts::{log_interval, resolution_ns, thread_or_attempt};
use super::orphans::Orphan;
use crate::collect::{LogHeader, ProcessId, THREAD_OR_ATTEMPT_KEYS};
use crate::limits::CLOCK_ERROR_MAX_NS;
use crate::matching::{
    AlignOptions, Alignment, CallWindow, Interval, OffsetPrior, Placement, ProcessCandidates,
    alignments, clocks_of_logs,
};
use crate::tree::Tree;

/// The log records of one process without spans.
pub(super) struct ProcessLogs {
    pub(super) traces: BTreeSet<TraceId>,
    pub(super) service: Arc<str>,
    pub(super) process: Arc<ProcessId>,
    /// As estimated from spans.
    pub(super) offset_ns: i64,
    pub(super) prior: OffsetPrior,
    pub(super) logs: Vec<LogHeader>,
}

impl ProcessLogs {
    pub(super) fn instance(&self) -> Option<&String> {
        self.process.instance.as_ref()
    }

    pub(super) fn intervals(&self) -> Vec<Interval> {
        self.logs.iter().map(|log| log_interval(log, self.offset_ns)).collect()
    }

    pub(super) fn into_orphan(self) -> Orphan {
        let clock = (self.offset_ns, self.prior);
        Orphan::of_logs(self.traces, self.service, self.process, clock, self.logs)
    }

    /// The calls that this process may have answered, and the ways to match its records with them.
    ///
    /// `is_only_process`: whether no other process of the service may have answered a call.
    /// `excluded`: calls that another process answered.
    pub(super) fn candidates(
        &self,
        tree: &Tree,
        calls: &CallIndex,
        is_only_process: bool,
        excluded: &BTreeSet<usize>,
    ) -> ProcessCandidates {
        let is_ours = |call: &usize| {
            let trace_id = calls.all[*call].trace_id;
            let in_traces = trace_id.is_some_and(|trace_id| self.traces.contains(&trace_id));
            !excluded.contains(call) && (self.traces.is_empty() || in_traces)
        };
        let named = calls.to_service(&self.service, self.instance());
        let named: BTreeSet<usize> = named.filter(is_ours).collect();
        if named.is_empty() {
            return ProcessCandidates::default();
        }
        let unnamed = calls.without_target().filter(|&call| !calls.all[call].is_external);
        let mut callers: Vec<usize> =
            named.iter().copied().chain(unnamed.filter(is_ours)).collect();
        calls.sort_by_start(tree, &mut callers);
        let window = |&call: &usize| calls.all[call].window(tree, named.contains(&call));
        let windows: Vec<CallWindow> = callers.iter().map(window).collect();
        let expected = windows.iter().filter(|window| window.needs_answer()).count();
        let options = AlignOptions {
            shift_max_ns: CLOCK_ERROR_MAX_NS,
            resolution_ns: resolution_ns(&self.logs),
            answers_expected: if is_only_process { expected } else { 0 },
            one_per_call: false,
            prior: self.prior,
        };
        let alignments = self.best_alignments(&windows, options);
        ProcessCandidates { calls: callers, windows, alignments }
    }

    /// Aligns the records by thread, by attempt, by span id and one by one, and keeps the best.
    fn best_alignments(&self, windows: &[CallWindow], options: AlignOptions) -> Vec<Alignment> {
        let by_thread = THREAD_OR_ATTEMPT_KEYS
            .iter()
            .map(|keys| self.align_groups(|log| thread_or_attempt(log, keys), windows, options));
        let span_id = |log: &LogHeader| log.span_id.map(|span_id| span_id.to_string());
        let by_span = self.align_groups(span_id, windows, options);
        let one_by_one = alignments(&self.intervals(), windows, options);
        let cost = |found: &Vec<Alignment>| found.first().map_or(f64::INFINITY, |best| best.cost);
        let all = by_thread.chain([by_span, one_by_one]);
        all.min_by(|a, b| cost(a).total_cmp(&cost(b))).unwrap_or_default()
    }

    /// Aligns groups of records, each of which belongs to one call. Returns nothing if a record
    /// names no group.
    fn align_groups(
        &self,
        group_of: impl Fn(&LogHeader) -> Option<String>,
        windows: &[CallWindow],
        options: AlignOptions,
    ) -> Vec<Alignment> {
        let groups: Option<Vec<String>> = self.logs.iter().map(group_of).collect();
        let Some(groups) = groups else { return Vec::new() };
        let mut intervals: BTreeMap<&str, Interval> = BTreeMap::new();
        for (group, interval) in groups.iter().zip(self.intervals()) {
            let whole = intervals.entry(group).or_insert(interval);
            *whole = whole.joined(interval);
        }
        let (names, intervals): (Vec<&str>, Vec<Interval>) = intervals.into_iter().unzip();
        let of_records = |alignment: Alignment| {
            let placement_of: BTreeMap<&str, Placement> =
                names.iter().copied().zip(alignment.placements).collect();
            let placements = groups.iter().map(|group| placement_of[group.as_str()]).collect();
            Alignment { placements, ..alignment }
        };
        let options = AlignOptions { one_per_call: true, ..options };
        alignments(&intervals, windows, options).into_iter().map(of_records).collect()
    }

    /// Separates the records of several processes that name the same instance, or none, if other
    /// journeys show the offsets of their clocks.
    pub(super) fn split_by_clock(
        self,
        tree: &Tree,
        calls: &CallIndex,
        clocks: &ClockOffsets,
    ) -> Vec<ProcessLogs> {
        let offsets = clocks.offsets_of_same_name(&self.service, &self.process);
        if offsets.len() <= 1 {
            return vec![self];
        }
        let named = calls.to_service(&self.service, self.instance());
        let mut callers: Vec<usize> = named.filter(|call| !calls.all[*call].asynchronous).collect();
        calls.sort_by_start(tree, &mut callers);
        let windows = calls.windows(tree, &callers);
        let intervals: Vec<Interval> = self.logs.iter().map(|log| log_interval(log, 0)).collect();
        let resolution_ns = resolution_ns(&self.logs);
        let Some(chosen) = clocks_of_logs(&intervals, &windows, offsets, resolution_ns) else {
            return vec![self];
        };
        let mut by_clock: BTreeMap<usize, Vec<LogHeader>> = BTreeMap::new();
        for (log, clock) in self.logs.into_iter().zip(chosen) {
            by_clock.entry(clock).or_default().push(log);
        }
        let of_clock = |(clock, logs): (usize, Vec<LogHeader>)| {
            let (offset_ns, uncertainty_ns) = offsets[clock];
            ProcessLogs {
                traces: self.traces.clone(),
                service: self.service.clone(),
                process: self.process.clone(),
                offset_ns,
                prior: OffsetPrior::within(uncertainty_ns),
                logs,
            }
        };
        by_clock.into_iter().map(of_clock).collect()
    }
}
