//! Lists the texts of a record that word searches cover.
//!
//! A log has its body and its line both as they were written and decoded, so `KeyError` finds
//! `"Traceback\nKeyError"`. A log with a [late place](message) has them only as written.

use std::borrow::Cow;

use crate::escapes::decoded;
use crate::{ORIGINAL_KEY, RecordsView, Value, is_text_attribute, message};

/// Calls `visit` with every text of a record that word searches cover.
pub fn for_each_text(view: &RecordsView<'_>, row: usize, mut visit: impl FnMut(&str)) {
    let line = view.app_line(row);
    // Each word of a message that is a whole value of its line is a word of that line.
    let is_value = |line: &str, body: &str| {
        let is_quoted =
            |at: usize| line[..at].ends_with('"') && line[at + body.len()..].starts_with('"');
        line == body || place_in(line, body).is_some_and(is_quoted)
    };
    let body = view.body(row).filter(|body| line.is_none_or(|line| !is_value(line, body)));
    visit_texts(view, row, (body, line), |text| visit(&text));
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

    let line = view.app_line(row);
    visit_decoded(view, row, [body, message.as_deref(), line], |text| visit(text, false));

    // A line repeats the original, which repeats the body. Only what each of them adds is visited.
    let mut longest = Cow::Borrowed(body.unwrap_or_default());
    visit_texts(view, row, (None, line), |text| {
        match place_in(&text, &longest) {
            Some(start) => {
                visit(&text[..start], false);
                visit(&text[start + longest.len()..], false);
            }
            None => visit(&text, false),
        }
        if text.len() > longest.len() {
            longest = text;
        }
    });
}

/// The body or the event message of a log, or the name of a span.
#[inline]
pub(super) fn main_text<'a>(view: &RecordsView<'a>, row: usize) -> Option<&'a str> {
    match view.body(row) {
        body @ (None | Some("")) => view.event_message(row).or(body).or_else(|| view.name(row)),
        body => body,
    }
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
    if view.has_ordinary_place(row) {
        texts.into_iter().flatten().filter_map(decoded).for_each(|text| visit(&text));
    }
}

fn visit_texts<'a>(
    view: &RecordsView<'a>,
    row: usize,
    (body, mut line): (Option<&'a str>, Option<&'a str>),
    mut visit: impl FnMut(Cow<'a, str>),
) {
    let own = [body, view.name(row), view.event_name(row), view.status_message(row)];
    own.into_iter().flatten().for_each(|text| visit(text.into()));

    let mut visit_attribute = |key: &str, text: Cow<'a, str>| {
        // An original that ends with the line, behind an envelope, has its words.
        line.take_if(|line| text.strip_suffix(*line).is_some_and(|rest| rest.ends_with(' ')));
        let has_codes = key == ORIGINAL_KEY && view.has_ordinary_place(row);
        let plain = has_codes.then(|| decoded(&text)).flatten();
        visit(text);
        plain.into_iter().for_each(|text| visit(text.into()));
    };
    for column in view.text_columns() {
        if let Some(value) = column.get(row) {
            visit_attribute(column.key, value.text());
        }
    }
    if view.may_have_other_attributes() {
        let others = view.other_attributes(row).filter(|(key, _)| is_text_attribute(key));
        others.for_each(|(key, value)| visit_attribute(key, value.text()));
    }
    line.into_iter().for_each(|line| visit(line.into()));

    if let Some(json) = view.events_json(row)
        && let Ok(Value::Array(events)) = Value::from_json(json)
    {
        for event in &events {
            let name = event.get("name").and_then(Value::as_str);
            name.into_iter().for_each(|name| visit(name.to_owned().into()));
            if let Some(Value::Map(attributes)) = event.get("attributes") {
                attributes.iter().for_each(|(_, value)| visit(value.text().into()));
            }
        }
    }
}

/// Where a part begins in a text that is this part, or has this long part between separators. The
/// words of that text are then those before the part, those of the part, and those behind it.
fn place_in(text: &str, part: &str) -> Option<usize> {
    /// A shorter part is split into words in less time than it is searched.
    const SEARCHED_BYTES_MIN: usize = 24;
    const CANDIDATES_MAX: usize = 4;
    if text == part {
        return Some(0);
    }
    if !(SEARCHED_BYTES_MIN..text.len()).contains(&part.len()) || !part.is_ascii() {
        return None;
    }

    // A searcher for the whole part takes longer to build than to run. Only few places are
    // compared, so that the work grows only with the text.
    let (text, part) = (text.as_bytes(), part.as_bytes());
    let last_start = text.len() - part.len();
    let starts = memchr::memchr_iter(part[0], &text[..=last_start]).rev();
    let candidates = starts.filter(|at| text[*at..].first_chunk::<8>() == part.first_chunk());
    let separates = |byte: &u8| byte.is_ascii() && !byte.is_ascii_alphanumeric();
    candidates.take(CANDIDATES_MAX).find(|at| {
        text[..*at].last().is_none_or(separates)
            && text[*at..].strip_prefix(part).is_some_and(|rest| rest.first().is_none_or(separates))
    })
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
    view.event_message(row).or(view.body(row)).is_some_and(&is_wanted)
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
