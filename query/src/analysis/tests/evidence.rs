//! Tests that the query of each symptom finds the requests with the fault, and no others.

use needle_storage::model::{CommonFields, Link, Log, Record, SpanId, SpanKind, Value};
use needle_test_support::random::Random;

use super::many_services::Spans;
use super::{Case, second_hour};
use crate::limits::WHY_RECORDS_MAX;
use crate::tests::test_shop::at_minute;

/// Adds the spans of a request. It gets whether the fault hits it, and a lot.
type Shape = fn(&mut Spans, bool, f64);

/// From minute 90 on, the fault hits half of the requests. Their root has the attribute `hit`.
fn case(per_minute: u32, shape: Shape) -> Case {
    let mut random = Random::of(1, 0);
    Spans::of(per_minute, |spans| {
        let is_hit = random.happens(0.5) && spans.minute > 90.0;
        shape(spans, is_hit, random.share());
    })
}

fn root(spans: &mut Spans, is_hit: bool, end_ms: i64, has_failed: bool) -> Option<SpanId> {
    let name = format!("GET /orders/{}", spans.requests);
    let id = spans.add(None, ("web", &name, SpanKind::SERVER), [0, end_ms], has_failed);
    spans.set_attributes(&[("hit", if is_hit { "yes" } else { "no" })]);
    id
}

/// Checks the first query when all requests are read, and in a sample.
#[track_caller]
fn check(shape: Shape) {
    let case = case(30, shape);
    let hit = case.store.count("service:web hit:yes").count;
    for budget in [WHY_RECORDS_MAX, 3_000] {
        let answer = case.ask(second_hour(), budget);
        let [cause] = &answer.causes[..] else { panic!("{answer:#?}") };
        let evidence = &cause.evidence[0];
        let of_others = format!("{} | where -journey(hit:yes)", evidence.query);
        assert_eq!(case.count(&of_others, &answer), 0, "{cause:#?}");
        if budget < WHY_RECORDS_MAX && evidence.summary.contains("The query covers") {
            assert!(evidence.count > Some(0), "{cause:#?}");
        } else {
            assert_eq!(
                (evidence.requests, cause.requests, cause.is_estimate),
                (Some(hit), hit, false),
                "{cause:#?}"
            );
        }
    }
}

#[test]
fn own_work_is_told_from_a_callee_that_was_always_as_slow() {
    check(|spans, is_hit, lot| {
        let called_ms = if lot < 0.2 { 900 } else { 10 };
        let end_ms = called_ms + if is_hit { 500 } else { 5 };
        let root = root(spans, is_hit, end_ms, false);
        let inner = spans.add(root, ("web", "handle", SpanKind::INTERNAL), [0, end_ms], false);
        for _ in 0..2 {
            spans.add(inner, ("web", "ask", SpanKind::CLIENT), [0, called_ms], false);
        }
    });
}

#[test]
fn usual_slow_requests_hide_no_early_hurt_one_of_a_sample() {
    for seed in 1..=3 {
        let mut random = Random::of(seed, 0);
        let case = Spans::of(100, |spans| {
            let is_hit = random.happens(0.02) && spans.minute > 90.0;
            let called_ms = if random.happens(0.01) { 900 } else { 10 };
            let root = root(spans, is_hit, called_ms + if is_hit { 900 } else { 5 }, false);
            spans.add(root, ("web", "ask", SpanKind::CLIENT), [0, called_ms], false);
        });
        let hit = case.store.count("hit:yes").count;
        let cause = &case.ask(second_hour(), 9_000).causes[0];
        assert_eq!((cause.requests, cause.is_estimate), (hit, false), "{cause:#?}");
        assert!(!cause.query.contains("timestamp"), "{}", cause.query);
    }
}

#[test]
fn the_way_is_told_from_a_callee_that_was_always_as_slow() {
    check(|spans, is_hit, lot| {
        let called_ms = if lot < 0.2 { 900 } else { 10 };
        let end_ms = called_ms + if is_hit { 500 } else { 2 };
        let root = root(spans, is_hit, end_ms, false);
        let call = spans.add(root, ("web", "GET", SpanKind::CLIENT), [0, end_ms], false);
        spans.add(call, ("pay", "GET /", SpanKind::SERVER), [1, called_ms], false);
    });
}

#[test]
fn an_error_counts_once_and_without_those_that_are_passed_on() {
    check(|spans, is_hit, lot| {
        let is_passed_on = !is_hit && lot < 0.2;
        let root = root(spans, is_hit, 20, is_hit || is_passed_on);
        spans.add(root, ("web", "handle", SpanKind::INTERNAL), [0, 9], is_hit);
        spans.add(root, ("pay", "GET /", SpanKind::SERVER), [10, 19], is_passed_on);
    });
}

#[test]
fn repeated_calls_are_counted() {
    check(|spans, is_hit, lot| {
        let calls = if is_hit { 12 } else { 1 };
        let root = root(spans, is_hit, 20 * calls + if lot < 0.2 { 900 } else { 1 }, false);
        for at in 0..calls {
            spans.add(root, ("web", "load", SpanKind::CLIENT), [20 * at, 20 * at + 20], false);
        }
    });
}

#[test]
fn a_skipped_step_has_a_query() {
    check(|spans, is_hit, _| {
        let root = root(spans, is_hit, 20, false);
        for name in ["load", "check"].into_iter().take(if is_hit { 1 } else { 2 }) {
            spans.add(root, ("web", name, SpanKind::INTERNAL), [1, 9], false);
        }
    });
}

#[test]
fn an_unanswered_call_has_a_query() {
    check(|spans, is_hit, _| {
        let root = root(spans, is_hit, 20, false);
        let call = spans.add(root, ("web", "GET", SpanKind::CLIENT), [1, 19], false);
        if !is_hit {
            spans.add(call, ("pay", "GET /", SpanKind::SERVER), [2, 18], false);
        }
    });
}

fn message(spans: &mut Spans, is_hit: bool, is_linked: bool) {
    let root = root(spans, is_hit, 20, false);
    let span_id = spans.add(root, ("web", "send", SpanKind::PRODUCER), [1, 9], false);
    let trace_id = spans.last().common.trace_id;
    spans.requests += u128::from(is_linked);
    let start_ms = if is_hit { 1_500 } else { 12 };
    let parent = span_id.filter(|_| !is_linked);
    spans.add(parent, ("mail", "process", SpanKind::CONSUMER), [start_ms, start_ms + 9], false);
    spans.set_attributes(&[("hit", if is_hit { "yes" } else { "no" })]);
    spans.last().links.extend(is_linked.then(|| Link { trace_id, span_id, ..Link::default() }));
}

#[test]
fn the_wait_of_a_consumer_has_a_query() {
    check(|spans, is_hit, _| message(spans, is_hit, false));
}

#[test]
fn the_wait_of_a_consumer_that_only_links_has_a_query() {
    check(|spans, is_hit, _| message(spans, is_hit, true));
}

#[test]
fn delays_around_the_limit_of_a_level_are_all_found() {
    check(|spans, is_hit, lot| {
        root(spans, is_hit, if is_hit { 790 + (400.0 * lot) as i64 } else { 20 }, false);
    });
}

#[test]
fn a_usual_error_with_the_same_words_is_left_out() {
    check(|spans, is_hit, lot| {
        root(spans, is_hit, 20, is_hit || lot < 0.1);
        let message = if is_hit { "cannot write" } else { "cannot write cache" };
        spans.last().status_message = Some(message.to_owned());
    });
}

#[test]
fn access_lines_without_ids_are_judged_by_their_route() {
    let line = |at: i32| {
        let route = if at % 2 == 0 { "buy" } else { "list" };
        let attributes = [
            ("method", Value::String("GET".to_owned())),
            ("path", Value::String(format!("/{route}/{at}"))),
            ("duration_ms", Value::Int(if route == "list" || at >= 900 { 2_000 } else { 30 })),
        ];
        let common = CommonFields {
            time: at_minute(f64::from(at) / 10.0),
            service: "edge".to_owned(),
            attributes: attributes.map(|(key, value)| (key.to_owned(), value)).into(),
            ..CommonFields::default()
        };
        Record::Log(Log { common, ..Log::default() })
    };
    let cause = Case::with(&Vec::from_iter((0..1_200).map(line))).why().causes.remove(0);
    assert_eq!(
        (cause.operation.as_deref(), cause.evidence[0].count),
        (Some("GET /buy/{id}"), Some(150))
    );
}
