//! Passes the unit in the name of a field on to the columns that steps make of it. So `m>1s` works
//! after `max(elapsed_ms) as m`.

use needle_model::predicate::{FieldTest, Predicate};

use super::expression::StepParser;
use crate::fields::unit_of_key_ns;
use crate::tree::{AggregateCall, AggregateFunction, ColumnId, Condition, Expression, Function};

impl StepParser<'_> {
    /// A new column whose numbers may have a unit, in nanoseconds.
    pub(super) fn column_with_unit(&mut self, unit_ns: Option<f64>) -> ColumnId {
        let column = self.new_column();
        self.units.extend(unit_ns.map(|unit_ns| (column, unit_ns)));
        column
    }

    /// The unit of the numbers of a value, in nanoseconds.
    pub(super) fn unit_of(&self, value: &Expression) -> Option<f64> {
        use Function::{Abs, Add, Coalesce, Floor, Member, Round, Subtract};
        match value {
            Expression::Stored(field) => unit_of_key_ns(&field.name),
            Expression::Column(column) => self.units.get(column).copied(),
            Expression::Call(Member(name), _) => unit_of_key_ns(name),
            Expression::Call(Abs | Add | Coalesce | Floor | Round | Subtract, values) => {
                let mut units = values.iter().filter_map(|value| self.unit_of(value));
                units.next().filter(|first| units.all(|unit| unit == *first))
            }
            Expression::Related(related) => self.unit_of_call(related.call.as_ref()?),
            _ => None,
        }
    }

    /// The unit of the result of a function over rows, in nanoseconds.
    pub(super) fn unit_of_call(&self, call: &AggregateCall) -> Option<f64> {
        let counts =
            matches!(call.function, AggregateFunction::Count | AggregateFunction::Distinct);
        self.unit_of(call.argument.as_ref().filter(|_| !counts)?)
    }

    /// Gives the durations in the test of a value their numbers in the unit of that value.
    pub(super) fn convert_to_unit(&self, condition: &mut Condition) {
        if let Condition::Test(value, test) = condition
            && let Some(unit_ns) = self.unit_of(value)
        {
            convert(test, unit_ns);
        }
    }
}

fn convert(test: &mut Predicate, unit_ns: f64) {
    match test {
        Predicate::And(all) | Predicate::Or(all) => {
            all.iter_mut().for_each(|it| convert(it, unit_ns));
        }
        Predicate::Not(inner) => convert(inner, unit_ns),
        Predicate::Field { test: FieldTest::Compare(_, literal), .. } => {
            literal.number = literal.number.or(literal.duration_ns.map(|nanos| nanos / unit_ns));
        }
        _ => {}
    }
}
