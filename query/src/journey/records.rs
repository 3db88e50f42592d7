//! Searches among the records of a journey that is already stitched.

use needle_storage::Search;
use needle_storage::predicate::{IdTest, Predicate};

use crate::response::JourneySummary;

impl JourneySummary {
    /// The search for its first `limit` records that fulfil a condition, the oldest first.
    pub(crate) fn search(&self, condition: Predicate, limit: usize) -> Search {
        let ids = self.ids.iter().map(|id| Predicate::Id(IdTest::of_id(id.clone())));
        Search {
            predicate: Predicate::And(vec![Predicate::Or(ids.collect()), condition]),
            start: Some(self.start),
            end: Some(self.start.saturating_add_signed(self.duration_ns.saturating_add(1))),
            ascending: true,
            after: None,
            limit,
        }
    }
}
