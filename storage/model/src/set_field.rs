//! Gives a record a field that a query has computed.

use super::column_specs::column;
use super::message::WHOLE_BODY;
use super::record::{Record, StatusCode};
use super::severity::Severity;
use super::value::Value;

/// The column that [`Record::set_field`] writes for a name, unless it writes an attribute.
pub fn column_of_set_field(name: &str) -> Option<&'static str> {
    Some(match name {
        "body" => column::BODY,
        "level" => column::SEVERITY_NUMBER,
        "service" => column::SERVICE_NAME,
        "name" => column::NAME,
        "duration" => column::DURATION,
        "status" => column::STATUS_CODE,
        "status_message" => column::STATUS_MESSAGE,
        _ => return None,
    })
}

impl Record {
    /// Replaces the `service`, the `body` or `level` of a log, or the `name`, `duration`, `status`
    /// or `status_message` of a span. Any other name sets an attribute, and so does a value that
    /// such a field cannot hold. [`Value::Empty`] removes the attribute. Time and ids never change.
    pub fn set_field(&mut self, name: &str, value: Value) {
        let is_replaced = self.replace_field(name, &value);
        let attributes = match self {
            Record::Log(log) => &mut log.common.attributes,
            Record::Span(span) => &mut span.common.attributes,
        };
        let place = attributes.binary_search_by(|(key, _)| key.as_str().cmp(name));
        match (place, is_replaced || value == Value::Empty) {
            (Ok(at), true) => _ = attributes.remove(at),
            (Ok(at), false) => attributes[at].1 = value,
            (Err(_), true) => {}
            (Err(at), false) => attributes.insert(at, (name.to_owned(), value)),
        }
    }

    /// Returns whether the record has a field of this name that can hold the value.
    fn replace_field(&mut self, name: &str, value: &Value) -> bool {
        let present = (*value != Value::Empty).then_some(value);
        match (self, name, value) {
            (Record::Log(log), "body", _) => {
                log.body = present.cloned();
                log.message_place = Some(WHOLE_BODY.to_owned());
            }
            (Record::Log(log), "level", Value::Empty) => {
                (log.severity, log.severity_text) = (Severity::default(), None);
            }
            (Record::Log(log), "level", Value::String(word)) => {
                let Some(severity) = Severity::from_name(word) else { return false };
                (log.severity, log.severity_text) = (severity, Some(word.clone()));
            }
            (Record::Log(log), "service", Value::String(service)) if !service.is_empty() => {
                log.common.service.clone_from(service);
            }
            (Record::Span(span), "service", Value::String(service)) if !service.is_empty() => {
                span.common.service.clone_from(service);
            }
            (Record::Span(span), "name", _) => {
                span.name = present.map(Value::text).unwrap_or_default();
            }
            (Record::Span(span), "duration", Value::Int(nanos)) => span.duration_ns = *nanos,
            (Record::Span(span), "status", Value::String(word)) => {
                let all = [StatusCode::UNSET, StatusCode::OK, StatusCode::ERROR];
                let Some(status) = all.into_iter().find(|it| it.name() == word) else {
                    return false;
                };
                span.status = status;
            }
            (Record::Span(span), "status_message", _) => {
                span.status_message = present.map(Value::text);
            }
            _ => return false,
        }
        true
    }
}
