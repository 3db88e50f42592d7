//! JSON objects, read into fields in one pass.
//!
//! What strict JSON refuses and loggers write all the same (`NaN`, a comma before the closing
//! bracket, nginx's `\x22`, a raw tab within a text) is corrected first, and only where the strict
//! reading failed.

use std::borrow::Cow;
use std::fmt;
use std::sync::LazyLock;

use needle_storage::model::{Attributes, Value};
use regex::{Captures, Regex};
use serde::de::{
    DeserializeSeed, Deserializer, Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor,
};
use serde_json::value::RawValue;

use super::{Field, FieldValue, PREFIX_BYTES_MAX, mark_object};
use crate::decode::{DecodeBudget, DecodeError};

/// Why a message that has to be an object is rejected.
pub(crate) const NO_OBJECT: &str = "it is no valid JSON object";

/// What stands where an object may begin.
#[derive(Debug, PartialEq)]
pub(crate) enum Object<'t> {
    /// Its fields, and where the text behind it begins.
    Read(Vec<Field<'t>>, usize),
    /// It is one that cannot be taken, and why.
    Refused(String, usize),
    /// No JSON.
    None,
}

/// Reads the object that `text` begins with; it may go on over several lines.
pub(crate) fn object<'t>(
    text: &'t str,
    budget: &mut DecodeBudget,
) -> Result<Object<'t>, DecodeError> {
    let strict = strict_object(text, budget)?;
    let end_of_inexact = match &strict {
        Object::Read(fields, end) => {
            fields.iter().any(|it| may_be_rounded(&it.value)).then_some(*end)
        }
        Object::Refused(_, end) => Some(*end),
        Object::None => None,
    };
    if let Some(end) = end_of_inexact
        && let Cow::Owned(quoted) = storable(&text[..end])
        && let Object::Read(exact, _) = strict_object(&quoted, budget)?
    {
        return Ok(Object::Read(exact.into_iter().map(Field::into_owned).collect(), end));
    }
    if strict != Object::None {
        return Ok(strict);
    }
    let Some(end) = end_of_object(text) else { return Ok(Object::None) };
    let Some(corrected) = corrected(&text[..end]) else { return Ok(Object::None) };
    Ok(match strict_object(&corrected, budget)? {
        Object::Read(fields, _) => {
            Object::Read(fields.into_iter().map(Field::into_owned).collect(), end)
        }
        Object::Refused(reason, _) => Object::Refused(reason, end),
        Object::None => Object::None,
    })
}

/// Whether a value has a number beyond 64 bits: serde_json reads such an integer as a double.
fn may_be_rounded(value: &FieldValue<'_>) -> bool {
    fn within(value: &Value) -> bool {
        match value {
            Value::Double(number) => number.abs() >= i64::MAX as f64,
            Value::Array(values) => values.iter().any(within),
            Value::Map(entries) => entries.iter().any(|(_, value)| within(value)),
            _ => false,
        }
    }
    match value {
        FieldValue::Double(number) => within(&Value::Double(*number)),
        FieldValue::Other(value) => within(value),
        _ => false,
    }
}

/// Valid JSON with quotes around the numbers beyond 64 bits, so that they keep all their digits,
/// and with U+FFFD for each lone surrogate.
fn storable(json: &str) -> Cow<'_, str> {
    static TEXT_OR_NUMBER: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#""(?:\\.|[^"\\])*"|-?[0-9][0-9.eE+-]*"#).expect("the pattern is valid")
    });
    TEXT_OR_NUMBER.replace_all(json, |found: &Captures<'_>| {
        let token = &found[0];
        let is_long = !token.contains(['"', '.', 'e', 'E']) && token.parse::<i64>().is_err();
        let is_infinite = token.parse().is_ok_and(f64::is_infinite);
        if is_long || is_infinite { format!("\"{token}\"") } else { with_whole_characters(token) }
    })
}

/// JavaScript writes a lone surrogate if it has cut a text within an emoji, and Python for a byte
/// of a file name that is no UTF-8 (PEP 383). RFC 8259, section 8.2, allows it.
fn with_whole_characters(text: &str) -> String {
    static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = r"(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.";
        Regex::new(pattern).expect("the pattern is valid")
    });
    let whole = |found: &Captures<'_>| found.get(1).map_or(&found[0], |_| "\\ufffd").to_owned();
    ESCAPE.replace_all(text, whole).into_owned()
}

fn strict_object<'t>(text: &'t str, budget: &mut DecodeBudget) -> Result<Object<'t>, DecodeError> {
    const FIELDS_USUAL: usize = 12;
    let mut fields = Vec::with_capacity(FIELDS_USUAL);
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let read = deserializer.deserialize_map(Members { fields: &mut fields, prefix: "", budget });
    if read.is_ok() {
        return Ok(Object::Read(fields, deserializer.into_iter::<IgnoredAny>().byte_offset()));
    }
    let Err(error) = read else { return Ok(Object::None) };
    let exceeded = budget.exceeded();
    budget.reset_depth();
    let reason = match exceeded {
        // Nested too deep is this record's fault alone.
        Some(DecodeError::Nesting(limit)) => {
            format!("a value is nested more than {limit} deep: flatten it, or raise nesting_max")
        }
        Some(limit) => return Err(limit),
        None => format!("it cannot be read: {error}"),
    };
    // Text that only begins like an object is none; JSON with a value that cannot be kept is
    // refused by name.
    let text = &text[..end_of_object(text).unwrap_or(0)];
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    let is_json = values.next().is_some_and(|value| value.is_ok());
    Ok(if is_json { Object::Refused(reason, values.byte_offset()) } else { Object::None })
}

/// Reads the members of an object into fields.
struct Members<'f, 't, 'b> {
    fields: &'f mut Vec<Field<'t>>,
    /// The dotted key of the object.
    prefix: &'b str,
    budget: &'b mut DecodeBudget,
}

impl<'t> Visitor<'t> for Members<'_, 't, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'t>>(self, mut access: A) -> Result<(), A::Error> {
        let Members { fields, prefix, budget } = self;
        budget.descend().map_err(A::Error::custom)?;
        while let Some(key) = access.next_key_seed(Text)? {
            budget.element().map_err(A::Error::custom)?;
            let key = if prefix.is_empty() { key } else { [prefix, ".", &key].concat().into() };
            access.next_value_seed(Member { fields, key, budget })?;
        }
        budget.ascend();
        Ok(())
    }
}

/// Reads the value of a key into one field, or into those of its members.
struct Member<'f, 't, 'b> {
    fields: &'f mut Vec<Field<'t>>,
    key: Cow<'t, str>,
    budget: &'b mut DecodeBudget,
}

impl<'t> Member<'_, 't, '_> {
    fn take<E>(self, value: FieldValue<'t>) -> Result<(), E> {
        self.fields.push(Field::new(self.key, value));
        Ok(())
    }
}

impl<'t> DeserializeSeed<'t> for Member<'_, 't, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'t>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'t> Visitor<'t> for Member<'_, 't, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        self.take(FieldValue::Empty)
    }

    fn visit_bool<E>(self, value: bool) -> Result<(), E> {
        self.take(FieldValue::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<(), E> {
        self.take(FieldValue::Int(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<(), E> {
        self.take(FieldValue::of(unsigned(value)))
    }

    fn visit_f64<E>(self, value: f64) -> Result<(), E> {
        self.take(FieldValue::Double(value))
    }

    fn visit_borrowed_str<E>(self, value: &'t str) -> Result<(), E> {
        self.take(FieldValue::Text(Cow::Borrowed(value)))
    }

    fn visit_str<E>(self, value: &str) -> Result<(), E> {
        self.take(FieldValue::Text(Cow::Owned(value.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'t>>(self, access: A) -> Result<(), A::Error> {
        let value = JsonValueSeed { budget: &mut *self.budget }.visit_seq(access)?;
        self.take(FieldValue::Other(value))
    }

    fn visit_map<A: MapAccess<'t>>(self, access: A) -> Result<(), A::Error> {
        if self.key.len() > PREFIX_BYTES_MAX {
            let value = JsonValueSeed { budget: &mut *self.budget }.visit_map(access)?;
            return self.take(FieldValue::Other(value));
        }
        let before = self.fields.len();
        Members { fields: &mut *self.fields, prefix: &self.key, budget: &mut *self.budget }
            .visit_map(access)?;
        mark_object(self.fields, before);
        if self.fields.len() == before {
            self.take(FieldValue::Other(Value::Map(Attributes::new())))
        } else {
            Ok(())
        }
    }
}

/// A text, borrowed where it has no escapes.
struct Text;

impl<'t> DeserializeSeed<'t> for Text {
    type Value = Cow<'t, str>;

    fn deserialize<D: Deserializer<'t>>(self, deserializer: D) -> Result<Cow<'t, str>, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'t> Visitor<'t> for Text {
    type Value = Cow<'t, str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a text")
    }

    fn visit_borrowed_str<E>(self, value: &'t str) -> Result<Cow<'t, str>, E> {
        Ok(Cow::Borrowed(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Cow<'t, str>, E> {
        Ok(Cow::Owned(value.to_owned()))
    }
}

/// Beyond i64 there is no integer kind; the digits are kept rather than rounded.
fn unsigned(value: u64) -> Value {
    i64::try_from(value).map_or_else(|_| Value::String(value.to_string()), Value::Int)
}

/// JSON as it stands, every object a map.
struct JsonValueSeed<'b> {
    budget: &'b mut DecodeBudget,
}

impl<'de> DeserializeSeed<'de> for JsonValueSeed<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for JsonValueSeed<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Empty)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(Value::Int(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(unsigned(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(Value::Double(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::String(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        self.budget.descend().map_err(A::Error::custom)?;
        let mut values = Vec::new();
        while let Some(value) = access.next_element_seed(JsonValueSeed { budget: self.budget })? {
            self.budget.element().map_err(A::Error::custom)?;
            values.push(value);
        }
        self.budget.ascend();
        Ok(Value::Array(values))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        self.budget.descend().map_err(A::Error::custom)?;
        let mut entries = Attributes::new();
        while let Some(key) = access.next_key::<String>()? {
            self.budget.element().map_err(A::Error::custom)?;
            entries.push((key, access.next_value_seed(JsonValueSeed { budget: self.budget })?));
        }
        self.budget.ascend();
        Ok(Value::Map(entries))
    }
}

/// Where the object that `text` begins with ends, by its brackets: on its line, unless the line
/// ends as indented JSON does.
fn end_of_object(text: &str) -> Option<usize> {
    /// Lines that each leave a bracket open are no object. This limit keeps the search short.
    const DEPTH_OVER_LINES_MAX: usize = 64;
    let (mut depth, mut quote, mut escaped, mut last) = (0_usize, None, false, None);
    for (at, byte) in text.bytes().enumerate() {
        if !byte.is_ascii_whitespace() {
            last = Some(byte);
        }
        match byte {
            _ if escaped => escaped = false,
            b'\\' if quote.is_some() => escaped = true,
            b'\n' => {
                let is_indented = matches!(
                    last,
                    Some(
                        b'{' | b'[' | b',' | b'}' | b']' | b'"' | b'0'
                            ..=b'9' | b'e' | b'l' | b'N' | b'y'
                    )
                );
                if quote.is_some() || !is_indented || depth > DEPTH_OVER_LINES_MAX {
                    return None;
                }
            }
            _ if quote.is_some() => quote = quote.filter(|quote| *quote != byte),
            b'"' | b'\'' => quote = Some(byte),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => {
                depth = depth.checked_sub(1)?;
                if depth == 0 {
                    return Some(at + 1);
                }
            }
            _ => {}
        }
    }
    None
}

/// The same object in strict JSON; `None` if nothing had to be corrected. Python prints its own
/// with single quotes.
fn corrected(json: &str) -> Option<String> {
    let mut out = String::with_capacity(json.len() + 16);
    let mut rest = json;
    let mut quote = None;
    while let Some(c) = rest.chars().next() {
        let mut length = c.len_utf8();
        match (c, quote) {
            ('"' | '\'', None) => {
                quote = Some(c);
                out.push('"');
            }
            (c, Some(open)) if c == open => {
                quote = None;
                out.push('"');
            }
            ('"', Some(_)) => out.push_str("\\\""),
            ('\\', Some(_)) => length = correct_escape(rest, &mut out),
            ('\u{0}'..='\u{1f}', Some(_)) => out.push_str(&format!("\\u{:04x}", c as u32)),
            (_, Some(_)) => out.push(c),
            (',', None) if rest[1..].trim_start().starts_with(['}', ']']) => {}
            ('A'..='Z' | 'a'..='z' | '-', None) => length = correct_word(rest, &mut out),
            _ => out.push(c),
        }
        rest = &rest[length..];
    }
    (out != json).then_some(out)
}

/// Numbers that JSON has not, and the constants of Python and JavaScript.
fn correct_word(rest: &str, out: &mut String) -> usize {
    let length =
        rest[1..].find(|c: char| !c.is_ascii_alphanumeric()).map_or(rest.len(), |end| end + 1);
    let word = &rest[..length];
    match word {
        "NaN" | "nan" | "Infinity" | "-Infinity" | "inf" | "-inf" => {
            out.push_str(&format!("\"{word}\""));
        }
        "None" | "undefined" => out.push_str("null"),
        "True" => out.push_str("true"),
        "False" => out.push_str("false"),
        word => out.push_str(word),
    }
    length
}

/// `\x22` and `\'` as JSON has them; the bytes that nginx escapes may together be one character.
fn correct_escape(rest: &str, out: &mut String) -> usize {
    let hex = |at: usize| {
        rest.get(at..at + 4)
            .filter(|code| code.starts_with("\\x"))
            .and_then(|code| u8::from_str_radix(&code[2..], 16).ok())
    };
    let bytes: Vec<u8> = (0..).map_while(|n| hex(4 * n)).collect();
    if !bytes.is_empty() {
        let text = serde_json::to_string(&String::from_utf8_lossy(&bytes)).unwrap_or_default();
        out.push_str(text.trim_start_matches('"').strip_suffix('"').unwrap_or(&text));
        return 4 * bytes.len();
    }
    let next = rest[1..].chars().next().unwrap_or('\\');
    if !matches!(next, '"' | '\\' | '/' | 'b' | 'f' | 'n' | 'r' | 't' | 'u') && next != '\'' {
        out.push('\\');
    }
    if next != '\'' {
        out.push('\\');
    }
    out.push(next);
    1 + next.len_utf8()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::IngestSettings;

    fn read(text: &str) -> Option<(String, usize)> {
        match object(text, &mut DecodeBudget::new(&IngestSettings::default(), text.len())).unwrap()
        {
            Object::Read(fields, end) => {
                let shown = fields
                    .iter()
                    .map(|field| format!("{}={}", field.key, field.value.to_text()))
                    .collect::<Vec<_>>()
                    .join(" ");
                Some((shown, end))
            }
            _ => None,
        }
    }

    #[test]
    fn members_of_objects_have_dotted_keys() {
        let json = "{\n \"a\": {\"b\": 1, \"c\": {\"d\": [1, {\"e\": 2}]}, \"f\": {}},\n \"g\": \"x\"\n} rest";
        assert_eq!(
            read(json),
            Some(("a.b=1 a.c.d=[1,{\"e\":2}] a.f={} g=x".to_owned(), json.len() - 5))
        );
    }

    #[test]
    fn integers_beyond_64_bits_keep_their_digits() {
        let json = r#"{"a":18446744073709551617,"b":[-9223372036854775809,7],"c":"\"1","d":0.5}"#;
        let fields = r#"a=18446744073709551617 b=["-9223372036854775809",7] c="1 d=0.5"#;
        assert_eq!(read(json), Some((fields.to_owned(), json.len())));
    }

    #[test]
    fn what_loggers_write_beside_json_is_read() {
        let cases = [
            (r#"{"took":NaN,"low":-Infinity,"n":1,}"#, "took=NaN low=-Infinity n=1"),
            (
                r#"{"a":"\x22x\x22 \xE3\x80\x80","b":"it\'s","c":"C:\dir"}"#,
                "a=\"x\" \u{3000} b=it's c=C:\\dir",
            ),
            ("{\"a\":\"one\ttwo\"}", "a=one\ttwo"),
            (r#"{'a': 'say "no"', 'b': None, 'c': "it's"}"#, "a=say \"no\" b= c=it's"),
            ("{\n \"a\": [1, 2,],\n \"b\": None,\n}", "a=[1,2] b="),
        ];
        for (json, fields) in cases {
            assert_eq!(read(json), Some((fields.to_owned(), json.len())), "{json}");
        }
        for text in ["{not json}", "{\"cut\": ", "{\"a\": \"b", "{1: 2}", "{} is what it said {"] {
            assert!(read(text).is_none_or(|(_, end)| end == 2), "{text}");
        }
    }
}
