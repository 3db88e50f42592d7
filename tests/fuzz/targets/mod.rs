//! Lists the targets.

mod addresses;
mod api;
mod arguments;
mod catalog;
mod configured;
mod decoded;
mod foreign;
mod framing;
mod http;
mod id_index;
mod log;
mod otlp;
mod protocols;
mod query;
mod record_text;
mod send;
mod servers;
mod shard;
mod terminal;

use needle_ingest::{IngestSettings, decoder};
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{BodyFormat, DecodedRequest, RawRequest};

use crate::Target;

/// All targets.
pub const TARGETS: [Target; 44] = [
    otlp::LOGS,
    otlp::TRACES,
    otlp::LOGS_JSON,
    otlp::TRACES_JSON,
    decoded::JSON_LOGS,
    decoded::TEXT_LOGS,
    decoded::FLUSHED,
    configured::LINE_FORMATS,
    configured::REDACTION,
    record_text::MESSAGES,
    record_text::FUNCTIONS,
    protocols::SYSLOG,
    protocols::FORWARD,
    protocols::JOURNALD,
    protocols::GELF,
    protocols::LOKI,
    protocols::BULK,
    protocols::HEC,
    protocols::DATADOG,
    protocols::ZIPKIN,
    protocols::JAEGER,
    protocols::KAFKA,
    query::QUERY,
    query::EDITOR,
    foreign::LOGQL,
    foreign::TRACEQL,
    log::LOG,
    log::LOG_OBJECT,
    log::LOG_BODY,
    shard::SHARD,
    shard::LARGE_SHARD,
    shard::COMPOUND,
    id_index::ID_INDEX,
    catalog::CATALOG,
    framing::FRAMING,
    api::ACCESS,
    terminal::TERMINAL,
    send::SEND,
    arguments::ARGUMENTS,
    arguments::SETTINGS,
    addresses::ADDRESSES,
    // These leave servers running, whose background work would count as memory of later inputs.
    http::HTTP,
    api::API,
    api::STEPS,
];

/// The memory that a decoder can use for any input: its empty columns, and rows without values.
const DECODER_BYTES: usize = 2 << 20;

/// The arrival time of all requests.
const ARRIVAL: UnixNanos = UnixNanos(1_795_176_000_000_000_000);

/// Decodes a request like the program.
fn decode(format: BodyFormat, body: &[u8]) -> Result<DecodedRequest, String> {
    decode_request(&request(format, body))
}

/// Makes a request without parameters.
fn request(format: BodyFormat, body: &[u8]) -> RawRequest {
    RawRequest::of(Tenant::default(), format, ARRIVAL, body.to_vec())
}

fn decode_request(request: &RawRequest) -> Result<DecodedRequest, String> {
    thread_local! {
        static DECODE: needle_storage::SharedDecoder = decoder(&IngestSettings::default());
    }
    DECODE.with(|decode| decode.decode(request))
}

/// Panics if two results differ.
#[track_caller]
fn same<T: PartialEq + std::fmt::Debug>(one: &T, other: &T, what: &str) {
    assert!(one == other, "{what}:\n{one:?}\n{other:?}");
}
