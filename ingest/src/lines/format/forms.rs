//! Lines of columns, by the forms in `forms.txt`.

use std::borrow::Cow;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use needle_storage::model::{UnixNanos, ValueKind};

use crate::lines::fields::entry::{Entry, Level};
use crate::lines::fields::{Field, FieldValue, pairs};
use crate::timestamps::TimestampParser;

/// A line of columns.
#[derive(Debug, Default)]
pub(crate) struct Form {
    pub(crate) name: &'static str,
    /// The place in [`NEEDED`] of a text that every such line has.
    needs: usize,
    parts: Vec<Part>,
    /// Whether its time is the start of a request whose duration it gives.
    is_time_start: bool,
}

#[derive(Debug, PartialEq)]
enum Part {
    Text(&'static str),
    Column {
        name: &'static str,
        unit: &'static str,
    },
    /// All that is left.
    Rest,
    /// The line may end, or go on differently, anywhere behind this.
    Optional,
}

/// The attribute with the start of a request, named as in Envoy's JSON lines. The time of the
/// record may come from an envelope or a shipper, which sees a line after the request has ended.
const START_TIME: &str = "start_time";

/// In the place of a unit: the column has a value for each attempt.
const LIST: &str = "list";

/// The name, the unit and the text of a column.
type Column<'t> = (&'static str, &'static str, &'t str);

pub(crate) static FORMS: LazyLock<Vec<Form>> = LazyLock::new(|| {
    let mut forms: Vec<Form> = Vec::new();
    for line in SOURCE.lines() {
        let value = line.get(5..).unwrap_or_default().trim_start();
        match (line.get(..4), forms.last_mut()) {
            (Some("form"), _) => forms.push(Form { name: value, ..Form::default() }),
            (Some("has "), Some(form)) => {
                let is_it = |needed: &Finder<'_>| needed.needle() == value.as_bytes();
                form.needs = NEEDED.iter().position(is_it).unwrap_or(0);
            }
            (Some("as  "), Some(form)) => form.parts = parts_of(value),
            (Some("time"), Some(form)) => form.is_time_start = value.starts_with("start:"),
            _ => {}
        }
    }
    forms
});

/// The texts that forms need, each once: they are looked for in every line of text.
static NEEDED: LazyLock<Vec<Finder<'static>>> = LazyLock::new(|| {
    let mut needed = vec!["HTTP/"];
    for text in SOURCE.lines().filter_map(|line| line.strip_prefix("has ")).map(str::trim_start) {
        if !needed.contains(&text) {
            needed.push(text);
        }
    }
    assert!(needed.len() <= NEEDED_MAX, "raise NEEDED_MAX");
    needed.into_iter().map(Finder::new).collect()
});
const NEEDED_MAX: usize = 16;

const SOURCE: &str = include_str!("forms.txt");

fn parts_of(pattern: &'static str) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut rest = pattern;
    while let Some((before, name, after)) = next_column(rest) {
        if !before.is_empty() {
            parts.push(Part::Text(before));
        }
        let (name, unit) = name.split_once(':').unwrap_or((name, ""));
        parts.push(match name {
            "..." => Part::Rest,
            "?" => Part::Optional,
            _ => Part::Column { name, unit },
        });
        rest = after;
    }
    if !rest.is_empty() {
        parts.push(Part::Text(rest));
    }
    parts
}

/// The text before the next `{column}`, its name, and what follows. Of `{{_}}` the outer brackets
/// are text.
fn next_column(pattern: &'static str) -> Option<(&'static str, &'static str, &'static str)> {
    let (end, begin) =
        pattern.match_indices('}').find_map(|(end, _)| Some((end, pattern[..end].rfind('{')?)))?;
    Some((&pattern[..begin], &pattern[begin + 1..end], &pattern[end + 1..]))
}

/// Reads a line by the form at `last`, else by the first that fits; and says which. A line that
/// goes on behind the form at `last` may have a longer form.
pub(crate) fn read<'t>(
    line: &'t str,
    last: usize,
    times: &TimestampParser<'_>,
) -> Option<(Entry<'t>, usize)> {
    let forms = &*FORMS;
    let mut known = [None; NEEDED_MAX];
    let mut has = |needed: usize| {
        *known[needed].get_or_insert_with(|| NEEDED[needed].find(line.as_bytes()).is_some())
    };
    let order = std::iter::once(last).chain(0..forms.len());
    order.enumerate().find_map(|(tried, at)| {
        let form = forms.get(at).filter(|form| has(form.needs))?;
        let columns = form.columns(line)?;
        let goes_on =
            columns.last().is_some_and(|(name, _, text)| *name == "..." && !text.is_empty());
        (tried > 0 || !goes_on).then(|| form.read(columns, times))?.map(|entry| (entry, at))
    })
}

impl Form {
    fn read<'t>(&self, columns: Vec<Column<'t>>, times: &TimestampParser<'_>) -> Option<Entry<'t>> {
        let mut entry = Entry::default();
        let mut request = Request::default();
        // The time last: it is remembered by those that follow, and the other columns tell whether
        // the line has this form.
        for (name, unit, text) in &columns {
            match *name {
                "time" => {}
                "request" => request.read(text, &mut entry.fields)?,
                "service" => entry.service = Some(Cow::Borrowed(text)),
                "text" => entry.body = Some((ValueKind::String, Cow::Borrowed(text))),
                "level" => entry.level = Some(Level::of_word(text)?),
                "pairs" => {
                    entry.fields.extend(
                        pairs::trailing(text).map(|(_, fields)| fields).unwrap_or_default(),
                    );
                    let kind = columns.first().map_or("", |(_, _, text)| text);
                    entry.body = Some((ValueKind::String, Cow::Owned(format!("{kind} {text}"))));
                }
                "..." => {
                    entry.fields.extend(pairs::trailing(text).into_iter().flat_map(|(_, all)| all));
                }
                name => {
                    let value = value_of(text, unit);
                    request.note(name, &value);
                    if name.ends_with("status_code") && !is_status(&value, &columns) {
                        return None;
                    }
                    entry.fields.push(Field::new(name, value));
                }
            }
        }
        if let Some((_, _, text)) = columns.iter().find(|(name, ..)| *name == "time") {
            let time = times.leading(text).filter(|time| time.end == text.len())?.time;
            entry.time = Some(time);
            entry.fields.extend(self.is_time_start.then(|| start_field(time)).flatten());
        }
        entry.body =
            entry.body.or_else(|| request.text().map(|text| (ValueKind::String, Cow::Owned(text))));
        Some(entry)
    }

    /// The columns of a line with their names and units; without those that are empty.
    fn columns<'t>(&self, line: &'t str) -> Option<Vec<Column<'t>>> {
        let mut columns = Vec::with_capacity(self.parts.len() / 2);
        let mut rest = line.trim_end();
        let mut before = "";
        let mut is_optional = false;
        let mut parts = self.parts.iter().peekable();
        while let Some(part) = parts.next() {
            match part {
                Part::Text(text) => {
                    let Some(after) = rest.strip_prefix(text) else {
                        return is_optional.then_some(columns);
                    };
                    (rest, before) = (after, text);
                }
                Part::Rest => columns.push(("...", "", std::mem::take(&mut rest))),
                Part::Optional => is_optional = true,
                Part::Column { name, unit } => {
                    rest = rest.trim_start_matches(' ');
                    let end = match parts.peek() {
                        _ if *unit == LIST => end_of_list(rest),
                        Some(Part::Text(text)) => {
                            end_of_column(rest, text).or(is_optional.then_some(rest.len()))?
                        }
                        _ if matches!(*name, "text" | "pairs" | "time") => rest.len(),
                        _ => rest.find([' ', '"']).unwrap_or(rest.len()),
                    };
                    // Between blanks a column is one word.
                    let is_enclosed = before.ends_with(['"', '[', '(', '{'])
                        || matches!(*name, "duration" | "time")
                        || *unit == LIST;
                    let text = &rest[..end];
                    let text = if is_enclosed { text } else { text.trim_end_matches(' ') };
                    if text.contains(' ')
                        && !is_enclosed
                        && matches!(parts.peek(), Some(Part::Text(text)) if text.starts_with(' '))
                    {
                        return None;
                    }
                    rest = &rest[end..];
                    if *name != "_" && !text.trim_matches('-').is_empty() {
                        columns.push((*name, if *unit == LIST { "" } else { *unit }, text));
                    }
                }
            }
        }
        rest.is_empty().then_some(columns)
    }
}

/// Whether a value is the status of a response. For a request that got none, Envoy writes 0 and
/// HAProxy -1.
fn is_status(value: &FieldValue<'_>, columns: &[Column<'_>]) -> bool {
    let has = |wanted: &str| columns.iter().any(|(name, ..)| *name == wanted);
    match value {
        FieldValue::Int(100..=599) => true,
        FieldValue::Int(-1 | 0) => has("request") && has("duration"),
        _ => false,
    }
}

/// In UTC, whatever the line's zone and way to write a time.
fn start_field(time: UnixNanos) -> Option<Field<'static>> {
    let start = jiff::Timestamp::from_nanosecond(i128::from(time.0)).ok()?;
    Some(Field::text(START_TIME, start.to_string()))
}

/// Where a list ends. nginx writes `, ` between the servers that it tried, and ` : ` between groups
/// of servers (ngx_http_upstream_module, `$upstream_addr`).
fn end_of_list(rest: &str) -> usize {
    let is_within = |at: usize| {
        let (before, after) = rest.split_at(at);
        before.ends_with(',') || before.ends_with(" :") || after.starts_with(" : ")
    };
    rest.match_indices(' ').map(|(at, _)| at).find(|at| !is_within(*at)).unwrap_or(rest.len())
}

/// Where a column ends before `text`; a quote that is escaped is part of it.
fn end_of_column(rest: &str, text: &str) -> Option<usize> {
    // The text is a few bytes, for which a search for substrings costs more than it saves.
    let (rest, text) = (rest.as_bytes(), text.as_bytes());
    let is_escaped = |at: usize| text[0] == b'"' && rest[..at].ends_with(b"\\");
    memchr::memchr_iter(*text.first()?, rest)
        .find(|at| rest[*at..].starts_with(text) && !is_escaped(*at))
}

/// `0.012` with the unit `s`, `129 msecs`: a length with its unit, as questions ask for it.
fn value_of<'t>(text: &'t str, unit: &str) -> FieldValue<'t> {
    if !unit.is_empty() {
        return FieldValue::Text(Cow::Owned(format!("{text}{unit}")));
    }
    match text.split_once(' ') {
        Some((number, "msecs")) => FieldValue::Text(Cow::Owned(format!("{number}ms"))),
        Some((number, "micros")) => FieldValue::Text(Cow::Owned(format!("{number}us"))),
        _ => FieldValue::typed(Cow::Borrowed(text)),
    }
}

/// What people read of a request: `GET /cart 200 12ms`.
#[derive(Default)]
struct Request<'t> {
    method: &'t str,
    target: &'t str,
    parts: [String; 4],
}

impl<'t> Request<'t> {
    /// `GET /cart?page=2 HTTP/1.1`
    fn read(&mut self, text: &'t str, fields: &mut Vec<Field<'t>>) -> Option<()> {
        let (method, rest) = text.split_once(' ').unwrap_or((text, ""));
        let is_method = method.len() <= 20
            && method.bytes().all(|byte| byte.is_ascii_uppercase() || matches!(byte, b'-' | b'_'));
        if !is_method || method.is_empty() {
            // Garbage that a client sent is kept as it is.
            fields.push(Field::text("http.request.line", text));
            self.target = text;
            return Some(());
        }
        let (target, protocol) = rest.rsplit_once(" HTTP/").unwrap_or((rest, ""));
        (self.method, self.target) = (method, target);
        fields.push(Field::text("http.request.method", method));
        push_target(target, fields);
        if !protocol.is_empty() {
            fields.push(Field::text("network.protocol.version", protocol));
        }
        Some(())
    }

    fn note(&mut self, name: &str, value: &FieldValue<'_>) {
        let at = match name {
            "http.request.method" => 0,
            "url.path" | "url.full" => 1,
            "http.response.status_code" => 2,
            "duration" => 3,
            _ => return,
        };
        self.parts[at] = value.to_text().into_owned();
    }

    fn text(&self) -> Option<String> {
        let [method, target, status, duration] = &self.parts;
        let all = [self.method, method, self.target, target, status, duration];
        let text = all.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
        Some(text).filter(|text| !text.is_empty())
    }
}

/// The target of a request as the semantic conventions name its parts.
fn push_target<'t>(target: &'t str, fields: &mut Vec<Field<'t>>) {
    let mut path = target;
    if let Some((_, rest)) = target.split_once("://") {
        fields.push(Field::text("url.full", target));
        path = rest.find('/').map_or("/", |slash| &rest[slash..]);
    }
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    if !path.is_empty() {
        fields.push(Field::text("url.path", path));
    }
    if !query.is_empty() {
        fields.push(Field::text("url.query", query));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `name=value` for each thing that was read, in the order of `forms.txt`.
    fn shown(entry: &Entry<'_>) -> String {
        let time = entry.time.map(|time| {
            format!("time={}", jiff::Timestamp::from_nanosecond(i128::from(time.0)).unwrap())
        });
        let text = entry.text().map(|text| format!("text={text:?}"));
        let fields =
            entry.fields.iter().map(|field| format!("{}={}", field.key, field.value.to_text()));
        time.into_iter().chain(text).chain(fields).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn every_form_reads_its_example() {
        let times = TimestampParser::at(UnixNanos::now());
        let (mut name, mut line, mut read_back) = ("", "", std::collections::BTreeSet::new());
        for source in SOURCE.lines() {
            let value = source.get(5..).unwrap_or_default().trim();
            match source.get(..4) {
                Some("form") => name = value,
                Some("line") => line = value,
                Some("read") => {
                    let (entry, form) = read(line, 0, &times)
                        .unwrap_or_else(|| panic!("no form reads the example of {name}"));
                    assert_eq!((shown(&entry).as_str(), FORMS[form].name), (value, name), "{line}");
                    let after = |last| read(line, last, &times).map(|(entry, _)| shown(&entry));
                    assert!(
                        (0..FORMS.len()).all(|last| after(last).as_deref() == Some(value)),
                        "{name}"
                    );
                    read_back.insert(form);
                }
                _ => {}
            }
        }
        assert!(read_back.len() == FORMS.len() && FORMS.len() > 10, "a form without an example");
    }

    #[test]
    fn a_form_with_a_time_and_a_duration_says_what_its_time_is() {
        for form in SOURCE.split("\nform ").skip(1) {
            let pattern = form.lines().find(|line| line.starts_with("as ")).unwrap();
            let says = form.contains("\ntime start: ") || form.contains("\ntime end: ");
            assert!(
                says || !(pattern.contains("{time}") && pattern.contains("{duration")),
                "{form}"
            );
        }
    }

    #[test]
    fn a_pattern_is_text_and_columns() {
        let column = |name| Part::Column { name, unit: "" };
        assert_eq!(
            parts_of("{_} {{_}} [{time}]{...}"),
            [
                column("_"),
                Part::Text(" {"),
                column("_"),
                Part::Text("} ["),
                column("time"),
                Part::Text("]"),
                Part::Rest,
            ]
        );
    }
}
