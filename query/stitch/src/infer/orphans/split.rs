//! Divides the log records of an orphan between several calls.

use std::collections::BTreeMap;

use needle_model::UnixNanos;

use super::orphan::{Orphan, OrphanKind};
use super::placer::{OrphanPlacer, late_cost_ns};
use crate::collect::{LogHeader, all_on_one_span};
use crate::infer::log_facts::log_interval;
use crate::limits::LATE_MAX_NS;
use crate::matching::{
    AlignOptions, Containment, CoverWindow, Interval, best_alignment, min_cover,
};

/// By how much calls are extended for records that were written after the answer.
const LATE_STEPS_NS: [i64; 4] = [0, 300_000, 2_000_000, LATE_MAX_NS];

/// Divides log records that several short calls explain better than one long call.
pub(super) fn split_by_call(placer: &OrphanPlacer<'_>, orphans: Vec<Orphan>) -> Vec<Orphan> {
    let waits = |call: &usize| !placer.calls.all[*call].asynchronous;
    let unanswered: Vec<usize> = placer.calls.without_target().filter(waits).collect();
    let by_span = orphans.into_iter().flat_map(Orphan::split_by_span);
    by_span.flat_map(|orphan| split_orphan(placer, orphan, &unanswered)).collect()
}

fn split_orphan(placer: &OrphanPlacer<'_>, orphan: Orphan, unanswered: &[usize]) -> Vec<Orphan> {
    let OrphanKind::Logs(logs) = &orphan.kind else { return vec![orphan] };
    let late_max_ns = placer.late_max_ns(&orphan);
    if late_max_ns == 0 || all_on_one_span(logs) {
        return vec![orphan];
    }
    let of_request = unanswered.iter().filter(|call| placer.is_of_request(**call, &orphan));
    let windows = |&call: &usize| {
        let Interval { start, end } = placer.calls.all[call].callee_interval(placer.tree);
        let start = start.saturating_add_signed(-orphan.resolution_ns);
        let duration_ns = end.since(start);
        // A single late record must not put all records into a longer call that contains it.
        let late = LATE_STEPS_NS.map(|step_ns| step_ns.min(duration_ns).min(late_max_ns));
        late.map(|late_ns| CoverWindow {
            interval: Interval { start, end: end.saturating_add_signed(late_ns) },
            cost_ns: duration_ns.saturating_add(late_cost_ns(late_ns)),
        })
    };
    let windows: Vec<CoverWindow> = of_request.flat_map(windows).collect();
    let time = |log: &LogHeader| log_interval(log, orphan.offset_ns).end;
    let times: Vec<UnixNanos> = logs.iter().map(time).collect();
    match min_cover(&times, &windows) {
        Some(windows) => {
            let calls = windows.into_iter().map(|window| window / LATE_STEPS_NS.len());
            let by_call = group_logs(logs.clone(), calls);
            by_call.into_values().map(|logs| orphan.with_logs(logs)).collect()
        }
        None => vec![orphan],
    }
}

/// Attaches log records that fit into no single call to several calls, if all of them fit. Returns
/// the other orphans.
pub(super) fn split_over_calls(placer: &mut OrphanPlacer<'_>, orphans: Vec<Orphan>) -> Vec<Orphan> {
    let mut left = Vec::new();
    for mut orphan in orphans {
        let logs = match &mut orphan.kind {
            OrphanKind::Logs(logs) if !all_on_one_span(logs) => std::mem::take(logs),
            _ => {
                left.push(orphan);
                continue;
            }
        };
        let calls = placer.calls.without_target();
        let mut open: Vec<usize> =
            calls.filter(|&call| placer.is_of_request(call, &orphan)).collect();
        placer.calls.sort_by_start(placer.tree, &mut open);
        let windows = placer.calls.windows(placer.tree, &open);
        let intervals: Vec<Interval> =
            logs.iter().map(|log| log_interval(log, orphan.offset_ns)).collect();
        let options = AlignOptions {
            shift_max_ns: orphan.shift_max_ns(),
            resolution_ns: orphan.resolution_ns,
            answers_expected: 0,
            one_per_call: false,
            prior: orphan.prior,
        };
        let alignment = best_alignment(&intervals, &windows, options).filter(|alignment| {
            alignment.placements.iter().all(|(_, at)| *at == Containment::Within)
        });
        let Some(alignment) = alignment else {
            left.push(Orphan { kind: OrphanKind::Logs(logs), ..orphan });
            continue;
        };
        let calls = alignment.placements.iter().map(|(window, _)| *window);
        for (window, logs) in group_logs(logs, calls) {
            let caller = placer.calls.all[open[window]].node;
            let caller_name = placer.tree.describe(caller);
            let reason = format!("it falls within {caller_name}, which has no other callee");
            let part = orphan.with_logs(logs);
            let node = placer.attach(part, caller, alignment.shift_ns, &reason, 0.7);
            placer.calls.all[open[window]].callee = Some(node);
        }
    }
    left
}

/// The log records by the call that belongs to each of them.
fn group_logs(
    logs: Vec<LogHeader>,
    calls: impl Iterator<Item = usize>,
) -> BTreeMap<usize, Vec<LogHeader>> {
    let mut by_call: BTreeMap<usize, Vec<LogHeader>> = BTreeMap::new();
    for (log, call) in logs.into_iter().zip(calls) {
        by_call.entry(call).or_default().push(log);
    }
    by_call
}
