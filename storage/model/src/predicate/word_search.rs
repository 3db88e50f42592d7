//! Searches for many words at once: a text is split into words once, however many words are
//! searched.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::ops::Bound;

use super::value_test::text_matches;
use super::{Comparison, Field, FieldTest, Predicate, TextTest};
use crate::{SplitText, for_each_term, is_plain_text, terms_of_word, words_lowercase};

/// The texts that are searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WordSource {
    /// All texts of a record.
    Texts,
    /// The message of a log.
    Body,
    /// Every value of a record.
    Values,
}

impl WordSource {
    /// The texts that a condition searches, if it is a test that a [`WordSet`] takes.
    pub(super) fn searched_by(predicate: &Predicate) -> Option<WordSource> {
        let (source, test) = match predicate {
            Predicate::Text(test) => (WordSource::Texts, test),
            Predicate::AnyValue(test) => (WordSource::Values, test),
            Predicate::Field { field: Field::Body, test: FieldTest::Text(test) } => {
                (WordSource::Body, test)
            }
            Predicate::Field {
                field: Field::Body,
                test: FieldTest::Compare(Comparison::Equal, literal),
            } => return literal.text.contains(char::is_alphanumeric).then_some(WordSource::Body),
            _ => return None,
        };
        let is_words = match test {
            TextTest::Word(_) | TextTest::Prefix(_) => true,
            // An empty phrase matches every text.
            TextTest::Phrase(words) => !words.is_empty(),
            TextTest::PhrasePrefix(_) | TextTest::Regex(_) | TextTest::Stars(_) => false,
        };
        is_words.then_some(source)
    }
}

/// Words, prefixes and phrases, one of which must match.
#[derive(Debug, Default)]
pub(super) struct WordSet<'p> {
    /// The words and phrases, each under the term that the fewest others have. So a line with
    /// `order` is not tested for all of `order-1`, `order-2` and so on.
    by_term: HashMap<String, Vec<Cow<'p, TextTest>>, ahash::RandomState>,
    /// Those without a term: single characters of scripts without blanks.
    without_term: Vec<Cow<'p, TextTest>>,
    /// No prefix begins with another one.
    prefixes: BTreeSet<&'p str>,
}

impl<'p> WordSet<'p> {
    /// Collects conditions that have a [source](WordSource::searched_by).
    pub(super) fn new(conditions: &[&'p Predicate]) -> WordSet<'p> {
        let mut prefixes = BTreeSet::new();
        let mut tests = Vec::new();
        for test in conditions.iter().copied().filter_map(text_test) {
            match test {
                Cow::Borrowed(TextTest::Prefix(prefix)) => _ = prefixes.insert(prefix.as_str()),
                other => tests.push(other),
            }
        }
        let shortest = prefixes.iter().copied().filter(|prefix| !begins(&prefixes, prefix, true));
        let mut set = WordSet { prefixes: shortest.collect(), ..WordSet::default() };

        let mut uses: HashMap<&str, usize, ahash::RandomState> = HashMap::default();
        for term in tests.iter().flat_map(|test| terms(test)) {
            *uses.entry(term).or_default() += 1;
        }
        let rarest = tests.iter().map(|test| {
            terms(test).min_by_key(|term| (uses[term], Reverse(term.len()))).map(str::to_owned)
        });
        for (term, test) in Vec::from_iter(rarest).into_iter().zip(tests) {
            match term {
                Some(term) => set.by_term.entry(term).or_default().push(test),
                None => set.without_term.push(test),
            }
        }
        set
    }

    /// Whether a text has one of them.
    pub(super) fn are_in(&self, text: &str) -> bool {
        let has_any = |tests: &[Cow<'_, TextTest>]| tests.iter().any(|it| text_matches(it, text));
        let has_prefixes = !self.prefixes.is_empty();
        let are_terms_words = has_prefixes && is_plain_text(text);
        let mut found = false;
        let mut tested: Vec<&str> = Vec::new();
        for_each_term(text, |term| {
            found = found || are_terms_words && begins(&self.prefixes, term, false);
            if !found
                && let Some((term, tests)) = self.by_term.get_key_value(term)
                && !tested.contains(&term.as_str())
            {
                tested.push(term);
                found = has_any(tests);
            }
        });
        if !found && has_prefixes && !are_terms_words {
            let text = SplitText::of(text);
            found = self.prefixes.iter().any(|prefix| text.has_prefix(prefix));
        }
        found || has_any(&self.without_term)
    }
}

fn text_test(condition: &Predicate) -> Option<Cow<'_, TextTest>> {
    match condition {
        Predicate::Text(test)
        | Predicate::AnyValue(test)
        | Predicate::Field { test: FieldTest::Text(test), .. } => Some(Cow::Borrowed(test)),
        Predicate::Field { test: FieldTest::Compare(_, literal), .. } => {
            let mut words = Vec::new();
            words_lowercase(&literal.text, |word| words.push(word.to_owned()));
            Some(Cow::Owned(TextTest::Phrase(words)))
        }
        _ => None,
    }
}

/// The terms that every text with a word or a phrase has.
fn terms(test: &TextTest) -> impl Iterator<Item = &str> {
    test.whole_words().iter().flat_map(|word| terms_of_word(word))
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
        let all = WordSet::new(&tests.each_ref());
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
    }
}
