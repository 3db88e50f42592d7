//! Cuts the ids that a logger writes before each message, and the time and level before them.
//!
//! The body of an OTLP log is stored as it was sent, so it may still have all of these.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::Regex;

/// A time, a date, a level, or a logger with its line.
static FIRST_WORD: LazyLock<Regex> = LazyLock::new(|| {
    let levels = "TRACE|DEBUG|INFO|WARN|WARNING|ERROR|FATAL|SEVERE|CRITICAL";
    Regex::new(&format!(r"^\[?(?:\d\d:\d\d:\d\d|\d{{4}}-\d\d-\d\d|(?:{levels})\b|\S+\.\S+#\d+$)"))
        .expect("a constant expression")
});

/// Of a head before its ids.
const WORDS_MAX: usize = 8;

/// The line within a record of Docker's `json-file` driver, or else the message.
pub fn unwrapped(message: &str) -> Cow<'_, str> {
    let line = message.strip_prefix("{\"log\":").and_then(|rest| {
        serde_json::Deserializer::from_str(rest).into_iter::<String>().next()?.ok()
    });
    line.map_or(Cow::Borrowed(message), Cow::Owned)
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
    let end = if text.starts_with('[') {
        text.find(']')? + 1
    } else {
        let first = text.find(' ')?;
        if text[..first].ends_with(':') { first + 1 + text[first + 1..].find(' ')? } else { first }
    };
    Some(text[end..].trim_start()).filter(|rest| !rest.is_empty() && has_id(&text[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;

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
        ] {
            assert_eq!(without_head(message, |part| part.contains("req-7")), expected);
        }
    }
}
