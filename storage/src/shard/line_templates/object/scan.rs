//! Finds the members of a line that is one JSON object.

/// Lines with more members, or with longer paths, are treated as text. So the size of a template
/// stays in proportion to its line.
const MEMBERS_MAX: usize = 1_024;
const PATH_BYTES_MAX: usize = 256;

/// Calls `visit` with the keys that lead to each value, as they are written, and with the value. An
/// object that has members is no value. Returns none if the line is not one object.
pub(super) fn for_each_member<'l>(
    line: &'l str,
    mut visit: impl FnMut(&[&'l str], &'l str),
) -> Option<()> {
    let mut path: Vec<&str> = Vec::new();
    let mut rest = line.strip_prefix('{')?;
    for _ in 0..MEMBERS_MAX {
        let (key, after) = rest.split_at(end_of_text(rest.as_bytes(), 0)?);
        path.push(&key[1..key.len() - 1]);
        if path.iter().map(|key| key.len() + 1).sum::<usize>() > PATH_BYTES_MAX {
            return None;
        }
        rest = behind(after, ':')?;
        if let Some(inner) = rest.strip_prefix('{').filter(|inner| !inner.starts_with('}')) {
            rest = inner;
            continue;
        }
        let value = first_value(rest)?;
        visit(&path, value);
        path.pop();
        rest = &rest[value.len()..];
        while let Some(after) = rest.strip_prefix('}') {
            if path.pop().is_none() {
                return after.is_empty().then_some(());
            }
            rest = after;
        }
        rest = behind(rest, ',')?;
    }
    None
}

/// The text behind a separator and its optional blank.
fn behind(text: &str, separator: char) -> Option<&str> {
    let rest = text.strip_prefix(separator)?;
    Some(rest.strip_prefix(' ').unwrap_or(rest))
}

/// The value that a text begins with, if that is no object with members.
pub(super) fn first_value(json: &str) -> Option<&str> {
    let end = match json.as_bytes() {
        [b'"', ..] => end_of_text(json.as_bytes(), 0),
        [b'[', ..] => end_of_array(json.as_bytes()),
        [b'{', rest @ ..] => rest.starts_with(b"}").then_some(2),
        bytes => memchr::memchr2(b',', b'}', bytes),
    };
    json.get(..end?)
}

/// The place behind the text whose first quote stands at `quote`.
fn end_of_text(json: &[u8], quote: usize) -> Option<usize> {
    json.get(quote).filter(|byte| **byte == b'"')?;
    let mut at = quote + 1;
    loop {
        at += memchr::memchr2(b'"', b'\\', json.get(at..)?)?;
        if json[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}

fn end_of_array(json: &[u8]) -> Option<usize> {
    let mut depth = 0_usize;
    let mut at = 0;
    loop {
        match json.get(at)? {
            b'"' => at = end_of_text(json, at)? - 1,
            b'[' => depth += 1,
            b']' if depth == 1 => return Some(at + 1),
            b']' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
}
