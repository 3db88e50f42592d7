//! Lists the texts of a record that word searches cover.

use crate::{RecordsView, Value, is_text_attribute};

/// Calls `visit` with every text of a record that word searches cover.
pub fn for_each_text(view: &RecordsView<'_>, row: usize, visit: impl FnMut(&str)) {
    let line = view.app_line(row);
    // Each word of a message that is a whole value of its line is a word of that line.
    let is_in_line = |body: &&str| line.is_some_and(|line| place_in(line, body).is_some());
    visit_texts(view, row, (view.body(row).filter(|body| !is_in_line(body)), line), visit);
}

/// Calls `visit` with the body, and then with the rest of these texts. The index is built from
/// them, so that it never misses a match. The flag marks the body.
pub fn for_each_indexed_text(
    view: &RecordsView<'_>,
    row: usize,
    mut visit: impl FnMut(&str, bool),
) {
    let (body, mut line) = (view.body(row), view.app_line(row));
    body.into_iter().for_each(|body| visit(body, true));
    if let Some((whole, body)) = line.zip(body)
        && let Some(start) = place_in(whole, body)
    {
        visit(&whole[..start], false);
        visit(&whole[start + body.len()..], false);
        line = None;
    }
    visit_texts(view, row, (None, line), |text| visit(text, false));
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
    let mut visit_attribute = |text: &str| {
        // An original that ends with the line, behind an envelope, has its words.
        line.take_if(|line| text.strip_suffix(*line).is_some_and(|rest| rest.ends_with(' ')));
        visit(text);
    };
    let own = view.text_columns().iter();
    own.filter_map(|column| column.get(row)).for_each(|value| visit_attribute(&value.text()));
    if view.may_have_other_attributes() {
        let others = view.other_attributes(row).filter(|(key, _)| is_text_attribute(key));
        others.for_each(|(_, value)| visit_attribute(&value.text()));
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
    if line == text {
        return Some(0);
    }
    let is_quoted =
        |at: &usize| line[..*at].ends_with('"') && line[at + text.len()..].starts_with('"');
    (text.len() >= SEARCHED_BYTES_MIN && text.is_ascii())
        .then(|| line.find(text))?
        .filter(is_quoted)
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
