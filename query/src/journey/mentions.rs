//! Finds the logs that mention a long id of a journey without carrying it.
//!
//! Ingest knows ids by their keys, so it misses `"rid":"7f3a…"`. The index of words has them all.
//! Such a log may also be about another request, so it is not stitched and leads to no more ids.

use needle_api::Mentions;
use needle_storage::model::{CanonicalId, Signal};
use needle_storage::predicate::{IdTest, Predicate};
use needle_storage::{ReadError, Search};

use super::{SearchReader, ids_of};
use crate::language::{Query, condition_text, quoted_text};
use crate::response::Journey;
use crate::stitch::is_weak;

/// The search covers so long before and after the journey. A job may wait in a queue.
const MARGIN_NS: i64 = 600_000_000_000;
/// So many of its ids are searched for. A request has one or two.
const IDS_MAX: usize = 16;
/// An answer has so many records. Its query finds all.
const RECORDS_MAX: usize = 20;

/// Returns none if no other log mentions the journey.
pub(crate) fn of(
    read: &impl SearchReader,
    journey: &Journey,
) -> Result<Option<Mentions>, ReadError> {
    let own = ids_of(journey);
    let is_long =
        |id: &String| CanonicalId::of(id).is_some_and(|it| own.contains(&it) && !is_weak(&it));
    let traces = journey.trace_ids.iter().map(ToString::to_string);
    let ids = journey.request_ids.iter().cloned().chain(traces);
    let ids = Vec::from_iter(ids.filter(is_long).take(IDS_MAX));
    let words = Vec::from_iter(ids.iter().map(|id| quoted_text(id))).join(" OR ");
    let Some(query) = Query::parse(&words).ok().filter(|_| !ids.is_empty()) else {
        return Ok(None);
    };

    let carried = own.into_iter().map(|id| Predicate::Id(IdTest::of_id(id)));
    let is_outside = Predicate::Not(Box::new(Predicate::Or(carried.collect())));
    let found = read.search(&Search {
        predicate: Predicate::And(vec![Predicate::Signal(Signal::Logs), query.filter, is_outside]),
        start: Some(journey.start.saturating_add_signed(-MARGIN_NS)),
        end: Some(journey.end.saturating_add_signed(MARGIN_NS)),
        ascending: true,
        after: None,
        limit: RECORDS_MAX,
    })?;
    if found.records.is_empty() {
        return Ok(None);
    }

    let others = Vec::from_iter(ids.iter().map(|id| format!("-{}", condition_text("id", id))));
    let query = format!("kind:log ({words}) {}", others.join(" "));
    Ok(Some(Mentions { records: found.records, has_more: found.more, query }))
}
