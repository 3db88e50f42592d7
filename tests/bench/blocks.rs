//! Chooses the figures of a run that the manual shows, and formats them as Markdown.
//!
//! Each list pairs a label in the manual with the name of a measured row.

use needle_test_support::text_lines::Form;

use crate::manual::{Block, PAGE, README};
use crate::measurements::{
    DISK_BYTES, INGEST_CPU, INGEST_MEMORY, QUERY_MEMORY, RATE, RATE_LIMIT, SENT_BYTES,
};
use crate::overview::Overview;
use crate::table::{Row, Table, thousands};
use crate::{causes, lines};

const FORMATS: [(&str, Form); 5] = [
    ("access log", Form::Access),
    ("Java text", Form::Java),
    ("logfmt", Form::Logfmt),
    ("JSON, 7 fields", Form::Json),
    ("JSON, 40 fields", Form::WideJson),
];

const QUERIES: [(&str, &str); 9] = [
    ("records of a trace id", "by trace id, records"),
    ("journey of a request id", "by request id, the stitched journey"),
    ("rare word", "rare word"),
    ("common word, newest 100", "common word, newest 100"),
    ("rare regular expression", "rare regular expression over all"),
    ("slow failures of a service", "by service, duration and attribute, newest 100"),
    ("count by service and minute", "count by service per minute over all"),
    ("count by an attribute", "pipe: count by an attribute over all"),
    ("the same in SQL", "SQL: count by an attribute over all"),
];

const PAGES: [(&str, &str); 8] = [
    ("services", "services, approximate"),
    ("service graph", "services/graph, approximate"),
    ("errors", "errors"),
    ("calls", "services/calls"),
    ("patterns", "patterns"),
    ("comparison of `service:cart`", "compare service:cart"),
    ("histogram of `duration>100ms`", "histogram duration>100ms"),
    ("peak memory", "memory at most"),
];

const CAUSES: [(&str, &str); 4] = [
    ("a quiet hour", causes::QUIET_HOUR),
    ("an hour with four faults", causes::ALL_FAULTS),
    ("all three hours", causes::ALL_HOURS),
    ("peak memory", "memory at most"),
];

/// Formats all generated parts of the manual.
pub(crate) fn of(run: &Overview) -> Vec<Block> {
    let input = run.input;
    let signals = format!("{} logs | {} spans", thousands(input.logs), thousands(input.spans));
    let both = [&run.logs, &run.spans];
    let records = |count| format!("{} records | first call", thousands(count));
    let source =
        format!("Measured with {} and seed {}.\n{}\n", run.version, input.seed, run.machine);
    let block = |name, text| Block { file: PAGE, name, text };
    vec![
        block("run", source.clone()),
        block("ingest", table(&format!("OTLP | {signals}"), ingest_rows(both))),
        block("lines", lines_table(run)),
        block("queries", table(&format!("query | {signals}"), rows(&QUERIES, &both))),
        block("pages", table(&records(input.logs + input.spans), rows(&PAGES, &[&run.pages]))),
        block("causes", table(&records(input.causes), rows(&CAUSES, &[&run.causes]))),
        Block { file: README, name: "headline", text: format!("{}\n{source}", headline(run)) },
    ]
}

/// Formats what it costs to store a record, also as a multiple of the baseline.
fn headline(run: &Overview) -> String {
    let of_otlp = |table| [INGEST_CPU, DISK_BYTES].map(|name| measured(table, name));
    let of_lines = |form: Form| {
        [lines::CPU, lines::DISK_BYTES].map(|it| measured(&run.lines, &format!("{form:?}: {it}")))
    };
    let inputs = [
        ("OTLP logs", of_otlp(&run.logs)),
        ("OTLP spans", of_otlp(&run.spans)),
        ("JSON lines, 7 fields", of_lines(Form::Json)),
        ("JSON lines, 40 fields", of_lines(Form::WideJson)),
    ];
    let rows = inputs.map(|(label, figures)| {
        let cells = figures.map(|it| format!("{} | {:.2}", it.figure, it.ratio()));
        format!("{label} | {}", cells.join(" | "))
    });
    table("one record | CPU time | times the baseline | bytes on disk | times the baseline", rows)
}

fn measured<'a>(table: &'a Table, name: &str) -> &'a Row {
    table.row(name).unwrap_or_else(|| panic!("no measurement is named {name:?}"))
}

fn with_baseline(row: &Row) -> String {
    format!("{} ({})", row.figure, row.baseline)
}

fn ingest_rows(tables: [&Table; 2]) -> Vec<String> {
    let beside_baseline = |label: &str, name: &str| {
        let cells = tables.map(|table| with_baseline(measured(table, name)));
        format!("{label} (baseline) | {}", cells.join(" | "))
    };
    vec![
        beside_baseline("CPU a record", INGEST_CPU),
        row("records acknowledged a second", RATE, &tables),
        row("the most on many cores (derived)", RATE_LIMIT, &tables),
        row("bytes sent a record", SENT_BYTES, &tables),
        beside_baseline("bytes on disk", DISK_BYTES),
        row("peak memory, ingest", INGEST_MEMORY, &tables),
        row("peak memory, with queries", QUERY_MEMORY, &tables),
    ]
}

fn lines_table(run: &Overview) -> String {
    let formats = FORMATS.into_iter().map(|(label, form)| (label, format!("{form:?}")));
    let small_batches = ("JSON, 7 fields, batches of 10", lines::SMALL_BATCHES.to_owned());
    let rows = formats.chain([small_batches]).map(|(label, input)| {
        let of_input = |name| measured(&run.lines, &format!("{input}: {name}"));
        let cpu = with_baseline(of_input(lines::CPU));
        let sent = &of_input(lines::SENT_BYTES).figure;
        let disk = with_baseline(of_input(lines::DISK_BYTES));
        let scan = run.lines.row(&format!("{input}: {}", lines::FULL_SCAN));
        format!("{label} | {cpu} | {sent} | {disk} | {}", scan.map_or("", |it| &it.figure))
    });
    let count = thousands(run.input.lines);
    let columns = "CPU a line (baseline) | bytes sent | on disk (baseline) | scan";
    table(&format!("{count} lines | {columns}"), rows)
}

fn rows(chosen: &[(&str, &str)], tables: &[&Table]) -> Vec<String> {
    chosen.iter().map(|(label, name)| row(label, name, tables)).collect()
}

/// Joins a label and the figure `name` of each table. A table without it gets an empty cell.
fn row(label: &str, name: &str, tables: &[&Table]) -> String {
    let cells = tables.iter().map(|table| table.row(name).map_or("", |row| &row.figure));
    let cells = Vec::from_iter(cells);
    assert!(cells.iter().any(|cell| !cell.is_empty()), "no measurement is named {name:?}");
    format!("{label} | {}", cells.join(" | "))
}

/// Formats a table from lines whose cells are already joined.
fn table(header: &str, rows: impl IntoIterator<Item = String>) -> String {
    let delimiter = "|---".repeat(header.split('|').count());
    let body: String = rows.into_iter().map(|row| format!("| {row} |\n")).collect();
    format!("| {header} |\n{delimiter}|\n{body}")
}
