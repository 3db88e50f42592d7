//! Counts every value of every field separately for two sets of records.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

use arrow::array::{Array as _, AsArray as _, StringArray};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use indexmap::IndexMap;

use crate::model::field_stats::{PART_COLUMNS, field_columns};
use crate::model::{
    AttributeColumn, AttributeValues, ColumnValue, DictionaryView, RecordField, RecordsView,
    UnixNanos, Value, ValueKind, column,
};
use crate::predicate::{
    Facet, FacetValues, Field, Predicate, RequiredColumns, matching_among, without,
};

use super::scan::{RowNumbers, RowSink};
use super::sweep::Total;
use super::{Coverage, ReadError, Snapshot, TIME_COLUMNS, overlaps};

/// Two sets of records to compare.
#[derive(Clone, Debug)]
pub struct RecordSets {
    /// The first set.
    pub selected: Predicate,
    /// The second set; none for all records that are not in the first. A record may be in both.
    pub baseline: Option<Predicate>,
    /// From this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Up to this time, exclusive.
    pub end: Option<UnixNanos>,
}

/// The number of selected records, and of those in the baseline.
pub type SelectedAndBaseline = [u64; 2];

/// The values of all fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldComparison {
    /// Every field that occurs in a record.
    pub fields: BTreeMap<ComparedPlace, ComparedField>,
    /// The number of all records.
    pub records: SelectedAndBaseline,
    /// Whether there were more fields than the limit.
    pub more: bool,
    /// What was read.
    pub coverage: Coverage,
}

impl FieldComparison {
    /// The comparison of the selected records of two comparisons that have no baseline.
    pub fn of_both(mut selected: FieldComparison, baseline: FieldComparison) -> FieldComparison {
        selected.records[1] = baseline.records[0];
        selected.more |= baseline.more;
        selected.coverage.add_failures(baseline.coverage.failures);
        for (place, other) in baseline.fields {
            let field = selected.fields.entry(place).or_default();
            field.present[1] = other.present[0];
            field.skip_reason = field.skip_reason.max(other.skip_reason);
            field.bytes += other.bytes;
            for (value, [count, _]) in other.values {
                field.values.entry(value).or_default()[1] = count;
            }
            if field.skip_reason.is_some() {
                field.values.clear();
            }
        }
        selected
    }
}

/// The location of a field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ComparedPlace {
    /// The signal: log or span.
    Signal,
    /// A column.
    Column(&'static str),
    /// An attribute of the record, with this key.
    Attribute(String),
    /// An attribute of the resource.
    Resource(String),
}

/// The values of one field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ComparedField {
    /// Records that have the field.
    pub present: SelectedAndBaseline,
    /// The number of records for each value; empty if the field was skipped.
    pub values: HashMap<String, SelectedAndBaseline, ahash::RandomState>,
    /// Why the field was skipped, if it was.
    pub skip_reason: Option<SkipReason>,
    /// Length of all values, in bytes.
    pub bytes: usize,
}

/// Why the values of a field are not counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SkipReason {
    /// There are too many, or they are too long.
    TooMany,
    /// They are request ids.
    Ids,
}

/// A field with more values than this is skipped: it is a measurement, or nearly unique.
pub(super) const VALUES_MAX: usize = if cfg!(test) { 5 } else { 1_000 };
/// A field whose values take more bytes is skipped, too.
const VALUES_BYTES_MAX: usize = 64 << 10;
/// The limit for the values of all fields together; a field that exceeds it is skipped.
const ALL_VALUES_MAX: usize = 256 << 10;
/// The maximum number of fields.
const FIELDS_MAX: usize = 2_000;
const PENDING_RESOURCES_MAX: usize = 8_192;
/// The set of the lengths that an integer may have as text.
const INTEGER_LENGTHS: u64 = (2 << "-9223372036854775808".len()) - 2;

/// The fields that are not attributes and whose values many records share, with their columns.
fn compared_fields() -> Vec<(&'static str, Facet)> {
    let shared = RecordField::all().filter(|(_, field)| field.has_shared_values());
    shared
        .filter_map(|(column, _)| Some((column, Facet::First(vec![Field::of_column(column)?]))))
        .collect()
}

/// The columns whose values are not counted. Request ids are read, because attributes with the same
/// values are skipped.
fn unread_columns() -> impl Iterator<Item = &'static str> {
    let unread = |field: RecordField| !field.has_shared_values() && field != RecordField::RequestId;
    let columns = RecordField::all().filter(move |(_, field)| unread(*field));
    columns.map(|(column, _)| column).chain(PART_COLUMNS)
}

impl Snapshot {
    /// Counts for each value of each field how many records of the two sets have it. Each column is
    /// read once.
    pub fn compare(
        &self,
        comparison: &RecordSets,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<FieldComparison, ReadError> {
        let needed = RequiredColumns::of(&comparison.selected)
            .with_predicate(comparison.baseline.as_ref().unwrap_or(&Predicate::All));
        let needs_time = TIME_COLUMNS.iter().any(|name| needed.contain(name));
        let columns = needed.with(&TIME_COLUMNS).with_every_attribute();
        let either = match &comparison.baseline {
            None => Predicate::All,
            Some(baseline) => Predicate::Or(vec![comparison.selected.clone(), baseline.clone()]),
        };
        let unread: Vec<&'static str> =
            unread_columns().filter(|name| !columns.contain(name)).collect();
        let columns = columns.with(&field_columns()).without(&unread);
        let mut sink = ComparisonCollector::new(comparison, needs_time);
        let coverage = self.sweep(&either, columns, cancelled, &mut sink)?;
        sink.add_resources();
        Ok(FieldComparison { coverage, ..sink.compared })
    }
}

/// Counts the rows of a scan.
#[derive(Clone)]
struct ComparisonCollector<'c> {
    comparison: &'c RecordSets,
    /// Whether the set of a record depends on its time. Then the time of each row is read.
    needs_time: bool,
    facets: Vec<(&'static str, Facet)>,
    all_values: usize,
    compared: FieldComparison,
    /// The lengths of the request ids in the current batch. Values of other lengths are no ids.
    id_lengths: u64,
    /// Records by resource, which are not in `compared` yet. Most batches have the same resources.
    resources: IndexMap<String, SelectedAndBaseline, ahash::RandomState>,
}

impl<'c> ComparisonCollector<'c> {
    fn new(comparison: &'c RecordSets, needs_time: bool) -> ComparisonCollector<'c> {
        ComparisonCollector {
            comparison,
            needs_time,
            facets: compared_fields(),
            all_values: 0,
            compared: FieldComparison::default(),
            id_lengths: 0,
            resources: IndexMap::default(),
        }
    }

    /// Adds the counts of other records.
    fn add_part(&mut self, part: ComparisonCollector<'_>) {
        for side in 0..2 {
            self.compared.records[side] += part.compared.records[side];
        }
        for (place, field) in part.compared.fields {
            field.skip_reason.into_iter().for_each(|why| self.leave_out(&place, why));
            for side in 0..2 {
                match field.skip_reason {
                    Some(_) => self.add(place.clone(), "", side, field.present[side]),
                    None => {
                        let values = field.values.iter().map(|(value, it)| (value, it[side]));
                        self.add_all(place.clone(), values, side);
                    }
                }
            }
        }
        for (json, counts) in part.resources {
            let known = self.resources.entry(json).or_default();
            (0..2).for_each(|side| known[side] += counts[side]);
        }
        if self.resources.len() > PENDING_RESOURCES_MAX {
            self.add_resources();
        }
    }

    fn contains(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.comparison.start.is_none_or(|start| time_min >= start)
            && self.comparison.end.is_none_or(|end| time_max < end)
    }

    /// Counts the rows within the time range, for each set that they are in.
    fn count(&mut self, view: &RecordsView<'_>, rows: Vec<u32>) {
        self.id_lengths = view
            .array(column::REQUEST_ID)
            .map_or(0, |ids| lengths_in(ids.as_string()) & !length_bit(0));
        // The scan asks between views whether the query is cancelled.
        let matching = |set, rows| matching_among(set, view, rows, &|| false).unwrap_or_default();
        let selected = matching(&self.comparison.selected, rows.clone());
        let baseline = match &self.comparison.baseline {
            None => without(rows, &selected),
            Some(baseline) => matching(baseline, rows),
        };
        for (side, rows) in
            [selected, baseline].iter().enumerate().filter(|(_, rows)| !rows.is_empty())
        {
            self.compared.records[side] += rows.len() as u64;
            self.add(ComparedPlace::Signal, view.signal.of_record(), side, rows.len() as u64);
            self.count_columns(view, rows, side);
            let set = RowSet::of(rows, view.len());
            view.attribute_columns().iter().for_each(|own| self.count_own(own, view, &set, side));
            self.count_request_keys(view, &set, side);
            if view.general_keys().next().is_some() {
                self.count_general(view, rows, side);
            }
            if let Some(resources) = view.resource() {
                self.count_resources(resources, &set, side);
            }
        }
    }

    fn count_columns(&mut self, view: &RecordsView<'_>, rows: &[u32], side: usize) {
        let facets = self.facets.clone();
        for (name, facet) in &facets {
            let mut numbers: HashMap<String, u32, ahash::RandomState> = HashMap::default();
            let mut counts: Vec<u64> = Vec::new();
            let mut number_of = |value: &str| match numbers.get(value) {
                Some(number) => *number,
                None => {
                    let number = numbers.len() as u32;
                    numbers.insert(value.to_owned(), number);
                    number
                }
            };
            let mut add = |number: Option<u32>, count| {
                let Some(number) = number else { return };
                counts.resize(counts.len().max(number as usize + 1), 0);
                counts[number as usize] += count;
            };
            FacetValues::of(Some(facet), view).count(rows, &mut number_of, &mut add);
            let count_of = |number: u32| counts.get(number as usize).copied().unwrap_or(0);
            let values = numbers.into_iter().map(|(value, number)| (value, count_of(number)));
            self.add_all(ComparedPlace::Column(name), values, side);
        }
    }

    /// Counts an attribute with a separate column.
    fn count_own(
        &mut self,
        own: &AttributeColumn<'_>,
        view: &RecordsView<'_>,
        rows: &RowSet,
        side: usize,
    ) {
        let place = ComparedPlace::Attribute(own.key.to_owned());
        let present = rows.without(own.nulls());
        let lengths = match own.values {
            AttributeValues::Text(texts) => lengths_in(texts),
            AttributeValues::Dictionary(texts) => lengths_in(texts.values()),
            AttributeValues::Int(_) => INTEGER_LENGTHS,
            AttributeValues::Double(_) | AttributeValues::Bool(_) => 0,
        };
        let is_id = |row| own.get(row).is_some_and(|value| is_request_id(value, view, row));
        if lengths & self.id_lengths != 0 && present.set_indices().any(is_id) {
            self.leave_out(&place, SkipReason::Ids);
        }
        if self.is_left_out(&place) {
            return self.add(place, "", side, present.count_set_bits() as u64);
        }
        let counts = match own.values {
            AttributeValues::Dictionary(texts) => {
                let is_value = |text| !ColumnValue::Text(ValueKind::String, text).is_null();
                let values = rows.count_texts(texts).filter(|(text, _)| is_value(*text));
                return self.add_all(place, values, side);
            }
            AttributeValues::Text(texts) => count_equal(&present, |row| texts.value(row)),
            AttributeValues::Int(numbers) => count_equal(&present, |row| numbers.value(row)),
            AttributeValues::Double(numbers) => {
                count_equal(&present, |row| numbers.value(row).to_bits())
            }
            AttributeValues::Bool(truths) => count_equal(&present, |row| truths.value(row)),
        };
        let values = counts.into_iter().filter_map(|(row, count)| {
            Some((own.get(row).filter(|value| !value.is_null())?.text(), count))
        });
        self.add_all(place, values, side);
    }

    /// Counts the attributes whose values are stored as request ids.
    fn count_request_keys(&mut self, view: &RecordsView<'_>, rows: &RowSet, side: usize) {
        for (key, count) in
            view.request_id_keys().into_iter().flat_map(|keys| rows.count_texts(keys))
        {
            let place = ComparedPlace::Attribute(key.to_owned());
            self.leave_out(&place, SkipReason::Ids);
            self.add(place, "", side, count);
        }
    }

    /// Counts the attributes in the general column.
    fn count_general(&mut self, view: &RecordsView<'_>, rows: &[u32], side: usize) {
        let mut by_key: IndexMap<&str, Vec<_>, ahash::RandomState> = IndexMap::default();
        for row in rows.iter().map(|row| *row as usize) {
            view.general_attributes(row)
                .filter(|(_, value)| !value.is_null())
                .for_each(|(key, value)| by_key.entry(key).or_default().push((row, value)));
        }
        for (key, values) in by_key {
            let place = ComparedPlace::Attribute(key.to_owned());
            if values.iter().any(|(row, value)| is_request_id(*value, view, *row)) {
                self.leave_out(&place, SkipReason::Ids);
            }
            self.add_all(place, values.iter().map(|(_, value)| (value.text(), 1)), side);
        }
    }

    /// Whether only the records with this field are counted, and not its values.
    fn is_left_out(&self, place: &ComparedPlace) -> bool {
        self.compared.fields.get(place).is_some_and(|field| field.skip_reason.is_some())
    }

    /// Each resource is parsed once, however many rows have it.
    fn count_resources(&mut self, resources: DictionaryView<'_>, rows: &RowSet, side: usize) {
        for (json, count) in rows.count_texts(resources) {
            let at = self.resources.get_index_of(json);
            let at = at.unwrap_or_else(|| self.resources.insert_full(json.to_owned(), [0; 2]).0);
            self.resources[at][side] += count;
        }
        if self.resources.len() > PENDING_RESOURCES_MAX {
            self.add_resources();
        }
    }

    /// Adds the attributes of the resources that were counted.
    fn add_resources(&mut self) {
        for (json, counts) in std::mem::take(&mut self.resources) {
            let Ok(Value::Map(resource)) = Value::from_json(&json) else { continue };
            // The service has its own column.
            let attributes: BTreeMap<String, Value> =
                resource.into_iter().rev().filter(|(key, _)| key != "service.name").collect();
            for (key, value) in attributes {
                if ColumnValue::Text(value.kind(), &value.text()).is_null() {
                    continue;
                }
                for (side, count) in counts.into_iter().enumerate() {
                    self.add(ComparedPlace::Resource(key.clone()), &value.text(), side, count);
                }
            }
        }
    }

    fn leave_out(&mut self, place: &ComparedPlace, why: SkipReason) {
        let Some(field) = self.field(place.clone()) else { return };
        let given_back = field.leave_out(why);
        self.all_values -= given_back;
    }

    fn field(&mut self, place: ComparedPlace) -> Option<&mut ComparedField> {
        if self.compared.fields.len() >= FIELDS_MAX && !self.compared.fields.contains_key(&place) {
            self.compared.more = true;
            return None;
        }
        Some(self.compared.fields.entry(place).or_default())
    }

    fn add(&mut self, place: ComparedPlace, value: &str, side: usize, count: u64) {
        self.add_all(place, [(value, count)].into_iter(), side);
    }

    /// Adds values of one field, each with its number of records.
    fn add_all(
        &mut self,
        place: ComparedPlace,
        values: impl Iterator<Item = (impl AsRef<str>, u64)>,
        side: usize,
    ) {
        let mut values = values.filter(|(_, count)| *count > 0).peekable();
        let mut all_values = self.all_values;
        let Some(field) = values.peek().and_then(|_| self.field(place)) else { return };
        for (value, count) in values {
            let value = value.as_ref();
            field.present[side] += count;
            if let Some(counts) = field.values.get_mut(value) {
                counts[side] += count;
            } else if field.skip_reason.is_none()
                && all_values < ALL_VALUES_MAX
                && field.values.len() < VALUES_MAX
                && field.bytes + value.len() <= VALUES_BYTES_MAX
            {
                field.bytes += value.len();
                field.values.entry(value.to_owned()).or_default()[side] = count;
                all_values += 1;
            } else {
                all_values -= field.leave_out(SkipReason::TooMany);
            }
        }
        self.all_values = all_values;
    }
}

/// Some rows of a view, as one bit each.
struct RowSet(BooleanBuffer);

impl RowSet {
    fn of(rows: &[u32], length: usize) -> RowSet {
        let mut words = vec![0_u8; length.div_ceil(8)];
        rows.iter().for_each(|row| words[*row as usize / 8] |= 1 << (row % 8));
        RowSet(BooleanBuffer::new(words.into(), 0, length))
    }

    fn without(&self, nulls: Option<&NullBuffer>) -> BooleanBuffer {
        nulls.map_or_else(|| self.0.clone(), |nulls| &self.0 & nulls.inner())
    }

    /// The texts that the rows have, each with its number of rows.
    fn count_texts<'v>(&self, texts: DictionaryView<'v>) -> impl Iterator<Item = (&'v str, u64)> {
        let (mut counts, codes) = (vec![0; texts.texts()], texts.keys.values());
        self.without(texts.keys.nulls())
            .set_indices()
            .for_each(|row| counts[codes[row] as usize] += 1);
        let used = counts.into_iter().enumerate().filter(|(_, count)| *count > 0);
        used.map(move |(code, count)| (texts.values().value(code), count))
    }
}

/// For each different value of some rows: one row with it, and the number of such rows.
fn count_equal<T: Eq + Hash>(
    rows: &BooleanBuffer,
    value_of: impl Fn(usize) -> T,
) -> Vec<(usize, u64)> {
    let mut counts: HashMap<T, (usize, u64), ahash::RandomState> = HashMap::default();
    for row in rows.set_indices() {
        match counts.get_mut(&value_of(row)) {
            Some((_, count)) => *count += 1,
            None => _ = counts.insert(value_of(row), (row, 1)),
        }
    }
    counts.into_values().collect()
}

fn is_request_id(value: ColumnValue<'_>, view: &RecordsView<'_>, row: usize) -> bool {
    view.request_id(row).is_some_and(|id| match value {
        ColumnValue::Text(_, text) => id == text,
        ColumnValue::Int(number) => id.parse() == Ok(number),
        ColumnValue::Double(_) | ColumnValue::Bool(_) => false,
    })
}

/// A set of the lengths of some texts.
fn lengths_in(texts: &StringArray) -> u64 {
    texts.offsets().lengths().fold(0, |lengths, bytes| lengths | length_bit(bytes))
}

fn length_bit(bytes: usize) -> u64 {
    1 << bytes.min(63)
}

impl ComparedField {
    /// Stops counting the values of a field; returns how many it had. The reason `Ids` takes
    /// precedence over `TooMany`, because it is more precise.
    fn leave_out(&mut self, why: SkipReason) -> usize {
        self.skip_reason = self.skip_reason.max(Some(why));
        self.bytes = 0;
        std::mem::take(&mut self.values).len()
    }
}

impl<'c> Total for ComparisonCollector<'c> {
    type Part = ComparisonCollector<'c>;

    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.wants(time_min, time_max)
    }

    fn empty_part(&self) -> Self::Part {
        let mut part = ComparisonCollector::new(self.comparison, self.needs_time);
        // The values of these fields need not be counted again.
        for (place, field) in &self.compared.fields {
            field.skip_reason.into_iter().for_each(|why| part.leave_out(place, why));
        }
        part
    }

    fn bytes_of(part: &Self::Part) -> Option<usize> {
        const VALUE_BYTES: usize = 64;
        let values = part.compared.fields.values().map(|field| field.bytes);
        let texts: usize = values.chain(part.resources.keys().map(String::len)).sum();
        (!part.compared.more).then_some(texts + part.all_values * VALUE_BYTES)
    }

    fn merge(&mut self, part: Self::Part) {
        self.add_part(part);
    }
}

impl RowSink for ComparisonCollector<'_> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        overlaps(
            (time_min, time_max),
            self.comparison.start.unwrap_or(UnixNanos::MIN),
            self.comparison.end,
        )
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        !self.needs_time && self.contains(time_min, time_max)
    }

    fn take_between(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        _time_min: UnixNanos,
        _time_max: UnixNanos,
    ) {
        self.count(view, rows.to_vec());
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        let inside: Vec<u32> = rows
            .iter()
            .copied()
            .filter(|row| self.contains(view.time(*row as usize), view.time(*row as usize)))
            .collect();
        self.count(view, inside);
    }
}
