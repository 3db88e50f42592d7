//! Cuts requests into *rows*: the own work of each visit, the way of each call, each call to an
//! outside system and each wait in a queue. Like rows form a *series*.

use std::collections::{HashMap, HashSet};

use indexmap::IndexMap;

use super::names::Name;
use super::request::{Call, Request, Visit};
use super::rise::add_point;
use super::timeline::{Comparison, Point, Timeline};

/// The operations with new names replace the old ones if they are this share of what the
/// instances that have them do.
const REPLACING_SHARE: f64 = 0.8;
/// Logs with one id that are further apart are no slow request. A periodic task may keep its id for
/// all its runs, as those of OpenStack do.
const LOGGED_REQUEST_NS_MAX: i64 = 120_000_000_000;

/// What equal calls have in common.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct CallKey {
    pub(crate) target: Name,
    pub(crate) label: Name,
    pub(crate) statement: Name,
}

impl CallKey {
    pub(crate) fn of(call: &Call) -> CallKey {
        CallKey { target: call.target, label: call.name, statement: call.statement }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Measure {
    OwnTime,
    /// The duration that a log without ids states.
    Stated,
    /// The duration of a call that no visit answers.
    OutsideCall(CallKey),
    /// The time of a call from this service, outside of the callee.
    Gap(Name),
    /// The time from a message to this queue to its consumer.
    Queue(Name),
    /// The number of calls of a visit.
    Calls,
    /// The sum of the usual durations of its calls. It grows with more calls and with slow new
    /// ones, and not with a slow callee.
    Waits,
    /// Whether a visit has failed.
    Outcome,
    /// Whether a call to an outside system has.
    CallOutcome(CallKey),
}

impl Measure {
    pub(crate) fn is_outcome(self) -> bool {
        matches!(self, Measure::Outcome | Measure::CallOutcome(_))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Series {
    pub(crate) service: Name,
    /// None for all of them.
    pub(crate) operation: Name,
    pub(crate) measure: Measure,
    /// Of an outcome. A service may fail for one caller and serve another in the same request.
    pub(crate) caller: Name,
    /// Whether its requests have spans. A sampler changes the other ones.
    pub(crate) is_traced: bool,
}

/// The rows of each series. Of the rows of one request, a series has the worst.
#[derive(Default)]
pub(crate) struct Table {
    pub(crate) series: IndexMap<Series, Vec<Point>, ahash::RandomState>,
}

/// What the newest baseline knows.
#[derive(Default)]
struct Known {
    /// The median duration of the calls of a service, with their callee. Those to a callee are also
    /// known together, without a key.
    calls: HashMap<(Name, Name, CallKey), i64, ahash::RandomState>,
    operations: HashSet<(Name, Name), ahash::RandomState>,
}

impl Table {
    pub(crate) fn of(timeline: &Timeline, first: Option<&Comparison>) -> Table {
        let mut table = Table::default();
        let Some(first) = first else { return table };
        let known = Known::of(&timeline.requests[as_indexes(&first.baseline)]);
        for (number, request) in (0..).zip(&timeline.requests) {
            table.add_request(number, request, &known);
        }
        table.add_renamed(timeline, first, &known);
        table
    }

    fn add_request(&mut self, number: u32, request: &Request, known: &Known) {
        let is_traced = request.is_traced();
        let waits = known.waits(request);
        for ((at, visit), waits_ns) in (0..).zip(&request.visits).zip(waits) {
            let caller = visit.caller.map(|caller| request.visits[caller as usize].service);
            let mut add = |operation, measure: Measure, call, value| {
                let is_traced = is_traced || measure.is_outcome();
                let caller = caller.filter(|_| measure == Measure::Outcome).unwrap_or_default();
                let series =
                    Series { service: visit.service, operation, measure, caller, is_traced };
                let point = Point { request: number, visit: at, call, value };
                add_point(self.series.entry(series).or_default(), point);
            };
            add(visit.operation, Measure::Outcome, None, visit.failures.len() as i64);
            if visit.is_unanswered {
                continue;
            }
            let is_job = request.has_id() && visit.duration_ns > LOGGED_REQUEST_NS_MAX;
            // Without spans, its own time has the timeouts of its calls. It counts for the error.
            let has_timed_out = request.has_id()
                && !visit.is_span
                && visit.failures.iter().any(|it| it.is_overload && it.has_text);
            if !has_timed_out && (visit.operation.is_some() || visit.duration_ns > 0 && !is_job) {
                let measure = if request.has_id() { Measure::OwnTime } else { Measure::Stated };
                add(visit.operation, measure, None, visit.own_ns);
            }
            if visit.is_span && visit.operation.is_some() {
                add(visit.operation, Measure::Calls, None, i64::from(visit.calls));
                add(visit.operation, Measure::Waits, None, waits_ns);
            }
            // The duration of a failed call is that of a timeout or of a refusal.
            for (place, call) in (0..).zip(&visit.outside_calls) {
                let key = CallKey::of(call);
                let has_failed = call.failure.is_some();
                add(Name::NONE, Measure::CallOutcome(key), Some(place), i64::from(has_failed));
                if !has_failed {
                    add(Name::NONE, Measure::OutsideCall(key), Some(place), call.duration_ns);
                }
            }
            if let Some(queued_ns) = visit.queued_ns {
                add(Name::NONE, Measure::Queue(Name::NONE), None, queued_ns);
            }
            match (visit.call, caller) {
                (Some(call), _) if call.is_message => {
                    add(Name::NONE, Measure::Queue(call.target), None, call.gap_ns);
                }
                (Some(call), Some(caller)) if call.failure.is_none() => {
                    add(Name::NONE, Measure::Gap(caller), None, call.gap_ns);
                }
                _ => {}
            }
        }
    }

    /// Compares the operations that a release has renamed with all earlier ones of their service.
    /// A new operation that replaces none is a new feature, which may take any time.
    fn add_renamed(&mut self, timeline: &Timeline, first: &Comparison, known: &Known) {
        let is_new = |visit: &Visit| !known.operations.contains(&(visit.service, visit.operation));
        let mut shares: HashMap<_, (f64, f64), ahash::RandomState> = HashMap::default();
        for request in &timeline.requests[as_indexes(&first.judged)] {
            for visit in request.visits.iter().filter(|visit| visit.operation.is_some()) {
                // The visits of an instance count from its first new one.
                let key = (visit.service, visit.process);
                if is_new(visit) || shares.contains_key(&key) {
                    let (new, all) = shares.entry(key).or_default();
                    *new += f64::from(is_new(visit));
                    *all += 1.0;
                }
            }
        }
        let replaces = |point: &Point| {
            let visit = timeline.visit(point);
            let share = shares.get(&(visit.service, visit.process));
            is_new(visit)
                && (!is_new(&timeline.request(point).visits[0])
                    || share.is_some_and(|(new, all)| *new >= REPLACING_SHARE * all))
        };
        let renamed: HashSet<Name> = shares.keys().map(|(service, _)| *service).collect();
        let mut pooled: IndexMap<Series, Vec<Point>, ahash::RandomState> = IndexMap::default();
        for (series, points) in &self.series {
            let is_own = matches!(series.measure, Measure::OwnTime | Measure::Waits);
            if is_own && series.operation.is_some() && renamed.contains(&series.service) {
                let kept =
                    points.iter().filter(|it| first.baseline.contains(&it.request) || replaces(it));
                pooled.entry(Series { operation: Name::NONE, ..*series }).or_default().extend(kept);
            }
        }
        for (series, points) in pooled {
            self.series.entry(series).or_insert_with(|| worst_of_requests(points));
        }
    }
}

/// The points in ascending order, with the largest value of each request.
pub(crate) fn worst_of_requests(mut points: Vec<Point>) -> Vec<Point> {
    points.sort_by_key(|point| (point.request, std::cmp::Reverse(point.value)));
    points.dedup_by_key(|point| point.request);
    points
}

/// The value at a share of at least one value, by rank.
pub(crate) fn percentile(values: &mut [i64], share: f64) -> i64 {
    let rank = ((values.len() - 1) as f64 * share).round() as usize;
    *values.select_nth_unstable(rank).1
}

fn as_indexes(requests: &std::ops::Range<u32>) -> std::ops::Range<usize> {
    requests.start as usize..requests.end as usize
}

impl Known {
    fn of(baseline: &[Request]) -> Known {
        let mut durations: HashMap<_, Vec<i64>, ahash::RandomState> = HashMap::default();
        for request in baseline {
            for (at, callee, call) in request.calls() {
                let together = callee.is_some().then(CallKey::default);
                for key in [CallKey::of(call)].into_iter().chain(together) {
                    let key = (request.visits[at].service, callee, key);
                    durations.entry(key).or_default().push(call.duration_ns);
                }
            }
        }
        let median = |(key, mut values): (_, Vec<i64>)| (key, percentile(&mut values, 0.5));
        let visits = baseline.iter().flat_map(|request| &request.visits);
        Known {
            calls: durations.into_iter().map(median).collect(),
            operations: visits.map(|visit| (visit.service, visit.operation)).collect(),
        }
    }

    /// [`Measure::Waits`] of each visit of a request.
    fn waits(&self, request: &Request) -> Vec<i64> {
        let mut sums = vec![0_i64; request.visits.len()];
        for (at, callee, call) in request.calls() {
            let usual = |key| self.calls.get(&(request.visits[at].service, callee, key)).copied();
            let usual_ns = usual(CallKey::of(call)).or_else(|| usual(CallKey::default()));
            sums[at] = sums[at].saturating_add(usual_ns.unwrap_or(call.duration_ns));
        }
        sums
    }
}
