//! Ranks a service by how it has changed against an earlier time.

use std::collections::BTreeMap;

use crate::response::{ServiceSummary, ServicesAnswer};

const POINTS_PER_DOUBLING: f64 = 10.0;
/// A request is slower if it takes this many times as long, and at least so much longer.
const SLOWER_TIMES: f64 = 1.5;
const SLOWER_NS: f64 = 20e6;
/// With fewer requests, the 95th percentile is that of a single one.
const TIMED_REQUESTS_MIN: u64 = 20;
/// The standard deviations by which the share of errors must have grown.
const DEVIATIONS_MIN: f64 = 3.0;

/// Adds to each service how it has changed, and lists those that only the earlier answer has.
pub fn compared_services(mut now: ServicesAnswer, before: ServicesAnswer) -> ServicesAnswer {
    now.completeness.include(before.completeness);
    let earlier = before.services.into_iter().map(|service| (service.name.clone(), service));
    let mut earlier = BTreeMap::from_iter(earlier);
    for service in &mut now.services {
        let before = earlier.remove(&service.name);
        let change = ServiceChange::of(service, before.as_ref());
        service.before = before.map(Box::new);
        service.change = Some(change.score);
        service.has_more_errors = Some(change.has_more_errors);
        service.is_slower = Some(change.is_slower);
    }
    now.silent = Some(earlier.into_values().collect());
    now
}

/// How a service has changed for the worse.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct ServiceChange {
    /// 0 without a change. Ten points of errors weigh as much as a doubled latency.
    pub(super) score: f64,
    pub(super) has_more_errors: bool,
    is_slower: bool,
}

impl ServiceChange {
    /// Without an earlier time, a service is ranked by its share of errors.
    pub(super) fn of(now: &ServiceSummary, before: Option<&ServiceSummary>) -> ServiceChange {
        let (failed, all) = outcomes(now);
        let is_alike = |before: &&ServiceSummary| (before.requests > 0) == (now.requests > 0);
        let Some(before) = before.filter(is_alike) else {
            return ServiceChange { score: 100.0 * failed / all, ..ServiceChange::default() };
        };
        // The z-test of two proportions (NIST/SEMATECH e-Handbook of Statistical Methods, 7.3.3).
        let (failed_before, all_before) = outcomes(before);
        let (growth, pooled) = (
            failed / all - failed_before / all_before,
            (failed + failed_before) / (all + all_before),
        );
        let deviation = (pooled * (1.0 - pooled) * (1.0 / all + 1.0 / all_before)).sqrt();
        let has_more_errors = growth > DEVIATIONS_MIN * deviation;
        let p95 = |service: &ServiceSummary| {
            service
                .request_p95_ns
                .filter(|_| service.requests >= TIMED_REQUESTS_MIN)
                .map(|ns| ns.max(1) as f64)
        };
        let slower = p95(now)
            .zip(p95(before))
            .filter(|(now, before)| *now > (before * SLOWER_TIMES).max(before + SLOWER_NS));
        let by_time =
            slower.map_or(0.0, |(now, before)| POINTS_PER_DOUBLING * (now / before).log2());
        let by_errors = if has_more_errors { 100.0 * growth } else { 0.0 };
        ServiceChange {
            score: by_errors.max(by_time),
            has_more_errors,
            is_slower: slower.is_some(),
        }
    }
}

/// The number of failed requests and of all, or without any requests those of records.
fn outcomes(service: &ServiceSummary) -> (f64, f64) {
    match service.requests {
        0 => (service.errors as f64, (service.spans + service.logs).max(1) as f64),
        all => (service.failed_requests as f64, all as f64),
    }
}
