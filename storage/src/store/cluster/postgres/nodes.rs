//! Reads the query nodes from the table `nodes`.

use std::time::Duration;

use super::database::{CallError, Connection};
use super::row::unsigned;

/// A query node that other nodes can reach.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryNode {
    pub(crate) session: u64,
    pub(crate) address: String,
    pub(crate) silent_for: Duration,
    /// Its version and its commit.
    pub(crate) program: String,
}

/// The open query nodes with an address.
pub(crate) async fn query_nodes(connection: &mut Connection) -> Result<Vec<QueryNode>, CallError> {
    let reading = "select distinct on (peer) session, peer,
            extract(epoch from now() - renewed)::float8, program
        from nodes where closed is null and roles like '%query%' and peer is not null
        order by peer, session desc";
    let rows = connection.query(reading, &[]).await?;
    let nodes = rows.iter().map(|row| QueryNode {
        session: unsigned(row, 0),
        address: row.get(1),
        silent_for: Duration::try_from_secs_f64(row.get(2)).unwrap_or_default(),
        program: row.get(3),
    });
    Ok(nodes.collect())
}
