//! Reads log objects from the node that wrote them or from the object store, and decodes them.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, StreamExt as _};
use object_store::ObjectStoreExt as _;
use tokio::time::timeout;

use super::log_object;
use super::unflushed::{Batches, Wanted};
use crate::memtable::{LogBatch, LogObject, MemBatch};
use crate::model::Tenant;
use crate::scan_threads;
use crate::store::cluster::Node;

const SILENT_STORE: &str = "the object store does not answer";
/// Log objects that are read at once.
const READS_AT_ONCE: usize = 16;
/// How long a query waits for an answer of the catalog or of the object store. Later queries do not
/// wait for the same one, until it answers again.
pub(super) const PATIENCE: Duration = Duration::from_secs(5);
/// Enough for the node that wrote a log object to send it.
const PEER_PATIENCE: Duration = Duration::from_millis(300);

impl Node {
    /// How long a read may keep a query waiting.
    pub(super) fn patience(&self) -> Duration {
        if self.is_store_slow.load(Ordering::Acquire) { PEER_PATIENCE } else { PATIENCE }
    }

    /// Learns where the nodes are that have written these objects.
    pub(super) fn learn_writers(&self, objects: &[LogObject]) {
        if let Err(error) = self.peers.learn(&self.catalog, objects.iter().map(|one| one.session)) {
            tracing::debug!(%error, "the addresses of other nodes are unknown");
        }
    }

    /// The records of a batch that this node need not hold.
    pub(crate) fn load_batch(&self, batch: &LogBatch) -> Result<Option<Arc<MemBatch>>, String> {
        let LogBatch { object, summary, gap } = batch;
        if let Some(reason) = gap {
            return Err(reason.clone());
        }
        let path = || log_object::path(object.session, object.number);
        let unreadable = |reason: &str| format!("{} cannot be read: {reason}", path());
        let read = || {
            // Another node may ask for an object before this node has followed the catalog to it.
            if !self.follower.is_outdated() {
                self.learn_writers(std::slice::from_ref(object));
            }
            let whole = [Wanted { object: object.clone(), tenants: None }];
            self.read_for_queries(&whole, self.patience()).swap_remove(0).1
        };
        let batches = self.decoded.get_part(batch).map_or_else(read, Ok);
        let mut batches = batches.map_err(|reason| unreadable(&reason))?;
        batches.retain(|it| it.tenant == summary.tenant && it.signal == summary.signal);
        match batches.len() {
            0 | 1 => Ok(batches.pop()),
            _ => Err(unreadable("its records do not fit into one batch")),
        }
    }

    /// The records of log objects. A whole object is decoded once for all threads. The remaining
    /// objects fail when none has arrived for `patience`.
    pub(super) fn read_for_queries<'a>(
        &self,
        wanted: &'a [Wanted],
        patience: Duration,
    ) -> Vec<(&'a Wanted, Batches)> {
        let (mut read, mut unread) = (Vec::new(), Vec::new());
        for one in wanted {
            match self.decoded.get(&one.object) {
                Some(batches) => read.push((one, batches)),
                None => unread.push(one),
            }
        }
        let fetched = self.fetch(&Vec::from_iter(unread.iter().map(|it| &it.object)), patience);
        let decode = |job: usize| {
            let Wanted { object, tenants } = unread[job];
            let decode = || self.decode(object, fetched[job].clone(), tenants.as_ref());
            if tenants.is_some() { decode() } else { self.decoded.get_or_decode(object, decode) }
        };
        let prepare = |job: usize, _: &dyn Fn() -> bool| Some((decode(job), 0));
        if fetched.len() == 1 {
            read.push((unread[0], decode(0)));
        } else if !fetched.is_empty() {
            let Ok(()) = scan_threads::in_order::<_, Infallible>(
                fetched.len(),
                &|| false,
                &prepare,
                &mut |job, decoded| {
                    read.push((unread[job], decoded.unwrap_or_else(|| decode(job))));
                    Ok(())
                },
            );
        }
        read
    }

    /// The records of some tenants in an object, or of all.
    pub(super) fn decode(
        &self,
        object: &LogObject,
        bytes: Result<Bytes, String>,
        tenants: Option<&BTreeSet<Tenant>>,
    ) -> Batches {
        let is_wanted = |tenant: &Tenant| tenants.is_none_or(|wanted| wanted.contains(tenant));
        self.decoders.decode(bytes?, object, is_wanted).map(log_object::join)
    }

    /// The bytes of log objects, in their order. The remaining objects fail when none has arrived
    /// for `patience`.
    pub(super) fn fetch(
        &self,
        objects: &[&LogObject],
        patience: Duration,
    ) -> Vec<Result<Bytes, String>> {
        let mut fetched = vec![None; objects.len()];
        if objects.is_empty() {
            return Vec::new();
        }
        let reads = objects.iter().enumerate().map(async |(place, one)| {
            (place, self.fetch_one(one.session, one.number).await.map_err(|it| it.to_string()))
        });
        let mut reads = stream::iter(reads).buffer_unordered(READS_AT_ONCE);
        scan_threads::while_waiting(|| {
            self.network.wait(async {
                while let Ok(Some((place, bytes))) = timeout(patience, reads.next()).await {
                    fetched[place] = Some(bytes);
                }
            });
        });
        if fetched.contains(&None) {
            self.is_store_slow.store(true, Ordering::Release);
        }
        fetched.into_iter().map(|it| it.unwrap_or_else(|| Err(SILENT_STORE.to_owned()))).collect()
    }

    async fn fetch_one(&self, session: u64, number: u64) -> Result<Bytes, object_store::Error> {
        match self.peers.ask(session, number).await {
            Some(object) => Ok(object),
            None => self.objects.get(&log_object::path(session, number)).await?.bytes().await,
        }
    }
}

/// Divides reads into groups whose objects take at most some memory, or are one object. The parts
/// that a node keeps may lie in far more objects than fit its memory.
pub(super) fn in_groups(mut wanted: &[Wanted], memory_max: u64) -> impl Iterator<Item = &[Wanted]> {
    std::iter::from_fn(move || {
        let mut memory = 0;
        let fitting = wanted.iter().take_while(|one| {
            memory += one.object.memory;
            memory <= memory_max
        });
        wanted.split_off(..fitting.count().max(1))
    })
}
