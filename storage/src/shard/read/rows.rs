//! Turns some rows of a shard into batches: few by point reads, many by Parquet's decoders.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions, RecordBatchReader as _};
use arrow::compute::concat_batches;
use arrow::datatypes::{FieldRef, Schema};
use parquet::arrow::arrow_reader::{ParquetRecordBatchReader, RowGroups as _, RowSelection};
use parquet::arrow::{FieldLevels, ProjectionMask, parquet_to_arrow_field_levels};

use super::projection::WantedFields;
use super::{RowVisitor, ShardReader};
use crate::legacy::PlaceKind;
use crate::model::RecordsView;
use crate::shard::file::ShardFile;
use crate::shard::index::Candidates;
use crate::shard::map_read::{MapColumns, MapReader};
use crate::shard::page_reader::{GroupRows, SelectedPages};
use crate::shard::point_read::PointReader;
use crate::shard::row_ranges::RowRanges;
use crate::shard::{ShardError, stored_form};

/// The number of rows in a batch.
const BATCH_ROWS: usize = 8_192;

type Columns = Vec<(FieldRef, ArrayRef)>;

/// One read of a shard.
pub(super) struct RowRead<'a> {
    shard: &'a ShardReader,
    file: ShardFile,
    rows: &'a RowRanges,
    wanted: WantedFields<'a>,
    /// The rows that may have a wanted entry in the map.
    with_entries: Candidates,
    /// Whether pages are cached for the next read.
    keep: bool,
}

impl<'a> RowRead<'a> {
    pub(super) fn new(
        shard: &'a ShardReader,
        rows: &'a RowRanges,
        wanted: WantedFields<'a>,
        keep: bool,
    ) -> RowRead<'a> {
        let file = shard.file_for(rows, &wanted);
        let mut read = RowRead { shard, file, rows, wanted, with_entries: Candidates::All, keep };
        if let Some(columns) = read.wanted.entries
            && read.map().is_some()
            && !shard.is_narrow(&shard.covered(rows))
        {
            read.with_entries = shard.rows_with_attributes(columns);
        }
        read
    }

    /// Many rows: decoded by the parquet crate, page by page.
    pub(super) fn decode(&self, visit: &mut RowVisitor<'_>) -> Result<(), ShardError> {
        let map = self.map().filter(|_| self.wanted.entries.is_some());
        let mut parts = self.rows.in_parts();
        for batch in self.decoded(self.rows, &self.fields_without(map))? {
            let batch: RecordBatch = batch?;
            let numbers = parts.next(batch.num_rows());
            let batch = match map {
                Some(map) => {
                    let columns = [columns_of(&batch), self.read_map(map, &numbers)?].concat();
                    batch_of(columns, numbers.len())?
                }
                None => batch,
            };
            if !self.pass(batch, &numbers, visit)? {
                break;
            }
        }
        Ok(())
    }

    /// Few rows: point reads. Columns that do not support them are decoded.
    pub(super) fn pick(&self, visit: &mut RowVisitor<'_>) -> Result<(), ShardError> {
        let (shard, map) = (self.shard, self.map());
        let (picked, others): (Vec<usize>, Vec<usize>) =
            self.fields_without(map).into_iter().partition(|field| shard.picked[*field].is_some());
        for group in shard.groups(self.rows) {
            let local = group.rows();
            let numbers: Vec<u32> = local.iter().map(|row| group.first + row).collect();
            let picker = self.picker(&group, &local);
            let mut columns = Vec::with_capacity(self.wanted.fields.len());
            for column in picked.iter().filter_map(|field| shard.picked[*field].as_ref()) {
                columns.push((column.field.clone(), picker.array(column)?));
            }
            if let Some(map) = map {
                columns.extend(self.read_map(map, &numbers)?);
            }
            if !others.is_empty() {
                let parts = self.decoded(&RowRanges::of_rows(numbers.clone()), &others)?;
                let schema = parts.schema();
                let batch = concat_batches(&schema, &parts.collect::<Result<Vec<_>, _>>()?)?;
                columns.extend(columns_of(&batch));
            }
            if !self.pass(batch_of(columns, numbers.len())?, &numbers, visit)? {
                break;
            }
        }
        Ok(())
    }

    /// All wanted fields as they are stored.
    pub(super) fn stored(&self) -> Result<ParquetRecordBatchReader, ShardError> {
        self.decoded(self.rows, &self.wanted.fields)
    }

    fn pass(
        &self,
        mut stored: RecordBatch,
        numbers: &[u32],
        visit: &mut RowVisitor<'_>,
    ) -> Result<bool, ShardError> {
        let signal = self.shard.meta.signal;
        if self.wanted.has_places {
            stored = self.shard.with_places(stored, PlaceKind::of_read(self.shard.meta.format))?;
        }
        let Some(pattern) = self.wanted.pattern else {
            return visit(&RecordsView::new(signal, &stored_form::join(signal, stored)?), numbers);
        };
        let (batch, numbers) = stored_form::join_candidates(signal, stored, numbers, pattern)?;
        visit(&RecordsView::new(signal, &batch), &numbers)
    }

    /// The columns of the map, if it is wanted.
    fn map(&self) -> Option<&'a MapColumns> {
        self.shard.map.as_ref().filter(|map| self.wanted.fields.contains(&map.fields[0]))
    }

    fn fields_without(&self, map: Option<&MapColumns>) -> Vec<usize> {
        let is_other = |field: &usize| map.is_none_or(|map| !map.fields.contains(field));
        self.wanted.fields.iter().copied().filter(is_other).collect()
    }

    fn read_map(&self, map: &MapColumns, numbers: &[u32]) -> Result<Columns, ShardError> {
        let mut reader =
            MapReader::new(map, self.shard.parquet.schema(), self.wanted.entries, numbers.len());
        let all =
            numbers.first().zip(numbers.last()).map_or(0..0, |(first, last)| *first..last + 1);
        let ranges = match &self.with_entries {
            Candidates::All => RowRanges::of(all),
            Candidates::Rows(rows) => rows.within(all),
        };
        for group in self.shard.groups(&ranges) {
            for range in &group.ranges {
                let place = |row| numbers.partition_point(|number| *number < group.first + row);
                let places = place(range.start)..place(range.end);
                let rows =
                    Vec::from_iter(numbers[places.clone()].iter().map(|it| it - group.first));
                reader.add(&self.picker(&group, &rows), places.start)?;
            }
        }
        Ok(reader.finish())
    }

    fn picker<'p>(&'p self, group: &GroupRows, rows: &'p [u32]) -> PointReader<'p> {
        let metadata = self.shard.parquet.metadata();
        PointReader { file: &self.file, metadata, group: group.group, rows, keep: self.keep }
    }

    fn decoded(
        &self,
        rows: &RowRanges,
        fields: &[usize],
    ) -> Result<ParquetRecordBatchReader, ShardError> {
        let covered = self.shard.covered(rows);
        let chunks = SelectedPages {
            file: self.file.clone(),
            metadata: self.shard.parquet.metadata().clone(),
            groups: self.shard.groups(&covered).into(),
            keep: self.keep,
        };
        let selection = (covered != *rows).then(|| {
            RowSelection::from_consecutive_ranges(places_in(rows, &covered), chunks.num_rows())
        });
        let batch_rows = usize::try_from(rows.len()).unwrap_or(usize::MAX).min(BATCH_ROWS);
        Ok(ParquetRecordBatchReader::try_new_with_row_groups(
            &self.levels(fields)?,
            &chunks,
            batch_rows,
            selection,
        )?)
    }

    /// How the parquet crate decodes these fields.
    fn levels(&self, fields: &[usize]) -> Result<FieldLevels, ShardError> {
        let parquet = &self.shard.parquet;
        let description = parquet.parquet_schema();
        let mask = ProjectionMask::roots(description, fields.iter().copied());
        Ok(parquet_to_arrow_field_levels(description, mask, Some(parquet.schema().fields()))?)
    }
}

fn columns_of(batch: &RecordBatch) -> Columns {
    batch.schema_ref().fields().iter().cloned().zip(batch.columns().iter().cloned()).collect()
}

fn batch_of(columns: Columns, rows: usize) -> Result<RecordBatch, ShardError> {
    let (fields, arrays): (Vec<FieldRef>, Vec<ArrayRef>) = columns.into_iter().unzip();
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    Ok(RecordBatch::try_new_with_options(Arc::new(Schema::new(fields)), arrays, &options)?)
}

/// The positions of rows within the rows that cover them.
fn places_in(rows: &RowRanges, covered: &RowRanges) -> impl Iterator<Item = Range<usize>> {
    let mut before = 0;
    let mut places = Vec::with_capacity(rows.ranges().len());
    for cover in covered.ranges() {
        let place = |row: u32| before + (row - cover.start) as usize;
        places.extend(
            rows.within(cover.clone())
                .ranges()
                .iter()
                .map(|range| place(range.start)..place(range.end)),
        );
        before = place(cover.end);
    }
    places.into_iter()
}
