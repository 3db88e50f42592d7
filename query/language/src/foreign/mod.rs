//! Holds what the translations of LogQL and TraceQL share.
//!
//! Both become the text of a query in needle's language, which needle's parser then reads. So the
//! query that a note shows is the one that runs, and nothing else evaluates them.

mod forms;
mod go_regex;
mod keys;
mod scanner;
mod writing;

pub(super) use forms::FormCounts;
pub(super) use go_regex::go_regex;
pub use keys::KnownKeys;
pub(super) use keys::Place;
pub(super) use scanner::{Scanner, go_string};
pub use writing::attribute_condition;
pub(super) use writing::{
    Filter, MatchOperator, Matcher, all_of, any_of, duration_text, name_text, negated, number_text,
    single_quoted,
};

use super::error::LanguageError;
use super::query::{Query, in_query};
use crate::query_error::QueryError;

pub(super) type Translated<T> = Result<T, LanguageError>;

/// The times of the samples of a metric query. Each stands for a window that ends with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SampleTimes {
    /// The time of the first.
    pub first_ns: i64,
    /// The time between two; at least 1.
    pub step_ns: i64,
    /// Their number; at least 1.
    pub count: i64,
}

impl SampleTimes {
    /// The time of the last.
    pub fn last_ns(&self) -> i64 {
        self.first_ns.saturating_add(self.step_ns.saturating_mul(self.count - 1))
    }

    /// The clause whose buckets include their end, and end at these times.
    pub(super) fn clause(&self) -> String {
        let every = format!("every {}", duration_text(self.step_ns));
        match self.first_ns.saturating_add(1).rem_euclid(self.step_ns) {
            0 => every,
            offset_ns => format!("{every} offset {}", duration_text(offset_ns)),
        }
    }
}

/// The error for what has no form in needle's language.
pub(super) fn unsupported(position: usize, what: &str, instead: &str) -> LanguageError {
    let instead = if instead.is_empty() { String::new() } else { format!(": {instead}") };
    LanguageError::new(position, format!("{what} is not supported{instead}"))
}

/// The query of a translation of `typed`.
pub(super) fn query_of(translated: Translated<String>, typed: &str) -> Result<Query, QueryError> {
    let read = translated.and_then(|translated| {
        Query::native(&translated).map_err(|LanguageError { message, .. }| {
            LanguageError::new(0, format!("{message} (in needle's language: {translated})"))
        })
    });
    read.map_err(|error| in_query(error, typed))
}
