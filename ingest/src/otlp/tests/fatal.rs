//! Tests a request on which decoding panics, with a real store.

use axum::Router;
use axum::body::Body;
use http::{Request, StatusCode, Version};
use http_body_util::BodyExt as _;
use needle_storage::model::Tenant;
use needle_storage::{Store, StoreSettings};
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs, ScopeLogs};
use prost::Message;
use tower::ServiceExt as _;

use super::FATAL_BODY;
use crate::otlp::{grpc, http as over_http};
use crate::service::Ingest;
use crate::settings::IngestSettings;
use tonic_types::Status;

fn one_log() -> Vec<u8> {
    let log_records = vec![LogRecord { time_unix_nano: 7, ..LogRecord::default() }];
    let scope_logs = vec![ScopeLogs { log_records, ..ScopeLogs::default() }];
    ExportLogsServiceRequest {
        resource_logs: vec![ResourceLogs { scope_logs, ..ResourceLogs::default() }],
    }
    .encode_to_vec()
}

/// Returns the status and body of the response to a request over HTTP.
async fn post(router: &Router, body: &[u8]) -> (StatusCode, Vec<u8>) {
    let request = Request::post("/v1/logs")
        .header("content-type", "application/x-protobuf")
        .body(Body::from(body.to_vec()))
        .unwrap();
    let (head, body) = router.clone().oneshot(request).await.unwrap().into_parts();
    (head.status, body.collect().await.unwrap().to_bytes().to_vec())
}

#[tokio::test]
async fn otlp_47_a_request_on_which_decoding_panics_is_kept_and_affects_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let (settings, mut registry) = (IngestSettings::default(), Default::default());
    let stored = StoreSettings { data: folder.path().to_owned(), ..StoreSettings::default() };
    let store = Store::open(&stored, crate::decoder(&settings), &mut registry).unwrap();
    let ingest = Ingest::new(store.clone(), settings, &mut registry);
    let of_a_tenant = |routes: Router| routes.layer(axum::Extension(Tenant::default()));
    let routes = of_a_tenant(over_http::routes(&ingest));

    let (status, body) = post(&routes, FATAL_BODY).await;
    let status_message = Status::decode(body.as_slice()).unwrap();
    // Clients do not retry INTERNAL, so the request does not cause another panic.
    assert_eq!(
        (status, status_message.code, status_message.details.len()),
        (StatusCode::INTERNAL_SERVER_ERROR, 13, 0)
    );
    let frame = [&[0][..], &(FATAL_BODY.len() as u32).to_be_bytes(), FATAL_BODY].concat();
    let call = Request::post("/opentelemetry.proto.collector.logs.v1.LogsService/Export")
        .version(Version::HTTP_2);
    let call = call.header("content-type", "application/grpc").body(Body::from(frame)).unwrap();
    assert_eq!(
        of_a_tenant(grpc::routes(&ingest)).oneshot(call).await.unwrap().headers()["grpc-status"],
        "13"
    );

    assert_eq!(post(&routes, &one_log()).await.0, StatusCode::OK, "the next request is accepted");
    let letters: Vec<_> = std::fs::read_dir(folder.path().join("_needle/dead-letter"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    assert_eq!(letters.len(), 2);
    assert!(
        letters.iter().all(|letter| std::fs::read(letter).unwrap() == FATAL_BODY),
        "{letters:?}"
    );
    let counts = store.accounting().counts();
    assert_eq!(
        counts.values().map(|counts| counts.received).sum::<u64>(),
        1,
        "requests that were not decoded are not counted"
    );
    assert_eq!(store.accounting().first_mismatch(), None);
    store.shutdown().await;
}

#[tokio::test]
async fn with_redaction_no_dead_letter_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let (mut settings, mut registry) = (IngestSettings::default(), Default::default());
    settings.policy.redaction = crate::Redaction::new(&["email".to_owned()], &[], &[]).unwrap();
    let stored = StoreSettings { data: folder.path().to_owned(), ..StoreSettings::default() };
    let store = Store::open(&stored, crate::decoder(&settings), &mut registry).unwrap();
    let routes = over_http::routes(&Ingest::new(store, settings, &mut registry));
    let (status, _) = post(&routes.layer(axum::Extension(Tenant::default())), FATAL_BODY).await;
    assert_eq!(status, StatusCode::INTERNAL_SERVER_ERROR);
    assert!(!folder.path().join("_needle/dead-letter").exists());
}
