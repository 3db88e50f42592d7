//! Stores the list of shards, and the last frame of the log that is completely in shards.

mod read_only;
mod row_checksums;
mod sqlite;
mod tombstone;

use std::fmt::Debug;

use crate::id_index::RunSize;
use crate::model::{RecordId, Tenant, UnixNanos};
use crate::retention::Retention;
use crate::shard::{ColumnType, ShardMeta};
use crate::wal::{AcceptedRequest, SeqNo};

pub(crate) use read_only::{
    CatalogCopy, CopyError, JOURNAL_SUFFIX, RecoveredCatalog, TombstoneRow, write_catalog,
};
pub(crate) use sqlite::{FORMAT, SqliteCatalog, shard as shard_of_row};
pub use tombstone::RecordList;
pub(crate) use tombstone::{Target, Tombstone};

/// How far the log is in shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    /// Every frame up to this one is in shards. It only moves forward. In a cluster: the claim
    /// whose records are in the shards.
    pub(crate) flushed: SeqNo,
    /// The id that the next record gets if the log has no later frame.
    pub(crate) next_record: RecordId,
    /// The id that the next flush of a tenant's signal gets. It only grows, so that no id is used
    /// twice.
    pub(crate) next_flush_id: u64,
}

/// What a flush publishes, in one transaction.
#[derive(Clone, Debug, Default)]
pub(crate) struct FlushCommit {
    pub(crate) shards: Vec<ShardMeta>,
    pub(crate) checkpoint: Checkpoint,
    /// Requests whose frames are removed from the log but which a client may still repeat.
    pub(crate) seen: Vec<AcceptedRequest>,
    /// Requests that arrived earlier than this are removed from the deduplication window.
    pub(crate) seen_since: UnixNanos,
    /// The run of the id index with the ids of the shards. One machine adds it afterwards.
    pub(crate) id_run: Option<RunSize>,
}

/// A deletion: it applies to the records of its targets that were accepted earlier.
#[derive(Clone, Debug)]
pub(crate) struct Deletion<'a> {
    pub(crate) tenant: &'a Tenant,
    pub(crate) targets: &'a [Target],
    pub(crate) before: RecordId,
    pub(crate) time: UnixNanos,
}

/// The list of shards.
pub(crate) trait Catalog: Send + Sync + Debug {
    /// All shards.
    fn shards(&self) -> Result<Vec<ShardMeta>, CatalogError>;
    /// Adds shards and moves the checkpoint: both or neither. When this returns it is durable.
    /// Publishing the same shard twice changes nothing.
    fn publish(&self, publication: &FlushCommit) -> Result<(), CatalogError>;
    /// Replaces shards by one shard or by none: all or nothing, durable when it returns. The old
    /// shards are then `replaced`: no longer listed, their files still on disk.
    fn replace(
        &self,
        written: Option<&ShardMeta>,
        replaced: &[&ShardMeta],
    ) -> Result<(), CatalogError>;
    /// Makes sure that a failed [`Catalog::replace`] never publishes the shard with this path.
    /// Returns false if it was published. A cluster does that by its claims.
    fn abandon(&self, _path: &str) -> Result<bool, CatalogError> {
        Ok(false)
    }
    /// Removes these replaced shards from the list, because their files are deleted.
    fn forget_replaced(&self, paths: &[&str]) -> Result<(), CatalogError>;
    /// Deletions whose records may still be on disk or in memory.
    fn tombstones(&self) -> Result<Vec<Tombstone>, CatalogError>;
    /// Stores a deletion, one tombstone for each target; durable when it returns.
    fn add_tombstones(&self, deletion: &Deletion<'_>) -> Result<Vec<Tombstone>, CatalogError>;
    /// Removes these tombstones, because no record that they hide is left.
    fn forget_tombstones(&self, numbers: &[u64]) -> Result<(), CatalogError>;
    /// The column of each of these keys, whatever their case. A key without one gets the one that
    /// is given here, durably.
    fn column_types(
        &self,
        tenant: &Tenant,
        wanted: &[ColumnType],
    ) -> Result<Vec<ColumnType>, CatalogError>;

    /// Whether any key of a tenant has a column.
    fn has_column_types(&self, tenant: &Tenant) -> Result<bool, CatalogError>;

    /// The retention that was last applied to the shards.
    fn retention(&self) -> Result<Option<Retention>, CatalogError>;
    /// Stores the retention that is applied to the shards.
    fn save_retention(&self, retention: &Retention) -> Result<(), CatalogError>;
}

/// Why an operation on the catalog failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CatalogError {
    /// SQLite returned an error.
    #[error("catalog {path}: {error}{}", remedy(.error))]
    Sqlite {
        /// The file.
        path: std::path::PathBuf,
        /// The error.
        error: rusqlite::Error,
    },
    /// The content of the file is damaged.
    #[error(
        "catalog {path} is damaged ({found}): restore it from a backup, or run `needle repair`, \
         which rebuilds it from the shards"
    )]
    Damaged {
        /// The file.
        path: std::path::PathBuf,
        /// What the check found.
        found: String,
    },
    /// PostgreSQL refused a change, or does not answer.
    #[error("catalog {address}: {reason}")]
    Postgres {
        /// Its address, without the password.
        address: String,
        /// Why.
        reason: String,
        /// Whether the same call can work later.
        is_temporary: bool,
    },
    /// A newer version of needle wrote the file.
    #[error(
        "catalog {path} has format {found}, this version of needle reads up to {known}: \
         install the newer version"
    )]
    Newer {
        /// The file.
        path: std::path::PathBuf,
        /// The format of the file.
        found: u32,
        /// The newest format that this program reads.
        known: u32,
    },
}

impl CatalogError {
    /// Whether the content of the file is wrong. Other errors do not mean that the file is damaged.
    pub(crate) fn is_damage(&self) -> bool {
        match self {
            CatalogError::Sqlite { error, .. } => is_damage(error),
            CatalogError::Damaged { .. } => true,
            CatalogError::Newer { .. } | CatalogError::Postgres { .. } => false,
        }
    }
}

/// Whether SQLite reports wrong content, and not a failed read or write.
fn is_damage(error: &rusqlite::Error) -> bool {
    use rusqlite::ErrorCode::{
        CannotOpen, DatabaseBusy, DatabaseLocked, DiskFull, FileLockingProtocolFailed, OutOfMemory,
        PermissionDenied, ReadOnly, SystemIoFailure,
    };
    let of_the_system = [
        CannotOpen,
        DatabaseBusy,
        DatabaseLocked,
        DiskFull,
        FileLockingProtocolFailed,
        OutOfMemory,
        PermissionDenied,
        ReadOnly,
        SystemIoFailure,
    ];
    error.sqlite_error_code().is_none_or(|code| !of_the_system.contains(&code))
}

/// What the operator can do about an error of SQLite.
fn remedy(error: &rusqlite::Error) -> &'static str {
    use rusqlite::ErrorCode::{
        CannotOpen, DatabaseBusy, DatabaseLocked, DiskFull, FileLockingProtocolFailed, OutOfMemory,
        PermissionDenied, ReadOnly, SystemIoFailure,
    };
    match error.sqlite_error_code() {
        Some(DiskFull) => "; free some space",
        Some(CannotOpen | PermissionDenied | ReadOnly) => "; give this user write permission there",
        Some(DatabaseBusy | DatabaseLocked | FileLockingProtocolFailed) => {
            "; stop the other process that has the file open"
        }
        Some(OutOfMemory) => "; give it more memory",
        Some(SystemIoFailure) => "; check the kernel log for disk errors",
        _ => {
            "; restore it from a backup, or run `needle repair`, which rebuilds it from the shards"
        }
    }
}

/// A column as a catalog stores it: the letter of its kind, then its key.
pub(crate) fn column_text((key, kind): &ColumnType) -> String {
    format!("{}{key}", char::from(kind.letter()))
}

/// The reverse of [`column_text`].
pub(crate) fn column_of(text: &str) -> Option<ColumnType> {
    use crate::model::ValueKind::{Bool, Double, Int, String};
    [String, Int, Double, Bool]
        .into_iter()
        .find_map(|kind| Some((text.strip_prefix(char::from(kind.letter()))?.to_owned(), kind)))
}
