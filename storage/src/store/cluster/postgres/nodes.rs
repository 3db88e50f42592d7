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
}

/// The open query nodes with an address. They run this version, because plans and scans are not
/// portable between versions.
pub(crate) async fn query_nodes(connection: &mut Connection) -> Result<Vec<QueryNode>, CallError> {
    let reading = "select distinct on (peer) session, peer,
            extract(epoch from now() - renewed)::float8
        from nodes where closed is null and roles like '%query%' and peer is not null
            and program = $1
        order by peer, session desc";
    let rows = connection.query(reading, &[&env!("CARGO_PKG_VERSION")]).await?;
    let nodes = rows.iter().map(|row| QueryNode {
        session: unsigned(row, 0),
        address: row.get(1),
        silent_for: Duration::try_from_secs_f64(row.get(2)).unwrap_or_default(),
    });
    Ok(nodes.collect())
}
