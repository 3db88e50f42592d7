//! Adds what helps to read a large tree: gaps, groups of similar siblings, self time per service.

use std::cmp::Reverse;
use std::collections::HashMap;

use needle_api::{Gap, Node, Pause, SiblingGroup, TargetSummary};
use needle_model::{SpanKind, StatusCode, UnixNanos};

use super::flatten::NodeRecords;
use super::targets::{calls_waited_for, targets};
use crate::collect::LogHeader;
use crate::limits::{GAP_SHARE, SIBLINGS_MIN};

/// The annotations of a tree that is listed in pre-order.
pub(crate) struct TreeAnnotations<'a> {
    /// Times in which a span of the critical path had neither a child nor a log record, the longest
    /// first.
    pub(crate) gaps: Vec<Gap>,
    /// Long times without any record, in time order.
    pub(crate) pauses: Vec<Pause>,
    /// In tree order of their first members.
    pub(crate) groups: Vec<SiblingGroup>,
    pub(crate) targets: Vec<TargetSummary>,
    /// By service.
    pub(crate) times: HashMap<&'a str, ServiceTimes, ahash::RandomState>,
}

/// The sums over the nodes of a service.
#[derive(Clone, Copy, Default)]
pub(crate) struct ServiceTimes {
    pub(crate) self_ns: i64,
    /// The part of it that belongs to targets.
    pub(crate) waiting_ns: i64,
    pub(crate) exclusive_ns: i64,
}

impl<'a> TreeAnnotations<'a> {
    /// `duration_ns`: the duration of the whole journey.
    pub(crate) fn of(
        nodes: &'a [Node],
        records: &[NodeRecords],
        duration_ns: i64,
    ) -> TreeAnnotations<'a> {
        let parents = parents(nodes);
        let mut times: HashMap<&str, ServiceTimes, ahash::RandomState> = HashMap::default();
        let waited_for = calls_waited_for(nodes, &parents);
        for (node, call) in nodes.iter().zip(&waited_for).filter(|(node, _)| !node.missing) {
            let total = times.entry(&node.service).or_default();
            total.self_ns = total.self_ns.saturating_add(node.self_time_ns);
            total.waiting_ns =
                total.waiting_ns.saturating_add(call.map_or(0, |_| node.self_time_ns));
            total.exclusive_ns = total.exclusive_ns.saturating_add(node.exclusive_time_ns);
        }
        TreeAnnotations {
            gaps: gaps(nodes, records, &parents, duration_ns),
            pauses: pauses(nodes, records),
            groups: groups(nodes, &parents),
            targets: targets(nodes, &waited_for),
            times,
        }
    }
}

/// The parent of each node: in pre-order, the last node that is one level up.
fn parents(nodes: &[Node]) -> Vec<Option<usize>> {
    let mut above: Vec<usize> = Vec::new();
    let parent_of = |(index, node): (usize, &Node)| {
        above.truncate(node.depth);
        let parent = above.last().copied();
        above.push(index);
        parent
    };
    nodes.iter().enumerate().map(parent_of).collect()
}

/// Compares corrected times even if recorded times are shown. Otherwise a child whose clock is off
/// would leave a gap.
fn gaps(
    nodes: &[Node],
    records: &[NodeRecords],
    parents: &[Option<usize>],
    duration_ns: i64,
) -> Vec<Gap> {
    let long_ns = (duration_ns / GAP_SHARE).max(1);
    let ahead_of_shown =
        |index: usize| records[index].offset_ns.saturating_sub(nodes[index].corrected_by_ns);
    let start_of = |index: usize| nodes[index].start.saturating_add_signed(ahead_of_shown(index));
    let end_of =
        |index: usize| start_of(index).saturating_add_signed(nodes[index].duration_ns.max(0));
    // The times in which each long span had a child or a log record.
    let mut busy: HashMap<usize, Vec<(UnixNanos, UnixNanos)>> = HashMap::new();
    for (index, node) in nodes.iter().enumerate() {
        if node.critical && node.is_span && node.duration_ns >= long_ns {
            let offset_ns = records[index].offset_ns;
            let times = records[index].logs.iter().map(|log| {
                let time = log.time.saturating_add_signed(offset_ns);
                (time, time)
            });
            busy.insert(index, times.collect());
        }
    }
    for (index, parent) in parents.iter().enumerate() {
        if let Some(times) = parent.and_then(|parent| busy.get_mut(&parent)) {
            times.push((start_of(index), end_of(index)));
        }
    }
    let mut gaps: Vec<(usize, Gap)> = Vec::new();
    for (index, mut times) in busy {
        let (start, end) = (start_of(index), end_of(index));
        times.push((end, end));
        times.sort_unstable();
        let mut silent_since = start;
        for (from, to) in times {
            let duration_ns = from.min(end).since(silent_since);
            if duration_ns >= long_ns {
                let back_ns = ahead_of_shown(index).saturating_neg();
                let start = silent_since.saturating_add_signed(back_ns);
                let node_id = nodes[index].node_id.to_string();
                gaps.push((index, Gap { node_id, start, duration_ns }));
            }
            silent_since = silent_since.max(to);
        }
    }
    gaps.sort_by_key(|(index, gap)| (Reverse(gap.duration_ns), *index));
    gaps.into_iter().map(|(_, gap)| gap).collect()
}

/// A pause is at least this many times longer than everything that was recorded before it.
const PAUSE_FACTOR: i64 = 10;
const PAUSE_MIN_NS: i64 = 1_000_000_000;

/// Times in which no service recorded anything, so long that the request itself would be invisible
/// in a drawing: a periodic task that keeps the id of a request, a message that waited in a queue.
fn pauses(nodes: &[Node], records: &[NodeRecords]) -> Vec<Pause> {
    let mut busy: Vec<(UnixNanos, UnixNanos)> = Vec::new();
    for (node, records) in nodes.iter().zip(records) {
        if node.is_span || records.is_request {
            busy.push((node.start, node.start.saturating_add_signed(node.duration_ns.max(0))));
        }
        let shown = |log: &LogHeader| log.time.saturating_add_signed(node.corrected_by_ns);
        busy.extend(records.moments().map(shown).map(|time| (time, time)));
    }
    busy.sort_unstable();
    let Some(&(start, mut until)) = busy.first() else { return Vec::new() };
    let mut pauses = Vec::new();
    let mut paused_ns = 0;
    for (from, to) in busy {
        let duration_ns = from.since(until);
        let busy_ns = until.since(start).saturating_sub(paused_ns);
        let is_long = duration_ns >= busy_ns.saturating_mul(PAUSE_FACTOR).max(PAUSE_MIN_NS);
        // A first record by itself does not say how long the request took.
        if busy_ns > 0 && is_long {
            pauses.push(Pause { start: until, duration_ns });
            paused_ns = paused_ns.saturating_add(duration_ns);
        }
        until = until.max(to);
    }
    pauses
}

/// Groups of siblings with the same service, name, label, target and kind.
fn groups(nodes: &[Node], parents: &[Option<usize>]) -> Vec<SiblingGroup> {
    type Key<'a> = (Option<usize>, [&'a str; 3], Option<&'a str>, SpanKind);
    let mut members_by_key: HashMap<Key<'_>, Vec<usize>, ahash::RandomState> = HashMap::default();
    for (index, node) in nodes.iter().enumerate().filter(|(_, it)| it.is_span && !it.is_duplicate())
    {
        let names = [&*node.service, &*node.name, &*node.label];
        let parent = parents[index]
            .and_then(|at| if nodes[at].is_duplicate() { parents[at] } else { Some(at) });
        let key = (parent, names, node.target.as_deref(), node.kind);
        members_by_key.entry(key).or_default().push(index);
    }
    let mut groups: Vec<(usize, SiblingGroup)> = Vec::new();
    for ((parent, [service, name, label], target, kind), members) in members_by_key {
        if members.len() < SIBLINGS_MIN {
            continue;
        }
        let by_duration = |index: &usize| (nodes[*index].duration_ns, Reverse(*index));
        let slowest = members.iter().copied().max_by_key(by_duration);
        let slowest = &nodes[slowest.expect("a group has members")];
        let all = || members.iter().map(|&index| &nodes[index]);
        let group = SiblingGroup {
            parent_node_id: parent.map(|parent| nodes[parent].node_id.to_string()),
            service: service.to_owned(),
            name: name.to_owned(),
            label: label.to_owned(),
            target: target.map(str::to_owned),
            kind: kind.name().to_owned(),
            count: members.len(),
            errors: all().filter(|node| node.status == StatusCode::ERROR).count(),
            total_ns: all().map(|node| node.duration_ns).fold(0, i64::saturating_add),
            slowest_node_id: slowest.node_id.to_string(),
            slowest_ns: slowest.duration_ns,
        };
        groups.push((members[0], group));
    }
    groups.sort_by_key(|(first, _)| *first);
    groups.into_iter().map(|(_, group)| group).collect()
}
