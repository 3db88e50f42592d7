//! Returns a journey as a trace.

use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse as _;
use base64::Engine as _;
use needle_query::model::{SpanId, SpanKind, StatusCode, TraceId};
use opentelemetry_proto::tonic::trace::v1::TracesData;
use prost::Message;
use serde_json::{Value, json};

use crate::api::foreign::{Answer, Call, otlp};
use crate::api::v1::response;
use crate::error::ApiError;

const PROTOBUF: &str = "application/protobuf";

/// Tempo's `TraceByIDResponse`.
#[derive(Message)]
struct TraceResponse {
    #[prost(message, optional, tag = "1")]
    trace: Option<TracesData>,
    /// 1 if it is partial.
    #[prost(int32, tag = "3")]
    status: i32,
    #[prost(string, tag = "4")]
    message: String,
}

pub(super) async fn trace(call: Call, is_wrapped: bool) -> Answer {
    refuse_selection(&call)?;
    check_blocks(&call)?;
    let id = call.required("id")?;
    let view = call.trace(id).await?;
    let (is_partial, message) = (!view.warnings.is_empty(), view.warnings.join("; "));
    if call.header("accept").contains(PROTOBUF) {
        let body = response::blocking(move || match otlp::traces_data(&view.spans) {
            data if is_wrapped => {
                TraceResponse { trace: Some(data), status: is_partial.into(), message }
                    .encode_to_vec()
            }
            data => data.encode_to_vec(),
        });
        return Ok(([(CONTENT_TYPE, PROTOBUF)], body.await).into_response());
    }
    let answer = move || {
        let mut trace = otlp::json(&otlp::traces_data(&view.spans));
        as_protobuf_json(&mut trace);
        match (is_wrapped, is_partial) {
            (false, _) => otlp::with_member(json!({}), "batches", trace["resourceSpans"].take()),
            (true, false) => otlp::with_member(json!({}), "trace", trace),
            (true, true) => {
                let partial = json!({"trace": null, "status": "PARTIAL", "message": message});
                otlp::with_member(partial, "trace", trace)
            }
        }
    };
    Ok(response::json(answer).await)
}

/// Refuses the parameters with which Tempo returns a part of a trace ("Query V2" in its HTTP API).
/// `keep_hierarchy` and the depths only extend the matches of `q`. Grafana sends
/// `span_pruning=true` by default (grafana-tempo-datasource, `pkg/tempo/trace.go`), so only its
/// options are refused.
fn refuse_selection(call: &Call) -> Result<(), ApiError> {
    let is_empty = |filter: &str| filter.chars().all(|it| it.is_whitespace() || "{}".contains(it));
    if !call.all("q").all(is_empty) {
        return Err(call.invalid("q", "a filter on one trace is not supported: leave it out"));
    }
    if call.get("span_pruning") == Some("false") {
        return Ok(());
    }
    let options =
        ["span_pruning_group_by", "span_pruning_min_spans", "span_pruning_max_parent_depth"];
    call.refuse(&options, "leave it out to get each span")
}

/// Checks the parameters that choose the blocks of Tempo (`ParseTraceByIDRequest` in its
/// `pkg/api/http.go`). `start` and `end` only save work there, and select no spans.
fn check_blocks(call: &Call) -> Result<(), ApiError> {
    const INSTEAD: &str = "leave it out to search all records";
    if let (Some(start), Some(end)) = (call.time_ns("start")?, call.time_ns("end")?)
        && start > end
    {
        return Err(call.invalid("start", "it is after `end`: swap the two"));
    }
    if call.get("mode") != Some("all") {
        call.refuse(&["mode"], INSTEAD)?;
    }
    call.refuse(&["blockStart", "blockEnd", "blocks"], INSTEAD)
}

/// Unlike OTLP, the JSON of protobuf has ids in base64 and the values of enums by name.
fn as_protobuf_json(json: &mut Value) {
    let base64 = |bytes: &[u8]| json!(base64::engine::general_purpose::STANDARD.encode(bytes));
    match json {
        Value::Array(all) => all.iter_mut().for_each(as_protobuf_json),
        Value::Object(members) => {
            for (key, value) in members {
                let (hex, number) =
                    (value.as_str().unwrap_or_default(), value.as_i64().unwrap_or(0) as i32);
                let named =
                    |prefix: &str, name: &str| json!(prefix.to_owned() + &name.to_uppercase());
                *value = match key.as_str() {
                    "traceId" => base64(&TraceId::from_hex(hex).map_or([0; 16], |id| id.0)),
                    "spanId" | "parentSpanId" => {
                        base64(&SpanId::from_hex(hex).map_or([0; 8], |id| id.0))
                    }
                    "kind" => named("SPAN_KIND_", SpanKind(number).name()),
                    "code" => named("STATUS_CODE_", StatusCode(number).name()),
                    _ => {
                        as_protobuf_json(value);
                        continue;
                    }
                };
            }
        }
        _ => {}
    }
}
