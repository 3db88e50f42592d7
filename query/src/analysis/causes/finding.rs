//! Defines what the tests of the series find, and who is blamed for it.

use indexmap::IndexMap;
use needle_storage::model::UnixNanos;

use super::names::Name;
use super::request::{Failure, FailureKind, Step};
use super::rise::{Marks, Rise, among};
use super::rows::{CallKey, Measure, percentile};
use super::shown::{Party, ShownRows};
use super::timeline::{Comparison, Point, Timeline};

/// So many requests without the symptom are enough to compare fields.
const SPARED_MIN: usize = 20;
/// The probability of a culprit that no row names, such as a service that has fallen silent.
const INFERRED_PROBABILITY: f64 = 0.8;
/// A rare error is an incident by itself with this evidence. Chance gives it in 3 % of quiet times.
const RARE_EVIDENCE_MIN: f64 = 3.5;
/// The highest confidence of a finding, and of a rare error.
const CONFIDENCE_MAX: f64 = 0.97;
const RARE_CONFIDENCE_MAX: f64 = 0.7;
/// With this evidence, two of three findings are no chance.
const EVIDENCE_SCALE: f64 = 10.0;
/// A delay grows if the last quarter of its requests loses so many times as much as the first.
const GROWTH_FACTOR: f64 = 1.5;

/// One thing that has changed, as one service has recorded it.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(crate) service: Name,
    pub(crate) operation: Name,
    pub(crate) symptom: Symptom,
    pub(crate) rise: Rise,
    /// The evidence, weighted by how bad the symptom is.
    pub(crate) score: f64,
    /// Whether it is a new error that is too rare for a rise of a share.
    pub(crate) is_rare: bool,
    /// Requests without the symptom: of the same time if there are enough, else of the baseline.
    pub(crate) spared: Vec<Point>,
    /// Those of the baseline.
    pub(crate) earlier: Vec<Point>,
    pub(crate) shown: ShownRows,
    pub(crate) blame: Blame,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Symptom {
    /// A measure is above a limit. `usual` and `now` are medians. The value of a hurt point is its
    /// lost time.
    Slow { measure: Measure, level: Level, limit: i64, usual: i64, now: i64 },
    /// Without a group, different errors have risen together.
    Errors { kind: FailureKind, group: Option<Name> },
    /// Calls to the service leave no record in it.
    Unanswered,
    /// Visits lack a step that they always had `beside` another one. It may be a `callee`, which
    /// they may still call, or the call or the message to one.
    MissingStep {
        step: Step,
        beside: Step,
        callee: Name,
        after_callee: Name,
        is_unanswered: bool,
        is_message: bool,
    },
    /// The service has sent nothing for so long after its `last` record, or only records that do
    /// not match the query.
    Silent { last: UnixNanos, for_ns: i64, has_other_records: bool },
    /// The service gets so many times its usual requests.
    Surge { factor: f64 },
}

/// How far a value is above the usual ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Level {
    /// Clearly above the median.
    Shifted,
    Outlier,
    /// Several times an outlier, and so many times that.
    Far(i64),
}

/// What can be at fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Culprit {
    Service(Name),
    /// A database, a cache, a queue, a model or a partner.
    Target(Name),
    /// The product behind several queues.
    Broker(Name),
    Zone(Name),
    Machine(Name),
    Customer(Name),
}

impl Culprit {
    pub(crate) fn is_place(self) -> bool {
        matches!(self, Culprit::Zone(_) | Culprit::Machine(_))
    }

    pub(crate) fn name(self) -> Name {
        match self {
            Culprit::Service(name)
            | Culprit::Target(name)
            | Culprit::Broker(name)
            | Culprit::Zone(name)
            | Culprit::Machine(name)
            | Culprit::Customer(name) => name,
        }
    }
}

/// Who is at fault for a finding.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Blame {
    pub(crate) culprit: Culprit,
    /// The only version of a service with the fault, or the one that it began with.
    pub(crate) version: Name,
    /// Its only instance with the fault.
    pub(crate) instance: Name,
    /// The culprit sends so many times its usual requests or calls. It is infinite for a new one.
    pub(crate) load: Option<f64>,
    /// That it is the culprit, if the finding is true.
    pub(crate) probability: f64,
    /// Another culprit that explains the same rows nearly as well.
    pub(crate) rival: Option<Culprit>,
}

impl Blame {
    pub(crate) fn inferred(culprit: Culprit) -> Blame {
        Blame {
            culprit,
            version: Name::NONE,
            instance: Name::NONE,
            load: None,
            probability: INFERRED_PROBABILITY,
            rival: None,
        }
    }
}

impl Finding {
    /// A finding that is blamed on its own service.
    pub(crate) fn new(service: Name, symptom: Symptom, rise: Rise, score: f64) -> Finding {
        Finding {
            service,
            operation: Name::NONE,
            symptom,
            rise,
            score,
            is_rare: false,
            spared: Vec::new(),
            earlier: Vec::new(),
            shown: ShownRows::default(),
            blame: Blame::inferred(Culprit::Service(service)),
        }
    }

    /// The finding of a rise among some marks.
    pub(crate) fn of(
        (service, operation): (Name, Name),
        symptom: Symptom,
        marks: &Marks<'_>,
        rise: Rise,
        severity: f64,
    ) -> Finding {
        let spared_among = |requests| -> Vec<Point> {
            let has_mark =
                |it: &Point| !among(marks.marks, &(it.request..it.request + 1)).is_empty();
            let trials = among(marks.trial_points(), &requests);
            trials.iter().copied().filter(|it| !has_mark(it)).collect()
        };
        let last = rise.hurt.last().map_or(0, |last| last.request);
        let mut spared = spared_among(rise.began..last);
        let earlier = spared_among(rise.baseline.clone());
        if spared.len() < SPARED_MIN.max(rise.hurt.len() / 4) {
            spared = earlier.clone();
        }
        let score = rise.evidence * severity;
        let shown = ShownRows::of(marks, &rise);
        Finding { operation, spared, earlier, shown, ..Finding::new(service, symptom, rise, score) }
    }

    /// Whether its rows are the ways of calls between two services.
    pub(crate) fn is_on_the_way(&self) -> bool {
        matches!(
            self.symptom,
            Symptom::Slow { measure: Measure::Gap(_), .. }
                | Symptom::Errors { kind: FailureKind::OfCaller, .. }
                | Symptom::Unanswered
        )
    }

    /// Shows only the rows of its culprit, if that is a caller, a zone, a machine or a customer.
    pub(super) fn show_culprit(&mut self, timeline: &Timeline) {
        let party = match self.blame.culprit {
            _ if self.blame.load.is_some() => return,
            Culprit::Service(name) if name != self.service && self.failure(timeline).is_some() => {
                Party::Caller(name)
            }
            Culprit::Zone(name) => Party::Zone(name),
            Culprit::Machine(name) => Party::Machine(name),
            Culprit::Customer(name) => Party::Customer(name),
            _ => return,
        };
        let is_on_the_way = self.is_on_the_way();
        self.shown.narrow(timeline, party, is_on_the_way);
    }

    /// Its error at a point.
    pub(crate) fn failure_at<'t>(
        &self,
        timeline: &'t Timeline,
        point: &Point,
    ) -> Option<&'t Failure> {
        let Symptom::Errors { kind, group } = self.symptom else { return None };
        let is_it = |it: &&Failure| it.kind == kind && group.is_none_or(|own| it.group == own);
        timeline.failures(point).iter().find(is_it)
    }

    /// The first words of its errors, if they are of one group.
    pub(crate) fn statement(&self, timeline: &Timeline) -> Option<Name> {
        let has_group = matches!(self.symptom, Symptom::Errors { group: Some(_), .. });
        self.failure(timeline).filter(|_| has_group).map(|failure| failure.statement)
    }

    /// Whether its visits have called a service in the baseline.
    pub(crate) fn usually_calls(&self, timeline: &Timeline, callee: Name) -> bool {
        self.earlier.iter().any(|point| timeline.visit(point).steps.contains(&Step::Callee(callee)))
    }

    /// The operation of its hurt visits, if they all have the same.
    pub(crate) fn only_operation(&self, timeline: &Timeline) -> Option<Name> {
        let mut all = self.rise.hurt.iter().map(|point| timeline.visit(point).operation);
        all.next().filter(|first| first.is_some() && all.all(|other| other == *first))
    }

    pub(crate) fn is_warning(&self, timeline: &Timeline) -> bool {
        self.failure(timeline).is_some_and(Failure::is_warning)
    }

    /// Whether it is no incident by itself. Clients warn and try again in each rolling release.
    pub(crate) fn needs_others(&self, timeline: &Timeline) -> bool {
        self.is_warning(timeline) || self.is_rare && self.rise.evidence < RARE_EVIDENCE_MIN
    }

    /// The probability that it is no chance and has the right culprit, with this evidence.
    pub(crate) fn confidence(&self, evidence: f64) -> f64 {
        let (most, scale) = if self.is_rare {
            (RARE_CONFIDENCE_MAX, 3.0)
        } else {
            (CONFIDENCE_MAX, EVIDENCE_SCALE)
        };
        most * (1.0 - (-evidence / scale).exp()) * self.blame.probability
    }

    pub(crate) fn is_silence(&self) -> bool {
        matches!(self.symptom, Symptom::Silent { .. })
    }

    /// Whether its visits make more calls, or new slow ones.
    pub(crate) fn adds_calls(&self) -> bool {
        matches!(self.measure(), Some(Measure::Calls | Measure::Waits))
    }

    /// Whether its limit lies among the delays, so that it lacks the shorter ones.
    pub(crate) fn is_cut(&self) -> bool {
        matches!(self.symptom, Symptom::Slow { limit, now, .. } if limit > now / 2)
    }

    /// Whether it is a delay that gets longer, as with a leak.
    pub(crate) fn grows(&self) -> bool {
        let hurt = &self.rise.hurt;
        let quarter = hurt.len().div_ceil(4);
        let lost_ns = |points: &[Point]| {
            percentile(&mut Vec::from_iter(points.iter().map(|point| point.value)), 0.5) as f64
        };
        self.measure().is_some()
            && lost_ns(&hurt[hurt.len() - quarter..]) > GROWTH_FACTOR * lost_ns(&hurt[..quarter])
    }

    /// What it has measured, if it is a delay.
    pub(crate) fn measure(&self) -> Option<Measure> {
        if let Symptom::Slow { measure, .. } = self.symptom { Some(measure) } else { None }
    }

    /// Its error in the last hurt request that has it.
    pub(crate) fn failure<'t>(&self, timeline: &'t Timeline) -> Option<&'t Failure> {
        self.rise.hurt.iter().rev().find_map(|point| self.failure_at(timeline, point))
    }

    /// The address that most of its failed visits name for a call without a span.
    pub(crate) fn address(&self, timeline: &Timeline) -> Option<Name> {
        let address_of = |point: &Point| {
            let visit = point.call.is_none().then_some(timeline.visit(point))?;
            visit.failed_address(&timeline.names).filter(|it| timeline.uses(visit, *it))
        };
        self.failure(timeline).and_then(|_| majority(self.rise.hurt.iter().map(address_of)))
    }

    /// The call for which its hurt visits wait most, compared with the earlier ones.
    pub(crate) fn added_call(&self, timeline: &Timeline) -> Option<CallKey> {
        let mut added: IndexMap<CallKey, f64, ahash::RandomState> = IndexMap::default();
        for (points, sign) in [(&self.rise.hurt, 1.0), (&self.earlier, -1.0)] {
            for point in points {
                let calls =
                    timeline.request(point).calls().filter(|it| it.0 == point.visit as usize);
                for (.., call) in calls {
                    let mean_ns = call.duration_ns as f64 / points.len() as f64;
                    *added.entry(CallKey::of(call)).or_default() += sign * mean_ns;
                }
            }
        }
        let most = added.into_iter().max_by(|one, other| one.1.total_cmp(&other.1));
        most.filter(|(_, added_ns)| *added_ns > 0.0).map(|(call, _)| call)
    }

    /// The first log of a service without spans that most hurt visits have, and no earlier one.
    pub(crate) fn added_log(&self, timeline: &Timeline) -> Option<Name> {
        let count = |points: &[Point], step: &Step| {
            points.iter().filter(|point| timeline.visit(point).steps.contains(step)).count()
        };
        let hurt = &self.rise.hurt;
        let example = timeline.visit(hurt.get(hurt.len() / 2)?);
        example.steps.iter().filter(|_| !example.is_span).find_map(|step| {
            let Step::Log(log) = *step else { return None };
            (2 * count(hurt, step) > hurt.len() && count(&self.earlier, step) == 0).then_some(log)
        })
    }

    /// The requests from its first hurt one to its last.
    pub(crate) fn window(&self) -> std::ops::Range<u32> {
        let ends = self.rise.hurt.first().zip(self.rise.hurt.last());
        ends.map_or(0..0, |(first, last)| first.request..last.request + 1)
    }

    /// Whether its [window](Self::window) and that of another one overlap.
    pub(crate) fn is_simultaneous(&self, other: &Finding) -> bool {
        self.window().start < other.window().end && other.window().start < self.window().end
    }

    /// How many requests it has hurt.
    pub(crate) fn added(&self) -> f64 {
        self.rise.during.marks * self.rise.added_share()
    }
}

/// The finding with the newest baseline, unless that baseline has the trouble too: then an older
/// one shows clearly more of it.
pub(crate) fn best_of(
    comparisons: &[Comparison],
    test: impl FnMut((usize, &Comparison)) -> Option<Finding>,
) -> Option<Finding> {
    let found = comparisons.iter().enumerate().filter_map(test);
    found.reduce(|newer, older| if older.added() > 1.25 * newer.added() { older } else { newer })
}

/// The name that more than half of some rows have.
pub(super) fn majority(names: impl Iterator<Item = Option<Name>>) -> Option<Name> {
    let mut names = Vec::from_iter(names);
    names.sort_unstable();
    names.chunk_by(PartialEq::eq).find(|same| 2 * same.len() > names.len())?[0]
}
