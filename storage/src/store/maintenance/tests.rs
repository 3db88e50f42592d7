//! Tests retention, deletion and the removal of files, with a simulated clock and a restart at each
//! step.

mod compound;
mod failing_reads;
mod legacy;
mod wrong_clocks;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;

use crate::clock::Clock;
use crate::disk::LocalDisk;
use crate::model::message::WHOLE_BODY;
use crate::model::{
    LogRow, LogsBuilder, Record, RecordId, RowIds, Severity, Signal, Tenant, UnixNanos, ValueKind,
};
use crate::predicate::{IdKind, IdTest, Predicate};
use crate::read::snapshot::{ColumnScan, ExcludedRecords, Search, Summarizer};
use crate::retention::{Retention, ServiceRetention};
use crate::settings::StoreSettings;
use crate::shard::ShardMeta;
use crate::store::Store;
use crate::store::write_request::WriteRequest;
use crate::wal::{BodyFormat, DecodedRequest, RawRequest};

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

/// A clock that tests set, in seconds: the wall clock and the monotonic clock.
#[derive(Debug)]
struct TestClock(Mutex<(u64, u64)>);

impl TestClock {
    fn new() -> Arc<TestClock> {
        Arc::new(TestClock(Mutex::new((1_000 * DAY, 0))))
    }

    fn pass(&self, seconds: u64) {
        let mut hands = self.0.lock();
        *hands = (hands.0 + seconds, hands.1 + seconds);
    }

    fn jump(&self, seconds: u64) {
        self.0.lock().0 += seconds;
    }

    fn now_s(&self) -> u64 {
        self.0.lock().0
    }
}

impl Clock for TestClock {
    fn now(&self) -> UnixNanos {
        UnixNanos(self.now_s() * 1_000_000_000)
    }
    fn monotonic(&self) -> Duration {
        Duration::from_secs(self.0.lock().1)
    }
}

/// Parses `seconds service request_id text` per line.
fn decode(request: &RawRequest) -> Result<DecodedRequest, String> {
    let text = std::str::from_utf8(&request.body).map_err(|error| error.to_string())?;
    let mut builder = LogsBuilder::with_capacity(0);
    for line in text.lines() {
        let mut parts = line.splitn(4, ' ');
        let mut next = || parts.next().ok_or_else(|| format!("not a line: {line}"));
        let (seconds, service, id, body) =
            (next()?.parse::<u64>().map_err(|_| "no time")?, next()?, next()?, next()?);
        builder.set_resource(Some(&format!(r#"{{"service.name":"{service}"}}"#)), Some(service));
        builder.append(&LogRow {
            timestamp: UnixNanos(seconds * 1_000_000_000),
            ids: RowIds { request_id: Some(id), ..RowIds::default() },
            severity: Severity::INFO,
            body: Some((ValueKind::String, body)),
            message_place: Some(WHOLE_BODY),
            ..LogRow::default()
        });
    }
    Ok(DecodedRequest { signal: Signal::Logs, records: builder.finish(), has_own_timestamps: true })
}

struct TestStore {
    folder: tempfile::TempDir,
    clock: Arc<TestClock>,
    settings: StoreSettings,
    summarizer: Option<Summarizer>,
    store: Option<Arc<Store>>,
}

impl TestStore {
    fn new(change: impl FnOnce(&mut StoreSettings)) -> TestStore {
        let folder = tempfile::tempdir().unwrap();
        let mut settings = StoreSettings {
            data: folder.path().to_owned(),
            wal_segment_bytes: 64 << 10,
            ..StoreSettings::default()
        };
        change(&mut settings);
        let clock = TestClock::new();
        let mut test_store = TestStore { folder, clock, settings, summarizer: None, store: None };
        test_store.crash();
        test_store
    }

    /// Without a shutdown everything must be restored from the log, the catalog and the files.
    fn crash(&mut self) {
        self.store = None;
        let opened = Store::open_with(
            &self.settings,
            Arc::new(decode),
            Arc::new(LocalDisk),
            self.clock.clone(),
            self.summarizer,
            &mut Registry::default(),
        );
        self.store = Some(opened.unwrap());
    }

    fn store(&self) -> &Store {
        self.store.as_ref().expect("it is open")
    }

    async fn append(&self, lines: &str) {
        self.append_of(Tenant::default(), lines).await;
    }

    async fn append_of(&self, tenant: Tenant, lines: &str) {
        let request = RawRequest {
            tenant,
            format: BodyFormat::TextLogs,
            arrival: self.clock.now(),
            service: None,
            timezone: None,
            options: Vec::new(),
            body: Bytes::copy_from_slice(lines.as_bytes()),
        };
        let decoded = decode(&request).unwrap();
        self.store()
            .append(WriteRequest { request, decoded, idempotency_key: None })
            .await
            .unwrap();
    }

    /// Appends and flushes these lines.
    async fn flush(&self, lines: &str) {
        self.append(lines).await;
        self.store().flush().await.unwrap();
    }

    async fn delete(&self, id: &str) -> u64 {
        let terms = IdTest::of(IdKind::Any, id).unwrap().terms();
        let deleted = self.store().delete(&Tenant::default(), terms).await.unwrap();
        assert_eq!(deleted.coverage.failures, Vec::<String>::new());
        deleted.records
    }

    /// Runs maintenance until nothing is left to do. The store's own thread may do a step first;
    /// the result is the same.
    fn run_maintenance(&self) {
        while self.store().tick_purge().unwrap() {}
        self.store().tick_gc().unwrap();
    }

    /// Bodies in every way of reading, which must agree, oldest first.
    fn bodies(&self) -> Vec<String> {
        let snapshot = self.store().snapshot(&Tenant::default());
        let search = Search {
            predicate: Predicate::All,
            start: None,
            end: None,
            ascending: true,
            after: None,
            limit: 1_000,
        };
        let found = snapshot.search(&search, &|| false).unwrap();
        assert_eq!(found.coverage.failures, Vec::<String>::new());
        let accepted = snapshot.accepted_from(RecordId(0), &Predicate::All, 1_000).unwrap();
        let mut counted = 0;
        let look = ColumnScan {
            predicate: &Predicate::All,
            start: None,
            end: None,
            columns: &[],
            attributes: &[],
            also: None,
        };
        snapshot.scan_columns(&look, &|| false, &mut |_, rows| counted += rows.len()).unwrap();
        assert_eq!((accepted.records.len(), counted), (found.records.len(), found.records.len()));
        found.records.iter().map(body).collect()
    }

    fn bodies_of(&self, id: &str) -> Vec<String> {
        let terms = IdTest::of(IdKind::Any, id).unwrap().terms();
        let found = self
            .store()
            .snapshot(&Tenant::default())
            .by_ids(&terms, &ExcludedRecords::nothing(), &|| false)
            .unwrap();
        found.records.iter().map(body).collect()
    }

    fn shards(&self) -> Vec<Arc<ShardMeta>> {
        self.store().shared.state.read().shards.iter().cloned().collect()
    }

    /// Records in files, including hidden ones.
    fn flushed_rows(&self) -> u64 {
        self.shards().iter().map(|shard| shard.rows).sum()
    }

    fn tombstones(&self) -> usize {
        self.store().shared.shard_writer.catalog.tombstones().unwrap().len()
    }

    fn files(&self) -> Vec<PathBuf> {
        files_below(&self.folder.path().join("default"))
    }
}

fn body(record: &Record) -> String {
    let Record::Log(log) = record else { panic!("only logs are sent") };
    log.body.as_ref().map(crate::model::Value::text).unwrap_or_default()
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(folder) else { return Vec::new() };
    entries
        .map(Result::unwrap)
        .flat_map(|entry| {
            if entry.path().is_dir() { files_below(&entry.path()) } else { vec![entry.path()] }
        })
        .collect()
}

fn keep_logs(seconds: u64) -> Retention {
    Retention { logs_ms: Some(seconds * 1_000), ..Retention::default() }
}

const ORDER: &str = "7d3f9a52-11c0-4f0e-9a7b-2f6f0b1c2d3e";
const ORDER_SPELLED_OTHERWISE: &str = "7D3F9A5211C04F0E9A7B2F6F0B1C2D3E";

#[tokio::test]
async fn deleted_records_are_hidden_at_once_and_stay_hidden() {
    let mut test_store = TestStore::new(|_| {});
    test_store.flush(&format!("1 shop {ORDER} flushed\n2 shop other stays")).await;
    test_store.append(&format!("3 shop {ORDER} live\n4 shop other stays too")).await;
    assert_eq!(test_store.delete(ORDER_SPELLED_OTHERWISE).await, 2);
    test_store.append(&format!("5 shop {ORDER} came later")).await;
    let check = |test_store: &TestStore| {
        assert_eq!(test_store.bodies(), ["stays", "stays too", "came later"]);
        assert_eq!(
            (test_store.bodies_of(ORDER), test_store.bodies_of("other")),
            (vec!["came later".to_owned()], vec!["stays".to_owned(), "stays too".to_owned()])
        );
    };
    check(&test_store);
    test_store.crash();
    check(&test_store);
    test_store.store().flush().await.unwrap();
    check(&test_store);
    test_store.crash();
    check(&test_store);
    test_store.store().merge().await.unwrap();
    check(&test_store);
    assert_eq!(
        (test_store.flushed_rows(), test_store.tombstones()),
        (3, 0),
        "no hidden record is left"
    );
    assert_eq!(test_store.files().len(), 1);
    test_store.crash();
    check(&test_store);
    assert_eq!(test_store.delete("never seen").await, 0);
    assert_eq!(test_store.tombstones(), 0);
}

#[tokio::test]
async fn records_deleted_in_memory_are_not_flushed() {
    let mut test_store = TestStore::new(|_| {});
    test_store.append("1 shop a first\n2 shop b second").await;
    test_store.append("3 shop a third").await;
    assert_eq!(test_store.delete("a").await, 2);
    assert_eq!(test_store.delete("a").await, 0, "they are already deleted");
    test_store.crash();
    test_store.store().flush().await.unwrap();
    assert_eq!((test_store.bodies(), test_store.flushed_rows()), (vec!["second".to_owned()], 1));
    test_store.run_maintenance();
    assert_eq!(test_store.tombstones(), 0);
    test_store.append("4 shop c only").await;
    test_store.delete("c").await;
    test_store.store().flush().await.unwrap();
    assert_eq!(test_store.shards().len(), 1, "an empty flush writes no shard");
    test_store.crash();
    assert_eq!(test_store.bodies(), ["second"]);
}

#[tokio::test]
async fn a_tombstone_stays_while_a_record_in_memory_needs_it() {
    let test_store = TestStore::new(|_| {});
    test_store.append("1 shop a first").await;
    test_store.delete("a").await;
    test_store.run_maintenance();
    assert_eq!((test_store.tombstones(), test_store.bodies()), (1, Vec::new()));
    test_store.store().flush().await.unwrap();
    test_store.run_maintenance();
    assert_eq!((test_store.tombstones(), test_store.bodies()), (0, Vec::new()));
}

#[tokio::test]
async fn a_deletion_is_completed_after_a_crash_at_any_point() {
    let mut test_store = TestStore::new(|settings| settings.merge_rows_max = 1);
    test_store.flush("1 shop a first\n2 shop b second\n3 shop b third").await;
    let shard = test_store.shards()[0].clone();
    let path = test_store.folder.path().join(&shard.path);
    let reading = test_store.store().snapshot(&Tenant::default());
    test_store.delete("a").await;
    // The shard is rewritten, and the new one is not in the catalog yet.
    let written = path.with_file_name(format!("{}-m3.parquet", shard.id));
    std::fs::copy(&path, &written).unwrap();
    std::fs::write(written.with_extension("parquet.tmp"), "half of it").unwrap();
    test_store.crash();
    assert_eq!(test_store.bodies(), ["second", "third"]);
    test_store.run_maintenance();
    // The new one is in the catalog, and the old file still exists.
    std::fs::write(&path, "what was deleted").unwrap();
    test_store.store().shared.shard_writer.catalog.replace(None, &[&shard]).unwrap();
    test_store.crash();
    assert!(!path.exists() && written.exists());
    test_store.run_maintenance();
    assert_eq!(
        (test_store.bodies(), test_store.tombstones(), test_store.flushed_rows()),
        (vec!["second".to_owned(), "third".to_owned()], 0, 2)
    );
    drop(reading);
}

#[tokio::test]
async fn a_rewrite_that_the_catalog_refused_leaves_no_file() {
    for (later, left) in [("b", &["third"][..]), ("b c", &[])] {
        let mut test_store = TestStore::new(|settings| settings.merge_rows_max = 1);
        test_store.flush("1 shop a first\n2 shop b second\n3 shop c third").await;
        test_store.flush("4 shop d fourth").await;
        let catalog = test_store.folder.path().join("_needle/catalog.db");
        let change =
            |sql| rusqlite::Connection::open(&catalog).unwrap().execute_batch(sql).unwrap();
        let first = test_store.folder.path().join(&test_store.shards()[0].path);
        let files = || std::fs::read_dir(first.parent().unwrap()).unwrap().count();
        test_store.delete("a").await;
        change("create trigger fault before insert on shards begin select raise(fail, 'x'); end");
        assert!(test_store.store().tick_purge().is_err());
        assert_eq!(files(), 3);
        change("drop trigger fault");
        for id in later.split(' ') {
            test_store.delete(id).await;
        }
        test_store.run_maintenance();
        assert_eq!(files(), 1 + left.len());
        test_store.crash();
        assert_eq!(test_store.bodies(), [left, &["fourth"]].concat());
    }
}

#[tokio::test]
async fn a_shard_that_is_rewritten_twice_gets_a_new_name_each_time() {
    let test_store = TestStore::new(|settings| settings.merge_rows_max = 1);
    test_store.flush("1 shop a first\n2 shop b second\n3 shop c third").await;
    let mut seen = vec![test_store.shards()[0].path.clone()];
    let reading = test_store.store().snapshot(&Tenant::default());
    for (id, left) in [("a", 2), ("b", 1)] {
        test_store.delete(id).await;
        test_store.run_maintenance();
        let shard = test_store.shards()[0].clone();
        assert!(!seen.contains(&shard.path), "{}", shard.path);
        assert_eq!((shard.rows, shard.flush_ids.to_string()), (left, "1".to_owned()));
        seen.push(shard.path.clone());
    }
    let all = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: true,
        after: None,
        limit: 10,
    };
    assert_eq!(
        reading.search(&all, &|| false).unwrap().records.len(),
        3,
        "a running query still reads its snapshot"
    );
    drop(reading);
    test_store.run_maintenance();
    assert_eq!((test_store.files().len(), test_store.bodies()), (1, vec!["third".to_owned()]));
    test_store.delete("c").await;
    test_store.run_maintenance();
    assert_eq!((test_store.files().len(), test_store.shards().len()), (0, 0));
}

#[tokio::test]
async fn a_record_accepted_after_the_deletion_is_kept() {
    let mut test_store = TestStore::new(|_| {});
    test_store.flush("1 shop a first\n2 shop b second").await;
    test_store.delete("a").await;
    // Merged with later records before the deleted ones are purged: the id of a record decides.
    test_store.flush("3 shop a third").await;
    test_store.store().merge().await.unwrap();
    assert_eq!(test_store.bodies(), ["second", "third"]);
    test_store.append("4 shop a fourth").await;
    test_store.delete("a").await;
    test_store.append("5 shop a fifth").await;
    test_store.store().flush().await.unwrap();
    assert_eq!(test_store.bodies(), ["second", "fifth"]);
    test_store.crash();
    test_store.store().merge().await.unwrap();
    assert_eq!(
        (test_store.bodies(), test_store.flushed_rows(), test_store.tombstones()),
        (vec!["second".to_owned(), "fifth".to_owned()], 2, 0)
    );
}

#[tokio::test]
async fn a_shard_that_cannot_be_read_keeps_its_tombstone() {
    let mut test_store = TestStore::new(|_| {});
    test_store.flush("1 shop a first\n2 shop b second").await;
    let path = test_store.folder.path().join(&test_store.shards()[0].path);
    let intact = std::fs::read(&path).unwrap();
    std::fs::write(&path, vec![7; intact.len()]).unwrap();
    test_store.crash();
    let deleted = test_store
        .store()
        .delete(&Tenant::default(), IdTest::of(IdKind::Any, "a").unwrap().terms())
        .await
        .unwrap();
    assert_eq!(
        (deleted.records, deleted.coverage.failures.len()),
        (0, 1),
        "an unreadable shard is reported"
    );
    test_store.store().tick_purge().unwrap_err();
    assert_eq!((test_store.tombstones(), path.exists()), (1, true));
    std::fs::write(&path, intact).unwrap();
    test_store.crash();
    assert_eq!(test_store.bodies(), ["second"]);
    test_store.run_maintenance();
    assert_eq!((test_store.tombstones(), test_store.bodies()), (0, vec!["second".to_owned()]));
}

#[tokio::test]
async fn expired_shards_are_deleted_when_the_clock_is_trusted() {
    let mut test_store = TestStore::new(|settings| settings.retention = keep_logs(30 * DAY));
    let now = test_store.clock.now_s();
    test_store.flush(&format!("{} shop a past", now - 31 * DAY)).await;
    test_store.flush(&format!("{} shop a present", now - 29 * DAY)).await;
    test_store.append(&format!("{now} shop a newest")).await;
    test_store.run_maintenance();
    assert_eq!(test_store.bodies().len(), 3, "the clock is not trusted yet");
    test_store.clock.pass(HOUR - 1);
    test_store.run_maintenance();
    assert_eq!(test_store.bodies().len(), 3);
    test_store.clock.jump(3_650 * DAY);
    test_store.run_maintenance();
    test_store.clock.pass(HOUR - 1);
    test_store.run_maintenance();
    assert_eq!(test_store.bodies().len(), 3, "a jump restarts the hour");
    test_store.clock.pass(1);
    test_store.run_maintenance();
    assert_eq!(
        test_store.bodies(),
        ["present", "newest"],
        "no record confirms that ten years have passed"
    );
    assert_eq!((test_store.shards().len(), test_store.files().len()), (1, 1));
    test_store.crash();
    assert_eq!(test_store.bodies(), ["present", "newest"]);
}

#[tokio::test]
async fn a_shorter_retention_that_deletes_records_needs_a_confirmation() {
    let mut test_store = TestStore::new(|settings| {
        settings.retention = keep_logs(30 * DAY);
        settings.clock_trust_ms = 0;
        settings.merge_rows_max = 1;
    });
    let now = test_store.clock.now_s();
    for (age, text) in
        [(31, "past by either"), (20, "old"), (10, "older than a week"), (1, "of yesterday")]
    {
        test_store.flush(&format!("{} shop a {text}", now - age * DAY)).await;
    }
    test_store.append(&format!("{now} shop a news")).await;
    test_store.settings.retention = keep_logs(7 * DAY);
    test_store.crash();
    test_store.run_maintenance();
    assert_eq!(
        test_store.bodies(),
        ["old", "older than a week", "of yesterday", "news"],
        "only what both retentions delete is gone"
    );
    test_store.crash();
    test_store.run_maintenance();
    assert_eq!(test_store.bodies().len(), 4, "a restart does not confirm it");
    test_store.settings.allow_shorter_retention = true;
    test_store.crash();
    test_store.run_maintenance();
    assert_eq!(test_store.bodies(), ["of yesterday", "news"]);
    test_store.settings.allow_shorter_retention = false;
    test_store.crash();
    test_store.run_maintenance();
    assert_eq!(test_store.bodies(), ["of yesterday", "news"]);
}

#[tokio::test]
async fn a_shorter_retention_waits_even_for_one_record_but_not_for_none() {
    let mut test_store = TestStore::new(|settings| settings.clock_trust_ms = 0);
    let now = test_store.clock.now_s();
    test_store
        .flush(&format!(
            "{} shop a old\n{} shop b young\n{now} shop c news",
            now - 9 * DAY,
            now - DAY
        ))
        .await;
    for (days, waits) in [(10, false), (7, true)] {
        test_store.settings.retention = keep_logs(days * DAY);
        test_store.crash();
        test_store.run_maintenance();
        assert_eq!(test_store.store().retention_is_waiting(), waits);
        assert_eq!(test_store.bodies(), ["old", "young", "news"]);
    }
    let change = test_store.store().retention_change(None).await.unwrap().unwrap();
    test_store.store().confirm_retention(&change).await.unwrap();
    test_store.run_maintenance();
    assert_eq!(test_store.bodies(), ["young", "news"]);
}

#[tokio::test]
async fn without_a_retention_nothing_expires() {
    let test_store = TestStore::new(|settings| settings.clock_trust_ms = 0);
    test_store.flush("1 shop a long ago").await;
    test_store.clock.pass(10_000 * DAY);
    test_store.run_maintenance();
    assert_eq!(test_store.bodies(), ["long ago"]);
}

#[tokio::test]
async fn a_shard_of_services_with_different_retention_is_rewritten() {
    let audit = ServiceRetention {
        service: "audit".into(),
        logs_ms: Some(365 * DAY * 1_000),
        spans_ms: None,
    };
    let retention = Retention { services: vec![audit], ..keep_logs(10 * DAY) };
    let mut test_store = TestStore::new(|settings| settings.retention = retention);
    let now = test_store.clock.now_s();
    test_store
        .flush(&format!(
            "{now} shop a one\n{now} audit b two\n{now} audit c three\n{now} audit d four"
        ))
        .await;
    let busy = |test_store: &TestStore, days: u64| {
        for _ in 0..days * 24 {
            test_store.clock.pass(HOUR);
        }
        test_store.run_maintenance();
    };
    test_store.run_maintenance();
    busy(&test_store, 10);
    test_store.append(&format!("{} shop n news", test_store.clock.now_s())).await;
    test_store.run_maintenance();
    assert_eq!(
        test_store.flushed_rows(),
        4,
        "a quarter of expired records does not justify a rewrite yet"
    );
    test_store.clock.pass(DAY);
    test_store.append(&format!("{} shop n news", test_store.clock.now_s())).await;
    test_store.run_maintenance();
    assert_eq!(
        (test_store.flushed_rows(), test_store.bodies()[..3].to_vec()),
        (3, ["two", "three", "four"].map(str::to_owned).to_vec())
    );
    test_store.crash();
    assert_eq!(test_store.bodies().len(), 5);
}

#[tokio::test]
async fn a_half_expired_shard_is_rewritten_and_the_rest_expires_later() {
    let test_store = TestStore::new(|settings| settings.retention = keep_logs(10 * DAY));
    let now = test_store.clock.now_s();
    let lines: Vec<String> =
        (0..8).map(|n| format!("{} shop r{n} day {n}", now + n * DAY)).collect();
    test_store.flush(&lines.join("\n")).await;
    test_store.run_maintenance();
    let mut left = Vec::new();
    for day in 1..=20 {
        test_store.clock.pass(DAY);
        test_store.append(&format!("{} shop n news {day}", test_store.clock.now_s())).await;
        test_store.run_maintenance();
        left.push(
            test_store
                .shards()
                .iter()
                .find(|shard| shard.flush_ids.contains(1))
                .map_or(0, |shard| shard.rows),
        );
    }
    // At most a day after its retention.
    let allowed = |day: u64| 8 - day.saturating_sub(11).min(8);
    assert!(left.iter().zip(1..).all(|(rows, day)| *rows <= allowed(day)), "{left:?}");
    let at_least = |day: u64| 8 - (day + 1).saturating_sub(10).min(8);
    assert!(left.iter().zip(1..).all(|(rows, day)| *rows >= at_least(day)), "{left:?}");
}

#[tokio::test]
async fn expired_files_are_kept_for_running_queries_and_deleted_after_a_crash() {
    let mut test_store = TestStore::new(|settings| {
        settings.retention = keep_logs(DAY);
        settings.clock_trust_ms = 0;
    });
    test_store.flush("1 shop a long ago").await;
    let reading = test_store.store().snapshot(&Tenant::default());
    test_store.run_maintenance();
    assert_eq!((test_store.bodies(), test_store.files().len()), (Vec::new(), 1));
    let all = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: true,
        after: None,
        limit: 10,
    };
    assert_eq!(reading.search(&all, &|| false).unwrap().records.len(), 1);
    test_store.crash();
    assert_eq!((test_store.bodies(), test_store.files().len()), (Vec::new(), 0));
}

#[tokio::test]
async fn files_are_kept_for_their_grace_period_also_after_a_restart() {
    let mut test_store = TestStore::new(|settings| settings.delete_grace_ms = 60_000);
    for n in 0..3 {
        test_store.flush(&format!("{n} shop a line {n}")).await;
    }
    test_store.store().merge().await.unwrap();
    test_store.clock.jump(DAY);
    test_store.clock.pass(59);
    test_store.run_maintenance();
    assert_eq!(test_store.files().len(), 4);
    test_store.crash();
    test_store.clock.pass(59);
    test_store.run_maintenance();
    assert_eq!(
        (test_store.files().len(), test_store.bodies().len()),
        (4, 3),
        "external readers do not notice the restart"
    );
    test_store.clock.pass(1);
    test_store.run_maintenance();
    assert_eq!((test_store.files().len(), test_store.bodies().len()), (1, 3));
}

#[tokio::test]
async fn a_limit_of_one_row_disables_merging() {
    let test_store = TestStore::new(|settings| settings.merge_rows_max = 1);
    for n in 0..20 {
        test_store.flush(&format!("{n} shop a line {n}")).await;
    }
    test_store.store().merge().await.unwrap();
    assert_eq!(test_store.shards().len(), 20);
}

#[tokio::test]
async fn a_flush_id_is_never_reused() {
    let mut test_store = TestStore::new(|_| {});
    for n in 0..3 {
        test_store.flush(&format!("{n} shop r{n} line {n}")).await;
    }
    test_store.store().merge().await.unwrap();
    assert_eq!(test_store.shards()[0].flush_ids.to_string(), "1-3");
    for n in 0..3 {
        test_store.delete(&format!("r{n}")).await;
    }
    test_store.run_maintenance();
    assert_eq!(test_store.shards().len(), 0);
    test_store.crash();
    test_store.flush("9 shop r9 line 9").await;
    assert_eq!(test_store.shards()[0].flush_ids.to_string(), "4");
}

const LIMIT_BYTES: u64 = 5 << 20;

/// The disk space that the files of a folder use, as `du` reports it.
fn disk_bytes(folder: &Path) -> u64 {
    // Some may be deleted meanwhile.
    let lengths = files_below(folder).into_iter().filter_map(|path| path.metadata().ok());
    lengths.map(|metadata| metadata.len().next_multiple_of(4096)).sum()
}

/// About 100 KiB of hardly compressible text in one record.
fn large(number: u64) -> String {
    let digits =
        (0..3_000_u64).map(|part| blake3::hash(&(number << 32 | part).to_le_bytes()).to_hex());
    digits.map(|digits| format!("{digits} ")).collect()
}

fn small_store(settings: &mut StoreSettings) {
    (settings.disk_reserve_bytes, settings.merge_rows_max) = (4096, 1);
}

/// The numbers of a tenant's records of a service, oldest first.
fn numbers(test_store: &TestStore, tenant: &Tenant, service: &str) -> Vec<u64> {
    let search = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: true,
        after: None,
        limit: usize::MAX,
    };
    let mut records = Vec::new();
    let snapshot = test_store.store().snapshot(tenant);
    let mut after = None;
    loop {
        let found = snapshot.search(&Search { after, ..search.clone() }, &|| false).unwrap();
        assert_eq!(found.coverage.failures, Vec::<String>::new());
        after =
            found.records.last().map(|record| (record.common().time, record.common().record_id));
        records.extend(found.records);
        if !found.more {
            break;
        }
    }
    let own = records.iter().filter(|record| record.common().service == service);
    own.map(|record| record.common().time.0 / 1_000_000_000).collect()
}

#[tokio::test]
async fn the_oldest_records_of_all_tenants_are_deleted_before_the_disk_limit_is_reached() {
    let audit = ServiceRetention {
        service: "audit".into(),
        logs_ms: Some(Retention::FOREVER_MS),
        spans_ms: None,
    };
    let test_store = TestStore::new(|settings| {
        small_store(settings);
        settings.disk_limit_bytes = Some(LIMIT_BYTES);
        settings.retention = Retention { services: vec![audit], ..Retention::default() };
    });
    let tenants = [Tenant::default(), Tenant::new("other").unwrap()];
    let last = 100;
    for number in 1..=last {
        let tenant = &tenants[number as usize % 2];
        let lines = format!("{number} shop a {}\n{number} audit b kept", large(number));
        test_store.append_of(tenant.clone(), &lines).await;
        test_store.store().flush().await.unwrap();
        let used = disk_bytes(test_store.folder.path());
        assert!(used <= LIMIT_BYTES, "{used} bytes after {number}");
    }
    let mut left: Vec<u64> =
        tenants.iter().flat_map(|tenant| numbers(&test_store, tenant, "shop")).collect();
    left.sort_unstable();
    let oldest = left[0];
    assert!(oldest > 1 && left.len() >= 5, "{left:?}");
    assert_eq!(
        left,
        (oldest..=last).collect::<Vec<_>>(),
        "deleted records are older than the remaining ones"
    );
    let mut kept: Vec<u64> =
        tenants.iter().flat_map(|tenant| numbers(&test_store, tenant, "audit")).collect();
    kept.sort_unstable();
    assert_eq!(
        kept,
        (1..=last).collect::<Vec<_>>(),
        "a service that is kept for ever is deleted last"
    );
}

#[tokio::test]
async fn a_disk_limit_that_deletes_most_records_needs_a_confirmation() {
    let mut test_store = TestStore::new(small_store);
    let count = 110;
    for number in 1..=count {
        test_store.flush(&format!("{number} shop a {}", large(number))).await;
    }
    let left =
        |test_store: &TestStore| numbers(test_store, &Tenant::default(), "shop").len() as u64;
    let stored = disk_bytes(&test_store.folder.path().join("default"));
    assert!(stored > 2 * LIMIT_BYTES, "{stored} bytes");
    test_store.settings.disk_limit_bytes = Some(LIMIT_BYTES);
    test_store.crash();
    test_store.store().merge().await.unwrap();
    assert_eq!(left(&test_store), count);
    test_store.settings.allow_shorter_retention = true;
    test_store.crash();
    test_store.store().merge().await.unwrap();
    let used = disk_bytes(test_store.folder.path());
    assert!(
        used <= LIMIT_BYTES && (1..count / 2).contains(&left(&test_store)),
        "{used} bytes, {} records",
        left(&test_store)
    );
    assert_eq!(numbers(&test_store, &Tenant::default(), "shop").last(), Some(&count));
}

#[tokio::test]
async fn an_unreadable_shard_is_retried_after_a_while() {
    let test_store = TestStore::new(|_| {});
    test_store.flush("1 shop a first").await;
    test_store.flush("2 shop b second").await;
    let path = test_store.folder.path().join(&test_store.shards()[0].path);
    let whole = std::fs::read(&path).unwrap();
    std::fs::write(&path, vec![7; whole.len()]).unwrap();
    test_store.store().merge().await.unwrap();
    assert_eq!(test_store.shards().len(), 2, "an unreadable shard is not changed");
    std::fs::write(&path, whole).unwrap();
    test_store.store().merge().await.unwrap();
    assert_eq!(test_store.shards().len(), 2);
    test_store.clock.pass(HOUR);
    test_store.store().merge().await.unwrap();
    assert_eq!(
        (test_store.shards().len(), test_store.bodies()),
        (1, vec!["first".to_owned(), "second".to_owned()])
    );
}
