//! Computes aggregations: the pipe of the query language, as in `level:error | count() by service`.
//! `docs/query-language.md` is its reference.

mod fast_path;
mod plan;
#[cfg(test)]
mod tests;

use needle_storage::model::UnixNanos;
use needle_storage::predicate::{Field, FieldTest, Predicate};

use crate::error::{QueryError, piped_in};
use crate::language::{Direction, Pipe};
use crate::response::AggregateRequest;
use crate::sql::execute::run;
use crate::sql::table_provider::QuerySource;
use crate::sql::{error, execute::Executor, session};
use crate::table::Table;

/// An aggregation over matching records.
pub(crate) struct Aggregation {
    pub(crate) predicate: Predicate,
    pipe: Pipe,
    start: Option<UnixNanos>,
    end: Option<UnixNanos>,
}

impl Aggregation {
    pub(crate) fn of(request: &AggregateRequest) -> Result<Aggregation, QueryError> {
        let (predicate, pipe) = piped_in(&request.query, request.start, request.end)?;
        Ok(Aggregation { predicate, pipe, start: request.start, end: request.end })
    }

    /// All fields in the query, before and after the pipe.
    pub(crate) fn named(&self) -> Predicate {
        let exists =
            |field: &Field| Predicate::Field { field: field.clone(), test: FieldTest::Exists };
        Predicate::And(
            std::iter::once(self.predicate.clone()).chain(self.pipe.fields().map(exists)).collect(),
        )
    }

    /// Computes the aggregation, without creating rows if that is possible.
    pub(crate) fn answer(
        &self,
        source: &QuerySource,
        executor: &Executor,
    ) -> Result<Table, QueryError> {
        let mut table = match fast_path::answer(self, source, executor)? {
            Some(table) => table,
            None => self.computed(source, executor)?,
        };
        let first = table.columns.len() - self.pipe.functions.len();
        for (column, function) in table.columns[first..].iter_mut().zip(&self.pipe.functions) {
            if function.measure.is_duration() {
                column.kind = "duration".to_owned();
            }
        }
        Ok(table)
    }

    /// Computes the aggregation from rows.
    fn computed(&self, source: &QuerySource, executor: &Executor) -> Result<Table, QueryError> {
        let known = plan::known_fields(&self.pipe, source)?;
        run(source, executor, "", async || {
            let context =
                session::context(&executor.memory).map_err(|error| error::of(&error, ""))?;
            let plan = plan::of(self, source, &known).map_err(|error| error::of(&error, ""))?;
            Ok((context, plan))
        })
    }

    /// The columns that determine the order of rows: those of the pipe, then time, then the first
    /// number (largest first), then the groups. No two rows are equal in all of them.
    fn order(&self) -> Vec<(usize, Direction)> {
        let times = usize::from(self.pipe.every_ns.is_some());
        let numbers = times + self.pipe.by.len();
        let by_default = (0..times)
            .map(|place| (place, Direction::Ascending))
            .chain([(numbers, Direction::Descending)]);
        let by_value = (times..numbers).map(|place| (place, Direction::Ascending));
        let mut order = self.pipe.sort.clone();
        for (place, direction) in by_default.chain(by_value) {
            if order.iter().all(|(known, _)| *known != place) {
                order.push((place, direction));
            }
        }
        order
    }
}
