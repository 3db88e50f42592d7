//! Blames the address that the errors of a service name. A call that has no span has no row, so no
//! label stands for its target.

use std::ops::Range;

use super::finding::{Blame, Culprit, Finding};
use super::names::Name;
use super::request::{Call, Step};
use super::rows::percentile;
use super::timeline::{Point, Timeline};
use crate::analysis::error_text::{Address, kind_of_host};
use crate::response::CulpritKind;

/// The fault of a service that only logs may be in a call that it does not log.
const LOGGED_PROBABILITY_MAX: f64 = 0.85;

/// A service to which calls fail.
struct FailedCallee {
    service: Name,
    /// The address that the errors of these calls name.
    address: Option<Name>,
    window: Range<u32>,
}

pub(super) fn assign(timeline: &Timeline, findings: &mut [Finding]) {
    let addresses = Vec::from_iter(findings.iter().map(|it| named_address(timeline, it)));
    let of_callees = findings.iter().zip(&addresses).filter(|(it, _)| it.is_on_the_way());
    let callees = Vec::from_iter(of_callees.map(|(it, address)| FailedCallee {
        service: it.service,
        address: *address,
        window: it.window(),
    }));
    let mut blamed = Vec::new();
    for (finding, address) in findings.iter_mut().zip(&addresses) {
        let Blame { culprit, version, instance, .. } = finding.blame;
        if culprit != Culprit::Service(finding.service) || version.or(instance).is_some() {
            continue;
        }
        let only_logs = |point: &Point| {
            let visit = timeline.visit(point);
            !visit.is_span && !visit.is_unanswered
        };
        if finding.rise.hurt.iter().all(only_logs) {
            finding.blame.probability = finding.blame.probability.min(LOGGED_PROBABILITY_MAX);
        }
        // The callee of a failed call is known already.
        let address = address.filter(|_| !finding.is_on_the_way());
        if let Some(callee) = address.and_then(|it| service_at(timeline, finding, it, &callees)) {
            finding.blame = Blame::inferred(Culprit::Service(callee));
        } else if let Some(target) =
            address.and_then(|it| target_at(timeline, finding, it, &addresses))
        {
            finding.blame = Blame::inferred(Culprit::Target(target));
            blamed.push(finding);
        }
    }

    // An address that only one service cannot reach may also be wrong.
    let users = Vec::from_iter(blamed.iter().map(|it| (it.blame.culprit, it.service)));
    for Finding { blame, service, .. } in blamed {
        let is_alone = users.iter().all(|(host, user)| *host != blame.culprit || user == service);
        blame.rival = is_alone.then_some(Culprit::Service(*service));
    }
}

/// The address that most hurt visits name, unless it is that of a service.
fn named_address(timeline: &Timeline, finding: &Finding) -> Option<Name> {
    let address_of = |point: &Point| {
        // An application may log the URL of the request that it serves.
        let operation = timeline.names.text(timeline.visit(point).operation);
        let path = operation.split_once(' ').map(|(_, path)| path);
        let failures = timeline.failures(point).iter().filter(|_| point.call.is_none());
        let of_calls = failures.filter(|it| Some(timeline.names.text(it.url_path)) != path);
        of_calls.map(|failure| failure.address).find(|address| address.is_some())
    };
    let most = majority(finding.rise.hurt.iter().map(address_of));
    most.filter(|address| timeline.service_of(*address).is_none())
}

/// The service at an address: by the lines of a proxy, by the `callees` of other failed calls,
/// or because it is still at work when the hurt visits time out.
fn service_at(
    timeline: &Timeline,
    finding: &Finding,
    address: Name,
    callees: &[FailedCallee],
) -> Option<Name> {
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

    // Another client may not log the address. Then the hurt visits lack their usual call to it.
    let text = timeline.names.text(address);
    let is_bare = Address::of(text).is_numeric() && kind_of_host(text) == CulpritKind::Partner;
    let is_missed = |callee: &&FailedCallee| {
        let step = Step::Callee(callee.service);
        is_bare
            && callee.window.start < finding.window().end
            && finding.window().start < callee.window.end
            && finding.usually_calls(timeline, callee.service)
            && finding.rise.hurt.iter().all(|point| !timeline.visit(point).steps.contains(&step))
    };
    let of_others = || {
        let at_address = callees.iter().find(|callee| callee.address == Some(address));
        at_address.or_else(|| callees.iter().find(is_missed)).map(|callee| callee.service)
    };
    let known = timeline.callee_at(finding.service, address).or_else(of_others);
    known.or_else(|| majority(finding.rise.hurt.iter().map(slow_callee)))
}

/// The name that more than half of some rows have.
fn majority(names: impl Iterator<Item = Option<Name>>) -> Option<Name> {
    let mut names = Vec::from_iter(names);
    names.sort_unstable();
    names.chunk_by(PartialEq::eq).find(|same| 2 * same.len() > names.len())?[0]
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
