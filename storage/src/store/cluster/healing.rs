//! Keeps the journal current, and repairs a catalog that has lost commits without a person.
//!
//! One process at a time repairs, with a claim. It begins when the journal has been silent
//! (`journal/rival.rs`), so it stops no nodes that run on another database.

use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use super::Node;
use super::admin::ClusterAdmin;
use super::journal::JournalError;
use super::postgres::claims::{HeldClaim, Term};
use super::postgres::database::CALL_TIMEOUT;
use super::postgres::history::RIVAL_ENTRIES;
use super::rebuild::Rebuild;
use crate::compaction::Claimed;
use crate::metrics::Step;
use crate::ownership::Place;
use crate::store::StoreInner;
use crate::store::open::{OpenError, refuse_unfinished_copy};

const CLAIM: &str = "repair";
/// The claim of a process that has died during its repair ends after this time.
const CLAIM_PERIOD: Duration = Duration::from_secs(6);
/// How often a process looks whether the journal needs an entry, or whether it may repair.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Other nodes wait so much longer than index nodes, which have the memory for a large catalog.
const INDEX_NODES_FIRST: Duration = Duration::from_secs(2);
/// How long the last entry of the journal may delay the stop of a node.
const LAST_ENTRY_TIMEOUT: Duration = Duration::from_secs(1);

const NO_JOURNAL: &str =
    "the journal is missing or damaged: run `needle repair`, which reads every shard";
const COPY_WAITS: &str = "the catalog was moved or copied to this database: the node starts when \
    no node of the other database has written to the object store for some seconds";

/// Why a node believes that its catalog is the one of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// It has had a session, and its address has led it here since.
    Member,
    /// It was started on this database, which may be a copy. Once it has seen the nodes of another
    /// one, it does not take their outage for their end.
    Starting,
}

impl Node {
    /// Adds an entry to the journal when no node has done so for a while, and repairs the catalog,
    /// until the store closes.
    pub(super) fn run_journal_loop(&self, store: &StoreInner) {
        let interval = self.settings.journal_interval();
        let due_after = if self.settings.roles.index { interval } else { interval * 5 / 4 };
        let mut reported = None;
        let mut compared_at = None::<Instant>;
        while !store.is_closing() {
            // A node may add no entry for long, and may have started while its store was away.
            let is_comparison_due = self.journal.refusal().is_some()
                || compared_at.is_none_or(|time| time.elapsed() >= self.settings.lease());
            let outcome = match self.catalog.database.recent_head(CALL_TIMEOUT) {
                Some(head) if head.is_lost => self.admin.heal(Standing::Member),
                Some(head) if head.journal_age >= due_after => {
                    self.journal.beat().map_err(OpenError::from)
                }
                Some(_) if is_comparison_due => {
                    let compared = self.journal.require_not_behind();
                    compared_at = compared.is_ok().then(Instant::now);
                    compared.map_err(OpenError::from)
                }
                _ => Ok(()),
            };
            let reason = outcome.err().map(|error| error.to_string());
            if let Some(reason) = &reason {
                store.metrics.count_failure(Step::Journal);
                if reported.as_ref() != Some(reason) {
                    tracing::warn!(%reason, "the journal is not current; the node retries");
                }
            }
            let pause = if reason.is_some() { interval / 2 } else { Duration::ZERO };
            store.closed_within(pause.max(POLL_INTERVAL));
            reported = reason;
        }
    }

    /// Brings the journal up to date at a stop, so that every earlier copy of the store is behind.
    pub(super) fn write_last_entry(&self) {
        let journal = self.journal.clone();
        let (sender, written) = mpsc::channel();
        // During an outage the thread ends with the process. An entry is written in one step.
        let writer =
            std::thread::Builder::new().spawn(move || sender.send(journal.write().is_ok()));
        if writer.is_err() || written.recv_timeout(LAST_ENTRY_TIMEOUT) != Ok(true) {
            tracing::info!("the journal lacks the last changes until a node adds them");
        }
    }
}

impl ClusterAdmin {
    /// Rebuilds a catalog that has lost commits, if the journal has been silent for long enough.
    /// An error says why the catalog stays stopped.
    pub(super) fn heal(&self, standing: Standing) -> Result<(), OpenError> {
        refuse_unfinished_copy(&self.objects, &Place::of_address(&self.settings.store))?;
        self.journal.require_not_behind()?;
        if self.silent_entry(standing)?.is_none() {
            return Ok(());
        }
        let healed = self.with_repair_claim(|| {
            // Another process may have repaired it, or have begun to.
            let entry = self.catalog_loss()?.map(|_| self.silent_entry(standing)).transpose()?;
            let Some(entry) = entry.flatten() else { return Ok(()) };
            // Before the fence, which a repair by a person would have to wait for.
            self.last_whole_state()?.ok_or_else(|| OpenError::Catalog(NO_JOURNAL.to_owned()))?;
            let (mut rebuild, known) = Rebuild::begin(self, false, entry)?;
            let known = known.ok_or_else(|| OpenError::Catalog(NO_JOURNAL.to_owned()))?;
            let mut new = rebuild.plan(known)?;
            if !rebuild.finish(&mut new)? {
                rebuild.losses.push("objects are missing: run `needle check`".to_owned());
            }
            rebuild.steps.iter().for_each(|step| tracing::warn!("this node has {step}"));
            rebuild.losses.iter().for_each(|loss| tracing::error!("the repair has lost {loss}"));
            Ok(())
        });
        healed.map(drop)
    }

    /// The number of the newest entry if a node may take the journal over; none if it has to wait.
    fn silent_entry(&self, standing: Standing) -> Result<Option<Option<u64>>, JournalError> {
        let watch = self.journal.watch()?;
        let patience = if self.settings.roles.index { Duration::ZERO } else { INDEX_NODES_FIRST };
        let is_silent = watch.over_for.is_some_and(|time| time >= patience);
        if watch.has_seen_rival() && (standing == Standing::Starting || watch.over_for.is_none()) {
            return Err(JournalError::Rival);
        }
        Ok(is_silent.then_some(watch.newest))
    }

    /// Lets a starting node go on if no other database is in use. It repairs the catalog if needed.
    pub(super) fn take_over(&self) -> Result<(), OpenError> {
        let waiting = |error: &dyn std::fmt::Display| OpenError::Unavailable(error.to_string());
        if self.catalog.head(CALL_TIMEOUT).map_err(OpenError::of_joining)?.is_lost {
            return self.heal(Standing::Starting).map_err(|error| waiting(&error));
        }
        // A node may start during an outage of the object store.
        if !self.journal.is_of_other_database().unwrap_or(false) {
            return Ok(());
        }
        match self.silent_entry(Standing::Starting).map_err(|error| waiting(&error))? {
            Some(_) => self.journal.beat().map_err(|error| waiting(&error)),
            None => Err(waiting(&COPY_WAITS)),
        }
    }

    /// Waits until this catalog may use the journal. Returns the number of the newest entry if it
    /// has had to wait for a silence. Fails if nodes of another database are running.
    pub(crate) fn wait_for_silence(&self) -> Result<Option<u64>, OpenError> {
        let mut first_count = None;
        while self.catalog_loss()?.is_some() || self.is_copy()? {
            let watch = self.journal.watch()?;
            if watch.over_for.is_some() {
                return Ok(watch.newest);
            }
            if watch.rival_entries
                >= *first_count.get_or_insert(watch.rival_entries) + RIVAL_ENTRIES
            {
                return Err(OpenError::Cluster(
                    "nodes of another database write to the same object store, and a repair of \
                     this one would stop them: stop them first, or give --force if this database \
                     is the right one"
                        .to_owned(),
                ));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(None)
    }

    /// Whether the newest entry of the journal is intact, and is that of another database.
    pub(crate) fn is_copy(&self) -> Result<bool, JournalError> {
        match self.journal.is_of_other_database() {
            Err(JournalError::Damaged { .. }) => Ok(false),
            is_other => is_other,
        }
    }

    /// Runs `work` while no other process of this catalog repairs. None if one does.
    pub(crate) fn with_repair_claim<T>(
        &self,
        work: impl FnOnce() -> Result<T, OpenError>,
    ) -> Result<Option<T>, OpenError> {
        let claim: Arc<HeldClaim> = match self.catalog.claim(&[CLAIM], Term::Fixed(CLAIM_PERIOD))? {
            Claimed::Won(claim) => claim,
            Claimed::Taken(_) => return Ok(None),
        };
        let outcome = std::thread::scope(|scope| {
            let (_running, ended) = mpsc::channel::<()>();
            // A timer, because one step may take long. Every request of a repair has a deadline.
            scope.spawn(move || {
                while ended.recv_timeout(CLAIM_PERIOD / 4) == Err(mpsc::RecvTimeoutError::Timeout) {
                    // If the claim is lost, only one of the two repairs fills the catalog.
                    let _ = claim.renew();
                }
            });
            work()
        });
        if let Err(error) = self.catalog.end_claims() {
            tracing::debug!(%error, "the claim of a repair stays until it expires");
        }
        outcome.map(Some)
    }
}
