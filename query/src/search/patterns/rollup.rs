//! Counts the templates of messages with a table of a rollup, and scans the rest.

use std::collections::HashMap;

use indexmap::IndexSet;
use needle_storage::model::{RecordId, RecordsView, Severity, UnixNanos, column};
use needle_storage::predicate::{Field, FieldTest, Predicate};
use needle_storage::{
    FoundTemplates, LogTemplate, ReadError, RecordPlace, RollupContent, TemplateCounts,
    TemplateScan, TemplateStats, TimeBuckets, mask,
};
use serde::{Deserialize, Serialize};

use crate::rollups::reader::Reader;
use crate::rollups::{Cell, Cells, Dimensions, Question, Slots, decode, encode};

const FILE: &str = "patterns.4";
const DIMENSIONS: Dimensions =
    Dimensions { service: true, outcome: true, kind: false, name: false };
/// The memory for the templates of one rollup. With more, it gets no table.
const COUNTED_BYTES_MAX: usize = 32 << 20;
/// The memory of [`CellTotals`] besides its [`TemplateCounts`].
const CELL_TOTALS_BYTES_MAX: usize = if cfg!(test) { 4 << 10 } else { 16 << 20 };
const TEMPLATE_BYTES: usize = 320;

/// A template of the logs of a cell. The payload is a list of them.
#[derive(Serialize, Deserialize)]
struct StoredTemplate<'a> {
    text: &'a str,
    merged_tokens: Vec<u32>,
    count: u64,
    first: UnixNanos,
    /// Its newest logs, newest first: how long after the first each is, and its record id.
    newest: Vec<(u64, RecordId)>,
}

/// Adds the table to the files of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let mut cells = Cells::new(DIMENSIONS, slots);
    let mut by_cell: Vec<HashMap<Box<str>, TemplateStats, ahash::RandomState>> = Vec::new();
    let (mut template, mut bytes) = (String::new(), 0);
    let mut add = |cells: &mut Cells, view: &RecordsView<'_>, rows: &[u32], numbers: &[u32]| {
        by_cell.resize_with(cells.len(), HashMap::default);
        for (row, cell) in rows.iter().map(|row| *row as usize).zip(numbers) {
            let Some(message) = view.message(row) else { continue };
            mask(&message, &mut template);
            let templates = &mut by_cell[*cell as usize];
            let log = (view.time(row), view.record_id(row), nowhere());
            let count = |counts: &mut TemplateStats| counts.add_record(log, 0, 1, 0, Severity(0));
            match templates.get_mut(template.as_str()) {
                Some(counts) => count(counts),
                None => {
                    bytes += TEMPLATE_BYTES + template.len();
                    count(templates.entry(template.as_str().into()).or_default());
                }
            }
        }
        if bytes > COUNTED_BYTES_MAX {
            cells.give_up();
        }
    };
    let messages = Predicate::Field { field: Field::Message, test: FieldTest::Exists };
    cells.scan(reader, &Predicate::All, (&[column::RECORD_ID], Some(&messages)), &mut add)?;
    let payloads: Vec<Vec<u8>> = by_cell.into_iter().map(payload).collect();
    files.extend(cells.finish(&payloads).map(|file| (FILE.to_owned(), file)));
    Ok(())
}

fn payload(templates: HashMap<Box<str>, TemplateStats, ahash::RandomState>) -> Vec<u8> {
    let mut merged = TemplateCounts::default();
    templates.into_iter().for_each(|(text, counts)| merged.add(&text, counts));
    let (templates, _) = merged.finish();
    let stored = templates.iter().map(|LogTemplate { text, merged_tokens, counts }| {
        let newest = counts.newest.iter().map(|(time, id, _)| (time.0 - counts.first.0, *id));
        let (merged_tokens, newest) = (merged_tokens.clone(), newest.collect());
        StoredTemplate { text, merged_tokens, count: counts.count, first: counts.first, newest }
    });
    encode(&stored.collect::<Vec<_>>())
}

/// A rollup does not know where a record is.
fn nowhere() -> RecordPlace {
    RecordPlace::in_memory(0, 0)
}

/// Counts the templates of matching logs. Also returns whether the places of their newest logs are
/// those in the snapshot.
pub(crate) fn count(
    reader: &Reader<'_>,
    wanted: &TemplateScan,
) -> Result<(FoundTemplates, bool), ReadError> {
    let (mut totals, mut services) = (CellTotals::default(), IndexSet::<String>::new());
    let mut number = |name: &str| {
        services.get_index_of(name).unwrap_or_else(|| services.insert_full(name.to_owned()).0)
            as u32
    };
    let predicates = [&wanted.predicate];
    let question = Question::new(&[FILE], &predicates, reader.range());
    let question = Question { buckets: wanted.buckets, ..question };
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        totals.add(&cell, number(&cell.scope.service), wanted.buckets);
    })?;
    if !rest.is_reduced {
        return Ok((reader.snapshot.count_templates(wanted, reader.cancelled)?, true));
    }
    let (mut all, mut overflow) = (totals.finish(), 0);
    let coverage = rest.scan(|part| {
        let wanted = TemplateScan { start: part.start, end: part.end, ..wanted.clone() };
        let found = part.snapshot.count_templates(&wanted, reader.cancelled)?;
        let numbers: Vec<u32> = found.services.iter().map(|name| number(name)).collect();
        for LogTemplate { text, merged_tokens, mut counts } in found.templates {
            counts.services.iter_mut().for_each(|(it, _)| *it = numbers[*it as usize]);
            all.add_merged(&text, &merged_tokens, counts);
        }
        overflow += found.overflow;
        Ok(found.coverage)
    })?;
    let (templates, more) = all.finish();
    let (services, overflow) = (services.into_iter().collect(), overflow + more);
    Ok((FoundTemplates { templates, services, overflow, coverage }, false))
}

/// Adds up the templates of cells by their text. Many cells have the same texts, and
/// [`TemplateCounts`] splits each text that it gets into tokens.
#[derive(Default)]
struct CellTotals {
    /// The merged tokens and the counts of each text that `all` does not have yet.
    by_text: HashMap<Box<str>, (Vec<u32>, TemplateStats), ahash::RandomState>,
    bytes: usize,
    all: TemplateCounts,
}

impl CellTotals {
    fn add(&mut self, cell: &Cell<'_>, service: u32, buckets: TimeBuckets) {
        let (bucket, severity) = (buckets.of(cell.time), Severity(cell.scope.severity));
        for stored in decode::<Vec<StoredTemplate<'_>>>(cell.payload) {
            let (merged_tokens, counts) = match self.by_text.get_mut(stored.text) {
                Some(known) => known,
                None => {
                    let counts_bytes = buckets.count * size_of::<u64>();
                    self.bytes += TEMPLATE_BYTES + stored.text.len() + counts_bytes;
                    self.by_text.entry(stored.text.into()).or_default()
                }
            };
            for token in stored.merged_tokens {
                if !merged_tokens.contains(&token) {
                    merged_tokens.push(token);
                }
            }
            let log = |(after, id)| (UnixNanos(stored.first.0 + after), id, nowhere());
            counts.add_record(log(stored.newest[0]), bucket, buckets.count, service, severity);
            counts.add_older(stored.count - 1, bucket, service, severity);
            stored.newest[1..].iter().for_each(|older| counts.add_newest(log(*older)));
            counts.first = counts.first.min(stored.first);
        }
        if self.bytes > CELL_TOTALS_BYTES_MAX {
            self.merge();
        }
    }

    fn merge(&mut self) {
        for (text, (merged_tokens, counts)) in self.by_text.drain() {
            self.all.add_merged(&text, &merged_tokens, counts);
        }
        self.bytes = 0;
    }

    fn finish(mut self) -> TemplateCounts {
        self.merge();
        self.all
    }
}
