//! Adds what is known about calls to their scores: what users state, and what proxies log.

use needle_api::StatedCall;

use super::likely_calls::LikelyCalls;
use super::trees::Pairs;
use super::visits::Visit;

/// This score outweighs all signals.
const CERTAIN: f32 = 40.0;
/// This score decides what is in doubt. A service with a stated caller may have others too.
const PREFERRED: f32 = 5.0;
/// A caller is in doubt if another one is at most so much less likely, as a logarithm.
const DOUBT: f32 = 4.0;

/// A request that begins so long after a response was hardly sent for it.
const LATE_MS: f64 = 25.0;

/// The calls of a request that need no inference.
#[derive(Default)]
pub(crate) struct KnownCalls<'a> {
    pub(crate) stated: &'a [StatedCall],
    /// The position of the line of a proxy, with the service that it names as its upstream.
    pub(crate) upstreams: Vec<(usize, String)>,
}

impl KnownCalls<'_> {
    /// Whether a user has stated that one visit's service calls the other's, or never does.
    pub(super) fn statement(&self, caller: &Visit, callee: &Visit) -> Option<&StatedCall> {
        StatedCall::find(self.stated, &caller.service_name, &callee.service_name)
    }

    pub(super) fn is_upstream(&self, caller: &Visit, callee: &Visit) -> bool {
        let names = |(line, service): &(usize, String)| {
            caller.response == Some(*line) && **service == *callee.service_name
        };
        self.upstreams.iter().any(names)
    }

    pub(super) fn add_to(
        &self,
        scores: &mut Pairs<f32>,
        visits: &[Visit],
        sample: Option<&LikelyCalls>,
    ) {
        if self.stated.is_empty() && self.upstreams.is_empty() {
            return;
        }
        let is_stated = |caller, callee| self.statement(caller, callee).is_some_and(|it| !it.never);
        let is_seen = |caller, callee| sample.is_some_and(|calls| calls.has_call(caller, callee));
        let plain = scores.clone();
        let regret = |caller, callee| {
            let best =
                (0..visits.len()).map(|other| plain[(other, callee)]).fold(f32::MIN, f32::max);
            best - plain[(caller, callee)]
        };

        for (from, to) in scores.positions().filter(|(from, to)| from != to) {
            let (caller, callee) = (&visits[from], &visits[to]);
            let is_upstream = self.is_upstream(caller, callee);
            if !is_upstream && !is_stated(caller, callee) {
                let is_denied = self.statement(caller, callee).is_some();
                scores[(from, to)] -= if is_denied { 2.0 * CERTAIN } else { 0.0 };
                continue;
            }

            // If no request shows a stated call, the signals are wrong about it. It then goes to
            // the visit of the callee that fits it best, and to the others of that endpoint.
            let of_service =
                (0..visits.len()).filter(|it| *it != from && visits[*it].service == callee.service);
            let best = of_service.min_by(|a, b| regret(from, *a).total_cmp(&regret(from, *b)));
            let is_best = best.is_some_and(|best| visits[best].endpoint == callee.endpoint);
            let has_seen_rival = visits.iter().enumerate().any(|(at, other)| {
                at != to
                    && is_stated(other, callee)
                    && is_seen(other, callee)
                    && regret(at, to) < PREFERRED
            });
            let is_forced = is_best && (is_upstream || !is_seen(caller, callee) && !has_seen_rival);
            let has_left =
                !caller.is_coarse && !caller.is_end_open && callee.start > caller.end + LATE_MS;
            if is_forced {
                scores[(from, to)] += CERTAIN;
            } else if regret(from, to) < DOUBT && (!has_left || callee.request.is_none()) {
                scores[(from, to)] += PREFERRED;
            }
        }
    }
}
