//! Counts an error once whose lines came in several requests.
//!
//! Its first part and each continuation are records with one service and one time. A continuation
//! has no level. If it has a stack trace, it has the whole text so far, and stands for the parts
//! before it.

use std::collections::{BTreeMap, HashMap};

use needle_storage::model::{RecordId, UnixNanos, column};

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
    is_continuation: bool,
    /// None until the errors are read.
    read: Option<(Shape, Occurrence)>,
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
        reader.scan(&predicate, &columns, None, &mut |view, rows| {
            for row in rows.iter().map(|row| *row as usize) {
                let services = errors.moments.entry(view.time(row)).or_default();
                let parts = services.entry(view.service(row).to_owned()).or_default();
                parts.insert(view.record_id(row), Part { is_continuation: true, read: None });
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
    let mut counted = Vec::new();
    for Part { is_continuation, read } in parts.into_values() {
        let Some((shape, record)) = read else { continue };
        let continues_error = is_continuation && counted.pop().is_some();
        if shape.is_error || continues_error {
            counted.push((shape, record));
        }
    }
    counted
}
