//! Spreads the scans of a plan over the query nodes of a cluster, with datafusion-distributed.
//!
//! The node that received the query is the *coordinator*. Each node, the coordinator too, runs one
//! *task*: it scans the shards that it owns, and filters and aggregates their rows. The coordinator
//! also scans the records in memory, and combines the results. A task names its shards and
//! deletions, so all nodes read the coordinator's snapshot.

use std::sync::Arc;
use std::time::Duration;

use datafusion::common::{DataFusionError, Result, internal_err};
use datafusion::execution::TaskContext;
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::physical_plan::ExecutionPlan;
use datafusion_distributed::grpc::{BoxCloneSyncChannel, create_worker_client};
use datafusion_distributed::{
    ChannelResolver, DesiredTaskCountEvent, DesiredTaskCountEventResponse, DistributedExt as _,
    DistributedLeafExec, RouteTasksEvent, RouteTasksEventResponse, ScaleUpLeafNodeEvent,
    ScaleUpLeafNodeEventResponse, SessionStateBuilderExt as _, Worker, WorkerChannel,
    WorkerPlanRewriteEvent, WorkerPlanRewriteEventResponse, WorkerQueryContext, WorkerResolver,
};
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use needle_storage::{PeerCertificates, PeerPem, PeerSettings, Snapshot, Store};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;
use tonic::codegen::http::{HeaderMap, HeaderValue, header};
use tonic::service::Routes;
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity};
use url::Url;

use crate::live_values::LiveValues;
use crate::memory::PlanMemory;
use crate::partial_states::with_cached_states;
use crate::session;
use crate::table_provider::{RecordsExec, ScanTask};

/// A node that is silent for this long has failed. A hung one keeps its connections open.
const SILENCE_MAX: Duration = Duration::from_secs(3);
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// This node as a coordinator, and as a worker for others.
pub(crate) struct QueryPeers {
    store: Arc<Store>,
    worker: Worker,
    channels: Channels,
    headers: HeaderMap,
    rows_min: u64,
    distributed: Counter,
    failures: Counter,
}

impl std::fmt::Debug for QueryPeers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("QueryPeers")
    }
}

impl QueryPeers {
    pub(crate) fn new(
        store: Arc<Store>,
        settings: &PeerSettings,
        memory: &Arc<PlanMemory>,
        registry: &mut Registry,
        add_functions: fn(&mut SessionStateBuilder),
    ) -> Result<QueryPeers> {
        let (codec, channels) = (TaskCodec(store.clone()), Channels(settings.tls.clone()));
        let own_channels = channels.clone();
        let own_memory = memory.clone();
        let worker = Worker::from_session_builder(move |context: WorkerQueryContext| {
            let mut builder = context.builder.with_distributed_user_codec(codec.clone());
            builder.set_distributed_worker_plan_rewrite_handler(task_with_cached_states);
            add_functions(&mut builder);
            let options = builder.config().get_or_insert_default().options_mut();
            options.extensions.insert(LiveValues::new(own_memory.clone()));
            std::future::ready(Ok(builder
                .with_distributed_channel_resolver(own_channels.clone())
                .build()))
        });
        let mut headers = HeaderMap::new();
        if let Some(token) = &settings.token {
            // The secret may be any text, and `HeaderValue` takes only ASCII from a string.
            let bearer = format!("Bearer {token}").into_bytes();
            let mut value = HeaderValue::try_from(bearer).map_err(external)?;
            value.set_sensitive(true);
            headers.insert(header::AUTHORIZATION, value);
        }
        let (distributed, failures) = (Counter::default(), Counter::default());
        let cluster = registry.sub_registry_with_prefix("needle_cluster");
        cluster.register(
            "distributed_queries",
            "Queries that several nodes computed",
            distributed.clone(),
        );
        cluster.register(
            "repeated_queries",
            "Queries that failed on several nodes and ran again on this one",
            failures.clone(),
        );
        Ok(QueryPeers {
            store,
            worker: worker.with_runtime_env(session::runtime(memory)?),
            channels,
            headers,
            rows_min: settings.distributed_rows_min,
            distributed,
            failures,
        })
    }

    /// The gRPC service that runs the tasks of other nodes.
    pub(crate) fn routes(&self) -> Routes {
        Routes::new(self.worker.clone().into_worker_server())
    }

    /// The nodes for a query, this one first; none if it runs here alone. Blocks on the network.
    pub(crate) fn nodes(&self, snapshot: &Snapshot) -> Option<Nodes> {
        if snapshot.shard_rows() < self.rows_min {
            return None;
        }
        let urls = self.store.query_nodes().into_iter().map(|address| Url::parse(&address).ok());
        urls.collect::<Option<Arc<[Url]>>>().filter(|urls| urls.len() > 1).map(Nodes)
    }

    /// A state like this one whose plans run on these nodes.
    pub(crate) fn state(&self, local: SessionState, nodes: Nodes) -> Result<SessionState> {
        let (count, rows_min) = (nodes.0.len(), self.rows_min);
        let (owners, routes) = (nodes.clone(), nodes.clone());
        let builder = SessionStateBuilder::new_from_existing(local)
            .with_distributed_planner()
            .with_distributed_local_worker_context(
                self.worker.to_local_worker_context(nodes.0[0].clone()),
            )
            .with_distributed_worker_resolver(nodes)
            .with_distributed_channel_resolver(self.channels.clone())
            .with_distributed_user_codec(TaskCodec(self.store.clone()))
            .with_distributed_passthrough_headers(self.headers.clone())?
            .with_distributed_metrics_collection(false)?
            // Task n of every scan has to run on node n.
            .with_distributed_children_isolator_unions(false)?
            .with_distributed_desired_task_count_handler(move |event: DesiredTaskCountEvent<'_>| {
                let is_large = event.plan.downcast_ref::<RecordsExec>()?.scanned_rows() >= rows_min;
                Some(Ok(DesiredTaskCountEventResponse::desired(if is_large { count } else { 1 })))
            })
            .with_distributed_scale_up_leaf_node_handler(move |event: ScaleUpLeafNodeEvent<'_>| {
                let owners: Vec<&str> =
                    owners.0[..event.task_count].iter().map(Url::as_str).collect();
                let tasks = event.plan.downcast_ref::<RecordsExec>()?.split(&owners);
                let leaf = DistributedLeafExec::try_new(event.plan.clone(), tasks);
                Some(leaf.map(|leaf| ScaleUpLeafNodeEventResponse::new(Arc::new(leaf))))
            })
            .with_distributed_route_tasks_handler(move |event: RouteTasksEvent<'_>| {
                Some(Ok(RouteTasksEventResponse::new(routes.0[..event.task_count].to_vec())))
            });
        Ok(builder.build())
    }

    pub(crate) fn succeeded(&self) {
        self.distributed.inc();
    }

    /// Notes an error that the same query did not have on this node alone.
    pub(crate) fn failed(&self, error: &DataFusionError) {
        tracing::warn!(
            error = error.strip_backtrace(),
            "a query failed on several nodes and ran on this one"
        );
        self.failures.inc();
        self.store.check_query_nodes();
    }
}

/// Lets a task use the partial results of its node.
///
/// The docs of `with_distributed_worker_plan_rewrite_handler` ask for a plan with the same
/// operators. The crate needs that only to match their metrics, and we collect none
/// (`impl_coordinator_channel.rs`). The columns and the number of partitions stay the same.
fn task_with_cached_states(
    task: WorkerPlanRewriteEvent<'_>,
) -> Result<WorkerPlanRewriteEventResponse> {
    with_cached_states(task.plan).map(WorkerPlanRewriteEventResponse::new)
}

/// The addresses of the nodes of one query.
#[derive(Clone)]
pub(crate) struct Nodes(Arc<[Url]>);

impl WorkerResolver for Nodes {
    fn get_urls(&self) -> Result<Vec<Url>> {
        Ok(self.0.to_vec())
    }
}

/// Connects to other nodes. A connection ends with the runtime of its query.
#[derive(Clone)]
struct Channels(Option<Arc<PeerCertificates>>);

fn tls_config(PeerPem { certificate, key, ca }: &PeerPem) -> ClientTlsConfig {
    let tls = ClientTlsConfig::new().timeout(SILENCE_MAX);
    let tls = tls.identity(Identity::from_pem(certificate, key));
    match ca {
        Some(ca) => tls.ca_certificate(Certificate::from_pem(ca)),
        None => tls.with_native_roots(),
    }
}

#[async_trait::async_trait]
impl ChannelResolver for Channels {
    async fn get_worker_client_for_url(&self, url: &Url) -> Result<Box<dyn WorkerChannel>> {
        let mut endpoint = Endpoint::from_shared(url.to_string())
            .map_err(external)?
            .connect_timeout(SILENCE_MAX)
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(SILENCE_MAX)
            .keep_alive_while_idle(true);
        if let Some(tls) = &self.0 {
            endpoint = endpoint.tls_config(tls_config(&tls.current())).map_err(external)?;
        }
        Ok(create_worker_client(BoxCloneSyncChannel::new(endpoint.connect_lazy())))
    }
}

/// Sends a scan to another node as JSON.
#[derive(Clone, Debug)]
struct TaskCodec(Arc<Store>);

impl PhysicalExtensionCodec for TaskCodec {
    fn try_encode(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        bytes: &mut Vec<u8>,
        _: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        match plan.downcast_ref::<RecordsExec>().and_then(RecordsExec::task) {
            Some(task) => serde_json::to_writer(bytes, &task).map_err(external),
            None => internal_err!("{} runs on its coordinator only", plan.name()),
        }
    }

    fn try_decode(
        &self,
        bytes: &[u8],
        _: &[Arc<dyn ExecutionPlan>],
        _: &TaskContext,
        _: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let task: ScanTask = serde_json::from_slice(bytes).map_err(external)?;
        Ok(Arc::new(RecordsExec::of_task(task, &self.0)))
    }
}

fn external(error: impl std::error::Error + Send + Sync + 'static) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}
