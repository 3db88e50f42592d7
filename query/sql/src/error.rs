//! Converts errors of DataFusion, with the position in the statement if the planner reports one.

use datafusion::common::{DataFusionError, SchemaError};
use datafusion::sql::sqlparser::parser::ParserError;
use needle_storage::ReadError;

use crate::limits::{COMPUTED_BYTES_MAX, MEMORY_LIMITS, SQL_DEPTH_MAX};

/// The resource of a function that exceeds [`COMPUTED_BYTES_MAX`]. No setting raises that limit.
pub(crate) const COMPUTED_VALUES: &str = "the values of a step";

/// Why a statement or an aggregation failed. A position is a byte offset in the statement.
#[derive(Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum SqlError {
    /// The statement is invalid or not supported.
    Invalid {
        /// What is wrong, and what to do about it.
        message: String,
        /// Where it is wrong.
        position: Option<usize>,
    },
    /// The statement names a column that does not exist.
    UnknownColumn {
        /// The name without its table.
        name: String,
        /// The name with its table, if the statement gives one.
        qualified: String,
        /// The columns that exist.
        known: Vec<String>,
        /// Where the name stands.
        position: Option<usize>,
    },
    /// The result exceeds a limit.
    TooLarge(String),
    /// The data could not be read.
    Storage(String),
}

impl From<ReadError> for SqlError {
    fn from(error: ReadError) -> SqlError {
        SqlError::Storage(error.to_string())
    }
}

/// An error of a plan that has no text.
impl From<DataFusionError> for SqlError {
    fn from(error: DataFusionError) -> SqlError {
        of(&error, "")
    }
}

/// The error of a read, as a plan passes it on.
impl From<SqlError> for DataFusionError {
    fn from(error: SqlError) -> DataFusionError {
        match error {
            SqlError::TooLarge(why) => DataFusionError::ResourcesExhausted(why),
            SqlError::Storage(why) => DataFusionError::External(why.into()),
            other => DataFusionError::Internal(format!("{other:?}")),
        }
    }
}

/// An error for an invalid or unsupported statement.
pub(crate) fn refused(message: impl Into<String>) -> SqlError {
    SqlError::Invalid { message: message.into(), position: None }
}

pub(crate) fn out_of_memory() -> SqlError {
    SqlError::TooLarge(format!(
        "the query needs more memory than allowed ({MEMORY_LIMITS}): use a shorter time range, \
         fewer groups or columns, shorter values, or add a LIMIT to a sorted result"
    ))
}

pub(crate) fn nested_too_deeply() -> SqlError {
    refused(format!(
        "the statement is nested too deeply (over {SQL_DEPTH_MAX} levels): split it up"
    ))
}

/// The start of `generate_signature_error_msg` in datafusion-expr.
const WRONG_ARGUMENTS: &str = "No function matches";

/// Converts an error in the statement `text`.
pub(crate) fn of(error: &DataFusionError, text: &str) -> SqlError {
    let span = error.diagnostic().and_then(|known| known.span);
    let place = span.map(|span| (span.start.line, span.start.column));
    match error.find_root() {
        DataFusionError::ResourcesExhausted(what) if what == COMPUTED_VALUES => {
            SqlError::TooLarge(format!(
                "a step makes more than {} MiB of values of one batch of rows: make shorter texts \
                 or lists, or select fewer records",
                COMPUTED_BYTES_MAX >> 20
            ))
        }
        DataFusionError::ResourcesExhausted(_) => out_of_memory(),
        // What `TryReserveError` of the standard library says.
        other if other.message().contains("memory allocation failed") => out_of_memory(),
        DataFusionError::SQL(error, _) => syntax(error, text),
        DataFusionError::SchemaError(schema, _) => match schema.as_ref() {
            SchemaError::FieldNotFound { field, valid_fields } => SqlError::UnknownColumn {
                name: field.name.clone(),
                qualified: field.flat_name().replace('"', ""),
                known: valid_fields.iter().map(|field| field.name.clone()).collect(),
                position: place.and_then(|place| offset(place, text)),
            },
            other => placed(sentence(&other.to_string()), place, text),
        },
        // `analyzer/type_coercion.rs` of datafusion-optimizer calls this user's error internal.
        DataFusionError::Internal(message) if message.contains(" in BETWEEN expression") => {
            placed(sentence(message), place, text)
        }
        DataFusionError::Internal(message) => {
            tracing::error!(%message, "a statement failed within the engine");
            SqlError::Storage("internal error: see the server log for the cause".to_owned())
        }
        DataFusionError::External(other) => SqlError::Storage(other.to_string()),
        DataFusionError::Diagnostic(diagnostic, inner) => placed(
            sentence(&inner.message()),
            diagnostic.span.map(|span| (span.start.line, span.start.column)),
            text,
        ),
        other => placed(with_hint(sentence(&other.message())), place, text),
    }
}

/// Adds what to do about a text in the place of a number.
fn with_hint(message: String) -> String {
    // The `status` of a span stays a text where a statement passes it on.
    let is_status = |status| message.contains(&format!("Cannot cast string '{status}'"));
    if ["unset", "ok", "error"].into_iter().any(is_status) {
        return format!("{message}; for the status code of a span, select status_code");
    }
    if message.starts_with(WRONG_ARGUMENTS) && message.contains("Utf8") {
        return format!("{message}; Utf8 is text, and TRY_CAST(x AS DOUBLE) reads it as a number");
    }
    message
}

/// Removes the backtrace, line breaks, and the claim that a wrong argument is a bug.
fn sentence(message: &str) -> String {
    let first = message.split("\n\nbacktrace").next().unwrap_or(message);
    // `type_coercion/functions.rs` of datafusion-expr calls that user's error internal.
    let advice = first
        .find(WRONG_ARGUMENTS)
        .filter(|_| first.contains("Internal error") || first.contains("Failed to coerce"));
    first[advice.unwrap_or(0)..].split_whitespace().collect::<Vec<_>>().join(" ")
}

fn syntax(error: &ParserError, text: &str) -> SqlError {
    let message = match error {
        ParserError::ParserError(message) | ParserError::TokenizerError(message) => {
            message.as_str()
        }
        ParserError::RecursionLimitExceeded => return nested_too_deeply(),
    };
    // The parser reports positions only as text.
    let (what, place) = message.rsplit_once(" at Line: ").unwrap_or((message, ""));
    let place = place
        .split_once(", Column: ")
        .and_then(|(line, column)| Some((line.parse().ok()?, column.trim().parse().ok()?)));
    placed(format!("invalid SQL: {}", sentence(what)), place, text)
}

/// Adds the position to an error, if it is known. Lines and columns count from 1.
fn placed(message: String, place: Option<(u64, u64)>, text: &str) -> SqlError {
    SqlError::Invalid { message, position: place.and_then(|place| offset(place, text)) }
}

fn offset((line, column): (u64, u64), text: &str) -> Option<usize> {
    let line = usize::try_from(line).ok()?.checked_sub(1)?;
    let column = usize::try_from(column).ok()?.checked_sub(1)?;
    let start: usize = text.split_inclusive('\n').take(line).map(str::len).sum();
    let rest = text.get(start..)?;
    Some(start + rest.char_indices().nth(column).map_or(rest.len(), |(at, _)| at))
}
