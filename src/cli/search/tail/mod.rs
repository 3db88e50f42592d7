//! `needle tail`: prints new records as the server accepts them.

pub(crate) mod sse;

use std::collections::HashSet;
use std::io;
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::Args;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::selecting::SelectingArguments;
use crate::cli::arguments::{
    FileArguments, OutputArguments, RANGE_DEFAULT, ServerArguments, TimeArguments, TimeRange,
};
use crate::cli::client::{Client, Search, remove_refused, rows_parameter};
use crate::cli::files;
use crate::cli::output::{LineKind, Printer, commas};
use crate::cli::response_reader::{Record, oldest_first};
use crate::cli::suggestions::print_looser;
use crate::exit::{ExitStatus, TimedOut};
use crate::terminal;
use sse::{Event, EventStream};

/// Follow new records that match
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle tail --service payments --level warn
  needle tail 'duration>500ms' --since 10m
  needle tail -v -F /healthz
  needle tail -q --since 10m --timeout 1m 'card declined'

Reconnects and continues where it stopped; records that could not be shown are counted on stderr.
Stops with Ctrl-C, after --timeout, with -q at the first match, or at the end of `--file -`.")]
pub(crate) struct TailCommand {
    #[command(flatten)]
    selecting: SelectingArguments,
    /// Start with the last N matching records [default: 10, all with --since].
    #[arg(short = 'n', long, short_alias = 'm', aliases = ["tail", "limit"], value_name = "N")]
    lines: Option<usize>,
    /// Has no effect: tail always follows.
    #[arg(short, long, hide = true)]
    follow: bool,
    /// Start with the matching records since this time: 15m, 14:00, 2pm.
    #[arg(short, long, visible_alias = "last", value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

#[derive(Deserialize)]
struct Gap {
    skipped: u64,
}

/// A server that is silent for longer than this is gone: it sends heartbeats.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Records that are printed before the new ones, unless a flag says otherwise.
const LINES_DEFAULT: usize = 10;
const RECONNECT_MIN: Duration = Duration::from_millis(250);
const RECONNECT_MAX: Duration = Duration::from_secs(10);

/// Runs the command.
pub(crate) fn run(command: TailCommand) -> anyhow::Result<ExitStatus> {
    let query = command.selecting.whole(Some(&command.server), command.output.quiet)?;
    let time = TimeArguments { since: command.since, ..TimeArguments::default() };
    follow(query, command.lines, time, command.output, &command.server)
}

/// Prints the latest matches, then new ones until the command is interrupted.
pub(crate) fn follow(
    query: String,
    lines: Option<usize>,
    time: TimeArguments,
    output: OutputArguments,
    server: &ServerArguments,
) -> anyhow::Result<ExitStatus> {
    anyhow::ensure!(time.until.is_none(), "--until has no effect on new records: leave it out");
    let now = output.now();
    let since = (!time.is_empty()).then(|| time.range(&now)).transpose()?;
    crate::shutdown::on_ctrl_c(exit_interrupted)?;
    let mut tail = Tail {
        client: Client::new(server)?,
        printer: Printer::new(&output)?,
        query,
        backfill: if since.is_some() { 0 } else { lines.unwrap_or(LINES_DEFAULT) },
        history: since.map(|range| (range, lines.filter(|lines| *lines > 0))),
        printed: HashSet::new(),
        cursor: None,
        seen: 0,
        ends_at_match: output.quiet,
    };

    // A looser query is looked for among the last hour's records, while new ones are printed.
    if tail.printer.is_human() && !tail.query.trim().is_empty() {
        let range = TimeArguments::default().range_or_last(RANGE_DEFAULT, &now)?;
        let search = Search { query: tail.query.clone(), range, newest_first: false };
        let client = tail.client.clone();
        let output = output.clone();
        std::thread::spawn(move || print_looser(&client, &search, &output));
    }

    let outcome = tail.follow();
    tail.printer.finish(&output)?;
    match outcome {
        // After --timeout the command ends; that is no failure.
        Err(error) if error.downcast_ref::<TimedOut>().is_some() => {
            Ok(if tail.seen > 0 { ExitStatus::Found } else { ExitStatus::TimedOut })
        }
        outcome => {
            outcome.map(|()| if tail.seen > 0 { ExitStatus::Found } else { ExitStatus::Nothing })
        }
    }
}

struct Tail {
    client: Client,
    printer: Printer,
    query: String,
    backfill: usize,
    /// Records to print before the new ones: their time range, and up to how many.
    history: Option<(TimeRange, Option<usize>)>,
    /// Keys of the records of the history. Some of them may come as new records too.
    printed: HashSet<String>,
    /// Position after the last event; none before the first.
    cursor: Option<String>,
    seen: u64,
    /// With `-q`, the exit code is the whole result.
    ends_at_match: bool,
}

impl Tail {
    /// Follows until the timeout, a match with `-q`, or a refusal. Reconnects if the connection
    /// breaks.
    fn follow(&mut self) -> anyhow::Result<()> {
        let mut pause = RECONNECT_MIN;
        let mut connected = false;
        loop {
            let begun = Instant::now();
            let broken = match self.connect() {
                Ok(mut events) => {
                    // After connecting, so that no record is missed between the two.
                    self.print_history()?;
                    if let Some(files) = files::named().filter(|_| !connected) {
                        files.follow_pipes();
                    }
                    if std::mem::replace(&mut connected, true) && pause > RECONNECT_MIN {
                        terminal::note("connected again");
                    }
                    match self.print(&mut events)? {
                        Some(broken) => broken,
                        None => return Ok(()),
                    }
                }
                // If the first connection fails, the address or the query is wrong: a retry would
                // not help.
                Err(error)
                    if !connected
                        || error.downcast_ref::<TimedOut>().is_some()
                        || error.downcast_ref::<Refused>().is_some() =>
                {
                    return Err(error);
                }
                Err(error) => format!("{error:#}"),
            };
            if begun.elapsed() > RECONNECT_MAX {
                pause = RECONNECT_MIN;
            }
            if pause == RECONNECT_MIN {
                terminal::note(&format!("{broken}; connecting again"));
            }
            if self.client.is_overdue() {
                return Err(TimedOut.into());
            }
            std::thread::sleep(pause);
            pause = (pause * 2).min(RECONNECT_MAX);
        }
    }

    /// Prints the records since the time that `--since` names.
    fn print_history(&mut self) -> anyhow::Result<()> {
        let Some((range, limit)) = self.history.take() else { return Ok(()) };
        let limit = if self.ends_at_match { Some(1) } else { limit };
        let search = Search { query: self.query.clone(), range, newest_first: limit.is_some() };
        let mut records = Vec::new();
        let mut pages = self.client.search(&search, limit).with_rows(self.printer.needs_rows());
        for raw in pages.by_ref().take(limit.unwrap_or(usize::MAX)) {
            let raw = raw?;
            let record: Record = serde_json::from_str(raw.get())?;
            self.printed.insert(record.key());
            if search.newest_first {
                records.push((raw, record));
            } else {
                self.printer.record(&raw, LineKind::None)?;
            }
            self.seen += 1;
        }
        self.printer.align(records.iter().map(|(raw, _)| raw.as_ref()));
        oldest_first(&mut records);
        for (raw, _) in &records {
            self.printer.record(raw, LineKind::None)?;
        }
        if pages.completeness.is_partial() {
            self.printer.flush()?;
            terminal::note(&format!("the earlier records are {}", pages.completeness.words()));
        }
        Ok(())
    }

    fn connect(&mut self) -> anyhow::Result<EventStream<Box<dyn io::Read>>> {
        let mut parameters = vec![("q", self.query.clone())];
        let mut headers = vec![("accept", "text/event-stream".to_owned())];
        match &self.cursor {
            Some(cursor) => headers.push(("last-event-id", cursor.clone())),
            None => parameters.push(("backfill", self.backfill.to_string())),
        }
        parameters.extend(rows_parameter(self.printer.needs_rows()));
        loop {
            let response =
                self.client.open("/api/v1/tail", &parameters, &headers, Some(SILENCE_MAX))?;
            let status = response.status();
            if status.is_success() {
                let body = response.into_body().into_with_config().limit(u64::MAX);
                return Ok(EventStream::new(Box::new(body.reader())));
            }
            let (_, error) = self.client.refusal(response);
            if !remove_refused(&mut parameters, &error) {
                return Err(if status.is_client_error() { error.context(Refused) } else { error });
            }
        }
    }

    /// Prints events until the connection ends, and says why it ended; none if the tail is done.
    fn print(
        &mut self,
        events: &mut EventStream<Box<dyn io::Read>>,
    ) -> anyhow::Result<Option<String>> {
        while !(self.ends_at_match && self.seen > 0) {
            // Records that arrived together are flushed together.
            if !events.has_buffered() {
                self.printer.flush()?;
            }
            match events.next() {
                Ok(Some(event)) => {
                    let is_last = is_end_of_files(&event);
                    self.event(event)?;
                    if is_last {
                        break;
                    }
                }
                Ok(None) => return Ok(Some("the server ended the connection".to_owned())),
                Err(_) if self.client.is_overdue() => return Err(TimedOut.into()),
                Err(error) => return Ok(Some(format!("the connection broke ({error})"))),
            }
        }
        Ok(None)
    }

    fn event(&mut self, event: Event) -> anyhow::Result<()> {
        match event.name.as_str() {
            "record" => {
                let raw: Box<RawValue> = serde_json::from_str(&event.data)
                    .context("the server sent a record that cannot be read")?;
                let is_printed = !self.printed.is_empty()
                    && self.printed.contains(&serde_json::from_str::<Record>(raw.get())?.key());
                if !is_printed {
                    self.printer.record(&raw, LineKind::None)?;
                    self.seen += 1;
                }
            }
            "gap" => {
                let Gap { skipped } = serde_json::from_str(&event.data)
                    .context("the server sent a gap that cannot be read")?;
                // After the records before the gap.
                self.printer.flush()?;
                terminal::note(&match skipped {
                    0 => "gap: some earlier records were not searched; `needle grep` says why"
                        .to_owned(),
                    _ => format!(
                        "gap: the server skipped {} records because this tail was too slow, or \
                         because it could not read them",
                        commas(skipped)
                    ),
                });
            }
            _ => {}
        }
        // After printing, so that a record that was not printed is requested again.
        if event.id.is_some() {
            self.cursor = event.id;
        }
        Ok(())
    }
}

/// Tells the files how far the tail is. Returns whether they have no further record.
fn is_end_of_files(event: &Event) -> bool {
    let position = || event.id.as_ref()?.parse().ok();
    let Some((files, position)) = files::named().zip(position()) else { return false };
    files.note_tail_position(position);

    // Several records may have one position, but a heartbeat follows them all.
    event.name == "heartbeat" && files.have_ended_before(position)
}

/// The server refused the request.
#[derive(Debug, thiserror::Error)]
#[error("the server refused to follow")]
struct Refused;

/// Exits after the current line, with 128 + SIGINT, as shells expect.
fn exit_interrupted() {
    // The printing thread holds this lock while it writes whole lines.
    let _stdout = io::stdout().lock();
    crate::temporary_folder::remove_and_exit(130);
}
