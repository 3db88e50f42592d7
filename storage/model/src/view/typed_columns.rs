//! Finds the columns of a batch by their names, and gives each its type.

use arrow::array::{
    Array, AsArray, FixedSizeBinaryArray, Int32Array, Int64Array, ListArray, MapArray, StringArray,
    TimestampNanosecondArray, UInt8Array, UInt32Array, UInt64Array,
};

use super::{AttributeColumn, DictionaryView};
use crate::attributes_builder::have_equal_texts;
use crate::{Signal, column, is_text_attribute};

/// The columns that a batch has.
#[derive(Clone, Debug, Default)]
pub(super) struct ViewColumns<'a> {
    pub(super) record_id: Option<&'a UInt64Array>,
    pub(super) time: Option<&'a TimestampNanosecondArray>,
    pub(super) original_time: Option<&'a UInt64Array>,
    pub(super) trace_id: Option<&'a FixedSizeBinaryArray>,
    pub(super) span_id: Option<&'a FixedSizeBinaryArray>,
    pub(super) request_id: Option<&'a StringArray>,
    pub(super) request_id_key: Option<DictionaryView<'a>>,
    pub(super) more_ids: Option<&'a ListArray>,
    pub(super) service: Option<DictionaryView<'a>>,
    pub(super) attributes: Option<GeneralColumn<'a>>,
    pub(super) attribute_types: Option<DictionaryView<'a>>,
    pub(super) attribute_columns: Vec<AttributeColumn<'a>>,
    pub(super) text_columns: Vec<AttributeColumn<'a>>,
    pub(super) resource: Option<DictionaryView<'a>>,
    pub(super) scope: Option<DictionaryView<'a>>,
    pub(super) flags: Option<&'a UInt32Array>,
    pub(super) dropped_attributes_count: Option<&'a UInt32Array>,
    pub(super) observed_timestamp: Option<&'a TimestampNanosecondArray>,
    pub(super) observed_after: Option<&'a Int64Array>,
    pub(super) severity_number: Option<&'a UInt8Array>,
    pub(super) severity_text: Option<DictionaryView<'a>>,
    pub(super) event_name: Option<DictionaryView<'a>>,
    pub(super) body: Option<&'a StringArray>,
    pub(super) body_type: Option<DictionaryView<'a>>,
    pub(super) app_line: Option<&'a StringArray>,
    pub(super) message_place: Option<&'a StringArray>,
    pub(super) line_form: Option<DictionaryView<'a>>,
    pub(super) duration: Option<&'a Int64Array>,
    pub(super) parent_span_id: Option<&'a FixedSizeBinaryArray>,
    pub(super) name: Option<DictionaryView<'a>>,
    pub(super) kind: Option<&'a Int32Array>,
    pub(super) status_code: Option<&'a Int32Array>,
    pub(super) status_message: Option<&'a StringArray>,
    pub(super) events: Option<&'a StringArray>,
    pub(super) links: Option<&'a StringArray>,
    pub(super) trace_state: Option<&'a StringArray>,
    pub(super) dropped_events_count: Option<&'a UInt32Array>,
    pub(super) dropped_links_count: Option<&'a UInt32Array>,
}

impl<'a> ViewColumns<'a> {
    /// Takes a column of the batch. It ignores those of other names.
    pub(super) fn add(&mut self, signal: Signal, name: &'a str, array: &'a dyn Array) {
        match name {
            column::RECORD_ID => self.record_id = Some(array.as_primitive()),
            column::ORIGINAL_TIME => self.original_time = Some(array.as_primitive()),
            column::TRACE_ID => self.trace_id = Some(array.as_fixed_size_binary()),
            column::SPAN_ID => self.span_id = Some(array.as_fixed_size_binary()),
            column::REQUEST_ID => self.request_id = Some(array.as_string()),
            column::REQUEST_ID_KEY => self.request_id_key = Some(DictionaryView::new(array)),
            column::MORE_IDS => self.more_ids = Some(array.as_list()),
            column::SERVICE_NAME => self.service = Some(DictionaryView::new(array)),
            column::ATTRIBUTES => self.attributes = Some(GeneralColumn::of(array.as_map())),
            column::ATTRIBUTE_TYPES => self.attribute_types = Some(DictionaryView::new(array)),
            column::RESOURCE => self.resource = Some(DictionaryView::new(array)),
            column::SCOPE => self.scope = Some(DictionaryView::new(array)),
            column::FLAGS => self.flags = Some(array.as_primitive()),
            column::DROPPED_ATTRIBUTES_COUNT => {
                self.dropped_attributes_count = Some(array.as_primitive());
            }
            column::OBSERVED_TIMESTAMP => self.observed_timestamp = Some(array.as_primitive()),
            column::OBSERVED_AFTER => self.observed_after = Some(array.as_primitive()),
            column::SEVERITY_NUMBER => self.severity_number = Some(array.as_primitive()),
            column::SEVERITY_TEXT => self.severity_text = Some(DictionaryView::new(array)),
            column::EVENT_NAME => self.event_name = Some(DictionaryView::new(array)),
            column::BODY => self.body = Some(array.as_string()),
            column::BODY_TYPE => self.body_type = Some(DictionaryView::new(array)),
            column::APP_LINE => self.app_line = Some(array.as_string()),
            column::MESSAGE_PLACE => self.message_place = Some(array.as_string()),
            column::LINE_FORM => self.line_form = Some(DictionaryView::new(array)),
            column::DURATION => self.duration = Some(array.as_primitive()),
            column::PARENT_SPAN_ID => self.parent_span_id = Some(array.as_fixed_size_binary()),
            column::NAME => self.name = Some(DictionaryView::new(array)),
            column::KIND => self.kind = Some(array.as_primitive()),
            column::STATUS_CODE => self.status_code = Some(array.as_primitive()),
            column::STATUS_MESSAGE => self.status_message = Some(array.as_string()),
            column::EVENTS => self.events = Some(array.as_string()),
            column::LINKS => self.links = Some(array.as_string()),
            column::TRACE_STATE => self.trace_state = Some(array.as_string()),
            column::DROPPED_EVENTS_COUNT => self.dropped_events_count = Some(array.as_primitive()),
            column::DROPPED_LINKS_COUNT => self.dropped_links_count = Some(array.as_primitive()),
            _ if name == signal.time_column() => self.time = Some(array.as_primitive()),
            _ => {
                let own = AttributeColumn::of(name, array);
                self.text_columns.extend(own.filter(|own| is_text_attribute(own.key)));
                self.attribute_columns.extend(own);
            }
        }
    }
}

/// The map of the attributes without a separate column.
#[derive(Clone, Copy, Debug)]
pub(super) struct GeneralColumn<'a> {
    pub(super) offsets: &'a [i32],
    pub(super) keys: &'a StringArray,
    pub(super) values: &'a StringArray,
}

impl GeneralColumn<'_> {
    fn of(map: &MapArray) -> GeneralColumn<'_> {
        let (keys, values) = (map.keys().as_string(), map.values().as_string());
        GeneralColumn { offsets: map.value_offsets(), keys, values }
    }

    #[inline]
    pub(super) fn has_same_keys(self, row: usize, other_row: usize) -> bool {
        let places = |row: usize| self.offsets[row] as usize..self.offsets[row + 1] as usize;
        let (offsets, bytes) = (self.keys.value_offsets(), self.keys.value_data());
        have_equal_texts(offsets, bytes, places(row), places(other_row))
    }
}
