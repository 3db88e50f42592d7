//! Runs a plan on the current thread until it is finished or cancelled.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use arrow::array::RecordBatch;
use datafusion::common::Result;
use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::execution::SessionState;
use datafusion::execution::memory_pool::MemoryPool as _;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::physical_plan::streaming::StreamingTableExec;
use datafusion::physical_plan::{ExecutionPlan, execute_stream};
use datafusion::prelude::SessionContext;
use datafusion_distributed::DistributedExec;
use futures::StreamExt;
use needle_storage::ReadError;
use tokio::runtime::Runtime;

use crate::copied_bytes::copied_rows_bytes;
use crate::distributed::{Nodes, QueryPeers};
use crate::error::{self, SqlError, refused};
use crate::limits::{CANCEL_POLL_MS, DISTRIBUTED_DEPTH_MAX, SQL_SCANS_MAX};
use crate::memory::{MemoryAccount, PlanMemory};
use crate::partial_states::with_cached_states;
use crate::reservations::{self, with_reservations};
use crate::rows::{Rows, plain, result_bytes};
use crate::session;
use crate::skipped::ON_OTHER_NODE;
use crate::table_provider::{QuerySource, RecordsExec};

/// What plans run on.
#[derive(Clone, Debug)]
pub struct Executor {
    pub(crate) memory: Arc<PlanMemory>,
    /// None unless other nodes can reach this one.
    pub(crate) peers: Option<Arc<QueryPeers>>,
    /// None outside of a server: all statements then run in this process.
    pub(crate) statement_program: Option<Arc<StatementProgram>>,
}

/// The program that calls [`crate::serve_statement`], and its argument for that.
#[derive(Debug)]
pub struct StatementProgram {
    /// The file.
    pub path: PathBuf,
    /// The only argument.
    pub argument: &'static str,
    /// The name and the value of a variable for its allocator.
    pub environment: (&'static str, &'static str),
}

impl Executor {
    /// This process alone, with this much memory for its plans.
    pub fn new(bytes_max: usize) -> Executor {
        Executor { memory: PlanMemory::new(bytes_max, None), peers: None, statement_program: None }
    }

    /// An executor with the same limit, whose plans take their memory from an account.
    pub fn charging(&self, account: Arc<dyn MemoryAccount>) -> Executor {
        Executor { memory: PlanMemory::new(self.bytes_max(), Some(account)), ..self.clone() }
    }

    /// Runs each statement whose memory cannot be counted in a process of this program.
    pub fn isolate_statements(&mut self, program: StatementProgram) {
        self.statement_program = Some(Arc::new(program));
    }

    /// The same memory without other nodes.
    pub(crate) fn alone(&self) -> Executor {
        Executor { peers: None, ..self.clone() }
    }

    /// Whether other nodes can take a part of a scan.
    pub fn has_peers(&self) -> bool {
        self.peers.is_some()
    }

    /// The memory that its plans may have together.
    pub fn bytes_max(&self) -> usize {
        self.memory.bytes_max()
    }

    /// The memory that running plans and their results hold.
    pub fn reserved_bytes(&self) -> usize {
        self.memory.reserved()
    }
}

/// Creates and runs a plan. It is computed on this thread, and tables are read on others.
pub(crate) fn run(
    source: &QuerySource,
    executor: &Executor,
    text: &str,
    plan: impl AsyncFnOnce() -> Result<(SessionContext, LogicalPlan), SqlError>,
) -> Result<Rows, SqlError> {
    let Executor { memory, peers, .. } = executor;
    let peers = peers.as_deref().and_then(|peers| Some((peers, peers.nodes(&source.snapshot)?)));
    let runtime = runtime(peers.is_some())?;
    let rows = runtime.block_on(async {
        let answer = async {
            let (context, plan) = plan().await?;
            let Some((peers, nodes)) = peers else {
                return rows(&context, plan, source, memory, text).await;
            };
            let failure = match distributed_rows(peers, nodes, &context, &plan, memory).await {
                Ok(Some(rows)) => {
                    peers.succeeded();
                    source.note(source.snapshot.coverage_of_parts());
                    return Ok(rows);
                }
                other => other.err().filter(|error| !error.to_string().contains(ON_OTHER_NODE)),
            };
            source.scans.lock().clear();
            // Every node can read every shard, and says what it cannot read.
            let rows = rows(&context, plan, source, memory, text).await?;
            failure.inspect(|error| peers.failed(error));
            Ok(rows)
        };
        tokio::select! {
            rows = answer => rows,
            () = cancelled(source) => Err(ReadError::Cancelled.into()),
        }
    });
    // Threads that are still reading stop as soon as they cannot send a batch.
    runtime.shutdown_background();
    rows
}

/// Receives a batch; returns false to end the plan.
pub(crate) type BatchVisitor<'a> = dyn FnMut(RecordBatch) -> Result<bool, SqlError> + 'a;

/// Runs a plan on this node, and passes its result to `take`, which may block and run other plans.
pub(crate) fn for_each_batch(
    source: &QuerySource,
    executor: &Executor,
    plan: LogicalPlan,
    take: &mut BatchVisitor<'_>,
) -> Result<(), SqlError> {
    let (runtime, state) = (runtime(false)?, session::context_of_steps(&executor.memory)?.state());
    let read = || {
        let mut stream = runtime.block_on(async {
            let plan = physical_plan(&state, &plan, source, "").await?;
            Ok::<_, SqlError>(execute_stream(plan, state.task_ctx())?)
        })?;
        loop {
            let batch = runtime.block_on(async {
                tokio::select! {
                    batch = stream.next() => Ok(batch.transpose()?),
                    () = cancelled(source) => Err(SqlError::from(ReadError::Cancelled)),
                }
            })?;
            if !batch.map_or(Ok(false), &mut *take)? {
                return Ok(());
            }
        }
    };
    let result = { read }();
    runtime.shutdown_background();
    result
}

pub(crate) fn runtime(has_network: bool) -> Result<Runtime, SqlError> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = if has_network { runtime.enable_all() } else { runtime.enable_time() }.build();
    runtime.map_err(|error| {
        SqlError::Storage(format!("cannot start a runtime for the query: {error}"))
    })
}

async fn rows(
    context: &SessionContext,
    plan: LogicalPlan,
    source: &QuerySource,
    memory: &Arc<PlanMemory>,
    text: &str,
) -> Result<Rows, SqlError> {
    let state = context.state();
    let plan = physical_plan(&state, &plan, source, text).await?;
    collect(plan, &state, memory).await.map_err(|error| error::of(&error, text))
}

async fn physical_plan(
    state: &SessionState,
    plan: &LogicalPlan,
    source: &QuerySource,
    text: &str,
) -> Result<Arc<dyn ExecutionPlan>, SqlError> {
    source.skips.lock().end_run();
    let failed = |error| error::of(&error, text);
    let plan = state.optimize(plan).map_err(failed)?;
    let plan = state.query_planner().create_physical_plan(&plan, state).await.map_err(failed)?;
    if scans(&plan) > SQL_SCANS_MAX {
        return Err(refused(format!(
            "the statement reads tables more than {SQL_SCANS_MAX} times: split it up"
        )));
    }
    with_cached_states(plan).and_then(with_reservations).map_err(failed)
}

/// Runs a plan on several nodes; none if it should run on this one.
async fn distributed_rows(
    peers: &QueryPeers,
    nodes: Nodes,
    context: &SessionContext,
    plan: &LogicalPlan,
    memory: &Arc<PlanMemory>,
) -> Result<Option<Rows>> {
    use LogicalPlan::{
        Aggregate, Distinct, Filter, Limit, Projection, Sort, SubqueryAlias, TableScan, Window,
    };
    let state = peers.state(context.state(), nodes)?;
    let plan = state.optimize(plan)?;
    // Only plans with one scan: a join on another node could not be cancelled.
    let stays_here = |step: &LogicalPlan| match step {
        Aggregate(it) if reservations::has_many_copies(&it.aggr_expr) => Ok(true),
        Aggregate(_) | Distinct(_) | Filter(_) | Limit(_) | Projection(_) | Sort(_)
        | SubqueryAlias(_) | TableScan(_) | Window(_) => {
            Ok(step.expressions().iter().any(|it| is_deeper(it, DISTRIBUTED_DEPTH_MAX)))
        }
        _ => Ok(true),
    };
    if plan.exists(stays_here)? {
        return Ok(None);
    }
    let plan = state.query_planner().create_physical_plan(&plan, &state).await?;
    if plan.is::<DistributedExec>() {
        collect(plan, &state, memory).await.map(Some)
    } else {
        Ok(None)
    }
}

fn is_deeper(expression: &Expr, levels: usize) -> bool {
    let Some(below) = levels.checked_sub(1) else { return true };
    let walked = expression.apply_children(|operand| {
        Ok(if is_deeper(operand, below) {
            TreeNodeRecursion::Stop
        } else {
            TreeNodeRecursion::Continue
        })
    });
    matches!(walked, Ok(TreeNodeRecursion::Stop))
}

async fn collect(
    plan: Arc<dyn ExecutionPlan>,
    state: &SessionState,
    memory: &Arc<PlanMemory>,
) -> Result<Rows> {
    let schema = plan.schema();
    let mut stream = execute_stream(plan, state.task_ctx())?;
    let reserved = memory.reservation("result");
    let mut batches = Vec::new();
    while let Some(batch) = stream.next().await {
        let viewed = batch?;
        let copied = copied_rows_bytes(&viewed, 0..viewed.num_rows());
        reserved.try_grow(copied)?;
        let batch = plain(&viewed);
        reserved.shrink(copied);
        reserved.try_grow(result_bytes(&batch))?;
        batches.push(batch);
    }
    Ok(Rows::reserved(schema, batches, reserved))
}

/// The number of table scans in a plan.
fn scans(plan: &Arc<dyn ExecutionPlan>) -> usize {
    let own = usize::from(plan.name() == RecordsExec::NAME || plan.is::<StreamingTableExec>());
    own + plan.children().into_iter().map(scans).sum::<usize>()
}

/// Returns when the query is cancelled.
async fn cancelled(source: &QuerySource) {
    let mut polls = tokio::time::interval(Duration::from_millis(CANCEL_POLL_MS));
    while !source.cancelled.load(Ordering::Relaxed) {
        polls.tick().await;
    }
}
