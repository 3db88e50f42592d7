//! Runs queries: each on a blocking thread and over one consistent snapshot. A query is cancelled
//! when the client disconnects.

mod budget;
mod context;
mod counts;
mod deadline;
#[cfg(test)]
mod deadline_tests;
pub(crate) mod deletion;
mod explore;
mod facets;
mod forecast;
mod foreign;
mod journey_source;
mod journeys;
mod memory;
mod metrics;
mod pages;
mod parts;
mod probes;
mod report;
mod requests;
#[cfg(test)]
mod reuse_tests;
mod run;
mod selection;
mod sql;
mod suggestions;
pub(crate) mod summarizer;
mod tables;
mod tails;
pub(crate) mod trace_view;
mod unstored;
mod usage;
mod views;
mod visible;
mod why;

use std::any::Any;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use needle_sql::{Executor, StatementProgram};
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::predicate::RecordFilter;
use needle_storage::{ClusterReport, Store};

use crate::error::QueryError;
use crate::journey::cache::JourneyCache;
use crate::journey::late_ids::{LateIdKey, LateIdKeys};
use crate::journey::neighbors::NeighborCache;
use crate::journey::stated_calls::StatedCalls;
use crate::language::Query;
use crate::limits::{LISTED_JOURNEY_BYTES_MAX, TIMEOUT_RESERVE_SHARE};
use crate::output::completeness::completeness;
use crate::output::table::Table;
use crate::response::StatedCall;
use crate::response::{
    CompareAnswer, CompareRequest, CountAnswer, FieldValuesAnswer, FieldValuesRequest,
    FieldsAnswer, GraphAnswer, HistogramAnswer, HistogramRequest, PatternsAnswer, PatternsRequest,
    PeerNaming, Scope, SearchAnswer, SearchRequest, ServicesAnswer, ServicesRequest,
};
use crate::rollups::durations::exact_max;
use crate::rollups::reader::Reader;
use crate::search::field_rollups;
use crate::search::{self, fields, histogram};
use crate::services::graph::GraphScope;
use crate::services::{self, graph};
use crate::stitch::JourneyLimit;
use budget::Budget;
use deadline::AskedRange;
pub use memory::AnswerMemory;
use memory::QueryMemory;
use metrics::Metrics;
use needle_storage::MetadataError;
use probes::ProbeBudget;
use run::{internal_error, outcome};
pub use sql::serve_statement;
use tails::TailDispatchers;
pub use unstored::{StepRows, StepRunner};
pub use views::service_change::compared_services;
use visible::VisibleRecords;

/// Settings of the query engine.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QuerySettings {
    /// Queries that run at the same time; further ones wait. One tenant gets three quarters.
    pub concurrent_queries_max: usize,
    /// Memory in bytes for the groups, sorted rows and joins of one query. A query that needs more
    /// is rejected. All queries together get a quarter of `memory_limit`, or 1.5 times this if that
    /// is more.
    pub sql_memory_bytes_max: usize,
}

impl Default for QuerySettings {
    fn default() -> Self {
        QuerySettings { concurrent_queries_max: 16, sql_memory_bytes_max: 256 << 20 }
    }
}

impl QuerySettings {
    /// Rejects settings that cannot work. Call this before the settings are used.
    pub fn check(&self) -> Result<(), String> {
        let above_zero = [
            ("concurrent_queries_max", self.concurrent_queries_max),
            ("sql_memory_bytes_max", self.sql_memory_bytes_max),
        ];
        match above_zero.into_iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => {
                Err(format!("{name} is 0, so no query could run: set it to at least 1"))
            }
            None => Ok(()),
        }
    }
}

/// Runs queries on the records of a tenant.
#[derive(Clone, Debug)]
pub struct QueryEngine {
    pub(crate) store: Arc<Store>,
    metrics: Metrics,
    pub(crate) journey_cache: JourneyCache,
    budget: Arc<Budget>,
    /// Where the request of its client keeps the memory of answers.
    answer_memory: Weak<AnswerMemory>,
    tail_dispatchers: TailDispatchers,
    executor: Executor,
    neighbor_cache: NeighborCache,
    deadline: Option<Instant>,
    filter: Option<RecordFilter>,
    /// The limit of its journeys, if they are the entries of a list.
    listed_limit: Option<JourneyLimit>,
    late_id_keys: Arc<LateIdKeys>,
    stated_calls: Arc<StatedCalls>,
}

impl QueryEngine {
    /// An engine over `store` with the default settings.
    pub fn new(
        store: Arc<Store>,
        metrics: &mut prometheus_client::registry::Registry,
    ) -> QueryEngine {
        QueryEngine::with_settings(store, QuerySettings::default(), metrics)
    }

    /// An engine over `store` with these settings.
    pub fn with_settings(
        store: Arc<Store>,
        settings: QuerySettings,
        metrics: &mut prometheus_client::registry::Registry,
    ) -> QueryEngine {
        let metrics = Metrics::register(metrics);
        let bytes = run::budget_bytes(&settings, store.settings());
        let budget = Budget::new(settings.concurrent_queries_max, bytes, metrics.budget.clone());
        // The steps of tails and the tasks of other nodes share this account.
        let shared = QueryMemory::new(&budget, budget.without_place());
        let executor = Executor::new(settings.sql_memory_bytes_max).charging(shared);
        QueryEngine {
            store,
            metrics,
            journey_cache: JourneyCache::default(),
            budget,
            answer_memory: Weak::new(),
            tail_dispatchers: TailDispatchers::default(),
            executor,
            neighbor_cache: NeighborCache::default(),
            deadline: None,
            filter: None,
            listed_limit: None,
            late_id_keys: Arc::default(),
            stated_calls: Arc::default(),
        }
    }

    /// Lets the journeys of this engine and its clones find the records that were stored before
    /// these keys became ids.
    pub fn set_late_id_keys(&self, keys: Vec<LateIdKey>) {
        self.late_id_keys.set(keys);
    }

    /// The calls that users have stated for the journeys of this engine and its clones.
    pub fn stated_calls(&self) -> &StatedCalls {
        &self.stated_calls
    }

    /// [`StatedCalls::save`] in its store. Blocks.
    pub fn save_stated_call(
        &self,
        tenant: &Tenant,
        call: &StatedCall,
        is_kept: bool,
    ) -> Result<Result<(), String>, MetadataError> {
        self.stated_calls.save(&*self.store.metadata(), tenant, call, is_kept)
    }

    /// The same engine for a client that waits so long from now on, and accepts a partial answer.
    /// Shortly before that time is over, a query answers for a part of its time range.
    pub fn with_timeout(&self, timeout: Duration) -> QueryEngine {
        let deadline = Instant::now().checked_add(timeout - timeout / TIMEOUT_RESERVE_SHARE);
        QueryEngine { deadline, ..self.clone() }
    }

    /// The same engine for a reader who sees only the records that match a filter.
    pub fn with_filter(&self, filter: Option<RecordFilter>) -> QueryEngine {
        QueryEngine { filter, ..self.clone() }
    }

    /// The same engine for a request that keeps the memory of its answers there.
    pub fn with_answer_memory(&self, answer_memory: Weak<AnswerMemory>) -> QueryEngine {
        QueryEngine { answer_memory, ..self.clone() }
    }

    /// The same engine for a request that lists several journeys. Each has fewer records at most.
    pub fn for_journey_list(&self) -> QueryEngine {
        let listed_limit = Some(self.journey_limit().at_most(LISTED_JOURNEY_BYTES_MAX));
        QueryEngine { listed_limit, ..self.clone() }
    }

    /// The limit of a journey that is asked for by its id.
    fn journey_limit(&self) -> JourneyLimit {
        let alone = || JourneyLimit::default().at_most(self.response_bytes_max());
        self.listed_limit.clone().unwrap_or_else(alone)
    }

    /// The largest response that one query may have, in bytes.
    pub fn response_bytes_max(&self) -> usize {
        self.budget.tenant_bytes_max()
    }

    /// Runs each SQL statement whose memory cannot be counted in a process of this program.
    pub fn isolate_statements(&mut self, program: StatementProgram) {
        self.executor.isolate_statements(program);
    }

    /// The filter of its reader.
    pub fn filter(&self) -> Option<&RecordFilter> {
        self.filter.as_ref()
    }

    /// What its reader sees of a tenant.
    fn records_of(&self, tenant: &Tenant) -> VisibleRecords {
        VisibleRecords::new(self.store.clone(), tenant.clone(), self.filter.clone())
    }

    /// Shares large aggregations with the other query nodes of a cluster. Returns the service that
    /// they call.
    pub fn join_peers(
        &mut self,
        settings: &needle_storage::PeerSettings,
        metrics: &mut prometheus_client::registry::Registry,
    ) -> Result<tonic::service::Routes, String> {
        self.executor.join_peers(self.store.clone(), settings, metrics)
    }

    /// Parses the text of a query of some kind, such as `search`. The metrics count an invalid one
    /// as refused. Regular expressions take time to compile, so a blocking thread does the work.
    pub async fn parse(&self, kind: &'static str, text: String) -> Result<Query, QueryError> {
        let began = Instant::now();
        let parsed = tokio::task::spawn_blocking(move || Query::parse(&text)).await;
        let parsed = parsed.unwrap_or_else(|error| Err(internal_error(kind, &error)));
        if parsed.is_err() {
            self.metrics.answered(kind, outcome(&parsed), began.elapsed().as_secs_f64());
        }
        parsed
    }

    /// Searches for matching records.
    pub async fn search(
        &self,
        tenant: &Tenant,
        request: SearchRequest,
    ) -> Result<SearchAnswer, QueryError> {
        self.answer("search", tenant, move |context| {
            let began = Instant::now();
            let selection = context.select(&request.query, request.start, request.end)?;
            let mut answer = selection.page(&request)?;
            if request.cursor.is_none() && answer.completeness.covered.is_none() {
                selection.count_skipped(search::time_of_page(&request, &answer));
            }
            // With more pages to come, the query evidently finds what was meant. The first page has
            // the warnings for all.
            if answer.next_cursor.is_none() && request.cursor.is_none() {
                let is_empty = answer.records.is_empty();
                answer.notes.extend(selection.warnings(is_empty));
                if is_empty && !request.query.has_steps() {
                    let budget = ProbeBudget::of(context, request.suggest, began.elapsed());
                    answer.notes.extend(selection.offer_without_matches(budget));
                }
            }
            Ok(answer)
        })
        .await
    }

    /// Counts matching records. `limit`, `cursor` and `order` of the request have no effect.
    pub async fn count(
        &self,
        tenant: &Tenant,
        request: SearchRequest,
    ) -> Result<CountAnswer, QueryError> {
        self.answer("count", tenant, move |context| {
            let selection = context.select(&request.query, request.start, request.end)?;
            let (count, coverage) = selection.count()?;
            if coverage.covered.is_none() {
                selection.count_skipped((request.start, request.end));
            }
            let notes = selection.warnings(count == 0 && coverage.covered.is_none());
            Ok(CountAnswer { count, notes: notes.into(), completeness: completeness(&coverage) })
        })
        .await
    }

    /// Counts matching records over time and by the values of a field.
    pub async fn histogram(
        &self,
        tenant: &Tenant,
        request: HistogramRequest,
    ) -> Result<HistogramAnswer, QueryError> {
        self.answer("histogram", tenant, move |context| {
            let bounds = context.snapshot.time_bounds();
            let (snapshot, predicate) = context
                .select(&request.query, request.start, request.end)?
                .noting_skipped()
                .derived();
            request.by.iter().for_each(|name| context.note_list(name));
            let plan = histogram::HistogramPlan::of(&request, predicate, bounds)?;
            Ok(plan.answer(snapshot.histogram(&plan.histogram, &context.cancelled())?))
        })
        .await
    }

    /// Runs an SQL statement on the tables `logs` and `spans`.
    pub async fn sql(&self, tenant: &Tenant, statement: String) -> Result<Table, QueryError> {
        self.answer("sql", tenant, move |context| sql::answer(context, &statement)).await
    }

    /// Lists the fields of matching records.
    pub async fn fields(
        &self,
        tenant: &Tenant,
        request: Scope,
    ) -> Result<FieldsAnswer, QueryError> {
        self.answer("fields", tenant, move |context| {
            let (snapshot, predicate) = context
                .select(&request.query, request.start, request.end)?
                .noting_skipped()
                .derived();
            let cancelled = context.cancelled();
            let reader = Reader::new(&snapshot, &cancelled, (request.start, request.end));
            let (counts, coverage) = field_rollups::fields(&reader, &predicate)?;
            Ok(fields::answer(counts, &coverage))
        })
        .await
    }

    /// Lists the most frequent values of a field of matching records.
    pub async fn field_values(
        &self,
        tenant: &Tenant,
        request: FieldValuesRequest,
    ) -> Result<FieldValuesAnswer, QueryError> {
        self.answer("field_values", tenant, move |context| {
            let Scope { query, start, end } = &request.of;
            let (snapshot, predicate) =
                context.select(query, *start, *end)?.noting_skipped().derived();
            context.note_list(&request.name);
            let plan = fields::ValuesPlan::of(&request, predicate)?;
            Ok(plan.answer(snapshot.histogram(&plan.histogram, &context.cancelled())?))
        })
        .await
    }

    /// Groups the messages of matching logs by their common patterns.
    pub async fn patterns(
        &self,
        tenant: &Tenant,
        request: PatternsRequest,
    ) -> Result<PatternsAnswer, QueryError> {
        self.answer("patterns", tenant, move |context| counts::patterns(context, &request)).await
    }

    /// Finds the field values whose frequency differs between matching records and others.
    pub async fn compare(
        &self,
        tenant: &Tenant,
        request: CompareRequest,
    ) -> Result<CompareAnswer, QueryError> {
        self.answer("compare", tenant, move |context| counts::compare(context, &request)).await
    }

    /// Lists the services with records between two times.
    pub async fn services(
        &self,
        tenant: &Tenant,
        request: ServicesRequest,
    ) -> Result<ServicesAnswer, QueryError> {
        let ServicesRequest { query, start, end, approximate } = request;
        let range = AskedRange::of(&query, start, end);
        self.answer_in_time("services", tenant, range, move |context, start| {
            let end = range.end_of_rates(context, start);
            let predicate = context.select(&query, start, end)?.noting_skipped().stored()?;
            let cancelled = context.cancelled();
            let reader = Reader::new(&context.snapshot, &cancelled, (start, end));
            Ok(services::answer(reader, &predicate, exact_max(approximate))?)
        })
        .await
    }

    /// Finds out which services call each other between two times.
    pub async fn graph(
        &self,
        tenant: &Tenant,
        request: ServicesRequest,
        naming: PeerNaming,
    ) -> Result<GraphAnswer, QueryError> {
        let ServicesRequest { query, start, end, approximate } = request;
        let range = AskedRange::of(&query, start, end);
        self.answer_in_time("graph", tenant, range, move |context, start| {
            let predicate = context.select(&query, start, end)?.noting_skipped().stored()?;
            let scope = GraphScope { predicate, start, end, is_late: context.is_late() };
            let cancelled = context.cancelled();
            let reader = Reader::new(&context.snapshot, &cancelled, (start, end));
            let exact_max = exact_max(approximate);
            Ok(graph::answer((reader, context), &scope, exact_max, naming, UnixNanos::now())?)
        })
        .await
    }

    /// Flushes the records in memory. With `merge`, also merges shards until no merge is due.
    pub async fn flush(&self, merge: bool) -> Result<(), QueryError> {
        self.store.flush().await.map_err(QueryError::Storage)?;
        if merge {
            self.store.merge().await.map_err(QueryError::Storage)?;
        }
        Ok(())
    }

    /// The nodes of the cluster; none on one machine.
    pub async fn cluster_report(&self) -> Result<Option<ClusterReport>, QueryError> {
        let store = self.store.clone();
        let report = tokio::task::spawn_blocking(move || store.cluster_report().transpose());
        let report = report.await.map_err(|error| QueryError::Storage(error.to_string()))?;
        report.map_err(QueryError::Storage)
    }

    /// The time of the first record of a tenant.
    pub(crate) async fn first_time(
        &self,
        tenant: &Tenant,
    ) -> Result<Option<UnixNanos>, QueryError> {
        self.run("count", tenant, |context| Ok(context.snapshot.time_bounds().map(|it| it.0))).await
    }

    /// The reasons why the store does not accept records, or none if it does.
    pub fn not_ready(&self) -> Vec<String> {
        self.store.not_ready()
    }

    /// What is missing from every response, or nothing if all data can be read.
    pub fn not_readable(&self) -> Vec<String> {
        self.store.not_readable()
    }
}

/// Runs work that blocks where it holds up no request. A panic in it goes on in the caller.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let done = blocking_boxed(Box::new(|| Box::new(work()))).await;
    *done.downcast().expect("the work returns this type")
}

/// Runs work of any type, so that tokio's task is compiled once and not for each caller.
async fn blocking_boxed(
    work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send>,
) -> Box<dyn Any + Send> {
    match tokio::task::spawn_blocking(work).await.map_err(|error| error.try_into_panic()) {
        Ok(done) => done,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime shuts down, and drops this task.
        Err(Err(_)) => std::future::pending().await,
    }
}
