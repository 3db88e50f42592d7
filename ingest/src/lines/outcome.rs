//! Reads from a message that a request has ended, or that a program has panicked.

use axum::http::StatusCode;
use needle_storage::model::Severity;

use super::entry::{Entry, Level};
use super::evidence::Evidence;
use super::fields::{Field, FieldValue};

impl Entry<'_> {
    /// Takes the status that a message reports. A failure without a level becomes an error.
    pub(super) fn take_outcome(&mut self, message: &str) {
        let Some((first_word, rest)) = message.split_once(' ') else { return };
        let status = status_of(rest);
        if let Some(status) = status {
            let code = FieldValue::Int(status.as_u16().into());
            self.fields.push(Field::new("http.response.status_code", code));
        }

        // Go's net/http logs the panic of a handler as `http: panic serving ADDR: why`.
        let is_panic = first_word.ends_with(':') && rest.starts_with("panic serving ");
        if is_panic || status.is_some_and(|status| status.is_server_error()) {
            self.offer_level(Level::of(Severity::ERROR), Evidence::Guess);
        }
    }
}

/// Reads `500 Internal Server Error in 1ms`. The reason phrase shows that a number is a status.
fn status_of(text: &str) -> Option<StatusCode> {
    let (code, rest) = text.split_at_checked(3)?;
    let status = StatusCode::from_bytes(code.as_bytes()).ok()?;
    let rest = rest.strip_prefix(' ')?.strip_prefix(status.canonical_reason()?)?;
    rest.strip_prefix(" in ")?.starts_with(|c: char| c.is_ascii_digit()).then_some(status)
}
