//! Says which data an answer has searched, and what is missing.

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::{self, Rfc3339Time};

/// Which data was searched, and what is missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Completeness {
    /// Whether the response is complete.
    pub state: CompletenessState,
    /// The reasons why it is not, as text. With `covered`, the first is the timeout.
    pub reasons: Vec<String>,
    /// Number of shards that were read, or skipped because of their index, time range or ids.
    pub shards_searched: usize,
    /// Number of shards that could not be read.
    pub shards_failed: usize,
    /// Only if the query has timed out: the time for which the response is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub covered: Option<CoveredTime>,
}

/// Whether a response is complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CompletenessState {
    /// All stored records were searched.
    #[default]
    Complete,
    /// More records of this journey may still arrive.
    Arriving,
    /// Some data could not be searched.
    #[serde(other)]
    Partial,
}

/// A part of the time range of a query. It has one of the two bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CoveredTime {
    /// Inclusive.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub start: Option<UnixNanos>,
    /// Exclusive.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time")]
    #[schema(nullable = false, value_type = Option<Rfc3339Time>)]
    pub end: Option<UnixNanos>,
}

impl From<needle_model::CoveredTime> for CoveredTime {
    fn from(covered: needle_model::CoveredTime) -> CoveredTime {
        match covered {
            needle_model::CoveredTime::From(time) => CoveredTime { start: Some(time), end: None },
            needle_model::CoveredTime::Until(time) => CoveredTime { start: None, end: Some(time) },
        }
    }
}

/// Adds the notes or reasons that a list does not have yet.
pub fn add_new(known: &mut Vec<String>, notes: Vec<String>) {
    for note in notes {
        if !known.contains(&note) {
            known.push(note);
        }
    }
}

impl Completeness {
    /// Adds what another query has not searched.
    pub fn include(&mut self, other: Completeness) {
        if other.state == CompletenessState::Partial {
            self.state = other.state;
            self.shards_failed = self.shards_failed.max(other.shards_failed);
            add_new(&mut self.reasons, other.reasons);
        }
        self.shards_searched = self.shards_searched.max(other.shards_searched);
    }

    /// Adds what a further page of the same answer lacks.
    pub fn merge(&mut self, page: Completeness) {
        if page.is_partial() || self.state == CompletenessState::Complete {
            self.state = page.state;
        }
        self.covered = self.covered.or(page.covered);
        add_new(&mut self.reasons, page.reasons);
    }

    /// Removes the timeout of a page whose next page is read.
    pub fn forget_timeout(&mut self) {
        if self.covered.take().is_some() && !self.reasons.is_empty() {
            self.reasons.remove(0);
        }
        if self.reasons.is_empty() {
            self.state = CompletenessState::Complete;
        }
    }

    /// Whether something is known to be missing.
    pub fn is_partial(&self) -> bool {
        self.state == CompletenessState::Partial
    }

    /// The state and its reasons as one line.
    pub fn words(&self) -> String {
        let state = crate::name_of(self.state);
        match self.state {
            CompletenessState::Arriving if self.reasons.is_empty() => {
                format!("{state}: records may still arrive")
            }
            _ if self.reasons.is_empty() => state,
            CompletenessState::Complete => self.reasons.join("; "),
            _ => format!("{state}: {}", self.reasons.join("; ")),
        }
    }
}
