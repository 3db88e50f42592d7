//! Lets the caller compute an aggregation of counts and percentiles of durations, and goes on from
//! its rows.

use arrow::array::RecordBatch;
use needle_storage::model::Signal;
use needle_storage::predicate::{Facet, Field, deciding};

use super::planner::Planner;
use super::summary::{Cell, Measures, batch, facet};
use crate::steps::pipeline::{TotalsBy, TotalsRow, WantedTotals};
use crate::steps::tree::{AggregateCall, AggregateFunction, Aggregation, Expression, Step};

impl Planner<'_> {
    /// What the first step computes, if it has this form and the others only sort and limit.
    pub(in crate::steps) fn wanted_totals(&self) -> Option<WantedTotals> {
        let Some((Step::Aggregate(aggregation), rest)) = self.pipeline.steps.split_first() else {
            return None;
        };
        let is_plain = |step: &Step| matches!(step, Step::Sort(_) | Step::Limit { .. });
        if !rest.iter().all(is_plain) || aggregation.weight.is_some() || aggregation.is_staged() {
            return None;
        }
        self.calendar(aggregation).is_aligned().then_some(())?;
        let by = match facet(aggregation)? {
            None => TotalsBy::Nothing,
            Some(Facet::First(fields)) if fields == [Field::Service] => TotalsBy::Service,
            Some(Facet::First(it)) if deciding(&it, Signal::Spans) == [Field::Name] => {
                TotalsBy::Operation
            }
            Some(_) => return None,
        };
        let buckets = self.even_buckets(aggregation, self.range())?;
        Some(WantedTotals { by, buckets, shares: shares(aggregation)? })
    }

    /// The columns time, group and calls, if the caller has computed them.
    pub(super) fn of_totals(&self, aggregation: &Aggregation) -> Option<RecordBatch> {
        let (rows, WantedTotals { buckets, shares, .. }) =
            (self.totals.as_ref()?, self.wanted_totals()?);
        let cell = |row| {
            let TotalsRow { value, bucket, count, percentiles_ns }: &TotalsRow = row;
            let measures = Measures::Percentiles(&shares, percentiles_ns);
            Cell::of(buckets, *bucket, Some(value.as_str()), *count, measures)
        };
        Some(batch(aggregation, rows.iter().map(cell).collect()))
    }
}

/// The shares of the percentiles; none if a call is neither one of durations nor a count of rows.
fn shares(aggregation: &Aggregation) -> Option<Vec<f64>> {
    let mut shares = Vec::new();
    for (_, call) in &aggregation.calls {
        let AggregateCall { function, argument, filter: None, ago_ns: 0 } = call else {
            return None;
        };
        match (function, argument) {
            (AggregateFunction::Count, None) => {}
            (AggregateFunction::Percentile(share), Some(Expression::Stored(field)))
                if field.is_duration() =>
            {
                shares.push(*share);
            }
            _ => return None,
        }
    }
    Some(shares)
}
