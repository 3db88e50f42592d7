//! Deletes objects that no node needs any more. One index node at a time does it, after it has
//! brought the journal up to date. An object goes when it is proven to be unused, not when it is
//! old:
//!
//! - a replaced shard, a merged run of the id index and a flushed log object: when the journal and
//!   every open node have only versions without it;
//! - a shard or a run that was never published: when its claim has ended (`drafts.rs`);
//! - a log object that was never listed: when its node has said that it refused it (`unlisted.rs`).

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::executor::block_on;
use object_store::path::Path;

use super::drafts::CLAIM;
use super::log::log_object;
use super::log::unlisted::{self, UnlistedObject};
use super::objects::deletion::{delete_all, delete_some};
use super::postgres::claims::HeldClaim;
use super::postgres::database::CALL_TIMEOUT;
use super::postgres::row::unsigned;
use super::{Node, flush_note};
use crate::catalog::{Catalog as _, CatalogError};
use crate::compaction::{Claimed, FlushError, MergeMode};
use crate::metrics::Step;
use crate::ownership::{is_in_nested_place, shard_name};
use crate::store::StoreInner;
use crate::store::maintenance::MaintenanceRound;
use crate::store::mode::Mode as _;

/// Objects of one kind that are deleted in one step.
const AT_ONCE: i64 = 5_000;
/// How often in a lease the log objects are listed.
const LISTINGS_PER_LEASE: u32 = 4;

impl Node {
    /// Deletes garbage until the store closes. With a thread of its own, a deletion that hangs
    /// delays no merge.
    pub(super) fn run_garbage_loop(&self, store: &StoreInner) {
        // The commit that is in the journal and has left no garbage: no round is needed then.
        let (mut tidy_at, mut listed_at) = (None, None::<Instant>);
        let mut claim = None;
        while !store.is_closing() {
            let head = self.catalog.database.recent_head(CALL_TIMEOUT).filter(|head| !head.is_lost);
            let commit = head.map(|head| head.commit);
            let is_tidy = commit.is_some() && tidy_at == commit;
            let interval = self.settings.lease() / LISTINGS_PER_LEASE;
            let is_listing_due = listed_at.is_none_or(|last| last.elapsed() >= interval);
            let round = &mut MaintenanceRound::new(store, MergeMode::Background);
            let taking = || self.hold_garbage_claim(&mut claim);
            if (!is_tidy || is_listing_due) && round.step(Step::Lease, taking) == Some(true) {
                round.step(Step::Garbage, || self.find_lost_drafts());
                let has_none = |round: &mut MaintenanceRound<'_>| {
                    round.step(Step::Garbage, || self.has_garbage()) == Some(false)
                };
                let was_tidy = is_tidy && has_none(round);
                let has_journal = was_tidy || self.delete_unused(round);
                tidy_at =
                    commit.filter(|_| was_tidy || (round.failure.is_none() && has_none(round)));
                if has_journal && is_listing_due {
                    listed_at = Some(Instant::now());
                    self.settle_unlisted(round);
                }
                if !has_journal {
                    // Another node may reach the object store.
                    claim = None;
                    self.end_claims();
                }
            }
            store.closed_within(self.settings.journal_interval());
        }
    }

    /// Renews or takes the claim. Returns whether this node has it.
    fn hold_garbage_claim(&self, held: &mut Option<Arc<HeldClaim>>) -> Result<bool, CatalogError> {
        if !held.as_deref().map_or(Ok(false), HeldClaim::renew)? {
            *held = None;
            if let Claimed::Won(claim) = self.catalog.claim(&[CLAIM], self.work_term())? {
                *held = Some(claim);
            }
        }
        Ok(held.is_some())
    }

    /// Lists or deletes the log objects that the catalog lacks.
    fn settle_unlisted(&self, round: &mut MaintenanceRound<'_>) {
        let store = round.store;
        let finding = || unlisted::find(&self.objects, &self.catalog);
        let Some(unlisted) = round.step(Step::UnlistedLog, finding) else { return };
        let mut abandoned = unlisted.clone();
        abandoned.retain(|object| {
            !object.is_garbage && object.silent_for.is_none_or(|time| self.is_long_silence(time))
        });
        if round.step(Step::UnlistedLog, || self.adopt(&abandoned)).is_some() {
            let (window, lease) =
                (Duration::from_millis(store.settings.dedup_window_ms), self.settings.lease());
            round.step(Step::Garbage, || self.catalog.forget_requests(window, lease, &unlisted));
        }
        let refused = unlisted.iter().filter(|object| object.is_garbage).map(UnlistedObject::path);
        round.step(Step::Garbage, || delete_all(&self.objects, refused.collect()));
    }

    /// Brings the journal up to date, and then deletes what the catalog no longer needs. Returns
    /// false if the journal has failed.
    fn delete_unused(&self, round: &mut MaintenanceRound<'_>) -> bool {
        let store = round.store;
        let drafts = round.step(Step::Garbage, || self.abandoned_drafts());
        let Some((version, trimmed)) = round.step(Step::Journal, || self.journal.write_and_trim())
        else {
            return false;
        };
        round.step(Step::Garbage, || trimmed);
        if let Some(horizon) = round.step(Step::Garbage, || self.horizon(version)) {
            round.step(Step::Garbage, || self.delete_log_objects(horizon));
            round.step(Step::Garbage, || self.delete_shards(horizon));
            round.step(Step::Garbage, || self.delete_runs(store, horizon));
        }
        round.step(Step::Garbage, || self.delete_drafts(&drafts.unwrap_or_default()));
        round.step(Step::Garbage, || self.forget_history(version));
        true
    }

    /// Whether the catalog lists something that has to be deleted, now or later.
    fn has_garbage(&self) -> Result<bool, CatalogError> {
        let any = "select exists (select from shards where removed is not null)
            or exists (select from log_objects where flushed is not null)
            or exists (select from id_runs where removed is not null)
            or exists (select from drafts where deleted < now() - $1 * interval '1 second'
                or deleted is null and not exists (select from claims where claim = drafts.claim))
            or exists (select from claims where until < now())
            or exists (select from nodes where closed < now() - $1 * interval '1 second'
                or closed is not null and session in (select session from claims))";
        let seconds = self.late_write_time().as_secs_f64();
        self.catalog.transaction(async |c| Ok(c.one(any, &[&seconds]).await?.get(0)))
    }

    /// Objects that were removed up to this version are needed by nobody.
    fn horizon(&self, journalled: u64) -> Result<i64, CatalogError> {
        let oldest =
            "select least($1, coalesce(min(reads_from), 0)) from nodes where closed is null";
        let journalled = journalled as i64;
        self.catalog.transaction(async |c| Ok(c.one(oldest, &[&journalled]).await?.get(0)))
    }

    fn delete_shards(&self, horizon: i64) -> Result<(), FlushError> {
        let replaced = "select path from shards where removed <= $1 order by removed desc limit $2";
        let rows =
            self.catalog.transaction(async |c| c.query(replaced, &[&horizon, &AT_ONCE]).await)?;
        let mut paths: Vec<&str> = rows.iter().map(|row| row.get(0)).collect();
        let mut own = Vec::new();
        for path in &paths {
            // A repair of catalog format 1 may have listed the shard of a backup in a subfolder.
            if shard_name(path).is_some() || !block_on(is_in_nested_place(&self.objects, path))? {
                own.push(Path::from(*path));
            }
        }
        let (left, deleted) = delete_some(&self.objects, own);
        paths.retain(|path| !left.contains(&Path::from(*path)));
        if !paths.is_empty() {
            self.catalog.forget_replaced(&paths)?;
        }
        Ok(deleted?)
    }

    fn delete_log_objects(&self, horizon: i64) -> Result<(), FlushError> {
        // All of a flush together, because the note of an older node goes with them.
        let flushed = "select version, session, number, claim from log_objects
            where flushed in (select flushed from log_objects where flushed <= $1 limit $2)";
        let rows =
            self.catalog.transaction(async |c| c.query(flushed, &[&horizon, &AT_ONCE]).await)?;
        if rows.is_empty() {
            return Ok(());
        }
        let paths = rows.iter().map(|row| log_object::path(unsigned(row, 1), unsigned(row, 2)));
        delete_all(&self.objects, paths.collect())?;
        let claims = rows.iter().filter_map(|row| row.get::<_, Option<i64>>(3));
        let claims: HashSet<u64> = claims.map(|claim| claim as u64).collect();
        delete_all(&self.objects, claims.into_iter().map(flush_note::path).collect())?;
        let versions: Vec<i64> = rows.iter().map(|row| row.get(0)).collect();
        let forgetting = "with gone as (
                delete from log_objects where version = any($1) returning flushed)
            update head set forgotten = greatest(forgotten, (select max(flushed) from gone))";
        self.catalog.in_known_history(async |c| c.query(forgetting, &[&versions]).await)?;
        Ok(())
    }

    fn delete_runs(&self, store: &StoreInner, horizon: i64) -> Result<(), String> {
        let merged = "select run, pieces from id_runs where removed <= $1 limit $2";
        let forgetting = "with gone as (delete from id_runs where run = $1 returning removed)
            update head set forgotten = greatest(forgotten, (select max(removed) from gone))";
        let rows = self.catalog.transaction(async |c| c.query(merged, &[&horizon, &AT_ONCE]).await);
        for row in rows.map_err(|error| error.to_string())? {
            let (run, pieces): (i64, i32) = (row.get(0), row.get(1));
            let deleted = store.shard_writer.id_index.delete_run(run as u64, pieces as u32);
            deleted.map_err(|error| error.to_string())?;
            let forgotten =
                self.catalog.in_known_history(async |c| c.query(forgetting, &[&run]).await);
            forgotten.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// Deletes the stamps that neither the journal nor an open node can ask for.
    fn forget_history(&self, journalled: u64) -> Result<(), CatalogError> {
        let forgetting = "with kept as (
                select least($1, (select version from history where created >
                    (select min(renewed) from nodes where closed is null) - interval '1 hour'
                    order by version limit 1)) as first),
            gone as (delete from history where version < (select first from kept))
            update head set history_from = first from kept where first > history_from and not lost";
        let journalled = journalled as i64;
        self.catalog.transaction(async |c| c.query(forgetting, &[&journalled]).await.map(drop))
    }
}
