//! Adds sample lines and the cause to findings. An alert is sent without them if they fail.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_storage::model::{CanonicalId, Record, Severity, UnixNanos};
use needle_storage::predicate::{Field, Predicate};

use super::alert::{Alert, AlertCause, AlertEvidence, AlertPage};
use super::findings::{Evaluation, Finding, range_of};
use super::queries::within;
use super::rule::Rule;
use super::shared_causes::SharedCauses;
use crate::analysis::Diagnosis;
use crate::engine::QueryEngine;
use crate::language::Query;
use crate::output::plain_text::{journey_id, one_line, record_line, record_message};
use crate::output::record_error::RecordError;
use crate::response::{Cause, CauseField, CauseKind, SearchRequest};
use crate::search::error_records::hash_of;

/// The evidence holds up an alert for at most this long.
const WAIT_MAX: Duration = Duration::from_secs(20);
const SAMPLES: usize = 3;
/// The samples are chosen among so many of the newest records.
const CANDIDATES: usize = 100;
/// The requests of so many of them decide the cause.
const WITNESSES: usize = 20;
const SAMPLE_BYTES_MAX: usize = 500;
const CAUSE_BYTES_MAX: usize = 1000;
const MINUTE_NS: i64 = 60_000_000_000;
/// A shorter time range has too few requests for a cause.
const CAUSE_RANGE_MIN_NS: u64 = 5 * MINUTE_NS as u64;
/// A threshold may be crossed before there is enough evidence for a cause. So the search is
/// repeated at growing intervals, until the alert is this old.
const CAUSE_SEARCH_NS: i64 = 15 * MINUTE_NS;
const CAUSE_RETRY_MIN_NS: i64 = MINUTE_NS / 4;

pub(super) async fn add(
    engine: &QueryEngine,
    rule: &Rule,
    alerts: &[Alert],
    evaluation: &mut Evaluation,
    timeout: Duration,
    shared_causes: &SharedCauses,
    permit: impl Send,
) {
    let (time, deadline) = (evaluation.time, Instant::now() + timeout.min(WAIT_MAX));
    let left = || deadline.saturating_duration_since(Instant::now());
    let mut found = Vec::new();
    for finding in &mut evaluation.findings {
        let alert = alerts.iter().find(|alert| alert.labels == finding.labels);
        // After the deadline, the next evaluation goes on with the others.
        if !is_due(finding, alert, time) || left().is_zero() {
            // A rule with `why` has a new cause at no cost.
            let both = alert.and_then(|it| it.evidence.clone()).zip(finding.cause.as_ref());
            finding.evidence =
                both.map(|(old, cause)| AlertEvidence { cause: Some(in_short(cause)), ..old });
            continue;
        }
        let candidates = candidates(engine, rule, finding, time, left()).await;
        found.push((finding, candidates));
    }
    drop(permit);
    let mut diagnosis = Arc::default();
    if !found.is_empty() && !rule.text.why {
        let range = range_of(rule, time, CAUSE_RANGE_MIN_NS);
        diagnosis = shared_causes.find(engine, rule, range, left()).await.unwrap_or_default();
    }
    for (finding, candidates) in found {
        let cause = finding
            .cause
            .as_ref()
            .or_else(|| cause_of(finding, &candidates.witnesses(rule), &diagnosis));
        let mut samples = candidates.samples(cause);
        samples.truncate(SAMPLES);
        let example = cause.and_then(|cause| cause.evidence.first()?.journeys.first().cloned());
        finding.evidence = Some(AlertEvidence {
            time,
            journey: example.or_else(|| samples.iter().find_map(journey_id)),
            samples: samples.iter().map(sample_line).collect(),
            sample_records: samples
                .iter()
                .map(|it| (it.common().record_id, it.common().time))
                .collect(),
            cause: cause.map(in_short),
        });
    }
}

/// A record on one line. A log such as `request failed` also gets its error.
fn sample_line(record: &Record) -> String {
    let line = record_line(record, SAMPLE_BYTES_MAX);
    let is_logged = matches!(record, Record::Log(_)) && record.is_failure();
    match is_logged.then(|| RecordError::of(record).reason()).flatten() {
        Some(reason) => one_line(&format!("{line}: {reason}"), SAMPLE_BYTES_MAX),
        None => line,
    }
}

fn is_due(finding: &Finding, alert: Option<&Alert>, time: UnixNanos) -> bool {
    let age_ns = alert.map_or(0, |alert| time.since(alert.since).max(0));
    if finding.page == AlertPage::Rules || (age_ns as u64) < finding.for_ns {
        return false;
    }
    let Some((fired, evidence)) = alert.and_then(|it| it.fired.zip(it.evidence.as_ref())) else {
        return true;
    };
    let is_wanted = finding.cause.is_some()
        || (evidence.cause.is_none() && time.since(fired) <= CAUSE_SEARCH_NS);
    is_wanted && time.since(evidence.time) >= evidence.time.since(fired).max(CAUSE_RETRY_MIN_NS)
}

/// The newest records of a finding, or those that matter most for its table.
async fn candidates(
    engine: &QueryEngine,
    rule: &Rule,
    finding: &Finding,
    time: UnixNanos,
    timeout: Duration,
) -> Candidates {
    let Some(text) = finding.records.as_deref() else { return Candidates::default() };
    let order = rule.query.order_of_examples();
    let sorted = order.and_then(|order| Query::parse(&format!("{text} {order}")).ok());
    let is_sorted = sorted.is_some();
    let Ok(query) = sorted.map_or_else(|| Query::parse(text), Ok) else {
        return Candidates::default();
    };
    let window = rule.window_at(time);
    let (start, end) = (Some(window.start), Some(window.end));
    let request = SearchRequest { query, start, end, limit: CANDIDATES, ..Default::default() };
    let answer =
        within(timeout, engine.with_timeout(timeout).search(&rule.id.tenant, request)).await;
    Candidates { records: answer.map(|answer| answer.records).unwrap_or_default(), is_sorted }
}

#[derive(Default)]
struct Candidates {
    records: Vec<Record>,
    /// Whether those that matter most for the table come first, and not the newest.
    is_sorted: bool,
}

impl Candidates {
    /// The records whose requests decide the cause. Slow ones may also fail, for another reason.
    fn witnesses(&self, rule: &Rule) -> Vec<Record> {
        let is_on_duration =
            |test: &Predicate| matches!(test, Predicate::Field { field: Field::Duration, .. });
        let mut records = self.records.clone();
        if !self.is_sorted && !rule.query.filter.has_test(is_on_duration) {
            records = worst_first(records);
        }
        records.truncate(WITNESSES);
        records
    }

    /// The records in the order in which an alert shows them.
    fn samples(mut self, cause: Option<&Cause>) -> Vec<Record> {
        let duration_ns = |record: &Record| match record {
            Record::Span(span) => span.duration_ns,
            Record::Log(_) => 0,
        };
        let is_delay = |cause: &Cause| cause.kind == CauseKind::Slow && cause.failed_requests == 0;
        let has_spans = self.records.iter().any(|record| duration_ns(record) > 0);
        if self.is_sorted {
            self.records
        } else if has_spans && cause.is_some_and(is_delay) {
            self.records.sort_by_key(|record| Reverse(duration_ns(record)));
            self.records
        } else {
            worst_first(self.records)
        }
    }
}

/// Errors come first, then warnings, then slow spans. Different messages come before repeats.
fn worst_first(mut records: Vec<Record>) -> Vec<Record> {
    records.sort_by_key(|record| match record {
        Record::Span(span) => Reverse((record.is_failure(), false, span.duration_ns)),
        Record::Log(log) => Reverse((record.is_failure(), log.severity >= Severity::WARN, 0)),
    });
    let mut seen = std::collections::HashSet::new();
    let (first, repeated): (Vec<_>, Vec<_>) = records.into_iter().partition(|record| {
        seen.insert(record_message(record).replace(|it: char| it.is_ascii_digit(), ""))
    });
    let has_error = first.first().is_some_and(Record::is_failure);
    let all = first.into_iter().chain(repeated);
    all.filter(|record| record.is_failure() || !has_error).collect()
}

/// The cause that has hurt the requests of most records of a finding. Where ids cannot tell, it is
/// the cause in a service of the finding, or else the first that affects one.
fn cause_of<'d>(
    finding: &Finding,
    records: &[Record],
    diagnosis: &'d Diagnosis,
) -> Option<&'d Cause> {
    let is_error = !records.is_empty() && records.iter().all(Record::is_failure);
    let causes = || {
        let all = diagnosis.answer.causes.iter().zip(&diagnosis.effects);
        let fitting = all.filter(|(_, effects)| effects.may_explain_errors || !is_error);
        fitting.map(|(cause, effects)| (cause, &effects.hurt))
    };
    let ids = records.iter().filter_map(journey_id).filter_map(|id| CanonicalId::of(&id));
    let hashes = Vec::from_iter(ids.map(hash_of));
    let shared = causes().filter_map(|(cause, hurt)| {
        let hurt = hurt.as_ref()?;
        Some((cause, hashes.iter().filter(|hash| hurt.contains(hash)).count()))
    });
    // A delay in all requests also has the failed ones, so an error takes a cause of errors first.
    let rank = |(cause, count): &(&Cause, usize)| {
        (2 * count > hashes.len() && is_error == (cause.kind == CauseKind::Errors), *count)
    };
    if let Some((cause, _)) = shared.filter(|(_, count)| *count > 0).rev().max_by_key(rank) {
        return Some(cause);
    }
    // The journey of a request id may have a trace id, by which the cause knows it.
    let has_traces = records.iter().any(|record| record.common().trace_id.is_some());
    let open = || causes().filter(|(_, hurt)| hurt.is_none() || !has_traces).map(|(it, _)| it);
    let is_its = |service: &String| {
        finding.labels.get("service") == Some(service)
            || records.iter().any(|record| record.common().service == *service)
    };
    let affects = |cause: &&Cause| cause.affected.iter().any(|it| is_its(&it.service));
    open().find(|cause| is_its(&cause.service)).or_else(|| open().find(affects))
}

fn in_short(cause: &Cause) -> AlertCause {
    let mut summary = cause.summary.clone();
    let fields =
        cause.fields.iter().map(|CauseField { field, value, .. }| format!("{field}={value}"));
    let affected = cause.affected.iter().map(|it| it.service.clone());
    for (words, list) in
        [("It goes with", fields.collect()), ("It affects", Vec::from_iter(affected))]
    {
        if !list.is_empty() {
            summary += &format!(" {words} {}.", list.join(", "));
        }
    }
    summary.extend(cause.alternative.iter().map(|other| format!(" {}", other.summary)));
    AlertCause {
        service: one_line(&cause.service, CAUSE_BYTES_MAX),
        kind: needle_api::name_of(cause.kind),
        summary: one_line(&summary, CAUSE_BYTES_MAX),
        began: cause.began,
    }
}
