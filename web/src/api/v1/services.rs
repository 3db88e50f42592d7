//! Implements `GET /api/v1/services`.

use axum::response::Response;
use needle_api::ServicesAnswer;
use needle_query as query;
use needle_query::model::UnixNanos;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, boolean, non_empty};
use super::response;
use crate::error::ApiError;

/// Parameters for the list of services.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ServicesParameters {
    /// The query. Only its records are counted. An empty query and `*` match everything.
    q: Option<String>,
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
    params(ServicesParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Services", body = ServicesAnswer))
)]
pub(crate) async fn services(
    InRange(call, parameters): InRange<ServicesParameters>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } =
        call.scope("services", parameters.q.as_deref()).await?;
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
        let length_ns = end.unwrap_or_else(UnixNanos::now).since(start).max(0);
        let (start, end) = (Some(start.saturating_add_signed(-length_ns)), Some(start));
        query::ServicesRequest { start, end, ..request.clone() }
    });
    let before = async {
        match earlier {
            Some(earlier) => call.engine.services(&call.tenant, earlier).await,
            None => Ok(ServicesAnswer::default()),
        }
    };
    let both = futures::future::try_join(call.engine.services(&call.tenant, request), before);
    let (now, before) = call.web.within(call.timeout, both).await?;
    Ok(response::json(move || match has_baseline {
        true => query::compared_services(now, before),
        false => now,
    })
    .await)
}
