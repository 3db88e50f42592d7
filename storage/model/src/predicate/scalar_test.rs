//! Tests a value that a step of a query has computed, as a stored one is tested.

use super::evaluate::{body_holds, severity_number_holds};
use super::value_test::value_holds;
use super::{Comparison, Field, FieldTest, Predicate};
use crate::{ColumnValue, Number, Scalar, Severity, ValueKind};

impl Predicate {
    /// Whether a record would match whose only content is this value, in every field.
    pub fn matches_value(&self, value: &Scalar<'_>) -> bool {
        match self {
            Predicate::All => true,
            Predicate::And(all) => all.iter().all(|inner| inner.matches_value(value)),
            Predicate::Or(any) => any.iter().any(|inner| inner.matches_value(value)),
            Predicate::Not(inner) => !inner.matches_value(value),
            Predicate::Text(test) => holds(&Field::Body, &FieldTest::Text(test.clone()), value),
            Predicate::Field { field, test } => holds(field, test, value),
            _ => false,
        }
    }
}

fn holds(field: &Field, test: &FieldTest, value: &Scalar<'_>) -> bool {
    let of_text = |kind, text: &str| value_holds(test, ColumnValue::Text(kind, text));
    match (value, test) {
        (Scalar::Null, _) => false,
        (Scalar::Time(nanos), FieldTest::Compare(comparison, literal)) => literal
            .time
            .is_some_and(|wanted| comparison.matches(nanos.cmp(&wanted.saturating_i64()))),
        // A number without a unit counts nanoseconds, as in the JSON of a duration.
        (Scalar::Duration(nanos), FieldTest::Compare(comparison, literal)) => literal
            .duration_ns
            .or(literal.number)
            .is_some_and(|wanted| comparison.matches(nanos.order(Number::Double(wanted)))),
        (Scalar::Bool(truth), _) => value_holds(test, ColumnValue::Bool(*truth)),
        (Scalar::Number(Number::Int(number)), _) => value_holds(test, ColumnValue::Int(*number)),
        (Scalar::Number(number), _) => value_holds(test, ColumnValue::Double(number.as_f64())),
        (Scalar::Json(json), _) if json.starts_with('[') => of_text(ValueKind::Array, json),
        (Scalar::Json(json), _) => of_text(ValueKind::Map, json),
        (Scalar::Text(text), FieldTest::Compare(Comparison::Equal, _)) if *field == Field::Body => {
            body_holds(test, text)
        }
        (Scalar::Text(text), _) if *field == Field::Severity => Severity::from_name(text)
            .and_then(|level| severity_number_holds(test, level))
            .unwrap_or_else(|| of_text(ValueKind::String, text)),
        _ => value.text().is_some_and(|text| of_text(ValueKind::String, &text)),
    }
}
