//! Reads the records that a draft may select, and chooses among its candidates.

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;

use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage, ReadError};

use super::draft::{Candidate, Draft, Role};
use crate::journey::bulk::BulkReader;
use crate::language::Query;
use crate::search::error_records::{COLUMNS, Occurrence};

/// Of more records, only those of the requests that were read are kept.
const KEPT_MAX: usize = 1_000_000;

/// A set of candidates, with one bit for each.
type Bits = u32;

/// The records that match all valid candidates.
pub(super) struct Matches<'d> {
    /// In order of time.
    pub(super) records: Vec<Occurrence>,
    /// False if they are only those of the requests that were read.
    pub(super) is_complete: bool,
    /// The candidates that all wanted records match.
    pub(super) valid: Vec<&'d Candidate>,
    /// Those of them that the query needs.
    pub(super) chosen: Vec<&'d Candidate>,
}

/// The predicate of a condition. It matches nothing if a name makes the text too long for a query.
pub(super) fn predicate_of(condition: &str) -> Predicate {
    Query::parse(condition).map_or(Predicate::Or(Vec::new()), |query| query.filter)
}

impl<'d> Matches<'d> {
    /// Reads the records of a predicate. `is_read` tells those of the requests that were read.
    pub(super) fn read(
        reader: &impl BulkReader,
        predicate: &Predicate,
        time: &Range<UnixNanos>,
        draft: &'d Draft<'_>,
        is_read: impl Fn(RecordId) -> bool,
    ) -> Result<(Matches<'d>, Coverage), ReadError> {
        let tests = Vec::from_iter(draft.candidates.iter().map(|it| predicate_of(&it.condition)));
        let scan = ColumnScan {
            predicate,
            start: Some(time.start),
            end: Some(time.end),
            columns: &COLUMNS,
            attributes: &[],
            also: Some(&Predicate::Or(tests.clone())),
        };
        let mut all: Vec<(Occurrence, Bits)> = Vec::new();
        let mut sets = BTreeSet::new();
        let mut count = 0;
        let coverage = reader.scan(&scan, &mut |view, rows| {
            let mut matching =
                Vec::from_iter(tests.iter().map(|it| it.select(view, rows).into_iter().peekable()));
            count += rows.len();
            for row in rows {
                let passed = matching.iter_mut().map(|rows| rows.next_if_eq(row).is_some());
                let bits = passed.rev().fold(0, |bits, is_set| bits << 1 | Bits::from(is_set));
                sets.insert(bits);
                if count <= KEPT_MAX || is_read(view.record_id(*row as usize)) {
                    all.push((Occurrence::of(view, *row as usize), bits));
                }
            }
        })?;
        let is_complete = count <= KEPT_MAX;
        let wanted: HashSet<RecordId, ahash::RandomState> =
            draft.wanted.iter().map(|it| it.record.0).collect();
        let of_wanted = all.iter().filter(|(record, _)| wanted.contains(&record.id));
        let valid = of_wanted.map(|(_, bits)| *bits).reduce(|one, other| one & other).unwrap_or(0);
        all.retain(|(record, bits)| bits & valid == valid && (is_complete || is_read(record.id)));
        let mut records = Vec::from_iter(all.into_iter().map(|(record, _)| record));
        records.sort_unstable();
        let candidates = |bits: Bits| {
            let numbered = draft.candidates.iter().enumerate();
            numbered.filter(|(at, _)| bits >> at & 1 == 1).map(|(_, it)| it).collect()
        };
        let chosen = candidates(needed(&draft.candidates, valid, &sets));
        Ok((Matches { records, is_complete, valid: candidates(valid), chosen }, coverage))
    }
}

/// Drops the optional candidates without which a query finds the same records, the last one first.
/// `sets` has the candidates that each record matches.
fn needed(candidates: &[Candidate], valid: Bits, sets: &BTreeSet<Bits>) -> Bits {
    let mut kept = valid;
    for (at, candidate) in candidates.iter().enumerate().rev() {
        let others = kept & !(1 << at);
        let is_same = sets.iter().all(|set| set & others != others || set & valid == valid);
        if is_same && matches!(candidate.role, Role::Series | Role::Message) {
            kept = others;
        }
    }
    kept
}
