//! Generates three hours of a shop with eight services and one database. The last hour has four
//! faults, and the generator counts the requests that each of them hurts.

use std::collections::BTreeMap;
use std::ops::Range;

use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs, ScopeLogs, SeverityNumber};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span, Status};
use prost::Message;

use super::START;
use super::attributes::{integer, text, text_value};
use crate::random::Random;

pub const MINUTES: f64 = 180.0;
const RECORDS_PER_REQUEST: usize = 15;
const BATCH_REQUESTS: usize = 200;
const DATABASE: &str = "postgresql pg-main";
const CALLEES: [&str; 7] = ["cart", "stock", "pay", "search", "users", "prices", "mail"];
/// The shares of visits that fail and that pause at any time.
const USUAL_ERRORS: f64 = 0.001;
const USUAL_PAUSES: f64 = 0.002;

/// Something that hurts a share of the requests of its culprit for some time.
#[derive(Debug)]
pub struct Fault {
    pub culprit: &'static str,
    pub minutes: Range<f64>,
    share: f64,
    error: Option<&'static str>,
    delay_ms: f64,
}

pub const FAULTS: [Fault; 4] = [
    Fault {
        culprit: "pay",
        minutes: 125.0..125.67,
        share: 1.0,
        error: Some("key store is locked"),
        delay_ms: 0.0,
    },
    Fault {
        culprit: "cart",
        minutes: 135.0..149.0,
        share: 0.005,
        error: Some("unknown currency"),
        delay_ms: 0.0,
    },
    Fault { culprit: "stock", minutes: 151.0..165.0, share: 0.005, error: None, delay_ms: 2_000.0 },
    Fault { culprit: DATABASE, minutes: 173.0..178.0, share: 1.0, error: None, delay_ms: 300.0 },
];

/// The time of a minute, in nanoseconds since the epoch.
pub fn time_of(minute: f64) -> u64 {
    START + (minute * 60e9) as u64
}

/// A service and the number of its pod.
type Pod = (&'static str, u64);

/// The bodies of two OTLP requests for the same journeys.
#[derive(Debug)]
pub struct Export {
    pub spans: Vec<u8>,
    pub logs: Vec<u8>,
}

/// An iterator over the exports of the shop.
#[derive(Debug)]
pub struct Shop {
    /// For each of the [`FAULTS`], the requests that it has hurt so far.
    pub hurt: [u64; FAULTS.len()],
    random: Random,
    requests: Range<usize>,
    spans: BTreeMap<Pod, Vec<Span>>,
    logs: BTreeMap<Pod, Vec<LogRecord>>,
    /// The present request: its start, its clock, its id and its faults.
    minute: f64,
    now: u64,
    trace_id: [u8; 16],
    is_hit: [bool; FAULTS.len()],
}

impl Shop {
    /// A shop with about so many records.
    pub fn new(seed: u64, records: usize) -> Shop {
        Shop {
            hurt: Default::default(),
            random: Random::of(seed, 0),
            requests: 0..records / RECORDS_PER_REQUEST,
            spans: BTreeMap::new(),
            logs: BTreeMap::new(),
            minute: 0.0,
            now: 0,
            trace_id: [0; 16],
            is_hit: Default::default(),
        }
    }

    /// Adds a request to the gateway, which calls three services.
    fn add_request(&mut self, number: usize) {
        self.minute = (number as f64 + self.random.share()) * MINUTES / self.requests.end as f64;
        self.now = time_of(self.minute);
        self.trace_id = self.random.bytes();
        let pod = ("gateway", self.random.below(3));
        let last = *self.random.pick(&CALLEES[2..]);
        let mut root = self.open(&[], SpanKind::Server, format!("POST /api/{last}"));
        root.attributes.push(text("user.id", format!("u-{}", self.random.below(50_000))));
        self.log(pod, &root, None);
        let has_failed = [CALLEES[0], CALLEES[1], last].into_iter().any(|callee| {
            let mut call = self.open(&root.span_id, SpanKind::Client, "POST".to_owned());
            call.attributes.push(text("url.full", format!("http://{callee}:8080/{callee}")));
            let has_failed = self.serve(&call, callee);
            self.respond(pod, call, has_failed.then_some(""));
            has_failed
        });
        self.log(pod, &root, has_failed.then_some("upstream has failed"));
        self.respond(pod, root, has_failed.then_some(""));
        for (hurt, is_hit) in self.hurt.iter_mut().zip(std::mem::take(&mut self.is_hit)) {
            *hurt += u64::from(is_hit);
        }
    }

    /// Adds the records of a callee. Returns whether it has failed.
    fn serve(&mut self, call: &Span, service: &'static str) -> bool {
        let pod = (service, self.random.below(3));
        let span = self.open(&call.span_id, SpanKind::Server, format!("POST /{service}"));
        let mut query = self.open(&span.span_id, SpanKind::Client, "SELECT".to_owned());
        query.attributes = vec![
            text("db.system.name", "postgresql"),
            text("server.address", "pg-main"),
            text("db.query.text", format!("SELECT * FROM {service} WHERE id = $1")),
        ];
        self.meet_fault(DATABASE);
        self.close(pod, query);
        let usual_error = self.random.happens(USUAL_ERRORS).then_some("version conflict");
        let error = self.meet_fault(service).or(usual_error);
        let mean_ms = if self.random.happens(USUAL_PAUSES) { 100.0 } else { 8.0 };
        self.now += self.random.exponential(mean_ms * 1e6) as u64;
        self.log(pod, &span, error);
        self.respond(pod, span, error);
        error.is_some()
    }

    /// Applies the fault of a culprit, if it hits the request. Returns its error.
    fn meet_fault(&mut self, culprit: &str) -> Option<&'static str> {
        let at = FAULTS
            .iter()
            .position(|it| it.minutes.contains(&self.minute) && it.culprit == culprit)?;
        let fault = Some(&FAULTS[at]).filter(|it| self.random.happens(it.share))?;
        self.is_hit[at] = true;
        self.now += (fault.delay_ms * (0.9 + 0.2 * self.random.share()) * 1e6) as u64;
        fault.error
    }

    fn open(&mut self, parent: &[u8], kind: SpanKind, name: String) -> Span {
        let start_time_unix_nano = self.now;
        self.now += 200_000 + self.random.exponential(1e6) as u64;
        Span {
            trace_id: self.trace_id.to_vec(),
            span_id: self.random.bytes::<8>().to_vec(),
            parent_span_id: parent.to_vec(),
            name,
            kind: kind as i32,
            start_time_unix_nano,
            ..Span::default()
        }
    }

    fn respond(&mut self, pod: Pod, mut span: Span, error: Option<&str>) {
        span.attributes.push(text("http.request.method", "POST"));
        span.attributes.push(integer("http.response.status_code", error.map_or(200, |_| 500)));
        span.status = error.map(|message| Status { code: 2, message: message.to_owned() });
        self.close(pod, span);
    }

    fn close(&mut self, pod: Pod, span: Span) {
        self.now += 100_000;
        self.spans.entry(pod).or_default().push(Span { end_time_unix_nano: self.now, ..span });
    }

    fn log(&mut self, pod: Pod, span: &Span, error: Option<&str>) {
        let order = self.random.below(1_000_000);
        self.logs.entry(pod).or_default().push(LogRecord {
            time_unix_nano: self.now,
            severity_number: error.map_or(SeverityNumber::Info, |_| SeverityNumber::Error) as i32,
            body: Some(text_value(format!("order {order}: {}", error.unwrap_or("handled")))),
            trace_id: span.trace_id.clone(),
            span_id: span.span_id.clone(),
            ..LogRecord::default()
        });
    }
}

impl Iterator for Shop {
    type Item = Export;

    fn next(&mut self) -> Option<Export> {
        let numbers = Vec::from_iter(self.requests.by_ref().take(BATCH_REQUESTS));
        numbers.iter().for_each(|number| self.add_request(*number));
        let spans = std::mem::take(&mut self.spans).into_iter().map(|(pod, spans)| ResourceSpans {
            resource: Some(resource(pod)),
            scope_spans: vec![ScopeSpans { spans, ..ScopeSpans::default() }],
            ..ResourceSpans::default()
        });
        let logs =
            std::mem::take(&mut self.logs).into_iter().map(|(pod, log_records)| ResourceLogs {
                resource: Some(resource(pod)),
                scope_logs: vec![ScopeLogs { log_records, ..ScopeLogs::default() }],
                ..ResourceLogs::default()
            });
        (!numbers.is_empty()).then(|| Export {
            spans: ExportTraceServiceRequest { resource_spans: spans.collect() }.encode_to_vec(),
            logs: ExportLogsServiceRequest { resource_logs: logs.collect() }.encode_to_vec(),
        })
    }
}

fn resource((service, number): Pod) -> Resource {
    let attributes = vec![
        text("service.name", service),
        text("k8s.pod.name", format!("{service}-{number}")),
        text("cloud.availability_zone", format!("zone-{number}")),
    ];
    Resource { attributes, ..Resource::default() }
}
