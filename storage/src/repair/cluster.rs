//! Repairs a cluster, whose nodes may be running. With a current catalog, it takes damaged objects
//! out. A catalog that is empty or has lost transactions is rebuilt from the objects.

use std::collections::{HashMap, HashSet};

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt as _};

use super::plan::without_copies;
use super::{COPIES_FOLDER, DAMAGED_FOLDER, RepairReport, examine, examine_listed};
use crate::catalog::{Catalog, RecoveredCatalog};
use crate::check::{read_log_object, read_whole};
use crate::compaction::ShardName;
use crate::id_index::{RunRegistry, VerifiedRuns};
use crate::layout::{ID_INDEX_DIR, SYSTEM_DIR};
use crate::local_object_store::is_lost;
use crate::model::RecordId;
use crate::store::cluster::flush_note::{self, FlushNote};
use crate::store::cluster::{Changes, ClusterAdmin, ClusterSettings, NewContents, log_object};
use crate::store::open::OpenError;
use crate::wal::Frame;

/// How far a rebuilt catalog skips ahead, beyond the numbers that lost transactions gave out.
const SKIPPED_NUMBERS: u32 = 100_000;
const SKIPPED_RECORDS: u64 = 1 << 32;

/// Repairs a cluster. With `dry_run` it only reports the steps.
pub fn repair_cluster(
    settings: &ClusterSettings,
    dry_run: bool,
) -> Result<RepairReport, OpenError> {
    let cluster = ClusterAdmin::connect(settings)?;
    let report = RepairReport { dry_run, ..RepairReport::default() };
    let mut repair = ClusterRepair { cluster: &cluster, report };
    match cluster.catalog_loss()? {
        None => cluster.with_state(|state| repair.remove_damaged(&state))?,
        Some(_) => repair.rebuild()?,
    }
    Ok(repair.report)
}

struct ClusterRepair<'a> {
    cluster: &'a ClusterAdmin,
    report: RepairReport,
}

impl ClusterRepair<'_> {
    fn remove_damaged(&mut self, state: &Changes) -> Result<(), OpenError> {
        let ClusterAdmin { catalog, objects, .. } = self.cluster;
        let changes = !self.report.dry_run;
        for shard in &state.shards {
            let damage = match examine(objects, &shard.path)? {
                Ok(found) if found.meta.footer != shard.footer => {
                    Some("its footer is not the one in the catalog".to_owned())
                }
                Ok(found) => found.faults.into_iter().next(),
                Err(damage) => Some(damage),
            };
            let Some(damage) = damage else {
                self.report.shards += 1;
                self.report.rows += shard.rows;
                continue;
            };
            self.quarantine(&shard.path, DAMAGED_FOLDER, &damage)?;
            if changes {
                Catalog::replace(catalog.as_ref(), None, &[shard])?;
            }
        }
        for object in &state.log_objects {
            let Err(damage) = read_log_object(objects, object)? else { continue };
            let path = log_object::path(object.session, object.number);
            self.quarantine(path.as_ref(), DAMAGED_FOLDER, &damage)?;
            if changes {
                self.cluster.remove_log_object(object.version)?;
            }
        }
        for run in VerifiedRuns::read_listed(objects.clone(), ID_INDEX_DIR.into(), &state.runs)?.1 {
            self.report.steps.push(format!("removed run {run} of the id index, which is rebuilt"));
            if changes {
                RunRegistry::replace(catalog.as_ref(), &[run], None).map_err(OpenError::Catalog)?;
            }
        }
        Ok(())
    }

    fn rebuild(&mut self) -> Result<(), OpenError> {
        if !self.report.dry_run {
            self.cluster.catalog.stop_writes()?;
        }
        let old = self.cluster.catalog.read_changes(0)?;
        let mut listed: Vec<ObjectMeta> = block_on(self.cluster.objects.list(None).try_collect())?;
        listed.sort_by(|one, other| one.location.cmp(&other.location));
        let mut obsolete = self.cluster.obsolete()?;
        let mut new = NewContents::default();
        self.read_flush_notes(&listed, &mut obsolete, &mut new)?;
        self.find_log_objects(&listed, &old, &obsolete, &mut new)?;
        self.find_shards(&listed, obsolete, &mut new)?;
        let paths = listed.iter().map(|object| object.location.to_string());
        new.garbage.extend(paths.filter(|path| path.starts_with(ID_INDEX_DIR)));
        let number = listed.iter().filter_map(|object| number_in(&object.location)).max();
        new.last_number = number.unwrap_or(0) + u64::from(SKIPPED_NUMBERS);
        let flush_id = new.shards.iter().filter_map(|shard| shard.flush_ids.last()).max();
        new.last_flush_id = flush_id.unwrap_or(0) + SKIPPED_NUMBERS;
        let record =
            new.shards.iter().map(|shard| shard.record_max).fold(old.next_record, Ord::max);
        new.next_record = RecordId(record.0 + SKIPPED_RECORDS);
        self.report.shards = new.shards.len();
        self.report.rows = new.shards.iter().map(|shard| shard.rows).sum();
        self.report.steps.push(format!(
            "rebuilt the catalog: {} shards, {} log objects",
            new.shards.len(),
            new.kept_log_objects.len() + new.new_log_objects.len()
        ));
        self.report.losses.push(
            "deletions, tokens and saved searches of the lost transactions: repeat them; a request \
             that was sent twice in the last minutes may be stored twice".to_owned());
        if self.report.dry_run { Ok(()) } else { self.cluster.install(&new) }
    }

    /// Adds the log objects that are in shards to the obsolete objects. Of two flushes of the same
    /// log object the later one counts, because it took the claim over.
    fn read_flush_notes(
        &self,
        listed: &[ObjectMeta],
        obsolete: &mut HashSet<String>,
        new: &mut NewContents,
    ) -> Result<(), OpenError> {
        let mut flushed = HashSet::new();
        let paths = listed.iter().rev().map(|object| &object.location);
        for path in paths.filter(|path| path.prefix_matches(&flush_note::folder())) {
            new.garbage.push(path.to_string());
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

    fn find_log_objects(
        &mut self,
        listed: &[ObjectMeta],
        old: &Changes,
        obsolete: &HashSet<String>,
        new: &mut NewContents,
    ) -> Result<(), OpenError> {
        let versions: HashMap<(u64, u64), u64> = old
            .log_objects
            .iter()
            .map(|known| ((known.session, known.number), known.version))
            .collect();
        for ObjectMeta { location, size, .. } in listed {
            let Some((session, number)) = log_object::parse_path(location) else { continue };
            let path = location.to_string();
            let parsed = log_object::parse(read_whole(&self.cluster.objects, &path)?);
            match (parsed, versions.get(&(session, number))) {
                (parsed, _) if obsolete.contains(&path) => {
                    new.seen.extend(
                        parsed.unwrap_or_default().1.iter().filter_map(|frame| frame.digest),
                    );
                    new.garbage.push(path);
                }
                (Err(damage), _) => {
                    self.quarantine(&path, DAMAGED_FOLDER, &damage)?;
                    new.garbage.push(path);
                }
                (Ok(_), Some(version)) => new.kept_log_objects.push(*version),
                (Ok((_, frames)), None) => {
                    let headers = frames.iter().map(Frame::without_payload).collect();
                    new.new_log_objects.push(([session, number, *size], headers));
                }
            }
        }
        Ok(())
    }

    fn find_shards(
        &mut self,
        listed: &[ObjectMeta],
        obsolete: HashSet<String>,
        new: &mut NewContents,
    ) -> Result<(), OpenError> {
        let old =
            RecoveredCatalog { replaced: obsolete.into_iter().collect(), ..Default::default() };
        let (sound, damaged) = examine_listed(&self.cluster.objects, listed, &old)?;
        let (kept, copies) = without_copies(sound, &old);
        new.shards = kept.into_iter().map(|shard| shard.meta).collect();
        for shard in damaged.into_iter().chain(copies) {
            let folder = if shard.is_copy { COPIES_FOLDER } else { DAMAGED_FOLDER };
            self.quarantine(&shard.path, folder, &shard.why)?;
            new.garbage.push(shard.path);
        }
        Ok(())
    }

    /// Copies an object aside. The index nodes delete the original once it is not listed.
    fn quarantine(&mut self, path: &str, folder: &str, why: &str) -> Result<(), OpenError> {
        self.report.steps.push(format!("moved {path} to {SYSTEM_DIR}/{folder}: {why}"));
        if folder == DAMAGED_FOLDER {
            self.report.losses.push(format!("queries do not find the records of {path}"));
        }
        if self.report.dry_run {
            return Ok(());
        }
        let to = Path::from(format!("{SYSTEM_DIR}/{folder}/{path}"));
        match read_whole(&self.cluster.objects, path) {
            Err(error) if is_lost(&error) => {}
            read => _ = block_on(self.cluster.objects.put(&to, read?.into()))?,
        }
        Ok(())
    }
}

/// The number that the catalog gave to an object: that of a session, a claim, a merge or a run.
fn number_in(path: &Path) -> Option<u64> {
    let file = path.filename()?;
    match (log_object::parse_path(path), file.strip_suffix(".parquet")) {
        (Some((session, _)), _) => Some(session),
        (_, Some(id)) => Some(ShardName::parse(id)?.last.0),
        _ if path.as_ref().starts_with(ID_INDEX_DIR) => file.split(['.', '-']).next()?.parse().ok(),
        _ => path.prefix_matches(&flush_note::folder()).then(|| file.parse().ok())?,
    }
}
