//! Bounds the memory of a journey.
//!
//! A worker that logs one id on every line makes a journey of millions of records. If a round of
//! the search finds more than fits, the rest of it is only surveyed, and the search begins again:
//!
//! - without the *large hubs* of that round. Their records do not belong to the journey anyway.
//! - if it has none, with a *cut*: the round takes only its earliest records, and is the last one.
//!
//! Neither depends on the order in which records are found.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;
use needle_api::OmittedRecords;
use needle_model::{CanonicalId, Record, RecordId, StatusCode, UnixNanos, attributes_bytes};

use super::interner::SourceInterner;
use super::record_bits::RecordBits;
use super::record_order::RecordRef;
use crate::limits::{
    ACCESS_LINE_BYTES, CLOSE_RECORDS_MAX, HUB_IDS_MAX, LARGE_HUB_SHARE, RECORD_BYTES,
};

/// The memory that one journey may take. Its clones share the large hubs that searches have met, so
/// that a list reads each of them once.
#[derive(Clone, Debug)]
pub struct JourneyLimit {
    bytes_max: usize,
    large_hubs: Arc<Mutex<BTreeSet<CanonicalId>>>,
}

impl Default for JourneyLimit {
    fn default() -> JourneyLimit {
        JourneyLimit { bytes_max: CLOSE_RECORDS_MAX * RECORD_BYTES, large_hubs: Arc::default() }
    }
}

impl JourneyLimit {
    /// The same limit, or a lower one of so many bytes.
    #[must_use]
    pub fn at_most(&self, bytes: usize) -> JourneyLimit {
        JourneyLimit { bytes_max: bytes.min(self.bytes_max), ..self.clone() }
    }

    /// The memory that the records of a journey may count for.
    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Whether so many records fit, of whatever kind they are.
    pub fn surely_fits(&self, records: usize) -> bool {
        records <= self.bytes_max / ACCESS_LINE_BYTES
    }

    pub(super) fn large_hubs(&self) -> MutexGuard<'_, BTreeSet<CanonicalId>> {
        self.large_hubs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The memory that a record counts for in a journey.
pub(super) fn journey_bytes(record: RecordRef<'_>) -> usize {
    match record {
        RecordRef::Span(span) => {
            let links =
                span.links.iter().map(|it| size_of_val(it) + attributes_bytes(&it.attributes));
            let names = span.name.len() + span.label.len();
            RECORD_BYTES.max(names + attributes_bytes(&span.attributes) + links.sum::<usize>())
        }
        RecordRef::Log(log) => {
            let own = log.access.as_ref().map_or(RECORD_BYTES, |line| {
                ACCESS_LINE_BYTES.max(line.name.len() + line.label.len() + line.query.len())
            });
            own.max(attributes_bytes(&log.attributes))
        }
    }
}

/// The records that the last round of a journey takes, and those that it leaves out.
pub(super) struct RoundCut {
    pub(super) round: usize,
    pub(super) kept: RecordBits,
    pub(super) omitted: Option<OmittedRecords>,
}

/// What a journey says of the records that it leaves out.
pub(super) fn cut_reason(id: &str, omitted: &OmittedRecords) -> String {
    let start = Timestamp::from_nanosecond(omitted.start.0.into());
    format!(
        "the journey of {id} is too large: it lacks {} records from {:.3} on, which a search for \
         its ids finds",
        omitted.spans + omitted.logs,
        start.expect("u64 nanoseconds end in 2554")
    )
}

/// Surveys the records of a round that has found too many.
pub(super) struct RoundSurvey {
    round: usize,
    /// The memory that the earlier rounds have left.
    room_bytes: usize,
    /// The earliest records that fit, and their memory.
    earliest: BinaryHeap<SurveyedRecord>,
    earliest_bytes: usize,
    /// The first record that does not fit.
    border: Option<(UnixNanos, RecordId)>,
    omitted: Option<OmittedRecords>,
    searched: BTreeMap<CanonicalId, SearchedId>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SurveyedRecord {
    order: (UnixNanos, RecordId),
    end: UnixNanos,
    bytes: usize,
    is_span: bool,
    is_error: bool,
}

/// What the records of an id of the round show.
#[derive(Default)]
struct SearchedId {
    bytes: usize,
    /// The ids beside it, up to one more than a hub needs.
    others: BTreeSet<CanonicalId>,
    is_trace: bool,
}

impl RoundSurvey {
    /// `ids` are those that the round has searched for.
    pub(super) fn new(round: usize, room_bytes: usize, ids: &BTreeSet<CanonicalId>) -> RoundSurvey {
        // The id that opens a journey has its records, even if it is a hub.
        let searched = ids.iter().filter(|_| round > 0);
        RoundSurvey {
            round,
            room_bytes,
            earliest: BinaryHeap::new(),
            earliest_bytes: 0,
            border: None,
            omitted: None,
            searched: searched.map(|id| (id.clone(), SearchedId::default())).collect(),
        }
    }

    /// Adds a record that has no header yet.
    pub(super) fn add_record(&mut self, record: Record, sources: &mut SourceInterner) {
        match record {
            Record::Span(span) => self.add(RecordRef::Span(&sources.span_header(span, None))),
            Record::Log(log) => self.add(RecordRef::Log(&sources.log_header(&log, None))),
        }
        sources.forget_if_many();
    }

    pub(super) fn add(&mut self, record: RecordRef<'_>) {
        let bytes = journey_bytes(record);
        self.add_ids(record, bytes);
        let (is_span, is_error) = match record {
            RecordRef::Span(span) => (true, span.status == StatusCode::ERROR),
            RecordRef::Log(log) => (false, log.severity.is_error() || log.has_failed_response),
        };
        let order = (record.time(), record.record_id());
        let record = SurveyedRecord { order, end: record.end(), bytes, is_span, is_error };
        if self.border.is_some_and(|border| order > border) {
            return self.omit(&record);
        }

        self.earliest_bytes += bytes;
        self.earliest.push(record);
        // A journey has at least one record.
        let kept_min = usize::from(self.round == 0);
        while self.earliest_bytes > self.room_bytes && self.earliest.len() > kept_min {
            let last = self.earliest.pop().expect("it is not empty");
            self.earliest_bytes -= last.bytes;
            self.border = Some(last.order);
            self.omit(&last);
        }
    }

    fn add_ids(&mut self, record: RecordRef<'_>, bytes: usize) {
        let (trace, requests) =
            (record.trace_id().map(CanonicalId::of_trace), &record.source().ids);
        let ids = || trace.iter().chain(requests);
        // A list makes no id a hub.
        for id in ids().filter(|_| requests.len() < HUB_IDS_MAX) {
            let Some(searched) = self.searched.get_mut(id) else { continue };
            searched.bytes += bytes;
            searched.is_trace |= trace.as_ref() == Some(id);
            if searched.others.len() <= HUB_IDS_MAX {
                searched.others.extend(ids().filter(|other| *other != id).cloned());
            }
        }
    }

    fn omit(&mut self, record: &SurveyedRecord) {
        let (start, end) = (record.order.0, record.end);
        let none = OmittedRecords { spans: 0, logs: 0, errors: 0, start, end };
        let omitted = self.omitted.get_or_insert(none);
        omitted.spans += usize::from(record.is_span);
        omitted.logs += usize::from(!record.is_span);
        omitted.errors += usize::from(record.is_error);
        (omitted.start, omitted.end) = (omitted.start.min(start), omitted.end.max(end));
    }

    /// The large hubs among the ids of the round. A trace keeps its records, so it is none.
    pub(super) fn large_hubs(&self, limit: &JourneyLimit) -> Vec<CanonicalId> {
        let is_large_hub = |id: &SearchedId| {
            !id.is_trace
                && id.others.len() > HUB_IDS_MAX
                && id.bytes >= limit.bytes_max / LARGE_HUB_SHARE
        };
        self.searched.iter().filter(|(_, it)| is_large_hub(it)).map(|(id, _)| id.clone()).collect()
    }

    pub(super) fn into_cut(self) -> RoundCut {
        let mut kept = RecordBits::default();
        kept.extend(self.earliest.into_iter().map(|record| record.order.1));
        RoundCut { round: self.round, kept, omitted: self.omitted }
    }
}
