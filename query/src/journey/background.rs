//! Tells the journeys of requests from *background* journeys: polls, jobs, and logs beside them.
//!
//! A background journey stays within one service, and has no record that stands for a
//! request of that service.

use std::collections::{BTreeSet, HashMap};

use needle_sql::steps::Seeds;
use needle_storage::{Coverage, ReadError};

use super::bulk::{self, BulkJourney, BulkReader, Detail};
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
        self.read_sources(&journeys)?;
        let all = journeys.len();
        journeys.retain(|journey| self.kind_of(journey) == wanted);
        self.removed += (all - journeys.len()) as u64;
        Ok(journeys)
    }

    fn read_sources(&mut self, journeys: &[BulkJourney]) -> Result<(), ReadError> {
        let unserved = journeys.iter().filter_map(|journey| journey.unserved.as_ref());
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

    fn kind_of(&self, journey: &BulkJourney) -> JourneyKind {
        let has_spans = |service: &str| self.is_served_by_spans.get(service) == Some(&true);
        match &journey.unserved {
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
                self.read_sources(&journeys)?;
                journeys.iter().for_each(|journey| visit(journey, self.kind_of(journey)));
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
    let filter = KindFilter::new(None, reader, served_by_spans);
    let mut requests = 0;
    let mut background = 0;
    let coverage = filter.for_each(read, seeds, &mut |_, kind| match kind {
        JourneyKind::Background => background += 1,
        JourneyKind::Request => requests += 1,
    })?;
    let completeness = completeness(&coverage);
    Ok(JourneyCounts { requests, background, completeness, ..JourneyCounts::default() })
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
