//! Groups records by the ids on them.
//!
//! A journey has many records but few distinct sets of ids. Following ids works on these sets, so
//! its cost does not grow with the number of records.

use indexmap::{Equivalent, IndexMap};
use needle_model::{CanonicalId, CommonFields, Record, TraceId};

use crate::limits::HUB_IDS_MAX;

/// The distinct sets of ids on the records of a journey.
#[derive(Default)]
pub(super) struct IdSets {
    by_raw_ids: IndexMap<RawIds, IdSet, ahash::RandomState>,
}

/// The trace id and request ids that some records have in common.
pub(super) struct IdSet {
    /// In canonical form, each once.
    pub(super) ids: Vec<CanonicalId>,
    /// The same, and the low half of a 128-bit trace id.
    pub(super) with_halves: Vec<CanonicalId>,
    /// Whether one of the records is the span that was searched for.
    pub(super) has_start: bool,
}

impl IdSet {
    /// Whether the records list many requests, as the line of a batch job or a dump does.
    pub(super) fn is_list(&self) -> bool {
        self.ids.len() > HUB_IDS_MAX
    }
}

/// Ids as written in the records.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct RawIds {
    trace_id: Option<TraceId>,
    request_ids: Vec<String>,
}

/// The same ids, borrowed from a record.
#[derive(Hash)]
struct RawIdsRef<'a> {
    trace_id: Option<TraceId>,
    request_ids: &'a [String],
}

impl Equivalent<RawIds> for RawIdsRef<'_> {
    fn equivalent(&self, key: &RawIds) -> bool {
        self.trace_id == key.trace_id && self.request_ids == key.request_ids
    }
}

impl RawIds {
    /// An id as written in these records.
    pub(super) fn as_written(&self, id: &CanonicalId) -> Option<String> {
        let is_same = |raw: &&String| CanonicalId::of(raw).as_ref() == Some(id);
        let request_id = self.request_ids.iter().find(is_same).cloned();
        let trace_id = self.trace_id.filter(|_| self.is_trace(id));
        request_id.or_else(|| trace_id.map(|trace_id| trace_id.to_string()))
    }

    /// The trace id of these records, and its low half.
    pub(super) fn trace_halves(&self) -> impl Iterator<Item = CanonicalId> {
        let id = self.trace_id.map(CanonicalId::of_trace);
        id.as_ref().and_then(low_half).into_iter().chain(id)
    }

    /// Whether the id is the trace id of these records.
    pub(super) fn is_trace(&self, id: &CanonicalId) -> bool {
        self.trace_id.map(CanonicalId::of_trace).as_ref() == Some(id)
    }
}

impl IdSets {
    /// The number of the set that a record belongs to.
    pub(super) fn number_of(&mut self, common: &CommonFields) -> u32 {
        let key = RawIdsRef { trace_id: common.trace_id, request_ids: &common.request_ids };
        if let Some(known) = self.by_raw_ids.get_index_of(&key) {
            return known as u32;
        }
        let ids = ids_of(common);
        // Only traces are found by their low half. That of a version-1 UUID names a machine.
        let half = common.trace_id.and_then(|trace_id| low_half(&CanonicalId::of_trace(trace_id)));
        let with_halves = half.into_iter().chain(ids.iter().cloned());
        let set = IdSet { with_halves: with_halves.collect(), ids, has_start: false };
        let key = RawIds { trace_id: common.trace_id, request_ids: common.request_ids.clone() };
        self.by_raw_ids.insert_full(key, set).0 as u32
    }

    /// Notes that a record of this set is the span that was searched for.
    pub(super) fn mark_start(&mut self, number: u32) {
        self.by_raw_ids[number as usize].has_start = true;
    }

    /// The number of a set like another, in which an id is replaced.
    pub(super) fn replacing(&mut self, number: u32, old: &CanonicalId, new: &CanonicalId) -> u32 {
        let (raw, set) = self.by_raw_ids.get_index(number as usize).expect("the number of a set");
        let replaced = |ids: &[CanonicalId]| {
            ids.iter().map(|id| if id == old { new } else { id }).cloned().collect()
        };
        let mut request_ids = raw.request_ids.clone();
        // No id is empty, so no record has this key.
        request_ids.extend([String::new(), format!("{new:?}")]);
        let key = RawIds { trace_id: raw.trace_id, request_ids };
        let (ids, with_halves) = (replaced(&set.ids), replaced(&set.with_halves));
        let set = IdSet { ids, with_halves, has_start: set.has_start };
        self.by_raw_ids.insert_full(key, set).0 as u32
    }

    /// Empties a set that no record belongs to any more.
    pub(super) fn retire(&mut self, number: u32) {
        let set = IdSet { ids: Vec::new(), with_halves: Vec::new(), has_start: false };
        self.by_raw_ids[number as usize] = set;
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&RawIds, &IdSet)> {
        self.by_raw_ids.iter()
    }
}

/// The trace id and the request ids of a record, in canonical form, each once.
pub fn ids_of_record(record: &Record) -> Vec<CanonicalId> {
    ids_of(record.common())
}

fn ids_of(common: &CommonFields) -> Vec<CanonicalId> {
    let mut ids: Vec<CanonicalId> =
        common.trace_id.map(CanonicalId::of_trace).into_iter().collect();
    for raw in &common.request_ids {
        ids.extend(CanonicalId::of(raw).filter(|id| !ids.contains(id)));
    }
    ids
}

/// The low 64 bits of a 128-bit id. Datadog's tracers write trace ids in this form into logs.
pub fn low_half(id: &CanonicalId) -> Option<CanonicalId> {
    match id {
        CanonicalId::Wide(bytes) => {
            let half: [u8; 8] = bytes[8..].try_into().expect("8 of 16 bytes");
            (half != [0; 8]).then_some(CanonicalId::Short(half))
        }
        _ => None,
    }
}
