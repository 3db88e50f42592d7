//! Computes aggregations: the pipe of the query language, as in `level:error | count() by service`.
//! `docs/query-language.md` is its reference.

mod fast_path;
#[cfg(test)]
mod tests;

use needle_sql::{Aggregation, Executor, QuerySource};
use needle_storage::predicate::{Field, FieldTest, Predicate};

use crate::error::{QueryError, in_order};
use crate::response::AggregateRequest;
use crate::search::completeness;
use crate::sql::query_error;
use crate::table::Table;

pub(crate) fn parse(request: &AggregateRequest) -> Result<Aggregation, QueryError> {
    in_order(request.start, request.end)?;
    request.query.expect_table()?;
    let pipe = request.query.pipe.clone().expect("a query that makes a table has a pipe");
    let predicate = request.query.filter.clone();
    Ok(Aggregation { predicate, pipe, start: request.start, end: request.end })
}

/// All fields in the query, before and after the pipe.
pub(crate) fn named(Aggregation { predicate, pipe, .. }: &Aggregation) -> Predicate {
    let exists = |field: &Field| Predicate::Field { field: field.clone(), test: FieldTest::Exists };
    Predicate::And(std::iter::once(predicate.clone()).chain(pipe.fields().map(exists)).collect())
}

/// Computes an aggregation, without creating rows if that is possible.
pub(crate) fn answer(
    aggregation: &Aggregation,
    source: &QuerySource,
    executor: &Executor,
) -> Result<Table, QueryError> {
    let mut table = match fast_path::answer(aggregation, source, executor)? {
        Some(table) => table,
        None => computed(aggregation, source, executor)?,
    };
    let functions = &aggregation.pipe.functions;
    let first = table.columns.len() - functions.len();
    for (column, function) in table.columns[first..].iter_mut().zip(functions) {
        if function.measure.is_duration() {
            column.kind = "duration".to_owned();
        }
    }
    Ok(table)
}

/// Computes an aggregation from rows.
fn computed(
    aggregation: &Aggregation,
    source: &QuerySource,
    executor: &Executor,
) -> Result<Table, QueryError> {
    let rows = aggregation.run(source, executor).map_err(|error| query_error(error, ""))?;
    Ok(Table::new(rows, completeness(&source.coverage())))
}
