//! Finds the places in a text that a test of words or a pattern matches.

use std::ops::Range;

use needle_api::MarkedText;
use needle_storage::predicate::{Comparison, FieldTest, TextTest};
use regex::Regex;
use unicode_normalization::UnicodeNormalization as _;

use crate::language::lowercase_words;

/// What a star in a word is in its regular expression.
const STAR: &str = r"\S*";

/// A search for the places of a test.
#[derive(Clone, Debug)]
pub(super) struct TextSearch {
    regex: Regex,
    /// Whether a match has to begin at the start of a word.
    begins_word: bool,
    /// Whether it has to end at the end of one.
    ends_word: bool,
}

impl TextSearch {
    /// The search for a test of text; none if its expression is too large.
    pub(super) fn of(test: &TextTest) -> Option<TextSearch> {
        let words = |words: &[String], ends_word| {
            let forms = Vec::from_iter(words.iter().map(|word| in_any_form(word)));
            let regex = Regex::new(&forms.join(r"[^\p{L}\p{N}]*")).ok()?;
            Some(TextSearch { regex, begins_word: true, ends_word })
        };
        match test {
            TextTest::Word(word) => words(std::slice::from_ref(word), true),
            TextTest::Prefix(word) => words(std::slice::from_ref(word), false),
            TextTest::Phrase(all) => words(all, true),
            TextTest::PhrasePrefix(all) => words(all, false),
            TextTest::Regex(regex) => Some(TextSearch::anywhere(regex.clone())),
            // The stars at its ends would mark all that stands between two blanks.
            TextTest::Stars(regex) => {
                let pattern = regex.as_str().trim_start_matches("(?i)");
                let inner = pattern.trim_start_matches(STAR).trim_end_matches(STAR);
                Regex::new(&format!("(?i){inner}")).ok().map(TextSearch::anywhere)
            }
        }
    }

    /// The search for a test of a field; none if the test names no text.
    pub(super) fn of_field(test: &FieldTest) -> Option<TextSearch> {
        match test {
            FieldTest::Compare(Comparison::Equal, literal) => {
                TextSearch::of(&TextTest::Phrase(lowercase_words(&literal.text)))
            }
            FieldTest::Wildcard(wildcard) => {
                let pieces = wildcard.pieces().iter().filter(|piece| !piece.is_empty());
                let pieces = Vec::from_iter(pieces.map(|piece| regex::escape(piece)));
                Regex::new(&pieces.join("(?s:.*?)")).ok().map(TextSearch::anywhere)
            }
            FieldTest::Regex(regex) => Some(TextSearch::anywhere(regex.clone())),
            FieldTest::Text(test) => TextSearch::of(test),
            FieldTest::OfPath(test) => TextSearch::of_field(test),
            FieldTest::Exists | FieldTest::Compare(..) => None,
        }
    }

    fn anywhere(regex: Regex) -> TextSearch {
        TextSearch { regex, begins_word: false, ends_word: false }
    }

    /// The places of its matches in a text.
    pub(super) fn places(&self, text: &str) -> Vec<Range<usize>> {
        let is_wanted = |place: &Range<usize>| {
            !place.is_empty()
                && (!self.begins_word || is_border(text, place.start))
                && (!self.ends_word || is_border(text, place.end))
        };
        self.regex.find_iter(text).map(|found| found.range()).filter(is_wanted).collect()
    }

    /// Whether a text has a match.
    pub(super) fn is_in(&self, text: &str) -> bool {
        !self.places(text).is_empty()
    }
}

/// Whether a word can begin or end at a position. The scripts without blanks begin with Thai at
/// U+0E00, and their words are also found within longer ones.
fn is_border(text: &str, position: usize) -> bool {
    let is_in_word = |it: Option<char>| it.is_some_and(|c| c.is_alphanumeric() && c < '\u{e00}');
    !is_in_word(text[..position].chars().next_back())
        || !is_in_word(text[position..].chars().next())
}

/// A word in any case, composed or decomposed.
fn in_any_form(word: &str) -> String {
    let mut forms: Vec<String> = vec![word.nfd().collect(), word.to_owned(), word.nfc().collect()];
    forms.dedup();
    let any = forms.iter().map(|form| regex::escape(form)).collect::<Vec<_>>().join("|");
    // The case folding of Unicode (CaseFolding.txt) has every variant of a letter but this one.
    format!("(?i:{})", any.replace('i', "[iı]"))
}

/// Splits a text at some places, which may overlap.
pub(super) fn marked_text(text: &str, mut places: Vec<Range<usize>>) -> MarkedText {
    places.sort_by_key(|place| place.start);
    let mut parts: Vec<String> = Vec::new();
    let mut end = 0;
    for place in places.into_iter().filter(|place| !place.is_empty()) {
        match parts.last_mut().filter(|_| place.start <= end) {
            Some(mark) => mark.push_str(&text[end..place.end.max(end)]),
            None => {
                parts.extend([&text[end..place.start], &text[place.clone()]].map(str::to_owned));
            }
        }
        end = end.max(place.end);
    }
    parts.push(text[end..].to_owned());
    MarkedText(parts)
}
