//! `needle grep`: prints matching records, oldest first like a file.

mod aggregate;
mod context;
mod hints;
pub(crate) mod journeys;
mod query;
mod stdin;

use std::collections::BTreeSet;

use anyhow::bail;
use clap::Args;
use jiff::ToSpan;
use needle_api::Completeness;
use serde_json::value::RawValue;

use super::tail;
use crate::cli::analysis::patterns;
use crate::cli::arguments::{
    OutputArguments, SelectionArguments, ServerArguments, TimeArguments, TimeRange, parse_query,
};
use crate::cli::client::{Client, Search};
use crate::cli::output::{LineKind, Printer, commas, shown, verdict};
use crate::cli::response_reader::{Record, oldest_first};
use crate::exit::ExitStatus;
use crate::terminal;

/// Records shown without --limit, unless the query names an id.
const LIMIT_DEFAULT: usize = 200;

/// Print matching records, oldest first like a file
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle grep --level error --since 2h
  needle grep --service payments 'card declined' --last 2h -R
  needle grep -e 'conn(ection)? refused' -C 3
  needle grep req-7f3a9c1e --json | jq .body
  needle grep 'level>=warn | count() by service every 1m' --since 1h --chart
  needle grep \"| parse 'took <ms> ms' | where ms>500 | sort -ms\"
  kubectl logs deploy/payments | needle grep --stdin -R ERROR

Quote queries with > or |, because the shell reads these characters.

Exit codes: 0 found, 1 nothing found, 2 error or a partial answer without --allow-partial,
3 timed out.")]
pub(crate) struct GrepCommand {
    /// Query: words, "phrases", service:web, level>=warn, duration>500ms, id:X.
    query: Vec<String>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// Regular expression on bodies and span names; repeat it for alternatives.
    #[arg(short = 'e', long = "regexp", value_name = "REGEX")]
    expressions: Vec<String>,
    /// Ignore case in -e; words always ignore it.
    #[arg(short, long)]
    ignore_case: bool,
    /// Print records that do not match.
    #[arg(short = 'v', long)]
    invert_match: bool,
    /// Print only the number of matches.
    #[arg(short, long, conflicts_with_all = ["ids", "request"])]
    count: bool,
    /// Print N records after each match, from its file, pod, instance, host or service.
    #[arg(short = 'A', long, value_name = "N")]
    after_context: Option<usize>,
    /// Print N records of that source before each match.
    #[arg(short = 'B', long, value_name = "N")]
    before_context: Option<usize>,
    /// Print N records on both sides.
    #[arg(short = 'C', long, value_name = "N")]
    context: Option<usize>,
    /// Print only the ids of matching requests, each once.
    #[arg(short = 'l', long = "ids", conflicts_with = "request")]
    ids: bool,
    /// Print the whole journey around every match, in time order across services.
    #[arg(short = 'R', long)]
    request: bool,
    /// With `| count() ...`: show groups over time as columns, other numbers as bars.
    #[arg(long)]
    chart: bool,
    /// Search the log lines on stdin; needs no server.
    #[arg(long)]
    stdin: bool,
    /// With --stdin: the character set of the text, such as gbk [default: detected].
    #[arg(long, value_name = "LABEL", requires = "stdin")]
    encoding: Option<needle_ingest::Charset>,
    /// Keep printing new matches, as needle tail does.
    #[arg(short, long, conflicts_with_all = ["stdin", "ids", "request", "count"])]
    follow: bool,
    /// Maximum number of matches, the newest ones; 0 for all [default: 200, all for an id].
    #[arg(short = 'm', long, visible_short_alias = 'n', alias = "tail", value_name = "N")]
    limit: Option<usize>,
    /// Exit with 0 or 1 also for a partial answer.
    #[arg(long)]
    allow_partial: bool,
    #[command(flatten)]
    time: TimeArguments,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    server: ServerArguments,
    /// Whether the query asks for an id, so that all time is searched.
    #[arg(skip)]
    asks_for_id: bool,
}

impl GrepCommand {
    /// How many records to show before and after a match.
    fn context(&self) -> (usize, usize) {
        let both = self.context.unwrap_or(0);
        (self.before_context.unwrap_or(both), self.after_context.unwrap_or(both))
    }

    /// Whether only the last hour is searched, because neither a time nor an id was given.
    fn searches_last_hour(&self) -> bool {
        self.time.is_empty() && !self.asks_for_id
    }
}

/// Runs the command.
pub(crate) fn run(mut command: GrepCommand) -> anyhow::Result<ExitStatus> {
    if command.stdin {
        return stdin::run(&command);
    }
    let query = query::whole(&command)?;
    if command.follow {
        return tail::follow(query, command.limit, command.time, command.output, &command.server);
    }
    let client = Client::new(&command.server)?;
    command.asks_for_id = command.time.is_empty() && query::asks_for_id(&client, &query);
    search(&command, &client, &query)
}

fn search(command: &GrepCommand, client: &Client, written: &str) -> anyhow::Result<ExitStatus> {
    let parsed = parse_query(written)?;
    if parsed.makes_table() {
        return aggregate::run(command, client, &parsed);
    }
    anyhow::ensure!(!command.chart, "--chart needs numbers: add | count() by service");
    let (query, range) = (written.to_owned(), range(command)?);
    if parsed.asks_for_patterns() {
        return print_patterns(command, client, query, &range);
    }
    let search = Search { query, range, newest_first: false };
    if command.count {
        return count(command, client, &search);
    }
    // A word that is an id only by the index may also be frequent as text.
    let names_an_id = !needle_query::certain_ids(&search.query).is_empty();
    let limit = command.limit.unwrap_or(if names_an_id { 0 } else { LIMIT_DEFAULT });
    if command.output.quiet {
        let mut pages = client.search(&search, Some(1));
        let found = pages.next().transpose()?.is_some();
        return Ok(if found {
            ExitStatus::Found
        } else {
            verdict(false, &pages.completeness, command.allow_partial)
        });
    }
    let mut printer = Printer::paged(&command.output)?;
    printer.highlight(&search.query);
    let (before, after) = command.context();
    let outcome = if command.request {
        let hits = hits(client, &search, limit)?;
        journeys::print(
            client,
            &mut printer,
            &hits,
            (command.context().0, command.context().1),
            &search,
        )?
    } else if command.ids {
        print_ids(client, &mut printer, &search, limit)?
    } else if before + after > 0 {
        let hits = hits(client, &search, limit)?;
        let extent = context::Extent { before, after, within: query::searched_services(command) };
        context::print(client, &mut printer, hits, &extent)?
    } else {
        print_matches(client, &mut printer, &search, limit)?
    };
    printer.finish(&command.output)?;
    finish(command, client, &search, &outcome)
}

/// `| patterns` at the end of the query.
fn print_patterns(
    command: &GrepCommand,
    client: &Client,
    query: String,
    range: &TimeRange,
) -> anyhow::Result<ExitStatus> {
    if command.count || command.ids || command.request || command.context() != (0, 0) {
        bail!("| patterns prints patterns, not records: leave out -c, -l, -R, -A, -B and -C");
    }
    let mut parameters = range.parameters();
    parameters.push(("q", query));
    parameters
        .extend(command.limit.filter(|limit| *limit > 0).map(|limit| ("limit", limit.to_string())));
    patterns::print(client, &parameters, &command.output, command.allow_partial)
}

/// The result of printing.
pub(crate) struct PrintSummary {
    /// Matches.
    pub(crate) matches: usize,
    /// Whether the limit hides further matches.
    pub(crate) cut_off: bool,
    /// What is missing from the answers.
    pub(crate) completeness: Completeness,
    /// Notes on the query.
    pub(crate) notes: Vec<String>,
}

/// Matches, oldest first or in the order of `sort`.
pub(crate) struct Hits {
    pub(crate) records: Vec<(Box<RawValue>, Record)>,
    pub(crate) cut_off: bool,
    pub(crate) completeness: Completeness,
    pub(crate) notes: Vec<String>,
}

fn finish(
    command: &GrepCommand,
    client: &Client,
    search: &Search,
    printed: &PrintSummary,
) -> anyhow::Result<ExitStatus> {
    if printed.cut_off {
        // If the count fails, the printed records are still valid.
        let total = client.count(search).ok().filter(|it| it.completeness.covered.is_none());
        let total = total.map_or("more".to_owned(), |count| commas(count.count));
        let shown = commas(printed.matches as u64);
        let (hour, further) = if command.searches_last_hour() {
            (" in the last hour", "--since 1d goes further back")
        } else {
            ("", "--until shows older ones")
        };
        command.output.note(&format!(
            "showing {shown} of {total}{hour}, the newest: --limit 0 shows all, {further}"
        ));
    }
    let is_empty = printed.matches == 0 && !printed.completeness.is_partial();
    let notes = &printed.notes;
    notes.iter().for_each(|note| command.output.note(&shown(note)));
    if printed.cut_off {
        hints::print_unread_input(command);
    } else if printed.completeness.covered.is_none() {
        hints::print(command, client, search, is_empty, notes);
    }
    Ok(verdict(printed.matches > 0, &printed.completeness, command.allow_partial))
}

/// The range of the flags; without them the last hour, unless the query names an id.
fn range(command: &GrepCommand) -> anyhow::Result<TimeRange> {
    let now = command.output.now();
    let mut range = command.time.range(&now)?;
    if command.searches_last_hour() {
        range.start = Some(now.checked_sub(1.hour())?.timestamp());
    }
    Ok(range)
}

fn count(command: &GrepCommand, client: &Client, search: &Search) -> anyhow::Result<ExitStatus> {
    let count = client.count(search)?;
    let mut printer = Printer::new(&command.output)?;
    if !command.output.quiet {
        printer.output.line(&count.count.to_string())?;
    }
    printer.flush()?;
    count.notes.iter().for_each(|note| command.output.note(&shown(note)));
    hints::print(
        command,
        client,
        search,
        count.count == 0 && !count.completeness.is_partial(),
        &count.notes,
    );
    Ok(verdict(count.count > 0, &count.completeness, command.allow_partial))
}

/// The newest matches within the limit, oldest first. Without a limit, all, read oldest first.
/// After `sort`, the first matches in its order.
fn hits(client: &Client, search: &Search, limit: usize) -> anyhow::Result<Hits> {
    let search = Search { newest_first: limit > 0, ..search.clone() };
    let mut pages = client.search(&search, (limit > 0).then_some(limit)).with_suggestion();
    let mut records = Vec::new();
    while limit == 0 || records.len() < limit {
        let Some(raw) = pages.next().transpose()? else { break };
        let record = serde_json::from_str(raw.get())?;
        records.push((raw, record));
    }
    if search.newest_first && !search.is_sorted() {
        oldest_first(&mut records);
    }
    Ok(Hits {
        records,
        cut_off: pages.has_more(),
        completeness: pages.completeness,
        notes: pages.notes,
    })
}

fn print_matches(
    client: &Client,
    printer: &mut Printer,
    search: &Search,
    limit: usize,
) -> anyhow::Result<PrintSummary> {
    if limit > 0 {
        let hits = hits(client, search, limit)?;
        printer.align(hits.records.iter().map(|(raw, _)| &**raw));
        for (raw, _) in &hits.records {
            printer.record(raw, LineKind::None)?;
        }
        return Ok(PrintSummary {
            matches: hits.records.len(),
            cut_off: hits.cut_off,
            completeness: hits.completeness,
            notes: hits.notes,
        });
    }
    // Without a limit, records are printed page by page.
    let mut pages = client.search(search, None).with_suggestion();
    let mut matches = 0;
    while let Some(page) = pages.next_page()? {
        printer.align(page.iter().map(AsRef::as_ref));
        page.iter().try_for_each(|raw| printer.record(raw, LineKind::None))?;
        matches += page.len();
    }
    Ok(PrintSummary {
        matches,
        cut_off: false,
        completeness: pages.completeness,
        notes: pages.notes,
    })
}

fn print_ids(
    client: &Client,
    printer: &mut Printer,
    search: &Search,
    limit: usize,
) -> anyhow::Result<PrintSummary> {
    let mut pages = client.search(search, None).with_suggestion();
    let mut seen = BTreeSet::new();
    let (mut matches, mut without) = (0, 0);
    while limit == 0 || seen.len() < limit {
        let Some(raw) = pages.next().transpose()? else { break };
        matches += 1;
        let record: Record = serde_json::from_str(raw.get())?;
        match record.journey_id() {
            Some(id) if seen.insert(id.to_owned()) => {
                printer.output.line(&terminal::visible(id))?;
            }
            Some(_) => {}
            None => without += 1,
        }
    }
    let mut notes = std::mem::take(&mut pages.notes);
    if without > 0 {
        notes.push(format!("{without} of {matches} matches have no id"));
    }
    if pages.has_more() {
        notes.push(format!("showing the first {limit} ids: --limit 0 shows all"));
    }
    Ok(PrintSummary {
        matches: seen.len(),
        cut_off: false,
        completeness: pages.completeness,
        notes,
    })
}
