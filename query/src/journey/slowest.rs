//! Lists the journeys that contain a match, the slowest first.
//!
//! All these journeys are ranked by the extent of their records. Only those of one page are
//! stitched.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use needle_sql::steps::Seeds;
use needle_storage::model::{CanonicalId, UnixNanos};
use needle_storage::{ReadError, Search};

use super::background::KindFilter;
use super::bulk::{self, BulkJourney, BulkReader, Detail, spelling_of};
use super::list;
use crate::error::QueryError;
use crate::journey::SearchReader;
use crate::limits::JOURNEYS_LIMIT_MAX;
use crate::response::JourneysAnswer;

/// The place of a journey in the list: by duration, then id.
type Rank = (Reverse<i64>, CanonicalId);

/// At most `wanted.limit` journeys of the records that `wanted` matches, from `after` on.
pub(crate) fn find(
    read: &(impl SearchReader + BulkReader),
    wanted: &Search,
    mut kinds: KindFilter<'_>,
    after: Option<&str>,
    now: UnixNanos,
) -> Result<JourneysAnswer, QueryError> {
    let after = after.map(rank_of_cursor).transpose()?;
    let limit = wanted.limit.min(JOURNEYS_LIMIT_MAX);
    let seeds = Seeds { predicate: wanted.predicate.clone(), start: wanted.start, end: wanted.end };
    let (mut page, mut has_more) = (BTreeMap::<Rank, String>::new(), false);
    let coverage = bulk::journeys::<ReadError>(read, &seeds, Detail::Extent, &mut |journeys| {
        for BulkJourney { id, extent: (start, end), .. } in kinds.keep(journeys)? {
            let rank = CanonicalId::of(&id).map(|id| (Reverse(end.since(start)), id));
            let is_later = |rank: &Rank| after.as_ref().is_none_or(|after| rank > after);
            page.extend(rank.filter(is_later).map(|rank| (rank, id)));
            if page.len() > limit {
                page.pop_last();
                has_more = true;
            }
        }
        Ok(())
    })?;
    let next_cursor = page.keys().next_back().filter(|_| has_more).map(cursor_of_rank);
    let ids = page.values().map(String::as_str);
    let mut answer = list::page_of(read, ids, now, kinds, coverage)?;
    answer.journeys.sort_by_key(|journey| Reverse(journey.duration_ns));
    Ok(JourneysAnswer { next_cursor, ..answer })
}

fn cursor_of_rank((Reverse(duration_ns), id): &Rank) -> String {
    format!("s{duration_ns}.{}", spelling_of(id))
}

fn rank_of_cursor(cursor: &str) -> Result<Rank, QueryError> {
    let parts = cursor.strip_prefix('s').and_then(|rank| rank.split_once('.'));
    let rank = parts.and_then(|(duration_ns, id)| {
        Some((Reverse(duration_ns.parse().ok()?), CanonicalId::of(id)?))
    });
    rank.ok_or_else(|| {
        QueryError::Parameter(
            "the cursor does not belong to this order: keep `sort` while paging".to_owned(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_leads_behind_the_last_journey() {
        for id in ["4bf92f3577b34da6a3ce929d0e0e4736", "a3ce929d0e0e4736", "order.4711"] {
            let rank = (Reverse(1_500), CanonicalId::of(id).expect("an id"));
            assert_eq!(rank_of_cursor(&cursor_of_rank(&rank)).expect("our own"), rank);
        }
        for cursor in ["", "s", "d00", "s5", "s5.", "sx.a1"] {
            assert!(rank_of_cursor(cursor).is_err(), "{cursor}");
        }
    }
}
