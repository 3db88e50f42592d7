//! Tests whether the share of requests with some mark has risen, and finds when it did.
//!
//! The *evidence* is the logarithm of the likelihood ratio of "two shares" against "one share",
//! which is half the G statistic (Sokal and Rohlf, Biometry, chapter 17). In a sample, shares
//! are by weight, and the evidence is that of the requests that were read.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::Range;

use super::timeline::{Comparison, Point, Timeline};

/// Chance gives this much evidence in about one of 30,000 tests.
pub(crate) const EVIDENCE_MIN: f64 = 8.0;
/// A part of the range is the best of many. It needs this much more, and the logarithm of the
/// number of such parts that fit into the range.
const EVIDENCE_OF_PART: f64 = 1.5;
/// A further burst of a trouble needs this much.
const BURST_EVIDENCE_MIN: f64 = 12.0;
/// A mark that the baseline never has belongs to a later stretch up to this evidence against it.
const NEW_MARK_SLACK: f64 = EVIDENCE_MIN / 2.0;
const MARKS_MIN: usize = 2;
/// A symptom is frequent if its share rises by this much, in so large a part of the range.
const FREQUENT_RISE: f64 = 0.03;
const FREQUENT_PART: f64 = 0.25;
/// The least severity of a symptom that all requests have: in a part of the range, and in all.
const SEVERITY_OF_ALL: [f64; 2] = [0.75, 1.2];
/// An older baseline differs more by itself, so it needs more evidence and a larger rise.
const OLDER_EVIDENCE_MIN: f64 = 16.0;
const OLDER_RISE_FACTOR: f64 = 4.0;
/// A share that has grown by this factor needs no larger rise.
const CLEAR_FACTOR: f64 = 5.0;
/// A part of the range begins and ends at one of this many marks.
const PART_BORDERS: usize = 32;
/// A share must grow by this factor, or else by `LARGE_RISE`.
const FACTOR_MIN: f64 = 3.0;
const LARGE_RISE: f64 = 0.3;
/// Failures need to grow only by this factor, if they last and have so many times the least
/// evidence. A changing mix of requests moves their share by less.
pub(crate) const FAILURE_FACTOR_MIN: f64 = 1.5;
const SLIGHT_EVIDENCE_FACTOR: f64 = 1.5;
/// If the requests per second fall to this share, a sampler may have dropped the good ones. Then
/// the marks per second must rise too: by this factor, and with this evidence.
const FALLEN_RATE: f64 = 0.7;
const RATE_FACTOR_MIN: f64 = 2.0;
const RATE_EVIDENCE_MIN: f64 = 3.0;
/// The marks of one moment may all be due to one pause of a process.
const MOMENT_NS: u64 = 1_000_000_000;
/// Most marks of a trouble that must last are spread over this time.
const LASTING_NS: i64 = 15_000_000_000;
/// In [`Trials::Time`], the time range counts as so many requests.
const RANGE_TRIALS: f64 = 500.0;

/// Adds a point to an ascending list. Of the points of one request, the largest value stays.
pub(crate) fn add_point(points: &mut Vec<Point>, point: Point) {
    match points.last_mut().filter(|last| last.request == point.request) {
        Some(last) if last.value < point.value => *last = point,
        Some(_) => {}
        None => points.push(point),
    }
}

/// The points of some requests.
pub(crate) fn among<'p>(points: &'p [Point], requests: &Range<u32>) -> &'p [Point] {
    let first = |request| points.partition_point(|point| point.request < request);
    &points[first(requests.start)..first(requests.end.max(requests.start))]
}

/// The requests that could have a mark.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Trials<'a> {
    Of(&'a [Point]),
    /// All requests and the time that has passed: for a service that logs nothing but errors.
    Time,
}

/// The least change that users feel.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Floor {
    /// The rise of the share while the trouble lasts.
    pub(crate) rise: f64,
    /// The same over the whole range, unless many requests are hurt.
    pub(crate) rise_in_range: f64,
    /// So many hurt requests are felt in a range of any size.
    pub(crate) many: f64,
    /// Whether a short burst is no trouble.
    pub(crate) must_last: bool,
    /// Whether the marks are failures, of which a slight rise counts too.
    pub(crate) is_of_failures: bool,
    pub(crate) evidence: f64,
    /// The evidence that chance adds to the best of many series.
    pub(crate) of_many: f64,
}

impl Floor {
    /// For what is bad also in few requests: a failure, or a long delay.
    pub(crate) const RARE: Floor = Floor { many: 30.0, ..Floor::of(0.002, 0.001) };

    pub(crate) const fn of(rise: f64, rise_in_range: f64) -> Floor {
        Floor {
            rise,
            rise_in_range,
            many: 100.0,
            must_last: false,
            is_of_failures: false,
            evidence: EVIDENCE_MIN,
            of_many: 0.0,
        }
    }

    /// The floor for one of some series. The least evidence allows for `few` of them.
    pub(crate) fn among(self, series: usize, few: usize) -> Floor {
        Floor { of_many: (series as f64 / few as f64).ln().max(0.0), ..self }
    }
}

/// How many of some requests have the mark.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Share {
    pub(crate) marks: f64,
    pub(crate) trials: f64,
}

impl std::ops::AddAssign for Share {
    fn add_assign(&mut self, other: Share) {
        self.marks += other.marks;
        self.trials += other.trials;
    }
}

impl Share {
    pub(crate) fn value(self) -> f64 {
        if self.trials > 0.0 { self.marks / self.trials } else { 0.0 }
    }

    /// The same share of one in so many requests.
    fn sampled(self, unit: f64) -> Share {
        Share { marks: self.marks / unit, trials: self.trials / unit }
    }

    pub(crate) fn log_likelihood(self) -> f64 {
        let term = |count: f64| if count > 0.0 { count * (count / self.trials).ln() } else { 0.0 };
        term(self.marks) + term(self.trials - self.marks)
    }

    /// The evidence that `later` is larger.
    pub(crate) fn evidence_of(self, later: Share) -> f64 {
        let both = Share { marks: self.marks + later.marks, trials: self.trials + later.trials };
        let ratio = self.log_likelihood() + later.log_likelihood() - both.log_likelihood();
        if later.value() > self.value() { ratio } else { 0.0 }
    }
}

/// A share that has risen.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rise {
    pub(crate) evidence: f64,
    pub(crate) usual: Share,
    pub(crate) during: Share,
    /// The requests with the mark while it lasted, within the range.
    pub(crate) hurt: Vec<Point>,
    /// The first request with the trouble, which may be before the range.
    pub(crate) began: u32,
    /// The last one, if it is over.
    pub(crate) ended: Option<u32>,
    pub(crate) baseline: Range<u32>,
    /// Whether its shares are of [`Trials::Time`].
    pub(crate) is_by_time: bool,
    /// Whether it comes in several bursts.
    pub(crate) recurs: bool,
}

impl Rise {
    /// The share of the hurt requests that would usually not have the mark.
    pub(crate) fn added_share(&self) -> f64 {
        1.0 - self.usual.value() / self.during.value().max(f64::MIN_POSITIVE)
    }
}

/// Ascending points, with the sums of their weights.
struct Weighted<'a> {
    points: &'a [Point],
    /// For each point and for the end, the sums before it.
    sums: Vec<Weights>,
}

/// The sums of some weights and of their squares.
#[derive(Clone, Copy, Default)]
struct Weights {
    sum: f64,
    squares: f64,
}

impl Weights {
    fn with(self, weight: f64) -> Weights {
        Weights { sum: self.sum + weight, squares: self.squares + weight * weight }
    }

    /// The number of requests that count as one that was read. Unequal weights make it larger
    /// (Kish, Survey Sampling, 1965: the effective sample size).
    fn unit(self) -> f64 {
        (self.squares / self.sum).max(1.0)
    }
}

impl<'a> Weighted<'a> {
    fn of(timeline: &Timeline, points: &'a [Point]) -> Weighted<'a> {
        let sums = points.iter().scan(Weights::default(), |sums, point| {
            *sums = sums.with(timeline.weight(point));
            Some(*sums)
        });
        Weighted { points, sums: std::iter::once(Weights::default()).chain(sums).collect() }
    }

    fn among(&self, requests: &Range<u32>) -> Weights {
        let before = |request| self.sums[self.points.partition_point(|it| it.request < request)];
        let [first, last] = [requests.start, requests.end.max(requests.start)].map(before);
        Weights { sum: last.sum - first.sum, squares: last.squares - first.squares }
    }
}

/// The [unit](Weights::unit) of some points.
pub(crate) fn unit_of<'p>(timeline: &Timeline, points: impl Iterator<Item = &'p Point>) -> f64 {
    points.fold(Weights::default(), |sums, point| sums.with(timeline.weight(point))).unit()
}

/// The requests with a mark, among those that could have it.
pub(crate) struct Marks<'a> {
    pub(crate) timeline: &'a Timeline,
    pub(crate) marks: &'a [Point],
    pub(crate) trials: Trials<'a>,
    /// The marks and the trials. Most series have too few marks to need them.
    weighted: OnceCell<[Weighted<'a>; 2]>,
}

impl<'a> Marks<'a> {
    pub(crate) fn new(timeline: &'a Timeline, marks: &'a [Point], trials: Trials<'a>) -> Marks<'a> {
        Marks { timeline, marks, trials, weighted: OnceCell::new() }
    }

    pub(crate) fn trial_points(&self) -> &'a [Point] {
        if let Trials::Of(points) = self.trials { points } else { &[] }
    }

    fn weighted(&self) -> &[Weighted<'a>; 2] {
        self.weighted.get_or_init(|| {
            [self.marks, self.trial_points()].map(|it| Weighted::of(self.timeline, it))
        })
    }

    /// The unit of the marks of some requests.
    fn unit(&self, requests: &Range<u32>) -> f64 {
        self.weighted()[0].among(requests).unit()
    }

    pub(crate) fn share(&self, requests: &Range<u32>) -> Share {
        let timeline = self.timeline;
        let [marks, trials] = self.weighted();
        let trials = match self.trials {
            Trials::Of(_) => trials.among(requests).sum,
            Trials::Time if requests.is_empty() => 0.0,
            Trials::Time => {
                let range = &timeline.periods.range;
                let passed = timeline.time(requests.end - 1).since(timeline.time(requests.start));
                let range_ns = range.end.since(range.start).max(1);
                timeline.weight_of(requests) + RANGE_TRIALS * passed as f64 / range_ns as f64
            }
        };
        let marks = marks.among(requests).sum;
        Share { marks, trials: trials.max(marks) }
    }

    /// The units of the baseline: for requests that were not counted one by one, and for those in
    /// the lists of some marks. The second is smaller, because a count finds each of its requests.
    fn baseline_units(&self, baseline: &Range<u32>, marks: &[Point]) -> [f64; 2] {
        let timeline = self.timeline;
        let usual = match self.trials {
            Trials::Of(points) => {
                let points = among(points, baseline).iter();
                unit_of(timeline, points.filter(|it| timeline.request(it).list.is_none()))
            }
            Trials::Time => timeline.weight_of(baseline) / baseline.len() as f64,
        };
        let mut weights: BTreeMap<usize, f64> = BTreeMap::new();
        for request in marks.iter().map(|mark| timeline.request(mark)) {
            request
                .list
                .iter()
                .for_each(|list| *weights.entry(*list).or_default() += f64::from(request.weight));
        }
        if weights.is_empty() || timeline.time(baseline.start) < timeline.counted_from {
            return [usual; 2];
        }
        let all: f64 = weights.values().sum();
        let of_list = |(list, weight): (usize, f64)| {
            let requests = baseline.clone().map(|at| &timeline.requests[at as usize]);
            let own = requests.filter(|request| request.list == Some(list));
            own.fold(Weights::default(), |sums, it| sums.with(f64::from(it.weight))).unit() * weight
                / all
        };
        [usual, weights.into_iter().map(of_list).sum()]
    }

    /// Whether more marks occur per second, and not only fewer requests without one.
    fn has_risen_in_time(&self, [baseline, part]: [&Range<u32>; 2]) -> bool {
        let unit = self.unit(part);
        let [(usual, usual_s), (during, during_s)] =
            [baseline, part].map(|it| (self.share(it), self.timeline.seconds(it)));
        if during.trials / during_s >= FALLEN_RATE * usual.trials / usual_s {
            return true;
        }
        // Each second counts as so many trials that marks are rare among them.
        let in_time = |share: Share, seconds: f64| Share { trials: seconds * 1e6, ..share };
        let usual = in_time(usual, usual_s).sampled(unit);
        let during = in_time(during, during_s).sampled(unit);
        let choice = (self.timeline.seconds(&self.timeline.within(&self.timeline.periods.range))
            / during_s)
            .ln();

        // A sample may lack the good requests of a part by chance. Its share then shows nothing.
        let least = if self.timeline.is_sampled() { EVIDENCE_MIN } else { RATE_EVIDENCE_MIN };
        during.value() >= RATE_FACTOR_MIN * usual.value()
            && usual.evidence_of(during) >= least + choice.max(0.0)
    }

    /// The rise in the judged requests or in a part of them, if it is certain and large enough. A
    /// symptom with a `severity` below 1 needs more evidence, and a frequent one above 1 less.
    pub(crate) fn rise(
        &self,
        comparison: &Comparison,
        floor: Floor,
        severity: f64,
    ) -> Option<Rise> {
        let Comparison { baseline, judged, is_older, .. } = comparison;
        let marks = Some(among(self.marks, judged)).filter(|marks| marks.len() >= MARKS_MIN)?;
        let usual = self.share(baseline);
        let units = self.baseline_units(baseline, marks);
        let is_sampled = |it: &&Point| self.timeline.request(it).list.is_none();
        let sampled = Vec::from_iter(marks.iter().filter(is_sampled).copied());
        let sampled = Weighted::of(self.timeline, &sampled);
        let (least, rise_min, severity) = match is_older {
            true => (OLDER_EVIDENCE_MIN, floor.rise * OLDER_RISE_FACTOR, 1.0),
            false => (floor.evidence, floor.rise, severity),
        };
        let at_best = Share { marks: marks.len() as f64, trials: marks.len() as f64 };
        if usual.sampled(units[0].min(units[1])).evidence_of(at_best) * severity < least {
            return None;
        }
        let all = self.share(judged).trials;
        // The evidence, and what of it counts against `least`.
        let test = |part: Range<u32>| {
            let during = self.share(&part);
            let (rise, of_all) = (during.value() - usual.value(), during.trials / all);
            let is_large = during.value() >= FACTOR_MIN * usual.value() || rise >= LARGE_RISE;
            let is_many = rise * during.trials >= floor.many;
            let is_clear = rise >= floor.rise && during.value() >= CLEAR_FACTOR * usual.value();
            let is_felt =
                (rise >= rise_min || is_clear) && (is_many || rise * of_all >= floor.rise_in_range);
            let choice = if part == *judged { 0.0 } else { EVIDENCE_OF_PART - of_all.ln() };
            let are_counted = sampled.among(&part).sum < during.marks / 2.0;
            let usual_read = usual.sampled(units[usize::from(are_counted)]);
            let evidence =
                usual_read.evidence_of(during.sampled(self.unit(&part))) - choice - floor.of_many;
            let is_frequent = rise >= FREQUENT_RISE && of_all >= FREQUENT_PART;
            let severity = if is_frequent { severity } else { severity.min(1.0) };
            let counted =
                evidence * severity.max(SEVERITY_OF_ALL[usize::from(part == *judged)] * rise);
            let is_certain = || {
                floor.is_of_failures
                    && !is_older
                    && during.value() >= FAILURE_FACTOR_MIN * usual.value()
                    && evidence >= SLIGHT_EVIDENCE_FACTOR * least
                    && self.lasting_share(among(marks, &part)) > 0.0
            };
            (is_felt && counted >= least && (is_large || is_certain()))
                .then_some((evidence, counted, part))
        };
        let step = marks.len().div_ceil(PART_BORDERS);
        let parts = marks.iter().step_by(step).flat_map(|first| {
            let lasts =
                marks.iter().rev().step_by(step).take_while(|it| it.request > first.request);
            lasts.map(|last| first.request..last.request + 1)
        });
        let mut found = Vec::from_iter([judged.clone()].into_iter().chain(parts).filter_map(test));
        found.sort_by(|one, other| other.0.total_cmp(&one.0));
        let (evidence, _, part) = found.into_iter().find(|(_, counted, part)| {
            let lasts = || counted * self.lasting_share(among(marks, part)) >= least;
            (!floor.must_last || lasts()) && self.has_risen_in_time([baseline, part])
        })?;
        let stretches = Stretches::new(self, self.unit(&part), [usual, self.share(&part)]);
        let Extent { began, ended, hurt, during, recurs } = stretches.extent(comparison, &part);
        // What the baseline has of the same incident is not usual.
        let before = self.share(&(baseline.start..baseline.end.min(began)));
        let usual = if before.trials >= usual.trials / 2.0 && before.value() < usual.value() {
            before
        } else {
            usual
        };
        let baseline = baseline.clone();
        let is_by_time = matches!(self.trials, Trials::Time);
        Some(Rise { evidence, usual, during, hurt, began, ended, baseline, is_by_time, recurs })
    }

    /// How much of the evidence of some marks counts, if those of one moment count as one.
    fn lasting_share(&self, marks: &[Point]) -> f64 {
        let time = |point: &Point| self.timeline.request(point).visits[0].record.1;
        let outer = marks.len() / 8;
        let lasted_ns = time(&marks[marks.len() - 1 - outer]).since(time(&marks[outer]));
        let moments =
            marks.chunk_by(|one, next| time(one).0 / MOMENT_NS == time(next).0 / MOMENT_NS);
        if lasted_ns < LASTING_NS { 0.0 } else { moments.count() as f64 / marks.len() as f64 }
    }
}

/// When a trouble lasted.
struct Extent {
    began: u32,
    /// `None` if it may still last.
    ended: Option<u32>,
    hurt: Vec<Point>,
    /// The share from its first request on, or within its bursts.
    during: Share,
    recurs: bool,
}

/// Finds the stretches of requests that a higher share explains better than the usual one, by a
/// cumulative sum (Page, Biometrika 41 (1954), 100-115).
struct Stretches<'m, 'a> {
    marks: &'m Marks<'a>,
    /// The evidence of a request with the mark, and against one without.
    gain: f64,
    loss: f64,
    /// Whether the baseline never has the mark.
    is_new: bool,
    /// The number of requests that count as one.
    unit: f64,
}

impl<'m, 'a> Stretches<'m, 'a> {
    fn new(marks: &'m Marks<'a>, unit: f64, [usual, during]: [Share; 2]) -> Self {
        let high = during.value().min(0.9).max((during.value() + usual.value()) / 2.0).min(0.999);
        let low = ((usual.marks + 0.5) / (usual.trials + 1.0)).min(high * 0.99);
        let gain = (high / low).ln();
        let loss = ((1.0 - low) / (1.0 - high)).ln();
        Stretches { marks, gain: gain / unit, loss: loss / unit, is_new: usual.marks == 0.0, unit }
    }

    /// `part` has the strongest evidence.
    fn extent(&self, comparison: &Comparison, part: &Range<u32>) -> Extent {
        let Stretches { marks, gain, loss, .. } = *self;
        let judged = &comparison.judged;
        let best = self.best(comparison, part);
        let main = best.start.min(part.start).max(judged.start)..best.end.max(part.end);
        let mut all = self.bursts(judged.start..main.start);
        let began = all.first().map_or(best.start, |first| first.start);
        all.push(main.clone());
        all.extend(self.bursts(main.end..judged.end));
        let end = all.last().filter(|last| **last != main).map_or(best.end, |last| last.end);
        let after = marks.share(&(end..judged.end));
        let pauses = all.windows(2).map(|two| marks.share(&(two[0].end..two[1].start)).trials);
        let is_over = loss * (after.trials - after.marks) - gain * after.marks > EVIDENCE_MIN
            && after.trials > pauses.fold(0.0, f64::max);
        let recurs = all.len() > 1;
        let shares = |all: &[Range<u32>]| {
            let sum = |of: fn(Share) -> f64| all.iter().map(|it| of(marks.share(it))).sum();
            Share { marks: sum(|it| it.marks), trials: sum(|it| it.trials) }
        };
        let of_bursts = shares(&all);
        if let Some(last) = all.last_mut().filter(|_| !is_over) {
            last.end = judged.end;
        }
        let hurt = match self.is_new {
            true => among(marks.marks, &(all[0].start..all[all.len() - 1].end)).to_vec(),
            false => Vec::from_iter(all.iter().flat_map(|it| among(marks.marks, it)).copied()),
        };
        all[0].start = hurt.first().map_or(all[0].start, |first| first.request);
        let during = if recurs { of_bursts } else { shares(&all) };
        Extent { began, ended: is_over.then_some(end - 1), hurt, during, recurs }
    }

    /// One heavy request of a sample makes no burst.
    fn gain_of(&self, mark: &Point) -> f64 {
        self.gain * self.marks.timeline.weight(mark).min(2.0 * self.unit)
    }

    /// The one with the most evidence among those that reach `part`.
    fn best(&self, comparison: &Comparison, part: &Range<u32>) -> Range<u32> {
        let slack = if self.is_new { NEW_MARK_SLACK / self.unit } else { 0.0 };
        let mut best = (0.0, part.clone());
        let mut sum = f64::NEG_INFINITY;
        let mut first = 0;
        let mut next = 0;
        for mark in among(self.marks.marks, &(comparison.earliest..comparison.judged.end)) {
            sum -= self.loss * self.marks.share(&(next..mark.request)).trials;
            if sum <= -slack {
                first = mark.request;
            }
            sum = sum.max(0.0) + self.gain_of(mark);
            next = mark.request + 1;
            if sum > best.0 && mark.request >= part.start {
                best = (sum, first..next);
            }
        }
        best.1
    }

    /// Those among some requests that are certain by themselves.
    fn bursts(&self, requests: Range<u32>) -> Vec<Range<u32>> {
        let (mut peaks, mut sum, mut next) = (Vec::<(f64, Range<u32>)>::new(), 0.0, requests.start);
        for mark in among(self.marks.marks, &requests) {
            sum -= self.loss * self.marks.share(&(next..mark.request)).trials;
            if peaks.last().is_none_or(|(peak, _)| sum <= (peak - EVIDENCE_MIN).max(0.0)) {
                sum = 0.0;
                peaks.push((0.0, mark.request..mark.request));
            }
            (sum, next) = (sum + self.gain_of(mark), mark.request + 1);
            if let Some((peak, stretch)) = peaks.last_mut().filter(|(peak, _)| sum > *peak) {
                (*peak, stretch.end) = (sum, next);
            }
        }
        peaks.into_iter().filter(|(peak, _)| *peak >= BURST_EVIDENCE_MIN).map(|it| it.1).collect()
    }
}
