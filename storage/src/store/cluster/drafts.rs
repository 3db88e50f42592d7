//! Deletes the objects of work that has failed: the drafts whose claims have ended.
//!
//! A failover may lose a draft together with the node that knew of it. So on another server the
//! nodes *sweep*: they list the object store, and add a draft for each unknown object whose number
//! is higher than those of all claims that the earlier server had seen end.

use std::collections::HashSet;
use std::time::Duration;

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;

use super::install::SWEEPS;
use super::journal::database_name;
use super::objects::deletion::delete_all;
use super::postgres::catalog::NEXT_VERSION;
use super::postgres::shards::PAGE_ROWS;
use super::{Node, flush_note};
use crate::catalog::CatalogError;
use crate::compaction::FlushError;
use crate::id_index::run_file;
use crate::layout::ID_INDEX_DIR;
use crate::ownership::shard_name;

/// The name that the node claims which deletes objects.
pub(super) const CLAIM: &str = "garbage";
/// A suspended process may finish a write so many leases after its claim has ended.
const LATE_WRITE_LEASES: u32 = 10;

/// An expression that names the running server of the catalog.
macro_rules! server_name {
    () => {
        concat!(database_name!(), " || ' ' || extract(epoch from pg_postmaster_start_time())")
    };
}

/// Whether an object that no table names may have records.
pub(super) const HAS_UNLISTED_OBJECTS: &str = concat!(
    "select sweeps_left >= $1 or server is distinct from ",
    server_name!(),
    " or exists (select from drafts where deleted is null
        and not exists (select from claims where claim = drafts.claim)) from recovery"
);

impl Node {
    pub(super) fn late_write_time(&self) -> Duration {
        self.settings.lease() * LATE_WRITE_LEASES
    }

    /// Ends the claims and forgets the sessions that are over. Returns the drafts to delete. The
    /// version rises if there are any: with the next entry of the journal, no other primary can
    /// publish them any more.
    pub(super) fn abandoned_drafts(&self) -> Result<Vec<String>, CatalogError> {
        let seconds = self.late_write_time().as_secs_f64();
        let ending = "with ended as (
                delete from nodes where closed < now() - $1 * interval '1 second')
            delete from claims where claim = any(array(select claim from claims
                where until < now() or session <> 0 and session not in
                    (select session from nodes where closed is null)
                for update skip locked))";
        // A repair may have listed the object, or only the answer to a publication was lost.
        let listed = "delete from drafts where exists (select from shards where path = drafts.path)
            or path in (select $1 || to_char(run, '/FM99999999990000000000') from id_runs)";
        // One statement, so that it does not miss a publication that has ended its claim.
        let abandoned = "select path from drafts
            where coalesce(deleted < now() - $1 * interval '1 second', true)
                and not exists (select from claims where claim = drafts.claim)
                and not exists (select from shards where path = drafts.path)
                and path not in
                    (select $2 || to_char(run, '/FM99999999990000000000') from id_runs)";
        self.catalog.transaction(async |connection| {
            connection.query(ending, &[&seconds]).await?;
            connection.query(listed, &[&ID_INDEX_DIR]).await?;
            let rows = connection.query(abandoned, &[&seconds, &ID_INDEX_DIR]).await?;
            if !rows.is_empty() {
                connection.run(NEXT_VERSION).await?;
            }
            Ok(rows.iter().map(|row| row.get(0)).collect())
        })
    }

    /// Deletes the objects of drafts. A draft is forgotten after its second deletion.
    pub(super) fn delete_drafts(&self, drafts: &[String]) -> Result<(), FlushError> {
        if drafts.is_empty() {
            return Ok(());
        }
        let is_own = |path: &Path| {
            shard_name(path.as_ref()).is_some() || flush_note::claim_of(path).is_some()
        };
        let paths = drafts.iter().map(|draft| Path::from(draft.as_str())).filter(is_own);
        delete_all(&self.objects, paths.chain(self.run_objects(drafts)?).collect())?;
        let noting = "with forgotten as (
                delete from drafts where path = any($1) and deleted is not null)
            update drafts set deleted = now() where path = any($1) and deleted is null";
        Ok(self.catalog.transaction(async |it| it.query(noting, &[&drafts]).await.map(drop))?)
    }

    /// The objects of the runs among these drafts.
    fn run_objects(&self, drafts: &[String]) -> Result<Vec<Path>, FlushError> {
        let runs: HashSet<u64> = drafts.iter().filter_map(|draft| run_of_draft(draft)).collect();
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        let mut paths = self.list_paths(Some(&Path::from(ID_INDEX_DIR)))?;
        paths.retain(|path| run_of(path.as_ref()).is_some_and(|run| runs.contains(&run)));
        Ok(paths)
    }

    fn list_paths(&self, prefix: Option<&Path>) -> object_store::Result<Vec<Path>> {
        block_on(self.objects.list(prefix).map_ok(|object| object.location).try_collect())
    }

    /// Raises the settled number, or sweeps if that is due.
    pub(super) fn find_lost_drafts(&self) -> Result<(), FlushError> {
        let moving = concat!(
            "update recovery set server = running.name, sweep_due = now(),
                sweeps_left = case when server is null then sweeps_left else $1 end
            from (select ",
            server_name!(),
            " as name) as running where server is distinct from running.name"
        );
        let settling = "update recovery set settled_number = settled.number from (select least(
                (select issued from counters where name = 'numbers'),
                (select min(claim) - 1 from drafts where deleted is null),
                (select min(claim) - 1 from claims where session <> 0
                    and claim not in (select claim from claimed where name = $1))) as number)
                as settled
            where sweeps_left = 0 and settled_number < settled.number";
        let due = "select settled_number, server from recovery, head
            where sweeps_left > 0 and sweep_due <= now() and not lost";
        let due = self.catalog.transaction(async |connection| {
            connection.query(moving, &[&SWEEPS]).await?;
            connection.query(settling, &[&CLAIM]).await?;
            connection.query(due, &[]).await
        })?;
        due.first().map_or(Ok(()), |row| self.sweep(row.get::<_, i64>(0) as u64, row.get(1)))
    }

    fn sweep(&self, settled_number: u64, server: &str) -> Result<(), FlushError> {
        let mut drafts = Vec::new();
        for path in self.list_paths(None)? {
            match (shard_name(path.as_ref()), run_of(path.as_ref())) {
                (Some(name), _) if name.last.0 > settled_number => drafts.push(path.into()),
                (_, Some(run)) if run > settled_number => {
                    drafts.push(format!("{ID_INDEX_DIR}/{run:010}"));
                }
                _ => {}
            }
        }
        // Those that are listed or have a claim stay (`abandoned_drafts`).
        let adding = "insert into drafts select path, 0 from unnest($1) as stored (path)
            where not exists (select from shards where path = stored.path) on conflict do nothing";
        for page in drafts.chunks(PAGE_ROWS) {
            self.catalog
                .transaction(async |connection| connection.query(adding, &[&page]).await)?;
        }
        let noting = "update recovery set sweeps_left = sweeps_left - 1,
            sweep_due = now() + $1 * interval '1 second' where sweeps_left > 0 and server = $2";
        let seconds = self.late_write_time().as_secs_f64();
        self.catalog.transaction(async |it| it.query(noting, &[&seconds, &server]).await)?;
        Ok(())
    }
}

/// The run of the id index that an object belongs to.
pub(crate) fn run_of(path: &str) -> Option<u64> {
    run_file(&Path::from(ID_INDEX_DIR), path).map(|(run, _)| run)
}

/// The run that a draft stands for. It names one of its objects, or what all their names begin
/// with.
fn run_of_draft(draft: &str) -> Option<u64> {
    run_of(draft).or_else(|| draft.strip_prefix(ID_INDEX_DIR)?.strip_prefix('/')?.parse().ok())
}
