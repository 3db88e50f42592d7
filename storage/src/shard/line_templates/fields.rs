//! Writes the fields of a row as a line may have them.

use std::collections::HashMap;
use std::io::Write as _;
use std::ops::Range;

use arrow::array::{
    Array as _, ArrayRef, AsArray as _, BooleanArray, FixedSizeBinaryArray, Float64Array,
    Int64Array, RecordBatch, StringArray,
};
use arrow::datatypes::{DataType, TimestampNanosecondType};

use super::Lines;
use super::json_style::JsonStyle;
use crate::model::{
    ColumnValue, DictionaryView, ORIGINAL_KEY, Signal, ValueKind, attribute_key, column,
};

/// The columns besides those of attributes whose values lines have.
pub(super) const TEXT_COLUMNS: [&str; 4] =
    [column::BODY, column::REQUEST_ID, column::SEVERITY_TEXT, column::SERVICE_NAME];
const ID_COLUMNS: [&str; 2] = [column::TRACE_ID, column::SPAN_ID];
const SECOND_NS: i64 = 1_000_000_000;
pub(super) const DAY_MINUTES: u16 = 24 * 60;
/// The digits of nanoseconds, and the most decimal places of a number.
pub(super) const DIGITS_MAX: u16 = 9;

/// A text that is computed from the fields of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reference {
    /// The value in a column of [`Fields`].
    Column { number: usize, spelling: Spelling },
    /// The value at this place in the row's map of attributes.
    Entry { place: u16, is_escaped: bool },
    /// The original line from this byte on.
    Original(u16),
    /// The time as `HH:MM:SS`, so many minutes ahead of UTC.
    Clock(u16),
    /// The whole seconds of the time since 1970.
    Seconds,
    /// So many digits of the time after its whole seconds.
    Fraction(u16),
}

/// How a value is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Spelling {
    /// As it is; a double with so many decimal places.
    Places(u16),
    /// As JSON has it: a text with escapes, a double with the fewest digits that identify it.
    Json,
}

#[derive(Clone, Copy)]
enum Values<'a> {
    Text(&'a StringArray),
    Dictionary(DictionaryView<'a>),
    Int(&'a Int64Array),
    Double(&'a Float64Array),
    Bool(&'a BooleanArray),
    Hex(&'a FixedSizeBinaryArray),
}

impl<'a> Values<'a> {
    fn of(array: &'a ArrayRef) -> Option<Values<'a>> {
        Some(match array.data_type() {
            DataType::Utf8 => Values::Text(array.as_string()),
            DataType::Dictionary(..) => Values::Dictionary(DictionaryView::new(array)),
            DataType::Int64 => Values::Int(array.as_primitive()),
            DataType::Float64 => Values::Double(array.as_primitive()),
            DataType::Boolean => Values::Bool(array.as_boolean()),
            DataType::FixedSizeBinary(_) => Values::Hex(array.as_fixed_size_binary()),
            _ => return None,
        })
    }
}

/// The map of attributes of a batch.
#[derive(Clone, Copy)]
struct Entries<'a> {
    offsets: &'a [i32],
    keys: &'a StringArray,
    values: &'a StringArray,
    /// A letter for the kind of each entry of a row.
    kinds: Option<DictionaryView<'a>>,
}

impl<'a> Entries<'a> {
    fn of(batch: &'a RecordBatch) -> Option<Entries<'a>> {
        let map = batch.column_by_name(column::ATTRIBUTES)?.as_map_opt()?;
        Some(Entries {
            offsets: map.value_offsets(),
            keys: map.keys().as_string_opt()?,
            values: map.values().as_string_opt()?,
            kinds: batch.column_by_name(column::ATTRIBUTE_TYPES).map(|it| DictionaryView::new(it)),
        })
    }

    fn places(self, row: usize) -> Range<usize> {
        self.offsets[row] as usize..self.offsets[row + 1] as usize
    }

    fn of_row(self, row: usize) -> impl Iterator<Item = (&'a str, ColumnValue<'a>)> {
        let letters = self.kinds.and_then(|kinds| kinds.get(row)).unwrap_or_default().as_bytes();
        self.places(row).enumerate().map(move |(n, at)| {
            let kind = letters.get(n).copied().map_or(ValueKind::String, ValueKind::from_letter);
            let text = if self.values.is_valid(at) { self.values.value(at) } else { "" };
            (self.keys.value(at), ColumnValue::Text(kind, text))
        })
    }
}

/// The columns of a batch that a template can refer to.
pub(super) struct Fields<'a> {
    pub(super) lines: Lines,
    columns: Vec<(&'a str, Values<'a>)>,
    /// The attributes without a column of their own, if templates can refer to them.
    entries: Option<Entries<'a>>,
    /// The places of `columns`, by their names.
    numbers: HashMap<&'a str, usize, ahash::RandomState>,
    services: Option<DictionaryView<'a>>,
    /// The name of the column of original lines and its texts, if templates can refer to them.
    originals: Option<(&'a str, &'a StringArray)>,
    pub(super) time_column: &'static str,
    /// Empty if they were not read.
    times: &'a [i64],
    /// The last text that was not stored as one.
    written: Vec<u8>,
}

impl<'a> Fields<'a> {
    pub(super) fn of(lines: Lines, signal: Signal, batch: &'a RecordBatch) -> Fields<'a> {
        let has_further = lines == Lines::Application;
        let can_be_named = |name: &str| match attribute_key(name) {
            Some(key) => (has_further || key != ORIGINAL_KEY) && !key.contains('}'),
            None => TEXT_COLUMNS.contains(&name) || ID_COLUMNS.contains(&name),
        };
        let named = batch.schema_ref().fields().iter().map(|it| it.name()).zip(batch.columns());
        let is_original = |name: &str| has_further && attribute_key(name) == Some(ORIGINAL_KEY);
        let originals = named.clone().find(|(name, _)| is_original(name));
        let columns = named.clone().filter(|(name, _)| can_be_named(name));
        let columns = columns.filter_map(|(name, array)| Some((name.as_str(), Values::of(array)?)));
        let columns: Vec<_> = columns.collect();
        let times = batch.column_by_name(signal.time_column());
        let times = times.and_then(|times| times.as_primitive_opt::<TimestampNanosecondType>());
        Fields {
            lines,
            numbers: columns.iter().map(|(name, _)| *name).zip(0..).collect(),
            columns,
            entries: Entries::of(batch).filter(|_| has_further),
            services: batch.column_by_name(column::SERVICE_NAME).map(|it| DictionaryView::new(it)),
            originals: originals.and_then(|(name, it)| Some((name.as_str(), it.as_string_opt()?))),
            time_column: signal.time_column(),
            times: times.map_or(&[], |times| times.values()),
            written: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.columns.len()
    }

    pub(super) fn name(&self, number: usize) -> &'a str {
        self.columns[number].0
    }

    pub(super) fn number_of(&self, name: &str) -> Option<usize> {
        self.numbers.get(name).copied()
    }

    pub(super) fn has_doubles(&self, number: usize) -> bool {
        matches!(self.columns[number].1, Values::Double(_))
    }

    pub(super) fn has_times(&self) -> bool {
        !self.times.is_empty()
    }

    /// The name of the column of original lines, if it was read.
    pub(super) fn original_column(&self) -> Option<&'a str> {
        self.originals.map(|(name, _)| name)
    }

    pub(super) fn has_entries(&self) -> bool {
        self.entries.is_some()
    }

    /// The attributes in the map of a row, in the order of their places.
    pub(super) fn entries(
        &self,
        row: usize,
    ) -> impl Iterator<Item = (&'a str, ColumnValue<'a>)> + use<'a> {
        self.entries.into_iter().flat_map(move |entries| entries.of_row(row))
    }

    pub(super) fn service(&self, row: usize) -> Option<&'a str> {
        self.services?.get(row)
    }

    /// The value of a row in a column; none in a column of ids.
    #[inline]
    pub(super) fn value(&self, number: usize, row: usize) -> Option<ColumnValue<'a>> {
        let text = |text| ColumnValue::Text(ValueKind::String, text);
        match self.columns[number].1 {
            Values::Text(all) => all.is_valid(row).then(|| text(all.value(row))),
            Values::Dictionary(all) => all.get(row).map(text),
            Values::Int(all) => all.is_valid(row).then(|| ColumnValue::Int(all.value(row))),
            Values::Double(all) => all.is_valid(row).then(|| ColumnValue::Double(all.value(row))),
            Values::Bool(all) => all.is_valid(row).then(|| ColumnValue::Bool(all.value(row))),
            Values::Hex(_) => None,
        }
    }

    /// The text of a reference; empty if the row has no such value.
    pub(super) fn text(&mut self, reference: Reference, row: usize) -> &[u8] {
        let (written, times) = (&mut self.written, self.times);
        written.clear();
        match reference {
            Reference::Column { number, spelling } => {
                return text_of(self.columns[number].1, row, spelling, written);
            }
            Reference::Entry { place, is_escaped } => {
                let Some(map) = self.entries else { return written };
                let Some(at) = map.places(row).nth(usize::from(place)) else { return written };
                let spelling = if is_escaped { Spelling::Json } else { Spelling::Places(0) };
                return text_of(Values::Text(map.values), at, spelling, written);
            }
            Reference::Original(start) => {
                let line = self.originals.filter(|(_, lines)| lines.is_valid(row));
                let line = line.map_or("", |(_, lines)| lines.value(row));
                return line.as_bytes().get(usize::from(start)..).unwrap_or_default();
            }
            Reference::Clock(ahead) => {
                let seconds = times[row].div_euclid(SECOND_NS) + i64::from(ahead) * 60;
                let of_day = seconds.rem_euclid(i64::from(DAY_MINUTES) * 60) as u32;
                let [h, m, s] = [of_day / 3_600, of_day / 60 % 60, of_day % 60].map(|it| it as u8);
                let digits = |number: u8| [b'0' + number / 10, b'0' + number % 10];
                let ([h1, h2], [m1, m2], [s1, s2]) = (digits(h), digits(m), digits(s));
                written.extend_from_slice(&[h1, h2, b':', m1, m2, b':', s1, s2]);
            }
            Reference::Seconds => write_padded(written, times[row].div_euclid(SECOND_NS), 1),
            Reference::Fraction(digits) => {
                write_padded(written, times[row].rem_euclid(SECOND_NS), DIGITS_MAX);
                written.truncate(usize::from(digits));
            }
        }
        written
    }
}

fn text_of<'t>(
    values: Values<'t>,
    row: usize,
    spelling: Spelling,
    written: &'t mut Vec<u8>,
) -> &'t [u8] {
    match values {
        Values::Text(texts) if texts.is_valid(row) => {
            return spelled(texts.value(row), spelling, written);
        }
        Values::Dictionary(texts) => {
            return spelled(texts.get(row).unwrap_or_default(), spelling, written);
        }
        Values::Bool(truths) if truths.is_valid(row) => {
            return if truths.value(row) { b"true" } else { b"false" };
        }
        Values::Int(numbers) if numbers.is_valid(row) => {
            written.extend_from_slice(itoa::Buffer::new().format(numbers.value(row)).as_bytes());
        }
        Values::Double(numbers) if numbers.is_valid(row) => match spelling {
            Spelling::Places(places) => write_decimal(written, numbers.value(row), places),
            Spelling::Json => {
                write!(written, "{}", numbers.value(row)).expect("memory can be written to");
            }
        },
        Values::Hex(ids) if ids.is_valid(row) => {
            let digit = |nibble: u8| b"0123456789abcdef"[usize::from(nibble)];
            let bytes = ids.value(row).iter();
            written.extend(bytes.flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]));
        }
        _ => {}
    }
    written
}

fn spelled<'t>(text: &'t str, spelling: Spelling, written: &'t mut Vec<u8>) -> &'t [u8] {
    if spelling != Spelling::Json {
        return text.as_bytes();
    }
    JsonStyle::default().write_escaped(text, written);
    written
}

/// It computes with one multiplication, which IEEE 754 defines exactly. So no change in a library
/// changes a stored line.
fn write_decimal(written: &mut Vec<u8>, number: f64, places: u16) {
    let unit = 10_i64.pow(u32::from(places));
    let scaled = (number.abs() * unit as f64).round() as i64;
    written.extend((number < 0.0).then_some(b'-'));
    write_padded(written, scaled / unit, 1);
    if places > 0 {
        written.push(b'.');
        write_padded(written, scaled % unit, places);
    }
}

fn write_padded(written: &mut Vec<u8>, number: i64, digits_min: u16) {
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(number).as_bytes();
    written.resize(written.len() + usize::from(digits_min).saturating_sub(digits.len()), b'0');
    written.extend_from_slice(digits);
}
