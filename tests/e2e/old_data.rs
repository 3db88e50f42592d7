//! Tests that the folders and backups of all releases give the same records while their shards are
//! rewritten. The store runs in this process, on a disk that the test controls.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use needle_ingest::IngestSettings;
use needle_storage::model::{Record, Tenant};
use needle_storage::predicate::{IdKind, IdTest, Predicate, TextTest};
use needle_storage::{Disk, DiskFile, Entry, LocalDisk, Search, Store, StoreSettings, SystemClock};
use needle_test_support::compat::copy;
use needle_test_support::files::files_with;
use prometheus_client::registry::Registry;

use crate::harness::{needle, run, stdout_of};

#[test]
fn the_records_of_bb51278_survive_their_rewrite() {
    check_folder("v3");
}

#[test]
fn the_records_of_2e06faa_survive_their_rewrite() {
    check_folder("2e06faa/folder");
    check_backup("2e06faa/backup");
}

#[test]
fn the_records_of_608b8a4_survive_their_rewrite() {
    check_folder("608b8a4/data");
    check_backup("608b8a4/backup");
}

#[test]
fn the_records_of_2eb5297_survive_their_rewrite() {
    check_folder("2eb5297/data");
    check_backup("2eb5297/backup");
}

#[test]
fn the_records_of_b83f87d_stay_the_same() {
    check_folder("b83f87d/data");
    check_backup("b83f87d/backup");
}

fn check_folder(name: &str) {
    let folder = tempfile::tempdir().unwrap();
    copy(name, folder.path());
    check_rewrite(folder.path());
}

fn check_backup(name: &str) {
    let [backup, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    copy(name, backup.path());
    stdout_of(&run(needle(&["restore", "--data"]).args([folder.path(), backup.path()])));
    check_rewrite(folder.path());
}

fn check_rewrite(folder: &Path) {
    let old_files = legacy_files(folder);
    let (store, _) = open_on_full_disk(folder);
    let questions = questions(&store);
    let expected = answers(&store, &questions);
    let assert_same = |store: &Store, when: &str| {
        for (found, expected) in answers(store, &questions).iter().zip(&expected) {
            assert_eq!(found.len(), expected.len(), "{when}");
            found.iter().zip(expected).for_each(|(one, other)| assert_eq!(one, other, "{when}"));
        }
    };

    assert!(store.tick_merge().is_err() || old_files.is_empty(), "the disk is full");
    assert_same(&store, "on a full disk");
    assert!(old_files.is_empty() || !legacy_files(folder).is_empty());
    drop(store);

    // Each start gets one change of the disk further than the one before it.
    for changes in 0.. {
        let (store, disk) = open_on_full_disk(folder);
        assert_same(&store, "after a kill");
        disk.changes_left.store(changes, Ordering::SeqCst);
        disk.is_full.store(false, Ordering::SeqCst);
        while store.tick_merge() == Ok(true) && store.tick_gc().is_ok() {
            assert_same(&store, "during the rewrite");
        }
        while store.tick_id_index() == Ok(true) {}
        if store.tick_gc().is_ok() && disk.changes_left.load(Ordering::SeqCst) > 0 {
            assert_same(&store, "after the rewrite");
            break;
        }
    }
    assert_eq!(legacy_files(folder), Vec::<PathBuf>::new());
    stdout_of(&run(needle(&["check", "--data"]).arg(folder)));
}

/// The files with a shard or a segment of a format before 7.
fn legacy_files(folder: &Path) -> Vec<PathBuf> {
    let files = (1..7).flat_map(|it| files_with(folder, &format!(r#"{{"format":{it},"id""#)));
    files.collect()
}

/// Asks for all records, and for the words and ids of some, which a new shard finds by its index.
fn questions(store: &Store) -> Vec<Predicate> {
    let records = search(store, &Tenant::default(), &Predicate::All);
    assert!(!records.is_empty());
    let mut questions = vec![Predicate::All];
    for record in records.iter().step_by(records.len().div_ceil(8)) {
        let id = record.common().trace_id.map(|id| id.to_string());
        questions.extend(id.map(|id| Predicate::Id(IdTest::of(IdKind::Any, &id).unwrap())));
        let Record::Log(log) = record else { continue };
        assert!(log.message_place.is_some(), "{log:?}");
        let message = log.message().unwrap_or_default().to_lowercase();
        let word = message.split(|it: char| !it.is_alphanumeric()).rfind(|it| !it.is_empty());
        questions.extend(word.map(|word| Predicate::Text(TextTest::Word(word.to_owned()))));
    }
    questions
}

/// The records of all tenants for each question. They are text, because some have a NaN.
fn answers(store: &Store, questions: &[Predicate]) -> Vec<Vec<String>> {
    let tenants = BTreeSet::from_iter(store.tenants());
    let answer = |question| {
        let records = tenants.iter().flat_map(|it| search(store, it, question));
        records.map(|record| format!("{record:?}")).collect()
    };
    questions.iter().map(answer).collect()
}

fn search(store: &Store, tenant: &Tenant, predicate: &Predicate) -> Vec<Record> {
    let (predicate, limit) = (predicate.clone(), usize::MAX);
    let search = Search { predicate, start: None, end: None, ascending: true, after: None, limit };
    let found = store.snapshot(tenant).search(&search, &|| false).unwrap();
    assert_eq!(found.coverage.failures, Vec::<String>::new());
    found.records
}

fn open_on_full_disk(folder: &Path) -> (Arc<Store>, Arc<FailingDisk>) {
    let disk = Arc::new(FailingDisk { is_full: true.into(), changes_left: usize::MAX.into() });
    let store = Store::open_with(
        &StoreSettings { data: folder.to_owned(), ..StoreSettings::default() },
        needle_ingest::decoder(&IngestSettings::default()),
        disk.clone(),
        Arc::new(SystemClock::default()),
        Some(needle_query::summarize),
        &mut Registry::default(),
    );
    (store.unwrap(), disk)
}

#[derive(Debug)]
struct FailingDisk {
    /// Whether it has no room for a shard.
    is_full: AtomicBool,
    /// After so many changes it keeps its state, as if the process had been killed.
    changes_left: AtomicUsize,
}

impl FailingDisk {
    fn change(&self) -> io::Result<LocalDisk> {
        let count_down = |left: usize| left.checked_sub(1);
        let counted = self.changes_left.try_update(Ordering::SeqCst, Ordering::SeqCst, count_down);
        counted.map(|_| LocalDisk).map_err(|_| io::Error::other("the process is killed"))
    }
}

impl Disk for FailingDisk {
    fn create_folder(&self, path: &Path) -> io::Result<()> {
        self.change()?.create_folder(path)
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<Entry>> {
        LocalDisk.list(folder)
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        if self.is_full.load(Ordering::SeqCst) && path.to_string_lossy().contains(".parquet") {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.change()?.create(path)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        LocalDisk.open(path)
    }

    fn open_read(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        LocalDisk.open_read(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change()?.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.change()?.remove(path)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.change()?.sync_folder(folder)
    }
}
