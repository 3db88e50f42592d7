//! Answers for those who operate a server.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;

/// What takes the space of the shards. Each list has the largest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct UsageAnswer {
    /// The tenant of the client. Services and patterns are its own.
    pub tenant: String,
    /// That tenant; all of them for the scope `admin` of the tenant `default`. Bytes are exact.
    pub tenants: Vec<SpaceUsed>,
    /// Bytes are estimates.
    pub services: Vec<SpaceUsed>,
    /// Number of all services, including those beyond the limit.
    pub services_total: usize,
    /// Bytes are estimates. If `sampled_share` is below 1, records are too.
    pub patterns: Vec<SpaceOfPattern>,
    /// Number of all patterns, including those beyond the limit.
    pub patterns_total: usize,
    /// The share of the logs that was read for the patterns.
    pub sampled_share: f64,
    /// Records of the tenant that are in no shard yet, and so in no list.
    pub unflushed_records: u64,
    /// Which data was read.
    pub completeness: Completeness,
}

/// The space of a tenant or a service.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SpaceUsed {
    /// Its name.
    pub name: String,
    /// The size of its logs and spans, with their index.
    pub bytes: u64,
    /// Number of logs.
    pub logs: u64,
    /// Their part of the size.
    pub log_bytes: u64,
    /// Number of spans.
    pub spans: u64,
    /// Their part of the size.
    pub span_bytes: u64,
}

/// The space of the logs of one service that have one pattern.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SpaceOfPattern {
    /// The text with placeholders.
    pub pattern: String,
    /// The service.
    pub service: String,
    /// Their size, with attributes and index.
    pub bytes: u64,
    /// Their number.
    pub logs: u64,
}

/// The nodes of a cluster, and what they have to do.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterAnswer {
    /// The nodes. Empty on one machine.
    pub nodes: Vec<ClusterNode>,
    /// Records that are in no shard yet.
    pub unflushed_records: u64,
    /// How long the oldest of them waits, in seconds.
    pub unflushed_s: f64,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterNode {
    /// Its session. A node that starts again gets another.
    pub session: u64,
    /// Its name.
    pub name: String,
    /// What it does: `ingest`, `index`, `query`, or several, separated by commas.
    pub roles: String,
    /// The version of needle that it runs.
    pub version: String,
    /// The commit of that program, or null if it names none. Nodes share the work of a query only
    /// if they have the same version and commit.
    #[schema(required)]
    pub commit: Option<String>,
    /// Seconds since its last sign of life.
    pub silent_s: f64,
    /// Log objects that it is flushing.
    pub claims: u64,
    /// Reads of the object store that its cache answered.
    pub cache_hits: u64,
    /// Reads of the object store that its cache did not answer.
    pub cache_misses: u64,
}

/// The result of an import.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ImportAnswer {
    /// Number of stored records.
    pub accepted: usize,
    /// How many of them an equal request had stored before; they are not stored again. Absent if
    /// there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub repeats: Option<usize>,
    /// How many of the accepted records are not stored, because a drop rule matches them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub dropped: Option<usize>,
    /// The lines that were not stored.
    pub rejected: Vec<RejectedLine>,
    /// Number of further lines that were not stored. Absent if `rejected` lists all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rejected_more: Option<usize>,
    /// Assumptions about the stored records. Absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub warning: Option<String>,
    /// How often each of these assumptions was made, by its name. Absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub notices: Option<std::collections::BTreeMap<String, u64>>,
}

/// A line that was not stored.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RejectedLine {
    /// The line number, starting at 1.
    pub line: usize,
    /// The reason, as text.
    pub reason: String,
}
