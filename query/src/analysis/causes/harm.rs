//! Measures what findings cost the users: failed requests and lost time.

use std::collections::BTreeMap;

use super::finding::{Finding, Symptom};
use super::rows::Measure;
use super::timeline::{Point, Timeline};

/// A delay of this length is half as bad as a failure.
const HALF_FAILURE_NS: f64 = 3e9;
/// The harm of a request with a symptom that its user may not notice: an error that no status
/// passes on, a missing step, or a record that is missing. A failure has 1.
const UNNOTICED: f64 = 0.3;
/// Of one more request than usual.
const ADDED: f64 = 0.01;

/// What an incident has done to one request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hurt {
    /// A visit with a symptom.
    pub(crate) point: Point,
    /// The probability that it would usually have none.
    pub(crate) added_share: f64,
    /// Whether it is a failed request of the service with the symptom, or of a caller.
    pub(crate) has_failed: bool,
    /// Whether its user has got a failed response or a rejection.
    pub(crate) is_denied: bool,
    pub(crate) lost_ns: i64,
    /// From 0 to 1.
    harm: f64,
}

/// The hurt requests of some findings by their numbers, and the sum of their harm.
pub(super) fn of(timeline: &Timeline, findings: &[Finding]) -> (BTreeMap<u32, Hurt>, f64) {
    let mut all: BTreeMap<u32, Hurt> = BTreeMap::new();
    for finding in findings {
        for point in &finding.rise.hurt {
            let new = hurt(timeline, finding, point);
            let known = all.entry(point.request).or_insert(new);
            known.added_share = known.added_share.max(new.added_share);
            known.has_failed |= new.has_failed;
            known.is_denied |= new.is_denied;
            known.lost_ns = known.lost_ns.max(new.lost_ns);
            known.harm = known.harm.max(new.harm);
        }
    }

    // A line without an id may be of a request that is counted by its id, so only one kind counts.
    let has_id = |hurt: &Hurt| timeline.request(&hurt.point).has_id();
    let weight = |with_id: bool| -> f64 {
        all.values().filter(|it| has_id(it) == with_id).map(|it| timeline.weight(&it.point)).sum()
    };
    let keeps_ids = 2.0 * weight(true) >= weight(false);
    all.retain(|_, hurt| has_id(hurt) == keeps_ids);

    let of_requests = all.values().map(|it| it.harm * timeline.weight(&it.point)).sum::<f64>();
    let silences = findings.iter().filter(|it| it.is_silence());
    let missing = silences.map(|silence| silence.rise.during.marks).fold(0.0, f64::max);
    (all, of_requests.max(UNNOTICED * missing))
}

fn hurt(timeline: &Timeline, finding: &Finding, point: &Point) -> Hurt {
    let request = timeline.request(point);
    let is_error = matches!(finding.symptom, Symptom::Errors { .. });
    let above = || request.above(point.visit).map(|at| &request.visits[at as usize]);
    // The user of a message is its consumer.
    let top = above().find(|visit| visit.call.is_some_and(|call| call.is_message));
    let top = top.unwrap_or(&request.visits[0]);
    let is_rejected =
        || timeline.failures(point).iter().any(|it| it.is_rejection()) && top.has_failed;
    let is_denied = is_error && (top.has_broken || is_rejected());
    let has_failed = is_error && above().any(|visit| visit.is_failed_request);
    let lost_ns = if matches!(finding.symptom, Symptom::Slow { .. }) { point.value } else { 0 };
    let of_delay = lost_ns as f64 / (lost_ns as f64 + HALF_FAILURE_NS);
    let harm = match finding.symptom {
        _ if is_denied => 1.0,
        Symptom::Slow { measure: Measure::Queue(_), .. } => UNNOTICED * of_delay,
        Symptom::Slow { .. } => of_delay,
        Symptom::Surge { .. } => ADDED,
        _ => UNNOTICED,
    };
    let added_share = finding.rise.added_share();
    Hurt { point: *point, added_share, has_failed, is_denied, lost_ns, harm: harm * added_share }
}
