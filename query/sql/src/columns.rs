//! Defines the columns of the SQL tables that all records have.

use std::collections::BTreeMap;

use needle_storage::model::{Signal, ValueKind};
use needle_storage::predicate::{Facet, Field};
use needle_storage::{RecordColumn, TableColumn};

/// A column with its name.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NamedColumn {
    pub(crate) name: String,
    pub(crate) column: TableColumn,
    pub(crate) values: ColumnKind,
}

/// How to interpret the values of a column, in addition to their Arrow type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ColumnKind {
    /// As their type says.
    Plain,
    /// Text that contains JSON.
    Json,
    /// A duration in nanoseconds.
    Duration,
    /// An attribute. `doubles` is whether some of its values are doubles, and `is_mixed` whether it
    /// is a text in which some are numbers.
    Attribute { doubles: bool, is_mixed: bool },
}

/// Where an attribute key is searched for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum KeyPlace {
    /// `"key"`: the attributes of the record, otherwise those of the resource.
    Either,
    /// `attributes['key']`
    Attributes,
    /// `resource['key']`
    Resource,
}

/// The columns that all records of a signal have.
pub(crate) fn of_records(signal: Signal) -> Vec<NamedColumn> {
    let text =
        |name, field| named(name, TableColumn::Text(Facet::First(vec![field])), ColumnKind::Plain);
    let record = |name, column| named(name, TableColumn::Record(column), ColumnKind::Plain);
    let json = |name, column| named(name, TableColumn::Record(column), ColumnKind::Json);
    let kind = named("kind", TableColumn::Text(Facet::Signal), ColumnKind::Plain);
    let mut columns = match signal {
        Signal::Logs => vec![
            kind,
            record("timestamp", RecordColumn::Time),
            text("service", Field::Service),
            text("level", Field::Severity),
            record("severity", RecordColumn::Severity),
            record("severity_number", RecordColumn::SeverityNumber),
            record("body", RecordColumn::Body),
            text("event_name", Field::EventName),
            record("observed_timestamp", RecordColumn::ObservedTime),
        ],
        Signal::Spans => vec![
            kind,
            record("timestamp", RecordColumn::Time),
            record("start", RecordColumn::Time),
            text("service", Field::Service),
            text("name", Field::Name),
            text("span_kind", Field::SpanKind),
            text("status", Field::Status),
            record("status_message", RecordColumn::StatusMessage),
            named("duration_ns", TableColumn::Record(RecordColumn::Duration), ColumnKind::Duration),
            record("parent_span_id", RecordColumn::ParentSpanId),
            json("events", RecordColumn::Events),
            json("links", RecordColumn::Links),
            record("trace_state", RecordColumn::TraceState),
            record("dropped_events_count", RecordColumn::DroppedEventsCount),
            record("dropped_links_count", RecordColumn::DroppedLinksCount),
        ],
    };
    columns.extend([
        record("trace_id", RecordColumn::TraceId),
        record("span_id", RecordColumn::SpanId),
        record("request_id", RecordColumn::RequestId),
        record("request_ids", RecordColumn::RequestIds),
        json("attributes", RecordColumn::Attributes),
        json("resource", RecordColumn::Resource),
        json("scope", RecordColumn::Scope),
        record("flags", RecordColumn::Flags),
        record("dropped_attributes_count", RecordColumn::DroppedAttributesCount),
        record("record_id", RecordColumn::RecordId),
    ]);
    columns
}

fn named(name: &str, column: TableColumn, values: ColumnKind) -> NamedColumn {
    NamedColumn { name: name.to_owned(), column, values }
}

/// The name of the column for an attribute key.
pub(crate) fn key_name(place: KeyPlace, key: &str) -> String {
    match place {
        KeyPlace::Either => key.to_owned(),
        KeyPlace::Attributes => format!("attributes['{}']", key.replace('\'', "''")),
        KeyPlace::Resource => format!("resource['{}']", key.replace('\'', "''")),
    }
}

/// The types of the values under some keys.
pub(crate) fn kinds<'a>(
    keys: &[String],
    counts: &'a BTreeMap<String, BTreeMap<char, u64>>,
) -> impl Iterator<Item = ValueKind> + use<'a> {
    let letters: Vec<&'a BTreeMap<char, u64>> =
        keys.iter().filter_map(|key| counts.get(key)).collect();
    letters
        .into_iter()
        .flat_map(BTreeMap::keys)
        .map(|letter| ValueKind::from_letter(u8::try_from(*letter).unwrap_or(b's')))
}

/// Whether all records of a signal have a column with this name.
pub(crate) fn has_column(signal: Signal, name: &str) -> bool {
    of_records(signal).iter().any(|column| column.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored columns that SQL shows under another name; without a name, as part of another column.
    const OTHER_NAMES: [(&str, Option<&str>); 13] = [
        ("original_time", None),
        ("more_ids", Some("request_ids")),
        ("service_name", Some("service")),
        ("attribute_types", None),
        ("severity_text", Some("severity")),
        ("body_type", None),
        ("app_line", None),
        ("line_form", None),
        ("message_place", None),
        ("duration", Some("duration_ns")),
        ("original_end", None),
        ("kind", Some("span_kind")),
        ("status_code", Some("status")),
    ];

    #[test]
    fn sql_shows_every_stored_column() {
        for signal in Signal::ALL {
            let shown = of_records(signal);
            for field in signal.schema().fields() {
                let stored = field.name().as_str();
                let other = OTHER_NAMES.iter().find(|(own, _)| *own == stored);
                let Some(name) = other.map_or(Some(stored), |(_, name)| *name) else { continue };
                let is_shown = shown.iter().any(|column| column.name == name);
                assert!(is_shown, "{signal} has no SQL column for the stored column {stored}");
            }
        }
    }
}
