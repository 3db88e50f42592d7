//! Opens, fills and searches a store for the tests of this crate.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use prometheus_client::registry::Registry;

use super::Store;
use super::write_request::WriteRequest;
use crate::clock::{Clock as _, SystemClock};
use crate::model::{
    CanonicalId, LogRow, LogsBuilder, Record, RowIds, Severity, Signal, Tenant, UnixNanos,
};
use crate::predicate::{Predicate, TextTest};
use crate::read::snapshot::Search;
use crate::settings::StoreSettings;
use crate::wal::{BodyFormat, DecodedRequest, RawRequest};

/// Parses `time request_id text` per line, all of service `shop`.
pub(crate) fn decode(request: &RawRequest) -> Result<DecodedRequest, String> {
    let text = std::str::from_utf8(&request.body).map_err(|error| error.to_string())?;
    let mut builder = LogsBuilder::with_capacity(0);
    builder.set_resource(Some(r#"{"service.name":"shop"}"#), Some("shop"));
    for line in text.lines() {
        let mut parts = line.splitn(3, ' ');
        let mut next = || parts.next().ok_or_else(|| format!("not a line: {line}"));
        let (time, request_id, body) = (next()?.parse().map_err(|_| "no time")?, next()?, next()?);
        builder.append(&LogRow {
            timestamp: UnixNanos(time),
            ids: RowIds {
                request_id: CanonicalId::of(request_id).map(|_| request_id),
                ..RowIds::default()
            },
            severity: Severity::INFO,
            body: Some((crate::model::ValueKind::String, body)),
            ..LogRow::default()
        });
    }
    Ok(DecodedRequest { signal: Signal::Logs, records: builder.finish(), has_own_timestamps: true })
}

pub(crate) fn settings(folder: &Path) -> StoreSettings {
    StoreSettings {
        data: folder.to_owned(),
        wal_segment_bytes: 64 << 10,
        ..StoreSettings::default()
    }
}

pub(crate) fn open(folder: &Path) -> Arc<Store> {
    Store::open(&settings(folder), Arc::new(decode), &mut Registry::default()).unwrap()
}

pub(crate) fn incoming(text: &str) -> WriteRequest {
    let request = RawRequest {
        tenant: Tenant::default(),
        format: BodyFormat::TextLogs,
        arrival: SystemClock::default().now(),
        service: None,
        timezone: None,
        options: Vec::new(),
        body: Bytes::copy_from_slice(text.as_bytes()),
    };
    let decoded = decode(&request).unwrap();
    WriteRequest { request, decoded, idempotency_key: None }
}

pub(super) fn bodies(records: &[Record]) -> Vec<String> {
    let body = |record: &Record| match record {
        Record::Log(log) => log.body.as_ref().map(crate::model::Value::text).unwrap_or_default(),
        Record::Span(span) => span.name.clone(),
    };
    records.iter().map(body).collect()
}

pub(super) fn search(store: &Store, predicate: Predicate, limit: usize) -> Vec<String> {
    let search = Search { predicate, start: None, end: None, ascending: false, after: None, limit };
    let found = store.snapshot(&Tenant::default()).search(&search, &|| false).unwrap();
    assert_eq!(found.coverage.failures, Vec::<String>::new());
    bodies(&found.records)
}

pub(crate) fn everything(store: &Store) -> Vec<String> {
    search(store, Predicate::All, usize::MAX)
}

pub(super) fn word(text: &str) -> Predicate {
    Predicate::Text(TextTest::Word(text.to_owned()))
}

pub(crate) fn wait_for(what: &str, mut is_so: impl FnMut() -> bool) {
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
    while !is_so() {
        assert!(std::time::Instant::now() < deadline, "timed out waiting for {what}");
        std::thread::yield_now();
    }
}
