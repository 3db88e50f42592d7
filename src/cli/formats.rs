//! `needle formats`: prints how the lines of each source are read, as settings.

use clap::Args;
use needle_api::{FormatsAnswer, SourceFormat};

use crate::cli::arguments::{FileArguments, ServerArguments};
use crate::cli::client::Client;
use crate::cli::output::plural;
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::{Color, Output, note, visible};

/// Show how the log lines of each source are read, as settings that you can correct
#[derive(Debug, Args)]
#[command(after_long_help = "\
needle learns the format of each source from its lines. Comments say how many records fit it, what
is only a guess, and what the records lack. To correct a part, copy it to your settings file.

Examples:
  needle formats
  needle formats --file app.log > formats.toml
  needle grep --file app.log --config formats.toml")]
pub(crate) struct FormatsCommand {
    /// Show only the sources of this service.
    service: Option<String>,
    /// Print the answer of the server as JSON.
    #[arg(long)]
    json: bool,
    /// With --file: the time zone of lines that name none [default: learned].
    #[arg(short = 'Z', long, value_name = "ZONE", requires = "files", allow_hyphen_values = true)]
    timezone: Option<String>,
    /// Exit with 0 or 1 also if a file or a line cannot be read.
    #[arg(long)]
    allow_partial: bool,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

/// Runs the command.
pub(crate) fn run(command: &FormatsCommand) -> anyhow::Result<ExitStatus> {
    let service = Vec::from_iter(command.service.clone().map(|name| ("service", name)));
    let answer: Received<FormatsAnswer> =
        Client::new(&command.server)?.fetch("/api/v1/formats", &service)?;
    let mut output = Output::stdout(Color::Never);
    if command.json {
        output.line(answer.json.get())?;
    } else {
        let tables = Vec::from_iter(answer.sources.iter().map(lines_of)).join(&String::new());
        tables.iter().try_for_each(|line| output.line(&visible(line)))?;
    }
    output.finish()?;
    if answer.sources.is_empty() {
        note("no such source has sent log lines; the records of OTLP need no format");
        return Ok(ExitStatus::Nothing);
    }
    Ok(ExitStatus::Found)
}

/// The settings of a source, below comments on them.
fn lines_of(source: &SourceFormat) -> Vec<String> {
    let share = 100 * source.fitting / source.records.max(1);
    let origin = if source.is_stated { "stated and learned" } else { "learned" };
    let head = match source.records {
        0 => format!("{origin}; the envelopes of its lines name other services"),
        records => format!("{origin}; fits {share} % of {}", plural(records, "record")),
    };
    let guesses = source.guesses.iter().map(|text| format!("guess: {text}"));
    let lacks = source.lacks.iter().map(|text| format!("lacks: {text}"));
    let comments = [head].into_iter().chain(guesses).chain(lacks);
    let comments = comments.map(|text| format!("# {}", text.replace('\n', " ")));
    comments.chain(source.settings.lines().map(str::to_owned)).collect()
}
