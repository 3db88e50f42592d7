//! Finds the requests of services whose spans state no kind. An *entry span* is one whose parent is
//! no span of the same service.

use std::collections::HashSet;

use needle_storage::model::failure::{FailureReader, IS_FAILURE};
use needle_storage::model::{RecordsView, SpanId, TraceId, column};
use needle_storage::predicate::{Comparison, Field, Predicate};
use needle_storage::{ColumnScan, ReadError};

use super::by_service::ByService;
use super::windows::{MARGIN_NS, Window, end_after};
use super::{Batch, Request, may_be_entry};
use crate::rollups::reader::Reader;

/// How long before a window the parent of a span may begin: a day.
const PARENT_AGE_MAX_NS: i64 = 86_400_000_000_000;

const COLUMNS: [&str; 8] = [
    column::RECORD_ID,
    column::TIMESTAMP,
    column::SERVICE_NAME,
    column::TRACE_ID,
    column::SPAN_ID,
    column::PARENT_SPAN_ID,
    column::KIND,
    column::DURATION,
];

/// The entry spans that start in a window, among the spans that `spans` selects.
pub(super) fn within(
    reader: &Reader<'_>,
    spans: &Predicate,
    window: Window,
) -> Result<Batch, ReadError> {
    let scan = ColumnScan {
        predicate: spans,
        // A span whose parent began just before the window is no entry span.
        start: Some(window.start().saturating_add_signed(-MARGIN_NS)),
        end: end_after(reader, &window, 0),
        columns: &COLUMNS,
        attributes: &[],
        also: Some(&IS_FAILURE),
    };
    let mut services = ByService::<Spans>::default();
    let mut add = |view: &RecordsView<'_>, rows: &[u32]| {
        let failures = FailureReader::new(view);
        services.for_each(view, rows, |spans, row| {
            spans.add(view, row, failures.is_failure(row), &window);
        });
    };
    reader.run(&scan, &mut add)?;
    // An earlier span is a parent only if it lasts into the window.
    let margin = format!("{MARGIN_NS}ns");
    let is_long = Predicate::compare(Field::Duration, Comparison::GreaterOrEqual, &margin);
    let long = Predicate::And(vec![is_long, spans.clone()]);
    let start = Some(window.start().saturating_add_signed(-PARENT_AGE_MAX_NS));
    if start < scan.start {
        reader.run(&ColumnScan { predicate: &long, start, end: scan.start, ..scan }, &mut add)?;
    }
    Ok(services.into_iter().map(|(name, spans)| (name, spans.entries())).collect())
}

/// The spans of one service.
#[derive(Default)]
struct Spans {
    ids: HashSet<(TraceId, SpanId), ahash::RandomState>,
    /// Those that may be entry spans, with their parents.
    candidates: Vec<(Option<(TraceId, SpanId)>, Request)>,
}

impl Spans {
    fn add(&mut self, view: &RecordsView<'_>, row: usize, failed: bool, window: &Window) {
        let (trace_id, span_id) = (view.trace_id(row), view.span_id(row));
        self.ids.extend(trace_id.zip(span_id));
        let time = view.time(row);
        if window.contains(&time) && may_be_entry(view.kind(row).unwrap_or_default()) {
            let parent = view.parent_span_id(row).filter(|parent| Some(*parent) != span_id);
            let request = Request {
                record_id: view.record_id(row),
                time,
                duration_ns: view.duration_ns(row),
                failed,
            };
            self.candidates.push((trace_id.zip(parent), request));
        }
    }

    fn entries(self) -> Vec<Request> {
        let is_entry = |parent: &Option<_>| parent.is_none_or(|id| !self.ids.contains(&id));
        let entries = self.candidates.iter().filter(|(parent, _)| is_entry(parent));
        entries.map(|(_, request)| *request).collect()
    }
}
