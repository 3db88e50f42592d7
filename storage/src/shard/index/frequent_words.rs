//! Chooses the frequent words by which a scan finds the matches of a text test.

use std::collections::BTreeMap;

use super::regex::{self, RequiredLiteral};
use super::{Candidates, ShardIndex};
use crate::model::terms_of_word;
use crate::predicate::TextTest;
use crate::shard::{RowRanges, ShardError};

/// The scan searches the bodies once for each word.
const WORDS_MAX: usize = 4;

/// Each match of a test has one of some frequent words, or is one of some rows.
#[derive(Debug)]
pub(crate) struct FrequentWords {
    /// Each word, and the number of rows that have it in any text.
    pub(crate) words: Vec<(String, u32)>,
    pub(crate) other_rows: RowRanges,
}

impl ShardIndex {
    /// The words that leave the fewest rows. `counts` has the rows of each frequent word.
    pub(in crate::shard) fn frequent_words(
        &self,
        test: &TextTest,
        counts: &BTreeMap<String, u32>,
    ) -> Result<Option<FrequentWords>, ShardError> {
        let with_words = |literal: RequiredLiteral| {
            let fits = |word: &String| match &literal {
                RequiredLiteral::Word(wanted) => word == wanted,
                RequiredLiteral::Within(part) => word.contains(part),
            };
            let words = counts.iter().filter(|(word, _)| fits(word));
            let words: Vec<_> = words.map(|(word, rows)| (word.clone(), *rows)).collect();
            (1..=WORDS_MAX).contains(&words.len()).then_some((literal, words))
        };
        let choices = literals_of(test).into_iter().filter_map(with_words);
        let best = choices
            .min_by_key(|(_, words)| words.iter().map(|(_, rows)| u64::from(*rows)).sum::<u64>());
        let Some((literal, words)) = best.filter(|_| !self.lacks_words) else { return Ok(None) };
        let others = match literal {
            RequiredLiteral::Word(_) => Candidates::none(),
            RequiredLiteral::Within(part) => self.words_with(&part, &words)?,
        };
        Ok(match others {
            Candidates::All => None,
            Candidates::Rows(other_rows) => Some(FrequentWords { words, other_rows }),
        })
    }
}

/// What the terms of each match have.
fn literals_of(test: &TextTest) -> Vec<RequiredLiteral> {
    let (words, is_open) = match test {
        TextTest::Word(word) => (std::slice::from_ref(word), false),
        TextTest::Prefix(prefix) => (std::slice::from_ref(prefix), true),
        TextTest::Phrase(words) => (words.as_slice(), false),
        TextTest::PhrasePrefix(words) => (words.as_slice(), true),
        TextTest::Regex(regex) | TextTest::Stars(regex) => return regex::required(regex.as_str()),
    };
    let mut terms: Vec<&str> = words.iter().flat_map(|word| terms_of_word(word)).collect();
    let last = terms.pop_if(|_| is_open).map(|last| RequiredLiteral::Within(last.to_owned()));
    terms.into_iter().map(|term| RequiredLiteral::Word(term.to_owned())).chain(last).collect()
}
