//! Holds the requests that were read, in the order of time, and chooses baselines among them.

use std::collections::HashMap;
use std::ops::Range;

use needle_storage::model::UnixNanos;

use super::callees;
use super::names::{Name, Names};
use super::request::{Call, Failure, Process, Request, Visit};

/// With fewer requests, a period is neither a baseline nor judged.
pub(crate) const REQUESTS_MIN: u32 = 10;
/// A baseline takes in older periods until it has this many requests, or twice those of the range.
const BASELINE_REQUESTS: u32 = 1_000;
/// The access lines of a route are a series of their own from this number on.
const ROUTE_LINES_MIN: usize = 50;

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
    /// From this time on, the failed and slow requests of what has risen were counted.
    pub(crate) counted_from: UnixNanos,
    /// The groups of errors that the times before the range have only once.
    pub(crate) single_errors: usize,
    addresses: callees::Addresses,
    /// For each request and for the end, the sum of the weights before it.
    weights: Vec<f64>,
    /// The numbers of those that are no background journeys.
    served: Vec<u32>,
}

/// A visit of a request or one of its calls, with a value. A request has at most one point in a
/// list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Point {
    pub(crate) request: u32,
    pub(crate) visit: u32,
    /// Its place among the outside calls of the visit.
    pub(crate) call: Option<u32>,
    pub(crate) value: i64,
}

impl Point {
    pub(crate) fn of(request: u32, visit: u32) -> Point {
        Point { request, visit, call: None, value: 0 }
    }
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
    pub(crate) fn new(names: Names, mut requests: Vec<Request>, periods: Periods) -> Timeline {
        requests.retain(|request| !request.visits.is_empty());
        requests.sort_by_key(|request| (request.time, request.visits[0].record.0));
        let addresses = callees::complete(&mut requests, &names);
        unmark_stray_logs(&mut requests);
        pool_rare_routes(&mut requests);
        drop_single_place(&mut requests, |process| &mut process.zone);
        drop_single_place(&mut requests, |process| &mut process.machine);
        let sums = requests.iter().scan(0.0, |sum, request| {
            *sum += f64::from(request.weight);
            Some(*sum)
        });
        let weights = std::iter::once(0.0).chain(sums).collect();
        let served = (0..).zip(&requests).filter(|(_, request)| !request.is_background);
        let served = served.map(|(number, _)| number).collect();
        let counted_from = UnixNanos::MAX;
        Timeline {
            names,
            requests,
            periods,
            counted_from,
            single_errors: 0,
            addresses,
            weights,
            served,
        }
    }

    pub(crate) fn request(&self, point: &Point) -> &Request {
        &self.requests[point.request as usize]
    }

    /// Whether only some requests of the time range were read.
    pub(crate) fn is_sampled(&self) -> bool {
        let range = self.within(&self.periods.range);
        self.weight_of(&range).round() > range.len() as f64
    }

    pub(crate) fn weight(&self, point: &Point) -> f64 {
        f64::from(self.request(point).weight)
    }

    /// The number of journeys that some stand for.
    pub(crate) fn weight_of(&self, requests: &Range<u32>) -> f64 {
        self.weights[requests.end as usize] - self.weights[requests.start as usize]
    }

    /// Those of some journeys that are requests.
    pub(crate) fn served(&self, requests: &Range<u32>) -> &[u32] {
        let first = |number| self.served.partition_point(|own| *own < number);
        &self.served[first(requests.start)..first(requests.end.max(requests.start))]
    }

    /// The service behind a target whose records join no call to it.
    pub(crate) fn service_of(&self, target: Name) -> Option<Name> {
        self.addresses.hosts.get(&target).copied()
    }

    /// The callee of a service that proxies reach at an address.
    pub(crate) fn callee_at(&self, caller: Name, address: Name) -> Option<Name> {
        self.addresses.upstreams.get(&(caller, address)).copied()
    }

    /// Whether the operation of a visit calls an address, as the errors of some visits show.
    pub(crate) fn uses(&self, visit: &Visit, address: Name) -> bool {
        self.addresses.uses.contains(&(visit.service, visit.operation, address))
    }

    /// The outside call of a point.
    pub(crate) fn call(&self, point: &Point) -> Option<&Call> {
        Some(&self.visit(point).outside_calls[point.call? as usize])
    }

    /// The visit that has called that of a point.
    pub(crate) fn caller(&self, point: &Point) -> Option<&Visit> {
        Some(&self.request(point).visits[self.visit(point).caller? as usize])
    }

    /// The failures that began at a point.
    pub(crate) fn failures(&self, point: &Point) -> &[Failure] {
        self.call(point).map_or(&self.visit(point).failures, |call| call.failure.as_slice())
    }

    /// The time from the first of some requests to the last, in seconds and at least one.
    pub(crate) fn seconds(&self, requests: &Range<u32>) -> f64 {
        let period = (!requests.is_empty()).then(|| self.period_of(requests));
        (period.map_or(0, |period| period.end.since(period.start)) as f64 / 1e9).max(1.0)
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

    /// Whether the requests before the range cover a quarter of its length.
    fn has_long_past(&self) -> bool {
        let Range { start, end } = self.periods.range;
        let first = self.served.first().map(|first| self.time(*first));
        first.is_some_and(|first| start.since(first) >= end.since(start) / 4)
    }

    /// The comparisons that have enough requests, that with the newest baseline first.
    pub(crate) fn comparisons(&self) -> Vec<Comparison> {
        let judged = self.within(&self.periods.range);
        let mut baselines = Vec::from_iter(self.periods.others.iter().map(|it| self.within(it)));
        if !self.periods.is_baseline_given {
            baselines = self.older_and_older(&baselines, &judged);
        }
        let is_enough = |requests: &Range<u32>| self.served(requests).len() as u32 >= REQUESTS_MIN;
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

    /// Baselines from the periods before the range. The last ones are the first parts of all
    /// requests, which are within the range if there are too few before it.
    fn older_and_older(&self, periods: &[Range<u32>], judged: &Range<u32>) -> Vec<Range<u32>> {
        let count = |requests: Range<u32>| self.served(&requests).len() as u32;
        let wanted = BASELINE_REQUESTS.min(2 * count(judged.clone())).max(10 * REQUESTS_MIN);
        // A sample of a busy time is as large as it gets.
        let is_large = |requests: Range<u32>| {
            let is_busy =
                self.weight_of(&requests) >= f64::from(2 * wanted + requests.len() as u32);
            count(requests) >= if is_busy { 10 * REQUESTS_MIN } else { wanted }
        };
        let mut baselines: Vec<Range<u32>> = Vec::new();
        for (at, period) in periods.iter().enumerate().filter(|(_, period)| !period.is_empty()) {
            let mut starts = periods[at..].iter().map(|older| older.start);
            baselines
                .push(starts.find(|start| is_large(*start..period.end)).unwrap_or(0)..period.end);
        }
        // In a surge, the range has many times the requests of a long time before it.
        let enough = if self.has_long_past() { 10 * REQUESTS_MIN } else { wanted };
        if count(0..judged.start) < (count(judged.clone()) / 4).min(enough) {
            baselines = vec![self.first_part(judged.end, 2)];
        }
        let oldest = baselines.last().map_or(0, |oldest| oldest.end);
        baselines.extend([2, 4].map(|parts| self.first_part(oldest, parts)));
        baselines
    }

    /// The first of so many parts of the requests before `end`.
    fn first_part(&self, end: u32, parts: usize) -> Range<u32> {
        let served = self.served(&(0..end));
        let weight = |number: &u32| f64::from(self.requests[*number as usize].weight);
        let mut left = served.iter().map(weight).sum::<f64>() / parts as f64;
        let is_beyond = |number: &&u32| {
            left -= weight(number);
            left < 0.0
        };
        0..served.iter().find(is_beyond).copied().unwrap_or(0)
    }
}

/// Takes the operation from access lines without ids if it is rare. A path may have a name in it.
fn pool_rare_routes(requests: &mut [Request]) {
    let mut by_route: HashMap<_, Vec<&mut Visit>, ahash::RandomState> = HashMap::default();
    for line in requests.iter_mut().filter(|it| !it.has_id()).flat_map(|it| &mut it.visits) {
        by_route.entry((line.service, line.operation)).or_default().push(line);
    }
    let rare = by_route.into_values().filter(|lines| lines.len() < ROUTE_LINES_MIN);
    rare.flatten().for_each(|line| line.operation = Name::NONE);
}

/// An error log with an id is a failed request only in a service whose requests are such logs. As
/// in `needle services`, these must be over twice as many as its spans and access lines.
fn unmark_stray_logs(requests: &mut [Request]) {
    let is_of_logs = |visit: &Visit| !visit.operation.is_some() && !visit.has_broken;
    let mut counts: HashMap<Name, [f32; 2]> = HashMap::new();
    for request in requests.iter().filter(|request| request.has_id()) {
        for visit in request.visits.iter().filter(|visit| !visit.is_unanswered) {
            counts.entry(visit.service).or_default()[usize::from(is_of_logs(visit))] +=
                request.weight;
        }
    }

    let visits = requests.iter_mut().flat_map(|request| &mut request.visits);
    for visit in visits.filter(|visit| is_of_logs(visit)) {
        let [named, of_logs] = counts.get(&visit.service).copied().unwrap_or_default();
        visit.is_failed_request &= of_logs > 2.0 * named;
    }
}

/// Forgets the zone or the machine if the records name only one. It would only tell the services
/// that log it from those that do not.
fn drop_single_place(requests: &mut [Request], place_of: fn(&mut Process) -> &mut Name) {
    let visits = requests.iter_mut().flat_map(|request| &mut request.visits);
    let places = visits.map(|visit| place_of(&mut visit.process));
    let named = Vec::from_iter(places.filter(|place| place.is_some()));
    if named.windows(2).all(|pair| pair[0] == pair[1]) {
        named.into_iter().for_each(|place| *place = Name::NONE);
    }
}
