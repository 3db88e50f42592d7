//! `needle alerts test`: shows when the rules of a file would have fired.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use jiff::SignedDuration;
use needle_api::alert::Alert;
use needle_query::RuleText;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::alert;
use crate::cli::arguments::{QuestionArguments, TimeRange};
use crate::cli::client::Client;
use crate::cli::files;
use crate::cli::output::plural;
use crate::cli::output::rows;
use crate::exit::ExitStatus;
use crate::jobs::RuleFile;

/// Check a rule file, and show when its rules would have fired
///
/// The server evaluates them on its stored records, by default those of the last day. It saves and
/// sends nothing. The exit code is 0 if a rule would have fired, 1 if none, and 2 for an error.
#[derive(Debug, Args)]
pub(super) struct TestCommand {
    /// File with rules (TOML).
    file: PathBuf,
    /// Try only this rule; repeat it for several rules.
    #[arg(long, value_name = "NAME")]
    rule: Vec<String>,
    /// Only check the file, without a server. The exit code is 0 if it is valid.
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    pub(crate) question: QuestionArguments,
}

const RANGE_DEFAULT: SignedDuration = SignedDuration::from_hours(24);
const PATH: &str = "/api/v1/alerts/preview";

#[derive(Debug, Default, Deserialize)]
struct Page {
    alerts: Vec<Box<RawValue>>,
    progress: f64,
    next_cursor: Option<String>,
    notes: Vec<String>,
    partial: bool,
}

pub(super) fn run(command: &TestCommand) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, time, output, server, .. } = &command.question;
    let now = output.now();
    let rules = chosen_rules(command)?;
    if command.check {
        output.note(&format!("the file is valid and has {}", plural(rules.len() as u64, "rule")));
        return Ok(ExitStatus::Found);
    }
    let client = Client::new(server)?;
    let range = files::closed_range_of_activity(time, &now, RANGE_DEFAULT)?;
    let mut all = Page::default();
    for rule in &rules {
        let whole = preview(&client, rule, range, output.quiet);
        let Page { alerts, notes, partial, .. } = match whole {
            Err(error) if !error.is::<crate::exit::TimedOut>() && rules.len() > 1 => {
                Page { notes: vec![format!("{error:#}")], partial: true, ..Page::default() }
            }
            whole => whole.with_context(|| format!("rule {:?}", rule.name))?,
        };
        let count = (!partial).then_some(plural(alerts.len() as u64, "alert"));
        let about = |note| format!("rule {:?}: {note}", rule.name);
        all.notes.extend(count.into_iter().chain(notes).map(about));
        all.alerts.extend(alerts);
        all.partial |= partial;
    }
    let mut alerts = rows::parse::<Alert>(&all.alerts)?;
    alerts.sort_by_key(|(_, alert)| alert.fired);
    rows::print(output, &alerts, |alerts, _| alert::table(alerts, &now))?;
    output.notes(&all.notes);
    if time.is_empty() && files::named().is_none() {
        output.note("looked at the last day (--since changes that)");
    }
    if all.partial && !allow_partial {
        output.note("alerts may be missing (exit code 2; --allow-partial accepts it)");
        return Ok(ExitStatus::Partial);
    }
    Ok(super::found(!alerts.is_empty()))
}

fn chosen_rules(command: &TestCommand) -> anyhow::Result<Vec<RuleText>> {
    let output = &command.question.output;
    let rules = RuleFile::rules_of(&command.file).map_err(anyhow::Error::msg)?;
    for (name, warning) in rules.iter().filter_map(|it| Some((&it.id.name, it.warning()?))) {
        output.notes(&[format!("rule {name:?}: {warning}")]);
    }
    let mut rules = Vec::from_iter(rules.into_iter().map(|rule| rule.text));
    if let Some(name) = command.rule.iter().find(|name| rules.iter().all(|it| it.name != **name)) {
        anyhow::bail!("{} has no rule {name:?}", command.file.display());
    }
    rules.retain(|rule| command.rule.is_empty() || command.rule.contains(&rule.name));
    anyhow::ensure!(command.check || !rules.is_empty(), "{} has no rule", command.file.display());
    Ok(rules)
}

/// All pages as one.
fn preview(
    client: &Client,
    rule: &RuleText,
    range: TimeRange,
    is_quiet: bool,
) -> anyhow::Result<Page> {
    let style = ProgressStyle::with_template("{bar:30} {percent:>3} % {wide_msg}")?;
    let bar = if is_quiet { ProgressBar::hidden() } else { ProgressBar::new(1000) };
    let bar = bar.with_style(style).with_message(rule.name.clone());
    let (bar, mut whole) = (bar.with_finish(ProgressFinish::AndClear), Page::default());
    loop {
        let body = json!({
            "rule": rule, "start": range.start, "end": range.end, "cursor": whole.next_cursor,
        });
        let (timeout, json) = (client.timeout_parameter()?, "application/json".to_owned());
        let headers = [("content-type", json)];
        let response =
            client.post(PATH, timeout.as_slice(), &headers, body.to_string().as_bytes())?;
        let mut page: Page = client.parse(PATH, response)?;
        bar.set_position((page.progress * 1000.0) as u64);
        page.notes.retain(|note| !whole.notes.contains(note));
        whole.notes.append(&mut page.notes);
        whole.alerts.append(&mut page.alerts);
        (whole.partial, whole.next_cursor) = (whole.partial || page.partial, page.next_cursor);
        if whole.next_cursor.is_none() {
            return Ok(whole);
        }
    }
}
