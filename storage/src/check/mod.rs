//! Checks a data folder that no process has open: every checksum, and whether its parts match each
//! other. It changes nothing, and has only a few shards at a time in memory.

mod cluster;
pub(crate) mod folder_health;
mod log;
mod record_ids;
mod rollups;
mod shards;
#[cfg(test)]
pub(crate) mod tests;
mod unlisted_shards;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::executor::block_on;
use object_store::path::Path as ObjectPath;
use object_store::{ObjectMeta, ObjectStore};

use crate::catalog::{Catalog, CatalogCopy, CatalogError, Checkpoint};
use crate::disk::{Disk, LocalDisk, is_bad_medium};
use crate::id_index::VerifiedRuns;
use crate::layout::{CATALOG_FILE, ID_INDEX_DIR, SYSTEM_DIR};
use crate::local_object_store::{DurableLocalStore, spell_as_known};
use crate::ownership::{Identity, shard_name, system_name};
use crate::read::snapshot::Summarizer;
use crate::shard::ShardMeta;
use crate::store::open::{OpenError, lock_for_reading, refuse_unfinished_copy};
use crate::wal::SeqNo;
pub use cluster::check_cluster;
pub(crate) use cluster::read_log_object;
use record_ids::RecordIds;
pub(crate) use rollups::wrong_rollups;
pub(crate) use shards::read_whole;
pub(crate) use unlisted_shards::{UnlistedShard, unlisted_shards};

/// The result of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct CheckReport {
    /// Damage and notes, in the order in which they were found.
    pub findings: Vec<Finding>,
    /// The number of shards that were read completely.
    pub shards: usize,
    /// Records in them.
    pub rows: u64,
    /// Frames of the log that are not in a shard yet.
    pub frames: u64,
    /// The number of runs of the id index.
    #[serde(rename = "directory_runs")]
    pub id_index_runs: usize,
    /// Bytes that were read.
    pub bytes: u64,
}

impl CheckReport {
    /// Whether everything was read and nothing is damaged.
    pub fn is_sound(&self) -> bool {
        self.findings.iter().all(|finding| finding.kind == FindingKind::Note)
    }

    fn damage(&mut self, path: impl Into<String>, found: impl Into<String>, fix: &str) {
        self.findings.push(Finding {
            kind: FindingKind::Damage,
            path: path.into(),
            found: found.into(),
            fix: fix.to_owned(),
        });
    }

    /// Adds an unreadable file: as damage only if the disk is the reason.
    fn not_read(
        &mut self,
        path: impl Into<String>,
        error: impl ToString,
        is_lost: bool,
        lost: &str,
    ) {
        let (kind, fix) =
            if is_lost { (FindingKind::Damage, lost) } else { (FindingKind::Unchecked, LET_READ) };
        let found = format!("cannot be read: {}", error.to_string());
        self.findings.push(Finding { kind, path: path.into(), found, fix: fix.to_owned() });
    }

    fn note(&mut self, path: impl Into<String>, found: impl Into<String>, fix: &str) {
        self.findings.push(Finding {
            kind: FindingKind::Note,
            path: path.into(),
            found: found.into(),
            fix: fix.to_owned(),
        });
    }
}

/// One finding.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Finding {
    /// How bad it is.
    pub kind: FindingKind,
    /// The path below the data folder.
    pub path: String,
    /// What is wrong.
    pub found: String,
    /// What to do.
    #[serde(rename = "mend")]
    pub fix: String,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FindingKind {
    /// Records cannot be read or found, or would be wrong.
    Damage,
    /// The file could not be read, so it is unknown whether it is intact.
    Unchecked,
    /// Information; no record is affected.
    Note,
}

const REPAIR: &str = "run `needle repair`";
const BAD_DISK: &str = "check the kernel log for disk errors, and copy the folder to an \
                        intact disk or restore a backup";
const NEWER: &str = "install the newer version; if none ever ran here, run `needle repair`";
/// For a file that could not be read, whatever its content.
const LET_READ: &str = "give this user read permission, and check again";
const RESTORE: &str = "restore it from a backup, or run `needle repair` to quarantine it; \
                       until then responses report that its records are missing";

/// Checks a data folder. An error means that it is no data folder, or that another process has it
/// open. With a summarizer, it computes the rollups again.
pub fn check(folder: &Path, summarizer: Option<Summarizer>) -> Result<CheckReport, OpenError> {
    let disk: Arc<dyn Disk> = Arc::new(LocalDisk);
    let _lock = lock_for_reading(folder)?;
    let objects: Arc<dyn ObjectStore> =
        Arc::new(DurableLocalStore::new(disk.clone(), folder.to_owned()));
    let mut listed = list(folder, &objects)?;
    let mut check = Check {
        folder,
        disk: disk.as_ref(),
        objects,
        report: CheckReport::default(),
        record_ids: RecordIds::default(),
        logged: BTreeSet::new(),
        summarizer,
    };
    let catalog = check.catalog()?;
    let known = catalog.iter().flat_map(|catalog| &catalog.shards);
    spell_as_known(&mut listed, known.map(|shard| shard.path.as_str()));
    let id_index = check.id_index();
    check.log(catalog.as_ref().map(|catalog| catalog.checkpoint));
    check.postponed_frames();
    check.identity();
    check.shards(catalog.as_ref(), id_index.as_ref(), &listed);
    Ok(check.report)
}

/// The state of a check.
struct Check<'a> {
    folder: &'a Path,
    disk: &'a dyn Disk,
    objects: Arc<dyn ObjectStore>,
    report: CheckReport,
    record_ids: RecordIds,
    /// Frames that are not in a shard yet: those of the log, and postponed ones.
    logged: BTreeSet<SeqNo>,
    summarizer: Option<Summarizer>,
}

/// The content of the catalog.
struct CatalogContents {
    shards: Vec<ShardMeta>,
    checkpoint: Checkpoint,
    replaced: Vec<String>,
}

impl Check<'_> {
    /// Reads the catalog; `None` if it is damaged or missing. An error means that it could not be
    /// examined; it may be intact.
    fn catalog(&mut self) -> Result<Option<CatalogContents>, OpenError> {
        let path = format!("{SYSTEM_DIR}/{CATALOG_FILE}");
        let copy = match CatalogCopy::of(self.disk, &self.folder.join(&path)) {
            Ok(Some(copy)) => copy,
            Ok(None) => {
                self.report.damage(path, "the catalog is missing or empty", REPAIR);
                return Ok(None);
            }
            Err(error) if is_bad_medium(&error.error) => {
                self.report.damage(path, error.to_string(), BAD_DISK);
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        let known = copy.open().and_then(|catalog| {
            let known = CatalogContents {
                shards: catalog.shards()?,
                checkpoint: catalog.checkpoint()?,
                replaced: catalog.replaced()?,
            };
            let empty =
                catalog.recent_requests()?.iter().filter(|request| request.records == 0).count();
            let early =
                catalog.tombstones()?.iter().filter(|tombstone| tombstone.before.0 == 0).count();
            Ok((known, empty, early))
        });
        match known {
            Ok((known, empty, early)) => {
                if empty + early > 0 {
                    let found = format!(
                        "{empty} accepted requests have no records, {early} deletions match none"
                    );
                    self.report.damage(path, found, REPAIR);
                }
                Ok(Some(known))
            }
            Err(error @ CatalogError::Newer { .. }) => {
                self.report.damage(path, error.to_string(), NEWER);
                Ok(None)
            }
            Err(error) if error.is_damage() => {
                self.report.damage(path, error.to_string(), REPAIR);
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn identity(&mut self) {
        match Identity::read_intact(&self.objects) {
            Ok(Some(_)) => {}
            Ok(None) => self.report.note(
                Identity::path(),
                "is damaged, so `needle backup --update` may refuse; no record is affected",
                "delete it, and make a new backup in an empty destination",
            ),
            Err(error) => self.report.not_read(Identity::path(), error, false, LET_READ),
        }
    }

    fn id_index(&mut self) -> Option<VerifiedRuns> {
        match VerifiedRuns::read(self.objects.clone(), ObjectPath::from(ID_INDEX_DIR)) {
            Ok(runs) => {
                self.report.id_index_runs = runs.len();
                self.report.bytes += runs.bytes();
                for (path, found) in &runs.complaints {
                    self.report.damage(
                        path,
                        found,
                        "no record is lost: the next start rebuilds it from the shards",
                    );
                }
                Some(runs)
            }
            Err(error) => {
                self.report.damage(
                    ID_INDEX_DIR,
                    error.to_string(),
                    "no record is lost: `needle repair` rebuilds it from the shards",
                );
                None
            }
        }
    }
}

/// Every object of the folder; an error if it has none of needle's files, or is an unfinished copy.
pub(crate) fn list(
    folder: &Path,
    objects: &Arc<dyn ObjectStore>,
) -> Result<Vec<ObjectMeta>, OpenError> {
    let listed: Vec<_> = block_on(objects.list(None).collect());
    let listed: Result<Vec<ObjectMeta>, _> = listed.into_iter().collect();
    let mut listed = listed.map_err(|error| OpenError::Shards(error.to_string()))?;
    let ours = |object: &ObjectMeta| {
        let path = object.location.as_ref();
        system_name(path).is_some() || shard_name(path).is_some()
    };
    if !listed.iter().any(ours) {
        return Err(OpenError::NoFolder(folder.to_owned()));
    }
    refuse_unfinished_copy(objects, &folder.display())?;
    listed.sort_by(|one, other| one.location.cmp(&other.location));
    Ok(listed)
}
