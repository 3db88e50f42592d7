//! Lists the flush ids that a run covers, and the groups by which its entries refer to them.

use std::collections::{BTreeMap, BTreeSet};

use super::FlushId;
use crate::shard::FlushIdSet;

/// Neighbouring flush ids of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FlushRange {
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) group: u32,
}

/// A table of flush ids. Each is in one group; groups are numbered from zero.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FlushGroups {
    /// Sorted, and without overlaps.
    ranges: Vec<FlushRange>,
    groups: u32,
}

impl FlushGroups {
    /// The table of flush ids and their groups.
    pub(super) fn of(groups: &BTreeMap<FlushId, u32>) -> FlushGroups {
        let mut ranges: Vec<FlushRange> = Vec::new();
        for (&FlushId(flush_id), &group) in groups {
            match ranges
                .last_mut()
                .filter(|range| range.group == group && range.last.checked_add(1) == Some(flush_id))
            {
                Some(range) => range.last = flush_id,
                None => ranges.push(FlushRange { first: flush_id, last: flush_id, group }),
            }
        }
        FlushGroups { ranges, groups: groups.values().max().map_or(0, |group| group + 1) }
    }

    /// The table in which each flush id has its own group, in order.
    #[cfg(test)]
    pub(super) fn apart(flush_ids: &BTreeSet<FlushId>) -> FlushGroups {
        FlushGroups::of(&flush_ids.iter().copied().zip(0..).collect())
    }

    pub(super) fn groups(&self) -> u32 {
        self.groups
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// The flush ids without their groups.
    pub(super) fn covered(&self) -> FlushIdSet {
        FlushIdSet::of_ranges(self.ranges.iter().map(|range| range.first..=range.last).collect())
    }

    /// The group of a flush id, if it is covered.
    pub(super) fn group_of(&self, FlushId(flush_id): FlushId) -> Option<u32> {
        let at = self.ranges.partition_point(|range| range.last < flush_id);
        self.ranges.get(at).filter(|range| range.first <= flush_id).map(|range| range.group)
    }

    /// All flush ids with their groups, in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (FlushId, u32)> + '_ {
        self.ranges.iter().flat_map(|range| {
            (range.first..=range.last).map(|flush_id| (FlushId(flush_id), range.group))
        })
    }

    /// The flush ids of these groups.
    pub(super) fn members<'a>(
        &'a self,
        groups: &'a BTreeSet<u32>,
    ) -> impl Iterator<Item = FlushRange> + 'a {
        self.ranges.iter().filter(|range| groups.contains(&range.group)).copied()
    }

    /// Merges the tables of several runs. `place` returns the shard of a flush id.
    ///
    /// Groups are only ever merged: the flush ids of a group stay together, and those in the same
    /// shards are added. So each live flush id is in exactly one group, which has all its keys,
    /// whatever `place` returns.
    pub(super) fn join(
        parts: &[FlushGroups],
        place: impl Fn(FlushId) -> Option<FlushId>,
    ) -> FlushGroups {
        let mut together = UnionFind::default();
        let mut live = BTreeSet::new();
        for part in parts {
            let mut first_of_group: BTreeMap<u32, FlushId> = BTreeMap::new();
            for (flush_id, group) in part.iter() {
                if let Some(shard) = place(flush_id) {
                    live.insert(flush_id);
                    together.join(Node::Flush(flush_id), Node::Shard(shard));
                    together.join(
                        Node::Flush(flush_id),
                        Node::Flush(*first_of_group.entry(group).or_insert(flush_id)),
                    );
                }
            }
        }
        let mut numbers = BTreeMap::new();
        let groups: BTreeMap<FlushId, u32> = live
            .into_iter()
            .map(|flush_id| {
                let next = numbers.len() as u32;
                (flush_id, *numbers.entry(together.root(Node::Flush(flush_id))).or_insert(next))
            })
            .collect();
        FlushGroups::of(&groups)
    }

    /// For each of its groups, the one in a merged table; none if all its flush ids are gone.
    pub(super) fn regroup(&self, joined: &FlushGroups) -> Vec<Option<u32>> {
        let mut new = vec![None; self.groups as usize];
        for (flush_id, group) in self.iter() {
            new[group as usize] = new[group as usize].or_else(|| joined.group_of(flush_id));
        }
        new
    }

    /// Its ranges, by flush id.
    pub(super) fn ranges(&self) -> &[FlushRange] {
        &self.ranges
    }

    /// The table of some ranges in any order; `None` if they are no table of this many groups.
    pub(super) fn of_ranges(mut ranges: Vec<FlushRange>, groups: u32) -> Option<FlushGroups> {
        ranges.sort_unstable_by_key(|range| range.first);
        let sound = ranges.iter().all(|range| range.first <= range.last && range.group < groups);
        let apart = ranges.windows(2).all(|pair| pair[0].last < pair[1].first);
        (sound && apart).then_some(FlushGroups { ranges, groups })
    }
}

/// A node of the union-find structure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Node {
    Flush(FlushId),
    Shard(FlushId),
}

/// Sets of nodes (union-find with path halving).
#[derive(Default)]
struct UnionFind {
    parents: BTreeMap<Node, Node>,
}

impl UnionFind {
    fn root(&mut self, mut node: Node) -> Node {
        while let Some(&parent) = self.parents.get(&node) {
            if let Some(&above) = self.parents.get(&parent) {
                self.parents.insert(node, above);
            }
            node = parent;
        }
        node
    }

    fn join(&mut self, one: Node, other: Node) {
        let (one, other) = (self.root(one), self.root(other));
        if one != other {
            self.parents.insert(one.max(other), one.min(other));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn table(groups: &[(u64, u32)]) -> FlushGroups {
        FlushGroups::of(
            &groups.iter().map(|(flush_id, group)| (FlushId(*flush_id), *group)).collect(),
        )
    }

    #[test]
    fn flush_ids_of_one_shard_become_one_group() {
        let parts = [table(&[(1, 0), (2, 1), (3, 2)]), table(&[(7, 0), (8, 1)])];
        let shard = |FlushId(flush_id)| match flush_id {
            1 | 2 | 7 => Some(FlushId(1)),
            3 => None,
            _ => Some(FlushId(flush_id)),
        };
        let joined = FlushGroups::join(&parts, shard);
        let regroup = parts.map(|part| part.regroup(&joined));
        assert_eq!(joined, table(&[(1, 0), (2, 0), (7, 0), (8, 1)]));
        assert_eq!(regroup, [vec![Some(0), Some(0), None], vec![Some(0), Some(1)]]);
    }

    #[test]
    fn a_group_stays_together_even_if_its_shard_is_split() {
        let one = table(&[(1, 0), (2, 0), (3, 1)]);
        assert_eq!(FlushGroups::join(std::slice::from_ref(&one), Some), one);
    }

    proptest! {
        #[test]
        fn a_live_flush_id_is_found_by_every_group_that_held_it(
            parts in prop::collection::vec(prop::collection::btree_map(0..60_u64, 0..6_u32, 1..30), 1..4),
            shards in prop::collection::vec(prop::option::of(0..20_u64), 60),
        ) {
            let parts: Vec<FlushGroups> = parts.iter().map(|part| table(&part.iter().map(|(o, g)| (*o, *g)).collect::<Vec<_>>())).collect();
            let joined = FlushGroups::join(&parts, |FlushId(flush_id)| shards[flush_id as usize].map(FlushId));
            for part in &parts {
                let regroup = part.regroup(&joined);
                for (flush_id, group) in part.iter() {
                    let new = regroup[group as usize];
                    let live = shards[flush_id.0 as usize].is_some();
                    prop_assert_eq!(joined.group_of(flush_id).is_some(), live);
                    let found = new.is_some_and(|group| joined.members(&BTreeSet::from([group])).any(|it| (it.first..=it.last).contains(&flush_id.0)));
                    prop_assert_eq!(found, live);
                }
            }
        }
    }
}
