//! Counts an error once whose lines came in several requests.
//!
//! Its first part and each continuation are records with one service and one time. A continuation
//! has no level. If it has a stack trace, it has the whole text so far, and stands for the parts
//! before it. Several errors may have one time, such as a whole second, so that text tells which
//! parts belong together.

use std::collections::{BTreeMap, HashMap};

use needle_storage::model::{RecordId, STACK_TRACE_KEY, UnixNanos, column};
use twox_hash::XxHash3_64;

use crate::engine::context::QueryContext;
use crate::error::QueryError;
use crate::response::Scope;
use crate::rollups::reader::Reader;
use crate::search::error_records::{Occurrence, Shape, continues_trace};

/// The records at the times at which a service has continuations.
#[derive(Default)]
pub(super) struct ContinuedErrors {
    moments: HashMap<UnixNanos, HashMap<String, BTreeMap<RecordId, Part>>>,
}

#[derive(Default)]
struct Part {
    /// None unless it is a continuation.
    trace: Option<TraceSoFar>,
    /// None until the errors are read.
    read: Option<(Shape, Occurrence)>,
}

/// The outline of the whole text that a continuation has.
#[derive(Clone, Copy)]
struct TraceSoFar {
    /// The hash of the first line.
    start: u64,
    bytes: usize,
}

impl TraceSoFar {
    /// Ingest remembers only the start of a longer text, so later parts need not be longer.
    const GROWING_BYTES_MAX: usize = 60 << 10;

    fn of(text: &str) -> TraceSoFar {
        let first_line = text.lines().next().unwrap_or_default();
        TraceSoFar { start: XxHash3_64::oneshot(first_line.as_bytes()), bytes: text.len() }
    }

    /// Whether it may be an earlier text with further lines.
    fn extends(self, earlier: TraceSoFar) -> bool {
        self.start == earlier.start && self.bytes > earlier.bytes.min(Self::GROWING_BYTES_MAX)
    }
}

impl ContinuedErrors {
    /// Finds the continuations of a scope.
    pub(super) fn of(context: &QueryContext, all: &Scope) -> Result<ContinuedErrors, QueryError> {
        let Scope { query, start, end } = all.narrowed(&continues_trace())?;
        let (snapshot, predicate) = context.select(&query, start, end)?.derived_without_deadline();
        let cancelled = context.cancelled();
        let reader = Reader::new(&snapshot, &cancelled, (start, end));
        let mut errors = ContinuedErrors::default();
        let columns = [column::RECORD_ID, column::TIMESTAMP, column::SERVICE_NAME];
        reader.scan(&predicate, &columns, Some(&predicate), &mut |view, rows| {
            for row in rows.iter().map(|row| *row as usize) {
                let services = errors.moments.entry(view.time(row)).or_default();
                let parts = services.entry(view.service(row).to_owned()).or_default();
                let whole = view.attributes(row).find(|(key, _)| *key == STACK_TRACE_KEY);
                let text = whole.map(|(_, value)| value.text()).unwrap_or_default();
                let part = Part { trace: Some(TraceSoFar::of(&text)), read: None };
                parts.insert(view.record_id(row), part);
            }
        })?;
        context.report.add_failures(reader.coverage().failures);
        Ok(errors)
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

/// The parts of one moment for which no later part stands, unless they continue no error.
fn counted(parts: BTreeMap<RecordId, Part>) -> Vec<(Shape, Occurrence)> {
    /// So many errors of one moment may still get further parts.
    const OPEN_MAX: usize = 256;

    let mut counted: Vec<Part> = Vec::new();
    for part in parts.into_values() {
        let Some((shape, _)) = &part.read else { continue };

        // A continuation stands for the latest first part, or for one whose text it extends.
        let is_continued = |earlier: &Part| {
            part.trace.is_some_and(|own| earlier.trace.is_none_or(|it| own.extends(it)))
        };
        let continued = counted.iter().rev().take(OPEN_MAX).position(is_continued);
        if let Some(from_end) = continued {
            counted.remove(counted.len() - 1 - from_end);
        }
        if shape.is_error || continued.is_some() {
            counted.push(part);
        }
    }
    counted.into_iter().filter_map(|part| part.read).collect()
}
