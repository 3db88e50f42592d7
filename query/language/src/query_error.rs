//! The errors of queries.

use needle_model::{ReadError, UnixNanos};

/// Why a query failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum QueryError {
    /// The query does not follow the query language.
    #[error("{message} at position {position}")]
    Language {
        /// What is wrong, and what to do about it.
        message: String,
        /// Byte offset in the query.
        position: usize,
        /// The query with a caret line below it.
        caret: String,
    },
    /// The SQL statement is invalid or not supported.
    #[error("{0}")]
    Statement(String),
    /// The result exceeds a limit.
    #[error("{0}")]
    TooLarge(String),
    /// A parameter is invalid.
    #[error("{0}")]
    Parameter(String),
    /// The records of the earlier pages are not all there, so that no page continues them.
    #[error("{0}")]
    StaleCursor(String),
    /// No record has the id of a journey among those that could be searched.
    #[error("no searched record has the id {id:?}, but some were not searched: {}", reasons.join("; "))]
    IdNotSearched {
        /// The id.
        id: String,
        /// What was not searched.
        reasons: Vec<String>,
    },
    /// The time was over before a search had reached beyond its cursor.
    #[error("timed out: use a more specific query, or a longer timeout")]
    TimedOut,
    /// The data could not be read.
    #[error("{0}")]
    Storage(String),
}

impl From<ReadError> for QueryError {
    fn from(error: ReadError) -> QueryError {
        QueryError::Storage(error.to_string())
    }
}

/// Refuses a time range that ends before it begins.
pub fn in_order(start: Option<UnixNanos>, end: Option<UnixNanos>) -> Result<(), QueryError> {
    match (start, end) {
        (Some(start), Some(end)) if start > end => {
            Err(QueryError::Parameter("start is after end: swap them".to_owned()))
        }
        _ => Ok(()),
    }
}
