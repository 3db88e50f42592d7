//! Stores and reads the *message* of a log: what people read, without the head or the fields that
//! a logger writes around it.
//!
//! Most bodies are their message. The body of an OTLP log stays as it was sent, and may be a whole
//! line. So ingest stores the *place* of each message, which takes a few bytes:
//!
//! | place | the message is |
//! |---|---|
//! | empty | the body |
//! | `24,` | the body from byte 24 on |
//! | `8,11` | the 11 bytes from byte 8 on |
//! | `\8,11`, `\24,` | the same, with the escapes of JSON decoded |
//! | `=not paid` | this text |
//! | `?` and one of these | the same, as a *late* place |
//!
//! An event may have no body or an empty one, such as an exception of OpenTelemetry's SDKs. Its
//! *event message* is its `exception.message`, or else its name. That is its message and its line.
//!
//! A late place is never stored. A reader finds it for a log that was indexed without a place, so
//! searches see the texts of that log only as written. The message of a log without any place is
//! its body.

use std::borrow::Cow;

use crate::conventions::EXCEPTION_MESSAGE;
use crate::escapes::unescape;

/// The place of a message that is the body.
pub const WHOLE_BODY: &str = "";

/// The first character of a late place.
pub const LATE_MARK: char = '?';

/// Returns the message within a body, or else the body. Ingest has such a parser.
pub type MessageParser = fn(&str) -> Cow<'_, str>;

/// Returns the place of a message, or else its text.
pub fn place_of(body: &str, message: &str) -> String {
    place_within(body, message).unwrap_or_else(|| format!("={message}"))
}

/// Returns the place of a message that is a part of the body.
pub fn place_within(body: &str, message: &str) -> Option<String> {
    if body == message {
        return Some(WHOLE_BODY.to_owned());
    }
    range_of(body, message).or_else(|| {
        let quoted = serde_json::Value::from(message).to_string();
        Some(format!("\\{}", range_of(body, &quoted[1..quoted.len() - 1])?))
    })
}

fn range_of(body: &str, part: &str) -> Option<String> {
    // Without the length, most lines of a logger have the same place.
    if let Some(head) = body.strip_suffix(part) {
        return Some([itoa::Buffer::new().format(head.len()), ","].concat());
    }
    let start = memchr::memmem::find(body.as_bytes(), part.as_bytes())?;
    Some([itoa::Buffer::new().format(start), ",", itoa::Buffer::new().format(part.len())].concat())
}

/// Returns the message of a log.
#[inline]
pub(crate) fn of<'t>(body: &'t str, place: Option<&'t str>) -> Cow<'t, str> {
    let place = place.map(|place| place.strip_prefix(LATE_MARK).unwrap_or(place));
    place.and_then(|place| inner(body, place)).unwrap_or(Cow::Borrowed(body))
}

/// The key of the attribute that an event message prefers to the name of the event.
pub(crate) const EVENT_MESSAGE_KEY: &str = EXCEPTION_MESSAGE.standard[0];

/// Returns the event message of a log without a body. `attribute` reads the text under a key.
pub(crate) fn without_body<'t>(
    attribute: impl FnOnce(&str) -> Option<&'t str>,
    event_name: Option<&'t str>,
) -> Option<&'t str> {
    let texts = [attribute(EVENT_MESSAGE_KEY), event_name];
    texts.into_iter().flatten().find(|text| !text.is_empty())
}

/// Returns the message at a place, unless it is the body or the place is late.
#[inline]
pub(crate) fn inner<'t>(body: &'t str, place: &'t str) -> Option<Cow<'t, str>> {
    match place.chars().next()? {
        LATE_MARK => None,
        '=' => Some(Cow::Borrowed(&place[1..])),
        '\\' => split(body, &place[1..]).map(|[_, escaped, _]| Cow::Owned(unescape(escaped))),
        _ => split(body, place).map(|[_, message, _]| Cow::Borrowed(message)),
    }
}

/// Returns the message at a place, unless the body has the same words in the same order.
pub(crate) fn with_other_words<'t>(body: &'t str, place: &'t str) -> Option<Cow<'t, str>> {
    let is_boundary = |byte: u8| byte.is_ascii() && !byte.is_ascii_alphanumeric();
    let has_whole_words = split(body, place).is_some_and(|[before, _, after]| {
        before.bytes().next_back().is_none_or(is_boundary)
            && after.bytes().next().is_none_or(is_boundary)
    });
    if has_whole_words { None } else { inner(body, place) }
}

/// Splits a body into the texts before, within and after a range.
fn split<'t>(body: &'t str, range: &str) -> Option<[&'t str; 3]> {
    let comma = range.bytes().position(|byte| !byte.is_ascii_digit())?;
    let (before, rest) = body.split_at_checked(range[..comma].parse().ok()?)?;
    let length = match range.get(comma + 1..)? {
        "" => rest.len(),
        digits => digits.parse().ok()?,
    };
    let (within, after) = rest.split_at_checked(length)?;
    Some([before, within, after])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_part_of_the_body_is_not_stored_again() {
        for (body, message, place) in [
            ("paid", "paid", ""),
            ("INFO paid", "paid", "5,"),
            (r#"{"msg":"not paid"}"#, "not paid", "8,8"),
            (r#"{"msg":"not\npaid"}"#, "not\npaid", r"\8,9"),
            (r#"{"msg":"Z\u00fcrich"}"#, "Zürich", "=Zürich"),
        ] {
            assert_eq!(place_of(body, message), place);
        }
    }

    proptest! {
        #[test]
        fn each_message_comes_back(
            message in "[anu0ü😀=,\" \\\\\n\u{1b}]{0,8}",
            other in "[an1ü=,\"\\\\]{0,4}",
        ) {
            let json = serde_json::json!({"msg": message, "other": other}).to_string();
            for body in [json, format!("{other}{message}"), other.clone()] {
                let place = place_of(&body, &message);
                prop_assert_eq!(&*of(&body, Some(&place)), &message);
            }
        }
    }
}
