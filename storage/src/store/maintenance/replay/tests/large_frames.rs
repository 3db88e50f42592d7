//! Tests that a frame during which the process is killed does not end every start. A killed process
//! is simulated by a copy of its data folder that is made while it decodes the frame.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use tempfile::TempDir;

use super::{decode, incoming, numbers, wait_for};
use crate::model::Tenant;
use crate::predicate::{IdKind, IdTest};
use crate::settings::StoreSettings;
use crate::store::Store;
use crate::wal::RawRequest;

const MIB: u64 = 1 << 20;

fn settings(folder: &Path, limit_mib: u64) -> StoreSettings {
    StoreSettings {
        flush_bytes: 1 << 20,
        memory_limit_bytes: Some(limit_mib * MIB),
        ..super::settings(folder)
    }
}

/// Opens a folder and waits until everything that can be replayed is.
fn open(folder: &Path, limit_mib: u64) -> Arc<Store> {
    let settings = settings(folder, limit_mib);
    let store = Store::open(&settings, Arc::new(decode), &mut Registry::default()).unwrap();
    wait_for("the replay", || !store.shared.is_replaying());
    store
}

/// A request with one record that is larger than a megabyte.
fn large(number: u64) -> String {
    format!("{number} order-{number} record {}", "with many words ".repeat(100_000))
}

/// A folder whose log has records 1 to 3, of which the second is large.
async fn folder_with_large_record() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let settings = StoreSettings { flush_bytes: 8 << 20, ..settings(folder.path(), 1024) };
    let store = Store::open(&settings, Arc::new(decode), &mut Registry::default()).unwrap();
    for text in ["1 order-1 first".to_owned(), large(2), "3 order-3 third".to_owned()] {
        store.append(incoming(&text)).await.unwrap();
    }
    folder
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy_folder(&entry.path(), &target),
            false => _ = std::fs::copy(entry.path(), target).unwrap(),
        }
    }
}

/// The folder as it is when the process is killed while it decodes the large request.
fn killed_during_large_request(folder: &Path, limit_mib: u64) -> TempDir {
    let killed = tempfile::tempdir().unwrap();
    let (from, to) = (folder.to_owned(), killed.path().to_owned());
    let is_copied = Arc::new(Mutex::new(false));
    let copied = is_copied.clone();
    let decode_and_copy = move |request: &RawRequest| {
        if request.body.len() > 1 << 20 {
            copy_folder(&from, &to);
            *copied.lock() = true;
        }
        decode(request)
    };
    let settings = settings(folder, limit_mib);
    let store =
        Store::open(&settings, Arc::new(decode_and_copy), &mut Registry::default()).unwrap();
    wait_for("the large request", || *is_copied.lock());
    drop(store);
    killed
}

fn postponed_files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder.join("_needle/postponed"));
    entries.into_iter().flatten().map(|entry| entry.unwrap().path()).collect()
}

/// A folder after two starts that were killed during the large request.
async fn killed_twice() -> TempDir {
    let folder = folder_with_large_record().await;
    let once = killed_during_large_request(folder.path(), 256);
    killed_during_large_request(once.path(), 256)
}

#[tokio::test]
async fn a_request_that_ends_two_starts_is_postponed_until_there_is_more_memory() {
    let folder = killed_twice().await;
    let store = open(folder.path(), 256);
    assert_eq!(numbers(&store), [1, 3]);
    let missing = store.not_readable();
    assert!(missing[0].starts_with("frame 2 of the log (records: 1)"), "{missing:?}");
    assert!(missing[0].contains("a memory limit above 256 MiB"), "{missing:?}");
    assert_eq!(super::found(&store).coverage.failures, missing);
    assert_eq!(store.append(incoming("4 order-4 new")).await.unwrap().stored, 1);
    assert_eq!(store.append(incoming(&large(2))).await.unwrap().deduplicated, 1);
    store.flush().await.unwrap();
    drop(store);

    let store = open(folder.path(), 256);
    assert_eq!((numbers(&store), store.not_readable()), (vec![1, 3, 4], missing));
    assert_eq!(store.append(incoming(&large(2))).await.unwrap().deduplicated, 1);
    drop(store);

    for _ in 0..2 {
        let store = open(folder.path(), 512);
        assert_eq!((numbers(&store), store.not_readable()), (vec![1, 2, 3, 4], Vec::new()));
        assert_eq!(postponed_files(folder.path()), Vec::<PathBuf>::new());
        store.merge().await.unwrap();
    }
    assert!(crate::check::check(folder.path(), None).unwrap().is_sound());
}

#[tokio::test]
async fn a_postponed_request_that_is_still_in_the_log_is_replayed_from_there() {
    let folder = killed_twice().await;
    drop(open(folder.path(), 256));
    assert_eq!(postponed_files(folder.path()).len(), 1);
    let store = open(folder.path(), 512);
    assert_eq!((numbers(&store), store.not_readable()), (vec![1, 2, 3], Vec::new()));
    assert_eq!(postponed_files(folder.path()), Vec::<PathBuf>::new());
}

#[tokio::test]
async fn a_postponed_request_that_ends_two_starts_again_waits_for_still_more_memory() {
    for is_in_log in [false, true] {
        let folder = killed_twice().await;
        let store = open(folder.path(), 256);
        if !is_in_log {
            store.flush().await.unwrap();
        }
        drop(store);
        let once = killed_during_large_request(folder.path(), 512);
        let twice = killed_during_large_request(once.path(), 512);
        let store = open(twice.path(), 512);
        assert_eq!(numbers(&store), [1, 3]);
        assert!(store.not_readable()[0].contains("above 512 MiB"), "{:?}", store.not_readable());
        drop(store);
        assert_eq!(numbers(&open(twice.path(), 1024)), [1, 2, 3]);
    }
}

#[tokio::test]
async fn one_killed_start_postpones_nothing() {
    let folder = folder_with_large_record().await;
    let once = killed_during_large_request(folder.path(), 256);
    assert!(once.path().join("_needle/replaying").exists());
    assert_eq!(numbers(&open(once.path(), 256)), [1, 2, 3]);
    assert!(!once.path().join("_needle/replaying").exists());
}

/// The process may end after the records are published and before the file is removed.
#[tokio::test]
async fn a_postponed_request_whose_records_are_in_shards_is_not_stored_twice() {
    let folder = killed_twice().await;
    let store = open(folder.path(), 256);
    store.flush().await.unwrap();
    drop(store);
    let file = postponed_files(folder.path()).remove(0);
    let bytes = std::fs::read(&file).unwrap();
    let store = open(folder.path(), 512);
    store.merge().await.unwrap();
    drop(store);
    std::fs::write(&file, bytes).unwrap();
    assert_eq!(numbers(&open(folder.path(), 512)), [1, 2, 3]);
    assert!(!file.exists());
}

#[tokio::test]
async fn records_deleted_while_they_are_postponed_stay_deleted() {
    let folder = killed_twice().await;
    let store = open(folder.path(), 256);
    store.flush().await.unwrap();
    let order = IdTest::of(IdKind::Any, "order-2").unwrap();
    store.delete(&Tenant::default(), order.terms()).await.unwrap();
    while store.tick_purge().unwrap() {}
    drop(store);
    let store = open(folder.path(), 512);
    assert_eq!((numbers(&store), store.not_readable()), (vec![1, 3], Vec::new()));
}

#[tokio::test]
async fn a_repair_lets_the_next_start_replay_a_postponed_request() {
    let folder = killed_twice().await;
    let store = open(folder.path(), 256);
    store.flush().await.unwrap();
    drop(store);
    let found = crate::check::check(folder.path(), None).unwrap().findings;
    assert!(found[0].found.contains("frame 2 of the log"), "{found:?}");
    let steps = crate::repair::repair(folder.path(), false, None).unwrap().steps;
    assert!(steps[0].contains("the next start replays it"), "{steps:?}");
    assert_eq!(
        crate::repair::repair(folder.path(), false, None).unwrap().steps,
        Vec::<String>::new()
    );
    assert_eq!(numbers(&open(folder.path(), 256)), [1, 2, 3]);
}
