//! Reads the JSON around records. A list is read element by element, so that memory does not grow
//! with it.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

use needle_storage::model::UnixNanos;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer as _};
use serde_json::value::RawValue;

use crate::decode::DecodeError;
use crate::timestamps::of_number;

/// A string, borrowed unless it has escapes.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Text<'t>(#[serde(borrow)] pub(super) Cow<'t, str>);

/// A body without a byte order mark. Invalid UTF-8 is replaced.
pub(super) fn text_of(body: &[u8]) -> Cow<'_, str> {
    let body = body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body);
    std::str::from_utf8(body).map_or_else(|_| String::from_utf8_lossy(body), Cow::Borrowed)
}

pub(super) fn parse<'t, T: Deserialize<'t>>(json: &'t str) -> Result<T, DecodeError> {
    serde_json::from_str(json).map_err(invalid)
}

pub(super) fn invalid(error: serde_json::Error) -> DecodeError {
    DecodeError::Json(error.to_string())
}

/// A string of JSON. serde_json refuses half of a surrogate pair, which JavaScript and Java write
/// when they cut a text. Such a half is replaced.
pub(super) fn string(raw: &RawValue) -> Option<Cow<'_, str>> {
    struct Lossy;
    impl Visitor<'_> for Lossy {
        type Value = String;

        fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
            out.write_str("a string")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<String, E> {
            Ok(String::from_utf8_lossy(bytes).into_owned())
        }
    }
    let inner = raw.get().strip_prefix('"')?.strip_suffix('"')?;
    if !inner.contains('\\') {
        return Some(Cow::Borrowed(inner));
    }
    serde_json::Deserializer::from_str(raw.get()).deserialize_bytes(Lossy).ok().map(Cow::Owned)
}

/// A time since the epoch, as a number or a string.
pub(super) fn time(raw: &RawValue) -> Option<UnixNanos> {
    let text = raw.get().trim_matches('"');
    match text.parse() {
        Ok(nanos) if text.len() == 19 => Some(UnixNanos(nanos)),
        _ => of_number(text),
    }
}

/// The same as [`each`] for a list that may be absent or null.
pub(super) fn each_of<'t, T: Deserialize<'t>>(
    list: Option<&'t RawValue>,
    take: impl FnMut(T) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    list.map_or(Ok(()), |list| each(list.get(), take))
}

/// Passes each element of a list to `take`.
pub(super) fn each<'t, T: Deserialize<'t>>(
    list: &'t str,
    mut take: impl FnMut(T) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    let mut failure = None;
    let visitor = Elements(|it| take(it).map_err(|error| failure = Some(error)), PhantomData);
    let mut json = serde_json::Deserializer::from_str(list);
    let read = json.deserialize_seq(visitor).and_then(|()| json.end());
    failure.map_or_else(|| read.map_err(invalid), Err)
}

struct Elements<T, F>(F, PhantomData<T>);

impl<'t, T: Deserialize<'t>, F: FnMut(T) -> Result<(), ()>> Visitor<'t> for Elements<T, F> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'t>>(mut self, mut elements: A) -> Result<(), A::Error> {
        while let Some(element) = elements.next_element()? {
            (self.0)(element).map_err(|()| A::Error::custom("stopped"))?;
        }
        Ok(())
    }
}
