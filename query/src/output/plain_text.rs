//! Writes records and values as single lines, for alerts and assistants.

use std::fmt::Write as _;

use jiff::Timestamp;
use needle_api::prompt_text;
use needle_storage::model::conventions::EXCEPTION_MESSAGE;
use needle_storage::model::labels::LabelSource;
use needle_storage::model::{Record, Span, UnixNanos, Value};

use super::human_duration::human_duration;
use super::table::{Cell, TableColumnSummary};

/// RFC 3339 in UTC, with milliseconds.
pub fn time_text(time: UnixNanos) -> String {
    let time = Timestamp::from_nanosecond(time.0.into()).expect("u64 nanoseconds end in 2554");
    format!("{time:.3}")
}

/// A text on one line. Line ends, control characters and the characters that change the direction
/// of text are escaped. After `bytes_max`, the text is cut and ends with `…`.
pub fn one_line(text: &str, bytes_max: usize) -> String {
    let mut line = String::new();
    for character in text.chars() {
        let before = line.len();
        let is_layout = matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        match character.is_control() || is_layout {
            true => line.extend(character.escape_default()),
            false => line.push(character),
        }
        if line.len() > bytes_max {
            line.truncate(before);
            return line + "…";
        }
    }
    line
}

/// What a record says: the level and message of a log, or the name, duration and failure of a span.
pub fn record_message(record: &Record) -> String {
    match record {
        Record::Log(log) => {
            let body = prompt_text(log).or_else(|| log.message().map(String::from));
            let level = log.severity.level().to_uppercase();
            format!("{level} {}", body.unwrap_or_default()).trim_start().to_owned()
        }
        Record::Span(span) => span_message(span),
    }
}

fn span_message(span: &Span) -> String {
    let label = LabelSource::of_span(span).label().unwrap_or_default();
    let mut message = format!("span {label} {}", human_duration(span.duration_ns));
    if span.has_failed() {
        message += " failed";
    }
    let thrown = span.events.iter().find_map(|event| EXCEPTION_MESSAGE.value_in(&event.attributes));
    let stated = span.status_message.clone().filter(|stated| !stated.is_empty());
    if let Some(reason) = stated.or_else(|| thrown.map(Value::text)) {
        let _ = write!(message, ": {reason}");
    }
    message
}

/// The time, the service and the message of a record, in about `bytes_max` bytes.
pub fn record_line(record: &Record, bytes_max: usize) -> String {
    let (time, service) = (time_text(record.common().time), &record.common().service);
    one_line(&format!("{time} {service} {}", record_message(record)), bytes_max)
}

/// An id that opens the journey of a record.
pub fn journey_id(record: &Record) -> Option<String> {
    let common = record.common();
    common.trace_id.map(|id| id.to_string()).or_else(|| common.request_ids.first().cloned())
}

/// The value of a cell for people. It is empty for null.
pub fn cell_text(cell: &Cell<'_>, column: &TableColumnSummary) -> String {
    match cell {
        Cell::Null => String::new(),
        Cell::Bool(value) => value.to_string(),
        Cell::Int(value) if column.kind == "duration" => human_duration(*value),
        Cell::Double(value) if column.kind == "duration" => human_duration(*value as i64),
        Cell::Int(value) => value.to_string(),
        Cell::UInt(value) => value.to_string(),
        Cell::Double(value) if value.abs() < 0.001 || value.abs() > 1e15 => value.to_string(),
        Cell::Double(value) => ((value * 1e6).round() / 1e6).to_string(),
        Cell::Text(text) => text.to_string(),
        Cell::Json(json) => serde_json::from_str(json).unwrap_or_else(|_| (*json).to_owned()),
        Cell::Time(time) => time_text(UnixNanos::from_column(*time)),
        Cell::List(cells) => {
            Vec::from_iter(cells.iter().map(|cell| cell_text(cell, column))).join(", ")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_no_control_characters_and_shows_its_cut() {
        assert_eq!(one_line("a\nb\u{1b}[2J\u{202e}é", 99), "a\\nb\\u{1b}[2J\\u{202e}é");
        assert_eq!(one_line("ééé", 5), "éé…");
        assert_eq!(one_line("ééé", 6), "ééé");
    }
}
