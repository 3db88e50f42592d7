//! Defines the metrics of the listeners and of authentication.

use needle_storage::metrics;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct Listener {
    pub(super) listener: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct RejectionLabels {
    pub(super) listener: &'static str,
    pub(super) reason: &'static str,
}

metrics! {
    /// Metrics of all listeners.
    pub(crate) struct ServerMetrics {
        /// Open connections.
        pub(super) connections: Family<Listener, Gauge> = "needle_server_connections",
        /// Accepted connections.
        pub(super) accepted: Family<Listener, Counter> = "needle_server_accepted_connections",
        /// Connections that were closed or not accepted because of a connection or file limit.
        pub(super) rejected: Family<RejectionLabels, Counter> =
            "needle_server_turned_away_connections",
        /// Requests to a wrong port, path or protocol.
        pub(super) misdirected: Family<RejectionLabels, Counter> =
            "needle_server_misdirected_requests",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Reason {
    reason: &'static str,
}

metrics! {
    /// Metrics of authentication.
    pub(crate) struct AuthMetrics {
        /// Requests that were not authenticated or authorized.
        refused: Family<Reason, Counter> = "needle_auth_refused_requests",
        /// 1: other machines can connect without a token or without encryption.
        pub(crate) insecure: Gauge = "needle_insecure",
        /// 0: the token file is gone, or cannot be read and its earlier tokens are in use.
        pub(crate) token_file_readable: Gauge = "needle_auth_tokens_in_order",
    }
}

impl AuthMetrics {
    pub(super) fn refused(&self, reason: &'static str) {
        self.refused.get_or_create(&Reason { reason }).inc();
    }
}
