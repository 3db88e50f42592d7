//! `needle alerts rules`: lists the rules of the server.

use clap::Args;
use jiff::ZonedDateTime;
use needle_api::alert::{AlertRuleStatus, AlertRulesAnswer, RuleText};
use needle_api::time::Rfc3339Time;

use crate::cli::arguments::{OutputArguments, ServerArguments};
use crate::cli::client::Client;
use crate::cli::output::details::clock;
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::shown;
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;

/// List the rules, with the outcome of their last evaluation
#[derive(Debug, Args)]
pub(super) struct RulesCommand {
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    server: ServerArguments,
}

pub(super) fn run(command: &RulesCommand) -> anyhow::Result<ExitStatus> {
    let (output, now) = (&command.output, command.output.now());
    let answer: Received<AlertRulesAnswer> =
        Client::new(&command.server)?.fetch("/api/v1/alerts/rules", &[])?;
    let rules = rows::parse::<AlertRuleStatus>(&answer.rows)?;
    rows::print(output, &rules, |rules, _| table(rules, &now))?;
    for (_, AlertRuleStatus { rule, problem, notes, .. }) in &rules {
        let about = |text| format!("rule {:?}: {text}", rule.name);
        output.notes(&Vec::from_iter(problem.iter().chain(notes).map(about)));
    }
    output.notes(&answer.problems);
    if rules.is_empty() && answer.problems.is_empty() {
        output.note(super::NO_RULES);
    } else if !rules.is_empty() && answer.receivers.is_empty() {
        output.note(
            "alerts are sent nowhere: the server has no Alertmanager or webhook for this tenant",
        );
    }
    Ok(super::found(!rules.is_empty()))
}

fn table(rules: &[Parsed<'_, AlertRuleStatus>], now: &ZonedDateTime) -> Vec<String> {
    let cells = |(_, status): &Parsed<'_, AlertRuleStatus>| {
        let RuleText { name, query, why, window, every, .. } = &status.rule;
        let [window, every] = [window, every].map(|it| it.clone().unwrap_or_default());
        let evaluated = status.evaluated.map_or("never".to_owned(), |it| clock(it, now));
        let query = if *why { format!("(causes) {query}") } else { query.clone() };
        let role = status.rule.role.as_ref().map(|role| format!(" (role {role})"));
        let name = format!("{name}{}", role.unwrap_or_default());
        [&name, &state(status), &evaluated, &window, &every, &query].map(|cell| shown(cell))
    };
    let header = ["RULE", "STATE", "EVALUATED", "WINDOW", "EVERY", "QUERY"];
    rows::table(&header, rules.iter().map(cells), usize::MAX)
}

fn state(status: &AlertRuleStatus) -> String {
    match (&status.problem, status.firing, status.pending) {
        (Some(_), ..) => "fails".to_owned(),
        (None, 0, 0) => "quiet".to_owned(),
        (None, 0, pending) => format!("{pending} pending"),
        (None, firing, _) => format!("{firing} firing"),
    }
}

impl Row for AlertRuleStatus {
    const COLUMNS: &'static [&'static str] = &[
        "name",
        "query",
        "why",
        "window",
        "every",
        "in_file",
        "evaluated",
        "firing",
        "pending",
        "problem",
    ];

    fn name(&self) -> String {
        self.rule.name.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        let RuleText { name, query, why, window, every, .. } = &self.rule;
        vec![vec![
            name.clone(),
            query.clone(),
            why.to_string(),
            window.clone().unwrap_or_default(),
            every.clone().unwrap_or_default(),
            self.in_file.to_string(),
            self.evaluated.map(|time| Rfc3339Time(time).to_string()).unwrap_or_default(),
            self.firing.to_string(),
            self.pending.to_string(),
            self.problem.clone().unwrap_or_default(),
        ]]
    }
}
