//! Reads the answers of the API. Their types are those of `needle_api`, except for records and the
//! nodes of journeys, which the command line also prints as they came.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Deref;

use jiff::{SignedDuration, Timestamp};
use needle_api::time::Rfc3339Time;
use needle_api::{
    ClockOffset, Completeness, Failure, Gap, Hub, Inference, JourneyService, MarkedText, PairKind,
    Pause, Row, SiblingGroup,
};
use needle_storage::model::{ORIGINAL_KEY, Severity, UnixNanos};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

/// An answer of the server, as it was read and as it came.
#[derive(Debug)]
pub(crate) struct Received<T> {
    answer: T,
    /// The whole answer as it came.
    pub(crate) json: Box<RawValue>,
    /// The members of its main field as they came, if that is a list. `-o json` prints them with
    /// the fields that this program does not know.
    pub(crate) rows: Vec<Box<RawValue>>,
}

/// The type of an answer.
pub(crate) trait Answer: DeserializeOwned {
    /// The field whose members are its rows.
    const MAIN_FIELD: &str;
}

macro_rules! main_fields {
    ($($answer:ty: $field:literal,)*) => {$(
        impl Answer for $answer {
            const MAIN_FIELD: &str = $field;
        }
    )*};
}

main_fields! {
    needle_api::alert::AlertHistoryAnswer: "alerts",
    needle_api::alert::AlertRulesAnswer: "rules",
    needle_api::alert::AlertsAnswer: "alerts",
    needle_api::CallsAnswer: "calls",
    needle_api::ClusterAnswer: "nodes",
    needle_api::CompareAnswer: "fields",
    needle_api::CountAnswer: "count",
    needle_api::DeleteAnswer: "deleted",
    needle_api::ErrorsAnswer: "groups",
    needle_api::FieldValuesAnswer: "values",
    needle_api::FieldsAnswer: "fields",
    needle_api::FormatsAnswer: "sources",
    needle_api::GraphAnswer: "edges",
    needle_api::IdsAnswer: "ids",
    needle_api::ImportAnswer: "accepted",
    needle_api::JourneyDiff: "steps",
    needle_api::PatternsAnswer: "patterns",
    needle_api::RetentionAnswer: "services",
    needle_api::ServicesAnswer: "services",
    needle_api::UsageAnswer: "tenants",
    needle_api::WhyAnswer: "causes",
}

impl<'de, T: Answer> Deserialize<'de> for Received<T> {
    fn deserialize<D: Deserializer<'de>>(response: D) -> Result<Received<T>, D::Error> {
        let json = Box::<RawValue>::deserialize(response)?;
        let fields =
            BTreeMap::<String, &RawValue>::deserialize(&*json).map_err(D::Error::custom)?;
        let rows = fields.get(T::MAIN_FIELD).and_then(|it| serde_json::from_str(it.get()).ok());
        let rows = rows.unwrap_or_default();
        let answer = T::deserialize(&*json).map_err(D::Error::custom)?;
        Ok(Received { answer, json, rows })
    }
}

impl<T> Deref for Received<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.answer
    }
}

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

/// The answer of `/api/v1/query`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct QueryDescription {
    pub(crate) ids: Vec<QueryId>,
    pub(crate) translated: Option<String>,
}

/// An id that a query asks for.
#[derive(Debug, Deserialize)]
pub(crate) struct QueryId {
    pub(crate) id: String,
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
    pub(crate) short_body: Option<String>,
    #[serde(default)]
    pub(crate) app_line: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) label: Option<String>,
    pub(crate) status: Option<String>,
    pub(crate) status_message: Option<String>,
    pub(crate) failed_response: Option<String>,
    pub(crate) duration_ns: Option<i64>,
    pub(crate) attributes: BTreeMap<String, Value>,
    pub(crate) resource: BTreeMap<String, Value>,
    pub(crate) record_id: Option<Value>,
    /// What a list shows of it, if the server was asked for that.
    pub(crate) row: Option<Row>,
    /// Of a span. An event has the fields of a record that it needs for a row.
    pub(crate) events: Vec<Record>,
    /// In a journey: why the record belongs to its node.
    #[serde(default)]
    pub(crate) inferred: Option<Inference>,
    /// In a journey: the records that repeat it.
    #[serde(default)]
    pub(crate) copies: Vec<Value>,
}

impl Record {
    /// Whether it is a span.
    pub(crate) fn is_span(&self) -> bool {
        self.kind == "span"
    }

    /// The id that opens the journey of the record, as [`needle_query::journey_id`] chooses it.
    pub(crate) fn journey_id(&self) -> Option<&str> {
        self.trace_id.as_ref().or(self.request_ids.first()).map(String::as_str)
    }

    /// Whether it has the status `error`, the level error or above, or a failed response.
    pub(crate) fn is_failure(&self) -> bool {
        self.status.as_deref() == Some("error")
            || self.severity_number.is_some_and(|number| Severity(number).is_error())
            || self.failed_response.is_some()
    }

    /// The body or the name of a span as text, or the message of a log without a body.
    pub(crate) fn text(&self) -> String {
        let body = self.body.as_ref().map(plain);
        let body = body.filter(|it| !it.is_empty()).or_else(|| self.short_body.clone());
        if self.is_span() { self.name.clone().or(body) } else { body.or_else(|| self.name.clone()) }
            .unwrap_or_default()
    }

    /// The text for a row of a list.
    pub(crate) fn message(&self) -> String {
        self.label.as_ref().or(self.short_body.as_ref()).cloned().unwrap_or_else(|| self.text())
    }

    /// Its row, or only its message if the server was not asked for rows.
    pub(crate) fn row(&self) -> Cow<'_, Row> {
        let plain = || Row { message: MarkedText::plain(self.message()), pairs: Vec::new() };
        self.row.as_ref().map_or_else(|| Cow::Owned(plain()), Cow::Borrowed)
    }

    /// The events of a span as logs of its service.
    pub(crate) fn event_logs(&self) -> impl Iterator<Item = Record> {
        self.events.iter().map(|event| {
            let has_error = event.row().pairs.iter().any(|pair| pair.kind == PairKind::Error);
            let is_error = has_error || event.name.as_deref() == Some("exception");
            Record {
                service: self.service.clone(),
                severity: Some("event".to_owned()),
                severity_number: is_error.then_some(Severity::ERROR.0),
                ..event.clone()
            }
        })
    }

    /// The line as it was sent, if the text is only a part of it.
    pub(crate) fn sent(&self) -> String {
        self.attributes
            .get(ORIGINAL_KEY)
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

/// A time of an answer.
pub(crate) fn timestamp(time: UnixNanos) -> Timestamp {
    Rfc3339Time(time).into()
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
    pub(crate) targets: Vec<needle_api::TargetSummary>,
    #[serde(default)]
    pub(crate) first_error: Option<needle_api::JourneyError>,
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
    pub(crate) mentions: Option<Mentions>,
    #[serde(default)]
    pub(crate) clock: Vec<ClockOffset>,
    #[serde(default)]
    pub(crate) completeness: Completeness,
    pub(crate) next_cursor: Option<String>,
}

/// The records outside of a journey that mention one of its ids.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Mentions {
    pub(crate) records: Vec<Record>,
    pub(crate) has_more: bool,
    #[serde(default)]
    pub(crate) partial: bool,
    pub(crate) query: String,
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
    pub(crate) label: String,
    #[serde(default)]
    pub(crate) target: Option<String>,
    #[serde(default)]
    pub(crate) children: usize,
    #[serde(default)]
    pub(crate) folded: bool,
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

/// A journey that a span link leads to.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Linked {
    pub(crate) trace_id: String,
}

/// Gives each object of a list the other fields of a default value.
#[cfg(test)]
pub(crate) fn with_defaults<T: Default + serde::Serialize>(list: &str) -> Vec<Box<RawValue>> {
    let complete = |given: serde_json::Map<String, Value>| {
        let mut whole = serde_json::to_value(T::default()).unwrap();
        whole.as_object_mut().unwrap().extend(given);
        serde_json::value::to_raw_value(&whole).unwrap()
    };
    serde_json::from_str::<Vec<_>>(list).unwrap().into_iter().map(complete).collect()
}

#[cfg(test)]
mod tests {
    use needle_api::{CountAnswer, FieldsAnswer};

    use super::*;

    #[test]
    fn rows_stay_as_they_came_and_another_answer_is_refused() {
        let row =
            r#"{"name": "a", "type": "int", "count": 1, "place": "moon", "types": [], "b": 1.10}"#;
        let mut json = serde_json::to_value(FieldsAnswer::default()).unwrap();
        json["fields"] = "ROWS".into();
        let json = json.to_string().replace(r#""ROWS""#, &format!("[{row}]"));
        let answer: Received<FieldsAnswer> = serde_json::from_str(&json).unwrap();
        assert_eq!((answer.fields[0].name.as_str(), answer.rows[0].get()), ("a", row));

        let other = serde_json::from_str::<Received<CountAnswer>>(r#"{"status": "ok"}"#);
        assert!(other.unwrap_err().to_string().contains("missing field `count`"));
    }
}
