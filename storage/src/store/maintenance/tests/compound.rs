//! Tests the life of compound shards: merges, deletion, retention, check, repair and backup.

use super::*;
use crate::backup::{CopyCommand, DataLocation, copy_data};
use crate::check::check;
use crate::compaction::MergeMode;
use crate::predicate::{Field, FieldTest};
use crate::read::snapshot::{ReadError, RollupContent, Snapshot};
use crate::repair::repair;
use crate::shard::Directory;
use crate::wal::SharedDecoder;

/// A rollup has the number of its records.
fn count(
    records: &Snapshot,
    _: Signal,
    cancelled: &dyn Fn() -> bool,
) -> Result<RollupContent, ReadError> {
    let (count, _) = records.count(&Predicate::All, None, None, cancelled)?;
    Ok(RollupContent::from([("count".to_owned(), vec![count as u8])]))
}

/// A store in which each flush is too large to be rebuilt. Flush `n` has the records `a n` and
/// `b n` at second `n`, with the ids `only-n` and `all`.
async fn filled(flushes: u64, change: impl FnOnce(&mut StoreSettings)) -> TestStore {
    let mut test_store = TestStore::new(|settings| {
        settings.merge_bytes_max = 100_000;
        change(settings);
    });
    test_store.summarizer = Some(count);
    test_store.crash();
    for n in 0..flushes {
        test_store.flush(&format!("{n} shop only-{n} a {n}\n{n} shop all b {n}")).await;
    }
    test_store
}

/// The same in one compound shard.
async fn joined(flushes: u64) -> TestStore {
    let test_store = filled(flushes, |_| {}).await;
    test_store.store().merge().await.unwrap();
    test_store.run_maintenance();
    assert_eq!((test_store.files().len(), test_store.shards()[0].is_compound()), (1, true));
    test_store
}

fn bodies(flushes: impl IntoIterator<Item = u64>) -> Vec<String> {
    flushes.into_iter().flat_map(|n| [format!("a {n}"), format!("b {n}")]).collect()
}

/// The records that the files of rollups count, and the other records.
fn counted(test_store: &TestStore) -> (u64, u64) {
    let snapshot = test_store.store().snapshot(&Tenant::default());
    let rollups = snapshot.rollups(None, None, &|| false).unwrap();
    let stored = rollups.iter().map(|it| u64::from(snapshot.rollup_file(it, "count").unwrap()[0]));
    let others = snapshot.without(&rollups.iter().collect::<Vec<_>>());
    (stored.sum(), others.count(&Predicate::All, None, None, &|| false).unwrap().0)
}

fn directory(test_store: &TestStore) -> Directory {
    let file = std::fs::read(&test_store.files()[0]).unwrap().into();
    Directory::of_file("", &file).unwrap().unwrap().1
}

/// What a check finds while the store is closed.
fn findings(test_store: &mut TestStore, summarizer: Summarizer) -> Vec<String> {
    test_store.store = None;
    let report = check(test_store.folder.path(), Some(summarizer)).unwrap();
    let damage = report.findings.iter().filter(|it| it.kind != crate::FindingKind::Note);
    damage.map(|finding| finding.found.clone()).collect()
}

#[tokio::test]
async fn background_merges_join_large_shards_and_keep_every_record() {
    let mut test_store = filled(19, |_| {}).await;
    while test_store.store().shared.tick_merge(MergeMode::Background).unwrap() {}
    let rows: Vec<u64> = test_store.shards().iter().map(|shard| shard.rows).collect();
    assert_eq!((rows.len(), rows.iter().max()), (5, Some(&16)));
    assert_eq!(counted(&test_store), (32, 6));
    for _ in 0..2 {
        assert_eq!(test_store.bodies(), bodies(0..19));
        assert_eq!(test_store.bodies_of("only-9"), ["a 9"]);
        assert_eq!(test_store.bodies_of("all").len(), 19);
        test_store.store().merge().await.unwrap();
        test_store.crash();
    }
    assert_eq!((test_store.shards().len(), counted(&test_store)), (1, (38, 0)));
    assert_eq!(findings(&mut test_store, count), Vec::<String>::new());
}

#[tokio::test]
async fn a_deletion_hides_its_rollup_at_once_and_rewrites_only_its_segment() {
    let mut test_store = joined(12).await;
    let earlier = directory(&test_store);
    while test_store.store().tick_id_index().unwrap() {}
    let reading = test_store.store().snapshot(&Tenant::default());
    assert_eq!(test_store.delete("only-0").await, 1);
    assert_eq!(test_store.bodies(), bodies(0..12)[1..]);
    let (stored, scanned) = counted(&test_store);
    assert_eq!(stored + scanned, 23);
    test_store.run_maintenance();
    assert_eq!(reading.count(&Predicate::All, None, None, &|| false).unwrap().0, 24);
    drop(reading);
    test_store.run_maintenance();
    assert_eq!((counted(&test_store), test_store.tombstones()), ((23, 0), 0));
    let segments = directory(&test_store).segments.into_iter().zip(&earlier.segments);
    let is_kept: Vec<bool> = segments.map(|(new, old)| new.id == old.id).collect();
    assert_eq!(is_kept, [&[false][..], &[true; 11]].concat());
    assert_eq!(findings(&mut test_store, count), Vec::<String>::new());
}

#[tokio::test]
async fn ids_are_found_after_a_segment_is_dropped_and_the_id_index_is_built_again() {
    let mut test_store = joined(5).await;
    test_store.delete("all").await;
    test_store.delete("only-2").await;
    test_store.run_maintenance();
    assert_eq!(directory(&test_store).segments.len(), 4);
    for _ in 0..2 {
        while test_store.store().tick_id_index().unwrap() {}
        for n in 0..5 {
            let expected = Vec::from_iter((n != 2).then(|| format!("a {n}")));
            assert_eq!(test_store.bodies_of(&format!("only-{n}")), expected);
        }
        assert_eq!(findings(&mut test_store, count), Vec::<String>::new());
        std::fs::remove_dir_all(test_store.folder.path().join("_needle/ids")).unwrap();
        test_store.crash();
    }
    for n in 0..5 {
        test_store.delete(&format!("only-{n}")).await;
    }
    test_store.run_maintenance();
    assert_eq!((test_store.files().len(), test_store.tombstones()), (0, 0));
}

#[tokio::test]
async fn a_search_for_an_id_or_an_absent_attribute_opens_only_the_segments_with_the_id() {
    let mut test_store = joined(3).await;
    while test_store.store().tick_id_index().unwrap() {}
    let (path, end) = (test_store.files().remove(0), directory(&test_store).segments[2].offset);
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[..end as usize].fill(0);
    std::fs::write(&path, bytes).unwrap();
    test_store.crash();
    let count = |id| {
        let attribute =
            Predicate::Field { field: Field::Any(vec!["id".to_owned()]), test: FieldTest::Exists };
        let id = Predicate::Id(IdTest::of(IdKind::Any, id).unwrap());
        let snapshot = test_store.store().snapshot(&Tenant::default());
        let counted = snapshot.count(&Predicate::Or(vec![id, attribute]), None, None, &|| false);
        counted.map(|(count, coverage)| (count, coverage.failures.is_empty())).unwrap()
    };
    assert_eq!(["only-2", "only-9", "all"].map(count), [(1, true), (0, true), (1, false)]);
}

#[tokio::test]
async fn a_compound_shard_covers_a_tenth_of_the_retention_and_expires() {
    let test_store = filled(0, |settings| {
        (settings.retention, settings.clock_trust_ms) = (keep_logs(10 * HOUR), 0);
    })
    .await;
    let now = test_store.clock.now_s();
    for minutes in [570, 550, 530, 500, 480, 5] {
        test_store.flush(&format!("{} shop a {minutes}", now - minutes * 60)).await;
    }
    test_store.store().merge().await.unwrap();
    let mut rows: Vec<u64> = test_store.shards().iter().map(|shard| shard.rows).collect();
    rows.sort_unstable();
    assert_eq!(rows, [1, 2, 3]);
    test_store.clock.pass(80 * 60);
    test_store.append(&format!("{} shop a now", test_store.clock.now_s())).await;
    test_store.run_maintenance();
    assert_eq!(test_store.bodies(), ["500", "480", "5", "now"]);
}

#[tokio::test]
async fn one_wrong_clock_does_not_move_a_compound_shard_to_its_day() {
    let test_store = filled(0, |_| {}).await;
    test_store.flush(&format!("1 shop a wrong\n{} shop a right", 400 * DAY)).await;
    test_store.flush(&format!("{} shop a later", 400 * DAY + 1)).await;
    test_store.store().merge().await.unwrap();
    let paths = Vec::from_iter(test_store.shards().iter().map(|shard| shard.path.clone()));
    assert!(matches!(&paths[..], [path] if path.contains("/1971-02-05/")), "{paths:?}");
}

#[tokio::test]
async fn a_repair_saves_the_intact_segments() {
    for is_in_segment in [true, false] {
        let mut test_store = joined(4).await;
        let (path, segment) = (test_store.files().remove(0), &directory(&test_store).segments[1]);
        test_store.store = None;
        // The log would restore the records.
        std::fs::remove_dir_all(
            test_store.folder.path().join(crate::layout::SYSTEM_DIR).join("wal"),
        )
        .unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        let at = if is_in_segment { segment.offset as usize + 50 } else { bytes.len() - 50 };
        bytes[at] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        assert_ne!(findings(&mut test_store, count), Vec::<String>::new());
        let report = repair(test_store.folder.path(), false, Some(count)).unwrap();
        let is_lost = report.losses.iter().any(|loss| loss.contains("intact segments"));
        assert_eq!(is_lost, is_in_segment, "{report:?}");
        assert_eq!(findings(&mut test_store, count), Vec::<String>::new());
        test_store.crash();
        let expected = bodies((0..4).filter(|n| *n != 1 || !is_in_segment));
        assert_eq!(test_store.bodies(), expected);
        assert_eq!(test_store.bodies_of("only-3"), ["a 3"]);
        test_store.store().merge().await.unwrap();
        assert_eq!((test_store.bodies(), test_store.shards().len()), (expected, 1));
    }
}

#[tokio::test]
async fn a_lost_catalog_is_rebuilt_from_a_compound_shard_beside_its_sources() {
    let mut test_store = filled(4, |_| {}).await;
    let read = |path: PathBuf| (std::fs::read(&path).unwrap(), path);
    let sources: Vec<_> = test_store.files().into_iter().map(read).collect();
    test_store.store().merge().await.unwrap();
    test_store.store = None;
    sources.iter().for_each(|(bytes, path)| std::fs::write(path, bytes).unwrap());
    std::fs::remove_dir_all(test_store.folder.path().join(crate::layout::SYSTEM_DIR)).unwrap();
    repair(test_store.folder.path(), false, Some(count)).unwrap();
    test_store.crash();
    assert_eq!((test_store.bodies(), counted(&test_store)), (bodies(0..4), (8, 0)));
}

#[tokio::test]
async fn a_check_finds_a_wrong_rollup_and_a_repair_loses_no_record() {
    let other: Summarizer = |_, _, _| Ok(RollupContent::from([("count".to_owned(), vec![0])]));
    let mut test_store = joined(3).await;
    let found = findings(&mut test_store, other);
    assert_eq!(found, ["the file count of its rollup 0 does not match the records"]);
    let report = repair(test_store.folder.path(), false, Some(other)).unwrap();
    assert_eq!(report.losses, Vec::<String>::new());
    test_store.crash();
    assert_eq!((test_store.bodies(), counted(&test_store)), (bodies(0..3), (0, 6)));
}

#[tokio::test]
async fn a_backup_has_the_segments_and_the_rollups() {
    let mut test_store = joined(3).await;
    let copy = tempfile::tempdir().unwrap();
    let from = DataLocation::LiveFolder(test_store.folder.path().to_owned());
    let decoder: SharedDecoder = Arc::new(decode);
    copy_data(CopyCommand::Backup, &from, &DataLocation::Folder(copy.path().to_owned()), &decoder)
        .unwrap();
    test_store.settings.data = copy.path().to_owned();
    test_store.crash();
    assert_eq!((test_store.bodies(), counted(&test_store)), (bodies(0..3), (6, 0)));
    assert_eq!(test_store.bodies_of("only-1"), ["a 1"]);
}
