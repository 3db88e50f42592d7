//! Commits requests in groups: one sync serves every request that was queued while the previous
//! sync ran. An additional delay did not improve measured throughput, so there is none.

use parking_lot::{Condvar, Mutex};
use tokio::sync::oneshot;

use super::accounting;
use super::dedup::DedupClaim;
use super::write_request::AppendError;
use crate::memtable::MemBatch;
use crate::store::StoreInner;
use crate::wal::Frame;

/// A request that waits to be written to the log.
pub(crate) struct PendingWrite {
    pub(crate) frame: Frame,
    pub(crate) batch: MemBatch,
    pub(crate) claim: Option<DedupClaim>,
    pub(crate) entry: accounting::InFlightRecords,
    pub(crate) done: oneshot::Sender<Result<usize, AppendError>>,
}

/// Requests that wait for the next sync. The limit on records in memory bounds it.
#[derive(Default)]
pub(crate) struct CommitQueue {
    inner: Mutex<Inner>,
    filled: Condvar,
}

#[derive(Default)]
struct Inner {
    waiting: Vec<PendingWrite>,
    closed: bool,
}

impl CommitQueue {
    /// Adds a request; returns it if the queue is closed.
    pub(crate) fn push(&self, pending: PendingWrite) -> Result<(), Box<PendingWrite>> {
        let mut inner = self.inner.lock();
        if inner.closed {
            return Err(Box::new(pending));
        }
        inner.waiting.push(pending);
        self.filled.notify_one();
        Ok(())
    }

    /// Removes and returns all waiting requests; blocks while there are none. None when the queue
    /// is closed and empty.
    fn take(&self) -> Option<Vec<PendingWrite>> {
        let mut inner = self.inner.lock();
        while inner.waiting.is_empty() {
            if inner.closed {
                return None;
            }
            self.filled.wait(&mut inner);
        }
        Some(std::mem::take(&mut inner.waiting))
    }

    /// Waits until the waiting records take this much memory, at most until the deadline.
    pub(crate) fn wait_for_bytes(&self, bytes: usize, deadline: std::time::Instant) {
        let is_short = |inner: &mut Inner| {
            !inner.closed
                && inner.waiting.iter().map(|pending| pending.batch.bytes).sum::<usize>() < bytes
        };
        self.filled.wait_while_until(&mut self.inner.lock(), is_short, deadline);
    }

    /// Drops the waiting requests, so that their callers receive an error.
    pub(crate) fn discard(&self) {
        self.inner.lock().waiting.clear();
    }

    /// Rejects further requests.
    pub(crate) fn close(&self) {
        self.inner.lock().closed = true;
        self.filled.notify_all();
    }
}

/// Commits groups until the queue is closed.
pub(crate) fn run(shared: &StoreInner) {
    while let Some(group) = shared.queue.take() {
        let bytes: usize = group.iter().map(|pending| pending.batch.bytes).sum();
        commit(shared, group);
        shared.queued_bytes.fetch_sub(bytes, std::sync::atomic::Ordering::Relaxed);
        // On one machine the records stay in memory until a flush.
        if shared.mode.is_shared() {
            shared.memory_freed.notify_waiters();
        }
        shared.mode.gather(shared);
    }
}

fn commit(shared: &StoreInner, group: Vec<PendingWrite>) {
    if let Some(reason) = shared.poisoned.get() {
        return refuse(group, &AppendError::Poisoned(reason.clone()));
    }
    shared.mode.commit(shared, group);
}

/// Answers the requests of a group of which nothing was stored.
pub(crate) fn refuse(group: Vec<PendingWrite>, error: &AppendError) {
    for pending in group {
        drop((pending.claim, pending.entry));
        let _ = pending.done.send(Err(error.clone()));
    }
}
