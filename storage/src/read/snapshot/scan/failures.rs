//! Adds what a scan could not read to its coverage.

use super::ScanError;
use crate::model::{Coverage, ReadError, SHARD_FAILURE};
use crate::shard::ShardMeta;

/// Returns the result of reading a batch; none if it cannot be read.
pub(crate) fn note_batch<T>(
    coverage: &mut Coverage,
    read: Result<T, ScanError>,
) -> Result<Option<T>, ReadError> {
    match read {
        Ok(result) => Ok(Some(result)),
        Err(ScanError::Cancelled) => Err(ReadError::Cancelled),
        Err(ScanError::Unreadable(failure)) => {
            coverage.add_failures(vec![failure]);
            Ok(None)
        }
    }
}

/// Logs and notes the failure of a shard, if it cannot be read.
pub(crate) fn note_shard(
    coverage: &mut Coverage,
    shard: &ShardMeta,
    read: Result<(), ScanError>,
) -> Result<(), ReadError> {
    match read {
        Ok(()) => Ok(()),
        Err(ScanError::Cancelled) => Err(ReadError::Cancelled),
        Err(ScanError::Unreadable(reason)) => {
            let failure = format!("{SHARD_FAILURE}{} cannot be read: {reason}", shard.path);
            tracing::error!("{failure}");
            coverage.add_failures(vec![failure]);
            Ok(())
        }
    }
}
