//! Reads the words, texts and signs of steps, and marks them.

use crate::error::LanguageError;
use crate::marks::{Expected, MarkKind};
use crate::progress::Progress;
use crate::token::is_blank;

/// A position in a query.
#[derive(Clone, Copy)]
pub(super) struct Scanner<'a> {
    pub(super) query: &'a str,
    pub(super) at: usize,
    pub(super) progress: &'a Progress,
}

impl<'a> Scanner<'a> {
    /// The text from the next character on that is not blank.
    pub(super) fn rest(&self) -> &'a str {
        self.query[self.at..].trim_start_matches(is_blank)
    }

    /// The position of that character.
    pub(super) fn position(&self) -> usize {
        self.query.len() - self.rest().len()
    }

    /// An error at that character.
    pub(super) fn error(&self, message: impl Into<String>) -> LanguageError {
        LanguageError::new(self.position(), message)
    }

    /// Reads some bytes.
    pub(super) fn take(&mut self, length: usize, kind: MarkKind) -> &'a str {
        let start = self.position();
        self.at = start + length;
        self.progress.mark(start..self.at, kind);
        &self.query[start..self.at]
    }

    pub(super) fn is_at_step_end(&self) -> bool {
        self.rest().is_empty() || self.rest().starts_with(['|', ')'])
    }

    /// Reads a sign, if it is next.
    pub(super) fn sign(&mut self, sign: char) -> bool {
        let kind = match sign {
            '|' => MarkKind::Pipe,
            '(' | ')' | ',' => MarkKind::Punctuation,
            _ => MarkKind::Operator,
        };
        let is_next = self.rest().starts_with(sign);
        if is_next {
            self.take(sign.len_utf8(), kind);
        }
        is_next
    }

    /// The next word, which may be empty.
    pub(super) fn word(&self) -> &'a str {
        let separates = |c: char| is_blank(c) || matches!(c, '|' | '(' | ')' | ',' | '"');
        self.rest().split(separates).next().unwrap_or_default()
    }

    /// The next word, if a parenthesis follows it. Only the name of a function may stand apart
    /// from it.
    pub(super) fn called(&self) -> Option<&'a str> {
        let word = self.word();
        let after = self.rest()[word.len()..].trim_start_matches(is_blank);
        (!word.is_empty() && after.starts_with('(')).then_some(word)
    }

    /// Reads a keyword in any case, if it is next.
    pub(super) fn keyword(&mut self, keyword: &'static str) -> bool {
        self.progress.expect(self.position(), || Expected::Keyword(keyword));
        let is_next =
            self.word().split('\'').next().is_some_and(|word| word.eq_ignore_ascii_case(keyword));
        if is_next {
            self.take(keyword.len(), MarkKind::Keyword);
        }
        is_next
    }

    /// Reads the name of a field, with or without double quotes.
    pub(super) fn name(&mut self, example: &str) -> Result<&'a str, LanguageError> {
        let missing =
            self.error(format!("the name of a field is expected here, as in `{example}`"));
        let name = match self.rest().strip_prefix('"').map(|inner| inner.split_once('"')) {
            Some(Some((name, _))) => &self.take(name.len() + 2, MarkKind::Field)[1..=name.len()],
            Some(None) => {
                return Err(self.error("this quote is not closed: add a \" at the end of the name"));
            }
            None if self.word().is_empty() => "",
            None => self.take(self.word().len(), MarkKind::Field),
        };
        if name.is_empty() { Err(missing) } else { Ok(name) }
    }

    /// Reads a text in single quotes, if it is next.
    pub(super) fn text(&mut self) -> Result<Option<String>, LanguageError> {
        self.quoted(&['\'', '\u{2018}', '\u{2019}'])
    }

    /// Reads a text in any quotes, if it is next. This is for places where no field can stand.
    pub(super) fn any_text(&mut self) -> Result<Option<String>, LanguageError> {
        if self.rest().starts_with('"') { self.quoted(&['"']) } else { self.text() }
    }

    fn quoted(&mut self, quotes: &[char]) -> Result<Option<String>, LanguageError> {
        let mut chars = self.rest().char_indices();
        let Some((_, opening)) = chars.next().filter(|(_, c)| quotes.contains(c)) else {
            return Ok(None);
        };
        let closes = |c| if opening.is_ascii() { c == opening } else { quotes.contains(&c) };
        let mut text = String::new();
        while let Some((at, c)) = chars.next() {
            match c {
                c if closes(c) => {
                    self.take(at + c.len_utf8(), MarkKind::Text);
                    return Ok(Some(text));
                }
                '\\' => match chars.next().map(|(_, escaped)| escaped) {
                    Some('n') => text.push('\n'),
                    Some('t') => text.push('\t'),
                    Some(escaped @ ('\'' | '"' | '\\')) => text.push(escaped),
                    other => text.extend(std::iter::once('\\').chain(other)),
                },
                _ => text.push(c),
            }
        }
        Err(self.error(format!("this quote is not closed: add a {opening} at the end of the text")))
    }

    /// Reads the `)` of the parenthesis at `opened`.
    pub(super) fn close(&mut self, opened: usize, form: &str) -> Result<(), LanguageError> {
        if self.sign(')') {
            Ok(())
        } else if self.rest().is_empty() {
            Err(LanguageError::new(opened, "this parenthesis is not closed: add a )"))
        } else {
            Err(self.error(format!("`)` is expected here, as in `{form}`")))
        }
    }
}
