//! Holds the ids of many records, and which of them are still to be searched.
//!
//! A *key* is something that an index finds records by. An *id set* is the ids that some records
//! have in common. A set is *reached* if a seed has it, or if one of its keys is wanted; then its
//! ids are *followed*. Following an id wants the id and its *variants*: the other keys that the
//! search for one journey would try, such as the low half of a trace id.
//!
//! The graph only decides what is read. It may hold more than the journeys of the seeds.

use std::collections::HashSet;
use std::num::NonZeroU16;
use std::ops::Range;
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};
use needle_storage::RecordPlace;
use needle_storage::model::{CanonicalId, IdTerm, RecordId, SpanId, TraceId, UnixNanos};
use needle_storage::predicate::{IdKind, pasted_ids};

use super::unserved::Role;
use crate::limits::HUB_IDS_MAX;
use crate::stitch::low_half;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Id(CanonicalId),
    /// Traces that end in these bytes.
    Half([u8; 8]),
    Span(SpanId),
}

impl Key {
    pub(super) fn term(&self) -> IdTerm {
        match self {
            Key::Id(id) => id.term(),
            Key::Half(half) => IdTerm::of_low_half(*half),
            Key::Span(span_id) => IdTerm::of_span(*span_id),
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct KeyState {
    /// The id sets that contain it, without the lists.
    sets: u32,
    /// Whether any set contains it.
    pub(super) is_carried: bool,
    pub(super) is_trace: bool,
    is_wanted: bool,
    is_followed: bool,
    is_searched: bool,
}

impl KeyState {
    /// Whether so many requests have the id that it may be a hub. Its other records are not read.
    pub(super) fn is_crowded(self) -> bool {
        self.sets as usize > HUB_IDS_MAX
    }

    /// Whether the graph has all its records.
    pub(super) fn is_complete(self) -> bool {
        self.is_searched && !self.is_crowded()
    }

    fn leads_on(self) -> bool {
        self.is_wanted && !self.is_crowded()
    }
}

pub(super) struct IdSet {
    /// In [`IdGraph::keys_of_sets`].
    keys: Range<u32>,
    pub(super) is_reached: bool,
    pub(super) has_seed: bool,
    /// Whether the variants of its opening id are wanted, so that its journey can be told.
    pub(super) is_opened: bool,
    /// From the first of its records to the end of the last.
    pub(super) extent: (UnixNanos, UnixNanos),
}

impl IdSet {
    pub(super) fn is_list(&self) -> bool {
        self.keys.len() > HUB_IDS_MAX
    }
}

#[derive(Clone, Copy)]
pub(super) struct GraphRecord {
    pub(super) record_id: RecordId,
    pub(super) time: UnixNanos,
    pub(super) place: RecordPlace,
    pub(super) span_id: SpanId,
    pub(super) parent: SpanId,
    pub(super) set: u32,
    /// From [`IdGraph::service`].
    pub(super) service: Option<NonZeroU16>,
    pub(super) is_span: bool,
    pub(super) role: Role,
}

impl GraphRecord {
    /// Stands for a missing span id, which saves a byte and its padding.
    pub(super) const NO_SPAN: SpanId = SpanId([0; 8]);
}

/// Ids as they are written: the 16 bytes of the trace id, and each request id with an end mark.
#[derive(Clone, Copy)]
pub(super) struct RawIds<'a>(pub(super) &'a [u8]);

impl<'a> RawIds<'a> {
    /// No text contains this byte.
    const END: u8 = 0xff;

    pub(super) fn write<'r>(
        bytes: &mut Vec<u8>,
        trace_id: Option<TraceId>,
        request_ids: impl Iterator<Item = &'r str>,
    ) {
        bytes.clear();
        bytes.extend_from_slice(&trace_id.map_or([0; 16], |trace_id| trace_id.0));
        for id in request_ids {
            bytes.extend_from_slice(id.as_bytes());
            bytes.push(Self::END);
        }
    }

    pub(super) fn trace_id(self) -> Option<TraceId> {
        TraceId::from_bytes(&self.0[..16])
    }

    fn request_ids(self) -> impl Iterator<Item = &'a str> {
        let ids = self.0[16..].split(|byte| *byte == Self::END).filter(|id| !id.is_empty());
        ids.filter_map(|id| str::from_utf8(id).ok())
    }

    /// The trace id first.
    fn ids(self) -> impl Iterator<Item = CanonicalId> {
        let of_trace = self.trace_id().map(CanonicalId::of_trace);
        of_trace.into_iter().chain(self.request_ids().filter_map(CanonicalId::of))
    }

    /// All of them as texts, and the low half of the trace id.
    pub(super) fn texts(self) -> impl Iterator<Item = String> {
        let of_trace = self.trace_id().map(|trace_id| trace_id.to_string());
        let half = of_trace.as_ref().map(|digits| digits[digits.len() / 2..].to_owned());
        of_trace.into_iter().chain(half).chain(self.request_ids().map(str::to_owned))
    }

    /// The id that opens the journey of the records.
    pub(super) fn opening(self) -> Option<String> {
        let request = || self.request_ids().find(|id| CanonicalId::of(id).is_some());
        self.trace_id().map(|id| id.to_string()).or_else(|| request().map(str::to_owned))
    }

    /// The key by which 64 bits find the trace.
    pub(super) fn half(self) -> Option<Key> {
        let half = self.trace_id().filter(|trace_id| trace_id.0[..8] != [0; 8])?;
        half.0[8..].try_into().ok().map(Key::Half)
    }
}

#[derive(Default)]
pub(super) struct IdGraph {
    pub(super) keys: IndexMap<Key, KeyState, ahash::RandomState>,
    pub(super) sets: IndexMap<Box<[u8]>, IdSet, ahash::RandomState>,
    keys_of_sets: Vec<u32>,
    pub(super) records: Vec<GraphRecord>,
    services: IndexSet<Arc<str>, ahash::RandomState>,
    /// Each id with each of its variants.
    pub(super) variants: Vec<(u32, u32)>,
    /// Opening ids that are read as another id, as the value of a header is.
    pub(super) misread: Vec<u32>,
    /// The values of attributes that name a session.
    pub(super) sessions: HashSet<CanonicalId, ahash::RandomState>,
    pub(super) wants_halves: bool,
    pub(super) wants_spans: bool,
    /// Wanted keys that are not searched yet.
    frontier: Vec<u32>,
    raw_bytes: usize,
}

impl IdGraph {
    /// Its approximate memory.
    pub(super) fn bytes(&self) -> usize {
        const ENTRY_BYTES: usize = 72;
        (self.keys.len() + self.sets.len() + self.sessions.len()) * ENTRY_BYTES
            + self.records.len() * (size_of::<GraphRecord>() + size_of::<u32>())
            + self.raw_bytes
    }

    pub(super) fn key(&self, number: u32) -> (&Key, KeyState) {
        let (key, state) = self.keys.get_index(number as usize).expect("the number of a key");
        (key, *state)
    }

    pub(super) fn number_of(&self, key: &Key) -> Option<u32> {
        self.keys.get_index_of(key).map(|number| number as u32)
    }

    pub(super) fn raw(&self, set: u32) -> RawIds<'_> {
        RawIds(self.sets.get_index(set as usize).expect("the number of a set").0)
    }

    /// The number of a service; `None` if there are too many.
    pub(super) fn service(&mut self, name: &str) -> Option<NonZeroU16> {
        let next = u16::try_from(self.services.len() + 1).ok();
        let known = self.services.get_index_of(name);
        let at = known.or_else(|| next.map(|_| self.services.insert_full(name.into()).0))?;
        NonZeroU16::new(at as u16 + 1)
    }

    pub(super) fn service_name(&self, number: NonZeroU16) -> Arc<str> {
        self.services[usize::from(number.get()) - 1].clone()
    }

    /// The ids of a set, its opening id first.
    pub(super) fn keys_of(&self, set: u32) -> &[u32] {
        let Range { start, end } = self.sets[set as usize].keys;
        &self.keys_of_sets[start as usize..end as usize]
    }

    /// The number of the set with these ids, which is added if it is new.
    pub(super) fn set_of(&mut self, raw: RawIds<'_>) -> u32 {
        if let Some(known) = self.sets.get_index_of(raw.0) {
            return known as u32;
        }
        let first = self.keys_of_sets.len();
        for id in raw.ids() {
            let key = self.intern(Key::Id(id));
            // A longer set is a list, whether or not an id stands in it twice.
            if !self.keys_of_sets[first..].iter().take(HUB_IDS_MAX + 1).any(|own| *own == key) {
                self.keys_of_sets.push(key);
            }
        }
        let set = IdSet {
            keys: first as u32..self.keys_of_sets.len() as u32,
            is_reached: false,
            has_seed: false,
            is_opened: false,
            extent: (UnixNanos::MAX, UnixNanos::MIN),
        };
        for (position, key) in self.keys_of_sets[first..].iter().enumerate() {
            let state = &mut self.keys[*key as usize];
            state.sets += u32::from(!set.is_list());
            state.is_carried = true;
            state.is_trace |= position == 0 && raw.trace_id().is_some();
        }
        self.raw_bytes += raw.0.len();
        self.sets.insert_full(raw.0.into(), set).0 as u32
    }

    /// Whether records with these ids are wanted.
    pub(super) fn wants(&mut self, raw: RawIds<'_>) -> bool {
        if let Some(set) = self.sets.get_index_of(raw.0) {
            return self.is_led_to(set as u32);
        }
        let mut is_wanted = self.wants_half(raw);
        for (position, id) in raw.ids().enumerate() {
            if let Some(state) = self.keys.get_mut(&Key::Id(id)) {
                state.is_trace |= position == 0 && raw.trace_id().is_some();
                is_wanted |= state.leads_on();
            }
        }
        is_wanted
    }

    pub(super) fn wants_span(&self, span_id: SpanId) -> bool {
        self.wants_spans && self.keys.contains_key(&Key::Span(span_id))
    }

    fn wants_half(&self, raw: RawIds<'_>) -> bool {
        self.wants_halves && raw.half().is_some_and(|half| self.keys.contains_key(&half))
    }

    fn is_led_to(&self, set: u32) -> bool {
        self.keys_of(set).iter().any(|key| self.keys[*key as usize].leads_on())
            || self.wants_half(self.raw(set))
    }

    /// Follows the ids of a set. Of a list, only the opening id counts.
    pub(super) fn reach(&mut self, set: u32) {
        let IdSet { is_reached, has_seed, is_opened, .. } = self.sets[set as usize];
        if !is_reached {
            self.sets[set as usize].is_reached = true;
            let count = if self.sets[set as usize].is_list() { 1 } else { self.keys_of(set).len() };
            (0..count).for_each(|at| self.follow(self.keys_of(set)[at]));
        }
        if has_seed && !is_opened {
            self.open(set);
        }
    }

    /// Reaches the sets that wanted keys lead to. Sets that are known already may lead to further
    /// ones, and a few passes save as many reads.
    pub(super) fn expand(&mut self) {
        const PASSES: usize = 3;
        for _ in 0..PASSES {
            let before = self.frontier.len();
            for set in 0..self.sets.len() as u32 {
                let own = &self.sets[set as usize];
                if own.is_reached || !own.is_list() && self.is_led_to(set) {
                    self.reach(set);
                }
            }
            if self.frontier.len() == before {
                break;
            }
        }
    }

    pub(super) fn follow(&mut self, number: u32) {
        if std::mem::replace(&mut self.keys[number as usize].is_followed, true) {
            return;
        }
        self.want(number);
        if let Key::Id(id) = self.key(number).0 {
            other_width(id).into_iter().for_each(|variant| self.add_variant(number, variant));
        }
    }

    /// Wants everything that the opening id of a set may mean.
    fn open(&mut self, set: u32) {
        let (Some(&own), Some(text)) = (self.keys_of(set).first(), self.raw(set).opening()) else {
            return;
        };
        self.sets[set as usize].is_opened = true;
        let test = pasted_ids::test_of(IdKind::Any, &text);
        let (ids, spans) = test.map(|test| (test.ids, test.spans)).unwrap_or_default();
        let mut is_meant = false;
        for id in ids {
            let (variant, key) = (other_width(&id), Key::Id(id));
            if *self.key(own).0 == key {
                is_meant = true;
            } else {
                variant.into_iter().chain([key]).for_each(|key| self.add_variant(own, key));
            }
        }
        spans.into_iter().for_each(|span_id| self.add_variant(own, Key::Span(span_id)));
        self.misread.extend((!is_meant).then_some(own));
    }

    fn add_variant(&mut self, of: u32, variant: Key) {
        self.wants_halves |= matches!(variant, Key::Half(_));
        self.wants_spans |= matches!(variant, Key::Span(_));
        let variant = self.intern(variant);
        self.variants.push((of, variant));
        self.want(variant);
    }

    pub(super) fn intern(&mut self, key: Key) -> u32 {
        let entry = self.keys.entry(key);
        let number = entry.index() as u32;
        entry.or_default();
        number
    }

    pub(super) fn want(&mut self, number: u32) {
        if !std::mem::replace(&mut self.keys[number as usize].is_wanted, true) {
            self.frontier.push(number);
        }
    }

    /// Whether all wanted keys are searched.
    pub(super) fn is_closed(&self) -> bool {
        self.frontier.is_empty()
    }

    /// The keys to search next. They count as searched from now on.
    pub(super) fn next_keys(&mut self) -> Vec<u32> {
        self.frontier.iter().for_each(|key| self.keys[*key as usize].is_searched = true);
        std::mem::take(&mut self.frontier)
    }
}

/// The key that finds a 128-bit id in 64 bits, or the reverse.
fn other_width(id: &CanonicalId) -> Option<Key> {
    match id {
        CanonicalId::Short(half) => Some(Key::Half(*half)),
        id => low_half(id).map(Key::Id),
    }
}
