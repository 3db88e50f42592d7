//! Creates the folder that is damaged. It contains all types of files of a data folder, and the
//! expected records are known.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use needle_ingest::{IngestSettings, decoder};
use needle_storage::model::{Record, RecordId, Tenant};
use needle_storage::predicate::{IdKind, IdTest, Predicate, TextTest};
use needle_storage::{
    BodyFormat, ExcludedRecords, OpenError, RawRequest, Search, ShardReport, SharedDecoder, Store,
    StoreSettings, WriteRequest, check,
};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span};
use prometheus_client::registry::Registry;
use prost::Message as _;

const RECORDS_OF_A_BATCH: u64 = 60;
const DELETED: &str = "order-2-7";

/// How the program ended. After a crash, the newest rows of the catalog are in its journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Crash,
    Closed,
}

/// The files of a folder after the program ended.
pub(crate) struct Original {
    /// The files by their path in the folder.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    pub(crate) records: BTreeMap<RecordId, Record>,
    /// The deleted records. A repair that loses a deletion reports this, and may restore them.
    pub(crate) deleted: BTreeMap<RecordId, Record>,
    /// The queries and their expected results.
    pub(crate) answers: Vec<(String, Predicate, BTreeSet<RecordId>)>,
    /// The shard of each record, or `None` for records in the log.
    pub(crate) shard_of: BTreeMap<RecordId, Option<String>>,
}

impl Original {
    /// Creates logs and spans in merged and in new shards. Some records are deleted, and some are
    /// only in the log.
    pub(crate) fn make(end: End) -> Original {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let (files, deleted) = runtime.block_on(async {
            let store = open(folder.path()).unwrap();
            for part in 0..3 {
                append(&store, part).await;
                store.flush().await.unwrap();
                if part == 1 {
                    store.merge().await.unwrap();
                }
            }
            let test = IdTest::of(IdKind::Any, DELETED).unwrap();
            let (deleted, _) = search(&store, &Predicate::Id(test.clone()));
            store.delete(&Tenant::default(), test.terms()).await.unwrap();
            drop(store);
            // The rows of the first store are now in the file of the catalog, and those of this one
            // in its journal.
            let store = open(folder.path()).unwrap();
            // The end of a deletion empties the journal, so it comes first.
            finish_maintenance(&store);
            append(&store, 3).await;
            store.flush().await.unwrap();
            finish_maintenance(&store);
            append(&store, 4).await;
            if end == End::Closed {
                drop(store);
            }
            (files_below(folder.path()), by_number(deleted))
        });
        let files: BTreeMap<String, Vec<u8>> = files
            .into_iter()
            .filter(|(path, _)| {
                // No record depends on these.
                !["-shm", "lock", "reserve", "identity"].iter().any(|name| path.ends_with(name))
            })
            .collect();
        assert_eq!(files.iter().find(|(_, bytes)| bytes.is_empty()), None, "nothing to damage");
        let pristine = Copy::of(&files);
        let findings = check(pristine.path(), None).unwrap().findings;
        assert!(findings.iter().all(|finding| finding.found.contains("replaced")), "{findings:?}");
        let shards = shards_of(pristine.path(), &files);
        let store = open(pristine.path()).unwrap();
        let records = by_number(search(&store, &Predicate::All).0);
        let answers = queries().into_iter().map(|(what, predicate)| {
            let numbers = by_number(search(&store, &predicate).0).into_keys().collect();
            (what, predicate, numbers)
        });
        let answers: Vec<(String, Predicate, BTreeSet<RecordId>)> = answers.collect();
        assert!(
            deleted.len() > 1
                && answers.iter().any(|(.., found)| found.is_empty())
                && answers.iter().any(|(.., found)| found.len() > 100)
        );
        assert!(
            records.len() > 500 && shards.len() >= 6,
            "{} records, {} shards",
            records.len(),
            shards.len()
        );
        let shard_of = shard_of_each(&records, &shards);
        assert!(shard_of.values().any(Option::is_none), "some are in the log only");
        Original { shard_of, records, deleted, answers, files }
    }
}

/// A copy of the files, which is removed when this is dropped.
pub(crate) struct Copy(tempfile::TempDir);

impl Copy {
    pub(crate) fn of(files: &BTreeMap<String, Vec<u8>>) -> Copy {
        let folder = tempfile::tempdir().unwrap();
        for (path, bytes) in files {
            let path = folder.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
        Copy(folder)
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }
}

/// Does all that the maintenance thread would do, so that no file changes while it is copied.
fn finish_maintenance(store: &Store) {
    let steps = [Store::tick_purge, Store::tick_merge, Store::tick_id_index, Store::tick_gc];
    while steps.iter().any(|step| step(store).unwrap()) {}
}

/// Opens a store that flushes only when it is told to.
pub(crate) fn open(folder: &Path) -> Result<Arc<Store>, OpenError> {
    let settings = StoreSettings {
        data: folder.to_owned(),
        wal_segment_bytes: 16 << 10,
        flush_interval_ms: 86_400_000,
        disk_reserve_bytes: 0,
        ..StoreSettings::default()
    };
    Store::open(&settings, decode(), &mut Registry::default())
}

fn decode() -> SharedDecoder {
    decoder(&IngestSettings::default())
}

/// Queries for ids in merged shards, in new shards, in the log, of deleted records and without
/// records, and for words.
fn queries() -> Vec<(String, Predicate)> {
    let ids = [
        "order-0-3",
        DELETED,
        "order-3-9",
        "order-4-1",
        "0707070707070707000000000000000b",
        "no-such-order",
    ];
    let ids = ids
        .into_iter()
        .map(|id| (format!("the id {id}"), Predicate::Id(IdTest::of(IdKind::Any, id).unwrap())));
    let words = ["paid", "cart", "nowhere"].into_iter();
    let words = words
        .map(|word| (format!("the word {word}"), Predicate::Text(TextTest::Word(word.to_owned()))));
    ids.chain(words).collect()
}

/// All matching records, oldest first, and the errors.
pub(crate) fn search(store: &Store, predicate: &Predicate) -> (Vec<Record>, Vec<String>) {
    let snapshot = store.snapshot(&Tenant::default());
    let search = Search {
        predicate: predicate.clone(),
        start: None,
        end: None,
        ascending: true,
        after: None,
        limit: usize::MAX,
    };
    let found = match predicate {
        Predicate::Id(test) => {
            snapshot.by_ids(&test.terms(), &ExcludedRecords::nothing(), &|| false)
        }
        _ => snapshot.search(&search, &|| false),
    };
    let found = found.unwrap();
    (found.records, found.coverage.failures)
}

fn by_number(records: Vec<Record>) -> BTreeMap<RecordId, Record> {
    records.into_iter().map(|record| (record.common().record_id, record)).collect()
}

/// The shards in a folder, without those that were replaced by a merge.
fn shards_of(folder: &Path, files: &BTreeMap<String, Vec<u8>>) -> Vec<(String, ShardReport)> {
    let replaced = check(folder, None).unwrap().findings;
    let shards = files.keys().filter(|path| {
        path.ends_with(".parquet") && replaced.iter().all(|finding| finding.path != **path)
    });
    shards.map(|path| (path.clone(), ShardReport::read(&folder.join(path)).unwrap())).collect()
}

/// The shard of each record, or `None` for records in the log.
fn shard_of_each(
    records: &BTreeMap<RecordId, Record>,
    shards: &[(String, ShardReport)],
) -> BTreeMap<RecordId, Option<String>> {
    let shard_of = records.iter().map(|(number, record)| {
        let signal = if matches!(record, Record::Log(_)) { "logs" } else { "spans" };
        let holds = |shard: &ShardReport| {
            shard.signal == signal && (shard.record_min..=shard.record_max).contains(&number.0)
        };
        let shard = shards.iter().find(|(_, shard)| holds(shard)).map(|(path, _)| path.clone());
        (*number, shard)
    });
    shard_of.collect()
}

fn files_below(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut folders: Vec<PathBuf> = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in std::fs::read_dir(next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                files.insert(
                    path.strip_prefix(folder).unwrap().display().to_string(),
                    std::fs::read(&path).unwrap(),
                );
            }
        }
    }
    files
}

/// Stores a batch of logs and one of spans.
async fn append(store: &Store, part: u64) {
    for _ in 0..2 {
        send(store, BodyFormat::JsonLogs, logs(part)).await;
    }
    send(store, BodyFormat::OtlpTracesProtobuf, spans(part)).await;
}

async fn send(store: &Store, format: BodyFormat, body: Vec<u8>) {
    let request = RawRequest {
        tenant: Tenant::default(),
        format,
        arrival: needle_storage::model::UnixNanos(1),
        service: None,
        timezone: None,
        options: Vec::new(),
        body: body.into(),
    };
    let mut decoded = decode().decode(&request).unwrap();
    // Two batches differ only in their numbers, and must not be treated as duplicates.
    decoded.has_own_timestamps = false;
    store.append(WriteRequest { request, decoded, idempotency_key: None }).await.unwrap();
}

fn logs(part: u64) -> Vec<u8> {
    let line = |n: u64| {
        let time = 1_700_000_000_000 + part * 10_000 + n * 13;
        let mixed = n.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ part;
        format!(
            "{{\"time\":{time},\"service\":\"svc-{}\",\"level\":\"info\",\"msg\":\"order {n} of \
             {part} paid {mixed:x}\",\"request_id\":\"order-{part}-{}\",\"n\":{n},\"ratio\":{n}.5}}\n",
            n % 3,
            n / 4
        )
    };
    (0..RECORDS_OF_A_BATCH).map(line).collect::<String>().into_bytes()
}

fn spans(part: u64) -> Vec<u8> {
    let span = |n: u64| Span {
        trace_id: [[7; 8], (part * 1_000 + n / 5 + 1).to_be_bytes()].concat(),
        span_id: (part * 1_000 + n + 1).to_be_bytes().to_vec(),
        name: format!("GET /cart/{}", n % 7),
        kind: 2,
        start_time_unix_nano: (1_700_000_000_000 + part * 10_000 + n * 17) * 1_000_000,
        end_time_unix_nano: (1_700_000_000_100 + part * 10_000 + n * 17) * 1_000_000,
        ..Span::default()
    };
    let scope_spans = vec![ScopeSpans {
        spans: (0..RECORDS_OF_A_BATCH).map(span).collect(),
        ..ScopeSpans::default()
    }];
    ExportTraceServiceRequest {
        resource_spans: vec![ResourceSpans { scope_spans, ..ResourceSpans::default() }],
    }
    .encode_to_vec()
}
