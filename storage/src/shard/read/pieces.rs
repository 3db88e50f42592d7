//! Divides the rows of a read into *pieces* whose whole records can be in memory at once.
//!
//! A shard does not know the size of a row, and its pages end by rows. But the page index has the
//! length of the texts of each page, and that bounds the size of any of its rows.

use arrow::datatypes::DataType;

use super::{Projection, ShardReader};
use crate::predicate::RequiredColumns;
use crate::shard::row_ranges::RowRanges;

/// The pages of a piece have at most so many bytes together, unless it has only one.
const PIECE_BYTES_MAX: usize = if cfg!(test) { 256 << 10 } else { 8 << 20 };

/// Some rows that are read together.
#[derive(Debug, Default)]
pub(crate) struct RowPiece {
    pub(crate) rows: RowRanges,
    /// The number of all rows of their pages.
    pub(crate) page_rows: usize,
    /// The size of these pages after decoding.
    pub(crate) page_bytes: usize,
}

impl RowPiece {
    /// Whether it is a single page that is too large to be read unnoticed.
    pub(crate) fn is_large(&self) -> bool {
        self.page_bytes > PIECE_BYTES_MAX
    }
}

impl ShardReader {
    /// The pieces of some rows, in row order.
    pub(crate) fn pieces(&self, rows: &RowRanges) -> Vec<RowPiece> {
        let mut pieces: Vec<RowPiece> = Vec::new();
        for (page, bytes) in self.pages.iter().zip(self.whole_page_bytes()) {
            let wanted = rows.within(page.rows.clone());
            if wanted.is_empty() {
                continue;
            }
            if pieces.last().is_none_or(|last| last.page_bytes + bytes > PIECE_BYTES_MAX) {
                pieces.push(RowPiece::default());
            }
            let piece = pieces.last_mut().expect("there is one now");
            wanted.ranges().iter().for_each(|range| piece.rows.push(range.clone()));
            piece.page_rows += page.rows.len();
            piece.page_bytes += bytes;
        }
        pieces
    }

    /// The size of some columns in the largest page with one of some rows, if it is above a bound.
    pub(crate) fn large_page_bytes(
        &self,
        rows: &RowRanges,
        columns: impl FnOnce() -> RequiredColumns,
        bytes_min: usize,
    ) -> Option<usize> {
        let largest = |sizes: &[usize]| {
            let large = self.pages.iter().zip(sizes).filter(|(_, bytes)| **bytes > bytes_min);
            let wanted = large.filter(|(page, _)| !rows.within(page.rows.clone()).is_empty());
            wanted.map(|(_, bytes)| *bytes).max()
        };
        largest(self.whole_page_bytes())?;
        let columns = columns().of_signal(self.meta.signal);
        let fields = self.wanted_fields(Projection::Columns(&columns)).fields;
        largest(&self.measure_pages(|field| fields.contains(&field)))
    }

    fn whole_page_bytes(&self) -> &[usize] {
        self.page_bytes.get_or_init(|| self.measure_pages(|_| true))
    }

    /// The size of some fields in each page after decoding. Columns of texts state it (Parquet's
    /// `OffsetIndex.unencoded_byte_array_data_bytes`). The pages of the others have equal sizes.
    fn measure_pages(&self, is_wanted: impl Fn(usize) -> bool) -> Vec<usize> {
        let (metadata, schema) = (self.parquet.metadata(), self.parquet.parquet_schema());
        let mut sizes = vec![0_usize; self.pages.len()];
        let mut first_row = 0_i64;
        for (group, indexes) in
            metadata.row_groups().iter().zip(metadata.offset_index().into_iter().flatten())
        {
            for (column, (chunk, index)) in group.columns().iter().zip(indexes).enumerate() {
                let field = schema.get_column_root_idx(column);
                if !is_wanted(field) {
                    continue;
                }
                let field = self.parquet.schema().field(field);
                // The rows of a dictionary share their texts.
                let is_shared = matches!(field.data_type(), DataType::Dictionary(..));
                let bytes_max = if is_shared { chunk.uncompressed_size() } else { i64::MAX };
                let (pages, stated) =
                    (index.page_locations(), index.unencoded_byte_array_data_bytes());
                for (at, page) in pages.iter().enumerate() {
                    let bytes = stated.and_then(|all| all.get(at).copied());
                    let bytes = bytes.unwrap_or(chunk.uncompressed_size() / pages.len() as i64);
                    let bytes = u32::try_from(bytes.min(bytes_max)).unwrap_or(u32::MAX);
                    let row = first_row.saturating_add(page.first_row_index);
                    let own = self.pages.partition_point(|it| i64::from(it.rows.end) <= row);
                    if let Some(size) = sizes.get_mut(own) {
                        *size += bytes as usize;
                    }
                }
            }
            first_row = first_row.saturating_add(group.num_rows());
        }
        sizes
    }
}
