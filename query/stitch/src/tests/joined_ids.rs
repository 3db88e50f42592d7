use needle_model::SpanKind;

use crate::test_records::{Shop, check};

const COMPUTE: &str = "req-5d0c1a77";
const IMAGES: &str = "req-b81f6e02";
const IMAGES_AGAIN: &str = "req-0c44d9a1";

fn compute() -> Shop {
    let mut shop = Shop::default();
    shop.log("compute", 0, "begin").request(COMPUTE);
    shop.log("compute", 900, "404").request(IMAGES).request(COMPUTE);
    shop.log("compute", 1_100, "end").request(COMPUTE);
    shop.log("images", 400, "get").request(IMAGES).log("images", 800, "none").request(IMAGES);
    shop
}

const CALLER: &str = "~inferred-compute-1 [begin, 404, end]";
const CALLEE: &str = "  ~inferred-images-1 [get, none]";

#[test]
fn a_callee_stands_under_the_service_that_logged_its_id() {
    let mut shop = compute();
    shop.span("quota", SpanKind::SERVER, 1, 0, 50, 90).request(COMPUTE);
    for id in [COMPUTE, IMAGES] {
        check(&shop.journey(id), &[CALLER, "  ~1", CALLEE]);
    }
}

#[test]
fn the_id_counts_more_than_a_service_that_was_at_work_at_the_time() {
    let mut shop = compute();
    shop.log("network", 300, "a").request(COMPUTE).log("network", 850, "b").request(COMPUTE);
    check(&shop.journey(COMPUTE), &[CALLER, "  ~inferred-network-1 [a, b]", CALLEE]);
}

#[test]
fn each_id_of_a_callee_is_a_call() {
    let mut shop = compute();
    shop.log("images", 950, "again").request(IMAGES_AGAIN);
    shop.log("compute", 990, "200").request(COMPUTE).request(IMAGES_AGAIN);
    let caller = "~inferred-compute-1 [begin, 404, 200, end]";
    check(&shop.journey(COMPUTE), &[caller, CALLEE, "  ~inferred-images-2 [again]"]);
}

#[test]
fn a_callee_that_logs_the_id_of_its_caller_stays_below_it() {
    let mut shop = Shop::default();
    shop.log("compute", 0, "begin").request(COMPUTE).log("compute", 900, "end").request(COMPUTE);
    shop.log("images", 100, "get").request(IMAGES);
    shop.log("images", 200, "none").request(IMAGES).request(COMPUTE);
    check(&shop.journey(COMPUTE), &["~inferred-compute-1 [begin, end]", CALLEE]);
}

/// `compute` calls `acl` with spans. Meanwhile `images` logs with an id of its own.
fn beside_a_call(has_request_id: bool) -> Shop {
    let mut shop = Shop::default();
    shop.span("compute", SpanKind::SERVER, 1, 0, 0, 1_000);
    if has_request_id {
        shop.request(COMPUTE);
    }
    shop.span("compute", SpanKind::CLIENT, 2, 1, 400, 800).attribute("server.address", "acl");
    shop.span("acl", SpanKind::SERVER, 3, 2, 401, 799);
    shop.log("images", 500, "get").request(IMAGES).log("images", 690, "none").request(IMAGES);
    shop
}

/// The service of the parent of `images`, and the confidence.
fn caller_of_images(shop: &Shop) -> (String, f64) {
    let nodes = shop.stitched().nodes;
    let images = nodes.iter().find(|node| &*node.service == "images").expect("it has lines");
    let parent = nodes.iter().find(|node| images.parent_node_id.as_deref() == Some(&*node.node_id));
    let why = images.inferred.as_ref().expect("inferred");
    (parent.expect("a parent").service.to_string(), why.confidence)
}

#[test]
fn the_id_counts_more_than_a_span_of_another_service_around_the_callee() {
    for (ms, confidence) in [(390, 0.7), (700, 0.9), (850, 0.9)] {
        let mut shop = beside_a_call(true);
        shop.log("compute", ms, "404").request(COMPUTE).request(IMAGES);
        check(&shop.stitched(), &["1 [404]", "  2", "    3", CALLEE]);
        assert_eq!(caller_of_images(&shop).1, confidence);
        shop.of_trace(1).on_span(1);
        check(&shop.stitched(), &["1 [404]", "  2", "    3", CALLEE]);
    }
}

#[test]
fn the_line_with_both_ids_may_stand_on_a_later_span_of_the_caller() {
    let mut shop = beside_a_call(true);
    shop.span("compute", SpanKind::INTERNAL, 4, 1, 840, 900);
    shop.log("compute", 850, "404").request(COMPUTE).request(IMAGES);
    check(&shop.stitched(), &["1", "  2", "    3", CALLEE, "  4 [404]"]);
}

#[test]
fn the_only_request_id_of_a_trace_is_the_callees_if_the_caller_learned_it_late() {
    let mut shop = beside_a_call(false);
    shop.log("compute", 700, "404").of_trace(1).request(IMAGES);
    assert_eq!(caller_of_images(&shop), ("compute".to_owned(), 0.7));
    shop.log("compute", 5, "begin").of_trace(1).request(IMAGES);
    assert_eq!(caller_of_images(&shop).0, "acl");
}

#[test]
fn a_callee_stays_below_a_service_that_names_it_or_has_its_id() {
    let mut shop = beside_a_call(true);
    shop.log("compute", 850, "404").request(COMPUTE).request(IMAGES);
    let mut named = shop.clone();
    named.span("acl", SpanKind::CLIENT, 4, 3, 490, 700).attribute("server.address", "images");
    assert_eq!(caller_of_images(&named).0, "acl");
    shop.log("acl", 710, "denied").of_trace(1).request(IMAGES);
    assert_eq!(caller_of_images(&shop).0, "acl");
}

#[test]
fn the_id_counts_more_than_a_call_of_another_service_that_names_nobody() {
    let mut shop = beside_a_call(true);
    shop.span("acl", SpanKind::CLIENT, 4, 3, 490, 700);
    shop.log("compute", 850, "404").request(COMPUTE).request(IMAGES);
    assert_eq!(caller_of_images(&shop), ("compute".to_owned(), 0.7));
}
