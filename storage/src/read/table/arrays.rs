//! Builds arrays from some rows of a view.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, BooleanBufferBuilder, BooleanBuilder, Float64Builder,
    Int32Array, Int64Array, Int64Builder, ListBuilder, RecordBatch, RecordBatchOptions,
    StringViewArray, StringViewBuilder, TimestampNanosecondArray, UInt8Array, UInt32Array,
    new_null_array,
};
use arrow::compute::{cast, take};
use arrow::datatypes::{DataType, Float64Type, Int32Type, Int64Type, SchemaRef};

use super::{RecordColumn, TableColumn, ValueType};
use crate::model::{
    NumberColumn, RecordsView, Scalar, ScalarBuilder, Signal, ValueKind, attribute_column, column,
    text_scalars, write_json_map,
};
use crate::predicate::{
    Facet, FacetValues, Field, FieldReader, IdKind, Predicate, identity, matching_among,
};

/// The batch of some rows of a view, ascending.
pub(crate) fn batch(
    schema: &SchemaRef,
    columns: &[TableColumn],
    view: &RecordsView<'_>,
    rows: &[u32],
) -> RecordBatch {
    let rows = Rows { view, rows };
    let arrays = columns.iter().map(|column| rows.array(column)).collect();
    let options = RecordBatchOptions::new().with_row_count(Some(rows.rows.len()));
    RecordBatch::try_new_with_options(schema.clone(), arrays, &options)
        .expect("every array has the type of its column")
}

/// The integers that some rows of a view have in the first of these fields with a value.
pub(crate) fn integers(fields: &[Field], view: &RecordsView<'_>, rows: &[u32]) -> Int64Array {
    let column = TableColumn::Value(fields.to_vec(), ValueType::Int);
    Rows { view, rows }.array(&column).as_primitive().clone()
}

/// Rows without columns: only their number matters.
pub(crate) fn batch_of_nothing(schema: &SchemaRef, rows: u64) -> RecordBatch {
    let options = RecordBatchOptions::new().with_row_count(usize::try_from(rows).ok());
    RecordBatch::try_new_with_options(schema.clone(), Vec::new(), &options)
        .expect("there is no column that could differ")
}

/// Some rows of a view.
struct Rows<'v, 'a> {
    view: &'v RecordsView<'a>,
    rows: &'v [u32],
}

impl Rows<'_, '_> {
    fn array(&self, column: &TableColumn) -> ArrayRef {
        match column {
            TableColumn::Record(record) => self.record_array(*record),
            TableColumn::Text(facet) => self.facet(facet),
            TableColumn::Value(fields, value_type) => {
                self.stored_numbers(fields, *value_type).unwrap_or_else(|| {
                    self.values(&mut FieldReader::new(fields, self.view), *value_type)
                })
            }
            TableColumn::Scalar(fields) => self.scalars(fields),
            TableColumn::Id(fields) => self.ids(fields),
            TableColumn::Identity(fields) => identities(self.ids(fields).as_string_view()),
            TableColumn::Matches(predicate) => self.matches(&predicate.0),
        }
    }

    fn scalars(&self, fields: &[Field]) -> ArrayRef {
        let numbers = [ValueType::Int, ValueType::Double].into_iter();
        let mut numbers = numbers.filter_map(|value_type| self.stored_numbers(fields, value_type));
        if let Some(column) = numbers.find_map(|array| NumberColumn::of(&array)) {
            return column.scalars();
        }
        if let Some(texts) = self.stored_texts(fields) {
            return texts;
        }
        let mut reader = FieldReader::new(fields, self.view);
        let mut values = ScalarBuilder::default();
        for row in self.numbers() {
            let value = reader.get(row, |value| Some(Scalar::of(*value).into_owned()));
            values.append(&value.unwrap_or_default());
        }
        values.finish()
    }

    /// These rows of an attribute's column of texts as scalars, if it has the value of every row.
    fn stored_texts(&self, fields: &[Field]) -> Option<ArrayRef> {
        let facet = Facet::First(fields.to_vec());
        let values = FacetValues::of(Some(&facet), self.view);
        values.only_attribute(self.view.len())?;
        if let Some(texts) = values.as_texts() {
            return Some(text_scalars(self.numbers().map(|row| texts.value(row))));
        }

        let (texts, codes) = values.as_dictionary()?;
        if texts.len() > self.rows.len() {
            return Some(text_scalars(self.numbers().map(|row| texts.value(codes[row] as usize))));
        }
        let texts = text_scalars((0..texts.len()).map(|code| texts.value(code)));
        Some(coded(&texts, &Int32Array::from_iter_values(self.numbers().map(|row| codes[row]))))
    }

    fn ids(&self, fields: &[Field]) -> ArrayRef {
        self.stored_ids(fields).unwrap_or_else(|| self.facet(&Facet::First(fields.to_vec())))
    }

    /// These rows of a column of ids, if no row has its value elsewhere.
    fn stored_ids(&self, fields: &[Field]) -> Option<ArrayRef> {
        let (Field::Id(kind, key), others) = fields.split_first()? else { return None };
        let column = match kind {
            _ if key.as_ref().is_some_and(|key| self.view.has_attribute(key)) => return None,
            IdKind::Any => return None,
            IdKind::Request => RecordColumn::RequestId,
            IdKind::Trace => RecordColumn::TraceId,
            IdKind::Span => RecordColumn::SpanId,
        };
        let (ids, others) = (self.record_array(column), Facet::First(others.to_vec()));
        let mut others = FacetValues::of(Some(&others), self.view);
        let is_elsewhere = |(at, row)| {
            ids.is_null(at)
                && (others.number(row, &mut |_| 0).is_some()
                    || (*kind == IdKind::Request && self.view.request_ids(row).next().is_some()))
        };
        let is_complete = !self.numbers().enumerate().any(is_elsewhere);
        is_complete.then_some(ids)
    }

    fn matches(&self, predicate: &Predicate) -> ArrayRef {
        let matching = matching_among(predicate, self.view, self.rows.to_vec(), &|| false);
        let mut truths = BooleanBufferBuilder::new(self.view.len());
        truths.append_n(self.view.len(), false);
        matching.into_iter().flatten().for_each(|row| truths.set_bit(row as usize, true));
        self.pick(&(Arc::new(BooleanArray::new(truths.finish(), None)) as ArrayRef))
    }

    /// These rows of a column of numbers, if no row has its value elsewhere.
    fn stored_numbers(&self, fields: &[Field], value_type: ValueType) -> Option<ArrayRef> {
        let facet = Facet::First(fields.to_vec());
        let array = match (fields, FacetValues::of(Some(&facet), self.view)) {
            ([Field::Duration, ..], _) if self.view.signal == Signal::Spans => {
                self.view.array(column::DURATION)?
            }
            (_, values) if values.is_absent() => {
                let data_type = TableColumn::Value(Vec::new(), value_type).data_type();
                return Some(new_null_array(&data_type, self.rows.len()));
            }
            (_, values) => {
                self.view.array(&attribute_column(values.only_attribute(self.view.len())?))?
            }
        };
        match (array.data_type(), value_type) {
            (DataType::Int64, ValueType::Int) => Some(self.pick(array)),
            (DataType::Int64, ValueType::Double) => {
                let picked = self.pick(array);
                let integers = picked.as_primitive::<Int64Type>();
                Some(Arc::new(integers.unary::<_, Float64Type>(|number| number as f64)))
            }
            (DataType::Float64, ValueType::Double) => {
                let has_nan =
                    array.as_primitive::<Float64Type>().values().iter().any(|n| n.is_nan());
                (!has_nan).then(|| self.pick(array))
            }
            _ => None,
        }
    }

    fn record_array(&self, record: RecordColumn) -> ArrayRef {
        let view = self.view;
        match record {
            RecordColumn::RecordId => self.picked(column::RECORD_ID, record),
            RecordColumn::Time => self.picked(view.signal.time_column(), record),
            RecordColumn::TraceId => self.hex(|row| view.trace_id(row).map(|id| id.0)),
            RecordColumn::SpanId => self.hex(|row| view.span_id(row).map(|id| id.0)),
            RecordColumn::ParentSpanId => self.hex(|row| view.parent_span_id(row).map(|id| id.0)),
            RecordColumn::RequestIds => self.request_ids(),
            RecordColumn::Severity => self.severities(),
            RecordColumn::SeverityNumber => self.severity_numbers(),
            RecordColumn::ObservedTime => self.observed_times(),
            RecordColumn::Duration => self.picked(column::DURATION, record),
            RecordColumn::Attributes => self.attributes(),
            RecordColumn::Flags => self.picked(column::FLAGS, record),
            RecordColumn::DroppedAttributesCount => {
                self.picked(column::DROPPED_ATTRIBUTES_COUNT, record)
            }
            RecordColumn::DroppedEventsCount => self.picked(column::DROPPED_EVENTS_COUNT, record),
            RecordColumn::DroppedLinksCount => self.picked(column::DROPPED_LINKS_COUNT, record),
            RecordColumn::RequestId => self.text(column::REQUEST_ID),
            RecordColumn::Body => self.text(column::BODY),
            RecordColumn::StatusMessage => self.text(column::STATUS_MESSAGE),
            RecordColumn::Resource => self.text(column::RESOURCE),
            RecordColumn::Scope => self.text(column::SCOPE),
            RecordColumn::Events => self.text(column::EVENTS),
            RecordColumn::Links => self.text(column::LINKS),
            RecordColumn::TraceState => self.text(column::TRACE_STATE),
        }
    }

    fn numbers(&self) -> impl Iterator<Item = usize> + Clone {
        self.rows.iter().map(|row| *row as usize)
    }

    /// These rows of an array of all rows.
    fn pick(&self, array: &ArrayRef) -> ArrayRef {
        if self.rows.len() == array.len() {
            return array.clone();
        }
        take(array, &UInt32Array::from(self.rows.to_vec()), None)
            .expect("the rows are rows of the array")
    }

    /// These rows of an unchanged column. Columns that a signal or a shard lacks are null.
    fn picked(&self, name: &str, record: RecordColumn) -> ArrayRef {
        let array = self.view.array(name).map(|array| self.pick(array));
        array.unwrap_or_else(|| new_null_array(&record.data_type(), self.rows.len()))
    }

    /// These rows of a text column.
    fn text(&self, name: &str) -> ArrayRef {
        let Some(array) = self.view.array(name) else {
            return new_null_array(&DataType::Utf8View, self.rows.len());
        };
        if let Some(dictionary) = array.as_any_dictionary_opt() {
            let keys = self.pick(&dictionary.keys().slice(0, array.len()));
            return coded(&views(dictionary.values()), keys.as_primitive::<Int32Type>());
        }
        self.viewed(array)
    }

    /// These rows of some texts. They are copied only if few are needed, because a view keeps all
    /// of its texts in memory.
    fn viewed(&self, array: &ArrayRef) -> ArrayRef {
        if self.rows.len() < array.len() / 2 {
            views(&self.pick(array))
        } else {
            self.pick(&views(array))
        }
    }

    fn facet(&self, facet: &Facet) -> ArrayRef {
        let (mut texts, mut count) = (StringViewBuilder::new(), 0);
        let mut values = FacetValues::of(Some(facet), self.view);
        if let Some((texts, codes)) =
            values.as_dictionary().filter(|(texts, _)| texts.len() <= self.rows.len())
        {
            let codes = Int32Array::from_iter_values(self.numbers().map(|row| codes[row]));
            return coded(&(Arc::new(StringViewArray::from(texts)) as ArrayRef), &codes);
        }
        if let Some(texts) = values.as_texts() {
            return self.viewed(&(Arc::new(texts.clone()) as ArrayRef));
        }
        let mut number_of = |text: &str| {
            texts.append_value(text);
            count += 1;
            count - 1
        };
        let codes = self
            .numbers()
            .map(|row| values.number(row, &mut number_of).map(|number: u32| number as i32));
        let codes: Int32Array = codes.collect();
        coded(&(Arc::new(texts.finish()) as ArrayRef), &codes)
    }

    fn values(&self, reader: &mut FieldReader<'_, '_>, value_type: ValueType) -> ArrayRef {
        match value_type {
            ValueType::Int => {
                let mut numbers = Int64Builder::with_capacity(self.rows.len());
                let integer = |row| {
                    reader.get(row, |value| {
                        value.integer().filter(|_| value.kind() == ValueKind::Int)
                    })
                };
                self.numbers().map(integer).for_each(|number| numbers.append_option(number));
                Arc::new(numbers.finish())
            }
            ValueType::Double => {
                let mut numbers = Float64Builder::with_capacity(self.rows.len());
                self.numbers().for_each(|row| {
                    numbers.append_option(reader.get(row, |value| value.counted()));
                });
                Arc::new(numbers.finish())
            }
            ValueType::Bool => {
                let mut truths = BooleanBuilder::with_capacity(self.rows.len());
                self.numbers()
                    .for_each(|row| truths.append_option(reader.get(row, |value| value.truth())));
                Arc::new(truths.finish())
            }
        }
    }

    fn hex<const N: usize>(&self, id: impl Fn(usize) -> Option<[u8; N]>) -> ArrayRef {
        const DIGITS: &[u8; 16] = b"0123456789abcdef";
        let mut texts = StringViewBuilder::with_capacity(self.rows.len());
        let mut digits = Vec::with_capacity(2 * N);
        for row in self.numbers() {
            let Some(id) = id(row) else {
                texts.append_null();
                continue;
            };
            digits.clear();
            digits.extend(
                id.iter()
                    .flat_map(|byte| [byte >> 4, byte & 0xf])
                    .map(|digit| DIGITS[usize::from(digit)]),
            );
            texts.append_value(std::str::from_utf8(&digits).expect("digits are text"));
        }
        Arc::new(texts.finish())
    }

    fn request_ids(&self) -> ArrayRef {
        let mut lists = ListBuilder::new(StringViewBuilder::new());
        for row in self.numbers() {
            self.view.request_ids(row).for_each(|id| lists.values().append_value(id));
            lists.append(true);
        }
        Arc::new(lists.finish())
    }

    fn severities(&self) -> ArrayRef {
        let named = |row| {
            self.view
                .severity_text(row)
                .or(Some(self.view.severity(row).name()).filter(|name| !name.is_empty()))
        };
        Arc::new(self.numbers().map(named).collect::<StringViewArray>())
    }

    fn severity_numbers(&self) -> ArrayRef {
        let number = |row| Some(self.view.severity(row).0).filter(|number| *number > 0);
        Arc::new(self.numbers().map(number).collect::<UInt8Array>())
    }

    fn observed_times(&self) -> ArrayRef {
        let observed =
            |row| Some(self.view.time_column(row).wrapping_add(self.view.observed_after(row)?));
        Arc::new(
            self.numbers().map(observed).collect::<TimestampNanosecondArray>().with_timezone("UTC"),
        )
    }

    fn attributes(&self) -> ArrayRef {
        let mut texts = StringViewBuilder::with_capacity(self.rows.len());
        let mut json = String::new();
        for row in self.numbers() {
            json.clear();
            write_json_map(&self.view.sorted_attributes(row, |_| true), &mut json);
            texts.append_value(&json);
        }
        Arc::new(texts.finish())
    }
}

/// For each id, the text that all its spellings share. The rows of a request are often neighbours.
fn identities(ids: &StringViewArray) -> ArrayRef {
    let (mut texts, mut last) = (StringViewBuilder::with_capacity(ids.len()), None);
    for id in ids {
        if last.as_ref().map(|(spelling, _)| *spelling) != id {
            last = id.map(|spelling| (spelling, identity(spelling)));
        }
        texts.append_option(last.as_ref().map(|(_, text)| text));
    }
    Arc::new(texts.finish())
}

/// Text as views, which share its bytes.
fn views(texts: &ArrayRef) -> ArrayRef {
    cast(texts, &DataType::Utf8View).expect("text is text in either form")
}

/// The texts for some dictionary codes.
fn coded(texts: &ArrayRef, codes: &Int32Array) -> ArrayRef {
    take(texts, codes, None).expect("codes are positions of texts")
}
