//! Runs parts of the command line without a server or a terminal, for the fuzz targets.

use std::io::Write;
use std::sync::LazyLock;

use clap::{CommandFactory as _, Parser, ValueEnum};
use serde_json::value::RawValue;

use super::Needle;
use super::arguments::{OutputArguments, leading_dash, time};
use super::output::{LineKind, Printer};
pub use super::send::fuzzing::{requests_of_file, service_of_path, whole_message_bytes};
use crate::terminal::Output;

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    output: OutputArguments,
}

/// Writes what `needle grep --output FORMAT --fields FIELDS` shows of a record on a terminal.
pub fn print_record(
    record: &RawValue,
    format: &str,
    fields: Option<&str>,
    colored: bool,
    terminal: Box<dyn Write>,
) -> anyhow::Result<()> {
    static DEFAULTS: LazyLock<OutputArguments> =
        LazyLock::new(|| Arguments::parse_from(["needle", "--timezone", "utc"]).output);
    let mut arguments = DEFAULTS.clone();
    arguments.output = ValueEnum::from_str(format, false).map_err(anyhow::Error::msg)?;
    arguments.fields.extend(fields.into_iter().flat_map(|all| all.split(',')).map(str::to_owned));
    let mut printer = Printer::to(Output::to(terminal, true, colored), &arguments);
    printer.record(record, LineKind::Hit)?;
    printer.flush()
}

/// Parses the value of `--since` at a fixed time, and formats it.
pub fn typed_time(text: &str) -> anyhow::Result<String> {
    let now = "2026-11-20T09:30:00+01:00[Europe/Berlin]".parse()?;
    Ok(time::parse_time(text, &now)?.to_string())
}

/// Parses the value of `--timezone`, and returns the name of the zone.
pub fn typed_zone(text: &str) -> anyhow::Result<String> {
    time::zone_name(text)
}

/// Rewrites the arguments that look like flags and are negated conditions.
pub fn without_negations(arguments: Vec<String>) -> anyhow::Result<Vec<String>> {
    leading_dash::without_negations(Needle::command, arguments)
}
