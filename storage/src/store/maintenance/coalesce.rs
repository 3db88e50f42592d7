//! Coalesces batches in memory, so that queries read few of them. A separate thread does this,
//! because copying some thousand records takes milliseconds, which would delay acknowledgements and
//! queries.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::FLUSH_CHECK_INTERVAL;
use crate::memtable::mem_batch;
use crate::memtable::{MemBatch, StoreState};
use crate::store::StoreInner;
use crate::thread_priority::lower_thread_priority;

impl StoreInner {
    /// Coalesces batches until the store closes. A panic ends only the current attempt.
    pub(crate) fn run_coalesce_loop(shared: &StoreInner) {
        lower_thread_priority();
        while !shared.closing.load(Ordering::Relaxed) {
            shared.coalesce_wakeup.wait_for(FLUSH_CHECK_INTERVAL);
            if catch_unwind(AssertUnwindSafe(|| while shared.tick_coalesce() {})).is_err() {
                tracing::error!("coalescing batches in memory failed; they stay separate");
            }
        }
    }

    /// Coalesces some batches. Returns whether there were any. Only one thread may call it: two
    /// could join the same batch, and its records would appear twice.
    fn tick_coalesce(&self) -> bool {
        if self.closing.load(Ordering::Relaxed) {
            return false;
        }
        let next = {
            let state = self.state.read();
            [&state.accepted, &state.replayed]
                .into_iter()
                .find_map(|lane| mem_batch::to_coalesce(&lane.current))
        };
        let Some(run) = next else { return false };
        match MemBatch::join(&run) {
            Ok(joined) => {
                self.replace_shards(&run, joined);
                true
            }
            Err(error) => {
                tracing::warn!(%error, "batches in memory stay separate");
                false
            }
        }
    }

    /// Installs the result. If a flush rotated the batches meanwhile, they stay separate.
    fn replace_shards(&self, run: &[Arc<MemBatch>], joined: MemBatch) {
        let mut state = self.state.write();
        let StoreState { accepted, replayed, .. } = &mut *state;
        let joined = Arc::new(joined);
        if [accepted, replayed]
            .into_iter()
            .any(|lane| mem_batch::replace(&mut lane.current, run, &joined))
        {
            self.measure(&state);
        }
    }
}
