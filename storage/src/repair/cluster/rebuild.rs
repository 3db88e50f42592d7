//! Rebuilds the catalog of a cluster from the journal and the log objects that came after it. That
//! reads no shard. Without a journal, the shards themselves say what counts.

use std::collections::{HashMap, HashSet};

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::ObjectMeta;
use object_store::path::Path;

use super::{ClusterRepair, IS_COPY};
use crate::catalog::RecoveredCatalog;
use crate::check::read_whole;
use crate::memtable::LogObject;
use crate::model::RecordId;
use crate::ownership::shard_name;
use crate::repair::plan::without_copies;
use crate::repair::{COPIES_FOLDER, DAMAGED_FOLDER};
use crate::side_by_side;
use crate::store::cluster::flush_note::{self, FlushNote};
use crate::store::cluster::{JournalError, JournalState, NewContents, access, log_object, run_of};
use crate::store::open::OpenError;
use crate::wal::Frame;

/// How far a rebuilt catalog skips ahead, beyond the numbers that lost commits gave out.
const SKIPPED_NUMBERS: u32 = 100_000;
const SKIPPED_RECORDS: u64 = 1 << 32;

/// What a log object is to the new catalog.
enum LogRole {
    /// It stays listed as it is, or its records are in shards.
    Stored,
    /// Its senders got an error, or it was flushed a while ago.
    Garbage,
    /// It is listed again. The old catalog may have listed it, with these repeated requests.
    New(Option<Vec<i64>>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rebuilt {
    Completely,
    /// The catalog lists objects that the store lacks, or has with another length.
    WithMissingObjects,
}

impl ClusterRepair<'_> {
    pub(super) fn rebuild(&mut self) -> Result<Rebuilt, OpenError> {
        if !self.report.dry_run {
            self.cluster.catalog.stop_writes()?;
        }
        let history_from = Some(self.cluster.history_from()?);
        let fence = match (!self.report.dry_run).then(|| self.cluster.journal.fence()) {
            None | Some(Err(JournalError::Damaged { .. })) => None,
            Some(fence) => fence?,
        };
        let known = match self.cluster.last_whole_state() {
            Err(JournalError::Damaged { path, found }) => {
                self.report.steps.push(format!("ignored the journal because of {path}: {found}"));
                None
            }
            known => known?,
        };
        let mut listed: Vec<ObjectMeta> = block_on(self.cluster.objects.list(None).try_collect())?;
        listed.sort_by(|one, other| one.location.cmp(&other.location));
        let has_journal = known.is_some();
        let (mut new, lost) = match known {
            Some(known) => (self.plan_from_journal(known, &listed)?, "tokens and saved searches"),
            None => (self.plan_from_shards(&listed)?, "deletions, tokens and saved searches"),
        };
        complete(&mut new, &listed);
        (new.history_from, new.fence) = (history_from, fence);
        self.report.shards = new.shards.len();
        self.report.rows = new.shards.iter().map(|shard| shard.rows).sum();
        self.report.steps.push(format!(
            "rebuilt the catalog: {} shards, {} log objects",
            new.shards.len(),
            new.kept_log_objects.len() + new.new_log_objects.len()
        ));
        self.report.losses.push(format!(
            "{lost} of the lost transactions: repeat them; a request that was sent twice in the \
             last minutes may be stored twice"
        ));
        self.require_tokens_if_unknown()?;
        if !self.report.dry_run {
            self.cluster.install(&new)?;
        }
        let lengths: HashMap<&str, u64> =
            listed.iter().map(|it| (it.location.as_ref(), it.size)).collect();
        let has = |path: &str, bytes: u64| lengths.get(path) == Some(&bytes);
        let logged =
            |it: &LogObject| has(log_object::path(it.session, it.number).as_ref(), it.bytes);
        let runs: HashSet<u64> = lengths.keys().filter_map(|path| run_of(path)).collect();
        let has_all = new.shards.iter().all(|shard| has(&shard.path, shard.bytes))
            && new.kept_log_objects.iter().all(logged)
            && new.runs.iter().all(|run| runs.contains(&run.run));
        if has_journal && has_all {
            self.report.steps.push("read no listed shard: `needle check` verifies them".to_owned());
        }
        Ok(if has_all || !has_journal { Rebuilt::Completely } else { Rebuilt::WithMissingObjects })
    }

    fn require_tokens_if_unknown(&mut self) -> Result<(), OpenError> {
        if self.cluster.may_have_lost_tokens()? {
            self.report.steps.push(
                "required tokens, because the lost catalog may have had some: run `needle token \
                 create`, or `needle token reset --yes` to go on without"
                    .to_owned(),
            );
            if !self.report.dry_run {
                block_on(access::require_tokens(&self.cluster.objects))?;
            }
        }
        Ok(())
    }

    fn plan_from_journal(
        &mut self,
        known: JournalState,
        listed: &[ObjectMeta],
    ) -> Result<NewContents, OpenError> {
        let (mut new, mut later) = (NewContents::default(), self.cluster.logged_after(&known)?);
        self.read_log(listed, &mut new, |name| match known.is_settled(name) {
            true if known.logged.contains(&name) => LogRole::Stored,
            true => LogRole::Garbage,
            false => LogRole::New(later.remove(&name)),
        })?;
        let JournalState { state, settled, replaced, .. } = known;
        let (obsolete, mut unneeded) = (self.cluster.obsolete()?, HashSet::new());
        unneeded.extend(listed.iter().map(|object| object.location.as_ref()));
        state.shards.iter().for_each(|shard| _ = unneeded.remove(shard.path.as_str()));
        for path in unneeded.into_iter().filter(|path| shard_name(path).is_some()) {
            if !replaced.contains(path) && !obsolete.contains(path) {
                self.quarantine(path, COPIES_FOLDER, IS_COPY)?;
            }
            new.garbage.push(path.to_owned());
        }
        Ok(NewContents {
            shards: state.shards,
            runs: state.runs,
            kept_log_objects: state.log_objects,
            settled,
            new_tombstones: state.tombstones.unwrap_or_default(),
            next_record: state.next_record,
            skipped_records: state.skipped_records,
            ..new
        })
    }

    fn plan_from_shards(&mut self, listed: &[ObjectMeta]) -> Result<NewContents, OpenError> {
        let (old, mut obsolete) = (self.cluster.catalog.read_changes(0)?, self.cluster.obsolete()?);
        self.read_flush_notes(listed, &mut obsolete)?;
        let mut new = NewContents {
            next_record: old.next_record,
            skipped_records: old.skipped_records,
            ..NewContents::default()
        };
        let mut unflushed: HashMap<_, _> = old
            .log_objects
            .into_iter()
            .map(|object| ((object.session, object.number), object))
            .collect();
        let mut kept = Vec::new();
        self.read_log(listed, &mut new, |name| {
            if obsolete.contains(log_object::path(name.0, name.1).as_ref()) {
                return LogRole::Stored;
            }
            unflushed.remove(&name).map_or(LogRole::New(None), |object| {
                kept.push(object);
                LogRole::Stored
            })
        })?;
        new.kept_log_objects = kept;
        let old =
            RecoveredCatalog { replaced: obsolete.into_iter().collect(), ..Default::default() };
        let (sound, damaged) = self.examiner.listed(listed, &old)?;
        let (kept, copies) = without_copies(sound, &old);
        new.shards = kept.into_iter().map(|shard| shard.meta).collect();
        for shard in damaged.into_iter().chain(copies) {
            let folder = if shard.is_copy { COPIES_FOLDER } else { DAMAGED_FOLDER };
            self.quarantine_shard(&shard.path, folder, &shard.why, shard.rows)?;
            new.garbage.push(shard.path);
        }
        Ok(new)
    }

    /// Adds the log objects that are in shards to the obsolete objects. Of two flushes of the same
    /// log object the later one counts, because it took the claim over.
    fn read_flush_notes(
        &self,
        listed: &[ObjectMeta],
        obsolete: &mut HashSet<String>,
    ) -> Result<(), OpenError> {
        let mut flushed = HashSet::new();
        let paths = listed.iter().rev().map(|object| &object.location);
        for path in paths.filter(|path| flush_note::claim_of(path).is_some()) {
            let bytes = read_whole(&self.cluster.objects, path.as_ref())?;
            let Ok(note) = serde_json::from_slice::<FlushNote>(&bytes) else { continue };
            if note.log_objects.iter().any(|object| flushed.contains(object)) {
                obsolete.extend(note.shards);
            } else {
                flushed.extend(note.log_objects);
            }
        }
        obsolete.extend(
            flushed.into_iter().map(|(session, number)| log_object::path(session, number).into()),
        );
        Ok(())
    }

    /// Finds the log objects to list, and the requests that count as stored.
    fn read_log(
        &mut self,
        listed: &[ObjectMeta],
        new: &mut NewContents,
        mut role_of: impl FnMut((u64, u64)) -> LogRole,
    ) -> Result<(), OpenError> {
        let named =
            listed.iter().filter_map(|it| Some((it, log_object::parse_path(&it.location)?)));
        let mut needed: Vec<_> = named.map(|(it, name)| (it, name, role_of(name))).collect();
        needed.retain(|(.., role)| !matches!(role, LogRole::Garbage));
        let objects = &self.cluster.objects;
        let read = |it: &(&ObjectMeta, _, _)| read_whole(objects, it.0.location.as_ref());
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
    new.last_number = paths().filter_map(number_in).max().unwrap_or(0) + u64::from(SKIPPED_NUMBERS);
    let flush_id = new.shards.iter().filter_map(|shard| shard.flush_ids.last()).max();
    new.last_flush_id = flush_id.unwrap_or(0) + SKIPPED_NUMBERS;
    let ends = new.shards.iter().map(|shard| shard.record_max.0 + 1);
    let unused = ends.fold(new.next_record.0, Ord::max);
    new.next_record = RecordId(unused + SKIPPED_RECORDS);
    new.skipped_records.push([unused, new.next_record.0]);
}

/// The number that the catalog gave to an object: that of a claim, a merge or a run.
fn number_in(path: &Path) -> Option<u64> {
    let of_shard = shard_name(path.as_ref()).map(|name| name.last.0);
    of_shard.or_else(|| run_of(path.as_ref())).or_else(|| flush_note::claim_of(path))
}
