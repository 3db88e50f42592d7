//! Implements `GET /api/v1/journey/{id}/diff`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{JourneyIdPath, JourneyParameters, unknown_id};
use crate::api::v1::completeness::Completeness;
use crate::api::v1::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, non_empty};
use crate::api::v1::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// What a journey is compared with.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DiffParameters {
    /// The id of another journey. By default a normal one with the same root, within three hours.
    with: Option<String>,
    /// As for a journey.
    #[param(value_type = Option<bool>)]
    inferred: Option<String>,
    /// As for a journey.
    #[param(value_type = Option<bool>)]
    corrected: Option<String>,
}

/// Two journeys, step by step.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct JourneyDiff {
    /// The journey of the path.
    this: JourneyTotals,
    /// The other one. Null if there is no normal journey of this kind.
    #[schema(required)]
    other: Option<JourneyTotals>,
    /// The largest difference in self time first.
    steps: Vec<StepDiff>,
    /// Which data was searched.
    completeness: Completeness,
}

/// One side of a diff.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct JourneyTotals {
    /// An id that opens the journey.
    id: String,
    /// From its first to its last record.
    duration_ns: i64,
    /// Number of errors.
    errors: usize,
}

/// One operation of one service in two journeys.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct StepDiff {
    /// `service.name`.
    service: String,
    /// The operation.
    name: String,
    /// In the journey of the path.
    this: StepTotals,
    /// In the other one.
    other: StepTotals,
    /// Whether it takes half as long again as in the other one, and at least 1 ms longer.
    is_slower: bool,
}

/// The nodes of one step in one journey.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct StepTotals {
    /// Their number.
    count: u64,
    /// The number of failed ones.
    errors: u64,
    /// Their self time.
    self_time_ns: i64,
}

/// Compares a journey with another one, step by step.
#[utoipa::path(
    get,
    path = "/api/v1/journey/{id}/diff",
    tag = "journeys",
    params(("id" = String, Path, description = "Any id of the journey"), DiffParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The steps", body = JourneyDiff),
        (status = 404, description = "No record has one of the ids", body = ErrorBody),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn journey_diff(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    JourneyIdPath(id): JourneyIdPath,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<DiffParameters>,
) -> Result<Response, ApiError> {
    let DiffParameters { with, inferred, corrected } = parameters;
    let request =
        JourneyParameters { inferred, corrected, ..JourneyParameters::default() }.request(id)?;
    match web.within(timeout, web.engine().journey_diff(&tenant, request, non_empty(with))).await? {
        Ok(diff) => Ok(response::json(move || JourneyDiff::from(diff)).await),
        Err(id) => Err(unknown_id(&web, &tenant, id, timeout).await),
    }
}

impl From<query::JourneyDiff> for JourneyDiff {
    fn from(diff: query::JourneyDiff) -> JourneyDiff {
        let whole = |query::JourneyTotals { id, duration_ns, errors }| JourneyTotals {
            id,
            duration_ns,
            errors,
        };
        let totals = |query::StepTotals { count, errors, self_time_ns }| StepTotals {
            count,
            errors,
            self_time_ns,
        };
        let step = |query::StepDiff { service, name, this, other, is_slower }| StepDiff {
            service,
            name,
            this: totals(this),
            other: totals(other),
            is_slower,
        };
        JourneyDiff {
            this: whole(diff.this),
            other: diff.other.map(whole),
            steps: diff.steps.into_iter().map(step).collect(),
            completeness: diff.completeness.into(),
        }
    }
}
