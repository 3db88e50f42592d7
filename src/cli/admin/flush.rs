//! `needle flush`: flushes the records in memory to shards.

use clap::Args;
use serde::de::IgnoredAny;

use crate::cli::arguments::ServerArguments;
use crate::cli::client::{Client, OutageKind, outage_kind};
use crate::exit::ExitStatus;
use crate::terminal::note;

/// Flush the records in memory to shards now
#[derive(Debug, Args)]
pub(crate) struct FlushCommand {
    /// Also merge shards until none is left to merge.
    #[arg(long)]
    merge: bool,
    #[command(flatten)]
    server: ServerArguments,
}

/// Runs the command; returns when the server is done.
pub(crate) fn run(command: &FlushCommand) -> anyhow::Result<ExitStatus> {
    let client = Client::new(&command.server)?;
    let path = "/api/v1/admin/flush";
    let response = loop {
        match client.post(path, &[("merge", command.merge.to_string())], &[], b"") {
            // A merge may take hours. A new connection shows whether the server is still there.
            Err(error) if command.merge && outage_kind(&error) == Some(OutageKind::Stalled) => {
                note(&format!("{error:#}; asking again"));
            }
            response => break response?,
        }
    };
    if response.status() != ureq::http::StatusCode::NO_CONTENT {
        client.parse::<IgnoredAny>(path, response)?;
    }
    Ok(ExitStatus::Found)
}
