//! `needle alerts rules`: lists the rules of the server.

use clap::Args;
use jiff::Zoned;
use needle_api::time;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::cli::arguments::{OutputArguments, ServerArguments};
use crate::cli::client::Client;
use crate::cli::output::details::clock;
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::shown;
use crate::exit::ExitStatus;

/// List the rules, with the outcome of their last evaluation
#[derive(Debug, Args)]
pub(super) struct RulesCommand {
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    server: ServerArguments,
}

#[derive(Debug, Deserialize)]
struct Answer {
    rules: Vec<Box<RawValue>>,
    receivers: Vec<String>,
    problems: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Status {
    rule: Rule,
    in_file: bool,
    evaluated: Option<String>,
    problem: Option<String>,
    notes: Vec<String>,
    firing: u64,
    pending: u64,
}

#[derive(Debug, Deserialize)]
struct Rule {
    name: String,
    query: String,
    why: bool,
    window: String,
    every: String,
}

pub(super) fn run(command: &RulesCommand) -> anyhow::Result<ExitStatus> {
    let (output, now) = (&command.output, super::now(&command.output));
    let answer: Answer = Client::new(&command.server)?.fetch("/api/v1/alerts/rules", &[])?;
    let rules = rows::parse::<Status>(&answer.rules)?;
    rows::print(output, &rules, |rules, _| table(rules, &now))?;
    for (_, Status { rule, problem, notes, .. }) in &rules {
        let about = |text| format!("rule {:?}: {text}", rule.name);
        output.notes(&Vec::from_iter(problem.iter().chain(notes).map(about)));
    }
    output.notes(&answer.problems);
    if rules.is_empty() && answer.problems.is_empty() {
        output.note(super::NO_RULES);
    } else if !rules.is_empty() && answer.receivers.is_empty() {
        output.note("alerts are sent nowhere: the server has no --alertmanager and no webhook");
    }
    Ok(super::found(!rules.is_empty()))
}

fn table(rules: &[Parsed<'_, Status>], now: &Zoned) -> Vec<String> {
    let cells = |(_, status): &Parsed<'_, Status>| {
        let Rule { name, query, why, window, every } = &status.rule;
        let evaluated = status.evaluated.as_deref().and_then(|it| time::parse(it).ok());
        let evaluated = evaluated.map_or("never".to_owned(), |it| clock(it, now));
        let query = if *why { format!("(causes) {query}") } else { query.clone() };
        [name, &status.state(), &evaluated, window, every, &query].map(|cell| shown(cell))
    };
    let header = ["RULE", "STATE", "EVALUATED", "WINDOW", "EVERY", "QUERY"];
    rows::table(&header, rules.iter().map(cells), usize::MAX)
}

impl Status {
    fn state(&self) -> String {
        match (&self.problem, self.firing, self.pending) {
            (Some(_), ..) => "fails".to_owned(),
            (None, 0, 0) => "quiet".to_owned(),
            (None, 0, pending) => format!("{pending} pending"),
            (None, firing, _) => format!("{firing} firing"),
        }
    }
}

impl Row for Status {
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
        let Rule { name, query, why, window, every } = &self.rule;
        vec![vec![
            name.clone(),
            query.clone(),
            why.to_string(),
            window.clone(),
            every.clone(),
            self.in_file.to_string(),
            self.evaluated.clone().unwrap_or_default(),
            self.firing.to_string(),
            self.pending.to_string(),
            self.problem.clone().unwrap_or_default(),
        ]]
    }
}
