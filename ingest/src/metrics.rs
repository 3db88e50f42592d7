//! Defines the metrics about requests.

use needle_storage::metrics;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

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

metrics! {
    /// Metrics about requests. Records are counted by the record accounting of the store.
    pub(crate) struct Metrics {
        /// Decoded requests.
        pub(crate) requests: Family<RequestLabels, Counter> = "needle_ingest_requests",
        /// Requests that were rejected as a whole.
        pub(crate) rejected_requests: Family<RejectionLabels, Counter> =
            "needle_ingest_refused_requests",
        /// Size of request bodies after decompression.
        pub(crate) body_bytes: Family<RequestLabels, Counter> = "needle_ingest_bodies" in Bytes,
        /// Names, values and times that deviate from the specification or are ambiguous, and were
        /// accepted.
        pub(crate) lenient_forms: Family<MalformedInputLabel, Counter> =
            "needle_ingest_lenient_forms",
        /// Data points of metrics that were accepted and discarded, by the setting metrics.
        pub(crate) discarded_data_points: Counter = "needle_ingest_discarded_data_points",
        /// Requests whose decoding failed because of a bug in needle; the first ones are kept in
        /// _needle/dead-letter of the data folder.
        pub(crate) dead_letters: Counter = "needle_ingest_dead_letters",
        /// UDP datagrams that were not read: the store was busy, chunks of their message were
        /// missing, or the buffer of the kernel was full.
        pub(crate) dropped_datagrams: Family<RejectionLabels, Counter> =
            "needle_ingest_dropped_datagrams",
        /// Records that were accepted and not stored, by the first drop rule that matched.
        dropped_records: Family<[(&'static str, String); 1], Counter> =
            "needle_ingest_dropped_records",
        /// Values that were replaced, once for each place in a record.
        redacted_values: Family<[(&'static str, &'static str); 1], Counter> =
            "needle_ingest_redacted_values",
    }
}

impl Metrics {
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
