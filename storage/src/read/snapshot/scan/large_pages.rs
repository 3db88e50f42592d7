//! Limits the memory of scans in shards of large records. A page of a shard ends by rows, and is
//! decoded as a whole. So a scan reads large ones on its own thread only, and charges them first.

use std::cell::Cell;

use super::ScanError;
use crate::predicate::RequiredColumns;
use crate::read::snapshot::Snapshot;
use crate::shard::{RowRanges, ShardReader};

thread_local! {
    static IS_READING_AHEAD: Cell<bool> = const { Cell::new(false) };
}

/// Reads a source ahead of its turn. None if the read was cancelled or has met a large page.
pub(in crate::read::snapshot) fn read_ahead(
    read: impl FnOnce() -> Result<(), ScanError>,
) -> Option<Result<(), ScanError>> {
    let outer = IS_READING_AHEAD.replace(true);
    let outcome = read();
    IS_READING_AHEAD.set(outer);
    Some(outcome).filter(|outcome| !matches!(outcome, Err(ScanError::Cancelled)))
}

impl Snapshot {
    /// Whether this thread may decode some columns of some rows. If not, its scan ends as
    /// cancelled.
    pub(in crate::read::snapshot) fn may_decode(
        &self,
        reader: &ShardReader,
        rows: &RowRanges,
        columns: impl FnOnce() -> RequiredColumns,
    ) -> bool {
        let bytes_min = self.cache.page_bytes_max / 2;
        reader
            .large_page_bytes(rows, columns, bytes_min)
            .is_none_or(|bytes| !IS_READING_AHEAD.get() && self.hold_scanned_page(bytes))
    }
}
