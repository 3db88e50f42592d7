//! Estimates small offsets of clocks. They stay as they are unless an effect usually precedes its
//! cause.

use std::collections::BTreeMap;

use super::reports::{Sign, match_reports};
use super::tables::{TokenMap, quantile};
use super::visits::Visit;
use crate::collect::{Token, joined};

const OFFSET_MS_MAX: f64 = 25.0;
/// Times that are cut to milliseconds may precede their causes by so much.
const TOLERATED_MS: f64 = 2.0;
/// So many events of a request are compared.
const EVENTS_MAX: usize = 64;

/// The offset of one process must exceed that of another one by some milliseconds.
struct OffsetBound {
    later: Token,
    earlier: Token,
    least: f64,
    weight: f64,
}

/// The milliseconds to add to the times of each process. Empty if the clocks may be right.
pub(super) fn estimate_offsets(sample: &[Vec<Visit>]) -> TokenMap<f64> {
    let mut bounds = causal_bounds(sample);
    if bounds.iter().all(|bound| bound.least < TOLERATED_MS) {
        return TokenMap::default();
    }
    bounds.extend(steady_bounds(sample));

    let mut processes = Vec::from_iter(bounds.iter().flat_map(|it| [it.later, it.earlier]));
    processes.sort_unstable();
    processes.dedup();
    let number = |process| processes.partition_point(|other| *other < process);
    let ends = Vec::from_iter(bounds.iter().map(|it| (number(it.later), number(it.earlier))));
    let mut masses = vec![0.2; processes.len()];
    for (bound, (later, earlier)) in bounds.iter().zip(&ends) {
        masses[*later] += bound.weight;
        masses[*earlier] += bound.weight;
    }

    // Each violated bound pulls with a limited force, so the majority wins.
    let mut offsets = vec![0.0; processes.len()];
    for _ in 0..1_000 {
        let mut forces = Vec::from_iter(offsets.iter().map(|offset| -0.002 * offset));
        for (bound, (later, earlier)) in bounds.iter().zip(&ends) {
            let missing: f64 = bound.least - offsets[*later] + offsets[*earlier];
            forces[*later] += bound.weight * missing.clamp(0.0, 1.0);
            forces[*earlier] -= bound.weight * missing.clamp(0.0, 1.0);
        }
        for ((offset, force), mass) in offsets.iter_mut().zip(forces).zip(&masses) {
            *offset += force / mass;
        }
    }
    processes.into_iter().zip(offsets.into_iter().map(|it| (it * 10.0).round() / 10.0)).collect()
}

/// Nothing begins before the entry of its request, or lies outside the call that reports it.
fn causal_bounds(sample: &[Vec<Visit>]) -> Vec<OffsetBound> {
    // The gaps by the two processes, the endpoint, and whether they are about an end.
    let mut gaps: BTreeMap<(Token, Token, Token, bool), Vec<f64>> = BTreeMap::new();
    let mut add = |later: &Visit, earlier: &Visit, endpoint, is_end, gap| {
        if !later.is_coarse && !earlier.is_coarse && later.process != earlier.process {
            gaps.entry((later.process, earlier.process, endpoint, is_end)).or_default().push(gap);
        }
    };

    let ranks = entry_ranks(sample);
    for visits in sample {
        let rank = |visit: &Visit| ranks.get(&visit.endpoint).copied().unwrap_or(0);
        for entry in visits.iter().filter(|visit| rank(visit) > 0) {
            for visit in visits.iter().filter(|visit| rank(visit) < rank(entry)) {
                if !entry.is_start_open {
                    add(visit, entry, visit.endpoint, false, entry.start - visit.start);
                }
                // No clock makes a visit longer than its entry. It has logged late, or worked on.
                let fits = entry.is_start_open || visit.length() <= entry.length();
                if !entry.is_end_open && visit.response.is_some() && fits {
                    add(entry, visit, visit.endpoint, true, visit.end - entry.end);
                }
            }
        }
        for report in
            match_reports(visits).into_iter().filter(|report| report.sign == Sign::Certain)
        {
            let (caller, callee) = (&visits[report.caller], &visits[report.callee]);
            let step = &caller.steps[report.step];
            if !step.is_coarse && (step.start < step.end || !step.follows_call()) {
                add(callee, caller, callee.endpoint, false, step.start - callee.start);
            }
            if !step.is_coarse && step.follows_call() {
                add(caller, callee, callee.endpoint, true, callee.end - step.end);
            }
        }
    }

    let bounds = gaps.into_iter().filter(|(_, gaps)| gaps.len() >= 5);
    let bounds = bounds.filter_map(|((later, earlier, _, is_end), mut gaps)| {
        // A busy process logs its end late, so only the median of those gaps counts.
        let least = quantile(&mut gaps, if is_end { 0.5 } else { 0.8 });
        let weight = 3.0 * gaps.len() as f64 / (gaps.len() + 10) as f64;
        // Larger gaps are those of a job, for which nobody waits.
        let is_of_clocks = quantile(&mut gaps, 0.9) < OFFSET_MS_MAX;
        is_of_clocks.then_some(OffsetBound { later, earlier, least, weight })
    });
    bounds.collect()
}

/// Ranks the endpoints at which requests come in. The outermost has the highest rank, from 1 on.
fn entry_ranks(sample: &[Vec<Visit>]) -> TokenMap<usize> {
    let requests = sample.iter().filter(|visits| visits.len() > 1);
    let mut present: TokenMap<usize> = TokenMap::default();
    let mut longest: TokenMap<usize> = TokenMap::default();
    for visits in requests.clone() {
        let mut services = Vec::from_iter(visits.iter().map(|visit| visit.service));
        services.sort_unstable();
        services.dedup();
        services.into_iter().for_each(|service| *present.entry(service).or_default() += 1);
        let with_path = visits.iter().filter(|visit| visit.path().is_some());
        let found = with_path.max_by(|one, other| one.length().total_cmp(&other.length()));
        found.into_iter().for_each(|visit| *longest.entry(visit.service).or_default() += 1);
    }

    let least = requests.clone().count() * 95 / 100;
    let mut ranks = TokenMap::default();
    for visits in requests {
        // An application may log a longer time than the proxy in front of it.
        let rank = |visit: &Visit| {
            let of_proxy = if visit.is_proxy { sample.len() } else { 0 };
            1 + of_proxy + longest.get(&visit.service).copied().unwrap_or(0)
        };
        let entries =
            visits.iter().filter(|it| it.path().is_some() && present[&it.service] >= least);
        let Some(outermost) = entries.clone().max_by_key(|visit| rank(visit)) else { continue };
        let is_passed_on =
            |(own, outer): (&str, &str)| outer.ends_with(own) || own.ends_with(outer);
        let passed_on =
            entries.filter(|visit| visit.path().zip(outermost.path()).is_some_and(is_passed_on));
        ranks.extend(passed_on.map(|visit| (visit.endpoint, rank(visit))));
    }
    ranks
}

/// Two events at a steady distance have no work between them, so they are nearly at once.
fn steady_bounds(sample: &[Vec<Visit>]) -> Vec<OffsetBound> {
    let mut seen: TokenMap<usize> = TokenMap::default();
    let mut gaps: BTreeMap<[Token; 4], Vec<f64>> = BTreeMap::new();
    for visits in sample {
        let mut events: Vec<(Token, Token, f64)> = Vec::new();
        for visit in visits.iter().filter(|visit| !visit.is_coarse) {
            let steps = visit.steps.iter().filter(|step| !step.is_coarse);
            let steps = steps.flat_map(|it| [(it.kind, it.end), (!it.kind, it.start)]);
            let sides = [(visit.endpoint, visit.start), (!visit.endpoint, visit.end)];
            for (kind, time) in sides.into_iter().chain(steps) {
                let is_known = events.iter().any(|it| it.0 == visit.process && it.2 == time);
                if !is_known && events.len() < EVENTS_MAX {
                    events.push((visit.process, joined([visit.process, kind]), time));
                }
            }
        }
        for (process, kind, time) in &events {
            *seen.entry(*kind).or_default() += 1;
            for (other, other_kind, other_time) in &events {
                if process < other && (other_time - time).abs() < OFFSET_MS_MAX {
                    let key = [*process, *kind, *other, *other_kind];
                    gaps.entry(key).or_default().push(other_time - time);
                }
            }
        }
    }

    let mut bounds = Vec::new();
    for ([one, kind, other, other_kind], mut gaps) in gaps {
        gaps.sort_by(f64::total_cmp);
        let run = |first: usize| &gaps[first..gaps.partition_point(|it| *it < gaps[first] + 2.5)];
        let Some(close) = (0..gaps.len()).map(run).max_by_key(|run| run.len()) else { continue };
        let share = close.len() as f64 / (seen[&kind].min(seen[&other_kind]) + 4) as f64;
        if share > 0.45 && close.len() >= 6 {
            let gap = close.iter().sum::<f64>() / close.len() as f64;
            let weight = share.min(1.0).powi(3);
            bounds.push(OffsetBound { later: one, earlier: other, least: gap - 1.0, weight });
            bounds.push(OffsetBound { later: other, earlier: one, least: -gap - 1.0, weight });
        }
    }
    bounds
}
