//! Starts and ends the alerts of a rule. The state is also the stored document, so a new field
//! needs a default.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::UnixNanos;
use serde::{Deserialize, Serialize};

use super::alert::{Alert, AlertEvidence, ERASED, fingerprint};
use super::findings::{Evaluation, Finding};
use super::labels::routing_labels;
use super::rule::{Labels, Rule, RuleId, RuleSource, RuleText};

/// The ended alerts that a rule keeps, beside those that a receiver still lacks.
const HISTORY_MAX: usize = 200;
/// With those.
const UNSENT_HISTORY_MAX: usize = 2000;
/// The end of an alert is offered to a receiver for so long.
const UNSENT_MAX_NS: i64 = 24 * 3_600_000_000_000;

/// What is known of a rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleState {
    /// Its tenant and name.
    pub id: RuleId,
    /// The rule as it was last evaluated.
    pub rule: RuleText,
    /// Where it is defined.
    pub source: RuleSource,
    /// The rule no longer exists. The state stays until its receivers know that its alerts ended.
    pub is_removed: bool,
    /// The time of the last evaluation.
    pub evaluated: Option<UnixNanos>,
    /// Why that has failed.
    pub problem: Option<String>,
    /// Remarks on its query, for example that no record has one of its fields.
    pub notes: Vec<String>,
    /// The pending and the firing alerts.
    pub alerts: Vec<Alert>,
    /// The alerts that have fired and ended, the oldest first.
    pub history: Vec<Alert>,
    /// For each receiver whose last delivery has failed, the reason.
    pub delivery_errors: BTreeMap<String, String>,
    /// How many deletions have changed it.
    #[serde(default)]
    pub(super) erasures: u64,
}

impl RuleState {
    /// The state of a rule that was never evaluated.
    pub fn new(rule: &Rule) -> RuleState {
        RuleState {
            id: rule.id.clone(),
            rule: rule.text.clone(),
            source: rule.source,
            is_removed: false,
            evaluated: None,
            problem: None,
            notes: Vec::new(),
            alerts: Vec::new(),
            history: Vec::new(),
            delivery_errors: BTreeMap::new(),
            erasures: 0,
        }
    }

    /// Applies an evaluation. `receivers` are to learn of each alert that starts to fire or ends.
    pub fn advance(&mut self, rule: &Rule, evaluation: Evaluation, receivers: &BTreeSet<String>) {
        let Evaluation { time, findings, problem, notes } = evaluation;
        let mut earlier: BTreeMap<u64, Alert> =
            self.alerts.drain(..).map(|alert| (alert.identity(), alert)).collect();
        for finding in findings {
            let known = earlier.remove(&fingerprint(&finding.labels));
            let mut alert = known.unwrap_or_else(|| pending(rule, &finding, time));
            if alert.fired.is_none() && time.0.saturating_sub(alert.since.0) >= finding.for_ns {
                (alert.fired, alert.unsent) = (Some(time), receivers.clone());
            }
            (alert.summary, alert.values, alert.page) =
                (finding.summary, finding.values, finding.page);
            alert.labels = finding.labels;
            if alert.routing_labels.values().any(|value| value.contains(ERASED)) {
                alert.routing_labels = finding.cause.iter().flat_map(routing_labels).collect();
            }
            alert.erased_fingerprint = None;
            alert.cause_id = finding.cause.map(|cause| cause.id);
            let had_cause = alert.cause().is_some();
            alert.evidence = finding.evidence.or(alert.evidence);
            if alert.is_firing() && !had_cause && alert.cause().is_some() {
                alert.unsent = receivers.clone();
            }
            self.alerts.push(alert);
        }
        let mut unfound = Vec::from_iter(earlier.into_values());
        unfound.sort_by(|one, other| one.labels.cmp(&other.labels));
        match problem {
            Some(_) => self.alerts.extend(unfound),
            None => self.end(unfound.into_iter(), time, receivers),
        }
        (self.rule, self.source, self.is_removed) = (rule.text.clone(), rule.source, false);
        (self.evaluated, self.problem, self.notes) = (Some(time), problem, notes);
        self.notes.extend(rule.warning());
    }

    /// Ends all alerts, because the rule no longer exists.
    pub fn remove(&mut self, time: UnixNanos, receivers: &BTreeSet<String>) {
        let alerts = std::mem::take(&mut self.alerts);
        self.end(alerts.into_iter(), time, receivers);
        self.is_removed = true;
    }

    /// Drops what no receiver waits for: old alerts, and the sample lines of ended ones.
    pub fn trim(&mut self, time: UnixNanos, receivers: &BTreeSet<String>) {
        self.delivery_errors.retain(|name, _| receivers.contains(name));
        for alert in self.alerts.iter_mut().chain(&mut self.history) {
            let is_old = alert.ended.is_some_and(|ended| time.since(ended) > UNSENT_MAX_NS);
            alert.unsent.retain(|name| !is_old && receivers.contains(name));
        }
        for alert in self.history.iter_mut().filter(|alert| alert.unsent.is_empty()) {
            alert.evidence.iter_mut().for_each(AlertEvidence::drop_samples);
        }
        let mut newer = self.history.len();
        self.history.retain(|alert| {
            newer -= 1;
            newer < if alert.unsent.is_empty() { HISTORY_MAX } else { UNSENT_HISTORY_MAX }
        });
    }

    /// Notes that a receiver has got these alerts, unless they have changed meanwhile.
    pub fn delivered(&mut self, receiver: &str, sent: &[Alert]) {
        let news = |it: &Alert| (it.identity(), it.fired, it.ended, it.cause().is_some());
        // An end that the receiver has refused must not follow a newer start.
        let starts: BTreeMap<_, _> = sent.iter().map(|it| (it.identity(), it.fired)).collect();
        let is_outdated =
            |it: &Alert| starts.get(&it.identity()).is_some_and(|start| it.fired < *start);
        let sent: BTreeSet<_> = sent.iter().map(news).collect();
        for alert in self.alerts.iter_mut().chain(&mut self.history) {
            if alert.unsent.contains(receiver)
                && (sent.contains(&news(alert)) || is_outdated(alert))
            {
                alert.unsent.remove(receiver);
            }
        }
    }

    /// The alerts whose start or end a receiver lacks, in the order in which it should get them.
    pub fn unsent<'a>(&'a self, receiver: &'a str) -> impl Iterator<Item = &'a Alert> {
        self.history.iter().chain(&self.alerts).filter(move |alert| alert.unsent.contains(receiver))
    }

    fn end(
        &mut self,
        alerts: impl Iterator<Item = Alert>,
        time: UnixNanos,
        receivers: &BTreeSet<String>,
    ) {
        // The clock may have been set back, and no alert ends before it starts.
        self.history.extend(alerts.filter_map(|alert| {
            Some(Alert { ended: Some(time.max(alert.fired?)), unsent: receivers.clone(), ..alert })
        }));
    }
}

fn pending(rule: &Rule, finding: &Finding, time: UnixNanos) -> Alert {
    Alert {
        labels: finding.labels.clone(),
        routing_labels: finding.cause.iter().flat_map(routing_labels).collect(),
        summary: String::new(),
        values: Labels::new(),
        since: time,
        fired: None,
        ended: None,
        evidence: None,
        unsent: BTreeSet::new(),
        erased_fingerprint: None,
        cause_id: None,
        page: finding.page.clone(),
        page_start: rule.window_at(time).start,
    }
}
