//! Tests the causes of generated incidents. The second of two hours is the time range.

mod culprits;
mod evidence;
mod faults;
mod jobs;
mod logs;
mod many_services;
mod proxies;
mod stopped;
mod volume;

use needle_storage::model::{CommonFields, Log, Record, Severity, Tenant, Value};
use needle_test_support::random::Random;

use super::Budget;
use crate::language::Query;
use crate::limits::WHY_RECORDS_MAX;
use crate::response::{
    Cause, CauseComparison, CauseKind, SearchRequest, Verdict, WhyAnswer, WhyRequest,
};
use crate::tests::test_shop as shop;
use crate::tests::test_shop::{Fate, at_minute};
use crate::tests::test_store::{SECOND, TestStore};

struct Case {
    store: TestStore,
}

impl Case {
    /// A shop with five requests a minute.
    fn of(change: impl Fn(&mut Fate)) -> Case {
        Case::at_rate(5.0, change)
    }

    fn at_rate(per_minute: f64, change: impl Fn(&mut Fate)) -> Case {
        Case::with(&shop::records(1, &|_| per_minute, &change))
    }

    fn with(records: &[Record]) -> Case {
        let store = TestStore::of_shards(&[]);
        for (part, records) in (0..).zip(records.chunks(4_000)) {
            store.append_records(records, part);
        }
        Case { store }
    }

    /// The answer, of which each query has to give its count.
    fn ask(&self, request: WhyRequest, records_max: u64) -> WhyAnswer {
        let (engine, tenant) = (self.store.engine(), Tenant::default());
        let asked = engine.why_within(&tenant, request, Budget(records_max));
        let answer = self.store.runtime.block_on(asked).unwrap();
        for evidence in answer.causes.iter().flat_map(|cause| &cause.evidence) {
            assert_eq!(evidence.count, Some(self.count(&evidence.query, &answer)), "{evidence:#?}");
        }
        answer
    }

    /// The records of a query in the time range of an answer.
    fn count(&self, text: &str, answer: &WhyAnswer) -> u64 {
        let query = Query::parse(text).unwrap();
        let request = SearchRequest {
            query,
            start: Some(answer.start),
            end: Some(answer.end),
            ..SearchRequest::default()
        };
        self.store
            .runtime
            .block_on(self.store.engine().count(&Tenant::default(), request))
            .unwrap()
            .count
    }

    fn why(&self) -> WhyAnswer {
        self.ask(second_hour(), WHY_RECORDS_MAX)
    }

    /// Checks the only cause, and that its query finds records.
    #[track_caller]
    fn check(&self, service: &str, kind: CauseKind, minute: f64) -> Cause {
        let mut answer = self.why();
        assert_eq!(named(&answer), [(service, kind)], "{:#?}", answer.causes);
        let cause = answer.causes.remove(0);
        let off_s = cause.began.0.abs_diff(at_minute(minute).0) / SECOND;
        assert!(off_s <= 300, "it began {off_s} s from minute {minute}: {cause:#?}");
        assert!(self.store.count(&cause.query).count > 0, "{}", cause.query);
        cause
    }
}

fn second_hour() -> WhyRequest {
    WhyRequest {
        start: Some(at_minute(60.0)),
        end: Some(at_minute(120.0)),
        ..WhyRequest::default()
    }
}

fn named(answer: &WhyAnswer) -> Vec<(&str, CauseKind)> {
    answer.causes.iter().map(|cause| (cause.service.as_str(), cause.kind)).collect()
}

fn affected(cause: &Cause) -> Vec<&str> {
    cause.affected.iter().map(|it| it.service.as_str()).collect()
}

fn fields(cause: &Cause) -> Vec<String> {
    cause.fields.iter().map(|it| format!("{}={}", it.field, it.value)).collect()
}

/// A service fails with a status where a condition holds.
fn failing(service: &'static str, code: i64, is_hit: fn(&Fate) -> bool) -> impl Fn(&mut Fate) {
    move |fate| fate.of(service).status = is_hit(fate).then_some(code)
}

#[test]
fn errors_are_found_however_long_and_frequent_they_are() {
    let older =
        Case::of(failing("pay", 500, |it| it.minute > 35.0)).check("pay", CauseKind::Errors, 35.0);
    assert_eq!((affected(&older), older.ended), (vec!["web"], None));
    assert_eq!(
        older.summary,
        "pay fails in 100 % of the requests to \"POST /order\" (usually 0 %): HTTP 500."
    );
    Case::of(failing("pay", 500, |it| it.minute > 118.0)).check("pay", CauseKind::Errors, 118.0);
    Case::of(failing("web", 401, |it| it.minute > 80.0)).check("web", CauseKind::Errors, 80.0);
    let few = Case::at_rate(15.0, failing("cart", 500, |it| it.minute > 60.0 && it.lot < 0.03));
    assert_eq!(named(&few.why()), [("cart", CauseKind::Errors)]);
    let rare = Case::at_rate(
        15.0,
        failing("pay", 500, |it| it.minute > 60.0 && it.route == "POST /refund"),
    );
    assert_eq!(rare.why().causes[0].operation.as_deref(), Some("POST /refund"));
}

#[test]
fn failures_that_double_are_a_cause_and_steady_ones_are_not() {
    for seed in 1..=3 {
        let why = |later_share: f64| {
            let records = shop::records(seed, &|_| 25.0, &|fate| {
                let share = if fate.minute > 60.0 { later_share } else { 0.1 };
                fate.of("cart").status = (fate.lot < share).then_some(500);
            });
            Case::with(&records).why()
        };
        assert_eq!(named(&why(0.2)), [("cart", CauseKind::Errors)], "seed {seed}");
        assert_eq!(why(0.115).verdict, Verdict::Quiet, "seed {seed}");
    }
}

#[test]
fn a_trouble_that_is_over_has_an_end_and_counts_its_requests() {
    let case = Case::of(failing("bank", 502, |it| (70.0..80.0).contains(&it.minute)));
    let cause = case.check("bank", CauseKind::Errors, 70.0);
    assert!(cause.ended.is_some_and(|end| (at_minute(78.0)..at_minute(80.0)).contains(&end)));
    assert_eq!(cause.requests, case.store.count("service:bank level:error").count);
    assert_eq!(
        (cause.trend.iter().sum::<u64>(), affected(&cause)),
        (cause.requests, vec!["pay", "web"])
    );
}

#[test]
fn a_trouble_that_comes_back_is_not_over() {
    for is_hit in
        [(|it| (70.0..76.0).contains(&it.minute) || it.minute > 118.0) as fn(&Fate) -> bool, |it| {
            it.minute > 70.0 && it.minute % 10.0 < 1.0
        }]
    {
        let case = Case::at_rate(10.0, failing("bank", 502, is_hit));
        let cause = case.check("bank", CauseKind::Errors, 70.0);
        assert_eq!(cause.requests, case.store.count("service:bank level:error").count);
        assert!(cause.summary.ends_with("It comes in bursts."), "{}", cause.summary);
        let is_lasting = cause.trend[cause.trend.len() - 1] > 0;
        assert!(!is_lasting || cause.ended.is_none(), "{cause:#?}");
    }
}

#[test]
fn a_slow_release_is_found_under_new_names() {
    let release = |added_ms: f64| {
        Case::of(move |fate| {
            if fate.minute > 90.0 {
                (fate.route, fate.of("cart").version) = ("POST /v2", "2.0");
                fate.of("cart").own_ms += added_ms;
            }
        })
    };
    release(3_000.0).check("cart", CauseKind::Slow, 90.0);
    assert_eq!(release(0.0).why().verdict, Verdict::Quiet);
}

#[test]
fn errors_that_were_always_there_get_a_note() {
    let answer = Case::of(failing("cart", 500, |_| true)).why();
    assert!(answer.causes.is_empty(), "{answer:#?}");
    assert!(answer.notes.texts()[0].ends_with("cart in 100 % of its requests (baseline 100 %)"));
}

#[test]
fn the_end_of_the_selected_requests_is_no_silence_of_their_other_services() {
    let case = Case::of(|fate| {
        fate.of("pay").is_down = fate.minute > 100.0;
        fate.of("cart").version = if fate.minute > 90.0 { "2.0" } else { "0.9" };
    });
    let why = |text| {
        let request = WhyRequest { query: Query::parse(text).unwrap(), ..second_hour() };
        case.ask(request, WHY_RECORDS_MAX)
    };
    assert_eq!(named(&why("service:pay")), [("pay", CauseKind::Changed)]);
    let replaced = why("version:0.9");
    assert_eq!(named(&replaced), [("cart", CauseKind::Changed)]);
    assert!(replaced.causes[0].summary.contains("nothing that matches the query"));
    let new = Case::of(failing("bank", 502, |it| it.minute > 90.0));
    let request = WhyRequest { query: Query::parse("refused").unwrap(), ..second_hour() };
    let answer = new.ask(request, WHY_RECORDS_MAX);
    assert_eq!(answer.verdict, Verdict::TooLittleData);
    assert!(answer.notes.texts()[0].contains("matches nothing before"), "{answer:#?}");
}

#[test]
fn time_is_blamed_on_the_service_or_the_way_that_takes_it() {
    let after = |change: fn(&mut Fate)| {
        Case::of(move |fate| {
            if fate.minute > 90.0 {
                change(fate);
            }
        })
    };
    let shift = after(|fate| fate.of("pay").own_ms *= 1.8).check("pay", CauseKind::Slow, 90.0);
    assert_eq!(affected(&shift), ["web"]);
    let logged = after(|fate| fate.of("bank").own_ms += 500.0).check("bank", CauseKind::Slow, 90.0);
    assert_eq!(logged.evidence[0].count, Some(logged.requests), "{logged:#?}");
    after(|fate| fate.of("cart").way_ms += 300.0).check("cart", CauseKind::Network, 90.0);
    after(|fate| fate.of("cart").queries = 12).check("cart", CauseKind::Changed, 90.0);
}

#[test]
fn silence_and_a_surge_are_causes() {
    let down = |service, from| Case::of(move |fate| fate.of(service).is_down = fate.minute > from);
    for (service, from) in [("cart", 100.0), ("bank", 100.0), ("pay", 40.0), ("web", 100.0)] {
        let answer = down(service, from).why();
        assert_eq!(
            Vec::from_iter(named(&answer).iter().map(|it| it.0)),
            [service],
            "{:#?}",
            answer.causes
        );
    }
    let surge = shop::records(1, &|minute| if minute > 110.0 { 100.0 } else { 5.0 }, &|_| {});
    Case::with(&surge).check("web", CauseKind::Changed, 110.0);
    let long = shop::records(1, &|minute| if minute > 90.0 { 60.0 } else { 4.0 }, &|_| {});
    Case::with(&long).check("web", CauseKind::Changed, 90.0);
}

#[test]
fn the_fields_name_a_bad_instance_a_bad_release_and_a_customer() {
    let instance = Case::of(|fate| {
        let is_bad = fate.minute > 60.0 && fate.of("cart").pod == 2;
        fate.of("cart").own_ms += if is_bad { 900.0 } else { 0.0 };
    });
    assert_eq!(fields(&instance.check("cart", CauseKind::Slow, 60.0)), ["k8s.pod.name=cart-2"]);
    let release = Case::of(|fate| {
        if fate.minute > 90.0 {
            let status = (fate.lot < 0.9).then_some(500);
            (fate.of("pay").version, fate.of("pay").status) = ("2.0", status);
        }
    });
    assert_eq!(fields(&release.check("pay", CauseKind::Errors, 90.0)), ["service.version=2.0"]);
    let in_part = Case::of(|fate| {
        if fate.minute > 90.0 {
            let status = (fate.lot < 0.3).then_some(500);
            (fate.of("pay").version, fate.of("pay").status) = ("2.0", status);
        }
    });
    assert_eq!(fields(&in_part.check("pay", CauseKind::Errors, 90.0)), ["service.version=2.0"]);
    let dead = Case::at_rate(10.0, |fate| fate.of("cart").is_down = fate.minute > 100.0);
    assert_eq!(fields(&dead.why().causes[0]), [""; 0]);
    let customer = Case::of(failing("pay", 500, |it| it.minute > 60.0 && it.customer == 3));
    assert_eq!(fields(&customer.why().causes[0]), ["customer=c3"]);
}

#[test]
fn a_skipped_step_is_a_cause_and_a_renamed_one_is_not() {
    let release = |step| {
        Case::of(move |fate| {
            if fate.minute > 90.0 {
                (fate.of("cart").version, fate.of("cart").step) = ("2.0", step);
            }
        })
    };
    release(None).check("cart", CauseKind::Changed, 90.0);
    assert_eq!(release(Some("validate")).why().verdict, Verdict::Quiet);
}

#[test]
fn two_faults_at_once_are_two_causes_and_failures_come_first() {
    let case = Case::of(|fate| {
        if fate.minute > 90.0 {
            fate.of("web").own_ms += 800.0;
            fate.of("cart").status = (fate.lot < 0.15).then_some(500);
        }
    });
    assert_eq!(named(&case.why()), [("cart", CauseKind::Errors), ("web", CauseKind::Slow)]);
}

#[test]
fn errors_in_logs_without_ids_are_a_cause() {
    let mut random = Random::of(1, 1);
    let log = |minute: f64, service: &str, host: u64, is_error: bool| {
        let attributes = vec![("host".to_owned(), Value::String(format!("h{host}")))];
        let (time, service) = (at_minute(minute), service.to_owned());
        let (severity, text) =
            if is_error { (Severity::ERROR, "disk 3 is full") } else { (Severity::INFO, "stored") };
        let common = CommonFields { time, service, attributes, ..CommonFields::default() };
        Record::Log(Log {
            common,
            severity,
            body: Some(Value::String(text.to_owned())),
            ..Log::default()
        })
    };
    let minutes = || (0..2_400).map(|at| f64::from(at) / 20.0);
    let mut records =
        Vec::from_iter(minutes().map(|minute| log(minute, "store", random.below(4), false)));
    let errors = minutes().filter(|minute| (100.0..105.0).contains(minute));
    for service in ["store", "cleaner"] {
        records.truncate(2_400);
        records.extend(errors.clone().map(|minute| log(minute, service, 1, true)));
        let cause = Case::with(&records).check(service, CauseKind::Errors, 100.0);
        assert!(
            cause.summary.ends_with(": \"disk 3 is full\".") && cause.requests == 100,
            "{cause:#?}"
        );
        assert!(!cause.has_ids);
        assert_eq!(fields(&cause), Vec::from_iter((service == "store").then_some("host=h1")));
    }
}

#[test]
fn a_task_that_logs_all_its_runs_with_one_id_is_no_slow_request() {
    let log = |minute: f64, id: u32| {
        let common = CommonFields {
            time: at_minute(minute),
            service: "agent".to_owned(),
            request_ids: vec![format!("req-7f3a9c1e-{id}")],
            ..CommonFields::default()
        };
        Record::Log(Log { common, ..Log::default() })
    };
    let logs = (0..110).flat_map(|id| {
        let minutes = if id < 80 { 0.001 } else { 9.0 };
        [log(id.into(), id), log(f64::from(id) + minutes, id)]
    });
    assert_eq!(Case::with(&Vec::from_iter(logs)).why().verdict, Verdict::Quiet);
}

#[test]
fn a_sample_gives_the_same_cause_in_every_state_of_the_store() {
    let case = Case::at_rate(20.0, failing("pay", 500, |it| it.minute > 90.0 && it.lot < 0.5));
    let (all, sampled) = (case.why(), case.ask(second_hour(), 5_000));
    assert_eq!((named(&sampled), all.requests_total), (named(&all), all.requests));
    assert!(
        sampled.requests * 2 < all.requests && sampled.notes.texts()[0].contains("sample"),
        "{sampled:#?}"
    );
    assert_eq!(sampled.causes[0].requests, all.causes[0].requests);
    case.store.merge();
    assert_eq!(
        (case.why().causes, case.ask(second_hour(), 5_000).causes),
        (all.causes, sampled.causes)
    );
}

#[test]
fn a_job_that_runs_between_the_slices_is_not_silent() {
    let mut records = shop::records(1, &|_| 20.0, &|_| {});
    // It runs all the time at first, and then once in five minutes.
    let minutes = (0..12_000).map(|at| f64::from(at) / 200.0);
    let minutes = minutes.chain((12..24).map(|at| f64::from(at) * 5.0));
    records.extend(minutes.map(|minute| {
        let (time, service) = (at_minute(minute), "job".to_owned());
        let common = CommonFields { time, service, ..CommonFields::default() };
        Record::Log(Log { common, ..Log::default() })
    }));
    assert_eq!(named(&Case::with(&records).ask(second_hour(), 5_000)), []);
}

#[test]
fn the_query_selects_requests_and_not_their_outcome() {
    let case = Case::of(failing("pay", 500, |it| it.minute > 90.0 && it.customer == 3));
    let why = |text| {
        case.ask(
            WhyRequest { query: Query::parse(text).unwrap(), ..second_hour() },
            WHY_RECORDS_MAX,
        )
    };
    assert_eq!(named(&why("customer:c3")), [("pay", CauseKind::Errors)]);
    assert_eq!(why("customer:c4").verdict, Verdict::Quiet);
    let failed = why("status:error duration>1ms");
    assert!(
        named(&failed) == named(&case.why()) && failed.notes.texts()[0].contains("left out"),
        "{failed:#?}"
    );
    assert_eq!(why("customer:nobody").verdict, Verdict::TooLittleData);
}

#[test]
fn the_queries_of_a_cause_stay_within_the_query() {
    // Only the span of `web` names the customer.
    let change = failing("bank", 502, |it| it.minute > 90.0 && it.customer < 4);
    let mut records = shop::records(1, &|_| 10.0, &change);
    for record in &mut records {
        if let Record::Span(span) = record
            && span.common.service != "web"
        {
            span.common.attributes.retain(|(key, _)| key != "customer");
        }
    }
    let case = Case::with(&records);
    let count = |query: &str| case.store.count(query).count;
    let failed = count("service:bank level:error | where journey(service:web customer:c3)");
    assert!(failed > 0 && failed < count("service:bank level:error"));
    for text in [
        "service:web customer:c3",
        "service:web (customer:c3 status:error) duration>1ms",
        "service:web | where customer:c3",
        "| where customer:c3 | where -parent(*)",
        "service:web | set c = customer | where c:c3",
    ] {
        let request = WhyRequest { query: Query::parse(text).unwrap(), ..second_hour() };
        let cause = case.ask(request, WHY_RECORDS_MAX).causes.remove(0);
        let requests = count(&format!("{} | where service:bank OR is:root", cause.query));
        assert_eq!((cause.requests, requests), (failed, failed), "{text}: {}", cause.query);
        assert_eq!(cause.comparison.is_none(), text.contains("set"), "{text}");
        if let Some(CauseComparison { query, of, pick }) = cause.comparison {
            assert_eq!(count(&format!("{query} | where {of} {pick}")), failed, "{query}");
        }
    }
    let request = WhyRequest { query: Query::parse("service:bank").unwrap(), ..second_hour() };
    assert_eq!(case.ask(request, WHY_RECORDS_MAX).causes[0].query, "service:bank level>=error");
}

#[test]
fn a_silence_counts_no_requests_that_never_came() {
    let mut records = shop::records(1, &|_| 5.0, &|_| {});
    records.retain(|record| record.common().time < at_minute(100.0));
    let cause = Case::with(&records).why().causes.remove(0);
    assert_eq!((cause.requests, cause.has_ids), (0, true), "{cause:#?}");
    assert_eq!((&*cause.query, cause.evidence[0].count), ("service:web", Some(0)));

    let log = |(minute, service): (u32, &str)| {
        let (time, service) = (at_minute(minute.into()), service.to_owned());
        let common = CommonFields { time, service, ..CommonFields::default() };
        Record::Log(Log { common, ..Log::default() })
    };
    let logs = (0..100).flat_map(|minute| ["a", "b", "c"].map(|service| (minute, service)));
    let cause = Case::with(&Vec::from_iter(logs.map(log))).why().causes.remove(0);
    let missed = Vec::from_iter(cause.affected.iter().map(|it| it.requests));
    assert_eq!((cause.requests, cause.has_ids, missed), (0, false, vec![0, 0]), "{cause:#?}");
}

#[test]
fn without_earlier_records_the_baseline_is_the_first_part_of_the_range() {
    let case = Case::of(failing("cart", 500, |it| it.minute > 40.0));
    let answer = case.ask(WhyRequest::default(), WHY_RECORDS_MAX);
    assert_eq!(named(&answer), [("cart", CauseKind::Errors)]);
    assert!(answer.causes[0].baseline_end < at_minute(40.0), "{answer:#?}");
    assert_eq!(Case::at_rate(0.05, |_| {}).why().verdict, Verdict::TooLittleData);
}

/// Traffic drifts by a factor of up to four, durations drift with it, and 1 % of the visits fail.
#[test]
#[ignore = "needs soak"]
fn at_most_one_of_a_hundred_quiet_hours_has_a_cause() {
    let hours = std::env::var("WHY_QUIET_HOURS").map_or(8, |hours| hours.parse().unwrap());
    let has_cause = |seed: &u64| {
        let mut random = Random::of(*seed, 1);
        let (base, phase) = (3.0 + 12.0 * random.share(), 6.3 * random.share());
        let load = move |minute: f64| 1.0 + 0.6 * (phase + minute / 35.0).sin();
        let records = shop::records(*seed, &|minute| base * load(minute), &|fate| {
            for (at, service) in (0..).zip(["web", "cart", "pay", "bank"]) {
                let (load, is_hit) = (load(fate.minute), (fate.lot * 100.0) as u32 == at);
                fate.of(service).own_ms *= 0.8 + 0.2 * load;
                fate.of(service).status = is_hit.then_some(500);
            }
        });
        Case::with(&records).why().verdict != Verdict::Quiet
    };
    let alarms = Vec::from_iter((0..hours).filter(has_cause));
    assert!(
        alarms.len() as u64 <= hours / 100,
        "the hours with these seeds have a cause: {alarms:?}"
    );
}
