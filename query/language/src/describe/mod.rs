//! Describes a query without running it, so that an editor needs no grammar of its own: how the
//! parser reads each part, what the result is, and what can stand at the caret.

mod clauses;
mod complete;
mod outcome;
mod read;
#[cfg(test)]
mod tests;

pub(super) use outcome::roles;

use std::collections::HashMap;

use needle_api::{Description, QueryFault, QueryToken};

use super::foreign::KnownKeys;
use super::marks::Mark;
use super::query::Query;

/// Describes a query. `caret` is a byte offset, at which the query is being typed.
pub fn describe(typed: &str, caret: Option<usize>) -> Description {
    describe_with(typed, caret, &KnownKeys::default())
}

/// The same, where the names of another language mean these keys.
pub fn describe_with(typed: &str, caret: Option<usize>, keys: &KnownKeys) -> Description {
    let query = Query::read_with(typed, keys);
    let text = query.as_ref().map_or(typed, Query::translated_text);
    let marks = read::marks(text);
    let records_end = query.as_ref().map_or(text.len(), Query::records_end);
    let clauses = clauses::of(text, &marks, records_end);
    let translated = query.as_ref().ok().filter(|_| text != typed);
    let outcome = match &query {
        Ok(query) => outcome::of(query),
        Err(error) => {
            let fault = QueryFault { message: error.message.clone(), position: error.position };
            Description { error: Some(fault), ..Description::default() }
        }
    };
    let words = clauses::searched_words(text, &marks);
    let marks = match translated {
        Some(query) => typed_marks(query, &marks),
        None => marks,
    };
    let token = |Mark { range, kind }| QueryToken { start: range.start, end: range.end, kind };
    Description {
        tokens: marks.into_iter().map(token).collect(),
        completion: caret.and_then(|caret| complete::at(typed, caret)),
        translated: translated.map(|_| text.to_owned()),
        filter_end: clauses[0].end,
        records_end,
        words,
        clauses,
        ..outcome
    }
}

/// The marks of a query in another syntax. A part with a counterpart in the translation has the
/// kind of that, as `or` has that of `OR`.
fn typed_marks(query: &Query, translated: &[Mark]) -> Vec<Mark> {
    let typed = |Mark { range, kind }: &Mark| {
        (query.typed_position(range.start)..query.typed_position(range.end), *kind)
    };
    let kinds: HashMap<_, _> = translated.iter().map(typed).collect();
    let mut marks = read::marks(query.text());
    for mark in &mut marks {
        mark.kind = kinds.get(&mark.range).copied().unwrap_or(mark.kind);
    }
    marks
}
