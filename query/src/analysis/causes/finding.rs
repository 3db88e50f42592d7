//! Defines what the tests of the signals find.

use super::names::Name;
use super::request::{FailureKind, Step};
use super::rise::{Marks, Rise, Trials, among};
use super::timeline::{Comparison, Point};

/// One thing that has changed in one service.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(crate) service: Name,
    pub(crate) operation: Name,
    pub(crate) symptom: Symptom,
    pub(crate) rise: Rise,
    /// The evidence, weighted by how bad the symptom is.
    pub(crate) score: f64,
    /// Whether it counts only together with other findings of its service.
    pub(crate) is_hint: bool,
    /// Requests without the symptom: of the same time if there are enough, else of the baseline.
    pub(crate) spared: Vec<Point>,
    /// Those of the baseline.
    pub(crate) earlier: Vec<Point>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Symptom {
    /// A measure is far above its usual values. Both are medians.
    Slow { measure: Measure, usual: i64, now: i64 },
    /// Without a statement, the errors of the service have risen together.
    Errors { kind: FailureKind, statement: Option<Name> },
    /// Calls to the service leave no record in it.
    Unanswered,
    /// Visits lack a step that they always had. It may be a `callee`, which they may still call, or
    /// the call to one.
    MissingStep { step: Step, callee: Name, after_callee: Name, is_unanswered: bool },
    /// The service has sent nothing for so long, or only records that do not match the query.
    Silent { for_ns: i64, has_other_records: bool },
    /// The service gets so many times its usual requests.
    Surge { factor: f64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Measure {
    OwnTime,
    /// The duration that a log without ids states.
    Stated,
    /// The duration of a call that no visit answers.
    OutsideCall(Name),
    /// The time of a call from this service, outside of the callee.
    Gap(Name),
    /// The time from a message of this service to its consumer.
    Queue(Name),
    /// The number of calls of a visit.
    Calls,
}

/// So many requests without the symptom are enough to compare fields.
const SPARED_MIN: usize = 20;

impl Finding {
    pub(crate) fn of(
        (service, operation): (Name, Name),
        symptom: Symptom,
        (marks, rise): (Marks<'_>, Rise),
        weight: f64,
    ) -> Finding {
        let trials = if let Trials::Of(trials) = marks.trials { trials } else { &[] };
        let spared_among = |requests| -> Vec<Point> {
            let has_mark =
                |it: &Point| !among(marks.marks, &(it.request..it.request + 1)).is_empty();
            among(trials, &requests).iter().copied().filter(|it| !has_mark(it)).collect()
        };
        let last = rise.hurt.last().map_or(0, |last| last.request);
        let (mut spared, earlier) =
            (spared_among(rise.began..last), spared_among(rise.baseline.clone()));
        if spared.len() < SPARED_MIN.max(rise.hurt.len() / 4) {
            spared = earlier.clone();
        }
        Finding {
            service,
            operation,
            symptom,
            score: rise.evidence * weight,
            rise,
            is_hint: false,
            spared,
            earlier,
        }
    }

    /// How many requests of the sample it has hurt.
    fn added(&self) -> f64 {
        self.rise.hurt.len() as f64 * self.rise.added_share()
    }
}

/// The finding with the newest baseline, unless that baseline has the trouble too: then an older
/// one shows clearly more of it.
pub(crate) fn best_of(
    comparisons: &[Comparison],
    test: impl FnMut(&Comparison) -> Option<Finding>,
) -> Option<Finding> {
    let found = comparisons.iter().filter_map(test);
    found.reduce(
        |newer, older| {
            if newer.is_hint || older.added() > 1.25 * newer.added() { older } else { newer }
        },
    )
}
