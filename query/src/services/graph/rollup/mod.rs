//! Counts the calls of a rollup when it is written, and adds them to a graph.
//!
//! The spans of a trace may be in several rollups, or only partly in a time range. So a rollup
//! divides its traces into *sections*, counts the calls of each, and lists the hashes of its
//! traces. A query takes a section if it lies in the time range and none of its traces has spans
//! elsewhere. It scans the traces of the other sections. Sections are small among the first and the
//! last spans that arrived, because those share traces with the neighbours.

mod read;
mod write;

use std::collections::BTreeSet;

use needle_storage::model::{TraceId, UnixNanos};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::edges::CallTotal;
use super::peers::Peer;
use crate::rollups::{Dimensions, Scope};
pub(super) use read::add_counted;
pub(crate) use write::write;

const SECTIONS_FILE: &str = "sections.5";
/// A list of [`StoredEdge`] for each section.
const EDGES_FILE: &str = "edges.5";
/// A number of 8 bytes for each trace, ascending: its hash, with its section in the low bits. The
/// highest bits select the file, so that a query holds a part of all hashes at a time.
const TRACES_FILE: &str = "traces.1";
const TRACE_FILE_BITS: u32 = 4;
const SECTION_MASK: u64 = (1 << 12) - 1;

const DIMENSIONS: Dimensions =
    Dimensions { service: true, outcome: false, kind: false, name: false };

#[derive(Serialize, Deserialize)]
struct StoredSections {
    scopes: Vec<Scope>,
    peers: Vec<Peer>,
    sections: Vec<Section>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Section {
    time_min: UnixNanos,
    time_max: UnixNanos,
    spans: u64,
    calls: u64,
}

/// What was found for spans of one scope.
#[derive(Serialize, Deserialize)]
struct StoredEdge<'a> {
    scope: u32,
    kind: EdgeKind,
    /// The peers that its messages have passed.
    queues: BTreeSet<u32>,
    #[serde(borrow)]
    total: CallTotal<'a>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum EdgeKind {
    MissingParent,
    Unanswered,
    ToScope { scope: u32, is_message: bool },
    ToPeer { peer: u32, is_message: bool },
}

fn hash_of(trace_id: TraceId) -> u64 {
    XxHash3_64::oneshot(&trace_id.0) & !SECTION_MASK
}

fn file_of(hash: u64) -> usize {
    (hash >> (u64::BITS - TRACE_FILE_BITS)) as usize
}

fn trace_file_name(number: usize) -> String {
    format!("{TRACES_FILE}/{number:x}")
}
