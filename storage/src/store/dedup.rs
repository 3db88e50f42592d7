//! Stores each request exactly once: a duplicate within the deduplication window is acknowledged
//! and not stored. If the first copy is still being written, the duplicate waits for its result.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::model::UnixNanos;
use crate::wal::{AcceptedRequest, RequestDigest, SeqNo};

/// Recently accepted requests.
#[derive(Debug, Default)]
pub(crate) struct DedupWindow {
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    entries: HashMap<RequestDigest, DedupEntry>,
    /// Stored requests in order of arrival, with their frames; they expire in this order.
    order: VecDeque<(UnixNanos, SeqNo, RequestDigest)>,
}

#[derive(Debug)]
enum DedupEntry {
    /// Being written; the channel closes when the result is known.
    InFlight(watch::Receiver<()>),
    /// Stored.
    Stored { frame: SeqNo, arrival: UnixNanos },
}

/// The state of a request in the window.
pub(crate) enum DedupState {
    /// A new request; the owner of the claim stores it.
    New(DedupClaim),
    /// Already stored.
    Before,
    /// An equal request is being written: wait until the channel closes, then call `claim` again.
    InFlight(watch::Receiver<()>),
}

/// The exclusive right to store a request. If it is dropped without a result, another copy may be
/// stored.
#[derive(Debug)]
pub(crate) struct DedupClaim {
    window: Arc<DedupWindow>,
    digest: RequestDigest,
    _in_flight: watch::Sender<()>,
}

impl DedupWindow {
    /// Looks up a request, and claims it if it is new.
    pub(crate) fn claim(self: &Arc<DedupWindow>, digest: RequestDigest) -> DedupState {
        let mut inner = self.inner.lock();
        match inner.entries.get(&digest) {
            Some(DedupEntry::Stored { .. }) => DedupState::Before,
            Some(DedupEntry::InFlight(decided)) => DedupState::InFlight(decided.clone()),
            None => {
                let (sender, receiver) = watch::channel(());
                inner.entries.insert(digest, DedupEntry::InFlight(receiver));
                DedupState::New(DedupClaim { window: self.clone(), digest, _in_flight: sender })
            }
        }
    }

    /// Returns when a stored request has arrived.
    pub(crate) fn arrival_of(&self, digest: &RequestDigest) -> Option<UnixNanos> {
        match self.inner.lock().entries.get(digest)? {
            DedupEntry::Stored { arrival, .. } => Some(*arrival),
            DedupEntry::InFlight(_) => None,
        }
    }

    /// Adds a request that is stored in this frame, or in an earlier frame that is no longer known.
    pub(crate) fn remember(&self, request: AcceptedRequest, frame: SeqNo) {
        let mut inner = self.inner.lock();
        inner
            .entries
            .insert(request.digest, DedupEntry::Stored { frame, arrival: request.arrival });
        inner.order.push_back((request.arrival, frame, request.digest));
    }

    /// Removes requests that arrived before `since`, except those that are still in the log, whose
    /// first frame is `oldest`.
    pub(crate) fn forget(&self, since: UnixNanos, oldest: SeqNo) {
        let mut inner = self.inner.lock();
        while let Some((arrival, frame, digest)) = inner.order.front().copied() {
            if arrival >= since || frame >= oldest {
                break;
            }
            inner.order.pop_front();
            // A request that is both in the catalog and in the log has two entries in `order`.
            if matches!(inner.entries.get(&digest), Some(DedupEntry::Stored { frame: of, .. }) if *of <= frame)
            {
                inner.entries.remove(&digest);
            }
        }
    }
}

impl DedupClaim {
    /// Marks the request as stored.
    pub(crate) fn stored(self, arrival: UnixNanos, records: u32, frame: SeqNo) -> AcceptedRequest {
        let request = AcceptedRequest { digest: self.digest, arrival, records };
        self.window.remember(request, frame);
        request
    }
}

impl Drop for DedupClaim {
    fn drop(&mut self) {
        let mut inner = self.window.inner.lock();
        if matches!(inner.entries.get(&self.digest), Some(DedupEntry::InFlight(_))) {
            inner.entries.remove(&self.digest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_request_is_a_duplicate_until_it_expires() {
        let window = Arc::new(DedupWindow::default());
        let DedupState::New(claim) = window.claim([1; 16]) else { panic!("not new") };
        let DedupState::InFlight(decided) = window.claim([1; 16]) else { panic!("not in flight") };
        assert!(decided.has_changed().is_ok());
        claim.stored(UnixNanos(10), 3, SeqNo(5));
        assert!(decided.has_changed().is_err(), "the channel closes");
        assert!(matches!(window.claim([1; 16]), DedupState::Before));
        window.forget(UnixNanos(11), SeqNo(5));
        assert!(matches!(window.claim([1; 16]), DedupState::Before), "it is still in the log");
        window.forget(UnixNanos(11), SeqNo(6));
        assert!(matches!(window.claim([1; 16]), DedupState::New(_)));
    }

    #[test]
    fn a_request_in_catalog_and_log_expires_with_the_later_entry() {
        let window = Arc::new(DedupWindow::default());
        let request = AcceptedRequest { digest: [1; 16], arrival: UnixNanos(10), records: 3 };
        window.remember(request, SeqNo(0));
        window.remember(request, SeqNo(7));
        window.forget(UnixNanos(11), SeqNo(7));
        assert!(matches!(window.claim([1; 16]), DedupState::Before));
        window.forget(UnixNanos(11), SeqNo(8));
        assert!(matches!(window.claim([1; 16]), DedupState::New(_)));
    }

    #[test]
    fn a_failed_request_can_be_retried() {
        let window = Arc::new(DedupWindow::default());
        drop(window.claim([1; 16]));
        assert!(matches!(window.claim([1; 16]), DedupState::New(_)));
    }
}
