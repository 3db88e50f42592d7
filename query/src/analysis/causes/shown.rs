//! Selects the rows that the sentence and the query of a finding are about.

use super::names::Name;
use super::request::Visit;
use super::rise::{Marks, Rise, Share, among};
use super::timeline::{Point, Timeline};

/// One end of a call stands for both if it has this share of their bad rows.
const ONE_END_SHARE: f64 = 0.9;

/// The rows of one series while a finding lasted, within the time range.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShownRows {
    pub(crate) bad: Vec<Point>,
    pub(crate) good: Vec<Point>,
    /// The party that all of them have, and where they have it.
    pub(crate) party: Option<(Party, Ends)>,
}

/// A culprit that has only a part of the rows of a series.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Party {
    Caller(Name),
    Zone(Name),
    Machine(Name),
    Customer(Name),
}

/// The visits of a row that may have a party.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ends {
    Own,
    Caller,
    Either,
}

impl ShownRows {
    pub(super) fn of(marks: &Marks<'_>, rise: &Rise) -> ShownRows {
        let range = marks.timeline.within(&marks.timeline.periods.range);
        let first = rise.hurt.first().map_or(range.start, |first| first.request);
        let last = rise.ended.and(rise.hurt.last());
        let window = first..last.map_or(range.end, |last| last.request + 1);
        // Of series that have risen together, one may have no bad row in their time.
        let window = if among(marks.marks, &window).is_empty() { range } else { window };
        let bad = among(marks.marks, &window).to_vec();
        let is_good = |it: &&Point| among(&bad, &(it.request..it.request + 1)).is_empty();
        let good = among(marks.trial_points(), &window).iter().filter(is_good).copied().collect();
        ShownRows { bad, good, party: None }
    }

    pub(crate) fn share(&self, timeline: &Timeline) -> Share {
        let weight = |points: &[Point]| points.iter().map(|it| timeline.weight(it)).sum::<f64>();
        Share { marks: weight(&self.bad), trials: weight(&self.bad) + weight(&self.good) }
    }

    /// Keeps the rows of a party. The way of a call may have it at either end.
    pub(super) fn narrow(&mut self, timeline: &Timeline, party: Party, is_on_the_way: bool) {
        let has = |point: &Point, ends: Ends| {
            let is_its = |visit: &Visit| match party {
                Party::Caller(name) => timeline.caller(point).is_some_and(|it| it.service == name),
                Party::Zone(name) => visit.process.zone == name,
                Party::Machine(name) => visit.process.machine == name,
                Party::Customer(name) => timeline.request(point).customer == name,
            };
            ends != Ends::Caller && is_its(timeline.visit(point))
                || ends != Ends::Own && is_on_the_way && timeline.caller(point).is_some_and(is_its)
        };
        let count = |ends| self.bad.iter().filter(|point| has(point, ends)).count() as f64;
        let least = (ONE_END_SHARE * count(Ends::Either)).max(1.0);
        let mut all = [Ends::Own, Ends::Caller, Ends::Either].into_iter();
        let Some(ends) = all.find(|ends| count(*ends) >= least) else { return };
        self.bad.retain(|point| has(point, ends));
        self.good.retain(|point| has(point, ends));
        self.party = Some((party, ends));
    }
}
