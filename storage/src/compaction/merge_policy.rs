//! Selects the small shards whose records are sorted and indexed again as one shard.
//!
//! Shards of one tenant and signal are sorted by time, and only neighbours are merged, so that the
//! result covers a short time. The number of rows puts a shard on a level; each level is
//! [`MERGE_FACTOR`] times the one below. Neighbours of one level are merged when there are enough
//! of them, or when they fill a shard. Large shards are only copied into compound shards. So a
//! record is rewritten at most once per level: four times from flushes of 1,000 rows.

use std::ops::Range;

use crate::settings::SEGMENT_ROWS_MAX;
use crate::shard::ShardMeta;

/// The number of neighbours that are merged into one.
const MERGE_FACTOR: usize = 8;
/// Shards above this fraction (one third) of the largest size are not merged. Otherwise two or
/// three of them would be rewritten for one. Flushes under a steady load have this size (76,000
/// logs in the benchmarks), so each of their records would be written twice.
const MATURE_SHARE: u64 = 3;
/// A shard whose file has this fraction of `merge_bytes_max` is not merged. Records take about 15
/// times as much in memory, so fewer than three such shards would fit. A full flush of records
/// with many fields has this size, though it has few rows.
const LARGE_BYTES_SHARE: u64 = 40;
/// Nor is a shard with so many rows. A full flush of text lines has more, though its file is small.
const LARGE_ROWS: u64 = 40_000;
/// The number of rows of the lowest level.
const MIN_LEVEL_ROWS: u64 = 1_024;
const _: () = assert!(MIN_LEVEL_ROWS * (MERGE_FACTOR * MERGE_FACTOR) as u64 <= SEGMENT_ROWS_MAX);

/// How much is merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MergeMode {
    /// Limits how often a record is rewritten.
    Background,
    /// Merges everything that fits into one shard, however often it was rewritten.
    Full,
}

/// The next neighbours to merge among the shards of one tenant and signal in order of time.
pub(crate) fn choose_shards(
    shards: &[&ShardMeta],
    effort: MergeMode,
    rows_max: u64,
    bytes_max: u64,
) -> Option<Range<usize>> {
    (0..shards.len())
        .map(|start| run_from(shards, start, effort, rows_max, bytes_max))
        .find(|run| run.worthwhile)
        .map(|run| run.range)
}

struct MergeCandidate {
    range: Range<usize>,
    worthwhile: bool,
}

/// The shards that fit together with the one at `start`.
fn run_from(
    shards: &[&ShardMeta],
    start: usize,
    effort: MergeMode,
    rows_max: u64,
    bytes_max: u64,
) -> MergeCandidate {
    let (mut rows, mut bytes, mut end, mut smallest) = (0, 0, start, u64::MAX);
    let mut full = false;
    for shard in &shards[start..] {
        let together = effort == MergeMode::Full
            || (tier(shard) == tier(shards[start]) && end - start < MERGE_FACTOR);
        if !together {
            break;
        }
        full = rows + shard.rows > rows_max || bytes + shard.bytes > bytes_max;
        if full {
            break;
        }
        rows += shard.rows;
        bytes += shard.bytes;
        smallest = smallest.min(shard.rows);
        end += 1;
    }
    let count = end - start;
    let are_large = is_mature(smallest, rows_max);
    let enough =
        effort == MergeMode::Full || count == MERGE_FACTOR || (full && 2 * rows >= rows_max);
    MergeCandidate { range: start..end, worthwhile: count >= 2 && !are_large && enough }
}

/// Whether a shard has so many rows that merging it with its like is not worth the rewrite.
pub(crate) fn is_mature(rows: u64, rows_max: u64) -> bool {
    rows.saturating_mul(MATURE_SHARE) >= rows_max
}

/// Whether a shard is about as large as a full flush, so that it is only copied from now on.
pub(crate) fn is_large(shard: &ShardMeta, merge_bytes_max: u64) -> bool {
    shard.is_compound()
        || shard.bytes * LARGE_BYTES_SHARE >= merge_bytes_max
        || shard.rows >= LARGE_ROWS
}

/// Among shards with these sizes in memory, the one that must not be merged with the others. A
/// single shard always fits, because it was built in memory.
///
/// A full flush of long lines has few rows, and its file is small if the lines are alike. Only its
/// footer shows that it has more than its share of a merge.
pub(super) fn too_large(sizes: &[u64], merge_bytes_max: u64) -> Option<usize> {
    let (number, largest) = sizes.iter().enumerate().max_by_key(|(_, bytes)| **bytes)?;
    let is_too_large = largest.saturating_mul(MERGE_FACTOR as u64) > merge_bytes_max
        || sizes.iter().sum::<u64>() > merge_bytes_max;
    (sizes.len() > 1 && is_too_large).then_some(number)
}

fn tier(shard: &ShardMeta) -> u32 {
    (shard.rows / MIN_LEVEL_ROWS).max(1).ilog(MERGE_FACTOR as u64)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::model::{RecordId, Signal, Tenant, UnixNanos};
    use crate::settings::MERGE_INPUT_BYTES_MAX;
    use crate::shard::FlushIdSet;

    pub(crate) fn shard(rows: u64) -> ShardMeta {
        ShardMeta {
            id: String::new(),
            tenant: Tenant::default(),
            signal: Signal::Logs,
            path: String::new(),
            offset: 0,
            time_min: UnixNanos(0),
            time_max: UnixNanos(0),
            record_min: RecordId(0),
            record_max: RecordId(0),
            rows,
            bytes: rows * 60,
            format: 1,
            flush_ids: FlushIdSet::default(),
            footer: crate::shard::FooterRegion::default(),
        }
    }

    fn chosen(rows: &[u64], effort: MergeMode) -> Option<Range<usize>> {
        let shards: Vec<ShardMeta> = rows.iter().map(|rows| shard(*rows)).collect();
        choose_shards(
            &shards.iter().collect::<Vec<_>>(),
            effort,
            SEGMENT_ROWS_MAX,
            MERGE_INPUT_BYTES_MAX,
        )
    }

    #[test]
    fn neighbours_of_one_tier_are_merged_when_there_are_enough() {
        assert_eq!(chosen(&[100; 7], MergeMode::Background), None);
        assert_eq!(chosen(&[100; 9], MergeMode::Background), Some(0..8));
        assert_eq!(
            chosen(&[90_000, 100, 100, 100, 100, 100, 100, 100, 100], MergeMode::Background),
            Some(1..9)
        );
    }

    #[test]
    fn everything_that_fits_is_merged_on_demand() {
        assert_eq!(chosen(&[90_000, 100, 5_000], MergeMode::Full), Some(0..3));
        assert_eq!(chosen(&[120_000, 110_000], MergeMode::Full), None);
        assert_eq!(chosen(&[80_000, 80_000], MergeMode::Full), None, "they are large");
        assert_eq!(chosen(&[120_000, 110_000, 100], MergeMode::Full), Some(1..3));
        assert_eq!(chosen(&[100], MergeMode::Full), None);
    }

    #[test]
    fn few_neighbours_are_merged_if_they_fill_a_shard() {
        assert_eq!(chosen(&[60_000, 60_000, 60_000, 60_000], MergeMode::Background), Some(0..3));
        assert_eq!(
            chosen(&[60_000, 60_000, 60_000], MergeMode::Background),
            None,
            "later shards may still fit"
        );
        assert_eq!(
            chosen(&[80_000, 80_000, 80_000], MergeMode::Background),
            None,
            "they are large"
        );
        assert_eq!(chosen(&[160_000, 80_000], MergeMode::Background), None);
    }

    #[test]
    fn a_full_flush_is_large_by_its_rows_or_by_its_bytes() {
        let is_large = |rows, bytes| is_large(&ShardMeta { bytes, ..shard(rows) }, 96 << 20);
        assert!(is_large(53_000, 1_200_000), "access lines");
        assert!(is_large(30_000, 2_600_000), "wide JSON");
        assert!(!is_large(30_000, 1_400_000), "a minute of 500 records a second");
    }

    #[test]
    fn a_shard_with_more_than_its_share_of_the_memory_is_not_built_again() {
        assert_eq!(too_large(&[12; 8], 96), None);
        assert_eq!(too_large(&[1, 13, 1], 96), Some(1));
        assert_eq!(too_large(&[11, 11, 11, 11, 12, 11, 11, 11, 11], 96), Some(4));
        assert_eq!(too_large(&[200], 96), None, "a deletion rewrites it alone");
    }

    #[test]
    fn a_bound_of_one_row_merges_nothing() {
        let shards: Vec<ShardMeta> = [1, 1, 90, 90, 5].map(shard).into();
        let shards: Vec<&ShardMeta> = shards.iter().collect();
        for effort in [MergeMode::Background, MergeMode::Full] {
            assert_eq!(choose_shards(&shards, effort, 1, MERGE_INPUT_BYTES_MAX), None);
        }
        assert_eq!(choose_shards(&shards, MergeMode::Full, 100, MERGE_INPUT_BYTES_MAX), Some(0..3));
    }

    #[test]
    fn a_record_is_rewritten_a_bounded_number_of_times() {
        // Half a million rows, flushed by the thousand and merged by the policy.
        let mut shards: Vec<(ShardMeta, u32)> = Vec::new();
        for _ in 0..512 {
            shards.push((shard(1_000), 0));
            let next = |shards: &[(ShardMeta, u32)]| {
                let shards: Vec<&ShardMeta> = shards.iter().map(|(shard, _)| shard).collect();
                choose_shards(
                    &shards,
                    MergeMode::Background,
                    SEGMENT_ROWS_MAX,
                    MERGE_INPUT_BYTES_MAX,
                )
            };
            while let Some(run) = next(&shards) {
                let rows = shards[run.clone()].iter().map(|(shard, _)| shard.rows).sum();
                let rewritten =
                    shards[run.clone()].iter().map(|(_, times)| *times).max().unwrap() + 1;
                shards.splice(run, [(shard(rows), rewritten)]);
            }
        }
        assert!(
            shards.iter().all(|(_, times)| *times <= 4),
            "{:?}",
            shards.iter().map(|(s, t)| (s.rows, *t)).collect::<Vec<_>>()
        );
        assert!(shards.len() <= 4 * MERGE_FACTOR, "{}", shards.len());
    }
}
