//! Adds the calls of the sections that a query can take, and scans the other spans.

use std::sync::Arc;

use bytes::Bytes;
use needle_storage::model::{RecordsView, Signal, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError, Rollup, Snapshot};

use super::{
    DIMENSIONS, EDGES_FILE, EdgeKind, SECTION_MASK, SECTIONS_FILE, Section, StoredEdge,
    StoredSections, TRACE_FILE_BITS, file_of, hash_of, trace_file_name,
};
use crate::limits::{GRAPH_SCANNED_SHARE, GRAPH_UNCOUNTED_TRACES_MAX};
use crate::rollups::reader::{Reader, Visit};
use crate::rollups::{Part, decode};
use crate::services::graph::edges::{Edges, Pair, Target};

/// What a query does with a section.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Take,
    Scan,
    /// It lies outside of the time range.
    Ignore,
}

/// A rollup that can answer the query.
struct Candidate<'r> {
    rollup: &'r Rollup,
    stored: StoredSections,
    /// Whether each scope matches.
    matches: Vec<bool>,
    uses: Vec<Use>,
}

/// The spans whose calls no rollup has counted.
pub(in crate::services::graph) struct Uncounted {
    /// Each with the hashes of its wanted traces, ascending; none if all are wanted.
    parts: Vec<(Part, Option<Arc<[u64]>>)>,
    /// Whether any rollup was used.
    pub(in crate::services::graph) is_reduced: bool,
}

/// Adds the calls that rollups have counted, if they are more than `exact_max`.
pub(in crate::services::graph) fn add_counted(
    reader: &Reader<'_>,
    predicate: &Predicate,
    exact_max: u64,
    edges: &mut Edges,
) -> Result<Uncounted, ReadError> {
    // No span makes two calls. So with few spans, all are scanned.
    let (start, end) = reader.range();
    let spans = Predicate::Signal(Signal::Spans);
    let has_many =
        || reader.snapshot.count(&spans, start, end, reader.cancelled).map(|it| it.0 > exact_max);
    let rollups = match DIMENSIONS.decide(predicate, Signal::Spans) && has_many()? {
        true => reader.rollups_with_computed(EDGES_FILE, super::write)?,
        false => reader.rollups()?.to_vec(),
    };
    let mut candidates = candidates(reader, &rollups, predicate)?;
    let has_enough = |all: &[Candidate<'_>]| {
        all.iter().flat_map(|it| it.sections(Use::Take)).map(|it| it.calls).sum::<u64>() > exact_max
    };
    let is_marked = has_enough(&candidates) && mark_shared_traces(reader, &mut candidates)?;
    candidates.retain(|it| is_marked && it.is_worth_using());
    if !has_enough(&candidates) {
        candidates.clear();
    }
    let rollups: Vec<Rollup> = candidates.iter().map(|it| it.rollup.clone()).collect();
    let (snapshot, mut used, mut parts) = (reader.snapshot, Vec::new(), Vec::new());
    let read = |at: usize| {
        let file = snapshot.rollup_file(&rollups[at], EDGES_FILE)?;
        Some((file, candidates[at].scanned_traces(snapshot)?))
    };
    snapshot.read_rollups(rollups.len(), reader.cancelled, &read, &mut |at, (file, traces)| {
        candidates[at].add_edges(&file, edges);
        for times in candidates[at].scanned_times() {
            parts.push((
                Part::of(snapshot, &rollups[at], times, reader.range()),
                Some(traces.clone()),
            ));
        }
        used.push(&rollups[at]);
    })?;
    let snapshot = snapshot.without(&used);
    parts.push((Part { snapshot, start, end }, None));
    Ok(Uncounted { parts, is_reduced: !used.is_empty() })
}

fn candidates<'r>(
    reader: &Reader<'_>,
    all: &'r [Rollup],
    predicate: &Predicate,
) -> Result<Vec<Candidate<'r>>, ReadError> {
    let snapshot = reader.snapshot;
    let (start, end) = reader.range();
    let use_of = |section: &Section| {
        let has =
            |time| start.is_none_or(|start| time >= start) && end.is_none_or(|end| time < end);
        let is_outside = start.is_some_and(|start| section.time_max < start)
            || end.is_some_and(|end| section.time_min >= end);
        match has(section.time_min) && has(section.time_max) {
            true => Use::Take,
            false if is_outside => Use::Ignore,
            false => Use::Scan,
        }
    };
    let read = |at: usize| {
        let rollup = &all[at];
        let stored: StoredSections = decode(&snapshot.rollup_file(rollup, SECTIONS_FILE)?);
        let matches =
            DIMENSIONS.select(&rollup.simplify(predicate), Signal::Spans, &stored.scopes)?;
        let uses = stored.sections.iter().map(use_of).collect();
        Some(Candidate { rollup, stored, matches, uses })
    };
    let mut found = Vec::new();
    snapshot.read_rollups(all.len(), reader.cancelled, &read, &mut |_, it| found.push(it))?;
    Ok(found)
}

/// Has the sections scanned that share a trace with another section or with other spans. False if
/// that cannot be known.
fn mark_shared_traces(
    reader: &Reader<'_>,
    candidates: &mut [Candidate<'_>],
) -> Result<bool, ReadError> {
    /// The number that stands for the spans outside of the candidates.
    const OTHERS: u32 = u32::MAX;
    let rollups: Vec<&Rollup> = candidates.iter().map(|it| it.rollup).collect();
    let Some(others) = hashes_without(reader, &rollups)? else { return Ok(false) };
    for (file, others) in others.into_iter().enumerate() {
        let mut entries: Vec<(u64, u32)> = others.into_iter().map(|hash| (hash, OTHERS)).collect();
        let (snapshot, mut lists) = (reader.snapshot, 0);
        let read = |at: usize| snapshot.rollup_file(rollups[at], &trace_file_name(file));
        snapshot.read_rollups(rollups.len(), reader.cancelled, &read, &mut |at, list| {
            let counts = |entry: &u64| candidates[at].use_of(*entry) != Use::Ignore;
            entries.extend(entries_in(&list).filter(counts).map(|entry| (entry, at as u32)));
            lists += 1;
        })?;
        if lists < rollups.len() {
            return Ok(false);
        }
        entries.sort_unstable_by_key(|(entry, _)| *entry);
        let traces = entries.chunk_by(|one, other| one.0 ^ other.0 <= SECTION_MASK);
        for (entry, at) in traces.filter(|places| places.len() > 1).flatten() {
            if *at != OTHERS {
                candidates[*at as usize].uses[(entry & SECTION_MASK) as usize] = Use::Scan;
            }
        }
    }
    Ok(true)
}

/// The hashes of the traces of all spans outside of some rollups, by file; none if they are too
/// many.
fn hashes_without(
    reader: &Reader<'_>,
    rollups: &[&Rollup],
) -> Result<Option<Vec<Vec<u64>>>, ReadError> {
    let others = reader.snapshot.without(rollups);
    let others = Reader::new(&others, reader.cancelled, reader.range());
    let (mut lists, mut count) = (vec![Vec::new(); 1 << TRACE_FILE_BITS], 0);
    others.scan(
        &Predicate::Signal(Signal::Spans),
        &[column::TRACE_ID],
        None,
        &mut |view, rows| {
            for (hash, _) in runs(view, rows) {
                count += 1;
                if count <= GRAPH_UNCOUNTED_TRACES_MAX {
                    lists[file_of(hash)].push(hash);
                }
            }
        },
    )?;
    Ok((count <= GRAPH_UNCOUNTED_TRACES_MAX).then_some(lists))
}

fn entries_in(list: &Bytes) -> impl Iterator<Item = u64> {
    list.as_chunks().0.iter().copied().map(u64::from_le_bytes)
}

/// Consecutive rows of one trace, with its hash.
fn runs<'r>(view: &RecordsView<'_>, rows: &'r [u32]) -> impl Iterator<Item = (u64, &'r [u32])> {
    let trace = |row: &u32| view.trace_id(*row as usize);
    let runs = rows.chunk_by(move |one, other| trace(one) == trace(other));
    runs.filter_map(move |rows| Some((hash_of(trace(&rows[0])?), rows)))
}

impl Candidate<'_> {
    fn sections(&self, wanted: Use) -> impl Iterator<Item = &Section> {
        let all = self.stored.sections.iter().zip(&self.uses);
        all.filter(move |(_, own)| **own == wanted).map(|(section, _)| section)
    }

    fn use_of(&self, entry: u64) -> Use {
        self.uses[(entry & SECTION_MASK) as usize]
    }

    fn is_worth_using(&self) -> bool {
        let spans: u64 = self.sections(Use::Scan).map(|section| section.spans).sum();
        spans <= self.rollup.rows / GRAPH_SCANNED_SHARE
    }

    /// The hashes of the traces that have to be scanned, ascending.
    fn scanned_traces(&self, snapshot: &Snapshot) -> Option<Arc<[u64]>> {
        let mut hashes = Vec::new();
        for file in (0..1 << TRACE_FILE_BITS).filter(|_| self.uses.contains(&Use::Scan)) {
            let list = snapshot.rollup_file(self.rollup, &trace_file_name(file))?;
            let scanned = entries_in(&list).filter(|entry| self.use_of(*entry) == Use::Scan);
            hashes.extend(scanned.map(|entry| entry & !SECTION_MASK));
        }
        Some(hashes.into())
    }

    /// The first and the last time of each period with spans of these traces.
    fn scanned_times(&self) -> Vec<(UnixNanos, UnixNanos)> {
        let mut times: Vec<_> =
            self.sections(Use::Scan).map(|it| (it.time_min, it.time_max)).collect();
        times.sort_unstable();
        times.dedup_by(|later, earlier| {
            let overlaps = later.0 <= earlier.1;
            earlier.1 = if overlaps { earlier.1.max(later.1) } else { earlier.1 };
            overlaps
        });
        times
    }

    fn add_edges(&self, file: &[u8], edges: &mut Edges) {
        let StoredSections { scopes, peers, .. } = &self.stored;
        let sections = decode::<Vec<Vec<StoredEdge<'_>>>>(file).into_iter().zip(&self.uses);
        let taken = sections.filter(|(_, own)| **own == Use::Take).flat_map(|(edges, _)| edges);
        let matches = |scope: u32| self.matches[scope as usize];
        let service =
            |scope: u32, edges: &mut Edges| edges.service(&scopes[scope as usize].service);
        for StoredEdge { scope, kind, queues, total } in taken {
            let (callee, is_message) = match kind {
                EdgeKind::ToScope { scope: other, is_message }
                    if matches(scope) || matches(other) =>
                {
                    (service(other, edges).map(Target::Service), is_message)
                }
                _ if !matches(scope) => continue,
                EdgeKind::ToPeer { peer, is_message } => {
                    (Some(Target::Peer(edges.peer(&peers[peer as usize]))), is_message)
                }
                EdgeKind::MissingParent => {
                    edges.missing_parents += total.calls;
                    continue;
                }
                EdgeKind::Unanswered | EdgeKind::ToScope { .. } => {
                    edges.unanswered += total.calls;
                    continue;
                }
            };
            if let (Some(caller), Some(callee)) = (service(scope, edges), callee) {
                let queues = queues.iter().map(|at| edges.peer(&peers[*at as usize])).collect();
                edges.add_total(Pair { caller, callee, is_message }, total, queues);
            }
        }
    }
}

impl Uncounted {
    /// Visits these spans.
    pub(in crate::services::graph) fn scan(
        &self,
        reader: &Reader<'_>,
        scan: &ColumnScan<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), ReadError> {
        for (Part { snapshot, start, end }, traces) in &self.parts {
            let scan = ColumnScan { start: *start, end: *end, ..*scan };
            let covered = snapshot.scan_columns(&scan, reader.cancelled, &mut |view, rows| {
                let Some(traces) = traces else { return visit(view, rows) };
                let wanted =
                    runs(view, rows).filter(|(hash, _)| traces.binary_search(hash).is_ok());
                visit(view, &wanted.flat_map(|(_, rows)| rows).copied().collect::<Vec<_>>());
            })?;
            reader.include(reader.snapshot.coverage_of_all([covered]));
        }
        Ok(())
    }
}
