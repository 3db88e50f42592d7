//! Finds durations, and numbers of calls, that are far above their usual values.

use std::ops::Range;

use indexmap::IndexMap;

use super::finding::{Finding, Level, Symptom, best_of};
use super::names::Name;
use super::request::Request;
use super::rise::{Floor, Marks, Trials, among};
use super::rows::{CallKey, Measure, Series, Table, percentile, worst_of_requests};
use super::shown::ShownRows;
use super::timeline::{Comparison, Point, Timeline};

const MILLISECOND_NS: i64 = 1_000_000;
/// A baseline needs this many values.
const VALUES_MIN: usize = 5;
/// An outlier is above twice the usual p90, and this far above the usual median.
const OUTLIER_ABOVE_NS: i64 = 25 * MILLISECOND_NS;
const OUTLIER_ABOVE_CALLS: i64 = 5;
/// A long duration may also shift as a whole: to one and a half times its median, and by this much.
const SHIFT_NS: i64 = 100 * MILLISECOND_NS;
/// A far value is so many times an outlier, and this far above the median.
const FAR_FACTOR: i64 = 3;
const FAR_ABOVE_NS: i64 = 250 * MILLISECOND_NS;
/// The further a value is, the fewer requests need to have it.
const FLOORS: [(Level, Floor); 5] = [
    (Level::Shifted, Floor { must_last: true, ..Floor::of(0.4, 0.02) }),
    (Level::Outlier, Floor { must_last: true, ..Floor::of(0.02, 0.01) }),
    (Level::Far(1), FAR),
    (Level::Far(3), FAR),
    (Level::Far(9), FAR),
];
const FAR: Floor = Floor { must_last: true, ..Floor::RARE };
/// More calls count if they add a quarter to their visit, and this much.
const LONGER_NS: f64 = 10e6;
/// Users feel a delay of this share of the usual duration of its request.
const FELT_SHARE: f64 = 0.05;
/// The severity of a delay is the root of that share, up to this.
const SEVERITY_MAX: f64 = 2.5;
/// More series than this need more evidence.
const FEW_SERIES: usize = 400;

/// What the baseline of a series says.
#[derive(Clone, Copy, Debug)]
pub(super) struct Usual {
    median: i64,
    outlier: i64,
    is_count: bool,
    /// The median duration of its requests.
    request_ns: i64,
}

impl Usual {
    pub(super) fn of(
        timeline: &Timeline,
        (series, points): (&Series, &[Point]),
        baseline: &Range<u32>,
    ) -> Option<Usual> {
        let points = among(points, baseline);
        if points.len() < VALUES_MIN || series.measure.is_outcome() {
            return None;
        }
        let [median, p90] = percentiles(timeline, points, |point| point.value, [0.5, 0.9]);
        let is_count = series.measure == Measure::Calls;
        let above = if is_count { OUTLIER_ABOVE_CALLS } else { OUTLIER_ABOVE_NS };
        let outlier = p90.saturating_mul(2).max(median.saturating_add(above));
        let [request_ns] =
            percentiles(timeline, points, |it| timeline.request(it).duration_ns, [0.5]);
        Some(Usual { median, outlier, is_count, request_ns: request_ns.max(1) })
    }

    /// The value above which a row has a level.
    pub(super) fn limit(&self, level: Level) -> i64 {
        let above = |least_ns: i64| self.median.saturating_add(least_ns);
        match level {
            Level::Shifted if self.is_count => self.median,
            Level::Shifted => above((self.median / 2).max(SHIFT_NS)).min(self.outlier),
            Level::Far(times) if !self.is_count => self
                .outlier
                .saturating_mul(FAR_FACTOR)
                .max(above(FAR_ABOVE_NS))
                .saturating_mul(times),
            _ => self.outlier,
        }
    }

    /// The time that a row has lost.
    fn lost_ns(&self, timeline: &Timeline, point: &Point) -> i64 {
        if !self.is_count {
            return point.value - self.median;
        }
        let visit = timeline.visit(point);
        (visit.duration_ns - visit.own_ns) / point.value.max(1) * (point.value - self.median)
    }
}

/// The values at some shares of the weight of at least one point.
fn percentiles<const N: usize>(
    timeline: &Timeline,
    points: &[Point],
    value: impl Fn(&Point) -> i64,
    shares: [f64; N],
) -> [i64; N] {
    let mut all = Vec::from_iter(points.iter().map(|point| (value(point), timeline.weight(point))));
    all.sort_unstable_by_key(|(value, _)| *value);
    let sum: f64 = all.iter().map(|(_, weight)| weight).sum();
    let mean = sum / all.len() as f64;
    shares.map(|share| {
        // With equal weights this is the nearest rank.
        let mut left = (sum - mean) * share + mean / 2.0;
        let is_reached = |(_, weight): &&(i64, f64)| {
            left -= weight;
            left < 0.0
        };
        all.iter().find(is_reached).unwrap_or(&all[all.len() - 1]).0
    })
}

/// A series, and what each baseline says of it.
struct Tested<'t> {
    series: &'t Series,
    points: &'t [Point],
    usual: Vec<Option<Usual>>,
}

pub(super) fn findings(
    timeline: &Timeline,
    table: &Table,
    comparisons: &[Comparison],
) -> Vec<Finding> {
    let timed = table.series.iter().filter(|(series, _)| !series.measure.is_outcome());
    let all = Vec::from_iter(timed.map(|(series, points)| {
        let usual = |it: &Comparison| Usual::of(timeline, (series, points), &it.baseline);
        Tested { series, points, usual: comparisons.iter().map(usual).collect() }
    }));
    let test = |group: &[&Tested<'_>]| {
        best_of(comparisons, |comparison| {
            let of_level = |floor| test(timeline, comparison, group, floor, all.len());
            let found = FLOORS.into_iter().rev().filter_map(of_level);
            found.reduce(|far, near| if is_wider(timeline, &near, &far) { near } else { far })
        })
    };
    let mut findings = Vec::new();
    // With few requests no single series has enough evidence, but those of one party may.
    let mut parties: IndexMap<Name, Vec<&Tested<'_>>, ahash::RandomState> = IndexMap::default();
    for tested in &all {
        match (test(&[tested]), tested.series.measure) {
            (Some(finding), _) => findings.push(finding),
            (None, Measure::Calls | Measure::Waits) => {}
            (None, Measure::OutsideCall(call)) => {
                parties.entry(call.target.or(tested.series.service)).or_default().push(tested);
            }
            (None, _) => parties.entry(tested.series.service).or_default().push(tested),
        }
    }
    findings.extend(parties.values().filter(|group| group.len() > 1).filter_map(|it| test(it)));
    findings
}

/// Whether the finding of a nearer level is about as certain, and has clearly more requests or the
/// shortest of the same delays.
fn is_wider(timeline: &Timeline, near: &Finding, far: &Finding) -> bool {
    let (Symptom::Slow { now, .. }, Symptom::Slow { limit, .. }) = (near.symptom, far.symptom)
    else {
        return false;
    };
    // The sample of a baseline may lack its usual outliers.
    let adds_nothing_usual = near.rise.usual.marks == 0.0 && !timeline.is_sampled();
    let may_be_cut = far.is_cut() || adds_nothing_usual && limit > now / FAR_FACTOR;
    let squares =
        |it: &Finding| it.rise.hurt.iter().map(|it| timeline.weight(it).powi(2)).sum::<f64>();
    let by_chance = 2.0 * (squares(near) - squares(far)).max(0.0).sqrt();
    let least = if may_be_cut && now > limit {
        far.added()
    } else {
        (1.1 * far.added()).max(far.added() + by_chance)
    };
    near.added() > least && near.rise.evidence > 0.8 * far.rise.evidence
}

/// Tests the rows of some series together.
fn test(
    timeline: &Timeline,
    (number, comparison): (usize, &Comparison),
    group: &[&Tested<'_>],
    (level, floor): (Level, Floor),
    all_series: usize,
) -> Option<Finding> {
    let known = group.iter().filter_map(|tested| Some((*tested, tested.usual[number]?)));
    let bad_rows = |(tested, usual): (&Tested<'_>, Usual)| {
        let limit = usual.limit(level);
        Vec::from_iter(tested.points.iter().copied().filter(|point| point.value > limit))
    };
    let mut marks = Vec::new();
    // The series with the most marks stands for the group.
    let mut main: Option<(&Tested<'_>, Usual, Vec<Point>)> = None;
    for (tested, usual) in known.clone() {
        let bad = bad_rows((tested, usual));
        let judged = among(&bad, &comparison.judged).to_vec();
        if judged.len() > main.as_ref().map_or(0, |(.., rows)| rows.len()) {
            main = Some((tested, usual, judged));
        }
        marks.extend(bad.iter().map(|it| Point { value: usual.lost_ns(timeline, it), ..*it }));
    }
    let (tested, usual, judged) = main?;
    let series = tested.series;
    let marks = worst_of_requests(marks);
    let mut lost = Vec::from_iter(among(&marks, &comparison.judged).iter().map(|it| it.value));
    // Many more calls also load their callee, however fast they are.
    let share = if usual.is_count {
        1.0
    } else {
        percentile(&mut lost, 0.5) as f64 / usual.request_ns as f64
    };
    if share < FELT_SHARE {
        return None;
    }
    let trials = worst_of_requests(known.flat_map(|(tested, _)| tested.points).copied().collect());
    let marks = Marks::new(timeline, &marks, Trials::Of(&trials));
    let [now] = percentiles(timeline, &judged, |point| point.value, [0.5]);
    let severity = share.sqrt().min(SEVERITY_MAX);
    let rise = marks.rise(comparison, floor.among(all_series, FEW_SERIES), severity)?;
    let symptom = Symptom::Slow {
        measure: series.measure,
        level,
        limit: usual.limit(level),
        usual: usual.median,
        now,
    };
    let mut finding =
        Finding::of((series.service, series.operation), symptom, &marks, rise, severity);
    let bad = bad_rows((tested, usual));
    finding.shown =
        ShownRows::of(&Marks::new(timeline, &bad, Trials::Of(tested.points)), &finding.rise);
    let is_new_step =
        usual.is_count && level == Level::Shifted && !is_known_step(timeline, &finding);
    (!is_new_step && (!finding.adds_calls() || takes_longer(timeline, &finding))).then_some(finding)
}

/// Whether the call that most visits have added is one that few made in the baseline, such as the
/// query after a miss of a cache. A release may add a new call on purpose.
fn is_known_step(timeline: &Timeline, finding: &Finding) -> bool {
    let added = finding.added_call(timeline);
    let requests = finding.rise.baseline.clone().map(|at| &timeline.requests[at as usize]);
    let is_known =
        requests.flat_map(Request::calls).any(|(.., call)| Some(CallKey::of(call)) == added);
    is_known && finding.rise.usual.marks > 0.0
}

/// Whether the hurt visits take longer than the earlier ones. Further calls may run in parallel.
fn takes_longer(timeline: &Timeline, finding: &Finding) -> bool {
    let median = |points: &[Point]| {
        let mut values = Vec::from_iter(points.iter().map(|it| timeline.visit(it).duration_ns));
        (!values.is_empty()).then(|| percentile(&mut values, 0.5) as f64)
    };
    let both = median(&finding.rise.hurt).zip(median(&finding.earlier));
    both.is_none_or(|(now, usual)| now > 1.25 * usual && now - usual > LONGER_NS)
}
