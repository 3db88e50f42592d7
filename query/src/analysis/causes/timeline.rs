//! Holds the requests that were read, in the order of time, and chooses baselines among them.

use std::collections::HashMap;
use std::ops::Range;

use needle_storage::model::UnixNanos;

use super::names::{Name, Names};
use super::request::{Failure, FailureKind, Request, Visit};

/// With fewer requests, a period is neither a baseline nor judged.
pub(crate) const REQUESTS_MIN: u32 = 10;
/// A baseline takes in older periods until it has this many requests, or twice those of the range.
const BASELINE_REQUESTS: u32 = 1_000;
/// A call has a usual callee if this service has answered so many, and nearly all answered ones.
const ANSWERS_MIN: u32 = 5;

/// The times that were read.
#[derive(Clone, Debug)]
pub(crate) struct Periods {
    pub(crate) range: Range<UnixNanos>,
    /// The baseline that the client has named, or the times before the range, the newest first.
    pub(crate) others: Vec<Range<UnixNanos>>,
    pub(crate) is_baseline_given: bool,
}

#[derive(Debug)]
pub(crate) struct Timeline {
    pub(crate) names: Names,
    pub(crate) requests: Vec<Request>,
    pub(crate) periods: Periods,
    /// The slices of time whose requests were read, each with the length of all earlier ones.
    slices: Vec<(Range<UnixNanos>, i64)>,
}

/// A visit of a request, with a value. A request has at most one point in a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Point {
    pub(crate) request: u32,
    pub(crate) visit: u32,
    pub(crate) value: i64,
}

/// Two sets of requests, by their numbers.
#[derive(Clone, Debug)]
pub(crate) struct Comparison {
    pub(crate) baseline: Range<u32>,
    pub(crate) judged: Range<u32>,
    /// A trouble may have begun with this request.
    pub(crate) earliest: u32,
    /// Whether a newer baseline exists. This one is only for trouble that the newer one has too.
    pub(crate) is_older: bool,
}

impl Timeline {
    pub(crate) fn new(
        names: Names,
        mut requests: Vec<Request>,
        periods: Periods,
        mut slices: Vec<Range<UnixNanos>>,
    ) -> Timeline {
        requests.retain(|request| !request.visits.is_empty());
        requests.sort_by_key(|request| (request.time, request.visits[0].record.0));
        add_unanswered_visits(&mut requests);
        slices.sort_by_key(|slice| slice.start);
        let mut before_ns = 0_i64;
        let with_length = |slice: Range<UnixNanos>| {
            let own_ns = slice.end.since(slice.start);
            before_ns = before_ns.saturating_add(own_ns);
            (slice, before_ns - own_ns)
        };
        Timeline { names, requests, periods, slices: slices.into_iter().map(with_length).collect() }
    }

    pub(crate) fn time(&self, request: u32) -> UnixNanos {
        self.requests[request as usize].time
    }

    pub(crate) fn visit(&self, point: &Point) -> &Visit {
        &self.requests[point.request as usize].visits[point.visit as usize]
    }

    /// The time of some requests, of which there is at least one.
    pub(crate) fn period_of(&self, requests: &Range<u32>) -> Range<UnixNanos> {
        self.time(requests.start)..self.time(requests.end - 1).saturating_add_signed(1)
    }

    /// The numbers of the requests of a period.
    pub(crate) fn within(&self, period: &Range<UnixNanos>) -> Range<u32> {
        let first = |time| self.requests.partition_point(|request| request.time < time) as u32;
        first(period.start)..first(period.end)
    }

    /// How much of the time before an instant was read. Rates are by this clock.
    pub(crate) fn read_ns(&self, time: UnixNanos) -> i64 {
        let begun = &self.slices[..self.slices.partition_point(|(slice, _)| slice.start <= time)];
        begun.last().map_or(0, |(slice, before_ns)| {
            before_ns.saturating_add(time.min(slice.end).since(slice.start))
        })
    }

    /// Whether the requests before the range cover a quarter of its length.
    fn has_long_past(&self) -> bool {
        let Range { start, end } = self.periods.range;
        self.requests.first().is_some_and(|first| start.since(first.time) >= end.since(start) / 4)
    }

    /// The comparisons that have enough requests, that with the newest baseline first.
    pub(crate) fn comparisons(&self) -> Vec<Comparison> {
        let judged = self.within(&self.periods.range);
        let mut baselines = Vec::from_iter(self.periods.others.iter().map(|it| self.within(it)));
        if !self.periods.is_baseline_given {
            baselines = older_and_older(&baselines, &judged, self.has_long_past());
        }
        let is_enough = |requests: &Range<u32>| requests.len() as u32 >= REQUESTS_MIN;
        let mut comparisons = Vec::new();
        for baseline in baselines.into_iter().filter(is_enough) {
            let (earliest, judged) = match self.periods.is_baseline_given {
                true => (judged.start, judged.clone()),
                false => (baseline.start, judged.start.max(baseline.end)..judged.end),
            };
            if is_enough(&judged) || !self.periods.is_baseline_given && baseline.end <= judged.start
            {
                let is_older = !comparisons.is_empty();
                comparisons.push(Comparison { baseline, judged, earliest, is_older });
            }
        }
        comparisons
    }
}

/// Baselines from the periods before the range. The last ones are the first parts of all records,
/// which are within the range if there is too little before it.
fn older_and_older(
    periods: &[Range<u32>],
    judged: &Range<u32>,
    has_long_past: bool,
) -> Vec<Range<u32>> {
    let wanted = BASELINE_REQUESTS.min(2 * judged.len() as u32).max(10 * REQUESTS_MIN);
    let mut baselines: Vec<Range<u32>> = Vec::new();
    for (at, period) in periods.iter().enumerate().filter(|(_, period)| !period.is_empty()) {
        let mut starts = periods[at..].iter().map(|older| older.start);
        baselines.push(starts.find(|start| period.end - start >= wanted).unwrap_or(0)..period.end);
    }
    // In a surge, the range has many times the requests of a long time before it.
    let enough = if has_long_past { 10 * REQUESTS_MIN } else { wanted };
    if judged.start < (judged.len() as u32 / 4).min(enough) {
        baselines = Vec::from_iter(Some(0..judged.end / 2));
    }
    let oldest = baselines.last().map_or(0, |oldest| oldest.end);
    baselines.extend([2, 4].map(|parts| 0..oldest / parts));
    baselines
}

/// Turns each call without a callee into a visit of the service that usually answers it.
fn add_unanswered_visits(requests: &mut [Request]) {
    type Callees = HashMap<Name, u32, ahash::RandomState>;
    let mut answers: HashMap<(Name, Name, Name), Callees, ahash::RandomState> = HashMap::default();
    for request in requests.iter() {
        for visit in &request.visits {
            let Some((caller, call)) = visit.caller.zip(visit.call) else { continue };
            let key = (request.visits[caller as usize].service, call.name, call.peer);
            *answers.entry(key).or_default().entry(visit.service).or_default() += 1;
        }
    }
    let usual_callee = |key| {
        let callees = answers.get(&key)?;
        let least = ANSWERS_MIN.max(callees.values().sum::<u32>() * 9 / 10);
        callees.iter().find(|(_, count)| **count >= least).map(|(callee, _)| *callee)
    };
    for request in requests {
        let mut unanswered = Vec::new();
        for (caller, visit) in (0..).zip(&mut request.visits) {
            visit.outside_calls.retain(|call| {
                let Some(service) = usual_callee((visit.service, call.name, call.peer)) else {
                    return true;
                };
                let failure = call.failure.map(|it| Failure { kind: FailureKind::OfCaller, ..it });
                unanswered.push(Visit {
                    service,
                    caller: Some(caller),
                    call: Some(*call),
                    record: call.record,
                    is_unanswered: true,
                    failures: Vec::from_iter(failure),
                    has_failed: failure.is_some(),
                    ..Visit::default()
                });
                false
            });
            visit.failures.extend(visit.outside_calls.iter().filter_map(|call| call.failure));
        }
        request.visits.extend(unanswered);
    }
}
