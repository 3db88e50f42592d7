//! Finds the journeys of many records at once. Each is the journey that its opening id gives when
//! it is requested by itself.
//!
//! A *seed* is a record whose journey is wanted. Its *opening id* is its trace id, or else its
//! first request id.
//!
//! 1. [`periods`] divides the seeds by time, so that the ids of a period fit into memory.
//! 2. [`load`] reads the id columns of the seeds, and follows all their ids together.
//! 3. [`groups`] divides the records that it found into groups that no id joins.
//! 4. [`members`] turns a plain group into a journey. For any other group it runs the search of a
//!    single journey, over outlines in memory.
//! 5. [`trees`] stitches the journeys, if trees are wanted and [`named_tree`] does not suffice. The
//!    tree of a journey that is too large has only its earliest records.
//!
//! A caller that only counts journeys asks [`by_ids`] first, and takes these steps for the rest.

mod by_ids;
mod chunks;
mod groups;
mod id_graph;
pub(crate) mod id_groups;
mod load;
mod members;
mod named_tree;
mod periods;
mod reaching;
mod reader;
mod sessions;
mod trees;
mod unserved;

use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::model::{CanonicalId, Record, RecordId, UnixNanos, column};
use needle_storage::predicate::{Predicate, RecordSet};
use needle_storage::{ColumnScan, Coverage, ReadError, RecordPlace};

use crate::limits::BULK_CHUNK_RECORDS;
use crate::stitch::{CollectedRecords, RecordBits, SourceInterner, collect_beside};
pub(crate) use by_ids::JourneysById;
use groups::{Group, Groups, Verdicts};
pub(crate) use members::{BulkJourney, opening_id, spelling_of};
use members::{OddGroup, hubs_of};
use periods::Periods;
pub(crate) use reaching::reaching;
pub(crate) use reader::BulkReader;
use reader::Reading;
use trees::Stitcher;
#[cfg(test)]
pub(crate) use trees::nodes_of;
pub(crate) use unserved::Unserved;

/// What is wanted of each journey, besides its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    Members,
    /// Its extent, with the durations that log records state. Copies of spans are not marked.
    Extent,
    /// The parents of its nodes. The time is the present one.
    Shape(UnixNanos),
    /// Its tree without the neighbors that show its clocks.
    OwnTree(UnixNanos),
    /// All that the stitcher finds.
    Tree(UnixNanos),
}

/// Passes the journeys of the seeds to `visit`, in chunks that are near each other in time.
pub(crate) fn journeys<E: From<ReadError>>(
    reader: &impl BulkReader,
    seeds: &Seeds,
    detail: Detail,
    visit: &mut dyn FnMut(Vec<BulkJourney>) -> Result<(), E>,
) -> Result<Coverage, E> {
    journeys_with(reader, seeds, (detail, &Predicate::All), visit)
}

/// The same, but a journey without a record that matches `trees_with` may lack its tree. A shape
/// may have only the links between the seeds and such records.
pub(crate) fn journeys_with<E: From<ReadError>>(
    reader: &impl BulkReader,
    seeds: &Seeds,
    (detail, trees_with): (Detail, &Predicate),
    visit: &mut dyn FnMut(Vec<BulkJourney>) -> Result<(), E>,
) -> Result<Coverage, E> {
    journeys_from(reader, (seeds, UnixNanos::MIN), (detail, trees_with), visit)
}

/// The same, but a journey with a record before `earliest` may be left out.
pub(crate) fn journeys_from<E: From<ReadError>>(
    reader: &impl BulkReader,
    (seeds, earliest): (&Seeds, UnixNanos),
    (detail, trees_with): (Detail, &Predicate),
    visit: &mut dyn FnMut(Vec<BulkJourney>) -> Result<(), E>,
) -> Result<Coverage, E> {
    let is_wanted =
        |group: &Group<'_>| !group.is_plain || group.records().all(|it| it.time >= earliest);
    let read = Reading::new(reader);
    let mut periods = Periods::new(&read, seeds, detail == Detail::Extent);
    let mut verdicts = Verdicts::default();
    let stitcher = match detail {
        Detail::Shape(now) | Detail::Tree(now) => Some(Stitcher::new(now, true)),
        Detail::OwnTree(now) => Some(Stitcher::new(now, false)),
        Detail::Members | Detail::Extent => None,
    };
    let mut output = Output { stitcher, journeys: Vec::new(), records: 0, told: Vec::new(), visit };
    while let Some(graph) = periods.next()? {
        groups::judge(&read, &graph, &mut verdicts)?;
        let groups = Groups::of(graph, &verdicts);
        for chunk in chunks::of(groups.iter().filter(is_wanted)) {
            let mut take = |journey| output.push(&read, journey);
            resolve(&read, &chunk, (&periods.seeds, &verdicts), (detail, trees_with), &mut take)?;
            output.flush(&read)?;
            output.told.drain(..).for_each(|seed| periods.seeds.remove(seed));
        }
    }
    drop(periods);
    Ok(read.finish())
}

/// A group while the outlines of its records are read.
enum Unresolved {
    /// With the headers that are read so far, if it needs any.
    Plain(Box<BulkJourney>, Option<Box<CollectedRecords>>),
    /// A plain one that needs headers, of which not all may fit into memory.
    Large(Box<BulkJourney>),
    Odd(Vec<(Record, RecordPlace)>),
}

/// Passes the journeys of some groups to `take`.
fn resolve<E: From<ReadError>>(
    read: &Reading<'_, impl BulkReader>,
    groups: &[Group<'_>],
    (seeds, verdicts): (&RecordBits, &Verdicts),
    (detail, trees_with): (Detail, &Predicate),
    take: &mut dyn FnMut(BulkJourney) -> Result<(), E>,
) -> Result<(), E> {
    let (mut all, mut places) = (Vec::with_capacity(groups.len()), Vec::new());
    let has_trees = matches!(detail, Detail::Shape(_) | Detail::OwnTree(_) | Detail::Tree(_));
    let is_selective = has_trees && !matches!(trees_with, Predicate::All);
    let matching = is_selective.then(|| matching(read, groups, trees_with)).transpose()?;
    let limit = read.reader.limit();
    for (at, group) in groups.iter().enumerate() {
        let needs_outlines = if group.is_plain {
            let (mut journey, may_have_copies) = BulkJourney::of_plain(*group, seeds);
            let matches = |id| matching.as_ref().is_none_or(|found| found.contains(id));
            journey.needs_no_tree = !group.records().any(|it| matches(it.record_id));
            let needs_headers = match detail {
                _ if journey.needs_no_tree => may_have_copies,
                Detail::Members => may_have_copies,
                Detail::Extent => false,
                Detail::Shape(_) => {
                    journey.nodes =
                        named_tree::of(*group, &mut journey.members, matches).unwrap_or_default();
                    journey.nodes.is_empty()
                }
                Detail::OwnTree(_) | Detail::Tree(_) => true,
            };
            if needs_headers && !limit.surely_fits(group.len()) {
                all.push(Unresolved::Large(Box::new(journey)));
                continue;
            }
            all.push(Unresolved::Plain(Box::new(journey), needs_headers.then(Box::default)));
            needs_headers
        } else {
            all.push(Unresolved::Odd(Vec::new()));
            group.len() <= BULK_CHUNK_RECORDS
        };
        places.extend(group.records().filter(|_| needs_outlines).map(|record| (record.place, at)));
    }
    let mut sources = SourceInterner::default();
    read.outlines(places, |at, record, place| match &mut all[at] {
        Unresolved::Plain(_, Some(collected)) => collected.add(record, place, &mut sources),
        Unresolved::Plain(_, None) | Unresolved::Large(_) => {}
        Unresolved::Odd(outlines) => outlines.push((record, place)),
    })?;
    for (group, unresolved) in groups.iter().zip(all) {
        match unresolved {
            Unresolved::Plain(mut journey, collected) => {
                if let Some(mut collected) = collected {
                    collected.hubs = hubs_of(*group);
                    journey.set_headers(read, *collected)?;
                }
                take(*journey)?;
            }
            Unresolved::Large(mut journey) => {
                let is_hub = |id: &CanonicalId| verdicts.get(id) == Some(&true);
                let collected =
                    collect_beside(&journey.opening, &is_hub, &limit, |terms, known, take| {
                        read.reader.by_ids(terms, known, 0, take)
                    })?;
                journey.set_headers(read, collected)?;
                take(*journey)?;
            }
            Unresolved::Odd(outlines) => {
                OddGroup::new(read, (*group, outlines), verdicts).journeys(seeds, &mut *take)?;
            }
        }
    }
    Ok(())
}

/// The records of some groups that match a predicate.
fn matching(
    read: &Reading<'_, impl BulkReader>,
    groups: &[Group<'_>],
    predicate: &Predicate,
) -> Result<RecordSet, ReadError> {
    let records = groups.iter().flat_map(|group| group.records());
    let among = Arc::new(records.map(|record| (record.record_id, record.time)).collect());
    let predicate = &Predicate::And(vec![predicate.clone(), Predicate::Among(among)]);
    let columns = &[column::RECORD_ID, column::TIMESTAMP];
    let scan =
        ColumnScan { predicate, start: None, end: None, columns, attributes: &[], also: None };
    let mut found = Vec::new();
    read.unless(&|| false, |snapshot, cancelled| {
        snapshot.scan_columns(&scan, cancelled, &mut |view, rows| {
            let rows = rows.iter().map(|row| *row as usize);
            found.extend(rows.map(|row| (view.record_id(row), view.time(row))));
        })
    })?;
    Ok(found.into_iter().collect())
}

/// Journeys on their way to the caller.
struct Output<'a, E> {
    stitcher: Option<Stitcher>,
    journeys: Vec<BulkJourney>,
    /// The number of their members.
    records: usize,
    /// The seeds of the journeys so far.
    told: Vec<RecordId>,
    visit: &'a mut dyn FnMut(Vec<BulkJourney>) -> Result<(), E>,
}

impl<E: From<ReadError>> Output<'_, E> {
    fn push(&mut self, read: &Reading<'_, impl BulkReader>, journey: BulkJourney) -> Result<(), E> {
        let seeds = journey.members.iter().filter(|member| member.is_seed);
        self.told.extend(seeds.map(|seed| seed.record_id));
        self.records += journey.members.len();
        self.journeys.push(journey);
        if self.records > BULK_CHUNK_RECORDS { self.flush(read) } else { Ok(()) }
    }

    fn flush(&mut self, read: &Reading<'_, impl BulkReader>) -> Result<(), E> {
        let mut journeys = std::mem::take(&mut self.journeys);
        self.records = 0;
        if let Some(stitcher) = &mut self.stitcher {
            stitcher.stitch(read, &mut journeys)?;
        }
        journeys.retain(|it| it.is_cut || it.members.iter().any(|member| member.is_seed));
        if journeys.is_empty() { Ok(()) } else { (self.visit)(journeys) }
    }
}
