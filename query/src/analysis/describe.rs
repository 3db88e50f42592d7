//! Turns an incident into a cause: its kind, its evidence, the affected services and its examples.

use std::collections::{BTreeMap, BTreeSet};

use twox_hash::XxHash3_64;

use super::causes::{self, Call, Finding, Incident, Measure, Name, Point, Symptom, Timeline};
use super::error_text;
use super::evidence::Piece;
use super::fields::Examples;
use super::sentences;
use super::totals::Totals;
use crate::output::human_duration::human_duration;
use crate::response::{
    AffectedService, Alternative, Cause, CauseKind, Culprit, CulpritKind, Evidence, TargetKind,
};

const EXAMPLE_JOURNEYS: usize = 3;

pub(super) fn cause(
    timeline: &Timeline,
    incident: &Incident,
    examples: &Examples,
    pieces: &[Piece<'_>],
    totals: &Totals,
) -> Cause {
    let first = &incident.findings[0];
    let text = |name: Name| timeline.names.text(name).to_owned();
    let kind = kind(timeline, incident);
    let sentence = |finding: &Finding| {
        let example = finding.failure(timeline).and_then(|it| examples.get(&it.record.0));
        sentences::finding(timeline, finding, example)
    };
    let mut summary = sentences::cause(timeline, incident, kind, &sentence(first));
    // The strongest evidence need not be that of the worst symptom.
    let errors = incident.findings.iter().filter_map(|it| Some((it, it.failure(timeline)?)));
    let is_own = |finding: &Finding| finding.blame.culprit == first.blame.culprit;
    let errors = errors.filter(|(finding, failure)| is_own(finding) || failure.has_text);
    let error = errors.min_by_key(|(_, failure)| (!failure.has_text, failure.is_warning()));
    let error = error.map(|(finding, _)| finding);
    // A service that falls silent with a bare address is often what listens there.
    let is_bare = error_text::Address::of(&text(first.blame.culprit.name())).is_numeric();
    let silence = incident.findings.iter().find(|it| it.is_silence() && (is_own(it) || is_bare));
    let work = incident.own().find(|finding| finding.measure() == Some(Measure::OwnTime));
    let queue = incident.own().find(|finding| matches!(finding.measure(), Some(Measure::Queue(_))));
    let others = [work, queue, error, silence]
        .into_iter()
        .flatten()
        .filter(|other| !std::ptr::eq(*other, first));
    summary.extend(others.map(|other| format!(" {}", sentence(other))));
    let summary_of = |piece: &Piece<'_>| match piece.finding {
        Some(finding) => sentence(finding),
        None => sentences::lead(timeline, incident, kind).unwrap_or_default(),
    };
    let evidence = evidence(timeline, incident, pieces, summary_of);
    let service = match first.blame.culprit {
        causes::Culprit::Customer(_) => first.service,
        other => other.name(),
    };
    let baseline = timeline.period_of(&first.rise.baseline);
    let mut seen = incident.hurt.values().map(|hurt| &hurt.point).chain(&first.spared);
    Cause {
        id: id(timeline, first),
        service: text(service),
        culprit: culprit(timeline, incident, first.blame.culprit),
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
        began: totals.began,
        ended: totals.ended,
        baseline_start: baseline.start,
        baseline_end: baseline.end,
        requests: totals.requests,
        failed_requests: totals.failed_requests,
        lost_ns: totals.lost_ns,
        is_estimate: totals.is_estimate,
        has_ids: seen.any(|point| timeline.request(point).has_id()),
        trend: totals.trend.clone(),
        affected: affected(timeline, incident, totals.scale),
        evidence_service: text(first.service),
        fields: Vec::new(),
        query: pieces[0].earlier_records.as_ref().unwrap_or(&evidence[0].query).clone(),
        comparison: pieces[0].counted.comparison.clone(),
        evidence,
    }
}

/// A hash of what stays the same while an incident lasts: its culprit, and its error group or else
/// its kind of symptom.
fn id(timeline: &Timeline, first: &Finding) -> String {
    let symptom = match first.symptom {
        Symptom::Errors { group, .. } => timeline.names.text(group.unwrap_or_default()),
        Symptom::Slow { .. } if first.adds_calls() => "added calls",
        Symptom::Slow { .. } => "delay",
        Symptom::MissingStep { .. } => "missing step",
        Symptom::Unanswered | Symptom::Silent { .. } => "silence",
        Symptom::Surge { .. } => "surge",
    };
    let text = format!("{}\n{symptom}", timeline.names.text(first.blame.culprit.name()));
    format!("{:016x}", XxHash3_64::oneshot(text.as_bytes()))
}

/// The evidence of an incident. Pieces with the same query become one.
fn evidence(
    timeline: &Timeline,
    incident: &Incident,
    pieces: &[Piece<'_>],
    summary_of: impl Fn(&Piece<'_>) -> String,
) -> Vec<Evidence> {
    let mut all: Vec<Evidence> = Vec::new();
    for piece in pieces {
        let mut summary = summary_of(piece);
        if let Some(known) = all.iter_mut().find(|known| known.query == piece.counted.query) {
            known.summary += &format!(" {summary}");
            continue;
        }
        if let Some(length_ns) = piece.counted.excerpt_ns {
            summary += &format!(" The query covers {} of that time.", human_duration(length_ns));
        }
        all.push(Evidence {
            summary,
            journeys: journeys(timeline, piece.finding.unwrap_or(&incident.findings[0])),
            query: piece.counted.query.clone(),
            count: piece.counted.records,
            requests: piece.counted.requests,
        });
    }
    let listed = pieces.iter().filter(|piece| piece.finding.is_some()).count();
    let more = incident.findings.len() - listed;
    if let Some(last) = all.last_mut().filter(|_| more > 0) {
        last.summary += &format!(" Weaker findings that are not listed: {more}.");
    }
    all
}

fn culprit(timeline: &Timeline, incident: &Incident, culprit: causes::Culprit) -> Culprit {
    let text = |name: Name| name.is_some().then(|| timeline.names.text(name).to_owned());
    let points = incident.findings.iter().flat_map(|finding| &finding.rise.hurt);
    let is_to_culprit = |call: &&Call| causes::Culprit::Target(call.target) == culprit;
    let mut of_visits = points.clone().flat_map(|point| &timeline.visit(point).outside_calls);
    let calls = points.filter_map(|it| timeline.call(it).or(timeline.visit(it).call.as_ref()));
    let calls = Vec::from_iter(calls.filter(is_to_culprit));
    let example = calls.first().copied().or_else(|| of_visits.find(is_to_culprit));
    let kind = match (culprit, example.and_then(|call| call.target_kind)) {
        (causes::Culprit::Service(_), _) => CulpritKind::Service,
        (causes::Culprit::Zone(_), _) => CulpritKind::Zone,
        (causes::Culprit::Machine(_), _) => CulpritKind::Machine,
        (causes::Culprit::Customer(_), _) => CulpritKind::Customer,
        (causes::Culprit::Broker(_), _) => CulpritKind::Broker,
        (_, Some(TargetKind::Queue)) => CulpritKind::Queue,
        (_, Some(TargetKind::Database)) => CulpritKind::Database,
        (_, Some(TargetKind::Cache)) => CulpritKind::Cache,
        (_, Some(TargetKind::Model)) => CulpritKind::Model,
        (_, None) => error_text::kind_of_host(timeline.names.text(culprit.name())),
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

/// The services that fail or wait because of the culprit, the most hurt first. A silence has no
/// hurt requests: it affects the earlier callers, and the services that are silent too.
fn affected(timeline: &Timeline, incident: &Incident, scale: f64) -> Vec<AffectedService> {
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
        let share = incident.hurt.get(&request).map_or(1.0, |hurt| hurt.added_share);
        let weight = f64::from(timeline.requests[request as usize].weight) * share * scale;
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
    let points = if finding.shown.bad.is_empty() { &finding.spared } else { &finding.shown.bad };
    let some = points.iter().rev().step_by(points.len().div_ceil(EXAMPLE_JOURNEYS).max(1));
    let ids = some.map(|point| &*timeline.request(point).id);
    ids.filter(|id| !id.is_empty()).map(str::to_owned).collect()
}
