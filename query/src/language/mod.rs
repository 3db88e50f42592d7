//! Parses the query language into a [`Query`]. `docs/query-language.md` is its reference.

mod compose;
mod describe;
mod effects;
mod error;
mod fields;
mod foreign;
mod habits;
mod letter_variants;
mod lexer;
mod logql;
mod marks;
mod meaning;
mod mentions;
mod operators;
mod origin;
mod parser;
mod progress;
mod query;
mod result_table;
mod rows;
mod steps;
mod token;
mod traceql;
mod translation;
mod typed_text;
mod values;
mod writing;
mod zone;

#[cfg(test)]
mod golden;
#[cfg(test)]
mod semantics_tests;
#[cfg(test)]
mod tests;

pub use describe::{describe, describe_with};
pub use effects::TimeSeries;
pub(crate) use error::{LanguageError, nearest};
pub use fields::is_field_name;
pub(crate) use fields::{LABEL, STATEMENT_PATTERN, TARGET};
pub(crate) use fields::{
    NAMES, code_beside_status, facet, fallback_keys, has_other_meaning, is_attribute,
    is_beside_status, is_fallback, is_on_status_of_logs, places,
};
pub use foreign::{KnownKeys, SampleTimes, attribute_condition};
pub use logql::{LabelPlan, LogQl, LokiEntry, LokiSeries};
pub(crate) use meaning::background_calls;
pub(crate) use mentions::{Mention, mentions};
pub use query::Query;
pub(crate) use query::in_query;
pub use result_table::{Cell, ResultTable};
pub use traceql::{
    AttributeScope, ExemplarTargets, SpanAttribute, TempoExemplar, TempoSeries, TraceQl,
};
pub(crate) use values::{LEVELS, interval_ns, lowercase_words};
pub(crate) use writing::listed;
pub use writing::{condition_text, quoted_text, regex_text};
pub use zone::zone_of;

/// The filter of a query.
#[cfg(test)]
pub(crate) fn parse(query: &str) -> Result<needle_storage::predicate::Predicate, LanguageError> {
    Ok(Query::read(query)?.filter)
}

/// Parses a duration such as `1m30s`. The error describes the format.
pub fn duration_of(text: &str) -> Result<std::time::Duration, String> {
    values::interval_ns(text).map(std::time::Duration::from_nanos)
}
