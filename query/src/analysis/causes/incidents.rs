//! Joins the findings of one fault to an *incident*.

use std::collections::BTreeMap;

use super::finding::{Finding, Symptom};
use super::harm::{self, Hurt};
use super::relations::Relations;
use super::rows::Measure;
use super::timeline::Timeline;

/// The highest confidence of an incident with less harm than the first.
const LESSER_CONFIDENCE_MAX: f64 = 0.85;
/// Delays are an incident with this much harm, or if they hit this share of a series.
const DELAYS_HARM_MIN: f64 = 1.0;
const DELAYS_SHARE_MIN: f64 = 0.4;
/// With this evidence, a lesser delay is as certain as a lesser error.
const CLEAR_EVIDENCE: f64 = 150.0;

/// One fault.
#[derive(Debug)]
pub(crate) struct Incident {
    /// Those that are blamed on its culprit, the strongest first. Then those that follow.
    pub(crate) findings: Vec<Finding>,
    /// By the number of the request.
    pub(crate) hurt: BTreeMap<u32, Hurt>,
    /// Its harm in failed requests.
    pub(crate) score: f64,
    pub(crate) confidence: f64,
}

impl Incident {
    /// The findings that are blamed on its culprit.
    pub(crate) fn own(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|it| it.blame.culprit == self.findings[0].blame.culprit)
    }

    /// Whether it is more than delays and skipped steps.
    pub(crate) fn may_explain_errors(&self) -> bool {
        let has_no_error = |finding: &Finding| {
            matches!(finding.symptom, Symptom::Slow { .. } | Symptom::MissingStep { .. })
        };
        !self.findings.iter().all(has_no_error)
    }
}

/// Those with failed requests first, then the most harmful, then those with only rare errors,
/// and those that are less certain than these last.
/// `findings` are ordered by score.
pub(super) fn of(timeline: &Timeline, findings: Vec<Finding>) -> Vec<Incident> {
    let relations = Relations::of(timeline, &findings);
    let all = 0..findings.len();
    let mut origins = Origins(all.clone().collect());
    for at in all.clone().rev() {
        origins.join(at, relations.origin_in_requests(&findings[at]));
    }
    for at in all.clone() {
        origins.join(at, all.clone().filter(|other| relations.is_symptom_of(at, *other)));
    }
    // Only the strongest finding of a fault can make all of it follow from another one.
    for at in all.clone().rev() {
        origins.join(at, all.clone().filter(|other| relations.follows_in_time(at, *other)));
    }
    let mut groups: BTreeMap<usize, Vec<Finding>> = BTreeMap::new();
    let roots = Vec::from_iter(all.map(|at| origins.root(at)));
    let culprits = Vec::from_iter(roots.iter().map(|root| findings[*root].blame.culprit));
    let mut all = Vec::from_iter(findings.into_iter().enumerate());
    all.sort_by_key(|(at, finding)| (finding.blame.culprit != culprits[*at], roots[*at] != *at));
    all.into_iter().for_each(|(at, finding)| groups.entry(roots[at]).or_default().push(finding));

    groups.retain(|_, findings| !findings.iter().all(|it| it.needs_others(timeline)));
    ranked(groups.into_values().map(|findings| incident(timeline, findings)).collect())
}

/// For each finding the one that it has joined, or else itself.
struct Origins(Vec<usize>);

impl Origins {
    fn root(&self, at: usize) -> usize {
        let chain = std::iter::successors(Some(at), |at| Some(self.0[*at]).filter(|it| it != at));
        chain.last().unwrap_or(at)
    }

    /// Lets a finding that has joined none join the first of some that does not lead back to it.
    fn join(&mut self, at: usize, others: impl IntoIterator<Item = usize>) {
        if self.0[at] == at {
            self.0[at] = others.into_iter().find(|other| self.root(*other) != at).unwrap_or(at);
        }
    }
}

fn incident(timeline: &Timeline, mut findings: Vec<Finding>) -> Incident {
    // The number of calls says more than the time that they take.
    let culprit = findings[0].blame.culprit;
    let is_count =
        |it: &Finding| it.measure() == Some(Measure::Calls) && it.blame.culprit == culprit;
    if findings[0].measure() == Some(Measure::Waits)
        && let Some(count) = findings.iter().position(is_count)
    {
        findings.swap(0, count);
    }
    let (hurt, score) = harm::of(timeline, &findings);
    let mut incident = Incident { findings, hurt, score, confidence: 0.0 };
    let first = &incident.findings[0];
    let evidence = incident.own().map(|it| it.rise.evidence).fold(0.0, f64::max);
    incident.confidence = first.confidence(evidence);
    incident
}

fn ranked(mut incidents: Vec<Incident>) -> Vec<Incident> {
    let is_slight = |it: &Finding| {
        matches!(it.symptom, Symptom::Slow { .. }) && it.rise.during.value() < DELAYS_SHARE_MIN
    };
    incidents.retain(|it| it.score >= DELAYS_HARM_MIN || !it.findings.iter().all(is_slight));
    let is_rare = |incident: &Incident| incident.findings.iter().all(|it| it.is_rare);
    // Of rare errors, the first is the likeliest origin. They are in that order.
    let rank = |incident: &Incident| if is_rare(incident) { -1.0 } else { incident.score };
    incidents.sort_by(|one, other| rank(other).total_cmp(&rank(one)));
    // A small delay in all requests must not hide an outage of some.
    let has_failures = |it: &Incident| !is_rare(it) && it.hurt.values().any(|hurt| hurt.is_denied);
    // Neither must a doubtful delay hide a rare error.
    let of_rare = incidents.iter().filter(|it| is_rare(it)).map(|it| it.confidence);
    let rare_confidence = of_rare.fold(0.0, f64::max);
    let is_doubtful = |it: &Incident| !is_rare(it) && it.confidence < rare_confidence;
    incidents.sort_by_cached_key(|it| (!has_failures(it)).then(|| is_doubtful(it)));
    let mut score_max = f64::INFINITY;
    let Some((first_score, first_window)) =
        incidents.first().map(|it| (it.score, it.findings[0].window()))
    else {
        return incidents;
    };
    for incident in &mut incidents {
        incident.score = incident.score.min(score_max);
        score_max = incident.score;
        // A lesser one of the same time may follow from the first in a way that no request shows.
        let Finding { symptom, rise, .. } = &incident.findings[0];
        let window = incident.findings[0].window();
        let is_apart = !first_window.is_empty()
            && !window.is_empty()
            && (window.start >= first_window.end || window.end <= first_window.start);
        if incident.score < first_score && !is_apart {
            let is_own = matches!(
                symptom,
                Symptom::Errors { .. } | Symptom::Slow { measure: Measure::Calls, .. }
            );
            let of_evidence = if is_own { 1.0 } else { rise.evidence / CLEAR_EVIDENCE };
            let share = (incident.score / first_score).sqrt().max(of_evidence).clamp(0.5, 1.0);
            incident.confidence = incident.confidence.min(LESSER_CONFIDENCE_MAX * share);
        }
    }
    incidents
}
