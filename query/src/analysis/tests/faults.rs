//! Tests that one service has as many causes as faults.

use needle_storage::model::SpanKind;
use needle_test_support::random::Random;

use super::Case;
use super::many_services::Spans;
use crate::response::Cause;

/// What `orders` does for a request.
struct Plan {
    minute: f64,
    route: &'static str,
    lot: f64,
    way_ms: i64,
    own_ms: i64,
    loads: i64,
    checks: bool,
    error: Option<&'static str>,
    version: &'static str,
    pod: &'static str,
    is_recorded: bool,
}

type Fault = fn(&mut Plan);

const SLOW_WAY: Fault = |plan| plan.way_ms = 700;
const SLOW_WORK: Fault = |plan| plan.own_ms = 900;
const MORE_CALLS: Fault = |plan| plan.loads = 9;
const SKIPPED_STEP: Fault = |plan| plan.checks = false;
const ERROR: Fault = |plan| plan.error = Some("unknown currency");

fn case(change: impl Fn(&mut Plan)) -> Case {
    let mut random = Random::of(1, 0);
    Spans::of(8, |spans| {
        let mut plan = Plan {
            minute: spans.minute,
            route: ["GET /a", "GET /b"][spans.requests as usize % 2],
            lot: random.share(),
            way_ms: 1,
            own_ms: 10,
            loads: 1,
            checks: true,
            error: None,
            version: "1",
            pod: ["a", "b", "c"][spans.requests as usize % 3],
            is_recorded: true,
        };
        change(&mut plan);
        if !plan.is_recorded {
            return;
        }
        let Plan { route, way_ms, error, .. } = plan;
        let end_ms = way_ms + 60 * plan.loads + plan.own_ms;
        let root = spans.add(None, ("web", route, SpanKind::SERVER), [0, end_ms], false);
        let call = spans.add(root, ("web", route, SpanKind::CLIENT), [0, end_ms], false);
        let visit =
            spans.add(call, ("orders", route, SpanKind::SERVER), [way_ms, end_ms], error.is_some());
        spans.last().status_message = error.map(str::to_owned);
        spans.set_resource(&[("service.version", plan.version), ("k8s.pod.name", plan.pod)]);
        for from_ms in (0..plan.loads).map(|at| way_ms + 60 * at) {
            spans.add(visit, ("orders", "load", SpanKind::CLIENT), [from_ms, from_ms + 60], false);
        }
        if plan.checks {
            spans.add(visit, ("orders", "check", SpanKind::INTERNAL), [end_ms - 1, end_ms], false);
        }
    })
}

#[track_caller]
fn check(faults: usize, change: impl Fn(&mut Plan)) -> Vec<Cause> {
    let causes = case(change).why().causes;
    let services = Vec::from_iter(causes.iter().map(|cause| cause.service.as_str()));
    assert_eq!(services, vec!["orders"; faults], "{causes:#?}");
    causes
}

#[test]
fn different_symptoms_in_different_requests_are_different_causes() {
    for delay in [SLOW_WAY, SLOW_WORK] {
        check(4, |plan| {
            if plan.minute > 90.0 {
                [delay, MORE_CALLS, SKIPPED_STEP, ERROR][(4.0 * plan.lot) as usize](plan);
            }
        });
    }
}

#[test]
fn different_symptoms_in_the_same_requests_are_one_cause() {
    check(1, |plan| {
        if plan.minute > 90.0 && plan.lot < 0.5 {
            [SLOW_WORK, MORE_CALLS, SKIPPED_STEP].iter().for_each(|fault| fault(plan));
        }
    });
}

#[test]
fn a_fault_that_begins_during_another_is_a_cause_of_its_own() {
    for later in [SLOW_WAY, MORE_CALLS, SKIPPED_STEP, ERROR] {
        check(2, |plan| {
            if plan.minute > 75.0 {
                SLOW_WORK(plan);
            }
            if plan.minute > 100.0 && plan.lot < 0.5 {
                later(plan);
            }
        });
    }
}

#[test]
fn two_slow_operations_are_one_cause_only_if_they_begin_together() {
    for (faults, second_minute) in [(1, 75.0), (2, 100.0)] {
        check(faults, |plan| {
            if plan.minute > if plan.route == "GET /a" { 75.0 } else { second_minute } {
                SLOW_WORK(plan);
            }
        });
    }
}

#[test]
fn a_delay_that_grows_and_ends_in_errors_is_one_cause() {
    let causes = check(1, |plan| {
        if plan.minute > 105.0 && plan.lot < 0.5 {
            plan.error = Some("heap space");
        } else {
            plan.own_ms += (30.0 * (plan.minute - 70.0).max(0.0)) as i64;
        }
    });
    assert!(causes[0].summary.contains("heap space") && causes[0].is_estimate, "{causes:#?}");
}

#[test]
fn faults_of_two_operations_are_one_cause_only_if_one_release_has_both() {
    for (faults, version, fault) in [(2, "1", SLOW_WAY), (2, "1", ERROR), (1, "2", ERROR)] {
        check(faults, |plan| {
            if plan.minute > 90.0 {
                plan.version = version;
                if plan.route == "GET /a" { fault(plan) } else { SLOW_WORK(plan) }
            }
        });
    }
}

#[test]
fn the_end_of_all_records_joins_no_earlier_faults() {
    let case = case(|plan| {
        plan.is_recorded = plan.minute < 100.0;
        if plan.minute > 90.0 {
            [SLOW_WORK, MORE_CALLS, ERROR][(3.0 * plan.lot) as usize](plan);
        }
    });
    let mut services = Vec::from_iter(case.why().causes.into_iter().map(|cause| cause.service));
    services.sort();
    assert_eq!(services, ["orders", "orders", "orders", "web"]);
}

#[test]
fn the_number_of_hurt_requests_is_an_estimate_if_some_usually_have_the_symptom() {
    for usual_share in [0.0, 0.05] {
        let case = case(|plan| {
            if plan.lot < if plan.minute > 90.0 { 0.6 } else { usual_share } {
                SLOW_WORK(plan);
            }
        });
        assert_eq!(case.why().causes[0].is_estimate, usual_share > 0.0);
    }
}

#[test]
fn faults_of_instances_are_one_cause_only_if_one_instance_has_both() {
    let other_error: Fault = |plan| plan.error = Some("disk full");
    for (faults, second) in [(1, ("a", SLOW_WORK)), (2, ("b", SLOW_WORK)), (2, ("b", other_error))]
    {
        check(faults, |plan| {
            let (pod, fault) = if plan.lot < 0.5 { ("a", ERROR) } else { second };
            if plan.minute > 80.0 && plan.pod == pod {
                fault(plan);
            }
        });
    }
}

#[test]
fn like_errors_are_one_cause_only_if_they_begin_together() {
    for (faults, second_minute) in [(1, 75.0), (2, 100.0)] {
        check(faults, |plan| match plan.route {
            "GET /a" if plan.minute > 75.0 => plan.error = Some("cannot read the price"),
            "GET /b" if plan.minute > second_minute => plan.error = Some("cannot read the address"),
            _ => {}
        });
    }
}

#[test]
fn a_fault_that_is_older_than_the_range_is_a_cause_unless_a_release_has_removed_a_step() {
    let unchanged = [SLOW_WORK, MORE_CALLS, SKIPPED_STEP, ERROR].map(|fault| (1, "1", fault));
    for (faults, version, fault) in unchanged.into_iter().chain([(0, "2", SKIPPED_STEP)]) {
        check(faults, |plan| {
            if plan.minute > 40.0 {
                plan.version = version;
                fault(plan);
            }
        });
    }
}

#[test]
fn the_first_request_with_a_new_symptom_counts_though_a_pause_follows() {
    let causes = check(1, |plan| {
        let number = (8.0 * plan.minute) as u32;
        if number == 685 || number >= 720 && number.is_multiple_of(5) {
            ERROR(plan);
        }
    });
    assert_eq!(causes[0].requests, 49);
}

#[test]
fn a_step_that_slowly_becomes_rarer_is_no_cause() {
    check(0, |plan| plan.checks = plan.lot > (plan.minute - 30.0) / 200.0);
}

#[test]
fn the_fields_of_a_cause_are_those_of_all_its_messages() {
    let causes = check(1, |plan| {
        let error = if plan.pod == "a" { "cannot write the spool" } else { "cannot write the log" };
        plan.error = (plan.minute > 80.0 && plan.lot < 0.5).then_some(error);
    });
    assert!(causes[0].fields.is_empty(), "{causes:#?}");
}

#[test]
fn a_second_error_names_an_instance_only_if_the_other_one_never_has_it() {
    for (is_in_both, expected) in [(false, &["b", "a"][..]), (true, &["b"])] {
        let causes = check(2, |plan| {
            plan.pod = if plan.pod == "a" { "a" } else { "b" };
            plan.error = match plan.pod {
                _ if plan.minute < 80.0 => None,
                "b" if plan.lot < 0.9 => Some("disk full"),
                "b" if plan.lot > 0.97 && is_in_both => Some("unknown currency"),
                "a" if plan.lot < 0.3 => Some("unknown currency"),
                _ => None,
            };
        });
        let instances = causes.iter().filter_map(|it| it.culprit.instance.as_deref());
        assert_eq!(Vec::from_iter(instances), expected);
    }
}
