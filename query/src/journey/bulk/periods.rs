//! Divides the seeds into periods, and loads a graph for each, within the limit on memory.

use needle_sql::steps::Seeds;
use needle_storage::model::{UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError};

use super::id_graph::{GraphRecord, IdGraph};
use super::load::{Loader, Rows};
use super::reader::{BulkReader, Reading};
use crate::limits::{BULK_DENSE_RECORDS_PER_SEED, BULK_JOURNEY_RECORDS, BULK_SEEDS_FEW};
use crate::stitch::RecordBits;

/// The time of one of so many seeds is kept, to choose the periods.
const SEEDS_PER_SAMPLE: usize = if cfg!(test) { 2 } else { 16 };
/// The memory that a graph is expected to need for each record, with its ids.
const RECORD_BYTES: usize = size_of::<GraphRecord>() * 3 / 2;

/// The graphs of all seeds, one after the other.
pub(super) struct Periods<'a, R> {
    read: &'a Reading<'a, R>,
    wanted: &'a Seeds,
    has_durations: bool,
    /// The seeds whose journeys are not told yet.
    pub(super) seeds: RecordBits,
    /// The times of some seeds, ascending.
    samples: Vec<UnixNanos>,
    /// The periods that are left, the earliest last. `None` before the first graph.
    left: Option<Vec<(UnixNanos, Option<UnixNanos>)>>,
}

impl<'a, R: BulkReader> Periods<'a, R> {
    pub(super) fn new(read: &'a Reading<'a, R>, wanted: &'a Seeds, has_durations: bool) -> Self {
        let (seeds, samples) = Default::default();
        Periods { read, wanted, has_durations, seeds, samples, left: None }
    }

    pub(super) fn next(&mut self) -> Result<Option<IdGraph>, ReadError> {
        if self.left.is_none() {
            self.left = Some(Vec::new());
            let mut all = Loader::new(
                self.read,
                &mut self.seeds,
                self.read.reader.graph_bytes_max(),
                self.has_durations,
            );
            if all.scan(self.wanted, Rows::Seeds, BULK_SEEDS_FEW)? && all.close()? {
                return Ok(Some(all.graph));
            }
            drop(all);
            self.left = Some(self.mark_seeds()?.into_iter().collect());
        }
        while let Some((start, end)) = self.left.as_mut().and_then(Vec::pop) {
            let first = self.samples.partition_point(|time| *time < start);
            let last = self.samples.partition_point(|time| end.is_none_or(|end| *time < end));
            let samples = &self.samples[first..last];
            let later = &samples[samples.partition_point(|time| *time == samples[0])..];
            let middle = later.first().map(|later| samples[samples.len() / 2].max(*later));
            let seeds = (samples.len() + 1) * SEEDS_PER_SAMPLE;
            if let Some(graph) = self.load((start, end), seeds, middle.is_some())? {
                return Ok(Some(graph));
            }
            let halves =
                middle.into_iter().flat_map(|middle| [(middle, end), (start, Some(middle))]);
            self.left.get_or_insert_default().extend(halves);
        }
        Ok(None)
    }

    /// Finds all seeds, and returns their period.
    fn mark_seeds(&mut self) -> Result<Option<(UnixNanos, Option<UnixNanos>)>, ReadError> {
        let Seeds { predicate, start, end } = self.wanted;
        let columns = &[column::RECORD_ID, column::TIMESTAMP];
        let look = ColumnScan {
            predicate,
            start: *start,
            end: *end,
            columns,
            attributes: &[],
            also: None,
        };
        let mut count = 0;
        let coverage = self.read.reader.scan(&look, &mut |view, rows| {
            for row in rows.iter().map(|row| *row as usize) {
                self.seeds.insert(view.record_id(row));
                self.samples.extend((count % SEEDS_PER_SAMPLE == 0).then(|| view.time(row)));
                count += 1;
            }
        })?;
        self.read.cover(coverage);
        self.samples.sort_unstable();
        Ok((count > 0).then_some((start.unwrap_or(UnixNanos::MIN), *end)))
    }

    /// Whether the records of an id may have further ids. Each round reads the ids of all records.
    fn may_take_rounds(&self) -> Result<bool, ReadError> {
        let reader = self.read.reader;
        let (known, _) = reader.snapshot().newest(1).known_fields(&|| reader.is_cancelled())?;
        Ok([column::TRACE_ID, column::REQUEST_ID].iter().all(|it| known.columns.contains_key(*it)))
    }

    /// The graph of the seeds of a period; `None` if it is too large and the period can be divided.
    fn load(
        &mut self,
        (start, end): (UnixNanos, Option<UnixNanos>),
        seeds: usize,
        is_divisible: bool,
    ) -> Result<Option<IdGraph>, ReadError> {
        let (reader, start) = (self.read.reader, Some(start));
        let (records, _) =
            reader.snapshot().count(&Predicate::All, start, end, &|| reader.is_cancelled())?;
        let is_dense = records <= (seeds * BULK_DENSE_RECORDS_PER_SEED) as u64
            && (records <= (seeds * BULK_JOURNEY_RECORDS) as u64 || self.may_take_rounds()?);
        let fits = records <= (self.read.reader.graph_bytes_max() / RECORD_BYTES) as u64;
        if is_dense && !fits && is_divisible {
            return Ok(None);
        }
        let (predicate, rows) = if is_dense && fits {
            (Predicate::All, Rows::All)
        } else {
            (self.wanted.predicate.clone(), Rows::WithSeeds)
        };
        let bytes_max = if is_divisible { self.read.reader.graph_bytes_max() } else { usize::MAX };
        let mut loader = Loader::new(self.read, &mut self.seeds, bytes_max, self.has_durations);
        let fits = loader.scan(&Seeds { predicate, start, end }, rows, usize::MAX)?;
        Ok((fits && loader.close()?).then_some(loader.graph))
    }
}
