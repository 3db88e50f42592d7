//! Finds journeys that contain a matching record. Each journey is listed once, on the page of its
//! newest match.

use std::collections::HashSet;

use needle_storage::model::{CanonicalId, Record, RecordId, UnixNanos};
use needle_storage::predicate::{IdTest, Predicate};
use needle_storage::{Coverage, ReadError, Search};

pub(crate) use crate::journey::SearchReader;
use crate::journey::{self, JourneyOutline};
use crate::limits::{JOURNEYS_LIMIT_MAX, JOURNEYS_SCAN_RECORDS};
use crate::response::{Journey, JourneySummary, JourneysAnswer, Order};
use crate::stitch::{StitchOptions, ids_of_record};
use crate::{cursor, first_error, search};

/// The journeys of the records that `wanted` finds, newest first: at most `wanted.limit`, starting
/// after `wanted.after`.
pub(crate) fn find(
    read: &impl SearchReader,
    wanted: &Search,
    now: UnixNanos,
) -> Result<JourneysAnswer, ReadError> {
    let limit = wanted.limit.min(JOURNEYS_LIMIT_MAX);
    let mut page = SearchPage {
        read,
        wanted,
        now,
        seen: HashSet::new(),
        journeys: Vec::new(),
        coverage: Coverage::default(),
        without_id: 0,
    };
    let mut after = wanted.after;
    let mut next_cursor = None;
    'pages: loop {
        let found = read.search(&Search {
            after,
            limit: JOURNEYS_SCAN_RECORDS,
            ascending: false,
            ..wanted.clone()
        })?;
        page.cover(&found.coverage);
        for record in &found.records {
            if page.journeys.len() == limit {
                next_cursor = after.map(|place| cursor::of_record(Order::Descending, place));
                break 'pages;
            }
            page.take(record)?;
            after = Some(place_of(record));
        }
        if !found.more || found.records.is_empty() {
            break;
        }
    }
    let mut completeness = search::completeness(&page.coverage);
    if page.without_id > 0 {
        completeness.reasons.push(format!(
            "{} matching records have no id, so they belong to no journey",
            page.without_id
        ));
    }
    Ok(JourneysAnswer { journeys: page.journeys, next_cursor, notes: Vec::new(), completeness })
}

struct SearchPage<'a, R> {
    read: &'a R,
    wanted: &'a Search,
    now: UnixNanos,
    /// Ids of the journeys that were already found.
    seen: HashSet<CanonicalId>,
    journeys: Vec<JourneySummary>,
    coverage: Coverage,
    without_id: usize,
}

impl<R: SearchReader> SearchPage<'_, R> {
    /// Adds the journey of a record, unless it is on this page or on an earlier one.
    fn take(&mut self, record: &Record) -> Result<(), ReadError> {
        let ids = ids_of_record(record);
        let Some(id) = opening_id(record) else {
            self.without_id += 1;
            return Ok(());
        };
        if ids.iter().any(|id| self.seen.contains(id)) {
            return Ok(());
        }
        let options = StitchOptions { inferred: true, corrected: false, now: self.now };
        let Some(JourneyOutline { journey, .. }) = journey::outline(self.read, &id, options, 0)?
        else {
            return Ok(());
        };
        let ids = ids_of(&journey);
        let is_on_earlier_page =
            self.wanted.after.is_some() && self.newest_match(&ids)? != Some(place_of(record));
        if !is_on_earlier_page {
            self.journeys.push(summary(self.read, &journey, &ids)?);
        }
        self.seen.extend(ids);
        Ok(())
    }

    /// The position of the newest match in a journey, which decides on which page the journey is
    /// listed.
    fn newest_match(
        &mut self,
        ids: &[CanonicalId],
    ) -> Result<Option<(UnixNanos, RecordId)>, ReadError> {
        let carries = |id: &CanonicalId| Predicate::Id(IdTest::of_id(id.clone()));
        let in_journey = Predicate::Or(ids.iter().map(carries).collect());
        let predicate = Predicate::And(vec![self.wanted.predicate.clone(), in_journey]);
        let found = self.read.search(&Search {
            predicate,
            after: None,
            limit: 1,
            ascending: false,
            ..self.wanted.clone()
        })?;
        self.cover(&found.coverage);
        Ok(found.records.first().map(place_of))
    }

    fn cover(&mut self, coverage: &Coverage) {
        self.coverage.shards_searched = self.coverage.shards_searched.max(coverage.shards_searched);
        for failure in &coverage.failures {
            if !self.coverage.failures.contains(failure) {
                self.coverage.failures.push(failure.clone());
            }
        }
    }
}

fn place_of(record: &Record) -> (UnixNanos, RecordId) {
    (record.common().time, record.common().record_id)
}

/// The id that opens the journey of a record: its trace id, or else its first valid request id.
pub(crate) fn opening_id(record: &Record) -> Option<String> {
    let common = record.common();
    let request = || common.request_ids.iter().find(|id| CanonicalId::of(id).is_some()).cloned();
    common.trace_id.map(|trace_id| trace_id.to_string()).or_else(request)
}

/// The ids that identify a journey. Hubs do not, because they belong to many journeys.
pub(crate) fn ids_of(journey: &Journey) -> Vec<CanonicalId> {
    let hubs: HashSet<CanonicalId> =
        journey.hubs.iter().filter_map(|hub| CanonicalId::of(&hub.id)).collect();
    let traces = journey.trace_ids.iter().map(|trace_id| CanonicalId::of_trace(*trace_id));
    let requests = journey
        .request_ids
        .iter()
        .filter_map(|id| CanonicalId::of(id))
        .filter(|id| !hubs.contains(id));
    let mut ids: Vec<CanonicalId> = traces.chain(requests).collect();
    // A journey that was opened by the id of a hub is identified by it.
    ids.extend(CanonicalId::of(&journey.id).filter(|id| !ids.contains(id)));
    ids
}

/// One line of a list, of a journey that has these ids.
pub(crate) fn summary(
    read: &impl SearchReader,
    journey: &Journey,
    ids: &[CanonicalId],
) -> Result<JourneySummary, ReadError> {
    let summary = summary_without_error(journey);
    let first_error = if summary.errors > 0 { first_error::of(read, journey, ids)? } else { None };
    Ok(JourneySummary { first_error, ..summary })
}

/// The same without the first error, which needs another search.
pub(crate) fn summary_without_error(journey: &Journey) -> JourneySummary {
    let root =
        journey.nodes.iter().find(|node| node.depth == 0 && node.is_span).or(journey.nodes.first());
    let total = |count: fn(&crate::response::JourneyService) -> usize| {
        journey.services.iter().map(count).sum()
    };
    JourneySummary {
        id: journey.id.clone(),
        start: journey.start,
        duration_ns: journey.end.since(journey.start),
        root: root.map_or_else(String::new, |node| {
            format!("{} {}", node.service, node.name).trim().to_owned()
        }),
        services: journey.services.iter().map(|service| service.name.clone()).collect(),
        spans: total(|service| service.spans),
        logs: total(|service| service.logs),
        errors: total(|service| service.errors),
        first_error: None,
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::FoundRecords;
    use needle_storage::model::SpanKind;

    use super::*;
    use crate::stitch::tests::builder::{Shop, at, trace};

    impl SearchReader for Shop {
        fn search(&self, search: &Search) -> Result<FoundRecords, ReadError> {
            let mut records: Vec<Record> = self
                .records
                .iter()
                .filter(|record| holds(&search.predicate, record))
                .cloned()
                .collect();
            records.sort_by_key(|record| std::cmp::Reverse(place_of(record)));
            records.retain(|record| search.after.is_none_or(|after| place_of(record) < after));
            let more = records.len() > search.limit;
            records.truncate(search.limit);
            Ok(FoundRecords { records, more, coverage: Coverage::default() })
        }
    }

    fn holds(predicate: &Predicate, record: &Record) -> bool {
        match predicate {
            Predicate::All => true,
            Predicate::And(all) => all.iter().all(|predicate| holds(predicate, record)),
            Predicate::Or(any) => any.iter().any(|predicate| holds(predicate, record)),
            Predicate::Id(test) => test.ids.iter().any(|id| ids_of_record(record).contains(id)),
            other => panic!("not needed here: {other:?}"),
        }
    }

    fn all(limit: usize, after: Option<(UnixNanos, RecordId)>) -> Search {
        Search { predicate: Predicate::All, start: None, end: None, ascending: false, after, limit }
    }

    /// Seven journeys with interleaved records, one journey with two traces, and a log without an
    /// id.
    fn shop() -> Shop {
        let mut shop = Shop::default();
        for round in 0..3 {
            for n in 1..=7 {
                shop.span(
                    "web",
                    SpanKind::SERVER,
                    u64::from(n) + round * 10,
                    0,
                    round as i64 * 100 + i64::from(n),
                    400,
                )
                .of_trace(n);
            }
        }
        shop.span("web", SpanKind::SERVER, 99, 0, 50, 60).of_trace(9).request("r-7f3a9c1e");
        shop.log("auth", 500, "")
            .request("r-7f3a9c1e")
            .log("cart", 501, "")
            .request("r-7f3a9c1e")
            .of_trace(3)
            .log("cron", 502, "nothing");
        shop
    }

    #[test]
    fn pages_list_every_journey_once_newest_first() {
        let shop = shop();
        let mut listed = Vec::new();
        let mut after = None;
        loop {
            let page = find(&shop, &all(2, after), at(0)).expect("memory does not fail");
            assert!(page.journeys.len() <= 2);
            listed.extend(page.journeys.into_iter().map(|journey| journey.id));
            let Some(next) = page.next_cursor else { break };
            after = Some(cursor::to_record(Order::Descending, &next).expect("our own"));
        }
        let expected: Vec<String> = [3, 7, 6, 5, 4, 2, 1].map(|n| trace(n).to_string()).into();
        assert_eq!(listed, expected);
    }

    #[test]
    fn a_journey_has_a_summary() {
        let page = find(&shop(), &all(1, None), at(0)).expect("memory does not fail");
        let journey = &page.journeys[0];
        assert_eq!((journey.root.as_str(), journey.spans, journey.logs), ("web web 3", 4, 2));
        assert_eq!(journey.services, ["web", "auth", "cart"]);
        assert!(page.completeness.reasons[0].starts_with("1 matching records have no id"));
    }
}
