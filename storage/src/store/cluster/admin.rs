//! Gives `check`, `repair`, `backup` and `restore` access to a cluster. They talk to the catalog
//! and the object store, and need no running node.

use std::collections::HashSet;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use futures::executor::block_on;
use object_store::ObjectStore;

use super::cache::CacheCounts;
use super::catalog::{LOST, NEXT_VERSION, PostgresCatalog, insert_shard, unsigned};
use super::changes::Changes;
use super::commit::{self, LoggedRequest};
use super::database::{CallError, Connection};
use super::files::SharedFiles;
use super::lineage::{Marker, WRONG_CATALOG, WRONG_STORE};
use super::metrics::{ClusterMetrics, ObjectRequests};
use super::network::Network;
use super::objects;
use super::session::SIGNS_PER_LEASE;
use super::settings::{ClusterSettings, NodeRoles};
use crate::catalog::{CatalogError, Tombstone};
use crate::model::{RecordId, UnixNanos};
use crate::shard::ShardMeta;
use crate::store::open::OpenError;
use crate::wal::{AcceptedRequest, Frame, RequestDigest};

/// How long the transaction that fills a catalog may take.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(3_600);

/// An object store, and the threads that talk to it.
pub(crate) struct ObjectsAt {
    pub(crate) objects: Arc<dyn ObjectStore>,
    network: Arc<Network>,
}

impl ObjectsAt {
    pub(crate) fn open(address: &str) -> Result<ObjectsAt, OpenError> {
        let network = Network::start().map_err(|error| OpenError::Cluster(error.to_string()))?;
        let objects = objects::open(address, &network, ObjectRequests::default());
        Ok(ObjectsAt { objects: objects.map_err(OpenError::Cluster)?, network: Arc::new(network) })
    }
}

/// A cluster, as a command sees it.
pub(crate) struct ClusterAdmin {
    pub(crate) catalog: Arc<PostgresCatalog>,
    pub(crate) objects: Arc<dyn ObjectStore>,
    pub(super) settings: ClusterSettings,
}

/// What a restore or a repair puts into the catalog.
#[derive(Debug, Default)]
pub(crate) struct NewContents {
    /// These replace all shards.
    pub(crate) shards: Vec<ShardMeta>,
    /// The versions of the listed log objects that stay.
    pub(crate) kept_log_objects: Vec<u64>,
    /// Log objects to list: session, number and length, and the headers of the frames.
    pub(crate) new_log_objects: Vec<([u64; 3], Vec<Frame>)>,
    pub(crate) new_tombstones: Vec<Tombstone>,
    /// Requests whose records are stored.
    pub(crate) seen: Vec<RequestDigest>,
    /// Objects that the index nodes delete.
    pub(crate) garbage: Vec<String>,
    /// Record ids, numbers in names, and flush ids go on from these.
    pub(crate) next_record: RecordId,
    pub(crate) last_number: u64,
    pub(crate) last_flush_id: u32,
}

impl ClusterAdmin {
    pub(crate) fn connect(settings: &ClusterSettings) -> Result<ClusterAdmin, OpenError> {
        let ObjectsAt { objects, network } = ObjectsAt::open(&settings.store)?;
        let catalog = PostgresCatalog::open(settings, network, ClusterMetrics::default());
        let settings = ClusterSettings { roles: NodeRoles::NONE, ..settings.clone() };
        Ok(ClusterAdmin {
            catalog: Arc::new(catalog.map_err(OpenError::Cluster)?),
            objects,
            settings,
        })
    }

    pub(crate) fn files(&self) -> SharedFiles {
        SharedFiles(self.catalog.clone())
    }

    /// Why the catalog has to be rebuilt from the objects; none if it is current. An error if the
    /// two belong to different clusters.
    pub(crate) fn catalog_loss(&self) -> Result<Option<&'static str>, OpenError> {
        let marker = block_on(Marker::list(&self.objects))?.pop();
        let (own, is_lost) = self.catalog.marker()?;
        let refused = |reason: &str| Err(OpenError::Cluster(reason.to_owned()));
        match marker {
            None => refused(WRONG_STORE),
            Some(marker) if marker.lineage == own.lineage => {
                Ok((is_lost || own.version < marker.version).then_some(LOST))
            }
            Some(_) if self.catalog.is_new()? => Ok(Some(WRONG_CATALOG)),
            Some(_) => refused(WRONG_CATALOG),
        }
    }

    /// Fails unless the cluster has never held a record.
    pub(crate) fn require_empty(&self) -> Result<(), OpenError> {
        let (own, _) = self.catalog.marker()?;
        let markers = block_on(Marker::list(&self.objects))?;
        if self.catalog.is_new()? && markers.iter().all(|marker| marker.lineage == own.lineage) {
            return Ok(());
        }
        Err(OpenError::Cluster(
            "the cluster is in use: give an empty database and an empty prefix".to_owned(),
        ))
    }

    /// Calls `work` with the current state. The nodes delete none of its objects meanwhile.
    pub(crate) fn with_state<T>(
        &self,
        work: impl FnOnce(Changes) -> Result<T, OpenError>,
    ) -> Result<T, OpenError> {
        self.catalog.open_session(&self.settings, None)?;
        let state = self.catalog.read_changes(0)?;
        let (lease, version) = (self.settings.lease(), state.version);
        let renew = || self.catalog.renew_session(lease, version, &CacheCounts::default());
        let result = std::thread::scope(|scope| {
            let (_running, ended) = mpsc::channel::<()>();
            scope.spawn(move || {
                while ended.recv_timeout(lease / SIGNS_PER_LEASE)
                    == Err(mpsc::RecvTimeoutError::Timeout)
                {
                    // If this fails for too long, the last renewal notices it.
                    let _ = renew();
                }
            });
            work(state)
        });
        if renew()?.is_none() {
            let reason = "this command was silent for too long, so objects may be gone: retry";
            return Err(OpenError::Cluster(reason.to_owned()));
        }
        self.catalog.close_session()?;
        result
    }

    /// The requests that count as repeated when they arrive again.
    pub(crate) fn recent_requests(&self) -> Result<Vec<AcceptedRequest>, CatalogError> {
        let reading = "select digest, (extract(epoch from arrived) * 1e9)::bigint from seen";
        let rows =
            self.catalog.transaction(async |connection| connection.query(reading, &[]).await)?;
        let requests = rows.iter().filter_map(|row| {
            let digest = row.get::<_, &[u8]>(0).try_into().ok()?;
            // The catalog does not know their size, and nothing depends on it.
            Some(AcceptedRequest { digest, arrival: UnixNanos(unsigned(row, 1)), records: 1 })
        });
        Ok(requests.collect())
    }

    /// The paths of replaced shards and of flushed log objects that may still exist.
    pub(crate) fn obsolete(&self) -> Result<HashSet<String>, CatalogError> {
        self.catalog.transaction(async |connection| {
            let shards =
                connection.query("select path from shards where removed is not null", &[]).await?;
            let flushed = "select session, number from log_objects where flushed is not null";
            let flushed = connection.query(flushed, &[]).await?;
            let flushed = flushed
                .iter()
                .map(|row| super::log_object::path(unsigned(row, 0), unsigned(row, 1)).to_string());
            Ok(shards.iter().map(|row| row.get(0)).chain(flushed).collect())
        })
    }

    /// Takes a log object out of the log.
    pub(crate) fn remove_log_object(&self, version: u64) -> Result<(), CatalogError> {
        self.catalog.transaction(async |connection| {
            let now: i64 = connection.one(NEXT_VERSION, &[]).await?.get(0);
            let removing = "update log_objects set flushed = $2, claim = null
                where version = $1 and flushed is null";
            connection.query(removing, &[&(version as i64), &now]).await?;
            connection.run(COUNT_UNFLUSHED).await
        })
    }

    /// Fills a catalog that is empty or takes no writes, in one transaction. Running nodes then
    /// read all of it again, and the index nodes rebuild the id index.
    pub(crate) fn install(&self, contents: &NewContents) -> Result<(), OpenError> {
        let lineage = match block_on(Marker::list(&self.objects))?.pop() {
            Some(marker) => marker.lineage,
            None => self.catalog.marker()?.0.lineage,
        };
        block_on(Marker { lineage: lineage.clone(), version: 0 }.write(&self.objects))?;
        let installed =
            self.catalog.database.transaction_within(INSTALL_TIMEOUT, async |connection| {
                install(connection, &lineage, contents).await
            });
        Ok(installed.map_err(|error| self.catalog.failed(error))?)
    }
}

const COUNT_UNFLUSHED: &str = "update head set unflushed_bytes =
    (select coalesce(sum(memory), 0) from log_objects where flushed is null)";

async fn install(
    connection: &mut Connection,
    lineage: &str,
    contents: &NewContents,
) -> Result<(), CallError> {
    // The time in microseconds is above every version that a node has seen and the catalog lost.
    let beginning = "update head set lineage = $1, lost = false,
            next_record = greatest(next_record, $2),
            version = greatest(version + 1, (extract(epoch from now()) * 1e6)::bigint)
        where lost or next_record = 1 returning version";
    let head = connection.query(beginning, &[&lineage, &(contents.next_record.0 as i64)]).await?;
    let in_use = || CallError::Refused("the cluster has accepted records meanwhile".to_owned());
    let version: i64 = head.first().ok_or_else(in_use)?.get(0);
    let emptying = "set local statement_timeout = 0; update head set forgotten = version, history_from = version;
       
        delete from shards; delete from id_runs; delete from drafts; delete from claims;
        delete from leases; update log_objects set claim = null, claimed_until = null";
    connection.run(emptying).await?;
    let skipping = "select setval('numbers', nextval('numbers') + $1),
        setval('flush_ids', greatest(nextval('flush_ids'), $2))";
    let (number, flush_id) = (contents.last_number as i64, i64::from(contents.last_flush_id));
    connection.query(skipping, &[&number, &flush_id]).await?;
    for shard in &contents.shards {
        insert_shard(connection, shard, version).await?;
    }
    for Tombstone { tenant, term, before, .. } in &contents.new_tombstones {
        let adding = "insert into tombstones values (default, $1, $2, $3, 0)";
        connection.query(adding, &[&tenant.as_str(), &term.as_bytes(), &(before.0 as i64)]).await?;
    }
    let seen: Vec<&[u8]> = contents.seen.iter().map(|digest| &digest[..]).collect();
    connection
        .query("insert into seen select unnest($1::bytea[]) on conflict do nothing", &[&seen])
        .await?;
    connection
        .query("insert into drafts select unnest($1::text[]), 0", &[&contents.garbage])
        .await?;
    let kept: Vec<i64> = contents.kept_log_objects.iter().map(|version| *version as i64).collect();
    connection.query("delete from log_objects where version <> all($1)", &[&kept]).await?;
    for (object, frames) in &contents.new_log_objects {
        let request = |frame: &Frame| LoggedRequest {
            digest: frame.digest,
            records: frame.record_count.into(),
            memory: frame.payload_bytes() as u64,
        };
        let requests: Vec<LoggedRequest> = frames.iter().map(request).collect();
        commit::list(connection, object.map(|number| number as i64), &requests).await?;
    }
    connection.run(COUNT_UNFLUSHED).await
}
