//! Groups rows by time: finds the time range of an aggregation, and computes `over` and `fill`.
//!
//! These two need a second stage. The first one groups the rows and returns the *state* of each
//! call. For `over`, its groups are the pieces of time that belong to the same buckets, and each
//! state is copied to these buckets. `fill` adds a row without a state for each group and bucket.
//! The second stage merges the states.

use arrow::array::RecordBatch;
use datafusion::common::ScalarValue;
use datafusion::functions_aggregate::expr_fn::{min, sum};
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, ident, lit};
use jiff::tz::TimeZone;
use needle_storage::Search;
use needle_storage::model::{Scalar, UnixNanos};

use super::plan::{Plan, TimeRange, extended, unnested};
use super::planner::{Planned, Planner, numbered};
use crate::error::{SqlError, refused};
use crate::limits::{BUCKET_ROWS_AT_ONCE, BUCKET_ROWS_MAX};
use crate::rows::Rows;
use crate::steps::compute::{Calendar, FoldFunction, Operation, Values, Windows, literal};
use crate::steps::covered::covered_time;
use crate::steps::journeys::Seeds;
use crate::steps::tree::{AggregateFunction, Aggregation, Expression};

/// The column with the start of a row's bucket.
pub(super) const BUCKET: &str = "bucket";
/// With `over`: the column with the start of the first later bucket that does not cover the row.
pub(super) const UNTIL: &str = "until";
/// The column with the starts of several buckets.
const STARTS: &str = "starts";

/// How the inputs of an aggregation are grouped.
#[derive(Default)]
pub(super) struct Grouping {
    pub(super) times: Vec<&'static str>,
    pub(super) keys: Vec<Expr>,
    /// The functions that choose one of the values with the same key.
    spellings: Vec<(String, Expr)>,
    /// Each with its fold, unless it is a function of DataFusion. Of these, only a count has a
    /// second stage: its state is its result, which takes little memory.
    calls: Vec<(String, Expr, Option<FoldFunction>)>,
}

impl Grouping {
    /// Returns the column with one value of each group.
    pub(super) fn add_spelling(&mut self, value: Expr) -> Expr {
        let name = format!("spelling {}", self.spellings.len());
        self.spellings.push((name.clone(), min(value)));
        ident(name)
    }

    /// Returns the column with the result.
    pub(super) fn add_call(&mut self, function: Expr, fold: Option<FoldFunction>) -> Expr {
        let name = format!("call {}", self.calls.len());
        self.calls.push((name.clone(), function, fold));
        ident(name)
    }

    pub(super) fn apply(&self, rows: LogicalPlanBuilder) -> Planned<LogicalPlanBuilder> {
        let keys = self.times.iter().copied().map(ident).chain(self.keys.iter().cloned());
        let spellings = self.spellings.iter().map(|(name, function)| function.clone().alias(name));
        let calls = self.calls.iter().map(|(name, function, _)| function.clone().alias(name));
        Ok(rows.aggregate(keys, spellings.chain(calls))?)
    }

    /// The functions that choose among the spellings of the first stage.
    fn spellings_again(&self) -> impl Iterator<Item = Expr> {
        self.spellings.iter().map(|(name, _)| min(ident(name)).alias(name))
    }

    /// The columns that the second stage reads. Without `has_states`, no call has seen a row.
    fn stage_inputs(&self, bucket: &str, has_states: bool) -> Vec<Expr> {
        let spellings = self.spellings.iter().map(|(name, _)| ident(name));
        let states = self.calls.iter().map(|(name, _, fold)| match fold {
            _ if has_states => ident(name),
            Some(_) => lit(ScalarValue::Binary(None)).alias(name),
            None => lit(0_i64).alias(name),
        });
        [ident(bucket).alias(BUCKET)]
            .into_iter()
            .chain(self.keys.clone())
            .chain(spellings)
            .chain(states)
            .collect()
    }
}

impl Planner<'_> {
    pub(super) fn calendar(&self, aggregation: &Aggregation) -> Calendar {
        let buckets = aggregation.buckets.as_ref();
        let zone = buckets.and_then(|buckets| buckets.zone.clone()).or(self.pipeline.zone.clone());
        Calendar {
            width_ns: buckets.map_or(i64::MAX, |buckets| buckets.width_ns),
            offset_ns: buckets.map_or(0, |buckets| buckets.offset_ns),
            zone: zone.unwrap_or(TimeZone::UTC),
        }
    }

    /// The time range of the records: with `over`, from where the first bucket begins to cover.
    pub(super) fn range_to_read(&self, aggregation: &Aggregation, range: TimeRange) -> TimeRange {
        let over_ns = aggregation.buckets.as_ref().and_then(|buckets| buckets.over_ns);
        let Some((start, over_ns)) = range.start.zip(over_ns) else { return range };
        let calendar = self.calendar(aggregation);
        let end = calendar.end_of(calendar.start_of(start.saturating_i64()));
        TimeRange { start: Some(nanos(end.saturating_sub(over_ns))), ..range }
    }

    /// The time range of an earlier period.
    pub(super) fn range_ago(
        &self,
        windows: &Windows,
        range: TimeRange,
        ago_ns: i64,
    ) -> Planned<TimeRange> {
        range.start.ok_or_else(|| {
            refused(
                "`ago` moves the time range back, but it has no start: give one, as in --since 1h",
            )
        })?;
        let moved = |time: i64| Some(nanos(time.saturating_sub(ago_ns)));
        Ok(TimeRange { start: moved(windows.read_from), end: moved(windows.shown.end) })
    }

    /// The buckets of an aggregation. An open time range is closed only if a result depends on it.
    pub(super) fn windows(
        &self,
        aggregation: &Aggregation,
        rows: &mut Plan,
        range: TimeRange,
    ) -> Planned<Windows> {
        let now = UnixNanos::now();
        let is_closed = range.start.is_some_and(|start| start < now || range.end.is_some());
        let found = if aggregation.needs_range() && !is_closed {
            self.time_bounds(rows, aggregation.time.as_ref())?
        } else {
            None
        };
        let found = found.map(|(first, last)| (nanos(first), nanos(last)));
        let covered = covered_time((range.start, range.end), found, now);
        let shown = covered.start.saturating_i64()..covered.end.saturating_i64();
        let read_from = self.range_to_read(aggregation, range).start;
        Ok(Windows {
            calendar: self.calendar(aggregation),
            over_ns: aggregation.buckets.as_ref().and_then(|buckets| buckets.over_ns),
            read_from: read_from.map_or(shown.start, UnixNanos::saturating_i64),
            shown,
        })
    }

    /// The times of the first and of the last row.
    fn time_bounds(
        &self,
        rows: &mut Plan,
        time: Option<&Expression>,
    ) -> Planned<Option<(i64, i64)>> {
        let TimeRange { start, end } = rows.range;
        let scan = match (time, rows.whole_scan()) {
            (Some(Expression::Stored(_)), Some(scan)) => scan.clone(),
            (None, _) => Seeds { predicate: self.pipeline.filter.clone(), start, end },
            (Some(time), _) => {
                let time = self.value(rows, time)?.expr;
                let time = rows.extend(time);
                let bounds = [AggregateFunction::Least, AggregateFunction::Greatest]
                    .map(|bound| FoldFunction::of(bound).call(vec![time.clone()]));
                let plan = rows
                    .build(self.inputs.source)?
                    .aggregate(Vec::<Expr>::new(), numbered(bounds.to_vec()))?;
                let found = self.collect(plan, rows.is_local)?;
                let batch = found.batches().iter().find(|batch| batch.num_rows() > 0);
                let bound = |column| Values::of(batch?.column(column)).integer(0);
                return Ok(bound(0).zip(bound(1)));
            }
        };
        let (source, Seeds { predicate, start, end }) = (self.inputs.source, scan);
        let bound = |ascending| -> Planned<Option<i64>> {
            let search = Search {
                predicate: predicate.clone(),
                start,
                end,
                ascending,
                after: None,
                limit: 1,
            };
            let found = source.snapshot.search(&search, &|| source.is_cancelled())?;
            Ok(found.records.first().map(|record| record.common().time.saturating_i64()))
        };
        Ok(bound(true)?.zip(bound(false)?))
    }

    /// The results for `over` and `fill`, from the states of the first stage.
    pub(super) fn second_stage(
        &self,
        states: &Rows,
        grouping: &Grouping,
        windows: &Windows,
        fill: bool,
    ) -> Planned<LogicalPlanBuilder> {
        let buckets_in = |nanos: i64| {
            usize::try_from(nanos / windows.calendar.width_ns).unwrap_or(0).saturating_add(1)
        };
        let buckets = buckets_in(windows.shown.end.saturating_sub(windows.shown.start));
        let copies = windows.over_ns.map_or(1, buckets_in).min(buckets);
        if copies > BUCKET_ROWS_MAX {
            return Err(too_many_buckets("over"));
        }
        let pieces =
            states.batches().iter().flat_map(|batch| slices(batch, BUCKET_ROWS_AT_ONCE / copies));
        let first_stage =
            LogicalPlanBuilder::new(self.in_memory(states.schema(), pieces.collect())?);
        let in_buckets = |rows, first: Expr, until: Expr| {
            let starts = Operation::BucketsBetween(windows.clone()).of(vec![first, until]);
            unnested(extended(rows, starts.alias(STARTS))?, vec![STARTS.to_owned()])
        };
        let mut rows = match windows.over_ns {
            Some(_) => in_buckets(first_stage.clone(), ident(BUCKET), ident(UNTIL))?
                .project(grouping.stage_inputs(STARTS, true))?,
            None => first_stage.clone().project(grouping.stage_inputs(BUCKET, true))?,
        };
        if fill {
            let groups = self.groups_to_fill(first_stage, grouping, buckets)?;
            let [first, until] =
                [windows.shown.start, windows.shown.end].map(|time| literal(&Scalar::Time(time)));
            let empty = grouping.stage_inputs(STARTS, false);
            rows = rows.union(in_buckets(groups, first, until)?.project(empty)?.build()?)?;
        }
        let merged = grouping.calls.iter().map(|(name, _, fold)| {
            let Some(fold) = fold else { return sum(ident(name)).alias(name) };
            let fold = FoldFunction { takes_states: true, ..FoldFunction::of(fold.function) };
            fold.call(vec![ident(name)]).alias(name)
        });
        let keys = std::iter::once(ident(BUCKET)).chain(grouping.keys.iter().cloned());
        Ok(rows.aggregate(keys, grouping.spellings_again().chain(merged))?)
    }

    /// A row for each group of the first stage. Without `by` there is one, even if nothing matches.
    fn groups_to_fill(
        &self,
        first_stage: LogicalPlanBuilder,
        grouping: &Grouping,
        buckets: usize,
    ) -> Planned<LogicalPlanBuilder> {
        let groups = match grouping.keys.is_empty() {
            true => LogicalPlanBuilder::empty(true).project([lit(0).alias("group")])?,
            false => first_stage.aggregate(grouping.keys.clone(), grouping.spellings_again())?,
        };
        let groups = self.collect(groups, true)?;
        let count: usize = groups.batches().iter().map(RecordBatch::num_rows).sum();
        if count.saturating_mul(buckets) > BUCKET_ROWS_MAX {
            return Err(too_many_buckets("fill"));
        }
        Ok(LogicalPlanBuilder::new(self.in_memory(groups.schema(), groups.batches().to_vec())?))
    }
}

fn too_many_buckets(clause: &str) -> SqlError {
    SqlError::TooLarge(format!(
        "`{clause}` would make more than {BUCKET_ROWS_MAX} rows: use wider buckets, fewer groups or \
         a shorter time range"
    ))
}

/// A batch in pieces of about so many rows.
fn slices(batch: &RecordBatch, rows: usize) -> impl Iterator<Item = RecordBatch> {
    let rows = rows.max(1);
    (0..batch.num_rows())
        .step_by(rows)
        .map(move |start| batch.slice(start, rows.min(batch.num_rows() - start)))
}

fn nanos(time: i64) -> UnixNanos {
    UnixNanos(u64::try_from(time).unwrap_or(0))
}
