//! Formats records for people.
//!
//! A record is one line: time, level, service, text, ids, attributes. Further lines of its text,
//! for example of a stack trace, follow indented.

use anstyle::{AnsiColor, Color, Style};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use needle_storage::model::Severity;
use needle_storage::model::{CONTINUES_KEY, MESSAGE_KEY, STACK_TRACE_KEY};
use regex::Regex;
use serde_json::Value;

use super::super::response_reader::{Record, plain};
use crate::cli::arguments::time::human_duration;
use crate::terminal::{TextStyler, fit, visible, width, wrapped_after};

/// Marks a match among its context.
pub(crate) const HIT: Style = AnsiColor::Red.on_default().bold();
const DIM: Style = Style::new().dimmed();
/// Searched words within a text, as pagers and editors mark them.
const HIGHLIGHT: Style = Style::new()
    .fg_color(Some(Color::Ansi(AnsiColor::Black)))
    .bg_color(Some(Color::Ansi(AnsiColor::Yellow)));

/// Names are aligned up to this width. A longer one moves the rest of its line.
const SERVICE_COLUMNS_MAX: usize = 24;
/// Before further lines of a record.
const RECORD_INDENTATION: &str = "    ";
/// In a journey, further lines of a record are indented by up to this many columns.
pub(crate) const INDENTATION_MAX: usize = 12;
/// Lines of one text on a terminal without `--full`.
const TEXT_LINES_MAX: usize = 40;
/// Attributes get at least this width; if the line has less left, they have a line of their own.
const ATTRIBUTE_COLUMNS_MIN: usize = 30;

/// How records are shown.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordFormatter {
    pub(crate) paint: TextStyler,
    /// Searched text to highlight.
    pub(crate) highlight: Option<Regex>,
    /// The attributes that the steps of the query set. They come first, so that they are not cut.
    pub(crate) set_names: Vec<String>,
    /// Width of the terminal, to which attributes are cut. `None` prints everything.
    pub(crate) columns: Option<usize>,
}

impl RecordFormatter {
    /// The whole record. The service takes `service_columns`; a mark of `mark_columns` comes
    /// before.
    pub(crate) fn record(
        &self,
        record: &Record,
        zone: &TimeZone,
        service_columns: usize,
        mark_columns: usize,
    ) -> String {
        let time = short_clock(record.timestamp, zone);
        let service = visible(&record.service);
        let padding = " ".repeat(service_columns.saturating_sub(width(&service)));
        let service = format!("{}{padding}", paint_service(&record.service, &service, self.paint));
        let taken = mark_columns
            + width(&time)
            + 1
            + service_columns.max(width(&visible(&record.service)))
            + 1;
        let mut lines = self.lines(record, &format!("{service} "), taken, true);
        lines[0] = format!("{} {}", self.paint.on(DIM, &time), lines[0]);
        lines.join(&format!("\n{RECORD_INDENTATION}"))
    }

    /// Level, `service`, text and attributes. `taken` are the columns of the service and of what
    /// stands before the level. Further lines of the text follow without indentation.
    pub(crate) fn lines(
        &self,
        record: &Record,
        service: &str,
        taken: usize,
        with_ids: bool,
    ) -> Vec<String> {
        let mut text = text(record);
        if !with_ids && self.columns.is_some() {
            text = without_known_ids(text, record);
        }
        let mut texts = text.lines().map(|line| visible_with_tabs(line.trim_end_matches('\r')));
        let first = texts.next().unwrap_or_default();
        let level = level(record, self.paint);
        let indentation =
            if with_ids { RECORD_INDENTATION.len() } else { taken.min(INDENTATION_MAX) };
        let before = taken + LEVEL_COLUMNS + 1;
        let first = self.wrapped(&first, before, indentation);
        let mut lines: Vec<String> = first.iter().map(|line| self.highlighted(line)).collect();
        lines[0].insert_str(0, &format!("{level} {service}"));
        let details = details(record, with_ids, &self.set_names);
        let last = lines.len() - 1;
        let used = if last == 0 { before } else { indentation } + width(&first[last]) + 2;
        let left = self.columns.map_or(usize::MAX, |columns| columns.saturating_sub(used));
        if !details.is_empty() && (left >= ATTRIBUTE_COLUMNS_MIN || width(&details) <= left) {
            lines[last].push_str("  ");
            lines[last].push_str(&self.paint.on(DIM, &fit(&details, left, false)));
        } else if !details.is_empty() {
            let columns = self.columns.unwrap_or_default().saturating_sub(indentation);
            lines.push(self.paint.on(DIM, &fit(&details, columns, false)));
        }
        let shown = self.columns.map_or(usize::MAX, |_| TEXT_LINES_MAX - (lines.len() - last));
        for line in texts.by_ref().take(shown) {
            let parts = self.wrapped(&line, indentation, indentation);
            lines.extend(parts.iter().map(|part| self.highlighted(part)));
        }
        let hidden = texts.count();
        if hidden > 0 {
            lines.push(self.paint.on(DIM, &format!("… {hidden} more lines (--full shows them)")));
        }
        lines
    }

    /// A line that begins after `before` columns, broken at words where a terminal would break it.
    fn wrapped(&self, line: &str, before: usize, indentation: usize) -> Vec<String> {
        match self.columns.filter(|columns| before + width(line) > *columns) {
            Some(columns) => {
                let left = |taken| columns.saturating_sub(taken);
                wrapped_after(line, left(before), left(indentation))
            }
            None => vec![line.to_owned()],
        }
    }

    /// A text in the style of attributes.
    pub(crate) fn dimmed(&self, text: &str) -> String {
        self.paint.on(DIM, text)
    }

    /// The text with the searched words in colour.
    pub(crate) fn highlighted(&self, text: &str) -> String {
        let Some(searched) = &self.highlight else { return text.to_owned() };
        let found = |found: &regex::Captures<'_>| self.paint.on(HIGHLIGHT, &found[0]);
        searched.replace_all(text, found).into_owned()
    }
}

/// The width to which a service is padded, after `service` was printed.
pub(crate) fn wider(columns: usize, service: &str) -> usize {
    let own = width(&visible(service));
    if own > SERVICE_COLUMNS_MAX { columns } else { columns.max(own) }
}

/// `2026-11-20 14:03:11.204 +01:00`.
pub(crate) fn clock(time: Timestamp, zone: &TimeZone) -> String {
    time.to_zoned(zone.clone()).strftime("%Y-%m-%d %H:%M:%S%.3f %:z").to_string()
}

/// `2026-11-20 14:03:11.204+01`, as ISO 8601 shortens the offset; `Z` for UTC.
fn short_clock(time: Timestamp, zone: &TimeZone) -> String {
    let text = time.to_zoned(zone.clone()).strftime("%Y-%m-%d %H:%M:%S%.3f%:z").to_string();
    match text.strip_suffix("+00:00") {
        Some(utc) => format!("{utc}Z"),
        None => text.strip_suffix(":00").unwrap_or(&text).to_owned(),
    }
}

const LEVEL_COLUMNS: usize = 5;

fn level(record: &Record, paint: TextStyler) -> String {
    let word = if record.is_span() { "SPAN".to_owned() } else { level_name(record) };
    paint.on(level_style(record), &format!("{word:<LEVEL_COLUMNS$}"))
}

/// The level as a word. Some libraries write a number (pino: 50) or a letter (klog: E).
fn level_name(record: &Record) -> String {
    let severity = record.severity.as_deref().unwrap_or_default();
    let is_word = severity.chars().filter(|c| c.is_alphabetic()).count() > 1;
    let number = record.severity_number.filter(|number| (1..=24).contains(number));
    match number {
        Some(number) if !is_word => Severity(number).level().to_uppercase(),
        _ if severity.eq_ignore_ascii_case("warning") => "WARN".to_owned(),
        _ if severity.is_empty() => "-".to_owned(),
        _ => visible(severity).to_uppercase(),
    }
}

/// Errors red and bold, warnings yellow, debug and trace dim.
pub(crate) fn level_style(record: &Record) -> Style {
    if record.is_error() {
        return HIT;
    }
    match record.severity_number {
        Some(13..=16) => AnsiColor::Yellow.on_default(),
        Some(1..=8) => DIM,
        _ => Style::new(),
    }
}

/// A service's name in its colour, which is the same in every run.
pub(crate) fn paint_service(service: &str, shown: &str, paint: TextStyler) -> String {
    const COLORS: [AnsiColor; 12] = [
        AnsiColor::Cyan,
        AnsiColor::Green,
        AnsiColor::Blue,
        AnsiColor::Magenta,
        AnsiColor::Yellow,
        AnsiColor::BrightBlue,
        AnsiColor::BrightCyan,
        AnsiColor::BrightGreen,
        AnsiColor::BrightMagenta,
        AnsiColor::BrightYellow,
        AnsiColor::BrightBlack,
        AnsiColor::White,
    ];
    // FNV-1a, 32 bits: stable over releases, unlike the standard library's hash.
    let hash = service
        .bytes()
        .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    paint.on(COLORS[hash as usize % COLORS.len()].on_default(), shown)
}

/// The message of a log, or name, duration and status of a span.
fn text(record: &Record) -> String {
    let text = record.message();
    if !record.is_span() {
        return text.trim_end_matches(['\n', '\r']).to_owned();
    }
    let mut words = vec![text.replace(['\n', '\r'], " ")];
    words.extend(record.duration_ns.map(human_duration));
    words.extend(record.status.iter().filter(|status| *status != "unset").cloned());
    words.extend(record.status_message.clone());
    words.join(" ")
}

/// Removes a bracket that has only ids, among them the record's own, as OpenStack writes it. The
/// journey around the record names them already.
fn without_known_ids(text: String, record: &Record) -> String {
    let group = text.find('[').and_then(|start| {
        let end = start + text[start..].find(']')?;
        Some((start, end))
    });
    let Some((start, end)) = group else { return text };
    let words = || text[start + 1..end].split_whitespace();
    let is_own = |word: &str| record.request_ids.iter().any(|id| id.eq_ignore_ascii_case(word));
    let is_filler = |word: &str| matches!(word, "-" | "None" | "default");
    if !words().any(is_own)
        || !words().all(|word| is_filler(word) || needle_query::is_certain_id(word))
    {
        return text;
    }
    format!("{}{}", &text[..start], text[end + 1..].trim_start_matches(' '))
}

/// A line made safe for a terminal. Tabs are blanks, because stack traces are indented with them.
fn visible_with_tabs(line: &str) -> String {
    visible(&line.replace('\t', "    ")).into_owned()
}

/// Request ids, then attributes, then the trace id: what comes last is cut first.
fn details(record: &Record, with_ids: bool, set_names: &[String]) -> String {
    let is_id = |value: &Value| match value {
        Value::String(text) => {
            record.request_ids.contains(text) || record.trace_id.as_ref() == Some(text)
        }
        // A header is an array of its values.
        Value::Array(values) => {
            values.len() == 1
                && values[0]
                    .as_str()
                    .is_some_and(|text| record.request_ids.iter().any(|id| id == text))
        }
        _ => false,
    };
    // The server has copied these from the text of this record, or of the one that it continues.
    let is_repeated = |key: &str| match key {
        STACK_TRACE_KEY | "error.type" => record.attributes.contains_key(CONTINUES_KEY),
        _ => matches!(key, MESSAGE_KEY | CONTINUES_KEY),
    };
    let (set, stored): (Vec<_>, Vec<_>) =
        record.attributes.iter().partition(|(key, _)| set_names.contains(key));
    let set = set.into_iter().map(|(key, value)| (key.as_str(), plain(value)));
    let attributes = stored
        .into_iter()
        // The original line says the same as the text, and the path is the same in every line.
        .filter(|(key, _)| !matches!(key.as_str(), "log.record.original" | "log.file.path"))
        .filter(|(key, _)| !is_repeated(key))
        .filter(|(_, value)| !is_id(value))
        .map(|(key, value)| (key.as_str(), plain(value)));
    // An id in the text is not repeated.
    let text = record.message();
    let is_new = |id: &&String| with_ids && !text.contains(id.as_str());
    let requests = record.request_ids.iter().filter(is_new).map(|id| ("request_id", id.clone()));
    let trace = record.trace_id.iter().filter(is_new).map(|id| ("trace_id", id.clone()));
    let pairs: Vec<String> = set
        .chain(requests)
        .chain(attributes)
        .chain(trace)
        .map(|(key, value)| format!("{}={}", visible(key), quoted(&value)))
        .collect();
    pairs.join(" ")
}

/// A value that stays one word.
fn quoted(value: &str) -> String {
    let value = visible(value);
    if value.is_empty() || value.contains([' ', '"']) {
        format!("{value:?}").replace("\\\\", "\\")
    } else {
        value.into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(severity: &str, number: u8, body: &str) -> Record {
        Record {
            kind: "log".to_owned(),
            timestamp: "2018-06-27T06:43:27.264Z".parse().unwrap(),
            service: "nova".to_owned(),
            severity: Some(severity.to_owned()),
            severity_number: Some(number),
            body: Some(body.into()),
            ..Record::default()
        }
    }

    #[test]
    fn a_row_has_the_message_and_the_ids_that_it_lacks() {
        let mut record = record("info", 9, r#"{"msg":"not paid","request_id":"req-1"}"#);
        record.short_body = Some("not paid".to_owned());
        record.request_ids = vec!["req-1".to_owned()];
        let row = RecordFormatter::default().record(&record, &TimeZone::UTC, 4, 0);
        assert!(row.ends_with("INFO  nova not paid  request_id=req-1"), "{row}");
    }

    #[test]
    fn a_level_is_a_word() {
        for (severity, number, name) in [
            ("50", 17, "ERROR"),
            ("E", 17, "ERROR"),
            ("Warning", 13, "WARN"),
            ("notice", 10, "NOTICE"),
        ] {
            assert_eq!(level_name(&record(severity, number, "")), name);
        }
    }

    #[test]
    fn attributes_are_cut_to_the_terminal_and_ids_stay() {
        let mut record = record("info", 9, "accepted");
        record.request_ids = vec!["req-1".to_owned()];
        record.attributes.insert("long".to_owned(), "x".repeat(500).into());
        let formatter = RecordFormatter { columns: Some(80), ..RecordFormatter::default() };
        let line = formatter.record(&record, &TimeZone::UTC, 6, 0);
        assert_eq!(width(&line), 80, "{line}");
        assert!(line.starts_with(
            "2018-06-27 06:43:27.264Z INFO  nova   accepted  request_id=req-1 long=x"
        ));
        let whole = RecordFormatter::default().record(&record, &TimeZone::UTC, 6, 0);
        assert!(whole.ends_with(&"x".repeat(500)), "{whole}");
    }

    #[test]
    fn ids_of_a_journey_are_not_repeated_on_its_lines() {
        let id = "req-f24ff1eb-6ac9-419d-969b-3fd58408194d";
        let mut record = record("info", 9, "");
        record.request_ids = vec![id.to_owned()];
        for (text, shown) in [
            (format!("[{id} 98feb766856c43a0b32269b7ab553f62 - -] accepted"), "accepted"),
            (format!("api [{id}] accepted"), "api accepted"),
            ("[worker 7] accepted".to_owned(), "[worker 7] accepted"),
        ] {
            assert_eq!(without_known_ids(text, &record), shown);
        }
    }

    #[test]
    fn searched_words_are_highlighted() {
        let formatter = RecordFormatter {
            paint: TextStyler::colored(),
            highlight: Some(Regex::new("(?i)declined").unwrap()),
            ..RecordFormatter::default()
        };
        let line = &formatter.lines(&record("info", 9, "card DECLINED today"), "", 0, false)[0];
        assert!(
            line.ends_with(&format!("card {HIGHLIGHT}DECLINED{HIGHLIGHT:#} today")),
            "{line:?}"
        );
    }
}
