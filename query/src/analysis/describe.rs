//! Turns an incident into a cause: its kind, its numbers, the affected services and its examples.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use needle_storage::model::{CanonicalId, UnixNanos};

use super::causes::{self, Finding, Incident, Measure, Name, Point, Request, Symptom, Timeline};
use super::fields::Examples;
use super::{queries, sentences};
use crate::language::Query;
use crate::response::{
    AffectedService, Alternative, Cause, CauseKind, Culprit, CulpritKind, Evidence, TargetKind,
};
use crate::search::error_records::hash_of;

const EVIDENCE_MAX: usize = 8;
/// A finding with this share of the best score also counts for the beginning of its cause.
const STRONG_SHARE: f64 = 0.125;
const EXAMPLE_JOURNEYS: usize = 3;
/// The parts of the time range in which hurt requests are counted.
const TREND_BUCKETS: usize = 30;

pub(super) fn cause(
    timeline: &Timeline,
    incident: &Incident,
    examples: &Examples,
    scope: Option<&Query>,
) -> Cause {
    let findings = &incident.findings;
    let first = &findings[0];
    let text = |name: Name| timeline.names.text(name).to_owned();
    let example_of = |it: &Finding| examples.get(&it.failure(timeline)?.record.0);
    let evidence_of = |finding: &Finding| {
        let example = example_of(finding);
        let journeys = journeys(timeline, finding);
        Evidence {
            summary: sentences::finding(timeline, finding, example),
            query: queries::evidence(timeline, finding, (example, &journeys), scope),
            count: None,
            journeys,
        }
    };
    let mut evidence = Vec::from_iter(findings.iter().take(EVIDENCE_MAX).map(evidence_of));
    let kind = kind(timeline, incident);
    let summary = sentences::cause(timeline, incident, kind, &evidence[0].summary);
    if let Some(more) = findings.len().checked_sub(EVIDENCE_MAX).filter(|more| *more > 0) {
        evidence[EVIDENCE_MAX - 1].summary += &format!(" {more} weaker findings are not listed.");
    }
    let service = match first.blame.culprit {
        causes::Culprit::Customer(_) => first.service,
        other => other.name(),
    };
    let ends: Option<Vec<u32>> = findings.iter().map(|finding| finding.rise.ended).collect();
    let last =
        ends.and_then(|ends| ends.into_iter().max()).map(|it| &timeline.requests[it as usize]);
    let strong = incident.own().filter(|finding| finding.score >= STRONG_SHARE * first.score);
    let baseline = timeline.period_of(&first.rise.baseline);
    let hurt =
        || incident.hurt.values().map(|it| (it, timeline.weight(&it.point) * it.added_share));
    let mut seen = incident.hurt.values().map(|hurt| &hurt.point).chain(&first.spared);
    Cause {
        service: text(service),
        culprit: Some(culprit(timeline, incident, first.blame.culprit)),
        operation: Some(first.operation)
            .filter(|it| it.is_some() && first.service == service)
            .map(text),
        kind,
        score: (incident.score * 10.0).round() / 10.0,
        confidence: (incident.confidence * 100.0).round() / 100.0,
        alternative: first.blame.rival.map(|rival| Alternative {
            culprit: culprit(timeline, incident, rival),
            summary: sentences::alternative(timeline, first, rival),
        }),
        summary,
        began: timeline.time(strong.fold(first.rise.began, |began, it| began.min(it.rise.began))),
        ended: last.and_then(|last| times(last).last()).map(|(time, _)| time),
        baseline_start: baseline.start,
        baseline_end: baseline.end,
        requests: hurt().map(|(_, weight)| weight).sum::<f64>().round() as u64,
        failed_requests: hurt().filter(|(it, _)| it.has_failed).map(|it| it.1).sum::<f64>().round()
            as u64,
        lost_ns: hurt().map(|(it, weight)| it.lost_ns as f64 * weight).sum::<f64>() as i64,
        is_estimate: is_estimate(timeline, incident),
        has_ids: seen.any(|point| timeline.request(point).has_id()),
        trend: trend(timeline, incident),
        affected: affected(timeline, incident),
        fields: Vec::new(),
        query: evidence[0].query.clone(),
        comparison: queries::comparison(timeline, first, example_of(first), scope),
        evidence,
    }
}

/// The hashes of the ids of the hurt requests, if the requests have ids and are no sample.
pub(super) fn hashes(timeline: &Timeline, incident: &Incident) -> Option<HashSet<u64>> {
    let requests = incident.hurt.values().map(|hurt| timeline.request(&hurt.point));
    let hashes = HashSet::from_iter(requests.flat_map(|request| {
        let others = request.counted.iter().filter_map(|(_, hash)| *hash);
        others.chain(CanonicalId::of(&request.id).map(hash_of))
    }));
    Some(hashes).filter(|hashes| !hashes.is_empty() && !is_estimate(timeline, incident))
}

/// Whether a hurt request stands for others that were not counted one by one.
fn is_estimate(timeline: &Timeline, incident: &Incident) -> bool {
    let mut requests = incident.hurt.values().map(|hurt| timeline.request(&hurt.point));
    requests.any(|request| request.weight > 1.0 && request.counted.is_empty())
}

/// The times of the requests that one stands for, each with their number.
fn times(request: &Request) -> impl Iterator<Item = (UnixNanos, f64)> {
    let counted = request.counted.iter().map(|(time, _)| (*time, 1.0));
    let own = request.counted.is_empty().then_some((request.time, f64::from(request.weight)));
    counted.chain(own)
}

fn culprit(timeline: &Timeline, incident: &Incident, culprit: causes::Culprit) -> Culprit {
    let text = |name: Name| name.is_some().then(|| timeline.names.text(name).to_owned());
    let points = incident.findings.iter().flat_map(|finding| &finding.rise.hurt);
    let calls = points.filter_map(|it| timeline.call(it).or(timeline.visit(it).call.as_ref()));
    let calls =
        Vec::from_iter(calls.filter(|call| causes::Culprit::Target(call.target) == culprit));
    let kind = match (culprit, calls.first().and_then(|call| call.target_kind)) {
        (causes::Culprit::Service(_), _) => CulpritKind::Service,
        (causes::Culprit::Zone(_), _) => CulpritKind::Zone,
        (causes::Culprit::Machine(_), _) => CulpritKind::Machine,
        (causes::Culprit::Customer(_), _) => CulpritKind::Customer,
        (causes::Culprit::Broker(_), _) => CulpritKind::Broker,
        (_, Some(TargetKind::Queue)) => CulpritKind::Queue,
        (_, Some(TargetKind::Database)) => CulpritKind::Database,
        (_, Some(TargetKind::Cache)) => CulpritKind::Cache,
        (_, Some(TargetKind::Model)) => CulpritKind::Model,
        _ => CulpritKind::Partner,
    };
    let statement = calls.first().map(|call| call.statement);
    let statement = statement.filter(|first| calls.iter().all(|call| call.statement == *first));
    let blame = Some(incident.findings[0].blame).filter(|blame| blame.culprit == culprit);
    Culprit {
        kind,
        name: timeline.names.text(culprit.name()).to_owned(),
        version: blame.and_then(|blame| text(blame.version)),
        instance: blame.and_then(|blame| text(blame.instance)),
        statement: statement.and_then(text),
    }
}

fn kind(timeline: &Timeline, incident: &Incident) -> CauseKind {
    // The gap around a service that only logs has the time before its first log.
    let is_on_the_way = |finding: &Finding| match finding.symptom {
        Symptom::Slow { measure: Measure::Gap(_), .. } => {
            timeline.visit(&finding.rise.hurt[0]).operation.is_some()
        }
        Symptom::Slow { measure: Measure::OutsideCall(_), .. } => true,
        Symptom::Slow { .. } => false,
        _ => true,
    };
    let has = |wanted: fn(Measure) -> bool| incident.own().filter_map(Finding::measure).any(wanted);
    let has_gap = has(|measure| matches!(measure, Measure::Gap(_)));
    let first = &incident.findings[0];
    match first.symptom {
        _ if first.blame.load.is_some() => CauseKind::Changed,
        Symptom::Errors { .. } => CauseKind::Errors,
        Symptom::Slow { .. } if has(|measure| measure == Measure::Calls) => CauseKind::Changed,
        Symptom::Slow { .. } if has_gap && incident.own().all(is_on_the_way) => CauseKind::Network,
        Symptom::Slow { .. } => CauseKind::Slow,
        _ => CauseKind::Changed,
    }
}

fn trend(timeline: &Timeline, incident: &Incident) -> Vec<u64> {
    let range = &timeline.periods.range;
    let mut sums = [0.0; TREND_BUCKETS];
    for hurt in incident.hurt.values() {
        for (time, weight) in times(timeline.request(&hurt.point)) {
            let share = time.since(range.start) as f64 / range.end.since(range.start) as f64;
            let bucket = ((share * TREND_BUCKETS as f64) as usize).min(TREND_BUCKETS - 1);
            sums[bucket] += weight * hurt.added_share;
        }
    }
    sums.map(|sum| sum.round() as u64).into()
}

/// The services that fail or wait because of the culprit, the most hurt first. A silence has no
/// hurt requests: it affects the earlier callers, and the services that are silent too.
fn affected(timeline: &Timeline, incident: &Incident) -> Vec<AffectedService> {
    // The hurt requests of each service, and those that a silence lets it miss.
    let mut requests: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
    let mut by_request: BTreeMap<u32, BTreeSet<&str>> = BTreeMap::new();
    for finding in &incident.findings {
        for point in &finding.rise.hurt {
            by_request.entry(point.request).or_default().extend(waiting(timeline, finding, point));
        }
        if finding.rise.hurt.is_empty() && incident.findings[0].rise.hurt.is_empty() {
            let each = finding.rise.during.marks / finding.spared.len().max(1) as f64;
            let is_first = std::ptr::eq(finding, &incident.findings[0]);
            let earlier = finding.spared.iter().flat_map(|point| {
                waiting(timeline, finding, point).take(if is_first { usize::MAX } else { 1 })
            });
            earlier.for_each(|service| requests.entry(service).or_default().1 += each);
        }
    }
    for (request, services) in by_request {
        let hurt = &incident.hurt[&request];
        let weight = timeline.weight(&hurt.point) * hurt.added_share;
        services.into_iter().for_each(|service| requests.entry(service).or_default().0 += weight);
    }
    if let causes::Culprit::Service(own) = incident.findings[0].blame.culprit {
        requests.remove(timeline.names.text(own));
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

/// The service of a point, and those that wait for it. Of an error, those that fail with it.
fn waiting<'t>(
    timeline: &'t Timeline,
    finding: &Finding,
    point: &Point,
) -> impl Iterator<Item = &'t str> + use<'t> {
    let visits = &timeline.request(point).visits;
    let is_error = matches!(finding.symptom, Symptom::Errors { .. });
    let own = timeline.visit(point);
    // The sender of a message does not wait for its consumer.
    let above = std::iter::successors(Some(own), |visit| {
        let caller = visit.caller.filter(|_| visit.call.is_none_or(|call| !call.is_message));
        caller.map(|caller| &visits[caller as usize])
    });
    let hurt = above.filter(move |it| {
        !it.is_unanswered && (it.has_failed || !is_error || std::ptr::eq(*it, own))
    });
    hurt.map(|visit| timeline.names.text(visit.service))
}

/// Requests from the whole time of a finding, the newest first. For a silence, the last before it.
fn journeys(timeline: &Timeline, finding: &Finding) -> Vec<String> {
    let points = if finding.rise.hurt.is_empty() { &finding.spared } else { &finding.rise.hurt };
    let some = points.iter().rev().step_by(points.len().div_ceil(EXAMPLE_JOURNEYS).max(1));
    let ids = some.map(|point| &*timeline.request(point).id);
    ids.filter(|id| !id.is_empty()).map(str::to_owned).collect()
}
