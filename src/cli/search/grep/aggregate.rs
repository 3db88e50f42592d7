//! `needle grep '... | count() by service'`: prints numbers instead of records.

use anyhow::bail;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use needle_query::Query;

use super::{GrepCommand, notes, sent_search, typed_search};
use crate::cli::arguments::Format;
use crate::cli::client::{Client, Parameters};
use crate::cli::output::table::Table;
use crate::exit::ExitStatus;

/// Runs the command.
pub(super) fn run(
    command: &GrepCommand,
    client: &Client,
    query: &Query,
) -> anyhow::Result<ExitStatus> {
    refuse_flags_of_records(command)?;
    let sent = sent_search(command, query)?;
    let parameters = [sent.range.parameters(), parameters(command, query, sent.query)].concat();
    let mut table: Table = client.ask_allowing_part("/api/v1/aggregate", &parameters)?;
    if command.chart {
        table = table.charted(query.time_series(), &command.output.timezone);
    }
    let status = table.print(&command.output, command.allow_partial)?;
    if matches!(status, ExitStatus::Found | ExitStatus::Nothing) {
        // A table of counts has a row also without matches, so the server finds out which is true.
        let has_matches = command.output.format() != Format::Human && status == ExitStatus::Found;
        let search = typed_search(command, query)?;
        let printed = notes::Printed { has_matches, notes: &[], names_time: false };
        notes::print(command, client, &search, &printed);
    }
    Ok(status)
}

/// The query, and the zone in which times are shown if its buckets begin at other times than in
/// UTC.
fn parameters(command: &GrepCommand, query: &Query, text: String) -> Parameters {
    let zone = zone_name(&command.output.timezone).filter(|_| query.depends_on_zone());
    let zone = zone.map(|zone| ("timezone", zone));
    [("q", text)].into_iter().chain(zone).collect()
}

/// None for UTC. A zone without a name is sent as its present offset.
fn zone_name(zone: &TimeZone) -> Option<String> {
    let offset = || Timestamp::now().to_zoned_datetime(zone.clone()).strftime("%:z").to_string();
    let name = zone.iana_name().map_or_else(offset, str::to_owned);
    (!matches!(name.as_str(), "UTC" | "Etc/UTC" | "+00:00")).then_some(name)
}

/// Refuses flags that only apply to records.
fn refuse_flags_of_records(command: &GrepCommand) -> anyhow::Result<()> {
    let flags = [
        ("--count", command.count),
        ("--ids", command.ids),
        ("--request", command.request),
        ("--limit", command.limit.is_some()),
        ("-A, -B and -C", command.context() != (0, 0)),
    ];
    match flags.iter().find(|(_, given)| *given) {
        Some((flag, _)) => {
            bail!(
                "{flag} does not work with a pipe that makes a table: leave it out, or use a step such as `| limit 10`"
            )
        }
        None => Ok(()),
    }
}
