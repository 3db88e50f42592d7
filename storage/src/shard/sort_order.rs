//! Sorts the rows of a shard: by [section](super::sections), then by journey, then by time.
//!
//! Journeys are in the order of their first records. Ids do not compress, and are then stored only
//! once for each journey in a section.

use std::collections::HashMap;

use super::sections::{Sections, SourceRow};
use crate::model::{CanonicalId, IdHash, RecordId, RecordsView, UnixNanos};

/// The rows of all views in shard order, and their sections.
pub(super) fn sort(views: &[RecordsView<'_>]) -> (Vec<SourceRow>, Sections) {
    let mut journeys = JourneyGroups::default();
    let mut rows: Vec<(u32, UnixNanos, RecordId, u32, u32)> =
        Vec::with_capacity(views.iter().map(RecordsView::len).sum());
    for (number, view) in views.iter().enumerate() {
        for row in 0..view.len() {
            let time = view.time(row);
            rows.push((
                journeys.of(view, row, time),
                time,
                view.record_id(row),
                number as u32,
                row as u32,
            ));
        }
    }
    let begin = |journey: u32| journeys.begins[journey as usize];
    rows.sort_unstable_by_key(|(journey, time, record, ..)| {
        (begin(*journey), *journey, *time, *record)
    });
    let journeys: Vec<u32> = rows.iter().map(|(journey, ..)| *journey).collect();
    let rows = rows.into_iter().map(|(.., number, row)| (number as usize, row as usize));
    Sections::divide(views, rows.collect(), &journeys)
}

/// An id that would join more records than this may be a session or a load test. Then the traces
/// stay separate.
const JOINED_ROWS_MAX: u32 = 1_024;

/// Groups records into journeys: those of a trace, and those of a request id that some of them
/// have.
#[derive(Default)]
struct JourneyGroups {
    traces: HashMap<IdHash, u32, ahash::RandomState>,
    requests: HashMap<IdHash, u32, ahash::RandomState>,
    /// For each journey: the time of its first record; below, the number of its records.
    begins: Vec<UnixNanos>,
    rows: Vec<u32>,
}

impl JourneyGroups {
    fn of(&mut self, view: &RecordsView<'_>, row: usize, time: UnixNanos) -> u32 {
        let trace = view.trace_id(row).map(IdHash::of_trace);
        let request = view.request_ids(row).find_map(CanonicalId::of).map(|id| id.key());
        let of_trace = trace.and_then(|key| self.traces.get(&key).copied());
        let of_request = || request.and_then(|key| self.requests.get(&key).copied());
        let joined = || {
            of_request()
                .filter(|journey| trace.is_none() || self.rows[*journey as usize] < JOINED_ROWS_MAX)
        };
        let journey = of_trace.or_else(joined).unwrap_or(self.begins.len() as u32);
        if journey as usize == self.begins.len() {
            self.begins.push(UnixNanos::MAX);
            self.rows.push(0);
        }
        trace.into_iter().for_each(|key| {
            self.traces.entry(key).or_insert(journey);
        });
        request.into_iter().for_each(|key| {
            self.requests.entry(key).or_insert(journey);
        });
        let at = journey as usize;
        self.begins[at] = self.begins[at].min(time);
        self.rows[at] += 1;
        journey
    }
}
