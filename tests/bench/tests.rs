//! Runs the tests of the generator, and all measurements at a small size. Checks that they work and
//! that all results are correct.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod baseline;
mod crash;
mod flood;
mod generator_tests;
mod journeys;
mod lines;
mod load;
mod measurements;
mod pages;
mod protocols;
mod queries;
mod redaction;
mod relations;
mod released;
mod server_process;
mod shards;
mod table;
mod tails;

use needle_test_support::{harness, random, workload};
use workload::{Giant, Signal, Workload};

const RECORDS: usize = 6_000;
/// These tests check answers. More samples would only make the times more exact.
const LOOKUPS: usize = 40;
const REPEATS_MAX: f64 = 2.0;

#[test]
fn logs_can_be_measured_with_correct_results() {
    measures_correctly(Signal::Logs, "rare word (1 hits)");
}

#[test]
fn spans_can_be_measured_with_correct_results() {
    measures_correctly(Signal::Spans, "by service, duration and attribute");
}

#[test]
fn a_quiet_tenant_can_be_measured_next_to_a_busy_one() {
    let table =
        flood::measure(&Workload { signal: Signal::Logs, seed: 3, records: RECORDS }, 30, None);
    assert!(table.to_string().contains("answer beside a flood, 1 MB a second allowed"), "{table}");
}

#[test]
fn tails_receive_every_record() {
    let table = tails::measure(&Workload { signal: Signal::Logs, seed: 3, records: RECORDS }, None);
    assert!(table.wrong().is_empty(), "{:#?}", table.wrong());
    assert!(
        table.to_string().contains("from the acknowledgement to 50 tails under all of it"),
        "{table}"
    );
}

fn measures_correctly(signal: Signal, row: &str) {
    let workload = Workload { signal, seed: 3, records: RECORDS };
    let measurements::Measured { floor, table, shard } = measurements::measure(&workload, None);
    assert!(shard.contains("all columns"), "{shard}");
    assert!(table.wrong().is_empty(), "{:#?}", table.wrong());
    let text = table.to_string();
    assert!(text.contains(row), "{text}");
    assert!(text.contains(&format!("all {RECORDS}, once each")), "{text}");
    assert_eq!(floor.records, RECORDS);
    assert!(floor.services.values().any(|(_, sought)| *sought > 0), "some records are sought");
    assert!(floor.zstd[&3].bytes < floor.sent_bytes);
}

#[test]
fn text_lines_and_pages_can_be_measured_with_correct_results() {
    for (table, row) in [
        (lines::measure(3, 600, None), "Java: bytes a line"),
        (protocols::measure(3, 600, None), "Loki push: CPU a line"),
        (redaction::measure(3, 100, 1, None), "Spans by OTLP"),
        (pages::measure(3, (600, 600), None), "times as fast"),
    ] {
        assert!(table.wrong().is_empty(), "{:#?}", table.wrong());
        assert!(table.to_string().contains(row), "{table}");
    }
}

#[test]
fn relations_can_be_measured_with_correct_results() {
    let records = needle_test_support::campaign::number("RECORDS").map_or(600, |it| it as usize);
    let table = relations::measure(3, records, records, None);
    println!("{table}");
    assert!(table.wrong().is_empty(), "{:#?}", table.wrong());
    assert!(table.to_string().contains("the same in journeys by id"), "{table}");
}

#[test]
fn journeys_are_complete_including_a_large_one() {
    let sizes = journeys::Sizes {
        records: RECORDS,
        spans: RECORDS,
        giant: Giant { seed: 3, spans: 1_000, logs: 10_000 },
    };
    let table = journeys::measure(3, sizes, None);
    assert!(table.wrong().is_empty(), "{:#?}", table.wrong());
    let text = table.to_string();
    assert!(text.contains("nodes and 10000 logs once"), "{text}");
}

#[test]
fn ids_are_found_in_many_shards() {
    let core = server_process::core();
    assert!(server_process::machine(core).contains("cores of"));
    assert!(shards::measure(3, &[2, 5], core).is_empty());
}

#[test]
fn only_what_grew_against_the_floor_is_named_as_slower() {
    let table = "| ingest, CPU a record, during load | 20 us | | 20 us |
        | by trace id, records | 1 s | | |";
    assert!(released::comparison("Logs", table).ends_with("released: by trace id, records.\n"));
}
