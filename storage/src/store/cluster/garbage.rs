//! Deletes objects that no node needs any more. One index node at a time does it. An object goes
//! when it is proven to be unused, not when it is old:
//!
//! - a replaced shard, a merged run of the id index and a flushed log object: when every open node
//!   reads only versions that do not have it;
//! - an object that was never published: when the session that wrote it is closed, because a closed
//!   session cannot publish. A while later, because its process may still finish a write.

use std::collections::HashSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::executor::block_on;
use futures::stream::StreamExt as _;

use object_store::path::Path;

use super::catalog::unsigned;
use super::lineage::Marker;
use super::{Node, flush_note, log_object};
use crate::catalog::CatalogError;
use crate::compaction::FlushError;
use crate::layout::ID_INDEX_DIR;
use crate::store::StoreInner;

/// The name of the lease for maintenance.
const LEASE: &str = "maintenance with journal";
/// Objects that are deleted in one step.
const AT_ONCE: i64 = 1_000;
/// How many leases after its end a session is cleaned up.
const LEASES_UNTIL_CLEANED: u32 = 10;

impl Node {
    /// Prepares a round of maintenance. Returns whether this node may do it: it is an index node,
    /// and no other has begun.
    pub(crate) fn begin_maintenance(&self, store: &StoreInner) -> Result<bool, FlushError> {
        if !self.settings.roles.index || !self.catalog.lease(LEASE, self.settings.lease())? {
            return Ok(false);
        }
        self.catch_up(store);
        self.mark_version()?;
        self.delete_unread(store)?;
        self.delete_drafts(0)?;
        self.delete_unpublished()?;
        self.forget_requests(store.settings.dedup_window_ms)?;
        Ok(true)
    }

    /// Notes in the object store which version the catalog has reached.
    fn mark_version(&self) -> Result<(), FlushError> {
        let (current, _) = self.catalog.marker()?;
        if current.version > self.marked_version.load(Ordering::Relaxed) {
            block_on(current.write(&self.objects))?;
            for marker in block_on(Marker::list(&self.objects))? {
                if (1..current.version).contains(&marker.version) {
                    self.delete(&marker.path())?;
                }
            }
            self.marked_version.store(current.version, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Deletes objects that no open node reads.
    fn delete_unread(&self, store: &StoreInner) -> Result<(), FlushError> {
        let (shards, log_objects, claims, runs) = self.catalog.transaction(async |connection| {
            let horizon = "select coalesce(min(reads_from), 0) from nodes where closed is null";
            let horizon: i64 = connection.one(horizon, &[]).await?.get(0);
            let shards = "select path from shards where removed <= $1 limit $2";
            let shards = connection.query(shards, &[&horizon, &AT_ONCE]).await?;
            // All of a flush together, because its note goes with them.
            let log_objects = "select version, session, number, coalesce(claim, 0) from log_objects
                where flushed in (select flushed from log_objects where flushed <= $1 limit $2)";
            let log_objects = connection.query(log_objects, &[&horizon, &AT_ONCE]).await?;
            let runs = "select run, pieces from id_runs where removed <= $1 limit $2";
            let runs = connection.query(runs, &[&horizon, &AT_ONCE]).await?;
            let shards: Vec<String> = shards.iter().map(|row| row.get(0)).collect();
            let claims: HashSet<u64> = log_objects.iter().map(|row| unsigned(row, 3)).collect();
            let log_objects: Vec<(i64, Path)> = log_objects
                .iter()
                .map(|row| (row.get(0), log_object::path(unsigned(row, 1), unsigned(row, 2))))
                .collect();
            let runs: Vec<(u64, u32)> =
                runs.iter().map(|row| (unsigned(row, 0), row.get::<_, i32>(1) as u32)).collect();
            Ok((shards, log_objects, claims, runs))
        })?;
        if !shards.is_empty() {
            store.shard_writer.collect(&shards.iter().map(String::as_str).collect::<Vec<_>>())?;
        }
        self.delete_all(log_objects.iter().map(|(_, path)| path.clone()).collect())?;
        self.delete_all(claims.into_iter().map(flush_note::path).collect())?;
        for (run, pieces) in &runs {
            if let Err(error) = store.shard_writer.id_index.delete_run(*run, *pieces) {
                tracing::warn!(%error, "a merged run of the id index cannot be deleted yet");
                return Ok(());
            }
        }
        let versions: Vec<i64> = log_objects.iter().map(|(version, _)| *version).collect();
        let runs: Vec<i64> = runs.iter().map(|(run, _)| *run as i64).collect();
        if versions.is_empty() && runs.is_empty() {
            return Ok(());
        }
        let forgotten = self.catalog.transaction(async |connection| {
            let forgetting = "with objects as (
                    delete from log_objects where version = any($1) returning flushed),
                runs as (delete from id_runs where run = any($2) returning removed)
                update head set forgotten = greatest(forgotten,
                    (select coalesce(max(flushed), 0) from objects),
                    (select coalesce(max(removed), 0) from runs))";
            connection.query(forgetting, &[&versions, &runs]).await.map(drop)
        });
        Ok(forgotten?)
    }

    /// Deletes what closed sessions wrote and did not publish, and then the sessions.
    fn delete_unpublished(&self) -> Result<(), FlushError> {
        let seconds = (self.settings.lease() * LEASES_UNTIL_CLEANED).as_secs_f64();
        let closed: Vec<i64> = self.catalog.transaction(async |connection| {
            let closed =
                "select session from nodes where closed < now() - $1 * interval '1 second'";
            let rows = connection.query(closed, &[&seconds]).await?;
            Ok(rows.iter().map(|row| row.get(0)).collect())
        })?;
        for session in closed {
            self.delete_drafts(session)?;
            let listed: HashSet<Path> = self.catalog.transaction(async |connection| {
                let listed = "select number from log_objects where session = $1";
                let listed = connection.query(listed, &[&session]).await?;
                Ok(listed
                    .iter()
                    .map(|row| log_object::path(session as u64, unsigned(row, 0)))
                    .collect())
            })?;
            let folder = log_object::folder(session as u64);
            for object in block_on(self.objects.list(Some(&folder)).collect::<Vec<_>>()) {
                let path = object?.location;
                if !listed.contains(&path) {
                    self.delete(&path)?;
                }
            }
            self.catalog.transaction(async |connection| {
                connection.query("delete from claims where session = $1", &[&session]).await?;
                connection
                    .query("delete from nodes where session = $1", &[&session])
                    .await
                    .map(drop)
            })?;
        }
        Ok(())
    }

    /// Deletes the objects that a session began and will not publish.
    fn delete_drafts(&self, session: i64) -> Result<(), FlushError> {
        let mut drafts: Vec<String> = self.catalog.transaction(async |connection| {
            let drafts = "select path from drafts where session = $1";
            Ok(connection.query(drafts, &[&session]).await?.iter().map(|row| row.get(0)).collect())
        })?;
        // A note says that its shards exist, so it goes first.
        drafts.sort_by_key(|path| !path.starts_with(flush_note::folder().as_ref()));
        for draft in &drafts {
            if draft.starts_with(ID_INDEX_DIR) {
                let runs = self.objects.list(Some(&Path::from(ID_INDEX_DIR)));
                for object in block_on(runs.collect::<Vec<_>>()) {
                    let path = object?.location;
                    if path.as_ref().starts_with(draft) {
                        self.delete(&path)?;
                    }
                }
            } else {
                self.delete(&Path::from(draft.as_str()))?;
            }
            let forgetting = "delete from drafts where path = $1";
            self.catalog
                .transaction(async |connection| connection.query(forgetting, &[draft]).await)?;
        }
        Ok(())
    }

    /// Forgets requests that arrived before the deduplication window.
    fn forget_requests(&self, window_ms: u64) -> Result<(), CatalogError> {
        let seconds = Duration::from_millis(window_ms).as_secs_f64();
        self.catalog.transaction(async |connection| {
            let forgetting = "delete from seen where digest = any(array(
                select digest from seen where arrived < now() - $1 * interval '1 second'
                order by arrived limit 10000)) returning 1";
            while connection.query(forgetting, &[&seconds]).await?.len() == 10_000 {}
            Ok(())
        })
    }

    /// Deletes an object, if it is there.
    fn delete(&self, path: &Path) -> Result<(), FlushError> {
        self.delete_all(vec![path.clone()])
    }

    /// Deletes objects, with one request where the object store allows it.
    fn delete_all(&self, paths: Vec<Path>) -> Result<(), FlushError> {
        if paths.is_empty() {
            return Ok(());
        }
        let deleting = self.objects.delete_stream(futures::stream::iter(paths).map(Ok).boxed());
        block_on(deleting.collect::<Vec<_>>()).into_iter().try_for_each(|deleted| match deleted {
            Ok(_) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        })
    }
}
