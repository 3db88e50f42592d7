//! Defines the metrics of the store, under Prometheus names.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};

#[derive(Clone, Debug, Default)]
pub(crate) struct Metrics {
    pub(crate) records_replayed: Counter,
    pub(crate) requests_pushed_back: Counter,
    pub(crate) wal_frames: Counter,
    pub(crate) wal_bytes: Counter,
    pub(crate) wal_groups: Counter,
    pub(crate) wal_failures: Counter,
    pub(crate) wal_torn_tails: Counter,
    pub(crate) wal_lost_frames: Counter,
    pub(crate) replay_left_bytes: Gauge,
    pub(crate) flushes: Counter,
    pub(crate) flush_failures: Counter,
    pub(crate) merges: Counter,
    pub(crate) merged_records: Counter,
    pub(crate) merge_failures: Counter,
    pub(crate) records_deleted: Counter,
    pub(crate) records_removed: Counter,
    pub(crate) tombstones: Gauge,
    pub(crate) retention_held: Gauge,
    pub(crate) disk_used_bytes: Gauge,
    pub(crate) disk_limit_near: Gauge,
    pub(crate) disk_limit_held: Gauge,
    pub(crate) records_over_limit: Counter,
    pub(crate) id_index_lookups: Counter,
    pub(crate) id_index_reads: Counter,
    pub(crate) id_index_damaged_runs: Counter,
    pub(crate) id_index_runs: Gauge,
    pub(crate) id_index_bytes: Gauge,
    pub(crate) memtable_records: Gauge,
    pub(crate) memtable_bytes: Gauge,
    pub(crate) shards: Gauge,
    pub(crate) shard_bytes: Gauge,
    step_failures: Family<[(&'static str, &'static str); 1], Counter>,
}

/// A step of the work that runs in the background.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Flush,
    Purge,
    DiskLimit,
    Merge,
    Garbage,
    IdIndex,
    /// The others are steps of a cluster.
    Session,
    CatchUp,
    Lease,
    Journal,
    UnlistedLog,
}

impl Step {
    const NAMES: [&str; 11] = [
        "flush",
        "purge",
        "disk_limit",
        "merge",
        "garbage",
        "id_index",
        "session",
        "catch_up",
        "lease",
        "journal",
        "unlisted_log",
    ];

    pub(crate) fn name(self) -> &'static str {
        Step::NAMES[self as usize]
    }
}

impl Metrics {
    pub(crate) fn register(registry: &mut Registry) -> Metrics {
        let metrics = Metrics::default();
        let storage = registry.sub_registry_with_prefix("needle_storage");
        metrics.register_wal(storage);
        metrics.register_shard_writes(storage);
        metrics.register_limits(storage);
        metrics.register_sizes(storage);
        metrics.register_steps(storage);
        metrics.register_id_index(registry.sub_registry_with_prefix("needle_directory"));
        metrics
    }

    pub(crate) fn count_failure(&self, step: Step) {
        self.step_failures.get_or_create(&[("step", step.name())]).inc();
    }

    fn register_steps(&self, storage: &mut Registry) {
        // `increase` in Prometheus misses the first event of a series that starts with it.
        for name in Step::NAMES {
            self.step_failures.get_or_create(&[("step", name)]).inc_by(0);
        }
        storage.register(
            "step_failures",
            "Steps of the background work that failed and will be retried",
            self.step_failures.clone(),
        );
    }

    fn register_wal(&self, storage: &mut Registry) {
        storage.register(
            "records_replayed",
            "Records read from the log at start, acknowledged before it",
            self.records_replayed.clone(),
        );
        storage.register(
            "requests_pushed_back",
            "Requests rejected because memory was full or the backlog too old",
            self.requests_pushed_back.clone(),
        );
        storage.register(
            "wal_frames",
            "Frames written to the write-ahead log",
            self.wal_frames.clone(),
        );
        storage.register_with_unit(
            "wal_written",
            "Bytes written to the write-ahead log",
            Unit::Bytes,
            self.wal_bytes.clone(),
        );
        storage.register(
            "wal_groups",
            "Syncs of the write-ahead log, each for a group of requests",
            self.wal_groups.clone(),
        );
        storage.register(
            "wal_failures",
            "Groups of requests that could not be written to the write-ahead log",
            self.wal_failures.clone(),
        );
        storage.register(
            "wal_torn_tails",
            "Unfinished frames cut off at start; they were never acknowledged",
            self.wal_torn_tails.clone(),
        );
        storage.register(
            "wal_lost_frames",
            "Frames of the write-ahead log that could not be read at start",
            self.wal_lost_frames.clone(),
        );
        storage.register_with_unit(
            "replay_left",
            "Bytes of the write-ahead log that are still to be replayed",
            Unit::Bytes,
            self.replay_left_bytes.clone(),
        );
    }

    /// Registers the metrics of flushes, merges and deletions.
    fn register_shard_writes(&self, storage: &mut Registry) {
        storage.register("seals", "Flushes of records in memory to shards", self.flushes.clone());
        storage.register(
            "seal_failures",
            "Flushes that failed and will be retried",
            self.flush_failures.clone(),
        );
        storage.register("merges", "Merges of small shards into larger ones", self.merges.clone());
        storage.register(
            "merged_records",
            "Records rewritten by merges",
            self.merged_records.clone(),
        );
        storage.register(
            "merge_failures",
            "Merges that failed; their shards stay unchanged",
            self.merge_failures.clone(),
        );
        storage.register("records_deleted", "Records deleted by id", self.records_deleted.clone());
        storage.register(
            "records_removed",
            "Deleted and expired records purged from shards",
            self.records_removed.clone(),
        );
        storage.register(
            "tombstones",
            "Deleted ids whose records may still be in shards",
            self.tombstones.clone(),
        );
    }

    /// Registers the metrics of the retention and of the disk limit.
    fn register_limits(&self, storage: &mut Registry) {
        storage.register(
            "retention_held",
            "1 while a shorter retention is not applied, because it would delete more than half \
             of the records",
            self.retention_held.clone(),
        );
        storage.register_with_unit(
            "disk_used",
            "Disk space used by the data folder, measured when disk_limit is set",
            Unit::Bytes,
            self.disk_used_bytes.clone(),
        );
        storage.register(
            "disk_limit_near",
            "1 while at least 90 % of disk_limit are used, including headroom for the next writes",
            self.disk_limit_near.clone(),
        );
        storage.register(
            "disk_limit_held",
            "1 while disk_limit is not applied, because it would delete more than half of the data",
            self.disk_limit_held.clone(),
        );
        storage.register(
            "records_over_limit",
            "Oldest records deleted to stay below disk_limit",
            self.records_over_limit.clone(),
        );
    }

    /// Registers the sizes of the records in memory and of the shards.
    fn register_sizes(&self, storage: &mut Registry) {
        storage.register(
            "live_records",
            "Records not yet in a shard",
            self.memtable_records.clone(),
        );
        storage.register_with_unit(
            "live",
            "Memory of records not yet in a shard",
            Unit::Bytes,
            self.memtable_bytes.clone(),
        );
        storage.register("shards", "Shards that queries read", self.shards.clone());
        storage.register_with_unit(
            "shards",
            "Size of all shards",
            Unit::Bytes,
            self.shard_bytes.clone(),
        );
    }

    fn register_id_index(&self, directory: &mut Registry) {
        directory.register("lookups", "Lookups in the id index", self.id_index_lookups.clone());
        directory.register("reads", "Blocks read from the id index", self.id_index_reads.clone());
        directory.register(
            "damaged_runs",
            "Runs of the id index that could not be read",
            self.id_index_damaged_runs.clone(),
        );
        directory.register(
            "runs",
            "Runs of the id index; a lookup reads once in each",
            self.id_index_runs.clone(),
        );
        directory.register("bytes", "Size of the id index", self.id_index_bytes.clone());
    }
}
