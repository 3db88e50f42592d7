//! Computes the rollups of a compound shard again, and compares them with the stored ones.

use bytes::Bytes;

use crate::model::{RecordsView, Signal, column};
use crate::predicate::RequiredColumns;
use crate::read::snapshot::{Summarizer, summarize};
use crate::shard::{Directory, Projection, ShardMeta, ShardReader, unpack};

/// The stored files that differ from their records, in a shard whose bytes are intact. A file that
/// this version does not compute has only its checksum.
pub(crate) fn wrong_rollups(summarizer: Summarizer, path: &str, file: &Bytes) -> Vec<String> {
    let Ok(Some((_, directory))) = Directory::of_file(path, file) else { return Vec::new() };
    let mut faults = Vec::new();
    for (number, rollup) in directory.rollups.iter().enumerate() {
        let segments = directory.segments[rollup.segments.clone()].iter();
        let segments: Vec<_> =
            segments.map(|it| (it.as_ref().clone(), it.bytes_in(file))).collect();
        if segments.iter().any(|(segment, bytes)| lacks_message_places(segment, bytes)) {
            continue;
        }
        let computed =
            summarize(summarizer, None, &segments, &|| false).expect("nothing cancels it");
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

/// Whether a segment has logs without a stored place. The parser of another version has found the
/// messages that its rollup counts, so a difference would not prove damage.
fn lacks_message_places(segment: &ShardMeta, bytes: &Bytes) -> bool {
    let mut has_all = true;
    let mut visit = |view: &RecordsView<'_>, _: &[u32]| {
        has_all = (0..view.len()).all(|row| view.has_ordinary_place(row));
        Ok(has_all)
    };
    let places = RequiredColumns::default().with(&[column::MESSAGE_PLACE]);
    let read = ShardReader::of_bytes(segment, bytes.clone())
        .and_then(|reader| reader.read(&reader.all(), Projection::Columns(&places), &mut visit));
    segment.signal == Signal::Logs && read.is_ok() && !has_all
}
