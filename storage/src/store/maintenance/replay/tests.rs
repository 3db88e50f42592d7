//! Tests a replay that a decoder stops at chosen frames.

mod large_frames;

use std::collections::BTreeSet;
use std::path::Path as FilePath;

use parking_lot::{Condvar, Mutex};
use prometheus_client::registry::Registry;

use crate::model::{RecordId, Tenant};
use crate::predicate::{IdKind, IdTest, Predicate};
use crate::read::snapshot::{FoundRecords, Search};
use crate::settings::StoreSettings;
use crate::store::Store;
use crate::store::test_support::{decode, everything, incoming, open, wait_for};
use crate::store::write_request::WriteResult;
use std::sync::Arc;

/// Lets this many frames through.
#[derive(Default)]
struct Gate {
    open: Mutex<usize>,
    opened: Condvar,
}

impl Gate {
    fn let_through(&self, frames: usize) {
        *self.open.lock() += frames;
        self.opened.notify_all();
    }

    fn pass(&self) {
        let mut open = self.open.lock();
        while *open == 0 {
            self.opened.wait(&mut open);
        }
        *open -= 1;
    }
}

fn settings(folder: &FilePath) -> StoreSettings {
    // Only the test flushes.
    let (flush_interval_ms, blocking_replay_bytes_max) = (86_400_000, 0);
    StoreSettings {
        data: folder.to_owned(),
        wal_segment_bytes: 4096,
        flush_interval_ms,
        blocking_replay_bytes_max,
        ..StoreSettings::default()
    }
}

fn open_gated(folder: &FilePath) -> (Arc<Store>, Arc<Gate>) {
    let gate = Arc::new(Gate::default());
    let own = gate.clone();
    let gated = move |request: &_| {
        own.pass();
        decode(request)
    };
    (Store::open(&settings(folder), Arc::new(gated), &mut Registry::default()).unwrap(), gate)
}

/// Closes the store in the middle of its replay.
fn crash(store: Arc<Store>, gate: &Gate) {
    store.shared.closing.store(true, std::sync::atomic::Ordering::Relaxed);
    gate.let_through(1);
    drop(store);
}

/// All records. A large one has a page of its own.
fn found(store: &Store) -> FoundRecords {
    let mut search = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: true,
        after: None,
        limit: usize::MAX,
    };
    let (snapshot, mut records) = (store.snapshot(&Tenant::default()), Vec::new());
    loop {
        let mut page = snapshot.search(&search, &|| false).unwrap();
        search.after = page.records.last().map(|it| (it.common().time, it.common().record_id));
        records.append(&mut page.records);
        if !page.more {
            return FoundRecords { records, ..page };
        }
    }
}

fn numbers(store: &Store) -> Vec<u64> {
    found(store).records.iter().map(|record| record.common().record_id.0).collect()
}

fn accepted(store: &Store, from: u64) -> (Vec<u64>, u64, Vec<String>) {
    let after = store
        .snapshot(&Tenant::default())
        .accepted_from(RecordId(from), &Predicate::All, 100)
        .unwrap();
    let numbers = after.records.iter().map(|record| record.common().record_id.0).collect();
    (numbers, after.next.0, after.coverage.failures)
}

async fn append(store: &Store, number: u64) -> WriteResult {
    store.append(incoming(&format!("{number} order-{number} record {number}"))).await.unwrap()
}

/// A folder whose log has records 1 to 5, each in its own frame.
async fn five() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let (store, _) = open_gated(folder.path());
    for number in 1..=5 {
        append(&store, number).await;
    }
    folder
}

fn shards_on_disk(folder: &FilePath) -> BTreeSet<String> {
    let mut folders = vec![folder.to_owned()];
    let mut shards = BTreeSet::new();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "parquet") {
                shards.insert(path.file_name().unwrap().to_string_lossy().into_owned());
            }
        }
    }
    shards
}

fn published(store: &Store) -> usize {
    store.shared.shard_writer.catalog.shards().unwrap().len()
}

#[tokio::test]
async fn records_are_accepted_during_a_replay_and_responses_report_missing_ones() {
    let folder = five().await;
    let (store, gate) = open_gated(folder.path());
    assert_eq!(store.not_ready(), Vec::<String>::new());
    assert_eq!(store.not_readable(), ["replaying the log: 0 of 1 MB"]);
    assert_eq!(append(&store, 6).await, WriteResult { stored: 1, deduplicated: 0 });
    assert_eq!(
        (numbers(&store), found(&store).coverage.failures),
        (vec![6], vec!["replaying the log: 0 of 1 MB".to_owned()])
    );
    gate.let_through(2);
    wait_for("two records", || numbers(&store) == [1, 2, 6]);
    gate.let_through(3);
    wait_for("the end", || store.not_readable().is_empty());
    assert_eq!(
        (numbers(&store), found(&store).coverage.failures),
        (vec![1, 2, 3, 4, 5, 6], Vec::new())
    );
    append(&store, 7).await;
    store.flush().await.unwrap();
    assert_eq!(published(&store), 1, "replayed and new records are in one shard");
    assert_eq!(everything(&store).len(), 7);
}

#[tokio::test]
async fn a_duplicate_of_a_request_that_is_not_replayed_yet_is_recognised() {
    let folder = five().await;
    let (store, gate) = open_gated(folder.path());
    for number in 1..=5 {
        assert_eq!(append(&store, number).await, WriteResult { stored: 0, deduplicated: 1 });
    }
    gate.let_through(9);
    wait_for("the end", || store.not_readable().is_empty());
    assert_eq!(numbers(&store), [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn shards_flushed_during_a_replay_are_published_at_its_end() {
    let folder = five().await;
    let (store, gate) = open_gated(folder.path());
    for number in 6..=8 {
        append(&store, number).await;
        store.shared.flush_all().unwrap();
    }
    assert_eq!(
        (published(&store), shards_on_disk(folder.path()).len(), numbers(&store)),
        (0, 3, vec![6, 7, 8])
    );
    store.merge().await.unwrap();
    assert_eq!(shards_on_disk(folder.path()).len(), 3, "unpublished shards are not merged");
    gate.let_through(5);
    store.flush().await.unwrap();
    assert_eq!((published(&store), numbers(&store)), (4, (1..=8).collect()));
    store.merge().await.unwrap();
    assert_eq!((published(&store), numbers(&store)), (1, (1..=8).collect()));
    drop(store);
    assert_eq!(numbers(&open(folder.path())), (1..=8).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_crash_during_a_replay_loses_and_duplicates_no_record() {
    for let_through in 0..5 {
        let folder = five().await;
        let (store, gate) = open_gated(folder.path());
        append(&store, 6).await;
        store.shared.flush_all().unwrap();
        append(&store, 7).await;
        gate.let_through(let_through);
        crash(store, &gate);
        // The same again, with more frames.
        let (store, gate) = open_gated(folder.path());
        append(&store, 8).await;
        store.shared.flush_all().unwrap();
        gate.let_through(let_through);
        crash(store, &gate);
        let store = open(folder.path());
        assert_eq!(numbers(&store), (1..=8).collect::<Vec<_>>());
        assert_eq!(append(&store, 6).await.deduplicated, 1);
        store.flush().await.unwrap();
        assert_eq!(
            (shards_on_disk(folder.path()).len(), published(&store)),
            (1, 1),
            "the unpublished shard is deleted"
        );
        assert_eq!(numbers(&store), (1..=8).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn records_deleted_before_their_replay_stay_deleted() {
    let folder = five().await;
    let (store, gate) = open_gated(folder.path());
    let order = IdTest::of(IdKind::Any, "order-3").unwrap();
    let deleted = store.delete(&Tenant::default(), order.terms()).await.unwrap();
    assert_eq!(
        (deleted.records, deleted.coverage.failures.len()),
        (0, 1),
        "an incomplete search does not report that the id is unknown"
    );
    while store.tick_purge().unwrap() {}
    gate.let_through(5);
    wait_for("the end", || store.not_readable().is_empty());
    assert_eq!(numbers(&store), [1, 2, 4, 5]);
    store.flush().await.unwrap();
    drop(store);
    assert_eq!(numbers(&open(folder.path())), [1, 2, 4, 5]);
}

#[tokio::test]
async fn a_client_that_follows_from_before_the_start_gets_every_record_in_order() {
    let folder = five().await;
    let (store, gate) = open_gated(folder.path());
    append(&store, 6).await;
    assert_eq!(accepted(&store, 2), (vec![], 2, vec![]), "new records wait for replayed ones");
    assert_eq!(
        accepted(&store, 6),
        (vec![6], 7, vec![]),
        "a client that follows from the start misses nothing"
    );
    gate.let_through(3);
    wait_for("three records", || numbers(&store).len() == 4);
    assert_eq!(accepted(&store, 2), (vec![2, 3], 4, vec![]));
    gate.let_through(2);
    wait_for("the end", || store.not_readable().is_empty());
    assert_eq!(accepted(&store, 4), (vec![4, 5, 6], 7, vec![]));
}

/// A shard of an unpublished flush may have records that can no longer be decoded.
#[tokio::test]
async fn unpublished_shards_are_kept_if_the_log_cannot_be_decoded() {
    let folder = five().await;
    let (store, gate) = open_gated(folder.path());
    append(&store, 6).await;
    store.shared.flush_all().unwrap();
    crash(store, &gate);
    let refusing = |request: &crate::wal::RawRequest| match request.body.starts_with(b"4 ") {
        true => panic!("a bug in the decoder"),
        false => decode(request),
    };
    let store = Store::open(&settings(folder.path()), Arc::new(refusing), &mut Registry::default())
        .unwrap();
    wait_for("the end", || store.not_readable().is_empty());
    let found = found(&store);
    assert_eq!(found.records.len(), 5, "all but the quarantined one");
    assert!(
        found.coverage.failures[0].contains("is not in the catalog"),
        "{:?}",
        found.coverage.failures
    );
    assert!(folder.path().join("_needle/undecodable/00000000000000000004.frame").exists());
}

/// An unpublished flush, whose frames a later replay splits in another way.
#[tokio::test]
async fn an_overtaken_unpublished_flush_is_deleted() {
    let folder = five().await;
    let seal_each = StoreSettings { flush_bytes: 1, ..settings(folder.path()) };
    // A shard of frames 1 to 5 that is not in the catalog because of a crash.
    let catalog = folder.path().join("_needle/catalog.db");
    let before = std::fs::read(&catalog).unwrap();
    let store = open(folder.path());
    let log = tempfile::tempdir().unwrap();
    copy_files(&folder.path().join("_needle/wal"), log.path());
    store.flush().await.unwrap();
    drop(store);
    for suffix in ["-wal", "-shm"] {
        _ = std::fs::remove_file(format!("{}{suffix}", catalog.display()));
    }
    std::fs::write(&catalog, before).unwrap();
    copy_files(log.path(), &folder.path().join("_needle/wal"));
    assert_eq!(shards_on_disk(folder.path()).len(), 1);
    // The next start publishes a flush of the first frame, and crashes.
    let gate = Arc::new(Gate::default());
    let own = gate.clone();
    let gated = move |request: &crate::wal::RawRequest| {
        own.pass();
        decode(request)
    };
    let store = Store::open(&seal_each, Arc::new(gated), &mut Registry::default()).unwrap();
    gate.let_through(1);
    wait_for("a flush", || published(&store) == 1);
    crash(store, &gate);
    let store = open(folder.path());
    assert_eq!((numbers(&store), found(&store).coverage.failures), ((1..=5).collect(), Vec::new()));
    store.flush().await.unwrap();
    assert_eq!(shards_on_disk(folder.path()).len(), published(&store));
}

fn copy_files(from: &FilePath, to: &FilePath) {
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
}
