//! Runs the store as one node of a cluster: every byte is in an object store and every fact in
//! PostgreSQL, so nodes hold only copies, and any of them can be replaced at any time.
//!
//! - An *ingest node* writes the requests of its senders as *log objects* and lists them in the
//!   catalog. Then it acknowledges them (`log/commit.rs`).
//! - An *index node* claims log objects and flushes their records to shards (`log/claim.rs`,
//!   `log/flush.rs`). It also claims shards to merge or purge them (`shard_claims.rs`, and the
//!   maintenance of `store/`). One of them deletes what is no longer needed (`garbage.rs`).
//! - A *query node* follows the catalog: it knows all shards, and holds its share of the newest
//!   records that are in none yet (`log/follow.rs`, `log/unflushed.rs`).
//!
//! Three rules carry the design. Every change that queries can see raises one *version*, in the
//! order of commits (`postgres/schema.rs`). Each object is written by one process, under a name
//! that is never used again, so a process that wakes up late overwrites nothing (`objects/`). And
//! the object store alone is enough to rebuild the catalog (`journal.rs`).

pub(crate) mod access;
pub(crate) mod address_warning;
mod admin;
mod backlog;
mod cache;
pub mod contract;
pub(crate) mod flush_note;
mod garbage;
mod install;
mod journal;
mod lineage;
mod log;
mod metrics;
mod mode;
mod network;
mod new_store;
mod objects;
mod open;
mod outage;
mod postgres;
mod query_nodes;
mod requests;
mod scan_peers;
mod session;
mod settings;
mod shard_claims;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

use bytes::Bytes;
use object_store::{ObjectStore, ObjectStoreExt as _};
use parking_lot::Mutex;
use prometheus_client::registry::Registry;

use crate::disk::LocalDisk;
use crate::ownership::{Place, UnfinishedCopy};
use crate::settings::StoreSettings;
use crate::store::open::OpenError;
use crate::wal::SharedDecoder;
pub use access::{AccessMarks, AccessRecord};
pub(crate) use admin::{ClusterAdmin, ObjectsAt};
use backlog::Backlog;
use cache::{CacheCounts, CachedStore};
pub(crate) use garbage::run_of;
pub(crate) use install::NewContents;
use journal::Journal;
pub(crate) use journal::{JournalError, JournalState};
use lineage::{Marker, WRONG_CATALOG, WRONG_STORE};
use log::decoded::DecodedObjects;
use log::follow::Follower;
use log::log_object::Decoders;
pub use log::peers::PeerSettings;
use log::peers::Peers;
pub(crate) use log::{log_object, unlisted};
use metrics::{ClusterMetrics, ObjectRequests};
use network::Network;
pub(crate) use objects::create::Replace;
pub(crate) use objects::deletion::delete_all;
pub(crate) use open::{lock_cache, open};
pub use postgres::address::catalog_without_password;
pub(crate) use postgres::catalog::PostgresCatalog;
pub(crate) use postgres::changes::Changes;
pub use postgres::documents::cluster_metadata;
use query_nodes::QueryNodes;
pub use scan_peers::SCAN_HEARTBEAT;
use session::Session;
pub use session::{ClusterReport, NodeReport};
pub use settings::{ClusterSettings, NodeRoles, RoleError};

/// How long a starting node waits for the object store.
const START_TIMEOUT: Duration = Duration::from_secs(8);
const SILENT_STORE: &str = "the object store cannot be used: it does not answer";

/// This process as a part of the cluster.
pub(crate) struct Node {
    pub(crate) settings: ClusterSettings,
    pub(crate) catalog: Arc<PostgresCatalog>,
    pub(crate) objects: Arc<dyn ObjectStore>,
    cached: Arc<CachedStore>,
    decoders: Decoders,
    session: Session,
    journal: Journal,
    /// Rounds of maintenance that have failed while a caller waits for a merge.
    failed_rounds: AtomicU32,
    follower: Follower,
    decoded: DecodedObjects,
    /// Whether the object store has left a read without an answer, and has answered none since.
    is_store_slow: AtomicBool,
    backlog: Mutex<Backlog>,
    peers: Peers,
    query_nodes: Arc<QueryNodes>,
    network: Arc<Network>,
    cache: CacheCounts,
    metrics: ClusterMetrics,
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl Node {
    /// Connects to the object store and the catalog, and registers this process as a node.
    pub(crate) fn join(
        store: &StoreSettings,
        settings: &ClusterSettings,
        peers: &PeerSettings,
        folder: &std::path::Path,
        decoder: SharedDecoder,
        registry: &mut Registry,
    ) -> Result<Node, OpenError> {
        let network =
            Arc::new(Network::start().map_err(|error| OpenError::Cluster(error.to_string()))?);
        let metrics = ClusterMetrics::register(registry);
        let remote = objects::open(&settings.store, &network, ObjectRequests::register(registry));
        let remote = remote.map_err(OpenError::Cluster)?;
        let cache = CacheCounts::default();
        let catalog = PostgresCatalog::open(settings, network.clone(), metrics.clone())?;
        let catalog = Arc::new(catalog);
        let journal = Journal::new(remote.clone(), catalog.clone());
        let lineage = check_lineage(&catalog, &journal, &remote, &settings.store, &network)?;
        let unusable = |error| format!("the cache {} cannot be used: {error}", folder.display());
        let disk = Arc::new(LocalDisk);
        let cached = CachedStore::open(
            remote,
            disk,
            folder,
            lineage,
            settings.cache_bytes_max,
            cache.clone(),
        );
        let cached = Arc::new(cached.map_err(unusable).map_err(OpenError::Cluster)?);
        if !settings.roles.reads() {
            // Pieces of an earlier role would stay, because this node does not follow the catalog.
            cached.follow(&Changes { is_whole: true, ..Changes::default() });
        }

        let advertised = peers.advertised.clone();
        let session = catalog.open_session(settings, advertised.as_deref());
        let session = session.map_err(OpenError::of_joining)?;
        let node = Node {
            settings: settings.clone(),
            catalog,
            objects: cached.clone(),
            cached,
            decoders: Decoders::new(decoder),
            journal,
            failed_rounds: AtomicU32::new(0),
            session: Session::new(session, advertised),
            follower: Follower::default(),
            decoded: DecodedObjects::new(store.memtable_bytes_max as u64 / 2),
            is_store_slow: AtomicBool::new(false),
            backlog: Mutex::default(),
            peers: Peers::new(peers).map_err(OpenError::Cluster)?,
            query_nodes: Arc::default(),
            network,
            cache,
            metrics,
        };
        // The first request needs to know the backlog. The session thread reports a failure.
        if settings.roles.ingest {
            let _ = node.renew();
        }
        Ok(node)
    }

    /// Whether the object store answers a request.
    fn store_answers(&self) -> bool {
        let absent = log_object::path(self.catalog.session() as u64, 0);
        let answer = self.network.wait(self.objects.head(&absent));
        matches!(answer, Err(object_store::Error::NotFound { .. }))
    }

    /// The marks of the cluster, over the connections of this node.
    pub(crate) fn access_marks(&self) -> AccessMarks {
        AccessMarks(ObjectsAt { objects: self.objects.clone(), network: self.network.clone() })
    }

    /// A log object that this node has written lately.
    pub(crate) fn written(&self, session: u64, number: u64) -> Option<Bytes> {
        self.peers.written(session, number)
    }
}

/// Fails if the catalog is not that of the object store. Returns the lineage of both.
fn check_lineage(
    catalog: &PostgresCatalog,
    journal: &Journal,
    objects: &dyn ObjectStore,
    address: &str,
    network: &Network,
) -> Result<String, OpenError> {
    let (unusable, refused) = (outage::of_store, |reason: &str| OpenError::Cluster(reason.into()));
    let reading = async { tokio::try_join!(Marker::list(objects), UnfinishedCopy::read(objects)) };
    let listed = match network.wait(async { tokio::time::timeout(START_TIMEOUT, reading).await }) {
        Ok(Ok((_, Some(copy)))) => return Err(refused(&copy.refusal(&Place::of_address(address)))),
        Ok(Ok((markers, None))) => Ok(markers),
        Ok(Err(error)) => Err(unusable(&error)),
        Err(_) => Err(OpenError::Unavailable(SILENT_STORE.to_owned())),
    };
    // After the listing, so that no marker is newer.
    let (own, is_lost) = catalog.marker().map_err(OpenError::of_joining)?;
    match listed.map(|mut markers| markers.pop()) {
        Err(reason) if own.version == 0 => return Err(reason),
        // A node may start during an outage.
        Err(reason) => {
            tracing::warn!("{reason}");
            return Ok(own.lineage);
        }
        Ok(None) if own.version == 0 => {
            let unused = new_store::require_unused(objects, address, network);
            unused.map_err(|error| unusable(&error))?.map_err(OpenError::Cluster)?;
            // Nodes that start at the same time write the same marker.
            if let Err(error) = network.wait(own.write(objects))
                && !network.wait(Marker::list(objects)).is_ok_and(|found| found.contains(&own))
            {
                return Err(unusable(&error));
            }
        }
        Ok(None) => return Err(refused(WRONG_STORE)),
        Ok(Some(marker)) if marker.lineage != own.lineage => return Err(refused(WRONG_CATALOG)),
        // Not a second time: a waiting node could undo a repair that has just ended.
        Ok(Some(marker)) if marker.version > own.version && !is_lost => {
            catalog.stop_writes().map_err(OpenError::of_joining)?;
        }
        Ok(Some(_)) => {}
    }
    // If the catalog lacks the journal's last commit, it opens no session from now on.
    if let Err(error) = journal.verify(Duration::ZERO) {
        tracing::warn!("{error}");
    }
    Ok(own.lineage)
}
