//! Decides which service each finding is due to, and drops those that only follow from others.

use std::collections::{HashMap, HashSet};

use indexmap::IndexMap;

use super::finding::{Finding, Measure, Symptom};
use super::names::Name;
use super::request::{Step, Visit};
use super::rise::EVIDENCE_MIN;
use super::timeline::{Point, Timeline};

/// A finding follows from others that explain this share of its requests.
const EXPLAINED_SHARE: f64 = 0.6;
/// So many services that fall silent within this time are one cause.
const SILENT_TOGETHER_MIN: usize = 3;
const SILENT_TOGETHER_NS: u64 = 120_000_000_000;

/// A service, and the findings that are due to it, the strongest first.
#[derive(Debug)]
pub(crate) struct Suspect {
    pub(crate) service: Name,
    pub(crate) findings: Vec<Finding>,
    pub(crate) score: f64,
}

/// The strongest first.
pub(crate) fn suspects(timeline: &Timeline, mut findings: Vec<Finding>) -> Vec<Suspect> {
    let text = |name| timeline.names.text(name);
    findings.sort_by_cached_key(|it| {
        let order = (std::cmp::Reverse(it.score.to_bits()), text(it.service), text(it.operation));
        (order, tie_breaker(timeline, it.symptom))
    });
    let mut blamed: Vec<Name> = findings.iter().map(|finding| finding.service).collect();
    blame_gaps(timeline, &findings, &mut blamed);
    blame_missing_steps(&findings, &mut blamed);
    let hurt = Hurt::of(timeline, &findings);
    let mut suspects: Vec<Suspect> = Vec::new();
    for (finding, service) in findings.iter().zip(blamed) {
        if hurt.explains(finding) {
            continue;
        }
        let at = suspects.iter().position(|known| known.service == service).unwrap_or_else(|| {
            suspects.push(Suspect { service, findings: Vec::new(), score: 0.0 });
            suspects.len() - 1
        });
        // The findings of a service often have the same requests.
        suspects[at].score += finding.score / f64::from(1 << suspects[at].findings.len().min(8));
        suspects[at].findings.push(finding.clone());
    }
    suspects.retain(|Suspect { findings, .. }| {
        let sum: f64 = findings.iter().map(|finding| finding.score).sum();
        findings.iter().any(|finding| !finding.is_hint) || findings.len() > 1 && sum >= EVIDENCE_MIN
    });
    suspects.sort_by(|one, other| other.score.total_cmp(&one.score));
    join_silences(timeline, &mut suspects);
    suspects
}

fn tie_breaker(timeline: &Timeline, symptom: Symptom) -> (u8, &str) {
    let (rank, name) = match symptom {
        Symptom::Errors { kind, statement: Some(statement) } => (kind as u8, statement),
        Symptom::Slow { measure: Measure::OwnTime | Measure::Stated, .. } => (10, Name::NONE),
        Symptom::Slow { measure: Measure::OutsideCall(name), .. } => (11, name),
        Symptom::Slow { measure: Measure::Gap(name) | Measure::Queue(name), .. } => (12, name),
        Symptom::Slow { measure: Measure::Calls, .. } => (13, Name::NONE),
        Symptom::Errors { .. } => (14, Name::NONE),
        Symptom::Unanswered => (15, Name::NONE),
        Symptom::MissingStep { .. } => (16, Name::NONE),
        Symptom::Silent { .. } | Symptom::Surge { .. } => (17, Name::NONE),
    };
    (rank, timeline.names.text(name))
}

/// A slow gap lies between two services. The one that explains most slow series takes it.
fn blame_gaps(timeline: &Timeline, findings: &[Finding], blamed: &mut [Name]) {
    let is_gap =
        |it: &&Finding| matches!(it.symptom, Symptom::Slow { measure: Measure::Gap(_), .. });
    let far: HashSet<Name> = findings.iter().filter(is_gap).map(|gap| gap.service).collect();
    // The services that may be at fault. The first wins a tie.
    let candidates = |finding: &Finding| match finding.symptom {
        Symptom::Slow { measure: Measure::Gap(caller), .. } => vec![finding.service, caller],
        // The own time of a service that only logs has the way to its callees in it.
        Symptom::Slow { measure: Measure::OwnTime, .. } if !finding.operation.is_some() => {
            let callees = usual_callees(timeline, finding).filter(|callee| far.contains(callee));
            [finding.service].into_iter().chain(callees).collect()
        }
        Symptom::Slow { measure: Measure::OwnTime | Measure::OutsideCall(_), .. } => {
            vec![finding.service]
        }
        _ => Vec::new(),
    };
    let mut open = Vec::from_iter(findings.iter().map(candidates).enumerate());
    loop {
        let mut explained: IndexMap<Name, f64> = IndexMap::new();
        for rank in 0..open.iter().map(|(_, all)| all.len()).max().unwrap_or(0) {
            for (at, service) in open.iter().filter_map(|(at, all)| Some((*at, *all.get(rank)?))) {
                *explained.entry(service).or_default() += findings[at].score;
            }
        }
        let best =
            explained.into_iter().reduce(|best, next| if next.1 > best.1 { next } else { best });
        let Some((best, _)) = best else { return };
        open.extract_if(.., |(_, all)| all.contains(&best)).for_each(|(at, _)| blamed[at] = best);
    }
}

/// The services that most hurt visits of a finding have called.
fn usual_callees(timeline: &Timeline, finding: &Finding) -> impl Iterator<Item = Name> {
    let mut counts: IndexMap<Name, usize> = IndexMap::new();
    for step in finding.rise.hurt.iter().flat_map(|point| &timeline.visit(point).steps) {
        if let Step::Callee(callee) = step {
            *counts.entry(*callee).or_default() += 1;
        }
    }
    let least = EXPLAINED_SHARE * finding.rise.hurt.len() as f64;
    counts.into_iter().filter(move |(_, count)| *count as f64 >= least).map(|(callee, _)| callee)
}

/// If different code stops after the same callee, that one gives wrong answers. If the missing step
/// is a callee that is still called or has fallen silent, that one is gone.
fn blame_missing_steps(findings: &[Finding], blamed: &mut [Name]) {
    let has_several_stops = |callee: Name| {
        let stop = |finding: &Finding| match finding.symptom {
            Symptom::MissingStep { step, after_callee, .. } if after_callee == callee => {
                Some((finding.service, step))
            }
            _ => None,
        };
        findings.iter().filter_map(stop).collect::<HashSet<_>>().len() > 1
    };
    let is_gone = |callee: Name| {
        let is_own =
            |it: &Finding| matches!(it.symptom, Symptom::Silent { .. } | Symptom::Unanswered);
        findings.iter().any(|finding| finding.service == callee && is_own(finding))
    };
    for (finding, blamed) in findings.iter().zip(blamed) {
        let Symptom::MissingStep { callee, after_callee, is_unanswered, .. } = finding.symptom
        else {
            continue;
        };
        if callee.is_some() && (is_unanswered || is_gone(callee)) {
            *blamed = callee;
        } else if after_callee.is_some() && has_several_stops(after_callee) {
            *blamed = after_callee;
        }
    }
}

/// The visits that findings have marked.
struct Hurt<'a> {
    timeline: &'a Timeline,
    findings: &'a [Finding],
    by_request: HashMap<u32, Vec<(u32, &'a Finding)>, ahash::RandomState>,
}

impl<'a> Hurt<'a> {
    fn of(timeline: &'a Timeline, findings: &'a [Finding]) -> Hurt<'a> {
        let mut by_request: HashMap<_, Vec<_>, _> = HashMap::default();
        for finding in findings {
            for point in &finding.rise.hurt {
                by_request.entry(point.request).or_default().push((point.visit, finding));
            }
        }
        Hurt { timeline, findings, by_request }
    }

    /// Whether a finding only follows from those of other services.
    fn explains(&self, finding: &Finding) -> bool {
        if matches!(finding.symptom, Symptom::Silent { .. }) {
            return self.explains_silence(finding);
        }
        let explained = finding.rise.hurt.iter().filter(|point| {
            let visits = &self.timeline.requests[point.request as usize].visits;
            let others = self.by_request[&point.request].iter();
            let mut others =
                others.filter(|(_, other)| other.service != finding.service && !other.is_hint);
            others.any(|(visit, other)| {
                follows(finding, other, callers(visits, *visit).any(|it| it == point.visit))
            })
        });
        explained.count() as f64 >= EXPLAINED_SHARE * finding.rise.hurt.len() as f64
    }

    /// A service is silent because of its callers if they are silent too, or fail before they call.
    fn explains_silence(&self, silence: &Finding) -> bool {
        let names = &self.timeline.names;
        let stops_calls = |other: &Finding| match other.symptom {
            Symptom::Silent { .. } => other.service != silence.service,
            Symptom::Errors { statement: Some(statement), .. } => {
                other.service != silence.service
                    && other.rise.during.value() > EXPLAINED_SHARE
                    && !names.text(statement).contains(names.text(silence.service))
            }
            _ => false,
        };
        let stopping: Vec<&Finding> = self.findings.iter().filter(|it| stops_calls(it)).collect();
        let is_explained = |point: &&Point| {
            let visits = &self.timeline.requests[point.request as usize].visits;
            let above: HashSet<Name> =
                callers(visits, point.visit).map(|it| visits[it as usize].service).collect();
            stopping.iter().any(|other| match other.symptom {
                Symptom::Silent { .. } => above.contains(&other.service),
                _ => !above.is_empty() && visits.iter().any(|visit| visit.service == other.service),
            })
        };
        silence.spared.iter().filter(is_explained).count() as f64
            >= EXPLAINED_SHARE * silence.spared.len() as f64
    }
}

/// Whether a finding may follow from another one in the same request.
fn follows(finding: &Finding, other: &Finding, is_other_below: bool) -> bool {
    match (finding.symptom, other.symptom) {
        (Symptom::Errors { .. }, Symptom::Errors { .. } | Symptom::Unanswered) => is_other_below,
        // Timeouts. Errors in a small part of the slow requests are a fault of their own.
        (Symptom::Errors { .. }, Symptom::Slow { .. }) => {
            is_other_below && 2 * finding.rise.hurt.len() >= other.rise.hurt.len()
        }
        (Symptom::MissingStep { .. }, Symptom::Errors { .. }) => true,
        // Retries.
        (Symptom::Slow { measure: Measure::Calls, .. }, Symptom::Errors { .. }) => is_other_below,
        _ => false,
    }
}

/// The visits above one, the nearest first.
fn callers(visits: &[Visit], visit: u32) -> impl Iterator<Item = u32> {
    let caller = |visit: &u32| visits[*visit as usize].caller;
    std::iter::successors(caller(&visit), caller)
}

/// Services that fall silent at the same time are one cause, such as a collector or a network.
fn join_silences(timeline: &Timeline, suspects: &mut Vec<Suspect>) {
    let silent_since = |suspect: &Suspect| match suspect.findings.as_slice() {
        [Finding { symptom: Symptom::Silent { .. }, rise, .. }] => Some(timeline.time(rise.began)),
        _ => None,
    };
    let mut first = 0;
    while let Some(since) = suspects.get(first).map(silent_since) {
        let is_with = |other: &Suspect| {
            let both = since.zip(silent_since(other));
            both.is_some_and(|(one, other)| one.0.abs_diff(other.0) <= SILENT_TOGETHER_NS)
        };
        if suspects[first..].iter().filter(|it| is_with(it)).count() >= SILENT_TOGETHER_MIN {
            let others: Vec<Suspect> = suspects.extract_if(first + 1.., |it| is_with(it)).collect();
            suspects[first].findings.extend(others.into_iter().flat_map(|other| other.findings));
        }
        first += 1;
    }
}
