//! Counts records by time and by the values of a facet, without converting rows to records.

use std::iter::repeat_n;

use serde::{Deserialize, Serialize};

use super::distinct::DistinctValues;
use super::text_numbers::TextNumbers;
use crate::model::{RecordsView, UnixNanos};
use crate::predicate::{
    Facet, FacetValues, Field, Predicate, RequiredColumns, TIME_COLUMNS, TextTest, deciding,
    matching_rows,
};
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::read::table;
use crate::shard::{SUMMARY_COLUMNS, ShardSummary};

use crate::read::snapshot::reuse::{Reusing, WholeSegment};
use crate::read::snapshot::scan::{RowNumbers, RowSink, ScanError, SummarySource};
use crate::read::snapshot::shared::{PartSources, SharedScan};
use crate::read::snapshot::sweep::Total;
use crate::read::snapshot::{Coverage, ReadError, Snapshot};

/// The parameters of a histogram.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Histogram {
    /// The condition for the records.
    pub predicate: Predicate,
    /// From this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Up to this time, exclusive.
    pub end: Option<UnixNanos>,
    /// The time buckets.
    pub buckets: TimeBuckets,
    /// Counts are grouped by the values of this facet.
    pub by: Option<Facet>,
    /// What is computed of the records besides their number.
    pub measure: Option<Measure>,
}

/// What a histogram computes for each group and bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Measure {
    /// The totals of the integers in the first of these fields with a value.
    Integers(Vec<Field>),
    /// The number of different values. The scan ends at the memory limit, with an overflow. Other
    /// nodes take no part in it.
    Distinct(Facet),
}

impl Measure {
    fn facet(&self) -> Facet {
        match self {
            Measure::Integers(fields) => Facet::First(fields.clone()),
            Measure::Distinct(facet) => facet.clone(),
        }
    }
}

/// Consecutive time buckets of equal width. Earlier records count in the first, later ones in the
/// last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TimeBuckets {
    /// The start of the first bucket.
    pub first: UnixNanos,
    /// The width of a bucket in nanoseconds; at least 1.
    pub width_ns: u64,
    /// The number of buckets; at least 1.
    pub count: usize,
}

/// The result of a histogram.
#[derive(Clone, Debug, Default)]
pub struct HistogramCounts {
    /// One group for each value, unordered.
    pub groups: Vec<Group>,
    /// The records of values above the memory limit, by bucket; empty if there are none.
    pub overflow: Vec<u64>,
    /// What was read.
    pub coverage: Coverage,
}

/// The counts for one value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// The value; none for records without a value, or without a facet.
    pub value: Option<String>,
    /// By bucket.
    pub counts: Vec<u64>,
    /// By bucket; empty without [`Measure::Integers`].
    pub integers: Vec<IntegerStats>,
    /// By bucket; empty without [`Measure::Distinct`].
    #[serde(skip)]
    pub distinct: Vec<u64>,
}

/// The totals of some integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IntegerStats {
    /// Their number.
    pub count: u64,
    /// Their sum.
    pub sum: i128,
    /// The smallest one, if there are any.
    pub min: i64,
    /// The largest one, if there are any.
    pub max: i64,
}

impl IntegerStats {
    const EMPTY: IntegerStats = IntegerStats { count: 0, sum: 0, min: i64::MAX, max: i64::MIN };

    fn add(&mut self, number: i64) {
        self.count += 1;
        self.sum += i128::from(number);
        (self.min, self.max) = (self.min.min(number), self.max.max(number));
    }

    fn add_all(&mut self, other: &IntegerStats) {
        self.count += other.count;
        self.sum += other.sum;
        (self.min, self.max) = (self.min.min(other.min), self.max.max(other.max));
    }
}

/// The memory limit for separate groups; values that first occur after it is reached are counted
/// together.
const GROUPS_BYTES_MAX: usize = if cfg!(test) { 64 << 10 } else { 64 << 20 };
/// The approximate memory of a group besides its text and its counts.
const GROUP_BYTES: usize = 128;
/// Longer values have a limit of their own, because each goes into the response.
const SHORT_VALUE_BYTES_MAX: usize = 4 << 10;

impl TimeBuckets {
    /// A single bucket for all times.
    pub const ONE: TimeBuckets =
        TimeBuckets { first: UnixNanos::MIN, width_ns: u64::MAX, count: 1 };

    /// The bucket of a time.
    pub fn of(&self, time: UnixNanos) -> usize {
        let at = time.0.saturating_sub(self.first.0) / self.width_ns;
        usize::try_from(at).unwrap_or(usize::MAX).min(self.count - 1)
    }

    /// The buckets from that of one time to that of another. A single one is the same for any
    /// width.
    fn between(&self, time_min: UnixNanos, time_max: UnixNanos) -> TimeBuckets {
        let skipped = self.of(time_min);
        match self.of(time_max) - skipped {
            0 => TimeBuckets::ONE,
            further => TimeBuckets {
                first: UnixNanos(self.first.0 + skipped as u64 * self.width_ns),
                width_ns: self.width_ns,
                count: further + 1,
            },
        }
    }
}

impl Group {
    /// The sum over all buckets.
    pub fn total(&self) -> u64 {
        self.counts.iter().sum()
    }
}

impl Histogram {
    /// The columns to read if the time of each row is needed.
    pub(crate) fn columns(&self) -> RequiredColumns {
        let columns = RequiredColumns::default().with(&TIME_COLUMNS);
        self.facets().iter().fold(columns, RequiredColumns::with_facet)
    }

    /// Whether other nodes can compute parts of it.
    pub(crate) fn is_shared(&self) -> bool {
        !matches!(self.measure, Some(Measure::Distinct(_)))
    }

    fn has_integers(&self) -> bool {
        matches!(self.measure, Some(Measure::Integers(_)))
    }

    fn facets(&self) -> Vec<Facet> {
        self.by.clone().into_iter().chain(self.measure.as_ref().map(Measure::facet)).collect()
    }

    pub(crate) fn range(&self) -> TimeRange {
        TimeRange(self.start, self.end)
    }
}

/// Counts the rows of a scan.
#[derive(Clone)]
pub(crate) struct HistogramCollector<'h> {
    histogram: &'h Histogram,
    /// Those of the histogram, or of one segment.
    buckets: TimeBuckets,
    groups: Groups,
    /// The memory for long values.
    long_value_bytes_max: usize,
    /// Whether the groups of a summary have all columns that the predicate needs.
    fits_summary: bool,
    /// Whether a facet is the time of a row.
    needs_time: bool,
}

/// The groups so far, with the numbers assigned to their values.
#[derive(Clone)]
struct Groups {
    /// The values of the groups from [`FIRST_NAMED`] on.
    named: TextNumbers,
    /// By number, then by bucket.
    counts: Vec<u64>,
    /// The same; empty without [`Measure::Integers`].
    integers: Vec<IntegerStats>,
    distinct: DistinctValues,
    buckets: usize,
    bytes: usize,
    /// The memory that is left for long values.
    long_value_room: usize,
}

/// The group numbers of records without a value, and of values above the memory limit.
const WITHOUT: u32 = 0;
const BEYOND: u32 = 1;
const FIRST_NAMED: u32 = 2;

impl Groups {
    fn new(buckets: usize, has_integers: bool, long_value_room: usize) -> Groups {
        Groups {
            named: TextNumbers::default(),
            counts: vec![0; 2 * buckets],
            integers: vec![IntegerStats::EMPTY; if has_integers { 2 * buckets } else { 0 }],
            distinct: DistinctValues::default(),
            buckets,
            bytes: 0,
            long_value_room,
        }
    }

    /// The number of the group of a value.
    #[inline]
    fn number(&mut self, value: &str) -> u32 {
        self.named.find(value).map_or_else(|| self.add_group(value), |at| FIRST_NAMED + at)
    }

    fn add_group(&mut self, value: &str) -> u32 {
        let (counts, integers) = self.cells(WITHOUT);
        let more_integers = integers.len();
        let cells = size_of_val(counts) + size_of_val(integers);
        let bytes = self.bytes + GROUP_BYTES + value.len() + cells;
        let long_bytes = if value.len() > SHORT_VALUE_BYTES_MAX { value.len() } else { 0 };
        if bytes > GROUPS_BYTES_MAX || long_bytes > self.long_value_room {
            return BEYOND;
        }
        (self.bytes, self.long_value_room) = (bytes, self.long_value_room - long_bytes);
        let number = FIRST_NAMED + self.named.add(value);
        self.counts.extend(repeat_n(0, self.buckets));
        self.integers.extend(repeat_n(IntegerStats::EMPTY, more_integers));
        number
    }

    /// The counts and the integers of a group, by bucket.
    fn cells(&self, number: u32) -> (&[u64], &[IntegerStats]) {
        let cells = self.cell(number, 0)..self.cell(number + 1, 0);
        (&self.counts[cells.clone()], self.integers.get(cells).unwrap_or_default())
    }

    /// The place of a bucket of a group among the counts and the integers.
    #[inline]
    fn cell(&self, number: u32, bucket: usize) -> usize {
        number as usize * self.buckets + bucket
    }

    #[inline]
    fn count(&mut self, number: u32, bucket: usize, rows: u64) {
        let cell = self.cell(number, bucket);
        self.counts[cell] += rows;
    }

    /// The numbers and the values of the groups, in the order of their first rows.
    fn values(&self) -> impl Iterator<Item = (u32, Option<&str>)> {
        let named = (FIRST_NAMED..).zip(self.named.iter().map(Some));
        [(WITHOUT, None)].into_iter().chain(named)
    }

    /// Adds other groups, whose buckets begin at one of these. Their order decides who is above the
    /// limit.
    fn add_all(&mut self, other: &Groups, first_bucket: usize) {
        let mut numbers = vec![BEYOND; other.counts.len() / other.buckets];
        for (number, value) in other.values() {
            numbers[number as usize] = self.add(value, other.cells(number), first_bucket);
        }
        let buckets = self.buckets;
        let cell_of = |cell: usize| {
            numbers[cell / other.buckets] as usize * buckets + first_bucket + cell % other.buckets
        };
        self.distinct.add_all(&other.distinct, cell_of);
    }

    fn has_too_many_values(&self) -> bool {
        self.distinct.bytes() > GROUPS_BYTES_MAX
    }

    /// Adds the cells of a group from a bucket on. Returns the number of the group.
    fn add(
        &mut self,
        value: Option<&str>,
        (counts, integers): (&[u64], &[IntegerStats]),
        first_bucket: usize,
    ) -> u32 {
        let number = value.map_or(WITHOUT, |it| self.number(it));
        let cells = self.cell(number, first_bucket)..self.cell(number + 1, 0);
        self.counts[cells.clone()].iter_mut().zip(counts).for_each(|(sum, it)| *sum += it);
        let own = self.integers.get_mut(cells).unwrap_or_default();
        own.iter_mut().zip(integers).for_each(|(sum, it)| sum.add_all(it));
        number
    }
}

impl<'h> HistogramCollector<'h> {
    pub(crate) fn new(histogram: &'h Histogram, long_value_bytes_max: usize) -> Self {
        let fits_summary = RequiredColumns::of(&histogram.predicate).are_among(&SUMMARY_COLUMNS);
        let is_time =
            |it: &Facet| matches!(it, Facet::First(all) if all.iter().any(Field::is_time));
        HistogramCollector {
            histogram,
            buckets: histogram.buckets,
            groups: Groups::new(
                histogram.buckets.count,
                histogram.has_integers(),
                long_value_bytes_max,
            ),
            long_value_bytes_max,
            fits_summary,
            needs_time: histogram.facets().iter().any(is_time),
        }
    }

    /// The same without rows, in other buckets.
    fn empty_in(&self, buckets: TimeBuckets) -> HistogramCollector<'h> {
        let groups =
            Groups::new(buckets.count, self.histogram.has_integers(), self.long_value_bytes_max);
        HistogramCollector { buckets, groups, ..*self }
    }

    /// What the result of a segment depends on, besides the predicate and the buckets. None if
    /// summaries have the results.
    pub(crate) fn question(&self) -> Option<impl Serialize + use<'h>> {
        let Histogram { by, measure, .. } = self.histogram;
        let of_groups = by.iter().fold(RequiredColumns::default(), RequiredColumns::with_facet);
        let is_summarized =
            self.fits_summary && measure.is_none() && of_groups.are_among(&SUMMARY_COLUMNS);
        (!is_summarized).then_some((Histogram::NAME, by, measure))
    }

    /// Adds the groups of another node.
    pub(crate) fn add_remote(&mut self, groups: Vec<Group>, _: &PartSources) {
        for Group { value, counts, integers, .. } in &groups {
            self.groups.add(value.as_deref(), (counts, integers), 0);
        }
    }

    pub(crate) fn finish(self, coverage: Coverage) -> HistogramCounts {
        let counted = |counts: &[u64]| counts.iter().any(|count| *count > 0);
        let (beyond, _) = self.groups.cells(BEYOND);
        let has_distinct = matches!(self.histogram.measure, Some(Measure::Distinct(_)));
        let distinct =
            self.groups.distinct.counts(if has_distinct { self.groups.counts.len() } else { 0 });
        let groups = self.groups.values().filter_map(|(number, value)| {
            let (counts, integers) = self.groups.cells(number);
            let cells = self.groups.cell(number, 0)..self.groups.cell(number + 1, 0);
            // A value that occurred only outside of the time range gets no group.
            counted(counts).then(|| Group {
                value: value.map(str::to_owned),
                counts: counts.to_vec(),
                integers: integers.to_vec(),
                distinct: distinct.get(cells).unwrap_or_default().to_vec(),
            })
        });
        HistogramCounts {
            groups: groups.collect(),
            overflow: if counted(beyond) || self.groups.has_too_many_values() {
                beyond.to_vec()
            } else {
                Vec::new()
            },
            coverage,
        }
    }

    /// Counts rows one by one, and measures them.
    fn add_rows(&mut self, view: &RecordsView<'_>, rows: &[u32], bucket_of: impl Fn(u32) -> usize) {
        let mut values = FacetValues::of(self.histogram.by.as_ref(), view);
        let groups = values.numbers(rows, WITHOUT, &mut |value| self.groups.number(value));
        let cells = rows.iter().zip(groups).map(|(row, it)| self.groups.cell(it, bucket_of(*row)));
        let cells: Vec<usize> = cells.collect();
        cells.iter().for_each(|cell| self.groups.counts[*cell] += 1);
        let fields = match &self.histogram.measure {
            None => return,
            Some(Measure::Distinct(it)) => return self.groups.distinct.add(it, view, rows, &cells),
            Some(Measure::Integers(fields)) => fields,
        };
        let (_, numbers, nulls) = table::integers(fields, view, rows).into_parts();
        let add = |at: usize| self.groups.integers[cells[at]].add(numbers[at]);
        match nulls {
            Some(nulls) => nulls.valid_indices().for_each(add),
            None => (0..rows.len()).for_each(add),
        }
    }

    /// Whether the summary of a shard has the values by which its rows are grouped.
    fn has_facet_in(&self, shard: &SummarySource<'_>) -> bool {
        let Some(Facet::First(fields)) = &self.histogram.by else { return true };
        deciding(fields, shard.signal).iter().all(|field| {
            let columns = RequiredColumns::default().with_facet(&Facet::First(vec![field.clone()]));
            columns.are_among(&SUMMARY_COLUMNS) || (shard.lacks)(field)
        })
    }

    /// Counts the matching groups of a summary, or nothing if the boundary of a bucket is in a
    /// slot. The first nanosecond of a slot may be in another bucket than its rest.
    fn add_groups(&mut self, summary: &ShardSummary) -> Option<()> {
        let mut bucket_of = |first: UnixNanos, last: UnixNanos| {
            let is_wanted = first <= last && self.wants(first, last);
            if is_wanted { self.bucket_of_all(first, last).map(Some) } else { Some(None) }
        };
        let mut buckets = Vec::new();
        for slot in &summary.slots {
            let rest = UnixNanos(slot.start.0.saturating_add(1));
            let of_rest = bucket_of(rest.max(slot.time_min), slot.time_max)?;
            buckets.resize(slot.groups_end as usize, [bucket_of(slot.start, slot.start)?, of_rest]);
        }
        let view = summary.view();
        let mut values = FacetValues::of(self.histogram.by.as_ref(), &view);
        for group in matching_rows(&self.histogram.predicate, &view, &|| false)? {
            let group = group as usize;
            let first = summary.rows_at_start[group];
            for (bucket, rows) in buckets[group].iter().zip([first, summary.rows[group] - first]) {
                let Some(bucket) = bucket.filter(|_| rows > 0) else { continue };
                let number = values.number(group, &mut |value| self.groups.number(value));
                self.groups.count(number.unwrap_or(WITHOUT), bucket, rows.into());
            }
        }
        Some(())
    }

    /// Counts the rows with a frequent word, if the whole shard is in one bucket.
    fn add_word(&mut self, summary: &ShardSummary, word: &str) -> Option<()> {
        let (first, last) = (summary.slots.first()?, summary.slots.last()?);
        let bucket = self.bucket_of_all(first.time_min, last.time_max)?;
        self.groups.count(WITHOUT, bucket, u64::from(*summary.words.get(word)?));
        Some(())
    }

    /// The bucket that contains all times between two, if there is one.
    fn bucket_of_all(&self, time_min: UnixNanos, time_max: UnixNanos) -> Option<usize> {
        let bucket = self.buckets.of(time_min);
        (self.histogram.range().contains(time_min, time_max) && bucket == self.buckets.of(time_max))
            .then_some(bucket)
    }
}

impl<'h> Total for HistogramCollector<'h> {
    type Part = HistogramCollector<'h>;

    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.wants(time_min, time_max)
    }

    fn empty_part(&self) -> Self::Part {
        self.empty_in(self.buckets)
    }

    fn bytes_of(part: &Self::Part) -> Option<usize> {
        let has_all = part.groups.cells(BEYOND).0.iter().all(|count| *count == 0);
        let (counts, integers) = part.groups.cells(WITHOUT);
        let unnamed_bytes = 2 * (size_of_val(counts) + size_of_val(integers));
        (has_all && !part.groups.has_too_many_values())
            .then(|| unnamed_bytes + part.groups.bytes + part.groups.distinct.bytes())
    }

    fn merge(&mut self, part: Self::Part) {
        self.groups.add_all(&part.groups, 0);
    }
}

impl Reusing for HistogramCollector<'_> {
    fn add_segment(&mut self, segment: &WholeSegment<'_>) -> Result<bool, ScanError> {
        // The buckets of a segment stay the same while the time range moves.
        let own = self.buckets.between(segment.meta.time_min, segment.meta.time_max);
        let first_bucket = self.buckets.of(segment.meta.time_min);
        let groups = segment.result(own, || self.empty_in(own), |part| part.groups)?;
        Ok(groups.map(|groups| self.groups.add_all(&groups, first_bucket)).is_some())
    }
}

impl RowSink for HistogramCollector<'_> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.histogram.range().overlaps(time_min, time_max) && !self.groups.has_too_many_values()
    }

    fn take_summary(&mut self, shard: &SummarySource<'_>) -> bool {
        let load = shard.load;
        match (&self.histogram.predicate, &self.histogram.by) {
            _ if self.histogram.measure.is_some() => false,
            (Predicate::Text(TextTest::Word(word)), None) => {
                load().and_then(|summary| self.add_word(&summary, word)).is_some()
            }
            _ => {
                self.fits_summary
                    && self.has_facet_in(shard)
                    && load().and_then(|summary| self.add_groups(&summary)).is_some()
            }
        }
    }

    fn take_unseen(&mut self, time_min: UnixNanos, time_max: UnixNanos, rows: u64) -> bool {
        let needs_no_column = self.histogram.by.is_none() && self.histogram.measure.is_none();
        let bucket = self.bucket_of_all(time_min, time_max).filter(|_| needs_no_column);
        if let Some(bucket) = bucket {
            self.groups.count(WITHOUT, bucket, rows);
        }
        bucket.is_some()
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        !self.needs_time && self.bucket_of_all(time_min, time_max).is_some()
    }

    fn take_between(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        time_min: UnixNanos,
        _time_max: UnixNanos,
    ) {
        let bucket = self.buckets.of(time_min);
        let mut values = FacetValues::of(self.histogram.by.as_ref(), view);
        let measured = self.histogram.measure.as_ref().map(Measure::facet);
        if !FacetValues::of(measured.as_ref(), view).is_absent() || values.as_texts().is_some() {
            return self.add_rows(view, rows, |_| bucket);
        }
        let mut found = Vec::new();
        values.count(rows, &mut |value| self.groups.number(value), &mut |number, count| {
            found.push((number, count));
        });
        for (number, count) in found {
            self.groups.count(number.unwrap_or(WITHOUT), bucket, count);
        }
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        let buckets = self.buckets;
        let rows = self.histogram.range().select(view, rows);
        self.add_rows(view, &rows, |row| buckets.of(view.time(row as usize)));
    }
}

impl SharedScan for Histogram {
    const NAME: &'static str = "histogram";
    type Answer = Vec<Group>;

    fn answer(
        &self,
        part: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Option<Self::Answer>, Coverage), ReadError> {
        let HistogramCounts { groups, overflow, coverage } = part.histogram(self, cancelled)?;
        Ok((overflow.is_empty().then_some(groups), coverage))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_beyond_the_bound_are_counted_together_and_known_ones_stay() {
        let mut groups = Groups::new(2, false, 0);
        let first: Vec<u32> =
            (0..1_000).map(|value: u32| groups.number(&value.to_string())).collect();
        let kept = first.iter().take_while(|number| **number != BEYOND).count();
        assert!((100..1_000).contains(&kept), "{kept} values are kept apart");
        assert!(first[kept..].iter().all(|number| *number == BEYOND));
        assert!((0..kept).all(|value| groups.number(&value.to_string()) == first[value]));
        assert!(groups.bytes <= GROUPS_BYTES_MAX);
    }

    #[test]
    fn times_outside_of_the_buckets_count_in_the_nearest() {
        let buckets = TimeBuckets { first: UnixNanos(10), width_ns: 5, count: 3 };
        assert_eq!(
            [0, 10, 14, 15, 24, 25, u64::MAX].map(|time| buckets.of(UnixNanos(time))),
            [0, 0, 0, 1, 2, 2, 2]
        );
        assert_eq!(TimeBuckets::ONE.of(UnixNanos::MAX), 0);
    }
}
