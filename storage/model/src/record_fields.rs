//! Defines how the fields of records that are not attributes are counted, compared and indexed.

use std::sync::LazyLock;

use super::column_specs::{COMMON_COLUMNS, LOG_COLUMNS, RecordField, SPAN_COLUMNS};
use super::record::{SpanKind, StatusCode};
use super::view::RecordsView;

/// Whether a row has a value.
type PresenceTest = fn(&RecordsView<'_>, usize) -> bool;
/// The text of a row's value.
pub(crate) type FieldText = for<'a> fn(&RecordsView<'a>, usize) -> Option<&'a str>;

/// Every field, with the name of its column, in the order of the columns.
static FIELDS: LazyLock<Vec<(&'static str, RecordField)>> = LazyLock::new(|| {
    let columns = COMMON_COLUMNS.iter().chain(LOG_COLUMNS).chain(SPAN_COLUMNS);
    columns.filter_map(|spec| Some((spec.name, spec.field?))).collect()
});

/// The indexed fields: the names of their columns, and the texts of their values.
static INDEXED_FIELDS: LazyLock<Vec<(&'static str, FieldText)>> = LazyLock::new(|| {
    let fields = RecordField::all();
    fields.filter_map(|(column, field)| Some((column, field.indexed_text()?))).collect()
});

impl RecordField {
    /// Every field, with the name of its column.
    pub fn all() -> impl Iterator<Item = (&'static str, RecordField)> {
        FIELDS.iter().copied()
    }

    /// The field that a column shows.
    pub fn of_column(column: &str) -> Option<RecordField> {
        RecordField::all().find(|(name, _)| *name == column).map(|(_, field)| field)
    }

    /// The indexed fields: the names of their columns, and the texts of their values.
    pub fn indexed() -> &'static [(&'static str, FieldText)] {
        &INDEXED_FIELDS
    }

    /// How to test whether a row has the field.
    pub(crate) fn presence(self) -> PresenceTest {
        match self {
            RecordField::Service => |view, row| !view.service(row).is_empty(),
            RecordField::Severity => {
                |view, row| view.severity(row).0 > 0 || view.severity_text(row).is_some()
            }
            RecordField::EventName => |view, row| view.event_name(row).is_some(),
            RecordField::Body => |view, row| view.body(row).is_some(),
            RecordField::Duration => |view, row| view.duration_ns(row).is_some(),
            RecordField::Name => |view, row| view.name(row).is_some(),
            RecordField::SpanKind => |view, row| view.kind(row).is_some(),
            RecordField::Status => |view, row| view.status(row).is_some(),
            RecordField::StatusMessage => |view, row| view.status_message(row).is_some(),
            RecordField::TraceId => |view, row| view.trace_id(row).is_some(),
            RecordField::SpanId => |view, row| view.span_id(row).is_some(),
            RecordField::RequestId => |view, row| view.request_id(row).is_some(),
        }
    }

    /// Whether many records share a value, so that the values of two sets of records can be
    /// compared.
    pub fn has_shared_values(self) -> bool {
        match self {
            RecordField::Service
            | RecordField::Severity
            | RecordField::EventName
            | RecordField::Name
            | RecordField::SpanKind
            | RecordField::Status
            | RecordField::StatusMessage => true,
            RecordField::Body
            | RecordField::Duration
            | RecordField::TraceId
            | RecordField::SpanId
            | RecordField::RequestId => false,
        }
    }

    /// The text under which the index of a shard has the value of a row; none for fields whose
    /// values are not in it. (Words of texts and ids have their own entries.)
    fn indexed_text(self) -> Option<FieldText> {
        match self {
            RecordField::Service => Some(|view, row| Some(view.service(row))),
            RecordField::EventName => Some(|view, row| view.event_name(row)),
            RecordField::Name => Some(|view, row| view.name(row)),
            RecordField::SpanKind => Some(|view, row| view.kind(row).map(SpanKind::name)),
            RecordField::Status => Some(|view, row| view.status(row).map(StatusCode::name)),
            RecordField::Severity
            | RecordField::Body
            | RecordField::Duration
            | RecordField::StatusMessage
            | RecordField::TraceId
            | RecordField::SpanId
            | RecordField::RequestId => None,
        }
    }
}
