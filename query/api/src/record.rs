//! Defines the JSON format of logs and spans. Absent single values are omitted.

use std::cell::Cell;

use needle_model as model;
use needle_model::labels::LabelSource;
use needle_model::templates::short_message;
use serde::de::IgnoredAny;
use serde::{Deserialize as _, Deserializer, Serialize, Serializer};
use utoipa::ToSchema;

use crate::row::Row;
use crate::time::Rfc3339Time;
pub use crate::value::{AnyValue, Attributes};

/// A log record or a span.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct Record {
    /// The type of the record.
    pub kind: RecordKind,
    /// Time of a log, or start of a span.
    pub timestamp: Rfc3339Time,
    /// `service.name`.
    pub service: String,
    /// The trace id, with 32 hex digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub trace_id: Option<String>,
    /// The id of the span, or of the span that a log belongs to, with 16 hex digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub span_id: Option<String>,
    /// The id of the parent span, with 16 hex digits. Absent for a root.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub parent_span_id: Option<String>,
    /// Request ids and further ids as they were sent, most important first.
    pub request_ids: Vec<String>,
    /// Logs only: the level as it was sent, or else the short name of the severity number.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub severity: Option<String>,
    /// Logs only: the severity number, from 1 to 24.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub severity_number: Option<u8>,
    /// Logs only: the message, or the body that a client of OTLP sent. Usually a string.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub body: Option<AnyValue>,
    /// Logs only: the message for lists. It lacks the fields of a JSON or logfmt body, and the
    /// time, level, logger and ids at its start. Absent if that is the body.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub short_body: Option<String>,
    /// The line that the application wrote, without any envelope. Absent if that is the attribute
    /// `log.record.original`, or else the body.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub app_line: Option<String>,
    /// Spans only: the name of the operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// What a span does, by its attributes: `SELECT orders`. Absent if that is its name. Of a log
    /// event with a message to or from a language model, the role and the text.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub label: Option<String>,
    /// Spans only: what the span calls: `postgresql pg-main:5432`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub target: Option<String>,
    /// Spans only: `internal`, `server`, `client`, `producer`, `consumer`, `unspecified`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub span_kind: Option<&'static str>,
    /// Spans only: `unset`, `ok`, `error`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub status: Option<&'static str>,
    /// Spans only: the message of the status.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub status_message: Option<String>,
    /// How the response that it states has failed: a status of 5xx, the name of a gRPC code, or
    /// `no response`. The record is then a failure, whatever its status or level.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub failed_response: Option<String>,
    /// Spans only: the same as `timestamp`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub start: Option<Rfc3339Time>,
    /// Spans only: the duration in nanoseconds. It is negative if the span ends before it starts.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub duration_ns: Option<i64>,
    /// The values that it has under the names in the parameter `fields`. Absent without that.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub fields: Option<Attributes>,
    /// What a list shows of it. Only with the parameter `rows`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub row: Option<Row>,
    /// Attributes of the record.
    pub attributes: Attributes,
    /// Attributes of the resource.
    pub resource: Attributes,
    /// The instrumentation scope: `name`, `version`, `attributes`, `schema_url`.
    pub scope: Attributes,
    /// Spans only: the events.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub events: Option<Vec<Event>>,
    /// Spans only: the links to other spans.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub links: Option<Vec<Link>>,
    /// Logs only: the name of the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub event_name: Option<String>,
    /// Logs only: the time at which the log was collected.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub observed_timestamp: Option<Rfc3339Time>,
    /// The original time in unix nanoseconds as decimal digits, if it was invalid and `timestamp`
    /// is taken from another field.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub original_time: Option<String>,
    /// Spans only: W3C `tracestate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub trace_state: Option<String>,
    /// OTLP flags. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub flags: u32,
    /// Number of attributes that the client dropped. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub dropped_attributes_count: u32,
    /// Spans only: number of events that the client dropped. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub dropped_events_count: u32,
    /// Spans only: number of links that the client dropped. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub dropped_links_count: u32,
    /// The number of the record in decimal digits. It is a string, because it can exceed 2^53.
    pub record_id: String,
}

/// The type of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RecordKind {
    /// A log record.
    #[default]
    Log,
    /// A span.
    Span,
}

/// An event of a span.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub struct Event {
    /// Time of the event.
    pub timestamp: Rfc3339Time,
    /// Name of the event.
    pub name: String,
    /// What a list shows of it. Only with the parameter `rows`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub row: Option<Row>,
    /// Attributes of the event.
    pub attributes: Attributes,
    /// Number of attributes that the client dropped. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub dropped_attributes_count: u32,
}

/// A link to another span.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub struct Link {
    /// The trace id of the other span, with 32 hex digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub trace_id: Option<String>,
    /// The id of the other span, with 16 hex digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub span_id: Option<String>,
    /// W3C `tracestate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub trace_state: Option<String>,
    /// Attributes of the link.
    pub attributes: Attributes,
    /// OTLP flags. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub flags: u32,
    /// Number of attributes that the client dropped. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub dropped_attributes_count: u32,
}

impl From<model::Record> for Record {
    fn from(record: model::Record) -> Record {
        match record {
            model::Record::Log(log) => Record::of_log(log),
            model::Record::Span(span) => Record::of_span(*span),
        }
    }
}

/// Returns the message of a log for lists, unless that is empty or its body.
fn short_body(log: &model::Log) -> Option<String> {
    let message = log.message().filter(|message| !message.trim().is_empty())?;
    let short = short_message(&log.common, &message);
    let is_body = log.body.as_ref().is_some_and(|body| match body {
        model::Value::String(body) => body.trim() == short,
        body => body.text() == message,
    });
    (!is_body).then_some(short)
}

impl Record {
    fn of_log(log: model::Log) -> Record {
        let label = crate::prompts::prompt_text(&log);
        let short_body = short_body(&log);
        let failed_response = log.failed_response().map(|it| it.to_string());
        let model::Log {
            severity,
            severity_text,
            body,
            event_name,
            observed_time,
            app_line,
            message_place: _,
            common,
        } = log;
        let has_original = || common.attributes.iter().any(|(key, _)| key == model::ORIGINAL_KEY);
        let message = body.as_ref().and_then(model::Value::as_str);
        let app_line = app_line.filter(|line| message != Some(line) || has_original());
        let number = severity.0;
        let short_name = Some(severity.name()).filter(|name| !name.is_empty()).map(str::to_owned);
        Record {
            severity: severity_text.or(short_name),
            severity_number: (number > 0).then_some(number),
            body: body.map(AnyValue),
            short_body,
            failed_response,
            label,
            app_line,
            event_name,
            observed_timestamp: observed_time.map(Rfc3339Time),
            ..Record::of_common(RecordKind::Log, common)
        }
    }

    fn of_span(span: model::Span) -> Record {
        let source = LabelSource::of_span(&span);
        let label = source.label().filter(|label| *label != span.name).map(String::from);
        let target = source.target().map(|target| target.to_string());
        let failed_response = span.failed_response().map(|it| it.to_string());
        let model::Span {
            parent_span_id,
            name,
            kind,
            status,
            status_message,
            common,
            duration_ns,
            events,
            links,
            trace_state,
            dropped_events_count,
            dropped_links_count,
        } = span;
        Record {
            parent_span_id: parent_span_id.map(|id| id.to_string()),
            name: Some(name),
            label,
            target,
            span_kind: Some(kind.name()),
            status: Some(status.name()),
            status_message,
            failed_response,
            start: Some(common.time.into()),
            duration_ns: Some(duration_ns),
            events: Some(events.into_iter().map(Event::from).collect()),
            links: Some(links.into_iter().map(Link::from).collect()),
            trace_state,
            dropped_events_count,
            dropped_links_count,
            ..Record::of_common(RecordKind::Span, common)
        }
    }

    fn of_common(kind: RecordKind, common: model::CommonFields) -> Record {
        let model::CommonFields {
            time,
            service,
            trace_id,
            span_id,
            request_ids,
            attributes,
            resource,
            scope,
            original_time,
            flags,
            dropped_attributes_count,
            record_id,
        } = common;
        Record {
            kind,
            timestamp: time.into(),
            service,
            trace_id: trace_id.map(|id| id.to_string()),
            span_id: span_id.map(|id| id.to_string()),
            request_ids,
            attributes: Attributes(attributes.into()),
            resource: Attributes(resource),
            scope: Attributes(scope),
            original_time: original_time.map(|nanos| nanos.to_string()),
            flags,
            dropped_attributes_count,
            record_id: record_id.0.to_string(),
            ..Record::default()
        }
    }
}

impl From<model::SpanEvent> for Event {
    fn from(event: model::SpanEvent) -> Event {
        let model::SpanEvent { time, name, attributes, dropped_attributes_count } = event;
        Event {
            timestamp: time.into(),
            name,
            row: None,
            attributes: Attributes(attributes.into()),
            dropped_attributes_count,
        }
    }
}

impl From<model::Link> for Link {
    fn from(link: model::Link) -> Link {
        let model::Link {
            trace_id,
            span_id,
            trace_state,
            attributes,
            flags,
            dropped_attributes_count,
        } = link;
        Link {
            trace_id: trace_id.map(|id| id.to_string()),
            span_id: span_id.map(|id| id.to_string()),
            trace_state,
            attributes: Attributes(attributes.into()),
            flags,
            dropped_attributes_count,
        }
    }
}

/// Turns a stored record into its JSON form.
pub type Conversion = fn(model::Record) -> Record;

thread_local! {
    /// The conversion of the [`Converted`] answer that this thread serializes. Serde passes no
    /// argument to the fields of a type.
    static CONVERSION: Cell<Conversion> = const { Cell::new(Record::from) };
}

/// An answer whose stored records are serialized with a conversion of their own.
#[derive(Debug)]
pub struct Converted<T> {
    /// The answer.
    pub answer: T,
    /// The conversion of each of its records.
    pub conversion: Conversion,
}

impl<T: Serialize> Serialize for Converted<T> {
    fn serialize<S: Serializer>(&self, json: S) -> Result<S::Ok, S::Error> {
        /// Restores the conversion of the thread, also after a panic.
        struct Restore(Conversion);

        impl Drop for Restore {
            fn drop(&mut self) {
                CONVERSION.set(self.0);
            }
        }

        let _restore = Restore(CONVERSION.replace(self.conversion));
        self.answer.serialize(json)
    }
}

/// The type of a field with `#[serde(with = "record")]`: a stored record, or several.
pub(crate) trait RecordField {
    fn converted(&self) -> impl Serialize;

    /// What a client has in its place. It prints records as they came, so it reads none.
    fn unread() -> Self;
}

impl RecordField for model::Record {
    fn converted(&self) -> impl Serialize {
        CONVERSION.get()(self.clone())
    }

    fn unread() -> model::Record {
        model::Record::Log(model::Log::default())
    }
}

impl RecordField for Vec<model::Record> {
    fn converted(&self) -> impl Serialize {
        Vec::from_iter(self.iter().map(RecordField::converted))
    }

    fn unread() -> Vec<model::Record> {
        Vec::new()
    }
}

impl RecordField for Option<Box<model::Span>> {
    fn converted(&self) -> impl Serialize {
        self.clone().map(model::Record::Span).map(CONVERSION.get())
    }

    fn unread() -> Self {
        None
    }
}

pub(crate) fn serialize<S: Serializer>(
    field: &impl RecordField,
    json: S,
) -> Result<S::Ok, S::Error> {
    field.converted().serialize(json)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: RecordField>(
    json: D,
) -> Result<T, D::Error> {
    IgnoredAny::deserialize(json).map(|_| T::unread())
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

#[cfg(test)]
mod tests;
