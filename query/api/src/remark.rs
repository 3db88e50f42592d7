//! Defines the notes of an answer as data, and the searches that the server suggests.

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::record::Record;
use crate::time::{self, Rfc3339Time};

/// A note of an answer, with what a client needs to act on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Remark {
    /// What it is about.
    pub kind: RemarkKind,
    /// The whole sentence. Names and queries stand in backticks.
    pub text: String,
    /// The query that the text offers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub query: Option<String>,
}

/// What a remark is about. A later version may add kinds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RemarkKind {
    /// Percentiles come from sketches.
    Approximate,
    /// `query` finds records that the query of the client does not find.
    Looser,
    /// The query has matches, but only outside of the time range.
    OtherTime,
    /// Records match the filter, but none passes the steps.
    Steps,
    /// The time ran out before `query` was tried on all records.
    Untried,
    /// Neither the query nor a looser one has a match, at any time.
    Nothing,
    /// Anything else.
    #[default]
    #[serde(other)]
    Warning,
}

impl Remark {
    /// A remark that offers no query.
    pub fn new(kind: RemarkKind, text: impl Into<String>) -> Remark {
        Remark { kind, text: text.into(), query: None }
    }

    /// A remark whose text gives a reason and then offers a query.
    pub fn offer(kind: RemarkKind, reason: &str, query: String) -> Remark {
        Remark { kind, text: format!("{reason}: try `{query}`"), query: Some(query) }
    }
}

/// What other searches than that of the client find.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct SuggestionsAnswer {
    /// The results. An empty list means that the server has nothing to add to the matches.
    pub remarks: Vec<SuggestedSearch>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A remark with the records that it is about.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct SuggestedSearch {
    /// What was found.
    #[serde(flatten)]
    pub remark: Remark,
    /// The start of a time range with these records. Absent if they are in that of the client.
    #[serde(skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub start: Option<UnixNanos>,
    /// The end of that time range, exclusive.
    #[serde(skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub end: Option<UnixNanos>,
    /// The number of records that the client has not found. It is a lower bound if the time ran
    /// out, and the text then says "at least".
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub count: Option<u64>,
    /// The newest of them, with its `row`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub example: Option<Box<Record>>,
}

impl From<Remark> for SuggestedSearch {
    fn from(remark: Remark) -> SuggestedSearch {
        SuggestedSearch { remark, ..SuggestedSearch::default() }
    }
}
