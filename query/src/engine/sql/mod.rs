//! Turns the results and errors of the SQL crate into those of the engine.

#[cfg(test)]
mod tests;
#[cfg(test)]
mod value_tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use needle_sql::{Executor, QuerySource, SqlError, StatementResult, run_statement};
use needle_storage::predicate::{Facet, Field, Predicate};
use needle_storage::{TableColumn, TableScan};

use super::context::QueryContext;
use super::report::TimeRange;
use crate::error::QueryError;
use crate::language::{LanguageError, in_query, nearest, places};
use crate::output::completeness::completeness;
use crate::output::table::Table;
use crate::search::skipped::{SkippedRecords, as_number, skipped_records, unite};

/// Runs a statement, and counts the values that it skips.
pub(super) fn answer(context: &QueryContext, text: &str) -> Result<Table, QueryError> {
    let mut source = context.source();
    source.journeys = Some(Arc::new(context.clone()));
    let (table, numbers) = run(&source, &context.executor, text)?;
    // The scans of one time range are counted together, so that a record counts once.
    let mut by_range: BTreeMap<TimeRange, SkippedRecords> = BTreeMap::new();
    for TableScan { predicate, start, end, columns } in numbers {
        let places = columns.into_iter().flat_map(|column| match column {
            TableColumn::Text(Facet::First(places)) => places,
            _ => Vec::new(),
        });
        let numeric = Predicate::Or(places.map(as_number).collect());
        unite(by_range.entry((start, end)).or_default(), skipped_records(&numeric, &predicate));
    }
    by_range.into_iter().for_each(|(range, skipped)| context.count_skipped(skipped, range));
    Ok(table)
}

/// The table of a statement, and its scans that read texts as numbers.
fn run(
    source: &QuerySource,
    executor: &Executor,
    text: &str,
) -> Result<(Table, Vec<TableScan>), QueryError> {
    let result = run_statement(source, executor, text, resolve);
    let StatementResult { rows, notes, numbers } =
        result.map_err(|error| query_error(error, text))?;
    let mut table = Table::new(rows, completeness(&source.coverage()));
    table.notes.extend(notes);
    Ok((table, numbers))
}

/// Answers one statement for the server that has started this process.
pub fn serve_statement() -> std::io::Result<()> {
    needle_sql::serve_statement(resolve)
}

/// Returns the places of a column. In SQL, `message` is another name of `body`.
fn resolve(name: &str) -> Vec<Field> {
    let places = places(name).unwrap_or_default().into_iter();
    places.map(|place| if place == Field::Message { Field::Body } else { place }).collect()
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
