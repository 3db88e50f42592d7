//! Translates Jaeger's search. As there, one span has to fulfil all conditions.

use futures::{StreamExt as _, TryStreamExt as _};
use needle_query::model::UnixNanos;
use needle_query::{LogQl, Query, TraceDetail, TraceView, attribute_condition, quoted_text};
use serde_json::{Map, Value};

use crate::api::foreign::{ANSWER_SPANS_MAX, Call};
use crate::error::ApiError;

/// The traces of an answer and the time range, by default.
const TRACES: usize = 100;
const LOOKBACK_NS: u64 = 2 * 86_400_000_000_000;
/// Journeys that are stitched at the same time.
const JOURNEYS_AT_ONCE: usize = 4;

/// The names of the parameters in one version of the API. Jaeger's search ignores `lookback`, which
/// its UI sends, `offset` and `spanKind` (`parseTraceQueryParams` in its `query_parser.go`).
pub(super) struct Names {
    service: &'static str,
    operation: &'static str,
    tags: &'static str,
    durations: [&'static str; 2],
    times: [&'static str; 2],
    limits: [&'static str; 2],
}

pub(super) const OLD: Names = Names {
    service: "service",
    operation: "operation",
    tags: "tags",
    durations: ["minDuration", "maxDuration"],
    times: ["start", "end"],
    limits: ["limit", "limit"],
};
pub(super) const V3: Names = Names {
    service: "query.service_name",
    operation: "query.operation_name",
    tags: "query.attributes",
    durations: ["query.duration_min", "query.duration_max"],
    times: ["query.start_time_min", "query.start_time_max"],
    limits: ["query.search_depth", "query.num_traces"],
};

/// The traces of a search, newest first, and why some are missing.
pub(super) async fn traces(
    call: &Call,
    names: &Names,
) -> Result<(Vec<TraceView>, Vec<String>), ApiError> {
    let (mut ids, mut warnings) =
        (Vec::from_iter(call.all("traceID").map(str::to_owned)), Vec::new());
    let engine = if ids.is_empty() { call.engine.for_journey_list() } else { call.engine.clone() };
    if ids.is_empty() {
        let end = point(call, names.times[1])?.unwrap_or(UnixNanos::now());
        let start =
            point(call, names.times[0])?.unwrap_or(UnixNanos(end.0.saturating_sub(LOOKBACK_NS)));
        let range = (Some(start), Some(end.saturating_add_signed(1)));
        let limit = call.limit(names.limits[0], call.limit(names.limits[1], TRACES)?)?;
        let text = condition(call, names)?;
        let query = call.translate(move || Query::parse(&text)).await?;
        let found;
        (found, warnings) = call.newest_traces(query, range, limit).await?;
        ids.extend(found.iter().map(ToString::to_string));
    }
    let views = Vec::from_iter(
        ids.iter().map(|id| engine.trace_view(&call.tenant, id, TraceDetail::Whole)),
    );
    let mut views = futures::stream::iter(views).buffered(JOURNEYS_AT_ONCE);
    let (mut found, mut spans, mut bytes) = (Vec::<TraceView>::new(), 0, 0);
    let bytes_max = engine.response_bytes_max();
    for (at, id) in ids.iter().enumerate() {
        if spans >= ANSWER_SPANS_MAX || bytes >= bytes_max {
            let warning = format!("these are the first {spans} spans: ask for fewer traces");
            found.last_mut().into_iter().for_each(|last| last.mark_cut(warning.clone()));
            warnings.push(warning);
            break;
        }
        match views.try_next().await?.flatten() {
            Some(mut view) => {
                // A very large trace leaves room for those after it.
                view.truncate((bytes_max - bytes) / (ids.len() - at).min(2));
                (spans, bytes) = (spans + view.spans.len(), bytes + view.response_bytes());
                found.push(view);
            }
            None => warnings.push(format!("trace not found: {id}")),
        }
    }
    drop(views);
    engine.hold_response(&call.tenant, bytes).await;
    Ok((found, warnings))
}

/// Microseconds since 1970, or RFC 3339.
pub(super) fn point(call: &Call, name: &'static str) -> Result<Option<UnixNanos>, ApiError> {
    let read = |text: &str| match text.parse::<u64>() {
        Ok(micros) => Ok(UnixNanos(micros.saturating_mul(1_000))),
        Err(_) => needle_api::time::parse(text)
            .map_err(|_| call.invalid(name, "give microseconds or RFC 3339")),
    };
    call.get(name).map(read).transpose()
}

fn condition(call: &Call, names: &Names) -> Result<String, ApiError> {
    let mut terms =
        vec![format!("kind:span service:{}", quoted_text(call.required(names.service)?))];
    terms.extend(call.get(names.operation).map(|name| format!("span.name:{}", quoted_text(name))));
    for (name, operator) in names.durations.into_iter().zip([">=", "<="]) {
        let invalid = || call.invalid(name, "give a duration such as 1.5s");
        let nanos =
            call.get(name).map(|it| LogQl::duration_ns(it).ok_or_else(invalid)).transpose()?;
        terms.extend(
            nanos.filter(|it| *it > 0).map(|it| format!("needle.duration{operator}{it}ns")),
        );
    }
    for pair in call.all("tag") {
        let (key, value) =
            pair.split_once(':').ok_or_else(|| call.invalid("tag", "write key:value"))?;
        terms.push(tag(key, value));
    }
    for (name, value) in call.parameters() {
        let key = name.strip_prefix("query.attributes[").and_then(|it| it.strip_suffix(']'));
        terms.extend(key.map(|key| tag(key, value)));
    }
    for object in call.all(names.tags) {
        let tags: Map<String, Value> = serde_json::from_str(object).map_err(|_| {
            call.invalid(names.tags, "give a JSON object such as {\"error\":\"true\"}")
        })?;
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        terms.extend(tags.iter().map(|(key, value)| tag(key, &text(value))));
    }
    Ok(terms.join(" "))
}

/// A tag of a span or of its process, or a field of one of its logs. Some tags stand for a field
/// of OTLP.
fn tag(key: &str, value: &str) -> String {
    const KINDS: [&str; 5] = ["server", "client", "internal", "producer", "consumer"];
    let own = match (key, value) {
        ("error", "true") | ("otel.status_code", "ERROR") => "needle.status:error".to_owned(),
        ("error", "false") => return "-needle.status:error".to_owned(),
        ("otel.status_code", "OK") => "needle.status:ok".to_owned(),
        ("otel.status_description", _) => format!("status_message:{}", quoted_text(value)),
        ("span.kind", _) if KINDS.contains(&value) => format!("span.kind:{value}"),
        ("otel.scope.name", _) => format!("scope.name:{}", quoted_text(value)),
        ("otel.scope.version", _) => format!("scope.version:{}", quoted_text(value)),
        ("event", _) => format!("event.name:{}", quoted_text(value)),
        _ => return attribute_condition(key, value),
    };
    format!("({own} OR {})", attribute_condition(key, value))
}
