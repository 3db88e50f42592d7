//! Follows ids from record to record until nothing new is found.
//!
//! Each round searches all records with the ids found so far; their other ids are the next round.
//! An id with more than [`HUB_IDS_MAX`] other ids around it is a *hub*: a session, a load test, a
//! batch job. A hub joins requests that have nothing to do with each other, so it is reported and
//! not followed. The id of a session is a hub however few requests it has.
//!
//! A counter or a placeholder that several requests have is reported as a hub, too. It joins the
//! records of each of these requests, and not the requests ([`weak_ids`](super::weak_ids)).
//!
//! A record with more than [`HUB_IDS_MAX`] ids is a *list*. It belongs to the journey of each of
//! its ids, but joins none of them and makes none a hub.
//!
//! Records are found in any order, so no decision depends on which of them is the first. Of several
//! spellings of an id, the least is reported.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use needle_api::{Hub, LinkedJourney, OmittedRecords};
use needle_model::predicate::{IdKind, IdTest, pasted_ids};
use needle_model::{
    Attributes, CanonicalId, Coverage, ExcludedRecords, IdTerm, Log, ReadError, Record, RecordId,
    RecordPlace, SpanId, TraceId,
};

use super::id_sets::{IdSet, IdSets, RawIds, low_half};
use super::interner::SourceInterner;
use super::keys::SESSION_KEYS;
use super::limit::{JourneyLimit, RoundCut, RoundSurvey, cut_reason, journey_bytes};
use super::record_bits::RecordBits;
use super::record_order::RecordRef;
use super::records::{LogHeader, SpanHeader};
use super::weak_ids::{Weakness, uses_of};
use crate::limits::{CLOSE_IDS_MAX, CLOSE_ROUNDS_MAX, HUB_IDS_MAX};

/// All records that an id leads to.
#[derive(Debug, Default)]
pub struct CollectedRecords {
    /// Each span once, in no order.
    pub spans: Vec<SpanHeader>,
    /// Each log record once, in no order.
    pub logs: Vec<LogHeader>,
    /// The log records that were read as a whole.
    pub(crate) log_bodies: LogBodies,
    /// Ids that were not followed.
    pub hubs: Vec<Hub>,
    /// Traces with a span link to a trace of this journey.
    pub(crate) incoming: Vec<LinkedJourney>,
    /// Shards that were read or excluded by their index.
    pub shards_searched: usize,
    /// Shards that could not be read, with the reason.
    pub failures: Vec<String>,
    /// Limits that were reached, in words.
    pub cut: Vec<String>,
    /// The records that did not fit into the [limit](JourneyLimit).
    pub omitted: Option<OmittedRecords>,
    /// The terms that were searched for.
    pub(crate) terms: Vec<IdTerm>,
    /// The number of records that were found with them, including those of other journeys.
    pub(crate) records_found: u64,
    /// Whether a call model learns from them.
    pub(crate) is_of_sample: bool,
}

/// Whole log records by their number.
pub type LogBodies = HashMap<RecordId, Log, ahash::RandomState>;

/// Receives a record. If the record is an outline, the place of the whole record comes with it.
pub type RecordVisitor<'a> = dyn FnMut(Record, Option<RecordPlace>) + 'a;

/// Collects all records of the journey of `id`.
///
/// `fetch` passes the records that carry one of the terms to the visitor. It may leave out records
/// that are known already. If `id` itself is a hub, the journey consists of its own records. A
/// trace that is a hub keeps its records too.
pub fn collect_records(id: &str, fetch: impl Fetch) -> Result<CollectedRecords, ReadError> {
    collect_beside(id, &|_| false, &JourneyLimit::default(), fetch)
}

/// Passes the records that carry one of the terms to the visitor.
pub trait Fetch:
    FnMut(&[IdTerm], &ExcludedRecords<'_>, &mut RecordVisitor<'_>) -> Result<Coverage, ReadError>
{
}

impl<F> Fetch for F where
    F: FnMut(
        &[IdTerm],
        &ExcludedRecords<'_>,
        &mut RecordVisitor<'_>,
    ) -> Result<Coverage, ReadError>
{
}

/// Whether a weak id joins no two of its records, as a placeholder does. False if they are too many
/// to tell.
pub fn joins_nothing(
    id: &CanonicalId,
    limit: &JourneyLimit,
    mut fetch: impl Fetch,
) -> Result<bool, ReadError> {
    let mut found = ReachedRecords::new(IdTest::nothing());
    fetch(&terms_of(id), &ExcludedRecords::nothing(), &mut |record, at| {
        if found.bytes <= limit.bytes_max() {
            found.add(record, at);
        }
    })?;
    if found.bytes > limit.bytes_max() {
        return Ok(false);
    }
    let weak = found.with_weak_ids(&BTreeSet::from([id.clone()])).pop_first();
    Ok(weak.is_some_and(|(_, (weakness, _, mut records))| {
        found.uses(weakness, &mut records).into_iter().eq(0..records.len())
    }))
}

/// Like [`collect_records`], within a limit, and without reading the records of ids that are known
/// to be hubs.
pub fn collect_beside(
    id: &str,
    is_hub: &dyn Fn(&CanonicalId) -> bool,
    limit: &JourneyLimit,
    mut fetch: impl Fetch,
) -> Result<CollectedRecords, ReadError> {
    let Some(start) = pasted_ids::test_of(IdKind::Any, id) else {
        return Ok(CollectedRecords::default());
    };
    let (mut large_hubs, mut cut) = (limit.large_hubs().clone(), None);
    loop {
        let mut search = IdSearch::new(start.clone(), limit.bytes_max());
        let is_hub = |id: &CanonicalId| large_hubs.contains(id) || is_hub(id);
        let Some(survey) = search.run(&is_hub, cut.as_ref(), &mut fetch)? else {
            search.report_limit(id, &large_hubs);
            return Ok(search.finish());
        };
        let found = survey.large_hubs(limit);
        cut = found.is_empty().then(|| survey.into_cut());
        limit.large_hubs().extend(found.iter().cloned());
        large_hubs.extend(found);
    }
}

/// What happens to an id that was searched for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expansion {
    /// Its records belong to the journey, and their ids are followed.
    Expand,
    /// Its records belong to the journey, but their ids are not followed.
    Include,
    /// It is a hub: its records do not belong together.
    Skip,
}

/// The records found so far, each with the number of its id set.
struct ReachedRecords {
    start: IdTest,
    spans: Vec<(SpanHeader, u32)>,
    logs: Vec<(LogHeader, u32)>,
    id_sets: IdSets,
    /// Ids that are those of sessions.
    sessions: BTreeSet<CanonicalId>,
    /// The resource that was last searched for sessions. Consecutive records mostly share it.
    last_resource: Arc<Attributes>,
    sources: SourceInterner,
    log_bodies: LogBodies,
    /// The memory that they count for.
    bytes: usize,
}

impl ReachedRecords {
    fn new(start: IdTest) -> ReachedRecords {
        ReachedRecords {
            start,
            spans: Vec::new(),
            logs: Vec::new(),
            id_sets: IdSets::default(),
            sessions: BTreeSet::new(),
            last_resource: Arc::default(),
            sources: SourceInterner::default(),
            log_bodies: LogBodies::default(),
            bytes: 0,
        }
    }

    fn note_sessions(&mut self, attributes: &Attributes) {
        let sessions = attributes.iter().filter(|(key, _)| SESSION_KEYS.contains(&key.as_str()));
        self.sessions.extend(sessions.filter_map(|(_, id)| CanonicalId::of(&id.text())));
    }

    fn add(&mut self, record: Record, place: Option<RecordPlace>) {
        let common = record.common();
        let id_set = self.id_sets.number_of(common);
        self.note_sessions(&common.attributes);
        if !Arc::ptr_eq(&self.last_resource, &common.resource) {
            self.last_resource = common.resource.clone();
            self.note_sessions(&common.resource);
        }
        if span_matches(common.span_id, &self.start) {
            self.id_sets.mark_start(id_set);
        }
        match record {
            Record::Span(span) => {
                let header = self.sources.span_header(span, place);
                self.bytes += journey_bytes(RecordRef::Span(&header));
                self.spans.push((header, id_set));
            }
            Record::Log(log) => {
                let header = self.sources.log_header(&log, place);
                self.bytes += journey_bytes(RecordRef::Log(&header));
                self.logs.push((header, id_set));
                if place.is_none() {
                    self.log_bodies.insert(log.common.record_id, log);
                }
            }
        }
    }
}

/// A span or a log record among those found, by its place in their list.
#[derive(Clone, Copy)]
enum Found {
    Span(usize),
    Log(usize),
}

/// How an id is weak, how it is written, and its records.
type WeakId = (Weakness, String, Vec<Found>);

impl ReachedRecords {
    fn record(&self, at: Found) -> RecordRef<'_> {
        match at {
            Found::Span(at) => RecordRef::Span(&self.spans[at].0),
            Found::Log(at) => RecordRef::Log(&self.logs[at].0),
        }
    }

    /// The weak request ids among some ids.
    fn with_weak_ids(&self, ids: &BTreeSet<CanonicalId>) -> BTreeMap<CanonicalId, WeakId> {
        let mut weak: BTreeMap<CanonicalId, WeakId> = BTreeMap::new();
        if !ids.iter().any(|id| Weakness::of(id).is_some()) {
            return weak;
        }
        let mut of_traces = BTreeSet::new();
        let mut of_sets: Vec<Vec<&CanonicalId>> = Vec::new();
        for (raw, set) in self.id_sets.iter() {
            of_traces.extend(raw.trace_halves());
            for id in set.ids.iter().filter(|id| ids.contains(id)) {
                let Some((how, text)) = Weakness::of(id).zip(raw.as_written(id)) else { continue };
                let (_, least, _) =
                    weak.entry(id.clone()).or_insert_with(|| (how, text.clone(), Vec::new()));
                *least = std::mem::take(least).min(text);
            }
            of_sets.push(set.ids.iter().filter(|id| weak.contains_key(id)).collect());
        }
        weak.retain(|id, _| !of_traces.contains(id));
        let spans = self.spans.iter().enumerate().map(|(at, (_, set))| (Found::Span(at), *set));
        let logs = self.logs.iter().enumerate().map(|(at, (_, set))| (Found::Log(at), *set));
        for (record, set) in spans.chain(logs) {
            for id in &of_sets[set as usize] {
                weak.get_mut(id).into_iter().for_each(|(.., records)| records.push(record));
            }
        }
        weak
    }

    /// Sorts the records of a weak id, and returns the number of the use of each.
    fn uses(&self, weakness: Weakness, records: &mut [Found]) -> Vec<usize> {
        records.sort_by(|a, b| self.record(*a).compare(self.record(*b)));
        let sorted: Vec<RecordRef<'_>> = records.iter().map(|at| self.record(*at)).collect();
        uses_of(weakness, &sorted)
    }

    /// Replaces an id by another one for each of its uses.
    fn rename_uses(&mut self, id: &CanonicalId, records: &[Found], uses: &[usize]) {
        let mut renamed: BTreeMap<(u32, usize), u32> = BTreeMap::new();
        for (record, number) in records.iter().zip(uses) {
            let set = match *record {
                Found::Span(at) => &mut self.spans[at].1,
                Found::Log(at) => &mut self.logs[at].1,
            };
            *set = *renamed.entry((*set, *number)).or_insert_with(|| {
                // Ids are trimmed, so no record has one that begins with a blank.
                let of_use = CanonicalId::Opaque(format!(" {id:?} {number}").into());
                self.id_sets.replacing(*set, id, &of_use)
            });
        }
        renamed.into_keys().for_each(|(set, _)| self.id_sets.retire(set));
    }
}

/// A search in progress.
struct IdSearch {
    found: ReachedRecords,
    /// The numbers of all records found.
    seen: RecordBits,
    /// Ids that were searched for.
    followed: BTreeMap<CanonicalId, Expansion>,
    /// Ids to search for in the next round.
    frontier: BTreeSet<CanonicalId>,
    first_round: bool,
    /// The memory that the records may count for.
    bytes_max: usize,
    collected: CollectedRecords,
}

impl IdSearch {
    fn new(start: IdTest, bytes_max: usize) -> IdSearch {
        IdSearch {
            frontier: start.ids().collect(),
            found: ReachedRecords::new(start),
            seen: RecordBits::default(),
            followed: BTreeMap::new(),
            first_round: true,
            bytes_max,
            collected: CollectedRecords::default(),
        }
    }

    /// Runs all rounds, or returns the survey of the first that finds too many records.
    fn run(
        &mut self,
        is_hub: &dyn Fn(&CanonicalId) -> bool,
        cut: Option<&RoundCut>,
        fetch: &mut impl Fetch,
    ) -> Result<Option<RoundSurvey>, ReadError> {
        for round in 0.. {
            let terms = self.next_terms();
            if terms.is_empty() {
                break;
            }
            if round == CLOSE_ROUNDS_MAX {
                self.collected.cut.push(format!(
                    "ids were followed {CLOSE_ROUNDS_MAX} times over; there may be more behind the \
                     last ones"
                ));
                break;
            }
            let cut = cut.filter(|cut| cut.round == round);
            let (coverage, survey) = self.read_round(round, &terms, cut, fetch)?;
            if survey.is_some() {
                return Ok(survey);
            }
            self.collected.terms.extend(terms);
            self.collected.records_found = self.seen.len() as u64;
            self.follow(coverage, is_hub);
            if let Some(omitted) = cut.and_then(|cut| cut.omitted) {
                self.collected.records_found += (omitted.spans + omitted.logs) as u64;
                self.collected.omitted = Some(omitted);
                break;
            }
        }
        Ok(None)
    }

    /// Adds the new records of some terms. Returns their survey if they do not fit.
    fn read_round(
        &mut self,
        round: usize,
        terms: &[IdTerm],
        cut: Option<&RoundCut>,
        fetch: &mut impl Fetch,
    ) -> Result<(Coverage, Option<RoundSurvey>), ReadError> {
        let IdSearch { seen, found, frontier, bytes_max, .. } = self;
        let is_known = |record_id| {
            seen.contains(record_id) || cut.is_some_and(|cut| !cut.kept.contains(record_id))
        };
        let known = if seen.len() == 0 && cut.is_none() {
            ExcludedRecords::nothing()
        } else {
            ExcludedRecords::of(&is_known)
        };
        let (first_span, first_log) = (found.spans.len(), found.logs.len());
        let room_bytes = bytes_max.saturating_sub(found.bytes);
        let mut survey: Option<(RoundSurvey, SourceInterner)> = None;
        let coverage = fetch(terms, &known, &mut |record, place| {
            if is_known(record.common().record_id) {
                return;
            }
            if let Some((survey, sources)) = &mut survey {
                return survey.add_record(record, sources);
            }
            found.add(record, place);
            if found.bytes > *bytes_max && cut.is_none() {
                let mut all = RoundSurvey::new(round, room_bytes, frontier);
                found.spans[first_span..].iter().for_each(|(it, _)| all.add(RecordRef::Span(it)));
                found.logs[first_log..].iter().for_each(|(it, _)| all.add(RecordRef::Log(it)));
                survey = Some((all, SourceInterner::default()));
            }
        })?;
        seen.extend(found.spans[first_span..].iter().map(|(span, _)| span.record_id));
        seen.extend(found.logs[first_log..].iter().map(|(log, _)| log.record_id));
        Ok((coverage, survey.map(|(survey, _)| survey)))
    }

    /// Says what the journey of `id` lacks because of its limit.
    fn report_limit(&mut self, id: &str, large_hubs: &BTreeSet<CanonicalId>) {
        // Unlike other hubs, a counter joins the records of each of its requests.
        let is_counter = |hub: &&CanonicalId| Weakness::of(hub) == Some(Weakness::Counter);
        let is_unread = |hub: &&CanonicalId| !self.found.start.ids().any(|start| start == **hub);
        let met = large_hubs.iter().filter(|hub| self.followed.contains_key(hub));
        let counters = met.filter(is_counter).filter(is_unread).map(|hub| {
            let Hub { id, .. } = self.unread_hub(hub);
            format!("too many records have the short id {id}, so it was not followed")
        });
        let omitted = self.collected.omitted.iter().map(|omitted| cut_reason(id, omitted));
        let reasons = Vec::from_iter(omitted.chain(counters));
        self.collected.cut.splice(..0, reasons);
    }

    /// The search terms of the next round.
    fn next_terms(&mut self) -> Vec<IdTerm> {
        let mut terms: BTreeSet<IdTerm> = self.frontier.iter().flat_map(terms_of).collect();
        if std::mem::take(&mut self.first_round) {
            terms.extend(self.found.start.terms());
        }
        terms.into_iter().collect()
    }

    /// Decides for each id of this round whether it is a hub, and prepares the next round.
    fn follow(&mut self, coverage: Coverage, is_hub: &dyn Fn(&CanonicalId) -> bool) {
        let searched = self.collected.shards_searched.max(coverage.shards_searched);
        self.collected.shards_searched = searched;
        for failure in coverage.failures {
            if !self.collected.failures.contains(&failure) {
                self.collected.failures.push(failure);
            }
        }
        let mut searched_ids = std::mem::take(&mut self.frontier);
        self.separate_uses(&mut searched_ids);
        for (id, expansion, hub) in self.classify(&searched_ids) {
            self.collected.hubs.extend(hub);
            if let Some(half) = low_half(&id) {
                self.followed.entry(half).or_insert(expansion);
            }
            self.followed.insert(id, expansion);
        }
        self.extend_frontier(is_hub);
    }

    /// Takes the weak ids that several requests have out of `ids`. Each use of such an id gets an
    /// id of its own, which is followed like any other.
    fn separate_uses(&mut self, ids: &mut BTreeSet<CanonicalId>) {
        for (id, (weakness, as_written, mut records)) in self.found.with_weak_ids(ids) {
            if self.is_session(&id) {
                continue;
            }
            let found = &mut self.found;
            let uses = found.uses(weakness, &mut records);
            if uses.iter().all(|number| *number == 0) {
                continue;
            }
            let reason = match weakness {
                Weakness::Counter => {
                    "too short to be unique: requests with other traces, in other processes or at \
                     other times have it, too"
                }
                Weakness::Placeholder => "a placeholder that unrelated requests have",
            };
            if found.start.ids().any(|start| start == id) {
                let what = "does not identify one request; these are the records of several";
                self.collected.cut.push(format!("{as_written} {what}"));
            } else {
                found.rename_uses(&id, &records, &uses);
            }
            self.collected.hubs.push(Hub { id: as_written, reason: reason.to_owned() });
            ids.remove(&id);
            self.followed.insert(id, Expansion::Skip);
        }
    }

    fn classify(&self, ids: &BTreeSet<CanonicalId>) -> Vec<(CanonicalId, Expansion, Option<Hub>)> {
        let sets_with = self.sets_with(ids);
        let classify_one = |id: &CanonicalId| {
            let sets = sets_with.get(id).map_or(&[][..], Vec::as_slice);
            if self.is_session(id) {
                return (id.clone(), Expansion::Skip, Some(self.unread_hub(id)));
            }
            let others: BTreeSet<&CanonicalId> =
                sets.iter().flat_map(|(_, set)| &set.ids).filter(|other| *other != id).collect();
            if others.len() <= HUB_IDS_MAX {
                return (id.clone(), Expansion::Expand, None);
            }
            let reason = format!(
                "found together with {} other ids (more than {HUB_IDS_MAX}), so they were not \
                 followed",
                others.len()
            );
            let as_written = sets.iter().filter_map(|(raw, _)| raw.as_written(id)).min();
            let hub = Hub { id: as_written.unwrap_or_default(), reason };
            // Records of one trace belong together, however many request ids they have.
            let is_trace = sets.iter().any(|(raw, _)| raw.is_trace(id));
            let expansion = if is_trace { Expansion::Include } else { Expansion::Skip };
            (id.clone(), expansion, Some(hub))
        };
        ids.iter().map(classify_one).collect()
    }

    /// Whether an id is that of a session, and not also that of a trace.
    fn is_session(&self, id: &CanonicalId) -> bool {
        self.found.sessions.contains(id)
            && !self.found.id_sets.iter().any(|(raw, _)| raw.is_trace(id))
    }

    /// A session, or an id that the caller knows to be a hub.
    fn unread_hub(&self, id: &CanonicalId) -> Hub {
        let as_written = self.found.id_sets.iter().filter_map(|(raw, _)| raw.as_written(id)).min();
        let reason = if self.is_session(id) {
            "a session, whose requests are journeys of their own"
        } else {
            "unrelated requests have it"
        };
        Hub { id: as_written.unwrap_or_default(), reason: reason.to_owned() }
    }

    /// The id sets that contain each id, without the lists.
    fn sets_with(
        &self,
        ids: &BTreeSet<CanonicalId>,
    ) -> HashMap<CanonicalId, Vec<(&RawIds, &IdSet)>> {
        let mut sets_with: HashMap<CanonicalId, Vec<_>> = HashMap::new();
        for (raw, set) in self.found.id_sets.iter().filter(|(_, set)| !set.is_list()) {
            for id in set.with_halves.iter().filter(|id| ids.contains(id)) {
                sets_with.entry(id.clone()).or_default().push((raw, set));
            }
        }
        sets_with
    }

    fn extend_frontier(&mut self, is_hub: &dyn Fn(&CanonicalId) -> bool) {
        let mut fresh = BTreeSet::new();
        for (_, set) in self.found.id_sets.iter().filter(|(_, set)| self.is_expanded(set)) {
            let new_ids = set.ids.iter().filter(|id| !self.followed.contains_key(id));
            fresh.extend(new_ids.cloned());
        }
        let (hubs, fresh): (Vec<_>, Vec<_>) =
            fresh.into_iter().partition(|id| self.is_session(id) || is_hub(id));
        for id in hubs {
            self.collected.hubs.push(self.unread_hub(&id));
            self.followed.insert(id, Expansion::Skip);
        }
        let remaining = CLOSE_IDS_MAX.saturating_sub(self.followed.len());
        if fresh.len() > remaining {
            self.collected.cut.push(format!(
                "the journey has more than {CLOSE_IDS_MAX} ids; the rest was not followed"
            ));
        }
        self.frontier = fresh.into_iter().take(remaining).collect();
    }

    /// Whether the ids of a set are followed: not those of a list, nor if only hubs lead to it.
    fn is_expanded(&self, set: &IdSet) -> bool {
        set.has_start
            || !set.is_list() && self.is_reached(set, |expansion| expansion == Expansion::Expand)
    }

    /// Whether all records with this set of ids belong to the journey.
    fn belongs(&self, set: &IdSet) -> bool {
        let has_start_id = self.found.start.ids().any(|id| set.with_halves.contains(&id));
        has_start_id || self.is_reached(set, |expansion| expansion != Expansion::Skip)
    }

    fn is_reached(&self, set: &IdSet, accepted: impl Fn(Expansion) -> bool) -> bool {
        let expansion_of = |id| self.followed.get(id).copied();
        set.with_halves.iter().any(|id| expansion_of(id).is_some_and(&accepted))
    }

    /// Reports the lists of the journey, and takes the ids of other requests off their headers.
    fn shorten_lists(&mut self) {
        let is_own = |id: &CanonicalId| self.followed.contains_key(id);
        let is_list: Vec<bool> = self.found.id_sets.iter().map(|(_, set)| set.is_list()).collect();
        let lists = self.found.id_sets.iter().filter(|(_, set)| set.is_list() && self.belongs(set));
        let hubs: Vec<Hub> = lists
            .filter_map(|(raw, set)| {
                let id = raw.as_written(set.ids.iter().find(|id| !is_own(id))?)?;
                let reason = format!(
                    "one record lists it among {} ids (more than {HUB_IDS_MAX}), and does not join \
                     them",
                    set.ids.len()
                );
                Some(Hub { id, reason })
            })
            .collect();
        self.collected.hubs.extend(hubs);
        let spans = self.found.spans.iter_mut().map(|(span, id_set)| (&mut span.source, *id_set));
        let logs = self.found.logs.iter_mut().map(|(log, id_set)| (&mut log.source, *id_set));
        for (source, _) in spans.chain(logs).filter(|(_, id_set)| is_list[*id_set as usize]) {
            *source = Arc::new(source.with_ids(is_own));
        }
    }

    fn finish(mut self) -> CollectedRecords {
        self.shorten_lists();
        let belongs: Vec<bool> =
            self.found.id_sets.iter().map(|(_, set)| self.belongs(set)).collect();
        let ReachedRecords { start, spans, logs, mut log_bodies, .. } = self.found;
        let belongs =
            |id_set: u32, span_id| belongs[id_set as usize] || span_matches(span_id, &start);
        let collected = &mut self.collected;
        let mut others = Vec::new();
        for (span, id_set) in spans {
            let belongs = belongs(id_set, span.span_id);
            if belongs { &mut collected.spans } else { &mut others }.push(span);
        }
        let own_log = |(log, id_set): (LogHeader, u32)| {
            if belongs(id_set, log.span_id) {
                return Some(log);
            }
            log_bodies.remove(&log.record_id);
            None
        };
        collected.logs = logs.into_iter().filter_map(own_log).collect();
        let traces = collected.spans.iter().map(|span| span.trace_id);
        let traces = traces.chain(collected.logs.iter().map(|log| log.trace_id));
        let mut own_traces = BTreeSet::new();
        own_traces.extend(traces.flatten());
        let links = others.iter().filter_map(|span| incoming_link(span, &own_traces));
        collected.incoming.extend(links);
        collected.incoming.sort_by_key(|link| (link.trace_id, link.span_id));
        collected.incoming.dedup();
        collected.log_bodies = log_bodies;
        // The id of a use is written nowhere. Its weak id is a hub already.
        collected.hubs.retain(|hub| !hub.id.is_empty());
        collected.hubs.sort_by(|a, b| (&a.id, &a.reason).cmp(&(&b.id, &b.reason)));
        collected.hubs.dedup_by(|a, b| a.id == b.id);
        self.collected
    }
}

impl CollectedRecords {
    /// Adds the outline of a record that is known to belong to the journey.
    pub fn add(&mut self, record: Record, place: RecordPlace, sources: &mut SourceInterner) {
        match record {
            Record::Span(span) => self.spans.push(sources.span_header(span, Some(place))),
            Record::Log(log) => self.logs.push(sources.log_header(&log, Some(place))),
        }
    }

    /// All records, in no order.
    pub fn records(&self) -> impl Iterator<Item = RecordRef<'_>> {
        self.spans.iter().map(RecordRef::Span).chain(self.logs.iter().map(RecordRef::Log))
    }

    /// Takes all records as they are, without following ids.
    pub(crate) fn of(records: &[Record]) -> CollectedRecords {
        let nothing = IdTest::of(IdKind::Trace, "nothing").expect("an id");
        let mut found = ReachedRecords::new(nothing);
        records.iter().for_each(|record| found.add(record.clone(), None));
        CollectedRecords {
            spans: found.spans.into_iter().map(|(span, _)| span).collect(),
            logs: found.logs.into_iter().map(|(log, _)| log).collect(),
            log_bodies: found.log_bodies,
            ..CollectedRecords::default()
        }
    }
}

/// The search terms of an id.
///
/// A 64-bit id also finds 128-bit traces that end in it, and a 128-bit id also finds records that
/// contain its low half only. Spans that link to the id are found too; they become linked journeys.
fn terms_of(id: &CanonicalId) -> Vec<IdTerm> {
    let mut terms = IdTest::of_id(id.clone()).terms();
    terms.extend(low_half(id).map(|half| half.term()));
    terms.push(IdTerm::of_link(id));
    terms
}

fn span_matches(span_id: Option<SpanId>, test: &IdTest) -> bool {
    span_id.is_some_and(|span_id| test.spans.contains(&span_id))
}

/// The link of a span that was found only because it links to this journey.
fn incoming_link(span: &SpanHeader, own_traces: &BTreeSet<TraceId>) -> Option<LinkedJourney> {
    let trace_id = span.trace_id.filter(|trace_id| !own_traces.contains(trace_id))?;
    let is_ours = |trace_id: Option<TraceId>| trace_id.is_some_and(|id| own_traces.contains(&id));
    let link = span.links.iter().find(|link| is_ours(link.trace_id))?;
    Some(LinkedJourney { trace_id, span_id: link.span_id, incoming: true })
}
