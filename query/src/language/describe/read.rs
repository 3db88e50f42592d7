//! Reads a query to its end, whatever is wrong with it.

use crate::language::error::LanguageError;
use crate::language::lexer::{Lexer, LexerState};
use crate::language::marks::{Mark, MarkKind};
use crate::language::token::{SearchText, Token, is_blank};
use crate::limits::QUERY_BYTES_MAX;

/// The parts of a query. A query that is too long has none.
pub(super) fn marks(query: &str) -> Vec<Mark> {
    let mut marks = Vec::new();
    let mut at = if query.len() > QUERY_BYTES_MAX { query.len() } else { 0 };
    while at < query.len() {
        match conditions(query, at, &mut marks) {
            Ok(end) => {
                marks.extend((end < query.len()).then(|| mark(end, end + 1, MarkKind::Pipe)));
                break;
            }
            Err(error) => at = unreadable(query, at + error.position, &mut marks),
        }
    }
    marks
}

/// Marks the text at which the lexer fails, and returns its end. An open quote takes the rest.
fn unreadable(query: &str, start: usize, marks: &mut Vec<Mark>) -> usize {
    let rest = &query[start..];
    let (length, kind) = if rest.starts_with(['[', '{']) {
        (rest.find(is_blank).unwrap_or(rest.len()), MarkKind::Value)
    } else {
        (rest.len(), MarkKind::Text)
    };
    marks.push(mark(start, start + length, kind));
    start + length
}

/// Marks the conditions from `from` on, and returns their end. An error's position begins there.
fn conditions(query: &str, from: usize, marks: &mut Vec<Mark>) -> Result<usize, LanguageError> {
    let text = &query[from..];
    let mut lexer = Lexer::new(text);
    let mut push = |start, end, kind| marks.push(mark(from + start, from + end, kind));
    let mut list_depth = 0_usize;
    loop {
        let place = if list_depth > 0 { LexerState::Value } else { LexerState::Term };
        let (token, start) = lexer.token(place)?;
        let end = lexer.end();
        match token {
            Token::End => return Ok(from + start),
            Token::Open => {
                list_depth += usize::from(list_depth > 0);
                push(start, end, MarkKind::Punctuation);
            }
            Token::Close => {
                list_depth = list_depth.saturating_sub(1);
                push(start, end, MarkKind::Punctuation);
            }
            Token::And | Token::Or | Token::Not => push(start, end, MarkKind::Keyword),
            Token::Text(found) => push(start, end, kind_of(&found, list_depth > 0)),
            Token::Key { .. } => {
                let key = text[start..end].trim_end_matches(is_blank);
                let name = key.trim_end_matches([':', '=', '<', '>', '!', '~']);
                push(start, start + name.trim_end_matches(is_blank).len(), MarkKind::Field);
                push(start + name.len(), start + key.len(), MarkKind::Operator);
                if let Some(opens) = lexer.opens_list() {
                    list_depth = 1;
                    push(opens, opens + 1, MarkKind::Punctuation);
                } else if let Some((value, start)) = lexer.value()? {
                    push(start, lexer.end(), kind_of(&value, true));
                }
            }
        }
    }
}

fn kind_of(text: &SearchText, is_value: bool) -> MarkKind {
    match text {
        SearchText::Quoted(_) => MarkKind::Text,
        SearchText::Regex { .. } => MarkKind::Regex,
        SearchText::Bare { .. } if is_value => MarkKind::Value,
        SearchText::Bare { .. } => MarkKind::Word,
    }
}

fn mark(start: usize, end: usize, kind: MarkKind) -> Mark {
    Mark { range: start..end, kind }
}

/// A name or a value without its quotes and escapes.
pub(super) fn unquoted(written: &str) -> Option<SearchText> {
    Lexer::new(written).text(LexerState::Term).ok().map(SearchText::without_trailing_noise)
}

/// The name that a mark of a field stands for.
pub(super) fn name_of(written: &str) -> String {
    match unquoted(written) {
        Some(SearchText::Quoted(name)) => name,
        _ => written.to_owned(),
    }
}
