//! `--stdin`: searches log lines of a pipe, without a server.
//!
//! Lines are read into records as an import reads them, and the query is that of a server. A match
//! is printed as the lines that it came in, as soon as it has arrived.

mod context;
mod records;
mod requests;
mod steps;
mod summary;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use needle_query::RowMaker;
use needle_storage::model::CanonicalId;

use super::{GrepCommand, notes};
use crate::cli::arguments::parse_query;
use crate::cli::output::{LineKind, Printer};
use crate::cli::send::{self, Pace, Reader};
use crate::exit::ExitStatus;
use crate::terminal::{visible, visible_lines};

use context::ContextPrinter;
use records::{PipedRecord, RecordReader};

/// Lines that arrive together are read together. A person who waits for them does not notice the
/// delay.
const PACE: Pace = Pace {
    bytes: 256 << 10,
    silence: Duration::from_millis(20),
    delay_max: Duration::from_millis(100),
};

/// Runs the search.
pub(crate) fn run(command: &GrepCommand) -> anyhow::Result<ExitStatus> {
    notes::before_reading_stdin(command)?;
    let written = command.selecting.whole(None, command.output.quiet)?;
    let parsed = parse_query(&written)?;
    if parsed.makes_table() || parsed.asks_for_patterns() {
        return summary::run(command, &parsed);
    }
    anyhow::ensure!(!command.chart, "--chart needs numbers: add | count() by service");
    let mut printer = Printer::new(&command.output)?;
    let found = search(command, &written, send::stdin()?, &mut printer)?;
    printer.finish(&command.output)?;
    Ok(if found { ExitStatus::Found } else { ExitStatus::Nothing })
}

/// Searches what `input` holds. Returns whether something was found.
fn search(
    command: &GrepCommand,
    query: &str,
    input: Reader,
    printer: &mut Printer,
) -> anyhow::Result<bool> {
    printer.marks = RowMaker::of(&parse_query(query)?);
    let reader = RecordReader::new(command, query, printer.prints_lines())?;
    if command.request {
        return requests::print(command, reader, input, printer);
    }
    let mut matches = Matches {
        command,
        limit: command.limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX),
        found: 0,
        ids: BTreeSet::new(),
        context: ContextPrinter::new(command.context()),
    };
    reader.for_each(input, &mut |piped| match piped {
        Some(record) => matches.take(record, printer),
        None => printer.flush().map(|()| ControlFlow::Continue(())),
    })?;
    if command.count && !command.output.quiet {
        printer.output.line(&matches.found.to_string())?;
    }
    Ok(matches.found > 0)
}

/// Prints what the flags ask for of each match.
struct Matches<'c> {
    command: &'c GrepCommand,
    limit: usize,
    found: usize,
    /// The ids that were printed.
    ids: BTreeSet<Option<CanonicalId>>,
    context: ContextPrinter,
}

impl Matches<'_> {
    fn take(
        &mut self,
        record: PipedRecord,
        printer: &mut Printer,
    ) -> anyhow::Result<ControlFlow<()>> {
        let is_hit = record.is_match && self.found < self.limit;
        self.found += usize::from(is_hit);
        if is_hit && self.command.output.quiet {
            return Ok(ControlFlow::Break(()));
        }
        if self.command.ids {
            let id = record.ids.first().filter(|id| is_hit && self.ids.insert(CanonicalId::of(id)));
            id.map(|id| printer.output.line(&visible(id))).transpose()?;
        } else if !self.command.count {
            self.context.take(record, is_hit, printer)?;
        }
        let is_done = self.found == self.limit && !self.context.is_waiting();
        Ok(if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }
}

impl PipedRecord {
    /// Prints the lines that the record came in, or the record in the format of the flags.
    fn print(&self, printer: &mut Printer, mark: LineKind) -> anyhow::Result<()> {
        if let Some(json) = &self.json {
            return printer.record(json, mark);
        }
        let (first, others) = match mark {
            LineKind::None => ("", ""),
            LineKind::Hit => ("> ", "  "),
            LineKind::Context => ("  ", "  "),
        };
        for (index, line) in self.lines.split('\n').enumerate() {
            let line = line.trim_end_matches('\r');
            let is_highlighted = mark != LineKind::Context;
            let safe = if printer.output.terminal { visible_lines(line) } else { line.to_owned() };
            let text = if is_highlighted { printer.highlighted(&safe) } else { safe };
            let line = match index {
                0 if self.fields.is_empty() => format!("{first}{text}"),
                0 => {
                    format!("{first}{text}  {}", printer.formatter().dimmed(&visible(&self.fields)))
                }
                _ => format!("{others}{text}"),
            };
            printer.output.line(&line)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
