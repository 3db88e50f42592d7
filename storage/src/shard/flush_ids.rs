//! Lists the flushes whose records are in a shard. Each flush of a tenant's signal has a unique id,
//! so the id index can refer to "the shard with that flush" however often the records are
//! rewritten.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A set of flush ids. Its text form has ranges: `1-8,10`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) struct FlushIdSet {
    /// Ascending, with a gap between neighbours.
    ranges: Vec<RangeInclusive<u64>>,
}

impl FlushIdSet {
    /// One flush.
    pub(crate) fn one(number: u64) -> FlushIdSet {
        FlushIdSet::of_range(number..=number)
    }

    /// The flushes of a range that is not empty.
    pub(crate) fn of_range(range: RangeInclusive<u64>) -> FlushIdSet {
        FlushIdSet { ranges: vec![range] }
    }

    /// Whether the set contains a flush id.
    pub(crate) fn contains(&self, number: u64) -> bool {
        self.contains_all(&(number..=number))
    }

    /// Whether the set contains all flush ids of a range.
    pub(crate) fn contains_all(&self, numbers: &RangeInclusive<u64>) -> bool {
        let at = self.ranges.partition_point(|range| range.end() < numbers.end());
        self.ranges.get(at).is_some_and(|range| range.start() <= numbers.start())
    }

    /// Whether the set is empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// The highest flush id.
    pub(crate) fn last(&self) -> Option<u64> {
        self.ranges.last().map(|range| *range.end())
    }

    /// The ranges of flush ids, ascending.
    pub(crate) fn ranges(&self) -> &[RangeInclusive<u64>] {
        &self.ranges
    }

    /// The flush ids that are not in the other set.
    pub(crate) fn without(&self, others: &FlushIdSet) -> FlushIdSet {
        let mut left = Vec::new();
        for own in &self.ranges {
            let from = others.ranges.partition_point(|other| other.end() < own.start());
            let mut start = Some(*own.start());
            for gone in others.ranges[from..].iter().take_while(|other| other.start() <= own.end())
            {
                left.extend(
                    start
                        .filter(|start| start < gone.start())
                        .map(|start| start..=gone.start() - 1),
                );
                start = gone.end().checked_add(1);
            }
            left.extend(start.filter(|start| start <= own.end()).map(|start| start..=*own.end()));
        }
        FlushIdSet { ranges: left }
    }

    /// All flush ids, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = u64> {
        self.ranges.iter().cloned().flatten()
    }

    /// The number of flush ids.
    pub(crate) fn count(&self) -> u64 {
        let lengths = self.ranges.iter().map(|it| (it.end() - it.start()).saturating_add(1));
        lengths.fold(0, u64::saturating_add)
    }

    /// At most so many flush ids, evenly spread. Their distances vary, because the flush ids of a
    /// tenant follow each other at a fixed one.
    pub(crate) fn sample(&self, count_max: u64) -> Vec<u64> {
        let step = self.count().div_ceil(count_max).max(1);
        let place = |n: u64| n * step + (n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) % step;
        let mut sample = Vec::new();
        let mut before = 0_u64;
        for range in &self.ranges {
            let last = before.saturating_add(range.end() - range.start());
            while (sample.len() as u64) < count_max && place(sample.len() as u64) <= last {
                sample.push(range.start() + (place(sample.len() as u64) - before));
            }
            before = last.saturating_add(1);
        }
        sample
    }

    /// Whether all flush ids are in `others`.
    pub(crate) fn are_within(&self, others: &FlushIdSet) -> bool {
        self.ranges.iter().all(|range| others.contains_all(range))
    }

    /// The union of all sets.
    pub(crate) fn union<'a>(all: impl IntoIterator<Item = &'a FlushIdSet>) -> FlushIdSet {
        FlushIdSet::of_ranges(
            all.into_iter().flat_map(|flush_ids| flush_ids.ranges.iter().cloned()).collect(),
        )
    }

    /// The set of these ranges, given in any order.
    pub(crate) fn of_ranges(mut ranges: Vec<RangeInclusive<u64>>) -> FlushIdSet {
        ranges.sort_unstable_by_key(|range| *range.start());
        let mut joined: Vec<RangeInclusive<u64>> = Vec::with_capacity(ranges.len());
        for range in ranges {
            match joined.last_mut() {
                Some(last) if *range.start() <= last.end().saturating_add(1) => {
                    *last = *last.start()..=*last.end().max(range.end());
                }
                _ => joined.push(range),
            }
        }
        FlushIdSet { ranges: joined }
    }
}

impl fmt::Display for FlushIdSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, range) in self.ranges.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            match (range.start(), range.end()) {
                (start, end) if start == end => write!(f, "{comma}{start}")?,
                (start, end) => write!(f, "{comma}{start}-{end}")?,
            }
        }
        Ok(())
    }
}

/// The error for a text that is not a list of flush ids.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a list of flush ids such as `1-8,10`")]
pub(crate) struct FlushIdsError(String);

impl FromStr for FlushIdSet {
    type Err = FlushIdsError;

    fn from_str(text: &str) -> Result<FlushIdSet, FlushIdsError> {
        let range = |part: &str| {
            let (start, end) = part.split_once('-').unwrap_or((part, part));
            let (start, end) = (start.parse().ok()?, end.parse().ok()?);
            (start <= end).then_some(FlushIdSet::of_range(start..=end))
        };
        let parts = text.split(',').filter(|_| !text.is_empty());
        let parts: Vec<FlushIdSet> = parts
            .map(range)
            .collect::<Option<_>>()
            .ok_or_else(|| FlushIdsError(text.to_owned()))?;
        Ok(FlushIdSet::union(&parts))
    }
}

impl From<FlushIdSet> for String {
    fn from(flush_ids: FlushIdSet) -> String {
        flush_ids.to_string()
    }
}

impl TryFrom<String> for FlushIdSet {
    type Error = FlushIdsError;

    fn try_from(text: String) -> Result<FlushIdSet, FlushIdsError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn neighbours_are_written_as_ranges() {
        let flush_ids = FlushIdSet::union(&[3, 1, 10, 2, 8].map(FlushIdSet::one));
        assert_eq!(flush_ids.to_string(), "1-3,8,10");
        assert_eq!(FlushIdSet::default().to_string(), "");
        assert_eq!("".parse(), Ok(FlushIdSet::default()));
        let last = FlushIdSet::union([&FlushIdSet::one(u64::MAX), &FlushIdSet::one(u64::MAX - 1)]);
        assert_eq!(last.to_string(), "18446744073709551614-18446744073709551615");
    }

    #[test]
    fn what_is_no_list_is_refused() {
        for text in ["-", "1-", "2-1", "1,,2", "a", "1 2", "18446744073709551616", "-1"] {
            assert_eq!(text.parse::<FlushIdSet>(), Err(FlushIdsError(text.to_owned())));
        }
    }

    proptest! {
        #[test]
        fn they_are_a_set_of_numbers(
            parts in prop::collection::vec(prop::collection::btree_set(0..60_u64, 0..20), 0..5),
        ) {
            let lists: Vec<FlushIdSet> = parts
                .iter()
                .map(|part| {
                    FlushIdSet::union(
                        &part.iter().copied().map(FlushIdSet::one).collect::<Vec<_>>(),
                    )
                })
                .collect();
            let flush_ids = FlushIdSet::union(&lists);
            let expected: BTreeSet<u64> = parts.into_iter().flatten().collect();
            prop_assert!(flush_ids.iter().eq(expected.iter().copied()));
            prop_assert!(
                (0..61).all(|number| flush_ids.contains(number) == expected.contains(&number))
            );
            prop_assert_eq!(flush_ids.count(), expected.len() as u64);
            prop_assert!(flush_ids.sample(60).iter().eq(&expected));
            prop_assert!(flush_ids.sample(7).iter().all(|number| expected.contains(number)));
            let without: Vec<FlushIdSet> = lists.iter().map(|list| flush_ids.without(list)).collect();
            for (left, list) in without.iter().zip(&lists) {
                prop_assert!(
                    left.iter().eq(flush_ids.iter().filter(|number| !list.contains(*number)))
                );
                prop_assert_eq!(left.is_empty(), left.last().is_none());
            }
            prop_assert_eq!(flush_ids.to_string().parse(), Ok(flush_ids));
        }
    }
}
