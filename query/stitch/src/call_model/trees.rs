//! Sums over all trees of a request, which gives each possible call a probability.
//!
//! A tree is as likely as the exponential of the sum of its scores. By the matrix-tree theorem, the
//! sum over all trees is a determinant, and the probabilities follow from an inverse (Koo and
//! others, "Structured Prediction Models via the Matrix-Tree Theorem", EMNLP 2007, section 3.3).

use std::ops::{Index, IndexMut};

/// No call is less likely than the best one for its callee by more than this factor, as a
/// logarithm. That keeps the matrix well away from singular.
const SCORE_RANGE: f64 = 22.0;

/// A value for each pair (caller, callee) of the visits of a request. A pair (v, v) means that v is
/// a root.
#[derive(Clone, Debug, Default)]
pub(super) struct Pairs<T> {
    pub(super) size: usize,
    pub(super) cells: Vec<T>,
}

impl<T> Pairs<T> {
    pub(super) fn from_fn(size: usize, mut value: impl FnMut(usize, usize) -> T) -> Pairs<T> {
        Pairs { size, cells: (0..size * size).map(|at| value(at / size, at % size)).collect() }
    }

    /// All pairs, in the order of the cells.
    pub(super) fn positions(&self) -> impl Iterator<Item = (usize, usize)> + use<T> {
        let size = self.size;
        (0..size * size).map(move |at| (at / size, at % size))
    }
}

impl<T> Index<(usize, usize)> for Pairs<T> {
    type Output = T;

    fn index(&self, (caller, callee): (usize, usize)) -> &T {
        &self.cells[caller * self.size + callee]
    }
}

impl<T> IndexMut<(usize, usize)> for Pairs<T> {
    fn index_mut(&mut self, (caller, callee): (usize, usize)) -> &mut T {
        &mut self.cells[caller * self.size + callee]
    }
}

/// The probability of each call, and of each root.
pub(super) fn call_probabilities(scores: &Pairs<f32>) -> Pairs<f32> {
    let size = scores.size;
    let best = |callee| (0..size).map(|it| scores[(it, callee)]).fold(f32::MIN, f32::max);
    let best = Vec::from_iter((0..size).map(best));
    let weights = Pairs::from_fn(size, |caller, callee| {
        f64::from(scores[(caller, callee)] - best[callee]).max(-SCORE_RANGE).exp()
    });

    let inverse = inverted(Pairs::from_fn(size, |row, column| {
        if row == column {
            (0..size).map(|caller| weights[(caller, column)]).sum()
        } else {
            -weights[(row, column)]
        }
    }));
    Pairs::from_fn(size, |caller, callee| {
        let back = if caller == callee { 0.0 } else { inverse[(callee, caller)] };
        (weights[(caller, callee)] * (inverse[(callee, callee)] - back)).clamp(0.0, 1.0) as f32
    })
}

/// About the probability that one visit stands above another one, or is that one.
pub(super) fn ancestor_probabilities(calls: &Pairs<f32>) -> Pairs<f32> {
    // The sum over all paths. A little is lost at each call, so that no circle is endless.
    let inverse = inverted(Pairs::from_fn(calls.size, |caller, callee| {
        if caller == callee { 1.0 } else { -0.9999 * f64::from(calls[(caller, callee)]) }
    }));
    Pairs::from_fn(calls.size, |above, below| {
        (inverse[(above, below)] / inverse[(above, above)]).clamp(0.0, 1.0) as f32
    })
}

/// Inverts a matrix by Gauss-Jordan elimination. Its diagonal dominates each column, so it needs no
/// pivoting.
fn inverted(mut matrix: Pairs<f64>) -> Pairs<f64> {
    let size = matrix.size;
    for pivot in 0..size {
        let factor = 1.0 / matrix[(pivot, pivot)].max(1e-14);
        matrix[(pivot, pivot)] = 1.0;
        (0..size).for_each(|column| matrix[(pivot, column)] *= factor);
        for row in (0..size).filter(|row| *row != pivot) {
            let factor = std::mem::take(&mut matrix[(row, pivot)]);
            for column in 0..size {
                matrix[(row, column)] -= factor * matrix[(pivot, column)];
            }
        }
    }
    matrix
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_probabilities_are_those_of_a_sum_over_all_trees() {
        let scores = Pairs::from_fn(4, |caller, callee| ((caller * 7 + callee * 3) % 5) as f32);
        let (mut total, mut sums) = (0.0, Pairs::from_fn(4, |_, _| 0.0));
        for choice in 0..256_usize {
            let parent = |visit: usize| choice >> (2 * visit) & 3;
            let top = |visit: usize| (0..4).fold(visit, |visit, _| parent(visit));
            if (0..4).all(|visit| parent(top(visit)) == top(visit)) {
                let weight = (0..4).map(|it| scores[(parent(it), it)]).sum::<f32>().exp();
                (0..4).for_each(|visit| sums[(parent(visit), visit)] += weight);
                total += weight;
            }
        }

        let found = call_probabilities(&scores);
        for pair in found.positions() {
            assert!((found[pair] - sums[pair] / total).abs() < 1e-4, "{pair:?}");
        }
    }
}
