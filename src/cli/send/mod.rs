//! `needle send`: imports files and stdin.
//!
//! Files are read in batches of about 1 MiB, so memory does not grow with them. A batch is sent
//! again until the server has taken it, with the same `Idempotency-Key`, so that nothing is stored
//! twice.

mod archives;
mod bodies;
mod candidates;
mod delivery;
mod detect;
mod follow;
pub(super) mod fuzzing;
mod import;
mod input;
mod learning;
mod lines;
mod order;
mod otlp;
mod pass;
mod patterns;
mod piped_lines;
mod pod;
mod preview;
mod protobuf;
mod queue;
mod sender;
mod services;
mod splitter;
mod tally;
mod threads;
mod traces;
mod upload;

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use needle_ingest::{Charset, IdTimes, LearnedFile, LineCutter, TextNotice};

use super::arguments::time::{self, human_duration};
use super::arguments::{FileFormat as Format, ServerArguments};
use super::client::{Client, Parameters};
use super::output::{commas, plural, shown};
use crate::exit::ExitStatus;
use crate::missing_input;
use crate::terminal::{Color, Output, note};
pub(crate) use bodies::LineBody;
pub(crate) use import::{Import, Imported};
pub(crate) use lines::Pace;
pub(crate) use piped_lines::LineSource;

use bodies::LineOptions;
use detect::DetectedFormat;
use input::{Input, Reader};
use preview::Preview;
use upload::Uploader;

/// A batch is sent when it has grown to this.
const BATCH_BYTES: usize = 1 << 20;

/// Import JSON lines, plain text lines, OTLP files, or traces of Zipkin and Jaeger
#[derive(Clone, Debug, Default, Args)]
#[command(after_long_help = "\
Reads log lines as JSON, key=value pairs, columns under a header, or text with a time, a level and
a service. A line may have a prefix from Docker, Kubernetes or syslog. The lines of a stack trace
belong to the record before them.

Reads OTLP as JSON or protobuf, also from the file exporter of the Collector. Files may be
compressed with gzip, zstd or xz. A tar or zip archive is read like a folder. --dry-run shows the
detected format.

A record without a service gets the first of these:
  - the value of --service
  - the workload, for the log of a Kubernetes pod
  - the name of the file, without its endings and numbers: api for api-2.log
  - in a folder, the folder's name in place of one such as app, access or stdout

A file that is sent again within the server's deduplication window (15 minutes) is stored once.
If its records were deleted in between, the command fails; --resend-deleted stores them again.

Examples:
  needle send app.log
  needle send --service nova --timezone Europe/Berlin /var/log/nova/*.gz
  kubectl logs deploy/payments | needle send --service payments
  needle send --follow /var/log/nova

Exit codes: 0 all accepted, 2 something was rejected or could not be sent, 3 timed out.")]
pub(crate) struct SendCommand {
    /// Files and folders; `-`, or nothing, is stdin.
    files: Vec<PathBuf>,
    /// Format of the files.
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    format: Format,
    /// The character set of the text, such as gbk, shift_jis or windows-1251 [default: detected].
    #[arg(long, value_name = "LABEL")]
    encoding: Option<Charset>,
    /// The service of records that name none.
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// Time zone of log lines that name none: local, Europe/Berlin, +01:00 [default: learned].
    #[arg(long, value_name = "ZONE", value_parser = parse_zone, allow_hyphen_values = true)]
    timezone: Option<String>,
    /// Show what the files hold and how it would be stored; send nothing
    #[arg(long)]
    dry_run: bool,
    /// With --dry-run: read as a server with this settings file does, to try line formats,
    /// drop rules and redaction
    #[arg(long, value_name = "FILE", requires = "dry_run")]
    config: Option<PathBuf>,
    /// With --dry-run: show what `needle serve --redact` replaces: email, card, secret
    #[arg(long, value_name = "KIND", value_delimiter = ',', requires = "dry_run")]
    redact: Vec<String>,
    /// Keep sending what is appended to the files, also through rotation; a restart continues.
    #[arg(short, long, conflicts_with = "dry_run")]
    follow: bool,
    /// File for the positions of --follow [default: in the platform's state folder].
    #[arg(long, value_name = "FILE", requires = "follow")]
    state: Option<PathBuf>,
    /// Store a repeated batch again if records of it were deleted; its other records are doubled.
    #[arg(long, conflicts_with_all = ["dry_run", "follow"])]
    resend_deleted: bool,
    /// Show no progress and no summary.
    #[arg(short, long)]
    quiet: bool,
    #[command(flatten)]
    server: ServerArguments,
    /// Whether the server is that of `--file`.
    #[arg(skip)]
    is_in_process: bool,
    /// The formats of all files, once one of them needs the dates of the others.
    #[arg(skip)]
    all_learned: Arc<OnceLock<Vec<LearnedFile>>>,
    /// The ids of the files with a zone, once another file needs their times.
    #[arg(skip)]
    zoned_ids: Arc<OnceLock<IdTimes>>,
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
    /// Whether its lines are objects that stand in one line of the file.
    is_one_line: bool,
    /// Records in it, where only we know.
    records: u64,
    /// The resources that an OTLP request was joined from: what can be sent again apart from the
    /// others.
    pieces: Vec<ResourceChunk>,
}

/// A resource of an OTLP request, a span of Zipkin or a trace of Jaeger.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ResourceChunk {
    bytes: Vec<u8>,
    line: u64,
    records: u64,
}

impl Batch {
    /// Lines, as they are.
    fn of_lines(lines: LineBody) -> Batch {
        let LineBody { first_line, is_one_line, .. } = lines;
        let (body, head_lines) = lines.joined();
        let (target, pieces) = (Target::Lines, Vec::new());
        Batch { target, body, first_line, head_lines, is_one_line, records: 0, pieces }
    }

    /// The line of the input that a line of the body is, both counted from 1.
    fn line_in_file(&self, line: u64) -> u64 {
        let behind = if self.is_one_line { 0 } else { line.saturating_sub(1 + self.head_lines) };
        self.first_line + behind
    }

    /// Two batches with the same records; `None` for one line or resource.
    fn halves(&self) -> Option<[Batch; 2]> {
        if self.target != Target::Lines {
            let (first, second) = self.pieces.split_at(self.pieces.len() / 2);
            let half = |pieces: &[ResourceChunk]| Batch::of_pieces(self.target, pieces.to_vec());
            return (!first.is_empty()).then(|| [half(first), half(second)]);
        }
        let all: Vec<&[u8]> = self.body.split_inclusive(|byte| *byte == b'\n').collect();
        let (head, lines) = all.split_at_checked(usize::try_from(self.head_lines).ok()?)?;
        let mut cutter = LineCutter::new();
        let begins = lines.iter().map(|line| cutter.next(line, &[]).begins_record);
        let cuts = begins.enumerate().skip(1);
        let (at, _) = cuts.min_by_key(|(at, begins)| (!begins, at.abs_diff(lines.len() / 2)))?;
        // The header may be among the lines of the first half.
        let mut cutter = LineCutter::new();
        all.windows(2).take(head.len() + at).for_each(|pair| drop(cutter.next(pair[0], pair[1])));
        let is_known = head.concat().ends_with(cutter.header());
        let header = if is_known { &[] } else { cutter.header() };
        let half = |header: &[u8], lines: &[&[u8]], first_line| {
            Batch::of_lines(LineBody {
                head: [&head.concat(), header].concat(),
                lines: lines.concat(),
                first_line,
                is_one_line: self.is_one_line,
                begins_record: true,
            })
        };
        let second = self.line_in_file(self.head_lines + at as u64 + 1);
        Some([half(&[], &lines[..at], self.first_line), half(header, &lines[at..], second)])
    }

    /// A request of these resources.
    fn of_pieces(target: Target, pieces: Vec<ResourceChunk>) -> Batch {
        let (before, between, after) = match target {
            Target::OtlpJson(Signal::Logs) => ("{\"resourceLogs\":[", ",", "]}"),
            Target::OtlpJson(Signal::Traces) => ("{\"resourceSpans\":[", ",", "]}"),
            Target::Zipkin => ("[", ",", "]"),
            Target::Jaeger => ("{\"data\":[", ",", "]}"),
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
            is_one_line: false,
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
    /// `POST /api/v2/spans`.
    Zipkin,
    /// `POST /jaeger/import`.
    Jaeger,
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
    /// What the server is told with each batch of the lines. It comes before the first.
    fn describe(&mut self, _parameters: Parameters) {}
    /// A line that cannot be sent.
    fn reject(&mut self, line: u64, reason: &str);
    /// What was guessed or replaced in the text of a file.
    fn notice(&mut self, file: &str, notice: TextNotice) {
        note(&lines::sentence(notice, file));
    }
}

/// The query parameters of `POST /api/v1/logs` for the lines of an input. The lines are sent as
/// UTF-8, whatever `--encoding` says.
fn parameters(command: &SendCommand, input: &Input) -> Parameters {
    let service = command.service.clone().map(|service| ("service", service));
    let derived = || input.service.clone().map(|service| ("default_service", service));
    let mut parameters: Parameters = service.or_else(derived).into_iter().collect();
    parameters.extend(command.timezone.clone().map(|zone| ("timezone", zone)));
    if command.format == Format::Raw {
        parameters.push(("format", "raw".to_owned()));
    }
    // The names are those of OpenTelemetry's semantic conventions.
    let path = input.resolved.as_ref().map(|path| path.to_string_lossy().into_owned());
    parameters.extend(path.map(|path| ("attr.log.file.path", path)));
    if let Some(pod) = input.pod.clone() {
        parameters.push(("resource.k8s.namespace.name", pod.namespace));
        parameters.push(("resource.k8s.pod.name", pod.name));
        parameters.push(("resource.k8s.container.name", pod.container));
    } else if let Some(instance) = input.path.as_deref().and_then(services::instance_of_file) {
        parameters.push(("resource.service.instance.id", instance));
    }
    parameters
}

impl SendCommand {
    /// How the lines of a file are read; `until` is the time that none of them can be after.
    fn line_options(&self, until: Option<String>) -> LineOptions {
        LineOptions { is_raw: self.format == Format::Raw, charset: self.encoding, until }
    }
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
    let input::Listing { inputs, unreadable, .. } = input::find(&command.files)?;
    unreadable.iter().for_each(|error| note_lost(&error.to_string()));
    let progress = progress(command, &inputs);
    let mut uploader = Uploader::new(&client, &progress, command);
    let sent = send_all(command, &inputs, &mut uploader, &progress);
    progress.finish_and_clear();
    let files = sent.map_err(|error| error.context(uploader.so_far()))?;

    let tally = &uploader.tally;
    if !command.quiet {
        let mut output = Output::stdout(Color::Never);
        let took = human_duration(i64::try_from(begun.elapsed().as_nanos()).unwrap_or(i64::MAX));
        let parts = [(tally.repeats, "stored before"), (tally.dropped, "dropped by rules")];
        let parts = parts.iter().filter(|(count, _)| *count > 0);
        let parts =
            String::from_iter(parts.map(|(count, what)| format!(" ({} {what})", commas(*count))));
        output.line(&format!(
            "accepted {}{parts} from {} in {took}, rejected {}",
            plural(tally.accepted, "record"),
            plural(files, "file"),
            commas(tally.rejected),
        ))?;
        output.flush()?;
        tally.notices().iter().for_each(|text| note(text));
    }
    tally.text_notices().iter().for_each(|text| note(text));
    tally.deletion_notice().inspect(|text| note(text));
    Ok(ExitStatus::Found)
}

/// Names input that is left out. The command then fails.
pub(crate) fn note_lost(text: &str) {
    missing_input::note_loss();
    note(text);
}

fn dry_run(command: &SendCommand) -> anyhow::Result<ExitStatus> {
    let mut preview = Preview::new(command)?;
    let input::Listing { inputs, unreadable, .. } = input::find(&command.files)?;
    unreadable.iter().for_each(|error| note_lost(&error.to_string()));
    for input in inputs {
        archives::for_each_file(command, &input, &ProgressBar::hidden(), &mut |file, opened| {
            preview.begin(file);
            if let Err(error) = opened.and_then(|it| read_from(command, file, it, &mut preview)) {
                note_lost(&format!("{error:#}"));
            }
            Ok(())
        })?;
    }
    let mut output = Output::stdout(Color::Never);
    preview.print(&mut output)?;
    output.flush()?;
    Ok(ExitStatus::Found)
}

fn parse_zone(text: &str) -> Result<String, String> {
    time::zone_name(text).map_err(|error| error.to_string())
}

/// Sends the inputs, and returns how many files it has read.
fn send_all(
    command: &SendCommand,
    inputs: &[Input],
    uploader: &mut Uploader<'_>,
    progress: &ProgressBar,
) -> anyhow::Result<u64> {
    let mut files = 0;
    let mut send = |file: &Input, opened: anyhow::Result<Reader>| {
        progress.set_message(shown(&file.name()));
        uploader.begin(file)?;

        // A file that cannot be read does not stop the import. A server that cannot be reached
        // does.
        match opened.and_then(|reader| read_from(command, file, reader, uploader)) {
            Ok(()) => files += 1,
            Err(error) if error.is::<input::Unreadable>() => {
                missing_input::note_loss();
                uploader.say(format!("{error:#}"));
            }
            Err(error) => return uploader.finish().and(Err(error)),
        }
        Ok(())
    };
    for input in inputs {
        archives::for_each_file(command, input, progress, &mut send)?;
    }
    uploader.finish()?;
    Ok(files)
}

/// Reads an open file into batches.
fn read_from(
    command: &SendCommand,
    input: &Input,
    mut reader: input::Reader,
    sink: &mut dyn Sink,
) -> anyhow::Result<()> {
    let (format, head) = detect::format(command, input, &mut reader)?;
    let name = input.name();
    let pace = match input.is_file() {
        true => Pace::FILE,
        false if command.follow => Pace::WATCHED_PIPE,
        false => Pace::PIPE,
    };
    let how = (command.line_options(input.written()), pace);
    match format {
        DetectedFormat::Empty => Ok(()),
        DetectedFormat::Lines => {
            let is_first = Cell::new(true);
            lines::read(&name, reader, how, sink, &|body, sink| {
                let batch = Batch::of_lines(body);
                if is_first.replace(false) {
                    sink.describe(learning::describe_input(command, input, &batch.body));
                }
                sink.batch(batch)
            })
        }
        DetectedFormat::OtlpJson if head.is_wide || command.encoding.is_some() => {
            lines::read(&name, reader, how, sink, &otlp::send)
        }
        DetectedFormat::OtlpJson => otlp::read(&name, &mut reader, 1, sink),
        DetectedFormat::OtlpProtobuf => protobuf::read(&name, &mut reader, sink),
        DetectedFormat::Traces(target) if head.is_wide || command.encoding.is_some() => {
            traces::read(
                &name,
                &mut traces::as_utf8(&name, reader, command.encoding)?,
                target,
                sink,
            )
        }
        DetectedFormat::Traces(target) => traces::read(&name, &mut reader, target, sink),
    }
}

/// A bar over the bytes of all files, on stderr if that is a terminal.
fn progress(command: &SendCommand, inputs: &[Input]) -> ProgressBar {
    if command.quiet {
        return ProgressBar::hidden();
    }
    let bytes =
        inputs.iter().filter_map(|input| input.metadata.as_ref()).map(|file| file.len()).sum();
    let (bar, template) = if bytes > 0 {
        (ProgressBar::new(bytes), "{bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta} {wide_msg}")
    } else {
        (ProgressBar::new_spinner(), "{spinner} {bytes} {bytes_per_sec} {wide_msg}")
    };
    bar.with_style(ProgressStyle::with_template(template).expect("a constant template"))
}

#[cfg(test)]
mod tests;
