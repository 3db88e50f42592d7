//! Chooses the parents of access lines, and of the first spans that they called.
//!
//! The choice is made twice. The first one shows how far clocks are off, and which calls have a
//! callee of their own. The second one uses that.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use needle_api::Inference;

use super::links::{Link, Pair, Relation, serves};
use super::nearby::Nearby;
use super::parties::Party;
use crate::collect::{ProcessId, Role};
use crate::infer::attach::{ParentCandidate, PendingAttachment};
use crate::limits::{ACCESS_LINKS_MAX, ACCESS_NEARBY_MAX, DECIDED_BY};
use crate::matching::{Choice, Choices};
use crate::tree::Tree;

/// The weights are estimates, so a choice that has rivals is less certain than they say. Measured.
const CAUTION: f64 = 1.3;
const NO_CALLER: &str = "No record names the caller.";

/// A party that needs a parent.
struct Child {
    party: usize,
    links: Vec<Link>,
    /// For each link, the density that other calls between the same clocks give to its shift.
    votes: Vec<f64>,
    /// The weight of having no parent.
    alone: f64,
}

/// What is expected of the clocks of two processes.
#[derive(Clone, Copy)]
struct Clocks {
    /// The share of pairs that disagree.
    skewed: f64,
    /// By how many milliseconds they typically do.
    usual: f64,
}

impl Clocks {
    const UNKNOWN: Clocks = Clocks { skewed: 0.2, usual: 30.0 };

    /// The density of the child's start.
    fn density(self, link: &Link) -> f64 {
        if link.relation == Relation::Sent {
            return 1.0 / link.room();
        }
        let away = link.shift().abs();
        let right = if away == 0.0 { (1.0 - self.skewed) / link.room() } else { 0.0 };
        let below = |shift: f64| shift / (2.0 * (self.usual + shift.abs()));
        right + self.skewed * (below(link.shifts.1) - below(link.shifts.0)) / link.room()
    }
}

/// Gives a parent to each party that needs one and has a likely one.
pub(super) fn attach_all(tree: &mut Tree, parties: &[Party]) {
    let mut children = children_of(parties);
    add_votes(parties, &mut children);
    let first = weigh(parties, &children, Clocks::UNKNOWN, &BTreeMap::new());
    let first = Choices::best(&first).chosen;
    let chosen = children.iter().zip(first);
    let chosen = chosen.filter_map(|(child, at)| Some((child.links.get(at)?, child.party)));
    let callees = chosen.filter(|(link, _)| link.relation == Relation::Callee);
    let clocks = clocks_of(callees.clone().map(|(link, _)| link));
    let callees = callees.map(|(link, callee)| (link.parent, callee)).collect();
    let weights = weigh(parties, &children, clocks, &callees);
    let choices = Choices::best(&weights);

    // The likeliest links first: of two that form a circle, the other one gives way.
    let mut order: Vec<usize> = (0..children.len()).collect();
    let weight = |item: usize| weights[item][choices.chosen[item]].weight / children[item].alone;
    order.sort_by(|&a, &b| weight(b).total_cmp(&weight(a)));
    let mut undecided = Vec::new();
    for item in order {
        let likelihoods: Vec<f64> =
            (0..weights[item].len()).map(|choice| choices.likelihood(item, choice)).collect();
        let child = &children[item];
        let pending = attach(tree, parties, child, choices.chosen[item], &likelihoods);
        undecided.extend(pending.map(|pending| (parties[child.party].node, pending)));
    }
    for (node, mut pending) in undecided {
        let root = tree.root_of(node);
        pending.candidates.retain(|other| {
            tree.root_of(other.node) == root && !tree.is_ancestor(node, other.node)
        });
        pending.attach(tree, node);
    }
}

fn children_of(parties: &[Party]) -> Vec<Child> {
    let inbound = parties.iter().filter(|party| party.is(Role::Inbound));
    let with_sidecar: BTreeSet<&str> = inbound.map(|party| &*party.service).collect();
    let mut first_lines: HashMap<&str, &Party> = HashMap::new();
    for party in parties.iter().filter(|party| party.line.is_some()) {
        let first = first_lines.entry(&party.service).or_insert(party);
        // Both lines may begin in the same millisecond. The outer one takes longer.
        if party.start <= first.start && party.duration > first.duration {
            *first = party;
        }
    }
    let extent = parties.iter().map(Party::end).fold(0.0, f64::max) + 100.0;
    let duration = |party: &Party| party.duration.unwrap_or(100.0);
    let longest = parties.iter().max_by(|a, b| duration(a).total_cmp(&duration(b)));
    let mut nearby = Nearby::of(parties);
    let mut children = Vec::new();
    for (party, child) in parties.iter().enumerate().filter(|(_, party)| party.needs_parent) {
        let has_sidecar = with_sidecar.contains(&*child.service);
        let is_caused = child.is(Role::Outbound)
            && first_lines.get(&*child.service).is_some_and(|first| first.is(Role::Inbound));
        let mut links = Vec::new();
        let mut served = BTreeSet::new();
        for number in nearby.candidates(party) {
            let parent = &parties[number];
            Pair { child, parent, number, has_sidecar, is_caused }.add_links(&mut links);
            served.extend(serves(parent, child).then_some(&parent.service));
        }
        // A web server in front of a service may be shorter than a span within that service.
        links.retain(|link| {
            link.relation != Relation::Within || !served.contains(&parties[link.parent].service)
        });
        // An application that writes access lines itself stands below its sidecar's line.
        let is_sent_for =
            |link: &Link, role| link.relation == Relation::Sent && parties[link.parent].is(role);
        if links
            .iter()
            .any(|link| is_sent_for(link, Role::Server) || is_sent_for(link, Role::Proxy))
        {
            links.retain(|link| !is_sent_for(link, Role::Inbound));
        }
        let weight = |link: &Link| link.weight * Clocks::UNKNOWN.density(link);
        links.sort_by(|a, b| weight(b).total_cmp(&weight(a)));
        links.truncate(ACCESS_LINKS_MAX);
        // A client may send several requests with one id. They all come in at the same place.
        let is_entry = !is_caused
            && longest.is_some_and(|it| it.service == child.service && it.side == child.side);
        let alone = if is_entry { 0.02 } else { 0.0005 } / ((duration(child) + 1.0) * extent);
        children.push(Child { party, votes: vec![0.0; links.len()], links, alone });
    }
    children
}

/// Calls between the same two processes have the same clock offset. So a link is more likely if
/// other children fit their parents with the same shift.
fn add_votes(parties: &[Party], children: &mut [Child]) {
    /// A link: the numbers of its child and of itself, and its share of the child's weights.
    type Voter = (usize, usize, f64);
    type Process<'a> = (&'a Arc<str>, &'a Arc<ProcessId>);
    let mut by_clocks: BTreeMap<[Process<'_>; 2], Vec<Voter>> = BTreeMap::new();
    for (item, child) in children.iter().enumerate() {
        let callees =
            || child.links.iter().enumerate().filter(|(_, link)| link.relation == Relation::Callee);
        let total: f64 = callees().map(|(_, link)| link.weight).sum();
        for (at, link) in callees().filter(|(_, link)| link.is_named) {
            let clocks =
                [link.parent, child.party].map(|at| (&parties[at].service, &parties[at].process));
            by_clocks.entry(clocks).or_default().push((item, at, link.weight / total));
        }
    }
    for voters in by_clocks.values() {
        for (place, &(item, at, _)) in voters.iter().enumerate() {
            let link = children[item].links[at];
            let near = voters.iter().skip(place.saturating_sub(2 * ACCESS_NEARBY_MAX));
            let vote = |&(other, at, share): &Voter| {
                let theirs = &children[other].links[at];
                let agrees = theirs.shifts.0 <= link.shifts.1 && link.shifts.0 <= theirs.shifts.1;
                let counts = agrees && other != item && theirs.parent != link.parent;
                if counts { share / theirs.room().max(link.room()) } else { 0.0 }
            };
            let votes: f64 = near.take(4 * ACCESS_NEARBY_MAX).map(vote).sum();
            children[item].votes[at] = votes.min(1.0 / link.room());
        }
    }
}

/// What the calls of a journey show about its clocks.
fn clocks_of<'a>(callees: impl Iterator<Item = &'a Link>) -> Clocks {
    /// A child with more room than this fits whatever its clock says.
    const ROOM_MAX: f64 = 100.0;
    let telling = callees.filter(|link| link.room() < ROOM_MAX);
    let shifts: Vec<f64> = telling.map(|link| link.shift().abs()).collect();
    let mut moved: Vec<f64> = shifts.iter().copied().filter(|shift| *shift > 0.0).collect();
    moved.sort_by(f64::total_cmp);
    let skewed = (moved.len() as f64 + Clocks::UNKNOWN.skewed) / (shifts.len() as f64 + 1.0);
    let usual = moved.get(moved.len() / 2).map_or(Clocks::UNKNOWN.usual, |shift| shift.max(3.0));
    Clocks { skewed, usual }
}

/// The choices of each child: its links, and last, no parent. `callees` has the callee of each
/// party, as far as it is known.
fn weigh(
    parties: &[Party],
    children: &[Child],
    clocks: Clocks,
    callees: &BTreeMap<usize, usize>,
) -> Vec<Vec<Choice>> {
    let choices_of = |child: &Child| {
        let choice = |(link, votes): (&Link, &f64)| {
            let callee = callees.get(&link.parent).filter(|callee| **callee != child.party);
            let by_callee = callee.map_or(1.0, |callee| {
                beside(link, [child.party, link.parent, *callee].map(|at| &parties[at]))
            });
            let density = clocks.density(link) + clocks.skewed * votes;
            let weight = (link.weight * by_callee * density).max(child.alone * 1e-9);
            Choice { weight, slot: (link.relation == Relation::Callee).then_some(link.parent) }
        };
        let links = child.links.iter().zip(&child.votes).map(choice);
        links.chain([Choice { weight: child.alone, slot: None }]).collect()
    };
    children.iter().map(choices_of).collect()
}

/// What it says about a link that its parent has another party as its callee.
fn beside(link: &Link, [child, parent, callee]: [&Party; 3]) -> f64 {
    match link.relation {
        // What happens during a call happens in its callee. Later steps know more places for a
        // span.
        Relation::Within if child.line.is_some() => 0.002,
        Relation::Within => 0.0,
        // An earlier attempt takes time that the last one leaves.
        Relation::Attempt => {
            let [child, parent, callee] =
                [child, parent, callee].map(|it| it.duration.unwrap_or(0.0));
            let left = parent - callee - child;
            if left < -1.0 { 0.01 } else { (left.max(0.5) / 3.0).min(3.0) }
        }
        Relation::Callee | Relation::Sent => 1.0,
    }
}

/// Attaches a child. Returns its other likely parents if it is to stand above all of them.
fn attach(
    tree: &mut Tree,
    parties: &[Party],
    child: &Child,
    chosen: usize,
    likelihoods: &[f64],
) -> Option<PendingAttachment> {
    let node = parties[child.party].node;
    let parent_of = |choice: usize| child.links.get(choice).map(|link| parties[link.parent].node);
    let is_possible = |choice: &usize| parent_of(*choice).is_none_or(|it| tree.root_of(it) != node);
    let possible: Vec<usize> = (0..likelihoods.len()).filter(is_possible).collect();
    let likeliest =
        possible.iter().copied().max_by(|&a, &b| likelihoods[a].total_cmp(&likelihoods[b]));
    let chosen = if possible.contains(&chosen) { chosen } else { likeliest? };
    let mut by_parent: BTreeMap<Option<usize>, f64> = BTreeMap::new();
    for &choice in &possible {
        *by_parent.entry(parent_of(choice)).or_default() += likelihoods[choice];
    }
    let total: f64 = possible.iter().map(|&choice| likelihoods[choice]).sum();
    let own = by_parent[&parent_of(chosen)];
    let Some(link) = child.links.get(chosen) else {
        let reason = NO_CALLER.to_owned();
        let inference =
            parties[child.party].line.as_ref().map(|_| Inference::of(reason, 0.95 * own / total));
        tree.nodes[node].inferred = inference;
        return None;
    };
    let parent = parties[link.parent].node;
    let is_rival = |(other, weight): &(Option<usize>, f64)| {
        *other != Some(parent) && weight * DECIDED_BY > own
    };
    let rivals = by_parent.into_iter().filter(is_rival);
    let mut rivals: Vec<ParentCandidate> = rivals
        .filter_map(|(node, weight)| Some(ParentCandidate { node: node?, weight: weight.min(own) }))
        .collect();
    let (because, certainty) =
        explain(tree, [child.party, link.parent].map(|at| &parties[at]), link);
    let is_undecided = link.relation == Relation::Within && !rivals.is_empty();
    let mut inference = Inference::placed("", &because, certainty * (own / total).powf(CAUTION));
    if !rivals.is_empty() && !is_undecided {
        inference.reason.push_str(" Another request at the same time fits about as well.");
    }
    let attached = &mut tree.nodes[node];
    attached.parent = Some(parent);
    attached.is_indirect = link.relation == Relation::Within;
    attached.inferred = Some(inference.clone());
    rivals.insert(0, ParentCandidate { node: parent, weight: own });
    let subject = NO_CALLER.to_owned();
    is_undecided.then_some(PendingAttachment { candidates: rivals, subject, inference })
}

/// The reason for a link, and the confidence if no other link competes with it.
fn explain(tree: &Tree, [child, parent]: [&Party; 2], link: &Link) -> (String, f64) {
    let caller = tree.describe(parent.node);
    // Without a duration, nothing shows which of two proxies is in front.
    let is_as_long = child.duration.zip(parent.duration).is_none_or(|(a, b)| (a - b).abs() <= 1.0);
    let (reason, certainty) = match link.relation {
        Relation::Sent => (format!("it was sent during {caller}"), 0.99),
        Relation::Callee if link.is_named => (format!("{caller} was sent to it"), 0.99),
        Relation::Callee
            if is_as_long && (child.side == parent.side || parent.duration.is_none()) =>
        {
            (format!("it matches {caller} in time, though either may be the caller"), 0.6)
        }
        Relation::Callee => (format!("it matches {caller} in time"), 0.95),
        Relation::Attempt => (format!("it is one of several attempts of {caller}"), 0.9),
        Relation::Within => {
            (format!("it falls within {caller}, though no log records the call"), 0.85)
        }
    };
    if link.shift() == 0.0 {
        return (reason, certainty);
    }
    (format!("{reason}, if its clock is moved by {:+.1} ms", link.shift()), certainty * 0.97)
}
