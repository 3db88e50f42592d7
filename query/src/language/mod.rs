//! Parses the query language into a [`Predicate`]. `docs/query-language.md` is its reference.

mod error;
mod fields;
mod lexer;
mod meaning;
mod operators;
mod parser;
mod pipe;
mod token;
mod values;

#[cfg(test)]
mod golden;
#[cfg(test)]
mod semantics_tests;
#[cfg(test)]
mod tests;

use needle_storage::predicate::{Facet, Field, Predicate};

pub(crate) use error::{LanguageError, nearest};
pub(crate) use fields::{NAMES, are_log_durations, has_other_meaning};
use needle_sql::Pipe;
pub(crate) use values::LEVELS;

use crate::limits::QUERY_BYTES_MAX;

/// Parses a query without a pipe. An empty query matches everything.
pub(crate) fn parse(query: &str) -> Result<Predicate, LanguageError> {
    match split(query)? {
        (predicate, None) => Ok(predicate),
        (_, Some(position)) => {
            let message = "a search cannot have a pipe: use /api/v1/aggregate (`needle grep` does \
                so automatically), or quote the text to search for a |";
            Err(LanguageError { message: message.to_owned(), position })
        }
    }
}

/// Parses a query with a pipe.
pub(crate) fn parse_piped(query: &str) -> Result<(Predicate, Pipe), LanguageError> {
    match split(query)? {
        (predicate, Some(position)) => Ok((predicate, pipe::parse(query, position)?)),
        (_, None) => {
            let message =
                "there is no pipe: add one that says what to count, as in `| count() by service`";
            Err(LanguageError { message: message.to_owned(), position: query.len() })
        }
    }
}

/// Whether a query has a pipe, so that its result is a table instead of records.
pub fn is_piped(query: &str) -> bool {
    matches!(split(query), Ok((_, Some(_))))
}

/// The predicate of a query, and the position of its first pipe.
fn split(query: &str) -> Result<(Predicate, Option<usize>), LanguageError> {
    if query.len() > QUERY_BYTES_MAX {
        let message =
            format!("the query has {} bytes, more than {QUERY_BYTES_MAX}: shorten it", query.len());
        return Err(LanguageError { message, position: QUERY_BYTES_MAX });
    }
    let (predicate, end) = parser::Parser::new(query).query()?;
    Ok((predicate, Some(end).filter(|end| *end < query.len())))
}

/// The facet for a field name. Records are grouped by its values.
pub(crate) fn facet(name: &str) -> Result<Facet, String> {
    use fields::Target;
    match fields::target(name) {
        Target::Fields(fields) if fields == [Field::Time] => Err(format!(
            "`{name}` has a different value on nearly every record: use a histogram to count over \
             time"
        )),
        Target::Fields(fields) => Ok(Facet::First(fields)),
        Target::Kind => Ok(Facet::Signal),
        Target::Status => Ok(Facet::First(vec![Field::Status])),
        Target::Id(_) => Err(format!(
            "`{name}` has a different value on nearly every record: count by a field with fewer \
             values, such as service or level"
        )),
        Target::Has | Target::Is => Err(format!(
            "`{name}` is a test, not a field: put it into the query, and count by a field"
        )),
    }
}

/// Parses a duration such as `1m30s`. The error describes the format.
pub fn duration_of(text: &str) -> Result<std::time::Duration, String> {
    values::interval_ns(text).map(std::time::Duration::from_nanos)
}

/// Parses an interval such as `1m` into nanoseconds.
pub(crate) fn interval_ns(text: &str) -> Result<u64, String> {
    values::interval_ns(text)
}
