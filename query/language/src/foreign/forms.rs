//! Counts the words in the [forms](needle_model::line_forms) of some lines.

use std::collections::BTreeMap;

use needle_model::line_forms::{BROKEN_JSON_LINE, JSON_LINE, TEXT_LINE, UNKNOWN_LINE};

/// The number of lines with each word.
#[derive(Clone, Debug, Default)]
pub(crate) struct FormCounts(BTreeMap<String, u64>);

impl FormCounts {
    /// Counts so many lines for each of some words, which have blanks between them.
    pub(super) fn add(&mut self, words: &str, lines: u64) {
        for word in words.split(' ') {
            match self.0.get_mut(word) {
                Some(known) => *known += lines,
                None => _ = self.0.insert(word.to_owned(), lines),
            }
        }
    }

    pub(crate) fn with_word(&self, word: &str) -> u64 {
        self.0.get(word).copied().unwrap_or(0)
    }

    /// The number of all lines.
    pub(crate) fn lines(&self) -> u64 {
        FIRST_WORDS.iter().map(|word| self.with_word(word)).sum()
    }
}

/// Each line has one of them.
pub(super) const FIRST_WORDS: [&str; 4] = [JSON_LINE, BROKEN_JSON_LINE, TEXT_LINE, UNKNOWN_LINE];
