//! Counts the calls of each section of a rollup.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use indexmap::IndexMap;
use needle_storage::model::{RecordId, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError, RollupContent};

use super::{
    DIMENSIONS, EDGES_FILE, EdgeKind, SECTION_MASK, SECTIONS_FILE, Section, StoredEdge,
    StoredSections, TRACE_FILE_BITS, file_of, hash_of, trace_file_name,
};
use crate::rollups::reader::Reader;
use crate::rollups::sketch::SketchBuilder;
use crate::rollups::{ENVIRONMENT_KEYS, Scopes, Slots, encode, within_limit};
use crate::services::graph::edges::{CallTotal, Edges, Pair, Target};
use crate::services::graph::peers::Peer;
use crate::services::graph::spans::{self, Found, Span};

/// The smallest sections have this fraction of the record ids at either end. Each next one has as
/// much as all before it.
const BORDER_SHARE_MAX: u64 = 512;

/// The calls of a rollup so far.
struct Counter {
    slots: Slots,
    /// The lowest and the highest record id.
    records: (u64, u64),
    /// By the distance from a border, and by the slots of the first and of the last span.
    sections: IndexMap<(i32, u64, u64), Section, ahash::RandomState>,
    /// By section and scope.
    edges: HashMap<(usize, u32, EdgeKind), EdgeCounts, ahash::RandomState>,
    traces: Vec<u64>,
}

#[derive(Default)]
struct EdgeCounts {
    calls: u64,
    errors: u64,
    sketch: SketchBuilder,
    queues: BTreeSet<u32>,
}

/// Adds the files with the calls to those of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let mut records = (u64::MAX, 0);
    reader.scan(&Predicate::All, &[column::RECORD_ID], None, &mut |view, rows| {
        for RecordId(id) in rows.iter().map(|row| view.record_id(*row as usize)) {
            records = (records.0.min(id), records.1.max(id));
        }
    })?;
    let (sections, edges, traces) = Default::default();
    let mut counter = Counter { slots, records, sections, edges, traces };
    let (mut scopes, mut names) = (Scopes::new(DIMENSIONS), Edges::default());
    let scan = ColumnScan {
        predicate: &Predicate::All,
        start: None,
        end: None,
        columns: &[&spans::COLUMNS[..], &DIMENSIONS.columns()].concat(),
        attributes: &[&spans::scanned_keys()[..], &ENVIRONMENT_KEYS].concat(),
        also: None,
    };
    spans::for_each_trace(
        (&|scan, visit| reader.run(scan, visit), scan),
        &mut |view, rows| Some(scopes.of_rows(view, rows)),
        &mut names,
        &mut |trace, _| counter.add(trace),
    )?;
    if let Some(peers) = names.into_peers().filter(|_| !counter.is_too_large()) {
        files.extend(counter.finish(scopes, peers).into_iter().flatten());
    }
    Ok(())
}

impl Counter {
    fn is_too_large(&self) -> bool {
        self.sections.len() as u64 > SECTION_MASK || self.edges.len() > self.slots.cells_max()
    }

    fn add(&mut self, trace: &[&Span]) {
        if self.is_too_large() {
            return;
        }
        let times = trace.iter().map(|span| span.time);
        let (first, last) =
            (times.clone().min().unwrap_or_default(), times.max().unwrap_or_default());
        let key = (self.border_of(trace), self.slots.of(first), self.slots.of(last));
        let entry = self.sections.entry(key);
        let number = entry.index();
        let section =
            entry.or_insert(Section { time_min: first, time_max: last, spans: 0, calls: 0 });
        (section.time_min, section.time_max) =
            (section.time_min.min(first), section.time_max.max(last));
        section.spans += trace.len() as u64;
        self.traces.push(hash_of(trace[0].trace_id) | (number as u64 & SECTION_MASK));
        spans::find_calls(trace, &mut |found, [own, other]| {
            let (kind, call) = match found {
                Found::MissingParent => (EdgeKind::MissingParent, None),
                Found::Unanswered => (EdgeKind::Unanswered, None),
                Found::Call(Pair { callee: Target::Peer(peer), is_message, .. }, call) => {
                    (EdgeKind::ToPeer { peer, is_message }, Some(call))
                }
                Found::Call(Pair { is_message, .. }, call) => {
                    (EdgeKind::ToScope { scope: other, is_message }, Some(call))
                }
            };
            let counts = self.edges.entry((number, own, kind)).or_default();
            counts.calls += 1;
            if let Some(call) = call {
                section.calls += 1;
                counts.errors += u64::from(call.failed);
                counts.sketch.add(call.duration_ns);
                counts.queues.extend(call.queue);
            }
        });
    }

    /// 0 for a trace in the middle. It is larger, or more negative, the nearer the trace is to the
    /// last or to the first record.
    fn border_of(&self, trace: &[&Span]) -> i32 {
        let (lowest, highest) = self.records;
        let ids = trace.iter().map(|span| span.record_id.0);
        let after = ids.clone().min().unwrap_or(lowest) - lowest;
        let before = highest - ids.max().unwrap_or(highest);
        let share = ((highest - lowest) / after.min(before).max(1)).clamp(2, BORDER_SHARE_MAX);
        (share.ilog2() as i32 - 1) * if before < after { 1 } else { -1 }
    }

    /// The files, with everything in an order that does not depend on that of the scan.
    fn finish(self, scopes: Scopes, peers: Vec<Peer>) -> Option<RollupContent> {
        let (scopes, scope_places) = scopes.sorted();
        let (peer_places, section_places) = (places(peers.iter()), places(self.sections.keys()));
        let mut sorted = BTreeMap::new();
        for ((section, scope, mut kind), EdgeCounts { calls, errors, sketch, queues }) in self.edges
        {
            match &mut kind {
                EdgeKind::ToScope { scope, .. } => *scope = scope_places[*scope as usize],
                EdgeKind::ToPeer { peer, .. } => *peer = *peer_places.get(*peer as usize)?,
                EdgeKind::MissingParent | EdgeKind::Unanswered => {}
            }
            let key = (section_places[section], scope_places[scope as usize], kind);
            let queues = queues.iter().filter_map(|peer| peer_places.get(*peer as usize).copied());
            sorted.insert(key, (calls, errors, sketch.finish(), BTreeSet::from_iter(queues)));
        }
        let mut edges: Vec<Vec<StoredEdge<'_>>> =
            self.sections.keys().map(|_| Vec::new()).collect();
        for (&(section, scope, kind), (calls, errors, sketch, queues)) in &sorted {
            let total = CallTotal { calls: *calls, errors: *errors, sketch };
            edges[section as usize].push(StoredEdge { scope, kind, queues: queues.clone(), total });
        }
        let mut files = RollupContent::new();
        files.insert(EDGES_FILE.to_owned(), within_limit(encode(&edges), self.slots)?);
        let sections =
            self.sections.into_iter().collect::<BTreeMap<_, _>>().into_values().collect();
        let mut stored = StoredSections { scopes, peers, sections };
        stored.peers.sort_unstable();
        files.insert(SECTIONS_FILE.to_owned(), encode(&stored));
        let renumbered = |entry: u64| {
            entry & !SECTION_MASK | u64::from(section_places[(entry & SECTION_MASK) as usize])
        };
        let mut traces: Vec<u64> = self.traces.into_iter().map(renumbered).collect();
        traces.sort_unstable();
        let mut lists = vec![Vec::new(); 1 << TRACE_FILE_BITS];
        traces.into_iter().for_each(|entry| lists[file_of(entry)].extend(entry.to_le_bytes()));
        files.extend(lists.into_iter().enumerate().map(|(at, list)| (trace_file_name(at), list)));
        Some(files)
    }
}

/// For each of some different values, its place in ascending order.
fn places<T: Ord>(values: impl Iterator<Item = T>) -> Vec<u32> {
    let numbers: BTreeMap<T, usize> = values.zip(0..).collect();
    let mut places = vec![0; numbers.len()];
    (0..).zip(numbers.into_values()).for_each(|(place, number)| places[number] = place);
    places
}
