//! Answers the queries whose steps end in a table.

#[cfg(test)]
mod aggregation_tests;
#[cfg(test)]
mod step_tests;

use needle_sql::steps::{Inputs, Pipeline};
use needle_storage::model::Tenant;

use super::QueryEngine;
use super::context::QueryContext;
use crate::error::{QueryError, in_order};
use crate::response::AggregateRequest;
use crate::search::completeness;
use crate::sql::query_error;
use crate::table::Table;

impl QueryEngine {
    /// Computes the table that the steps of the query describe.
    pub async fn aggregate(
        &self,
        tenant: &Tenant,
        request: AggregateRequest,
    ) -> Result<Table, QueryError> {
        self.answer("aggregate", tenant, move |context| context.table(&request)).await
    }
}

impl QueryContext {
    pub(super) fn table(&self, request: &AggregateRequest) -> Result<Table, QueryError> {
        let AggregateRequest { query, start, end, zone } = request;
        in_order(*start, *end)?;
        query.expect_table()?;
        let query = &self.with_requests(query, *start, *end)?;
        let mut filter = query.filter.clone();
        self.resolve_ids(query, &mut filter)?;
        let (steps, source) = (&query.steps, self.source());
        let pipeline = Pipeline { filter, steps, start: *start, end: *end, zone: zone.clone() };
        let inputs = Inputs { source: &source, executor: &self.executor, journeys: self };
        let (rows, notes) = pipeline.table(inputs).map_err(|error| query_error(error, ""))?;
        let mut table = Table::new(rows, completeness(&source.coverage()));
        table.notes = [self.notes(query, &query.tested_fields(), table.is_empty()), notes].concat();
        Ok(table)
    }
}
