//! Matches the lines that a service writes about its calls with the visits that they caused.

use super::visits::{Step, Visit};
use crate::collect::token;
use crate::peer_names::name_similarity;

/// Clocks and loggers may be off by so many milliseconds.
const SLACK_MS: f64 = 5.0;

/// A step that is about the call to a visit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Report {
    pub(super) caller: usize,
    pub(super) step: usize,
    pub(super) callee: usize,
    pub(super) sign: Sign,
}

/// What shows that a step is about a visit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sign {
    /// It is about a call to an alias or an address, and fits the time of a visit without a path.
    Time,
    /// It has the name of the service, which may be a word like any other.
    Name,
    /// It is about a call, and has the path or the name.
    Certain,
}

impl Step {
    /// Whether it was written after the response to its call.
    pub(super) fn follows_call(&self) -> bool {
        self.text.status.is_some() || self.start < self.end
    }

    /// How far it is from where a report of the call to a visit would be, in milliseconds.
    pub(super) fn distance(&self, visit: &Visit) -> f64 {
        if self.is_coarse || visit.is_coarse {
            let slack = 1_000.0 + visit.duration.unwrap_or(0.0);
            return 20.0
                + (self.end - visit.end).abs()
                    / if (self.end - visit.end).abs() < slack { 100.0 } else { 1.0 };
        }
        let [from_start, from_end] = [self.start - visit.start, self.end - visit.end].map(f64::abs);
        if self.start < self.end {
            // The work may reach far beyond an open side.
            let weight = |is_open: bool| if is_open { 0.1 } else { 0.5 };
            from_start * weight(visit.is_start_open) + from_end * weight(visit.is_end_open)
        } else if self.follows_call() {
            from_end
        } else {
            from_start.min(from_end)
        }
    }

    /// Whether it may be about a visit that it does not name.
    fn may_report(&self, callee: &Visit) -> bool {
        let is_unknown = self.is_report && (self.text.target.is_none() || callee.request.is_none());
        let slack = if self.is_coarse || callee.is_coarse { 1_000.0 } else { 2.0 * SLACK_MS };
        let is_in_time = if self.start < self.end {
            callee.start > self.start - slack && callee.end < self.end + slack
        } else if self.follows_call() {
            callee.end < self.end + slack
        } else {
            callee.start > self.end - slack
        };
        is_unknown && is_in_time
    }

    /// How well it names a visit, from 0 for not at all to 4 for the same path and query.
    fn naming(&self, caller: &Visit, callee: &Visit, has_host: bool) -> u8 {
        let text = &self.text;
        let request = callee.request.as_ref().filter(|_| text.target.is_some());
        let is_named = match &text.host {
            Some(host) => name_similarity(host, &callee.service_name.to_lowercase()) == 1.0,
            None => text.names.binary_search(&token(&callee.service_name)).is_ok(),
        };
        let is_own_path = !self.is_report && text.path() == caller.path();
        match request.filter(|_| !is_own_path && (is_named || !has_host)) {
            Some(request) if request.target == text.target => 4,
            Some(request) if request.path() == text.path() => 3,
            _ if is_named && (self.is_report || self.follows_call()) => 2,
            _ => u8::from(is_named),
        }
    }
}

/// The reports of a request. A visit has at most one before its call, and one after it.
pub(super) fn match_reports(visits: &[Visit]) -> Vec<Report> {
    let mut possible = Vec::new();
    for (caller, own) in visits.iter().enumerate() {
        for (step, line) in own.steps.iter().enumerate() {
            let is_host = |visit: &Visit| {
                let host = line.text.host.as_deref();
                host.is_some_and(|it| {
                    name_similarity(it, &visit.service_name.to_lowercase()) == 1.0
                })
            };
            let has_host = visits.iter().any(is_host);
            for (callee, other) in
                visits.iter().enumerate().filter(|it| it.1.service != own.service)
            {
                let naming = line.naming(own, other, has_host);
                let sign = match naming {
                    0 if has_host || !line.may_report(other) => continue,
                    0 => Sign::Time,
                    1 => Sign::Name,
                    _ => Sign::Certain,
                };
                let shares_value = line.text.values.iter().any(|it| other.values.contains(it));
                let distance = line.distance(other) * if shares_value { 0.2 } else { 1.0 };
                possible.push((
                    naming,
                    distance,
                    line.follows_call(),
                    Report { caller, step, callee, sign },
                ));
            }
        }
    }
    possible.sort_by(|one, other| other.0.cmp(&one.0).then(one.1.total_cmp(&other.1)));

    let mut matched: Vec<(bool, Report)> = Vec::new();
    for (_, _, is_after, new) in possible {
        let is_taken = |(was_after, old): &(bool, Report)| {
            let is_rival = match new.sign {
                Sign::Time => {
                    old.sign == Sign::Certain || old.sign == Sign::Time && *was_after == is_after
                }
                Sign::Name => false,
                Sign::Certain => *was_after == is_after,
            };
            (old.caller, old.step) == (new.caller, new.step) || old.callee == new.callee && is_rival
        };
        if !matched.iter().any(is_taken) {
            matched.push((is_after, new));
        }
    }
    matched.into_iter().map(|(_, report)| report).collect()
}

/// Closes the open sides of visits at the times at which their callers report them.
pub(super) fn close_sides(visits: &mut [Visit], reports: &[Report]) {
    for report in reports.iter().filter(|report| report.sign == Sign::Certain) {
        let step = visits[report.caller].steps[report.step].clone();
        let visit = &mut visits[report.callee];
        if step.is_coarse {
            continue;
        }
        let is_before =
            !step.follows_call() && (visit.is_coarse || step.end < visit.start + SLACK_MS);
        if visit.is_coarse {
            if step.distance(visit) > 100.0 {
                continue;
            }
            let length = visit.duration.unwrap_or(0.0);
            visit.start = if is_before { step.end } else { step.start.min(step.end - length) };
            visit.end = if is_before { step.end + length } else { step.end };
            (visit.is_start_open, visit.is_end_open) =
                (visit.duration.is_none(), visit.duration.is_none());
            visit.is_coarse = false;
        }
        let has_start = is_before || step.start < step.end;
        if has_start && visit.is_start_open && step.start < visit.start + SLACK_MS {
            (visit.start, visit.is_start_open) = (visit.start.min(step.start), false);
        }
        if step.follows_call() && visit.is_end_open && step.end > visit.end - SLACK_MS {
            (visit.end, visit.is_end_open) = (visit.end.max(step.end), false);
        }
    }
}
