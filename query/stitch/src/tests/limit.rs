use needle_api::{CompletenessState, Journey};
use needle_model::{
    Coverage, ExcludedRecords, IdTerm, PlacedRecords, ReadError, RecordPlace, SpanKind,
};

use crate::limits::RECORD_BYTES;
use crate::test_records::{Shop, body_of, options, trace};
use crate::{JourneyLimit, JourneyReader, RecordVisitor, outline};

const STUCK: &str = "7f3a9c1e5b2d";
const RECORDS_MAX: usize = 100;

/// A store whose journeys have at most [`RECORDS_MAX`] records.
struct SmallStore(Shop);

impl JourneyReader for SmallStore {
    fn by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        whole_max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Coverage, ReadError> {
        self.0.by_ids(terms, known, whole_max, take)
    }

    fn records_at(&self, places: &[RecordPlace]) -> Result<PlacedRecords, ReadError> {
        self.0.records_at(places)
    }

    fn limit(&self) -> JourneyLimit {
        JourneyLimit::default().at_most(RECORDS_MAX * RECORD_BYTES)
    }
}

impl SmallStore {
    fn journey(&self, id: &str) -> Journey {
        outline(self, id, options(), 0).unwrap().unwrap().whole(self)
    }
}

fn messages(journey: &Journey) -> Vec<String> {
    let logs = journey.nodes.iter().flat_map(|node| &node.logs);
    logs.map(|log| body_of(&log.record)).collect()
}

#[test]
fn a_journey_beyond_its_limit_has_its_earliest_records_in_any_order_of_reading() {
    let mut shop = Shop::default();
    for n in 0..250 {
        let at = n * 101 % 250;
        shop.log("worker", at, &at.to_string()).request(STUCK);
    }
    let mut store = SmallStore(shop);
    for _ in 0..2 {
        let journey = store.journey(STUCK);
        assert_eq!(messages(&journey), Vec::from_iter((0..RECORDS_MAX).map(|n| n.to_string())));
        let omitted = journey.completeness.omitted.unwrap();
        assert_eq!((omitted.spans, omitted.logs), (0, 150));
        assert!(journey.end < omitted.start && omitted.start < omitted.end);
        assert_eq!(journey.completeness.state, CompletenessState::Partial);
        assert!(journey.completeness.reasons[0].contains("lacks 150 records"));
        store.0.records.reverse();
    }
}

#[test]
fn a_late_trace_keeps_its_own_records_beside_a_stuck_id() {
    let mut shop = Shop::default();
    (0..250).for_each(|n| _ = shop.log("worker", n, "poll").request(STUCK));
    shop.span("worker", SpanKind::SERVER, 1, 0, 900, 910).of_trace(1).request(STUCK);
    let journey = SmallStore(shop).journey(&trace(1).to_string());
    assert_eq!(journey.nodes.iter().filter(|node| node.is_span).count(), 1);
    assert_eq!(journey.completeness.omitted.unwrap().logs, 250 - (RECORDS_MAX - 1));
}

#[test]
fn a_hub_beyond_the_limit_leaves_a_journey_complete() {
    let mut shop = Shop::default();
    for n in 1..=250 {
        shop.log("worker", n.into(), "job").request(STUCK).of_trace(n);
    }
    shop.log("worker", 900, "last job").request(STUCK).request("order-8c41d07e22").of_trace(250);
    shop.log("mailer", 901, "sent").request("order-8c41d07e22");
    let journey = SmallStore(shop).journey(&trace(250).to_string());
    assert_eq!(messages(&journey), ["job", "last job", "sent"]);
    assert_eq!(journey.completeness.state, CompletenessState::Complete);
    assert_eq!(Vec::from_iter(journey.hubs.iter().map(|hub| &*hub.id)), [STUCK]);
}

#[test]
fn large_spans_with_one_id_are_copies_only_if_they_say_the_same() {
    let mut shop = Shop::default();
    for end in ["a", "a", "b"] {
        let payload = "x".repeat(10_000) + end;
        shop.span("till", SpanKind::SERVER, 1, 0, 0, 5).of_trace(1).attribute("payload", &payload);
    }
    for whole_max in [0, 1, 3] {
        let outlined =
            outline(&shop, &trace(1).to_string(), options(), whole_max).unwrap().unwrap();
        assert_eq!(outlined.whole(&shop).nodes.iter().flat_map(|node| &node.span).count(), 2);
    }
}
