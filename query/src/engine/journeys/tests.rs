use needle_storage::model::TraceId;

use super::*;
use crate::response::CompletenessState;
use crate::tests::test_store::{Row, TestStore};

fn span(trace: u8, second: u64) -> Row {
    Row {
        span: true,
        second,
        service: "till",
        severity: 0,
        text: "pay",
        duration_ns: 1_000,
        trace,
        request: None,
        attributes: Vec::new(),
    }
}

/// Spans of trace 1, and a log of another service for each.
fn rows(seconds: std::ops::Range<u64>, request: Option<&'static str>) -> Vec<Row> {
    let spans = seconds.map(|second| Row { request, ..span(1, second) });
    spans.flat_map(|span| [Row { span: false, service: "shelf", ..span.clone() }, span]).collect()
}

fn request(cursor: Option<&str>) -> JourneyRequest {
    let (id, cursor) = (TraceId([1; 16]).to_string(), cursor.map(str::to_owned));
    JourneyRequest { id, inferred: true, corrected: false, limit: Some(3), cursor }
}

impl TestStore {
    fn try_page(
        &self,
        engine: &QueryEngine,
        cursor: Option<&str>,
    ) -> Result<Option<Journey>, QueryError> {
        self.runtime.block_on(engine.journey(&Tenant::default(), request(cursor)))
    }

    fn page(&self, engine: &QueryEngine, cursor: Option<&str>) -> Journey {
        self.try_page(engine, cursor).expect("a page").expect("a journey")
    }

    /// The pages from a cursor on, as text. Each comes from the engine that `engine` returns.
    fn pages(&self, cursor: &str, engine: impl Fn() -> QueryEngine) -> Vec<String> {
        let first = self.page(&engine(), Some(cursor));
        let next = |page: &Journey| Some(self.page(&engine(), Some(page.next_cursor.as_ref()?)));
        let text = |mut page: Journey| {
            page.head.completeness.shards_searched = 0;
            format!("{page:?}")
        };
        std::iter::successors(Some(first), next).map(text).collect()
    }

    /// Deletes as another node does: the engine that has the journey is not told.
    fn delete(&self, id: &str) {
        let deleted = self.runtime.block_on(self.engine().delete(
            &Tenant::default(),
            crate::DeleteRequest::Id(id.to_owned()),
            None,
        ));
        assert!(deleted.expect("deleted").deleted > 0);
    }
}

#[test]
fn every_engine_continues_with_the_same_pages_whatever_arrived_or_moved() {
    let store = TestStore::of(&rows(100..112, None));
    let engine = store.engine();
    let cursor = store.page(&engine, None).next_cursor.expect("more pages");
    let expected = store.pages(&cursor, || engine.clone());
    assert!(expected.len() >= 3);
    store.append(&rows(90..105, Some("order-7f3a9c1e")), 2);
    for step in [|_: &TestStore| (), TestStore::flush, TestStore::merge] {
        step(&store);
        assert_eq!(store.pages(&cursor, || store.engine()), expected);
        assert_eq!(store.pages(&cursor, || engine.clone()), expected);
    }
}

#[test]
fn the_cache_outlasts_arrivals_merges_and_deletions_of_other_records() {
    let store = TestStore::of(&[rows(100..112, None), vec![span(2, 100)]].concat());
    let (engine, tenant) = (store.engine(), Tenant::default());
    store.page(&engine, None);
    store.append(&rows(90..95, None), 2);
    store.delete(&TraceId([2; 16]).to_string());
    let _entered = store.runtime.enter();
    let key = CacheKey::of(&tenant, &request(None), &engine.journey_limit(), engine.stated_calls());
    assert!(engine.journey_cache.get(&key, None, &store.store.snapshot(&tenant)).is_some());
    store.merge();
    assert!(engine.journey_cache.get(&key, None, &store.store.snapshot(&tenant)).is_some());
}

#[test]
fn no_page_follows_a_deletion_elsewhere_even_after_its_purge() {
    for is_purged in [false, true] {
        let id = "order-7f3a9c1e";
        let store = TestStore::of(&[rows(100..108, None), rows(108..112, Some(id))].concat());
        let engines = [store.engine(), store.engine(), store.engine()];
        let firsts = engines.each_ref().map(|engine| store.page(engine, None));
        store.delete(id);
        if is_purged {
            store.merge();
        }
        for engine in [&engines[0], &store.engine()] {
            let page = store.try_page(engine, firsts[0].next_cursor.as_deref());
            assert!(matches!(page, Err(QueryError::StaleCursor(_))), "{page:?}");
        }
        assert!(store.page(&engines[1], Some("n3")).nodes_total < firsts[1].nodes_total);
        store.delete(&request(None).id);
        let page = store.try_page(&engines[2], firsts[2].next_cursor.as_deref());
        assert!(matches!(page, Ok(None)), "{page:?}");
    }
}

#[test]
fn a_page_that_lacks_a_shard_is_refused_with_the_cause() {
    let store = TestStore::of_shards(&[&rows(100..106, None), &rows(106..112, None)]);
    let cursor = store.page(&store.engine(), None).next_cursor;
    let store = store.reopened_without_logs_after(1);
    let page = store.try_page(&store.engine(), cursor.as_deref());
    assert!(
        matches!(&page, Err(QueryError::StaleCursor(why)) if why.contains("cannot be read")),
        "{page:?}"
    );
}

#[test]
fn a_cursor_may_have_only_a_position() {
    let store = TestStore::of(&rows(100..112, None));
    let position = store.page(&store.engine(), Some("n3"));
    assert_eq!(position.completeness.state, CompletenessState::Complete);
}

#[test]
fn the_snapshot_of_an_outline_makes_cursors_for_its_nodes() {
    let store = TestStore::of(&rows(100..112, None));
    let (engine, tenant) = (store.engine(), Tenant::default());
    let outline = store.runtime.block_on(engine.journey_outline(&tenant, request(None)));
    let (outline, snapshot) = outline.expect("an answer").expect("a journey");
    store.append(&rows(90..95, None), 2);
    for index in [0, 7] {
        let page = store.page(&store.engine(), Some(&format!("n{index}.0.{snapshot}")));
        assert_eq!(page.nodes[0].start, outline.nodes[index].start);
    }
}

#[test]
fn a_later_record_moves_no_journey_out_of_a_list() {
    for is_slowest in [false, true] {
        let store = TestStore::of(&[span(1, 10), span(2, 20), span(3, 30)]);
        let (engine, tenant) = (store.engine(), Tenant::default());
        let page = |cursor| {
            let request = SearchRequest { limit: 1, cursor, ..SearchRequest::default() };
            let page = if is_slowest {
                store.runtime.block_on(engine.slowest_journeys(&tenant, request))
            } else {
                store.runtime.block_on(engine.journeys(&tenant, request))
            };
            page.expect("a page")
        };
        let first = page(None);
        store.append(&[span(2, 90), span(2, 91), span(2, 92)], 2);
        let next = |last: &JourneysAnswer| Some(page(Some(last.next_cursor.clone()?)));
        let pages = std::iter::successors(Some(first), next);
        let mut ids: Vec<String> = pages.flat_map(|page| page.journeys).map(|it| it.id).collect();
        ids.sort();
        assert_eq!(ids, [1, 2, 3].map(|trace| TraceId([trace; 16]).to_string()));
    }
}

#[test]
fn a_log_with_the_id_in_its_text_is_a_mention_and_leads_to_no_more_records() {
    const ID: &str = "7c1b22d0-5e0a-4c3f-9a11-3d2f6b8e9a40";
    const OTHER: &str = "0af76519-16cd-43dd-8448-eb211c80319c";
    let log = |text, request| Row { span: false, trace: 0, text, request, ..span(0, 1) };
    let store = TestStore::of(&[
        log("paid 7c1b22d0-5e0a-4c3f-9a11-3d2f6b8e9a40", Some(ID)),
        log("pool empty rid=7c1b22d0-5e0a-4c3f-9a11-3d2f6b8e9a40", Some(OTHER)),
        log("unrelated", Some(OTHER)),
    ]);
    for _ in 0..2 {
        let asked = JourneyRequest { id: ID.to_owned(), ..request(None) };
        let engine = store.engine();
        let journey =
            store.runtime.block_on(engine.journey_with_mentions(&Tenant::default(), asked));
        let journey = journey.unwrap().unwrap();
        assert_eq!(journey.request_ids, [ID]);
        let mentions = journey.head.mentions.unwrap();
        assert_eq!((mentions.records.len(), mentions.has_more), (1, false));
        assert_eq!(store.search(&mentions.query).records, mentions.records);
        store.flush();
    }
}
