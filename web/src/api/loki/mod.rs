//! Implements the query API of Loki ("Loki HTTP API" in its manual).

mod fields;
mod labels;
mod queries;
mod streams;
mod tail;

use axum::response::Response;
use needle_query::LogQl;
use serde::Serialize;
use serde_json::json;

use super::foreign::{Answer, Call, ForeignApi, plain_refusal};
use super::v1::response;
use crate::error::ApiError;

/// The release of Loki whose answers `make interop` compares with ours. Logs Drilldown chooses its
/// features by it.
const LOKI_VERSION: &str = "3.5.8";

pub(super) const API: ForeignApi = ForeignApi {
    prefix: "/loki/api/v1",
    routes: &[
        ("/query_range", "Lines or samples of a time range", |it| Box::pin(queries::range(it))),
        ("/query", "Samples of one time", |it| Box::pin(queries::instant(it))),
        ("/labels", "Names of stream labels", |it| Box::pin(labels::names(it))),
        ("/label/{name}/values", "Values of a stream label", |it| Box::pin(labels::values(it))),
        ("/series", "Labels of each stream", |it| Box::pin(labels::series(it))),
        ("/index/stats", "Streams, lines and bytes", |it| Box::pin(labels::stats(it))),
        ("/index/volume", "Bytes by labels", |it| Box::pin(labels::volume(it))),
        ("/index/volume_range", "Bytes by labels over time", |it| Box::pin(labels::volumes(it))),
        ("/detected_labels", "Labels and their cardinality", |it| Box::pin(labels::detected(it))),
        ("/detected_fields", "Fields of the newest lines", |it| Box::pin(fields::detected(it))),
        ("/detected_field/{name}/values", "Values of a field", |it| Box::pin(fields::values(it))),
        ("/patterns", "Patterns of lines", |it| Box::pin(fields::patterns(it))),
        ("/drilldown-limits", "Features for Logs Drilldown", |_| Box::pin(limits())),
        ("/tail", "New lines over a WebSocket", |it| Box::pin(tail::tail(it))),
    ],
    posted: &["/query_range", "/query", "/series"],
    refusal: plain_refusal,
};

async fn limits() -> Answer {
    let limits = json!({"volume_enabled": true, "discover_log_levels": true});
    let answer =
        json!({"limits": limits, "pattern_ingester_enabled": true, "version": LOKI_VERSION});
    Ok(response::json(|| answer).await)
}

/// The query in a parameter. Without one, all lines are meant.
async fn parsed(call: &Call, text: Option<&str>) -> Result<LogQl, ApiError> {
    let text = text.unwrap_or("{}").to_owned();
    call.translate(move || LogQl::parse(&text)).await
}

/// Grafana shows the warnings above the result.
async fn success<T: Serialize>(
    warnings: Vec<String>,
    data: impl FnOnce() -> T + Send + 'static,
) -> Response {
    #[derive(Serialize)]
    struct Success<T> {
        status: &'static str,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<String>,
        data: T,
    }
    response::json(move || Success { status: "success", warnings, data: data() }).await
}
