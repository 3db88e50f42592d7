//! Stores the catalog of a cluster in PostgreSQL: what one machine keeps in SQLite, and which node
//! does what.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio_postgres::Row;

use super::address::CatalogAddress;
use super::claim_end::{self, DroppedClaim};
use super::database::{CallError, Connection, Database, Head, Statement};
use super::history::CommitId;
use super::row::{tenant, unsigned};
use super::{history, schema, shards};
use crate::catalog::{
    Catalog, CatalogError, Deletion, FlushCommit, Target, Tombstone, column_of, column_text,
};
use crate::id_index::{RunRegistry, RunSize};
use crate::layout::ID_INDEX_DIR;
use crate::model::{RecordId, Tenant};
use crate::retention::Retention;
use crate::shard::{ColumnType, ShardMeta};
use crate::store::cluster::metrics::ClusterMetrics;
use crate::store::cluster::network::Network;
use crate::store::cluster::settings::ClusterSettings;
use crate::store::open::OpenError;

/// Raises the version and returns it: the first change of a transaction that queries can see.
pub(crate) const NEXT_VERSION: &str = "update head set version = version + 1 returning version";

/// The most columns that a node keeps in memory.
const KNOWN_COLUMNS_MAX: usize = 100_000;

/// The catalog, as one session of a node uses it.
#[derive(Debug)]
pub(crate) struct PostgresCatalog {
    pub(crate) database: Database,
    /// The number of this node's session.
    session: AtomicI64,
    /// The claims that this process has dropped, and that the catalog still has.
    pub(super) dropped_claims: Mutex<Vec<DroppedClaim>>,
    /// Rows of `column_types`, by tenant and key. They never change.
    known_columns: Mutex<HashMap<Tenant, HashMap<String, ColumnType>>>,
}

impl PostgresCatalog {
    /// Connects, and creates or migrates the tables.
    pub(crate) fn open(
        settings: &ClusterSettings,
        network: Arc<Network>,
        metrics: ClusterMetrics,
    ) -> Result<PostgresCatalog, OpenError> {
        let address = CatalogAddress::parse(&settings.catalog).map_err(OpenError::Cluster)?;
        let database = Database::new(address, settings.catalog_connections_max, network, metrics);
        let catalog = PostgresCatalog {
            database,
            session: AtomicI64::new(0),
            dropped_claims: Mutex::default(),
            known_columns: Mutex::default(),
        };
        schema::migrate(&catalog.database)
            .map_err(|error| OpenError::of_joining(catalog.failed(error)))?;
        Ok(catalog)
    }

    pub(crate) fn session(&self) -> i64 {
        self.session.load(Ordering::Relaxed)
    }

    pub(crate) fn set_session(&self, session: i64) {
        self.session.store(session, Ordering::Relaxed);
        // A repair may have emptied the table.
        self.known_columns.lock().clear();
    }

    pub(crate) fn failed(&self, error: CallError) -> CatalogError {
        CatalogError::Postgres {
            address: self.database.address().to_owned(),
            reason: match error {
                CallError::Stopped => self.database.stop_reason().to_owned(),
                _ => error.to_string(),
            },
            is_temporary: error.is_temporary(),
        }
    }

    pub(crate) fn head(&self, timeout: Duration) -> Result<Head, CatalogError> {
        self.database.head(timeout).map_err(|error| self.failed(error))
    }

    /// See [`Database::transaction_for_client`].
    pub(crate) fn for_client<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CatalogError> {
        self.database.transaction_for_client(work).map_err(|error| self.failed(error))
    }

    /// Runs statements that all read the same state.
    pub(crate) fn snapshot<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CatalogError> {
        self.database.snapshot(work).map_err(|error| self.failed(error))
    }

    /// Whether a commit is in the history of the catalog.
    pub(crate) fn has_commit(
        &self,
        CommitId { version, stamp }: CommitId,
    ) -> Result<bool, CatalogError> {
        let finding = "select from history where version = $1 and stamp = $2";
        let version = version as i64;
        self.transaction(async |c| Ok(!c.query(finding, &[&version, &stamp]).await?.is_empty()))
    }

    /// Stops all writes unless a commit is in the history. Returns whether writes are stopped.
    pub(crate) fn stop_writes_without(&self, commit: CommitId) -> Result<bool, CatalogError> {
        self.transaction(async |connection| {
            connection.run(&history::stop_writes_if(&history::is_missing(commit))).await?;
            Ok(connection.head().await?.is_lost)
        })
    }

    /// Keeps all nodes from writing until a repair.
    pub(crate) fn stop_writes(&self) -> Result<(), CatalogError> {
        self.transaction(async |connection| connection.run(&history::stop_writes_if("true")).await)
    }

    pub(crate) fn transaction<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CatalogError> {
        self.database.transaction(work).map_err(|error| self.failed(error))
    }

    /// Runs a transaction on rows that the caller knows by their numbers, from an earlier one. It
    /// fails while writes are stopped, because after a failover these numbers may name other rows.
    pub(crate) fn in_known_history<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CatalogError> {
        self.transaction(async |connection| {
            if connection.head().await?.is_lost {
                return Err(CallError::Stopped);
            }
            work(connection).await
        })
    }

    /// Runs a transaction that lists new objects. It fails if one of them may have been deleted
    /// because its claim has ended.
    pub(crate) fn publishing(
        &self,
        drafts: &[String],
        work: impl AsyncFnOnce(&mut Connection) -> Result<(), CallError>,
    ) -> Result<(), CatalogError> {
        let session = self.session();
        self.transaction(async |connection| {
            let taking = "delete from drafts where path = any($1) and claim = any(array(
                select claim from claims where session = $2 and until is not null
                    and claim in (select claim from drafts where path = any($1)) for share))
                returning path";
            if !is_open(connection, session).await?
                || connection.query(taking, &[&drafts, &session]).await?.len() < drafts.len()
            {
                return Err(claim_end::ended());
            }
            work(connection).await
        })
    }

    /// Lists a shard that is in the object store and in no table.
    pub(crate) fn relist(&self, shard: &ShardMeta) -> Result<(), CatalogError> {
        self.transaction(async |connection| {
            let inserting = shards::insert(std::slice::from_ref(shard));
            connection.commit_with(&[Statement::new(NEXT_VERSION), inserting]).await.map(drop)
        })
    }

    /// Has the index nodes delete an object that is in no table.
    pub(crate) fn discard(&self, path: &str) -> Result<(), CatalogError> {
        let noting = "insert into drafts values ($1, 0) on conflict do nothing";
        self.transaction(async |connection| connection.query(noting, &[&path]).await.map(drop))
    }

    /// Whether the cluster has never held a record.
    pub(crate) fn is_new(&self) -> Result<bool, CatalogError> {
        self.transaction(async |connection| {
            Ok(connection.one("select next_record = 1 from head", &[]).await?.get(0))
        })
    }
}

impl Catalog for PostgresCatalog {
    fn shards(&self) -> Result<Vec<ShardMeta>, CatalogError> {
        self.snapshot(async |connection| shards::added_after(connection, 0).await)
    }

    /// Publishes the shards of a claim. If another node has taken the claim over, nothing changes.
    fn publish(&self, publication: &FlushCommit) -> Result<(), CatalogError> {
        let claim = publication.checkpoint.flushed.0 as i64;
        let mut drafts = Vec::from_iter(publication.shards.iter().map(|shard| shard.path.clone()));
        drafts.extend(publication.id_run.map(|run| run_prefix(run.run)));
        self.publishing(&drafts, async |connection| {
            let mut last = vec![
                claim_end::mark_flushed(connection, claim).await?,
                shards::insert(&publication.shards),
            ];
            last.extend(publication.id_run.as_ref().map(insert_run));
            connection.commit_with(&last).await.map(drop)
        })
    }

    fn replace(
        &self,
        written: Option<&ShardMeta>,
        replaced: &[&ShardMeta],
    ) -> Result<(), CatalogError> {
        let paths: Vec<String> = replaced.iter().map(|shard| shard.path.clone()).collect();
        let drafts = Vec::from_iter(written.map(|shard| shard.path.clone()));
        self.publishing(&drafts, async |connection| {
            let locking = "select path from shards where path = any($1) and removed is null
                order by path for update";
            if connection.query(locking, &[&paths]).await?.len() < paths.len() {
                return Err(CallError::Refused(
                    "another node has replaced the same shards".to_owned(),
                ));
            }
            let removing =
                "update shards set removed = (select version from head) where path = any($1)";
            let last = [
                Statement::new(NEXT_VERSION),
                Statement::new(removing).with(paths),
                shards::insert(written.map_or(&[], std::slice::from_ref)),
            ];
            connection.commit_with(&last).await.map(drop)
        })
    }

    fn forget_replaced(&self, paths: &[&str]) -> Result<(), CatalogError> {
        self.transaction(async |connection| {
            let forgetting = "with gone as (
                    delete from shards where path = any($1) and removed is not null
                    returning removed)
                update head set forgotten =
                    greatest(forgotten, (select coalesce(max(removed), 0) from gone))";
            connection.query(forgetting, &[&paths]).await.map(drop)
        })
    }

    fn tombstones(&self) -> Result<Vec<Tombstone>, CatalogError> {
        self.transaction(tombstones)
    }

    fn add_tombstones(&self, deletion: &Deletion<'_>) -> Result<Vec<Tombstone>, CatalogError> {
        let terms: Vec<Vec<u8>> = deletion.targets.iter().map(Target::to_bytes).collect();
        let (before, time) = (deletion.before.0 as i64, deletion.time.saturating_i64());
        self.transaction(async |connection| {
            // First, so that tombstones are numbered in the order of their commits.
            note_tombstones(connection).await?;
            let adding = "insert into tombstones (tenant, term, before_record, deleted_at)
                select $1, term, $3, $4 from unnest($2::bytea[]) as term
                returning number, tenant, term, before_record";
            let tenant = deletion.tenant.as_str();
            let added = connection.query(adding, &[&tenant, &terms, &before, &time]).await?;
            added.iter().map(tombstone).collect()
        })
    }

    fn forget_tombstones(&self, numbers: &[u64]) -> Result<(), CatalogError> {
        let numbers: Vec<i64> = numbers.iter().map(|number| *number as i64).collect();
        self.in_known_history(async |connection| {
            let forgetting = "delete from tombstones where number = any($1)";
            connection.query(forgetting, &[&numbers]).await?;
            note_tombstones(connection).await
        })
    }

    fn column_types(
        &self,
        tenant: &Tenant,
        wanted: &[ColumnType],
    ) -> Result<Vec<ColumnType>, CatalogError> {
        let known = self.known_columns.lock().get(tenant).and_then(|known| {
            wanted.iter().map(|(key, _)| known.get(&key.to_lowercase()).cloned()).collect()
        });
        if let Some(known) = known {
            return Ok(known);
        }
        let keys: Vec<Vec<u8>> = wanted.iter().map(|(key, _)| key.to_lowercase().into()).collect();
        let texts: Vec<Vec<u8>> = wanted.iter().map(|column| column_text(column).into()).collect();
        let columns: Vec<ColumnType> = self.transaction(async |connection| {
            let adding = "insert into column_types
                select $1, * from unnest($2::bytea[], $3::bytea[]) order by 2
                on conflict do nothing";
            connection.query(adding, &[&tenant.as_str(), &keys, &texts]).await?;
            let reading =
                "select definition from column_types where tenant = $1 and lowercase_key = any($2)";
            let rows = connection.query(reading, &[&tenant.as_str(), &keys]).await?;
            Ok(rows.iter().filter_map(|row| column_of(str::from_utf8(row.get(0)).ok()?)).collect())
        })?;
        let mut known = self.known_columns.lock();
        if known.values().map(HashMap::len).sum::<usize>() > KNOWN_COLUMNS_MAX {
            known.clear();
        }
        let by_key = columns.iter().map(|column| (column.0.to_lowercase(), column.clone()));
        known.entry(tenant.clone()).or_default().extend(by_key);
        Ok(columns)
    }

    fn has_column_types(&self, tenant: &Tenant) -> Result<bool, CatalogError> {
        if self.known_columns.lock().contains_key(tenant) {
            return Ok(true);
        }
        let any = "select exists (select from column_types where tenant = $1)";
        self.transaction(async |connection| {
            Ok(connection.one(any, &[&tenant.as_str()]).await?.get(0))
        })
    }

    fn retention(&self) -> Result<Option<Retention>, CatalogError> {
        self.transaction(async |connection| {
            let row = connection.one("select retention from head", &[]).await?;
            let rules: Option<String> = row.get(0);
            rules.map(|rules| serde_json::from_str(&rules)).transpose().map_err(|error| {
                CallError::Refused(format!("its retention cannot be read: {error}"))
            })
        })
    }

    fn save_retention(&self, retention: &Retention) -> Result<(), CatalogError> {
        let rules = serde_json::to_string(retention).expect("a retention is a plain struct");
        self.transaction(async |connection| {
            connection.query("update head set retention = $1", &[&rules]).await.map(drop)
        })
    }
}

impl RunRegistry for PostgresCatalog {
    fn replace(&self, replaced: &[u64], written: Option<&RunSize>) -> Result<(), String> {
        let replaced: Vec<i64> = replaced.iter().map(|run| *run as i64).collect();
        let drafts = Vec::from_iter(written.map(|run| run_prefix(run.run)));
        let done = self.publishing(&drafts, async |connection| {
            let locking = "select run from id_runs where run = any($1) and removed is null
                order by run for update";
            if connection.query(locking, &[&replaced]).await?.len() < replaced.len() {
                return Err(CallError::Refused(
                    "another node has merged the same runs of the id index".to_owned(),
                ));
            }
            let removing =
                "update id_runs set removed = (select version from head) where run = any($1)";
            let mut last =
                vec![Statement::new(NEXT_VERSION), Statement::new(removing).with(replaced)];
            last.extend(written.map(insert_run));
            connection.commit_with(&last).await.map(drop)
        });
        done.map_err(|error| error.to_string())
    }
}

/// What the names of all objects of a run begin with.
pub(super) fn run_prefix(run: u64) -> String {
    format!("{ID_INDEX_DIR}/{run:010}")
}

/// Whether a session is open. If so, it stays open until the transaction ends.
pub(crate) async fn is_open(connection: &mut Connection, session: i64) -> Result<bool, CallError> {
    let open = "select from nodes where session = $1 and closed is null for share";
    Ok(!connection.query(open, &[&session]).await?.is_empty())
}

/// Lists a run at the version that this transaction has given to `head`.
pub(crate) fn insert_run(run: &RunSize) -> Statement {
    Statement::new("insert into id_runs select $1, $2, $3, $4, version from head")
        .with(run.run as i64)
        .with(run.bytes as i64)
        .with(run.pieces as i32)
        .with(run.piece_bytes as i64)
}

/// Tells every node that the tombstones have changed.
async fn note_tombstones(connection: &mut Connection) -> Result<(), CallError> {
    let noting = "update head set version = version + 1, tombstones = version + 1";
    connection.query(noting, &[]).await.map(drop)
}

pub(crate) async fn tombstones(connection: &mut Connection) -> Result<Vec<Tombstone>, CallError> {
    let listing = "select number, tenant, term, before_record from tombstones order by number";
    connection.query(listing, &[]).await?.iter().map(tombstone).collect()
}

fn tombstone(row: &Row) -> Result<Tombstone, CallError> {
    Ok(Tombstone {
        number: unsigned(row, 0),
        tenant: tenant(row, 1)?,
        target: Target::from_bytes(row.get(2))
            .map_err(|error| CallError::Refused(format!("a deletion cannot be read: {error}")))?,
        before: RecordId(unsigned(row, 3)),
    })
}
