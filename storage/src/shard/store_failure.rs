//! Tells a failure of the store from damage of a shard. Arrow turns the errors of Parquet into text
//! (`From<ParquetError> for ArrowError`), so the cause is noted where the read fails. A shard is
//! read on the thread of the caller.

use std::cell::Cell;
use std::io;

use futures::executor::block_on;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt as _};

/// Why a shard could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadFault {
    /// The object store or the disk did not deliver its bytes. The next try may succeed.
    Store,
    /// The object is missing, is cut, or has bytes that this version cannot decode.
    Damage,
}

thread_local! {
    /// The fault so far, while [`classify_read`] runs.
    static FAULT: Cell<Option<ReadFault>> = const { Cell::new(None) };
}

/// Runs a function that reads a shard. Returns its result, and the cause if that is an error.
pub(crate) fn classify_read<T>(read: impl FnOnce() -> T) -> (T, ReadFault) {
    let outer = FAULT.replace(Some(ReadFault::Damage));
    let result = read();
    (result, FAULT.replace(outer).unwrap_or(ReadFault::Damage))
}

/// Notes that a range of an object, which should have this length, could not be read.
pub(super) fn note(error: Error, objects: &dyn ObjectStore, path: &Path, bytes: u64) -> io::Error {
    // Stores have no common error for a range beyond the end.
    let is_cut = || block_on(objects.head(path)).is_ok_and(|found| found.size < bytes);
    if FAULT.get().is_some() && !matches!(error, Error::NotFound { .. }) && !is_cut() {
        FAULT.set(Some(ReadFault::Store));
    }
    io::Error::other(error)
}
