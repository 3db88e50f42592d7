//! Determines what a read needs of a shard: its fields, and the bytes to fetch ahead.

use super::ShardReader;
use crate::model::{ORIGINAL_KEY, attribute_column, column};
use crate::predicate::RequiredColumns;
use crate::shard::file::ShardFile;
use crate::shard::line_templates::{APP_TEMPLATE_COLUMN, TEMPLATE_COLUMN, ValuePattern};
use crate::shard::page_reader::GroupRows;
use crate::shard::parquet_metadata::{chunk_ranges, page_ranges};
use crate::shard::row_ranges::RowRanges;

/// In a shard with sections, a read of at most one in so many rows fetches only its own pages.
const NARROW_OF: u64 = 8;

/// The columns to read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Projection<'a> {
    /// Every column.
    Records,
    /// Only these columns.
    Columns(&'a RequiredColumns),
    /// The same, for a caller that reads the records of the matching rows next.
    Lookup(&'a RequiredColumns),
    /// The same, for a search with this pattern. Rows that cannot match may be left out.
    Candidates(&'a RequiredColumns, &'a ValuePattern),
}

/// A projection in one shard.
pub(super) struct WantedFields<'a> {
    /// The places in the schema of the fields that are not empty, ascending.
    pub(super) fields: Vec<usize>,
    /// Which entries of the map are needed; none for all, in their places.
    pub(super) entries: Option<&'a RequiredColumns>,
    /// Whether the places of messages are needed, also if the shard has none.
    pub(super) has_places: bool,
    /// Whether the caller reads further rows and columns next.
    pub(super) is_lookup: bool,
    /// The pattern of the search for which they are read.
    pub(super) pattern: Option<&'a ValuePattern>,
}

impl WantedFields<'_> {
    /// These fields as they are stored.
    pub(super) fn of(fields: Vec<usize>) -> Self {
        WantedFields { fields, entries: None, has_places: false, is_lookup: false, pattern: None }
    }
}

impl ShardReader {
    pub(super) fn wanted_fields<'a>(&self, wanted: Projection<'a>) -> WantedFields<'a> {
        let (columns, pattern) = match wanted {
            Projection::Records => (None, None),
            Projection::Columns(columns) | Projection::Lookup(columns) => (Some(columns), None),
            Projection::Candidates(columns, pattern) => (Some(columns), Some(pattern)),
        };
        let is_asked = |name: &str| columns.is_none_or(|columns| self.is_wanted(columns, name));
        let signal = self.meta.signal;
        let has_app_lines = is_asked(APP_TEMPLATE_COLUMN);
        let is_in_app_lines = |name: &str| has_app_lines && self.app_lines.needs(signal, name);
        // The template of an application's line may refer to the original line.
        let has_originals = is_asked(TEMPLATE_COLUMN) || is_in_app_lines(TEMPLATE_COLUMN);
        let is_in_lines =
            |name: &str| is_in_app_lines(name) || has_originals && self.lines.needs(signal, name);
        let is_wanted =
            |name: &str| !self.empty.contains(name) && (is_asked(name) || is_in_lines(name));
        let fields = self.parquet.schema().fields().iter().enumerate();
        let fields = fields.filter(|(_, field)| is_wanted(field.name()));
        WantedFields {
            fields: fields.map(|(number, _)| number).collect(),
            entries: columns
                .filter(|it| !it.contain_every_attribute() && !is_in_lines(column::ATTRIBUTES)),
            has_places: is_asked(column::MESSAGE_PLACE),
            is_lookup: matches!(wanted, Projection::Lookup(_)),
            pattern,
        }
    }

    fn is_wanted(&self, columns: &RequiredColumns, name: &str) -> bool {
        match name {
            column::RESOURCE => columns.contain_resource_of(|| self.fields()),
            column::TIME_NANOS => columns.contain(self.meta.signal.time_column()),
            TEMPLATE_COLUMN => columns.contain(&attribute_column(ORIGINAL_KEY)),
            APP_TEMPLATE_COLUMN => columns.contain(column::APP_LINE),
            column::REQUEST_ID | column::REQUEST_ID_KEY => {
                columns.contain(name) || columns.contain_attribute_of(&self.request_keys)
            }
            column::ATTRIBUTES | column::ATTRIBUTE_TYPES => {
                columns.contain(name)
                    && self
                        .general_keys
                        .as_ref()
                        .is_none_or(|keys| columns.contain_attribute_of(keys))
            }
            _ => match columns.keys_within(name) {
                Some((within, keys)) => {
                    self.fields().is_none_or(|fields| fields.may_hold_within(within, &keys, true))
                }
                None => columns.contain(name),
            },
        }
    }

    /// Whether a read of [`Projection::Candidates`] may leave out rows.
    pub(crate) fn may_have_json_lines(&self) -> bool {
        self.app_lines.may_have_objects()
    }

    /// Whether the pages with these rows are those of a few sections.
    pub(super) fn is_narrow(&self, covered: &RowRanges) -> bool {
        self.has_sections() && covered.len() * NARROW_OF <= self.meta.rows
    }

    /// The file for a read of some rows. A cache of the store fetches what it names with the first
    /// page that it lacks.
    pub(super) fn file_for(&self, rows: &RowRanges, wanted: &WantedFields<'_>) -> ShardFile {
        let (metadata, covered) = (self.parquet.metadata(), self.covered(rows));
        let groups: Vec<GroupRows> = self.groups(&covered);
        if !wanted.is_lookup && self.is_narrow(&covered) {
            return self.file.reading_only(page_ranges(metadata, &groups, &wanted.fields));
        }
        let all = wanted.is_lookup.then(|| self.wanted_fields(Projection::Records).fields);
        let groups = groups.iter().map(|rows| rows.group);
        let fields = all.as_ref().unwrap_or(&wanted.fields);
        self.file.reading_ahead(chunk_ranges(metadata, groups, fields))
    }
}
