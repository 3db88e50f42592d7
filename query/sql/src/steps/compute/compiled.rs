//! Computes an [`Operation`], for a batch of rows at a time.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{
    ArrayRef, AsArray as _, BinaryViewArray, BinaryViewBuilder, BooleanArray, Float64Array,
    Int64Builder, ListArray, ListBuilder, StringViewBuilder, TimestampNanosecondArray,
    TimestampNanosecondBuilder,
};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{DataType, Decimal128Type, Field, Int64Type, TimeUnit};
use datafusion::common::{DataFusionError, Result, ScalarValue};
use memchr::memmem::Finder;
use needle_language::label_parser::LabelWriter;
use needle_storage::model::{Number, Scalar, ScalarBuilder, Unit};

use super::arguments::{Argument, Arguments, MadeBytes};
use super::arithmetic::{holds, identity, order, quantity_with_unit, sort_key};
use super::calendar::Calendar;
use super::functions::{self, LazyRegex, stream_labels};
use super::operation::{Operation, Reading};
use super::text_format::{FieldWriter, members};
use super::{by_columns, labels, text_functions};
use crate::limits::COMPUTED_BYTES_MAX;
use crate::skipped::{ON_OTHER_NODE, SkipCounter, SkipCounts};
use crate::steps::tree::{Function, LabelFormat, TextFormat};

/// The decimal type that holds each integer.
const WIDE_INTEGER: DataType = DataType::Decimal128(20, 0);

/// An operation with its regular expression.
#[derive(Debug)]
pub(crate) struct Compiled {
    operation: Operation,
    regex: LazyRegex,
}

impl Compiled {
    pub(super) fn of(operation: Operation) -> Compiled {
        Compiled { operation, regex: LazyRegex::default() }
    }

    pub(super) fn return_type(&self) -> DataType {
        let time = DataType::Timestamp(TimeUnit::Nanosecond, Some("UTC".into()));
        match &self.operation {
            Operation::Counted(inner, _) => Compiled::of((**inner).clone()).return_type(),
            Operation::Quantity(Reading::Doubles) => DataType::Float64,
            Operation::Test(_) | Operation::Compare(_) | Operation::Holds => DataType::Boolean,
            Operation::Identity => DataType::Utf8View,
            Operation::Widen => WIDE_INTEGER,
            Operation::Members => DataType::new_list(DataType::BinaryView, true),
            Operation::Places => DataType::new_list(DataType::Int64, true),
            Operation::Bucket(..) => time,
            Operation::BucketsBetween(_) => DataType::new_list(time, true),
            _ => DataType::BinaryView,
        }
    }
}

impl Operation {
    /// Whether its result may have a copy of an argument, and [`MadeBytes`] does not count that.
    fn copies(&self) -> bool {
        use Function::{Coalesce, FirstWithin, Lower, MemberNamed, Upper, UrlDecode};
        matches!(
            self,
            Operation::Identity
                | Operation::SortKey
                | Operation::Members
                | Operation::If
                | Operation::Call(
                    Coalesce
                        | Lower
                        | Upper
                        | UrlDecode
                        | MemberNamed
                        | FirstWithin(..)
                        | Function::Member(_)
                )
        )
    }
}

impl Compiled {
    pub(super) fn apply(&self, arguments: &Arguments<'_>, rows: usize) -> Result<ArrayRef> {
        let result = by_columns::apply(&self.operation, arguments, rows);
        result.map_or_else(|| self.by_rows(arguments, 0..rows), Ok)
    }

    /// Computes it for values of any types.
    pub(super) fn by_rows(
        &self,
        arguments: &Arguments<'_>,
        rows: std::ops::Range<usize>,
    ) -> Result<ArrayRef> {
        if self.operation.copies() {
            arguments.reserve(arguments.bytes(rows.clone()))?;
        }
        let first = |row| arguments.get(0, row);
        let truths = |test: &dyn Fn(usize) -> bool| -> ArrayRef {
            Arc::new(BooleanArray::from(rows.clone().map(test).collect::<Vec<_>>()))
        };
        Ok(match &self.operation {
            Operation::Test(test) => truths(&|row| test.matches_value(&first(row))),
            Operation::Compare(wanted) => truths(&|row| {
                order(&first(row), *wanted, &arguments.get(1, row))
                    .is_some_and(|it| wanted.matches(it))
            }),
            Operation::Counted(inner, counter) => {
                counted(inner, counter.as_ref(), arguments, rows.len())?
            }
            Operation::Quantity(Reading::Numbers) if arguments.columns[0].are_scalars() => {
                let Argument { array, is_constant, .. } = arguments.columns[0];
                let constant =
                    || ScalarValue::try_from_array(array, 0)?.to_array_of_size(rows.len());
                if is_constant { constant()? } else { array.clone() }
            }
            Operation::Quantity(Reading::Doubles) => {
                let numbers = rows.map(|row| first(row).number().map(Number::as_f64));
                Arc::new(numbers.collect::<Float64Array>())
            }
            Operation::Widen => {
                let integers = arguments.columns[0].array.as_primitive::<Int64Type>();
                let wide = integers.unary::<_, Decimal128Type>(i128::from);
                Arc::new(wide.with_data_type(WIDE_INTEGER))
            }
            Operation::Holds => truths(&|row| holds(&first(row))),
            Operation::Identity => {
                let mut texts = StringViewBuilder::with_capacity(rows.len());
                rows.for_each(|row| texts.append_option(identity(&first(row))));
                Arc::new(texts.finish())
            }
            Operation::SortKey => {
                Arc::new(rows.map(|row| sort_key(&first(row))).collect::<BinaryViewArray>())
            }
            Operation::Parse(format) => self.parse(format, arguments, rows)?,
            Operation::Call(Function::StreamLabels) => stream_labels(arguments, rows)?,
            Operation::Members => member_lists(arguments, rows)?,
            Operation::Places => places(arguments.columns[0].array),
            Operation::Bucket(calendar, shift_ns) => {
                let times = rows.map(|row| Some(arguments.time(0, row)?.saturating_add(*shift_ns)));
                buckets(calendar, times)
            }
            Operation::BucketsBetween(windows) => {
                let mut lists =
                    ListBuilder::new(TimestampNanosecondBuilder::new().with_timezone("UTC"));
                for row in rows {
                    let bounds = arguments.time(0, row).zip(arguments.time(1, row));
                    let starts =
                        bounds.into_iter().flat_map(|(first, until)| windows.starts(first, until));
                    lists.append_value(starts.map(Some));
                }
                Arc::new(lists.finish())
            }
            operation => {
                let mut values = ScalarBuilder::default();
                let mut made = MadeBytes::new(arguments);
                for row in rows {
                    values.append(
                        &self.scalar(operation, arguments, row, &mut made)?.unwrap_or_default(),
                    );
                }
                values.finish()
            }
        })
    }

    fn scalar<'a>(
        &'a self,
        operation: &'a Operation,
        arguments: &'a Arguments<'a>,
        row: usize,
        made: &mut MadeBytes<'_>,
    ) -> Result<Option<Scalar<'a>>> {
        let first = || arguments.get(0, row);
        Ok(match operation {
            Operation::Call(function) => {
                return functions::call(function, &self.regex, arguments, row, made);
            }
            Operation::If => Some(arguments.get(if holds(&first()) { 1 } else { 2 }, row)),
            Operation::AsDuration => first().number().map(|nanos| Unit::Duration.of(nanos)),
            Operation::Quantity(Reading::Numbers) => Some(first()),
            Operation::Quantity(reading) => {
                let wanted =
                    if matches!(reading, Reading::Times) { Unit::Time } else { Unit::Duration };
                let read = quantity_with_unit(&first()).filter(|(unit, _)| *unit == wanted);
                read.map(|(unit, number)| unit.of(number))
            }
            Operation::SampleWeight => {
                let weight = first().text().and_then(|state| text_functions::sample_weight(&state));
                Some(Scalar::Number(weight.unwrap_or(Number::Int(1))))
            }
            Operation::Rate(windows) => {
                let seconds = match arguments.columns.len() {
                    1 => Some(windows.shown.end.saturating_sub(windows.shown.start) as f64 / 1e9),
                    _ => arguments.time(1, row).map(|start| windows.seconds(start)),
                };
                let rate = |(count, seconds): (Number, f64)| {
                    if seconds > 0.0 { count.as_f64() / seconds } else { 0.0 }
                };
                first().number().zip(seconds).map(rate).map(Scalar::double)
            }
            Operation::Lookup(values) => {
                let known = match first() {
                    Scalar::Number(Number::Int(record_id)) => values.by_record.get(&record_id),
                    Scalar::Text(key) => values.by_key.get(key.as_ref()),
                    _ => None,
                };
                let value = known.unwrap_or(&values.default);
                if let Scalar::Text(text) | Scalar::Json(text) = value {
                    made.add(text.len())?;
                }
                Some(value.clone())
            }
            _ => None,
        })
    }

    fn parse(
        &self,
        format: &TextFormat,
        arguments: &Arguments<'_>,
        all: std::ops::Range<usize>,
    ) -> Result<ArrayRef> {
        let mut rows = BinaryViewBuilder::new();
        let mut made = MadeBytes::new(arguments);
        let mut streams: HashMap<String, labels::Labels, ahash::RandomState> = HashMap::default();
        let mut fields = FieldWriter::new(COMPUTED_BYTES_MAX);
        let texts = if let TextFormat::Pattern(texts, _) = format { &texts[..] } else { &[] };
        let finders = Vec::from_iter(texts.iter().map(Finder::new));
        for row in all {
            fields.clear();
            match (format, arguments.get(0, row).text()) {
                (TextFormat::Labels(parser), line) => {
                    let (resource, level) = (arguments.get(1, row), arguments.get(2, row));
                    let resource = resource.text().unwrap_or_default();
                    if !streams.contains_key(&*resource) {
                        let labels = labels::stream_labels("", &labels::members(&resource));
                        streams.insert(resource.to_string(), labels);
                    }
                    let regex = match &parser.format {
                        LabelFormat::Regex(pattern, _) => Some(self.regex.get(pattern)?),
                        _ => None,
                    };
                    let stream = &streams[&*resource];
                    let take = |name: &str, suffix: &str, value: &str| {
                        let field = [parser.name.as_str(), ".", name, suffix];
                        fields.add_joined(&field, &Scalar::Text(value.into()));
                    };
                    let mut writer = LabelWriter { parser, stream, take };
                    writer.read(&line.unwrap_or_default(), level.text().as_deref(), regex);
                }
                (_, None) => {}
                (TextFormat::Json, Some(text)) => fields.json(&text),
                (TextFormat::Logfmt, Some(text)) => fields.logfmt(&text),
                (TextFormat::Pattern(_, names), Some(text)) => {
                    fields.between(&finders, names, &text);
                }
                (TextFormat::Regex(pattern, names), Some(text)) => {
                    fields.groups(self.regex.get(pattern)?, names, &text);
                }
            }
            made.add(fields.bytes.len())?;
            rows.append_value(&fields.bytes);
        }
        Ok(Arc::new(rows.finish()))
    }
}

/// Applies an operation to all but the last argument, and counts the values that it skips.
fn counted(
    operation: &Operation,
    counter: Option<&SkipCounter>,
    arguments: &Arguments<'_>,
    rows: usize,
) -> Result<ArrayRef> {
    let last = arguments.columns.len() - 1;
    let columns = arguments.columns[..last].to_vec();
    let operands = Arguments { columns, memory: arguments.memory.clone() };
    let guard = &arguments.columns[last];
    let counts_row = guard.array.as_boolean();
    let is_wanted = |row| counts_row.value(guard.index(row));
    if let Some(result) = by_columns::apply(operation, &operands, rows) {
        let has_row = (0..rows).any(|row| operands.are_valid(row) && is_wanted(row));
        counter.inspect(|counter| counter.lock().has_counted |= has_row);
        return Ok(result);
    }
    let result = Compiled::of(operation.clone()).by_rows(&operands, 0..rows)?;
    let count = |counts: &mut SkipCounts| {
        operation.count_skips(&operands, &result, is_wanted, counts);
        counts.skipped.is_empty()
    };
    match counter {
        Some(counter) => _ = count(&mut counter.lock()),
        None if count(&mut SkipCounts::default()) => {}
        None => return Err(DataFusionError::Execution(ON_OTHER_NODE.to_owned())),
    }
    Ok(result)
}

fn member_lists(arguments: &Arguments<'_>, rows: std::ops::Range<usize>) -> Result<ArrayRef> {
    /// Each member becomes a row, with a view of 16 bytes in each of about four columns.
    const ROW_BYTES: usize = 64;
    let mut all = ScalarBuilder::default();
    let mut lengths = Vec::new();
    let mut made = MadeBytes::new(arguments);
    for row in rows {
        let members = members(arguments.get(0, row));
        made.add(members.len() * ROW_BYTES)?;
        members.iter().for_each(|member| all.append(member));
        lengths.push(members.len());
    }
    let item = Arc::new(Field::new_list_field(DataType::BinaryView, true));
    Ok(Arc::new(ListArray::new(item, OffsetBuffer::from_lengths(lengths), all.finish(), None)))
}

fn places(lists: &ArrayRef) -> ArrayRef {
    let mut places = ListBuilder::new(Int64Builder::new());
    for length in lists.as_list::<i32>().offsets().lengths() {
        places.append_value((0..).take(length).map(Some));
    }
    Arc::new(places.finish())
}

fn buckets(calendar: &Calendar, times: impl Iterator<Item = Option<i64>>) -> ArrayRef {
    // Most rows are in the bucket of the row before them. A division is slow, and so is a zone.
    let mut last = 0..0;
    let offset_ns = calendar.fixed_offset_ns();
    let bucket_of = |time: i64| match offset_ns {
        Some(offset_ns) => {
            let within_ns = time.saturating_add(offset_ns).rem_euclid(calendar.width_ns);
            time.saturating_sub(within_ns)..time.saturating_add(calendar.width_ns - within_ns)
        }
        None => {
            let start = calendar.start_of(time);
            start..calendar.end_of(start)
        }
    };
    let mut start_of = |time: i64| {
        if !last.contains(&time) {
            last = bucket_of(time);
        }
        last.start
    };
    let starts: TimestampNanosecondArray = times.map(|time| time.map(&mut start_of)).collect();
    Arc::new(starts.with_timezone("UTC"))
}
