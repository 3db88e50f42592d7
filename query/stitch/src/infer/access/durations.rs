//! Finds the durations of the access lines that state none, or only a number without a unit.
//!
//! Applications write `"duration": 0.078` or `"latency": 1.66`. The line of a proxy or of a caller
//! has a unit, and shows how long such a request can have taken. That decides among the units.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

use needle_model::UnixNanos;

use crate::collect::{AccessLine, LogHeader, Role, SECOND_NS};
use crate::limits::{ACCESS_NEARBY_MAX, LATE_MAX_NS};

const MILLISECOND_NS: i64 = 1_000_000;
/// Units in nanoseconds, each with the least number that a request takes in it.
const UNITS: [(f64, f64); 4] = [(SECOND_NS as f64, 0.0), (1e6, 0.05), (1e3, 1e3), (1.0, 1e5)];
/// The same for a line whose time has nanoseconds. Its writer counts no microseconds, and may be
/// fast: the JSON handler of Go's `log/slog` writes both so (`appendJSONValue` in its source).
const UNITS_OF_FINE_CLOCK: [(f64, f64); 3] = [UNITS[0], UNITS[1], (1.0, 1e4)];

/// A request whose duration has a unit.
struct Measured {
    time: Range<UnixNanos>,
    duration_ns: i64,
}

/// The lines of a request that show how long its other lines can have taken.
struct Bounds {
    /// The lines of proxies.
    fronts: Vec<Arc<AccessLine>>,
    /// The longest first.
    measured: Vec<Measured>,
}

/// Gives a duration to each line of an application for which the other lines of its request tell
/// one.
pub(super) fn add_missing(logs: &mut [LogHeader]) {
    let Some(bounds) = Bounds::of(logs) else { return };
    let fronts = &bounds.fronts;
    let upstreams = Vec::from_iter(fronts.iter().map(|front| upstream_name(front, logs)));

    // An application may repeat its request on each line. A web server writes nothing else.
    let mut repetitions: HashMap<(Arc<str>, Arc<str>), usize> = HashMap::new();
    let mut applications = HashSet::new();
    for log in &*logs {
        let service = &log.source.service;
        if let Some(line) = &log.access {
            *repetitions.entry((service.clone(), line.name.clone())).or_default() += 1;
        }
        if log.access.as_ref().is_none_or(|line| line.client.is_none()) {
            applications.insert(service.clone());
        }
    }

    for log in logs {
        let service = &log.source.service;
        let Some(line) = log.access.as_mut().filter(|line| lacks_duration(line)) else { continue };
        let is_single = repetitions[&(service.clone(), line.name.clone())] == 1;
        let is_its = |name: &Option<Arc<str>>| is_single && name.as_ref() == Some(&line.name);
        let own_fronts = fronts.iter().zip(&upstreams).filter(|(_, name)| is_its(name));
        let front = own_fronts.map(|(front, _)| front).min_by_key(|it| (it.duration_ns, it.start));
        let in_unit = |unit_ns: f64| Some((line.number? * unit_ns).round() as i64);
        let duration_ns = match (front.map(|it| passed_on_ns(line, it)), line.number) {
            (Some(passed_ns), Some(_)) => fitting_units(line, passed_ns).next().and_then(in_unit),
            (Some(passed_ns), None) => applications.contains(service).then_some(passed_ns),
            (None, Some(_)) => bounds.unit_of(line).and_then(in_unit),
            (None, None) => None,
        };
        if let Some(duration_ns) = duration_ns {
            let line = Arc::make_mut(line);
            line.start = line.start.saturating_add_signed(-duration_ns);
            line.duration_ns = Some(duration_ns);
        }
    }
}

/// The units in nanoseconds in which the number of a line is at most about a time, the largest
/// first.
fn fitting_units(line: &AccessLine, longest_ns: i64) -> impl Iterator<Item = f64> {
    let units: &[_] =
        if line.start.0.is_multiple_of(1_000) { &UNITS } else { &UNITS_OF_FINE_CLOCK };
    // A busy process logs late.
    let longest_ns = longest_ns.saturating_mul(2).saturating_add(LATE_MAX_NS) as f64;
    let fits = move |(unit_ns, least): &&(f64, f64)| {
        line.number.is_some_and(|number| number >= *least && number * unit_ns <= longest_ns)
    };
    units.iter().filter(fits).map(|(unit_ns, _)| *unit_ns)
}

fn lacks_duration(line: &AccessLine) -> bool {
    line.role == Role::Server && line.duration_ns.is_none() && !line.is_coarse()
}

/// The name under which an application has got the request of a proxy. A proxy may remove the first
/// part of the path. So may a gateway, and the response of that one comes last.
fn upstream_name(front: &AccessLine, logs: &[LogHeader]) -> Option<Arc<str>> {
    let (method, path) = front.name.split_once(' ')?;
    let fills_front = |log: &&LogHeader| {
        let (start, end) = log.request_range();
        let missing_ns = front.duration_ns.unwrap_or(0).abs_diff(end.since(start));
        log.is_response && log.access.is_none() && missing_ns <= LATE_MAX_NS.unsigned_abs()
    };
    let gateway_end = logs.iter().filter(fills_front).map(|log| log.time).max();
    let is_passed_on = |line: &&AccessLine| {
        let is_callee = gateway_end.is_some_and(|end| line.start.since(end) < MILLISECOND_NS);
        let own = line.name.split_once(' ').filter(|_| line.role == Role::Server);
        own.is_some_and(|(own_method, own_path)| {
            own_method == method && (path == own_path || !is_callee && path.ends_with(own_path))
        })
    };
    let lines = logs.iter().filter_map(|log| log.access.as_deref()).filter(is_passed_on);
    lines.map(|line| &line.name).max_by_key(|name| name.len()).cloned()
}

/// About how long a request took that a proxy has passed on. With another status, the proxy has
/// not waited for its end.
fn passed_on_ns(line: &AccessLine, front: &AccessLine) -> i64 {
    let duration_ns = front.duration_ns.unwrap_or(0);
    if line.status == front.status { duration_ns } else { elapsed_ns(line, front) }
}

/// The least time from the start of the request of a proxy to a line, and at least its duration.
fn elapsed_ns(line: &AccessLine, front: &AccessLine) -> i64 {
    let latest_start = front.start.saturating_add_signed(front.resolution_ns);
    line.start.since(latest_start).max(front.duration_ns.unwrap_or(0))
}

impl Bounds {
    /// None if no line lacks a duration, or if the request has too many proxies to compare.
    fn of(logs: &[LogHeader]) -> Option<Bounds> {
        let lines = || logs.iter().filter_map(|log| log.access.as_ref());
        lines().find(|line| lacks_duration(line))?;
        let is_front = |line: &&Arc<AccessLine>| {
            matches!(line.role, Role::Proxy | Role::Balancer) && line.duration_ns.is_some()
        };
        let fronts = Vec::from_iter(lines().filter(is_front).cloned());

        // A request with whole seconds may have ended up to a second later.
        let measured = logs.iter().filter(|log| log.is_response).map(|log| {
            let (start, end) = log.request_range();
            let slack_ns = if log.has_whole_second() { SECOND_NS } else { LATE_MAX_NS };
            let time = start..end.saturating_add_signed(slack_ns);
            Measured { time, duration_ns: end.since(start) }
        });
        let mut measured = Vec::from_iter(measured.filter(|request| request.duration_ns > 0));
        measured.sort_by_key(|request| (Reverse(request.duration_ns), request.time.start));
        measured.truncate(ACCESS_NEARBY_MAX);
        (fronts.len() <= ACCESS_NEARBY_MAX).then_some(Bounds { fronts, measured })
    }

    /// The only unit that fits a line.
    fn unit_of(&self, line: &AccessLine) -> Option<f64> {
        let mut units = fitting_units(line, self.longest_ns(line)?);
        units.next().filter(|_| units.next().is_none())
    }

    /// About the longest time that the request of a line can have taken.
    fn longest_ns(&self, line: &AccessLine) -> Option<i64> {
        let of_fronts = self.fronts.iter().map(|front| elapsed_ns(line, front)).max();

        // Without a proxy, a request that is at work when the line is written may have called it.
        let around = || self.measured.iter().find(|request| request.time.contains(&line.start));
        of_fronts.or_else(|| Some(around()?.duration_ns))
    }
}
