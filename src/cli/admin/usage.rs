//! `needle usage`: shows which tenants, services and patterns take the space.

use clap::Args;
use indicatif::DecimalBytes;
use needle_query::one_line;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::cli::arguments::ServerArguments;
use crate::cli::client::Client;
use crate::cli::output::rows::{aligned, joined};
use crate::cli::output::{commas, plural, verdict};
use crate::cli::response_reader::Completeness;
use crate::exit::ExitStatus;
use crate::terminal::{Color, Output, note, visible};

const PATTERN_BYTES_MAX: usize = 120;

/// Show which tenants, services and patterns take the space
///
/// The sizes of tenants are exact; those of services and patterns are estimates. An admin of the
/// tenant `default` sees all tenants.
#[derive(Debug, Args)]
pub(crate) struct UsageCommand {
    /// Show the N largest services and patterns [default: 20].
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    /// Print the answer of the server as JSON.
    #[arg(long)]
    json: bool,
    /// Exit with 0 or 1 also for a partial answer.
    #[arg(long)]
    allow_partial: bool,
    #[command(flatten)]
    server: ServerArguments,
}

#[derive(Debug, Deserialize)]
struct Usage {
    tenant: String,
    tenants: Vec<Space>,
    services: Vec<Space>,
    services_total: usize,
    patterns: Vec<Space>,
    patterns_total: usize,
    sampled_share: f64,
    unflushed_records: u64,
    completeness: Completeness,
}

#[derive(Debug, Deserialize)]
struct Space {
    #[serde(alias = "service")]
    name: String,
    bytes: u64,
    logs: u64,
    spans: Option<u64>,
    pattern: Option<String>,
}

/// Runs the command.
pub(crate) fn run(command: &UsageCommand) -> anyhow::Result<ExitStatus> {
    let limit = Vec::from_iter(command.limit.map(|limit| ("limit", limit.to_string())));
    let raw: Box<RawValue> = Client::new(&command.server)?.fetch("/api/v1/usage", &limit)?;
    let usage: Usage = serde_json::from_str(raw.get())?;
    let all: u64 = usage.tenants.iter().map(|tenant| tenant.bytes).sum();
    let own = usage.tenants.iter().find(|it| it.name == usage.tenant).map_or(0, |it| it.bytes);
    let mut tables = vec![
        table(["TENANT", "SIZE", "SPANS"], &usage.tenants, all),
        table(["SERVICE", "ABOUT", "SPANS"], &usage.services, own),
        table(["SERVICE", "ABOUT", "PATTERN"], &usage.patterns, own),
    ];
    tables.retain(|lines| lines.len() > 1);
    let lines = if command.json { vec![raw.get().to_owned()] } else { tables.join(&String::new()) };
    let mut output = Output::stdout(Color::Never);
    lines.iter().try_for_each(|line| output.line(line))?;
    output.finish()?;
    usage.notes().iter().for_each(|text| note(text));
    Ok(verdict(all > 0, &usage.completeness, command.allow_partial))
}

/// The lines of a list, with the share of each entry in so many bytes.
fn table([name, size, last]: [&str; 3], list: &[Space], whole: u64) -> Vec<String> {
    let cells = |it: &Space| {
        let pattern = one_line(it.pattern.as_deref().unwrap_or_default(), PATTERN_BYTES_MAX);
        [
            visible(&it.name).into_owned(),
            DecimalBytes(it.bytes).to_string(),
            format!("{:.1} %", 100.0 * it.bytes as f64 / whole.max(1) as f64),
            commas(it.logs),
            it.spans.map_or_else(|| visible(&pattern).into_owned(), commas),
        ]
    };
    let header = [name, size, "SHARE", "LOGS", last].map(str::to_owned);
    let rows = Vec::from_iter([header].into_iter().chain(list.iter().map(cells)));
    let numbers = 1..if last == "PATTERN" { 4 } else { 5 };
    aligned(&rows, |at| numbers.contains(&at)).iter().map(|row| joined(row)).collect()
}

impl Usage {
    fn notes(&self) -> Vec<String> {
        let cut = |what: &str, shown: usize, total: usize| {
            (shown < total).then(|| format!("showing {shown} of {} {what}", commas(total as u64)))
        };
        let (percent, waiting) =
            (100.0 * self.sampled_share, plural(self.unflushed_records, "record"));
        let notes = [
            (self.tenants.len() > 1)
                .then(|| format!("services and patterns are those of the tenant {}", self.tenant)),
            cut("services", self.services.len(), self.services_total),
            cut("patterns", self.patterns.len(), self.patterns_total),
            (percent < 100.0).then(|| format!("patterns come from {percent:.2} % of the logs")),
            (self.unflushed_records > 0)
                .then(|| format!("not counted: {waiting} in no shard yet; see `needle flush`")),
        ];
        notes.into_iter().flatten().collect()
    }
}
