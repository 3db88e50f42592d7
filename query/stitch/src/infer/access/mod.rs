//! Makes a node of each access line, and finds its parent.
//!
//! The proxies of a service mesh write two lines for a call: the caller's sidecar an *outbound*
//! line, and the callee's sidecar an *inbound* line. A load balancer or a reverse proxy writes one.
//!
//! ```text
//! edge     outbound  POST /book  0..400 ms    to booking
//!   booking  inbound   POST /book  1..399 ms
//!     booking  outbound  POST /hold  20..60 ms    to seats
//!       seats    inbound   POST /hold  21..59 ms
//! ```
//!
//! 1. [`parties`]: each line of a service without spans becomes a node. A proxy may tell the
//!    [`durations`] that lines lack.
//! 2. [`links`]: each possible parent of a node gets a weight, by names, addresses and times.
//! 3. [`choose`]: the parents are chosen together, because a call has one callee.
//! 4. Later steps treat these nodes as spans: they get log records, and may call services that only
//!    log. Meanwhile a node covers all the time in which its request may have run.
//! 5. [`settle`]: each node gets the duration of its line back.

mod choose;
mod durations;
mod links;
mod nearby;
mod parties;
mod settle;

pub(crate) use settle::settle;

use super::calls::CallIndex;
use super::clock_skew::ClockOffsets;
use super::related_traces::RelatedTraces;
use crate::collect::LogHeader;
use crate::tree::Tree;

/// Takes the access lines out of `logs` and adds their nodes. Says whether there were any.
///
/// `is_one_request`: false if the records were found by an id that many requests share. Without
/// `may_infer`, the nodes get no parents.
pub(crate) fn add_requests(
    tree: &mut Tree,
    logs: &mut Vec<LogHeader>,
    (traces, calls): (&RelatedTraces, &CallIndex),
    clocks: &ClockOffsets,
    is_one_request: bool,
    may_infer: bool,
) -> bool {
    if is_one_request {
        durations::add_missing(logs);
    }
    let first = tree.nodes.len();
    let targets = parties::add_nodes(tree, logs, (traces, calls), clocks);
    if tree.nodes.len() == first {
        return false;
    }
    if may_infer {
        let parties = parties::of_tree(tree, calls, targets, is_one_request);
        choose::attach_all(tree, &parties);
    }
    true
}
