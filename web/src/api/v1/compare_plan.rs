//! Implements `GET /api/v1/compare/plan`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, non_empty, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// What is selected.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PlanParameters {
    /// The query. Its steps that make a table or patterns are left out.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Conditions on all compared records. By default a preset chooses requests, if any exist.
    of: Option<String>,
    /// The condition on the selected records, or one of the presets `failed` and `slowest`.
    #[param(required, example = "failed")]
    pick: Option<String>,
}

/// What to compare, to find out why some records differ from the others.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ComparePlan {
    /// The conditions on all compared records.
    of: String,
    /// The condition on the selected ones. Null if a preset finds no errors or no durations.
    #[schema(required)]
    pick: Option<String>,
    /// The query of the selected records, for `q` of `/api/v1/compare`.
    selected: String,
    /// The query of the others.
    baseline: String,
    /// The six steps with the most extra time. Empty if `pick` is about errors.
    steps: Vec<ComparedStep>,
    /// The index of the step that takes at least 30 % of the extra time.
    #[schema(required)]
    culprit: Option<usize>,
    /// The journeys that were read for the steps.
    journeys: ComparedJourneys,
    /// Where the errors begin, if `pick` is about errors.
    #[schema(required)]
    origin: Option<ErrorOrigin>,
    /// Notes on the query. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// The journeys that were read.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ComparedJourneys {
    /// Of the selected records.
    selected: u64,
    /// Of the others.
    baseline: u64,
    /// Whether there are more.
    sampled: bool,
}

/// The self time of an operation in the selected journeys and in the others.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ComparedStep {
    /// `service.name`.
    service: String,
    /// The operation.
    name: String,
    /// Whether the service only logs.
    inferred: bool,
    /// For each selected journey.
    selected_ns: i64,
    /// For each other journey.
    baseline_ns: i64,
    /// Its slow calls and its other calls. Null without spans.
    #[schema(required)]
    slow_calls: Option<ComparedQueries>,
}

/// The queries of a comparison.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ComparedQueries {
    /// The selected records.
    selected: String,
    /// The others.
    baseline: String,
}

/// The service in which most of the newest failed journeys began to fail.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ErrorOrigin {
    /// `service.name`.
    service: String,
    /// Number of these journeys.
    journeys: usize,
    /// Number of the journeys that were read.
    of: usize,
    /// The query of its failures.
    selected: String,
    /// The query of its other requests.
    baseline: String,
}

/// Finds the step that makes some requests slow, or the service in which they begin to fail.
#[utoipa::path(
    get,
    path = "/api/v1/compare/plan",
    tag = "fields",
    params(PlanParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The plan", body = ComparePlan),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn compare_plan(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<PlanParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let scope =
        query::Scope { query: web.parse("compare", parameters.q.as_deref()).await?, start, end };
    let pick = non_empty(parameters.pick).ok_or_else(|| ApiError::Parameter {
        name: "pick",
        value: String::new(),
        hint: "give a condition, `failed` or `slowest`".to_owned(),
    })?;
    let of = parameters.of.unwrap_or_default();
    let plan = web.within(timeout, web.engine().compare_plan(&tenant, scope, &of, &pick)).await?;
    Ok(response::json(move || ComparePlan::from(plan)).await)
}

impl From<query::ComparePlan> for ComparePlan {
    fn from(plan: query::ComparePlan) -> ComparePlan {
        let step = |step: query::ComparedStep| ComparedStep {
            service: step.service,
            name: step.name,
            inferred: step.inferred,
            selected_ns: step.selected_ns,
            baseline_ns: step.baseline_ns,
            slow_calls: step
                .slow_calls
                .map(|query::Sides { selected, baseline }| ComparedQueries { selected, baseline }),
        };
        let origin = |query::ErrorOrigin { service, journeys, of, sides }| ErrorOrigin {
            service,
            journeys,
            of,
            selected: sides.selected,
            baseline: sides.baseline,
        };
        let [selected, baseline] = plan.journeys;
        ComparePlan {
            of: plan.of,
            pick: plan.pick,
            selected: plan.sides.selected,
            baseline: plan.sides.baseline,
            steps: plan.steps.into_iter().map(step).collect(),
            culprit: plan.culprit,
            journeys: ComparedJourneys { selected, baseline, sampled: plan.is_sampled },
            origin: plan.origin.map(origin),
            notes: plan.notes,
            completeness: plan.completeness.into(),
        }
    }
}
