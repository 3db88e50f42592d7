//! Holds what the threads of the job share, and reports their problems.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_ingest::Ingest;
use needle_storage::Store;
use needle_storage::model::Tenant;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::config::KafkaSettings;
use crate::offsets::{OffsetStore, PartitionId};

/// The same kind of problem is logged at most so often.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

type Report = dyn Fn(&Tenant, &str) + Send + Sync;

/// The offsets that the brokers have of each partition, without those of open transactions.
pub(crate) type Bounds = BTreeMap<PartitionId, Range<i64>>;

/// The partitions of some topics, each with the broker that leads it, if one does.
pub(crate) type Leaders = BTreeMap<PartitionId, Option<i32>>;

needle_storage::metrics! {
    /// Metrics of the job.
    pub(crate) struct KafkaMetrics {
        /// Messages of a partition that are not stored yet.
        pub(crate) lag: Family<PartitionId, Gauge> = "needle_kafka_lag",
        /// Messages that Kafka has deleted before they were read.
        expired: Counter = "needle_kafka_expired_messages",
        /// Failed attempts to reach a broker, to find a topic or to keep an offset.
        errors: Counter = "needle_kafka_errors",
        /// Messages that cannot be read, whose values were saved in _needle/dead-letter.
        pub(crate) dead_letters: Counter = "needle_kafka_dead_letters",
    }
}

/// What the planner tells the reader.
#[derive(Clone, Default)]
pub(crate) struct Plan {
    /// The partitions that this node reads.
    pub(crate) partitions: BTreeSet<PartitionId>,
    /// The bounds of a few seconds ago. A partition without a leader has none.
    pub(crate) bounds: Bounds,
    /// The leaders of up to ten seconds ago.
    pub(crate) leaders: Leaders,
}

/// What the reader has done since the planner last asked.
#[derive(Default)]
pub(crate) struct Progress {
    /// Whether it has finished a batch, which may be empty.
    pub(crate) has_finished: bool,
    /// The partitions whose offsets another node has changed.
    pub(crate) conflicts: BTreeSet<PartitionId>,
}

/// Reads the topics until it is stopped.
pub struct KafkaJob {
    pub(crate) settings: KafkaSettings,
    pub(crate) ingest: Ingest,
    pub(crate) store: Arc<Store>,
    pub(crate) offsets: OffsetStore,
    pub(crate) metrics: KafkaMetrics,
    pub(crate) plan: Mutex<Arc<Plan>>,
    pub(crate) progress: Mutex<Progress>,
    /// Is cancelled when the reader has stopped, or the server no longer waits for it.
    pub(crate) ended: CancellationToken,
    runtime: Handle,
    /// Gets each problem, for the status.
    report: Box<Report>,
    /// When each kind of problem was logged.
    logged: Mutex<BTreeMap<&'static str, Instant>>,
}

impl KafkaJob {
    /// A job that passes each problem to `report`, with its tenant.
    pub fn new(
        settings: KafkaSettings,
        ingest: Ingest,
        store: &Arc<Store>,
        report: impl Fn(&Tenant, &str) + Send + Sync + 'static,
        registry: &mut Registry,
    ) -> Arc<KafkaJob> {
        Arc::new(KafkaJob {
            offsets: OffsetStore::new(store.metadata(), &settings.group),
            settings,
            ingest,
            store: store.clone(),
            metrics: KafkaMetrics::register(registry),
            plan: Mutex::default(),
            progress: Mutex::default(),
            ended: CancellationToken::new(),
            runtime: Handle::current(),
            report: Box::new(report),
            logged: Mutex::default(),
        })
    }

    /// Waits for a future on a thread of the job.
    pub(crate) fn block_on<T>(
        &self,
        work: impl Future<Output = Result<T, String>>,
    ) -> Result<T, String> {
        let outcome = self.runtime.block_on(self.ended.run_until_cancelled(work));
        outcome.unwrap_or_else(|| Err("the server is shutting down".to_owned()))
    }

    /// Counts and reports messages that Kafka no longer has.
    pub(crate) fn count_expired(&self, id: &PartitionId, count: i64) {
        if count > 0 {
            self.metrics.expired.inc_by(count.unsigned_abs());
            let problem = format!("{id}: Kafka has deleted {count} messages before they were read");
            self.warn("expired", &problem);
        }
    }

    /// Counts and reports a failed attempt.
    pub(crate) fn fail(&self, kind: &'static str, problem: &str) {
        self.metrics.errors.inc();
        self.warn(kind, &format!("{problem}; retrying"));
    }

    /// Shows a problem in the status and in the log.
    pub(crate) fn warn(&self, kind: &'static str, problem: &str) {
        (self.report)(&self.settings.tenant, problem);
        self.log(kind, problem);
    }

    /// Shows a rare event in the status, and logs it even if another was logged lately.
    pub(crate) fn warn_each_time(&self, problem: &str) {
        (self.report)(&self.settings.tenant, problem);
        tracing::warn!("Kafka: {problem}");
    }

    /// Logs a problem, unless one of its kind was logged lately.
    pub(crate) fn log(&self, kind: &'static str, problem: &str) {
        let mut logged = self.logged.lock();
        if logged.get(kind).is_none_or(|last| last.elapsed() >= LOG_INTERVAL) {
            logged.insert(kind, Instant::now());
            tracing::warn!("Kafka: {problem}");
        }
    }
}
