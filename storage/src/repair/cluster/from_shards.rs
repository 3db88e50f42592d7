//! Plans the catalog of a cluster that has no intact journal: the shards themselves say what
//! counts.

use std::collections::{HashMap, HashSet};

use object_store::ObjectMeta;

use super::ClusterRepair;
use crate::catalog::RecoveredCatalog;
use crate::check::read_whole;
use crate::layout::{COPIES_FOLDER, DAMAGED_FOLDER};
use crate::repair::plan::without_copies;
use crate::store::cluster::flush_note::{self, FlushNote};
use crate::store::cluster::{LogRole, NewContents, Rebuild, log_object};
use crate::store::open::OpenError;

impl ClusterRepair<'_> {
    /// The contents of the catalog, by the shards and log objects themselves.
    pub(super) fn plan_from_shards(
        &mut self,
        rebuild: &mut Rebuild<'_>,
    ) -> Result<NewContents, OpenError> {
        let listed = &rebuild.listed.clone();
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
        rebuild.read_log(&mut new, |name| {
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
        // Without a catalog and a journal, a lost shard looks like an expired one.
        self.note_loss()?;
        rebuild.losses.push(
            "deletions, tokens, boards, alert rules and saved searches of the lost transactions: \
             repeat them; the records of the last flushes may be stored twice"
                .to_owned(),
        );
        if let Ok(Some(Some(summary))) = self.cluster.journal.last_summary() {
            new.tokens.clone_from(&summary.tokens);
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
}
