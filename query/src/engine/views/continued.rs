//! Counts an error once whose lines came in several requests.
//!
//! Its first part and each continuation are records with one service and one time. A continuation
//! with a stack trace has the whole text so far, so it stands for the parts before it.

use std::collections::{BTreeMap, HashMap, HashSet};

use needle_sql::steps::{RecordPage, RecordRow};
use needle_storage::model::{CONTINUES_KEY, RecordId, UnixNanos};

use super::field_values::first_text;
use crate::engine::context::QueryContext;
use crate::error::QueryError;
use crate::response::Scope;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    First,
    /// A continuation without a stack trace.
    Further,
    /// A continuation with one.
    Whole,
}

/// The records among some errors for which another record stands.
pub(super) fn repeats(
    context: &QueryContext,
    errors: &Scope,
) -> Result<HashSet<RecordId>, QueryError> {
    let service = |row: &RecordRow| first_text(&row.fields, &["__service"]).unwrap_or_default().1;
    let mut moments: HashMap<(UnixNanos, String), BTreeMap<RecordId, Part>> = HashMap::new();
    let steps = "set __service = service, __trace = error.stack_trace";
    let continuations = errors.narrowed(&format!("attr.{CONTINUES_KEY}:*"))?.table(steps)?.query;
    context.select(&continuations, errors.start, errors.end)?.run(
        RecordPage::All,
        &mut |rows| {
            for row in rows {
                let has_trace = first_text(&row.fields, &["__trace"]).is_some();
                let part = if has_trace { Part::Whole } else { Part::Further };
                moments.entry((row.time, service(&row))).or_default().insert(row.record_id, part);
            }
            Ok(())
        },
    )?;
    let times = || moments.keys().map(|(time, _)| *time);
    let (Some(first), Some(last)) = (times().min(), times().max()) else {
        return Ok(HashSet::new());
    };
    let all = errors.table("set __service = service")?.query;
    let end = UnixNanos(last.0.saturating_add(1));
    context.select(&all, Some(first), Some(end))?.run(RecordPage::All, &mut |rows| {
        for row in rows {
            if let Some(parts) = moments.get_mut(&(row.time, service(&row))) {
                parts.entry(row.record_id).or_insert(Part::First);
            }
        }
        Ok(())
    })?;
    let mut repeats = HashSet::new();
    for parts in moments.into_values() {
        let mut counted = None;
        for (record, part) in parts {
            match (part, counted) {
                (Part::Further, Some(_)) => repeats.extend([record]),
                (Part::Whole, _) => repeats.extend(counted.replace(record)),
                _ => counted = Some(record),
            }
        }
    }
    Ok(repeats)
}
