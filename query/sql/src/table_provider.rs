//! Provides records as tables to DataFusion. The storage crate reads them in batches on threads
//! that may block.

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use arrow::array::{RecordBatch, RecordBatchOptions};
use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_expr::{EquivalenceProperties, PhysicalExpr};
use datafusion::physical_plan::execution_plan::{
    Boundedness, EmissionType, ReplaceChildrenOptions,
};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::{
    RecordBatchReceiverStreamBuilder, RecordBatchStreamAdapter,
};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties,
};
use datafusion::prelude::SessionContext;
use datafusion_distributed::DistributedConfig;
use needle_storage::model::Signal;
use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;
use needle_storage::{
    Coverage, FieldCounts, ScanPartition, Snapshot, SnapshotPart, Store, TableScan,
};
use parking_lot::Mutex;

use crate::columns::{ColumnKind, NamedColumn};
use crate::error::SqlError;
use crate::limits::{SCAN_BATCHES_WAITING, SCAN_THREADS_MAX};
use crate::mixed_types;
use crate::named_journeys::JourneyTables;
use crate::pushdown::{self, RowCondition, TimeRange};
use crate::rows::VALUES_KEY;
use crate::server_link::{ServerLink, TableRead};
use crate::skipped::{Skipped, Skips};

/// What all tables of a query read from.
#[derive(Clone)]
pub struct QuerySource {
    /// The records that the query sees.
    pub snapshot: Arc<Snapshot>,
    /// Whether the query is cancelled.
    pub cancelled: Arc<AtomicBool>,
    /// Without them, statements have neither `journey_id` nor `nodes`.
    pub journeys: Option<Arc<dyn JourneyTables>>,
    /// In the process of a statement: the server that is read in place of `snapshot`.
    pub(crate) server: Option<Arc<ServerLink>>,
    /// The coverage of each scan.
    covered: Arc<Mutex<Vec<Coverage>>>,
    pub(crate) skips: Arc<Mutex<Skips>>,
    /// The scans that its tables have planned.
    pub(crate) scans: Arc<Mutex<Vec<TableScan>>>,
}

impl QuerySource {
    /// A source that nothing has read yet.
    pub fn new(snapshot: Arc<Snapshot>, cancelled: Arc<AtomicBool>) -> QuerySource {
        QuerySource {
            snapshot,
            cancelled,
            journeys: None,
            server: None,
            covered: Arc::default(),
            skips: Arc::default(),
            scans: Arc::default(),
        }
    }

    /// Whether the client has left, or the time limit has passed.
    pub fn is_cancelled(&self) -> bool {
        self.cancelled.load(Ordering::Relaxed)
    }

    /// The coverage of the whole query. A shard counts once, even if several scans read it.
    pub fn coverage(&self) -> Coverage {
        let mut all = Coverage::default();
        for scan in self.covered.lock().iter() {
            all.shards_searched = all.shards_searched.max(scan.shards_searched);
            all.failures.extend(
                scan.failures
                    .iter()
                    .filter(|failure| !all.failures.contains(failure))
                    .cloned()
                    .collect::<Vec<_>>(),
            );
        }
        all
    }

    /// The fields of the records of a time range, and of others in the same shards.
    pub(crate) fn fields_around(&self, range: TimeRange) -> Result<FieldCounts, SqlError> {
        if let Some(server) = &self.server {
            return server.fields_around(range);
        }
        let around = self.snapshot.around(range.0, range.1);
        let (known, coverage) = around.known_fields(&|| self.is_cancelled())?;
        self.note(Coverage { shards_searched: self.snapshot.shard_count(), ..coverage });
        Ok(known)
    }

    /// The values that the steps have skipped.
    pub fn skipped(&self) -> Skipped {
        self.skips.lock().end_run().clone()
    }

    /// Adds the coverage of other reads.
    pub(crate) fn note(&self, coverage: Coverage) {
        self.covered.lock().push(coverage);
    }

    /// Registers a scan, and returns its number.
    fn register_scan(&self) -> usize {
        let mut covered = self.covered.lock();
        covered.push(Coverage::default());
        covered.len() - 1
    }

    fn scan_read(&self, scan: usize, partition: Coverage) {
        let covered = &mut self.covered.lock()[scan];
        covered.shards_searched += partition.shards_searched;
        covered.failures.extend(partition.failures);
    }
}

impl fmt::Debug for QuerySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("QuerySource")
    }
}

/// Matching records as a table with some columns.
#[derive(Debug)]
pub(crate) struct RecordsTable {
    source: QuerySource,
    scan: TableScan,
    columns: Vec<NamedColumn>,
    schema: SchemaRef,
}

impl RecordsTable {
    /// The table of the matching records between two times.
    pub(crate) fn new(
        source: QuerySource,
        predicate: Predicate,
        start: Option<UnixNanos>,
        end: Option<UnixNanos>,
        columns: Vec<NamedColumn>,
    ) -> RecordsTable {
        let schema = schema(&columns);
        RecordsTable {
            source,
            scan: TableScan { predicate, start, end, columns: Vec::new() },
            columns,
            schema,
        }
    }

    /// The scan of some columns, with the conditions that storage can test.
    pub(crate) fn table_scan(
        &self,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
    ) -> TableScan {
        let selected: Vec<&NamedColumn> = match projection {
            Some(places) => places.iter().map(|place| &self.columns[*place]).collect(),
            None => self.columns.iter().collect(),
        };
        let mut scan = self.scan.clone();
        scan.columns = selected.iter().map(|column| column.column.clone()).collect();
        let mut conditions = Vec::new();
        for pushed in
            filters.iter().filter_map(|filter| pushdown::push_filter(filter, &self.columns))
        {
            match pushed.condition {
                RowCondition::From(time) => {
                    scan.start = Some(scan.start.map_or(time, |start| start.max(time)));
                }
                RowCondition::Before(time) => {
                    scan.end = Some(scan.end.map_or(time, |end| end.min(time)));
                }
                RowCondition::Predicate(predicate) => conditions.push(predicate),
            }
        }
        if !conditions.is_empty() {
            scan.predicate =
                Predicate::And(std::iter::once(scan.predicate).chain(conditions).collect());
        }
        scan
    }
}

/// Registers the tables `logs` and `spans`.
pub(crate) fn register_tables(
    context: &SessionContext,
    source: &QuerySource,
    columns_of: &dyn Fn(Signal) -> Vec<NamedColumn>,
) -> Result<()> {
    for signal in Signal::ALL {
        let (predicate, columns) = (Predicate::Signal(signal), columns_of(signal));
        let table = RecordsTable::new(source.clone(), predicate, None, None, columns);
        context.register_table(signal.as_str(), Arc::new(table))?;
    }
    Ok(())
}

fn schema(columns: &[NamedColumn]) -> SchemaRef {
    let fields = columns.iter().map(|column| {
        let field = Field::new(&column.name, column.column.data_type(), true);
        let values = match column.values {
            ColumnKind::Json => "json",
            ColumnKind::Duration => "duration",
            ColumnKind::Attribute { doubles, is_mixed: true } => {
                return field.with_metadata(mixed_types::mark(&column.name, doubles));
            }
            ColumnKind::Plain | ColumnKind::Attribute { .. } => return field,
        };
        field.with_metadata([(VALUES_KEY.to_owned(), values.to_owned())].into())
    });
    Arc::new(Schema::new(fields.collect::<Vec<_>>()))
}

#[async_trait::async_trait]
impl TableProvider for RecordsTable {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let scan = self.table_scan(projection, filters);
        self.source.scans.lock().push(scan.clone());
        let schema = match projection {
            Some(places) => Arc::new(self.schema.project(places)?),
            None => self.schema.clone(),
        };
        // A plan is split between nodes where it joins partitions, so it needs two.
        let is_distributed = DistributedConfig::from_session_config(session.config()).is_ok();
        let shares = shares_of(&self.source).max(1 + usize::from(is_distributed));
        Ok(Arc::new(RecordsExec::new(self.source.clone(), scan, schema, limit, shares)))
    }

    fn supports_filters_pushdown(
        &self,
        filters: &[&Expr],
    ) -> Result<Vec<TableProviderFilterPushDown>> {
        let pushed = |filter: &&Expr| match pushdown::push_filter(filter, &self.columns) {
            Some(pushed) if pushed.exact => TableProviderFilterPushDown::Exact,
            Some(_) => TableProviderFilterPushDown::Inexact,
            None => TableProviderFilterPushDown::Unsupported,
        };
        Ok(filters.iter().map(pushed).collect())
    }
}

/// The number of threads on which a statement reads.
pub(crate) fn scan_threads() -> usize {
    static THREADS: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
    SCAN_THREADS_MAX.min(*THREADS)
}

fn shares_of(source: &QuerySource) -> usize {
    scan_threads().min(source.snapshot.parts())
}

/// The scan of a table.
#[derive(Debug)]
pub(crate) struct RecordsExec {
    source: QuerySource,
    scan: Arc<TableScan>,
    schema: SchemaRef,
    /// The maximum number of rows.
    limit: Option<usize>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
    /// The number under which the coverage is recorded.
    number: usize,
    scope: ScanScope,
}

/// Which records of the query's snapshot a scan reads.
#[derive(Clone, Debug)]
enum ScanScope {
    Whole,
    /// The part of this node.
    OwnPart,
    /// The part of another node, which the scan is sent to.
    RemotePart(SnapshotPart),
}

/// The part of a scan that another node runs.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct ScanTask {
    part: SnapshotPart,
    scan: TableScan,
    /// The name and the metadata of each column.
    fields: Vec<(String, HashMap<String, String>)>,
    limit: Option<usize>,
    shares: usize,
}

impl RecordsExec {
    /// The name in EXPLAIN.
    pub(crate) const NAME: &'static str = "RecordsScan";

    fn new(
        source: QuerySource,
        scan: TableScan,
        schema: SchemaRef,
        limit: Option<usize>,
        shares: usize,
    ) -> RecordsExec {
        let properties = PlanProperties::new(
            EquivalenceProperties::new(schema.clone()),
            Partitioning::UnknownPartitioning(shares),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        let number = source.register_scan();
        RecordsExec {
            source,
            scan: Arc::new(scan),
            schema,
            limit,
            properties: Arc::new(properties),
            metrics: ExecutionPlanMetricsSet::new(),
            number,
            scope: ScanScope::Whole,
        }
    }

    /// What it reads, if that is all matching records of a snapshot of this process.
    pub(crate) fn whole_scan(&self) -> Option<(&QuerySource, &TableScan)> {
        let is_here =
            !matches!(self.scope, ScanScope::RemotePart(_)) && self.source.server.is_none();
        (is_here && self.limit.is_none()).then_some((&self.source, &self.scan))
    }

    /// The same scan of other records.
    pub(crate) fn of_source(&self, source: QuerySource) -> RecordsExec {
        let shares = shares_of(&source);
        let scan = self.scan.as_ref().clone();
        let scope = self.scope.clone();
        RecordsExec { scope, ..RecordsExec::new(source, scan, self.schema.clone(), None, shares) }
    }

    /// The number of records in the shards that it may read.
    pub(crate) fn scanned_rows(&self) -> u64 {
        self.source.snapshot.scanned_rows(&self.scan)
    }

    /// One scan for each node. The first is for this node, and also reads the records in memory.
    pub(crate) fn split(&self, nodes: &[&str]) -> Vec<Arc<dyn ExecutionPlan>> {
        let QuerySource { snapshot, cancelled, skips, .. } = &self.source;
        let scans =
            snapshot.split(&self.scan, nodes).into_iter().enumerate().map(|(node, part)| {
                let records = Arc::new(snapshot.with_part(part.clone(), node == 0));
                let source = QuerySource {
                    skips: skips.clone(),
                    ..QuerySource::new(records, cancelled.clone())
                };
                let scope =
                    if node == 0 { ScanScope::OwnPart } else { ScanScope::RemotePart(part) };
                let (scan, schema) = (self.scan.as_ref().clone(), self.schema.clone());
                Arc::new(RecordsExec {
                    scope,
                    ..RecordsExec::new(source, scan, schema, self.limit, self.shares())
                }) as _
            });
        scans.collect()
    }

    /// What is sent to another node; none if the scan runs here.
    pub(crate) fn task(&self) -> Option<ScanTask> {
        let ScanScope::RemotePart(part) = &self.scope else { return None };
        let fields = self.schema.fields().iter();
        Some(ScanTask {
            part: part.clone(),
            scan: self.scan.as_ref().clone(),
            fields: fields.map(|field| (field.name().clone(), field.metadata().clone())).collect(),
            limit: self.limit,
            shares: self.shares(),
        })
    }

    /// The scan that another node has sent.
    pub(crate) fn of_task(task: ScanTask, store: &Store) -> RecordsExec {
        let ScanTask { part, scan, fields, limit, shares } = task;
        let fields = fields.into_iter().zip(&scan.columns).map(|((name, metadata), column)| {
            Field::new(name, column.data_type(), true).with_metadata(metadata)
        });
        let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
        let source = QuerySource::new(Arc::new(store.snapshot_of_part(part)), Arc::default());
        RecordsExec {
            scope: ScanScope::OwnPart,
            ..RecordsExec::new(source, scan, schema, limit, shares)
        }
    }

    fn shares(&self) -> usize {
        self.properties.output_partitioning().partition_count()
    }
}

impl DisplayAs for RecordsExec {
    fn fmt_as(&self, form: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self
            .schema
            .fields()
            .iter()
            .map(|field| field.name().as_str())
            .collect::<Vec<_>>()
            .join(", ");
        if matches!(form, DisplayFormatType::TreeRender) {
            return writeln!(f, "columns={names}");
        }
        write!(f, "RecordsScan: columns=[{names}], predicate={:?}", self.scan.predicate)?;
        self.scan.start.map_or(Ok(()), |start| write!(f, ", from={}", start.0))?;
        self.scan.end.map_or(Ok(()), |end| write!(f, ", before={}", end.0))?;
        self.limit.map_or(Ok(()), |limit| write!(f, ", limit={limit}"))
    }
}

impl ExecutionPlan for RecordsExec {
    fn name(&self) -> &'static str {
        RecordsExec::NAME
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn replace_children(
        self: Arc<Self>,
        _: Vec<Arc<dyn ExecutionPlan>>,
        _: ReplaceChildrenOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn with_new_children(
        self: Arc<Self>,
        _: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn execute(&self, partition: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let mut reading = PartitionReader {
            source: self.source.clone(),
            scan: self.scan.clone(),
            schema: self.schema.clone(),
            partition: ScanPartition { number: partition, of: self.shares() },
            left: self.limit,
            metrics: BaselineMetrics::new(&self.metrics, partition),
            number: self.number,
            is_part: !matches!(self.scope, ScanScope::Whole),
        };
        if let Some(server) = &self.source.server {
            let read = TableRead::Records(self.scan.as_ref().clone());
            let mut batches = server.read(read, self.schema.clone());
            let batches = std::iter::from_fn(move || {
                let batch = (reading.left != Some(0)).then(|| batches.next())??;
                Some(batch.map(|batch| reading.named(batch)))
            });
            let batches = futures::stream::iter(batches);
            return Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema.clone(), batches)));
        }
        let mut stream =
            RecordBatchReceiverStreamBuilder::new(self.schema.clone(), SCAN_BATCHES_WAITING);
        let sender = stream.tx();
        stream.spawn_blocking(move || reading.run(&sender));
        Ok(stream.build())
    }
}

/// Reads one partition of a scan.
struct PartitionReader {
    source: QuerySource,
    scan: Arc<TableScan>,
    schema: SchemaRef,
    partition: ScanPartition,
    left: Option<usize>,
    metrics: BaselineMetrics,
    number: usize,
    /// Whether it reads one node's part. The coverage of a part is not reported, so it must be
    /// whole.
    is_part: bool,
}

impl PartitionReader {
    /// Reads until the receiver is gone, the limit is reached, or the query is cancelled.
    fn run(mut self, sender: &tokio::sync::mpsc::Sender<Result<RecordBatch>>) -> Result<()> {
        let (source, scan, partition, number) =
            (self.source.clone(), self.scan.clone(), self.partition, self.number);
        let is_part = self.is_part;
        let cancelled = || source.is_cancelled() || (is_part && sender.is_closed());
        let read = source.snapshot.table(&scan, partition, &cancelled, &mut |batch| {
            let batch = self.named(batch);
            sender.blocking_send(Ok(batch)).is_ok() && self.left != Some(0)
        });
        let coverage = read.map_err(|error| DataFusionError::External(Box::new(error)))?;
        if is_part && let Some(failure) = coverage.failures.first() {
            return Err(DataFusionError::Execution(failure.clone()));
        }
        source.scan_read(number, coverage);
        Ok(())
    }

    /// Names the columns of a batch as in the table, and cuts it at the limit.
    fn named(&mut self, batch: RecordBatch) -> RecordBatch {
        let rows = self.left.map_or(batch.num_rows(), |left| left.min(batch.num_rows()));
        self.left = self.left.map(|left| left - rows);
        self.metrics.record_output(rows);
        let batch = batch.slice(0, rows);
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        RecordBatch::try_new_with_options(self.schema.clone(), batch.columns().to_vec(), &options)
            .expect("storage returns the requested columns")
    }
}
