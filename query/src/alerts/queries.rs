//! Runs the queries of a rule within their time limit.

use std::ops::Range;
use std::time::Duration;

use needle_storage::model::UnixNanos;

use super::rule::Rule;
use crate::analysis::Diagnosis;
use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::language::Query;
use crate::output::human_duration::human_duration;
use crate::output::table::Table;
use crate::response::{AggregateRequest, WhyRequest};

pub(super) async fn table(
    engine: &QueryEngine,
    rule: &Rule,
    query: Query,
    range: Range<UnixNanos>,
    timeout: Duration,
) -> Result<Table, QueryError> {
    let (start, end) = (Some(range.start), Some(range.end));
    let request = AggregateRequest { query, start, end, ..AggregateRequest::default() };
    within(timeout, engine.with_timeout(timeout).aggregate(&rule.id.tenant, request)).await
}

pub(super) async fn causes(
    engine: &QueryEngine,
    rule: &Rule,
    query: Query,
    range: Range<UnixNanos>,
    timeout: Duration,
) -> Result<Diagnosis, QueryError> {
    let (start, end) = (Some(range.start), Some(range.end));
    let request = WhyRequest { query, start, end, ..WhyRequest::default() };
    within(timeout, engine.with_timeout(timeout).diagnose(&rule.id.tenant, request)).await
}

pub(super) async fn within<T>(
    timeout: Duration,
    query: impl Future<Output = Result<T, QueryError>>,
) -> Result<T, QueryError> {
    tokio::time::timeout(timeout, query).await.unwrap_or_else(|_| {
        let waited = human_duration(timeout.as_nanos().try_into().unwrap_or(i64::MAX));
        Err(QueryError::TooLarge(format!(
            "the query timed out after {waited}: use a shorter window or a more specific query"
        )))
    })
}
