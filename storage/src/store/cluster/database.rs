//! Talks to PostgreSQL over a few connections. A transaction runs on one connection; after an error
//! the connection is closed, which rolls the transaction back.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Row, Statement};

use super::address::{CatalogAddress, ConnectError, Connected};
use super::metrics::ClusterMetrics;
use super::network::Network;

/// How long one call may take, from the connection to the last answer.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection that was idle for longer is tried before it is used.
const IDLE_TRUSTED: Duration = Duration::from_secs(1);
/// A transaction of a suspended process must not keep others waiting.
const SESSION: &str = "set search_path to needle; \
     set idle_in_transaction_session_timeout = '3s'; set lock_timeout = '8s'; \
     set statement_timeout = '10s'";

/// Closes all sessions if the catalog is older than a version that is known to have existed. A
/// failover or a restore ends all connections, so each new one runs this.
const STOP_IF_OLDER: &str = "with lost as (
        update head set lost = true where version < $1 and not lost returning one)
    update nodes set closed = now() where closed is null and exists (select from lost)";

/// Why a call had no result.
#[derive(Debug)]
pub(super) enum CallError {
    /// The server refused a statement, or the connection broke.
    Postgres(tokio_postgres::Error),
    Connect(ConnectError),
    TimedOut(Duration),
    /// The transaction found that it may not go on.
    Refused(String),
}

impl From<tokio_postgres::Error> for CallError {
    fn from(error: tokio_postgres::Error) -> CallError {
        CallError::Postgres(error)
    }
}

impl CallError {
    /// Whether a row with this unique value exists already.
    pub(super) fn is_unique_violation(&self) -> bool {
        matches!(self, CallError::Postgres(error)
            if error.code() == Some(&tokio_postgres::error::SqlState::UNIQUE_VIOLATION))
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CallError::Postgres(error) => match error.as_db_error() {
                Some(answer) => write!(f, "{}", answer.message()),
                None => {
                    write!(f, "{error}")?;
                    // The cause, for example "Connection refused", is only in the source.
                    let mut source = std::error::Error::source(error);
                    while let Some(cause) = source {
                        write!(f, ": {cause}")?;
                        source = cause.source();
                    }
                    Ok(())
                }
            },
            CallError::Connect(error) => error.fmt(f),
            CallError::TimedOut(timeout) => write!(f, "no answer within {} s", timeout.as_secs()),
            CallError::Refused(reason) => f.write_str(reason),
        }
    }
}

/// The database of the catalog.
pub(super) struct Database {
    address: CatalogAddress,
    network: Arc<Network>,
    idle: Mutex<Vec<(Instant, Connection)>>,
    /// The highest version of the catalog that is known to have existed.
    known_version: AtomicU64,
    metrics: ClusterMetrics,
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Database").field("address", &self.address.shown).finish_non_exhaustive()
    }
}

/// A connection with the statements that it has prepared.
pub(super) struct Connection {
    connected: Connected,
    statements: HashMap<&'static str, Statement>,
    metrics: ClusterMetrics,
}

impl Connection {
    pub(super) async fn query(
        &mut self,
        sql: &'static str,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Vec<Row>, CallError> {
        let statement = match self.statements.get(sql) {
            Some(statement) => statement.clone(),
            None => {
                let statement = self.connected.client.prepare(sql).await?;
                self.statements.insert(sql, statement.clone());
                statement
            }
        };
        self.metrics.statements.inc();
        Ok(self.connected.client.query(&statement, parameters).await?)
    }

    /// The only row of a result.
    pub(super) async fn one(
        &mut self,
        sql: &'static str,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Row, CallError> {
        let mut rows = self.query(sql, parameters).await?;
        let only = rows.pop().filter(|_| rows.is_empty());
        only.ok_or_else(|| CallError::Refused("the catalog has lost its first row".to_owned()))
    }

    /// Runs statements without parameters.
    pub(super) async fn run(&mut self, sql: &str) -> Result<(), CallError> {
        self.metrics.statements.inc();
        Ok(self.connected.client.batch_execute(sql).await?)
    }
}

impl Database {
    pub(super) fn new(
        address: CatalogAddress,
        network: Arc<Network>,
        metrics: ClusterMetrics,
    ) -> Database {
        Database {
            address,
            network,
            idle: Mutex::default(),
            known_version: AtomicU64::new(0),
            metrics,
        }
    }

    /// Notes that this version was committed.
    pub(super) fn saw_version(&self, version: u64) {
        self.known_version.fetch_max(version, Ordering::Relaxed);
    }

    /// Stops all writes of the cluster if the catalog is older than this version.
    pub(super) fn require_version(&self, version: u64) -> Result<(), CallError> {
        self.call(async |connection| {
            connection.query(STOP_IF_OLDER, &[&(version as i64)]).await.map(drop)
        })
    }

    pub(super) fn address(&self) -> &str {
        &self.address.shown
    }

    /// Runs statements on one connection and waits for them.
    pub(super) fn call<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        self.call_within(CALL_TIMEOUT, work)
    }

    fn call_within<T>(
        &self,
        timeout: Duration,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        let called = self.network.wait(async {
            let calling = async {
                let mut connection = self.connection().await?;
                let result = work(&mut connection).await?;
                self.idle.lock().push((Instant::now(), connection));
                Ok(result)
            };
            tokio::time::timeout(timeout, calling)
                .await
                .unwrap_or(Err(CallError::TimedOut(timeout)))
        });
        called.inspect_err(|_| _ = self.metrics.failures.inc())
    }

    /// Runs statements in one transaction.
    pub(super) fn transaction<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        self.transaction_within(CALL_TIMEOUT, work)
    }

    pub(super) fn transaction_within<T>(
        &self,
        timeout: Duration,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        self.call_within(timeout, async |connection| {
            connection.run("begin").await?;
            let result = work(connection).await?;
            connection.run("commit").await?;
            Ok(result)
        })
    }

    async fn connection(&self) -> Result<Connection, CallError> {
        loop {
            let Some((since, mut connection)) = self.idle.lock().pop() else { break };
            let is_usable = !connection.connected.client.is_closed()
                && (since.elapsed() < IDLE_TRUSTED || connection.run("").await.is_ok());
            if is_usable {
                return Ok(connection);
            }
        }
        let connected = self.address.connect().await.map_err(CallError::Connect)?;
        let client = &connected.client;
        client.batch_execute(SESSION).await?;
        let known = self.known_version.load(Ordering::Relaxed) as i64;
        if known > 0 {
            client.execute(STOP_IF_OLDER, &[&known]).await?;
        }
        Ok(Connection { connected, statements: HashMap::new(), metrics: self.metrics.clone() })
    }
}
