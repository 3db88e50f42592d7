//! Reads Kafka topics into the store, each message once.
//!
//! The job has two threads, each with a client of librdkafka. The `planner` finds the partitions
//! that this node reads, and reports their lag. The `reader` stores their messages, and keeps the
//! `offsets` in the metadata store. So a busy store delays no rebalance and no metric.
//!
//! It is a crate of its own, so that `needle-ingest` builds without librdkafka.

mod client;
mod config;
mod history;
mod job;
mod oauth;
mod offsets;
mod options;
mod planner;
mod position;
mod probe;
mod reader;
mod released;
mod share;
mod turns;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use client::{Client, Purpose};
pub use config::KafkaSettings;
pub use job::KafkaJob;
pub use options::KafkaOptions;
use planner::Planner;
use reader::Reader;

/// A shutdown waits so long for the brokers to confirm that this node has left the group.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

impl KafkaJob {
    /// Runs until `stop` is cancelled, and then finishes the batch that it has begun.
    pub async fn run(self: Arc<KafkaJob>, stop: CancellationToken) {
        if let Err(error) = self.run_threads(stop).await {
            tracing::error!("Kafka: {error}");
        }
    }

    async fn run_threads(self: Arc<KafkaJob>, stop: CancellationToken) -> Result<(), String> {
        let ending = self.ended.clone().drop_guard();
        let control = Arc::new(Client::new(&self, Purpose::Control)?);
        let fetching = Client::new(&self, Purpose::Fetch)?;
        let mut reader = Reader::new(self.clone(), fetching, control.clone(), stop);
        let planner = Planner::new(self, control);
        let mut planned = spawn("kafka-planner", move || planner.run())?;
        let read = spawn("kafka-reader", move || {
            reader.run();
            reader
        })?;
        let reader = tokio::select! {
            read = read => read.map_err(|_| "the reader has failed")?,
            _ = &mut planned => return Err("the planner has failed".to_owned()),
        };
        drop(ending);
        // Closing a client blocks while the brokers do not answer.
        let closed = spawn("kafka-close", move || drop(reader))?;
        let left = futures::future::join(planned, closed);
        tokio::time::timeout(LEAVE_TIMEOUT, left).await.ok();
        Ok(())
    }
}

/// Runs `work` on a thread for which the exit of the program does not wait.
fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<oneshot::Receiver<T>, String> {
    let (sender, receiver) = oneshot::channel();
    let thread = std::thread::Builder::new().name(name.to_owned());
    let spawned = thread.spawn(move || drop(sender.send(work())));
    spawned.map(|_| receiver).map_err(|error| format!("cannot start a thread: {error}"))
}
