//! Implements the query API of Jaeger: the JSON that its UI and Grafana read
//! (jaegertracing/jaeger, `cmd/query/app/http_handler.go`), and version 3 (jaeger-idl,
//! `proto/api_v3/query_service.proto`).

mod model;
mod search;

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use needle_query::model::UnixNanos;
use needle_query::{PeerNaming, Query, ServicesRequest, TraceView, quoted_text};
use serde_json::{Value, json};

use self::search::{OLD, V3, point, traces};
use super::foreign::{Answer, Call, ForeignApi, otlp};
use super::v1::response;
use crate::error::ApiError;

/// The time range of the dependencies, by default.
const LOOKBACK_MS: u64 = 86_400_000;

pub(super) const API: ForeignApi = ForeignApi {
    prefix: "/jaeger/api",
    routes: &[
        ("/services", "Services with spans", |it| Box::pin(services(it, false))),
        ("/services/{name}/operations", "Names of the spans of a service", |it| {
            Box::pin(names(it))
        }),
        ("/operations", "Names and kinds of spans", |it| Box::pin(operations(it, false))),
        ("/traces", "The newest traces with a matching span", |it| Box::pin(search(it, false))),
        ("/traces/{id}", "The journey of any id", |it| Box::pin(trace(it, false))),
        ("/dependencies", "Calls between services", |it| Box::pin(dependencies(it))),
    ],
    posted: &[],
    refusal: |status, message| {
        let errors = json!([{"code": status.as_u16(), "msg": message}]);
        (status, Json(envelope(Value::Null, errors))).into_response()
    },
};

pub(super) const API_V3: ForeignApi = ForeignApi {
    prefix: "/jaeger/api/v3",
    routes: &[
        ("/services", "Services with spans", |it| Box::pin(services(it, true))),
        ("/operations", "Names and kinds of spans", |it| Box::pin(operations(it, true))),
        ("/traces", "The newest traces with a matching span", |it| Box::pin(search(it, true))),
        ("/traces/{id}", "The journey of any id", |it| Box::pin(trace(it, true))),
    ],
    posted: &[],
    refusal: v3_refusal,
};

fn v3_refusal(status: StatusCode, message: String) -> Response {
    (status, Json(json!({"error": {"httpCode": status.as_u16(), "message": message}})))
        .into_response()
}

fn envelope(data: Value, errors: Value) -> Value {
    let total = data.as_array().map_or(0, Vec::len);
    let envelope = json!({"data": null, "total": total, "limit": 0, "offset": 0, "errors": errors});
    otlp::with_member(envelope, "data", data)
}

/// An answer of the old API, which has a place for what is missing.
async fn listed(data: impl FnOnce() -> Value + Send + 'static, warnings: Vec<String>) -> Answer {
    let errors = Vec::from_iter(warnings.iter().map(|warning| json!({"msg": warning})));
    let errors = json!(Some(errors).filter(|errors| !errors.is_empty()));
    Ok(response::json(|| envelope(data(), errors)).await)
}

/// The groups of a query on all spans, sorted, and why some are missing.
async fn groups(
    call: &Call,
    condition: &str,
    by: &str,
) -> Result<(Vec<Vec<String>>, Vec<String>), ApiError> {
    let query = Query::parse(&format!("kind:span {condition} | count() by {by}"))?;
    let table = call.table(query, (None, None)).await?;
    let texts = |row: &[needle_query::Cell<'_>]| {
        row.iter().map(|cell| cell.text().unwrap_or_default()).collect()
    };
    let mut groups: Vec<Vec<String>> = table.rows().map(|row| texts(&row)).collect();
    groups.sort();
    Ok((groups, call.reasons(&table.completeness)))
}

async fn services(call: Call, is_v3: bool) -> Answer {
    let (groups, warnings) = groups(&call, "", "service").await?;
    let names = Value::from_iter(groups.iter().map(|group| group[0].as_str()));
    if is_v3 {
        Ok(response::json(move || json!({"services": names})).await)
    } else {
        listed(|| names, warnings).await
    }
}

async fn names(call: Call) -> Answer {
    let service = format!("service:{}", quoted_text(call.required("name")?));
    let (groups, warnings) = groups(&call, &service, "span.name").await?;
    listed(move || groups.iter().map(|group| group[0].as_str()).collect(), warnings).await
}

async fn operations(call: Call, is_v3: bool) -> Answer {
    let service = format!("service:{}", quoted_text(call.required("service")?));
    let (mut groups, warnings) = groups(&call, &service, "span.name, span.kind").await?;
    let kind = call.get("span_kind");
    groups.retain(|group| kind.is_none_or(|kind| kind == group[1]));
    let all = Value::from_iter(groups.iter().map(|it| json!({"name": it[0], "spanKind": it[1]})));
    if is_v3 {
        Ok(response::json(move || json!({"operations": all})).await)
    } else {
        listed(|| all, warnings).await
    }
}

async fn shown(views: Vec<TraceView>, warnings: Vec<String>, is_v3: bool) -> Answer {
    if !is_v3 {
        return listed(move || views.iter().map(model::trace).collect(), warnings).await;
    }
    if views.is_empty() {
        return Ok(v3_refusal(StatusCode::NOT_FOUND, "No traces found".to_owned()));
    }
    let spans = Vec::from_iter(views.into_iter().flat_map(|view| view.spans));
    let result = move || otlp::json(&otlp::traces_data(&spans));
    Ok(response::json(move || otlp::with_member(json!({}), "result", result())).await)
}

/// A raw trace has only the spans that were sent, as they were sent (`raw_traces` in jaeger-idl).
fn refuse_raw(call: &Call) -> Result<(), ApiError> {
    call.refuse(&["raw", "raw_traces", "query.raw_traces"], "leave it out to get the journey")
}

async fn trace(call: Call, is_v3: bool) -> Answer {
    refuse_raw(&call)?;
    // Jaeger refuses an invalid time (`parseMicroseconds` in its `http_handler.go`).
    for name in if is_v3 { ["start_time", "end_time"] } else { ["start", "end"] } {
        point(&call, name)?;
    }
    let view = call.trace(call.required("id")?).await?;
    shown(vec![view], Vec::new(), is_v3).await
}

async fn search(call: Call, is_v3: bool) -> Answer {
    refuse_raw(&call)?;
    call.refuse(&["query.filter"], "use `query.attributes`")?;
    let (views, warnings) = traces(&call, if is_v3 { &V3 } else { &OLD }).await?;
    shown(views, warnings, is_v3).await
}

/// Only the calls between spans: the number of those that needle infers is an estimate.
async fn dependencies(call: Call) -> Answer {
    let nanos = |name, default: u64| -> Result<u64, ApiError> {
        let millis = call.get(name).map(str::parse).transpose();
        let millis = millis.map_err(|_| call.invalid(name, "give a number of milliseconds"))?;
        Ok(millis.unwrap_or(default).saturating_mul(1_000_000))
    };
    let end = nanos("endTs", UnixNanos::now().0.div_ceil(1_000_000))?;
    let start = Some(UnixNanos(end.saturating_sub(nanos("lookback", LOOKBACK_MS)?)));
    let request = ServicesRequest {
        query: Query::default(),
        start,
        end: Some(UnixNanos(end)),
        approximate: true,
    };
    let graph = call.engine.graph(&call.tenant, request, PeerNaming::Hosts).await?;
    let has_spans =
        |name: &String| graph.nodes.iter().any(|it| it.service == *name && it.spans > 0);
    let edges = graph.edges.iter().filter(|it| {
        it.confidence.is_none()
            && it.caller != it.callee
            && has_spans(&it.caller)
            && has_spans(&it.callee)
            && call.get("service").is_none_or(|name| name == it.caller || name == it.callee)
    });
    let edges =
        edges.map(|it| json!({"parent": it.caller, "child": it.callee, "callCount": it.calls}));
    let edges = Value::from_iter(edges);
    listed(|| edges, call.reasons(&graph.completeness)).await
}
