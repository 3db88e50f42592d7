//! Defines the JSON format of a journey.

use needle_api::record::Record;
use needle_api::time::Rfc3339Time;
use needle_api::{
    ClockOffset, CompletenessState, Failure, Gap, Hub, Inference, JourneyService, LinkedJourney,
    Pause, RecordedException, SiblingGroup,
};
use needle_query as query;
use serde::Serialize;
use utoipa::ToSchema;

/// All records that are connected to an id, as a tree.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct Journey {
    #[serde(flatten)]
    head: JourneyHead,
    /// The nodes of this page in pre-order.
    nodes: Vec<Node>,
    /// `cursor` for the next page, or null on the last one.
    #[schema(required)]
    next_cursor: Option<String>,
}

/// The properties of the journey as a whole.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct JourneyHead {
    /// The id in the request.
    id: String,
    /// The trace ids of the records, with 32 hex digits.
    trace_ids: Vec<String>,
    /// The request ids of the records, as they were sent.
    request_ids: Vec<String>,
    /// Ids that were not followed, because too many requests share them.
    hubs: Vec<Hub>,
    /// Time of the first record.
    start: Rfc3339Time,
    /// End of the last record.
    end: Rfc3339Time,
    /// Duration in nanoseconds.
    duration_ns: i64,
    /// The services, in order of their first record.
    services: Vec<JourneyService>,
    /// Number of nodes in the whole tree, including other pages.
    nodes_total: usize,
    /// Periods without a child or a log in spans of the critical path, if they take at least a
    /// tenth of the journey. Longest first.
    gaps: Vec<Gap>,
    /// Long periods in which no service recorded anything, in time order. User interfaces should
    /// shorten them, and show the time until the first one by default.
    pauses: Vec<Pause>,
    /// Groups of five or more similar siblings, in tree order of their first member.
    groups: Vec<SiblingGroup>,
    /// Journeys that are connected by span links.
    linked: Vec<LinkedJourney>,
    /// The estimated clock offsets.
    clock: Vec<ClockOffset>,
    /// Whether records are missing.
    completeness: JourneyCompleteness,
}

/// A node of the tree: a span, a service that only logs, or a missing parent.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct Node {
    /// An id that is unique in the journey.
    node_id: String,
    /// The id of the parent node, or null for a root.
    #[schema(required)]
    parent_node_id: Option<String>,
    /// Number of ancestors.
    depth: usize,
    /// `service.name`, or empty for a missing parent.
    service: String,
    /// The name of the operation.
    name: String,
    /// `internal`, `server`, `client`, `producer`, `consumer`, `unspecified`.
    kind: &'static str,
    /// The start time, corrected if `corrected` is set.
    start: Rfc3339Time,
    /// The correction of the start time in nanoseconds, or 0 without `corrected`. `span` and `logs`
    /// keep their original times, so add this to compare them with `start`.
    corrected_by_ns: i64,
    /// Duration in nanoseconds.
    duration_ns: i64,
    /// Its share of the journey's time, without waiting for children and calls, in nanoseconds.
    self_time_ns: i64,
    /// The part of its duration in which none of its children ran, in nanoseconds.
    exclusive_time_ns: i64,
    /// `unset`, `ok`, `error`: the status that the service set. If it set none, this is `error` if
    /// an error was recorded in the span.
    status: &'static str,
    /// Why the span failed. Absent if it did not fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    failure: Option<Failure>,
    /// The exceptions that were recorded in the span, as logs or as span events, in time order.
    /// Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    exceptions: Vec<RecordedException>,
    /// Whether the node is on the estimated critical path.
    critical: bool,
    /// Why the node is at this position, if that is inferred.
    #[schema(required)]
    inferred: Option<Inference>,
    /// Whether the node represents a parent that was not received.
    missing: bool,
    /// Irregularities: `self_parent`, `cycle`, `conflict`, `negative_duration`, `long_duration`
    /// (more than 30 days).
    flags: Vec<&'static str>,
    /// The span, or null for an inferred or missing one.
    #[schema(required)]
    span: Option<Record>,
    /// The logs of the node, in time order. A node with very many logs is repeated as the first
    /// node of the next page, with further logs.
    logs: Vec<NodeLog>,
    /// Number of logs of the node, on all pages.
    logs_total: usize,
    /// Number of children.
    children: usize,
}

/// A log record of a node.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct NodeLog {
    #[serde(flatten)]
    record: Record,
    /// Why the log belongs to this node. Absent if the record contains the id of the span.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    inferred: Option<Inference>,
}

/// Whether a journey is complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct JourneyCompleteness {
    /// Whether the journey is complete.
    state: CompletenessState,
    /// Number of spans whose parent was not received.
    missing_parents: usize,
    /// What is missing, as text.
    reasons: Vec<String>,
    /// Number of shards that were read, or skipped because of their index, time range or ids.
    shards_searched: usize,
    /// Number of shards that could not be read.
    shards_failed: usize,
}

impl From<query::Journey> for Journey {
    fn from(mut journey: query::Journey) -> Journey {
        let nodes = std::mem::take(&mut journey.nodes).into_iter().map(Node::from).collect();
        let next_cursor = journey.next_cursor.take();
        Journey { head: JourneyHead::from(journey), nodes, next_cursor }
    }
}

impl From<query::Journey> for JourneyHead {
    fn from(journey: query::Journey) -> JourneyHead {
        let query::Journey {
            completeness,
            id,
            trace_ids,
            request_ids,
            hubs,
            start,
            end,
            services,
            nodes_total,
            gaps,
            pauses,
            groups,
            linked,
            clock,
            missing_parents,
            // The tree is a separate part of the response.
            nodes: _,
            next_cursor: _,
        } = journey;
        JourneyHead {
            id,
            trace_ids: trace_ids.iter().map(ToString::to_string).collect(),
            request_ids,
            hubs,
            start: start.into(),
            end: end.into(),
            duration_ns: end.since(start),
            services,
            nodes_total,
            gaps,
            pauses,
            groups,
            linked,
            clock,
            completeness: JourneyCompleteness {
                state: completeness.state,
                missing_parents,
                reasons: completeness.reasons,
                shards_searched: completeness.shards_searched,
                shards_failed: completeness.shards_failed,
            },
        }
    }
}

impl From<query::Node> for Node {
    fn from(node: query::Node) -> Node {
        let query::Node {
            node_id,
            parent_node_id,
            depth,
            service,
            name,
            kind,
            start,
            duration_ns,
            corrected_by_ns,
            self_time_ns,
            exclusive_time_ns,
            status,
            failure,
            exceptions,
            critical,
            inferred,
            missing,
            flags,
            span,
            logs,
            logs_total,
            children,
            // Only the skeleton has these.
            is_span: _,
            log_errors: _,
        } = node;
        Node {
            node_id: node_id.to_string(),
            parent_node_id: parent_node_id.map(|id| id.to_string()),
            depth,
            service: service.to_string(),
            name: name.to_string(),
            kind: kind.name(),
            start: start.into(),
            duration_ns,
            corrected_by_ns,
            self_time_ns,
            exclusive_time_ns,
            status: status.name(),
            failure,
            exceptions,
            critical,
            inferred,
            missing,
            flags,
            span: span.map(|span| Record::from(query::model::Record::Span(span))),
            logs: logs.into_iter().map(NodeLog::from).collect(),
            logs_total,
            children,
        }
    }
}

impl From<query::NodeLog> for NodeLog {
    fn from(log: query::NodeLog) -> NodeLog {
        let query::NodeLog { record, inferred } = log;
        NodeLog { record: Record::from(record), inferred }
    }
}

#[cfg(test)]
pub(super) mod tests;
