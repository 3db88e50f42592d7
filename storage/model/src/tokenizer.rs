//! Splits text into words. The index, records in memory and queries all use the same rules.
//!
//! A *run* is a sequence of letters and digits, as written. The *words* of a text are its runs
//! after it is composed (NFC, Unicode Standard Annex 15), with the marks of unspaced scripts. A
//! text is searched by both, so `cafe` followed by a combining accent is found by `café` and by
//! `cafe`. If it has variants of letters, such as `ς`, it is also searched with the usual ones. A
//! text is *plain* if it is composed, and has no variant and no character of an unspaced script;
//! then only its runs count.
//!
//! A match begins and ends at the edge of a word or beside a character of an unspaced script. No
//! dictionary is needed for that: `订单88231已取消` is found by `88231`, `取消` and `单88231`.
//!
//! *Terms* are what indexes store. The terms of a word are each two neighbouring characters of
//! unspaced scripts, and what stands between such characters: `订单`, `88231`, `已取`, `取消`. A
//! text that matches a word has all its terms.

use std::ops::Range;

use unicode_normalization::{UnicodeNormalization as _, is_nfc};

use super::letter_variants::{usual_letter, with_usual_letters};
use super::scripts::{is_in_word, is_invisible, is_simple, is_unspaced};

/// Calls `visit` with each word of `text` in lower case.
pub fn words_lowercase(text: &str, visit: impl FnMut(&str)) {
    if is_plain_text(text) {
        runs_lowercase(text, visit);
    } else {
        joined_words(text).split_terminator(' ').for_each(visit);
    }
}

/// Calls `visit` with each term of a text, maybe several times. Its runs are terms too: regular
/// expressions are narrowed by them.
pub fn for_each_term(text: &str, mut visit: impl FnMut(&str)) {
    if text.is_ascii() {
        return ascii_runs_lowercase(text, visit);
    }
    runs_lowercase(text, &mut visit);
    if !is_plain_text(text) {
        let split = SplitText::of(text);
        let words = split.forms().flat_map(|form| form.split_terminator(' '));
        words.flat_map(terms_of_word).for_each(visit);
    }
}

/// The terms of a word. A single character of an unspaced script has none.
pub fn terms_of_word(word: &str) -> impl Iterator<Item = &str> {
    let mut rest = word;
    std::iter::from_fn(move || {
        loop {
            let (whole, mut characters) = (rest, rest.chars());
            if !is_unspaced(characters.next()?) {
                let term;
                (term, rest) = whole.split_at(whole.find(is_unspaced).unwrap_or(whole.len()));
                return Some(term);
            }
            rest = characters.as_str();
            if characters.next().is_some_and(is_unspaced) {
                return Some(&whole[..whole.len() - characters.as_str().len()]);
            }
        }
    })
}

/// Whether a text is plain: only its whole runs match.
pub fn is_plain_text(text: &str) -> bool {
    let is_special = |c: char| is_unspaced(c) || usual_letter(c).is_some();
    text.is_ascii() || (!text.contains(is_special) && is_nfc(text))
}

/// Whether the last character of a text belongs to a word.
pub fn ends_with_word(text: &str) -> bool {
    text.nfc().last().is_some_and(is_in_word)
}

/// A text that is prepared for searches. Each form has a blank after each word.
pub(crate) struct SplitText {
    runs: String,
    /// None if they are the same as the runs.
    words: Option<String>,
    /// The words with usual letters; none if they have no variant.
    usual: Option<String>,
}

impl SplitText {
    pub(crate) fn of(text: &str) -> SplitText {
        let mut runs = String::with_capacity(text.len() + 1);
        runs_lowercase(text, |run| runs.extend([run, " "]));
        let has_only_runs = text.chars().all(is_simple) || is_plain_text(text);
        let words = (!has_only_runs).then(|| joined_words(text));
        let usual = with_usual_letters(words.as_ref().unwrap_or(&runs));
        SplitText { words: words.filter(|words| *words != runs), usual, runs }
    }

    /// Whether it has these lower-case words in sequence.
    pub(crate) fn has_phrase(&self, words: &[impl AsRef<str>]) -> bool {
        self.has_sequence(words, is_edge)
    }

    /// The same, but the last word may go on in the text.
    pub(crate) fn has_phrase_prefix(&self, words: &[impl AsRef<str>]) -> bool {
        self.has_sequence(words, |_, _| true)
    }

    fn has_sequence(&self, words: &[impl AsRef<str>], may_end: fn(&str, usize) -> bool) -> bool {
        let Some(first) = words.first() else { return true };
        self.forms().any(|form| {
            starts(form, first.as_ref()).any(|start| {
                let end = words.iter().try_fold(start, |at, word| {
                    let rest = is_edge(form, at).then(|| &form[at..])?;
                    let rest =
                        rest.strip_prefix(' ').unwrap_or(rest).strip_prefix(word.as_ref())?;
                    Some(form.len() - rest.len())
                });
                end.is_some_and(|end| may_end(form, end))
            })
        })
    }

    /// Whether it has a word with this lower-case prefix.
    pub(crate) fn has_prefix(&self, prefix: &str) -> bool {
        self.forms().any(|form| starts(form, prefix).next().is_some())
    }

    fn forms(&self) -> impl Iterator<Item = &str> {
        self.words.iter().chain([&self.runs]).chain(&self.usual).map(String::as_str)
    }
}

/// The edges of a form at which `wanted` begins. Its occurrences may overlap.
fn starts(form: &str, wanted: &str) -> impl Iterator<Item = usize> {
    let mut from = 0;
    std::iter::from_fn(move || {
        let start = from + memchr::memmem::find(&form.as_bytes()[from..], wanted.as_bytes())?;
        let mut later = (start + 1..=form.len()).filter(|at| form.is_char_boundary(*at));
        from = later.find(|at| is_edge(form, *at))?;
        Some(start)
    })
    .filter(|start| is_edge(form, *start))
}

/// Whether a match may begin or end at this place of a form.
fn is_edge(form: &str, at: usize) -> bool {
    let separates = |c: Option<char>| c.is_none_or(|c| c == ' ' || is_unspaced(c));
    separates(form[..at].chars().next_back()) || separates(form[at..].chars().next())
}

/// The words of a text in lower case, with a blank after each.
fn joined_words(text: &str) -> String {
    let mut joined = String::with_capacity(text.len() + 1);
    let mut add = |c: char| match joined.chars().next_back() {
        _ if is_in_word(c) => joined.extend(c.to_lowercase()),
        None | Some(' ') => {}
        Some(last) if is_invisible(c) && is_unspaced(last) => {}
        Some(_) => joined.push(' '),
    };
    if is_nfc(text) {
        text.chars().for_each(&mut add);
    } else {
        text.nfc().for_each(&mut add);
    }
    add(' ');
    joined
}

/// The runs of a text, as written.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// Whether an ASCII text has this lower-case word, or a word with this prefix, with the same result
/// as [`SplitText`]; none if the text is not ASCII.
pub(crate) fn has_ascii_word(text: &str, wanted: &str, is_whole: bool) -> Option<bool> {
    let (text, wanted) = (text.as_bytes(), wanted.as_bytes());
    let first = *wanted.first()?;
    if !text.is_ascii() {
        return None;
    }
    if !wanted.iter().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit()) {
        return Some(false);
    }
    let ends_word = |byte: Option<&u8>| byte.is_none_or(|byte| !byte.is_ascii_alphanumeric());
    let mut places = memchr::memchr2_iter(first, first.to_ascii_uppercase(), text);
    Some(places.any(|at| {
        (at == 0 || ends_word(text.get(at - 1)))
            && text
                .get(at..at + wanted.len())
                .is_some_and(|found| found.eq_ignore_ascii_case(wanted))
            && (!is_whole || ends_word(text.get(at + wanted.len())))
    }))
}

/// Whether an ASCII text has these lower-case words in sequence.
pub(crate) fn has_ascii_phrase(text: &str, wanted: &[String]) -> bool {
    let runs = text.as_bytes().split(|byte| !byte.is_ascii_alphanumeric());
    let mut runs = runs.filter(|run| !run.is_empty());
    let Some((first, others)) = wanted.split_first() else { return true };
    let is = |run: &[u8], word: &String| run.eq_ignore_ascii_case(word.as_bytes());
    while runs.any(|run| is(run, first)) {
        let mut later = runs.clone();
        if others.iter().all(|word| later.next().is_some_and(|run| is(run, word))) {
            return true;
        }
    }
    false
}

/// Calls `visit` with each run of `text` in lower case, without allocating per run.
pub fn runs_lowercase(text: &str, mut visit: impl FnMut(&str)) {
    if text.is_ascii() {
        return ascii_runs_lowercase(text, visit);
    }
    let mut lower = String::new();
    for run in words(text) {
        lower.clear();
        lower.extend(run.chars().flat_map(char::to_lowercase));
        visit(&lower);
    }
}

fn ascii_runs_lowercase(text: &str, mut visit: impl FnMut(&str)) {
    let has_capitals = text.bytes().fold(false, |found, byte| found | byte.is_ascii_uppercase());
    let lower = has_capitals.then(|| text.to_ascii_lowercase());
    let text = lower.as_deref().unwrap_or(text);
    for_each_ascii_run(text, |run| visit(&text[run]));
}

/// Calls `visit` with the place of each run of an ASCII text. It finds the edges of runs in 64
/// bytes at once: a loop over the bytes would mispredict a branch at each edge.
#[inline]
pub fn for_each_ascii_run(text: &str, mut visit: impl FnMut(Range<usize>)) {
    const BLOCK_BYTES: usize = u64::BITS as usize;
    // The start of a run that goes on in the next block.
    let mut open = None;
    for (number, block) in text.as_bytes().chunks(BLOCK_BYTES).enumerate() {
        let mut padded = [0; BLOCK_BYTES];
        padded[..block.len()].copy_from_slice(block);
        let within = alphanumeric_bits(&padded);
        let behind = within << 1 | u64::from(open.is_some());
        let mut starts = within & !behind;
        let mut ends = behind & !within;
        let take_first = |bits: &mut u64| {
            let at = number * BLOCK_BYTES + bits.trailing_zeros() as usize;
            *bits &= *bits - 1;
            at
        };
        while ends != 0 {
            let start = open.take().unwrap_or_else(|| take_first(&mut starts));
            visit(start..take_first(&mut ends));
        }
        if starts != 0 {
            open = Some(take_first(&mut starts));
        }
    }
    if let Some(start) = open {
        visit(start..text.len());
    }
}

/// One bit for each byte, set if it is an ASCII letter or digit.
#[inline]
fn alphanumeric_bits(block: &[u8; 64]) -> u64 {
    /// The product of eight bytes of 0 or 1 and this number has them as the bits of its top byte.
    const GATHER: u64 = 0x0102_0408_1020_4080;
    let flags = block.map(|byte| u8::from(byte.is_ascii_alphanumeric()));
    let eights = flags.as_chunks::<8>().0.iter().rev();
    eights.fold(0, |bits, eight| bits << 8 | u64::from_le_bytes(*eight).wrapping_mul(GATHER) >> 56)
}

#[cfg(test)]
mod tests;
