//! Lets an aggregation take the states of its whole segments from the cache of the store.
//!
//! DataFusion can aggregate in two stages: the first returns a *state* for each group, and the
//! second merges states. Here the first stage runs once for each segment that the cache lacks, and
//! once for all other records.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::tree_node::{Transformed, TreeNode as _, TreeNodeRecursion};
use datafusion::common::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::Volatility;
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::analyze::AnalyzeExec;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use datafusion::physical_plan::{EmptyRecordBatchStream, ExecutionPlan, execute_stream};
use datafusion_proto::bytes::physical_plan_to_bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use needle_storage::{Coverage, ScanBySegment, UnreadPart};
use parking_lot::Mutex;

use crate::operation_call;
use crate::reservations::with_reservations;
use crate::table_provider::{QuerySource, RecordsExec, scan_threads};

type Plan = Arc<dyn ExecutionPlan>;

/// The output of the first stage for one segment.
type States = Vec<RecordBatch>;

/// Replaces the first stage of each aggregation whose rows depend on single records only.
pub(crate) fn with_cached_states(plan: Plan) -> Result<Plan> {
    // `EXPLAIN ANALYZE` has to show the scan and what it costs.
    if plan.is::<AnalyzeExec>() {
        return Ok(plan);
    }
    let replace = |plan: Plan| {
        let cached = plan.downcast_ref().map(from_cached_states).transpose()?.flatten();
        Ok(cached.map_or(Transformed::no(plan), Transformed::yes))
    };
    Ok(plan.transform_up(replace)?.data)
}

/// The same aggregation with the states of the cache; none if it cannot have any.
fn from_cached_states(aggregate: &AggregateExec) -> Result<Option<Plan>> {
    let is_plain = matches!(aggregate.mode(), AggregateMode::Partial | AggregateMode::Single)
        && aggregate.limit_options().is_none()
        && is_repeatable(aggregate)?;
    let records = if is_plain { scan_below(aggregate.input())? } else { None };
    let Some((source, scan)) = records.and_then(RecordsExec::whole_scan) else { return Ok(None) };
    if !source.skips.lock().allows_reuse() {
        return Ok(None);
    }
    let stage = |mode, groups, input| -> Result<Plan> {
        let calls = aggregate.aggr_expr().to_vec();
        let filters = aggregate.filter_expr().to_vec();
        let schema = aggregate.input_schema();
        Ok(Arc::new(AggregateExec::try_new(mode, groups, calls, filters, input, schema)?))
    };
    let groups = aggregate.group_expr();

    // The question is the plan in the form for another node, without its scan.
    let input = with_scan(aggregate.input(), |scan| Arc::new(EmptyExec::new(scan.schema())))?;
    let Ok(question) = physical_plan_to_bytes(stage(AggregateMode::Single, groups.clone(), input)?)
    else {
        return Ok(None);
    };
    let parts = source.snapshot.scan_by_segment(scan, &&question[..], &|| source.is_cancelled());
    let Some(parts) = parts.map_err(|error| DataFusionError::External(error.into()))? else {
        return Ok(None);
    };
    if !parts.known.is_empty() {
        source.skips.lock().note_reuse();
    }
    source.note(source.snapshot.coverage_of_parts());

    let first = stage(AggregateMode::Partial, groups.clone(), aggregate.input().clone())?;
    let schema = first.schema();
    let first = FirstStage {
        plan: with_reservations(first)?,
        schema: schema.clone(),
        source: source.clone(),
        parts: Mutex::new(Some(parts)),
    };

    // The coordinator of a cluster asks a task for each partition that it has planned.
    let mut partitions: Vec<Arc<dyn PartitionStream>> = vec![Arc::new(first)];
    let planned = aggregate.properties().output_partitioning().partition_count();
    partitions.resize(planned, Arc::new(NoStates(schema.clone())));
    let states = StreamingTableExec::try_new(schema, partitions, None, [], false, None)?;
    match aggregate.mode() {
        AggregateMode::Partial => Ok(Some(Arc::new(states))),
        _ => stage(AggregateMode::Final, groups.as_final(), Arc::new(states)).map(Some),
    }
}

/// The scan below some operators that compute each row from one record.
fn scan_below(plan: &Plan) -> Result<Option<&RecordsExec>> {
    let is_by_row = plan.is::<ProjectionExec>()
        || plan.is::<FilterExec>()
        || plan.is::<CooperativeExec>()
        || plan.is::<CoalescePartitionsExec>();
    if is_by_row && plan.fetch().is_none() && is_repeatable(plan.as_ref())? {
        scan_below(plan.children()[0])
    } else {
        Ok(plan.downcast_ref())
    }
}

/// Whether the expressions of an operator have the same values for the same rows in any query.
fn is_repeatable(operator: &dyn ExecutionPlan) -> Result<bool> {
    let varies = |expression: &Arc<dyn PhysicalExpr>| {
        let Some(call) = expression.downcast_ref::<ScalarFunctionExpr>() else { return Ok(false) };
        let is_immutable = call.fun().signature().volatility == Volatility::Immutable;
        Ok(!is_immutable && !operation_call::is_pure(call))
    };
    let walked =
        operator.apply_expressions(&mut |expression| match expression.exists(varies)? {
            true => Ok(TreeNodeRecursion::Stop),
            false => Ok(TreeNodeRecursion::Continue),
        })?;
    Ok(walked != TreeNodeRecursion::Stop)
}

/// A plan with another operator in place of its scan.
fn with_scan(plan: &Plan, replace: impl Fn(&RecordsExec) -> Plan) -> Result<Plan> {
    let replaced = plan.clone().transform_up(|plan| {
        let scan = plan.downcast_ref().map(&replace);
        Ok(scan.map_or(Transformed::no(plan), Transformed::yes))
    });
    Ok(replaced?.data)
}

/// Returns the states of all records of a scan.
struct FirstStage {
    plan: Plan,
    schema: SchemaRef,
    source: QuerySource,
    /// None once it has run.
    parts: Mutex<Option<ScanBySegment<States>>>,
}

impl std::fmt::Debug for FirstStage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.plan.fmt(f)
    }
}

impl PartitionStream for FirstStage {
    fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    fn execute(&self, context: Arc<TaskContext>) -> SendableRecordBatchStream {
        let ScanBySegment { known, unread } = self.parts.lock().take().expect("a plan runs once");
        let known = known.into_iter().flat_map(|states| States::clone(&states)).map(Ok);

        let plan = self.plan.clone();
        let query = self.source.clone();
        let run = move |part| {
            let run = PartRun::start(&plan, part, &query, context.clone())?;
            Ok::<_, DataFusionError>(stream::try_unfold(run, PartRun::next).boxed())
        };
        let computed = stream::iter(unread).map(run).try_flatten_unordered(scan_threads());
        let states = stream::iter(known).chain(computed);
        Box::pin(RecordBatchStreamAdapter::new(self.schema.clone(), states))
    }
}

/// A further partition of the first stage.
#[derive(Debug)]
struct NoStates(SchemaRef);

impl PartitionStream for NoStates {
    fn schema(&self) -> &SchemaRef {
        &self.0
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        Box::pin(EmptyRecordBatchStream::new(self.0.clone()))
    }
}

/// The first stage while it runs on one part.
struct PartRun {
    states: SendableRecordBatchStream,
    part: UnreadPart,
    /// It reads the records of the part.
    own: QuerySource,
    query: QuerySource,
    /// The states so far; none if the cache would not keep them.
    kept: Option<States>,
    kept_bytes: usize,
}

impl PartRun {
    fn start(
        plan: &Plan,
        part: UnreadPart,
        query: &QuerySource,
        context: Arc<TaskContext>,
    ) -> Result<PartRun> {
        let own = QuerySource::new(part.records.clone(), query.cancelled.clone());
        let plan = with_scan(plan, |scan| Arc::new(scan.of_source(own.clone())))?;
        Ok(PartRun {
            states: execute_stream(plan, context)?,
            kept: part.is_whole_segment().then(States::new),
            kept_bytes: 0,
            part,
            own,
            query: query.clone(),
        })
    }

    async fn next(mut self) -> Result<Option<(RecordBatch, PartRun)>> {
        let Some(batch) = self.states.try_next().await? else {
            self.finish();
            return Ok(None);
        };
        if let Some(kept) = &mut self.kept {
            let copy = compacted(&batch)?;
            self.kept_bytes += copy.get_array_memory_size();
            kept.push(copy);
            if !self.part.has_room_for(self.kept_bytes) {
                self.part.give_up();
                self.kept = None;
            }
        }
        Ok(Some((batch, self)))
    }

    fn finish(self) {
        let failures = self.own.coverage().failures;
        // States have no counts of skipped values, and the parts of a query share their counters.
        let is_whole = failures.is_empty() && !self.query.skips.lock().has_skipped();
        self.query.note(Coverage { failures, ..Coverage::default() });
        match self.kept.filter(|_| is_whole) {
            Some(states) => self.part.keep(states, self.kept_bytes),
            None => self.part.give_up(),
        }
    }
}

/// A copy of a batch that holds no memory beyond its rows.
fn compacted(batch: &RecordBatch) -> Result<RecordBatch> {
    let rows = arrow::array::UInt32Array::from_iter_values(0..batch.num_rows() as u32);
    let copy = |column: &ArrayRef| -> Result<ArrayRef> {
        Ok(match column.data_type() {
            DataType::BinaryView => Arc::new(column.as_binary_view().gc()),
            DataType::Utf8View => Arc::new(column.as_string_view().gc()),
            _ => arrow::compute::take(column, &rows, None)?,
        })
    };
    let columns = batch.columns().iter().map(copy).collect::<Result<_>>()?;
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(batch.schema(), columns, &options)?)
}
