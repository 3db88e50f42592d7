//! Measures the first call of the queries that read all records, on one core and on all.

use crate::harness::say;
use crate::load;
use crate::measurements::flush_and_merge;
use crate::queries::{CheckedQuery, run_queries};
use crate::server_process::Program;
use crate::table::{Table, megabytes, milliseconds};
use crate::workload::bodies::RARE_EXPRESSION;
use crate::workload::{Signal, Workload};

/// For each query: its CPU time on one core, and how much faster it is on all cores.
pub(crate) fn measure(seed: u64, (logs, spans): (usize, usize), core: Option<usize>) -> Table {
    say(&format!("pages of {} records", logs + spans));
    let mut program = Program::start("", None).expect("the program starts");
    load::send(&program, &Workload { signal: Signal::Logs, seed, records: logs });
    load::send(&program, &Workload { signal: Signal::Spans, seed, records: spans });
    flush_and_merge(&program);
    let (mut table, mut memory_bytes) = (Table::default(), 0);
    let expression = format!("/{RARE_EXPRESSION}/");
    let of_sketches =
        [("services", ""), ("services/graph", ""), ("aggregate", "| p95(duration) by service")];
    let exact = [
        ("why", ""),
        ("patterns", ""),
        ("errors", ""),
        ("services/calls", ""),
        ("services/calls", "service:cart"),
        ("compare", "status:error"),
        ("compare", "service:cart"),
        ("fields", "level:error"),
        ("histogram", "duration>100ms"),
        ("search", &expression),
        ("search", "id:carried-by-nothing"),
    ];
    let exact = of_sketches.into_iter().chain(exact).map(|page| (page, false));
    for ((route, query), is_approximate) in
        of_sketches.map(|it| (it, true)).into_iter().chain(exact)
    {
        let first_call = CheckedQuery::of_route(route, query);
        let first_call = [if is_approximate { first_call.approximate() } else { first_call }];
        let [alone, together] = [core, None].map(|core| {
            program.restart_on(core);
            let cost = run_queries(&program, &first_call);
            memory_bytes = memory_bytes.max(program.peak_memory_bytes());
            cost
        });
        let name = format!("{route} {}", query.replace('|', "\\|"));
        let kind = if is_approximate { ", approximate" } else { "" };
        table.add_cost(&format!("{}{kind}", name.trim()), &alone, "");
        let times = alone.p50.as_secs_f64() / together.p50.as_secs_f64();
        let figure = format!("{times:.1} times as fast, {} of CPU", milliseconds(together.cpu));
        table.add("the same on all cores", figure, "", "");
        together.wrong.into_iter().for_each(|wrong| table.complain(wrong));
    }
    table.add("memory at most", megabytes(memory_bytes), "", "");
    table
}
