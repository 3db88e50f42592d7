//! Converts a journey into columns, for drawing very many spans at once.

use std::collections::HashMap;
use std::sync::Arc;

use needle_api::{Inference, JourneyHead};
use needle_query as query;
use needle_query::model::UnixNanos;
use serde::Serialize;
use utoipa::ToSchema;

/// The whole tree in columns. Properties that few nodes have are lists with the indexes of these
/// nodes. Attributes and texts are not included.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct Skeleton {
    #[serde(flatten)]
    head: JourneyHead,
    /// Names this state of the journey. With the cursor `n{index}.0.{snapshot}`, a page of
    /// `GET /api/v1/journey/{id}` begins at the node with that index.
    snapshot: String,
    columns: Columns,
    /// Indexes of the nodes on the estimated critical path.
    critical: Vec<usize>,
    /// Indexes of the nodes for parents that were not received.
    missing: Vec<usize>,
    /// Indexes of the nodes that are folded.
    folded: Vec<usize>,
    /// The nodes whose position is inferred, with the reason.
    inferred: Vec<InferredNode>,
    /// The nodes with irregularities.
    flags: Vec<FlaggedNode>,
}

/// The columns. Each has one entry for each node, in pre-order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub(crate) struct Columns {
    /// An id that is unique in the journey. The pages of `GET /api/v1/journey/{id}` contain the
    /// same ids.
    #[serde(serialize_with = "texts")]
    #[schema(value_type = Vec<String>)]
    node_id: Vec<Arc<str>>,
    /// Index of the parent node, or -1 for a root.
    parent: Vec<i64>,
    /// `service.name`.
    service: Dictionary,
    /// The name of the operation.
    name: Dictionary,
    /// What the node does.
    label: Dictionary,
    /// What it calls; empty without a target.
    target: Dictionary,
    /// `internal`, `server`, `client`, `producer`, `consumer`, `unspecified`.
    kind: Dictionary,
    /// `unset`, `ok`, `error`.
    status: Dictionary,
    /// Nanoseconds from the start of the journey to the start of the node.
    start_after_ns: Vec<i64>,
    /// Duration in nanoseconds.
    duration_ns: Vec<i64>,
    /// Its share of the journey's time, without waiting for children and calls, in nanoseconds.
    self_time_ns: Vec<i64>,
    /// Number of logs.
    logs: Vec<usize>,
    /// Number of logs with severity error and above.
    log_errors: Vec<usize>,
}

/// A column with few different values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub(crate) struct Dictionary {
    /// The different values.
    values: Vec<String>,
    /// For each node, the index of its value.
    codes: Vec<usize>,
    #[serde(skip)]
    places: HashMap<String, usize>,
}

impl Dictionary {
    fn push(&mut self, value: &str) {
        let code = match self.places.get(value) {
            Some(known) => *known,
            None => {
                self.values.push(value.to_owned());
                self.places.insert(value.to_owned(), self.values.len() - 1);
                self.values.len() - 1
            }
        };
        self.codes.push(code);
    }
}

fn texts<S: serde::Serializer>(texts: &[Arc<str>], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(texts.iter().map(AsRef::as_ref))
}

/// Why a node is at its position.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct InferredNode {
    /// Index of the node.
    node: usize,
    #[serde(flatten)]
    why: Inference,
}

/// The irregularities of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FlaggedNode {
    /// Index of the node.
    node: usize,
    /// `self_parent`, `cycle`, `conflict`, `negative_duration`, `long_duration` (more than 30
    /// days).
    flags: Vec<&'static str>,
}

impl Skeleton {
    pub(super) fn of(journey: query::Journey, snapshot: String) -> Skeleton {
        let query::Journey { head, nodes, .. } = journey;
        let mut columns = Columns::default();
        let mut folded = Vec::new();
        let (mut critical, mut missing, mut inferred, mut flags) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        // In pre-order, the parent is the last node with a depth that is smaller by one.
        let mut above: Vec<usize> = Vec::new();
        for (place, node) in nodes.into_iter().enumerate() {
            above.truncate(node.depth);
            columns.parent.push(above.last().map_or(-1, |parent| *parent as i64));
            above.push(place);
            columns.push(&node, head.start);
            critical.extend(node.critical.then_some(place));
            missing.extend(node.missing.then_some(place));
            folded.extend(node.folded.then_some(place));
            inferred.extend(node.inferred.map(|why| InferredNode { node: place, why }));
            if !node.flags.is_empty() {
                flags.push(FlaggedNode { node: place, flags: node.flags });
            }
        }
        Skeleton { head, snapshot, columns, critical, missing, folded, inferred, flags }
    }
}

impl Columns {
    fn push(&mut self, node: &query::Node, start: UnixNanos) {
        self.node_id.push(node.node_id.clone());
        self.service.push(&node.service);
        self.name.push(&node.name);
        self.label.push(&node.label);
        self.target.push(node.target.as_deref().unwrap_or_default());
        self.kind.push(node.kind.name());
        self.status.push(node.status.name());
        self.start_after_ns.push(node.start.since(start));
        self.duration_ns.push(node.duration_ns);
        self.self_time_ns.push(node.self_time_ns);
        self.logs.push(node.logs_total);
        self.log_errors.push(node.log_errors);
    }
}

#[cfg(test)]
mod tests;
