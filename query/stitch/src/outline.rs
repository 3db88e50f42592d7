//! Stitches a journey from the outlines of its records, and then reads the whole records.
//!
//! An outline tells where a record belongs, without what the record says.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hasher as _;
use std::sync::Arc;

use needle_api::{CompletenessState, Journey, NodeLog};
use needle_model::{
    Coverage, ExcludedRecords, IdTerm, Log, ReadError, Record, RecordId, RecordPlace, SpanId,
    TraceId,
};
use twox_hash::XxHash3_64;

use crate::report::fold_copies;
use crate::{
    CollectedRecords, LogBodies, LogHeader, NodeRecords, RecordVisitor, SpanBody, StitchOptions,
    StitchedJourney, collect_records, explain_failure, stitch,
};

/// What journeys are read from.
pub trait JourneyReader {
    /// Gives every record that carries one of the terms and is not known; of more than `whole_max`
    /// some as outlines.
    fn by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        whole_max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Coverage, ReadError>;
    /// The whole records at some places.
    fn records_at(&self, places: &[RecordPlace]) -> Result<(Vec<Record>, Coverage), ReadError>;
}

/// A stitched journey, and what its records say as far as that is known.
pub struct JourneyOutline {
    /// Its nodes have no logs yet, and no spans that were not read.
    pub journey: Journey,
    /// The records of each node.
    pub records: Vec<NodeRecords>,
    /// The log records that were read whole.
    pub log_bodies: LogBodies,
    /// What was searched for.
    pub terms: Vec<IdTerm>,
    /// How many records were found.
    pub records_found: u64,
    /// What could not be read.
    pub failures: Vec<String>,
    /// Limits that were reached, in words.
    pub cut: Vec<String>,
}

/// The journey of an id, stitched from the outlines of its records. `None` when nothing carries the
/// id.
pub fn outline(
    read: &impl JourneyReader,
    id: &str,
    options: StitchOptions,
    whole_max: usize,
) -> Result<Option<JourneyOutline>, ReadError> {
    let mut collected = read_collected(read, id, whole_max)?;
    let stitched = stitch(id, &mut collected, options, Arc::default(), &mut |_| None);
    Ok(stitched.map(|stitched| JourneyOutline::of(stitched, collected)))
}

/// The outlines of all records that an id leads to.
pub fn read_collected(
    read: &impl JourneyReader,
    id: &str,
    whole_max: usize,
) -> Result<CollectedRecords, ReadError> {
    let mut collected =
        collect_records(id, |terms, known, take| read.by_ids(terms, known, whole_max, take))?;
    read_copies(read, &mut collected)?;
    Ok(collected)
}

impl JourneyOutline {
    /// Of lines that were stitched, and what is known of their records as a whole.
    pub fn of(
        StitchedJourney { journey, records, .. }: StitchedJourney,
        CollectedRecords { log_bodies, terms, records_found, failures, cut, .. }: CollectedRecords,
    ) -> JourneyOutline {
        JourneyOutline { journey, records, log_bodies, terms, records_found, failures, cut }
    }

    /// A hash of the tree and of the records on its nodes, the same on every machine.
    pub fn digest(&self) -> u64 {
        let mut hasher = XxHash3_64::new();
        for (node, records) in self.journey.nodes.iter().zip(&self.records) {
            let span = records.span_of(node);
            let sizes = [node.node_id.len(), node.depth, records.logs.len()].map(|it| it as u64);
            let own = [node.start.0, span.map_or(u64::MAX, |record_id| record_id.0)];
            let logs = records.logs.iter().map(|log| log.record_id.0);
            for number in sizes.into_iter().chain(own).chain(logs) {
                hasher.write(&number.to_le_bytes());
            }
            hasher.write(node.node_id.as_bytes());
        }
        hasher.finish()
    }

    /// All of it on one page, without a copy.
    pub fn into_page(self, read: &impl JourneyReader) -> Result<Journey, ReadError> {
        let JourneyOutline { journey, records, mut log_bodies, .. } = self;
        filled(read, journey, records, |record_id| log_bodies.remove(&record_id))
    }
}

/// Reads the whole of spans that share an id: whether they are copies is told by all that they say.
pub fn read_copies(
    read: &impl JourneyReader,
    collected: &mut CollectedRecords,
) -> Result<(), ReadError> {
    let mut by_id: HashMap<(Option<TraceId>, SpanId), usize, ahash::RandomState> =
        HashMap::default();
    let mut copies: BTreeSet<usize> = BTreeSet::new();
    for (index, span) in collected.spans.iter().enumerate() {
        if let Some(span_id) = span.span_id {
            let first = *by_id.entry((span.trace_id, span_id)).or_insert(index);
            copies.extend([first, index].into_iter().filter(|_| first != index));
        }
    }
    let outlines = copies.iter().filter_map(|index| match collected.spans[*index].body {
        SpanBody::OnDisk(place) => Some(place),
        SpanBody::Loaded(_) => None,
    });
    let mut found = LoadedRecords::read(read, outlines)?;
    for index in copies {
        let span = &mut collected.spans[index];
        if let Some(Record::Span(whole)) = found.records.remove(&span.record_id) {
            span.body = SpanBody::Loaded(whole);
        }
    }
    for failure in found.coverage.failures {
        if !collected.failures.contains(&failure) {
            collected.failures.push(failure);
        }
    }
    Ok(())
}

/// Whole records, by their numbers.
struct LoadedRecords {
    records: HashMap<RecordId, Record, ahash::RandomState>,
    coverage: Coverage,
}

impl LoadedRecords {
    fn read(
        read: &impl JourneyReader,
        places: impl Iterator<Item = RecordPlace>,
    ) -> Result<LoadedRecords, ReadError> {
        let wanted: Vec<RecordPlace> = places.collect();
        let (records, coverage) =
            if wanted.is_empty() { Default::default() } else { read.records_at(&wanted)? };
        Ok(LoadedRecords {
            records: records
                .into_iter()
                .map(|record| (record.common().record_id, record))
                .collect(),
            coverage,
        })
    }
}

/// Puts the whole records of a page into its nodes.
pub fn filled(
    read: &impl JourneyReader,
    mut journey: Journey,
    records: Vec<NodeRecords>,
    mut text: impl FnMut(RecordId) -> Option<Log>,
) -> Result<Journey, ReadError> {
    let logs = records.iter().flat_map(|records| &records.logs);
    let spans = records.iter().filter_map(|records| records.span_at.map(|(_, place)| place));
    let mut found = LoadedRecords::read(read, spans.chain(logs.filter_map(|log| log.place)))?;
    let mut missing = 0;
    for (node, NodeRecords { span_at, logs, .. }) in journey.nodes.iter_mut().zip(records) {
        if let Some((record_id, _)) = span_at {
            match found.records.remove(&record_id) {
                Some(Record::Span(span)) => node.span = Some(span),
                _ => missing += 1,
            }
        }
        let whole = |log: &LogHeader| {
            let record = text(log.record_id).map(Record::Log);
            let record = record.or_else(|| found.records.remove(&log.record_id))?;
            Some(NodeLog { record, inferred: log.placement.inference(), copies: Vec::new() })
        };
        node.logs = logs.iter().filter_map(whole).collect();
        missing += logs.len() - node.logs.len();
        fold_copies(node);
        explain_failure(node);
    }
    if missing > 0 {
        let failures = found.coverage.failures.join("; ");
        journey
            .head
            .completeness
            .reasons
            .push(format!("what {missing} records of this page say could not be read: {failures}"));
        journey.head.completeness.state = CompletenessState::Partial;
    }
    Ok(journey)
}
