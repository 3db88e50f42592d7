//! Computes `same(f, ...)`: groups the records of the time range by the field, and looks up the
//! group of each present row.

use std::collections::BTreeSet;

use datafusion::logical_expr::Expr;
use needle_storage::TableColumn;
use needle_storage::model::{Scalar, TraceId};
use needle_storage::predicate::{
    Comparison, Facet, Field, FieldTest, IdKind, IdTest, Literal, Predicate,
};

use super::aggregate::{CallContext, Measured};
use super::plan::Plan;
use super::planner::{Planned, Planner, numbered};
use super::relations::{entry_bytes, looked_up, value_of_none};
use crate::error::refused;
use crate::limits::SAME_KEYS_FEW;
use crate::steps::compute::{Values, holds};
use crate::steps::tree::{
    AggregateCall, AggregateFunction, ColumnId, Expression, Output, Part, Related, Step,
    StoredField,
};

impl Planner<'_> {
    /// The column with the value of the relation.
    pub(super) fn same(
        &self,
        plan: &mut Plan,
        related: &Related,
        key: &Expression,
    ) -> Planned<Expr> {
        let (own_key, _) = self.key(plan, key)?;
        let wanted = match key {
            Expression::Stored(field) => {
                self.few_keys(plan, own_key.clone())?.and_then(|keys| having(field, &keys))
            }
            _ => None,
        };
        let others = Plan::of_records(wanted.unwrap_or(Predicate::All), plan.range);
        let mut others = self.related_records(related, others)?;
        for step in steps_that_make(key, &plan.assignments)? {
            self.add(&mut others, step)?;
        }

        let mut measured = Measured::default();
        let other_key = measured.input(self.key(&mut others, key)?.0);
        measured.grouping.keys.push(other_key.clone());
        let count = AggregateCall {
            function: AggregateFunction::Count,
            argument: None,
            filter: None,
            ago_ns: 0,
        };
        let time = Expression::Stored(StoredField::time());
        let context = CallContext::with_time(&time);
        self.add_call(
            &mut others,
            related.call.as_ref().unwrap_or(&count),
            &context,
            &mut measured,
        )?;
        let columns = numbered(vec![other_key, measured.calls[0].expr.clone()]);
        let groups = measured.apply(others.build(self.inputs.source)?)?.project(columns)?;

        let mut values = self.related_values(value_of_none(related));
        self.stream(groups, &mut |batch| {
            for row in 0..batch.num_rows() {
                let Scalar::Text(key) = Values::of(batch.column(0)).get(row) else { continue };
                let value = Values::of(batch.column(1)).get(row).into_owned();
                let value =
                    if related.call.is_some() { value } else { Scalar::Bool(holds(&value)) };
                values.memory.try_grow(key.len() + entry_bytes(&value))?;
                values.by_key.insert(key.into(), value);
            }
            Ok(true)
        })?;
        Ok(looked_up(plan, values, own_key))
    }

    /// The keys of the present rows, unless there are many.
    fn few_keys(&self, plan: &Plan, key: Expr) -> Planned<Option<BTreeSet<String>>> {
        let mut keys = BTreeSet::new();
        self.scan(plan, vec![key], &mut |batch| {
            for row in 0..batch.num_rows() {
                match Values::of(batch.column(0)).get(row) {
                    Scalar::Text(key) if !keys.contains(key.as_ref()) => {
                        _ = keys.insert(key.into_owned());
                    }
                    _ => {}
                }
            }
            Ok(keys.len() <= SAME_KEYS_FEW)
        })?;
        Ok((keys.len() <= SAME_KEYS_FEW).then_some(keys))
    }
}

/// The steps that give a record its key, in their order.
fn steps_that_make<'s>(key: &Expression, assignments: &'s [Step]) -> Planned<Vec<&'s Step>> {
    let (mut needed, mut steps) = (Vec::new(), Vec::new());
    let note = |part: Part<'_>, needed: &mut Vec<ColumnId>| {
        if let Part::Value(Expression::Column(column)) = part {
            needed.push(*column);
        }
        true
    };
    key.visit(&mut |part| note(part, &mut needed));
    for step in assignments.iter().rev() {
        let (Step::Set(Output { column, .. })
        | Step::Expand(Output { column, .. })
        | Step::Parse { column, .. }) = step
        else {
            continue;
        };
        if needed.contains(column) {
            if !step.is_row_by_row() {
                return Err(refused(
                    "the field of `same` depends on other records: make it without a relation or a total",
                ));
            }
            step.visit(&mut |part| note(part, &mut needed));
            steps.insert(0, step);
        }
    }
    Ok(steps)
}

/// A predicate that the indexes can answer, for at least the records with one of some keys.
fn having(field: &StoredField, keys: &BTreeSet<String>) -> Option<Predicate> {
    let fields = match &field.values {
        TableColumn::Text(Facet::First(fields)) => fields,
        TableColumn::Id(fields) if matches!(fields[0], Field::Id(..)) => {
            return having_id(fields, keys);
        }
        _ => return None,
    };
    let test = |field: &Field, key: &String| match field {
        Field::Service | Field::Anywhere(_) | Field::Attribute(_) | Field::Resource(_) => {
            Some(Predicate::compare(field.clone(), Comparison::Equal, key))
        }
        Field::Path(whole) => {
            let equal = FieldTest::Compare(Comparison::Equal, Literal::of(key));
            Some(Predicate::Field {
                field: (**whole).clone(),
                test: FieldTest::OfPath(equal.into()),
            })
        }
        _ => None,
    };
    let tests = fields.iter().flat_map(|field| keys.iter().map(move |key| test(field, key)));
    tests.collect::<Option<_>>().map(Predicate::Or)
}

/// The same for the name of an id. As in `trace:X`, a whole trace id is no value of an attribute.
fn having_id(fields: &[Field], keys: &BTreeSet<String>) -> Option<Predicate> {
    let mut all = IdTest::nothing();
    for key in keys {
        let test = IdTest::of(IdKind::Any, key)
            .filter(|_| fields.len() == 1 || TraceId::from_hex(key).is_some())?;
        all.ids.extend(test.ids);
        all.spans.extend(test.spans);
    }
    Some(Predicate::Id(all))
}
