//! `needle export`: writes all matching records for other programs.

mod columns;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{anyhow, bail};
use clap::{Args, ValueEnum};
use indicatif::{ProgressBar, ProgressStyle};
use jiff::ZonedDateTime;
use jiff::tz::TimeZone;
use serde_json::value::RawValue;

use crate::cli::arguments::{
    FileArguments, SelectionArguments, ServerArguments, TimeArguments, parse_zone,
};
use crate::cli::client::{Client, Pages, Search};
use crate::cli::output::{FieldCheck, csv_header, csv_line, json_line, plural, shown, verdict};
use crate::exit::{ExitStatus, TimedOut};
use crate::terminal::{Color, Output, note, visible_lines};
use columns::ParquetRecords;

/// Write all matching records as JSON lines, CSV, Parquet or OTLP
#[derive(Debug, Args)]
#[command(after_long_help = "\
Writes every record that matches, oldest first. Without a time, all times are searched. Memory does
not grow with the number of records.

If an export stops, also at --timeout, it prints a cursor. The same command with --cursor writes the
rest.

Formats: json is the API's record, one a line. csv has the columns of `grep -o csv`. parquet has
attributes and other objects as JSON text. otlp has one request a line, as the file exporter of the
OpenTelemetry Collector writes it; `needle send` reads it.

Examples:
  needle export > all.ndjson
  needle export --service payments --since 1d -o csv > payments.csv
  needle export kind:span -o parquet > spans.parquet
  needle export 4bf92f3577b34da6a3ce929d0e0e4736 -o otlp | needle --profile staging send -

Exit codes: 0 found, 1 nothing found, 2 error or a partial answer without --allow-partial,
3 timed out.")]
pub(crate) struct ExportCommand {
    /// Query that selects the records [default: all].
    query: Vec<String>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// File format.
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT")]
    output: ExportFormat,
    /// Fields to write, separated by commas; with json and csv.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    fields: Vec<String>,
    /// Continue an export that stopped, from the cursor that it printed.
    #[arg(long, value_name = "CURSOR")]
    cursor: Option<String>,
    /// Exit with 0 or 1 also for a partial answer.
    #[arg(long)]
    allow_partial: bool,
    /// Print no progress and no summary.
    #[arg(short, long)]
    quiet: bool,
    #[command(flatten)]
    time: TimeArguments,
    /// Time zone of the times in --since, --until and --file that name none [default: local, and
    /// UTC in files].
    #[arg(long, value_name = "ZONE", value_parser = parse_zone, allow_hyphen_values = true)]
    timezone: Option<TimeZone>,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

/// A file format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum ExportFormat {
    /// The API's JSON, one record a line.
    #[default]
    #[value(alias = "ndjson", alias = "jsonl")]
    Json,
    /// Comma-separated values with a header.
    Csv,
    /// Apache Parquet.
    Parquet,
    /// OTLP requests as JSON, one a line.
    Otlp,
}

/// Records of the first page; later pages have as many as fit into a page.
const FIRST_PAGE_RECORDS: usize = 100;
/// Attempts to read a page after the first one, each after a longer pause.
const RETRIES_MAX: u32 = 6;
const PAUSE_MIN: Duration = Duration::from_millis(250);

/// Runs the command.
pub(crate) fn run(command: &ExportCommand) -> anyhow::Result<ExitStatus> {
    let is_text = matches!(command.output, ExportFormat::Json | ExportFormat::Csv);
    if !command.fields.is_empty() && !is_text {
        bail!("--fields works with json and csv: leave it out, or add -o csv");
    }
    let output = Output::stdout(Color::Never);
    if output.terminal && command.output == ExportFormat::Parquet {
        bail!("Parquet is binary: write it to a file with > records.parquet");
    }
    let query = command.selection.query(&command.query, Some(&command.server), command.quiet)?;
    let zone = command.timezone.clone().unwrap_or_else(TimeZone::system);
    let range = command.time.range(&ZonedDateTime::now().with_time_zone(zone))?;
    let client = Client::new(&command.server)?;
    let search = Search { query, range, newest_first: false };
    let mut pages = client.search(&search, (!search.is_sorted()).then_some(FIRST_PAGE_RECORDS));
    if command.output == ExportFormat::Otlp {
        pages = pages.in_otlp();
    }
    pages.cursor.clone_from(&command.cursor);
    // The timeout of the server limits one page, and `--timeout` the whole export.
    pages.resumes = !client.has_deadline();
    let mut export = Export {
        output,
        writer: RecordWriter::new(command)?,
        progress: progress(command),
        interrupted: watch_ctrl_c()?,
        records: 0,
        field_check: FieldCheck::new(&command.fields),
    };
    let outcome = export.write_pages(&mut pages);
    export.progress.finish_and_clear();
    let records = plural(export.records, "record");
    let is_parquet = command.output == ExportFormat::Parquet;
    let stopped = |cursor| {
        let rest = if is_parquet { "write the rest to another file" } else { "append the rest" };
        format!("stopped after {records}; add --cursor {cursor} to {rest}")
    };
    if let Some(error) = outcome? {
        if pages.cursor == command.cursor {
            return Err(error);
        }
        // A Parquet file without its footer cannot be read.
        export.end()?;
        return Err(match pages.cursor.take() {
            Some(cursor) => error.context(stopped(cursor)),
            None => error,
        });
    }
    export.end()?;
    if let Some(cursor) = pages.timeout_cursor.take() {
        note(&stopped(cursor));
    }
    if search.is_sorted() && !pages.notes.is_empty() {
        let matches = client.count(&search)?.count;
        if matches > export.records {
            bail!(
                "exported only {records} of {matches}, because sorted records have one page: leave \
                 out `sort`, or add `| limit {}`",
                export.records
            );
        }
    }
    if !command.quiet {
        note(&format!("exported {records}"));
        let notes = pages.notes.iter().cloned().chain(export.field_check.notes());
        notes.for_each(|text| note(&shown(&text)));
    }
    Ok(verdict(export.records > 0, &pages.completeness, command.allow_partial))
}

struct Export {
    output: Output,
    writer: RecordWriter,
    progress: ProgressBar,
    interrupted: Arc<AtomicBool>,
    records: u64,
    field_check: FieldCheck,
}

impl Export {
    /// Writes pages, and returns the reason if it stops before the last one. The cursor is then
    /// that of the first page that is not written. It fails if it cannot write a page.
    fn write_pages(&mut self, pages: &mut Pages<'_>) -> anyhow::Result<Option<anyhow::Error>> {
        loop {
            let begin = pages.cursor.clone();
            let page = match self.next_page(pages) {
                Ok(Some(page)) => page,
                Ok(None) => return Ok(None),
                Err(error) => return Ok(Some(error)),
            };
            if self.interrupted.load(Ordering::Relaxed) {
                pages.cursor = begin;
                return Ok(Some(anyhow!("interrupted")));
            }
            let bytes = self.writer.page(&page)?;
            self.write(&bytes)?;
            page.iter().try_for_each(|raw| self.field_check.add(raw))?;
            self.records += page.len() as u64;
            self.progress.set_position(self.records);
        }
    }

    /// Writes the end of the file.
    fn end(&mut self) -> anyhow::Result<()> {
        let bytes = self.writer.end()?;
        self.write(&bytes)
    }

    /// The next page. A server that restarts is waited for, unless it never answered.
    fn next_page(&self, pages: &mut Pages<'_>) -> anyhow::Result<Option<Vec<Box<RawValue>>>> {
        let mut pause = PAUSE_MIN;
        for _ in 0..RETRIES_MAX {
            match pages.next_page() {
                Err(error)
                    if self.records > 0
                        && !error.is::<TimedOut>()
                        && !self.interrupted.load(Ordering::Relaxed) =>
                {
                    self.progress.set_message(format!("waiting: {error:#}"));
                    std::thread::sleep(pause);
                    pause *= 2;
                }
                answer => return answer,
            }
        }
        pages.next_page()
    }

    fn write(&mut self, bytes: &[u8]) -> anyhow::Result<()> {
        if self.output.terminal {
            self.output.bytes(visible_lines(&String::from_utf8_lossy(bytes)).as_bytes())?;
        } else {
            self.output.bytes(bytes)?;
        }
        // The cursor of an interrupted export must not be ahead of what was written.
        Ok(self.output.flush()?)
    }
}

/// Turns pages of records into the bytes of a file.
enum RecordWriter {
    Json { fields: Vec<String> },
    Csv { fields: Vec<String>, is_header_written: bool },
    Parquet(Option<Box<ParquetRecords>>),
    Otlp,
}

impl RecordWriter {
    fn new(command: &ExportCommand) -> anyhow::Result<RecordWriter> {
        let fields = command.fields.clone();
        Ok(match command.output {
            ExportFormat::Json => RecordWriter::Json { fields },
            // The rest of an export is appended to a file that has a header.
            ExportFormat::Csv => {
                RecordWriter::Csv { fields, is_header_written: command.cursor.is_some() }
            }
            ExportFormat::Parquet => RecordWriter::Parquet(Some(Box::new(ParquetRecords::new()?))),
            ExportFormat::Otlp => RecordWriter::Otlp,
        })
    }

    fn page(&mut self, records: &[Box<RawValue>]) -> anyhow::Result<Vec<u8>> {
        let mut text = String::new();
        let mut add = |line: &str| {
            text.push_str(line);
            text.push('\n');
        };
        match self {
            RecordWriter::Json { fields } => {
                for raw in records {
                    add(&json_line(raw, fields)?);
                }
            }
            RecordWriter::Csv { fields, is_header_written } => {
                if !std::mem::replace(is_header_written, true) {
                    add(&csv_header(fields));
                }
                for raw in records {
                    add(&csv_line(raw, &serde_json::from_str(raw.get())?, fields)?);
                }
            }
            RecordWriter::Parquet(file) => {
                return file.as_mut().map_or(Ok(Vec::new()), |file| file.page(records));
            }
            RecordWriter::Otlp => {
                let requests = records.iter().map(|raw| serde_json::from_str(raw.get()));
                for request in needle_api::otlp::joined(requests.collect::<Result<_, _>>()?) {
                    add(&request.to_string());
                }
            }
        }
        Ok(text.into_bytes())
    }

    /// The end of the file.
    fn end(&mut self) -> anyhow::Result<Vec<u8>> {
        match self {
            RecordWriter::Parquet(file) => file.take().map_or(Ok(Vec::new()), |file| file.end()),
            _ => Ok(Vec::new()),
        }
    }
}

/// The number of records so far, on stderr if that is a terminal.
fn progress(command: &ExportCommand) -> ProgressBar {
    let is_shown = !command.quiet && !std::io::IsTerminal::is_terminal(&std::io::stdout());
    if !is_shown {
        return ProgressBar::hidden();
    }
    let template = "{spinner} {human_pos} records {per_sec} {wide_msg}";
    ProgressBar::new_spinner()
        .with_style(ProgressStyle::with_template(template).expect("a constant template"))
}

/// Set by Ctrl-C, so that the export ends after a whole page and prints its cursor. A second Ctrl-C
/// ends it at once.
fn watch_ctrl_c() -> anyhow::Result<Arc<AtomicBool>> {
    let interrupted = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&interrupted);
    crate::shutdown::on_ctrl_c(move || {
        if flag.swap(true, Ordering::Relaxed) {
            crate::temporary_folder::remove_and_exit(130);
        }
    })?;
    Ok(interrupted)
}
