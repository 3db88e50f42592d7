//! Tests services that only log, behind a proxy. `nginx` sends each second request to `orders`,
//! which calls `stock`, and the others to `stock` itself. Both have two instances.

use needle_storage::model::{CommonFields, Log, Record, Severity, Value};

use super::Case;
use crate::response::Cause;
use crate::tests::test_shop::at_minute;

/// The faults begin with this request, in minute 90.
const FIRST_BAD: u32 = 900;

/// The logs of one request.
struct Request {
    number: u32,
    /// How much longer than usual its services take.
    added_ms: i64,
    logs: Vec<Record>,
}

impl Request {
    fn entry(&self) -> &'static str {
        if self.number.is_multiple_of(2) { "orders" } else { "stock" }
    }

    fn instance(&self) -> u32 {
        self.number / 2 % 2
    }

    fn address(&self, service: &str) -> String {
        format!("10.0.{}.{}:80", u32::from(service == "stock"), 7 + self.instance())
    }

    fn log(&mut self, service: &str, ms: i64, severity: Severity, pairs: &[(&str, &str)]) {
        let pod = format!("{service}-{}", self.instance());
        let pod = (service != "nginx").then_some(("pod", pod.as_str()));
        let pairs = pairs.iter().copied().chain(pod);
        let ms = ms + self.added_ms;
        let common = CommonFields {
            time: at_minute(f64::from(self.number) / 10.0).saturating_add_signed(ms * 1_000_000),
            service: service.to_owned(),
            request_ids: vec![format!("req-7f3a9c1e-{}", self.number)],
            attributes: pairs.map(|(key, text)| (key.into(), Value::String(text.into()))).collect(),
            ..CommonFields::default()
        };
        let body = Some(Value::String("request".to_owned()));
        self.logs.push(Record::Log(Log { common, severity, body, ..Log::default() }));
    }

    fn fail(&mut self, service: &str, error: &str) {
        self.log(service, 20, Severity::ERROR, &[("error", error)]);
        self.answer(service, "500");
    }

    fn answer(&mut self, service: &str, status: &str) {
        self.answer_with(service, &[("status", status)]);
    }

    /// Adds the access line of a service.
    fn answer_with(&mut self, service: &str, outcome: &[(&str, &str)]) {
        let path = format!("/{}", self.entry());
        let upstream = self.address(self.entry());
        let mut pairs = vec![("method", "GET"), ("path", &path)];
        pairs.extend(outcome);
        let (end_ms, duration_ms) = match service {
            "nginx" => (41, 40),
            "orders" => (36, 30),
            _ => (25, 10),
        };
        let duration_ms = (duration_ms + self.added_ms).to_string();
        pairs.push(("duration_ms", &duration_ms));
        pairs.extend((service == "nginx").then_some(("upstream_addr", upstream.as_str())));
        self.log(service, end_ms, Severity::INFO, &pairs);
    }
}

/// `fault` writes the logs of a request that it hits, and says whether it does.
fn causes_of(fault: impl Fn(&mut Request) -> bool) -> Vec<Cause> {
    let logs = |number: u32| {
        let mut request = Request { number, added_ms: 0, logs: Vec::new() };
        if number < FIRST_BAD || !fault(&mut request) {
            request.answer("stock", "200");
            if request.entry() == "orders" {
                request.answer("orders", "200");
            }
            request.answer("nginx", "200");
        }
        request.logs
    };
    Case::with(&Vec::from_iter((0..1_200).flat_map(logs))).why().causes
}

/// The only cause.
fn cause_of(fault: impl Fn(&mut Request) -> bool) -> Cause {
    let causes = causes_of(fault);
    let [cause] = &causes[..] else { panic!("{causes:#?}") };
    cause.clone()
}

#[test]
fn the_address_in_an_error_is_the_service_that_a_proxy_reaches_there() {
    let cause = cause_of(|request| {
        if request.entry() == "orders" {
            request.fail("orders", &format!("connect ECONNREFUSED {}", request.address("stock")));
            request.answer("nginx", "500");
        } else {
            request.answer("nginx", "502");
        }
        true
    });
    assert_eq!((cause.service.as_str(), cause.requests), ("stock", 300), "{cause:#?}");
    assert!(cause.summary.contains("ECONNREFUSED"), "{cause:#?}");
}

#[test]
fn an_instance_that_does_not_answer_is_named_with_its_address() {
    let cause = cause_of(|request| {
        let is_hit = request.entry() == "orders" && request.instance() == 1;
        if is_hit {
            request.answer("nginx", "504");
        }
        is_hit
    });
    assert!(cause.summary.contains("HTTP 504 for 10.0.0.8:80"), "{cause:#?}");
    assert_eq!(cause.culprit.instance.as_deref(), Some("orders-1"));
}

#[test]
fn the_error_in_an_access_line_counts_whatever_its_level() {
    let cause = cause_of(|request| {
        request.answer_with(request.entry(), &[("status", "500"), ("err.message", "disk is full")]);
        request.answer("nginx", "500");
        true
    });
    assert!(cause.summary.contains("disk is full"), "{cause:#?}");
}

#[test]
fn the_error_log_of_a_proxy_names_the_upstream_although_a_retry_succeeds() {
    let cause = cause_of(|request| {
        if request.entry() == "orders" && request.instance() == 1 {
            let error = "Connection refused, upstream: \"http://10.0.0.8:80/\", host: \"10.9.9.9\"";
            request.log("nginx", 2, Severity::ERROR, &[("error", error)]);
        }
        false
    });
    assert!(cause.summary.starts_with("orders does not answer at 10.0.0.8:80."), "{cause:#?}");
}

#[test]
fn a_timeout_without_an_address_belongs_to_the_callee_that_a_proxy_cannot_reach() {
    let cause = cause_of(|request| {
        request.added_ms = 4_000;
        if request.entry() == "orders" {
            request.fail("orders", "timeout of 4000ms exceeded");
            request.answer("nginx", "500");
        } else {
            request.answer("nginx", "504");
        }
        true
    });
    assert_eq!((cause.service.as_str(), cause.requests), ("stock", 300), "{cause:#?}");
}

#[test]
fn the_address_of_a_timeout_is_the_callee_that_is_still_at_work() {
    let cause = cause_of(|request| {
        let is_hit = request.entry() == "orders";
        if is_hit {
            request.added_ms = 4_000;
            request.answer("stock", "200");
            request.fail("orders", "read tcp 10.96.0.3:8000: i/o timeout");
            request.answer("nginx", "500");
        }
        is_hit
    });
    assert_eq!(cause.service, "stock", "{cause:#?}");
}

#[test]
fn a_gateway_timeout_that_names_a_database_is_none_of_the_usual_callee() {
    let cause = cause_of(|request| {
        let is_hit = request.entry() == "orders";
        if is_hit {
            let error = ("error", "dial tcp 10.0.2.5:5432: i/o timeout");
            request.answer_with("orders", &[("status", "504"), error]);
            request.answer("nginx", "504");
        }
        is_hit
    });
    assert_eq!(cause.service, "10.0.2.5:5432", "{cause:#?}");
}

#[test]
fn errors_belong_to_the_database_that_another_service_cannot_reach_if_they_begin_with_it() {
    for (error, added_ms, first_bad, expected) in [
        ("PoolTimeout: no connection after 3 s", 3_000, FIRST_BAD, &["10.0.2.1:5432"][..]),
        ("TypeError: fetch failed", 0, FIRST_BAD, &["10.0.2.1:5432"]),
        ("TypeError: fetch failed", 0, FIRST_BAD + 30, &["10.0.2.1:5432", "stock"]),
    ] {
        let causes = causes_of(|request| {
            if request.entry() == "orders" {
                request.fail("orders", "connect ECONNREFUSED 10.0.2.1:5432");
            } else if request.number < first_bad {
                return false;
            } else {
                request.added_ms = added_ms;
                request.fail("stock", error);
            }
            request.answer("nginx", "500");
            true
        });
        let mut services = Vec::from_iter(causes.iter().map(|cause| cause.service.as_str()));
        services.sort_unstable();
        assert_eq!(services, expected, "{causes:#?}");
    }
}

#[test]
fn an_unknown_address_is_the_usual_callee_that_others_cannot_reach() {
    let cause = cause_of(|request| {
        if request.entry() == "orders" {
            request.fail("orders", "connect ECONNREFUSED 10.96.0.5:80");
            request.answer("nginx", "500");
        } else {
            request.answer("nginx", "502");
        }
        true
    });
    assert_eq!(cause.service, "stock", "{cause:#?}");
}

#[test]
fn a_caller_that_asks_for_an_unknown_path_is_the_culprit() {
    let cause = cause_of(|request| {
        if request.entry() == "orders" {
            let line =
                [("method", "POST"), ("path", "/charge"), ("status", "404"), ("duration_ms", "9")];
            request.log("stock", 25, Severity::INFO, &line);
            request.answer("orders", "500");
            request.answer("nginx", "500");
        }
        request.entry() == "orders"
    });
    assert_eq!(cause.service, "orders", "{cause:#?}");
    assert!(cause.summary.contains("POST /charge"), "{cause:#?}");
}

#[test]
fn a_partner_that_answers_with_an_error_is_one_cause_for_its_clients() {
    let cause = cause_of(|request| {
        let error = match request.entry() {
            "orders" => "POST http://10.0.3.1:81/text failed with status 503",
            _ => "503 Server Error: Service Unavailable for url: http://10.0.3.1:81/image",
        };
        request.fail(request.entry(), error);
        request.answer("nginx", "500");
        true
    });
    assert_eq!(cause.service, "10.0.3.1:81", "{cause:#?}");
}
