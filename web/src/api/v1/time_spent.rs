//! `GET /api/v1/journeys/time`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number, time_range};
use super::response;
use super::services_graph::InferredFrom;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

const JOURNEYS_MAX: usize = 100;

/// Which journeys.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TimeSpentParameters {
    /// In the query language: journeys with a matching record; empty or `*` is every journey.
    q: Option<String>,
    /// Matching records from this time on, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// Matching records up to this time, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Read no more than this many of them, chosen at random; 100 at most.
    #[param(value_type = Option<usize>)]
    limit: Option<String>,
}

/// Where the time of many journeys goes.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct TimeSpentAnswer {
    /// By service and operation, the most self time first.
    steps: Vec<TimeSpentStep>,
    /// The journeys that were read: all, or a random sample.
    journeys: InferredFrom,
    /// The durations of these journeys together. The steps add up to it.
    total_ns: i64,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// What was searched.
    completeness: Completeness,
}

/// One operation of one service, over the journeys that were read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct TimeSpentStep {
    /// `service.name`.
    service: String,
    /// The operation. `logs only` stands for lines without spans, `between steps` for no service.
    name: String,
    /// The service sends no spans here: its time is estimated from the times of its lines.
    inferred: bool,
    /// How often it was done.
    calls: u64,
    /// In how many journeys.
    journeys: u64,
    /// Time without waiting for other steps. Parallel steps share their time equally.
    self_time_ns: i64,
    /// The exclusive times of its nodes together, in nanoseconds.
    exclusive_time_ns: i64,
}

/// Where the time of the journeys with a match goes: self time by service and operation, added up.
#[utoipa::path(
    get,
    path = "/api/v1/journeys/time",
    tag = "journeys",
    params(TimeSpentParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Steps", body = TimeSpentAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn time_spent(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<TimeSpentParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("time_spent", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let limit = number("limit", parameters.limit, JOURNEYS_MAX)?;
    let request = query::TimeSpentRequest { query, start, end, limit };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.time_spent(&tenant, request)).await?;
    Ok(response::json(move || TimeSpentAnswer::from(answer)).await)
}

impl From<query::TimeSpentAnswer> for TimeSpentAnswer {
    fn from(answer: query::TimeSpentAnswer) -> TimeSpentAnswer {
        let query::TimeSpentAnswer { steps, journeys, total_ns, notes, completeness } = answer;
        TimeSpentAnswer {
            steps: steps.into_iter().map(TimeSpentStep::from).collect(),
            journeys: journeys.into(),
            total_ns,
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::TimeSpentStep> for TimeSpentStep {
    fn from(step: query::TimeSpentStep) -> TimeSpentStep {
        let query::TimeSpentStep {
            service,
            name,
            inferred,
            calls,
            journeys,
            self_time_ns,
            exclusive_time_ns,
        } = step;
        TimeSpentStep { service, name, inferred, calls, journeys, self_time_ns, exclusive_time_ns }
    }
}
