//! `needle flush`: flushes the records in memory to shards.

use clap::Args;
use serde::de::IgnoredAny;

use crate::cli::arguments::ServerArguments;
use crate::cli::client::Client;
use crate::exit::ExitStatus;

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
    let response = client.post(path, &[("merge", command.merge.to_string())], &[], b"")?;
    if response.status() != ureq::http::StatusCode::NO_CONTENT {
        client.parse::<IgnoredAny>(path, response)?;
    }
    Ok(ExitStatus::Found)
}
