//! Reads the lists of SQL, `name IN (a, b)`, and tells them from messages like `failed in (main)`.

use std::ops::Range;

use super::super::error::shown;
use super::super::fields;
use super::super::lexer::{Lexer, LexerState};
use super::super::token::{SearchText, Token, is_blank};
use super::super::writing::{listed, quoted_text};
use crate::translation::Edit;

/// A text that has the form of a list.
pub(super) struct List<'a> {
    query: &'a str,
    name: Range<usize>,
    is_negated: bool,
    has_capital_in: bool,
    values: Vec<(SearchText, Range<usize>)>,
    /// The position after the closing parenthesis.
    pub(super) end: usize,
}

/// What such a text means.
pub(super) enum Reading {
    Condition(Vec<Edit>),
    /// Words to search for, with a note if it may be meant as a list.
    Text(Option<String>),
}

impl<'a> List<'a> {
    /// The list that begins with the word `written`, which stands at `name`.
    pub(super) fn after(query: &'a str, written: &str, name: Range<usize>) -> Option<List<'a>> {
        let is_name = written.starts_with(|c: char| c.is_alphabetic() || matches!(c, '_' | '@'))
            && !matches!(written, "and" | "or" | "not")
            && written.ends_with(char::is_alphanumeric)
            && written.chars().all(|c| c.is_alphanumeric() || "_.-@".contains(c));
        let rest = query[name.end..].strip_prefix(is_blank).filter(|_| is_name)?;
        let after_not = without_keyword(rest, "not").filter(|rest| rest.starts_with(is_blank));
        let keyword = after_not.unwrap_or(rest).trim_start_matches(is_blank);
        let inner =
            without_keyword(keyword, "in")?.trim_start_matches(is_blank).strip_prefix('(')?;
        let offset = query.len() - inner.len();
        let (mut lexer, mut values) = (Lexer::new(inner), Vec::new());
        loop {
            let (Token::Text(value), start) = lexer.token(LexerState::Value).ok()? else {
                return None;
            };
            values.push((value, offset + start..offset + lexer.end()));
            match lexer.token(LexerState::Value).ok()? {
                (Token::Or, at) if inner[at..].starts_with(',') => {}
                (Token::Close, _) => break,
                _ => return None,
            }
        }
        let has_capital_in = keyword.starts_with("IN") && written.contains(char::is_lowercase);
        let (is_negated, end) = (after_not.is_some(), offset + lexer.end());
        Some(List { query, name, is_negated, has_capital_in, values, end })
    }

    /// `is_in_text` says that a plain word stands before the name.
    pub(super) fn reading(&self, is_in_text: bool) -> Reading {
        let name = &self.query[self.name.clone()];
        let is_field = fields::is_field_name(name);
        let is_literal = |(value, _): &(SearchText, _)| match value {
            SearchText::Bare { text, .. } => text.parse::<i128>().is_ok(),
            _ => true,
        };
        let has_literals = self.values.iter().all(is_literal);
        let is_several = self.values.len() > 1;
        let is_key = name.contains(['.', '_']);
        if self.has_capital_in
            || is_field && has_literals
            || !is_in_text && (is_field || has_literals || is_key && is_several)
        {
            return Reading::Condition(self.edits("", ""));
        }
        if !is_field && !is_several && !has_literals {
            return Reading::Text(None);
        }
        if self.is_negated {
            let name = shown(name);
            return Reading::Text(Some(format!(
                "`{name} not in (...)` is searched for as text: for a field, write \
                 `{name} NOT IN (...)`"
            )));
        }
        // It may be either, so both are searched for.
        let text = quoted_text(&self.query[self.name.start..self.end]);
        Reading::Condition(self.edits("(", &format!(" OR {text})")))
    }

    /// The edits that make `name:(a OR b)` of it. Each value has an edit of its own, so that an
    /// error points at the value.
    fn edits(&self, before: &str, after: &str) -> Vec<Edit> {
        let sign = if self.is_negated { "-" } else { "" };
        let mut between = format!("{before}{sign}{}:(", &self.query[self.name.clone()]);
        let (mut edits, mut at) = (Vec::new(), self.name.start);
        for (value, span) in &self.values {
            edits.push((at..span.start, std::mem::replace(&mut between, " OR ".to_owned())));
            match value {
                // SQL doubles a quote within a text.
                SearchText::Quoted(text) if self.query[span.clone()].starts_with('\'') => {
                    edits.push((span.clone(), listed(&text.replace("''", "'"))));
                }
                SearchText::Quoted(text) => edits.push((span.clone(), listed(text))),
                _ => {}
            }
            at = span.end;
        }
        edits.push((at..self.end, format!("){after}")));
        edits
    }
}

/// The text after a keyword in any case.
fn without_keyword<'t>(text: &'t str, keyword: &str) -> Option<&'t str> {
    let (word, rest) = text.trim_start_matches(is_blank).split_at_checked(keyword.len())?;
    word.eq_ignore_ascii_case(keyword).then_some(rest)
}
