//! Names the files and folders below the data folder.

/// The folder for everything that is not a shard. No tenant's name begins with `_`.
pub(crate) const SYSTEM_DIR: &str = "_needle";
/// Inside it: the catalog, the log, the reserve file, the id index.
pub(crate) const CATALOG_FILE: &str = "catalog.db";
pub(crate) const WAL_DIR: &str = "wal";
/// Frames of the log that need more memory to replay than there was.
pub(crate) const POSTPONED_DIR: &str = "postponed";
/// The markers that tie the store of a cluster to its catalog.
pub(crate) const LINEAGE_DIR: &str = "cluster";
/// The marker of a copy that is not finished, and the lists of the files that it writes.
pub(crate) const UNFINISHED_COPY_FILE: &str = "unfinished-copy";
pub(crate) const ATTEMPTS_DIR: &str = "copying";
/// In a backup: the place that it is a copy of.
pub(crate) const BACKUP_SOURCE_FILE: &str = "backup-source";
/// The epochs of a data folder, a backup or a cluster.
pub(crate) const IDENTITY_FILE: &str = "identity";
pub(crate) const RESERVE_FILE: &str = "reserve";
pub(crate) const ID_INDEX_DIR: &str = "_needle/ids";
/// Where a repair keeps damaged objects, and shards whose records are elsewhere, below `_needle`.
pub(crate) const DAMAGED_FOLDER: &str = "damaged";
pub(crate) const COPIES_FOLDER: &str = "copies";
