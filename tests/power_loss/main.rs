//! Simulates power cuts and disk errors for the storage crate. After each fault, all acknowledged
//! records must be stored once and unchanged, and no batch may be stored partially.
//!
//! `make soak IN=power_loss CUTS=10000` starts a long run.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod disk;
mod lifecycle;

use std::io;
use std::time::{Duration, Instant};

use disk::{Fault, IgnoredSyncs};
use lifecycle::{Bug, Ends, Life};
use needle_test_support::campaign::{deadline, number, rounds, short_or_long};
use needle_test_support::{oracle, random, unsynced};
use oracle::Verdict;
use random::Random;
use tokio::runtime::Runtime;

const CUTS_SHORT: u64 = 6;
/// Number of failing disks in a short run.
const DISKS_SHORT: u64 = 8;
const STEPS: usize = 25;
/// The run ends after this many errors.
const COMPLAINTS_MAX: usize = 5;
/// Maximum number of restarts with one disk.
const LIVES_MAX: u64 = 6;

/// The results of a run.
#[derive(Debug, Default)]
struct Tally {
    cuts: u64,
    ends: Ends,
    failures: u64,
    verdict: Verdict,
    complaints: Vec<String>,
}

impl Tally {
    fn judge(&mut self, what: &str, runtime: &Runtime, life: &mut Life) {
        match runtime.block_on(life.judge()) {
            Ok(verdict) => {
                if !verdict.is_good() {
                    self.complaints.push(format!("{what}: {verdict}"));
                }
                self.verdict.add(&verdict);
            }
            Err(error) => self.complaints.push(format!("{what}: it does not start: {error}")),
        }
    }

    fn is_enough(&self) -> bool {
        self.complaints.len() >= COMPLAINTS_MAX
    }
}

fn runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

/// Ends stores by kills and power cuts at random moments, several times for each disk.
fn cut_at_random(seed: u64, cuts: u64, bug: Bug, until: Instant) -> Tally {
    let (runtime, mut tally) = (runtime(), Tally::default());
    for number in 0.. {
        let mut life = Life::new(seed, number, bug);
        let mut random = Random::of(seed ^ 0xc075, number);
        for lives in 0..LIVES_MAX {
            let scale = random.between(3, 9);
            let at = random.between(1, 1 << scale);
            runtime.block_on(life.live_and_be_killed(STEPS));
            // If the power cut prevents the start, the next start is checked.
            _ = runtime.block_on(life.live_with(at, Fault::Cut, STEPS));
            life.cut();
            tally.cuts += 1;
            tally.judge(
                &format!("SEED={seed}, disk {number}, life {lives}, cut after {at} operations"),
                &runtime,
                &mut life,
            );
            let is_detected = bug != Bug::default() && !tally.complaints.is_empty();
            if tally.cuts >= cuts || tally.is_enough() || is_detected || Instant::now() > until {
                tally.ends.add(life.ends);
                return tally;
            }
        }
        tally.ends.add(life.ends);
    }
    tally
}

#[test]
fn power_cuts_lose_and_duplicate_nothing() {
    let cuts = rounds("CUTS", CUTS_SHORT);
    let seed = number("SEED").unwrap_or(1);
    let begun = Instant::now();
    let tally = cut_at_random(seed, cuts, Bug::default(), deadline());
    println!(
        "SEED={seed}: {} cuts, {} kills before them, {} ends while it opened, in {} s; {}",
        tally.cuts,
        tally.ends.killed,
        tally.ends.while_opening,
        begun.elapsed().as_secs(),
        tally.verdict
    );
    assert!(tally.complaints.is_empty(), "{}", tally.complaints.join("\n"));
    assert!(tally.verdict.audited > tally.cuts, "there was little to lose");
}

/// The number of operations between two tested cuts. With `CUTS`, each operation is tested.
fn cut_distance(operations: u64) -> u64 {
    if number("CUTS").is_some() { 1 } else { operations.div_ceil(short_or_long(12, 30)) }
}

/// Repeats the same operations with a power cut at each of them.
#[test]
fn a_power_cut_at_any_operation_loses_and_duplicates_nothing() {
    let seed = number("SEED").unwrap_or(1);
    let (runtime, mut tally) = (runtime(), Tally::default());
    let mut whole = Life::new(seed, 7, Bug::default());
    runtime.block_on(whole.live(STEPS)).unwrap();
    let operations = whole.operations();
    let step = cut_distance(operations);
    for at in (1..=operations).step_by(step as usize) {
        let mut life = Life::new(seed, 7, Bug::default());
        _ = runtime.block_on(life.live_with(at, Fault::Cut, STEPS));
        life.cut();
        tally.cuts += 1;
        tally.judge(
            &format!("SEED={seed}, cut after {at} of {operations} operations"),
            &runtime,
            &mut life,
        );
    }
    println!(
        "SEED={seed}: cut at {} of {operations} operations of one life; {}",
        tally.cuts, tally.verdict
    );
    assert!(tally.complaints.is_empty(), "{}", tally.complaints.join("\n"));
}

/// The same during the replay of a log, with a power cut at each operation since the start.
#[test]
fn a_power_cut_at_any_operation_of_a_replay_loses_and_duplicates_nothing() {
    let seed = number("SEED").unwrap_or(1);
    let (runtime, mut tally) = (runtime(), Tally::default());
    let mut whole = Life::replaying_behind(seed, 9);
    runtime.block_on(whole.live(STEPS)).unwrap();
    let before = whole.operations();
    runtime.block_on(whole.live(STEPS)).unwrap();
    let operations = whole.operations() - before;
    let step = cut_distance(operations);
    for at in (1..=operations).step_by(step as usize) {
        let mut life = Life::replaying_behind(seed, 9);
        runtime.block_on(life.live(STEPS)).unwrap();
        _ = runtime.block_on(life.live_with(at, Fault::Cut, STEPS));
        life.cut();
        tally.cuts += 1;
        tally.judge(
            &format!("SEED={seed}, cut after {at} of {operations} operations of a replay"),
            &runtime,
            &mut life,
        );
    }
    println!(
        "SEED={seed}: cut at {} of {operations} operations while a log is replayed; {}",
        tally.cuts, tally.verdict
    );
    assert!(tally.complaints.is_empty(), "{}", tally.complaints.join("\n"));
}

/// While the disk is full or after a single error, only the current requests fail.
#[test]
fn errors_of_the_disk_lose_and_duplicate_nothing() {
    let lives = number("CUTS").map_or(short_or_long(DISKS_SHORT, 30), |cuts| cuts / 4);
    let seed = number("SEED").unwrap_or(1);
    let (runtime, mut tally) = (runtime(), Tally::default());
    for number in 0..lives {
        let mut life = Life::new(seed, 1_000_000 + number, Bug::default());
        let mut random = Random::of(seed ^ 0xfa11, number);
        let kind = *random.pick(&[
            io::ErrorKind::StorageFull,
            io::ErrorKind::Other,
            io::ErrorKind::QuotaExceeded,
            io::ErrorKind::ReadOnlyFilesystem,
        ]);
        let fault = if random.happens(0.5) { Fault::Once(kind) } else { Fault::From(kind) };
        let at = random.between(1, 90);
        _ = runtime.block_on(life.live_with(at, fault, STEPS));
        tally.failures += u64::from(life.was_hit());
        // Ends the process, or simulates a power cut.
        if random.happens(0.5) {
            life.cut();
        }
        tally.judge(
            &format!("SEED={seed}, disk {number}, {fault:?} after {at} operations"),
            &runtime,
            &mut life,
        );
        if tally.is_enough() {
            break;
        }
    }
    println!(
        "SEED={seed}: {} failures of the disk in {lives} lives; {}",
        tally.failures, tally.verdict
    );
    assert!(tally.complaints.is_empty(), "{}", tally.complaints.join("\n"));
    assert!(tally.failures > lives / 2, "the disk hardly failed: {} of {lives}", tally.failures);
}

/// On a copy-on-write file system, any operation can fail because the disk is full, even in
/// preallocated space.
#[test]
fn after_the_disk_was_full_records_are_accepted_without_a_restart() {
    let lives = number("CUTS").map_or(short_or_long(DISKS_SHORT, 60), |cuts| cuts / 4);
    let seed = number("SEED").unwrap_or(1);
    let (runtime, mut tally) = (runtime(), Tally::default());
    for number in 0..lives {
        let mut life = Life::new(seed, 2_000_000 + number, Bug::default());
        let mut random = Random::of(seed ^ 0xf011, number);
        let kind = *random.pick(&[io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded]);
        let fault = if random.happens(0.2) { Fault::Once(kind) } else { Fault::From(kind) };
        let at = random.between(1, 90);
        let what = format!("SEED={seed}, disk {number}, {fault:?} after {at} operations");
        let (was_full, is_accepted) =
            runtime.block_on(life.live_through(at, fault, STEPS)).unwrap();
        tally.failures += u64::from(was_full);
        if !is_accepted {
            tally.complaints.push(format!("{what}: nothing is accepted although there is space"));
        }
        if random.happens(0.5) {
            life.cut();
        }
        tally.judge(&what, &runtime, &mut life);
        if tally.is_enough() {
            break;
        }
    }
    println!("SEED={seed}: {} of {lives} disks were full; {}", tally.failures, tally.verdict);
    assert!(tally.complaints.is_empty(), "{}", tally.complaints.join("\n"));
    assert!(tally.failures > lives / 2, "the disk was hardly full: {} of {lives}", tally.failures);
}

/// Random cuts seldom meet this order of events, so it has its own test, also with its bug.
#[test]
fn a_retry_that_finds_the_data_of_a_killed_process_survives_a_power_cut() {
    const OPERATIONS_MAX: u64 = 4;
    let complaints = |bug| {
        let runtime = runtime();
        let mut tally = Tally::default();
        for number in 0..6 * OPERATIONS_MAX {
            let mut life = Life::new(3, number, bug);
            runtime.block_on(life.retry_after_kill(1 + number % OPERATIONS_MAX)).unwrap();
            life.cut();
            tally.judge(&format!("disk {number}"), &runtime, &mut life);
        }
        tally.complaints
    };
    assert_eq!(complaints(Bug::default()), [""; 0]);
    let of_bug = complaints(Bug { starts_unsynced: true, ..Bug::default() });
    println!("a start without a sync: {} complaints", of_bug.len());
    assert!(!of_bug.is_empty(), "a start without a sync was not detected");
}

#[test]
fn intentional_bugs_are_detected() {
    let until = Instant::now() + Duration::from_secs(86_400);
    let planted = [
        (
            "acknowledged before the sync",
            Bug { ignored_syncs: IgnoredSyncs { files: true, folders: false }, ..Bug::default() },
        ),
        (
            "folders are not synced",
            Bug { ignored_syncs: IgnoredSyncs { files: false, folders: true }, ..Bug::default() },
        ),
        ("repetitions are forgotten", Bug { ignores_duplicates: true, ..Bug::default() }),
    ];
    for (name, bug) in planted {
        let tally = cut_at_random(3, 60, bug, until);
        println!(
            "{name}: {} complaints, the first: {}",
            tally.complaints.len(),
            tally.complaints.first().map_or("none", |first| first)
        );
        assert!(!tally.complaints.is_empty(), "{name}: the bug was not detected");
    }
}
