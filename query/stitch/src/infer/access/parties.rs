//! Adds the nodes of access lines, and lists what may be the parent or the child of one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use needle_model::{CanonicalId, SpanKind, StatusCode, TraceId, UnixNanos};

use crate::collect::{AccessLine, LogHeader, ProcessId, Role};
use crate::infer::calls::CallIndex;
use crate::infer::clock_skew::ClockOffsets;
use crate::infer::logs_on_spans::SpanIdIndex;
use crate::infer::peer_resolver::{PeerMatch, PeerResolver};
use crate::infer::related_traces::RelatedTraces;
use crate::limits::LATE_MAX_NS;
use crate::tree::{NodeKind, Tree, TreeNode};

/// Stands for the trace of lines that belong to none. No record has this id.
const NO_TRACE: TraceId = TraceId([0; 16]);

/// What a party is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Line(Role),
    /// A client span, and whether the span of its callee was received.
    Call {
        is_answered: bool,
    },
    /// Any other span.
    Span,
}

/// An access line or a span. Times are milliseconds by the corrected clock.
pub(super) struct Party {
    pub(super) node: usize,
    pub(super) side: Side,
    pub(super) line: Option<Arc<AccessLine>>,
    pub(super) name: Arc<str>,
    pub(super) label: Arc<str>,
    pub(super) service: Arc<str>,
    pub(super) process: Arc<ProcessId>,
    /// The service of the journey that it sent the request to.
    pub(super) target: Option<PeerMatch>,
    /// The node of the span whose id its line has.
    pub(super) named_span: Option<usize>,
    /// Parties with different ids here are never linked.
    pub(super) request: Vec<CanonicalId>,
    pub(super) start: f64,
    pub(super) duration: Option<f64>,
    /// How much later than recorded it may have ended.
    pub(super) slack: f64,
    pub(super) failed: bool,
    pub(super) needs_parent: bool,
}

impl Party {
    pub(super) fn end(&self) -> f64 {
        self.start + self.duration.unwrap_or(0.0)
    }

    /// Whether it may have ended without waiting for its callee: by a timeout, or because its own
    /// caller left (nginx writes 499 for that).
    pub(super) fn has_given_up(&self) -> bool {
        let is_cut_short = |line: &AccessLine| matches!(line.status, ..100 | 408 | 499 | 502..=504);
        self.line.as_deref().map_or(self.failed, is_cut_short)
    }

    pub(super) fn is(&self, role: Role) -> bool {
        self.side == Side::Line(role)
    }
}

/// Turns access lines into nodes without parents. Returns the service that each one names, by node.
pub(super) fn add_nodes(
    tree: &mut Tree,
    logs: &mut Vec<LogHeader>,
    (traces, calls): (&RelatedTraces, &CallIndex),
    clocks: &ClockOffsets,
) -> BTreeMap<usize, PeerMatch> {
    let mut targets = BTreeMap::new();
    if logs.iter().all(|log| log.access.is_none()) {
        return targets;
    }
    let services = services_with_requests(tree, calls, logs);
    let span_ids = SpanIdIndex::of(tree);
    let is_request = |log: &LogHeader| {
        // A line with the id of a span that was not received is all that is known of that span.
        let named = span_ids.node_named_by(tree, log).map(|node| tree.nodes[node].node_kind);
        log.access.is_some()
            && services.contains(&log.source.service)
            && named != Some(NodeKind::MissingParent)
    };
    let mut resolver = PeerResolver::of(tree, logs);
    let mut directed = |log: &LogHeader| {
        let line = log.access.as_ref().filter(|_| is_request(log))?;
        Some(direct(line, &log.source.service, &mut resolver))
    };
    let found: Vec<Option<(AccessLine, Option<PeerMatch>)>> =
        logs.iter().map(&mut directed).collect();
    let mut lines = Vec::new();
    for (log, found) in std::mem::take(logs).into_iter().zip(found) {
        match found {
            Some((line, target)) => lines.push((line, target, log)),
            None => logs.push(log),
        }
    }
    // By their content, so that the order of arrival does not matter.
    lines.sort_by_cached_key(|(line, _, log)| {
        let addresses = (line.upstream.clone(), line.upstream_local.clone(), line.client.clone());
        let request = (line.name.clone(), line.query.clone(), line.status, line.role as u8);
        let writer = (log.source.service.clone(), log.source.process.clone());
        (line.start, line.duration_ns, writer, request, addresses)
    });
    direct_by_time(&mut lines);
    for (line, target, log) in lines {
        let trace_id = traces.traces_of_log(&log).first().copied().unwrap_or(NO_TRACE);
        let offset_ns = clocks.offset_ns(&log.source.service, &log.source.process);
        targets.extend(target.map(|target| (tree.nodes.len(), target)));
        tree.nodes.push(TreeNode::of_request(line, log, trace_id, offset_ns));
    }
    targets
}

/// The services whose access lines become nodes. The lines of a service with spans stand on these.
fn services_with_requests(
    tree: &Tree,
    calls: &CallIndex,
    logs: &[LogHeader],
) -> BTreeSet<Arc<str>> {
    let mut by_service: BTreeMap<&Arc<str>, (Vec<&AccessLine>, Vec<UnixNanos>)> = BTreeMap::new();
    for log in logs {
        let (lines, others) = by_service.entry(&log.source.service).or_default();
        match &log.access {
            Some(line) => lines.push(line),
            None => others.push(log.time),
        }
    }
    for node in &tree.nodes {
        by_service.remove(&node.service);
    }
    let has_duration = |line: &AccessLine| line.duration_ns.is_some();
    let is_measured = !tree.nodes.is_empty()
        || logs.iter().any(|log| log.access.as_deref().is_some_and(has_duration));
    let has_requests = |service: &str, (lines, others): &(Vec<&AccessLine>, Vec<UnixNanos>)| {
        let Some(start) = lines.iter().map(|line| line.start).min() else { return false };
        if lines.iter().any(|line| line.role != Role::Server) {
            return true;
        }
        if !lines.iter().all(|line| has_duration(line)) {
            // An application may repeat the request on each of its lines.
            // Only other records can show how long such a request took. That is worth it for a web
            // server in front. The callee of a span is placed better as an inferred span.
            let is_web_server = lines.iter().all(|line| line.client.is_some()) && others.is_empty();
            return is_measured && is_web_server && !calls.names_service(service);
        }
        // An application that writes mostly outside of these requests may have sent them.
        let ends = lines.iter().map(|line| line.end().saturating_add_signed(line.slack_ns()));
        let end = ends.max().unwrap_or(start);
        let is_within = |time: &&UnixNanos| {
            start.since(**time) <= LATE_MAX_NS && time.since(end) <= LATE_MAX_NS
        };
        others.iter().filter(is_within).count() * 2 >= others.len()
    };
    let found = by_service.into_iter().filter(|(service, lines)| has_requests(service, lines));
    found.map(|(service, _)| service.clone()).collect()
}

/// The line with its direction, as far as names show it, and the service that it names.
fn direct(
    line: &AccessLine,
    service: &str,
    resolver: &mut PeerResolver<'_>,
) -> (AccessLine, Option<PeerMatch>) {
    /// The similarity of a peer that only contains the name of a service, as `payment-gateway`
    /// does.
    const CONTAINS: f64 = 0.8;
    let target = resolver.upstream_of(line);
    let is_local = line.upstream.as_deref().is_some_and(|address| address.starts_with("127."));
    let role = match (line.role, &target) {
        (Role::Envoy, Some(target)) if target.service != service => Role::Outbound,
        (Role::Envoy, Some(target)) if target.similarity != CONTAINS => Role::Inbound,
        (Role::Envoy, _) if is_local => Role::Inbound,
        (role, _) => role,
    };
    // A name that is only similar to the writer's own means another service.
    let is_other = |target: &PeerMatch| target.service != service || target.similarity == 1.0;
    let target = target.filter(|target| role != Role::Inbound && is_other(target));
    (AccessLine { role, ..line.clone() }, target)
}

/// Finds the directions that names do not show. Of two lines of one service for different hosts,
/// one within the other, the outer one is inbound. The lines are sorted by their starts.
fn direct_by_time(lines: &mut [(AccessLine, Option<PeerMatch>, LogHeader)]) {
    let mut by_service: BTreeMap<Arc<str>, Vec<&mut AccessLine>> = BTreeMap::new();
    for (line, _, log) in lines.iter_mut().filter(|(line, ..)| line.authority.is_some()) {
        by_service.entry(log.source.service.clone()).or_default().push(line);
    }
    // One name may stand for the sidecars of all services.
    if by_service.len() < 2 {
        return;
    }
    for mut lines in by_service.into_values() {
        lines.sort_by_key(|line| (line.start, Reverse(line.duration_ns)));
        let mut outer = 0;
        for inner in 1..lines.len() {
            let (around, line) = (&*lines[outer], &*lines[inner]);
            if around.role == Role::Outbound || line.start > around.end() {
                outer = inner;
            } else if line.authority != around.authority && line.role != Role::Inbound {
                (lines[outer].role, lines[inner].role) = (Role::Inbound, Role::Outbound);
            } else if line.role != Role::Outbound && line.end() > around.end() {
                outer = inner;
            }
        }
    }
}

/// All access lines and spans, by their starts.
pub(super) fn of_tree(
    tree: &Tree,
    calls: &CallIndex,
    mut targets: BTreeMap<usize, PeerMatch>,
    is_one_request: bool,
) -> Vec<Party> {
    let origin = tree.nodes.iter().map(TreeNode::corrected_start).min().unwrap_or_default();
    let span_ids = SpanIdIndex::of(tree);
    // A parent that was not received stands for its first child.
    let mut first_children: HashMap<usize, &TreeNode> = HashMap::new();
    for node in &tree.nodes {
        let is_missing = |parent: &usize| tree.nodes[*parent].node_kind == NodeKind::MissingParent;
        if let Some(parent) = node.parent.filter(is_missing) {
            first_children.entry(parent).or_insert(node);
        }
    }
    let mut parties = Vec::new();
    for (index, node) in tree.nodes.iter().enumerate() {
        let call = calls.of_node(index).map(|call| &calls.all[call]).filter(|call| call.is_certain);
        let is_missing = node.node_kind == NodeKind::MissingParent;
        if call.is_some_and(|call| !call.is_request()) || (is_missing && node.parent.is_some()) {
            continue;
        }
        let own = first_children.get(&index).copied().unwrap_or(node);
        let (span, line) = (own.span.as_ref(), node.access.as_deref());
        let log = node.logs.first().filter(|_| line.is_some());
        let source = span.map(|span| &span.source).or(log.map(|log| &log.source));
        parties.push(Party {
            node: index,
            side: match (line, call) {
                (Some(line), _) => Side::Line(line.role),
                (None, Some(call)) => Side::Call { is_answered: call.callee.is_some() },
                (None, None) => Side::Span,
            },
            line: node.access.clone(),
            name: own.name().cloned().unwrap_or_default(),
            label: own.label().cloned().unwrap_or_default(),
            service: own.service.clone(),
            process: own.process.clone(),
            target: targets.remove(&index).or_else(|| call.and_then(|call| call.target.clone())),
            named_span: log.and_then(|log| span_ids.node_named_by(tree, log)),
            request: source.filter(|_| !is_one_request).map_or(Vec::new(), |own| own.ids.clone()),
            start: milliseconds(node.corrected_start().since(origin)),
            duration: line
                .map_or(Some(node.duration_ns()), |line| line.duration_ns)
                .map(milliseconds),
            slack: line.map_or(0.0, |line| milliseconds(line.slack_ns())),
            failed: line.is_some_and(|line| line.has_failed)
                || span.is_some_and(|span| span.status == StatusCode::ERROR),
            needs_parent: node.parent.is_none() && own.kind != SpanKind::CONSUMER,
        });
    }
    parties.sort_by(|a, b| a.start.total_cmp(&b.start));
    parties
}

fn milliseconds(ns: i64) -> f64 {
    ns as f64 / 1e6
}
