//! Tells which findings belong to one fault.
//!
//! A finding may only *follow* from one with another culprit. [`same_fault`] joins the findings of
//! one culprit.

mod onset;
mod same_fault;

use std::collections::{BTreeMap, HashMap};

use needle_storage::model::UnixNanos;

use self::onset::TOGETHER_NS;
use super::finding::{Blame, Culprit, Finding, Symptom};
use super::request::{Failure, Step};
use super::rows::{Measure, percentile};
use super::timeline::{Point, Timeline};
use crate::analysis::error_text;

/// A finding follows from others that explain this share of its requests.
const EXPLAINED_SHARE: f64 = 0.6;
/// A delay can fill the pools of its callers with this share of their requests and of their delay.
const FILLING_SHARE: f64 = 0.25;
/// So many services that fall silent together are one incident, such as a collector or a network.
const SILENT_TOGETHER_MIN: usize = 3;
/// A rare error in fewer requests is a part of any incident of its time.
const RARE_APART_MIN: usize = 3;
/// The users of one system notice its fault within about this time of each other.
const USUAL_TIMEOUT_NS: i64 = 30_000_000_000;
/// The slowest piece of a request has lost so many times the time of a piece that follows from it.
const SLOWEST_FACTOR: i64 = 3;
/// The usual outliers of a callee delay less than this share of the requests with added calls.
const OUTLIERS_SHARE_MAX: f64 = 0.75;

pub(super) struct Relations<'a> {
    timeline: &'a Timeline,
    findings: &'a [Finding],
    /// The hurt points of each request, each with the number of its finding.
    by_request: HashMap<u32, Vec<(Point, usize)>, ahash::RandomState>,
}

impl<'a> Relations<'a> {
    pub(super) fn of(timeline: &'a Timeline, findings: &'a [Finding]) -> Relations<'a> {
        let mut by_request: HashMap<_, Vec<_>, _> = HashMap::default();
        for (at, finding) in findings.iter().enumerate() {
            for point in &finding.rise.hurt {
                by_request.entry(point.request).or_default().push((*point, at));
            }
        }
        Relations { timeline, findings, by_request }
    }

    /// The finding that explains most requests of one, if others explain enough of them.
    pub(super) fn origin_in_requests(&self, finding: &Finding) -> Option<usize> {
        let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
        let mut explained = 0;
        for point in &finding.rise.hurt {
            let mut is_explained = false;
            for (other, at) in &self.by_request[&point.request] {
                let origin = &self.findings[*at];
                if origin.blame.culprit != finding.blame.culprit
                    && self.follows((finding, point), (origin, other))
                {
                    *counts.entry(*at).or_default() += 1;
                    is_explained = true;
                }
            }
            explained += usize::from(is_explained);
        }
        let (origin, _) = counts.into_iter().rev().max_by_key(|(_, count)| *count)?;
        (explained as f64 >= EXPLAINED_SHARE * finding.rise.hurt.len() as f64).then_some(origin)
    }

    /// Whether a bad row may follow from another one of its request.
    fn follows(
        &self,
        (finding, point): (&Finding, &Point),
        (origin, other): (&Finding, &Point),
    ) -> bool {
        let request = self.timeline.request(point);
        let is_within =
            point.call.is_none() && request.above(other.visit).any(|it| it == point.visit);
        let is_below = is_within && (other.visit != point.visit || other.call.is_some());
        match (finding.symptom, origin.symptom) {
            // Without spans the tree is only inferred, so a request counts for its first error.
            (Symptom::Errors { .. }, Symptom::Errors { .. })
                if !is_below && !request.is_traced() && !origin.is_rare =>
            {
                let time = |it: &Point| self.timeline.failures(it).first().map(|it| it.record.1);
                let is_above = request.above(point.visit).any(|it| it == other.visit);
                !is_above && time(other) < time(point)
            }
            // A caller passes a failure on, or waits and retries.
            (
                Symptom::Errors { .. }
                | Symptom::Slow {
                    measure: Measure::OwnTime | Measure::Calls | Measure::Waits, ..
                },
                Symptom::Errors { .. } | Symptom::Unanswered,
            ) => is_below && (!origin.is_rare || finding.is_rare),
            // Errors in slow requests are a fault of their own, unless they are timeouts.
            (Symptom::Errors { .. }, Symptom::Slow { .. }) => {
                is_within && self.timeline.failures(point).iter().any(|it| it.is_overload)
            }
            (Symptom::MissingStep { .. } | Symptom::Unanswered, Symptom::Errors { .. }) => true,
            (Symptom::MissingStep { .. }, Symptom::MissingStep { .. }) => is_below,
            // More calls meet more of the usual outliers of their callee.
            (Symptom::Slow { .. }, _) if origin.adds_calls() => {
                request.above(point.visit).any(|it| it == other.visit)
                    && finding.added() < OUTLIERS_SHARE_MAX * origin.added()
                    && point.value / 2 <= other.value
            }
            // A slow request counts for its slowest piece.
            (Symptom::Slow { .. }, Symptom::Slow { .. }) => {
                point.value.saturating_mul(SLOWEST_FACTOR) <= other.value
            }
            _ => false,
        }
    }

    /// Whether a finding may follow from another one of its time, in other requests.
    pub(super) fn follows_in_time(&self, at: usize, other: usize) -> bool {
        let finding = &self.findings[at];
        let origin = &self.findings[other];
        let timeline = self.timeline;
        let is_during = self.is_during(finding, origin);
        let is_together = onset::is_together(self.timeline, finding, origin);
        let has_ids =
            |it: &Finding| it.rise.hurt.first().is_none_or(|it| timeline.request(it).has_id());
        let is_error = |it: &Finding| matches!(it.symptom, Symptom::Errors { .. });
        match finding.symptom {
            _ if !is_during || origin.blame.culprit == finding.blame.culprit => false,
            Symptom::Silent { .. } => is_together && self.explains_silence(at, other),
            _ if finding.is_rare => {
                // A delay that may be chance does not explain a new error.
                let confidence = |it: &Finding| it.confidence(it.rise.evidence);
                let is_doubtful = origin.measure().is_some()
                    && !finding.needs_others(timeline)
                    && confidence(origin) < confidence(finding);
                (!origin.is_rare || other < at)
                    && !is_doubtful
                    && (finding.rise.hurt.len() < RARE_APART_MIN || !has_ids(finding))
            }
            _ if origin.is_rare => false,
            _ if is_together && self.may_be_of_hidden_call(at, other) => true,
            // Nothing tells where logs without ids belong, so the first error is the origin.
            _ if !has_ids(finding) => {
                is_together
                    && is_error(finding)
                    && !finding.blame.culprit.is_place()
                    && !(0..self.findings.len()).any(|user| self.is_target_of(at, user))
                    && match has_ids(origin) || origin.blame.culprit.is_place() {
                        true => self.may_depend_on(finding, origin),
                        false => is_error(origin) && origin.rise.began < finding.rise.began,
                    }
            }
            Symptom::MissingStep { step: Step::Callee(callee), .. }
                if origin.blame.culprit == Culprit::Service(callee) =>
            {
                true
            }
            // A client whose calls fail opens new connections, tries again, and leaves work undone.
            Symptom::Slow { .. } | Symptom::MissingStep { .. }
                if is_error(origin) && origin.service == finding.service =>
            {
                is_together && other < at
            }
            _ if !self.waits(finding) => false,
            _ => origin.blame.load.is_some() || is_together && self.shares_delay(finding, origin),
        }
    }

    /// Whether a finding names the target that another one may be due to.
    fn is_target_of(&self, at: usize, user: usize) -> bool {
        matches!(self.findings[at].blame.culprit, Culprit::Target(_))
            && self.may_be_of_hidden_call(user, at)
    }

    /// Whether errors without ids may be due to an origin. Anybody may use a target. Of a service
    /// or a place they need a sign: they name it or a call, or their service is in its requests.
    fn may_depend_on(&self, finding: &Finding, origin: &Finding) -> bool {
        let culprit = origin.blame.culprit;
        let timeline = self.timeline;
        let is_of_call = |failure: &Failure| {
            let text = timeline.names.text(failure.statement).to_lowercase();
            failure.is_overload
                || failure.code.is_some()
                || error_text::mentions_call(&text)
                || text.contains(&timeline.names.text(culprit.name()).to_lowercase())
        };
        let mut visits = origin.spared.iter().flat_map(|point| &timeline.request(point).visits);
        match culprit {
            _ if finding.failure(timeline).is_some_and(is_of_call) => true,
            Culprit::Service(_) => visits.any(|it| it.service == finding.service),
            _ if culprit.is_place() => !self.has_places(finding),
            _ => true,
        }
    }

    /// Whether the records of a finding name their zone or machine, so that it could be confined.
    fn has_places(&self, finding: &Finding) -> bool {
        let mut processes = finding.rise.hurt.iter().map(|it| self.timeline.visit(it).process);
        processes.any(|process| process.zone.or(process.machine).is_some())
    }

    /// Whether a service that only logs may use the system that is behind an origin. Its logs do
    /// not show its calls, and each client words a failed call in its own way. So the evidence is
    /// that both begin together.
    fn may_be_of_hidden_call(&self, at: usize, other: usize) -> bool {
        let timeline = self.timeline;
        let finding = &self.findings[at];
        let origin = &self.findings[other];
        let is_of_own_logs = |it: &Finding| {
            let Blame { culprit, version, instance, .. } = it.blame;
            culprit == Culprit::Service(it.service)
                && !version.or(instance).is_some()
                && it.rise.hurt.iter().all(|point| !timeline.visit(point).is_span)
        };
        // A service that does not answer is the fault itself, unless it reports the origin.
        if !is_of_own_logs(finding) || finding.is_on_the_way() && finding.service != origin.service
        {
            return false;
        }

        // A target is a shared system. So is a callee that does not answer or is slow. The duration
        // that a callee logs lacks the time for which it has let a call wait.
        let begins_with_it = !onset::is_apart(timeline, finding, origin, USUAL_TIMEOUT_NS);
        let is_backlog = matches!(finding.measure(), Some(Measure::Queue(_)));
        let is_slow = origin.measure().is_some() && (is_backlog || other < at);
        let callee = origin.blame.culprit.name();
        let has_not_answered = match callee == origin.service {
            true => origin.is_on_the_way() || is_slow,
            false => origin.measure().is_none() && origin.usually_calls(timeline, callee),
        };
        let is_of_callee = has_not_answered && finding.usually_calls(timeline, callee);
        if is_of_callee || matches!(origin.blame.culprit, Culprit::Target(_)) {
            return begins_with_it && (origin.measure().is_none() || self.waits(finding));
        }

        // No record names the system, so the stronger finding stands for it.
        let [error, of_origin] =
            [finding, origin].map(|it| it.failure(timeline).filter(|failure| failure.has_text));
        let quotes = |one: &Failure, other: &Failure| {
            timeline.names.are_alike(one.reason.or(one.statement), other.statement)
        };
        let is_same = |(one, other)| quotes(one, other) || quotes(other, one);
        let is_alike = begins_with_it && self.waits(finding) && self.waits(origin)
            || error.zip(of_origin).is_some_and(is_same);
        let is_own_error = is_of_own_logs(origin) && !origin.is_on_the_way() && of_origin.is_some();
        other < at && is_own_error && is_alike
    }

    fn are_many_silent(&self) -> bool {
        self.findings.iter().filter(|it| it.is_silence()).count() >= SILENT_TOGETHER_MIN
    }

    fn began(&self, finding: &Finding) -> UnixNanos {
        self.timeline.time(finding.rise.began)
    }

    /// Whether a finding begins about while another one lasts.
    fn is_during(&self, finding: &Finding, other: &Finding) -> bool {
        let last = if other.is_rare {
            other.rise.hurt.last().map(|it| it.request)
        } else {
            other.rise.ended
        };
        let end = last.map_or(self.timeline.periods.range.end, |last| self.timeline.time(last));
        self.began(other).since(self.began(finding)) <= TOGETHER_NS
            && self.began(finding).since(end) <= TOGETHER_NS
    }

    /// Whether a finding is a delay or a timeout.
    fn waits(&self, finding: &Finding) -> bool {
        matches!(finding.symptom, Symptom::Slow { .. })
            || finding.failure(self.timeline).is_some_and(|failure| failure.is_overload)
    }

    /// Whether a delay spreads from an origin to a finding. A slow callee fills the pools and the
    /// queues of its callers. A service without spare time measures its calls as a little slower.
    fn shares_delay(&self, finding: &Finding, origin: &Finding) -> bool {
        let lost_ns = |it: &Finding| {
            let mut values = Vec::from_iter(it.rise.hurt.iter().map(|point| point.value));
            percentile(&mut values, 0.5) as f64
        };
        let is_error = |it: &Finding| matches!(it.symptom, Symptom::Errors { .. });
        let is_queue = matches!(finding.symptom, Symptom::Slow { measure: Measure::Queue(_), .. });
        // A consumer also falls behind if it retries.
        if !(self.waits(origin) || is_queue && is_error(origin)) {
            return false;
        }
        if self.is_called_by(origin, finding.blame.culprit) {
            let is_on_the_way =
                matches!(finding.symptom, Symptom::Slow { measure: Measure::Gap(_), .. });
            let is_long = is_error(origin) || lost_ns(origin) >= FILLING_SHARE * lost_ns(finding);
            is_queue
                || !is_on_the_way
                    && is_long
                    && !self.is_work_apart(finding, origin)
                    && origin.added() >= FILLING_SHARE * finding.added()
        } else {
            let is_short = !is_error(finding) && lost_ns(finding) < FILLING_SHARE * lost_ns(origin);
            is_short && self.is_called_by(finding, origin.blame.culprit)
        }
    }

    /// Whether the own work of a service is slow only in other requests than those of an origin.
    /// A full pool would also delay the requests that have filled it.
    fn is_work_apart(&self, finding: &Finding, origin: &Finding) -> bool {
        let beside = origin.rise.hurt.iter().flat_map(|point| &self.by_request[&point.request]);
        let mut culprits = beside.map(|(_, at)| self.findings[*at].blame.culprit);
        finding.measure() == Some(Measure::OwnTime)
            && finding.rise.hurt.iter().all(|point| self.timeline.visit(point).is_span)
            && culprits.all(|culprit| culprit != finding.blame.culprit)
    }

    /// Whether a service waits for many bad rows of a finding.
    fn is_called_by(&self, finding: &Finding, caller: Culprit) -> bool {
        let waits = |point: &&Point| {
            let request = self.timeline.request(point);
            let above = request.above(point.visit).skip(usize::from(point.call.is_none()));
            above
                .map(|at| request.visits[at as usize].service)
                .any(|it| Culprit::Service(it) == caller)
        };
        let hurt = &finding.rise.hurt;
        !hurt.is_empty()
            && hurt.iter().filter(waits).count() as f64
                >= (1.0 - EXPLAINED_SHARE) * hurt.len() as f64
    }

    /// A service is silent because of a fault of its time, unless it is blamed for failed calls.
    /// It is also silent because its callers are, or together with several others.
    fn explains_silence(&self, at: usize, other: usize) -> bool {
        let timeline = self.timeline;
        let silence = &self.findings[at];
        let origin = &self.findings[other];
        match origin.symptom {
            Symptom::Silent { .. } => {
                let calls = |caller: &Finding, callee: &Finding| {
                    let is_called = |point: &&Point| {
                        let request = timeline.request(point);
                        let mut above = request.above(point.visit);
                        above.any(|it| request.visits[it as usize].service == caller.service)
                    };
                    let called = callee.spared.iter().filter(is_called).count();
                    called as f64 >= EXPLAINED_SHARE * callee.spared.len() as f64
                };
                calls(origin, silence)
                    || self.are_many_silent() && other < at && !calls(silence, origin)
            }
            Symptom::MissingStep { is_message, callee, .. } => {
                is_message && (callee == silence.service || !callee.is_some())
            }
            Symptom::Errors { .. } => {
                let is_blamed = |it: &Finding| {
                    it.blame.culprit == silence.blame.culprit
                        && !it.rise.hurt.is_empty()
                        && !matches!(it.symptom, Symptom::MissingStep { .. })
                };
                // Each of its callers may have a part of the errors.
                let fails_before = |it: &Finding| {
                    it.failure(timeline).is_some() && it.usually_calls(timeline, silence.service)
                };
                let of_origin = self.findings.iter().filter(|it| {
                    it.blame.culprit == origin.blame.culprit
                        || fails_before(origin) && fails_before(it)
                });
                of_origin.map(Finding::added).sum::<f64>() >= silence.rise.during.marks / 2.0
                    && !self.findings.iter().any(is_blamed)
            }
            _ => false,
        }
    }
}
