//! Parses the query language into a [`Query`]. `docs/query-language.md` is its reference.

mod compose;
mod describe;
mod effects;
mod error;
mod fields;
mod foreign;
mod habits;
pub mod label_parser;
mod letter_variants;
mod lexer;
pub mod limits;
mod logql;
mod marks;
mod meaning;
mod mentions;
mod operators;
mod origin;
mod parser;
mod progress;
mod query;
pub mod query_error;
mod result_table;
mod rows;
mod steps;
mod token;
mod traceql;
mod translation;
pub mod tree;
mod typed_text;
mod values;
mod writing;
mod zone;

#[cfg(test)]
mod golden;
#[cfg(test)]
mod path_tests;
#[cfg(test)]
mod semantics_tests;
#[cfg(test)]
mod tests;

pub use describe::{describe, describe_with};
pub use effects::TimeSeries;
pub use error::{LanguageError, nearest};
pub use fields::{
    LABEL, NAMES, STATEMENT_PATTERN, TARGET, code_beside_status, facet, has_other_meaning,
    is_attribute, is_beside_status, is_field_name, is_on_status_of_logs, places,
};
pub use foreign::{KnownKeys, SampleTimes, attribute_condition};
pub use logql::{LabelPlan, LogQl, LokiEntry, LokiSeries};
pub use meaning::background_calls;
pub use mentions::{Mention, mentions};
pub use needle_model::origin::{fallback_keys, is_fallback};
pub use query::{Query, in_query};
pub use result_table::{Cell, ResultTable};
pub use traceql::{
    AttributeScope, ExemplarTargets, SpanAttribute, TempoExemplar, TempoSeries, TraceQl,
};
pub use values::{LEVELS, interval_ns, lowercase_words};
pub use writing::{condition_text, listed, quoted_text, regex_text};
pub use zone::zone_of;

/// The filter of a query.
#[cfg(test)]
pub(crate) fn parse(query: &str) -> Result<needle_model::predicate::Predicate, LanguageError> {
    Ok(Query::read(query)?.filter)
}

/// Parses a duration such as `1m30s`. The error describes the format.
pub fn duration_of(text: &str) -> Result<std::time::Duration, String> {
    values::interval_ns(text).map(std::time::Duration::from_nanos)
}
