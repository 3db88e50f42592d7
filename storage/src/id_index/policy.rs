//! Selects the runs to merge.
//!
//! The *generation* of a run is how often its entries were merged at most; a new run has generation
//! 0. When there are more than [`RUNS_MAX`] open runs, sort them by generation, highest first, and
//! let g be the generation of the seventh. All runs of generation g and below are merged into one
//! of generation g + 1. Afterwards there are at most seven open runs, whatever their sizes.
//!
//! The bound: let T(k, g) be the number of new runs that k places accept without merging an entry
//! more than g times. They accept T(k, g-1) runs. One more merges all of them into one run of
//! generation g, which occupies the first place; the other places continue. So
//! `T(k, g) = T(k, g-1) + 1 + T(k-1, g)`, and `T(k, g) + 1 = C(k+g+1, k)`. With seven places an
//! entry is merged at most 8 times for 10,000 flushes, and 13 times for 100,000.
//!
//! A run that has lost more than half of its flush ids is rewritten alone, so that expired data
//! leaves the id index, too. Such a rewrite keeps fewer flush ids than it removes.
//!
//! A run with 2^30 entries is *closed*, and leaves this scheme. The closed runs of a day are merged
//! once, in slices of that size. So no merge grows with the retention. A closed run is dropped when
//! all its shards have expired. It is rewritten only if some of them outlive the next day's.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::FlushId;
use super::run::Run;
use super::runs::{Runs, WholeRun};

/// With this many open runs a lookup stays within its limit of reads, also while an eighth run
/// waits to be merged.
pub(crate) const RUNS_MAX: usize = 7;
/// The number of open runs that are merged at once: each needs about 100 KiB of memory.
const PARTS_MAX: usize = 32;
/// The number of closed runs that are merged at once: each needs 1 MiB.
const CLOSED_PARTS_MAX: usize = 256;
/// So many flush ids tell which share of a run is expired, to a few percent.
const SAMPLED_FLUSH_IDS: u64 = 1_024;

/// The next change of the runs.
#[derive(Debug)]
pub(crate) struct IndexTask(pub(super) Task);

#[derive(Debug)]
pub(super) enum Task {
    /// Removes runs that no lookup reads.
    Remove(Vec<Arc<Run>>),
    /// Merges runs. Of a large result it writes the first slice.
    Merge { parts: Vec<WholeRun>, generation: u8 },
    /// Writes a further slice.
    Slice { lead: Arc<Run>, parts: Vec<WholeRun>, number: u16 },
}

impl IndexTask {
    /// The names that a process claims for it.
    pub(crate) fn names(&self) -> Vec<String> {
        match &self.0 {
            Task::Remove(runs) => runs.iter().map(|run| run_name(run.header.run)).collect(),
            Task::Merge { parts, .. } => parts.iter().map(|run| run_name(run.number())).collect(),
            Task::Slice { lead, number, .. } => vec![slice_name(lead, *number)],
        }
    }

    /// The runs that it reads.
    pub(super) fn inputs(&self) -> Vec<Arc<Run>> {
        let (lead, parts) = match &self.0 {
            Task::Remove(_) => return Vec::new(),
            Task::Merge { parts, .. } => (None, parts),
            Task::Slice { lead, parts, .. } => (Some(lead), parts),
        };
        parts.iter().flat_map(|part| &part.slices).chain(lead).cloned().collect()
    }

    /// Whether no other process has done it.
    pub(super) fn is_due(&self, runs: &Runs) -> bool {
        let is_same = |one: &Run, other: &Run| one.header.run == other.header.run;
        match &self.0 {
            Task::Remove(own) => {
                own.iter().all(|it| runs.unused.iter().any(|run| is_same(it, run)))
            }
            Task::Merge { parts, .. } => parts.iter().all(|run| runs.is_free(run.number())),
            Task::Slice { lead, number, .. } => runs
                .unfinished
                .iter()
                .any(|it| is_same(&it.lead, lead) && it.missing.contains(number)),
        }
    }
}

fn run_name(run: u64) -> String {
    format!("run {run}")
}

fn slice_name(lead: &Run, number: u16) -> String {
    format!("slice {number} of run {}", lead.header.run)
}

/// What the choice of the next task depends on.
pub(super) struct Policy<'a> {
    /// A run with so many entries is closed.
    pub(super) closed_entries: u64,
    /// Counted from 1970.
    pub(super) today: u32,
    /// The shard of a flush id, if it still exists.
    pub(super) place: &'a dyn Fn(FlushId) -> Option<FlushId>,
    /// Whether another process has claimed a name.
    pub(super) is_taken: &'a dyn Fn(&str) -> bool,
}

impl Policy<'_> {
    /// The most urgent task that no other process has claimed.
    pub(super) fn next_task(&self, runs: &Runs) -> Option<Task> {
        let is_left = |number: u64| !(self.is_taken)(&run_name(number));
        let mut unused = runs.unused.clone();
        unused.retain(|run| is_left(run.header.run));
        if !unused.is_empty() {
            return Some(Task::Remove(unused));
        }
        let free = runs.whole.iter().filter(|it| runs.is_free(it.number()) && is_left(it.number()));
        let (closed, open): (Vec<_>, Vec<_>) =
            free.partition(|it| is_closed(it, self.closed_entries));
        self.merge_of_open(&open)
            .or_else(|| self.next_slice(runs))
            .or_else(|| self.rewrite_of_expired(&closed))
            .or_else(|| self.merge_of_day(&closed))
    }

    fn merge_of_open(&self, open: &[&WholeRun]) -> Option<Task> {
        let stats: Vec<RunStats> = open.iter().map(|run| self.stats(run)).collect();
        let (parts, generation) = choose_by_stats(&stats)?;
        let parts = parts.into_iter().map(|part| open[part].clone()).collect();
        Some(Task::Merge { parts, generation })
    }

    fn next_slice(&self, runs: &Runs) -> Option<Task> {
        runs.unfinished.iter().find_map(|merge| {
            let is_left = |number: &u16| !(self.is_taken)(&slice_name(&merge.lead, *number));
            let number = merge.missing.iter().copied().find(is_left)?;
            Some(Task::Slice { lead: merge.lead.clone(), parts: merge.sources.clone(), number })
        })
    }

    /// With one retention for all, a day is gone before the next one is half gone.
    fn rewrite_of_expired(&self, closed: &[&WholeRun]) -> Option<Task> {
        let mut expiring: Vec<_> = closed.iter().map(|run| (*run, self.stats(run))).collect();
        expiring.retain(|(_, stats)| 2 * stats.live < stats.flush_ids);
        let latest = expiring.iter().map(|(run, _)| run.header().closed_on).max()?;
        let (run, stats) = expiring
            .into_iter()
            .find(|(run, stats)| stats.live == 0 || run.header().closed_on < latest)?;
        Some(Task::Merge { parts: vec![run.clone()], generation: stats.generation })
    }

    fn merge_of_day(&self, closed: &[&WholeRun]) -> Option<Task> {
        let mut by_day = BTreeMap::<u32, Vec<WholeRun>>::new();
        for run in closed.iter().copied().filter(|run| run.slices.len() == 1) {
            let header = run.header();
            if (1..self.today).contains(&header.closed_on) {
                by_day.entry(header.closed_on).or_default().push(run.clone());
            }
        }
        let mut parts = by_day.into_values().find(|parts| parts.len() > 1)?;
        parts.truncate(CLOSED_PARTS_MAX);
        let highest = parts.iter().map(|run| run.header().generation).max()?;
        Some(Task::Merge { parts, generation: highest.saturating_add(1) })
    }

    fn stats(&self, run: &WholeRun) -> RunStats {
        let sample = run.covered().sample(SAMPLED_FLUSH_IDS);
        let live = sample.iter().filter(|number| (self.place)(FlushId(**number)).is_some());
        RunStats {
            generation: run.header().generation,
            flush_ids: sample.len() as u64,
            live: live.count() as u64,
        }
    }
}

/// Whether a run has left the scheme of seven.
pub(super) fn is_closed(run: &WholeRun, closed_entries: u64) -> bool {
    run.header().closed_on > 0 || run.entries() >= closed_entries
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
