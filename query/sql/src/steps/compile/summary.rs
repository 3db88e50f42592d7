//! Computes counts, totals of integers and distinct values without creating rows, by the histogram
//! of the storage crate. It groups by dictionary codes, where DataFusion hashes the text of each
//! row.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StringArray, TimestampNanosecondArray};
use datafusion::logical_expr::ident;
use needle_storage::model::{Number, Scalar, ScalarBuilder, UnixNanos};
use needle_storage::predicate::{Facet, Predicate};
use needle_storage::{Group, Histogram, IntegerStats, Measure, TableColumn, TimeBuckets};

use super::plan::{Input, Kind, Plan, TimeRange, Value};
use super::planner::{Planned, Planner};
use crate::limits::SUMMARY_BUCKETS_MAX;
use crate::steps::tree::{
    AggregateCall, AggregateFunction, Aggregation, ColumnId, Condition, Expression, Output,
};

/// With more passes besides that which finds the groups, one scan for DataFusion costs less.
const FURTHER_PASSES_MAX: usize = 2;

/// The records in one time bucket and with one value.
#[derive(Clone, Copy, Default)]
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
    Distinct(u64),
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
        let (Some(by), Some(Passes { all, of_calls })) = (facet(aggregation), passes(aggregation))
        else {
            return Ok(None);
        };
        let Some(buckets) = self.even_buckets(aggregation, range) else { return Ok(None) };
        let filter = &self.pipeline.filter;
        if all.len() > 1 && filter.searches_text() || !self.can_measure(&all)? {
            return Ok(None);
        }
        let (source, TimeRange { start, end }) = (self.inputs.source, range);
        let mut results = Vec::new();
        for Pass { filter: own, measure } in all {
            let predicate = match own {
                Some(own) => Predicate::And(vec![filter.clone(), self.prepared(own)]),
                None => filter.clone(),
            };
            let histogram = Histogram { predicate, start, end, buckets, by: by.clone(), measure };
            let counts = source.snapshot.histogram(&histogram, &|| source.is_cancelled())?;
            if !counts.overflow.is_empty() {
                return Ok(None);
            }
            results.push(counts);
        }
        results.iter().for_each(|counts| source.note(counts.coverage.clone()));
        let mut of_passes =
            results.iter().map(|it| it.groups.iter().flat_map(|group| cells(group, buckets)));
        let first: Vec<Cell<'_>> = of_passes.next().into_iter().flatten().collect();
        let others: Vec<HashMap<_, _, ahash::RandomState>> =
            of_passes.map(|cells| cells.map(|it| ((it.time, it.value), it)).collect()).collect();
        Ok(Some(batch_with(
            aggregation,
            first,
            &|call, cell| match of_calls[call].checked_sub(1) {
                Some(pass) => {
                    others[pass].get(&(cell.time, cell.value)).copied().unwrap_or_default()
                }
                None => *cell,
            },
        )))
    }

    fn can_measure(&self, passes: &[Pass<'_>]) -> Planned<bool> {
        for measure in passes.iter().filter_map(|pass| pass.measure.as_ref()) {
            // In a cluster, DataFusion spreads the scan over the nodes.
            if self.inputs.executor.has_peers()
                || matches!(measure, Measure::Integers(fields) if !self.are_integers(fields)?)
            {
                return Ok(false);
            }
        }
        Ok(true)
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

/// One histogram.
struct Pass<'a> {
    /// The condition of its calls.
    filter: Option<&'a Predicate>,
    measure: Option<Measure>,
}

/// The histograms of an aggregation. A call with a condition has its own, which uses the index.
struct Passes<'a> {
    /// The first has no condition, so it finds all groups.
    all: Vec<Pass<'a>>,
    /// For each call, the place of its pass.
    of_calls: Vec<usize>,
}

/// `None` if the calls are not supported here.
fn passes(aggregation: &Aggregation) -> Option<Passes<'_>> {
    if aggregation.weight.is_some() || aggregation.is_staged() {
        return None;
    }
    let (mut all, mut of_calls) = (vec![Pass { filter: None, measure: None }], Vec::new());
    for (_, call) in &aggregation.calls {
        let filter = match &call.filter {
            None => None,
            Some(Condition::Stored(predicate)) => Some(predicate),
            Some(_) => return None,
        };
        let measure = measure_of(call)?;
        let fits = |pass: &Pass<'_>| {
            filter.or(pass.filter).is_none()
                && (measure.is_none() || pass.measure.is_none() || pass.measure == measure)
        };
        let place = all.iter().position(fits).unwrap_or_else(|| {
            all.push(Pass { filter, measure: None });
            all.len() - 1
        });
        all[place].measure = all[place].measure.take().or(measure);
        of_calls.push(place);
    }
    let further = all.len() - usize::from(all[0].measure.is_none());
    (further <= FURTHER_PASSES_MAX).then_some(Passes { all, of_calls })
}

/// What a call needs besides the number of records. `None` if it is not supported here.
fn measure_of(call: &AggregateCall) -> Option<Option<Measure>> {
    use AggregateFunction::{Average, Count, Distinct, Greatest, Least, Sum};
    match (call.function, &call.argument) {
        _ if call.ago_ns != 0 => None,
        (Count, None) => Some(None),
        (Sum | Average | Least | Greatest, Some(Expression::Stored(field))) if !field.is_time() => {
            Some(Some(Measure::Integers(field.numbers.clone())))
        }
        (Distinct, Some(value)) => Some(Some(Measure::Distinct(facet_of(value)?))),
        _ => None,
    }
}

/// The field that records are grouped by, if any. `None` if the groups are not supported here.
pub(super) fn facet(aggregation: &Aggregation) -> Option<Option<Facet>> {
    match aggregation.groups.as_slice() {
        [] => Some(None),
        [Output { value, .. }] => facet_of(value).map(Some),
        _ => None,
    }
}

/// The facet whose texts are equal where the values of an expression are.
fn facet_of(value: &Expression) -> Option<Facet> {
    let Expression::Stored(field) = value else { return None };
    let TableColumn::Text(facet) = &field.values else { return None };
    field.groups_as_text().then(|| facet.clone())
}

/// The buckets of a group that have records.
fn cells(group: &Group, buckets: TimeBuckets) -> impl Iterator<Item = Cell<'_>> {
    let counted = group.counts.iter().enumerate().filter(|(_, count)| **count > 0);
    counted.map(move |(bucket, count)| {
        let integers = group.integers.get(bucket).filter(|integers| integers.count > 0);
        let distinct = group.distinct.get(bucket).map(|count| Measures::Distinct(*count));
        let measures = integers.map(Measures::Integers).or(distinct).unwrap_or_default();
        Cell::of(buckets, bucket, group.value.as_deref(), *count, measures)
    })
}

/// Each column has the number of its id as its name.
pub(super) fn batch(aggregation: &Aggregation, cells: Vec<Cell<'_>>) -> RecordBatch {
    batch_with(aggregation, cells, &|_, cell| *cell)
}

/// The same, if the call at some place has its result in another cell of that time and value.
fn batch_with<'g>(
    aggregation: &Aggregation,
    mut cells: Vec<Cell<'g>>,
    cell_of_call: &dyn Fn(usize, &Cell<'g>) -> Cell<'g>,
) -> RecordBatch {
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
    for (place, (column, call)) in aggregation.calls.iter().enumerate() {
        let mut values = ScalarBuilder::default();
        let with_unit =
            if kind(call) == Kind::Duration { Scalar::Duration } else { Scalar::Number };
        for cell in &cells {
            let number = measured(call.function, &cell_of_call(place, cell));
            values.append(&number.map(with_unit).unwrap_or_default());
        }
        columns.push((*column, values.finish()));
    }
    let columns =
        columns.into_iter().map(|(ColumnId(column), array)| (column.to_string(), array, true));
    RecordBatch::try_from_iter_with_nullable(columns).expect("each column has a value for each row")
}

fn measured(function: AggregateFunction, cell: &Cell<'_>) -> Option<Number> {
    let count = match (function, cell.measures) {
        (AggregateFunction::Count, _) => Some(cell.count),
        (AggregateFunction::Distinct, Measures::Distinct(count)) => Some(count),
        (AggregateFunction::Distinct, _) => Some(0),
        _ => None,
    };
    if let Some(count) = count {
        return count.try_into().ok().map(Number::Int);
    }
    let IntegerStats { count, sum, min, max } = match cell.measures {
        Measures::None | Measures::Distinct(_) => return None,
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
