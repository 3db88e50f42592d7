//! Tests the store from outside: append, read, flush, crash, recover.

mod cancellation;
mod failing_disk;

use std::path::Path;

use super::test_support::{
    bodies, decode, everything, incoming, open, search, settings, wait_for, word,
};
use super::*;
use crate::disk::{DiskFile, Entry};
use crate::memtable::mem_batch::to_coalesce;
use crate::model::{Record, UnixNanos};
use crate::predicate::{IdKind, IdTest, Predicate};
use crate::read::snapshot::{ExcludedRecords, FoundRecords, Search};
use crate::shard::ShardMeta;

/// All pages of a search. Each continues after the last record of the one before.
fn pages(store: &Store, predicate: Predicate, ascending: bool, limit: usize) -> Vec<FoundRecords> {
    let (mut pages, mut after) = (Vec::<FoundRecords>::new(), None);
    while pages.last().is_none_or(|page| page.more) {
        let predicate = predicate.clone();
        let page = Search { predicate, start: None, end: None, ascending, after, limit };
        let found = store.snapshot(&Tenant::default()).search(&page, &|| false).unwrap();
        after =
            found.records.last().map(|record| (record.common().time, record.common().record_id));
        pages.push(found);
    }
    pages
}

#[tokio::test]
async fn records_are_found_after_the_acknowledgement_and_a_flush_and_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let accepted = store
        .append(incoming("30 req-1 third payment\n10 req-1 first\n20 req-2 second payment"))
        .await
        .unwrap();
    assert_eq!(accepted, WriteResult { stored: 3, deduplicated: 0 });
    let check = |store: &Store| {
        assert_eq!(everything(store), ["third payment", "second payment", "first"]);
        assert_eq!(search(store, word("payment"), 10), ["third payment", "second payment"]);
        assert_eq!(search(store, word("payment"), 1), ["third payment"]);
        assert_eq!(search(store, Predicate::Not(Box::new(word("payment"))), 10), ["first"]);
        let id = IdTest::of(IdKind::Any, "req-1").unwrap();
        let found = store
            .snapshot(&Tenant::default())
            .by_ids(&id.terms(), &ExcludedRecords::nothing(), &|| false)
            .unwrap();
        assert_eq!(bodies(&found.records), ["first", "third payment"]);
    };
    check(&store);
    store.flush().await.unwrap();
    check(&store);
    store.shutdown().await;
    drop(store);
    check(&open(folder.path()));
}

#[tokio::test]
async fn many_small_requests_become_few_batches_in_memory() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    for n in 0..200 {
        store.append(incoming(&format!("{n} req-{n} text {n}"))).await.unwrap();
    }
    wait_for("the thread that coalesces batches", || {
        to_coalesce(&store.shared.state.read().accepted.current).is_none()
    });
    let batches = store.shared.state.read().accepted.current.len();
    assert!(batches <= 16, "{batches} batches");
    let newest_first: Vec<String> = (0..200).rev().map(|n| format!("text {n}")).collect();
    assert_eq!(everything(&store), newest_first);
    assert_eq!(
        store.shared.memtable_bytes.load(Ordering::Relaxed),
        store.shared.state.read().accepted.bytes()
    );
}

#[tokio::test]
async fn acknowledged_records_survive_a_crash_at_any_point_exactly_once() {
    let folder = tempfile::tempdir().unwrap();
    let mut expected: Vec<String> = Vec::new();
    for round in 0..6_u32 {
        // Without a shutdown everything is left in the log, as after a crash.
        let store = open(folder.path());
        for n in 0..5_u32 {
            let text = format!("round {round} batch {n}");
            store.append(incoming(&format!("{} r{round} {text}", round * 10 + n))).await.unwrap();
            expected.insert(0, text);
            if (round + n) % 4 == 0 {
                store.flush().await.unwrap();
            }
        }
        assert_eq!(everything(&store), expected);
    }
    assert_eq!(everything(&open(folder.path())), expected);
}

#[tokio::test]
async fn a_repeated_request_is_acknowledged_and_stored_once_also_across_restarts() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let again = || incoming("10 req-1 once");
    assert_eq!(store.append(again()).await.unwrap().stored, 1);
    assert_eq!(store.append(again()).await.unwrap(), WriteResult { stored: 0, deduplicated: 1 });
    drop(store);
    let store = open(folder.path());
    assert_eq!(store.append(again()).await.unwrap().deduplicated, 1, "known from the log");
    store.flush().await.unwrap();
    store.append(incoming("11 req-1 twice")).await.unwrap();
    store.flush().await.unwrap();
    drop(store);
    let store = open(folder.path());
    assert_eq!(store.append(again()).await.unwrap().deduplicated, 1, "known from the catalog");
    assert_eq!(everything(&store), ["twice", "once"]);
}

#[tokio::test]
async fn equal_requests_at_the_same_time_are_stored_once() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let sends = (0..20).map(|_| {
        let store = store.clone();
        tokio::spawn(async move { store.append(incoming("10 req-1 once")).await.unwrap() })
    });
    let mut stored = 0;
    for send in sends.collect::<Vec<_>>() {
        stored += send.await.unwrap().stored;
    }
    assert_eq!((stored, everything(&store).len()), (1, 1));
}

#[tokio::test]
async fn records_without_their_own_time_are_duplicates_only_with_an_idempotency_key() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let untimed = |key: Option<&str>| {
        let mut incoming = incoming("10 req-1 tick");
        incoming.decoded.has_own_timestamps = false;
        incoming.idempotency_key = key.map(str::to_owned);
        incoming
    };
    for key in [None, None, Some("a"), Some("a"), Some("b")] {
        store.append(untimed(key)).await.unwrap();
    }
    assert_eq!(everything(&store).len(), 4);
}

#[tokio::test]
async fn pages_neither_repeat_nor_skip() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    // Many equal timestamps: the order must still be total.
    for part in 0..4 {
        let lines: Vec<String> =
            (0..50).map(|n| format!("{} r{n} line {part}-{n}", n % 7)).collect();
        store.append(incoming(&lines.join("\n"))).await.unwrap();
        if part % 2 == 0 {
            store.flush().await.unwrap();
        }
    }
    for ascending in [false, true] {
        let pages = pages(&store, Predicate::All, ascending, 13);
        let seen: Vec<Record> = pages.into_iter().flat_map(|page| page.records).collect();
        let places: Vec<_> =
            seen.iter().map(|record| (record.common().time, record.common().record_id)).collect();
        let mut sorted = places.clone();
        sorted.sort_unstable();
        sorted.dedup();
        if !ascending {
            sorted.reverse();
        }
        assert_eq!(places, sorted);
        assert_eq!(places.len(), 200);
    }
}

#[tokio::test]
async fn a_page_ends_at_its_size_limit_and_the_next_continues() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let long = "long ".repeat(4_000);
    let lines: Vec<String> = (0..250).map(|n| format!("{n} r{n} {long}")).collect();
    for part in lines.chunks(50) {
        store.append(incoming(&part.join("\n"))).await.unwrap();
    }
    for flushed in [false, true] {
        if flushed {
            store.flush().await.unwrap();
        }
        let pages = pages(&store, word("long"), true, 1_000);
        for page in &pages {
            let bytes: usize = page.records.iter().map(Record::page_bytes).sum();
            assert!(bytes <= 1 << 20, "{bytes} bytes in {} records", page.records.len());
            assert!(!page.more || bytes + 2 * long.len() > 1 << 20, "the next record would fit");
        }
        let records = pages.iter().flat_map(|page| &page.records);
        let times: Vec<u64> = records.map(|record| record.common().time.0).collect();
        assert_eq!(times, (0..250).collect::<Vec<u64>>());
        assert!(pages.len() > 1, "five megabytes are more than a page");
    }
}

#[tokio::test]
async fn a_large_record_among_small_ones_has_its_own_page_and_is_charged_before_it_is_read() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let (short, long) = ("word".to_owned(), "word ".repeat(300_000));
    let line = |n| format!("{n} r{} {}", n % 7, if n % 100 == 50 { &long } else { &short });
    store.append(incoming(&Vec::from_iter((0..300).map(line)).join("\n"))).await.unwrap();
    for flushed in [false, true] {
        if flushed {
            store.flush().await.unwrap();
        }
        for (ascending, sizes) in
            [(true, [50, 1, 99, 1, 99, 1, 49]), (false, [49, 1, 99, 1, 99, 1, 50])]
        {
            let pages = pages(&store, Predicate::All, ascending, 1_000);
            assert_eq!(Vec::from_iter(pages.iter().map(|page| page.records.len())), sizes);
        }

        let reserve = |page| match page {
            crate::PageCharge::Records { record_bytes, reading_bytes, .. } => {
                assert!(record_bytes < 1 << 20, "it was read without a charge");
                reading_bytes < 1 << 20
            }
            crate::PageCharge::Scan(_) => true,
        };
        let snapshot =
            store.snapshot(&Tenant::default()).with_page_memory(std::sync::Arc::new(reserve));
        let (predicate, start) = (Predicate::All, Some(UnixNanos(50)));
        let search = Search { predicate, start, end: None, ascending: true, after: None, limit: 1 };
        assert_eq!(snapshot.search(&search, &|| false).unwrap_err(), crate::ReadError::Cancelled);
    }
}

#[tokio::test]
async fn commit_order_is_the_same_in_memory_and_in_shards() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let mut accepted = store.accepted();
    for n in 0..9 {
        store.append(incoming(&format!("{} r line {n}", 100 - n))).await.unwrap();
        if n == 4 {
            store.flush().await.unwrap();
        }
    }
    assert!(accepted.has_changed().unwrap());
    let end = *accepted.borrow_and_update();
    let first =
        store.snapshot(&Tenant::default()).accepted_from(RecordId(3), &Predicate::All, 4).unwrap();
    assert_eq!(bodies(&first.records), ["line 2", "line 3", "line 4", "line 5"]);
    let rest =
        store.snapshot(&Tenant::default()).accepted_from(first.next, &Predicate::All, 100).unwrap();
    assert_eq!(bodies(&rest.records), ["line 6", "line 7", "line 8"]);
    assert_eq!(rest.next, end);
}

#[tokio::test]
async fn a_damaged_shard_is_reported_and_the_others_are_read() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    store.append(incoming("10 req-1 flushed first")).await.unwrap();
    store.flush().await.unwrap();
    let shard = store.snapshot(&Tenant::default());
    drop(shard);
    let path = folder.path().join(&store.shared.state.read().shards[0].path);
    std::fs::write(&path, vec![0; std::fs::metadata(&path).unwrap().len() as usize]).unwrap();
    store.append(incoming("20 req-1 flushed second")).await.unwrap();
    store.flush().await.unwrap();
    store.append(incoming("30 req-1 live")).await.unwrap();
    let all = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: false,
        after: None,
        limit: 10,
    };
    let found = store.snapshot(&Tenant::default()).search(&all, &|| false).unwrap();
    assert_eq!(bodies(&found.records), ["live", "flushed second"]);
    assert!(
        found.coverage.failures[0].contains("default/logs/1970-01-01"),
        "{:?}",
        found.coverage.failures
    );
}

#[test]
fn a_folder_belongs_to_one_process_at_a_time() {
    let folder = tempfile::tempdir().unwrap();
    let first = open(folder.path());
    let second = Store::open(&settings(folder.path()), Arc::new(decode), &mut Registry::default());
    let error = second.expect_err("the folder is in use");
    let OpenError::Locked { holder, .. } = &error else { panic!("another error") };
    let (id, host) = holder.split_once(" on ").expect("a process and its machine");
    assert_eq!((id, host.is_empty()), (std::process::id().to_string().as_str(), false));
    assert!(
        error.to_string().contains(&format!("in use by process {id} on {host}: stop")),
        "{error}"
    );
    drop(first);
    open(folder.path());
}

#[tokio::test]
async fn memory_for_new_records_is_bounded_and_freed_by_a_flush() {
    let folder = tempfile::tempdir().unwrap();
    let small = StoreSettings {
        flush_bytes: 16 << 10,
        memtable_bytes_max: 64 << 10,
        ..settings(folder.path())
    };
    let store = Store::open(&small, Arc::new(decode), &mut Registry::default()).unwrap();
    let mut stored = 0;
    let mut pushed_back = 0;
    for n in 0..400 {
        match store.append(incoming(&format!("{n} r{n} line {n} {}", "x".repeat(1_000)))).await {
            Ok(accepted) => stored += accepted.stored,
            Err(AppendError::Full { .. }) => {
                pushed_back += 1;
                store.flush().await.unwrap();
            }
            Err(other) => panic!("{other}"),
        }
    }
    assert_eq!(stored + pushed_back, 400);
    assert_eq!(everything(&store).len(), stored);
    let live_bytes = store.shared.memtable_bytes.load(Ordering::Relaxed);
    assert!(
        live_bytes <= small.memtable_bytes_max,
        "{live_bytes} bytes, {pushed_back} pushed back"
    );
}

#[tokio::test]
async fn a_request_that_is_decoded_keeps_room_from_further_ones() {
    let folder = tempfile::tempdir().unwrap();
    let small = StoreSettings {
        flush_bytes: 16 << 10,
        memtable_bytes_max: 64 << 10,
        ..settings(folder.path())
    };
    let store = Store::open(&small, Arc::new(decode), &mut Registry::default()).unwrap();
    let mut rooms = Vec::new();
    for _ in 0..32 {
        rooms.push(store.wait_for_room(1 << 10).await.unwrap());
    }
    assert!(matches!(store.wait_for_room(1 << 10).await, Err(AppendError::Full { .. })));

    let (room, _) = tokio::join!(store.wait_for_room(1 << 10), async { drop(rooms.pop()) });
    drop((room.unwrap(), rooms));
    assert_eq!(store.shared.queued_bytes.load(Ordering::Relaxed), 0);
}

fn shard_files(folder: &Path) -> usize {
    let mut folders = vec![folder.join("default")];
    let mut files = 0;
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
            if entry.path().is_dir() {
                folders.push(entry.path());
            } else {
                files += 1;
            }
        }
    }
    files
}

#[tokio::test]
async fn small_shards_are_merged_and_their_files_deleted_when_no_query_reads_them() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    for n in 0..10 {
        store.append(incoming(&format!("{n} r line {n}"))).await.unwrap();
        store.flush().await.unwrap();
    }
    let expected = everything(&store);
    let reading = store.snapshot(&Tenant::default());
    store.merge().await.unwrap();
    assert_eq!(store.shared.state.read().shards.len(), 1);
    assert_eq!(everything(&store), expected);
    let all = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: false,
        after: None,
        limit: 100,
    };
    assert_eq!(
        bodies(&reading.search(&all, &|| false).unwrap().records),
        expected,
        "a snapshot keeps its shards"
    );
    drop(reading);
    store.merge().await.unwrap();
    assert_eq!(shard_files(folder.path()), 1);
    assert_eq!(everything(&store), expected);
}

#[tokio::test]
async fn an_interrupted_merge_leaves_no_file_behind() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    for n in 0..3 {
        store.append(incoming(&format!("{n} r line {n}"))).await.unwrap();
        store.flush().await.unwrap();
    }
    let expected = everything(&store);
    let shards = store.shared.state.read().shards.clone();
    drop(store);
    let path = |shard: &ShardMeta| folder.path().join(&shard.path);
    // A crash before publication: the merged file exists, and so do its sources.
    let (first, last) =
        (shards[0].id.split_once('-').unwrap().0, shards[2].id.split_once('-').unwrap().1);
    let cut_short = path(&shards[0]).with_file_name(format!("{first}-{last}-m3.parquet"));
    std::fs::copy(path(&shards[0]), &cut_short).unwrap();
    std::fs::write(cut_short.with_extension("parquet.tmp"), "half of it").unwrap();
    let store = open(folder.path());
    assert!(!cut_short.exists());
    assert_eq!((shard_files(folder.path()), everything(&store)), (3, expected.clone()));
    // A crash after publication: the source files still exist.
    let reading = store.snapshot(&Tenant::default());
    store.merge().await.unwrap();
    drop(store);
    assert_eq!(shard_files(folder.path()), 4);
    drop(reading);
    let store = open(folder.path());
    assert_eq!((shard_files(folder.path()), everything(&store)), (1, expected));
}

#[tokio::test]
async fn only_redundant_files_are_deleted_at_the_start() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    for n in 0..6 {
        // Larger than a file of the log, so that the log removes the flushed frames.
        let text: String = (0..3_000_u64)
            .map(|row| format!("{n} r {:x}\n", row.wrapping_mul(0x9e37_79b9_7f4a_7c15 + n)))
            .collect();
        store.append(incoming(&text)).await.unwrap();
        store.flush().await.unwrap();
    }
    let shards = store.shared.state.read().shards.clone();
    store.shutdown().await;
    drop(store);
    let foreign = ["report-march.parquet", "2024-report.parquet", "notes.tmp"]
        .map(|name| folder.path().join("default/logs").join(name));
    foreign.iter().for_each(|path| std::fs::write(path, "a user's").unwrap());
    for file in ["catalog.db", "catalog.db-wal", "catalog.db-shm"] {
        let _ = std::fs::remove_file(folder.path().join("_needle").join(file));
    }
    let refusal = Store::open(&settings(folder.path()), Arc::new(decode), &mut Registry::default())
        .unwrap_err()
        .to_string();
    assert!(
        refusal.contains("catalog.db is missing") && refusal.contains("needle repair"),
        "{refusal}"
    );
    assert!(foreign.iter().all(|path| path.exists()));
    assert!(
        shards.iter().all(|shard| folder.path().join(&shard.path).exists()),
        "shards that a lost catalog listed are not deleted"
    );
}

#[tokio::test]
async fn an_interrupted_flush_leaves_no_file_behind() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    store.append(incoming("1 r first")).await.unwrap();
    store.flush().await.unwrap();
    store.append(incoming("2 r second")).await.unwrap();
    let flushed = folder.path().join(&store.shared.state.read().shards[0].path);
    drop(store);
    let unpublished = flushed.with_file_name("0000000000000002-0000000000000002.parquet");
    std::fs::copy(&flushed, &unpublished).unwrap();
    let store = open(folder.path());
    assert!(!unpublished.exists() && flushed.exists());
    assert_eq!(everything(&store), ["second", "first"]);
}

#[tokio::test]
async fn an_unreadable_shard_is_not_merged() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    for n in 0..4 {
        store.append(incoming(&format!("{n} r line {n}"))).await.unwrap();
        store.flush().await.unwrap();
    }
    let damaged = folder.path().join(&store.shared.state.read().shards[1].path);
    std::fs::write(&damaged, vec![7; std::fs::metadata(&damaged).unwrap().len() as usize]).unwrap();
    store.merge().await.unwrap();
    assert!(damaged.exists(), "its bytes are kept");
    let all = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: false,
        after: None,
        limit: 100,
    };
    let found = store.snapshot(&Tenant::default()).search(&all, &|| false).unwrap();
    assert_eq!(bodies(&found.records), ["line 3", "line 2", "line 0"]);
    assert_eq!(found.coverage.failures.len(), 1);
}

/// A case-insensitive disk: below its root `Shop` and `shop` are one name.
#[derive(Debug)]
struct FoldingDisk(std::path::PathBuf);

impl FoldingDisk {
    fn fold(&self, path: &Path) -> std::path::PathBuf {
        path.strip_prefix(&self.0).map_or_else(
            |_| path.to_owned(),
            |below| self.0.join(below.to_str().unwrap().to_lowercase()),
        )
    }
}

impl Disk for FoldingDisk {
    fn create_folder(&self, path: &Path) -> std::io::Result<()> {
        LocalDisk.create_folder(&self.fold(path))
    }
    fn list(&self, folder: &Path) -> std::io::Result<Vec<Entry>> {
        LocalDisk.list(&self.fold(folder))
    }
    fn create(&self, path: &Path) -> std::io::Result<Box<dyn DiskFile>> {
        LocalDisk.create(&self.fold(path))
    }
    fn open(&self, path: &Path) -> std::io::Result<Box<dyn DiskFile>> {
        LocalDisk.open(&self.fold(path))
    }
    fn open_read(&self, path: &Path) -> std::io::Result<Box<dyn DiskFile>> {
        LocalDisk.open_read(&self.fold(path))
    }
    fn rename(&self, from: &Path, to: &Path) -> std::io::Result<()> {
        LocalDisk.rename(&self.fold(from), &self.fold(to))
    }
    fn remove(&self, path: &Path) -> std::io::Result<()> {
        LocalDisk.remove(&self.fold(path))
    }
    fn sync_folder(&self, folder: &Path) -> std::io::Result<()> {
        LocalDisk.sync_folder(&self.fold(folder))
    }
}

#[tokio::test]
async fn tenants_whose_names_differ_only_in_case_are_separate_on_every_file_system() {
    let folder = tempfile::tempdir().unwrap();
    let open = || {
        let disk = Arc::new(FoldingDisk(folder.path().to_owned()));
        let clock = Arc::new(SystemClock::default());
        Store::open_with(
            &settings(folder.path()),
            Arc::new(decode),
            disk,
            clock,
            None,
            &mut Registry::default(),
        )
        .unwrap()
    };
    let tenants = ["shop", "Shop", "SHOP"].map(|name| Tenant::new(name).unwrap());
    let store = open();
    for (n, tenant) in tenants.iter().enumerate() {
        let mut incoming = incoming(&format!("{n} r of {}", tenant.as_str()));
        incoming.request.tenant = tenant.clone();
        store.append(incoming).await.unwrap();
    }
    store.flush().await.unwrap();
    drop(store);
    let store = open();
    let all = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: false,
        after: None,
        limit: 100,
    };
    for tenant in &tenants {
        let found = store.snapshot(tenant).search(&all, &|| false).unwrap();
        assert_eq!(found.coverage.failures, Vec::<String>::new());
        assert_eq!(bodies(&found.records), [format!("of {}", tenant.as_str())]);
    }
}
