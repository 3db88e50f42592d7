//! Counts all records by time. Traffic may pause at night, or come in bursts. A rate in one time
//! then says little about another one.

use std::ops::Range;

use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, Histogram, ReadError, TimeBuckets};

use crate::analysis::causes::Periods;
use crate::journey::bulk::BulkReader;

/// A slot has one of these lengths, as in the summaries of shards. There are at most so many.
const SLOT_SECONDS: [u64; 5] = [60, 300, 1_800, 3_600, 86_400];
const SLOTS_MAX: u64 = 4_096;
/// A *step* is a change of the rate by this factor, and by so many records in a slot. Only the
/// largest steps of a period count.
const STEP_FACTOR: u64 = 4;
const STEP_RECORDS_MIN: u64 = 200;
const STEPS_MAX: usize = 24;

/// The number of records in each slot of time. The default has no slots.
#[derive(Default)]
pub(in crate::analysis) struct Traffic {
    slots: Vec<(Range<UnixNanos>, u64)>,
}

impl Traffic {
    /// The traffic of all periods.
    pub(in crate::analysis) fn read(
        reader: &impl BulkReader,
        periods: &Periods,
        coverage: &mut Coverage,
    ) -> Result<Traffic, ReadError> {
        let start =
            periods.others.iter().fold(periods.range.start, |it, other| it.min(other.start));
        let end = periods.others.iter().fold(periods.range.end, |it, other| it.max(other.end));
        let mut widths = SLOT_SECONDS.into_iter().map(|seconds| seconds * 1_000_000_000);
        let width_ns = widths.find(|width_ns| (end.0 - start.0) / width_ns < SLOTS_MAX);
        let Some(width_ns) = width_ns else { return Ok(Traffic::default()) };

        let numbers = start.0 / width_ns..end.0 / width_ns + 1;
        let start_of = |number: u64| UnixNanos(number.saturating_mul(width_ns));
        let first = start_of(numbers.start);
        let histogram = Histogram {
            predicate: Predicate::All,
            start: Some(first),
            end: Some(start_of(numbers.end)),
            buckets: TimeBuckets { first, width_ns, count: (numbers.end - numbers.start) as usize },
            by: None,
            measure: None,
        };
        let found = reader.snapshot().histogram(&histogram, &|| reader.is_cancelled())?;
        coverage.add_failures(found.coverage.failures);

        let times = numbers.map(|number| start_of(number)..start_of(number + 1));
        let counts = found.groups.into_iter().flat_map(|group| group.counts);
        Ok(Traffic { slots: times.zip(counts).collect() })
    }

    /// The times of the steps within a period, such as both ends of a pause.
    pub(in crate::analysis) fn steps(&self, period: &Range<UnixNanos>) -> Vec<UnixNanos> {
        let mut steps = Vec::new();
        for ((earlier, before), (later, after)) in self.slots.iter().zip(self.slots.iter().skip(1))
        {
            let change = before.abs_diff(*after);
            let is_step = change >= STEP_RECORDS_MIN.max((STEP_FACTOR - 1) * before.min(after));
            let is_within = period.start <= earlier.start && later.end <= period.end;
            steps.extend((is_step && is_within).then_some((change, later.start)));
        }
        steps.sort_unstable();
        steps.into_iter().rev().take(STEPS_MAX).map(|(_, time)| time).collect()
    }

    /// How many times as high the rate is in a later time, if that is as much as a step. Otherwise
    /// 1. It is infinite after a time without records.
    pub(super) fn growth(&self, earlier: &Range<UnixNanos>, later: &Range<UnixNanos>) -> f64 {
        let growth = self.rate(later) / self.rate(earlier);
        if growth >= STEP_FACTOR as f64 { growth } else { 1.0 }
    }

    /// The mean number of records in the slots of a time.
    fn rate(&self, time: &Range<UnixNanos>) -> f64 {
        let first = self.slots.partition_point(|(slot, _)| slot.end <= time.start);
        let within = self.slots[first..].iter().take_while(|(slot, _)| slot.start < time.end);
        let weighted = within.map(|(slot, records)| {
            *records as f64 * slot.end.min(time.end).since(slot.start.max(time.start)) as f64
        });
        weighted.sum::<f64>() / time.end.since(time.start) as f64
    }
}
