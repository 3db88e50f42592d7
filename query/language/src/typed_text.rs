//! Reads the text that a user has typed: needle's language, LogQL, TraceQL, or a mix of habits.

use needle_model::predicate::RecordFilter;

use super::error::LanguageError;
use super::foreign::{KnownKeys, Translated};
use super::progress::Progress;
use super::query::{Query, in_query};
use super::translation::Translation;
use super::{habits, logql, parser, traceql};
use crate::limits::QUERY_BYTES_MAX;
use crate::query_error::QueryError;

impl Query {
    /// Parses a query. An empty one matches everything.
    pub fn parse(text: &str) -> Result<Query, QueryError> {
        Query::read(text).map_err(|error| in_query(error, text))
    }

    /// Parses a query that tests each record by itself, such as that of a drop rule.
    pub fn parse_filter(text: &str) -> Result<RecordFilter, String> {
        let query = Query::parse(text.trim()).map_err(|error| error.to_string())?;
        let problem = if query.text().is_empty() {
            "the query is empty: give one such as service:checkout"
        } else if query.is_pasted() {
            "the query is LogQL or TraceQL: write it in the language of needle"
        } else if query.has_steps()
            || query.asks_for_patterns()
            || query.asks_for_requests()
            || seems_to_have_relation(text)
        {
            "the query must test each record by itself: remove steps after `|`, relations, \
             is:request and is:failed"
        } else {
            return Ok(RecordFilter::new(query.text(), query.filter.clone()));
        };
        Err(problem.to_owned())
    }

    /// The same as [`Query::parse`], where the names of another language mean these keys.
    pub fn parse_with(text: &str, keys: &KnownKeys) -> Result<Query, QueryError> {
        Query::read_with(text, keys).map_err(|error| in_query(error, text))
    }

    pub(super) fn read(typed: &str) -> Result<Query, LanguageError> {
        Query::read_with(typed, &KnownKeys::default())
    }

    pub(super) fn read_with(typed: &str, keys: &KnownKeys) -> Result<Query, LanguageError> {
        let translation = translated(typed, keys)?;
        let read = |it: &Translation| Query::of(it).map_err(|error| it.typed_error(error));
        read(&translation).map_err(|error| {
            // Only a translation of the parts knows the position of an error in a selector.
            let parts = translation.is_whole.then(|| habits::translate(typed).ok()).flatten();
            let placed = parts.and_then(|parts| read(&parts).err());
            placed.filter(|it| it.message == error.message).unwrap_or(error)
        })
    }

    /// The position of the `|` that ends the filter of a text, whatever follows it. `None` if there
    /// is none, or if the filter is invalid.
    pub fn pipe_position(text: &str) -> Option<usize> {
        let translation = translated(text, &KnownKeys::default()).ok().filter(|it| !it.is_whole)?;
        let (_, end) =
            parser::Parser::new(&translation.translated, &Progress::default()).query().ok()?;
        (end < translation.translated.len()).then(|| translation.typed_position(end))
    }
}

/// The text in needle's syntax.
fn translated(text: &str, keys: &KnownKeys) -> Result<Translation, LanguageError> {
    if text.len() > QUERY_BYTES_MAX {
        let message =
            format!("the query has {} bytes, more than {QUERY_BYTES_MAX}: shorten it", text.len());
        return Err(LanguageError { message, position: QUERY_BYTES_MAX });
    }
    match pasted(text, keys).transpose()? {
        Some(translated) => Ok(Translation::whole(text, translated)),
        None => habits::translate(text),
    }
}

/// The translation of a whole text that was pasted from LogQL or TraceQL; none if it is neither.
fn pasted(text: &str, keys: &KnownKeys) -> Option<Translated<String>> {
    if !text.contains('{') && !text.trim_start().starts_with("vector(") {
        return None;
    }
    match logql::pasted(text, keys) {
        Some(Ok(translated)) => Some(Ok(translated)),
        Some(Err(error)) => traceql::pasted(text, keys).filter(Result::is_ok).or(Some(Err(error))),
        None => traceql::pasted(text, keys),
    }
}

/// Before a `|`, `journey(…)` is a word and a condition. Negated, it would hide nothing.
fn seems_to_have_relation(text: &str) -> bool {
    let calls = text.split('"').step_by(2).flat_map(|unquoted| unquoted.rsplit('(').skip(1));
    let mut names = calls.filter_map(|before| before.rsplit([' ', '-', '!']).next());
    names.any(|name| habits::RELATIONS.contains(&name))
}
