//! `needle send`: imports files and stdin.
//!
//! Files are read in batches of about 1 MiB, so memory does not grow with them. A batch is sent
//! again until the server has taken it, with the same `Idempotency-Key`, so that nothing is stored
//! twice.

mod detect;
mod follow;
mod input;
mod lines;
mod otlp;
mod preview;
mod protobuf;
mod upload;

use std::path::PathBuf;
use std::time::Instant;

use clap::{Args, ValueEnum};
use indicatif::{ProgressBar, ProgressStyle};

use super::arguments::ServerArguments;
use super::client::Client;
use super::output::{commas, plural, shown};
use super::time::{self, human_duration};
use crate::exit::ExitStatus;
use crate::terminal::{Color, Output, note};
pub(crate) use input::{Reader, stdin};
pub(crate) use lines::{LineBody, Pace, for_each_body};

use input::Input;
use preview::Preview;
use upload::Uploader;

/// A batch is sent when it has grown to this.
const BATCH_BYTES: usize = 1 << 20;

/// Import JSON lines, plain text lines or OTLP files
#[derive(Debug, Args)]
#[command(
    after_long_help = "Log lines are read line by line: JSON, key=value pairs, columns under a \
        header, and text with its time, level and service; also
behind what Docker, Kubernetes, syslog and the like put before them. OTLP requests are read as JSON or protobuf, also as the
Collector's file exporter writes them. Files compressed with gzip or zstd are read as they are. --dry-run shows what is understood.

Lines of a stack trace belong to the record before them.
The service of records that name none is --service; else, for a folder, the name of the folder that the file lies in (folders named logs or
like a date are passed over); else the file's name up to its first dot.

The same file sent again within the server's window of exactly-once (15 minutes) is not stored twice.

Examples:
  needle send app.log
  needle send --service nova --timezone Europe/Berlin /var/log/nova/*.gz
  kubectl logs deploy/payments | needle send --service payments
  needle send --follow /var/log/nova

Exit codes: 0 all accepted, 2 something was rejected or could not be sent, 3 timed out."
)]
pub(crate) struct SendCommand {
    /// Files and folders; `-`, or nothing, is stdin.
    files: Vec<PathBuf>,
    /// What the files hold.
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    format: Format,
    /// The service of records that name none.
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// The zone of times that carry none, in JSON lines and plain text; nothing is UTC: local,
    /// Europe/Berlin, +01:00.
    #[arg(long, value_name = "ZONE", value_parser = parse_zone)]
    timezone: Option<String>,
    /// Show what the files hold and how it would be stored; send nothing
    #[arg(long)]
    dry_run: bool,
    /// With --dry-run: read as a server with this settings file does, to try ingest.line_formats
    #[arg(long, value_name = "FILE", requires = "dry_run")]
    config: Option<PathBuf>,
    /// Keep sending what is appended to the files, also through rotation; a restart continues.
    #[arg(short, long, conflicts_with = "dry_run")]
    follow: bool,
    /// File for the positions of --follow [default: in the platform's state folder].
    #[arg(long, value_name = "FILE", requires = "follow")]
    state: Option<PathBuf>,
    /// Show no progress and no summary.
    #[arg(short, long)]
    quiet: bool,
    #[command(flatten)]
    server: ServerArguments,
}

/// What a file holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Found from the first bytes.
    #[default]
    Auto,
    /// JSON objects: one a line, pretty, or in arrays.
    Json,
    /// Plain text lines.
    Text,
    /// OTLP requests as JSON.
    OtlpJson,
    /// OTLP requests as protobuf.
    OtlpProto,
}

/// What is sent at once.
#[derive(Debug, PartialEq, Eq)]
struct Batch {
    target: Target,
    body: Vec<u8>,
    /// The line (or record, or message) of the input that this begins with, counted from 1.
    first_line: u64,
    /// Lines before that, which the file has further above.
    head_lines: u64,
    /// Records in it, where only we know.
    records: u64,
    /// The resources that an OTLP request was joined from: what can be sent again apart from the
    /// others.
    pieces: Vec<ResourceChunk>,
}

/// A resource of an OTLP request.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ResourceChunk {
    bytes: Vec<u8>,
    line: u64,
    records: u64,
}

impl Batch {
    /// Lines, as they are.
    fn of_lines(target: Target, body: Vec<u8>, first_line: u64) -> Batch {
        Batch { target, body, first_line, head_lines: 0, records: 0, pieces: Vec::new() }
    }

    /// A request of these resources.
    fn of_pieces(target: Target, pieces: Vec<ResourceChunk>) -> Batch {
        let (before, between, after) = match target {
            Target::OtlpJson(Signal::Logs) => ("{\"resourceLogs\":[", ",", "]}"),
            Target::OtlpJson(Signal::Traces) => ("{\"resourceSpans\":[", ",", "]}"),
            // Repeated fields concatenate.
            _ => ("", "", ""),
        };
        let mut body = Vec::from(before);
        for (index, piece) in pieces.iter().enumerate() {
            body.extend_from_slice(if index > 0 { between.as_bytes() } else { b"" });
            body.extend_from_slice(&piece.bytes);
        }
        body.extend_from_slice(after.as_bytes());
        let first_line = pieces.first().map_or(1, |piece| piece.line);
        Batch {
            target,
            body,
            first_line,
            head_lines: 0,
            records: pieces.iter().map(|piece| piece.records).sum(),
            pieces,
        }
    }
}

/// Where a batch goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    /// `POST /api/v1/logs`.
    Lines,
    /// `POST /v1/traces` or `/v1/logs` as application/json.
    OtlpJson(Signal),
    /// The same as application/x-protobuf.
    OtlpProtobuf(Signal),
}

/// What OTLP records are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Signal {
    Logs,
    Traces,
}

/// Resources on their way into a request.
#[derive(Default)]
struct BatchBuilder {
    pieces: Vec<ResourceChunk>,
    bytes: usize,
}

impl BatchBuilder {
    fn push(&mut self, piece: ResourceChunk) {
        self.bytes += piece.bytes.len();
        self.pieces.push(piece);
    }

    /// Whether a request should be sent before `more` bytes go into it.
    fn is_full_for(&self, more: usize) -> bool {
        !self.pieces.is_empty() && self.bytes + more > BATCH_BYTES
    }
}

/// Takes batches and rejections as a reader finds them.
trait Sink {
    /// A batch to be sent.
    fn batch(&mut self, batch: Batch) -> anyhow::Result<()>;
    /// A line that cannot be sent.
    fn reject(&mut self, line: u64, reason: &str);
}

/// Runs it.
pub(crate) fn run(command: &SendCommand) -> anyhow::Result<ExitStatus> {
    if command.dry_run {
        return dry_run(command);
    }
    if command.follow {
        return follow::run(command);
    }
    let begun = Instant::now();
    let client = Client::new(&command.server)?;
    let inputs = input::find(&command.files)?;
    let progress = progress(command, &inputs);
    let mut delivery = Uploader::new(&client, &progress, command);
    let mut failed = 0;
    for input in &inputs {
        progress.set_message(shown(&input.name()));
        if let Err(error) = send(command, input, &mut delivery, &progress) {
            // One file that cannot be read does not keep the others; a server that cannot be
            // reached does.
            if !error.is::<input::Unreadable>() {
                progress.finish_and_clear();
                return Err(error.context(delivery.so_far()));
            }
            progress.suspend(|| note(&format!("{error:#}")));
            failed += 1;
        }
    }
    progress.finish_and_clear();
    if !command.quiet {
        let mut output = Output::stdout(Color::Never);
        let took = human_duration(i64::try_from(begun.elapsed().as_nanos()).unwrap_or(i64::MAX));
        output.line(&format!(
            "accepted {} from {} in {took}, rejected {}",
            plural(delivery.accepted, "record"),
            plural((inputs.len() - failed) as u64, "file"),
            commas(delivery.rejected),
        ))?;
        output.flush()?;
        delivery.notices().iter().for_each(|text| note(text));
    }
    Ok(if delivery.rejected > 0 || failed > 0 { ExitStatus::Partial } else { ExitStatus::Found })
}

fn dry_run(command: &SendCommand) -> anyhow::Result<ExitStatus> {
    let mut preview = Preview::new(command)?;
    let mut all_read = true;
    for input in input::find(&command.files)? {
        preview.begin(&input);
        if let Err(error) = read(command, &input, &ProgressBar::hidden(), &mut preview) {
            note(&format!("{error:#}"));
            all_read = false;
        }
    }
    let mut output = Output::stdout(Color::Never);
    preview.print(&mut output)?;
    output.flush()?;
    Ok(if all_read { ExitStatus::Found } else { ExitStatus::Partial })
}

fn parse_zone(text: &str) -> Result<String, String> {
    time::zone_name(text).map_err(|error| error.to_string())
}

fn send(
    command: &SendCommand,
    input: &Input,
    delivery: &mut Uploader<'_>,
    progress: &ProgressBar,
) -> anyhow::Result<()> {
    delivery.begin(input);
    read(command, input, progress, delivery)
}

/// Reads a file into batches.
fn read(
    command: &SendCommand,
    input: &Input,
    progress: &ProgressBar,
    sink: &mut dyn Sink,
) -> anyhow::Result<()> {
    let mut reader = input.open(progress)?;
    let format = match command.format {
        Format::Auto => detect::format(&input.name(), &mut reader)?,
        Format::Json | Format::Text => detect::DetectedFormat::Lines,
        Format::OtlpJson => detect::DetectedFormat::OtlpJson,
        Format::OtlpProto => detect::DetectedFormat::OtlpProtobuf,
    };
    let name = input.name();
    match format {
        detect::DetectedFormat::Empty => Ok(()),
        detect::DetectedFormat::Lines => {
            lines::read(&name, &mut reader, input.written().as_deref(), sink)
        }
        detect::DetectedFormat::OtlpJson => otlp::read(&name, &mut reader, sink),
        detect::DetectedFormat::OtlpProtobuf => protobuf::read(&name, &mut reader, sink),
    }
}

/// A bar over the bytes of all files, on stderr if that is a terminal.
fn progress(command: &SendCommand, inputs: &[Input]) -> ProgressBar {
    if command.quiet {
        return ProgressBar::hidden();
    }
    let bytes = inputs.iter().map(|input| input.bytes).sum();
    let (bar, template) = if bytes > 0 {
        (ProgressBar::new(bytes), "{bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta} {wide_msg}")
    } else {
        (ProgressBar::new_spinner(), "{spinner} {bytes} {bytes_per_sec} {wide_msg}")
    };
    bar.with_style(ProgressStyle::with_template(template).expect("a constant template"))
}

#[cfg(test)]
mod tests;
