//! Finds the texts by which records match a condition, so that a person can check its meaning.
//!
//! An *excerpt* is a match with its neighbouring characters, up to a blank, a quote or a bracket.
//! The phrase `"lee@example.com"` has the excerpt `ann.lee@example.com` in `mail sent to
//! <ann.lee@example.com>`.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::Range;

use regex::Regex;

use super::every_value::ValueSearch;
use super::texts::for_each_text;
use super::value_test::{text_matches, value_holds};
use super::{Comparison, Field, FieldReader, FieldTest, Predicate, TextTest};
use crate::{RecordsView, words_lowercase};

/// The characters that an excerpt has on each side of its match.
const NEIGHBOURS_MAX: usize = 64;
/// The characters of a whole text.
const CHARS_MAX: usize = 256;

/// Reads the matched texts of one condition.
pub struct MatchedTexts<'p> {
    tests: Vec<ShownTest<'p>>,
}

/// A test that is not negated, and that compares text.
struct ShownTest<'p> {
    predicate: &'p Predicate,
    /// The alternatives of `OR` that it is a part of. It counts only where these match.
    branches: Vec<&'p Predicate>,
    /// None if it compares a whole value.
    search: Option<ExcerptSearch>,
}

struct ExcerptSearch {
    test: TextTest,
    /// Finds the places where the test may match; none if it is too large.
    places: Option<Regex>,
}

impl<'p> MatchedTexts<'p> {
    /// A reader for a condition.
    pub fn of(predicate: &'p Predicate) -> MatchedTexts<'p> {
        let mut texts = MatchedTexts { tests: Vec::new() };
        texts.add_tests(predicate, &[]);
        texts
    }

    fn add_tests(&mut self, predicate: &'p Predicate, branches: &[&'p Predicate]) {
        match predicate {
            Predicate::And(all) => return all.iter().for_each(|it| self.add_tests(it, branches)),
            Predicate::Or(any) => {
                return any.iter().for_each(|it| self.add_tests(it, &[branches, &[it]].concat()));
            }
            Predicate::Text(_) | Predicate::AnyValue(_) => {}
            Predicate::Field { field: Field::Time | Field::Severity | Field::Duration, .. } => {
                return;
            }
            Predicate::Field { test, .. } => match test.of_whole() {
                FieldTest::Compare(Comparison::Equal, _) => {}
                FieldTest::Compare(..) | FieldTest::Exists => return,
                _ => {}
            },
            _ => return,
        }
        self.tests.push(ShownTest {
            predicate,
            branches: branches.to_vec(),
            search: searched_words(predicate).map(ExcerptSearch::new),
        });
    }

    /// The different texts of each of some ascending rows. The view needs the columns of the
    /// condition.
    pub fn of_rows(&self, view: &RecordsView<'_>, rows: &[u32]) -> BTreeSet<(u32, String)> {
        let found = RefCell::new(BTreeSet::new());
        for ShownTest { predicate, branches, search } in &self.tests {
            let rows = branches.iter().fold(rows.to_vec(), |rows, it| it.select(view, &rows));
            for_each_tested_text(predicate, view, &rows, &|row, text| {
                let texts = search.as_ref().map_or_else(|| vec![text], |it| it.excerpts(text));
                found.borrow_mut().extend(texts.into_iter().map(|text| (row, shortened(text))));
            });
        }
        found.into_inner()
    }
}

/// What a test searches for within a text. None if it compares a whole value.
pub(super) fn searched_words(predicate: &Predicate) -> Option<TextTest> {
    match predicate {
        Predicate::Text(test) | Predicate::AnyValue(test) => Some(test.clone()),
        Predicate::Field { field, test } => match test.of_whole() {
            FieldTest::Text(test) => Some(test.clone()),
            FieldTest::Regex(regex) => Some(TextTest::Regex(regex.clone())),
            FieldTest::Compare(Comparison::Equal, literal) if *field == Field::Body => {
                let mut words = Vec::new();
                words_lowercase(&literal.text, |word| words.push(word.to_owned()));
                Some(TextTest::Phrase(words))
            }
            _ => None,
        },
        _ => None,
    }
}

/// Calls `visit` with the texts that a test reads, in those rows that pass it.
pub(super) fn for_each_tested_text(
    predicate: &Predicate,
    view: &RecordsView<'_>,
    rows: &[u32],
    visit: &dyn Fn(u32, &str),
) {
    let passing = predicate.select(view, rows);
    match predicate {
        Predicate::Field { field, test } => {
            let mut reader = FieldReader::new(std::slice::from_ref(field), view);
            for row in passing {
                // The reader has the first value of a key, and another one may have matched.
                reader.get(row as usize, |value| {
                    if matches!(field, Field::Body | Field::Message) || value_holds(test, *value) {
                        visit(row, &value.text());
                    }
                    Some(())
                });

                // A test of the body or of the message reads both.
                if *field == Field::Body
                    && let Some(message) = view.event_message(row as usize)
                {
                    visit(row, message);
                }
                if matches!(field, Field::Body | Field::Message)
                    && let Some(message) = view.inner_message(row as usize)
                {
                    visit(row, &message);
                    visit(row, view.body(row as usize).unwrap_or_default());
                }
            }
        }
        Predicate::AnyValue(_) => {
            for row in passing {
                ValueSearch::new(view).holds(row as usize, |text| {
                    visit(row, text);
                    false
                });
            }
        }
        _ => {
            for row in passing {
                // An anchored expression may match the message, and not the line around it.
                visit(row, &view.message(row as usize).unwrap_or_default());
                for_each_text(view, row as usize, |text| visit(row, text));
            }
        }
    }
}

impl ExcerptSearch {
    fn new(test: TextTest) -> ExcerptSearch {
        let in_sequence = |words: &[String]| {
            let words = Vec::from_iter(words.iter().map(|word| regex::escape(word)));
            Regex::new(&format!("(?i){}", words.join("[^0-9a-z]*?"))).ok()
        };
        let places = match &test {
            TextTest::Word(word) | TextTest::Prefix(word) => {
                in_sequence(std::slice::from_ref(word))
            }
            TextTest::Phrase(words) | TextTest::PhrasePrefix(words) => in_sequence(words),
            TextTest::Regex(regex) | TextTest::Stars(regex) => Some(regex.clone()),
        };
        ExcerptSearch { test, places }
    }

    fn excerpts<'t>(&self, text: &'t str) -> Vec<&'t str> {
        if text.is_empty() || !text_matches(&self.test, text) {
            return Vec::new();
        }
        let places = self.places.iter().flat_map(|places| places.find_iter(text));
        let places = places.filter(|place| !place.is_empty());
        let mut excerpts = Vec::from_iter(places.map(|place| excerpt(text, place.range())));

        // The pattern of a word also finds it within a longer word.
        let is_exact = matches!(self.test, TextTest::Regex(_) | TextTest::Stars(_));
        excerpts.retain(|it| !it.is_empty() && (is_exact || text_matches(&self.test, it)));

        // It misses a word that the text spells with other code points.
        if excerpts.is_empty() { vec![text] } else { excerpts }
    }
}

fn excerpt(text: &str, place: Range<usize>) -> &str {
    let is_border = |it: char| it.is_whitespace() || "\"\\,;=<>()[]{}".contains(it);
    let bytes_to_border = |side: &mut dyn Iterator<Item = char>| {
        side.take(NEIGHBOURS_MAX)
            .take_while(|it| !is_border(*it))
            .map(char::len_utf8)
            .sum::<usize>()
    };

    // An expression may include the borders in its match.
    let matched = &text[place.clone()];
    let Range { mut start, mut end } = place;
    if !matched.starts_with(is_border) {
        start -= bytes_to_border(&mut text[..start].chars().rev());
    }
    if !matched.ends_with(is_border) {
        end += bytes_to_border(&mut text[end..].chars());
    }
    text[start..end].trim_matches(|it| is_border(it) || ".:!?'".contains(it))
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
