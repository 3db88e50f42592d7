//! Defines the records of a run. Each follows from the seed, its sender and its number, so the
//! ledger keeps none of them.
//!
//! Ten senders form a *chain*, and each request of a user leaves one record at each sender of one
//! chain. A sender sends the records of one second as a batch.

use std::ops::Range;

use jiff::{SignedDuration, Timestamp};
use needle_test_support::random::Random;

pub(crate) const CHAINS: u64 = 20;
pub(crate) const CHAIN_LENGTH: u64 = SOURCES.len() as u64;
pub(crate) const SENDERS: u64 = CHAINS * CHAIN_LENGTH;
pub(crate) const BATCH_RECORDS: u64 = 10;
/// The first senders of a chain send spans, each a child of the one before it.
const SPANS_OF_A_REQUEST: u64 = 3;
const USERS: u64 = 5_000;
/// An incident takes the first seconds of each period, so that alerts fire and end.
pub(crate) const INCIDENT_PERIOD_S: u64 = 180;
const INCIDENT_S: u64 = 30;
/// A pod gets a new name after this time, as in a deployment.
const POD_LIFE_S: u64 = 300;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    GrpcSpans,
    HttpSpans,
    Zipkin,
    GrpcLogs,
    HttpLogs,
    JsonLines,
    Logfmt,
    Loki,
    Elasticsearch,
    Forward,
}

/// The service and the protocol of each sender of a chain.
pub(crate) const SOURCES: [(&str, Protocol); 10] = [
    ("gateway", Protocol::GrpcSpans),
    ("orders", Protocol::HttpSpans),
    ("payments", Protocol::Zipkin),
    ("gateway", Protocol::GrpcLogs),
    ("orders", Protocol::HttpLogs),
    ("stock", Protocol::JsonLines),
    ("auth", Protocol::Logfmt),
    ("mail", Protocol::Loki),
    ("search", Protocol::Elasticsearch),
    ("billing", Protocol::Forward),
];

#[derive(Clone, Copy, Debug)]
pub(crate) struct Traffic {
    pub(crate) seed: u64,
    pub(crate) start: Timestamp,
}

/// One request of a user.
pub(crate) struct Request {
    pub(crate) id: String,
    pub(crate) trace_id: u128,
    pub(crate) user: String,
    pub(crate) route: &'static str,
    pub(crate) duration_us: u64,
    pub(crate) has_failed: bool,
}

pub(crate) struct Record {
    pub(crate) sender: u64,
    pub(crate) number: u64,
    pub(crate) time: Timestamp,
    pub(crate) request: Request,
}

/// The numbers of the records that each sender has in some seconds.
pub(crate) fn numbers(seconds: &Range<u64>) -> Range<u64> {
    seconds.start * BATCH_RECORDS..seconds.end * BATCH_RECORDS
}

impl Traffic {
    /// The time at which a second of the run begins.
    pub(crate) fn time(&self, second: u64) -> Timestamp {
        self.start + SignedDuration::from_secs(second as i64)
    }

    /// The parameters of the API for some seconds of the run.
    pub(crate) fn range(&self, seconds: &Range<u64>) -> [(&'static str, String); 2] {
        [("start", seconds.start), ("end", seconds.end)]
            .map(|(name, second)| (name, self.time(second).to_string()))
    }

    pub(crate) fn request(&self, chain: u64, number: u64) -> Request {
        let mut random = Random::of(self.seed, number * CHAINS + chain);
        let is_in_incident = number / BATCH_RECORDS % INCIDENT_PERIOD_S < INCIDENT_S;
        let routes = ["/cart", "/checkout", "/items", "/login", "/orders", "/search"];
        Request {
            id: format!("req-{:016x}", random.number()),
            trace_id: u128::from_be_bytes(random.bytes()),
            user: format!("u{}", random.below(USERS)),
            route: random.pick::<&str>(&routes),
            duration_us: 5_000 + random.exponential(30_000.0) as u64,
            has_failed: random.happens(if is_in_incident { 0.1 } else { 0.002 }),
        }
    }

    pub(crate) fn record(&self, sender: u64, number: u64) -> Record {
        let micros = number * 1_000_000 / BATCH_RECORDS + sender * 100;
        let time = self.start + SignedDuration::from_micros(micros as i64);
        Record { sender, number, time, request: self.request(sender / CHAIN_LENGTH, number) }
    }

    pub(crate) fn batch(&self, sender: u64, second: u64) -> Vec<Record> {
        numbers(&(second..second + 1)).map(|number| self.record(sender, number)).collect()
    }
}

impl Record {
    /// The place of its sender in the chain.
    fn position(&self) -> u64 {
        self.sender % CHAIN_LENGTH
    }

    pub(crate) fn service(&self) -> &'static str {
        SOURCES[self.position() as usize].0
    }

    pub(crate) fn protocol(&self) -> Protocol {
        SOURCES[self.position() as usize].1
    }

    pub(crate) fn is_span(&self) -> bool {
        self.position() < SPANS_OF_A_REQUEST
    }

    pub(crate) fn pod(&self) -> String {
        let generation = self.number / BATCH_RECORDS / POD_LIFE_S;
        format!("{}-{generation}-{}", self.service(), self.sender / CHAIN_LENGTH)
    }

    /// The id of a span, or of the span of an OTLP log.
    pub(crate) fn span_id(&self) -> u64 {
        (self.request.trace_id as u64 >> 1) + self.position() % SPANS_OF_A_REQUEST
    }

    pub(crate) fn parent_id(&self) -> Option<u64> {
        (self.position() > 0).then(|| self.span_id() - 1)
    }

    pub(crate) fn duration_us(&self) -> u64 {
        self.request.duration_us - 300 * self.position()
    }

    pub(crate) fn level(&self) -> &'static str {
        if self.request.has_failed { "error" } else { "info" }
    }

    /// The name of a span, or the message of a log.
    pub(crate) fn text(&self) -> String {
        let Request { route, user, has_failed, .. } = &self.request;
        let millis = self.duration_us() / 1_000;
        match (self.is_span(), has_failed) {
            (true, _) => format!("GET {route}"),
            (false, true) => format!("connection refused after {millis} ms on {route}"),
            (false, false) => format!("served {route} for {user} in {millis} ms"),
        }
    }

    pub(crate) fn attributes(&self) -> [(&'static str, String); 5] {
        [
            ("sender", format!("s{}", self.sender)),
            ("number", format!("n{}", self.number)),
            ("request_id", self.request.id.clone()),
            ("customer", self.request.user.clone()),
            ("route", self.request.route.to_owned()),
        ]
    }
}
