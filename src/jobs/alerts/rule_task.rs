//! Runs one rule: evaluates it, saves its state, and delivers its alerts. These are separate loops,
//! so a full disk or a dead receiver holds up nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_query::model::{Tenant, UnixNanos};
use needle_query::{
    Alert, AlertStore, Evaluation, Labels, QueryEngine, Rule, RuleSource, RuleState, SharedCauses,
};
use needle_web::Role;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, sleep_until, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::message::Writer;
use super::metrics::AlertMetrics;
use super::receiver::{Failure, REPEAT, Receiver};

/// After a failure, the next evaluation is at the latest so much later.
const RETRY_NS: u64 = 15_000_000_000;
/// The system clock may be set, so a wait for a time of it is checked this often.
const CLOCK_CHECK: Duration = Duration::from_secs(10);
/// An alert is saved before it is sent, unless that takes longer than this.
const SAVE_WAIT: Duration = Duration::from_secs(2);
const SAVE_RETRY: Duration = Duration::from_secs(5);
/// A rule that returns to the file within this time has its history again.
const REMOVED_KEPT: Duration = Duration::from_secs(24 * 3600);
/// The pause after a failed delivery doubles from this up to [`REPEAT`].
const PAUSE_FIRST: Duration = Duration::from_secs(1);

/// What the tasks of all rules use.
pub(super) struct Shared {
    pub(super) engine: QueryEngine,
    pub(super) store: AlertStore,
    pub(super) roles: Vec<Role>,
    pub(super) receivers: Vec<Receiver>,
    pub(super) external_url: String,
    pub(super) timeout: Duration,
    pub(super) evaluations: Semaphore,
    pub(super) causes: SharedCauses,
    pub(super) saves: Semaphore,
    /// The time after which another node may have the lease, unless this one checks it again.
    pub(super) lease_end: watch::Sender<Option<Instant>>,
    /// The tasks then save their states and end.
    pub(super) shutdown: CancellationToken,
    pub(super) metrics: AlertMetrics,
}

impl Shared {
    /// The receivers that may get the alerts of a tenant.
    fn receivers_for(&self, tenant: &Tenant) -> impl Iterator<Item = &Receiver> {
        self.receivers.iter().filter(move |receiver| receiver.destination.serves(tenant))
    }

    pub(super) fn receiver_names(&self, tenant: &Tenant) -> BTreeSet<String> {
        self.receivers_for(tenant).map(|receiver| receiver.destination.name.clone()).collect()
    }
}

/// The fingerprints and the ends of alerts.
type Refused = BTreeSet<(String, Option<UnixNanos>)>;

struct RuleTask {
    shared: Arc<Shared>,
    /// Its name in the server log.
    name: String,
    /// The receivers of its tenant.
    receiver_names: BTreeSet<String>,
    state: watch::Sender<RuleState>,
    /// The time of the last evaluation for which a save has ended.
    saved: watch::Sender<Option<UnixNanos>>,
    /// Changes when there may be something to deliver.
    news: watch::Sender<()>,
    /// The labels that a deletion has erased, by fingerprint. A receiver knows an alert by them, so
    /// they stay in memory until it has got the end.
    erased_labels: Mutex<BTreeMap<String, Labels>>,
}

/// Runs until the shutdown, or until the rule is `None` and all receivers know that its alerts have
/// ended.
pub(super) async fn run(
    shared: Arc<Shared>,
    state: RuleState,
    rule: watch::Receiver<Option<Arc<Rule>>>,
) {
    let tenant = state.id.tenant.clone();
    let task = RuleTask {
        receiver_names: shared.receiver_names(&tenant),
        shared,
        name: format!("rule {:?} of tenant {}", state.id.name, state.id.tenant.as_str()),
        state: watch::Sender::new(state),
        saved: watch::Sender::new(None),
        news: watch::Sender::new(()),
        erased_labels: Mutex::default(),
    };
    if task.receiver_names.is_empty() && !task.shared.receivers.is_empty() {
        tracing::warn!(
            "the alerts of {} are sent nowhere: add the tenant to the `tenants` of a webhook, or \
             to alerts.alertmanager_tenants",
            task.name
        );
    }
    let done = task.shared.shutdown.child_token();
    let receivers = task.shared.receivers_for(&tenant);
    let deliveries = receivers.map(|to| task.deliver(to, task.news.subscribe()));
    let deliveries = done.run_until_cancelled(futures::future::join_all(deliveries));
    let following = async {
        let is_removed = done.run_until_cancelled(task.follow(rule)).await.is_some();
        done.cancel();
        is_removed
    };
    let ((), is_removed, _) =
        tokio::join!(task.save_changes(task.state.subscribe(), &done), following, deliveries);
    if is_removed {
        let (store, id) = (task.shared.store.clone(), task.state.borrow().id.clone());
        if let Err(error) = super::blocking(move || store.remove_state(&id)).await {
            tracing::warn!("{}: {error}", task.name);
        }
    }
}

impl RuleTask {
    /// Evaluates each version of the rule. Ends when there is none, and nothing to send.
    async fn follow(&self, mut versions: watch::Receiver<Option<Arc<Rule>>>) {
        loop {
            let rule = versions.borrow_and_update().clone();
            let work = async {
                match &rule {
                    Some(rule) => self.evaluate_on_schedule(rule).await,
                    None => self.end_alerts().await,
                }
            };
            tokio::select! {
                () = work => return,
                Ok(()) = versions.changed() => {}
            }
        }
    }

    /// Never ends. It begins at once, and skips the times that pass during an evaluation.
    async fn evaluate_on_schedule(&self, rule: &Arc<Rule>) {
        let mut due = UnixNanos::now();
        loop {
            let turn = self.shared.evaluations.acquire().await;
            self.lease_is_checked().await;
            let time = due.max(rule.last_until(UnixNanos::now())).min(UnixNanos::now());
            let alerts = self.state.borrow().alerts.clone();
            let Shared { engine, metrics, .. } = &*self.shared;
            let epoch = engine.deletion_epoch();
            let mut evaluation = self.evaluate(rule, &alerts, time, turn).await;
            if engine.deletion_epoch() != epoch {
                // It may quote records that are deleted now.
                let turn = self.shared.evaluations.acquire().await;
                evaluation = self.evaluate(rule, &alerts, time, turn).await;
            }
            metrics.count_evaluation(!evaluation.has_failed());
            let retry = evaluation.has_failed().then_some(UnixNanos(UnixNanos::now().0 + RETRY_NS));
            due = retry.into_iter().fold(rule.next_after(time), UnixNanos::min);
            self.change(|state| {
                let before = state.problem.take();
                state.advance(rule, evaluation, &self.receiver_names);
                if let (None, Some(problem)) = (before, &state.problem) {
                    tracing::warn!("{} cannot be evaluated: {problem}", self.name);
                }
            })
            .await;
            if self.state.borrow().evaluated != Some(time) {
                // The state from a deletion has replaced this one.
                due = time;
            }
            while let left @ 1.. = due.0.saturating_sub(UnixNanos::now().0) {
                sleep(Duration::from_nanos(left).min(CLOCK_CHECK)).await;
                due = due.min(rule.next_after(UnixNanos::now()));
            }
        }
    }

    /// Evaluates a rule on the records of its role.
    async fn evaluate(
        &self,
        rule: &Arc<Rule>,
        alerts: &[Alert],
        time: UnixNanos,
        turn: impl Send,
    ) -> Evaluation {
        let Shared { engine, roles, timeout, causes, .. } = &*self.shared;
        let Some(name) = &rule.text.role else {
            return engine.evaluate_rule(rule, alerts, time, *timeout, causes, turn).await;
        };
        let Some(role) = roles.iter().find(|it| it.name == *name && it.tenant == rule.id.tenant)
        else {
            let problem = format!("the settings have no role {name:?} that reads in this tenant");
            return Evaluation::failed(rule, time, &problem);
        };
        engine
            .with_filter(role.filter.clone())
            .evaluate_rule(rule, alerts, time, *timeout, causes, turn)
            .await
    }

    async fn end_alerts(&self) {
        let is_sent = |state: &RuleState| state.history.iter().all(|it| it.unsent.is_empty());
        let mut states = self.state.subscribe();
        // Each round also drops the ends that were offered for too long.
        loop {
            self.change(|state| state.remove(UnixNanos::now(), &self.receiver_names)).await;
            if timeout(REPEAT, states.wait_for(is_sent)).await.is_ok() {
                break;
            }
        }
        let RuleState { source, evaluated, .. } = *self.state.borrow();
        if let Some(last) = evaluated.filter(|_| source == RuleSource::File) {
            let passed = Duration::from_nanos(UnixNanos::now().0.saturating_sub(last.0));
            sleep(REMOVED_KEPT.saturating_sub(passed)).await;
        }
    }

    /// Changes the state, and starts the deliveries when it is saved.
    async fn change(&self, change: impl FnOnce(&mut RuleState)) {
        self.lease_is_checked().await;
        self.state.send_modify(|state| {
            change(state);
            state.trim(UnixNanos::now(), &self.receiver_names);
        });
        let (time, mut saved) = (self.state.borrow().evaluated, self.saved.subscribe());
        drop(timeout(SAVE_WAIT, saved.wait_for(|saved| *saved == time)).await);
        self.news.send_replace(());
    }

    /// A process that was paused must not act before it knows whether another has taken over.
    async fn lease_is_checked(&self) {
        let mut ends = self.shared.lease_end.subscribe();
        drop(ends.wait_for(|end| end.is_none_or(|end| Instant::now() < end)).await);
    }

    async fn save_changes(&self, mut states: watch::Receiver<RuleState>, done: &CancellationToken) {
        let mut is_failing = false;
        loop {
            tokio::select! {
                biased;
                _ = states.changed() => {}
                () = done.cancelled() => return,
                () = sleep(SAVE_RETRY), if is_failing => {}
            }
            let _turn = self.shared.saves.acquire().await;
            let (store, state) = (self.shared.store.clone(), states.borrow_and_update().clone());
            let time = state.evaluated;
            let saved = super::blocking(move || store.save_state(&state)).await;
            if let (Err(error), false) = (&saved, is_failing) {
                tracing::warn!("the alerts of {} are only in memory: {error}", self.name);
            }
            is_failing = saved.is_err();
            if let Ok(Some(erased)) = saved {
                self.adopt(erased);
            }
            self.saved.send_replace(time);
        }
    }

    /// Goes on with the state that a deletion has saved.
    fn adopt(&self, erased: RuleState) {
        let RuleState { alerts, history, .. } = self.state.send_replace(erased);
        let whole = alerts.into_iter().chain(history).filter(|alert| !alert.is_erased());
        self.erased_labels
            .lock()
            .extend(whole.map(|alert| (alert.fingerprint(), alert.all_labels())));
    }

    /// The alerts that a receiver is to get, with the labels that it knows.
    fn due(&self, receiver: &Receiver) -> Vec<Alert> {
        let state = self.state.borrow();
        let open =
            state.history.iter().filter(|alert| !alert.unsent.is_empty()).chain(&state.alerts);
        let open = BTreeSet::from_iter(open.filter(|it| it.is_erased()).map(Alert::fingerprint));
        let mut erased = self.erased_labels.lock();
        erased.retain(|fingerprint, _| open.contains(fingerprint));
        let mut due = receiver.due(&state);
        for alert in &mut due {
            if let Some(labels) = erased.get(&alert.fingerprint()) {
                alert.labels.clone_from(labels);
            }
        }
        due
    }

    async fn deliver(&self, receiver: &Receiver, mut news: watch::Receiver<()>) {
        // A state that was just loaded may be days old.
        let _ = news.changed().await;
        let (name, mut pause) = (&receiver.destination.name, PAUSE_FIRST);
        let mut refused = Refused::new();
        loop {
            news.mark_unchanged();
            refused.clear();
            let failure = self.send_due(receiver, &mut refused).await.err();
            self.state.send_if_modified(|state| {
                let before = state.delivery_errors.remove(name);
                let reason = failure.as_ref().map(|failure| failure.reason.clone());
                state.delivery_errors.extend(reason.clone().map(|reason| (name.clone(), reason)));
                before != reason
            });
            let Some(Failure { reason, answer, mut is_about_content }) = failure else {
                pause = PAUSE_FIRST;
                let _ = timeout(REPEAT, news.changed()).await;
                continue;
            };
            if pause == PAUSE_FIRST {
                tracing::warn!(
                    "cannot send the alerts of {} to {name}: {reason} {answer}",
                    self.name
                );
            }
            // New alerts do not wait behind a message that the receiver refuses.
            let end = tokio::time::Instant::now() + pause;
            while is_about_content && timeout_at(end, news.changed()).await.is_ok() {
                let sent = self.send_due(receiver, &mut refused).await;
                is_about_content = sent.err().is_none_or(|failure| failure.is_about_content);
            }
            sleep_until(end).await;
            pause = (pause * 2).min(REPEAT);
        }
    }

    /// Leaves out the `refused` alerts, and adds those that the receiver refuses now.
    async fn send_due(&self, receiver: &Receiver, refused: &mut Refused) -> Result<(), Failure> {
        let (name, format) = (&receiver.destination.name, receiver.destination.format);
        let rule = self.state.borrow().rule.clone();
        let mut due = self.due(receiver);
        due.retain(|alert| !refused.contains(&(alert.fingerprint(), alert.ended)));
        let external_url = &self.shared.external_url;
        let writer = Writer { rule: &rule, receiver: name, external_url, now: UnixNanos::now() };
        let mut outcome = Ok(());
        let mut messages = writer.messages(format, &due);
        messages.reverse();
        while let Some((body, alerts)) = messages.pop() {
            self.lease_is_checked().await;
            let sent = receiver.send(&body).await;
            self.shared.metrics.count_notification(sent.is_ok());
            match sent {
                Ok(()) if alerts.iter().any(|alert| alert.unsent.contains(name)) => {
                    self.state.send_modify(|state| state.delivered(name, alerts));
                }
                Ok(()) => {}
                Err(failure) if failure.is_about_content && alerts.len() > 1 => {
                    messages.extend(
                        alerts.chunks(1).rev().flat_map(|one| writer.messages(format, one)),
                    );
                }
                Err(failure) if failure.is_about_content => {
                    refused.extend(alerts.iter().map(|alert| (alert.fingerprint(), alert.ended)));
                    outcome = Err(failure);
                }
                Err(failure) => return Err(failure),
            }
        }
        outcome
    }
}
