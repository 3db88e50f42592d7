//! Lists the texts of a record that word searches cover.
//!
//! A log has its body and its line both as they were written and decoded, so `KeyError` finds
//! `"Traceback\nKeyError"`. A log without the place of its message has them only as written,
//! because the index of its shard has no other words.

use std::borrow::Cow;

use crate::escapes::decoded;
use crate::{ORIGINAL_KEY, RecordsView, Value, is_text_attribute, message};

/// Calls `visit` with every text of a record that word searches cover.
pub fn for_each_text(view: &RecordsView<'_>, row: usize, mut visit: impl FnMut(&str)) {
    let line = view.app_line(row);
    // Each word of a message that is a whole value of its line is a word of that line.
    let is_in_line = |body: &&str| line.is_some_and(|line| place_in(line, body).is_some());
    visit_texts(view, row, (view.body(row).filter(|body| !is_in_line(body)), line), &mut visit);
    let message = searched_message(view, row);
    if let Some(message) = &message {
        visit(message);
    }
    visit_decoded(view, row, [view.body(row), message.as_deref(), line], visit);
}

/// Calls `visit` with the body, and then with the rest of these texts. The index is built from
/// them, so that it never misses a match. The flag marks the body and the message.
pub fn for_each_indexed_text(
    view: &RecordsView<'_>,
    row: usize,
    mut visit: impl FnMut(&str, bool),
) {
    let body = view.body(row);
    let message = searched_message(view, row);
    for text in [body, message.as_deref()].into_iter().flatten() {
        visit(text, true);
    }

    let mut line = view.app_line(row);
    visit_decoded(view, row, [body, message.as_deref(), line], |text| visit(text, false));
    if let Some((whole, body)) = line.zip(body)
        && let Some(start) = place_in(whole, body)
    {
        visit(&whole[..start], false);
        visit(&whole[start + body.len()..], false);
        line = None;
    }
    visit_texts(view, row, (None, line), |text| visit(text, false));
}

/// The message of a log, if it may have words that its body lacks.
pub(super) fn searched_message<'a>(view: &RecordsView<'a>, row: usize) -> Option<Cow<'a, str>> {
    let place = view.message_place(row).filter(|place| *place != message::WHOLE_BODY)?;
    message::with_other_words(view.body(row)?, place)
}

/// Calls `visit` with the decoded form of those texts that have one.
fn visit_decoded<const N: usize>(
    view: &RecordsView<'_>,
    row: usize,
    texts: [Option<&str>; N],
    mut visit: impl FnMut(&str),
) {
    if view.message_place(row).is_some() {
        texts.into_iter().flatten().filter_map(decoded).for_each(|text| visit(&text));
    }
}

fn visit_texts(
    view: &RecordsView<'_>,
    row: usize,
    (body, mut line): (Option<&str>, Option<&str>),
    mut visit: impl FnMut(&str),
) {
    [body, view.name(row), view.event_name(row), view.status_message(row)]
        .into_iter()
        .flatten()
        .for_each(&mut visit);
    let mut visit_attribute = |key: &str, text: &str| {
        // An original that ends with the line, behind an envelope, has its words.
        line.take_if(|line| text.strip_suffix(*line).is_some_and(|rest| rest.ends_with(' ')));
        visit(text);
        if key == ORIGINAL_KEY {
            visit_decoded(view, row, [Some(text)], &mut visit);
        }
    };
    for column in view.text_columns() {
        if let Some(value) = column.get(row) {
            visit_attribute(column.key, &value.text());
        }
    }
    if view.may_have_other_attributes() {
        let others = view.other_attributes(row).filter(|(key, _)| is_text_attribute(key));
        others.for_each(|(key, value)| visit_attribute(key, &value.text()));
    }
    line.into_iter().for_each(&mut visit);
    if let Some(json) = view.events_json(row)
        && let Ok(Value::Array(events)) = Value::from_json(json)
    {
        for event in &events {
            event.get("name").and_then(Value::as_str).into_iter().for_each(&mut visit);
            if let Some(Value::Map(attributes)) = event.get("attributes") {
                attributes.iter().for_each(|(_, value)| visit(&value.text()));
            }
        }
    }
}

/// Where a text begins in a line that is this text, or has this long text between quotes.
fn place_in(line: &str, text: &str) -> Option<usize> {
    /// A shorter text is split into words in less time than it is searched.
    const SEARCHED_BYTES_MIN: usize = 64;
    const CANDIDATES_MAX: usize = 4;
    if line == text {
        return Some(0);
    }
    if text.len() < SEARCHED_BYTES_MIN || !text.is_ascii() {
        return None;
    }

    // A searcher for the whole text takes longer to build than to run. Only quotes are tried, and
    // few, so that the work grows only with the line.
    let starts = memchr::memchr_iter(b'"', line.as_bytes()).map(|quote| quote + 1);
    let (head, line_bytes) = (&text.as_bytes()[..8], line.as_bytes());
    let candidates = starts.filter(|at| line_bytes[*at..].starts_with(head));
    candidates
        .take(CANDIDATES_MAX)
        .find(|at| line[*at..].strip_prefix(text).is_some_and(|rest| rest.starts_with('"')))
}

pub(super) fn some_text(
    view: &RecordsView<'_>,
    row: usize,
    is_wanted: impl Fn(&str) -> bool,
) -> bool {
    let mut found = false;
    for_each_text(view, row, |text| found = found || is_wanted(text));
    found
}

/// Whether the body or the message of a log has some wanted words.
pub(super) fn some_text_of_body(
    view: &RecordsView<'_>,
    row: usize,
    is_wanted: impl Fn(&str) -> bool,
) -> bool {
    view.body(row).is_some_and(&is_wanted)
        || searched_message(view, row).is_some_and(|message| is_wanted(&message))
}

/// Whether the message of a log or its decoded body has some wanted words.
pub(super) fn some_decoded_body(
    view: &RecordsView<'_>,
    row: usize,
    is_wanted: impl Fn(&str) -> bool,
) -> bool {
    let message = searched_message(view, row);
    let mut found = message.as_deref().is_some_and(&is_wanted);
    visit_decoded(view, row, [view.body(row), message.as_deref()], |text| found |= is_wanted(text));
    found
}
