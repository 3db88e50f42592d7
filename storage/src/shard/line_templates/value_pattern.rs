//! Derives from a search an expression that one key or one value of each matching line matches.
//!
//! The keys and the strings of JSON end at quotes. So a part of a search that matches no quote lies
//! within one of them, or in the text between two of them: `:12},`. For example, `/user.*\d{4}-\d/`
//! needs `[0-9]{4}-[0-9]` in one value.
//!
//! A pattern says nothing about a text with escapes, control characters or letters beyond ASCII.
//! Its caller has to search those lines as a whole.

use regex::bytes::Regex;
use regex_syntax::hir::{Class, ClassBytes, ClassBytesRange, Hir, HirKind, Repetition};

use crate::predicate::{Predicate, TextTest};

/// A line has these bytes where its strings do not have them.
const QUOTING: &[u8] = b"\"\\";
/// The same, and what separates the values that are no strings.
const SYNTAX: &[u8] = b"\"\\,:{}[] ";
/// All that can stand outside of strings.
const UNQUOTED: &[u8] = b",:{}[] 0123456789.+-Eetruefalsn";
/// The values that a line has as words, and that no column has as text.
const CONSTANTS: [&str; 5] = ["true", "false", "null", "NaN", "-inf"];

/// What one key or value has of each line that matches a search.
#[derive(Debug)]
pub(crate) struct ValuePattern {
    /// It has no anchors, so it can search the texts of many rows at once.
    pub(super) regex: Regex,
    expression: Hir,
}

impl ValuePattern {
    /// None unless the predicate only searches texts, and needs something within one value.
    pub(crate) fn of(predicate: &Predicate) -> Option<ValuePattern> {
        let whole = expression_of(predicate)?;
        let is_in_one_value = |part: &Hir| !may_have(part, SYNTAX) || !may_lie_in(part, UNQUOTED);
        let expression = longest_without(&whole, QUOTING)
            .filter(is_in_one_value)
            .or_else(|| longest_without(&whole, SYNTAX))?;
        let regex = Regex::new(&expression.to_string()).ok()?;
        let matches_constant = CONSTANTS.iter().any(|word| regex.is_match(word.as_bytes()));
        (!matches_constant).then_some(ValuePattern { regex, expression })
    }

    /// Whether a text that has only these bytes may match.
    pub(super) fn may_lie_in(&self, alphabet: &[u8]) -> bool {
        may_lie_in(&self.expression, alphabet)
    }
}

/// An expression that each ASCII text matches if it matches the predicate.
fn expression_of(predicate: &Predicate) -> Option<Hir> {
    let of_word = |word: &String| {
        let caseless = format!("(?i){}", regex::escape(word));
        // A word with other letters may be another spelling of one in ASCII.
        word.is_ascii().then(|| regex_syntax::parse(&caseless).ok()).flatten()
    };
    let parsed = match predicate {
        Predicate::Or(any) => {
            return any.iter().map(expression_of).collect::<Option<_>>().map(Hir::alternation);
        }
        Predicate::Text(TextTest::Word(word) | TextTest::Prefix(word)) => of_word(word)?,
        Predicate::Text(TextTest::Phrase(words) | TextTest::PhrasePrefix(words)) => {
            of_word(words.iter().max_by_key(|word| word.len())?)?
        }
        Predicate::Text(TextTest::Regex(regex) | TextTest::Stars(regex)) => {
            regex_syntax::parse(regex.as_str()).ok()?
        }
        _ => return None,
    };
    Some(for_ascii(&parsed))
}

/// The same expression for texts in ASCII, without its anchors and its groups.
fn for_ascii(expression: &Hir) -> Hir {
    match expression.kind() {
        HirKind::Empty | HirKind::Look(_) => Hir::empty(),
        HirKind::Literal(literal) if literal.0.is_ascii() => expression.clone(),
        HirKind::Literal(_) => Hir::fail(),
        HirKind::Class(class) => {
            let bytes = (0..128).filter(|byte| has_byte(class, *byte));
            let ranges = bytes.map(|byte| ClassBytesRange::new(byte, byte));
            Hir::class(Class::Bytes(ClassBytes::new(ranges)))
        }
        HirKind::Repetition(repeated) => {
            Hir::repetition(Repetition { sub: for_ascii(&repeated.sub).into(), ..*repeated })
        }
        HirKind::Capture(group) => for_ascii(&group.sub),
        HirKind::Concat(parts) => Hir::concat(parts.iter().map(for_ascii).collect()),
        HirKind::Alternation(any) => Hir::alternation(any.iter().map(for_ascii).collect()),
    }
}

/// The longest part that each match has, and that matches none of some bytes. None if it is empty.
fn longest_without(expression: &Hir, bytes: &[u8]) -> Option<Hir> {
    if !may_have(expression, bytes) {
        return Some(expression.clone()).filter(|all| shortest_match(all) > 0);
    }
    match expression.kind() {
        HirKind::Literal(literal) => {
            let longest = literal.0.split(|byte| bytes.contains(byte)).max_by_key(|it| it.len());
            longest.filter(|part| !part.is_empty()).map(Hir::literal)
        }
        HirKind::Repetition(repeated) if repeated.min > 0 => longest_without(&repeated.sub, bytes),
        HirKind::Concat(parts) => {
            let runs = parts.split(|part| may_have(part, bytes));
            let runs = runs.map(|run| Hir::concat(run.to_vec()));
            let others = parts.iter().filter(|part| may_have(part, bytes)).cloned();
            let found = runs.chain(others).filter_map(|part| longest_without(&part, bytes));
            found.max_by_key(shortest_match)
        }
        HirKind::Alternation(any) => {
            let each = any.iter().map(|one| longest_without(one, bytes));
            each.collect::<Option<_>>().map(Hir::alternation)
        }
        _ => None,
    }
}

/// The length of the shortest match, or less; the largest number if nothing matches.
fn shortest_match(expression: &Hir) -> usize {
    match expression.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Class(class) => class.minimum_len().unwrap_or(usize::MAX),
        HirKind::Repetition(it) => shortest_match(&it.sub).saturating_mul(it.min as usize),
        HirKind::Concat(parts) => parts.iter().map(shortest_match).fold(0, usize::saturating_add),
        HirKind::Alternation(any) => any.iter().map(shortest_match).min().unwrap_or(usize::MAX),
        _ => 0,
    }
}

/// Whether a match may have one of some bytes.
fn may_have(expression: &Hir, bytes: &[u8]) -> bool {
    match expression.kind() {
        HirKind::Literal(literal) => literal.0.iter().any(|byte| bytes.contains(byte)),
        HirKind::Class(class) => bytes.iter().any(|byte| has_byte(class, *byte)),
        other => other.subs().iter().any(|part| may_have(part, bytes)),
    }
}

/// Whether a match may have only bytes of an alphabet.
fn may_lie_in(expression: &Hir, alphabet: &[u8]) -> bool {
    match expression.kind() {
        HirKind::Literal(literal) => literal.0.iter().all(|byte| alphabet.contains(byte)),
        HirKind::Class(class) => alphabet.iter().any(|byte| has_byte(class, *byte)),
        HirKind::Repetition(repeated) if repeated.min == 0 => true,
        HirKind::Alternation(any) => any.iter().any(|one| may_lie_in(one, alphabet)),
        other => other.subs().iter().all(|part| may_lie_in(part, alphabet)),
    }
}

/// Whether a class has a character of ASCII.
fn has_byte(class: &Class, byte: u8) -> bool {
    match class {
        Class::Bytes(class) => class.iter().any(|it| (it.start()..=it.end()).contains(&byte)),
        Class::Unicode(class) => {
            let in_ascii = class.iter().take_while(|it| it.start().is_ascii());
            in_ascii.into_iter().any(|it| (it.start()..=it.end()).contains(&char::from(byte)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_is_the_longest_part_that_one_value_must_have() {
        for (search, matching, other) in [
            (r"user.*\d{4}-\d", "2026-1", "user 2026"),
            (r#"^\{"status":\d+"#, "status", "500"),
            (r"\bno such\b|[x-z]{3}$", "no such", "such"),
            (r"\d\d:\d\d\d", "100", "10:10"),
        ] {
            let test = TextTest::Regex(regex::Regex::new(search).unwrap());
            let pattern = ValuePattern::of(&Predicate::Text(test)).expect(search);
            assert!(pattern.regex.is_match(matching.as_bytes()), "{search}");
            assert!(!pattern.regex.is_match(other.as_bytes()), "{search}");
        }
        for search in [".+", "a?", "ru", r"x|\S"] {
            let test = TextTest::Regex(regex::Regex::new(search).unwrap());
            assert!(ValuePattern::of(&Predicate::Text(test)).is_none(), "{search}");
        }
    }
}
