//! Finds the few parties that may be the parent of another, so that the cost of a journey grows in
//! proportion to its lines.

use std::collections::{BTreeSet, HashMap};

use super::parties::Party;
use crate::collect::Role;
use crate::limits::ACCESS_NEARBY_MAX;

/// Lists of parties by their starts, and a position in time that moves forward.
pub(super) struct Nearby<'a> {
    parties: &'a [Party],
    /// The lines of the requests that a service received.
    received: HashMap<&'a str, Vec<usize>>,
    /// The parties that name a service.
    naming: HashMap<&'a str, Vec<usize>>,
    /// The parties with a name, such as `GET /cart`.
    named: HashMap<&'a str, Vec<usize>>,
    by_node: HashMap<usize, usize>,
    /// Parties that have begun and may not have ended, by their durations in microseconds.
    open: BTreeSet<(u64, usize)>,
    begun: usize,
}

impl<'a> Nearby<'a> {
    /// The parties are sorted by their starts.
    pub(super) fn of(parties: &'a [Party]) -> Nearby<'a> {
        let [mut received, mut naming, mut named] = <[HashMap<&str, Vec<usize>>; 3]>::default();
        for (number, party) in parties.iter().enumerate() {
            if party.line.is_some() && !party.is(Role::Outbound) {
                received.entry(&party.service).or_default().push(number);
            }
            if let Some(target) = &party.target {
                naming.entry(&target.service).or_default().push(number);
            }
            named.entry(&party.name).or_default().push(number);
        }
        let by_node = parties.iter().map(|party| party.node).zip(0..).collect();
        Nearby { parties, received, naming, named, by_node, open: BTreeSet::new(), begun: 0 }
    }

    /// The possible parents of a party. Parties are asked for in their order.
    pub(super) fn candidates(&mut self, number: usize) -> Vec<usize> {
        let child = &self.parties[number];
        let mut found = self.around(child);
        let last = (number + ACCESS_NEARBY_MAX).min(self.parties.len());
        found.extend(number.saturating_sub(ACCESS_NEARBY_MAX)..last);
        let lists = [
            self.received.get(&*child.service),
            self.naming.get(&*child.service),
            self.named.get(&*child.name),
        ];
        for list in lists.into_iter().flatten() {
            let before = list.partition_point(|other| *other < number);
            let near = list.iter().skip(before.saturating_sub(ACCESS_NEARBY_MAX));
            found.extend(near.take(2 * ACCESS_NEARBY_MAX));
        }
        found.extend(child.named_span.and_then(|node| self.by_node.get(&node)));
        found.sort_unstable();
        found.dedup();
        found.retain(|other| *other != number);
        found
    }

    /// The shortest parties that are at work when a child begins, and are not shorter than it.
    fn around(&mut self, child: &Party) -> Vec<usize> {
        let parties = self.parties;
        let length = |party: &Party| ((party.duration.unwrap_or(0.0) + party.slack) * 1e3) as u64;
        while let Some(party) = parties.get(self.begun).filter(|next| next.start <= child.start) {
            self.open.insert((length(party), self.begun));
            self.begun += 1;
        }
        let (mut found, mut ended) = (Vec::new(), Vec::new());
        let shortest = (child.duration.unwrap_or(0.0) * 1e3) as u64;
        for &(length, number) in self.open.range((shortest, 0)..) {
            if parties[number].end() + parties[number].slack < child.start {
                ended.push((length, number));
            } else if found.len() < ACCESS_NEARBY_MAX {
                found.push(number);
            } else {
                break;
            }
        }
        for entry in ended {
            self.open.remove(&entry);
        }
        found
    }
}
