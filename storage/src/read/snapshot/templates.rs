//! Counts the log templates of bodies, without converting rows to records.

use std::collections::HashMap;
use std::sync::Arc;

use crate::memtable::{MemBatch, Tombstones};
use crate::model::{RecordsView, Signal, UnixNanos, column};
use crate::predicate::{Predicate, RequiredColumns};
use crate::read::templates::{
    LogTemplate, RowTemplates, TemplateCounts, TemplateStats, TemplateTable, mask,
};
use crate::shard::{Projection, ShardMeta};

use super::scan::{self, RowNumbers, RowSink, Scan, ScanError, ScanOrder};
use super::{Coverage, Derivation, PLACE_COLUMNS, ReadError, Snapshot, TimeBuckets, overlaps};
use crate::read::record_place::{RecordPlace, RecordSource};

/// The parameters of a count of log templates.
#[derive(Clone, Debug)]
pub struct TemplateScan {
    /// The condition for the logs.
    pub predicate: Predicate,
    /// From this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Up to this time, exclusive.
    pub end: Option<UnixNanos>,
    /// The time buckets.
    pub buckets: TimeBuckets,
}

/// The log templates of bodies.
#[derive(Clone, Debug, Default)]
pub struct FoundTemplates {
    /// Sorted by text.
    pub templates: Vec<LogTemplate>,
    /// The names of the services, by the numbers in the counts.
    pub services: Vec<String>,
    /// The number of logs with templates above the memory limit.
    pub overflow: u64,
    /// What was read.
    pub coverage: Coverage,
}

/// When the counts of one batch or shard need this much memory, they are added to the total.
const COUNTED_BYTES_MAX: usize = if cfg!(test) { 4 << 10 } else { 8 << 20 };

/// Columns that are read for every row.
const TEMPLATE_COLUMNS: [&str; 2] = [column::SERVICE_NAME, column::SEVERITY_NUMBER];

impl Snapshot {
    /// Counts the templates of the bodies of matching logs. If a query covers a whole shard, the
    /// templates of its rows are cached.
    pub fn count_templates(
        &self,
        wanted: &TemplateScan,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<FoundTemplates, ReadError> {
        let mut counting = TemplateCollector {
            wanted,
            gathered: TemplateCounts::default(),
            services: Services::default(),
        };
        let coverage = match self.derivation.as_deref() {
            Some(derivation) => self.derived_templates(derivation, &mut counting, cancelled)?,
            None => self.stored_templates(&mut counting, cancelled)?,
        };
        let (templates, overflow) = counting.gathered.finish();
        Ok(FoundTemplates { templates, services: counting.services.names, overflow, coverage })
    }

    /// The places in the counts tell the records apart, but nothing can be read there.
    fn derived_templates(
        &self,
        derivation: &dyn Derivation,
        counting: &mut TemplateCollector<'_>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Coverage, ReadError> {
        let columns = RequiredColumns::of(&counting.wanted.predicate)
            .with(&TEMPLATE_COLUMNS)
            .with(&[column::BODY]);
        let mut batches = 0;
        self.for_each_chunk(derivation, &columns, &mut |rows| {
            self.derive(rows, &columns, cancelled, &mut |batch| {
                batches += 1;
                counting.add_batch(batch, batches, &Tombstones::default(), cancelled)
            })
        })
    }

    fn stored_templates(
        &self,
        counting: &mut TemplateCollector<'_>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Coverage, ReadError> {
        for (number, batch) in self.batches.iter().enumerate() {
            counting.add_batch(batch, number, &self.tombstones, cancelled)?;
        }
        let searched = self.shards_that_may_match(&counting.wanted.predicate);
        let mut coverage = self.without_searching(&searched);
        for number in searched {
            if cancelled() {
                return Err(ReadError::Cancelled);
            }
            let shard = &self.shards[number];
            coverage.shards_searched += 1;
            if shard.signal == Signal::Logs && counting.overlaps(shard.time_min, shard.time_max) {
                coverage.note(shard, self.templates_of_shard(number, counting, cancelled))?;
            }
        }
        Ok(coverage)
    }

    fn templates_of_shard(
        &self,
        number: usize,
        counting: &mut TemplateCollector<'_>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ScanError> {
        let (shard, predicate) = (&self.shards[number], &counting.wanted.predicate);
        let whole = scan::matches_all(predicate, Signal::Logs)
            && counting.wanted.contains(shard.time_min, shard.time_max);
        let known = match self.cache.templates.get(&shard.path) {
            Some(known) => known,
            None if whole => self.read_templates(shard, cancelled)?,
            None => None,
        };
        let columns = RequiredColumns::default().with(&PLACE_COLUMNS).with(&TEMPLATE_COLUMNS);
        let columns = if known.is_some() { columns } else { columns.with(&[column::BODY]) };
        let scan = Scan::new(predicate, columns, &self.tombstones, ScanOrder::Whole, cancelled);
        let mut sink = SourceTemplateCollector::new(counting, RecordSource::Shard(number), known);
        scan.shard(&self.cache, shard, &mut sink)?;
        sink.finish();
        Ok(())
    }

    /// The templates of all rows of a shard, which are cached; none if there are too many.
    fn read_templates(
        &self,
        shard: &ShardMeta,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<Arc<RowTemplates>>, ScanError> {
        let (mut rows, mut few, mut stopped) = (RowTemplates::default(), true, false);
        scan::guarded(&self.cache, shard, &mut |reader| {
            let columns = RequiredColumns::default().with(&[column::BODY]);
            let mut template = String::new();
            reader.read(&reader.all(), Projection::Columns(&columns), &mut |view, _| {
                for row in 0..view.len() {
                    let body = view.body(row).inspect(|body| mask(body, &mut template));
                    few = few && rows.push(body.map(|_| template.as_str()));
                }
                stopped = cancelled();
                Ok(few && !stopped)
            })
        })?;
        if stopped {
            return Err(ScanError::Cancelled);
        }
        let rows = few.then(|| Arc::new(rows));
        self.cache.templates.put(&shard.path, rows.clone());
        Ok(rows)
    }
}

impl TemplateScan {
    /// Whether the range contains all times between two.
    fn contains(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.start.is_none_or(|start| time_min >= start)
            && self.end.is_none_or(|end| time_max < end)
    }
}

/// The total counts.
struct TemplateCollector<'w> {
    wanted: &'w TemplateScan,
    gathered: TemplateCounts,
    services: Services,
}

impl TemplateCollector<'_> {
    fn add_batch(
        &mut self,
        batch: &MemBatch,
        number: usize,
        tombstones: &Tombstones,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ReadError> {
        if cancelled() {
            return Err(ReadError::Cancelled);
        }
        if batch.signal == Signal::Logs && self.overlaps(batch.time_min, batch.time_max) {
            let predicate = &self.wanted.predicate;
            let mut sink = SourceTemplateCollector::new(self, RecordSource::Memory(number), None);
            scan::live(batch, tombstones, predicate, cancelled, &mut sink)?;
            sink.finish();
        }
        Ok(())
    }

    fn overlaps(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        overlaps((time_min, time_max), self.wanted.start.unwrap_or(UnixNanos::MIN), self.wanted.end)
    }
}

/// Assigns numbers to services.
#[derive(Default)]
struct Services {
    numbers: HashMap<String, u32, ahash::RandomState>,
    names: Vec<String>,
}

impl Services {
    fn number(&mut self, name: &str) -> u32 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        let number = self.names.len() as u32;
        self.names.push(name.to_owned());
        self.numbers.insert(name.to_owned(), number);
        number
    }
}

/// Counts the rows of one batch or shard.
struct SourceTemplateCollector<'c, 'w> {
    counting: &'c mut TemplateCollector<'w>,
    source: RecordSource,
    /// The templates of the rows, if they are cached.
    known: Option<Arc<RowTemplates>>,
    /// Otherwise the templates so far.
    table: TemplateTable,
    /// By the number of the template.
    counts: Vec<TemplateStats>,
    /// How many of them are not zero.
    counted: usize,
    template: String,
}

impl<'c, 'w> SourceTemplateCollector<'c, 'w> {
    fn new(
        counting: &'c mut TemplateCollector<'w>,
        source: RecordSource,
        known: Option<Arc<RowTemplates>>,
    ) -> SourceTemplateCollector<'c, 'w> {
        SourceTemplateCollector {
            counting,
            source,
            known,
            table: TemplateTable::default(),
            counts: Vec::new(),
            counted: 0,
            template: String::new(),
        }
    }

    /// The number of the template of a row; none if it has no body.
    fn code(&mut self, view: &RecordsView<'_>, row: usize, number: u32) -> Option<usize> {
        let code = match &self.known {
            Some(known) => known.code(number)?,
            None => {
                mask(view.body(row)?, &mut self.template);
                self.table.code(&self.template)
            }
        };
        let code = code as usize;
        if code >= self.counts.len() {
            self.counts.resize_with(code + 1, TemplateStats::default);
        }
        Some(code)
    }

    /// Adds the counts to the total.
    fn finish(&mut self) {
        for (code, counts) in std::mem::take(&mut self.counts)
            .into_iter()
            .enumerate()
            .filter(|(_, counts)| counts.count > 0)
        {
            let text = match &self.known {
                Some(known) => known.text(code as u32),
                None => self.table.text(code as u32),
            };
            self.counting.gathered.add(text, counts);
        }
        self.table = TemplateTable::default();
        self.counted = 0;
    }

    fn is_full(&self) -> bool {
        let bytes = size_of::<TemplateStats>()
            + (self.counting.wanted.buckets.count + 8) * size_of::<u64>();
        self.counted * bytes > COUNTED_BYTES_MAX || self.table.is_full()
    }
}

impl RowSink for SourceTemplateCollector<'_, '_> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.counting.overlaps(time_min, time_max)
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>) {
        let buckets = self.counting.wanted.buckets;
        // Neighbouring rows mostly have the same service.
        let mut service: (&str, u32) = ("", self.counting.services.number(""));
        for row in rows {
            let (number, row) = (numbers.of(*row), *row as usize);
            let time = view.time(row);
            if !self.counting.wanted.contains(time, time) {
                continue;
            }
            let Some(code) = self.code(view, row, number) else { continue };
            if view.service(row) != service.0 {
                service = (view.service(row), self.counting.services.number(view.service(row)));
            }
            let counts = &mut self.counts[code];
            self.counted += usize::from(counts.count == 0);
            let newest = (time, view.record_id(row), RecordPlace::of(self.source, number));
            counts.add_record(
                newest,
                buckets.of(time),
                buckets.count,
                service.1,
                view.severity(row),
            );
            if self.is_full() {
                self.finish();
            }
        }
    }
}
