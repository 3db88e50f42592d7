use std::sync::Arc;

use needle_api::{Journey, StatedCall};
use needle_model::{Record, SpanKind, UnixNanos, Value};

use crate::test_records::{MS, Shop, options, stitched_as};
use crate::{
    CallModel, CallSource, CollectedRecords, JourneyOutline, SourceInterner, learn_call_model,
    stitch,
};

/// Adds the line that an application writes at the end of a request.
fn served(shop: &mut Shop, service: &str, path: &str, start_ms: i64, duration_ms: i64) {
    shop.log(service, start_ms + duration_ms, "done").attribute("method", "POST");
    shop.attribute("path", path).attribute("status", "200");
    shop.edit(|it| it.attributes.push(("duration_ms".to_owned(), Value::Int(duration_ms))));
}

fn proxied(shop: &mut Shop, path: &str, start_ms: i64, duration_ms: i64) {
    served(shop, "nginx", path, start_ms, duration_ms);
    shop.attribute("upstream_addr", "10.0.0.7:80");
}

/// A request on a busy machine. `gateway` calls `stock` and `orders` at once, and logs late.
/// `orders` sends a job to `mailer` just before it answers.
fn request(number: i64) -> Shop {
    let noise = |factor: i64, range: i64| number * factor % range;
    let mut shop = Shop::default();
    proxied(&mut shop, "/api/orders", 101, 200);
    served(&mut shop, "gateway", "/orders", 105, 190 + noise(7, 30));
    served(&mut shop, "stock", "/levels", 110 + noise(11, 40), 20 + noise(13, 50));
    served(&mut shop, "orders", "/new", 110 + noise(17, 40), 175 - noise(17, 40));
    shop.log("mailer", 275 + noise(19, 25), "job started").log("mailer", 450, "job done");
    shop
}

/// Each service with that of its parent.
fn callers(journey: &Journey) -> Vec<String> {
    let service =
        |id: &Arc<str>| &journey.nodes.iter().find(|it| it.node_id == *id).unwrap().service;
    let calls = journey.nodes.iter().filter_map(|node| {
        Some(format!("{} > {}", service(node.parent_node_id.as_ref()?), node.service))
    });
    let mut calls = Vec::from_iter(calls);
    calls.sort();
    calls
}

fn alone(shop: &Shop) -> Journey {
    stitched_as(&shop.records, options(), Vec::new())
}

fn callers_with_model(request: impl Fn(i64) -> Shop) -> Vec<Vec<String>> {
    with_model(request).iter().map(callers).collect()
}

/// A model, and some stated calls.
struct Sample(Arc<CallModel>, Vec<StatedCall>);

impl CallSource for Sample {
    fn call_model(&mut self, _: Option<&Arc<str>>, _: UnixNanos) -> Option<Arc<CallModel>> {
        Some(self.0.clone())
    }

    fn stated_calls(&self) -> &[StatedCall] {
        &self.1
    }
}

/// The journeys of 60 requests, each stitched with the model of the first 16.
pub(super) fn with_model(request: impl Fn(i64) -> Shop) -> Vec<Journey> {
    with_stated_calls(request, Vec::new())
}

fn with_stated_calls(request: impl Fn(i64) -> Shop, stated: Vec<StatedCall>) -> Vec<Journey> {
    let with_texts = |shop: Shop| {
        let (mut collected, mut sources) = (CollectedRecords::default(), SourceInterner::default());
        for record in &shop.records {
            let Record::Log(log) = record else { continue };
            collected.add_log(log, None, &mut sources);
        }
        collected
    };
    let model = learn_call_model((0..16).map(&request).map(with_texts).collect());
    let mut sample = Sample(Arc::new(model), stated);
    let journey_of = |shop: Shop| {
        let mut collected = CollectedRecords::of(&shop.records);
        let stitched = stitch("x", &mut collected, options(), Arc::default(), &mut sample);
        JourneyOutline::of(stitched.unwrap(), collected).whole(&shop)
    };
    (0..60).map(request).map(journey_of).collect()
}

#[test]
fn requests_of_one_kind_get_one_tree_whatever_their_own_times_say() {
    let right = ["gateway > orders", "gateway > stock", "nginx > gateway", "orders > mailer"];
    let wrong = callers_with_model(request).into_iter().filter(|callers| *callers != right).count();
    assert_eq!(wrong, 0);
    let wrong_alone = (0..60).map(request).filter(|shop| callers(&alone(shop)) != right).count();
    assert!(wrong_alone > 20, "{wrong_alone}");
}

#[test]
fn services_that_begin_together_are_nested_only_by_their_ends() {
    let request = |number: i64| {
        let mut shop = Shop::default();
        served(&mut shop, "edge", "/api/buy", 101, 62);
        served(&mut shop, "gateway", "/buy", 101 + number % 2, 61 - number % 2);
        served(&mut shop, "stock", "/reserve", 106, 20 + number * 7 % 30);
        served(&mut shop, "pay", "/charge", 107, 15 + number * 11 % 30);
        shop
    };
    for callers in callers_with_model(request) {
        assert_eq!(callers, ["edge > gateway", "gateway > pay", "gateway > stock"]);
    }
}

#[test]
fn parallel_calls_of_nearly_equal_length_stand_beside_each_other() {
    let request = |number: i64| {
        let mut shop = Shop::default();
        served(&mut shop, "gateway", "/buy", 101, 40);
        served(&mut shop, "stock", "/reserve", 106, 20 + number % 3);
        served(&mut shop, "pay", "/charge", 106 + number % 2, 22 - number % 3);
        shop
    };
    for callers in callers_with_model(request) {
        assert_eq!(callers, ["gateway > pay", "gateway > stock"]);
    }
}

#[test]
fn the_long_request_of_a_job_is_no_caller_of_the_sender() {
    let request = |number: i64| {
        let mut shop = Shop::default();
        let job_ms = 140 + number * 7 % 200;
        proxied(&mut shop, "/orders", 101, 21);
        served(&mut shop, "api", "/api", 102, 19);
        shop.log("api", 119, "job queued").log("worker", job_ms, "job started");
        served(&mut shop, "mail", "/mail", job_ms + 5, 25);
        shop.log("worker", job_ms + 40, "job done");
        shop
    };
    for callers in callers_with_model(request) {
        assert_eq!(callers, ["api > worker", "nginx > api", "worker > mail"]);
    }
}

#[test]
fn a_request_after_a_pause_is_no_root_if_it_repeats_none() {
    for wait_ms in [0, 6, 30] {
        let request = |number: i64| {
            let mut shop = Shop::default();
            served(&mut shop, "orders", "/new", 101, 20);
            shop.log("orders", 119, "job queued");
            served(&mut shop, "users", "/address", 121 + wait_ms + number % 3, 8);
            shop.log("mailer", 135 + wait_ms, "job done");
            shop
        };
        for callers in callers_with_model(request) {
            assert_eq!(callers.len(), 2, "{wait_ms}: {callers:?}");
            assert!(callers.contains(&"orders > mailer".to_owned()), "{wait_ms}: {callers:?}");
        }
    }
}

#[test]
fn a_request_after_the_only_log_of_its_caller_is_none_of_a_later_job() {
    let request = |_| {
        let mut shop = Shop::default();
        shop.log("web", 101, "received");
        served(&mut shop, "orders", "/new", 105, 20);
        shop.log("mailer", 135, "job done");
        shop
    };
    for callers in callers_with_model(request) {
        assert!(!callers.contains(&"mailer > orders".to_owned()), "{callers:?}");
    }
}

#[test]
fn a_proxy_with_whole_seconds_stays_above_a_caller_that_leaves_a_long_call() {
    let request = |number: i64| {
        let mut shop = Shop::default();
        proxied(&mut shop, "/rides", 983, 17);
        served(&mut shop, "rides", "/rides", 1_287, 17);
        served(&mut shop, "docks", "/release", 1_294, if number < 16 { 4 } else { 2_005 });
        shop
    };
    for callers in callers_with_model(request) {
        assert_eq!(callers, ["nginx > rides", "rides > docks"]);
    }
}

#[test]
fn logs_begin_with_the_request_whose_status_and_duration_they_state() {
    let mut shop = Shop::default();
    shop.log("users", 2_101, "timed out").log("users", 2_102, "GET /users/7");
    for (key, value) in [("statusCode", 500), ("responseTime", 2_001)] {
        shop.edit(|it| it.attributes.push((key.to_owned(), Value::Int(value))));
    }
    assert_eq!(alone(&shop).nodes[0].duration_ns, 2_001 * MS as i64);
}

#[test]
fn a_proxy_stands_above_an_upstream_that_logs_a_longer_time() {
    let mut shop = Shop::default();
    proxied(&mut shop, "/cart", 101, 30);
    served(&mut shop, "app", "/cart", 102, 37);
    assert_eq!(callers(&alone(&shop)), ["nginx > app"]);
}

#[test]
fn a_long_job_does_not_call_the_application_behind_a_proxy_with_whole_seconds() {
    let mut shop = Shop::default();
    proxied(&mut shop, "/reviews", 947, 53);
    shop.log("app", 1_708, "started").log("app", 1_719, "finished");
    shop.log("worker", 1_730, "job started").log("worker", 1_954, "job done");
    assert_eq!(callers(&alone(&shop)), ["app > worker", "nginx > app"]);
}

#[test]
fn a_logged_url_counts_before_times() {
    let mut shop = Shop::default();
    served(&mut shop, "gateway", "/cart", 101, 300);
    served(&mut shop, "stock", "/levels", 110, 200);
    served(&mut shop, "prices", "/quote", 120, 180);
    assert_eq!(callers(&alone(&shop)), ["gateway > stock", "stock > prices"]);
    shop.log("gateway", 305, "answered").attribute("url", "http://prices:8080/quote");
    assert_eq!(callers(&alone(&shop)), ["gateway > prices", "gateway > stock"]);
}

#[test]
fn a_time_in_whole_seconds_does_not_stretch_a_journey() {
    for service in ["app", "audit"] {
        let mut shop = Shop::default();
        served(&mut shop, "edge", "/cart", 571, 20);
        served(&mut shop, "app", "/items", 573, 15);
        shop.log(service, 0, "cart was read");
        let journey = alone(&shop);
        // `app` also writes fractions, so its time is exact.
        let expected_ms = if service == "app" { 591 } else { 20 };
        assert_eq!(journey.duration_ns, expected_ms * MS as i64, "{service}");
        if service == "audit" {
            let audit = journey.nodes.iter().find(|node| &*node.service == "audit").unwrap();
            assert!(audit.depth > 0 && audit.start >= journey.start);
        }
    }
}

#[test]
fn a_log_from_an_sdk_and_from_a_file_is_shown_once() {
    let mut shop = Shop::default();
    for ms in [11, 12] {
        shop.log("app", ms, "retry").edit(|common| {
            common.scope = Arc::new(vec![("name".to_owned(), Value::String("pino".to_owned()))]);
        });
    }
    for ms in [11, 13, 14] {
        shop.log("app", ms, "retry").attribute("log.iostream", "stdout");
    }
    let journey = alone(&shop);
    let logs = journey.nodes.iter().flat_map(|node| &node.logs);
    assert_eq!(Vec::from_iter(logs.map(|log| log.copies.len())), [1, 1, 0]);
}

/// A request in which all services answer within a few milliseconds.
fn quick_request(number: i64) -> Shop {
    let mut shop = Shop::default();
    served(&mut shop, "orders", "/new", 101, 7);
    served(&mut shop, "rates", "/price", 103, 2 + number % 2);
    shop.log("orders", 107, "order created");
    shop.log("worker", 107, "job started").log("worker", 112, "job done");
    shop
}

#[test]
fn a_callee_that_has_just_answered_is_not_the_sender_of_a_job() {
    for callers in callers_with_model(quick_request) {
        assert_eq!(callers, ["orders > rates", "orders > worker"]);
    }
}

#[test]
fn the_retry_of_a_job_stands_beside_its_first_run() {
    let request = |number: i64| {
        let mut shop = quick_request(number);
        proxied(&mut shop, "/api/new", 100, 9);
        if number >= 16 {
            shop.log("worker", 2_112, "job started").log("worker", 2_115, "job failed");
        }
        shop
    };
    for mut callers in callers_with_model(request) {
        callers.dedup();
        assert_eq!(callers, ["nginx > orders", "orders > rates", "orders > worker"]);
    }
}

/// The same request, in which one service writes another attribute in place of
/// `duration_ms`. `number` gets the milliseconds.
fn with_durations(mut shop: Shop, service: &str, number: impl Fn(f64) -> Option<f64>) -> Shop {
    for record in &mut shop.records {
        let Record::Log(log) = record else { continue };
        let attributes = &mut log.common.attributes;
        if let Some((_, Value::Int(ms))) = attributes.last()
            && log.common.service == service
        {
            let number = number(*ms as f64);
            attributes.pop();
            attributes.extend(number.map(|it| ("duration".to_owned(), Value::Double(it))));
        }
    }
    shop
}

#[test]
fn the_unit_of_durations_changes_no_tree_behind_a_proxy() {
    let durations = |shop: &Shop| Vec::from_iter(alone(shop).nodes.iter().map(|it| it.duration_ns));
    let expected = callers_with_model(request);
    for unit_ms in [1e3, 1.0, 1e-3, 1e-6] {
        let in_unit = |number| with_durations(request(number), "gateway", |ms| Some(ms / unit_ms));
        assert_eq!(callers_with_model(in_unit), expected, "{unit_ms}");
        assert_eq!(durations(&in_unit(1)), durations(&request(1)), "{unit_ms}");
    }
}

#[test]
fn an_application_without_durations_lasts_as_long_as_the_proxy_that_has_its_request() {
    let mut shop = Shop::default();
    proxied(&mut shop, "/orders", 101, 200);
    served(&mut shop, "gateway", "/orders", 105, 195);
    served(&mut shop, "auth", "/verify", 110, 5);
    let journey = alone(&with_durations(shop, "gateway", |_| None));
    assert_eq!(callers(&journey), ["gateway > auth", "nginx > gateway"]);
    assert_eq!(journey.nodes[1].duration_ns, 200 * MS as i64);
}

#[test]
fn the_number_of_a_callee_is_a_duration_if_only_one_unit_fits() {
    for (number, expected_ms) in [(0.004, 4), (12.0, 12), (40_000.0, 40), (1.5, 0)] {
        let mut shop = Shop::default();
        proxied(&mut shop, "/orders", 101, 3_000);
        served(&mut shop, "stock", "/levels", 2_000, 1);
        let journey = alone(&with_durations(shop, "stock", |_| Some(number)));
        assert_eq!(journey.nodes[1].duration_ns, expected_ms * MS as i64, "{number}");
    }
}

/// Adds the two lines of a gateway such as Fastify, of which only the first has the request.
fn answered(shop: &mut Shop, service: &str, start_ms: i64, duration_ms: i64) {
    shop.log(service, start_ms, "incoming request");
    shop.log(service, start_ms + duration_ms, "request completed");
    for (key, value) in [("statusCode", 200), ("responseTime", duration_ms)] {
        shop.edit(|it| it.attributes.push((key.to_owned(), Value::Int(value))));
    }
}

#[test]
fn nanoseconds_are_read_behind_any_caller_that_states_its_duration() {
    type Caller = fn(&mut Shop);
    let callers_in_front: [Caller; 4] = [
        |shop| proxied(shop, "/orders", 801, 4),
        // Its time has whole seconds.
        |shop| proxied(shop, "/orders", -4, 4),
        |shop| served(shop, "gateway", "/orders", 801, 200),
        |shop| answered(shop, "gateway", 801, 200),
    ];
    for (number, add_caller) in callers_in_front.into_iter().enumerate() {
        let mut shop = Shop::default();
        add_caller(&mut shop);
        served(&mut shop, "rates", "/today", 802, 1);
        shop.edit(|it| it.time = it.time.saturating_add_signed(152_054));
        let journey = alone(&with_durations(shop, "rates", |_| Some(45_007.0)));
        let last = journey.nodes.last().unwrap();
        assert_eq!(
            (&*last.service, last.depth, last.duration_ns),
            ("rates", 1, 45_007),
            "{number}"
        );
    }
}

#[test]
fn a_callee_with_the_end_of_the_path_does_not_take_the_place_of_a_gateway() {
    let mut shop = Shop::default();
    proxied(&mut shop, "/api/orders", 101, 200);
    answered(&mut shop, "gateway", 102, 198);
    served(&mut shop, "orders", "/orders", 110, 185);
    let journey = alone(&with_durations(shop, "orders", |_| None));
    assert_eq!(callers(&journey), ["gateway > orders", "nginx > gateway"]);
}

#[test]
fn the_first_proxy_is_no_call_of_a_job_that_begins_with_its_response() {
    let request = |number: i64| {
        let mut shop = Shop::default();
        proxied(&mut shop, "/orders", 101, 53);
        answered(&mut shop, "gateway", 101, 52);
        shop.log("worker", 153, "job started").log("worker", 220 + number % 7, "job done");
        shop
    };
    for callers in callers_with_model(request) {
        assert_eq!(callers, ["gateway > worker", "nginx > gateway"]);
    }
}

#[test]
fn other_requests_tell_the_unit_of_a_callee_if_two_fit() {
    for unit_ms in [1e3, 1.0] {
        // Both units fit in the slow requests.
        let request = |number: i64| {
            let (waited_ms, stock_ms) = if number < 16 { (0, 3 + number) } else { (2_600, 2) };
            let stock_ms = if unit_ms == 1.0 { stock_ms } else { stock_ms + waited_ms };
            let mut shop = Shop::default();
            proxied(&mut shop, "/orders", 101, 40 + waited_ms);
            served(&mut shop, "stock", "/levels", 135 + waited_ms - stock_ms, stock_ms);
            (with_durations(shop, "stock", |ms| Some((ms + 0.5) / unit_ms)), stock_ms)
        };
        for (number, journey) in (0..).zip(with_model(|number| request(number).0)) {
            let expected_ns = request(number).1 * MS as i64 + 500_000;
            assert_eq!(journey.nodes[1].duration_ns, expected_ns, "{unit_ms} {number}");
        }
    }
}

#[test]
fn a_caller_that_is_always_slow_gives_its_callee_the_larger_unit_only_if_it_waits_for_it() {
    // The number varies from 1.0 to 1.6, and the requests take about two seconds.
    for (is_awaited, expected_ns) in [(true, 1_010 * MS as i64), (false, 1_010_000)] {
        let request = |number: i64| {
            let value = 1_010 + number * 41 % 600;
            let front_ms = if is_awaited { 500 + value } else { 2_000 + number * 29 % 70 };
            let mut shop = Shop::default();
            proxied(&mut shop, "/orders", 101, front_ms);
            served(&mut shop, "stock", "/levels", 90 + front_ms, 1);
            with_durations(shop, "stock", |_| Some(value as f64 / 1e3))
        };
        assert_eq!(with_model(request)[0].nodes[1].duration_ns, expected_ns);
    }
}

#[test]
fn a_callee_keeps_its_unit_if_it_outlasts_the_timeout_of_its_caller() {
    let request = |number: i64| {
        let (gateway_ms, stock_ms) = if number < 16 { (30, 8 + number) } else { (4_000, 9_000) };
        let mut shop = Shop::default();
        served(&mut shop, "gateway", "/orders", 101, gateway_ms);
        served(&mut shop, "stock", "/levels", 103, stock_ms);
        with_durations(shop, "stock", |ms| Some(ms + 0.5))
    };
    let journey = &with_model(request)[20];
    let stock = journey.nodes.iter().find(|node| &*node.service == "stock").unwrap();
    assert_eq!(stock.duration_ns, 9_000_500_000);
}

#[test]
fn a_gateway_that_waits_for_a_timeout_stays_one_node() {
    let mut shop = Shop::default();
    answered(&mut shop, "gateway", 101, 4_010);
    shop.log("gateway", 4_110, "timeout of 4000ms exceeded");
    served(&mut shop, "users", "/me", 103, 7);
    served(&mut shop, "orders", "/orders", 112, 7_050);
    let journey = alone(&shop);
    assert_eq!(journey.nodes.iter().filter(|node| &*node.service == "gateway").count(), 1);
}

/// `api` calls `stock`, whose only line is followed by a call to `prices`. Either may have made it.
fn doubtful_request(number: i64) -> Shop {
    let mut shop = Shop::default();
    served(&mut shop, "api", "/cart", 101, 90);
    shop.log("stock", 105 + number % 5, "checking levels");
    served(&mut shop, "prices", "/quote", 112 + number * 7 % 30, 20);
    shop
}

fn stated(from: &str, to: &str, never: bool) -> StatedCall {
    StatedCall { from: from.to_owned(), to: to.to_owned(), never }
}

#[test]
fn an_uncertain_row_says_what_the_logs_lack() {
    let journey = &with_model(doubtful_request)[20];
    let prices = journey.nodes.iter().find(|node| &*node.service == "prices").unwrap();
    let why = prices.inferred.as_ref().unwrap();
    assert!(why.confidence < 0.9, "{why:?}");
    assert_eq!(why.lack.as_deref(), Some("stock logs no duration"));
}

#[test]
fn a_stated_call_settles_a_doubt_either_way() {
    for (call, expected) in [
        (stated("stock", "prices", false), "stock > prices"),
        (stated("api", "prices", false), "api > prices"),
        (stated("stock", "prices", true), "api > prices"),
        (stated("api", "prices", true), "stock > prices"),
    ] {
        for journey in with_stated_calls(doubtful_request, vec![call.clone()]) {
            assert!(callers(&journey).contains(&expected.to_owned()), "{call:?}");
            let mut all = journey.nodes.iter().flat_map(|node| &node.inferred);
            assert!(all.all(|why| why.confidence >= 0.9), "{call:?}");
        }
    }
}

#[test]
fn a_service_with_a_stated_caller_keeps_its_other_callers() {
    let request = |number: i64| {
        let mut shop = Shop::default();
        served(&mut shop, "api", "/orders", 101, 40);
        served(&mut shop, "accounts", "/auth", 104, 10 + number % 7);
        shop.log("api", 139, "job enqueued").log("worker", 300 + number, "job started");
        served(&mut shop, "accounts", "/address", 305 + number, 10);
        shop.log("worker", 330 + number, "job done");
        shop
    };
    for journey in with_stated_calls(request, vec![stated("api", "accounts", false)]) {
        assert_eq!(callers(&journey), ["api > accounts", "api > worker", "worker > accounts"]);
    }
}

#[test]
fn a_stated_call_replaces_a_guess_among_spans() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 1, 100).span("cart", SpanKind::SERVER, 2, 1, 10, 90);
    shop.log("audit", 50, "seen").of_trace(1);
    for (call, expected) in [
        (stated("cart", "web", false), "cart > audit"),
        (stated("web", "audit", false), "web > audit"),
        (stated("cart", "audit", true), "web > audit"),
    ] {
        let mut collected = CollectedRecords::of(&shop.records);
        let source = &mut Sample(Arc::default(), vec![call]);
        let stitched = stitch("x", &mut collected, options(), Arc::default(), source).unwrap();
        let mut expected = [expected, "web > cart"];
        expected.sort_unstable();
        assert_eq!(callers(&stitched.journey), expected);
    }
}

/// `api` calls `stock` in a loop, which calls `db` each time.
fn many_calls(count: i64) -> Shop {
    let mut shop = Shop::default();
    served(&mut shop, "api", "/cart", 1, 30 * count + 10);
    for start in (0..count).map(|call| 30 * call + 5) {
        served(&mut shop, "stock", "/levels", start, 25);
        served(&mut shop, "db", "/rows", start + 5, 12);
    }
    shop
}

#[test]
fn each_of_thousands_of_calls_stands_below_its_own_caller() {
    let journey = alone(&many_calls(4_000));
    for pair in journey.nodes[1..].chunks(2) {
        assert_eq!((pair[0].depth, pair[1].depth), (1, 2));
        assert_eq!(pair[1].start.since(pair[0].start), 5 * MS as i64);
    }
}

#[test]
fn a_journey_with_too_many_lines_has_them_all_and_says_that_it_lacks_callers() {
    let journey = alone(&many_calls(6_000));
    assert_eq!(journey.nodes.iter().map(|node| node.logs_total).sum::<usize>(), 12_001);
    assert!(journey.nodes.iter().all(|node| node.depth == 0));
    assert!(journey.completeness.reasons[0].contains("callers are inferred for up to 10000 lines"));
}

/// The access line of a web server, with whole seconds.
fn served_in_second(shop: &mut Shop, service: &str, status: &str, duration_ms: i64) {
    let path = if service == "pay" { "/credit" } else { "/refund" };
    served(shop, service, path, -duration_ms, duration_ms);
    shop.edit(|it| it.attributes.retain(|(key, _)| key != "status")).attribute("status", status);
}

#[test]
fn a_request_that_the_client_sends_again_has_two_roots() {
    let request = |number: i64| {
        let mut shop = Shop::default();
        for (start, status) in [(101 + number, "502"), (431 + number, "200")] {
            served(&mut shop, "shop", "/refund", start, 24);
            shop.log("pay", start + 9, "refunding");
            served_in_second(&mut shop, "pay", status, 18);
            served_in_second(&mut shop, "nginx", status, 25);
        }
        shop
    };
    for journey in with_model(request) {
        assert_eq!(callers(&journey), ["nginx > shop", "nginx > shop", "shop > pay", "shop > pay"]);
        let of_pay = journey.nodes.iter().filter(|node| &*node.service == "pay");
        assert_eq!(Vec::from_iter(of_pay.map(|node| node.duration_ns)), [18 * MS as i64; 2]);
    }
}
