//! Chooses the figures of a run that the manual shows, and formats them as Markdown.
//!
//! Each list pairs a label in the manual with the name of a measured row.

use needle_test_support::text_lines::Form;

use crate::manual::{Block, PAGE, README};
use crate::measurements::{DISK_BYTES, INGEST_CPU, INGEST_MEMORY, QUERY_MEMORY, RATE, SENT_BYTES};
use crate::overview::Overview;
use crate::table::{Table, thousands};
use crate::{causes, lines};

const BY_TRACE_ID: &str = "by trace id, records";

const HEADLINE: [(&str, &str); 4] = [
    ("CPU time to store a record", INGEST_CPU),
    ("bytes on disk a record", DISK_BYTES),
    ("CPU time to find a trace id", BY_TRACE_ID),
    ("peak memory", QUERY_MEMORY),
];

const FORMATS: [(&str, Form); 5] = [
    ("access log", Form::Access),
    ("Java text", Form::Java),
    ("logfmt", Form::Logfmt),
    ("JSON, 7 fields", Form::Json),
    ("JSON, 40 fields", Form::WideJson),
];

const QUERIES: [(&str, &str); 9] = [
    ("records of a trace id", BY_TRACE_ID),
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
    let headline = table(&format!("OTLP | {signals}"), rows(&HEADLINE, &both));
    let block = |name, text| Block { file: PAGE, name, text };
    vec![
        block("run", source.clone()),
        block("ingest", table(&format!("OTLP | {signals}"), ingest_rows(both))),
        block("lines", lines_table(run)),
        block("queries", table(&format!("query | {signals}"), rows(&QUERIES, &both))),
        block("pages", table(&records(input.logs + input.spans), rows(&PAGES, &[&run.pages]))),
        block("causes", table(&records(input.causes), rows(&CAUSES, &[&run.causes]))),
        Block { file: README, name: "headline", text: format!("{headline}\n{source}") },
    ]
}

fn ingest_rows(tables: [&Table; 2]) -> Vec<String> {
    let with_baseline = |label: &str, name: &str| {
        let cells = tables.map(|table| {
            let measured = table.row(name).expect("ingest was measured");
            format!("{} ({})", measured.figure, measured.baseline)
        });
        format!("{label} (baseline) | {}", cells.join(" | "))
    };
    vec![
        with_baseline("CPU a record", INGEST_CPU),
        row("records acknowledged a second", RATE, &tables),
        row("bytes sent a record", SENT_BYTES, &tables),
        with_baseline("bytes on disk", DISK_BYTES),
        row("peak memory, ingest", INGEST_MEMORY, &tables),
        row("peak memory, with queries", QUERY_MEMORY, &tables),
    ]
}

fn lines_table(run: &Overview) -> String {
    let rows = FORMATS.map(|(label, form)| {
        let measured = |name| run.lines.row(&format!("{form:?}: {name}")).expect("it was sent");
        let cpu = &measured(lines::CPU).figure;
        let sent = &measured(lines::SENT_BYTES).figure;
        let disk = measured(lines::DISK_BYTES);
        let scan = &measured(lines::FULL_SCAN).figure;
        format!("{label} | {cpu} | {sent} | {} ({}) | {scan}", disk.figure, disk.baseline)
    });
    let count = thousands(run.input.lines);
    table(&format!("{count} lines | CPU a line | bytes sent | on disk (baseline) | scan"), rows)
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
