//! Stitches a sample of the journeys of a time range, where all of them would be too costly.
//!
//! The sample has the ids with the smallest hashes. So the same records always give the same
//! sample, and a refresh finds most of its journeys in the cache.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use needle_storage::model::{CanonicalId, RecordsView, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, PartialResult, ReadError, ReusableResult};

use crate::journey::call_models::CallModels;
use crate::journey::ids_of;
use crate::journey::neighbors::NeighborReader;
use crate::limits::{GRAPH_IDS_MAX, GRAPH_JOURNEYS_MAX};
use crate::response::{InferredFrom, Journey, Node};
use crate::rollups::reader::Reader;
use crate::stitch::StitchOptions;

/// The columns that identify the journey of a record.
const COLUMNS: [&str; 3] = [column::SERVICE_NAME, column::TRACE_ID, column::REQUEST_ID];
/// Fixed seeds are safe here: a client that can choose its ids gains nothing from being sampled.
const HASH: ahash::RandomState = ahash::RandomState::with_seeds(1, 2, 3, 4);
/// The approximate memory of an id, or of the texts of a node.
const TEXT_BYTES: usize = 256;

/// The records whose journeys may be in a sample.
pub(super) struct Population<'a> {
    pub(super) predicate: &'a Predicate,
    /// None stands for all services.
    pub(super) services: Option<BTreeSet<String>>,
    /// The sample reads one of so many segments.
    pub(super) step: usize,
}

#[derive(Debug, Default)]
pub(super) struct JourneySample {
    /// The ids, by their hashes.
    chosen: BTreeMap<u64, String>,
    /// The hashes of all ids, up to a limit. They are used to count the ids.
    seen: HashSet<u64, ahash::RandomState>,
    /// Whether there are further ids.
    more: bool,
}

impl JourneySample {
    /// Selects journeys in the time range of a reader.
    pub(super) fn read(
        reader: &Reader<'_>,
        Population { predicate, services, step }: Population<'_>,
    ) -> Result<JourneySample, ReadError> {
        let (start, end) = reader.range();
        let scan =
            ColumnScan { predicate, start, end, columns: &COLUMNS, attributes: &[], also: None };
        let mut sample = JourneySample { more: step > 1, ..JourneySample::default() };
        let thinned =
            sample.more.then(|| reader.snapshot.sample((start, end), step)).transpose()?;
        let snapshot = thinned.as_ref().unwrap_or(reader.snapshot);

        let services = Arc::new(services);
        let empty = || Part { sample: JourneySample::default(), services: services.clone() };
        let take = &mut |part: &Part| sample.merge(&part.sample);
        let covered =
            snapshot.scan_partial_results(&scan, &*services, &empty, reader.cancelled, take)?;
        reader.include(reader.snapshot.coverage_of_all([covered]));
        Ok(sample)
    }

    /// Visits the journeys of at most `limit` ids, each once.
    pub(super) fn stitch_each(
        self,
        read: &impl NeighborReader,
        limit: usize,
        options: StitchOptions,
        mut visit: impl FnMut(&Journey),
    ) -> Result<InferredFrom, ReadError> {
        let ids = self.chosen.len().min(limit);
        let known = read.reusable("sampled journeys", &Predicate::All);
        let mut models = CallModels::default();
        let mut visited: HashSet<CanonicalId> = HashSet::new();
        for id in self.chosen.into_values().take(ids) {
            if CanonicalId::of(&id).is_some_and(|id| visited.contains(&id)) {
                continue;
            }
            let variant = (&id, options.inferred, options.corrected);
            let compute = |snapshot| {
                Stitched::read(&read.on_snapshot(snapshot).for_list(), &mut models, &id, options)
            };
            let stitched =
                known.get_or_compute(variant, |_| true, compute, &|| read.is_cancelled())?;
            if let Some(journey) = &stitched.journey {
                visited.extend(ids_of(journey));
                visit(journey);
            }
        }
        Ok(InferredFrom { ids: ids as u64, of: self.seen.len() as u64, more: self.more })
    }

    fn add(&mut self, id: &CanonicalId, text: impl FnOnce() -> String) {
        let hash = HASH.hash_one(id);
        self.count(hash);
        self.choose(hash, text);
    }

    fn merge(&mut self, other: &JourneySample) {
        self.more |= other.more;
        other.seen.iter().for_each(|hash| self.count(*hash));
        other.chosen.iter().for_each(|(hash, id)| self.choose(*hash, || id.clone()));
    }

    fn count(&mut self, hash: u64) {
        if self.seen.len() < GRAPH_IDS_MAX {
            self.seen.insert(hash);
        } else if !self.more {
            self.more = !self.seen.contains(&hash);
        }
    }

    fn choose(&mut self, hash: u64, text: impl FnOnce() -> String) {
        let is_full = self.chosen.len() == GRAPH_JOURNEYS_MAX;
        if is_full && self.chosen.last_key_value().is_some_and(|(last, _)| hash >= *last) {
            return;
        }
        self.chosen.entry(hash).or_insert_with(text);
        if self.chosen.len() > GRAPH_JOURNEYS_MAX {
            self.chosen.pop_last();
        }
    }
}

/// The sample of one segment or batch.
struct Part {
    sample: JourneySample,
    /// [`Population::services`].
    services: Arc<Option<BTreeSet<String>>>,
}

impl PartialResult for Part {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let names = view.services();
        let mut by_code = vec![None; names.map_or(0, |names| names.texts())];
        let services = self.services.as_ref().as_ref();
        let is_listed = |row: usize| services.is_none_or(|all| all.contains(view.service(row)));
        let mut is_wanted = |row: &usize| match names.and_then(|names| names.code(*row)) {
            Some(code) => *by_code[code].get_or_insert_with(|| is_listed(*row)),
            None => is_listed(*row),
        };

        // The rows of one journey follow each other, so most rows are skipped.
        let mut last = None;
        for row in rows.iter().map(|row| *row as usize).filter(&mut is_wanted) {
            let ids = (view.trace_id(row), view.request_id(row));
            match ids {
                _ if last.replace(ids) == Some(ids) => {}
                (Some(trace_id), _) => {
                    self.sample.add(&CanonicalId::of_trace(trace_id), || trace_id.to_string());
                }
                (None, Some(text)) => {
                    if let Some(id) = CanonicalId::of(text) {
                        self.sample.add(&id, || text.to_owned());
                    }
                }
                (None, None) => {}
            }
        }
    }

    fn finish(&mut self) -> usize {
        // A hash table has a control byte for each place.
        self.sample.seen.capacity() * (size_of::<u64>() + 1) + self.sample.chosen.len() * TEXT_BYTES
    }
}

/// The journey of an id, without its records.
struct Stitched {
    journey: Option<Journey>,
    is_whole: bool,
}

impl Stitched {
    fn read(
        read: &impl NeighborReader,
        models: &mut CallModels,
        id: &str,
        options: StitchOptions,
    ) -> Result<Stitched, ReadError> {
        let outline = models.outline(read, id, options)?;
        let is_whole = outline.as_ref().is_some_and(|it| it.failures.is_empty());
        Ok(Stitched { journey: outline.map(|it| it.journey), is_whole })
    }
}

impl ReusableResult for Stitched {
    const CHECKED_ROWS_MAX: u64 = 100_000;

    fn bytes(&self) -> Option<usize> {
        let journey = self.journey.as_ref().filter(|_| self.is_whole)?;
        let node_bytes = journey.nodes.len() * (size_of::<Node>() + TEXT_BYTES);
        let id_bytes = ids_of(journey).len() * TEXT_BYTES;
        Some(size_of::<Stitched>() + node_bytes + id_bytes)
    }
}
