//! Counts the errors, the failed responses and the slow requests of all periods, and finds what has
//! risen. No record is stitched for that, and rollups answer most of it.
//!
//! A sample of slices misses a short or a rare fault. So the records of what has risen are listed,
//! and [`strata`] chooses the requests that are read for them.

mod durations;
mod strata;
mod traffic;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;

use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, ReadError};

use super::causes::{FAILURE_FACTOR_MIN, Periods, RARE_BY_CHANCE_MAX, Share, new_errors_by_chance};
use crate::journey::bulk::BulkReader;
use crate::rollups::reader::Reader;
use crate::search::error_records::{self, COLUMNS, ErrorSign, Occurrence};
use crate::search::failed_responses;
use crate::services::requests::of_services;
pub(super) use strata::{Member, Strata};
pub(super) use traffic::Traffic;

/// The records of all lists. Above that the longest is dropped: any sample has its records.
const LISTED_MAX: usize = 2_000_000;
/// So many lists that have risen are used. A sample of slices stands for the others.
const LISTS_MAX: usize = 40;
/// Further groups of errors count together for each service.
const GROUPS_MAX: usize = 50_000;
/// A list has risen with this evidence, and by a factor: that of delays, or that of failures.
/// Against an older period, whose traffic may differ, it needs a larger one.
const EVIDENCE_MIN: f64 = 8.0;
const DELAY_FACTOR_MIN: f64 = 2.0;
const OLDER_FACTOR_MIN: f64 = 3.0;
/// New errors that cannot be a finding are read for a note, if chance gives at most so many.
const NOTED_BY_CHANCE_MAX: f64 = 5.0;
/// With more lists than this, the comparison of two rates needs more evidence.
const FEW_LISTS: f64 = 40.0;
/// A shorter stretch counts as this long, because one request may log many errors without ids.
const LENGTH_MIN_NS: i64 = 1_000_000_000;
/// To compare two rates, each time of this length counts as a trial.
const TRIAL_NS: f64 = 100.0;
/// In the order of the lists, a usual record counts as so many others.
const USUAL_WEIGHT: f64 = 100.0;

/// What the counts say.
#[derive(Default)]
pub(super) struct Counts {
    /// The errors of the range whose group the other periods lack.
    pub(super) new_errors: HashSet<RecordId, ahash::RandomState>,
    /// The number of groups that the other periods have only once.
    pub(super) single_errors: usize,
    /// No request is in two of them.
    pub(super) risen: Vec<Risen>,
    /// From this time on, the lists have all their records.
    pub(super) from: UnixNanos,
}

/// Some records of one service that have become more frequent.
pub(super) struct Risen {
    pub(super) service: String,
    /// The name of its spans, if it is about the duration of one operation.
    pub(super) name: Option<String>,
    /// False if it is about delays.
    is_of_failures: bool,
    /// In order of time.
    records: Vec<Occurrence>,
    /// When they were most frequent.
    pub(super) window: Range<UnixNanos>,
    pub(super) evidence: f64,
    /// The start of the period that they are compared with.
    baseline_start: UnixNanos,
    /// How many of them that period has per nanosecond.
    usual_rate: f64,
}

/// Records by their service and their group.
#[derive(Default)]
struct Lists {
    by_service: BTreeMap<String, BTreeMap<String, Vec<Occurrence>>>,
    dropped: HashSet<(String, String)>,
    groups: usize,
    records: usize,
}

impl Lists {
    fn add(&mut self, service: &str, group: &str, records: impl Iterator<Item = Occurrence>) {
        if !self.by_service.contains_key(service) {
            self.by_service.insert(service.to_owned(), BTreeMap::new());
        }
        let groups = self.by_service.get_mut(service).expect("it was just added");
        let group = if self.groups < GROUPS_MAX || groups.contains_key(group) { group } else { "" };
        if !groups.contains_key(group) {
            if self.dropped.contains(&(service.to_owned(), group.to_owned())) {
                return;
            }
            groups.insert(group.to_owned(), Vec::new());
            self.groups += 1;
        }
        let list = groups.get_mut(group).expect("it was just added");
        let before = list.len();
        list.extend(records);
        self.records += list.len() - before;
        if self.records > LISTED_MAX {
            self.drop_longest();
        }
    }

    fn drop_longest(&mut self) {
        let all = self.by_service.iter().flat_map(|(service, groups)| {
            groups.iter().map(move |(group, records)| (records.len(), service, group))
        });
        let Some((length, service, group)) = all.max() else { return };
        let (service, group) = (service.clone(), group.clone());
        self.by_service.get_mut(&service).into_iter().for_each(|groups| _ = groups.remove(&group));
        self.records -= length;
        self.dropped.insert((service, group));
    }

    /// Each list with its service and its group, in order of time.
    fn into_sorted(self) -> impl Iterator<Item = (String, String, Vec<Occurrence>)> {
        self.by_service.into_iter().flat_map(|(service, groups)| {
            groups.into_iter().map(move |(group, mut records)| {
                records.sort_unstable();
                (service.clone(), group, records)
            })
        })
    }
}

/// Reads the records that a query selects.
pub(super) struct Counter<'a, R> {
    pub(super) reader: &'a R,
    pub(super) predicate: &'a Predicate,
    pub(super) periods: &'a Periods,
    pub(super) traffic: &'a Traffic,
    /// The evidence that chance adds to the best of many lists.
    pub(super) of_many: f64,
    pub(super) coverage: &'a mut Coverage,
}

impl<R: BulkReader> Counter<'_, R> {
    /// Without `is_sampled` all requests are read anyway, and only the new errors are wanted.
    pub(super) fn count(&mut self, is_sampled: bool) -> Result<Counts, ReadError> {
        let mut counts = Counts::default();
        let mut errors = Lists::default();
        self.read_from(UnixNanos::MIN, &mut |reader, predicate| {
            error_records::for_each(reader, predicate, &mut |service, shape, records| {
                // Failed responses have lists of their own.
                if shape.sign.is_some_and(ErrorSign::is_stated) {
                    errors.add(service, &shape.text, records);
                }
            })
        })?;
        self.of_many = (errors.groups.max(1) as f64).ln();

        // The groups that have not risen alone, by service and by whether they are new.
        let mut others = Lists::default();
        for (service, group, records) in errors.into_sorted() {
            let in_range = within(&records, &self.periods.range).len();
            let is_new =
                in_range == records.len() && !self.periods.others.is_empty() && !group.is_empty();
            counts.new_errors.extend(records.iter().filter(|_| is_new).map(|record| record.id));
            counts.single_errors += usize::from(records.len() == in_range + 1);
            match Risen::of(self, &service, records, (UnixNanos::MIN, FAILURE_FACTOR_MIN)) {
                Ok(risen) => counts.risen.push(risen),
                Err(records) => {
                    others.add(&service, if is_new { "new" } else { "" }, records.into_iter());
                }
            }
        }
        if !is_sampled {
            return Ok(Counts { risen: Vec::new(), from: UnixNanos::MAX, ..counts });
        }

        // After a short past, most usual errors are new.
        let length = |time: &Range<UnixNanos>| time.end.since(time.start) as f64;
        let range_ns = length(&self.periods.range);
        let in_range = range_ns / (range_ns + self.periods.others.iter().map(length).sum::<f64>());
        let singles = counts.single_errors as f64;
        let is_wanted = |new: &[Occurrence]| {
            let most = (NOTED_BY_CHANCE_MAX / new.len() as f64).max(RARE_BY_CHANCE_MAX);
            new_errors_by_chance(singles, in_range, new.len()) <= most
        };
        for (service, group, records) in others.into_sorted().filter(|it| !it.2.is_empty()) {
            match Risen::of(self, &service, records, (UnixNanos::MIN, FAILURE_FACTOR_MIN)) {
                Ok(risen) => counts.risen.push(risen),
                Err(new) if !group.is_empty() && is_wanted(&new) => {
                    counts.risen.push(Risen::new_errors(self.periods, service, new));
                }
                Err(_) => {}
            }
        }
        let slow = durations::limits(self)?;
        let newest = self.periods.others.iter().take(1).chain([&self.periods.range]);
        let starts =
            counts.risen.iter().map(|it| it.baseline_start).chain(newest.map(|it| it.start));
        counts.from =
            starts.chain(slow.iter().map(|it| it.baseline_start)).min().unwrap_or_default();
        counts.risen.extend(self.failed_responses(counts.from)?);
        counts.risen.extend(durations::list(self, &slow, counts.from)?);
        counts.risen.sort_by(|one, other| other.evidence.total_cmp(&one.evidence));
        counts.risen.truncate(LISTS_MAX);
        counts.risen = apart(std::mem::take(&mut counts.risen), counts.from);
        Ok(counts)
    }

    /// The failed responses and those of 4xx that are no errors, and have risen. Their ids are
    /// costly to read, so their times first tell the services.
    fn failed_responses(&mut self, from: UnixNanos) -> Result<Vec<Risen>, ReadError> {
        let group_of = |has_failed| if has_failed { "5xx" } else { "4xx" };
        let mut lists = Lists::default();
        self.read_from(from, &mut |reader, predicate| {
            failed_responses::for_each(reader, predicate, &mut |service, has_failed, times| {
                let records = times.map(|time| Occurrence { time, ..Occurrence::default() });
                lists.add(service, group_of(has_failed), records);
            })
        })?;
        let services = BTreeSet::from_iter(self.risen(lists, from).map(|risen| risen.service));
        if services.is_empty() {
            return Ok(Vec::new());
        }

        let tests = [self.predicate.clone(), of_services(&services), failed_responses::predicate()];
        let all = Predicate::And(tests.into());
        let mut lists = Lists::default();
        self.read_from(from, &mut |reader, _| {
            reader.scan(&all, &COLUMNS, Some(&Predicate::HasFailedResponse), &mut |view, rows| {
                for (row, has_failed) in failed_responses::classes(view, rows) {
                    let record = Occurrence::of(view, row);
                    lists.add(view.service(row), group_of(has_failed), [record].into_iter());
                }
            })
        })?;
        Ok(self.risen(lists, from).collect())
    }

    fn risen(&self, lists: Lists, from: UnixNanos) -> impl Iterator<Item = Risen> {
        let lists = lists.into_sorted();
        lists.filter_map(move |(service, _, records)| {
            Risen::of(self, &service, records, (from, FAILURE_FACTOR_MIN)).ok()
        })
    }

    /// Reads all periods from a time on, in as few stretches as possible.
    fn read_from(&mut self, from: UnixNanos, read: &mut Read<'_>) -> Result<(), ReadError> {
        let Periods { range, others, is_baseline_given } = self.periods;
        if *is_baseline_given {
            return others.iter().chain([range]).try_for_each(|period| self.read(period, read));
        }
        let start = others.last().map_or(range.start, |oldest| oldest.start);
        self.read(&(start.max(from)..range.end), read)
    }

    fn read(&mut self, period: &Range<UnixNanos>, read: &mut Read<'_>) -> Result<(), ReadError> {
        let cancelled = || self.reader.is_cancelled();
        let times = (Some(period.start), Some(period.end));
        let reader = Reader::new(self.reader.snapshot(), &cancelled, times);
        read(&reader, self.predicate)?;
        self.coverage.add_failures(reader.coverage().failures);
        Ok(())
    }
}

/// Gives each request to one list, and drops the lists that have not risen without it. A short list
/// with few usual records comes first, so that a rare fault keeps its own requests.
fn apart(mut lists: Vec<Risen>, from: UnixNanos) -> Vec<Risen> {
    let size =
        |list: &Risen| USUAL_WEIGHT * list.usual_in(&list.window) + list.records.len() as f64;
    lists.sort_by(|one, other| size(one).total_cmp(&size(other)));
    let mut taken: HashSet<u64, ahash::RandomState> = HashSet::default();
    let mut kept = Vec::new();
    for mut list in lists {
        let before = within(&list.records, &list.window).len();
        list.records.retain(|record| {
            record.time >= from && record.request.is_none_or(|it| !taken.contains(&it))
        });
        let left = within(&list.records, &list.window).len() as f64;
        let expected = list.usual_in(&list.window);
        if left == before as f64 || left > expected + 3.0 * expected.sqrt() {
            taken.extend(list.records.iter().filter_map(|record| record.request));
            kept.push(list);
        }
    }
    kept
}

/// Reads the records that match a predicate.
type Read<'r> = dyn FnMut(&Reader<'_>, &Predicate) -> Result<(), ReadError> + 'r;

fn within<'r>(records: &'r [Occurrence], period: &Range<UnixNanos>) -> &'r [Occurrence] {
    let first = |time| records.partition_point(|record| record.time < time);
    &records[first(period.start)..first(period.end)]
}

/// The periods that the range is compared with, the newest first. With little before the range,
/// its first quarter is the last of them.
fn baselines(periods: &Periods) -> Vec<Range<UnixNanos>> {
    let Range { start, end } = periods.range;
    let quarter_ns = end.since(start) / 4;
    let earlier_ns: i64 = periods.others.iter().map(|it| it.end.since(it.start)).sum();
    let is_short = !periods.is_baseline_given && earlier_ns < quarter_ns;
    let own = is_short.then(|| start..start.saturating_add_signed(quarter_ns));
    periods.others.iter().cloned().chain(own).collect()
}

impl Risen {
    /// Compares the rate of some records with that of each baseline from a time on. Returns the
    /// records if it has not risen.
    fn of(
        counter: &Counter<'_, impl BulkReader>,
        service: &str,
        mut records: Vec<Occurrence>,
        (from, factor_min): (UnixNanos, f64),
    ) -> Result<Risen, Vec<Occurrence>> {
        let Counter { periods, traffic, of_many, .. } = *counter;

        // The records of one request come together, which would look like a burst.
        let mut seen = HashSet::<u64, ahash::RandomState>::default();
        records.retain(|record| record.request.is_none_or(|request| seen.insert(request)));
        let judged = within(&records, &periods.range);
        let difference_min = EVIDENCE_MIN + (of_many - FEW_LISTS.ln()).max(0.0);
        let test = |(at, baseline): (usize, Range<UnixNanos>)| {
            let usual = within(&records, &baseline).len() as f64 + 0.5;
            let rate = usual / baseline.end.since(baseline.start).max(1) as f64;
            let factor_min = if at == 0 { factor_min } else { OLDER_FACTOR_MIN };
            let (window, _) = busiest(judged, rate, factor_min)?;

            // All kinds of records become more frequent after a pause.
            let growth = Some(traffic.growth(&baseline, &window)).filter(|it| it.is_finite())?;
            let rate = rate * growth;
            let (window, evidence) = busiest(judged, rate, factor_min)?;

            // A short baseline may lack the records by chance.
            let [before, during] = [&baseline, &window].map(|time| Share {
                marks: within(&records, time).len() as f64,
                trials: time.end.since(time.start).max(LENGTH_MIN_NS) as f64 / TRIAL_NS,
            });
            let differs = before.evidence_of(during) >= difference_min;
            let has_risen = differs && evidence >= EVIDENCE_MIN + of_many;
            has_risen.then_some((window, evidence, baseline.start, rate))
        };
        let all = baselines(periods).into_iter().enumerate().filter(|(_, it)| it.start >= from);
        // A baseline that has the trouble too shows only a part of it.
        let best = all
            .filter_map(test)
            .reduce(|newer, older| if older.1 > 2.0 * newer.1 { older } else { newer });
        let Some((window, evidence, baseline_start, usual_rate)) = best else {
            return Err(records);
        };
        Ok(Risen {
            service: service.to_owned(),
            name: None,
            is_of_failures: true,
            records,
            window,
            evidence,
            baseline_start,
            usual_rate,
        })
    }

    /// How many of its records a time usually has.
    fn usual_in(&self, time: &Range<UnixNanos>) -> f64 {
        self.usual_rate * time.end.since(time.start) as f64
    }

    /// Whether both have most of their time in common.
    pub(super) fn is_simultaneous(&self, other: &Risen) -> bool {
        let [one, other] = [&self.window, &other.window];
        let shared_ns = one.end.min(other.end).since(one.start.max(other.start));
        shared_ns > one.end.max(other.end).since(one.start.min(other.start)) / 2
    }

    fn new_errors(periods: &Periods, service: String, records: Vec<Occurrence>) -> Risen {
        let window = periods.range.clone();
        let baseline_start = window.start;
        Risen {
            service,
            name: None,
            is_of_failures: true,
            evidence: records.len() as f64,
            records,
            window,
            baseline_start,
            usual_rate: 0.0,
        }
    }
}

/// The stretch in which some records are most clearly above a rate per nanosecond, and the
/// logarithm of its likelihood ratio (Kulldorff, "A spatial scan statistic", 1997).
fn busiest(records: &[Occurrence], rate: f64, factor_min: f64) -> Option<(Range<UnixNanos>, f64)> {
    let of_factor = |factor: f64| {
        let mut best = (0.0, 0..0);
        let mut sum = 0.0;
        let mut first = 0;
        for (at, record) in records.iter().enumerate() {
            sum -= (factor - 1.0) * rate * record.time.since(records[at.max(1) - 1].time) as f64;
            if sum <= 0.0 {
                sum = 0.0;
                first = at;
            }
            sum += factor.ln();
            if sum > best.0 {
                best = (sum, first..at + 1);
            }
        }
        let stretch = &records[best.1];
        let window = stretch.first()?.time..stretch.last()?.time.saturating_add_signed(1);
        let expected = rate * window.end.since(window.start).max(LENGTH_MIN_NS) as f64;
        let count = stretch.len() as f64;
        let evidence = count * (count / expected).ln() - (count - expected);
        // The best of many short stretches has more evidence by chance.
        let choice = (records.len() as f64 / count).ln() + (count - 1.0).recip().min(1e3) * 4.0;
        (count >= factor_min * expected).then_some((window, evidence - choice))
    };
    // Each factor finds the rises near it.
    [3.0, 30.0, 1.75]
        .into_iter()
        .filter(|factor| *factor >= factor_min)
        .filter_map(of_factor)
        .reduce(|one, other| if other.1 > one.1 { other } else { one })
}
