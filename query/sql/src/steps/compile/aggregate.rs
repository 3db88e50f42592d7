//! Compiles an aggregation.
//!
//! Each period of `ago` has a plan for the steps before the aggregation. These plans compute the
//! same *inputs*, and their union is grouped.

use datafusion::functions_aggregate::expr_fn::{avg, count, max, min, sum};
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, ident, lit};

use super::buckets::{BUCKET, Grouping, UNTIL};
use super::plan::{Input, Kind, Plan, TimeRange, Value};
use super::planner::{Planned, Planner};
use super::skips::chooses_value;
use super::step::show;
use crate::steps::compute::{FoldFunction, Operation, Reading, Windows};
use crate::steps::tree::{
    AggregateCall, AggregateFunction, Aggregation, Expression, Step, TIME_COLUMN,
};

/// The column with the `ago` of the period of a row.
const PERIOD: &str = "period";

/// The inputs of an aggregation, and what is computed of them.
#[derive(Default)]
pub(super) struct Measured {
    pub(super) inputs: Vec<Expr>,
    pub(super) grouping: Grouping,
    /// For each group and each call, its value after the aggregation.
    groups: Vec<Value>,
    pub(super) calls: Vec<Value>,
}

impl Measured {
    pub(super) fn input(&mut self, expr: Expr) -> Expr {
        let name = format!("input {}", self.inputs.len());
        self.inputs.push(expr.alias(&name));
        ident(name)
    }

    /// The groups of some rows, with the result of each call.
    pub(super) fn apply(&self, rows: LogicalPlanBuilder) -> Planned<LogicalPlanBuilder> {
        self.grouping.apply(rows.project(self.inputs.clone())?)
    }
}

/// What the calls of an aggregation share, as inputs.
#[derive(Default)]
pub(super) struct CallContext<'a> {
    weight: Option<Expr>,
    time: Option<&'a Expression>,
    has_periods: bool,
    /// Whether calls return their states for a second stage.
    is_staged: bool,
}

impl CallContext<'_> {
    pub(super) fn with_time(time: &Expression) -> CallContext<'_> {
        CallContext { time: Some(time), ..CallContext::default() }
    }
}

impl Planner<'_> {
    /// The plan of an aggregation of the rows after some steps.
    pub(super) fn aggregate(
        &self,
        before: &[Step],
        aggregation: &Aggregation,
        range: TimeRange,
    ) -> Planned<Plan> {
        if before.is_empty()
            && let Some(batch) = self.summarized(aggregation, range)?
        {
            return self.table_of_summary(aggregation, batch, range);
        }
        let mut present = self.plan(before, self.range_to_read(aggregation, range))?;
        let windows = self.windows(aggregation, &mut present, range)?;
        let mut measured = self.measure(&mut present, aggregation, &windows, 0)?;
        let mut rows =
            present.build(self.inputs.source)?.project(std::mem::take(&mut measured.inputs))?;
        let mut is_local = present.is_local;
        for ago_ns in periods(aggregation) {
            let mut earlier = self.plan(before, self.range_ago(&windows, range, ago_ns)?)?;
            let inputs = self.measure(&mut earlier, aggregation, &windows, ago_ns)?.inputs;
            rows = rows.union(earlier.build(self.inputs.source)?.project(inputs)?.build()?)?;
            is_local |= earlier.is_local;
        }
        let table = measured.grouping.apply(rows)?;
        let table = match aggregation.buckets.as_ref().filter(|_| aggregation.is_staged()) {
            Some(buckets) => {
                let states = self.collect(table, is_local)?;
                is_local = true;
                self.second_stage(&states, &measured.grouping, &windows, buckets.fill)?
            }
            None => table,
        };
        let mut plan = Plan::of(Input::Planned(table.build()?), range);
        plan.is_local = is_local;
        let bucket = aggregation.buckets.as_ref().map(|_| ident(BUCKET));
        let calls = aggregation.calls.iter().zip(measured.calls);
        let calls = calls.map(|((_, call), value)| match call.function {
            AggregateFunction::Rate => windows_rate(&windows, value.expr, bucket.clone()),
            _ => value,
        });
        self.finish_table(
            &mut plan,
            aggregation,
            bucket.clone(),
            measured.groups,
            calls.collect(),
        )?;
        Ok(plan)
    }

    /// Computes the outputs, and gives the table its columns and its order.
    pub(super) fn finish_table(
        &self,
        plan: &mut Plan,
        aggregation: &Aggregation,
        bucket: Option<Expr>,
        groups: Vec<Value>,
        calls: Vec<Value>,
    ) -> Planned<()> {
        if let Some((buckets, start)) = aggregation.buckets.as_ref().zip(bucket) {
            plan.columns.insert(buckets.column, Value::ordered(start.clone(), Kind::Time));
            show(plan, TIME_COLUMN, Value::ordered(start, Kind::Time));
        }
        for (group, value) in aggregation.groups.iter().zip(groups) {
            plan.columns.insert(group.column, value.clone());
            show(plan, &group.name, value);
        }
        plan.columns.extend(aggregation.calls.iter().map(|(column, _)| *column).zip(calls));
        for output in &aggregation.outputs {
            let value = self.output(plan, output)?;
            show(plan, &output.name, value);
        }
        let order = aggregation.order().into_iter();
        let order: Vec<_> =
            order.map(|(column, direction)| (Expression::Column(column), direction)).collect();
        self.sort(plan, &order)
    }

    fn measure(
        &self,
        plan: &mut Plan,
        aggregation: &Aggregation,
        windows: &Windows,
        ago_ns: i64,
    ) -> Planned<Measured> {
        // A union needs equal columns, so each period computes the inputs of all calls.
        self.relate(plan, &|visit| aggregation.visit(visit))?;
        let mut measured =
            Measured { inputs: vec![lit(ago_ns).alias(PERIOD)], ..Measured::default() };
        if let (Some(buckets), Some(time)) = (&aggregation.buckets, &aggregation.time) {
            let time = self.value(plan, time)?.expr;
            let ends = buckets.over_ns.map(|over_ns| (UNTIL, ago_ns.saturating_add(over_ns)));
            for (name, shift_ns) in [(BUCKET, ago_ns)].into_iter().chain(ends) {
                let start =
                    Operation::Bucket(windows.calendar.clone(), shift_ns).of(vec![time.clone()]);
                measured.inputs.push(start.alias(name));
                measured.grouping.times.push(name);
            }
        }
        for group in &aggregation.groups {
            let (key, value) = self.key(plan, &group.value)?;
            let is_ordered = matches!(&group.value, Expression::Column(column) if plan.columns[column].is_ordered);
            let key = measured.input(key);
            measured.grouping.keys.push(key.clone());
            let shown = match value {
                Some(value) => {
                    let spelling = measured.input(value.expr);
                    Value { expr: measured.grouping.add_spelling(spelling), ..value }
                }
                None => Value { expr: key, kind: Kind::Text, is_ordered },
            };
            measured.groups.push(shown);
        }
        let weight = aggregation
            .weight
            .as_ref()
            .map(|weight| -> Planned<Value> {
                let value = self.number(plan, weight)?;
                Ok(self.quantities(plan, weight, value, Reading::Numbers))
            })
            .transpose()?;
        let context = CallContext {
            weight: weight.map(|weight| measured.input(weight.expr)),
            time: aggregation.time.as_ref(),
            has_periods: !periods(aggregation).is_empty(),
            is_staged: aggregation.is_staged(),
        };
        for (_, call) in &aggregation.calls {
            self.add_call(plan, call, &context, &mut measured)?;
        }
        Ok(measured)
    }

    /// The argument of a call as scalars or in an Arrow type, and whether it is nanoseconds of a
    /// duration.
    pub(super) fn argument(&self, plan: &mut Plan, call: &AggregateCall) -> Planned<(Value, bool)> {
        use AggregateFunction::{Count, Distinct, First, Last};
        let value = match (&call.argument, call.function) {
            (None, _) => Value::ordered(lit(1_i64), Kind::Int),
            (Some(Expression::Stored(field)), Count) => {
                Value::of(plan.read(field.values.clone()), Kind::Text)
            }
            (Some(argument), Distinct) => Value::of(self.key(plan, argument)?.0, Kind::Text),
            (Some(argument), Count | First | Last) => self.value(plan, argument)?,
            (Some(Expression::Stored(field)), _) if !field.is_time() => {
                return Ok((self.stored_numbers(plan, field)?, field.is_duration()));
            }
            (Some(argument), _) => match self.value(plan, argument)? {
                value if value.kind == Kind::Text || chooses_value(plan, argument) => {
                    self.quantities(plan, argument, value, Reading::Numbers)
                }
                value => Value { is_ordered: false, ..value },
            },
        };
        Ok((value, false))
    }

    pub(super) fn add_call(
        &self,
        plan: &mut Plan,
        call: &AggregateCall,
        context: &CallContext<'_>,
        measured: &mut Measured,
    ) -> Planned<()> {
        use AggregateFunction::{Count, Deviation, Distinct, First, Greatest, Last, Least, Rate};
        let mut filter = call.filter.as_ref().map(|it| self.condition(plan, it)).transpose()?;
        let (value, is_duration) = match filter.as_mut().filter(|_| call.argument.is_some()) {
            Some(filter) => {
                *filter = plan.extend(filter.clone());
                Self::guarded(plan, filter.clone(), |plan| self.argument(plan, call))?
            }
            None => self.argument(plan, call)?,
        };
        if call.function == AggregateFunction::Sum && value.kind == Kind::Time {
            let note = "`sum` has skipped times: subtract another time first, or use min or max";
            self.doubts.borrow_mut().notes.insert(note.to_owned());
        }
        let mut arguments =
            vec![if call.argument.is_some() { measured.input(value.expr) } else { value.expr }];
        match (call.function, context.time) {
            (First | Last, Some(time)) => {
                let time = self.value(plan, time)?.expr;
                let place = if plan.has_records() { plan.record_id() } else { lit(0_i64) };
                arguments.extend([measured.input(time), measured.input(place)]);
            }
            (Least | Greatest | Distinct, _) => {}
            _ => arguments.extend(context.weight.clone()),
        }
        let built_in = match arguments.as_slice() {
            [argument] if !context.is_staged || matches!(call.function, Count | Rate) => {
                built_in(call.function, argument.clone(), value.is_ordered.then_some(value.kind))
            }
            _ => None,
        };
        let is_ordered = built_in.is_some();
        let fold =
            FoldFunction { returns_state: context.is_staged, ..FoldFunction::of(call.function) };
        let mut function = built_in.unwrap_or_else(|| fold.call(arguments));
        let period = context.has_periods.then(|| ident(PERIOD).eq(lit(call.ago_ns)));
        let filter = filter.map(|filter| measured.input(filter)).into_iter().chain(period);
        if let Expr::AggregateFunction(call) = &mut function {
            call.params.filter = filter.reduce(Expr::and).map(Box::new);
        }
        let result = measured.grouping.add_call(function, (!is_ordered).then_some(fold));
        let kind = match (call.function, value.kind) {
            (Count | Rate | Distinct, _) => Kind::Int,
            (Deviation, Kind::Time) => Kind::Duration,
            (First | Last, kind) | (_, kind @ (Kind::Time | Kind::Duration)) => kind,
            (AggregateFunction::Sum, Kind::Int) => Kind::Int,
            _ => Kind::Double,
        };
        measured.calls.push(match is_duration {
            true => Value::of(Operation::AsDuration.of(vec![result]), Kind::Duration),
            false => Value { expr: result, kind, is_ordered },
        });
        Ok(())
    }
}

/// DataFusion's own function, where it has the same result as a fold. It needs less memory for each
/// group. `numbers` is the Arrow type of the argument, if it has one.
fn built_in(function: AggregateFunction, argument: Expr, numbers: Option<Kind>) -> Option<Expr> {
    Some(match (function, numbers) {
        (AggregateFunction::Count | AggregateFunction::Rate, _) => count(argument),
        // Arrow's `cast` would check the digits of each value.
        (AggregateFunction::Sum, Some(Kind::Int)) => sum(Operation::Widen.of(vec![argument])),
        (AggregateFunction::Sum, Some(_)) => sum(argument),
        (AggregateFunction::Average, Some(_)) => avg(argument),
        (AggregateFunction::Least, Some(_)) => min(argument),
        (AggregateFunction::Greatest, Some(_)) => max(argument),
        _ => return None,
    })
}

/// The times of `ago`, each once.
fn periods(aggregation: &Aggregation) -> std::collections::BTreeSet<i64> {
    aggregation.calls.iter().map(|(_, call)| call.ago_ns).filter(|ago_ns| *ago_ns != 0).collect()
}

/// A count divided by the seconds of its bucket, or of the whole time range.
fn windows_rate(windows: &Windows, count: Expr, bucket: Option<Expr>) -> Value {
    Value::of(
        Operation::Rate(windows.clone()).of(std::iter::once(count).chain(bucket).collect()),
        Kind::Double,
    )
}
