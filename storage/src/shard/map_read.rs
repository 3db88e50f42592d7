//! Reads the map of attributes from its pages: all its entries, or those of some keys.
//!
//! The values of a wanted key become a typed column, like those of a frequent key. So a filter or a
//! step costs the same for both, and no other entry is copied.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, StringArray};
use arrow::datatypes::{Field, FieldRef, Schema};
use indexmap::IndexMap;
use parquet::errors::Result;
use parquet::file::metadata::ParquetMetaData;

use super::column_layout::{ColumnBuilder, has_column};
use super::page_reader::TransientPage;
use super::parquet_values::{MatchingCodes, RleBitPacked, Values, malformed, take_levels};
use super::point_read::{PointColumn, PointReader, code, spelled, utf8, values_of};
use crate::model::{
    AttributesBuilder, ColumnValue, DictionaryView, ORIGINAL_KEY, ValueKind, attribute_column,
    column,
};
use crate::predicate::RequiredColumns;

/// The columns of the file that store the map.
#[derive(Clone, Debug)]
pub(super) struct MapColumns {
    /// The places of the map and of its type letters in the schema.
    pub(super) fields: [usize; 2],
    keys: usize,
    values: usize,
    letters: PointColumn,
}

impl MapColumns {
    /// None if the shard stores the map in another way.
    pub(super) fn of(
        schema: &Schema,
        metadata: &ParquetMetaData,
        picked: &[Option<PointColumn>],
    ) -> Option<MapColumns> {
        let map = schema.index_of(column::ATTRIBUTES).ok()?;
        let letters = schema.index_of(column::ATTRIBUTE_TYPES).ok()?;
        let stored = metadata.file_metadata().schema_descr();
        let mut leaves = (0..stored.num_columns())
            .filter(|leaf| stored.get_column_root_idx(*leaf) == map)
            .filter(|leaf| stored.column(*leaf).max_rep_level() == 1);
        let (keys, values) = (leaves.next()?, leaves.next()?);
        Some(MapColumns { fields: [map, letters], keys, values, letters: picked[letters].clone()? })
    }
}

/// Collects the entries of consecutive rows.
pub(super) struct MapReader<'a> {
    columns: &'a MapColumns,
    /// The columns of the shard.
    schema: &'a Schema,
    /// None if the caller needs the map as it is stored.
    wanted: Option<&'a RequiredColumns>,
    keys: IndexMap<String, Target, ahash::RandomState>,
    map: AttributesBuilder,
    /// The number of finished rows in `map`. It stays 0 while no entry goes there.
    map_rows: usize,
    /// The number of all rows.
    rows: usize,
    has_entries: bool,
}

/// Where the values of a key go.
enum Target {
    Nowhere,
    Map,
    /// A column of the kind of its first value. Values of other kinds go to the map.
    Column(Option<Box<ColumnBuilder>>),
}

/// An entry with a wanted key.
#[derive(Clone, Copy)]
struct Entry {
    /// The place of its row among those of the read.
    row: u32,
    /// Its place in the row.
    place: u32,
    /// The place of its key in [`MapReader::keys`].
    key: u32,
}

impl<'a> MapReader<'a> {
    pub(super) fn new(
        columns: &'a MapColumns,
        schema: &'a Schema,
        wanted: Option<&'a RequiredColumns>,
        rows: usize,
    ) -> MapReader<'a> {
        let (keys, map) = Default::default();
        let has_entries = wanted.is_none();
        MapReader { columns, schema, wanted, keys, map, map_rows: 0, rows, has_entries }
    }

    /// Adds some rows of one row group, of which the first has this place among all rows.
    pub(super) fn add(&mut self, reader: &PointReader<'_>, first: usize) -> Result<()> {
        let entries = self.entries(reader)?;
        if entries.is_empty() { Ok(()) } else { self.add_values(reader, &entries, first) }
    }

    /// The columns of all rows. The map is among them if it has an entry or is needed as a whole.
    pub(super) fn finish(mut self) -> Vec<(FieldRef, ArrayRef)> {
        let mut columns = Vec::new();
        if self.has_entries {
            self.finish_rows(self.rows);
            let fields = self.columns.fields.map(|field| self.schema.fields()[field].clone());
            columns.extend(fields.into_iter().zip(<[ArrayRef; 2]>::from(self.map.finish())));
        }
        for (key, target) in self.keys {
            let Target::Column(Some(values)) = target else { continue };
            let values = values.finish(self.rows);
            let field = Field::new(attribute_column(&key), values.data_type().clone(), true);
            columns.push((Arc::new(field), values));
        }
        columns
    }

    fn entries(&mut self, reader: &PointReader<'_>) -> Result<Vec<Entry>> {
        let leaf = self.columns.keys;
        let (mut entries, mut row) = (Vec::with_capacity(reader.rows.len()), 0);
        let mut codes = KeyCodes::default();
        reader.for_each_page(leaf, &mut |page, first, rows| {
            let mut page = LeafPage::parse(page, (reader.metadata, leaf), first, rows)?;
            if page.has_codes() && codes.texts.is_none() {
                codes = KeyCodes::of(reader.dictionary_of(leaf)?);
            }
            for levels in rows.iter().map(|row| row - first) {
                let levels = page.levels_of(levels)?;
                // Keys are never null, so only the one level of an empty map has no value.
                let places = page.value_at(levels.start).map_or(0..0, |at| at..at + levels.len());
                if let Values::Codes(runs) = &mut page.values {
                    let start = entries.len();
                    codes.add_candidates(runs, places, row, &mut entries)?;
                    codes.look_up(&mut entries, start, |key| self.number_of(key))?;
                } else {
                    for (place, at) in (0..).zip(places) {
                        let key = self.number_of(utf8(page.values.bytes(at)?)?);
                        entries.extend(key.map(|key| Entry { row, place, key }));
                    }
                }
                row += 1;
            }
            Ok(())
        })?;
        Ok(entries)
    }

    /// The place of a key in `keys`; none if it is not wanted.
    fn number_of(&mut self, key: &str) -> Option<u32> {
        let number = self.keys.get_index_of(key).unwrap_or_else(|| {
            let target = match self.wanted {
                Some(wanted) if !wanted.contain_attribute(key) => Target::Nowhere,
                Some(_) if !self.has_own_column(key) => Target::Column(None),
                _ => Target::Map,
            };
            self.keys.insert_full(key.to_owned(), target).0
        });
        (!matches!(self.keys[number], Target::Nowhere)).then_some(number as u32)
    }

    /// Whether a view may get a column for the key from the shard. It has only one for each.
    fn has_own_column(&self, key: &str) -> bool {
        key == ORIGINAL_KEY || self.schema.column_with_name(&attribute_column(key)).is_some()
    }

    fn add_values(
        &mut self,
        reader: &PointReader<'_>,
        entries: &[Entry],
        first_place: usize,
    ) -> Result<()> {
        let by_row = || entries.chunk_by(|one, next| one.row == next.row);
        let rows: Vec<u32> = by_row().map(|own| reader.rows[own[0].row as usize]).collect();
        let reader = PointReader { rows: &rows, ..*reader };
        let letters = reader.array(&self.columns.letters)?;
        let letters = DictionaryView::new(&letters);
        let (leaf, mut by_row) = (self.columns.values, by_row().enumerate());
        let mut dictionary: Option<StringArray> = None;
        reader.for_each_page(leaf, &mut |page, first, rows| {
            let mut page = LeafPage::parse(page, (reader.metadata, leaf), first, rows)?;
            if page.has_codes() && dictionary.is_none() {
                dictionary = Some(reader.dictionary_of(leaf)?);
            }
            for (row, (number, own)) in rows.iter().zip(&mut by_row) {
                let levels = page.levels_of(row - first)?;
                let letters = letters.get(number).unwrap_or_default().as_bytes();
                for entry in own {
                    let level = levels.clone().nth(entry.place as usize);
                    let level = level.ok_or_else(|| malformed("a key of a map has no value"))?;
                    let text = match (page.value_at(level), &mut page.values, &dictionary) {
                        (None, ..) => "",
                        (Some(at), values @ Values::Codes(_), Some(texts)) => {
                            spelled(code(values, at)?, texts)?
                        }
                        (Some(at), values, _) => utf8(values.bytes(at)?)?,
                    };
                    let letter = letters.get(entry.place as usize).copied();
                    let kind = letter.map_or(ValueKind::String, ValueKind::from_letter);
                    self.place(first_place + entry.row as usize, entry.key as usize, kind, text);
                }
            }
            Ok(())
        })
    }

    fn place(&mut self, row: usize, key: usize, kind: ValueKind, text: &str) {
        if let Target::Column(values) = &mut self.keys[key]
            && has_column(kind)
            && values
                .get_or_insert_with(|| Box::new(ColumnBuilder::of(kind, self.rows)))
                .append(row, ColumnValue::Text(kind, text))
        {
            return;
        }
        self.finish_rows(row);
        self.has_entries = true;
        let (key, _) = self.keys.get_index(key).expect("the number of a key");
        self.map.push_with(key, kind, |value| value.push_str(text));
    }

    fn finish_rows(&mut self, rows: usize) {
        (self.map_rows..rows).for_each(|_| self.map.finish_row());
        self.map_rows = rows;
    }
}

/// What the codes of the dictionary of keys stand for. A key is looked up when it first occurs.
#[derive(Default)]
struct KeyCodes {
    texts: Option<StringArray>,
    /// The place of each in [`MapReader::keys`], or one of the marks.
    keys: Vec<u32>,
}

const UNKNOWN: u32 = u32::MAX;
const UNWANTED: u32 = u32::MAX - 1;

impl KeyCodes {
    fn of(texts: StringArray) -> KeyCodes {
        KeyCodes { keys: vec![UNKNOWN; texts.len()], texts: Some(texts) }
    }

    /// Adds the entries of a row that may be wanted, with their codes as their keys.
    fn add_candidates(
        &self,
        runs: &mut RleBitPacked<'_>,
        places: Range<usize>,
        row: u32,
        entries: &mut Vec<Entry>,
    ) -> Result<()> {
        let mut place = 0;
        runs.for_each(places, |code| {
            if self.keys.get(code as usize) != Some(&UNWANTED) {
                entries.push(Entry { row, place, key: code as u32 });
            }
            place += 1;
        })
    }

    /// Gives the candidates from `start` on their keys, and removes those that are not wanted.
    fn look_up(
        &mut self,
        entries: &mut Vec<Entry>,
        start: usize,
        mut number_of: impl FnMut(&str) -> Option<u32>,
    ) -> Result<()> {
        let mut end = start;
        for at in start..entries.len() {
            let code = entries[at].key as usize;
            if self.keys.get(code).is_none_or(|key| *key == UNKNOWN) {
                let texts = self.texts.as_ref().ok_or_else(|| malformed("it has no keys"))?;
                let key = number_of(spelled(code, texts)?);
                self.keys[code] = key.unwrap_or(UNWANTED);
            }
            entries[end] = Entry { key: self.keys[code], ..entries[at] };
            end += usize::from(self.keys[code] != UNWANTED);
        }
        entries.truncate(end);
        Ok(())
    }
}

/// A page of keys or of values. Each entry of a map has a *level* in it, and so has an empty map
/// (Parquet's `LogicalTypes.md`, "Maps").
struct LeafPage<'p> {
    /// The first level of each row that was parsed, and then the number of levels.
    starts: Vec<u32>,
    /// The levels without a value.
    gaps: Vec<u32>,
    values: Values<'p>,
}

impl<'p> LeafPage<'p> {
    /// Parses a page that begins with the row `first`, as far as some rows need it.
    fn parse(
        page: &'p TransientPage,
        (metadata, leaf): (&ParquetMetaData, usize),
        first: u32,
        rows: &[u32],
    ) -> Result<LeafPage<'p>> {
        let (encoding, mut bytes) =
            page.values().ok_or_else(|| malformed("no shard has pages of this type"))?;
        let (levels, last) = (page.levels(), rows.last().map_or(0, |row| row - first) as usize);
        let mut starts = RleBitPacked::new(take_levels(&mut bytes)?, 1)?.zeros(levels, last + 2)?;
        starts.push(u32::try_from(levels)?);
        let description = metadata.file_metadata().schema_descr().column(leaf);
        let defined = description.max_def_level();
        let undefined = MatchingCodes::of((0..=defined).map(|level| level < defined).collect());
        let mut gaps = Vec::new();
        RleBitPacked::new(take_levels(&mut bytes)?, i16::BITS - defined.leading_zeros())?
            .places_passing(levels, &undefined, &mut |places| {
                gaps.extend(places.start as u32..places.end as u32);
            })?;
        let values = values_of(encoding, description.physical_type(), 0, bytes, 0)?;
        Ok(LeafPage { starts, gaps, values })
    }

    /// Whether it has values that need the dictionary.
    fn has_codes(&self) -> bool {
        let has_values = self.starts.last().is_some_and(|it| *it as usize > self.gaps.len());
        has_values && matches!(self.values, Values::Codes(_))
    }

    fn levels_of(&self, row: u32) -> Result<Range<u32>> {
        match self.starts.get(row as usize..) {
            Some([start, end, ..]) => Ok(*start..*end),
            _ => Err(malformed("it ends before the requested rows")),
        }
    }

    /// The place of a level's value.
    fn value_at(&self, level: u32) -> Option<usize> {
        self.gaps.binary_search(&level).err().map(|gaps| level as usize - gaps)
    }
}
