//! Receives the log intake of Datadog (Datadog API, "Send logs").

use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::{get, post};
use http::StatusCode;
use needle_storage::{BodyFormat, RawRequest};
use serde_json::json;
use serde_json::value::RawValue;

use super::drivers::http::wrong_method;
use super::json;
use super::source::{HttpSource, Source};
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::{Evidence, Field, Kind, LineReader, Message, has_own_fields};
use crate::request::{Reading, json_response, media_type, parameters};
use crate::service::Ingest;

pub(super) static SOURCE: Source = Source {
    name: "datadog",
    title: "Datadog logs",
    paths: &["/api/v2/logs", "/api/v1/validate"],
    mistaken_paths: &["/v1/input"],
    formats: &[(BodyFormat::Datadog, decode)],
    http: Some(HttpSource {
        routes: || {
            let validate = async || json_response(StatusCode::OK, r#"{"valid":true}"#);
            Router::new()
                .route("/api/v2/logs", post(push).fallback(wrong_method))
                .route("/api/v1/validate", get(validate))
        },
        open_routes: Router::new,
        refusal,
    }),
    ..Source::NONE
};

async fn push(State(ingest): State<Ingest>, request: Request) -> Response {
    // What the address says about all records, as options with the names of `/api/v1/logs`.
    let mut options = Vec::new();
    for (name, value) in parameters(&request) {
        let option = |(key, value): (&str, &str)| (format!("resource.{key}"), value.to_owned());
        match name.as_str() {
            "ddtags" => options.extend(tags(&value).map(option)),
            "ddsource" | "hostname" | "host" => options.push(option((&name, &value))),
            "service" => options.push(("default_service".to_owned(), value)),
            _ => {}
        }
    }
    let is_text = matches!(&*media_type(request.headers()), "text/plain" | "application/logplex-1");
    let format = if is_text { BodyFormat::TextLogs } else { BodyFormat::Datadog };
    let reading = Reading { options, ..Reading::of(format) };
    ingest
        .answer_http(&SOURCE, request, reading, |_| json_response(StatusCode::ACCEPTED, "{}"))
        .await
}

fn refusal(error: &IngestError) -> Response {
    let status = error.http_status();
    let error = json!({"status": status.as_str(), "title": status.canonical_reason(), "detail": error.to_string()});
    json_response(status, json!({"errors": [error]}).to_string())
}

/// The pairs of `env:test,team:cart`. A tag without a value has the empty one.
fn tags(list: &str) -> impl Iterator<Item = (&str, &str)> {
    let tags = list.split(',').map(str::trim).filter(|tag| !tag.is_empty());
    tags.map(|tag| tag.split_once(':').unwrap_or((tag, "")))
}

fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut reader, text) = (LineReader::new(decoder, request)?, json::text_of(&request.body));
    let options = request.options.iter();
    reader.set_resource(
        options.filter_map(|(key, it)| Some((key.strip_prefix("resource.")?, &**it))),
    );
    let service = request.option("default_service").or(request.option("resource.service"));
    let mut take = |item: &RawValue| append(&mut reader, item.get(), service);
    if text.trim_start().starts_with('[') {
        json::each(&text, take)?;
    } else {
        let mut items = serde_json::Deserializer::from_str(&text).into_iter();
        items.try_for_each(|item| take(item.map_err(json::invalid)?))?;
    }
    reader.finish()
}

fn append(
    reader: &mut LineReader<'_>,
    item: &str,
    service: Option<&str>,
) -> Result<(), DecodeError> {
    let mut fields = match reader.parse(item)? {
        // The Agent tests its connection with `{}` (pkg/logs/client/http, `CheckConnectivity`).
        Ok(fields) if fields.is_empty() => return Ok(()),
        Ok(fields) => fields,
        Err(reason) => return reader.reject(reason),
    };
    let list = fields.iter().position(|it| it.key == "ddtags" && it.value.as_str().is_some());
    let list = list.map(|at| fields.remove(at).value);
    let mut known: std::collections::HashSet<String> =
        fields.iter().map(|field| field.key.to_string()).collect();
    let (mut own, mut repeated) = (Vec::new(), Vec::new());
    for (key, value) in tags(list.as_ref().and_then(|list| list.as_str()).unwrap_or_default()) {
        reader.budget.element()?;
        match known.insert(key.to_owned()) {
            true => own.push(Field::text(key, value)),
            false => repeated.push(format!("{key}:{value}")),
        }
    }
    fields.extend((!repeated.is_empty()).then(|| Field::text("ddtags", repeated.join(","))));
    let mut message = Message::of(Kind::Line, item.len());
    // Tags are no fields of the application.
    let whole = has_own_fields(&fields).then_some(item);
    fields.extend(message.without_times(own));
    service.inspect(|service| message.offer_service(service, Evidence::Envelope));
    reader.push_carried(message, fields, whole)
}
