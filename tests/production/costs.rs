//! Measures what the batches, the boards and the rules of the hour cost, for `docs/sizing.md`.
//!
//! Three servers get the same records at the same time. One also has the boards, and one the rules.

use std::time::Duration;

use needle_test_support::campaign::number;
use needle_test_support::harness::{let_pass, say};
use needle_test_support::webhook::Webhook;

use crate::run::{Run, retention_s};
use crate::server::{Addresses, Installation};
use crate::traffic::SENDERS;
use crate::{FLAGS, alerts, check_log, senders, settings, viewers};

/// What a server does beside accepting the batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Work {
    Nothing,
    Boards,
    Rules,
}

#[test]
#[ignore = "needs soak"]
fn batches_boards_and_rules_each_have_a_cost() {
    let seconds = number("MINUTES").unwrap_or(60) * 60;
    let [batches, with_boards, with_rules] = std::thread::scope(|scope| {
        let all = [Work::Nothing, Work::Boards, Work::Rules];
        let runs = all.map(|work| scope.spawn(move || cores_for(work, seconds)));
        runs.map(|run| run.join().unwrap())
    });
    say(&format!("{SENDERS} batches a second take {batches:.3} cores"));
    say(&format!("{} boards take {:.3} more", viewers::BOARDS, with_boards - batches));
    say(&format!("the rules take {:.3} more", with_rules - batches));
}

/// Runs the first part of a run of `seconds`, and returns the cores that its server has used.
fn cores_for(work: Work, seconds: u64) -> f64 {
    let webhook = Webhook::start();
    let installation = Installation::new(&format!("costs-{work:?}"));
    installation.write("needle.toml", &settings(seconds, &webhook));
    installation.write("rules.toml", &alerts::rule_file());
    let has_rules = work == Work::Rules;
    let flags = FLAGS.into_iter().filter(|flag| has_rules || !flag.starts_with("--alert-rules"));
    let process = installation.serve(&Vec::from_iter(flags));
    let run = &Run::begin(number("SEED").unwrap_or(1), seconds, Addresses::of(&process));

    // The time range of a board is full after half of the retention.
    let period = Duration::from_secs(retention_s(seconds).min(seconds) / 2);
    let runtime = &tokio::runtime::Runtime::new().unwrap();
    let cpu_seconds = std::thread::scope(|scope| {
        for sender in 0..SENDERS {
            scope.spawn(move || run.abort_on_panic(|| senders::send(run, runtime, sender)));
        }
        for board in (0..viewers::BOARDS).filter(|_| work == Work::Boards) {
            scope.spawn(move || run.abort_on_panic(|| viewers::watch_board(run, board)));
        }
        let_pass(period);
        let before = process.cpu_seconds();
        let_pass(period);
        let used = process.cpu_seconds() - before;
        run.abort();
        used
    });

    check_log(run, &process);
    assert_eq!(*run.faults.lock(), [""; 0]);
    assert_eq!(webhook.requests("/", 0).is_empty(), !has_rules, "{work:?}");
    cpu_seconds / period.as_secs_f64()
}
