//! Implements `GET /metrics/spans`, with the names of Tempo's metrics generator.

use std::fmt::Write as _;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use needle_query::{Counts, LATENCY_BOUNDS_S, SpanMetrics};

use crate::api::v1::parameters::CurrentTenant;
use crate::api::v1::response::blocking;
use crate::error::{ApiError, ErrorBody};
use crate::state::{Timeout, Web};

/// Returns the rates, errors and durations of the spans of a tenant, and of the calls between its
/// services, for Prometheus.
#[utoipa::path(
    get,
    path = "/metrics/spans",
    tag = "services",
    responses(
        (status = 200, description = "Counters and histograms", body = String, content_type = "text/plain"),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(super) async fn span_metrics(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
) -> Result<Response, ApiError> {
    let metrics = web.within(Timeout::default(), web.engine().span_metrics(&tenant)).await?;
    let text = blocking(move || exposition(&metrics)).await;
    Ok(([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response())
}

/// The labels of a group as they stand between braces, and its counters.
type Group<'m> = (String, &'m Counts);

/// The text format of Prometheus ("Exposition formats" in its manual).
fn exposition(metrics: &SpanMetrics) -> String {
    let quoted =
        |value: &str| value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    let spans = Vec::from_iter(metrics.spans().filter_map(|(labels, counts)| {
        let [service, name, kind, status] = labels[..] else { return None };
        let (service, name) = (quoted(service), quoted(name));
        let (kind, status) = (kind.to_uppercase(), status.to_uppercase());
        let labels = format!(
            "service=\"{service}\",span_name=\"{name}\",span_kind=\"SPAN_KIND_{kind}\",\
             status_code=\"STATUS_CODE_{status}\""
        );
        Some((labels, counts))
    }));
    let calls = Vec::from_iter(metrics.calls().filter_map(|(labels, counts)| {
        let [client, server] = labels[..] else { return None };
        Some((format!("client=\"{}\",server=\"{}\"", quoted(client), quoted(server)), counts))
    }));
    let (mut text, all) = (String::new(), |counts: &Counts| counts.buckets.iter().sum());
    counter(&mut text, ("traces_spanmetrics_calls_total", "Spans"), &spans, all);
    histogram(&mut text, ("traces_spanmetrics_latency", "Seconds that spans took"), &spans);
    counter(
        &mut text,
        ("traces_service_graph_request_total", "Calls between services"),
        &calls,
        all,
    );
    let failed = ("traces_service_graph_request_failed_total", "Calls with a failed span");
    counter(&mut text, failed, &calls, |counts| counts.failed);
    let seconds = ("traces_service_graph_request_server_seconds", "Seconds that the server took");
    histogram(&mut text, seconds, &calls);
    let (name, partial) = ("needle_span_metrics_partial_scrapes_total", metrics.partial_scrapes);
    counter(&mut text, (name, "Scrapes that have left out unreadable spans"), &[], all);
    _ = writeln!(text, "{name} {partial}");
    text
}

fn counter(
    text: &mut String,
    (name, help): (&str, &str),
    groups: &[Group<'_>],
    value: fn(&Counts) -> u64,
) {
    _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} counter");
    for (labels, counts) in groups {
        _ = writeln!(text, "{name}{{{labels}}} {}", value(counts));
    }
}

fn histogram(text: &mut String, (name, help): (&str, &str), groups: &[Group<'_>]) {
    _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} histogram");
    for (labels, counts) in groups {
        let (bounds, mut sum) = (LATENCY_BOUNDS_S.iter().map(f64::to_string), 0);
        for (bound, count) in bounds.chain(["+Inf".to_owned()]).zip(counts.buckets) {
            sum += count;
            _ = writeln!(text, "{name}_bucket{{{labels},le=\"{bound}\"}} {sum}");
        }
        _ = writeln!(
            text,
            "{name}_sum{{{labels}}} {}\n{name}_count{{{labels}}} {sum}",
            counts.seconds
        );
    }
}
