use std::time::Duration;

use needle_storage::model::{CommonFields, Log, Record, Severity, Value};

use super::*;
use crate::tests::test_store::{SECOND, TestStore};

const FIRST_SECOND: u64 = 1_792_800_000;

/// The logs of two requests, one in each second.
fn store() -> TestStore {
    let logs = [
        ("ordered", r#"{"method":"GET","req.user":"ann"}"#),
        ("payment failed: java.lang.NullPointerException", r#"{"peer":"Billing is down"}"#),
        ("job 7 has finished", r#"{"err.message":"i/o timeout","method":"GET"}"#),
        ("will fail over", r#"{"attr.durationMillis":120,"method":"post"}"#),
    ];
    let records = (0..).zip(logs).map(|(number, (body, fields)): (u64, _)| {
        let Ok(Value::Map(attributes)) = Value::from_json(fields) else { panic!("{fields}") };
        let common = CommonFields {
            time: UnixNanos((FIRST_SECOND + number) * SECOND),
            service: "shop".to_owned(),
            request_ids: vec![format!("request-7f3a9c1e{}", number / 2)],
            attributes,
            ..CommonFields::default()
        };
        let severity = if number == 1 { Severity::ERROR } else { Severity(9) };
        let body = Some(Value::String(body.to_owned()));
        Record::Log(Log { common, body, severity, ..Log::default() })
    });
    TestStore::of_records(&Vec::from_iter(records))
}

fn suggested(store: &TestStore, query: &str, start: Option<UnixNanos>) -> Vec<SuggestedSearch> {
    let scope = Scope { query: Query::parse(query).unwrap(), start, end: None };
    let engine = store.engine();
    store.runtime.block_on(engine.suggestions(&Tenant::default(), scope)).unwrap().remarks
}

fn count(store: &TestStore, query: &str) -> u64 {
    let request =
        crate::SearchRequest { query: Query::parse(query).unwrap(), ..Default::default() };
    store.runtime.block_on(store.engine().count(&Tenant::default(), request)).unwrap().count
}

#[test]
fn an_offer_is_the_tightest_query_that_finds_more_and_its_number_is_true() {
    let store = store();
    for (typed, offered) in [
        ("Exception", "*Exception*"),
        ("fail", "*fail*"),
        ("service:shop (fail OR lost)", "service:shop (*fail* OR lost)"),
        ("\"ment fail\"", "/ment fail/i"),
        ("job.*finished", "/job.*finished/i"),
        ("/nullpointer/", "/nullpointer/i"),
        ("billing", "*:billing"),
        ("shop", "service:shop"),
        ("request-7f3a", "*:*request-7f3a*"),
        ("id:request-7f3a", "*:request-7f3a*"),
        ("method:get", "method:GET"),
        ("method:P*", "method:/^P/i"),
        ("err.message:timeout", "err.message:/timeout/i"),
        ("body:pointer", "body:/pointer/i"),
        ("service:shpo ordered", "service:shop ordered"),
        ("servce:shpo", "service:shop"),
        ("user:ann", "req.user:ann"),
        ("level:erorr", "level:error"),
        ("has:metod", "has:method"),
        ("paymnet failed", "payment failed"),
        ("servce:shop finishd", "service:shop finished"),
        ("attr.durationMilis>100", "attr.durationMillis>100"),
        ("durationMillis>100", "attr.durationMillis>100"),
        ("status:error", "has:error"),
        ("your payment", "payment"),
        ("ordered payment", "ordered | where journey(payment)"),
        ("ordered over", "over"),
        ("fail | limit 9", "*fail* | limit 9"),
    ] {
        let [found] = &suggested(&store, typed, None)[..] else { panic!("{typed}") };
        assert_eq!(found.remark.query.as_deref(), Some(offered), "{typed}");
        assert_eq!(found.remark.kind, RemarkKind::Looser);
        assert_eq!(found.count, Some(count(&store, offered) - count(&store, typed)), "{typed}");
        assert!(found.example.as_ref().is_some_and(|example| example.row.is_some()));
    }
}

#[test]
fn an_offer_for_a_list_of_errors_counts_only_errors() {
    let store = store();
    let engine = store.engine();
    for (typed, count) in [("service:shpo", Some(1)), ("fail", Some(1)), ("order", None)] {
        let scope = Scope { query: Query::parse(typed).unwrap(), start: None, end: None };
        let tenant = Tenant::default();
        let answer = store.runtime.block_on(engine.suggestions_beside_errors(&tenant, scope));
        assert_eq!(answer.unwrap().remarks.first().and_then(|it| it.count), count, "{typed}");
    }
}

#[test]
fn the_offer_for_a_table_has_its_steps() {
    let found = suggested(&store(), "Exception | count() by service", None);
    assert_eq!(found[0].remark.query.as_deref(), Some("*Exception* | count() by service"));
}

#[test]
fn nothing_is_offered_beside_matches_if_no_looser_query_finds_more() {
    let store = store();
    for typed in ["", "ordered", "service:shop", "method:GET", "request-7f3a9c1e0", "-fail"] {
        assert_eq!(suggested(&store, typed, None), [], "{typed}");
    }
}

#[test]
fn an_empty_search_has_its_reason() {
    let store = store();
    let late = Some(UnixNanos((FIRST_SECOND + 2) * SECOND));
    for (typed, start, kind, range) in [
        ("ordered", late, RemarkKind::OtherTime, Some((0, 1))),
        ("Exception", late, RemarkKind::Looser, Some((1, 2))),
        ("ordered | where length(body)>99", None, RemarkKind::Steps, None),
        ("zebra", late, RemarkKind::Nothing, None),
    ] {
        let [found] = &suggested(&store, typed, start)[..] else { panic!("{typed}") };
        assert_eq!(found.remark.kind, kind, "{typed}");
        let second = |time: Option<UnixNanos>| Some(time?.0 / SECOND - FIRST_SECOND);
        assert_eq!(second(found.start).zip(second(found.end)), range, "{typed}");
    }
}

#[test]
fn without_time_the_server_names_the_query_and_claims_nothing() {
    let store = store();
    let engine = store.engine();
    let tenant = Tenant::default();
    let probed = engine.run("suggestions", &tenant, |context| {
        let query = Query::parse("zebra")?;
        let spent = ProbeBudget::Limited(Duration::from_nanos(1));
        let selection = context.select(&query, None, None)?;
        Ok(selection.probing(spent, |prober| without_matches(&Typed::of(&query), prober)))
    });
    let found = store.runtime.block_on(probed).unwrap();
    let [found] = &found[..] else { panic!("{found:?}") };
    assert_eq!(found.remark.kind, RemarkKind::Untried);
    assert_eq!(found.remark.query.as_deref(), Some("*:*zebra*"));
}

#[test]
fn a_text_from_a_waterfall_is_read_as_its_label_or_its_statement() {
    for (typed, reading) in [
        ("SELECT orders", "needle.label:\"SELECT orders\""),
        ("FROM t WHERE a < 5", "needle.statement:/FROM t WHERE a < 5/"),
        ("redis kv:6379", "needle.target:\"redis kv:6379\""),
        ("GET on kv:6379", "needle.label:GET needle.target:\"kv:6379\""),
        ("web SELECT orders on postg…", "needle.label:\"SELECT orders\""),
        ("├ web GET on redis kv", "needle.label:GET"),
        ("\"web SELECT orders\"", "needle.label:\"SELECT orders\""),
        ("web POST /v1/char…", "needle.label:/^POST \\/v1\\/char/"),
    ] {
        let query = Query::parse(typed).unwrap();
        let first = readings::of(&Typed::of(&query)).into_iter().find(|it| it.is_likely);
        assert_eq!(first.map(|it| it.query).as_deref(), Some(reading), "{typed}");
    }
}
