//! Lists the texts of a record that word searches cover.

use crate::model::{RecordsView, Value, is_text_attribute};

/// Calls `visit` with every text of a record that word searches cover. The index is built from the
/// same texts, so that it never misses a match.
pub(crate) fn for_each_text(view: &RecordsView<'_>, row: usize, mut visit: impl FnMut(&str)) {
    let mut line = view.app_line(row);
    // Each word of a message that is a whole value of its line is a word of that line.
    let is_in_line = |body: &&str| line.is_some_and(|line| has_whole(line, body));
    let body = view.body(row).filter(|body| !is_in_line(body));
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

/// Whether a line is this text, or has this long text between quotes.
fn has_whole(line: &str, text: &str) -> bool {
    /// A shorter text is split into words in less time than it is searched.
    const SEARCHED_BYTES_MIN: usize = 64;
    let is_quoted =
        |at: usize| line[..at].ends_with('"') && line[at + text.len()..].starts_with('"');
    line == text
        || text.len() >= SEARCHED_BYTES_MIN
            && text.is_ascii()
            && line.find(text).is_some_and(is_quoted)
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
