//! Repairs a cluster, whose nodes may be running. A catalog that is empty or has lost commits is
//! rebuilt. If it is current, or a shard is missing, damaged objects are taken out, and those that
//! the catalog lacks are listed.

mod from_shards;

use std::collections::HashSet;
use std::time::Duration;

use object_store::path::Path;

use super::RepairReport;
use super::examine::Examiner;
use super::saved_rows::SavedRows;
use crate::catalog::Catalog;
use crate::check::{UnlistedShard, read_log_object, unlisted_shards};
use crate::id_index::{RunRegistry, VerifiedRuns};
use crate::layout::{COPIES_FOLDER, DAMAGED_FOLDER, ID_INDEX_DIR};
use crate::ownership::shard_name;
use crate::read::snapshot::Summarizer;
use crate::shard::ShardMeta;
use crate::side_by_side;
use crate::store::cluster::{
    Changes, ClusterAdmin, ClusterSettings, IS_COPY, JournalError, Rebuild, delete_all, log_object,
    unlisted,
};
use crate::store::open::OpenError;

/// How often a repair looks whether that of another process has ended.
const CLAIM_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How a cluster is repaired.
#[derive(Clone, Copy, Debug, Default)]
pub struct RepairOptions {
    /// Whether it only reports the steps.
    pub dry_run: bool,
    /// Whether it goes on although nodes of another database may use the object store.
    pub force: bool,
}

/// Repairs a cluster.
pub fn repair_cluster(
    settings: &ClusterSettings,
    options: RepairOptions,
    summarizer: Summarizer,
) -> Result<RepairReport, OpenError> {
    let cluster = ClusterAdmin::connect(settings)?;
    let dry_run = options.dry_run;
    let report = RepairReport { dry_run, ..RepairReport::default() };
    let examiner = Examiner { objects: &cluster.objects, summarizer: Some(summarizer), dry_run };
    let mut repair =
        ClusterRepair { cluster: &cluster, examiner, relisted: HashSet::new(), report };
    if repair.make_current(options)? == Rebuilt::Completely {
        return Ok(repair.report);
    }
    repair.report.shards = 0;
    repair.report.rows = 0;
    // The nodes write meanwhile.
    cluster.with_state(|state| {
        repair.list_unlisted(&state)?;
        repair.remove_damaged(&state)?;
        repair.renew_journal()
    })?;
    Ok(repair.report)
}

struct ClusterRepair<'a> {
    cluster: &'a ClusterAdmin,
    examiner: Examiner<'a>,
    /// The paths of the shards that this repair has added to the catalog.
    relisted: HashSet<String>,
    report: RepairReport,
}

/// How far a repair has got with the catalog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rebuilt {
    /// It was rebuilt, and nothing else is to do.
    Completely,
    /// It was current, or lists objects that the store lacks or has with another length.
    NeedsCheck,
}

impl ClusterRepair<'_> {
    /// Rebuilds the catalog if it has lost commits, unless another process does so meanwhile.
    fn make_current(&mut self, options: RepairOptions) -> Result<Rebuilt, OpenError> {
        let cluster = self.cluster;
        let was_lost = cluster.catalog_loss()?.is_some();
        if options.dry_run {
            let rebuilt = was_lost.then(|| self.rebuild(None)).transpose()?;
            return Ok(rebuilt.map_or(Rebuilt::NeedsCheck, |_| Rebuilt::Completely));
        }
        let wait = || if options.force { Ok(None) } else { cluster.wait_for_silence() };
        loop {
            // Without the claim, so that a refusal keeps no node from its own repair.
            wait()?;
            let rebuilt = cluster.with_repair_claim(|| {
                let silent_entry = wait()?;
                if cluster.catalog_loss()?.is_some() {
                    return self.rebuild(silent_entry);
                }
                if cluster.is_copy()? {
                    cluster.journal.beat()?;
                }
                if was_lost {
                    self.report.steps.push("waited for the repair of another process".to_owned());
                }
                Ok(Rebuilt::NeedsCheck)
            })?;
            match rebuilt {
                Some(rebuilt) => return Ok(rebuilt),
                None => std::thread::sleep(CLAIM_POLL_INTERVAL),
            }
        }
    }

    /// Rebuilds the catalog from the journal, which ends with this entry, or else from the shards.
    fn rebuild(&mut self, last_entry: Option<u64>) -> Result<Rebuilt, OpenError> {
        let (mut rebuild, known) = Rebuild::begin(self.cluster, self.report.dry_run, last_entry)?;
        self.report.steps.append(&mut rebuild.steps);
        let has_journal = known.is_some();
        let mut new = match known {
            Some(known) => rebuild.plan(known)?,
            None => self.plan_from_shards(&mut rebuild)?,
        };
        let has_all = rebuild.finish(&mut new)?;
        self.report.shards = new.shards.len();
        self.report.rows = new.shards.iter().map(|shard| shard.rows).sum();
        self.report.steps.append(&mut rebuild.steps);
        self.report.losses.append(&mut rebuild.losses);
        if has_journal && has_all {
            self.report.steps.push("read no listed shard: `needle check` verifies them".to_owned());
        }
        Ok(if has_all || !has_journal { Rebuilt::Completely } else { Rebuilt::NeedsCheck })
    }

    fn remove_damaged(&mut self, state: &Changes) -> Result<(), OpenError> {
        let ClusterAdmin { catalog, objects, .. } = self.cluster;
        let changes = !self.report.dry_run;
        let examiner = self.examiner;
        let (runs, damaged_runs) =
            VerifiedRuns::read_listed(objects.clone(), ID_INDEX_DIR.into(), &state.runs)?;
        let mut missed_ids = 0;
        let examining = |shard: &ShardMeta| examiner.shard(&shard.path);
        for (shard, examined) in side_by_side::read(&state.shards, |shard| shard.bytes, examining) {
            let damage = match examined? {
                Ok(found) if found.meta.footer != shard.footer => {
                    Some("its footer is not the one in the catalog".to_owned())
                }
                Ok(found) if found.faults.is_empty() => {
                    missed_ids += runs.missed_in(shard, &found)?;
                    None
                }
                Ok(found) => found.faults.into_iter().next(),
                Err(damage) => Some(damage),
            };
            let Some(damage) = damage else {
                self.report.shards += 1;
                self.report.rows += shard.rows;
                continue;
            };
            self.remove_shard(shard, &damage, state)?;
        }
        for object in &state.log_objects {
            let Err(damage) = read_log_object(objects, object)? else { continue };
            let path = log_object::path(object.session, object.number);
            self.quarantine(path.as_ref(), DAMAGED_FOLDER, &damage)?;
            if changes {
                self.cluster.remove_log_object(object.version)?;
            }
        }
        if missed_ids > 0 {
            let step =
                format!("removed the id index, which misses {missed_ids} ids and is rebuilt");
            self.report.steps.push(step);
            changes.then(|| self.cluster.remove_id_index()).transpose()?;
            return Ok(());
        }
        for run in damaged_runs {
            self.report.steps.push(format!("removed run {run} of the id index, which is rebuilt"));
            if changes {
                RunRegistry::replace(catalog.as_ref(), &[run], None).map_err(OpenError::Catalog)?;
            }
        }
        Ok(())
    }

    /// Takes a damaged shard out, and lists its intact segments.
    fn remove_shard(
        &mut self,
        shard: &ShardMeta,
        damage: &str,
        state: &Changes,
    ) -> Result<(), OpenError> {
        let ClusterAdmin { catalog, objects, .. } = self.cluster;
        let mut saved = self.examiner.save_segments(&shard.path)?;
        let rows = saved.iter().map(|segment| segment.meta.rows).sum();
        let rows = SavedRows { saved: rows, of: Some(shard.rows) };
        self.quarantine_shard(&shard.path, DAMAGED_FOLDER, damage, rows)?;
        // An interrupted repair has saved them, and this one has listed them.
        saved.retain(|segment| !self.relisted.contains(&segment.meta.path));
        saved.retain(|segment| state.shards.iter().all(|it| it.path != segment.meta.path));
        self.report.shards += saved.len();
        self.report.rows += saved.iter().map(|segment| segment.meta.rows).sum::<u64>();
        if self.report.dry_run {
            return Ok(());
        }
        Catalog::replace(catalog.as_ref(), None, &[shard])?;
        for segment in saved {
            catalog.forget_replaced(&[&segment.meta.path])?;
            catalog.relist(&segment.meta)?;
        }
        // Now, because an index node would later delete a file that was restored meanwhile.
        if shard_name(&shard.path).is_some() {
            delete_all(objects, vec![Path::from(shard.path.as_str())])?;
            catalog.forget_replaced(&[&shard.path])?;
        }
        Ok(())
    }

    /// Lists the objects that the catalog lacks.
    fn list_unlisted(&mut self, state: &Changes) -> Result<(), OpenError> {
        let ClusterAdmin { catalog, objects, .. } = self.cluster;
        let changes = !self.report.dry_run;
        for object in unlisted::in_doubt(objects, catalog)? {
            match object.read(objects)? {
                Some(Ok((bytes, frames))) => {
                    let records = match changes {
                        true => catalog.adopt(&object, bytes, &frames)?,
                        false => catalog.new_records(&frames)?,
                    };
                    if records > 0 {
                        self.listed(object.path().as_ref(), records);
                    }
                }
                Some(Err(damage)) => {
                    self.quarantine(object.path().as_ref(), DAMAGED_FOLDER, &damage)?;
                    changes.then(|| catalog.give_up(&object)).transpose()?;
                }
                None => {}
            }
        }
        for (path, shard) in unlisted_shards(self.cluster, state)? {
            match shard {
                UnlistedShard::Missing(shard) => {
                    self.listed(&path, shard.rows);
                    (self.report.shards, self.report.rows) =
                        (self.report.shards + 1, self.report.rows + shard.rows);
                    changes.then(|| catalog.relist(&shard)).transpose()?;
                    self.relisted.insert(path);
                    continue;
                }
                UnlistedShard::Copy => self.quarantine(&path, COPIES_FOLDER, IS_COPY)?,
                UnlistedShard::Damaged(damage) => {
                    self.quarantine(&path, DAMAGED_FOLDER, &damage)?;
                }
            }
            changes.then(|| catalog.discard(&path)).transpose()?;
        }
        Ok(())
    }

    fn listed(&mut self, path: &str, records: u64) {
        self.report.steps.push(format!("listed {path}: the catalog lacked {records} records"));
    }

    fn renew_journal(&mut self) -> Result<(), OpenError> {
        match self.cluster.journal.read() {
            Err(JournalError::Damaged { path, found }) => {
                self.report.steps.push(format!("started a new journal after {path}: {found}"));
                (!self.report.dry_run).then(|| self.cluster.journal.write_whole()).transpose()?;
            }
            journal => drop(journal?),
        }
        Ok(())
    }

    /// Copies an object aside. The original is deleted once it is not listed.
    fn quarantine(&mut self, path: &str, folder: &str, why: &str) -> Result<(), OpenError> {
        self.quarantine_shard(path, folder, why, SavedRows::default())
    }

    fn quarantine_shard(
        &mut self,
        path: &str,
        folder: &str,
        why: &str,
        rows: SavedRows,
    ) -> Result<(), OpenError> {
        self.report.steps.push(self.cluster.quarantine(path, folder, why, self.report.dry_run)?);
        if let Some(lost) = rows.lost(path).filter(|_| folder == DAMAGED_FOLDER) {
            self.report.losses.push(format!("queries do not find {lost}"));
            self.note_loss()?;
        }
        Ok(())
    }

    /// Keeps the cluster from updating its earlier backups.
    fn note_loss(&self) -> Result<(), OpenError> {
        if !self.report.dry_run {
            self.cluster.note_loss()?;
        }
        Ok(())
    }
}
