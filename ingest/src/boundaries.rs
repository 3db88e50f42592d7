//! Chooses where the records of an old request begin, so that it has a record for each of its ids.
//!
//! At each *boundary* between two lines of a source, the reader decides whether a record begins.
//! An older reader has decided some of them otherwise, and the log stores only how many records it
//! found. Readers differ where the evidence conflicts. So replay reverses the decisions with the
//! most *doubt* until the number is right, and reads the request again by that *plan*.

use std::cmp::Reverse;
use std::collections::HashMap;

use needle_storage::model::UnixNanos;
use serde::{Deserialize, Serialize};

/// How much speaks against a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Doubt {
    Slight,
    /// It rests on weak evidence.
    Moderate,
    /// The text of the line says one thing, and its envelope or its id another.
    Strong,
}

/// The decision about one line.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Boundary {
    /// Tells the line from the others of its request.
    pub(crate) line: u64,
    pub(crate) begins: bool,
    pub(crate) doubt: Doubt,
}

/// How to read a request.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Plan {
    /// Whether a record may be too old or too large.
    pub(crate) has_limits: bool,
    pub(crate) finds_tables: bool,
    /// Whether each decision with strong doubt is reversed when it is made.
    pub(crate) reverses_doubtful: bool,
    /// Whether a record begins, by line. The reader decides about other lines.
    pub(crate) begins: HashMap<u64, bool>,
}

/// What the reader keeps while it reads by a plan.
#[derive(Debug, Default)]
pub(crate) struct Review {
    pub(crate) plan: Plan,
    pub(crate) boundaries: Vec<Boundary>,
    /// The last stamp of each envelope, by the hash of its names as they were written.
    pub(crate) envelopes: HashMap<u64, Option<UnixNanos>>,
    /// Whether no recent line has an envelope that is written like that of the current line.
    pub(crate) is_new_envelope: bool,
}

/// Reverses decisions with at least `doubt_min`, so that `records` come as near to `ids` as they
/// can. Returns all decisions, or none if all stay.
pub(crate) fn fit(
    boundaries: &[Boundary],
    records: usize,
    ids: usize,
    doubt_min: Doubt,
) -> Option<HashMap<u64, bool>> {
    let mut doubtful = Vec::from_iter(boundaries.iter().filter(|it| it.doubt >= doubt_min));
    // Folding chooses better among the records that surely begin.
    doubtful.retain(|it| !it.begins || it.doubt > Doubt::Slight);
    doubtful.sort_by_key(|it| Reverse(it.doubt));
    let (starts, joins): (Vec<_>, Vec<_>) = doubtful.into_iter().partition(|it| it.begins);

    // A request may have differences of both kinds, which cancel out in the number of records.
    let strong = |all: &[&Boundary]| all.partition_point(|it| it.doubt == Doubt::Strong);
    let room = ids.saturating_add(strong(&starts)).saturating_sub(records);
    let added = strong(&joins).min(room).max(ids.saturating_sub(records)).min(joins.len());
    let removed = (records + added).saturating_sub(ids).min(starts.len());
    if added + removed == 0 {
        return None;
    }

    // The other decisions are fixed too, because each depends on those before it.
    let mut begins: HashMap<_, _> = boundaries.iter().map(|it| (it.line, it.begins)).collect();
    for boundary in joins[..added].iter().chain(&starts[..removed]) {
        begins.insert(boundary.line, !boundary.begins);
    }
    Some(begins)
}
