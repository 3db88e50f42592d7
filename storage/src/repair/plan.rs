//! Decides which shards stay, and which are damaged or copies of others.

use std::collections::{BTreeMap, BTreeSet};

use super::saved_rows::SavedRows;
use crate::catalog::RecoveredCatalog;
use crate::compaction::ShardName;
use crate::shard::{FlushIdSet, ShardMeta, VerifiedShard};

/// A shard that could be read completely, and the ids of its records as ranges.
#[derive(Clone, Debug)]
pub(super) struct IntactShard {
    pub(super) meta: ShardMeta,
    pub(super) name: ShardName,
    /// First and last of each range, ascending.
    records: Vec<(u64, u64)>,
    /// Whether the old catalog lists it.
    listed: bool,
    /// Whether it was a segment of a damaged shard, which had replaced it.
    is_saved: bool,
}

/// A shard that is moved to quarantine.
#[derive(Clone, Debug)]
pub(super) struct QuarantinedShard {
    pub(super) path: String,
    pub(super) name: ShardName,
    pub(super) why: String,
    /// Whether its records are also in other shards.
    pub(super) is_copy: bool,
    pub(super) flush_ids: FlushIdSet,
    pub(super) rows: SavedRows,
}

impl QuarantinedShard {
    pub(super) fn damaged(path: &str, name: ShardName, why: String) -> QuarantinedShard {
        let (path, flush_ids) = (path.to_owned(), FlushIdSet::default());
        QuarantinedShard { path, name, why, is_copy: false, flush_ids, rows: SavedRows::default() }
    }
}

/// Examines the content of a shard's file. An error is the reason why it cannot stay.
pub(super) fn examine_shard(
    path: &str,
    name: ShardName,
    examined: Result<VerifiedShard, String>,
    old: &RecoveredCatalog,
) -> Result<IntactShard, String> {
    let known = old.shards.iter().find(|shard| shard.path == path);
    let VerifiedShard { mut meta, faults, records, .. } = examined?;
    if let Some(fault) = faults.first() {
        return Err(fault.clone());
    }
    if let Some(known) = known {
        // Shards of the first version do not list their flushes.
        if meta.flush_ids == FlushIdSet::default() {
            meta.flush_ids = known.flush_ids.clone();
        }
        // The footer does not match its checksum in the catalog. Then at least its content must
        // match.
        let same = ShardMeta {
            footer: meta.footer,
            time_min: meta.time_min,
            time_max: meta.time_max,
            ..known.clone()
        } == meta;
        if known.footer != meta.footer && !same {
            return Err(
                "its footer matches neither the checksum nor the values in the catalog".into()
            );
        }
    }
    let ranges = records
        .chunk_by(|one, next| one + 1 == *next)
        .map(|range| (range[0], range[range.len() - 1]))
        .collect();
    let listed = known.is_some() && old.is_sound;
    Ok(IntactShard { meta, name, records: ranges, listed, is_saved: false })
}

/// Separates shards that stay from copies: sources of a merge, or the same shard in two places.
pub(super) fn without_copies(
    mut shards: Vec<IntactShard>,
    old: &RecoveredCatalog,
) -> (Vec<IntactShard>, Vec<QuarantinedShard>) {
    // A shard of more flushes is newer. Of the same flushes, the one with fewer rows is newer,
    // because rewriting only removes rows.
    shards.sort_by(|one, other| {
        let newness = |shard: &IntactShard| {
            (
                !shard.listed,
                std::cmp::Reverse(shard.meta.flush_ids.iter().count()),
                shard.meta.rows,
                shard.wrong_place(),
            )
        };
        newness(one).cmp(&newness(other)).then_with(|| one.meta.path.cmp(&other.meta.path))
    });
    let replaced: BTreeSet<&str> = old.replaced.iter().map(String::as_str).collect();
    let (mut kept, mut leaving) = (Vec::<IntactShard>::new(), Vec::new());
    let mut numbers: BTreeMap<u64, u64> = BTreeMap::new();
    for shard in shards {
        let newer =
            kept.iter().find(|other| shard.is_copy_of(other)).map(|other| other.meta.path.clone());
        let taken = shard.records.iter().filter(|range| overlaps(&numbers, **range)).count();
        let why = match newer {
            _ if !shard.is_saved && replaced.contains(shard.meta.path.as_str()) => {
                Some("it was replaced by others".to_owned())
            }
            Some(newer) => Some(format!("its records are in {newer}")),
            None if taken > 0 => Some("some of its records are also in other shards".to_owned()),
            None => None,
        };
        match why {
            Some(why) => {
                leaving.push(QuarantinedShard {
                    path: shard.meta.path.clone(),
                    name: shard.name,
                    why,
                    is_copy: true,
                    flush_ids: shard.meta.flush_ids,
                    rows: SavedRows::default(),
                });
            }
            None => {
                numbers.extend(shard.records.iter().copied());
                kept.push(shard);
            }
        }
    }
    (kept, leaving)
}

fn overlaps(numbers: &BTreeMap<u64, u64>, (first, last): (u64, u64)) -> bool {
    numbers.range(..=last).next_back().is_some_and(|(_, end)| *end >= first)
}

impl IntactShard {
    pub(super) fn saved(self) -> IntactShard {
        IntactShard { is_saved: true, ..self }
    }

    /// Whether its path differs from the one that it was written to.
    fn wrong_place(&self) -> bool {
        !self.meta.path.ends_with(&format!("/{}.parquet", self.meta.id))
    }

    /// Whether the other shard has all its records. Names and flush ids prove nothing: 608b8a4 gave
    /// them out again after a move of a cluster's catalog.
    fn is_copy_of(&self, other: &IntactShard) -> bool {
        let same_kind =
            self.meta.tenant == other.meta.tenant && self.meta.signal == other.meta.signal;
        let others: BTreeMap<u64, u64> = other.records.iter().copied().collect();
        let within = |(first, last): &(u64, u64)| {
            others.range(..=*first).next_back().is_some_and(|(_, end)| end >= last)
        };
        same_kind && self.records.iter().all(within)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{RecordId, Signal, Tenant, UnixNanos};
    use crate::shard::FooterRegion;
    use crate::wal::SeqNo;

    /// A shard with these frames and flush ids, and with one record.
    fn shard(first: u64, last: u64, record: u64) -> IntactShard {
        let name = ShardName { first: SeqNo(first), last: SeqNo(last), rewrite: None };
        let meta = ShardMeta {
            id: name.id(),
            tenant: Tenant::default(),
            signal: Signal::Logs,
            path: format!("default/logs/2026-01-{record:02}/{}.parquet", name.id()),
            offset: 0,
            time_min: UnixNanos(0),
            time_max: UnixNanos(0),
            record_min: RecordId(record),
            record_max: RecordId(record),
            rows: 1,
            bytes: 1,
            format: 1,
            footer: FooterRegion::default(),
            flush_ids: FlushIdSet::of_range(first..=last),
        };
        IntactShard { meta, name, records: vec![(record, record)], listed: false, is_saved: false }
    }

    #[test]
    fn a_repeated_name_or_flush_id_makes_no_shard_a_copy() {
        let kept = |shards| without_copies(shards, &RecoveredCatalog::default()).0.len();
        assert_eq!(kept(vec![shard(2, 2, 1), shard(2, 2, 9)]), 2);
        assert_eq!(kept(vec![shard(1, 3, 1), shard(2, 2, 9)]), 2);
        assert_eq!(kept(vec![shard(1, 3, 1), shard(2, 2, 1)]), 1);
    }
}
