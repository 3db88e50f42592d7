//! Chooses the source of the requests of each service.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::ReadError;
use needle_storage::model::Signal;
use needle_storage::predicate::{IdKind, Predicate};

use super::access_rollup::{LineQuery, Lines};
use super::by_service::of_services;
use super::windows::windows;
use super::{Batch, Census, entry_spans, log_ids, served_spans};
use crate::response::RequestSource;
use crate::rollups::reader::Reader;

/// With fewer requests, sampled spans may lack all failures of a service.
const SAMPLE_MIN: u64 = 100;

/// Where the requests of some services are.
#[derive(Debug, Default)]
pub(super) struct Sources {
    pub(super) by_service: BTreeMap<String, RequestSource>,
    /// The access lines that are requests, with the services that they are requests of.
    pub(super) lines: Vec<(Lines, BTreeSet<String>)>,
    /// The services whose logs have taken the place of their spans.
    pub(super) sampled: BTreeSet<String>,
}

impl Sources {
    /// Selects these lines. `None` if there are none.
    pub(super) fn access_lines(&self) -> Option<Predicate> {
        let of_writers = |(lines, writers): &(Lines, _)| {
            Predicate::And(vec![of_services(writers), lines.predicate()])
        };
        (!self.lines.is_empty()).then(|| Predicate::Or(self.lines.iter().map(of_writers).collect()))
    }

    /// Selects the server spans that are requests; with `failed`, those that failed.
    pub(super) fn server_spans(&self, failed: bool) -> Predicate {
        if self.sampled.is_empty() {
            return served_spans(failed);
        }
        let others = Predicate::Not(Box::new(of_services(&self.sampled)));
        Predicate::And(vec![served_spans(failed), others])
    }

    fn add_lines(&mut self, lines: Lines, writers: BTreeSet<String>) {
        self.by_service.extend(writers.iter().map(|it| (it.clone(), RequestSource::AccessLines)));
        self.lines.extend((!writers.is_empty()).then_some((lines, writers)));
    }
}

/// Whether logs have so many more requests than spans that these are only a sample. The ends of a
/// time range and untraced health checks make small differences.
fn is_clearly_more(of_logs: u64, of_spans: u64) -> bool {
    of_logs > of_spans + of_spans / 10
}

/// Receives the requests that no test of a single record can recognize.
type Take<'t, E> = &'t mut dyn FnMut(Batch) -> Result<(), E>;

/// Chooses the source of each service. Requests of entry spans and of ids in logs go to `take`.
pub(super) fn find<E: From<ReadError>>(
    reader: &Reader<'_>,
    census: &Census,
    take: Take<'_, E>,
) -> Result<Sources, E> {
    let finder = Finder { reader, census };
    let inbound = finder.count_lines(
        Lines::Inbound,
        finder.services(|_, sent| is_clearly_more(sent.logs, sent.served_spans)),
    )?;
    let mut sources = Sources { sampled: finder.sampled(&inbound)?, ..Sources::default() };
    let traced =
        finder.services(|name, sent| sent.served_spans > 0 && !sources.sampled.contains(name));
    sources.by_service.extend(traced.into_iter().map(|name| (name, RequestSource::ServerSpans)));

    let mut take_from = |source, names: BTreeSet<String>, sources: &mut Sources| {
        finder.list(source, &names, &mut |batch| {
            let found = batch.iter().filter(|(_, requests)| !requests.is_empty());
            sources.by_service.extend(found.map(|(name, _)| (name.clone(), source)));
            take(batch)
        })
    };
    let with_entries = finder.services(|name, sent| {
        sent.possible_entries && sent.served_spans == 0 && !sources.sampled.contains(name)
    });
    take_from(RequestSource::EntrySpans, with_entries, &mut sources)?;

    let open = |sources: &Sources| {
        finder.services(|name, sent| sent.logs > 0 && !sources.by_service.contains_key(name))
    };
    let writers = open(&sources).into_iter().filter(|name| inbound.contains_key(name));
    sources.add_lines(Lines::Inbound, writers.collect());
    let gateways = finder.count_lines(Lines::All, &open(&sources) - &sources.sampled)?;
    sources.add_lines(Lines::All, gateways.into_keys().collect());
    take_from(RequestSource::LogIds, open(&sources), &mut sources)?;
    Ok(sources)
}

/// The number of requests of the services that have any.
type Counts = BTreeMap<String, u64>;

struct Finder<'f, 'r> {
    reader: &'f Reader<'r>,
    census: &'f Census,
}

impl Finder<'_, '_> {
    fn services(&self, is_wanted: impl Fn(&str, &super::Sent) -> bool) -> BTreeSet<String> {
        let wanted = self.census.iter().filter(|(name, sent)| is_wanted(name, sent));
        wanted.map(|(name, _)| name.clone()).collect()
    }

    /// The services whose logs have clearly more requests than their spans.
    fn sampled(&self, lines: &Counts) -> Result<BTreeSet<String>, ReadError> {
        let with_entries = self.services(|name, sent| {
            let has_logs = lines.contains_key(name) || sent.error_logs > 0;
            sent.possible_entries && sent.served_spans == 0 && has_logs
        });
        let mut spans = self.count(RequestSource::EntrySpans, &with_entries)?;
        let served = self.census.iter().filter(|(_, sent)| sent.served_spans > 0);
        spans.extend(served.map(|(name, sent)| (name.clone(), sent.served_spans)));
        // To count ids reads all logs of a service, so it needs a sign of hidden failures.
        let with_ids = self.services(|name, sent| {
            let hides_errors = |of_spans: &u64| {
                is_clearly_more(sent.logs, *of_spans)
                    && (*of_spans < SAMPLE_MIN || *of_spans < sent.error_logs)
            };
            sent.error_logs > 0
                && !lines.contains_key(name)
                && spans.get(name).is_some_and(hides_errors)
        });
        let ids = self.count(RequestSource::LogIds, &with_ids)?;
        let is_sample = |name: &String, of_spans: &mut u64| {
            lines.get(name).or(ids.get(name)).is_some_and(|it| is_clearly_more(*it, *of_spans))
        };
        spans.retain(is_sample);
        Ok(spans.into_keys().collect())
    }

    fn count_lines(&self, lines: Lines, services: BTreeSet<String>) -> Result<Counts, ReadError> {
        LineQuery { services: &services, lines, predicate: &Predicate::All }.count(self.reader)
    }

    fn count(&self, source: RequestSource, names: &BTreeSet<String>) -> Result<Counts, ReadError> {
        let mut counts = Counts::new();
        self.list::<ReadError>(source, names, &mut |batch| {
            for (name, requests) in batch.into_iter().filter(|(_, it)| !it.is_empty()) {
                *counts.entry(name).or_default() += requests.len() as u64;
            }
            Ok(())
        })?;
        Ok(counts)
    }

    /// Lists the requests of some services by their entry spans, or else by the ids in their logs.
    fn list<E: From<ReadError>>(
        &self,
        source: RequestSource,
        names: &BTreeSet<String>,
        take: Take<'_, E>,
    ) -> Result<(), E> {
        let is_of_spans = source == RequestSource::EntrySpans;
        let records = if is_of_spans {
            vec![Predicate::Signal(Signal::Spans), of_services(names)]
        } else {
            let has_id = [IdKind::Request, IdKind::Trace].map(Predicate::HasId);
            vec![Predicate::Signal(Signal::Logs), of_services(names), Predicate::Or(has_id.into())]
        };
        let records = Predicate::And(records);
        let within = if is_of_spans { entry_spans::within } else { log_ids::within };
        let records_max = names.iter().map(|name| self.census[name].records).sum();
        for window in windows(self.reader, &records, records_max)? {
            take(within(self.reader, &records, window)?)?;
        }
        Ok(())
    }
}
