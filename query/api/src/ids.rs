//! Answers about ids.

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::time::{self, Rfc3339Time};

/// Ids that begin so.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IdsAnswer {
    /// The most recently seen first; 20 at most.
    pub ids: Vec<FoundId>,
    /// Whether there are more than these.
    pub more: bool,
    /// Where the searched time begins; null when the store is empty and no time was given.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub start: Option<UnixNanos>,
    /// Where it ends.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub end: Option<UnixNanos>,
    /// What was searched.
    pub completeness: Completeness,
}

/// One id. `GET /api/v1/journey/{id}` opens it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FoundId {
    /// As it was sent.
    pub id: String,
    /// What it is the id of.
    pub kind: FoundIdKind,
    /// The latest record in the searched time that has it.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub last_seen: UnixNanos,
    /// The service that sent this record.
    pub service: String,
}

/// What an id is the id of.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum FoundIdKind {
    /// A trace.
    Trace,
    /// A request, or something else that several records share.
    Request,
    /// A span.
    Span,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The stored ids that a text means. There are none if it is a query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct IdsInText {
    /// In the order of the text; 20 at most.
    pub ids: Vec<MeantId>,
    /// Whether there are more.
    pub more: bool,
    /// Whether all records were asked for the ids.
    pub completeness: Completeness,
}

/// An id that records carry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct MeantId {
    /// The id.
    pub id: String,
    /// Number of its records. Null if it was found by its beginning.
    #[schema(required)]
    pub records: Option<u64>,
    /// What it is the id of, if it was found by its beginning.
    #[schema(required)]
    pub kind: Option<FoundIdKind>,
    /// Then also the service of its latest record.
    #[schema(required)]
    pub service: Option<String>,
}
