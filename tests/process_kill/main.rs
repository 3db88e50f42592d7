//! Kills the program with `kill -9` while it accepts records, flushes, merges and restarts, or lets
//! the kernel kill it for lack of memory. Afterwards, all acknowledged records must be stored once
//! and unchanged.
//!
//! `make soak IN=process_kill KILLS=1000` starts a long run.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod heavy_queries;
mod small;

use std::sync::atomic::Ordering;
use std::time::Instant;

use harness::{Server, poll};
use memory_limit::Cage;
use needle_test_support::campaign::{deadline, number, rounds};
use needle_test_support::{harness, memory_limit, oracle, random, senders};
use oracle::{Oracle, Verdict};
use random::Random;
use senders::{GoneOnDrop, Round, found_record, wait_replayed};

const KILLS_SHORT: u64 = 5;
/// Number of kills on one data folder. Then all records are read.
const KILLS_OF_A_FOLDER: u64 = 20;
const SENDERS: u64 = 3;
/// Number of kills for lack of memory. In a long run, they are a tenth of the others.
const STARVED_SHORT: u64 = 2;
const STARVED_SHARE: u64 = 10;

/// With these settings, there are so many flushes, merges and new log files that kills interrupt
/// them.
const SETTINGS: &str = "[storage]
flush_bytes = 200000
memtable_bytes_max = 2000000
flush_interval_ms = 100
wal_segment_bytes = 200000
blocking_replay_bytes_max = 20000
";

/// Kills the server at a random moment, and restarts it.
fn kill_repeatedly(
    round: &Round,
    server: &mut Server,
    kills: u64,
    random: &mut Random,
    kill: impl Fn(&mut Server),
) {
    round.address.set(Some(server.url()));
    for _ in 0..kills {
        let target = round.acknowledged.load(Ordering::Relaxed) + random.between(1, 80);
        // The interval of 10 ms distributes the kills over the operations after an
        // acknowledgement.
        poll("acknowledgements", || {
            (round.acknowledged.load(Ordering::Relaxed) >= target).then_some(())
        });
        kill(server);
        round.address.set(None);
        server.start_again();
        round.address.set(Some(server.url()));
    }
    round.stop.store(true, Ordering::Relaxed);
}

/// Kills a server on one folder several times, and returns the state of its records.
fn round(seed: u64, number: u64, kills: u64, kill: impl Fn(&mut Server)) -> Verdict {
    let settings = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(settings.path(), SETTINGS).unwrap();
    let mut server = Server::start_with(&["--config", &settings.path().display().to_string()]);
    let (round, mut random) = (Round::default(), Random::of(seed, number));
    let mut oracle = Oracle::default();
    std::thread::scope(|scope| {
        let senders: Vec<_> = (0..SENDERS)
            .map(|sender| {
                let (round, random) = (&round, Random::of(seed ^ (sender + 1), number));
                scope.spawn(move || round.send((sender + 1) * 1_000_000_000, random))
            })
            .collect();
        scope.spawn(|| round.press());
        let gone = GoneOnDrop(&round);
        kill_repeatedly(&round, &mut server, kills, &mut random, kill);
        for sender in senders {
            oracle.batches.extend(sender.join().unwrap());
        }
        drop(gone);
    });
    wait_replayed(&server.url());
    let verdict =
        oracle.judge(server.search_with(&[("q", "*"), ("limit", "5000")]).iter().map(found_record));
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    let later =
        oracle.judge(server.search_with(&[("q", "*"), ("limit", "5000")]).iter().map(found_record));
    assert!(later == verdict || !verdict.is_good(), "after merging everything: {later}");
    assert_eq!(server.stop(), Some(0), "it ends as it should");
    verdict
}

/// Repeats this on several folders, up to a number of kills or a duration, and checks that no
/// record is lost.
fn campaign(what: &str, kills_short: u64, share: u64, kill: impl Fn(&mut Server)) {
    let kills = rounds("KILLS", kills_short * share).div_ceil(share);
    let seed = number("SEED").unwrap_or(1);
    let begun = Instant::now();
    let until = deadline();
    let (mut verdict, mut done) = (Verdict::default(), 0);
    while done < kills && Instant::now() < until {
        let of_this = (kills - done).min(KILLS_OF_A_FOLDER);
        verdict.add(&round(seed, done, of_this, &kill));
        done += of_this;
        println!("SEED={seed}: {done} {what} in {} s; {verdict}", begun.elapsed().as_secs());
        assert!(verdict.is_good(), "SEED={seed}, after {done} {what}: {verdict}");
    }
    assert!(verdict.audited > done, "there was little to lose");
}

#[test]
fn kills_lose_and_duplicate_nothing() {
    campaign("kills", KILLS_SHORT, 1, Server::kill);
}

/// Fault 17.
#[test]
fn kills_for_lack_of_memory_lose_and_duplicate_nothing() {
    let cage = Cage::new("kills");
    campaign("kills for lack of memory", STARVED_SHORT, STARVED_SHARE, |server| {
        cage.starve(server);
    });
}
