//! Fits the network of one pass, so that the true trees of some requests become most likely.

use super::random::Random;
use crate::call_model::habits::RequestSignals;
use crate::call_model::network::{
    CALLEE_ROWS, CALLER_ROWS, FIRST_BIAS_ROW, HIDDEN_ROWS, Network, OUTPUT_ROW, PAIR_ROWS, ROWS,
    Row, SECOND_BIAS_ROW, TREE_ROWS, TreeSignals, WIDTH, add_scaled,
};
use crate::call_model::trees::{Pairs, call_probabilities};

const BATCH: usize = 64;
const RATE: f32 = 0.004;
const DECAY: f32 = 0.1;
const ALONE_WEIGHT: f32 = 0.03;

/// The signals of a request, and which of its calls are true.
pub(super) struct Example {
    pub(super) signals: RequestSignals,
    pub(super) of_tree: TreeSignals,
    pub(super) truth: Pairs<bool>,
}

pub(super) fn random_network(random: &mut Random) -> Network {
    let deviation = |row| match row {
        TREE_ROWS..CALLER_ROWS => 0.0,
        HIDDEN_ROWS.. => 0.25,
        _ => 0.12,
    };
    Network(
        (0..ROWS)
            .map(|row| std::array::from_fn(|_| (deviation(row) * random.normal()) as f32))
            .collect(),
    )
}

/// Improves a network with AdamW (Loshchilov and Hutter, ICLR 2019), at a rate that falls to 0. The
/// weights end as whole hundredths.
pub(super) fn train(
    mut network: Network,
    examples: &[Example],
    rounds: usize,
    random: &mut Random,
) -> Network {
    let steps = rounds * examples.len() / BATCH;
    let [mut means, mut squares] = [(); 2].map(|()| vec![0.0_f32; ROWS * WIDTH]);
    for step in 1..=steps {
        let halves = [(); 2].map(|()| {
            Vec::from_iter((0..BATCH / 2).map(|_| &examples[random.below(examples.len())]))
        });
        let (first, second) = std::thread::scope(|scope| {
            let other = scope.spawn(|| gradient(&network, &halves[1]));
            (gradient(&network, &halves[0]), other.join().unwrap())
        });

        let rate = RATE * (1.0 - step as f32 / steps as f32) * (step as f32 / 50.0).min(1.0);
        let slopes = first.as_flattened().iter().zip(second.as_flattened()).map(|(a, b)| a + b);
        let moments = means.iter_mut().zip(&mut squares);
        for ((weight, slope), (mean, square)) in
            network.0.as_flattened_mut().iter_mut().zip(slopes).zip(moments)
        {
            *mean = 0.9 * *mean + 0.1 * slope;
            *square = 0.99 * *square + 0.01 * slope * slope + 1e-12;
            *weight -= rate * (*mean / (square.sqrt() + 1e-3) + DECAY * *weight);
        }
    }
    network.0.as_flattened_mut().iter_mut().for_each(|it| *it = (*it * 100.0).round() / 100.0);
    network
}

/// The gradient of the negative logarithm of the probability of the true trees.
fn gradient(network: &Network, examples: &[&Example]) -> Vec<Row> {
    let mut sums = vec![[0.0; WIDTH]; ROWS];
    let mut add = |first_row: usize, values: &[f32], slopes: &Row| {
        for (value, row) in
            values.iter().zip(&mut sums[first_row..]).filter(|(value, _)| **value != 0.0)
        {
            add_scaled(row, slopes, *value);
        }
    };
    for Example { signals, of_tree, truth } in examples {
        let layers = network.layers(signals, of_tree);
        let scores = Pairs::from_fn(truth.size, |from, to| network.score(&layers[(from, to)]));
        let of_truth =
            Pairs::from_fn(
                truth.size,
                |from, to| if truth[(from, to)] { scores[(from, to)] } else { -1e4 },
            );
        let (expected, wanted) = (call_probabilities(&scores), call_probabilities(&of_truth));

        // Each visit should also find its caller alone. Otherwise the scores of roots would sink
        // without end, because a tree has one anyway.
        let alone = Vec::from_iter((0..truth.size).map(|to| {
            let best = (0..truth.size).map(|from| scores[(from, to)]).fold(f32::MIN, f32::max);
            let sum: f32 = (0..truth.size).map(|from| (scores[(from, to)] - best).exp()).sum();
            best + sum.ln()
        }));

        for pair in truth.positions() {
            let of_visit = (scores[pair] - alone[pair.1]).exp() - wanted[pair];
            let slope = expected[pair] - wanted[pair] + ALONE_WEIGHT * of_visit;
            let [first, second] = &layers[pair];
            if slope.abs() < 1e-5 {
                continue;
            }
            let output = &network.0[OUTPUT_ROW];
            let of_second: Row =
                std::array::from_fn(
                    |unit| if second[unit] > 0.0 { slope * output[unit] } else { 0.0 },
                );
            let of_first: Row = std::array::from_fn(|unit| {
                let row = network.0[HIDDEN_ROWS + unit].iter().zip(&of_second);
                if first[unit] > 0.0 {
                    row.map(|(weight, slope)| weight * slope).sum()
                } else {
                    0.0
                }
            });

            add(OUTPUT_ROW, &[slope], second);
            add(SECOND_BIAS_ROW, &[1.0], &of_second);
            add(HIDDEN_ROWS, first, &of_second);
            add(FIRST_BIAS_ROW, &[1.0], &of_first);
            add(PAIR_ROWS, &signals.pairs[pair], &of_first);
            add(CALLEE_ROWS, &signals.visits[pair.1], &of_first);
            if pair.0 != pair.1 {
                add(CALLER_ROWS, &signals.visits[pair.0], &of_first);
            }
            if let Some(of_tree) = of_tree {
                add(TREE_ROWS, &of_tree[pair], &of_first);
            }
        }
    }
    sums
}
