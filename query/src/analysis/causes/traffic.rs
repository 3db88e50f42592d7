//! Finds services that have fallen silent, and entry services with many times their usual requests.

use std::ops::Range;

use indexmap::IndexMap;
use needle_storage::model::UnixNanos;

use super::finding::{Finding, Symptom};
use super::names::Name;
use super::rise::{Rise, Share, add_point, among};
use super::shown::ShownRows;
use super::timeline::{Comparison, Point, Timeline};

/// Exporters send in batches, and retry for some time.
const SILENCE_MIN_NS: i64 = 60_000_000_000;
/// A silence is so many times as long as any earlier pause, so that a periodic job has none.
const PAUSE_FACTOR: i64 = 4;
const EARLIER_REQUESTS_MIN: usize = 30;
const SILENCE_EVIDENCE_MIN: f64 = 12.0;
/// A surge has so many times the requests of the busiest earlier time.
const SURGE_FACTOR: usize = 4;
const SURGE_READ_MIN: usize = 10;
/// Requests are counted in this many parts of the range, and in earlier parts of the same length.
const PARTS: i64 = 20;
const EARLIER_PARTS_MIN: usize = 5;

type ByService = IndexMap<Name, Vec<Point>, ahash::RandomState>;

pub(super) fn findings(timeline: &Timeline, comparison: Option<&Comparison>) -> Vec<Finding> {
    let (mut visits, mut entries) = (ByService::default(), ByService::default());
    for (request, whole) in (0..).zip(&timeline.requests) {
        for (visit, own) in (0..).zip(&whole.visits).filter(|(_, own)| !own.is_unanswered) {
            let point = Point::of(request, visit);
            add_point(visits.entry(own.service).or_default(), point);
            if visit == 0 && whole.has_id() && !whole.is_background {
                entries.entry(own.service).or_default().push(point);
            }
        }
    }
    let silences =
        visits.iter().filter_map(|(service, points)| silence(timeline, *service, points));
    let surges =
        entries.iter().filter_map(|(service, it)| surge(timeline, comparison?, *service, it));
    silences.chain(surges).collect()
}

/// The last silence of a service that reaches into the range. Its hurt requests are the last ones
/// before it, with a weight that makes them stand for those that are missing.
fn silence(timeline: &Timeline, service: Name, points: &[Point]) -> Option<Finding> {
    let range = &timeline.periods.range;
    let points = among(points, &(0..timeline.within(range).end));
    let times =
        Vec::from_iter(points.iter().map(|it| timeline.time(it.request)).chain([range.end]));
    let read = |from: UnixNanos, to: UnixNanos| to.since(from);
    let absent_at_first_ns = read(timeline.requests.first()?.time, times[0]);
    let (mut longest_ns, mut found) = (0, None);
    for (last, pause) in times.windows(2).enumerate() {
        let (active_ns, pause_ns) = (read(times[0], pause[0]), read(pause[0], pause[1]));
        // A job that has run once was absent before, too.
        let usual_ns = longest_ns.max(if active_ns < pause_ns { absent_at_first_ns } else { 0 });
        let evidence = last as f64 * (1.0 + pause_ns as f64 / active_ns.max(1) as f64).ln();
        let is_silence = last >= EARLIER_REQUESTS_MIN
            && pause[1] > range.start
            && pause[1].since(pause[0]) >= SILENCE_MIN_NS
            && pause_ns >= PAUSE_FACTOR.saturating_mul(usual_ns)
            && evidence >= SILENCE_EVIDENCE_MIN;
        if is_silence {
            found = Some((last, evidence));
        } else {
            longest_ns = longest_ns.max(pause_ns);
        }
    }
    let (last, evidence) = found?;
    let before = &points[last - EARLIER_REQUESTS_MIN..=last];
    let earlier: f64 = points[..last].iter().map(|point| timeline.weight(point)).sum();
    let rate = earlier / read(times[0], times[last]).max(1) as f64;
    let missing = rate * times[last + 1].since(times[last].max(range.start)) as f64;
    let rise = Rise {
        evidence,
        during: Share { marks: missing, trials: missing },
        began: points[last].request,
        ended: points.get(last + 1).map(|next| next.request),
        baseline: points[0].request..points[last].request + 1,
        ..Rise::default()
    };
    let symptom = Symptom::Silent {
        last: times[last],
        for_ns: times[last + 1].since(times[last]),
        has_other_records: false,
    };
    let score =
        evidence.min(rate * read(times[last].max(range.start), times[last + 1]) as f64 * 2.0);
    Some(Finding { spared: before.to_vec(), ..Finding::new(service, symptom, rise, score) })
}

fn surge(
    timeline: &Timeline,
    comparison: &Comparison,
    service: Name,
    points: &[Point],
) -> Option<Finding> {
    let range = &timeline.periods.range;
    let clock = |point: &Point| timeline.time(point.request).since(UnixNanos(0));
    let count =
        |points: &[Point]| points.iter().map(|it| timeline.weight(it)).sum::<f64>() as usize;
    let part_ns = (range.end.since(range.start) / PARTS).max(1);
    let parts_of = |requests: &Range<u32>| -> Vec<&[Point]> {
        among(points, requests)
            .chunk_by(|one, next| clock(one) / part_ns == clock(next) / part_ns)
            .collect()
    };
    let earlier = match timeline.periods.is_baseline_given {
        true => parts_of(&comparison.baseline),
        false => parts_of(&(0..comparison.baseline.end)),
    };
    // The newest parts of the baseline may have the beginning of the surge.
    let mut counts = Vec::from_iter(earlier.iter().map(|part| count(part)));
    counts.sort_unstable();
    let busy = *counts.get(counts.len() * 9 / 10).filter(|_| counts.len() >= EARLIER_PARTS_MIN)?;
    let limit = SURGE_FACTOR * busy + EARLIER_REQUESTS_MIN;
    // A part of a sample may have a few heavy requests by chance.
    let is_high = |part: &[Point]| count(part) >= limit && part.len() >= SURGE_READ_MIN;
    let mut high = parts_of(&comparison.judged);
    let is_surge = high.iter().any(|part| is_high(part));
    // A steady surge near the limit is below it in some parts.
    high.retain(|part| is_surge && count(part) >= busy.midpoint(limit));
    let (hurt, usual) = (high.concat(), counts.iter().sum::<usize>() as f64 / counts.len() as f64);
    let (first, last) = (*hurt.first()?, *hurt.last()?);
    let factor = count(&hurt) as f64 / high.len() as f64 / usual;
    let is_over = range.end.since(timeline.time(last.request)) > part_ns;
    let rise = Rise {
        evidence: (high.len() as f64 * usual * factor.ln()).max(SILENCE_EVIDENCE_MIN),
        usual: Share { marks: 1.0, trials: factor },
        during: Share { marks: 1.0, trials: 1.0 },
        began: first.request,
        ended: is_over.then_some(last.request),
        baseline: comparison.baseline.clone(),
        hurt,
        ..Rise::default()
    };
    let spared = among(points, &rise.baseline).to_vec();
    // More requests hurt nobody by themselves.
    let score = rise.evidence / 4.0;
    let bad = among(points, &(first.request..last.request + 1)).to_vec();
    let shown = ShownRows { bad, ..ShownRows::default() };
    Some(Finding { spared, shown, ..Finding::new(service, Symptom::Surge { factor }, rise, score) })
}
