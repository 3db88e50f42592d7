//! Runs the store as one node of a cluster: every byte is in an object store and every fact in
//! PostgreSQL, so nodes hold only copies, and any of them can be replaced at any time.
//!
//! - An *ingest node* writes the requests of its senders as *log objects* and lists them in the
//!   catalog. Then it acknowledges them (`log/commit.rs`).
//! - An *index node* claims log objects and flushes their records to shards (`postgres/claims.rs`,
//!   `log/flush.rs`). It also claims shards to merge or purge them (the maintenance of `store/`).
//!   One of them deletes what is no longer needed (`garbage.rs`).
//! - A *query node* follows the catalog: it knows all shards, and holds its share of the newest
//!   records that are in none yet (`log/follow.rs`, `log/unflushed.rs`).
//!
//! Three rules carry the design. Every change that queries can see raises one *version*, in the
//! order of commits (`postgres/schema.rs`). Each object is written by one process, under a name
//! that is never used again, so a process that wakes up late overwrites nothing (`objects/`). And
//! the object store alone is enough to rebuild the catalog (`journal/`), which a node does
//! by itself (`healing.rs`).

mod access;
pub(crate) mod address_warning;
mod admin;
mod backlog;
mod cache;
pub mod contract;
mod drafts;
pub(crate) mod flush_note;
mod garbage;
mod healing;
mod install;
mod journal;
mod journalled_documents;
mod lineage;
mod log;
mod membership;
mod metrics;
mod mode;
mod network;
mod new_store;
mod objects;
mod open;
mod outage;
mod peer_certificates;
mod postgres;
mod query_nodes;
mod rebuild;
mod requests;
mod scan_peers;
mod session;
mod settings;
mod store_copy;
mod versioning;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

use bytes::Bytes;
use futures::executor::block_on;
use object_store::{ObjectStore, ObjectStoreExt as _};
use parking_lot::Mutex;
use prometheus_client::registry::Registry;

use crate::disk::LocalDisk;
use crate::metadata::MetadataStore;
use crate::ownership::{Place, UnfinishedCopy};
use crate::settings::StoreSettings;
use crate::store::open::OpenError;
use crate::wal::SharedDecoder;
pub use access::{AccessRecord, ClusterAccess, UnjournalledChange};
pub(crate) use admin::{ClusterAdmin, ObjectsAt};
use backlog::Backlog;
use cache::{CacheCounts, CachedStore};
pub(crate) use install::NewContents;
use journal::Journal;
pub(crate) use journal::JournalError;
use journalled_documents::JournalledDocuments;
use lineage::{Marker, WRONG_CATALOG, WRONG_STORE};
use log::decoded::DecodedObjects;
use log::follow::Follower;
use log::log_object::Decoders;
pub use log::peers::PeerSettings;
use log::peers::Peers;
pub(crate) use log::{log_object, unlisted};
pub use membership::Membership;
use metrics::{ClusterMetrics, ObjectRequests};
use network::Network;
pub(crate) use objects::create::Replace;
pub(crate) use objects::deletion::delete_all;
pub use objects::{AwsCredentialProvider, aws_credentials, store_settings};
pub(crate) use open::{lock_cache, open};
pub use peer_certificates::{PeerCertificates, PeerPem};
pub use postgres::address::catalog_without_password;
pub use postgres::address::fuzzing::{catalog_password, password_in_file};
pub(crate) use postgres::catalog::PostgresCatalog;
pub(crate) use postgres::changes::Changes;
use postgres::claims::Term;
pub use postgres::documents::cluster_metadata;
use query_nodes::QueryNodes;
pub(crate) use rebuild::{IS_COPY, LogRole, Rebuild};
pub use scan_peers::SCAN_HEARTBEAT;
use session::Session;
pub use session::{ClusterReport, NodeReport};
pub use settings::{ClusterSettings, NodeRoles, RoleError};
use store_copy::AddressUse;
pub use versioning::BucketVersioning;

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
    journal: Arc<Journal>,
    /// The same catalog and journal, and the object store without the cache.
    admin: Arc<ClusterAdmin>,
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
        let journal = Arc::new(Journal::new(remote.clone(), catalog.clone(), settings));
        let admin = Arc::new(ClusterAdmin {
            catalog: catalog.clone(),
            objects: remote.clone(),
            journal: journal.clone(),
            settings: settings.clone(),
            network: network.clone(),
        });
        let lineage = check_lineage(&admin)?;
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
            admin,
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

    /// How long a claim of this node's work lasts.
    fn work_term(&self) -> Term {
        Term::Work(self.settings.lease())
    }

    /// What the object store knows of tokens, over the connections of this node.
    pub(crate) fn access(&self) -> ClusterAccess {
        ClusterAccess(self.admin.clone())
    }

    pub(crate) fn documents(&self) -> Arc<dyn MetadataStore> {
        Arc::new(JournalledDocuments {
            catalog: self.catalog.clone(),
            journal: self.journal.clone(),
        })
    }

    pub(crate) fn membership(&self, job: &str, rank: u8, lease: Duration) -> Membership {
        Membership::new(self.catalog.clone(), job, rank, lease)
    }

    /// A log object that this node has written lately.
    pub(crate) fn written(&self, session: u64, number: u64) -> Option<Bytes> {
        self.peers.written(session, number)
    }
}

/// Fails if the catalog is not that of the object store, or may not use it yet. Returns the lineage
/// of both.
fn check_lineage(cluster: &ClusterAdmin) -> Result<String, OpenError> {
    let ClusterAdmin { catalog, journal, objects, network, settings } = cluster;
    let address = &settings.store;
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
    let address_use = cluster.address_use().map_err(OpenError::of_joining)?;
    match listed.map(|mut markers| markers.pop()) {
        Err(reason) if own.version == 0 || address_use == AddressUse::New => return Err(reason),
        // A node may start during an outage of the store that the nodes have used.
        Err(reason) => {
            tracing::warn!("{reason}");
            return Ok(own.lineage);
        }
        // Another process may have begun the cluster since the listing.
        Ok(None)
            if own.version == 0
                || block_on(Marker::list(objects))
                    .is_ok_and(|all| all.iter().any(|it| it.lineage == own.lineage)) =>
        {
            cluster.begin_if_new()?;
        }
        Ok(None) => return Err(refused(WRONG_STORE)),
        Ok(Some(marker)) if marker.lineage != own.lineage => return Err(refused(WRONG_CATALOG)),
        // Not a second time: a waiting node could undo a repair that has just ended.
        Ok(Some(marker)) if marker.version > own.version && !is_lost => {
            catalog.stop_writes().map_err(OpenError::of_joining)?;
        }
        Ok(Some(_)) => {}
    }

    // Before anything is written to the store, or concluded from its journal.
    let proof = match cluster.prove_address(address_use) {
        Ok(proof) => Some(proof),
        Err(error @ JournalError::OldCopy(_)) => return Err(error.into()),
        Err(JournalError::Catalog(error)) => return Err(OpenError::of_joining(error)),
        Err(error) if address_use == AddressUse::New => {
            return Err(OpenError::Unavailable(error.to_string()));
        }
        // The verification reports it.
        Err(_) => None,
    };

    // If the catalog lacks the journal's last commit, it opens no session from now on.
    match journal.verify() {
        Ok(()) | Err(JournalError::Catalog(_)) => {}
        Err(error) => tracing::warn!("{error}"),
    }
    cluster.take_over()?;
    if let Some(proof) = proof {
        cluster.record_address(proof).map_err(OpenError::of_joining)?;
    }
    Ok(own.lineage)
}
