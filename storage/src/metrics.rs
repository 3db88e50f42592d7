//! Defines the metrics of the store, under Prometheus names.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// Declares a struct of Prometheus metrics, and its function `register`. The doc comment of a field
/// is the help text of its metric. `in Bytes` or `in Seconds` adds that unit to the name.
#[macro_export]
macro_rules! metrics {
    ($(#[$doc:meta])* $visibility:vis struct $metrics:ident {$(
        $(#[doc = $help:literal])+
        $field_visibility:vis $field:ident: $kind:ty = $name:literal $(in $unit:ident)?,
    )*}) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default)]
        $visibility struct $metrics {
            $($field_visibility $field: $kind,)*
        }

        impl $metrics {
            $visibility fn register(registry: &mut prometheus_client::registry::Registry) -> Self {
                let metrics = Self::default();
                $(
                    // The registry adds the period.
                    let help = concat!($($help),+).trim().trim_end_matches('.');
                    let unit = None$(.or(Some(prometheus_client::registry::Unit::$unit)))?;
                    let metric = metrics.$field.clone();
                    match unit {
                        Some(unit) => registry.register_with_unit($name, help, unit, metric),
                        None => registry.register($name, help, metric),
                    }
                )*
                metrics
            }
        }
    };
}

metrics! {
    /// The metrics of every store.
    pub(crate) struct Metrics {
        /// Records read from the write-ahead log at start, acknowledged before it.
        pub(crate) records_replayed: Counter = "needle_storage_records_replayed",
        /// Requests rejected because memory was full or the backlog too old.
        pub(crate) requests_pushed_back: Counter = "needle_storage_requests_pushed_back",
        /// Frames written to the write-ahead log.
        pub(crate) wal_frames: Counter = "needle_storage_wal_frames",
        /// Bytes written to the write-ahead log.
        pub(crate) wal_bytes: Counter = "needle_storage_wal_written" in Bytes,
        /// Syncs of the write-ahead log, each for a group of requests.
        pub(crate) wal_groups: Counter = "needle_storage_wal_groups",
        /// Groups of requests that could not be written to the write-ahead log.
        pub(crate) wal_failures: Counter = "needle_storage_wal_failures",
        /// Unfinished frames cut off at start; they were never acknowledged.
        pub(crate) wal_torn_tails: Counter = "needle_storage_wal_torn_tails",
        /// Frames of the write-ahead log that could not be read at start.
        pub(crate) wal_lost_frames: Counter = "needle_storage_wal_lost_frames",
        /// Bytes of the write-ahead log that are still to be replayed.
        pub(crate) replay_left_bytes: Gauge = "needle_storage_replay_left" in Bytes,
        /// Flushes of records in memory to shards.
        pub(crate) flushes: Counter = "needle_storage_seals",
        /// Flushes that failed and will be retried.
        pub(crate) flush_failures: Counter = "needle_storage_seal_failures",
        /// Merges of small shards into larger ones.
        pub(crate) merges: Counter = "needle_storage_merges",
        /// Records rewritten by merges.
        pub(crate) merged_records: Counter = "needle_storage_merged_records",
        /// Merges that failed; their shards stay unchanged.
        pub(crate) merge_failures: Counter = "needle_storage_merge_failures",
        /// Records deleted by id.
        pub(crate) records_deleted: Counter = "needle_storage_records_deleted",
        /// Deleted and expired records purged from shards.
        pub(crate) records_removed: Counter = "needle_storage_records_removed",
        /// Deleted ids whose records may still be in shards.
        pub(crate) tombstones: Gauge = "needle_storage_tombstones",
        /// 1 while a change of the retention waits for a confirmation, because it would delete
        /// stored records.
        pub(crate) retention_held: Gauge = "needle_storage_retention_held",
        /// Disk space used by the data folder, measured when disk_limit is set.
        pub(crate) disk_used_bytes: Gauge = "needle_storage_disk_used" in Bytes,
        /// 1 while at least 90 % of disk_limit are used, including headroom for the next writes.
        pub(crate) disk_limit_near: Gauge = "needle_storage_disk_limit_near",
        /// 1 while disk_limit is not applied, because it would delete more than half of the data.
        pub(crate) disk_limit_held: Gauge = "needle_storage_disk_limit_held",
        /// Oldest records deleted to stay below disk_limit.
        pub(crate) records_over_limit: Counter = "needle_storage_records_over_limit",
        /// Results of segments that queries took from the cache.
        pub(crate) partial_results_reused: Counter = "needle_storage_partial_results_reused",
        /// Lookups in the id index.
        pub(crate) id_index_lookups: Counter = "needle_directory_lookups",
        /// Blocks read from the id index.
        pub(crate) id_index_reads: Counter = "needle_directory_reads",
        /// Runs of the id index that could not be read.
        pub(crate) id_index_damaged_runs: Counter = "needle_directory_damaged_runs",
        /// Runs of the id index; a lookup reads once in each.
        pub(crate) id_index_runs: Gauge = "needle_directory_runs",
        /// Size of the id index.
        pub(crate) id_index_bytes: Gauge = "needle_directory_bytes",
        /// Records not yet in a shard.
        pub(crate) memtable_records: Gauge = "needle_storage_live_records",
        /// Memory of records not yet in a shard.
        pub(crate) memtable_bytes: Gauge = "needle_storage_live" in Bytes,
        /// Shards that queries read.
        pub(crate) shards: Gauge = "needle_storage_shards",
        /// Size of all shards.
        pub(crate) shard_bytes: Gauge = "needle_storage_shards" in Bytes,
        /// Steps of the background work that failed and will be retried.
        step_failures: Family<[(&'static str, &'static str); 1], Counter> =
            "needle_storage_step_failures",
    }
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
    pub(crate) fn new(registry: &mut Registry) -> Metrics {
        let metrics = Metrics::register(registry);
        // `increase` in Prometheus misses the first event of a series that starts with it.
        for name in Step::NAMES {
            metrics.step_failures.get_or_create(&[("step", name)]).inc_by(0);
        }
        metrics
    }

    pub(crate) fn count_failure(&self, step: Step) {
        self.step_failures.get_or_create(&[("step", step.name())]).inc();
    }
}
