//! Implements `GET /api/v1/services`.

use axum::response::Response;
use needle_api::ServicesAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, boolean, non_empty, time_range,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters for the list of services.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ServicesParameters {
    /// The query. Only its records are counted. An empty query and `*` match everything.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Whether the percentiles of a large time range may come from precomputed sketches. That is
    /// much faster, and their error is at most 0.4 %. Counts stay exact. False by default.
    #[param(value_type = Option<bool>)]
    approximate: Option<String>,
    /// With `previous`, each service is compared with the time of the same length before `start`.
    baseline: Option<String>,
}

/// Lists the services with their rates, errors and latencies.
#[utoipa::path(
    get,
    path = "/api/v1/services",
    tag = "services",
    params(ServicesParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Services", body = ServicesAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn services(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<ServicesParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let query = query::Query::parse(&parameters.q.unwrap_or_default())?;
    let approximate = boolean("approximate", parameters.approximate, false)?;
    let has_baseline = match non_empty(parameters.baseline) {
        Some(value) if value != "previous" => {
            let hint = "use `previous`, or leave it out".to_owned();
            return Err(ApiError::Parameter { name: "baseline", value, hint });
        }
        given => given.is_some(),
    };
    let request = query::ServicesRequest { query, start, end, approximate };
    let earlier = start.filter(|_| has_baseline).map(|start| {
        let length_ns = end.unwrap_or_else(query::now).since(start).max(0);
        let (start, end) = (Some(start.saturating_add_signed(-length_ns)), Some(start));
        query::ServicesRequest { start, end, ..request.clone() }
    });
    let engine = web.engine_within(timeout);
    let before = async {
        match earlier {
            Some(earlier) => engine.services(&tenant, earlier).await,
            None => Ok(ServicesAnswer::default()),
        }
    };
    let both = futures::future::try_join(engine.services(&tenant, request), before);
    let (now, before) = web.within(timeout, both).await?;
    Ok(response::json(move || match has_baseline {
        true => query::compared_services(now, before),
        false => now,
    })
    .await)
}
