//! Runs the program on a file system that kills it, loses unsynced data, is full, fails or is slow.
//! Afterwards, all acknowledged records must be stored once and unchanged.
//!
//! `make soak IN=fault_injection FAULTS=500` starts a long run. The tests mount file
//! systems, which requires root.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod errors;
mod fuse;
mod long_log;
mod overload;
mod points;
mod program;
mod volume;

use std::time::Instant;

use needle_test_support::campaign::{deadline, number, rounds};
use needle_test_support::{harness, oracle, random, senders, unsynced};
use oracle::Verdict;
use points::{POINTS, at_start};
use program::{Tally, live};

/// Number of kills in a short run: one at each point.
const KILLS_SHORT: u64 = POINTS.len() as u64;
/// Number of kills on one volume.
const KILLS_OF_A_VOLUME: u64 = 13;

/// Kills the program at all points on several volumes.
fn kill_at_points(
    seed: u64,
    kills: u64,
    with_cuts: bool,
    ignores_syncs: bool,
    until: Instant,
) -> (Verdict, Tally) {
    let (mut verdict, mut tally) = (Verdict::default(), Tally::default());
    while tally.kills < kills && Instant::now() < until && verdict.is_good() {
        let (first, of_this) = (tally.kills, (kills - tally.kills).min(KILLS_OF_A_VOLUME));
        let mut unmet = Vec::new();
        let (found, happened) = live(seed, first, ignores_syncs, |life, process| {
            for number in 0..of_this {
                let point = &POINTS[((first + number) % POINTS.len() as u64) as usize];
                let trap = point.trap(&mut life.random);
                let with_cut = with_cuts && life.random.happens(0.7);
                let hits = life.hits;
                if !life.kill_at(process, trap, with_cut) {
                    // All acknowledged records are lost in this case.
                    assert!(
                        ignores_syncs,
                        "SEED={seed}, kill {}, {point}: it does not start again",
                        first + number
                    );
                    return;
                }
                if life.hits == hits {
                    unmet.push(point.to_string());
                }
            }
        });
        verdict.add(&found);
        tally.add(happened);
        if !unmet.is_empty() {
            println!(
                "SEED={seed}, kills {first} to {}, not met: {}",
                first + of_this,
                unmet.join("; ")
            );
        }
        if !found.is_good() {
            println!("SEED={seed}, volume at kill {first}: {found}");
        }
    }
    (verdict, tally)
}

fn say(what: &str, seed: u64, begun: Instant, (verdict, tally): &(Verdict, Tally)) {
    let Tally { kills, hits, cuts, starts_in_vain } = tally;
    let seconds = begun.elapsed().as_secs();
    println!(
        "SEED={seed}: {what}: {kills} kills, {hits} of them at their point, {cuts} with the power, \
         {starts_in_vain} before it was ready, in {seconds} s; {verdict}"
    );
}

#[test]
fn a_kill_at_any_point_loses_and_duplicates_nothing() {
    let (kills, seed, begun) =
        (number("FAULTS").unwrap_or(KILLS_SHORT), number("SEED").unwrap_or(1), Instant::now());
    let done = kill_at_points(seed, kills, false, false, deadline());
    say("kills at named points", seed, begun, &done);
    let (verdict, tally) = done;
    assert!(verdict.is_good(), "{verdict}");
    assert!(tally.hits * 2 > tally.kills, "most of the points were not met");
}

#[test]
fn a_power_cut_at_any_point_loses_and_duplicates_nothing() {
    let (kills, seed, begun) =
        (number("FAULTS").unwrap_or(KILLS_SHORT), number("SEED").unwrap_or(1), Instant::now());
    let done = kill_at_points(seed, kills, true, false, deadline());
    say("power cuts at named points", seed, begun, &done);
    assert!(done.0.is_good(), "{}", done.0);
    assert!(done.1.cuts > done.1.kills / 3);
}

/// Fault 14: the program is killed ten times in a row during its start, and then starts
/// successfully.
#[test]
fn the_program_recovers_from_kills_during_its_start() {
    let (kills, seed, begun) =
        (number("FAULTS").unwrap_or(10), number("SEED").unwrap_or(1), Instant::now());
    let (mut verdict, mut all) = (Verdict::default(), Tally::default());
    let until = deadline();
    while all.kills < kills && Instant::now() < until {
        let number = 10_000 + all.kills;
        let (found, tally) = live(seed, number, false, |life, process| {
            let with_cut = life.random.happens(0.5);
            life.kill_starts(process, 10, with_cut, at_start);
        });
        assert!(found.is_good(), "SEED={seed}, volume {number}: {found}");
        verdict.add(&found);
        all.add(tally);
    }
    say("kills while it starts", seed, begun, &(verdict, all));
    assert!(all.starts_in_vain > 0, "no start was hindered");
}

/// Uses a file system that ignores syncs, and checks that the tests detect the lost records. They
/// would also detect a program that does not sync.
#[test]
fn an_intentional_bug_is_detected() {
    let (verdict, _) = kill_at_points(3, 60, true, true, deadline());
    println!("syncs are ignored: {verdict}");
    assert!(!verdict.is_good(), "the bug was not detected");
}

/// Causes errors of all types in all types of files. Acknowledged records must be stored, and the
/// program must continue to run.
#[test]
fn errors_of_the_file_system_lose_and_duplicate_nothing() {
    let errors = rounds("FAULTS", 5);
    let seed = number("SEED").unwrap_or(1);
    let begun = Instant::now();
    let (verdict, tally, errors) = errors::fail_at_random(seed, errors, deadline());
    let Tally { kills, hits, .. } = tally;
    println!(
        "SEED={seed}: {errors} times errors of the disk ({hits} before one of {kills} restarts), \
         in {} s; {verdict}",
        begun.elapsed().as_secs()
    );
    assert!(verdict.audited > errors, "there was little to lose");
}
