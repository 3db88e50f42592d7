//! Receives the bulk and document APIs of Elasticsearch, and answers what shippers ask before they
//! send. needle has no indexes, so each template, policy and pipeline seems to exist.

use std::borrow::Cow;
use std::fmt::Write as _;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::any;
use http::{HeaderValue, Method, StatusCode};
use needle_storage::{BodyFormat, RawRequest};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::json::{self, Text};
use super::source::{HttpSource, Source};
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::{Kind, LineReader, Message};
use crate::request::{Reading, Received, json_response, with_counts};
use crate::service::{ExportResult, Ingest};
use crate::validate::Rejections;

const PATH: &str = "/elasticsearch";

pub(super) static SOURCE: Source = Source {
    name: "elasticsearch",
    title: "Elasticsearch bulk",
    paths: &[PATH],
    mistaken_paths: &[
        "/_bulk",
        "/_doc",
        "/_license",
        "/_xpack",
        "/_cluster/health",
        "/_cat/health",
    ],
    formats: &[
        (BodyFormat::ElasticsearchBulk, decode_bulk),
        (BodyFormat::ElasticsearchDocument, decode_document),
    ],
    http: Some(HttpSource {
        routes: || {
            let paths = ["", "/", "/{*rest}"].map(|end| format!("{PATH}{end}"));
            paths.iter().fold(Router::new(), |router, path| router.route(path, any(serve)))
        },
        open_routes: Router::new,
        refusal,
    }),
    ..Source::NONE
};

/// The option with the index of the path.
const INDEX: &str = "index";
/// Elasticsearch's limit. Each change of the index copies its name.
const INDEX_BYTES_MAX: usize = 255;
const INDEX_MISSING: &str = "Validation Failed: 1: index is missing;";

async fn serve(State(ingest): State<Ingest>, request: Request) -> Response {
    let (path, method) = (request.uri().path().to_owned(), request.method().clone());
    let parts = Vec::from_iter(path[PATH.len()..].split('/').filter(|part| !part.is_empty()));
    let index = parts.first().copied().filter(|first| !first.starts_with('_'));
    let is_write = matches!(method, Method::POST | Method::PUT);
    let reading = |format| {
        let options = Vec::from_iter(index.map(|name| (INDEX.to_owned(), name.to_owned())));
        Reading { options, ..Reading::of(format) }
    };
    let response = match parts[..] {
        [.., "_bulk"] if is_write => {
            let answer = bulk(&ingest, request, reading(BodyFormat::ElasticsearchBulk)).await;
            answer.unwrap_or_else(|error| ingest.refuse_http(&SOURCE, &error))
        }
        // Versions before 7 have the name of a type in the place of `_doc`.
        [name, kind, ref id @ ..]
            if is_write
                && index.is_some()
                && (matches!(kind, "_doc" | "_create") || !kind.starts_with('_')) =>
        {
            let mut reading = reading(BodyFormat::ElasticsearchDocument);
            // Equal documents with different ids are no retries.
            reading.options.extend(id.first().map(|id| ("id".to_owned(), (*id).to_owned())));
            let id =
                id.first().map_or_else(|| uuid::Uuid::new_v4().to_string(), |id| (*id).to_owned());
            let shards = json!({"total": 1, "successful": 1, "failed": 0});
            let body = json!({"_index": name, "_id": id, "_version": 1, "result": "created", "_shards": shards});
            let success = |_: &ExportResult| json_response(StatusCode::CREATED, body.to_string());
            ingest.answer_http(&SOURCE, request, reading, success).await
        }
        _ => match handshake(&ingest, &parts).filter(|_| method != Method::DELETE) {
            Some(body) => json_response(StatusCode::OK, body.to_string()),
            None => {
                let hint = "needle only takes new documents, at _bulk and INDEX/_doc".to_owned();
                let path = format!("{method} {}", path.chars().take(200).collect::<String>());
                ingest.refuse_http(&SOURCE, &IngestError::NotFound { path, hint })
            }
        },
    };
    as_product(response)
}

/// The clients of Elastic refuse a server without this header (elasticsearch-py, `BaseClient`).
fn as_product(mut response: Response) -> Response {
    response.headers_mut().insert("x-elastic-product", HeaderValue::from_static("Elasticsearch"));
    response
}

fn handshake(ingest: &Ingest, parts: &[&str]) -> Option<Value> {
    let license = json!({"uid": "needle", "type": "basic", "mode": "basic", "status": "active"});
    Some(match parts {
        [] => json!({
            "name": "needle",
            "cluster_name": "needle",
            "cluster_uuid": "needle",
            "version": {"number": ingest.settings().elasticsearch_version, "build_flavor": "default"},
            "tagline": "You Know, for Search",
        }),
        ["_license"] | ["_xpack", "license"] => json!({"license": license}),
        ["_xpack", ..] => {
            json!({"license": license, "features": {"ilm": {"available": true, "enabled": true}}})
        }
        ["_cluster" | "_cat", "health", ..] => {
            let status = if ingest.is_ready() { "green" } else { "red" };
            json!({"cluster_name": "needle", "status": status})
        }
        // Filebeat 7 looks for the name in the answer (libbeat/template/load.go).
        ["_cat", "templates", name] => json!([{"name": name}]),
        ["_ilm" | "_template" | "_index_template" | "_component_template", ..]
        | ["_data_stream" | "_ingest" | "_alias" | "_refresh", ..]
        | [_, "_refresh" | "_mapping" | "_settings" | "_alias", ..] => {
            json!({"acknowledged": true})
        }
        [index] if !index.starts_with('_') => json!({"acknowledged": true, "index": index}),
        _ => return None,
    })
}

fn refusal(error: &IngestError) -> Response {
    let (status, reason) = (error.http_status(), error.to_string());
    let kind = match status.as_u16() {
        401 | 403 => "security_exception",
        404 => "resource_not_found_exception",
        429 | 503 => "es_rejected_execution_exception",
        _ if reason == INDEX_MISSING => "action_request_validation_exception",
        _ => "illegal_argument_exception",
    };
    let cause = json!({"type": kind, "reason": reason});
    let error = json!({"root_cause": [cause], "type": kind, "reason": reason});
    as_product(json_response(
        status,
        json!({"error": error, "status": status.as_u16()}).to_string(),
    ))
}

async fn bulk(
    ingest: &Ingest,
    request: Request,
    reading: Reading,
) -> Result<Response, IngestError> {
    let received = ingest.receive_http(SOURCE.transport(), request, reading).await?;
    let answer = ingest.spawn_cpu(received.body.len(), move || {
        let Received { result, body, .. } = &received;
        let items = bulk_answer(&json::text_of(body), &result.rejections)?;
        Ok(with_counts(json_response(StatusCode::OK, items), result))
    });
    answer.await
}

/// An item for each action. Fluent Bit looks for `"errors":false,"items":[` if the answer
/// exceeds its buffer (plugins/out_es/es.c, `elasticsearch_error_check`).
fn bulk_answer(body: &str, rejections: &Rejections) -> Result<String, DecodeError> {
    let mut out = format!(r#"{{"took":1,"errors":{},"items":["#, rejections.count > 0);
    let mut place = 0;
    each_action(body, |action, _| {
        place += 1;
        out.extend([if place > 1 { ",{\"" } else { "{\"" }, action.name, "\":{\"status\":"]);
        match rejections.places.binary_search(&place) {
            Err(_) => out.push_str("201"),
            Ok(_) => {
                let number = rejections.first.binary_search_by_key(&place, |it| it.place);
                let reason = number.map_or("rejected", |number| &rejections.first[number].reason);
                let error = json!({"type": "illegal_argument_exception", "reason": reason});
                let _ = write!(out, "400,\"error\":{error}");
            }
        }
        for (key, value) in [(",\"_index\":", action.target.index), (",\"_id\":", action.target.id)]
        {
            out.extend(value.into_iter().flat_map(|value| [key, value.get()]));
        }
        out.push_str("}}");
        Ok(())
    })?;
    Ok(out + "]}")
}

#[derive(Clone, Copy)]
struct Action<'t> {
    name: &'static str,
    target: Target<'t>,
}

#[derive(Clone, Copy, Deserialize)]
struct Target<'t> {
    #[serde(borrow, rename = "_index")]
    index: Option<&'t RawValue>,
    #[serde(rename = "_id")]
    id: Option<&'t RawValue>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum ActionLine<'t> {
    #[serde(borrow)]
    Index(Target<'t>),
    Create(Target<'t>),
    Update(Target<'t>),
    Delete(Target<'t>),
}

/// Passes each action to `take`, with the line behind it. `delete` has none.
fn each_action<'t>(
    body: &'t str,
    mut take: impl FnMut(Action<'t>, &'t str) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    let mut lines = body.split('\n').zip(1..);
    let mut last: Option<(&str, Action<'_>)> = None;
    while let Some((line, number)) = lines.find(|(line, _)| !line.trim_ascii().is_empty()) {
        let action = match last.filter(|(known, _)| *known == line) {
            Some((_, action)) => action,
            None => match serde_json::from_str(line) {
                Ok(ActionLine::Index(target)) => Action { name: "index", target },
                Ok(ActionLine::Create(target)) => Action { name: "create", target },
                Ok(ActionLine::Update(target)) => Action { name: "update", target },
                Ok(ActionLine::Delete(target)) => Action { name: "delete", target },
                Err(_) => {
                    return Err(DecodeError::Protocol(format!(
                        "Malformed action/metadata line [{number}], expected an object with one of \
                         [create, delete, index, update]"
                    )));
                }
            },
        };
        last = Some((line, action));
        let document = if action.name == "delete" { None } else { lines.next() };
        take(action, document.map_or("", |(line, _)| line))?;
    }
    Ok(())
}

fn set_index(reader: &mut LineReader<'_>, name: &str) {
    let name = &name[..name.floor_char_boundary(INDEX_BYTES_MAX)];
    reader.set_resource([("elasticsearch.index", name)].into_iter());
}

fn decode_bulk(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut reader, text) = (LineReader::new(decoder, request)?, json::text_of(&request.body));
    let mut current = None;
    each_action(&text, |Action { name, target }, document| {
        let named = target.index.map(RawValue::get);
        if current.replace(named) != Some(named) {
            let index = named.map(json::parse::<Text<'_>>).transpose()?.map(|text| text.0);
            let index = index.or(request.option(INDEX).map(Cow::Borrowed));
            set_index(&mut reader, &index.ok_or(DecodeError::Protocol(INDEX_MISSING.to_owned()))?);
        }
        match name {
            "index" | "create" => {
                reader.rows.identity.is_certain |= target.id.is_some();
                reader.push(Message::of(Kind::Object, document.len()), document)
            }
            _ => reader.reject(format!("{name} is not supported: needle only adds records")),
        }
    })?;
    reader.finish()
}

fn decode_document(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut reader, text) = (LineReader::new(decoder, request)?, json::text_of(&request.body));
    set_index(&mut reader, request.option(INDEX).unwrap_or_default());
    reader.rows.identity.is_certain = request.option("id").is_some();
    reader.push(Message::of(Kind::Object, text.len()), &text)?;
    reader.finish()
}
