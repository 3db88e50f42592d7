//! Turns the results and errors of the SQL crate into those of the engine.

#[cfg(test)]
mod tests;
#[cfg(test)]
mod value_tests;

use needle_sql::{Executor, QuerySource, SqlError, run_statement};

use crate::error::QueryError;
use crate::language::{LanguageError, in_query, nearest, places};
use crate::output::completeness::completeness;
use crate::output::table::Table;

/// Runs a statement.
pub(crate) fn answer(
    source: &QuerySource,
    executor: &Executor,
    text: &str,
) -> Result<Table, QueryError> {
    let (rows, notes) =
        run_statement(source, executor, text, |name| places(name).unwrap_or_default())
            .map_err(|error| query_error(error, text))?;
    let mut table = Table::new(rows, completeness(&source.coverage()));
    table.notes.extend(notes);
    Ok(table)
}

/// Converts an error in the statement `text`.
pub(crate) fn query_error(error: SqlError, text: &str) -> QueryError {
    let placed = |message, position| match position {
        Some(position) => in_query(LanguageError { message, position }, text),
        None => QueryError::Statement(message),
    };
    match error {
        SqlError::Invalid { message, position } => placed(message, position),
        SqlError::UnknownColumn { name, qualified, known, position } => {
            let meant = suggestion(&name, &known);
            let message = format!(
                "there is no column {qualified}, and no record has an attribute of that \
                 name{meant} (names with a dot or capitals need double quotes)"
            );
            placed(message, position)
        }
        SqlError::TooLarge(message) => QueryError::TooLarge(message),
        SqlError::Storage(message) => QueryError::Storage(message),
    }
}

/// `; did you mean X?`, if a known column is similar.
fn suggestion(name: &str, known: &[String]) -> String {
    let known: Vec<&str> = known.iter().map(String::as_str).collect();
    let meant = nearest(name, &known);
    meant.map_or_else(String::new, |column| format!("; did you mean {column}?"))
}
