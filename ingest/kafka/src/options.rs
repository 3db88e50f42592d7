//! Lists what the server tells the job.

use std::collections::BTreeMap;
use std::path::Path;

use reqwest::ClientBuilder;
use url::Url;

/// The settings of the server for Kafka, as the user gave them.
pub struct KafkaOptions<'s> {
    /// `--kafka`.
    pub brokers: &'s [String],
    /// `--kafka-topics`.
    pub topics: &'s [String],
    /// `--kafka-group`.
    pub group: &'s str,
    /// `--kafka-tenant`.
    pub tenant: &'s str,
    /// `--kafka-start newest`.
    pub starts_at_newest: bool,
    /// `--kafka-tls`.
    pub has_tls: bool,
    /// `--kafka-ca`.
    pub ca: Option<&'s Path>,
    /// `--kafka-cert`.
    pub cert: Option<&'s Path>,
    /// `--kafka-key`.
    pub key: Option<&'s Path>,
    /// `--kafka-sasl`.
    pub sasl: Option<&'s str>,
    /// `--kafka-user`.
    pub user: Option<&'s str>,
    /// `--kafka-password-file`.
    pub password_file: Option<&'s Path>,
    /// The table `kafka_properties`.
    pub properties: &'s BTreeMap<String, String>,
    /// The lease of this node, if it is in a cluster.
    pub lease_ms: Option<u64>,
    /// The memory limit of the server.
    pub memory_limit_bytes: Option<u64>,
    /// Creates the client for the token endpoint at an address.
    pub http_client: fn(&Url) -> ClientBuilder,
}
