//! Runs the steps of a query on records in memory: the new records of a tail, or those of a pipe.

use std::sync::Arc;

use needle_sql::Executor;
use needle_sql::steps::RecordPage;
use needle_storage::model::{Record, Tenant, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{DerivedRow, Snapshot};

use super::context::QueryContext;
use super::selection::Selection;
use crate::error::QueryError;
use crate::journey::neighbors::NeighborCache;
use crate::language::Query;

/// The steps of a query that ends in records, for records that are in no store.
#[derive(Clone, Debug)]
pub struct StepRunner {
    query: Query,
    executor: Executor,
    start: Option<UnixNanos>,
    end: Option<UnixNanos>,
}

/// The rows that steps have made.
#[derive(Clone, Debug, Default)]
pub struct StepRows {
    /// In the order of the last `sort`, or else of the record ids.
    pub rows: Vec<DerivedRow>,
    /// What the steps have to say about them.
    pub notes: Vec<String>,
}

impl StepRunner {
    /// A runner whose steps may use this much memory, and see the records of a time range.
    pub fn new(
        query: Query,
        memory_bytes_max: usize,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    ) -> StepRunner {
        StepRunner { query, executor: Executor::new(memory_bytes_max), start, end }
    }

    /// A runner that shares the memory of an engine.
    pub(super) fn sharing(query: Query, executor: Executor) -> StepRunner {
        StepRunner { query, executor, start: None, end: None }
    }

    /// Runs the steps on the records that `filter` selects, which stands for the filter of the
    /// query. Relations see all records. Each record needs a record id of its own. Blocks.
    pub fn run(&self, records: &[Record], filter: Predicate) -> Result<StepRows, QueryError> {
        let StepRunner { query, executor, start, end } = self.clone();
        let snapshot = Arc::new(Snapshot::of_records(records));
        let (tenant, neighbors) = (Tenant::default(), NeighborCache::default());
        let context = QueryContext::new(snapshot, Arc::default(), tenant, neighbors, executor);
        let selection = Selection { context, query, filter, start, end };
        let page = RecordPage::First { limit: usize::MAX, ascending: true, after: None };
        let mut rows = selection.collect(page)?;
        if !self.query.sorts() {
            rows.sort_by_key(|row| row.record_id);
        }
        Ok(StepRows { rows, notes: selection.context.report.take_notes() })
    }
}
