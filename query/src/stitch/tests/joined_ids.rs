use needle_storage::model::SpanKind;

use super::builder::{Shop, check};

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
