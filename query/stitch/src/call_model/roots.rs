//! Adds what is known of the roots of requests to their scores.
//!
//! A request has one root, unless the client has sent it again. The network may rate two roots
//! highly if it has never seen logs like theirs.

use super::trees::{Pairs, call_probabilities};
use super::visits::Visit;

const ROOT_PENALTY: f32 = 5.0;
/// Without other evidence, the service that logs first has got the request.
const LATE_ROOT_PENALTY: f32 = 2.5;
/// A client waits at least so many milliseconds before its next request.
const PAUSE_MS: f64 = 20.0;

/// The probabilities of the calls with these scores. The visits are sorted by their starts.
pub(super) fn probabilities_with_roots(mut scores: Pairs<f32>, visits: &[Visit]) -> Pairs<f32> {
    let first = visits.iter().find(|visit| !visit.is_coarse).map_or(0.0, |visit| visit.start);
    let mut end = f64::NEG_INFINITY;
    for (at, visit) in visits.iter().enumerate() {
        let is_repeat = visit.start > end + PAUSE_MS
            && visits[..at].iter().any(|earlier| earlier.endpoint == visit.endpoint);
        let is_late = visit.request.is_none() && !visit.is_coarse && visit.start > first;
        if visit.request.is_none() || !is_repeat {
            scores[(at, at)] -= ROOT_PENALTY + if is_late { LATE_ROOT_PENALTY } else { 0.0 };
        }
        end = end.max(visit.end + if visit.is_coarse { 1_000.0 } else { 0.0 });
    }
    let calls = call_probabilities(&scores);

    // No service calls the entry of its own request. So all visits to the endpoint of a root are
    // roots.
    let alike =
        |at: usize| (0..visits.len()).filter(move |it| visits[*it].endpoint == visits[at].endpoint);
    let is_resent = |at: &usize| {
        let roots: f32 = alike(*at).map(|it| calls[(it, it)]).sum();
        visits[*at].request.is_some() && alike(*at).count() > 1 && roots > 0.6
    };
    let resent = Vec::from_iter((0..visits.len()).filter(is_resent));
    if resent.is_empty() {
        return calls;
    }
    for at in resent {
        let best = (0..visits.len()).map(|caller| scores[(caller, at)]).fold(f32::MIN, f32::max);
        scores[(at, at)] = best + 2.0 * ROOT_PENALTY;
    }
    call_probabilities(&scores)
}
