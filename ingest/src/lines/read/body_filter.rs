//! Tells from the bytes of a body that none of its records matches a query.
//!
//! The reader adds only the unit of a duration, so each other word of a record stands in the body.
//! It may be hidden by an escape, a colour code or a variant of a letter, or be cut in two by a
//! container runtime. The filter looks behind the first three, and passes a body with a cut line.

use std::sync::LazyLock;

use needle_storage::model::colours::{without_colours, without_text_colours};
use needle_storage::model::{CanonicalId, for_each_term, unescape};
use needle_storage::predicate::{IdTest, Predicate, TextTest};
use regex::bytes::{Regex, RegexBuilder};

/// A shorter text stands in nearly every body.
const TEXT_BYTES_MIN: usize = 3;
/// The envelope of a runtime and the line in it each have their escapes, and so may a value.
const ESCAPE_LEVELS_MAX: usize = 4;

/// Finds lines whose words are not in one piece: the parts of a line in CRI's format, those that a
/// collector has marked, Docker's lines without a line break, and journald's arrays of bytes.
static CUT_LINES: LazyLock<[Regex; 2]> = LazyLock::new(|| {
    let marks = r#"std(?:out|err) P|"P\\?"|partial_last|\\"log\\"|"MESSAGE" ?: ?\["#;
    let of_docker = r#"(?-u)"log"\s*:\s*"(?:[^"\\]|\\.)*(?:[^"\\]|\\[^n])""#;
    [marks, of_docker].map(|pattern| Regex::new(pattern).expect("a constant pattern"))
});

/// Finds escapes that may stand for a letter, and the beginnings of colour codes.
static CODES: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\\u|\\x|\x1b|#033\[").expect("a constant pattern"));

/// Texts of which each matching record has one.
#[derive(Debug)]
pub struct BodyFilter {
    /// They have only ASCII letters and digits.
    patterns: Vec<String>,
    texts: Regex,
    /// Whether a match may have an id of 128 bits in decimal digits in place of these texts. Such
    /// digits do not show the lower half of the id.
    takes_long_numbers: bool,
}

impl BodyFilter {
    /// None if a match needs no word and no id.
    pub fn of(predicate: &Predicate) -> Option<BodyFilter> {
        let mut patterns = required_patterns(predicate).filter(|it| !it.is_empty())?;
        patterns.iter_mut().for_each(|pattern| pattern.make_ascii_lowercase());
        patterns.sort_unstable();
        patterns.dedup();
        let mut builder = RegexBuilder::new(&patterns.join("|"));
        let texts = builder.case_insensitive(true).unicode(false).build().ok()?;
        let takes_long_numbers = predicate
            .has_test(|test| matches!(test, Predicate::Id(id) if !numbers_of(id).is_empty()));
        Some(BodyFilter { patterns, texts, takes_long_numbers })
    }

    /// Whether it lets each body pass that another filter does.
    pub fn covers(&self, other: &BodyFilter) -> bool {
        other.patterns.iter().all(|text| self.texts.is_match(text.as_bytes()))
            && (self.takes_long_numbers || !other.takes_long_numbers)
    }

    /// False if no record of these lines matches. They are in UTF-8.
    pub fn may_match(&self, body: &[u8]) -> bool {
        if self.has_bytes(body) || CUT_LINES.iter().any(|cut| cut.is_match(body)) {
            return true;
        }
        let may_hide_words = |text: &[u8]| !text.is_ascii() || CODES.is_match(text);
        may_hide_words(body) && {
            let mut lines = body.split(|byte| *byte == b'\n').filter(|line| may_hide_words(line));
            lines.any(|line| self.has_hidden_text(&String::from_utf8_lossy(line)))
        }
    }

    fn has_bytes(&self, text: &[u8]) -> bool {
        self.texts.is_match(text) || self.takes_long_numbers && has_long_number(text)
    }

    fn has_hidden_text(&self, line: &str) -> bool {
        let unescaped = |text: &String| text.contains('\\').then(|| unescape(text));
        let mut levels = std::iter::successors(Some(line.to_owned()), unescaped);
        levels.by_ref().take(ESCAPE_LEVELS_MAX).any(|text| {
            self.has_text(&text)
                || text.contains(['\x1b', '#'])
                    && (self.has_text(&without_colours(&text))
                        || self.has_text(&without_text_colours(&text)))
        })
    }

    fn has_text(&self, text: &str) -> bool {
        let mut found = self.has_bytes(text.as_bytes());
        if !text.is_ascii() {
            for_each_term(text, |term| found |= self.texts.is_match(term.as_bytes()));
        }
        found
    }
}

/// Patterns of which each matching record has one in its lines; none if it may have no such text.
fn required_patterns(predicate: &Predicate) -> Option<Vec<String>> {
    match predicate {
        Predicate::Text(TextTest::Word(word) | TextTest::Prefix(word)) => longest_run([word]),
        Predicate::Text(TextTest::Phrase(words) | TextTest::PhrasePrefix(words)) => {
            longest_run(words)
        }
        // Other values, such as the name of the service, may come from elsewhere than the lines.
        Predicate::AnyValue(test) => longest_run(test.id_word()),
        Predicate::Id(test) => spellings(test),
        Predicate::Or(any) => {
            Some(any.iter().map(required_patterns).collect::<Option<Vec<_>>>()?.concat())
        }
        // A long text is likely to be a rare one.
        Predicate::And(all) => {
            let shortest = |patterns: &Vec<String>| patterns.iter().map(String::len).min();
            all.iter().filter_map(required_patterns).max_by_key(shortest)
        }
        _ => None,
    }
}

/// The longest run of ASCII letters and digits in some texts.
fn longest_run(texts: impl IntoIterator<Item = impl AsRef<str>>) -> Option<Vec<String>> {
    let texts = Vec::from_iter(texts);
    let texts = texts.iter().map(AsRef::as_ref).filter(|text| text.is_ascii());
    let runs = texts.flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric()));
    let runs = runs.map(without_unit);
    let longest = runs.max_by_key(|run| run.len()).filter(|run| run.len() >= TEXT_BYTES_MIN)?;
    Some(vec![longest.to_owned()])
}

/// The number of a duration, or else the text. A message may say `10ms` where its line has `10`.
fn without_unit(text: &str) -> &str {
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let is_unit = ["ns", "us", "ms", "s"].iter().any(|known| known.starts_with(unit));
    if is_unit { &text[..text.len() - unit.len()] } else { text }
}

/// A part of each way in which a line may write the ids of a test.
fn spellings(test: &IdTest) -> Option<Vec<String>> {
    let mut patterns = Vec::new();
    for id in &test.ids {
        if let CanonicalId::Opaque(text) = id {
            patterns.extend(longest_run([text])?);
        }
    }
    for number in numbers_of(test) {
        // A UUID has no dash within its last 48 bits.
        patterns.extend(longest_run([format!("{:x}", number & 0xffff_ffff_ffff)])?);
        patterns.push(number.to_string());
    }
    Some(patterns)
}

/// The lower 64 bits of the ids that are numbers. An id also matches those that end with these.
fn numbers_of(test: &IdTest) -> Vec<u64> {
    let of_ids = test.ids.iter().filter_map(|id| match id {
        CanonicalId::Wide(bytes) => bytes.last_chunk().copied(),
        CanonicalId::Short(bytes) => Some(*bytes),
        CanonicalId::Opaque(_) => None,
    });
    of_ids.chain(test.spans.iter().map(|span| span.0)).map(u64::from_be_bytes).collect()
}

/// Whether a text has a word of decimal digits that may need more than 64 bits.
fn has_long_number(text: &[u8]) -> bool {
    const DIGITS_MIN: usize = 20;
    let is_digits = |bytes: &[u8]| bytes.iter().all(u8::is_ascii_digit);

    // Such a word covers a whole chunk of half its length. The rest of the word is then compared.
    let chunks = text.as_chunks::<{ DIGITS_MIN / 2 }>().0.iter().enumerate();
    chunks.filter(|(_, chunk)| is_digits(*chunk)).any(|(number, chunk)| {
        let (before, after) = text.split_at(number * chunk.len());
        let is_in_word = |byte: &&u8| byte.is_ascii_alphanumeric();
        let word_max = 2 * DIGITS_MIN;
        let start =
            before.len() - before.iter().rev().take(word_max).take_while(is_in_word).count();
        let end = before.len() + after.iter().take(word_max).take_while(is_in_word).count();
        end - start >= DIGITS_MIN && is_digits(&text[start..end])
    })
}

#[cfg(test)]
mod tests;
