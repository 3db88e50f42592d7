//! Collects the different values in each cell of a histogram, or in each group of a plan.

use std::collections::HashSet;

use super::text_numbers::TextNumbers;
use crate::model::RecordsView;
use crate::predicate::{Facet, FacetValues};

/// The approximate memory of a value besides its text, and of a pair.
const VALUE_BYTES: usize = 48;
const PAIR_BYTES: usize = 16;
/// Stands for a row without a value.
const ABSENT: u32 = u32::MAX;

/// The different texts of some numbered cells. Each text is stored once, and rows only set bits or
/// add pairs of numbers.
#[derive(Clone, Debug, Default)]
pub struct DistinctValues {
    texts: TextNumbers,
    /// For each text, a bit for each of the first cells.
    first_cells: Vec<u64>,
    /// Further cells, each with the number of a text.
    pairs: HashSet<(u32, u32), ahash::RandomState>,
    text_bytes: usize,
}

impl DistinctValues {
    /// Adds the values of some rows, each to its cell.
    pub(super) fn add(
        &mut self,
        facet: &Facet,
        view: &RecordsView<'_>,
        rows: &[u32],
        cells: &[usize],
    ) {
        let mut values = FacetValues::of(Some(facet), view);
        let numbers = values.numbers(rows, ABSENT, &mut |text| self.number(text));
        let pairs = cells.iter().zip(numbers).filter(|(_, number)| *number != ABSENT);
        pairs.for_each(|(cell, number)| self.insert(*cell, number));
    }

    /// Adds other values, whose cells are elsewhere here.
    pub(super) fn add_all(&mut self, other: &DistinctValues, cell_of: impl Fn(usize) -> usize) {
        let numbers: Vec<u32> = other.texts.iter().map(|text| self.number(text)).collect();
        other.pairs().for_each(|(cell, at)| self.insert(cell_of(cell), numbers[at as usize]));
    }

    /// The number of values in each of the first cells.
    pub fn counts(&self, cells: usize) -> Vec<u64> {
        let mut counts = vec![0; cells];
        for (cell, _) in self.pairs().filter(|(cell, _)| *cell < cells) {
            counts[cell] += 1;
        }
        counts
    }

    /// Calls `visit` for each of the first cells, in order, with the numbers of its texts.
    pub fn for_each_cell(&self, cells: usize, visit: &mut dyn FnMut(&[u32])) {
        // A counting sort: each cell fills the places that follow those of the cells before it.
        let mut next_places = Vec::with_capacity(cells);
        let mut total = 0;
        for count in self.counts(cells) {
            next_places.push(total);
            total += count as usize;
        }
        let mut numbers = vec![0; total];
        for (cell, number) in self.pairs().filter(|(cell, _)| *cell < cells) {
            numbers[next_places[cell]] = number;
            next_places[cell] += 1;
        }

        let mut start = 0;
        for end in next_places {
            visit(&numbers[start..end]);
            start = end;
        }
    }

    /// Its approximate memory.
    pub fn bytes(&self) -> usize {
        self.text_bytes + self.texts.len() * VALUE_BYTES + self.pairs.len() * PAIR_BYTES
    }

    /// Adds the text with a number to a cell.
    #[inline]
    pub fn insert(&mut self, cell: usize, number: u32) {
        match 1_u64.checked_shl(cell as u32) {
            Some(bit) => self.first_cells[number as usize] |= bit,
            None => _ = self.pairs.insert((cell as u32, number)),
        }
    }

    /// Each cell with the number of each of its texts.
    pub fn pairs(&self) -> impl Iterator<Item = (usize, u32)> {
        let first = self.first_cells.iter().zip(0..).flat_map(|(bits, number)| {
            let rests = std::iter::successors(Some(*bits), |it| Some(it & it.wrapping_sub(1)));
            rests.take_while(|it| *it != 0).map(move |it| (it.trailing_zeros() as usize, number))
        });
        first.chain(self.pairs.iter().map(|(cell, number)| (*cell as usize, *number)))
    }

    /// The number of a text. A new text is in no cell yet.
    #[inline]
    pub fn number(&mut self, text: &str) -> u32 {
        self.texts.find(text).unwrap_or_else(|| {
            self.text_bytes += text.len();
            self.first_cells.push(0);
            self.texts.add(text)
        })
    }

    /// The text with a number.
    pub fn text(&self, number: u32) -> &str {
        self.texts.text(number)
    }
}
