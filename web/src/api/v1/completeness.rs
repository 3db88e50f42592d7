//! Describes whether a response is complete.

use needle_query as query;
use serde::Serialize;
use utoipa::ToSchema;

use super::time::Rfc3339Time;

/// Which data was searched, and what is missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Completeness {
    /// Whether the response is complete.
    pub(crate) state: CompletenessState,
    /// The reasons why it is not, as text.
    pub(crate) reasons: Vec<String>,
    /// Number of shards that were read, or skipped because of their index, time range or ids.
    pub(crate) shards_searched: usize,
    /// Number of shards that could not be read.
    pub(crate) shards_failed: usize,
    /// Only if the query has timed out: the time for which the response is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(crate) covered: Option<CoveredTime>,
}

/// A part of the time range of a query. It has one of the two bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct CoveredTime {
    /// Inclusive.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    start: Option<Rfc3339Time>,
    /// Exclusive.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    end: Option<Rfc3339Time>,
}

/// Whether a response is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CompletenessState {
    /// All stored records were searched.
    Complete,
    /// More records of this journey may still arrive.
    Arriving,
    /// Some data could not be searched.
    Partial,
}

impl From<query::Completeness> for Completeness {
    fn from(completeness: query::Completeness) -> Completeness {
        let query::Completeness { state, reasons, shards_searched, shards_failed, covered } =
            completeness;
        let covered = covered.map(|covered| match covered {
            query::CoveredTime::From(time) => CoveredTime { start: Some(time.into()), end: None },
            query::CoveredTime::Until(time) => CoveredTime { start: None, end: Some(time.into()) },
        });
        Completeness { state: state.into(), reasons, shards_searched, shards_failed, covered }
    }
}

impl From<query::CompletenessState> for CompletenessState {
    fn from(state: query::CompletenessState) -> CompletenessState {
        match state {
            query::CompletenessState::Complete => CompletenessState::Complete,
            query::CompletenessState::Arriving => CompletenessState::Arriving,
            query::CompletenessState::Partial => CompletenessState::Partial,
        }
    }
}
