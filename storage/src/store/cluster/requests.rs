//! Lets any node ask the index nodes to flush or to merge now, and wait for it.

use std::time::{Duration, Instant};

use super::Node;
use super::postgres::catalog::LOST;
use super::postgres::database::CallError;
use crate::catalog::CatalogError;
use crate::store::StoreInner;

/// How often a caller looks whether the index nodes are done.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a caller waits while there is no index node: one may be restarting.
const NO_INDEX_NODE_WAIT: Duration = Duration::from_secs(10);

impl Node {
    /// Has all records flushed that are accepted by now.
    pub(super) fn request_flush(&self, store: &StoreInner) -> Result<(), String> {
        let asking =
            "update head set version = version + 1, flush_to = version + 1 returning version";
        let outcome = "select null::text where not exists
            (select from log_objects where flushed is null and version <= $1)";
        self.request(store, asking, outcome)
    }

    /// Has shards merged and purged until nothing is left to do.
    pub(super) fn request_merge(&self, store: &StoreInner) -> Result<(), String> {
        let asking =
            "update head set version = version + 1, merge_wanted = version + 1 returning version";
        self.request(store, asking, "select merge_failure from head where merge_done >= $1")
    }

    /// Tells the callers up to this version that nothing is left to merge, or what has failed.
    pub(super) fn merge_done(
        &self,
        version: u64,
        failure: Option<&str>,
    ) -> Result<(), CatalogError> {
        let done = "update head set version = version + 1, merge_done = $1, merge_failure = $2
            where merge_done < $1";
        let (version, failure) = (version as i64, failure.map(|text| text.replace('\0', "")));
        self.catalog.transaction(async |c| c.query(done, &[&version, &failure]).await.map(drop))
    }

    /// `outcome` has a row when the work has ended, with its failure or with null.
    fn request(
        &self,
        store: &StoreInner,
        asking: &'static str,
        outcome: &'static str,
    ) -> Result<(), String> {
        let others = "select lost, exists (select from nodes
            where closed is null and alive_until > now() and roles like '%index%') from head";
        let version =
            self.catalog.transaction(async |connection| connection.one(asking, &[]).await);
        let version: i64 = version.map_err(|error| error.to_string())?.get(0);
        store.flush_wakeup.notify();
        let mut index_node_seen = Instant::now();
        while !store.is_closing() {
            let state = self.catalog.transaction(async |connection| {
                let outcome = connection.query(outcome, &[&version]).await?;
                let others = connection.one(others, &[]).await?;
                if others.get(0) {
                    return Err(CallError::Refused(LOST.to_owned()));
                }
                Ok((outcome.first().map(|row| row.get::<_, Option<String>>(0)), others.get(1)))
            });
            match state.map_err(|error| error.to_string())? {
                (Some(failure), _) => return failure.map_or(Ok(()), Err),
                (None, true) => index_node_seen = Instant::now(),
                (None, false) if index_node_seen.elapsed() > NO_INDEX_NODE_WAIT => {
                    return Err("no node writes shards: start one with --role index".to_owned());
                }
                (None, false) => {}
            }
            store.closed_within(POLL_INTERVAL);
        }
        Err("the server is shutting down".to_owned())
    }
}
