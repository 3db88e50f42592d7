//! Measures `GET /api/v1/why` on known faults, and checks its causes and their numbers.

use std::ops::Range;

use serde_json::Value;

use crate::harness::say;
use crate::load::Sender;
use crate::measurements::flush_and_merge;
use crate::queries::{CheckedQuery, run_queries};
use crate::server_process::Program;
use crate::table::{Table, megabytes, milliseconds};
use crate::workload::Signal;
use crate::workload::incidents::{FAULTS, MINUTES, Shop, time_of};

/// The records of a run. With far fewer, the rare faults would affect too few requests.
pub(crate) const RECORDS: usize = 4_400_000;

// The names of the rows that the manual shows.
pub(crate) const QUIET_HOUR: &str = "a quiet hour";
pub(crate) const ALL_FAULTS: &str = "an hour with all four faults";
pub(crate) const ALL_HOURS: &str = "all three hours";

const RANGES: [(&str, Range<f64>); 7] = [
    (QUIET_HOUR, 60.5..120.5),
    ("an hour with an outage of 40 s", 70.5..130.5),
    ("20 minutes with errors in 0.5 %", 130.5..150.5),
    ("20 minutes with delays in 0.5 %", 150.5..170.5),
    ("10 minutes with a slow database", 170.0..MINUTES),
    (ALL_FAULTS, 120.0..MINUTES),
    (ALL_HOURS, 0.0..MINUTES),
];
/// The baseline: one scan that counts what no rollup has.
const BASELINE: &str = "kind:span duration>20ms | count() by service, name, pod every 1m";
/// The requests of a cause leave out those that usually have its symptom, which is an expectation.
const USUAL_SHARE: f64 = 0.01;

/// For each time range, the CPU time of the first call after a start.
pub(crate) fn measure(seed: u64, records: usize, core: Option<usize>) -> Table {
    say(&format!("causes in {records} records"));
    let mut program = Program::start("", None).expect("the program starts");
    let mut shop = Shop::new(seed, records);
    let [spans, logs] = [Signal::Spans, Signal::Logs].map(|signal| Sender::of(&program, signal));
    for export in &mut shop {
        spans.send(&export.spans);
        logs.send(&export.logs);
    }
    flush_and_merge(&program);
    let mut table = Table::default();
    let mut memory_bytes = 0;
    for (name, minutes) in RANGES {
        program.restart_on(core);
        let before = program.cpu();
        let answer = within("why", "", &minutes).answer(&program);
        let cpu = program.cpu().since(&before);
        memory_bytes = memory_bytes.max(program.peak_memory_bytes());
        let baseline = run_queries(&program, &[within("aggregate", BASELINE, &minutes)]);
        table.add(name, milliseconds(cpu), "", milliseconds(baseline.cpu));
        let causes = answer["causes"].as_array().expect("an answer has causes");
        let wrong = [
            wrong_causes(causes, &shop, &minutes),
            wrong_count(causes, &program, &minutes),
            baseline.wrong,
        ];
        wrong.into_iter().flatten().for_each(|wrong| table.complain(format!("{name}: {wrong}")));
    }
    table.add("memory at most", megabytes(memory_bytes), "", "");
    table
}

fn within(route: &str, query: &str, minutes: &Range<f64>) -> CheckedQuery {
    let parameters = vec![
        ("q", query.to_owned()),
        ("start", time_of(minutes.start).to_string()),
        ("end", time_of(minutes.end).to_string()),
        ("timeout", "5m".to_owned()),
    ];
    CheckedQuery::of_path(&format!("/api/v1/{route}"), parameters)
}

/// Says how the causes differ from the faults of a time range.
fn wrong_causes(causes: &[Value], shop: &Shop, minutes: &Range<f64>) -> Option<String> {
    let faults = FAULTS.iter().zip(shop.hurt).filter(|(it, _)| minutes.contains(&it.minutes.start));
    let expected = Vec::from_iter(faults.map(|(fault, hurt)| (fault.culprit, hurt)));
    let named = causes.iter().filter_map(|it| it["service"].as_str().zip(it["requests"].as_u64()));
    let named = Vec::from_iter(named);
    let is_named = |(culprit, hurt): &(&str, u64)| {
        let is_near = |requests: u64| requests.abs_diff(*hurt) as f64 <= USUAL_SHARE * *hurt as f64;
        named.iter().any(|(service, requests)| service == culprit && is_near(*requests))
    };
    let is_right = named.len() == expected.len() && expected.iter().all(is_named);
    (!is_right).then(|| format!("expected {expected:?}, got {named:?}"))
}

/// Names the first piece of evidence whose query gives another count.
fn wrong_count(causes: &[Value], program: &Program, minutes: &Range<f64>) -> Option<String> {
    let mut all = causes.iter().filter_map(|cause| cause["evidence"].as_array()).flatten();
    all.find_map(|evidence| {
        let found = within("count", evidence["query"].as_str()?, minutes).answer(program);
        (found["count"] != evidence["count"])
            .then(|| format!("{evidence} finds {}", found["count"]))
    })
}
