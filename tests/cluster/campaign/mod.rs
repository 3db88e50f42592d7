//! Injects faults into a cluster in a seeded order, while clients send and read records.
//!
//! A *step* is a fault, or something that an operator does. A *round* is a few steps whose effects
//! overlap, and then the recovery. After some rounds a new cluster starts with a new seed, so a
//! long run does not slow down, and a failure can be repeated from the start of its cluster.

mod backups;
mod clients;
mod deployment;
mod documents;
mod failover;
mod ledger;
mod other_databases;
mod recovery;
mod steps;
mod store_proxy;

use std::time::Instant;

use needle_test_support::campaign::{deadline, number, rounds, short_or_long};

use crate::harness::{StopOnDrop, say};
use crate::random::Random;
use backups::Backups;
use clients::Clients;
use deployment::Deployment;
use steps::Step;

const ROUNDS_OF_A_CLUSTER: usize = 6;
const ROUND_STEPS_MAX: u64 = 5;
const SENDERS: u64 = 3;
/// Rounds that run with each seed, whichever steps it draws. A short run has only the first.
const FIXED_ROUNDS: [&[Step]; 2] = [
    &[Step::Backup, Step::Delete, Step::Save, Step::Failover],
    &[Step::StoreErrors, Step::Kill, Step::Flush, Step::Freeze, Step::Kill],
];

#[test]
fn a_failover_and_other_faults_in_a_fixed_order_lose_and_duplicate_nothing() {
    let rounds = FIXED_ROUNDS.map(<[Step]>::to_vec);
    run(number("SEED").unwrap_or(1), short_or_long(&rounds[..1], &rounds), deadline());
}

/// Without `DURATION`, it ends after one cluster.
#[test]
#[ignore = "needs soak"]
fn faults_in_any_order_lose_and_duplicate_nothing() {
    let mut seed = number("SEED").unwrap_or(1);
    let clusters = rounds("CLUSTERS", 1);
    let until = deadline();
    let choices = Step::choices(&std::env::var("STEPS").unwrap_or_default());
    for _ in (0..clusters).take_while(|_| Instant::now() < until) {
        let mut random = Random::of(seed, 0);
        let mut round = || {
            let length = random.between(1, ROUND_STEPS_MAX);
            (0..length).map(|_| *random.pick(&choices)).collect()
        };
        run(seed, &[(); ROUNDS_OF_A_CLUSTER].map(|()| round()), until);
        seed = random.below(1_000_000_000);
    }
}

/// Starts a cluster, and takes it through these rounds until the deadline.
fn run(seed: u64, rounds: &[Vec<Step>], until: Instant) {
    let (clients, mut random) = (&Clients::default(), Random::of(seed, 1));
    let mut deployment = Deployment::start(seed, clients, &mut random);
    let (mut backups, mut steps) = (Backups::default(), 0);
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&clients.stop);
        let mut threads = vec![scope.spawn(move || clients.read(Random::of(seed, 2)))];
        for sender in 0..SENDERS {
            threads.push(scope.spawn(move || clients.send(Random::of(seed, 3 + sender))));
        }
        for round in rounds {
            for step in round {
                steps += 1;
                // With a generator for each step, its timing does not change the next one.
                let random = &mut Random::of(seed, 1_000 + steps);
                step.take(&mut deployment, &mut backups, random);
                deployment.pause(random.between(0, 1_000));
                assert!(threads.iter().all(|thread| !thread.is_finished()), "a client failed");
            }
            recovery::recover(&mut deployment, &mut backups);
            if Instant::now() > until {
                break;
            }
        }
    });
    recovery::merge_and_restart(&mut deployment);
    let restored = backups.restore_all(&mut deployment);
    let documents = clients.documents.certain();
    say(&format!(
        "SEED={seed}: {steps} steps, {restored} backups restored, {documents} documents, {}",
        clients.ledger()
    ));
}
