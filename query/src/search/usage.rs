//! Estimates which services and patterns take the space of a tenant's shards.
//!
//! The records of all services share the columns of a shard, so only its whole size is known. It is
//! divided by *weight*: the length of the values of a group of records, times the ratio by which
//! some of them compress. Of many records, the weights come from a sample of the segments.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use needle_storage::model::{RecordsView, Signal};
use needle_storage::predicate::{Facet, Field, Predicate};
use needle_storage::{
    Coverage, Histogram, ReadError, Snapshot, StoredSize, TemplateScan, TimeBuckets, mask,
    readable, split,
};

use super::patterns::templates::templates;
use crate::output::completeness::completeness;
use crate::response::{SpaceOfPattern, SpaceUsed, UsageAnswer};

/// About so many records of each signal are read.
const SAMPLE_RECORDS: u64 = 2_000_000;
/// So many bytes of a group are compressed, and of all groups together.
const GROUP_BYTES: usize = 64 << 10;
const ALL_BYTES: usize = 32 << 20;
/// Fewer bytes say little about how well they compress among others.
const JUDGED_BYTES_MIN: usize = 2 << 10;
/// About what the record id and the index add to a record, however well it compresses.
const INDEX_BYTES: f64 = 2.0;
const COMPRESSION_LEVEL: i32 = 3;

/// Adds the size of the logs or of the spans.
pub(crate) fn add_size(space: &mut SpaceUsed, signal: Signal, size: StoredSize) {
    let (records, bytes) = match signal {
        Signal::Logs => (&mut space.logs, &mut space.log_bytes),
        Signal::Spans => (&mut space.spans, &mut space.span_bytes),
    };
    *records += size.records;
    *bytes += size.bytes;
    space.bytes += size.bytes;
}

/// What takes the space, in whole lists. Each has the largest first.
pub(crate) fn answer(
    snapshot: &Snapshot,
    tenants: Vec<SpaceUsed>,
    cancelled: &dyn Fn() -> bool,
) -> Result<UsageAnswer, ReadError> {
    let (flushed, unflushed) = snapshot.flushed_and_unflushed();
    let (unflushed_records, mut coverage) =
        unflushed.count(&Predicate::All, None, None, cancelled)?;
    let mut usage = UsageAnswer { tenants, unflushed_records, ..UsageAnswer::default() };
    let mut services = BTreeMap::<String, SpaceUsed>::new();
    for signal in Signal::ALL {
        let counts = counts_by_service(&flushed, signal, cancelled, &mut coverage)?;
        let sample = Sample::read(&flushed, signal, cancelled, &mut coverage)?;
        let sizes = sample.sizes(&counts, flushed.stored_size(signal).bytes);
        if signal == Signal::Logs {
            let all = counts.iter().map(|(_, count)| count).sum::<u64>();
            usage.sampled_share = if all == 0 { 1.0 } else { sample.all.records / all as f64 };
            usage.patterns = sizes.iter().flat_map(|it| sample.patterns_of(it)).collect();
        }
        for (name, size) in sizes {
            let empty = SpaceUsed { name: name.clone(), ..SpaceUsed::default() };
            add_size(services.entry(name).or_insert(empty), signal, size);
        }
    }
    usage.services = services.into_values().collect();
    for list in [&mut usage.tenants, &mut usage.services] {
        list.sort_by_cached_key(|it| (Reverse(it.bytes), it.name.clone()));
    }
    usage.patterns.sort_by_cached_key(|it| (Reverse(it.bytes), it.pattern.clone()));
    usage.services_total = usage.services.len();
    usage.patterns_total = usage.patterns.len();
    Ok(UsageAnswer { completeness: completeness(&coverage), ..usage })
}

fn counts_by_service(
    snapshot: &Snapshot,
    signal: Signal,
    cancelled: &dyn Fn() -> bool,
    coverage: &mut Coverage,
) -> Result<Vec<(String, u64)>, ReadError> {
    let histogram = Histogram {
        predicate: Predicate::Signal(signal),
        start: None,
        end: None,
        buckets: TimeBuckets::ONE,
        by: Some(Facet::First(vec![Field::Service])),
        measure: None,
    };
    let counts = snapshot.histogram(&histogram, cancelled)?;
    coverage.include(counts.coverage);
    let named = counts.groups.iter().map(|it| (it.value.clone().unwrap_or_default(), it.total()));
    let others = ("(other services)".to_owned(), counts.overflow.iter().sum());
    Ok(named.chain([others]).filter(|(_, count)| *count > 0).collect())
}

/// Some records that were read.
#[derive(Default)]
struct Group {
    records: f64,
    /// The length of their values. When all are read, it is their compressed length.
    weight: f64,
    first_bytes: Vec<u8>,
}

impl Group {
    /// What repeats costs only at its first time, so the second half tells what further bytes cost.
    fn compressed_bytes(&self) -> f64 {
        let (known, half) = (&self.first_bytes, self.first_bytes.len() / 2);
        let of_known = compressed_bytes(known);
        let ratio = (of_known - compressed_bytes(&known[..half])).max(1.0) / half as f64;
        of_known + ratio * (self.weight - known.len() as f64)
    }
}

fn compressed_bytes(bytes: &[u8]) -> f64 {
    zstd::bulk::compress(bytes, COMPRESSION_LEVEL).map_or(bytes.len(), |it| it.len()) as f64
}

/// The groups of a service, by the number of their pattern.
type Groups = HashMap<Option<usize>, Group>;

#[derive(Default)]
struct Sample {
    services: HashMap<String, Groups>,
    all: Group,
    patterns: Vec<String>,
}

impl Sample {
    fn read(
        snapshot: &Snapshot,
        signal: Signal,
        cancelled: &dyn Fn() -> bool,
        coverage: &mut Coverage,
    ) -> Result<Sample, ReadError> {
        let step = snapshot.stored_size(signal).records.div_ceil(SAMPLE_RECORDS).max(1);
        let segments = snapshot.sample((None, None), step as usize)?;
        let mut patterns = match signal {
            Signal::Logs => Patterns::of(&segments, cancelled)?,
            Signal::Spans => Patterns::default(),
        };
        let (mut sample, mut room) = (Sample::default(), ALL_BYTES);
        let read = segments.scan_fields(signal, cancelled, &mut |view, rows| {
            for row in rows.iter().map(|row| *row as usize) {
                let groups = sample.services.entry(view.service(row).to_owned()).or_default();
                let group = groups.entry(view.message(row).and_then(|it| patterns.find(&it)));
                let group = group.or_default();
                group.records += 1.0;
                for_each_value(view, row, |value| {
                    let kept = value.len().min(GROUP_BYTES - group.first_bytes.len()).min(room);
                    group.first_bytes.extend(&value[..kept]);
                    group.weight += value.len() as f64;
                    room -= kept;
                });
            }
        })?;
        coverage.add_failures(read.failures);
        sample.weigh();
        Ok(Sample { patterns: patterns.texts, ..sample })
    }

    fn weigh(&mut self) {
        let is_small = |group: &Group| group.first_bytes.len() < JUDGED_BYTES_MIN;
        let small = self.services.values().flat_map(HashMap::values).filter(|it| is_small(it));
        let small = Vec::from_iter(small.flat_map(|it| &it.first_bytes).copied());
        let ratio_of_small = compressed_bytes(&small) / small.len().max(1) as f64;
        for group in self.services.values_mut().flat_map(HashMap::values_mut) {
            let bytes = if is_small(group) {
                group.weight * ratio_of_small
            } else {
                group.compressed_bytes()
            };
            group.weight = bytes + group.records * INDEX_BYTES;
            self.all.records += group.records;
            self.all.weight += group.weight;
        }
    }

    /// The records and the weight of a service. One that is not in the sample is like all others.
    fn sums_of(&self, service: &str) -> (f64, f64) {
        let add = |sums: (f64, f64), it: &Group| (sums.0 + it.records, sums.1 + it.weight);
        let sums = self.services.get(service).map(|groups| groups.values().fold((0.0, 0.0), add));
        sums.unwrap_or((self.all.records.max(1.0), self.all.weight.max(1.0)))
    }

    /// Divides so many bytes between services with these numbers of records.
    fn sizes(&self, counts: &[(String, u64)], bytes: u64) -> Vec<(String, StoredSize)> {
        let weight_of = |(service, count): &(String, u64)| {
            let (records, weight) = self.sums_of(service);
            weight * *count as f64 / records
        };
        let all: f64 = counts.iter().map(weight_of).sum();
        let size = |it: &(String, u64)| StoredSize {
            records: it.1,
            bytes: part(bytes, weight_of(it), all),
        };
        counts.iter().map(|it| (it.0.clone(), size(it))).collect()
    }

    fn patterns_of(&self, (service, size): &(String, StoredSize)) -> Vec<SpaceOfPattern> {
        let (records, weight) = self.sums_of(service);
        let groups = self.services.get(service).into_iter().flatten();
        let usage = groups.map(|(pattern, group)| SpaceOfPattern {
            service: service.clone(),
            pattern: pattern.map_or("(no pattern)", |at| &self.patterns[at]).to_owned(),
            logs: part(size.records, group.records, records),
            bytes: part(size.bytes, group.weight, weight),
        });
        usage.collect()
    }
}

fn part(whole: u64, own: f64, all: f64) -> u64 {
    (whole as f64 * own / all).round() as u64
}

/// The values that a record has for itself. Keys and resources are stored once for many.
fn for_each_value(view: &RecordsView<'_>, row: usize, mut visit: impl FnMut(&[u8])) {
    visit(&view.time(row).0.to_be_bytes());
    view.duration_ns(row).into_iter().for_each(|it| visit(&it.to_be_bytes()));
    view.trace_id(row).into_iter().for_each(|id| visit(&id.0));
    view.span_id(row).into_iter().for_each(|id| visit(&id.0));
    let texts = [view.body(row), view.name(row), view.status_message(row)];
    let parts = [view.events_json(row), view.links_json(row)];
    texts.into_iter().chain(parts).flatten().for_each(|text| visit(text.as_bytes()));
    view.attributes(row).for_each(|(_, value)| visit(value.text().as_bytes()));
}

/// Finds the pattern of a message.
#[derive(Default)]
struct Patterns {
    texts: Vec<String>,
    /// The number of the pattern of each template.
    of_templates: HashMap<String, usize>,
    /// By the separators of a template: the tokens that stand for too many different words.
    merged_tokens: HashMap<String, Vec<u32>>,
    template: String,
}

impl Patterns {
    fn of(snapshot: &Snapshot, cancelled: &dyn Fn() -> bool) -> Result<Patterns, ReadError> {
        let predicate = Predicate::Signal(Signal::Logs);
        let wanted = TemplateScan { predicate, start: None, end: None, buckets: TimeBuckets::ONE };
        let shapes = snapshot.count_templates(&wanted, cancelled)?.templates;
        let mut patterns = Patterns::default();
        for shape in shapes.iter().filter(|shape| !shape.merged_tokens.is_empty()) {
            let separators = split(&shape.text).1.join("\0");
            patterns.merged_tokens.insert(separators, shape.merged_tokens.clone());
        }
        for (number, pattern) in templates(&shapes).iter().enumerate() {
            patterns.texts.push(readable(&pattern.text));
            for text in pattern.shapes.iter().map(|shape| &shapes[*shape].text) {
                let key = patterns.without_merged(text).unwrap_or_else(|| text.clone());
                patterns.of_templates.insert(key, number);
            }
        }
        Ok(patterns)
    }

    fn without_merged(&self, template: &str) -> Option<String> {
        let (mut tokens, separators) = split(template);
        let separators = separators.join("\0");
        self.merged_tokens.get(&separators)?.iter().for_each(|at| tokens[*at as usize] = "");
        Some(format!("{separators}\0{}", tokens.join("\0")))
    }

    fn find(&mut self, message: &str) -> Option<usize> {
        mask(message, &mut self.template);
        let exact = self.of_templates.get(&self.template);
        exact.or_else(|| self.of_templates.get(&self.without_merged(&self.template)?)).copied()
    }
}
