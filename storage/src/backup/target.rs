//! Decides whether a copy may write to a place, and marks the place as an unfinished copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::ObjectStore;

use super::attempt::{self, Attempt};
use super::source::objects_in;
use super::{DataLocation, unusable};
use crate::disk::{Disk as _, FolderLock, LocalDisk};
use crate::layout::{
    BACKUP_SOURCE_FILE, CATALOG_FILE, LINEAGE_DIR, POSTPONED_DIR, SYSTEM_DIR, WAL_DIR,
};
use crate::ownership::{Place, UnfinishedCopy, folders_of, shard_name, system_name};
use crate::store::cluster::{ClusterAdmin, ObjectsAt};
use crate::store::open::{OpenError, lock};

/// What only a server writes to the system folder. A copy beside it would mix two histories.
const OF_SERVER: [&str; 3] = [WAL_DIR, POSTPONED_DIR, "catalog.db-wal"];
/// The same, but the nodes of a cluster that a copy fills may have written it.
const OF_NODES: [&str; 3] = [LINEAGE_DIR, "log", "ids"];

/// The length of each file, by its path.
pub(super) type Listing = BTreeMap<String, u64>;

/// The place that a copy writes to.
pub(super) struct Target {
    pub(super) place: Place,
    pub(super) objects: Arc<dyn ObjectStore>,
    pub(super) kind: Kind,
}

pub(super) enum Kind {
    Folder { _lock: FolderLock },
    Objects { _threads: ObjectsAt },
    Cluster(ClusterAdmin),
}

impl Target {
    /// Fails if a new place would be inside or around another one. Then nothing is written.
    pub(super) fn open(location: &DataLocation) -> Result<Target, OpenError> {
        let place = location.place();
        let (objects, kind) = match (location, &place) {
            (DataLocation::Cluster(settings), _) => {
                let cluster = ClusterAdmin::connect_to_fill(settings)?;
                refuse_nested(&place, &cluster.objects, |parent| ObjectsAt::open(parent).ok())?;
                (cluster.objects.clone(), Kind::Cluster(cluster))
            }
            (_, Place::Prefix(address)) => {
                let backup = ObjectsAt::open(address.as_str())?;
                refuse_nested(&place, &backup.objects, |parent| ObjectsAt::open(parent).ok())?;
                (backup.objects.clone(), Kind::Objects { _threads: backup })
            }
            (_, Place::Folder(folder)) => {
                if let DataLocation::Objects(address) = location {
                    // An invalid address is not the name of a folder.
                    ObjectsAt::open(address)?;
                }
                let (objects, own) = (objects_in(folder), folder.join(SYSTEM_DIR));
                LocalDisk.list(folder).map_err(unusable("list", folder))?;
                refuse_nested(&place, &objects, |_| None)?;
                LocalDisk.create_folder(&own).map_err(unusable("create", &own))?;
                (objects, Kind::Folder { _lock: lock(folder, &own)? })
            }
        };
        Ok(Target { place, objects, kind })
    }

    pub(super) fn list(&self) -> Result<Listing, OpenError> {
        list(&self.objects)
    }

    /// Begins a copy in an empty place or an update of a backup, or takes over an unfinished copy
    /// of the same source.
    pub(super) fn take(
        &self,
        copy: &UnfinishedCopy,
        is_update: bool,
    ) -> Result<Attempt, OpenError> {
        let is_unmarked = !self.has_unfinished(copy)?;
        let is_new = is_unmarked && !is_update;
        if let Kind::Cluster(cluster) = &self.kind {
            // An earlier attempt may have filled the catalog.
            let is_filled = || matches!(cluster.catalog_loss(), Ok(None));
            cluster
                .require_empty()
                .or_else(|e| if !is_new && is_filled() { Ok(()) } else { Err(e) })?;
        }
        self.require_no_data(&self.list()?, is_new)?;
        if is_unmarked {
            attempt::mark(&self.objects, copy)?;
            // Of two commands that begin at once, the one whose marker counts goes on.
            self.has_unfinished(copy)?;
        }
        let attempt = Attempt::begin(self.objects.clone(), copy.clone())?;
        // Since the first look, another command may have finished, or a node may have written.
        let present = self.list()?;
        let is_used = match &self.kind {
            Kind::Cluster(cluster) => is_new && !cluster.hold_if_empty()?,
            _ => is_new && present.keys().any(|path| system_name(path) == Some(CATALOG_FILE)),
        };
        if !is_used && present.contains_key(&UnfinishedCopy::path()) {
            return Ok(attempt);
        }
        if is_new {
            attempt.finish()?;
        }
        attempt.withdraw();
        Err(OpenError::Settings(
            "another process has filled the destination meanwhile: give an empty one".to_owned(),
        ))
    }

    /// Whether the place is an unfinished copy. Fails if it is one of another source.
    fn has_unfinished(&self, copy: &UnfinishedCopy) -> Result<bool, OpenError> {
        match block_on(UnfinishedCopy::read(&self.objects))? {
            Some(other) if !other.source.is_empty() && other.source != copy.source => {
                Err(OpenError::Settings(format!(
                    "{} is an unfinished copy of {}, not of {}: continue it with the same `needle \
                     {}`, or give an empty destination",
                    self.place, other.source, copy.source, other.command
                )))
            }
            other => Ok(other.is_some()),
        }
    }

    /// Fails if the place has data that no copy wrote. In an unfinished copy there may be shards
    /// and a catalog.
    fn require_no_data(&self, present: &Listing, is_new: bool) -> Result<(), OpenError> {
        let is_cluster = matches!(self.kind, Kind::Cluster(_));
        let is_data = |path: &&String| match system_name(path).and_then(|n| n.split('/').next()) {
            Some(CATALOG_FILE) => is_new || is_cluster,
            Some("log") if is_new => true,
            Some(name) => OF_SERVER.contains(&name) || (!is_cluster && OF_NODES.contains(&name)),
            None => is_new && shard_name(path).is_some(),
        };
        if let Some(path) = present.keys().find(is_data) {
            let is_backup = present.keys().any(|it| system_name(it) == Some(BACKUP_SOURCE_FILE));
            let hint = if is_backup && is_new {
                ", or update it with `needle backup --update`"
            } else {
                ""
            };
            return Err(OpenError::Settings(format!(
                "the destination has data already ({path}): give an empty one{hint}"
            )));
        }
        self.require_no_links([UnfinishedCopy::path().as_str()])
    }

    /// Fails if one of these paths leads through a symbolic link. The listing does not show what is
    /// behind it, which may be the files of another place.
    pub(super) fn require_no_links<'a>(
        &self,
        paths: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), OpenError> {
        let Place::Folder(root) = &self.place else { return Ok(()) };
        let folders: BTreeSet<&str> = paths.into_iter().flat_map(folders_of).collect();
        folders.iter().find(|folder| root.join(folder).is_symlink()).map_or(Ok(()), |link| {
            Err(OpenError::Settings(format!(
                "the destination has a symbolic link ({link}): give an empty one"
            )))
        })
    }
}

/// Fails if a place that no copy has begun is inside or around another place.
fn refuse_nested(
    place: &Place,
    objects: &dyn ObjectStore,
    open: impl Fn(&str) -> Option<ObjectsAt>,
) -> Result<(), OpenError> {
    let present = list(objects)?;
    if present.contains_key(&UnfinishedCopy::path()) {
        return Ok(());
    }
    place.require_none_inside(present.keys().map(String::as_str)).map_err(OpenError::Settings)?;
    place.require_none_around(open).map_err(OpenError::Settings)
}

fn list(objects: &dyn ObjectStore) -> Result<Listing, OpenError> {
    let listed = objects.list(None).map_ok(|object| (object.location.into(), object.size));
    Ok(block_on(listed.try_collect())?)
}
