//! Chooses the frequent words by which a scan tests bodies instead of whole lines.

use super::regex::{self, RequiredLiteral};
use super::{Candidates, KnownLiterals, ShardIndex, words_beside_bodies};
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
        let mut alternatives = alternatives_of(test);
        if alternatives.len() == 1 {
            return self.body_words_of(alternatives.remove(0));
        }

        // A match has a word of one alternative, or is among its rows.
        let mut any = BodyWords { words: Vec::new(), other_rows: RowRanges::default() };
        let mut known = KnownLiterals::new();
        for literals in alternatives {
            let own = match self.with_literals(&literals, &mut known)? {
                Candidates::Rows(other_rows) => Some(BodyWords { words: Vec::new(), other_rows }),
                Candidates::All => {
                    self.body_words_of(literals)?.into_iter().min_by_key(|it| it.other_rows.len())
                }
            };
            let Some(BodyWords { words, other_rows }) = own else { return Ok(Vec::new()) };
            any.words.extend(words);
            any.other_rows = any.other_rows.or(&other_rows);
        }
        any.words.sort_unstable();
        any.words.dedup();
        Ok(Vec::from_iter(Some(any).filter(|any| !any.words.is_empty())))
    }

    /// What holds for each text with all of these literals.
    fn body_words_of(
        &self,
        mut literals: Vec<RequiredLiteral>,
    ) -> Result<Vec<BodyWords>, ShardError> {
        let mut all = Vec::new();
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

/// The terms of each match have all literals of one of these lists.
fn alternatives_of(test: &TextTest) -> Vec<Vec<RequiredLiteral>> {
    let (words, is_open) = match test {
        TextTest::Word(word) => (std::slice::from_ref(word), false),
        TextTest::Prefix(prefix) => (std::slice::from_ref(prefix), true),
        TextTest::Phrase(words) => (words.as_slice(), false),
        TextTest::PhrasePrefix(words) => (words.as_slice(), true),
        TextTest::Regex(regex) | TextTest::Stars(regex) => {
            return regex::alternatives(regex.as_str());
        }
    };
    let mut terms: Vec<&str> = words.iter().flat_map(|word| terms_of_word(word)).collect();
    let last = terms.pop_if(|_| is_open).map(|last| RequiredLiteral::Within(last.to_owned()));
    let whole = terms.into_iter().map(|term| RequiredLiteral::Word(term.to_owned()));
    vec![whole.chain(last).collect()]
}
