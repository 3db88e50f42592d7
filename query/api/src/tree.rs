//! A journey and its nodes.

use std::sync::Arc;

use needle_model::{self as model, Span, SpanKind, StatusCode, UnixNanos};
use serde::{Serialize, Serializer};
use utoipa::ToSchema;

use crate::record::{self, Record};
use crate::time::{self, Rfc3339Time};
use crate::{Failure, Inference, JourneyHead, RecordedException, TargetKind};

/// All records that are connected to an id, as a tree.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Journey {
    /// The properties of the journey as a whole.
    #[serde(flatten)]
    pub head: JourneyHead,
    /// The nodes of this page in pre-order.
    pub nodes: Vec<Node>,
    /// `cursor` for the next page, or null on the last one.
    #[schema(required)]
    pub next_cursor: Option<String>,
}

impl std::ops::Deref for Journey {
    type Target = JourneyHead;

    fn deref(&self) -> &JourneyHead {
        &self.head
    }
}

/// A node of the tree: a span, a service that only logs, or a missing parent.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Node {
    /// An id that is unique in the journey.
    #[schema(value_type = String)]
    pub node_id: Arc<str>,
    /// The id of the parent node, or null for a root.
    #[schema(required, value_type = Option<String>)]
    pub parent_node_id: Option<Arc<str>>,
    /// Number of ancestors.
    pub depth: usize,
    /// `service.name`, or empty for a missing parent.
    #[schema(value_type = String)]
    pub service: Arc<str>,
    /// The name of the operation.
    #[schema(value_type = String)]
    pub name: Arc<str>,
    /// What it does, by its attributes: `SELECT orders`, `GET /products/{id}`. Else its name.
    #[schema(value_type = String)]
    pub label: Arc<str>,
    /// What it calls: `postgresql pg-main:5432`. Absent if it is no call, or does not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<String>)]
    pub target: Option<Arc<str>>,
    /// What the target is.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub target_kind: Option<TargetKind>,
    /// Whether a waterfall leaves it out at first, and shows its children in its place. It is a
    /// duplicate statement, or a middleware of a web framework. Absent if it keeps its row.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub folded: bool,
    /// `internal`, `server`, `client`, `producer`, `consumer`, `unspecified`.
    #[serde(serialize_with = "kind_name")]
    #[schema(value_type = String)]
    pub kind: SpanKind,
    /// The start time, corrected if `corrected` is set.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// The correction of the start time in nanoseconds, or 0 without `corrected`. `span` and `logs`
    /// keep their original times, so add this to compare them with `start`.
    pub corrected_by_ns: i64,
    /// Duration in nanoseconds.
    pub duration_ns: i64,
    /// Its share of the journey's time, without waiting for children and calls, in nanoseconds.
    pub self_time_ns: i64,
    /// The part of its duration in which none of its children ran, in nanoseconds.
    pub exclusive_time_ns: i64,
    /// `unset`, `ok`, `error`: the status that the service set. If it set none, this is `error` if
    /// an error was recorded in the span.
    #[serde(serialize_with = "status_name")]
    #[schema(value_type = String)]
    pub status: StatusCode,
    /// Why the span failed. Absent if it did not fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub failure: Option<Failure>,
    /// The exceptions that were recorded in the span, as logs or as span events, in time order.
    /// Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub exceptions: Vec<RecordedException>,
    /// Whether the node is on the estimated critical path.
    pub critical: bool,
    /// Why the node is at this position, if that is inferred.
    #[schema(required)]
    pub inferred: Option<Inference>,
    /// Whether the node represents a parent that was not received.
    pub missing: bool,
    /// Irregularities: `self_parent`, `cycle`, `conflict`, `negative_duration`, `long_duration`
    /// (more than 30 days), `duplicate_statement` (another instrumentation has recorded it too).
    pub flags: Vec<&'static str>,
    /// The span, or null for an inferred or missing one.
    #[serde(with = "record")]
    #[schema(required, value_type = Option<Record>)]
    pub span: Option<Box<Span>>,
    /// The logs of the node, in time order. A node with very many logs is repeated as the first
    /// node of the next page, with further logs.
    pub logs: Vec<NodeLog>,
    /// Number of logs of the node, on all pages.
    pub logs_total: usize,
    /// Number of children.
    pub children: usize,
    /// Whether a span was received for this node. An outline has this, but not the span.
    #[serde(skip)]
    pub is_span: bool,
    /// Number of its logs with severity error and above.
    #[serde(skip)]
    pub log_errors: usize,
}

impl Node {
    /// The flag of a span whose statement another span has recorded too.
    pub const DUPLICATE_STATEMENT: &str = "duplicate_statement";

    /// Whether it has that flag. It then counts as no call of its own.
    pub fn is_duplicate(&self) -> bool {
        self.flags.contains(&Node::DUPLICATE_STATEMENT)
    }
}

/// The depths of some nodes in a tree without the folded ones, which get none. Each node comes as
/// its depth and whether it is folded, in pre-order.
pub fn folded_depths(nodes: impl Iterator<Item = (usize, bool)>) -> Vec<Option<usize>> {
    let mut folded_above: Vec<usize> = Vec::new();
    let depths = nodes.map(|(depth, is_folded)| {
        folded_above.truncate(folded_above.partition_point(|above| *above < depth));
        folded_above.extend(is_folded.then_some(depth));
        (!is_folded).then(|| depth - folded_above.len())
    });
    depths.collect()
}

/// A log record of a node.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct NodeLog {
    /// The record.
    #[serde(flatten, with = "record")]
    #[schema(value_type = Record)]
    pub record: model::Record,
    /// Why the log belongs to this node. Absent if the record contains the id of the span.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub inferred: Option<Inference>,
    /// The same event as a collector has read it from a file, if an SDK has sent this record.
    /// Absent if there is no copy.
    #[serde(with = "record", skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Record>)]
    pub copies: Vec<model::Record>,
}

fn kind_name<S: Serializer>(kind: &SpanKind, json: S) -> Result<S::Ok, S::Error> {
    json.serialize_str(kind.name())
}

fn status_name<S: Serializer>(status: &StatusCode, json: S) -> Result<S::Ok, S::Error> {
    json.serialize_str(status.name())
}
