//! Finds where the values of a JSON line stand.

use std::ops::Range;

/// The key and the bytes of each value that is no object, at any depth. A text is without its
/// quotes. Invalid JSON gives ranges that do not overlap and that cut no character.
pub(super) fn members(line: &[u8]) -> impl Iterator<Item = (&[u8], Range<usize>)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            let key = text_from(line, at + memchr::memchr(b'"', line.get(at..)?)?)?;
            at = key.end + 1;
            let Some(rest) = line[at..].trim_ascii_start().strip_prefix(b":") else { continue };
            let start = line.len() - rest.trim_ascii_start().len();
            let value = match line.get(start)? {
                b'{' => continue,
                b'"' => text_from(line, start)?,
                b'[' => start..end_of_array(line, start)?,
                _ => start..start + line[start..].iter().position(|it| b",} \r\n".contains(it))?,
            };
            at = value.end + usize::from(line[start] == b'"');
            return Some((&line[key], value));
        }
    })
}

/// The content of the text whose first quote stands at `quote`.
fn text_from(line: &[u8], quote: usize) -> Option<Range<usize>> {
    let mut at = quote + 1;
    loop {
        at += memchr::memchr2(b'"', b'\\', line.get(at..)?)?;
        if line[at] == b'"' {
            return Some(quote + 1..at);
        }
        at += 2;
    }
}

fn end_of_array(line: &[u8], mut at: usize) -> Option<usize> {
    let mut depth = 0_usize;
    loop {
        match line.get(at)? {
            b'"' => at = text_from(line, at)?.end,
            b'[' => depth += 1,
            b']' if depth == 1 => return Some(at + 1),
            b']' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
}
