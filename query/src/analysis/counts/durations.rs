//! Counts the durations of requests by operation and time, and lists the slow requests of the
//! operations that have more of them than usual.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use indexmap::IndexSet;
use needle_storage::model::{RecordsView, Signal, SpanKind, UnixNanos, column};
use needle_storage::predicate::{Comparison, DurationReader, Field, Predicate};
use needle_storage::{ColumnScan, PartialResult, ReadError, operation_of};

use super::{Counter, DELAY_FACTOR_MIN, EVIDENCE_MIN, LISTED_MAX, Lists, Risen, baselines};
use crate::analysis::causes::{Periods, Share};
use crate::journey::bulk::BulkReader;
use crate::rollups::reader::Reader;
use crate::rollups::sketch::for_each_stored;
use crate::rollups::totals::{HAS_DURATION, MINUTES_FILE, SERVICES_FILE, Total};
use crate::rollups::{Question, decode};
use crate::search::error_records::{COLUMNS, Occurrence};
use crate::services::requests::{of_services, served_spans};

/// Durations are counted in classes: two for each doubling from a millisecond on.
const CLASSES: usize = 48;
const FIRST_CLASS_BITS: u32 = 20;
/// The range is counted in so many slots of time.
const SLOTS: usize = 60;
/// Further operations count only for their service.
const SERIES_MAX: usize = 2_000;
/// A slow request takes twice the usual p90, and this much longer than the median.
const ABOVE_MEDIAN_NS: i64 = 25_000_000;
const FACTOR_MIN: f64 = 2.5;
/// The durations of one list differ by less than this factor, so that the many short delays of one
/// fault hide no few long ones of another.
const BAND_FACTOR: i64 = 6;

type Histogram = [u32; CLASSES];

/// A service, and one of its operations or all of them.
type Key = (String, Option<String>);

/// An operation with more slow requests than usual.
pub(super) struct Limit {
    key: Key,
    /// Its requests are spans, or else logs.
    signal: Signal,
    /// The shortest duration of a slow request.
    duration_ns: i64,
    /// The start of the period that it is compared with.
    pub(super) baseline_start: UnixNanos,
}

/// The histograms of each series: one for each slot of the range, and then for each other period.
struct Histograms<'p> {
    periods: &'p Periods,
    numbers: BTreeMap<Key, usize>,
    series: Vec<Vec<Option<Box<Histogram>>>>,
}

/// The durations of some records.
#[derive(Default)]
struct Durations {
    /// Services, with the name of a span.
    names: IndexSet<Key>,
    /// The time of each record, the number of its names, and its class.
    requests: Vec<(UnixNanos, u32, u8)>,
}

impl PartialResult for Durations {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let durations = DurationReader::new(view);
        let mut known: HashMap<_, _, ahash::RandomState> = HashMap::default();
        for row in rows.iter().map(|row| *row as usize) {
            let Some(duration_ns) = durations.get(row) else { continue };
            let codes = [view.services(), view.names()].map(|texts| texts?.code(row));
            let number = *known.entry(codes).or_insert_with(|| {
                let name = view.name(row).filter(|_| view.signal == Signal::Spans);
                self.names.insert_full((view.service(row).into(), name.map(String::from))).0
            });
            self.requests.push((view.time(row), number as u32, class_of(duration_ns) as u8));
        }
    }

    fn finish(&mut self) -> usize {
        self.requests.shrink_to_fit();
        let of_key = |(service, name): &Key| service.len() + name.as_ref().map_or(0, String::len);
        self.names.iter().map(|key| size_of::<Key>() + of_key(key)).sum::<usize>()
            + size_of_val(self.requests.as_slice())
    }
}

/// The operations whose slow requests have risen. Logs count for a service without server spans.
pub(super) fn limits(counter: &mut Counter<'_, impl BulkReader>) -> Result<Vec<Limit>, ReadError> {
    let periods = counter.periods;
    // A slot of a rollup that reaches over the border of a stretch is scanned.
    let older = periods.others.get(1).zip(periods.others.last());
    let older = older.map(|(newer, oldest)| oldest.start..newer.end);
    let stretches = Vec::from_iter(periods.others.iter().take(1).cloned().chain(older));
    let mut limits = Vec::new();
    let mut traced = BTreeSet::new();
    for signal in [Signal::Spans, Signal::Logs] {
        let records = match signal {
            Signal::Spans => served_spans(false),
            Signal::Logs if traced.is_empty() => Predicate::Signal(signal),
            Signal::Logs => {
                let untraced = Predicate::Not(Box::new(of_services(&traced)));
                Predicate::And(vec![Predicate::Signal(signal), untraced])
            }
        };
        let mut all = Histograms { periods, numbers: BTreeMap::new(), series: Vec::new() };
        for stretch in stretches.iter().chain([&periods.range]) {
            counter.read(stretch, &mut |reader, predicate| {
                all.read(reader, signal, &Predicate::And(vec![predicate.clone(), records.clone()]))
            })?;
        }
        for (key, number) in &all.numbers {
            let limit = all.limit(&all.series[*number]);
            limits.extend(limit.map(|(duration_ns, baseline_start)| Limit {
                key: key.clone(),
                signal,
                duration_ns,
                baseline_start,
            }));
        }
        traced.extend(all.numbers.into_keys().map(|(service, _)| service));
    }
    // The operations of a service say more than their sum.
    let named = limits.iter().filter(|limit| limit.key.1.is_some());
    let named = BTreeSet::from_iter(named.map(|limit| limit.key.0.clone()));
    limits.retain(|limit| limit.key.1.is_some() || !named.contains(&limit.key.0));
    Ok(limits)
}

/// Lists the requests above some limits from a time on.
pub(super) fn list(
    counter: &mut Counter<'_, impl BulkReader>,
    limits: &[Limit],
    from: UnixNanos,
) -> Result<Vec<Risen>, ReadError> {
    if limits.is_empty() {
        return Ok(Vec::new());
    }
    let mut by_service: BTreeMap<&str, Vec<&Limit>> = BTreeMap::new();
    limits.iter().for_each(|limit| by_service.entry(&limit.key.0).or_default().push(limit));
    let mut lists = Lists::default();
    let mut add = |view: &RecordsView<'_>, rows: &[u32]| {
        let durations = DurationReader::new(view);
        let is_served = |row: &usize| {
            view.signal == Signal::Logs
                || matches!(view.kind(*row), Some(SpanKind::SERVER | SpanKind::CONSUMER))
        };
        for row in rows.iter().map(|row| *row as usize).filter(is_served) {
            let service = view.service(row);
            let operation = operation_of(view.name(row).unwrap_or_default());
            let mut own = by_service.get(service).into_iter().flatten();
            let limit = own.find(|it| it.key.1.as_deref().is_none_or(|own| own == operation));
            let Some((limit, duration_ns)) = limit.zip(durations.get(row)) else { continue };
            if let Some(band) = (duration_ns / limit.duration_ns.max(1)).checked_ilog(BAND_FACTOR) {
                let group = format!("{band} {}", limit.key.1.as_deref().unwrap_or_default());
                lists.add(service, &group, [Occurrence::of(view, row)].into_iter());
            }
        }
    };
    // The outliers of a shard answer a test of some services and one duration.
    let mut scans: BTreeMap<(bool, i64), BTreeSet<String>> = BTreeMap::new();
    for (service, limits) in &by_service {
        let least_ns = limits.iter().map(|limit| limit.duration_ns).min().unwrap_or(0);
        scans
            .entry((limits[0].signal == Signal::Spans, least_ns))
            .or_default()
            .insert((*service).to_owned());
    }
    let columns = [&COLUMNS[..], &[column::NAME, column::KIND]].concat();
    for ((are_spans, least_ns), services) in scans {
        let slow = Predicate::And(vec![
            counter.predicate.clone(),
            Predicate::Signal(if are_spans { Signal::Spans } else { Signal::Logs }),
            of_services(&services),
            Predicate::compare(
                Field::Duration,
                Comparison::GreaterOrEqual,
                &format!("{least_ns}ns"),
            ),
        ]);
        counter.read_from(from, &mut |reader, _| {
            reader.scan(&slow, &columns, Some(&HAS_DURATION), &mut add)
        })?;
    }
    let risen = lists.into_sorted().filter_map(|(service, group, records)| {
        let risen = Risen::of(counter, &service, records, (from, DELAY_FACTOR_MIN)).ok()?;
        let name = group.split_once(' ').map(|(_, name)| name.to_owned());
        let name = name.filter(|name| !name.is_empty());
        Some(Risen { name, is_of_failures: false, ..risen })
    });
    Ok(risen.collect())
}

impl Histograms<'_> {
    fn read(
        &mut self,
        reader: &Reader<'_>,
        signal: Signal,
        predicate: &Predicate,
    ) -> Result<(), ReadError> {
        let files = [if signal == Signal::Spans { MINUTES_FILE } else { SERVICES_FILE }];
        let predicates = [predicate];
        let question = Question::new(&files, &predicates, reader.range());
        let rest =
            question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
                let Total { sketch, .. } = decode(cell.payload);
                if !sketch.is_empty() {
                    let series = self.series_of(&cell.scope.service, cell.scope.name.as_deref());
                    let slot = self.slot_of(cell.time);
                    for_each_stored(sketch, |duration_ns, count| {
                        self.add(series, slot, class_of(duration_ns), count);
                    });
                }
            })?;
        let scan = ColumnScan {
            predicate: &Predicate::And(vec![predicate.clone(), HAS_DURATION.clone()]),
            start: None,
            end: None,
            columns: &[column::TIMESTAMP, column::SERVICE_NAME, column::NAME],
            attributes: &[],
            also: Some(&HAS_DURATION),
        };
        rest.scan_partial_results(reader, &scan, &mut |part: &Durations| {
            let series =
                part.names.iter().map(|(service, it)| self.series_of(service, it.as_deref()));
            let series = Vec::from_iter(series);
            for (time, name, class) in &part.requests {
                self.add(series[*name as usize], self.slot_of(*time), usize::from(*class), 1);
            }
        })
    }

    /// The numbers of the series of a service and of its operation.
    fn series_of(&mut self, service: &str, name: Option<&str>) -> [Option<usize>; 2] {
        let mut number = |operation: Option<String>| {
            let key = (service.to_owned(), operation);
            if !self.numbers.contains_key(&key)
                && (key.1.is_none() || self.series.len() < SERIES_MAX)
            {
                self.numbers.insert(key.clone(), self.series.len());
                self.series.push(vec![None; SLOTS + self.periods.others.len()]);
            }
            self.numbers.get(&key).copied()
        };
        [number(None), name.and_then(|name| number(Some(operation_of(name).into_owned())))]
    }

    fn slot_of(&self, time: UnixNanos) -> usize {
        let Range { start, end } = self.periods.range;
        let other = || self.periods.others.iter().position(|period| period.contains(&time));
        match (start..end).contains(&time) {
            true => {
                (time.since(start) as f64 / end.since(start) as f64 * SLOTS as f64) as usize % SLOTS
            }
            false => other().map_or(0, |at| SLOTS + at),
        }
    }

    fn add(&mut self, series: [Option<usize>; 2], slot: usize, class: usize, count: u64) {
        for number in series.into_iter().flatten() {
            let histogram = self.series[number][slot].get_or_insert_with(|| Box::new([0; CLASSES]));
            let counted = &mut histogram[class];
            *counted = counted.saturating_add(count as u32);
        }
    }

    /// The duration above which a series has more requests than a baseline, and the start of that.
    fn limit(&self, slots: &[Option<Box<Histogram>>]) -> Option<(i64, UnixNanos)> {
        let range =
            Vec::from_iter(slots[..SLOTS].iter().map(|slot| tails(std::slice::from_ref(slot))));
        let of_baseline = |(at, baseline): (usize, Range<UnixNanos>)| {
            let usual = tails(slots.get(SLOTS + at..=SLOTS + at).unwrap_or(&slots[..SLOTS / 4]));
            let above =
                |share: f64| start_of(usual.partition_point(|tail| *tail > share * usual[0]));
            let least_ns = above(0.1).saturating_mul(2).max(above(0.5) + ABOVE_MEDIAN_NS);
            // The classes are wide, so the first one begins below the limit.
            let classes = class_of(least_ns).saturating_sub(1)..CLASSES;
            let tested =
                Vec::from_iter(classes.map(|class| (class, evidence(&range, &usual, class))));
            let best = tested.iter().map(|(_, evidence)| *evidence).fold(0.0, f64::max);
            let (class, _) = tested.into_iter().find(|(_, evidence)| *evidence >= 0.8 * best)?;
            let slow: f64 = range.iter().map(|tails| tails[class]).sum();
            (best >= EVIDENCE_MIN && slow <= LISTED_MAX as f64)
                .then_some((start_of(class), baseline.start))
        };
        baselines(self.periods).into_iter().enumerate().find_map(of_baseline)
    }
}

/// The evidence that some slots in a row have a larger share of requests from a class on.
fn evidence(range: &[[f64; CLASSES]], usual: &[f64; CLASSES], class: usize) -> f64 {
    let usual = Share { marks: usual[class], trials: usual[0] };
    let mut best = 0.0_f64;
    for first in (0..range.len()).filter(|first| range[*first][class] > 0.0) {
        let mut during = Share::default();
        for (length, slot) in (1..).zip(&range[first..]) {
            during += Share { marks: slot[class], trials: slot[0] };
            if slot[class] > 0.0 && during.value() >= FACTOR_MIN * usual.value() {
                best =
                    best.max(usual.evidence_of(during) - (SLOTS as f64 / f64::from(length)).ln());
            }
        }
    }
    best
}

/// For each class, the number of durations in it or above it.
fn tails(slots: &[Option<Box<Histogram>>]) -> [f64; CLASSES] {
    let mut tails = [0.0; CLASSES];
    let mut sum = 0.0;
    for class in (0..CLASSES).rev() {
        sum += slots.iter().flatten().map(|histogram| f64::from(histogram[class])).sum::<f64>();
        tails[class] = sum;
    }
    tails
}

fn class_of(duration_ns: i64) -> usize {
    let Some(doublings) = duration_ns.max(1).ilog2().checked_sub(FIRST_CLASS_BITS) else {
        return 0;
    };
    let is_upper_half = duration_ns >> (doublings + FIRST_CLASS_BITS - 1) & 1;
    (1 + 2 * doublings as usize + is_upper_half as usize).min(CLASSES - 1)
}

/// The shortest duration of a class.
fn start_of(class: usize) -> i64 {
    let Some(halves) = class.checked_sub(1) else { return 0 };
    (2 + halves as i64 % 2) << (halves / 2 + FIRST_CLASS_BITS as usize - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_class_begins_where_the_one_before_it_ends() {
        for class in 1..CLASSES {
            assert_eq!([start_of(class) - 1, start_of(class)].map(class_of), [class - 1, class]);
        }
        assert_eq!([i64::MIN, i64::MAX].map(class_of), [0, CLASSES - 1]);
    }
}
