//! Builds the map of attributes, and the column with the kinds of their values.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{ArrayRef, MapArray, NullBufferBuilder, StringArray, StructArray};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::DataType;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::dictionary_builder::DictionaryBuilder;
use crate::{Signal, Value, ValueKind, column};

/// The first row reserves at most so many bytes or entries for the rows that follow.
const RESERVED_MAX: usize = 256 << 10;

/// Collects the attributes of rows. A repeated key keeps its last value.
///
/// The attributes of the next row are *staged*: they are in the buffers of the columns already, and
/// can still be read or discarded.
pub struct AttributesBuilder {
    keys: Texts,
    values: Texts,
    /// The letter of the kind of each staged attribute.
    letters: String,
    /// Where the attributes of each row begin. The last offset is that of the staged ones.
    offsets: Vec<i32>,
    nulls: NullBufferBuilder,
    types: DictionaryBuilder,
    expected_rows: usize,
}

/// The buffers of a column of texts.
struct Texts {
    all: String,
    offsets: Vec<i32>,
}

impl Default for AttributesBuilder {
    fn default() -> Self {
        AttributesBuilder::with_capacity(0)
    }
}

impl AttributesBuilder {
    /// A builder for about so many rows.
    pub fn with_capacity(rows: usize) -> AttributesBuilder {
        let mut offsets = Vec::with_capacity(rows + 1);
        offsets.push(0);
        AttributesBuilder {
            keys: Texts::default(),
            values: Texts::default(),
            letters: String::new(),
            offsets,
            nulls: NullBufferBuilder::new(0),
            types: DictionaryBuilder::default(),
            expected_rows: rows,
        }
    }

    /// Adds an attribute of any kind.
    pub fn push(&mut self, key: &str, value: &Value) {
        self.push_with(key, value.kind(), |text| value.write_text(text));
    }

    /// Adds a string.
    #[inline]
    pub fn push_str(&mut self, key: &str, value: &str) {
        self.push_with(key, ValueKind::String, |text| text.push_str(value));
    }

    /// Adds an integer.
    #[inline]
    pub fn push_int(&mut self, key: &str, value: i64) {
        self.push_with(key, ValueKind::Int, |text| {
            text.push_str(itoa::Buffer::new().format(value));
        });
    }

    /// Adds a double.
    pub fn push_double(&mut self, key: &str, value: f64) {
        self.push_with(key, ValueKind::Double, |text| Value::Double(value).write_text(text));
    }

    /// Adds a boolean.
    #[inline]
    pub fn push_bool(&mut self, key: &str, value: bool) {
        self.push_with(key, ValueKind::Bool, |text| {
            text.push_str(if value { "true" } else { "false" });
        });
    }

    /// Adds bytes.
    pub fn push_bytes(&mut self, key: &str, value: &[u8]) {
        self.push_with(key, ValueKind::Bytes, |text| BASE64.encode_string(value, text));
    }

    /// Adds an attribute whose column text `write` appends.
    #[inline]
    pub fn push_with(&mut self, key: &str, kind: ValueKind, write: impl FnOnce(&mut String)) {
        self.keys.all.push_str(key);
        self.keys.end_text();
        write(&mut self.values.all);
        self.values.end_text();
        self.letters.push(char::from(kind.letter()));
    }

    /// Drops the attributes that were pushed for a row that will not be appended.
    pub fn discard_row(&mut self) {
        let kept = self.staged_places().start;
        self.keys.truncate(kept);
        self.values.truncate(kept);
        self.letters.clear();
    }

    /// The attributes pushed for the row so far: key, kind and column text.
    #[inline]
    pub fn staged(&self) -> impl Iterator<Item = (&str, ValueKind, &str)> {
        let kinds = self.letters.bytes().map(ValueKind::from_letter);
        let places = self.staged_places().zip(kinds);
        places.map(|(at, kind)| (self.keys.get(at), kind, self.values.get(at)))
    }

    #[inline]
    fn staged_places(&self) -> Range<usize> {
        let end = self.keys.offsets.len() - 1;
        end - self.letters.len()..end
    }

    /// Ends a row.
    pub fn finish_row(&mut self) {
        if self.may_repeat_a_key() {
            self.drop_repeated_keys();
        }

        let is_kind = |kind: ValueKind| move |letter: u8| letter == kind.letter();
        let is_empty = is_kind(ValueKind::Empty);
        if self.letters.bytes().any(is_empty) {
            self.letters.bytes().for_each(|letter| self.nulls.append(!is_empty(letter)));
        } else {
            self.nulls.append_n_non_nulls(self.letters.len());
        }
        let has_only_strings = self.letters.bytes().all(is_kind(ValueKind::String));
        self.types.append_option((!has_only_strings).then_some(&self.letters));
        let end = self.staged_places().end;
        self.offsets.push(i32::try_from(end).expect("a batch has fewer than 2^31 attributes"));
        self.letters.clear();

        // Buffers that grow step by step are copied again and again.
        let rows = std::mem::take(&mut self.expected_rows);
        if rows > 1 {
            self.keys.reserve_times(rows);
            self.values.reserve_times(rows);
        }
    }

    /// Whether two staged attributes may have the same key.
    fn may_repeat_a_key(&self) -> bool {
        const SHORT_ROW_MAX: usize = 64;
        let staged = self.staged_places();
        let Texts { all, offsets } = &self.keys;
        if let [.., last] = self.offsets[..self.offsets.len() - 1]
            && have_equal_texts(
                offsets,
                all.as_bytes(),
                last as usize..staged.start,
                staged.clone(),
            )
        {
            return false;
        }

        // In a short row, keys are compared only if they have the same hash.
        let mut seen = [0_u64; 32];
        staged.len() > SHORT_ROW_MAX
            || staged.clone().any(|at| {
                let own = self.keys.get(at);
                let hash = hash_of_ends(own.as_bytes());
                let (slot, bit) = (&mut seen[hash / 64 % 32], 1 << (hash % 64));
                let was_seen = std::mem::replace(slot, *slot | bit) & bit != 0;
                was_seen && (staged.start..at).any(|before| self.keys.get(before) == own)
            })
    }

    /// Parquet maps (and DuckDB's) have unique keys; the last value wins, as for OTLP and JSON.
    fn drop_repeated_keys(&mut self) {
        let mut seen: HashSet<&str, ahash::RandomState> = HashSet::default();
        let mut kept = Vec::from_iter(self.staged());
        kept.reverse();
        kept.retain(|(key, ..)| seen.insert(key));
        if kept.len() == self.letters.len() {
            return;
        }

        let owned = |(key, kind, text): (&str, _, &str)| (key.to_owned(), kind, text.to_owned());
        let kept = Vec::from_iter(kept.into_iter().rev().map(owned));
        self.discard_row();
        for (key, kind, text) in kept {
            self.push_with(&key, kind, |values| values.push_str(&text));
        }
    }

    /// The map of all rows, and the letters of their kinds.
    pub fn finish(&mut self) -> (ArrayRef, ArrayRef) {
        let schema = Signal::Logs.schema();
        let map_field = schema.field_with_name(column::ATTRIBUTES).expect("a common column");
        let DataType::Map(entry_field, _) = map_field.data_type() else {
            unreachable!("attributes are a map")
        };
        let DataType::Struct(fields) = entry_field.data_type() else {
            unreachable!("map entries are a struct")
        };

        self.discard_row();
        let keys = std::mem::take(&mut self.keys).finish(None);
        let values = std::mem::take(&mut self.values).finish(self.nulls.finish());
        let entries = StructArray::new(fields.clone(), vec![keys, values], None);
        let offsets = OffsetBuffer::new(std::mem::replace(&mut self.offsets, vec![0]).into());
        let map = MapArray::new(entry_field.clone(), offsets, entries, None, false);
        (Arc::new(map), self.types.finish())
    }
}

impl Default for Texts {
    fn default() -> Self {
        Texts { all: String::new(), offsets: vec![0] }
    }
}

impl Texts {
    /// Makes a text of the bytes behind the last one.
    #[inline]
    fn end_text(&mut self) {
        self.offsets.push(i32::try_from(self.all.len()).expect("a column is smaller than 2 GiB"));
    }

    #[inline]
    fn get(&self, at: usize) -> &str {
        &self.all[self.offsets[at] as usize..self.offsets[at + 1] as usize]
    }

    fn truncate(&mut self, texts: usize) {
        self.all.truncate(self.offsets[texts] as usize);
        self.offsets.truncate(texts + 1);
    }

    /// Reserves room for a little more than so many times its texts.
    fn reserve_times(&mut self, times: usize) {
        let more = |length: usize| length.saturating_mul(times + times / 8).min(RESERVED_MAX);
        self.all.reserve(more(self.all.len()));
        self.offsets.reserve(more(self.offsets.len() - 1));
    }

    fn finish(self, nulls: Option<NullBuffer>) -> ArrayRef {
        let offsets = OffsetBuffer::new(self.offsets.into());
        Arc::new(StringArray::new(offsets, self.all.into_bytes().into(), nulls))
    }
}

/// Whether two ranges of the rows of a text column are equal. It compares all their bytes at once.
#[inline]
pub(crate) fn have_equal_texts(
    offsets: &[i32],
    bytes: &[u8],
    one: Range<usize>,
    other: Range<usize>,
) -> bool {
    let distance = offsets[other.start] - offsets[one.start];
    let mut starts = offsets[one.clone()].iter().zip(&offsets[other.clone()]);
    let texts =
        |rows: Range<usize>| &bytes[offsets[rows.start] as usize..offsets[rows.end] as usize];
    one.len() == other.len()
        && starts.all(|(one, other)| other - one == distance)
        && texts(one) == texts(other)
}

/// A hash of the first and the last eight bytes of a key.
#[inline]
fn hash_of_ends(key: &[u8]) -> usize {
    let ends = match key.first_chunk().zip(key.last_chunk()) {
        Some((first, last)) => {
            u64::from_le_bytes(*first) ^ u64::from_le_bytes(*last).rotate_left(29)
        }
        None => key.iter().fold(0, |all, byte| all << 8 | u64::from(*byte)),
    };
    (ends.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 53) as usize
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use crate::{LogRow, LogsBuilder, RecordsView, Signal, Value};

    proptest! {
        #[test]
        fn each_row_has_the_last_value_of_each_of_its_keys(
            rows in prop::collection::vec(
                (prop::collection::vec(("a{0,2}", any::<Option<i64>>()), 0..4), any::<bool>()),
                1..20,
            ),
        ) {
            let mut logs = LogsBuilder::with_capacity(rows.len());
            let mut expected = Vec::new();
            for (attributes, is_discarded) in &rows {
                let mut kept: Vec<(&str, Value)> = Vec::new();
                for (key, number) in attributes {
                    let value = number.map_or(Value::Empty, Value::Int);
                    logs.attributes().push(key, &value);
                    kept.retain(|(known, _)| known != key);
                    kept.push((key, value));
                }
                if *is_discarded {
                    logs.attributes().discard_row();
                } else {
                    logs.append(&LogRow::default());
                    expected.push(kept);
                }
            }

            let batch = logs.finish();
            let view = RecordsView::new(Signal::Logs, &batch);
            let read = |row| view.attributes(row).map(|(key, it)| (key, it.to_value())).collect();
            prop_assert_eq!(Vec::<Vec<_>>::from_iter((0..view.len()).map(read)), expected);
        }
    }
}
