//! Fills an [`IdGraph`]: with the seeds, and then round by round with the records of their ids.

use std::cell::Cell;
use std::ops::Range;

use needle_sql::steps::Seeds;
use needle_storage::model::conventions::duration_keys;
use needle_storage::model::{Attributes, RecordId, RecordsView, Signal, UnixNanos, column};
use needle_storage::{ColumnScan, IdScan, ReadError, RecordPlace};

use super::id_graph::{GraphRecord, IdGraph, RawIds};
use super::reader::{BulkReader, Reading};
use super::sessions::SessionReader;
use super::unserved::Role;
use crate::limits::CLOSE_ROUNDS_MAX;
use crate::stitch::{LOG_KEYS, RecordBits, SESSION_KEYS, request_range_of};

const COLUMNS: [&str; 10] = [
    column::KIND,
    column::SERVICE_NAME,
    column::RECORD_ID,
    column::TRACE_ID,
    column::SPAN_ID,
    column::PARENT_SPAN_ID,
    column::REQUEST_ID,
    column::MORE_IDS,
    column::DURATION,
    column::RESOURCE,
];

/// What the rows of a scan are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rows {
    /// New seeds.
    Seeds,
    /// Some records of a period, among which are all its seeds.
    WithSeeds,
    /// All records of a period.
    All,
    /// Records that may have a wanted key.
    Candidates,
}

/// A graph that is being filled.
pub(super) struct Loader<'a, R> {
    read: &'a Reading<'a, R>,
    pub(super) graph: IdGraph,
    /// The seeds whose journeys are not told yet.
    seeds: &'a mut RecordBits,
    /// The records in the graph, except those of `loaded`.
    seen: RecordBits,
    /// The graph has all records of this period.
    loaded: Range<UnixNanos>,
    /// Loading ends if the graph needs more memory.
    bytes_max: usize,
    /// Whether the extents include the durations that log records state.
    has_durations: bool,
}

impl<'a, R: BulkReader> Loader<'a, R> {
    pub(super) fn new(
        read: &'a Reading<'a, R>,
        seeds: &'a mut RecordBits,
        bytes_max: usize,
        has_durations: bool,
    ) -> Loader<'a, R> {
        let (graph, seen) = Default::default();
        let loaded = UnixNanos::MIN..UnixNanos::MIN;
        Loader { read, graph, seeds, seen, loaded, bytes_max, has_durations }
    }

    fn attributes(&self) -> &'static [&'static str] {
        if self.has_durations { &LOG_KEYS } else { &SESSION_KEYS }
    }

    /// Adds the records that match. False if they are more than `records_max`, or too large.
    pub(super) fn scan(
        &mut self,
        wanted: &Seeds,
        rows: Rows,
        records_max: usize,
    ) -> Result<bool, ReadError> {
        let Seeds { predicate, start, end } = wanted;
        let (columns, attributes) = (&COLUMNS, self.attributes());
        let look =
            ColumnScan { predicate, start: *start, end: *end, columns, attributes, also: None };
        if rows == Rows::All {
            self.loaded = start.unwrap_or(UnixNanos::MIN)..end.unwrap_or(UnixNanos::MAX);
        }
        let is_full = Cell::new(false);
        self.read.unless(&|| is_full.get(), |snapshot, cancelled| {
            snapshot.scan_places(&look, cancelled, &mut |view, numbers, places| {
                if is_full.get() || self.graph.records.len() + numbers.len() > records_max {
                    return is_full.set(true);
                }
                self.add(view, numbers.iter().zip(places), rows);
                is_full.set(self.graph.bytes() > self.bytes_max);
            })
        })
    }

    /// Follows ids until nothing is new. False if the graph becomes too large.
    pub(super) fn close(&mut self) -> Result<bool, ReadError> {
        let is_full = Cell::new(false);
        let snapshot = self.read.reader.snapshot();
        let is_loaded = |(first, last)| self.loaded.contains(&first) && self.loaded.contains(&last);
        let has_all =
            !snapshot.notes_reads() && is_loaded(snapshot.time_bounds().unwrap_or_default());
        for _ in 0..CLOSE_ROUNDS_MAX {
            self.read.check()?;
            self.graph.expand();
            let keys = self.graph.next_keys();
            if keys.is_empty() {
                break;
            }
            if has_all {
                continue;
            }
            let terms: Vec<_> = keys.iter().map(|key| self.graph.key(*key).0.term()).collect();
            let (except, attributes) = (self.loaded.clone(), self.attributes());
            let look = IdScan { terms: &terms, except, columns: &COLUMNS, attributes };
            let fits = self.read.unless(&|| is_full.get(), |snapshot, cancelled| {
                snapshot.scan_by_ids(&look, cancelled, &mut |view, numbers, places| {
                    self.add(view, numbers.iter().zip(places), Rows::Candidates);
                    is_full.set(self.graph.bytes() > self.bytes_max);
                })
            })?;
            if !fits {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn add<'r>(
        &mut self,
        view: &RecordsView<'_>,
        rows: impl Iterator<Item = (&'r u32, &'r RecordPlace)>,
        kind: Rows,
    ) {
        let until = self.read.reader.until();
        let mut sessions = SessionReader::of(view);
        let extents = ExtentReader::of(view, self.has_durations);
        let mut services = vec![None; view.services().map_or(0, |names| names.texts())];
        // Rows with the same ids follow each other, so they are looked up once.
        let (mut raw, mut last) = (Vec::new(), Vec::new());
        let (mut is_wanted, mut known_set) = (false, None);
        for (row, place) in rows.map(|(row, place)| (*row as usize, *place)) {
            RawIds::write(&mut raw, view.trace_id(row), view.request_ids(row));
            if raw != last {
                std::mem::swap(&mut raw, &mut last);
                is_wanted = kind != Rows::Candidates || self.graph.wants(RawIds(&last));
                known_set = None;
            }
            let (record_id, span_id) = (view.record_id(row), view.span_id(row));
            let is_named =
                kind == Rows::Candidates && span_id.is_some_and(|id| self.graph.wants_span(id));
            let has_id = last.len() > 16 || RawIds(&last).trace_id().is_some() || span_id.is_some();
            if !(is_wanted || is_named) || !has_id || record_id >= until {
                continue;
            }
            if kind != Rows::All && !self.seen.insert(record_id) {
                continue;
            }
            let set = *known_set.get_or_insert_with(|| self.graph.set_of(RawIds(&last)));
            let service = match view.services().and_then(|names| names.code(row)) {
                Some(code) => {
                    *services[code].get_or_insert_with(|| self.graph.service(view.service(row)))
                }
                None => self.graph.service(""),
            };
            let parent = view.parent_span_id(row);
            self.graph.records.push(GraphRecord {
                record_id,
                time: view.time(row),
                place,
                span_id: span_id.unwrap_or(GraphRecord::NO_SPAN),
                parent: parent.unwrap_or(GraphRecord::NO_SPAN),
                set,
                service,
                is_span: view.signal == Signal::Spans,
                role: Role::of_row(view, row),
            });
            sessions.read(row, |id| _ = self.graph.sessions.insert(id));
            let (start, end) = extents.read(row);
            let extent = &mut self.graph.sets[set as usize].extent;
            *extent = (extent.0.min(start), extent.1.max(end));
            self.note_seed(record_id, set, kind);
        }
    }

    fn note_seed(&mut self, record_id: RecordId, set: u32, kind: Rows) {
        if kind == Rows::Seeds {
            self.seeds.insert(record_id);
        }
        let own = &mut self.graph.sets[set as usize];
        if !own.is_opened && self.seeds.contains(record_id) {
            own.has_seed = true;
            if kind != Rows::Candidates {
                self.graph.reach(set);
            }
        }
    }
}

/// Reads when the rows of a view begin and end.
struct ExtentReader<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The positions of the separate columns of durations; none if those of logs do not count.
    duration_columns: Option<Vec<usize>>,
}

impl<'v, 'a> ExtentReader<'v, 'a> {
    fn of(view: &'v RecordsView<'a>, has_durations: bool) -> ExtentReader<'v, 'a> {
        let columns = view.attribute_columns().iter().enumerate();
        let columns = columns.filter(|(_, column)| is_duration_key(column.key)).map(|(at, _)| at);
        let has_durations = has_durations && view.signal == Signal::Logs;
        ExtentReader { view, duration_columns: has_durations.then(|| columns.collect()) }
    }

    fn read(&self, row: usize) -> (UnixNanos, UnixNanos) {
        let view = self.view;
        let time = view.time(row);
        let states_duration = self.duration_columns.as_ref().is_some_and(|columns| {
            columns.iter().any(|at| view.attribute_columns()[*at].get(row).is_some())
                || view.other_attributes(row).any(|(key, _)| is_duration_key(key))
        });

        // The span that a log record names covers its work.
        if states_duration && view.span_id(row).is_none() {
            let all = view.attributes(row).filter(|(key, _)| LOG_KEYS.binary_search(key).is_ok());
            let all: Attributes = all.map(|(key, it)| (key.to_owned(), it.to_value())).collect();
            return request_range_of(time, &all);
        }
        (time, time.saturating_add_signed(view.duration_ns(row).unwrap_or(0).max(0)))
    }
}

fn is_duration_key(key: &str) -> bool {
    duration_keys().any(|own| own == key)
}
