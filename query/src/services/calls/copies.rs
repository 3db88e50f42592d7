//! Finds the statements that two instrumentations of a service both record.
//!
//! A journey finds [each pair of spans](crate::stitch::duplicate_statements). The list of calls
//! counts spans one by one, without their siblings. So it takes two entries for the same calls if
//! they differ only in their scope, and have about as many calls.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use super::Entries;
use super::counter::CallKey;

/// A copy has at least so many tenths of the calls. The border of a time range may cut a pair.
const CALLS_TENTHS_MIN: u64 = 9;

/// Removes the copies. Of each pair, the entry with more calls or else more time stays. Returns a
/// note for each service that has some.
pub(super) fn remove(entries: &mut Entries) -> Vec<String> {
    entries.all.sort_by_cached_key(|key, (totals, _)| {
        (Reverse((totals.calls, totals.total_ns)), key.clone())
    });
    let mut first_calls = HashMap::new();
    let mut services = BTreeSet::new();
    entries.all.retain(|(service, key), (totals, _)| {
        let statement = (service.clone(), CallKey { scope_name: None, ..key.clone() });
        let Some(calls) = first_calls.get(&statement) else {
            first_calls.insert(statement, totals.calls);
            return true;
        };
        let is_copy = totals.calls * 10 >= calls * CALLS_TENTHS_MIN;
        services.extend(is_copy.then(|| service.clone()));
        !is_copy
    });
    let note =
        |service| format!("two instrumentations record statements of {service}: each counts once");
    services.into_iter().map(note).collect()
}
