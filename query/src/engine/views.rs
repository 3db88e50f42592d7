//! Answers the questions that consist of several queries.

mod affected_requests;
mod around;
mod calls;
mod compare_plan;
pub(super) mod continued;
mod error_tally;
mod errors;
mod explained_errors;
mod field_values;
mod ids_in_text;
mod journey_diff;
mod releases;
pub(super) mod service_change;
mod shared_requests;
#[cfg(test)]
mod tests;

use needle_storage::model::Tenant;

use super::QueryEngine;
use crate::error::QueryError;
use crate::language::Query;
use crate::output::table::Cell;
use crate::response::{AggregateRequest, Scope, SearchRequest};

impl Scope {
    /// The same time range with another query.
    fn with(&self, text: &str) -> Result<Scope, QueryError> {
        Ok(Scope { query: Query::parse(text)?, start: self.start, end: self.end })
    }

    /// Those of its records that fulfil a condition.
    fn narrowed(&self, condition: &str) -> Result<Scope, QueryError> {
        self.with(&Query::parse(condition)?.text_within(&self.query))
    }

    /// The table that some steps make of its records.
    fn table(&self, steps: &str) -> Result<AggregateRequest, QueryError> {
        let query = Query::parse(&format!("{} | {steps}", self.query.records_text()))?;
        Ok(AggregateRequest { query, start: self.start, end: self.end, ..Default::default() })
    }

    fn search(self, limit: usize) -> SearchRequest {
        let Scope { query, start, end } = self;
        SearchRequest { query, start, end, limit, ..SearchRequest::default() }
    }
}

impl QueryEngine {
    async fn has_records(&self, tenant: &Tenant, scope: Scope) -> Result<bool, QueryError> {
        self.run("search", tenant, move |context| {
            let selection = context.select(&scope.query, scope.start, scope.end)?;
            Ok(!selection.page(&scope.clone().search(1))?.records.is_empty())
        })
        .await
    }

    /// A percentile of the durations, such as `p95`; none without durations.
    async fn percentile_ns(
        &self,
        tenant: &Tenant,
        scope: &Scope,
        name: &str,
    ) -> Result<Option<f64>, QueryError> {
        let table = self.aggregate(tenant, scope.table(&format!("{name}(duration)"))?).await?;
        let value = table.rows().next().and_then(|row| row.first().and_then(Cell::number));
        Ok(value)
    }
}
