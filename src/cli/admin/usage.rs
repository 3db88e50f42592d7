//! `needle usage`: shows which tenants, services and patterns take the space.

use clap::Args;
use indicatif::DecimalBytes;
use needle_api::{SpaceOfPattern, SpaceUsed, UsageAnswer};
use needle_query::one_line;

use crate::cli::arguments::ServerArguments;
use crate::cli::client::Client;
use crate::cli::output::rows::{aligned, joined};
use crate::cli::output::{commas, plural, verdict};
use crate::cli::response_reader::Received;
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

/// Runs the command.
pub(crate) fn run(command: &UsageCommand) -> anyhow::Result<ExitStatus> {
    let limit = Vec::from_iter(command.limit.map(|limit| ("limit", limit.to_string())));
    let usage: Received<UsageAnswer> =
        Client::new(&command.server)?.fetch("/api/v1/usage", &limit)?;
    let all: u64 = usage.tenants.iter().map(|tenant| tenant.bytes).sum();
    let own = usage.tenants.iter().find(|it| it.name == usage.tenant).map_or(0, |it| it.bytes);
    let mut tables = vec![
        table(["TENANT", "SIZE", "SPANS"], usage.tenants.iter().map(Space::from), all),
        table(["SERVICE", "ABOUT", "SPANS"], usage.services.iter().map(Space::from), own),
        table(["SERVICE", "ABOUT", "PATTERN"], usage.patterns.iter().map(Space::from), own),
    ];
    tables.retain(|lines| lines.len() > 1);
    let lines =
        if command.json { vec![usage.json.get().to_owned()] } else { tables.join(&String::new()) };
    let mut output = Output::stdout(Color::Never);
    lines.iter().try_for_each(|line| output.line(line))?;
    output.finish()?;
    notes(&usage).iter().for_each(|text| note(text));
    Ok(verdict(all > 0, &usage.completeness, command.allow_partial))
}

/// The lines of a list, with the share of each entry in so many bytes.
fn table<'u>(
    [name, size, last]: [&str; 3],
    list: impl Iterator<Item = Space<'u>>,
    whole: u64,
) -> Vec<String> {
    let cells = |it: Space<'_>| {
        [
            visible(it.name).into_owned(),
            DecimalBytes(it.bytes).to_string(),
            format!("{:.1} %", 100.0 * it.bytes as f64 / whole.max(1) as f64),
            commas(it.logs),
            it.last_cell,
        ]
    };
    let header = [name, size, "SHARE", "LOGS", last].map(str::to_owned);
    let rows = Vec::from_iter([header].into_iter().chain(list.map(cells)));
    let numbers = 1..if last == "PATTERN" { 4 } else { 5 };
    aligned(&rows, |at| numbers.contains(&at)).iter().map(|row| joined(row)).collect()
}

fn notes(usage: &UsageAnswer) -> Vec<String> {
    let cut = |what: &str, shown: usize, total: usize| {
        (shown < total).then(|| format!("showing {shown} of {} {what}", commas(total as u64)))
    };
    let (percent, waiting) =
        (100.0 * usage.sampled_share, plural(usage.unflushed_records, "record"));
    let notes = [
        (usage.tenants.len() > 1)
            .then(|| format!("services and patterns are those of the tenant {}", usage.tenant)),
        cut("services", usage.services.len(), usage.services_total),
        cut("patterns", usage.patterns.len(), usage.patterns_total),
        (percent < 100.0).then(|| format!("patterns come from {percent:.2} % of the logs")),
        (usage.unflushed_records > 0)
            .then(|| format!("not counted: {waiting} in no shard yet; see `needle flush`")),
    ];
    notes.into_iter().flatten().collect()
}

/// A row of a table.
struct Space<'u> {
    name: &'u str,
    bytes: u64,
    logs: u64,
    last_cell: String,
}

impl<'u> From<&'u SpaceUsed> for Space<'u> {
    fn from(it: &'u SpaceUsed) -> Space<'u> {
        Space { name: &it.name, bytes: it.bytes, logs: it.logs, last_cell: commas(it.spans) }
    }
}

impl<'u> From<&'u SpaceOfPattern> for Space<'u> {
    fn from(it: &'u SpaceOfPattern) -> Space<'u> {
        let last_cell = visible(&one_line(&it.pattern, PATTERN_BYTES_MAX)).into_owned();
        Space { name: &it.service, bytes: it.bytes, logs: it.logs, last_cell }
    }
}
