//! Reads the header of a syslog message, which is an [envelope](super).

use std::borrow::Cow;

use needle_storage::model::Value;

use super::{Clock, Envelope, Sign, stamp, word};
use crate::lines::fields::entry::Level;
use crate::lines::fields::{Field, FieldValue};
use crate::severity::{Scale, severity_of_word};
use crate::timestamps::TimestampParser;

/// `<13>` and what follows it.
fn priority(line: &str) -> Option<(i64, usize)> {
    // Over TCP the length of the line may stand before it (RFC 6587).
    let counted = line.bytes().take_while(u8::is_ascii_digit).count();
    let start = if counted > 0 { counted + 1 } else { 0 };
    let rest =
        if counted > 0 { line[counted..].strip_prefix(" <") } else { line.strip_prefix('<') };
    let rest = rest?;
    let digits = rest.bytes().take(3).take_while(u8::is_ascii_digit).count();
    rest[digits..].strip_prefix('>').filter(|text| !text.trim().is_empty())?;
    Some((rest[..digits].parse().ok().filter(|number| *number < 192)?, start + digits + 2))
}

/// The level in a priority, which also has the facility (RFC 5424, section 6.2.1).
fn level_of(priority: i64) -> Option<Level<'static>> {
    Scale::Syslog.severity(priority % 8).map(Level::of)
}

/// Only the priority of a syslog message, before a text that may begin with a time of its own.
pub(crate) fn bare_priority(line: &str) -> Option<Envelope<'_>> {
    let (number, inner) = priority(line)?;
    let level = level_of(number);
    Some(Envelope { level, inner, ..Envelope::default() })
}

/// Takes the program from a message that has no time: `<14>shop[901]: text`.
pub(crate) fn add_program<'t>(header: &mut Envelope<'t>, message: &'t str) {
    let Some((tag, process, end)) = tag_of(&message[header.inner..]) else {
        return add_cisco(header, message);
    };
    // `Payment: declined` and `error: no card` are sentences.
    let is_name = tag.starts_with(|c: char| c.is_ascii_lowercase()) || process.is_some();
    if is_name && severity_of_word(tag).is_none() && message[..header.inner + end].ends_with(": ") {
        header.fields.extend(process.map(|it| Field::typed("process.pid", Cow::Borrowed(it))));
        (header.service, header.inner) = (Some(Cow::Borrowed(tag)), header.inner + end);
    }
}

/// Cisco IOS writes `123: router1: *Dec 18 01:12:03: %SYS-5-RESTART: text`: a counter, the host if
/// it is told so, and a mark before the time of a clock that is not in sync ("System Message
/// Logging" in its configuration guide).
fn add_cisco<'t>(header: &mut Envelope<'t>, message: &'t str) {
    let is_counter = |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
    let Some((counter, mut rest)) = message[header.inner..].split_once(": ") else { return };
    if !is_counter(counter) || !rest.starts_with('%') && !rest.contains(": %") {
        return;
    }
    header.fields.push(Field::typed("syslog.sequence", Cow::Borrowed(counter)));
    let is_word = |text: &str| !text.is_empty() && !text.contains([' ', '%']);
    while let Some((word, behind)) = rest.split_once(": ").filter(|(word, _)| is_word(word)) {
        // A second counter, or the uptime of a device without a clock: `00:00:46`, `1w2d`.
        let is_number = word.starts_with(|c: char| c.is_ascii_digit())
            && word.chars().all(|c| c.is_ascii_digit() || ":ywdh".contains(c));
        if !is_number && word.contains(':') {
            break;
        }
        header.fields.extend((!is_number).then(|| Field::text("host.name", word)));
        rest = behind;
    }
    header.inner = message.len() - rest.trim_start_matches(['*', '.']).len();
}

pub(crate) fn rfc_5424<'t>(line: &'t str, _: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let priority = priority(line);
    let mut at = priority.map_or(0, |(_, end)| end);
    let has_version = line[at..].starts_with("1 ");
    at += if has_version { 2 } else { 0 };
    if !has_version && !line.as_bytes().first()?.is_ascii_digit()
        || line.as_bytes().get(at + 10) != Some(&b'T') && !line[at..].starts_with("- ")
    {
        return None;
    }
    let (stamp, length) = if has_version { word(&line[at..])? } else { stamp(&line[at..])? };
    let header = at;
    at += length;
    let mut words = [""; 4];
    for slot in &mut words {
        let (text, length) = word(&line[at..])?;
        *slot = text;
        at += length;
    }
    let [host, name, process, message_id] = words;
    // Without version and priority only the brackets of structured data tell this form.
    let data = &line[at..];
    let is_structured = data.starts_with('[') && data[..data.find(' ')?].contains('@')
        || data.starts_with("- ")
            && message_id == "-"
            && process.bytes().all(|byte| byte.is_ascii_digit());
    if !(has_version && (data.starts_with('-') || data.starts_with('[')) || is_structured) {
        return None;
    }
    let data_end = end_of_data(data);
    let time = (stamp != "-").then(|| &line[header..]);
    let mut fields = Vec::new();
    let pairs = [("host.name", host), ("process.pid", process), ("syslog.msg_id", message_id)];
    fields.extend(
        pairs
            .into_iter()
            .filter(|(_, value)| *value != "-")
            .map(|(key, value)| Field::typed(key, Cow::Borrowed(value))),
    );
    structured_data(&data[..data_end], &mut fields);
    let level = priority.and_then(|(number, _)| level_of(number));
    let level = level.or_else(|| {
        let written = fields
            .iter()
            .find(|field| field.key.ends_with("level") || field.key.ends_with("severity"))?;
        Some(Level::of(severity_of_word(written.value.as_str()?)?))
    });
    let message = data[data_end..].strip_prefix(' ').unwrap_or(&data[data_end..]);
    // rsyslog's `%msg%` keeps the blank that follows the tag of RFC 3164. More are an indentation.
    let message = message.trim_start_matches('\u{feff}');
    let bare = message.trim_start_matches(' ');
    let is_indented = message.len() - bare.len() > 1;
    let inner = line.len() - if is_indented { message.len() } else { bare.len() };
    let service = Some(name).filter(|name| *name != "-").map(Cow::Borrowed);
    Some(Envelope {
        source: &line[header + length..header + length + host.len() + name.len() + 1],
        stream: process,
        time,
        level,
        service,
        fields,
        of_records: true,
        inner,
        ..Envelope::default()
    })
}

/// Where structured data ends: a `]` within quotes does not end it.
fn end_of_data(data: &str) -> usize {
    if !data.starts_with('[') {
        return 1;
    }
    let (mut in_text, mut escaped) = (false, false);
    for (at, byte) in data.bytes().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => in_text = !in_text,
            b']' if !in_text && data.as_bytes().get(at + 1) != Some(&b'[') => return at + 1,
            _ => {}
        }
    }
    data.len()
}

/// `[id key="value" ...]`. A repeated key gives a list.
fn structured_data<'t>(mut data: &'t str, fields: &mut Vec<Field<'t>>) {
    let mut pairs = Vec::new();
    while let Some((before, behind)) = data.split_once('=') {
        let value;
        (value, data) = parameter(behind);
        pairs.push((before.rsplit(' ').next().unwrap_or(before), value));
    }
    pairs.sort_by_key(|(key, _)| *key);
    fields.extend(pairs.chunk_by_mut(|one, other| one.0 == other.0).map(|same| match same {
        [(key, only)] => Field::typed(*key, std::mem::take(only)),
        _ => {
            let list = same.iter().map(|(_, value)| Value::String(value.to_string()));
            Field::new(same[0].0, FieldValue::Other(Value::Array(list.collect())))
        }
    }));
}

/// The value that a text begins with, and the rest. A backslash escapes only `"`, `\` and `]` (RFC
/// 5424, section 6.3.3). Some senders write no quotes.
fn parameter(text: &str) -> (Cow<'_, str>, &str) {
    let Some(mut rest) = text.strip_prefix('"') else {
        let (value, rest) = text.split_at(text.find([' ', ']']).unwrap_or(text.len()));
        return (Cow::Borrowed(value), rest);
    };
    let mut value = Cow::Borrowed("");
    while let Some(at) = rest.find(['"', '\\']) {
        value += &rest[..at];
        let length = match rest.as_bytes()[at..] {
            [b'"', ..] => return (value, &rest[at + 1..]),
            [_, b'"' | b'\\' | b']', ..] => 2,
            _ => 1,
        };
        value += &rest[at + length - 1..at + length];
        rest = &rest[at + length..];
    }
    (value + rest, "")
}

pub(crate) fn rfc_3164<'t>(line: &'t str, times: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let priority = priority(line);
    let start = priority.map_or(0, |(_, end)| end);
    let after = &line[start..];
    let level = priority.and_then(|(number, _)| level_of(number));
    let Some(end) = times.end_of_time(after) else {
        // systemd takes a priority before any text.
        let inner = start + after.len() - after.trim_start().len();
        return level.map(|level| Envelope { level: Some(level), inner, ..Envelope::default() });
    };
    let rest = after[end..].strip_prefix(' ')?;
    let clock = if after.as_bytes().get(10) == Some(&b'T') { Clock::Exact } else { Clock::Local };
    // journalctl writes the month in the language of its user: `Dec`, `déc.`, `12月`.
    let month = after.trim_start().trim_start_matches(|c: char| c.is_ascii_digit());
    let is_old_form = matches!(after.as_bytes(), [b'A'..=b'Z' | b'a'..=b'z', b'a'..=b'z', ..])
        || month.bytes().take(2).any(|byte| !byte.is_ascii());
    let at = line.len() - rest.len();
    let (host, tag_at) = word(rest)?;
    let (host, tag_at) = if host.ends_with(':') { ("", 0) } else { (host, tag_at) };
    let Some((tag, process, tag_end)) = tag_of(&rest[tag_at..]) else {
        // Without the name of a program, the priority alone shows that this is syslog.
        return level.map(|level| Envelope {
            source: host,
            time: Some(after),
            clock,
            level: Some(level),
            fields: vec![Field::text("host.name", host)],
            of_records: true,
            // Cisco's ASA writes `host : text`.
            inner: at + tag_at + if rest[tag_at..].starts_with(": ") { 2 } else { 0 },
            ..Envelope::default()
        });
    };
    if severity_of_word(host).is_some()
        || severity_of_word(tag).is_some()
        || host.contains(['[', '(', '|', '"', '{'])
    {
        return None;
    }
    let is_old_form = is_old_form && !after[..end].contains(',');
    let sign = match priority {
        Some(_) => Sign::Certain,
        None => syslog_sign(is_old_form, clock == Clock::Exact, host, tag, process.is_some())?,
    };
    let mut fields = Vec::new();
    fields.extend(
        Some(host).filter(|host| !host.is_empty()).map(|host| Field::text("host.name", host)),
    );
    fields.extend(process.map(|process| Field::typed("process.pid", Cow::Borrowed(process))));
    let inner = at + tag_at + tag_end;
    let service = Some(Cow::Borrowed(tag.rsplit('/').next().unwrap_or(tag)));
    Some(Envelope {
        source: &line[at..at + tag_at + tag.len()],
        stream: process.unwrap_or_default(),
        sign,
        host,
        time: Some(after),
        clock,
        level,
        service,
        fields,
        of_records: true,
        inner,
        ..Envelope::default()
    })
}

/// "Connection failed: ..." is a sentence, `web1 shop[12]: ...` is not.
fn syslog_sign(
    is_old_form: bool,
    is_exact: bool,
    host: &str,
    tag: &str,
    has_process: bool,
) -> Option<Sign> {
    let is_system =
        matches!(tag, "kernel" | "systemd" | "sudo" | "CRON" | "cron" | "dhclient" | "su");
    let is_program = has_process || is_system;
    let is_plain = host.chars().all(char::is_alphabetic);
    let is_word = is_plain && host.starts_with(char::is_uppercase);
    let is_verb = |word: &str| is_plain && (word.ends_with("ed") || word.ends_with("ing"));
    Some(match (is_old_form, host.is_empty()) {
        (true, false) if is_program => Sign::Certain,
        (true, false) if !is_word && !is_verb(tag) && !is_verb(host) => Sign::Likely,
        (true, true) if is_program => Sign::Likely,
        (false, false) if is_program && (is_system || is_exact || !is_plain) && !is_verb(host) => {
            Sign::Likely
        }
        (false, true) => return None,
        _ => Sign::Possible,
    })
}

/// `shop[901]: `: the program, its process, and where the text begins.
pub(crate) fn tag_of(text: &str) -> Option<(&str, Option<&str>, usize)> {
    let end = text.find(|c: char| c.is_whitespace() || matches!(c, '[' | ':' | '('))?;
    let tag = &text[..end];
    // `CEF:0|` and `LEEF:2.0|` begin the events of security products.
    let is_event = matches!(tag, "CEF" | "LEEF");
    if is_event || !tag.contains(|c: char| c.is_alphabetic()) || tag.contains(['"', '{', '=']) {
        return None;
    }
    let (process, rest) = match text[end..].strip_prefix('[').and_then(|rest| rest.split_once(']'))
    {
        Some((process, rest)) if process.len() <= 16 => (Some(process), rest),
        _ => (None, &text[end..]),
    };
    // macOS puts more in brackets before the colon.
    let rest = rest
        .strip_prefix(" (")
        .and_then(|rest| rest.split_once(')'))
        .map_or(rest, |(_, rest)| rest);
    // ... or the level, which belongs to the text.
    if let Some(level) = rest.strip_prefix(' ').filter(|level| level.starts_with('<')) {
        return level.split_once(">: ").map(|_| (tag, process, text.len() - level.len()));
    }
    let message = rest.strip_prefix(':')?;
    // More blanks are those of the message: stack traces are indented.
    Some((tag, process, text.len() - message.strip_prefix(' ').unwrap_or(message).len()))
}
