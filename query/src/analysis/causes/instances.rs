//! Names the instance of a service that has stopped answering. It records nothing, so no row has
//! its label.

use indexmap::IndexMap;

use super::finding::{Culprit, Finding};
use super::names::Name;
use super::timeline::Timeline;

/// An instance is missed if it would have had so many visits.
const MISSED_VISITS_MIN: f64 = 10.0;
/// It has less than this share of them. A process that pauses ends some requests before and after.
const LEFT_SHARE_MAX: f64 = 0.1;

pub(super) fn assign(timeline: &Timeline, findings: &mut [Finding]) {
    for finding in findings.iter_mut().filter(|finding| finding.is_on_the_way()) {
        let blame = finding.blame;
        if blame.culprit == Culprit::Service(finding.service)
            && !blame.version.or(blame.instance).is_some()
        {
            finding.blame.instance = silent_instance(timeline, finding).unwrap_or_default();
        }
    }
}

/// The only instance that is silent during a finding, while others answer.
fn silent_instance(timeline: &Timeline, finding: &Finding) -> Option<Name> {
    let [usual, now] = [finding.rise.baseline.clone(), finding.window()].map(|requests| {
        let mut counts: IndexMap<Name, f64, ahash::RandomState> = IndexMap::default();
        let visits = requests.flat_map(|at| &timeline.requests[at as usize].visits);
        for visit in visits.filter(|it| it.service == finding.service && !it.is_unanswered) {
            *counts.entry(visit.process.instance).or_default() += 1.0;
        }
        counts
    });
    let growth = now.values().sum::<f64>() / usual.values().sum::<f64>();
    let is_silent = |(instance, visits): &(&Name, &f64)| {
        let expected = growth * **visits;
        expected >= MISSED_VISITS_MIN
            && now.get(*instance).is_none_or(|left| *left < LEFT_SHARE_MAX * expected)
    };
    let silent = Vec::from_iter(usual.iter().filter(is_silent).map(|(instance, _)| *instance));
    let has_survivor = usual.len() > 1;
    silent.first().copied().filter(|_| silent.len() == 1 && has_survivor)
}
