//! Reads a text without one level of its escapes: those of JSON, URLs, HTML and nginx, and colour
//! codes. `bob%40example.org` is an address, and the `n` of `\n` is no part of one.

use std::ops::Range;

/// A text without its escapes.
pub(super) struct Unescaped {
    pub(super) text: String,
    /// Where each escape was, and where its character is now.
    escapes: Vec<[Range<u32>; 2]>,
}

const ENTITIES: [(&str, char); 6] = [
    ("&quot;", '"'),
    ("&#34;", '"'),
    ("&#39;", '\''),
    ("&#64;", '@'),
    ("&lt;", '<'),
    ("&gt;", '>'),
];

fn hex(digits: Option<&[u8]>) -> Option<u32> {
    digits?.iter().try_fold(0, |number, digit| Some(number * 16 + char::from(*digit).to_digit(16)?))
}

/// The length of the escape at the start, and its character if it has one.
fn escape(bytes: &[u8]) -> Option<(usize, Option<char>)> {
    // A single byte of a longer character is read as a letter.
    let byte = |number: u32| Some(if number < 0x80 { char::from(number as u8) } else { 'x' });
    match bytes {
        [b'%', ..] => Some((3, byte(hex(bytes.get(1..3))?))),
        [b'\\', b'x', ..] => Some((4, byte(hex(bytes.get(2..4))?))),
        [b'\\', b'u', ..] => Some((6, char::from_u32(hex(bytes.get(2..6))?).or(Some('x')))),
        [b'\\', b'n' | b'r', ..] => Some((2, Some('\n'))),
        [b'\\', b't', ..] => Some((2, Some('\t'))),
        [b'\\', same @ (b'"' | b'\'' | b'\\' | b'/'), ..] => Some((2, Some(char::from(*same)))),
        [b'&', ..] => {
            let (name, character) =
                ENTITIES.iter().find(|it| bytes.starts_with(it.0.as_bytes()))?;
            Some((name.len(), Some(*character)))
        }
        [0x1b, b'[', rest @ ..] => {
            let length = rest.iter().position(|it| !it.is_ascii_digit() && *it != b';')?;
            (rest[length] == b'm').then_some((length + 3, None))
        }
        _ => None,
    }
}

impl Unescaped {
    /// None if the text has no escapes.
    pub(super) fn of(original: &str) -> Option<Unescaped> {
        let (mut text, mut escapes, mut copied) = (String::new(), Vec::new(), 0);
        let starts =
            original.bytes().enumerate().filter(|it| matches!(it.1, b'\\' | b'%' | b'&' | 0x1b));
        for (at, _) in starts {
            let found = escape(&original.as_bytes()[at..]).filter(|_| at >= copied);
            let Some((length, character)) = found else { continue };
            text.push_str(&original[copied..at]);
            let start = text.len() as u32;
            text.extend(character);
            copied = at + length;
            escapes.push([at as u32..copied as u32, start..text.len() as u32]);
        }
        (!escapes.is_empty()).then(|| Unescaped { text: text + &original[copied..], escapes })
    }

    /// Where a part of this text is in the original.
    pub(super) fn in_original(&self, part: &Range<usize>) -> Range<usize> {
        let shifted = |at: usize, earlier: usize| {
            let last = self.escapes[..earlier].last();
            last.map_or(at, |[was, is]| at + was.end as usize - is.end as usize)
        };
        let before_start = self.escapes.partition_point(|[_, is]| is.end as usize <= part.start);
        let before_end = self.escapes.partition_point(|[_, is]| (is.start as usize) < part.end);
        shifted(part.start, before_start)..shifted(part.end, before_end)
    }

    /// A part of the original without the halves of escapes at its ends.
    pub(super) fn without_halves(&self, part: &Range<usize>) -> Range<usize> {
        let around = |at: usize| {
            let next = self.escapes.partition_point(|[was, _]| was.end as usize <= at);
            self.escapes.get(next).map(|[was, _]| was).filter(|was| (was.start as usize) < at)
        };
        let start = around(part.start).map_or(part.start, |was| was.end as usize);
        start..around(part.end).map_or(part.end, |was| was.start as usize)
    }
}
