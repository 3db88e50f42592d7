//! Asks whether a culprit is only overloaded, and who has sent the added rows.

use std::collections::HashSet;
use std::ops::Range;

use indexmap::IndexMap;

use super::finding::{Blame, Culprit, Finding, Symptom};
use super::rise::among;
use super::rows::{Measure, Series, Table};
use super::timeline::{Point, Timeline};

/// An overloaded culprit has so many times its usual rows per second.
const RISE_MIN: f64 = 1.5;
/// The source sends so many times its usual ones. Retries within a request add no rows.
const SOURCE_RISE_MIN: f64 = 4.0;
/// It sends this share of the added rows, and at least so many of those that were read.
const ADDED_SHARE_MIN: f64 = 0.7;
const ROWS_MIN: u32 = 30;

/// The rows of one source.
#[derive(Clone, Copy, Default)]
struct Rates {
    /// Per second, in the baseline and while the finding lasted.
    usual: f64,
    now: f64,
    read: u32,
}

/// Blames the findings of an overload on its source.
pub(super) fn assign(timeline: &Timeline, table: &Table, findings: &mut [Finding]) {
    for finding in findings {
        let measure = match finding.symptom {
            Symptom::Slow { measure: Measure::Calls | Measure::Waits, .. } => continue,
            Symptom::Slow { measure, .. } => Some(measure),
            Symptom::Surge { .. } => None,
            _ if finding.failure(timeline).is_some_and(|it| it.is_overload) => None,
            _ => continue,
        };
        let is_of_culprit = |series: &Series| match (finding.blame.culprit, series.measure) {
            (Culprit::Target(target), Measure::OutsideCall(call)) => call.target == target,
            (Culprit::Service(service), Measure::Outcome) => series.service == service,
            _ => false,
        };
        let is_own = |series: &Series| {
            matches!(series.measure, Measure::OutsideCall(_))
                && (series.service, Some(series.measure)) == (finding.service, measure)
        };
        let of = |is_wanted: &dyn Fn(&Series) -> bool| source(timeline, table, finding, is_wanted);
        if let Some((culprit, factor)) = of(&is_of_culprit).or_else(|| of(&is_own)) {
            let rival = Some(finding.blame.culprit).filter(|own| *own != culprit);
            let rival = rival.filter(|_| !matches!(finding.symptom, Symptom::Surge { .. }));
            finding.blame = Blame { load: Some(factor), rival, ..Blame::inferred(culprit) };
        }
    }
}

/// The source of the added rows of some series, and how many times its usual ones it sends.
fn source(
    timeline: &Timeline,
    table: &Table,
    finding: &Finding,
    is_wanted: &dyn Fn(&Series) -> bool,
) -> Option<(Culprit, f64)> {
    let mut total = Rates::default();
    // The customer, the service that the request began in, and the caller.
    let mut sources: [IndexMap<Culprit, Rates, ahash::RandomState>; 3] = Default::default();
    let mut counted: HashSet<_, ahash::RandomState> = HashSet::default();
    for (series, points) in table.series.iter().filter(|(series, _)| is_wanted(series)) {
        for_each_rate(timeline, finding, points, |point, rates| {
            // A retry may be in another series, if its caller is only inferred.
            let is_of_baseline = rates.read == 0;
            if !counted.insert((series.service, series.measure, point.request, is_of_baseline)) {
                return;
            }
            let request = timeline.request(point);
            let visit = timeline.visit(point);
            let caller = if point.call.is_some() { Some(visit) } else { timeline.caller(point) };
            let own = [
                request.customer.is_some().then_some(Culprit::Customer(request.customer)),
                Some(Culprit::Service(request.visits[0].service)),
                caller.map(|caller| Culprit::Service(caller.service)),
            ];
            total.add(rates);
            for (all, source) in sources.iter_mut().zip(own) {
                source.into_iter().for_each(|source| all.entry(source).or_default().add(rates));
            }
        });
    }
    let has_added = |(_, rates): &(&Culprit, &Rates)| {
        total.now >= RISE_MIN * total.usual
            && rates.read >= ROWS_MIN
            && rates.now >= SOURCE_RISE_MIN * rates.usual
            && rates.now - rates.usual >= ADDED_SHARE_MIN * (total.now - total.usual)
    };
    let [customer, entry, caller] = sources.each_ref().map(|all| all.iter().find(has_added));
    // A service that passes more requests on is not their source.
    let has_more = |service: &Culprit| {
        let mut visits = Rates::default();
        for (series, points) in &table.series {
            if series.measure == Measure::Outcome && Culprit::Service(series.service) == *service {
                for_each_rate(timeline, finding, points, |_, rates| visits.add(rates));
            }
        }
        visits.now >= 2.0 * visits.usual
    };
    let entry = entry.filter(|(service, _)| has_more(service));
    let caller = caller.filter(|(service, _)| !has_more(service));
    let (culprit, rates) = customer.or(caller).or(entry)?;
    Some((*culprit, rates.now / rates.usual))
}

/// Visits the points of the baseline and of the time of a finding, each with its share of a rate.
fn for_each_rate(
    timeline: &Timeline,
    finding: &Finding,
    points: &[Point],
    mut visit: impl FnMut(&Point, Rates),
) {
    let mut of = |requests: &Range<u32>, rates: fn(f64) -> Rates| {
        let seconds = timeline.seconds(requests);
        among(points, requests)
            .iter()
            .for_each(|it| visit(it, rates(timeline.weight(it) / seconds)));
    };
    of(&finding.rise.baseline, |usual| Rates { usual, ..Rates::default() });
    of(&finding.window(), |now| Rates { now, read: 1, ..Rates::default() });
}

impl Rates {
    fn add(&mut self, other: Rates) {
        self.usual += other.usual;
        self.now += other.now;
        self.read += other.read;
    }
}
