//! Chooses the requests that are read for the records that have risen.
//!
//! A *stratum* is the requests of one list in one stretch of time. Each request is in at most one.
//! A few of them are read, and each of these stands for its neighbors. So the weights of a stratum
//! add up to its exact size.

use std::collections::HashMap;
use std::ops::Range;

use needle_storage::model::{RecordId, UnixNanos};

use super::{Counts, Risen, within};
use crate::analysis::causes::Periods;
use crate::search::error_records::Occurrence;

/// The requests that are read of the busiest times of all lists, and the bounds for one list.
const PICKS: usize = 96;
const PICKS_OF_LIST: Range<usize> = 12..36;
/// Failures that have grown by less than this factor need more picks to show it. So many lists get
/// them.
const SLIGHT_FACTOR: f64 = 4.0;
const SLIGHT_PICKS: usize = 360;
const SLIGHT_LISTS_MAX: usize = 3;
/// The rest of the range gets this part of that. An earlier period gets as many as give it the same
/// weights, and at least this part.
const NEAR_PART: usize = 4;
const EARLIER_PART: usize = 12;
/// So many requests are read that follow each other, because they share pages.
const RUN: usize = 3;
/// A stretch has at most so many strata. A new one begins where the rate changes by this factor.
const PARTS_MAX: i64 = 8;
const STEADY_FACTOR: usize = 5;
/// Counts may differ by so many records by chance.
const FEW_RECORDS: usize = 10;

/// A request of a stratum.
pub(in crate::analysis) struct Member {
    /// The number of its list. Of several that a journey is in, the first counts.
    pub(in crate::analysis) list: usize,
    /// The requests that it stands for if it is read, with the hashes of their ids.
    pub(in crate::analysis) stands_for: Vec<(UnixNanos, Option<u64>)>,
    pub(in crate::analysis) time: UnixNanos,
}

/// The requests of all strata, each by one of its records.
#[derive(Default)]
pub(in crate::analysis) struct Strata {
    pub(in crate::analysis) members: HashMap<RecordId, Member, ahash::RandomState>,
    /// The members that are read.
    pub(in crate::analysis) picks: Vec<(RecordId, UnixNanos)>,
}

impl Strata {
    /// `is_whole` tells the periods of which all requests are read. They get no picks.
    pub(in crate::analysis) fn of(
        counts: &Counts,
        periods: &Periods,
        is_whole: impl Fn(&Range<UnixNanos>) -> bool,
    ) -> Strata {
        let size = |list: &Risen| within(&list.records, &list.window).len();
        let large = counts.risen.iter().filter(|list| size(list) > PICKS_OF_LIST.start).count();
        let most = (PICKS / large.max(1)).clamp(PICKS_OF_LIST.start, PICKS_OF_LIST.end);
        let is_slight = |list: &&Risen| {
            list.is_of_failures && (size(list) as f64) < SLIGHT_FACTOR * list.usual_in(&list.window)
        };
        let mut slight = Vec::from_iter(counts.risen.iter().filter(is_slight));
        slight.sort_by(|one, other| other.evidence.total_cmp(&one.evidence));
        slight.truncate(SLIGHT_LISTS_MAX);

        let mut strata = Strata::default();
        for (number, list) in counts.risen.iter().enumerate() {
            let most =
                if slight.iter().any(|it| std::ptr::eq(*it, list)) { SLIGHT_PICKS } else { most };
            let Risen { window, records, baseline_start, .. } = list;
            let range = &periods.range;
            let near = most / NEAR_PART;
            for (stretch, picks) in [
                (range.start..window.start, near),
                (window.clone(), most),
                (window.end..range.end, near),
            ] {
                let all = within(records, &stretch).len().max(1);
                for part in steady_parts(records, &stretch) {
                    let own = within(records, &part);
                    // A part with few of the records may have a fault of its own.
                    let has_risen = own.len() > 2 * list.usual_in(&part) as usize + FEW_RECORDS;
                    let least = if has_risen { PICKS_OF_LIST.start } else { 1 };
                    let picks = (picks * own.len() / all).max(least);
                    strata.add(number, own, if is_whole(range) { 0 } else { picks });
                }
            }
            for (at, period) in periods.others.iter().enumerate() {
                let records = within(records, period);
                let is_compared = at == 0 || period.start == *baseline_start;
                let alike = if is_compared {
                    (records.len() * most).div_ceil(size(list).max(1))
                } else {
                    0
                };
                let picks = alike.clamp(most / EARLIER_PART, most / 2);
                strata.add(number, records, if is_whole(period) { 0 } else { picks });
            }
        }
        strata
    }

    fn add(&mut self, list: usize, records: &[Occurrence], picks: usize) {
        for record in records {
            let stands_for = Vec::new();
            self.members.insert(record.id, Member { list, stands_for, time: record.time });
        }
        let picks = picks.min(records.len());
        let border = |pick: usize| pick.min(picks) * records.len() / picks;
        for pick in 0..picks {
            let first = pick / RUN * RUN;
            let length = RUN.min(picks - first);
            let run_start = (border(first) + border(first + RUN) - length) / 2;
            let record = records[run_start + pick - first];
            let others = records[border(pick)..border(pick + 1)].iter();
            let stands_for = others.map(|other| (other.time, other.request)).collect();
            self.members.insert(record.id, Member { list, stands_for, time: record.time });
            self.picks.push((record.id, record.time));
        }
    }
}

/// Divides a stretch where the rate of some records changes.
fn steady_parts(records: &[Occurrence], stretch: &Range<UnixNanos>) -> Vec<Range<UnixNanos>> {
    let step_ns = stretch.end.since(stretch.start) / PARTS_MAX + 1;
    let border = |at: i64| stretch.start.saturating_add_signed(at * step_ns).min(stretch.end);
    let steps = Vec::from_iter((0..PARTS_MAX).map(|at| border(at)..border(at + 1)));
    let is_steady = |one: &Range<UnixNanos>, next: &Range<UnixNanos>| {
        let [one, next] = [one, next].map(|time| within(records, time).len() + FEW_RECORDS);
        one.max(next) < STEADY_FACTOR * one.min(next)
    };
    steps.chunk_by(is_steady).map(|run| run[0].start..run[run.len() - 1].end).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_picks_of_a_stratum_stand_for_each_of_its_requests_once() {
        for (size, picks) in [(0, 4), (1, 4), (5, 5), (6, 5), (7, 4), (1_000, 47)] {
            let record = |at| Occurrence {
                time: UnixNanos(at),
                id: RecordId(at),
                request: Some(at),
                span: None,
            };
            let mut strata = Strata::default();
            strata.add(0, &Vec::from_iter((0..size).map(record)), picks);
            let all = strata.picks.iter().flat_map(|(id, _)| &strata.members[id].stands_for);
            assert_eq!(Vec::from_iter(all.map(|(time, _)| time.0)), Vec::from_iter(0..size));
            assert_eq!(strata.picks.len(), picks.min(size as usize));
        }
    }
}
