//! Adds steps to a plan.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringArray, TimestampNanosecondArray};
use datafusion::logical_expr::ident;
use needle_api::JourneySummary;
use needle_storage::model::{Scalar, ScalarBuilder};
use needle_storage::predicate::Predicate;

use super::plan::{Input, Kind, Plan, TimeRange, Value};
use super::planner::{Planned, Planner, numbered, position};
use crate::limits::SELECTED_RECORDS_MAX;
use crate::steps::compute::Operation;
use crate::steps::journeys::JourneyDetail;
use crate::steps::tree::{
    ColumnId, Condition, Direction, Expression, JOURNEY_COLUMNS, Output, Part, Step,
};

impl Planner<'_> {
    /// The plan of some steps, for the records of a time range.
    pub(super) fn plan(&self, steps: &[Step], range: TimeRange) -> Planned<Plan> {
        let Some((last, before)) = steps.split_last() else {
            return Ok(Plan::of_records(self.pipeline.filter.clone(), range));
        };
        // An aggregation may need the steps before it on other time ranges.
        if let Step::Aggregate(aggregation) = last {
            return self.aggregate(before, aggregation, range);
        }
        let mut plan = self.plan(before, range)?;
        if let Step::Append(appended) = last {
            return self.append(&plan, appended);
        }
        self.add(&mut plan, last)?;
        Ok(plan)
    }

    pub(super) fn add(&self, plan: &mut Plan, step: &Step) -> Planned<()> {
        if let Step::Where(condition) = step {
            return self.keep(plan, condition);
        }
        self.relate(plan, &|visit| step.visit(visit))?;
        if matches!(step, Step::Set(_) | Step::Parse { .. } | Step::Expand(_)) {
            plan.assignments.push(step.clone());
        }
        match step {
            Step::Set(output) => {
                let value = self.output(plan, output)?;
                show(plan, &output.name, value);
            }
            Step::Parse { column, format, from, context } => {
                let inputs = std::iter::once(from).chain(context);
                let inputs = inputs.map(|it| Ok(self.value(plan, it)?.expr));
                let inputs = inputs.collect::<Planned<_>>()?;
                let fields =
                    Value::of(plan.extend(Operation::Parse(format.clone()).of(inputs)), Kind::Text);
                plan.columns.insert(*column, fields.clone());
                plan.shown.push((None, fields));
            }
            Step::Expand(Output { name, column, value }) => {
                let list = Operation::Members.of(vec![self.value(plan, value)?.expr]);
                let (member, place) = plan.unnest(list, |list| Operation::Places.of(vec![list]));
                plan.member_order.push(place.sort(true, false));
                plan.columns.insert(*column, Value::of(member.clone(), Kind::Text));
                show(plan, name, Value::of(member, Kind::Text));
            }
            Step::Sort(keys) => self.sort(plan, keys)?,
            Step::Limit { count, by } => {
                let keys =
                    by.iter().map(|key| Ok(self.key(plan, key)?.0)).collect::<Planned<_>>()?;
                let order = plan.total_order(false);
                plan.limit(order, *count, keys);
            }
            Step::Fields(outputs) => {
                self.select_first_records(plan, step)?;
                let shown = outputs
                    .iter()
                    .map(|output| Ok((Some(output.name.clone()), self.output(plan, output)?)));
                plan.shown = shown.collect::<Planned<_>>()?;
                plan.is_table = true;
            }
            Step::Journeys(columns) => *plan = self.journeys(plan, columns)?,
            Step::Where(_) | Step::Aggregate(_) | Step::Append(_) => {
                unreachable!("they are planned above")
            }
        }
        Ok(())
    }

    /// Restricts the scan to the few records that `limit` leaves. Only the columns that choose them
    /// are then read of all records.
    fn select_first_records(&self, plan: &mut Plan, fields: &Step) -> Planned<()> {
        if plan.records_max().is_none_or(|count| count > SELECTED_RECORDS_MAX) {
            return Ok(());
        }
        let mut columns = vec![plan.record_id(), plan.record_time()];
        // The steps before the limit count skipped values, and may fail, in all rows.
        fields.visit(&mut |part| {
            if let Part::Value(Expression::Column(column)) = part {
                columns.extend(plan.columns.get(column).map(|value| value.expr.clone()));
            }
            true
        });
        let columns = numbered(columns);
        let rows =
            self.collect(plan.build(self.inputs.source)?.project(columns)?, plan.is_local)?;
        let batches = rows.batches().iter();
        let records = batches.flat_map(|it| (0..it.num_rows()).map(move |row| position(it, row)));
        if let Input::Records(seeds, _) = &mut plan.input {
            seeds.predicate = Predicate::Among(Arc::new(records.collect()));
        }
        plan.is_local = true;
        Ok(())
    }

    /// Computes a column that later steps can refer to.
    pub(super) fn output(&self, plan: &mut Plan, output: &Output) -> Planned<Value> {
        let value = self.value(plan, &output.value)?;
        let value = Value { expr: plan.extend(value.expr), ..value };
        plan.columns.insert(output.column, value.clone());
        Ok(value)
    }

    pub(super) fn sort(&self, plan: &mut Plan, keys: &[(Expression, Direction)]) -> Planned<()> {
        let mut order = Vec::new();
        for (key, direction) in keys {
            order.push(self.sort_key(plan, key)?.sort(*direction == Direction::Ascending, false));
        }
        plan.order.splice(..0, order);
        Ok(())
    }

    /// Keeps the rows that match. The cheap parts of the condition come first, so that relations
    /// are computed for fewer records.
    pub(super) fn keep(&self, plan: &mut Plan, condition: &Condition) -> Planned<()> {
        let contains = |condition: &Condition, is_wanted: fn(&Expression) -> bool| {
            let mut found = false;
            condition.visit(&mut |part| {
                found |= matches!(part, Part::Value(value) if is_wanted(value));
                true
            });
            found
        };
        // A total is that of the rows before the step.
        let parts = match contains(condition, |value| matches!(value, Expression::Total(_))) {
            true => vec![condition],
            false => condition.conjuncts(),
        };
        let (related, plain): (Vec<_>, Vec<_>) = parts.into_iter().partition(|part| {
            contains(part, |value| {
                matches!(value, Expression::Related(_) | Expression::SelfTime | Expression::OwnTime)
            })
        });
        let mut tested = Vec::new();
        for part in plain {
            tested.extend(match part {
                Condition::Stored(predicate) => {
                    plan.push_down(self.prepared(predicate)).map(Condition::Stored)
                }
                other => Some(other.clone()),
            });
        }
        self.filter(plan, tested)?;
        self.begin_at_rarest(plan, &related)?;
        self.relate(plan, &|visit| related.iter().for_each(|part| part.visit(visit)))?;
        self.filter(plan, related.into_iter().cloned().collect())
    }

    fn filter(&self, plan: &mut Plan, conditions: Vec<Condition>) -> Planned<()> {
        if !conditions.is_empty() {
            let condition = self.condition(plan, &Condition::And(conditions))?;
            plan.filter(condition);
        }
        Ok(())
    }

    /// The table of the journeys of the present records, the latest first.
    fn journeys(&self, records: &mut Plan, columns: &[ColumnId]) -> Planned<Plan> {
        let (source, mut batches) = (self.inputs.source, Vec::new());
        let counted = self.memory.new_empty();
        let seeds = self.seeds(records)?;
        source.note(self.inputs.journeys.journeys(
            &seeds,
            JourneyDetail::Summary,
            &Predicate::All,
            &mut |trees| {
                let batch =
                    journey_batch(&trees.iter().flat_map(|tree| &tree.summary).collect::<Vec<_>>());
                counted.try_grow(batch.get_array_memory_size())?;
                batches.push(batch);
                Ok(())
            },
        )?);
        drop(counted);
        let table = self.in_memory(journey_batch(&[]).schema(), batches)?;
        let mut plan = Plan::of(Input::Computed(table), records.range);
        for (name, column) in JOURNEY_COLUMNS.into_iter().zip(columns) {
            let value = match name {
                "start" => Value::ordered(ident(name), Kind::Time),
                "duration" => {
                    Value::of(Operation::AsDuration.of(vec![ident(name)]), Kind::Duration)
                }
                "spans" | "logs" | "errors" => Value::ordered(ident(name), Kind::Int),
                _ => Value::of(ident(name), Kind::Text),
            };
            plan.columns.insert(*column, value.clone());
            show(&mut plan, name, value);
        }
        plan.order = vec![ident("start").sort(false, false), ident("id").sort(true, false)];
        Ok(plan)
    }
}

/// Adds a column to the result. In a table, it takes the place of one with the same name.
pub(super) fn show(plan: &mut Plan, name: &str, value: Value) {
    let known = plan.shown.iter_mut().find(|(other, _)| other.as_deref() == Some(name));
    match known.filter(|_| plan.is_table) {
        Some((_, known)) => *known = value,
        None => plan.shown.push((Some(name.to_owned()), value)),
    }
}

fn journey_batch(rows: &[&JourneySummary]) -> RecordBatch {
    let texts = |text: fn(&JourneySummary) -> &str| -> ArrayRef {
        Arc::new(StringArray::from_iter_values(rows.iter().map(|row| text(row))))
    };
    let numbers = |number: fn(&JourneySummary) -> i64| -> ArrayRef {
        Arc::new(Int64Array::from_iter_values(rows.iter().map(|row| number(row))))
    };
    let starts = rows.iter().map(|row| row.start.saturating_i64());
    let mut services = ScalarBuilder::default();
    for row in rows {
        services.append(&Scalar::Json(serde_json::json!(row.services).to_string().into()));
    }
    let columns = [
        texts(|row| &row.id),
        Arc::new(TimestampNanosecondArray::from_iter_values(starts).with_timezone("UTC")),
        numbers(|row| row.duration_ns),
        texts(|row| &row.root),
        services.finish(),
        numbers(|row| row.spans as i64),
        numbers(|row| row.logs as i64),
        numbers(|row| row.errors as i64),
    ];
    let columns = JOURNEY_COLUMNS.into_iter().zip(columns).map(|(name, array)| (name, array, true));
    RecordBatch::try_from_iter_with_nullable(columns).expect("each column has a value for each row")
}
