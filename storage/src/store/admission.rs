//! Limits the memory of new records. A request waits for room before it is decoded, because
//! decoding a request that is then refused takes the CPU time that the flush needs.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::write_request::AppendError;
use super::{Store, StoreInner};

/// How long a request waits for free memory before it is rejected. A flush usually takes less time,
/// so that clients at full speed are slowed and not rejected.
const ADMIT_WAIT_MAX: Duration = Duration::from_secs(1);

/// The records of a request take about so many times the bytes of its body.
const BYTES_PER_BODY_BYTE: usize = 2;
/// That estimate may be much too high. So it takes at most this fraction (one 16th) of the memory.
const ESTIMATE_SHARE: usize = 16;

/// Memory that is kept for a request while it is decoded. Drop it just before the append.
pub struct Room {
    store: Arc<StoreInner>,
    bytes: usize,
}

impl Drop for Room {
    fn drop(&mut self) {
        self.store.queued_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        self.store.memory_freed.notify_waiters();
    }
}

impl std::fmt::Debug for Room {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Room").field("bytes", &self.bytes).finish_non_exhaustive()
    }
}

impl Store {
    /// Waits for room for a request with a body of this size. Fails if it would be refused.
    pub async fn wait_for_room(&self, body_bytes: usize) -> Result<Room, AppendError> {
        self.check_accepting()?;
        let bytes_max = self.shared.settings.memtable_bytes_max / ESTIMATE_SHARE;
        let bytes = (BYTES_PER_BODY_BYTE * body_bytes).min(bytes_max);
        self.admit(bytes).await?;
        Ok(Room { store: self.shared.clone(), bytes })
    }

    /// Reserves memory for new records. If there is none, waits a little for a flush to free some.
    pub(super) async fn admit(&self, bytes: usize) -> Result<(), AppendError> {
        let deadline = tokio::time::Instant::now() + ADMIT_WAIT_MAX;
        loop {
            // Subscribed before the check, so that memory that is freed in between is noticed.
            let freed = self.shared.memory_freed.notified();
            let Err(full) = self.reserve(bytes) else { return Ok(()) };
            self.shared.flush_wakeup.notify();
            if tokio::time::timeout_at(deadline, freed).await.is_err() {
                self.shared.metrics.requests_pushed_back.inc();
                return Err(full);
            }
        }
    }

    /// Reserves memory for new records. A request larger than the limit is accepted when no other
    /// record is in memory.
    fn reserve(&self, bytes: usize) -> Result<(), AppendError> {
        let shared = &self.shared;
        let queued = shared.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        let in_use = queued + shared.memtable_bytes.load(Ordering::Relaxed);
        if in_use > 0 && in_use + bytes > shared.settings.memtable_bytes_max {
            shared.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
            return Err(AppendError::Full {
                live_bytes: in_use,
                memtable_bytes_max: shared.settings.memtable_bytes_max,
            });
        }
        Ok(())
    }
}
