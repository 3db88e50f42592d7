//! Tells an outage of the server, which passes, from a refusal, which a retry does not change.

use std::io::ErrorKind;

use ureq::http::StatusCode;
use ureq::{Error, Timeout};

/// A request has failed, and may succeed later as it is.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Outage {
    pub(crate) kind: OutageKind,
    pub(crate) message: String,
}

/// How far a request has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OutageKind {
    /// There was no connection. The address may also be wrong.
    Unreachable,
    /// The connection has ended before the answer did.
    Broken,
    /// No byte was sent or received for too long.
    Stalled,
    /// The server or its proxy has answered that it cannot take the request now.
    Unavailable,
}

/// Returns the kind of outage that an error is, if it is one.
pub(crate) fn outage_kind(error: &anyhow::Error) -> Option<OutageKind> {
    error.downcast_ref::<Outage>().map(|outage| outage.kind)
}

/// Returns whether a status asks for a retry (OTLP 1.12, "Retryable Response Codes").
pub(crate) fn is_retryable(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 429 | 502 | 503 | 504)
}

/// Returns the kind of outage that a failed request shows, if it shows one.
pub(super) fn classify(error: &Error) -> Option<OutageKind> {
    match error {
        Error::Timeout(Timeout::PerRead | Timeout::PerWrite) => Some(OutageKind::Stalled),
        Error::Timeout(Timeout::Resolve | Timeout::Connect)
        | Error::HostNotFound
        | Error::ConnectionFailed
        | Error::ConnectProxyFailed(_) => Some(OutageKind::Unreachable),
        Error::Io(error) => match error.kind() {
            // rustls gives this kind to a wrong certificate and to each alert (`complete_io`).
            ErrorKind::InvalidData | ErrorKind::InvalidInput => None,
            ErrorKind::BrokenPipe
            | ErrorKind::ConnectionAborted
            | ErrorKind::ConnectionReset
            | ErrorKind::UnexpectedEof => Some(OutageKind::Broken),
            // The standard library has no kind for a failed lookup of a name.
            _ => Some(OutageKind::Unreachable),
        },
        _ => None,
    }
}
