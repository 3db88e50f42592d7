//! Tests callees that stop, behind a service that only logs. `nginx` sends each request to
//! `gateway`, which calls `auth` and then `stock`. `stock` has two instances.

use needle_storage::model::{CommonFields, Log, Record, Severity, Value};

use super::Case;
use crate::response::Cause;
use crate::tests::test_shop::at_minute;

/// The faults begin with this request, in minute 90.
const FIRST_BAD: u32 = 900;
const TIMEOUT: &str = "timeout of 4000ms exceeded";

/// The logs of one request, and those of its time.
struct Request {
    number: u32,
    logs: Vec<Record>,
}

impl Request {
    fn instance(&self) -> u32 {
        self.number % 2
    }

    fn log(&mut self, service: &str, ms: i64, severity: Severity, text: &str) -> &mut CommonFields {
        let pod = format!("{service}-{}", if service == "stock" { self.instance() } else { 0 });
        let common = CommonFields {
            time: at_minute(f64::from(self.number) / 10.0).saturating_add_signed(ms * 1_000_000),
            service: service.to_owned(),
            request_ids: vec![format!("req-7f3a9c1e-{}", self.number)],
            attributes: vec![("pod".into(), Value::String(pod))],
            ..CommonFields::default()
        };
        let body = Some(Value::String(text.to_owned()));
        self.logs.push(Record::Log(Log { common, severity, body, ..Log::default() }));
        let Some(Record::Log(log)) = self.logs.last_mut() else { panic!("no log") };
        &mut log.common
    }

    /// Adds an access line.
    fn answer(&mut self, service: &str, path: &str, status: &str, [start_ms, end_ms]: [i64; 2]) {
        let duration = (end_ms - start_ms).to_string();
        let pairs =
            [("method", "GET"), ("path", path), ("status", status), ("duration_ms", &duration)];
        let line = self.log(service, end_ms, Severity::INFO, "request");
        line.attributes.extend(pairs.map(|(key, text)| (key.into(), Value::String(text.into()))));
    }

    /// Adds the lines of all services but `stock`.
    fn end(&mut self, status: &str, end_ms: i64) {
        self.answer("auth", "/verify", "200", [5, 9]);
        self.answer("gateway", "/items", status, [3, end_ms]);
        self.answer("nginx", "/items", status, [1, end_ms + 3]);
    }

    fn succeed(&mut self) {
        self.answer("stock", "/levels", "200", [12, 30]);
        self.end("200", 35);
    }

    fn fail(&mut self, error: &str) {
        self.log("gateway", 34, Severity::ERROR, error);
        self.end("500", 35);
    }

    /// Adds the health checks of some services, which are requests of their own.
    fn check(&mut self, services: &[&str]) {
        for service in services {
            self.answer(service, "/healthz", "200", [500, 501]);
            let Some(Record::Log(log)) = self.logs.last_mut() else { panic!("no log") };
            log.common.request_ids = vec![format!("req-c4ec7a11-{service}-{}", self.number)];
        }
    }
}

/// The only cause. `write` adds the logs of each request from the first bad one on.
fn cause_of(write: impl Fn(&mut Request)) -> Cause {
    let logs = |number: u32| {
        let mut request = Request { number, logs: Vec::new() };
        if number < FIRST_BAD {
            request.succeed();
            request.check(&["stock"]);
        } else {
            write(&mut request);
        }
        request.check(&["auth", "gateway"]);
        request.logs
    };
    let causes = Case::with(&Vec::from_iter((0..1_200).flat_map(logs))).why().causes;
    let [cause] = &causes[..] else { panic!("{causes:#?}") };
    cause.clone()
}

#[test]
fn a_callee_that_stops_is_the_culprit_whatever_the_error_says() {
    for error in [TIMEOUT, "connect ECONNREFUSED 10.96.0.5:80", "TypeError: fetch failed"] {
        let cause = cause_of(|request| request.fail(error));
        assert!(cause.summary.starts_with("stock does not answer"), "{cause:#?}");
        assert!(cause.summary.contains(error), "{cause:#?}");
    }
}

#[test]
fn a_callee_that_answers_others_is_no_culprit_of_errors_before_its_call() {
    for (error, culprit) in [(TIMEOUT, "gateway"), ("ECONNREFUSED 10.0.0.9:81", "10.0.0.9:81")] {
        let cause = cause_of(|request| {
            request.fail(error);
            request.check(&["stock"]);
        });
        assert_eq!(cause.service, culprit, "{cause:#?}");
    }
}

#[test]
fn an_instance_that_stops_is_named_although_no_error_has_its_address() {
    let cause = cause_of(|request| match request.instance() {
        0 => request.fail(TIMEOUT),
        _ => request.succeed(),
    });
    assert_eq!(cause.service, "stock", "{cause:#?}");
    assert_eq!(cause.culprit.instance.as_deref(), Some("stock-0"));
}

#[test]
fn good_health_checks_do_not_shift_the_errors_of_a_service_to_its_only_caller() {
    let cause = cause_of(|request| {
        let path = if request.number % 4 < 2 { "/items" } else { "/prices" };
        request.log("gateway", 34, Severity::ERROR, "no space left on device");
        request.answer("gateway", path, "500", [3, 35]);
        request.answer("nginx", path, "500", [1, 38]);
        request.check(&["stock"]);
    });
    assert_eq!(cause.service, "gateway", "{cause:#?}");
}

#[test]
fn a_request_counts_for_its_first_error_although_its_tree_is_wrong() {
    let cause = cause_of(|request| {
        // Its access line is lost, and nothing shows that `auth` has called it.
        request.log("stock", 7, Severity::ERROR, "no space left on device");
        request.log("auth", 20, Severity::ERROR, "request failed with status 500");
        request.answer("gateway", "/items", "200", [3, 35]);
        request.answer("nginx", "/items", "200", [1, 38]);
        request.check(&["stock"]);
    });
    assert_eq!(cause.service, "stock", "{cause:#?}");
}

#[test]
fn a_delay_quotes_the_log_that_only_slow_requests_have() {
    let cause = cause_of(|request| {
        request.log("stock", 500, Severity::WARN, "cache read failed");
        request.answer("stock", "/levels", "200", [12, 1_030]);
        request.end("200", 1_035);
        request.check(&["stock"]);
    });
    assert!(cause.summary.starts_with("stock is slow"), "{cause:#?}");
    assert!(cause.summary.ends_with("also log \"cache read failed\"."), "{cause:#?}");
}

#[test]
fn an_instance_that_has_left_without_harm_is_no_culprit_of_later_errors() {
    let cause = cause_of(|request| match request.instance() {
        0 if request.number >= FIRST_BAD + 30 => request.fail("TypeError: cart is undefined"),
        0 => {}
        _ => request.succeed(),
    });
    assert_eq!(cause.service, "gateway", "{cause:#?}");
}

#[test]
fn an_address_is_the_culprit_although_one_operation_has_most_of_its_errors() {
    let cause = cause_of(|request| {
        let error = "Post \"https://api.cards.example/pay\": EOF";
        match request.number % 10 {
            0..4 => {
                request.log("gateway", 34, Severity::ERROR, error);
                request.answer("gateway", "/pay", "500", [3, 35]);
                request.answer("nginx", "/pay", "500", [1, 38]);
            }
            4 => request.fail(error),
            _ => request.succeed(),
        }
        request.check(&["stock"]);
    });
    assert_eq!(cause.service, "api.cards.example", "{cause:#?}");
}
