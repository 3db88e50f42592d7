//! Tests that a copy, a repair and a start touch only their own files, and that an unfinished copy
//! is refused until the same command has continued it.

use std::path::Path;
use std::sync::Arc;

use prometheus_client::registry::Registry;

use super::*;
use crate::catalog::{Catalog as _, SqliteCatalog};
use crate::check::tests::{files, fill};
use crate::metadata::{DocumentKey, DocumentKind, FolderMetadata, MetadataStore as _};
use crate::store::test_support::{decode, everything, incoming, open, settings};
use crate::{Store, check, repair};

const MARKER: &str = "_needle/unfinished-copy";
const OTHER_SHARD: &str = "default/logs/2020-01-01/0000000000000004-0000000000000004.parquet";

/// A temporary folder with a data folder `data` of 200 records.
async fn filled() -> (tempfile::TempDir, PathBuf) {
    let root = tempfile::tempdir().unwrap();
    let data = root.path().canonicalize().unwrap().join("data");
    fill(&data).await;
    (root, data)
}

fn backup(from: &Path, to: &Path) -> Result<CopyReport, String> {
    let [from, to] = [from, to].map(|folder| DataLocation::Folder(folder.to_owned()));
    let decoder: SharedDecoder = Arc::new(decode);
    copy_data(CopyCommand::Backup, &from, &to, &decoder).map_err(|error| error.to_string())
}

fn try_open(folder: &Path) -> Result<Arc<Store>, OpenError> {
    Store::open(&settings(folder), Arc::new(decode), &mut Registry::default())
}

fn shards(folder: &Path) -> Vec<String> {
    files(folder).into_keys().filter(|path| path.ends_with(".parquet")).collect()
}

fn write(path: &Path, content: impl AsRef<[u8]>) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, content).unwrap();
}

/// Leaves an unfinished copy with one shard: the other one is missing in the source meanwhile.
fn interrupt(from: &Path, to: &Path) {
    let shard = from.join(shards(from).pop().unwrap());
    let bytes = std::fs::read(&shard).unwrap();
    std::fs::remove_file(&shard).unwrap();
    assert!(backup(from, to).unwrap_err().contains("is missing"));
    write(&shard, bytes);
    assert_eq!(shards(to).len(), 1);
}

async fn add_and_merge(folder: &Path) {
    let store = open(folder);
    store.append(incoming("9999 later one more")).await.unwrap();
    store.flush().await.unwrap();
    store.merge().await.unwrap();
}

#[track_caller]
fn assert_whole(folder: &Path, records: usize) {
    let report = check(folder, None).unwrap();
    assert!(report.is_sound(), "{report:?}");
    assert_eq!(everything(&open(folder)).len(), records);
}

fn marker_of(source: &Path) -> UnfinishedCopy {
    UnfinishedCopy { command: "backup".to_owned(), source: source.display().to_string() }
}

#[tokio::test]
async fn an_unfinished_copy_is_refused_by_name_until_it_is_continued() {
    let (_root, data) = filled().await;
    let to = data.with_file_name("to");
    interrupt(&data, &to);
    for refusal in [
        try_open(&to).map(drop).unwrap_err().to_string(),
        check(&to, None).unwrap_err().to_string(),
        repair(&to, false, None).unwrap_err().to_string(),
        backup(&to, &data.with_file_name("next")).unwrap_err(),
    ] {
        assert!(refusal.contains(&format!("unfinished copy of {}", data.display())), "{refusal}");
        assert!(refusal.contains("`needle backup`") && refusal.contains(MARKER), "{refusal}");
    }
    add_and_merge(&data).await;
    backup(&data, &to).unwrap();
    assert_eq!(check(&to, None).unwrap().findings, [], "the shard that was merged since is gone");
    assert!(!files(&to).keys().any(|path| path.contains("copying")));
    assert_whole(&to, 201);
}

#[test]
fn the_documents_of_a_live_copy_are_not_newer_than_its_records() {
    let (root, runtime) = (tempfile::tempdir().unwrap(), tokio::runtime::Runtime::new().unwrap());
    let (store, metadata) =
        (runtime.block_on(async { open(root.path()) }), FolderMetadata::of(root.path()));
    let key = DocumentKey::new(None, DocumentKind::new("offsets").unwrap(), "0").unwrap();
    let decoder: SharedDecoder = Arc::new(decode);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            let mut version = None;
            for count in 1..=200_usize {
                runtime.block_on(store.append(incoming(&format!("{count} id paid")))).unwrap();
                let stored = Document { key: key.clone(), content: vec![0; count] };
                assert!(metadata.compare_and_swap(&key, version, Some(&stored.content)).unwrap());
                version = Some(stored.version());
            }
        });
        while !writer.is_finished() {
            let contents = source::of_folder(root.path(), true, &decoder).unwrap();
            let said = contents.documents.first().map_or(0, |document| document.content.len());
            assert!(
                said <= contents.unflushed.len() + CopyReport::of(&contents.shards).rows as usize
            );
        }
    });
}

#[tokio::test]
async fn the_copied_part_can_be_kept_when_the_source_is_lost() {
    let (_root, data) = filled().await;
    let to = data.with_file_name("to");
    interrupt(&data, &to);
    std::fs::remove_file(to.join(MARKER)).unwrap();
    repair(&to, false, None).unwrap();
    assert_whole(&to, 100);
}

#[tokio::test]
async fn a_copy_that_stopped_behind_its_catalog_gets_the_later_records() {
    let (_root, data) = filled().await;
    let (to, whole) = (data.with_file_name("to"), data.with_file_name("whole"));
    interrupt(&data, &to);
    backup(&data, &whole).unwrap();
    std::fs::copy(whole.join("_needle/catalog.db"), to.join("_needle/catalog.db")).unwrap();
    assert!(try_open(&to).is_err());
    add_and_merge(&data).await;
    backup(&data, &to).unwrap();
    assert_whole(&to, 201);
}

#[tokio::test]
async fn a_continued_copy_deletes_nothing_that_it_did_not_write() {
    let (_root, data) = filled().await;
    let [to, other] = ["to", "other"].map(|name| data.with_file_name(name));
    interrupt(&data, &to);
    backup(&data, &other).unwrap();
    assert!(backup(&other, &to).unwrap_err().contains("is an unfinished copy of"));
    write(&to.join(OTHER_SHARD), "foreign");
    assert!(backup(&data, &to).unwrap_err().contains(OTHER_SHARD));
    std::fs::remove_file(to.join(OTHER_SHARD)).unwrap();

    std::fs::rename(&other, to.join("monday")).unwrap();
    let monday = files(&to.join("monday"));
    backup(&data, &to).unwrap();
    assert!(files(&to.join("monday")) == monday);
    assert_whole(&to, 200);
}

#[tokio::test]
async fn an_unfinished_copy_of_an_earlier_version_is_continued() {
    let (_root, data) = filled().await;
    let to = data.with_file_name("to");
    let shard = &shards(&data)[0];
    write(&to.join(shard), &files(&data)[shard]);
    write(&to.join(MARKER), "");
    assert!(check(&to, None).unwrap_err().to_string().contains("unfinished copy"));
    backup(&data, &to).unwrap();
    assert_whole(&to, 200);
}

#[tokio::test]
async fn a_new_place_is_refused_inside_and_around_another() {
    let (_root, data) = filled().await;
    let root = data.parent().unwrap();
    for beside in ["backups/monday", "backups/monday2", "data/../data2"] {
        backup(&data, &root.join(beside)).unwrap();
    }
    std::os::unix::fs::symlink(&data, root.join("link")).unwrap();
    std::fs::create_dir(root.join("linked")).unwrap();
    std::os::unix::fs::symlink(data.join("default"), root.join("linked/default")).unwrap();
    let before = files(&data);
    for (to, named) in [
        ("data/default", "/data:"),
        ("link/a/b", "/data:"),
        ("backups/monday/again", "/backups/monday:"),
        ("backups", "/backups/monday:"),
        ("linked", "symbolic link"),
    ] {
        let refusal = backup(&data, &root.join(to)).unwrap_err();
        assert!(refusal.contains(named), "{to}: {refusal}");
    }
    assert!(files(&data) == before && !root.join("backups/_needle").exists());
}

#[tokio::test]
async fn an_invalid_address_is_not_taken_for_a_folder() {
    let (_root, data) = filled().await;
    let to = data.with_file_name("to");
    let decoder: SharedDecoder = Arc::new(decode);
    for address in
        [format!("file://user:key@host{}", to.display()), format!("{}/s3://b", to.display())]
    {
        let from = DataLocation::Folder(data.clone());
        assert!(
            copy_data(CopyCommand::Backup, &from, &DataLocation::Objects(address), &decoder)
                .is_err()
        );
        assert!(!to.exists());
    }
}

#[tokio::test]
async fn a_start_and_a_repair_leave_other_files_in_the_folder_alone() {
    let (_root, data) = filled().await;
    let other = data.with_file_name("other");
    backup(&data, &other).unwrap();
    let mut foreign = std::collections::BTreeMap::new();
    for (path, bytes) in files(&other) {
        for place in ["backups/monday", "default", "_needle-old", "_needle/ids/old"] {
            foreign.insert(format!("{place}/{path}"), bytes.clone());
        }
    }
    let unfinished = format!("backups/{OTHER_SHARD}.tmp");
    for path in ["_needle/ids/7.ids", "_needle/ids/a/0000000099.ids.tmp", "_needle/wal/0 a.wal"] {
        foreign.insert(path.to_owned(), b"mine".to_vec());
    }
    foreign.insert(unfinished, b"mine".to_vec());
    foreign.iter().for_each(|(path, bytes)| write(&data.join(path), bytes));
    assert_whole(&data, 200);
    for suffix in ["", "-wal", "-shm"] {
        let _ = std::fs::remove_file(data.join(format!("_needle/catalog.db{suffix}")));
    }
    assert_eq!(repair(&data, false, None).unwrap().losses.len(), 1, "only that of the catalog");
    add_and_merge(&data).await;
    assert_whole(&data, 201);
    let after = files(&data);
    foreign.iter().for_each(|(path, bytes)| assert!(after.get(path) == Some(bytes), "{path}"));
}

#[tokio::test]
async fn shards_at_a_wrong_place_are_reported_and_count_once_they_are_moved_back() {
    for wrong in ["default.old", "saved/default"] {
        let (_root, data) = filled().await;
        let to = data.with_file_name("to");
        backup(&data, &to).unwrap();
        std::fs::create_dir(to.join("saved")).unwrap();
        std::fs::rename(to.join("default"), to.join(wrong)).unwrap();
        let report = repair(&to, false, None).unwrap();
        assert_eq!(report.shards, 0);
        let hint = format!("3 shards in {wrong}/logs/");
        assert!(report.losses.iter().any(|loss| loss.starts_with(&hint)), "{report:?}");
        std::fs::rename(to.join(wrong), to.join("default")).unwrap();
        repair(&to, false, None).unwrap();
        assert_whole(&to, 200);
    }
}

#[tokio::test]
async fn of_two_copies_to_one_place_only_the_later_goes_on() {
    let (_root, data) = filled().await;
    let to = data.with_file_name("to");
    let (objects, copy) = (source::objects_in(&to), marker_of(&data));
    // Without the lock of a folder, as in an object store.
    attempt::mark(&objects, &copy).unwrap();
    let earlier = attempt::Attempt::begin(objects.clone(), copy.clone()).unwrap();
    let later = attempt::Attempt::begin(objects, copy).unwrap();
    assert!(earlier.finish().is_err() && to.join(MARKER).exists());
    later.confirm().unwrap();
    backup(&data, &to).unwrap();
    let shard = &shards(&to)[0];
    assert!(later.delete(&[shard]).is_err() && later.put(shard, "late".into()).is_err());
    assert_whole(&to, 200);
}

#[tokio::test]
async fn a_merge_keeps_the_file_of_a_backup_that_an_earlier_repair_has_listed() {
    let (_root, data) = filled().await;
    let other = data.with_file_name("other");
    backup(&data, &other).unwrap();
    let path = shards(&data).remove(0);
    std::fs::rename(&other, data.join("monday")).unwrap();
    let monday = files(&data.join("monday"));
    let catalog = SqliteCatalog::open(&data.join("_needle/catalog.db")).unwrap();
    let own = catalog.shards().unwrap().into_iter().find(|shard| shard.path == path).unwrap();
    let foreign = ShardMeta { path: format!("monday/{path}"), ..own.clone() };
    catalog.replace(Some(&foreign), &[&own]).unwrap();
    drop(catalog);
    add_and_merge(&data).await;
    assert_whole(&data, 201);
    assert_eq!(check(&data, None).unwrap().shards, 1);
    assert!(files(&data.join("monday")) == monday);
}

fn update(from: &Path, to: &Path) -> Result<CopyReport, String> {
    let [from, to] = [from, to].map(|folder| DataLocation::Folder(folder.to_owned()));
    let decoder: SharedDecoder = Arc::new(decode);
    copy_data(CopyCommand::Update, &from, &to, &decoder).map_err(|error| error.to_string())
}

#[tokio::test]
async fn an_update_copies_only_new_shards_and_deletes_replaced_ones() {
    let (_root, data) = filled().await;
    let to = data.with_file_name("to");
    let counts = |report: CopyReport| (report.shards, report.kept_shards);
    assert_eq!(update(&data, &to).map(counts), Ok((3, 0)));
    assert!(backup(&data, &to).unwrap_err().contains("`needle backup --update`"));
    let store = open(&data);
    store.append(incoming("9998 later one of two")).await.unwrap();
    store.flush().await.unwrap();
    drop(store);
    assert_eq!(update(&data, &to).map(counts), Ok((3, 2)));
    add_and_merge(&data).await;
    assert_eq!(update(&data, &to).map(counts), Ok((1, 0)));
    assert_eq!(shards(&to), shards(&data));
    assert_whole(&to, 202);
    assert!(update(&data, &to).unwrap_err().contains("a server has opened it"));
}

#[tokio::test]
async fn an_interrupted_update_keeps_the_earlier_backup() {
    let (_root, data) = filled().await;
    let (to, rescued) = (data.with_file_name("to"), data.with_file_name("rescued"));
    backup(&data, &to).unwrap();
    add_and_merge(&data).await;
    let merged = data.join(shards(&data).pop().unwrap());
    let bytes = std::fs::read(&merged).unwrap();
    std::fs::remove_file(&merged).unwrap();
    assert!(update(&data, &to).unwrap_err().contains("is missing"));
    assert!(check(&to, None).unwrap_err().to_string().contains("`needle backup --update`"));
    for path in files(&to).into_keys().filter(|path| path != MARKER) {
        write(&rescued.join(&path), std::fs::read(to.join(path)).unwrap());
    }
    assert_whole(&rescued, 200);
    write(&merged, bytes);
    update(&data, &to).unwrap();
    assert_whole(&to, 201);
}

#[tokio::test]
async fn an_update_refuses_what_is_no_earlier_backup_of_its_source() {
    let ((_root, data), (_other_root, other)) = (filled().await, filled().await);
    let to = data.with_file_name("to");
    add_and_merge(&data).await;
    backup(&data, &to).unwrap();
    assert!(update(&other, &to).unwrap_err().contains("is a backup of"));
    assert!(update(&data, &other).unwrap_err().contains("is no backup"));
    std::fs::remove_dir_all(&data).unwrap();
    fill(&data).await;
    assert!(update(&data, &to).unwrap_err().contains("has later records"));
    assert_whole(&to, 201);
}
