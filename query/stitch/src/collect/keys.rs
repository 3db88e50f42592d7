//! Names the attributes that stitching reads: those of the conventions, and its own.
//!
//! Outlines of stored records contain these attributes only, so a key that is missing here is
//! never seen by the other modules.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use needle_model::conventions::{
    self, DATABASE_SYSTEM, INSTANCE, MACHINE, PEER, keys_for_durations,
};
use needle_model::failure::FailedResponse;
use needle_model::labels::label_keys;
use needle_model::origin::SERVICE_OF_LINE;

use super::access_line::access_keys;

/// Attributes of a log record that separate the work of one process: retries of a call, threads.
pub(crate) const THREAD_OR_ATTEMPT_KEYS: [&[&str]; 2] = [
    &["attempt", "retry.attempt", "retry_count", "retry", "http.request.resend_count"],
    &["thread.id", "thread.name", "thread", "thread_name", "thread_id", "threadName"],
];
/// The attributes that mark a log record as an exception. A stack trace is too large for a header.
pub(super) const EXCEPTION_KEYS: &[&str] = conventions::EXCEPTION_KEYS.split_at(2).0;

/// Attributes with the id of a session, which many requests have in common.
pub const SESSION_KEYS: [&str; 5] =
    ["session.id", "session_id", "sessionId", "sessionid", "session-id"];

/// Attributes with the id of a process on its host.
pub(super) const PID_KEYS: [&str; 2] = ["process.pid", "pid"];

/// The attributes of log records that stitching reads.
pub static LOG_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let mut keys: Vec<&str> = LOG_HEADER_KEYS.iter().copied().chain(access_keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
});

/// Those of them that the header of a log record keeps.
pub(super) static LOG_HEADER_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let threads = THREAD_OR_ATTEMPT_KEYS.into_iter().flatten().copied();
    let own = threads.chain(keys_for_durations()).chain(SESSION_KEYS).chain(PID_KEYS);
    own.chain(EXCEPTION_KEYS.iter().copied()).chain(SERVICE_OF_LINE).chain(process_keys()).collect()
});

/// The attributes of spans that stitching reads.
pub static SPAN_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let others = label_keys().chain(FailedResponse::span_keys());
    let keys: BTreeSet<&str> = SPAN_HEADER_KEYS.iter().copied().chain(others).collect();
    keys.into_iter().collect()
});

/// Those of them that the header of a span keeps.
pub(super) static SPAN_HEADER_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let peers = PEER.keys().chain(DATABASE_SYSTEM.keys());
    peers.chain(SESSION_KEYS).chain(process_keys()).collect()
});

/// The attributes of a record, beside its resource, that identify its process.
pub(super) fn process_keys() -> impl Iterator<Item = &'static str> {
    INSTANCE.keys().chain(MACHINE.keys())
}
