//! Chooses the columns of a shard: those of its signal, and a separate one for each frequent
//! attribute key.
//!
//! A separate column is typed and compresses better. All other attributes stay in the general map
//! with their types, and so do values of another kind than their column.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use arrow::array::{
    Array, ArrayBuilder, ArrayRef, BooleanBuilder, Float64Builder, Int64Array, Int64Builder,
    RecordBatch, StringBuilder, new_null_array,
};
use arrow::compute::interleave;
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use arrow::error::ArrowError;
use indexmap::IndexMap;
use twox_hash::XxHash3_64;

use super::ShardError;
use crate::model::{
    AttributesBuilder, ColumnValue, DictionaryBuilder, DictionaryView, ORIGINAL_KEY, RecordsView,
    Signal, ValueKind, attribute_column, column, dictionary_type,
};

/// The number of rows that are sampled to choose the columns.
const SAMPLE_ROWS: usize = 16_384;
/// A key gets a separate column if at least one in this many rows has it, if at least this many
/// rows have it, and if the key is not longer than this.
const OWN_COLUMN_SHARE: usize = 32;
/// (In tests two rows suffice, so that small shards also have separate columns.)
const OWN_COLUMN_ROWS_MIN: usize = if cfg!(test) { 2 } else { 256 };
const OWN_COLUMN_KEY_BYTES_MAX: usize = 128;
/// The maximum number of separate columns in a shard.
const OWN_COLUMNS_MAX: usize = 64;

/// The key of a separate column, and the kind of its values.
pub(crate) type ColumnType = (String, ValueKind);

/// Takes the columns that a shard would like, and returns the columns that their keys have in all
/// shards. Readers of a folder need one type for a column, and Spark one spelling.
pub(crate) type AgreeOnTypes<'a> =
    dyn Fn(Vec<ColumnType>) -> Result<Vec<ColumnType>, ShardError> + 'a;

/// The separate columns of a shard.
#[derive(Debug)]
pub(super) struct ColumnLayout {
    signal: Signal,
    schema: SchemaRef,
    own: Vec<OwnColumn>,
    /// The positions in `own` of a key's columns.
    slots: HashMap<String, usize, ahash::RandomState>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct OwnColumn {
    key: String,
    kind: ValueKind,
    /// Whether values repeat, so that a dictionary is worth its cost.
    repeats: bool,
}

/// The statistics of a key with values of one kind.
#[derive(Default)]
struct KeyStats {
    rows: usize,
    /// The hashes of the values, without some of the repetitions.
    hashes: Vec<u32>,
    recent: [u32; 16],
}

impl KeyStats {
    fn add(&mut self, value: &ColumnValue<'_>) {
        let hash = XxHash3_64::oneshot(value.text().as_bytes()) as u32;
        self.rows += 1;
        if std::mem::replace(&mut self.recent[hash as usize % 16], hash) != hash {
            self.hashes.push(hash);
        }
    }

    /// Whether the average value occurs more than twice.
    fn repeats(&self) -> bool {
        let distinct = || self.hashes.iter().collect::<HashSet<_, ahash::RandomState>>().len();
        self.hashes.len() * 2 < self.rows || distinct() * 2 < self.rows
    }
}

/// The keys of the sampled rows.
#[derive(Default)]
struct ObservedKeys<'a> {
    keys: IndexMap<(&'a str, ValueKind), KeyStats, ahash::RandomState>,
    /// For the n-th attribute of the last row, its position in `keys`. Most rows have the same keys
    /// in the same order.
    last: Vec<usize>,
}

impl<'a> ObservedKeys<'a> {
    fn of(&mut self, key: &'a str, kind: ValueKind) -> &mut KeyStats {
        self.keys.entry((key, kind)).or_default()
    }

    /// The statistics of the attribute at this place of a row.
    fn at(&mut self, place: usize, key: &'a str, kind: ValueKind) -> &mut KeyStats {
        if self.last.len() <= place {
            self.last.resize(place + 1, 0);
        }
        let last = self.last[place];
        if self.keys.get_index(last).is_none_or(|(known, _)| *known != (key, kind)) {
            let entry = self.keys.entry((key, kind));
            self.last[place] = entry.index();
            entry.or_default();
        }
        &mut self.keys[self.last[place]]
    }
}

impl ColumnLayout {
    /// Chooses the columns for these rows, from a sample of them.
    pub(super) fn choose(
        signal: Signal,
        views: &[RecordsView<'_>],
        agree: &AgreeOnTypes<'_>,
    ) -> Result<ColumnLayout, ShardError> {
        let rows: usize = views.iter().map(RecordsView::len).sum();
        let stride = rows.div_ceil(SAMPLE_ROWS).max(1);
        let mut observed = ObservedKeys::default();
        let mut sampled = 0;
        for view in views {
            let rows = || (0..view.len()).step_by(stride);
            sampled += rows().len();
            for column in view.attribute_columns() {
                let seen = observed.of(column.key, column.present().0);
                rows()
                    .filter_map(|row| Some((row, column.get(row)?)))
                    .filter(|(row, value)| !is_text(value, view.request_id(*row)))
                    .for_each(|(_, value)| seen.add(&value));
            }
            for row in rows() {
                let request_id = view.request_id(row);
                let others = view.other_attributes(row).enumerate();
                for (place, (key, value)) in others.filter(|(_, (_, value))| {
                    has_column(value.kind()) && !is_text(value, request_id)
                }) {
                    observed.at(place, key, value.kind()).add(&value);
                }
            }
        }
        let enough = (sampled / OWN_COLUMN_SHARE).max(OWN_COLUMN_ROWS_MIN.div_ceil(stride));
        let mut frequent: Vec<((&str, ValueKind), KeyStats)> = observed
            .keys
            .into_iter()
            .filter(|((key, _), seen)| seen.rows >= enough && key.len() <= OWN_COLUMN_KEY_BYTES_MAX)
            // The first type of a column stays, and line templates need a column of texts.
            .filter(|((key, kind), _)| *key != ORIGINAL_KEY || *kind == ValueKind::String)
            .collect();
        // The more frequent kind of a key first, then by name, so that equal input gives equal
        // shards.
        frequent.sort_by(|((a, kind_a), seen_a), ((b, kind_b), seen_b)| {
            seen_b.rows.cmp(&seen_a.rows).then(a.cmp(b)).then(kind_a.letter().cmp(&kind_b.letter()))
        });
        let mut keys = HashSet::new();
        let wanted = frequent.iter().filter(|((key, _), _)| keys.insert(key.to_lowercase()));
        let wanted =
            wanted.take(OWN_COLUMNS_MAX).map(|((key, kind), _)| ((*key).to_owned(), *kind));
        let column = |(key, kind): ColumnType| {
            let seen = frequent.iter().find(|(known, _)| *known == (&key, kind));
            let repeats = seen.is_none_or(|(_, seen)| seen.repeats());
            OwnColumn { key, kind, repeats }
        };
        let mut own: Vec<OwnColumn> = agree(wanted.collect())?.into_iter().map(column).collect();
        own.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(ColumnLayout::of(signal, own))
    }

    fn of(signal: Signal, own: Vec<OwnColumn>) -> ColumnLayout {
        let mut fields: Vec<Arc<Field>> =
            signal.schema().fields().iter().map(shard_field).collect();
        fields.push(Arc::new(Field::new(column::REQUEST_ID_KEY, dictionary_type(), true)));
        fields.extend(own.iter().map(|column| {
            Arc::new(Field::new(attribute_column(&column.key), data_type(column.kind), true))
        }));
        let slots =
            own.iter().enumerate().map(|(slot, column)| (column.key.clone(), slot)).collect();
        ColumnLayout { signal, schema: Arc::new(Schema::new(fields)), own, slots }
    }

    /// The position of a key's column. `expected` is that of the key which came at this point last.
    fn slot(&self, key: &str, expected: &mut usize) -> Option<usize> {
        if self.own.get(*expected).is_none_or(|own| own.key != key) {
            *expected = *self.slots.get(key)?;
        }
        Some(*expected)
    }

    /// The schema, with the separate columns last.
    pub(super) fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    /// Columns whose values rarely repeat, so that a dictionary is not worth its cost.
    pub(super) fn values_that_differ(&self) -> impl Iterator<Item = (String, ValueKind)> {
        self.own
            .iter()
            .filter(|column| !column.repeats)
            .map(|column| (attribute_column(&column.key), column.kind))
    }

    /// Copies the rows listed in `order`, by batch and row, into these columns.
    pub(super) fn gather(
        &self,
        batches: &[RecordBatch],
        views: &[RecordsView<'_>],
        order: &[(usize, usize)],
    ) -> Result<RecordBatch, ArrowError> {
        let own = ColumnWriter::new(self, views, order.len()).fill(order);
        // Arrow's cost grows with the number of sources, and rows of one time are in few batches.
        let numbers = || order.iter().map(|(batch, _)| *batch);
        let (first, last) = (numbers().min().unwrap_or(0), numbers().max().unwrap_or(0));
        let places: Vec<_> = order.iter().map(|(batch, row)| (batch - first, *row)).collect();
        let mut columns: Vec<ArrayRef> = Vec::with_capacity(self.schema.fields().len());
        let fixed = self.signal.schema().fields().len() + 1;
        for field in &self.schema.fields()[..fixed] {
            columns.push(match field.name().as_str() {
                column::ATTRIBUTES => own.others.clone(),
                column::ATTRIBUTE_TYPES => own.other_types.clone(),
                column::REQUEST_ID_KEY => own.request_keys.clone(),
                column::OBSERVED_AFTER => Arc::new(observed_after(views, order)),
                _ => gather_column(field, &batches[first..=last], &places)?,
            });
        }
        columns.extend(own.columns);
        RecordBatch::try_new(self.schema(), columns)
    }
}

pub(super) fn has_column(kind: ValueKind) -> bool {
    matches!(kind, ValueKind::String | ValueKind::Int | ValueKind::Double | ValueKind::Bool)
}

fn data_type(kind: ValueKind) -> DataType {
    match kind {
        ValueKind::Int => DataType::Int64,
        ValueKind::Double => DataType::Float64,
        ValueKind::Bool => DataType::Boolean,
        _ => DataType::Utf8,
    }
}

/// The separate columns in the schema of a shard.
pub(super) fn types_in(schema: &SchemaRef, signal: Signal) -> Vec<ColumnType> {
    let empty = RecordBatch::new_empty(schema.clone());
    let Ok(empty) = super::stored_form::join(signal, empty) else { return Vec::new() };
    let view = RecordsView::new(signal, &empty);
    view.attribute_columns()
        .iter()
        .map(|column| (column.key.to_owned(), column.present().0))
        .collect()
}

/// Converts a column of the signal to that of a shard.
fn shard_field(field: &Arc<Field>) -> Arc<Field> {
    match field.name().as_str() {
        column::OBSERVED_TIMESTAMP => {
            Arc::new(Field::new(column::OBSERVED_AFTER, DataType::Int64, true))
        }
        _ => field.clone(),
    }
}

fn observed_after(views: &[RecordsView<'_>], order: &[(usize, usize)]) -> Int64Array {
    order.iter().map(|(view, row)| views[*view].observed_after(*row)).collect()
}

fn gather_column(
    field: &Field,
    batches: &[RecordBatch],
    order: &[(usize, usize)],
) -> Result<ArrayRef, ArrowError> {
    // An absent column is null, as everywhere.
    let source = |batch: &RecordBatch| {
        batch
            .column_by_name(field.name())
            .cloned()
            .unwrap_or_else(|| new_null_array(field.data_type(), batch.num_rows()))
    };
    let sources: Vec<ArrayRef> = batches.iter().map(source).collect();
    if sources.iter().all(|source| source.null_count() == source.len()) {
        return Ok(new_null_array(field.data_type(), order.len()));
    }
    if *field.data_type() == dictionary_type() {
        let mut texts = DictionaryBuilder::default();
        let sources = Vec::from_iter(sources.iter().map(|source| DictionaryView::new(source)));
        texts.append_rows(&sources, order.iter().copied());
        return Ok(texts.finish());
    }
    interleave(&sources.iter().map(AsRef::as_ref).collect::<Vec<&dyn Array>>(), order)
}

/// The attributes of rows, in their columns.
struct GatheredAttributes {
    columns: Vec<ArrayRef>,
    others: ArrayRef,
    other_types: ArrayRef,
    request_keys: ArrayRef,
}

struct ColumnWriter<'a> {
    layout: &'a ColumnLayout,
    views: &'a [RecordsView<'a>],
    /// For each view: the positions of its separate columns.
    slots: Vec<Vec<Option<usize>>>,
    columns: Vec<ColumnBuilder>,
    others: AttributesBuilder,
    request_keys: DictionaryBuilder,
    /// For each column, and for the start of a row: the column of the key that followed it last.
    /// Most rows have their keys in the same order, also if some are absent.
    successors: Vec<usize>,
}

impl<'a> ColumnWriter<'a> {
    fn new(
        layout: &'a ColumnLayout,
        views: &'a [RecordsView<'a>],
        rows: usize,
    ) -> ColumnWriter<'a> {
        let slots = views
            .iter()
            .map(|view| {
                view.attribute_columns()
                    .iter()
                    .map(|own| layout.slots.get(own.key).copied())
                    .collect()
            })
            .collect();
        let columns = layout.own.iter().map(|own| ColumnBuilder::of(own.kind, rows)).collect();
        ColumnWriter {
            layout,
            views,
            slots,
            columns,
            others: AttributesBuilder::default(),
            request_keys: DictionaryBuilder::default(),
            successors: vec![0; layout.own.len() + 1],
        }
    }

    fn fill(mut self, order: &[(usize, usize)]) -> GatheredAttributes {
        for (at, (batch, row)) in order.iter().enumerate() {
            let view = &self.views[*batch];
            let request_id = view.request_id(*row);
            let mut request_key = None;
            let mut add = |key, slot, value| {
                if request_key.is_none() && is_text(&value, request_id) {
                    request_key = Some(key);
                } else {
                    place(&mut self.columns, &mut self.others, slot, at, key, value);
                }
            };
            for (own, slot) in view.attribute_columns().iter().zip(&self.slots[*batch]) {
                own.get(*row).into_iter().for_each(|value| add(own.key, *slot, value));
            }
            let mut before = self.layout.own.len();
            view.other_attributes(*row).for_each(|(key, value)| {
                let slot = self.layout.slot(key, &mut self.successors[before]);
                before = slot.unwrap_or(before);
                add(key, slot, value);
            });
            self.request_keys.append_option(request_key);
            self.others.finish_row();
        }
        let (others, other_types) = self.others.finish();
        GatheredAttributes {
            columns: self.columns.into_iter().map(|column| column.finish(order.len())).collect(),
            others,
            other_types,
            request_keys: self.request_keys.finish(),
        }
    }
}

/// Whether the value equals the text.
fn is_text(value: &ColumnValue<'_>, text: Option<&str>) -> bool {
    matches!(value, ColumnValue::Text(ValueKind::String, value) if Some(*value) == text)
}

/// Appends the value to the separate column of the key if it has one of that kind, otherwise to the
/// general one.
fn place(
    columns: &mut [ColumnBuilder],
    others: &mut AttributesBuilder,
    slot: Option<usize>,
    at: usize,
    key: &str,
    value: ColumnValue<'_>,
) {
    let placed = slot.is_some_and(|slot| columns[slot].append(at, value));
    if !placed {
        others.push_with(key, value.kind(), |text| text.push_str(&value.text()));
    }
}

/// Appends nulls up to a length. Appending none would still give the column a bitmap of nulls,
/// which makes each further value slower (arrow, `NullBufferBuilder::append_n_nulls`).
macro_rules! pad_with_nulls {
    ($builder:ident, $length:expr) => {
        if $builder.len() < $length {
            $builder.append_nulls($length - $builder.len());
        }
    };
}

pub(super) enum ColumnBuilder {
    Text(StringBuilder),
    Int(Int64Builder),
    Double(Float64Builder),
    Bool(BooleanBuilder),
}

impl ColumnBuilder {
    pub(super) fn of(kind: ValueKind, rows: usize) -> ColumnBuilder {
        const TEXT_BYTES_USUAL: usize = 16;
        match kind {
            ValueKind::Int => ColumnBuilder::Int(Int64Builder::with_capacity(rows)),
            ValueKind::Double => ColumnBuilder::Double(Float64Builder::with_capacity(rows)),
            ValueKind::Bool => ColumnBuilder::Bool(BooleanBuilder::with_capacity(rows)),
            _ => ColumnBuilder::Text(StringBuilder::with_capacity(rows, rows * TEXT_BYTES_USUAL)),
        }
    }

    /// Appends the value of row `at`, after nulls for earlier rows without a value. False if the
    /// value is of another kind.
    #[inline]
    pub(super) fn append(&mut self, at: usize, value: ColumnValue<'_>) -> bool {
        match self {
            ColumnBuilder::Text(texts) => {
                let ColumnValue::Text(ValueKind::String, text) = value else { return false };
                pad_with_nulls!(texts, at);
                texts.append_value(text);
            }
            ColumnBuilder::Int(numbers) => {
                let Some(number) = value.integer().filter(|_| value.kind() == ValueKind::Int)
                else {
                    return false;
                };
                pad_with_nulls!(numbers, at);
                numbers.append_value(number);
            }
            ColumnBuilder::Double(numbers) => {
                let Some(number) = value.number().filter(|_| value.kind() == ValueKind::Double)
                else {
                    return false;
                };
                pad_with_nulls!(numbers, at);
                numbers.append_value(number);
            }
            ColumnBuilder::Bool(values) => {
                let truth = match value {
                    ColumnValue::Bool(truth) => truth,
                    ColumnValue::Text(ValueKind::Bool, text) => text == "true",
                    _ => return false,
                };
                pad_with_nulls!(values, at);
                values.append_value(truth);
            }
        }
        true
    }

    pub(super) fn finish(self, rows: usize) -> ArrayRef {
        match self {
            ColumnBuilder::Text(mut texts) => {
                pad_with_nulls!(texts, rows);
                Arc::new(texts.finish())
            }
            ColumnBuilder::Int(mut numbers) => {
                pad_with_nulls!(numbers, rows);
                Arc::new(numbers.finish())
            }
            ColumnBuilder::Double(mut numbers) => {
                pad_with_nulls!(numbers, rows);
                Arc::new(numbers.finish())
            }
            ColumnBuilder::Bool(mut values) => {
                pad_with_nulls!(values, rows);
                Arc::new(values.finish())
            }
        }
    }
}
