//! Checks shards: their bytes, their rows, and whether the catalog and the id index match them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures::executor::block_on;
use object_store::path::Path as ObjectPath;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use super::rollups::wrong_rollups;
use super::{CatalogContents, Check, Finding, FindingKind, REPAIR, RESTORE};
use crate::compaction::ShardName;
use crate::id_index::VerifiedRuns;
use crate::layout::{COPIES_FOLDER, DAMAGED_FOLDER, SYSTEM_DIR};
use crate::local_object_store::{TEMPORARY_SUFFIX, is_lost};
use crate::ownership::{NestedPlaces, shard_file_name, shard_name, system_name};
use crate::shard::{FlushIdSet, ShardError, ShardMeta, VerifiedShard, verify_shard};
use crate::side_by_side;
use crate::store::dead_letter::DEAD_LETTER_FOLDER;
use crate::wal::SeqNo;

impl Check<'_> {
    /// Checks every shard in the catalog, and every file that looks like one.
    pub(super) fn shards(
        &mut self,
        known: Option<&CatalogContents>,
        id_index: Option<&VerifiedRuns>,
        listed: &[ObjectMeta],
    ) {
        let catalog: BTreeMap<&str, &ShardMeta> = known
            .iter()
            .flat_map(|known| &known.shards)
            .map(|shard| (shard.path.as_str(), shard))
            .collect();
        let present: BTreeSet<&str> =
            listed.iter().map(|object| object.location.as_ref()).collect();
        for path in catalog.keys().filter(|path| !present.contains(**path)) {
            self.report.damage(*path, "is missing, but the catalog lists it", RESTORE);
        }
        let nested = NestedPlaces::in_listing(present.iter().copied());
        for place in nested.iter() {
            let found = "is another data folder, backup or cluster, and was not checked";
            self.report.note(place, found, "move it out of this folder");
        }
        for object in listed {
            let path = object.location.as_ref();
            match catalog.get(path) {
                Some(shard) => self.shard(path, Some(shard), id_index),
                None if nested.owner(path).is_some() => {}
                None if system_name(path).is_some() => self.quarantined(path),
                None => self.unlisted(object, known, id_index),
            }
        }
    }

    /// Reports a quarantined file.
    fn quarantined(&mut self, path: &str) {
        let is_in = |folder: &str| path.starts_with(&format!("{SYSTEM_DIR}/{folder}/"));
        let of_damage = ["undecodable", DAMAGED_FOLDER];
        if is_in(COPIES_FOLDER) {
            self.report.note(
                path,
                "was quarantined as a copy of other shards",
                "remove this file if no records are missing: deletions do not reach it",
            );
        } else if is_in(DEAD_LETTER_FOLDER) {
            self.report.note(
                path,
                "was quarantined because needle cannot read this input",
                "remove this file when you no longer need it",
            );
        } else if path.ends_with(".damaged") || of_damage.into_iter().any(is_in) {
            self.report.note(
                path,
                "was quarantined because it is damaged",
                "restore the original from a backup, or remove this file",
            );
        }
    }

    /// Reports a file that is not a shard in the catalog.
    fn unlisted(
        &mut self,
        object: &ObjectMeta,
        known: Option<&CatalogContents>,
        id_index: Option<&VerifiedRuns>,
    ) {
        let path = object.location.as_ref();
        let unfinished = path.strip_suffix(TEMPORARY_SUFFIX);
        match (shard_name(unfinished.unwrap_or(path)), known) {
            (_, Some(known)) if known.replaced.iter().any(|replaced| replaced == path) => {
                self.report.note(
                    path,
                    "was replaced by a merged shard",
                    "nothing: it is removed after `delete_grace`",
                );
            }
            (None, _) if shard_file_name(path).is_some() => self.report.note(
                path,
                "is named like a shard and is not in the folder of one, so needle ignores it",
                "if its records belong here, move it to TENANT/SIGNAL/DAY and run `needle repair`",
            ),
            (None, _) => self.report.note(
                path,
                "does not belong to needle",
                "move it elsewhere unless you need it here",
            ),
            (Some(_), _) if unfinished.is_some() => {
                self.report.note(
                    path,
                    "is incomplete: its writing was interrupted",
                    "nothing: the next start removes it",
                );
            }
            (Some(name), Some(_)) if self.log_holds(&name) => {
                self.report.note(
                    path,
                    "was not published before a crash",
                    "nothing: its records are still in the log",
                );
            }
            (Some(_), Some(_)) => {
                self.report.damage(
                    path,
                    "is not in the catalog, so queries do not find its records",
                    REPAIR,
                );
                self.shard(path, None, id_index);
            }
            (Some(_), None) => self.shard(path, None, id_index),
        }
    }

    fn log_holds(&self, name: &ShardName) -> bool {
        (name.first.0..=name.last.0).all(|frame| self.logged.contains(&SeqNo(frame)))
    }

    /// Checks the shards of a catalog, and reads them side by side.
    pub(super) fn listed_shards(&mut self, shards: &[ShardMeta], id_index: Option<&VerifiedRuns>) {
        let objects = self.objects.clone();
        let read = |shard: &ShardMeta| read_whole(&objects, &shard.path);
        for (shard, read) in side_by_side::read(shards, |shard| shard.bytes, read) {
            self.shard_bytes(&shard.path, read, Some(shard), id_index);
        }
    }

    pub(super) fn shard(
        &mut self,
        path: &str,
        known: Option<&ShardMeta>,
        id_index: Option<&VerifiedRuns>,
    ) {
        self.shard_bytes(path, read_whole(&self.objects, path), known, id_index);
    }

    fn shard_bytes(
        &mut self,
        path: &str,
        read: Result<Bytes, object_store::Error>,
        known: Option<&ShardMeta>,
        id_index: Option<&VerifiedRuns>,
    ) {
        let bytes = match read {
            Ok(bytes) => bytes,
            Err(error) => return self.report.not_read(path, &error, is_lost(&error), RESTORE),
        };
        self.report.bytes += bytes.len() as u64;
        self.report.shards += 1;
        let examined = match verify_shard(path, &bytes, known.map(|shard| shard.footer)) {
            Ok(examined) => examined,
            Err(ShardError::Newer(format)) => {
                return self.report.findings.push(Finding {
                    kind: FindingKind::Unchecked,
                    path: path.to_owned(),
                    found: ShardError::Newer(format).to_string(),
                    fix: "check it with the newer version of needle".to_owned(),
                });
            }
            Err(found) => return self.report.damage(path, found.to_string(), RESTORE),
        };
        for fault in &examined.faults {
            self.report.damage(path, fault, RESTORE);
        }
        if let Some(summarizer) = self.summarizer.filter(|_| examined.faults.is_empty()) {
            for fault in wrong_rollups(summarizer, path, &bytes) {
                self.report.damage(path, fault, REPAIR);
            }
        }
        self.report.rows += examined.records.len() as u64;
        if let Some((number, other)) = self.record_ids.add(path, &examined.records) {
            let found =
                format!("record {number} is also in {other}: queries would return it twice");
            self.report.damage(path, found, REPAIR);
        }
        if let Some(known) = known {
            for found in differences(known, &examined.meta) {
                self.report.damage(path, found, REPAIR);
            }
            self.id_index_of(known, id_index, &examined);
        }
    }

    fn id_index_of(
        &mut self,
        known: &ShardMeta,
        id_index: Option<&VerifiedRuns>,
        examined: &VerifiedShard,
    ) {
        let Some(id_index) = id_index else { return };
        let fix = "run `needle repair`, which rebuilds the id index";
        match id_index.missed_in(known, examined) {
            Ok(0) => {}
            Ok(missed) => self.report.damage(
                &known.path,
                format!("the id index misses {missed} of its ids"),
                fix,
            ),
            Err(error) => self.report.damage(&known.path, error.to_string(), fix),
        }
    }
}

/// The differences between the catalog and a shard's footer.
fn differences(known: &ShardMeta, found: &ShardMeta) -> Vec<String> {
    let mut differences = Vec::new();
    let mut compare = |what: &str, known: String, found: String| {
        if known != found {
            differences.push(format!("the catalog has {what} {known}, its footer {found}"));
        }
    };
    compare("id", known.id.clone(), found.id.clone());
    compare("tenant", known.tenant.as_str().to_owned(), found.tenant.as_str().to_owned());
    compare("signal", known.signal.to_string(), found.signal.to_string());
    compare("format", known.format.to_string(), found.format.to_string());
    compare("rows", known.rows.to_string(), found.rows.to_string());
    compare("bytes", known.bytes.to_string(), found.bytes.to_string());
    let time = |shard: &ShardMeta| {
        format!("{} to {}", shard.time_min.saturating_i64(), shard.time_max.saturating_i64())
    };
    compare("time", time(known), time(found));
    let records = |shard: &ShardMeta| format!("{} to {}", shard.record_min.0, shard.record_max.0);
    compare("records", records(known), records(found));
    // Shards of the first version do not list their flushes.
    if found.flush_ids != FlushIdSet::default() {
        compare("flushes", known.flush_ids.to_string(), found.flush_ids.to_string());
    }
    differences
}

/// Reads a whole object.
pub(crate) fn read_whole(
    objects: &dyn ObjectStore,
    path: &str,
) -> Result<Bytes, object_store::Error> {
    block_on(async { objects.get(&ObjectPath::from(path)).await?.bytes().await })
}
