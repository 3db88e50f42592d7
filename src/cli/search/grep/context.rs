//! `-A`, `-B`, `-C`: prints the records of the same source around a match.

use std::collections::BTreeMap;

use jiff::Timestamp;
use needle_api::{Completeness, RecordSource, lenient};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::{Hits, PrintSummary};
use crate::cli::client::Client;
use crate::cli::output::{LineKind, Printer};
use crate::cli::response_reader::Record;

/// An answer of `GET /api/v1/context`, with its records as they came.
#[derive(Deserialize)]
struct Around {
    before: Vec<Box<RawValue>>,
    after: Vec<Box<RawValue>>,
    #[serde(deserialize_with = "lenient")]
    sources: Vec<RecordSource>,
    #[serde(deserialize_with = "lenient")]
    completeness: Completeness,
}

/// A record in a window, and whether it matches.
struct Line {
    raw: Box<RawValue>,
    time: Timestamp,
    key: String,
    hit: bool,
}

/// Consecutive records of one source.
type Window = Vec<Line>;

/// Prints every match with its context. Overlapping windows of one source are merged; `--`
/// separates windows.
pub(crate) fn print(
    client: &Client,
    printer: &mut Printer,
    hits: Hits,
    before: usize,
    after: usize,
) -> anyhow::Result<PrintSummary> {
    let matches = hits.records.len();
    printer.align(hits.records.iter().map(|(raw, _)| &**raw));
    let mut windows: Vec<Window> = Vec::new();
    let mut latest: BTreeMap<Option<String>, usize> = BTreeMap::new();
    let mut completeness = hits.completeness;
    for (raw, record) in hits.records {
        let (lines, source) = window(client, raw, &record, (before, after), &mut completeness)?;
        match latest.get(&source).map(|index| &mut windows[*index]) {
            Some(window) if overlaps(window, &lines) => join(window, lines),
            _ => {
                latest.insert(source, windows.len());
                windows.push(lines);
            }
        }
    }
    for (index, window) in windows.iter().enumerate() {
        if index > 0 {
            printer.aside("--")?;
        }
        for line in window {
            printer.record(&line.raw, if line.hit { LineKind::Hit } else { LineKind::Context })?;
        }
    }
    Ok(PrintSummary { matches, cut_off: hits.cut_off, completeness, notes: hits.notes })
}

/// A match with the records around it, and the query for their source.
fn window(
    client: &Client,
    raw: Box<RawValue>,
    hit: &Record,
    (before, after): (usize, usize),
    completeness: &mut Completeness,
) -> anyhow::Result<(Vec<Line>, Option<String>)> {
    let parameters = vec![
        ("record_id", hit.key()),
        ("time", hit.timestamp.to_string()),
        ("before", before.to_string()),
        ("after", after.to_string()),
    ];
    let around: Around = client.ask("/api/v1/context", &parameters)?;
    completeness.include(around.completeness);
    let line = |raw: Box<RawValue>| {
        let record: Record = serde_json::from_str(raw.get())?;
        Ok(Line { raw, time: record.timestamp, key: record.key(), hit: false })
    };
    let own = Ok(Line { raw, time: hit.timestamp, key: hit.key(), hit: true });
    let lines = around.before.into_iter().map(line).chain([own]);
    let lines = lines.chain(around.after.into_iter().map(line)).collect::<anyhow::Result<_>>()?;
    Ok((lines, around.sources.into_iter().next().map(|source| source.query)))
}

fn overlaps(window: &[Line], lines: &[Line]) -> bool {
    lines.iter().any(|line| window.iter().any(|known| known.key == line.key))
}

/// Merges lines into a window. A match that was context before is marked.
fn join(window: &mut Window, lines: Vec<Line>) {
    for line in lines {
        match window.iter_mut().find(|known| known.key == line.key) {
            // Steps can give a match other fields, and `expand` makes several of one record.
            Some(known) if line.hit && !known.hit => *known = line,
            Some(_) if !line.hit => {}
            _ => window.push(line),
        }
    }
    // Both lists are sorted; a stable sort keeps the order of records with the same time.
    window.sort_by_key(|line| line.time);
}
