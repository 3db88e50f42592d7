//! Defines the requests of the engine, and the answers that the API sends in another form.

pub(crate) mod cursor;
mod requests;
mod tail;

use needle_storage::model::Record;

pub use needle_api::*;

pub use self::requests::*;
pub use self::tail::*;

/// The result of a search.
#[derive(Clone, Debug, Default)]
pub struct SearchAnswer {
    /// The records, in the requested order.
    pub records: Vec<Record>,
    /// The cursor for the next page, or `None` on the last one.
    pub next_cursor: Option<String>,
    /// Warnings that the query may not mean what the user intended, for example because no record
    /// has one of its fields.
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}
