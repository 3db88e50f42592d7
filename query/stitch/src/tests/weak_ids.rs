use needle_api::{CompletenessState, Journey};
use needle_model::SpanKind;

use crate::test_records::{Shop, body_of, trace};

const DAY_MS: i64 = 86_400_000;

fn bodies(journey: &Journey) -> Vec<String> {
    let logs = journey.nodes.iter().flat_map(|node| &node.logs);
    let mut bodies: Vec<String> = logs.map(|log| body_of(&log.record)).collect();
    bodies.sort();
    bodies
}

/// A request of trace 1 whose second line has only the id.
fn own(id: &str) -> Shop {
    let mut shop = Shop::default();
    shop.log("web", 0, "a").instance("one").attribute("pid", "7").of_trace(1).request(id);
    shop.log("web", 90_000, "b").instance("one").attribute("pid", "7").request(id);
    shop
}

#[test]
fn a_counter_gathers_its_own_request_and_no_other() {
    let strangers = [
        ("web", "one", "7", 95_000, true),
        ("web", "two", "7", 1, false),
        ("web", "one", "8", 1, false),
        ("web", "one", "7", 2 * DAY_MS, false),
        ("web", "one", "7", -2 * DAY_MS, false),
        ("mail", "two", "7", 1, true),
        ("mail", "two", "7", 600_000, false),
    ];
    for id in ["req-1a", "42"] {
        for stranger @ (service, instance, pid, ms, has_trace) in strangers {
            let mut shop = own(id);
            shop.log("web", 10, "a2").instance("one").attribute("pid", "7").request(id);
            shop.log(service, ms, "stranger").instance(instance).attribute("pid", pid).request(id);
            if has_trace {
                shop.of_trace(2).log("db", ms, "behind the stranger").of_trace(2);
            }
            let journey = shop.stitched();
            assert_eq!(bodies(&journey), ["a", "a2", "b"], "{id} {stranger:?}");
            assert_eq!(journey.hubs[0].id, id);
            assert!(journey.hubs[0].reason.contains("too short"), "{:?}", journey.hubs);
        }
    }
}

#[test]
fn the_line_of_a_callee_belongs_to_the_request_that_runs() {
    let mut shop = Shop::default();
    for n in 1..=4 {
        let start = i64::from(n) * 30_000;
        shop.span("web", SpanKind::SERVER, 1, 0, start, start + 100).of_trace(n).request("req-1a");
        shop.log("db", start + 50, &format!("of {n}")).request("req-1a");
    }
    for n in 1..=4 {
        assert_eq!(bodies(&shop.journey(&trace(n).to_string())), [format!("of {n}")]);
    }
}

#[test]
fn a_counter_of_very_many_requests_still_gathers_each() {
    let mut shop = own("req-1a");
    for n in 2..100 {
        shop.log("web", i64::from(n), "").instance(&format!("host-{n}")).of_trace(n);
        shop.request("req-1a");
    }
    assert_eq!(bodies(&shop.stitched()), ["a", "b"]);
}

#[test]
fn a_short_name_that_requests_at_the_same_time_share_joins_none_of_them() {
    let mut shop = Shop::default();
    for n in 1..=6 {
        let (start, id) = (i64::from(n), u64::from(n));
        shop.span("web", SpanKind::SERVER, id, 0, start, 100).of_trace(n).request("run-7");
        shop.span("cart", SpanKind::SERVER, 10 + id, id, 50 - start, 90)
            .of_trace(n)
            .request("run-7");
        shop.log("db", 60, "of any of them").request("run-7");
    }
    for n in 1..=6 {
        let journey = shop.journey(&trace(n).to_string());
        assert_eq!((&journey.trace_ids, bodies(&journey)), (&vec![trace(n)], Vec::new()));
    }
}

#[test]
fn a_placeholder_joins_nothing() {
    let mut shop = own("not-in-a-request");
    shop.log("web", 5_000, "stranger").of_trace(2).request("not-in-a-request");
    let journey = shop.stitched();
    assert_eq!(bodies(&journey), ["a"]);
    assert!(journey.hubs[0].reason.contains("placeholder"), "{:?}", journey.hubs);
}

#[test]
fn a_counter_that_is_asked_for_shows_all_its_records_and_is_not_complete() {
    let mut shop = own("req-1a");
    assert_eq!(shop.journey("req-1a").completeness.state, CompletenessState::Complete);
    shop.log("web", -DAY_MS, "stranger").request("req-1a");
    let journey = shop.journey("req-1a");
    assert_eq!(bodies(&journey), ["a", "b", "stranger"]);
    assert_eq!(journey.completeness.state, CompletenessState::Partial);
    assert!(journey.completeness.reasons[0].contains("does not identify one request"));
}

#[test]
fn a_short_id_that_is_passed_on_joins_a_trace_that_lost_its_context() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 100).request("42");
    shop.span("cart", SpanKind::SERVER, 2, 0, 10, 90).of_trace(2).request("42");
    let journey = shop.stitched();
    assert_eq!((journey.head.trace_ids, journey.head.hubs), (vec![trace(1), trace(2)], Vec::new()));
}

#[test]
fn a_long_id_joins_traces_hosts_and_days() {
    let mut shop = own("job-7f3a9c1e");
    shop.log("web", 3 * DAY_MS, "c").instance("two").of_trace(2).request("job-7f3a9c1e");
    let journey = shop.stitched();
    assert_eq!(bodies(&journey), ["a", "b", "c"]);
    assert!(journey.hubs.is_empty());
}
