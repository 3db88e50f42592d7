//! `needle errors`: prints errors in groups.

use anstyle::Style;
use clap::Args;
use jiff::ZonedDateTime;
use needle_api::time::Rfc3339Time;
use needle_api::{ErrorGroup, ErrorsAnswer};

use super::patterns::sparkline;
use crate::cli::arguments::{QuestionArguments, RANGE_DEFAULT, SelectionArguments};
use crate::cli::client::{Client, Search};
use crate::cli::files;
use crate::cli::output::details::{clock, labelled, wrap_columns};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{HIT, commas, plural, shown, verdict};
use crate::cli::response_reader::Received;
use crate::cli::suggestions::print_beside_errors;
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
    #[command(flatten)]
    pub(crate) question: QuestionArguments,
}

/// Runs the command.
pub(crate) fn run(command: &ErrorsCommand) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, time, output, server, .. } = &command.question;
    let now = output.now();
    let query = command.selection.query(&command.query, Some(server), output.quiet)?;
    let client = Client::new(server)?;
    let range = files::closed_range(time, &now, RANGE_DEFAULT)?;
    let search = Search { query, range, newest_first: false };
    let mut parameters = search.parameters();
    parameters.extend(command.limit.map(|limit| ("limit", limit.to_string())));
    let answer: Received<ErrorsAnswer> = client.ask_allowing_part("/api/v1/errors", &parameters)?;
    let print = |groups: &[Parsed<'_, ErrorGroup>], paint: TextStyler| {
        let folded = |lead: &ErrorGroup| {
            let all = groups.iter().map(|(_, group)| group);
            Vec::from_iter(all.filter(|group| group.folded_into.as_ref() == Some(&lead.id)))
        };
        let leads = groups.iter().filter(|(_, group)| group.folded_into.is_none());
        let all = leads.map(|(_, lead)| lines(lead, &folded(lead), &now, paint, wrap_columns()));
        all.collect::<Vec<_>>().join(&String::new())
    };
    rows::print(output, &rows::parse::<ErrorGroup>(&answer.rows)?, print)?;
    let listed = answer.groups.len() as u64;
    if listed == 0 {
        output.note("no errors match");
    } else if listed < answer.total_groups as u64 {
        let all = plural(answer.total_groups as u64, "group");
        output.note(&format!("showing {} of {all} (--limit shows more)", commas(listed)));
    }
    if time.is_empty() && files::named().is_none() {
        output.note("looked at the last hour (--since changes that)");
    }
    output.notes(&answer.notes.texts());
    print_beside_errors(&client, &search, &answer.notes.texts(), output);
    Ok(verdict(listed > 0, &answer.completeness, *allow_partial))
}

impl Row for ErrorGroup {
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
            self.kind.clone().unwrap_or_default(),
            self.message.clone(),
            self.location.clone().unwrap_or_default(),
            self.count.to_string(),
            Rfc3339Time(self.first_seen).to_string(),
            Rfc3339Time(self.last_seen).to_string(),
            self.first_version.clone().unwrap_or_default(),
            self.is_new.to_string(),
            self.query.clone(),
        ]]
    }
}

/// A group and those with the same requests. Long lines are wrapped to `columns`.
fn lines(
    group: &ErrorGroup,
    folded: &[&ErrorGroup],
    now: &ZonedDateTime,
    paint: TextStyler,
    columns: Option<usize>,
) -> Vec<String> {
    let service = paint.on(Style::new().bold(), &shown(&group.service));
    let new = if group.is_new { format!("  {}", paint.on(HIT, "new")) } else { String::new() };
    let trend = sparkline(&group.trend);
    let count = match group.requests {
        0 => plural(group.count, "error"),
        requests => format!("{} in {}", plural(group.count, "error"), plural(requests, "request")),
    };
    let version = group.first_version.as_ref().map(|version| format!(" in version {version}"));
    let (first, last) = (clock(group.first_seen, now), clock(group.last_seen, now));
    let mut details = vec![
        ("type", group.kind.clone().unwrap_or_default()),
        ("message", group.title.clone()),
        ("at", group.location.clone().unwrap_or_default()),
        ("seen", format!("first {first}{}, last {last}", version.unwrap_or_default())),
        ("journeys", group.journeys.iter().take(2).cloned().collect::<Vec<_>>().join(" ")),
    ];
    for other in folded {
        let title = &other.title;
        let kind = other.kind.as_deref().filter(|kind| !title.contains(kind));
        let what = [kind.unwrap_or_default(), title].join(" ");
        let count = match other.shared_requests.filter(|shared| *shared < other.requests) {
            Some(shared) => format!("{} of {}", commas(shared), plural(other.requests, "request")),
            None => plural(other.count, "error"),
        };
        details.push(("with", format!("{count} of {}: {}", other.service, what.trim())));
    }
    [vec![format!("{service}  {count}  {trend}{new}")], labelled(details, paint, columns)].concat()
}
