//! Implements `GET /api/v1/services`.

use std::collections::BTreeMap;

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, boolean, non_empty, time_range,
};
use super::response;
use super::time::Rfc3339Time;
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

/// The services with matching records in the time range.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ServicesAnswer {
    /// The services, by name.
    services: Vec<Service>,
    /// With `baseline`: the services that have matching records only in the earlier time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    silent: Option<Vec<Service>>,
    /// Length of the time range in seconds.
    seconds: f64,
    /// Notes on the query. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// The statistics of a service.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct Service {
    /// `service.name`.
    name: String,
    /// Number of spans.
    spans: u64,
    /// Number of logs.
    logs: u64,
    /// Number of spans with status error, plus logs of severity error and above.
    errors: u64,
    /// Records per second.
    rate: f64,
    /// Errors per record, from 0 to 1.
    error_ratio: f64,
    /// Median duration in nanoseconds: of its server and consumer spans, or of all spans if it has
    /// none of these.
    #[schema(required)]
    p50_ns: Option<i64>,
    /// 95th percentile of the duration.
    #[schema(required)]
    p95_ns: Option<i64>,
    /// 99th percentile of the duration.
    #[schema(required)]
    p99_ns: Option<i64>,
    /// Whether the percentiles are exact. With millions of durations, the error is up to half a
    /// percent.
    percentiles_exact: bool,
    /// Time of the last record.
    last_seen: Rfc3339Time,
    /// The records that stand for its requests. Null if it has none in the time range.
    #[schema(required)]
    requests_from: Option<RequestSource>,
    /// Number of requests: the records that `is:request` finds.
    requests: u64,
    /// Number of failed requests: the records that `is:failed` finds.
    failed_requests: u64,
    /// Requests per second.
    request_rate: f64,
    /// Failed requests per request, from 0 to 1. Null without requests.
    #[schema(required)]
    failed_share: Option<f64>,
    /// Median duration of the requests in nanoseconds. Null if none of them has a duration.
    #[schema(required)]
    request_p50_ns: Option<i64>,
    /// 95th percentile of their duration.
    #[schema(required)]
    request_p95_ns: Option<i64>,
    /// 99th percentile of their duration.
    #[schema(required)]
    request_p99_ns: Option<i64>,
    /// Whether these percentiles are exact, like `percentiles_exact`.
    request_percentiles_exact: bool,
    /// With `baseline`: the service in the earlier time, if it has matching records there.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, no_recursion)]
    before: Option<Box<Service>>,
    /// With `baseline`: how much worse it is. Without `before`, its percentage of errors.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    change: Option<f64>,
    /// With `baseline`: whether a clearly larger share of it fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    has_more_errors: Option<bool>,
    /// With `baseline`: whether its requests take clearly longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    is_slower: Option<bool>,
}

/// The records that stand for the requests of a service: the first of these that it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RequestSource {
    /// Server and consumer spans.
    ServerSpans,
    /// Internal spans and spans without a kind whose parent is no span of the same service.
    EntrySpans,
    /// Logs with the method, the path and the status of an HTTP request.
    AccessLines,
    /// One log for each request id or trace id.
    LogIds,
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
            None => Ok(query::ServicesAnswer::default()),
        }
    };
    let both = futures::future::try_join(engine.services(&tenant, request), before);
    let (now, before) = web.within(timeout, both).await?;
    Ok(response::json(move || match has_baseline {
        true => ServicesAnswer::compared(now, before),
        false => ServicesAnswer::from(now),
    })
    .await)
}

impl ServicesAnswer {
    fn compared(mut now: query::ServicesAnswer, before: query::ServicesAnswer) -> ServicesAnswer {
        now.completeness.include(before.completeness);
        let mut earlier =
            BTreeMap::from_iter(before.services.into_iter().map(|it| (it.name.clone(), it)));
        let services = std::mem::take(&mut now.services).into_iter().map(|service| {
            let before = earlier.remove(&service.name);
            let change = query::ServiceChange::of(&service, before.as_ref());
            Service {
                before: before.map(|before| Box::new(before.into())),
                change: Some(change.score),
                has_more_errors: Some(change.has_more_errors),
                is_slower: Some(change.is_slower),
                ..service.into()
            }
        });
        let services = services.collect();
        let silent = Some(earlier.into_values().map(Service::from).collect());
        ServicesAnswer { services, silent, ..now.into() }
    }
}

impl From<query::ServicesAnswer> for ServicesAnswer {
    fn from(answer: query::ServicesAnswer) -> ServicesAnswer {
        let query::ServicesAnswer { services, seconds, notes, completeness } = answer;
        ServicesAnswer {
            services: services.into_iter().map(Service::from).collect(),
            silent: None,
            seconds,
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::ServiceSummary> for Service {
    fn from(service: query::ServiceSummary) -> Service {
        let query::ServiceSummary {
            name,
            spans,
            logs,
            errors,
            rate,
            error_ratio,
            p50_ns,
            p95_ns,
            p99_ns,
            exact,
            last_seen,
            requests,
        } = service;
        Service {
            name,
            spans,
            logs,
            errors,
            rate,
            error_ratio,
            p50_ns,
            p95_ns,
            p99_ns,
            percentiles_exact: exact,
            last_seen: last_seen.into(),
            requests_from: requests.source.map(RequestSource::from),
            requests: requests.count,
            failed_requests: requests.failed,
            request_rate: requests.rate,
            failed_share: requests.failed_share,
            request_p50_ns: requests.percentiles.p50_ns,
            request_p95_ns: requests.percentiles.p95_ns,
            request_p99_ns: requests.percentiles.p99_ns,
            request_percentiles_exact: requests.percentiles.exact,
            before: None,
            change: None,
            has_more_errors: None,
            is_slower: None,
        }
    }
}

impl From<query::RequestSource> for RequestSource {
    fn from(source: query::RequestSource) -> RequestSource {
        match source {
            query::RequestSource::ServerSpans => RequestSource::ServerSpans,
            query::RequestSource::EntrySpans => RequestSource::EntrySpans,
            query::RequestSource::AccessLines => RequestSource::AccessLines,
            query::RequestSource::LogIds => RequestSource::LogIds,
        }
    }
}
