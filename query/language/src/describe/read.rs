//! Reads a query to its end, whatever is wrong with it.

use crate::error::LanguageError;
use crate::lexer::{ConditionEnd, Lexer, LexerState};
use crate::limits::QUERY_BYTES_MAX;
use crate::marks::{Mark, MarkKind};
use crate::parser::Parser;
use crate::progress::Progress;
use crate::steps;
use crate::token::{SearchText, Token, is_blank};

/// The parts of a query.
pub(super) fn marks(query: &str) -> Vec<Mark> {
    let progress = Progress::default();
    read(query, &progress);
    progress.into_marks()
}

/// Runs the parsers. After an error, the lexer of conditions reads the rest of that step, and the
/// parser of steps starts again at the next. A query that is too long is not read.
pub(super) fn read(query: &str, progress: &Progress) {
    if query.len() > QUERY_BYTES_MAX {
        return;
    }
    let mut at = match Parser::new(query, progress).query() {
        Ok((_, end)) => end,
        Err(_) => rest_of_step(query, progress),
    };
    while at < query.len() && steps::parse(query, at, progress).is_err() {
        let rest = query[progress.marked_end()..].trim_start_matches(is_blank);
        if rest.trim_end_matches(is_blank).eq_ignore_ascii_case("patterns") {
            let start = query.len() - rest.len();
            return progress.mark(start..start + "patterns".len(), MarkKind::Step);
        }
        at = rest_of_step(query, progress);
        progress.restart();
    }
}

/// Marks the text from the last mark to the next `|`, and returns its position.
fn rest_of_step(query: &str, progress: &Progress) -> usize {
    loop {
        let start = match tokens(query, progress) {
            Ok(end) => return end,
            Err(error) => error.position,
        };
        // The lexer fails at a list in another syntax, and at an open quote, which takes the rest.
        let rest = &query[start..];
        match rest.find(is_blank).filter(|_| rest.starts_with(['[', '{'])) {
            Some(length) => progress.mark(start..start + length, MarkKind::Value),
            None => progress.mark(start..query.len(), MarkKind::Text),
        }
    }
}

fn tokens(query: &str, progress: &Progress) -> Result<usize, LanguageError> {
    let from = progress.marked_end();
    let mut lexer = Lexer::within_step(query, from, ConditionEnd::Pipe).marking(progress);
    loop {
        match lexer.token(LexerState::Term)? {
            (Token::End, end) => return Ok(end),
            (Token::Key { .. }, _) if lexer.opens_list().is_none() => _ = lexer.value()?,
            _ => {}
        }
    }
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
