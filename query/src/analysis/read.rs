//! Reads the requests of the periods: all of them, or those that begin in a sample of slices.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::model::{RecordId, Signal, UnixNanos};
use needle_storage::predicate::{DurationReader, IdKind, Predicate};
use needle_storage::{ColumnScan, Coverage, ReadError};

use super::causes::{Name, Names, Periods, Request, RequestNode, Timeline, Visit, visits};
use super::details::{ATTRIBUTES, COLUMNS, DetailReader, Details};
use super::slices::{Counter, Slicer};
use crate::journey::bulk::{self, BulkJourney, BulkReader, Detail};
use crate::response::Node;
use crate::rollups::totals::HAS_DURATION;
use crate::stitch::NodeRecords;

/// The slices of the range, of the period before it, and of each older one.
const SLICES: [u64; 3] = [30, 10, 2];
/// Their shares of the budget.
const BUDGET_PARTS: [u64; 3] = [1, 2, 12];
/// Exporters send a span some seconds after its end, and log shippers may take longer.
const ARRIVAL_NS: u64 = 30_000_000_000;
/// What is assumed before a slice has shown it.
const RECORDS_PER_MATCH: u64 = 16;

/// The number of records that are read of the time range.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget(pub(crate) u64);

/// Where the requests come from.
pub(crate) struct Source<'a, R> {
    pub(crate) reader: &'a R,
    /// The requests have a record that matches it.
    pub(crate) predicate: Predicate,
    pub(crate) budget: Budget,
    pub(crate) now: UnixNanos,
    pub(crate) is_late: &'a dyn Fn() -> bool,
}

pub(super) struct Sample {
    pub(super) timeline: Timeline,
    pub(super) coverage: Coverage,
    /// Whether slices were left out at the deadline.
    pub(super) is_cut: bool,
}

type DetailsById = HashMap<RecordId, Details, ahash::RandomState>;

struct Collector<'a, R> {
    source: &'a Source<'a, R>,
    names: Names,
    requests: Vec<Request>,
    coverage: Coverage,
    /// The records of all journeys so far, and the matches that have led to them.
    records: u64,
    matches: u64,
}

pub(super) fn sample(
    source: &Source<'_, impl BulkReader>,
    periods: Periods,
) -> Result<Sample, ReadError> {
    let (names, requests, coverage) = Default::default();
    let mut all = Collector { source, names, requests, coverage, records: 0, matches: 0 };
    let mut slicers = Vec::new();
    for (at, period) in [&periods.range].into_iter().chain(&periods.others).enumerate() {
        let size = (SLICES[at.min(2)], source.budget.0 / BUDGET_PARTS[at.min(2)]);
        slicers.push(Slicer::new(&mut all.counter(), period.clone(), size)?);
    }
    // The periods take turns, so that each has a part of its slices at a deadline.
    let turns = slicers.iter().flat_map(|slicer| (0..slicer.buckets).map(move |at| (at, slicer)));
    let mut turns: Vec<(u64, &Slicer)> = turns.collect();
    turns.sort_by_key(|(number, _)| number.reverse_bits());
    let mut slices = Vec::new();
    for (number, slicer) in turns.iter().take_while(|_| !(source.is_late)()) {
        let records_per_match = all.records_per_match();
        let (slice, weight) =
            slicer.slice(&mut all.counter(), *number, (&source.predicate, records_per_match))?;
        all.read_journeys(&slice, weight)?;
        all.read_logs_without_ids(&slice, weight)?;
        slices.push(slice);
    }
    let (is_cut, coverage) = (slices.len() < turns.len(), all.coverage);
    Ok(Sample {
        timeline: Timeline::new(all.names, all.requests, periods, slices),
        coverage,
        is_cut,
    })
}

impl<R: BulkReader> Collector<'_, R> {
    fn counter(&mut self) -> Counter<'_, R> {
        Counter { reader: self.source.reader, coverage: &mut self.coverage }
    }

    fn records_per_match(&self) -> u64 {
        match self.source.predicate {
            Predicate::All => 1,
            _ => self.records.checked_div(self.matches).unwrap_or(RECORDS_PER_MATCH).max(1),
        }
    }

    /// Adds the requests whose first match is in a slice. So a long one is not more likely.
    fn read_journeys(&mut self, slice: &Range<UnixNanos>, weight: f32) -> Result<(), ReadError> {
        let Source { reader, predicate, now, .. } = self.source;
        let (start, end) = (Some(slice.start), Some(slice.end));
        let mut seeds = Seeds { predicate: predicate.clone(), start, end };
        if weight > 1.0 {
            let (first, matches) = self.counter().first_matches(predicate, slice)?;
            (seeds.predicate, self.matches) = (first, self.matches + matches);
        }
        let earliest =
            if matches!(predicate, Predicate::All) { slice.start } else { UnixNanos::MIN };
        let mut take = |mut journeys: Vec<BulkJourney>| {
            let members = || journeys.iter().flat_map(|journey| &journey.members);
            self.records += members().count() as u64;
            self.matches += members().filter(|it| it.is_seed && weight <= 1.0).count() as u64;
            journeys.retain(|it| it.members.iter().all(|member| member.time >= earliest));
            let details = self.details(&journeys)?;
            for journey in &journeys {
                let is_match = |id| details.get(id).is_some_and(|details| details.is_match);
                let matching = journey.members.iter().filter(|it| is_match(&it.record_id));
                let time = matching.map(|member| member.time).min().filter(|it| slice.contains(it));
                let request = time.and_then(|time| self.request(journey, time, &details));
                self.requests.extend(request.map(|request| Request { weight, ..request }));
            }
            Ok::<(), ReadError>(())
        };
        let detail = (Detail::OwnTree(*now), &Predicate::All);
        let coverage = bulk::journeys_from(*reader, (&seeds, earliest), detail, &mut take)?;
        self.coverage.include(coverage);
        Ok(())
    }

    fn details(&mut self, journeys: &[BulkJourney]) -> Result<DetailsById, ReadError> {
        let members = journeys.iter().flat_map(|journey| &journey.members);
        let among = Arc::new(members.map(|member| (member.record_id, member.time)).collect());
        let (predicate, also) = (&Predicate::Among(among), &self.source.predicate);
        let (columns, attributes) = (&COLUMNS, &ATTRIBUTES[..]);
        let scan =
            ColumnScan { predicate, start: None, end: None, columns, attributes, also: Some(also) };
        let (mut found, names) = (DetailsById::default(), &mut self.names);
        let coverage = self.source.reader.scan(&scan, &mut |view, rows| {
            let (mut reader, matching) = (DetailReader::new(view), also.select(view, rows));
            for row in rows {
                let (is_match, row) = (matching.binary_search(row).is_ok(), *row as usize);
                let step = view.body(row).map_or(Name::NONE, |body| names.step(body));
                found.insert(
                    view.record_id(row),
                    Details { step, ..reader.read(row, is_match, names) },
                );
            }
        })?;
        self.coverage.add_failures(coverage.failures);
        Ok(found)
    }

    fn request(
        &mut self,
        journey: &BulkJourney,
        time: UnixNanos,
        details: &DetailsById,
    ) -> Option<Request> {
        let tree = journey.tree.as_ref()?;
        let nodes = tree.journey.nodes.iter().zip(&tree.records);
        let nodes: Vec<RequestNode> =
            nodes.map(|node| request_node(node, time, details, &mut self.names)).collect();
        Some(Request {
            id: journey.id.as_str().into(),
            time,
            duration_ns: journey.extent.1.since(journey.extent.0),
            weight: 1.0,
            is_arriving: journey.extent.1.0.abs_diff(self.source.now.0) < ARRIVAL_NS,
            visits: visits(&nodes),
        })
    }

    /// Each of them counts as a request.
    fn read_logs_without_ids(
        &mut self,
        slice: &Range<UnixNanos>,
        weight: f32,
    ) -> Result<(), ReadError> {
        let no_id = Predicate::Not(Box::new(Predicate::HasId(IdKind::Any)));
        let all = vec![Predicate::Signal(Signal::Logs), self.source.predicate.clone(), no_id];
        let scan = ColumnScan {
            predicate: &Predicate::And(all),
            start: Some(slice.start),
            end: Some(slice.end),
            columns: &COLUMNS,
            attributes: &ATTRIBUTES,
            also: Some(&HAS_DURATION),
        };
        let (names, requests) = (&mut self.names, &mut self.requests);
        let coverage = self.source.reader.scan(&scan, &mut |view, rows| {
            let (mut reader, durations) = (DetailReader::new(view), DurationReader::new(view));
            for row in rows.iter().map(|row| *row as usize) {
                let Details { instance, failure, error, .. } = reader.read(row, true, names);
                let (time, duration_ns) = (view.time(row), durations.get(row).unwrap_or(0));
                let visit = Visit {
                    service: names.of(view.service(row)),
                    instance,
                    record: (view.record_id(row), time),
                    is_match: true,
                    duration_ns,
                    own_ns: duration_ns,
                    failures: Vec::from_iter(error.or(failure)),
                    ..Visit::default()
                };
                requests.push(Request {
                    time,
                    duration_ns,
                    weight,
                    visits: vec![visit],
                    ..Request::default()
                });
            }
        })?;
        self.coverage.include(coverage);
        Ok(())
    }
}

/// Its times count from `zero`.
fn request_node(
    (node, records): (&Node, &NodeRecords),
    zero: UnixNanos,
    details: &DetailsById,
    names: &mut Names,
) -> RequestNode {
    let of = |record_id| details.get(&record_id).copied().unwrap_or_default();
    let corrected = |time: UnixNanos| time.since(zero).saturating_add(records.offset_ns);
    let span = records.span_of(node).map(|record_id| (record_id, node.start));
    let first_log = records.logs.first().map(|log| (log.record_id, log.time));
    let record = span.or(first_log).unwrap_or_default();
    let (own, start) = (of(record.0), corrected(node.start));
    let logs = || records.logs.iter().map(|log| (log.time, of(log.record_id)));
    let errors = logs().filter_map(|(_, log)| log.error);
    let is_named = node.is_span || records.is_request;
    let [name, step] = [&node.name, &node.label].map(|text| match is_named {
        true => names.operation(text),
        false => Name::NONE,
    });
    RequestNode {
        depth: node.depth,
        service: names.of(&node.service),
        name,
        step,
        kind: node.kind,
        time: start..start.saturating_add(node.duration_ns.max(0)),
        is_missing: node.missing,
        is_span: node.is_span,
        record,
        is_match: own.is_match,
        instance: own.instance,
        peer: own.peer,
        failure: if node.is_span { own.failure } else { logs().find_map(|(_, log)| log.failure) },
        logs: logs().map(|(time, log)| (corrected(time), log.step)).collect(),
        logged_errors: errors.chain(own.error.filter(|_| node.is_span)).collect(),
    }
}
