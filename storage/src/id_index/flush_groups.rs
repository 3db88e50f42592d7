//! Lists the flush ids that a run covers, and the groups by which its entries refer to them.

use std::collections::{BTreeMap, BTreeSet};

use super::FlushId;

/// First flush id, last flush id and group, four bytes each.
const RANGE_BYTES: usize = 12;

/// Neighbouring flush ids of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FlushRange {
    first: u32,
    last: u32,
    group: u32,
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

    /// The number of flush ids.
    pub(super) fn count(&self) -> u64 {
        self.ranges.iter().map(|range| u64::from(range.last - range.first) + 1).sum()
    }

    /// The flush ids without their groups.
    pub(super) fn covered(&self) -> crate::shard::FlushIdSet {
        crate::shard::FlushIdSet::of_ranges(
            self.ranges.iter().map(|range| range.first..=range.last).collect(),
        )
    }

    pub(super) fn covers(&self, flush_id: FlushId) -> bool {
        self.group_of(flush_id).is_some()
    }

    /// The group of a flush id, if it is covered.
    pub(super) fn group_of(&self, FlushId(flush_id): FlushId) -> Option<u32> {
        let at = self.ranges.partition_point(|range| range.last < flush_id);
        self.ranges.get(at).filter(|range| range.first <= flush_id).map(|range| range.group)
    }

    /// The highest flush id.
    pub(super) fn last(&self) -> Option<FlushId> {
        self.ranges.last().map(|range| FlushId(range.last))
    }

    /// Whether all of them are among `others`.
    pub(super) fn are_within(&self, others: &FlushGroups) -> bool {
        self.iter().all(|(flush_id, _)| others.covers(flush_id))
    }

    /// All flush ids with their groups, in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (FlushId, u32)> + '_ {
        self.ranges.iter().flat_map(|range| {
            (range.first..=range.last).map(|flush_id| (FlushId(flush_id), range.group))
        })
    }

    /// The flush ids of at most so many ranges, evenly spread.
    pub(super) fn sample(&self, ranges_max: usize) -> impl Iterator<Item = FlushId> + '_ {
        let ranges = self.ranges.iter().step_by(self.ranges.len().div_ceil(ranges_max).max(1));
        ranges.flat_map(|range| (range.first..=range.last).map(FlushId))
    }

    /// The flush ids of these groups.
    pub(super) fn members<'a>(
        &'a self,
        groups: &'a BTreeSet<u32>,
    ) -> impl Iterator<Item = FlushId> + 'a {
        let ranges = self.ranges.iter().filter(|range| groups.contains(&range.group));
        ranges.flat_map(|range| (range.first..=range.last).map(FlushId))
    }

    /// Merges the tables of several runs. Returns also, for each run, the new group of each of its
    /// groups; none if all its flush ids are gone. `place` returns the shard of a flush id.
    ///
    /// Groups are only ever merged: the flush ids of a group stay together, and those in the same
    /// shards are added. So each live flush id is in exactly one group, which has all its keys,
    /// whatever `place` returns.
    pub(super) fn join(
        parts: &[&FlushGroups],
        place: impl Fn(FlushId) -> Option<FlushId>,
    ) -> (FlushGroups, Vec<Vec<Option<u32>>>) {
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
        let regroup = |part: &&FlushGroups| {
            let mut new = vec![None; part.groups as usize];
            for (flush_id, group) in part.iter() {
                new[group as usize] = new[group as usize].or(groups.get(&flush_id).copied());
            }
            new
        };
        (FlushGroups::of(&groups), parts.iter().map(regroup).collect())
    }

    /// The number of ranges in its bytes.
    pub(super) fn ranges(&self) -> u32 {
        u32::try_from(self.ranges.len()).expect("ranges do not overlap, and flush ids have 32 bits")
    }

    /// The length of this many ranges.
    pub(super) fn bytes_of(ranges: u32) -> u64 {
        u64::from(ranges) * RANGE_BYTES as u64
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        for range in &self.ranges {
            [range.first, range.last, range.group]
                .iter()
                .for_each(|number| out.extend(number.to_le_bytes()));
        }
    }

    /// Reads what [`FlushGroups::write`] wrote; `None` when it is no table of this many groups.
    pub(super) fn parse(bytes: &[u8], groups: u32) -> Option<FlushGroups> {
        let number =
            |bytes: &[u8], at: usize| u32::from_le_bytes(std::array::from_fn(|n| bytes[at + n]));
        let range = |bytes: &[u8]| FlushRange {
            first: number(bytes, 0),
            last: number(bytes, 4),
            group: number(bytes, 8),
        };
        let ranges: Vec<FlushRange> = bytes.chunks_exact(RANGE_BYTES).map(range).collect();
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

    fn table(groups: &[(u32, u32)]) -> FlushGroups {
        FlushGroups::of(
            &groups.iter().map(|(flush_id, group)| (FlushId(*flush_id), *group)).collect(),
        )
    }

    #[test]
    fn flush_ids_of_one_shard_become_one_group() {
        let (one, other) = (table(&[(1, 0), (2, 1), (3, 2)]), table(&[(7, 0), (8, 1)]));
        let shard = |FlushId(flush_id)| match flush_id {
            1 | 2 | 7 => Some(FlushId(1)),
            3 => None,
            _ => Some(FlushId(flush_id)),
        };
        let (joined, regroup) = FlushGroups::join(&[&one, &other], shard);
        assert_eq!(joined, table(&[(1, 0), (2, 0), (7, 0), (8, 1)]));
        assert_eq!(regroup, [vec![Some(0), Some(0), None], vec![Some(0), Some(1)]]);
    }

    #[test]
    fn a_group_stays_together_even_if_its_shard_is_split() {
        let one = table(&[(1, 0), (2, 0), (3, 1)]);
        let (joined, regroup) = FlushGroups::join(&[&one], Some);
        assert_eq!((joined, regroup), (one, vec![vec![Some(0), Some(1)]]));
    }

    proptest! {
        #[test]
        fn a_table_reads_back(groups in prop::collection::btree_map(0..200_u32, 0..5_u32, 0..100)) {
            let flush_ids = FlushGroups::of(
                &groups.iter().map(|(flush_id, group)| (FlushId(*flush_id), *group)).collect(),
            );
            let mut bytes = Vec::new();
            flush_ids.write(&mut bytes);
            prop_assert_eq!(bytes.len() as u64, FlushGroups::bytes_of(flush_ids.ranges()));
            prop_assert_eq!(
                FlushGroups::parse(&bytes, flush_ids.groups()),
                Some(flush_ids.clone())
            );
            prop_assert_eq!(flush_ids.count(), groups.len() as u64);
            for flush_id in 0..201 {
                prop_assert_eq!(
                    flush_ids.covers(FlushId(flush_id)),
                    groups.contains_key(&flush_id)
                );
            }
        }

        #[test]
        fn a_live_flush_id_is_found_by_every_group_that_held_it(
            parts in prop::collection::vec(prop::collection::btree_map(0..60_u32, 0..6_u32, 1..30), 1..4),
            shards in prop::collection::vec(prop::option::of(0..20_u32), 60),
        ) {
            let parts: Vec<FlushGroups> = parts.iter().map(|part| table(&part.iter().map(|(o, g)| (*o, *g)).collect::<Vec<_>>())).collect();
            let (joined, regroup) = FlushGroups::join(&parts.iter().collect::<Vec<_>>(), |FlushId(flush_id)| shards[flush_id as usize].map(FlushId));
            for (part, regroup) in parts.iter().zip(&regroup) {
                for (flush_id, group) in part.iter() {
                    let new = regroup[group as usize];
                    let live = shards[flush_id.0 as usize].is_some();
                    prop_assert_eq!(joined.covers(flush_id), live);
                    let found = new.is_some_and(|group| joined.members(&BTreeSet::from([group])).any(|member| member == flush_id));
                    prop_assert_eq!(found, live);
                }
            }
        }
    }
}
