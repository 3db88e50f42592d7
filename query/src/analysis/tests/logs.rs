//! Tests services that only log: `edge` calls `stock` ten times a minute.

use needle_storage::model::{CommonFields, Log, Record, Severity, Value};

use super::Case;
use crate::response::{Cause, CulpritKind};
use crate::tests::test_shop::at_minute;

/// The only cause, if each second request fails with an error from minute 90 on, before its call.
/// One in ten always fails with the same message and another error.
fn cause_of(error: &str) -> Cause {
    let request = |number: u32| {
        let log = |ms: i64, service: &str, error: Option<&str>| {
            let common = CommonFields {
                time: at_minute(f64::from(number) / 10.0).saturating_add_signed(ms * 1_000_000),
                service: service.to_owned(),
                request_ids: vec![format!("req-7f3a9c1e-{number}")],
                attributes: Vec::from_iter(
                    error.map(|it| ("error".into(), Value::String(it.into()))),
                ),
                ..CommonFields::default()
            };
            let severity = if error.is_some() { Severity::ERROR } else { Severity::INFO };
            let body = Some(Value::String("request".to_owned()));
            Record::Log(Log { common, severity, body, ..Log::default() })
        };
        let new = (number >= 900 && number % 2 == 1).then_some(error);
        let error = new.or(number.is_multiple_of(10).then_some("cart is empty"));
        let callee = error.is_none().then(|| log(5, "stock", None));
        [log(0, "edge", None), log(9, "edge", error)].into_iter().chain(callee)
    };
    let causes = Case::with(&Vec::from_iter((0..1_200).flat_map(request))).why().causes;
    let [cause] = &causes[..] else { panic!("{causes:#?}") };
    assert!(cause.summary.contains(error), "{cause:#?}");
    assert_eq!((cause.requests, cause.evidence[0].count), (150, Some(150)), "{cause:#?}");
    cause.clone()
}

#[test]
fn the_error_beside_a_message_tells_faults_apart_and_names_the_callee() {
    assert_eq!(cause_of("disk is full").service, "edge");
    assert_eq!(cause_of("dial tcp stock:8080: connection refused").service, "stock");
    let cause = cause_of("dial tcp pg-main:5432: connection refused");
    assert_eq!(cause.service, "pg-main");
    let culprit = cause.culprit;
    assert_eq!((culprit.kind, culprit.name.as_str()), (CulpritKind::Database, "pg-main"));
    assert_eq!(cause_of("connect ECONNREFUSED 10.0.0.7:5432").service, "10.0.0.7:5432");
    assert_eq!(cause_of("call to stock failed: connection refused").service, "stock");
    assert_eq!(cause_of("item is out of stock").service, "edge");
}

#[test]
fn a_service_whose_inferred_caller_changes_is_not_skipped() {
    let request = |number: u32| {
        // From minute 90 on, `mail` logs after the end of `stock`, and so stands below `edge`.
        let mail_ms = if number < 900 { 30 } else { 70 };
        let times = [("edge", 1), ("stock", 11), ("mail", mail_ms), ("stock", 50), ("edge", 99)];
        times.map(|(service, ms)| {
            let common = CommonFields {
                time: at_minute(f64::from(number) / 10.0).saturating_add_signed(ms * 1_000_000),
                service: service.to_owned(),
                request_ids: vec![format!("req-7f3a9c1e-{number}")],
                ..CommonFields::default()
            };
            let body = Some(Value::String("request".to_owned()));
            Record::Log(Log { common, severity: Severity::INFO, body, ..Log::default() })
        })
    };
    let causes = Case::with(&Vec::from_iter((0..1_200).flat_map(request))).why().causes;
    assert!(causes.is_empty(), "{causes:#?}");
}

#[test]
fn one_new_reason_in_several_services_is_one_cause() {
    const FULL: &str = "disk full";
    const OF_CLIENTS: [&str; 2] = [
        "OOM command not allowed when used memory > 'maxmemory'.",
        "OutOfMemoryError: command not allowed when used memory > 'maxmemory'.",
    ];
    let unlike = [FULL, "no template with that name"];
    for (errors, causes) in [([FULL, FULL], 1), (OF_CLIENTS, 1), (unlike, 2)] {
        let log = |number: usize| {
            let common = CommonFields {
                time: at_minute(number as f64 / 10.0),
                service: ["cart", "mail"][number % 2].to_owned(),
                request_ids: vec![format!("req-7f3a9c1e-{number}")],
                ..CommonFields::default()
            };
            let severity = if number < 900 { Severity::INFO } else { Severity::ERROR };
            let text = if number < 900 { "done" } else { errors[number % 2] };
            let body = Some(Value::String(text.to_owned()));
            Record::Log(Log { common, severity, body, ..Log::default() })
        };
        assert_eq!(Case::with(&Vec::from_iter((0..1_200).map(log))).why().causes.len(), causes);
    }
}

#[test]
fn an_error_in_all_zones_is_no_part_of_the_fault_of_one_zone() {
    let log = |number: usize| {
        let service = ["cart", "mail", "stock", "tax"][number % 4];
        let zone = ["east", "west", "north"][number % 3];
        let common = CommonFields {
            time: at_minute(number as f64 / 30.0),
            service: service.to_owned(),
            resource: vec![("cloud.availability_zone".into(), Value::String(zone.into()))].into(),
            ..CommonFields::default()
        };
        let error = match service {
            _ if number < 2_700 => None,
            "tax" => number.is_multiple_of(5).then_some("unknown currency"),
            _ => (zone == "east").then_some("disk full"),
        };
        let severity = if error.is_some() { Severity::ERROR } else { Severity::INFO };
        let body = Some(Value::String(error.unwrap_or("done").to_owned()));
        Record::Log(Log { common, severity, body, ..Log::default() })
    };
    let causes = Case::with(&Vec::from_iter((0..3_600).map(log))).why().causes;
    assert_eq!(Vec::from_iter(causes.iter().map(|it| it.service.as_str())), ["east", "tax"]);
}
