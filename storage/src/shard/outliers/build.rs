//! Divides the numbers of a shard into tiers while its rows are written.

use std::collections::BTreeMap;

use arrow::array::{Array, ArrowPrimitiveType, AsArray as _, RecordBatch};
use arrow::datatypes::{DataType, Float64Type, Int32Type, Int64Type, UInt8Type};

use super::OutliersLayout;
use crate::model::{RecordsView, attribute_key, column};
use crate::shard::summary::TextCodes;
use crate::varint;

/// Fewer rows are scanned faster than their tiers are read.
const ROWS_MIN: usize = if cfg!(test) { 2 } else { 4_096 };
/// At most one in this many values of a service is listed, or this many if that is more.
const LISTED_SHARE: usize = 16;
const LISTED_MIN: usize = 16;
/// Up to this many different values get a tier each.
const SINGLE_VALUES_MAX: usize = 8;
/// Otherwise the first tier has this many rows, and each further one as many as all before it. So a
/// search reads at most twice as many rows as match.
const FIRST_TIER_ROWS: usize = 8;
const SERVICES_MAX: usize = 256;
const SERVICE_BYTES_MAX: usize = 8 << 10;

/// A number and its row.
type RowValue = (f32, u32);

#[derive(Default)]
pub(in crate::shard) struct OutliersBuilder {
    names: TextCodes,
    /// The service of each row.
    services: Vec<Option<i32>>,
    columns: BTreeMap<String, Numbers>,
}

#[derive(Default)]
struct Numbers {
    values: Vec<RowValue>,
    /// Whether 32 bits do not hold some value exactly.
    are_rounded: bool,
}

impl OutliersBuilder {
    /// Adds the next rows.
    pub(in crate::shard) fn add(&mut self, batch: &RecordBatch, view: &RecordsView<'_>) {
        let first = self.services.len() as u32;
        self.services.extend(self.names.of_rows(view.services(), view.len()));
        for (field, array) in batch.schema_ref().fields().iter().zip(batch.columns()) {
            let name = field.name().as_str();
            let is_searched = attribute_key(name).is_some()
                || [column::DURATION, column::SEVERITY_NUMBER, column::STATUS_CODE].contains(&name);
            if !is_searched || !array.data_type().is_numeric() {
                continue;
            }
            let numbers = self.columns.entry(name.to_owned()).or_default();
            match array.data_type() {
                DataType::UInt8 => numbers.add::<UInt8Type>(array, first, f64::from),
                DataType::Int32 => numbers.add::<Int32Type>(array, first, f64::from),
                DataType::Int64 => numbers.add::<Int64Type>(array, first, |number| number as f64),
                _ => numbers.add::<Float64Type>(array, first, |number| number),
            }
        }
    }

    /// The file and its layout. `has_all_values` says whether no value of an attribute is stored
    /// outside of its column.
    pub(in crate::shard) fn finish(
        self,
        has_all_values: impl Fn(&str) -> bool,
    ) -> Option<(Vec<u8>, OutliersLayout)> {
        if self.services.len() < ROWS_MIN {
            return None;
        }
        let are_named = !self.services.contains(&None);
        let names = self.names.into_texts(SERVICE_BYTES_MAX);
        let names = names.filter(|names| are_named && names.len() <= SERVICES_MAX);
        let mut by_service = vec![Vec::new(); names.as_ref().map_or(1, Vec::len)];
        let (mut file, mut columns) = (Vec::new(), BTreeMap::new());
        for (name, numbers) in self.columns {
            let key = attribute_key(&name);
            if !key.is_none_or(&has_all_values) {
                continue;
            }
            for (value, row) in numbers.values {
                let service = self.services[row as usize].filter(|_| names.is_some());
                by_service[service.unwrap_or(0) as usize].push((value, row));
            }
            let start = file.len() as u64;
            for values in &mut by_service {
                push_with_length(&mut file, &tiers(values, key.is_some(), numbers.are_rounded));
                values.clear();
            }
            columns.insert(name, start..file.len() as u64);
        }
        Some((file, OutliersLayout { services: names, columns }))
    }
}

impl Numbers {
    fn add<T: ArrowPrimitiveType>(
        &mut self,
        array: &dyn Array,
        first: u32,
        to_double: impl Fn(T::Native) -> f64,
    ) {
        let values = array.as_primitive::<T>().values();
        let add = |row: usize| {
            let value = to_double(values[row]);
            // No comparison matches NaN.
            if !value.is_nan() {
                self.are_rounded |= f64::from(value as f32) != value;
                self.values.push((value as f32, first + row as u32));
            }
        };
        match array.nulls() {
            Some(nulls) => nulls.valid_indices().for_each(add),
            None => (0..values.len()).for_each(add),
        }
    }
}

/// The stored tiers of one service's values.
fn tiers(values: &mut [RowValue], is_attribute: bool, are_rounded: bool) -> Vec<u8> {
    let mut bytes = Vec::new();
    if values.is_empty() {
        return bytes;
    }
    let threshold = threshold(values, is_attribute);
    let mut push = |(min, max): (f32, f32), rows: &[RowValue]| {
        let range = if are_rounded { [min.next_down(), max.next_up()] } else { [min, max] };
        bytes.extend(range.into_iter().flat_map(f32::to_le_bytes));
        let mut rows: Vec<u32> = rows.iter().map(|(_, row)| *row).collect();
        rows.sort_unstable();
        let (mut gaps, mut last) = (Vec::new(), 0);
        for row in rows {
            varint::push(&mut gaps, (row - std::mem::replace(&mut last, row)).into());
        }
        push_with_length(&mut bytes, &gaps);
    };
    let (mut listed, mut rest) = (Vec::new(), (f32::INFINITY, f32::NEG_INFINITY));
    for (value, row) in values.iter().copied() {
        if value > threshold {
            listed.push((value, row));
        } else {
            rest = (rest.0.min(value), rest.1.max(value));
        }
    }
    listed.sort_unstable_by(|one, other| other.0.total_cmp(&one.0));
    let runs = || listed.chunk_by(|one, other| one.0 == other.0);
    let (mut start, mut end, are_few) = (0, 0, runs().count() <= SINGLE_VALUES_MAX);
    for run in runs() {
        end += run.len();
        if are_few || end == listed.len() || end - start >= start.max(FIRST_TIER_ROWS) {
            push((run[0].0, listed[start].0), &listed[start..end]);
            start = end;
        }
    }
    push(rest, &[]);
    bytes
}

/// Larger values are listed. It is never below the smallest value.
fn threshold(values: &mut [RowValue], is_attribute: bool) -> f32 {
    const SAMPLE_VALUES: usize = 256;
    let count = values.len();
    // Ports, line numbers and ids have no outliers. Tukey's fence tells them from measurements: 1.5
    // interquartile ranges above the upper quartile (Exploratory Data Analysis, 1977).
    let mut fence = f32::NEG_INFINITY;
    if is_attribute {
        let sample = values.iter().step_by(count.div_ceil(SAMPLE_VALUES));
        let mut sample: Vec<f32> = sample.map(|(value, _)| *value).collect();
        sample.sort_unstable_by(f32::total_cmp);
        let [lower, upper] = [1, 3].map(|quarter| sample[(sample.len() - 1) * quarter / 4]);
        fence = upper + 1.5 * (upper - lower);
    }
    let listed = (count / LISTED_SHARE).max(LISTED_MIN).min(count - 1);
    let (_, (value, _), _) =
        values.select_nth_unstable_by(listed, |one, other| other.0.total_cmp(&one.0));
    value.max(fence)
}

fn push_with_length(out: &mut Vec<u8>, bytes: &[u8]) {
    varint::push(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}
