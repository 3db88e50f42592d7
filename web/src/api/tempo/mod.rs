//! Implements the query API of Tempo ("Tempo HTTP API" in its manual). Its JSON is that of protobuf
//! (grafana/tempo, `pkg/tempopb/tempo.proto`), and Grafana refuses a field that is not there.

mod exemplars;
mod metrics;
mod search;
mod span_sets;
mod tags;
mod traces;

use axum::response::IntoResponse as _;
use needle_query::TraceQl;
use needle_query::model::{UnixNanos, Value};
use serde_json::{Value as Json, json};

use super::foreign::{Call, ForeignApi, plain_refusal};
use crate::error::ApiError;

pub(super) const API: ForeignApi = ForeignApi {
    prefix: "/tempo/api",
    routes: &[
        ("/echo", "The word echo", |_| Box::pin(async { Ok("echo".into_response()) })),
        ("/traces/{id}", "The journey of any id", |it| Box::pin(traces::trace(it, false))),
        ("/v2/traces/{id}", "The journey of any id", |it| Box::pin(traces::trace(it, true))),
        ("/search", "The newest traces with matching spans", |it| Box::pin(search::search(it))),
        ("/search/tags", "Names of attributes", |it| Box::pin(tags::names(it, false))),
        ("/v2/search/tags", "Names of attributes by scope", |it| Box::pin(tags::names(it, true))),
        ("/search/tag/{name}/values", "Values of an attribute", |it| {
            Box::pin(tags::values(it, false))
        }),
        ("/v2/search/tag/{name}/values", "Typed values of an attribute", |it| {
            Box::pin(tags::values(it, true))
        }),
        ("/metrics/query_range", "Samples of a time range", |it| Box::pin(metrics::range(it))),
        ("/metrics/query", "One sample for a time range", |it| Box::pin(metrics::instant(it))),
    ],
    posted: &[],
    refusal: plain_refusal,
};

/// A value of an answer is in memory as it was read, twice as JSON, and twice in the text of that.
const VALUE_COPIES: usize = 6;

async fn parsed(call: &Call) -> Result<TraceQl, ApiError> {
    let text = call.get("q").or(call.get("query")).unwrap_or_default().to_owned();
    call.translate(move || TraceQl::parse(&text)).await
}

/// The time range of a search, with its end. Without one, all spans are meant.
fn range(call: &Call) -> Result<(Option<UnixNanos>, Option<UnixNanos>), ApiError> {
    let [start, end] =
        [call.time_ns("start")?, call.time_ns("end")?].map(|it| it.filter(|it| *it > 0));
    let since = call.duration_ns("since")?;
    let until = || end.unwrap_or(i64::MAX).min(UnixNanos::now().saturating_i64());
    let start = start.or(since.map(|since| (until() - since).max(0)));
    Ok((
        start.map(UnixNanos::from_column),
        end.map(|end| UnixNanos::from_column(end.saturating_add(1))),
    ))
}

/// A key and its value, as OTLP has them. Grafana shows lists and objects only as text.
fn key_value(key: &str, value: &Value) -> Json {
    let value = match value {
        Value::Int(number) => json!({"intValue": number.to_string()}),
        Value::Double(number) if number.is_finite() => json!({"doubleValue": number}),
        Value::Bool(truth) => json!({"boolValue": truth}),
        other => json!({"stringValue": other.text()}),
    };
    json!({"key": key, "value": value})
}

/// An answer that lacks some data has a job that is not completed.
fn jobs(warnings: &[String]) -> Json {
    json!({"completedJobs": 1, "totalJobs": if warnings.is_empty() { 1 } else { 2 }})
}
