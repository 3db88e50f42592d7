//! Documents `POST /api/v1/logs`. The ingest crate implements the route.

use std::collections::HashMap;

use needle_api::ImportAnswer;
use serde::Deserialize;
use utoipa::ToSchema;

/// Parameters of an import.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "describes the parameters; ingest reads it")]
pub(crate) struct ImportParameters {
    /// The service of records that do not state one and have no envelope that names one.
    service: Option<String>,
    /// The service of records for which nothing else names one, not even the name of a logger.
    default_service: Option<String>,
    /// `raw` stores each line as it was sent, and only finds its ids. By default the server tells
    /// the format from the lines.
    format: Option<String>,
    /// The character set of the body, by its label in the WHATWG Encoding Standard: `gbk`. By
    /// default the server tells it from the bytes.
    encoding: Option<String>,
    /// The time zone of timestamps without one: `Europe/Berlin`, `+01:00`. By default that of the
    /// source's format, or else UTC. It also decides what `CST` or `IST` means. The order of the
    /// lines tells the hour that occurs twice when clocks are put back.
    timezone: Option<String>,
    /// Any name for a pipe or a file whose lines are sent as they are written. A stack trace may
    /// then go on in the next request with that name.
    stream: Option<String>,
    /// The zone of the sender's machine. It counts if the lines of a stream show its offset.
    machine_zone: Option<String>,
    /// What `needle send` has learned from its file. The form may change between releases.
    learned: Option<String>,
}

/// Why an import failed: a `google.rpc.Status`, as in OTLP.
#[derive(ToSchema)]
#[expect(dead_code, reason = "describes the body; ingest writes it")]
pub(crate) struct ImportError {
    /// The status code of gRPC.
    code: u32,
    /// What is wrong, and what to do about it.
    message: String,
    /// A `google.rpc.RetryInfo` if the client may retry, a `google.rpc.BadRequest` for status 400.
    details: Vec<HashMap<String, serde_json::Value>>,
}

/// Imports logs: a JSON object, an array of objects, one object per line, or lines of plain text.
///
/// These keys are recognized (the first one in this order is used): time `timestamp time ts
/// @timestamp date`, text `message msg body log`, level `level severity lvl log.level`, service
/// `service service.name app application logger_service`. All other keys become attributes.
///
/// Parameters `attr.KEY=VALUE` and `resource.KEY=VALUE` give each record an attribute, or an
/// attribute of its resource.
#[utoipa::path(
    post,
    path = "/api/v1/logs",
    tag = "import",
    security(("token" = ["ingest"])),
    params(ImportParameters, ("idempotency-key" = Option<String>, Header, description = "Requests \
        with the same key are stored once")),
    request_body(
        description = "Records; gzip by `content-encoding`",
        content((serde_json::Value = "application/json"), (String = "application/x-ndjson"),
            (String = "text/plain"))
    ),
    responses(
        (status = 200, description = "The records are stored, except for the listed lines",
            body = ImportAnswer),
        (status = 400, description = "No line could be read, or a parameter is invalid",
            body = ImportError),
        (status = 401, description = "The token is missing or not valid", body = ImportError),
        (status = 403, description = "The token lacks the scope, or the request comes from \
            another website", body = ImportError),
        (status = 413, description = "The body is too long", body = ImportError),
        (status = 415, description = "Unknown content type or encoding", body = ImportError),
        (status = 429, description = "Too many wrong tokens; `retry-after` says when to retry",
            body = ImportError),
        (status = 500, description = "An error of the server", body = ImportError),
        (status = 503, description = "The server cannot store records at the moment, the tenant \
            sends too fast, or the body arrived too slowly; `retry-after` says when to retry",
            body = ImportError)
    )
)]
pub(crate) async fn import_logs() {}
