//! Answers the queries whose steps end in a table.

#[cfg(test)]
mod aggregation_tests;
#[cfg(test)]
mod step_tests;

use needle_sql::steps::{Inputs, Pipeline, WantedTotals};
use needle_storage::model::Tenant;

use super::QueryEngine;
use super::context::QueryContext;
use super::deadline::AskedRange;
use super::sql::query_error;
use crate::error::{QueryError, in_order};
use crate::output::completeness::completeness;
use crate::output::table::Table;
use crate::response::{AggregateRequest, Remark, RemarkKind};
use crate::rollups::reader::Reader;
use crate::services::requests;

const APPROXIMATE_NOTE: &str = "the percentiles are approximate: their error is at most 0.4 %";

impl QueryEngine {
    /// Computes the table that the steps of the query describe.
    pub async fn aggregate(
        &self,
        tenant: &Tenant,
        request: AggregateRequest,
    ) -> Result<Table, QueryError> {
        let range = AskedRange::of(&request.query, request.start, request.end);
        self.answer_in_time("aggregate", tenant, range, move |context, start| {
            let end = range.end_of_rates(context, start);
            context.table(&AggregateRequest { start, end, ..request.clone() })
        })
        .await
    }
}

impl QueryContext {
    pub(super) fn table(&self, request: &AggregateRequest) -> Result<Table, QueryError> {
        let query = self.with_known_keys(&request.query, (request.start, request.end))?;
        let request = &AggregateRequest { query, ..request.clone() };
        let AggregateRequest { query, start, end, zone, .. } = request;
        in_order(*start, *end)?;
        query.expect_table()?;
        if let Some(table) = self.table_of_rollups(request)? {
            return Ok(table);
        }
        let context = self.with_requests(query, *start, *end)?;
        let mut filter = query.filter.clone();
        context.apply_requests(&mut filter);
        self.resolve_words(query, &mut filter, (*start, *end))?;
        let (steps, source) = (&query.steps, self.source());
        let pipeline = Pipeline { filter, steps, start: *start, end: *end, zone: zone.clone() };
        let inputs = Inputs { source: &source, executor: &self.executor, journeys: &context };
        let (rows, notes) = pipeline.table(inputs).map_err(|error| query_error(error, ""))?;
        self.report.add_skipped(source.skipped(), (*start, *end));
        self.count_skipped(context.skipped_by(steps, &pipeline.filter), (*start, *end));
        let mut table = Table::new(rows, completeness(&source.coverage()));
        table.notes =
            [self.notes(query, &query.tested_fields(), (*start, *end), table.is_empty()), notes]
                .concat()
                .into();
        Ok(table)
    }

    /// The table, if it has only counts and percentiles of durations that rollups can give.
    fn table_of_rollups(&self, request: &AggregateRequest) -> Result<Option<Table>, QueryError> {
        let AggregateRequest { query, start, end, zone, approximate } = request;
        let (filter, steps, source) = (query.filter.clone(), &query.steps, self.source());
        let pipeline = Pipeline { filter, steps, start: *start, end: *end, zone: zone.clone() };
        let inputs = Inputs { source: &source, executor: &self.executor, journeys: self };
        // The summaries of segments have other counts.
        let is_served = |wanted: &WantedTotals| match wanted.shares.is_empty() {
            true => query.asks_for_requests(),
            false => *approximate,
        };
        let Some(wanted) = pipeline.wanted_totals(inputs).filter(is_served) else {
            return Ok(None);
        };
        let (mut filter, cancelled) = (query.filter.clone(), self.cancelled());
        self.resolve_words(query, &mut filter, (*start, *end))?;
        let reader = Reader::new(&self.snapshot, &cancelled, (*start, *end));
        let Some(series) = requests::series(&reader, &filter, &wanted)? else { return Ok(None) };
        let rows = pipeline.table_of_totals(inputs, series.rows);
        let (rows, notes) = rows.map_err(|error| query_error(error, ""))?;
        let mut table = Table::new(rows, completeness(&reader.coverage()));
        table.notes =
            [self.notes(query, &query.tested_fields(), (*start, *end), table.is_empty()), notes]
                .concat()
                .into();
        table.notes.extend(series.note);
        table.percentiles_exact = series.exact;
        if !series.exact {
            table.notes.push(Remark::new(RemarkKind::Approximate, APPROXIMATE_NOTE));
        }
        Ok(Some(table))
    }
}
