//! Requests whose truth is known, through the real path of records into a real store, and how well
//! the stitched journeys tell that truth: every record in its journey, none in another's, every
//! parent who called.
//!
//! `make soak IN=stitch_accuracy REQUESTS=2000` prints the scores by kind of request. `SHOW=3` also
//! draws the first journeys that differ from the truth.
#![allow(clippy::unwrap_used)]

mod campaign;
mod conventions;
mod diff;
mod graph;
mod ingest_order;
mod mesh;
mod naming;
mod scenarios;
mod score;
mod services;
mod table;
mod test_store;
mod wire;

use campaign::Campaign;
use needle_test_support::campaign::number;
use needle_test_support::{random, workload::attributes};

const REQUESTS_SHORT: u64 = 300;

/// What must be at least, in hundredths: of a few hundred requests, so that a number stands below
/// what many thousand give.
struct Floors {
    /// Of visits where names, addresses or the shape of calls tell who called.
    told: usize,
    /// Of all visits, also where only times tell.
    all: usize,
    /// Of traces with a lost context, in the same scenes as `told`.
    told_traces: usize,
    /// Of all traces with a lost context, also behind proxies and senders that only log.
    traces: usize,
}

fn campaign(clock_error_ms: u64, floors: &Floors) {
    let campaign = Campaign {
        seed: number("SEED").unwrap_or(1),
        requests: number("REQUESTS").unwrap_or(REQUESTS_SHORT),
        clock_error_ms,
        show: number("SHOW").unwrap_or(0),
    };
    let table = campaign.run();
    let all = table.sum(|_| true);
    assert_eq!(all.found, all.records, "records that are not in the journey of their request");
    assert_eq!(all.foreign, 0, "records in the journey of another request");
    assert_eq!(all.spans.right, all.spans.all(), "spans that are not under the parent they name");
    assert_eq!(all.links_named, all.links, "links that are not named");
    let told = table.sum(scenarios::Scene::tells_who_called);
    for (what, verdicts, floor) in [
        ("visits where calls tell", told.visits, floors.told),
        ("traces with a lost context where calls tell", told.traces, floors.told_traces),
        ("roots", all.roots, if clock_error_ms == 0 { 100 } else { 99 }),
        ("visits", all.visits, floors.all),
        ("traces with a lost context", all.traces, floors.traces),
    ] {
        let (right, of) = (verdicts.right, verdicts.all());
        assert!(
            right * 100 >= of * floor,
            "{what}: {right} of {of} under who called, less than {floor} %"
        );
    }
}

#[test]
fn clocks_that_are_right() {
    campaign(0, &Floors { told: 98, all: 94, told_traces: 92, traces: 92 });
}

#[test]
fn clocks_that_are_off_by_up_to_100_ms() {
    campaign(100, &Floors { told: 95, all: 86, told_traces: 88, traces: 80 });
}

#[test]
#[ignore = "needs soak"]
fn clocks_that_are_off_by_up_to_a_second() {
    campaign(1_000, &Floors { told: 82, all: 74, told_traces: 60, traces: 60 });
}

#[test]
fn the_order_of_arrival_batches_seals_and_merges_do_not_matter() {
    ingest_order::hold(number("SEED").unwrap_or(1), 1);
}

#[test]
#[ignore = "needs soak"]
fn many_orders_of_arrival_give_the_same_journeys() {
    ingest_order::hold(number("SEED").unwrap_or(1), number("ROUNDS").unwrap_or(4));
}
