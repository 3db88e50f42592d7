//! Evaluates the alert rules on their schedule, and sends their alerts.
//!
//! Once a second, `sources` reads the rules and checks the lease. The job keeps one `rule_task` for
//! each rule. A task writes each `message`, and gives it to each `receiver`.

mod message;
mod metrics;
mod receiver;
mod rule_file;
mod rule_task;
mod sources;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use needle_query::{AlertStore, QueryEngine, Rule, RuleId, RuleState, SharedCauses, blocking};
use needle_storage::Store;
use needle_web::ReceiverNames;
use prometheus_client::registry::Registry;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::settings::Settings;
use metrics::AlertMetrics;
use receiver::Receiver;
pub(crate) use rule_file::RuleFile;
use rule_task::Shared;
use sources::{Assignment, Sources};

/// Saves hold a thread and, in a cluster, a connection to the catalog.
const SAVES_MAX: usize = 2;
/// A shutdown waits so long for the states to be saved and the lease to be released.
const STOP_WAIT: Duration = Duration::from_secs(3);

/// The job of a server.
pub(crate) struct AlertJob {
    shared: Arc<Shared>,
    /// Until it starts. A node without the query role has none.
    sources: Option<Sources>,
    running: Option<JoinHandle<()>>,
}

/// The task of a rule, and the way to give it the next version of the rule.
struct Running {
    rule: watch::Sender<Option<Arc<Rule>>>,
    task: JoinHandle<()>,
}

impl AlertJob {
    /// Links begin with `external_url`.
    pub(crate) fn new(
        settings: &Settings,
        file: Option<RuleFile>,
        store: &Store,
        engine: &QueryEngine,
        external_url: &str,
        registry: &mut Registry,
    ) -> anyhow::Result<AlertJob> {
        let receivers = settings.destinations()?.into_iter().map(Receiver::new);
        let receivers = receivers.collect::<anyhow::Result<Vec<_>>>()?;
        let shared = Arc::new(Shared {
            engine: engine.clone(),
            store: AlertStore::new(store.metadata()),
            roles: settings.named_roles()?.of_readers(),
            receivers,
            external_url: external_url.to_owned(),
            timeout: Duration::from_millis(settings.alerts.timeout_ms),
            evaluations: Semaphore::new(settings.alerts.concurrent_rules_max),
            causes: SharedCauses::default(),
            saves: Semaphore::new(SAVES_MAX),
            lease_end: watch::Sender::new(None),
            shutdown: CancellationToken::new(),
            metrics: AlertMetrics::new(registry),
        });
        let sources = || Sources::new(settings, file, store, shared.clone());
        Ok(AlertJob { sources: settings.roles().query.then(sources), shared, running: None })
    }

    /// The rules and their states, for the API.
    pub(crate) fn store(&self) -> AlertStore {
        self.shared.store.clone()
    }

    /// Names the Alertmanagers and webhooks that get the alerts of a tenant.
    pub(crate) fn receiver_names(&self) -> ReceiverNames {
        let shared = self.shared.clone();
        Arc::new(move |tenant| Vec::from_iter(shared.receiver_names(tenant)))
    }

    /// Runs the job from the time at which `ready` completes.
    pub(crate) fn start(&mut self, ready: impl Future + Send + 'static) {
        let (Some(sources), shared) = (self.sources.take(), self.shared.clone()) else { return };
        self.running = Some(tokio::spawn(async move {
            if shared.shutdown.run_until_cancelled(ready).await.is_some() {
                run(sources, &shared).await;
            }
        }));
    }

    /// Saves the states and releases the lease. No alert ends.
    pub(crate) async fn stop(&mut self) {
        self.shared.shutdown.cancel();
        if let Some(running) = self.running.take() {
            let _ = tokio::time::timeout(STOP_WAIT, running).await;
        }
    }
}

async fn run(mut sources: Sources, shared: &Arc<Shared>) {
    let mut tasks = BTreeMap::<RuleId, Running>::new();
    while !shared.shutdown.is_cancelled() {
        // The task of a removed rule ends. After a panic, a new one goes on from the saved state.
        tasks.retain(|_, running| !running.task.is_finished());
        let running = tasks.keys().cloned().collect();
        let assignment;
        (assignment, sources) = blocking(move || (sources.read(&running), sources)).await;
        match assignment {
            Some(assignment) => assign(&mut tasks, assignment, shared),
            None => std::mem::take(&mut tasks).values().for_each(|running| running.task.abort()),
        }
        let rules = tasks.values().filter(|running| running.rule.borrow().is_some());
        shared.metrics.rules.set(rules.count() as i64);
        // Only now, after the tasks of a lost lease have ended.
        shared.lease_end.send_replace(sources.lease_end());
        shared.shutdown.run_until_cancelled(tokio::time::sleep(sources.interval())).await;
    }
    futures::future::join_all(tasks.into_values().map(|running| running.task)).await;
    blocking(move || sources.release()).await;
}

fn assign(tasks: &mut BTreeMap<RuleId, Running>, assignment: Assignment, shared: &Arc<Shared>) {
    let Assignment { rules, mut states } = assignment;
    for (id, rule) in rules {
        if let Some(running) = tasks.get(&id) {
            let written = |it: &Arc<Rule>| (it.text.clone(), it.source);
            if running.rule.borrow().as_ref().map(written) != rule.as_ref().map(written) {
                running.rule.send_replace(rule);
            }
        } else if let Some(state) = states.remove(&id).or(rule.as_deref().map(RuleState::new)) {
            let (rule, versions) = watch::channel(rule);
            let task = tokio::spawn(rule_task::run(shared.clone(), state, versions));
            tasks.insert(id, Running { rule, task });
        }
    }
}
