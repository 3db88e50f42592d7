//! Adds up how many records of two sets have each value of each field, within limits.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Deserializer, Serialize};

use crate::model::{ColumnValue, RecordField, ValueKind};
use crate::read::snapshot::Coverage;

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
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ComparedPlace {
    /// The signal: log or span.
    Signal,
    /// A column.
    Column(#[serde(deserialize_with = "known_column")] ColumnName),
    /// An attribute of the record, with this key.
    Attribute(String),
    /// An attribute of the resource.
    Resource(String),
    /// The path of a request without its query, whichever attribute has it.
    Path,
}

/// Without this alias, serde would borrow the name from its input.
type ColumnName = &'static str;

fn known_column<'de, D: Deserializer<'de>>(input: D) -> Result<ColumnName, D::Error> {
    let name = String::deserialize(input)?;
    let known = RecordField::all().map(|(column, _)| column).find(|column| *column == name);
    known.ok_or_else(|| serde::de::Error::custom(format!("there is no column {name}")))
}

/// The values of one field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SkipReason {
    /// There are too many, or they are too long.
    TooMany,
    /// They are request ids.
    Ids,
}

/// A field with more values than this is skipped: it is a measurement, or nearly unique.
pub(crate) const VALUES_MAX: usize = if cfg!(test) { 5 } else { 1_000 };
/// A field whose values take more bytes is skipped, too.
const VALUES_BYTES_MAX: usize = 64 << 10;
/// The limit for the values of all fields together; a field that exceeds it is skipped.
const ALL_VALUES_MAX: usize = 256 << 10;
/// The maximum number of fields.
const FIELDS_MAX: usize = 2_000;

/// A comparison that is being added up.
#[derive(Clone, Debug, Default)]
pub struct ValueCounts {
    pub(crate) compared: FieldComparison,
    /// The number of different values in all fields.
    pub(super) all_values: usize,
}

impl ValueCounts {
    /// Adds the comparison of other records, without its coverage.
    pub fn add_counts(&mut self, other: &FieldComparison) {
        self.compared.more |= other.more;
        for (side, records) in other.records.into_iter().enumerate() {
            self.add_records(side, records);
        }
        for (place, field) in &other.fields {
            field.skip_reason.into_iter().for_each(|why| self.leave_out(place, why));
            for side in 0..2 {
                let values = field.values.iter().map(|(value, it)| (value.as_str(), it[side]));
                let skipped = field.skip_reason.map(|why| (why, field.present[side]));
                self.add_field(place.clone(), side, skipped, values);
            }
        }
    }

    /// Adds records to the selected ones (side 0) or to the baseline (side 1).
    pub fn add_records(&mut self, side: usize, count: u64) {
        self.compared.records[side] += count;
    }

    /// Adds the values that these records have in a field, each with its count. Of a skipped field
    /// it adds the reason, and the number of records with the field.
    pub fn add_field<'v>(
        &mut self,
        place: ComparedPlace,
        side: usize,
        skipped: Option<(SkipReason, u64)>,
        values: impl Iterator<Item = (&'v str, u64)>,
    ) {
        match skipped {
            Some((why, present)) => {
                self.leave_out(&place, why);
                self.add(place, "", side, present);
            }
            None => {
                self.add_all(place, values.map(|(text, count)| (text_value(text), count)), side);
            }
        }
    }

    /// The comparison of all that was added.
    pub fn finish(self) -> FieldComparison {
        self.compared
    }

    /// Whether only the records with this field are counted, and not its values.
    pub(super) fn is_left_out(&self, place: &ComparedPlace) -> bool {
        self.compared.fields.get(place).is_some_and(|field| field.skip_reason.is_some())
    }

    pub(super) fn leave_out(&mut self, place: &ComparedPlace, why: SkipReason) {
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

    pub(crate) fn add(&mut self, place: ComparedPlace, value: &str, side: usize, count: u64) {
        self.add_all(place, [(text_value(value), count)].into_iter(), side);
    }

    /// Adds values of one field, each with its number of records.
    pub(crate) fn add_all<'v>(
        &mut self,
        place: ComparedPlace,
        values: impl Iterator<Item = (ColumnValue<'v>, u64)>,
        side: usize,
    ) {
        let mut values = values.filter(|(_, count)| *count > 0).peekable();
        let mut all_values = self.all_values;
        let Some(field) = values.peek().and_then(|_| self.field(place)) else { return };
        for (value, count) in values {
            field.present[side] += count;
            if field.skip_reason.is_some() {
                continue;
            }
            let value = value.text();
            if let Some(counts) = field.values.get_mut(value.as_ref()) {
                counts[side] += count;
            } else if all_values < ALL_VALUES_MAX
                && field.values.len() < VALUES_MAX
                && field.bytes + value.len() <= VALUES_BYTES_MAX
            {
                field.bytes += value.len();
                field.values.entry(value.into_owned()).or_default()[side] = count;
                all_values += 1;
            } else {
                all_values -= field.leave_out(SkipReason::TooMany);
            }
        }
        self.all_values = all_values;
    }
}

pub(super) fn text_value(text: &str) -> ColumnValue<'_> {
    ColumnValue::Text(ValueKind::String, text)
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
