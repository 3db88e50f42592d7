//! Chooses the frequent words by which a scan tests bodies instead of whole lines.

use super::regex::{self, RequiredLiteral};
use super::{Candidates, ShardIndex, words_beside_bodies};
use crate::model::{is_plain_text, terms_of_word};
use crate::predicate::TextTest;
use crate::shard::fingerprint_index::Fingerprint;
use crate::shard::word_terms::{is_number, may_be_cut};
use crate::shard::{RowRanges, ShardError};

/// The scan searches the bodies once for each word.
const WORDS_MAX: usize = 4;

/// Each match of a test has one of some words in its body, or is one of some rows.
#[derive(Debug)]
pub(crate) struct BodyWords {
    pub(crate) words: Vec<String>,
    pub(crate) other_rows: RowRanges,
}

/// Whether the rows with a term are exactly those that match it as a word.
pub(super) fn is_exact(term: &str) -> bool {
    !may_be_cut(term.len()) && is_plain_text(term)
}

impl ShardIndex {
    /// What holds for each match of a test.
    pub(in crate::shard) fn body_words(
        &self,
        test: &TextTest,
    ) -> Result<Vec<BodyWords>, ShardError> {
        let mut all = Vec::new();
        let mut literals = literals_of(test);
        literals.retain(|_| self.cover.beside_bodies);
        // A part of a word needs the whole dictionary.
        literals.sort_by_key(|literal| matches!(literal, RequiredLiteral::Within(_)));
        for literal in literals.into_iter().take(WORDS_MAX) {
            let mut words = Vec::new();
            let others = match literal {
                RequiredLiteral::Word(word) if is_number(&word) => continue,
                RequiredLiteral::Word(word) if self.word(&word)? == Candidates::All => {
                    words.push(word);
                    Candidates::none()
                }
                RequiredLiteral::Within(part) if all.is_empty() => {
                    self.words_with(&part, &mut |word| {
                        words.push(word.to_owned());
                        words.len() <= WORDS_MAX
                    })?
                }
                _ => continue,
            };
            if words.is_empty() || !words.iter().all(|word| is_exact(word)) {
                continue;
            }
            let with_pages = |others: Candidates, word: &String| -> Result<_, ShardError> {
                Ok(others.or(self.find(Fingerprint::of_value(words_beside_bodies(), word))?))
            };
            if let Candidates::Rows(other_rows) = words.iter().try_fold(others, with_pages)? {
                all.push(BodyWords { words, other_rows });
            }
        }
        Ok(all)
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
