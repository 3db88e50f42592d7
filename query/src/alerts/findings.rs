//! Turns rows and causes into findings, and bounds their number.

use std::collections::HashSet;
use std::ops::Range;

use needle_storage::model::UnixNanos;

use super::alert::{Alert, AlertEvidence, AlertPage, fingerprint};
use super::labels::{KnownAlerts, VALUE_BYTES_MAX, label_names, labels_of, labels_of_causes};
use super::rule::{ALERTS_CUT, Labels, RULE_FAILED, Rule, label_name};
use crate::language::condition_text;
use crate::output::plain_text::{cell_text, one_line};
use crate::output::table::{Cell, TableColumnSummary};
use crate::response::ColumnRole;
use crate::response::{Cause, CauseKind, Completeness, CompletenessState, CulpritKind};

/// Stands for an empty text.
const EMPTY: &str = "\"\"";
const SUMMARY_BYTES_MAX: usize = 1000;
/// A cause with a lower confidence starts no alert.
const CONFIDENCE_MIN: f64 = 0.5;
/// A longer query would make a link that chat programs cut.
const ROW_QUERY_BYTES_MAX: usize = 1500;

/// What one evaluation of a rule has found.
#[derive(Clone, Debug)]
pub struct Evaluation {
    pub(super) time: UnixNanos,
    pub(super) findings: Vec<Finding>,
    /// Why findings may be missing.
    pub(super) problem: Option<String>,
    pub(super) notes: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Finding {
    pub(super) labels: Labels,
    pub(super) summary: String,
    /// The computed columns of its row.
    pub(super) values: Labels,
    pub(super) page: AlertPage,
    /// How long it must last before it fires.
    pub(super) for_ns: u64,
    /// The query for its records, if it has some that a query can select.
    pub(super) records: Option<String>,
    pub(super) cause: Option<Cause>,
    /// New evidence. Without it, an alert keeps what it has.
    pub(super) evidence: Option<AlertEvidence>,
}

impl Evaluation {
    /// The evaluation of a rule whose query has no answer.
    pub fn failed(rule: &Rule, time: UnixNanos, problem: &str) -> Evaluation {
        let problem = one_line(problem, SUMMARY_BYTES_MAX);
        let summary = format!("The rule {:?} may miss alerts: {problem}", rule.id.name);
        // It fires at the second failure in a row. One restart of a node wakes nobody.
        let findings = vec![Finding { for_ns: 1, ..Finding::about(rule, RULE_FAILED, summary) }];
        Evaluation { time, findings, problem: Some(problem), notes: Vec::new() }
    }

    /// Whether the query has failed, or its answer is partial.
    pub fn has_failed(&self) -> bool {
        self.problem.is_some()
    }
}

impl Finding {
    fn new(rule: &Rule, labels: Labels, summary: &str, page: AlertPage) -> Finding {
        Finding {
            labels,
            summary: one_line(summary, SUMMARY_BYTES_MAX),
            values: Labels::new(),
            page,
            for_ns: rule.for_ns,
            records: None,
            cause: None,
            evidence: None,
        }
    }

    /// Whether it says that something is missing. It then has no records.
    fn is_absence(&self) -> bool {
        match &self.cause {
            Some(cause) => cause.kind == CauseKind::Changed,
            None => {
                !self.values.is_empty() && self.values.values().all(|it| it.is_empty() || it == "0")
            }
        }
    }

    /// A finding about the rule itself. It has the rule's labels, so it takes the same route.
    fn about(rule: &Rule, name: &str, summary: String) -> Finding {
        let mut labels = rule.labels();
        labels.insert("alertname".to_owned(), name.to_owned());
        labels.insert("rule".to_owned(), rule.id.name.clone());
        Finding::new(rule, labels, &summary, AlertPage::Rules)
    }
}

/// Collects the findings of one evaluation. A finding that has an alert keeps it, and the first
/// others take the free places.
pub(super) struct Collector<'a> {
    rule: &'a Rule,
    known: &'a KnownAlerts,
    /// The hashes of the labels so far. Of several rows with the same labels, the first counts.
    seen: HashSet<u64>,
    kept: Vec<Finding>,
    new: Vec<Finding>,
}

impl<'a> Collector<'a> {
    pub(super) fn new(rule: &'a Rule, known: &'a KnownAlerts) -> Collector<'a> {
        Collector { rule, known, seen: HashSet::new(), kept: Vec::new(), new: Vec::new() }
    }

    /// Adds rows of the rule's table.
    pub(super) fn add_rows<'c>(
        &mut self,
        columns: &[TableColumnSummary],
        rows: impl Iterator<Item = impl AsRef<[Cell<'c>]>>,
    ) {
        let (rule, roles) = (self.rule, self.rule.query.column_roles());
        // A time or a duration as a label would make a new alert in each evaluation.
        let is_group = |at: &usize| {
            roles.get(*at) != Some(&ColumnRole::Value)
                && !matches!(columns[*at].kind.as_str(), "timestamp" | "duration")
        };
        let (groups, values): (Vec<usize>, Vec<usize>) = (0..columns.len()).partition(is_group);
        let names = label_names(rule, groups.iter().map(|at| columns[*at].name.as_str()));
        for row in rows {
            let cells = row.as_ref();
            let text = |at: &usize| cell_text(&cells[*at], &columns[*at]);
            let texts: Vec<String> = groups.iter().map(text).collect();
            // An empty value and no value are different groups.
            let label = |(at, text): (&usize, &String)| match cells[*at] {
                Cell::Null => String::new(),
                _ if text.is_empty() => EMPTY.to_owned(),
                _ => text.clone(),
            };
            let shown: Vec<String> = groups.iter().zip(&texts).map(label).collect();
            self.add(labels_of(rule, names.iter().zip(&shown)), |labels| {
                let named = |at: &usize| (columns[*at].name.as_str(), text(at));
                let values: Vec<(&str, String)> = values.iter().map(named).collect();
                let groups = groups.iter().zip(&texts).map(|(at, text)| {
                    (
                        columns[*at].name.as_str(),
                        (cells[*at] != Cell::Null).then_some(text.as_str()),
                    )
                });
                of_row(rule, labels, &groups.collect::<Vec<_>>(), &values)
            });
        }
    }

    /// Adds the causes of the rule's window.
    pub(super) fn add_causes(&mut self, mut causes: Vec<Cause>) {
        // Nobody is woken for what is over, or for a guess. An alert that has begun goes on.
        let has_alert = |cause: &Cause| self.known.values().flatten().any(|id| *id == cause.id);
        causes.retain(|it| it.ended.is_none() && it.confidence >= CONFIDENCE_MIN || has_alert(it));

        let rule = self.rule;
        for (cause, labels) in causes.iter().zip(labels_of_causes(rule, self.known, &causes)) {
            self.add(labels, |labels| Finding {
                values: Labels::from([("requests".to_owned(), cause.requests.to_string())]),
                records: records_of(cause),
                cause: Some(cause.clone()),
                ..Finding::new(
                    rule,
                    labels,
                    &cause.summary,
                    AlertPage::Causes(rule.text.query.clone()),
                )
            });
        }
    }

    fn add(&mut self, labels: Labels, finding: impl FnOnce(Labels) -> Finding) {
        if !self.seen.insert(fingerprint(&labels)) {
            return;
        }
        if self.known.contains_key(&labels) {
            self.kept.push(finding(labels));
        } else if self.new.len() < self.rule.limit {
            self.new.push(finding(labels));
        }
    }

    /// The evaluation, given how complete the answer is.
    pub(super) fn finish(
        mut self,
        time: UnixNanos,
        completeness: &Completeness,
        notes: Vec<String>,
    ) -> Evaluation {
        let (rule, mut findings) = (self.rule, self.kept);
        let is_partial = completeness.state == CompletenessState::Partial;
        // A partial answer ends no alert, so it frees no place.
        let taken = if is_partial { self.known.len() } else { findings.len() };
        self.new.truncate(rule.limit.saturating_sub(taken));
        findings.truncate(rule.limit);
        findings.append(&mut self.new);
        let (all, shown) = (self.seen.len(), findings.len());
        if all > shown {
            let (name, limit) = (&rule.id.name, rule.limit);
            let summary = format!(
                "The rule {name:?} finds {all} alerts, and {} of them are not sent: its limit is \
                 {limit}.",
                all - shown
            );
            findings.push(Finding::about(rule, ALERTS_CUT, summary));
        }
        if !is_partial {
            return Evaluation { time, findings, problem: None, notes };
        }
        // What is missing may be in the part that was not read.
        let has_zero = |finding: &Finding| finding.values.values().any(|value| value == "0");
        findings.retain(|it| !(rule.query.has_upper_bound() || it.is_absence() || has_zero(it)));
        for finding in &mut findings {
            finding.summary += " (from a partial answer)";
        }
        let problem = format!("its answer is partial: {}", completeness.reasons.join("; "));
        let failed = Evaluation::failed(rule, time, &problem);
        Evaluation { findings: [findings, failed.findings].concat(), notes, ..failed }
    }
}

pub(super) fn known_alerts(alerts: &[Alert]) -> KnownAlerts {
    let counted = alerts.iter().filter(|alert| alert.page != AlertPage::Rules);
    counted.map(|alert| (alert.labels.clone(), alert.cause_id.clone())).collect()
}

/// The time range of the evidence of a finding.
pub(super) fn range_of(rule: &Rule, time: UnixNanos, length_min_ns: u64) -> Range<UnixNanos> {
    let end = rule.window_at(time).end;
    UnixNanos(end.0.saturating_sub(rule.window_ns.max(length_min_ns)))..end
}

/// The records of the culprit in the example journeys. The query of a cause also selects its usual
/// errors.
fn records_of(cause: &Cause) -> Option<String> {
    let journeys = cause.evidence.first().into_iter().flat_map(|first| &first.journeys);
    let ids = Vec::from_iter(journeys.map(|id| condition_text("id", id))).join(" OR ");
    let has_records = cause.culprit.kind == CulpritKind::Service;
    match ids.is_empty() {
        true => Some(cause.query.clone()).filter(|query| !query.is_empty()),
        false if has_records => {
            Some(format!("{} ({ids})", condition_text("service", &cause.service)))
        }
        false => Some(ids),
    }
}

fn of_row(
    rule: &Rule,
    labels: Labels,
    groups: &[(&str, Option<&str>)],
    values: &[(&str, String)],
) -> Finding {
    let pair = |name: &str, value: &str| match value {
        "" => format!("no {name}"),
        _ => format!("{name}={}", one_line(value, VALUE_BYTES_MAX)),
    };
    let about = Vec::from_iter(groups.iter().map(|(name, value)| {
        pair(name, value.map_or("", |value| if value.is_empty() { EMPTY } else { value }))
    }));
    let measured = Vec::from_iter(values.iter().map(|(name, value)| pair(name, value)));
    let mut parts = vec![about.join(", "), measured.join(", ")];
    parts.retain(|part| !part.is_empty());
    let window = rule.text.window.as_deref().unwrap_or_default();
    let summary = format!("{} within {window}", parts.join(": "));
    let records = rule.query.records_of_row(groups);
    let records = records.filter(|text| text.len() <= ROW_QUERY_BYTES_MAX + rule.text.query.len());
    let page = records
        .clone()
        .map_or_else(|| AlertPage::Table(rule.text.query.clone()), AlertPage::Records);
    let values = values.iter().map(|(name, it)| (label_name(name), one_line(it, VALUE_BYTES_MAX)));
    let finding =
        Finding { values: values.collect(), ..Finding::new(rule, labels, &summary, page) };
    Finding { records: records.filter(|_| !finding.is_absence()), ..finding }
}
