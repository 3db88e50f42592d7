//! Runs the query of a rule on one window.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use needle_storage::model::UnixNanos;

use super::evidence;
use super::findings::{Collector, Evaluation, known_labels};
use super::rule::{Labels, Rule};
use super::state::Alert;
use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::human_duration::human_duration;
use crate::language::Query;
use crate::response::{AggregateRequest, WhyAnswer, WhyRequest};
use crate::table::Table;

impl QueryEngine {
    /// Evaluates a rule that has these alerts. The query and the search for evidence each get up to
    /// `timeout`.
    pub async fn evaluate_rule(
        &self,
        rule: &Arc<Rule>,
        alerts: &[Alert],
        time: UnixNanos,
        timeout: Duration,
    ) -> Evaluation {
        match find(self, rule, known_labels(alerts), time, timeout).await {
            Ok(mut evaluation) => {
                evidence::add(self, rule, alerts, &mut evaluation, timeout).await;
                evaluation
            }
            Err(error) => Evaluation::failed(rule, time, &error.to_string()),
        }
    }
}

/// The findings at a time, without evidence.
pub(super) async fn find(
    engine: &QueryEngine,
    rule: &Arc<Rule>,
    known: BTreeSet<Labels>,
    time: UnixNanos,
    timeout: Duration,
) -> Result<Evaluation, QueryError> {
    let window = rule.window_at(time);
    if rule.text.why {
        let answer = causes(engine, rule, rule.query.clone(), window, timeout).await?;
        let mut collector = Collector::new(rule, &known);
        collector.add_causes(answer.causes);
        let mut notes = answer.notes;
        notes.extend(
            Some(answer.summary).filter(|_| answer.verdict == crate::Verdict::TooLittleData),
        );
        return Ok(collector.finish(time, &answer.completeness, notes));
    }
    let table = table(engine, rule, rule.query.clone(), window, timeout).await?;
    let rule = rule.clone();
    Ok(blocking(move || {
        let mut collector = Collector::new(&rule, &known);
        collector.add_rows(&table.columns, table.rows());
        collector.finish(time, &table.completeness, table.notes.clone())
    })
    .await)
}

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
) -> Result<WhyAnswer, QueryError> {
    let (start, end) = (Some(range.start), Some(range.end));
    let request = WhyRequest { query, start, end, ..WhyRequest::default() };
    within(timeout, engine.with_timeout(timeout).why(&rule.id.tenant, request)).await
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

/// Reads the rows of a table where that holds up no request.
pub(super) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}
