//! Defines what SQL statements need to know of journeys. The query crate stitches them.

use std::sync::Arc;

use needle_storage::Coverage;
use needle_storage::model::{RecordId, SpanKind, StatusCode, UnixNanos};
use needle_storage::predicate::Predicate;

use crate::error::SqlError;

/// Receives some journeys.
pub type NamedJourneyVisitor<'a> = dyn FnMut(Vec<NamedJourney>) -> Result<(), SqlError> + 'a;

/// Stitches the journeys that a statement reads.
pub trait JourneyTables: Send + Sync {
    /// Passes the journeys of the seeds to `visit`, in chunks of bounded size.
    fn named_journeys(
        &self,
        seeds: &Seeds,
        with_nodes: bool,
        visit: &mut NamedJourneyVisitor<'_>,
    ) -> Result<Coverage, SqlError>;
}

/// The records whose journeys are wanted.
#[derive(Clone, Debug)]
pub struct Seeds {
    /// Which records match.
    pub predicate: Predicate,
    /// The earliest time.
    pub start: Option<UnixNanos>,
    /// The time after the latest.
    pub end: Option<UnixNanos>,
}

/// A journey with the id that stands for it in SQL.
#[derive(Clone, Debug)]
pub struct NamedJourney {
    /// An id of one of its records that opens it.
    pub id: String,
    /// The seeds whose journey it is.
    pub seeds: Vec<(RecordId, UnixNanos)>,
    /// Its other records.
    pub others: Vec<(RecordId, UnixNanos)>,
    /// Its nodes, if they are wanted.
    pub nodes: Vec<NodeRow>,
}

/// A node as `/api/v1/journey/{id}` has it.
#[derive(Clone, Debug)]
pub struct NodeRow {
    /// Unique in the journey.
    pub node_id: Arc<str>,
    /// None for a root.
    pub parent_node_id: Option<Arc<str>>,
    /// The number of its ancestors.
    pub depth: usize,
    /// Empty for a missing parent.
    pub service: Arc<str>,
    /// The operation.
    pub name: Arc<str>,
    /// The kind of its span.
    pub kind: SpanKind,
    /// As recorded.
    pub start: UnixNanos,
    /// From its start to its end.
    pub duration_ns: i64,
    /// Its share of the time of the journey.
    pub self_time_ns: i64,
    /// Whether it failed.
    pub status: StatusCode,
    /// Whether its position is inferred.
    pub is_inferred: bool,
    /// Whether it is a parent that was not received.
    pub is_missing: bool,
    /// Its span.
    pub record_id: Option<RecordId>,
    /// The number of its log records.
    pub logs: usize,
}
