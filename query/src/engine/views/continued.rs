//! Counts an error once whose lines came in several requests.
//!
//! Its first part and each continuation are records with one service and one time. A continuation
//! has no level. If it has a stack trace, it has the whole text so far, and stands for the parts
//! before it.

use std::collections::{BTreeMap, HashMap, HashSet};

use needle_sql::steps::{RecordPage, RecordRow};
use needle_storage::model::{CONTINUES_KEY, RecordId, STACK_TRACE_KEY, UnixNanos};

use super::field_values::first_text;
use crate::engine::context::QueryContext;
use crate::error::QueryError;
use crate::response::Scope;

const IS_ERROR: &str = "has:error OR has:exception";

/// The records of a scope that are errors or parts of errors.
pub(super) struct ErrorRecords {
    pub(super) scope: Scope,
    /// Those of them that do not count.
    pub(super) repeats: HashSet<RecordId>,
}

#[derive(Clone, Copy, Default)]
struct Part {
    is_error: bool,
    is_continuation: bool,
}

impl ErrorRecords {
    pub(super) fn of(context: &QueryContext, all: &Scope) -> Result<ErrorRecords, QueryError> {
        let has_trace = format!("attr.{CONTINUES_KEY}:* attr.{STACK_TRACE_KEY}:*");
        let moment = |row: &RecordRow| {
            (row.time, first_text(&row.fields, &["__service"]).unwrap_or_default().1)
        };
        let visit = |scope: Scope, visit: &mut dyn FnMut(&RecordRow)| {
            let query = scope.table("set __service = service")?.query;
            context.select(&query, scope.start, scope.end)?.run(RecordPage::All, &mut |rows| {
                rows.iter().for_each(&mut *visit);
                Ok(())
            })
        };
        let mut moments: HashMap<(UnixNanos, String), BTreeMap<RecordId, Part>> = HashMap::new();
        visit(all.narrowed(&has_trace)?, &mut |row| {
            let part = Part { is_continuation: true, is_error: false };
            moments.entry(moment(row)).or_default().insert(row.record_id, part);
        })?;
        let errors = all.narrowed(IS_ERROR)?;
        let times = || moments.keys().map(|(time, _)| *time);
        let Some(last) = times().max() else {
            return Ok(ErrorRecords { scope: errors, repeats: HashSet::new() });
        };
        let end = Some(UnixNanos(last.0.saturating_add(1)));
        visit(Scope { start: times().min(), end, ..errors }, &mut |row| {
            if let Some(parts) = moments.get_mut(&moment(row)) {
                parts.entry(row.record_id).or_default().is_error = true;
            }
        })?;
        Ok(ErrorRecords {
            scope: all.narrowed(&format!("{IS_ERROR} OR ({has_trace})"))?,
            repeats: moments.into_values().flat_map(repeats).collect(),
        })
    }
}

/// The parts of one moment for which a later part stands, or that continue no error.
fn repeats(parts: BTreeMap<RecordId, Part>) -> Vec<RecordId> {
    let mut repeats = Vec::new();
    let mut counted = None;
    for (record, part) in parts {
        if !part.is_continuation {
            counted = Some(record);
        } else if part.is_error || counted.is_some() {
            repeats.extend(counted.replace(record));
        } else {
            repeats.push(record);
        }
    }
    repeats
}
