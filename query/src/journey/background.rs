//! Tells the journeys of requests from *background* journeys: polls, jobs, and logs beside them.
//!
//! A background journey stays within one service, and has no record that stands for a
//! request of that service.

use std::collections::{BTreeSet, HashMap, HashSet};

use needle_sql::steps::Seeds;
use needle_storage::{Coverage, ReadError};

use super::bulk::{self, BulkJourney, BulkReader, Detail, JourneysById, Unserved};
use crate::limits::JOINED_OTHER_SEEDS_MAX;
use crate::output::completeness::completeness;
use crate::response::{JourneyCounts, JourneyKind};
use crate::rollups::reader::Reader;

/// Returns those of some services whose requests are their server and consumer spans.
type ServedBySpans = fn(&Reader<'_>, &BTreeSet<String>) -> Result<BTreeSet<String>, ReadError>;

/// Keeps the journeys of one kind, or all.
pub(crate) struct KindFilter<'r> {
    wanted: Option<JourneyKind>,
    /// Reads the time range that decides the source of requests.
    reader: Reader<'r>,
    served_by_spans: ServedBySpans,
    /// For each service so far, whether only its server and consumer spans are requests.
    is_served_by_spans: HashMap<String, bool, ahash::RandomState>,
    /// The number of journeys that it has removed.
    pub(super) removed: u64,
}

impl<'r> KindFilter<'r> {
    pub(crate) fn new(
        wanted: Option<JourneyKind>,
        reader: Reader<'r>,
        served_by_spans: ServedBySpans,
    ) -> KindFilter<'r> {
        KindFilter {
            wanted,
            reader,
            served_by_spans,
            is_served_by_spans: HashMap::default(),
            removed: 0,
        }
    }

    /// The wanted ones of some journeys.
    pub(super) fn keep(
        &mut self,
        mut journeys: Vec<BulkJourney>,
    ) -> Result<Vec<BulkJourney>, ReadError> {
        let Some(wanted) = self.wanted else { return Ok(journeys) };
        self.read_sources(journeys.iter().flat_map(|it| &it.unserved))?;
        let all = journeys.len();
        journeys.retain(|journey| self.kind_of(journey.unserved.as_ref()) == wanted);
        self.removed += (all - journeys.len()) as u64;
        Ok(journeys)
    }

    /// Prepares [`KindFilter::kind_of`] for some journeys.
    pub(crate) fn read_sources<'u>(
        &mut self,
        unserved: impl Iterator<Item = &'u Unserved>,
    ) -> Result<(), ReadError> {
        let services = unserved.filter(|it| it.may_be_request).map(|it| &*it.service);
        let unknown = services.filter(|name| !self.is_served_by_spans.contains_key(*name));
        let unknown = BTreeSet::from_iter(unknown.map(str::to_owned));
        if !unknown.is_empty() {
            let traced = (self.served_by_spans)(&self.reader, &unknown)?;
            let verdicts = unknown.iter().map(|name| (name.clone(), traced.contains(name)));
            self.is_served_by_spans.extend(verdicts);
        }
        Ok(())
    }

    pub(crate) fn kind_of(&self, unserved: Option<&Unserved>) -> JourneyKind {
        let has_spans = |service: &str| self.is_served_by_spans.get(service) == Some(&true);
        match unserved {
            Some(it) if it.is_background(has_spans(&it.service)) => JourneyKind::Background,
            _ => JourneyKind::Request,
        }
    }

    /// Visits all journeys of some seeds, each with its kind.
    pub(crate) fn for_each(
        mut self,
        read: &impl BulkReader,
        seeds: &Seeds,
        visit: &mut dyn FnMut(&BulkJourney, JourneyKind),
    ) -> Result<Coverage, ReadError> {
        let coverage =
            bulk::journeys::<ReadError>(read, seeds, Detail::Members, &mut |journeys| {
                self.read_sources(journeys.iter().flat_map(|it| &it.unserved))?;
                for journey in &journeys {
                    visit(journey, self.kind_of(journey.unserved.as_ref()));
                }
                Ok(())
            })?;
        Ok(self.finish(coverage))
    }

    /// Adds what it could not read to the coverage of an answer.
    pub(super) fn finish(self, mut coverage: Coverage) -> Coverage {
        coverage.add_failures(self.reader.coverage().failures);
        coverage
    }
}

/// Counts the journeys of some seeds by their kind.
pub(crate) fn count(
    read: &impl BulkReader,
    seeds: &Seeds,
    served_by_spans: ServedBySpans,
) -> Result<JourneyCounts, ReadError> {
    let cancelled = || read.is_cancelled();
    let reader = Reader::new(read.snapshot(), &cancelled, (seeds.start, seeds.end));
    let mut filter = KindFilter::new(None, reader, served_by_spans);
    let mut counts = JourneyCounts::default();
    let mut add = |kind, count| match kind {
        JourneyKind::Background => counts.background += count,
        JourneyKind::Request => counts.requests += count,
    };

    let PlainCounts { by_service, others, mut coverage } = count_plain(read, seeds)?;
    filter.read_sources(by_service.keys().flatten())?;
    for (unserved, count) in &by_service {
        add(filter.kind_of(unserved.as_ref()), *count);
    }
    coverage.include(filter.for_each(read, &others, &mut |_, kind| add(kind, 1))?);
    Ok(JourneyCounts { completeness: completeness(&coverage), ..counts })
}

/// The journeys of some seeds that id groups tell apart.
struct PlainCounts {
    /// Their number, by what decides their kind.
    by_service: HashMap<Option<Unserved>, u64, ahash::RandomState>,
    /// The seeds of all other journeys.
    others: Seeds,
    coverage: Coverage,
}

fn count_plain(read: &impl BulkReader, seeds: &Seeds) -> Result<PlainCounts, ReadError> {
    let Seeds { predicate, start, end } = seeds;
    let (count, _) = read.snapshot().count(predicate, *start, *end, &|| read.is_cancelled())?;
    if let Some(mut journeys) = JourneysById::around(read, (*start, *end), count)? {
        let mut counted = HashSet::<u32, ahash::RandomState>::default();
        let mut by_service = HashMap::default();
        let others = journeys.of_seeds(read, seeds, JOINED_OTHER_SEEDS_MAX, &mut |journey| {
            if counted.insert(journey.number) {
                *by_service.entry(journey.unserved).or_default() += 1;
            }
        })?;
        if let Some(others) = others {
            return Ok(PlainCounts { by_service, others, coverage: journeys.coverage });
        }
    }
    Ok(PlainCounts {
        by_service: HashMap::default(),
        others: seeds.clone(),
        coverage: Coverage::default(),
    })
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{SpanKind, Tenant};

    use super::*;
    use crate::language::Query;
    use crate::response::{Scope, SearchRequest};
    use crate::stitch::test_records::Shop;
    use crate::tests::test_store::TestStore;

    /// One request of each of four services, among journeys that are none.
    fn store() -> TestStore {
        let mut shop = Shop::default();
        shop.span("browser", SpanKind::CLIENT, 1, 0, 0, 9);
        shop.span("web", SpanKind::SERVER, 2, 1, 1, 8);
        shop.span("cron", SpanKind::INTERNAL, 3, 0, 0, 9).of_trace(2);
        shop.log("mail", 0, "sent").request("request-7f3a9c1e");
        shop.span("worker", SpanKind::CLIENT, 4, 0, 0, 9).of_trace(3);
        shop.span("worker", SpanKind::CONSUMER, 5, 4, 1, 8).of_trace(3);

        shop.span("web", SpanKind::INTERNAL, 6, 0, 0, 9).of_trace(4);
        shop.span("web", SpanKind::CLIENT, 7, 6, 1, 8).of_trace(4);
        shop.span("cron", SpanKind::PRODUCER, 8, 0, 0, 9).of_trace(5);
        shop.log("web", 0, "received").request("42");
        for poll in 10..110 {
            shop.span("worker", SpanKind::CLIENT, 9, 0, poll.into(), 200).of_trace(poll);
            shop.span("worker", SpanKind::CLIENT, 10, 9, poll.into(), 200).of_trace(poll);
        }
        TestStore::of_records(&shop.records)
    }

    /// The number of journeys on all pages.
    async fn listed(store: &TestStore, mut request: SearchRequest, by_duration: bool) -> u64 {
        let mut count = 0;
        loop {
            let page = match by_duration {
                true => store.engine().slowest_journeys(&Tenant::default(), request.clone()).await,
                false => store.engine().journeys(&Tenant::default(), request.clone()).await,
            };
            let page = page.unwrap();
            count += page.journeys.len() as u64;
            request.cursor = page.next_cursor;
            if request.cursor.is_none() {
                return count;
            }
        }
    }

    #[test]
    fn lists_and_counts_of_journeys_have_the_requests_of_the_service() {
        let store = store();
        let engine = store.engine();
        let tenant = Tenant::default();
        store.runtime.block_on(async {
            for (service, background) in [("web", 2), ("cron", 1), ("mail", 0), ("worker", 100)] {
                let query = Query::parse(&format!("service:{service} is:request")).unwrap();
                let request = SearchRequest { query, limit: 30, ..SearchRequest::default() };
                assert_eq!(engine.count(&tenant, request.clone()).await.unwrap().count, 1);

                let query = Query::parse(&format!("service:{service}")).unwrap();
                let scope = Scope { query: query.clone(), ..Scope::default() };
                let counts = engine.journey_counts(&tenant, scope).await.unwrap();
                assert_eq!([counts.requests, counts.background], [1, background], "{service}");
                for (only, expected) in [
                    (Some(JourneyKind::Request), 1),
                    (Some(JourneyKind::Background), background),
                    (None, 1 + background),
                ] {
                    let request = SearchRequest { query: query.clone(), only, ..request.clone() };
                    assert_eq!(listed(&store, request.clone(), false).await, expected);
                    assert_eq!(listed(&store, request, true).await, expected);
                }
            }
        });
    }
}
