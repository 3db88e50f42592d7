//! Reads a file of the id index: header, tables and blocks.

use std::collections::BTreeSet;

use bytes::Bytes;
use needle_storage::fuzzing;

use crate::files::{Kind, of_store};
use crate::{Target, fix_checksums};

pub(super) const ID_INDEX: Target = Target {
    name: "id_index",
    read: id_index,
    seeds: || of_store(Kind::IdIndex),
    words: &["NDLI\x01", "\u{0}\u{0}\u{0}\u{0}", "\x7f\x7f\x7f\x7f"],
    bytes_max: 16 << 10,
    memory_bytes: 1 << 20,
    soak_runs: 20_000,
};

fn id_index(input: &[u8]) {
    let Some(bytes) = fix_checksums::chosen(input, fix_checksums::run).map(Bytes::from) else {
        return;
    };
    let keys = BTreeSet::from([0, 1 << 40, u64::MAX, u64::from(crc32fast::hash(&bytes)) << 32]);
    let missed = fuzzing::id_index_run(&bytes, &BTreeSet::from([0, 1, 2, u64::MAX]), &keys);
    match missed {
        Ok(missed) => assert!(missed <= keys.len(), "it misses {missed} of {keys:?}"),
        Err(reason) => assert!(!reason.is_empty()),
    }
}
