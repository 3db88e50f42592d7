//! Defines the settings of this crate, with their defaults and limits.

use std::collections::BTreeMap;

use needle_storage::Retention;
use needle_storage::model::Tenant;
use serde::{Deserialize, Serialize};

use crate::line_formats::{LineFormat, StatedFormats};
use crate::policy::StoragePolicy;

/// The settings of ingest. Sizes are in bytes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IngestSettings {
    /// The largest request body, both as received and after decompression (OTLP recommends 64 MiB).
    /// Larger ones are rejected.
    pub request_bytes_max: usize,
    /// The largest record. Larger ones are rejected; the other records of the request are stored.
    pub record_bytes_max: usize,
    /// The largest number of records, attributes and nested values in one request.
    pub elements_max: usize,
    /// The deepest nesting of arrays and maps in one value.
    pub nesting_max: usize,
    /// The memory for all bodies that are being received, decoded and stored. When it is used up,
    /// requests are rejected with a retry hint. One tenant can use at most three quarters of it.
    pub in_flight_bytes_max: usize,
    /// The rate limit of each tenant for decompressed logs and spans, averaged over ten seconds. 0
    /// means no limit. Requests above it are rejected with a retry hint.
    pub tenant_bytes_per_second_max: u64,
    /// Attribute keys that hold a request id, in order of preference. Case is ignored, and `-`, `_`
    /// and `.` are equal. A list in the file replaces the default one.
    pub request_id_keys: Vec<String>,
    /// How the lines of a source are read, where needle has not learned it right. `needle formats`
    /// prints what it has learned in this form. The first format whose `service` and `file` match
    /// is used. A change of the file applies without a restart.
    /// Example: `[{ service = "billing", first_line = '^\d{8};' }]`.
    pub line_formats: Vec<LineFormat>,
    /// The formats that the admins of each tenant have saved. They count before `line_formats`.
    #[serde(skip)]
    pub saved_formats: BTreeMap<Tenant, Vec<LineFormat>>,
    /// An additional prefix of OTLP paths, such as `/tenant/x`. Paths without it work too.
    pub path_prefix: String,
    /// The version that needle names to clients of Elasticsearch. Filebeat refuses one that is
    /// older than itself, and the clients of Elastic want their own major version.
    pub elasticsearch_version: String,
    /// What happens to OTLP metrics, which are never stored. `ignore` accepts and discards them.
    /// `discard` also reports them as rejected, which some exporters log each time. `refuse`
    /// returns an error.
    pub metrics: MetricsPolicy,
    /// Records that are older than this on arrival are rejected. Without a retention records of any
    /// age are accepted.
    pub retention: Retention,
    /// What is dropped and redacted on arrival.
    #[serde(skip)]
    pub policy: StoragePolicy,
}

impl Default for IngestSettings {
    fn default() -> Self {
        IngestSettings {
            request_bytes_max: 64 << 20,
            record_bytes_max: 16 << 20,
            elements_max: 4_000_000,
            nesting_max: 32,
            in_flight_bytes_max: 256 << 20,
            tenant_bytes_per_second_max: 0,
            request_id_keys: crate::ids::DEFAULT_REQUEST_ID_KEYS
                .iter()
                .map(|key| (*key).to_owned())
                .collect(),
            line_formats: Vec::new(),
            saved_formats: BTreeMap::new(),
            path_prefix: String::new(),
            elasticsearch_version: "9.99.0".to_owned(),
            metrics: MetricsPolicy::default(),
            retention: Retention::default(),
            policy: StoragePolicy::default(),
        }
    }
}

/// How metrics are handled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MetricsPolicy {
    /// Metrics are accepted, counted and discarded. Several SDKs export metrics by default
    /// (Python's distribution, Node's auto-instrumentation), and log an error or a warning every
    /// minute unless the response is plain success.
    #[default]
    Ignore,
    /// Like `Ignore`, but the response reports all data points as rejected. Go's and JavaScript's
    /// exporters log that each time.
    Discard,
    /// Metrics are rejected with a status that exporters do not retry.
    Refuse,
}

/// The largest `nesting_max`. JSON needs three levels per array, and serde_json allows 128.
const NESTING_MAX_MAX: usize = 40;

impl IngestSettings {
    /// The keys of request ids beside the default ones, for all sources.
    pub fn added_id_keys(&self) -> impl Iterator<Item = &String> {
        let usual = crate::ids::DEFAULT_REQUEST_ID_KEYS;
        self.request_id_keys.iter().filter(move |key| !usual.contains(&key.as_str()))
    }

    /// Checks the settings and returns what is wrong.
    pub fn check(&self) -> Result<(), String> {
        if self.record_bytes_max > self.request_bytes_max {
            let (record, request) = (self.record_bytes_max, self.request_bytes_max);
            return Err(format!(
                "record_bytes_max ({record}) is more than request_bytes_max ({request}): lower it, \
                 because no such record can arrive"
            ));
        }
        if self.in_flight_bytes_max / 2 < self.request_bytes_max {
            let (in_flight, request) = (self.in_flight_bytes_max, self.request_bytes_max);
            return Err(format!(
                "in_flight_bytes_max ({in_flight}) is less than twice request_bytes_max \
                 ({request}): raise it, because the largest request needs memory for its \
                 compressed and decompressed body"
            ));
        }
        if self.request_bytes_max > i32::MAX as usize / 2 {
            return Err(format!(
                "request_bytes_max ({}) is more than 1 GiB: lower it, because the columns of a \
                 batch have 32-bit offsets",
                self.request_bytes_max
            ));
        }
        if !(1..=NESTING_MAX_MAX).contains(&self.nesting_max) {
            return Err(format!(
                "nesting_max ({}) is out of range: set it to 1 to {NESTING_MAX_MAX}",
                self.nesting_max
            ));
        }
        StatedFormats::compile(&self.line_formats)
            .map_err(|error| format!("line_formats: {error}"))?;
        let prefix = self.path_prefix.as_str();
        let plain = |c: char| c.is_ascii_alphanumeric() || "/-._~".contains(c);
        if !prefix.is_empty()
            && (!prefix.starts_with('/')
                || prefix.ends_with('/')
                || !prefix.chars().all(plain)
                || prefix.contains("//"))
        {
            return Err(format!(
                "path_prefix ({prefix:?}) is not a path prefix: use one like /tenant/x"
            ));
        }
        if prefix == "/api" || prefix.starts_with("/api/") {
            return Err(format!(
                "path_prefix ({prefix:?}) is used by the API: use one like /tenant/x"
            ));
        }
        let at_least_one = [
            ("request_bytes_max", self.request_bytes_max),
            ("record_bytes_max", self.record_bytes_max),
            ("elements_max", self.elements_max),
        ];
        match at_least_one.iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => Err(format!("{name} is 0: set it to at least 1")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_valid() {
        assert_eq!(IngestSettings::default().check(), Ok(()));
    }

    #[test]
    fn contradictory_limits_are_reported() {
        let record = IngestSettings { record_bytes_max: 1 << 30, ..IngestSettings::default() };
        assert!(record.check().unwrap_err().contains("record_bytes_max"));
        let in_flight =
            IngestSettings { in_flight_bytes_max: 1 << 20, ..IngestSettings::default() };
        assert!(in_flight.check().unwrap_err().contains("in_flight_bytes_max"));
        let nesting = IngestSettings { nesting_max: 1000, ..IngestSettings::default() };
        assert!(nesting.check().unwrap_err().contains("nesting_max"));
        for prefix in ["tenant", "/", "/a/", "/a//b", "/{x}", "/a b", "/api"] {
            let settings =
                IngestSettings { path_prefix: prefix.to_owned(), ..IngestSettings::default() };
            assert!(settings.check().unwrap_err().contains("path_prefix"), "{prefix}");
        }
        assert_eq!(
            IngestSettings { path_prefix: "/tenant/x-1".to_owned(), ..IngestSettings::default() }
                .check(),
            Ok(())
        );
    }
}
