//! Runs a release build for an hour as in production, with 1 GiB of memory: 200 senders, boards,
//! alert rules, tails, deletions, a short retention, backups and kills, all at once.
//!
//! Each acknowledged record must be stored once, and the use of resources must be level in the
//! second half. `make soak IN=production` runs it; `docs/internals/testing.md` has the details.
#![allow(clippy::unwrap_used)]

mod alerts;
mod client;
mod costs;
mod encoding;
mod ledger;
mod operator;
mod run;
mod senders;
mod series;
mod server;
mod tails;
mod traffic;
mod viewers;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use needle_test_support::campaign::number;
use needle_test_support::harness::{Process, say};
use needle_test_support::random::Random;
use needle_test_support::senders::wait_replayed;
use needle_test_support::webhook::Webhook;

use operator::Operator;
use run::{Run, retention_s};
use server::{Addresses, Installation};
use tails::Tail;
use traffic::{CHAIN_LENGTH, SENDERS};

const FLAGS: [&str; 3] = ["--data=data", "--config=needle.toml", "--alert-rules=rules.toml"];
/// They are in the first third of the run, because a restart would hide a leak.
const KILLS: u64 = 5;
/// Two for each protocol.
const TAILS: u64 = 2 * CHAIN_LENGTH;
/// A shorter run is still filling its caches in the second half.
const LEVEL_MINUTES_MIN: u64 = 60;

#[test]
#[ignore = "needs soak"]
fn an_hour_of_production_loses_nothing_and_stays_level() {
    let minutes = number("MINUTES").unwrap_or(60);
    let seconds = minutes * 60;
    let webhook = Webhook::start();
    let installation = Installation::new("production");
    installation.write("needle.toml", &settings(seconds, &webhook));
    installation.write("rules.toml", &alerts::rule_file());
    let mut process = installation.serve(&FLAGS);
    let run = Run::begin(number("SEED").unwrap_or(1), seconds, Addresses::of(&process));
    run.report(&format!("{} for {minutes} minutes", installation.run(&["--version"]).trim()));

    let mut operator = Operator::new(&run, &installation);
    run_clients(&run, &installation, &mut process, &mut operator);
    say(&run.series.lock().table(seconds));
    assert!(!run.is_aborted(), "too many faults; the server wrote:\n{}", process.stderr());
    if minutes >= LEVEL_MINUTES_MIN {
        run.series.lock().growing(seconds).iter().for_each(|growth| run.fault(growth));
    } else {
        run.report("the run is too short to check that the figures are level");
    }
    alerts::check(&run, &webhook);

    restart(&run, &installation, &mut process);
    operator.finish();
    process.signal(rustix::process::Signal::TERM);
    assert_eq!(process.wait(), Some(0), "{}", process.stderr());
    check_log(&run, &process);
    installation.run(&["check", "--data", "data"]);
    operator.check_backup();
    assert_eq!(*run.faults.lock(), [""; 0]);
}

/// The defaults, with a short retention. By default nothing expires within an hour after a start.
fn settings(seconds: u64, webhook: &Webhook) -> String {
    format!(
        "retention = '{}s'\nstorage.clock_trust_ms = 60000\nalerts.webhooks.pager.url = '{}'\n",
        retention_s(seconds),
        webhook.url
    )
}

/// Runs each client in a thread of its own, until the end of the run.
fn run_clients(
    run: &Run,
    installation: &Installation,
    process: &mut Process,
    operator: &mut Operator<'_>,
) {
    let runtime = &tokio::runtime::Runtime::new().unwrap();
    std::thread::scope(|scope| {
        for sender in 0..TAILS {
            let tail = Tail::open(&Addresses::of(process), sender);
            scope.spawn(|| run.abort_on_panic(|| tail.follow(run)));
        }
        for sender in 0..SENDERS {
            scope.spawn(move || run.abort_on_panic(|| senders::send(run, runtime, sender)));
        }
        for board in 0..viewers::BOARDS {
            scope.spawn(move || run.abort_on_panic(|| viewers::watch_board(run, board)));
        }
        scope.spawn(|| run.abort_on_panic(|| viewers::browse(run)));
        scope.spawn(|| run.abort_on_panic(|| operator.work()));
        run.abort_on_panic(|| supervise(run, installation, process));
    });
}

/// Measures the server each second, and kills it at random times.
fn supervise(run: &Run, installation: &Installation, process: &mut Process) {
    let mut random = Random::of(run.traffic.seed, u64::MAX - 1);
    let kills = Vec::from_iter((0..KILLS).map(|_| random.between(10, run.seconds / 3)));
    let mut cpu_of_first_half = 0.0;
    for second in run.every(1, Duration::ZERO) {
        assert!(!process.has_ended(), "the server has ended; it wrote:\n{}", process.stderr());
        let resources = installation.resources(process);
        resources.into_iter().for_each(|(measure, value)| run.measure(measure, value));
        if second.is_multiple_of(60) {
            let values = resources.map(|(measure, it)| format!("{}: {it:.0}", measure.label()));
            run.report(&values.join("; "));
        }
        if kills.contains(&second) {
            restart(run, installation, process);
        }
        if second == run.seconds / 2 {
            cpu_of_first_half = process.cpu_seconds();
        }
    }

    // The second half has no kill, and the store has reached its size.
    let cores = (process.cpu_seconds() - cpu_of_first_half) / (run.seconds / 2) as f64;
    run.report(&format!("the server used {cores:.3} cores in the second half"));
}

/// Kills the server with SIGKILL, and starts it again. The clients go on during the replay.
fn restart(run: &Run, installation: &Installation, process: &mut Process) {
    let peak_mib = process.memory_bytes_most() >> 20;
    let began = Instant::now();
    run.epoch.fetch_add(1, Ordering::SeqCst);
    *run.addresses.lock() = None;
    process.kill();
    check_log(run, process);
    *process = installation.serve(&FLAGS);
    let addresses = Arc::new(Addresses::of(process));
    *run.addresses.lock() = Some(addresses.clone());
    wait_replayed(&addresses.http);
    run.epoch.fetch_add(1, Ordering::SeqCst);
    let outage = began.elapsed();
    run.report(&format!("killed after a peak of {peak_mib} MiB; complete again in {outage:.1?}"));
}

/// Prints the warnings of a server. An error is a fault.
fn check_log(run: &Run, process: &Process) {
    for line in process.stderr().lines() {
        if line.contains(" ERROR ") || line.contains("panicked") {
            run.fault(line);
        } else if line.contains(" WARN ") {
            run.report(line);
        }
    }
}
