//! Drafts the query for what no single finding shows: the load that a culprit sends, or the bad
//! calls of all users of a target.

use super::conditions::{any, duration, of_party, one_of, threshold};
use super::draft::{Draft, Role, Wanted};
use super::symptoms;
use crate::analysis::causes::{Culprit, Finding, Incident, Name, Party, Symptom, Timeline};
use crate::language::TARGET;

pub(super) fn draft<'f>(timeline: &'f Timeline, incident: &'f Incident) -> Option<Draft<'f>> {
    let first = &incident.findings[0];
    let is_surge = matches!(first.symptom, Symptom::Surge { .. });
    match first.blame.culprit {
        Culprit::Service(service) if is_surge && service == first.service => None,
        _ if first.blame.load.is_some() => of_load(timeline, first),
        Culprit::Target(target) => of_target(timeline, incident, target),
        _ => None,
    }
}

/// The requests that begin with the culprit while a finding lasts, or else its calls.
fn of_load<'f>(timeline: &Timeline, finding: &'f Finding) -> Option<Draft<'f>> {
    let culprit = finding.blame.culprit;
    let wanted = finding.window().filter_map(|number| {
        let request = &timeline.requests[number as usize];
        let entry = &request.visits[0];
        if [Culprit::Customer(request.customer), Culprit::Service(entry.service)].contains(&culprit)
        {
            return Some(Wanted::of_visit(number, entry));
        }
        let (.., call) =
            request.calls().find(|(.., it)| Culprit::Service(it.service) == culprit)?;
        Some(Wanted::of_call(number, call))
    });
    let mut draft = Draft::new(timeline, finding, wanted.collect());
    draft.offer_kinds();
    if let Culprit::Customer(name) = culprit {
        let condition = of_party(&timeline.names, Party::Customer(name));
        draft.party_test = Some(format!("journey({condition})"));
        draft.offer(Role::Party, [condition]);
    }
    Some(draft).filter(|draft| !draft.wanted.is_empty())
}

/// The calls to a target that are bad as those of the first finding are. None if one finding has
/// them all.
fn of_target<'f>(
    timeline: &'f Timeline,
    incident: &'f Incident,
    target: Name,
) -> Option<Draft<'f>> {
    let first = &incident.findings[0];
    let is_alike = |finding: &&Finding| {
        finding.measure().is_some() == first.measure().is_some()
            && finding.shown.bad.first().is_some_and(|point| point.call.is_some())
    };
    let findings = Vec::from_iter(incident.own().filter(is_alike));
    if findings.len() < 2 {
        return None;
    }
    let drafts = Vec::from_iter(findings.iter().map(|it| symptoms::draft(timeline, it)));
    let wanted = drafts.iter().flat_map(|draft| &draft.wanted).copied().collect();
    let mut draft = Draft::new(timeline, first, wanted);
    draft.offer(Role::Subject, [one_of(TARGET, [timeline.names.text(target)])]);
    if first.measure().is_none() {
        draft.symptom = Some(any(drafts.into_iter().filter_map(|draft| draft.symptom)));
        return Some(draft);
    }
    let good = findings.iter().flat_map(|it| &it.shown.good).map(|point| point.value);
    let least_ns = threshold(0, draft.wanted.iter().map(|it| it.duration_ns), good);
    draft.symptom = Some(format!("duration>={}", duration(least_ns)));
    Some(draft)
}
