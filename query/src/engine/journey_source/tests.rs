//! Holds journeys in bulk equal to single journeys.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use needle_sql::steps::TreeNode;
use needle_storage::Search;
use needle_storage::model::{CanonicalId, Record, RecordId, SpanKind, Tenant, TraceId, Value};
use needle_test_support::campaign;

use super::*;
use crate::Query;
use crate::journey::SearchReader as _;
use crate::journey::bulk::{nodes_of, opening_id};
use crate::journey::neighbor_clocks;
use crate::output::completeness::completeness;
use crate::response::{CompletenessState, JourneysAnswer, SearchRequest};
use crate::response::{Journey, JourneySummary, Node};
use crate::stitch::StitchOptions;
use crate::stitch::test_records::{Shop, at, checkout, span_id, trace};
use crate::tests::test_requests::{has_partial_id, requests};
use crate::tests::test_store::{TestStore, texts};

fn context(store: &TestStore, is_cancelled: bool) -> QueryContext {
    let snapshot = Arc::new(store.store.snapshot(&Tenant::default()));
    let cancelled = Arc::new(AtomicBool::new(is_cancelled));
    QueryContext::new(
        snapshot,
        cancelled,
        Tenant::default(),
        Default::default(),
        store.engine().executor,
    )
}

fn seeds(query: &str, range: Option<(i64, i64)>) -> Seeds {
    let (start, end) = range.map(|(start, end)| (at(start), at(end))).unzip();
    Seeds { predicate: Query::parse(query).expect("a query").filter, start, end }
}

fn matching(context: &QueryContext, Seeds { predicate, start, end }: Seeds) -> Vec<Record> {
    let search = Search { predicate, start, end, ascending: true, after: None, limit: 100_000 };
    context.search(&search).expect("not cancelled").records
}

fn in_bulk(context: &QueryContext, seeds: &Seeds, detail: JourneyDetail) -> Vec<JourneyTree> {
    let mut all = Vec::new();
    let mut keep = |chunk: &[JourneyTree]| {
        all.extend_from_slice(chunk);
        Ok(())
    };
    context.journeys(seeds, detail, &Predicate::All, &mut keep).expect("not cancelled");
    all
}

/// The single journeys of all opening ids.
fn singles(context: &QueryContext) -> HashMap<String, Journey> {
    let options = StitchOptions { inferred: true, corrected: false, now: UnixNanos::now() };
    let ids: BTreeSet<_> =
        matching(context, seeds("", None)).iter().filter_map(opening_id).collect();
    let single = |id: String| {
        let outline = neighbor_clocks::outline(context, &id, options, usize::MAX);
        (id, outline.expect("not cancelled").expect("a journey").whole(context))
    };
    ids.into_iter().map(single).collect()
}

/// The node of each record.
fn members_of(journey: &Journey) -> BTreeMap<RecordId, u32> {
    let of_node = |(number, node): (u32, &Node)| {
        let logs = node.logs.iter().map(|log| log.record.common().record_id);
        let records = node.span.iter().map(|span| span.common.record_id).chain(logs);
        records.map(|record_id| (record_id, number)).collect::<Vec<_>>()
    };
    (0..).zip(&journey.nodes).flat_map(of_node).collect()
}

/// For each record, the first record of its node and of each ancestor, and which of these nodes
/// have an inferred parent.
fn shape(members: &BTreeMap<RecordId, u32>, nodes: &[TreeNode]) -> Vec<Vec<(Option<u64>, bool)>> {
    let first = |node: u32| members.iter().find(|(_, own)| **own == node).map(|(id, _)| id.0);
    let path = |node: &u32| {
        let path = std::iter::successors(Some(*node), |node| nodes[*node as usize].parent);
        path.map(|node| (first(node), nodes[node as usize].is_inferred)).collect()
    };
    members.values().map(path).collect()
}

fn check(context: &QueryContext, singles: &HashMap<String, Journey>, seeds: &Seeds, case: &str) {
    let records = matching(context, seeds.clone());
    for detail in [JourneyDetail::Members, JourneyDetail::Shape, JourneyDetail::Summary] {
        let trees = in_bulk(context, seeds, detail);
        let mut by_seed = HashMap::new();
        for tree in &trees {
            for seed in tree.members.iter().filter(|member| member.is_seed) {
                assert!(by_seed.insert(seed.record_id, tree).is_none(), "{case}: {seed:?} twice");
            }
        }
        for record in &records {
            let Some(id) = opening_id(record) else { continue };
            let (single, case) = (&singles[&id], format!("{case}, {detail:?} of {id}"));
            let tree = by_seed.remove(&record.common().record_id).expect(&case);
            let members = tree.members.iter().filter(|member| !member.is_copy);
            let members: BTreeMap<_, _> = members.map(|it| (it.record_id, it.node)).collect();
            assert!(members.keys().eq(members_of(single).keys()), "{case}");
            if detail == JourneyDetail::Shape {
                let expected = shape(&members_of(single), &nodes_of(&single.nodes));
                assert_eq!(shape(&members, &tree.nodes), expected, "{case}");
            }
            if let Some(row) = &tree.summary {
                assert_eq!(members, members_of(single), "{case}");
                assert_eq!(tree.nodes, nodes_of(&single.nodes), "{case}");
                let JourneySummary {
                    start, duration_ns, root, services, spans, logs, errors, ..
                } = summary_without_error(single);
                let wanted = JourneySummary {
                    start,
                    duration_ns,
                    root,
                    services,
                    spans,
                    logs,
                    errors,
                    ..row.clone()
                };
                assert_eq!(*row, wanted, "{case}");
                assert_eq!(members_of(&singles[&row.id]), members, "{case}");
                assert_eq!(tree.is_open, single.completeness.missing_parents > 0, "{case}");
            }
        }
        assert!(by_seed.is_empty(), "{case}: seeds that do not match");
    }
}

/// For each pair of a seed and a match, the steps from each of them up to their common ancestor.
fn kinships(
    trees: &[JourneyTree],
    matches: &BTreeSet<RecordId>,
) -> BTreeMap<(RecordId, RecordId), Option<(usize, usize)>> {
    let mut all = BTreeMap::new();
    for tree in trees {
        let path = |node: u32| -> Vec<u32> {
            std::iter::successors(Some(node), |node| tree.nodes[*node as usize].parent).collect()
        };
        for other in tree.members.iter().filter(|it| matches.contains(&it.record_id)) {
            for seed in tree.members.iter().filter(|member| member.is_seed) {
                let (own, others) = (path(seed.node), path(other.node));
                let steps = own.iter().enumerate().find_map(|(up, node)| {
                    Some((up, others.iter().position(|other| other == node)?))
                });
                all.insert((seed.record_id, other.record_id), steps);
            }
        }
    }
    all
}

#[test]
fn a_shape_for_some_matches_links_them_to_the_seeds_as_the_whole_tree_does() {
    let first = campaign::number("SEED").unwrap_or(1) + 1;
    let mut shortened = 0;
    for seed in first..first + campaign::number("CASES").unwrap_or(2) {
        let store = TestStore::of_records(&requests(seed, 60));
        let context = context(&store, false);
        let spans = seeds("kind:span", None);
        let whole = in_bulk(&context, &spans, JourneyDetail::Tree);
        for query in ["kind:span", "tag:a", "service:auth"] {
            let (wanted, mut shapes) = (seeds(query, None), Vec::new());
            let mut keep = |chunk: &[JourneyTree]| {
                shapes.extend_from_slice(chunk);
                Ok(())
            };
            let found =
                context.journeys(&spans, JourneyDetail::Shape, &wanted.predicate, &mut keep);
            found.expect("not cancelled");
            let matches = matching(&context, wanted);
            let matches = matches.iter().map(|record| record.common().record_id).collect();
            assert_eq!(kinships(&shapes, &matches), kinships(&whole, &matches), "{seed} {query}");
            let is_shorter = |(shape, tree): &(&JourneyTree, &JourneyTree)| {
                (1..tree.nodes.len()).contains(&shape.nodes.len())
            };
            shortened += shapes.iter().zip(&whole).filter(is_shorter).count();
        }
    }
    assert!(shortened > 0, "no shape leaves out a node");
}

/// Whether the records that reach the seeds are known.
fn check_reaching(
    context: &QueryContext,
    singles: &HashMap<String, Journey>,
    seeds: &Seeds,
) -> bool {
    let Some((found, _)) = context.reaching(seeds).expect("not cancelled") else { return false };
    let wanted: Vec<_> = matching(context, seeds.clone());
    for record in matching(context, self::seeds("", None)) {
        let members = opening_id(&record).map(|id| members_of(&singles[&id])).unwrap_or_default();
        let reaches = wanted.iter().any(|seed| members.contains_key(&seed.common().record_id));
        assert!(!reaches || found.contains(record.common().record_id), "{seeds:?}: {record:?}");
    }
    true
}

/// The list of journeys has each single journey once, in the order of its newest match.
fn check_list(store: &TestStore, singles: &HashMap<String, Journey>, query: &str, limit: usize) {
    let matches = matching(&context(store, false), seeds(query, None));
    let mut expected: Vec<String> = matches.iter().rev().filter_map(opening_id).collect();
    let mut seen = BTreeSet::new();
    expected.retain(|id| {
        let hubs: BTreeSet<_> = singles[id].hubs.iter().map(|it| CanonicalId::of(&it.id)).collect();
        let is_hub = hubs.contains(&CanonicalId::of(id));
        seen.insert((members_of(&singles[id]).into_keys().collect::<Vec<_>>(), hubs, is_hub))
    });
    let pages = newest(store, query, limit);
    assert!(pages.iter().all(|page| page.journeys.len() <= limit));
    let listed = pages.iter().flat_map(|page| &page.journeys).map(|journey| &journey.id);
    assert_eq!(listed.cloned().collect::<Vec<_>>(), expected, "{query:?}, {limit} a page");
}

fn newest(store: &TestStore, query: &str, limit: usize) -> Vec<JourneysAnswer> {
    let (engine, mut cursor, mut pages) = (store.engine(), None, Vec::new());
    loop {
        let query = Query::parse(query).expect("a query");
        let request = SearchRequest { query, limit, cursor, ..SearchRequest::default() };
        let page = store.runtime.block_on(engine.journeys(&Tenant::default(), request));
        let page = page.expect("a page");
        cursor = page.next_cursor.clone();
        pages.push(page);
        if cursor.is_none() {
            return pages;
        }
    }
}

#[test]
fn a_list_has_each_journey_once_on_the_page_of_its_newest_match() {
    let first = campaign::number("SEED").unwrap_or(1) + 1;
    for seed in first..first + campaign::number("CASES").unwrap_or(2) {
        let store = TestStore::of_records(&requests(seed, 60));
        let singles = singles(&context(&store, false));
        for (query, limit) in [("", 1_000), ("", 7), ("tag:a", 3), ("service:auth", 20)] {
            check_list(&store, &singles, query, limit);
        }
    }
}

#[test]
fn a_listed_journey_has_a_summary_and_records_without_an_id_are_counted() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 400).of_trace(1).request("r-7f3a9c1e");
    shop.span("web", SpanKind::SERVER, 2, 0, 10, 20).of_trace(2);
    shop.log("auth", 30, "").request("r-7f3a9c1e").log("cron", 40, "").log("cron", 15, "");
    let pages = newest(&TestStore::of_records(&shop.records), "", 1);
    let journey = &pages[0].journeys[0];
    assert_eq!((journey.root.as_str(), journey.spans, journey.logs), ("web web 1", 1, 1));
    assert_eq!(journey.services, ["web", "auth"]);
    assert_eq!(pages[1].journeys[0].id, trace(2).to_string());
    for page in &pages[..2] {
        assert!(page.completeness.reasons[0].starts_with("1 matching records have no id"));
    }
}

#[test]
fn a_note_names_a_listed_id_that_several_requests_have() {
    let mut shop = Shop::default();
    shop.log("web", 0, "").request("req-1a").log("web", 86_400_000, "").request("req-1a");
    let pages = newest(&TestStore::of_records(&shop.records), "", 10);
    assert!(pages[0].notes.texts()[0].contains("req-1a does not identify one request"));
}

#[test]
fn a_record_with_another_spelling_of_an_id_reaches_its_journey() {
    let whole = 0x0af5_b2c4_a3bd_47e6_0e3e_1bfd_4e4e_8d1c_u128;
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
    shop.edit(|common| common.trace_id = Some(TraceId(whole.to_be_bytes())));
    let half = format!("{:x}", whole as u64);
    for spelling in [format!("{whole}"), format!("{whole:x}"), format!("{whole:X}"), half] {
        shop.log("legacy", 50, "").request(&spelling);
    }
    let store = TestStore::of_records(&shop.records);
    let context = context(&store, false);
    let singles = singles(&context);
    assert!(singles.values().all(|journey| journey.nodes.iter().any(|node| node.is_span)));
    assert!(check_reaching(&context, &singles, &seeds("kind:span", None)));
}

#[test]
fn journeys_in_bulk_are_the_single_journeys() {
    // The seed chooses the id that all requests share: here a hub and a placeholder.
    let first = campaign::number("SEED").unwrap_or(1) + 1;
    let mut reached = 0;
    for seed in first..first + campaign::number("CASES").unwrap_or(2) {
        let store = TestStore::of_records(&requests(seed, 60));
        if seed % 2 == 0 {
            store.merge();
        }
        let context = context(&store, false);
        let singles = singles(&context);
        let ranges = [None, Some((3_000, 9_000)), None, Some((0, 12_000))];
        for (query, range) in ["", "", "tag:rare", "service:auth"].into_iter().zip(ranges) {
            check(&context, &singles, &seeds(query, range), &format!("seed {seed}, {query:?}"));
        }
        for query in ["service:batch", "service:stock", "n:7", "n:90", "n:200", "service:old"] {
            reached += usize::from(check_reaching(&context, &singles, &seeds(query, None)));
        }
    }
    assert!(reached >= 2, "the records that reach a seed are known in {reached} cases");
}

#[test]
fn a_journey_with_spans_learns_a_clock_from_others_and_guesses_no_unit() {
    let mut shop = Shop::default();
    for number in 1..=17 {
        // Only the last request has two calls, and is slow enough for 1.5 seconds.
        let (calls, duration_ms): (&[i64], i64) =
            if number < 17 { (&[300], 450) } else { (&[100, 300], 3_000) };
        let start = i64::from(number) * 1_000;
        let root = u64::from(number) * 10;
        shop.span("web", SpanKind::SERVER, root, 0, start, start + duration_ms).of_trace(number);
        for (id, call) in (root + 1..).zip(calls) {
            shop.span("web", SpanKind::CLIENT, id, root, start + call, start + call + 100);
            shop.attribute("server.address", "ledger").of_trace(number);
        }

        // The clock of `ledger` is 200 ms behind.
        shop.log("ledger", start + 101, "begun").of_trace(number);
        shop.log("ledger", start + 199, "booked").of_trace(number);

        let web = ("web", duration_ms, "duration_ms", duration_ms as f64);
        for (service, end, key, duration) in [web, ("stock", duration_ms - 20, "duration", 1.5)] {
            shop.log(service, start + end, "done").of_trace(number).attribute("method", "GET");
            shop.attribute("path", &format!("/{service}")).attribute("status", "200");
            shop.edit(|it| it.attributes.push((key.to_owned(), Value::Double(duration))));
        }
    }

    // A clock that is known to be wrong puts the others in doubt.
    shop.span("web", SpanKind::CLIENT, 173, 170, 18_000, 18_100).of_trace(17);
    shop.span("pay", SpanKind::SERVER, 174, 173, 17_610, 17_690).of_trace(17);

    let store = TestStore::of_records(&shop.records);
    let context = context(&store, false);
    let singles = singles(&context);
    let slow = &singles[&trace(17).to_string()];
    let node = |service: &str| slow.nodes.iter().find(|it| &*it.service == service).unwrap();
    assert_eq!(node("ledger").parent_node_id.as_deref(), Some(&*span_id(172).to_string()));
    assert_eq!(node("stock").duration_ns, 0, "1.5 fits as seconds and as milliseconds");
    check(&context, &singles, &seeds("", None), "all");
}

#[test]
fn a_cancelled_query_ends_and_an_unreadable_shard_is_reported() {
    let store = TestStore::of_records(&requests(0, 10));
    let all = seeds("kind:span", None);
    let cancelled =
        context(&store, true).journeys(&all, JourneyDetail::Tree, &Predicate::All, &mut |_| Ok(()));
    assert!(matches!(cancelled, Err(SqlError::Storage(reason)) if reason == "cancelled"));
    store.flush();
    let store = store.reopened_without_logs_after(0);
    let coverage =
        context(&store, false)
            .journeys(&all, JourneyDetail::Members, &Predicate::All, &mut |_| Ok(()));
    let completeness = completeness(&coverage.expect("an answer"));
    assert!(completeness.state == CompletenessState::Partial && completeness.shards_failed > 0);
}

/// The durations in milliseconds, page by page.
fn slowest(store: &TestStore, query: &str, end: Option<UnixNanos>) -> Vec<i64> {
    let (engine, mut cursor, mut durations) = (store.engine(), None, Vec::new());
    loop {
        let query = Query::parse(query).expect("a query");
        let request = SearchRequest { query, end, limit: 2, cursor, ..SearchRequest::default() };
        let page = store.runtime.block_on(engine.slowest_journeys(&Tenant::default(), request));
        let page = page.expect("a page");
        durations.extend(page.journeys.iter().map(|journey| journey.duration_ns / 1_000_000));
        cursor = page.next_cursor;
        if cursor.is_none() {
            return durations;
        }
    }
}

#[test]
fn the_slowest_journeys_are_ranked_by_all_their_records() {
    let mut shop = Shop::default();
    for n in 1..=5 {
        shop.span("web", SpanKind::SERVER, 1, 0, 0, 99 + i64::from(n));
        shop.edit(|common| common.trace_id = Some(trace(n))).request(&format!("order-7f3a9c1e{n}"));
    }
    shop.log("mailer", 60_000, "sent").request("order-7f3a9c1e1");
    shop.log("nginx", 500, "done").request("order-7f3a9c1e9").attribute("duration_ms", "300");
    let store = TestStore::of_records(&shop.records);
    assert_eq!(slowest(&store, "", None), [60_000, 300, 104, 103, 102, 101]);
    assert_eq!(slowest(&store, "service:web", Some(at(1))), [60_000, 104, 103, 102, 101]);
}

#[test]
fn sql_has_the_id_and_the_nodes_of_each_journey() {
    let mut shop = checkout();
    shop.log("cron", 9_000, "no id").log("mailer", 7_200_000, "alone").request("order-7f3a9c1e");
    let store = TestStore::of_records(&shop.records);
    let rows = |statement: &str| {
        let (engine, tenant) = (store.engine(), Tenant::default());
        let statement = statement.replace("TRACE", &trace(1).to_string());
        let table = store.runtime.block_on(engine.sql(&tenant, statement)).expect("an answer");
        let rows = texts(&table).into_iter().map(|row| row.join(" "));
        rows.map(|row| row.replace(&trace(1).to_string(), "TRACE")).collect::<Vec<_>>()
    };
    let by_id = "SELECT journey_id, count(*) FROM logs GROUP BY 1 ORDER BY 1";
    assert_eq!(rows(by_id), ["TRACE 3", "order-7f3a9c1e 1", "none 1"]);
    let of_one = "SELECT body FROM logs WHERE journey_id = 'TRACE' AND service = 'legacy-auth'";
    assert_eq!(rows(&format!("{of_one} ORDER BY 1")), ["token near expiry", "token ok"]);
    assert_eq!(rows("SELECT count(*) FROM logs JOIN spans USING (journey_id)"), ["9"]);
    let all = "SELECT * FROM logs WHERE body = 'alone'";
    assert_eq!(rows(&format!("{all} AND journey_id IS NOT NULL")), rows(all));
    let renamed = "SELECT service AS journey_id FROM spans GROUP BY journey_id ORDER BY 1";
    assert_eq!(rows(renamed), ["gateway", "orders"]);
    let tree = "SELECT n.depth, n.service, n.inferred, n.logs, s.name FROM nodes n \
                LEFT JOIN spans s USING (record_id) WHERE n.journey_id = 'TRACE' ORDER BY n.start";
    let single = shop.stitched();
    let mut nodes: Vec<&Node> = single.nodes.iter().collect();
    nodes.sort_by_key(|node| node.start);
    let line = |node: &&Node| {
        let name = if node.is_span { &node.name } else { "none" };
        let is_inferred = node.inferred.is_some();
        format!("{} {} {is_inferred} {} {name}", node.depth, node.service, node.logs_total)
    };
    assert_eq!(rows(tree), nodes.iter().map(line).collect::<Vec<_>>());
    assert_eq!(rows("SELECT service FROM nodes WHERE start > '2023-11-14T23:00:00Z'"), ["mailer"]);
    assert_eq!(rows("SELECT count(*) FROM nodes WHERE start < '2023-11-14T23:00:00Z'"), ["4"]);
    assert!(rows("DESCRIBE nodes").contains(&"parent_node_id string".to_owned()));
}

#[test]
fn an_attribute_journey_id_keeps_its_name_in_sql() {
    let mut shop = Shop::default();
    shop.log("tickets", 1, "booked").request("order-7f3a9c1e").attribute("journey_id", "ICE 7");
    let store = TestStore::of_records(&shop.records);
    for (statement, value, notes) in [
        ("SELECT journey_id FROM logs", "ICE 7", 1),
        ("SELECT concat(journey_id, stitched_journey_id) FROM logs", "ICE 7order-7f3a9c1e", 0),
        ("SELECT body FROM logs WHERE stitched_journey_id = 'order-7f3a9c1e'", "booked", 0),
        ("SELECT body FROM logs JOIN nodes USING (journey_id)", "booked", 0),
    ] {
        let (engine, tenant) = (store.engine(), Tenant::default());
        let table = store.runtime.block_on(engine.sql(&tenant, statement.to_owned()));
        let table = table.expect("an answer");
        assert_eq!(
            (texts(&table).concat().concat(), table.notes.texts().len()),
            (value.to_owned(), notes)
        );
    }
}

/// Returns the number of journeys that id groups have told.
fn assert_id_groups_give_the_journeys_of_their_ids(seed: u64) -> usize {
    let mut records = requests(seed, 60);
    let with_partial_ids = TestStore::of_records(&records);
    let all = context(&with_partial_ids, false);
    assert!(bulk::JourneysById::around(&all, (None, None), 1_000).unwrap().is_none());
    records.retain(|record| !has_partial_id(record));
    let store = TestStore::joining(true);
    for (part, records) in (0..).zip(records.chunks(records.len().div_ceil(4))) {
        if part == 2 {
            store.merge();
        } else {
            store.flush();
        }
        store.append_records(records, part);
    }
    let context = context(&store, false);

    let mut by_id = bulk::JourneysById::around(&context, (None, None), 1_000).unwrap().unwrap();
    let mut numbers = BTreeSet::new();
    let mut check = |journeys: Vec<BulkJourney>| {
        for journey in journeys {
            let opening = CanonicalId::of(&journey.opening).unwrap();
            if let Some(plain) = by_id.of(opening.key()) {
                assert!(numbers.insert(plain.number), "seed {seed}: {} is apart", journey.id);
                assert_eq!(plain.unserved, journey.unserved, "seed {seed}: {}", journey.id);
            }
        }
        Ok::<(), SqlError>(())
    };
    bulk::journeys(&context, &seeds("", None), Detail::Members, &mut check).unwrap();

    let served_by_spans = crate::services::requests::served_by_spans;
    for seeds in [seeds("", None), seeds("tag:a", None), seeds("", Some((3_000, 12_000)))] {
        let counts = crate::journey::background::count(&context, &seeds, served_by_spans).unwrap();
        let followed = in_bulk(&context, &seeds, JourneyDetail::Members).len() as u64;
        assert_eq!(counts.requests + counts.background, followed, "seed {seed}");
    }
    numbers.len()
}

#[test]
fn id_groups_give_the_journeys_of_their_ids() {
    let first = campaign::number("SEED").unwrap_or(0);
    let seeds = first..first + campaign::number("CASES").unwrap_or(7);
    assert!(seeds.map(assert_id_groups_give_the_journeys_of_their_ids).sum::<usize>() > 50);
}

#[test]
fn records_long_after_the_range_link_ids_and_make_hubs_for_a_count() {
    let id = |kind: &str, number: i64| format!("{kind}-7f3a9c1e{number:04}");
    let later = 7_200_000;
    let mut shop = Shop::default();
    for number in 0..20 {
        // One request has two ids. Only a late record has both.
        shop.log("web", number, "ordered").request(&id("order", number));
        shop.log("mailer", number, "sent").request(&id("mail", number));
        shop.log("audit", later, "both").request(&id("order", number)).request(&id("mail", number));
    }
    for number in 0..70 {
        // Three requests in the range share an id, which the later ones make a hub.
        let time = if number < 3 { number } else { later + number };
        shop.log("web", time, "loaded").request(&id("page", number)).request(&id("load", 0));
    }
    let store = TestStore::of_records(&shop.records);
    let context = context(&store, false);

    let seeds = seeds("", Some((0, 1_000)));
    let range = (seeds.start, seeds.end);
    assert!(bulk::JourneysById::around(&context, range, 43).unwrap().is_some());
    let served_by_spans = crate::services::requests::served_by_spans;
    let counts = crate::journey::background::count(&context, &seeds, served_by_spans).unwrap();
    assert_eq!(counts.requests + counts.background, 23);
}
