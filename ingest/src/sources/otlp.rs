//! The row of OTLP. Its routes for gRPC and HTTP are in [`crate::otlp`].

use needle_storage::BodyFormat;

use super::source::Source;
use crate::otlp::{json, logs, spans};

pub(super) static SOURCE: Source = Source {
    name: "otlp",
    title: "OTLP over HTTP",
    paths: &["/v1", "/otlp/v1/logs"],
    formats: &[
        (BodyFormat::OtlpLogsProtobuf, logs::decode),
        (BodyFormat::OtlpTracesProtobuf, spans::decode),
        (BodyFormat::OtlpLogsJson, json::decode_logs),
        (BodyFormat::OtlpTracesJson, json::decode_spans),
    ],
    ..Source::NONE
};
