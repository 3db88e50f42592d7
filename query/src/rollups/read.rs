//! Selects the cells that answer a query, and tells which records remain to be scanned.

use std::ops::Range;

use bytes::Bytes;
use needle_storage::model::{Signal, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{
    ColumnScan, Coverage, PartialResult, ReadError, Rollup, Snapshot, TimeBuckets,
};
use serde::Deserialize;

use super::reader::{Reader, Visit};
use super::scope::Scope;
use super::{StoredSlot, StoredTable};

/// What a query wants of a table.
#[derive(Clone, Copy)]
pub(crate) struct Question<'a> {
    /// The files that have the table. A later one has narrower slots, or more dimensions.
    pub(crate) files: &'a [&'a str],
    /// A cell is wanted if it matches one of these, of which there are at most two.
    pub(crate) predicates: &'a [&'a Predicate],
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
    /// A slot must lie within one of them.
    pub(crate) buckets: TimeBuckets,
    /// Whether a file has what the query needs of a wanted scope. If not, the file is not used.
    pub(crate) is_enough: &'a (dyn Fn(&str, Signal, &Scope) -> bool + Sync),
}

/// The records of one slot and one scope.
pub(crate) struct Cell<'a> {
    pub(crate) signal: Signal,
    pub(crate) scope: &'a Scope,
    /// A time in its slot.
    pub(crate) time: UnixNanos,
    /// Whether it matches each predicate.
    pub(crate) matches: [bool; 2],
    pub(crate) payload: &'a [u8],
}

/// What one rollup contributes to an answer.
struct Selected {
    file: Bytes,
    scopes: Vec<(Scope, [bool; 2])>,
    /// The time and the scope of each wanted cell, and where its payload is.
    cells: Vec<(UnixNanos, u32, Range<usize>)>,
    /// The first and the last time of each run of slots that has to be scanned.
    cut: Vec<(UnixNanos, UnixNanos)>,
}

/// Some records of a time range.
pub(crate) struct Part {
    pub(crate) snapshot: Snapshot,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
}

/// The records that no cell stands for.
pub(crate) struct Rest<'s> {
    all: &'s Snapshot,
    /// The last one has the records without a usable rollup.
    parts: Vec<Part>,
    /// Whether any rollup was used.
    pub(crate) is_reduced: bool,
}

impl<'a> Question<'a> {
    /// The records of one file that match a predicate between two times.
    pub(crate) fn new(
        files: &'a [&'a str],
        predicates: &'a [&'a Predicate],
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    ) -> Question<'a> {
        let buckets = TimeBuckets::ONE;
        Question { files, predicates, start, end, buckets, is_enough: &|_, _, _| true }
    }

    /// Passes the wanted cells of some rollups to `take`.
    pub(crate) fn ask<'s>(
        &self,
        snapshot: &'s Snapshot,
        rollups: &[Rollup],
        cancelled: &dyn Fn() -> bool,
        take: &mut dyn FnMut(Cell<'_>),
    ) -> Result<Rest<'s>, ReadError> {
        let (mut used, mut parts) = (Vec::new(), Vec::new());
        let select = |at: usize| self.select(snapshot, &rollups[at]);
        snapshot.read_rollups(rollups.len(), cancelled, &select, &mut |at, selected| {
            let rollup = &rollups[at];
            for (time, scope, payload) in selected.cells {
                let ((scope, matches), signal) = (&selected.scopes[scope as usize], rollup.signal);
                take(Cell {
                    signal,
                    scope,
                    time,
                    matches: *matches,
                    payload: &selected.file[payload],
                });
            }
            let range = (self.start, self.end);
            parts
                .extend(selected.cut.into_iter().map(|cut| Part::of(snapshot, rollup, cut, range)));
            used.push(rollup);
        })?;
        parts.push(Part { snapshot: snapshot.without(&used), start: self.start, end: self.end });
        Ok(Rest { all: snapshot, parts, is_reduced: !used.is_empty() })
    }

    /// The first file that leaves nothing to scan, or else the last that can be used.
    fn select(&self, snapshot: &Snapshot, rollup: &Rollup) -> Option<Selected> {
        let mut best = None;
        for name in self.files {
            let file = snapshot.rollup_file(rollup, name);
            best = file.and_then(|file| self.select_in(name, file, rollup)).or(best);
            if best.as_ref().is_some_and(|selected: &Selected| selected.cut.is_empty()) {
                break;
            }
        }
        best
    }

    fn select_in(&self, name: &str, file: Bytes, rollup: &Rollup) -> Option<Selected> {
        let StoredTable { dimensions, scopes, slots } = postcard::from_bytes(&file).ok()?;
        let mut matches = vec![[false; 2]; scopes.len()];
        for (at, predicate) in self.predicates.iter().enumerate() {
            let found = dimensions.select(&rollup.simplify(predicate), rollup.signal, &scopes)?;
            matches.iter_mut().zip(found).for_each(|(both, found)| both[at] = found);
        }
        let scopes: Vec<(Scope, [bool; 2])> = scopes.into_iter().zip(matches).collect();
        let mut wanted = scopes.iter().filter(|(_, matches)| matches.contains(&true));
        if !wanted.all(|(scope, _)| (self.is_enough)(name, rollup.signal, scope)) {
            return None;
        }
        let (mut cells, mut cut, mut follows_cut) = (Vec::new(), Vec::new(), false);
        for mut slot in slots.into_iter().filter(|slot| self.overlaps(slot)) {
            let is_wanted = |scope: u32| scopes[scope as usize].1.contains(&true);
            slot.cells.retain(|(scope, _)| is_wanted(*scope));
            let is_cut = !slot.cells.is_empty() && !self.has_whole(&slot);
            if is_cut {
                let first = cut.pop_if(|_| follows_cut).map_or(slot.time_min, |(first, _)| first);
                cut.push((first, slot.time_max));
            } else {
                for (scope, payload) in slot.cells {
                    let start = payload.as_ptr().addr() - file.as_ptr().addr();
                    cells.push((slot.time_min, scope, start..start + payload.len()));
                }
            }
            follows_cut = is_cut;
        }
        Some(Selected { file, scopes, cells, cut })
    }

    fn overlaps(&self, slot: &StoredSlot<'_>) -> bool {
        self.start.is_none_or(|start| slot.time_max >= start)
            && self.end.is_none_or(|end| slot.time_min < end)
    }

    fn has_whole(&self, slot: &StoredSlot<'_>) -> bool {
        self.start.is_none_or(|start| slot.time_min >= start)
            && self.end.is_none_or(|end| slot.time_max < end)
            && self.buckets.of(slot.time_min) == self.buckets.of(slot.time_max)
    }
}

impl Part {
    /// The records of a rollup from a first to a last time, within a time range.
    pub(crate) fn of(
        snapshot: &Snapshot,
        rollup: &Rollup,
        (first, last): (UnixNanos, UnixNanos),
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    ) -> Part {
        let end = last.0.checked_add(1).map(UnixNanos).into_iter().chain(end).min();
        Part { snapshot: snapshot.only(rollup), start: start.max(Some(first)), end }
    }
}

impl Rest<'_> {
    /// Calls `scan` for each part. Returns the coverage of the whole answer.
    pub(crate) fn scan(
        &self,
        mut scan: impl FnMut(&Part) -> Result<Coverage, ReadError>,
    ) -> Result<Coverage, ReadError> {
        let mut covered: Vec<Coverage> =
            self.parts.iter().map(&mut scan).collect::<Result<_, _>>()?;
        Ok(match self.is_reduced {
            true => self.all.coverage_of_all(covered),
            false => covered.pop().expect("there is a last part"),
        })
    }

    /// Passes partial results to `take` that have the rows of a scan, in the time ranges of the
    /// parts.
    pub(crate) fn scan_partial_results<T: PartialResult + Default>(
        &self,
        reader: &Reader<'_>,
        scan: &ColumnScan<'_>,
        take: &mut dyn FnMut(&T),
    ) -> Result<(), ReadError> {
        reader.include(self.scan(|Part { snapshot, start, end }| {
            let scan = ColumnScan { start: *start, end: *end, ..*scan };
            snapshot.scan_partial_results(&scan, &scan.columns, &T::default, reader.cancelled, take)
        })?);
        Ok(())
    }

    /// Visits the rows that a scan selects, in the time ranges of the parts.
    pub(crate) fn scan_columns(
        &self,
        reader: &Reader<'_>,
        scan: &ColumnScan<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), ReadError> {
        reader.include(self.scan(|Part { snapshot, start, end }| {
            let scan = ColumnScan { start: *start, end: *end, ..*scan };
            snapshot.scan_columns(&scan, reader.cancelled, &mut |view, rows| visit(view, rows))
        })?);
        Ok(())
    }
}

/// The value of a payload, which the checksum of its file protects.
pub(crate) fn decode<'a, T: Deserialize<'a>>(payload: &'a [u8]) -> T {
    postcard::from_bytes(payload).expect("the name of a file determines its payloads")
}
