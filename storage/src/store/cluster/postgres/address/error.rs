//! Says why there is no connection, and whether a retry can help.

use std::error::Error;
use std::{fmt, io};

use tokio_postgres::error::{DbError, SqlState};

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub(crate) struct ConnectError {
    pub(crate) reason: String,
    /// Whether the same settings can work later.
    pub(crate) is_temporary: bool,
    /// Whether the TLS handshake failed.
    pub(super) is_tls: bool,
}

/// PgBouncer gives all its errors one code, so only the text tells a refusal from an outage
/// (`disconnect_client` in its `client.c`).
const POOLER_REFUSALS: [&str; 8] = [
    "authentication failed",
    "does not exist",
    "login rejected",
    "no such database",
    "no such user",
    "not allowed",
    "ssl required",
    "unsupported startup parameter",
];

impl ConnectError {
    pub(super) fn temporary(reason: String) -> ConnectError {
        ConnectError { reason, is_temporary: true, is_tls: false }
    }

    pub(super) fn refused(reason: String) -> ConnectError {
        ConnectError { reason, is_temporary: false, is_tls: false }
    }

    /// Names the host.
    pub(super) fn at(self, host: &dyn fmt::Display) -> ConnectError {
        ConnectError { reason: format!("{host}: {}", self.reason), ..self }
    }

    /// Adds the error of another host. A refusal by one host shows that the settings are wrong.
    pub(super) fn and(self, other: ConnectError) -> ConnectError {
        ConnectError { is_temporary: self.is_temporary && other.is_temporary, ..self.then(other) }
    }

    /// Adds the error of another way to the same host. Either way may work later.
    pub(super) fn then(mut self, other: ConnectError) -> ConnectError {
        if self.reason != other.reason {
            self.reason = format!("{}; {}", self.reason, other.reason);
        }
        ConnectError { is_temporary: self.is_temporary || other.is_temporary, ..self }
    }
}

impl From<tokio_postgres::Error> for ConnectError {
    fn from(error: tokio_postgres::Error) -> ConnectError {
        if let Some(answer) = error.as_db_error() {
            let reason = answer.message().to_owned();
            return ConnectError { reason, is_temporary: !is_refusal(answer), is_tls: false };
        }
        // The library shows the kind of an error only as text (`error/mod.rs` of tokio-postgres).
        let kind = error.to_string();
        let Some(cause) = error.source() else { return ConnectError::temporary(kind) };
        let of_system = cause.downcast_ref::<io::Error>();
        let of_tls = of_system.and_then(|it| it.get_ref()?.downcast_ref::<rustls::Error>());
        ConnectError {
            is_temporary: of_system.is_some() && of_tls.is_none(),
            is_tls: kind.contains("TLS") || of_tls.is_some(),
            reason: match of_tls {
                Some(rustls::Error::Other(problem)) => format!("{kind}: {problem}"),
                _ => format!("{kind}: {cause}"),
            },
        }
    }
}

/// Whether the server objects to the user, the password, the database or the options
/// (<https://www.postgresql.org/docs/current/errcodes-appendix.html>).
fn is_refusal(answer: &DbError) -> bool {
    if *answer.code() == SqlState::PROTOCOL_VIOLATION {
        let message = answer.message().to_lowercase();
        return POOLER_REFUSALS.iter().any(|refusal| message.contains(refusal));
    }
    let code = answer.code().code();
    ["0A", "22", "28", "3D", "42", "55P02"].iter().any(|start| code.starts_with(start))
}
