//! Guards the beginning of a cluster: its store is no other place, and no node uses it while a copy
//! fills it.

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode, PutOptions};

use super::admin::{ClusterAdmin, ObjectsAt};
use super::lineage::Marker;
use super::metrics::ObjectRequests;
use super::network::Network;
use super::objects::create::Replace;
use super::postgres::history::stop_writes_if;
use super::{objects, outage};
use crate::layout::{CATALOG_FILE, LINEAGE_DIR};
use crate::model::RecordId;
use crate::ownership::{Identity, Place, shard_name, system_name};
use crate::store::open::OpenError;

const STORE_IN_USE: &str = "the object store has a data folder or a backup: give an empty prefix \
    with --store, and copy the data there with `needle migrate` or `needle restore`";

/// The inner error says why a new cluster cannot begin in this store.
fn require_unused(
    store: &dyn ObjectStore,
    address: &str,
    network: &Network,
) -> object_store::Result<Result<(), String>> {
    let listed: Vec<ObjectMeta> = block_on(store.list(None).try_collect())?;
    let paths = || listed.iter().map(|object| object.location.as_ref());
    let system_names = || paths().filter_map(|path| system_name(path)?.split('/').next());
    // A node that starts at the same time may have written shards already.
    let has_begun = system_names().any(|name| name == LINEAGE_DIR);
    let has_shards = !has_begun && paths().any(|path| shard_name(path).is_some());
    if has_shards || system_names().any(|name| name == CATALOG_FILE) {
        return Ok(Err(STORE_IN_USE.to_owned()));
    }
    let place = Place::of_address(address);
    let open = |parent: &str| objects::open(parent, network, ObjectRequests::default()).ok();
    Ok(place.require_none_inside(paths()).and_then(|()| place.require_none_around(open)))
}

impl AsRef<dyn ObjectStore> for ObjectsAt {
    fn as_ref(&self) -> &dyn ObjectStore {
        self.objects.as_ref()
    }
}

impl ClusterAdmin {
    /// Begins a cluster if neither the catalog nor the object store has one.
    pub(super) fn begin_if_new(&self) -> Result<(), OpenError> {
        let markers = || block_on(Marker::list(&self.objects));
        let is_unmarked = markers().map_err(|error| outage::of_store(&error))?.is_empty();
        let (own, _) = self.catalog.marker().map_err(OpenError::of_joining)?;
        if !is_unmarked || own.version > 0 {
            return Ok(());
        }
        let unused = require_unused(&self.objects, &self.settings.store, &self.network);
        unused.map_err(|error| outage::of_store(&error))?.map_err(OpenError::Cluster)?;
        self.create_identity().map_err(|error| outage::of_store(&error))?;
        // Nodes that start at the same time write the same marker.
        match block_on(own.write(&self.objects)) {
            Err(error) if !markers().is_ok_and(|found| found.contains(&own)) => {
                Err(outage::of_store(&error))
            }
            _ => Ok(()),
        }
    }

    /// Gives a new cluster its identity, unless a node that starts at the same time is faster.
    fn create_identity(&self) -> object_store::Result<()> {
        let mut identity = Identity::default();
        identity.begin_epoch(RecordId(1));
        let path = Identity::path().into();
        match block_on(self.objects.put(&path, identity.to_bytes().into())) {
            Err(error) if block_on(self.objects.head(&path)).is_err() => Err(error),
            _ => Ok(()),
        }
    }

    /// Gives the records from this id on an epoch of their own.
    pub(super) fn begin_epoch(&self, next_record: RecordId) -> object_store::Result<()> {
        self.change_identity(|identity| identity.begin_epoch(next_record))
    }

    /// Keeps this cluster from updating its earlier backups, which may have records that it loses.
    pub(crate) fn note_loss(&self) -> object_store::Result<()> {
        self.change_identity(Identity::note_loss)
    }

    fn change_identity(&self, change: impl FnOnce(&mut Identity)) -> object_store::Result<()> {
        let mut identity = Identity::read(&self.objects)?;
        change(&mut identity);
        let mut options = PutOptions::from(PutMode::Overwrite);
        options.extensions.insert(Replace);
        let path = Identity::path().into();
        block_on(self.objects.put_opts(&path, identity.to_bytes().into(), options)).map(drop)
    }

    /// Stops the nodes of a cluster that has never held a record until [`ClusterAdmin::install`]:
    /// they accept nothing, and their answers are partial. Returns false if it has held one.
    pub(crate) fn hold_if_empty(&self) -> Result<bool, OpenError> {
        let is_held = self.catalog.transaction(async |connection| {
            let is_empty =
                connection.one("select next_record = 1 from head for update", &[]).await?;
            connection.run(&stop_writes_if("next_record = 1")).await?;
            Ok(is_empty.get::<_, bool>(0))
        })?;
        if is_held {
            // With it, `needle repair` accepts the store if the copy is given up.
            let (own, _) = self.catalog.marker()?;
            block_on(Marker { version: 0, ..own }.write(&self.objects))?;
        }
        Ok(is_held)
    }
}
