//! Reads single values of JSON (RFC 8259), for lines whose other text is known already.

use std::borrow::Cow;

/// A value that is no array and no object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JsonScalar<'t> {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number as it is written.
    Number(&'t str),
    /// A string without its quotes and escapes.
    Text(Cow<'t, str>),
}

impl<'t> JsonScalar<'t> {
    /// Returns the value that a text begins with, and the text behind it. None for an array, an
    /// object, a string with a lone surrogate, and invalid JSON.
    #[inline]
    pub fn first(json: &'t str) -> Option<(JsonScalar<'t>, &'t str)> {
        let bytes = json.as_bytes();
        let word = |word: &str, value| Some((value, json.strip_prefix(word)?));
        match bytes.first()? {
            b'"' => match 1 + plain_length(&bytes[1..])? {
                end if bytes[end] == b'"' => {
                    Some((JsonScalar::Text(json[1..end].into()), &json[end + 1..]))
                }
                _ => escaped_text(json),
            },
            b'-' | b'0'..=b'9' => {
                let (number, rest) = json.split_at(number_length(bytes)?);
                Some((JsonScalar::Number(number), rest))
            }
            b't' => word("true", JsonScalar::Bool(true)),
            b'f' => word("false", JsonScalar::Bool(false)),
            _ => word("null", JsonScalar::Null),
        }
    }
}

/// Returns the place of the first quote, backslash or control character. It tests eight bytes at
/// once ("Bit Twiddling Hacks" by Sean Anderson, "Determine if a word has a byte less than n").
#[inline]
fn plain_length(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::MAX / 255;
    let below = |word: u64, limit: u8| word.wrapping_sub(ONES * u64::from(limit)) & !word;
    let equal = |word: u64, byte: u8| below(word ^ (ONES * u64::from(byte)), 1);

    let (words, rest) = bytes.as_chunks::<8>();
    for (number, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let found = (below(word, b' ') | equal(word, b'"') | equal(word, b'\\')) & (ONES << 7);
        if found != 0 {
            return Some(8 * number + found.trailing_zeros() as usize / 8);
        }
    }
    let in_rest = rest.iter().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\'))?;
    Some(8 * words.len() + in_rest)
}

fn escaped_text(json: &str) -> Option<(JsonScalar<'_>, &str)> {
    let mut texts = serde_json::Deserializer::from_str(json).into_iter::<String>();
    let text = texts.next()?.ok()?;
    Some((JsonScalar::Text(text.into()), &json[texts.byte_offset()..]))
}

/// Returns the length of the number that some bytes begin with (RFC 8259, section 6).
#[inline]
fn number_length(bytes: &[u8]) -> Option<usize> {
    let behind_digits = |start: usize| {
        let digits = bytes[start..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        (digits > 0).then_some(start + digits)
    };
    let start = usize::from(bytes[0] == b'-');
    let mut end = if bytes.get(start) == Some(&b'0') { start + 1 } else { behind_digits(start)? };
    if bytes.get(end) == Some(&b'.') {
        end = behind_digits(end + 1)?;
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let has_sign = matches!(bytes.get(end + 1), Some(b'+' | b'-'));
        end = behind_digits(end + 1 + usize::from(has_sign))?;
    }
    Some(end)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;

    proptest! {
        #[test]
        fn a_value_is_read_as_serde_json_reads_it(
            json in r#""[ab é!#\]\\"\tnu]{0,20}"|[-0-9.eE+]{1,4}|true|false|null|nul"#,
        ) {
            let whole = JsonScalar::first(&json).filter(|(_, rest)| rest.trim().is_empty());
            let read = whole.map(|(scalar, _)| match scalar {
                JsonScalar::Null => Value::Null,
                JsonScalar::Bool(truth) => truth.into(),
                JsonScalar::Number(digits) => serde_json::from_str(digits).unwrap(),
                JsonScalar::Text(text) => text.into(),
            });
            prop_assert_eq!(read, serde_json::from_str(&json).ok());
        }
    }
}
