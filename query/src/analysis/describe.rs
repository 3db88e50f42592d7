//! Turns a suspect into a cause: its kind, its numbers, its victims and its examples.

use std::collections::BTreeMap;

use super::causes::{
    FailureKind, Finding, Measure, Name, Point, Suspect, Symptom, Timeline, Visit,
};
use super::fields::{Examples, failure_of};
use super::{queries, sentences};
use crate::language::Query;
use crate::response::{AffectedService, Cause, CauseKind, Evidence};

const EVIDENCE_MAX: usize = 8;
/// A finding with this share of the best score also counts for the beginning of its cause.
const STRONG_SHARE: f64 = 0.125;
const EXAMPLE_JOURNEYS: usize = 3;
/// The parts of the time range in which hurt requests are counted.
const TREND_BUCKETS: usize = 30;

pub(super) fn cause(
    timeline: &Timeline,
    suspect: &Suspect,
    examples: &Examples,
    scope: Option<&Query>,
) -> Cause {
    let findings = distinct(&suspect.findings);
    let first = findings[0];
    let text = |name: Name| timeline.names.text(name).to_owned();
    let example_of = |it: &Finding| examples.get(&failure_of(timeline, it)?.record.0);
    let evidence_of = |finding: &&Finding| {
        let (example, journeys) = (example_of(finding), journeys(timeline, finding));
        Evidence {
            summary: sentences::finding(timeline, finding, example),
            query: queries::evidence(timeline, finding, (example, &journeys), scope),
            journeys,
        }
    };
    let mut evidence: Vec<Evidence> = findings.iter().take(EVIDENCE_MAX).map(evidence_of).collect();
    let hurt = hurt(timeline, suspect);
    let mut seen = hurt.values().map(|(_, point)| point).chain(&first.spared);
    let kind = kind(timeline, suspect);
    let summary = sentences::cause(timeline, suspect, kind, &evidence[0].summary);
    if let Some(more) = findings.len().checked_sub(EVIDENCE_MAX).filter(|more| *more > 0) {
        evidence[EVIDENCE_MAX - 1].summary += &format!(" {more} weaker findings are not listed.");
    }
    let ends: Option<Vec<u32>> = findings.iter().map(|finding| finding.rise.ended).collect();
    let strong = findings.iter().filter(|it| !it.is_hint && it.score >= STRONG_SHARE * first.score);
    let baseline = timeline.period_of(&first.rise.baseline);
    Cause {
        service: text(suspect.service),
        operation: Some(first.operation)
            .filter(|it| it.is_some() && first.service == suspect.service)
            .map(text),
        kind,
        score: (suspect.score * 10.0).round() / 10.0,
        confidence: confidence(suspect, first),
        summary,
        began: timeline.time(strong.fold(first.rise.began, |began, it| began.min(it.rise.began))),
        ended: ends.and_then(|ends| ends.into_iter().max()).map(|last| timeline.time(last)),
        baseline_start: baseline.start,
        baseline_end: baseline.end,
        requests: hurt.values().map(|(weight, _)| weight).sum::<f64>().round() as u64,
        has_ids: seen.any(|point| timeline.requests[point.request as usize].has_id()),
        trend: trend(timeline, &hurt),
        affected: affected(timeline, suspect, &hurt),
        fields: Vec::new(),
        query: evidence[0].query.clone(),
        comparison: queries::comparison(timeline, first, example_of(first), scope),
        evidence,
    }
}

/// The errors of a service together say nothing new if single statements have most of them.
fn distinct(findings: &[Finding]) -> Vec<&Finding> {
    let is_named = |it: &&Finding| matches!(it.symptom, Symptom::Errors { statement: Some(_), .. });
    let named: usize = findings.iter().filter(is_named).map(|it| it.rise.hurt.len()).sum();
    let is_repeated = |it: &&Finding| {
        matches!(it.symptom, Symptom::Errors { statement: None, .. })
            && 2 * named >= it.rise.hurt.len()
    };
    findings.iter().filter(|finding| !is_repeated(finding)).collect()
}

fn kind(timeline: &Timeline, suspect: &Suspect) -> CauseKind {
    // The gap around a service that only logs has the time before its first log.
    let is_on_the_way = |finding: &Finding| match finding.symptom {
        Symptom::Slow { measure: Measure::Gap(_), .. } => {
            timeline.visit(&finding.rise.hurt[0]).operation.is_some()
        }
        Symptom::Slow { .. } => false,
        _ => true,
    };
    match suspect.findings[0].symptom {
        Symptom::Errors { .. } => CauseKind::Errors,
        Symptom::Slow { measure: Measure::Calls, .. } => CauseKind::Changed,
        Symptom::Slow { .. } if suspect.findings.iter().all(is_on_the_way) => CauseKind::Network,
        Symptom::Slow { .. } => CauseKind::Slow,
        _ => CauseKind::Changed,
    }
}

/// It grows with the evidence, and is lower if another service may be at fault. It is no measured
/// probability.
fn confidence(suspect: &Suspect, first: &Finding) -> f64 {
    let is_indirect = match first.symptom {
        Symptom::Slow { measure, .. } => matches!(measure, Measure::Gap(_) | Measure::Queue(_)),
        Symptom::Errors { kind, .. } => kind == FailureKind::OfCaller,
        _ => true,
    };
    let most = if is_indirect && suspect.findings.len() == 1 { 0.8 } else { 0.99 };
    (100.0 * most * (1.0 - (-first.rise.evidence / 12.0).exp())).round() / 100.0
}

/// For each hurt request, how many it stands for, and a visit with a symptom.
type Hurt = BTreeMap<u32, (f64, Point)>;

fn hurt(timeline: &Timeline, suspect: &Suspect) -> Hurt {
    let mut hurt = Hurt::new();
    for rise in suspect.findings.iter().map(|finding| &finding.rise) {
        for point in &rise.hurt {
            let weight =
                f64::from(timeline.requests[point.request as usize].weight) * rise.added_share();
            let (most, _) = hurt.entry(point.request).or_insert((weight, *point));
            *most = most.max(weight);
        }
    }
    hurt
}

fn trend(timeline: &Timeline, hurt: &Hurt) -> Vec<u64> {
    let (range, mut sums) = (&timeline.periods.range, [0.0; TREND_BUCKETS]);
    for (request, (weight, _)) in hurt {
        let share =
            timeline.time(*request).since(range.start) as f64 / range.end.since(range.start) as f64;
        sums[((share * TREND_BUCKETS as f64) as usize).min(TREND_BUCKETS - 1)] += weight;
    }
    sums.map(|sum| sum.round() as u64).into()
}

/// The callers that fail or wait with the suspect, the most hurt first. A silence has no hurt
/// requests: it affects the earlier callers, and the services that are silent too.
fn affected(timeline: &Timeline, suspect: &Suspect, hurt: &Hurt) -> Vec<AffectedService> {
    // The hurt requests of each service, and those that a silence lets it miss.
    let mut requests: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
    let first = &suspect.findings[0];
    let is_error = matches!(first.symptom, Symptom::Errors { .. });
    let per_example = first.rise.during.marks / first.spared.len().max(1) as f64;
    let before_silence =
        first.spared.iter().filter(|_| hurt.is_empty()).map(|it| (0.0, per_example, *it));
    let seen = hurt.values().map(|(weight, point)| (*weight, 0.0, *point));
    for (weight, missing, point) in seen.chain(before_silence) {
        let visits = &timeline.requests[point.request as usize].visits;
        // The sender of a message does not wait for its consumer.
        let waiting = |at: &u32| {
            let Visit { caller, call, .. } = visits[*at as usize];
            caller.filter(|_| call.is_none_or(|call| !call.is_message))
        };
        let above =
            std::iter::successors(Some(point.visit), waiting).map(|at| &visits[at as usize]);
        let mut names: Vec<Name> =
            above.filter(|it| it.has_failed || !is_error).map(|it| it.service).collect();
        names.sort_unstable();
        names.dedup();
        for name in names.into_iter().filter(|name| *name != suspect.service) {
            let sums = requests.entry(timeline.names.text(name)).or_default();
            *sums = (sums.0 + weight, sums.1 + missing);
        }
    }
    for silent in suspect
        .findings
        .iter()
        .filter(|it| it.rise.hurt.is_empty() && it.service != suspect.service)
    {
        requests.entry(timeline.names.text(silent.service)).or_default().1 =
            silent.rise.during.marks;
    }
    let rounded = requests.into_iter().map(|(service, (hurt, missing))| {
        (service, hurt.round() as u64, (hurt + missing).round() as u64)
    });
    let mut affected = Vec::from_iter(rounded.filter(|(.., harm)| *harm > 0));
    affected.sort_by_key(|(.., harm)| std::cmp::Reverse(*harm));
    let named = |(service, requests, _): (&str, _, _)| AffectedService {
        service: service.into(),
        requests,
    };
    affected.into_iter().map(named).collect()
}

/// Requests from the whole time of a finding, the newest first. For a silence, the last before it.
fn journeys(timeline: &Timeline, finding: &Finding) -> Vec<String> {
    let points = if finding.rise.hurt.is_empty() { &finding.spared } else { &finding.rise.hurt };
    let some = points.iter().rev().step_by(points.len().div_ceil(EXAMPLE_JOURNEYS).max(1));
    let ids = some.map(|point| &*timeline.requests[point.request as usize].id);
    ids.filter(|id| !id.is_empty()).map(str::to_owned).collect()
}
