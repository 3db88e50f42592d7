//! Commits requests in groups: one sync serves every request that was queued while the previous
//! sync ran. An additional delay did not improve measured throughput, so there is none.

use std::sync::atomic::Ordering;
use std::time::Instant;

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
    /// None while no request waits.
    sizes: Option<Waiting>,
    closed: bool,
}

/// The requests in the queue, taken together.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiting {
    pub(crate) memory: usize,
    /// Their compressed size.
    pub(crate) frame_bytes: usize,
    pub(crate) last_arrival: Instant,
}

impl Inner {
    fn add(&mut self, pending: PendingWrite, last_arrival: Instant) {
        let (memory, frame_bytes) = self.sizes.map_or((0, 0), |it| (it.memory, it.frame_bytes));
        self.sizes = Some(Waiting {
            memory: memory + pending.batch.bytes,
            frame_bytes: frame_bytes + pending.frame.bytes(),
            last_arrival,
        });
        self.waiting.push(pending);
    }
}

impl CommitQueue {
    /// Adds a request; returns it if the queue is closed.
    pub(crate) fn push(&self, pending: PendingWrite) -> Result<(), Box<PendingWrite>> {
        let mut inner = self.inner.lock();
        if inner.closed {
            return Err(Box::new(pending));
        }
        inner.add(pending, Instant::now());
        self.filled.notify_one();
        Ok(())
    }

    /// Removes and returns the waiting requests, up to the first that exceeds some memory. It
    /// blocks while there are none, and until the time that `due` names for them. None when the
    /// queue is closed and empty.
    pub(crate) fn take(
        &self,
        memory_max: usize,
        due: impl Fn(&Waiting) -> Instant,
    ) -> Option<Vec<PendingWrite>> {
        let mut inner = self.inner.lock();
        while !inner.closed {
            match inner.sizes.as_ref().map(&due) {
                None => self.filled.wait(&mut inner),
                Some(time) if time <= Instant::now() => break,
                Some(time) => _ = self.filled.wait_until(&mut inner, time),
            }
        }
        let (last_arrival, mut memory) = (inner.sizes.take()?.last_arrival, 0);
        let mut group = std::mem::take(&mut inner.waiting);
        let fitting = group.iter().take_while(|pending| {
            let fits = memory < memory_max.max(1);
            memory += pending.batch.bytes;
            fits
        });
        for pending in group.split_off(fitting.count()) {
            inner.add(pending, last_arrival);
        }
        Some(group)
    }

    /// Makes [`CommitQueue::take`] ask again when the requests are due.
    pub(crate) fn wake(&self) {
        let _inner = self.inner.lock();
        self.filled.notify_one();
    }

    /// Drops the waiting requests, so that their callers receive an error.
    pub(crate) fn discard(&self) {
        let mut inner = self.inner.lock();
        (inner.waiting, inner.sizes) = (Vec::new(), None);
    }

    /// Rejects further requests.
    pub(crate) fn close(&self) {
        self.inner.lock().closed = true;
        self.filled.notify_all();
    }
}

impl StoreInner {
    /// Commits a group of the queue, and answers its senders.
    pub(crate) fn commit(&self, group: Vec<PendingWrite>) {
        let bytes: usize = group.iter().map(|pending| pending.batch.bytes).sum();
        match self.poisoned.get() {
            Some(reason) => refuse(group, &AppendError::Poisoned(reason.clone())),
            None => self.mode.commit(self, group),
        }
        self.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
        // On one machine the records stay in memory until a flush.
        if self.mode.is_shared() {
            self.memory_freed.notify_waiters();
        }
    }
}

/// Answers the requests of a group of which nothing was stored.
pub(crate) fn refuse(group: Vec<PendingWrite>, error: &AppendError) {
    for pending in group {
        drop((pending.claim, pending.entry));
        let _ = pending.done.send(Err(error.clone()));
    }
}
