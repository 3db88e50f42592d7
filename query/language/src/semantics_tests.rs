//! Tests which records queries find: the parser together with the evaluation in the storage crate.

use needle_model::{
    LogRow, LogsBuilder, RecordsView, RowIds, Severity, Signal, SpanId, SpanRow, SpansBuilder,
    TraceId, UnixNanos, Value, ValueKind,
};

use super::parse;

const REQUEST: &str = "req-125A4AFB-6F55-44BA-AD80-413F09F48A28";

/// The names of the matching records: `refused`, `slow` and `ok` are logs, `cart` and `pay` are
/// spans.
fn found(query: &str) -> Vec<&'static str> {
    let predicate = parse(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    let (logs, spans) = (logs().finish(), spans().finish());
    let (logs, spans) =
        (RecordsView::new(Signal::Logs, &logs), RecordsView::new(Signal::Spans, &spans));
    let of_logs = ["refused", "slow", "ok"]
        .into_iter()
        .enumerate()
        .filter(|(row, _)| predicate.matches(&logs, *row));
    let of_spans =
        ["cart", "pay"].into_iter().enumerate().filter(|(row, _)| predicate.matches(&spans, *row));
    of_logs.chain(of_spans).map(|(_, name)| name).collect()
}

fn logs() -> LogsBuilder {
    let mut logs = LogsBuilder::with_capacity(3);
    logs.set_resource(
        Some(r#"{"service.name":"web","deployment.environment":"production"}"#),
        Some("web"),
    );
    let mut log = |severity, body, (key, value): (&str, Value), request_id| {
        logs.attributes().push(key, &value);
        let ids = RowIds { request_id, ..RowIds::default() };
        logs.append(&LogRow {
            timestamp: UnixNanos(1),
            severity,
            body: Some((ValueKind::String, body)),
            ids,
            ..LogRow::default()
        });
    };
    let status = ("status", Value::String("200".to_owned()));
    log(
        Severity::ERROR,
        "Connection refused by db-1: card-declined",
        ("user.id", Value::Int(42)),
        Some(REQUEST),
    );
    log(
        Severity(14),
        "slow answer from http://shop/api/v1/cart",
        ("http.status_code", Value::Int(503)),
        None,
    );
    log(Severity::INFO, "ok; audit-7 done", status, Some("audit-7"));
    logs
}

/// The names of the matching records: `job` and `order` are logs from JSON, without a resource.
/// `slow` and `late` are spans with events and links.
fn found_within(query: &str) -> Vec<&'static str> {
    let predicate = parse(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    let mut logs = LogsBuilder::with_capacity(2);
    let push = |json: &str| match Value::from_json(json) {
        Ok(Value::Map(entries)) => entries,
        other => panic!("{other:?} is not an object"),
    };
    for (service, body, attributes) in [
        (
            Some("jobs"),
            "user logged in",
            r#"{"commits":[{"message":"sign"},{"message":"fix it"}],"payload.x":1,"id":"j-7x","kind":"Pod","status":"failed",
                "name":"bob","request":"GET /cart HTTP/1.1","n":"18446744073709551615","duration":900}"#,
        ),
        (
            None,
            "order placed",
            r#"{"exception.type":"Timeout","exception.stacktrace":"at Till.pay","small":9007199254740993}"#,
        ),
    ] {
        logs.set_service(service);
        push(attributes).iter().for_each(|(key, value)| logs.attributes().push(key, value));
        let timestamp = UnixNanos(1_700_000_000_500_000_000);
        logs.append(&LogRow {
            timestamp,
            severity: Severity::WARN,
            body: Some((ValueKind::String, body)),
            ..LogRow::default()
        });
    }
    let mut spans = SpansBuilder::with_capacity(2);
    spans.set_resource(
        Some(r#"{"service.name":"cart","process.args":[{"flag":"-x"}]}"#),
        Some("cart"),
    );
    spans.set_scope(Some(r#"{"name":"io.http","version":"2.1","attributes":{"team":"blue"}}"#));
    let events = r#"[{"time":1,"name":"exception","attributes":{"exception.type":"Timeout","try":{"count":3}}},
        {"time":2,"name":"retry","attributes":{"exception.type":"Refused","delay":72.5}}]"#;
    let links = r#"[{"trace_id":"0af7651916cd43dd8448eb211c80319c","span_id":"00f067aa0ba902b7","attributes":{"queue":"jobs"}}]"#;
    spans.append(&SpanRow { name: "slow", events, ..SpanRow::default() });
    spans.append(&SpanRow { name: "late", links, ..SpanRow::default() });
    let (logs, spans) = (logs.finish(), spans.finish());
    let (logs, spans) =
        (RecordsView::new(Signal::Logs, &logs), RecordsView::new(Signal::Spans, &spans));
    let of_logs =
        ["job", "order"].into_iter().enumerate().filter(|(row, _)| predicate.matches(&logs, *row));
    let of_spans =
        ["slow", "late"].into_iter().enumerate().filter(|(row, _)| predicate.matches(&spans, *row));
    of_logs.chain(of_spans).map(|(_, name)| name).collect()
}

#[test]
fn fields_are_found_in_every_part_of_a_record() {
    let expected: Vec<(&str, &[&str])> = vec![
        ("exception.type:Timeout", &["order", "slow"]),
        ("exception.type:Refused", &["slow"]),
        ("exception.type:*", &["order", "slow"]),
        ("exception.type!=Refused", &["order"]),
        ("-exception.type:Timeout", &["job", "late"]),
        ("event.exception.type:Timeout", &["slow"]),
        ("has:exception", &["order", "slow"]),
        ("event:retry", &["slow"]),
        ("event.try.count>2", &["slow"]),
        ("delay:72.5 delay>72", &["slow"]),
        ("till", &["order"]),
        ("scope.name:io.http scope.version:2*", &["slow", "late"]),
        ("otel.scope.name:io.http team:blue scope.team:blue", &["slow", "late"]),
        ("link.trace_id:0AF76519-16cd-43dd-8448-eb211c80319c", &["late"]),
        ("link.span_id:f067aa0ba902b7 queue:jobs link.queue:*", &["late"]),
        ("commits.message:sign", &["job"]),
        ("commits.message:fix*", &["job"]),
        ("commits.message:fix", &[]),
        ("payload:*", &["job"]),
        ("has:payload -has:payload.y", &["job"]),
        ("process.args.flag:-x", &["slow", "late"]),
    ];
    for (query, names) in expected {
        assert_eq!(found_within(query), names, "{query}");
    }
}

#[test]
fn attributes_are_found_by_the_names_that_clients_sent() {
    let expected: Vec<(&str, &[&str])> = vec![
        ("id:j-7x", &["job"]),
        ("id:j-*", &["job"]),
        ("kind:Pod", &["job"]),
        ("status:failed", &["job"]),
        ("name:bob", &["job"]),
        ("name!=bob", &["slow", "late"]),
        ("has:name", &["job", "slow", "late"]),
        ("request:\"GET /cart HTTP/1.1\"", &["job"]),
        ("request:GET*", &["job"]),
        ("ts:1700000000.5", &["job", "order"]),
        ("ts:*", &["job", "order"]),
        ("lvl:warn severity:warn @l:warn", &["job", "order"]),
        ("msg:placed log:placed", &["order"]),
        ("event:\"order placed\"", &["order"]),
        ("event:order", &[]),
        ("svc:jobs app:jobs", &["job"]),
        ("app:cart", &[]),
        ("has:n", &["job"]),
        ("n:18446744073709551615", &["job"]),
        ("n>18446744073709551614", &["job"]),
        ("n>18446744073709551615", &[]),
        ("small:9007199254740993", &["order"]),
        ("small>9007199254740992 small<9223372036854775808", &["order"]),
        ("attr.duration>800", &["job"]),
    ];
    for (query, names) in expected {
        assert_eq!(found_within(query), names, "{query}");
    }
}

fn spans() -> SpansBuilder {
    let mut spans = SpansBuilder::with_capacity(2);
    let parent_span_id = Some(SpanId([7; 8]));
    for (service, name, parent_span_id, kind, end_ms, status_code, code) in [
        ("cart", "GET /cart", None, 2, 800, 0, 200),
        ("pay", "POST /charge", parent_span_id, 3, 20, 2, 502),
    ] {
        spans.set_resource(None, Some(service));
        spans.attributes().push("http.response.status_code", &Value::Int(code));
        spans.attributes().push("url.path", &Value::String(format!("/api/{service}")));
        let ids = RowIds {
            trace_id: Some(TraceId([0x4b; 16])),
            span_id: Some(SpanId([kind as u8; 8])),
            ..RowIds::default()
        };
        let (start, end) = (UnixNanos(0), UnixNanos(end_ms * 1_000_000));
        spans.append(&SpanRow {
            start,
            end,
            ids,
            parent_span_id,
            name,
            kind,
            status_code,
            ..SpanRow::default()
        });
    }
    spans
}

#[test]
fn queries_find_the_expected_records() {
    let trace = "4b".repeat(16);
    let all = ["refused", "slow", "ok", "cart", "pay"];
    let expected: Vec<(&str, &[&str])> = vec![
        ("*", &all),
        ("connection REFUSED", &["refused"]),
        ("\"connection refused\"", &["refused"]),
        ("\"refused connection\"", &[]),
        ("card-declined", &["refused"]),
        ("declin*", &["refused"]),
        ("/api/v1/cart", &["slow"]),
        ("cart", &["slow", "cart"]),
        ("db-1", &["refused"]),
        ("/refused by db-[0-9]/", &["refused"]),
        ("\"GET /cart\"", &["cart"]),
        ("service:web", &["refused", "slow", "ok"]),
        ("-service:web", &["cart", "pay"]),
        ("service!=web", &["cart", "pay"]),
        ("service:(cart OR pay)", &["cart", "pay"]),
        ("level>=warn", &["refused", "slow"]),
        ("level:warn", &["slow"]),
        ("level!=info", &["refused", "slow"]),
        ("level:14", &["slow"]),
        ("duration>500ms", &["cart"]),
        ("duration:(>10ms <1s) -kind:server", &["pay"]),
        ("http.response.status_code>=500", &["slow", "pay"]),
        ("http.status_code:503", &["slow"]),
        ("status>=500", &["slow", "pay"]),
        ("status:200", &["ok", "cart"]),
        ("status:error", &["pay"]),
        ("url.path:/api/*", &["cart", "pay"]),
        ("url.path:/api/cart", &["cart"]),
        ("user.id:*", &["refused"]),
        ("attr.user.id:42", &["refused"]),
        ("user.id>=42 user.id<43", &["refused"]),
        ("env:production", &["refused", "slow", "ok"]),
        ("body:refused", &["refused"]),
        ("name:\"POST /charge\"", &["pay"]),
        ("kind:span is:root", &["cart"]),
        ("has:error", &["refused", "pay"]),
        ("id:125a4afb6f5544baad80413f09f48a28", &["refused"]),
        ("125a4afb-6f55-44ba-ad80-413f09f48a28", &["refused"]),
        ("audit-7", &["ok"]),
        ("request:audit-7", &["ok"]),
        ("span:0303030303030303", &["pay"]),
        (&trace, &["cart", "pay"]),
        ("kind:log NOT (refused OR slow)", &["ok"]),
        ("refused OR slow kind:span", &["refused"]),
        ("nowhere-to-be-found", &[]),
    ];
    for (query, names) in expected {
        assert_eq!(found(query), names, "{query}");
    }
}
