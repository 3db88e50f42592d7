//! Computes an operation on whole columns, if each argument has one type in a batch. The result is
//! that of the general path, which goes row by row, and no value is skipped.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray as _, BinaryViewArray, BooleanArray, Int64Array};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use arrow::compute::kernels::numeric;
use arrow::compute::nullif;
use needle_storage::model::{NumberColumn, Numbers, Scalar, Unit, text_lengths, text_scalars};
use needle_storage::predicate::Comparison;

use super::arguments::Arguments;
use super::arithmetic::{number_key, unit_of};
use super::operation::{Operation, Reading};
use crate::steps::tree::Function;

/// The result for all rows; none if it has to be computed row by row.
pub(super) fn apply(
    operation: &Operation,
    arguments: &Arguments<'_>,
    rows: usize,
) -> Option<ArrayRef> {
    use Function::{Add, Coalesce, Divide, Length, Lower, Multiply, Remainder, Subtract, Upper};
    let numbers = |argument| arguments.numbers(argument, rows);
    let plain = || numbers(0).filter(|column| column.unit == Unit::None);
    let truths = |truths| -> ArrayRef { Arc::new(BooleanArray::new(truths, None)) };
    Some(match operation {
        Operation::Call(operator @ (Add | Subtract | Multiply | Divide | Remainder)) => {
            calculate(operator, &numbers(0)?, &numbers(1)?)?.scalars()
        }
        Operation::Call(Coalesce) => coalesce(arguments)?,
        Operation::Call(Length) => with_unit(Unit::None, lengths(arguments)?).scalars(),
        Operation::Call(Lower) => with_case(arguments, str::make_ascii_lowercase)?,
        Operation::Call(Upper) => with_case(arguments, str::make_ascii_uppercase)?,
        Operation::Test(test) => truths(test.matches_numbers(&numbers(0)?)?),
        Operation::Compare(wanted) => truths(compare(&numbers(0)?, *wanted, &numbers(1)?)?),
        Operation::Quantity(Reading::Numbers) => numbers(0)?.scalars(),
        Operation::Quantity(Reading::Doubles) => Arc::new(plain()?.numbers.doubles()),
        Operation::AsDuration => with_unit(Unit::Duration, plain()?.numbers).scalars(),
        Operation::SortKey => sort_keys(&numbers(0)?.numbers),
        _ => return None,
    })
}

/// None also for an overflow, and for the remainder of an integer by 0.
fn calculate(
    operator: &Function,
    left: &NumberColumn,
    right: &NumberColumn,
) -> Option<NumberColumn> {
    let unit = unit_of(operator, left.unit, right.unit)?;
    let kernel = match operator {
        Function::Add => numeric::add,
        Function::Subtract => numeric::sub,
        Function::Multiply => numeric::mul,
        Function::Divide => numeric::div,
        _ => numeric::rem,
    };
    let numbers = match (&left.numbers, &right.numbers) {
        (Numbers::Ints(left), Numbers::Ints(right)) if *operator != Function::Divide => {
            Numbers::Ints(kernel(left, right).ok()?.as_primitive().clone())
        }
        _ if unit == Unit::Time => return None,
        (left, right) => {
            let result = kernel(&left.doubles(), &right.doubles()).ok()?;
            Numbers::Doubles(result.as_primitive().clone())
        }
    };
    Some(with_unit(unit, numbers))
}

/// [`Unit::of`] for each row: only finite numbers have a value.
fn with_unit(unit: Unit, numbers: Numbers) -> NumberColumn {
    let numbers = match numbers {
        Numbers::Doubles(doubles) if doubles.values().iter().any(|it| !it.is_finite()) => {
            Numbers::Doubles(doubles.unary_opt(|it| it.is_finite().then_some(it)))
        }
        numbers => numbers,
    };
    NumberColumn { unit, numbers }
}

/// Whether the numbers of each row are in an order; none if their units have none.
fn compare(left: &NumberColumn, wanted: Comparison, right: &NumberColumn) -> Option<BooleanBuffer> {
    if left.unit != right.unit && left.unit.max(right.unit) != Unit::Duration {
        return None;
    }
    let (left, right) = (&left.numbers, &right.numbers);
    let holds = |row| wanted.matches(left.get(row).order(right.get(row)));
    let truths = BooleanBuffer::collect_bool(left.array().len(), holds);
    Some(match NullBuffer::union(left.nulls(), right.nulls()) {
        Some(nulls) => &truths & nulls.inner(),
        None => truths,
    })
}

/// The one argument that has the values of all rows.
fn coalesce(arguments: &Arguments<'_>) -> Option<ArrayRef> {
    let mut filled = arguments.columns.iter().filter(|it| it.array.null_count() < it.array.len());
    let first = filled.next()?;
    let has_all = first.array.null_count() == 0 || filled.next().is_none();
    (has_all && !first.is_constant && first.are_scalars()).then(|| first.array.clone())
}

/// The bytes of each value, if all are texts.
fn lengths(arguments: &Arguments<'_>) -> Option<Numbers> {
    let texts = arguments.columns.first().filter(|it| !it.is_constant)?.array;
    let lengths = match texts.as_string_view_opt() {
        Some(texts) => {
            Int64Array::new(texts.lengths().map(i64::from).collect(), texts.nulls().cloned())
        }
        None => text_lengths(texts.as_binary_view_opt()?)?,
    };
    Some(Numbers::Ints(lengths))
}

/// The values in another case, if all are texts of ASCII.
fn with_case(arguments: &Arguments<'_>, change: fn(&mut str)) -> Option<ArrayRef> {
    let column = arguments.columns.first().filter(|it| !it.is_constant)?;
    let rows = 0..column.array.len();
    arguments.reserve(2 * arguments.bytes(rows.clone())).ok()?;

    let mut all = String::new();
    let mut ends = vec![0];
    for row in rows {
        match column.values.get(row) {
            Scalar::Text(text) => all += &text,
            Scalar::Null => {}
            _ => return None,
        }
        ends.push(all.len());
    }
    if !all.is_ascii() {
        return None;
    }

    change(&mut all);
    let texts = text_scalars(ends.windows(2).map(|ends| &all[ends[0]..ends[1]]));
    let Some(nulls) = column.array.nulls() else { return Some(texts) };
    nullif(&texts, &BooleanArray::new(!nulls.inner(), None)).ok()
}

fn sort_keys(numbers: &Numbers) -> ArrayRef {
    // A view has its length in 32 bits, and then a value of up to 12 bytes (Arrow, "Variable-size
    // Binary View Layout").
    let view = |row| {
        let key = number_key(0, numbers.get(row));
        let mut bytes = [0; size_of::<u128>()];
        bytes[..key.len()].copy_from_slice(&key);
        u128::from_le_bytes(bytes) << u32::BITS | key.len() as u128
    };
    let views = (0..numbers.array().len()).map(view).collect();
    Arc::new(BinaryViewArray::new(views, Vec::new(), numbers.nulls().cloned()))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use needle_storage::model::{Number, ScalarBuilder};
    use needle_storage::predicate::{Field, Predicate};
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::{Config, TestRunner};

    use super::super::arguments::Argument;
    use super::super::column::Values;
    use super::super::compiled::Compiled;
    use super::*;
    use crate::skipped::SkipCounts;

    const ROWS: usize = 3;
    const CASES: u32 = 20_000;
    const COMPARISONS: &[Comparison] = &[
        Comparison::Less,
        Comparison::LessOrEqual,
        Comparison::Equal,
        Comparison::GreaterOrEqual,
        Comparison::Greater,
    ];

    /// An array, and whether it is a constant.
    fn any_argument() -> impl Strategy<Value = (ArrayRef, bool)> {
        let ints = select(&[0, 1, -1, 2, 7, (1 << 53) + 1, i64::MAX, i64::MIN][..]);
        let doubles = select(&[0.0, -0.0, 0.5, 2.0, -7.5, 9e15, 1e308, f64::INFINITY][..]);
        let row = prop::option::weighted(0.8, (ints, doubles));
        let parts = (prop::collection::vec(row, ROWS), 0..11, prop::bool::weighted(0.2));
        parts.prop_map(|(mut rows, form, is_constant)| {
            rows.truncate(if is_constant { 1 } else { ROWS });
            let text =
                |int: i64| if int == 7 { "äÖ" } else { "aB" }.repeat(int.rem_euclid(9) as usize);
            let value = |(int, double): (i64, f64)| match form {
                0 | 1 => Scalar::int(int),
                2 => Scalar::double(double),
                3 => Scalar::Duration(Number::Int(int)),
                4 => Scalar::Duration(Number::Double(double)),
                5 => Scalar::Time(int),
                9 => Scalar::Text(text(int).into()),
                _ if int == 1 => Scalar::Text("1s".into()),
                _ if int > 1 => Scalar::double(double),
                _ => Scalar::int(int),
            };
            let mut scalars = ScalarBuilder::default();
            rows.iter().for_each(|row| scalars.append(&row.map(value).unwrap_or_default()));
            let array: ArrayRef = match form {
                7 => Arc::new(arrow::array::Int64Array::from_iter(
                    rows.iter().map(|row| row.map(|it| it.0)),
                )),
                8 => Arc::new(arrow::array::Float64Array::from_iter(
                    rows.iter().map(|row| row.map(|it| it.1)),
                )),
                10 => Arc::new(arrow::array::StringViewArray::from_iter(
                    rows.iter().map(|row| row.map(|it| text(it.0))),
                )),
                _ => scalars.finish(),
            };
            (array, is_constant)
        })
    }

    /// An operation, and the number of its arguments.
    fn any_operation() -> impl Strategy<Value = (Operation, usize)> {
        use Function::{Add, Coalesce, Divide, Multiply, Remainder, Subtract};
        let literals = ["0", "2", "0.5", "9007199254740992", "9223372036854775808", "2ns", "x"];
        let test = (select(COMPARISONS), select(literals.to_vec())).prop_map(|(order, text)| {
            Predicate::compare(Field::Attribute(Vec::new()), order, text)
        });
        let tests = prop_oneof![
            test.clone(),
            (test.clone(), test.clone()).prop_map(|(a, b)| Predicate::Or(vec![a, b])),
            (test.clone(), test)
                .prop_map(|(a, b)| Predicate::And(vec![a, Predicate::Not(b.into())])),
        ];
        let functions = vec![Add, Subtract, Multiply, Divide, Remainder, Coalesce];
        let of_one = vec![
            Operation::Quantity(Reading::Numbers),
            Operation::Quantity(Reading::Doubles),
            Operation::AsDuration,
            Operation::Call(Function::Length),
            Operation::Call(Function::Lower),
            Operation::Call(Function::Upper),
            Operation::SortKey,
        ];
        prop_oneof![
            select(functions).prop_map(|it| (Operation::Call(it), 2)),
            select(COMPARISONS).prop_map(|it| (Operation::Compare(it), 2)),
            tests.prop_map(|it| (Operation::Test(it), 1)),
            select(of_one).prop_map(|it| (it, 1)),
        ]
    }

    #[test]
    fn columns_give_the_results_of_rows_and_skip_nothing() {
        let compared = Cell::new(0);
        let cases = (any_operation(), any_argument(), any_argument());
        let mut runner = TestRunner::new(Config { cases: CASES, ..Config::default() });
        let result = runner.run(&cases, |((operation, count), first, second)| {
            let columns = [&first, &second].map(|(array, is_one)| Argument::of(array, *is_one));
            let arguments = Arguments { columns: columns[..count].to_vec(), memory: None };
            let Some(result) = apply(&operation, &arguments, ROWS) else { return Ok(()) };
            let expected = Compiled::of(operation.clone()).by_rows(&arguments, 0..ROWS).unwrap();
            prop_assert_eq!(result.to_data(), expected.to_data());
            let mut counts = SkipCounts::default();
            if operation.may_skip() {
                operation.count_skips(&arguments, &expected, |_| true, &mut counts);
            }
            prop_assert!(counts.skipped.is_empty(), "{:?}", Values::of(&expected).get(0));
            compared.set(compared.get() + 1);
            Ok(())
        });
        result.unwrap();
        assert!(compared.get() > CASES / 4, "{} cases ran on columns", compared.get());
    }
}
