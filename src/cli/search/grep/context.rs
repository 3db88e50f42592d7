//! `-A`, `-B`, `-C`: prints the records of the same source around a match.

use std::collections::{BTreeMap, HashMap};

use jiff::Timestamp;
use needle_api::{Completeness, RecordSource};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::{Hits, PrintSummary};
use crate::cli::client::{Client, rows_parameter};
use crate::cli::output::{LineKind, Printer};
use crate::cli::response_reader::Record;

/// `GET /api/v1/context` returns at most so many records on each side.
const PAGE_RECORDS_MAX: usize = 5_000;

/// Which records around a match are printed.
pub(crate) struct Extent {
    pub(crate) before: usize,
    pub(crate) after: usize,
    /// A condition that they fulfil.
    pub(crate) within: Option<String>,
    /// Whether they are printed as rows.
    pub(crate) needs_rows: bool,
}

/// An answer of `GET /api/v1/context`, with its records as they came.
#[derive(Deserialize)]
struct Around {
    before: Vec<Box<RawValue>>,
    after: Vec<Box<RawValue>>,
    more_before: bool,
    more_after: bool,
    sources: Vec<RecordSource>,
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

/// The records before a match, or those after it.
struct Side {
    lines: Window,
    has_more: bool,
}

/// Prints every match with its context. Overlapping windows of one source are merged; `--`
/// separates windows.
pub(crate) fn print(
    client: &Client,
    printer: &mut Printer,
    hits: Hits,
    extent: &Extent,
) -> anyhow::Result<PrintSummary> {
    let matches = hits.records.len();
    printer.align(hits.records.iter().map(|(raw, _)| &**raw));
    let mut windows: Vec<Window> = Vec::new();
    let mut latest: BTreeMap<Option<String>, usize> = BTreeMap::new();
    let mut completeness = hits.completeness;
    for (raw, record) in hits.records {
        let (lines, source) = window(client, raw, &record, extent, &mut completeness)?;
        let last = latest.get(&source).map(|at| (*at, places_in(&windows[*at], &lines)));
        match last.filter(|(_, places)| lines.iter().any(|line| places.contains_key(&line.key))) {
            Some((at, places)) => join(&mut windows[at], &places, lines),
            None => {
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
    extent: &Extent,
    completeness: &mut Completeness,
) -> anyhow::Result<(Vec<Line>, Option<String>)> {
    let Extent { before, after, .. } = *extent;
    let mut source: Option<RecordSource> = None;
    let mut ask = |at: &Line, before: usize, after: usize| -> anyhow::Result<[Side; 2]> {
        let mut parameters = vec![
            ("record_id", at.key.clone()),
            ("time", at.time.to_string()),
            ("before", before.min(PAGE_RECORDS_MAX).to_string()),
            ("after", after.min(PAGE_RECORDS_MAX).to_string()),
        ];
        parameters.extend(source.as_ref().map(|source| ("same", source.same.clone())));
        parameters.extend(extent.within.clone().map(|within| ("within", within)));
        parameters.extend(rows_parameter(extent.needs_rows));
        let around: Around = client.ask("/api/v1/context", &parameters)?;
        completeness.include(around.completeness);
        source = source.take().or(around.sources.into_iter().next());
        let before = Side { lines: context_lines(around.before)?, has_more: around.more_before };
        Ok([before, Side { lines: context_lines(around.after)?, has_more: around.more_after }])
    };
    let own = Line { raw, time: hit.timestamp, key: hit.key(), hit: true };
    let [mut earlier, mut later] = ask(&own, before, after)?;

    // A page may end early. If it asks for one side only, it has at least one readable record.
    while earlier.has_more && earlier.lines.len() < before {
        let [page, _] =
            ask(earlier.lines.first().unwrap_or(&own), before - earlier.lines.len(), 0)?;
        earlier.has_more = page.has_more && !page.lines.is_empty();
        earlier.lines.splice(..0, page.lines);
    }
    while later.has_more && later.lines.len() < after {
        let [_, page] = ask(later.lines.last().unwrap_or(&own), 0, after - later.lines.len())?;
        later.has_more = page.has_more && !page.lines.is_empty();
        later.lines.extend(page.lines);
    }
    let lines = earlier.lines.into_iter().chain([own]).chain(later.lines).collect();
    Ok((lines, source.map(|source| source.query)))
}

fn context_lines(records: Vec<Box<RawValue>>) -> anyhow::Result<Window> {
    let line = |raw: Box<RawValue>| {
        let record: Record = serde_json::from_str(raw.get())?;
        Ok(Line { raw, time: record.timestamp, key: record.key(), hit: false })
    };
    records.into_iter().map(line).collect()
}

/// The places of the lines of a window that some later lines may repeat, by their keys.
fn places_in(window: &[Line], lines: &[Line]) -> HashMap<String, usize> {
    let first = window.partition_point(|known| known.time < lines[0].time);
    (first..window.len()).rev().map(|place| (window[place].key.clone(), place)).collect()
}

/// Merges lines into a window. A match that was context before is marked.
fn join(window: &mut Window, places: &HashMap<String, usize>, lines: Vec<Line>) {
    for line in lines {
        match places.get(&line.key).map(|place| &mut window[*place]) {
            // Steps can give a match other fields, and `expand` makes several of one record.
            Some(known) if line.hit && !known.hit => *known = line,
            Some(_) if !line.hit => {}
            _ => window.push(line),
        }
    }
    // Both lists are sorted; a stable sort keeps the order of records with the same time.
    window.sort_by_key(|line| line.time);
}
