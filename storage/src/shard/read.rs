//! Reads a shard: the index selects candidate rows, then only the pages with them are read.

mod pieces;
mod projection;
mod rows;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use arrow::array::RecordBatch;
use bytes::Bytes;
use futures::executor::block_on;
use object_store::memory::InMemory;
use object_store::{ObjectStore, ObjectStoreExt as _};
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::file::metadata::PageIndexPolicy;
use serde::de::DeserializeOwned;

use super::file::{IndexDirectory, ShardFile};
use super::index::{BodyWords, Candidates, ShardIndex};
use super::line_templates::LineDescription;
use super::map_read::MapColumns;
use super::meta::ShardMeta;
use super::outliers::OutlierRows;
use super::page_reader::{self, GroupRows};
use super::parquet_metadata::{Page, footer_entry, pages, picked_columns, with_dictionaries};
use super::point_read::PointColumn;
use super::read_cache::ReadCache;
use super::row_ranges::RowRanges;
use super::summary::ShardSummary;
use super::write::{IndexDescription, ShardDescription, is_empty_column};
use super::{
    BLOCKS_KEY, FIELDS_KEY, FORMAT, INDEX_KEY, PACKED_FIELDS_KEY, PackedFields, SHARD_KEY,
    ShardError, column_layout, dictionary_filter, stored_form, time_columns,
};
use crate::legacy::{self, PlaceKind};
use crate::model::field_stats::FieldCounts;
use crate::model::id_terms::IdMatcher;
use crate::model::message::MessageParser;
use crate::model::{IdHash, IdTerm, Record, RecordsView, Signal, attribute_key};
use crate::predicate::{Predicate, RequiredColumns, TextTest};
pub(crate) use pieces::RowPiece;
pub(crate) use projection::Projection;
use projection::WantedFields;
use rows::RowRead;

/// Up to this many rows are read with point reads, however many others their pages have. This also
/// covers all rows of the one or two pages that an id may be in, because setting up the crate's
/// decoders costs more than this many point reads. A search of JSON lines is the exception.
const PICKED_ROWS_MAX: u64 = 4_096;
/// More rows are read with point reads if they are at most one in this many of their pages;
/// otherwise decoding whole pages costs less.
const PICKED_OF: u64 = 8;
/// If the rows are at most one in this many of their pages, filters do not scan the dictionary
/// codes of whole pages.
const CODED_OF: u64 = 64;
/// A larger record is not cached, because it would evict many others.
const KEPT_RECORD_BYTES_MAX: usize = 256 << 10;
/// Pages with more rows than this are not cached, because they would evict pages that are read
/// repeatedly.
const KEPT_ROWS_MAX: u64 = 32_768;

/// An open shard that is not compound, or an open segment.
pub(crate) struct ShardReader {
    pub(crate) meta: ShardMeta,
    file: ShardFile,
    parquet: ArrowReaderMetadata,
    index: Index,
    pages: Vec<Page>,
    /// The size of each page after decoding, computed at the first use.
    page_bytes: OnceLock<Vec<usize>>,
    /// The row boundaries between which the shard can be read separately.
    cuts: Vec<u32>,
    /// For each field of the schema: its column for point reads, if it supports them.
    picked: Vec<Option<PointColumn>>,
    map: Option<MapColumns>,
    /// The number of rows in the shared section; none if the shard has only one section.
    shared_rows: Option<u32>,
    /// Fields of the schema that are null in all rows; they need not be read.
    empty: BTreeSet<String>,
    /// Attributes that are stored in the column of request ids.
    request_keys: BTreeSet<String>,
    /// Attributes that are stored in the general column, if they are known.
    general_keys: Option<BTreeSet<String>>,
    lines: LineDescription,
    app_lines: LineDescription,
    /// The field counts in the footer, loaded at the first use.
    fields: OnceLock<Option<FieldCounts>>,
    /// Finds the messages that have no stored place. Without it, they stay without one.
    parser: Option<MessageParser>,
}

/// The index of a shard.
enum Index {
    Open(Box<ShardIndex>),
    /// It is damaged: columns are scanned.
    Damaged(String),
    /// It is that of a [`legacy`] shard: columns are scanned until the shard is rewritten.
    Legacy,
}

/// Receives some rows and their numbers; returns false to end the read.
pub(crate) type RowVisitor<'a> =
    dyn FnMut(&RecordsView<'_>, &[u32]) -> Result<bool, ShardError> + 'a;

/// [`ShardReader::read`] or [`ShardReader::read_once`].
pub(crate) type ReadRows =
    fn(&ShardReader, &RowRanges, Projection<'_>, &mut RowVisitor<'_>) -> Result<(), ShardError>;

impl ShardReader {
    /// Opens a shard that is read once.
    pub(crate) fn open(
        objects: Arc<dyn ObjectStore>,
        meta: ShardMeta,
    ) -> Result<ShardReader, ShardError> {
        ShardReader::open_with(objects, meta, Arc::new(ReadCache::new(0)))
    }

    /// Opens a shard whose bytes are in memory.
    pub(crate) fn of_bytes(meta: &ShardMeta, bytes: Bytes) -> Result<ShardReader, ShardError> {
        let objects = Arc::new(InMemory::new());
        block_on(objects.put(&meta.path.as_str().into(), bytes.into()))?;
        ShardReader::open(objects, ShardMeta { offset: 0, ..meta.clone() })
    }

    /// Opens a shard with a cache that it shares with others.
    pub(crate) fn open_with(
        objects: Arc<dyn ObjectStore>,
        meta: ShardMeta,
        cache: Arc<ReadCache>,
    ) -> Result<ShardReader, ShardError> {
        let mut file = ShardFile::open(objects, &meta, cache)?;
        let options = ArrowReaderOptions::new().with_page_index_policy(PageIndexPolicy::Required);
        let parquet = ArrowReaderMetadata::load(&file, options)?;
        file.cover(footer_entry(&parquet, BLOCKS_KEY)?);
        let description: ShardDescription = footer_entry(&parquet, SHARD_KEY)?;
        if description.format > FORMAT {
            return Err(ShardError::Newer(description.format));
        }
        let parquet = with_dictionaries(parquet)?;
        let index = if legacy::is_legacy(description.format) {
            Index::Legacy
        } else {
            open_index(&meta, &file, &parquet, description.shared_rows.is_some())
        };
        let step = time_columns::step_nanos(description.format);
        let pages = pages(meta.signal, step, parquet.metadata());
        let cuts = page_reader::cuts(parquet.metadata());
        let ShardDescription {
            empty_columns: empty,
            request_keys,
            general_keys,
            shared_rows,
            lines,
            app_lines,
            ..
        } = description;
        let picked = picked_columns(&parquet);
        let map = MapColumns::of(parquet.schema(), parquet.metadata(), &picked);
        Ok(ShardReader {
            meta,
            file,
            parquet,
            index,
            pages,
            page_bytes: OnceLock::new(),
            cuts,
            picked,
            map,
            shared_rows,
            empty,
            request_keys,
            general_keys,
            lines: lines.unwrap_or_default(),
            app_lines: app_lines.unwrap_or_default(),
            fields: OnceLock::new(),
            parser: None,
        })
    }

    /// The same shard for a caller that needs the messages of logs.
    pub(crate) fn with_parser(self, parser: Option<MessageParser>) -> ShardReader {
        ShardReader { parser, ..self }
    }

    /// Why the index is not used, if it is damaged.
    pub(crate) fn index_failure(&self) -> Option<&str> {
        match &self.index {
            Index::Damaged(reason) => Some(reason),
            Index::Open(_) | Index::Legacy => None,
        }
    }

    /// How many rows have each field, if the footer has the counts.
    pub(crate) fn fields(&self) -> Option<&FieldCounts> {
        self.fields.get_or_init(|| self.field_counts(FIELDS_KEY)).as_ref()
    }

    /// The counts of a footer with many keys.
    pub(crate) fn packed_fields(&self) -> Option<PackedFields> {
        self.field_counts(PACKED_FIELDS_KEY)
    }

    fn field_counts<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        footer_entry(&self.parquet, key)
            .ok()
            .filter(|_| legacy::counts_all_fields(self.meta.format))
    }

    /// Simplifies a condition with the fields of the shard: tests on absent fields are removed.
    pub(crate) fn known(&self, condition: &Predicate) -> Predicate {
        self.fields().map_or_else(|| condition.clone(), |fields| condition.simplify_for(fields))
    }

    /// The pages, with their time ranges.
    pub(crate) fn pages(&self) -> &[Page] {
        &self.pages
    }

    /// Rows that may match a predicate. A damaged index does not narrow them.
    pub(crate) fn narrow(&self, predicate: &Predicate) -> Candidates {
        let Index::Open(index) = &self.index else { return Candidates::All };
        let rows = index.narrow(&self.known(predicate));
        rows.inspect_err(|error| self.warn_of_index(error)).unwrap_or(Candidates::All)
    }

    /// Rows that may match all conditions, judging by their numbers; none if that rules out no row.
    pub(crate) fn outlier_rows(&self, conditions: &[Predicate]) -> Option<OutlierRows> {
        let Index::Open(index) = &self.index else { return None };
        index.outlier_rows(conditions).inspect_err(|error| self.warn_of_index(error)).ok()?
    }

    /// Its summary, if it has one.
    pub(crate) fn summary(&self) -> Result<Option<ShardSummary>, ShardError> {
        let Index::Open(index) = &self.index else { return Ok(None) };
        index.summary_file()?.map(|bytes| ShardSummary::parse(&self.meta, &bytes)).transpose()
    }

    /// Whether some services have their rows together.
    pub(crate) fn has_sections(&self) -> bool {
        self.shared_rows.is_some()
    }

    /// Whether the rows around this one are sorted by journey regardless of their services.
    pub(super) fn is_in_shared_section(&self, row: u32) -> bool {
        self.shared_rows.is_none_or(|rows| row < rows)
    }

    /// Rows that may have one of the attributes that some columns name.
    fn rows_with_attributes(&self, columns: &RequiredColumns) -> Candidates {
        let (Index::Open(index), Some(keys)) = (&self.index, columns.attribute_keys()) else {
            return Candidates::All;
        };
        let rows = index.rows_with_keys(keys).inspect_err(|error| self.warn_of_index(error));
        rows.unwrap_or(Candidates::All)
    }

    /// What the bodies say of the matches of a test, if it would have to put lines together.
    pub(crate) fn body_words(&self, test: &TextTest) -> Vec<BodyWords> {
        let has_templates = self.lines.bytes > 0 || self.app_lines.bytes > 0;
        let (Index::Open(index), true) = (&self.index, has_templates) else { return Vec::new() };
        index.body_words(test).inspect_err(|error| self.warn_of_index(error)).unwrap_or_default()
    }

    /// Rows that have one of the ids. The columns of the candidates are read, or of all rows if the
    /// index is damaged.
    pub(crate) fn rows_with(&self, terms: &[IdTerm]) -> Result<RowRanges, ShardError> {
        let candidates =
            self.rows_that_may_have(&Vec::from_iter(terms.iter().flat_map(IdTerm::keys)));
        let wanted = IdMatcher::new(terms);
        let mut rows = Vec::new();
        self.read(
            &candidates,
            Projection::Lookup(&RequiredColumns::of_terms(terms)),
            &mut |view, numbers| {
                rows.extend(wanted.rows(view).into_iter().map(|local| numbers[local as usize]));
                Ok(true)
            },
        )?;
        Ok(RowRanges::of_rows(rows))
    }

    /// Rows that may have an id with one of the keys, judging by the index.
    pub(crate) fn rows_that_may_have(&self, keys: &[IdHash]) -> RowRanges {
        self.among_all(self.id_candidates(keys.iter().copied()).unwrap_or_else(|error| {
            self.warn_of_index(&error);
            Candidates::All
        }))
    }

    /// The candidates for the ids with these keys.
    pub(super) fn id_candidates(
        &self,
        keys: impl Iterator<Item = IdHash>,
    ) -> Result<Candidates, ShardError> {
        match &self.index {
            Index::Open(index) => index.rows_with(keys),
            Index::Damaged(_) | Index::Legacy => Ok(Candidates::All),
        }
    }

    /// The number of words in the index, and of those that are frequent.
    pub(super) fn words(&self) -> Result<(u64, u64), ShardError> {
        match &self.index {
            Index::Open(index) => index.words(),
            Index::Damaged(_) | Index::Legacy => Ok((0, 0)),
        }
    }

    fn warn_of_index(&self, error: &ShardError) {
        tracing::warn!(shard = %self.meta.path, %error, "the index of a shard is damaged; its \
                                                         columns are scanned");
    }

    /// Converts candidates to rows.
    pub(crate) fn among_all(&self, candidates: Candidates) -> RowRanges {
        match candidates {
            Candidates::All => self.all(),
            Candidates::Rows(rows) => rows,
        }
    }

    /// Every row.
    pub(crate) fn all(&self) -> RowRanges {
        RowRanges::of(0..self.rows())
    }

    fn rows(&self) -> u32 {
        u32::try_from(self.meta.rows).unwrap_or(u32::MAX)
    }

    /// The approximate memory of all columns: their length before compression, and the lines.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let groups = self.parquet.metadata().row_groups().iter();
        let encoded = groups.map(|group| u64::try_from(group.total_byte_size()).unwrap_or(0));
        encoded.chain([self.lines.bytes]).fold(self.app_lines.bytes, u64::saturating_add)
    }

    /// All rows with all columns, in row order, as a new shard stores them.
    pub(crate) fn batches(&self) -> Result<Vec<RecordBatch>, ShardError> {
        let fields = (0..self.parquet.schema().fields().len()).collect();
        let batches = RowRead::new(self, &self.all(), WantedFields::of(fields), false).stored()?;
        let batches = batches.map(|batch| self.with_places(batch?, PlaceKind::Ordinary));
        batches.map(|batch| Ok(stored_form::join(self.meta.signal, batch?)?)).collect()
    }

    /// Completes the places of messages in a batch that was read with them.
    fn with_places(&self, batch: RecordBatch, kind: PlaceKind) -> Result<RecordBatch, ShardError> {
        let (Signal::Logs, Some(parser)) = (self.meta.signal, self.parser) else {
            return Ok(batch);
        };
        Ok(legacy::with_message_places(batch, parser, kind)?)
    }

    /// Its separate columns.
    pub(crate) fn column_types(&self) -> Vec<column_layout::ColumnType> {
        column_layout::types_in(self.parquet.schema(), self.meta.signal)
    }

    /// Passes rows to `visit`, in row order, in batches with their numbers, until it returns false.
    /// If there are few pages, they are cached.
    pub(crate) fn read(
        &self,
        rows: &RowRanges,
        wanted: Projection<'_>,
        visit: &mut RowVisitor<'_>,
    ) -> Result<(), ShardError> {
        self.read_pages(rows, wanted, self.covered(rows).len() <= KEPT_ROWS_MAX, visit)
    }

    /// The same without caching.
    pub(crate) fn read_once(
        &self,
        rows: &RowRanges,
        wanted: Projection<'_>,
        visit: &mut RowVisitor<'_>,
    ) -> Result<(), ShardError> {
        self.read_pages(rows, wanted, false, visit)
    }

    /// Passes the records of some rows to the visitor, with their numbers, cached ones first. With
    /// `keep`, the records are cached instead of the pages, because a refined or repeated query
    /// requests the same ones.
    pub(crate) fn records(
        &self,
        rows: &RowRanges,
        keep: bool,
        take: &mut dyn FnMut(u32, Record),
    ) -> Result<(), ShardError> {
        let mut unknown = RowRanges::default();
        for row in rows.ranges().iter().cloned().flatten() {
            match self.file.kept_record(row).filter(|_| keep) {
                Some(record) => take(row, record),
                None => unknown.push(row..row + 1),
            }
        }
        self.read_once(&unknown, Projection::Records, &mut |view, numbers| {
            let mut whole = view.reader();
            for (local, row) in numbers.iter().enumerate() {
                let record = whole.record(local);
                if keep && record.size_bytes() <= KEPT_RECORD_BYTES_MAX {
                    self.file.keep_record(*row, &record);
                }
                take(*row, record);
            }
            Ok(true)
        })
    }

    /// The rows among some that match a condition, if the dictionary of one column determines the
    /// result; otherwise none.
    pub(crate) fn rows_by_code(
        &self,
        rows: &RowRanges,
        condition: &Predicate,
    ) -> Result<Option<RowRanges>, ShardError> {
        let covered = self.covered(rows);
        let Some((name, test)) =
            condition.as_column_filter().filter(|_| rows.len() > covered.len() / CODED_OF)
        else {
            return Ok(None);
        };
        let is_only_place = |key: &str| {
            !self.request_keys.contains(key)
                && self.general_keys.as_ref().is_some_and(|keys| !keys.contains(key))
        };
        let number = self
            .parquet
            .schema()
            .column_with_name(&name)
            .map(|(number, _)| number)
            .filter(|_| attribute_key(&name).is_none_or(is_only_place));
        let Some(column) = number
            .and_then(|number| self.picked[number].as_ref())
            .filter(|column| column.has_dictionary())
        else {
            return Ok(None);
        };
        let (mut found, groups) = (RowRanges::default(), self.groups(&covered));
        let file = self.file_for(rows, &WantedFields::of(Vec::from_iter(number)));
        for group in groups {
            match dictionary_filter::matching_rows(
                &file,
                self.parquet.metadata(),
                &group,
                column,
                &*test,
            )? {
                Some(passing) => {
                    passing.ranges().iter().for_each(|range| found.push(range.clone()));
                }
                None => return Ok(None),
            }
        }
        Ok(Some(found.and(rows)))
    }

    /// The number of rows in the pages that contain these rows.
    pub(crate) fn rows_around(&self, rows: &RowRanges) -> u64 {
        self.covered(rows).len()
    }

    fn read_pages(
        &self,
        rows: &RowRanges,
        wanted: Projection<'_>,
        keep: bool,
        visit: &mut RowVisitor<'_>,
    ) -> Result<(), ShardError> {
        if rows.is_empty() {
            return Ok(());
        }
        let read = RowRead::new(self, rows, self.wanted_fields(wanted), keep);
        let covered = self.covered(rows).len();

        // A search of JSON lines reads nearly all columns. For whole pages, the decoders need a
        // third less time.
        let searches_pages = matches!(wanted, Projection::Candidates(..)) && rows.len() == covered;
        match !searches_pages && rows.len() <= PICKED_ROWS_MAX.max(covered / PICKED_OF) {
            true => read.pick(visit),
            false => read.decode(visit),
        }
    }

    /// Fields that the footer lists as empty, but that have values.
    pub(super) fn filled_among_empty(&self) -> Result<BTreeSet<String>, ShardError> {
        let fields = self.parquet.schema().fields().iter().enumerate();
        let empty: Vec<usize> = fields
            .filter(|(_, field)| self.empty.contains(field.name()))
            .map(|(number, _)| number)
            .collect();
        let mut filled = BTreeSet::new();
        for batch in RowRead::new(self, &self.all(), WantedFields::of(empty), false).stored()? {
            let batch: RecordBatch = batch?;
            let columns = batch.schema_ref().fields().iter().zip(batch.columns());
            filled.extend(
                columns
                    .filter(|(_, column)| !is_empty_column(column.as_ref()))
                    .map(|(field, _)| field.name().clone()),
            );
        }
        Ok(filled)
    }

    /// Extends rows to the nearest boundaries.
    fn covered(&self, rows: &RowRanges) -> RowRanges {
        let mut covered = RowRanges::default();
        for range in rows.ranges() {
            if covered.ranges().last().is_some_and(|last| range.end <= last.end) {
                continue;
            }
            let start = self.cuts.partition_point(|cut| *cut <= range.start).saturating_sub(1);
            let end = self.cuts.partition_point(|cut| *cut < range.end);
            covered.push(self.cuts[start]..self.cuts[end.min(self.cuts.len() - 1)]);
        }
        covered
    }

    /// Rows by row group.
    fn groups(&self, rows: &RowRanges) -> Vec<GroupRows> {
        let mut first = 0;
        let mut groups = Vec::new();
        for (group, metadata) in self.parquet.metadata().row_groups().iter().enumerate() {
            let end = u32::try_from(metadata.num_rows()).unwrap_or(0).saturating_add(first);
            let inside = rows.within(first..end);
            if !inside.is_empty() {
                let ranges = inside
                    .ranges()
                    .iter()
                    .map(|range| range.start - first..range.end - first)
                    .collect();
                groups.push(GroupRows { group, first, ranges });
            }
            first = end;
        }
        groups
    }
}

fn open_index(
    meta: &ShardMeta,
    file: &ShardFile,
    parquet: &ArrowReaderMetadata,
    has_sections: bool,
) -> Index {
    let rows = u32::try_from(meta.rows).unwrap_or(u32::MAX);
    let opened = footer_entry(parquet, INDEX_KEY).and_then(|index: IndexDescription| {
        ShardIndex::open(
            meta.signal,
            rows,
            IndexDirectory::new(file.clone(), index.files, has_sections),
            index.pages,
            index.cover,
            index.outliers,
        )
    });
    opened.map_or_else(
        |error| Index::Damaged(error.to_string()),
        |index| Index::Open(Box::new(index)),
    )
}

#[cfg(test)]
impl ShardReader {
    /// The byte ranges of the index files.
    pub(super) fn index_ranges(&self) -> Vec<std::ops::Range<usize>> {
        let index: IndexDescription =
            footer_entry(&self.parquet, INDEX_KEY).expect("the shard has an index");
        index
            .files
            .iter()
            .map(|file| file.offset as usize..(file.offset + file.bytes) as usize)
            .collect()
    }
}

#[cfg(test)]
mod tests;
