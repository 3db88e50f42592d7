//! Shortens a message for a row of a list, which shows the time, the level and the ids elsewhere.
//!
//! An SDK may send a formatted line as its message, and an application may begin it with an id.

use std::sync::LazyLock;

use regex::Regex;

use crate::CommonFields;

const LEVELS: &str = "TRACE|DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|FATAL|SEVERE|CRIT|CRITICAL";

/// A time, a date, a level, or a logger with its line.
static FIRST_WORD: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(&format!(r"^\[?(?:\d\d:\d\d:\d\d|\d{{4}}-\d\d-\d\d|(?:{LEVELS})\b|\S+\.\S+#\d+$)"))
        .expect("a constant expression")
});

/// A head without ids: times and levels, a process between them, and a logger after them.
static PLAIN_HEAD: LazyLock<Regex> = LazyLock::new(|| {
    let date = r"(?:\d{4}[-/]\d\d[-/]\d\d[T ]|[A-Z][a-z]{2} +\d+ )?";
    let time = format!(r"\[?{date}\d\d:\d\d:\d\d(?:[!-@\[\]Z|]|UTC)*");
    // `Error reading` begins a sentence.
    let level = format!(r"(?:{LEVELS}|(?i:{LEVELS}):|\[(?i:{LEVELS})\]:?)");
    let name = r"[A-Za-z_][\w-]*(?:\.[\w$-]+)+";
    let packed = format!(r"{time}(?:{LEVELS})[:|\]] *(?:{name}(?:#\d+)?[:|])?");
    let with_process = format!(r"{time}[ \t]+\[?\d+\]?[ \t]+{level}[ \t]+");

    // A file or a host also has dots. A logger has a mark, is a class, or follows a process.
    let class = r"(?:[a-z]\w*\.)+[A-Z][\w$]*";
    let logger = format!(r"(?:{name}(?:#\d+:?|:|[ \t]+[-:|])|{class})[ \t]+");
    let spaced = format!(r"(?:(?:{time}|{level})[ \t]+)+(?:{logger})?");
    let forms = format!(r"{packed}|{with_process}(?:{logger}|{name}[ \t]+)?|{spaced}");
    Regex::new(&format!("(?-u:^(?:{forms}))")).expect("a constant expression")
});

/// Of a head before its ids.
const WORDS_MAX: usize = 8;

/// The message of a record without the head that repeats its fields.
pub fn short_message(record: &CommonFields, message: &str) -> String {
    let ids = [record.trace_id.map(|id| id.to_string()), record.span_id.map(|id| id.to_string())];
    let has_id =
        |part: &str| ids.iter().flatten().chain(&record.request_ids).any(|id| part.contains(id));
    let text = without_head(message.trim_end(), has_id);
    let head = PLAIN_HEAD.find(text).filter(|head| !is_other_time(head.as_str(), record));
    head.map_or(text, |head| &text[head.end()..]).to_owned()
}

/// Whether a head is only a time of day that the message speaks about: `14:30:00 is the new time`.
fn is_other_time(head: &str, record: &CommonFields) -> bool {
    let is_clock = head.trim_end().len() == "14:30:00".len();
    let mut parts = head.split(':').skip(1).map_while(|part| part.get(..2)?.parse::<u64>().ok());
    let Some((minute, second)) = parts.next().zip(parts.next()) else { return false };

    // Time zones differ by quarters of an hour.
    is_clock && (minute * 60 + second) % 900 != record.time.0 / 1_000_000_000 % 900
}

/// A message without the ids at its start: `[req-7 ann] text`, `10:00:00 INFO TraceID: 7 text`.
/// `has_id` gets what stands in brackets, or a word with its label.
pub fn without_head(message: &str, has_id: impl Fn(&str) -> bool) -> &str {
    let mut text = message.trim_start();
    let mut rest = text;
    for number in 0..WORDS_MAX {
        let Some((word, after)) = rest.split_once([' ', '\t']) else { break };
        let is_name = number > 0 && !word.chars().all(char::is_alphabetic);
        if after_ids(rest, &has_id).is_some() {
            text = rest;
            break;
        } else if !is_name && !FIRST_WORD.is_match(word) {
            break;
        }
        rest = after.trim_start();
    }
    while let Some(rest) = after_ids(text, &has_id) {
        text = rest;
    }
    text
}

/// The text behind the ids with which it begins, if there is any.
fn after_ids(text: &str, has_id: impl Fn(&str) -> bool) -> Option<&str> {
    if text.starts_with('{') || text.starts_with("[{") {
        return None;
    }
    let end = if text.starts_with('[') {
        text.find(']')? + 1
    } else {
        let end_of_word = |start: usize| Some(start + text[start..].find([' ', '\t'])?);
        let first = end_of_word(0)?;
        if text[..first].ends_with(':') { end_of_word(first + 1)? } else { first }
    };
    Some(text[end..].trim_start()).filter(|rest| !rest.is_empty() && has_id(&text[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_message_lacks_what_the_fields_of_its_record_say() {
        let record = CommonFields {
            request_ids: vec!["req-1f3a".to_owned()],
            span_id: crate::SpanId::from_hex("00f067aa0ba902b7"),
            ..Default::default()
        };
        for (message, expected) in [
            ("2020-05-06 12:00:00.123 25746 INFO nova.wsgi [req-1f3a 113d - -] GET /v2", "GET /v2"),
            ("2020-05-06 12:00:00.123 25746 INFO nova.wsgi started", "started"),
            (r#"{"id":"req-1f3a","state":"not paid"}"#, r#"{"id":"req-1f3a","state":"not paid"}"#),
            ("14:31:00 is the new time", "14:31:00 is the new time"),
            ("2020-05-06 12:00:00,123:WARNING:not paid", "not paid"),
            ("2020-05-06 12:00:00.1234|INFO|Shop.Cart|not paid", "not paid"),
            ("[warn] disk full", "disk full"),
            ("WARN config.yaml not found", "config.yaml not found"),
            ("2020-05-06 12:00:00 WARN db.shop.example is down", "db.shop.example is down"),
            ("WARN shop.cart: not paid", "not paid"),
            ("WARN shop.cart - not paid", "not paid"),
            ("WARN com.shop.Cart not paid", "not paid"),
            ("May  6 12:00:00 12 items reserved", "12 items reserved"),
            ("[req-1f3a - -] 12 items reserved", "12 items reserved"),
            ("SpanID: 00f067aa0ba902b7 [get] found", "[get] found"),
            ("16:51:24 INFO u.Users#48 SpanID: 00f067aa0ba902b7 found", "found"),
            ("user_id=7 signed in", "user_id=7 signed in"),
            ("Error reading the file", "Error reading the file"),
            ("charge [a] booked", "charge [a] booked"),
            ("[req-other] booked", "[req-other] booked"),
            ("2020-05-06 12:00:00 ", "2020-05-06 12:00:00"),
        ] {
            assert_eq!(short_message(&record, message), expected);
        }
    }

    #[test]
    fn only_a_head_with_ids_is_cut() {
        for (message, expected) in [
            ("[req-7 ann - -] [disk 1] full", "[disk 1] full"),
            ("RequestID: req-7 id=req-7 paid", "paid"),
            ("error: no card for req-7", "error: no card for req-7"),
            ("16:53:05.402 ERROR a.Pay#69 TraceID: req-7 declined", "declined"),
            ("a.Pay#69 TraceID: req-7 declined", "declined"),
            ("2026-12-18 01:12:03 77 WARNING nova.api [req-7 -] slow", "slow"),
            ("ERROR order req-7 failed", "ERROR order req-7 failed"),
            ("[req-7]", "[req-7]"),
            ("[INFO]\t2026-12-18T01:12:03Z\treq-7\tLoaded 7 carts", "Loaded 7 carts"),
        ] {
            assert_eq!(without_head(message, |part| part.contains("req-7")), expected);
        }
    }
}
