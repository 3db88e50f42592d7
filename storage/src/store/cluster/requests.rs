//! Lets any node ask the index nodes to flush or to merge now, and wait for it.

use std::time::{Duration, Instant};

use super::Node;
use crate::catalog::CatalogError;
use crate::store::StoreInner;

/// How often a caller looks whether the index nodes are done.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a caller waits while there is no index node: one may be restarting.
const NO_INDEX_NODE_WAIT: Duration = Duration::from_secs(10);

impl Node {
    /// Has all records flushed that are accepted by now.
    pub(crate) fn flush_all(&self, store: &StoreInner) -> Result<(), String> {
        let asking =
            "update head set version = version + 1, flush_to = version + 1 returning version";
        let is_done =
            "select not exists (select from log_objects where flushed is null and version <= $1)";
        self.request(store, asking, is_done)
    }

    /// Has shards merged and purged until nothing is left to do.
    pub(crate) fn merge_all(&self, store: &StoreInner) -> Result<(), String> {
        let asking =
            "update head set version = version + 1, merge_wanted = version + 1 returning version";
        self.request(store, asking, "select merge_done >= $1 from head")
    }

    /// The version at which a caller asked to merge all shards, if it still waits.
    pub(crate) fn merge_wanted(&self) -> Option<u64> {
        *self.follower.merge_wanted.lock()
    }

    /// Tells the callers up to this version that nothing is left to merge.
    pub(crate) fn merge_done(&self, version: u64) -> Result<(), CatalogError> {
        let done = "update head set version = version + 1, merge_done = greatest(merge_done, $1)";
        self.catalog.transaction(async |connection| {
            connection.query(done, &[&(version as i64)]).await.map(drop)
        })
    }

    fn request(
        &self,
        store: &StoreInner,
        asking: &'static str,
        is_done: &'static str,
    ) -> Result<(), String> {
        let has_index_node = "select exists (select from nodes
            where closed is null and alive_until > now() and roles like '%index%')";
        let version =
            self.catalog.transaction(async |connection| connection.one(asking, &[]).await);
        let version: i64 = version.map_err(|error| error.to_string())?.get(0);
        store.flush_wakeup.notify();
        let mut index_node_seen = Instant::now();
        while !store.is_closing() {
            let state = self.catalog.transaction(async |connection| {
                let is_done = connection.one(is_done, &[&version]).await?.get(0);
                Ok((is_done, connection.one(has_index_node, &[]).await?.get(0)))
            });
            match state.map_err(|error| error.to_string())? {
                (true, _) => return Ok(()),
                (false, true) => index_node_seen = Instant::now(),
                (false, false) if index_node_seen.elapsed() > NO_INDEX_NODE_WAIT => {
                    return Err("no node writes shards: start one with --role index".to_owned());
                }
                (false, false) => {}
            }
            store.closed_within(POLL_INTERVAL);
        }
        Err("the server is shutting down".to_owned())
    }
}
