//! Sends more than the program can store. It must reject the excess with a retry hint, store all
//! that it acknowledges in bounded memory, and accept records again afterwards.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use needle_test_support::campaign::number;

use needle_test_support::campaign::short_or_long;

use crate::harness::{Server, metric, poll};
use crate::oracle::{Answer, Batch, Oracle};
use crate::program::judge;

const RECORDS_OF_A_BATCH: u64 = 200;
/// Far above the memory limit in the settings, and far below the amount that a flood sends.
const MEMORY_BYTES_MAX: u64 = 500 << 20;
/// So many batches fit in the memory for new records, and ten times as many do not.
const BATCHES_THAT_FIT: u64 = 10;
const SETTINGS: &str = "[storage]
flush_bytes = 1000000
memtable_bytes_max = 3000000
flush_interval_ms = 1000
";

/// Fault 61.
#[test]
fn a_server_whose_memory_is_full_rejects_requests_with_a_retry_hint_and_recovers() {
    let load = Load::start();
    // No flush succeeds while a file has the place of the tenant's folder.
    let obstacle = load.server.data().join("default");
    std::fs::write(&obstacle, "").unwrap();

    let accepted = (0..10 * BATCHES_THAT_FIT).take_while(|_| load.send(1)).count() as u64;
    assert!((BATCHES_THAT_FIT..10 * BATCHES_THAT_FIT).contains(&accepted), "{accepted} accepted");
    assert_eq!(metric(&load.server, "needle_storage_requests_pushed_back_total"), 1);

    std::fs::remove_file(obstacle).unwrap();
    load.assert_recovers();
    load.assert_stored();
}

/// Fault 61. With `FAULTS`, each flood has ten times as many batches.
#[test]
fn a_flood_of_requests_is_stored_or_rejected_in_bounded_memory() {
    let batches: u64 = if number("FAULTS").is_some() { 20_000 } else { short_or_long(80, 2_000) };
    let load = Load::start();
    for senders in [8, 40] {
        std::thread::scope(|scope| {
            for _ in 0..senders {
                scope.spawn(|| {
                    for batch in 0..batches / senders {
                        load.send(if batch % 10 == 0 { 2 } else { 1 });
                    }
                });
            }
        });
        let memory_bytes = load.server.process().memory_bytes_most();
        let rejected = metric(&load.server, "needle_storage_requests_pushed_back_total");
        println!("{senders} senders: {rejected} rejections, {} MB", memory_bytes / 1_000_000);
        assert!(memory_bytes < MEMORY_BYTES_MAX, "{memory_bytes} bytes of memory");
        load.assert_recovers();
    }
    load.assert_stored();
}

/// A server with little memory for new records, and the batches that were sent to it.
struct Load {
    server: Server,
    oracle: Mutex<Oracle>,
    producers: AtomicU64,
}

impl Load {
    fn start() -> Load {
        let settings = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(settings.path(), SETTINGS).unwrap();
        let server = Server::start_with(&["--config", settings.path().to_str().unwrap()]);
        Load { server, oracle: Mutex::default(), producers: AtomicU64::new(1) }
    }

    /// Sends a new batch several times, and returns whether it was accepted. Each rejection must
    /// have a retry hint.
    fn send(&self, times: u32) -> bool {
        let mut batch = Batch {
            producer: self.producers.fetch_add(1, Ordering::Relaxed),
            first: 0,
            records: RECORDS_OF_A_BATCH,
            answer: Answer::No,
            deletion: Answer::No,
        };
        for _ in 0..times {
            let answer = self.server.post("/api/v1/logs", "application/x-ndjson", batch.body());
            if answer.status == 200 {
                batch.answer = Answer::Yes;
                continue;
            }
            assert_eq!(answer.status, 503, "{}", answer.text());
            let seconds = answer.header("retry-after").parse::<u64>();
            assert!(matches!(seconds, Ok(1..=60)), "{:?}", answer.headers);
        }
        let is_accepted = batch.answer == Answer::Yes;
        self.oracle.lock().unwrap().batches.push(batch);
        is_accepted
    }

    /// The server frees its memory by itself, and then accepts each batch at the first try.
    fn assert_recovers(&self) {
        let live_records = || metric(&self.server, "needle_storage_live_records");
        poll("a flush of all records", || (live_records() == 0).then_some(()));
        assert!((0..BATCHES_THAT_FIT).all(|_| self.send(1)), "a batch was rejected");
    }

    /// The server has each accepted batch once, and no rejected one.
    fn assert_stored(&self) {
        let verdict = judge(&self.oracle.lock().unwrap(), &self.server.url());
        println!("{verdict}");
        assert!(verdict.is_good(), "{verdict}");
    }
}
