//! Implements `GET /api/v1/journey/{id}/export`: a whole journey as one file.

mod html;

use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use needle_api::record::Record;
use needle_query::model::{self, Tenant};
use needle_query::{Journey, JourneyRequest, QueryEngine, QueryError};
use serde::Deserialize;
use utoipa::IntoParams;

use super::{JourneyIdPath, JourneyParameters};
use crate::api::v1::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter};
use crate::api::v1::response::blocking;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// The server holds the file in memory, and a browser opens no larger one.
const RECORDS_MAX: usize = 200_000;
/// The records of one OTLP request, which a receiver limits in size.
const REQUEST_RECORDS: usize = 1_000;

/// Parameters of the file of a journey.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ExportParameters {
    /// `html`, the default, for a page that opens without a server or a network. `otlp` for all
    /// records, as OTLP requests in JSON, one a line.
    format: Option<String>,
    /// As for a journey.
    #[param(value_type = Option<bool>)]
    inferred: Option<String>,
    /// As for a journey.
    #[param(value_type = Option<bool>)]
    corrected: Option<String>,
}

/// The way in which a file is written.
struct FileFormat {
    content_type: &'static str,
    extension: &'static str,
    write: fn(Journey) -> String,
}

/// Returns a journey of up to 200,000 records as one file.
#[utoipa::path(
    get,
    path = "/api/v1/journey/{id}/export",
    tag = "journeys",
    params(("id" = String, Path, description = "Any id of the journey"), ExportParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The file", content(
            (String = "text/html"), (String = "application/x-ndjson")
        )),
        (status = 404, description = "No record has the id", body = ErrorBody),
        (status = 422, description = "The journey has too many records", body = ErrorBody)
    )
)]
pub(crate) async fn export(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    JourneyIdPath(id): JourneyIdPath,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<ExportParameters>,
) -> Result<Response, ApiError> {
    let ExportParameters { format, inferred, corrected } = parameters;
    let FileFormat { content_type, extension, write } = match format.as_deref() {
        None | Some("html") => FileFormat {
            content_type: "text/html; charset=utf-8",
            extension: "html",
            write: html::page,
        },
        Some("otlp") => FileFormat {
            content_type: "application/x-ndjson",
            extension: "otlp.jsonl",
            write: otlp_lines,
        },
        Some(other) => {
            let hint = "use html or otlp".to_owned();
            return Err(ApiError::Parameter { name: "format", value: other.to_owned(), hint });
        }
    };
    let parameters = JourneyParameters { inferred, corrected, ..JourneyParameters::default() };
    let request = parameters.request(id.clone())?;
    let Some(journey) = web.within(timeout, whole_journey(web.engine(), &tenant, request)).await?
    else {
        return Err(web.unknown_id(id));
    };
    let name = id.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let headers = [
        (header::CONTENT_TYPE, content_type.to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename=\"journey-{name}.{extension}\""),
        ),
    ];
    Ok((headers, blocking(move || write(journey)).await).into_response())
}

/// All pages of a journey as one.
async fn whole_journey(
    engine: &QueryEngine,
    tenant: &Tenant,
    request: JourneyRequest,
) -> Result<Option<Journey>, QueryError> {
    let Some(mut whole) = engine.journey(tenant, request.clone()).await? else { return Ok(None) };
    let records: usize = whole.services.iter().map(|service| service.spans + service.logs).sum();
    if records > RECORDS_MAX {
        return Err(QueryError::TooLarge(format!(
            "the journey has {records} records, and a file takes {RECORDS_MAX}: export the query \
             `* | where journey(id:ID)`"
        )));
    }
    while let Some(cursor) = whole.next_cursor.take() {
        let request = JourneyRequest { cursor: Some(cursor), ..request.clone() };
        let Some(page) = engine.journey(tenant, request).await? else { return Ok(None) };
        for node in page.nodes {
            // A node with many logs goes on in the next page.
            match whole.nodes.last_mut().filter(|last| last.node_id == node.node_id) {
                Some(last) => last.logs.extend(node.logs),
                None => whole.nodes.push(node),
            }
        }
        // A page adds the records that it could not read to the reasons of the whole journey.
        if page.head.completeness.reasons.len() > whole.completeness.reasons.len() {
            whole.head.completeness = page.head.completeness;
        }
        whole.next_cursor = page.next_cursor;
    }
    Ok(Some(whole))
}

fn otlp_lines(journey: Journey) -> String {
    let mut records = Vec::new();
    for node in journey.nodes {
        records.extend(node.span.map(model::Record::Span));
        for log in node.logs {
            records.push(log.record);
            records.extend(log.copies);
        }
    }
    // Of records with equal times, the one that arrived first comes first in a tree.
    records.sort_by_key(|record| record.common().record_id);
    let json = |record| serde_json::value::to_raw_value(&Record::from(record));
    let records = Vec::from_iter(records.into_iter().map(|it| json(it).expect("a record is JSON")));
    let requests = records.chunks(REQUEST_RECORDS).flat_map(|records| {
        needle_api::otlp::requests(records).expect("the API writes records that it can read")
    });
    requests.map(|request| request.to_string() + "\n").collect()
}
