//! Reads a sample by the layouts that were learned from it, and sorts its values into columns.

use std::collections::BTreeMap;
use std::sync::Arc;

use needle_storage::model::UnixNanos;

use super::is_share;
use crate::decode::{DecodeBudget, Decoder};
use crate::ids::FoundIds;
use crate::line_formats::{CompiledFormat, LineFormat, SampleContent, SampleLine};
use crate::lines::fields::Field;
use crate::lines::fields::entry::{Entry, Weight};
use crate::lines::fields::key_words::KeyWords;
use crate::lines::fields::request_text::{LAST_NUMBER, LAST_WORD, RequestText};
use crate::lines::format::message;
use crate::lines::format::source_reading::{SourceReading, sampled};
use crate::lines::format::text::{Parsed, TextReader};
use crate::timestamps::TimestampParser;

type Pairs = Vec<(String, String)>;

/// The lines of a sample that have fields or a head.
#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) rows: Vec<Row>,
    /// By their keys.
    pub(super) columns: Vec<Column>,
    /// Whether the sender or an envelope names the service of a line.
    pub(super) has_service: bool,
}

#[derive(Debug, Default)]
pub(super) struct Row {
    /// Its own keys and values in their order, if it is an object, pairs or a row.
    pub(super) object: Option<Pairs>,
    /// Whether the general rules read its message as the line of another logger.
    pub(super) is_carrier: bool,
    pub(super) time: Option<UnixNanos>,
    /// The line from the time of its head on.
    pub(super) written_time: Option<String>,
    pub(super) has_level: bool,
    /// Whether its message has a request or a status.
    pub(super) has_request: bool,
    /// Whether its message has a duration, and no status.
    pub(super) has_lone_duration: bool,
    /// Whether its text has a request id.
    pub(super) has_id: bool,
}

#[derive(Debug)]
pub(super) struct Column {
    pub(super) key: String,
    pub(super) words: KeyWords,
    /// Each with the number of its row. None is empty.
    pub(super) values: Vec<(usize, String)>,
}

impl Column {
    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|(_, text)| text.as_str())
    }

    /// Whether so many in a hundred of its values pass a test.
    pub(super) fn has_share(&self, percent: usize, test: impl Fn(&str) -> bool) -> bool {
        is_share(percent, self.texts(), test)
    }

    pub(super) fn value_in(&self, row: usize) -> Option<&str> {
        let at = self.values.binary_search_by_key(&row, |(row, _)| *row).ok()?;
        Some(&self.values[at].1)
    }
}

pub(super) fn fields_of(pairs: &Pairs) -> Vec<Field<'_>> {
    pairs.iter().map(|(key, value)| Field::typed(key.as_str(), value.into())).collect()
}

impl Table {
    /// `texts` has the first line of each text of the sample.
    pub(super) fn read(
        sample: &[SampleLine],
        texts: &[&str],
        format: &LineFormat,
        decoder: &Decoder,
        times: &TimestampParser<'_>,
    ) -> Table {
        let format = CompiledFormat::of_learned(format).unwrap_or_default();
        let source = SourceReading::of_format(Arc::new(format));
        let mut table =
            Table { has_service: sample.iter().any(|it| it.has_service), ..Table::default() };
        let mut columns: BTreeMap<String, Vec<(usize, String)>> = BTreeMap::new();
        let mut texts = texts.iter();
        for line in sample {
            let mut pairs = line.envelope.clone();
            let row = match &line.content {
                SampleContent::Fields(own, is_carrier) => Some(Row {
                    is_carrier: *is_carrier,
                    ..Row::of_object(own.clone(), &mut pairs, times)
                }),
                SampleContent::Text(_) => texts.next().and_then(|text| {
                    let budget = &mut DecodeBudget::new(&decoder.settings, text.len());
                    let mut reader =
                        TextReader { times, budget, source: &source, last_access: &mut 0 };
                    let mut found = FoundIds::default();
                    decoder.ids.text(text, &mut found);
                    let row = Row::of_text(text, &mut reader, &mut pairs)?;
                    Some(Row { has_id: row.has_id || found.named().next().is_some(), ..row })
                }),
            };
            let Some(row) =
                row.filter(|row| row.time.is_some() || row.has_level || !pairs.is_empty())
            else {
                continue;
            };

            // Of a repeated key the last counts.
            for (key, value) in
                pairs.into_iter().filter(|(_, it)| !matches!(it.trim(), "" | "-" | "null"))
            {
                let values = columns.entry(key).or_default();
                values.pop_if(|(number, _)| *number == table.rows.len());
                values.push((table.rows.len(), value));
            }
            table.rows.push(row);
        }
        let column = |(key, values): (String, _)| Column { words: KeyWords::of(&key), key, values };
        table.columns = columns.into_iter().map(column).collect();
        table
    }

    pub(super) fn column(&self, key: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.key == key)
    }

    /// The keys and values of the rows that are objects.
    pub(super) fn objects(&self) -> impl Iterator<Item = &Pairs> {
        self.rows.iter().filter_map(|row| row.object.as_ref())
    }
}

impl Row {
    fn of_object(own: Pairs, pairs: &mut Pairs, times: &TimestampParser<'_>) -> Row {
        let mut entry = Entry::default();
        entry.take_fields(fields_of(&own), Weight::WITHIN, times);
        let row = Row::of_entry(&entry, entry.text().unwrap_or_default(), false, pairs);
        pairs.extend(own.iter().cloned());
        Row { object: Some(own), ..row }
    }

    fn of_text(text: &str, reader: &mut TextReader<'_>, pairs: &mut Pairs) -> Option<Row> {
        let times = reader.times;
        let prefix = reader.source.format.prefix.as_ref().and_then(|it| it.strip(text, times));
        pairs.extend(prefix.iter().flat_map(|(head, _)| sampled(&head.fields)));
        let text = prefix.map_or(text, |(_, inner)| inner);

        let parsed = reader.parse(text).ok()?;
        let (mut written_time, mut has_id, mut object) = (None, false, None);
        match &parsed {
            Parsed::Object(fields, _) | Parsed::Pairs(fields) => {
                return Some(Row::of_object(sampled(fields), pairs, times));
            }
            Parsed::Message(head) => {
                (written_time, has_id) = (head.time.map(str::to_owned), head.id.is_some());
                let tail = message::tail(&text[head.end..], reader.budget).ok()?;
                object =
                    tail.filter(|it| it.is_whole && head.end > 0).map(|it| sampled(&it.fields));
            }
            Parsed::Access(..) | Parsed::Configured(_) => {}
        }
        let is_access = matches!(parsed, Parsed::Access(..));
        let mut entry = Entry::default();
        reader.take(text, parsed, &mut entry).ok()?;
        pairs.extend(sampled(&entry.fields));
        let searched = if is_access { text } else { entry.text().unwrap_or_default() };
        Some(Row {
            written_time,
            has_id,
            object,
            ..Row::of_entry(&entry, searched, is_access, pairs)
        })
    }

    fn of_entry(entry: &Entry<'_>, text: &str, is_access: bool, pairs: &mut Pairs) -> Row {
        let mut found = RequestText::find(text);
        // The reader takes a time with a unit from any message.
        found.last_number.take_if(|_| found.duration_ms.is_some() && !is_access);
        for key in [LAST_NUMBER, LAST_WORD] {
            pairs.extend(found.column(key).map(|value| (key.to_owned(), value.to_owned())));
        }
        Row {
            time: entry.time,
            has_level: entry.level.is_some(),
            has_lone_duration: !is_access && found.duration_ms.is_some() && found.status.is_none(),
            has_request: found.request.is_some() || found.status.is_some(),
            ..Row::default()
        }
    }
}
