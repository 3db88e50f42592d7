//! Stitches a journey from the outlines of its records.
//!
//! An outline tells where a record belongs, without what the record says.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hasher as _;
use std::num::NonZeroU64;
use std::sync::Arc;

use needle_api::{Journey, add_new};
use needle_model::{
    Coverage, ExcludedRecords, IdTerm, PlacedRecords, ReadError, Record, RecordId, RecordPlace,
    Span, SpanId, TraceId,
};
use twox_hash::XxHash3_64;

use crate::collect::LineText;
use crate::limits::COMPARED_SPAN_BYTES_MAX;
use crate::{
    CollectedRecords, JourneyLimit, LogBodies, NodeRecords, RecordVisitor, SpanBody, StitchOptions,
    StitchedJourney, collect_beside, stitch,
};

/// What journeys are read from.
pub trait JourneyReader {
    /// Gives every record that carries one of the terms and is not known. At most `whole_max` of
    /// them, and half a page, are whole. The others are outlines.
    fn by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        whole_max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Coverage, ReadError>;
    /// A page of the whole records at some places.
    fn records_at(&self, places: &[RecordPlace]) -> Result<PlacedRecords, ReadError>;
    /// The size of a page, by [`Record::page_bytes`].
    fn page_bytes_max(&self) -> usize {
        usize::MAX
    }
    /// The memory that a journey may take.
    fn limit(&self) -> JourneyLimit {
        JourneyLimit::default()
    }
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
    let stitched = stitch(id, &mut collected, options, Arc::default(), &mut ());
    Ok(stitched.map(|stitched| JourneyOutline::of(stitched, collected)))
}

/// The outlines of all records that an id leads to.
pub fn read_collected(
    read: &impl JourneyReader,
    id: &str,
    whole_max: usize,
) -> Result<CollectedRecords, ReadError> {
    let mut whole_bytes = 0;
    let mut collected = collect_beside(id, &|_| false, &read.limit(), |terms, known, take| {
        // The whole records of all rounds fit on one page.
        let whole_max = if whole_bytes <= read.page_bytes_max() / 2 { whole_max } else { 0 };
        read.by_ids(terms, known, whole_max, &mut |record, place| {
            whole_bytes += if place.is_none() { record.page_bytes() } else { 0 };
            take(record, place);
        })
    })?;
    read_copies(read, &mut collected)?;
    read_texts(read, &mut [&mut collected])?;
    Ok(collected)
}

/// Reads what the logs of some journeys say, as far as their trees need it and only outlines were
/// read. Returns what could not be read, which the journeys note too.
pub fn read_texts(
    read: &impl JourneyReader,
    journeys: &mut [&mut CollectedRecords],
) -> Result<Vec<String>, ReadError> {
    let mut places = Vec::from_iter(journeys.iter().flat_map(|it| it.places_of_texts()));
    places.sort_unstable();
    places.dedup();

    let (mut texts, mut failures) = (HashMap::default(), Vec::new());
    let mut unread = &places[..];
    while !unread.is_empty() {
        let page = read.records_at(unread)?;
        unread = &unread[page.places..];
        for record in page.records {
            let Record::Log(log) = record else { continue };
            texts.insert(log.common.record_id, LineText::read(&log));
        }
        add_new(&mut failures, page.coverage.failures);
    }

    for journey in journeys.iter_mut().filter(|_| !places.is_empty()) {
        journey.add_texts(&texts);
        if journey.places_of_texts().next().is_some() {
            add_new(&mut journey.failures, failures.clone());
        }
    }
    Ok(failures)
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
    let (mut on_disk, mut places) = (HashMap::<_, _, ahash::RandomState>::default(), Vec::new());
    for index in copies {
        let header = &mut collected.spans[index];
        match &header.body {
            SpanBody::Loaded(span) => header.digest = large_digest(span),
            SpanBody::OnDisk(place) => {
                on_disk.insert(header.record_id, index);
                places.push(*place);
            }
        }
    }

    let mut unread = &places[..];
    while !unread.is_empty() {
        let page = read.records_at(unread)?;
        unread = &unread[page.places..];
        for record in page.records {
            let Record::Span(span) = record else { continue };
            let header = &mut collected.spans[on_disk[&span.common.record_id]];
            header.digest = large_digest(&span);
            if header.digest.is_none() {
                header.body = SpanBody::Loaded(span);
            }
        }
        add_new(&mut collected.failures, page.coverage.failures);
    }
    Ok(())
}

/// A hash of all that a large span says; none for a small one.
fn large_digest(span: &Span) -> Option<NonZeroU64> {
    let mut said = (span.size_bytes() > COMPARED_SPAN_BYTES_MAX).then(|| span.clone())?;
    said.common.record_id = RecordId::default();
    NonZeroU64::new(XxHash3_64::oneshot(format!("{said:?}").as_bytes()) | 1)
}
