//! Implements `GET /api/v1/journey/{id}/export`: a whole journey as one file.

mod html;

use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use futures::stream;
use needle_api::record::Record;
use needle_api::{CompletenessState, Node, otlp};
use needle_query::model::{self, Span, Tenant};
use needle_query::{Journey, JourneyRequest, QueryError};
use serde::Deserialize;
use utoipa::IntoParams;

use super::{JourneyIdPath, JourneyParameters};
use crate::api::v1::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter};
use crate::api::v1::response::blocking;
use crate::error::{ApiError, ErrorBody};
use crate::state::{Timeout, Web};

/// A browser opens no larger file.
const RECORDS_MAX: usize = 200_000;
/// The records of one OTLP request, which a receiver limits in size.
const REQUEST_RECORDS: usize = 1_000;
const REQUEST_BYTES: usize = 4 << 20;
/// A part of a journey is in memory as records, as their JSON, and as the file.
const PART_COPIES: usize = 3;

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
    let is_html = match format.as_deref() {
        None | Some("html") => true,
        Some("otlp") => false,
        Some(other) => {
            let hint = "use html or otlp".to_owned();
            return Err(ApiError::Parameter { name: "format", value: other.to_owned(), hint });
        }
    };
    let parameters = JourneyParameters { inferred, corrected, ..JourneyParameters::default() };
    let request = parameters.request(id.clone())?;

    // A page of HTML has only one part, so that is as large as it may be.
    let bytes_max = web.engine().response_bytes_max() / PART_COPIES / if is_html { 1 } else { 4 };
    let parts = JourneyParts { web, tenant, request, timeout, bytes_max };
    let first = parts.read(None).await?;
    expect_exportable(&first, is_html)?;
    let (content_type, extension, body) = if is_html {
        let page = blocking(move || html::page(as_whole(first))).await;
        ("text/html; charset=utf-8", "html", Body::from(page))
    } else {
        ("application/x-ndjson", "otlp.jsonl", parts.into_otlp(first).await)
    };
    let name = id.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let headers = [
        (header::CONTENT_TYPE, content_type.to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename=\"journey-{name}.{extension}\""),
        ),
    ];
    Ok((headers, body).into_response())
}

/// Refuses a journey with too many records. OTLP cannot say that some are missing.
fn expect_exportable(journey: &Journey, is_html: bool) -> Result<(), QueryError> {
    let shown: usize = journey.services.iter().map(|service| service.spans + service.logs).sum();
    let omitted = journey.completeness.omitted.map_or(0, |omitted| omitted.spans + omitted.logs);
    if shown + omitted <= RECORDS_MAX && (is_html || omitted == 0) {
        return Ok(());
    }
    Err(QueryError::TooLarge(format!(
        "the journey has {} records, and a file takes {}: export the query \
         `* | where journey(id:ID)`",
        shown + omitted,
        shown.min(RECORDS_MAX)
    )))
}

/// The first part of a journey as all of it. It is partial if other parts follow.
fn as_whole(mut journey: Journey) -> Journey {
    if journey.next_cursor.is_some() {
        let records = journey.nodes.iter().map(|it| it.logs.len() + usize::from(it.is_span));
        let records: usize = records.sum();
        journey.head.completeness.state = CompletenessState::Partial;
        journey.head.completeness.reasons.push(format!(
            "the records are too large for one page, and these are the first {records}: the format \
             otlp has all"
        ));
    }
    journey
}

/// Reads a journey in *parts*: as many pages as may be in memory at once.
struct JourneyParts {
    web: Web,
    tenant: Tenant,
    request: JourneyRequest,
    timeout: Timeout,
    /// A part ends with the page that reaches this size.
    bytes_max: usize,
}

impl JourneyParts {
    /// The part that begins at a cursor, as one page.
    async fn read(&self, cursor: Option<String>) -> Result<Journey, ApiError> {
        let part = self.web.within(self.timeout, self.join_pages(cursor)).await?;
        part.ok_or_else(|| self.web.unknown_id(self.request.id.clone()))
    }

    async fn join_pages(&self, cursor: Option<String>) -> Result<Option<Journey>, QueryError> {
        let (engine, tenant) = (self.web.engine(), &self.tenant);
        let page_at =
            |cursor| engine.journey(tenant, JourneyRequest { cursor, ..self.request.clone() });
        let Some(mut part) = page_at(cursor).await? else { return Ok(None) };
        let mut bytes = record_bytes(&part.nodes);
        while bytes < self.bytes_max
            && let Some(cursor) = part.next_cursor.take()
        {
            let Some(page) = page_at(Some(cursor)).await? else { return Ok(None) };
            bytes += record_bytes(&page.nodes);
            for node in page.nodes {
                // A node with many logs goes on in the next page.
                match part.nodes.last_mut().filter(|last| last.node_id == node.node_id) {
                    Some(last) => last.logs.extend(node.logs),
                    None => part.nodes.push(node),
                }
            }
            // A page adds the records that it could not read to the reasons of the whole journey.
            if page.head.completeness.reasons.len() > part.completeness.reasons.len() {
                part.head.completeness = page.head.completeness;
            }
            part.next_cursor = page.next_cursor;
        }
        engine.hold_response(tenant, PART_COPIES * bytes).await;
        Ok(Some(part))
    }

    /// The records of all parts. A later part is read when the client has taken the one before it.
    /// If that fails, the response breaks off.
    async fn into_otlp(self, first: Journey) -> Body {
        if first.next_cursor.is_none() {
            return Body::from(blocking(move || otlp_lines(first)).await);
        }
        let next = |(parts, next): (JourneyParts, NextPart)| async move {
            let part = match next {
                NextPart::Read(part) => *part,
                NextPart::At(None, _) => return Ok(None),
                NextPart::At(cursor, last_node) => {
                    let mut part = parts.read(cursor).await.map_err(|error| error.to_string())?;
                    // A node that goes on repeats its span.
                    let first = part.nodes.first_mut();
                    let same = first.filter(|node| Some(&node.node_id) == last_node.as_ref());
                    same.into_iter().for_each(|node| node.span = None);
                    part
                }
            };
            let last_node = part.nodes.last().map(|node| node.node_id.clone());
            let next = NextPart::At(part.next_cursor.clone(), last_node);
            Ok::<_, String>(Some((blocking(move || otlp_lines(part)).await, (parts, next))))
        };
        Body::from_stream(stream::try_unfold((self, NextPart::Read(Box::new(first))), next))
    }
}

enum NextPart {
    Read(Box<Journey>),
    /// Its cursor, and the last node of the part before it.
    At(Option<String>, Option<Arc<str>>),
}

/// The size of the records of some nodes.
fn record_bytes(nodes: &[Node]) -> usize {
    let spans = nodes.iter().filter_map(|node| node.span.as_deref()).map(Span::size_bytes);
    let logs = nodes.iter().flat_map(|node| &node.logs);
    let logs = logs.flat_map(|log| log.copies.iter().chain([&log.record]));
    spans.chain(logs.map(model::Record::size_bytes)).sum()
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
    let (mut count, mut bytes) = (0, 0);
    let requests = records.chunk_by(|last, _| {
        (count, bytes) = (count + 1, bytes + last.size_bytes());
        let has_room = count < REQUEST_RECORDS && bytes < REQUEST_BYTES;
        if !has_room {
            (count, bytes) = (0, 0);
        }
        has_room
    });
    let request = |record: &model::Record| otlp::request(&Record::from(record.clone()));
    let requests = requests.flat_map(|records| otlp::joined(records.iter().map(request).collect()));
    requests.map(|request| request.to_string() + "\n").collect()
}
