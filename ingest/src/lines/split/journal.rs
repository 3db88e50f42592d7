//! Entries as `journalctl -o export` and `systemd-journal-upload` write them: a field a line, and
//! an empty line behind each entry (systemd, "Journal Export Formats").

use std::borrow::Cow;

use crate::lines::fields::Field;

/// Whether an entry begins with this line.
pub(crate) fn begins_entry(line: &str) -> bool {
    line.starts_with("__CURSOR=") || line.starts_with("__REALTIME_TIMESTAMP=")
}

/// The fields of the entry that `text` begins with, and where it ends.
pub(crate) fn entry(text: &str) -> (Vec<Field<'_>>, usize) {
    let mut fields: Vec<Field<'_>> = Vec::new();
    let mut at = 0;
    while at < text.len() {
        let start = at;
        let end = text[at..].find('\n').map_or(text.len(), |end| at + end);
        let line = text[at..end].trim_end_matches('\r');
        at = (end + 1).min(text.len());
        if line.is_empty() {
            break;
        }
        if let Some((name, value)) = line.split_once('=').filter(|(name, _)| is_name(name)) {
            fields.push(Field::typed(name, Cow::Borrowed(value)));
        } else if is_name(line) {
            let (value, length) = long_value(&text[at..]);
            fields.push(Field::text(line, value));
            at += length;
        } else {
            // The entry was cut: this line is no part of it.
            return (fields, start);
        }
    }
    (fields, at)
}

fn is_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
}

/// A value of several lines has its length before it: eight bytes, the lowest first, of which the
/// zeros are gone here. Returns the value and the length of both.
fn long_value(text: &str) -> (&str, usize) {
    const LENGTH_BYTES_MAX: usize = 3;
    let mut length = 0;
    for (digits, byte) in text.bytes().enumerate().take(LENGTH_BYTES_MAX) {
        length += usize::from(byte) << (8 * digits);
        let begin = digits + 1;
        if text.get(begin + length..).is_some_and(|rest| rest.starts_with('\n'))
            && let Some(value) = text.get(begin..begin + length)
        {
            return (value, begin + length + 1);
        }
    }
    let end = text.find('\n').unwrap_or(text.len());
    (&text[..end], (end + 1).min(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_ends_with_an_empty_line() {
        let text = "__CURSOR=s=1\nPRIORITY=3\nMESSAGE\n\u{7}one\ntwo\n_PID=7\n\n__CURSOR=s=2\n";
        let (fields, end) = entry(text);
        let shown: Vec<String> =
            fields.iter().map(|field| format!("{}:{}", field.key, field.value.to_text())).collect();
        assert_eq!(shown, ["__CURSOR:s=1", "PRIORITY:3", "MESSAGE:one\ntwo", "_PID:7"]);
        assert_eq!(&text[end..], "__CURSOR=s=2\n");
    }
}
