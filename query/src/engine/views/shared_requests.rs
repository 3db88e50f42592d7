//! Finds the groups of errors that one failure causes.
//!
//! Groups with the same requests are one failure. So is a group whose requests have nearly all
//! failed earlier in other groups: each route of a caller has only a part of the callee's requests.

use std::collections::{BTreeMap, HashMap};

use needle_storage::model::{Record, UnixNanos};

use super::affected_requests::JourneyFailure;
use crate::journey::first_error::ended;
use crate::response::ErrorGroup;

/// "The same" and "nearly all" requests are at least nine in ten.
const SHARED_TENTHS_MIN: usize = 9;
/// A request with errors of more groups says nothing about two of them.
const GROUPS_OF_REQUEST_MAX: usize = 32;

/// Folds groups into their origin: the exception that came first, or else the error that did.
/// `failures` has those of each group.
pub(super) fn fold_by_requests(groups: &mut [ErrorGroup], failures: &[Vec<JourneyFailure>]) {
    let mut order = Vec::from_iter(0..groups.len());
    order.sort_by_cached_key(|at| {
        let group = &groups[*at];
        (is_plain(group), reported(group, groups), matches!(group.example, Record::Span(_)))
    });
    let journeys = |at: &usize| Vec::from_iter(failures[*at].iter().map(|it| it.journey));
    let journeys = Vec::from_iter(order.iter().map(journeys));
    let same = folded_into(&Vec::from_iter(journeys.iter().map(Vec::as_slice)));
    let mut leads = vec![None; groups.len()];
    for (at, lead) in order.iter().zip(same) {
        leads[*at] = lead.map(|lead| order[lead]);
    }

    // A group stands for those that are folded into it, and takes them along.
    let unfolded = (0..groups.len()).filter(|at| leads[*at].is_none());
    let origins = earlier_origins(unfolded.map(|at| (at, &groups[at], &failures[at][..])));
    for (at, lead) in leads.into_iter().enumerate() {
        let lead = origins.get(&lead.unwrap_or(at)).copied().or(lead);
        groups[at].folded_into = lead.map(|lead| groups[lead].id.clone());
        let shared = lead.map(|lead| shared_journeys(&failures[at], &failures[lead]));
        groups[at].shared_requests = shared.map(|shared| shared.min(groups[at].requests));
    }
}

/// The number of journeys that are in both lists, which are sorted by journey.
fn shared_journeys(own: &[JourneyFailure], other: &[JourneyFailure]) -> u64 {
    let is_shared =
        |it: &&JourneyFailure| other.binary_search_by_key(&it.journey, |it| it.journey).is_ok();
    own.iter().filter(is_shared).count() as u64
}

/// When the newest error of a group was reported. An exception in a log counts like an event of its
/// span, so it is not later than the end of that.
fn reported(group: &ErrorGroup, all: &[ErrorGroup]) -> UnixNanos {
    let own = group.example.common();
    let is_its_span = |other: &&Record| {
        let ids = (other.common().trace_id, other.common().span_id);
        matches!(other, Record::Span(_)) && ids.1.is_some() && ids == (own.trace_id, own.span_id)
    };
    let spans = all.iter().map(|other| &other.example).filter(is_its_span);
    spans.filter(|_| !is_plain(group)).map(ended).fold(ended(&group.example), UnixNanos::min)
}

fn is_plain(group: &ErrorGroup) -> bool {
    group.kind.is_none() && group.location.is_none()
}

/// For each group whose requests have nearly all failed earlier elsewhere, the group in which the
/// most did. That group has requests that failed first in it.
fn earlier_origins<'g>(
    groups: impl Iterator<Item = (usize, &'g ErrorGroup, &'g [JourneyFailure])>,
) -> BTreeMap<usize, usize> {
    // Of the failed spans of a request, the innermost starts last and fails first. Of two logs in
    // the same millisecond, that of the smaller group says more.
    let mut members = Vec::new();
    let mut sizes = BTreeMap::new();
    for (at, group, failures) in groups {
        let is_span = matches!(group.example, Record::Span(_));
        sizes.insert(at, failures.len());
        for JourneyFailure { journey, time } in failures {
            let place = if is_span { u64::MAX - time.0 } else { time.0 };
            members.push((*journey, (is_plain(group), is_span, place, failures.len()), at));
        }
    }
    members.sort_unstable();

    // For each group, the number of its requests that failed first in each other group.
    let mut earlier: BTreeMap<usize, BTreeMap<usize, usize>> = BTreeMap::new();
    let requests = members.chunk_by(|one, other| one.0 == other.0);
    for request in requests.filter(|members| members.len() <= GROUPS_OF_REQUEST_MAX) {
        let (_, _, origin) = request[0];
        for (_, _, later) in &request[1..] {
            *earlier.entry(*later).or_default().entry(origin).or_default() += 1;
        }
    }
    earlier.retain(|at, origins| {
        origins.values().sum::<usize>() * 10 >= sizes[at] * SHARED_TENTHS_MIN
    });

    let origin_of = |(at, origins): (&usize, &BTreeMap<usize, usize>)| {
        let unfolded = origins.iter().filter(|(origin, _)| !earlier.contains_key(origin));
        Some((*at, *unfolded.max_by_key(|(_, requests)| **requests)?.0))
    };
    earlier.iter().filter_map(origin_of).collect()
}

/// For each group, the first earlier one with the same requests that is not folded itself. A group
/// is the hashes of its different requests.
fn folded_into(groups: &[&[u64]]) -> Vec<Option<usize>> {
    let mut members: Vec<(u64, usize)> = Vec::new();
    for (group, requests) in groups.iter().enumerate() {
        members.extend(requests.iter().map(|request| (*request, group)));
    }
    // Each list is sorted, which this sort uses.
    members.sort();
    let mut shared: HashMap<(usize, usize), usize, ahash::RandomState> = HashMap::default();
    let requests = members.chunk_by(|one, other| one.0 == other.0);
    for request in requests.filter(|members| members.len() <= GROUPS_OF_REQUEST_MAX) {
        for (at, (_, later)) in request.iter().enumerate() {
            for (_, earlier) in &request[..at] {
                *shared.entry((*earlier, *later)).or_default() += 1;
            }
        }
    }
    let mut folded: Vec<Option<usize>> = Vec::new();
    for later in 0..groups.len() {
        let is_lead = |earlier: &usize| {
            let larger = groups[*earlier].len().max(groups[later].len());
            let shared = shared.get(&(*earlier, later));
            folded[*earlier].is_none()
                && shared.is_some_and(|shared| shared * 10 >= larger * SHARED_TENTHS_MIN)
        };
        folded.push((0..later).find(is_lead));
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_folded_only_into_one_with_nearly_the_same_requests() {
        let groups = [0..20, 1..20, 0..40, 20..40, 0..0, 0..0, 0..21].map(Vec::from_iter);
        let folded = folded_into(&groups.each_ref().map(Vec::as_slice));
        assert_eq!(folded, [None, Some(0), None, None, None, None, Some(0)]);
    }
}
