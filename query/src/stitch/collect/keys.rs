//! Names the attributes that stitching reads.
//!
//! Outlines of stored records contain these attributes only, so a key that is missing here is
//! never seen by the other modules.

use std::sync::LazyLock;

use super::access_line::access_keys;
use super::durations::{DURATION_KEYS, DURATION_WITH_UNIT};
use crate::stitch::peer_names::URL_KEYS;

/// Attributes of a calling span that name its callee, in current and older semantic conventions.
pub(crate) const PEER_KEYS: [&str; 12] = [
    "service.peer.name",
    "peer.service",
    "server.address",
    "net.peer.name",
    "http.host",
    "rpc.service",
    "network.peer.address",
    "messaging.destination.name",
    "db.system.name",
    "db.system",
    "peer.hostname",
    "net.peer.ip",
];
/// Attributes that only calls to databases and caches have.
pub(crate) const DATABASE_KEYS: [&str; 2] = ["db.system.name", "db.system"];
/// Resource attributes with the network address of an instance.
pub(crate) const ADDRESS_KEYS: [&str; 3] = ["k8s.pod.ip", "container.ip", "host.ip"];

/// Attributes of a log record that separate the work of one process: retries of a call, threads.
pub(crate) const THREAD_OR_ATTEMPT_KEYS: [&[&str]; 2] = [
    &["attempt", "retry.attempt", "retry_count", "retry", "http.request.resend_count"],
    &["thread.id", "thread.name", "thread", "thread_name", "thread_id", "threadName"],
];
/// Attributes of which a log record with an exception has at least one.
pub(crate) const EXCEPTION_KEYS: [&str; 2] = ["exception.type", "exception.message"];

/// Attributes with the id of a session, which many requests have in common.
pub(crate) const SESSION_KEYS: [&str; 5] =
    ["session.id", "session_id", "sessionId", "sessionid", "session-id"];

/// Resource attributes that distinguish the instances of a service, the most specific first.
pub(super) const INSTANCE_KEYS: [&str; 5] =
    ["service.instance.id", "k8s.pod.uid", "k8s.pod.name", "container.id", "host.name"];
/// The same as attributes of each log record, where loggers and log shippers put them.
pub(super) const INSTANCE_KEYS_OF_LOGS: [&str; 6] =
    ["hostname", "host.name", "host", "pod", "pod_name", "kubernetes.pod_name"];
/// Attributes that name the host, in the resource or on the record.
pub(super) const HOST_KEYS: [&str; 4] =
    ["k8s.node.name", "host.id", "kubernetes.host", "kubernetes.node_name"];

/// All attributes that may name an instance.
pub(crate) static ALL_INSTANCE_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let mut keys: Vec<&str> = INSTANCE_KEYS.into_iter().chain(INSTANCE_KEYS_OF_LOGS).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
});

/// Attributes with the id of a process on its host.
pub(super) const PID_KEYS: [&str; 2] = ["process.pid", "pid"];

/// The attributes of log records that stitching reads.
pub(crate) static LOG_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let mut keys: Vec<&str> = LOG_HEADER_KEYS.iter().copied().chain(access_keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
});

/// Those of them that the header of a log record keeps.
pub(super) static LOG_HEADER_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let threads = THREAD_OR_ATTEMPT_KEYS.into_iter().flatten().copied();
    let durations = DURATION_KEYS.into_iter().map(|(key, _)| key).chain([DURATION_WITH_UNIT]);
    let own = threads.chain(durations).chain(EXCEPTION_KEYS).chain(SESSION_KEYS);
    own.chain([HTTP_STATUS_KEY]).chain(PID_KEYS).chain(process_keys()).collect()
});

pub(super) const HTTP_STATUS_KEY: &str = "http.response.status_code";

/// The attributes of spans that stitching reads.
pub(crate) static SPAN_KEYS: LazyLock<Vec<&'static str>> = LazyLock::new(|| {
    let peers = PEER_KEYS.into_iter().chain(URL_KEYS).chain(DATABASE_KEYS);
    peers.chain(SESSION_KEYS).chain(process_keys()).collect()
});

/// The attributes of a record, beside its resource, that identify its process.
pub(super) fn process_keys() -> impl Iterator<Item = &'static str> {
    INSTANCE_KEYS_OF_LOGS.into_iter().chain(HOST_KEYS)
}
