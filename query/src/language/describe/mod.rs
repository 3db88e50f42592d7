//! Describes a query without running it, so that an editor needs no grammar of its own: how the
//! parser reads each part, what the result is, and what can stand at the caret.

mod clauses;
mod complete;
mod read;
#[cfg(test)]
mod tests;

pub use clauses::{Clause, Term};
pub use complete::{Completion, Suggestion};

use super::marks::Mark;
use super::query::Query;

/// What the parser knows about a query, which may be unfinished or wrong.
#[derive(Clone, Debug, PartialEq)]
pub struct Description {
    /// The parts of the query in their order, also those after an error.
    pub marks: Vec<Mark>,
    /// What is wrong, and its byte offset.
    pub error: Option<(String, usize)>,
    /// What the query returns. `None` if it has an error.
    pub result: Option<ResultKind>,
    /// Whether a tail takes the query.
    pub can_tail: bool,
    /// The end of the filter: the first `|`, or the end of the query.
    pub filter_end: usize,
    /// The end of the part that passes records: the `|` of the first step that does not.
    pub records_end: usize,
    /// The filter, and each `where` on records.
    pub clauses: Vec<Clause>,
    /// The words and phrases that the filter searches for, in lower case.
    pub words: Vec<String>,
    /// What can stand at the caret.
    pub completion: Option<Completion>,
}

/// What a query returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultKind {
    /// Logs and spans.
    Records,
    /// Rows and columns.
    Table,
    /// The patterns of messages.
    Patterns,
}

/// Describes a query. `caret` is a byte offset, at which the query is being typed.
pub fn describe(query: &str, caret: Option<usize>) -> Description {
    let marks = read::marks(query);
    let outcome = Query::read(query);
    let result = outcome.as_ref().ok().map(result_of);
    let clauses = clauses::of(query, &marks);
    let filter_end = clauses[0].range.end;
    Description {
        error: outcome.err().map(|error| (error.message, error.position)),
        result,
        can_tail: result == Some(ResultKind::Records),
        filter_end,
        records_end: filter_end,
        words: clauses::searched_words(query, &marks),
        clauses,
        completion: caret.and_then(|caret| complete::at(query, caret)),
        marks,
    }
}

fn result_of(query: &Query) -> ResultKind {
    if query.asks_for_patterns() {
        ResultKind::Patterns
    } else if query.makes_table() {
        ResultKind::Table
    } else {
        ResultKind::Records
    }
}
