//! Replaces personal data and secrets in decoded records, so every protocol is treated alike.
//!
//! A value is found by its *shape* (`shapes`: an address, a card number) or by its *key* (`keys`),
//! as an attribute or as a pair within a text (`pairs`). `text` finds all of them in one text, also
//! behind `escapes`. `values` walks nested values, and `batch` the columns.

mod batch;
mod columns;
mod copies;
mod escapes;
mod keys;
mod pairs;
mod rules;
mod shapes;
#[cfg(test)]
mod tests;
mod text;
mod values;

pub(crate) use batch::{TableRows, redact};
pub use rules::{Redaction, RedactionCounts};
pub(crate) use text::redact_messages;
