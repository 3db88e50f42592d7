//! Keeps a bounded number of connections to PostgreSQL.

use std::time::Duration;

use deadpool::managed::{self, Metrics, Object, PoolError, QueueMode, RecycleError, RecycleResult};
use tokio_postgres::Client;

use super::address::{CatalogAddress, ConnectError, Connected};

/// A connection that was not used for this long is closed.
const IDLE_MAX: Duration = Duration::from_secs(30);

pub(crate) struct Pool(managed::Pool<CatalogAddress>);

impl managed::Manager for CatalogAddress {
    type Type = Connected;
    type Error = ConnectError;

    async fn create(&self) -> Result<Connected, ConnectError> {
        self.connect().await
    }

    async fn recycle(&self, connected: &mut Connected, _: &Metrics) -> RecycleResult<ConnectError> {
        if connected.client.is_closed() { Err(RecycleError::message("closed")) } else { Ok(()) }
    }
}

impl Pool {
    pub(crate) fn new(address: CatalogAddress, connections_max: usize) -> Pool {
        // The last used first, so that the others become idle.
        let pool = managed::Pool::builder(address).queue_mode(QueueMode::Lifo);
        Pool(pool.max_size(connections_max).build().expect("only time-outs need a runtime"))
    }

    pub(crate) fn address(&self) -> &CatalogAddress {
        self.0.manager()
    }

    /// Takes a connection. Waits while all are in use.
    pub(crate) async fn take(&self) -> Result<Pooled, ConnectError> {
        self.0.retain(|_, metrics| metrics.last_used() < IDLE_MAX);
        match self.0.get().await {
            Ok(object) => Ok(Pooled(Some(object))),
            Err(PoolError::Backend(error)) => Err(error),
            Err(error) => unreachable!("the pool has no time-outs or hooks, and is open: {error}"),
        }
    }

    /// Closes the connections that are not in use.
    pub(crate) fn clear(&self) {
        self.0.retain(|_, _| false);
    }
}

/// A connection of the pool. Unless it is given back, it is closed, which ends its transaction.
pub(crate) struct Pooled(Option<Object<CatalogAddress>>);

impl Pooled {
    fn object(&self) -> &Object<CatalogAddress> {
        self.0.as_ref().expect("only its end takes the object")
    }

    pub(crate) fn client(&self) -> &Client {
        &self.object().client
    }

    /// Whether it was in the pool, where it may have broken unnoticed.
    pub(crate) fn is_reused(&self) -> bool {
        Object::metrics(self.object()).recycle_count > 0
    }

    pub(crate) fn give_back(mut self) {
        self.0.take();
    }
}

impl Drop for Pooled {
    fn drop(&mut self) {
        drop(self.0.take().map(Object::take));
    }
}
