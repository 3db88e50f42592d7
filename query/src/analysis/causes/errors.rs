//! Finds errors that have become more frequent, and errors that are new.

use std::collections::HashSet;

use indexmap::IndexMap;

use super::finding::{Finding, Symptom, best_of};
use super::names::Name;
use super::request::{Failure, FailureKind};
use super::rise::{Floor, Marks, Rise, Trials, add_point, among};
use super::scanners;
use super::timeline::{Comparison, Point, REQUESTS_MIN, Timeline};

/// Clients cause some responses of 4xx at any time.
const REJECTIONS: Floor = Floor::of(0.1, 0.02);
/// A record may be lost now and then.
const UNANSWERED: Floor = Floor::of(0.2, 0.02);
/// One error in many logs without ids may be one in each request.
const LOGS_WITHOUT_IDS: Floor = Floor { is_of_failures: true, ..Floor::of(0.0, 0.0) };
const FAILURES: Floor = Floor { is_of_failures: true, ..Floor::RARE };

/// More series than this need more evidence.
const FEW_SERIES: usize = 40;
/// Of an error that the baseline lacks.
const NEW_ERROR_SEVERITY: f64 = 2.0;
/// If the baseline has many errors only once, it lacks many by chance (Good, Biometrika 40 (1953),
/// 237-264). With so many, half of the added severity is left.
const SINGLE_ERRORS_HALF: f64 = 10.0;
/// A baseline counts as if it had so many more of them: without any error, and with some. A
/// service that rejects requests gets bad input, and calls fail now and then in any system. So they
/// get the second too.
const SINGLE_ERRORS_MIN: [f64; 2] = [0.02, 0.5];
/// A rare error is a finding if chance gives at most so many like it.
pub(crate) const RARE_BY_CHANCE_MAX: f64 = 0.25;
/// The errors of one operation stand for those of its service if they are this share of them.
const OF_OPERATION_SHARE: f64 = 0.9;

type ByKey<K, V> = IndexMap<K, V, ahash::RandomState>;

/// The rows of a scope, and those with each symptom.
#[derive(Default)]
struct Outcomes {
    trials: Vec<Point>,
    marks: ByKey<Mark, Vec<Point>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Mark {
    Failure {
        kind: FailureKind,
        group: Name,
        is_harmless: bool,
    },
    /// Any failure that is not harmless, and no warning.
    Any,
    Unanswered,
}

impl Mark {
    fn is_harmless(self) -> bool {
        matches!(self, Mark::Failure { is_harmless: true, .. })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Scope {
    Service,
    Operation(Name),
    /// The calls to a target.
    Calls(Name),
    LogsWithoutIds,
}

/// Tests the marks of the scopes.
struct Tester<'a> {
    timeline: &'a Timeline,
    comparisons: &'a [Comparison],
    series: usize,
    severity_of_new: f64,
}

pub(super) fn findings(timeline: &Timeline, comparisons: &[Comparison]) -> Vec<Finding> {
    let Some(first) = comparisons.first() else { return Vec::new() };
    let outcomes = outcomes(timeline);
    let all = || outcomes.values().flat_map(|of_scope| of_scope.marks.values());
    let singles = all().filter(|marks| among(marks, &first.baseline).len() == 1).count() as f64;
    let surprise = 1.0 / (1.0 + (singles / SINGLE_ERRORS_HALF).powi(2));
    let severity_of_new = 1.0 + (NEW_ERROR_SEVERITY - 1.0) * surprise;
    let tester = Tester { timeline, comparisons, series: all().count(), severity_of_new };
    let mut by_mark: ByKey<(Name, Mark), Vec<Finding>> = ByKey::default();
    let mut findings = Vec::new();
    for (key, Outcomes { trials, marks }) in &outcomes {
        for (mark, marks) in marks.iter().filter(|(mark, _)| **mark != Mark::Any) {
            let found = tester.test(*key, *mark, marks, trials);
            match key.1 {
                Scope::Calls(_) | Scope::LogsWithoutIds => findings.extend(found),
                _ => by_mark.entry((key.0, *mark)).or_default().extend(found),
            }
        }
    }
    findings.extend(by_mark.into_values().flat_map(narrowest));
    // Messages that vary, or are too few each, count together.
    let mut named: HashSet<Point> = findings.iter().flat_map(|it| &it.rise.hurt).copied().collect();
    for of_service in [false, true] {
        let scopes =
            outcomes.iter().filter(|((_, scope), _)| (*scope == Scope::Service) == of_service);
        for (key, Outcomes { trials, marks }) in scopes {
            let others =
                marks.get(&Mark::Any).into_iter().flatten().filter(|it| !named.contains(it));
            let found = tester.test(*key, Mark::Any, &Vec::from_iter(others.copied()), trials);
            named.extend(found.iter().flat_map(|it| &it.rise.hurt));
            findings.extend(found);
        }
    }
    findings.extend(rare(timeline, first, &outcomes, &named));
    scanners::drop_findings(timeline, &mut findings);
    findings
}

/// Of the findings of one error, that of the operation which has nearly all of it, or else that of
/// the service.
fn narrowest(mut findings: Vec<Finding>) -> Vec<Finding> {
    let Some(whole) = findings.iter().position(|it| !it.operation.is_some()) else {
        return findings;
    };
    let whole = findings.remove(whole);
    let least = OF_OPERATION_SHARE * whole.rise.hurt.len() as f64;
    vec![findings.into_iter().find(|it| it.rise.hurt.len() as f64 >= least).unwrap_or(whole)]
}

fn mark_of(failure: &Failure) -> Mark {
    let is_harmless = failure.is_rejection() && !failure.is_fatal;
    Mark::Failure { kind: failure.kind, group: failure.group, is_harmless }
}

fn outcomes(timeline: &Timeline) -> ByKey<(Name, Scope), Outcomes> {
    let mut all: ByKey<_, Outcomes> = ByKey::default();
    for (request, whole) in (0..).zip(&timeline.requests) {
        for (visit, own) in (0..).zip(&whole.visits) {
            let point = Point::of(request, visit);
            let scopes: &[Scope] = match (whole.has_id(), own.operation.is_some()) {
                (false, _) => &[Scope::LogsWithoutIds],
                (true, true) => &[Scope::Service, Scope::Operation(own.operation)],
                (true, false) => &[Scope::Service],
            };
            let calls = (0..).zip(&own.outside_calls);
            let calls =
                calls.map(|(at, it)| (Scope::Calls(it.target), Point { call: Some(at), ..point }));
            for (scope, point) in scopes.iter().map(|scope| (*scope, point)).chain(calls) {
                let outcomes = all.entry((own.service, scope)).or_default();
                add_point(&mut outcomes.trials, point);
                let mut add = |mark| add_point(outcomes.marks.entry(mark).or_default(), point);
                for failure in timeline.failures(&point) {
                    let mark = mark_of(failure);
                    add(mark);
                    if matches!(mark, Mark::Failure { is_harmless: false, .. })
                        && !failure.is_warning()
                    {
                        add(Mark::Any);
                    }
                }
                if own.is_unanswered && !own.has_failed && !whole.is_arriving {
                    add(Mark::Unanswered);
                }
            }
        }
    }
    all
}

impl Tester<'_> {
    fn test(
        &self,
        (service, scope): (Name, Scope),
        mark: Mark,
        points: &[Point],
        trials: &[Point],
    ) -> Option<Finding> {
        let timeline = self.timeline;
        let last = timeline.failures(points.last()?).first();
        let symptom = match mark {
            Mark::Unanswered => Symptom::Unanswered,
            Mark::Failure { kind, group, .. } => Symptom::Errors { kind, group: Some(group) },
            Mark::Any => Symptom::Errors { kind: last?.kind, group: None },
        };
        let floor = match (mark, scope) {
            (Mark::Unanswered, _) => UNANSWERED,
            (Mark::Failure { is_harmless: true, .. }, _) => REJECTIONS,
            (_, Scope::LogsWithoutIds) => LOGS_WITHOUT_IDS,
            _ => FAILURES,
        };
        let of_trials = Marks::new(timeline, points, Trials::Of(trials));
        let in_time = Marks::new(timeline, points, Trials::Time);
        best_of(self.comparisons, |(_, comparison)| {
            let usual_marks = among(points, &comparison.baseline).len();
            let successes = among(trials, &comparison.baseline).len() - usual_marks;
            // Such a service may log nothing but errors, which also grow with its traffic.
            let is_by_time = matches!(mark, Mark::Failure { kind: FailureKind::Logged, .. })
                && matches!(scope, Scope::Service | Scope::LogsWithoutIds)
                && successes < REQUESTS_MIN as usize;
            let (marks, floor) = match is_by_time {
                true => (&in_time, Floor { rise_in_range: 0.0, is_of_failures: false, ..floor }),
                false => (&of_trials, floor),
            };
            let is_new = usual_marks == 0 && matches!(mark, Mark::Failure { .. });
            let severity = if is_new { self.severity_of_new } else { 1.0 };
            let rise = marks.rise(comparison, floor.among(self.series, FEW_SERIES), severity)?;
            let operation = if let Scope::Operation(it) = scope { it } else { Name::NONE };
            Some(Finding::of((service, operation), symptom, marks, rise, severity))
        })
    }
}

/// How many errors chance gives that occur `count` times in the range and never before it. The
/// range has a share of all requests, and the earlier ones have `singles` errors only once.
pub(crate) fn new_errors_by_chance(singles: f64, in_range: f64, count: usize) -> f64 {
    let new_groups = singles * in_range / (1.0 - in_range);
    new_groups * in_range.powf(count as f64 - 1.0)
}

/// The errors that no earlier time has, and no other finding. Systems that have many errors only
/// once also have new ones all the time, so there a new one has to occur several times.
fn rare(
    timeline: &Timeline,
    first: &Comparison,
    outcomes: &ByKey<(Name, Scope), Outcomes>,
    named: &HashSet<Point>,
) -> Vec<Finding> {
    let range = timeline.within(&timeline.periods.range);
    let all = timeline.weight_of(&(0..timeline.requests.len() as u32));
    let in_range = timeline.weight_of(&range) / all;

    let mut known = HashSet::new();
    let mut rejecting = HashSet::new();
    for ((service, _), Outcomes { marks, .. }) in outcomes {
        for (mark, _) in marks.iter().filter(|(_, it)| among(it, &range).len() < it.len()) {
            known.insert(*mark);
            rejecting.extend(mark.is_harmless().then_some(*service));
        }
    }
    let has_failed = known.iter().any(|mark| !mark.is_harmless());
    let is_new = |failure: &&Failure| failure.is_new && !known.contains(&mark_of(failure));
    let mut findings = Vec::new();
    for ((service, scope), Outcomes { trials, marks }) in outcomes {
        let Some(points) = marks.get(&Mark::Any).filter(|_| !matches!(scope, Scope::Operation(_)))
        else {
            continue;
        };
        let new_error = |point: &Point| timeline.failures(point).iter().find(is_new);
        let new = among(points, &first.judged).iter().filter(|it| new_error(it).is_some());
        let hurt = Vec::from_iter(new.filter(|point| !named.contains(point)).copied());
        let Some(failure) = hurt.first().and_then(new_error) else { continue };
        let is_likely =
            has_failed || rejecting.contains(service) || matches!(scope, Scope::Calls(_));
        let singles = timeline.single_errors as f64 + SINGLE_ERRORS_MIN[usize::from(is_likely)];
        let by_chance = new_errors_by_chance(singles, in_range, hurt.len());
        if by_chance <= RARE_BY_CHANCE_MAX {
            let marks = Marks::new(timeline, &hurt, Trials::Of(trials));
            let rise = Rise {
                evidence: -by_chance.max(f64::MIN_POSITIVE).ln(),
                during: marks.share(&(hurt[0].request..first.judged.end)),
                hurt: hurt.clone(),
                began: hurt[0].request,
                baseline: first.baseline.clone(),
                ..Rise::default()
            };
            let symptom = Symptom::Errors { kind: failure.kind, group: Some(failure.group) };
            let finding = Finding::of((*service, Name::NONE), symptom, &marks, rise, 0.0);
            findings.push(Finding { is_rare: true, ..finding });
        }
    }
    findings.sort_by_key(|finding| (finding.needs_others(timeline), finding.rise.began));
    findings
}
