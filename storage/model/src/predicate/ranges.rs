//! Evaluates a condition on what is known of many rows: their service, their signal, or the range
//! of their numbers.

use std::cmp::Ordering;

use super::evaluate::word_holds;
use super::{Comparison, Field, FieldTest, Predicate, ValueTest};
use crate::{ColumnValue, Signal, column};

/// From here on, a double stands for several integers.
const EXACT_INTEGERS_END: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;
/// Levels and statuses are tested one by one, if a range has at most this many.
const CODES_MAX: f64 = 32.0;

/// Which numbers of a range match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RangeMatch {
    /// No row matches.
    None,
    /// Each row must be tested.
    Unknown,
    /// Every row matches.
    All,
}

/// A condition on one column of numbers.
pub struct NumberFilter<'p> {
    /// The name of the column.
    pub column: String,
    test: NumberTest<'p>,
}

enum NumberTest<'p> {
    Compare(Comparison, f64),
    Code(Box<ValueTest<'p>>),
}

impl NumberFilter<'_> {
    /// Makes the filter of a condition, if the condition is of this kind.
    pub fn of(condition: &Predicate) -> Option<NumberFilter<'_>> {
        let Predicate::Field { field, test } = condition else { return None };
        let FieldTest::Compare(comparison, literal) = test else { return None };
        let compare = |number| NumberTest::Compare(*comparison, number);
        let (column, test) = match field {
            Field::Duration => (column::DURATION.to_owned(), compare(literal.duration_ns?)),
            Field::Attribute(_) => (condition.as_column_filter()?.0, compare(literal.number?)),
            Field::Severity | Field::Status => {
                let (column, test) = condition.as_column_filter()?;
                (column, NumberTest::Code(test))
            }
            _ => return None,
        };
        Some(NumberFilter { column, test })
    }

    /// The result for the numbers from `min` to `max`.
    pub fn between(&self, min: f64, max: f64) -> RangeMatch {
        match &self.test {
            NumberTest::Compare(comparison, wanted) => {
                let (Some(low), Some(high)) = (min.partial_cmp(wanted), max.partial_cmp(wanted))
                else {
                    return RangeMatch::Unknown;
                };
                // Durations tell -0 from 0.
                let is_exact = wanted.is_sign_positive() && *wanted < EXACT_INTEGERS_END;
                let is_within = (min..=max).contains(wanted);
                if is_within && !is_exact {
                    return RangeMatch::Unknown;
                }
                let orders = [low, high].into_iter().chain(is_within.then_some(Ordering::Equal));
                share(orders.map(|order| comparison.matches(order)))
            }
            NumberTest::Code(test) if max - min <= CODES_MAX => {
                share((min as i64..=max as i64).map(|code| test(ColumnValue::Int(code))))
            }
            NumberTest::Code(_) => RangeMatch::Unknown,
        }
    }
}

fn share(results: impl Iterator<Item = bool>) -> RangeMatch {
    match results.fold((false, true), |(any, all), matches| (any || matches, all && matches)) {
        (false, _) => RangeMatch::None,
        (true, false) => RangeMatch::Unknown,
        (true, true) => RangeMatch::All,
    }
}

impl Predicate {
    /// The result for the records of a service; none if it also depends on something else.
    pub fn matches_service(&self, service: &str) -> Option<bool> {
        match self {
            Predicate::Field { field: Field::Service, test } => Some(word_holds(test, service)),
            Predicate::Not(inner) => inner.matches_service(service).map(|matches| !matches),
            Predicate::Or(any) => {
                any.iter().try_fold(false, |any, inner| Some(inner.matches_service(service)? | any))
            }
            _ => None,
        }
    }

    /// Whether it needs a field that records of the signal do not have.
    pub fn excludes_signal(&self, signal: Signal) -> bool {
        match self {
            Predicate::Signal(wanted) => *wanted != signal,
            Predicate::Field { field: Field::Severity, .. } => signal == Signal::Spans,
            Predicate::Field { field: Field::Status, .. } => signal == Signal::Logs,
            Predicate::And(all) => all.iter().any(|inner| inner.excludes_signal(signal)),
            _ => false,
        }
    }
}
