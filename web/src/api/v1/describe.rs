//! Implements `GET /api/v1/query`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::parameters::{CurrentTenant, Parameters, number};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::{Timeout, Web};

/// The query to describe.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DescribeParameters {
    /// The query. It may be unfinished or wrong.
    #[param(example = "level>=warn | count() by service")]
    q: Option<String>,
    /// The byte offset of the caret in `q`, for `completion`.
    #[param(value_type = Option<usize>)]
    position: Option<String>,
}

/// What the parser knows about a query. All offsets are in bytes, and ends are exclusive.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct QueryDescription {
    /// The parts of the query in their order, also those after an error.
    tokens: Vec<QueryToken>,
    /// The first error.
    #[schema(required)]
    error: Option<QueryFault>,
    /// What the query returns; null if it has an error.
    #[schema(required)]
    result: Option<QueryResult>,
    /// Whether `GET /api/v1/tail` takes the query.
    can_tail: bool,
    /// Whether a step orders the records, so that they have no further page.
    sorted: bool,
    /// The names that the query gives to new fields of the records.
    fields: Vec<String>,
    /// Whether a further condition that is not about `fields` keeps the same records in the filter
    /// as in a `where` after the steps.
    filter_takes_conditions: bool,
    /// What each column of the table is.
    columns: Vec<QueryColumnRole>,
    /// The query in needle's syntax, if it is written in that of another tool. Then `filter_end`,
    /// `records_end` and `clauses` refer to this text.
    #[schema(required)]
    translated: Option<String>,
    /// The end of the filter: the first `|`, or the end of the query.
    filter_end: usize,
    /// The end of the part that passes records: the `|` of the first step that does not.
    records_end: usize,
    /// The filter, and each `where` on records.
    clauses: Vec<QueryClause>,
    /// The words and phrases that the filter searches for, in lower case.
    words: Vec<String>,
    /// What can stand at `position`; null without it, and within a word or a phrase.
    #[schema(required)]
    completion: Option<QueryCompletion>,
    /// The ids that the filter asks for, also if the query has an error. A client searches all time
    /// for them. Null with `position`, so that a completion does not wait for the id index.
    #[schema(required)]
    ids: Option<Vec<QueryId>>,
}

/// An id in a query.
#[derive(Debug, Serialize, ToSchema)]
struct QueryId {
    /// The id, without the header or the punctuation around it.
    id: String,
    /// Whether its field or its form says that it is an id. Otherwise only the index does.
    certain: bool,
    /// Whether a record of any time carries it.
    carried: bool,
}

/// A part of a query.
#[derive(Debug, Serialize, ToSchema)]
struct QueryToken {
    start: usize,
    end: usize,
    kind: QueryTokenKind,
}

/// What a part of a query is: a `word` to search for, a `text` in quotes, a `value` that a field is
/// compared with, and so on.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum QueryTokenKind {
    Word,
    Text,
    Regex,
    Field,
    Value,
    Operator,
    Keyword,
    Punctuation,
    Pipe,
    Step,
    Function,
    Relation,
}

/// What is wrong with a query.
#[derive(Debug, Serialize, ToSchema)]
struct QueryFault {
    /// What is wrong, and what to do about it.
    message: String,
    position: usize,
}

/// What a query returns. `GET /api/v1/aggregate` answers a `table`, `GET /api/v1/patterns` answers
/// `patterns`, and all other routes take `records`.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum QueryResult {
    Records,
    Table,
    Patterns,
}

/// A `group` says what its row is about, a `value` was computed for it, and an `id` opens a
/// journey.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum QueryColumnRole {
    Group,
    Value,
    Id,
}

/// The filter or a `where`, with the blanks after it. A `where` begins with its `|`.
#[derive(Debug, Serialize, ToSchema)]
struct QueryClause {
    start: usize,
    end: usize,
    /// Whether an OR joins some of its terms. Otherwise all of them have to be true.
    has_or: bool,
    /// The conditions outside of all parentheses.
    terms: Vec<QueryTerm>,
}

/// One condition, with its negation.
#[derive(Debug, Serialize, ToSchema)]
struct QueryTerm {
    start: usize,
    end: usize,
    negated: bool,
    /// The field that it tests.
    #[schema(required)]
    field: Option<String>,
    /// The value, if the field is tested for exactly one.
    #[schema(required)]
    value: Option<String>,
}

/// What can replace the text from `start` to `position`.
#[derive(Debug, Serialize, ToSchema)]
struct QueryCompletion {
    start: usize,
    /// That text, without a quote or escapes.
    typed: String,
    /// Whether a name of `GET /api/v1/fields` can stand here.
    field: bool,
    /// Whether a condition begins here, so that an operator follows a name.
    condition: bool,
    /// The field whose values can stand here. `GET /api/v1/fields/{name}/values` takes it.
    #[schema(required)]
    values_of: Option<String>,
    /// The words of the language and the names from earlier steps that begin with `typed`.
    suggestions: Vec<QuerySuggestion>,
}

/// A word that can stand at `position`.
#[derive(Debug, Serialize, ToSchema)]
struct QuerySuggestion {
    label: String,
    /// The word with what has to follow it, such as a parenthesis.
    text: String,
    kind: QueryTokenKind,
    /// What it means, in one line.
    help: &'static str,
}

/// Describes a query without running it: its tokens, its error, its result, and what can stand at
/// the caret.
#[utoipa::path(
    get,
    path = "/api/v1/query",
    tag = "records",
    params(DescribeParameters),
    responses(
        (status = 200, description = "Also for a wrong query", body = QueryDescription),
        (status = 400, description = "Bad parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn describe(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Parameters(parameters): Parameters<DescribeParameters>,
) -> Result<Response, ApiError> {
    let text = parameters.q.unwrap_or_default();
    let caret = number("position", parameters.position, text.len())?;
    if let Some(caret) = caret.filter(|caret| !text.is_char_boundary(*caret)) {
        let hint = "it is within a character: count the bytes of whole characters".to_owned();
        return Err(ApiError::Parameter { name: "position", value: caret.to_string(), hint });
    }
    let ids = match caret {
        Some(_) => None,
        None => Some(
            web.within(Timeout::default(), web.engine().query_ids(&tenant, text.clone())).await?,
        ),
    };
    let id = |query::QueryId { id, is_certain, is_carried }| QueryId {
        id,
        certain: is_certain,
        carried: is_carried,
    };
    let ids = ids.map(|ids| ids.into_iter().map(id).collect());
    // LogQL and TraceQL have braces. A client may keep their translation, or start a tail with it.
    let keys = match text.contains('{') {
        true => web.within(Timeout::default(), web.engine().known_keys(&tenant, true)).await?,
        false => query::KnownKeys::default(),
    };
    let described = move || query::describe_with(&text, caret, &keys);
    Ok(response::json(move || QueryDescription { ids, ..described().into() }).await)
}

impl From<query::Description> for QueryDescription {
    fn from(found: query::Description) -> QueryDescription {
        let token = |query::Mark { range, kind }| QueryToken {
            start: range.start,
            end: range.end,
            kind: kind.into(),
        };
        let (outcome, error) = match found.outcome {
            Ok(outcome) => (outcome, None),
            Err((message, position)) => {
                (Default::default(), Some(QueryFault { message, position }))
            }
        };
        let role = |role| match role {
            query::ColumnRole::Group => QueryColumnRole::Group,
            query::ColumnRole::Value => QueryColumnRole::Value,
            query::ColumnRole::Id => QueryColumnRole::Id,
        };
        QueryDescription {
            tokens: found.marks.into_iter().map(token).collect(),
            result: error.is_none().then_some(match outcome.result {
                query::ResultKind::Records => QueryResult::Records,
                query::ResultKind::Table => QueryResult::Table,
                query::ResultKind::Patterns => QueryResult::Patterns,
            }),
            error,
            can_tail: outcome.can_tail,
            sorted: outcome.sorted,
            fields: outcome.fields,
            filter_takes_conditions: outcome.filter_takes_conditions,
            columns: outcome.columns.into_iter().map(role).collect(),
            translated: found.translated,
            filter_end: found.filter_end,
            records_end: found.records_end,
            clauses: found.clauses.into_iter().map(QueryClause::from).collect(),
            words: found.words,
            completion: found.completion.map(QueryCompletion::from),
            ids: None,
        }
    }
}

impl From<query::MarkKind> for QueryTokenKind {
    fn from(kind: query::MarkKind) -> QueryTokenKind {
        use query::MarkKind;
        match kind {
            MarkKind::Word => QueryTokenKind::Word,
            MarkKind::Text => QueryTokenKind::Text,
            MarkKind::Regex => QueryTokenKind::Regex,
            MarkKind::Field => QueryTokenKind::Field,
            MarkKind::Value => QueryTokenKind::Value,
            MarkKind::Operator => QueryTokenKind::Operator,
            MarkKind::Keyword => QueryTokenKind::Keyword,
            MarkKind::Punctuation => QueryTokenKind::Punctuation,
            MarkKind::Pipe => QueryTokenKind::Pipe,
            MarkKind::Step => QueryTokenKind::Step,
            MarkKind::Function => QueryTokenKind::Function,
            MarkKind::Relation => QueryTokenKind::Relation,
        }
    }
}

impl From<query::Clause> for QueryClause {
    fn from(query::Clause { range, has_or, terms }: query::Clause) -> QueryClause {
        let term = |query::Term { range, negated, field, value }| QueryTerm {
            start: range.start,
            end: range.end,
            negated,
            field,
            value,
        };
        let terms = terms.into_iter().map(term).collect();
        QueryClause { start: range.start, end: range.end, has_or, terms }
    }
}

impl From<query::Completion> for QueryCompletion {
    fn from(found: query::Completion) -> QueryCompletion {
        let query::Completion { start, typed, field, condition, values_of, suggestions } = found;
        let suggestion = |query::Suggestion { label, text, kind, help }| QuerySuggestion {
            label,
            text,
            kind: kind.into(),
            help,
        };
        let suggestions = suggestions.into_iter().map(suggestion).collect();
        QueryCompletion { start, typed, field, condition, values_of, suggestions }
    }
}
