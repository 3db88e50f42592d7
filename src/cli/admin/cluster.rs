//! `needle cluster`: shows the nodes of a cluster.

use clap::Args;
use needle_api::{ClusterAnswer, ClusterNode};

use crate::cli::arguments::ServerArguments;
use crate::cli::client::Client;
use crate::cli::output::rows::table;
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::{Color, Output, visible};

/// Show the nodes of a cluster, and the records that are not in shards yet
#[derive(Debug, Args)]
pub(crate) struct ClusterCommand {
    /// Print the answer of the server as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    server: ServerArguments,
}

const HEADER: [&str; 7] =
    ["NODE", "ROLES", "VERSION", "LAST SIGN", "FLUSHING", "CACHE HITS", "COMMIT"];

/// Runs the command.
pub(crate) fn run(command: &ClusterCommand) -> anyhow::Result<ExitStatus> {
    let client = Client::new(&command.server)?;
    let cluster: Received<ClusterAnswer> = client.fetch("/api/v1/cluster", &[])?;
    let mut output = Output::stdout(Color::Never);
    if command.json {
        output.line(cluster.json.get())?;
        output.finish()?;
        return Ok(ExitStatus::Found);
    }
    if cluster.nodes.is_empty() {
        output.line("This server is no part of a cluster.")?;
        output.finish()?;
        return Ok(ExitStatus::Nothing);
    }
    for line in table(&HEADER, cluster.nodes.iter().map(cells), 3) {
        output.line(&line)?;
    }
    output.line(&format!(
        "\n{} records are in no shard yet, the oldest for {:.0} s",
        cluster.unflushed_records, cluster.unflushed_s
    ))?;
    output.finish()?;
    Ok(ExitStatus::Found)
}

fn cells(node: &ClusterNode) -> [String; 7] {
    let reads = node.cache_hits + node.cache_misses;
    let hits = match reads {
        0 => "-".to_owned(),
        reads => format!("{:.0} %", 100.0 * node.cache_hits as f64 / reads as f64),
    };
    [
        visible(&node.name).into_owned(),
        node.roles.clone(),
        node.version.clone(),
        format!("{:.0} s ago", node.silent_s),
        node.claims.to_string(),
        hits,
        node.commit
            .as_deref()
            .map_or_else(|| "-".to_owned(), |commit| visible(commit).into_owned()),
    ]
}
