//! Merges runs into one run, or into one slice of a large result.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::ops::Range;
use std::sync::Arc;

use super::block::{Entry, EntryEncoding};
use super::flush_groups::FlushGroups;
use super::header::Slice;
use super::policy::is_closed;
use super::run::Run;
use super::runs::WholeRun;
use super::write::{NewRun, RunWriter};
use super::{FlushId, IdIndex, IdIndexError, NextRun};

/// After how many entries a merge checks whether it should stop.
const ENTRIES_PER_ASK: u64 = 4_096;
/// So many blocks tell which share of the entries of a run is expired.
const SAMPLED_BLOCKS: u32 = 16;

/// For each group of a run, the one in the merged run; none if its shards are gone.
type Regroup = Vec<Option<u32>>;

/// What a merge needs beside its runs.
pub(crate) struct MergeContext<'a> {
    /// The day, counted from 1970.
    pub(crate) today: u32,
    /// The shard of a flush id, identified by any of the flush ids in it. A flush id without a
    /// shard is removed, so it may be added only after its shard is installed.
    pub(crate) place: &'a dyn Fn(FlushId) -> Option<FlushId>,
    pub(crate) next_run: NextRun<'a>,
    /// Is called again and again while the merge advances. It may cancel the merge without loss.
    pub(crate) stop: &'a dyn Fn() -> bool,
}

impl IdIndex {
    /// Replaces runs by their merge, or adds its first slice. Returns false if it was stopped.
    pub(super) fn merge(
        &self,
        parts: &[WholeRun],
        generation: u8,
        context: &MergeContext<'_>,
    ) -> Result<bool, IdIndexError> {
        let tables = tables_of(parts)?;
        let joined = FlushGroups::join(&tables, context.place);
        let replaced: Vec<Arc<Run>> = parts.iter().flat_map(|it| it.slices.clone()).collect();
        if joined.is_empty() {
            return self.replace(&replaced, None).map(|()| true);
        }
        let regroups: Vec<Regroup> = tables.iter().map(|table| table.regroup(&joined)).collect();
        drop(tables);
        let live = parts.iter().zip(&regroups).map(|(run, regroup)| live_entries(run, regroup));
        let entries: u64 = live.sum::<Result<_, _>>()?;
        let coding = EntryEncoding::of(entries, joined.groups());
        let run = self.number(context.next_run)?;
        let mut new = NewRun::whole(run, coding, self.limits.piece_blocks, joined);
        new.generation = generation;
        let closed_entries = self.limits.closed_entries;
        if entries >= closed_entries {
            let days = parts.iter().map(|run| run.header().closed_on);
            new.closed_on = days.max().filter(|day| *day > 0).unwrap_or(context.today.max(1));
        }
        // Open runs are small, so their merge needs no slices.
        if entries > closed_entries && is_closed(&parts[0], closed_entries) {
            new.slice.count = entries.div_ceil(closed_entries).try_into().unwrap_or(u16::MAX);
            new.sources = parts.iter().map(WholeRun::number).collect();
        }
        let replaced = if new.sources.is_empty() { &replaced[..] } else { &[] };
        let Some(merged) = self.write_merged(parts, &regroups, new, context)? else {
            return Ok(false);
        };
        self.replace(replaced, Some(Arc::new(merged))).map(|()| true)
    }

    /// Adds a further slice of a merge. Returns false if it was stopped.
    pub(super) fn add_slice(
        &self,
        lead: &Run,
        parts: &[WholeRun],
        number: u16,
        context: &MergeContext<'_>,
    ) -> Result<bool, IdIndexError> {
        let joined = lead.flush_groups()?;
        let regroup = |run: &WholeRun| Ok(run.lead().flush_groups()?.regroup(&joined));
        let regroups: Vec<Regroup> = parts.iter().map(regroup).collect::<Result<_, _>>()?;
        let new = NewRun {
            run: self.number(context.next_run)?,
            generation: lead.header.generation,
            coding: lead.header.coding,
            piece_blocks: self.limits.piece_blocks,
            closed_on: lead.header.closed_on,
            slice: Slice { number, ..lead.header.slice },
            flush_groups: FlushGroups::default(),
            sources: Vec::new(),
        };
        let Some(slice) = self.write_merged(parts, &regroups, new, context)? else {
            return Ok(false);
        };
        self.replace(&[], Some(Arc::new(slice))).map(|()| true)
    }

    /// Writes the entries of the parts that belong into a new run. None if it was stopped.
    fn write_merged(
        &self,
        parts: &[WholeRun],
        regroups: &[Regroup],
        new: NewRun,
        context: &MergeContext<'_>,
    ) -> Result<Option<Run>, IdIndexError> {
        let keys = new.slice.keys();
        let mut writer = RunWriter::new(&self.folder, new);
        let is_whole = merge_entries(parts, regroups, keys, &mut writer, context.stop)?;
        is_whole.then(|| writer.finish()).transpose()
    }
}

fn tables_of(parts: &[WholeRun]) -> Result<Vec<FlushGroups>, IdIndexError> {
    parts.iter().map(|run| Ok(run.lead().flush_groups()?.into_owned())).collect()
}

/// Estimates how many entries of a run remain. Keys are hashes, so the first blocks are a sample.
fn live_entries(run: &WholeRun, regroup: &Regroup) -> Result<u64, IdIndexError> {
    if regroup.iter().all(Option::is_some) {
        return Ok(run.entries());
    }
    let lead = run.lead();
    let mut sampled = 1_u64;
    let mut live = 1_u64;
    for block in lead.read(0..lead.header.blocks.min(SAMPLED_BLOCKS), &mut 0)? {
        for entry in block.entries() {
            let group = entry.map_err(|found| lead.damaged(found))?.group;
            sampled += 1;
            live += u64::from(regroup[group as usize].is_some());
        }
    }
    Ok((u128::from(run.entries()) * u128::from(live) / u128::from(sampled)) as u64)
}

/// Writes the entries with some keys, without duplicates. Returns false if `stop` ended it early.
fn merge_entries(
    parts: &[WholeRun],
    regroups: &[Regroup],
    keys: Range<u64>,
    writer: &mut RunWriter,
    stop: &dyn Fn() -> bool,
) -> Result<bool, IdIndexError> {
    let mut walks = Vec::new();
    let mut heads = BinaryHeap::new();
    for (part, regroup) in parts.iter().zip(regroups) {
        let overlaps = |it: &&Arc<Run>| it.keys().start < keys.end && keys.start < it.keys().end;
        for slice in part.slices.iter().filter(overlaps) {
            let walk = slice.walk(keys.start)?;
            heads.extend(walk.head().map(|entry| Reverse((entry.key, walks.len()))));
            walks.push((walk, regroup));
        }
    }
    let mut groups = Vec::new();
    let mut read = 0_u64;
    while let Some(key) = heads.peek().map(|head| head.0.0).filter(|key| *key < keys.end) {
        while let Some(mut head) = heads.peek_mut().filter(|head| head.0.0 == key) {
            let (walk, regroup) = &mut walks[head.0.1];
            groups.extend(walk.head().and_then(|entry| *regroup.get(entry.group as usize)?));
            walk.advance()?;
            match walk.head() {
                Some(next) => head.0.0 = next.key,
                None => _ = PeekMut::pop(head),
            }
            read += 1;
            if read.is_multiple_of(ENTRIES_PER_ASK) && stop() {
                return Ok(false);
            }
        }
        groups.sort_unstable();
        groups.dedup();
        groups.drain(..).try_for_each(|group| writer.push(Entry { key, group }))?;
    }
    Ok(true)
}
