//! Estimates clock offsets from other journeys of the same time. A clock belongs to a machine, not
//! to a request. If the records of one journey do not show which call a log belongs to, other
//! journeys may show by how much the clock is wrong.
//!
//! Which journeys are read depends only on the stored records: those nearest in time in which the
//! process took part. So the same records give the same result, whatever was queried before.

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;
use std::sync::Arc;

use needle_storage::model::conventions::INSTANCE;
use needle_storage::model::{CanonicalId, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, FieldTest, Literal, Predicate};
use needle_storage::{ColumnScan, Coverage, ReadError};

use super::call_models::CallModels;
use super::neighbors::NeighborReader;
use crate::journey::{JourneyOutline, ids_of, read_collected};
use crate::limits::{
    NEIGHBOR_DISTANCES_NS, NEIGHBOR_RECORDS_MAX, NEIGHBORS_MAX, UNCERTAIN_CLOCKS_MAX,
};
use crate::stitch::{
    OffsetObservation, StitchOptions, StitchedJourney, UncertainClock, collect_records,
    observe_offsets,
};

/// The columns that identify the journey of a record.
const COLUMNS: [&str; 3] = [column::TIMESTAMP, column::TRACE_ID, column::REQUEST_ID];

/// The journey of an id, stitched from the outlines of its records. If some of its clocks are
/// uncertain, it is stitched a second time with the offsets from other journeys. If no record has
/// the id, the inner error lists what was not searched.
pub(crate) fn outline(
    read: &impl NeighborReader,
    id: &str,
    options: StitchOptions,
    whole_max: usize,
) -> Result<Result<JourneyOutline, Vec<String>>, ReadError> {
    let mut collected = read_collected(read, id, whole_max)?;
    let copy = collected.copy_for_second_pass();
    let mut models = CallModels::default();
    let Some(stitched) = models.stitch(read, id, &mut collected, options, Arc::default())? else {
        return Ok(Err(collected.failures));
    };
    let mut observations = Vec::new();
    if copy.is_some() {
        let mut read_period = |clock: &UncertainClock, period| appearances(read, clock, period);
        for neighbor in neighbors(&stitched, &mut read_period)? {
            observations.extend(observations_by_id(read, &neighbor)?.iter().cloned());
        }
    }
    let stitched = match copy.filter(|_| !observations.is_empty()) {
        Some(copy) => {
            collected.restore(copy);
            models.stitch(read, id, &mut collected, options, Arc::new(observations))?
        }
        None => Some(stitched),
    };
    Ok(stitched.map(|stitched| JourneyOutline::of(stitched, collected)).ok_or_else(Vec::new))
}

/// A record of a process: its time, and the id that opens its journey.
pub(crate) struct Appearance {
    time: UnixNanos,
    id: Arc<(CanonicalId, String)>,
}

/// Returns at least the appearances of a process in a period, by time.
pub(crate) type ReadAppearances<'a> =
    dyn FnMut(&UncertainClock, Range<UnixNanos>) -> Result<Arc<[Appearance]>, ReadError> + 'a;

/// The ids of the journeys that may show the uncertain clocks of a journey.
pub(crate) fn neighbors(
    stitched: &StitchedJourney,
    read: &mut ReadAppearances<'_>,
) -> Result<Vec<String>, ReadError> {
    let journey = &stitched.journey;
    // Reading other journeys costs about fifty lookups. Without a span there is no call that a
    // better clock could distinguish from another.
    let has_calls = journey.services.iter().any(|service| service.spans > 0);
    if !has_calls || stitched.uncertain_clocks.is_empty() {
        return Ok(Vec::new());
    }
    let own: HashSet<CanonicalId> = ids_of(journey).into_iter().collect();
    let at = journey.start.saturating_add_signed(journey.end.since(journey.start) / 2);
    let mut visited: HashSet<CanonicalId> = HashSet::new();
    let mut neighbors = Vec::new();
    for uncertain in stitched.uncertain_clocks.iter().take(UNCERTAIN_CLOCKS_MAX) {
        let mut found = Vec::new();
        for within_ns in NEIGHBOR_DISTANCES_NS {
            let period = at.saturating_add_signed(-within_ns)..at.saturating_add_signed(within_ns);
            found = nearest(&read(uncertain, period.clone())?, (at, period), &own);
            if found.len() == NEIGHBORS_MAX {
                break;
            }
        }
        let new = found.into_iter().filter(|(id, _)| visited.insert(id.clone()));
        neighbors.extend(new.map(|(_, text)| text));
    }
    Ok(neighbors)
}

/// The ids of the journeys that are nearest to a time, within a period around it.
fn nearest(
    appearances: &[Appearance],
    (at, period): (UnixNanos, Range<UnixNanos>),
    own: &HashSet<CanonicalId>,
) -> Vec<(CanonicalId, String)> {
    let (before, after) = appearances.split_at(appearances.partition_point(|it| it.time < at));
    let mut found: Vec<(u64, &(CanonicalId, String))> = Vec::new();
    let sides: [&mut dyn Iterator<Item = &Appearance>; 2] =
        [&mut before.iter().rev(), &mut after.iter()];
    for side in sides {
        let (mut ids, mut last_ns) = (BTreeSet::new(), 0);
        for Appearance { time, id } in side.take_while(|it| period.contains(&it.time)) {
            let away_ns = time.since(at).unsigned_abs();
            // Of several at the same distance the least ids count, so all of them are read.
            if ids.len() >= NEIGHBORS_MAX && away_ns > last_ns {
                break;
            }
            last_ns = away_ns;
            if !own.contains(&id.0) {
                ids.insert(&id.0);
                found.push((away_ns, id));
            }
        }
    }
    found.sort_unstable();
    let mut ids = BTreeSet::new();
    let distinct = found.into_iter().filter(|(_, (id, _))| ids.insert(id));
    distinct.take(NEIGHBORS_MAX).map(|(_, id)| id.clone()).collect()
}

/// The appearances of a process in a period, by time.
pub(crate) fn appearances(
    read: &impl NeighborReader,
    uncertain: &UncertainClock,
    period: Range<UnixNanos>,
) -> Result<Arc<[Appearance]>, ReadError> {
    let look = ColumnScan {
        predicate: &predicate_of(uncertain),
        start: Some(period.start),
        end: Some(period.end),
        columns: &COLUMNS,
        attributes: &[],
        also: None,
    };
    let mut found = Vec::new();
    read.scan(&look, &mut |view, rows| {
        let key = |row: &u32| (view.trace_id(*row as usize), view.request_id(*row as usize));
        // Rows of one journey follow each other, so they share their id.
        for run in rows.chunk_by(|one, other| key(one) == key(other)) {
            let id = match key(&run[0]) {
                (Some(trace_id), _) => {
                    Some((CanonicalId::of_trace(trace_id), trace_id.to_string()))
                }
                (None, text) => text.and_then(|it| Some((CanonicalId::of(it)?, it.to_owned()))),
            };
            let Some(id) = id.map(Arc::new) else { continue };
            let times = run.iter().map(|row| view.time(*row as usize));
            found.extend(times.map(|time| Appearance { time, id: id.clone() }));
        }
    })?;
    found.sort_unstable_by_key(|appearance| appearance.time);
    Ok(found.into())
}

fn predicate_of(uncertain: &UncertainClock) -> Predicate {
    let is = |field: Field, text: &str| Predicate::Field {
        field,
        test: FieldTest::Compare(
            Comparison::Equal,
            Literal { text: text.to_owned(), ..Literal::default() },
        ),
    };
    let service = is(Field::Service, &uncertain.service);
    let Some(instance) = &uncertain.instance else { return service };
    let keys = INSTANCE.keys().map(|key| is(Field::Any(vec![key.to_owned()]), instance));
    Predicate::And(vec![service, Predicate::Or(keys.collect())])
}

/// The clock offsets in the journey of an id, or none if the journey is large.
pub(crate) fn observations_by_id(
    read: &impl NeighborReader,
    id: &str,
) -> Result<Arc<Vec<OffsetObservation>>, ReadError> {
    if let Some(observations) = read.with_cache(|it| it.offsets.get(id).cloned()).flatten() {
        return Ok(observations);
    }
    let mut too_many = false;
    let collected = collect_records(id, |terms, known, take| {
        if too_many {
            return Ok(Coverage::default());
        }
        let coverage = read.few_by_ids(terms, known, NEIGHBOR_RECORDS_MAX, take)?;
        too_many |= coverage.is_none();
        Ok(coverage.unwrap_or_default())
    })?;
    let observations = Arc::new(if too_many { Vec::new() } else { observe_offsets(collected) });
    read.with_cache(|it| it.offsets.insert(id.to_owned(), observations.clone()));
    Ok(observations)
}
