//! Says which rows of a batch in memory may have a word: one Bloom filter for each block of rows.

use std::ops::Range;

use twox_hash::XxHash3_64;

use crate::model::{RecordsView, for_each_term};
use crate::predicate::{for_each_id_word, for_each_text};

const BLOCK_ROWS: usize = if cfg!(test) { 2 } else { 64 };
/// 8 bytes a row. A block with 300 different words matches 1 of 100 others.
const BLOCK_SLOTS: usize = 64;

#[derive(Debug)]
pub(super) struct WordFilter {
    blocks: Vec<[u64; BLOCK_SLOTS]>,
    rows: usize,
}

impl WordFilter {
    /// The filter of the terms of texts.
    pub(super) fn of_texts(view: &RecordsView<'_>) -> WordFilter {
        WordFilter::build(view.len(), |rows, block| {
            for row in rows {
                for_each_text(view, row, |text| for_each_term(text, |term| add(block, term)));
            }
        })
    }

    /// The filter of the id words of other values.
    pub(super) fn of_id_words(view: &RecordsView<'_>) -> WordFilter {
        WordFilter::build(view.len(), |rows, block| {
            for_each_id_word(view, rows, |word| add(block, word));
        })
    }

    fn build(rows: usize, fill: impl Fn(Range<usize>, &mut [u64; BLOCK_SLOTS])) -> WordFilter {
        let mut blocks = vec![[0; BLOCK_SLOTS]; rows.div_ceil(BLOCK_ROWS)];
        for (number, block) in blocks.iter_mut().enumerate() {
            fill(number * BLOCK_ROWS..rows.min((number + 1) * BLOCK_ROWS), block);
        }
        WordFilter { blocks, rows }
    }

    /// The rows that may have all of these terms, ascending.
    pub(super) fn rows_with(&self, words: &[&str]) -> Vec<u32> {
        let places: Vec<(usize, u64)> = words.iter().map(|word| place(word)).collect();
        let has_all = |block: &usize| {
            places.iter().all(|(slot, bits)| self.blocks[*block][*slot] & bits == *bits)
        };
        let rows = |block: usize| -> Range<u32> {
            (block * BLOCK_ROWS) as u32..self.rows.min((block + 1) * BLOCK_ROWS) as u32
        };
        (0..self.blocks.len()).filter(has_all).flat_map(rows).collect()
    }
}

fn add(block: &mut [u64; BLOCK_SLOTS], word: &str) {
    let (slot, bits) = place(word);
    block[slot] |= bits;
}

/// The slot of a word, and its four bits there.
fn place(word: &str) -> (usize, u64) {
    let hash = XxHash3_64::oneshot(word.as_bytes());
    (hash as usize % BLOCK_SLOTS, (1..5).fold(0, |bits, n| bits | 1 << (hash >> (8 * n) & 63)))
}
