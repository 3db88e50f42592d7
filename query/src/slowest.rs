//! Journeys that contain a match, the slowest first.
//!
//! First every matching record gives the id of its journey, then every record of the time range
//! widens the extent of
//! its journey. Only the journeys of one page are stitched.

use std::cmp::Reverse;
use std::collections::HashMap;

use needle_storage::model::{CanonicalId, RecordsView, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError, Search};

use crate::error::QueryError;
use crate::journey::{self, JourneyOutline};
use crate::journey_search::{self, ids_of};
use crate::limits::{JOURNEYS_LIMIT_MAX, JOURNEYS_RANKED_MAX};
use crate::response::{Completeness, CompletenessState, Journey, JourneysAnswer};
use crate::stitch::StitchOptions;
use crate::{graph, search};

/// What is read of a record to know its journey and its end.
const COLUMNS: [&str; 4] =
    [column::TIMESTAMP, column::TRACE_ID, column::REQUEST_ID, column::DURATION];

/// The place of a journey in the list: by duration, then id.
type Rank = (Reverse<i64>, CanonicalId);

/// At most `wanted.limit` journeys of the records that `wanted` matches, from `after` on.
pub(crate) fn find(
    read: &(impl journey_search::SearchReader + graph::GraphReader),
    wanted: &Search,
    after: Option<&str>,
    now: UnixNanos,
) -> Result<JourneysAnswer, QueryError> {
    let after = after.map(rank_of_cursor).transpose()?;
    let (extents, mut completeness) = Extents::read(read, wanted)?;
    if extents.beyond > 0 {
        completeness.state = CompletenessState::Partial;
        completeness.reasons.push(format!(
            "{} matching records belong to journeys beyond the first {JOURNEYS_RANKED_MAX}: \
                narrow the time range",
            extents.beyond
        ));
    }
    let mut ranks: Vec<Rank> = extents
        .by_id
        .iter()
        .map(|(id, extent)| (Reverse(extent.duration_ns()), id.clone()))
        .collect();
    ranks.sort_unstable();
    let first = after.map_or(0, |after| ranks.partition_point(|rank| *rank <= after));
    let limit = wanted.limit.min(JOURNEYS_LIMIT_MAX);
    let (mut journeys, mut next_cursor, mut last) = (Vec::new(), None, None);
    for rank in &ranks[first..] {
        if journeys.len() == limit {
            next_cursor = last.map(cursor_of_rank);
            break;
        }
        last = Some(rank);
        let options = StitchOptions { inferred: true, corrected: false, now };
        let Some(JourneyOutline { mut journey, .. }) =
            journey::outline(read, &text_of(&rank.1), options, 0)?
        else {
            continue;
        };
        let ids = ids_of(&journey);
        // A journey of several ids is listed at the place of the one that took longest.
        let is_elsewhere = |id: &CanonicalId| {
            extents
                .by_id
                .get(id)
                .is_some_and(|extent| (Reverse(extent.duration_ns()), id) < (rank.0, &rank.1))
        };
        if !ids.iter().any(is_elsewhere) {
            journey.id = id_as_sent(&journey);
            journeys.push(journey_search::summary(read, &journey, &ids)?);
        }
    }
    journeys.sort_by_key(|journey| Reverse(journey.duration_ns));
    Ok(JourneysAnswer { journeys, next_cursor, notes: Vec::new(), completeness })
}

/// From the first to the last record of a journey.
#[derive(Clone, Copy, Debug)]
struct Extent {
    start: UnixNanos,
    end: UnixNanos,
}

impl Extent {
    fn duration_ns(&self) -> i64 {
        self.end.since(self.start)
    }
}

#[derive(Default)]
struct Extents {
    by_id: HashMap<CanonicalId, Extent, ahash::RandomState>,
    /// Matching records of journeys that are not ranked.
    beyond: u64,
}

impl Extents {
    fn read(
        read: &impl graph::GraphReader,
        wanted: &Search,
    ) -> Result<(Extents, Completeness), ReadError> {
        let mut extents = Extents::default();
        let look = ColumnScan {
            predicate: &wanted.predicate,
            start: wanted.start,
            end: wanted.end,
            columns: &COLUMNS,
            attributes: &[],
            also: None,
        };
        let mut coverage = read.scan(&look, &mut |view, rows| extents.add(view, rows, true))?;
        if !matches!(wanted.predicate, Predicate::All) {
            let all = ColumnScan { predicate: &Predicate::All, ..look };
            graph::cover(
                &mut coverage,
                read.scan(&all, &mut |view, rows| extents.add(view, rows, false))?,
            );
        }
        Ok((extents, search::completeness(&coverage)))
    }

    /// Widens the extents of the journeys of some rows; `matches` also adds those that are not
    /// known.
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32], matches: bool) {
        for row in rows.iter().map(|row| *row as usize) {
            let trace = view.trace_id(row).map(CanonicalId::of_trace);
            let Some(id) = trace.or_else(|| view.request_id(row).and_then(CanonicalId::of)) else {
                continue;
            };
            let start = view.time(row);
            let end = start.saturating_add_signed(view.duration_ns(row).unwrap_or(0).max(0));
            let has_room = self.by_id.len() < JOURNEYS_RANKED_MAX;
            match self.by_id.get_mut(&id) {
                Some(extent) => {
                    *extent = Extent { start: extent.start.min(start), end: extent.end.max(end) }
                }
                None if matches && has_room => {
                    self.by_id.insert(id, Extent { start, end });
                }
                None => self.beyond += u64::from(matches),
            }
        }
    }
}

/// The journey's first trace id, else its first request id.
fn id_as_sent(journey: &Journey) -> String {
    let trace_id = journey.trace_ids.first().map(ToString::to_string);
    trace_id.or_else(|| journey.request_ids.first().cloned()).unwrap_or_else(|| journey.id.clone())
}

/// A spelling of an id that finds it.
fn text_of(id: &CanonicalId) -> String {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    match id {
        CanonicalId::Wide(bytes) => hex(bytes),
        CanonicalId::Short(bytes) => hex(bytes),
        CanonicalId::Opaque(text) => text.to_string(),
    }
}

fn cursor_of_rank((Reverse(duration_ns), id): &Rank) -> String {
    format!("s{duration_ns}.{}", text_of(id))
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
