//! Defines the settings of a node.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::disk::host_name;

pub(super) const JOURNAL_INTERVAL_MAX: Duration = Duration::from_secs(5);

/// Where a cluster keeps its data, and what this node does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterSettings {
    /// The address of the object store, for example `s3://BUCKET/PREFIX`.
    pub store: String,
    /// The address of the catalog, for example `postgres://USER@HOST/DATABASE`.
    pub catalog: String,
    /// The most connections that this node opens to the catalog.
    pub catalog_connections_max: usize,
    /// What this node does.
    pub roles: NodeRoles,
    /// The version and the commit of this program, as `needle --version` prints them.
    #[serde(skip)]
    pub program: String,
    /// The name that `needle cluster` shows; the host name if it is empty.
    pub name: String,
    /// How long, in milliseconds, a node may be silent before it counts as gone. Others take over
    /// its work after a quarter of this.
    pub lease_ms: u64,
    /// The size, in bytes, of the parts of objects that are kept on the local disk.
    pub cache_bytes_max: u64,
    /// How long, in milliseconds, a busy ingest node gathers requests for one write. At full load
    /// it gathers twice as long.
    pub commit_interval_ms: u64,
    /// How long, in milliseconds, records may wait for an index node before ingest nodes refuse new
    /// ones. They always accept while the waiting records fill at most three quarters of
    /// `storage.memtable_bytes_max`.
    pub backlog_age_max_ms: u64,
    /// Query nodes share a scan, an aggregation or an SQL statement of at least this many records
    /// in shards. Records that are in no shard yet are always read by the node that holds them.
    pub distributed_rows_min: u64,
}

impl Default for ClusterSettings {
    fn default() -> Self {
        ClusterSettings {
            store: String::new(),
            catalog: String::new(),
            catalog_connections_max: 8,
            roles: NodeRoles::ALL,
            program: env!("CARGO_PKG_VERSION").to_owned(),
            name: String::new(),
            lease_ms: 60_000,
            cache_bytes_max: 10 << 30,
            commit_interval_ms: 250,
            backlog_age_max_ms: 30 * 60_000,
            distributed_rows_min: 2_000_000,
        }
    }
}

impl ClusterSettings {
    /// Rejects settings that cannot work.
    pub fn check(&self) -> Result<(), String> {
        if !(100..=86_400_000).contains(&self.lease_ms) {
            return Err(format!("lease_ms is {}: set it between 100 and a day", self.lease_ms));
        }
        if !(2..=1_000).contains(&self.catalog_connections_max) {
            return Err("catalog_connections_max is out of range: set it between 2 and 1000".into());
        }
        if self.commit_interval_ms > 5_000 {
            return Err("commit_interval_ms makes exporters time out: set at most 5000".to_owned());
        }
        Ok(())
    }

    pub(super) fn lease(&self) -> Duration {
        Duration::from_millis(self.lease_ms)
    }

    /// How often the nodes add an entry to the journal, and delete garbage.
    pub(super) fn journal_interval(&self) -> Duration {
        JOURNAL_INTERVAL_MAX.min(self.lease() / 2)
    }

    pub(super) fn node_name(&self) -> String {
        if self.name.is_empty() { host_name() } else { self.name.clone() }
    }
}

/// What a node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct NodeRoles {
    /// It accepts records.
    pub ingest: bool,
    /// It flushes records to shards, and merges and deletes shards.
    pub index: bool,
    /// It answers queries.
    pub query: bool,
}

impl NodeRoles {
    /// Everything, as one machine does.
    pub const ALL: NodeRoles = NodeRoles { ingest: true, index: true, query: true };
    pub(super) const NONE: NodeRoles = NodeRoles { ingest: false, index: false, query: false };

    /// Whether the node keeps a copy of the catalog.
    pub fn reads(self) -> bool {
        self.index || self.query
    }

    fn named(&mut self) -> [(&'static str, &mut bool); 3] {
        [("ingest", &mut self.ingest), ("index", &mut self.index), ("query", &mut self.query)]
    }
}

impl fmt::Display for NodeRoles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut roles = *self;
        let names: Vec<&str> =
            roles.named().into_iter().filter(|(_, has)| **has).map(|(name, _)| name).collect();
        f.write_str(&names.join(","))
    }
}

impl From<NodeRoles> for String {
    fn from(roles: NodeRoles) -> String {
        roles.to_string()
    }
}

/// A text that names no role.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is no role: use ingest, index, query, several of them (ingest,index), or all")]
pub struct RoleError(String);

impl FromStr for NodeRoles {
    type Err = RoleError;

    fn from_str(text: &str) -> Result<NodeRoles, RoleError> {
        let mut roles = NodeRoles::NONE;
        for name in text.split(',').map(str::trim) {
            if name == "all" {
                roles = NodeRoles::ALL;
                continue;
            }
            let named = roles.named().into_iter().find(|(known, _)| *known == name);
            *named.ok_or_else(|| RoleError(name.to_owned()))?.1 = true;
        }
        Ok(roles)
    }
}

impl TryFrom<String> for NodeRoles {
    type Error = RoleError;

    fn try_from(text: String) -> Result<NodeRoles, RoleError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_are_given_by_name() {
        for (text, shown) in
            [("ingest", "ingest"), ("query, index", "index,query"), ("all", "ingest,index,query")]
        {
            assert_eq!(text.parse::<NodeRoles>().unwrap().to_string(), shown);
        }
        assert!("reader".parse::<NodeRoles>().is_err());
    }
}
