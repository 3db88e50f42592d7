//! Finds out whether the bucket of a cluster keeps deleted objects as old versions.
//!
//! With versioning, S3 and Azure give each new object a version id (`VERSION_HEADER` in the clients
//! of `object_store`). Reading that of the newest journal entry needs no further permission.

use futures::executor::block_on;
use object_store::{ObjectStore, ObjectStoreExt as _};

use super::admin::ObjectsAt;
use super::journal;
use super::settings::ClusterSettings;
use crate::store::open::OpenError;

/// What a bucket shows of its versioning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketVersioning {
    /// New objects get a version id.
    Enabled,
    /// They get none.
    Disabled,
    /// The bucket has no journal, or its objects do not show it.
    Unknown,
}

impl BucketVersioning {
    /// What versioning means for the records.
    pub const EFFECT: &str =
        "the bucket has versioning, so deleted and expired records stay in noncurrent versions";
    /// What to do about it.
    pub const REMEDY: &str = "make sure that a lifecycle rule removes noncurrent versions and \
        expired delete markers (\"Versioned buckets\" in docs/cluster.md)";

    /// Asks the bucket of a cluster.
    pub fn of_cluster(settings: &ClusterSettings) -> Result<BucketVersioning, OpenError> {
        let store = ObjectsAt::open(&settings.store)?;
        Ok(BucketVersioning::read(&store.objects, &settings.store)?)
    }

    pub(crate) fn read(
        objects: &dyn ObjectStore,
        address: &str,
    ) -> object_store::Result<BucketVersioning> {
        // Google gives every object a generation, which the client reports as its version.
        if address.starts_with("gs:") {
            return Ok(BucketVersioning::Unknown);
        }
        let entries = block_on(objects.list_with_delimiter(Some(&journal::folder())))?.objects;
        let Some(newest) = entries.iter().map(|entry| &entry.location).max() else {
            return Ok(BucketVersioning::Unknown);
        };
        let version = match block_on(objects.head(newest)) {
            Err(object_store::Error::NotFound { .. }) => return Ok(BucketVersioning::Unknown),
            entry => entry?.version,
        };
        Ok(match version.as_deref() {
            None | Some("" | "null") => BucketVersioning::Disabled,
            Some(_) => BucketVersioning::Enabled,
        })
    }
}
