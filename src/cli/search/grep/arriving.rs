//! Prints the matches of `--stdin` as they arrive, in the order of the input.
//!
//! The server of the command holds one batch of lines at a time, so a pipe can run for ever.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::ops::{ControlFlow, Range};

use needle_api::Completeness;
use needle_query::Query;
use needle_storage::model::{CONTINUES_KEY, CanonicalId};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::{GrepCommand, PrintSummary};
use crate::cli::client::{Client, Search};
use crate::cli::files::Files;
use crate::cli::output::{LineKind, Printer};
use crate::cli::response_reader::Record;
use crate::terminal::visible;

/// Records by their ids. A step such as `expand` gives one record several rows.
type RecordsById = BTreeMap<u64, Vec<Box<RawValue>>>;

/// Whether the output for a record is known before the end of the input.
pub(super) fn is_possible(command: &GrepCommand, query: &Query) -> bool {
    let takes_newest = command.limit.is_some_and(|limit| limit > 0);
    let needs_all = command.request || takes_newest && !command.count;
    let is_of_records = !query.makes_table() && !query.asks_for_patterns();
    is_of_records
        && query.is_row_by_row()
        && !query.asks_for_requests()
        && (command.output.quiet || !needs_all)
}

/// Reads the input to its end, or with `--quiet` to the first match.
pub(super) fn print(
    command: &GrepCommand,
    files: &Files,
    search: &Search,
    printer: &mut Printer,
) -> anyhow::Result<PrintSummary> {
    let mut matches = ArrivingMatches {
        command,
        search,
        printer,
        count: 0,
        completeness: Completeness::default(),
        notes: None,
        ids: HashSet::new(),
        context: ContextPrinter::default(),
        ends_in_match: false,
    };
    files.for_each_batch(&mut |client, record_ids| {
        matches.take_batch(client, record_ids)?;
        matches.printer.flush()?;
        let is_done = command.output.quiet && matches.count > 0;
        Ok(if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;

    let ArrivingMatches { count, completeness, notes, .. } = matches;
    if command.count && !command.output.quiet {
        printer.output.line(&count.to_string())?;
    }
    let notes = notes.unwrap_or_default();
    Ok(PrintSummary { matches: count, cut_off: false, completeness, notes })
}

struct ArrivingMatches<'a> {
    command: &'a GrepCommand,
    search: &'a Search,
    printer: &'a mut Printer,
    count: usize,
    completeness: Completeness,
    /// The notes that hold for every batch so far. One batch may lack a field that another has.
    notes: Option<Vec<String>>,
    /// The ids that `--ids` has printed.
    ids: HashSet<Option<CanonicalId>>,
    context: ContextPrinter,
    /// Whether the last record so far has matched. Its stack trace may go on in the next batch.
    ends_in_match: bool,
}

impl ArrivingMatches<'_> {
    fn take_batch(&mut self, client: &Client, record_ids: Range<u64>) -> anyhow::Result<()> {
        if self.command.count || self.command.output.quiet {
            let answer = client.count(self.search)?;
            self.count += usize::try_from(answer.count)?;
            self.add_remarks(answer.notes.texts(), answer.completeness.clone());
            return Ok(());
        }

        let mut pages = client.search(self.search, None);
        let mut hits = by_record_id(&mut pages)?;
        self.count += hits.values().map(Vec::len).sum::<usize>();
        self.add_remarks(pages.notes, pages.completeness);
        if self.command.ids {
            return hits.values().flatten().try_for_each(|raw| self.print_id(raw));
        }

        let find = |query: String| {
            by_record_id(&mut client.search(&Search { query, ..Search::default() }, None))
        };
        if self.ends_in_match && self.printer.prints_lines() {
            let rest = find(format!("attr.{CONTINUES_KEY}:*"))?.remove_entry(&record_ids.start);
            hits.extend(rest);
        }
        self.ends_in_match = hits.contains_key(&(record_ids.end - 1));

        let extent = self.command.context();
        if extent == (0, 0) {
            let mut all = hits.values().flatten();
            return all.try_for_each(|raw| self.printer.record(raw, LineKind::None));
        }
        for (record_id, rows) in find(String::new())? {
            match hits.remove(&record_id) {
                Some(rows) => self.context.print_hit(&rows, extent, self.printer)?,
                None => self.context.take_others(rows, extent, self.printer)?,
            }
        }
        Ok(())
    }

    fn add_remarks(&mut self, notes: Vec<String>, completeness: Completeness) {
        self.completeness.merge(completeness);
        self.notes.get_or_insert_with(|| notes.clone()).retain(|note| notes.contains(note));
    }

    fn print_id(&mut self, raw: &RawValue) -> anyhow::Result<()> {
        let record: Record = serde_json::from_str(raw.get())?;
        if let Some(id) = record.journey_id().filter(|id| self.ids.insert(CanonicalId::of(id))) {
            self.printer.output.line(&visible(id))?;
        }
        Ok(())
    }
}

fn by_record_id(
    records: &mut dyn Iterator<Item = anyhow::Result<Box<RawValue>>>,
) -> anyhow::Result<RecordsById> {
    #[derive(Deserialize)]
    struct Numbered<'a> {
        record_id: &'a str,
    }

    let mut all = RecordsById::new();
    for raw in records {
        let raw = raw?;
        let record_id = serde_json::from_str::<Numbered<'_>>(raw.get())?.record_id.parse()?;
        all.entry(record_id).or_default().push(raw);
    }
    Ok(all)
}

/// Prints matches with the records before and after them, as grep prints lines.
#[derive(Default)]
struct ContextPrinter {
    /// The records before the next match.
    earlier: VecDeque<Box<RawValue>>,
    /// How many records are still printed behind the last match.
    remaining: usize,
    /// Whether records were left out since the last that was printed.
    has_gap: bool,
    has_printed: bool,
}

impl ContextPrinter {
    fn print_hit(
        &mut self,
        rows: &[Box<RawValue>],
        (_, after): (usize, usize),
        printer: &mut Printer,
    ) -> anyhow::Result<()> {
        if self.has_printed && self.has_gap {
            printer.aside("--")?;
        }
        self.earlier.drain(..).try_for_each(|raw| printer.record(&raw, LineKind::Context))?;
        (self.remaining, self.has_gap, self.has_printed) = (after, false, true);
        rows.iter().try_for_each(|raw| printer.record(raw, LineKind::Hit))
    }

    fn take_others(
        &mut self,
        rows: Vec<Box<RawValue>>,
        (before, _): (usize, usize),
        printer: &mut Printer,
    ) -> anyhow::Result<()> {
        if self.remaining > 0 {
            self.remaining -= 1;
            return rows.iter().try_for_each(|raw| printer.record(raw, LineKind::Context));
        }
        self.earlier.extend(rows);
        if self.earlier.len() > before {
            self.earlier.pop_front();
            self.has_gap = true;
        }
        Ok(())
    }
}
