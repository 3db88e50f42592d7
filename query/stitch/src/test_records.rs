//! Builds records of a journey for tests, also those of other crates. Times are milliseconds.

use std::collections::{BTreeSet, HashSet};
use std::fmt::Write as _;
use std::ops::Range;
use std::sync::Arc;

use needle_model::{
    Attributes, CanonicalId, CommonFields, Coverage, ExcludedRecords, IdTerm, Link, Log,
    PlacedRecords, ReadError, Record, RecordId, RecordPlace, Severity, Span, SpanId, SpanKind,
    StatusCode, TraceId, UnixNanos, Value,
};

#[cfg(test)]
use crate::tree::{FlaggedSpan, Tree};
use crate::{
    CollectedRecords, LOG_KEYS, LogHeader, RecordVisitor, SPAN_KEYS, StitchOptions, stitch,
};
use crate::{JourneyOutline, JourneyReader, outline};
use needle_api::Journey;

pub const MS: u64 = 1_000_000;
/// Far enough from zero that clocks can go wrong both ways.
pub const EPOCH: u64 = 1_700_000_000_000_000_000;

pub fn at(ms: i64) -> UnixNanos {
    UnixNanos(EPOCH).saturating_add_signed(ms * MS as i64)
}

pub fn trace(n: u8) -> TraceId {
    TraceId([n; 16])
}

pub fn span_id(n: u64) -> SpanId {
    SpanId(n.to_be_bytes())
}

/// With inference, an hour later.
pub fn options() -> StitchOptions {
    StitchOptions { inferred: true, corrected: false, now: at(3_600_000) }
}

/// All records stitched as they are, without closing over ids.
pub fn stitched_as(records: &[Record], options: StitchOptions, failures: Vec<String>) -> Journey {
    let mut collected = CollectedRecords { failures, ..CollectedRecords::of(records) };
    let stitched =
        stitch("x", &mut collected, options, Arc::default(), &mut ()).expect("there are records");
    JourneyOutline::of(stitched, collected).whole(&Shop::default())
}

impl JourneyOutline {
    /// All of it on one page.
    pub fn whole(self, read: &impl JourneyReader) -> Journey {
        self.into_page(read).expect("memory does not fail").0
    }
}

/// Records under construction.
#[derive(Clone, Debug, Default)]
pub struct Shop {
    pub records: Vec<Record>,
}

/// The span or log added last, for further details.
impl Shop {
    fn common(&self, service: &str, ms: i64) -> CommonFields {
        CommonFields {
            record_id: RecordId(self.records.len() as u64),
            time: at(ms),
            service: service.to_owned(),
            resource: vec![("service.name".to_owned(), Value::String(service.to_owned()))].into(),
            ..CommonFields::default()
        }
    }

    /// A span of trace 1 from `start` to `end`.
    pub fn span(
        &mut self,
        service: &str,
        kind: SpanKind,
        id: u64,
        parent: u64,
        start: i64,
        end: i64,
    ) -> &mut Self {
        let mut common = self.common(service, start);
        common.trace_id = Some(trace(1));
        common.span_id = Some(span_id(id));
        self.records.push(Record::Span(Box::new(Span {
            common,
            duration_ns: (end - start) * MS as i64,
            parent_span_id: (parent != 0).then(|| span_id(parent)),
            name: format!("{service} {id}"),
            kind,
            ..Span::default()
        })));
        self
    }

    pub fn log(&mut self, service: &str, ms: i64, body: &str) -> &mut Self {
        let common = self.common(service, ms);
        self.records.push(Record::Log(Log {
            common,
            severity: Severity::INFO,
            body: Some(Value::String(body.to_owned())),
            ..Log::default()
        }));
        self
    }

    /// A line of Istio: an outbound one to the service `to`, or an inbound one if that is empty.
    pub fn access(
        &mut self,
        service: &str,
        to: &str,
        request: &str,
        start: i64,
        duration_ms: i64,
    ) -> &mut Self {
        let (method, path) = request.split_once(' ').expect("a method and a path");
        let cluster = match to {
            "" => "inbound|80||".to_owned(),
            to => format!("outbound|80||{to}.prod.svc.cluster.local"),
        };
        self.log(service, start, request).severity(Severity::UNSPECIFIED);
        self.attribute("http.request.method", method).attribute("url.path", path);
        self.attribute("http.response.status_code", "200");
        self.attribute("duration", &format!("{duration_ms}ms"));
        self.attribute("server.address", if to.is_empty() { service } else { to });
        self.attribute("envoy.response_code_details", "via_upstream");
        self.attribute("envoy.upstream_cluster", &cluster)
    }

    pub fn edit(&mut self, change: impl FnOnce(&mut CommonFields)) -> &mut Self {
        match self.records.last_mut().expect("a record was added") {
            Record::Log(log) => change(&mut log.common),
            Record::Span(span) => change(&mut span.common),
        }
        self
    }

    pub fn edit_span(&mut self, change: impl FnOnce(&mut Span)) -> &mut Self {
        match self.records.last_mut().expect("a record was added") {
            Record::Log(_) => panic!("the last record is a log"),
            Record::Span(span) => change(span),
        }
        self
    }

    pub fn of_trace(&mut self, n: u8) -> &mut Self {
        self.edit(|common| common.trace_id = Some(trace(n)))
    }

    pub fn request(&mut self, id: &str) -> &mut Self {
        self.edit(|common| common.request_ids.push(id.to_owned()))
    }

    pub fn on_span(&mut self, id: u64) -> &mut Self {
        self.edit(|common| common.span_id = Some(span_id(id)))
    }

    pub fn attribute(&mut self, key: &str, value: &str) -> &mut Self {
        self.edit(|common| {
            common.attributes.push((key.to_owned(), Value::String(value.to_owned())));
        })
    }

    pub fn instance(&mut self, name: &str) -> &mut Self {
        self.edit(|common| {
            Arc::make_mut(&mut common.resource)
                .push(("service.instance.id".to_owned(), Value::String(name.to_owned())));
        })
    }

    pub fn severity(&mut self, severity: Severity) -> &mut Self {
        match self.records.last_mut().expect("a record was added") {
            Record::Log(log) => log.severity = severity,
            Record::Span(_) => panic!("the last record is a span"),
        }
        self
    }

    pub fn failed(&mut self) -> &mut Self {
        self.edit_span(|span| span.status = StatusCode::ERROR)
    }

    pub fn link(&mut self, to: TraceId) -> &mut Self {
        self.edit_span(|span| {
            span.links.push(Link {
                trace_id: Some(to),
                span_id: Some(span_id(1)),
                attributes: Attributes::new(),
                ..Link::default()
            });
        })
    }

    /// Moves the record added last by a clock error.
    pub fn skewed(&mut self, ms: i64) -> &mut Self {
        self.edit(|common| common.time = common.time.saturating_add_signed(ms * MS as i64))
    }

    /// The logs among the records.
    pub fn log_headers(&self) -> Vec<LogHeader> {
        CollectedRecords::of(&self.records).logs
    }

    pub fn journey_with(&self, id: &str, inferred: bool, corrected: bool) -> Option<Journey> {
        let options = StitchOptions { inferred, corrected, ..options() };
        outline(self, id, options, usize::MAX)
            .expect("memory does not fail")
            .map(|outlined| outlined.whole(self))
    }

    pub fn journey(&self, id: &str) -> Journey {
        self.journey_with(id, true, false).expect("the id is carried")
    }

    /// The journey of trace 1.
    pub fn stitched(&self) -> Journey {
        self.journey(&trace(1).to_string())
    }
}

/// The tree of a shop's spans, before anything is inferred.
#[cfg(test)]
pub(crate) fn tree_of(shop: &Shop) -> Tree {
    let spans = CollectedRecords::of(&shop.records).spans;
    Tree::of_spans(spans.into_iter().map(|span| FlaggedSpan { span, flags: Vec::new() }).collect())
}

fn terms_of(record: &Record) -> Vec<IdTerm> {
    let common = record.common();
    let mut terms: Vec<IdTerm> = common.span_id.map(IdTerm::of_span).into_iter().collect();
    if let Some(trace_id) = common.trace_id {
        let id = CanonicalId::of_trace(trace_id);
        terms.push(id.term());
        terms.extend(id.low_half_term());
    }
    terms
        .extend(common.request_ids.iter().filter_map(|id| CanonicalId::of(id)).map(|id| id.term()));
    if let Record::Span(span) = record {
        terms.extend(
            span.links
                .iter()
                .filter_map(|link| link.trace_id)
                .map(|id| CanonicalId::of_trace(id).term()),
        );
    }
    terms
}

/// A tree as text, one line for each node.
pub fn drawn(journey: &Journey) -> String {
    let mut text = String::new();
    for node in &journey.nodes {
        let mark = if node.missing {
            "?"
        } else if node.inferred.is_some() {
            "~"
        } else {
            ""
        };
        let flags: String = node.flags.iter().map(|flag| format!(" !{flag}")).collect();
        let logs: Vec<String> = node.logs.iter().map(|log| body_of(&log.record)).collect();
        let logs = if logs.is_empty() { String::new() } else { format!(" [{}]", logs.join(", ")) };
        writeln!(
            text,
            "{}{mark}{}{flags}{logs}",
            "  ".repeat(node.depth),
            node.node_id.trim_start_matches('0')
        )
        .expect("a string grows");
    }
    text
}

pub fn body_of(record: &Record) -> String {
    match record {
        Record::Log(log) => log.body.as_ref().map(Value::text).unwrap_or_default(),
        Record::Span(_) => panic!("a span among logs"),
    }
}

#[track_caller]
pub fn check(journey: &Journey, expected: &[&str]) {
    let drawn = drawn(journey);
    let lines: Vec<&str> = drawn.lines().collect();
    assert_eq!(lines, expected, "\n{drawn}");
}

/// Three services, one of which only logs: the request of a shop.
pub fn checkout() -> Shop {
    let mut shop = Shop::default();
    shop.span("gateway", SpanKind::SERVER, 1, 0, 0, 400)
        .request("125a4afb-6f55-44ba-ad80-413f09f48a28");
    shop.span("gateway", SpanKind::CLIENT, 2, 1, 10, 390).attribute("server.address", "orders");
    shop.span("orders", SpanKind::SERVER, 3, 2, 15, 380);
    shop.log("orders", 100, "reserve stock").of_trace(1).on_span(3);
    shop.log("legacy-auth", 20, "token near expiry")
        .request("125A4AFB-6F55-44BA-AD80-413F09F48A28");
    shop.log("legacy-auth", 60, "token ok").request("125a4afb6f5544baad80413f09f48a28");
    shop
}

/// The shape, service, span id, parent, start, length, trace and kind of a record.
pub type OddRow = (u8, usize, u64, u64, i64, i64, u8, i32);

/// The values that a property test draws for each [`OddRow`].
#[expect(clippy::type_complexity, reason = "a tuple of ranges is a strategy of proptest")]
pub const ODD_ROW_RANGES: (
    Range<u8>,
    Range<usize>,
    Range<u64>,
    Range<u64>,
    Range<i64>,
    Range<i64>,
    Range<u8>,
    Range<i32>,
) = (0..13, 0..4, 0..12, 0..12, 0..100, -2..60, 1..4, 0..6);

/// Records of any shape: parents missing, cyclic, shared; logs with or without ids; clocks
/// anywhere.
pub fn odd_records(rows: Vec<OddRow>) -> Vec<Record> {
    const SERVICES: [&str; 4] = ["web", "cart", "auth", "db"];
    let mut shop = Shop::default();
    for (shape, service, id, parent, start, length, trace, kind) in rows {
        let service = SERVICES[service];
        match shape {
            0..=4 => {
                shop.span(service, SpanKind(kind), id + 1, parent, start, start + length)
                    .of_trace(trace);
                if shape == 0 {
                    shop.attribute("server.address", SERVICES[(id % 4) as usize]).request("r-1");
                }
            }
            5 => drop(shop.log(service, start, "span").of_trace(trace).on_span(id)),
            6 => drop(shop.log(service, start, "trace").of_trace(trace)),
            7 => drop(shop.log("legacy", start, "request").request("r-1").instance("one")),
            8 => drop(shop.log(service, start * 100, "request").request("r-1")),
            10..=12 => {
                // Some are of services without spans, and some have whole seconds.
                let service = [service, "edge", "seats"][usize::from(shape - 10)];
                let start = if kind == 5 { 0 } else { start };
                let to = ["", "edge", "seats", "web", "legacy"][(id % 5) as usize];
                shop.access(
                    service,
                    to,
                    ["GET /a", "GET /b"][(parent % 2) as usize],
                    start,
                    length.max(0),
                );
                shop.request("r-1").edit(|common| {
                    common.attributes.retain(|(key, _)| kind < 4 || !key.starts_with("envoy"));
                });
            }
            _ => drop(shop.log("nothing", start, "none").on_span(id)),
        }
    }
    shop.records
}

/// Answers as storage does.
impl JourneyReader for Shop {
    fn by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        whole_max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Coverage, ReadError> {
        let wanted: BTreeSet<&IdTerm> = terms.iter().collect();
        let carries = |record: &&Record| terms_of(record).iter().any(|term| wanted.contains(term));
        let found = self
            .records
            .iter()
            .filter(carries)
            .filter(|record| !known.has(record.common().record_id));
        for (n, record) in found.enumerate() {
            let place = RecordPlace::in_memory(0, record.common().record_id.0 as u32);
            if n < whole_max {
                take(record.clone(), None);
            } else {
                take(outline_of(record), Some(place));
            }
        }
        Ok(Coverage { shards_searched: 1, failures: Vec::new(), covered: None })
    }

    fn records_at(&self, places: &[RecordPlace]) -> Result<PlacedRecords, ReadError> {
        let wanted: HashSet<&RecordPlace> = places.iter().collect();
        let is_wanted = |record: &&Record| {
            wanted.contains(&RecordPlace::in_memory(0, record.common().record_id.0 as u32))
        };
        let records = self.records.iter().filter(is_wanted).cloned().collect();
        Ok(PlacedRecords { records, places: places.len(), coverage: Coverage::default() })
    }
}

/// What tells where a record belongs, without what it says.
fn outline_of(record: &Record) -> Record {
    let mut outline = record.clone();
    match &mut outline {
        Record::Log(log) => {
            log.body = None;
            log.common.attributes.retain(|(key, _)| LOG_KEYS.contains(&key.as_str()));
        }
        Record::Span(span) => {
            span.events.clear();
            span.common.attributes.retain(|(key, _)| SPAN_KEYS.contains(&key.as_str()));
        }
    }
    outline
}
