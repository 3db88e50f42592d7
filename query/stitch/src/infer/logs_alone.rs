//! Builds the tree of a journey that has no spans, with the [`CallModel`] of its application.
//!
//! Each visit that the model finds becomes a node. A node with an open side is stretched around its
//! callees, and one with whole seconds moves within its second.

use std::collections::BTreeSet;
use std::sync::Arc;

use needle_api::{Inference, StatedCall};
use needle_model::{TraceId, UnixNanos};

use super::clock_skew::ClockOffsets;
use super::peer_resolver::PeerResolver;
use crate::call_model::{CallModel, KnownCalls, PlacedVisit, Visit};
use crate::collect::{AccessLine, LogHeader, SECOND_NS};
use crate::limits::CANDIDATES_MAX;
use crate::tree::{Tree, TreeNode, TreeOrder};

/// So many lines of proxies are compared with all other lines.
const UPSTREAMS_MAX: usize = 64;

/// What stitching may ask for beside the records of a journey.
pub trait CallSource {
    /// The model of the requests around a time: of all, or of those that reach a service.
    fn call_model(
        &mut self,
        _service: Option<&Arc<str>>,
        _time: UnixNanos,
    ) -> Option<Arc<CallModel>> {
        None
    }

    /// The calls that users have stated.
    fn stated_calls(&self) -> &[StatedCall] {
        &[]
    }

    /// Whether nobody waits for the answer any more.
    fn is_cancelled(&self) -> bool {
        false
    }
}

/// A journey learns only from itself.
impl CallSource for () {}

/// Adds a node for each visit. The logs have their texts, and are sorted by time.
pub(crate) fn add_visits(
    tree: &mut Tree,
    logs: Vec<LogHeader>,
    clocks: &mut ClockOffsets,
    source: &mut dyn CallSource,
) {
    let has_service = |name: &str| logs.iter().any(|log| *log.source.service == *name);
    let stated =
        source.stated_calls().iter().filter(|it| has_service(&it.from) && has_service(&it.to));
    let stated = Vec::from_iter(stated.cloned());
    let known = KnownCalls { stated: &stated, upstreams: upstreams(tree, &logs) };
    let placed = join_continuations(place_if_plain(&logs, &known).unwrap_or_else(|| {
        let (model, visits) = choose_model(&logs, source);
        model.place(visits, &known)
    }));

    let origin = logs[0].time;
    let mut logs = Vec::from_iter(logs.into_iter().map(Some));
    for own in &placed {
        let line = request_of(&own.visit, &logs);
        let own_logs = own.visit.logs.iter().filter_map(|log| logs[*log].take());
        let node = node_of(&own.visit, line, own_logs.collect(), origin);
        if node.offset_ns != 0 {
            clocks.record_offset(&node.service, &node.process, node.offset_ns, 0.6);
        }
        tree.nodes.push(TreeNode {
            parent: own.parent,
            is_job: own.is_job,
            candidates: own.candidates.iter().copied().take(CANDIDATES_MAX).collect(),
            inferred: Some(inference_of(own, &placed)),
            ..node
        });
    }
    settle_times(tree, &placed);
}

/// The tree of a journey that needs no other requests: one or two applications, behind any proxies,
/// whose responses state their durations and leave no doubt.
fn place_if_plain(logs: &[LogHeader], known: &KnownCalls<'_>) -> Option<Vec<PlacedVisit>> {
    let is_of_proxy = |log: &&LogHeader| log.access.as_ref().is_some_and(|it| it.is_of_proxy());
    let own = logs.iter().filter(|log| !is_of_proxy(log));
    let applications = BTreeSet::from_iter(own.clone().map(|log| &log.source.service));
    let is_measured =
        |log: &&LogHeader| log.is_response && log.request_range().0 < log.request_range().1;
    let measured = Vec::from_iter(own.filter(is_measured).map(|log| &log.source.service));
    if applications.len() > 2 || measured.len() > 2 || applications != BTreeSet::from_iter(measured)
    {
        return None;
    }
    let model = CallModel::learn(&[logs]);
    let placed = model.place(model.visits(logs), known);
    placed.iter().all(|own| own.confidence >= 0.98).then_some(placed)
}

/// The model that knows the endpoints of a journey best, and the visits that it finds.
fn choose_model(logs: &[LogHeader], source: &mut dyn CallSource) -> (Arc<CallModel>, Vec<Visit>) {
    let time = logs[0].time;
    let with_visits = |model: Arc<CallModel>| (model.visits(logs), model);
    let mut best = source.call_model(None, time).map(with_visits);
    if let Some((visits, model)) = &best
        && let Some((requests, service)) = model.rare_endpoint(visits)
        && let Some((visits, model)) = source.call_model(Some(service), time).map(with_visits)
        && model.rare_endpoint(&visits).is_none_or(|(more, _)| more > requests)
    {
        best = Some((visits, model));
    }

    let best = best.filter(|(visits, model)| model.knows_services(visits));
    let (visits, model) = best.unwrap_or_else(|| with_visits(Arc::new(CallModel::learn(&[logs]))));
    (model, visits)
}

/// The lines of proxies that have the name, the address or the request of a service of the journey.
fn upstreams(tree: &Tree, logs: &[LogHeader]) -> Vec<(usize, String)> {
    let lines = logs.iter().enumerate().filter_map(|(at, log)| Some((at, log.access.as_ref()?)));
    let mut resolver = None;
    let named = lines.filter(|(_, line)| line.is_of_proxy()).take(UPSTREAMS_MAX).filter_map(
        |(at, line)| {
            let peer =
                resolver.get_or_insert_with(|| PeerResolver::of(tree, logs)).upstream_of(line);
            let by_name = peer.filter(|peer| peer.similarity == 1.0).map(|peer| peer.service);
            Some((at, by_name.or_else(|| only_service_with_request(logs, &logs[at]))?))
        },
    );
    named.collect()
}

/// The application that has logged the request of a proxy, if no third service has.
fn only_service_with_request(logs: &[LogHeader], proxy: &LogHeader) -> Option<String> {
    let path = proxy.text.as_ref()?.path()?;
    let has_path = |log: &&LogHeader| log.text.as_ref().is_some_and(|it| it.path() == Some(path));
    let mut others =
        logs.iter().filter(|log| log.source.service != proxy.source.service).filter(has_path);
    let first = others.next()?;
    let is_application =
        first.access.as_ref().is_some_and(|line| !line.is_of_proxy() && !line.is_coarse());
    let is_only = others.all(|log| log.source.service == first.source.service);
    (is_application && is_only).then(|| first.source.service.to_string())
}

/// Gives the lines of each continuation to the visit that it continues.
fn join_continuations(mut placed: Vec<PlacedVisit>) -> Vec<PlacedVisit> {
    let whole = |at: usize| {
        let earlier = |part: &usize| placed[*part].parent.filter(|_| placed[*part].is_continuation);
        std::iter::successors(Some(at), earlier).last().unwrap_or(at)
    };
    let wholes = Vec::from_iter((0..placed.len()).map(whole));
    for (part, whole) in wholes.iter().enumerate().filter(|(part, whole)| part != *whole) {
        let part = std::mem::take(&mut placed[part].visit);
        let visit = &mut placed[*whole].visit;
        (visit.start, visit.end) = (visit.start.min(part.start), visit.end.max(part.end));
        visit.logs.extend(part.logs);
    }

    let kept = Vec::from_iter((0..placed.len()).filter(|at| wholes[*at] == *at));
    let position = |at: usize| kept.partition_point(|other| *other < wholes[at]);
    placed.retain(|own| !own.is_continuation);
    for (at, own) in placed.iter_mut().enumerate() {
        own.parent = own.parent.map(position);
        own.candidates.iter_mut().for_each(|candidate| *candidate = position(*candidate));
        own.candidates.retain(|candidate| *candidate != at);
        own.candidates.dedup();
    }
    placed
}

/// The request of a visit with a response. Its path may be in an earlier line.
fn request_of(visit: &Visit, logs: &[Option<LogHeader>]) -> Option<AccessLine> {
    let response = logs[visit.response?].as_ref()?;
    let of_parts = || {
        let (request, status) = (visit.request.as_ref()?, response.text.as_ref()?.status?);
        AccessLine::of_parts(response.time, request.method?, request.target.as_ref()?, status)
    };
    let line = response.access.as_deref().cloned().or_else(of_parts)?;
    Some(AccessLine { duration_ns: visit.duration.map(nanoseconds), ..line })
}

fn node_of(
    visit: &Visit,
    line: Option<AccessLine>,
    logs: Vec<LogHeader>,
    origin: UnixNanos,
) -> TreeNode {
    let offset_ns = nanoseconds(visit.offset);
    let recorded = |time: f64| origin.saturating_add_signed(nanoseconds(time) - offset_ns);
    let named = logs.iter().map(|log| &log.source).max_by_key(|it| it.process.instance.is_some());
    let process = named.map(|source| source.process.clone()).unwrap_or_default();
    let first_record = logs.iter().map(|log| log.record_id).min().unwrap_or_default();
    let node = match line {
        Some(line) => {
            let trace_id = logs.iter().find_map(|log| log.trace_id).unwrap_or(TraceId([0; 16]));
            let request = TreeNode::of_request(line, logs[0].clone(), trace_id, offset_ns);
            TreeNode { logs, process, first_record, ..request }
        }
        None => TreeNode::from_logs(&visit.service_name, process, logs, offset_ns),
    };

    // A line just outside of a stated duration does not prolong the request.
    let start =
        visit.duration.filter(|_| !visit.is_coarse).map_or(visit.start, |it| visit.end - it);
    TreeNode { start: recorded(start.max(visit.start)), end: recorded(visit.end), ..node }
}

fn nanoseconds(milliseconds: f64) -> i64 {
    (milliseconds * 1e6).round() as i64
}

fn inference_of(own: &PlacedVisit, all: &[PlacedVisit]) -> Inference {
    // No sample is large enough for more.
    let confidence = (f64::from(own.confidence) * 100.0).floor().min(99.0) / 100.0;
    let mut callers = Vec::from_iter(own.candidates.iter().map(|it| &*all[*it].visit.service_name));
    callers.dedup();
    let inference = if !callers.is_empty() {
        let reason = format!("Its caller is uncertain, and may be {}.", callers.join(" or "));
        Inference::of(reason, confidence)
    } else if own.parent.is_some() {
        Inference::placed("", &own.because, confidence)
    } else {
        Inference::placed("", "no other service seems to have called it", confidence)
    };
    Inference { lack: own.lack.clone(), ..inference }
}

/// Stretches open sides around callees, and moves nodes with whole seconds.
fn settle_times(tree: &mut Tree, placed: &[PlacedVisit]) {
    let order = TreeOrder::of(tree, false);
    let top_down = Vec::from_iter(order.pre_order().into_iter().map(|(node, _)| node));
    let mut is_timed = Vec::from_iter(placed.iter().map(|own| !own.visit.is_coarse));
    let range_of = |node: &TreeNode| (node.corrected_start(), node.corrected_end());

    for &at in top_down.iter().rev() {
        let awaited = order.children[at].iter().filter(|it| is_timed[**it] && !placed[**it].is_job);
        let ranges = awaited.map(|callee| range_of(&tree.nodes[*callee]));
        let around = ranges.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        let (node, visit) = (&mut tree.nodes[at], &placed[at].visit);
        let recorded = |time: UnixNanos| time.saturating_add_signed(-node.offset_ns);
        let around = around.map(|(start, end)| (recorded(start), recorded(end)));
        if !visit.is_coarse {
            stretch(node, visit, around.unwrap_or((node.start, node.end)));
        } else if let Some(around) = around {
            fit_second(node, visit, around);
            is_timed[at] = true;
        }
    }

    for at in top_down {
        let Some(parent) = placed[at].parent else { continue };
        let (around, proxy) = (range_of(&tree.nodes[parent]), tree.nodes[parent].access.clone());
        let (node, visit) = (&mut tree.nodes[at], &placed[at].visit);
        let proxy = proxy.filter(|line| line.is_of_proxy() && order.children[parent].len() == 1);
        if !is_timed[at] {
            let middle = around.0.saturating_add_signed(around.1.since(around.0) / 2);
            fit_second(
                node,
                visit,
                if visit.duration.is_some() { around } else { (middle, middle) },
            );
        } else if visit.duration.is_some() && visit.is_start_open && visit.is_end_open {
            // It moves into its caller, as far as its own logs allow.
            let room_ns = (node.duration_ns() - nanoseconds(visit.end - visit.start)).max(0) / 2;
            let early_ns = around.0.since(node.corrected_start()).max(0);
            let late_ns = node.corrected_end().since(around.1).max(0);
            let shift_ns = (early_ns - late_ns).clamp(-room_ns, room_ns);
            [node.start, node.end] =
                [node.start, node.end].map(|it| it.saturating_add_signed(shift_ns));
        } else if let Some((proxy, own)) = proxy.zip(node.access.as_ref())
            && let Some(duration_ns) = proxy.duration_ns
            && visit.is_start_open
            && !visit.is_end_open
            && own.status == proxy.status
            && own.name.split_once(' ').is_some_and(|(_, path)| proxy.name.ends_with(path))
        {
            // An upstream that states no duration lasts as long as its proxy has waited.
            node.start = node.start.min(node.end.saturating_add_signed(-duration_ns));
        }
    }
}

/// Moves the open sides of a node out to a range. It keeps the duration that its visit states.
fn stretch(node: &mut TreeNode, visit: &Visit, (start, end): (UnixNanos, UnixNanos)) {
    let own = (node.start, node.end);
    node.start = if visit.is_start_open { own.0.min(start) } else { own.0 };
    node.end = if visit.is_end_open { own.1.max(end) } else { own.1 };
    let Some(duration_ns) = visit.duration.map(nanoseconds) else { return };
    if visit.is_start_open && visit.is_end_open {
        let centered = node.start.saturating_add_signed((node.duration_ns() - duration_ns) / 2);
        node.start = centered.max(own.1.saturating_add_signed(-duration_ns)).min(own.0);
    } else if visit.is_start_open {
        node.start = node.end.saturating_add_signed(-duration_ns);
    }
    node.end = node.start.saturating_add_signed(duration_ns);
}

/// Moves a node with whole seconds as near to the middle of a range as its seconds allow. Without a
/// duration it takes that range.
fn fit_second(node: &mut TreeNode, visit: &Visit, (start, end): (UnixNanos, UnixNanos)) {
    let duration_ns = visit.duration.map_or(end.since(start), nanoseconds);
    let earliest = node.start.min(node.end.saturating_add_signed(-duration_ns));
    let latest =
        node.start.saturating_add_signed(SECOND_NS + visit.duration.map_or(0, nanoseconds));
    let wanted = start.saturating_add_signed((end.since(start) - duration_ns).max(0) / 2);
    node.start = wanted.clamp(earliest, latest);
    let end = node.start.saturating_add_signed(duration_ns);
    node.end = if visit.duration.is_some() { end } else { end.max(node.end) };
}
