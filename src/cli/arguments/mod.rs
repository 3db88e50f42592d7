//! Flags that several commands share.

pub(crate) mod leading_dash;
pub(crate) mod time;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use needle_ingest::Charset;
use needle_query::{Query, QueryError, condition_text};

use super::pager;
use crate::duration::parse_duration;
use crate::terminal;
use crate::terminal::{Color, Output};

/// The address of a server with default settings on this machine.
pub(crate) const URL_DEFAULT: &str = "http://127.0.0.1:7117";

/// The server, and how long to wait for it.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Server")]
pub(crate) struct ServerArguments {
    /// Server from the profiles file; `needle profile` lists them.
    #[arg(long, value_name = "NAME")]
    pub(crate) profile: Option<String>,
    /// Address of the server [default: http://127.0.0.1:7117].
    #[arg(long, env = "NEEDLE_URL", value_name = "URL")]
    pub(crate) url: Option<String>,
    /// Access token.
    #[arg(long, env = "NEEDLE_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    pub(crate) token: Option<String>,
    /// Additional CA certificate to trust (PEM).
    #[arg(long, env = "NEEDLE_CA_FILE", value_name = "FILE")]
    pub(crate) ca_file: Option<PathBuf>,
    /// The only certificate that the server may show (PEM), in place of a trusted CA.
    #[arg(skip)]
    pub(crate) pinned_certificate: Option<PathBuf>,
    /// Client certificate for mutual TLS (PEM).
    #[arg(long, env = "NEEDLE_CLIENT_CERT", value_name = "FILE", requires = "client_key")]
    pub(crate) client_cert: Option<PathBuf>,
    /// Private key of the client certificate (PEM).
    #[arg(long, env = "NEEDLE_CLIENT_KEY", value_name = "FILE", requires = "client_cert")]
    pub(crate) client_key: Option<PathBuf>,
    /// Give up after this long, for example 30s or 2m (exit code 3).
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) timeout: Option<Duration>,
}

impl ServerArguments {
    /// The address of the server, with a scheme and without `/` at its end.
    pub(crate) fn address(&self) -> String {
        let url = self.url.as_deref().unwrap_or(URL_DEFAULT).trim_end_matches('/');
        if url.contains("://") { url.to_owned() } else { format!("http://{url}") }
    }
}

/// The files that a command reads in place of a server.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Files")]
pub(crate) struct FileArguments {
    /// Read a file, a folder, a pattern such as 'app.log*', or - for stdin, and no server; repeat
    /// it for several. Without a time range, all records count. --timezone also applies to their
    /// times that name no zone [default: learned].
    #[arg(long = "file", value_name = "PATH")]
    pub(crate) files: Vec<PathBuf>,
    /// The service of their records that name none [default: from the folder or the file name].
    #[arg(long, value_name = "NAME", requires = "files")]
    pub(crate) file_service: Option<String>,
    /// Their format, as in `needle send`.
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT", requires = "files")]
    #[arg(hide_possible_values = true)]
    pub(crate) file_format: FileFormat,
    /// The character set of their text, such as gbk [default: detected].
    #[arg(long, value_name = "LABEL")]
    pub(crate) encoding: Option<Charset>,
    /// A key that holds a request id in their lines, beside the usual keys; repeat it for several.
    #[arg(long = "id-key", value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) id_keys: Vec<String>,
    /// A settings file whose line formats and id keys apply to them [default: NEEDLE_CONFIG].
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// What a file holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum FileFormat {
    /// Found from the first bytes.
    #[default]
    Auto,
    /// JSON objects: one a line, pretty, or in arrays.
    Json,
    /// Plain text lines.
    Text,
    /// Each line is one record, stored as it is; only ids are found.
    Raw,
    /// OTLP requests as JSON.
    OtlpJson,
    /// OTLP requests as protobuf.
    OtlpProto,
    /// Spans of Zipkin v2 as JSON.
    Zipkin,
    /// Traces as Jaeger's page or API returns them.
    Jaeger,
    /// The default of `--stdin`: like `Auto`, but without a long wait, and lines in doubt.
    #[value(skip)]
    AnyText,
}

/// How data is printed.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Output")]
pub(crate) struct OutputArguments<F: ValueEnum + Send + Sync + 'static = Format> {
    /// Output format.
    #[arg(short, long, value_enum, default_value = "human", value_name = "FORMAT")]
    pub(super) output: F,
    /// Same as `-o json`: one object a line.
    #[arg(long, conflicts_with = "output")]
    json: bool,
    /// Fields to print, separated by commas.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    pub(crate) fields: Vec<String>,
    /// When to use colours.
    #[arg(long, value_enum, default_value_t, value_name = "WHEN")]
    pub(crate) color: Color,
    /// Time zone of printed times: utc, local, Europe/Berlin, +01:00.
    #[arg(short = 'Z', long, default_value = "local", value_name = "ZONE", value_parser = parse_zone)]
    #[arg(allow_hyphen_values = true)]
    pub(crate) timezone: TimeZone,
    /// Allow `-o raw` on a terminal; control characters in the data take effect.
    #[arg(long)]
    yes: bool,
    /// Print whole attributes, stack traces and journeys; a terminal gets them shortened.
    #[arg(long)]
    full: bool,
    /// Do not start a pager. NEEDLE_PAGER and PAGER choose another one than less.
    #[arg(long)]
    no_pager: bool,
    /// Print nothing; the exit code says whether something was found.
    #[arg(short, long)]
    pub(crate) quiet: bool,
}

impl<F: ValueEnum + Send + Sync + 'static> OutputArguments<F> {
    /// The same arguments with a format of records.
    pub(super) fn with_format(&self, output: Format) -> OutputArguments {
        let Self { json, fields, color, timezone, yes, full, no_pager, quiet, .. } = self.clone();
        OutputArguments { output, json, fields, color, timezone, yes, full, no_pager, quiet }
    }
}

impl OutputArguments {
    /// The current time in the zone of the output.
    pub(crate) fn now(&self) -> ZonedDateTime {
        ZonedDateTime::now().with_time_zone(self.timezone.clone())
    }

    /// The format asked for.
    pub(crate) fn format(&self) -> Format {
        if self.json { Format::Json } else { self.output }
    }

    /// Stdout with the colours that these flags ask for.
    pub(crate) fn stdout(&self) -> anyhow::Result<Output> {
        self.checked(Output::stdout(self.color))
    }

    /// Stdout through a pager if it is a terminal.
    pub(crate) fn paged_stdout(&self) -> anyhow::Result<Output> {
        let is_direct = self.no_pager || self.quiet;
        self.checked(if is_direct { Output::stdout(self.color) } else { pager::stdout(self.color) })
    }

    /// Width to which long records are shortened: that of the terminal, none in a pipe.
    pub(crate) fn columns(&self, output: &Output) -> Option<usize> {
        (output.terminal && !self.full).then(terminal::columns)
    }

    /// Refuses raw text on a terminal without `--yes`, because control characters would take
    /// effect.
    fn checked(&self, mut output: Output) -> anyhow::Result<Output> {
        if matches!(self.format(), Format::Raw | Format::Line) && output.terminal && !self.quiet {
            if !self.yes {
                bail!(
                    "-o {} prints control characters, which this terminal would interpret: add \
                     --yes to print them anyway",
                    if self.format() == Format::Raw { "raw" } else { "line" }
                );
            }
            output.terminal = false;
        }
        Ok(output)
    }

    /// Writes a note to stderr, unless quiet.
    pub(crate) fn note(&self, text: &str) {
        if !self.quiet {
            terminal::note(text);
        }
    }

    /// Prints the notes of a server, unless the command is quiet.
    pub(crate) fn notes(&self, notes: &[String]) {
        notes.iter().for_each(|note| self.note(&terminal::visible(note)));
    }
}

/// A format of records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// For reading: one line per record.
    #[default]
    Human,
    /// The API's JSON, one object a line.
    #[value(alias = "ndjson", alias = "jsonl")]
    Json,
    /// key=value pairs.
    Logfmt,
    /// Comma-separated values with a header.
    Csv,
    /// Unchanged bodies and span names; further lines are indented. On a terminal with --yes only.
    Raw,
    /// The lines that the applications wrote, without envelopes. On a terminal with --yes only.
    Line,
}

/// The length of a time range that a command reads by default.
pub(crate) const RANGE_DEFAULT: SignedDuration = SignedDuration::from_hours(1);

/// Time before and after `--at`.
const AROUND_DEFAULT: Duration = Duration::from_secs(5);

/// The time range to search.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Time")]
pub(crate) struct TimeArguments {
    /// Start: 15m, 2d, 14:00, 2pm, "yesterday 14:00", 2026-11-20T14:00, @1763650000.
    #[arg(short, long, visible_alias = "last", value_name = "TIME", allow_hyphen_values = true)]
    pub(crate) since: Option<String>,
    /// End, in the same forms.
    #[arg(short, long, value_name = "TIME", allow_hyphen_values = true)]
    pub(crate) until: Option<String>,
    /// Search around this time; --around sets how far.
    #[arg(long, value_name = "TIME", conflicts_with_all = ["since", "until"])]
    pub(crate) at: Option<String>,
    /// Time before and after --at [default: 5s].
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, requires = "at")]
    pub(crate) around: Option<Duration>,
}

/// A time range; a missing bound is open.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct TimeRange {
    /// Inclusive.
    pub(crate) start: Option<Timestamp>,
    /// Exclusive.
    pub(crate) end: Option<Timestamp>,
}

impl TimeArguments {
    /// A range with both ends. By default it ends now, and has this length.
    pub(crate) fn range_or_last(
        &self,
        length: SignedDuration,
        now: &ZonedDateTime,
    ) -> anyhow::Result<TimeRange> {
        let mut range = self.range(now)?;
        let end = *range.end.get_or_insert(now.timestamp());
        range.start = Some(range.start.map_or_else(|| end.checked_sub(length), Ok)?);
        Ok(range)
    }

    /// The range for an action that cannot be undone. It refuses a time that needs a guess.
    pub(crate) fn unambiguous_range(&self, now: &ZonedDateTime) -> anyhow::Result<TimeRange> {
        for (flag, text) in [("since", &self.since), ("until", &self.until), ("at", &self.at)] {
            if let Some(text) = text {
                time::refuse_ambiguous(text, now).with_context(|| format!("--{flag}"))?;
            }
        }
        self.range(now)
    }

    /// Whether neither bound is given.
    pub(crate) fn is_empty(&self) -> bool {
        self.since.is_none() && self.until.is_none() && self.at.is_none()
    }

    /// The range in the time zone of `now`.
    pub(crate) fn range(&self, now: &ZonedDateTime) -> anyhow::Result<TimeRange> {
        let point = |flag: &str, text: &Option<String>| -> anyhow::Result<Option<Timestamp>> {
            text.as_deref()
                .map(|text| time::parse_time(text, now).with_context(|| format!("--{flag}")))
                .transpose()
        };
        if let Some(at) = point("at", &self.at)? {
            let around = self.around.unwrap_or(AROUND_DEFAULT);
            return Ok(TimeRange {
                start: Some(at.checked_sub(around)?),
                end: Some(at.checked_add(around)?),
            });
        }
        let range =
            TimeRange { start: point("since", &self.since)?, end: point("until", &self.until)? };
        if let (Some(start), Some(end)) = (range.start, range.end)
            && start > end
        {
            bail!(
                "--until ({end}) is before --since ({start}): swap them, or name the day, as in \
                 'today 14:00'"
            );
        }
        Ok(range)
    }
}

/// The flags of all commands that ask a server about a time range and print its answer.
#[derive(Debug, Args)]
pub(crate) struct QuestionArguments {
    /// Exit with 0 or 1 also for a partial answer.
    #[arg(long)]
    pub(crate) allow_partial: bool,
    #[command(flatten)]
    pub(crate) time: TimeArguments,
    #[command(flatten)]
    pub(crate) output: OutputArguments,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    pub(crate) server: ServerArguments,
}

impl TimeRange {
    /// As parameters of the API.
    pub(crate) fn parameters(&self) -> Vec<(&'static str, String)> {
        let point = |name, time: Option<Timestamp>| time.map(|time| (name, time.to_string()));
        [point("start", self.start), point("end", self.end)].into_iter().flatten().collect()
    }
}

/// Conditions as flags, because a shell reads `level>=warn` without quotes as a redirection.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct SelectionArguments {
    /// Records of this service; repeat it for several services.
    #[arg(long, value_name = "NAME")]
    pub(super) service: Vec<String>,
    /// Records of this level and above: debug, info, warn, error, fatal.
    #[arg(long, value_name = "LEVEL")]
    level: Option<String>,
}

impl SelectionArguments {
    /// The flags as conditions.
    pub(crate) fn conditions(&self) -> Vec<String> {
        let level = self.level.iter().map(|level| format!("level>={}", level.trim()));
        self.service_condition().into_iter().chain(level).collect()
    }

    /// The condition of `--service`, if it is given.
    pub(crate) fn service_condition(&self) -> Option<String> {
        let services: Vec<String> =
            self.service.iter().map(|name| condition_text("service", name)).collect();
        (!services.is_empty()).then(|| services.join(" OR "))
    }
}

/// Parses a query with the parser of the server. An error has a caret below the text.
pub(crate) fn parse_query(text: &str) -> anyhow::Result<Query> {
    Query::parse(text).map_err(|error| match error {
        // grep writes alternatives as `a|b`, and a pipe usually has a blank before it.
        QueryError::Language { message, caret, .. } if has_pipe_within_word(text) => {
            anyhow!(
                "{message}\n{caret}\nfor alternatives, write 'a OR b', or -E 'a|b' in grep and tail"
            )
        }
        QueryError::Language { message, caret, .. } => anyhow!("{message}\n{caret}"),
        error => anyhow!(error),
    })
}

fn has_pipe_within_word(text: &str) -> bool {
    let before = Query::pipe_position(text).map(|pipe| &text[..pipe]);
    before.is_some_and(|before| before.ends_with(|c: char| !c.is_whitespace()))
}

pub(crate) fn parse_zone(text: &str) -> Result<TimeZone, String> {
    time::parse_zone(text).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(clap::Parser)]
    struct Flags {
        #[command(flatten)]
        output: OutputArguments,
    }

    #[test]
    fn a_terminal_gets_raw_text_only_when_it_is_meant() {
        let checked = |flags: &[&str], terminal: bool| {
            let flags = <Flags as clap::Parser>::parse_from([&["needle"], flags].concat()).output;
            flags
                .checked(Output::to(Box::new(std::io::sink()), terminal, false))
                .map(|output| output.terminal)
        };
        let error = checked(&["-o", "raw"], true).unwrap_err().to_string();
        assert!(error.contains("--yes"), "{error}");
        assert!(!checked(&["-o", "raw", "--yes"], true).unwrap(), "verbatim, as into a pipe");
        assert!(!checked(&["-o", "raw"], false).unwrap());
        assert!(checked(&["-o", "csv"], true).unwrap(), "made safe");
        assert!(checked(&["-o", "raw", "-q"], true).unwrap(), "nothing is printed");
    }

    #[test]
    fn until_may_not_precede_since() {
        let now: ZonedDateTime = "2026-11-20T09:30:00Z[UTC]".parse().unwrap();
        let arguments = |since: &str, until: &str| TimeArguments {
            since: Some(since.to_owned()),
            until: Some(until.to_owned()),
            ..TimeArguments::default()
        };
        let error = arguments("15m", "30m").range(&now).unwrap_err().to_string();
        assert!(error.contains("is before --since"), "{error}");
        let at = TimeArguments { at: Some("09:00".to_owned()), ..TimeArguments::default() };
        assert_eq!(
            at.range(&now).unwrap().parameters()[0].1,
            "2026-11-20T08:59:55Z",
            "five seconds before"
        );
        let range = arguments("30m", "15m").range(&now).unwrap();
        assert_eq!(
            range.parameters(),
            vec![
                ("start", "2026-11-20T09:00:00Z".to_owned()),
                ("end", "2026-11-20T09:15:00Z".to_owned())
            ]
        );
    }
}
