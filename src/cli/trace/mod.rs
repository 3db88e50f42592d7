//! `needle trace`: prints the journey of an id as a waterfall.

mod bar;
mod diff;
mod file;
mod fold;
pub(crate) mod open;
mod shown_nodes;
mod time_notes;
mod waterfall;

use clap::{Args, ValueEnum};
use needle_api::{Completeness, JourneyDiff};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::arguments::{FileArguments, Format, OutputArguments, ServerArguments};
use super::client::Client;
use super::files::{self, WantedJourney};
use super::output::{LineKind, Printer, shown, verdict};
use super::response_reader::{Journey, Received};
use super::search::grep::journeys::{Columns, add_events, entries, entry_line};
use crate::exit::ExitStatus;
use crate::terminal;
use file::TraceFormat;
use waterfall::{RenderOptions, Waterfall};

/// Show the whole journey of any id as a waterfall
#[derive(Debug, Args)]
#[command(
    after_long_help = "Inferred parts are marked: `·`, and (logs only) for services that sent no \
        span.
Times are as recorded; --corrected applies the estimated clock offsets.

Examples:
  needle trace 4bf92f3577b34da6a3ce929d0e0e4736
  needle trace 7F3A9C1E-12ab-4cde-8f00-00aa00bb00cc --critical --logs=errors
  needle trace 4bf92f3577b34da6a3ce929d0e0e4736 -o html > journey.html
  needle trace --diff 4bf92f3577b34da6a3ce929d0e0e4736 0af7651916cd43dd8448eb211c80319c
  needle grep --level error -l | head -1 | xargs needle trace

Exit codes: 0 found, 1 no record has the id, 2 error or a partial answer without
--allow-partial, 3 timed out."
)]
pub(crate) struct TraceCommand {
    /// Trace, request or correlation id in any format, or its first 8 characters.
    #[arg(required_unless_present = "diff", default_value = "", hide_default_value = true)]
    id: String,
    /// Compare two journeys: own time, spans and errors of every step.
    #[arg(long, num_args = 2, value_names = ["A", "B"], conflicts_with_all = ["id", "flat"])]
    diff: Vec<String>,
    /// Mark the estimated critical path.
    #[arg(long)]
    critical: bool,
    /// Log records to print below their spans.
    #[arg(
        long,
        value_enum,
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "all",
        value_name = "WHICH"
    )]
    logs: Option<Logs>,
    /// Also show middleware, duplicate statements, and each span of a repeated step.
    #[arg(long)]
    unfold: bool,
    /// Print the records in time order instead of a tree.
    #[arg(long)]
    flat: bool,
    /// Show recorded times (default).
    #[arg(long, conflicts_with = "corrected")]
    raw_clock: bool,
    /// Correct times by the estimated clock offsets.
    #[arg(long)]
    corrected: bool,
    /// Hide inferred spans and placements.
    #[arg(long)]
    no_inferred: bool,
    /// Width of the output [default: the terminal, 80 in a pipe].
    #[arg(long, value_name = "COLUMNS")]
    width: Option<usize>,
    /// Draw with ASCII characters only.
    #[arg(long)]
    ascii: bool,
    /// Exit with 0 also for a partial journey.
    #[arg(long)]
    allow_partial: bool,
    #[command(flatten)]
    output: OutputArguments<TraceFormat>,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

impl TraceCommand {
    /// How records and notes are printed.
    fn output(&self) -> OutputArguments {
        self.output.with_format(match self.output.output {
            TraceFormat::Records(format) => format,
            TraceFormat::Html | TraceFormat::Otlp => Format::Json,
        })
    }
}

/// Which logs a waterfall shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Logs {
    /// All of them.
    #[default]
    All,
    /// Severity error and above.
    Errors,
    /// None.
    None,
}

/// A journey, the id that found it, and the JSON of its pages.
struct FoundJourney {
    id: String,
    journey: Journey,
    pages: Vec<Box<RawValue>>,
}

/// Runs the command.
pub(crate) fn run(command: &TraceCommand) -> anyhow::Result<ExitStatus> {
    let options = [
        ("inferred", (!command.no_inferred).to_string()),
        ("corrected", command.corrected.to_string()),
    ];
    let asks_only_journey =
        command.diff.is_empty() && matches!(command.output.output, TraceFormat::Records(_));
    if let Some(files) = files::named().filter(|_| asks_only_journey) {
        let id = id_within(command.id.trim()).to_owned();
        let may_be_prefix = !is_whole_id(&id);
        files.want_only_journey(WantedJourney { id, options: options.to_vec(), may_be_prefix });
    }
    let client = Client::new(&command.server)?;
    if let [a, b] = command.diff.as_slice() {
        return print_diff(command, &client, &options, [a, b]);
    }
    let rows = super::client::rows_parameter(command.output().format() == Format::Human);
    let with_rows = Vec::from_iter(options.iter().cloned().chain(rows));
    let FoundJourney { id, journey, pages } = match find(command, &client, &with_rows, &command.id)?
    {
        Ok(found) => found,
        Err(status) => return Ok(status),
    };
    if command.output().quiet {
        return Ok(verdict(true, &journey.completeness, command.allow_partial));
    }
    if !matches!(command.output.output, TraceFormat::Records(_)) {
        let format = if command.output.output == TraceFormat::Html { "html" } else { "otlp" };
        file::print(&client, &id, format, &options)?;
        return Ok(verdict(true, &journey.completeness, command.allow_partial));
    }
    let mut printer = Printer::paged(&command.output())?;
    match command.output().format() {
        Format::Json => print_json(&mut printer, &command.output(), pages)?,
        Format::Human if command.flat => print_flat(&mut printer, &journey)?,
        Format::Human => {
            let look = RenderOptions {
                columns: command.width.unwrap_or_else(terminal::columns),
                ascii: command.ascii || !speaks_utf8(),
                unfold: command.unfold,
                critical: command.critical,
                logs: command.logs.unwrap_or_default(),
                corrected: command.corrected,
                is_shortened: command.logs.is_none() && printer.formatter().columns.is_some(),
            };
            let zone = printer.zone().clone();
            let page = client.journey_page(&id);
            let waterfall = Waterfall::new(&journey, look, printer.paint(), &zone);
            for (index, line) in waterfall.lines()?.iter().enumerate() {
                // The line with the totals links to the page in the browser.
                let line = if index == 1 { &printer.paint().link(&page, line) } else { line };
                printer.output.line(line)?;
            }
        }
        Format::Csv | Format::Logfmt | Format::Raw | Format::Line => {
            for entry in entries(&journey)? {
                printer.record(&entry.raw, LineKind::None)?;
            }
        }
    }
    printer.finish(&command.output())?;
    Ok(outcome(&journey.completeness, command.allow_partial))
}

/// Prints the differences between two journeys.
fn print_diff(
    command: &TraceCommand,
    client: &Client,
    options: &[(&'static str, String)],
    ids: [&String; 2],
) -> anyhow::Result<ExitStatus> {
    anyhow::ensure!(
        command.output().format() == Format::Human,
        "--diff prints a table: leave out --output and --json"
    );
    let mut whole_ids = Vec::new();
    for id in ids {
        match find(command, client, options, id)? {
            Ok(found) => whole_ids.push(found.id),
            Err(status) => return Ok(status),
        }
    }
    let path = format!("/api/v1/journey/{}/diff", super::client::path_segment(&whole_ids[0]));
    let parameters = [options, &[("with", whole_ids[1].clone())]].concat();
    let diff: Received<JourneyDiff> = client.ask(&path, &parameters)?;
    let mut printer = Printer::paged(&command.output())?;
    diff::print(&mut printer, &diff)?;
    printer.finish(&command.output())?;
    Ok(verdict(true, &diff.completeness, command.allow_partial))
}

/// The journey of an id as it was typed or copied: also with brackets around it, or without its end
/// if only one id begins so. Otherwise a note says what to type, and the result is the exit status.
fn find(
    command: &TraceCommand,
    client: &Client,
    options: &[(&'static str, String)],
    typed: &str,
) -> anyhow::Result<Result<FoundJourney, ExitStatus>> {
    let typed = typed.trim();
    let mut searched = Completeness::default();
    let mut journey = |id: &str| -> anyhow::Result<Option<FoundJourney>> {
        let found = client.journey(id, options, &mut searched)?;
        Ok(found.map(|(journey, pages)| FoundJourney { id: id.to_owned(), journey, pages }))
    };
    let id = id_within(typed);
    if let Some(found) = journey(id)? {
        return Ok(Ok(found));
    }
    let id = needle_query::without_punctuation(id);
    if id != typed
        && !id.is_empty()
        && let Some(found) = journey(id)?
    {
        return Ok(Ok(found));
    }
    // A search by prefix opens every shard.
    let longer = if is_whole_id(id) { None } else { client.ids_with_prefix(id) };
    match longer.unwrap_or_default().as_slice() {
        [] => return Ok(Err(explain_unknown_id(command, id, &searched))),
        [only] => {
            command.output().note(&format!("the only id that begins with {id} is {}", shown(only)));
            return Ok(journey(only)?.ok_or(ExitStatus::Nothing));
        }
        several => {
            command.output().note(&format!("no record has the id {id}; these begin with it:"));
            for id in several {
                command.output().note(&format!(
                    "  needle trace {}{}",
                    shown(id),
                    shown(&files::as_flags())
                ));
            }
        }
    }
    Ok(Err(ExitStatus::Nothing))
}

/// The id in a word that was copied with what stands around it, as `[req-...`; or else the word.
pub(super) fn id_within(word: &str) -> &str {
    if needle_query::is_certain_id(word) { needle_query::without_punctuation(word) } else { word }
}

/// Whether an id has all digits of a trace id or a UUID.
fn is_whole_id(id: &str) -> bool {
    let digits = || id.bytes().filter(|byte| *byte != b'-');
    digits().count() == 32 && digits().all(|byte| byte.is_ascii_hexdigit())
}

/// Says that no record has the id, and offers the text search.
fn explain_unknown_id(command: &TraceCommand, id: &str, searched: &Completeness) -> ExitStatus {
    if searched.is_partial() {
        command.output().note(&format!("no searched record has the id {id}"));
        return verdict(false, searched, command.allow_partial);
    }
    // Without --since, a text that does not look like an id is searched in the last hour only.
    let files = shown(&files::as_flags());
    let reads_all = needle_query::is_certain_id(id) || !files.is_empty();
    let range = if reads_all { "" } else { " --since 2000-01-01" };
    let phrase = needle_query::quoted_text(id);
    command.output().note(&format!(
        "no record has the id {id}; to find it in the text of records: \
         needle grep{range} '{phrase}'{files}"
    ));
    ExitStatus::Nothing
}

/// As [`verdict`], but silent: the first line of the output already says what is missing.
fn outcome(completeness: &Completeness, allow_partial: bool) -> ExitStatus {
    if completeness.is_partial() && !allow_partial {
        ExitStatus::Partial
    } else {
        ExitStatus::Found
    }
}

/// Whether the locale says that the terminal understands UTF-8. A locale that says nothing is taken
/// to.
fn speaks_utf8() -> bool {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"]
        .iter()
        .filter_map(|name| std::env::var(name).ok())
        .find(|value| !value.is_empty());
    locale.is_none_or(|locale| {
        let locale = locale.to_ascii_lowercase();
        locale.contains("utf-8")
            || locale.contains("utf8")
            || !locale.contains('.') && locale != "c" && locale != "posix"
    })
}

/// One object on one line, with the nodes of all pages.
fn print_json(
    printer: &mut Printer,
    arguments: &OutputArguments,
    pages: Vec<Box<RawValue>>,
) -> anyhow::Result<()> {
    let json = match <[_; 1]>::try_from(pages) {
        Ok([page]) => page.get().to_owned(),
        Err(pages) => joined(&pages)?,
    };
    let json = if arguments.fields.is_empty() {
        json
    } else {
        let whole: Map<String, Value> = serde_json::from_str(&json)?;
        serde_json::to_string(
            &whole
                .into_iter()
                .filter(|(key, _)| arguments.fields.contains(key))
                .collect::<Map<_, _>>(),
        )?
    };
    let json =
        if printer.output.terminal { terminal::visible_json(&json) } else { json.as_str().into() };
    Ok(printer.output.line(&json)?)
}

fn joined(pages: &[Box<RawValue>]) -> anyhow::Result<String> {
    let mut whole: Map<String, Value> = Map::new();
    for page in pages {
        let mut page: Map<String, Value> = serde_json::from_str(page.get())?;
        page.remove("next_cursor");
        // What a later page could not read is missing from the whole.
        if let Some(completeness) =
            page.get("completeness").filter(|completeness| completeness["state"] == "partial")
        {
            whole.insert("completeness".to_owned(), completeness.clone());
        }
        match (whole.get_mut("nodes"), page.get_mut("nodes")) {
            (Some(Value::Array(nodes)), Some(Value::Array(more))) => append(nodes, more),
            _ => whole = page,
        }
    }
    Ok(serde_json::to_string(&whole)?)
}

/// Adds the nodes of the next page. A node with very many logs continues there as the first one.
fn append(nodes: &mut Vec<Value>, more: &mut Vec<Value>) {
    let goes_on = nodes
        .last()
        .zip(more.first())
        .is_some_and(|(last, first)| last["node_id"] == first["node_id"]);
    if goes_on {
        let mut first = more.remove(0);
        if let (Some(Value::Array(logs)), Some(Value::Array(further))) =
            (nodes.last_mut().and_then(|last| last.get_mut("logs")), first.get_mut("logs"))
        {
            logs.append(further);
        }
    }
    nodes.append(more);
}

fn print_flat(printer: &mut Printer, journey: &Journey) -> anyhow::Result<()> {
    let words = terminal::visible(&journey.completeness.words()).into_owned();
    printer.aside(&words)?;
    let mut entries = entries(journey)?;
    add_events(&mut entries);
    let wide = Columns::of(&entries, journey.start);
    for entry in &entries {
        let line = entry_line(printer, entry, journey.start, LineKind::Context, wide);
        printer.aside(&line)?;
    }
    Ok(())
}
