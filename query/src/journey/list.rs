//! Finds journeys that contain a matching record. Each journey is listed once, on the page of its
//! newest match.
//!
//! Matches are read in *windows*, newest first. Matches with the same opening id have the same
//! journey, so a window has only the newest of them. [`bulk`] tells which of its matches share a
//! journey, and whether that journey has a newer one.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::model::{Record, RecordId, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, ReadError, ReusableResult, Search};

use super::background::KindFilter;
use super::bulk::{self, BulkReader, Detail, opening_id};
use super::call_models::CallModels;
use super::neighbors::NeighborReader;
use super::{first_error, title};
use crate::journey::{JourneyOutline, SearchReader, ids_of};
use crate::limits::{
    JOURNEYS_LIMIT_MAX, JOURNEYS_SCAN_RECORDS, JOURNEYS_SCAN_RECORDS_MAX, JOURNEYS_SKIPPED_MAX,
};
use crate::output::completeness::completeness;
use crate::response::cursor;
use crate::response::{Journey, JourneySummary, JourneysAnswer, Order};
use crate::stitch::StitchOptions;

/// A position in the order of records.
type Place = (UnixNanos, RecordId);

/// The journeys of the records that `wanted` finds, newest first: at most `wanted.limit`, starting
/// after `wanted.after`.
pub(crate) fn find(
    read: &(impl SearchReader + BulkReader),
    wanted: &Search,
    mut kinds: KindFilter<'_>,
    now: UnixNanos,
) -> Result<JourneysAnswer, ReadError> {
    let limit = wanted.limit.min(JOURNEYS_LIMIT_MAX);
    let (mut matches, mut listed) = (Matches::new(wanted), Vec::new());
    let mut window_size = limit;
    let mut last_read = None;
    while listed.len() < limit && !matches.is_at_end() && kinds.removed < JOURNEYS_SKIPPED_MAX {
        window_size = (2 * window_size).min(JOURNEYS_SCAN_RECORDS);
        let window = matches.next_window(read, window_size)?;
        let newest = newest_of_journeys(read, wanted, &mut kinds, &window)?;
        last_read = window.last().cloned().or(last_read);
        listed.extend(window.into_iter().filter(|found| newest.contains(&found.place)));
    }
    let has_more = listed.len() > limit || !matches.is_at_end();
    listed.truncate(limit);
    let last = if listed.len() == limit { listed.last() } else { last_read.as_ref() };
    let last = last.filter(|_| has_more);
    let ids = listed.iter().map(|found| found.opening_id.as_str());
    let mut page = page_of(read, ids, now, kinds, matches.coverage)?;
    let without_id = last.map_or(matches.without_id, |last| last.newer_without_id);
    if without_id > 0 {
        page.completeness.reasons.push(format!(
            "{without_id} matching records have no id, so they belong to no journey"
        ));
    }
    page.next_cursor = last.map(|last| cursor::of_record(Order::Descending, last.place));
    Ok(page)
}

/// The newest match with an opening id, from the cursor on.
#[derive(Clone)]
struct Match {
    place: Place,
    opening_id: String,
    /// The matches between the cursor and this one that have no id.
    newer_without_id: usize,
}

/// Reads the matches of a search, newest first.
struct Matches {
    rest: Search,
    /// Whether a page has ended early. Then only headers are read, because a search for each few
    /// records is slow. Small records are read whole: they are cached, and read side by side.
    are_large: bool,
    /// Matches that are read, but in no window yet.
    unused: VecDeque<Record>,
    has_unread: bool,
    opening_ids: HashSet<String>,
    without_id: usize,
    coverage: Coverage,
}

impl Matches {
    fn new(wanted: &Search) -> Matches {
        Matches {
            rest: Search { limit: JOURNEYS_SCAN_RECORDS, ascending: false, ..wanted.clone() },
            are_large: false,
            unused: VecDeque::new(),
            has_unread: true,
            opening_ids: HashSet::new(),
            without_id: 0,
            coverage: Coverage::default(),
        }
    }

    fn is_at_end(&self) -> bool {
        self.unused.is_empty() && !self.has_unread
    }

    /// At most `size` matches with new opening ids. It reads only if none is left from the last
    /// read, because a page may need no more.
    fn next_window(
        &mut self,
        read: &impl SearchReader,
        size: usize,
    ) -> Result<Vec<Match>, ReadError> {
        if self.unused.is_empty() {
            let found = if self.are_large {
                read.search_headers(&self.rest)?
            } else {
                read.search(&self.rest)?
            };
            self.are_large |= found.more && found.records.len() < self.rest.limit;
            self.has_unread = found.more && !found.records.is_empty();
            self.rest.after = found.records.last().map(place_of);
            self.coverage.include(found.coverage);
            self.unused = found.records.into();
        }
        let mut window = Vec::new();
        while window.len() < size
            && let Some(record) = self.unused.pop_front()
        {
            match opening_id(&record) {
                None => self.without_id += 1,
                Some(id) if self.opening_ids.insert(id.clone()) => window.push(Match {
                    place: place_of(&record),
                    opening_id: id,
                    newer_without_id: self.without_id,
                }),
                Some(_) => {}
            }
        }

        // A stuck id has very many matches, and each read of them is a search.
        if window.is_empty() {
            self.rest.limit = (2 * self.rest.limit).min(JOURNEYS_SCAN_RECORDS_MAX);
        }
        Ok(window)
    }
}

fn place_of(record: &Record) -> Place {
    (record.common().time, record.common().record_id)
}

/// The place of the newest match in each wanted journey of a window.
///
/// A shard that cannot be read may hide a newer match, and then the journey is listed. Stitching
/// it reports the shard.
fn newest_of_journeys(
    read: &impl BulkReader,
    wanted: &Search,
    kinds: &mut KindFilter<'_>,
    window: &[Match],
) -> Result<HashSet<Place>, ReadError> {
    let Some(first) = window.first() else { return Ok(HashSet::new()) };
    let places = || window.iter().map(|found| found.place);
    let (newest, newer) = seed_journeys(read, &among(places()), kinds, first.place)?;
    if newer.is_empty() {
        return Ok(newest);
    }
    let mut seeds = among(places().chain(newer));
    seeds.predicate = Predicate::And(vec![wanted.predicate.clone(), seeds.predicate]);
    (seeds.start, seeds.end) = (wanted.start, wanted.end);
    Ok(seed_journeys(read, &seeds, kinds, first.place)?.0)
}

fn among(places: impl Iterator<Item = Place>) -> Seeds {
    let records = places.map(|(time, record_id)| (record_id, time)).collect();
    Seeds { predicate: Predicate::Among(Arc::new(records)), start: None, end: None }
}

/// The newest seed of each wanted journey of some seeds, and all their records after a place.
fn seed_journeys(
    read: &impl BulkReader,
    seeds: &Seeds,
    kinds: &mut KindFilter<'_>,
    after: Place,
) -> Result<(HashSet<Place>, Vec<Place>), ReadError> {
    let (mut newest, mut newer) = (HashSet::new(), Vec::new());
    bulk::journeys::<ReadError>(read, seeds, Detail::Members, &mut |journeys| {
        for journey in kinds.keep(journeys)? {
            let members = journey.members.iter().map(|it| (it.is_seed, (it.time, it.record_id)));
            newest.extend(members.clone().filter(|it| it.0).map(|it| it.1).max());
            newer.extend(members.map(|it| it.1).filter(|place| *place > after));
        }
        Ok(())
    })?;
    Ok((newest, newer))
}

/// A page with the journeys of some ids, without a cursor. `kinds` and `coverage` are those of
/// finding the ids.
pub(crate) fn page_of<'a>(
    read: &impl NeighborReader,
    ids: impl Iterator<Item = &'a str>,
    now: UnixNanos,
    kinds: KindFilter<'_>,
    coverage: Coverage,
) -> Result<JourneysAnswer, ReadError> {
    let has_others = kinds.removed > 0;
    let mut coverage = kinds.finish(coverage);
    let known = read.reusable("listed journeys", &Predicate::All);
    let mut journeys = Vec::new();
    let (mut limits, mut models) = (Vec::new(), CallModels::default());
    for id in ids {
        let compute =
            |snapshot| Listed::read(&read.on_snapshot(snapshot).for_list(), &mut models, id, now);
        let listed = known.get_or_compute(id, |_| true, compute, &|| read.is_cancelled())?;
        let Listed { summary, failures, limit } = Arc::unwrap_or_clone(listed);
        coverage.add_failures(failures);
        limits.extend(limit);
        journeys.extend(summary);
    }
    let note = limits.first().map(|first| {
        format!("partial journeys on this page: {}, such as this one: {first}", limits.len())
    });
    let (notes, completeness) = (Vec::from_iter(note), completeness(&coverage));
    Ok(JourneysAnswer {
        journeys,
        next_cursor: None,
        has_others,
        notes: notes.into(),
        completeness,
    })
}

/// What a list shows of one journey. The next list reuses it, unless the journey has changed.
#[derive(Clone, Default)]
struct Listed {
    /// None if no record has the id.
    summary: Option<JourneySummary>,
    failures: Vec<String>,
    /// The first limit that the journey has reached.
    limit: Option<String>,
}

impl ReusableResult for Listed {
    const CHECKED_ROWS_MAX: u64 = 100_000;

    fn bytes(&self) -> Option<usize> {
        let summary = self.summary.as_ref().filter(|_| self.failures.is_empty())?;
        let text_bytes = serde_json::to_vec(summary).ok()?.len();
        Some(size_of::<Listed>() + text_bytes + size_of_val(&summary.ids[..]))
    }
}

impl Listed {
    fn read(
        read: &impl NeighborReader,
        models: &mut CallModels,
        id: &str,
        now: UnixNanos,
    ) -> Result<Listed, ReadError> {
        let options = StitchOptions { inferred: true, corrected: false, now };
        let Some(outline) = models.outline(read, id, options)? else {
            return Ok(Listed::default());
        };
        let JourneyOutline { journey, failures, cut, .. } = outline;

        let mut summary = summary_without_error(&journey);
        summary.ids = ids_of(&journey);
        summary.is_partial = !cut.is_empty();
        if summary.errors > 0 {
            summary.first_error = first_error::of(read, &journey.nodes, &summary)?;
        }
        if summary.spans == 0 {
            summary.title = title::of(read, &journey, &summary)?;
        }
        Ok(Listed { summary: Some(summary), failures, limit: cut.into_iter().next() })
    }
}

/// One line of a list without the first error, which needs another search. The records that a large
/// journey leaves out count, too.
pub(crate) fn summary_without_error(journey: &Journey) -> JourneySummary {
    let root =
        journey.nodes.iter().find(|node| node.depth == 0 && node.is_span).or(journey.nodes.first());
    let total = |count: fn(&crate::response::JourneyService) -> usize| {
        journey.services.iter().map(count).sum::<usize>()
    };
    let omitted = journey.completeness.omitted;
    let end = omitted.map_or(journey.end, |omitted| omitted.end.max(journey.end));
    JourneySummary {
        id: journey.id.clone(),
        start: journey.start,
        duration_ns: end.since(journey.start),
        root: root.map_or_else(String::new, |node| {
            format!("{} {}", node.service, node.name).trim().to_owned()
        }),
        root_service: root.map_or_else(String::new, |node| node.service.to_string()),
        root_label: root.map_or_else(String::new, |node| node.label.to_string()),
        services: journey.services.iter().map(|service| service.name.clone()).collect(),
        spans: total(|service| service.spans) + omitted.map_or(0, |it| it.spans),
        logs: total(|service| service.logs) + omitted.map_or(0, |it| it.logs),
        errors: total(|service| service.errors) + omitted.map_or(0, |it| it.errors),
        is_partial: omitted.is_some(),
        first_error: None,
        title: None,
        fields: None,
        matched: None,
        ids: Vec::new(),
    }
}
