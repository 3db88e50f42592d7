//! Tells the journeys of many ids apart without reading their records: it joins the
//! [id groups](super::id_groups) of the segments around a time range.

use std::cell::Cell;
use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::model::{CanonicalId, IdHash, RecordsView, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage, ReadError};

use super::id_groups::{self, IdGroups, Joiner};
use super::reader::BulkReader;
use super::unserved::Unserved;
use crate::limits::{
    BULK_JOURNEY_RECORDS, JOINED_MARGIN_NS, JOINED_RECORDS_PER_JOURNEY, JOINED_SEEDS_MIN,
};
use crate::rollups::reader::Reader;

/// The journeys of the ids around a time range.
pub(crate) struct JourneysById {
    joiner: Joiner,
    services: Vec<Arc<str>>,
    /// What could not be read, and the shards around the time range.
    pub(crate) coverage: Coverage,
}

/// A journey that each of its ids opens.
pub(crate) struct PlainJourney {
    /// No other journey has it.
    pub(crate) number: u32,
    pub(crate) unserved: Option<Unserved>,
}

impl JourneysById {
    /// Joins the ids for the journeys of so many seeds between two times. None if it is quicker to
    /// follow the ids of each seed, or if only that gives the journeys.
    pub(crate) fn around(
        read: &impl BulkReader,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
        seeds: u64,
    ) -> Result<Option<JourneysById>, ReadError> {
        let snapshot = read.snapshot();
        let start = start.map(|start| start.saturating_add_signed(-JOINED_MARGIN_NS));
        let end = end.map(|end| end.saturating_add_signed(JOINED_MARGIN_NS));
        if seeds < JOINED_SEEDS_MIN || read.until() < snapshot.next_record_id() {
            return Ok(None);
        }

        // The groups of all records are read, however short the range is.
        let count = |start, end| {
            snapshot.count(&Predicate::All, start, end, &|| read.is_cancelled()).map(|it| it.0)
        };
        let journeys = seeds.min(count(start, end)? / BULK_JOURNEY_RECORDS as u64);
        if count(None, None)? > journeys.saturating_mul(JOINED_RECORDS_PER_JOURNEY) {
            return Ok(None);
        }

        let mut joiner = Joiner::default();
        let Some(mut coverage) = add_groups(read, (start, end), &mut joiner, Joiner::add_all)?
        else {
            return Ok(None);
        };

        // A record at any other time can link two ids, or make one a hub.
        let before = start.map(|start| (None, Some(start)));
        let after = end.map(|end| (Some(end), None));
        for range in before.into_iter().chain(after) {
            let Some(other) = add_groups(read, range, &mut joiner, Joiner::mark_shared)? else {
                return Ok(None);
            };
            coverage.add_failures(other.failures);
        }

        let services = joiner.services.iter().map(|name| name.as_str().into()).collect();
        Ok(Some(JourneysById { joiner, services, coverage }))
    }

    /// The journey that an id opens. None if its ids have to be followed.
    pub(crate) fn of(&mut self, id: IdHash) -> Option<PlainJourney> {
        let (number, group) = self.joiner.group_of(id).filter(|(_, group)| !group.is_odd)?;
        let unserved = group.roles.unserved(|service| self.services.get(service as usize).cloned());
        Some(PlainJourney { number, unserved })
    }

    /// Passes the plain journeys of some seeds to `visit`, some of them several times. Returns the
    /// other seeds, or none if they are more than `others_max`.
    pub(crate) fn of_seeds(
        &mut self,
        read: &impl BulkReader,
        seeds: &Seeds,
        others_max: usize,
        visit: &mut dyn FnMut(PlainJourney),
    ) -> Result<Option<Seeds>, ReadError> {
        let cancelled = || read.is_cancelled();
        let reader = Reader::new(read.snapshot(), &cancelled, (seeds.start, seeds.end));
        let mut has_others = false;
        id_groups::read(&reader, &seeds.predicate, &mut |groups| {
            // A group without roles is only the name of a session.
            for (_, mut ids) in groups.iter().filter(|(group, _)| group.roles.has_records()) {
                match ids.next().and_then(|id| self.of(id)) {
                    Some(journey) => visit(journey),
                    None => has_others = true,
                }
            }
        })?;

        let mut others = Vec::new();
        if has_others {
            let Seeds { predicate, start, end } = seeds;
            let columns = &[
                column::RECORD_ID,
                column::TIMESTAMP,
                column::TRACE_ID,
                column::REQUEST_ID,
                column::MORE_IDS,
            ];
            let scan = ColumnScan {
                predicate,
                start: *start,
                end: *end,
                columns,
                attributes: &[],
                also: None,
            };
            reader.run(&scan, &mut |view, rows| {
                for row in rows.iter().map(|row| *row as usize) {
                    if others.len() <= others_max
                        && opening_hash(view, row).is_some_and(|id| self.of(id).is_none())
                    {
                        others.push((view.record_id(row), view.time(row)));
                    }
                }
            })?;
        }
        self.coverage.include(reader.coverage());
        Ok((others.len() <= others_max).then(|| {
            let predicate = Predicate::Among(Arc::new(others.into_iter().collect()));
            Seeds { predicate, start: None, end: None }
        }))
    }
}

/// Passes the id groups between two times to a joiner. None if it can then tell no journeys.
fn add_groups(
    read: &impl BulkReader,
    range: (Option<UnixNanos>, Option<UnixNanos>),
    joiner: &mut Joiner,
    add: fn(&mut Joiner, &IdGroups),
) -> Result<Option<Coverage>, ReadError> {
    let bytes_max = read.graph_bytes_max();
    let gives_up = Cell::new(false);
    let stops = || gives_up.get() || read.is_cancelled();
    let reader = Reader::new(read.snapshot(), &stops, range);
    let outcome = id_groups::read(&reader, &Predicate::All, &mut |groups| {
        add(joiner, groups);
        gives_up.set(joiner.has_partial_ids || joiner.bytes() > bytes_max);
    });
    if gives_up.get() {
        return Ok(None);
    }
    outcome.map(|()| Some(reader.coverage()))
}

fn opening_hash(view: &RecordsView<'_>, row: usize) -> Option<IdHash> {
    let request = || view.request_ids(row).find_map(CanonicalId::of);
    Some(view.trace_id(row).map(CanonicalId::of_trace).or_else(request)?.key())
}
