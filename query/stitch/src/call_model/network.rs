//! Weighs the signals of each possible call, which gives its score.
//!
//! The weights form a network with two hidden layers, one for each pass. They are the same for all
//! applications. `make weights` fits them, and writes `weights.txt`.

use std::sync::LazyLock;

use super::habits::{PAIR_SIGNALS, RequestSignals, VISIT_SIGNALS};
use super::likely_calls::TREE_SIGNALS;
use super::trees::Pairs;

/// The units of a hidden layer.
pub(super) const WIDTH: usize = 32;

/// The weights from one signal or unit to all units of the next layer.
pub(super) type Row = [f32; WIDTH];

/// The first rows of the parts of a network.
pub(super) const PAIR_ROWS: usize = 0;
pub(super) const TREE_ROWS: usize = PAIR_ROWS + PAIR_SIGNALS;
pub(super) const CALLER_ROWS: usize = TREE_ROWS + TREE_SIGNALS;
pub(super) const CALLEE_ROWS: usize = CALLER_ROWS + VISIT_SIGNALS;
pub(super) const FIRST_BIAS_ROW: usize = CALLEE_ROWS + VISIT_SIGNALS;
pub(super) const HIDDEN_ROWS: usize = FIRST_BIAS_ROW + 1;
pub(super) const SECOND_BIAS_ROW: usize = HIDDEN_ROWS + WIDTH;
pub(super) const OUTPUT_ROW: usize = SECOND_BIAS_ROW + 1;
pub(super) const ROWS: usize = OUTPUT_ROW + 1;

/// The network of each pass.
pub(super) static NETWORKS: LazyLock<Vec<Network>> =
    LazyLock::new(|| Network::parse_all(include_str!("weights.txt")));

/// The weights of one pass.
#[derive(Clone)]
pub(super) struct Network(pub(super) Vec<Row>);

/// The signals from the pass before. The first pass has none.
pub(super) type TreeSignals = Option<Pairs<[f32; TREE_SIGNALS]>>;

impl Network {
    /// Each line has the name of a row, and its weights in hundredths.
    pub(super) fn parse_all(text: &str) -> Vec<Network> {
        let row = |line: &str| {
            let mut numbers = line.split(' ').skip(1).map(|number| number.parse::<f32>().ok());
            std::array::from_fn(|_| {
                numbers.next().flatten().expect("a row has all weights") / 100.0
            })
        };
        let rows = Vec::from_iter(text.lines().filter(|line| !line.starts_with('#')).map(row));
        rows.as_chunks::<ROWS>().0.iter().map(|rows| Network(rows.to_vec())).collect()
    }

    pub(super) fn scores(&self, signals: &RequestSignals, of_tree: &TreeSignals) -> Pairs<f32> {
        let layers = self.layers(signals, of_tree);
        Pairs { size: layers.size, cells: layers.cells.iter().map(|it| self.score(it)).collect() }
    }

    /// The values of both hidden layers for each pair.
    pub(super) fn layers(
        &self,
        signals: &RequestSignals,
        of_tree: &TreeSignals,
    ) -> Pairs<[Row; 2]> {
        let of_visits = |rows: usize, bias: Row| {
            Vec::from_iter(signals.visits.iter().map(|visit| self.weigh(bias, rows, visit)))
        };
        let callers = of_visits(CALLER_ROWS, [0.0; WIDTH]);
        let callees = of_visits(CALLEE_ROWS, self.0[FIRST_BIAS_ROW]);
        Pairs::from_fn(signals.pairs.size, |caller, callee| {
            let mut first = callees[callee];
            if caller != callee {
                add_scaled(&mut first, &callers[caller], 1.0);
            }
            first = self.weigh(first, PAIR_ROWS, &signals.pairs[(caller, callee)]);
            if let Some(of_tree) = of_tree {
                first = self.weigh(first, TREE_ROWS, &of_tree[(caller, callee)]);
            }

            let first = first.map(|unit| unit.max(0.0));
            let second = self.weigh(self.0[SECOND_BIAS_ROW], HIDDEN_ROWS, &first);
            [first, second.map(|unit| unit.max(0.0))]
        })
    }

    pub(super) fn score(&self, [_, second]: &[Row; 2]) -> f32 {
        second.iter().zip(&self.0[OUTPUT_ROW]).map(|(unit, weight)| unit * weight).sum()
    }

    /// Adds some values, each times its row.
    fn weigh(&self, mut sums: Row, first_row: usize, values: &[f32]) -> Row {
        for (value, row) in values.iter().zip(&self.0[first_row..]) {
            if *value != 0.0 {
                add_scaled(&mut sums, row, *value);
            }
        }
        sums
    }
}

#[inline]
pub(super) fn add_scaled(sums: &mut Row, row: &Row, factor: f32) {
    for unit in 0..WIDTH {
        sums[unit] += factor * row[unit];
    }
}
