//! Reads the requests of the periods. Of a large period it reads three kinds:
//!
//! - those that begin in a sample of slices
//! - some of those that the counts have listed as failed or slow
//! - usual ones of the same services, if the slices have too few

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;

use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::{Comparison, Field, Predicate};
use needle_storage::{Coverage, ReadError, ReusableResults, Search};

use super::causes::{Periods, Request, Timeline};
use super::counts::{Counter, Counts, Member, Risen, Strata, Traffic};
use super::messages;
use super::requests::{Read, RequestReader};
use super::slices::{RecordCounter, Slice, Slicer};
use super::source::Source;
use crate::journey::bulk::BulkReader;
use crate::rollups::reader::Reader;
use crate::services::requests::{of_services, served_by_spans, served_spans};

/// The slices of the range, of the period before it, and of each older one.
const SLICES: [u64; 3] = [12, 6, 1];
/// A period is read whole if it has at most this part of the budget.
const WHOLE_PARTS: [u64; 3] = [1, 2, 12];
/// Otherwise its slices have this part.
const SLICED_PARTS: [u64; 3] = [8, 10, 60];
/// A period with as many records as the budget is read in up to so many slices.
const WHOLE_SLICES: u64 = 30;
/// So many different times of rises get slices of their own.
const TIMES_WITH_SLICES: usize = 4;
/// The strongest rise of each gets usual requests of its service, as do so many of all.
const RISES_WITH_USUAL: usize = 3;
/// A service or an operation needs so many usual requests in a period.
const USUAL_REQUESTS: usize = 24;
/// What is assumed before a slice has shown it.
const RECORDS_PER_MATCH: u64 = 16;

pub(super) struct Sample {
    pub(super) timeline: Timeline,
    pub(super) coverage: Coverage,
    /// Whether slices were left out at the deadline.
    pub(super) is_cut: bool,
}

struct Collector<'a, R> {
    source: &'a Source<'a, R>,
    reader: RequestReader<'a, R>,
    known_slices: ReusableResults<'a>,
    strata: &'a Strata,
    requests: Vec<Read>,
    /// The records of all journeys of slices so far, and the matches that have led to them.
    records: u64,
    matches: u64,
}

pub(super) fn sample(
    source: &Source<'_, impl BulkReader>,
    periods: Periods,
) -> Result<Sample, ReadError> {
    let Source { reader, predicate, budget, .. } = source;
    let mut coverage = Coverage::default();
    let mut slicers = Vec::new();
    for (at, period) in [&periods.range].into_iter().chain(&periods.others).enumerate() {
        let at = at.min(2);
        let mut counter = RecordCounter { reader: *reader, coverage: &mut coverage };
        let records = counter.count(&Predicate::All, period)?;
        slicers.push(match records <= budget.0 / WHOLE_PARTS[at] {
            true => Slicer::whole(period.clone(), records * WHOLE_SLICES / budget.0),
            false => Slicer::new(period.clone(), SLICES[at], budget.0 / SLICED_PARTS[at], records),
        });
    }
    let is_sampled = slicers.iter().any(|slicer| !slicer.is_whole());

    // A slice stands only for a time with its own traffic. One in a pause would find nothing.
    let traffic = is_sampled.then(|| Traffic::read(*reader, &periods, &mut coverage));
    let traffic = &traffic.transpose()?.unwrap_or_default();
    slicers.iter_mut().for_each(|slicer| slicer.divide_at(traffic.steps(&slicer.period())));

    let counts = Counter {
        reader: *reader,
        predicate,
        periods: &periods,
        traffic,
        of_many: 0.0,
        coverage: &mut coverage,
    }
    .count(is_sampled)?;
    let strata = Strata::of(&counts, &periods, |period| {
        slicers.iter().any(|it| it.is_whole() && it.period() == *period)
    });
    let mut rises = Vec::from_iter(&counts.risen);
    rises.sort_by(|one, other| other.evidence.total_cmp(&one.evidence));
    // One fault lets many counts rise at the same time.
    let is_first = |at: &usize| rises[..*at].iter().all(|other| !other.is_simultaneous(rises[*at]));
    let firsts = Vec::from_iter((0..rises.len()).filter(is_first).take(TIMES_WITH_SLICES));
    let windows = firsts.iter().map(|at| &rises[*at].window);
    slicers[0].divide_at(windows.flat_map(|window| [window.start, window.end]));
    let chosen = (0..rises.len()).filter(|at| *at < RISES_WITH_USUAL || firsts.contains(at));
    let rises = Vec::from_iter(chosen.map(|at| rises[at]));

    let reader = RequestReader::new(source, &counts.new_errors, coverage);
    let known_slices = source.reader.reusable("requests of slices", predicate);
    let mut all = Collector {
        source,
        reader,
        known_slices,
        strata: &strata,
        requests: Vec::new(),
        records: 0,
        matches: 0,
    };
    all.read_picks()?;
    // The periods take turns, so that each has a part of its slices at a deadline.
    let turns = slicers.iter().flat_map(|slicer| (0..slicer.buckets()).map(move |at| (at, slicer)));
    let mut turns = Vec::from_iter(turns);
    turns.sort_by_key(|(number, _)| number.reverse_bits());
    let mut unread = turns.len();
    for (number, slicer) in turns.into_iter().take_while(|_| !(source.is_late)()) {
        let records_per_match = all.records_per_match();
        let slice =
            slicer.slice(&mut all.reader.counter(), number, (predicate, records_per_match))?;
        all.read_slice(&slice, slicer.is_whole())?;
        unread -= 1;
    }
    for rise in rises.iter().filter(|_| unread == 0) {
        let baseline = slicers.get(1).filter(|it| !it.is_whole()).map(Slicer::period);
        let window = (!slicers[0].is_whole()).then(|| rise.window.clone());
        baseline.iter().chain(&window).try_for_each(|period| all.read_usual(rise, period))?;
    }
    let (timeline, coverage) = all.finish(periods, &counts)?;
    Ok(Sample { timeline, coverage, is_cut: unread > 0 })
}

impl<R: BulkReader> Collector<'_, R> {
    fn records_per_match(&self) -> u64 {
        match self.source.predicate {
            Predicate::All => 1,
            _ => self.records.checked_div(self.matches).unwrap_or(RECORDS_PER_MATCH).max(1),
        }
    }

    /// The records of a request that are members of strata, of the first list only.
    fn memberships<'s>(strata: &'s Strata, read: &Read) -> Vec<&'s Member> {
        let mut all =
            Vec::from_iter(read.request.records.iter().filter_map(|id| strata.members.get(id)));
        let first = all.iter().map(|member| member.list).min();
        all.retain(|member| Some(member.list) == first);
        all
    }

    /// Adds the requests that stand for the strata.
    fn read_picks(&mut self) -> Result<(), ReadError> {
        for mut read in self.reader.of_records(&self.strata.picks)? {
            let members = Self::memberships(self.strata, &read);
            let most =
                members.into_iter().max_by_key(|member| (member.stands_for.len(), member.time));
            if let Some(Member { stands_for, list, .. }) =
                most.filter(|it| !it.stands_for.is_empty())
            {
                read.request.time = stands_for[0].0;
                read.request.weight = stands_for.len() as f32;
                read.request.counted.clone_from(stands_for);
                read.request.list = Some(*list);
                self.requests.push(read);
            }
        }
        Ok(())
    }

    /// Adds the requests of a slice.
    fn read_slice(&mut self, slice: &Slice, is_whole: bool) -> Result<(), ReadError> {
        let found = self.reader.of_slice(slice, &self.known_slices)?;
        self.records += found.records;
        self.matches += found.matches;
        for mut read in found.requests {
            let request = &mut read.request;
            request.time = slice.stretched(request.time);
            request.weight = slice.weight();
            match Self::memberships(self.strata, &read).first() {
                // A pick stands for it.
                Some(_) if !is_whole => continue,
                Some(member) => {
                    read.request.counted = vec![(member.time, None)];
                    read.request.list = Some(member.list);
                }
                None => {}
            }
            self.requests.push(read);
        }
        Ok(())
    }

    /// Adds usual requests of the service or the operation of a rise, if a period has too few.
    fn read_usual(&mut self, rise: &Risen, period: &Range<UnixNanos>) -> Result<(), ReadError> {
        let service = self.reader.names.of(&rise.service);
        let operation = rise.name.as_deref().filter(|name| !name.contains("<id>"));
        let name = operation.map(|name| self.reader.names.of(name));
        let is_of_rise = |request: &&Request| {
            let mut visits = request.visits.iter().filter(|visit| visit.service == service);
            period.contains(&request.time)
                && visits.any(|it| name.is_none_or(|name| name == it.operation))
        };
        let known =
            Vec::from_iter(self.requests.iter().map(|read| &read.request).filter(is_of_rise));
        if known.iter().filter(|request| request.counted.is_empty()).count() >= USUAL_REQUESTS {
            return Ok(());
        }
        let known_weight: f32 = known.iter().map(|request| request.weight).sum();
        let has_spans =
            known.iter().flat_map(|it| &it.visits).any(|it| it.service == service && it.is_span);
        let mut tests = vec![
            self.source.predicate.clone(),
            of_services(&BTreeSet::from([rise.service.clone()])),
        ];
        let counts_spans = has_spans || name.is_some();
        tests.extend(counts_spans.then(|| served_spans(false)));
        tests
            .extend(operation.map(|name| Predicate::compare(Field::Name, Comparison::Equal, name)));
        let predicate = Predicate::And(tests);
        let mut count = self.reader.counter().count(&predicate, period)? as f32;
        let mut all = self.reader.of_records(&self.newest(predicate, period)?)?;

        // A server span stands for one request, but a request has several logs.
        if !counts_spans {
            let visits = all.iter().flat_map(|read| &read.request.visits);
            let records: u32 = visits.filter(|it| it.service == service).map(|it| it.records).sum();
            count /= (records as f32 / all.len() as f32).max(1.0);
        }

        let ids: HashSet<RecordId> =
            self.requests.iter().filter_map(|it| it.request.records.first().copied()).collect();
        all.retain(|read| {
            !ids.contains(&read.request.records[0])
                && Self::memberships(self.strata, read).is_empty()
        });
        all.sort_by_key(|read| read.request.records[0]);
        let weight = ((count - known_weight) / all.len() as f32).max(1.0);
        let step_ns = period.end.since(period.start) / all.len().max(1) as i64;
        for (at, mut read) in (0..).zip(all) {
            read.request.time = period.start.saturating_add_signed(at * step_ns + step_ns / 2);
            read.request.weight = weight;
            self.requests.push(read);
        }
        Ok(())
    }

    fn newest(
        &self,
        predicate: Predicate,
        period: &Range<UnixNanos>,
    ) -> Result<Vec<(RecordId, UnixNanos)>, ReadError> {
        let reader = self.source.reader;
        let search = Search {
            predicate,
            start: Some(period.start),
            end: Some(period.end),
            ascending: false,
            after: None,
            limit: USUAL_REQUESTS,
        };
        let found = reader.snapshot().search_headers(&search, &|| reader.is_cancelled())?;
        Ok(found.records.iter().map(|it| (it.common().record_id, it.common().time)).collect())
    }

    /// Tells the requests from the background journeys, as the list of journeys does.
    fn finish(self, periods: Periods, counts: &Counts) -> Result<(Timeline, Coverage), ReadError> {
        let Collector { source, mut reader, requests, .. } = self;
        let unserved = requests.iter().filter_map(|read| read.unserved.as_ref());
        let names =
            BTreeSet::from_iter(unserved.filter(|it| it.may_be_request).map(|it| &*it.service));
        let mut with_spans = BTreeSet::from_iter(names.into_iter().map(str::to_owned));
        if !with_spans.is_empty() {
            let cancelled = || source.reader.is_cancelled();
            let start =
                periods.others.iter().take(1).chain([&periods.range]).map(|it| it.start).min();
            let times = (start, Some(periods.range.end));
            with_spans = served_by_spans(
                &Reader::new(source.reader.snapshot(), &cancelled, times),
                &with_spans,
            )?;
        }
        let requests = requests.into_iter().map(|Read { request, unserved, .. }| {
            let is_background =
                unserved.is_some_and(|it| it.is_background(with_spans.contains(&*it.service)));
            Request { is_background, ..request }
        });
        let mut requests = Vec::from_iter(requests);
        let of_messages = messages::add_linked(source.reader, &mut reader.names, &mut requests)?;
        reader.coverage.add_failures(of_messages.failures);
        let mut timeline = Timeline::new(reader.names, requests, periods);
        timeline.counted_from = counts.from;
        timeline.single_errors = counts.single_errors;
        Ok((timeline, reader.coverage))
    }
}
