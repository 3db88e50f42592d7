//! Finds the records that mention a long id of a journey without carrying it.
//!
//! Ingest knows ids by their keys, so it misses `"rid":"7f3a…"`. The index has the words of such
//! ids for all values. The record may also be about another request, so it is not stitched and
//! leads to no more ids.

use std::time::{Duration, Instant};

use needle_api::Mentions;
use needle_storage::model::{CanonicalId, UnixNanos};
use needle_storage::predicate::{IdTest, Predicate};
use needle_storage::{ReadError, Search, Snapshot};

use super::ids_of;
use super::late_ids::{self, LateIdKey};
use crate::language::{Query, condition_text, quoted_text};
use crate::response::Journey;
use crate::stitch::is_weak;

/// The search covers at least so long before and after the journey. A job may wait in a queue.
const MARGIN_NS: i64 = 600_000_000_000;
/// It covers all time or a day, if that has at most so many shards. A zone may be wrong.
const SHARDS_MAX: usize = 256;
/// In a cluster, each shard costs several requests to the object store.
const CLUSTER_SHARDS_MAX: usize = 8;
const DAY_NS: i64 = 86_400_000_000_000;
/// So many of its ids are searched for. A request has one or two.
const IDS_MAX: usize = 16;
/// An answer has so many records. Its query finds all.
const RECORDS_MAX: usize = 20;
/// The journey waits so long for all values. They are scanned if a shard is older than their index,
/// or if an id has only short parts.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Records in memory and so many in shards are always searched, also on a busy machine.
const SEARCHED_ROWS_MIN: u64 = 100_000;

/// Returns none if no other record mentions the journey.
pub(crate) fn find(
    snapshot: &Snapshot,
    journey: &Journey,
    late_keys: &[LateIdKey],
    cancelled: &dyn Fn() -> bool,
) -> Result<Option<Mentions>, ReadError> {
    let own = ids_of(journey);
    let is_long =
        |id: &String| CanonicalId::of(id).is_some_and(|it| own.contains(&it) && !is_weak(&it));
    let traces = Vec::from_iter(journey.trace_ids.iter().map(ToString::to_string));
    // Lines have a trace id of 64 bits without the zeros that fill it up.
    let short = traces.iter().filter_map(|id| id.strip_prefix("0000000000000000"));
    let short = Vec::from_iter(short.map(str::to_owned));
    let ids = journey.request_ids.iter().chain(&traces).chain(&short);
    let ids = Vec::from_iter(ids.filter(|id| is_long(id)).take(IDS_MAX));
    if ids.is_empty() {
        return Ok(None);
    }

    // The journey lists the traces that link to it by themselves.
    let links = traces.iter().take(IDS_MAX).map(|id| format!(" -link.trace_id:{id}"));
    let words = Vec::from_iter(ids.iter().map(|id| quoted_text(id)));
    let in_values = format!("(*:{}){}", words.join(" OR *:"), String::from_iter(links));
    let in_texts = words.join(" OR ");
    let (Ok(of_values), Ok(of_texts)) = (Query::parse(&in_values), Query::parse(&in_texts)) else {
        return Ok(None);
    };

    let carried = own.iter().map(|id| Predicate::Id(IdTest::of_id(id.clone())));
    let own_ids = Vec::from_iter(own.iter().cloned());
    let joined = late_keys.iter().filter_map(|key| late_ids::search_for(key, &own_ids));
    let inside = carried.chain(joined.map(|search| search.predicate));
    let is_outside = Predicate::Not(Box::new(Predicate::Or(inside.collect())));
    let around = |margin_ns: i64| {
        let start = journey.start.saturating_add_signed(-margin_ns);
        (Some(start), Some(journey.end.saturating_add_signed(margin_ns)))
    };
    let shards_max = if snapshot.is_in_cluster() { CLUSTER_SHARDS_MAX } else { SHARDS_MAX };
    let is_small = |(start, end): &(Option<UnixNanos>, _)| {
        snapshot.around(*start, *end).shard_count() <= shards_max
    };
    let (start, end) =
        [(None, None), around(DAY_NS)].into_iter().find(is_small).unwrap_or(around(MARGIN_NS));
    let search = |query: Query| Search {
        predicate: Predicate::And(vec![query.filter, is_outside.clone()]),
        start,
        end,
        ascending: true,
        after: None,
        limit: RECORDS_MAX,
    };
    let is_large = snapshot.around(start, end).shard_rows() > SEARCHED_ROWS_MIN;
    let began = Instant::now();
    let is_late = || cancelled() || is_large && began.elapsed() > WAIT_MAX;
    let (found, partial) = match snapshot.search(&search(of_values), &is_late) {
        Err(ReadError::Cancelled) => (snapshot.search(&search(of_texts), cancelled)?, true),
        found => (found?, false),
    };
    if found.records.is_empty() && !partial {
        return Ok(None);
    }

    let others =
        Vec::from_iter(ids.iter().map(|id| format!("-{}", condition_text("needle.id", id))));
    let query = format!("{in_values} {}", others.join(" "));
    Ok(Some(Mentions { records: found.records, has_more: found.more, partial, query }))
}
