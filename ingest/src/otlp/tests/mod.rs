//! Tests OTLP. The numbers in test names are those of the project's checklist for conformant
//! receivers.

mod data_model;
mod differential;
mod fatal;
mod json_forms;
mod server;

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use needle_storage::model::{Log, Record, RecordsView, Span, Tenant, UnixNanos};
use needle_storage::{
    AppendError, BodyFormat, InFlightRecords, RawRequest, WriteRequest, WriteResult,
};

use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::settings::IngestSettings;

/// The arrival time of every request in these tests.
pub(super) const ARRIVAL: UnixNanos = UnixNanos(1_795_176_000_000_000_000);

/// A body on which every decoder panics in tests.
pub(crate) const FATAL_BODY: &[u8] = b"\xff\xff decoding panics";

/// A store in memory. It returns the error in `refuse`, if there is one.
#[derive(Clone, Default)]
pub(crate) struct MemoryStore {
    pub(crate) batches: Arc<Mutex<Vec<WriteRequest>>>,
    pub(crate) refuse: Arc<Mutex<Option<AppendError>>>,
}

impl MemoryStore {
    pub(crate) fn append(
        &self,
        incoming: &WriteRequest,
        entry: InFlightRecords,
    ) -> Result<WriteResult, AppendError> {
        if let Some(error) = self.refuse.lock().unwrap().clone() {
            return Err(error);
        }
        self.batches.lock().unwrap().push(incoming.clone());
        entry.stored(incoming.decoded.records.num_rows());
        Ok(WriteResult { stored: incoming.decoded.records.num_rows(), deduplicated: 0 })
    }
}

pub(super) fn decode_with(
    settings: IngestSettings,
    format: BodyFormat,
    body: &[u8],
) -> Result<DecodeResult, DecodeError> {
    let body = Bytes::copy_from_slice(body);
    let request = RawRequest {
        tenant: Tenant::default(),
        format,
        arrival: ARRIVAL,
        service: None,
        timezone: None,
        options: Vec::new(),
        body,
    };
    Decoder::new(settings).decode(&request)
}

pub(super) fn decode(format: BodyFormat, body: &[u8]) -> Result<DecodeResult, DecodeError> {
    decode_with(IngestSettings::default(), format, body)
}

pub(super) fn records(outcome: &DecodeResult) -> Vec<Record> {
    let view = RecordsView::new(outcome.decoded.signal, &outcome.decoded.records);
    (0..view.len()).map(|row| view.record(row)).collect()
}

/// The only log record of a body in OTLP/JSON.
pub(super) fn json_log(json: &str) -> Log {
    let outcome = decode(BodyFormat::OtlpLogsJson, json.as_bytes()).unwrap();
    assert_eq!(outcome.rejections.count, 0, "{:?}", outcome.rejections);
    match records(&outcome).remove(0) {
        Record::Log(log) => log,
        Record::Span(_) => panic!("a span among logs"),
    }
}

/// The only span of a body in OTLP/JSON.
pub(super) fn json_span(json: &str) -> Span {
    let outcome = decode(BodyFormat::OtlpTracesJson, json.as_bytes()).unwrap();
    assert_eq!(outcome.rejections.count, 0, "{:?}", outcome.rejections);
    match records(&outcome).remove(0) {
        Record::Span(span) => *span,
        Record::Log(_) => panic!("a log among spans"),
    }
}

pub(super) fn log_request(fields: &str) -> String {
    format!(r#"{{"resourceLogs":[{{"scopeLogs":[{{"logRecords":[{{{fields}}}]}}]}}]}}"#)
}

pub(super) fn span_request(fields: &str) -> String {
    let ids = r#""traceId":"0af7651916cd43dd8448eb211c80319c","spanId":"b7ad6b7169203331""#;
    let comma = if fields.is_empty() { "" } else { "," };
    format!(r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{{{ids}{comma}{fields}}}]}}]}}]}}"#)
}
