//! Reloads something on a thread of its own: regularly, and when a request needs the newest state.
//!
//! One reloading is a *round*. All waiting requests share the next one, and a pause follows each.
//! So any number of requests cause a bounded number of statements, on one connection.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use needle_storage::MetadataStore;
use tokio::sync::watch;
use tokio::time::Instant;

/// The shortest time between two rounds.
const PAUSE: Duration = Duration::from_millis(50);
/// A request waits at most this long, and not at all for a round that has run for longer.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Documents are read this often in any case: a round also stores when sessions were used.
const UNREAD_MAX: Duration = Duration::from_secs(10);

/// The thread ends when this is dropped.
pub(crate) struct Reloader {
    wanted: SyncSender<()>,
    rounds: watch::Receiver<Rounds>,
}

#[derive(Clone, Copy, Default)]
struct Rounds {
    ended: u64,
    /// The number of the last round that a request has asked for. Others may read nothing.
    last_wanted: u64,
    has_succeeded: bool,
    running_since: Option<Instant>,
}

impl Reloader {
    /// Starts the thread. `round` learns whether a request waits for it, and returns whether it
    /// has succeeded.
    pub(crate) fn start(
        name: &str,
        interval: Duration,
        round: impl Fn(bool) -> bool + Send + 'static,
    ) -> io::Result<Reloader> {
        let ((wanted, wishes), (progress, rounds)) =
            (sync_channel(1), watch::channel(Rounds::default()));
        std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let rest = interval.saturating_sub(PAUSE);
            while let wish @ (Ok(()) | Err(RecvTimeoutError::Timeout)) = wishes.recv_timeout(rest) {
                progress.send_modify(|rounds| rounds.running_since = Some(Instant::now()));
                // Without this thread, revoked tokens would stay valid.
                let has_succeeded =
                    catch_unwind(AssertUnwindSafe(|| round(wish.is_ok()))).unwrap_or(false);
                progress.send_modify(|rounds| {
                    let ended = rounds.ended + 1;
                    let last_wanted = if wish.is_ok() { ended } else { rounds.last_wanted };
                    *rounds = Rounds { ended, last_wanted, has_succeeded, running_since: None };
                });
                std::thread::sleep(PAUSE);
            }
        })?;
        Ok(Reloader { wanted, rounds })
    }

    /// Waits for a round that begins after this call. Returns whether it has succeeded in time.
    pub(crate) async fn reload(&self) -> bool {
        let mut rounds = self.rounds.clone();
        let Rounds { ended, running_since, .. } = *rounds.borrow();
        let next = ended + 1 + u64::from(running_since.is_some());
        // A full channel has the same wish of another request.
        let _ = self.wanted.try_send(());
        let deadline = running_since.unwrap_or_else(Instant::now) + WAIT_MAX;
        let ending = rounds.wait_for(|rounds| rounds.last_wanted >= next);
        matches!(tokio::time::timeout_at(deadline, ending).await, Ok(Ok(last)) if last.has_succeeded)
    }
}

/// Spares regular rounds the reading of documents while none has changed.
pub(crate) struct DocumentChanges {
    store: Arc<dyn MetadataStore>,
    /// The revision before the last reading that has succeeded, and its time.
    read: Cell<Option<(u64, Instant)>>,
}

impl DocumentChanges {
    pub(crate) fn of(store: Arc<dyn MetadataStore>) -> DocumentChanges {
        DocumentChanges { store, read: Cell::new(None) }
    }

    /// Calls `read` if it may find something new. Returns false if it has failed.
    pub(crate) fn read(&self, is_wanted: bool, read: impl FnOnce() -> bool) -> bool {
        let revision = if is_wanted { None } else { self.store.revision() };
        let last = self.read.get().filter(|(_, at)| at.elapsed() < UNREAD_MAX);
        if revision.is_some() && revision == last.map(|(revision, _)| revision) {
            return true;
        }
        let is_read = read();
        self.read.set(revision.filter(|_| is_read).map(|revision| (revision, Instant::now())));
        is_read
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[tokio::test]
    async fn waiting_requests_share_a_round_that_begins_after_them() {
        let count = Arc::new(AtomicU64::new(0));
        let counted = count.clone();
        let round = move |_| counted.fetch_add(1, Ordering::SeqCst) > 0;
        let reloader = Reloader::start("test", Duration::MAX, round).unwrap();
        assert!(!reloader.reload().await, "the first round fails");
        let reloaded = futures::future::join_all((0..1000).map(|_| reloader.reload())).await;
        assert!(!reloaded.contains(&false));
        assert!(count.load(Ordering::SeqCst) < 100);
    }
}
