//! Counts what a node asks of the object store and of the catalog.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};

/// Requests to the object store, as this process sent them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ObjectRequests {
    pub(crate) reads: Counter,
    pub(crate) writes: Counter,
    pub(crate) repeated_writes: Counter,
    pub(crate) deletes: Counter,
    pub(crate) lists: Counter,
    pub(crate) failures: Counter,
}

/// The metrics that only a node of a cluster has.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterMetrics {
    pub(crate) objects: ObjectRequests,
    pub(crate) statements: Counter,
    pub(crate) catch_ups: Counter,
    pub(crate) failures: Counter,
    pub(crate) scan_parts: Counter,
    pub(crate) failed_scan_parts: Counter,
    pub(crate) recovered_records: Counter,
    pub(crate) catalog_lost: Gauge,
    pub(crate) unflushed_age: Gauge<f64, AtomicU64>,
}

impl ClusterMetrics {
    pub(crate) fn register(registry: &mut Registry) -> ClusterMetrics {
        let metrics = ClusterMetrics::default();
        let cluster = registry.sub_registry_with_prefix("needle_cluster");
        let ObjectRequests { reads, writes, repeated_writes, deletes, lists, failures } =
            &metrics.objects;
        for (name, help, counter) in [
            ("object_reads", "Reads from the object store", reads),
            ("object_writes", "Writes to the object store", writes),
            (
                "object_repeated_writes",
                "Writes that were sent again after a failure or a slow answer",
                repeated_writes,
            ),
            ("object_deletes", "Deletions in the object store", deletes),
            ("object_lists", "Listings of the object store", lists),
            ("object_failures", "Requests to the object store that failed or timed out", failures),
            ("statements", "Statements sent to the catalog", &metrics.statements),
            ("catch_ups", "Times the node read what changed in the catalog", &metrics.catch_ups),
            ("catalog_failures", "Calls to the catalog that failed", &metrics.failures),
            ("scan_parts", "Parts of scans that were sent to other nodes", &metrics.scan_parts),
            (
                "failed_scan_parts",
                "Parts of scans that another node did not answer",
                &metrics.failed_scan_parts,
            ),
        ] {
            cluster.register(name, help, counter.clone());
        }
        cluster.register(
            "recovered_records",
            "Records of log objects that the catalog lacked and this node listed",
            metrics.recovered_records.clone(),
        );
        cluster.register(
            "catalog_lost",
            "1 while writes are stopped, because the catalog has lost commits and needs a repair",
            metrics.catalog_lost.clone(),
        );
        cluster.register_with_unit(
            "unflushed_age",
            "Age of the oldest record of the cluster that is in no shard yet",
            Unit::Seconds,
            metrics.unflushed_age.clone(),
        );
        metrics
    }
}
