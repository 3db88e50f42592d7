//! Infers the message of a log that was stored without its place.
//!
//! A query does that for each such row, so it knows only the usual forms: JSON, logfmt, and a head
//! that begins with a time.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::value::RawValue;

use super::keys::{MESSAGE_KEYS, WRAPPERS};
use crate::colours::without_text_colours;
use crate::escapes::unescape;
use crate::templates::LEVELS;

type Object<'t> = BTreeMap<String, &'t RawValue>;

/// A time and a level with the names around them, or a date with its time.
static HEAD: LazyLock<Regex> = LazyLock::new(|| {
    let date = r"(?:\d{4}[-/]\d\d[-/]\d\d[T ]|[A-Z][a-z]{2} +\d+ )";
    let clock = r"\d\d:\d\d:\d\d(?:[.,]\d+)?(?: ?(?:Z|UTC|[+-]\d\d:?\d\d))?\]?";
    let level = format!(r"(?:(?:\w+\.)?(?:{LEVELS})\]?|\[(?i:{LEVELS}) *\])");
    let brackets = r"\[[ -\\^-~]{0,80}\]:?";
    let logger = r"[A-Za-z_][\w/-]*(?:\.[\w$-]+)+(?:[#:]\d+)?:?";
    let before = format!(r"(?:(?:\d+|{brackets}|- [\w.]+|[-|])[ \t]+)*");
    let after = format!(r"(?:(?:\d+ ---|{brackets}|{logger})[ \t]+)*(?:(?:\w+ +)?[-:|] +)?");
    let spaced = format!(r":?[ \t]+{before}{level}:?[ \t]+{after}");
    let packed = format!(r"[:|]{level}[:|](?:{logger}[:|])?");
    let stream = r":?[ \t]+(?:std(?:out|err) F )?";
    let klog = r"[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ [!-~]+\] ";
    let head = format!(r"\[?{date}?{clock}(?:{spaced}|{packed})|\[?{date}{clock}{stream}|{klog}");
    Regex::new(&format!("(?-u:^(?:{head}))")).expect("a constant expression")
});

/// The pairs of logfmt up to the value of the message. Without a time or a level, they are a
/// message.
static PAIRS: LazyLock<Regex> = LazyLock::new(|| {
    let value = r#"=(?:"(?:[^"\\]|\\.)*"|[^ "]*) "#;
    let own = "(?:t|ts|time|timestamp|level|lvl)";
    let pairs = format!("^(?:[a-z_.]+{value})*{own}{value}(?:[a-z_.]+{value})*(?:msg|message)=");
    Regex::new(&pairs).expect("a constant expression")
});

/// Returns the message within a body, or else the body.
pub fn infer(body: &str) -> Cow<'_, str> {
    match without_text_colours(body) {
        Cow::Borrowed(line) => of_line(line),
        Cow::Owned(line) => Cow::Owned(of_line(&line).into_owned()),
    }
}

fn of_line(line: &str) -> Cow<'_, str> {
    let text = HEAD.find(line).map_or(line, |head| line[head.end()..].trim_end());
    let found = if text.trim_start().starts_with('{') { of_json(text) } else { of_pairs(text) };
    found.map_or(Cow::Borrowed(text), Cow::Owned)
}

/// Returns the message of an object, with the lines that were joined to it.
fn of_json(text: &str) -> Option<String> {
    let mut objects = serde_json::Deserializer::from_str(text).into_iter::<Object<'_>>();
    let mut lines = Vec::new();
    let mut end = 0;
    while let Some(Ok(object)) = objects.next() {
        lines.push(message_in(&object)?.trim_end().to_owned());
        end = objects.byte_offset();
    }
    let is_in_sentence = text[end..].lines().next().is_some_and(|rest| !rest.trim().is_empty());
    if lines.is_empty() || is_in_sentence {
        return None;
    }

    // Docker puts an object around each line of the application.
    let message = lines.join("\n") + text[end..].trim_end();
    let is_line = text.starts_with("{\"log\":");
    Some(if is_line { infer(&message) } else { without_text_colours(&message) }.into_owned())
}

fn message_in(object: &Object<'_>) -> Option<String> {
    let wrapped = |wrapper: &&str| {
        let inner = serde_json::from_str(member(object, wrapper)?).ok()?;
        MESSAGE_KEYS.iter().find_map(|key| text_at(&inner, key))
    };
    let own = MESSAGE_KEYS.iter().find_map(|key| text_at(object, key));
    own.or_else(|| WRAPPERS.iter().find_map(wrapped))
}

/// Returns the text under a key, which may be a path with dots.
fn text_at(object: &Object<'_>, key: &str) -> Option<String> {
    if let Some(json) = member(object, key) {
        return Some(unescape(json.strip_prefix('"')?.strip_suffix('"')?));
    }
    let (outer, inner) = key.split_once('.')?;
    text_at(&serde_json::from_str(member(object, outer)?).ok()?, inner)
}

fn member<'t>(object: &Object<'t>, key: &str) -> Option<&'t str> {
    let (_, value) = object.iter().find(|(own, _)| own.eq_ignore_ascii_case(key))?;
    Some(value.get())
}

fn of_pairs(line: &str) -> Option<String> {
    let (first, further) = line.split_at(line.find('\n').unwrap_or(line.len()));
    let value = &first[PAIRS.find(first)?.end()..];
    let message = match value.starts_with('"') {
        true => serde_json::Deserializer::from_str(value).into_iter().next()?.ok()?,
        false => value.split(' ').next()?.to_owned(),
    };
    Some(message + further.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_lines_give_their_message() {
        for line in [
            r#"{"level":"info","trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","msg":"not paid"}"#,
            r#"{"error":"no card","Message":"not p\u0061id"}"#,
            r#"{"fields":{"message":"not paid"}}"#,
            r#"{"err":{"message":"not paid"}}"#,
            r#"{"log":"{\"msg\":\"not paid\"}\n","stream":"stdout"}"#,
            r#"{"log":"16:53:05.402 INFO  a.Pay#69 not paid\n","stream":"stdout"}"#,
            r#"time="2026-12-01 10:00:00" level=info msg="not paid" user=7"#,
            "2026-12-01 10:00:00.123 [main] ERROR com.shop.Pay - not paid",
            "2026-12-01T10:00:00.123Z  INFO 7 --- [shop] [   exec-1] c.s.Pay    : not paid",
            "2026-12-01 10:00:00,123 - shop.pay - WARNING - not paid",
            "2026/12/01 10:00:00 \u{1b}[31mnot paid\u{1b}[0m",
            "2026-12-01 10:00:00,123:WARNING:not paid",
            "2026-12-01 10:00:00.1234|INFO|Shop.Cart|not paid",
            "[2026-12-01 10:00:00] local.ERROR: not paid",
            r#"2026-12-01T10:00:00.123Z stdout F {"msg":"not paid"}"#,
            "E1201 10:00:00.123456       1 pay.go:7] not paid",
        ] {
            assert_eq!(infer(line), "not paid", "{line}");
        }
        assert_eq!(infer("{\"msg\":\"no\"}\n\tat a.b(C.java:1)"), "no\n\tat a.b(C.java:1)");
    }

    #[test]
    fn any_other_body_is_its_message() {
        for body in [
            "",
            "14:30:00 is the new time",
            "ERROR: full",
            "{user} paid",
            r#"{"a":"b"}"#,
            "user=bob msg=hello",
            r#"{"message":"Not Found"} was returned"#,
        ] {
            assert_eq!(infer(body), body);
        }
    }
}
