//! Implements `GET /api/v1/services/graph`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, boolean, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of the service graph.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct GraphParameters {
    /// The query. A call is included if its calling or called span matches. An inferred call is
    /// included if its journey has a match. An empty query and `*` match everything.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds. It applies to the start of
    /// a call.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Whether the percentiles of a large time range may come from precomputed sketches. That is
    /// much faster, and their error is at most 0.4 %. Counts stay exact. False by default.
    #[param(value_type = Option<bool>)]
    approximate: Option<String>,
}

/// The services and their calls.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct GraphAnswer {
    /// The services and other peers, by name.
    nodes: Vec<GraphNode>,
    /// The calls, by caller and callee.
    edges: Vec<GraphEdge>,
    /// Number of matching spans whose caller is unknown, because the parent is outside of the time
    /// range or was not received.
    missing_parents: u64,
    /// Number of matching calling spans without a child span that name a service in `nodes` or no
    /// peer at all. Calls to services that only log are also shown as inferred calls.
    unanswered: u64,
    /// The sample of journeys in which inferred calls were counted.
    inferred_from: InferredFrom,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// A service or another peer. The counts include matching records only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct GraphNode {
    /// `service.name`, or the name of the peer in its callers' spans.
    service: String,
    /// Number of spans.
    spans: u64,
    /// Number of logs.
    logs: u64,
    /// Number of spans with status error, plus logs of severity error and above.
    errors: u64,
    /// Whether the service only logs, so that calls to it are inferred.
    inferred: bool,
    /// Whether the peer sends no records: a database, a queue, or an external service.
    external: bool,
    /// The type of the peer according to its callers, such as `postgresql` or `kafka`, or null.
    #[schema(required)]
    system: Option<String>,
}

/// The kind of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum CallKind {
    /// The caller waits for the response.
    Call,
    /// The caller sends a message and does not wait.
    Message,
}

/// The calls from one service to another. Inferred calls have separate edges and are never added to
/// counted ones.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct GraphEdge {
    /// The calling service.
    caller: String,
    /// The called service or peer.
    callee: String,
    /// Number of calls. Inferred calls are counted only in the journeys of `inferred_from`.
    calls: u64,
    /// Number of failed calls: the calling or the called span has status error, or a log of the
    /// callee is an error.
    errors: u64,
    /// Median duration in nanoseconds, as measured by the caller. For messages, and without a span
    /// of the caller, it is the duration of the callee.
    #[schema(required)]
    p50_ns: Option<i64>,
    /// 95th percentile of the duration.
    #[schema(required)]
    p95_ns: Option<i64>,
    /// 99th percentile of the duration.
    #[schema(required)]
    p99_ns: Option<i64>,
    /// Whether the percentiles are exact. With millions of durations, the error is up to half a
    /// percent.
    percentiles_exact: bool,
    /// Whether the caller waits for the response.
    kind: CallKind,
    /// Whether the call is inferred from logs, because the callee sent no span for it.
    inferred: bool,
    /// The confidence of an inferred call, from 0 to 1, or null if spans show the call.
    #[schema(required)]
    confidence: Option<f64>,
}

/// The sample of journeys in which inferred calls were counted. The counts are not extrapolated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct InferredFrom {
    /// Number of sampled ids.
    ids: u64,
    /// Number of ids that the sample was taken from.
    of: u64,
    /// Whether there are more ids than `of`, because counting stopped there or read only a part of
    /// a large time range.
    more: bool,
}

/// Returns the service graph: which services call each other, with rates, errors and latencies.
#[utoipa::path(
    get,
    path = "/api/v1/services/graph",
    tag = "services",
    params(GraphParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Services and their calls", body = GraphAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn graph(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<GraphParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("graph", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let approximate = boolean("approximate", parameters.approximate, false)?;
    let request = query::GraphRequest { query, start, end, approximate };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.graph(&tenant, request)).await?;
    Ok(response::json(move || GraphAnswer::from(answer)).await)
}

impl From<query::GraphAnswer> for GraphAnswer {
    fn from(answer: query::GraphAnswer) -> GraphAnswer {
        let query::GraphAnswer {
            nodes,
            edges,
            missing_parents,
            unanswered,
            inferred_from,
            notes,
            completeness,
        } = answer;
        GraphAnswer {
            nodes: nodes.into_iter().map(GraphNode::from).collect(),
            edges: edges.into_iter().map(GraphEdge::from).collect(),
            missing_parents,
            unanswered,
            inferred_from: inferred_from.into(),
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::InferredFrom> for InferredFrom {
    fn from(from: query::InferredFrom) -> InferredFrom {
        let query::InferredFrom { ids, of, more } = from;
        InferredFrom { ids, of, more }
    }
}

impl From<query::GraphNode> for GraphNode {
    fn from(node: query::GraphNode) -> GraphNode {
        let query::GraphNode { service, spans, logs, errors, inferred, external, system } = node;
        GraphNode { service, spans, logs, errors, inferred, external, system }
    }
}

impl From<query::GraphEdge> for GraphEdge {
    fn from(edge: query::GraphEdge) -> GraphEdge {
        let query::GraphEdge {
            caller,
            callee,
            calls,
            errors,
            p50_ns,
            p95_ns,
            p99_ns,
            exact,
            is_message,
            confidence,
        } = edge;
        GraphEdge {
            caller,
            callee,
            calls,
            errors,
            p50_ns,
            p95_ns,
            p99_ns,
            percentiles_exact: exact,
            kind: if is_message { CallKind::Message } else { CallKind::Call },
            inferred: confidence.is_some(),
            confidence,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn inferred_calls_are_marked() {
        let edge = query::GraphEdge {
            caller: "web".to_owned(),
            callee: "auth".to_owned(),
            calls: 3,
            ..query::GraphEdge::default()
        };
        let inferred = query::GraphEdge {
            confidence: Some(0.75),
            p50_ns: Some(7),
            is_message: true,
            ..edge.clone()
        };
        let written = serde_json::to_value([edge, inferred].map(GraphEdge::from)).unwrap();
        assert_eq!(
            written,
            json!([
                {"caller": "web", "callee": "auth", "calls": 3, "errors": 0, "p50_ns": null,
                    "p95_ns": null, "p99_ns": null,
                 "percentiles_exact": false, "kind": "call", "inferred": false, "confidence": null},
                {"caller": "web", "callee": "auth", "calls": 3, "errors": 0, "p50_ns": 7,
                    "p95_ns": null, "p99_ns": null,
                 "percentiles_exact": false, "kind": "message", "inferred": true,
                 "confidence": 0.75},
            ])
        );
    }
}
