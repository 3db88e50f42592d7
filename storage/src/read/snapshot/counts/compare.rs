//! Counts every value of every field separately for two sets of records.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

use arrow::array::{Array as _, AsArray as _, StringArray};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use indexmap::IndexMap;

use serde::{Deserialize, Serialize};

use crate::model::conventions::PATH;
use crate::model::field_stats::{PART_COLUMNS, field_columns};
use crate::model::{
    AttributeColumn, AttributeValues, ColumnValue, DictionaryView, RecordField, RecordsView,
    UnixNanos, Value, column,
};
use crate::predicate::{
    Facet, FacetValues, Field, Predicate, RequiredColumns, matching_among, without,
};
use crate::read::snapshot::scan::time_range::TimeRange;

use super::field_values::{
    ComparedField, ComparedPlace, FieldComparison, SelectedAndBaseline, SkipReason, VALUES_MAX,
    ValueCounts, text_value,
};
use crate::read::snapshot::reuse::{Reusing, WholeSegment, is_lookup};
use crate::read::snapshot::scan::{RowNumbers, RowSink, ScanError};
use crate::read::snapshot::shared::{PartSources, SharedScan, Sharing};
use crate::read::snapshot::sweep::Total;
use crate::read::snapshot::{Coverage, ReadError, Snapshot, TIME_COLUMNS};

/// Two sets of records to compare.
#[derive(Clone, Debug, Serialize, Deserialize)]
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
        let sharing = Sharing::new(comparison, ComparisonCollector::add_remote);
        let question = (RecordSets::NAME, &comparison.selected, &comparison.baseline);
        let is_lookup = comparison.selected.has_test(is_lookup);
        let question = (!is_lookup).then_some(&question);
        let rows = (&either, sink.range());
        let target = (&mut sink, Some(&sharing));
        let coverage = self.sweep_reusing(question, rows, columns, cancelled, target)?;
        Ok(FieldComparison { coverage, ..sink.finish() })
    }
}

/// The records of the two sets, and their fields.
type RemoteComparison = (SelectedAndBaseline, Vec<(ComparedPlace, ComparedField)>);

impl SharedScan for RecordSets {
    const NAME: &'static str = "compare";
    type Answer = RemoteComparison;

    fn answer(
        &self,
        part: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Option<Self::Answer>, Coverage), ReadError> {
        let FieldComparison { fields, records, more, coverage } = part.compare(self, cancelled)?;
        let fields = Vec::from_iter(fields);
        Ok(((!more).then_some((records, fields)), coverage))
    }
}

/// The keys that the name `path` reads, in its order.
fn path_keys() -> Vec<String> {
    let others = PATH.keys().filter(|key| *key != "path");
    std::iter::once("path").chain(others).map(str::to_owned).collect()
}

/// Counts the rows of a scan.
#[derive(Clone)]
pub(crate) struct ComparisonCollector<'c> {
    comparison: &'c RecordSets,
    /// Whether the set of a record depends on its time. Then the time of each row is read.
    needs_time: bool,
    facets: Vec<(ComparedPlace, Facet)>,
    counts: ValueCounts,
    /// The lengths of the request ids in the current batch. Values of other lengths are no ids.
    id_lengths: u64,
    /// Records by resource, which are not in `compared` yet. Most batches have the same resources.
    resources: IndexMap<String, SelectedAndBaseline, ahash::RandomState>,
}

impl<'c> ComparisonCollector<'c> {
    pub(crate) fn new(comparison: &'c RecordSets, needs_time: bool) -> ComparisonCollector<'c> {
        let columns =
            compared_fields().into_iter().map(|(name, facet)| (ComparedPlace::Column(name), facet));
        let path = Field::Path(Box::new(Field::Attribute(path_keys())));
        ComparisonCollector {
            comparison,
            needs_time,
            facets: columns.chain([(ComparedPlace::Path, Facet::First(vec![path]))]).collect(),
            counts: ValueCounts::default(),
            id_lengths: 0,
            resources: IndexMap::default(),
        }
    }

    /// The number of different values that it holds.
    pub(super) fn values(&self) -> usize {
        self.counts.all_values
    }

    pub(crate) fn finish(mut self) -> FieldComparison {
        self.add_resources();
        self.counts.finish()
    }

    /// Adds the counts of another node.
    fn add_remote(&mut self, (records, fields): RemoteComparison, _: &PartSources) {
        let fields = fields.into_iter().collect();
        self.counts.add_counts(&FieldComparison { fields, records, ..FieldComparison::default() });
    }

    /// Adds the counts of other records.
    fn add_part(&mut self, part: ComparisonCollector<'_>) {
        self.counts.add_counts(&part.counts.compared);
        for (json, counts) in part.resources {
            let known = self.resources.entry(json).or_default();
            (0..2).for_each(|side| known[side] += counts[side]);
        }
        if self.resources.len() > PENDING_RESOURCES_MAX {
            self.add_resources();
        }
    }

    fn range(&self) -> TimeRange {
        TimeRange(self.comparison.start, self.comparison.end)
    }

    /// Counts the rows within the time range, for each set that they are in.
    pub(crate) fn count(&mut self, view: &RecordsView<'_>, rows: Vec<u32>) {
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
            self.counts.compared.records[side] += rows.len() as u64;
            self.counts.add(
                ComparedPlace::Signal,
                view.signal.of_record(),
                side,
                rows.len() as u64,
            );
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
        for (place, facet) in &self.facets {
            if self.counts.is_left_out(place) {
                let mut present = 0;
                let mut add = |number: Option<u32>, count| present += number.map_or(0, |_| count);
                FacetValues::of(Some(facet), view).count(rows, &mut |_| 0, &mut add);
                self.counts.add(place.clone(), "", side, present);
                continue;
            }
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
            let values = numbers.iter().map(|(text, number)| (text_value(text), count_of(*number)));
            self.counts.add_all(place.clone(), values, side);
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
        let present = rows.without(own.nulls());
        if present.set_indices().next().is_none() {
            return;
        }
        let place = ComparedPlace::Attribute(own.key.to_owned());
        let lengths = match own.values {
            _ if self.id_lengths == 0 => 0,
            AttributeValues::Text(texts) => lengths_in(texts),
            AttributeValues::Dictionary(texts) => lengths_in(texts.values()),
            AttributeValues::Int(_) => INTEGER_LENGTHS,
            AttributeValues::Double(_) | AttributeValues::Bool(_) => 0,
        };
        let is_id = |row| own.get(row).is_some_and(|value| is_request_id(value, view, row));
        if lengths & self.id_lengths != 0 && present.set_indices().any(is_id) {
            self.counts.leave_out(&place, SkipReason::Ids);
        }
        if self.counts.is_left_out(&place) {
            return self.counts.add(place, "", side, present.count_set_bits() as u64);
        }
        let counts = match own.values {
            AttributeValues::Dictionary(texts) => {
                let values = rows.count_texts(texts).map(|(text, count)| (text_value(text), count));
                let values = values.filter(|(value, _)| !value.is_null());
                return self.counts.add_all(place, values, side);
            }
            AttributeValues::Text(texts) => count_equal(&present, |row| texts.value(row)),
            AttributeValues::Int(numbers) => count_equal(&present, |row| numbers.value(row)),
            AttributeValues::Double(numbers) => {
                count_equal(&present, |row| numbers.value(row).to_bits())
            }
            AttributeValues::Bool(truths) => count_equal(&present, |row| truths.value(row)),
        };
        let values = counts.into_iter().filter_map(|(row, count)| {
            Some((own.get(row).filter(|value| !value.is_null())?, count))
        });
        self.counts.add_all(place, values, side);
    }

    /// Counts the attributes whose values are stored as request ids.
    fn count_request_keys(&mut self, view: &RecordsView<'_>, rows: &RowSet, side: usize) {
        for (key, count) in
            view.request_id_keys().into_iter().flat_map(|keys| rows.count_texts(keys))
        {
            let place = ComparedPlace::Attribute(key.to_owned());
            self.counts.leave_out(&place, SkipReason::Ids);
            self.counts.add(place, "", side, count);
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
                self.counts.leave_out(&place, SkipReason::Ids);
            }
            self.counts.add_all(place, values.iter().map(|(_, value)| (*value, 1)), side);
        }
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
                    self.counts.add(
                        ComparedPlace::Resource(key.clone()),
                        &value.text(),
                        side,
                        count,
                    );
                }
            }
        }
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
    counts.reserve(rows.count_set_bits().min(VALUES_MAX));
    rows.set_indices().for_each(|row| counts.entry(value_of(row)).or_insert((row, 0)).1 += 1);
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

impl<'c> Total for ComparisonCollector<'c> {
    type Part = ComparisonCollector<'c>;

    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.wants(time_min, time_max)
    }

    fn empty_part(&self) -> Self::Part {
        let mut part = ComparisonCollector::new(self.comparison, self.needs_time);
        // The values of these fields need not be counted again.
        for (place, field) in &self.counts.compared.fields {
            field.skip_reason.into_iter().for_each(|why| part.counts.leave_out(place, why));
        }
        part
    }

    fn bytes_of(part: &Self::Part) -> Option<usize> {
        const VALUE_BYTES: usize = 64;
        let values = part.counts.compared.fields.values().map(|field| field.bytes);
        let texts: usize = values.chain(part.resources.keys().map(String::len)).sum();
        (!part.counts.compared.more).then_some(texts + part.counts.all_values * VALUE_BYTES)
    }

    fn merge(&mut self, part: Self::Part) {
        self.add_part(part);
    }
}

impl Reusing for ComparisonCollector<'_> {
    fn add_segment(&mut self, segment: &WholeSegment<'_>) -> Result<bool, ScanError> {
        // A part of this scan would lack the values of fields that other segments have too many of.
        let part = || ComparisonCollector::new(self.comparison, self.needs_time);
        let compared = segment.result((), part, ComparisonCollector::finish)?;
        Ok(compared.map(|compared| self.counts.add_counts(&compared)).is_some())
    }
}

impl RowSink for ComparisonCollector<'_> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.range().overlaps(time_min, time_max)
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        !self.needs_time && self.range().contains(time_min, time_max)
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
        self.count(view, self.range().select(view, rows));
    }
}
