//! Counts an error once whose lines came in several requests.
//!
//! Its first part and each continuation are records with one service and one time. A continuation
//! has no level. If it has a stack trace, it has the whole text so far, and stands for the parts
//! before it. Several errors may have one time, such as a whole second. So a continuation stands
//! only for a part whose text it begins with.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use needle_storage::model::{
    CONTINUES_KEY, EARLIER_LEVEL_KEY, EARLIER_TEXT_KEY, MESSAGE_KEY, RecordId, RecordsView,
    STACK_TRACE_KEY, Signal, UnixNanos, column,
};
use needle_storage::predicate::{Comparison, Field, FieldTest, Predicate};
use twox_hash::XxHash3_64;

use crate::engine::context::QueryContext;
use crate::error::QueryError;
use crate::language::Query;
use crate::response::Scope;
use crate::rollups::reader::Reader;
use crate::search::error_records::{IS_ERROR, Occurrence, Shape};

/// Texts that begin with the same so many bytes count as equal, because ingest remembers only the
/// start of a long record.
const COMPARED_BYTES_MAX: usize = 32 << 10;
/// The hash of no lines.
const NO_LINES: u64 = 0;

/// The records at the times at which a service has continuations.
#[derive(Default)]
pub(super) struct ContinuedErrors {
    moments: HashMap<UnixNanos, HashMap<String, BTreeMap<RecordId, Part>>>,
}

#[derive(Default)]
struct Part {
    /// The hashes by which a later part finds it.
    texts: Vec<u64>,
    /// The hashes of the texts that it may continue, the longest last. Empty unless it is a
    /// continuation with a stack trace.
    earlier_texts: Vec<u64>,
    /// Whether it continues an error. It then counts even if a filter leaves out the earlier parts.
    continues_error: bool,
    /// None until the errors are read.
    read: Option<(Shape, Occurrence)>,
}

impl Part {
    /// Links a continuation also if it has no stack trace.
    fn of_any(view: &RecordsView<'_>, row: usize) -> Part {
        if attribute(view, row, CONTINUES_KEY).is_none() {
            return Part { texts: texts_of(view, row), ..Part::default() };
        }
        let mut part = Part::of_continuation(view, row);
        if let Some(earlier) = attribute(view, row, EARLIER_TEXT_KEY) {
            let own = view.message(row).unwrap_or_default();
            let wholes = ["\n", ""].map(|between| [&*earlier, between, &own].concat());
            part.texts.extend(wholes.iter().filter_map(|whole| hash_of_lines(whole)));
            part.earlier_texts.extend(hashes_of_starts(&earlier).pop());
        }
        part
    }

    fn of_continuation(view: &RecordsView<'_>, row: usize) -> Part {
        let Some(whole) = attribute(view, row, STACK_TRACE_KEY) else {
            return Part { texts: texts_of(view, row), ..Part::default() };
        };
        let own = view.message(row).unwrap_or_default();
        let earlier_lines = lines_of(&whole).count().saturating_sub(lines_of(&own).count());
        let mut starts = hashes_of_starts(&whole);

        // In a log that version 0.2.0 has written, the next part may begin with only its own lines.
        let of_own = hash_of_lines(&own);
        let texts = Vec::from_iter(starts.last().copied().into_iter().chain(of_own));
        starts.truncate(earlier_lines + 1);
        // A runtime may have cut the last of the earlier lines.
        starts.extend(attribute(view, row, EARLIER_TEXT_KEY).and_then(|it| hash_of_lines(&it)));
        let level = attribute(view, row, EARLIER_LEVEL_KEY);
        let continues_error = matches!(level.as_deref(), Some("error" | "fatal"));
        Part { texts, earlier_texts: starts, continues_error, read: None }
    }
}

fn attribute(view: &RecordsView<'_>, row: usize, key: &str) -> Option<String> {
    let (_, value) = view.attributes(row).find(|(own, _)| *own == key)?;
    Some(value.text().into_owned())
}

/// The lines of a text that are not blank. Joining and redaction may drop the others.
fn lines_of(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.trim().is_empty())
}

/// The hashes of the first 0, 1, 2, ... lines of a text.
fn hashes_of_starts(text: &str) -> Vec<u64> {
    let compared = &text[..text.floor_char_boundary(COMPARED_BYTES_MAX)];
    let mut hashes = vec![NO_LINES];
    for line in lines_of(compared) {
        let before = hashes[hashes.len() - 1];
        hashes.push(XxHash3_64::oneshot_with_seed(before, line.as_bytes()));
    }
    hashes
}

/// The hash of all lines of a text; none if it is blank.
fn hash_of_lines(text: &str) -> Option<u64> {
    hashes_of_starts(text).pop().filter(|hash| *hash != NO_LINES)
}

/// The hashes of the texts that the continuations of a record's own lines may begin with.
fn texts_of(view: &RecordsView<'_>, row: usize) -> Vec<u64> {
    let message = view.message(row).unwrap_or_default();

    // Version 0.2.0 continued this attribute, or else the body.
    let marked = attribute(view, row, MESSAGE_KEY);
    let released = marked.as_deref().or(view.body(row)).unwrap_or_default();

    // Tags alone are no part of the text, as in `ERROR -- : [id]` of Rails.
    let is_tag = |word: &str| word.starts_with('[') && word.ends_with(']');
    let has_only_tags = message.split_inclusive(']').map(str::trim).all(is_tag);

    let texts = [&message, released].into_iter().chain(has_only_tags.then_some(""));
    texts.filter_map(|text| hashes_of_starts(text).pop()).collect()
}

/// Visits the records of a scope that also match a predicate, with their texts.
fn scan_texts(
    context: &QueryContext,
    Scope { query, start, end }: Scope,
    among: Predicate,
    mut visit: impl FnMut(&RecordsView<'_>, usize),
) -> Result<(), QueryError> {
    let (snapshot, filter) = context.select(&query, start, end)?.derived_without_deadline();
    let cancelled = context.cancelled();
    let reader = Reader::new(&snapshot, &cancelled, (start, end));
    let columns = [column::RECORD_ID, column::TIMESTAMP, column::SERVICE_NAME, column::BODY];
    let keys = [STACK_TRACE_KEY, MESSAGE_KEY, CONTINUES_KEY, EARLIER_TEXT_KEY, EARLIER_LEVEL_KEY];
    let keys = keys.map(str::to_owned).to_vec();
    let texts = Predicate::Field { field: Field::Attribute(keys), test: FieldTest::Exists };
    let predicate = Predicate::And(vec![among, filter]);
    reader.scan(&predicate, &columns, Some(&texts), &mut |view, rows| {
        rows.iter().for_each(|row| visit(view, *row as usize));
    })?;
    context.report.add_failures(reader.coverage().failures);
    Ok(())
}

impl ContinuedErrors {
    /// Finds the continuations of a scope.
    pub(super) fn of(context: &QueryContext, all: &Scope) -> Result<ContinuedErrors, QueryError> {
        let mut errors = ContinuedErrors::default();
        let continuations = all.narrowed(&format!("attr.{CONTINUES_KEY}:*"))?;
        scan_texts(context, continuations, Predicate::All, |view, row| {
            *errors.part(view, row) = Part::of_continuation(view, row);
        })?;

        // Only a continuation with a stack trace stands for other records.
        errors.moments.retain(|_, services| {
            services.retain(|_, parts| parts.values().any(|it| !it.earlier_texts.is_empty()));
            !services.is_empty()
        });
        Ok(errors)
    }

    fn part(&mut self, view: &RecordsView<'_>, row: usize) -> &mut Part {
        let services = self.moments.entry(view.time(row)).or_default();
        let parts = services.entry(view.service(row).to_owned()).or_default();
        parts.entry(view.record_id(row)).or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.moments.is_empty()
    }

    /// Keeps a record if a later one may stand for it, or if it is a continuation.
    pub(super) fn keep(&mut self, service: &str, shape: &Shape, record: Occurrence) -> bool {
        let parts =
            self.moments.get_mut(&record.time).and_then(|services| services.get_mut(service));
        let part = parts.map(|parts| parts.entry(record.id).or_default());
        part.map(|part| part.read = Some((shape.clone(), record))).is_some()
    }

    /// Reads the texts of the kept records that are no continuations. Rollups do not have them.
    pub(super) fn read_first_parts(
        &mut self,
        context: &QueryContext,
        all: &Scope,
    ) -> Result<(), QueryError> {
        let parts = self.moments.values().flat_map(HashMap::values).flat_map(BTreeMap::values);
        let first_parts = parts.filter(|part| part.earlier_texts.is_empty());
        let records = first_parts.filter_map(|part| part.read.as_ref());
        let records = Vec::from_iter(records.map(|(_, record)| (record.id, record.time)));
        if records.is_empty() {
            return Ok(());
        }
        let among = Predicate::Among(Arc::new(records.into_iter().collect()));
        scan_texts(context, all.narrowed(IS_ERROR)?, among, |view, row| {
            self.part(view, row).texts = texts_of(view, row);
        })
    }

    /// Visits the kept records that count: the last part of each error.
    pub(super) fn for_each_counted(self, mut visit: impl FnMut(&str, &Shape, Occurrence)) {
        for services in self.moments.into_values() {
            for (service, parts) in services {
                for (shape, record) in counted(parts) {
                    visit(&service, &shape, record);
                }
            }
        }
    }
}

/// The id and the time of each part of a record, the first part first.
pub(in crate::engine) type RecordParts = Vec<(RecordId, UnixNanos)>;

/// The records of a service at one time that have several parts.
pub(in crate::engine) fn parts_at(
    context: &QueryContext,
    (time, service): (UnixNanos, &str),
) -> Result<Vec<RecordParts>, QueryError> {
    let (start, end) = (Some(time), Some(time.saturating_add_signed(1)));
    let mut parts = BTreeMap::new();
    let moment = Scope { query: Query::default(), start, end };
    let of_service = Predicate::compare(Field::Service, Comparison::Equal, service);
    let logs = Predicate::And(vec![Predicate::Signal(Signal::Logs), of_service]);
    scan_texts(context, moment, logs, |view, row| {
        if view.service(row) == service {
            parts.insert(view.record_id(row), Part::of_any(view, row));
        }
    })?;

    // For each text: the parts that have it. For each part: its first part, until it is continued.
    let mut open: HashMap<u64, Vec<usize>> = HashMap::new();
    let mut firsts: Vec<Option<RecordId>> = Vec::new();
    let mut records: HashMap<RecordId, RecordParts> = HashMap::new();
    for (id, Part { texts, earlier_texts, .. }) in parts {
        let first = earlier_texts.iter().rev().find_map(|text| {
            let places = open.get_mut(text)?;
            std::iter::from_fn(|| places.pop()).find_map(|at| firsts[at].take())
        });
        let first = first.unwrap_or(id);
        records.entry(first).or_default().push((id, time));
        for text in texts {
            open.entry(text).or_default().push(firsts.len());
        }
        firsts.push(Some(first));
    }
    Ok(records.into_values().filter(|parts| parts.len() > 1).collect())
}

/// The parts of one moment for which no later part stands, unless they continue no error.
fn counted(parts: BTreeMap<RecordId, Part>) -> impl Iterator<Item = (Shape, Occurrence)> {
    let mut counted: Vec<Option<(Shape, Occurrence)>> = Vec::new();
    let mut places_by_text: HashMap<u64, Vec<usize>> = HashMap::new();
    for Part { texts, earlier_texts, continues_error, read } in parts.into_values() {
        // In data of version 0.2.0, the next part begins with the lines of a continuation that
        // has no stack trace. So these lines also lead to the latest error.
        let Some((shape, record)) = read else {
            for text in texts {
                places_by_text.entry(text).or_default().extend(counted.len().checked_sub(1));
            }
            continue;
        };

        // A continuation stands for the latest of the parts with the longest text.
        let continued = earlier_texts.iter().rev().find_map(|text| {
            let places = places_by_text.get_mut(text)?;
            std::iter::from_fn(|| places.pop()).find_map(|at| counted[at].take())
        });

        if shape.sign.is_some() || continues_error || continued.is_some() {
            for text in texts {
                places_by_text.entry(text).or_default().push(counted.len());
            }
            counted.push(Some((shape, record)));
        }
    }
    counted.into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::error_records::ErrorSign;

    fn read(id: u64) -> Option<(Shape, Occurrence)> {
        let shape = Shape {
            text: String::new(),
            version: None,
            sign: Some(ErrorSign::Stated),
            is_failed_line: false,
            has_trace: false,
            label: None,
        };
        Some((
            shape,
            Occurrence { time: UnixNanos(0), id: RecordId(id), request: None, span: None },
        ))
    }

    #[test]
    fn a_trace_of_version_0_2_0_that_lacks_its_first_line_counts_once() {
        let texts = |text| Vec::from_iter(hashes_of_starts(text).pop());
        let exception = "java.lang.IllegalStateException: boom";
        let parts = [
            Part { texts: texts("request failed"), read: read(0), ..Part::default() },
            Part { texts: texts(exception), ..Part::default() },
            Part { earlier_texts: hashes_of_starts(exception), read: read(2), ..Part::default() },
        ];
        let counted = counted((0..).map(RecordId).zip(parts).collect());
        assert_eq!(Vec::from_iter(counted.map(|(_, record)| record.id)), [RecordId(2)]);
    }
}
