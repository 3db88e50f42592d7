//! Measures the first call of the queries that read all records, on one core and on all.

use crate::harness::say;
use crate::load;
use crate::measurements::flush_and_merge;
use crate::queries::{CheckedQuery, Expected, run_queries};
use crate::server_process::Program;
use crate::table::{Table, megabytes, milliseconds};
use crate::totals::Totals;
use crate::workload::bodies::RARE_EXPRESSION;
use crate::workload::{Signal, Workload};

/// The default limit of a search.
const SEARCH_RECORDS: usize = 100;

/// The query of a page of the UI.
pub(crate) struct Page {
    pub(crate) name: String,
    pub(crate) query: CheckedQuery,
}

/// For each query: its CPU time on one core, and how much faster it is on all cores.
pub(crate) fn measure(seed: u64, (logs, spans): (usize, usize), core: Option<usize>) -> Table {
    say(&format!("pages of {} records", logs + spans));
    let mut program = Program::start("", None).expect("the program starts");
    let workloads = [
        Workload { signal: Signal::Logs, seed, records: logs },
        Workload { signal: Signal::Spans, seed, records: spans },
    ];
    for workload in &workloads {
        load::send(&program, workload);
    }
    flush_and_merge(&program);

    let mut table = Table::default();
    let mut memory_bytes = 0;
    for page in all(&workloads) {
        let first_call = [page.query];
        let [alone, together] = [core, None].map(|core| {
            program.restart_on(core);
            let cost = run_queries(&program, &first_call);
            memory_bytes = memory_bytes.max(program.peak_memory_bytes());
            cost
        });
        table.add_cost(&page.name, &alone, "");
        let times = alone.p50.as_secs_f64() / together.p50.as_secs_f64();
        let figure = format!("{times:.1} times as fast, {} of CPU", milliseconds(together.cpu));
        table.add("the same on all cores", figure, "", "");
        together.wrong.into_iter().for_each(|wrong| table.complain(wrong));
    }
    table.add("memory at most", megabytes(memory_bytes), "", "");
    table
}

/// Lists the pages, each with one count that follows from the workloads.
pub(crate) fn all(workloads: &[Workload]) -> Vec<Page> {
    let sent = Totals::of(workloads);
    let sum = |path, count| Expected::Sum { path, min: count, max: count };
    let page = |route: &str, query: &str, expected| Page {
        name: format!("{route} {}", query.replace('|', "\\|")).trim().to_owned(),
        query: CheckedQuery::of_route(route, query, expected),
    };

    let of_sketches = [
        page("services", "", sum("services.logs", sent.logs)),
        page("services/graph", "", sum("nodes.spans", sent.spans)),
        page("aggregate", "| p95(duration) by service", Expected::Rows(sent.services.len())),
    ];
    let mut pages = Vec::from_iter(of_sketches.iter().map(|exact| Page {
        name: format!("{}, approximate", exact.name),
        query: exact.query.clone().approximate(),
    }));
    pages.extend(of_sketches);

    // The first half of the requests is the baseline. The rest may be estimated from a sample.
    let journeys = sent.journeys.len();
    let judged = Expected::Sum { path: "requests_total", min: journeys / 4, max: journeys };
    let rare = Expected::Records(sent.rare_logs.min(SEARCH_RECORDS));
    pages.extend([
        page("why", "", judged),
        page("patterns", "", Expected::InPatterns(sent.logs)),
        page("errors", "", sum("total", sent.error_logs + sent.failed_spans)),
        page("services/calls", "", sum("targets.calls", sent.calls)),
        page("services/calls", "service:cart", sum("targets.calls", sent.calls_of_cart)),
        page("compare", "status:error", Expected::Selected(sent.failed_spans)),
        page("compare", "service:cart", Expected::Selected(sent.records_of_cart)),
        page("fields", "level:error", sum("fields.0.count", sent.error_logs)),
        page("histogram", "duration>100ms", sum("buckets.count", sent.records_above_100_ms)),
        page("search", &format!("/{RARE_EXPRESSION}/"), rare),
        page("search", "id:carried-by-nothing", Expected::NoMatch),
    ]);
    pages
}
