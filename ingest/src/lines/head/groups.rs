//! What stands in brackets beside the level of a line: loggers, processes, pairs.

use std::borrow::Cow;

use crate::lines::fields::Field;
use crate::lines::fields::entry::Level;
use crate::severity::Scale;

/// What names a process or a place in a program is not longer.
const PLACE_BYTES_MAX: usize = 100;

/// `[io.quarkus]`, `[homeassistant.core]`: names with dots, which texts rarely begin with.
pub(crate) fn is_logger(group: &str) -> bool {
    group.contains('.')
        && group.split('.').all(|part| {
            part.starts_with(|c: char| c.is_ascii_alphabetic())
                && part
                    .bytes()
                    .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'$'))
        })
}

/// `[trace_id=4bf9 span_id=00f0 resource.service.name=shop]`, as OpenTelemetry's Python package
/// writes it.
pub(crate) fn pairs(group: &str) -> Option<impl Iterator<Item = (&str, &str)>> {
    let pairs = || group.split([' ', ',']).filter(|part| !part.is_empty());
    let is_pair = |part: &str| part.find('=').is_some_and(|at| at > 0);
    (group.contains('=') && pairs().all(is_pair))
        .then(|| pairs().filter_map(|part| part.split_once('=')))
}

/// A process between the level and the message, and where the message begins: `(77): `,
/// `( 1234): `, `(shop/77 on web1): ` of pino-pretty, `shop/77 on web1: ` of bunyan.
pub(crate) fn process(text: &str) -> Option<(Vec<Field<'_>>, usize)> {
    if !text.starts_with('(') && !text.split(' ').next()?.contains('/') {
        return None;
    }
    let end = text[..text.floor_char_boundary(PLACE_BYTES_MAX)].find(": ")?;
    let (name, is_enclosed) = match text[..end].strip_prefix('(') {
        Some(inner) => (inner.strip_suffix(')')?, true),
        None => (&text[..end], false),
    };
    let (process, host) = name.split_once(" on ").unwrap_or((name, ""));
    let (program, number) = process.rsplit_once('/').unwrap_or(("", process));
    let number = number.trim();
    let is_process = !number.is_empty()
        && number.bytes().all(|byte| byte.is_ascii_digit())
        && !program.contains(' ')
        && !host.contains(' ')
        && (is_enclosed || !program.is_empty() && !host.is_empty());
    if !is_process {
        return None;
    }
    let mut fields = vec![Field::typed("process.pid", Cow::Borrowed(number))];
    let names = [("service.name", program), ("host.name", host)];
    fields.extend(
        names
            .into_iter()
            .filter(|(_, name)| !name.is_empty())
            .map(|(key, name)| Field::text(key, name)),
    );
    Some((fields, end + 2))
}

/// `AH00169`, `ORA-00600`
pub(crate) fn is_message_code(word: &str) -> bool {
    let number = word.trim_start_matches(|c: char| c.is_ascii_uppercase()).trim_start_matches('-');
    (3..word.len()).contains(&number.len()) && number.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether the text behind a word shows that the word is the first item of a list:
/// `Fatal: 0, skipped: 3`, or for a letter `(E) exit, (R) retry`.
pub(crate) fn begins_list(after: &str, is_letter: bool) -> bool {
    if is_letter {
        let is_choice = |it: &[u8]| matches!(it, [b' ', b'(' | b'[', b'A'..=b'Z', b')' | b']']);
        return after.starts_with([')', ']']) && after.as_bytes().windows(4).any(is_choice);
    }
    let Some(count) = after.strip_prefix(": ") else { return false };
    let rest = count.trim_start_matches(|c: char| c.is_ascii_digit());
    let next = rest.strip_prefix(", ").and_then(|rest| rest.split_once(": "));
    rest.len() < count.len()
        && next.is_some_and(|(name, count)| {
            name.chars().all(char::is_alphabetic) && count.starts_with(|c: char| c.is_ascii_digit())
        })
}

/// ` NETWORK  [listener] ...`: a component of MongoDB and its thread.
pub(crate) fn is_component(text: &str) -> bool {
    let Some(rest) = text.strip_prefix(' ') else { return false };
    let length = rest.bytes().take_while(|byte| byte.is_ascii_uppercase() || *byte == b'-').count();
    length > 0 && rest[length..].starts_with(' ') && rest[length..].trim_start().starts_with('[')
}

/// Where the message begins behind `1 --- [thread] o.a.c.c.C.[.[.[/].[dispatcherServlet]    : `:
/// the names of Tomcat's loggers have brackets themselves.
pub(crate) fn end_of_spring(text: &str) -> Option<usize> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    text[digits..].trim_start().strip_prefix("--- [")?;
    text.find(" : ").map(|end| end + 3)
}

/// `gpu_init.cc(12)] ` of Chromium: the file, its line, and where the message begins.
pub(crate) fn chromium_place(text: &str) -> Option<(&str, &str, usize)> {
    let word = text[..text.floor_char_boundary(PLACE_BYTES_MAX)].split(' ').next()?;
    let end = word.strip_suffix(")]")?.len();
    let (file, line) = text[..end].rsplit_once('(')?;
    let is_line = !line.is_empty() && line.bytes().all(|byte| byte.is_ascii_digit());
    (is_line && file.contains('.')).then_some((file, line, end + 3))
}

/// The length of `[77:88:` before the time in the lines of Chromium.
pub(crate) fn chromium_processes(text: &str) -> usize {
    let Some(rest) = text.strip_prefix('[') else { return 0 };
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let first = digits(rest);
    let Some(second) = rest[first..].strip_prefix(':').map(digits) else { return 0 };
    let length = first + second + 2;
    let is_time = rest.get(length..).is_some_and(|time| time.as_bytes().get(4) == Some(&b'/'));
    if first > 0 && second > 0 && is_time { length + 1 } else { 0 }
}

/// The text behind the signs that close a head. A sign that stands apart closes it only if the head
/// has opened it, or if it separates columns: `> 5 items` and `:)` are messages.
pub(crate) fn behind_closing<'t>(head: &str, text: &'t str) -> &'t str {
    let is_open = |open: char, close: char| head.rfind(open) > head.rfind(close);
    let mut rest = text.strip_prefix('"').unwrap_or(text);
    loop {
        let apart = rest.trim_start_matches([' ', '\t']);
        let closes = match apart.as_bytes() {
            [b']' | b')' | b'>' | b':' | b'|' | b',', ..] if apart.len() == rest.len() => true,
            [b']', ..] => is_open('[', ']'),
            [b')', ..] => is_open('(', ')'),
            [b'>', ..] => is_open('<', '>'),
            [b':' | b',', b' ' | b'\t', ..] | [b':'] | [b'|', ..] => true,
            _ => false,
        };
        if !closes {
            return apart;
        }
        rest = &apart[1..];
    }
}

/// The number in `%LINK-3-UPDOWN:`
pub(crate) fn cisco_level(text: &str) -> Option<Level<'static>> {
    let code = text.trim_start_matches([' ', ':']).strip_prefix('%')?.split(':').next()?;
    let mut parts = code.split('-').rev();
    let number = parts.nth(1)?.parse().ok().filter(|number| (0..8).contains(number))?;
    Scale::Syslog.severity(number).map(Level::of)
}

/// `cart.go:12`
pub(crate) fn place_of(name: &str) -> Option<(&str, &str)> {
    let (file, line) = name.rsplit_once(':')?;
    let has_ending = file
        .rsplit_once('.')
        .is_some_and(|(stem, ending)| !stem.is_empty() && (1..=5).contains(&ending.len()));
    (has_ending && !line.is_empty() && line.bytes().all(|byte| byte.is_ascii_digit()))
        .then_some((file, line))
}

/// Whether a group holds nothing but ids, which the text patterns find: `[trace-span]`,
/// `[orders,trace,span]`.
pub(crate) fn is_ids(group: &str) -> bool {
    let is_id = |part: &str| {
        part.len() >= 16
            && part
                .strip_prefix("req-")
                .unwrap_or(part)
                .bytes()
                .all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
    };
    group.split([',', ' ']).any(is_id)
        || group.bytes().all(|byte| matches!(byte, b',' | b'-' | b' '))
}

/// Whether what follows speaks about errors or levels: "error rate: 0", "debug mode: off", "info
/// page loaded".
pub(crate) fn is_about(following: &str) -> bool {
    const NOUNS: &str = "id ids endpoint endpoints context header headers data rate count counts \
        mode level levels budget page code codes handler handling reporting log logs logging \
        threshold messages output is was";
    let word = following.split([' ', ':', '=', ',']).next().unwrap_or_default();
    NOUNS.split(' ').any(|noun| noun == word)
}

pub(crate) fn has_capital_within(name: &str) -> bool {
    name.bytes().any(|byte| byte.is_ascii_lowercase())
        && name.bytes().skip(1).any(|byte| byte.is_ascii_uppercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_before_the_message_is_told_from_the_message() {
        let shown = |text: &str| {
            process(text).map(|(fields, end)| {
                let fields: Vec<String> =
                    fields.iter().map(|field| field.value.to_text().into_owned()).collect();
                format!("{}|{}", fields.join(" "), &text[end..])
            })
        };
        for (text, expected) in [
            ("(77): loaded", "77|loaded"),
            ("( 1234): a: b", "1234|a: b"),
            ("(shop/77 on web1): loaded", "77 shop web1|loaded"),
            ("shop/77 on web1: loaded", "77 shop web1|loaded"),
        ] {
            assert_eq!(shown(text).as_deref(), Some(expected));
        }
        for text in ["(main): x", "code 51: x", "51: x", "pay/51: x", "(code 51): x"] {
            assert_eq!(shown(text), None, "{text}");
        }
    }
}
