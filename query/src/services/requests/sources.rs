//! Chooses the source of the requests of each service.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::Signal;
use needle_storage::model::failure::IS_FAILURE;
use needle_storage::predicate::{Comparison, Field, IdKind, IdTest, Predicate};
use needle_storage::{FoundRecords, ReadError, Search};

use super::access_rollup::{LineQuery, Lines};
use super::by_service::of_services;
use super::windows::windows;
use super::{Batch, Census, Count, Sent, entry_spans, log_ids, served_spans};
use crate::response::RequestSource;
use crate::rollups::reader::Reader;

/// So many requests show the failures of a service, also in a sample.
const CONCLUSIVE_MIN: u64 = 10_000;
/// The number of logs whose spans are looked up.
const PROBES: usize = 9;

/// Where the requests of some services are.
#[derive(Debug, Default)]
pub(super) struct Sources {
    pub(super) by_service: BTreeMap<String, RequestSource>,
    /// The access lines that are requests, with the services that they are requests of.
    pub(super) lines: Vec<(Lines, BTreeSet<String>)>,
    /// The services whose server spans are not their requests.
    pub(super) sampled: BTreeSet<String>,
    /// Names the services whose access lines differ from the spans that are their requests.
    pub(super) note: Option<String>,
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

/// Whether logs have many more requests than spans. The ends of a time range and untraced health
/// checks make smaller differences.
fn are_many_more(of_logs: Count, of_spans: Count) -> bool {
    of_logs.all > 2 * of_spans.all + 2
}

/// Whether the requests of spans are only a sample of those in logs.
fn is_sample(of_spans: Count, of_logs: Count) -> bool {
    are_many_more(of_logs, of_spans) && of_logs.failed >= of_spans.failed
}

/// Whether access lines show failed requests that have no span. This does not hold for ids, because
/// a request that succeeds may log an error.
fn lacks_failures(of_spans: Count, lines: Count) -> bool {
    let margin = if of_spans.failed == 0 { 0 } else { of_spans.all / 10 };
    lines.all > of_spans.all + margin && lines.failed > of_spans.failed
}

/// Whether access lines are of the same requests as some spans, and show failures that these do not
/// state. A span may lack both its status and the code of its response.
fn hides_failures(of_spans: Count, lines: Count) -> bool {
    lines.all + of_spans.all / 10 >= of_spans.all && lines.failed > 2 * of_spans.failed
}

/// The failed spans that are no calls.
fn failed_work() -> Predicate {
    let calls = ["client", "producer"];
    let calls = calls.map(|kind| Predicate::compare(Field::SpanKind, Comparison::Equal, kind));
    Predicate::And(vec![IS_FAILURE.clone(), Predicate::Not(Box::new(Predicate::Or(calls.into())))])
}

/// The records with a request id or a trace id.
pub(crate) fn has_id() -> Predicate {
    Predicate::Or([IdKind::Request, IdKind::Trace].map(Predicate::HasId).into())
}

/// The note for the services whose access lines have more failures than their spans, or many more
/// requests.
fn note_on_lines(spans: &Counts, lines: &Counts) -> Option<String> {
    let named = |(name, spans): (&String, &Count)| {
        let lines =
            lines.get(name).filter(|it| it.failed > spans.failed || are_many_more(**it, *spans))?;
        Some(format!(
            "{name} ({} of {} lines failed, {} of {} spans)",
            lines.failed, lines.all, spans.failed, spans.all
        ))
    };
    let services = Vec::from_iter(spans.iter().filter_map(named)).join(", ");
    (!services.is_empty()).then(|| {
        format!(
            "spans count as requests, although the access lines differ: {services}; \
             `kind:log status>=500` finds the failed lines"
        )
    })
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
    let with_lines = finder.services(|_, sent| sent.logs.all >= sent.served.all.max(1));
    let inbound = finder.count_lines(Lines::Inbound, with_lines)?;
    let mut spans = finder.count_spans(&inbound)?;
    let mut later = finder.later_sources(spans.clone(), &inbound)?;
    later.extend(finder.with_lines_of_failures(&inbound)?.map(|it| (it, RequestSource::LogIds)));
    spans.retain(|name, _| !later.contains_key(name));
    let note = note_on_lines(&spans, &inbound);
    let may_use = |name: &str, source| later.get(name).is_none_or(|it| *it == source);
    let sampled = finder.services(|name, sent| sent.served.all > 0 && later.contains_key(name));
    let mut sources = Sources { sampled, note, ..Sources::default() };
    let traced = finder.services(|name, sent| sent.served.all > 0 && !later.contains_key(name));
    sources.by_service.extend(traced.into_iter().map(|name| (name, RequestSource::ServerSpans)));

    let mut take_from = |source, names: BTreeSet<String>, sources: &mut Sources| {
        finder.list(source, &names, &mut |batch| {
            let found = batch.iter().filter(|(_, requests)| !requests.is_empty());
            sources.by_service.extend(found.map(|(name, _)| (name.clone(), source)));
            take(batch)
        })
    };
    let with_entries = finder.services(|name, sent| {
        sent.possible_entries && sent.served.all == 0 && !later.contains_key(name)
    });
    take_from(RequestSource::EntrySpans, with_entries, &mut sources)?;

    let open = |sources: &Sources, source| {
        finder.services(|name, sent| {
            sent.logs.all > 0 && !sources.by_service.contains_key(name) && may_use(name, source)
        })
    };
    let mut writers = open(&sources, RequestSource::AccessLines);
    writers.retain(|name| inbound.contains_key(name));
    sources.add_lines(Lines::Inbound, writers);
    let gateways = finder.count_lines(Lines::All, open(&sources, RequestSource::AccessLines))?;
    sources.add_lines(Lines::All, gateways.into_keys().collect());
    take_from(RequestSource::LogIds, open(&sources, RequestSource::LogIds), &mut sources)?;
    Ok(sources)
}

/// The requests of the services that have any.
type Counts = BTreeMap<String, Count>;

struct Finder<'f, 'r> {
    reader: &'f Reader<'r>,
    census: &'f Census,
}

impl Finder<'_, '_> {
    fn services(&self, is_wanted: impl Fn(&str, &Sent) -> bool) -> BTreeSet<String> {
        let wanted = self.census.iter().filter(|(name, sent)| is_wanted(name, sent));
        wanted.map(|(name, _)| name.clone()).collect()
    }

    /// The requests by spans of the services whose logs may take their place.
    fn count_spans(&self, lines: &Counts) -> Result<Counts, ReadError> {
        let with_entries = self.services(|name, sent| {
            let has_logs = lines.contains_key(name) || sent.logs.failed > 0;
            sent.possible_entries && sent.served.all == 0 && has_logs
        });
        let mut spans = self.count(RequestSource::EntrySpans, &with_entries)?;
        let served = self.census.iter().filter(|(_, sent)| sent.served.all > 0);
        spans.extend(served.map(|(name, sent)| (name.clone(), sent.served)));
        Ok(spans)
    }

    /// The services whose spans are only a sample, with the source that takes their place.
    fn later_sources(
        &self,
        mut chosen: Counts,
        lines: &Counts,
    ) -> Result<BTreeMap<String, RequestSource>, ReadError> {
        let mut later = BTreeMap::new();
        for (name, spans) in &mut chosen {
            // No access line stands for a message.
            let lines = lines.get(name).filter(|_| !self.census[name].has_failed_consumer);
            let Some(&lines) = lines else { continue };
            let (probed, wanted) = if lines.failed > 0 {
                (Predicate::HasFailedResponse, failed_work())
            } else {
                (Predicate::All, Predicate::All)
            };
            let tests = [is_sample, lacks_failures, hides_failures];
            if tests.iter().any(|differs| differs(*spans, lines))
                && !self.are_traced(name, vec![probed, Lines::Inbound.predicate()], &wanted)?
            {
                *spans = lines;
                later.insert(name.clone(), RequestSource::AccessLines);
            }
        }
        // To count ids reads all logs of a service, so it needs a sign of hidden failures.
        let with_ids = self.services(|name, &Sent { logs, .. }| {
            chosen.get(name).is_some_and(|&requests| {
                let are_few = requests.all < CONCLUSIVE_MIN.max(logs.failed);
                are_few && logs.failed > requests.failed && is_sample(requests, logs)
            })
        });
        let mut untraced = BTreeSet::new();
        for name in with_ids {
            if !self.are_traced(&name, vec![IS_FAILURE.clone(), has_id()], &Predicate::All)? {
                untraced.insert(name);
            }
        }
        let ids = self.count(RequestSource::LogIds, &untraced)?.into_iter();
        let ids = ids.filter(|(name, ids)| is_sample(chosen[name], *ids));
        later.extend(ids.map(|(name, _)| (name, RequestSource::LogIds)));
        Ok(later)
    }

    /// The services without spans that write an access line only for a request that fails, as
    /// Fastify does. Their ids show many more requests.
    fn with_lines_of_failures(
        &self,
        lines: &Counts,
    ) -> Result<impl Iterator<Item = String>, ReadError> {
        let doubtful = self.services(|name, sent| {
            let only_fail = |it: &Count| it.failed == it.all && are_many_more(sent.logs, *it);
            sent.served.all == 0 && !sent.possible_entries && lines.get(name).is_some_and(only_fail)
        });
        let mut ids = self.count(RequestSource::LogIds, &doubtful)?;
        ids.retain(|name, ids| are_many_more(*ids, lines[name]));
        Ok(ids.into_keys())
    }

    /// Whether most of the first matching logs of a service have a `wanted` span of it in their
    /// trace. Then they are of jobs, or of requests that began before the time range. The spans of
    /// the last logs may still be on their way.
    fn are_traced(
        &self,
        service: &str,
        mut tests: Vec<Predicate>,
        wanted: &Predicate,
    ) -> Result<bool, ReadError> {
        let Reader { snapshot, cancelled, start, end, .. } = *self.reader;
        let own = of_services(&BTreeSet::from([service.to_owned()]));
        tests.extend([Predicate::Signal(Signal::Logs), own.clone()]);
        let predicate = Predicate::And(tests);
        let first = Search { predicate, start, end, ascending: true, after: None, limit: PROBES };
        let FoundRecords { records: logs, coverage, .. } =
            snapshot.search_headers(&first, cancelled)?;
        self.reader.add_failures(coverage);
        let traces = logs.iter().filter_map(|log| log.common().trace_id);
        let mut traced = 0;
        for trace in traces.filter_map(|id| IdTest::of(IdKind::Trace, &id.to_string())) {
            let spans = vec![
                Predicate::Id(trace),
                Predicate::Signal(Signal::Spans),
                own.clone(),
                wanted.clone(),
            ];
            let (count, coverage) =
                snapshot.count(&Predicate::And(spans), None, None, cancelled)?;
            self.reader.add_failures(coverage);
            traced += usize::from(count > 0);
        }
        Ok(2 * traced > logs.len())
    }

    fn count_lines(&self, lines: Lines, services: BTreeSet<String>) -> Result<Counts, ReadError> {
        LineQuery { services: &services, lines, predicate: &Predicate::All }.count(self.reader)
    }

    fn count(&self, source: RequestSource, names: &BTreeSet<String>) -> Result<Counts, ReadError> {
        let mut counts = Counts::new();
        self.list::<ReadError>(source, names, &mut |batch| {
            for (name, requests) in batch.into_iter().filter(|(_, it)| !it.is_empty()) {
                let count = counts.entry(name).or_default();
                requests.iter().for_each(|request| count.add_part(Count::single(request.failed)));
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
        let signal = if is_of_spans { Signal::Spans } else { Signal::Logs };
        let mut conditions = vec![Predicate::Signal(signal), of_services(names)];

        // The windows need only an upper bound, which is counted without the columns of ids.
        let records_max = names.iter().map(|name| self.census[name].records).sum();
        let windows = windows(self.reader, &Predicate::And(conditions.clone()), records_max)?;

        conditions.extend((!is_of_spans).then(has_id));
        let records = Predicate::And(conditions);
        let within = if is_of_spans { entry_spans::within } else { log_ids::within };
        for window in windows {
            take(within(self.reader, &records, window)?)?;
        }
        Ok(())
    }
}
