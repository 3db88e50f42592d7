//! Finds the rows that negated searches such as `-word` exclude, and puts few lines together.

use super::bodies::{BodyMatches, BodyTest};
use crate::predicate::Predicate;
use crate::shard::{ReadRows, RowRanges, ShardError, ShardReader};

/// Each search may read the bodies once. Further ones are evaluated together, on the lines.
const BODY_TESTS_MAX: usize = 4;

/// The searches that no result may match, in one shard.
pub(super) struct UnwantedTexts {
    /// It holds for a row that matches one of them.
    pub(super) asked: Predicate,
    /// The same without what is known of this shard.
    pub(super) any: Predicate,
    /// For each search, the rows that the index leaves, and what their bodies can tell.
    searches: Vec<(RowRanges, Option<BodyTest>)>,
}

/// Whether a filter is the negation of a search in whole lines.
pub(super) fn is_unwanted_text(filter: &Predicate) -> bool {
    searches_of(filter).iter().any(|search| matches!(search, Predicate::Text(_)))
}

/// The conditions that a filter negates. A word with a digit is also searched as an id.
fn searches_of(filter: &Predicate) -> &[Predicate] {
    let Predicate::Not(inner) = filter else { return &[] };
    match &**inner {
        Predicate::Or(any) => any,
        one => std::slice::from_ref(one),
    }
}

impl UnwantedTexts {
    pub(super) fn of(reader: &ShardReader, filters: &[&Predicate]) -> UnwantedTexts {
        let all = Vec::from_iter(filters.iter().flat_map(|it| searches_of(it)).cloned());
        let mut searches = Vec::new();
        let mut body_tests = 0;
        for search in &all {
            let candidates = reader.among_all(reader.narrow(search));
            let is_tested = body_tests < BODY_TESTS_MAX && !candidates.is_empty();
            let test = is_tested.then(|| BodyTest::of(reader, search)).flatten();
            body_tests += usize::from(test.is_some());

            // All lines are needed, so nothing else saves work.
            if test.is_none() && candidates.len() == reader.meta.rows {
                searches = vec![(candidates, None)];
                break;
            }
            searches.push((candidates, test));
        }
        let asked = Predicate::Or(all);
        UnwantedTexts { any: reader.known(&asked), asked, searches }
    }

    /// Which of some rows match a search, and which may; none if the query was cancelled.
    pub(super) fn run(
        &self,
        read: (&ShardReader, ReadRows),
        rows: &RowRanges,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<BodyMatches>, ShardError> {
        let mut matching = RowRanges::default();
        let mut undecided = RowRanges::default();
        for (candidates, test) in &self.searches {
            let candidates = rows.and(candidates);
            let Some(test) = test else {
                undecided = undecided.or(&candidates);
                continue;
            };
            let Some(found) = test.run(read, &candidates, cancelled)? else { return Ok(None) };
            matching = matching.or(&found.matching);
            undecided = undecided.or(&found.undecided);
        }
        Ok(Some(BodyMatches { undecided: undecided.without(&matching), matching }))
    }
}
