//! `needle top`: a live table of services.

use std::time::Duration;

use anyhow::Context;
use clap::{Args, ValueEnum};
use jiff::{SignedDuration, Timestamp};
use needle_api::{ServiceSummary, ServicesAnswer};

use super::{Numbers, query_parameter, table};
use crate::cli::arguments::{FileArguments, ServerArguments, TimeRange, parse_zone};
use crate::cli::client::Client;
use crate::cli::files::{self, KeptRecords};
use crate::cli::output::rows::{self, Parsed};
use crate::cli::output::{shown, verdict};
use crate::cli::response_reader::Received;
use crate::duration::parse_duration;
use crate::exit::ExitStatus;
use crate::terminal;
use crate::terminal::{Color, Output, cut};

/// Moves the cursor to the top left and clears the screen.
const CLEAR: &[u8] = b"\x1b[H\x1b[J";

/// Show a live table of services with their rates, errors and latencies
#[derive(Debug, Args)]
#[command(after_long_help = "Stops with Ctrl-C. In a pipe, the table is printed once.")]
pub(crate) struct TopCommand {
    /// Query that selects the records [default: all].
    query: Vec<String>,
    /// Time between two updates.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    interval: Duration,
    /// Time that the numbers cover.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_duration)]
    window: Duration,
    /// Order of the services, highest first.
    #[arg(long, value_enum, default_value_t)]
    sort: SortKey,
    /// When to use colours.
    #[arg(long, value_enum, default_value_t, value_name = "WHEN")]
    color: Color,
    /// Time zone of the times in --file that name none [default: UTC].
    #[arg(long, value_name = "ZONE", value_parser = parse_zone, allow_hyphen_values = true)]
    #[arg(requires = "files")]
    timezone: Option<jiff::tz::TimeZone>,
    /// With --file: keep the exit code if some lines cannot be read.
    #[arg(long, requires = "files")]
    allow_partial: bool,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

/// The column by which services are sorted.
#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum SortKey {
    /// Number of failed requests, then rate.
    #[default]
    Errors,
    /// Requests per second.
    Rate,
    /// 95th percentile of the duration.
    P95,
}

/// Runs the command.
pub(crate) fn run(command: &TopCommand) -> anyhow::Result<ExitStatus> {
    // A request in the window may have records before it.
    let kept = KeptRecords::Recent(command.window.saturating_mul(2));
    let files = files::named().inspect(|files| files.keep_only(kept));
    let client = Client::new(&command.server)?;
    let files = files.inspect(|files| files.follow_pipes());
    let source = if files.is_some() { "files" } else { client.url() };
    let window = SignedDuration::try_from(command.window).context("--window is too long")?;
    let query = query_parameter(&command.query, &command.server, false)?;
    let mut has_shown = false;
    loop {
        let end = Timestamp::now();
        let range = TimeRange { start: Some(end.checked_sub(window)?), end: Some(end) };
        let mut parameters = range.parameters();
        parameters.extend(query.clone());
        parameters.push(super::approximate());
        let mut output = Output::stdout(command.color);
        match client.ask_allowing_part::<Received<ServicesAnswer>>("/api/v1/services", &parameters)
        {
            Ok(answer) if !output.terminal => {
                let lines = lines(command, &answer, &output)?;
                lines.iter().try_for_each(|line| output.line(line))?;
                output.flush()?;
                return Ok(verdict(!lines.is_empty(), &answer.completeness, true));
            }
            Ok(answer) => {
                output.bytes(CLEAR)?;
                output.line(&format!("{source}  last {:?}  (Ctrl-C stops)", command.window))?;
                // The lines above stay on the screen.
                let room = terminal::rows().saturating_sub(3);
                let lines = lines(command, &answer, &output)?;
                let shown = lines.iter().take(room);
                shown
                    .map(|line| cut(line, terminal::columns()))
                    .try_for_each(|line| output.line(&line))?;
                if lines.len() > room {
                    output.line(&format!("… {} more services", lines.len() - room))?;
                }
                has_shown = true;
            }
            // A server that restarts comes back.
            Err(error) if has_shown && !client.is_overdue() => {
                output.line(&shown(&format!("{error:#}; trying again")))?;
            }
            Err(error) => return Err(error),
        }
        output.flush()?;
        std::thread::sleep(command.interval);
    }
}

/// The table; nothing if there is no service.
fn lines(
    command: &TopCommand,
    answer: &Received<ServicesAnswer>,
    output: &Output,
) -> anyhow::Result<Vec<String>> {
    let mut services = rows::parse::<ServiceSummary>(&answer.rows)?;
    sort(&mut services, command.sort);
    Ok(if services.is_empty() { Vec::new() } else { table(&services, output.paint) })
}

fn sort(services: &mut [Parsed<'_, ServiceSummary>], key: SortKey) {
    services.sort_by_key(|(_, service)| {
        let Numbers { count, errors, percentiles_ns: [_, p95_ns, _], .. } = Numbers::of(service);
        std::cmp::Reverse(match key {
            SortKey::Errors => (errors, count),
            SortKey::Rate => (count, errors),
            SortKey::P95 => (p95_ns.and_then(|ns| u64::try_from(ns).ok()).unwrap_or(0), count),
        })
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_sorted_by_the_chosen_column() {
        let services = crate::cli::response_reader::with_defaults::<ServiceSummary>(
            r#"[{"name":"busy","spans":90,"logs":9,"errors":1,"p95_ns":5},
                {"name":"broken","spans":5,"logs":0,"errors":4,"p95_ns":7},
                {"name":"wordy","logs":999,"errors":9,"requests_from":"log_ids","requests":1},
                {"name":"slow","spans":6,"logs":0,"errors":0,"p95_ns":900}]"#,
        );
        let mut services = rows::parse(&services).unwrap();
        for (key, first) in
            [(SortKey::Errors, "broken"), (SortKey::Rate, "busy"), (SortKey::P95, "slow")]
        {
            sort(&mut services, key);
            assert_eq!(services[0].1.name, first);
        }
    }
}
