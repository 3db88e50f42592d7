//! Reads the *samples* of an answer that has no next page, such as the example of each error.
//!
//! Samples are whole until they fill half a page. Further large ones are shortened, so that the
//! answer still has a sample for each of its entries.

use std::cell::Cell;
use std::sync::Arc;

use needle_storage::model::{Attributes, Record, Value};
use needle_storage::{Coverage, DerivedRow, ReadError, RecordPlace, Snapshot};

use crate::limits::SHORT_SAMPLE_BYTES;
use crate::response::Row;

/// What a shortened sample keeps of each text, and of each list.
const TEXT_BYTES_MAX: usize = SHORT_SAMPLE_BYTES / 4;
const ITEMS_MAX: usize = 64;

/// Reads the samples of one answer.
pub(crate) struct SampleReader<'a> {
    snapshot: &'a Snapshot,
    cancelled: &'a dyn Fn() -> bool,
    /// The bytes that are left for whole samples.
    room_bytes: Cell<usize>,
    has_shortened: Cell<bool>,
}

impl<'a> SampleReader<'a> {
    pub(crate) fn new(snapshot: &'a Snapshot, cancelled: &'a dyn Fn() -> bool) -> SampleReader<'a> {
        let room_bytes = Cell::new(snapshot.page_bytes_max() / 2);
        SampleReader { snapshot, cancelled, room_bytes, has_shortened: Cell::new(false) }
    }

    /// The samples of some rows, in their order. Those that cannot be read are missing.
    pub(crate) fn read_rows(
        &self,
        mut rows: &[DerivedRow],
    ) -> Result<(Vec<Record>, Coverage), ReadError> {
        let (mut samples, mut coverage) = (Vec::new(), Coverage::default());
        while !rows.is_empty() {
            let (page, taken) = self.snapshot.records_of_rows(rows, self.cancelled)?;
            self.add(&mut samples, page.records)?;
            coverage.include(page.coverage);
            rows = &rows[taken.max(1)..];
        }
        Ok((samples, coverage))
    }

    /// The same for some places.
    pub(crate) fn read_places(
        &self,
        mut places: &[RecordPlace],
    ) -> Result<(Vec<Record>, Coverage), ReadError> {
        let (mut samples, mut coverage) = (Vec::new(), Coverage::default());
        while !places.is_empty() {
            let page = self.snapshot.records_at(places, self.cancelled)?;
            self.add(&mut samples, page.records)?;
            coverage.include(page.coverage);
            places = &places[page.places..];
        }
        Ok((samples, coverage))
    }

    /// Adds some records to the samples.
    pub(crate) fn add(
        &self,
        samples: &mut Vec<Record>,
        records: Vec<Record>,
    ) -> Result<(), ReadError> {
        for mut record in records {
            if !self.fits(record.page_bytes())? {
                shorten_record(&mut record);
            }
            samples.push(record);
        }
        Ok(())
    }

    /// The same for the row of a record. Each of its texts keeps what stands next to a mark.
    pub(crate) fn fit_row(&self, mut row: Row) -> Result<Row, ReadError> {
        let texts = row.pairs.iter().map(|pair| &pair.value).chain([&row.message]);
        if self.fits(texts.flat_map(|text| &text.0).map(String::len).sum())? {
            return Ok(row);
        }
        row.pairs.truncate(ITEMS_MAX);
        for text in row.pairs.iter_mut().map(|pair| &mut pair.value).chain([&mut row.message]) {
            text.0.truncate(3);
            text.0.iter_mut().for_each(shorten_text);
            text.0.shrink_to_fit();
        }
        Ok(row)
    }

    /// What the answer has to say about its samples.
    pub(crate) fn notes(&self) -> Vec<String> {
        let note = "some records in this answer are shortened because they are very large: a search \
                    returns them whole";
        Vec::from_iter(self.has_shortened.get().then(|| note.to_owned()))
    }

    /// Whether a sample of this size stays whole. Then its memory is held.
    fn fits(&self, bytes: usize) -> Result<bool, ReadError> {
        if bytes <= SHORT_SAMPLE_BYTES {
            return Ok(true);
        }
        let Some(left) = self.room_bytes.get().checked_sub(bytes) else {
            self.has_shortened.set(true);
            return Ok(false);
        };
        self.room_bytes.set(left);
        self.snapshot.hold_records(self.snapshot.page_bytes_max() / 2 - left).map(|()| true)
    }
}

fn shorten_record(record: &mut Record) {
    let common = match record {
        Record::Log(log) => {
            // The place of the message is one in the whole body.
            if log.message_place.is_some() {
                log.body = log.message().map(|message| Value::String(message.into_owned()));
                log.message_place = None;
            }
            log.body.iter_mut().for_each(shorten_value);
            log.app_line.iter_mut().chain(&mut log.event_name).for_each(shorten_text);
            &mut log.common
        }
        Record::Span(span) => {
            span.status_message.iter_mut().chain([&mut span.name]).for_each(shorten_text);
            shorten_list(&mut span.events, |event| {
                shorten_text(&mut event.name);
                shorten_attributes(&mut event.attributes);
            });
            shorten_list(&mut span.links, |link| shorten_attributes(&mut link.attributes));
            &mut span.common
        }
    };
    shorten_attributes(&mut common.attributes);
    shorten_attributes(Arc::make_mut(&mut common.resource));
    shorten_attributes(Arc::make_mut(&mut common.scope));
}

fn shorten_attributes(attributes: &mut Attributes) {
    shorten_list(attributes, |(_, value)| shorten_value(value));
}

fn shorten_list<T>(items: &mut Vec<T>, shorten: impl FnMut(&mut T)) {
    items.truncate(ITEMS_MAX);
    items.shrink_to_fit();
    items.iter_mut().for_each(shorten);
}

fn shorten_value(value: &mut Value) {
    if value.size_bytes() > TEXT_BYTES_MAX {
        let mut text = match std::mem::take(value) {
            Value::String(text) => text,
            other => other.text(),
        };
        shorten_text(&mut text);
        *value = Value::String(text);
    }
}

/// Keeps both ends, because a stack trace may have its cause at either.
fn shorten_text(text: &mut String) {
    if text.len() > TEXT_BYTES_MAX {
        let head = &text[..text.floor_char_boundary(TEXT_BYTES_MAX / 2)];
        let tail = &text[text.ceil_char_boundary(text.len() - TEXT_BYTES_MAX / 2)..];
        *text = format!("{head}…{tail}");
    }
}
