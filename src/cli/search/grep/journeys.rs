//! `-R`: prints the whole journey around every match, in time order across services.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::value::RawValue;

use super::{Hits, PrintSummary};
use crate::cli::arguments::time::human_duration;
use crate::cli::client::{Client, Search, rows_parameter};
use crate::cli::output::{
    INDENTATION_MAX, LineKind, Printer, clock, commas, paint_service, plural, shown,
};
use crate::cli::response_reader::{Journey, Record};
use crate::terminal;

/// A record of a journey.
pub(crate) struct JourneyRecord {
    pub(crate) raw: Box<RawValue>,
    pub(crate) record: Record,
    /// Whether its service sent no span.
    pub(crate) inferred: bool,
}

/// Records of a journey before and after each hit on a terminal, without `-C` or `--full`.
const CONTEXT_DEFAULT: usize = 15;
/// The first hit of a journey is on one screen with its title. These rows remain for the count of
/// skipped records, what follows the hit, and the prompt of the pager.
const ROWS_AROUND_HIT: usize = 5;

/// Prints the journeys of all hits. A context limits the records before and after each hit.
pub(crate) fn print(
    client: &Client,
    printer: &mut Printer,
    hits: &Hits,
    context: (usize, usize),
    search: &Search,
) -> anyhow::Result<PrintSummary> {
    let by_key: BTreeMap<_, _> = hits.records.iter().rev().map(|hit| (hit.1.key(), hit)).collect();
    let marked: BTreeSet<String> = by_key.keys().cloned().collect();
    let mut printed: BTreeSet<String> = BTreeSet::new();
    let mut completeness = hits.completeness.clone();
    let options = Vec::from_iter(rows_parameter(printer.is_human()));
    let (mut journeys, mut without) = (0_u64, 0_u64);
    for (raw, record) in &hits.records {
        if printed.contains(&record.key()) {
            continue;
        }
        let journey = match record.journey_id() {
            Some(id) => client.journey(id, &options, &mut completeness)?,
            None => None,
        };
        let Some((journey, _)) = journey else {
            without += 1;
            printer.record(raw, LineKind::Hit)?;
            continue;
        };
        journeys += 1;
        let mut entries = entries(&journey)?;
        for entry in &mut entries {
            // A match is shown with the fields that steps have set.
            if let Some((raw, record)) = by_key.get(&entry.record.key()) {
                entry.record = Record { timestamp: entry.record.timestamp, ..record.clone() };
                entry.raw.clone_from(raw);
            }
        }
        printed.extend(entries.iter().map(|entry| entry.record.key()));
        completeness.merge(journey.completeness.clone());
        if printer.is_human() {
            add_events(&mut entries);
        }
        print_journey(
            printer,
            &journey,
            &entries,
            &marked,
            context,
            record.journey_id().unwrap_or(&journey.id),
            &client.journey_page(record.journey_id().unwrap_or(&journey.id)),
        )?;
    }
    let mut notes = hits.notes.clone();
    if without > 0 {
        let matches = plural(without, "match").replace("matchs", "matches");
        notes.push(format!("{matches} without an id, shown alone"));
    }
    printer.aside(&rule(
        &format!("{} · {}", plural(journeys, "request"), search.query),
        terminal::columns(),
    ))?;
    Ok(PrintSummary { matches: hits.records.len(), cut_off: hits.cut_off, completeness, notes })
}

/// Column widths that all lines of a journey share.
#[derive(Clone, Copy)]
pub(crate) struct Columns {
    offset: usize,
    service: usize,
}

impl Columns {
    /// As wide as the widest.
    pub(crate) fn of(entries: &[JourneyRecord], start: Timestamp) -> Columns {
        let seconds = |entry: &JourneyRecord| {
            (entry.record.timestamp.as_second() - start.as_second()).unsigned_abs()
        };
        let digits = entries.iter().map(seconds).max().unwrap_or(0).max(1).ilog10() as usize + 1;
        let service =
            entries.iter().map(|entry| terminal::width(&service_name(entry))).max().unwrap_or(0);
        // A sign, the point and three digits behind it.
        Columns { offset: digits + 5, service }
    }
}

/// All records of a journey in time order.
pub(crate) fn entries(journey: &Journey) -> anyhow::Result<Vec<JourneyRecord>> {
    let mut entries = Vec::new();
    for node in &journey.nodes {
        for raw in node.span.iter().chain(&node.logs) {
            let mut record: Record = serde_json::from_str(raw.get())?;
            record.timestamp = node.shown(record.timestamp);
            record
                .events
                .iter_mut()
                .for_each(|event| event.timestamp = node.shown(event.timestamp));
            let inferred = journey
                .services
                .iter()
                .any(|service| service.inferred && service.name == record.service);
            entries.push(JourneyRecord { raw: raw.clone(), record, inferred });
        }
    }
    // A span comes before the logs of the same moment: it was there when they were written.
    entries.sort_by_key(|entry| (entry.record.timestamp, !entry.record.is_span()));
    Ok(entries)
}

/// Adds a row for each event of a span. The formats for scripts have them within the span.
pub(crate) fn add_events(entries: &mut Vec<JourneyRecord>) {
    let events = entries.iter().flat_map(|span| span.record.event_logs());
    let events = Vec::from_iter(events.map(|record| JourneyRecord {
        raw: RawValue::NULL.to_owned(),
        record,
        inferred: false,
    }));
    entries.extend(events);
    entries.sort_by_key(|entry| (entry.record.timestamp, !entry.record.is_span()));
}

fn print_journey(
    printer: &mut Printer,
    journey: &Journey,
    entries: &[JourneyRecord],
    marked: &BTreeSet<String>,
    context: (usize, usize),
    id: &str,
    page: &str,
) -> anyhow::Result<()> {
    let title = rule(&title(printer, journey, id), terminal::columns());
    printer.aside(&printer.paint().link(page, &title))?;
    let is_shortened = context == (0, 0) && printer.formatter().columns.is_some();
    let context = if is_shortened { (CONTEXT_DEFAULT, CONTEXT_DEFAULT) } else { context };
    let is_hit: Vec<bool> =
        entries.iter().map(|entry| marked.contains(&entry.record.key())).collect();
    let wide = Columns::of(entries, journey.start);
    let rows_of = |entry: &JourneyRecord| {
        entry_line(printer, entry, journey.start, LineKind::Context, wide).lines().count()
    };
    let first = match is_hit.iter().position(|is_hit| *is_hit).filter(|_| is_shortened) {
        Some(hit) => {
            let rows = terminal::rows().saturating_sub(title.lines().count() + ROWS_AROUND_HIT);
            hit + 1
                - fitting(entries[..=hit].iter().rev().take(CONTEXT_DEFAULT + 1).map(rows_of), rows)
        }
        None => 0,
    };
    let mut skipped = 0;
    for (index, entry) in entries.iter().enumerate() {
        if index < first || context != (0, 0) && !is_near(&is_hit, index, context) {
            skipped += 1;
            continue;
        }
        print_skipped(printer, std::mem::take(&mut skipped))?;
        let mark = if is_hit[index] { LineKind::Hit } else { LineKind::Context };
        if printer.is_human() {
            let line = entry_line(printer, entry, journey.start, mark, wide);
            printer.aside(&line)?;
        } else {
            printer.record(&entry.raw, mark)?;
        }
    }
    print_skipped(printer, skipped)
}

/// How many records of these heights fit into `rows`: at least one.
fn fitting(heights: impl Iterator<Item = usize>, rows: usize) -> usize {
    let totals = heights.scan(0, |total, height| {
        *total += height;
        Some(*total)
    });
    totals.take_while(|total| *total <= rows).count().max(1)
}

fn print_skipped(printer: &mut Printer, records: u64) -> anyhow::Result<()> {
    if records == 0 {
        return Ok(());
    }
    printer.aside(&format!("   … {} more (--full shows all)", commas(records)))
}

/// Whether a hit stands within `before` records behind or `after` records in front of `index`.
fn is_near(is_hit: &[bool], index: usize, (before, after): (usize, usize)) -> bool {
    let first = index.saturating_sub(after);
    let last = index.saturating_add(before).min(is_hit.len() - 1);
    is_hit[first..=last].contains(&true)
}

fn title(printer: &Printer, journey: &Journey, id: &str) -> String {
    let errors: u64 = journey.services.iter().map(|service| service.errors as u64).sum();
    let mut parts = vec![format!("request {}", shown(id))];
    parts.extend(
        journey
            .trace_ids
            .iter()
            .filter(|trace| *trace != id)
            .map(|trace| format!("trace {}", shown(trace))),
    );
    parts.push(clock(journey.start, printer.zone()));
    parts.push(human_duration(journey.duration_ns));
    parts.push(plural(journey.services.len() as u64, "service"));
    if errors > 0 {
        parts.push(format!("✗ {}", plural(errors, "error")));
    }
    parts.join("  ")
}

/// `── text ─────`, as wide as the terminal; a longer text has further lines.
fn rule(text: &str, columns: usize) -> String {
    let mut lines = terminal::wrapped(&shown(text), columns.saturating_sub(4));
    let taken = terminal::width(&lines[0]) + 4;
    lines[0].push_str(&format!(" {}", "─".repeat(columns.saturating_sub(taken))));
    format!("── {}", lines.join("\n   "))
}

/// ` > +1.790  payments  ERROR card declined  code=51`.
pub(crate) fn entry_line(
    printer: &Printer,
    entry: &JourneyRecord,
    start: Timestamp,
    mark: LineKind,
    wide: Columns,
) -> String {
    let paint = printer.paint();
    let offset = entry.record.timestamp.as_nanosecond() - start.as_nanosecond();
    let offset = format!("{:+.3}", offset as f64 / 1e9);
    let offset = format!("{offset:>wide$}", wide = wide.offset);
    let name = service_name(entry);
    let padding = " ".repeat(wide.service.saturating_sub(terminal::width(&name)));
    let mark = if mark == LineKind::Hit {
        paint.on(anstyle::AnsiColor::Red.on_default().bold(), " > ")
    } else {
        "   ".to_owned()
    };
    let service = paint_service(&entry.record.service, &name, paint);
    let taken = 3 + wide.offset + 2 + wide.service + 2;
    let lines = printer.formatter().lines(&entry.record, "", taken, false);
    let indentation = format!("\n{}", " ".repeat(taken.min(INDENTATION_MAX)));
    format!("{mark}{offset}  {service}{padding}  {}", lines.join(&indentation))
}

/// The name, with `·` behind it if the service only logs.
fn service_name(entry: &JourneyRecord) -> String {
    format!("{}{}", shown(&entry.record.service), if entry.inferred { "·" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn context_within_a_journey_counts_records_on_both_sides() {
        let hits = [false, false, true, false, false, false];
        let near = |context| {
            (0..hits.len()).filter(|index| is_near(&hits, *index, context)).collect::<Vec<_>>()
        };
        assert_eq!(near((1, 2)), [1, 2, 3, 4]);
        assert_eq!(near((2, 0)), [0, 1, 2]);
    }

    #[test]
    fn a_hit_is_shown_with_the_records_that_fit_above_it() {
        assert_eq!(fitting([2, 3, 1, 1].into_iter(), 6), 3);
        assert_eq!(fitting([30, 1].into_iter(), 6), 1);
    }
}
