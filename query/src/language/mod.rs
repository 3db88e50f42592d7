//! Parses the query language into a [`Query`]. `docs/query-language.md` is its reference.

mod compose;
mod describe;
mod effects;
mod error;
mod fields;
mod habits;
mod lexer;
mod marks;
mod meaning;
mod mentions;
mod operators;
mod parser;
mod pipe;
mod query;
mod token;
mod values;
mod zone;

#[cfg(test)]
mod golden;
#[cfg(test)]
mod semantics_tests;
#[cfg(test)]
mod tests;

use needle_storage::predicate::{Facet, Field};

pub use describe::{Clause, Completion, Description, ResultKind, Suggestion, Term, describe};
pub(crate) use error::{LanguageError, nearest};
pub use fields::is_field_name;
pub(crate) use fields::{NAMES, are_log_durations, has_other_meaning};
pub use habits::{condition_text, quoted_text, regex_text};
pub use marks::{Mark, MarkKind};
pub(crate) use mentions::{Mention, mentions};
pub use query::Query;
pub(crate) use query::in_query;
pub(crate) use values::{LEVELS, lowercase_words};
pub use zone::zone_of;

/// The filter of a query.
#[cfg(test)]
pub(crate) fn parse(query: &str) -> Result<needle_storage::predicate::Predicate, LanguageError> {
    Ok(Query::read(query)?.filter)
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
