//! Searches among the records of a journey that is already stitched.

use needle_storage::Search;
use needle_storage::predicate::{IdTest, Predicate};

use crate::response::JourneySummary;

/// The search for the first `limit` records of a journey that fulfil a condition.
pub(crate) fn first_records(
    journey: &JourneySummary,
    condition: Predicate,
    limit: usize,
) -> Search {
    let ids = journey.ids.iter().map(|id| Predicate::Id(IdTest::of_id(id.clone())));
    Search {
        predicate: Predicate::And(vec![Predicate::Or(ids.collect()), condition]),
        start: Some(journey.start),
        end: Some(journey.start.saturating_add_signed(journey.duration_ns.saturating_add(1))),
        ascending: true,
        after: None,
        limit,
    }
}
