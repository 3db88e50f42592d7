//! Charges memory that is held outside of a plan to the pool that all queries share.

use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};

use crate::error::SqlError;
use crate::execute::Executor;

/// Memory that counts against the limit of all queries until this is dropped.
#[derive(Debug)]
pub struct MemoryCharge(MemoryReservation);

impl MemoryCharge {
    /// A charge of no bytes.
    pub fn new(executor: &Executor) -> MemoryCharge {
        MemoryCharge(MemoryConsumer::new("records").register(&executor.memory.0))
    }

    /// Charges more bytes, or refuses them with the name of the limit.
    pub fn grow(&self, bytes: usize) -> Result<(), SqlError> {
        self.0.try_grow(bytes).map_err(|_| {
            SqlError::TooLarge(
                "the steps select more records than the memory of queries can list \
                 (query.sql_memory_bytes_max): use a shorter time range or more conditions"
                    .to_owned(),
            )
        })
    }
}
