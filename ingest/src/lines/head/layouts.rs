//! Reads the head of a line by a [`Layout`].

use std::borrow::Cow;

use super::shape::Token;
use super::{Head, groups};
use crate::line_formats::{Layout, Part};
use crate::lines::fields::Field;
use crate::lines::fields::entry::Level;
use crate::severity::severity_of_letter;
use crate::timestamps::TimestampParser;

/// A longer text is no column. OpenStack writes two request ids, a user, a project and their
/// domains into one pair of brackets.
const COLUMN_BYTES_MAX: usize = 400;

/// The bracket that closes this one.
pub(crate) fn closing_bracket(opening: u8) -> Option<u8> {
    Some(match opening {
        b'[' => b']',
        b'(' => b')',
        b'<' => b'>',
        b'{' => b'}',
        _ => return None,
    })
}

/// The length of a text up to the bracket that closes an open one.
pub(crate) fn enclosed_length(text: &str, opening: u8) -> Option<usize> {
    let closing = closing_bracket(opening)?;
    let mut depth = 1_usize;
    text.bytes().take(COLUMN_BYTES_MAX).position(|byte| {
        depth = depth + usize::from(byte == opening) - usize::from(byte == closing);
        depth == 0
    })
}

fn count_blanks(text: &str) -> usize {
    text.bytes().take_while(|byte| *byte == b' ').count()
}

impl Layout {
    /// Reads a line, if it has this layout. The head ends directly behind the last part.
    pub(crate) fn read<'t>(&self, line: &'t str, times: &TimestampParser<'_>) -> Option<Head<'t>> {
        let mut head = Head { is_of_layout: true, ..Head::default() };
        let mut at = 0;
        for (index, part) in self.parts.iter().enumerate() {
            let blanks = count_blanks(&line[at..]);
            if *part == Part::Blanks {
                (blanks > 0 || at == line.len()).then_some(())?;
                continue;
            }
            at += blanks;
            let rest = &line[at..];
            let mut is_name = true;
            at += match part {
                Part::Blanks => 0,
                Part::Text(text) => {
                    is_name = false;
                    rest.starts_with(text).then_some(text.len())?
                }
                Part::Time => take_time(rest, &mut head, times)?,
                Part::Level => {
                    let length = self.take_level(index, rest, &mut head)?;
                    head.level_at = (at, at + length);
                    length
                }
                Part::Column { name, has_blanks } => {
                    let opening = self.bracket_around(index);
                    let length = match opening {
                        Some(opening) => enclosed_length(rest, opening)?,
                        None => column_length(rest, &self.parts[index + 1..], *has_blanks)?,
                    };
                    is_name = opening.is_none();
                    take_column(name, rest[..length].trim_end_matches(' '), is_name, &mut head);
                    length
                }
            };
            if is_name {
                head.names_end = at;
            }
        }
        head.end = at;
        Some(head)
    }

    /// Takes it off a line as a prefix. One blank belongs to it, and any others indent the line.
    pub(crate) fn strip<'t>(
        &self,
        line: &'t str,
        times: &TimestampParser<'_>,
    ) -> Option<(Head<'t>, &'t str)> {
        let head = self.read(line, times).filter(|_| !line.starts_with(' '))?;
        let rest = &line[head.end..];
        Some((head, rest.strip_prefix(' ').unwrap_or(rest)))
    }

    /// The opening bracket, if the column at this index is all that stands in a pair of them.
    fn bracket_around(&self, index: usize) -> Option<u8> {
        let [Part::Text(before), _, Part::Text(behind), ..] =
            &self.parts[index.checked_sub(1)?..]
        else {
            return None;
        };
        let opening = before.bytes().next_back()?;
        (closing_bracket(opening) == behind.bytes().next()).then_some(opening)
    }

    /// Takes the level at this index, and returns its length.
    fn take_level<'t>(&self, index: usize, text: &'t str, head: &mut Head<'t>) -> Option<usize> {
        let length = text.find(|c: char| !c.is_alphanumeric()).unwrap_or(text.len());
        let (word, behind) = text.split_at(length);

        // A source may also have lines without a level, such as "Error connecting to db".
        let may_be_sentence = self.parts.get(index + 1) == Some(&Part::Blanks)
            && word.contains(char::is_lowercase)
            && behind.strip_prefix(' ').is_some_and(|it| it.starts_with(char::is_lowercase));
        head.level = Some(match word.as_bytes() {
            _ if may_be_sentence => return None,
            [letter] => Level::of(severity_of_letter(*letter)?),
            _ => Level::of_column(word)?,
        });
        head.shape.push(Token::Level);
        Some(length)
    }
}

/// Takes the time that a text begins with, and returns its length.
fn take_time<'t>(text: &'t str, head: &mut Head<'t>, times: &TimestampParser<'_>) -> Option<usize> {
    let length = times.end_of_time(text)?;
    head.time = Some(text);
    // glog writes the level before the date: `E0517 ...`.
    if let [letter @ b'A'..=b'Z', b'0'..=b'9', ..] = text.as_bytes()
        && let Some(severity) = severity_of_letter(*letter)
    {
        head.level = Some(Level::of(severity));
        head.shape.push(Token::Level);
    }
    head.shape.push(Token::Time);
    Some(length)
}

/// The length of a column without brackets, before these further parts.
fn column_length(text: &str, further: &[Part], has_blanks: bool) -> Option<usize> {
    let text = &text.as_bytes()[..text.len().min(COLUMN_BYTES_MAX)];
    let word = text.iter().position(|byte| matches!(byte, b' ' | b'\t' | b'\n'));
    let word = word.or((text.len() < COLUMN_BYTES_MAX).then_some(text.len()));
    let (sign, behind, needs_blank) = match further {
        [Part::Text(sign), behind @ ..] => (sign.as_bytes(), behind, false),
        [Part::Blanks, Part::Text(sign), behind @ ..] if has_blanks => {
            (sign.as_bytes(), behind, true)
        }
        _ => return word.filter(|length| *length > 0),
    };
    let ends_word = behind.first() == Some(&Part::Blanks);
    let is_sign = |at: &usize| {
        text[*at..].starts_with(sign)
            && (!ends_word || matches!(text.get(at + sign.len()), None | Some(b' ')))
            && (!needs_blank || text[..*at].ends_with(b" "))
    };
    let is_cell = has_blanks || sign[0] == b'\t';
    let searched = if is_cell { text } else { &text[..word?] };
    match memchr::memchr_iter(sign[0], searched).find(is_sign) {
        Some(at) if is_cell => Some(text[..at].trim_ascii_end().len()),
        Some(at) => (at > 0).then_some(at),
        // Blanks may fill the column up to its sign.
        None => word.filter(|length| *length > 0 && !is_cell),
    }
}

#[expect(clippy::ptr_arg, reason = "a usual name is not copied")]
fn take_column<'t>(name: &Cow<'static, str>, value: &'t str, is_word: bool, head: &mut Head<'t>) {
    head.shape.push(if is_word && name == "logger" { Token::Name } else { Token::Group });
    match &**name {
        _ if value.is_empty() || value == "-" => {}
        "_" => {}
        "service" => head.service = Some(value),
        "id" => head.id = Some(value),
        "pairs" => {
            let pairs = groups::pairs(value).into_iter().flatten();
            pairs.filter(|(_, value)| !value.is_empty()).for_each(|it| head.add_pair(it, is_word));
        }
        "logger" | "thread.name" => head.fields.push(Field::text(name.clone(), value)),
        _ => head.fields.push(Field::typed(name.clone(), Cow::Borrowed(value))),
    }
}
