//! Evaluates a test on one value.

use std::cmp::Ordering;

use crate::conventions::without_query;
use crate::predicate::literal::order_of_integers;
use crate::predicate::{Comparison, FieldTest, Literal, TextTest};
use crate::{ColumnValue, SplitText, Value, ValueKind, has_ascii_phrase, has_ascii_word};

pub(super) fn text_matches(test: &TextTest, text: &str) -> bool {
    // A fast path for ASCII, which most text is, without splitting it into words.
    let known = match test {
        TextTest::Word(wanted) => has_ascii_word(text, wanted, true),
        TextTest::Prefix(wanted) => has_ascii_word(text, wanted, false),
        // Without its first word the phrase cannot match.
        TextTest::Phrase(wanted) => {
            let has_first = wanted.first().and_then(|first| has_ascii_word(text, first, true));
            has_first.map(|has_first| has_first && has_ascii_phrase(text, wanted))
        }
        TextTest::PhrasePrefix(wanted) => {
            let has_last = wanted.last().and_then(|last| has_ascii_word(text, last, false));
            has_last.filter(|has_last| !has_last)
        }
        TextTest::Regex(regex) | TextTest::Stars(regex) => Some(regex.is_match(text)),
    };
    known.unwrap_or_else(|| split_text_matches(test, &SplitText::of(text)))
}

/// Whether a text has the words of a test; false for a regular expression.
fn split_text_matches(test: &TextTest, text: &SplitText) -> bool {
    match test {
        TextTest::Word(word) => text.has_phrase(&[word]),
        TextTest::Prefix(prefix) => text.has_prefix(prefix),
        TextTest::Phrase(words) => text.has_phrase(words),
        TextTest::PhrasePrefix(words) => text.has_phrase_prefix(words),
        TextTest::Regex(_) | TextTest::Stars(_) => false,
    }
}

/// Whether a key has only letters and dots, which JSON does not escape.
pub(super) fn is_plain(key: &str) -> bool {
    key.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-'))
}

pub(super) fn value_holds(test: &FieldTest, value: ColumnValue<'_>) -> bool {
    match test {
        FieldTest::Exists => true,
        FieldTest::Compare(comparison, literal) => {
            compare(value, *comparison, literal).is_some_and(|order| comparison.matches(order))
                || in_array(value, test)
        }
        FieldTest::Wildcard(wildcard) => wildcard.matches(&value.text()) || in_array(value, test),
        FieldTest::Regex(regex) => regex.is_match(&value.text()),
        FieldTest::Text(text_test) => text_matches(text_test, &value.text()),
        FieldTest::OfPath(test) => {
            value_holds(test, value) || value.before_query().is_some_and(|it| value_holds(test, it))
        }
    }
}

impl<'a> ColumnValue<'a> {
    /// Returns the path of a text that has a query.
    pub fn before_query(self) -> Option<ColumnValue<'a>> {
        let ColumnValue::Text(ValueKind::String, text) = self else { return None };
        let path = without_query(text);
        (path.len() < text.len()).then_some(ColumnValue::Text(ValueKind::String, path))
    }
}

pub(super) fn owned_value_holds(test: &FieldTest, value: &Value) -> bool {
    value_holds(test, ColumnValue::Text(value.kind(), &value.text()))
}

/// A test on an array matches if one of its values does: header attributes are arrays.
pub(super) fn in_array(value: ColumnValue<'_>, test: &FieldTest) -> bool {
    let ColumnValue::Text(ValueKind::Array, text) = value else { return false };
    let Value::Array(values) = Value::from_text(ValueKind::Array, text) else { return false };
    values.iter().any(|value| owned_value_holds(test, value))
}

/// Numbers compare as numbers, text with text.
pub(super) fn compare(
    value: ColumnValue<'_>,
    comparison: Comparison,
    literal: &Literal,
) -> Option<Ordering> {
    match value.kind() {
        ValueKind::Int | ValueKind::Double => {
            let wanted = literal.number?;
            let exact = match (value.kind(), literal.text.parse::<i64>()) {
                (ValueKind::Int, Ok(wanted)) => value.integer().map(|number| number.cmp(&wanted)),
                (ValueKind::Int, Err(_)) => order_of_integers(&value.text(), &literal.text),
                _ => None,
            };
            exact.or_else(|| value.number()?.partial_cmp(&wanted))
        }
        ValueKind::String if comparison != Comparison::Equal => order_of_text(value, literal),
        // Booleans have no order.
        ValueKind::Bool if comparison != Comparison::Equal => None,
        // Some languages write the literal as `TRUE`.
        ValueKind::Bool => {
            Some(value.text().as_ref().cmp(literal.text.to_ascii_lowercase().as_str()))
        }
        ValueKind::Empty => None,
        // For an array, each of its values is compared.
        ValueKind::Bytes | ValueKind::Array | ValueKind::Map if comparison != Comparison::Equal => {
            None
        }
        ValueKind::String | ValueKind::Bytes | ValueKind::Array | ValueKind::Map => {
            Some(value.text().as_ref().cmp(literal.text.as_str()))
        }
    }
}

/// Compares a text with a literal. If the literal is a number, a duration or a time, the text is
/// parsed as one, and does not match if that fails. Otherwise they are compared alphabetically.
pub(super) fn order_of_text(value: ColumnValue<'_>, literal: &Literal) -> Option<Ordering> {
    let text = value.text();
    let integers = || order_of_integers(&text, &literal.text);
    let numbers = || {
        let wanted = literal.number?;
        integers().or_else(|| super::number(&text)?.partial_cmp(&wanted))
    };
    let durations =
        || literal.duration_ns.and_then(|wanted| super::duration_ns(&text)?.partial_cmp(&wanted));
    let times = || literal.time.and_then(|wanted| Some(super::time(&text)?.cmp(&wanted)));
    if literal.has_type() {
        numbers().or_else(durations).or_else(times)
    } else {
        Some(text.as_ref().cmp(literal.text.as_str()))
    }
}
