//! Counts the log templates of bodies, without converting rows to records.

use std::sync::Arc;

use indexmap::IndexSet;
use serde::{Deserialize, Serialize};

use crate::memtable::MemBatch;
use crate::model::{RecordsView, Signal, UnixNanos, column};
use crate::predicate::{Predicate, RequiredColumns};
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::read::templates::{
    LogTemplate, RowTemplates, TemplateCounts, TemplateStats, TemplateTable, mask,
};
use crate::shard::{Projection, ShardMeta};

use crate::model::record_place::{RecordPlace, RecordSource};
use crate::read::snapshot::scan::hidden::HiddenRows;
use crate::read::snapshot::scan::segments::Segment;
use crate::read::snapshot::scan::source::Source;
use crate::read::snapshot::scan::{self, RowNumbers, RowSink, Scan, ScanError, ScanOrder};
use crate::read::snapshot::shared::{PartSources, SharedScan, Sharing};
use crate::read::snapshot::sweep::Total;
use crate::read::snapshot::{
    Coverage, Derivation, PLACE_COLUMNS, ReadError, Snapshot, TimeBuckets,
};

/// The parameters of a count of log templates.
#[derive(Clone, Debug, Serialize, Deserialize)]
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
/// The memory for the templates of a part.
const LISTED_BYTES_MAX: usize = 4 * COUNTED_BYTES_MAX;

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
        let mut counting = TemplateCollector::<TemplateCounts>::new(wanted);
        let coverage = match self.derivation.as_deref() {
            Some(derivation) => self.derived_templates(derivation, &mut counting, cancelled)?,
            None => self.stored_templates(&mut counting, cancelled)?,
        };
        let (templates, overflow) = counting.gathered.finish();
        let services = counting.services.0.into_iter().collect();
        Ok(FoundTemplates { templates, services, overflow, coverage })
    }

    /// The places in the counts tell the records apart, but nothing can be read there.
    fn derived_templates(
        &self,
        derivation: &dyn Derivation,
        counting: &mut TemplateCollector<'_, TemplateCounts>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Coverage, ReadError> {
        let columns =
            RequiredColumns::of(&counting.wanted.predicate).with(&TEMPLATE_COLUMNS).with_messages();
        let mut batches = 0;
        self.for_each_chunk(derivation, &columns, &mut |rows| {
            self.derive(rows, &columns, cancelled, &mut |batch| {
                batches += 1;
                counting.add_batch(batch, batches, &HiddenRows::default(), cancelled)
            })
        })
    }

    fn stored_templates(
        &self,
        counting: &mut TemplateCollector<'_, TemplateCounts>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Coverage, ReadError> {
        let mut coverage = self.coverage_of_parts();
        let sharing = Sharing::new(counting.wanted, TemplateCollector::add_remote);
        self.read_sources(
            &self.sources(&counting.wanted.predicate, ScanOrder::Whole),
            (
                &|source, total, cancelled| self.templates_of(source, total, cancelled),
                &|source, part, cancelled| self.templates_of(source, part, cancelled),
            ),
            cancelled,
            (counting, Some(&sharing)),
            &mut coverage,
        )?;
        Ok(coverage)
    }

    fn templates_of(
        &self,
        source: &Source,
        counting: &mut TemplateCollector<'_, impl Gathered>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ScanError> {
        let (time_min, time_max) = source.bounds();
        match source {
            _ if cancelled() => Err(ScanError::Cancelled),
            _ if !counting.wanted.range().overlaps(time_min, time_max) => Ok(()),
            Source::Memory(_, batch) if batch.signal() == Signal::Spans => Ok(()),
            Source::Memory(at, batch) => self.load(batch)?.map_or(Ok(()), |batch| {
                let added = counting.add_batch(&batch, *at, &self.hidden, cancelled);
                added.map_err(|ReadError::Cancelled| ScanError::Cancelled)
            }),
            Source::Segment(segment) if segment.meta.signal == Signal::Spans => Ok(()),
            Source::Segment(segment) => self.templates_of_shard(segment, counting, cancelled),
        }
    }

    fn templates_of_shard(
        &self,
        Segment { source, meta: shard }: &Segment,
        counting: &mut TemplateCollector<'_, impl Gathered>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ScanError> {
        let predicate = &counting.wanted.predicate;
        let whole = scan::matches_all(predicate, Signal::Logs)
            && counting.wanted.range().contains(shard.time_min, shard.time_max);
        let known = match self.cache.templates.get(shard.cache_key()) {
            Some(known) => known,
            None if whole => self.read_templates(shard, cancelled)?,
            None => None,
        };
        let columns = RequiredColumns::default().with(&PLACE_COLUMNS).with(&TEMPLATE_COLUMNS);
        let columns = if known.is_some() { columns } else { columns.with_messages() };
        let scan = Scan::new(predicate, columns, &self.hidden, ScanOrder::Whole);
        let mut sink = SourceTemplateCollector::new(counting, *source, known);
        scan.shard(self, shard, &mut sink, cancelled)?;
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
            let columns = RequiredColumns::default().with_messages();
            if !self.may_decode(reader, &reader.all(), || columns.clone()) {
                stopped = true;
                return Ok(());
            }
            let mut template = String::new();
            reader.read(&reader.all(), Projection::Columns(&columns), &mut |view, _| {
                for row in 0..view.len() {
                    let message = view.message(row);
                    mask(message.as_deref().unwrap_or_default(), &mut template);
                    few = few && rows.push(message.map(|_| template.as_str()));
                }
                stopped = cancelled();
                Ok(few && !stopped)
            })
        })?;
        if stopped {
            return Err(ScanError::Cancelled);
        }
        let rows = few.then(|| Arc::new(rows));
        self.cache.templates.put(shard.cache_key(), rows.clone());
        Ok(rows)
    }
}

impl TemplateScan {
    fn range(&self) -> TimeRange {
        TimeRange(self.start, self.end)
    }
}

/// The counts of a scan, or of one of its parts.
#[derive(Clone)]
struct TemplateCollector<'w, G> {
    wanted: &'w TemplateScan,
    gathered: G,
    services: Services,
}

/// Receives the counts of templates.
trait Gathered: Default {
    fn add(&mut self, template: &str, counts: TemplateStats);
}

impl Gathered for TemplateCounts {
    fn add(&mut self, template: &str, counts: TemplateStats) {
        TemplateCounts::add(self, template, counts);
    }
}

/// The templates of a part as they are. Only the total knows which positions are variables.
#[derive(Clone, Default)]
struct Listed {
    templates: Vec<(String, TemplateStats)>,
    /// Above [`LISTED_BYTES_MAX`] the list is incomplete.
    bytes: usize,
}

impl Gathered for Listed {
    fn add(&mut self, template: &str, counts: TemplateStats) {
        self.bytes += size_of::<TemplateStats>() + template.len() + size_of_val(&*counts.buckets);
        if self.bytes <= LISTED_BYTES_MAX {
            self.templates.push((template.to_owned(), counts));
        }
    }
}

impl<'w> Total for TemplateCollector<'w, TemplateCounts> {
    type Part = TemplateCollector<'w, Listed>;

    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.wanted.range().overlaps(time_min, time_max)
    }

    fn empty_part(&self) -> Self::Part {
        TemplateCollector::new(self.wanted)
    }

    fn bytes_of(part: &Self::Part) -> Option<usize> {
        Some(part.gathered.bytes).filter(|bytes| *bytes <= LISTED_BYTES_MAX)
    }

    fn merge(&mut self, part: Self::Part) {
        let names = part.services.0.iter();
        let numbers: Vec<u32> = names.map(|name| self.services.number(name)).collect();
        for (template, mut counts) in part.gathered.templates {
            counts.services.iter_mut().for_each(|(it, _)| *it = numbers[*it as usize]);
            self.gathered.add(&template, counts);
        }
    }
}

/// The templates that another node has found, and the names of their services.
type RemoteTemplates = (Vec<LogTemplate>, Vec<String>);

impl SharedScan for TemplateScan {
    const NAME: &'static str = "templates";
    type Answer = RemoteTemplates;

    fn answer(
        &self,
        part: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Option<Self::Answer>, Coverage), ReadError> {
        let FoundTemplates { templates, services, overflow, coverage } =
            part.count_templates(self, cancelled)?;
        Ok(((overflow == 0).then_some((templates, services)), coverage))
    }
}

impl TemplateCollector<'_, TemplateCounts> {
    fn add_remote(&mut self, (templates, services): RemoteTemplates, sources: &PartSources) {
        let numbers: Vec<u32> = services.iter().map(|name| self.services.number(name)).collect();
        for LogTemplate { text, merged_tokens, mut counts } in templates {
            counts.services.iter_mut().for_each(|(it, _)| *it = numbers[*it as usize]);
            counts.newest.iter_mut().for_each(|(.., place)| *place = sources.place_of(*place));
            self.gathered.add_merged(&text, &merged_tokens, counts);
        }
    }
}

impl<'w, G: Gathered> TemplateCollector<'w, G> {
    fn new(wanted: &'w TemplateScan) -> Self {
        TemplateCollector { wanted, gathered: G::default(), services: Services::default() }
    }

    fn add_batch(
        &mut self,
        batch: &MemBatch,
        number: usize,
        hidden: &HiddenRows,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ReadError> {
        if cancelled() {
            return Err(ReadError::Cancelled);
        }
        if batch.signal == Signal::Logs
            && self.wanted.range().overlaps(batch.time_min, batch.time_max)
        {
            let predicate = &self.wanted.predicate;
            let mut sink = SourceTemplateCollector::new(self, RecordSource::Memory(number), None);
            scan::live(batch, hidden, predicate, cancelled, &mut sink)?;
            sink.finish();
        }
        Ok(())
    }
}

/// Assigns numbers to services.
#[derive(Clone, Default)]
struct Services(IndexSet<String, ahash::RandomState>);

impl Services {
    fn number(&mut self, name: &str) -> u32 {
        self.0.get_index_of(name).unwrap_or_else(|| self.0.insert_full(name.to_owned()).0) as u32
    }
}

/// Counts the rows of one batch or shard.
struct SourceTemplateCollector<'c, 'w, G> {
    counting: &'c mut TemplateCollector<'w, G>,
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

impl<'c, 'w, G: Gathered> SourceTemplateCollector<'c, 'w, G> {
    fn new(
        counting: &'c mut TemplateCollector<'w, G>,
        source: RecordSource,
        known: Option<Arc<RowTemplates>>,
    ) -> Self {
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

    /// The number of the template of a row; none if it has no message.
    fn code(&mut self, view: &RecordsView<'_>, row: usize, number: u32) -> Option<usize> {
        let code = match &self.known {
            Some(known) => known.code(number)?,
            None => {
                mask(&view.message(row)?, &mut self.template);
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

impl<G: Gathered> RowSink for SourceTemplateCollector<'_, '_, G> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.counting.wanted.range().overlaps(time_min, time_max)
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>) {
        let buckets = self.counting.wanted.buckets;
        // Neighbouring rows mostly have the same service.
        let mut service: (&str, u32) = ("", self.counting.services.number(""));
        for row in rows {
            let (number, row) = (numbers.of(*row), *row as usize);
            let time = view.time(row);
            if !self.counting.wanted.range().contains(time, time) {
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
