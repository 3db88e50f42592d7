//! Encodes the response to an export that was accepted, completely or partly.

use needle_storage::model::Signal;
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceResponse,
};
use prost::Message;
use serde_json::json;

use crate::service::ExportResult;
use crate::validate::{describe_reasons, records_name};

/// Encodes an export response in protobuf.
pub(crate) fn protobuf(signal: Signal, acknowledgement: &ExportResult) -> Vec<u8> {
    partial_protobuf(acknowledgement.rejections.count as i64, explain(signal, acknowledgement))
}

/// Encodes an export response in JSON.
pub(crate) fn json(signal: Signal, acknowledgement: &ExportResult) -> Vec<u8> {
    let key = if signal == Signal::Logs { "rejectedLogRecords" } else { "rejectedSpans" };
    partial_json(key, acknowledgement.rejections.count as i64, explain(signal, acknowledgement))
}

/// Encodes a partial success; without a text, an empty message. The responses for logs, traces and
/// metrics have the same field numbers and types (`*_service.proto` of opentelemetry-proto).
pub(super) fn partial_protobuf(rejected_spans: i64, text: Option<String>) -> Vec<u8> {
    let partial = |error_message| ExportTracePartialSuccess { rejected_spans, error_message };
    ExportTraceServiceResponse { partial_success: text.map(partial) }.encode_to_vec()
}

/// Encodes a partial success with its count under a key; without a text, `{}`.
pub(super) fn partial_json(key: &str, rejected: i64, text: Option<String>) -> Vec<u8> {
    let Some(text) = text else { return b"{}".to_vec() };
    // ProtoJSON writes 64-bit integers as strings.
    let partial = json!({key: rejected.to_string(), "errorMessage": text});
    json!({"partialSuccess": partial}).to_string().into_bytes()
}

/// Returns the text of a partial success: `3 spans rejected: number 0: trace_id is all zero, ...`.
/// It has only a warning if all records were stored, and is `None` for full success.
///
/// Repeats are not mentioned. They follow ordinary retries, and the exporters of opentelemetry-go
/// report every partial success that has a text as an error, even if nothing was rejected.
fn explain(signal: Signal, acknowledgement: &ExportResult) -> Option<String> {
    let ExportResult { rejections, warning, .. } = acknowledgement;
    let rejected = (rejections.count > 0).then(|| {
        format!(
            "{} {} rejected: {}",
            rejections.count,
            records_name(signal),
            describe_reasons("number", rejections)
        )
    });
    let parts: Vec<String> = rejected
        .into_iter()
        .chain(Some(warning.clone()).filter(|warning| !warning.is_empty()))
        .collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}

#[cfg(test)]
mod tests {
    use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceResponse;

    use super::*;
    use crate::validate::Rejections;

    fn rejections(count: usize) -> Rejections {
        let mut rejections = Rejections::default();
        (0..count).for_each(|place| rejections.add(place, "x".repeat(100_000)));
        rejections
    }

    fn result(rejections: Rejections, warning: &str) -> ExportResult {
        ExportResult {
            signal: needle_storage::model::Signal::Logs,
            accepted: 1,
            repeats: 1,
            deleted: 0,
            dropped: 0,
            rejections,
            warning: warning.to_owned(),
            forms: Vec::new(),
        }
    }

    #[test]
    fn a_warning_rejects_nothing() {
        let warned = result(Rejections::default(), "beware");
        let response =
            ExportLogsServiceResponse::decode(protobuf(Signal::Logs, &warned).as_slice()).unwrap();
        let partial = response.partial_success.unwrap();
        assert_eq!((partial.rejected_log_records, partial.error_message.as_str()), (0, "beware"));
    }

    #[test]
    fn otlp_30_full_success_is_an_empty_response() {
        for signal in Signal::ALL {
            assert!(protobuf(signal, &result(Rejections::default(), "")).is_empty());
            assert_eq!(json(signal, &result(Rejections::default(), "")), b"{}");
        }
    }

    #[test]
    fn otlp_34_partial_success_counts_and_explains() {
        let mut some = Rejections::default();
        some.add(4, "trace_id is all zero");
        let response = ExportTraceServiceResponse::decode(
            protobuf(Signal::Spans, &result(some.clone(), "")).as_slice(),
        )
        .unwrap();
        let partial = response.partial_success.unwrap();
        assert_eq!(partial.rejected_spans, 1);
        assert_eq!(partial.error_message, "1 spans rejected: number 4: trace_id is all zero");
        let value: serde_json::Value =
            serde_json::from_slice(&json(Signal::Logs, &result(some, ""))).unwrap();
        assert_eq!(value["partialSuccess"]["rejectedLogRecords"], "1");
    }

    #[test]
    fn otlp_28_a_response_stays_small_however_many_records_are_rejected() {
        for count in [11, 100_000] {
            assert!(
                protobuf(Signal::Logs, &result(rejections(count.min(900)), "")).len() < 64 << 10
            );
        }
        assert!(describe_reasons("line", &rejections(11)).ends_with("; and 1 more"));
    }
}
