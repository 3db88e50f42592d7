//! What the program knows of the running server beside its records.

use std::sync::Arc;

use jiff::Timestamp;
use needle_query::model::Tenant;
use serde::Serialize;
use utoipa::ToSchema;

/// Whether the server receives and keeps everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct StatusAnswer {
    /// The version of the program.
    pub version: &'static str,
    /// When it started: RFC 3339.
    #[schema(value_type = String, format = DateTime)]
    pub started: Timestamp,
    /// Why records are not accepted just now; empty when they are.
    pub not_ready: Vec<String>,
    /// What every answer is missing just now; empty when nothing is.
    pub partial: Vec<String>,
    /// Where the server listens.
    pub listeners: Vec<Listener>,
    /// What it can receive.
    pub protocols: Vec<Protocol>,
    /// Senders of this tenant that were refused lately, the latest first. The scope `admin` also
    /// sees those without a valid token.
    pub refused: Vec<RefusedSender>,
    /// The disk of the data folder; null where it cannot be read.
    #[schema(required)]
    pub disk: Option<DiskSpace>,
    /// Data points of metrics that this node has received and discarded since its start.
    pub discarded_metric_points: u64,
    /// How long records are kept.
    pub retention: Retention,
}

/// How long the records of this tenant are kept, where services have no retention of their own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct Retention {
    /// Log records, in milliseconds; null: they never expire.
    #[schema(required)]
    pub logs_ms: Option<u64>,
    /// Spans, in milliseconds; null: they never expire.
    #[schema(required)]
    pub spans_ms: Option<u64>,
}

/// A port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Listener {
    /// `otlp-grpc`, `otlp-http`, `http`, `peer`, or the name of a protocol.
    pub name: &'static str,
    /// Address and port that the server listens on.
    #[schema(example = "127.0.0.1:4317")]
    pub address: String,
    /// Whether clients have to use TLS.
    pub tls: bool,
}

/// A protocol by which this node can receive records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Protocol {
    /// Its name. With a port of its own, also that of its listener and its flag.
    pub name: &'static str,
    /// Its name for people.
    pub title: &'static str,
    /// The path on the listener `http` that its clients are configured with.
    pub path: Option<&'static str>,
    /// Whether it can have a port of its own.
    pub has_port: bool,
}

/// A sender whose requests were refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct RefusedSender {
    /// The tenant of its token. `None` if it has no valid one.
    #[serde(skip)]
    pub tenant: Option<Tenant>,
    /// Its address.
    pub peer: String,
    /// The listener that it used.
    pub listener: &'static str,
    /// What it did wrong, and what to do.
    pub reason: String,
    /// Requests refused for this reason.
    pub requests: u64,
    /// The latest of them: RFC 3339.
    #[schema(value_type = String, format = DateTime)]
    pub last: Timestamp,
}

/// Space on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct DiskSpace {
    /// What the server may still write.
    pub free_bytes: u64,
    /// What fits in all.
    pub total_bytes: u64,
}

/// Gives the current status for a tenant, with the refused senders of all tenants.
pub type StatusSource = Arc<dyn Fn(&Tenant) -> StatusAnswer + Send + Sync>;
