//! Documents `POST /api/v1/logs`. The ingest crate implements the route.

use serde::Deserialize;
use utoipa::ToSchema;

use crate::error::ErrorBody;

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
    /// The time zone of timestamps without one: `Europe/Berlin`, `+01:00`; UTC by default. It also
    /// decides what `CST` or `IST` means. The order of the lines tells the hour that occurs twice
    /// when clocks are put back.
    timezone: Option<String>,
}

/// The result of an import.
#[derive(ToSchema)]
#[expect(dead_code, reason = "describes the body; ingest writes it")]
pub(crate) struct ImportAnswer {
    /// Number of stored records.
    accepted: usize,
    /// How many of them an equal request had stored before; they are not stored again. Absent if
    /// there are none.
    repeats: Option<usize>,
    /// The lines that were not stored.
    rejected: Vec<RejectedLine>,
    /// Assumptions about the stored records. Absent if there are none.
    warning: Option<String>,
}

/// A line that was not stored.
#[derive(ToSchema)]
#[expect(dead_code, reason = "describes the body; ingest writes it")]
pub(crate) struct RejectedLine {
    /// The line number, starting at 1.
    line: usize,
    /// The reason, as text.
    reason: String,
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
        (status = 400, description = "No line could be read, or the time zone is unknown",
            body = ErrorBody),
        (status = 413, description = "The body is too long", body = ErrorBody),
        (status = 415, description = "Unknown content type or encoding", body = ErrorBody),
        (status = 429, description = "Too much data at once; `retry-after` says when to retry",
            body = ErrorBody),
        (status = 503, description = "The server cannot store records at the moment; `retry-after` \
            says when to retry", body = ErrorBody)
    )
)]
#[expect(dead_code, reason = "the route is ingest's")]
pub(crate) fn import_logs() {}
