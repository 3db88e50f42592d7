//! Tests who is blamed. `web` calls `cart` and `stock`, and `cart` calls `stock` and a partner.
//! Both use one database. Each service runs in three zones.

use needle_storage::model::{SpanId, SpanKind, StatusCode};
use needle_test_support::random::Random;

use super::many_services::Spans;
use super::{Case, affected, named};
use crate::response::{Cause, CauseKind, CulpritKind, Verdict};

const DATABASE: &str = "postgresql pg-main";
const PARTNER: &str = "cards.example";

/// A call, which a fault may change.
struct Hop {
    caller: &'static str,
    callee: &'static str,
    /// The route or the statement.
    name: &'static str,
    zones: [u64; 2],
    customer: u64,
    /// Outside of the callee, and in it.
    way_ms: i64,
    own_ms: i64,
    /// The callee answers with it.
    status: Option<u16>,
    /// The call does not reach the callee.
    error: Option<&'static str>,
}

struct Shop<'a> {
    spans: &'a mut Spans,
    random: &'a mut Random,
    fault: &'a dyn Fn(&mut Hop),
    customer: u64,
    now_ms: i64,
}

impl Shop<'_> {
    /// Adds the span of a visit and all below it. Returns whether it has failed.
    fn serve(&mut self, parent: Option<SpanId>, hop: &Hop) -> bool {
        let start_ms = self.now_ms;
        let id =
            self.spans.add(parent, (hop.callee, hop.name, SpanKind::SERVER), [start_ms; 2], false);
        let zone = hop.zones[1];
        self.spans.set_resource(&[("cloud.availability_zone", &format!("z{zone}"))]);
        self.spans.set_attributes(&[("customer.id", &format!("c{}", self.customer))]);
        self.now_ms += hop.own_ms;
        let calls: &[_] = match hop.callee {
            "web" => &[("stock", "GET /levels"), ("cart", "POST /cart")],
            "cart" => &[
                (DATABASE, "SELECT a FROM carts"),
                ("stock", "GET /levels"),
                (PARTNER, "POST /pay"),
            ],
            _ => &[(DATABASE, "SELECT a FROM levels")],
        };
        let mut calls = calls.iter().filter(|_| hop.status.is_none());
        let status = hop.status.or(calls.any(|call| self.call(id, hop, *call)).then_some(500));
        self.close(id, start_ms, status, status.is_some_and(|code| code >= 500));
        status.is_some()
    }

    fn call(
        &mut self,
        parent: Option<SpanId>,
        from: &Hop,
        (callee, name): (&'static str, &'static str),
    ) -> bool {
        let hop = self.hop(from.callee, from.zones[1], (callee, name));
        let start_ms = self.now_ms;
        let id = self.spans.add(parent, (hop.caller, name, SpanKind::CLIENT), [start_ms; 2], false);
        self.spans.set_resource(&[("cloud.availability_zone", &format!("z{}", hop.zones[0]))]);
        self.spans.set_attributes(&match callee {
            DATABASE => vec![
                ("db.system", "postgresql"),
                ("server.address", "pg-main"),
                ("db.statement", name),
            ],
            _ => vec![("server.address", callee)],
        });
        self.spans.last().status_message = hop.error.map(str::to_owned);
        self.now_ms += hop.way_ms;
        let has_failed = match callee {
            _ if hop.error.is_some() => true,
            DATABASE | PARTNER => {
                self.now_ms += hop.own_ms;
                hop.status.is_some()
            }
            _ => self.serve(id, &hop),
        };
        self.close(id, start_ms, hop.status, has_failed);
        has_failed
    }

    fn hop(
        &mut self,
        caller: &'static str,
        zone: u64,
        (callee, name): (&'static str, &'static str),
    ) -> Hop {
        let mut hop = Hop {
            caller,
            callee,
            name,
            zones: [
                zone,
                if matches!(callee, DATABASE | PARTNER) { 9 } else { self.random.below(3) },
            ],
            customer: self.customer,
            way_ms: 1,
            own_ms: 8 + self.random.below(8) as i64,
            status: None,
            error: None,
        };
        if self.spans.minute > 90.0 {
            (self.fault)(&mut hop);
        }
        hop
    }

    fn close(&mut self, id: Option<SpanId>, start_ms: i64, status: Option<u16>, has_failed: bool) {
        let span = self.spans.with_id(id);
        span.duration_ns = (self.now_ms - start_ms) * 1_000_000;
        span.status = if has_failed { StatusCode::ERROR } else { StatusCode::default() };
        let code = status.map(|code| needle_storage::model::Value::Int(code.into()));
        span.common
            .attributes
            .extend(code.map(|code| ("http.response.status_code".to_owned(), code)));
    }
}

/// The fault begins at minute 90. From then on, `flood` more requests of `c0` come with each one.
fn flooded(flood: usize, fault: impl Fn(&mut Hop)) -> Case {
    let mut random = Random::of(1, 0);
    Spans::of(4, |spans| {
        let added = if spans.minute > 90.0 { flood } else { 0 };
        for customer in [random.below(8)].into_iter().chain(vec![0; added]) {
            spans.requests += 1;
            let mut shop = Shop { spans, random: &mut random, fault: &fault, customer, now_ms: 0 };
            let entry = shop.hop("", 9, ("web", "POST /order"));
            shop.serve(None, &entry);
        }
    })
}

/// The only cause, which has this culprit.
#[track_caller]
fn only(case: &Case, kind: CulpritKind, name: &str) -> Cause {
    let answer = case.why();
    let [cause] = &answer.causes[..] else { panic!("{:#?}", answer.causes) };
    let culprit = &cause.culprit;
    assert_eq!((culprit.kind, culprit.name.as_str()), (kind, name), "{cause:#?}");
    assert!(cause.summary.contains(name), "{}", cause.summary);
    let is_silence = |text: &str| text.contains("sent nothing");
    assert!(
        cause.evidence.iter().all(|it| (it.count == Some(0)) == is_silence(&it.summary)),
        "{cause:#?}"
    );
    cause.clone()
}

fn slow(is_hit: fn(&Hop) -> bool) -> Case {
    flooded(0, |hop| hop.own_ms += if is_hit(hop) { 400 } else { 0 })
}

fn failing(code: u16, is_hit: fn(&Hop) -> bool) -> Case {
    flooded(0, |hop| hop.status = is_hit(hop).then_some(code))
}

#[test]
fn a_slow_database_is_one_cause_for_all_its_users() {
    let cause = only(&slow(|hop| hop.callee == DATABASE), CulpritKind::Database, DATABASE);
    let mut services = affected(&cause);
    services.sort_unstable();
    assert_eq!((services, &cause.alternative), (vec!["cart", "stock", "web"], &None));
    assert_eq!(cause.evidence[0].count, Some(3 * cause.requests), "{}", cause.query);
    assert!(cause.confidence > 0.9 && cause.lost_ns > 0, "{cause:#?}");
}

#[test]
fn one_slow_statement_is_named_and_its_only_caller_is_the_alternative() {
    let cause = only(&slow(|hop| hop.name.ends_with("carts")), CulpritKind::Database, DATABASE);
    assert_eq!(cause.culprit.statement.as_deref(), Some("SELECT a FROM carts"));
    assert_eq!(cause.alternative.unwrap().culprit.name, "cart");
    assert!(cause.confidence < 0.9, "{}", cause.confidence);
}

#[test]
fn a_partner_is_blamed_for_its_status() {
    for code in [503, 429] {
        let cause =
            only(&failing(code, |hop| hop.callee == PARTNER), CulpritKind::Partner, PARTNER);
        assert_eq!((cause.kind, cause.failed_requests), (CauseKind::Errors, cause.requests));
        assert_eq!(cause.evidence[0].count, Some(cause.requests), "{}", cause.query);
    }
}

#[test]
fn a_callee_is_blamed_unless_it_serves_another_caller_well() {
    let refused = |is_hit: fn(&Hop) -> bool| {
        flooded(0, move |hop| hop.error = is_hit(hop).then_some("no route"))
    };
    only(&refused(|hop| hop.callee == "stock"), CulpritKind::Service, "stock");
    only(
        &refused(|hop| (hop.caller, hop.callee) == ("cart", "stock")),
        CulpritKind::Service,
        "cart",
    );
    only(
        &failing(400, |hop| (hop.caller, hop.callee) == ("cart", "stock")),
        CulpritKind::Service,
        "cart",
    );
}

#[test]
fn good_calls_of_another_caller_count_also_within_the_failed_requests() {
    let case = failing(500, |hop| (hop.caller, hop.callee) == ("cart", "stock"));
    only(&case, CulpritKind::Service, "cart");
}

#[test]
fn a_zone_is_blamed_for_the_calls_that_reach_or_leave_it() {
    let case = flooded(0, |hop| hop.way_ms += if hop.zones.contains(&1) { 200 } else { 0 });
    let cause = only(&case, CulpritKind::Zone, "z1");
    assert_eq!(cause.kind, CauseKind::Network);
    let is_within = |text: &str| text.contains("100 %") && text.contains("in the zone z1");
    assert!(cause.evidence.iter().all(|it| is_within(&it.summary)), "{cause:#?}");
}

#[test]
fn a_customer_is_blamed_for_its_own_requests_and_for_its_flood() {
    let cause = only(&slow(|hop| hop.customer == 3), CulpritKind::Customer, "c3");
    assert!(cause.evidence.iter().all(|it| it.requests == Some(cause.requests)), "{cause:#?}");
    let flood = flooded(2, |hop| hop.own_ms += if hop.callee == DATABASE { 400 } else { 0 });
    let cause = only(&flood, CulpritKind::Customer, "c0");
    assert!(cause.query.starts_with("service:web customer.id:c0 timestamp>="), "{}", cause.query);
    assert_eq!(cause.alternative.unwrap().culprit.name, DATABASE);
}

#[test]
fn a_zone_is_blamed_if_only_some_of_its_services_are_slow() {
    let mut random = Random::of(1, 0);
    let case = Spans::of(36, |spans| {
        let service = spans.requests % 6;
        let zone = format!("z{}", random.below(3));
        let end_ms = if spans.minute > 90.0 && service < 2 && zone == "z1" { 900 } else { 20 };
        spans.add(None, (&format!("s{service}"), "GET /", SpanKind::SERVER), [0, end_ms], false);
        spans.set_resource(&[("cloud.availability_zone", &zone)]);
    });
    only(&case, CulpritKind::Zone, "z1");
}

#[test]
fn errors_and_delays_in_different_requests_of_one_operation_are_two_causes() {
    let case = Spans::of(12, |spans| {
        let fate = if spans.minute > 90.0 { spans.requests % 3 } else { 0 };
        let end_ms = if fate == 1 { 900 } else { 20 };
        spans.add(None, ("cms", "GET /", SpanKind::SERVER), [0, end_ms], fate == 2);
    });
    assert_eq!(named(&case.why()), [("cms", CauseKind::Errors), ("cms", CauseKind::Slow)]);
}

#[test]
fn a_later_silence_of_all_services_hides_no_incident() {
    let case = Spans::of(12, |spans| {
        let service = ["a", "b", "c"][spans.requests as usize % 3];
        let has_failed = service == "b" && spans.minute > 90.0;
        if spans.minute < 110.0 {
            spans.add(None, (service, "GET /", SpanKind::SERVER), [0, 20], has_failed);
        }
    });
    let kinds = Vec::from_iter(case.why().causes.iter().map(|cause| cause.kind));
    assert_eq!(kinds, [CauseKind::Errors, CauseKind::Changed]);
}

#[test]
fn a_consumer_is_not_blamed_for_messages_that_were_not_sent() {
    let case = Spans::of(5, |spans| {
        let root = spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, 20], false);
        if spans.minute < 90.0 {
            let sent = spans.add(root, ("web", "send", SpanKind::PRODUCER), [1, 2], false);
            spans.add(sent, ("mail", "process", SpanKind::CONSUMER), [5, 9], false);
        }
    });
    only(&case, CulpritKind::Service, "web");
}

#[test]
fn a_cache_is_blamed_for_misses_in_several_services() {
    let mut random = Random::of(1, 0);
    let case = Spans::of(12, |spans| {
        let service = ["cart", "stock"][spans.requests as usize % 2];
        let is_miss = random.happens(if spans.minute > 90.0 { 0.9 } else { 0.05 });
        let end_ms = if is_miss { 90 } else { 5 };
        let root = spans.add(None, (service, "GET /", SpanKind::SERVER), [0, end_ms], false);
        spans.add(root, (service, "GET", SpanKind::CLIENT), [0, 1], false);
        spans.set_attributes(&[("db.system", "redis"), ("server.address", "main")]);
        if is_miss {
            spans.add(root, (service, "SELECT", SpanKind::CLIENT), [1, 86], false);
        }
    });
    only(&case, CulpritKind::Cache, "redis main");
}

#[test]
fn a_callee_is_not_blamed_for_the_usual_outliers_of_more_calls() {
    let mut random = Random::of(1, 0);
    let case = Spans::of(8, |spans| {
        let root = spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, 0], false);
        let mut now_ms = 0;
        for _ in 0..if spans.minute > 90.0 { 12 } else { 1 } {
            let time = [now_ms, now_ms + if random.happens(0.05) { 90 } else { 10 }];
            let call = spans.add(root, ("web", "GET", SpanKind::CLIENT), time, false);
            spans.add(call, ("stock", "GET /", SpanKind::SERVER), time, false);
            now_ms = time[1];
        }
        spans.with_id(root).duration_ns = now_ms * 1_000_000;
    });
    only(&case, CulpritKind::Service, "web");
}

#[test]
fn slow_work_of_one_route_does_not_follow_from_the_slow_database_of_another() {
    for share in [0.5, 1.0] {
        let mut random = Random::of(1, 0);
        let case = Spans::of(18, |spans| {
            let route = ["GET /a", "GET /b", "GET /c"][spans.requests as usize % 3];
            let is_hit = random.happens(share) && spans.minute > 90.0;
            let call_ms = if is_hit && route == "GET /a" { 500 } else { 8 };
            let end_ms = call_ms + if is_hit && route == "GET /b" { 800 } else { 16 };
            let root = spans.add(None, ("cms", route, SpanKind::SERVER), [0, end_ms], false);
            spans.add(root, ("cms", "SELECT", SpanKind::CLIENT), [0, call_ms], false);
            spans.set_attributes(&[("db.system", "postgresql"), ("server.address", "pg-main")]);
        });
        let mut culprits = Vec::from_iter(case.why().causes.into_iter().map(|cause| cause.service));
        culprits.sort();
        assert_eq!(culprits, ["cms", DATABASE], "{share}");
    }
}

#[test]
fn the_slow_statements_of_a_caller_are_its_fault_only_if_it_has_no_fast_ones() {
    let statements = ["SELECT a FROM t", "DELETE FROM t", "SELECT a FROM u", "SELECT a FROM v"];
    for (slow_statements, culprit) in [(2, DATABASE), (3, "cms")] {
        let case = Spans::of(12, |spans| {
            let at = spans.requests as usize % statements.len();
            let service = if at < 3 { "cms" } else { "shop" };
            let call_ms = if at < slow_statements && spans.minute > 90.0 { 900 } else { 8 };
            let root = spans.add(None, (service, "GET /", SpanKind::SERVER), [0, call_ms], false);
            spans.add(root, (service, "query", SpanKind::CLIENT), [0, call_ms], false);
            spans.set_attributes(&[("db.system", "postgresql"), ("server.address", "pg-main")]);
            spans.set_attributes(&[("db.statement", statements[at])]);
        });
        let culprits = Vec::from_iter(case.why().causes.into_iter().map(|cause| cause.service));
        assert_eq!(culprits, [culprit]);
    }
}

#[test]
fn a_lone_service_that_fails_and_then_ends_is_one_cause() {
    let case = Spans::of(12, |spans| {
        if spans.minute < 100.0 {
            spans.add(None, ("cms", "GET /", SpanKind::SERVER), [0, 20], spans.minute > 97.0);
        }
    });
    let answer = case.why();
    assert_eq!(named(&answer), [("cms", CauseKind::Errors)]);
    assert!(answer.causes[0].summary.contains("has sent nothing"), "{answer:#?}");
}

/// One service with three routes. From minute 90 on, `fail` gives the error of a request.
fn one_service(fail: impl Fn(&str, u128) -> Option<&'static str>) -> Case {
    Spans::of(12, |spans| {
        let route = ["GET /a", "GET /b", "GET /c"][spans.requests as usize % 3];
        let error = fail(route, spans.requests).filter(|_| spans.minute > 90.0);
        spans.add(None, ("cms", route, SpanKind::SERVER), [0, 20], error.is_some());
        spans.last().status_message = error.map(str::to_owned);
    })
}

#[test]
fn two_errors_of_one_service_are_two_causes_with_their_own_records() {
    let case = one_service(|route, number| match route {
        "GET /a" => Some("unknown currency code"),
        "GET /b" if number % 2 == 0 => Some("template was not found"),
        _ => None,
    });
    let causes = case.why().causes;
    let found =
        causes.iter().map(|it| (it.operation.as_deref(), it.requests, it.evidence[0].count));
    assert_eq!(
        Vec::from_iter(found),
        [(Some("GET /a"), 120, Some(120)), (Some("GET /b"), 60, Some(60))]
    );
}

#[test]
fn a_new_error_in_one_request_is_a_cause_of_low_rank() {
    let case = one_service(|route, number| match route {
        "GET /a" if number == 1_200 => Some("ledger is out of balance"),
        _ => None,
    });
    let answer = case.why();
    assert_eq!(named(&answer), [("cms", CauseKind::Errors)]);
    assert!(answer.causes[0].requests == 1 && answer.causes[0].confidence < 0.7, "{answer:#?}");
}

#[test]
fn a_sampler_that_begins_to_drop_good_requests_is_no_incident() {
    let mut random = Random::of(1, 0);
    let case = Spans::of(60, |spans| {
        let has_failed = random.happens(0.03);
        if has_failed || spans.minute < 60.0 || random.happens(0.1) {
            spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, 20], has_failed);
        }
    });
    assert_eq!(case.why().verdict, Verdict::Quiet);
}

#[test]
fn polls_are_no_requests_and_no_baseline() {
    let case = Spans::of(10, |spans| {
        spans.add(None, ("worker", "PUBLISH", SpanKind::CLIENT), [0, 1], false);
        if spans.minute >= 60.0 {
            spans.requests += 1;
            let task = spans.add(None, ("worker", "run", SpanKind::CONSUMER), [0, 600], false);
            spans.add(task, ("worker", "chat", SpanKind::CLIENT), [1, 550], false);
        }
    });
    let answer = case.why();
    assert_eq!((answer.verdict, answer.requests + answer.baseline_requests), (Verdict::Quiet, 600));
}
