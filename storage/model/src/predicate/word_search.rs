//! Searches for many words at once: a text is split into words once, however many words are
//! searched.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Bound;

use super::{Comparison, Field, FieldTest, Predicate, TextTest};
use crate::{SplitText, is_plain_text, runs_lowercase, words_lowercase};

/// The texts that are searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WordSource {
    /// All texts of a record.
    Texts,
    /// The message of a log.
    Body,
}

/// Words, prefixes and phrases, one of which must match.
#[derive(Debug, Default)]
pub(super) struct WordSet<'p> {
    words: HashSet<&'p str, ahash::RandomState>,
    /// No prefix begins with another one.
    prefixes: BTreeSet<&'p str>,
    /// By their first word.
    phrases: HashMap<String, Vec<Vec<String>>, ahash::RandomState>,
}

impl<'p> WordSet<'p> {
    /// Collects the conditions that only test words; none if there are fewer than two.
    pub(super) fn of(any: &[&'p Predicate], among: WordSource) -> Option<WordSet<'p>> {
        let mut all = WordSet::default();
        let joined = any
            .iter()
            .filter(|predicate| is_joined(predicate, among))
            .map(|predicate| all.add(predicate))
            .count();
        all.prefixes = all
            .prefixes
            .iter()
            .filter(|prefix| !begins(&all.prefixes, prefix, true))
            .copied()
            .collect();
        (joined > 1).then_some(all)
    }

    fn add(&mut self, predicate: &'p Predicate) {
        match predicate {
            Predicate::Text(test) | Predicate::Field { test: FieldTest::Text(test), .. } => {
                match test {
                    TextTest::Word(word) => drop(self.words.insert(word)),
                    TextTest::Prefix(prefix) => drop(self.prefixes.insert(prefix)),
                    TextTest::Phrase(words) => self.add_phrase(words.clone()),
                    TextTest::PhrasePrefix(_) | TextTest::Regex(_) | TextTest::Stars(_) => {}
                }
            }
            Predicate::Field { test: FieldTest::Compare(_, literal), .. } => {
                let mut words = Vec::new();
                words_lowercase(&literal.text, |word| words.push(word.to_owned()));
                self.add_phrase(words);
            }
            _ => {}
        }
    }

    fn add_phrase(&mut self, words: Vec<String>) {
        if let Some(first) = words.first() {
            self.phrases.entry(first.clone()).or_default().push(words);
        }
    }

    /// Whether a text has one of them.
    pub(super) fn are_in(&self, text: &str) -> bool {
        if !is_plain_text(text) {
            let text = SplitText::of(text);
            return self.words.iter().any(|word| text.has_phrase(&[word]))
                || self.prefixes.iter().any(|prefix| text.has_prefix(prefix))
                || self.phrases.values().flatten().any(|phrase| text.has_phrase(phrase));
        }
        let (mut found, mut cut) = (false, Vec::new());
        runs_lowercase(text, |word| {
            found = found || self.words.contains(word) || begins(&self.prefixes, word, false);
            if !found && !self.phrases.is_empty() {
                cut.push(word.to_owned());
            }
        });
        let starts = |(at, word): (usize, &String)| {
            self.phrases
                .get(word)
                .is_some_and(|phrases| phrases.iter().any(|phrase| cut[at..].starts_with(phrase)))
        };
        found || cut.iter().enumerate().any(starts)
    }
}

/// Whether a condition is a word test that can be evaluated together with others.
pub(super) fn is_joined(predicate: &Predicate, among: WordSource) -> bool {
    let is_words = |test: &TextTest| match test {
        TextTest::Word(_) | TextTest::Prefix(_) => true,
        // An empty phrase matches every text.
        TextTest::Phrase(words) => !words.is_empty(),
        TextTest::PhrasePrefix(_) | TextTest::Regex(_) | TextTest::Stars(_) => false,
    };
    match (predicate, among) {
        (Predicate::Text(test), WordSource::Texts) => is_words(test),
        (
            Predicate::Field { field: Field::Body, test: FieldTest::Text(test) },
            WordSource::Body,
        ) => is_words(test),
        (
            Predicate::Field {
                field: Field::Body,
                test: FieldTest::Compare(Comparison::Equal, literal),
            },
            WordSource::Body,
        ) => literal.text.chars().any(char::is_alphanumeric),
        _ => false,
    }
}

/// Whether a word has one of the prefixes; with `other`, one that differs from the word itself. If
/// no prefix begins with another one, only the last one that sorts before the word can match;
/// otherwise any shorter one can.
fn begins(prefixes: &BTreeSet<&str>, word: &str, other: bool) -> bool {
    if other {
        let shorter = word.char_indices().skip(1).map(|(end, _)| &word[..end]);
        return shorter.into_iter().any(|part| prefixes.contains(part));
    }
    prefixes
        .range::<str, _>((Bound::Unbounded, Bound::Included(word)))
        .next_back()
        .is_some_and(|prefix| word.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_pass_finds_the_same_as_many() {
        let words = |texts: &[&str]| {
            TextTest::Phrase(texts.iter().map(|text| (*text).to_owned()).collect())
        };
        let tests = [
            TextTest::Word("timeout".to_owned()),
            TextTest::Prefix("pay".to_owned()),
            TextTest::Prefix("payment".to_owned()),
            TextTest::Prefix("p".to_owned()),
            words(&["connection", "refused"]),
            words(&["connection", "reset", "by"]),
        ]
        .map(Predicate::Text);
        let all =
            WordSet::of(&tests.iter().collect::<Vec<_>>(), WordSource::Texts).expect("several");
        for (text, expected) in [
            ("Timeout!", true),
            ("timeouts", false),
            ("Payments", true),
            ("pqr", true),
            ("o", false),
            ("", false),
            ("the connection (refused)", true),
            ("connection connection reset by", true),
            ("connection reset", false),
            ("refused connection", false),
        ] {
            assert_eq!(all.are_in(text), expected, "{text}");
        }
        assert!(
            WordSet::of(&[&tests[0]], WordSource::Texts).is_none()
                && WordSet::of(&tests.iter().collect::<Vec<_>>(), WordSource::Body).is_none()
        );
    }
}
