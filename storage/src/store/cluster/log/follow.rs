//! Keeps a node's copy of the catalog, and reads the log objects that it keeps in memory. A query
//! first brings the copy up to date, so it knows every record that any node had acknowledged
//! before.

use std::borrow::Borrow;
use std::collections::{HashMap, HashSet};
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use chrono::DateTime;
use parking_lot::Mutex;

use super::commit::Committed;
use super::log_object;
use super::read::{PATIENCE, in_groups};
use super::unflushed::{FlushRule, Flushable, UnflushedLog};
use crate::catalog::CatalogError;
use crate::memtable::{MemBatch, StoreState};
use crate::metrics::Step;
use crate::model::{RecordId, UnixNanos};
use crate::shard::ShardMeta;
use crate::store::StoreInner;
use crate::store::cluster::Node;
use crate::store::cluster::postgres::changes::Changes;
use crate::store::cluster::postgres::database::CALL_TIMEOUT;

/// Every query node holds a log object with fewer records: that costs less than asking for them.
const SHARED_RECORDS_MIN: u64 = 256;
/// How often a node tries again to read an object.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How often a node looks for changes when no query does: tails show new records that fast.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(250);
/// Without a change for so long, and without a tail, it looks less often.
const IDLE_AFTER: Duration = Duration::from_secs(3);

/// A node's copy of the catalog.
#[derive(Debug, Default)]
pub(crate) struct Follower {
    /// How many rounds have begun. A round reads all changes since the last.
    rounds: AtomicU64,
    copy: Mutex<CatalogCopy>,
    /// The version of the copy, for threads that must not wait for a round.
    version: AtomicU64,
    /// The records of log objects that this node has written, by session and number.
    own: Mutex<HashMap<(u64, u64), OwnObject>>,
    /// Whether the last round has failed.
    is_outdated: AtomicBool,
    /// The versions that snapshots may still read.
    read_versions: Mutex<Vec<Weak<u64>>>,
    /// Whether the next round reads the whole catalog.
    is_forgotten: AtomicBool,
    /// The version at which a caller asked to merge all shards, if that is not done.
    pub(crate) merge_wanted: Mutex<Option<u64>>,
}

#[derive(Debug, Default)]
struct CatalogCopy {
    /// The last round that has ended.
    round: u64,
    /// None until the whole catalog is read.
    version: Option<u64>,
    flush_to: u64,
    shards: HashSet<ByPath>,
    log_objects: UnflushedLog,
    /// Since when the catalog does not answer.
    outdated_since: Option<UnixNanos>,
}

/// A shard that is found by its path.
#[derive(Debug)]
struct ByPath(Arc<ShardMeta>);

impl Borrow<str> for ByPath {
    fn borrow(&self) -> &str {
        &self.0.path
    }
}

impl Hash for ByPath {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.path.hash(hasher);
    }
}

impl PartialEq for ByPath {
    fn eq(&self, other: &ByPath) -> bool {
        self.0.path == other.0.path
    }
}

impl Eq for ByPath {}

/// The records of a log object that this node has written.
#[derive(Debug)]
struct OwnObject {
    version: u64,
    first: RecordId,
    batches: Vec<MemBatch>,
}

impl Follower {
    /// Whether the last round has failed.
    pub(super) fn is_outdated(&self) -> bool {
        self.is_outdated.load(Ordering::Acquire)
    }

    /// Keeps the records of a log object that this node has written, for the next round.
    pub(crate) fn offer(&self, committed: &Committed, batches: Vec<MemBatch>) {
        let (version, first) = (committed.version, committed.record_first);
        let mut own = self.own.lock();
        if self.version.load(Ordering::Acquire) < version {
            own.insert(committed.name, OwnObject { version, first, batches });
        }
    }

    /// Forgets the copy, so that the next round reads the whole catalog.
    pub(crate) fn forget(&self) {
        self.is_forgotten.store(true, Ordering::Release);
    }

    /// The oldest version that a snapshot of this node may still read.
    pub(crate) fn reads_from(&self) -> u64 {
        let mut versions = self.read_versions.lock();
        versions.retain(|version| version.strong_count() > 0);
        versions.iter().filter_map(Weak::upgrade).map(|version| *version).min().unwrap_or(0)
    }

    /// The log objects of the next flush, without those of the `claimed` versions.
    pub(super) fn due(&self, rule: FlushRule, claimed: &HashSet<u64>) -> Vec<Flushable> {
        let copy = self.copy.lock();
        copy.log_objects.due(rule, copy.flush_to, claimed)
    }

    /// Leaves log objects out of flushes until a time of the monotonic clock.
    pub(super) fn postpone(&self, versions: &[u64], until: Duration) {
        let mut copy = self.copy.lock();
        versions.iter().for_each(|version| copy.log_objects.postpone(*version, until));
    }
}

impl Node {
    /// Looks for changes until the store closes. After a failure of the catalog, only this thread
    /// tries again.
    pub(crate) fn run_follow_loop(&self, store: &StoreInner) {
        let (mut version, mut changed_at) = (0, Instant::now());
        while !store.is_closing() {
            store.closed_within(FOLLOW_INTERVAL);
            let known = self.follower.version.load(Ordering::Acquire);
            if std::mem::replace(&mut version, known) != known {
                changed_at = Instant::now();
            }
            let is_idle = changed_at.elapsed() >= IDLE_AFTER
                && store.accepted.receiver_count() == 0
                && !self.follower.is_forgotten.load(Ordering::Acquire);
            let is_unchanged = || {
                let head = self.catalog.database.recent_head(PATIENCE);
                head.is_some_and(|head| !head.is_lost && head.commit.version == known)
            };
            if self.follower.is_outdated() {
                self.run_round(store, &mut self.follower.copy.lock(), CALL_TIMEOUT);
            } else if !is_idle || !is_unchanged() {
                self.follow_now(store);
            }
        }
    }

    /// Brings the node's copy up to date with everything that was committed before this call.
    /// Callers that arrive during a round share the next. After a failure it returns at once, and
    /// responses say since when records may be missing.
    pub(crate) fn follow_now(&self, store: &StoreInner) {
        let begun = self.follower.rounds.load(Ordering::Acquire);
        while !self.follower.is_outdated() {
            let Some(mut copy) = self.follower.copy.try_lock_for(FOLLOW_INTERVAL) else { continue };
            if copy.round <= begun && copy.outdated_since.is_none() {
                self.run_round(store, &mut copy, PATIENCE);
            }
            return;
        }
    }

    fn run_round(&self, store: &StoreInner, copy: &mut CatalogCopy, patience: Duration) {
        let round = self.follower.rounds.fetch_add(1, Ordering::AcqRel) + 1;
        self.metrics.catch_ups.inc();
        match self.follow(store, copy, patience) {
            // Queries did not wait for this round, so it may lack what was committed before them.
            Ok(()) if self.follower.is_outdated.swap(false, Ordering::AcqRel) => {
                return self.run_round(store, copy, patience);
            }
            Ok(()) => {
                if copy.outdated_since.take().is_some() {
                    tracing::info!("the catalog answers again");
                    store.state.write().outdated = None;
                }
            }
            Err(error) => {
                store.metrics.count_failure(Step::CatchUp);
                let since = *copy.outdated_since.get_or_insert_with(|| {
                    tracing::warn!(reason = %error, "queries are answered from a copy of the catalog");
                    store.shard_writer.clock.now()
                });
                let time = DateTime::from_timestamp_nanos(since.saturating_i64());
                store.state.write().outdated = Some(format!(
                    "records accepted since {} may be missing: {error}",
                    time.format("%Y-%m-%dT%H:%M:%SZ")
                ));
            }
        }
        self.follower.is_outdated.store(copy.outdated_since.is_some(), Ordering::Release);
        copy.round = round;
    }

    fn follow(
        &self,
        store: &StoreInner,
        copy: &mut CatalogCopy,
        patience: Duration,
    ) -> Result<(), CatalogError> {
        if self.follower.is_forgotten.swap(false, Ordering::AcqRel) {
            copy.version = None;
        }
        let Some(mut changes) = self.catalog.changes(copy.version, patience)? else {
            return Ok(());
        };
        let since = store.shard_writer.clock.monotonic();
        if changes.is_whole {
            copy.log_objects = UnflushedLog::default();
            copy.shards.clear();
        }
        changes.flushed.iter().for_each(|version| copy.log_objects.remove(*version));
        for object in &changes.log_objects {
            let own = self.follower.own.lock().remove(&(object.session, object.number));
            // A repair may have given the records other ids.
            let own =
                own.filter(|own| own.version == object.version && own.first == object.record_first);
            let batches = own.map(|own| log_object::join(own.batches));
            let summaries = changes.batches.remove(&object.version).unwrap_or_default();
            let is_shared =
                object.records >= SHARED_RECORDS_MIN.min(self.settings.distributed_rows_min);
            copy.log_objects.insert(object.clone(), summaries, is_shared, since, batches);
        }
        self.backlog.lock().bytes = copy.log_objects.bytes();
        if self.settings.roles.query {
            changes.query_nodes.take().into_iter().for_each(|nodes| self.set_query_nodes(nodes));
            self.learn_writers(&changes.log_objects);
            let bytes_max = store.settings.memtable_bytes_max as u64;
            let unread = copy.log_objects.keep_newest(bytes_max, &self.query_nodes.all());
            // Queries wait for this round, so `run_reread_loop` reads the other groups.
            let first = in_groups(&unread, bytes_max).next().unwrap_or_default();
            copy.log_objects.set_batches(self.read_for_queries(first, self.patience()));
        }
        self.install(store, copy, changes);
        Ok(())
    }

    /// Reads what a round could not read, until the store closes. No query waits for it.
    pub(crate) fn run_reread_loop(&self, store: &StoreInner) {
        while !store.is_closing() {
            store.closed_within(RETRY_AFTER);
            if self.is_store_slow.load(Ordering::Acquire) && self.store_answers() {
                self.is_store_slow.store(false, Ordering::Release);
            }
            self.decoded.drop_unused();
            let unread = self.follower.copy.lock().log_objects.unread();
            let groups = in_groups(&unread, store.settings.memtable_bytes_max as u64);
            for group in groups.take_while(|_| !store.is_closing()) {
                let read = self.read_for_queries(group, Duration::MAX);
                if read.iter().any(|(_, batches)| batches.is_err()) {
                    store.metrics.count_failure(Step::CatchUp);
                }
                let mut copy = self.follower.copy.lock();
                copy.log_objects.set_batches(read);
                let mut state = store.state.write();
                self.install_log(&copy, &mut state);
                store.measure(&state);
            }
            if let Err(error) = store.shard_writer.id_index.open_remaining() {
                tracing::debug!(%error, "a run of the id index still cannot be read");
                store.metrics.count_failure(Step::IdIndex);
            }
        }
    }

    /// Makes the records of the log visible to the queries of all nodes.
    fn install_log(&self, copy: &CatalogCopy, state: &mut StoreState) {
        self.decoded.hold(copy.log_objects.held(), self.query_nodes.all().len() > 1);
        copy.log_objects.install(state);
    }

    /// Makes a new state of the catalog visible to queries: all of it at once.
    fn install(&self, store: &StoreInner, copy: &mut CatalogCopy, changes: Changes) {
        self.cached.follow(&changes);
        let has_new_shards =
            changes.is_whole || !changes.shards.is_empty() || !changes.removed_shards.is_empty();
        let added: Vec<Arc<ShardMeta>> = changes.shards.into_iter().map(Arc::new).collect();
        let removed = changes.removed_shards.iter().filter_map(|it| copy.shards.take(it.as_str()));
        let mut removed: Vec<Arc<ShardMeta>> = removed.map(|shard| shard.0).collect();
        // A repair may list a path again.
        removed
            .extend(added.iter().filter_map(|it| Some(copy.shards.replace(ByPath(it.clone()))?.0)));
        (copy.version, copy.flush_to) = (Some(changes.version), changes.flush_to);
        let mut own = self.follower.own.lock();
        self.follower.version.store(changes.version, Ordering::Release);
        own.retain(|_, own| own.version > changes.version);
        drop(own);
        let version = Arc::new(changes.version);
        self.follower.read_versions.lock().push(Arc::downgrade(&version));
        {
            let mut state = store.state.write();
            match changes.is_whole {
                true => state.set_shards(&added),
                false => state.change_shards(&removed, &added),
            }
            if let Some(tombstones) = changes.tombstones {
                state.set_tombstones(tombstones);
            }
            if state.next_record.0 == 0 {
                state.opened_at = changes.next_record;
            }
            state.next_record = changes.next_record;
            state.catalog_version = version;
            self.install_log(copy, &mut state);
            store.measure(&state);
        }
        // After the shards, because merges drop flushes that belong to no shard.
        let (began, may_read) = (Instant::now(), !self.is_store_slow.load(Ordering::Acquire));
        let id_index = &store.shard_writer.id_index;
        let is_read =
            id_index.follow(changes.is_whole, &changes.runs, &changes.removed_runs, may_read);
        if !is_read && began.elapsed() >= PATIENCE {
            self.is_store_slow.store(true, Ordering::Release);
        }
        changes.removed_shards.iter().for_each(|path| store.cache.close(path));
        store.accepted.send_if_modified(|next| {
            std::mem::replace(next, changes.next_record) != changes.next_record
        });
        store.flush_wakeup.notify();
        let before =
            std::mem::replace(&mut *self.follower.merge_wanted.lock(), changes.merge_wanted);
        if changes.merge_wanted > before
            || store.shard_writer.id_index.has_too_many_parts() && has_new_shards
        {
            // Wakes the maintenance thread.
            store.closed.1.notify_all();
        }
    }
}
