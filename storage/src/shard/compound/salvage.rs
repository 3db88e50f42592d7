//! Finds the intact segments of a damaged compound shard, also without its directory.

use bytes::Bytes;
use memchr::memmem;

use crate::shard::{VerifiedShard, verify_shard};

/// A Parquet file begins and ends with these bytes.
const MAGIC: &[u8] = b"PAR1";
/// A segment has them twice, and further times only in uncompressed text or by chance. This many of
/// their places are tried as the beginning of a segment.
const STARTS_MAX: usize = 64;

/// Each intact segment with its bytes. Its `path` is empty.
pub(crate) fn intact_segments(file: &Bytes) -> Vec<(VerifiedShard, Bytes)> {
    let (mut intact, mut starts) = (Vec::new(), Vec::new());
    for at in memmem::find_iter(file, MAGIC) {
        let segment = starts.iter().rev().take(STARTS_MAX).find_map(|start| {
            let bytes = file.slice(*start..at + MAGIC.len());
            let shard = verify_shard("", &bytes, None).ok()?;
            (shard.faults.is_empty() && !shard.meta.is_compound()).then_some((shard, bytes))
        });
        match segment {
            Some(segment) => {
                intact.push(segment);
                starts.clear();
            }
            None => starts.push(at),
        }
    }
    intact
}
