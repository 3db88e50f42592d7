//! Writes values as a logger writes them in JSON.

use std::io::Write as _;

use serde::{Deserialize, Serialize};

use crate::model::{ColumnValue, ValueKind};

/// The choices that RFC 8259 leaves to a writer. The default has no blanks, and only the escapes
/// that its section 7 requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct JsonStyle {
    /// A blank follows each `,` and `:`, as in Python's `json.dumps`.
    pub(super) blanks: bool,
    /// All characters beyond ASCII are escaped, as there and in PHP's `json_encode`.
    pub(super) ascii: bool,
    /// `<`, `>` and `&` are escaped, as in Go's `json.Marshal`.
    pub(super) html: bool,
    /// `/` is escaped, as in PHP's `json_encode`.
    pub(super) slashes: bool,
}

impl JsonStyle {
    /// The style that a line seems to have.
    pub(super) fn of(line: &str) -> JsonStyle {
        let has = |escape: &str| line.contains(escape);
        let has_escapes = line.contains('\\');
        JsonStyle {
            blanks: line.split_once("\":").is_some_and(|(_, rest)| rest.starts_with(' ')),
            ascii: line.is_ascii(),
            html: has_escapes && ["\\u003c", "\\u003e", "\\u0026"].into_iter().any(has),
            slashes: has_escapes && has("\\/"),
        }
    }

    pub(super) fn write_separator(self, separator: u8, json: &mut Vec<u8>) {
        json.push(separator);
        if self.blanks {
            json.push(b' ');
        }
    }

    #[inline]
    pub(super) fn write_value(self, value: ColumnValue<'_>, json: &mut Vec<u8>) {
        match value {
            ColumnValue::Text(ValueKind::String | ValueKind::Bytes, text) => {
                json.push(b'"');
                self.write_escaped(text, json);
                json.push(b'"');
            }
            ColumnValue::Text(ValueKind::Empty, _) => json.extend_from_slice(b"null"),
            ColumnValue::Text(ValueKind::Array | ValueKind::Map, text) => self.restyle(text, json),
            ColumnValue::Text(_, text) => json.extend_from_slice(text.as_bytes()),
            ColumnValue::Int(number) => {
                json.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
            }
            ColumnValue::Double(number) => {
                json.extend_from_slice(ryu::Buffer::new().format(number).as_bytes());
            }
            ColumnValue::Bool(true) => json.extend_from_slice(b"true"),
            ColumnValue::Bool(false) => json.extend_from_slice(b"false"),
        }
    }

    /// Appends a text with its escapes, and without quotes.
    pub(super) fn write_escaped(self, text: &str, json: &mut Vec<u8>) {
        // Without an early end, the compiler tests many bytes at once.
        if !text.bytes().fold(false, |found, byte| found | self.escapes(byte)) {
            return json.extend_from_slice(text.as_bytes());
        }
        let mut rest = text;
        while let Some(at) = rest.bytes().position(|byte| self.escapes(byte)) {
            json.extend_from_slice(&rest.as_bytes()[..at]);
            let mut characters = rest[at..].chars();
            characters.next().into_iter().for_each(|character| write_escape(character, json));
            rest = characters.as_str();
        }
        json.extend_from_slice(rest.as_bytes());
    }

    /// Whether the character that begins with this byte is escaped.
    #[inline]
    fn escapes(self, byte: u8) -> bool {
        let is_required = (byte < b' ') | (byte == b'"') | (byte == b'\\');
        let is_html = (byte == b'<') | (byte == b'>') | (byte == b'&');
        let is_chosen = (self.ascii & !byte.is_ascii()) | (self.slashes & (byte == b'/'));
        is_required | is_chosen | (self.html & is_html)
    }

    /// Appends JSON that has the default style.
    fn restyle(self, compact: &str, json: &mut Vec<u8>) {
        let mut is_in_text = false;
        let mut is_escaped = false;
        for character in compact.chars() {
            let mut buffer = [0; 4];
            let bytes = character.encode_utf8(&mut buffer).as_bytes();
            let is_syntax = is_escaped || matches!(character, '"' | '\\');
            match bytes[0] {
                separator @ (b',' | b':') if !is_in_text => self.write_separator(separator, json),
                first if !is_syntax && self.escapes(first) => write_escape(character, json),
                _ => json.extend_from_slice(bytes),
            }
            is_in_text ^= character == '"' && !is_escaped;
            is_escaped = character == '\\' && !is_escaped;
        }
    }
}

/// Appends the escape of a character, in the short form where there is one.
fn write_escape(character: char, json: &mut Vec<u8>) {
    match u8::try_from(character) {
        Ok(byte @ (b'"' | b'\\' | b'/')) => json.extend([b'\\', byte]),
        Ok(byte @ (8..=10 | 12 | 13)) => json.extend([b'\\', b"btn fr"[usize::from(byte - 8)]]),
        _ => {
            for unit in character.encode_utf16(&mut [0; 2]) {
                write!(json, "\\u{unit:04x}").expect("memory can be written to");
            }
        }
    }
}
