//! Accepts records and creates snapshots for queries: the entry point of the crate.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Condvar, Mutex, RwLock};
use prometheus_client::registry::Registry;
use tokio::sync::{Notify, oneshot, watch};

use crate::clock::{Clock, SystemClock};
use crate::compaction::{MergeMode, ShardWriter, TrustedClock};
use crate::disk::{Disk, FolderLock, LocalDisk};
use crate::memtable::StoreState;
use crate::metadata::MetadataStore;
use crate::metrics::Metrics;
use crate::model::{RecordId, Tenant};
use crate::read::ShardCache;
use crate::read::snapshot::{ReadLog, Snapshot, SnapshotPart, Summarizer};
use crate::settings::StoreSettings;
use crate::wal::{RawRequest, SharedDecoder};
use accounting::{AccountLabels, RecordAccounting};
use cluster::{ClusterAccess, ClusterReport, ClusterSettings, Membership, Node, PeerSettings};
use dedup::{DedupState, DedupWindow};
use group_commit::{CommitQueue, PendingWrite};
use maintenance::{DiskReserve, MaintenanceState, Replay, RetentionGuard, Wakeup};
use mode::{Mode, Thread};
use open::{OpenError, OpenedStore};
use write_request::{AppendError, PreparedWrite, WriteRequest, WriteResult};

/// All accepted records.
pub struct Store {
    pub(crate) shared: Arc<StoreInner>,
    /// For the questions that only a cluster has; none on one machine.
    node: Option<Arc<Node>>,
    documents: Arc<dyn MetadataStore>,
    read_log: OnceLock<ReadLog>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// The state that all threads of the store share.
pub(crate) struct StoreInner {
    pub(crate) settings: StoreSettings,
    pub(crate) shard_writer: ShardWriter,
    pub(crate) state: RwLock<StoreState>,
    pub(crate) mode: Arc<dyn Mode>,
    pub(crate) queue: CommitQueue,
    pub(crate) queued_bytes: AtomicUsize,
    pub(crate) memtable_bytes: AtomicUsize,
    /// Wakes waiting requests when a flush freed memory.
    memory_freed: Notify,
    pub(crate) dedup_window: Arc<DedupWindow>,
    pub(crate) poisoned: OnceLock<String>,
    pub(crate) accepted: watch::Sender<RecordId>,
    pub(crate) metrics: Metrics,
    pub(crate) cache: Arc<ShardCache>,
    /// Locked during a flush: one at a time.
    pub(crate) flushing: Mutex<()>,
    /// The part of the log that is not replayed yet; none when the replay is complete.
    pub(crate) replay: Mutex<Option<Replay>>,
    /// Notified when the replay is complete.
    pub(crate) replayed: Condvar,
    /// Locked while shards are rewritten or removed: one step at a time.
    pub(crate) maintenance: Mutex<MaintenanceState>,
    pub(crate) retention: RetentionGuard,
    /// A preallocated file whose space is lent when the disk is full.
    pub(crate) disk_reserve: Mutex<DiskReserve>,
    /// Locked while it is lent, so that new records do not take its space.
    pub(crate) reserve_lent: Mutex<()>,
    /// Locked during a deletion: one at a time.
    pub(crate) deleting: Mutex<()>,
    /// Why the last group of requests was not written; none after a success.
    pub(crate) last_append_failure: Mutex<Option<String>>,
    pub(crate) last_flush_failure: Mutex<Option<String>>,
    pub(crate) accounting: RecordAccounting,
    pub(crate) disk: Arc<dyn Disk>,
    /// Whether a shutdown was announced; running requests are still accepted.
    draining: AtomicBool,
    pub(crate) closing: AtomicBool,
    pub(crate) closed: (Mutex<bool>, Condvar),
    pub(crate) flush_wakeup: Wakeup,
    /// Set when there are new batches in memory that may be coalesced.
    pub(crate) coalesce_wakeup: Wakeup,
    _lock: FolderLock,
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("data", &self.shared.settings.data).finish_non_exhaustive()
    }
}

impl Store {
    /// Opens a data folder on the local disk with the system clock, and replays the records that
    /// are not flushed. Its rollups get no files.
    pub fn open(
        settings: &StoreSettings,
        decode: SharedDecoder,
        metrics: &mut Registry,
    ) -> Result<Arc<Store>, OpenError> {
        Store::open_with(
            settings,
            decode,
            Arc::new(LocalDisk),
            Arc::new(SystemClock::default()),
            None,
            metrics,
        )
    }

    /// Opens a data folder with the caller's disk, clock and summarizer.
    pub fn open_with(
        settings: &StoreSettings,
        decode: SharedDecoder,
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        summarizer: Option<Summarizer>,
        metrics: &mut Registry,
    ) -> Result<Arc<Store>, OpenError> {
        settings.check().map_err(OpenError::Settings)?;
        let settings = &settings.within_disk_limit();
        let disk = match settings.is_temporary {
            true => Arc::new(temporary::UnsyncedDisk { root: settings.data.clone() }),
            false => disk,
        };
        let accounting = RecordAccounting::default();
        metrics.register_collector(Box::new(accounting.clone()));
        let metrics = Metrics::new(metrics);
        let opened = open::recover(settings, &decode, &disk, clock, summarizer, &metrics)?;
        let replay_bytes = opened.replay.as_ref().map_or(0, Replay::bytes);
        let is_short = replay_bytes <= settings.blocking_replay_bytes_max;
        let shared = Arc::new(StoreInner::new(settings, opened, disk, accounting, metrics));
        shared.measure(&shared.state.read());
        // The replay thread retries what fails here.
        while is_short && shared.tick_replay().is_ok_and(|has_more| has_more) {}
        shared.apply_harmless_retention();
        shared.resize_reserve();
        let threads = start_threads(&shared)?;
        let documents = open::documents(settings);
        Ok(Arc::new(Store {
            shared,
            node: None,
            documents,
            read_log: OnceLock::new(),
            threads: Mutex::new(threads),
        }))
    }

    /// Opens the store of a node of a cluster. The data folder of `settings` holds only a cache.
    pub fn join_cluster(
        settings: &StoreSettings,
        cluster: &ClusterSettings,
        peers: &PeerSettings,
        decode: SharedDecoder,
        summarizer: Summarizer,
        registry: &mut Registry,
    ) -> Result<Arc<Store>, OpenError> {
        settings.check().map_err(OpenError::Settings)?;
        let disk: Arc<dyn Disk> = Arc::new(LocalDisk);
        let (cache, lock) = cluster::lock_cache(settings, disk.as_ref())?;
        let accounting = RecordAccounting::default();
        registry.register_collector(Box::new(accounting.clone()));
        let metrics = Metrics::new(registry);
        let node = Node::join(settings, cluster, peers, &cache, decode, registry);
        let node = Arc::new(node?);
        let clock = Arc::new(SystemClock::default());
        let opened = cluster::open(&node, settings, lock, &disk, clock, summarizer, &metrics)?;
        let shared = Arc::new(StoreInner::new(settings, opened, disk, accounting, metrics));
        let threads = start_threads(&shared)?;
        let documents = node.documents();
        Ok(Arc::new(Store {
            shared,
            node: Some(node),
            documents,
            read_log: OnceLock::new(),
            threads: Mutex::new(threads),
        }))
    }

    /// The documents of the data folder or the cluster. A node uses its pool of connections.
    pub fn metadata(&self) -> Arc<dyn MetadataStore> {
        self.documents.clone()
    }

    /// What the object store of a cluster records about tokens; none on one machine.
    pub fn cluster_access(&self) -> Option<ClusterAccess> {
        self.node.as_deref().map(Node::access)
    }

    /// The offer of this node to run a job, whose name has no blank and no slash. It ends `lease`
    /// after its last renewal. None on one machine.
    pub fn membership(
        &self,
        job: &str,
        rank: u8,
        lease: std::time::Duration,
    ) -> Option<Membership> {
        Some(self.node.as_ref()?.membership(job, rank, lease))
    }

    /// Accepts a request. When this returns `Ok`, its records are on disk, once, and every query
    /// that starts now finds them. When it returns `Err`, none of them is stored.
    pub async fn append(&self, incoming: WriteRequest) -> Result<WriteResult, AppendError> {
        let records = incoming.decoded.records.num_rows();
        let entry = self.shared.accounting.receive(
            AccountLabels::new(incoming.decoded.signal, "direct"),
            records,
            0,
            records,
        );
        self.append_received(incoming.prepare()?, entry).await
    }

    /// Fails if no request is accepted at the moment.
    fn check_accepting(&self) -> Result<(), AppendError> {
        let refusal = self.shared.mode.refusal(&self.shared);
        refusal.inspect(|_| _ = self.shared.metrics.requests_pushed_back.inc()).map_or(Ok(()), Err)
    }

    /// Accepts a request whose records are already in the accounting. If the caller stops waiting,
    /// either all of them are stored or none.
    pub async fn append_received(
        &self,
        prepared: PreparedWrite,
        entry: accounting::InFlightRecords,
    ) -> Result<WriteResult, AppendError> {
        let PreparedWrite { digest, frame, batch } = prepared;
        let records = batch.records.num_rows();
        if records == 0 {
            return Ok(WriteResult { stored: 0, deduplicated: 0 });
        }
        let claim = match digest {
            None => None,
            Some(digest) => loop {
                match self.shared.dedup_window.claim(digest) {
                    DedupState::New(claim) => break Some(claim),
                    DedupState::Before => {
                        entry.deduplicated();
                        return Ok(WriteResult { stored: 0, deduplicated: records });
                    }
                    // Closing is the only event of this channel: the other copy is stored or has
                    // failed.
                    DedupState::InFlight(mut decided) => while decided.changed().await.is_ok() {},
                }
            },
        };
        self.check_accepting()?;
        self.admit(batch.bytes).await?;
        let (done, answer) = oneshot::channel();
        let bytes = batch.bytes;
        if self.shared.queue.push(PendingWrite { frame, batch, claim, entry, done }).is_err() {
            self.shared.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
            return Err(self.shared.refusal());
        }
        // Another node of the cluster may have stored the same request.
        let stored = answer.await.map_err(|_| self.shared.refusal())??;
        Ok(WriteResult { stored, deduplicated: records - stored })
    }

    /// Makes every record readable that was acknowledged before this call, by any node of the
    /// cluster. Blocks on the network. On one machine there is nothing to do.
    pub fn catch_up(&self) {
        self.shared.mode.catch_up(&self.shared);
    }

    /// Requests that this node of a cluster has written lately, for the nodes that read them.
    pub fn written_log_object(&self, session: u64, number: u64) -> Option<bytes::Bytes> {
        self.node.as_ref()?.written(session, number)
    }

    /// The nodes of the cluster; none on one machine. Blocks on the network.
    pub fn cluster_report(&self) -> Option<Result<ClusterReport, String>> {
        let node = self.node.as_ref()?;
        Some(node.catalog.report().map_err(|error| error.to_string()))
    }

    /// The addresses of the query nodes that can share a query, this node first. None on one
    /// machine, or while the catalog does not answer. Blocks on the network.
    pub fn query_nodes(&self) -> Vec<String> {
        let node = self.node.as_ref().filter(|_| self.shared.state.read().outdated.is_none());
        node.and_then(|node| node.read_query_nodes().ok()).unwrap_or_default()
    }

    /// Finds out in the background which query nodes have failed, and avoids all until then.
    pub fn check_query_nodes(&self) {
        self.node.iter().for_each(|node| node.check_query_nodes());
    }

    /// Reads a part of another node's snapshot. That node keeps its shards from being deleted.
    pub fn snapshot_of_part(&self, part: SnapshotPart) -> Snapshot {
        self.snapshot(&Tenant::default()).with_part(part, false)
    }

    /// A consistent view of a tenant's records: every record that was acknowledged before this
    /// call, once. In a cluster, by any node before [`Store::catch_up`] was called.
    pub fn snapshot(&self, tenant: &Tenant) -> Snapshot {
        let mut snapshot = self.shared.snapshot(tenant);
        snapshot.read_log = self.read_log.get().cloned();
        snapshot
    }

    /// Lists what the snapshots read that are taken from now on.
    pub fn log_reads(&self) -> ReadLog {
        self.read_log.get_or_init(ReadLog::default).clone()
    }

    /// Its settings.
    pub fn settings(&self) -> &StoreSettings {
        &self.shared.settings
    }

    /// The tenants that have shards.
    pub fn tenants(&self) -> Vec<Tenant> {
        self.shared.state.read().tenants()
    }

    /// Notifies whenever records were accepted; its value is the id that the next record will get.
    pub fn accepted(&self) -> watch::Receiver<RecordId> {
        self.shared.accepted.subscribe()
    }

    /// Flushes all records in memory, also those that are still to be replayed, and waits for it.
    pub async fn flush(&self) -> Result<(), String> {
        self.blocking(|store| store.mode.flush_all(store)).await
    }

    /// Merges and purges shards until nothing is left to do, and no file has deleted records.
    pub async fn merge(&self) -> Result<(), String> {
        self.blocking(|store| store.mode.merge_all(store)).await
    }

    /// Merges the next shards that the policy selects. Returns whether there were any.
    pub fn tick_merge(&self) -> Result<bool, String> {
        self.shared.tick_merge(MergeMode::Background).map_err(|error| error.to_string())
    }

    /// Purges deleted and expired records from the next shard that has some, or removes shards that
    /// have no others. Returns whether there were any.
    pub fn tick_purge(&self) -> Result<bool, String> {
        self.shared.tick_purge().map_err(|error| error.to_string())
    }

    /// Deletes the files of removed shards that no query reads and whose grace period has ended.
    /// Returns whether there were any.
    pub fn tick_gc(&self) -> Result<bool, String> {
        self.shared.tick_gc().map_err(|error| error.to_string())
    }

    /// Adds the next shards that the id index does not cover, and merges its next runs. Returns
    /// whether there were any.
    pub fn tick_id_index(&self) -> Result<bool, String> {
        self.shared.tick_id_index().map_err(|error| error.to_string())
    }

    /// Flushes the records in memory if there are enough of them or they are old enough. Returns
    /// whether it did.
    pub fn tick_flush(&self) -> Result<bool, String> {
        self.shared.tick_flush().map_err(|error| error.to_string())
    }

    /// The accounting of all records since the store was opened.
    pub fn accounting(&self) -> &RecordAccounting {
        &self.shared.accounting
    }

    /// Stores a request that made the decoder panic, so that the bug can be reproduced. Returns its
    /// path in the data folder or the object store.
    pub fn keep_dead_letter(&self, request: &RawRequest) -> Result<Option<String>, String> {
        let kept = dead_letter::keep(&self.shared.shard_writer.objects, request);
        kept.map(|path| path.map(String::from)).map_err(|error| error.to_string())
    }

    /// Stores messages as dead letters up to a limit, and returns the number of new letters.
    pub fn keep_messages(
        &self,
        tenant: &Tenant,
        messages: Vec<dead_letter::UnreadableMessage>,
    ) -> Result<usize, String> {
        let kept = dead_letter::keep_messages(&self.shared.shard_writer.objects, tenant, messages);
        kept.map_err(|error| error.to_string())
    }

    /// Makes [`Store::not_ready`] report the coming shutdown. Requests are accepted until
    /// [`Store::shutdown`].
    pub fn announce_shutdown(&self) {
        self.shared.draining.store(true, Ordering::Relaxed);
    }

    /// Why requests are not accepted at the moment; empty when they are.
    pub fn not_ready(&self) -> Vec<String> {
        let mut reasons = Vec::new();
        if let Some(reason) = self.shared.poisoned.get() {
            reasons.push(AppendError::Poisoned(reason.clone()).to_string());
        }
        if self.shared.closing.load(Ordering::Relaxed)
            || self.shared.draining.load(Ordering::Relaxed)
        {
            reasons.push(AppendError::ShuttingDown.to_string());
        }
        reasons.extend(self.shared.accounting.first_mismatch().map(|mismatch| {
            format!(
                "record accounting does not match ({mismatch}): this is a bug in needle; \
                         keep the server log, report it and restart needle"
            )
        }));
        let (live_bytes, memtable_bytes_max) = (
            self.shared.memtable_bytes.load(Ordering::Relaxed),
            self.shared.settings.memtable_bytes_max,
        );
        if live_bytes >= memtable_bytes_max {
            reasons.push(AppendError::Full { live_bytes, memtable_bytes_max }.to_string());
        }
        reasons.extend(self.shared.mode.refusal(&self.shared).map(|error| error.to_string()));
        reasons.extend(self.shared.last_append_failure.lock().clone());
        reasons.extend(
            self.shared
                .last_flush_failure
                .lock()
                .iter()
                .map(|failure| format!("records in memory could not be flushed: {failure}")),
        );
        reasons
    }

    /// Why the last flush has failed; none after one that succeeded.
    pub fn flush_failure(&self) -> Option<String> {
        self.shared.last_flush_failure.lock().clone()
    }

    /// Which records are missing from every response at the moment: those that were accepted before
    /// the start and are still to be replayed, or that need more memory for it than there is, or
    /// that the catalog has lost. Empty when there are none.
    pub fn not_readable(&self) -> Vec<String> {
        let state = self.shared.state.read();
        let postponed = state.postponed.iter().map(ToString::to_string);
        let replayed = state.replay.iter().map(ToString::to_string);
        replayed.chain(postponed).chain(self.shared.mode.stop_reason()).collect()
    }

    /// Stops accepting, commits the queue, flushes all records in memory and ends the store's
    /// threads.
    pub async fn shutdown(self: &Arc<Self>) {
        let store = self.clone();
        let stopped = tokio::task::spawn_blocking(move || store.stop()).await;
        if let Err(error) = stopped {
            tracing::error!(%error, "the store did not stop cleanly; acknowledged records are in \
                                     its log");
        }
    }

    fn stop(&self) {
        self.shared.close();
        for thread in self.threads.lock().drain(..) {
            if thread.join().is_err() {
                tracing::error!(
                    "a thread of the store panicked; acknowledged records are in its log"
                );
            }
        }
        self.shared.mode.stop(&self.shared);
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.shared.close();
        for thread in self.threads.lock().drain(..) {
            let _ = thread.join();
        }
    }
}

impl StoreInner {
    fn new(
        settings: &StoreSettings,
        opened: OpenedStore,
        disk: Arc<dyn Disk>,
        accounting: RecordAccounting,
        metrics: Metrics,
    ) -> StoreInner {
        let time = TrustedClock::new(
            opened.shard_writer.clock.as_ref(),
            Duration::from_millis(settings.clock_trust_ms),
        );
        let maintenance = MaintenanceState::new(
            opened.garbage,
            time,
            opened.retention.in_force(),
            settings.allow_shorter_retention,
        );
        StoreInner {
            settings: settings.clone(),
            accepted: watch::Sender::new(opened.state.next_record),
            state: RwLock::new(opened.state),
            mode: opened.mode,
            queue: CommitQueue::default(),
            queued_bytes: AtomicUsize::new(0),
            memtable_bytes: AtomicUsize::new(0),
            memory_freed: Notify::new(),
            dedup_window: opened.window,
            poisoned: OnceLock::new(),
            cache: Arc::new(ShardCache::new(
                opened.shard_writer.objects.clone(),
                settings,
                metrics.partial_results_reused.clone(),
                opened.shard_writer.parser,
            )),
            metrics,
            shard_writer: opened.shard_writer,
            flushing: Mutex::new(()),
            replay: Mutex::new(opened.replay.filter(|replay| replay.bytes() > 0)),
            replayed: Condvar::new(),
            maintenance: Mutex::new(maintenance),
            retention: opened.retention,
            disk_reserve: Mutex::new(opened.reserve),
            reserve_lent: Mutex::new(()),
            deleting: Mutex::new(()),
            last_append_failure: Mutex::new(None),
            last_flush_failure: Mutex::new(None),
            accounting,
            disk,
            draining: AtomicBool::new(false),
            closing: AtomicBool::new(false),
            closed: (Mutex::new(false), Condvar::new()),
            flush_wakeup: Wakeup::default(),
            coalesce_wakeup: Wakeup::default(),
            _lock: opened.lock,
        }
    }

    pub(crate) fn snapshot(&self, tenant: &Tenant) -> Snapshot {
        Snapshot::new(
            &self.state.read(),
            tenant,
            self.cache.clone(),
            self.shard_writer.id_index.clone(),
            self.mode.clone().peers(),
        )
    }

    /// Rejects further requests and ends the threads.
    fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
        self.queue.close();
        self.flush_wakeup.notify();
        self.coalesce_wakeup.notify();
        *self.closed.0.lock() = true;
        self.closed.1.notify_all();
    }

    /// Why the queue is closed.
    fn refusal(&self) -> AppendError {
        self.poisoned
            .get()
            .map_or(AppendError::ShuttingDown, |reason| AppendError::Poisoned(reason.clone()))
    }

    /// Sets the memory that limits new requests: that of records which are in no shard yet.
    fn set_memtable_bytes(&self, bytes: usize) {
        if self.memtable_bytes.swap(bytes, Ordering::Relaxed) > bytes {
            self.memory_freed.notify_waiters();
        }
    }

    /// Updates gauges and limits from the state.
    pub(crate) fn measure(&self, state: &StoreState) {
        // Replayed records have their own limit.
        let live_bytes = state.accepted.bytes();
        // The memory of a node holds only copies, which it can drop.
        self.set_memtable_bytes(if self.mode.is_shared() { 0 } else { live_bytes });
        self.metrics.memtable_bytes.set((live_bytes + state.replayed.bytes()) as i64);
        self.metrics
            .memtable_records
            .set(state.batches().map(|batch| batch.records.num_rows() as i64).sum());
        self.metrics.shards.set(state.shards.len() as i64);
        self.metrics
            .tombstones
            .set(state.tombstones.values().map(|own| own.iter().count() as i64).sum());
        self.metrics.shard_bytes.set(state.shards.extent().map_or(0, |all| all.bytes as i64));
        if live_bytes >= self.settings.flush_bytes {
            self.flush_wakeup.notify();
        }
    }
}

fn start_threads(shared: &Arc<StoreInner>) -> Result<Vec<JoinHandle<()>>, OpenError> {
    let start = |(name, run): Thread| {
        let shared = shared.clone();
        let spawned = std::thread::Builder::new().name(name.to_owned()).spawn(move || run(&shared));
        let action = "start a thread for";
        spawned.map_err(|error| OpenError::Unusable { action, path: name.into(), error })
    };
    shared.mode.clone().threads(shared).into_iter().map(start).collect()
}

pub(crate) mod accounting;
pub(crate) mod admission;
pub(crate) mod cluster;
pub(crate) mod dead_letter;
pub(crate) mod dedup;
pub(crate) mod delete;
pub(crate) mod deleted_ranges;
pub(crate) mod group_commit;
mod local;
pub(crate) mod maintenance;
mod mode;
pub(crate) mod open;
mod temporary;
#[cfg(test)]
pub(crate) mod test_support;
#[cfg(test)]
mod tests;
pub(crate) mod write_request;
