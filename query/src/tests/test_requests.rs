//! Generates the records of many requests, with every way in which ids join records or do not.

use needle_storage::model::{CanonicalId, Record, Severity, SpanKind, TraceId, Value};
use needle_test_support::random::Random;

use crate::stitch::test_records::{Shop, span_id};

/// Each record has one of these as its attribute `tag`, and its number as `n`.
pub(crate) const TAGS: [&str; 4] = ["a", "b", "c", "rare"];

/// What many requests of one seed have in common.
const SHARED_IDS: [&str; 6] =
    ["", "", "load-test-9f3b2c7a41", "not-set", "7", "5d0c1a7e-0000-4000-8000-00000000aaaa"];

/// The records of some requests, in no order. More than 50 requests make a shared id a hub.
pub(crate) fn requests(seed: u64, count: u64) -> Vec<Record> {
    let mut random = Random::of(seed, 0xf0);
    let shared = SHARED_IDS[seed as usize % SHARED_IDS.len()];
    let (mut shop, mut ids) = (Shop::default(), Vec::<String>::new());
    for number in 0..count {
        let mut request = Request::new(&mut random, &mut shop, number);
        request.add_spans();
        if request.random.happens(0.8) {
            request.add_logs();
        }
        request.add_oddity(ids.last());
        if !shared.is_empty() && request.random.happens(0.95) {
            request.traced("web", 1).request(shared);
        }
        ids.push(request.id);
    }
    shop.log("cron", 5, "without an id");
    if seed % 4 < 2 {
        shop.log("cron", 6, "only the shared id").request(shared);
    }
    if seed.is_multiple_of(5) {
        shop.log("batch", 7, "a list");
        ids.iter().for_each(|id| _ = shop.request(id));
    }
    let mut records = shop.records;
    for (number, record) in (0..).zip(&mut records) {
        let tag = TAGS[if random.happens(0.02) { 3 } else { random.below(3) as usize }];
        let common = match record {
            Record::Log(log) => &mut log.common,
            Record::Span(span) => &mut span.common,
        };
        common.request_ids.retain(|id| !id.is_empty());
        common.attributes.push(("tag".to_owned(), Value::String(tag.to_owned())));
        common.attributes.push(("n".to_owned(), Value::Int(number)));
    }
    let spans = records.iter().filter(|record| matches!(record, Record::Span(_)));
    let copies: Vec<Record> = spans.filter(|_| random.happens(0.02)).cloned().collect();
    records.extend(copies);
    records.sort_by_cached_key(|_| random.number());
    records
}

/// Whether an id of a record may be a part of another id, which leaves no journey to id groups.
pub(crate) fn has_partial_id(record: &Record) -> bool {
    crate::stitch::ids_of_record(record).iter().any(|id| match id {
        CanonicalId::Short(bytes) => bytes[..2] != [0; 2],
        CanonicalId::Opaque(text) => text.bytes().all(|byte| byte.is_ascii_hexdigit()),
        CanonicalId::Wide(_) => false,
    })
}

struct Request<'a> {
    random: &'a mut Random,
    shop: &'a mut Shop,
    trace_id: TraceId,
    id: String,
    /// In milliseconds.
    start: i64,
    /// The id of its first span; the others follow.
    root: u64,
}

impl<'a> Request<'a> {
    fn new(random: &'a mut Random, shop: &'a mut Shop, number: u64) -> Request<'a> {
        let id = match random.below(8) {
            0 => format!("req-{}", random.below(20)),
            1 => format!("{:016x}", random.number()),
            // UUIDs of version 1 from one machine have the same low half.
            2 => format!("{:08x}-0000-1000-8000-0242ac120002", random.number() as u32),
            3 => format!("order-{:x}", random.number()),
            _ => TraceId(random.bytes()).to_string(),
        };
        let start = (number * 300 + random.below(400)) as i64;
        Request {
            trace_id: TraceId(random.bytes()),
            id,
            start,
            root: random.number(),
            random,
            shop,
        }
    }

    fn span(&mut self, service: &str, kind: SpanKind, ids: (u64, Option<u64>), ms: (i64, i64)) {
        let (trace_id, parent) = (self.trace_id, ids.1.map_or(0, |parent| self.root + parent));
        let (start, end) = (self.start + ms.0, self.start + ms.1);
        self.shop.span(service, kind, self.root + ids.0, parent, start, end);
        self.shop.edit(|common| common.trace_id = Some(trace_id));
        self.shop.edit_span(|span| span.name = format!("{service} {}", ids.0));
        if self.random.happens(0.1) {
            self.shop.failed();
        }
    }

    fn log(&mut self, service: &str, ms: i64) -> &mut Shop {
        let severity = if self.random.happens(0.1) { Severity::ERROR } else { Severity::INFO };
        self.shop.log(service, self.start + ms, "a line").severity(severity)
    }

    fn traced(&mut self, service: &str, ms: i64) -> &mut Shop {
        let trace_id = self.trace_id;
        self.log(service, ms).edit(|common| common.trace_id = Some(trace_id))
    }

    fn add_spans(&mut self) {
        if self.random.happens(0.15) {
            return;
        }
        if self.random.happens(0.9) {
            let end = 100 + self.random.below(50) as i64;
            self.span("web", SpanKind::SERVER, (0, None), (0, end));
            self.shop.request(&self.id);
        }
        for call in 1..=self.random.below(3) {
            let from = call as i64 * 20;
            self.span("web", SpanKind::CLIENT, (call, Some(0)), (from, from + 18));
            self.shop.attribute("server.address", "auth");
        }
        self.span("web", SpanKind::CLIENT, (5, Some(0)), (70, 95));
        self.span("cart", SpanKind::SERVER, (6, Some(5)), (72, 90));
        if self.random.happens(0.5) {
            let on = self.root + 6;
            self.traced("cart", 80).on_span(on);
        }
    }

    /// `auth` and `mailer` only log, and the clock of `auth` is 20 ms ahead.
    fn add_logs(&mut self) {
        let id = self.id.clone();
        for line in 0..self.random.below(3) as i64 {
            self.log("auth", 42 + line * 12).request(&id);
        }
        if self.random.happens(0.3) {
            let ms = *self.random.pick(&[85, 140, 9_000]);
            self.log("mailer", ms).request(&id);
        }
    }

    fn add_oddity(&mut self, previous: Option<&String>) {
        let (id, trace_id, root) = (self.id.clone(), self.trace_id, self.root);
        let half = u64::from_be_bytes(trace_id.0[8..].try_into().expect("8 bytes"));
        let other = format!("job-{:x}", self.random.number());
        match self.random.below(24) {
            0 => _ = self.log("datadog", 30).request(&half.to_string()),
            1 => {
                self.span("old", SpanKind::SERVER, (9, Some(6)), (75, 80));
                let cut = TraceId(u128::from(half).to_be_bytes());
                self.shop.edit(|common| common.trace_id = Some(cut));
            }
            2 => _ = self.log("proxy", 73).request(&span_id(root + 6).to_string()),
            3 => {
                let session = "5e55104e-0000-4000-8000-000000000001";
                self.traced("web", 2).request(session).attribute("session.id", session);
            }
            4 | 5 => {
                self.log("queue", 100).request(&id).request(&other);
                self.log("worker", 120).request(&other);
            }
            6 => _ = self.log("retry", 3).request(&id).request(previous.unwrap_or(&id)),
            7 => _ = self.log("unknown_service", 4).on_span(root),
            8 if self.random.happens(0.3) => {
                for item in 0..55 {
                    self.traced("cart", 81).request(&format!("{other}-{item}"));
                }
                self.log("stock", 82).request(&format!("{other}-3"));
            }
            9 => self.span("cart", SpanKind::SERVER, (9, None), (75, 80)),
            10 => self.span("cart", SpanKind::SERVER, (9, Some(9)), (75, 80)),
            11 => _ = self.traced("auth", 75).on_span(root + 5),
            _ => {}
        }
    }
}
