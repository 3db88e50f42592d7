//! Estimates clock offsets from other journeys of the same time. A clock belongs to a machine, not
//! to a request. If the records of one journey do not show which call a log belongs to, other
//! journeys may show by how much the clock is wrong.
//!
//! Which journeys are read depends only on the stored records: those nearest in time in which the
//! process took part. So the same records give the same result, whatever was queried before.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use needle_storage::model::{CanonicalId, IdTerm, Tenant, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, FieldTest, Literal, Predicate};
use needle_storage::{ColumnScan, Coverage, ExcludedRecords, ReadError, Snapshot, SnapshotVersion};
use parking_lot::Mutex;

use crate::graph::Visit;
use crate::journey::{self, JourneyOutline, read_collected};
use crate::journey_search::ids_of;
use crate::limits::{
    NEIGHBOR_DISTANCES_NS, NEIGHBOR_RECORDS_MAX, NEIGHBORS_CACHED_MAX, NEIGHBORS_MAX,
    UNCERTAIN_CLOCKS_MAX,
};
use crate::response::Journey;
use crate::stitch::{
    ALL_INSTANCE_KEYS, OffsetObservation, RecordVisitor, StitchOptions, StitchedJourney,
    UncertainClock, collect_records, observe_offsets, stitch,
};

/// The columns that identify the journey of a record.
const COLUMNS: [&str; 3] = [column::TIMESTAMP, column::TRACE_ID, column::REQUEST_ID];

/// What the estimation reads from.
pub(crate) trait ClockReader: journey::JourneyReader {
    /// Calls `visit` with the rows of a scan.
    fn scan(&self, scan: &ColumnScan<'_>, visit: &mut Visit<'_>) -> Result<Coverage, ReadError>;
    /// Outlines of the records that carry one of the terms and are not in `known`, or `None` if
    /// there are more than `max`.
    fn few_by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Option<Coverage>, ReadError>;
    /// The cached offsets of a journey. They are valid until records are added or deleted.
    fn cached_offsets(&self, id: &str) -> Option<Arc<Vec<OffsetObservation>>>;
    /// Caches the offsets of a journey.
    fn cache_offsets(&self, id: &str, observations: &Arc<Vec<OffsetObservation>>);
}

/// The journey of an id, stitched from the outlines of its records. If some of its clocks are
/// uncertain, it is stitched a second time with the offsets from other journeys.
pub(crate) fn outline(
    read: &impl ClockReader,
    id: &str,
    options: StitchOptions,
    whole_max: usize,
) -> Result<Option<JourneyOutline>, ReadError> {
    let mut collected = read_collected(read, id, whole_max)?;
    let copy = collected.copy_for_second_pass();
    let Some(stitched) = stitch(id, &mut collected, options, Arc::default()) else {
        return Ok(None);
    };
    // Reading other journeys costs about fifty lookups. Without a span there is no call that a
    // better clock could distinguish from another.
    let has_calls = stitched.journey.services.iter().any(|service| service.spans > 0);
    let observations = match &copy {
        Some(_) if has_calls && !stitched.uncertain_clocks.is_empty() => observe(read, &stitched)?,
        _ => Vec::new(),
    };
    let stitched = match copy.filter(|_| !observations.is_empty()) {
        Some(copy) => {
            collected.restore(copy);
            stitch(id, &mut collected, options, Arc::new(observations))
        }
        None => Some(stitched),
    };
    Ok(stitched.map(|stitched| JourneyOutline::of(stitched, collected)))
}

/// The clock offsets from the neighbors of a journey.
fn observe(
    read: &impl ClockReader,
    stitched: &StitchedJourney,
) -> Result<Vec<OffsetObservation>, ReadError> {
    let journey = &stitched.journey;
    let own: HashSet<CanonicalId> = ids_of(journey).into_iter().collect();
    let mut visited: HashSet<CanonicalId> = HashSet::new();
    let mut observations = Vec::new();
    for uncertain in stitched.uncertain_clocks.iter().take(UNCERTAIN_CLOCKS_MAX) {
        for (id, text) in nearest(read, uncertain, middle(journey), &own)? {
            if visited.insert(id) {
                observations.extend(observations_by_id(read, &text)?.iter().cloned());
            }
        }
    }
    Ok(observations)
}

fn middle(journey: &Journey) -> UnixNanos {
    journey.start.saturating_add_signed(journey.end.since(journey.start) / 2)
}

/// The ids of the journeys nearest in time in which a process took part.
fn nearest(
    read: &impl ClockReader,
    uncertain: &UncertainClock,
    at: UnixNanos,
    own: &HashSet<CanonicalId>,
) -> Result<Vec<(CanonicalId, String)>, ReadError> {
    let predicate = predicate_of(uncertain);
    let mut found: BTreeMap<CanonicalId, (u64, String)> = BTreeMap::new();
    for within_ns in NEIGHBOR_DISTANCES_NS {
        let (start, end) =
            (at.saturating_add_signed(-within_ns), at.saturating_add_signed(within_ns));
        let look = ColumnScan {
            predicate: &predicate,
            start: Some(start),
            end: Some(end),
            columns: &COLUMNS,
            attributes: &[],
            also: None,
        };
        found.clear();
        read.scan(&look, &mut |view, rows| {
            let mut last = None;
            for row in rows.iter().map(|row| *row as usize) {
                let key = (view.trace_id(row), view.request_id(row));
                let away_ns = view.time(row).since(at).unsigned_abs();
                let id = match key {
                    (Some(trace_id), _) => {
                        Some((CanonicalId::of_trace(trace_id), trace_id.to_string()))
                    }
                    (None, Some(request_id)) => {
                        CanonicalId::of(request_id).map(|id| (id, request_id.to_owned()))
                    }
                    (None, None) => None,
                };
                // Rows of one journey follow each other, so this skips most of them.
                if last != Some((key, away_ns))
                    && let Some((id, text)) = id.filter(|(id, _)| !own.contains(id))
                {
                    let known = found.entry(id).or_insert_with(|| (away_ns, text.clone()));
                    *known = std::mem::take(known).min((away_ns, text));
                }
                last = Some((key, away_ns));
            }
        })?;
        if found.len() >= NEIGHBORS_MAX {
            break;
        }
    }
    let mut nearest: Vec<(u64, CanonicalId, String)> =
        found.into_iter().map(|(id, (away_ns, text))| (away_ns, id, text)).collect();
    nearest.sort();
    nearest.truncate(NEIGHBORS_MAX);
    Ok(nearest.into_iter().map(|(_, id, text)| (id, text)).collect())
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
    let keys =
        ALL_INSTANCE_KEYS.iter().map(|key| is(Field::Any(vec![(*key).to_owned()]), instance));
    Predicate::And(vec![service, Predicate::Or(keys.collect())])
}

/// The clock offsets in the journey of an id, or none if the journey is large.
fn observations_by_id(
    read: &impl ClockReader,
    id: &str,
) -> Result<Arc<Vec<OffsetObservation>>, ReadError> {
    if let Some(observations) = read.cached_offsets(id) {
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
    read.cache_offsets(id, &observations);
    Ok(observations)
}

/// Caches the offsets of journeys until records are added or deleted. Users often open one journey
/// after another from the same time.
#[derive(Clone, Debug, Default)]
pub(crate) struct OffsetCache(Arc<Mutex<HashMap<Tenant, CachedOffsets>>>);

#[derive(Debug)]
struct CachedOffsets {
    version: SnapshotVersion,
    observations: HashMap<String, Arc<Vec<OffsetObservation>>>,
}

impl OffsetCache {
    pub(crate) fn get(
        &self,
        tenant: &Tenant,
        snapshot: &Snapshot,
        id: &str,
    ) -> Option<Arc<Vec<OffsetObservation>>> {
        let tenants = self.0.lock();
        tenants
            .get(tenant)
            .filter(|known| known.version.is_of(snapshot))?
            .observations
            .get(id)
            .cloned()
    }

    pub(crate) fn insert(
        &self,
        tenant: &Tenant,
        snapshot: &Snapshot,
        id: &str,
        observations: &Arc<Vec<OffsetObservation>>,
    ) {
        let mut tenants = self.0.lock();
        // Only the offsets of one tenant are kept. Otherwise the memory would grow with the number
        // of tenants.
        tenants.retain(|other, cached| other == tenant && cached.version.is_of(snapshot));
        let known = tenants.entry(tenant.clone()).or_insert_with(|| CachedOffsets {
            version: snapshot.version(),
            observations: HashMap::new(),
        });
        if known.observations.len() >= NEIGHBORS_CACHED_MAX {
            known.observations.clear();
        }
        known.observations.insert(id.to_owned(), observations.clone());
    }
}
