use needle_storage::model::{Severity, SpanKind, Tenant, Value};

use super::service_change::ServiceChange;
use crate::language::Query;
use crate::response::{ContextRequest, ErrorsAnswer, JourneyRequest, Scope, ServiceSummary};
use crate::stitch::test_records::{Shop, at};
use crate::tests::test_store::TestStore;

const MINUTE_MS: i64 = 60_000;

/// The query from a minute on.
fn scope(query: &str, minute: i64) -> Scope {
    let start = Some(at(minute * MINUTE_MS));
    Scope { query: Query::parse(query).unwrap(), start, end: Some(at(120 * MINUTE_MS)) }
}

fn errors(store: &TestStore, query: &str, minute: i64) -> ErrorsAnswer {
    let (engine, tenant) = (store.engine(), Tenant::default());
    store.runtime.block_on(engine.errors(&tenant, scope(query, minute), None, None)).unwrap()
}

#[test]
fn the_query_of_a_group_finds_its_errors() {
    let mut shop = Shop::default();
    let names = ["ann", "bob", "cy", "dee", "eve", "fay", "gus"];
    for (number, name) in (1..).zip(names) {
        for message in [
            format!("user {name} has no \"card\" (a/b*)"),
            format!("order {number} timed out"),
            format!("KeyError: {name}\n\tat shop.Pay.run(Pay.java:{number})"),
            format!("KeyError: {name}\n\tat shop.Cart.add(Cart.java:{number})"),
            String::new(),
        ] {
            shop.log("shop", number, &message).severity(Severity::ERROR);
        }
        shop.log("shop", number, "paid")
            .log("bank", number, "order 1 timed out")
            .severity(Severity::ERROR);
    }
    let store = TestStore::of_records(&shop.records);
    let answer = errors(&store, "| count() by service", 0);
    assert_eq!((answer.total_groups, answer.total), (6, 42), "{:#?}", answer.groups);
    for group in &answer.groups {
        assert_eq!((group.count, group.trend.iter().sum()), (7, 7), "{}", group.message);
        assert_eq!(store.count(&group.query).count, 7, "{}", group.query);
    }
    let stack = answer.groups.iter().find(|it| it.location.as_deref() == Some("shop.Pay.run"));
    assert_eq!(stack.unwrap().kind.as_deref(), Some("KeyError"));
    assert_eq!(errors(&store, "service:bank", 0).total, 7);
}

#[test]
fn a_varying_word_makes_no_new_group_and_hides_no_other_error() {
    let mut shop = Shop::default();
    for word in ["ann", "bob", "cy", "dee", "eve", "fay", "42"] {
        shop.log("shop", 0, &format!("login of {word} refused")).severity(Severity::ERROR);
        shop.log("shop", 90 * MINUTE_MS, &format!("{word} failed")).severity(Severity::ERROR);
    }
    shop.log("shop", 90 * MINUTE_MS, "login of zoe refused").severity(Severity::ERROR);
    let store = TestStore::of_records(&shop.records);
    let groups = errors(&store, "", 60).groups;
    let old = Vec::from_iter(groups.iter().filter(|group| !group.is_new));
    assert_eq!((groups.len(), old.len(), &*old[0].message), (8, 1, "login of <*> refused"));
    assert_eq!((errors(&store, "", 0).groups[0].count, store.count(&old[0].query).count), (8, 8));
}

#[test]
fn a_group_is_named_without_the_head_of_its_lines() {
    let mut shop = Shop::default();
    let id = "d8450fb5a294feecfbcb60fd13148a75";
    for message in [
        format!("16:51:51.647 ERROR  c.s.Pay#37 TraceID: {id} no card"),
        format!("[req-{id} -] no card"),
    ] {
        shop.log("shop", 1, &message).severity(Severity::ERROR);
    }
    let groups = errors(&TestStore::of_records(&shop.records), "", 0).groups;
    assert_eq!(Vec::from_iter(groups.iter().map(|it| (&*it.message, it.count))), [("no card", 2)]);
}

#[test]
fn the_release_of_a_quiet_service_is_found() {
    let mut shop = Shop::default();
    shop.log("cron", 0, "ran").attribute("service.version", "1");
    shop.log("cron", 110 * MINUTE_MS, "ran").attribute("service.version", "2");
    let store = TestStore::of_records(&shop.records);
    let (engine, tenant) = (store.engine(), Tenant::default());
    let answer = store.runtime.block_on(engine.releases(&tenant, scope("", 100))).unwrap();
    assert_eq!(Vec::from_iter(answer.releases.iter().map(|it| &*it.version)), ["2"]);
}

fn versions() -> TestStore {
    let mut shop = Shop::default();
    for minute in 0..120 {
        for (env, release) in [("staging", 70), ("production", 200)] {
            let version = if minute < release { "1.0" } else { "1.1" };
            let message = if minute < 100 { "old fault" } else { "tax is missing" };
            shop.log("shop", minute * MINUTE_MS, message).severity(Severity::ERROR);
            shop.attribute("env", env).attribute("service.version", version);
        }
    }
    TestStore::of_records(&shop.records)
}

#[test]
fn a_group_is_first_seen_before_the_time_range() {
    let seen = errors(&versions(), "env:staging", 80).groups.into_iter();
    let seen = seen.map(|it| (it.message, it.first_seen, it.first_version.unwrap(), it.is_new));
    assert_eq!(
        Vec::from_iter(seen),
        [
            ("old fault".to_owned(), at(0), "1.0".to_owned(), false),
            ("tax is missing".to_owned(), at(100 * MINUTE_MS), "1.1".to_owned(), true),
        ]
    );
}

#[test]
fn a_release_is_listed_for_its_environment_and_time() {
    let store = versions();
    let (engine, tenant) = (store.engine(), Tenant::default());
    for (query, minute, count) in
        [("", 60, 1), ("tax", 0, 1), ("env:production", 0, 0), ("", 71, 0)]
    {
        let answer =
            store.runtime.block_on(engine.releases(&tenant, scope(query, minute))).unwrap();
        let found = answer.releases.iter().map(|it| (&*it.previous, &*it.version, it.time));
        assert_eq!(
            Vec::from_iter(found),
            vec![("1.0", "1.1", at(70 * MINUTE_MS)); count],
            "{query}"
        );
    }
}

#[test]
fn a_rollback_is_a_release_and_the_end_of_a_canary_is_none() {
    let mut shop = Shop::default();
    for minute in 0..120 {
        let is_new = (70..90).contains(&minute);
        let mut runs = |service, version| {
            shop.log(service, minute * MINUTE_MS, "paid").attribute("service.version", version);
        };
        runs("shop", if is_new { "2" } else { "1" });
        runs("bank", "1");
        if is_new {
            runs("bank", "2");
        }
    }
    let store = TestStore::of_records(&shop.records);
    let (engine, tenant) = (store.engine(), Tenant::default());
    let answer = store.runtime.block_on(engine.releases(&tenant, scope("", 60))).unwrap();
    let found =
        answer.releases.iter().map(|it| (&*it.service, &*it.previous, &*it.version, it.time));
    let [up, down] = [70, 90].map(|minute| at(minute * MINUTE_MS));
    assert_eq!(
        Vec::from_iter(found),
        [("bank", "1", "2", up), ("shop", "1", "2", up), ("shop", "2", "1", down)]
    );
}

#[test]
fn a_search_for_the_name_of_a_pod_suggests_its_field() {
    let mut shop = Shop::default();
    shop.log("shop", 1, "paid").attribute("k8s.pod.name", "shop-7d9f-x2x");
    let store = TestStore::of_records(&shop.records);
    for (query, meant) in
        [("paid shop-7d9f-x2x", "`paid k8s.pod.name:shop-7d9f-x2x`"), ("shop", "`service:shop`")]
    {
        let notes = store.search(query).notes.texts();
        assert!(notes.len() == 1 && notes[0].ends_with(meant), "{notes:?}");
    }
    assert_eq!(store.search("refused shop-7d9f-x2x").notes.texts(), [""; 0]);
}

#[test]
fn the_lines_around_a_line_are_those_of_its_pod_also_within_one_millisecond() {
    let mut shop = Shop::default();
    for number in 0..9 {
        shop.log("shop", 5, &format!("line {number}"))
            .attribute("k8s.pod.name", ["a", "b"][number % 2]);
    }
    let store = TestStore::of_records(&shop.records);
    let (engine, tenant) = (store.engine(), Tenant::default());
    let record_id = store.search("\"line 4\"").records[0].common().record_id.0;
    let around = |same: Option<&str>, time| {
        let request = ContextRequest {
            record_id,
            time,
            before: 1,
            after: 2,
            same: same.map(str::to_owned),
            within: None,
        };
        let answer = store.runtime.block_on(engine.context(&tenant, request)).unwrap()?;
        let lines =
            answer.before.iter().chain(&answer.after).map(crate::stitch::test_records::body_of);
        Some((Vec::from_iter(lines).join(", "), answer.more_before, answer.more_after))
    };
    assert_eq!(around(None, at(5)), Some(("line 2, line 6, line 8".to_owned(), true, false)));
    assert_eq!(
        around(Some("service"), at(5)),
        Some(("line 3, line 5, line 6".to_owned(), true, true))
    );
    assert_eq!(around(None, at(6)), None);
}

#[test]
fn a_text_means_the_stored_ids_in_it_whatever_their_form() {
    let ids = [
        "0HN7Q2V9K3L1M:00000001",
        "req_HkQzXwPbnTfYra",
        "a1b2c3",
        "9m4e2mr0ui3e8a215n4g",
        "V1StGXR8_Z5jdHi6B-myT",
    ];
    let mut shop = Shop::default();
    for id in ids {
        shop.log("shop", 1, "refused us-east-1").request(id).attribute("order", id);
    }
    shop.log("shop", 1, "paid").request("|4bf92f35.77b34da6.");
    shop.log("shop", 1, "paid").request("us-east-1-0001");
    let store = TestStore::of_records(&shop.records);
    let (engine, tenant) = (store.engine(), Tenant::default());
    let meant = |text: &str| {
        let answer = store.runtime.block_on(engine.ids_in_text(&tenant, text, (None, None)));
        Vec::from_iter(answer.unwrap().ids.into_iter().map(|meant| meant.id))
    };
    for id in ids {
        for text in [
            "@",
            "ref=@",
            "> it failed | see @.",
            r#"{"requestId":"@"}"#,
            "https://x/r/@?a=1",
            "Hi,\nid: @",
            "请求@失败",
        ] {
            assert_eq!(meant(&text.replace('@', id)), [id], "{text}");
        }
        for query in ["\"@\"", "service:shop @", "@ | count()", "order:\"@\""] {
            assert_eq!(meant(&query.replace('@', id)), [""; 0], "{query} {id}");
        }
    }
    assert_eq!(meant("https://x/e?rid=0HN7Q2V9K3L1M%3A00000001"), [ids[0]]);
    assert_eq!(meant("refused us-east-1"), [""; 0]);
    for id in ids.into_iter().filter(|id| id.len() > 10) {
        assert_eq!(meant(&id[..10]), [id]);
    }
    assert_eq!(meant("req_HkQz"), [ids[1]]);
    assert_eq!(meant("us-east-1"), [""; 0], "a word of a message is searched");
    assert_eq!(meant("Request-Id: |4bf92f35.77b34da6. failed"), ["|4bf92f35.77b34da6."]);
    assert_eq!(meant(&format!("{} and {}", ids[2], ids[1])), [ids[2], ids[1]]);
}

/// Requests from `web` to `stock`. Those of the first two traces are slow, and the next two fail.
fn requests() -> TestStore {
    let mut shop = Shop::default();
    for trace in 1..=30_u8 {
        let (start, id) = (i64::from(trace) * 10_000, u64::from(trace) * 10);
        let took = if trace <= 2 { 3_000 } else { 100 };
        for (service, id, parent, margin) in [("web", id, 0, 0), ("stock", id + 1, id, 5)] {
            shop.span(service, SpanKind::SERVER, id, parent, start + margin, start + took - margin);
            shop.of_trace(trace).edit_span(|span| "GET /".clone_into(&mut span.name));
            if service == "stock" {
                shop.attribute("user.id", "ann");
            }
            if (3..=4).contains(&trace) {
                shop.failed();
            }
        }
    }
    TestStore::of_records(&shop.records)
}

#[test]
fn a_plan_names_the_service_behind_the_one_in_the_query() {
    let store = requests();
    let (engine, tenant) = (store.engine(), Tenant::default());
    let plan = |pick| {
        store
            .runtime
            .block_on(engine.compare_plan(&tenant, scope("service:web", 0), "", pick))
            .unwrap()
    };
    let counts =
        |sides: &crate::Sides| [&sides.selected, &sides.baseline].map(|it| store.count(it).count);
    let origin = plan("failed").origin.unwrap();
    assert_eq!((&*origin.service, origin.journeys), ("stock", 2));
    assert!(origin.selected.contains("service:stock"), "{origin:?}");
    let sides =
        crate::Sides { selected: origin.selected.clone(), baseline: origin.baseline.clone() };
    assert_eq!(counts(&sides), [2, 28]);
    let [query, baseline] =
        [&origin.selected, &origin.baseline].map(|text| Query::parse(text).unwrap());
    let request = crate::CompareRequest { query, baseline: Some(baseline), ..Default::default() };
    let compared = store.runtime.block_on(engine.compare(&tenant, request)).unwrap();
    assert!(compared.fields.iter().all(|field| field.field != "status"), "{:?}", compared.fields);
    let slow = plan("duration>1s");
    let culprit = &slow.steps[slow.culprit.unwrap()];
    assert_eq!(
        (&*culprit.service, counts(culprit.slow_calls.as_ref().unwrap())),
        ("stock", [2, 28])
    );
}

#[test]
fn a_journey_is_compared_with_a_normal_one() {
    let store = requests();
    let (engine, tenant) = (store.engine(), Tenant::default());
    let id = crate::stitch::test_records::trace(1).to_string();
    let request =
        JourneyRequest { id, inferred: true, corrected: false, limit: None, cursor: None };
    let diff =
        store.runtime.block_on(engine.journey_diff(&tenant, request, None)).unwrap().unwrap();
    let other = diff.other.unwrap();
    assert_eq!((other.duration_ns, other.errors), (100_000_000, 0));
    let steps = diff.steps.iter().map(|step| (&*step.service, step.is_slower));
    assert_eq!(Vec::from_iter(steps), [("stock", true), ("web", false)]);
}

#[test]
fn a_journey_has_the_field_of_any_of_its_records() {
    let store = requests();
    let (engine, tenant) = (store.engine(), Tenant::default());
    let (_, fields) = store.runtime.block_on(async {
        let list = engine.journeys(&tenant, scope("service:web", 0).search(1)).await.unwrap();
        engine.journey_fields(&tenant, list, vec!["user.id".into(), "absent".into()]).await.unwrap()
    });
    assert_eq!(fields, [[("user.id".to_owned(), Value::String("ann".to_owned()))]]);
}

#[test]
fn a_few_more_errors_are_no_change() {
    let service = |failed_requests, requests| ServiceSummary {
        requests,
        failed_requests,
        ..ServiceSummary::default()
    };
    let change = |now, before| ServiceChange::of(&service(now, 300), Some(&service(before, 300)));
    assert_eq!(change(6, 3), ServiceChange::default());
    assert_eq!(change(0, 0), ServiceChange::default());
    assert!(change(33, 3).has_more_errors && (change(33, 3).score - 10.0).abs() < 1e-9);
}
