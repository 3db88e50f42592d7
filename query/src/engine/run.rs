//! Runs a query on a blocking thread, within the budget of all queries.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{ReadError, StoreSettings};

use super::budget::Grant;
use super::context::QueryContext;
use super::deadline::AskedRange;
use super::memory::{Held, PAGE_COPIES, QueryMemory, RunEnd};
use super::report::Answer;
use super::{QueryEngine, QuerySettings};
use crate::error::QueryError;
use crate::limits::BULK_JOURNEY_SHARE;
use crate::stitch::JourneyLimit;

/// The memory limit that is assumed where the system names none.
const UNKNOWN_LIMIT_BYTES: u64 = 8 << 30;

/// The memory of all queries together: a quarter of the memory limit, or else the largest plan
/// beside the largest page.
pub(super) fn budget_bytes(settings: &QuerySettings, storage: &StoreSettings) -> usize {
    let quarter = storage.memory_limit_bytes.unwrap_or(UNKNOWN_LIMIT_BYTES) / 4;
    let plan = (settings.sql_memory_bytes_max / 2).saturating_mul(3);
    let page = storage.page_bytes_max.saturating_mul(PAGE_COPIES + 1);
    usize::try_from(quarter).unwrap_or(usize::MAX / 4).max(plan).max(page)
}

/// Holds the memory that a query of some kind needs for its work, beside its plans and pages. The
/// figures are the peaks of `make bench IN=causes` and `make bench IN=pages` less the idle server.
fn hold_work(memory: &QueryMemory, kind: &str, records: u64) -> bool {
    let bytes = |of_record, max| (records as usize).saturating_mul(of_record).min(max);
    match kind {
        "why" => memory.hold_long_work(bytes(1_024, 128 << 20)),
        "graph" | "time_spent" => memory.hold_about(Held::Work, bytes(128, 96 << 20)),
        "services" | "compare" | "patterns" | "histogram" | "latency" | "errors" | "journeys"
        | "field_values" | "facets" | "suggestions" | "usage" => {
            memory.hold_about(Held::Work, bytes(16, 48 << 20))
        }
        _ => true,
    }
}

impl QueryEngine {
    /// Runs a query that selects records, and adds the report of the selection to its answer.
    pub(super) async fn answer<T: Answer>(
        &self,
        kind: &'static str,
        tenant: &Tenant,
        query: impl Fn(&QueryContext) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.run(kind, tenant, move |context| {
            let answer = context.complete(query(&context))?;
            context
                .memory
                .iter()
                .for_each(|it| _ = it.hold_about(Held::Answer, answer.response_bytes()));
            Ok(answer)
        })
        .await
    }

    /// Waits for the memory of a response that is made of several answers, and keeps it until that
    /// is sent. `bytes` is an estimate.
    pub async fn hold_response(&self, tenant: &Tenant, bytes: usize) {
        let kept = self.answer_memory.upgrade();
        let Some(kept) = kept.filter(|_| bytes > self.budget.place_bytes()) else { return };
        let admission = self.budget.admit(self.budget.ticket(), tenant, bytes);
        let mut grant = kept.released_during(admission).await;
        grant.leave_place(bytes);
        kept.keep(grant);
    }

    /// Runs a query of several scans, which may get a later start at the deadline.
    pub(super) async fn answer_in_time<T: Answer>(
        &self,
        kind: &'static str,
        tenant: &Tenant,
        range: AskedRange,
        query: impl Fn(&QueryContext, Option<UnixNanos>) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.answer(kind, tenant, move |context| context.newest_in_time(range, &query)).await
    }

    /// Runs a query as soon as it has a place, and again if it has lacked memory. The query is
    /// cancelled when the returned future is dropped, and its place is free when its thread stops.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        kind: &'static str,
        tenant: &Tenant,
        query: impl Fn(QueryContext) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        let query = move |context| query(context).map(|answer| Box::new(answer) as AnyAnswer);
        let answer = self.run_boxed(kind, tenant, Box::new(query)).await?;
        Ok(*answer.downcast().expect("the query returns this type"))
    }

    /// Boxes the future too, so that other crates do not compile it again.
    fn run_boxed<'a>(
        &'a self,
        kind: &'static str,
        tenant: &'a Tenant,
        query: AnyQuery,
    ) -> BoxFuture<'a, Result<AnyAnswer, QueryError>> {
        self.run_within_budget(kind, tenant, query).boxed()
    }

    async fn run_within_budget(
        &self,
        kind: &'static str,
        tenant: &Tenant,
        query: AnyQuery,
    ) -> Result<AnyAnswer, QueryError> {
        let cancel_on_drop = CancelOnDrop::default();
        let counted = self.metrics.arrive(kind);
        let mut run = Box::new(Run {
            engine: self.clone(),
            kind,
            tenant: tenant.clone(),
            cancelled: cancel_on_drop.0.clone(),
            query,
        });
        let ticket = self.budget.ticket();
        let mut bytes = 0;
        let answer = loop {
            let admission = self.budget.admit(ticket, tenant, bytes);
            let grant = match self.answer_memory.upgrade().filter(|_| bytes > 0) {
                Some(earlier) => earlier.released_during(admission).await,
                None => admission.await,
            };
            let ended = tokio::task::spawn_blocking(move || (run.once(grant), run)).await;
            let ((answer, end), same) = match ended {
                Ok(ended) => ended,
                Err(error) => break Err(internal_error(kind, &error)),
            };
            let answer_memory = self.answer_memory.upgrade();
            match end {
                RunEnd::Done(grant) => {
                    answer_memory.zip(grant).into_iter().for_each(|(kept, grant)| kept.keep(grant));
                    break answer;
                }
                RunEnd::TooLarge => break Err(too_large()),
                RunEnd::Lacks(lacked) => bytes = lacked,
            }
            run = same;
        };
        counted.finish(outcome(&answer));
        answer
    }
}

/// A query of any type. A generic one would compile a task of tokio for each kind of query.
type AnyQuery = Box<dyn Fn(QueryContext) -> Result<AnyAnswer, QueryError> + Send>;
type AnyAnswer = Box<dyn Any + Send>;

/// A query that can begin several times.
struct Run {
    engine: QueryEngine,
    kind: &'static str,
    tenant: Tenant,
    cancelled: Arc<AtomicBool>,
    query: AnyQuery,
}

impl Run {
    fn once(&self, grant: Grant) -> (Result<AnyAnswer, QueryError>, RunEnd) {
        let Run { engine, kind, tenant, cancelled, .. } = self;
        let _running = engine.metrics.begin();
        let memory = QueryMemory::new(&engine.budget, grant);
        // A cached snapshot outlives its query.
        let of_pages = Arc::downgrade(&memory);
        let reserve = move |page| of_pages.upgrade().is_none_or(|it| it.hold_page(page));
        let snapshot = engine.records_of(tenant).latest().with_page_memory(Arc::new(reserve));
        let answer = match hold_work(&memory, kind, snapshot.shard_rows()) {
            true => {
                let executor = engine.executor.charging(memory.clone());
                let neighbors = engine.neighbor_cache.clone();
                let mut context = QueryContext::new(
                    Arc::new(snapshot),
                    cancelled.clone(),
                    tenant.clone(),
                    neighbors,
                    executor,
                );
                context.deadline = engine.deadline;
                context.stated_calls = engine.stated_calls.of(tenant);
                context.memory = Some(memory.clone());
                let bytes_max = engine.response_bytes_max() / BULK_JOURNEY_SHARE;
                context.journey_limit = JourneyLimit::default().at_most(bytes_max);
                (self.query)(context)
            }
            false => Err(ReadError::Cancelled.into()),
        };
        let end = memory.end(matches!(answer, Err(QueryError::TooLarge(_))));
        match end {
            RunEnd::Done(_) => (answer, end),
            // What it has found must not stay in memory while it waits.
            _ => (Err(too_large()), end),
        }
    }
}

fn too_large() -> QueryError {
    QueryError::TooLarge(
        "the query needs more memory than one query may have (--memory-limit): ask for fewer \
         records, or raise the limit"
            .to_owned(),
    )
}

pub(super) fn internal_error(kind: &str, error: &tokio::task::JoinError) -> QueryError {
    tracing::error!(kind, %error, "a query failed");
    QueryError::Storage("internal error: see the server log for the cause".to_owned())
}

/// The label of a finished query in the metrics.
pub(super) fn outcome<T>(answer: &Result<T, QueryError>) -> &'static str {
    match answer {
        Ok(_) | Err(QueryError::IdNotSearched { .. }) => "answered",
        Err(QueryError::Storage(_)) => "failed",
        Err(_) => "refused",
    }
}

/// Cancels the query when the future of its client is dropped.
#[derive(Default)]
struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::budget::{Budget, BudgetGauges};

    /// Waits until a query on a large store holds the memory for its work.
    async fn begin(budget: &Arc<Budget>, kind: &str) -> Arc<QueryMemory> {
        let ticket = budget.ticket();
        let mut bytes = 0;
        loop {
            let grant = budget.admit(ticket, &Tenant::default(), bytes).await;
            let memory = QueryMemory::new(budget, grant);
            if hold_work(&memory, kind, 100_000_000) {
                return memory;
            }
            let RunEnd::Lacks(lacked) = memory.end(false) else { panic!("{kind} is refused") };
            bytes = lacked;
        }
    }

    /// The budgets for memory limits of 256 MiB to 1 GiB.
    fn small_budgets() -> [Arc<Budget>; 3] {
        let places = QuerySettings::default().concurrent_queries_max;
        [64, 128, 256].map(|mib| Budget::new(places, mib << 20, BudgetGauges::default()))
    }

    #[test]
    fn pages_open_while_searches_for_causes_follow_each_other() {
        for budget in small_budgets() {
            let mut running = begin(&budget, "why").now_or_never().unwrap();
            for kind in ["graph", "time_spent", "histogram", "errors"] {
                let mut next = begin(&budget, "why").boxed();
                assert!((&mut next).now_or_never().is_none());
                assert!(begin(&budget, kind).now_or_never().is_some(), "{kind} waits");
                drop(running);
                running = next.now_or_never().unwrap();
            }
        }
    }

    #[test]
    fn two_graphs_run_at_once_also_after_a_wait() {
        for budget in small_budgets() {
            let [first, _second] =
                [(); 2].map(|()| begin(&budget, "graph").now_or_never().unwrap());
            let mut third = begin(&budget, "graph").boxed();
            assert!((&mut third).now_or_never().is_none());
            drop(first);
            assert!(third.now_or_never().is_some());
        }
    }
}
