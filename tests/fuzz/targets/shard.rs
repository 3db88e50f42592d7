//! Reads a shard: its footer, columns, index and pages. Panics in other crates must be caught and
//! reported.

use std::sync::LazyLock;

use bytes::Bytes;
use needle_query::{Query, summarize};
use needle_storage::predicate::Predicate;
use needle_storage::{BodyFormat, fuzzing};

use super::decode;
use crate::files::{Kind, of_store};
use crate::{Target, fix_checksums};

pub(super) const SHARD: Target = Target {
    name: "shard",
    read: |input| shard(input, fix_checksums::shard),
    seeds: || of_store(Kind::Shard),
    words: &[
        "needle.shard",
        "needle.index",
        "needle.blocks",
        "needle.tail",
        "PAR1",
        "\"block_bytes\":0",
        "\"page_bits\":64",
        "\"bucket_bits\":64",
        "\"offset\":18446744073709551615",
        "\"entries\":4294967295",
        "\"format\":3",
        "\"rows\":4294967296",
        "\"signal\":\"spans\"",
        "0-4294967295",
        "\"page_rows\":4294967295",
        "\"bytes\":18446744073709551615",
    ],
    bytes_max: 96 << 10,
    memory_bytes: 64 << 20,
    soak_runs: 300,
};
pub(super) const LARGE_SHARD: Target =
    Target { name: "large_shard", seeds: large_seeds, soak_runs: 100, ..SHARD };
pub(super) const COMPOUND: Target = Target {
    name: "compound",
    read: |input| shard(input, fix_checksums::compound),
    seeds: compound_seeds,
    ..SHARD
};

/// The outliers of a large shard decide the first one, and a dictionary decides the second.
static CONDITIONS: LazyLock<[Predicate; 4]> = LazyLock::new(|| {
    let queries = ["attr.took>=500", "service:shop", "*aid*", "/pa.d/"];
    queries.map(|query| Query::parse(query).unwrap().filter().clone())
});

fn shard(input: &[u8], fix: fn(&mut [u8])) {
    let Some(bytes) = fix_checksums::chosen(input, fix) else { return };
    if let Err(reason) = fuzzing::searched_shard(&bytes.into(), &*CONDITIONS) {
        assert!(!reason.is_empty());
    }
}

fn shard_of(lines: &str) -> Bytes {
    fuzzing::shard_of(&decode(BodyFormat::TextLogs, lines.as_bytes()).unwrap()).unwrap()
}

/// Builds shards with the parts that small ones lack: outliers, typed columns, line templates and
/// a packed list of fields.
fn large_seeds() -> Vec<Vec<u8>> {
    let json = |row: usize| {
        let service = ["shop", "mail"][row % 2];
        let took = if row.is_multiple_of(500) { 900 } else { row % 3 };
        format!("{{\"service\":\"{service}\",\"msg\":\"paid \\u00e4\",\"took\":{took}}}\n")
    };
    let text = |row: usize| {
        format!(
            "2026-06-01T12:00:{:02}.250Z INFO paid request_id=request-{row:08} n=1.5\n",
            row % 60
        )
    };
    let sparse = |row: usize| format!("{{\"a{row}\":1,\"b{row}\":1}}\n");
    let shards = [
        shard_of(&String::from_iter((0..4_100).map(json))),
        shard_of(&String::from_iter((0..300).map(text))),
        shard_of(&String::from_iter((0..510).map(sparse))),
    ];
    for condition in CONDITIONS[..2].chunks(1) {
        assert!(fuzzing::searched_shard(&shards[0], condition).unwrap() > 0, "{condition:?}");
    }
    shards.map(|shard| [&[1], &shard[..]].concat()).into()
}

fn compound_seeds() -> Vec<Vec<u8>> {
    let segments = ["ERROR refused", r#"{"msg":"paid","request_id":"req-7"}"#].map(shard_of);
    let file = fuzzing::compound_of(&segments, summarize).unwrap();
    assert_eq!(fuzzing::shard(&file.clone().into()), Ok((2, Vec::new())));
    [0, 1].map(|first| [&[first], file.as_slice()].concat()).into()
}
