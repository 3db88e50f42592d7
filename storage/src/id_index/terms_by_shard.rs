//! Tells which of the many ids of a lookup each shard may have.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};

use super::{FlushId, LookupResult};
use crate::model::{IdHash, IdTerm};
use crate::shard::ShardMeta;

/// The terms of a lookup, by the places where it has found them.
pub(crate) struct TermsByShard<'a> {
    terms: &'a [IdTerm],
    hits: &'a LookupResult,
    /// Each hash with the number of its term, ascending.
    hashes: Vec<(IdHash, usize)>,
    /// The numbers of the found groups that have each flush id.
    groups: HashMap<FlushId, Vec<usize>, ahash::RandomState>,
}

impl<'a> TermsByShard<'a> {
    /// `hits` are those of all keys of the terms.
    pub(crate) fn new(terms: &'a [IdTerm], hits: &'a LookupResult) -> TermsByShard<'a> {
        let numbered = terms.iter().enumerate();
        let mut hashes =
            Vec::from_iter(numbered.flat_map(|(at, term)| term.keys().map(move |it| (it, at))));
        hashes.sort_unstable();

        let mut groups: HashMap<_, Vec<_>, _> = HashMap::default();
        for (number, group) in hits.groups.iter().enumerate() {
            group.flush_ids.iter().for_each(|id| groups.entry(*id).or_default().push(number));
        }
        TermsByShard { terms, hits, hashes, groups }
    }

    /// The terms that a shard or a segment may have.
    pub(crate) fn of(&self, shard: &ShardMeta) -> Cow<'a, [IdTerm]> {
        if shard.flush_ids.is_empty() || !shard.flush_ids.are_within(self.hits.covered()) {
            return Cow::Borrowed(self.terms);
        }
        let groups = shard.flush_ids.iter().filter_map(|id| self.groups.get(&FlushId(id)));
        let mut numbers = Vec::new();
        for group in BTreeSet::from_iter(groups.flatten()) {
            let group = &self.hits.groups[*group];
            for key in &group.keys {
                let first = self.hashes.partition_point(|(it, _)| it.key(group.key_bits) < *key);
                let same = self.hashes[first..]
                    .iter()
                    .take_while(|(it, _)| it.key(group.key_bits) == *key);
                numbers.extend(same.map(|(_, number)| *number));
            }
        }
        numbers.sort_unstable();
        numbers.dedup();
        numbers.into_iter().map(|number| self.terms[number].clone()).collect()
    }
}
