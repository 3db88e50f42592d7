//! Runs every target with the seeded mutator. `make soak IN=libfuzzer` runs them with libFuzzer.
#![allow(clippy::unwrap_used, clippy::print_stderr)]

use std::time::Duration;

use needle_fuzz::runner::{Effort, drive, keep};
use needle_fuzz::{Random, TARGETS, Target, beginnings, try_input, watch};
use needle_test_support::campaign::number;
use needle_test_support::public_data;

/// The most inputs that a target gets in `make test`, after its seeds.
const SHORT_RUNS: u64 = 300;

/// The targets run one after the other, because they use the same allocation counter.
#[test]
fn every_target_passes_a_short_run() {
    let targets = selected();
    if let Some(path) = std::env::var_os("INPUT").filter(|path| !path.is_empty()) {
        let input = std::fs::read(path).unwrap();
        (targets[0].read)(&input);
        watch();
        return assert_eq!(try_input(&targets[0], &input), Ok(()));
    }
    for target in targets {
        run(&target, number("RUNS").unwrap_or(target.soak_runs.min(SHORT_RUNS)), Duration::ZERO);
    }
}

/// Each target gets its number of inputs, and more until its share of `DURATION` has passed.
#[test]
#[ignore = "needs soak"]
fn every_target_passes_a_long_run() {
    let targets = selected();
    let share = Duration::from_secs(number("DURATION").unwrap_or(0)) / targets.len() as u32;
    for target in targets {
        run(&target, number("RUNS").unwrap_or(target.soak_runs), share);
    }
}

#[test]
#[ignore = "needs public data"]
fn decoders_pass_a_short_run_from_public_files() {
    let logs =
        || beginnings(&public_data("lnav_logs")).map(|file| [vec![0], file].concat()).collect();
    let otlp = || beginnings(&public_data("otlp_examples")).collect();
    for target in TARGETS {
        let target = match target.name {
            "json_logs" | "text_logs" => Target { seeds: logs, ..target },
            "otlp_logs_json" | "otlp_traces_json" => Target { seeds: otlp, ..target },
            _ => continue,
        };
        run(&target, number("RUNS").unwrap_or(target.soak_runs), Duration::ZERO);
    }
}

/// The target that `TARGET` names, or all.
fn selected() -> Vec<Target> {
    let only = std::env::var("TARGET").unwrap_or_default();
    let mut targets = TARGETS.to_vec();
    targets.retain(|target| only.is_empty() || only == target.name);
    let names = TARGETS.map(|target| target.name);
    assert!(!targets.is_empty(), "there is no target {only:?}; there are {names:?}");
    targets
}

fn run(target: &Target, runs: u64, duration: Duration) {
    let name = target.name;
    let seed = number("SEED").unwrap_or(1);
    match drive(target, Effort { seed, runs, duration }) {
        Ok(done) => eprintln!("{name}: {done} inputs of seed {seed}"),
        Err((finding, input)) => {
            panic!(
                "{name}, seed {seed}: {}; the input: {}",
                finding.0,
                keep(name, &input).display()
            )
        }
    }
}

#[test]
fn the_same_seed_results_in_the_same_inputs() {
    let seeds = vec![b"{\"msg\":\"paid\"}".to_vec(), vec![0; 40]];
    let inputs = |seed| {
        let mut mutator = needle_fuzz::Mutator::new(seed, &["null"], 100);
        (0..200).map(|_| mutator.input(&seeds)).collect::<Vec<_>>()
    };
    assert_eq!(inputs(7), inputs(7));
    assert_ne!(inputs(7), inputs(8));
    assert!(inputs(7).iter().all(|input| input.len() <= 100));
    assert_ne!(Random(1).number(), Random(2).number());
}
