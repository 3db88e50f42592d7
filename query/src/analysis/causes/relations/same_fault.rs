//! Tells the faults of one culprit apart. Its findings are one fault, unless they begin apart, or
//! show different [`Aspect`]s of it in different requests.

use std::collections::HashSet;

use super::Relations;
use super::onset::{self, TOGETHER_NS};
use crate::analysis::causes::finding::{Culprit, Finding, Symptom};
use crate::analysis::causes::names::Name;
use crate::analysis::causes::request::FailureKind;
use crate::analysis::causes::rows::Measure;
use crate::analysis::causes::timeline::Point;

/// A process that ends may fail for so long before its last record.
const ENDING_NS: i64 = 30_000_000_000;
/// An operation with less than this share of the hurt visits of the main one may be hurt by chance.
const OPERATION_SHARE_MIN: f64 = 0.05;

/// What a finding says about a service.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Aspect {
    /// Its work or its calls take longer. A process that pauses or lacks CPU shows both.
    Speed,
    AddedCalls,
    SkippedSteps,
    /// Its own code fails.
    Results,
    /// It falls behind, times out, turns requests away or is gone. Any fault may end in that.
    Capacity,
}

impl Relations<'_> {
    /// Whether a finding is a further symptom of the fault of another one. The stronger of two
    /// stands for their fault, but never a silence for what came before it.
    pub(in crate::analysis::causes) fn is_symptom_of(&self, at: usize, other: usize) -> bool {
        let [one, two] = [at, other].map(|at| &self.findings[at]);
        if one.blame.culprit != two.blame.culprit || self.is_silence_after(two, one) {
            false
        } else if self.is_silence_after(one, two) {
            let is_mild = two.is_rare
                || matches!(self.aspect(two), Aspect::AddedCalls | Aspect::SkippedSteps);
            !is_mild && self.is_during(one, two) && !self.is_general(one)
        } else {
            other < at
                && !self.begin_apart(one, two)
                && (self.share_requests(at, other) || self.have_like_symptoms(one, two))
        }
    }

    fn is_silence_after(&self, silence: &Finding, other: &Finding) -> bool {
        silence.is_silence() && self.began(silence).since(self.began(other)) > ENDING_NS
    }

    /// Whether the records of the other services end with a silence too.
    fn is_general(&self, silence: &Finding) -> bool {
        let last = self.timeline.requests.last();
        let silences = self.findings.iter().filter(|finding| finding.is_silence()).count();
        self.are_many_silent()
            || silences > 1
                && last.is_some_and(|last| last.time.since(self.began(silence)) <= ENDING_NS)
    }

    /// Whether the later of two findings is a new fault, whichever requests it hurts.
    fn begin_apart(&self, one: &Finding, two: &Finding) -> bool {
        let [_, later] = in_order(one, two);
        !have_one_source(one, two)
            && self.aspect(later) != Aspect::Capacity
            && onset::is_apart(self.timeline, one, two, TOGETHER_NS)
    }

    /// Whether two findings have half of the requests of the smaller one in common.
    fn share_requests(&self, at: usize, other: usize) -> bool {
        let [one, two] = [at, other].map(|at| &self.findings[at].rise.hurt);
        let is_shared =
            |point: &&Point| self.by_request[&point.request].iter().any(|it| it.1 == other);
        let shared = one.iter().filter(is_shared).count();
        shared > 0 && 2 * shared >= one.len().min(two.len())
    }

    /// Whether one fault usually has two symptoms in different requests.
    fn have_like_symptoms(&self, one: &Finding, two: &Finding) -> bool {
        let is_together = onset::is_together(self.timeline, one, two);
        let [earlier, later] = in_order(one, two);
        let aspects = [earlier, later].map(|finding| self.aspect(finding));
        let is_work = |finding: &Finding| finding.measure() == Some(Measure::OwnTime);
        match (one.symptom, two.symptom) {
            _ if !self.is_during(one, two) && !self.is_during(two, one) => false,
            _ if have_one_source(one, two) => true,
            (Symptom::Errors { group: Some(_), .. }, Symptom::Errors { group: Some(_), .. }) => {
                let [first, second] =
                    [one, two].map(|it| it.statement(self.timeline).unwrap_or_default());
                self.waits(one) && self.waits(two)
                    || one.is_on_the_way() && two.is_on_the_way()
                    || self.timeline.names.are_alike(first, second)
                    || self.share_operation(one, two)
                        && is_together
                        && one.blame.instance == two.blame.instance
            }
            (Symptom::Errors { .. }, Symptom::Slow { .. })
            | (Symptom::Slow { .. }, Symptom::Errors { .. }) => {
                let is_exhausted =
                    self.turns_away(one) || self.turns_away(two) || !is_together && earlier.grows();
                self.waits(one) && self.waits(two) || is_exhausted && self.share_operation(one, two)
            }
            _ if aspects == [Aspect::Speed; 2] => {
                is_work(one) == is_work(two)
                    || one.service != two.service
                    || self.share_operation(one, two)
            }
            _ => aspects[0] == aspects[1] || aspects.contains(&Aspect::Capacity),
        }
    }

    fn aspect(&self, finding: &Finding) -> Aspect {
        match finding.symptom {
            _ if finding.adds_calls() => Aspect::AddedCalls,
            Symptom::Slow { measure: Measure::Queue(_), .. } => Aspect::Capacity,
            Symptom::Slow { .. } => Aspect::Speed,
            Symptom::MissingStep { callee, .. } if callee != finding.blame.culprit.name() => {
                Aspect::SkippedSteps
            }
            Symptom::Errors { .. } if !self.waits(finding) && !self.turns_away(finding) => {
                Aspect::Results
            }
            _ => Aspect::Capacity,
        }
    }

    /// Whether the errors of a finding are requests that a service has not taken on.
    fn turns_away(&self, finding: &Finding) -> bool {
        finding.failure(self.timeline).is_some_and(|failure| {
            failure.kind == FailureKind::OfCaller || failure.code.is_some_and(|code| code > 500)
        })
    }

    /// Whether the hurt visits of two findings may have an operation in common.
    fn share_operation(&self, one: &Finding, other: &Finding) -> bool {
        let [one, other] = [one, other].map(|finding| {
            let visits = finding.rise.hurt.iter().map(|point| self.timeline.visit(point));
            let mut all = Vec::from_iter(visits.map(|visit| visit.operation));
            all.sort_unstable();
            let groups = || all.chunk_by(PartialEq::eq);
            let most = groups().map(<[Name]>::len).max().unwrap_or(0);
            let frequent =
                groups().filter(|it| it.len() as f64 >= OPERATION_SHARE_MIN * most as f64);
            HashSet::<Name>::from_iter(frequent.map(|it| it[0]))
        });
        !one.is_disjoint(&other) || one.contains(&Name::NONE) || other.contains(&Name::NONE)
    }
}

/// Whether two findings are blamed on what is repaired as a whole: a target, a zone, an instance,
/// a load or a release.
fn have_one_source(one: &Finding, two: &Finding) -> bool {
    !matches!(one.blame.culprit, Culprit::Service(_))
        || one.blame.load.is_some() && two.blame.load.is_some()
        || one.blame.instance.is_some() && one.blame.instance == two.blame.instance
        || one.blame.version.is_some() && one.blame.version == two.blame.version
}

fn in_order<'f>(one: &'f Finding, two: &'f Finding) -> [&'f Finding; 2] {
    if one.rise.began <= two.rise.began { [one, two] } else { [two, one] }
}
