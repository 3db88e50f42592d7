//! Computes the rollups of a compound shard again, and compares them with the stored ones.

use bytes::Bytes;

use crate::read::snapshot::{Summarizer, summarize};
use crate::shard::{Directory, unpack};

/// The stored files that differ from their records, in a shard whose bytes are intact. A file that
/// this version does not compute has only its checksum.
pub(crate) fn wrong_rollups(summarizer: Summarizer, path: &str, file: &Bytes) -> Vec<String> {
    let Ok(Some((_, directory))) = Directory::of_file(path, file) else { return Vec::new() };
    let mut faults = Vec::new();
    for (number, rollup) in directory.rollups.iter().enumerate() {
        let segments = directory.segments[rollup.segments.clone()].iter();
        let segments: Vec<_> =
            segments.map(|it| (it.as_ref().clone(), it.bytes_in(file))).collect();
        let computed = summarize(summarizer, &segments, &|| false).expect("nothing cancels it");
        let is_wrong = |(name, content): &(String, Vec<u8>)| {
            let stored = rollup.files.get(name).map(|it| unpack(&it.of_file(file)?));
            stored.is_some_and(|stored| !stored.is_ok_and(|stored| stored == *content))
        };
        faults.extend(computed.into_iter().filter(is_wrong).map(|(name, _)| {
            format!("the file {name} of its rollup {number} does not match the records")
        }));
    }
    faults
}
