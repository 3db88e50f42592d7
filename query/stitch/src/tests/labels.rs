use needle_model::SpanKind;

use crate::test_records::Shop;

fn named<'s>(shop: &'s mut Shop, name: &str, attributes: &[(&str, &str)]) -> &'s mut Shop {
    shop.edit_span(|span| span.name = name.to_owned());
    attributes.iter().for_each(|(key, value)| _ = shop.attribute(key, value));
    shop
}

#[test]
fn waiting_for_a_target_is_the_time_of_that_target() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
    shop.span("web", SpanKind::CLIENT, 2, 1, 0, 30).attribute("db.system", "redis");
    shop.span("web", SpanKind::CLIENT, 3, 1, 30, 70).attribute("gen_ai.system", "openai");
    shop.span("web", SpanKind::CLIENT, 4, 3, 31, 69).attribute("server.address", "llm");
    shop.span("web", SpanKind::CLIENT, 5, 1, 70, 90).attribute("server.address", "stock");
    shop.span("stock", SpanKind::SERVER, 6, 5, 72, 88);
    shop.span("web", SpanKind::CLIENT, 7, 1, 90, 95).attribute("server.address", "pay.example");
    let journey = shop.stitched();
    let ms = |ns: i64| ns / 1_000_000;
    let targets = journey.targets.iter().map(|it| (it.name.as_str(), it.calls, ms(it.total_ns)));
    assert_eq!(
        Vec::from_iter(targets),
        [("openai", 1, 40), ("redis", 1, 30), ("pay.example", 1, 5)]
    );
    let web = &journey.services[0];
    assert_eq!((ms(web.self_time_ns), ms(web.waiting_time_ns)), (84, 75));
}

#[test]
fn only_statements_on_one_table_are_a_group() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
    for id in 2..11 {
        let statement = format!("SELECT a FROM {}", if id < 7 { "items" } else { "users" });
        shop.span("web", SpanKind::CLIENT, id, 1, id as i64, id as i64 + 1);
        named(&mut shop, "SELECT", &[("db.system", "mysql"), ("db.statement", &statement)]);
    }
    let journey = shop.stitched();
    let groups = journey.groups.iter().map(|it| (it.name.as_str(), it.label.as_str(), it.count));
    assert_eq!(Vec::from_iter(groups), [("SELECT", "SELECT items", 5)]);
}

#[test]
fn a_proxy_stands_above_the_span_with_its_route_and_takes_its_label() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 100, 109).request("req-00000001");
    named(&mut shop, "POST", &[("http.method", "POST"), ("http.route", "reviews/<slug>/")]);
    shop.span("worker", SpanKind::CONSUMER, 2, 1, 110, 250);
    shop.span("worker", SpanKind::CLIENT, 3, 2, 180, 191);
    named(&mut shop, "POST", &[("http.method", "POST"), ("http.url", "http://llm/v1/chat")]);
    shop.log("nginx", 0, "served").request("req-00000001");
    for (key, value) in [("method", "POST"), ("path", "/reviews/red/"), ("status", "200")] {
        shop.attribute(key, value);
    }
    shop.attribute("rt", "0.011");
    let journey = shop.journey("req-00000001");
    let top = journey.nodes[..2].iter().map(|it| (it.depth, &*it.service, &*it.label));
    let label = "POST /reviews/{slug}/";
    assert_eq!(Vec::from_iter(top), [(0, "nginx", label), (1, "web", label)]);
}

#[test]
fn a_proxy_stands_above_a_span_that_goes_on_after_its_response() {
    for span_ms in [40, 48, 51, 56, 150, 900] {
        let mut shop = Shop::default();
        shop.span("web", SpanKind::SERVER, 1, 0, 100, 100 + span_ms).request("req-00000001");
        named(&mut shop, "GET", &[("http.method", "GET"), ("http.route", "/bikes/{id}")]);
        shop.span("web", SpanKind::INTERNAL, 2, 1, 101, 100 + span_ms);
        shop.log("nginx", 0, "served").request("req-00000001").attribute("rt", "0.048");
        shop.attribute("method", "GET").attribute("path", "/bikes/7").attribute("status", "200");
        let journey = shop.journey("req-00000001");
        let tree = journey.nodes.iter().map(|it| (it.depth, &*it.service));
        assert_eq!(Vec::from_iter(tree), [(0, "nginx"), (1, "web"), (2, "web")], "{span_ms}");
        assert!(journey.nodes[0].start <= journey.nodes[1].start, "{span_ms}");
    }
}
