//! Selects the shards that become the segments of a compound shard.
//!
//! The candidates are large shards of one tenant and signal, in order of arrival. First
//! [`ROLLUP_SEGMENTS_MAX`] of them become a small compound shard, so that few records are without a
//! rollup. Small compound shards are joined once, when they fill a shard. So a record is copied
//! twice.

use super::merge_policy::MergeMode;
use crate::shard::{SEGMENTS_MAX, ShardMeta};

/// The most segments of a rollup.
pub(super) const ROLLUP_SEGMENTS_MAX: usize = 8;
/// A compound shard is small up to this fraction (one third) of a limit.
const SMALL_SHARE: u64 = 3;

/// The limits of a compound shard.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CompoundLimits {
    pub(crate) rows_max: u64,
    pub(crate) bytes_max: u64,
    /// The time between its records. Retention removes a whole shard when the last has expired.
    pub(crate) period_ns_max: u64,
}

/// The next shards to join. A shard for which `begins_run` is true does not fit to the one before.
pub(crate) fn choose_compound<'s>(
    candidates: &[&'s ShardMeta],
    mode: MergeMode,
    limits: CompoundLimits,
    begins_run: &dyn Fn(&ShardMeta) -> bool,
) -> Option<Vec<&'s ShardMeta>> {
    let first_run = |is_wanted: &dyn Fn(&ShardMeta) -> bool, count_max: usize| {
        let shards: Vec<&ShardMeta> =
            candidates.iter().copied().filter(|shard| is_wanted(shard)).collect();
        (0..shards.len()).find_map(|start| {
            let rest = &shards[start..];
            let count = limits.fitting(&rest[..rest.len().min(count_max)], begins_run);
            let is_complete = mode == MergeMode::Full || count == count_max || count < rest.len();
            (count >= 2 && is_complete).then(|| rest[..count].to_vec())
        })
    };
    match mode {
        MergeMode::Full => first_run(&|_| true, SEGMENTS_MAX),
        MergeMode::Background => first_run(&|shard| !shard.is_compound(), ROLLUP_SEGMENTS_MAX)
            .or_else(|| {
                let is_small = |shard: &ShardMeta| {
                    shard.is_compound() && limits.is_small(shard.rows, shard.bytes)
                };
                first_run(&is_small, SEGMENTS_MAX / ROLLUP_SEGMENTS_MAX)
            }),
    }
}

impl CompoundLimits {
    /// Whether a compound shard of this size is joined with others.
    pub(crate) fn is_small(&self, rows: u64, bytes: u64) -> bool {
        rows <= self.rows_max / SMALL_SHARE && bytes <= self.bytes_max / SMALL_SHARE
    }

    /// How many of the first shards fit into one.
    fn fitting(&self, shards: &[&ShardMeta], begins_run: &dyn Fn(&ShardMeta) -> bool) -> usize {
        let (mut rows, mut bytes, mut first, mut last) = (0, 0, u64::MAX, 0);
        let fits = |(at, shard): &(usize, &&ShardMeta)| {
            (rows, bytes) = (rows + shard.rows, bytes + shard.bytes);
            // One wrong clock stretches a shard. That must not keep it from being joined.
            if shard.time_max.0 - shard.time_min.0 <= self.period_ns_max {
                (first, last) = (first.min(shard.time_min.0), last.max(shard.time_max.0));
            }
            rows <= self.rows_max
                && bytes <= self.bytes_max
                && last.saturating_sub(first) <= self.period_ns_max
                && (*at == 0 || !begins_run(shard))
        };
        shards.iter().enumerate().take_while(fits).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compaction::merge_policy::tests::shard;
    use crate::model::UnixNanos;

    const LIMITS: CompoundLimits =
        CompoundLimits { rows_max: 5_000_000, bytes_max: 1 << 30, period_ns_max: 1_000 };

    fn between(time_min: u64, time_max: u64) -> ShardMeta {
        ShardMeta { time_min: UnixNanos(time_min), time_max: UnixNanos(time_max), ..shard(80_000) }
    }

    fn chosen(shards: &[ShardMeta], mode: MergeMode) -> usize {
        let shards: Vec<&ShardMeta> = shards.iter().collect();
        choose_compound(&shards, mode, LIMITS, &|shard| shard.id == "other")
            .map_or(0, |it| it.len())
    }

    #[test]
    fn a_run_waits_until_it_is_complete() {
        assert_eq!(chosen(&vec![shard(80_000); 7], MergeMode::Background), 0);
        assert_eq!(chosen(&vec![shard(80_000); 7], MergeMode::Full), 7);
        assert_eq!(chosen(&vec![shard(80_000); 9], MergeMode::Background), 8);
        assert_eq!(chosen(&vec![shard(80_000); 70], MergeMode::Full), 62);
        let other = ShardMeta { id: "other".to_owned(), ..shard(80_000) };
        assert_eq!(chosen(&[shard(80_000), shard(80_000), other], MergeMode::Background), 2);
    }

    #[test]
    fn a_run_covers_a_short_time_except_for_wrong_clocks() {
        let apart = [between(0, 400), between(400, 800), between(800, 1_200)];
        assert_eq!(chosen(&apart, MergeMode::Background), 2);
        let stretched = [between(5_000, 5_400), between(0, 5_800), between(5_800, u64::MAX)];
        assert_eq!(chosen(&stretched, MergeMode::Full), 3);
    }

    #[test]
    fn under_steady_load_a_record_is_copied_twice_into_millions_of_rows() {
        // The copies of a shard are in its format.
        let mut shards: Vec<ShardMeta> = Vec::new();
        for number in 0..1_000 {
            shards.push(ShardMeta { path: number.to_string(), format: 0, ..shard(80_000) });
            while let Some(run) = choose_compound(
                &shards.iter().collect::<Vec<_>>(),
                MergeMode::Background,
                LIMITS,
                &|_| false,
            ) {
                let joined = ShardMeta {
                    id: ShardMeta::compound_id("any"),
                    path: run[0].path.clone(),
                    format: run.iter().map(|shard| shard.format).max().unwrap() + 1,
                    ..shard(run.iter().map(|shard| shard.rows).sum())
                };
                let first = shards.iter().position(|shard| shard.path == joined.path).unwrap();
                shards.splice(first..first + run.len(), [joined]);
            }
        }
        assert!(shards.iter().all(|shard| shard.format <= 2));
        assert_eq!(shards.iter().filter(|shard| shard.rows == 4_480_000).count(), 17);
        assert!(shards.len() < 17 + 16, "{}", shards.len());
    }
}
