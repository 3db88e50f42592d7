//! Checks that a catalog and an object store belong together. A wrong or an old catalog would hide
//! records, give out names again, and take objects for garbage.
//!
//! A catalog has a random *lineage*. The object store has empty *markers*, named after the lineage
//! and a version that the catalog has reached. That is version 0. Index nodes of catalog format 1,
//! which has no journal, also wrote one of the last seconds.

use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload, Result};

use super::postgres::catalog::PostgresCatalog;
use super::postgres::row::unsigned;
use crate::catalog::CatalogError;
use crate::layout::{LINEAGE_DIR, SYSTEM_DIR};

pub(super) const WRONG_STORE: &str =
    "the object store has nothing of this catalog's cluster: give the --store of the other nodes";
pub(super) const WRONG_CATALOG: &str = "the object store belongs to another catalog: give the \
    --catalog of the other nodes, or rebuild a lost one in an empty database with `needle repair`";

/// A version of a catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Marker {
    pub(crate) lineage: String,
    pub(crate) version: u64,
}

fn folder() -> Path {
    Path::from_iter([SYSTEM_DIR, LINEAGE_DIR])
}

impl Marker {
    /// All markers, oldest first.
    pub(super) async fn list(objects: &dyn ObjectStore) -> Result<Vec<Marker>> {
        let listed: Vec<_> = objects.list(Some(&folder())).try_collect().await?;
        let parsed = listed.iter().filter_map(|object| {
            let (lineage, version) = object.location.filename()?.rsplit_once('.')?;
            Some(Marker { lineage: lineage.to_owned(), version: version.parse().ok()? })
        });
        let mut markers: Vec<Marker> = parsed.collect();
        markers.sort_by_key(|marker| marker.version);
        Ok(markers)
    }

    pub(super) fn path(&self) -> Path {
        folder().join(format!("{}.{}", self.lineage, self.version))
    }

    pub(super) async fn write(&self, objects: &dyn ObjectStore) -> Result<()> {
        objects.put(&self.path(), PutPayload::new()).await.map(drop)
    }
}

impl PostgresCatalog {
    /// The current version, and whether transactions are known to be lost.
    pub(super) fn marker(&self) -> std::result::Result<(Marker, bool), CatalogError> {
        self.transaction(async |connection| {
            let head = connection.one("select lineage, version, lost from head", &[]).await?;
            Ok((Marker { lineage: head.get(0), version: unsigned(&head, 1) }, head.get(2)))
        })
    }
}
