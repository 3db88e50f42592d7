//! Counts records and adds up integers without creating rows, by the histogram of the storage
//! crate. It groups by dictionary codes, where DataFusion hashes the text of each row.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StringArray, TimestampNanosecondArray};
use datafusion::logical_expr::ident;
use needle_storage::model::{Number, Scalar, ScalarBuilder, UnixNanos};
use needle_storage::predicate::Facet;
use needle_storage::{Group, Histogram, IntegerStats, TableColumn, TimeBuckets};

use super::plan::{Input, Kind, Plan, TimeRange, Value};
use super::planner::{Planned, Planner};
use crate::limits::SUMMARY_BUCKETS_MAX;
use crate::steps::tree::{
    AggregateCall, AggregateFunction, Aggregation, ColumnId, Expression, Output, StoredField,
};

/// The records in one time bucket and with one value.
#[derive(Default)]
pub(super) struct Cell<'g> {
    time: UnixNanos,
    value: Option<&'g str>,
    count: u64,
    measures: Measures<'g>,
}

/// What is known of their numbers.
#[derive(Clone, Copy, Default)]
pub(super) enum Measures<'g> {
    #[default]
    None,
    Integers(&'g IntegerStats),
    /// Some shares, and the percentile for each.
    Percentiles(&'g [f64], &'g [Option<f64>]),
}

impl<'g> Cell<'g> {
    pub(super) fn of(
        buckets: TimeBuckets,
        bucket: usize,
        value: Option<&'g str>,
        count: u64,
        measures: Measures<'g>,
    ) -> Cell<'g> {
        let time = UnixNanos(buckets.first.0 + buckets.width_ns.saturating_mul(bucket as u64));
        Cell { time, value, count, measures }
    }
}

impl Planner<'_> {
    /// The columns time, group and calls of an aggregation of stored records; none if they have to
    /// be computed from rows.
    pub(super) fn summarized(
        &self,
        aggregation: &Aggregation,
        range: TimeRange,
    ) -> Planned<Option<RecordBatch>> {
        if let Some(batch) = self.of_totals(aggregation) {
            return Ok(Some(batch));
        }
        let (Some(by), Some(field)) = (facet(aggregation), numbers(aggregation)) else {
            return Ok(None);
        };
        let Some(buckets) = self.even_buckets(aggregation, range) else { return Ok(None) };
        // In a cluster, DataFusion spreads the scan over the nodes.
        if let Some(field) = field
            && (self.inputs.executor.has_peers() || !self.are_integers(&field.numbers)?)
        {
            return Ok(None);
        }
        let (source, TimeRange { start, end }) = (self.inputs.source, range);
        let (predicate, integers) =
            (self.pipeline.filter.clone(), field.map(|field| field.numbers.clone()));
        let histogram = Histogram { predicate, start, end, buckets, by, integers };
        let counts = source.snapshot.histogram(&histogram, &|| source.is_cancelled())?;
        if !counts.overflow.is_empty() {
            return Ok(None);
        }
        let cells = counts.groups.iter().flat_map(|group| cells(group, buckets)).collect();
        source.note(counts.coverage.clone());
        Ok(Some(batch(aggregation, cells)))
    }

    /// The plan that goes on from the result of [`Planner::summarized`].
    pub(super) fn table_of_summary(
        &self,
        aggregation: &Aggregation,
        batch: RecordBatch,
        range: TimeRange,
    ) -> Planned<Plan> {
        let column = |ColumnId(column)| ident(column.to_string());
        let bucket = aggregation.buckets.as_ref().map(|buckets| column(buckets.column));
        let groups =
            aggregation.groups.iter().map(|group| Value::of(column(group.column), Kind::Text));
        let calls = aggregation.calls.iter().map(|(id, call)| Value::of(column(*id), kind(call)));
        let mut plan =
            Plan::of(Input::Computed(self.in_memory(batch.schema(), vec![batch])?), range);
        self.finish_table(&mut plan, aggregation, bucket, groups.collect(), calls.collect())?;
        Ok(plan)
    }

    /// The time buckets; none if there are too many, or if they differ in width.
    pub(super) fn even_buckets(
        &self,
        aggregation: &Aggregation,
        range: TimeRange,
    ) -> Option<TimeBuckets> {
        if aggregation.buckets.is_none() {
            return Some(TimeBuckets::ONE);
        }
        let calendar = self.calendar(aggregation);
        let (first, last) = self.inputs.source.snapshot.time_bounds().unwrap_or_default();
        let first = range.start.map_or(first, |start| start.max(first));
        let last =
            range.end.map_or(last, |end| UnixNanos(end.0.saturating_sub(1)).min(last)).max(first);
        let (first, last) =
            (calendar.start_of(first.saturating_i64()), i64::try_from(last.0).ok()?);
        let count =
            usize::try_from(last.checked_sub(first)? / calendar.width_ns).ok()?.checked_add(1)?;
        let (start, width_ns) =
            (UnixNanos(first.try_into().ok()?), calendar.width_ns.unsigned_abs());
        (count <= SUMMARY_BUCKETS_MAX && calendar.is_even(first, last)).then_some(TimeBuckets {
            first: start,
            width_ns,
            count,
        })
    }
}

/// The one field that the functions compute with, if any. `None` if they are not supported here.
fn numbers(aggregation: &Aggregation) -> Option<Option<&StoredField>> {
    use AggregateFunction::{Average, Count, Greatest, Least, Sum};
    if aggregation.weight.is_some() || aggregation.is_staged() {
        return None;
    }
    aggregation.calls.iter().try_fold(None, |known: Option<&StoredField>, (_, call)| match call {
        AggregateCall { function: Count, argument: None, filter: None, ago_ns: 0 } => Some(known),
        AggregateCall {
            function: Sum | Average | Least | Greatest,
            argument: Some(Expression::Stored(field)),
            filter: None,
            ago_ns: 0,
        } if !field.is_time() => {
            known.is_none_or(|known| known.numbers == field.numbers).then_some(Some(field))
        }
        _ => None,
    })
}

/// The field that records are grouped by, if any. `None` if the groups are not supported here.
pub(super) fn facet(aggregation: &Aggregation) -> Option<Option<Facet>> {
    match aggregation.groups.as_slice() {
        [] => Some(None),
        [Output { value: Expression::Stored(field), .. }] if field.groups_as_text() => {
            let TableColumn::Text(facet) = &field.values else { return None };
            Some(Some(facet.clone()))
        }
        _ => None,
    }
}

/// The buckets of a group that have records.
fn cells(group: &Group, buckets: TimeBuckets) -> impl Iterator<Item = Cell<'_>> {
    let counted = group.counts.iter().enumerate().filter(|(_, count)| **count > 0);
    counted.map(move |(bucket, count)| {
        let integers = group.integers.get(bucket).filter(|integers| integers.count > 0);
        let measures = integers.map_or(Measures::None, Measures::Integers);
        Cell::of(buckets, bucket, group.value.as_deref(), *count, measures)
    })
}

/// Each column has the number of its id as its name.
pub(super) fn batch(aggregation: &Aggregation, mut cells: Vec<Cell<'_>>) -> RecordBatch {
    if cells.is_empty() && aggregation.buckets.is_none() && aggregation.groups.is_empty() {
        cells.push(Cell::default());
    }
    let mut columns: Vec<(ColumnId, ArrayRef)> = Vec::new();
    if let Some(buckets) = &aggregation.buckets {
        let times = cells.iter().map(|cell| cell.time.saturating_i64());
        let times = TimestampNanosecondArray::from_iter_values(times).with_timezone("UTC");
        columns.push((buckets.column, Arc::new(times)));
    }
    if let Some(group) = aggregation.groups.first() {
        columns.push((
            group.column,
            Arc::new(cells.iter().map(|cell| cell.value).collect::<StringArray>()),
        ));
    }
    for (column, call) in &aggregation.calls {
        let mut values = ScalarBuilder::default();
        let with_unit =
            if kind(call) == Kind::Duration { Scalar::Duration } else { Scalar::Number };
        for cell in &cells {
            values.append(&measured(call.function, cell).map(with_unit).unwrap_or_default());
        }
        columns.push((*column, values.finish()));
    }
    let columns =
        columns.into_iter().map(|(ColumnId(column), array)| (column.to_string(), array, true));
    RecordBatch::try_from_iter_with_nullable(columns).expect("each column has a value for each row")
}

fn measured(function: AggregateFunction, cell: &Cell<'_>) -> Option<Number> {
    if function == AggregateFunction::Count {
        return cell.count.try_into().ok().map(Number::Int);
    }
    let IntegerStats { count, sum, min, max } = match cell.measures {
        Measures::None => return None,
        Measures::Integers(integers) => *integers,
        Measures::Percentiles(shares, values) => {
            let at = shares.iter().position(|it| function == AggregateFunction::Percentile(*it))?;
            return values[at].map(Number::Double);
        }
    };
    Some(match function {
        AggregateFunction::Sum => sum.try_into().map_or(Number::Double(sum as f64), Number::Int),
        AggregateFunction::Average => Number::Double(sum as f64 / count as f64),
        AggregateFunction::Least => Number::Int(min),
        _ => Number::Int(max),
    })
}

pub(super) fn kind(call: &AggregateCall) -> Kind {
    match (&call.argument, call.function) {
        (Some(Expression::Stored(field)), _) if field.is_duration() => Kind::Duration,
        (_, AggregateFunction::Average) => Kind::Double,
        _ => Kind::Int,
    }
}
