//! Tests the results that hold until a record arrives which one of their reads would find.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use needle_storage::model::{CanonicalId, CommonFields, Log, Record, Tenant, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{
    ExcludedRecords, Retention, ReusableResult, RuleName, Snapshot, StoreSettings, TenantRetention,
};
use needle_test_support::random::Random;

use super::{SetClock, assert_same, tenants};
use crate::analysis::Budget;
use crate::response::WhyRequest;
use crate::tests::test_shop::{self, Fate, at_minute};
use crate::tests::test_store::{SECOND, TestStore};

const ID: &str = "req-7f3a9c1e-1";
const OTHER_ID: &str = "req-7f3a9c1e-2";

/// The number of records that some reads have found.
struct Found(u64);

impl ReusableResult for Found {
    const CHECKED_ROWS_MAX: u64 = 100;

    fn bytes(&self) -> Option<usize> {
        Some(0)
    }
}

fn log(minute: f64, id: &str) -> Record {
    let common = CommonFields {
        time: at_minute(minute),
        request_ids: vec![id.to_owned()],
        ..CommonFields::default()
    };
    Record::Log(Log { common, ..Log::default() })
}

/// Counts the records of the first ten minutes, and within that those of [`ID`]. Also returns how
/// many of the two results were computed.
fn count(store: &TestStore) -> (u64, u32) {
    let computed = Cell::new(0);
    let reused = |snapshot: &Snapshot, name: &str, count: &dyn Fn(&Snapshot) -> u64| {
        let compute = |snapshot: Snapshot| {
            computed.set(computed.get() + 1);
            Ok(Found(count(&snapshot)))
        };
        let known = snapshot.reusable(&name, &Predicate::All);
        known.get_or_compute((), |_| true, compute, &|| false).unwrap().0
    };
    let of_id = |snapshot: &Snapshot| {
        let terms = [CanonicalId::of(ID).unwrap().term()];
        let found = snapshot.by_ids(&terms, &ExcludedRecords::nothing(), &|| false).unwrap();
        found.records.len() as u64
    };
    let of_both = |snapshot: &Snapshot| {
        let [start, end] = [0.0, 10.0].map(at_minute).map(Some);
        let (of_time, _) = snapshot.count(&Predicate::All, start, end, &|| false).unwrap();
        of_time + reused(snapshot, "id", &of_id)
    };
    (reused(&store.store.snapshot(&Tenant::default()), "both", &of_both), computed.get())
}

#[test]
fn a_result_holds_until_a_record_has_a_time_or_an_id_that_it_has_read() {
    for is_flushed in [false, true] {
        let store = TestStore::joining(true);
        let others = vec![log(30.0, OTHER_ID); 101];
        let steps = [
            (vec![log(5.0, ID)], (2, 2)),
            (vec![log(10.0, OTHER_ID)], (2, 0)),
            (vec![log(0.0, OTHER_ID)], (3, 1)),
            (vec![log(90.0, OTHER_ID), log(60.0, ID)], (4, 2)),
            (vec![log(20.0, OTHER_ID)], (4, 0)),
            (others, (4, 2)),
        ];
        for (part, (records, expected)) in (0..).zip(steps) {
            store.append_records(&records, part);
            if is_flushed {
                store.flush();
            }
            assert_eq!(count(&store), expected, "step {part}, flushed: {is_flushed}");
        }
        store.merge();
        assert_eq!(count(&store), (4, 0));
    }
}

#[test]
fn expired_records_drop_only_the_results_of_their_tenant() {
    for (expiring, expected) in tenants().into_iter().zip([(0, 2), (2, 0)]) {
        let own = Retention { logs_ms: Some(3_600_000), ..Retention::default() };
        let rule = TenantRetention { tenant: RuleName::Exact(expiring.as_str().to_owned()), own };
        let retention = Retention { tenants: vec![rule], ..Retention::default() };
        let settings = StoreSettings { retention, clock_trust_ms: 0, ..StoreSettings::default() };
        let clock = Arc::<SetClock>::default();
        clock.seconds.store(600, Ordering::Relaxed);
        let store = TestStore::with(settings, clock.clone());
        for (part, tenant) in (0..).zip(tenants()) {
            store.append_to(&tenant, &[log(5.0, ID)], part);
        }
        store.flush();
        assert_eq!(count(&store), (2, 2));

        clock.seconds.store(3 * 86_400, Ordering::Relaxed);
        while store.store.tick_purge().unwrap() {}
        let left = store.store.snapshot(&expiring).count(&Predicate::All, None, None, &|| false);
        assert_eq!(left.unwrap().0, 0);
        assert_eq!(count(&store), expected, "the records of {expiring:?} have expired");
    }
}

/// The records of a shop in which `bank` fails from minute 85 on, each with its time of arrival.
/// Those that are late in one of three minutes are up to half an hour late.
fn arrivals(seed: u64) -> Vec<(UnixNanos, Record)> {
    let fail =
        |it: &mut Fate| it.of("bank").status = (it.minute > 85.0 && it.lot < 0.5).then_some(502);
    let mut random = Random::of(seed, 2);
    let arrival = |record: Record| {
        let time = record.common().time;
        let is_late = (time.0 / (60 * SECOND)).is_multiple_of(3) && random.happens(0.1);
        let delay_ns = if is_late { random.below(1_800 * SECOND) } else { 0 };
        (UnixNanos(time.0 + delay_ns), record)
    };
    let mut all =
        Vec::from_iter(test_shop::records(seed, &|_| 8.0, &fail).into_iter().map(arrival));
    all.sort_by_key(|(time, _)| *time);
    all
}

#[test]
fn why_reuses_the_requests_of_a_moving_range_and_has_the_same_answer() {
    assert_why_reuses_requests(3);
}

#[test]
#[ignore = "needs soak"]
fn why_reuses_the_requests_of_a_range_that_moves_for_longer() {
    assert_why_reuses_requests(6);
}

fn assert_why_reuses_requests(rounds: u8) {
    let stores = [32 << 20, 0].map(|block_cache_bytes_max| {
        let settings = StoreSettings { block_cache_bytes_max, ..StoreSettings::default() };
        TestStore::with(settings, Arc::<SetClock>::default())
    });
    let mut left = arrivals(1);
    let mut causes = 0;
    for round in 0..rounds {
        let minute = 100.0 + f64::from(round);
        let arrived = left.partition_point(|(time, _)| *time < at_minute(minute));
        let records = Vec::from_iter(left.drain(..arrived).map(|(_, record)| record));
        for store in &stores {
            store.flush();
            store.append_records(&records, round);
        }

        // The range is sampled with the first budget, and read whole with the second.
        for budget in [4_000, 8_000] {
            let [start, end] = [minute - 60.0, minute].map(at_minute).map(Some);
            let before = stores[0].partial_results_reused();
            let [found, expected] = stores.each_ref().map(|store| {
                let request = WhyRequest { start, end, ..WhyRequest::default() };
                let engine = store.engine();
                let tenant = Tenant::default();
                store.runtime.block_on(engine.why_within(&tenant, request, Budget(budget))).unwrap()
            });
            let case = format!("round {round}, budget {budget}");
            assert_same(&format!("{found:#?}"), &format!("{expected:#?}"), &case);
            assert_eq!(found.requests < found.requests_total, budget == 4_000, "{case}");
            let reused = stores[0].partial_results_reused() - before;
            assert!(round == 0 || reused >= 4, "{case}: {reused} results were reused");
            causes += found.causes.len();
        }
    }
    assert!(causes >= 2 * usize::from(rounds), "{causes} causes");
}
