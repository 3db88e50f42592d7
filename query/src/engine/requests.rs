//! Gives `is:request` and `is:failed` their records, in the filter and in the steps of a query.

use std::sync::Arc;

use needle_sql::steps::{Expression, Step};
use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;

use super::context::QueryContext;
use crate::error::QueryError;
use crate::language::Query;
use crate::rollups::reader::Reader;
use crate::services::requests;

/// How far around the time range a relation knows requests.
const RELATION_MARGIN_NS: i64 = 3_600_000_000_000;

impl QueryContext {
    /// The same context with the requests that a query asks for. Failed reads go into the report.
    pub(super) fn with_requests(
        &self,
        query: &Query,
        start: Option<UnixNanos>,
        end: Option<UnixNanos>,
    ) -> Result<QueryContext, QueryError> {
        let mut context = self.clone();
        if !query.asks_for_requests() {
            return Ok(context);
        }
        // A relation reaches other services, and records outside of the time range.
        let (margin_ns, filter) = if has_relation(query) {
            (RELATION_MARGIN_NS, Predicate::All)
        } else {
            (0, filters_of(&query.filter, &query.steps))
        };
        let back_ns = query.steps.iter().map(reach_back_ns).fold(margin_ns, i64::saturating_add);
        let start = start.map(|start| start.saturating_add_signed(-back_ns));
        let end = end.map(|end| end.saturating_add_signed(margin_ns));
        let cancelled = self.cancelled();
        let reader = Reader::new(&self.snapshot, &cancelled, (start, end));
        let found = requests::resolve(&reader, &filter)?;
        self.report.add_failures(reader.coverage().failures);
        self.report.add_notes(Vec::from_iter(found.note.clone()));
        context.requests = Some(Arc::new(found));
        Ok(context)
    }

    /// Replaces each `is:request` and `is:failed` by conditions that storage can test.
    pub(super) fn apply_requests(&self, predicate: &mut Predicate) {
        self.requests.iter().for_each(|requests| requests.apply(predicate));
    }
}

/// The records that a filter selects, or that of an appended table.
fn filters_of(filter: &Predicate, steps: &[Step]) -> Predicate {
    let appended = steps.iter().filter_map(|step| match step {
        Step::Append(appended) => Some(filters_of(&appended.filter, &appended.steps)),
        _ => None,
    });
    appended.fold(filter.clone(), |all, more| Predicate::Or(vec![all, more]))
}

fn has_relation(query: &Query) -> bool {
    query.steps.iter().any(|step| step.has_value(|value| matches!(value, Expression::Related(_))))
}

/// How far before the time range a step reads, because of `ago` and `over`.
fn reach_back_ns(step: &Step) -> i64 {
    if let Step::Append(appended) = step {
        return appended.steps.iter().map(reach_back_ns).fold(0, i64::saturating_add);
    }
    let Step::Aggregate(aggregation) = step else { return 0 };
    let ago_ns = aggregation.calls.iter().map(|(_, call)| call.ago_ns).max();
    let over_ns = aggregation.buckets.as_ref().and_then(|buckets| buckets.over_ns);
    ago_ns.unwrap_or(0).saturating_add(over_ns.unwrap_or(0))
}
