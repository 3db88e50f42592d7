//! Stitches journeys, and reduces each to a request with its visits.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::model::labels::{LabelSourceReader, label_keys};
use needle_storage::model::{RecordId, Signal, SpanKind, StatusCode, UnixNanos};
use needle_storage::predicate::{DurationReader, IdKind, Predicate};
use needle_storage::{ColumnScan, Coverage, ReadError};

use super::causes::{
    Failure, FailureKind, FailureSign, Name, Names, RecordKey, Request, RequestNode, Visit, visits,
};
use super::details::{ATTRIBUTES, COLUMNS, DetailReader, Details};
use super::slices::RecordCounter;
use super::source::Source;
use crate::journey::bulk::{self, BulkJourney, BulkReader, Detail, Unserved};
use crate::response::Node;
use crate::rollups::totals::HAS_DURATION;
use crate::stitch::NodeRecords;

/// Exporters send a span some seconds after its end, and log shippers may take longer.
pub(super) const ARRIVAL_NS: u64 = 30_000_000_000;

type DetailsById = HashMap<RecordId, Details, ahash::RandomState>;

/// A request as it was read: with the time of its first matching record, and the weight 1.
#[derive(Clone)]
pub(super) struct Read {
    pub(super) request: Request,
    /// How many of its records match the query.
    pub(super) matches: u64,
    pub(super) end: UnixNanos,
    pub(super) unserved: Option<Unserved>,
}

pub(super) struct RequestReader<'a, R> {
    pub(super) reader: &'a R,
    pub(super) predicate: &'a Predicate,
    pub(super) now: UnixNanos,
    pub(super) new_errors: &'a HashSet<RecordId, ahash::RandomState>,
    pub(super) names: Names,
    pub(super) coverage: Coverage,
}

impl<'a, R: BulkReader> RequestReader<'a, R> {
    pub(super) fn new(
        source: &'a Source<'a, R>,
        new_errors: &'a HashSet<RecordId, ahash::RandomState>,
        coverage: Coverage,
    ) -> RequestReader<'a, R> {
        let Source { reader, predicate, now, .. } = source;
        RequestReader {
            reader,
            predicate,
            now: *now,
            new_errors,
            names: Names::default(),
            coverage,
        }
    }

    /// A reader of the same requests from other records. It has no names yet.
    pub(super) fn beside<'b>(&'b self, reader: &'b R) -> RequestReader<'b, R> {
        RequestReader { reader, names: Names::default(), coverage: Coverage::default(), ..*self }
    }

    pub(super) fn counter(&mut self) -> RecordCounter<'_, R> {
        RecordCounter { reader: self.reader, coverage: &mut self.coverage }
    }

    /// The requests of some records.
    pub(super) fn of_records(&mut self, records: &[RecordKey]) -> Result<Vec<Read>, ReadError> {
        if records.is_empty() {
            return Ok(Vec::new());
        }
        let predicate = Predicate::Among(Arc::new(records.iter().copied().collect()));
        let seeds = Seeds { predicate, start: None, end: None };
        let mut all = self.without_ids(&seeds)?;
        all.extend(self.journeys(&seeds, UnixNanos::MIN)?);
        Ok(all)
    }

    /// The journeys of some seeds that have no record before `earliest`.
    pub(super) fn journeys(
        &mut self,
        seeds: &Seeds,
        earliest: UnixNanos,
    ) -> Result<Vec<Read>, ReadError> {
        let reader = self.reader;
        let detail = (Detail::OwnTree(self.now), &Predicate::All);
        let mut all = Vec::new();
        let mut take = |mut journeys: Vec<BulkJourney>| {
            journeys.retain(|it| it.members.iter().all(|member| member.time >= earliest));
            let details = self.details(&journeys)?;
            all.extend(journeys.into_iter().filter_map(|journey| self.request(journey, &details)));
            Ok::<(), ReadError>(())
        };
        let coverage = bulk::journeys_from(reader, (seeds, earliest), detail, &mut take)?;
        self.coverage.include(coverage);
        Ok(all)
    }

    fn details(&mut self, journeys: &[BulkJourney]) -> Result<DetailsById, ReadError> {
        let members = journeys.iter().flat_map(|journey| &journey.members);
        let among = Arc::new(members.map(|member| (member.record_id, member.time)).collect());
        let scan = ColumnScan {
            predicate: &Predicate::Among(among),
            start: None,
            end: None,
            columns: &COLUMNS,
            attributes: &ATTRIBUTES,
            also: Some(self.predicate),
        };
        let mut found = DetailsById::default();
        let names = &mut self.names;
        let coverage = self.reader.scan(&scan, &mut |view, rows| {
            let mut reader = DetailReader::new(view, self.new_errors);
            let matching = self.predicate.select(view, rows);
            for row in rows {
                let is_match = matching.binary_search(row).is_ok();
                let row = *row as usize;
                let step = view.message(row).map_or(Name::NONE, |message| names.step(&message));
                let details = reader.read(row, is_match, names);
                found.insert(view.record_id(row), Details { step, ..details });
            }
        })?;
        self.coverage.add_failures(coverage.failures);
        Ok(found)
    }

    fn request(&mut self, journey: BulkJourney, details: &DetailsById) -> Option<Read> {
        let is_match = |id| details.get(id).is_some_and(|details| details.is_match);
        let matching = journey.members.iter().filter(|it| is_match(&it.record_id));
        let time = matching.clone().map(|member| member.time).min()?;
        let tree = journey.tree.as_ref()?;
        let nodes = tree.journey.nodes.iter().zip(&tree.records);
        let nodes =
            Vec::from_iter(nodes.map(|node| request_node(node, time, details, &mut self.names)));
        let customers = journey.members.iter().filter_map(|member| {
            let customer = details.get(&member.record_id)?.customer;
            customer.is_some().then_some(((member.time, member.record_id), customer))
        });
        let mut records = Vec::from_iter(journey.members.iter().map(|member| member.record_id));
        records.sort_unstable();
        let request = Request {
            id: journey.id.as_str().into(),
            time,
            duration_ns: journey.extent.1.since(journey.extent.0),
            weight: 1.0,
            customer: customers.min_by_key(|(order, _)| *order).map_or(Name::NONE, |it| it.1),
            is_arriving: journey.extent.1.0.abs_diff(self.now.0) < ARRIVAL_NS,
            visits: visits(&nodes),
            records,
            ..Request::default()
        };
        let matches = matching.count() as u64;
        Some(Read { request, matches, end: journey.extent.1, unserved: journey.unserved })
    }

    /// The logs without ids among some seeds. Each counts as a request.
    pub(super) fn without_ids(&mut self, seeds: &Seeds) -> Result<Vec<Read>, ReadError> {
        let no_id = Predicate::Not(Box::new(Predicate::HasId(IdKind::Any)));
        let tests = vec![Predicate::Signal(Signal::Logs), seeds.predicate.clone(), no_id];
        let scan = ColumnScan {
            predicate: &Predicate::And(tests),
            start: seeds.start,
            end: seeds.end,
            columns: &COLUMNS,
            attributes: &Vec::from_iter(ATTRIBUTES.iter().copied().chain(label_keys())),
            also: Some(&HAS_DURATION),
        };
        let mut all = Vec::new();
        let names = &mut self.names;
        let coverage = self.reader.scan(&scan, &mut |view, rows| {
            let mut reader = DetailReader::new(view, self.new_errors);
            let durations = DurationReader::new(view);
            let labels = LabelSourceReader::new(view);
            for row in rows.iter().map(|row| *row as usize) {
                let Details { process, customer, failure, error, .. } =
                    reader.read(row, true, names);
                let reported = error.or(failure).or_else(|| reader.warning(row, names));
                let time = view.time(row);
                let duration_ns = durations.get(row).unwrap_or(0);
                let label = labels.get(row).label();
                let has_broken = failure.is_some_and(|failure| !failure.is_rejection());
                let visit = Visit {
                    service: names.of(view.service(row)),
                    operation: names.of(label.as_deref().unwrap_or_default()),
                    process,
                    record: (view.record_id(row), time),
                    is_match: true,
                    duration_ns,
                    own_ns: duration_ns,
                    records: 1,
                    failures: Vec::from_iter(reported),
                    has_failed: error.or(failure).is_some(),
                    has_broken,
                    // Without an id, only an access line is a request.
                    is_failed_request: has_broken && label.is_some(),
                    ..Visit::default()
                };
                let visits = vec![visit];
                let request = Request {
                    time,
                    duration_ns,
                    weight: 1.0,
                    customer,
                    visits,
                    records: vec![view.record_id(row)],
                    ..Request::default()
                };
                all.push(Read { request, matches: 1, end: time, unserved: None });
            }
        })?;
        self.coverage.include(coverage);
        Ok(all)
    }
}

/// The values of `own_time()` for the seeds of a journey. The first record of a visit has its own
/// time, and a call has its time outside of the callee, or of the shortest of several.
pub(crate) fn own_times(journey: &BulkJourney) -> Vec<(RecordId, i64)> {
    let Some(tree) = &journey.tree else { return Vec::new() };
    let mut names = Names::default();
    let details = DetailsById::default();
    let nodes = tree.journey.nodes.iter().zip(&tree.records);
    let nodes = nodes.map(|node| request_node(node, journey.extent.0, &details, &mut names));
    let mut times: HashMap<RecordId, i64, ahash::RandomState> = HashMap::default();
    for visit in visits(&Vec::from_iter(nodes)) {
        times.insert(visit.record.0, visit.own_ns);
        times.extend(visit.outside_calls.iter().map(|call| (call.record.0, call.duration_ns)));
        if let Some(call) = visit.call.filter(|call| !call.is_message) {
            let longest = times.entry(call.record.0).or_default();
            *longest = call.gap_ns.max(*longest);
        }
    }
    let seeds = journey.members.iter().filter(|member| member.is_seed);
    seeds.filter_map(|seed| Some((seed.record_id, *times.get(&seed.record_id)?))).collect()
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
    let (thrown, errors): (Vec<_>, Vec<_>) =
        errors.partition(|it| it.sign == FailureSign::Exception);
    let is_failed = node.status == StatusCode::ERROR;
    let mut of_logs = logs().filter_map(|(_, log)| log.failure);
    let failure = if node.is_span {
        // A span that states no outcome has that of its access line.
        let is_request = is_failed && node.kind == SpanKind::SERVER;
        let of_line = || of_logs.find(|it| is_request && it.kind == FailureKind::Status);
        let is_call = matches!(node.kind, SpanKind::CLIENT | SpanKind::PRODUCER);
        match (own.failure.or_else(of_line), thrown.first()) {
            (Some(own), Some(log)) if is_call && !own.is_rejection() => Some(with_texts(own, log)),
            (failure, _) => failure,
        }
    } else {
        of_logs.next()
    };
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
        is_proxy: records.is_proxy,
        upstream: records.upstream.as_deref().map_or(Name::NONE, |it| names.address(it)),
        is_job: records.is_job,
        is_span: node.is_span,
        record,
        is_match: own.is_match,
        process: own.process,
        target: node.target.as_deref().map_or(Name::NONE, |target| names.target(target)),
        target_kind: node.target_kind,
        statement: own.statement,
        is_duplicate: node.is_duplicate(),
        link: own.link,
        failure,
        is_failed,
        logs: logs().map(|(time, log)| (corrected(time), log.step)).collect(),
        logged_errors: errors.into_iter().chain(own.error.filter(|_| node.is_span)).collect(),
    }
}

/// The failure of a span with what an exception in its logs says, as if that were its event.
fn with_texts(of_span: Failure, of_log: &Failure) -> Failure {
    let Failure { kind, sign, code, record, is_match, .. } = of_span;
    let is_overload = of_span.is_overload || of_log.is_overload;
    Failure { kind, sign, code, record, is_match, is_overload, reason: Name::NONE, ..*of_log }
}
