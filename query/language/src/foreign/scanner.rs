//! Reads the signs, words and strings of a language that is written in Go.

use super::Translated;
use crate::error::{LanguageError, shown};
use crate::limits::FOREIGN_DEPTH_MAX;
use crate::token::is_blank;

/// A position in a query.
#[derive(Clone, Copy)]
pub(crate) struct Scanner<'a> {
    query: &'a str,
    /// At the next character that is neither a blank nor in a comment.
    at: usize,
    depth: usize,
    /// The start and the end of each kind of comment.
    comments: &'static [(&'static str, &'static str)],
}

impl<'a> Scanner<'a> {
    pub(crate) fn new(
        query: &'a str,
        comments: &'static [(&'static str, &'static str)],
    ) -> Scanner<'a> {
        Scanner::starting_at(query, 0, comments)
    }

    pub(crate) fn starting_at(
        query: &'a str,
        at: usize,
        comments: &'static [(&'static str, &'static str)],
    ) -> Scanner<'a> {
        let mut scanner = Scanner { query, at, depth: 0, comments };
        scanner.take(0);
        scanner
    }

    pub(crate) fn rest(&self) -> &'a str {
        &self.query[self.at..]
    }

    pub(crate) fn position(&self) -> usize {
        self.at
    }

    pub(crate) fn take(&mut self, length: usize) -> &'a str {
        let (taken, mut rest) = self.rest().split_at(length);
        loop {
            rest = rest.trim_start_matches(is_blank);
            let comment = self.comments.iter().find(|(start, _)| rest.starts_with(start));
            let Some((start, end)) = comment else { break };
            rest = rest[start.len()..].split_once(end).map_or("", |(_, behind)| behind);
        }
        self.at = self.query.len() - rest.len();
        taken
    }

    /// The error for a text that lacks something here.
    pub(crate) fn expected(&self, what: &str) -> LanguageError {
        let found = match self.rest().split(is_blank).next().unwrap_or_default() {
            "" => "the query ends".to_owned(),
            word => format!("it has `{}`", shown(word)),
        };
        LanguageError::new(self.at, format!("{what} is expected here, but {found}"))
    }

    /// Reads the first of these signs that is next.
    pub(crate) fn sign(&mut self, signs: &[&'static str]) -> Option<&'static str> {
        let sign = signs.iter().find(|sign| self.rest().starts_with(**sign))?;
        self.take(sign.len());
        Some(sign)
    }

    pub(crate) fn has(&mut self, sign: &'static str) -> bool {
        self.sign(&[sign]).is_some()
    }

    pub(crate) fn expect(&mut self, sign: &'static str) -> Translated<()> {
        if self.has(sign) { Ok(()) } else { Err(self.expected(&format!("`{sign}`"))) }
    }

    pub(crate) fn expect_end(&self) -> Translated<()> {
        if self.rest().is_empty() { Ok(()) } else { Err(self.expected("the end")) }
    }

    /// The name that is next; empty if there is none.
    pub(crate) fn word(&self) -> &'a str {
        let is_part = |c: char| c.is_alphanumeric() || c == '_';
        let word = self.rest().split(|c| !is_part(c)).next().unwrap_or_default();
        if word.starts_with(|c: char| c.is_ascii_digit()) { "" } else { word }
    }

    /// Reads a word in any case, if it is next.
    pub(crate) fn keyword(&mut self, keyword: &str) -> bool {
        let is_next = self.word().eq_ignore_ascii_case(keyword);
        self.take(if is_next { keyword.len() } else { 0 });
        is_next
    }

    pub(crate) fn name(&mut self) -> Translated<String> {
        match self.word() {
            "" => Err(self.expected("a name")),
            word => Ok(self.take(word.len()).to_owned()),
        }
    }

    /// The number that is next, with its sign and its unit; empty if there is none.
    pub(crate) fn quantity(&self) -> &'a str {
        let unsigned = self.rest().strip_prefix(['+', '-']).unwrap_or(self.rest());
        if !unsigned.trim_start_matches('.').starts_with(|c: char| c.is_ascii_digit()) {
            return "";
        }
        let mut last = ' ';
        let length = unsigned.find(|c: char| {
            let is_exponent = matches!((last, c), ('e' | 'E', '+' | '-'));
            last = c;
            !(c.is_alphanumeric() || c == '.' || is_exponent)
        });
        &self.rest()[..self.rest().len() - unsigned.len() + length.unwrap_or(unsigned.len())]
    }

    /// Reads a number without a unit.
    pub(crate) fn number(&mut self) -> Translated<f64> {
        let number = self.quantity().parse().ok().filter(|number: &f64| number.is_finite());
        let number = number.ok_or_else(|| self.expected("a number"))?;
        self.take(self.quantity().len());
        Ok(number)
    }

    pub(crate) fn is_at_string(&self) -> bool {
        self.rest().starts_with(['"', '`'])
    }

    pub(crate) fn string(&mut self) -> Translated<String> {
        let read = go_string(self.rest());
        let (text, length) = read.ok_or_else(|| self.expected("a text in quotes"))?;
        self.take(length);
        Ok(text)
    }

    /// Goes one level deeper. An operator in a row of them is a level, too.
    pub(crate) fn descend(&mut self) -> Translated<()> {
        self.depth += 1;
        if self.depth <= FOREIGN_DEPTH_MAX {
            return Ok(());
        }
        let message = format!("more than {FOREIGN_DEPTH_MAX} levels of parentheses and operators");
        Err(LanguageError::new(self.at, message + ": simplify the query"))
    }

    pub(crate) fn depth(&self) -> usize {
        self.depth
    }

    pub(crate) fn return_to(&mut self, depth: usize) {
        self.depth = depth;
    }
}

/// The string at the start of a text, and its length as written. Between backticks a backslash is
/// itself. Between quotes it escapes as in the "String literals" of the Go specification, except
/// that an unknown escape stays as it is: `"\d+"` is what people mean by `"\\d+"`.
pub(crate) fn go_string(text: &str) -> Option<(String, usize)> {
    if let Some(inner) = text.strip_prefix('`') {
        let (raw, _) = inner.split_once('`')?;
        return Some((raw.to_owned(), raw.len() + 2));
    }
    let (mut rest, mut string) = (text.strip_prefix('"')?, Vec::new());
    loop {
        let (plain, after) = rest.split_at(rest.find(['"', '\\'])?);
        string.extend(plain.bytes());
        let Some(escape) = after.strip_prefix('\\') else {
            let string = String::from_utf8_lossy(&string).into_owned();
            return Some((string, text.len() - after.len() + 1));
        };
        let code =
            |from, end, base| Some((u32::from_str_radix(escape.get(from..end)?, base).ok()?, end));
        let byte = |(code, end): (u32, usize)| Some((vec![u8::try_from(code).ok()?], end));
        let character = |(code, end)| Some((char::from_u32(code)?.to_string().into_bytes(), end));
        let known = match escape.chars().next()? {
            same @ ('"' | '\\') => Some((vec![same as u8], 1)),
            'x' => code(1, 3, 16).and_then(byte),
            '0'..='3' => code(0, 3, 8).and_then(byte),
            'u' => code(1, 5, 16).and_then(character),
            'U' => code(1, 9, 16).and_then(character),
            // In a regular expression, `\b` is more likely meant as the end of a word.
            'b' => None,
            letter => "abtnvfr".find(letter).map(|place| (vec![7 + place as u8], 1)),
        };
        let (bytes, length) = known.unwrap_or((vec![b'\\'], 0));
        string.extend(bytes);
        rest = &escape[length..];
    }
}
