//! Finds durations, and numbers of calls, that are far above their usual values.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use super::finding::{Finding, Measure, Symptom, best_of};
use super::names::Name;
use super::request::{Request, Visit};
use super::rise::{Floor, Marks, Trials, add_point, among};
use super::timeline::{Comparison, Point, Timeline};

const MILLISECOND_NS: i64 = 1_000_000;
/// A baseline needs this many values.
const VALUES_MIN: usize = 5;
/// An outlier is above twice the usual p90, and this far above the usual median.
const OUTLIER_ABOVE_NS: i64 = 25 * MILLISECOND_NS;
const OUTLIER_ABOVE_CALLS: i64 = 5;
const OUTLIERS: Floor = Floor { must_last: true, ..Floor::of(0.02, 0.01) };
/// A duration that never was an outlier, and now often is. With few requests that is only a hint.
const HINT: Floor = Floor { evidence: 3.0, must_last: true, ..Floor::of(0.3, 0.1) };
/// A long duration may also shift as a whole: to one and a half times its median, and by this much.
const SHIFT_NS: i64 = 100 * MILLISECOND_NS;
const SHIFT: Floor = Floor { must_last: true, ..Floor::of(0.4, 0.02) };
/// The *harm* of a delay is its length in usual durations of its request. Users feel this much.
const HARM_MIN: f64 = 0.05;
/// The severity of a delay is the root of its harm, up to this.
const SEVERITY_MAX: f64 = 2.5;

/// More series than this need more evidence.
const FEW_SERIES: usize = 400;

type Key = (Name, Name, Measure);
type Series = HashMap<Key, Vec<Point>, ahash::RandomState>;

pub(super) fn findings(timeline: &Timeline, comparisons: &[Comparison]) -> Vec<Finding> {
    let mut series = Series::default();
    for (request, whole) in (0..).zip(&timeline.requests) {
        for (visit, own) in (0..).zip(&whole.visits).filter(|(_, own)| !own.is_unanswered) {
            measure(own, whole, &mut |key, value| {
                add_point(series.entry(key).or_default(), Point { request, visit, value });
            });
        }
    }
    let find = |(key, points): (&Key, &Vec<Point>)| {
        best_of(comparisons, |comparison| test(timeline, comparison, (*key, series.len()), points))
    };
    let mut findings: Vec<Finding> = series.iter().filter_map(find).collect();
    findings.extend(comparisons.first().into_iter().flat_map(|it| renamed(timeline, it, &series)));
    findings
}

/// The services that are slow in operations or outside calls with new names. These have no baseline
/// of their own, so they are compared with all earlier ones of their service.
fn renamed(timeline: &Timeline, comparison: &Comparison, series: &Series) -> Vec<Finding> {
    let mut pooled = Series::default();
    for (&(service, operation, measure), points) in series {
        let measure = match measure {
            Measure::OwnTime if operation.is_some() => measure,
            Measure::OutsideCall(_) => Measure::OutsideCall(Name::NONE),
            _ => continue,
        };
        pooled.entry((service, Name::NONE, measure)).or_default().extend(points);
    }
    let is_new =
        |key: Key| series.get(&key).is_none_or(|it| among(it, &comparison.baseline).is_empty());
    let find = |(key, mut points): (Key, Vec<Point>)| {
        points.sort_by_key(|point| (point.request, Reverse(point.value), point.visit));
        points.dedup_by_key(|point| point.request);
        let mut found = test(timeline, comparison, (key, series.len()), &points)?;
        let own_key = |point: &Point| {
            let visit = timeline.visit(point);
            match visit.outside_calls.iter().max_by_key(|call| call.duration_ns) {
                Some(call) if key.2 != Measure::OwnTime => {
                    (key.0, Name::NONE, Measure::OutsideCall(call.name))
                }
                _ => (key.0, visit.operation, Measure::OwnTime),
            }
        };
        let hurt = &found.rise.hurt;
        let most = |test: &dyn Fn(&Point) -> bool| {
            is_most(hurt.iter().filter(|it| test(it)).count(), hurt.len())
        };
        let has_known_entry = |point: &Point| {
            let entry = &timeline.requests[point.request as usize].visits[0];
            !is_new((entry.service, entry.operation, Measure::OwnTime))
        };
        let instances: HashSet<Name> = hurt.iter().map(|it| timeline.visit(it).instance).collect();
        let lasted = among(&points, &(hurt.first()?.request..hurt.last()?.request + 1));
        let served = lasted.iter().filter(|it| instances.contains(&timeline.visit(it).instance));
        // Otherwise it may be a new feature that takes longer.
        let replaces = most(&has_known_entry) || is_most(hurt.len(), served.count());
        let is_cause = !found.is_hint && replaces && most(&|point| is_new(own_key(point)));
        if let Symptom::Slow { measure, .. } = &mut found.symptom {
            *measure = own_key(hurt.last()?).2;
        }
        is_cause.then_some(found)
    };
    pooled.into_iter().filter_map(find).collect()
}

/// Whether it is at least four fifths.
fn is_most(part: usize, all: usize) -> bool {
    5 * part >= 4 * all
}

fn measure(visit: &Visit, request: &Request, add: &mut dyn FnMut(Key, i64)) {
    let Visit { service, operation, .. } = *visit;
    if operation.is_some() || visit.duration_ns > 0 {
        let measure = if request.id.is_empty() { Measure::Stated } else { Measure::OwnTime };
        add((service, operation, measure), visit.own_ns);
    }
    if visit.calls > 0 {
        add((service, operation, Measure::Calls), i64::from(visit.calls));
    }
    for call in &visit.outside_calls {
        add((service, Name::NONE, Measure::OutsideCall(call.name)), call.duration_ns);
    }
    if let Some((caller, call)) = visit.caller.zip(visit.call) {
        let measure = if call.is_message { Measure::Queue } else { Measure::Gap };
        add((service, Name::NONE, measure(request.visits[caller as usize].service)), call.gap_ns);
    }
}

fn test(
    timeline: &Timeline,
    comparison: &Comparison,
    (key, series): (Key, usize),
    points: &[Point],
) -> Option<Finding> {
    let (service, operation, measure) = key;
    let baseline = Some(among(points, &comparison.baseline)).filter(|it| it.len() >= VALUES_MIN)?;
    let [usual, p90] = percentiles(baseline.iter().map(|point| point.value), [0.5, 0.9]);
    let above = if measure == Measure::Calls { OUTLIER_ABOVE_CALLS } else { OUTLIER_ABOVE_NS };
    let outlier = p90.saturating_mul(2).max(usual.saturating_add(above));
    let shifted = usual.saturating_add((usual / 2).max(SHIFT_NS));
    let limits =
        [(outlier, OUTLIERS)].into_iter().chain((shifted < outlier).then_some((shifted, SHIFT)));
    let whole = baseline.iter().map(|point| timeline.requests[point.request as usize].duration_ns);
    let [whole_ns] = percentiles(whole, [0.5]);
    let found = limits.filter_map(|(limit, floor)| {
        let marks: Vec<Point> = points.iter().copied().filter(|it| it.value > limit).collect();
        let judged = Some(among(&marks, &comparison.judged)).filter(|it| !it.is_empty())?;
        let [typical] = percentiles(judged.iter().map(|point| point.value), [0.5]);
        let harm = match measure {
            Measure::Calls => 1.0,
            _ => (typical - usual) as f64 / whole_ns.max(1) as f64,
        };
        let severity = harm.sqrt().min(SEVERITY_MAX);
        let marks = Marks { timeline, marks: &marks, trials: Trials::Of(points) };
        let hint = || {
            marks
                .rise(comparison, HINT.among(series, FEW_SERIES), severity)
                .filter(|it| it.usual.marks == 0.0)
        };
        let firm = marks.rise(comparison, floor.among(series, FEW_SERIES), severity);
        let is_hint = firm.is_none();
        let rise = firm.or_else(hint).filter(|_| harm >= HARM_MIN)?;
        let [now] = percentiles(rise.hurt.iter().map(|point| point.value), [0.5]);
        let symptom = Symptom::Slow { measure, usual, now };
        Some(Finding {
            is_hint,
            ..Finding::of((service, operation), symptom, (marks, rise), severity)
        })
    });
    found.max_by_key(|finding| (!finding.is_hint, finding.rise.hurt.len()))
}

/// By rank, of at least one value.
fn percentiles<const N: usize>(values: impl Iterator<Item = i64>, shares: [f64; N]) -> [i64; N] {
    let mut values: Vec<i64> = values.collect();
    let last = values.len() - 1;
    shares.map(|share| *values.select_nth_unstable((last as f64 * share).round() as usize).1)
}
