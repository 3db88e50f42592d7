//! Describes a query without running it, so that an editor needs no grammar of its own: how the
//! parser reads each part, what the result is, and what can stand at the caret.

mod clauses;
mod complete;
mod outcome;
mod read;
#[cfg(test)]
mod tests;

pub use clauses::{Clause, Term};
pub use complete::{Completion, Suggestion};
pub(super) use outcome::roles;
pub use outcome::{ColumnRole, Outcome, ResultKind};

use std::collections::HashMap;

use super::foreign::KnownKeys;
use super::marks::Mark;
use super::query::Query;

/// What the parser knows about a query, which may be unfinished or wrong.
#[derive(Clone, Debug, PartialEq)]
pub struct Description {
    /// The parts of the query in their order, also those after an error.
    pub marks: Vec<Mark>,
    /// What the query returns, or what is wrong with it and the byte offset of that.
    pub outcome: Result<Outcome, (String, usize)>,
    /// What can stand at the caret.
    pub completion: Option<Completion>,
    /// The query in needle's syntax, if it is written in that of another tool. The offsets below
    /// refer to it.
    pub translated: Option<String>,
    /// The end of the filter: the first `|`, or the end of the query.
    pub filter_end: usize,
    /// The end of the part that passes records: the `|` of the first step that does not.
    pub records_end: usize,
    /// The filter, and each `where` on records.
    pub clauses: Vec<Clause>,
    /// The words and phrases that the filter searches for, in lower case.
    pub words: Vec<String>,
}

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
    Description {
        outcome: match &query {
            Ok(query) => Ok(outcome::of(query)),
            Err(error) => Err((error.message.clone(), error.position)),
        },
        completion: caret.and_then(|caret| complete::at(typed, caret)),
        translated: translated.map(|_| text.to_owned()),
        filter_end: clauses[0].range.end,
        records_end,
        words: clauses::searched_words(text, &marks),
        clauses,
        marks: match translated {
            Some(query) => typed_marks(query, &marks),
            None => marks,
        },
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
