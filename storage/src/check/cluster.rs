//! Checks every object that the catalog of a cluster lists, and looks for those that it lacks. The
//! nodes may be running.

use std::collections::BTreeSet;

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::ObjectStore;
use object_store::path::Path;

use super::record_ids::RecordIds;
use super::shards::read_whole;
use super::{Check, CheckReport, REPAIR, RESTORE, UnlistedShard, unlisted_shards};
use crate::disk::LocalDisk;
use crate::id_index::VerifiedRuns;
use crate::layout::{ID_INDEX_DIR, SYSTEM_DIR};
use crate::local_object_store::is_lost;
use crate::memtable::LogObject;
use crate::read::snapshot::Summarizer;
use crate::store::cluster::{
    BucketVersioning, ClusterAdmin, ClusterSettings, JournalError, log_object, unlisted,
};
use crate::store::open::OpenError;
use crate::wal::Frame;

/// The first address after an upgrade from 0.2.0 is accepted although it lacks objects.
const COPY_AGAIN: &str = "if --store is an incomplete copy, stop all nodes and complete it";

/// Checks a cluster. An error means that it could not be examined.
pub fn check_cluster(
    settings: &ClusterSettings,
    summarizer: Summarizer,
) -> Result<CheckReport, OpenError> {
    let cluster = ClusterAdmin::connect(settings)?;
    let mut check = Check {
        folder: settings.store.as_ref(),
        disk: &LocalDisk,
        objects: cluster.objects.clone(),
        report: CheckReport::default(),
        record_ids: RecordIds::default(),
        logged: BTreeSet::new(),
        summarizer: Some(summarizer),
    };
    if let Some(reason) = cluster.catalog_loss()? {
        check.report.damage("catalog", reason, "no node writes until then");
        return Ok(check.report);
    }
    cluster.with_state(|state| {
        let (runs, _) =
            VerifiedRuns::read_listed(cluster.objects.clone(), ID_INDEX_DIR.into(), &state.runs)?;
        (check.report.id_index_runs, check.report.bytes) = (runs.len(), runs.bytes());
        runs.complaints.iter().for_each(|(path, found)| check.report.damage(path, found, REPAIR));
        state.log_objects.iter().try_for_each(|object| check.log_object(object))?;
        check.listed_shards(&state.shards, Some(&runs));
        check.unlisted_log_objects(&cluster)?;
        for (path, shard) in unlisted_shards(&cluster, &state)? {
            check.unlisted_shard(path, shard);
        }
        for folder in ["copies", "damaged"].map(|name| Path::from_iter([SYSTEM_DIR, name])) {
            let count =
                block_on(cluster.objects.list(Some(&folder)).try_collect::<Vec<_>>())?.len();
            if count > 0 {
                let found = format!("has {count} objects that a repair has quarantined");
                check.report.note(folder, found, "remove them: no deletion or retention applies");
            }
        }
        match cluster.journal.read() {
            Err(JournalError::Damaged { path, found }) => check.report.damage(path, found, REPAIR),
            journal => drop(journal?),
        }
        for finding in check.report.findings.iter_mut().filter(|finding| finding.fix == RESTORE) {
            finding.fix = format!("{COPY_AGAIN}; otherwise {RESTORE}");
        }
        check.identity();
        if BucketVersioning::read(&cluster.objects, &settings.store)? == BucketVersioning::Enabled {
            check.report.note("bucket", BucketVersioning::EFFECT, BucketVersioning::REMEDY);
        }
        Ok(check.report)
    })
}

impl Check<'_> {
    fn unlisted_log_objects(&mut self, cluster: &ClusterAdmin) -> Result<(), OpenError> {
        for object in unlisted::in_doubt(&cluster.objects, &cluster.catalog)? {
            match object.read(&self.objects)? {
                Some(Ok((_, frames))) => match cluster.catalog.new_records(&frames)? {
                    0 => {}
                    records => self.report.damage(object.path(), not_listed(records), REPAIR),
                },
                Some(Err(damage)) => self.report.damage(object.path(), damage, REPAIR),
                None => {}
            }
        }
        Ok(())
    }

    fn unlisted_shard(&mut self, path: String, shard: UnlistedShard) {
        match shard {
            UnlistedShard::Missing(shard) => {
                self.report.damage(path, not_listed(shard.rows), REPAIR);
            }
            UnlistedShard::Damaged(damage) => self.report.damage(path, damage, REPAIR),
            UnlistedShard::Copy => self.report.note(
                path,
                "is not in the catalog, and its record ids are those of other objects or of another \
                 history",
                "`needle repair` moves it away",
            ),
        }
    }

    fn log_object(&mut self, object: &LogObject) -> Result<(), OpenError> {
        let path = log_object::path(object.session, object.number).to_string();
        self.report.bytes += object.bytes;
        let read = read_log_object(&self.objects, object)?;
        let (_, frames) =
            read.inspect_err(|found| self.report.damage(&path, found, RESTORE)).unwrap_or_default();
        for frame in frames {
            self.report.frames += 1;
            let twice = self.record_ids.add_frame(&path, frame.record_first.0, frame.record_count);
            if let Some((number, other)) = twice {
                self.report.damage(&path, format!("record {number} is also in {other}"), REPAIR);
            }
        }
        Ok(())
    }
}

fn not_listed(records: u64) -> String {
    format!("is not in the catalog, so queries do not find {records} records")
}

/// The description of a log object's decoder and its frames, or its damage.
type VerifiedLogObject = Result<(String, Vec<Frame>), String>;

/// Reads and verifies a listed log object. An error means that it may be intact.
pub(crate) fn read_log_object(
    objects: &dyn ObjectStore,
    object: &LogObject,
) -> Result<VerifiedLogObject, OpenError> {
    match read_whole(objects, log_object::path(object.session, object.number).as_ref()) {
        Err(error) if is_lost(&error) => Ok(Err(error.to_string())),
        read => Ok(log_object::parse_listed(read?, object)),
    }
}
