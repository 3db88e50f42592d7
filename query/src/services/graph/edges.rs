//! Counts the calls of each pair of caller and callee.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;

use indexmap::IndexSet;

use serde::{Deserialize, Serialize};

use crate::limits::{GRAPH_EDGES_MAX, SERVICES_MAX};
use crate::response::{CallKind, GraphEdge, PeerNaming};
use crate::rollups::durations::Percentiles;
use crate::rollups::durations::{Durations, ExactBudget};

use super::peers::Peer;

/// Values in the order of their first use.
type Interner<T> = IndexSet<T, ahash::RandomState>;

/// The number of a value, or `None` if there are too many.
fn intern<Q>(all: &mut Interner<Q::Owned>, wanted: &Q, max: usize) -> Option<u32>
where
    Q: Eq + Hash + ToOwned<Owned: Eq + Hash> + ?Sized,
{
    let known = all.get_index_of(wanted);
    let number = known.or_else(|| (all.len() < max).then(|| all.insert_full(wanted.to_owned()).0));
    number?.try_into().ok()
}

/// The number of all peers overflow the limit.
const OTHER_PEERS: u32 = u32::MAX;
/// The queues that an edge names.
const QUEUES_NAMED: usize = 3;

/// The called service or peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Callee<'a> {
    Service(&'a str),
    Peer(&'a Peer),
}

/// Caller and callee, by their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pair {
    pub(super) caller: u32,
    pub(super) callee: Target,
    pub(super) is_message: bool,
}

/// A callee, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Target {
    Service(u32),
    /// A service without spans. The call is inferred from its logs.
    Inferred(u32),
    Peer(u32),
}

/// A single call.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub(super) failed: bool,
    pub(super) duration_ns: i64,
    /// The probability that the call took place.
    pub(super) confidence: f64,
    /// The peer through which a message has reached its service.
    pub(super) queue: Option<u32>,
}

/// Some calls that a rollup has counted.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct CallTotal<'a> {
    pub(super) calls: u64,
    pub(super) errors: u64,
    pub(super) sketch: &'a [u8],
}

#[derive(Debug, Default)]
struct Counts {
    calls: u64,
    errors: u64,
    durations: Durations,
    /// Those of rollups. The sketches of all edges fit no cache of the CPU, so a single duration is
    /// cheaper in a list.
    counted: Durations,
    confidence: f64,
    queues: BTreeSet<u32>,
    /// Those of `queues`, once the peers are named.
    queue_names: Vec<String>,
}

/// The edges of the graph.
#[derive(Debug, Default)]
pub(super) struct Edges {
    services: Interner<String>,
    peers: Interner<Peer>,
    counts: HashMap<Pair, Counts, ahash::RandomState>,
    budget: ExactBudget,
    /// Spans whose parent was not found.
    pub(super) missing_parents: u64,
    /// Calling spans without a child span and without a peer name.
    pub(super) unanswered: u64,
    /// Spans and calls that were not counted because of a limit.
    uncounted: u64,
}

impl Edges {
    /// The number of a service, or `None` (which is counted) if there are too many services.
    pub(super) fn service(&mut self, name: &str) -> Option<u32> {
        let number = intern(&mut self.services, name, SERVICES_MAX);
        self.uncounted += u64::from(number.is_none());
        number
    }

    /// The number of a peer. Calls to peers overflow the limit are not counted.
    pub(super) fn peer(&mut self, peer: &Peer) -> u32 {
        intern(&mut self.peers, peer, GRAPH_EDGES_MAX).unwrap_or(OTHER_PEERS)
    }

    pub(super) fn add(&mut self, pair: Pair, call: Call) {
        if let Some((counts, budget)) = self.count(pair, 1, u64::from(call.failed)) {
            counts.durations.add(call.duration_ns, budget);
            counts.confidence += call.confidence;
            counts.queues.extend(call.queue);
        }
    }

    pub(super) fn add_total(&mut self, pair: Pair, total: CallTotal<'_>, queues: Vec<u32>) {
        if let Some((counts, budget)) = self.count(pair, total.calls, total.errors) {
            counts.counted.add_sketch(total.sketch, budget);
            counts.queues.extend(queues);
        }
    }

    /// Counts calls without their durations. None if their edge is beyond a limit.
    fn count(
        &mut self,
        pair: Pair,
        calls: u64,
        errors: u64,
    ) -> Option<(&mut Counts, &mut ExactBudget)> {
        let is_too_much = self.counts.len() >= GRAPH_EDGES_MAX && !self.counts.contains_key(&pair);
        if is_too_much || pair.callee == Target::Peer(OTHER_PEERS) {
            self.uncounted += calls;
            return None;
        }
        let counts = self.counts.entry(pair).or_default();
        counts.calls += calls;
        counts.errors += errors;
        Some((counts, &mut self.budget))
    }

    /// The peers by number; none if a span was left out because of a limit.
    pub(super) fn into_peers(self) -> Option<Vec<Peer>> {
        (self.uncounted == 0).then(|| self.peers.into_iter().collect())
    }

    /// Removes the calls to peers whose name means a known service: that service received no
    /// request. Returns the number of these calls.
    pub(super) fn remove_peers_that_are_services<'a>(
        &mut self,
        services: impl Iterator<Item = &'a str>,
    ) -> u64 {
        let services: Vec<String> = services.map(str::to_lowercase).collect();
        let mut known: HashMap<u32, bool> = HashMap::new();
        let mut uncounted = 0;
        self.counts.retain(|pair, counts| {
            let Target::Peer(number) = pair.callee else { return true };
            let peer = &self.peers[number as usize];
            let stays = !*known
                .entry(number)
                .or_insert_with(|| services.iter().any(|service| peer.means(service)));
            uncounted += if stays { 0 } else { counts.calls };
            stays
        });
        uncounted
    }

    /// Gives the peers the names that the graph shows, and adds up those that are then the same.
    pub(super) fn name_peers(&mut self, naming: PeerNaming) {
        let peers = std::mem::take(&mut self.peers);
        for (mut pair, counts) in std::mem::take(&mut self.counts) {
            if let Target::Peer(number) = &mut pair.callee {
                *number = self.peer(&peers[*number as usize].named(naming));
            }
            let sum = self.counts.entry(pair).or_default();
            let queues =
                counts.queues.iter().filter_map(|number| peers.get_index(*number as usize));
            let targets = queues.filter_map(|queue| queue.named(naming).target);
            let names = BTreeSet::from_iter(targets.map(|target| target.to_string()));
            sum.queue_names.extend(names.into_iter().take(QUEUES_NAMED));
            sum.calls += counts.calls;
            sum.errors += counts.errors;
            sum.confidence += counts.confidence;
            sum.durations.add_all(counts.durations);
            sum.counted.add_all(counts.counted);
        }
    }

    /// All pairs of caller and callee.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&str, Callee<'_>)> {
        self.counts
            .keys()
            .map(|pair| (self.services[pair.caller as usize].as_str(), self.callee(pair.callee)))
    }

    fn callee(&self, target: Target) -> Callee<'_> {
        match target {
            Target::Service(service) | Target::Inferred(service) => {
                Callee::Service(&self.services[service as usize])
            }
            Target::Peer(peer) => Callee::Peer(&self.peers[peer as usize]),
        }
    }

    /// A description of the calls that were not counted.
    pub(super) fn overflow(&self) -> Option<String> {
        let words = "calls are not shown, because there are too many services or peers: use a \
         shorter time range";
        (self.uncounted > 0).then(|| format!("{} spans or {words}", self.uncounted))
    }

    /// The edges by caller and callee. Calls between spans come before inferred ones.
    pub(super) fn finish(mut self) -> Vec<GraphEdge> {
        let counts = std::mem::take(&mut self.counts);
        let mut edges: Vec<GraphEdge> =
            counts.into_iter().map(|(pair, counts)| self.edge(pair, counts)).collect();
        let place = |edge: &GraphEdge| {
            (
                edge.caller.clone(),
                edge.callee.clone(),
                edge.confidence.is_some(),
                edge.kind == CallKind::Message,
                edge.calls,
            )
        };
        edges.sort_by_cached_key(place);
        edges
    }

    fn edge(&self, pair: Pair, mut counts: Counts) -> GraphEdge {
        counts.durations.add_all(counts.counted);
        let Percentiles { p50_ns, p95_ns, p99_ns, exact } = counts.durations.percentiles();
        let inferred = matches!(pair.callee, Target::Inferred(_));
        GraphEdge {
            caller: self.services[pair.caller as usize].clone(),
            callee: match self.callee(pair.callee) {
                Callee::Service(service) => service.to_owned(),
                Callee::Peer(peer) => peer.name.clone(),
            },
            calls: counts.calls,
            errors: counts.errors,
            p50_ns,
            p95_ns,
            p99_ns,
            percentiles_exact: exact,
            kind: if pair.is_message { CallKind::Message } else { CallKind::Call },
            queues: counts.queue_names,
            inferred,
            confidence: inferred.then(|| counts.confidence / counts.calls as f64),
        }
    }
}
