//! Merges runs: selects which, and writes the result.
//!
//! The *generation* of a run is how often its entries were merged at most; a new run has generation
//! 0. When there are more than [`RUNS_MAX`] runs, sort them by generation, highest first, and let g
//! be the generation of the seventh. All runs of generation g and below are merged into one of
//! generation g + 1. Afterwards there are at most seven runs, whatever their sizes.
//!
//! The bound: let T(k, g) be the number of new runs that k places accept without merging an entry
//! more than g times. They accept T(k, g-1) runs. One more merges all of them into one run of
//! generation g, which occupies the first place; the other places continue. So
//! `T(k, g) = T(k, g-1) + 1 + T(k-1, g)`, and `T(k, g) + 1 = C(k+g+1, k)`. With seven places an
//! entry is merged at most 8 times for 10,000 flushes, and 13 times for 100,000.
//!
//! A run that has lost more than half of its flush ids is rewritten alone, so that expired data
//! leaves the id index, too. Such a rewrite keeps fewer flush ids than it removes.

use std::sync::Arc;

use super::block::Entry;
use super::run::{Run, RunIter};
use super::write::RunWriter;
use super::{FlushId, IdIndexError};

/// With this many runs a lookup stays within its limit of reads, also while an eighth run waits to
/// be merged.
pub(crate) const RUNS_MAX: usize = 7;
/// The number of runs that are merged at once: each needs about 100 KiB of memory during the merge.
const PARTS_MAX: usize = 32;
/// So many ranges of flush ids tell which share of a run is expired, to a few percent.
const SAMPLED_RANGES: usize = 1_024;
/// After how many keys a merge checks whether it should stop.
const KEYS_PER_ASK: u64 = 4_096;

/// Runs to merge into one.
pub(super) struct MergePlan {
    pub(super) parts: Vec<Arc<Run>>,
    pub(super) generation: u8,
}

/// The next runs to merge. `place` returns the shard of a flush id, if it still exists.
pub(super) fn choose_runs(
    runs: &[Arc<Run>],
    place: impl Fn(FlushId) -> Option<FlushId>,
) -> Option<MergePlan> {
    let weigh = |run: &Arc<Run>| {
        let sample = || run.flush_groups.sample(SAMPLED_RANGES);
        RunStats {
            generation: run.header.generation,
            flush_ids: sample().count() as u64,
            live: sample().filter(|flush_id| place(*flush_id).is_some()).count() as u64,
        }
    };
    let (parts, generation) = choose_by_stats(&runs.iter().map(weigh).collect::<Vec<_>>())?;
    Some(MergePlan {
        parts: parts.into_iter().map(|part| runs[part].clone()).collect(),
        generation,
    })
}

/// The properties of a run that the choice depends on.
#[derive(Clone, Copy, Debug)]
struct RunStats {
    generation: u8,
    flush_ids: u64,
    live: u64,
}

/// Which runs, oldest first, are merged, and the generation of the result.
fn choose_by_stats(runs: &[RunStats]) -> Option<(Vec<usize>, u8)> {
    if let Some(half_gone) = runs.iter().position(|run| 2 * run.live < run.flush_ids) {
        return Some((vec![half_gone], runs[half_gone].generation));
    }
    if runs.len() <= RUNS_MAX {
        return None;
    }
    let mut least_merged: Vec<usize> = (0..runs.len()).collect();
    least_merged.sort_by_key(|&run| runs[run].generation);
    let seventh = runs[least_merged[runs.len() - RUNS_MAX]].generation;
    // More runs than one merge accepts exist only after a time without merges; the next merge takes
    // the rest.
    let parts: Vec<usize> = least_merged
        .into_iter()
        .filter(|&run| runs[run].generation <= seventh)
        .take(PARTS_MAX)
        .collect();
    let highest = runs[*parts.last()?].generation;
    Some((parts, highest.saturating_add(1)))
}

/// Writes the entries of all parts without duplicates; `regroup` maps their groups to those of the
/// new run. Returns false if `stop` ended it early.
pub(super) fn merge(
    parts: &[Arc<Run>],
    regroup: &[Vec<Option<u32>>],
    writer: &mut RunWriter,
    stop: impl Fn() -> bool,
) -> Result<bool, IdIndexError> {
    let mut walks: Vec<RunIter<'_>> =
        parts.iter().map(|run| run.walk()).collect::<Result<_, _>>()?;
    let (mut groups, mut keys) = (Vec::new(), 0_u64);
    while let Some(key) = walks.iter().filter_map(RunIter::head).map(|entry| entry.key).min() {
        for (walk, regroup) in walks.iter_mut().zip(regroup) {
            while let Some(entry) = walk.head().filter(|entry| entry.key == key) {
                groups.extend(regroup[entry.group as usize]);
                walk.advance()?;
            }
        }
        groups.sort_unstable();
        groups.dedup();
        groups.drain(..).try_for_each(|group| writer.push(Entry { key, group }))?;
        keys += 1;
        if keys.is_multiple_of(KEYS_PER_ASK) && stop() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Separates runs that another run covers completely: a crash between writing a merged run and
/// removing its parts leaves both.
pub(super) fn without_copies(mut runs: Vec<Run>) -> (Vec<Arc<Run>>, Vec<Arc<Run>>) {
    runs.sort_by_key(|run| std::cmp::Reverse((run.flush_groups.count(), run.header.run)));
    let (mut kept, mut copies) = (Vec::<Arc<Run>>::new(), Vec::new());
    for run in runs.into_iter().map(Arc::new) {
        let is_copy = kept.iter().any(|other| run.flush_groups.are_within(&other.flush_groups));
        if is_copy { copies.push(run) } else { kept.push(run) }
    }
    kept.sort_by_key(|run| run.header.run);
    (kept, copies)
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    /// The state after many simulated flushes.
    #[derive(Debug, Default)]
    struct Outcome {
        runs_max: usize,
        generation_max: u8,
        /// How often an entry was written on average.
        written: f64,
        /// The most flush ids in the id index, as a multiple of the live ones.
        kept_max: f64,
    }

    /// Simulates flushes of these sizes, of which the last `window` are live. Only neighbours are
    /// merged, so that a run is a range of flushes.
    fn simulated(sizes: &[u64], window: usize) -> Outcome {
        let (mut outcome, mut written) = (Outcome::default(), 0);
        let mut runs = Vec::<(Range<usize>, u8)>::new();
        for (flush, size) in sizes.iter().enumerate() {
            let oldest = (flush + 1).saturating_sub(window);
            let weigh = |(flushes, generation): &(Range<usize>, u8)| RunStats {
                generation: *generation,
                flush_ids: flushes.len() as u64,
                live: flushes.end.saturating_sub(oldest.max(flushes.start)) as u64,
            };
            runs.push((flush..flush + 1, 0));
            written += size;
            while let Some((parts, generation)) =
                choose_by_stats(&runs.iter().map(weigh).collect::<Vec<_>>())
            {
                let (start, end) = (
                    parts.iter().map(|part| runs[*part].0.start).min(),
                    parts.iter().map(|part| runs[*part].0.end).max(),
                );
                let merged = start.unwrap().max(oldest)..end.unwrap();
                written += sizes[merged.start.min(merged.end)..merged.end].iter().sum::<u64>();
                replace(&mut runs, &parts, (!merged.is_empty()).then_some((merged, generation)));
            }
            outcome.runs_max = outcome.runs_max.max(runs.len());
            outcome.generation_max =
                runs.iter().map(|run| run.1).max().unwrap_or_default().max(outcome.generation_max);
            if flush >= window {
                let kept: usize = runs.iter().map(|run| run.0.len()).sum();
                outcome.kept_max = outcome.kept_max.max(kept as f64 / window as f64);
            }
        }
        Outcome { written: written as f64 / sizes.iter().sum::<u64>() as f64, ..outcome }
    }

    fn replace<R>(runs: &mut Vec<R>, parts: &[usize], merged: Option<R>) {
        let mut run = 0..;
        runs.retain(|_| !parts.contains(&run.next().expect("endless")));
        runs.extend(merged);
    }

    #[test]
    fn there_are_seven_runs_at_most_and_an_entry_is_merged_a_bounded_number_of_times() {
        for (flushes, merges_max, written_max) in
            [(7, 0, 1.0), (10_000, 8, 8.5), (100_000, 13, 13.0)]
        {
            let outcome = simulated(&vec![1; flushes], flushes);
            assert_eq!(outcome.runs_max, RUNS_MAX, "after {flushes} flushes");
            assert!(
                outcome.generation_max <= merges_max && outcome.written <= written_max,
                "{outcome:?} after {flushes} flushes"
            );
        }
    }

    #[test]
    fn the_number_of_merges_matches_the_proven_bound() {
        // T(7, 4) = C(12, 7) - 1 flushes fit with four merges, one more needs a fifth.
        assert_eq!(simulated(&[1; 791], 791).generation_max, 4);
        assert_eq!(simulated(&[1; 792], 792).generation_max, 5);
    }

    #[test]
    fn the_bounds_hold_for_flushes_of_any_size() {
        let sizes: Vec<u64> = (0..20_000_u64).map(|n| 1 + (n * 7_919 % 1_009).pow(2)).collect();
        let outcome = simulated(&sizes, sizes.len());
        assert_eq!(outcome.runs_max, RUNS_MAX);
        assert!(outcome.generation_max <= 10 && outcome.written <= 11.0, "{outcome:?}");
    }

    #[test]
    fn retention_keeps_the_id_index_small() {
        let outcome = simulated(&[1; 100_000], 10_000);
        assert_eq!(outcome.runs_max, RUNS_MAX);
        assert!(outcome.kept_max <= 2.0 && outcome.written <= 13.0, "{outcome:?}");
    }

    #[test]
    fn many_runs_that_were_never_merged_are_merged_a_few_at_a_time() {
        let (mut runs, mut merges) =
            (vec![RunStats { generation: 0, flush_ids: 1, live: 1 }; 1_000], 0);
        while let Some((parts, generation)) = choose_by_stats(&runs) {
            assert!((2..=PARTS_MAX).contains(&parts.len()));
            replace(&mut runs, &parts, Some(RunStats { generation, flush_ids: 1, live: 1 }));
            merges += 1;
        }
        assert!(runs.len() <= RUNS_MAX && merges <= 34, "{merges} merges to {}", runs.len());
    }
}
