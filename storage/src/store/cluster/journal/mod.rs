//! Copies the changes of the catalog to the object store, so that a repair knows exactly which
//! objects and documents count. The *journal* is a row of numbered *entries*. An entry has the
//! whole state of the catalog, or what changed since the entry before it.
//!
//! Three rules make a repair exact, whatever the catalog has lost:
//!
//! - A node deletes an object only when the journal no longer needs it. So the state in the journal
//!   and the log objects that came after it always hold every acknowledged record.
//! - A node adds an entry only if the newest one is in the history of the catalog. If it is not,
//!   the node stops all writes.
//! - An entry is created only if its number is free. So the journal has one history, also if two
//!   servers act as the primary.
//!
//! The catalog notes the version that the journal has reached. A journal below it is in an old copy
//! of the object store. Nothing is added to it, and no catalog is stopped or rebuilt because of it.
//!
//! A repair first adds a *fence*: an entry without changes, whose commit is in no history yet. It
//! stops the nodes of every other catalog from deleting, for example those of an old primary.

mod entry;
mod rival;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};
use parking_lot::Mutex;
use serde::Deserialize;

use super::objects::deletion::delete_all;
use super::postgres::catalog::PostgresCatalog;
use super::postgres::changes::{self, Changes};
use super::postgres::database::{CALL_TIMEOUT, CallError};
use super::postgres::history::{CommitId, RIVAL};
use super::postgres::row::unsigned;
use super::settings::ClusterSettings;
use crate::catalog::CatalogError;
use crate::layout::SYSTEM_DIR;
pub(crate) use entry::Summary;
pub(super) use entry::database_name;
use entry::{Entry, FORMAT};

/// So many entries build on one with the whole state, or one for so many of its bytes. So a change
/// costs no more in a large catalog.
const CHANGES_MAX: u64 = 64;
const BASE_BYTES_PER_CHANGE: u64 = 64 << 10;
/// How often a node starts again after another one has added or deleted entries.
const TRIES_MAX: u32 = 16;
/// After so many intervals without an entry, no node runs.
const SILENT_INTERVALS: u32 = 3;

/// Why the journal was not read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JournalError {
    #[error("the journal of the catalog cannot be used: {0}")]
    Store(#[from] object_store::Error),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error("{path} is damaged ({found}): run `needle repair`")]
    Damaged { path: Path, found: String },
    #[error("{0} has a newer format: install the newer version")]
    Newer(Path),
    #[error("the catalog cannot be used: {RIVAL}")]
    Rival,
    #[error("other nodes keep adding to the journal of the catalog: retry")]
    Overtaken,
    #[error(
        "the object store is an old or incomplete copy ({0}): give the --store that the nodes have \
         used, or stop all nodes and copy it again; if it is lost, see \"Move the bucket\" in \
         docs/cluster.md"
    )]
    OldCopy(String),
}

impl JournalError {
    fn behind_catalog() -> JournalError {
        JournalError::OldCopy("its journal is behind the catalog".to_owned())
    }
}

/// What a writer knows of the newest entry.
#[derive(Clone, Debug)]
struct Newest {
    number: u64,
    bytes: u64,
    base: u64,
    commit: CommitId,
    summary: Option<Arc<Summary>>,
}

/// When an entry is added, and what it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Append {
    /// If the catalog has a later commit.
    Changes,
    /// Always, as a sign of life.
    Heartbeat,
    /// Always, and without the tokens of earlier entries.
    ResetTokens,
    /// The whole state, also after a damaged entry, and also while writes are stopped.
    Whole,
}

/// The catalog as the journal has it.
#[derive(Debug, Default)]
pub(crate) struct JournalState {
    pub(crate) state: Changes,
    /// For each session, the number up to which its log objects are in this state or were refused.
    pub(crate) settled: BTreeMap<u64, u64>,
    /// Shards that were replaced lately, and log objects that were listed lately.
    pub(crate) replaced: HashSet<String>,
    pub(crate) logged: HashSet<(u64, u64)>,
    /// The commit of the last entry that is no fence, and those of the fences after it. A catalog
    /// that has one of them is not behind the journal.
    pub(crate) last_commits: Vec<CommitId>,
    /// None if only nodes of catalog format 2 to 4 have added entries.
    pub(crate) summary: Option<Summary>,
    /// The documents of the summary, in Base64 by their path.
    pub(crate) documents: BTreeMap<String, String>,
}

impl JournalState {
    /// Whether the log object with this session and number is accounted for.
    pub(crate) fn is_settled(&self, (session, number): (u64, u64)) -> bool {
        self.settled.get(&session).is_some_and(|settled| number <= *settled)
    }
}

/// The journal of a cluster. All methods block on the network.
#[derive(Debug)]
pub(crate) struct Journal {
    objects: Arc<dyn ObjectStore>,
    catalog: Arc<PostgresCatalog>,
    /// See [`Summary::silence_ms`].
    silence: Duration,
    /// Spares a read while no other node writes.
    last_seen: Mutex<Option<Newest>>,
    /// One thread adds an entry at a time, which mostly has the changes of the others too.
    appending: Mutex<()>,
    /// Whether the last comparison has found the journal behind the catalog.
    is_behind: AtomicBool,
}

impl Journal {
    pub(super) fn new(
        objects: Arc<dyn ObjectStore>,
        catalog: Arc<PostgresCatalog>,
        settings: &ClusterSettings,
    ) -> Journal {
        let silence = settings.journal_interval() * SILENT_INTERVALS;
        Journal {
            objects,
            catalog,
            silence,
            last_seen: Mutex::default(),
            appending: Mutex::default(),
            is_behind: AtomicBool::new(false),
        }
    }

    /// Brings the journal up to date. Returns the version that it has reached.
    pub(crate) fn write(&self) -> Result<u64, JournalError> {
        Ok(self.append(Append::Changes)?.0)
    }

    /// Like [`Journal::write`], and deletes the entries that are no longer needed. The second
    /// result is that of the deletion.
    pub(super) fn write_and_trim(&self) -> Result<(u64, Result<(), JournalError>), JournalError> {
        let (version, listed) = self.append(Append::Changes)?;
        Ok((version, self.trim(&listed)))
    }

    /// Adds an entry that shows that this catalog is in use, and has the latest documents.
    pub(crate) fn beat(&self) -> Result<(), JournalError> {
        let (_, listed) = self.append(Append::Heartbeat)?;
        if let Err(error) = self.trim(&listed) {
            tracing::debug!(%error, "old entries of the journal stay until an index node runs");
        }
        Ok(())
    }

    /// Adds an entry by which the cluster needs no token, unless the catalog has one.
    pub(super) fn reset_tokens(&self) -> Result<(), JournalError> {
        self.append(Append::ResetTokens).map(drop)
    }

    /// Adds the whole state. The caller has made sure that the catalog is not behind the journal.
    pub(crate) fn write_whole(&self) -> Result<(), JournalError> {
        self.append(Append::Whole).map(drop)
    }

    /// Stops all writes if the catalog lacks the newest entry. Writes the first entry if there is
    /// none.
    pub(super) fn verify(&self) -> Result<(), JournalError> {
        retry(|| match self.newest(&self.list()?)? {
            Some(newest) => self.require_in_history(&newest),
            None => self.write().map(drop),
        })
    }

    /// Fails if the catalog has added later entries than the newest one. A missing or damaged
    /// journal shows nothing.
    pub(super) fn require_not_behind(&self) -> Result<(), JournalError> {
        retry(|| match self.newest(&self.list()?) {
            Ok(Some(newest)) => self.is_in_history(&newest).map(drop),
            Ok(None) | Err(JournalError::Damaged { .. }) => Ok(()),
            Err(error) => Err(error),
        })
    }

    /// Why this process must not write to the object store, as far as it knows. It does not block.
    pub(super) fn refusal(&self) -> Option<JournalError> {
        self.is_behind.load(Ordering::Relaxed).then(JournalError::behind_catalog)
    }

    /// The number of the newest entry; none if there is no journal.
    pub(super) fn last_number(&self) -> Result<Option<u64>, JournalError> {
        Ok(self.list()?.into_keys().next_back())
    }

    /// The commit of the newest entry; none if there is no journal.
    pub(crate) fn last_commit(&self) -> Result<Option<CommitId>, JournalError> {
        retry(|| Ok(self.newest(&self.list()?)?.map(|newest| newest.commit)))
    }

    /// The summary of the newest entry, if it has one; none if there is no journal.
    pub(crate) fn last_summary(&self) -> Result<Option<Option<Arc<Summary>>>, JournalError> {
        retry(|| Ok(self.newest(&self.list()?)?.map(|newest| newest.summary)))
    }

    /// The version of the catalog in the oldest entry; none if there is no journal.
    pub(super) fn first_version(&self) -> Result<Option<u64>, JournalError> {
        retry(|| {
            let first = self.list()?.into_keys().next();
            first.map(|number| Ok(self.entry(number)?.changes.version)).transpose()
        })
    }

    /// The state after the newest entry; none if there is no journal.
    pub(crate) fn read(&self) -> Result<Option<JournalState>, JournalError> {
        retry(|| {
            let listed = self.list()?;
            let Some(newest) = self.newest(&listed)? else { return Ok(None) };
            let mut journal = JournalState::default();
            for number in newest.base..=newest.number {
                if !listed.contains_key(&number) {
                    return Err(damaged(number, "it is missing"));
                }
                let Entry { is_fence, changes, settled, summary, contents, replaced, .. } =
                    self.entry(number)?;
                journal.last_commits.retain(|_| is_fence);
                journal.last_commits.push(changes.commit());
                let logged = changes.log_objects.iter();
                journal.logged.extend(logged.map(|object| (object.session, object.number)));
                journal.replaced.extend(changes.removed_shards.iter().cloned());
                journal.state.apply(changes);
                journal.settled = settled;
                journal.replaced.extend(replaced);
                journal.documents.extend(contents);
                if let Some(summary) = summary {
                    journal.documents.retain(|path, _| summary.documents.contains_key(path));
                    journal.summary = Some(summary);
                }
            }
            Ok(Some(journal))
        })
    }

    /// Returns the version that the journal has reached, and the earlier entries.
    fn append(&self, mode: Append) -> Result<(u64, BTreeMap<u64, u64>), JournalError> {
        let _one_at_a_time = self.appending.lock();
        retry(|| {
            let listed = self.list()?;
            self.append_after(&listed, mode).map(|version| (version, listed))
        })
    }

    fn append_after(&self, listed: &BTreeMap<u64, u64>, mode: Append) -> Result<u64, JournalError> {
        let number = listed.keys().last().map_or(1, |last| last + 1);
        let newest = match self.newest(listed) {
            Err(JournalError::Damaged { .. }) if mode == Append::Whole => None,
            newest => newest?,
        };
        if mode != Append::Whole {
            newest.iter().try_for_each(|newest| self.require_in_history(newest))?;
            let head = self.catalog.head(CALL_TIMEOUT)?;
            if head.is_lost {
                return Err(self.catalog.failed(CallError::Stopped).into());
            }
            if mode == Append::Changes && newest.as_ref().is_some_and(|it| it.commit == head.commit)
            {
                return Ok(head.commit.version);
            }
        }
        let chain = newest.as_ref().filter(|newest| {
            let base_bytes = listed.get(&newest.base).copied().unwrap_or(0);
            let length_max = CHANGES_MAX.max(base_bytes / BASE_BYTES_PER_CHANGE);
            mode != Append::Whole
                && newest.summary.is_some()
                && newest.number - newest.base < length_max
        });
        let mut entry = self.read_entry(number, chain)?;
        // Older entries name the ids that were deleted, and those have to leave the store too.
        if !entry.changes.is_whole && entry.changes.tombstones.as_ref().is_some_and(Vec::is_empty) {
            entry = self.read_entry(number, None)?;
        }
        if let Some(summary) = entry.summary.as_mut().filter(|_| mode != Append::ResetTokens) {
            let earlier = || newest?.summary?.tokens.clone();
            summary.tokens = summary.tokens.take().or_else(earlier);
        }
        let bytes = entry.encode();
        let written = Newest::of(number, bytes.len() as u64, entry);
        let version = written.commit.version;
        block_on(self.objects.put(&path(number), bytes.into()))?;
        *self.last_seen.lock() = Some(written);
        let noting = "with noted as (insert into counters values ('journalled', $1)
                on conflict (name) do update set issued = $1 where counters.issued < $1)
            update recovery set journalled = now(), watched_entry = null, rival_entries = 0";
        self.catalog.transaction(async |it| it.query(noting, &[&(version as i64)]).await)?;
        Ok(version)
    }

    /// The entry with this number: what changed after an earlier one, or else the whole state.
    fn read_entry(&self, number: u64, after: Option<&Newest>) -> Result<Entry, CatalogError> {
        self.catalog.snapshot(async |connection| {
            let rows = connection.query("select session, settled from log_writers", &[]).await?;
            let settled = rows.iter().map(|row| (unsigned(row, 0), unsigned(row, 1))).collect();
            let changes =
                changes::read(connection, after.map_or(0, |it| it.commit.version)).await?;
            let after = after.filter(|_| !changes.is_whole);
            let known = after.and_then(|it| it.summary.clone()).unwrap_or_default();
            let (summary, contents) =
                entry::read_summary(connection, &known.documents, self.silence).await?;
            let mut replaced = Vec::new();
            if changes.is_whole {
                let reading = "select path from shards where removed is not null";
                replaced.extend(
                    connection.query(reading, &[]).await?.iter().map(|it| it.get::<_, String>(0)),
                );
            }
            Ok(Entry {
                format: FORMAT,
                base: after.map_or(number, |it| it.base),
                is_fence: false,
                changes,
                settled,
                summary: Some(summary),
                contents,
                replaced,
            })
        })
    }

    /// Replaces the objects of a state by those of the catalog, which has its last commit.
    pub(super) fn advance_to_catalog(&self, known: &mut JournalState) -> Result<(), CatalogError> {
        let entry = self.read_entry(0, None)?;
        let earlier_tokens = known.summary.take().and_then(|summary| summary.tokens);
        known.state = entry.changes;
        known.settled = entry.settled;
        known.documents = entry.contents;
        known.summary =
            entry.summary.map(|it| Summary { tokens: it.tokens.clone().or(earlier_tokens), ..it });
        Ok(())
    }

    fn trim(&self, listed: &BTreeMap<u64, u64>) -> Result<(), JournalError> {
        let base = self.last_seen.lock().as_ref().map_or(0, |newest| newest.base);
        let old = listed.range(..base).map(|(number, _)| path(*number)).collect();
        Ok(delete_all(&self.objects, old)?)
    }

    fn require_in_history(&self, newest: &Newest) -> Result<(), JournalError> {
        if self.is_in_history(newest)? {
            return Ok(());
        }
        let is_stopped = self.catalog.stop_writes_without(newest.commit)?;
        if is_stopped { Err(self.catalog.failed(CallError::Stopped).into()) } else { Ok(()) }
    }

    /// Whether the catalog has the commit of the newest entry. Fails if the journal is behind.
    fn is_in_history(&self, newest: &Newest) -> Result<bool, JournalError> {
        // Nodes of 0.2.0 note no version, but they forget only history that the journal has passed.
        // A fence has a negative stamp, and may be in no history.
        let comparing = "select is_known, coalesce(
                $1 < (select issued from counters where name = 'journalled'),
                $1 < history_from and not is_known and $2 >= 0)
            from head, (select exists (select from history where version = $1 and stamp = $2))
                as found (is_known)";
        let version = newest.commit.version as i64;
        let stamp = newest.commit.stamp;
        let row =
            self.catalog.transaction(async |it| it.one(comparing, &[&version, &stamp]).await)?;
        let is_known: bool = row.get(0);
        let is_behind: bool = row.get(1);

        // A node or a repair may have gone on since this entry was the newest.
        if (is_behind || !is_known) && self.last_number()? != Some(newest.number) {
            return Err(JournalError::Overtaken);
        }
        self.is_behind.store(is_behind, Ordering::Relaxed);
        if is_behind { Err(JournalError::behind_catalog()) } else { Ok(is_known) }
    }

    /// The length of each entry, by its number.
    fn list(&self) -> Result<BTreeMap<u64, u64>, JournalError> {
        let listed: Vec<ObjectMeta> = block_on(self.objects.list(Some(&folder())).try_collect())?;
        let entries = listed.iter().filter_map(|object| {
            let number = object.location.filename()?.parse().ok()?;
            (path(number) == object.location).then_some((number, object.size))
        });
        Ok(entries.collect())
    }

    fn newest(&self, listed: &BTreeMap<u64, u64>) -> Result<Option<Newest>, JournalError> {
        let Some((&number, &bytes)) = listed.last_key_value() else { return Ok(None) };
        let known = self
            .last_seen
            .lock()
            .clone()
            .filter(|last| (last.number, last.bytes) == (number, bytes));
        if known.is_some() {
            return Ok(known);
        }
        let newest = Some(Newest::of(number, bytes, self.entry(number)?));
        self.last_seen.lock().clone_from(&newest);
        Ok(newest)
    }

    fn entry(&self, number: u64) -> Result<Entry, JournalError> {
        #[derive(Deserialize)]
        struct Versioned {
            format: u32,
        }
        let bytes = block_on(async { self.objects.get(&path(number)).await?.bytes().await })?;
        let json = zstd::decode_all(&bytes[..]).map_err(|error| damaged(number, error))?;
        if serde_json::from_slice(&json).is_ok_and(|entry: Versioned| entry.format > FORMAT) {
            return Err(JournalError::Newer(path(number)));
        }
        serde_json::from_slice(&json).map_err(|error| damaged(number, error))
    }
}

impl Newest {
    fn of(number: u64, bytes: u64, entry: Entry) -> Newest {
        let summary = entry.summary.map(Arc::new);
        Newest { number, bytes, base: entry.base, commit: entry.changes.commit(), summary }
    }
}

/// Repeats work that has met an entry of another node, or has missed one that was deleted.
fn retry<T>(mut work: impl FnMut() -> Result<T, JournalError>) -> Result<T, JournalError> {
    use object_store::Error::{AlreadyExists, NotFound};
    for _ in 1..TRIES_MAX {
        match work() {
            Err(
                JournalError::Store(AlreadyExists { .. } | NotFound { .. })
                | JournalError::Overtaken,
            ) => {}
            result => return result,
        }
    }
    work()
}

fn damaged(number: u64, found: impl ToString) -> JournalError {
    JournalError::Damaged { path: path(number), found: found.to_string() }
}

pub(super) fn folder() -> Path {
    Path::from_iter([SYSTEM_DIR, "journal"])
}

fn path(number: u64) -> Path {
    folder().join(format!("{number:020}"))
}
