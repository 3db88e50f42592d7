//! Counts the memory of plans against the budget of a query.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use datafusion::common::{DataFusionError, Result};
use datafusion::execution::memory_pool::{
    MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation,
};

/// The memory that one query may take from the budget of all.
pub trait MemoryAccount: Send + Sync + fmt::Debug {
    /// Takes more bytes. Returns false if the budget does not have them.
    fn try_grow(&self, bytes: usize) -> bool;
    /// Gives bytes back.
    fn shrink(&self, bytes: usize);
    /// The bytes that it has for certain, beside those that it uses.
    fn unused(&self) -> usize;
    /// The most that it can ever have.
    fn bytes_max(&self) -> usize;
}

/// The pool of the plans of one query.
#[derive(Debug)]
pub(crate) struct PlanMemory {
    bytes_max: usize,
    reserved: AtomicUsize,
    /// What DataFusion has taken without asking, and the account lacks.
    overdrawn: AtomicUsize,
    /// None outside of a server.
    pub(crate) account: Option<Arc<dyn MemoryAccount>>,
}

impl PlanMemory {
    pub(crate) fn new(
        bytes_max: usize,
        account: Option<Arc<dyn MemoryAccount>>,
    ) -> Arc<PlanMemory> {
        let [reserved, overdrawn] = Default::default();
        Arc::new(PlanMemory { bytes_max, reserved, overdrawn, account })
    }

    pub(crate) fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// A reservation of no bytes.
    pub(crate) fn reservation(self: &Arc<Self>, name: &str) -> MemoryReservation {
        MemoryConsumer::new(name).register(&(self.clone() as Arc<dyn MemoryPool>))
    }

    fn charge(&self, bytes: usize) -> bool {
        self.account.as_ref().is_none_or(|account| account.try_grow(bytes))
    }
}

impl MemoryPool for PlanMemory {
    fn name(&self) -> &str {
        "plans"
    }

    fn grow(&self, _: &MemoryReservation, bytes: usize) {
        self.reserved.fetch_add(bytes, Ordering::Relaxed);
        if !self.charge(bytes) {
            self.overdrawn.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    fn shrink(&self, _: &MemoryReservation, bytes: usize) {
        self.reserved.fetch_sub(bytes, Ordering::Relaxed);
        let repay = |overdrawn: usize| Some(overdrawn.saturating_sub(bytes));
        let overdrawn = self.overdrawn.try_update(Ordering::Relaxed, Ordering::Relaxed, repay);
        let charged = bytes.saturating_sub(overdrawn.unwrap_or_default());
        self.account.iter().for_each(|account| account.shrink(charged));
    }

    fn try_grow(&self, reservation: &MemoryReservation, bytes: usize) -> Result<()> {
        let grown =
            |reserved: usize| reserved.checked_add(bytes).filter(|it| *it <= self.bytes_max);
        if self.reserved.try_update(Ordering::Relaxed, Ordering::Relaxed, grown).is_ok() {
            if self.charge(bytes) {
                return Ok(());
            }
            self.reserved.fetch_sub(bytes, Ordering::Relaxed);
        }
        Err(DataFusionError::ResourcesExhausted(reservation.consumer().name().to_owned()))
    }

    fn reserved(&self) -> usize {
        self.reserved.load(Ordering::Relaxed)
    }

    fn memory_limit(&self) -> MemoryLimit {
        MemoryLimit::Finite(self.bytes_max)
    }
}

impl fmt::Display for PlanMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
