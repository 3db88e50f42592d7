//! Receives log lines at `POST /api/v1/logs`. Its errors are those of OTLP in JSON.

use std::collections::BTreeMap;

use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, Request, State};
use axum::response::Response;
use axum::routing::post;
use http::{HeaderMap, StatusCode};
use needle_api::{ImportAnswer, RejectedLine};
use needle_storage::BodyFormat;
use serde::Deserialize;
use serde_json::json;

use super::source::{HttpSource, Source};
use crate::error::IngestError;
use crate::lines::{decode, options_of};
use crate::otlp::http::{deny, wrong_method};
use crate::request::{Reading, json_response, media_type, with_deleted};
use crate::service::{ExportResult, Ingest};

pub(super) static SOURCE: Source = Source {
    name: "api",
    title: "log lines",
    paths: &["/api/v1/logs"],
    formats: &[(BodyFormat::JsonLogs, decode), (BodyFormat::TextLogs, decode)],
    http: Some(HttpSource {
        routes: || {
            let methods = post(push).fallback(wrong_method);
            Router::new().route("/api/v1/logs", methods.clone()).route("/api/v1/logs/", methods)
        },
        open_routes: Router::new,
        refusal: |error| deny(&HeaderMap::new(), error),
    }),
    ..Source::NONE
};

/// The number of rejected lines that a response lists. The others are counted in `rejected_more`.
const REJECTED_LISTED_MAX: usize = 1000;

/// Query parameters of `POST /api/v1/logs`.
#[derive(Debug, Default, Deserialize)]
struct Parameters {
    service: Option<String>,
    timezone: Option<String>,
    /// The others that the reader of lines knows.
    #[serde(skip)]
    options: Vec<(String, String)>,
}

impl Parameters {
    fn of(request: &Request) -> Result<Parameters, IngestError> {
        let invalid = |error: QueryRejection| IngestError::Parameter(error.to_string());
        let Query(parameters) =
            Query::<Parameters>::try_from_uri(request.uri()).map_err(invalid)?;
        let Query(pairs) = Query::try_from_uri(request.uri()).map_err(invalid)?;
        Ok(Parameters { options: options_of(pairs).map_err(IngestError::Parameter)?, ..parameters })
    }
}

async fn push(State(ingest): State<Ingest>, request: Request) -> Response {
    // All JSON types share one parser, which recognizes the format of each line. `curl -d` sends
    // the type of a form for any data, and many clients send no type.
    let format = match media_type(request.headers()).as_str() {
        "application/json"
        | "application/x-ndjson"
        | "application/ndjson"
        | "application/jsonl"
        | "application/x-jsonlines"
        | "application/json-lines"
        | "application/json-seq"
        | "application/stream+json"
        | "text/json" => Ok(BodyFormat::JsonLogs),
        "text/plain"
        | "text/csv"
        | "application/octet-stream"
        | "application/x-www-form-urlencoded"
        | "" => Ok(BodyFormat::TextLogs),
        other => Err(IngestError::ContentType {
            given: other.to_owned(),
            wanted: "application/json, application/x-ndjson or text/plain",
        }),
    };
    let received = async {
        let (format, Parameters { service, timezone, options }) =
            (format?, Parameters::of(&request)?);
        let [service, timezone] = [service, timezone].map(|it| it.filter(|it| !it.is_empty()));
        let is_stream = options.iter().any(|(name, _)| name == crate::notes::STREAM);
        let reading = Reading { service, timezone, options, ..Reading::of(format) };
        let received = ingest.receive_http(SOURCE.transport(), request, reading).await?;
        // A stream has the empty lines of a stack trace too, and a runtime wraps them.
        let may_be_blank = is_stream
            || received.body.get(10) == Some(&b'T')
            || received.body.starts_with(b"{\"log\"");
        let result = received.result.usable("line")?;
        Some(result).filter(|it| it.accepted > 0 || may_be_blank).ok_or(IngestError::Nothing)
    };
    match received.await {
        Ok(result) => {
            let deleted = result.deleted;
            with_deleted(json_response(StatusCode::OK, json!(answer(result)).to_string()), deleted)
        }
        Err(error) => ingest.refuse_http(&SOURCE, &error),
    }
}

fn answer(result: ExportResult) -> ImportAnswer {
    let ExportResult { accepted, repeats, dropped, rejections, warning, forms, .. } = result;
    let listed = rejections.first.into_iter().take(REJECTED_LISTED_MAX);
    let rejected =
        Vec::from_iter(listed.map(|it| RejectedLine { line: it.place, reason: it.reason }));
    let if_any = |count: usize| (count > 0).then_some(count);
    let notices =
        BTreeMap::from_iter(forms.into_iter().map(|(form, count)| (form.to_owned(), count as u64)));
    ImportAnswer {
        accepted,
        repeats: if_any(repeats),
        dropped: if_any(dropped),
        rejected_more: if_any(rejections.count - rejected.len()),
        rejected,
        warning: Some(warning).filter(|warning| !warning.is_empty()),
        notices: Some(notices).filter(|notices| !notices.is_empty()),
    }
}
