//! Finds out which rules this process has to run: reads the file, the saved rules and the lease.
//! All methods may block.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_query::{Rule, RuleId, RuleSource, RuleState, StoredRules};
use needle_storage::{Membership, Store};

use super::rule_file::RuleFile;
use super::rule_task::Shared;
use crate::server::reloader::DocumentChanges;
use crate::settings::Settings;

const INTERVAL: Duration = Duration::from_secs(1);
/// If the states cannot be read for this long, the rules start without them.
const STATES_WAIT: Duration = Duration::from_secs(30);
/// A node without a rule file leaves the alerts of another node's file alone for this long,
/// because that node may only be restarting.
const FILE_WAIT: Duration = Duration::from_secs(600);

pub(super) struct Sources {
    shared: Arc<Shared>,
    file: Option<RuleFile>,
    changes: DocumentChanges,
    /// `None` until they were read once.
    stored: Option<StoredRules>,
    /// The rules that had a state at the last reading, and where they were defined.
    with_state: Option<BTreeMap<RuleId, RuleSource>>,
    /// Only in a cluster.
    membership: Option<Membership>,
    /// The outcome of the last renewal that had an answer. So a node that loses the catalog goes
    /// on, and can report that.
    is_first: bool,
    lease_duration: Duration,
    claimed: Option<Instant>,
    /// Since when this process runs the rules.
    active_since: Option<Instant>,
    states_missing_since: Option<Instant>,
    /// What was last logged.
    problem: Option<String>,
}

/// What the tasks have to do.
pub(super) struct Assignment {
    /// `None` for a rule that was removed.
    pub(super) rules: BTreeMap<RuleId, Option<Arc<Rule>>>,
    /// The saved states, if a rule has no task.
    pub(super) states: BTreeMap<RuleId, RuleState>,
}

impl Sources {
    pub(super) fn new(
        settings: &Settings,
        file: Option<RuleFile>,
        store: &Store,
        shared: Arc<Shared>,
    ) -> Sources {
        // If only some nodes have the settings for alerts, one of those evaluates.
        let rank = 2 * u8::from(file.is_some()) + u8::from(!shared.receivers.is_empty());
        let lease_duration = Duration::from_millis(settings.alerts.lease_ms);
        let mut sources = Sources {
            shared,
            file,
            membership: store.membership("alerts", rank, lease_duration),
            is_first: false,
            changes: DocumentChanges::of(store.metadata()),
            stored: None,
            with_state: None,
            lease_duration,
            claimed: None,
            active_since: None,
            states_missing_since: None,
            problem: None,
        };
        sources.read_file();
        sources
    }

    /// The time between two readings.
    pub(super) fn interval(&self) -> Duration {
        if self.membership.is_some() { INTERVAL.min(self.lease_duration / 3) } else { INTERVAL }
    }

    /// Until when no other node takes over, as far as this one knows.
    pub(super) fn lease_end(&self) -> Option<Instant> {
        self.claimed.map(|claimed| claimed + self.lease_duration)
    }

    /// `None` if this process is not to run any rule. `running` are the rules that have a task.
    pub(super) fn read(&mut self, running: &BTreeSet<RuleId>) -> Option<Assignment> {
        self.read_file();
        self.read_stored();
        let saved = self.stored.iter().flat_map(|stored| stored.rules.clone());
        let all = saved.chain(self.shared.store.file_rules());
        let mut rules: BTreeMap<_, _> = all.map(|rule| (rule.id.clone(), Some(rule))).collect();
        let has_states = self.with_state.as_ref().is_some_and(|ids| !ids.is_empty());
        let has_work =
            self.file.is_some() || has_states || !rules.is_empty() || !running.is_empty();
        if !self.is_active(has_work) {
            return None;
        }
        let with_state = self.with_state.iter().flatten().map(|(id, source)| (id, *source));
        let known = with_state.chain(running.iter().map(|id| (id, RuleSource::Api)));
        for (id, _) in known.filter(|(id, source)| self.would_know(id, *source)) {
            rules.entry(id.clone()).or_insert(None);
        }
        let lacks_task = rules.keys().any(|id| !running.contains(id));
        let states = if lacks_task { self.read_states() } else { Some(BTreeMap::new()) };
        if states.is_none() {
            rules.retain(|id, _| running.contains(id));
        }
        Some(Assignment { rules, states: states.unwrap_or_default() })
    }

    pub(super) fn release(&mut self) {
        self.is_first = false;
        if let Some(Err(error)) = self.membership.as_mut().map(Membership::leave) {
            self.warn(format!("cannot release the lease for alerts: {error}"));
        }
    }

    /// Whether this process would have the rule if it still existed.
    fn would_know(&self, id: &RuleId, source: RuleSource) -> bool {
        let has_waited = self.active_since.is_some_and(|since| since.elapsed() >= FILE_WAIT);
        self.stored.as_ref().is_some_and(|stored| !stored.problems.contains_key(&id.tenant))
            && (source == RuleSource::Api
                || self.file.is_some()
                || self.membership.is_none()
                || has_waited)
    }

    fn is_active(&mut self, has_work: bool) -> bool {
        let now = Instant::now();
        let is_due = self.claimed.is_none_or(|at| now - at >= self.lease_duration / 3);
        if !has_work {
            self.release();
        } else if let Some(membership) = self.membership.as_mut().filter(|_| is_due) {
            let claim = membership.renew().map(|place| self.is_first = place == 0);
            // A claim that has failed may have taken longer than a lease.
            self.claimed = Some(if claim.is_ok() { now } else { Instant::now() });
            if let Err(error) = claim {
                self.warn(format!("cannot check the lease for alerts: {error}"));
            }
        }
        let is_active = self.membership.is_none() || self.is_first;
        if self.membership.is_some() && is_active != self.active_since.is_some() {
            let does = if is_active { "evaluates" } else { "no longer evaluates" };
            tracing::info!("this node {does} the alert rules");
            self.with_state = None;
        }
        if !is_active {
            self.shared.store.forget_unsaved();
        }
        self.active_since = is_active.then(|| self.active_since.unwrap_or(now));
        is_active
    }

    fn read_file(&mut self) {
        let Some(rules) = self.file.as_mut().and_then(RuleFile::change) else { return };
        match &rules {
            Ok(rules) => {
                self.file
                    .iter()
                    .for_each(|file| file.audit(&self.shared.store.file_rules(), rules));
                let tenants = BTreeSet::from_iter(rules.iter().map(|it| it.id.tenant.as_str()));
                tracing::info!(
                    "the rule file has {} rules, for the tenants {tenants:?}",
                    rules.len()
                );
            }
            Err(problem) => tracing::warn!("the last valid alert rules stay in use: {problem}"),
        }
        self.shared.metrics.rule_file_valid.set(i64::from(rules.is_ok()));
        self.shared.store.set_file_rules(rules);
    }

    fn read_stored(&mut self) {
        let mut read = None;
        self.changes.read(false, || read.insert(self.shared.store.stored_rules()).is_ok());
        match read {
            Some(Ok(stored)) => {
                stored.problems.values().take(1).for_each(|problem| self.warn(problem.clone()));
                self.stored = Some(stored);
            }
            Some(Err(error)) => self.warn(error.to_string()),
            None => {}
        }
        if self.with_state.is_none() {
            self.read_states();
        }
    }

    /// `None` if they cannot be read, and another try is worth the wait.
    fn read_states(&mut self) -> Option<BTreeMap<RuleId, RuleState>> {
        match self.shared.store.states() {
            Ok(states) => {
                self.states_missing_since = None;
                self.with_state =
                    Some(states.values().map(|it| (it.id.clone(), it.source)).collect());
                Some(states)
            }
            Err(error) => {
                self.warn(error.to_string());
                let since = self.states_missing_since.get_or_insert_with(Instant::now);
                (since.elapsed() >= STATES_WAIT).then(BTreeMap::new)
            }
        }
    }

    /// Logs a problem, unless it is the last one again.
    fn warn(&mut self, problem: String) {
        if self.problem.as_ref() != Some(&problem) {
            tracing::warn!("{}", self.problem.insert(problem));
        }
    }
}
