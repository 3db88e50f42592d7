//! Defines the metrics about requests.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::{Registry, Unit};

use crate::policy::{PolicyOutcome, StoragePolicy};

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct RequestLabels {
    pub(crate) signal: &'static str,
    pub(crate) transport: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct RejectionLabels {
    pub(crate) reason: &'static str,
    pub(crate) transport: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct MalformedInputLabel {
    pub(crate) form: &'static str,
}

/// Metrics about requests. Records are counted by the record accounting of the store.
#[derive(Clone, Debug, Default)]
pub(crate) struct Metrics {
    pub(crate) requests: Family<RequestLabels, Counter>,
    pub(crate) rejected_requests: Family<RejectionLabels, Counter>,
    pub(crate) body_bytes: Family<RequestLabels, Counter>,
    pub(crate) lenient_forms: Family<MalformedInputLabel, Counter>,
    pub(crate) discarded_data_points: Counter,
    pub(crate) dead_letters: Counter,
    pub(crate) dropped_datagrams: Family<RejectionLabels, Counter>,
    dropped_records: Family<[(&'static str, String); 1], Counter>,
    redacted_values: Family<[(&'static str, &'static str); 1], Counter>,
}

impl Metrics {
    pub(crate) fn register(registry: &mut Registry) -> Metrics {
        let metrics = Metrics::default();
        let registry = registry.sub_registry_with_prefix("needle_ingest");
        registry.register("requests", "Decoded requests", metrics.requests.clone());
        registry.register(
            "refused_requests",
            "Requests that were rejected as a whole",
            metrics.rejected_requests.clone(),
        );
        registry.register_with_unit(
            "bodies",
            "Size of request bodies after decompression",
            Unit::Bytes,
            metrics.body_bytes.clone(),
        );
        registry.register(
            "lenient_forms",
            "Names, values and times that deviate from the specification or are ambiguous, and \
             were accepted",
            metrics.lenient_forms.clone(),
        );
        registry.register(
            "discarded_data_points",
            "Data points of metrics that were accepted and discarded, by the setting metrics",
            metrics.discarded_data_points.clone(),
        );
        registry.register(
            "dead_letters",
            "Requests whose decoding failed because of a bug in needle; the first ones are kept in \
             _needle/dead-letter of the data folder",
            metrics.dead_letters.clone(),
        );
        registry.register(
            "dropped_datagrams",
            "UDP datagrams that were not read: the store was busy, chunks of their message were \
             missing, or the buffer of the kernel was full",
            metrics.dropped_datagrams.clone(),
        );
        registry.register(
            "dropped_records",
            "Records that were accepted and not stored, by the first drop rule that matched",
            metrics.dropped_records.clone(),
        );
        registry.register(
            "redacted_values",
            "Values that were replaced, once for each place in a record",
            metrics.redacted_values.clone(),
        );
        metrics
    }

    /// Also creates the counters that stay 0, so that monitoring sees their first increase.
    pub(crate) fn count_policy(&self, policy: &StoragePolicy, outcome: &PolicyOutcome) {
        for (at, rule) in policy.drop_rules.iter().enumerate() {
            let count = outcome.dropped.get(at).map_or(0, |count| *count as u64);
            self.dropped_records.get_or_create(&[("rule", rule.name.clone())]).inc_by(count);
        }
        for (kind, count) in outcome.redacted.by_kind().filter(|_| policy.redaction.is_on()) {
            self.redacted_values.get_or_create(&[("kind", kind)]).inc_by(count);
        }
    }
}
