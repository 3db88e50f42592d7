//! `needle grep '... | count() by service'`: prints numbers instead of records.

use anyhow::bail;

use super::super::client::Client;
use super::super::table::Table;
use super::{GrepCommand, hints, range};
use crate::exit::ExitStatus;

/// Runs the command.
pub(super) fn run(
    command: &GrepCommand,
    client: &Client,
    query: &str,
) -> anyhow::Result<ExitStatus> {
    refuse_flags_of_records(command)?;
    let mut parameters = range(command)?.parameters();
    parameters.push(("q", query.to_owned()));
    let table: Table = client.ask("/api/v1/aggregate", &parameters)?;
    let table = if command.chart { table.charted() } else { table };
    let status = table.print(&command.output, command.allow_partial)?;
    hints::print_searched_time(command);
    Ok(status)
}

/// Refuses flags that only apply to records.
pub(super) fn refuse_flags_of_records(command: &GrepCommand) -> anyhow::Result<()> {
    let flags = [
        ("--count", command.count),
        ("--ids", command.ids),
        ("--request", command.request),
        ("--limit", command.limit.is_some()),
        ("-A, -B and -C", command.context() != (0, 0)),
    ];
    match flags.iter().find(|(_, given)| *given) {
        Some((flag, _)) => {
            bail!("{flag} does not work with `| ...`: use a step such as `| limit 10` instead")
        }
        None => Ok(()),
    }
}
