//! Gives `check`, `repair`, `backup` and `restore` access to a cluster. They talk to the catalog
//! and the object store, and need no running node.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, mpsc};

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};

use super::cache::CacheCounts;
use super::install::{COUNT_UNFLUSHED, NewContents};
use super::journal::{Journal, JournalError, JournalState};
use super::lineage::{Marker, WRONG_CATALOG, WRONG_STORE};
use super::metrics::{ClusterMetrics, ObjectRequests};
use super::network::Network;
use super::objects;
use super::postgres::catalog::{NEXT_VERSION, PostgresCatalog};
use super::postgres::changes::Changes;
use super::postgres::history::CommitId;
use super::postgres::row::unsigned;
use super::session::SIGNS_PER_LEASE;
use super::settings::{ClusterSettings, NodeRoles};
use crate::catalog::CatalogError;
use crate::layout::SYSTEM_DIR;
use crate::local_object_store::is_lost;
use crate::model::UnixNanos;
use crate::ownership::{Place, shard_name};
use crate::store::open::{OpenError, refuse_unfinished_copy};
use crate::wal::AcceptedRequest;

/// An object store, and the threads that talk to it.
pub(crate) struct ObjectsAt {
    pub(crate) objects: Arc<dyn ObjectStore>,
    pub(super) network: Arc<Network>,
}

impl ObjectsAt {
    pub(crate) fn open(address: &str) -> Result<ObjectsAt, OpenError> {
        let network = Network::start().map_err(|error| OpenError::Cluster(error.to_string()))?;
        let objects = objects::open(address, &network, ObjectRequests::default());
        Ok(ObjectsAt { objects: objects.map_err(OpenError::Cluster)?, network: Arc::new(network) })
    }
}

/// A cluster, as a command or a repairing node sees it.
pub(crate) struct ClusterAdmin {
    pub(crate) catalog: Arc<PostgresCatalog>,
    pub(crate) objects: Arc<dyn ObjectStore>,
    pub(crate) journal: Arc<Journal>,
    pub(super) settings: ClusterSettings,
    pub(super) network: Arc<Network>,
}

impl ClusterAdmin {
    /// Fails if the cluster is an unfinished copy, or if its object store is an old one.
    pub(crate) fn connect(settings: &ClusterSettings) -> Result<ClusterAdmin, OpenError> {
        let cluster = ClusterAdmin::connect_to_fill(settings)?;
        refuse_unfinished_copy(&cluster.objects, &Place::of_address(&settings.store))?;
        cluster.refuse_old_copy()?;
        Ok(cluster)
    }

    pub(crate) fn connect_to_fill(settings: &ClusterSettings) -> Result<ClusterAdmin, OpenError> {
        let ObjectsAt { objects, network } = ObjectsAt::open(&settings.store)?;
        let catalog = PostgresCatalog::open(settings, network.clone(), ClusterMetrics::default());
        let settings = ClusterSettings { roles: NodeRoles::NONE, ..settings.clone() };
        let catalog = Arc::new(catalog.map_err(|error| OpenError::Cluster(error.to_string()))?);
        let journal = Arc::new(Journal::new(objects.clone(), catalog.clone(), &settings));
        Ok(ClusterAdmin { catalog, objects, journal, settings, network })
    }

    /// Why the catalog has to be rebuilt from the objects; none if it is current. An error if the
    /// two belong to different clusters.
    pub(crate) fn catalog_loss(&self) -> Result<Option<&'static str>, OpenError> {
        let marker = block_on(Marker::list(&self.objects))?.pop();
        let (own, is_stopped) = self.catalog.marker()?;
        let refused = |reason: &str| Err(OpenError::Cluster(reason.to_owned()));
        match marker {
            None => refused(WRONG_STORE),
            Some(marker) if marker.lineage == own.lineage => {
                let is_behind = match self.journalled_commit()? {
                    Some(commit) => !self.catalog.has_commit(commit)?,
                    None => false,
                };
                Ok((is_stopped || is_behind || own.version < marker.version)
                    .then(|| self.catalog.database.stop_reason()))
            }
            Some(_) if self.catalog.is_new()? => Ok(Some(WRONG_CATALOG)),
            // Another process has repaired the empty catalog between the two reads.
            Some(_) if self.catalog.marker()?.0.lineage != own.lineage => self.catalog_loss(),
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

    /// Takes all runs out of the id index. The index nodes add the shards again.
    pub(crate) fn remove_id_index(&self) -> Result<(), CatalogError> {
        self.catalog.transaction(async |connection| {
            let now: i64 = connection.one(NEXT_VERSION, &[]).await?.get(0);
            let removing = "update id_runs set removed = $1 where removed is null";
            connection.query(removing, &[&now]).await.map(drop)
        })
    }

    /// Fills a catalog that is empty or takes no writes, in one transaction. Running nodes then
    /// read all of it again, and the index nodes complete the id index.
    pub(crate) fn install(&self, contents: &NewContents) -> Result<(), OpenError> {
        let lineage = match block_on(Marker::list(&self.objects))?.pop() {
            Some(marker) => marker.lineage,
            None => self.catalog.marker()?.0.lineage,
        };
        block_on(Marker { lineage: lineage.clone(), version: 0 }.write(&self.objects))?;
        if contents.fence.is_some() {
            self.catalog.install(&lineage, contents.fence, contents)?;
            // This fails if a repair of another catalog has begun since.
            return Ok(self.journal.write().map(drop)?);
        }
        self.catalog.install(&lineage, self.journalled_commit()?, contents)?;
        Ok(self.journal.write_whole()?)
    }

    /// The last commit in the journal; none if there is no journal, or if it is damaged.
    pub(super) fn journalled_commit(&self) -> Result<Option<CommitId>, JournalError> {
        match self.journal.last_commit() {
            Err(JournalError::Damaged { .. }) => Ok(None),
            commit => commit,
        }
    }

    /// The newest state that is known to be whole: that of the catalog, unless the journal is
    /// ahead of it. None if there is no journal, or if nodes of format 1 have run after it.
    pub(crate) fn last_whole_state(&self) -> Result<Option<JournalState>, JournalError> {
        let Some(mut known) = self.journal.read()? else { return Ok(None) };
        let markers = block_on(Marker::list(&self.objects))?;
        if markers.iter().any(|marker| marker.version > known.last_commits[0].version) {
            return Ok(None);
        }
        for commit in known.last_commits.clone() {
            if self.catalog.has_commit(commit)? {
                self.journal.advance_to_catalog(&mut known)?;
                break;
            }
        }
        Ok(Some(known))
    }

    /// The version with which the last repair or copy has filled the catalog, or a later one.
    pub(crate) fn history_from(&self) -> Result<u64, CatalogError> {
        let reading = "select history_from from head";
        self.catalog.transaction(async |c| Ok(unsigned(&c.one(reading, &[]).await?, 0)))
    }

    /// Whether a lost catalog may have had tokens of which the object store knows nothing: the
    /// journal is damaged, or only nodes of format 1 have run, which write none.
    pub(crate) fn may_have_lost_tokens(&self) -> Result<bool, OpenError> {
        let (own, _) = self.catalog.marker()?;
        let markers = block_on(Marker::list(&self.objects))?;
        match self.journal.last_commit() {
            Err(JournalError::Damaged { .. }) => Ok(true),
            commit => Ok(commit?.is_none() && markers.iter().any(|it| it.lineage != own.lineage)),
        }
    }

    /// Copies an object into a folder below `_needle`, unless it is missing or this is a dry run.
    /// Returns the step for the report. The original is deleted once it is not listed.
    pub(crate) fn quarantine(
        &self,
        path: &str,
        folder: &str,
        why: &str,
        dry_run: bool,
    ) -> Result<String, OpenError> {
        let from = Path::from(path);
        if let Err(object_store::Error::NotFound { .. }) = block_on(self.objects.head(&from)) {
            return Ok(format!("removed {path} from the catalog: it is missing"));
        }
        let to = Path::from(format!("{SYSTEM_DIR}/{folder}/{path}"));
        let copying = async {
            self.objects.put(&to, self.objects.get(&from).await?.bytes().await?.into()).await
        };
        match (!dry_run).then(|| block_on(copying)) {
            // An earlier repair has kept a copy.
            None | Some(Ok(_) | Err(object_store::Error::AlreadyExists { .. })) => {}
            Some(Err(error)) if is_lost(&error) => {}
            Some(Err(error)) => return Err(error.into()),
        }
        Ok(format!("moved {path} to {SYSTEM_DIR}/{folder}: {why}"))
    }

    /// The shards in the object store that are in no table of the catalog.
    pub(crate) fn unlisted_shards(&self) -> Result<Vec<String>, OpenError> {
        let listing = self.objects.list(None).map_ok(|object| String::from(object.location));
        let mut paths: Vec<String> = block_on(listing.try_collect())?;
        paths.retain(|path| shard_name(path).is_some());
        let unknown = "select path from unnest($1) as stored (path)
            where not exists (select from shards where path = stored.path)
                and not exists (select from drafts where path = stored.path)";
        let mut unlisted = Vec::new();
        for paths in paths.chunks(10_000) {
            let rows = self.catalog.transaction(async |c| c.query(unknown, &[&paths]).await)?;
            unlisted.extend(rows.iter().map(|row| row.get::<_, String>(0)));
        }
        Ok(unlisted)
    }

    /// For each log object that the catalog lists and this state does not know, the places of
    /// the requests in it that were stored before.
    pub(crate) fn logged_after(
        &self,
        known: &JournalState,
    ) -> Result<HashMap<(u64, u64), Vec<i64>>, CatalogError> {
        let all = "select session, number, repeated from log_objects";
        let rows = self.catalog.transaction(async |connection| connection.query(all, &[]).await)?;
        let listed = rows.iter().map(|row| ((unsigned(row, 0), unsigned(row, 1)), row.get(2)));
        Ok(listed.filter(|(name, _)| !known.is_settled(*name)).collect())
    }
}

impl From<JournalError> for OpenError {
    fn from(error: JournalError) -> OpenError {
        match error {
            JournalError::OldCopy(_) => OpenError::Cluster(error.to_string()),
            _ => OpenError::Catalog(error.to_string()),
        }
    }
}
