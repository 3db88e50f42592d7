//! What the parser knows about a query.

#![expect(missing_docs, reason = "the comment of each type explains its offsets and its kind")]

use std::ops::Range;

use serde::Serialize;
use utoipa::ToSchema;

/// What the parser knows about a query. All offsets are in bytes, and ends are exclusive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = QueryDescription)]
pub struct Description {
    /// The parts of the query in their order, also those after an error.
    pub tokens: Vec<QueryToken>,
    /// The first error.
    #[schema(required)]
    pub error: Option<QueryFault>,
    /// What the query returns; null if it has an error.
    #[schema(required)]
    pub result: Option<ResultKind>,
    /// Whether `GET /api/v1/tail` takes the query.
    pub can_tail: bool,
    /// Whether a step orders the records, so that they have no further page.
    pub sorted: bool,
    /// The names that the query gives to new fields of the records.
    pub fields: Vec<String>,
    /// Whether a further condition that is not about `fields` keeps the same records in the filter
    /// as in a `where` after the steps.
    pub filter_takes_conditions: bool,
    /// What each column of the table is.
    pub columns: Vec<ColumnRole>,
    /// The query in needle's syntax, if it is written in that of another tool. Then `filter_end`,
    /// `records_end` and `clauses` refer to this text.
    #[schema(required)]
    pub translated: Option<String>,
    /// The end of the filter: the first `|`, or the end of the query.
    pub filter_end: usize,
    /// The end of the part that passes records: the `|` of the first step that does not.
    pub records_end: usize,
    /// The filter, and each `where` on records.
    pub clauses: Vec<Clause>,
    /// The words and phrases that the filter searches for, in lower case.
    pub words: Vec<String>,
    /// What can stand at `position`; null without it, and within a word or a phrase.
    #[schema(required)]
    pub completion: Option<Completion>,
    /// The ids that the filter asks for, also if the query has an error. A client searches all time
    /// for them. Null with `position`, so that a completion does not wait for the id index.
    #[schema(required)]
    pub ids: Option<Vec<QueryId>>,
}

/// An id in a query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct QueryId {
    /// The id, without the header or the punctuation around it.
    pub id: String,
    /// Whether its field or its form says that it is an id. Otherwise only the index does.
    pub certain: bool,
    /// Whether a record of any time carries it.
    pub carried: bool,
}

/// A part of a query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct QueryToken {
    pub start: usize,
    pub end: usize,
    pub kind: MarkKind,
}

/// What a part of a query is: a `word` to search for, a `text` in quotes, a `value` that a field is
/// compared with, and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = QueryTokenKind)]
pub enum MarkKind {
    /// A word to search for.
    Word,
    /// A text in quotes.
    Text,
    /// A regular expression.
    Regex,
    /// The name of a field or of a column.
    Field,
    /// What a field is compared with, if it has no quotes.
    Value,
    /// A comparison or a sign of arithmetic.
    Operator,
    /// `AND`, `OR`, `NOT`, their signs, and the words within a step, such as `by`.
    Keyword,
    /// A parenthesis or a comma.
    Punctuation,
    /// The `|` before a step.
    Pipe,
    /// The name of a step.
    Step,
    /// The name of a function.
    Function,
    /// The name of a relation.
    Relation,
}

/// What is wrong with a query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct QueryFault {
    /// What is wrong, and what to do about it.
    pub message: String,
    pub position: usize,
}

/// What a query returns. `GET /api/v1/aggregate` answers a `table`, `GET /api/v1/patterns` answers
/// `patterns`, and all other routes take `records`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = QueryResult)]
pub enum ResultKind {
    /// Logs and spans.
    Records,
    /// Rows and columns.
    Table,
    /// The patterns of messages.
    Patterns,
}

/// A `group` says what its row is about, a `value` was computed for it, and an `id` opens a
/// journey.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = QueryColumnRole)]
pub enum ColumnRole {
    /// It says what its row is about.
    Group,
    /// It was computed for its row.
    Value,
    /// It holds an id that opens a journey.
    Id,
}

/// The filter or a `where`, with the spaces after it. A `where` begins with its `|`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = QueryClause)]
pub struct Clause {
    pub start: usize,
    pub end: usize,
    /// Whether an OR joins some of its terms. Otherwise all of them have to be true.
    pub has_or: bool,
    /// The conditions outside of all parentheses.
    pub terms: Vec<Term>,
}

/// One condition, with its negation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = QueryTerm)]
pub struct Term {
    pub start: usize,
    pub end: usize,
    pub negated: bool,
    /// The field that it tests.
    #[schema(required)]
    pub field: Option<String>,
    /// The value, if the field is tested for exactly one.
    #[schema(required)]
    pub value: Option<String>,
}

/// What can replace the text from `start` to `position`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = QueryCompletion)]
pub struct Completion {
    pub start: usize,
    /// That text, without a quote or escapes.
    pub typed: String,
    /// Whether a name of `GET /api/v1/fields` can stand here.
    pub field: bool,
    /// Whether a condition begins here, so that an operator follows a name.
    pub condition: bool,
    /// The field whose values can stand here. `GET /api/v1/fields/{name}/values` takes it.
    #[schema(required)]
    pub values_of: Option<String>,
    /// The words of the language and the names from earlier steps that begin with `typed`.
    pub suggestions: Vec<Suggestion>,
}

/// A word that can stand at `position`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = QuerySuggestion)]
pub struct Suggestion {
    pub label: String,
    /// The word with what has to follow it, such as a parenthesis.
    pub text: String,
    pub kind: MarkKind,
    /// What it means, in one line.
    pub help: &'static str,
}

impl Term {
    /// Its text, with the negation.
    pub fn range(&self) -> Range<usize> {
        self.start..self.end
    }
}
