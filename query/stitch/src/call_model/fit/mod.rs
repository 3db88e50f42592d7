//! Fits the weights of the signals to invented applications, and checks them on others.
//!
//! No recorded log is used, so recordings are a fair test, and the seeds decide the result.

mod application;
mod random;
mod request;
mod training;

use std::fmt::Write as _;
use std::ops::Range;

use super::facts::{PairFact, VisitFact};
use super::habits::{PairHabit, VisitHabit};
use super::likely_calls::{CallHabit, TreeFact};
use super::network::{NETWORKS, Network, ROWS, WIDTH};
use super::{CallModel, KnownCalls, placement};
use application::Application;
use random::Random;
use request::SimulatedRequest;
use training::{Example, random_network, train};

const PASSES: u64 = 3;
/// The number of applications for each pass, and the seeds of those for the check.
const APPLICATIONS: u64 = 16_000;
const CHECKED_SEEDS: Range<u64> = 1_000_000..1_000_040;
/// How often training sees each example, on average.
const ROUNDS: usize = 10;

/// An invented application: its model, and some requests, of which the first are in its sample.
fn simulate(
    seed: u64,
    size: Option<usize>,
    networks: &[Network],
) -> (CallModel, Vec<SimulatedRequest>) {
    let random = &mut Random::new(seed);
    let application = Application::invent(random);
    let size =
        size.unwrap_or_else(|| random.pick(&[(3, 1), (1, 4), (3, 16), (7, 40), (5, 80), (1, 220)]));
    let others = if size < 16 { 0 } else { 5 };
    let all = std::iter::repeat_with(|| SimulatedRequest::run(&application, random));
    let mut requests = Vec::from_iter(all.take(size + others).filter(|it| !it.logs.is_empty()));
    let sample = Vec::from_iter(requests.iter().take(size).map(|request| &request.logs[..]));
    let model = CallModel::learn_passes(&sample, networks);
    requests.drain(..requests.len().saturating_sub(10));
    (model, requests)
}

fn examples(seeds: Range<u64>, networks: &[Network]) -> Vec<Example> {
    let of_application = |seed| {
        let (model, requests) = simulate(seed, None, networks);
        Vec::from_iter(requests.iter().map(|simulated| {
            let request = model.observe(placement::divide(model.visits(&simulated.logs)).0);
            let signals = model.habits.signals(&request);
            let of_tree = model.tree_signals(&request, &signals, &KnownCalls::default(), networks);
            Example { signals, of_tree, truth: simulated.true_calls(&request.visits) }
        }))
    };
    seeds
        .flat_map(of_application)
        .filter(|example| (2..=20).contains(&example.truth.size))
        .collect()
}

fn weights_text(networks: &[Network]) -> String {
    let named = |prefix: &str, names: &[&str]| {
        Vec::from_iter(names.iter().map(|it| format!("{prefix}.{it}")))
    };
    let signals = |part: &str, facts, habits| {
        [named(part, facts), named(&format!("{part}.usual"), facts), named(part, habits)].concat()
    };
    let names = [
        signals("pair", PairFact::NAMES, PairHabit::NAMES),
        signals("tree", TreeFact::NAMES, CallHabit::NAMES),
        signals("caller", VisitFact::NAMES, VisitHabit::NAMES),
        signals("callee", VisitFact::NAMES, VisitHabit::NAMES),
        named("first", &["bias"]),
        (0..WIDTH).map(|unit| format!("first.{unit}")).collect(),
        named("second", &["bias", "output"]),
    ]
    .concat();
    assert_eq!(names.len(), ROWS);

    let mut text = "# Written by `make weights`. See network.rs.\n".to_owned();
    for (pass, network) in (1..).zip(networks) {
        writeln!(text, "# Pass {pass}").unwrap();
        for (name, row) in names.iter().zip(&network.0) {
            let weights =
                String::from_iter(row.map(|it| format!(" {}", (it * 100.0).round() as i32)));
            writeln!(text, "{name}{weights}").unwrap();
        }
    }
    text
}

/// Fits one network after the other. Each begins with the weights of the one before it.
fn fit() -> Vec<Network> {
    let random = &mut Random::new(0);
    let mut networks: Vec<Network> = Vec::new();
    for pass in 0..PASSES {
        let [first, middle, end] =
            [0, 1, 2].map(|half| pass * APPLICATIONS + half * APPLICATIONS / 2);
        let all = std::thread::scope(|scope| {
            let other = scope.spawn(|| examples(middle..end, &networks));
            let mut all = examples(first..middle, &networks);
            all.extend(other.join().unwrap());
            all
        });
        let start = networks.last().cloned().unwrap_or_else(|| random_network(random));
        networks.push(train(start, &all, ROUNDS, random));
    }
    networks
}

/// With `FIT_WEIGHTS`, it first fits the weights and writes them.
#[test]
fn the_weights_suit_applications_that_they_were_not_fitted_to() {
    let mut networks = NETWORKS.clone();
    if std::env::var_os("FIT_WEIGHTS").is_some() {
        networks = fit();
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/call_model/weights.txt");
        std::fs::write(path, weights_text(&networks)).unwrap();
    }

    let names =
        |text: &str| Vec::from_iter(text.lines().map(|it| it.split(' ').next().map(str::to_owned)));
    let are_current = names(&weights_text(&networks)) == names(include_str!("../weights.txt"));
    assert!(are_current || std::env::var_os("FIT_WEIGHTS").is_some(), "run `make weights`");
    let [trees, rows, confident] = Accuracy::of(CHECKED_SEEDS, &networks).shares();
    assert!(trees > 0.7 && rows > 0.9 && confident > 0.97, "{trees} {rows} {confident}");
}

/// How many trees, rows and confident rows are right, each with the number of all.
#[derive(Debug, Default)]
struct Accuracy([(f64, f64); 3]);

impl Accuracy {
    fn of(seeds: Range<u64>, networks: &[Network]) -> Accuracy {
        let mut accuracy = Accuracy::default();
        let mut count = |measure: usize, is_right: bool| {
            accuracy.0[measure].0 += f64::from(u8::from(is_right));
            accuracy.0[measure].1 += 1.0;
        };
        for seed in seeds {
            let (model, requests) = simulate(seed, Some(100), &networks[..networks.len() - 1]);
            for request in requests {
                let visits = model.visits(&request.logs);
                let placed = model.place_with(visits, &KnownCalls::default(), networks);
                let truth =
                    request.true_calls(&Vec::from_iter(placed.iter().map(|it| it.visit.clone())));
                let is_right = |at: usize| truth[(placed[at].parent.unwrap_or(at), at)];
                count(0, (0..placed.len()).all(is_right));
                (0..placed.len()).for_each(|at| count(1, is_right(at)));
                (0..placed.len())
                    .filter(|at| placed[*at].confidence >= 0.9)
                    .for_each(|at| count(2, is_right(at)));
            }
        }
        accuracy
    }

    fn shares(&self) -> [f64; 3] {
        self.0.map(|(right, all)| right / all)
    }
}
