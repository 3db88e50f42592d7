//! Tests the logs that programs write beside their requests. `orders` and `scans` each get five
//! requests a minute, and send a job to `worker` for each.

use needle_storage::model::{CommonFields, Log, Record, Severity, Value};

use super::Case;
use crate::response::Cause;
use crate::tests::test_shop::at_minute;

/// The faults begin with this request, in minute 90.
const FIRST_BAD: u32 = 900;
const REFUSED: &str = "connection to server at \"10.0.0.7\", port 5432 failed: Connection refused";

/// The logs of one request, and those of its time.
struct Request {
    number: u32,
    service: &'static str,
    logs: Vec<Record>,
}

impl Request {
    fn log(&mut self, service: &str, ms: i64, severity: Severity, text: &str) -> &mut CommonFields {
        let common = CommonFields {
            time: at_minute(f64::from(self.number) / 10.0).saturating_add_signed(ms * 1_000_000),
            service: service.to_owned(),
            request_ids: vec![format!("req-7f3a9c1e-{}", self.number)],
            attributes: vec![("version".into(), Value::String("1.4".into()))],
            ..CommonFields::default()
        };
        let body = Some(Value::String(text.to_owned()));
        self.logs.push(Record::Log(Log { common, severity, body, ..Log::default() }));
        self.last()
    }

    fn last(&mut self) -> &mut CommonFields {
        let Some(Record::Log(log)) = self.logs.last_mut() else { panic!("no log") };
        &mut log.common
    }

    /// Adds the access line of its service.
    fn answer(&mut self, status: &str, duration_ms: i64) {
        let duration = duration_ms.to_string();
        let pairs =
            [("method", "POST"), ("path", "/new"), ("status", status), ("duration_ms", &duration)];
        let line = self.log(self.service, duration_ms, Severity::INFO, "request");
        line.attributes.extend(pairs.map(|(key, text)| (key.into(), Value::String(text.into()))));
    }

    fn succeed(&mut self) {
        self.answer("200", 20);
        self.log("worker", 19, Severity::INFO, "job started");
        self.log("worker", 40, Severity::INFO, "job ended");
    }

    /// Adds a warning of a library, which knows neither the request nor the version.
    fn warn(&mut self, text: &str) {
        let line = self.log(self.service, 500, Severity::WARN, text);
        line.request_ids.clear();
        line.attributes.clear();
    }

    fn time_out(&mut self) {
        self.log(self.service, 3_000, Severity::ERROR, "pool timeout: no connection after 3 s");
        self.answer("500", 3_001);
    }
}

/// `write` adds the logs of each request from the first bad one on.
fn causes_of(write: impl Fn(&mut Request)) -> Vec<Cause> {
    let logs = |number: u32| {
        let service = if number.is_multiple_of(2) { "orders" } else { "scans" };
        let mut request = Request { number, service, logs: Vec::new() };
        if number < FIRST_BAD {
            request.succeed();
        } else {
            write(&mut request);
        }
        request.logs
    };
    Case::with(&Vec::from_iter((0..1_200).flat_map(logs))).why().causes
}

fn cause_of(write: impl Fn(&mut Request)) -> Cause {
    let causes = causes_of(write);
    let [cause] = &causes[..] else { panic!("{causes:#?}") };
    cause.clone()
}

#[test]
fn the_address_in_a_warning_is_the_culprit_of_timeouts_that_name_nothing() {
    let cause = cause_of(|request| {
        request.time_out();
        if request.number % 10 < 2 {
            request.warn(REFUSED);
        } else {
            request.warn("dial tcp statsd:8125: connect: connection refused");
        }
    });
    assert_eq!((cause.service.as_str(), cause.requests), ("10.0.0.7:5432", 300), "{cause:#?}");
    assert!(cause.summary.contains("Connection refused"), "{cause:#?}");
    assert!(cause.summary.contains("pool timeout"), "{cause:#?}");
    assert_eq!(cause.evidence[0].count, Some(30), "{cause:#?}");
}

#[test]
fn warnings_beside_good_requests_are_no_incident() {
    let causes = causes_of(|request| {
        request.succeed();
        request.warn(REFUSED);
    });
    assert!(causes.is_empty(), "{causes:#?}");
}

#[test]
fn the_warning_of_a_request_hides_neither_its_failure_nor_its_delay() {
    for (status, duration_ms, words) in [("500", 20, "fails"), ("200", 920, "is slow")] {
        let cause = cause_of(|request| {
            if request.service == "scans" {
                return request.succeed();
            }
            request.log("orders", 10, Severity::WARN, "connect ETIMEDOUT 10.0.0.8:6379");
            request.answer(status, duration_ms);
            request.log("worker", duration_ms - 1, Severity::INFO, "job started");
            request.log("worker", duration_ms + 20, Severity::INFO, "job ended");
        });
        assert!(cause.summary.contains(words), "{cause:#?}");
    }
}

#[test]
fn logs_without_a_version_do_not_blame_the_only_version() {
    let cause = cause_of(|request| {
        request.time_out();
        request.warn("the pool is empty");
    });
    assert_eq!(cause.culprit.version, None, "{cause:#?}");
}

#[test]
fn a_worker_that_fails_only_the_jobs_of_one_sender_is_the_culprit() {
    let cause = cause_of(|request| {
        request.succeed();
        if request.service == "orders" {
            request.log("worker", 39, Severity::ERROR, "no space left on device");
        }
    });
    assert_eq!(cause.service, "worker", "{cause:#?}");
}

#[test]
fn responses_of_404_are_an_incident_only_if_good_requests_are_clearly_fewer() {
    for (one_in, is_incident) in [(11, false), (3, true)] {
        let causes = causes_of(|request| match request.number % one_in {
            0 => request.answer("404", 20),
            _ => request.succeed(),
        });
        assert_eq!(!causes.is_empty(), is_incident, "{causes:#?}");
    }
}

#[test]
fn a_few_new_errors_after_a_short_past_with_rejections_are_chance() {
    let logs = |number: u32| {
        let mut request = Request { number, service: "orders", logs: Vec::new() };
        if [700, 900, 1_100].contains(&number) {
            request.log("orders", 19, Severity::ERROR, "invalid date");
            request.answer("500", 20);
        } else {
            request.answer(if number.is_multiple_of(50) { "404" } else { "200" }, 20);
        }
        request.logs
    };
    let answer = Case::with(&Vec::from_iter((0..1_200).flat_map(logs))).why();
    assert!(answer.causes.is_empty(), "{answer:#?}");
    assert!(answer.notes.texts().iter().any(|note| note.contains("invalid date")), "{answer:#?}");
}

#[test]
fn a_scanner_is_no_incident_although_the_web_server_logs_an_error_for_each_path() {
    let causes = causes_of(|request| {
        request.succeed();
        request.service = "orders";
        request.answer("404", 1);
        let id = format!("req-5ca11e12-{}", request.number);
        request.last().request_ids = vec![id];
        let error = request.log("orders", 1, Severity::ERROR, "open() failed (2: No such file)");
        error.request_ids.clear();
    });
    assert!(causes.is_empty(), "{causes:#?}");
}

#[test]
fn a_job_whose_logs_are_far_apart_has_not_skipped_one() {
    let causes = causes_of(|request| {
        request.answer("200", 20);
        request.log("worker", 19, Severity::INFO, "job started");
        request.log("worker", 5_000, Severity::INFO, "job ended");
    });
    assert!(causes.iter().all(|cause| !cause.summary.contains("skips")), "{causes:#?}");
}

#[test]
fn the_only_machine_and_the_only_version_do_not_hide_an_address() {
    let cause = cause_of(|request| {
        request.answer("500", 20);
        request.last().attributes.push(("hostname".into(), Value::String("vm".into())));
        request.log(request.service, 10, Severity::ERROR, REFUSED);
        request.last().attributes.push(("hostname".into(), Value::String("vm".into())));
        request.warn("the pool is empty");
    });
    assert_eq!(cause.service, "10.0.0.7:5432", "{cause:#?}");
}

#[test]
fn like_errors_without_an_address_do_not_hide_it() {
    let cause = cause_of(|request| {
        let error = match request.number % 10 {
            0..2 => "connection to server failed",
            2..8 => REFUSED,
            _ => return request.succeed(),
        };
        request.log(request.service, 10, Severity::ERROR, error);
        request.answer("500", 20);
    });
    assert_eq!(cause.service, "10.0.0.7:5432", "{cause:#?}");
}

#[test]
fn a_bug_of_a_service_does_not_hide_an_address_that_refuses_it() {
    let causes = causes_of(|request| {
        let error = match (request.service, request.number % 10) {
            ("orders", 0..6) => "KeyError: 'region'",
            ("orders", 6) if request.number >= FIRST_BAD + 100 => REFUSED,
            _ => return request.succeed(),
        };
        request.log(request.service, 10, Severity::ERROR, error);
        request.answer("500", 20);
    });
    let culprits = Vec::from_iter(causes.iter().map(|cause| cause.service.as_str()));
    assert_eq!(culprits, ["orders", "10.0.0.7:5432"], "{causes:#?}");
}
