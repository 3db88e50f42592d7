//! Decodes what hides a word in a line: the escapes of JSON and logfmt, and colour codes.

use std::borrow::Cow;

use crate::colours::without_colours;

/// Whether some text may have an escape or a colour code.
#[inline]
pub(crate) fn may_have_codes(text: &[u8]) -> bool {
    memchr::memchr2(b'\\', 0x1b, text).is_some()
}

/// Returns a line without escapes and colour codes, if that may give it other words.
pub(crate) fn decoded(line: &str) -> Option<String> {
    if !may_have_codes(line.as_bytes()) {
        return None;
    }

    // Only quoted values have escapes. `C:\new` has none.
    let (unquoted, rest) = line.split_at(line.find('"').unwrap_or(line.len()));
    let hides_word = |at: usize| match &rest.as_bytes()[at + 1..] {
        [_, b'"', ..] | [] => false,
        [letter, ..] => b"bfnrtux".contains(letter),
    };
    let unescaped = match memchr::memchr_iter(b'\\', rest.as_bytes()).any(hides_word) {
        true => Cow::Borrowed(unquoted) + Cow::Owned(unescape(rest)),
        false => Cow::Borrowed(line),
    };
    let plain = without_colours(&unescaped);
    (plain.len() != line.len()).then(|| plain.into_owned())
}

/// Decodes the escapes of JSON (RFC 8259, section 7), and the `\x1b` and `\'` of Go and Python. An
/// invalid escape stays as it is.
pub fn unescape(mut text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    while let Some((before, escape)) = text.split_once('\\') {
        let (character, bytes) = first_escape(escape).unwrap_or(('\\', 0));
        plain.push_str(before);
        plain.push(character);
        text = &escape[bytes..];
    }
    plain + text
}

/// Returns the character that the text behind a backslash stands for, and the length of its escape.
fn first_escape(text: &str) -> Option<(char, usize)> {
    let hex = |start: usize, end: usize| u16::from_str_radix(text.get(start..end)?, 16).ok();
    Some(match text.bytes().next()? {
        b'b' => ('\u{8}', 1),
        b'f' => ('\u{c}', 1),
        b'n' => ('\n', 1),
        b'r' => ('\r', 1),
        b't' => ('\t', 1),
        byte @ (b'"' | b'\'' | b'/' | b'\\') => (char::from(byte), 1),
        b'x' => (char::from_u32(hex(1, 3)?.into()).filter(char::is_ascii)?, 3),
        b'u' => {
            let second = hex(7, 11).filter(|_| text.get(5..7) == Some("\\u"));
            let units = std::iter::once(hex(1, 5)?).chain(second);
            let character = char::decode_utf16(units).next()?.ok()?;
            (character, 6 * character.len_utf16() - 1)
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_decoded_only_if_a_code_may_hide_a_word() {
        for (line, expected) in [
            (r#"{"e":"Traceback\nKeyError"}"#, Some("{\"e\":\"Traceback\nKeyError\"}")),
            (r#"to="Z\u00fcrich \ud83d\ude00 \ud83d""#, Some(r#"to="Zürich 😀 \ud83d""#)),
            (r#""\u001b[31mred\x1b[0m""#, Some(r#""red""#)),
            ("\u{1b}[31mred", Some("red")),
            (r#""C:\\new""#, Some(r#""C:\new""#)),
            (r"C:\new", None),
            (r#"{"log":"a \"b\"\n"}"#, None),
        ] {
            assert_eq!(decoded(line).as_deref(), expected, "{line}");
        }
    }
}
