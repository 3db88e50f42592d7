//! Tests rules on stored records, at chosen times.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use needle_storage::model::{Tenant, UnixNanos, Value};
use needle_test_support::random::Random;

use super::rule::RULE_FAILED;
use super::*;
use crate::tests::test_shop as shop;
use crate::tests::test_shop::{Fate, at_minute};
use crate::tests::test_store::{Row, SECOND, START, TestStore};

const TIMEOUT: Duration = Duration::from_secs(600);
const ERRORS: &str = "level:error | count() by service | where count>1";

fn at(second: u64) -> UnixNanos {
    UnixNanos(START + second * SECOND)
}

fn error(second: u64, service: &'static str) -> Row {
    Row {
        span: false,
        second,
        service,
        severity: 17,
        text: "payment refused",
        duration_ns: 0,
        trace: 1,
        request: None,
        attributes: Vec::new(),
    }
}

fn rule(query: &str, keys: &str) -> Arc<Rule> {
    let file = format!("[[rule]]\nname = 'r'\nquery = '{query}'\n{keys}");
    Arc::new(Rule::of_file(file.as_bytes()).unwrap().remove(0))
}

fn hook() -> BTreeSet<String> {
    BTreeSet::from(["hook".to_owned()])
}

/// Evaluates the rule, and returns the summaries of the alerts that fire.
fn step(
    store: &TestStore,
    rule: &Arc<Rule>,
    state: &mut RuleState,
    time: UnixNanos,
) -> Vec<String> {
    let engine = store.engine();
    let shared = SharedCauses::default();
    let evaluation = engine.evaluate_rule(rule, &state.alerts, time, TIMEOUT, &shared, ());
    let evaluation = store.runtime.block_on(evaluation);
    state.advance(rule, evaluation, &hook());
    state.alerts.iter().filter(|it| it.is_firing()).map(|it| it.summary.clone()).collect()
}

fn preview(store: &TestStore, rule: &Rule, start: UnixNanos, end: UnixNanos) -> Vec<Alert> {
    let (mut alerts, mut cursor) = (Vec::new(), None);
    loop {
        let request = PreviewRequest { rule: rule.clone(), start, end, cursor, timeout: TIMEOUT };
        let mut page = store.runtime.block_on(store.engine().preview_rule(request)).unwrap();
        alerts.append(&mut page.alerts);
        cursor = page.cursor;
        if cursor.is_none() {
            return alerts;
        }
    }
}

#[test]
fn an_alert_is_pending_then_fires_with_evidence_then_ends() {
    let store = TestStore::of(&[error(1, "till"), error(2, "till"), error(3, "shelf")]);
    let rule = rule(ERRORS, "window = '1m'\nfor = '20s'\nlabels = { severity = 'page' }");
    let mut state = RuleState::new(&rule);
    assert!(step(&store, &rule, &mut state, at(10)).is_empty());
    assert_eq!((state.alerts.len(), state.unsent("hook").count()), (1, 0));
    assert_eq!(step(&store, &rule, &mut state, at(30)), ["service=till: count=2 within 1m"]);
    let sent: Vec<Alert> = state.unsent("hook").cloned().collect();
    assert_eq!(
        serde_json::to_string(&sent[0].labels).unwrap(),
        r#"{"alertname":"r","service":"till","severity":"page","tenant":"default"}"#
    );
    let samples = &sent[0].evidence.as_ref().unwrap().samples;
    assert_eq!(samples[0], "2026-03-01T03:00:02.000Z till ERROR payment refused");
    assert!(sent[0].link().contains("q=level%3Aerror+service%3Atill&"), "{}", sent[0].link());

    // The end overtakes the delivery of the start.
    assert!(step(&store, &rule, &mut state, at(90)).is_empty());
    state.delivered("hook", &sent);
    let ended: Vec<Alert> = state.unsent("hook").cloned().collect();
    assert_eq!((ended[0].fired, ended[0].ended), (Some(at(30)), Some(at(90))));
    state.delivered("hook", &ended);
    assert_eq!(state.unsent("hook").count(), 0);
}

#[test]
fn absence_and_a_query_for_records_are_rules() {
    let store = TestStore::of(&[error(1, "till"), error(100, "shelf")]);
    for (query, expected) in [
        ("service:till | count() | where count=0", [0, 1]),
        ("service:till", [1, 0]),
        ("service:nobody | count() | where count<1", [1, 1]),
    ] {
        let rule = rule(query, "window = '1m'");
        let mut state = RuleState::new(&rule);
        let firing = [30, 120].map(|second| step(&store, &rule, &mut state, at(second)).len());
        assert_eq!(firing, expected, "{query}");
    }
}

#[test]
fn a_delay_moves_the_window_back() {
    let store = TestStore::of(&[error(1, "till"), error(2, "till")]);
    let rule = rule(ERRORS, "window = '10s'\ndelay = '1m'");
    let mut state = RuleState::new(&rule);
    assert_eq!([10, 70].map(|second| step(&store, &rule, &mut state, at(second)).len()), [0, 1]);
}

#[test]
fn alerts_beyond_the_limit_are_counted_and_displace_none() {
    let row = |(second, pod): (u64, i64)| Row {
        attributes: vec![("k8s.pod", Value::Int(pod))],
        ..error(second, "till")
    };
    let store = TestStore::of(&[(1, 8), (1, 9), (20, 1), (20, 1), (20, 2), (20, 3)].map(row));
    let rule = rule("| count() by k8s.pod", "limit = 3");
    let mut state = RuleState::new(&rule);
    assert_eq!(step(&store, &rule, &mut state, at(10)).len(), 2);
    let firing = step(&store, &rule, &mut state, at(30));
    assert_eq!(
        firing[3],
        "The rule \"r\" finds 5 alerts, and 2 of them are not sent: its limit is 3."
    );
    let pods: BTreeSet<_> = state.alerts[..3].iter().map(|it| &*it.labels["k8s_pod"]).collect();
    assert_eq!((pods, state.history.len()), (BTreeSet::from(["1", "8", "9"]), 0));
}

#[test]
fn a_partial_answer_ends_no_alert_and_becomes_one() {
    let store = TestStore::of_shards(&[&[error(1, "till"), error(2, "till")]]);
    let rule = rule("refused | count() by service", "");
    let mut state = RuleState::new(&rule);
    assert_eq!(step(&store, &rule, &mut state, at(10)).len(), 1);
    let store = store.reopened_without_logs_after(0);
    assert_eq!(step(&store, &rule, &mut state, at(40)).len(), 1, "one failure wakes nobody");
    assert!(state.problem.is_some());
    step(&store, &rule, &mut state, at(70));
    let names: Vec<_> = state.unsent("hook").map(|it| &*it.labels["alertname"]).collect();
    assert_eq!((names, state.history.len()), (vec![RULE_FAILED, "r"], 0));
}

#[test]
fn a_partial_answer_proves_no_absence() {
    let store = TestStore::of_shards(&[&[error(1, "till")]]).reopened_without_logs_after(0);
    let rule = rule("refused | count() | where count=0", "");
    let mut state = RuleState::new(&rule);
    let firing = [10, 40].map(|second| step(&store, &rule, &mut state, at(second)).len());
    assert_eq!((firing, &*state.alerts[0].labels["alertname"]), ([0, 1], RULE_FAILED));
}

#[test]
fn the_samples_of_a_percentile_are_the_largest_and_an_empty_group_is_one_of_its_own() {
    let row = |second: u64| {
        let mut attributes = vec![("ms", Value::Int(1000 - second as i64))];
        attributes.extend((second == 200).then(|| ("zone", Value::String(String::new()))));
        Row { attributes, ..error(second, "till") }
    };
    let store = TestStore::of(&Vec::from_iter((1..=200).map(row)));
    let rule = rule("| p95(ms) as p by zone | where p>500", "");
    let mut state = RuleState::new(&rule);
    step(&store, &rule, &mut state, at(250));
    let first_samples = state.alerts.iter().map(|alert| {
        (
            alert.labels.get("zone").cloned(),
            alert.evidence.as_ref().unwrap().samples[0][14..19].into(),
        )
    });
    let expected = [(None, "00:01".to_owned()), (Some("\"\"".to_owned()), "03:20".to_owned())];
    assert_eq!(BTreeSet::from_iter(first_samples), BTreeSet::from(expected));
}

#[test]
fn a_cause_is_one_alert_and_comes_with_the_alerts_of_its_victims() {
    let fail = |it: &mut Fate| it.of("bank").status = (it.minute > 110.0).then_some(502);
    let store = TestStore::of_records(&shop::records(1, &|_| 5.0, &fail));
    let causes = |rule: Arc<Rule>| {
        let mut state = RuleState::new(&rule);
        assert!(step(&store, &rule, &mut state, at_minute(100.0)).is_empty());
        step(&store, &rule, &mut state, at_minute(115.0));
        let line = |it: &Alert| format!("{}<{}", it.labels["service"], it.cause().unwrap().service);
        Vec::from_iter(state.alerts.iter().map(line).collect::<BTreeSet<_>>())
    };
    assert_eq!(causes(rule("", "why = true")), ["bank<bank"]);
    let by_threshold = rule("has:error | count() by service | where count>9", "");
    assert_eq!(causes(by_threshold), ["bank<bank", "pay<bank", "web<bank"]);
}

#[test]
fn rules_share_a_search_for_causes_only_if_they_see_the_same_records() {
    let fail = |it: &mut Fate| it.of("bank").status = (it.minute > 110.0).then_some(502);
    let records = shop::records(1, &|_| 5.0, &fail);
    let store = TestStore::of_records(&records);
    let engine = store.engine();
    let shared = SharedCauses::default();
    let rule = rule(ERRORS, "");
    let find = |engine, end| shared.find(engine, &rule, at_minute(110.0)..at_minute(end), TIMEOUT);
    let both = futures::future::join(find(&engine, 115.0), find(&engine, 115.0));
    let (first, second) = store.runtime.block_on(both);
    let first = first.unwrap();
    assert_eq!(first.answer.causes[0].service, "bank");
    assert!(Arc::ptr_eq(&first, &second.unwrap()));

    let is_shared =
        |engine, end| Arc::ptr_eq(&first, &store.runtime.block_on(find(engine, end)).unwrap());
    let of_role = engine.with_filter(crate::Query::parse_reader_filter("service:web").ok());
    assert!(!is_shared(&of_role, 115.0));
    assert!(!is_shared(&engine, 115.5));
    assert!(is_shared(&engine, 115.0));
    let deletion = crate::DeleteRequest::Id(records[0].common().trace_id.unwrap().to_string());
    store.runtime.block_on(engine.delete(&Tenant::default(), deletion, None)).unwrap();
    assert!(!is_shared(&engine, 115.0));
}

#[test]
fn a_rule_that_waits_for_its_cause_lets_other_rules_run() {
    let store = TestStore::of(&[error(1, "till"), error(2, "till")]);
    let engine = store.engine();
    let shared = SharedCauses::default();
    let rule = rule(ERRORS, "");
    let permits = tokio::sync::Semaphore::new(1);
    let searches = shared.searches_of(&engine, &rule);
    let other_search = searches.try_lock().unwrap();
    let evaluation =
        engine.evaluate_rule(&rule, &[], at(60), TIMEOUT, &shared, permits.try_acquire());
    let other_rule = async {
        let _permit = permits.acquire().await;
        drop(other_search);
    };
    store.runtime.block_on(futures::future::join(evaluation, other_rule));
    assert_eq!(searches.try_lock().unwrap().len(), 1, "its search has run after the other one");
}

#[test]
fn two_faults_of_one_service_are_two_alerts_and_each_alert_has_the_cause_of_its_records() {
    let faults = |it: &mut Fate| {
        it.route = if it.lot < 0.4 { "POST /refund" } else { "POST /order" };
        if it.minute > 110.0 && it.lot < 0.4 {
            it.of("cart").status = Some(500);
        } else if it.minute > 110.0 {
            it.of("cart").own_ms += 9_000.0;
        }
    };
    let store = TestStore::of_records(&shop::records(1, &|_| 10.0, &faults));
    let kinds = |rule: Arc<Rule>| {
        let mut state = RuleState::new(&rule);
        step(&store, &rule, &mut state, at_minute(115.0));
        let kinds = state.alerts.iter().map(|alert| alert.cause().unwrap().kind.clone());
        Vec::from_iter(BTreeSet::from_iter(kinds))
    };
    assert_eq!(kinds(rule("", "why = true")), ["errors", "slow"]);
    assert_eq!(kinds(rule("service:cart status:error", "")), ["errors"]);
    assert_eq!(kinds(rule("service:cart duration>5s", "")), ["slow"]);
}

#[test]
fn each_cause_of_one_operation_keeps_its_alert_while_the_others_end() {
    for ends in [[95.0, 120.0, 120.0], [120.0, 95.0, 120.0], [120.0, 120.0, 95.0]] {
        let faults = |it: &mut Fate| {
            it.route = "POST /order";
            it.of("cart").step = Some("check");
            let minute = it.minute;
            match (4.0 * it.lot) as u8 {
                0 if (85.0..ends[0]).contains(&minute) => it.of("cart").status = Some(500),
                1 if (88.0..ends[1]).contains(&minute) => it.of("cart").queries = 90,
                2 if (88.0..ends[2]).contains(&minute) => it.of("cart").step = None,
                _ => {}
            }
        };
        let store = TestStore::of_records(&shop::records(1, &|_| 12.0, &faults));
        let rule = rule("", "why = true");
        let mut state = RuleState::new(&rule);
        let [first, later] = [95.0, 102.0].map(|minute| {
            step(&store, &rule, &mut state, at_minute(minute));
            let verb = |alert: &Alert| alert.summary.split(' ').nth(1).map(str::to_owned);
            BTreeSet::from_iter(state.alerts.iter().map(|it| (it.labels.clone(), verb(it))))
        });
        // The skipped step is doubtful while a worse cause lasts, so its alert may begin later.
        let ended = ["fails", "makes", "skips"][ends.iter().position(|end| *end == 95.0).unwrap()];
        let lasting = Vec::from_iter(first.iter().filter(|(_, it)| it.as_deref() != Some(ended)));
        assert!(first.len() >= 2, "{first:#?}");
        assert!(lasting.iter().all(|alert| later.contains(*alert)), "{first:#?} {later:#?}");
        assert!(later.iter().all(|(_, verb)| verb.as_deref() != Some(ended)), "{later:#?}");
    }
}

#[test]
fn a_cause_that_has_ended_starts_no_alert() {
    let faults = |it: &mut Fate| {
        if (90.0..93.0).contains(&it.minute) {
            it.of("cart").status = Some(500);
        }
    };
    let store = TestStore::of_records(&shop::records(1, &|_| 30.0, &faults));
    let rule = rule("", "why = true\nwindow = '10m'");
    for (minute, alerts) in [(92.5, 1), (97.0, 0)] {
        let mut state = RuleState::new(&rule);
        step(&store, &rule, &mut state, at_minute(minute));
        assert_eq!(state.alerts.len(), alerts, "{minute}");
    }
}

#[test]
fn a_delay_is_not_the_cause_of_usual_errors() {
    let faults = |it: &mut Fate| {
        it.of("cart").status = (it.lot < 0.2).then_some(500);
        it.of("cart").own_ms += if it.minute > 110.0 { 9_000.0 } else { 0.0 };
    };
    let store = TestStore::of_records(&shop::records(1, &|_| 10.0, &faults));
    for (query, kind) in [
        ("status:error", None),
        ("duration>5s", Some("slow")),
        ("status:error OR duration>5s", Some("slow")),
    ] {
        let rule = rule(query, "");
        let mut state = RuleState::new(&rule);
        step(&store, &rule, &mut state, at_minute(115.0));
        assert_eq!(state.alerts[0].cause().map(|cause| cause.kind.as_str()), kind, "{query}");
    }
}

#[test]
fn the_preview_equals_the_evaluations_one_by_one() {
    let mut random = Random::of(1, 0);
    let mut row = |_| error(random.below(600), ["till", "shelf"][random.below(2) as usize]);
    let rows: Vec<Row> = [error(0, "till")].into_iter().chain((0..40).map(&mut row)).collect();
    let store = TestStore::of(&rows);
    for (query, keys) in [
        (ERRORS, "window = '30s'\nevery = '10s'"),
        (ERRORS, "window = '25s'\nevery = '10s'\ndelay = '3s'"),
        (ERRORS, "window = '1m'\nevery = '20s'\nfor = '40s'\ndelay = '7s'\nlimit = 1"),
        ("service:shelf | count() | where count=0", "window = '20s'\nevery = '10s'"),
        ("| count() by service | sort count desc, service | limit 1", "window = '1m'"),
    ] {
        let rule = rule(query, keys);
        let (start, end) = (rule.next_after(at(10)), rule.last_until(at(700)));
        let (mut state, mut time) = (RuleState::new(&rule), start);
        while time < end {
            time = rule.next_after(time);
            let known = findings::known_alerts(&state.alerts);
            let found = store.runtime.block_on(async {
                evaluate::find(&store.engine(), &rule, known, time, TIMEOUT).await
            });
            state.advance(&rule, found.unwrap(), &hook());
        }
        let spans = |alerts: Vec<Alert>| {
            let fired = alerts.into_iter().filter(|it| it.fired.is_some());
            BTreeSet::from_iter(fired.map(|it| (it.fired, it.ended, it.labels, it.summary)))
        };
        let expected = spans([state.history, state.alerts].concat());
        assert!(expected.len() > 1, "{query} {keys}");
        assert_eq!(spans(preview(&store, &rule, start, end)), expected, "{query} {keys}");
    }
}

#[test]
fn a_bad_rule_file_is_refused_with_its_line() {
    let named = |keys: &str| format!("\n[[rule]]\nname = 'r'\n{keys}\n");
    for (file, expected) in [
        (named("qeury = 'a'"), "line 4: unknown field `qeury`"),
        (named(""), "line 2: rule \"r\": it needs a query or why = true"),
        (named("query = 'a'\nevery = '10ms'"), "must be at least 1s"),
        (named("query = 'a'\nwindow = 'soon'"), "rule \"r\": window: "),
        (named("query = 'a | count()'\nwhy = true"), "remove its table"),
        (named("why = true\nlabels = { 'a.b' = 'c' }"), "refuses the name \"a.b\": use a_b"),
        (named("why = true").repeat(2), "line 6: two rules are named \"r\""),
        ("[\0[\0".to_owned(), "perhaps UTF-16"),
    ] {
        let problem = Rule::of_file(file.as_bytes()).unwrap_err();
        assert!(problem.contains(expected), "{problem}");
    }
    let from_windows = format!("\u{feff}{}", named("why = true").replace('\n', "\r\n"));
    assert_eq!(Rule::of_file(from_windows.as_bytes()).unwrap().len(), 1);
}

#[test]
fn the_list_names_a_rule_that_nobody_evaluates() {
    let (store, rule) = (AlertStore::default(), rule("a", ""));
    store.save_state(&RuleState { evaluated: Some(at(0)), ..RuleState::new(&rule) }).unwrap();
    let problems =
        |second| store.list(&Tenant::default(), &RuleAccess::All, at(second)).unwrap().problems;
    assert!(problems(60).is_empty());
    assert_eq!(problems(400), ["the rule \"r\" was not evaluated since 2026-03-01T03:00:00.000Z"]);
}
