//! `needle grep`: prints matching records, oldest first like a file.

mod aggregate;
mod context;
pub(crate) mod journeys;
mod notes;
mod stdin;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use anyhow::bail;
use clap::Args;
use jiff::ToSpan;
use needle_api::Completeness;
use needle_query::{Query, condition_text};
use serde_json::value::RawValue;

use self::notes::Printed;
use super::selecting::SelectingArguments;
use super::tail;
use crate::cli::analysis::patterns;
use crate::cli::arguments::{
    FileArguments, FileFormat, OutputArguments, ServerArguments, TimeArguments, TimeRange,
    parse_query,
};
use crate::cli::client::{Client, Search};
use crate::cli::files;
use crate::cli::output::{LineKind, Printer, commas, verdict};
use crate::cli::response_reader::{QueryDescription, Record, oldest_first};
use crate::exit::ExitStatus;
use crate::terminal::{self, Output};

/// Records shown without --limit, unless the query names an id.
const LIMIT_DEFAULT: usize = 200;

/// Print matching records, oldest first like a file
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle grep --level error --since 2h
  needle grep --service payments 'card declined' --last 2h -R
  needle grep -E 'conn(ection)? refused' -C 3
  needle grep -F 'items[0].price'
  needle grep req-7f3a9c1e --json | jq .body
  needle grep 'level>=warn | count() by service every 1m' --since 1h --chart
  needle grep \"| parse 'took <ms> ms' | where ms>500 | sort -ms\"
  needle grep --level error --file logs/
  kubectl logs deploy/payments | needle grep --stdin ERROR

Quote queries with > or |, because the shell reads these characters.

Exit codes: 0 found, 1 nothing found, 2 error or a partial answer without --allow-partial,
3 timed out.")]
pub(crate) struct GrepCommand {
    #[command(flatten)]
    selecting: SelectingArguments,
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
    /// Like `--file -`, but print all matches as their own lines, as they arrive.
    #[arg(long, conflicts_with = "files")]
    stdin: bool,
    /// Keep printing new matches, as needle tail does.
    #[arg(short, long, conflicts_with_all = ["stdin", "ids", "request", "count"])]
    pub(crate) follow: bool,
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
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
    /// Whether the query asks for an id, so that all time is searched.
    #[arg(skip)]
    asks_for_id: bool,
    /// The words of the query that records carry as ids. These records are found at any time.
    #[arg(skip)]
    carried_words: Vec<String>,
}

impl GrepCommand {
    /// Turns `--stdin` into the file that it stands for.
    pub(crate) fn name_stdin_as_file(&mut self) {
        if self.stdin {
            self.files.files = vec!["-".into()];
            if self.files.file_format == FileFormat::Auto {
                self.files.file_format = FileFormat::AnyText;
            }
        }
    }

    /// The printer for the matches of a query.
    fn printer(&self, output: Output, query: &Query) -> Printer {
        let mut printer = Printer::to(output, &self.output);
        if self.stdin && !self.request {
            printer.use_sent_lines(query);
        }
        printer
    }

    /// How many records to show before and after a match.
    fn context(&self) -> (usize, usize) {
        let both = self.context.unwrap_or(0);
        (self.before_context.unwrap_or(both), self.after_context.unwrap_or(both))
    }

    /// Whether only the last hour is searched, because no time, no id and no file was given.
    fn searches_last_hour(&self) -> bool {
        self.time.is_empty() && !self.asks_for_id && self.files.files.is_empty()
    }
}

/// Runs the command.
pub(crate) fn run(mut command: GrepCommand) -> anyhow::Result<ExitStatus> {
    notes::print_idle_flags(&command);
    let query = command.selecting.whole(Some(&command.server), command.output.quiet)?;
    if command.follow {
        return tail::follow(query, command.limit, command.time, command.output, &command.server);
    }

    if let Some(files) = files::named() {
        let parsed = parse_query(&query)?;
        if command.stdin && !stdin::needs_server(&command, &parsed) {
            return stdin::run(&command, files, &parsed);
        }

        // The neighbours of a match and its journey may be anywhere in the files.
        if !command.request && command.context() == (0, 0) {
            files.want_only_matches(&parsed);
        }
    }
    let client = Client::new(&command.server)?;
    command.asks_for_id = !needle_query::certain_ids(&query).is_empty();
    if command.searches_last_hour() {
        command.carried_words = carried_words(&client, &query);
    }
    search(&command, &client, &query)
}

/// The server's id index knows ids of any form. If the server fails, the search reports it.
fn carried_words(client: &Client, query: &str) -> Vec<String> {
    let described = client.get::<QueryDescription>("/api/v1/query", &[("q", query.to_owned())]);
    described.ok().flatten().into_iter().flat_map(|it| it.ids).map(|it| it.id).collect()
}

fn search(command: &GrepCommand, client: &Client, written: &str) -> anyhow::Result<ExitStatus> {
    let parsed = parse_query(written)?;
    if parsed.makes_table() {
        return aggregate::run(command, client, &parsed);
    }
    anyhow::ensure!(!command.chart, "--chart needs numbers: add | count() by service");
    let Search { query, range, .. } = sent_search(command, &parsed)?;
    if parsed.asks_for_patterns() {
        return print_patterns(command, client, query, &range);
    }
    let search = Search { query, range, newest_first: false };
    let typed = typed_search(command, &parsed)?;
    if command.count {
        return count(command, client, &search, &typed);
    }
    // A word that is an id only by the index may also be frequent as text.
    let takes_all = command.asks_for_id || command.stdin;
    let limit = command.limit.unwrap_or(if takes_all { 0 } else { LIMIT_DEFAULT });
    if command.output.quiet {
        let mut pages = client.search(&search, Some(1));
        let found = pages.next().transpose()?.is_some();
        return Ok(if found {
            ExitStatus::Found
        } else {
            verdict(false, &pages.completeness, command.allow_partial)
        });
    }
    let mut printer = command.printer(command.output.paged_stdout()?, &parsed);
    let (before, after) = command.context();
    let outcome = if command.request {
        let hits = hits(client, &printer, &search, limit)?;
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
        let hits = hits(client, &printer, &search, limit)?;
        let within = command.selecting.searched_services();
        let extent = context::Extent { before, after, within, needs_rows: printer.needs_rows() };
        context::print(client, &mut printer, hits, &extent)?
    } else {
        print_matches(client, &mut printer, &search, limit)?
    };
    printer.finish(&command.output)?;
    finish(command, client, &search, &typed, &outcome)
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
    typed: &Search,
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
    command.output.notes(&printed.notes);

    // A partial answer may lack what another search would find.
    if printed.completeness.is_partial() {
        notes::print_unread_input(command);
    } else {
        let has_matches = printed.matches > 0;
        let printed = Printed { has_matches, notes: &printed.notes, names_time: printed.cut_off };
        notes::print(command, client, typed, &printed);
    }
    Ok(verdict(printed.matches > 0, &printed.completeness, command.allow_partial))
}

/// The query in the range of the flags; without them in the last hour, unless it names an id.
fn typed_search(command: &GrepCommand, query: &Query) -> anyhow::Result<Search> {
    let now = command.output.now();
    let mut range = if query.makes_table() {
        files::range_of_rates(&command.time, &now)?
    } else {
        command.time.range(&now)?
    };
    if command.searches_last_hour() {
        range.start = Some(now.checked_sub(1.hour())?.timestamp());
    }
    Ok(Search { query: query.text().to_owned(), range, newest_first: false })
}

/// The typed search, which also finds the older records that carry one of its words as an id. It
/// finds no other old ones: a request with the id `2000` says nothing about `took 2000 ms`.
fn sent_search(command: &GrepCommand, query: &Query) -> anyhow::Result<Search> {
    let typed = typed_search(command, query)?;
    // Rates, and steps that read other records of the range, keep to the last hour.
    let is_widened = !command.carried_words.is_empty() && !query.needs_range();
    let Some(start) = typed.range.start.filter(|_| is_widened) else { return Ok(typed) };
    let carriers = command.carried_words.iter().map(|word| condition_text("needle.id", word));
    let any = Vec::from_iter(carriers.chain([format!("timestamp>={start}")]));
    let query = query.text_with(&[any.join(" OR ")]);
    Ok(Search { query, range: TimeRange::default(), ..typed })
}

fn count(
    command: &GrepCommand,
    client: &Client,
    search: &Search,
    typed: &Search,
) -> anyhow::Result<ExitStatus> {
    let count = client.count(search)?;
    let mut printer = Printer::new(&command.output)?;
    if !command.output.quiet {
        printer.output.line(&count.count.to_string())?;
    }
    printer.flush()?;
    let notes = count.notes.texts();
    command.output.notes(&notes);
    if !count.completeness.is_partial() {
        let printed = Printed { has_matches: count.count > 0, notes: &notes, names_time: false };
        notes::print(command, client, typed, &printed);
    }
    Ok(verdict(count.count > 0, &count.completeness, command.allow_partial))
}

/// The newest matches within the limit, oldest first. Without a limit, all, read oldest first.
/// After `sort`, the first matches in its order.
fn hits(client: &Client, printer: &Printer, search: &Search, limit: usize) -> anyhow::Result<Hits> {
    let search = Search { newest_first: limit > 0, ..search.clone() };
    let mut pages =
        client.search(&search, (limit > 0).then_some(limit)).with_rows(printer.needs_rows());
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
        let hits = hits(client, printer, search, limit)?;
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
    let mut pages = client.search(search, None).with_rows(printer.needs_rows());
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

/// Prints the ids of the newest matches within the limit, oldest first. Without a limit or after
/// `sort`, each id is printed as it comes.
fn print_ids(
    client: &Client,
    printer: &mut Printer,
    search: &Search,
    limit: usize,
) -> anyhow::Result<PrintSummary> {
    let newest_first = limit > 0 && !search.is_sorted();
    let mut pages = client.search(&Search { newest_first, ..search.clone() }, None);
    // For each id, the number of the last match with it.
    let mut seen = BTreeMap::new();
    let mut matches = 0_usize;
    let mut without = 0;
    while limit == 0 || seen.len() < limit {
        let Some(raw) = pages.next().transpose()? else { break };
        matches += 1;
        let record: Record = serde_json::from_str(raw.get())?;
        let Some(id) = record.journey_id() else {
            without += 1;
            continue;
        };
        let is_new = seen.insert(id.to_owned(), matches).is_none();
        if is_new && !newest_first {
            printer.output.line(&terminal::visible(id))?;
        }
    }

    // An id has the place of its oldest match, in whichever order the matches were read.
    if newest_first {
        let mut ids = Vec::from_iter(&seen);
        ids.sort_by_key(|(_, number)| Reverse(**number));
        for (id, _) in ids {
            printer.output.line(&terminal::visible(id))?;
        }
    }

    let mut notes = std::mem::take(&mut pages.notes);
    notes.extend(notes::on_missing_ids(without, matches));
    if pages.has_more() {
        let which = if newest_first { "newest" } else { "first" };
        notes.push(format!("showing the {which} {limit} ids: --limit 0 shows all"));
    }
    Ok(PrintSummary {
        matches: seen.len(),
        cut_off: false,
        completeness: pages.completeness,
        notes,
    })
}
