//! Runs the query of a rule on one window.

use std::sync::Arc;
use std::time::Duration;

use needle_storage::model::UnixNanos;

use super::alert::Alert;
use super::evidence;
use super::findings::{Collector, Evaluation, known_alerts};
use super::labels::KnownAlerts;
use super::queries::{causes, table};
use super::rule::Rule;
use super::shared_causes::SharedCauses;
use crate::blocking;
use crate::engine::QueryEngine;
use crate::error::QueryError;

impl QueryEngine {
    /// Evaluates a rule that has these alerts. The query and the search for evidence each get up to
    /// `timeout`. `permit` is dropped before the wait for a cause, so that other rules run
    /// meanwhile.
    pub async fn evaluate_rule(
        &self,
        rule: &Arc<Rule>,
        alerts: &[Alert],
        time: UnixNanos,
        timeout: Duration,
        shared_causes: &SharedCauses,
        permit: impl Send,
    ) -> Evaluation {
        match find(self, rule, known_alerts(alerts), time, timeout).await {
            Ok(mut evaluation) => {
                evidence::add(self, rule, alerts, &mut evaluation, timeout, shared_causes, permit)
                    .await;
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
    known: KnownAlerts,
    time: UnixNanos,
    timeout: Duration,
) -> Result<Evaluation, QueryError> {
    let window = rule.window_at(time);
    if rule.text.why {
        let answer = causes(engine, rule, rule.query.clone(), window, timeout).await?.answer;
        let mut collector = Collector::new(rule, &known);
        collector.add_causes(answer.causes);
        let mut notes = answer.notes.texts();
        notes.extend((answer.verdict == crate::Verdict::TooLittleData).then_some(answer.summary));
        return Ok(collector.finish(time, &answer.completeness, notes));
    }
    let table = table(engine, rule, rule.query.clone(), window, timeout).await?;
    let rule = rule.clone();
    Ok(blocking(move || {
        let mut collector = Collector::new(&rule, &known);
        collector.add_rows(&table.columns, table.rows());
        collector.finish(time, &table.completeness, table.notes.texts())
    })
    .await)
}
