//! Groups records by the value of a field, for counting.

use std::borrow::Cow;

use arrow::array::{Array as _, AsArray as _, StringArray};
use arrow::buffer::NullBuffer;
use arrow::datatypes::{Int32Type, UInt8Type};
use serde::{Deserialize, Serialize};

use super::derived::DerivedReader;
use super::evaluate::is_plain_log;
use super::id_values::id_of;
use super::within::WithinReader;
use super::{DurationReader, Field, IdKind};
use crate::conventions::without_query;
use crate::{
    AttributeColumn, AttributeValues, ColumnValue, DictionaryView, RecordsView, Severity, Signal,
    SpanKind, StatusCode, Value, ValueKind, Within, column,
};

/// The field by which records are grouped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Facet {
    /// `log` or `span`.
    Signal,
    /// The first of these fields that a record has. Levels are grouped by their word: `info` is 9
    /// to 12. If that field is null or NaN, the record has no value.
    First(Vec<Field>),
}

/// Those of some alternative fields that can give a record of this signal its value.
pub fn deciding(fields: &[Field], signal: Signal) -> &[Field] {
    let last = fields.iter().position(|field| field.is_in_all(signal));
    last.map_or(fields, |last| &fields[..=last])
}

/// Integers below this limit are looked up once and then cached, like the entries of a dictionary.
const SMALL_NUMBERS: i64 = 1_024;
/// Marks a code that was not looked up yet.
const UNKNOWN: u32 = u32::MAX;
/// Marks a code without a value.
const ABSENT: u32 = u32::MAX - 1;
/// Marks a code whose value is null. It hides the values of further columns, as in a condition.
const NULL: u32 = u32::MAX - 2;

/// The values of a facet in one view, as numbers that the caller assigns.
pub struct FacetValues<'v, 'a> {
    /// In order of priority, each with the numbers of its codes.
    places: Vec<(FacetColumn<'v, 'a>, Vec<u32>)>,
    /// The number of rows for each code, during counting.
    by_code: Vec<u64>,
}

/// The column with the values.
enum FacetColumn<'v, 'a> {
    Signal(Signal),
    Services(DictionaryView<'a>),
    Texts(DictionaryView<'a>),
    Level(&'v RecordsView<'a>, &'a [u8]),
    Plain(&'a StringArray),
    /// A number of each row, and its name.
    Enum(&'a [i32], fn(i32) -> &'static str),
    Row(&'v RecordsView<'a>, fn(&RecordsView<'a>, usize) -> Option<Cow<'a, str>>),
    Attribute(AttributeColumn<'a>),
    OtherAttributes(&'v RecordsView<'a>, &'v str),
    Resource(DictionaryView<'a>, &'v [String]),
    Within(WithinReader<'v, 'a>),
    Durations(DurationReader<'v, 'a>),
    Derived(DerivedReader<'v, 'a>),
    Id(&'v RecordsView<'a>, IdKind, Option<&'v str>),
    OfPlainLogs(&'v RecordsView<'a>, Box<FacetColumn<'v, 'a>>),
    Path(Box<FacetColumn<'v, 'a>>),
}

/// What a column has in a row.
enum Found<'a> {
    Null,
    Text(Cow<'a, str>),
}

impl<'a> Found<'a> {
    fn of(value: ColumnValue<'a>) -> Found<'a> {
        if value.is_null() { Found::Null } else { Found::Text(value.text()) }
    }

    fn without_query(self) -> Found<'a> {
        match self {
            Found::Null => Found::Null,
            Found::Text(Cow::Borrowed(text)) => Found::Text(without_query(text).into()),
            Found::Text(text) => Found::Text(without_query(&text).to_owned().into()),
        }
    }

    fn of_owned(value: &Value) -> Found<'a> {
        let text = value.text();
        let is_null = ColumnValue::Text(value.kind(), &text).is_null();
        if is_null { Found::Null } else { Found::Text(text.into()) }
    }
}

impl<'v, 'a> FacetValues<'v, 'a> {
    /// The values of a facet in a view; empty without a facet.
    pub fn of(facet: Option<&'v Facet>, view: &'v RecordsView<'a>) -> FacetValues<'v, 'a> {
        let mut places = Vec::new();
        match facet {
            None => {}
            Some(Facet::Signal) => places.push(FacetColumn::Signal(view.signal)),
            Some(Facet::First(fields)) => {
                deciding(fields, view.signal)
                    .iter()
                    .for_each(|field| add_places(field, view, &mut places));
            }
        }
        FacetValues {
            places: places.into_iter().map(|place| (place, Vec::new())).collect(),
            by_code: Vec::new(),
        }
    }

    /// The number of a row's value; none if the row has no value. `number_of` is called once for
    /// each code.
    pub fn number(&mut self, row: usize, number_of: &mut dyn FnMut(&str) -> u32) -> Option<u32> {
        for (place, known) in &mut self.places {
            let mut look_up = || match place.value(row) {
                None => ABSENT,
                Some(Found::Null) => NULL,
                Some(Found::Text(text)) => number_of(&text),
            };
            let number = match place.code(row) {
                None => look_up(),
                Some(code) => match known.get(code) {
                    Some(&number) if number != UNKNOWN => number,
                    _ => {
                        known.resize(known.len().max(code + 1), UNKNOWN);
                        known[code] = look_up();
                        known[code]
                    }
                },
            };
            if number != ABSENT {
                return Some(number).filter(|number| *number != NULL);
            }
        }
        None
    }
}

impl FacetValues<'_, '_> {
    /// Calls `add` with the number of each value in some rows, and the number of rows with it. Rows
    /// are counted by their codes, which is much cheaper than reading each row's value.
    pub fn count(
        &mut self,
        rows: &[u32],
        number_of: &mut dyn FnMut(&str) -> u32,
        add: &mut dyn FnMut(Option<u32>, u64),
    ) {
        let Some((place, _)) = self.places.first() else { return add(None, rows.len() as u64) };
        let mut codes = Codes { counts: std::mem::take(&mut self.by_code), firsts: Vec::new() };
        // Without a further column, a row that is null has no value.
        let nulls = place.nulls().filter(|_| self.places.len() == 1);
        let present = nulls.map(|nulls| rows_in(nulls, rows));
        let mut absent = (rows.len() - present.as_ref().map_or(rows.len(), Vec::len)) as u64;
        let rows = present.as_deref().unwrap_or(rows);
        let mut others = place.count_codes(rows, &mut codes);
        let Codes { mut counts, firsts } = codes;
        for (row, code) in firsts {
            let count = std::mem::take(&mut counts[code]);
            let number = self.number(row as usize, number_of);
            if self.places[0].1[code] == ABSENT && self.places.len() > 1 {
                // These rows may have a value in another column.
                others.extend(
                    rows.iter().filter(|row| self.places[0].0.code(**row as usize) == Some(code)),
                );
            } else {
                add(number, count);
            }
        }
        self.by_code = counts;

        for row in others {
            match self.number(row as usize, number_of) {
                None => absent += 1,
                number => add(number, 1),
            }
        }
        if absent > 0 {
            add(None, absent);
        }
    }

    /// The number of each row's value, or `absent`.
    pub fn numbers(
        &mut self,
        rows: &[u32],
        absent: u32,
        number_of: &mut dyn FnMut(&str) -> u32,
    ) -> Vec<u32> {
        let rows = rows.iter().map(|row| *row as usize);
        if let Some(texts) = self.as_texts() {
            // The rows of a journey often have the same value.
            let mut last = None;
            let number = |text| {
                let known = last.filter(|(known, _)| *known == text);
                last.insert(known.unwrap_or_else(|| (text, number_of(text)))).1
            };
            return rows.map(|row| texts.value(row)).map(number).collect();
        }
        let Some((texts, codes)) = self.as_dictionary() else {
            return rows.map(|row| self.number(row, number_of).unwrap_or(absent)).collect();
        };
        let (mut known, codes) = (vec![None; texts.len()], rows.map(|row| codes[row] as usize));
        codes.map(|code| *known[code].get_or_insert_with(|| number_of(texts.value(code)))).collect()
    }

    /// Whether the view has no column with a value.
    pub fn is_absent(&self) -> bool {
        self.places.is_empty()
    }

    /// The attribute whose column has all values, in a view with this number of rows.
    pub fn only_attribute(&self, rows: usize) -> Option<&str> {
        let ((FacetColumn::Attribute(column), _), further) = self.places.split_first()? else {
            return None;
        };
        (further.is_empty() || column.present().1 == rows).then_some(column.key)
    }

    /// The column without a dictionary that has the value of every row.
    pub fn as_texts(&self) -> Option<&StringArray> {
        let (FacetColumn::Attribute(column), _) = self.places.first()? else { return None };
        let AttributeValues::Text(texts) = column.values else { return None };
        let is_null = |row| ColumnValue::Text(ValueKind::String, texts.value(row)).is_null();
        let has_nan = || {
            memchr::memmem::find(texts.value_data(), b"NaN").is_some()
                && (0..texts.len()).any(is_null)
        };
        (texts.null_count() == 0 && !has_nan()).then_some(texts)
    }

    /// The dictionary that has the value of every row, and the code of each row.
    pub fn as_dictionary(&self) -> Option<(&StringArray, &[i32])> {
        let (place, _) = self.places.first()?;
        let texts = place.dictionary().filter(|_| !matches!(place, FacetColumn::Resource(..)))?;
        let is_no_value = |text: &str| match place {
            FacetColumn::Services(_) => text.is_empty(),
            FacetColumn::Attribute(_) => ColumnValue::Text(ValueKind::String, text).is_null(),
            _ => false,
        };
        let codes = texts.codes()?;
        (!texts.values().iter().flatten().any(is_no_value)).then_some((texts.values(), codes))
    }
}

/// The number of rows for each code.
struct Codes {
    counts: Vec<u64>,
    /// The first row of each code, and the code.
    firsts: Vec<(u32, usize)>,
}

impl Codes {
    /// Counts rows by their codes. Returns those that have none.
    fn add(&mut self, rows: &[u32], code_of: impl Fn(usize) -> Option<usize>) -> Vec<u32> {
        let mut others = Vec::new();
        for row in rows {
            let Some(code) = code_of(*row as usize) else {
                others.push(*row);
                continue;
            };
            match self.counts.get_mut(code) {
                Some(count @ 1..) => *count += 1,
                _ => {
                    self.counts.resize(self.counts.len().max(code + 1), 0);
                    self.counts[code] = 1;
                    self.firsts.push((*row, code));
                }
            }
        }
        others
    }
}

/// The rows that are not null. The loop has no branch, because nulls are not predictable.
fn rows_in(nulls: &NullBuffer, rows: &[u32]) -> Vec<u32> {
    let (mut present, mut count) = (vec![0; rows.len()], 0);
    for row in rows {
        present[count] = *row;
        count += usize::from(nulls.is_valid(*row as usize));
    }
    present.truncate(count);
    present
}

fn add_places<'v, 'a>(
    field: &'v Field,
    view: &'v RecordsView<'a>,
    places: &mut Vec<FacetColumn<'v, 'a>>,
) {
    let plain = |name| Some(FacetColumn::Plain(view.array(name)?.as_string()));
    let named = |name, name_of| {
        Some(FacetColumn::Enum(view.array(name)?.as_primitive::<Int32Type>().values(), name_of))
    };
    match field {
        Field::Service => places.extend(view.services().map(FacetColumn::Services)),
        Field::Name => places.extend(view.names().map(FacetColumn::Texts)),
        Field::EventName => places.extend(view.event_names().map(FacetColumn::Texts)),
        Field::LineForm => places.extend(view.line_forms().map(FacetColumn::Texts)),
        Field::SeverityText => places.extend(view.severity_texts().map(FacetColumn::Texts)),
        Field::Time => places
            .push(FacetColumn::Row(view, |view, row| Some(view.time(row).0.to_string().into()))),
        Field::Severity => {
            let numbers =
                view.array(column::SEVERITY_NUMBER).map(|all| all.as_primitive::<UInt8Type>());
            places.extend(numbers.map(|numbers| FacetColumn::Level(view, numbers.values())));
        }
        Field::Body => places.extend(plain(column::BODY)),
        Field::Message => places.push(FacetColumn::Row(view, RecordsView::message)),
        Field::EventMessage => {
            let read = FacetColumn::Row(view, |view, row| view.event_message(row).map(Into::into));
            places.extend(view.has_event_messages().then_some(read));
        }
        Field::AppLine => places.extend(plain(column::APP_LINE)),
        Field::Duration => {
            let durations = Some(DurationReader::new(view)).filter(DurationReader::may_have_values);
            places.extend(durations.map(FacetColumn::Durations));
        }
        Field::Derived(derived) => {
            places.push(FacetColumn::Derived(DerivedReader::new(*derived, view)));
        }
        Field::Signal => places.push(FacetColumn::Signal(view.signal)),
        Field::Id(kind, key) => {
            let key = key.as_deref().filter(|key| view.has_attribute(key));
            places.push(FacetColumn::Id(view, *kind, key));
        }
        Field::OfPlainLog(field) => add_of_plain_logs(field, view, places),
        Field::Path(field) => {
            let mut whole = Vec::new();
            add_places(field, view, &mut whole);
            places.extend(whole.into_iter().map(Box::new).map(FacetColumn::Path));
        }
        Field::Status => places.extend(named(column::STATUS_CODE, |code| StatusCode(code).name())),
        Field::StatusMessage => places.extend(plain(column::STATUS_MESSAGE)),
        Field::SpanKind => places.extend(named(column::KIND, |kind| SpanKind(kind).name())),
        Field::Attribute(keys) => add_attributes(keys, view, places),
        Field::Resource(keys) => {
            places.extend(view.resource().map(|resources| FacetColumn::Resource(resources, keys)));
        }
        Field::Any(keys) => {
            add_attributes(keys, view, places);
            places.extend(view.resource().map(|resources| FacetColumn::Resource(resources, keys)));
        }
        Field::Within(within, keys) => {
            places.extend(WithinReader::new(*within, keys, view).map(FacetColumn::Within));
        }
        Field::Anywhere(keys) => {
            add_attributes(keys, view, places);
            places.extend(view.resource().map(|resources| FacetColumn::Resource(resources, keys)));
            let within = Within::ALL.into_iter();
            let readers = within.filter_map(|within| WithinReader::new(within, keys, view));
            places.extend(readers.filter(WithinReader::may_have_values).map(FacetColumn::Within));
        }
    }
}

fn add_of_plain_logs<'v, 'a>(
    field: &'v Field,
    view: &'v RecordsView<'a>,
    places: &mut Vec<FacetColumn<'v, 'a>>,
) {
    match (0..view.len()).filter(|row| is_plain_log(view, *row)).count() {
        0 => {}
        all if all == view.len() => add_places(field, view, places),
        _ => {
            let mut own = Vec::new();
            add_places(field, view, &mut own);
            places.extend(own.into_iter().map(|own| FacetColumn::OfPlainLogs(view, Box::new(own))));
        }
    }
}

fn add_attributes<'v, 'a>(
    keys: &'v [String],
    view: &'v RecordsView<'a>,
    places: &mut Vec<FacetColumn<'v, 'a>>,
) {
    for key in keys {
        places.extend(
            view.attribute_columns()
                .iter()
                .filter(|column| column.key == key)
                .copied()
                .map(FacetColumn::Attribute),
        );
        let may_have = || view.has_attribute(key) || view.request_keys().any(|own| own == key);
        if view.may_have_other_attributes() && may_have() {
            places.push(FacetColumn::OtherAttributes(view, key));
        }
    }
}

impl FacetColumn<'_, '_> {
    /// The dictionary whose codes these are.
    fn dictionary(&self) -> Option<DictionaryView<'_>> {
        match self {
            FacetColumn::Services(texts)
            | FacetColumn::Texts(texts)
            | FacetColumn::Resource(texts, _) => Some(*texts),
            FacetColumn::Attribute(column) => column.dictionary(),
            _ => None,
        }
    }

    /// Which rows are null.
    fn nulls(&self) -> Option<&NullBuffer> {
        match self {
            FacetColumn::Plain(texts) => texts.nulls(),
            FacetColumn::Attribute(column) => column.nulls(),
            FacetColumn::Path(whole) => whole.nulls(),
            _ => self.dictionary()?.keys.nulls(),
        }
    }

    /// Counts rows by [`FacetColumn::code`], with a loop of its own for each frequent type of
    /// column.
    fn count_codes(&self, rows: &[u32], codes: &mut Codes) -> Vec<u32> {
        let small = |number| small_number(ColumnValue::Int(number));
        match (self, self.dictionary()) {
            (_, Some(texts)) => codes.add(rows, |row| texts.code(row)),
            (FacetColumn::Path(whole), _) => whole.count_codes(rows, codes),
            (FacetColumn::Level(_, numbers), _) => codes.add(rows, |row| level_code(numbers[row])),
            (FacetColumn::Enum(numbers, _), _) => codes.add(rows, |row| small(numbers[row].into())),
            (
                FacetColumn::Attribute(AttributeColumn {
                    values: AttributeValues::Int(all), ..
                }),
                _,
            ) => codes.add(rows, |row| small(all.value(row)).filter(|_| all.is_valid(row))),
            _ => codes.add(rows, |row| self.code(row)),
        }
    }

    /// A small number that identifies the value of a row in this column.
    #[inline]
    fn code(&self, row: usize) -> Option<usize> {
        match self {
            FacetColumn::Signal(_) => Some(0),
            FacetColumn::Enum(numbers, _) => small_number(ColumnValue::Int(numbers[row].into())),
            FacetColumn::Services(texts)
            | FacetColumn::Texts(texts)
            | FacetColumn::Resource(texts, _) => texts.code(row),
            FacetColumn::Level(_, numbers) => level_code(numbers[row]),
            FacetColumn::Attribute(column) => match column.dictionary() {
                Some(texts) => texts.code(row),
                None => small_number(column.get(row)?),
            },
            FacetColumn::Path(whole) => whole.code(row),
            FacetColumn::Row(..)
            | FacetColumn::Plain(_)
            | FacetColumn::OtherAttributes(..)
            | FacetColumn::Durations(_)
            | FacetColumn::Derived(_)
            | FacetColumn::Id(..)
            | FacetColumn::OfPlainLogs(..)
            | FacetColumn::Within(_) => None,
        }
    }

    /// The value of a row.
    fn value(&self, row: usize) -> Option<Found<'_>> {
        let text = match self {
            FacetColumn::Signal(signal) => Some(signal.of_record().into()),
            FacetColumn::Services(texts) => {
                texts.get(row).filter(|service| !service.is_empty()).map(Cow::Borrowed)
            }
            FacetColumn::Texts(texts) => texts.get(row).map(Cow::Borrowed),
            FacetColumn::Plain(texts) => texts.is_valid(row).then(|| texts.value(row).into()),
            FacetColumn::Level(view, _) => match view.severity(row).level() {
                // The source's own level, such as `notice2`.
                "" => view.severity_text(row).map(Cow::Borrowed),
                level => Some(level.into()),
            },
            FacetColumn::Row(view, text) => text(view, row),
            FacetColumn::Enum(numbers, name_of) => Some(name_of(numbers[row]).into()),
            FacetColumn::Durations(reader) => reader.get(row).map(|nanos| nanos.to_string().into()),
            FacetColumn::Derived(reader) => reader.get(row).map(|text| text.to_string().into()),
            FacetColumn::Id(view, kind, key) => id_of(*kind, *key, view, row),
            FacetColumn::OfPlainLogs(view, own) => {
                return own.value(row).filter(|_| is_plain_log(view, row));
            }
            FacetColumn::Path(whole) => return whole.value(row).map(Found::without_query),
            FacetColumn::Attribute(column) => return column.get(row).map(Found::of),
            FacetColumn::OtherAttributes(view, key) => {
                let found = view.other_attributes(row).find(|(name, _)| name == key);
                return found.map(|(_, value)| Found::of(value));
            }
            FacetColumn::Resource(resources, keys) => {
                let resource = Value::from_json(resources.get(row)?).ok()?;
                return keys.iter().find_map(|key| resource.get(key)).map(Found::of_owned);
            }
            FacetColumn::Within(reader) => return reader.first(row).as_ref().map(Found::of_owned),
        };
        text.map(Found::Text)
    }
}

fn small_number(value: ColumnValue<'_>) -> Option<usize> {
    match value {
        ColumnValue::Int(number) if (0..SMALL_NUMBERS).contains(&number) => {
            usize::try_from(number).ok()
        }
        ColumnValue::Bool(truth) => Some(usize::from(truth)),
        _ => None,
    }
}

fn level_code(number: u8) -> Option<usize> {
    (!Severity(number).level().is_empty()).then_some(number.into())
}
