//! Puts the whole records into the nodes of a page, until the page has its bytes.

use std::collections::HashMap;

use needle_api::{CompletenessState, Journey, Node, NodeLog};
use needle_model::{Coverage, Log, ReadError, Record, RecordId, RecordPlace};

use crate::report::fold_copies;
use crate::{JourneyOutline, JourneyReader, NodeRecords, explain_failure};

/// Where a page has ended because of its bytes: before this log of this one of the given nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageEnd {
    /// The index of the node.
    pub node: usize,
    /// The index among the given logs of that node. If it is 0, the node is not on the page.
    pub log: usize,
}

impl JourneyOutline {
    /// The page that begins with its first node, without a copy.
    pub fn into_page(
        self,
        read: &impl JourneyReader,
    ) -> Result<(Journey, Option<PageEnd>), ReadError> {
        let JourneyOutline { journey, records, mut log_bodies, .. } = self;
        filled(read, journey, records, |record_id| log_bodies.remove(&record_id))
    }
}

/// Puts the whole records into some nodes. `text` gives the logs that were read already.
///
/// The page ends before the node that does not fit. If that is the first one with records, it has
/// its span and at least one log, and goes on where the next page begins.
pub fn filled(
    read: &impl JourneyReader,
    mut journey: Journey,
    records: Vec<NodeRecords>,
    mut text: impl FnMut(RecordId) -> Option<Log>,
) -> Result<(Journey, Option<PageEnd>), ReadError> {
    let places = records.iter().flat_map(|own| {
        let span = own.span_at.map(|(_, place)| place);
        span.into_iter().chain(own.logs.iter().filter_map(|log| log.place))
    });
    let mut page = PageRecords::new(read, places.collect());
    let (mut end, mut missing) = (None, 0);
    for (at, (node, own)) in journey.nodes.iter_mut().zip(&records).enumerate() {
        let is_first = page.bytes == 0;
        let logs = page.fill(node, own, &mut text)?;
        if page.is_full && !is_first {
            end = Some(PageEnd { node: at, log: 0 });
            break;
        }
        missing +=
            logs - node.logs.len() + usize::from(own.span_at.is_some() && node.span.is_none());
        fold_copies(node);
        explain_failure(node, own.is_step);
        if page.is_full {
            end = Some(PageEnd { node: at, log: logs });
            break;
        }
    }
    if let Some(PageEnd { node, log }) = end {
        journey.nodes.truncate(node + usize::from(log > 0));
    }
    if missing > 0 {
        let (completeness, failures) = (&mut journey.head.completeness, page.coverage.failures);
        completeness.state = CompletenessState::Partial;
        completeness.reasons.push(format!(
            "what {missing} records of this page say could not be read: {}",
            failures.join("; ")
        ));
    }
    Ok((journey, end))
}

/// Gives the records of a page in the order of its nodes, and counts their bytes.
struct PageRecords<'a, R> {
    read: &'a R,
    /// The places of the records that are not in memory, in that order.
    places: Vec<RecordPlace>,
    /// How many of them are read, and how many are given.
    places_read: usize,
    places_given: usize,
    loaded: HashMap<RecordId, Record, ahash::RandomState>,
    coverage: Coverage,
    bytes: usize,
    /// Whether a record did not fit.
    is_full: bool,
}

impl<'a, R: JourneyReader> PageRecords<'a, R> {
    fn new(read: &'a R, places: Vec<RecordPlace>) -> PageRecords<'a, R> {
        let (places_read, places_given, loaded, coverage, bytes, is_full) = Default::default();
        PageRecords { read, places, places_read, places_given, loaded, coverage, bytes, is_full }
    }

    /// Gives a node its records. Returns the number of its logs that are on the page.
    fn fill(
        &mut self,
        node: &mut Node,
        own: &NodeRecords,
        text: &mut impl FnMut(RecordId) -> Option<Log>,
    ) -> Result<usize, ReadError> {
        let is_first = self.bytes == 0;
        let span = match own.span_at {
            Some((record_id, _)) => self.next_unread(record_id, is_first)?,
            None => node.span.take().map(Record::Span),
        };
        if let Some(Record::Span(span)) = span.filter(|span| self.fits(span, is_first)) {
            node.span = Some(span);
        }
        for (at, log) in own.logs.iter().enumerate() {
            let is_needed = is_first && at == 0;
            let record = match log.place {
                Some(_) => self.next_unread(log.record_id, is_needed)?,
                None => text(log.record_id).map(Record::Log),
            };
            let record = record.filter(|record| self.fits(record, is_needed));
            if self.is_full {
                return Ok(at);
            }
            let inferred = log.placement.inference();
            node.logs.extend(record.map(|record| NodeLog { record, inferred, copies: Vec::new() }));
        }
        Ok(own.logs.len())
    }

    /// The record at the next place; none if it cannot be read, or if the page is full. A read ends
    /// when it has a page, so only a record that `is_needed` is worth a second one.
    fn next_unread(
        &mut self,
        record_id: RecordId,
        is_needed: bool,
    ) -> Result<Option<Record>, ReadError> {
        if self.places_given == self.places_read {
            self.is_full |= self.places_read > 0 && !is_needed;
            if self.is_full {
                return Ok(None);
            }
            let page = self.read.records_at(&self.places[self.places_read..])?;
            self.places_read += page.places;
            self.coverage.include(page.coverage);
            self.loaded.extend(page.records.into_iter().map(|it| (it.common().record_id, it)));
        }
        self.places_given += 1;
        Ok(self.loaded.remove(&record_id))
    }

    fn fits(&mut self, record: &Record, is_needed: bool) -> bool {
        self.bytes += record.page_bytes();
        self.is_full |= self.bytes > self.read.page_bytes_max() && !is_needed;
        !self.is_full
    }
}
