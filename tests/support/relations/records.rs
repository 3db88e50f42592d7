//! Generates requests to services with spans and services that only log.

use serde_json::{Value, json};

use crate::harness::post;
use crate::random::Random;

/// 2026-03-01T03:00:00Z.
const START_NS: u64 = 1_772_334_000_000_000_000;
pub(super) const SERVICES: [&str; 5] = ["web", "cart", "auth", "mailer", "worker"];
pub(super) const TAGS: [&str; 4] = ["a", "b", "c", "rare"];

/// What a query can see of a record. Its position in the list is its attribute `n`.
#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    pub(super) service: &'static str,
    pub(super) ms: u64,
    pub(super) tag: &'static str,
    pub(super) v: Option<i64>,
    pub(super) order: Option<u64>,
    trace: Option<String>,
    request: Option<String>,
    job: Option<String>,
    span_id: Option<u64>,
    span: Option<Span>,
}

#[derive(Clone, Copy, Debug)]
struct Span {
    parent: Option<u64>,
    kind: u8,
    duration_ms: u64,
    peer: Option<&'static str>,
}

/// The records of some requests.
pub struct Shop {
    pub(super) records: Vec<Record>,
}

/// A time in the first minute, as the API reads it.
pub(super) fn time_of(ms: u64) -> String {
    format!("2026-03-01T03:00:{:02}.{:03}Z", ms / 1_000, ms % 1_000)
}

impl Shop {
    /// Requests of the first twenty seconds.
    pub fn of(seed: u64, requests: u64) -> Shop {
        let mut random = Random::of(seed, u64::MAX);
        let mut records = vec![Record { service: "worker", ms: 5_000, ..Record::default() }];
        (0..requests).for_each(|_| records.extend(request(&mut random)));
        for record in &mut records {
            record.tag = TAGS[if random.happens(0.03) { 3 } else { random.below(3) as usize }];
            record.v = random.happens(0.8).then(|| random.below(10) as i64);
            record.order = random.happens(0.3).then(|| random.below(requests));
        }
        records.sort_by_cached_key(|_| random.number());
        Shop { records }
    }

    /// Sends one of some equal parts to a listener for OTLP over HTTP.
    pub fn send(&self, otlp_url: &str, part: usize, parts: usize) {
        let records = self.records.iter().enumerate().filter(|(n, _)| n % parts == part);
        let (spans, logs): (Vec<_>, Vec<_>) = records.partition(|(_, record)| record.is_span());
        let signals = [
            ("traces", ["resourceSpans", "scopeSpans", "spans"], spans),
            ("logs", ["resourceLogs", "scopeLogs", "logRecords"], logs),
        ];
        for (path, [resources, scopes, list], records) in signals {
            let resource = |(n, record): &(usize, &Record)| {
                let name = json!({"key": "service.name", "value": {"stringValue": record.service}});
                json!({"resource": {"attributes": [name]}, scopes: [{list: [record.otlp(*n)]}]})
            };
            let body = json!({resources: records.iter().map(resource).collect::<Vec<_>>()});
            let (url, json) =
                (format!("{otlp_url}/v1/{path}"), ("content-type", "application/json"));
            post(&url, &[json], body.to_string().as_bytes()).expect(200);
        }
    }
}

fn request(random: &mut Random) -> Vec<Record> {
    let [trace, id, job] = [(); 3]
        .map(|()| Some(format!("{:016x}{:016x}", random.number() | 1 << 63, random.number())));
    let (start, root) = (random.below(2_000) * 10, random.number() >> 1);
    let log = |service, ms| Record { service, ms: start + ms, ..Record::default() };
    let span = |service, (own, parent): (u64, Option<u64>), kind, (ms, duration_ms), peer| Record {
        trace: trace.clone(),
        span_id: Some(root + own),
        span: Some(Span { parent: parent.map(|parent| root + parent), kind, duration_ms, peer }),
        ..log(service, ms)
    };
    let mut records = Vec::new();
    let mut add =
        |probability, record| records.extend(random.happens(probability).then_some(record));
    add(0.9, Record { request: id.clone(), ..span("web", (0, None), 2, (0, 200), None) });
    add(0.8, span("web", (1, Some(0)), 3, (10, 30), Some("auth")));
    add(0.3, span("web", (2, Some(0)), 3, (45, 30), Some("auth")));
    add(0.9, span("web", (3, Some(0)), 3, (80, 100), Some("cart")));
    add(0.9, span("cart", (4, Some(3)), 2, (85, 90), None));
    add(0.5, span("cart", (5, Some(4)), 3, (90, 20), Some("mailer")));
    add(0.5, span("cart", (6, Some(4)), 1, (120, 20), None));
    add(0.5, Record { trace: trace.clone(), span_id: Some(root + 4), ..log("cart", 120) });
    add(0.3, Record { trace: trace.clone(), ..log("web", 190) });
    for (service, ms) in [("auth", 15), ("auth", 35), ("auth", 60), ("mailer", 100)] {
        add(0.6, Record { request: id.clone(), ..log(service, ms) });
    }
    // The worker is two hops away from the trace, and long after it.
    add(0.3, Record { request: id.clone(), job: job.clone(), ..log("mailer", 105) });
    add(0.4, Record { request: job, ..log("worker", 9_000) });
    records
}

impl Record {
    pub(super) fn is_span(&self) -> bool {
        self.span.is_some()
    }

    /// The id that opens its journey.
    pub(super) fn opening_id(&self) -> Option<&String> {
        self.trace.as_ref().or(self.request.as_ref())
    }

    fn otlp(&self, n: usize) -> Value {
        let order = self.order.map(|order| format!("o{order}"));
        let texts = [
            ("tag", Some(self.tag)),
            ("order", order.as_deref()),
            ("request_id", self.request.as_deref()),
            ("correlation_id", self.job.as_deref()),
            ("server.address", self.span.and_then(|span| span.peer)),
        ];
        let texts = texts.map(|(key, text)| Some((key, json!({"stringValue": text?}))));
        let numbers = [("n", Some(n as i64)), ("v", self.v)];
        let numbers = numbers.map(|(key, number)| Some((key, json!({"intValue": number?}))));
        let attributes = texts.into_iter().chain(numbers).flatten();
        let attributes: Vec<_> =
            attributes.map(|(key, it)| json!({"key": key, "value": it})).collect();
        let time = |ms: u64| (START_NS + ms * 1_000_000).to_string();
        let hex = |id: Option<u64>| id.map(|id| format!("{id:016x}")).unwrap_or_default();
        let (trace, own) = (self.trace.clone().unwrap_or_default(), hex(self.span_id));
        match self.span {
            Some(span) => json!({
                "traceId": trace, "spanId": own, "parentSpanId": hex(span.parent), "name": "work",
                "kind": span.kind, "startTimeUnixNano": time(self.ms),
                "endTimeUnixNano": time(self.ms + span.duration_ms), "attributes": attributes,
            }),
            None => json!({
                "traceId": trace, "spanId": own, "timeUnixNano": time(self.ms), "severityNumber": 9,
                "body": {"stringValue": "a line"}, "attributes": attributes,
            }),
        }
    }
}
