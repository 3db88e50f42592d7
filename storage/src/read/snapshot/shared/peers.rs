//! Defines how a snapshot reaches the other query nodes of a cluster.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use bytes::Bytes;

use crate::memtable::{LogBatch, MemBatch};

/// How often a waiting scan asks whether it should stop.
const POLL: Duration = Duration::from_millis(10);

/// The other query nodes.
pub(crate) trait ScanPeers: Send + Sync {
    /// The nodes that share a scan of so many rows, this one first. None if it runs here alone.
    fn nodes(&self, rows: u64) -> Vec<String>;
    /// Sends a request to a node, and returns the pieces of its response. They end early if the
    /// node fails.
    fn call(&self, node: &str, scan: &'static str, request: Vec<u8>) -> Receiver<Bytes>;
    /// The other node that holds a batch, or is next in rank after a failure. None for this node.
    fn holder(&self, batch: &LogBatch) -> Option<String>;
    /// The records of a batch, from the memory of this node or else from its log object.
    fn load(&self, batch: &LogBatch) -> Result<Option<Arc<MemBatch>>, String>;
}

/// What another node sends until it has finished or failed, or until `stops` is true.
pub(super) fn response_of(call: &Receiver<Bytes>, stops: &dyn Fn() -> bool) -> Vec<u8> {
    let mut response = Vec::new();
    loop {
        match call.recv_timeout(if stops() { Duration::ZERO } else { POLL }) {
            Ok(piece) => response.extend_from_slice(&piece),
            Err(RecvTimeoutError::Timeout) if !stops() => {}
            Err(_) => return response,
        }
    }
}
