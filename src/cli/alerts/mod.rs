//! `needle alerts`: lists the alerts, their history and their rules, and tries a rule file.

mod alert;
mod preview;
mod rules;

use clap::{Args, Subcommand};
use needle_api::alert::{Alert, AlertHistoryAnswer, AlertsAnswer};

use super::arguments::{FileArguments, OutputArguments, ServerArguments, TimeArguments};
use super::client::Client;
use super::output::details::wrap_columns;
use super::output::rows;
use super::output::{commas, plural};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;

/// List the alerts that fire, with their cause and sample lines
///
/// The exit code is 0 if an alert fires, and 1 if none does.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(after_long_help = "Examples:
  needle alerts
  needle alerts rules
  needle alerts history --since 1d")]
pub(crate) struct AlertsCommand {
    #[command(subcommand)]
    action: Option<Action>,
    /// Also list the alerts that have not lasted for the time `for` of their rule yet.
    #[arg(long)]
    pending: bool,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    server: ServerArguments,
}

#[derive(Debug, Subcommand)]
enum Action {
    Rules(rules::RulesCommand),
    History(HistoryCommand),
    Test(preview::TestCommand),
}

/// List the alerts that have ended, the last one first
#[derive(Debug, Args)]
struct HistoryCommand {
    /// Maximum number of alerts.
    #[arg(short = 'n', long, default_value_t = 200, value_name = "N")]
    limit: u64,
    #[command(flatten)]
    time: TimeArguments,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    server: ServerArguments,
}

const NO_RULES: &str = "there are no rules: make one on the page Alerts, or start the server \
                        with --alert-rules FILE";

impl AlertsCommand {
    /// The flags for files, if it reads records.
    pub(crate) fn files(&self) -> Option<&FileArguments> {
        match &self.action {
            Some(Action::Test(command)) => Some(&command.question.files),
            _ => None,
        }
    }
}

/// Runs the command.
pub(crate) fn run(command: &AlertsCommand) -> anyhow::Result<ExitStatus> {
    match &command.action {
        None => list(command),
        Some(Action::Rules(command)) => rules::run(command),
        Some(Action::History(command)) => history(command),
        Some(Action::Test(command)) => preview::run(command),
    }
}

fn list(command: &AlertsCommand) -> anyhow::Result<ExitStatus> {
    let (output, client) = (&command.output, Client::new(&command.server)?);
    let answer: Received<AlertsAnswer> = client.fetch("/api/v1/alerts", &[])?;
    let mut alerts = rows::parse::<Alert>(&answer.rows)?;
    let firing = alerts.iter().filter(|(_, alert)| alert::is_firing(alert)).count();
    let pending = (alerts.len() - firing) as u64;
    alerts.retain(|(_, alert)| command.pending || alert::is_firing(alert));
    let now = output.now();
    rows::print_whole(output, &alerts, |alerts, paint| {
        let all = alerts
            .iter()
            .map(|(_, it)| alert::lines(it, client.url(), &now, paint, wrap_columns()));
        all.collect::<Vec<_>>().join(&String::new())
    })?;
    match (firing, answer.rules as u64) {
        (0, 0) if !answer.problems.is_empty() => {}
        (0, 0) => output.note(NO_RULES),
        (0, rules) => output.note(&format!("no alert fires ({})", plural(rules, "rule"))),
        _ => {}
    }
    if pending > 0 && !command.pending {
        output.note(&format!("{} (--pending lists them)", plural(pending, "pending alert")));
    }
    output.notes(&answer.problems);
    Ok(found(firing > 0))
}

fn history(command: &HistoryCommand) -> anyhow::Result<ExitStatus> {
    let (output, now) = (&command.output, command.output.now());
    let mut parameters = command.time.range(&now)?.parameters();
    parameters.push(("limit", command.limit.to_string()));
    let answer: Received<AlertHistoryAnswer> =
        Client::new(&command.server)?.fetch("/api/v1/alerts/history", &parameters)?;
    let alerts = rows::parse::<Alert>(&answer.rows)?;
    rows::print(output, &alerts, |alerts, _| alert::table(alerts, &now))?;
    match answer.total as u64 {
        0 => output.note("no alert has ended in this time"),
        total if total > command.limit => {
            output.note(&format!(
                "{} of {} (--limit)",
                commas(command.limit),
                plural(total, "alert")
            ));
        }
        _ => {}
    }
    Ok(found(answer.total > 0))
}

fn found(is_found: bool) -> ExitStatus {
    if is_found { ExitStatus::Found } else { ExitStatus::Nothing }
}
