//! Holds what queries read at one moment: batches in memory and shards. Both are replaced together,
//! so that a query sees each record once.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use object_store::path::Path;

use super::log_batch::LogBatch;
use super::mem_batch::MemBatch;
use super::shard_list::{Extent, ShardList};
use super::tombstones::Tombstones;
use crate::catalog::Tombstone;
use crate::model::{RecordId, Tenant, UnixNanos};
use crate::shard::ShardMeta;
use crate::wal::{AcceptedRequest, PostponedFrame, SeqNo};

/// The deletions of each tenant.
pub(crate) type TombstonesByTenant = HashMap<Tenant, Arc<Tombstones>>;

/// Records in memory, and shards.
#[derive(Debug, Default)]
pub(crate) struct StoreState {
    /// Records of the log that were replayed after the start and are not yet in shards.
    pub(crate) replayed: Memtable,
    /// Records accepted since the start; all of them are later than those that are replayed.
    pub(crate) accepted: Memtable,
    /// The progress of the replay; none when it is complete.
    pub(crate) replay: Option<ReplayProgress>,
    /// Shards of records that were accepted during the replay. Queries read them like others. The
    /// catalog does not list them until all earlier records are in shards, too: after a crash the
    /// log restores their records.
    pub(crate) unpublished: UnpublishedShards,
    /// All shards that queries read, published or not.
    pub(crate) shards: Arc<ShardList>,
    /// The same shards by tenant.
    tenants: HashMap<Tenant, Arc<ShardList>>,
    /// The id that the next record gets.
    pub(crate) next_record: RecordId,
    /// The id that the first record after the start got.
    pub(crate) opened_at: RecordId,
    /// Data that was found at the start and could not be read: every response lists it.
    pub(crate) unreadable: Vec<DataGap>,
    /// In a cluster: records that are in no shard, and that other query nodes hold.
    pub(crate) held_by_others: Vec<Arc<LogBatch>>,
    /// In a cluster: the first record that is neither in a shard nor in the memory of this node.
    pub(crate) first_unread: Option<RecordId>,
    /// In a cluster: since when, and why, the copy of the catalog is out of date.
    pub(crate) outdated: Option<String>,
    /// In a cluster: the version of the catalog that this state is of. Snapshots share it, so that
    /// the node knows which versions are still read.
    pub(crate) catalog_version: Arc<u64>,
    /// Frames that need more memory to replay than there is: every response lists them, too.
    pub(crate) postponed: Vec<PostponedFrame>,
    /// Deleted records that are still in memory or in shards.
    pub(crate) tombstones: TombstonesByTenant,
    /// How often the tombstones were replaced. Equal ones count too: another node may have added
    /// and removed a tombstone in between.
    pub(crate) deletion_epoch: u64,
    /// How often all shards were replaced.
    replacements: u64,
    /// For each tenant, how often shards were removed whose records are not all in other ones.
    removals: HashMap<Tenant, u64>,
}

/// Whether some new shards have all records of the removed ones, as after a merge. In a cluster,
/// one change may also have a flush, so the numbers of rows alone do not tell.
fn keeps_records(removed: &[Arc<ShardMeta>], added: &[Arc<ShardMeta>]) -> bool {
    let rows = |shards: &[Arc<ShardMeta>]| shards.iter().map(|shard| shard.rows).sum::<u64>();
    let is_within = |old: &ShardMeta, new: &ShardMeta| {
        old.signal == new.signal
            && (new.time_min <= old.time_min && old.time_max <= new.time_max)
            && (new.record_min <= old.record_min && old.record_max <= new.record_max)
    };
    rows(removed) <= rows(added)
        && removed.iter().all(|old| added.iter().any(|new| is_within(old, new)))
}

/// Records that are not yet in shards, in order of acceptance.
#[derive(Debug, Default)]
pub(crate) struct Memtable {
    /// The records that are being flushed; queries read them until their shards are installed.
    pub(crate) immutable: Option<Arc<ImmutableMemtable>>,
    /// Later records.
    pub(crate) current: Vec<Arc<MemBatch>>,
    /// Requests of `current`, for the catalog.
    pub(crate) seen: Vec<AcceptedRequest>,
    /// The first and last frame of `current`.
    pub(crate) applied: Option<(SeqNo, SeqNo)>,
    /// When the oldest batch of `current` was applied, by the monotonic clock.
    pub(crate) oldest: Option<Duration>,
}

/// The progress of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplayProgress {
    pub(crate) bytes_read: u64,
    pub(crate) bytes: u64,
    /// Records below this id are readable.
    pub(crate) readable: RecordId,
}

impl fmt::Display for ReplayProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let megabytes = |bytes: u64| bytes as f64 / 1e6;
        write!(
            f,
            "replaying the log: {:.0} of {:.0} MB",
            megabytes(self.bytes_read).floor(),
            megabytes(self.bytes).ceil()
        )
    }
}

/// Flushed shards that the next publication adds to its own.
#[derive(Debug, Default)]
pub(crate) struct UnpublishedShards {
    pub(crate) shards: Vec<ShardMeta>,
    pub(crate) seen: Vec<AcceptedRequest>,
    /// The last frame whose records are in them.
    pub(crate) last: Option<SeqNo>,
}

/// Data that exists and cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DataGap {
    /// The tenant of the data, if it is known.
    pub(crate) tenant: Option<Tenant>,
    pub(crate) reason: String,
}

impl DataGap {
    /// The file of a postponed frame that cannot be read.
    pub(crate) fn damaged_frame(path: &std::path::Path) -> DataGap {
        let reason = format!("{} has no valid request: restore it from a backup", path.display());
        DataGap { tenant: None, reason }
    }

    /// A shard that the catalog does not list.
    pub(crate) fn unlisted(location: &Path) -> DataGap {
        DataGap {
            tenant: location.parts().next().and_then(|folder| Tenant::of_folder(folder.as_ref())),
            reason: format!("shard {location} is not in the catalog: run `needle repair`"),
        }
    }
}

/// Batches that are being flushed.
#[derive(Debug)]
pub(crate) struct ImmutableMemtable {
    pub(crate) batches: Vec<Arc<MemBatch>>,
    pub(crate) seen: Vec<AcceptedRequest>,
    /// The first frame of the log with their records; below, the last.
    pub(crate) first: SeqNo,
    pub(crate) last: SeqNo,
    /// The id of the first record after them.
    pub(crate) next_record: RecordId,
}

impl Memtable {
    /// Adds a committed batch.
    pub(crate) fn apply(
        &mut self,
        sequence: SeqNo,
        batch: MemBatch,
        seen: Option<AcceptedRequest>,
        now: Duration,
    ) {
        self.applied = Some((self.applied.map_or(sequence, |(first, _)| first), sequence));
        self.oldest.get_or_insert(now);
        self.seen.extend(seen);
        self.current.push(Arc::new(batch));
    }

    /// Drops the current batches that are not needed. Only a store without a log may do that.
    pub(crate) fn retain(&mut self, is_needed: impl Fn(&MemBatch) -> bool) {
        self.current.retain(|batch| is_needed(batch));
        if self.current.is_empty() {
            *self = Memtable { immutable: self.immutable.take(), ..Memtable::default() };
        }
    }

    /// Whether there is nothing to flush.
    pub(crate) fn is_empty(&self) -> bool {
        self.immutable.is_none() && self.applied.is_none()
    }

    /// Makes the current batches immutable, so that they can be flushed. Does nothing while earlier
    /// ones are not flushed.
    fn rotate(&mut self, next_record: RecordId) -> Option<Arc<ImmutableMemtable>> {
        if self.immutable.is_none()
            && let Some((first, last)) = self.applied.take()
        {
            self.oldest = None;
            let (batches, seen) =
                (std::mem::take(&mut self.current), std::mem::take(&mut self.seen));
            self.immutable =
                Some(Arc::new(ImmutableMemtable { batches, seen, first, last, next_record }));
        }
        self.immutable.clone()
    }

    /// Every batch, in order of acceptance.
    pub(crate) fn batches(&self) -> impl Iterator<Item = &Arc<MemBatch>> {
        self.immutable.iter().flat_map(|frozen| &frozen.batches).chain(&self.current)
    }

    /// The memory that its batches use.
    pub(crate) fn bytes(&self) -> usize {
        self.batches().map(|batch| batch.bytes).sum()
    }

    /// Appends the batches of a later memtable.
    fn append(&mut self, later: Memtable) {
        let span = self
            .applied
            .into_iter()
            .chain(later.applied)
            .reduce(|(first, _), (_, last)| (first, last));
        self.applied = span;
        self.oldest = self.oldest.or(later.oldest);
        self.seen.extend(later.seen);
        self.current.extend(later.current);
    }
}

impl StoreState {
    /// Makes a committed batch readable.
    pub(crate) fn apply(
        &mut self,
        sequence: SeqNo,
        batch: MemBatch,
        seen: Option<AcceptedRequest>,
        now: Duration,
    ) {
        self.next_record = RecordId(self.next_record.0.max(batch.record_last().0 + 1));
        self.accepted.apply(sequence, batch, seen, now);
    }

    /// Rotates the memtable of accepted records, unless an earlier rotation is not flushed yet.
    pub(crate) fn rotate(&mut self) -> Option<Arc<ImmutableMemtable>> {
        self.accepted.rotate(self.next_record)
    }

    /// Rotates the memtable of replayed records, unless an earlier rotation is not flushed yet.
    pub(crate) fn rotate_replayed(&mut self) -> Option<Arc<ImmutableMemtable>> {
        self.replayed.rotate(self.next_record)
    }

    /// Whether the two memtables can be merged without a separate flush of the replayed one.
    pub(crate) fn can_merge_buffers(&self) -> bool {
        self.replayed.immutable.is_none()
            && self.accepted.immutable.is_none()
            && self.unpublished.last.is_none()
    }

    /// Ends the replay: merges the replayed and the accepted records into one memtable.
    pub(crate) fn merge_buffers(&mut self) {
        let later = std::mem::take(&mut self.accepted);
        self.accepted = std::mem::take(&mut self.replayed);
        self.accepted.append(later);
        self.replay = None;
    }

    /// Stores the result of a flush, to publish it when the replay is complete.
    pub(crate) fn defer_publication(&mut self, shards: &[ShardMeta], frozen: &ImmutableMemtable) {
        self.unpublished.shards.extend(shards.iter().cloned());
        self.unpublished.seen.extend(&frozen.seen);
        self.unpublished.last = Some(frozen.last);
    }

    /// Whether a shard is not in the catalog yet.
    pub(crate) fn is_unpublished(&self, shard: &ShardMeta) -> bool {
        self.unpublished.shards.iter().any(|unpublished| unpublished.path == shard.path)
    }

    /// The wanted shards that the catalog lists: only these are merged and purged.
    pub(crate) fn published(
        &self,
        is_wanted: impl Fn(&Extent) -> bool + Copy,
    ) -> Vec<Arc<ShardMeta>> {
        let wanted = self.shards.select(is_wanted).map(|(_, shard)| shard);
        wanted.filter(|shard| !self.is_unpublished(shard)).cloned().collect()
    }

    /// Replaces the immutable batches of accepted records by their shards.
    pub(crate) fn install_flushed(&mut self, flushed: Vec<ShardMeta>) {
        self.add_shards(flushed);
        self.accepted.immutable = None;
    }

    /// Replaces the immutable batches of replayed records by their shards.
    pub(crate) fn install_replayed(&mut self, flushed: Vec<ShardMeta>) {
        self.add_shards(flushed);
        self.replayed.immutable = None;
    }

    fn add_shards(&mut self, flushed: Vec<ShardMeta>) {
        let repeated: Vec<_> =
            flushed.iter().filter_map(|it| self.shards.find(it)).cloned().collect();
        self.change_shards(&repeated, &Vec::from_iter(flushed.into_iter().map(Arc::new)));
    }

    /// Replaces all shards that queries read.
    pub(crate) fn set_shards(&mut self, shards: &[Arc<ShardMeta>]) {
        (self.shards, self.tenants) = Default::default();
        self.replacements += 1;
        self.change_shards(&[], shards);
    }

    /// Removes and adds shards. The lists of other tenants stay the same.
    pub(crate) fn change_shards(&mut self, removed: &[Arc<ShardMeta>], added: &[Arc<ShardMeta>]) {
        if removed.is_empty() && added.is_empty() {
            return;
        }
        let mut changes: HashMap<&Tenant, [Vec<Arc<ShardMeta>>; 2]> = HashMap::new();
        for (side, shards) in [removed, added].into_iter().enumerate() {
            shards
                .iter()
                .for_each(|it| changes.entry(&it.tenant).or_default()[side].push(it.clone()));
        }
        for (tenant, [removed, added]) in changes {
            if !keeps_records(&removed, &added) {
                *self.removals.entry(tenant.clone()).or_default() += 1;
            }
            let own = self.tenants.remove(tenant).unwrap_or_default().changed(&removed, &added);
            self.tenants.extend((!own.is_empty()).then(|| (tenant.clone(), Arc::new(own))));
        }
        // With one tenant, both lists are one.
        self.shards = match self.tenants.values().next() {
            Some(only) if self.tenants.len() == 1 => only.clone(),
            _ => Arc::new(self.shards.changed(removed, added)),
        };
    }

    /// A number that grows whenever stored records of a tenant may have been removed.
    pub(crate) fn removal_epoch(&self, tenant: &Tenant) -> u64 {
        self.replacements + self.removals.get(tenant).copied().unwrap_or(0)
    }

    /// The tenants that have shards.
    pub(crate) fn tenants(&self) -> Vec<Tenant> {
        self.tenants
            .iter()
            .filter(|(_, shards)| !shards.is_empty())
            .map(|it| it.0.clone())
            .collect()
    }

    /// A tenant's shards.
    pub(crate) fn shards_of(&self, tenant: &Tenant) -> Arc<ShardList> {
        self.tenants.get(tenant).cloned().unwrap_or_default()
    }

    /// Hides the deleted records.
    pub(crate) fn add_tombstones(&mut self, tombstones: Vec<Tombstone>) {
        let mut all: Vec<Tombstone> =
            self.tombstones.values().flat_map(|own| own.iter().cloned()).collect();
        all.extend(tombstones);
        self.set_tombstones(all);
    }

    /// Removes deletions that no longer hide any record.
    pub(crate) fn remove_tombstones(&mut self, numbers: &[u64]) {
        let left = self
            .tombstones
            .values()
            .flat_map(|own| own.iter())
            .filter(|tombstone| !numbers.contains(&tombstone.number));
        let left = left.cloned().collect();
        self.set_tombstones(left);
    }

    /// Replaces all deletions.
    pub(crate) fn set_tombstones(&mut self, all: Vec<Tombstone>) {
        self.deletion_epoch += 1;
        let mut tenants: HashMap<Tenant, Vec<Tombstone>> = HashMap::new();
        for tombstone in all {
            tenants.entry(tombstone.tenant.clone()).or_default().push(tombstone);
        }
        self.tombstones = tenants
            .into_iter()
            .map(|(tenant, own)| (tenant, Arc::new(Tombstones::new(own))))
            .collect();
    }

    /// What may be missing from a tenant's records at the moment.
    pub(crate) fn unreadable_of(&self, tenant: &Tenant) -> Vec<String> {
        self.damaged_of(tenant)
            .into_iter()
            .chain(self.replay.map(|progress| progress.to_string()))
            .chain(self.outdated.clone())
            .collect()
    }

    /// The data of a tenant that could not be read at the start.
    pub(crate) fn damaged_of(&self, tenant: &Tenant) -> Vec<String> {
        let own = self
            .unreadable
            .iter()
            .filter(|unreadable| unreadable.tenant.as_ref().is_none_or(|owner| owner == tenant));
        let postponed = self.postponed.iter().map(ToString::to_string);
        own.map(|unreadable| unreadable.reason.clone()).chain(postponed).collect()
    }

    /// A tenant's deletions.
    pub(crate) fn tombstones_of(&self, tenant: &Tenant) -> Arc<Tombstones> {
        self.tombstones.get(tenant).cloned().unwrap_or_default()
    }

    /// The time of the newest record that is not later than `now`, as precisely as it is known
    /// without reading records.
    pub(crate) fn newest(&self, now: UnixNanos) -> Option<UnixNanos> {
        let flushed = self.shards.iter().map(|shard| shard.time_max).rfind(|time| *time <= now);
        self.batches().map(|batch| batch.time_max).filter(|time| *time <= now).chain(flushed).max()
    }

    /// Every batch in memory, in order of acceptance.
    pub(crate) fn batches(&self) -> impl Iterator<Item = &Arc<MemBatch>> {
        self.replayed.batches().chain(self.accepted.batches())
    }
}
