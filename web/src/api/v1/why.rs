//! `GET /api/v1/why`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, point, time_range};
use super::response;
use super::time::Rfc3339Time;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which requests, and which times.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct WhyParameters {
    /// In the query language: the requests with a matching record, such as `env:production`.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Start of a time without the trouble. Without a baseline, the server looks for one.
    baseline_start: Option<String>,
    /// Its end, exclusive; `start` by default.
    baseline_end: Option<String>,
}

/// Where the trouble of a time range began.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct WhyAnswer {
    /// The highest score first. Empty if nothing is wrong.
    causes: Vec<Cause>,
    /// Whether there are causes, or why not.
    verdict: Verdict,
    /// The verdict as a sentence.
    summary: String,
    /// Start of the time range, not before the first record.
    start: Rfc3339Time,
    /// Its end, not in the future.
    end: Rfc3339Time,
    /// Start of the newest baseline, if there is one.
    baseline_start: Option<Rfc3339Time>,
    /// Its end.
    baseline_end: Option<Rfc3339Time>,
    /// The requests that were judged. A log without ids counts as one.
    requests: u64,
    /// The requests that they stand for. It is larger, and an estimate, if they are a sample.
    requests_total: u64,
    /// The requests that were read of the newest baseline.
    baseline_requests: u64,
    /// Remarks on the query, on the sample and on rare errors. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// What was searched.
    completeness: Completeness,
}

/// The outcome of a search for causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    /// There is at least one.
    Causes,
    /// Nothing has changed enough.
    Quiet,
    /// The time range or the baseline has too few requests.
    TooLittleData,
}

/// A service in which a trouble began.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct Cause {
    /// `service.name`.
    service: String,
    /// The operation of the strongest evidence, if it has one.
    operation: Option<String>,
    /// What kind of trouble it is.
    kind: CauseKind,
    /// It grows with the hurt requests and with their harm. It only orders the causes of an answer.
    score: f64,
    /// From 0 to 1. It grows with the evidence, and is no measured probability.
    confidence: f64,
    /// What has happened.
    summary: String,
    /// The time of the first hurt request, which may be before the time range.
    began: Rfc3339Time,
    /// The time of the last one, if the trouble is over.
    ended: Option<Rfc3339Time>,
    /// Start of the time that it is compared with.
    baseline_start: Rfc3339Time,
    /// Its end.
    baseline_end: Rfc3339Time,
    /// The hurt requests of the time range, without those that usually have the symptom. A
    /// silence has none.
    requests: u64,
    /// False if it rests on logs without ids. Each then counts as a request.
    has_ids: bool,
    /// The same in equal parts of the time range.
    trend: Vec<u64>,
    /// The services that suffer from it, the most hurt first.
    affected: Vec<AffectedService>,
    /// The values that set the hurt requests apart, the clearest first.
    fields: Vec<CauseField>,
    /// The query of the strongest evidence.
    query: String,
    /// The records of that evidence among their like, if a condition tells them apart.
    comparison: Option<CauseComparison>,
    /// The strongest first.
    evidence: Vec<Evidence>,
}

/// What kind of trouble a cause is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CauseKind {
    /// The service takes longer.
    Slow,
    /// Calls take longer outside of the service.
    Network,
    /// The service fails or reports errors.
    Errors,
    /// It skips steps, makes more calls, is silent, or gets far more requests.
    Changed,
}

/// A service that suffers from a cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct AffectedService {
    /// `service.name`.
    service: String,
    /// Its hurt requests. A silence has none.
    requests: u64,
}

/// A value that hurt requests have more often than others.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct CauseField {
    /// The name of the field in a query.
    field: String,
    /// The value as text.
    value: String,
    /// Its share of the hurt requests that have the field, from 0 to 1.
    share: f64,
    /// Its share of the others.
    usual_share: f64,
}

/// Two sets of records for `/api/v1/compare/plan`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct CauseComparison {
    /// The query within which both sets lie. It is empty for all records.
    query: String,
    /// The conditions for both sets.
    of: String,
    /// The condition for the hurt ones.
    pick: String,
}

/// One thing that has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Evidence {
    /// What has changed.
    summary: String,
    /// Ids of example journeys. Logs without ids have none.
    journeys: Vec<String>,
    /// A query for the records that show it.
    query: String,
}

/// The services in which the trouble of a time range began, with the evidence.
#[utoipa::path(
    get,
    path = "/api/v1/why",
    tag = "services",
    params(WhyParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Causes", body = WhyAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn why(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<WhyParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("why", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let baseline_start = point("baseline_start", parameters.baseline_start)?;
    let baseline_end = point("baseline_end", parameters.baseline_end)?;
    let request = query::WhyRequest { query, start, end, baseline_start, baseline_end };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.why(&tenant, request)).await?;
    Ok(response::json(move || WhyAnswer::from(answer)).await)
}

impl From<query::WhyAnswer> for WhyAnswer {
    fn from(answer: query::WhyAnswer) -> WhyAnswer {
        WhyAnswer {
            causes: answer.causes.into_iter().map(Cause::from).collect(),
            verdict: match answer.verdict {
                query::Verdict::Causes => Verdict::Causes,
                query::Verdict::Quiet => Verdict::Quiet,
                query::Verdict::TooLittleData => Verdict::TooLittleData,
            },
            summary: answer.summary,
            start: answer.range.start.into(),
            end: answer.range.end.into(),
            baseline_start: answer.baseline.as_ref().map(|baseline| baseline.start.into()),
            baseline_end: answer.baseline.as_ref().map(|baseline| baseline.end.into()),
            requests: answer.requests,
            requests_total: answer.requests_total,
            baseline_requests: answer.baseline_requests,
            notes: answer.notes,
            completeness: answer.completeness.into(),
        }
    }
}

impl From<query::Cause> for Cause {
    fn from(cause: query::Cause) -> Cause {
        let affected =
            |query::AffectedService { service, requests }| AffectedService { service, requests };
        let field = |query::CauseField { field, value, share, usual_share }| CauseField {
            field,
            value,
            share,
            usual_share,
        };
        let evidence =
            |query::Evidence { summary, journeys, query }| Evidence { summary, journeys, query };
        Cause {
            service: cause.service,
            operation: cause.operation,
            kind: match cause.kind {
                query::CauseKind::Slow => CauseKind::Slow,
                query::CauseKind::Network => CauseKind::Network,
                query::CauseKind::Errors => CauseKind::Errors,
                query::CauseKind::Changed => CauseKind::Changed,
            },
            score: cause.score,
            confidence: cause.confidence,
            summary: cause.summary,
            began: cause.began.into(),
            ended: cause.ended.map(Into::into),
            baseline_start: cause.baseline.start.into(),
            baseline_end: cause.baseline.end.into(),
            requests: cause.requests,
            has_ids: cause.has_ids,
            trend: cause.trend,
            affected: cause.affected.into_iter().map(affected).collect(),
            fields: cause.fields.into_iter().map(field).collect(),
            query: cause.query,
            comparison: cause.comparison.map(|it| CauseComparison {
                query: it.query,
                of: it.of,
                pick: it.pick,
            }),
            evidence: cause.evidence.into_iter().map(evidence).collect(),
        }
    }
}
