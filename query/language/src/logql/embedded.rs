//! Translates a selector and line filters that stand among needle's own syntax.

use super::parser::Parser;
use super::pipeline::{line_term, pasted_matcher};
use crate::error::LanguageError;
use crate::fields::LINE;
use crate::foreign::{KnownKeys, Translated};
use crate::token::is_blank;

/// A part of a query that is LogQL.
pub(crate) struct Embedded {
    /// In needle's syntax, each with the position of its original. There is at least one.
    pub(crate) conditions: Vec<(usize, String)>,
    pub(crate) end: usize,
}

/// Reads `{a="x"} |= "b"` from a position on, or only the filters if a `|` is there. `patterns`
/// counts the regular expressions of the whole query.
pub(crate) fn embedded(
    query: &str,
    at: usize,
    patterns: &mut usize,
) -> Translated<Option<Embedded>> {
    let mut parser = Parser::embedded(query, at, *patterns);
    let conditions = conditions(&mut parser)?;
    *patterns = parser.patterns;
    let end = query[..parser.scanner.position()].trim_end_matches(is_blank).len();
    Ok((!conditions.is_empty()).then_some(Embedded { conditions, end }))
}

fn conditions(parser: &mut Parser<'_>) -> Translated<Vec<(usize, String)>> {
    let mut conditions = Vec::new();
    if !parser.scanner.rest().starts_with('|') {
        let matchers = match parser.selector() {
            Ok(matchers) if !matchers.is_empty() => matchers,
            Err(error) if parser.is_certain => return Err(error),
            _ => return Ok(conditions),
        };
        for matcher in matchers {
            conditions.push((matcher.position, pasted_matcher(&matcher, &KnownKeys::default())?));
        }
    }
    loop {
        let at = parser.scanner.position();
        let Some(operator) = parser.scanner.sign(&["|=", "!=", "|~", "!~"]) else { break };
        conditions.push((at, line_term(LINE, operator, &parser.line_texts(operator)?)));
    }
    let end = parser.scanner;
    let is_stage = parser.scanner.sign(&["|>", "!>"]).is_some()
        || parser.scanner.has("|") && (parser.stage().is_ok() || parser.is_certain);
    if is_stage {
        let message = "a stage of LogQL needs a query that is all LogQL: remove needle's own \
            conditions and steps, or use `| parse` and `| where`";
        return Err(LanguageError::new(end.position(), message));
    }
    parser.scanner = end;
    Ok(conditions)
}
