//! Evaluates a predicate so that a word does not match a JSON key, as drop rules need it.
//!
//! A search for `debug` finds `{"msg":"failed","debug":false}`. Here a match does not count if only
//! keys have it. The result is always a subset of that of the search.

use std::sync::LazyLock;

use regex::Regex;

use super::evaluate::body_holds;
use super::every_value::ValueSearch;
use super::texts::{some_text, some_text_of_body};
use super::value_test::text_matches;
use super::{Comparison, Field, FieldTest, Predicate, TextTest, without};
use crate::RecordsView;

/// A key with the punctuation around it. The text need not be valid JSON: it may have a prefix, be
/// cut off, or be one line of an indented object.
static JSON_KEY: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"(?xm)
        (?: [{,] | ^[\ \t] ) (?: \s | \\+[nrt] )*
        (?: " (?: [^"\\] | \\. )* "
          | \\+" [^"]* "              # JSON within a JSON string
        ) \s* :"#;
    Regex::new(pattern).expect("a constant pattern")
});

impl Predicate {
    /// Returns the rows of [`Predicate::select`] that do not owe their match to JSON keys alone.
    pub fn select_outside_keys(&self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        let narrowed = |holds: &mut dyn FnMut(usize) -> bool| {
            let mut matching = self.select(view, rows);
            matching.retain(|row| holds(*row as usize));
            matching
        };
        match self {
            Predicate::And(all) => {
                all.iter().fold(rows.to_vec(), |left, it| it.select_outside_keys(view, &left))
            }
            Predicate::Or(any) => {
                let unmatched = any.iter().fold(rows.to_vec(), |left, it| {
                    let matching = it.select_outside_keys(view, &left);
                    without(left, &matching)
                });
                without(rows.to_vec(), &unmatched)
            }
            Predicate::Not(inner) => match inner.negated_parts() {
                Some(negated) => negated.select_outside_keys(view, rows),
                // A negated word still sees keys. Otherwise it would select more than a search.
                None => self.select(view, rows),
            },
            Predicate::Text(test) if test.is_of_words() => {
                narrowed(&mut |row| some_text(view, row, |text| words_match(test, text)))
            }
            Predicate::AnyValue(test) if test.is_of_words() => {
                let mut search = ValueSearch::new(view);
                narrowed(&mut |row| search.holds(row, |text| words_match(test, text)))
            }
            // The body of an OTLP log may be a whole JSON line.
            Predicate::Field {
                field: Field::Body,
                test: test @ (FieldTest::Text(_) | FieldTest::Compare(Comparison::Equal, _)),
            } => narrowed(&mut |row| {
                let matches = |part: &str| body_holds(test, part);
                some_text_of_body(view, row, |text| matches_outside_keys(text, matches))
            }),
            _ => self.select(view, rows),
        }
    }

    /// Whether it has a word, a phrase or a prefix without a field.
    pub fn has_bare_words(&self) -> bool {
        self.has_test(|it| matches!(it, Predicate::Text(test) if test.is_of_words()))
    }

    /// Returns its negation by De Morgan's laws; none for a single test.
    fn negated_parts(&self) -> Option<Predicate> {
        let negated = |part: &Predicate| Predicate::Not(Box::new(part.clone()));
        match self {
            Predicate::And(all) => Some(Predicate::Or(all.iter().map(negated).collect())),
            Predicate::Or(any) => Some(Predicate::And(any.iter().map(negated).collect())),
            Predicate::Not(inner) => Some((**inner).clone()),
            _ => None,
        }
    }
}

impl TextTest {
    /// Whether it tests words. A regular expression describes the line as it is, with its keys.
    fn is_of_words(&self) -> bool {
        !matches!(self, TextTest::Regex(_))
    }
}

fn words_match(test: &TextTest, text: &str) -> bool {
    matches_outside_keys(text, |part| text_matches(test, part))
}

/// Whether a text has a match that does not consist of keys alone.
fn matches_outside_keys(text: &str, matches: impl Fn(&str) -> bool) -> bool {
    if !matches(text) {
        return false;
    }

    // A phrase such as "level debug" has a key and its value. Neither has the match by itself.
    let keys = String::from_iter(JSON_KEY.find_iter(text).map(|key| key.as_str()));
    !matches(&keys) || JSON_KEY.split(text).any(matches)
}
