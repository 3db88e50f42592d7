//! Tests maintenance while single shards cannot be read.

use super::*;

/// A shard that the disk fails to open, because a link to itself has taken its place.
struct Blocked(PathBuf);

impl Blocked {
    /// The store must not have read the shard, because it keeps files open.
    fn newest(test_store: &TestStore) -> Blocked {
        let shards = test_store.shards();
        let newest = shards.iter().max_by_key(|shard| shard.record_min).unwrap();
        let path = test_store.folder.path().join(&newest.path);
        std::fs::rename(&path, path.with_extension("aside")).unwrap();
        std::os::unix::fs::symlink(&path, &path).unwrap();
        Blocked(path)
    }

    fn end(self) {
        std::fs::rename(self.0.with_extension("aside"), &self.0).unwrap();
    }
}

/// Runs a step until it fails.
fn failure_of(step: impl Fn() -> Result<bool, String>) -> String {
    loop {
        match step() {
            Ok(has_worked) => assert!(has_worked, "the step ends without a failure"),
            Err(error) => return error,
        }
    }
}

async fn delete_unread(test_store: &TestStore, id: &str) {
    let terms = IdTest::of(IdKind::Any, id).unwrap().terms();
    test_store.store().delete(&Tenant::default(), terms).await.unwrap();
}

#[tokio::test]
async fn a_failed_read_postpones_the_purge_of_one_shard_by_one_step() {
    let test_store = TestStore::new(|settings| settings.merge_rows_max = 1);
    test_store.flush(&format!("1 shop {ORDER} gone\n2 shop b first")).await;
    let blocked = Blocked::newest(&test_store);
    test_store.flush(&format!("3 shop {ORDER} gone\n4 shop b second")).await;
    delete_unread(&test_store, ORDER).await;
    assert!(failure_of(|| test_store.store().tick_purge()).starts_with("reading shard"));
    assert_eq!((test_store.flushed_rows(), test_store.tombstones()), (3, 1));
    test_store.store().merge().await.unwrap_err();
    blocked.end();
    test_store.store().merge().await.unwrap();
    assert_eq!((test_store.flushed_rows(), test_store.tombstones()), (2, 0));
}

#[tokio::test]
async fn a_failed_read_keeps_no_other_shard_from_being_merged() {
    let test_store = TestStore::new(|_| {});
    test_store.flush("1 shop a first").await;
    let blocked = Blocked::newest(&test_store);
    test_store.flush("2 shop b second").await;
    test_store.flush("3 shop c third").await;
    test_store.store().merge().await.unwrap_err();
    assert_eq!(test_store.shards().len(), 2);
    blocked.end();
    test_store.store().merge().await.unwrap();
    assert_eq!((test_store.shards().len(), test_store.flushed_rows()), (1, 3));
}

#[tokio::test]
async fn a_damaged_shard_fails_the_purge_only_if_it_may_keep_deleted_records() {
    let test_store = TestStore::new(|_| {});
    test_store.flush(&format!("1 shop {ORDER} gone\n2 shop b first")).await;
    let path = test_store.folder.path().join(&test_store.shards()[0].path);
    std::fs::write(&path, "").unwrap();
    test_store.flush("3 shop order-17 gone\n4 shop b second").await;
    delete_unread(&test_store, "order-17").await;
    test_store.store().merge().await.unwrap();
    assert_eq!(test_store.flushed_rows(), 3);
    delete_unread(&test_store, ORDER).await;
    for _ in 0..2 {
        let error = test_store.store().merge().await.unwrap_err();
        assert!(error.contains("records may remain in it"), "{error}");
    }
}

#[tokio::test]
async fn a_shorter_retention_is_not_judged_by_shards_that_fail_to_be_read() {
    let mut test_store = TestStore::new(|_| {});
    let now = test_store.clock.now_s();
    test_store.flush(&format!("1 shop a old\n2 shop a old\n3 shop a old\n{now} shop a new")).await;
    let blocked = Blocked::newest(&test_store);
    test_store.settings.retention = keep_logs(DAY);
    test_store.crash();
    for _ in 0..3 {
        test_store.append(&format!("{} shop n news", test_store.clock.now_s())).await;
        test_store.store().tick_purge().unwrap();
        assert!(test_store.store().retention_is_waiting());
        test_store.clock.pass(HOUR);
    }
    blocked.end();
    test_store.run_maintenance();
    assert_eq!(test_store.store().shared.metrics.retention_held.get(), 1);
    assert_eq!(test_store.bodies()[..3], ["old"; 3]);
}

#[tokio::test]
async fn the_disk_limit_deletes_nothing_that_is_kept_for_ever_because_a_read_failed() {
    let logs_ms = Some(Retention::FOREVER_MS);
    let audit = ServiceRetention { service: "audit".into(), logs_ms, spans_ms: None };
    let test_store = TestStore::new(|settings| {
        small_store(settings);
        settings.merge_rows_max = 1;
        settings.disk_limit_bytes = Some(LIMIT_BYTES);
        settings.retention = Retention { services: vec![audit], ..Retention::default() };
    });
    let (mut blocked, mut last) = (Vec::new(), 0);
    while test_store.store().shared.keep_below_limit().is_ok() {
        last += 1;
        assert!(last < 100, "the limit is kept although no shard can be read");
        test_store.append(&format!("{last} shop a {}\n{last} audit b kept", large(last))).await;
        test_store.store().flush().await.unwrap();
        blocked.push(Blocked::newest(&test_store));
    }
    blocked.into_iter().for_each(Blocked::end);
    test_store.store().merge().await.unwrap();
    let mut kept = numbers(&test_store, &Tenant::default(), "audit");
    kept.sort_unstable();
    assert_eq!(kept, Vec::from_iter(1..=last));
}
