//! Finds errors that have become more frequent: by statement, and all of a service together.

use std::collections::HashMap;

use super::finding::{Finding, Symptom, best_of};
use super::names::Name;
use super::request::FailureKind;
use super::rise::{Floor, Marks, Trials, add_point, among};
use super::timeline::{Comparison, Point, REQUESTS_MIN, Timeline};

const ERRORS: Floor = Floor::of(0.005, 0.003);
/// Clients cause some responses of 4xx at any time.
const REJECTIONS: Floor = Floor::of(0.1, 0.02);
/// A record may be lost now and then.
const UNANSWERED: Floor = Floor::of(0.2, 0.02);
/// One error in many logs without ids may be one in each request.
const LOGS_WITHOUT_IDS: Floor = Floor::of(0.0, 0.0);

/// More series than this need more evidence.
const FEW_SERIES: usize = 40;
/// Of an error that the baseline lacks.
const NEW_ERROR_SEVERITY: f64 = 2.0;
/// If the baseline has many errors only once, it lacks many by chance (Good, Biometrika 40 (1953),
/// 237-264). With so many, half of the added severity is left.
const SINGLE_ERRORS_HALF: f64 = 10.0;

/// The visits of a service or of one of its operations, and those with each symptom.
#[derive(Default)]
struct Outcomes {
    trials: Vec<Point>,
    marks: HashMap<Mark, Vec<Point>, ahash::RandomState>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Mark {
    Failure(FailureKind, Option<Name>),
    Unanswered,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Scope {
    Service,
    Operation(Name),
    LogsWithoutIds,
}

pub(super) fn findings(timeline: &Timeline, comparisons: &[Comparison]) -> Vec<Finding> {
    let (mut findings, outcomes) = (Vec::new(), outcomes(timeline));
    let series = outcomes.values().map(|of_scope| of_scope.marks.len()).sum();
    let all = outcomes.values().flat_map(|of_scope| of_scope.marks.values());
    let baseline = comparisons.first().map_or(0..0, |first| first.baseline.clone());
    let singles = all.filter(|marks| among(marks, &baseline).len() == 1).count() as f64;
    let of_new = 1.0 + (NEW_ERROR_SEVERITY - 1.0) / (1.0 + (singles / SINGLE_ERRORS_HALF).powi(2));
    for ((service, scope), Outcomes { trials, marks }) in &outcomes {
        for (mark, marks) in marks {
            let marks = Marks { timeline, marks, trials: Trials::Of(trials) };
            findings.extend(best_of(comparisons, |it| {
                test(marks, it, (*service, *scope), (*mark, series, of_new))
            }));
        }
    }
    findings
}

fn outcomes(timeline: &Timeline) -> HashMap<(Name, Scope), Outcomes, ahash::RandomState> {
    let mut all: HashMap<_, Outcomes, _> = HashMap::default();
    for (request, whole) in (0..).zip(&timeline.requests) {
        for (visit, own) in (0..).zip(&whole.visits) {
            let point = Point { request, visit, value: 0 };
            let scopes: &[Scope] = match (whole.id.is_empty(), own.operation.is_some()) {
                (true, _) => &[Scope::LogsWithoutIds],
                (false, true) => &[Scope::Service, Scope::Operation(own.operation)],
                (false, false) => &[Scope::Service],
            };
            for scope in scopes {
                let outcomes = all.entry((own.service, *scope)).or_default();
                add_point(&mut outcomes.trials, point);
                let mut add = |mark| add_point(outcomes.marks.entry(mark).or_default(), point);
                for failure in &own.failures {
                    // The statement of a visit is tested in its narrowest scope.
                    if Some(scope) == scopes.last() {
                        add(Mark::Failure(failure.kind, Some(failure.statement)));
                    }
                    if failure.kind != FailureKind::Rejected {
                        add(Mark::Failure(FailureKind::Status, None));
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

fn test(
    mut marks: Marks<'_>,
    comparison: &Comparison,
    (service, scope): (Name, Scope),
    (mark, series, severity_of_new): (Mark, usize, f64),
) -> Option<Finding> {
    let usual = marks.share(&comparison.baseline);
    let (symptom, mut floor) = match mark {
        Mark::Unanswered => (Symptom::Unanswered, UNANSWERED),
        Mark::Failure(kind, statement) => {
            let floor = match (kind, scope) {
                (FailureKind::Rejected, _) => REJECTIONS,
                (_, Scope::LogsWithoutIds) => LOGS_WITHOUT_IDS,
                _ => ERRORS,
            };
            (Symptom::Errors { kind, statement }, floor)
        }
    };
    let is_logged = matches!(mark, Mark::Failure(FailureKind::Logged, _));
    let has_no_successes = usual.trials - usual.marks < f64::from(REQUESTS_MIN);
    if is_logged && has_no_successes && !matches!(scope, Scope::Operation(_)) {
        (marks.trials, floor.rise_in_range) = (Trials::Time, 0.0);
    }
    let is_new = usual.marks == 0.0 && matches!(mark, Mark::Failure(_, Some(_)));
    let weight = if is_new { severity_of_new } else { 1.0 };
    let rise = marks.rise(comparison, floor.among(series, FEW_SERIES), weight)?;
    let operation = if let Scope::Operation(operation) = scope { operation } else { Name::NONE };
    Some(Finding::of((service, operation), symptom, (marks, rise), weight))
}
