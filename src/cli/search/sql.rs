//! `needle sql`: runs SQL queries.

use std::io::Read;

use anyhow::{Context, bail};
use clap::Args;

use crate::cli::arguments::{FileArguments, OutputArguments, ServerArguments};
use crate::cli::client::Client;
use crate::cli::output::table::Table;
use crate::exit::ExitStatus;

/// Query the tables `logs` and `spans` with SQL
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle sql \"SELECT service, count(*) AS errors FROM logs WHERE level = 'error'
              GROUP BY service\"
  needle sql \"SELECT attributes['http.route'] AS route, max(duration_ns) FROM spans
              GROUP BY route\" -o csv
  needle sql 'DESCRIBE spans'
  needle sql - < report.sql

Attributes have their keys as names: attributes['http.route'], resource['host.name'], or
\"http.route\" for either. `needle help sql` describes the tables and functions.

Exit codes: 0 rows, 1 no row, 2 error or a partial answer without --allow-partial,
3 timed out.")]
pub(crate) struct SqlCommand {
    /// One statement: SELECT, EXPLAIN, DESCRIBE or SHOW TABLES; `-` reads it from stdin.
    #[arg(required = true, value_name = "STATEMENT")]
    statement: Vec<String>,
    /// Exit with 0 or 1 also for a partial answer.
    #[arg(long)]
    allow_partial: bool,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

/// Runs the command.
pub(crate) fn run(command: &SqlCommand) -> anyhow::Result<ExitStatus> {
    const PATH: &str = "/api/v1/sql";
    let statement = statement(command)?;
    let client = Client::new(&command.server)?;
    let body = serde_json::to_vec(&serde_json::json!({ "query": statement }))?;
    let parameters = Vec::from_iter(client.timeout_parameter()?);
    let response = client.post(
        PATH,
        &parameters,
        &[("content-type", "application/json".to_owned())],
        &body,
    )?;
    let table: Table = client.parse(PATH, response)?;
    table.print(&command.output, command.allow_partial)
}

fn statement(command: &SqlCommand) -> anyhow::Result<String> {
    let mut statement = command.statement.join(" ");
    if statement == "-" {
        if crate::cli::files::named().is_some_and(|files| files.has_stdin()) {
            bail!(
                "stdin cannot be both the statement and a file: write the statement as an argument"
            );
        }
        statement.clear();
        std::io::stdin()
            .read_to_string(&mut statement)
            .context("cannot read the statement from stdin")?;
    }
    if statement.trim().is_empty() {
        bail!(
            "there is no statement: write one, as in needle sql 'SELECT service, count(*) FROM \
                logs GROUP BY service'"
        );
    }
    Ok(statement)
}
