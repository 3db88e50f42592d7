//! Compares the requests of `services` with known numbers, and with pipes over `is:request`.

use needle_storage::DecodedRequest;
use needle_storage::model::{
    LogRow, LogsBuilder, RowIds, Severity, Signal, SpanId, SpanKind, SpanRow, SpansBuilder, Tenant,
    TraceId, UnixNanos, Value,
};

use crate::limits::{REQUESTS_LISTED_MAX, SERVICES_MAX};
use crate::output::table::Cell;
use crate::response::{
    AggregateRequest, CompletenessState, RequestSource, ServiceSummary, ServicesAnswer,
    ServicesRequest,
};
use crate::tests::test_store::{SECOND, START, TestStore};
use crate::{Query, QueryError};

const MILLISECOND: i64 = 1_000_000;
const UUID: &str = "7d3f9a52-11c0-4f0e-9a7b-2f6f0b1c2d3e";

/// Records to store. Ids of 0 are absent.
struct Records {
    logs: LogsBuilder,
    spans: SpansBuilder,
    service: String,
    second: u64,
}

impl Records {
    fn new() -> Records {
        let (logs, spans) = (LogsBuilder::with_capacity(0), SpansBuilder::with_capacity(0));
        Records { logs, spans, service: String::new(), second: 0 }
    }

    /// Sets the service and the time of the next records.
    fn of(&mut self, service: &str, second: u64) -> &mut Records {
        (self.service, self.second) = (service.to_owned(), second);
        self
    }

    fn span(&mut self, kind: SpanKind, [trace, id, parent]: [u8; 3], ms: i64, failed: bool) {
        self.spans.set_service(Some(&self.service));
        let start = at(self.second);
        let (trace_id, span_id) = (TraceId::from_bytes(&[trace; 16]), SpanId::from_bytes(&[id; 8]));
        self.spans.append(&SpanRow {
            start,
            end: start.saturating_add_signed(ms * MILLISECOND),
            ids: RowIds { trace_id, span_id, ..RowIds::default() },
            parent_span_id: SpanId::from_bytes(&[parent; 8]),
            kind: kind.0,
            status_code: if failed { 2 } else { 0 },
            name: "x",
            ..SpanRow::default()
        });
    }

    /// `attributes` are `key=value`, separated by commas. A value in quotes is a text.
    fn log(&mut self, request: &str, trace: u8, is_error: bool, attributes: &str) {
        self.logs.set_service(Some(&self.service));
        for (key, text) in attributes.split(',').filter_map(|pair| pair.split_once('=')) {
            let value = text.parse().map(Value::Int).or_else(|_| text.parse().map(Value::Double));
            let value = value.unwrap_or_else(|_| Value::String(text.trim_matches('\'').to_owned()));
            self.logs.attributes().push(key, &value);
        }
        self.logs.append(&LogRow {
            timestamp: at(self.second),
            ids: RowIds {
                trace_id: TraceId::from_bytes(&[trace; 16]),
                request_id: Some(request).filter(|id| !id.is_empty()),
                ..RowIds::default()
            },
            severity: if is_error { Severity::ERROR } else { Severity(9) },
            ..LogRow::default()
        });
    }

    fn stored(self) -> TestStore {
        let store = TestStore::of_shards(&[]);
        let (logs, spans) = (self.logs.finish(), self.spans.finish());
        let of = |signal| {
            let records = if signal == Signal::Logs { logs.clone() } else { spans.clone() };
            DecodedRequest { signal, records, has_own_timestamps: true }
        };
        store.append_decoded(of, 0);
        store
    }
}

fn at(second: u64) -> UnixNanos {
    UnixNanos(START + second * SECOND)
}

type Range = (Option<UnixNanos>, Option<UnixNanos>);

fn services(store: &TestStore, query: &str, (start, end): Range) -> ServicesAnswer {
    let request =
        ServicesRequest { query: Query::parse(query).unwrap(), start, end, approximate: false };
    store.runtime.block_on(store.engine().services(&Tenant::default(), request)).unwrap()
}

/// The numbers in the first row of a pipe, without its nulls.
fn row(store: &TestStore, query: &str, (start, end): Range) -> Result<Vec<f64>, QueryError> {
    let request = AggregateRequest {
        query: Query::parse(query)?,
        start,
        end,
        zone: None,
        approximate: false,
    };
    let table = store.runtime.block_on(store.engine().aggregate(&Tenant::default(), request))?;
    let number = |cell: &Cell<'_>| match cell {
        Cell::Int(number) => Some(*number as f64),
        Cell::UInt(number) => Some(*number as f64),
        Cell::Double(number) => Some(*number),
        _ => None,
    };
    Ok(table.rows().next().unwrap_or_default().iter().filter_map(number).collect())
}

/// The requests of each service. They must be the same after a flush, and in a pipe.
fn requests(store: &TestStore, query: &str, range: Range) -> Vec<ServiceSummary> {
    // A range with only a start ends now, so each call would have other rates.
    let range = (range.0, range.1.or(range.0.and(Some(at(1_000_000)))));
    store.run_in_every_state(|_| {
        let all = services(store, query, range).services;
        for service in &all {
            let name = &service.name;
            let only = format!("service:{name}");
            let ask = |rest: &str| row(store, &format!("{query} {only} {rest}"), range).unwrap();
            let durations =
                [service.request_p50_ns, service.request_p95_ns, service.request_p99_ns]
                    .into_iter()
                    .flatten();
            let numbers: Vec<i64> =
                std::iter::once(service.requests as i64).chain(durations).collect();
            let piped = ask("is:request | count(), p50(duration), p95(duration), p99(duration)");
            let piped: Vec<i64> = piped.iter().map(|number| number.round() as i64).collect();
            assert_eq!(piped, numbers, "{name}");
            assert_eq!(ask("is:failed | count()"), [service.failed_requests as f64], "{name}");
        }
        all
    })
}

/// Each service with its source, requests, failed requests and median in milliseconds.
fn lines(store: &TestStore, query: &str, range: Range) -> Vec<String> {
    let line = |service: ServiceSummary| {
        let source =
            service.requests_from.map_or("none".to_owned(), |source| format!("{source:?}"));
        let median = service.request_p50_ns.map_or(-1, |ns| ns / MILLISECOND);
        format!(
            "{} {source} {} {} {median}",
            service.name, service.requests, service.failed_requests
        )
    };
    requests(store, query, range).into_iter().map(line).collect()
}

fn shop() -> TestStore {
    let mut records = Records::new();
    let cart = records.of("cart", 1);
    cart.span(SpanKind::SERVER, [1, 1, 0], 100, false);
    cart.span(SpanKind::CLIENT, [1, 2, 1], 9_000, true);
    cart.span(SpanKind::INTERNAL, [9, 9, 0], 9_000, true);
    cart.span(SpanKind::CONSUMER, [2, 1, 0], 1_000, true);
    cart.log("r-1", 0, true, "method=GET,path=/cart,status=500,env=prod");

    records.of("plain", 0).span(SpanKind::default(), [1, 3, 2], 30, false);
    let plain = records.of("plain", 1);
    plain.span(SpanKind::default(), [1, 4, 3], 5, true);
    plain.span(SpanKind::INTERNAL, [3, 1, 0], 10, true);
    plain.span(SpanKind::CLIENT, [4, 1, 0], 7, false);
    records.of("caller", 1).span(SpanKind::CLIENT, [5, 1, 0], 7, true);

    let nginx = records.of("nginx", 2);
    nginx.log("r-1", 0, false, "method=GET,path=/a,status=502,request_time=0.1,env=prod");
    nginx.log("r-1", 0, false, "request=GET /b HTTP/1.1,status='200',request_time='0.300'");
    nginx.log("", 0, true, "method=GET,url=/c,statusCode=404,duration_ms=200");
    nginx.log("", 0, false, "method=GET,path=/d,response_code=0");
    nginx.log("r-2", 0, true, "method=GET,url=http://elsewhere/,status=500");
    let outbound = "method=GET,path=/a,response_code=503,upstream_cluster=outbound|80||cart";
    records.of("gateway", 2).log("", 0, false, outbound);
    records.of("sidecar", 2).log("", 0, false, outbound);
    records.log("", 0, false, "method=GET,path=/a,response_code=200");

    let mail = records.of("mail", 3);
    mail.log(UUID, 0, false, "env=prod,duration_ms=40");
    mail.log(&UUID.to_uppercase(), 6, false, "duration_ms=4");
    mail.log("", 6, true, "");
    mail.log("r-1", 0, false, "");
    mail.log("", 7, false, "");
    mail.log("", 0, true, "");
    records.of("cron", 4).log("", 0, true, "env=prod");
    records.stored()
}

#[test]
fn each_service_has_the_requests_of_its_first_source() {
    let expected = [
        "caller none 0 0 -1",
        "cart ServerSpans 2 1 550",
        "cron none 0 0 -1",
        "gateway AccessLines 1 1 -1",
        "mail LogIds 3 1 40",
        "nginx AccessLines 4 2 200",
        "plain EntrySpans 2 1 20",
        "sidecar AccessLines 1 0 -1",
    ];
    assert_eq!(lines(&shop(), "", (None, None)), expected);
}

#[test]
fn a_query_selects_requests_but_does_not_change_their_source() {
    let expected = [
        "cart ServerSpans 0 0 -1",
        "cron none 0 0 -1",
        "mail LogIds 1 1 40",
        "nginx AccessLines 1 1 100",
    ];
    assert_eq!(lines(&shop(), "env:prod", (None, None)), expected);
}

#[test]
fn a_span_whose_parent_began_before_the_time_range_is_no_request() {
    assert_eq!(lines(&shop(), "service:plain", (Some(at(1)), None)), ["plain EntrySpans 1 1 10"]);
}

#[test]
fn sampled_spans_do_not_hide_the_failed_requests_of_logs() {
    let mut records = Records::new();
    for (service, spans) in [("sampled", 1), ("nearly", 95), ("traced", 100)] {
        for number in 1..=100 {
            let status = if number % 2 == 0 { 502 } else { 200 };
            let line = format!("method=GET,path=/a,status={status},duration_ms=7");
            records.of(service, 1).log("", 0, false, &line);
        }
        (1..=spans).for_each(|trace| records.span(SpanKind::SERVER, [trace, 1, 0], 9, false));
    }
    for (service, kind) in [("ids", SpanKind::SERVER), ("entry", SpanKind::INTERNAL)] {
        records.of(service, 1).span(kind, [200, 1, 0], 9, false);
        (0..10).for_each(|number| records.log(&format!("r-{number}"), 0, number < 4, ""));
    }
    let expected = [
        "entry LogIds 10 4 -1",
        "ids LogIds 10 4 -1",
        "nearly AccessLines 100 50 7",
        "sampled AccessLines 100 50 7",
        "traced AccessLines 100 50 7",
    ];
    assert_eq!(lines(&records.stored(), "", (None, None)), expected);
}

#[test]
fn logs_take_the_place_of_spans_only_if_these_are_a_sample() {
    let mut records = Records::new();
    let good_line = "method=GET,path=/a,status=200";
    let spans = |records: &mut Records, service, kind, count: u8, failed: u8| {
        for trace in 0..count {
            let span = [trace + 1, 1 + u8::from(kind == SpanKind::INTERNAL), 0];
            records.of(service, 1).span(kind, span, 9, trace < failed);
        }
    };
    let logs = |records: &mut Records, count, errors| {
        (0..count).for_each(|number| records.log(&format!("r-{number}"), 0, number < errors, ""));
    };
    spans(&mut records, "consumer", SpanKind::CONSUMER, 20, 20);
    (0..100).for_each(|_| records.log("", 0, false, "method=GET,path=/a,status=500"));
    // The time range has the logs of two requests whose spans began earlier.
    spans(&mut records, "cut", SpanKind::SERVER, 10, 0);
    logs(&mut records, 12, 3);
    spans(&mut records, "health", SpanKind::SERVER, 100, 0);
    (0..150).for_each(|_| records.log("", 0, false, good_line));
    spans(&mut records, "ids", SpanKind::SERVER, 120, 0);
    logs(&mut records, 300, 50);
    spans(&mut records, "ids-of-failed", SpanKind::SERVER, 120, 1);
    logs(&mut records, 300, 50);
    spans(&mut records, "jobs", SpanKind::SERVER, 20, 0);
    spans(&mut records, "jobs", SpanKind::INTERNAL, 200, 1);
    spans(&mut records, "lines", SpanKind::SERVER, 1, 0);
    (0..2).for_each(|_| records.log("", 0, false, good_line));
    logs(&mut records, 100, 50);
    let expected = [
        "consumer ServerSpans 20 20 9",
        "cut ServerSpans 10 0 9",
        "health ServerSpans 100 0 9",
        "ids LogIds 300 50 -1",
        "ids-of-failed LogIds 300 50 -1",
        "jobs ServerSpans 20 0 9",
        "lines LogIds 100 50 -1",
    ];
    assert_eq!(lines(&records.stored(), "", (None, None)), expected);
}

#[test]
fn access_lines_that_differ_from_the_counted_spans_get_a_note() {
    let mut records = Records::new();
    for (service, failed_spans) in [("agrees", 8), ("differs", 6)] {
        for trace in 1..=100 {
            records.of(service, 1).span(SpanKind::SERVER, [trace, 1, 0], 9, trace <= failed_spans);
            let status = if trace <= 8 { 502 } else { 200 };
            records.log("", 0, false, &format!("method=GET,path=/a,status={status}"));
        }
    }
    records.of("errors-kept", 1).span(SpanKind::SERVER, [1, 2, 0], 9, true);
    (0..30).for_each(|_| records.log("", 0, false, "method=GET,path=/a,status=200"));
    let store = records.stored();
    let in_table = |text: &str| {
        let request = AggregateRequest { query: Query::parse(text).unwrap(), ..Default::default() };
        store
            .runtime
            .block_on(store.engine().aggregate(&Tenant::default(), request))
            .unwrap()
            .notes
            .texts()
    };
    let notes = store.run_in_every_state(|_| {
        let of_services = services(&store, "", (None, None)).notes.texts();
        assert_eq!(store.count("is:failed").notes.texts(), of_services);
        assert_eq!(in_table("is:failed | count() by service"), of_services);
        of_services
    });
    let [note] = notes.as_slice() else { panic!("{notes:?}") };
    let expected = "differ: differs (8 of 100 lines failed, 6 of 100 spans), \
                    errors-kept (0 of 30 lines failed, 1 of 1 spans);";
    assert!(note.contains(expected), "{note}");
    assert!(store.count("service:agrees is:failed").notes.texts().is_empty());
    let appended = "service:agrees | count() | append (service:agrees is:failed | count())";
    assert!(in_table(appended).is_empty());
}

#[test]
fn a_line_of_an_error_log_is_no_second_request() {
    let mut records = Records::new();
    records.of("caddy", 1).log("", 0, true, "method=GET,path=/a,status=502,err_trace=proxy.go");
    records.log("", 0, true, "method=GET,path=/a,status=502");
    let store = records.stored();
    assert_eq!(store.run_in_every_state(|_| store.count("is:failed").count), 1);
}

#[test]
fn logs_whose_spans_exist_do_not_take_their_place() {
    let mut records = Records::new();
    for trace in 1..=20 {
        let began = if trace == 20 { 10 } else { 0 };
        for (service, line) in [("ids", ""), ("lines", "method=GET,path=/a,status=502")] {
            let has_failed = service == "lines" && began == 0;
            records.of(service, began).span(SpanKind::SERVER, [trace, 1, 0], 11_000, has_failed);
            records.of(service, 11).log("", trace, true, line);
        }
        let kind = if trace == 20 { SpanKind::SERVER } else { SpanKind::INTERNAL };
        records.of("jobs", 10).span(kind, [trace, 2, 0], 11_000, trace == 1);
        records.log("", trace, trace == 1, "");
    }
    let expected = ["ids", "jobs", "lines"].map(|name| format!("{name} ServerSpans 1 0 11000"));
    assert_eq!(lines(&records.stored(), "", (Some(at(5)), None)), expected);
}

#[test]
fn the_children_of_a_long_job_are_no_requests() {
    let mut records = Records::new();
    records.of("job", 0).span(SpanKind::INTERNAL, [1, 1, 0], 600_000, false);
    for child in 0..60 {
        let span = [1, 2 + child, 1];
        records.of("job", 10 * u64::from(child)).span(SpanKind::INTERNAL, span, 5, false);
    }
    let store = records.stored();
    assert_eq!(lines(&store, "", (None, None)), ["job EntrySpans 1 0 600000"]);
    assert_eq!(lines(&store, "", (Some(at(300)), None)), ["job none 0 0 -1"]);
}

#[test]
fn the_numbers_of_records_stand_beside_those_of_requests() {
    let store = shop();
    let answer = services(&store, "service:(cart OR plain)", (Some(at(0)), Some(at(10))));
    let [cart, plain] = answer.services.as_slice() else { panic!("two services") };
    assert_eq!((answer.seconds, cart.spans, cart.logs, cart.errors), (10.0, 4, 1, 4));
    assert_eq!((cart.rate, cart.error_ratio, cart.p50_ns), (0.5, 0.8, Some(550 * MILLISECOND)));
    assert_eq!((cart.request_rate, cart.failed_share), (0.2, Some(0.5)));
    assert_eq!(plain.p50_ns, Some(8_500_000), "of all its spans");
}

#[test]
fn the_rate_of_requests_is_that_of_a_pipe() {
    let mut records = Records::new();
    for second in 100..=110 {
        records.of("cart", second).span(SpanKind::SERVER, [second as u8, 1, 0], 1, false);
    }
    records.of("cron", 0).log("req-7f3a9c1e", 0, false, "");
    let store = records.stored();
    for range in [(None, None), (None, Some(at(125))), (Some(at(105)), Some(at(125)))] {
        let rate = services(&store, "", range).services[0].request_rate;
        let of_pipe = row(&store, "service:cart is:request | rate()", range).unwrap();
        assert_eq!(of_pipe, [rate], "{range:?}");
    }
}

#[test]
fn a_query_that_matches_no_request_of_a_service_gets_a_note() {
    let mut records = Records::new();
    records.of("mail", 1).log("req-7f3a9c1e", 0, false, "tier='free'");
    records.of("mail", 2).log("req-7f3a9c1e", 0, false, "duration_ms=5");
    let store = records.stored();
    assert!(services(&store, "", (None, None)).notes.texts().is_empty());
    assert!(
        services(&store, "tier:free", (None, None)).notes.texts()[0].contains("records of mail")
    );
    let suggested = services(&store, "is:request | where journey(tier:free)", (None, None));
    assert_eq!(suggested.services[0].requests, 1);
}

#[test]
fn a_request_that_crosses_the_end_of_a_window_counts_once() {
    let mut records = Records::new();
    for number in 1..=100_u8 {
        let (second, id) = (u64::from(number) * 7, format!("r-{number}"));
        records.of("mail", second).log(&id, 0, false, "");
        records.of("mail", second + 30).log(&id, 0, number % 4 == 0, "");
        records.of("plain", second).span(SpanKind::default(), [number, 1, 0], 50, false);
        records.of("plain", second + 30).span(SpanKind::default(), [number, 2, 1], 1, true);
    }
    let expected = ["mail LogIds 100 25 -1", "plain EntrySpans 100 0 50"];
    assert_eq!(lines(&records.stored(), "", (None, None)), expected);
}

#[test]
fn too_many_listed_requests_are_refused_in_a_query_but_still_counted() {
    let mut records = Records::new();
    for number in 0..=REQUESTS_LISTED_MAX {
        records.of("mail", number as u64).log(&format!("r-{number}"), 0, false, "");
    }
    let store = records.stored();
    let refused = row(&store, "is:request | count()", (None, None));
    assert!(matches!(refused, Err(QueryError::TooLarge(_))), "{refused:?}");
    let service = &services(&store, "", (None, None)).services[0];
    assert_eq!(service.requests_from, Some(RequestSource::LogIds));
    assert_eq!(service.requests, REQUESTS_LISTED_MAX as u64 + 1);
}

#[test]
fn services_beyond_the_limit_are_reported_and_known_ones_are_still_counted() {
    let mut records = Records::new();
    for name in (0..=SERVICES_MAX).map(|n| format!("s{n}")).chain(["s0".to_owned()]) {
        records.of(&name, 0).log("", 0, false, "");
    }
    let answer = services(&records.stored(), "", (None, None));
    assert_eq!((answer.services.len(), answer.services[0].logs), (SERVICES_MAX, 2));
    assert_eq!(answer.completeness.state, CompletenessState::Partial);
    let reason = &answer.completeness.reasons[0];
    assert!(reason.starts_with("1 records belong to services"), "{reason}");
}

#[test]
fn the_fields_of_access_lines_cause_no_warning() {
    let count = shop().count("is:failed service:(mail OR nginx)");
    assert_eq!((count.count, count.notes.texts()), (3, Vec::new()));
}

#[test]
fn steps_know_the_requests_of_the_times_that_they_read() {
    let store = shop();
    let ask = |query: &str, range| row(&store, query, range).unwrap();
    let share = "service:nginx | where is:request | count(where is:failed) / count()";
    assert_eq!(ask(share, (None, None)), [0.5]);
    let earlier = "service:mail is:request | count(), count(ago 10s) as before";
    assert_eq!(ask(earlier, (Some(at(10)), Some(at(20)))), [0.0, 3.0]);
    let appended =
        "service:cart | count() | append (service:nginx is:failed | count()) | sum(count)";
    assert_eq!(ask(appended, (None, None)), [5.0 + 2.0]);
    let related = "service:cart kind:log | where journey(service:nginx is:failed) | count()";
    assert_eq!(ask(related, (Some(at(1)), Some(at(2)))), [1.0]);
}

#[test]
fn a_tail_refuses_requests() {
    let (store, tenant) = (shop(), Tenant::default());
    let (engine, query) = (store.engine(), Query::parse("a -is:failed").unwrap());
    let tail = engine.tail(&tenant, query, None, 0, std::time::Duration::from_secs(1));
    let refused = store.runtime.block_on(tail).err();
    assert!(matches!(refused, Some(QueryError::Language { position: 3, .. })), "{refused:?}");
}
