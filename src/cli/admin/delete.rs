//! `needle delete`: deletes all records that have an id.

use std::io::{self, IsTerminal, Write};

use anyhow::{Context, bail};
use clap::Args;
use needle_api::DeleteAnswer;

use crate::cli::arguments::ServerArguments;
use crate::cli::client::{Client, Search};
use crate::cli::output::{plural, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal;
use crate::terminal::{Color, Output, visible};

/// Delete all records that have an id
#[derive(Debug, Args)]
#[command(
    after_long_help = "Deletes log records and spans that have the id themselves, as trace, \
        request or
span id in any format. A 64-bit id also matches the traces that end in it. Other records of the
same journey stay: delete them by their own ids. Records that arrive later with the id are stored.

Deleted records are hidden from all queries at once and cannot be restored. Their bytes leave the
files with the next rewrite, usually within seconds; `needle flush --merge` waits for it.

Examples:
  needle delete 5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22 --yes

Exit codes: 0 deleted, 1 no record has the id, 2 error, not confirmed, or some records could
not be counted, 3 timed out."
)]
pub(crate) struct DeleteCommand {
    /// Trace, request or span id, in any format.
    id: String,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    server: ServerArguments,
}

/// Runs the command; returns when no query finds the records any more.
pub(crate) fn run(command: &DeleteCommand) -> anyhow::Result<ExitStatus> {
    let client = Client::new(&command.server)?;
    if !command.yes {
        if !io::stdin().is_terminal() {
            bail!(
                "cannot ask for confirmation because stdin is not a terminal: check the records \
                    with `needle trace`, then add --yes"
            );
        }
        if !is_meant(&client, &command.id)? {
            bail!("nothing was deleted");
        }
    }
    let deleted: Received<DeleteAnswer> =
        client.delete("/api/v1/records", &[("id", command.id.clone())])?;
    let mut output = Output::stdout(Color::Never);
    output.line(&format!("deleted {}", plural(deleted.deleted, "record")))?;
    output.flush()?;
    if deleted.completeness.is_partial() {
        let words = deleted.completeness.words();
        terminal::note(&format!("the count is {words}"));
        terminal::note("records with this id that were not searched are deleted too");
        return Ok(ExitStatus::Partial);
    }
    Ok(verdict(deleted.deleted > 0, &deleted.completeness, false))
}

/// Prints the number of records and asks for confirmation.
fn is_meant(client: &Client, id: &str) -> anyhow::Result<bool> {
    let quoted = id.replace('\\', "\\\\").replace('"', "\\\"");
    let count =
        client.count(&Search { query: format!("id:\"{quoted}\""), ..Search::default() })?.count;
    terminal::note(&format!(
        "{} carry {}; deleting them cannot be undone",
        plural(count, "record"),
        visible(id)
    ));
    let mut stderr = io::stderr();
    write!(stderr, "delete? [y/N] ")
        .and_then(|()| stderr.flush())
        .context("cannot ask for confirmation: add --yes")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).context("cannot read the answer: add --yes")?;
    Ok(matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}
