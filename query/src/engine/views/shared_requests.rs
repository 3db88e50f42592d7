//! Finds the groups of errors that one failure causes: those that have the same requests.

use std::collections::HashMap;

use crate::journey::first_error::ended;
use crate::response::ErrorGroup;

/// Two groups have the same requests if each shares at least nine in ten with the other.
const SHARED_TENTHS_MIN: usize = 9;
/// A request with errors of more groups says nothing about two of them.
const GROUPS_OF_REQUEST_MAX: usize = 32;

/// Folds groups with the same `requests` into their origin: the exception that ended first, or else
/// the error that did.
pub(super) fn fold_by_requests(groups: &mut [ErrorGroup], requests: &[Vec<u64>]) {
    let mut order = Vec::from_iter(0..groups.len());
    let is_plain = |group: &ErrorGroup| group.kind.is_none() && group.location.is_none();
    order.sort_by_key(|at| (is_plain(&groups[*at]), ended(&groups[*at].example)));
    let leads = folded_into(&Vec::from_iter(order.iter().map(|at| requests[*at].as_slice())));
    for (at, lead) in order.iter().zip(leads) {
        groups[*at].folded_into = lead.map(|lead| groups[order[lead]].id.clone());
    }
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
