//! Finds the [message](crate::model::message) of logs that were stored without its place.

use std::fmt::Write as _;
use std::sync::Arc;

use arrow::array::{Array as _, AsArray as _, RecordBatch, StringArray, StringBuilder};
use arrow::datatypes::{DataType, Field, Schema};
use arrow::error::ArrowError;

use super::is_legacy;
use crate::model::column;
use crate::model::message::{LATE_MARK, MessageParser, WHOLE_BODY, place_of};

/// How searches treat a log whose place was found by [`with_message_places`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PlaceKind {
    /// Like a new log. The log has no index, or is about to get a new one.
    Ordinary,
    /// They see its texts only as written, because its index has no other words.
    Late,
}

impl PlaceKind {
    /// The kind for the logs that a query reads from a shard of this format.
    pub(crate) fn of_read(format: u32) -> PlaceKind {
        if is_legacy(format) { PlaceKind::Ordinary } else { PlaceKind::Late }
    }
}

/// Gives each log of a batch the place of its message. An absent column counts as null.
pub(crate) fn with_message_places(
    logs: RecordBatch,
    parser: MessageParser,
    kind: PlaceKind,
) -> Result<RecordBatch, ArrowError> {
    let texts = |name| logs.column_by_name(name).map(|column| column.as_string::<i32>());
    let (bodies, stored) = (texts(column::BODY), texts(column::MESSAGE_PLACE));
    if stored.is_some_and(|places| places.null_count() == 0) {
        return Ok(logs);
    }

    let mut places = StringBuilder::with_capacity(logs.num_rows(), 0);
    for row in 0..logs.num_rows() {
        if let Some(place) = text_at(stored, row) {
            places.append_value(place);
            continue;
        }
        if kind == PlaceKind::Late {
            places.write_char(LATE_MARK).expect("memory can be written to");
        }
        match text_at(bodies, row) {
            None | Some("") => places.append_value(WHOLE_BODY),
            Some(body) => places.append_value(place_of(body, &parser(body))),
        }
    }

    let (schema, mut columns, _) = logs.into_parts();
    let mut fields = schema.fields().to_vec();
    let places = Arc::new(places.finish());
    if let Ok(slot) = schema.index_of(column::MESSAGE_PLACE) {
        columns[slot] = places;
    } else {
        fields.push(Arc::new(Field::new(column::MESSAGE_PLACE, DataType::Utf8, true)));
        columns.push(places);
    }
    RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)
}

fn text_at(column: Option<&StringArray>, row: usize) -> Option<&str> {
    column.filter(|texts| texts.is_valid(row)).map(|texts| texts.value(row))
}
