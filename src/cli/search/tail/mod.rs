//! `needle tail`: prints new records as the server accepts them.

mod history;

use std::collections::HashSet;
use std::convert::Infallible;
use std::io::{self, Read};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use bytes::Bytes;
use clap::Args;
use futures::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::value::RawValue;
use sse_stream::{Sse, SseByteStream};

use super::selecting::SelectingArguments;
use crate::cli::arguments::{
    FileArguments, OutputArguments, RANGE_DEFAULT, ServerArguments, TimeArguments, TimeRange,
};
use crate::cli::client::{Client, Search, is_retryable, rows_parameter};
use crate::cli::files::{self, KeptRecords};
use crate::cli::output::{LineKind, Printer, commas};
use crate::cli::response_reader::Record;
use crate::cli::suggestions::print_looser;
use crate::exit::{ExitStatus, TimedOut};
use crate::{missing_input, terminal};
use history::History;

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
    /// With --file: keep the exit code if some lines cannot be read.
    #[arg(long, requires = "files")]
    allow_partial: bool,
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
    crate::shutdown::exit_at_ctrl_c()?;
    let printer = Printer::new(&output)?;

    // A server sends the last matches itself, but that of files has dropped most of them by then.
    let last_lines = lines.unwrap_or(LINES_DEFAULT);
    let (earlier, backfill) = match since {
        Some(range) => (Some((range, lines.filter(|lines| *lines > 0))), 0),
        None if last_lines == 0 => (None, 0),
        None if files::named().is_some() => (Some((TimeRange::default(), Some(last_lines))), 0),
        None => (None, last_lines),
    };
    let history = Arc::new(Mutex::new(earlier.map(|(range, limit)| {
        let limit = if output.quiet { Some(1) } else { limit };
        History::new(query.clone(), range, limit, printer.needs_rows())
    })));
    if let Some(files) = files::named() {
        let history = history.clone();
        let save = move |client: &Client| history.lock().as_mut().is_none_or(|it| it.save(client));
        files.keep_only(KeptRecords::Unread(Arc::new(save)));
    }

    let client = Client::new(server)?;
    let first_new = files::named().map(|files| files.begin_tail());
    let mut tail = Tail {
        client,
        printer,
        query,
        backfill,
        history: history.lock().take(),
        first_new,
        printed: HashSet::new(),
        cursor: first_new.map(|record_id| record_id.to_string()),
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
        Err(error) if error.downcast_ref::<TimedOut>().is_some() => Ok(match tail.seen {
            _ if missing_input::fails_command() => ExitStatus::Partial,
            0 => ExitStatus::TimedOut,
            _ => ExitStatus::Found,
        }),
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
    /// None once it is printed.
    history: Option<History>,
    /// The id of the first new record. Only files tell it.
    first_new: Option<u64>,
    /// Without that id, the keys of the records of the history. Some may come as new records too.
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
            let broken = match self.connect(connected) {
                Ok(mut body) => {
                    // After connecting, so that no record is missed between the two.
                    self.print_history()?;
                    if let Some(files) = files::named().filter(|_| !connected) {
                        files.follow_pipes();
                    }
                    if std::mem::replace(&mut connected, true) && pause > RECONNECT_MIN {
                        terminal::note("connected again");
                    }
                    match self.print(&mut body)? {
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
            self.client.pause(pause)?;
            pause = (pause * 2).min(RECONNECT_MAX);
        }
    }

    fn print_history(&mut self) -> anyhow::Result<()> {
        let Some(history) = self.history.take() else { return Ok(()) };
        history.print(&self.client, &mut self.printer, |record_id| {
            match self.first_new {
                Some(first_new) if record_id >= first_new => return false,
                Some(_) => {}
                None => _ = self.printed.insert(record_id.to_string()),
            }
            self.seen += 1;
            true
        })
    }

    fn connect(&mut self, is_again: bool) -> anyhow::Result<impl Read + use<>> {
        let mut parameters = vec![("q", self.query.clone())];
        let mut headers = vec![("accept", "text/event-stream".to_owned())];
        match &self.cursor {
            Some(cursor) => headers.push(("last-event-id", cursor.clone())),
            None => parameters.push(("backfill", self.backfill.to_string())),
        }
        parameters.extend(rows_parameter(self.printer.needs_rows()));
        let client = self.client.with_silence_max(SILENCE_MAX);
        let response = client.open("/api/v1/tail", &parameters, &headers)?;
        let status = response.status();
        if status.is_success() {
            return Ok(response.into_body().into_with_config().limit(u64::MAX).reader());
        }
        if is_again && is_retryable(status) {
            return Err(client.unavailable(response));
        }
        let (_, error) = client.refusal(response);
        Err(if status.is_client_error() { error.context(Refused) } else { error })
    }

    /// Prints events until the connection ends, and says why it ended; none if the tail is done.
    fn print(&mut self, body: &mut impl Read) -> anyhow::Result<Option<String>> {
        let (chunks, received) = futures::channel::mpsc::unbounded();
        let mut events = SseByteStream::new(received);
        let mut buffer = vec![0; 64 << 10];
        while !(self.ends_at_match && self.seen > 0) {
            if let Some(event) = events.next().now_or_never().flatten() {
                let event = event.context("the server sent an event that cannot be read")?;
                let is_last = is_end_of_files(&event)?;
                self.event(event)?;
                if is_last {
                    break;
                }
                continue;
            }

            // Records that arrived together are flushed together.
            self.printer.flush()?;
            let chunk = match body.read(&mut buffer) {
                Ok(0) => return Ok(Some("the server ended the connection".to_owned())),
                Ok(length) => Bytes::copy_from_slice(&buffer[..length]),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(_) if self.client.is_overdue() => return Err(TimedOut.into()),
                Err(error) => return Ok(Some(format!("the connection broke ({error})"))),
            };
            chunks.unbounded_send(Ok::<_, Infallible>(chunk))?;
        }
        Ok(None)
    }

    fn event(&mut self, event: Sse) -> anyhow::Result<()> {
        let data = event.data.unwrap_or_default();
        match event.event.as_deref() {
            Some("record") => {
                let raw: Box<RawValue> = serde_json::from_str(&data)
                    .context("the server sent a record that cannot be read")?;
                let is_printed = !self.printed.is_empty()
                    && self.printed.contains(&serde_json::from_str::<Record>(raw.get())?.key());
                if !is_printed {
                    self.printer.record(&raw, LineKind::None)?;
                    self.seen += 1;
                }
            }
            Some("gap") => {
                let Gap { skipped } = serde_json::from_str(&data)
                    .context("the server sent a gap that cannot be read")?;
                if files::named().is_some() {
                    missing_input::note_loss();
                }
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
fn is_end_of_files(event: &Sse) -> anyhow::Result<bool> {
    let position = || event.id.as_ref()?.parse().ok();
    let Some((files, position)) = files::named().zip(position()) else { return Ok(false) };
    files.note_tail_position(position);

    // Several records may have one position, but a heartbeat follows them all.
    if event.event.as_deref() != Some("heartbeat") {
        return Ok(false);
    }
    files.drop_read_records()?;
    Ok(files.have_ended_before(position))
}

/// The server refused the request.
#[derive(Debug, thiserror::Error)]
#[error("the server refused to follow")]
struct Refused;
