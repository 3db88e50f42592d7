//! Reads what all routes with a time range take, and sends their answers.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::response::Response;
use needle_query::model::{Tenant, UnixNanos};
use needle_query::{QueryEngine, QueryError, Scope};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::parameters::{CurrentTenant, QueryWithTimeout, RangeParameters, read, time_range};
use super::response;
use crate::error::ApiError;
use crate::state::{RouterState, Timeout, Web};

/// A request with a time range, and the parameters of its own route.
pub(crate) struct InRange<T>(pub(crate) Call, pub(crate) T);

/// Who asks, about which time, and how long the client waits.
pub(crate) struct Call {
    pub(crate) web: Web,
    pub(crate) tenant: Tenant,
    /// It stops shortly before the timeout if the client accepts a part.
    pub(crate) engine: QueryEngine,
    pub(crate) timeout: Timeout,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
}

impl<T: DeserializeOwned> FromRequestParts<RouterState> for InRange<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &RouterState) -> Result<Self, ApiError> {
        let Ok(web) = Web::from_request_parts(parts, state).await;
        let CurrentTenant(tenant) = CurrentTenant::from_request_parts(parts, state).await?;
        let QueryWithTimeout { parameters, timeout } =
            QueryWithTimeout::read(&parts.uri, &["start", "end"])?;
        let RangeParameters { start, end } = read(&parts.uri)?;
        let (start, end) = time_range(start, end)?;
        let engine = web.engine_within(timeout);
        Ok(InRange(Call { web, tenant, engine, timeout, start, end }, parameters))
    }
}

impl Call {
    /// Parses the parameter `q` of a query of some kind, such as `search`.
    pub(crate) async fn scope(
        &self,
        kind: &'static str,
        q: Option<&str>,
    ) -> Result<Scope, ApiError> {
        Ok(Scope { query: self.web.parse(kind, q).await?, start: self.start, end: self.end })
    }

    /// Waits for a query until the timeout, and sends its answer.
    pub(crate) async fn json<A: Serialize + Send + 'static>(
        &self,
        query: impl Future<Output = Result<A, QueryError>>,
    ) -> Result<Response, ApiError> {
        let answer = self.web.within(self.timeout, query).await?;
        Ok(response::json(move || answer).await)
    }
}
