//! Repairs a cluster, whose nodes may be running. A catalog that is empty or has lost commits is
//! rebuilt. If it is current, or a shard is missing, damaged objects are taken out, and those that
//! the catalog lacks are listed.

mod rebuild;

use std::collections::HashSet;

use futures::executor::block_on;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use self::rebuild::Rebuilt;
use super::examine::Examiner;
use super::saved_rows::SavedRows;
use super::{COPIES_FOLDER, DAMAGED_FOLDER, RepairReport};
use crate::catalog::Catalog;
use crate::check::{UnlistedShard, read_log_object, read_whole, unlisted_shards};
use crate::id_index::{RunRegistry, VerifiedRuns};
use crate::layout::{ID_INDEX_DIR, SYSTEM_DIR};
use crate::local_object_store::is_lost;
use crate::ownership::shard_name;
use crate::read::snapshot::Summarizer;
use crate::shard::ShardMeta;
use crate::side_by_side;
use crate::store::cluster::{
    Changes, ClusterAdmin, ClusterSettings, JournalError, delete_all, log_object, unlisted,
};
use crate::store::open::OpenError;

const IS_COPY: &str = "its record ids are those of other objects or of another history";

/// Repairs a cluster. With `dry_run` it only reports the steps.
pub fn repair_cluster(
    settings: &ClusterSettings,
    dry_run: bool,
    summarizer: Summarizer,
) -> Result<RepairReport, OpenError> {
    let cluster = ClusterAdmin::connect(settings)?;
    let report = RepairReport { dry_run, ..RepairReport::default() };
    let examiner = Examiner { objects: &cluster.objects, summarizer: Some(summarizer), dry_run };
    let mut repair =
        ClusterRepair { cluster: &cluster, examiner, relisted: HashSet::new(), report };
    if cluster.catalog_loss()?.is_some() {
        if repair.rebuild()? == Rebuilt::Completely || dry_run {
            return Ok(repair.report);
        }
        (repair.report.shards, repair.report.rows) = (0, 0);
    }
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

impl ClusterRepair<'_> {
    fn remove_damaged(&mut self, state: &Changes) -> Result<(), OpenError> {
        let ClusterAdmin { catalog, objects, .. } = self.cluster;
        let changes = !self.report.dry_run;
        let examiner = self.examiner;
        let examining = |shard: &ShardMeta| examiner.shard(&shard.path);
        for (shard, examined) in side_by_side::read(&state.shards, |shard| shard.bytes, examining) {
            let damage = match examined? {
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
        for run in VerifiedRuns::read_listed(objects.clone(), ID_INDEX_DIR.into(), &state.runs)?.1 {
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
        let is_missing = matches!(
            block_on(self.cluster.objects.head(&Path::from(path))),
            Err(object_store::Error::NotFound { .. })
        );
        self.report.steps.push(match is_missing {
            true => format!("removed {path} from the catalog: it is missing"),
            false => format!("moved {path} to {SYSTEM_DIR}/{folder}: {why}"),
        });
        if let Some(lost) = rows.lost(path).filter(|_| folder == DAMAGED_FOLDER) {
            self.report.losses.push(format!("queries do not find {lost}"));
        }
        if self.report.dry_run {
            return Ok(());
        }
        let to = Path::from(format!("{SYSTEM_DIR}/{folder}/{path}"));
        match read_whole(&self.cluster.objects, path) {
            Err(error) if is_lost(&error) => {}
            read => match block_on(self.cluster.objects.put(&to, read?.into())) {
                // An earlier repair has kept a copy.
                Ok(_) | Err(object_store::Error::AlreadyExists { .. }) => {}
                Err(error) => return Err(error.into()),
            },
        }
        Ok(())
    }
}
