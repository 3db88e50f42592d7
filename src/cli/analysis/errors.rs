//! `needle errors`: prints errors in groups.

use anstyle::Style;
use clap::Args;
use jiff::Zoned;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::patterns::sparkline;
use crate::cli::arguments::{OutputArguments, SelectionArguments, ServerArguments, TimeArguments};
use crate::cli::client::Client;
use crate::cli::output::details::{clock, labelled, wrap_columns};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{HIT, commas, plural, shown, verdict};
use crate::cli::response_reader::Completeness;
use crate::exit::ExitStatus;
use crate::terminal::TextStyler;

/// List errors in groups, by type and stack or by pattern
///
/// It reads the last hour by default. The exit code is 0 if there are errors, and 1 if there are
/// none.
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle errors
  needle errors env:prod --since 24h --limit 10
  needle errors service:payments --json | jq 'select(.is_new)'")]
pub(crate) struct ErrorsCommand {
    /// Query that selects the records [default: all].
    query: Vec<String>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// Show the N most frequent groups [default: 50].
    #[arg(long, value_name = "N")]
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
}

#[derive(Debug, Deserialize)]
struct Answer {
    groups: Vec<Box<RawValue>>,
    total_groups: u64,
    #[serde(default)]
    notes: Vec<String>,
    #[serde(default)]
    completeness: Completeness,
}

#[derive(Debug, Deserialize)]
struct Group {
    id: String,
    service: String,
    r#type: Option<String>,
    message: String,
    location: Option<String>,
    count: u64,
    trend: Vec<u64>,
    first_seen: String,
    last_seen: String,
    first_version: Option<String>,
    is_new: bool,
    query: String,
    journeys: Vec<String>,
}

/// Runs the command.
pub(crate) fn run(command: &ErrorsCommand) -> anyhow::Result<ExitStatus> {
    let output = &command.output;
    let now = Zoned::now().with_time_zone(output.timezone.clone());
    let mut parameters = command.time.range_or_last_hour(&now)?.parameters();
    parameters
        .push(("q", command.selection.query(&command.query, Some(&command.server), output.quiet)?));
    parameters.extend(command.limit.map(|limit| ("limit", limit.to_string())));
    let answer: Answer =
        Client::new(&command.server)?.ask_allowing_part("/api/v1/errors", &parameters)?;
    let print = |groups: &[Parsed<'_, Group>], paint: TextStyler| {
        let all = groups.iter().map(|(_, group)| group.lines(&now, paint, wrap_columns()));
        all.collect::<Vec<_>>().join(&String::new())
    };
    rows::print(output, &rows::parse::<Group>(&answer.groups)?, print)?;
    let listed = answer.groups.len() as u64;
    if listed == 0 {
        output.note("no errors match");
    } else if listed < answer.total_groups {
        let all = plural(answer.total_groups, "group");
        output.note(&format!("showing {} of {all} (--limit shows more)", commas(listed)));
    }
    if command.time.is_empty() {
        output.note("looked at the last hour (--since changes that)");
    }
    output.notes(&answer.notes);
    Ok(verdict(listed > 0, &answer.completeness, command.allow_partial))
}

impl Row for Group {
    const COLUMNS: &'static [&'static str] = &[
        "id",
        "service",
        "type",
        "message",
        "location",
        "count",
        "first_seen",
        "last_seen",
        "first_version",
        "is_new",
        "query",
    ];

    fn name(&self) -> String {
        self.message.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        vec![vec![
            self.id.clone(),
            self.service.clone(),
            self.r#type.clone().unwrap_or_default(),
            self.message.clone(),
            self.location.clone().unwrap_or_default(),
            self.count.to_string(),
            self.first_seen.clone(),
            self.last_seen.clone(),
            self.first_version.clone().unwrap_or_default(),
            self.is_new.to_string(),
            self.query.clone(),
        ]]
    }
}

impl Group {
    /// A terminal of so many `columns` gets long lines wrapped.
    fn lines(&self, now: &Zoned, paint: TextStyler, columns: Option<usize>) -> Vec<String> {
        let service = paint.on(Style::new().bold(), &shown(&self.service));
        let new = if self.is_new { format!("  {}", paint.on(HIT, "new")) } else { String::new() };
        let (count, trend) = (plural(self.count, "error"), sparkline(&self.trend));
        let version = self.first_version.as_ref().map(|version| format!(" in version {version}"));
        let (first, last) = (clock(&self.first_seen, now), clock(&self.last_seen, now));
        let details = vec![
            ("type", self.r#type.clone().unwrap_or_default()),
            ("message", self.message.clone()),
            ("at", self.location.clone().unwrap_or_default()),
            ("seen", format!("first {first}{}, last {last}", version.unwrap_or_default())),
            ("journeys", self.journeys.iter().take(2).cloned().collect::<Vec<_>>().join(" ")),
        ];
        [vec![format!("{service}  {count}  {trend}{new}")], labelled(details, paint, columns)]
            .concat()
    }
}
