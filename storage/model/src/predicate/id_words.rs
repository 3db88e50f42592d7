//! Lists the words by which indexes find an id in any value of a record.
//!
//! An *id word* has at least six ASCII letters and digits, and a digit among them. Nearly every
//! long id has one, and few other values do. So indexes can afford to have them for all values,
//! while they have other words only for [texts](super::for_each_text).

use std::ops::Range;

use super::TextTest;
use crate::{
    DictionaryView, IdHash, RecordsView, SpanId, TraceId, ValueKind, for_each_ascii_run,
    for_each_term, is_text_attribute, unescape,
};

const ID_WORD_BYTES_MIN: usize = 6;

impl TextTest {
    /// The longest id word that each matching text has.
    pub fn id_word(&self) -> Option<&str> {
        let words = self.whole_words().iter().map(String::as_str);
        words.filter(|word| is_id_word(word)).max_by_key(|word| word.len())
    }
}

/// The hash of the trace id or the span id that is written as this word.
pub fn hash_of_id_word(word: &str) -> Option<IdHash> {
    let of_span = || SpanId::from_hex(word).map(IdHash::of_span);
    TraceId::from_hex(word).map(IdHash::of_trace).or_else(of_span)
}

/// Calls `visit` with the id words of some rows in lower case, each at least once. These are the
/// words of [every value](super::Predicate::AnyValue) but the texts, the trace id and the span id.
pub fn for_each_id_word(view: &RecordsView<'_>, rows: Range<usize>, mut visit: impl FnMut(&str)) {
    for column in view.attribute_columns().iter().filter(|it| !is_text_attribute(it.key)) {
        match column.dictionary() {
            Some(texts) => for_each_used(texts, rows.clone(), |it| visit_text(it, &mut visit)),
            None => column.for_each_text(rows.clone(), |text| visit_text(text, &mut visit)),
        }
    }
    for texts in [view.services(), view.severity_texts()].into_iter().flatten() {
        for_each_used(texts, rows.clone(), |text| visit_text(text, &mut visit));
    }
    for texts in [view.resource(), view.scope()].into_iter().flatten() {
        for_each_used(texts, rows.clone(), |json| visit_json(json, &mut visit));
    }

    let mut last_request = "";
    for row in rows {
        for (key, value) in view.general_attributes(row) {
            if matches!(value.kind(), ValueKind::Array | ValueKind::Map) {
                visit_json(&value.text(), &mut visit);
            } else if !is_text_attribute(key) {
                visit_text(&value.text(), &mut visit);
            }
        }
        for id in view.request_ids(row) {
            if std::mem::replace(&mut last_request, id) != id {
                visit_text(id, &mut visit);
            }
        }
        if let Some(state) = view.trace_state(row) {
            visit_text(state, &mut visit);
        }
        // With the place of its message, the decoded body is one of the texts.
        let body = view.body(row).filter(|_| !view.has_ordinary_place(row));
        for json in [body, view.links_json(row)].into_iter().flatten() {
            visit_json(json, &mut visit);
        }
    }
}

/// Calls `visit` with the texts of some rows, and skips most repetitions.
fn for_each_used(texts: DictionaryView<'_>, rows: Range<usize>, mut visit: impl FnMut(&str)) {
    let mut recent = [usize::MAX; 256];
    for code in rows.filter_map(|row| texts.code(row)) {
        if std::mem::replace(&mut recent[code % 256], code) != code {
            visit(texts.values().value(code));
        }
    }
}

/// Visits the id words of JSON without parsing it, so also those of its keys.
fn visit_json(json: &str, visit: &mut impl FnMut(&str)) {
    if json.contains('\\') {
        visit_text(&unescape(json), visit);
    } else {
        visit_text(json, visit);
    }
}

fn visit_text(text: &str, visit: &mut impl FnMut(&str)) {
    if text.len() < ID_WORD_BYTES_MIN {
        return;
    }
    if !text.is_ascii() {
        return for_each_term(text, |term| {
            if is_id_word(term) {
                visit(term);
            }
        });
    }
    for_each_ascii_run(text, |run| {
        let word = &text[run];
        if !is_id_word(word) {
            return;
        }
        if word.bytes().any(|byte| byte.is_ascii_uppercase()) {
            visit(&word.to_ascii_lowercase());
        } else {
            visit(word);
        }
    });
}

fn is_id_word(word: &str) -> bool {
    word.len() >= ID_WORD_BYTES_MIN
        && word.bytes().any(|byte| byte.is_ascii_digit())
        && word.is_ascii()
}
