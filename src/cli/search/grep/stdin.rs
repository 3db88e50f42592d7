//! Prints the matches of `--stdin` as they arrive, as the lines that they came in.
//!
//! `--stdin` is `--file -`, whose server makes tables and journeys, and gives the hints. Other
//! queries store nothing: as in a tail, each record passes the server's reader, filter and steps. A
//! stored record would lack the envelope of its line, and cost twice the time.

mod context;
mod records;
mod steps;

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use needle_ingest::Previewer;
use needle_query::Query;
use needle_storage::model::CanonicalId;

use super::notes::{self, Printed};
use super::{GrepCommand, typed_search};
use crate::cli::client::Search;
use crate::cli::files::Files;
use crate::cli::output::{LineKind, Printer};
use crate::cli::send::Import;
use crate::exit::ExitStatus;
use crate::terminal::visible;

use context::{ContextPrinter, NewestMatches};
use records::{InputSample, PipedRecord, RecordReader};

/// Whether the query or the flags need the server of `--file`.
pub(super) fn needs_server(command: &GrepCommand, query: &Query) -> bool {
    let makes_table = query.makes_table() || query.asks_for_patterns() || command.chart;
    // Only a store knows the journeys, and the newest ids.
    let needs_store = command.request || command.ids && limit(command).is_some();
    makes_table || query.asks_for_requests() || needs_store && !command.output.quiet
}

/// The number of matches to print, unless all are wanted.
fn limit(command: &GrepCommand) -> Option<usize> {
    command.limit.filter(|limit| *limit > 0 && !command.count)
}

/// Reads the input to its end, or with `--quiet` to the first match.
pub(super) fn run(
    command: &GrepCommand,
    files: &Files,
    query: &Query,
) -> anyhow::Result<ExitStatus> {
    let import = files.import()?;
    let search = typed_search(command, query)?;
    let mut printer = command.printer(command.output.stdout()?, query);
    let previewer = Previewer::new(files.reading.ingest.clone());
    let reader = RecordReader::new(command, query, search.range, previewer, printer.prints_lines());
    let mut matches = Matches {
        command,
        found: 0,
        without_id: 0,
        ids: BTreeSet::new(),
        newest: NewestMatches::default(),
        context: ContextPrinter::new(command.context()),
    };
    let sample = reader.for_each(&import, &mut |piped| match piped {
        Some(record) => matches.take(record, &mut printer),
        None => printer.flush().map(|()| ControlFlow::Continue(())),
    })?;

    for record in matches.newest.records {
        matches.context.take(record, &mut printer)?;
    }
    if command.count && !command.output.quiet {
        printer.output.line(&matches.found.to_string())?;
    }
    printer.finish(&command.output)?;
    notes::on_missing_ids(matches.without_id, matches.found).inspect(|it| command.output.note(it));
    if matches.found > 0 {
        let has_output = matches.without_id < matches.found;
        return Ok(if has_output { ExitStatus::Found } else { ExitStatus::Nothing });
    }

    // The result stands if there is no room for a server.
    drop(print_hints(command, files, import, &search, &sample));
    Ok(ExitStatus::Nothing)
}

/// Asks the server of `--file` why nothing has matched in the start of the input.
fn print_hints(
    command: &GrepCommand,
    files: &Files,
    import: Import,
    search: &Search,
    sample: &InputSample,
) -> anyhow::Result<()> {
    if command.output.quiet || sample.bodies.is_empty() {
        return Ok(());
    }
    let client = files.load_sample(import, &sample.bodies, sample.is_whole)?;
    let notes = if sample.is_whole { client.count(search)?.notes.texts() } else { Vec::new() };
    command.output.notes(&notes);
    let printed = Printed { has_matches: false, notes: &notes, names_time: false };
    notes::print(command, &client, search, &printed);
    Ok(())
}

/// Prints what the flags ask for of each match.
struct Matches<'c> {
    command: &'c GrepCommand,
    found: usize,
    /// With `--ids`, the matches that have none.
    without_id: usize,
    /// The ids that were printed.
    ids: BTreeSet<Option<CanonicalId>>,
    /// With `--limit`, what is printed at the end.
    newest: NewestMatches,
    context: ContextPrinter,
}

impl Matches<'_> {
    fn take(
        &mut self,
        record: PipedRecord,
        printer: &mut Printer,
    ) -> anyhow::Result<ControlFlow<()>> {
        let command = self.command;
        let is_new_match = record.is_match && !record.is_rest;
        self.found += usize::from(is_new_match);
        if command.output.quiet || command.count {
            let is_done = command.output.quiet && record.is_match;
            return Ok(if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) });
        }

        if command.ids {
            self.without_id += usize::from(is_new_match && record.id.is_none());
            let id = record.id.filter(|id| self.ids.insert(CanonicalId::of(id)));
            id.map(|id| printer.output.line(&visible(&id))).transpose()?;
        } else if let Some(limit) = limit(command) {
            self.newest.keep(record, limit, command.context());
        } else {
            self.context.take(record, printer)?;
        }
        Ok(ControlFlow::Continue(()))
    }
}

impl PipedRecord {
    /// Prints the lines that the record came in, or the record in the format of the flags.
    fn print(&self, printer: &mut Printer, mark: LineKind) -> anyhow::Result<()> {
        match &self.json {
            Some(json) => printer.record(json, mark),
            None => printer.sent_lines(&self.lines, &self.fields, mark),
        }
    }
}
