//! Finds the journeys of a group, and their records.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use needle_sql::steps::{JourneyMember, TreeNode};
use needle_storage::model::{CanonicalId, IdTerm, Record, RecordId, UnixNanos};
use needle_storage::{Coverage, ReadError, RecordPlace};

use super::groups::{Group, Verdicts};
use super::id_graph::{GraphRecord, Key};
use super::reader::{BulkReader, Reading};
use super::unserved::{Role, Unserved};
use crate::journey::read_copies;
use crate::limits::BULK_CHUNK_RECORDS;
use crate::response::Hub;
use crate::stitch::{
    CollectedRecords, RecordBits, RecordRef, StitchedJourney, collect_beside, copies_of,
    ids_of_record,
};

/// The journey of some seeds.
#[derive(Default)]
pub(crate) struct BulkJourney {
    /// An id that opens it, the same for all its seeds wherever one id opens it for all of them.
    pub(crate) id: String,
    /// The opening id of its newest seed.
    pub(crate) opening: String,
    pub(crate) members: Vec<JourneyMember>,
    /// From its first record to the end of its last one.
    pub(crate) extent: (UnixNanos, UnixNanos),
    pub(crate) lacks_parents: bool,
    /// Whether it is too large for all its headers. If it is stitched, it loses the other members.
    pub(super) is_cut: bool,
    pub(crate) unserved: Option<Unserved>,
    /// Its nodes in pre-order, if they are wanted.
    pub(crate) nodes: Vec<TreeNode>,
    /// Whether its nodes are not wanted, although those of other journeys are.
    pub(super) needs_no_tree: bool,
    /// What the stitcher made of it, if that was needed.
    pub(crate) tree: Option<StitchedJourney>,
    /// The headers of its records, until they are stitched.
    pub(super) collected: Option<CollectedRecords>,
    /// For each span that was received again, the span that counts.
    pub(super) copies: HashMap<RecordId, RecordId>,
}

impl BulkJourney {
    /// Of a plain group. The flag says whether two spans have the same id.
    pub(super) fn of_plain(group: Group<'_>, seeds: &RecordBits) -> (BulkJourney, bool) {
        let graph = group.graph;
        let member = |record: &GraphRecord| JourneyMember {
            record_id: record.record_id,
            time: record.time,
            node: 0,
            is_seed: seeds.contains(record.record_id),
            is_span: record.is_span,
            is_copy: false,
        };
        let members: Vec<JourneyMember> = group.records().map(member).collect();
        let order = |record: &&GraphRecord| (record.time, record.record_id);
        let opening = |record: Option<&GraphRecord>| graph.raw(record?.set).opening();
        let seeds = group.records().zip(&members).filter(|(_, member)| member.is_seed);
        let first = group
            .records()
            .min_by_key(|record| (graph.raw(record.set).trace_id().is_none(), order(record)));
        let extents = group.records().map(|record| graph.sets[record.set as usize].extent);
        let spans = group.records().filter(|record| record.is_span);
        let (lacks_parents, has_equal_ids) = check_spans(
            spans.clone().map(|span| span.span_id).collect(),
            spans.map(|span| span.parent).filter(|parent| *parent != GraphRecord::NO_SPAN),
        );
        let roles = group.records().map(|record| (record.service, record.role));
        let journey = BulkJourney {
            id: opening(first).unwrap_or_default(),
            opening: opening(seeds.map(|(seed, _)| seed).max_by_key(order)).unwrap_or_default(),
            extent: extents.reduce(widen).unwrap_or_default(),
            lacks_parents,
            unserved: Unserved::of(roles, |service| Some(graph.service_name(service?))),
            members,
            ..BulkJourney::default()
        };
        (journey, has_equal_ids)
    }

    /// Adds those of some records that it lacks because it is too large.
    fn add_omitted(&mut self, records: Vec<JourneyMember>) {
        let mut known = RecordBits::default();
        if !records.is_empty() {
            self.members.iter().for_each(|member| _ = known.insert(member.record_id));
        }
        for record in records.into_iter().filter(|record| known.insert(record.record_id)) {
            self.extent = widen(self.extent, (record.time, record.time));
            self.members.push(record);
        }
    }

    /// Keeps the headers of the records, and marks the spans that were received again.
    pub(super) fn set_headers(
        &mut self,
        read: &Reading<'_, impl BulkReader>,
        mut collected: CollectedRecords,
    ) -> Result<(), ReadError> {
        read_copies(read.reader, &mut collected)?;
        self.is_cut = collected.omitted.is_some();
        collected.cut.first().into_iter().for_each(|limit| read.note_limit(limit));
        let failures = collected.failures.clone();
        read.cover(Coverage {
            shards_searched: collected.shards_searched,
            failures,
            covered: None,
        });
        self.copies = copies_of(&collected);
        if !self.copies.is_empty() {
            for member in &mut self.members {
                member.is_copy = self.copies.contains_key(&member.record_id);
            }
        }
        self.collected = Some(collected);
        Ok(())
    }
}

fn widen(one: (UnixNanos, UnixNanos), other: (UnixNanos, UnixNanos)) -> (UnixNanos, UnixNanos) {
    (one.0.min(other.0), one.1.max(other.1))
}

/// Whether a parent is not among the span ids, and whether two of these are equal.
fn check_spans<T: Ord>(mut ids: Vec<T>, mut parents: impl Iterator<Item = T>) -> (bool, bool) {
    ids.sort_unstable();
    let has_equal_ids = ids.windows(2).any(|pair| pair[0] == pair[1]);
    (parents.any(|parent| ids.binary_search(&parent).is_err()), has_equal_ids)
}

/// The hubs on the records of a plain group.
pub(super) fn hubs_of(group: Group<'_>) -> Vec<Hub> {
    let graph = group.graph;
    let keys = group.records().flat_map(|record| graph.keys_of(record.set));
    let keys: BTreeSet<&u32> = keys.filter(|key| graph.key(**key).1.is_crowded()).collect();
    let hub = |key: &u32| match graph.key(*key).0 {
        Key::Id(id) => Some(Hub { id: spelling_of(id), reason: String::new() }),
        Key::Half(_) | Key::Span(_) => None,
    };
    keys.into_iter().filter_map(hub).collect()
}

/// The id that opens the journey of a record: its trace id, or else its first valid request id.
pub(crate) fn opening_id(record: &Record) -> Option<String> {
    let common = record.common();
    let request = || common.request_ids.iter().find(|id| CanonicalId::of(id).is_some()).cloned();
    common.trace_id.map(|trace_id| trace_id.to_string()).or_else(request)
}

/// A spelling of an id that finds it.
pub(crate) fn spelling_of(id: &CanonicalId) -> String {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    match id {
        CanonicalId::Wide(bytes) => hex(bytes),
        CanonicalId::Short(bytes) => hex(bytes),
        CanonicalId::Opaque(text) => text.to_string(),
    }
}

/// A group that is not plain. Each opening id is followed as for a single journey, through the
/// outlines of the group where these suffice, and else through the store.
pub(super) struct OddGroup<'a, R> {
    read: &'a Reading<'a, R>,
    group: Group<'a>,
    verdicts: &'a Verdicts,
    outlines: Vec<(Record, RecordPlace)>,
    /// The terms whose records are all among the outlines.
    by_term: HashMap<IdTerm, Vec<usize>, ahash::RandomState>,
}

/// The records that an opening id leads to, and those that have this opening id.
type Opened = (CollectedRecords, Vec<JourneyMember>);

/// Opening ids that lead to the same journey.
#[derive(Default)]
struct SameJourney {
    seeds: Vec<(UnixNanos, RecordId)>,
    /// If it is too large for all its headers, the records that have one of the opening ids.
    openers: Vec<JourneyMember>,
    /// The newest seed and its opening id.
    newest: ((UnixNanos, RecordId), String),
    collected: Option<CollectedRecords>,
}

impl<'a, R: BulkReader> OddGroup<'a, R> {
    /// `outlines` are those of all records of the group, or none.
    pub(super) fn new(
        read: &'a Reading<'a, R>,
        (group, outlines): (Group<'a>, Vec<(Record, RecordPlace)>),
        verdicts: &'a Verdicts,
    ) -> OddGroup<'a, R> {
        let keys = group.keys.iter().map(|key| group.graph.key(*key));
        let keys = keys.filter(|(_, state)| state.is_complete() && outlines.len() == group.len());
        let mut by_term: HashMap<IdTerm, Vec<usize>, ahash::RandomState> =
            keys.map(|(key, _)| (key.term(), Vec::new())).collect();
        for (at, (record, _)) in outlines.iter().enumerate() {
            let common = record.common();
            let half = common.trace_id.and_then(|id| CanonicalId::of_trace(id).low_half_term());
            let ids = ids_of_record(record).into_iter().map(|id| id.term());
            for term in ids.chain(half).chain(common.span_id.map(IdTerm::of_span)) {
                by_term.get_mut(&term).into_iter().for_each(|found| found.push(at));
            }
        }
        OddGroup { read, group, verdicts, outlines, by_term }
    }

    /// Passes each journey to `take`.
    pub(super) fn journeys<E: From<ReadError>>(
        &self,
        seeds: &RecordBits,
        mut take: impl FnMut(BulkJourney) -> Result<(), E>,
    ) -> Result<(), E> {
        let graph = self.group.graph;
        let openings = self.group.opened.iter().filter_map(|set| graph.raw(*set).opening());
        let mut digests: BTreeMap<String, u128> = openings.map(|id| (id, 0)).collect();
        let (mut journeys, mut kept) = (BTreeMap::<u128, SameJourney>::new(), 0);
        for (opening, digest) in &mut digests {
            let (collected, openers) = self.open(opening, seeds)?;
            let own_seeds = openers.iter().filter(|member| member.is_seed);
            let own_seeds = Vec::from_iter(own_seeds.map(|seed| (seed.time, seed.record_id)));
            *digest = digest_of(opening, &collected);
            let Some(newest) = own_seeds.iter().max().copied() else { continue };
            let same = journeys.entry(*digest).or_default();
            same.newest = std::mem::take(&mut same.newest).max((newest, opening.clone()));
            if collected.omitted.is_some() {
                same.openers.extend(openers);
            }
            if same.seeds.is_empty() && kept < BULK_CHUNK_RECORDS {
                kept += collected.spans.len() + collected.logs.len();
                same.collected = Some(collected);
            }
            same.seeds.extend(own_seeds);
        }
        for (digest, same) in journeys {
            let SameJourney { seeds: own_seeds, openers, newest: (_, opening), collected } = same;
            let collected = match collected {
                Some(collected) => collected,
                None => self.open(&opening, seeds)?.0,
            };
            let mut journey = journey_of(&collected, own_seeds);
            journey.add_omitted(openers);
            if !digests.contains_key(&journey.id) {
                let of_first = digest_of(&journey.id, &self.open(&journey.id, seeds)?.0);
                digests.insert(journey.id.clone(), of_first);
            }
            if digests[&journey.id] != digest {
                journey.id.clone_from(&opening);
            }
            journey.opening = opening;
            journey.set_headers(self.read, collected)?;
            take(journey)?;
        }
        Ok(())
    }

    fn open(&self, opening: &str, seeds: &RecordBits) -> Result<Opened, ReadError> {
        self.read.check()?;
        let (mut openers, mut met) = (Vec::new(), RecordBits::default());
        let is_hub = |id: &CanonicalId| self.verdicts.get(id) == Some(&true);
        let collected =
            collect_beside(opening, &is_hub, &self.read.reader.limit(), |terms, known, take| {
                let mut given = RecordBits::default();
                let mut give = |record: Record, place| {
                    let (time, record_id) = (record.common().time, record.common().record_id);
                    if known.has(record_id) || !given.insert(record_id) {
                        return;
                    }
                    // The search of a large journey gives records twice.
                    if opening_id(&record).is_some_and(|id| id == opening) && met.insert(record_id)
                    {
                        let (is_seed, is_span) =
                            (seeds.contains(record_id), matches!(record, Record::Span(_)));
                        openers.push(JourneyMember {
                            record_id,
                            time,
                            node: 0,
                            is_seed,
                            is_span,
                            is_copy: false,
                        });
                    }
                    take(record, place);
                };
                let mut others = Vec::new();
                // Spans that link to a journey are not part of it.
                for term in terms.iter().filter(|term| !term.is_of_link()) {
                    let Some(found) = self.by_term.get(term) else {
                        others.push(term.clone());
                        continue;
                    };
                    for (record, place) in found.iter().map(|at| &self.outlines[*at]) {
                        if !known.has(record.common().record_id) {
                            give(record.clone(), Some(*place));
                        }
                    }
                }
                if others.is_empty() {
                    return Ok(Coverage::default());
                }
                self.read.reader.by_ids(&others, known, 0, &mut give)
            })?;
        Ok((collected, openers))
    }
}

/// Equal for journeys that are stitched to the same tree.
fn digest_of(opening: &str, collected: &CollectedRecords) -> u128 {
    let mut records: Vec<RecordId> = collected.records().map(RecordRef::record_id).collect();
    records.sort_unstable();
    let hubs: BTreeSet<_> = collected.hubs.iter().map(|hub| CanonicalId::of(&hub.id)).collect();
    let all = (&records, &hubs, hubs.contains(&CanonicalId::of(opening)));
    let half = |seed| u128::from(ahash::RandomState::with_seeds(seed, 2, 3, 4).hash_one(all));
    half(0) << 64 | half(1)
}

fn journey_of(collected: &CollectedRecords, mut seeds: Vec<(UnixNanos, RecordId)>) -> BulkJourney {
    seeds.sort_unstable();
    let member = |record: RecordRef<'_>| JourneyMember {
        record_id: record.record_id(),
        time: record.time(),
        node: 0,
        is_seed: seeds.binary_search(&(record.time(), record.record_id())).is_ok(),
        is_span: matches!(record, RecordRef::Span(_)),
        is_copy: false,
    };
    let extent = |record: RecordRef<'_>| match record {
        RecordRef::Log(log) if log.span_id.is_none() => log.request_range(),
        _ => (record.time(), record.end()),
    };
    let with_id =
        collected.records().filter(|it| it.trace_id().is_some() || !it.source().ids.is_empty());
    let first = with_id.min_by_key(|it| (it.trace_id().is_none(), it.time(), it.record_id()));
    let id = first.and_then(|first| {
        let request = first.source().request_ids.iter().find(|id| CanonicalId::of(id).is_some());
        first.trace_id().map(|trace_id| trace_id.to_string()).or(request.cloned())
    });
    let (lacks_parents, _) = check_spans(
        collected.spans.iter().filter_map(|span| span.span_id).collect(),
        collected.spans.iter().filter_map(|span| span.parent_span_id),
    );
    let role = |record: RecordRef<'_>| match record {
        RecordRef::Span(span) => Role::of_span(span.kind, span.parent_span_id.is_none()),
        RecordRef::Log(log) => Role::of_log(log.trace_id.is_some()),
    };
    let roles = collected.records().map(|record| (&record.source().service, role(record)));
    BulkJourney {
        id: id.unwrap_or_default(),
        unserved: Unserved::of(roles, |service| Some(service.clone())),
        members: collected.records().map(member).collect(),
        extent: collected.records().map(extent).reduce(widen).unwrap_or_default(),
        lacks_parents,
        ..BulkJourney::default()
    }
}
