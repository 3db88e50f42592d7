//! Holds what all plans of one query share, and runs them.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::datasource::{MemTable, provider_as_source};
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use needle_storage::FieldCounts;
use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::{Predicate, RecordSet};

use super::plan::Plan;
use crate::error::SqlError;
use crate::execute::{BatchVisitor, for_each_batch, run};
use crate::rows::Rows;
use crate::session;
use crate::steps::compute::Values;
use crate::steps::journeys::Seeds;
use crate::steps::pipeline::{Inputs, Pipeline, TotalsRow};
use crate::steps::{Expression, Part, Step};

pub(super) type Planned<T> = Result<T, SqlError>;

/// Compiles and runs the plans of one query.
pub(in crate::steps) struct Planner<'a> {
    pub(super) pipeline: &'a Pipeline<'a>,
    pub(super) inputs: Inputs<'a>,
    /// The memory of the record sets and tables that plans refer to.
    pub(super) memory: MemoryReservation,
    pub(super) doubts: RefCell<Doubts>,
    known_fields: OnceCell<FieldCounts>,
    /// The rows of the first step, if the caller has computed them.
    pub(in crate::steps) totals: Option<Vec<TotalsRow>>,
}

/// What is less certain than the rest of a result.
#[derive(Default)]
pub(super) struct Doubts {
    /// A related record was found only through an inferred parent.
    pub(super) inferred: usize,
    /// No related record was found, in a journey that is still arriving or lacks parents.
    pub(super) open: usize,
    /// The notes on values that do not count.
    pub(super) notes: BTreeSet<String>,
}

impl Doubts {
    pub(super) fn add(&mut self, other: &Doubts) {
        self.inferred += other.inferred;
        self.open += other.open;
        self.notes.extend(other.notes.clone());
    }
}

impl<'a> Planner<'a> {
    pub(in crate::steps) fn new(pipeline: &'a Pipeline<'a>, inputs: Inputs<'a>) -> Planner<'a> {
        let memory = inputs.executor.memory.reservation("steps");
        Planner {
            pipeline,
            inputs,
            memory,
            doubts: RefCell::default(),
            known_fields: OnceCell::new(),
            totals: None,
        }
    }

    /// The fields of the records that the steps may read, with their types.
    pub(super) fn known_fields(&self) -> Planned<&FieldCounts> {
        if let Some(known) = self.known_fields.get() {
            return Ok(known);
        }
        let reach_ns = reach_ns(self.pipeline.steps);
        let start = self.pipeline.start.zip(reach_ns);
        let start = start.map(|(start, reach_ns)| UnixNanos(start.0.saturating_sub(reach_ns)));
        let end = self.pipeline.end.filter(|_| reach_ns.is_some());
        let known = self.inputs.source.fields_around((start, end))?;
        Ok(self.known_fields.get_or_init(|| known))
    }

    /// Computes something until it has read all fields that have only durations or times in texts.
    pub(super) fn with_units<T>(&self, compute: impl Fn() -> Planned<T>) -> Planned<T> {
        loop {
            let result = compute()?;
            if !self.inputs.source.skips.lock().begins_again() {
                return Ok(result);
            }
            self.doubts.take();
        }
    }

    /// The result of a plan. Other nodes take a part of it, unless it `is_local`.
    pub(super) fn collect(&self, plan: LogicalPlanBuilder, is_local: bool) -> Planned<Rows> {
        let Inputs { source, executor, .. } = self.inputs;
        let executor = if is_local { executor.alone() } else { executor.clone() };
        run(source, &executor, "", async || {
            Ok((session::context_of_steps(&executor.memory)?, plan.build()?))
        })
    }

    /// Passes some columns of the rows of a plan to `take`, in any order.
    pub(super) fn scan(
        &self,
        plan: &Plan,
        columns: Vec<Expr>,
        take: &mut BatchVisitor<'_>,
    ) -> Planned<()> {
        self.stream(plan.build(self.inputs.source)?.project(numbered(columns))?, take)
    }

    pub(super) fn stream(
        &self,
        plan: LogicalPlanBuilder,
        take: &mut BatchVisitor<'_>,
    ) -> Planned<()> {
        for_each_batch(self.inputs.source, self.inputs.executor, plan.build()?, take)
    }

    /// The plan that reads some batches, whose memory is held until the query ends.
    pub(super) fn in_memory(
        &self,
        schema: SchemaRef,
        batches: Vec<RecordBatch>,
    ) -> Planned<LogicalPlan> {
        let columns = batches.iter().flat_map(RecordBatch::columns);
        let bytes = columns.map(|column| column.to_data().get_slice_memory_size().unwrap_or(0));
        self.memory.try_grow(bytes.sum())?;
        let table = provider_as_source(Arc::new(MemTable::try_new(schema, vec![batches])?));
        Ok(LogicalPlanBuilder::scan("rows", table, None)?.build()?)
    }

    /// Runs a plan, and returns one that reads its result.
    pub(super) fn computed(
        &self,
        plan: LogicalPlanBuilder,
        is_local: bool,
    ) -> Planned<LogicalPlan> {
        let rows = self.collect(plan, is_local)?;
        self.in_memory(rows.schema(), rows.batches().to_vec())
    }

    /// The records that are among the present rows of a plan.
    pub(super) fn seeds(&self, plan: &mut Plan) -> Planned<Seeds> {
        if let Some(seeds) = plan.whole_scan() {
            return Ok(seeds.clone());
        }
        let (columns, mut records) = (vec![plan.record_id(), plan.record_time()], Vec::new());
        self.scan(plan, columns, &mut |batch| {
            self.memory.try_grow(batch.num_rows() * RecordSet::RECORD_BYTES)?;
            records.extend((0..batch.num_rows()).map(|row| position(&batch, row)));
            Ok(true)
        })?;
        let predicate = Predicate::Among(Arc::new(records.into_iter().collect()));
        Ok(Seeds { predicate, start: None, end: None })
    }
}

/// Gives expressions names that no other column has.
pub(super) fn numbered(columns: Vec<Expr>) -> Vec<Expr> {
    columns
        .into_iter()
        .enumerate()
        .map(|(place, column)| column.alias(format!("result {place}")))
        .collect()
}

/// The record id and the time in the first two columns of a row.
pub(super) fn position(batch: &RecordBatch, row: usize) -> (RecordId, UnixNanos) {
    let number = |column| Values::of(batch.column(column)).integer(row).unwrap_or(0).unsigned_abs();
    (RecordId(number(0)), UnixNanos(number(1)))
}

/// How long before their time range some steps read records. None if they read whole journeys,
/// which have no bounds.
fn reach_ns(steps: &[Step]) -> Option<u64> {
    let mut sum = 0_u64;
    for step in steps {
        let mut is_related = false;
        step.visit(&mut |part| {
            is_related |= matches!(part, Part::Value(Expression::Related(_)));
            true
        });
        let own = match step {
            Step::Journeys(_) => return None,
            _ if is_related => return None,
            Step::Append(appended) => reach_ns(&appended.steps)?,
            Step::Aggregate(aggregation) => {
                let ago_ns = aggregation.calls.iter().map(|(_, call)| call.ago_ns).max();
                let over_ns = aggregation.buckets.as_ref().and_then(|buckets| buckets.over_ns);
                u64::try_from(ago_ns.unwrap_or(0).saturating_add(over_ns.unwrap_or(0))).ok()?
            }
            _ => 0,
        };
        sum = sum.saturating_add(own);
    }
    Some(sum)
}
