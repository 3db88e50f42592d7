//! Tests whether the share of requests with some mark has risen, and finds when it did.
//!
//! The *evidence* is the logarithm of the likelihood ratio of "two shares" against "one share",
//! which is half the G statistic (Sokal and Rohlf, Biometry, chapter 17).

use std::ops::Range;

use super::timeline::{Comparison, Point, Timeline};

/// Chance gives this much evidence in about one of 30,000 tests.
pub(crate) const EVIDENCE_MIN: f64 = 8.0;
/// A part of the range is the best of many. It needs this much more, and the logarithm of the
/// number of such parts that fit into the range.
const EVIDENCE_OF_PART: f64 = 1.5;
/// A further burst of a trouble needs this much.
const BURST_EVIDENCE_MIN: f64 = 12.0;
const MARKS_MIN: usize = 2;
/// A symptom is frequent if its share rises by this much, in so large a part of the range.
const FREQUENT_RISE: f64 = 0.03;
const FREQUENT_PART: f64 = 0.25;
/// The least severity of a symptom that all requests have.
const SEVERITY_OF_ALL: f64 = 0.75;
/// An older baseline differs more by itself, so it needs more evidence and a larger rise.
const OLDER_EVIDENCE_MIN: f64 = 16.0;
const OLDER_RISE_FACTOR: f64 = 4.0;
/// A part of the range begins and ends at one of this many marks.
const PART_BORDERS: usize = 32;
/// A share must grow by this factor, or else by `LARGE_RISE`.
const FACTOR_MIN: f64 = 3.0;
const LARGE_RISE: f64 = 0.3;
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
    /// The same over the whole range.
    pub(crate) rise_in_range: f64,
    /// Whether a short burst is no trouble.
    pub(crate) must_last: bool,
    pub(crate) evidence: f64,
    /// The evidence that chance adds to the best of many series.
    pub(crate) of_many: f64,
}

impl Floor {
    pub(crate) const fn of(rise: f64, rise_in_range: f64) -> Floor {
        Floor { rise, rise_in_range, must_last: false, evidence: EVIDENCE_MIN, of_many: 0.0 }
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

impl Share {
    pub(crate) fn value(self) -> f64 {
        self.marks / self.trials.max(1.0)
    }

    fn log_likelihood(self) -> f64 {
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

/// The requests with a mark, among those that could have it.
#[derive(Clone, Copy)]
pub(crate) struct Marks<'a> {
    pub(crate) timeline: &'a Timeline,
    pub(crate) marks: &'a [Point],
    pub(crate) trials: Trials<'a>,
}

impl Marks<'_> {
    pub(crate) fn share(&self, requests: &Range<u32>) -> Share {
        let trials = match self.trials {
            Trials::Of(points) => among(points, requests).len() as f64,
            Trials::Time if requests.is_empty() => 0.0,
            Trials::Time => {
                let (timeline, range) = (self.timeline, &self.timeline.periods.range);
                let between = |from, to| (timeline.read_ns(to) - timeline.read_ns(from)) as f64;
                let passed =
                    between(timeline.time(requests.start), timeline.time(requests.end - 1));
                requests.len() as f64
                    + RANGE_TRIALS * passed / between(range.start, range.end).max(1.0)
            }
        };
        Share { marks: among(self.marks, requests).len() as f64, trials }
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
        let (usual, marks) = (self.share(baseline), among(self.marks, judged));
        let (least, rise_min, severity) = match is_older {
            true => (OLDER_EVIDENCE_MIN, floor.rise * OLDER_RISE_FACTOR, 1.0),
            false => (floor.evidence, floor.rise, severity),
        };
        let at_best = Share { marks: marks.len() as f64, trials: marks.len() as f64 };
        if marks.len() < MARKS_MIN || usual.evidence_of(at_best) * severity < least {
            return None;
        }
        let all = self.share(judged).trials;
        // The evidence, and what of it counts against `least`.
        let test = |part: Range<u32>| {
            let during = self.share(&part);
            let (rise, of_all) = (during.value() - usual.value(), during.trials / all);
            let is_large = during.value() >= FACTOR_MIN * usual.value() || rise >= LARGE_RISE;
            let is_felt = is_large && rise >= rise_min && rise * of_all >= floor.rise_in_range;
            let choice = if part == *judged { 0.0 } else { EVIDENCE_OF_PART - of_all.ln() };
            let evidence = usual.evidence_of(during) - choice - floor.of_many;
            let is_frequent = rise >= FREQUENT_RISE && of_all >= FREQUENT_PART;
            let severity = if is_frequent { severity } else { severity.min(1.0) };
            let counted = evidence * severity.max(SEVERITY_OF_ALL * rise);
            (is_felt && counted >= least).then_some((evidence, counted, part))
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
            !floor.must_last || counted * self.lasting_share(among(marks, part)) >= least
        })?;
        let during = self.share(&part);
        let Extent { began, ended, hurt, of_bursts } =
            Extent::of(self, comparison, &part, (usual, during));
        let (during, recurs) = (of_bursts.unwrap_or(during), of_bursts.is_some());
        let (baseline, is_by_time) = (baseline.clone(), matches!(self.trials, Trials::Time));
        Some(Rise { evidence, usual, during, hurt, began, ended, baseline, is_by_time, recurs })
    }

    /// How much of the evidence of some marks counts, if those of one moment count as one.
    fn lasting_share(&self, marks: &[Point]) -> f64 {
        let request = |point: &Point| &self.timeline.requests[point.request as usize];
        let outer = marks.len() / 8;
        let (first, last) = (request(&marks[outer]), request(&marks[marks.len() - 1 - outer]));
        let moment = |point: &Point| request(point).time.0 / MOMENT_NS;
        let moments = marks.chunk_by(|one, next| moment(one) == moment(next));
        let moments: f64 = moments.map(|same| f64::from(request(&same[0]).weight)).sum();
        if last.time.since(first.time) < LASTING_NS { 0.0 } else { moments / marks.len() as f64 }
    }
}

/// When a trouble lasted.
struct Extent {
    began: u32,
    /// `None` if it may still last.
    ended: Option<u32>,
    hurt: Vec<Point>,
    /// The share within its bursts, if it has several.
    of_bursts: Option<Share>,
}

/// Finds the stretches of requests that a higher share explains better than the usual one, by a
/// cumulative sum (Page, Biometrika 41 (1954), 100-115).
struct Stretches<'a> {
    marks: &'a Marks<'a>,
    /// The evidence of a request with the mark, and against one without.
    gain: f64,
    loss: f64,
}

impl Extent {
    /// `part` has the strongest evidence.
    fn of(
        marks: &Marks<'_>,
        comparison: &Comparison,
        part: &Range<u32>,
        (usual, during): (Share, Share),
    ) -> Extent {
        let high = during.value().min(0.9).max((during.value() + usual.value()) / 2.0).min(0.999);
        let low = ((usual.marks + 0.5) / (usual.trials + 1.0)).min(high * 0.99);
        let (gain, loss) = ((high / low).ln(), ((1.0 - low) / (1.0 - high)).ln());
        let (stretches, judged) = (Stretches { marks, gain, loss }, &comparison.judged);
        let best = stretches.best(comparison, part);
        let main = best.start.min(part.start).max(judged.start)..best.end.max(part.end);
        let mut all = stretches.bursts(judged.start..main.start);
        let began = all.first().map_or(best.start, |first| first.start);
        all.push(main.clone());
        all.extend(stretches.bursts(main.end..judged.end));
        let end = all.last().filter(|last| **last != main).map_or(best.end, |last| last.end);
        let after = marks.share(&(end..judged.end));
        let pauses = all.windows(2).map(|two| marks.share(&(two[0].end..two[1].start)).trials);
        let is_over = loss * (after.trials - after.marks) - gain * after.marks > EVIDENCE_MIN
            && after.trials > pauses.fold(0.0, f64::max);
        let of_bursts = all.iter().map(|it| marks.share(it)).reduce(|sum, next| Share {
            marks: sum.marks + next.marks,
            trials: sum.trials + next.trials,
        });
        if let Some(last) = all.last_mut().filter(|_| !is_over) {
            last.end = judged.end;
        }
        let hurt = all.iter().flat_map(|stretch| among(marks.marks, stretch)).copied().collect();
        Extent {
            began,
            ended: is_over.then_some(end - 1),
            hurt,
            of_bursts: of_bursts.filter(|_| all.len() > 1),
        }
    }
}

impl Stretches<'_> {
    /// The one with the most evidence among those that reach `part`.
    fn best(&self, comparison: &Comparison, part: &Range<u32>) -> Range<u32> {
        let (mut best, mut sum, mut first, mut next) = ((0.0, part.clone()), 0.0, 0, 0);
        for mark in among(self.marks.marks, &(comparison.earliest..comparison.judged.end)) {
            sum -= self.loss * self.marks.share(&(next..mark.request)).trials;
            if sum <= 0.0 {
                (sum, first) = (0.0, mark.request);
            }
            (sum, next) = (sum + self.gain, mark.request + 1);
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
            (sum, next) = (sum + self.gain, mark.request + 1);
            if let Some((peak, stretch)) = peaks.last_mut().filter(|(peak, _)| sum > *peak) {
                (*peak, stretch.end) = (sum, next);
            }
        }
        peaks.into_iter().filter(|(peak, _)| *peak >= BURST_EVIDENCE_MIN).map(|it| it.1).collect()
    }
}
