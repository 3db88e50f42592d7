//! Generates the workload. The same seed always results in the same bytes.
//!
//! Thirty services with three pods each handle independent requests, of which a few hundred
//! overlap. Agents on fifteen nodes collect the records of their pods and send them as OTLP
//! protobuf.

pub mod attributes;
mod batches;
pub mod bodies;
mod giant;
mod ids;
pub mod incidents;
mod interleave;
mod logs;
mod services;
mod spans;

pub use batches::{BATCH_RECORDS, Batch};
pub use giant::Giant;
pub use ids::JourneyIds;
pub use services::SERVICES;

use crate::random::Random;
use batches::Batches;

/// The time of the first request in nanoseconds since the epoch: 2026-06-01 12:00 UTC.
const START: u64 = 1_780_315_200_000_000_000;

/// The type of the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    Logs,
    Spans,
}

/// A workload of logs or of spans.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    pub signal: Signal,
    pub seed: u64,
    pub records: usize,
}

impl Workload {
    /// The requests with all records, in order.
    pub fn batches(&self) -> Box<dyn Iterator<Item = Batch> + Send> {
        self.batches_of(BATCH_RECORDS)
    }

    /// The same, with this number of records in a request.
    pub fn batches_of(&self, batch_records: usize) -> Box<dyn Iterator<Item = Batch> + Send> {
        match self.signal {
            Signal::Logs => Box::new(Batches::new(
                logs::records(self.seed).take(self.records),
                batch_records,
                logs::encode,
            )),
            Signal::Spans => Box::new(Batches::new(
                spans::records(self.seed).take(self.records),
                batch_records,
                spans::encode,
            )),
        }
    }

    pub fn ids(&self, journey: u64) -> JourneyIds {
        JourneyIds::of(self.seed, journey)
    }
}

/// The random numbers for the start times of journeys.
fn journey_random(seed: u64) -> Random {
    Random::of(seed, u64::MAX - 1)
}
