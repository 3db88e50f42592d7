//! Weighs the ways in which one party may be the parent of another.
//!
//! A weight is the product of what names, addresses and statuses say, and of how likely the child's
//! duration and start are below this parent. The factors are odds: 10 means ten times as likely as
//! without that evidence. `make soak IN=stitch_accuracy` checks the confidences that result.

use needle_model::labels::is_same_request;

use super::parties::{Party, Side};
use crate::collect::{AccessLine, Role};
use crate::limits::{CLOCK_ERROR_MAX_NS, UNNAMED_CLOCK_ERROR_MAX_NS};
use crate::peer_names::host_of;

/// The parent names the child's service.
const NAMED: f64 = 10.0;
/// Both have the same method, path and query.
const SAME_REQUEST: f64 = 18.0;
/// They have different paths. A proxy may rewrite the path.
const OTHER_REQUEST: f64 = 0.05;
/// Both name the same connection, by its address and port.
const SAME_CONNECTION: f64 = 2_000.0;
/// The child's request came from the address that the parent sent its request to.
const FROM_UPSTREAM: f64 = 300.0;
/// The child's line has the id of the parent's span.
const SAME_SPAN: f64 = 1_000.0;

/// How a child depends on its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// The parent passed its request on to the child. It has one such child.
    Callee,
    /// The same, but the proxy then tried again.
    Attempt,
    /// The child's service sent a request while it worked on the parent's.
    Sent,
    /// The same, but no line records the sending.
    Within,
}

/// A possible parent of a child.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    /// Its number among the parties.
    pub(super) parent: usize,
    pub(super) relation: Relation,
    /// Whether the parent names the child.
    pub(super) is_named: bool,
    /// The weight without the child's start.
    pub(super) weight: f64,
    /// The child fits if its clock is moved by so many milliseconds: at least, and at most.
    pub(super) shifts: (f64, f64),
}

impl Link {
    /// How far the child's clock must be moved.
    pub(super) fn shift(&self) -> f64 {
        0.0_f64.clamp(self.shifts.0, self.shifts.1)
    }

    pub(super) fn room(&self) -> f64 {
        self.shifts.1 - self.shifts.0
    }
}

/// A child and a party that may be its parent.
pub(super) struct Pair<'a> {
    pub(super) child: &'a Party,
    pub(super) parent: &'a Party,
    /// The number of the parent.
    pub(super) number: usize,
    /// Whether the child's service has inbound lines. Without them it is a gateway.
    pub(super) has_sidecar: bool,
    /// Whether the child is an outbound line of a service whose first line is inbound. Such a
    /// service has the id from a request that it received.
    pub(super) is_caused: bool,
}

impl Pair<'_> {
    /// Adds the links that are possible.
    pub(super) fn add_links(&self, links: &mut Vec<Link>) {
        let (child, parent) = (self.child, self.parent);
        if (child.line.is_none() && parent.line.is_none()) || child.request != parent.request {
            return;
        }
        let by_span = if child.named_span == Some(parent.node) { SAME_SPAN } else { 1.0 };
        let (name, is_named) = self.by_name();
        let mut add = |relation, weight: f64, shifts| {
            let weight = weight * by_span;
            let link = Link { parent: self.number, relation, is_named, weight, shifts };
            let shift_max_ns = match relation {
                Relation::Sent => 0,
                _ if is_named || by_span > 1.0 => CLOCK_ERROR_MAX_NS,
                Relation::Within => UNNAMED_CLOCK_ERROR_MAX_NS,
                _ => 4 * UNNAMED_CLOCK_ERROR_MAX_NS,
            };
            if weight > 0.0 && link.shift().abs() * 1e6 <= shift_max_ns as f64 {
                links.push(link);
            }
        };
        if let Some((weight, shifts)) = self.sent() {
            add(Relation::Sent, weight, shifts);
        }
        let is_longer = self.is_parent_longer() && !serves(parent, child);
        if is_named || is_longer || self.may_have_given_up() || serves(child, parent) {
            let passed = self.passed_on(is_named) * name;
            add(Relation::Callee, passed * self.by_status() * self.as_long(), self.shifts());
            let has_failed = if child.failed { 0.3 } else { 0.001 };
            add(Relation::Attempt, passed * has_failed * self.shorter(), self.shifts());
        }
        if is_longer && parent.duration.is_some() {
            add(Relation::Within, self.within(is_named) * self.shorter(), self.shifts());
        }
    }

    fn lines(&self) -> Option<(&AccessLine, &AccessLine)> {
        self.child.line.as_deref().zip(self.parent.line.as_deref())
    }

    /// Whether nothing shows that the two are different processes.
    fn may_be_one_process(&self) -> bool {
        let (child, parent) = (&self.child.process.instance, &self.parent.process.instance);
        self.child.service == self.parent.service
            && (child.is_none() || parent.is_none() || child == parent)
    }

    /// What the names in the parent say about the child, and whether they mean it.
    fn by_name(&self) -> (f64, bool) {
        let (child, parent) = (self.child, self.parent);
        if parent.is(Role::Inbound) {
            let is_own = self.may_be_one_process();
            return (if is_own { NAMED } else { 0.1 }, is_own);
        }
        let is_hop = parent.is(Role::Outbound) && child.is(Role::Inbound);
        let same_host = self.lines().filter(|_| is_hop).and_then(|(child, parent)| {
            Some(child.authority.as_ref()? == parent.authority.as_ref()?)
        });
        match (&parent.target, same_host) {
            (Some(target), _) if *target.service == *child.service => {
                let instances = target.instance.as_ref().zip(child.process.instance.as_ref());
                let is_other = instances.is_some_and(|(named, own)| named != own);
                (if is_other { 0.1 } else { NAMED * target.similarity }, true)
            }
            // The lines of all sidecars may have one service name, such as `istio-proxy`.
            (None, Some(true)) => (NAMED, true),
            (Some(target), _) => (if target.similarity == 1.0 { 0.003 } else { 0.3 }, false),
            (None, Some(false)) => (0.003, false),
            (None, None) => (if parent.is(Role::Outbound) { 0.2 } else { 1.0 }, false),
        }
    }

    /// Whether the parent took longer. Where rounding leaves that open, the one is the parent that
    /// usually stands in front.
    fn is_parent_longer(&self) -> bool {
        let (Some(child), Some(parent)) = (self.child.duration, self.parent.duration) else {
            // A web server that logs no duration stands in front of those who got the same request.
            let is_behind = !self.parent.is(Role::Balancer) && self.parent.name == self.child.name;
            return self.parent.duration.is_none() || !is_behind;
        };
        let rank =
            |party: &Party, duration: f64| (duration + lead(party), -party.start, party.node);
        rank(self.parent, parent) > rank(self.child, child)
    }

    /// Whether the parent may have timed out while the child went on.
    fn may_have_given_up(&self) -> bool {
        self.parent.has_given_up()
            && self.parent.name == self.child.name
            && lead(self.parent) > lead(self.child)
    }

    /// What speaks for both being the same request, apart from names, statuses and times.
    fn passed_on(&self, is_named: bool) -> f64 {
        let (child, parent) = (self.child, self.parent);
        // A span has the route of the path in a line.
        let by_label =
            is_same_request(&child.label, &parent.label).filter(|_| self.lines().is_none());
        let is_same_name = child.name == parent.name || by_label == Some(true);
        let is_measured = child.duration.is_some() && parent.duration.is_some();
        let by_sides = match (parent.side, child.side) {
            (Side::Span, _) | (Side::Line(Role::Inbound), Side::Line(Role::Inbound)) => 0.0,
            (Side::Line(Role::Inbound), Side::Line(Role::Outbound | Role::Envoy)) => 0.0,
            _ if parent.duration.is_none() && !is_named && !is_same_name => 0.0,
            (a, b) if a == b && self.may_be_one_process() => 0.001,
            (_, Side::Line(Role::Outbound)) if self.has_sidecar => 0.02,
            (Side::Line(Role::Server), _) if is_measured => 0.1,
            (Side::Call { is_answered: true }, _) => 0.1,
            _ => 1.0,
        };
        let Some((child, parent)) = self.lines() else {
            let is_other_call = parent.line.is_none() && by_label == Some(false) && !is_named;
            let by_request = if is_other_call { OTHER_REQUEST } else { 1.0 };
            return by_sides * if is_same_name { SAME_REQUEST } else { by_request };
        };
        let by_request = match (is_same_name, child.query == parent.query) {
            (true, true) => SAME_REQUEST,
            (true, false) => 0.5,
            (false, _) => OTHER_REQUEST,
        };
        let by_connection = match (&parent.upstream_local, &child.client) {
            (Some(local), Some(client)) if local == client => SAME_CONNECTION,
            // The line has the connection of the last attempt only.
            (local, client) if is_same_host(local, client) => 20.0,
            _ => 1.0,
        };
        // A sidecar's upstream is its own pod.
        let is_same_pod =
            child.role == Role::Inbound && is_same_host(&child.upstream, &parent.upstream);
        by_sides * by_request * by_connection * if is_same_pod { 10.0 } else { 1.0 }
    }

    fn by_status(&self) -> f64 {
        match self.lines() {
            Some((child, parent)) if child.status == parent.status => 1.0,
            Some(_) if self.parent.has_given_up() => 0.3,
            Some(_) => 0.02,
            None if self.child.failed == self.parent.failed => 1.0,
            None => 0.3,
        }
    }

    /// The density of the child's duration, if the parent only waited for it.
    fn as_long(&self) -> f64 {
        let (Some(child), Some(parent)) = (self.child.duration, self.parent.duration) else {
            return 0.01;
        };
        let usual = 2.0 + parent / 100.0;
        let density = |gap: f64| usual / (usual + gap).powi(2);
        // Both durations may be cut to milliseconds.
        let overrun = child - parent - 1.0;
        if overrun <= 0.0 {
            density((parent - child - 1.0).max(0.0))
        } else if self.parent.has_given_up() {
            density(overrun).max(0.3 / (child + 1.0))
        } else if serves(self.child, self.parent) {
            density(overrun).max(0.03 / (child + 1.0))
        } else {
            0.02 * density(overrun)
        }
    }

    /// The density of the child's duration, if it may be anything shorter than the parent's.
    fn shorter(&self) -> f64 {
        let (Some(child), Some(parent)) = (self.child.duration, self.parent.duration) else {
            return 0.001;
        };
        let overrun = if child > parent + 2.0 { 0.01 } else { 1.0 };
        overrun / ((child + 1.0) * (parent + 3.0).ln())
    }

    /// The shifts that put the child into the parent, or at its start if the child is longer.
    fn shifts(&self) -> (f64, f64) {
        let (child, parent) = (self.child, self.parent);
        let slack = child.slack + parent.slack + 1.0;
        // A line without a duration has the time of the start or of the end.
        let (start, end) = match (child.duration, parent.duration) {
            (Some(duration), None) => (parent.start - duration, parent.start + duration),
            _ => (parent.start, parent.end()),
        };
        let least = start - child.start - child.slack.max(1.0);
        (least, (end + parent.slack - child.end()).max(least + slack))
    }

    /// The weight and the shifts, if the child's process may have sent it for the parent.
    fn sent(&self) -> Option<(f64, (f64, f64))> {
        let (child, parent) = self.lines()?;
        let is_possible = matches!(child.role, Role::Outbound | Role::Envoy)
            && parent.role != Role::Outbound
            && self.may_be_one_process();
        let mut shifts = self.shifts();
        let is_contained = self.child.end() <= self.parent.end() + self.parent.slack;
        // Both have one clock. A service may go on after it has answered, or its caller has left.
        if !is_possible || shifts.0 > 0.0 || !(is_contained || parent.role == Role::Inbound) {
            return None;
        }
        let mut weight = NAMED * self.shorter();
        if !is_contained {
            let usual = self.parent.duration.unwrap_or(0.0) + 10.0;
            let late = (self.child.start - self.parent.end()).max(0.0);
            let how_often = if self.parent.has_given_up() { 0.3 } else { 0.01 };
            // Most such calls follow at once. A job in a queue may wait for any time.
            let soon = usual / (usual + late);
            let by_delay = soon * if self.is_caused { soon.max(0.5) } else { soon };
            weight =
                NAMED * how_often * by_delay / (self.child.duration.unwrap_or(0.0) + 1.0) / 5.0;
            shifts = (-usual, 0.0);
        }
        if parent.role == Role::Envoy {
            weight *= if self.is_parent_longer() { 0.05 } else { 0.0 };
        }
        let by_address =
            if is_same_host(&child.client, &parent.upstream) { FROM_UPSTREAM } else { 1.0 };
        let by_request = if child.name == parent.name { 5.0 } else { 1.0 };
        Some((weight * by_address * by_request, shifts))
    }

    /// What speaks for a call that no line records.
    fn within(&self, is_named: bool) -> f64 {
        let (child, parent) = (self.child, self.parent);
        let by_sides = match (parent.side, child.side) {
            (Side::Call { is_answered: true }, _) => 0.0,
            // The inbound line of the child's service is missing.
            (_, Side::Line(Role::Outbound | Role::Envoy))
                if is_named && !parent.is(Role::Inbound) =>
            {
                NAMED
            }
            // A service seldom calls itself.
            _ if is_named || self.may_be_one_process() => 0.02,
            (_, Side::Line(Role::Outbound)) => 0.02,
            // Its sidecar would have written an outbound line.
            (Side::Line(Role::Inbound), _) => 0.03,
            (Side::Span, _) => 0.3,
            _ => 1.0,
        };
        let Some((child, parent)) = self.lines() else { return by_sides };
        if is_same_host(&child.client, &parent.upstream) {
            by_sides * FROM_UPSTREAM
        } else if is_same_host(&child.client, &parent.client) && parent.role != Role::Outbound {
            // One service called both.
            by_sides * 0.02
        } else {
            by_sides
        }
    }
}

/// Whether an application has served the request of a web server's line. That server then stands in
/// front, even if the application took longer: it may go on after its response, or log late.
pub(super) fn serves(application: &Party, front: &Party) -> bool {
    match application.side {
        Side::Span => {
            application.needs_parent
                && front.line.is_some()
                && is_same_request(&application.label, &front.label) == Some(true)
        }
        // A line with an upstream has passed its request on, so the same request is its callee.
        Side::Line(Role::Server) => {
            front.is(Role::Proxy)
                && front.name == application.name
                && (front.start - application.slack..=front.end() + front.slack)
                    .contains(&application.start)
        }
        _ => false,
    }
}

/// How many milliseconds a party may seem shorter than one that it called, by rounding.
fn lead(party: &Party) -> f64 {
    let is_gateway =
        || ["gateway", "ingress", "edge", "front"].iter().any(|word| party.service.contains(word));
    match party.side {
        Side::Call { .. } => 4.0,
        Side::Line(Role::Balancer) => 3.5,
        Side::Line(Role::Proxy) => 2.4,
        Side::Line(Role::Envoy) if is_gateway() => 1.3,
        Side::Line(Role::Outbound | Role::Envoy) => 1.2,
        Side::Line(Role::Inbound) => 0.1,
        Side::Line(Role::Server) => 0.0,
        Side::Span => -1.0,
    }
}

/// Whether two addresses are of one machine or pod. A loopback address could be any.
fn is_same_host(a: &Option<String>, b: &Option<String>) -> bool {
    let (Some(a), Some(b)) = (a, b) else { return false };
    let without_port = |address: &'_ str| match address.rsplit_once("]:") {
        Some((ipv6, _)) => ipv6.len(),
        None if address.matches(':').count() > 1 => address.len(),
        None => host_of(address).len(),
    };
    let (a, b) = (&a[..without_port(a)], &b[..without_port(b)]);
    a.trim_start_matches('[') == b.trim_start_matches('[') && !a.starts_with("127.")
}
