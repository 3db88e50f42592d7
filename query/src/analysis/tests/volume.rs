//! Tests that a sample finds what a read of all requests finds, with the same counts.

use needle_storage::model::SpanKind;
use needle_test_support::random::Random;

use super::many_services::Spans;
use super::{Case, named, second_hour};
use crate::response::{CauseKind, Verdict, WhyRequest};
use crate::tests::test_shop::at_minute;

/// A twentieth of the records of an hour.
const BUDGET: u64 = 3_000;

#[derive(Clone, Copy, Default)]
struct Fault {
    has_failed: bool,
    added_ms: i64,
}

/// 400 requests a minute, of which `web` passes each to `pay`, or one in fifty to `mail`. `fault`
/// gets the callee, the minute and a lot. Returns the number of hit requests too.
fn busy(fault: impl Fn(&str, f64, f64) -> Fault) -> (Case, u64) {
    let mut random = Random::of(1, 0);
    let mut hit = 0;
    let case = Spans::of(400, |spans| {
        let callee = if random.happens(0.02) { "mail" } else { "pay" };
        let Fault { has_failed, added_ms } = fault(callee, spans.minute, random.share());
        hit += u64::from(has_failed || added_ms > 0);
        let end_ms = 20 + random.exponential(15.0) as i64 + added_ms;
        let root = spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, end_ms + 2], has_failed);
        spans.add(root, (callee, "POST /", SpanKind::SERVER), [1, end_ms], has_failed);
    });
    (case, hit)
}

/// Checks the cause for several starts of the range, in memory and in shards.
#[track_caller]
fn check((case, hit): (Case, u64), service: &str, kind: CauseKind) {
    for start in [60.0, 61.3, 63.7] {
        let answer =
            case.ask(WhyRequest { start: Some(at_minute(start)), ..second_hour() }, BUDGET);
        assert_eq!(named(&answer), [(service, kind)], "from {start}: {answer:#?}");
        let cause = &answer.causes[0];
        assert!(answer.requests * 20 < answer.requests_total, "{answer:#?}");
        assert_eq!((cause.requests, cause.is_estimate), (hit, false), "from {start}: {cause:#?}");
        case.store.merge();
    }
}

#[test]
fn an_outage_of_forty_seconds_is_counted_exactly() {
    let is_down = |minute| (85.0..85.67).contains(&minute);
    let case = busy(|callee, minute, _| Fault {
        has_failed: callee == "pay" && is_down(minute),
        added_ms: 0,
    });
    check(case, "pay", CauseKind::Errors);
}

#[test]
fn errors_in_one_of_two_hundred_requests_are_counted_exactly() {
    let case = busy(|callee, minute, lot| Fault {
        has_failed: callee == "pay" && minute > 90.0 && lot < 0.005,
        added_ms: 0,
    });
    check(case, "pay", CauseKind::Errors);
}

#[test]
fn errors_that_double_are_found_in_a_sample() {
    let (case, _) = busy(|callee, minute, lot| Fault {
        has_failed: callee == "pay" && lot < if minute > 60.0 { 0.04 } else { 0.02 },
        added_ms: 0,
    });
    let answer = case.ask(second_hour(), BUDGET);
    assert_eq!(named(&answer), [("pay", CauseKind::Errors)], "{answer:#?}");
}

#[test]
fn delays_in_one_of_two_hundred_requests_are_counted_exactly() {
    let added_ms = |is_hit| if is_hit { 2_000 } else { 0 };
    let case = busy(|callee, minute, lot| Fault {
        has_failed: false,
        added_ms: added_ms(callee == "pay" && minute > 90.0 && lot < 0.005),
    });
    check(case, "pay", CauseKind::Slow);
}

#[test]
fn a_service_that_the_slices_lack_gets_a_baseline() {
    let added_ms = |is_hit| if is_hit { 2_000 } else { 0 };
    let case = busy(|callee, minute, _| Fault {
        has_failed: false,
        added_ms: added_ms(callee == "mail" && minute > 100.0),
    });
    check(case, "mail", CauseKind::Slow);
}

#[test]
fn usual_errors_and_delays_stay_quiet() {
    let (case, _) = busy(|_, _, lot| Fault {
        has_failed: lot < 0.01,
        added_ms: if lot > 0.99 { 2_000 } else { 0 },
    });
    assert_eq!(case.ask(second_hour(), BUDGET).verdict, Verdict::Quiet);
}

#[test]
fn a_rare_delay_is_found_beside_a_large_one_of_the_same_operation() {
    let mut random = Random::of(1, 0);
    let mut hit = 0;
    let case = Spans::of(400, |spans| {
        let is_hit = (70.0..95.0).contains(&spans.minute) && random.happens(0.005);
        hit += u64::from(is_hit);
        let called_ms = if (100.0..115.0).contains(&spans.minute) { 1_500 } else { 10 };
        let end_ms = called_ms + if is_hit { 2_000 } else { 10 };
        let root = spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, end_ms], false);
        spans.add(root, ("web", "GET", SpanKind::CLIENT), [1, called_ms], false);
        spans.set_attributes(&[("server.address", "maps.example")]);
    });
    let causes = case.ask(second_hour(), 10 * BUDGET).causes;
    let found = Vec::from_iter(causes.iter().map(|it| (it.service.as_str(), it.requests)));
    assert_eq!(found, [("maps.example", 6_000), ("web", hit)], "{causes:#?}");
}

#[test]
fn a_sample_of_short_times_between_pauses_stands_for_all_requests() {
    let mut random = Random::of(1, 0);
    let case = Spans::of(400, |spans| {
        // The requests of each half hour come in its first two minutes.
        spans.minute -= spans.minute % 30.0 / 30.0 * 28.0;
        spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, 20], random.happens(0.02));
    });
    let answer = case.ask(second_hour(), BUDGET);
    assert!(answer.requests_total.abs_diff(24_000) < 1_200, "{answer:#?}");
    assert!(answer.causes.iter().all(|cause| cause.kind != CauseKind::Errors), "{answer:#?}");
}

#[test]
fn many_groups_of_usual_errors_stay_quiet() {
    let mut random = Random::of(1, 0);
    let case = Spans::of(400, |spans| {
        let service = format!("service-{}", random.below(60));
        spans.add(None, (&service, "GET /", SpanKind::SERVER), [0, 20], random.happens(0.1));
    });
    for start in [30.0, 45.0, 60.0, 75.0, 90.0] {
        let [start, end] = [start, start + 30.0].map(at_minute).map(Some);
        let answer = case.ask(WhyRequest { start, end, ..WhyRequest::default() }, BUDGET);
        assert_eq!(answer.verdict, Verdict::Quiet, "{answer:#?}");
    }
}

#[test]
fn usual_errors_and_delays_stay_quiet_after_a_short_past() {
    let mut random = Random::of(1, 0);
    let case = Spans::of(400, |spans| {
        let service = format!("service-{}", random.below(10));
        let table = format!("SELECT t{}", random.below(8));
        let end_ms = 12 + random.exponential(25.0) as i64;
        let has_failed = random.happens(0.01);
        let root = spans.add(None, (&service, "GET /", SpanKind::SERVER), [0, end_ms], has_failed);
        spans.add(root, (&service, &table, SpanKind::CLIENT), [1, end_ms], has_failed);
    });
    for start in 4..16 {
        let start = Some(at_minute(start.into()));
        let answer = case.ask(WhyRequest { start, ..second_hour() }, 10 * BUDGET);
        assert_eq!(answer.verdict, Verdict::Quiet, "{answer:#?}");
    }
}

#[test]
fn responses_of_a_short_time_are_counted_exactly() {
    let mut hit = 0;
    let case = Spans::of(400, |spans| {
        let is_hit = (85.0..85.67).contains(&spans.minute);
        hit += u64::from(is_hit);
        spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, 20], false);
        spans.set_attributes(&[("http.response.status_code", if is_hit { "403" } else { "200" })]);
    });
    check((case, hit), "web", CauseKind::Errors);
}
