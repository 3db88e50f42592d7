//! Adds the words of texts to the index of a shard: numbers to its pages, and other words to its
//! postings.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::model::{for_each_ascii_run, for_each_term};
use crate::shard::fingerprint_index::{FieldKey, Fingerprint, FingerprintIndexBuilder};
use crate::shard::postings::{Postings, TermNumber, TermPlace};
use crate::shard::word_terms::{LONGER_NUMBERS, ending, is_number, truncated};

/// Two to this power is the number of recent words.
const RECENT_BITS: u32 = 11;
/// The footer lists at most so many endings of numbers.
const ENDINGS_MAX: usize = 128;

/// Collects words. Most words of a row were in one of the rows before it, as the keys of JSON
/// lines are. So it remembers what recent short words have become.
pub(super) struct WordsBuilder {
    pub(super) postings: Postings,
    /// None if there are too many.
    pub(super) number_endings: Option<BTreeSet<String>>,
    /// Words as they were written, by their hashes.
    recent: Box<[(ShortWord, Added); 1 << RECENT_BITS]>,
    numbers: FieldKey,
    lower: String,
}

/// The bytes of a word, with zeros behind them.
type ShortWord = [u64; 2];

/// Where the index has a word.
#[derive(Clone, Copy)]
enum Added {
    Term(TermNumber),
    /// Among the numbers of this page.
    Number(u32),
}

impl WordsBuilder {
    /// For a shard of this many rows.
    pub(super) fn new(rows: usize) -> WordsBuilder {
        WordsBuilder {
            postings: Postings::new(rows),
            number_endings: Some(BTreeSet::new()),
            recent: Box::new([([0; 2], Added::Number(0)); 1 << RECENT_BITS]),
            numbers: super::number_words(),
            lower: String::new(),
        }
    }

    /// Adds a text of a row. Rows arrive in ascending order.
    pub(super) fn add(&mut self, text: &str, at: TermPlace, pages: &mut FingerprintIndexBuilder) {
        if !text.is_ascii() {
            return for_each_term(text, |term| _ = self.add_term(term, at, pages));
        }
        for_each_ascii_run(text, |run| {
            let Some(word) = short_word(text.as_bytes(), run.clone()) else {
                self.add_run(&text[run], at, pages);
                return;
            };
            let hash = (word[0] ^ word[1].rotate_left(29)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let place = (hash >> (u64::BITS - RECENT_BITS)) as usize;
            match self.recent[place] {
                (known, Added::Term(number)) if known == word => self.postings.add_row(number, at),
                (known, Added::Number(page)) if known == word && page == at.page => {}
                _ => self.recent[place] = (word, self.add_run(&text[run], at, pages)),
            }
        });
    }

    fn add_run(&mut self, run: &str, at: TermPlace, pages: &mut FingerprintIndexBuilder) -> Added {
        if !run.bytes().fold(false, |found, byte| found | byte.is_ascii_uppercase()) {
            return self.add_term(run, at, pages);
        }
        let mut lower = std::mem::take(&mut self.lower);
        run.clone_into(&mut lower);
        lower.make_ascii_lowercase();
        let added = self.add_term(&lower, at, pages);
        self.lower = lower;
        added
    }

    fn add_term(
        &mut self,
        whole: &str,
        at: TermPlace,
        pages: &mut FingerprintIndexBuilder,
    ) -> Added {
        let word = truncated(whole);
        if !is_number(word) {
            return Added::Term(self.postings.add(word, at));
        }
        pages.add(Fingerprint::of_value(self.numbers, word), at.row);
        for (_, term) in LONGER_NUMBERS.iter().filter(|it| word.len() > it.0) {
            pages.add(Fingerprint::of_value(self.numbers, term), at.row);
        }
        // A regular expression may look for the text after a long digest.
        if word.len() < whole.len() && !is_number(whole) {
            self.postings.add(word, at);
        } else {
            self.add_ending(whole);
        }
        Added::Number(at.page)
    }

    fn add_ending(&mut self, number: &str) {
        if let Some(known) = &mut self.number_endings
            && let Some(own) = ending(number).filter(|own| !known.contains(*own))
        {
            known.insert(own.to_owned());
            self.number_endings.take_if(|known| known.len() > ENDINGS_MAX);
        }
    }
}

/// None if the run has more than 16 bytes.
#[inline]
fn short_word(text: &[u8], run: Range<usize>) -> Option<ShortWord> {
    let unused_bits = 8 * size_of::<ShortWord>().checked_sub(run.len())?;
    // One load of a fixed size is faster than a copy of the exact one.
    let bytes = text[run.start..].first_chunk().copied().unwrap_or_else(|| {
        let mut bytes = [0; 16];
        bytes[..run.len()].copy_from_slice(&text[run]);
        bytes
    });
    let word = u128::from_le_bytes(bytes) & (u128::MAX >> unused_bits);
    Some([word as u64, (word >> 64) as u64])
}
