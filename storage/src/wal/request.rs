//! Defines a request as received, and the decoder interface. The log stores requests in this form,
//! and replay decodes them.

use std::sync::Arc;

use arrow::array::RecordBatch;
use bytes::Bytes;

use crate::model::message::MessageParser;
use crate::model::{Signal, Tenant, UnixNanos};

/// Defines the formats, so that [`BodyFormat::ALL`] has each of them.
macro_rules! body_formats {
    ($($(#[$doc:meta])* $name:ident = ($number:literal, $signal:ident, $extension:literal),)*) => {
        /// The encoding of a request body. The log stores its number so that replay can decode the
        /// body.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub enum BodyFormat {
            $($(#[$doc])* $name = $number,)*
        }

        impl BodyFormat {
            /// Every format.
            pub const ALL: &'static [BodyFormat] = &[$(BodyFormat::$name),*];

            /// What the records of such a body are.
            pub fn signal(self) -> Signal {
                match self { $(BodyFormat::$name => Signal::$signal,)* }
            }

            /// The extension of a file with such a body.
            pub(crate) fn extension(self) -> &'static str {
                match self { $(BodyFormat::$name => $extension,)* }
            }
        }
    };
}

body_formats! {
    /// `ExportLogsServiceRequest`, protobuf.
    OtlpLogsProtobuf = (1, Logs, "logs.pb"),
    /// `ExportLogsServiceRequest`, OTLP/JSON.
    OtlpLogsJson = (2, Logs, "logs.json"),
    /// `ExportTraceServiceRequest`, protobuf.
    OtlpTracesProtobuf = (3, Spans, "traces.pb"),
    /// `ExportTraceServiceRequest`, OTLP/JSON.
    OtlpTracesJson = (4, Spans, "traces.json"),
    /// A JSON object, an array of objects, or objects line by line.
    JsonLogs = (5, Logs, "lines.json"),
    /// Plain text lines.
    TextLogs = (6, Logs, "lines.txt"),
    /// A batch of syslog messages.
    Syslog = (7, Logs, "syslog.batch"),
    /// A push request of Loki, JSON.
    LokiJson = (8, Logs, "loki.json"),
    /// A push request of Loki, protobuf.
    LokiProtobuf = (9, Logs, "loki.pb"),
    /// A bulk request of Elasticsearch.
    ElasticsearchBulk = (10, Logs, "bulk.ndjson"),
    /// One document for Elasticsearch.
    ElasticsearchDocument = (11, Logs, "document.json"),
    /// A batch of messages of the forward protocol.
    Forward = (12, Logs, "forward.batch"),
    /// A list of spans of Zipkin v2, JSON.
    Zipkin = (13, Spans, "zipkin.json"),
    /// Traces as the API of Jaeger returns them.
    Jaeger = (14, Spans, "jaeger.json"),
    /// A batch of Kafka messages that are log lines.
    KafkaLines = (15, Logs, "kafka.batch"),
    /// Events for Splunk's HTTP Event Collector.
    Hec = (16, Logs, "hec.json"),
    /// Logs for Datadog's intake.
    Datadog = (17, Logs, "datadog.json"),
    /// A batch of GELF messages.
    Gelf = (18, Logs, "gelf.batch"),
    /// GELF messages of one request.
    GelfHttp = (19, Logs, "gelf.json"),
    /// A batch of entries in the export format of journald.
    Journal = (20, Logs, "journal.batch"),
    /// Logs that the server has changed after decoding: an Arrow IPC stream.
    DecodedLogs = (21, Logs, "logs.arrows"),
    /// The same for spans.
    DecodedSpans = (22, Spans, "spans.arrows"),
}

impl BodyFormat {
    /// The format with this number in the log.
    pub fn from_number(number: u8) -> Option<BodyFormat> {
        BodyFormat::ALL.iter().copied().find(|format| *format as u8 == number)
    }
}

/// A request as received, decompressed: everything that decoding needs, and what the log stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawRequest {
    /// The tenant whose data this is.
    pub tenant: Tenant,
    /// How to decode the body.
    pub format: BodyFormat,
    /// When the request arrived; records without a timestamp get this one.
    pub arrival: UnixNanos,
    /// The service of records that name none (`?service=` of `POST /api/v1/logs`).
    pub service: Option<String>,
    /// The time zone of timestamps without one (`?timezone=`), as the client sent it; the decoder
    /// interprets it.
    pub timezone: Option<String>,
    /// Further names and values that tell the decoder how to read the body, such as `format` and
    /// `raw`. Storage keeps them and does not interpret them. Names that begin with `note.` are the
    /// server's own, and do not tell one request from another.
    pub options: Vec<(String, String)>,
    /// The body.
    pub body: Bytes,
}

impl RawRequest {
    /// A request that says nothing beside its body.
    pub fn of(tenant: Tenant, format: BodyFormat, arrival: UnixNanos, body: Vec<u8>) -> RawRequest {
        let (service, timezone, options) = Default::default();
        RawRequest { tenant, format, arrival, service, timezone, options, body: body.into() }
    }

    /// The value of the first option with this name.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}

/// The records of one request.
#[derive(Clone, Debug)]
pub struct DecodedRequest {
    /// What the records are.
    pub signal: Signal,
    /// The records, by the columns of `signal`.
    pub records: RecordBatch,
    /// Whether its timestamps identify it, alone or with request or trace ids. Other
    /// requests are never treated as duplicates, because an application may log a line twice.
    pub has_own_timestamps: bool,
}

/// Decodes requests, in the same way when they arrive and when they are replayed. Invalid records
/// are left out; the response to the client has already reported them.
pub trait RequestDecoder {
    /// Decodes an arriving request.
    fn decode(&self, request: &RawRequest) -> Result<DecodedRequest, String>;

    /// Decodes a request from the log that has `records` record ids. An earlier version may have
    /// found fewer records than this one: additional ones are merged into the record before them.
    fn decode_numbered(
        &self,
        request: &RawRequest,
        records_max: usize,
    ) -> Result<DecodedRequest, String> {
        let _ = records_max;
        self.decode(request)
    }

    /// The parser that finds the message of a log which an earlier release stored without its
    /// place. Without one, that message is the body.
    fn message_parser(&self) -> Option<MessageParser> {
        None
    }

    /// Everything that decides which records this decoder finds in a body: its version and its
    /// settings. The nodes of a cluster store it with the requests that they accept.
    fn description(&self) -> String {
        String::new()
    }

    /// A decoder that finds the records which the described one found.
    fn like(&self, description: &str) -> Result<SharedDecoder, String> {
        Err(format!("its decoder is unknown: {description}"))
    }
}

impl<F: Fn(&RawRequest) -> Result<DecodedRequest, String>> RequestDecoder for F {
    fn decode(&self, request: &RawRequest) -> Result<DecodedRequest, String> {
        self(request)
    }
}

/// The decoder that a store uses to replay its log.
pub type SharedDecoder = Arc<dyn RequestDecoder + Send + Sync>;
