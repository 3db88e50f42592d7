//! The parts of API responses that the command line reads.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

/// A page of `GET /api/v1/search`. Records stay as they came, so that `-o json` prints fields this
/// program does not know.
#[derive(Debug, Deserialize)]
pub(crate) struct SearchPage {
    pub(crate) records: Vec<Box<RawValue>>,
    pub(crate) next_cursor: Option<String>,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
    #[serde(default)]
    pub(crate) completeness: Completeness,
}

/// An answer of `GET /api/v1/count`.
#[derive(Debug, Deserialize)]
pub(crate) struct Count {
    pub(crate) count: u64,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
    #[serde(default)]
    pub(crate) completeness: Completeness,
}

/// An answer of `DELETE /api/v1/records`.
#[derive(Debug, Deserialize)]
pub(crate) struct Deleted {
    pub(crate) deleted: u64,
    #[serde(default)]
    pub(crate) completeness: Completeness,
}

/// An answer of `GET /api/v1/ids`.
#[derive(Debug, Deserialize)]
pub(crate) struct IdList {
    pub(crate) ids: Vec<FoundId>,
}

/// The answer of `/api/v1/query`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct QueryDescription {
    pub(crate) ids: Vec<FoundId>,
    pub(crate) translated: Option<String>,
}

/// An id that begins with the requested prefix, or that a query asks for.
#[derive(Debug, Deserialize)]
pub(crate) struct FoundId {
    pub(crate) id: String,
}

/// What is missing from an answer.
#[derive(Debug, Clone, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub(crate) struct Completeness {
    pub(crate) state: State,
    pub(crate) missing_parents: u64,
    pub(crate) reasons: Vec<String>,
    /// Present if the query has timed out. The reasons name the time.
    pub(crate) covered: Option<serde_json::Value>,
}

/// Whether an answer is complete.
#[derive(Debug, Clone, Copy, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    #[default]
    Complete,
    Arriving,
    #[serde(other)]
    Partial,
}

impl Completeness {
    /// Whether something is known to be missing.
    pub(crate) fn is_partial(&self) -> bool {
        self.state == State::Partial
    }

    /// Removes the timeout of a page whose next page is read.
    pub(crate) fn forget_timeout(&mut self) {
        self.covered = None;
        self.reasons.retain(|reason| !reason.starts_with(needle_query::TIMED_OUT));
        if self.reasons.is_empty() {
            self.state = State::Complete;
        }
    }

    /// Merges the completeness of a further page.
    pub(crate) fn merge(&mut self, page: Completeness) {
        let rank = |state| match state {
            State::Complete => 0,
            State::Arriving => 1,
            State::Partial => 2,
        };
        if rank(page.state) > rank(self.state) {
            self.state = page.state;
        }
        self.missing_parents = self.missing_parents.max(page.missing_parents);
        self.covered = self.covered.take().or(page.covered);
        for reason in page.reasons {
            if !self.reasons.contains(&reason) {
                self.reasons.push(reason);
            }
        }
    }

    /// In words.
    pub(crate) fn words(&self) -> String {
        let state = match self.state {
            State::Complete if !self.reasons.is_empty() => return self.reasons.join("; "),
            State::Complete => "complete",
            State::Arriving => "arriving",
            State::Partial => "partial",
        };
        let mut words = vec![state.to_owned()];
        if self.missing_parents > 0 && !self.reasons.iter().any(|reason| reason.contains("parent"))
        {
            words.push(format!(
                "{} missing parent{}",
                self.missing_parents,
                if self.missing_parents == 1 { "" } else { "s" }
            ));
        }
        words.extend(self.reasons.iter().cloned());
        if self.state == State::Arriving && words.len() == 1 {
            words.push("records may still arrive".to_owned());
        }
        if words.len() == 1 {
            words.remove(0)
        } else {
            format!("{}: {}", words[0], words[1..].join("; "))
        }
    }
}

/// A log record or a span.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    pub(crate) kind: String,
    pub(crate) timestamp: Timestamp,
    pub(crate) service: String,
    pub(crate) trace_id: Option<String>,
    pub(crate) span_id: Option<String>,
    pub(crate) request_ids: Vec<String>,
    pub(crate) severity: Option<String>,
    pub(crate) severity_number: Option<u8>,
    pub(crate) body: Option<Value>,
    #[serde(default)]
    pub(crate) app_line: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) status: Option<String>,
    pub(crate) status_message: Option<String>,
    pub(crate) duration_ns: Option<i64>,
    pub(crate) attributes: BTreeMap<String, Value>,
    pub(crate) resource: BTreeMap<String, Value>,
    pub(crate) record_id: Option<Value>,
    /// In a journey: why the record belongs to its node.
    pub(crate) inferred: Option<Inference>,
}

impl Record {
    /// Whether it is a span.
    pub(crate) fn is_span(&self) -> bool {
        self.kind == "span"
    }

    /// The id that opens the journey of the record.
    pub(crate) fn journey_id(&self) -> Option<&str> {
        self.request_ids.first().or(self.trace_id.as_ref()).map(String::as_str)
    }

    /// Whether it is an error: a span with status error, a log of severity error and above.
    pub(crate) fn is_error(&self) -> bool {
        self.status.as_deref() == Some("error")
            || self.severity_number.is_some_and(|number| number >= 17)
    }

    /// `service.instance.id`.
    pub(crate) fn instance(&self) -> Option<&str> {
        self.resource.get("service.instance.id").and_then(Value::as_str)
    }

    /// The body, or the name of a span, as text.
    pub(crate) fn text(&self) -> String {
        let body = self.body.as_ref().map(plain);
        if self.is_span() { self.name.clone().or(body) } else { body.or_else(|| self.name.clone()) }
            .unwrap_or_default()
    }

    /// The line as it was sent, if the text is only a part of it.
    pub(crate) fn sent(&self) -> String {
        self.attributes
            .get("log.record.original")
            .and_then(Value::as_str)
            .map_or_else(|| self.text(), str::to_owned)
    }

    /// The line that the application wrote. The line break that a client sent with it is left out.
    pub(crate) fn line(&self) -> String {
        let line = self.app_line.clone().unwrap_or_else(|| self.sent());
        line.trim_end_matches(['\r', '\n']).to_owned()
    }

    /// A unique key.
    pub(crate) fn key(&self) -> String {
        match &self.record_id {
            Some(id) => plain(id),
            None => {
                format!("{} {} {:?} {}", self.timestamp, self.service, self.span_id, self.text())
            }
        }
    }
}

/// Reverses records that came newest first. The rows that `expand` made of one record keep their
/// order.
pub(crate) fn oldest_first(records: &mut [(Box<RawValue>, Record)]) {
    records.reverse();
    records.chunk_by_mut(|one, other| one.1.key() == other.1.key()).for_each(<[_]>::reverse);
}

/// A JSON value as plain text: strings without quotes, all else as JSON.
pub(crate) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// An answer of `GET /api/v1/journey/{id}`.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Journey {
    pub(crate) id: String,
    #[serde(default)]
    pub(crate) trace_ids: Vec<String>,
    #[serde(default)]
    pub(crate) request_ids: Vec<String>,
    #[serde(default)]
    pub(crate) hubs: Vec<Hub>,
    pub(crate) start: Timestamp,
    #[serde(default)]
    pub(crate) duration_ns: i64,
    #[serde(default)]
    pub(crate) services: Vec<JourneyService>,
    #[serde(default)]
    pub(crate) nodes: Vec<Node>,
    #[serde(default)]
    pub(crate) gaps: Vec<Gap>,
    #[serde(default)]
    pub(crate) pauses: Vec<Pause>,
    #[serde(default)]
    pub(crate) groups: Vec<SiblingGroup>,
    #[serde(default)]
    pub(crate) linked: Vec<Linked>,
    #[serde(default)]
    pub(crate) clock: Vec<Clock>,
    #[serde(default)]
    pub(crate) completeness: Completeness,
    pub(crate) next_cursor: Option<String>,
}

/// An id that was not followed because too many records share it.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Hub {
    pub(crate) id: String,
    #[serde(default)]
    pub(crate) reason: String,
}

/// A service's part in a journey.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct JourneyService {
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) spans: u64,
    #[serde(default)]
    pub(crate) logs: u64,
    #[serde(default)]
    pub(crate) errors: u64,
    #[serde(default)]
    pub(crate) self_time_ns: i64,
    #[serde(default)]
    pub(crate) inferred: bool,
}

/// A time within a span without any record.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Gap {
    pub(crate) node_id: String,
    pub(crate) start: Timestamp,
    #[serde(default)]
    pub(crate) duration_ns: i64,
}

/// A long time in which no service recorded anything.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Pause {
    pub(crate) start: Timestamp,
    #[serde(default)]
    pub(crate) duration_ns: i64,
}

/// Spans of one service and name below one parent.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct SiblingGroup {
    pub(crate) service: String,
    pub(crate) name: String,
    pub(crate) count: u64,
    #[serde(default)]
    pub(crate) errors: u64,
    #[serde(default)]
    pub(crate) total_ns: i64,
    #[serde(default)]
    pub(crate) slowest_ns: i64,
}

/// A node of the tree.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Node {
    #[serde(default)]
    pub(crate) node_id: String,
    #[serde(default)]
    pub(crate) depth: usize,
    #[serde(default)]
    pub(crate) service: String,
    #[serde(default)]
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) start: Timestamp,
    #[serde(default)]
    pub(crate) corrected_by_ns: i64,
    #[serde(default)]
    pub(crate) duration_ns: i64,
    #[serde(default)]
    pub(crate) status: Option<String>,
    #[serde(default)]
    pub(crate) failure: Option<Failure>,
    #[serde(default)]
    pub(crate) critical: bool,
    #[serde(default)]
    pub(crate) inferred: Option<Inference>,
    #[serde(default)]
    pub(crate) missing: bool,
    #[serde(default)]
    pub(crate) flags: Vec<String>,
    #[serde(default)]
    pub(crate) span: Option<Box<RawValue>>,
    #[serde(default)]
    pub(crate) logs: Vec<Box<RawValue>>,
}

impl Node {
    /// Whether its times are estimated from log lines. The node of an access line has no span
    /// either, but its times were measured.
    pub(crate) fn is_estimated(&self) -> bool {
        self.inferred.is_some() && self.span.is_none() && !self.node_id.starts_with("request-")
    }

    /// A time of this node, corrected by the clock offset if that was requested.
    pub(crate) fn shown(&self, sent: Timestamp) -> Timestamp {
        // A time outside the supported range stays as it was sent.
        sent.checked_add(SignedDuration::from_nanos(self.corrected_by_ns)).unwrap_or(sent)
    }
}

impl Journey {
    /// Adds the nodes of the next page. A node with very many logs continues there as the first
    /// one.
    pub(crate) fn append(&mut self, mut page: Vec<Node>) {
        let goes_on = self
            .nodes
            .last()
            .zip(page.first())
            .is_some_and(|(last, first)| last.node_id == first.node_id);
        if goes_on && let Some(last) = self.nodes.last_mut() {
            last.logs.append(&mut page.remove(0).logs);
        }
        self.nodes.append(&mut page);
    }
}

/// Why a span failed.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Failure {
    /// `status`, `log` or `event`.
    #[serde(default)]
    pub(crate) source: String,
    #[serde(default)]
    pub(crate) message: Option<String>,
}

/// The reason for the place of a node in the tree.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Inference {
    #[serde(default)]
    pub(crate) reason: String,
    #[serde(default)]
    pub(crate) confidence: f64,
    /// Other possible parents, if the parent is not certain.
    #[serde(default)]
    pub(crate) candidates: Vec<String>,
}

impl Inference {
    pub(crate) fn is_decided(&self) -> bool {
        self.candidates.is_empty()
    }
}

/// A journey that a span link leads to.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Linked {
    pub(crate) trace_id: String,
}

/// The estimated error of a clock.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Clock {
    pub(crate) service: String,
    #[serde(default)]
    pub(crate) instance: Option<String>,
    #[serde(default)]
    pub(crate) offset_ns: i64,
    #[serde(default)]
    pub(crate) confidence: f64,
}

/// An answer of `GET /api/v1/services`.
#[derive(Debug, Deserialize)]
pub(crate) struct Services {
    pub(crate) services: Vec<Box<RawValue>>,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
    #[serde(default)]
    pub(crate) completeness: Completeness,
}

/// An answer of `GET /api/v1/fields`.
#[derive(Debug, Deserialize)]
pub(crate) struct Fields {
    pub(crate) fields: Vec<Box<RawValue>>,
    #[serde(default)]
    pub(crate) more: bool,
    #[serde(default)]
    pub(crate) completeness: Completeness,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
}

/// An answer of `GET /api/v1/fields/{name}/values`.
#[derive(Debug, Deserialize)]
pub(crate) struct FieldValues {
    pub(crate) values: Vec<Box<RawValue>>,
    #[serde(default)]
    pub(crate) other: u64,
    pub(crate) exact: bool,
    #[serde(default)]
    pub(crate) completeness: Completeness,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
}

/// An answer of `GET /api/v1/patterns`.
#[derive(Debug, Deserialize)]
pub(crate) struct Patterns {
    pub(crate) patterns: Vec<Box<RawValue>>,
    pub(crate) total: u64,
    pub(crate) new_total: Option<u64>,
    #[serde(default)]
    pub(crate) beyond: u64,
    #[serde(default)]
    pub(crate) completeness: Completeness,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
}

/// An answer of `GET /api/v1/compare`.
#[derive(Debug, Deserialize)]
pub(crate) struct Compared {
    pub(crate) fields: Vec<Box<RawValue>>,
    pub(crate) total: u64,
    pub(crate) selected_total: u64,
    pub(crate) baseline_total: u64,
    pub(crate) skipped: Vec<Skipped>,
    #[serde(default)]
    pub(crate) more: bool,
    #[serde(default)]
    pub(crate) completeness: Completeness,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
}

/// A field that was not compared.
#[derive(Debug, Deserialize)]
pub(crate) struct Skipped {
    pub(crate) field: String,
    pub(crate) reason: String,
}

/// One service seen.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Service {
    pub(crate) name: String,
    pub(crate) spans: u64,
    pub(crate) logs: u64,
    pub(crate) errors: u64,
    pub(crate) rate: Option<f64>,
    pub(crate) error_ratio: Option<f64>,
    pub(crate) p50_ns: Option<i64>,
    pub(crate) p95_ns: Option<i64>,
    pub(crate) p99_ns: Option<i64>,
    #[serde(default = "yes")]
    pub(crate) percentiles_exact: bool,
    pub(crate) last_seen: Option<String>,
    pub(crate) requests_from: Option<String>,
    pub(crate) requests: u64,
    pub(crate) failed_requests: u64,
    pub(crate) request_rate: Option<f64>,
    pub(crate) failed_share: Option<f64>,
    pub(crate) request_p50_ns: Option<i64>,
    pub(crate) request_p95_ns: Option<i64>,
    pub(crate) request_p99_ns: Option<i64>,
    #[serde(default = "yes")]
    pub(crate) request_percentiles_exact: bool,
}

/// An answer of `GET /api/v1/services/graph`.
#[derive(Debug, Deserialize)]
pub(crate) struct Graph {
    pub(crate) nodes: Vec<GraphNode>,
    pub(crate) edges: Vec<Box<RawValue>>,
    #[serde(default)]
    pub(crate) missing_parents: u64,
    #[serde(default)]
    pub(crate) inferred_from: InferredFrom,
    #[serde(default)]
    pub(crate) completeness: Completeness,
    #[serde(default)]
    pub(crate) notes: Vec<String>,
}

/// A service or another peer.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct GraphNode {
    pub(crate) service: String,
    pub(crate) inferred: bool,
    pub(crate) external: bool,
    pub(crate) system: Option<String>,
}

/// Calls from one to another.
#[derive(Debug, Deserialize)]
pub(crate) struct GraphEdge {
    pub(crate) caller: String,
    pub(crate) callee: String,
    pub(crate) calls: u64,
    #[serde(default)]
    pub(crate) errors: u64,
    pub(crate) p50_ns: Option<i64>,
    pub(crate) p95_ns: Option<i64>,
    pub(crate) p99_ns: Option<i64>,
    #[serde(default = "yes")]
    pub(crate) percentiles_exact: bool,
    #[serde(default)]
    pub(crate) kind: String,
    #[serde(default)]
    pub(crate) inferred: bool,
    pub(crate) confidence: Option<f64>,
}

/// The journeys that were searched for inferred calls.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct InferredFrom {
    pub(crate) ids: u64,
    pub(crate) of: u64,
    pub(crate) more: bool,
}

/// The default of values that are exact.
fn yes() -> bool {
    true
}

/// An answer of `POST /api/v1/logs`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Accepted {
    pub(crate) accepted: u64,
    /// Records of `accepted` that had been stored before.
    pub(crate) repeats: u64,
    /// Those that a drop rule has matched.
    #[serde(default)]
    pub(crate) dropped: u64,
    pub(crate) rejected: Vec<Rejected>,
    /// Rejected lines that are not listed.
    pub(crate) rejected_more: u64,
    pub(crate) warning: Option<String>,
    /// Counts of the server's assumptions, by name.
    pub(crate) notices: std::collections::BTreeMap<String, u64>,
}

/// A line that was not accepted.
#[derive(Debug, Deserialize)]
pub(crate) struct Rejected {
    #[serde(default)]
    pub(crate) line: u64,
    #[serde(default)]
    pub(crate) reason: String,
}
