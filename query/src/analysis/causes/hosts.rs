//! Blames the host that the errors of a service name, if that service only logs. Its calls have no
//! rows, so they have no labels either.

use super::finding::{Blame, Culprit, Finding};
use super::names::Name;
use super::timeline::{Point, Timeline};

/// The fault of a service that only logs may be in a call that it does not log.
const LOGGED_PROBABILITY_MAX: f64 = 0.85;

pub(super) fn assign(timeline: &Timeline, findings: &mut [Finding]) {
    let culprits = Vec::from_iter(findings.iter().map(|finding| finding.blame.culprit));
    let mut blamed = Vec::new();
    for finding in findings {
        let own = Culprit::Service(finding.service);
        let only_logs = |point: &Point| {
            let visit = timeline.visit(point);
            !visit.is_span && !visit.is_unanswered
        };
        let Blame { culprit, version, instance, .. } = finding.blame;
        if culprit != own
            || version.or(instance).is_some()
            || !finding.rise.hurt.iter().all(only_logs)
        {
            continue;
        }
        finding.blame.probability = finding.blame.probability.min(LOGGED_PROBABILITY_MAX);
        let Some(host) = named_host(timeline, finding) else { continue };
        // The spans of other users show whether a target works for them.
        let culprit = match target_on(timeline, host) {
            Some(target) if !culprits.contains(&Culprit::Target(target)) => continue,
            target => Culprit::Target(target.unwrap_or(host)),
        };
        finding.blame = Blame::inferred(culprit);
        blamed.push(finding);
    }
    let users = Vec::from_iter(blamed.iter().map(|it| (it.blame.culprit, it.service)));
    for Finding { blame, service, .. } in blamed {
        let is_alone = users.iter().all(|(host, user)| *host != blame.culprit || user == service);
        blame.rival = is_alone.then_some(Culprit::Service(*service));
    }
}

/// The host that most hurt visits name, unless it is a service.
fn named_host(timeline: &Timeline, finding: &Finding) -> Option<Name> {
    let host_of = |point| timeline.failures(point).iter().map(|it| it.host).find(|it| it.is_some());
    let mut hosts = Vec::from_iter(finding.rise.hurt.iter().map(host_of));
    hosts.sort_unstable();
    let most = hosts.chunk_by(PartialEq::eq).find(|same| 2 * same.len() > hosts.len())?;
    most[0].filter(|host| timeline.service_of(*host).is_none())
}

/// The target of spans that has a host in its name.
fn target_on(timeline: &Timeline, host: Name) -> Option<Name> {
    let text = |name| timeline.names.text(name);
    let visits = timeline.requests.iter().flat_map(|request| &request.visits);
    let mut targets = visits.flat_map(|visit| &visit.outside_calls).map(|call| call.target);
    targets.find(|target| text(*target).split([' ', ':']).any(|word| word == text(host)))
}
