//! Rebuilds the catalog from the journal and the log objects that came after it. That reads no
//! shard.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt as _};

use super::admin::ClusterAdmin;
use super::drafts::run_of;
use super::flush_note;
use super::install::NewContents;
use super::journal::{JournalError, JournalState};
use super::log::log_object;
use super::postgres::history::CommitId;
use crate::layout::{COPIES_FOLDER, DAMAGED_FOLDER};
use crate::memtable::LogObject;
use crate::metadata::{DocumentKey, MetadataStore, copy};
use crate::model::RecordId;
use crate::ownership::shard_name;
use crate::side_by_side;
use crate::store::open::OpenError;
use crate::wal::Frame;

pub(crate) const IS_COPY: &str = "its record ids are those of other objects or of another history";
/// How far a rebuilt catalog skips ahead, beyond the record ids that lost commits gave out.
const SKIPPED_RECORDS: u64 = 1 << 32;

/// What a log object is to the new catalog.
pub(crate) enum LogRole {
    /// It stays listed as it is, or its records are in shards.
    Stored,
    /// Its senders got an error, or it was flushed a while ago.
    Garbage,
    /// It is listed again. The old catalog may have listed it, with these repeated requests.
    New(Option<Vec<i64>>),
}

/// A rebuild, from the stop of all writes to the new catalog.
pub(crate) struct Rebuild<'a> {
    cluster: &'a ClusterAdmin,
    dry_run: bool,
    history_from: u64,
    fence: Option<CommitId>,
    /// All objects, by their path.
    pub(crate) listed: Arc<[ObjectMeta]>,
    /// What was done, and what is not restored, for the report.
    pub(crate) steps: Vec<String>,
    pub(crate) losses: Vec<String>,
}

impl<'a> Rebuild<'a> {
    /// Stops all writes, and fences the journal after the entry with this number, or after any.
    /// Returns also the last whole state; none without an intact journal.
    pub(crate) fn begin(
        cluster: &'a ClusterAdmin,
        dry_run: bool,
        after: Option<u64>,
    ) -> Result<(Rebuild<'a>, Option<JournalState>), OpenError> {
        if !dry_run {
            cluster.catalog.stop_writes()?;
        }
        let history_from = cluster.history_from()?;
        let fence = match (!dry_run).then(|| cluster.journal.fence(after)) {
            None | Some(Err(JournalError::Damaged { .. })) => None,
            Some(fence) => fence?,
        };
        let mut steps = Vec::new();
        let known = match cluster.last_whole_state() {
            Err(JournalError::Damaged { path, found }) => {
                steps.push(format!("ignored the journal because of {path}: {found}"));
                None
            }
            known => known?,
        };
        let mut listed: Vec<ObjectMeta> = block_on(cluster.objects.list(None).try_collect())?;
        listed.sort_by(|one, other| one.location.cmp(&other.location));
        let listed = listed.into();
        let losses = Vec::new();
        Ok((Rebuild { cluster, dry_run, history_from, fence, listed, steps, losses }, known))
    }

    /// The contents of the catalog, by the journal.
    pub(crate) fn plan(&mut self, known: JournalState) -> Result<NewContents, OpenError> {
        let mut new = NewContents::default();
        let mut later = self.cluster.logged_after(&known)?;
        self.read_log(&mut new, |name| match known.is_settled(name) {
            true if known.logged.contains(&name) => LogRole::Stored,
            true => LogRole::Garbage,
            false => LogRole::New(later.remove(&name)),
        })?;
        let JournalState { state, settled, mut replaced, summary, documents, .. } = known;
        let numbers = state.shards.iter().filter_map(|shard| shard_name(&shard.path));
        let highest = numbers.map(|name| name.last.0).max().unwrap_or(0);
        let settled_number = summary.as_ref().map_or(highest, |summary| summary.settled_number);
        replaced.extend(self.cluster.obsolete()?);
        let kept: HashSet<&str> = state.shards.iter().map(|shard| shard.path.as_str()).collect();
        for object in self.listed.clone().iter() {
            let path = object.location.as_ref();
            let Some(name) = shard_name(path).filter(|_| !kept.contains(path)) else { continue };
            // A higher number is that of work which the journal lacks. Its inputs are listed again.
            if name.last.0 <= settled_number && !replaced.contains(path) {
                self.quarantine(path, COPIES_FOLDER, IS_COPY)?;
            }
            new.garbage.push(path.to_owned());
        }
        match summary {
            Some(summary) => {
                new.last_number = summary.last_number;
                new.last_flush_id = summary.last_flush_id;
                new.documents = Some(documents);
                new.tokens = summary.tokens;
            }
            None => self.losses.push(
                "tokens, boards, alert rules and saved searches of the lost transactions, because \
                 an older version wrote the journal: repeat them"
                    .to_owned(),
            ),
        }
        Ok(NewContents {
            shards: state.shards,
            runs: state.runs,
            kept_log_objects: state.log_objects,
            settled,
            new_tombstones: state.tombstones.unwrap_or_default(),
            next_record: state.next_record,
            skipped_records: state.skipped_records,
            settled_number: Some(settled_number),
            ..new
        })
    }

    /// Fills the catalog, which ends the stop. Returns whether the store has all that it lists.
    pub(crate) fn finish(&mut self, new: &mut NewContents) -> Result<bool, OpenError> {
        complete(new, &self.listed);
        new.history_from = Some(self.history_from);
        new.fence = self.fence;
        self.steps.push(format!(
            "rebuilt the catalog: {} shards, {} log objects; a request that was sent both before \
             and after the loss may be stored twice",
            new.shards.len(),
            new.kept_log_objects.len() + new.new_log_objects.len()
        ));
        self.require_tokens_if_unknown(new)?;
        if !self.dry_run {
            // An empty database cannot tell whether the store is an old copy. A backup may have
            // records that it lacks.
            if self.cluster.catalog.is_new()? {
                self.cluster.begin_epoch(end_of_found_records(new))?;
            }
            self.cluster.install(new)?;
        }
        let lengths: HashMap<&str, u64> =
            self.listed.iter().map(|it| (it.location.as_ref(), it.size)).collect();
        let has = |path: &str, bytes: u64| lengths.get(path) == Some(&bytes);
        let logged =
            |it: &LogObject| has(log_object::path(it.session, it.number).as_ref(), it.bytes);
        let runs: HashSet<u64> = lengths.keys().filter_map(|path| run_of(path)).collect();
        Ok(new.shards.iter().all(|shard| has(&shard.path, shard.bytes))
            && new.kept_log_objects.iter().all(logged)
            && new.runs.iter().all(|run| runs.contains(&run.run)))
    }

    fn require_tokens_if_unknown(&mut self, new: &mut NewContents) -> Result<(), OpenError> {
        let documents: &dyn MetadataStore = self.cluster.catalog.as_ref();
        let stored = documents.get(&DocumentKey::TOKENS);
        let stored = stored.map_err(|error| OpenError::Catalog(error.to_string()))?;
        if new.tokens.is_none() && stored.is_none() && self.cluster.may_have_lost_tokens()? {
            self.steps.push(
                "required tokens, because the lost catalog may have had some: run `needle token \
                 create`, or `needle token reset --yes` to go on without"
                    .to_owned(),
            );
            new.tokens = String::from_utf8(copy::no_tokens().content).ok();
        }
        Ok(())
    }

    fn quarantine(&mut self, path: &str, folder: &str, why: &str) -> Result<(), OpenError> {
        self.steps.push(self.cluster.quarantine(path, folder, why, self.dry_run)?);
        Ok(())
    }

    /// Finds the log objects to list, and the requests that count as stored.
    pub(crate) fn read_log(
        &mut self,
        new: &mut NewContents,
        mut role_of: impl FnMut((u64, u64)) -> LogRole,
    ) -> Result<(), OpenError> {
        let listed = self.listed.clone();
        let named =
            listed.iter().filter_map(|it| Some((it, log_object::parse_path(&it.location)?)));
        let mut needed: Vec<_> = named.map(|(it, name)| (it, name, role_of(name))).collect();
        needed.retain(|(.., role)| !matches!(role, LogRole::Garbage));
        let objects = &self.cluster.objects;
        let read = |it: &(&ObjectMeta, _, _)| {
            block_on(async { objects.get(&it.0.location).await?.bytes().await })
        };
        for (needed, bytes) in side_by_side::read(&needed, |it| it.0.size, read) {
            let &(ObjectMeta { location, size, .. }, (session, number), ref role) = needed;
            let parsed = match bytes {
                // A node was deleting it when the writes were stopped.
                Err(object_store::Error::NotFound { .. }) => continue,
                read => log_object::parse(read?).map(|(_, frames)| frames),
            };
            match (role, parsed) {
                (LogRole::New(repeated), Ok(frames)) => {
                    let is_stored =
                        |place| repeated.as_ref().is_some_and(|all| !all.contains(&place));
                    let stored = (0..).zip(&frames).filter(|(place, _)| is_stored(*place));
                    new.unseen.extend(stored.filter_map(|(_, frame)| frame.digest));
                    let headers = frames.iter().map(Frame::without_payload).collect();
                    new.new_log_objects.push(([session, number, *size], headers));
                }
                (LogRole::New(_), Err(damage)) => {
                    self.quarantine(location.as_ref(), DAMAGED_FOLDER, &damage)?;
                    self.losses.push(format!("queries do not find the records of {location}"));
                    if !self.dry_run {
                        self.cluster.note_loss()?;
                    }
                }
                (_, frames) => new.seen.extend(frames.iter().flatten().filter_map(|f| f.digest)),
            }
        }
        Ok(())
    }
}

/// Makes all other objects of the log and of the id index garbage, and sets the next numbers.
fn complete(new: &mut NewContents, listed: &[ObjectMeta]) {
    let paths = || listed.iter().map(|object| &object.location);
    for (session, number) in paths().filter_map(log_object::parse_path) {
        let settled = new.settled.entry(session).or_default();
        *settled = number.max(*settled);
    }
    let runs: HashSet<u64> = new.runs.iter().map(|run| run.run).collect();
    let is_garbage = |path: &&Path| {
        flush_note::claim_of(path).is_some()
            || run_of(path.as_ref()).is_some_and(|run| !runs.contains(&run))
    };
    new.garbage.extend(paths().filter(is_garbage).map(ToString::to_string));
    new.last_number = paths().filter_map(number_in).fold(new.last_number, Ord::max);
    let flush_ids = new.shards.iter().filter_map(|shard| shard.flush_ids.last());
    new.last_flush_id = flush_ids.fold(new.last_flush_id, Ord::max);
    let ends = new.shards.iter().map(|shard| shard.record_max.0 + 1);
    let unused = ends.fold(new.next_record.0, Ord::max);
    new.next_record = RecordId(unused + SKIPPED_RECORDS);
    new.skipped_records.push([unused, new.next_record.0]);
}

/// The id after the last one that the lost catalog can have given to the records of a completed
/// plan.
fn end_of_found_records(new: &NewContents) -> RecordId {
    let frames = new.new_log_objects.iter().flat_map(|(_, frames)| frames);
    let relisted: u64 = frames.map(|frame| u64::from(frame.record_count)).sum();
    RecordId(new.next_record.0 - SKIPPED_RECORDS + relisted)
}

/// The number that the catalog gave to an object: that of a claim, a merge or a run.
fn number_in(path: &Path) -> Option<u64> {
    let of_shard = shard_name(path.as_ref()).map(|name| name.last.0);
    of_shard.or_else(|| run_of(path.as_ref())).or_else(|| flush_note::claim_of(path))
}
