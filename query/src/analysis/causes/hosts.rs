//! Tells who listens at an address that is blamed: a service, or a target that has another name.

use std::collections::HashMap;

use super::finding::{Blame, Culprit, Finding, majority};
use super::names::Name;
use super::request::Call;
use super::rows::percentile;
use super::timeline::{Point, Timeline};
use crate::analysis::error_text::Address;

/// The fault of a service that only logs may be in a call that it does not log.
const LOGGED_PROBABILITY_MAX: f64 = 0.85;

pub(super) fn assign(timeline: &Timeline, findings: &mut [Finding]) {
    let addresses = Vec::from_iter(findings.iter().map(|it| it.address(timeline)));
    let callee_of = |(finding, address): (&Finding, &Option<Name>)| match finding.blame.culprit {
        _ if finding.is_on_the_way() => Some(((*address)?, finding.service)),
        Culprit::Service(it) if finding.usually_calls(timeline, it) => Some(((*address)?, it)),
        _ => None,
    };
    let callees = HashMap::<Name, Name>::from_iter(
        findings.iter().zip(&addresses).rev().filter_map(callee_of),
    );
    for (finding, address) in findings.iter_mut().zip(&addresses) {
        let own = Culprit::Service(finding.service);
        let only_logs = |point: &Point| {
            let visit = timeline.visit(point);
            !visit.is_span && !visit.is_unanswered
        };
        let Blame { culprit, version, instance, probability, .. } = finding.blame;
        if culprit == own && !version.or(instance).is_some() {
            if finding.rise.hurt.iter().all(only_logs) {
                finding.blame.probability = probability.min(LOGGED_PROBABILITY_MAX);
            }
        } else if let Some(address) = address.filter(|it| culprit == Culprit::Target(*it)) {
            let known = timeline.callee_at(finding.service, address);
            let known = known.or(callees.get(&address).copied());
            let callee = known.or_else(|| busy_callee(timeline, finding));
            finding.blame = if let Some(callee) = callee {
                Blame::inferred(Culprit::Service(callee))
            } else if let Some(target) = target_at(timeline, finding, address, &addresses) {
                Blame { culprit: Culprit::Target(target), ..finding.blame }
            } else {
                Blame::inferred(own)
            };
        }
    }
}

/// The callee that is still at work when most hurt visits time out.
fn busy_callee(timeline: &Timeline, finding: &Finding) -> Option<Name> {
    // A healthy callee may take most of a visit too, but it fits into a usual visit.
    let mut usual = Vec::from_iter(finding.earlier.iter().map(|it| timeline.visit(it).duration_ns));
    let usual_ns = if usual.is_empty() { 0 } else { percentile(&mut usual, 0.5) };
    let slow_callee = |point: &Point| {
        let own = timeline.visit(point);
        let visits = timeline.request(point).visits.iter();
        let mut called =
            visits.filter(|it| it.caller == Some(point.visit) && it.queued_ns.is_none());
        let has_timed_out = own.failures.iter().any(|failure| failure.is_overload);
        let least_ns = (own.duration_ns / 2).max(usual_ns.saturating_mul(2));
        let callee = called.find(|callee| callee.duration_ns > least_ns);
        callee.filter(|_| has_timed_out).map(|callee| callee.service)
    };
    majority(finding.rise.hurt.iter().map(slow_callee))
}

/// The name of what listens at an address, unless spans show that it works during a finding.
fn target_at(
    timeline: &Timeline,
    finding: &Finding,
    address: Name,
    addresses: &[Option<Name>],
) -> Option<Name> {
    let read = |name| Address::of(timeline.names.text(name).rsplit(' ').next().unwrap_or_default());
    let own = read(address);
    let calls = |requests: std::ops::Range<u32>| {
        let visits = requests.flat_map(|at| &timeline.requests[at as usize].visits);
        visits.flat_map(|visit| &visit.outside_calls)
    };
    let is_to_it = |call: &&Call| call.target.is_some() && own.may_be(read(call.target));
    if let Some(call) = calls(0..timeline.requests.len() as u32).find(is_to_it) {
        let during = calls(finding.window()).filter(|other| other.target == call.target);
        let balance: i64 = during.map(|it| if it.failure.is_some() { 1 } else { -1 }).sum();
        return (balance >= 0).then_some(call.target);
    }

    // One client reports the name of a host, and another one the address that it has resolved.
    let is_its_name = |other: &Name| !read(*other).is_numeric() && own.may_be(read(*other));
    let named = addresses.iter().flatten().copied().find(is_its_name);
    Some(named.map_or(address, |named| timeline.names.host_of(named)))
}
