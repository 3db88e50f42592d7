//! Tests shapes that the shop lacks: many services, random calls, and handler spans.

use needle_storage::model::{
    CommonFields, Record, Span, SpanId, SpanKind, StatusCode, TraceId, Value,
};
use needle_test_support::random::Random;

use super::{Case, named};
use crate::response::{CauseKind, Verdict};
use crate::tests::test_shop::at_minute;

/// Collects the spans of requests.
#[derive(Default)]
pub(super) struct Spans {
    records: Vec<Record>,
    pub(super) minute: f64,
    pub(super) requests: u128,
}

impl Spans {
    /// Two hours with so many requests a minute, which `request` fills.
    pub(super) fn of(per_minute: u32, mut request: impl FnMut(&mut Spans)) -> Case {
        let mut spans = Spans::default();
        for number in 0..120 * per_minute {
            spans.minute = f64::from(number) / f64::from(per_minute);
            spans.requests += 1;
            request(&mut spans);
        }
        Case::with(&spans.records)
    }

    pub(super) fn last(&mut self) -> &mut Span {
        let Some(Record::Span(span)) = self.records.last_mut() else { panic!("no span") };
        span
    }

    pub(super) fn with_id(&mut self, id: Option<SpanId>) -> &mut Span {
        let number = u64::from_be_bytes(id.unwrap().0) as usize;
        let Record::Span(span) = &mut self.records[number - 1] else { panic!("no span") };
        span
    }

    /// Gives the last span a resource with these attributes.
    pub(super) fn set_resource(&mut self, attributes: &[(&str, &str)]) {
        let common = &mut self.last().common;
        let name = [("service.name", common.service.as_str())];
        common.resource = Vec::from_iter(name.iter().chain(attributes).map(text)).into();
    }

    /// Of the last span.
    pub(super) fn set_attributes(&mut self, attributes: &[(&str, &str)]) {
        self.last().common.attributes.extend(attributes.iter().map(text));
    }

    /// Adds a span from and to some milliseconds of the request.
    pub(super) fn add(
        &mut self,
        parent: Option<SpanId>,
        (service, name, kind): (&str, &str, SpanKind),
        [from_ms, to_ms]: [i64; 2],
        has_failed: bool,
    ) -> Option<SpanId> {
        let trace = self.requests.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        let span_id = Some(SpanId((self.records.len() as u64 + 1).to_be_bytes()));
        let common = CommonFields {
            time: at_minute(self.minute).saturating_add_signed(from_ms * 1_000_000),
            service: service.to_owned(),
            trace_id: Some(TraceId(trace.to_be_bytes())),
            span_id,
            ..CommonFields::default()
        };
        self.records.push(Record::Span(Box::new(Span {
            common,
            name: name.to_owned(),
            kind,
            parent_span_id: parent,
            duration_ns: (to_ms - from_ms) * 1_000_000,
            status: if has_failed { StatusCode::ERROR } else { StatusCode::default() },
            ..Span::default()
        })));
        span_id
    }
}

fn text((key, value): &(&str, &str)) -> (String, Value) {
    ((*key).to_owned(), Value::String((*value).to_owned()))
}

/// Twenty services with five requests a minute each. `share` says how many of them fail.
fn independent(seed: u64, share: impl Fn(u128, f64) -> f64) -> Case {
    let mut random = Random::of(seed, 0);
    Spans::of(100, |spans| {
        let number = spans.requests % 20;
        let has_failed = random.happens(share(number, spans.minute));
        let span = (&*format!("s{number}"), "GET /", SpanKind::SERVER);
        spans.add(None, span, [0, 20 + random.below(40) as i64], has_failed);
    })
}

#[test]
fn twenty_unchanging_services_give_no_cause() {
    for seed in 0..3 {
        assert_eq!(independent(seed, |_, _| 0.01).why().verdict, Verdict::Quiet, "{seed}");
    }
}

#[test]
fn nine_incidents_are_nine_causes_with_the_worst_first() {
    let share = |service, minute| match service {
        0..8 if minute > 90.0 => 0.3,
        8 if minute > 90.0 => 1.0,
        _ => 0.01,
    };
    let answer = independent(1, share).why();
    assert_eq!((answer.causes.len(), named(&answer)[0]), (9, ("s8", CauseKind::Errors)));
}

#[test]
fn a_handler_span_beside_its_call_only_waits() {
    let case = Spans::of(5, |spans| {
        let end_ms = if spans.minute > 90.0 { 900 } else { 40 };
        let root = spans.add(None, ("gateway", "GET /", SpanKind::SERVER), [0, end_ms + 6], false);
        spans.add(root, ("gateway", "handle", SpanKind::INTERNAL), [1, end_ms + 4], false);
        let call = spans.add(root, ("gateway", "GET", SpanKind::CLIENT), [2, end_ms + 2], false);
        spans.add(call, ("stock", "GET /", SpanKind::SERVER), [3, end_ms], false);
    });
    case.check("stock", CauseKind::Slow, 90.0);
}

/// From minute 90 on, version 2 of `cart` gets a share of the requests, with new names.
fn release(share: f64, query_ms: i64) -> Case {
    let mut random = Random::of(1, 0);
    Spans::of(8, |spans| {
        let is_new = spans.minute > 90.0 && random.happens(share);
        let (route, query, end) =
            if is_new { ("GET /v2", "FETCH", query_ms) } else { ("GET /v1", "SELECT", 20) };
        let root = spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, end + 9], false);
        let call = spans.add(root, ("web", route, SpanKind::CLIENT), [1, end + 5], false);
        let served = spans.add(call, ("cart", route, SpanKind::SERVER), [2, end + 3], false);
        spans.set_resource(&[("service.version", if is_new { "2" } else { "1" })]);
        spans.add(served, ("cart", query, SpanKind::CLIENT), [3, end], false);
        spans.set_resource(&[("service.version", if is_new { "2" } else { "1" })]);
    })
}

#[test]
fn a_release_with_new_names_is_a_cause_only_if_it_is_slow() {
    for share in [0.4, 1.0] {
        let cause = release(share, 500).check("cart", CauseKind::Slow, 90.0);
        assert!(cause.summary.contains("its call \"FETCH\""), "{}", cause.summary);
        assert_eq!(super::fields(&cause), ["service.version=2"]);
        assert_eq!(named(&release(share, 20).why()), []);
    }
}

#[test]
fn a_caller_that_stops_calling_a_silent_service_is_no_cause() {
    let case = Spans::of(8, |spans| {
        let root = spans.add(None, ("web", "GET /", SpanKind::SERVER), [0, 20], false);
        if spans.minute < 90.0 {
            let call = spans.add(root, ("web", "GET", SpanKind::CLIENT), [1, 9], false);
            spans.add(call, ("cart", "GET /", SpanKind::SERVER), [2, 8], false);
        }
    });
    case.check("cart", CauseKind::Changed, 90.0);
}

/// Each of many operations has few requests, so the baseline lacks many errors and steps by chance.
#[test]
fn random_calls_and_rare_errors_give_no_cause() {
    for seed in 0..3 {
        let mut random = Random::of(seed, 0);
        let case = Spans::of(8, |spans| {
            let mut parent = None;
            for depth in 0..12 {
                let [service, route] = [30, 12].map(|count| random.below(count).to_string());
                let (span, time) = ((&*service, &*route, SpanKind::SERVER), [depth, 50 - depth]);
                parent = spans.add(parent, span, time, random.happens(0.03));
                for step in ["load", "check", "save"] {
                    if random.happens(0.6) {
                        spans.add(parent, (&service, step, SpanKind::INTERNAL), [depth; 2], false);
                    }
                }
            }
        });
        let answer = case.why();
        assert_eq!(answer.verdict, Verdict::Quiet, "{seed}: {:#?}", answer.causes);
    }
}
