//! Flips single bits in the files of a small data folder, and truncates, empties, removes and swaps
//! files, one at a time. Then the store is opened and queried. A response may be partial if it
//! reports this, and a start may be rejected with a solution. But no record may be altered or
//! duplicated, or missing without an error.
//!
//! `make soak IN=corruption FLIPS=10000` starts a long run.
#![allow(clippy::unwrap_used)]

mod corruption;
mod expectation;
mod folder;
mod table;

use std::panic;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use corruption::Damage;
use folder::{End, Original};
use needle_test_support::campaign::{deadline, number, rounds};
use table::Table;

const FLIPS_SHORT: u64 = 20;
/// The folder is also repaired and queried again after each of this many damages.
const REPAIR_EVERY: u64 = 5;

/// The number of panics since the start, including caught ones.
static PANICS: AtomicUsize = AtomicUsize::new(0);

#[test]
fn damage_is_found_and_never_returned_as_records() {
    let flips = rounds("FLIPS", FLIPS_SHORT);
    let seed = number("SEED").unwrap_or(1);
    let until = deadline();
    let begun = Instant::now();
    let originals = [End::Crash, End::Closed].map(Original::make);
    // The caught panics of other threads would print thousands of backtraces.
    let own_thread = std::thread::current().id();
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |panic| match std::thread::current().id() == own_thread {
        true => report(panic),
        false => _ = PANICS.fetch_add(1, Ordering::Relaxed),
    }));
    let mut table = Table::default();
    let mut wrong = Vec::new();
    for number in 0..flips {
        if Instant::now() > until {
            break;
        }
        let original = &originals[usize::from(number.is_multiple_of(3))];
        let damage = Damage::choose(original, seed, number);
        match expectation::of(original, &damage, number.is_multiple_of(REPAIR_EVERY)) {
            Ok(outcome) => table.count(&damage, outcome),
            Err(complaint) => {
                wrong.push(format!("SEED={seed}, number {number}, {damage}: {complaint}"));
            }
        }
        if wrong.len() >= 20 {
            break;
        }
    }
    _ = panic::take_hook();
    table.print(seed, begun.elapsed(), PANICS.load(Ordering::Relaxed));
    assert!(
        wrong.is_empty(),
        "{} damages are not as they should be:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    assert!(table.found() > 0, "no damage was found: none was done");
}
