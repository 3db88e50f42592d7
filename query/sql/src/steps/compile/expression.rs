//! Compiles expressions and conditions.

use std::sync::Arc;

use datafusion::logical_expr::{Expr, LogicalPlanBuilder, lit};
use needle_storage::model::{Scalar, ValueKind, Within};
use needle_storage::predicate::{Facet, Field, Predicate};
use needle_storage::{ColumnPredicate, FieldCounts, RecordColumn, TableColumn, ValueType};

use super::plan::{Input, Kind, Plan, Value};
use super::planner::{Planned, Planner};
use super::skips::may_skip;
use crate::columns::kinds;
use crate::names::is_number;
use crate::skipped::note_on_list;
use crate::steps::compute::{FoldFunction, Operation, Reading, SPELLING, Values, literal};
use crate::steps::tree::{
    AggregateFunction, Condition, Expression, Function, Related, StoredField,
};

/// The keys of the self time and of the own time among the values of relations.
pub(super) const SELF_TIME: usize = 0;
pub(super) const OWN_TIME: usize = 1;

/// The key of a relation among them.
pub(super) fn address(related: &Related) -> usize {
    std::ptr::from_ref(related).addr()
}

impl Planner<'_> {
    /// The value of an expression. [`Planner::relate`] has computed its relations.
    pub(super) fn value(&self, plan: &mut Plan, expression: &Expression) -> Planned<Value> {
        Ok(match expression {
            Expression::Literal(value) => Value::of(literal(value), kind_of(value)),
            Expression::Stored(field) => stored(plan, field),
            Expression::Column(column) => plan.columns[column].clone(),
            Expression::Call(function, arguments) => self.call(plan, function, arguments)?,
            Expression::If(parts) => {
                let mut condition = self.condition(plan, &parts.0)?;
                if may_skip(&parts.1) || may_skip(&parts.2) {
                    condition = plan.extend(condition);
                }
                let then = Self::guarded(plan, condition.clone(), |it| self.value(it, &parts.1))?;
                let otherwise =
                    Self::guarded(plan, !condition.clone(), |it| self.value(it, &parts.2))?;
                Value::of(Operation::If.of(vec![condition, then.expr, otherwise.expr]), then.kind)
            }
            Expression::Total(value) => self.total(plan, value)?,
            Expression::SelfTime => Value::of(plan.related[&SELF_TIME].clone(), Kind::Duration),
            Expression::OwnTime => Value::of(plan.related[&OWN_TIME].clone(), Kind::Duration),
            Expression::SampleWeight => {
                let state = plan.read(TableColumn::Record(RecordColumn::TraceState));
                Value::of(Operation::SampleWeight.of(vec![state]), Kind::Int)
            }
            Expression::Related(related) => {
                Value::of(plan.related[&address(related)].clone(), Kind::Text)
            }
        })
    }

    fn call(
        &self,
        plan: &mut Plan,
        function: &Function,
        arguments: &[Expression],
    ) -> Planned<Value> {
        let compile = |argument| match function.is_of_numbers() {
            true => self.number(plan, argument),
            false => self.value(plan, argument),
        };
        let values = arguments.iter().map(compile).collect::<Planned<Vec<Value>>>()?;
        let kind = kind_of_call(function, values.last().map(|value| value.kind));
        let values = values.into_iter().map(|value| value.expr).collect();
        Ok(Value::of(
            self.checked(plan, Operation::Call(function.clone()), arguments, values),
            kind,
        ))
    }

    /// The value of an expression where a number is expected: `status` is then a status code.
    pub(super) fn number(&self, plan: &mut Plan, expression: &Expression) -> Planned<Value> {
        match expression {
            Expression::Stored(field) if field.groups_as_text() && !field.numbers.is_empty() => {
                if field.name.contains('.') {
                    let note = note_on_list(&field.name, self.known_fields()?);
                    self.doubts.borrow_mut().notes.extend(note);
                }
                Ok(Value::of(plan.read(TableColumn::Scalar(field.numbers.clone())), Kind::Double))
            }
            other => self.value(plan, other),
        }
    }

    /// The numbers of a stored field without their unit, in an Arrow type where one holds them all.
    pub(super) fn stored_numbers(&self, plan: &mut Plan, field: &StoredField) -> Planned<Value> {
        let fields = &field.numbers;
        let mut typed = |value_type, kind| {
            Ok(Value::ordered(plan.read(TableColumn::Value(fields.clone(), value_type)), kind))
        };
        if self.are_integers(fields)? {
            return typed(ValueType::Int, Kind::Int);
        }
        let known = self.known_fields()?;
        if fields.iter().all(|field| has_only_numbers(field, known)) {
            return typed(ValueType::Double, Kind::Double);
        }
        // A double would round a large integer.
        let is_exact = has_integers_and_texts(fields, known);
        let reading = if is_exact { Reading::Numbers } else { Reading::Doubles };
        let operand = Expression::Stored(field.clone());
        let scalars = self.number(plan, &operand)?;
        Ok(self.quantities(plan, &operand, scalars, reading))
    }

    /// Whether all values of some fields are integers.
    pub(super) fn are_integers(&self, fields: &[Field]) -> Planned<bool> {
        for field in fields {
            let is_integer = matches!(field, Field::Duration | Field::Severity | Field::Time);
            if !is_integer && !has_only_integers(field, self.known_fields()?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The key that equal values of an expression share, and the value that stands for them if that
    /// is not the key.
    pub(super) fn key(
        &self,
        plan: &mut Plan,
        expression: &Expression,
    ) -> Planned<(Expr, Option<Value>)> {
        if let Expression::Stored(field) = expression
            && field.groups_as_text()
        {
            let values = plan.read(field.values.clone());
            return Ok(match &field.values {
                TableColumn::Id(ids) => (
                    plan.read(TableColumn::Identity(ids.clone())),
                    Some(Value::of(values, Kind::Text)),
                ),
                _ => (values, None),
            });
        }
        let value = self.value(plan, &as_spelled(expression))?;
        if value.is_ordered && !plan.has_records() {
            return Ok((value.expr, None));
        }
        let expr = plan.extend(value.expr);
        Ok((plan.extend(Operation::Identity.of(vec![expr.clone()])), Some(Value { expr, ..value })))
    }

    /// A column in the order of a value.
    pub(super) fn sort_key(&self, plan: &mut Plan, expression: &Expression) -> Planned<Expr> {
        let value = match expression {
            Expression::Stored(field) if field.is_duration() => self.stored_numbers(plan, field)?,
            other => self.value(plan, other)?,
        };
        Ok(plan.extend(if value.is_ordered {
            value.expr
        } else {
            Operation::SortKey.of(vec![value.expr])
        }))
    }

    fn total(&self, plan: &mut Plan, expression: &Expression) -> Planned<Value> {
        if let Input::Planned(table) = &plan.input {
            let table = self.computed(LogicalPlanBuilder::new(table.clone()), plan.is_local)?;
            (plan.input, plan.is_local) = (Input::Computed(table), true);
        }
        let value = self.number(plan, expression)?;
        let value = self.quantities(plan, expression, value, Reading::Numbers);
        let column = plan.extend(value.expr);
        let sum = FoldFunction::of(AggregateFunction::Sum).call(vec![column]);
        let summed = plan.build(self.inputs.source)?.aggregate(Vec::<Expr>::new(), [sum])?;
        let rows = self.collect(summed, plan.is_local)?;
        let batch = rows.batches().iter().find(|batch| batch.num_rows() > 0);
        let total = batch.map(|batch| Values::of(batch.column(0)).get(0)).unwrap_or_default();
        Ok(Value::of(literal(&total), value.kind))
    }

    /// A condition as booleans that are never null.
    pub(super) fn condition(&self, plan: &mut Plan, condition: &Condition) -> Planned<Expr> {
        let mut each = |conditions: &[Condition]| -> Planned<Vec<Expr>> {
            conditions.iter().map(|inner| self.condition(plan, inner)).collect()
        };
        Ok(match condition {
            Condition::And(all) => balanced(each(all)?, Expr::and).unwrap_or(lit(true)),
            Condition::Or(any) => balanced(each(any)?, Expr::or).unwrap_or(lit(false)),
            Condition::Not(inner) => !self.condition(plan, inner)?,
            Condition::Stored(predicate) if plan.has_records() => {
                let predicate = self.prepared(predicate);
                plan.read(TableColumn::Matches(ColumnPredicate(Arc::new(predicate))))
            }
            Condition::Stored(predicate) => lit(predicate.matches_value(&Scalar::Null)),
            Condition::Test(value, test) => {
                let values = vec![self.value(plan, value)?.expr];
                self.checked(plan, Operation::Test(test.clone()), [value], values)
            }
            Condition::TestParsed(operand, tests) => {
                let [of_value, of_record] = tests.as_ref().clone();
                let value = self.value(plan, operand)?.expr;
                let value = plan.extend(value);
                let passes =
                    self.checked(plan, Operation::Test(of_value), [operand], vec![value.clone()]);
                let matches = self.condition(plan, &Condition::Stored(of_record))?;
                value.clone().is_not_null().and(passes).or(value.is_null().and(matches))
            }
            Condition::Compare(left, comparison, right) => {
                let values = vec![self.value(plan, left)?.expr, self.value(plan, right)?.expr];
                self.checked(plan, Operation::Compare(*comparison), [left, right], values)
            }
            Condition::Holds(value) => Operation::Holds.of(vec![self.value(plan, value)?.expr]),
        })
    }

    /// A predicate as it would run before the first `|`.
    pub(super) fn prepared(&self, predicate: &Predicate) -> Predicate {
        let mut predicate = predicate.clone();
        self.inputs.journeys.prepare(&mut predicate);
        predicate
    }
}

/// The values of a stored field, each with its own type.
fn stored(plan: &mut Plan, field: &StoredField) -> Value {
    if field.is_time() {
        return Value::ordered(plan.record_time(), Kind::Time);
    }
    if field.is_duration() {
        let nanos = plan.read(TableColumn::Value(field.numbers.clone(), ValueType::Int));
        return Value::of(Operation::AsDuration.of(vec![nanos]), Kind::Duration);
    }
    let column = match &field.values {
        // These are texts. A level would be its number as a scalar.
        TableColumn::Text(Facet::First(fields))
            if !matches!(
                fields.as_slice(),
                [Field::Severity, ..]
                    | [_, Field::Severity]
                    | [Field::Service | Field::Body | Field::Message]
            ) =>
        {
            TableColumn::Scalar(fields.clone())
        }
        other => other.clone(),
    };
    Value::of(plan.read(column), Kind::Text)
}

/// An expression in which a parsed number is its text if that has more digits. So `1.10` and `1.1`
/// are two groups.
fn as_spelled(expression: &Expression) -> Expression {
    match expression {
        Expression::Call(Function::Coalesce, values) => {
            Expression::Call(Function::Coalesce, values.iter().map(as_spelled).collect())
        }
        Expression::Call(Function::Member(name), fields) => {
            let text = Function::Member(format!("{SPELLING}{name}"));
            let both = vec![Expression::Call(text, fields.clone()), expression.clone()];
            Expression::Call(Function::Coalesce, both)
        }
        other => other.clone(),
    }
}

fn has_only_numbers(field: &Field, known: &FieldCounts) -> bool {
    !known.more && kinds_of(field, known).is_some_and(|kinds| kinds.into_iter().all(is_number))
}

fn has_only_integers(field: &Field, known: &FieldCounts) -> bool {
    !known.more
        && kinds_of(field, known).is_some_and(|kinds| {
            !kinds.is_empty() && kinds.iter().all(|kind| *kind == ValueKind::Int)
        })
}

fn has_integers_and_texts(fields: &[Field], known: &FieldCounts) -> bool {
    let kinds: Vec<ValueKind> =
        fields.iter().filter_map(|field| kinds_of(field, known)).flatten().collect();
    kinds.contains(&ValueKind::Int) && kinds.contains(&ValueKind::String)
}

/// The types of the values of an attribute, without null; none if they are not listed.
fn kinds_of(field: &Field, known: &FieldCounts) -> Option<Vec<ValueKind>> {
    let (keys, places) = match field {
        Field::Attribute(keys) => (keys, vec![&known.attributes]),
        Field::Resource(keys) => (keys, vec![&known.resource]),
        Field::Any(keys) => (keys, vec![&known.attributes, &known.resource]),
        Field::Anywhere(keys) if !known.may_hold_within(Within::Members, keys, false) => (
            keys,
            vec![&known.attributes, &known.resource, &known.scope, &known.events, &known.links],
        ),
        _ => return None,
    };
    let kinds = places.into_iter().flat_map(|place| kinds(keys, place));
    Some(kinds.filter(|kind| *kind != ValueKind::Empty).collect())
}

pub(super) fn kind_of_call(function: &Function, last_argument: Option<Kind>) -> Kind {
    use Function::*;
    match function {
        Coalesce => last_argument.unwrap_or(Kind::Text),
        Concat | Lower | Upper | UrlDecode | Replace(_) | Subnet | ErrorGroup | Member(_) => {
            Kind::Text
        }
        MemberNamed | Type | Labels | StreamLabels | Fail | ValuesWithin(_) | FirstWithin(..) => {
            Kind::Text
        }
        TemplateCall => Kind::Text,
        Duration => Kind::Duration,
        Length | Bytes => Kind::Int,
        _ => Kind::Double,
    }
}

pub(super) fn kind_of(value: &Scalar<'_>) -> Kind {
    match value {
        Scalar::Number(_) => Kind::Double,
        Scalar::Duration(_) => Kind::Duration,
        _ => Kind::Text,
    }
}

/// Joins expressions as a tree of little depth, because DataFusion walks it recursively.
fn balanced(mut parts: Vec<Expr>, join: fn(Expr, Expr) -> Expr) -> Option<Expr> {
    if parts.len() < 2 {
        return parts.pop();
    }
    let second = parts.split_off(parts.len() / 2);
    Some(join(balanced(parts, join)?, balanced(second, join)?))
}
