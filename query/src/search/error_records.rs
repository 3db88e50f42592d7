//! Reads the errors of a time range, each with the text of its group.
//!
//! A table of a rollup lists the time, the id and the request of each error. So it serves any
//! time range and any buckets, and only records without a rollup are scanned.

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use needle_sql::ErrorText;
use needle_storage::model::conventions::VERSION;
use needle_storage::model::failure::FailureReader;
use needle_storage::model::{
    CONTINUES_KEY, CanonicalId, RecordId, RecordsView, STACK_TRACE_KEY, Signal, SpanId, UnixNanos,
    column,
};
use needle_storage::predicate::{Field, FieldReader, FieldTest, Predicate};
use needle_storage::{ColumnScan, PartialResult, ReadError, RollupContent};
use serde::{Deserialize, Serialize};

use crate::language::{Query, places};
use crate::limits::CALL_LABEL_BYTES_MAX;
use crate::rollups::reader::Reader;
use crate::rollups::{Cells, Dimensions, Question, Slots, decode, encode};

/// A change of [`IS_ERROR`] or of the texts of groups needs a new number.
const FILE: &str = "errors.7";
const DIMENSIONS: Dimensions =
    Dimensions { service: true, outcome: true, kind: false, name: false };
/// The memory for the texts of one rollup. With more, it gets no table.
const TEXT_BYTES_MAX: usize = 32 << 20;
const SHAPE_BYTES: usize = 160;
/// The columns of an [`Occurrence`], and the service.
pub(crate) const COLUMNS: [&str; 5] = [
    column::RECORD_ID,
    column::TIMESTAMP,
    column::SERVICE_NAME,
    column::TRACE_ID,
    column::REQUEST_ID,
];

/// The condition for an error.
pub(crate) const IS_ERROR: &str = "is:failure OR has:exception";
/// The condition for an error that shows in more than a failed response.
pub(crate) const IS_STATED: &str = "has:error OR has:exception";

/// The condition for a record that continues another one, and has its whole stack trace.
fn continues_trace() -> String {
    format!("attr.{CONTINUES_KEY}:* attr.{STACK_TRACE_KEY}:*")
}

/// The condition for an error, or for a record that may be a part of one.
pub(crate) fn may_be_error() -> String {
    format!("{IS_ERROR} OR ({})", continues_trace())
}

/// What some records have in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Shape {
    /// The value of `error_group()`.
    pub(crate) text: String,
    pub(crate) version: Option<String>,
    /// None if they only continue other records.
    pub(crate) sign: Option<ErrorSign>,
    /// Whether each is the access line of a failed request.
    pub(crate) is_failed_line: bool,
    /// Whether they have a trace id.
    pub(crate) has_trace: bool,
    /// The label of spans, unless it is their name and has several words.
    pub(crate) label: Option<String>,
}

/// What makes a record an error. An earlier one says more about a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum ErrorSign {
    /// The exception of a log.
    LogException,
    /// The exception of a span, or the level of a log.
    Stated,
    /// The status of a span without an exception.
    SpanStatus,
    /// Only the failed response of a span.
    SpanResponse,
    /// Only the failed response of a log.
    LogResponse,
}

impl ErrorSign {
    /// Whether the record shows an error in more than its response.
    pub(crate) fn is_stated(self) -> bool {
        self < ErrorSign::SpanResponse
    }
}

impl Shape {
    /// Its approximate memory.
    fn bytes(&self) -> usize {
        let texts = self.version.iter().chain(&self.label).chain([&self.text]);
        SHAPE_BYTES + texts.map(String::len).sum::<usize>()
    }
}

/// One record of a shape. They are ordered by time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Occurrence {
    pub(crate) time: UnixNanos,
    pub(crate) id: RecordId,
    /// The hash of its trace id, or else of its request id.
    pub(crate) request: Option<u64>,
    /// Its span, if its sign is [`ErrorSign::LogException`] or [`ErrorSign::SpanStatus`].
    pub(crate) span: Option<SpanId>,
}

/// Receives a service, a shape, and some of its records in order of time.
pub(crate) type ErrorVisitor<'v> =
    dyn FnMut(&str, &Shape, &mut dyn Iterator<Item = Occurrence>) + 'v;

/// The payload of a cell is a list of them.
#[derive(Serialize, Deserialize)]
struct StoredShape<'a> {
    shape: Shape,
    /// For each record, the differences of its time and of its id to those of the one before,
    /// its request and its span.
    records: &'a [u8],
}

/// Where the parts of a shape are.
struct ShapeFields {
    is_stated: Predicate,
    may_be_error: Predicate,
    /// For each part of an [`ErrorText`], the places of each of its names.
    text: [Vec<Vec<Field>>; ErrorText::PARTS],
    version: Vec<Vec<Field>>,
    /// It needs the columns of all of them.
    columns: Predicate,
}

static FIELDS: LazyLock<ShapeFields> = LazyLock::new(|| {
    let filter = |text: &str| Query::parse(text).expect("a constant query").filter;
    let of_names = |names: Vec<&str>| {
        Vec::from_iter(names.into_iter().map(|name| places(name).expect("the name of a field")))
    };
    let text = ErrorText::fields().map(of_names);
    let version = of_names(VERSION.keys().collect());
    let all = text.iter().chain([&version]).flatten().flatten().cloned();
    let columns = Predicate::Or(
        all.map(|field| Predicate::Field { field, test: FieldTest::Exists })
            .chain([filter(IS_ERROR), filter("has:span")])
            .collect(),
    );
    let is_stated = filter(IS_STATED);
    ShapeFields { is_stated, may_be_error: filter(&may_be_error()), text, version, columns }
});

/// The shape and the occurrence of each of some rows.
fn errors_in<'v>(
    view: &'v RecordsView<'_>,
    rows: &'v [u32],
) -> impl Iterator<Item = (Shape, Occurrence)> {
    let readers = |names: &'static Vec<Vec<Field>>| {
        Vec::from_iter(names.iter().map(|places| FieldReader::new(places, view)))
    };
    let mut text = FIELDS.text.each_ref().map(readers);
    let mut version = readers(&FIELDS.version);
    let mut stated = FIELDS.is_stated.select(view, rows).into_iter().peekable();
    let failures = FailureReader::new(view);
    let is_span = view.signal == Signal::Spans;
    let mut thrown = Predicate::HasException.select(view, rows).into_iter().peekable();
    let of_response = if is_span { ErrorSign::SpanResponse } else { ErrorSign::LogResponse };
    // Errors often repeat their texts.
    let mut groups: HashMap<[String; ErrorText::PARTS], String, ahash::RandomState> =
        HashMap::default();
    rows.iter().map(move |row| {
        let first = |names: &mut Vec<FieldReader<'_, '_>>| {
            names.iter_mut().find_map(|name| name.text(*row as usize))
        };
        let parts = text.each_mut().map(|names| first(names).unwrap_or_default());
        let [.., name, label, _, _] = &parts;
        let has_failed_response = failures.response(*row as usize).is_some();
        let is_failed_line = !is_span && has_failed_response && !label.is_empty();
        let is_shown =
            !name.is_empty() && !label.is_empty() && (label != name || !name.contains(' '));
        let label = (is_shown && label.len() <= CALL_LABEL_BYTES_MAX).then(|| label.clone());
        let has_exception = thrown.next_if_eq(row).is_some();
        let stated = stated.next_if_eq(row).map(|_| match view.signal {
            Signal::Logs if has_exception => ErrorSign::LogException,
            Signal::Spans if !has_exception => ErrorSign::SpanStatus,
            _ => ErrorSign::Stated,
        });
        let group_of = |all: &[String; ErrorText::PARTS]| {
            ErrorText::of(all.each_ref().map(String::as_str)).group()
        };
        let shape = Shape {
            text: groups.entry(parts).or_insert_with_key(group_of).clone(),
            version: first(&mut version),
            sign: stated.or(has_failed_response.then_some(of_response)),
            is_failed_line,
            has_trace: view.trace_id(*row as usize).is_some(),
            label,
        };
        let is_paired = matches!(stated, Some(ErrorSign::LogException | ErrorSign::SpanStatus));
        let span = view.span_id(*row as usize).filter(|_| is_paired && shape.has_trace);
        (shape, Occurrence { span, ..Occurrence::of(view, *row as usize) })
    })
}

impl Occurrence {
    /// Reads a row of a view that has the [`COLUMNS`].
    pub(crate) fn of(view: &RecordsView<'_>, row: usize) -> Occurrence {
        let of_request = || CanonicalId::of(view.request_id(row)?);
        let request = view.trace_id(row).map(CanonicalId::of_trace).or_else(of_request);
        let request = request.map(hash_of);
        Occurrence { time: view.time(row), id: view.record_id(row), request, span: None }
    }
}

/// The hash by which an [`Occurrence`] names its request.
pub(crate) fn hash_of(id: CanonicalId) -> u64 {
    id.key().0
}

/// Adds the table to the files of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let mut cells = Cells::new(DIMENSIONS, slots.whole());
    let mut by_cell: Vec<BTreeMap<Shape, Vec<Occurrence>>> = Vec::new();
    let mut bytes = 0;
    let mut add = |cells: &mut Cells, view: &RecordsView<'_>, rows: &[u32], numbers: &[u32]| {
        by_cell.resize_with(cells.len(), BTreeMap::new);
        for (cell, (shape, record)) in numbers.iter().zip(errors_in(view, rows)) {
            let shape_bytes = shape.bytes();
            let records = by_cell[*cell as usize].entry(shape).or_default();
            bytes += if records.is_empty() { shape_bytes } else { 0 };
            records.push(record);
        }
        if bytes > TEXT_BYTES_MAX {
            cells.give_up();
        }
    };
    cells.scan(reader, &FIELDS.may_be_error, (&COLUMNS, Some(&FIELDS.columns)), &mut add)?;
    let payloads = Vec::from_iter(by_cell.into_iter().map(payload));
    files.extend(cells.finish(&payloads).map(|file| (FILE.to_owned(), file)));
    Ok(())
}

fn payload(mut shapes: BTreeMap<Shape, Vec<Occurrence>>) -> Vec<u8> {
    let lists = Vec::from_iter(shapes.values_mut().map(|records| differences(records)));
    let stored = shapes.into_keys().zip(&lists);
    encode(&Vec::from_iter(stored.map(|(shape, records)| StoredShape { shape, records })))
}

fn differences(records: &mut [Occurrence]) -> Vec<u8> {
    records.sort_unstable();
    let mut bytes = Vec::new();
    let mut last = (UnixNanos(0), RecordId(0));
    for Occurrence { time, id, request, span } in records.iter().copied() {
        let id_difference = id.0.wrapping_sub(last.1.0).cast_signed();
        let ids = [request.map(u64::to_le_bytes), span.map(|span| span.0)];
        bytes.extend(encode(&(time.0 - last.0.0, id_difference, ids)));
        last = (time, id);
    }
    bytes
}

/// Reads the result of [`differences`].
fn stored_records(mut bytes: &[u8]) -> impl Iterator<Item = Occurrence> {
    let mut last = (UnixNanos(0), RecordId(0));
    std::iter::from_fn(move || {
        let stored = postcard::take_from_bytes::<(u64, i64, [Option<[u8; 8]>; 2])>(bytes);
        let ((time, id, [request, span]), rest) = stored.ok()?;
        bytes = rest;
        last = (UnixNanos(last.0.0 + time), RecordId(last.1.0.wrapping_add_signed(id)));
        let (request, span) = (request.map(u64::from_le_bytes), span.map(SpanId));
        Some(Occurrence { time: last.0, id: last.1, request, span })
    })
}

/// Visits the matching records that [may be errors](may_be_error).
pub(crate) fn for_each(
    reader: &Reader<'_>,
    filter: &Predicate,
    visit: &mut ErrorVisitor<'_>,
) -> Result<(), ReadError> {
    let (start, end) = reader.range();
    let predicates = [filter];
    // The times are in the payloads, so no slot is cut.
    let question = Question::new(&[FILE], &predicates, (None, None));
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        for StoredShape { shape, records } in decode::<Vec<StoredShape<'_>>>(cell.payload) {
            let later = stored_records(records).skip_while(|it| Some(it.time) < start);
            let mut within = later.take_while(|it| end.is_none_or(|end| it.time < end));
            visit(&cell.scope.service, &shape, &mut within);
        }
    })?;
    let predicate = &Predicate::And(vec![filter.clone(), FIELDS.may_be_error.clone()]);
    let also = Some(&FIELDS.columns);
    let scan = ColumnScan { predicate, start, end, columns: &COLUMNS, attributes: &[], also };
    reader.include(rest.scan(|part| {
        let take = &mut |ErrorLists(lists): &ErrorLists| {
            for ((service, shape), records) in lists {
                visit(service, shape, &mut records.iter().copied());
            }
        };
        part.snapshot.scan_partial_results(&scan, &(), &ErrorLists::default, reader.cancelled, take)
    })?);
    Ok(())
}

/// Some errors by their service and shape, in order of time.
#[derive(Default)]
struct ErrorLists(BTreeMap<(String, Shape), Vec<Occurrence>>);

impl PartialResult for ErrorLists {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for (row, (shape, record)) in rows.iter().zip(errors_in(view, rows)) {
            let service = view.service(*row as usize).to_owned();
            self.0.entry((service, shape)).or_default().push(record);
        }
    }

    fn finish(&mut self) -> usize {
        let mut bytes = 0;
        for ((service, shape), records) in &mut self.0 {
            records.sort_unstable();
            records.shrink_to_fit();
            bytes += service.len() + shape.bytes() + size_of_val(records.as_slice());
        }
        bytes
    }
}
