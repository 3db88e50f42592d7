//! Tells which of the many keys of a lookup each shard may have.
//!
//! The index of a shard finds a page for one in eight absent keys, and one of the two keys of a
//! 128-bit id is always absent. So a few hundred ids would select all pages.

use std::collections::{BTreeSet, HashMap};

use super::block::KEY_BITS;
use super::{FlushId, LookupResult};
use crate::model::IdHash;
use crate::shard::ShardMeta;

/// The keys of a lookup, by the places where it has found them.
pub(crate) struct KeysByShard<'a> {
    /// Ascending.
    keys: Vec<IdHash>,
    hits: &'a LookupResult,
    /// The numbers of the found groups that have each flush id.
    groups: HashMap<FlushId, Vec<usize>, ahash::RandomState>,
}

impl<'a> KeysByShard<'a> {
    /// `hits` are those of all of the keys.
    pub(crate) fn new(keys: &[IdHash], hits: &'a LookupResult) -> KeysByShard<'a> {
        let mut keys = keys.to_vec();
        keys.sort_unstable();

        let mut groups: HashMap<_, Vec<_>, _> = HashMap::default();
        for (number, group) in hits.groups.iter().enumerate() {
            group.flush_ids.iter().for_each(|id| groups.entry(*id).or_default().push(number));
        }
        KeysByShard { keys, hits, groups }
    }

    /// The keys that a shard or a segment may have; none if the id index does not cover it.
    pub(crate) fn of(&self, shard: &ShardMeta) -> Option<Vec<IdHash>> {
        if shard.flush_ids.is_empty() || !shard.flush_ids.are_within(self.hits.covered()) {
            return None;
        }
        let groups = shard.flush_ids.iter().filter_map(|id| self.groups.get(&FlushId(id)));
        let mut found = Vec::new();
        for group in BTreeSet::from_iter(groups.flatten()) {
            let group = &self.hits.groups[*group];
            for key in &group.keys {
                let first = self.keys.partition_point(|it| it.key(KEY_BITS) < *key);
                let rest = self.keys[first..].iter().copied();
                found.extend(rest.take_while(|it| it.key(KEY_BITS) == *key));
            }
        }
        found.sort_unstable();
        found.dedup();
        Some(found)
    }
}
