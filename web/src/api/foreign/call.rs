//! Reads a request to the API of another tool, and runs its queries.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::{Form, FromRequest as _, FromRequestParts as _, RawPathParams, Request};
use axum::http::Method;
use axum::http::request::Parts;
use needle_query::model::{Record, Tenant, TraceId, UnixNanos};
use needle_query::{
    AggregateRequest, Completeness, CompletenessState, KnownKeys, Order, Query, QueryEngine,
    QueryError, SampleTimes, SearchRequest, Table, TraceDetail, TraceView,
};

use crate::api::v1::parameters::{CurrentTenant, boolean, number};
use crate::api::v1::response::blocking;
use crate::error::ApiError;
use crate::state::{Timeout, Web};

/// The spans on the first page of a search for traces, for each trace that is wanted.
const SPANS_PER_TRACE: usize = 16;

/// The spans in the answer of a search for traces. With more, it is partial.
pub(in crate::api) const ANSWER_SPANS_MAX: usize = 200_000;

/// From a time on, inclusive, up to another, exclusive.
pub(in crate::api) type Range = (Option<UnixNanos>, Option<UnixNanos>);

/// A request. Clients of these APIs send parameters that mean nothing here, so unknown ones are
/// ignored.
pub(in crate::api) struct Call {
    pub(in crate::api) web: Web,
    pub(in crate::api) tenant: Tenant,
    pub(in crate::api) parts: Parts,
    /// With `allow_partial=true`, it answers with a part shortly before the timeout.
    pub(in crate::api) engine: QueryEngine,
    /// It ends a page shortly before the timeout.
    search_engine: QueryEngine,
    pub(in crate::api) timeout: Duration,
    /// Those of the path, of the query string and of a form.
    parameters: Vec<(String, String)>,
    /// Whether one of its queries has had a partial answer.
    pub(super) is_partial: Arc<AtomicBool>,
}

/// The time range of the buckets that end at some times, and so long before it.
pub(in crate::api) fn range_of(times: SampleTimes, reach_ns: i64) -> Range {
    let after = |time: i64| Some(UnixNanos(time.saturating_add(1).try_into().unwrap_or(0)));
    let start = times.first_ns.saturating_sub(times.step_ns.max(reach_ns));
    (after(start), after(times.last_ns()))
}

impl Call {
    pub(super) async fn of(web: Web, request: Request) -> Result<Call, ApiError> {
        type Pairs = Vec<(String, String)>;
        let (mut parts, body) = request.into_parts();
        let CurrentTenant(tenant) = CurrentTenant::from_request_parts(&mut parts, &()).await?;
        let path = RawPathParams::from_request_parts(&mut parts, &()).await;
        let path = path.map_err(|error| ApiError::Path(error.body_text()))?;
        let mut parameters =
            Pairs::from_iter(path.iter().map(|(name, it)| (name.into(), it.into())));
        let query = axum::extract::Query::<Pairs>::try_from_uri(&parts.uri);
        parameters.extend(query.map_err(|error| ApiError::QueryString(error.body_text()))?.0);
        if parts.method == Method::POST && parts.headers.contains_key("content-type") {
            let form =
                Form::<Pairs>::from_request(Request::from_parts(parts.clone(), body), &()).await;
            parameters.extend(form.map_err(|error| ApiError::QueryString(error.body_text()))?.0);
        }
        let engine = web.engine().clone();
        let search_engine = engine.clone();
        let timeout = Duration::ZERO;
        let is_partial = Arc::default();
        let mut call =
            Call { web, tenant, parts, engine, search_engine, timeout, parameters, is_partial };
        let asked = call.duration_ns("timeout")?.map(|it| Duration::from_nanos(it.unsigned_abs()));
        call.timeout = call.web.settings().query_timeout(asked);
        let allows_partial = call.get("allow_partial").map(str::to_owned);
        let allows_partial = boolean("allow_partial", allows_partial, false)?;
        let timeout = Timeout { asked, allows_partial };
        call.engine = call.web.engine_within(timeout);
        call.search_engine = call.web.engine_within(timeout.allowing_partial());
        Ok(call)
    }

    /// The names and the values of all parameters.
    pub(in crate::api) fn parameters(&self) -> &[(String, String)] {
        &self.parameters
    }

    /// The values of a parameter that are not empty.
    pub(in crate::api) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        let own = self
            .parameters
            .iter()
            .filter(move |(it, value)| is_same(it, name) && !value.is_empty());
        own.map(|(_, value)| value.as_str())
    }

    pub(in crate::api) fn get(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    pub(in crate::api) fn required(&self, name: &'static str) -> Result<&str, ApiError> {
        self.get(name).ok_or_else(|| self.invalid(name, "it is required"))
    }

    pub(in crate::api) fn invalid(&self, name: &'static str, hint: &str) -> ApiError {
        let value = self.get(name).unwrap_or_default().to_owned();
        ApiError::Parameter { name, value, hint: hint.to_owned() }
    }

    /// Refuses parameters that would change the answer.
    pub(in crate::api) fn refuse(
        &self,
        names: &[&'static str],
        instead: &str,
    ) -> Result<(), ApiError> {
        const UNSET: [&str; 3] = ["0", "0s", "false"];
        match names.iter().find(|name| self.get(name).is_some_and(|it| !UNSET.contains(&it))) {
            Some(name) => Err(self.invalid(name, &format!("it is not supported: {instead}"))),
            None => Ok(()),
        }
    }

    /// A number of records or rows. 0 means the default.
    pub(in crate::api) fn limit(
        &self,
        name: &'static str,
        default: usize,
    ) -> Result<usize, ApiError> {
        let max = self.web.settings().search_limit_max;
        let given = number(name, self.get(name).map(str::to_owned), max)?;
        Ok(given.filter(|limit| *limit > 0).unwrap_or(default.min(max)))
    }

    pub(in crate::api) fn header(&self, name: &str) -> &str {
        self.parts.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Returns why an answer is partial, and then marks the response as partial.
    pub(in crate::api) fn reasons(&self, completeness: &Completeness) -> Vec<String> {
        if completeness.state != CompletenessState::Partial {
            return Vec::new();
        }
        self.is_partial.store(true, Ordering::Relaxed);
        completeness.reasons.clone()
    }

    /// Marks the answer as partial, and returns the reason.
    pub(in crate::api) fn partial_because(&self, reason: &str) -> String {
        self.is_partial.store(true, Ordering::Relaxed);
        reason.to_owned()
    }

    /// The keys of the attributes in a time range.
    pub(in crate::api) async fn keys(&self, range: Range) -> Result<KnownKeys, ApiError> {
        Ok(self.engine.known_keys(&self.tenant, range).await?)
    }

    /// Parses or translates. A blocking thread does it, because regular expressions take time.
    pub(in crate::api) async fn translate<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, ApiError> {
        Ok(blocking(work).await?)
    }

    pub(in crate::api) async fn table(
        &self,
        query: Query,
        (start, end): Range,
    ) -> Result<Table, ApiError> {
        let request = AggregateRequest { query, start, end, ..AggregateRequest::default() };
        Ok(self.engine.aggregate(&self.tenant, request).await?)
    }

    /// The table of a query whose buckets end at some times.
    pub(in crate::api) async fn samples(
        &self,
        query: Query,
        times: SampleTimes,
    ) -> Result<Table, ApiError> {
        self.table(query, range_of(times, 0)).await
    }

    /// Passes the pages of a search to `take`, which returns how many records it wants next.
    /// Returns why some are missing, and whether a further page has records of the covered time.
    pub(in crate::api) async fn search(
        &self,
        (query, (start, end), order): (Query, Range, Order),
        limit: usize,
        mut take: impl FnMut(Vec<Record>) -> usize,
    ) -> Result<(Vec<String>, bool), ApiError> {
        let mut request = SearchRequest { query, start, end, limit, order, ..Default::default() };
        let mut warnings = Vec::new();
        loop {
            request.limit = request.limit.min(self.web.settings().search_limit_max);
            let page = self.search_engine.search(&self.tenant, request.clone()).await?;
            warnings.extend(self.reasons(&page.completeness));
            (request.limit, request.cursor) = (take(page.records), page.next_cursor);
            let is_last = request.cursor.is_none() || page.completeness.covered.is_some();
            if request.limit == 0 || is_last {
                warnings.dedup();
                return Ok((warnings, !is_last));
            }
        }
    }

    /// The journey of an id as one trace, with the memory for its response.
    pub(in crate::api) async fn trace(&self, id: &str) -> Result<TraceView, ApiError> {
        let view = self.engine.trace_view(&self.tenant, id, TraceDetail::Whole).await?;
        let view = view.ok_or_else(|| ApiError::UnknownId { id: id.to_owned() })?;
        self.engine.hold_response(&self.tenant, view.response_bytes()).await;
        Ok(view)
    }

    /// The traces with the newest matching spans, and why some may be missing.
    pub(in crate::api) async fn newest_traces(
        &self,
        query: Query,
        range: Range,
        limit: usize,
    ) -> Result<(Vec<TraceId>, Vec<String>), ApiError> {
        let (mut traces, mut seen) = (Vec::new(), std::collections::HashSet::new());
        let mut wanted =
            limit.saturating_mul(if query.is_row_by_row() { 2 } else { SPANS_PER_TRACE });
        let found = self.search((query, range, Order::Descending), wanted, |spans| {
            let ids = spans.iter().filter_map(|span| span.common().trace_id);
            traces.extend(ids.filter(|id| seen.insert(*id)));
            wanted = wanted.saturating_mul(4);
            if traces.len() < limit { wanted } else { 0 }
        });
        let (warnings, _) = found.await?;
        traces.truncate(limit);
        Ok((traces, warnings))
    }
}

/// A field of protobuf has two names, such as `query.serviceName` and `query.service_name`.
fn is_same(sent: &str, name: &str) -> bool {
    let with_underscores = sent.chars().flat_map(|letter| {
        letter.is_ascii_uppercase().then_some('_').into_iter().chain([letter.to_ascii_lowercase()])
    });
    sent == name || with_underscores.eq(name.chars())
}
