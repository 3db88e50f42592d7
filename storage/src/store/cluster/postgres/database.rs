//! Runs transactions in PostgreSQL. No state outlives a transaction, so a pooler may give each to
//! another connection (<https://www.pgbouncer.org/features.html>). After an error the connection is
//! closed, which rolls the transaction back.

use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::future::{LocalBoxFuture, join, try_join_all};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::error::Elapsed;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Row, SimpleQueryMessage};

use super::address::{CatalogAddress, ConnectError};
use super::history::{self, CommitId, SeenCommits};
use super::parameter::Parameter;
use super::pool::{Pool, Pooled};
use crate::store::cluster::metrics::ClusterMetrics;
use crate::store::cluster::network::Network;

/// How long one call may take, from the wait for a connection to the last answer.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// With the 250 ms of the threads that ask, a revocation reaches every node within a second.
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(600);
/// How long a thread waits for the poll of another thread before it sends its own.
const SHARED_POLL_WAIT_MAX: Duration = Duration::from_millis(100);
const MIGRATION_TIMEOUT: Duration = Duration::from_secs(60);

/// Both name their isolation, because a database or a role may have another default.
const BEGIN: &str = "begin isolation level read committed";
const BEGIN_SNAPSHOT: &str = "begin isolation level repeatable read, read only";
/// A transaction of a suspended process must not keep others waiting. With `synchronous_commit`
/// off, a crash loses commits (<https://www.postgresql.org/docs/current/wal-async-commit.html>).
const SETTINGS: &str = "set local search_path to needle;
    set local idle_in_transaction_session_timeout = '3s'; set local lock_timeout = '8s';
    set local statement_timeout = '10s';
    select set_config('synchronous_commit', 'on', true)
    where current_setting('synchronous_commit') = 'off'";

const NO_TABLES: &str = "its tables are gone, or are those of an older version: check the address, \
    or run `needle repair` with --store and --catalog";

/// Why a call had no result.
#[derive(Debug)]
pub(crate) enum CallError {
    /// The server refused a statement, or the connection broke.
    Postgres(tokio_postgres::Error),
    Connect(ConnectError),
    TimedOut(Duration),
    /// The server is a standby, which may be behind and takes no writes.
    Standby,
    /// `head.lost` is set.
    Stopped,
    /// The transaction found that it may not go on.
    Refused(String),
}

impl From<tokio_postgres::Error> for CallError {
    fn from(error: tokio_postgres::Error) -> CallError {
        CallError::Postgres(error)
    }
}

impl CallError {
    /// Whether the server answered with this code.
    pub(crate) fn is(&self, code: &SqlState) -> bool {
        matches!(self, CallError::Postgres(error) if error.code() == Some(code))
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
            CallError::Standby => f.write_str("the server is a standby, and needle writes"),
            CallError::Stopped => f.write_str(history::LOST),
            CallError::Refused(reason) => f.write_str(reason),
        }
    }
}

/// The state of the catalog at the begin or the end of a transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head {
    pub(crate) commit: CommitId,
    /// Whether the catalog is known to lack commits.
    pub(crate) is_lost: bool,
    /// How often the documents have changed.
    pub(crate) files: u64,
    /// Whether nodes of another catalog were seen to add to the journal.
    pub(crate) has_rival: bool,
    /// The time since this catalog has last added to it.
    pub(crate) journal_age: Duration,
}

/// The database of the catalog.
pub(crate) struct Database {
    pool: Pool,
    network: Arc<Network>,
    seen: SeenCommits,
    /// The last state that [`Database::head`] has read, and when it asked for it.
    polled: Mutex<Option<(Instant, Head)>>,
    /// Held during a poll of [`Database::recent_head`].
    polling: Mutex<()>,
    /// Half of the connections, so that requests of clients leave some for commits.
    for_clients: Semaphore,
    /// Whether the last call that ended had no answer.
    is_silent: AtomicBool,
    /// [`Head::has_rival`] at the begin of the last transaction.
    has_rival: AtomicBool,
    /// How many pages of long results have arrived.
    pages: Arc<AtomicU64>,
    metrics: ClusterMetrics,
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Database").field("address", &self.address()).finish_non_exhaustive()
    }
}

/// A connection in a transaction.
pub(crate) struct Connection {
    pooled: Pooled,
    metrics: ClusterMetrics,
    pages: Arc<AtomicU64>,
    /// The state at the commit, once the transaction has ended.
    committed: Option<Head>,
}

/// A statement with its parameters, to be sent later.
pub(crate) struct Statement {
    sql: &'static str,
    parameters: Vec<Box<dyn Parameter>>,
}

impl Statement {
    pub(crate) fn new(sql: &'static str) -> Statement {
        Statement { sql, parameters: Vec::new() }
    }

    /// Adds the next parameter.
    pub(crate) fn with(mut self, parameter: impl Parameter + 'static) -> Statement {
        self.parameters.push(Box::new(parameter));
        self
    }
}

impl Connection {
    pub(crate) async fn execute(&self, statement: &Statement) -> Result<Vec<Row>, CallError> {
        let parameters: Vec<_> = statement.parameters.iter().map(AsRef::as_ref).collect();
        self.query(statement.sql, &parameters).await
    }

    /// Sends the last statements of the transaction together with its commit, so that the rows
    /// which they lock wait for no round trip. After an error the server skips the rest. Returns
    /// the rows of the last statement.
    pub(crate) async fn commit_with(&mut self, last: &[Statement]) -> Result<Vec<Row>, CallError> {
        // Requests are sent in the order in which their futures are first polled
        // (<https://docs.rs/tokio-postgres/0.7/tokio_postgres/#pipelining>).
        let statements = try_join_all(last.iter().map(|statement| self.execute(statement)));
        let (rows, head) = join(statements, self.head_between("", &[], "commit")).await;
        let rows = rows?.pop().unwrap_or_default();
        self.committed = Some(head?.0);
        Ok(rows)
    }

    /// Reads the next rows of a cursor. A transaction has no timeout while pages arrive.
    pub(crate) async fn page(&self, fetch: &'static str) -> Result<Vec<Row>, CallError> {
        self.query(fetch, &[]).await.inspect(|_| _ = self.pages.fetch_add(1, Ordering::Relaxed))
    }

    pub(crate) async fn query(
        &self,
        sql: &'static str,
        parameters: &[&dyn Parameter],
    ) -> Result<Vec<Row>, CallError> {
        let typed: Vec<_> = parameters.iter().map(|parameter| parameter.typed()).collect();
        self.metrics.statements.inc();
        Ok(self.pooled.client().query_typed(sql, &typed).await?)
    }

    /// The only row of a result.
    pub(crate) async fn one(
        &mut self,
        sql: &'static str,
        parameters: &[&dyn Parameter],
    ) -> Result<Row, CallError> {
        let mut rows = self.query(sql, parameters).await?;
        rows.pop().filter(|_| rows.is_empty()).ok_or_else(no_head)
    }

    /// Runs statements without parameters.
    pub(crate) async fn run(&mut self, sql: &str) -> Result<(), CallError> {
        self.metrics.statements.inc();
        Ok(self.pooled.client().batch_execute(sql).await?)
    }

    /// The state of the catalog, as this transaction sees it.
    pub(crate) async fn head(&mut self) -> Result<Head, CallError> {
        Ok(self.head_between("", &[], "").await?.0)
    }

    /// Reads the head between two lists of statements, in one round trip. Returns also whether the
    /// catalog lacks one of these commits.
    async fn head_between(
        &self,
        before: &str,
        commits: &[CommitId],
        after: &str,
    ) -> Result<(Head, bool), CallError> {
        let statements = format!(
            "{before}; select version, coalesce(stamp, 0), lost, {}, pg_is_in_recovery(), files,
                rival_entries >= {}, extract(epoch from now() - journalled)
            from needle.head left join needle.history using (version), needle.recovery; {after}",
            history::lacks(commits),
            history::RIVAL_ENTRIES
        );
        self.metrics.statements.inc();
        let answers = self.pooled.client().simple_query(&statements).await?;
        let head = answers.iter().rev().find_map(|answer| {
            let SimpleQueryMessage::Row(row) = answer else { return None };
            let text = |column: usize| row.try_get(column).ok().flatten();
            let commit =
                CommitId { version: text(0)?.parse().ok()?, stamp: text(1)?.parse().ok()? };
            let head = Head {
                commit,
                is_lost: text(2)? == "t",
                files: text(5)?.parse().ok()?,
                has_rival: text(6)? == "t",
                // The clock of the server may have gone back.
                journal_age: Duration::try_from_secs_f64(text(7)?.parse::<f64>().ok()?.abs())
                    .ok()?,
            };
            Some((head, text(3)? == "t", text(4)? == "t"))
        });
        match head.ok_or_else(no_head)? {
            (_, _, true) => Err(CallError::Standby),
            (head, lacks_commits, false) => Ok((head, lacks_commits)),
        }
    }
}

/// The statements of a transaction. They take the connection, and return it.
type BoxedWork<'w> =
    Box<dyn FnOnce(Connection) -> LocalBoxFuture<'w, Result<Connection, CallError>> + 'w>;

/// Passes `work` to `run` without its type, and returns its result. Otherwise the code around a
/// transaction would be compiled for each of about 100 callers.
fn with_boxed<T>(
    work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    run: impl FnOnce(BoxedWork<'_>) -> Result<(), CallError>,
) -> Result<T, CallError> {
    let mut result = None;
    let slot = &mut result;
    run(Box::new(move |mut connection| {
        Box::pin(async move {
            *slot = Some(work(&mut connection).await?);
            Ok(connection)
        })
    }))?;
    Ok(result.expect("a transaction commits only after its work"))
}

fn no_head() -> CallError {
    CallError::Refused("the catalog has lost its first row".to_owned())
}

impl Database {
    pub(crate) fn new(
        address: CatalogAddress,
        connections_max: usize,
        network: Arc<Network>,
        metrics: ClusterMetrics,
    ) -> Database {
        let pool = Pool::new(address, connections_max);
        Database {
            pool,
            network,
            seen: SeenCommits::default(),
            polled: Mutex::default(),
            polling: Mutex::default(),
            for_clients: Semaphore::new(connections_max.div_ceil(2)),
            is_silent: AtomicBool::new(false),
            has_rival: AtomicBool::new(false),
            pages: Arc::default(),
            metrics,
        }
    }

    pub(crate) fn address(&self) -> &str {
        &self.pool.address().shown
    }

    /// Why nothing is written while `head.lost` is set.
    pub(crate) fn stop_reason(&self) -> &'static str {
        if self.has_rival.load(Ordering::Relaxed) { history::RIVAL } else { history::LOST }
    }

    /// Whether writes were stopped at the end of the last transaction.
    pub(crate) fn is_stopped(&self) -> bool {
        self.metrics.catalog_lost.get() == 1
    }

    /// The state of the catalog, with one statement.
    pub(crate) fn head(&self, timeout: Duration) -> Result<Head, CallError> {
        let asked = Instant::now();
        let head = self.wait(timeout, async {
            let seen = self.seen.list();
            let (connection, head) = self.begin("", &seen).await?;
            self.end(connection, &seen, head);
            Ok(head)
        });
        *self.polled.lock() = head.as_ref().ok().map(|head| (asked, *head));
        head
    }

    /// The state of the catalog, from a poll that all threads of the node share. None if the poll
    /// fails, and while the server is silent.
    pub(crate) fn recent_head(&self, timeout: Duration) -> Option<Head> {
        self.polled_head().or_else(|| {
            // Threads with the same period find the last poll too old at the same moment.
            let _polling = self.polling.try_lock_for(SHARED_POLL_WAIT_MAX);
            let may_ask = !self.is_silent.load(Ordering::Relaxed);
            self.polled_head().or_else(|| may_ask.then(|| self.head(timeout).ok())?)
        })
    }

    /// The result of the last poll, unless it is older than an idle node may know it.
    fn polled_head(&self) -> Option<Head> {
        let polled = self.polled.lock().filter(|(asked, _)| asked.elapsed() < IDLE_POLL_INTERVAL);
        polled.map(|(_, head)| head)
    }

    /// Runs statements in one transaction and waits for them.
    pub(crate) fn transaction<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        self.transaction_within(CALL_TIMEOUT, work)
    }

    pub(crate) fn transaction_within<T>(
        &self,
        timeout: Duration,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        with_boxed(work, |work| self.run_within(timeout, work))
    }

    fn run_within(&self, timeout: Duration, work: BoxedWork<'_>) -> Result<(), CallError> {
        self.wait(timeout, self.run(BEGIN, work))
    }

    /// Runs a transaction that a client waits for. It fails at once while the server is silent,
    /// which the threads of the node keep trying.
    pub(crate) fn transaction_for_client<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        if self.is_silent.load(Ordering::Relaxed) {
            return Err(CallError::TimedOut(CALL_TIMEOUT));
        }
        let waiting =
            async { tokio::time::timeout(CALL_TIMEOUT, self.for_clients.acquire()).await };
        let _permit = self.network.wait(waiting).map_err(|_| CallError::TimedOut(CALL_TIMEOUT))?;
        self.transaction(work)
    }

    /// Runs statements that all read the same state.
    pub(crate) fn snapshot<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        with_boxed(work, |work| self.run_on_snapshot(work))
    }

    fn run_on_snapshot(&self, work: BoxedWork<'_>) -> Result<(), CallError> {
        self.finish(CALL_TIMEOUT, async {
            let mut call = pin!(self.run(BEGIN_SNAPSHOT, work));
            loop {
                let pages = self.pages.load(Ordering::Relaxed);
                let called = tokio::time::timeout(CALL_TIMEOUT, &mut call).await;
                if called.is_ok() || self.pages.load(Ordering::Relaxed) == pages {
                    return called;
                }
            }
        })
    }

    /// Runs a transaction that does not rely on the tables of this version.
    pub(crate) fn without_tables(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<(), CallError>,
    ) -> Result<(), CallError> {
        let mut connection = self.wait(CALL_TIMEOUT, async {
            let mut connection = self.connection().await?;
            connection
                .run(&format!("{BEGIN}; {SETTINGS}; set local statement_timeout = 0"))
                .await?;
            match connection.one("select pg_is_in_recovery()", &[]).await?.get(0) {
                true => Err(CallError::Standby),
                false => Ok(connection),
            }
        })?;
        self.wait(MIGRATION_TIMEOUT, async {
            work(&mut connection).await?;
            connection.run("commit").await
        })?;
        connection.pooled.give_back();
        Ok(())
    }

    async fn run(&self, begin: &str, work: BoxedWork<'_>) -> Result<(), CallError> {
        let seen = self.seen.list();
        let (connection, begun) = self.begin(&format!("{begin}; {SETTINGS}"), &seen).await?;
        let connection = work(connection).await?;
        let ended = match connection.committed {
            Some(head) => head,
            None => connection.head_between("", &[], "commit").await?.0,
        };
        self.end(connection, &seen, Head { is_lost: begun.is_lost, ..ended });
        Ok(())
    }

    /// Takes a connection and runs the first statements. If the catalog lacks a commit that this
    /// process saw, it stops all writes before that.
    async fn begin(&self, first: &str, seen: &[CommitId]) -> Result<(Connection, Head), CallError> {
        loop {
            let mut connection = self.connection().await?;
            match connection.head_between(first, seen, "").await {
                Ok((head, lacks_commits)) if head.is_lost || !lacks_commits => {
                    self.has_rival.store(head.has_rival, Ordering::Relaxed);
                    return Ok((connection, head));
                }
                Ok(_) => {
                    tracing::error!("the catalog has lost commits: writes stop until its repair");
                    let stop = history::stop_writes_if(&history::lacks(seen));
                    let end = if first.is_empty() { "" } else { "rollback" };
                    connection.run(&format!("{end}; {BEGIN}; {SETTINGS}; {stop}; commit")).await?;
                    connection.pooled.give_back();
                }
                // The server may have restarted or changed its role since the last use.
                Err(_) if connection.pooled.is_reused() => self.pool.clear(),
                Err(error) if error.is(&SqlState::UNDEFINED_TABLE) => {
                    return Err(CallError::Refused(NO_TABLES.to_owned()));
                }
                Err(error) => return Err(error),
            }
        }
    }

    fn end(&self, connection: Connection, found: &[CommitId], head: Head) {
        self.metrics.catalog_lost.set(head.is_lost.into());
        if !head.is_lost {
            self.seen.advance(found, head.commit);
        }
        connection.pooled.give_back();
    }

    async fn connection(&self) -> Result<Connection, CallError> {
        let pooled = self.pool.take().await.map_err(CallError::Connect)?;
        let (metrics, pages) = (self.metrics.clone(), self.pages.clone());
        Ok(Connection { pooled, metrics, pages, committed: None })
    }

    fn wait<T>(
        &self,
        timeout: Duration,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        self.finish(timeout, async { tokio::time::timeout(timeout, call).await })
    }

    fn finish<T>(
        &self,
        timeout: Duration,
        call: impl Future<Output = Result<Result<T, CallError>, Elapsed>>,
    ) -> Result<T, CallError> {
        let called = self.network.wait(call);
        self.is_silent.store(called.is_err(), Ordering::Relaxed);
        let called = called.unwrap_or_else(|_| {
            // The other connections lead to the same server.
            self.pool.clear();
            Err(CallError::TimedOut(timeout))
        });
        called.inspect_err(|_| _ = self.metrics.failures.inc())
    }
}
