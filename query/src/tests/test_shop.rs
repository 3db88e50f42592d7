//! Generates two hours of a shop. `web` calls `cart` and then `pay`, which calls `bank`. `cart` has
//! a database, and `bank` only logs.

use std::sync::Arc;

use needle_storage::model::{
    CommonFields, Log, Record, Severity, Span, SpanId, SpanKind, StatusCode, TraceId, UnixNanos,
    Value,
};
use needle_test_support::random::Random;

use super::test_store::{SECOND, START};

const MILLISECOND: f64 = 1e6;
const SERVICES: [&str; 4] = ["web", "cart", "pay", "bank"];

pub(crate) fn at_minute(minute: f64) -> UnixNanos {
    UnixNanos(START + (minute * 60.0 * SECOND as f64) as u64)
}

/// What happens to a request. A test changes it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fate {
    pub(crate) minute: f64,
    /// From 0 to 1, for a fault that hits some requests.
    pub(crate) lot: f64,
    pub(crate) route: &'static str,
    pub(crate) customer: u64,
    services: [Behavior; 4],
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Behavior {
    pub(crate) own_ms: f64,
    /// The time of a call to it outside of its span.
    pub(crate) way_ms: f64,
    pub(crate) status: Option<i64>,
    pub(crate) is_down: bool,
    pub(crate) pod: u64,
    pub(crate) version: &'static str,
    /// The name of its inner span, if it has one.
    pub(crate) step: Option<&'static str>,
    pub(crate) queries: u32,
}

impl Fate {
    pub(crate) fn of(&mut self, service: &str) -> &mut Behavior {
        &mut self.services[SERVICES.iter().position(|it| *it == service).expect("a service")]
    }
}

/// `per_minute` gives the rate of requests at a minute.
pub(crate) fn records(
    seed: u64,
    per_minute: &dyn Fn(f64) -> f64,
    change: &dyn Fn(&mut Fate),
) -> Vec<Record> {
    let mut shop =
        Shop { random: Random::of(seed, 0), records: Vec::new(), trace: TraceId([0; 16]) };
    let mut minute = 0.0;
    for number in 1_u128.. {
        minute += shop.random.exponential(1.0 / per_minute(minute));
        if minute >= 120.0 {
            break;
        }
        let mut fate = shop.usual_fate(minute);
        change(&mut fate);
        shop.trace =
            TraceId(number.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835).to_be_bytes());
        shop.serve(&fate, 0, None, at_minute(minute));
    }
    shop.records
}

struct Shop {
    random: Random,
    records: Vec<Record>,
    trace: TraceId,
}

impl Shop {
    fn usual_fate(&mut self, minute: f64) -> Fate {
        let random = &mut self.random;
        let services = [20.0, 30.0, 1_000.0, 40.0].map(|median_ms| {
            let normal = (0..12).map(|_| random.share()).sum::<f64>() - 6.0;
            Behavior {
                own_ms: median_ms * (0.25 * normal).exp(),
                way_ms: 1.0 + random.share(),
                pod: random.below(4),
                version: "1.0",
                step: Some("check"),
                queries: 1,
                ..Behavior::default()
            }
        });
        let route = if random.share() < 0.025 { "POST /refund" } else { "POST /order" };
        Fate { minute, lot: random.share(), route, customer: random.below(8), services }
    }

    fn common(&self, fate: &Fate, service: usize, time: UnixNanos) -> CommonFields {
        let Behavior { pod, version, .. } = fate.services[service];
        let name = SERVICES[service];
        let resource = [
            ("service.name", name),
            ("k8s.pod.name", &format!("{name}-{pod}")),
            ("service.version", version),
        ];
        let resource =
            resource.map(|(key, value)| (key.to_owned(), Value::String(value.to_owned())));
        let (service, resource) = (name.to_owned(), Arc::new(resource.into()));
        CommonFields {
            time,
            service,
            resource,
            trace_id: Some(self.trace),
            ..CommonFields::default()
        }
    }

    /// Adds a span that has no duration yet, and returns its place.
    fn open(
        &mut self,
        mut common: CommonFields,
        parent: Option<usize>,
        (name, kind): (&str, SpanKind),
    ) -> usize {
        let id_of = |at: usize| SpanId((at as u64 + 1).to_be_bytes());
        common.span_id = Some(id_of(self.records.len()));
        let (name, parent_span_id) = (name.to_owned(), parent.map(id_of));
        self.records.push(Record::Span(Box::new(Span {
            common,
            name,
            kind,
            parent_span_id,
            ..Span::default()
        })));
        self.records.len() - 1
    }

    fn close(&mut self, at: usize, end: UnixNanos, status: Option<i64>) {
        let Record::Span(span) = &mut self.records[at] else { panic!("a log has no end") };
        span.duration_ns = end.since(span.common.time);
        let code = ("http.response.status_code".to_owned(), Value::Int(status.unwrap_or(200)));
        span.common.attributes.push(code);
        if status.is_some_and(|code| code >= 500 || span.kind == SpanKind::CLIENT) {
            span.status = StatusCode::ERROR;
        }
    }

    /// Returns the end of the visit, and its status if it has failed.
    fn serve(
        &mut self,
        fate: &Fate,
        service: usize,
        call: Option<usize>,
        start: UnixNanos,
    ) -> (UnixNanos, Option<i64>) {
        let own = &fate.services[service];
        let mut now = later(start, own.own_ms);
        if own.is_down {
            return (start, Some(503));
        } else if SERVICES[service] == "bank" {
            let last = if own.status.is_some() {
                ("card was refused", Severity::ERROR)
            } else {
                ("charged", Severity::INFO)
            };
            for (time, (text, severity)) in [(start, ("charging", Severity::INFO)), (now, last)] {
                let (common, body) =
                    (self.common(fate, service, time), Some(Value::String(text.to_owned())));
                self.records.push(Record::Log(Log { common, severity, body, ..Log::default() }));
            }
            return (now, own.status);
        }
        let mut common = self.common(fate, service, start);
        let customer = ("customer".to_owned(), Value::String(format!("c{}", fate.customer)));
        common.attributes.extend(call.is_none().then_some(customer));
        let span = self.open(common, call, (fate.route, SpanKind::SERVER));
        let mut inner = |name, kind, from, to| {
            let at = self.open(self.common(fate, service, from), Some(span), (name, kind));
            self.close(at, to, None);
            to
        };
        own.step.into_iter().for_each(|step| _ = inner(step, SpanKind::INTERNAL, start, now));
        for _ in 0..if SERVICES[service] == "cart" { own.queries } else { 0 } {
            now = inner("SELECT carts", SpanKind::CLIENT, now, later(now, 3.0));
        }
        let mut status = own.status;
        for &callee in [&[1, 2][..], &[], &[3]][service] {
            if status.is_some() {
                break;
            }
            let mut common = self.common(fate, service, now);
            common
                .attributes
                .push(("peer.service".to_owned(), Value::String(SERVICES[callee].to_owned())));
            let call = self.open(common, Some(span), ("POST", SpanKind::CLIENT));
            let half_ms = fate.services[callee].way_ms / 2.0;
            let (end, answer) = self.serve(fate, callee, Some(call), later(now, half_ms));
            (now, status) = (later(end, half_ms), answer);
            self.close(call, now, answer);
        }
        self.close(span, now, status);
        (now, status)
    }
}

fn later(time: UnixNanos, milliseconds: f64) -> UnixNanos {
    time.saturating_add_signed((milliseconds * MILLISECOND) as i64)
}
