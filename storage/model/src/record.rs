//! Reads one record from the columns.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::column_specs::ORIGINAL_KEY;
use super::ids::{SpanId, TraceId};
use super::message;
use super::severity::Severity;
use super::time::UnixNanos;
use super::value::{Attributes, Value};

/// The id that a record got when it was accepted: unique and rising in a data folder.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct RecordId(pub u64);

/// A log record or a span.
#[derive(Clone, Debug, PartialEq)]
#[expect(
    clippy::large_enum_variant,
    reason = "most records are logs: a box would be an allocation for each"
)]
pub enum Record {
    /// A log record.
    Log(Log),
    /// A span.
    Span(Box<Span>),
}

/// The approximate memory of some attributes.
pub fn attributes_bytes(attributes: &Attributes) -> usize {
    attributes
        .iter()
        .map(|(key, value)| size_of::<(String, Value)>() + key.len() + value.size_bytes())
        .sum()
}

/// The fields that logs and spans share.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct CommonFields {
    /// The record's id.
    pub record_id: RecordId,
    /// Event time of a log, start of a span.
    pub time: UnixNanos,
    /// The time as sent, if `time` differs from it.
    pub original_time: Option<u64>,
    /// The trace.
    pub trace_id: Option<TraceId>,
    /// The span, or the span a log belongs to.
    pub span_id: Option<SpanId>,
    /// Request ids and further ids, as spelled, the first one first.
    pub request_ids: Vec<String>,
    /// `service.name`.
    pub service: String,
    /// Attributes in the order of their keys.
    pub attributes: Attributes,
    /// Resource attributes.
    pub resource: Arc<Attributes>,
    /// Scope: `name`, `version`, `attributes`, `schema_url`.
    pub scope: Arc<Attributes>,
    /// OTLP flags.
    pub flags: u32,
    /// Attributes the sender dropped.
    pub dropped_attributes_count: u32,
}

/// A log record.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Log {
    /// Shared fields.
    pub common: CommonFields,
    /// When it was observed.
    pub observed_time: Option<UnixNanos>,
    /// Severity number.
    pub severity: Severity,
    /// The level as the source wrote it.
    pub severity_text: Option<String>,
    /// The event name, if the log is an event.
    pub event_name: Option<String>,
    /// The message, or the body that a client of OTLP sent.
    pub body: Option<Value>,
    /// What the application wrote, unless that is the original or the body.
    pub app_line: Option<String>,
    /// The [place](message) of the message, which depends on the body.
    pub message_place: Option<String>,
}

impl Log {
    /// What people read of it.
    pub fn message(&self) -> Option<Cow<'_, str>> {
        if !self.has_body() {
            return self.event_message().or(self.body.as_ref().map(|_| "")).map(Cow::Borrowed);
        }

        let place = self.message_place.as_deref();
        Some(match self.body.as_ref()? {
            Value::String(body) => message::of(body, place),
            body => Cow::Owned(message::of(&body.text(), place).into_owned()),
        })
    }

    /// The line that the application wrote, without any envelope.
    pub fn line(&self) -> Option<Cow<'_, str>> {
        let original = self.common.attributes.iter().find(|(key, _)| key == ORIGINAL_KEY);
        let own = self.app_line.as_deref().map(Cow::Borrowed);
        own.or_else(|| original.map(|(_, text)| text.text().into()))
            .or_else(|| self.event_message().map(Cow::Borrowed))
            .or_else(|| self.body.as_ref().map(|body| body.text().into()))
    }

    /// Whether its body has any text. OpenTelemetry's Python SDK sends an empty value for none.
    pub fn has_body(&self) -> bool {
        self.body.as_ref().is_some_and(|body| *body != Value::Empty && body.as_str() != Some(""))
    }

    /// Its [event message](message); none if it has a body.
    fn event_message(&self) -> Option<&str> {
        if self.has_body() {
            return None;
        }
        let text = |key: &str| {
            let (_, value) = self.common.attributes.iter().find(|(name, _)| name == key)?;
            value.as_str()
        };
        message::without_body(text, self.event_name.as_deref())
    }
}

/// A span.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Span {
    /// Shared fields; `time` is the start.
    pub common: CommonFields,
    /// End minus start in nanoseconds; negative if the client sent it so.
    pub duration_ns: i64,
    /// The parent; none for a root.
    pub parent_span_id: Option<SpanId>,
    /// The operation.
    pub name: String,
    /// Its role.
    pub kind: SpanKind,
    /// Its outcome.
    pub status: StatusCode,
    /// Text of the outcome.
    pub status_message: Option<String>,
    /// Events in it.
    pub events: Vec<SpanEvent>,
    /// Links to other spans.
    pub links: Vec<Link>,
    /// W3C `tracestate`.
    pub trace_state: Option<String>,
    /// Events the sender dropped.
    pub dropped_events_count: u32,
    /// Links the sender dropped.
    pub dropped_links_count: u32,
}

/// An event in a span.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct SpanEvent {
    /// When it happened.
    pub time: UnixNanos,
    /// Its name.
    pub name: String,
    /// Its attributes.
    pub attributes: Attributes,
    /// Attributes the sender dropped.
    pub dropped_attributes_count: u32,
}

/// A link to another span, often of another trace.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Link {
    /// The other trace.
    pub trace_id: Option<TraceId>,
    /// The other span.
    pub span_id: Option<SpanId>,
    /// W3C `tracestate`.
    pub trace_state: Option<String>,
    /// Its attributes.
    pub attributes: Attributes,
    /// Attributes the sender dropped.
    pub dropped_attributes_count: u32,
    /// OTLP flags.
    pub flags: u32,
}

/// A span's role (`Span.SpanKind`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpanKind(pub i32);

impl SpanKind {
    /// Within a service.
    pub const INTERNAL: SpanKind = SpanKind(1);
    /// The handling of a request.
    pub const SERVER: SpanKind = SpanKind(2);
    /// A request to another service.
    pub const CLIENT: SpanKind = SpanKind(3);
    /// The sending of a message.
    pub const PRODUCER: SpanKind = SpanKind(4);
    /// The handling of a message.
    pub const CONSUMER: SpanKind = SpanKind(5);

    /// `server`, `client` and so on; an unknown number is `unspecified`.
    pub fn name(self) -> &'static str {
        match self.0 {
            1 => "internal",
            2 => "server",
            3 => "client",
            4 => "producer",
            5 => "consumer",
            _ => "unspecified",
        }
    }
}

/// A span's outcome (`Status.StatusCode`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct StatusCode(pub i32);

impl StatusCode {
    /// No status was set.
    pub const UNSET: StatusCode = StatusCode(0);
    /// Successful.
    pub const OK: StatusCode = StatusCode(1);
    /// An error.
    pub const ERROR: StatusCode = StatusCode(2);

    /// `unset`, `ok` or `error`.
    pub fn name(self) -> &'static str {
        match self.0 {
            1 => "ok",
            2 => "error",
            _ => "unset",
        }
    }
}

impl Record {
    /// The approximate memory that it uses, without parts that it shares with others.
    pub fn size_bytes(&self) -> usize {
        match self {
            Record::Log(log) => {
                let line = log.app_line.as_ref().map_or(0, String::len);
                let place = log.message_place.as_ref().map_or(0, String::len);
                let names = [&log.severity_text, &log.event_name].into_iter().flatten();
                let body = log.body.as_ref().map_or(0, Value::size_bytes);
                let texts = body + line + place + names.map(String::len).sum::<usize>();
                size_of::<Log>() + texts + log.common.size_bytes()
            }
            Record::Span(span) => span.size_bytes(),
        }
    }

    /// What it counts for on a page. A response repeats the resource and the scope in each record.
    pub fn page_bytes(&self) -> usize {
        let shared = self.common().resource.iter().chain(self.common().scope.iter());
        self.size_bytes() + shared.map(|(key, it)| key.len() + it.size_bytes()).sum::<usize>()
    }

    /// The fields logs and spans share.
    pub fn common(&self) -> &CommonFields {
        match self {
            Record::Log(log) => &log.common,
            Record::Span(span) => &span.common,
        }
    }

    /// Whether this is an error: severity 17 and above, or a span with status error.
    pub fn is_error(&self) -> bool {
        match self {
            Record::Log(log) => log.severity.is_error(),
            Record::Span(span) => span.status == StatusCode::ERROR,
        }
    }
}

impl CommonFields {
    fn size_bytes(&self) -> usize {
        let ids: usize = self.request_ids.iter().map(|id| size_of::<String>() + id.len()).sum();
        ids + self.service.len() + attributes_bytes(&self.attributes)
    }
}

impl Span {
    /// The approximate memory that it uses, without parts that it shares with others.
    pub fn size_bytes(&self) -> usize {
        let events = self.events.iter().map(|event| {
            size_of::<SpanEvent>() + event.name.len() + attributes_bytes(&event.attributes)
        });
        let links =
            self.links.iter().map(|it| size_of::<Link>() + attributes_bytes(&it.attributes));
        let texts =
            [&self.status_message, &self.trace_state].into_iter().flatten().map(String::len);
        let parts: usize = events.chain(links).chain(texts).sum();
        size_of::<Span>() + self.name.len() + parts + self.common.size_bytes()
    }

    /// When the span ended.
    pub fn end(&self) -> UnixNanos {
        self.common.time.saturating_add_signed(self.duration_ns)
    }
}
