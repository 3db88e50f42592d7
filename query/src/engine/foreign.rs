//! Serves the APIs of other tools, beyond the queries that they translate.

use needle_storage::FieldCounts;
use needle_storage::model::{RecordId, Tenant, UnixNanos};

use super::QueryEngine;
use super::context::QueryContext;
use super::report::TimeRange;
use crate::error::QueryError;
use crate::language::LogQl;
use crate::language::{KnownKeys, Query};
use crate::output::completeness::completeness;
use crate::response::{Completeness, Scope};
use crate::rollups::reader::Reader;
use crate::search::field_rollups;
use crate::search::warnings::NEWEST_SHARDS;
use crate::services::span_metrics::{self, SpanMetrics};

impl QueryEngine {
    /// The keys of the attributes that a tenant's records have in a time range.
    pub async fn known_keys(
        &self,
        tenant: &Tenant,
        range: TimeRange,
    ) -> Result<KnownKeys, QueryError> {
        self.run("known_keys", tenant, move |context| context.known_keys(range)).await
    }

    /// The keys of the newest records. A query that is translated with them also finds other keys,
    /// such as those that arrive later.
    pub async fn recent_keys(&self, tenant: &Tenant) -> Result<KnownKeys, QueryError> {
        self.run("known_keys", tenant, move |context| {
            let newest = context.snapshot.newest(NEWEST_SHARDS);
            Ok(KnownKeys::of(newest.known_fields(&context.cancelled())?.0, false))
        })
        .await
    }

    /// The keys of the attributes of matching records, by where they are.
    pub async fn attribute_keys(
        &self,
        tenant: &Tenant,
        request: Scope,
    ) -> Result<(FieldCounts, Completeness), QueryError> {
        self.run("fields", tenant, move |context| {
            let Scope { ref query, start, end } = request;
            let predicate = context.select(query, start, end)?.stored()?;
            let cancelled = context.cancelled();
            let reader = Reader::new(&context.snapshot, &cancelled, (start, end));
            let (counts, coverage) = field_rollups::fields(&reader, &predicate)?;
            Ok((counts, completeness(&coverage)))
        })
        .await
    }

    /// The id that the next accepted record will get.
    pub async fn next_record_id(&self, tenant: &Tenant) -> Result<RecordId, QueryError> {
        self.run("tail", tenant, |context| Ok(context.snapshot.next_record_id())).await
    }

    /// The counters of the spans of a tenant, and of the calls between its services.
    pub async fn span_metrics(&self, tenant: &Tenant) -> Result<SpanMetrics, QueryError> {
        let (metadata, own) = (self.store.metadata(), tenant.clone());
        self.run("span_metrics", tenant, move |context| {
            span_metrics::scrape(
                (&context.snapshot, &own),
                &*metadata,
                UnixNanos::now(),
                &context.cancelled(),
            )
        })
        .await
    }
}

impl QueryContext {
    fn known_keys(&self, (start, end): TimeRange) -> Result<KnownKeys, QueryError> {
        let (counts, coverage) =
            self.snapshot.around(start, end).known_fields(&self.cancelled())?;
        Ok(KnownKeys::of(counts, coverage.failures.is_empty()))
    }

    /// A query that was pasted from another language, for the keys that are stored.
    pub(super) fn with_known_keys(
        &self,
        query: &Query,
        (start, end): TimeRange,
    ) -> Result<Query, QueryError> {
        if !query.is_pasted() {
            return Ok(query.clone());
        }
        let reach_ns =
            LogQl::parse(query.text()).map_or(0, |logql| logql.reach_ns().unsigned_abs());
        let start = start.map(|start| UnixNanos(start.0.saturating_sub(reach_ns)));
        self.known_keys((start, end))?.translate(|keys| Query::parse_with(query.text(), keys))
    }
}
