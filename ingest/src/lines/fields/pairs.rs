//! `key=value` pairs: whole lines of logfmt, and those that end a text (klog, slog, tracing).

use std::borrow::Cow;

use needle_storage::model::unescape;

use super::Field;

/// The fields of a line that is nothing but pairs.
pub(crate) fn line(text: &str) -> Option<Vec<Field<'_>>> {
    let (begin, fields) = trailing(text)?;
    (begin == 0 && fields.len() > 1).then_some(fields)
}

/// The fields of a line of labelled values with tabs between (ltsv.org); a dash is no value.
pub(crate) fn labelled(text: &str) -> Option<Vec<Field<'_>>> {
    if !text.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return None;
    }
    memchr::memchr(b'\t', text.as_bytes())?;
    let field = |cell: &str| {
        let (key, _) = cell.split_once(':')?;
        key.bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-'))
            .then_some(key.len())
    };
    let mut fields = Vec::new();
    let mut cells = 0;
    for cell in text.split('\t') {
        let (key, value) = cell.split_at(field(cell)?);
        cells += 1;
        if value != ":-" {
            fields.push(Field::typed(key, Cow::Borrowed(&value[1..])));
        }
    }
    (cells > 2).then_some(fields)
}

/// Where the pairs begin that a text ends with, and their fields.
pub(crate) fn trailing(text: &str) -> Option<(usize, Vec<Field<'_>>)> {
    /// The search for the end of each value that has none reads the rest of the text.
    const UNCLOSED_MAX: usize = 32;
    memchr::memchr(b'=', text.as_bytes())?;
    let mut fields: Vec<Field<'_>> = Vec::new();
    let (mut begin, mut at, mut unclosed) = (text.len(), 0, 0);
    while at < text.len() {
        at += text[at..].bytes().take_while(is_separator).count();
        if at == text.len() {
            break;
        }
        match pair(&text[at..]) {
            Some((field, length)) => {
                if fields.is_empty() {
                    begin = at;
                }
                fields.push(field);
                at += length;
            }
            None => {
                fields.clear();
                let word = text.as_bytes()[at..].split(is_separator).next().unwrap_or_default();
                let opens = |pair: &[u8]| matches!(pair, [b'=', b'{' | b'[' | b'"' | b'\'']);
                unclosed += usize::from(word.windows(2).any(opens));
                if unclosed > UNCLOSED_MAX {
                    return None;
                }
                at += word.len();
            }
        }
    }
    (!fields.is_empty()).then_some((begin, fields))
}

fn is_separator(byte: &u8) -> bool {
    matches!(byte, b' ' | b'\t' | b',' | b';')
}

/// The pair that a text begins with, and its length.
fn pair(text: &str) -> Option<(Field<'_>, usize)> {
    let key_end = text
        .find(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | '.' | '-' | '/' | '@' | ':')))?;
    let key = &text[..key_end];
    let value = text[key_end..].strip_prefix('=')?;
    if !key.starts_with(|c: char| c.is_alphabetic() || matches!(c, '_' | '@'))
        || value.starts_with('=')
    {
        return None;
    }
    let (value, length) = value_of(value)?;
    Some((Field::typed(key, value), key_end + 1 + length))
}

fn value_of(text: &str) -> Option<(Cow<'_, str>, usize)> {
    let close = match text.as_bytes().first() {
        Some(quote @ (b'"' | b'\'')) => char::from(*quote),
        Some(b'{') => return bracketed(text, '{', '}'),
        Some(b'[') => return bracketed(text, '[', ']'),
        _ => {
            let length = memchr::memchr3(b' ', b'\t', b';', text.as_bytes()).unwrap_or(text.len());
            return Some((Cow::Borrowed(text[..length].trim_end_matches(',')), length));
        }
    };
    let mut escaped = false;
    let end = text[1..].find(|c: char| {
        let is_end = c == close && !escaped;
        escaped = c == '\\' && !escaped;
        is_end
    });
    let inner = &text[1..=end?];
    let value =
        if inner.contains('\\') { Cow::Owned(unescaped(inner)) } else { Cow::Borrowed(inner) };
    Some((value, inner.len() + 2))
}

/// `{a b}`, `[a b]`: a value of its own with its brackets.
fn bracketed(text: &str, open: char, close: char) -> Option<(Cow<'_, str>, usize)> {
    let mut depth = 0;
    for (at, c) in text.char_indices() {
        depth += i32::from(c == open) - i32::from(c == close);
        if depth == 0 {
            return Some((Cow::Borrowed(&text[..=at]), at + 1));
        }
    }
    None
}

/// Decodes a quoted value. Some loggers escape nothing, so `\b` and `\f` stay: `"C:\bin"`.
fn unescaped(text: &str) -> String {
    unescape(text).replace('\u{8}', "\\b").replace('\u{c}', "\\f")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(fields: &[Field<'_>]) -> String {
        fields
            .iter()
            .map(|field| format!("{}:{}", field.key, field.value.to_text()))
            .collect::<Vec<_>>()
            .join("|")
    }

    #[test]
    fn the_escapes_of_a_value_are_decoded() {
        assert_eq!(unescaped(r"K\u00f6ln\n\x1b C:\bin\users"), "Köln\n\u{1b} C:\\bin\\users");
    }

    #[test]
    fn a_line_of_pairs_is_read_whole() {
        let cases = [
            (
                "level=info msg=\"cart \\\"7\\\"\" user=42 took=12ms",
                "level:info|msg:cart \"7\"|user:42|took:12ms",
            ),
            ("ts=1 err='no way' list=[a b], more={c d}", "ts:1|err:no way|list:[a b]|more:{c d}"),
            ("at=info path=\"/a?b=c\" empty= next=1", "at:info|path:/a?b=c|empty:|next:1"),
        ];
        for (text, fields) in cases {
            assert_eq!(line(text).map(|fields| shown(&fields)).as_deref(), Some(fields), "{text}");
        }
        assert_eq!(
            labelled("time:01:12\tlevel:info\tuser:-").map(|fields| shown(&fields)).as_deref(),
            Some("time:01:12|level:info")
        );
        assert!(labelled("note: one\ttwo\tthree").is_none());
        for text in ["a = b", "no pairs", "GET /x?a=b&c=d", "one=1", "hello a=1 b=2", "x=\"open"] {
            assert!(line(text).is_none(), "{text}");
        }
    }

    #[test]
    fn pairs_that_end_a_text_are_found() {
        let (begin, fields) = trailing("cart a=1 is gone user=42 why=\"no stock\"").unwrap();
        assert_eq!((begin, shown(&fields).as_str()), (17, "user:42|why:no stock"));
        assert!(trailing("a=1 is gone").is_none());
    }
}
