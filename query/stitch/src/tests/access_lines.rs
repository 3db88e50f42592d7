use needle_api::Journey;
use needle_model::conventions::STATUS;
use needle_model::{Record, Severity, SpanKind, StatusCode, Value};

use crate::StitchOptions;
use crate::test_records::{MS, Shop, at, options, stitched_as};

const ID: &str = "7c1b22d0-5e0a-4c3f-9a11-3d2f6b8e9a40";

/// All records get the same request id.
fn journey(shop: &Shop) -> Journey {
    let mut records = shop.records.clone();
    for record in &mut records {
        match record {
            Record::Log(log) => log.common.request_ids.push(ID.to_owned()),
            Record::Span(span) => span.common.request_ids.push(ID.to_owned()),
        }
    }
    stitched_as(&records, options(), Vec::new())
}

/// Each node with its start and its duration in milliseconds.
#[track_caller]
fn check(shop: &Shop, expected: &[&str]) {
    let journey = journey(shop);
    let lines = journey.nodes.iter().map(|node| {
        let (start, duration) = (node.start.since(at(0)) / MS as i64, node.duration_ns / MS as i64);
        format!("{}{} {} {start}+{duration}", "  ".repeat(node.depth), node.service, node.name)
    });
    let lines: Vec<String> = lines.collect();
    assert_eq!(lines, expected, "\n{}", lines.join("\n"));
}

/// Replaces an attribute of the last record.
fn set(shop: &mut Shop, key: &str, value: &str) {
    shop.edit(|common| common.attributes.retain(|(name, _)| name != key)).attribute(key, value);
}

fn remove(shop: &mut Shop, key: &str) {
    for record in &mut shop.records {
        if let Record::Log(log) = record {
            log.common.attributes.retain(|(name, _)| name != key);
        }
    }
}

fn line(shop: &mut Shop, service: &str, ms: i64, attributes: &[(&str, &str)]) {
    shop.log(service, ms, "");
    attributes.iter().for_each(|(key, value)| set(shop, key, value));
}

fn booking() -> Shop {
    let mut shop = Shop::default();
    shop.access("edge", "booking", "POST /book", 100, 400);
    shop.access("booking", "", "POST /book", 101, 398);
    shop.access("booking", "seats", "POST /hold", 120, 40).access(
        "seats",
        "",
        "POST /hold",
        121,
        38,
    );
    shop.access("booking", "payment", "POST /pay", 120, 310);
    shop.access("payment", "", "POST /pay", 121, 308);
    shop.access("payment", "bank", "POST /charge", 140, 230);
    set(&mut shop, "http.response.status_code", "504");
    shop
}

const BOOKING: [&str; 7] = [
    "edge POST /book 100+400",
    "  booking POST /book 101+398",
    "    booking POST /hold 120+40",
    "      seats POST /hold 121+38",
    "    booking POST /pay 120+310",
    "      payment POST /pay 121+308",
    "        payment POST /charge 140+230",
];

#[test]
fn each_line_of_a_mesh_is_a_node_with_its_own_times_and_status() {
    check(&booking(), &BOOKING);
    let journey = journey(&booking());
    assert_eq!((journey.start, journey.end), (at(100), at(500)));
    let failed = journey.nodes.iter().filter(|node| node.status == StatusCode::ERROR);
    assert_eq!(failed.map(|node| &*node.name).collect::<Vec<_>>(), ["POST /charge"]);
    assert_eq!(journey.services.iter().map(|service| service.errors).sum::<usize>(), 1);
    assert!(journey.clock.iter().all(|clock| clock.offset_ns == 0), "{:?}", journey.clock);
    let confidences =
        journey.nodes.iter().flat_map(|node| &node.inferred).map(|why| why.confidence);
    assert!(confidences.clone().all(|it| it > 0.9), "{:?}", confidences.collect::<Vec<_>>());
}

/// The number of failed nodes and the number of errors in the journey of one access line.
fn failures_of_line(
    attributes: &[(&str, &str)],
    severity: Severity,
    options: StitchOptions,
) -> (usize, usize) {
    let mut shop = Shop::default();
    line(&mut shop, "cart", 100, &[("method", "GET"), ("path", "/cart")]);
    for (key, value) in attributes {
        shop.attribute(key, value);
    }
    shop.severity(severity);

    let journey = stitched_as(&shop.records, options, Vec::new());
    let failed = journey.nodes.iter().filter(|node| node.status == StatusCode::ERROR);
    (failed.count(), journey.services[0].errors)
}

#[test]
fn only_the_status_decides_whether_a_line_has_failed() {
    // A line becomes a node of its own only with a duration, and only with inference.
    let forms = [("duration_ms", true), ("duration_ms", false), ("bytes", true), ("bytes", false)];
    // The level counts for the errors of the service too.
    let cases = [
        ("200", Severity::UNSPECIFIED, 0),
        ("404", Severity::INFO, 0),
        ("404", Severity::ERROR, 0),
        ("503", Severity::UNSPECIFIED, 1),
        ("503", Severity::INFO, 1),
        ("503", Severity::ERROR, 1),
        ("0", Severity::UNSPECIFIED, 1),
    ];

    for status_key in STATUS.keys() {
        for (other_key, inferred) in forms {
            for (status, severity, expected) in cases {
                let attributes = [(status_key, status), (other_key, "20")];
                let options = StitchOptions { inferred, ..options() };
                let found = failures_of_line(&attributes, severity, options);
                let errors = expected.max(usize::from(severity.is_error()));
                assert_eq!(found, (expected, errors), "{attributes:?} {severity:?} {inferred}");
            }
        }
    }
}

#[test]
fn the_failed_line_of_a_service_with_spans_is_no_further_error() {
    let mut shop = Shop::default();
    shop.span("cart", SpanKind::SERVER, 1, 0, 100, 200).failed();
    line(&mut shop, "cart", 150, &[("method", "GET"), ("path", "/cart"), ("status", "503")]);

    for inferred in [true, false] {
        let journey =
            stitched_as(&shop.records, StitchOptions { inferred, ..options() }, Vec::new());
        assert_eq!(journey.services[0].errors, 1, "{inferred}");
    }
}

#[test]
fn lines_without_a_cluster_are_directed_by_their_hosts() {
    let mut shop = booking();
    remove(&mut shop, "envoy.upstream_cluster");
    check(&shop, &BOOKING);
    // A gateway keeps the host that its client asked for.
    for record in &mut shop.records[..2] {
        let Record::Log(log) = record else { continue };
        let host = log.common.attributes.iter_mut().find(|(key, _)| key == "server.address");
        host.expect("a host").1 = Value::String("www.example.com".to_owned());
    }
    check(&shop, &BOOKING);
}

#[test]
fn the_attempts_of_a_proxy_stand_under_its_one_line() {
    let mut shop = Shop::default();
    shop.access("edge", "cart", "GET /cart", 1, 100).access("cart", "", "GET /cart", 2, 10);
    set(&mut shop, "http.response.status_code", "503");
    shop.access("cart", "", "GET /cart", 40, 60);
    check(&shop, &["edge GET /cart 1+100", "  cart GET /cart 2+10", "  cart GET /cart 40+60"]);
}

#[test]
fn equal_calls_keep_their_order_if_the_callees_clock_is_off_by_their_distance() {
    let mut shop = Shop::default();
    shop.access("web", "", "GET /", 1, 200);
    for start in [10, 60] {
        shop.access("web", "cart", "GET /cart", start, 20);
        shop.access("cart", "", "GET /cart", start + 51, 19);
    }
    let calls = ["  web GET /cart 10+20", "    cart GET /cart 61+19"];
    let again = ["  web GET /cart 60+20", "    cart GET /cart 111+19"];
    check(&shop, &[&["web GET / 1+200"], &calls[..], &again].concat());
}

#[test]
fn equal_calls_at_once_get_one_callee_each_and_say_that_it_is_a_guess() {
    let mut shop = Shop::default();
    shop.access("web", "", "GET /", 1, 200);
    for _ in 0..2 {
        shop.access("web", "cart", "GET /cart", 10, 20).access("cart", "", "GET /cart", 10, 19);
    }
    let journey = journey(&shop);
    assert_eq!(journey.nodes.iter().map(|node| node.depth).collect::<Vec<_>>(), [0, 1, 2, 1, 2]);
    let why = journey.nodes[2].inferred.as_ref().expect("inferred");
    assert!(why.confidence <= 0.5 && why.reason.contains("about as well"), "{why:?}");
}

#[test]
fn a_service_without_a_sidecar_stands_between_the_lines_of_others() {
    let mut shop = Shop::default();
    shop.access("edge", "legacy", "GET /", 1, 200).access("stock", "", "GET /stock", 50, 20);
    check(&shop, &["edge GET / 1+200", "  stock GET /stock 50+20"]);
    shop.log("legacy", 5, "begin").log("legacy", 195, "end").log("stock", 60, "counting");
    let expected = ["edge GET / 1+200", "  legacy logs only 5+190", "    stock GET /stock 50+20"];
    check(&shop, &expected);
}

#[test]
fn a_line_with_whole_seconds_is_moved_around_the_span_that_it_called() {
    let mut shop = Shop::default();
    let request = [("request", "GET /cart HTTP/1.1"), ("status", "200"), ("upstream_addr", "a:1")];
    line(&mut shop, "nginx", 1_000, &[&request[..], &[("request_time", "0.402")]].concat());
    shop.span("web", SpanKind::SERVER, 1, 0, 1_300, 1_700);
    check(&shop, &["nginx GET /cart 1299+402", "  web web 1 1300+400"]);
    assert_eq!(journey(&shop).end.since(journey(&shop).start), 402 * MS as i64);
}

#[test]
fn a_line_without_a_duration_lasts_as_long_as_its_callee() {
    let mut shop = Shop::default();
    line(&mut shop, "nginx", 1_000, &[("request", "GET /cart HTTP/1.1"), ("status", "200")]);
    shop.attribute("client.address", "203.0.113.7");
    shop.access("cart", "", "GET /cart", 1_300, 400);
    check(&shop, &["nginx GET /cart 1300+400", "  cart GET /cart 1300+400"]);
}

#[test]
fn lines_and_spans_call_each_other() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
    shop.span("web", SpanKind::CLIENT, 2, 1, 10, 90).attribute("server.address", "cart");
    shop.access("web", "cart", "GET /cart", 11, 78).access("cart", "", "GET /cart", 12, 76);
    shop.access("cart", "stock", "GET /stock", 20, 50);
    shop.span("stock", SpanKind::SERVER, 3, 0, 21, 69).of_trace(2);
    let expected = [
        "web web 1 0+100",
        "  web web 2 10+80",
        "    cart GET /cart 12+76",
        "      cart GET /stock 20+50",
        "        stock stock 3 21+48",
    ];
    check(&shop, &expected);
}

#[test]
fn the_start_that_a_line_states_counts_if_a_shipper_stamped_the_record() {
    let mut shop = Shop::default();
    shop.access("edge", "cart", "GET /cart", 900, 100);
    shop.attribute("start_time", "2023-11-14T22:13:20.005Z");
    check(&shop, &["edge GET /cart 5+100"]);
    // Two hours off: its zone was not known.
    set(&mut shop, "start_time", "2023-11-15T00:13:20.900Z");
    check(&shop, &["edge GET /cart 900+100"]);
}

#[test]
fn a_request_that_an_application_sent_is_not_its_own() {
    let mut shop = Shop::default();
    shop.log("job", 1, "begin").log("job", 900, "end");
    line(&mut shop, "job", 300, &[("method", "GET"), ("path", "/a"), ("duration_ms", "20")]);
    shop.edit(|common| common.attributes.push(("status".to_owned(), Value::Int(200))));
    check(&shop, &["job logs only 1+899"]);
}

#[test]
fn thousands_of_calls_of_one_request_find_their_callees() {
    let mut shop = Shop::default();
    shop.access("web", "", "GET /", 1, 50_000);
    for call in 0..3_000 {
        let request = format!("GET /items/{call}");
        shop.access("web", "cart", &request, 10 + call, 200);
        shop.access("cart", "", &request, 110 + call, 199);
    }
    let journey = journey(&shop);
    for pair in journey.nodes[1..].chunks(2) {
        assert_eq!((pair[0].depth, pair[1].depth, &pair[0].name), (1, 2, &pair[1].name));
    }
}

#[test]
fn a_call_after_the_response_stands_under_the_request_that_caused_it() {
    for start in [22, 200, 5_000, 600_000] {
        for duration in [5, 50, 3_000] {
            let mut shop = Shop::default();
            shop.access("edge", "jobs", "POST /jobs", 0, 20).access(
                "jobs",
                "",
                "POST /jobs",
                1,
                18,
            );
            shop.access("jobs", "mail", "POST /send", start, duration);
            shop.access("mail", "", "POST /send", start + 1, duration - 2);
            let call = format!("    jobs POST /send {start}+{duration}");
            let callee = format!("      mail POST /send {}+{}", start + 1, duration - 2);
            check(&shop, &["edge POST /jobs 0+20", "  jobs POST /jobs 1+18", &call, &callee]);
        }
    }
}

#[test]
fn a_request_that_the_client_sends_again_is_a_root_of_its_own() {
    let mut shop = Shop::default();
    for start in [0, 2_000] {
        shop.access("edge", "jobs", "POST /jobs", start, 20);
        shop.access("jobs", "", "POST /jobs", start + 1, 18);
    }
    let depths: Vec<usize> = journey(&shop).nodes.iter().map(|node| node.depth).collect();
    assert_eq!(depths, [0, 1, 0, 1]);
}
