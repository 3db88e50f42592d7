//! Knows the query nodes of the cluster, and which of them holds a log object.
//!
//! Nodes need not agree: a node that is asked for an object that it does not hold reads it.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::Node;
use super::postgres::catalog::unsigned;
use super::postgres::database::{CallError, Connection};
use crate::catalog::CatalogError;
use crate::memtable::LogObject;
use crate::read::snapshot::first_in_rank;

/// After a failure, the nodes that are next in rank do the work of a node for so long.
const AVOIDED_FOR: Duration = Duration::from_secs(10);

/// A query node that other nodes can reach.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryNode {
    session: u64,
    pub(super) address: String,
    silent_for: Duration,
}

/// The query nodes as this node last read them, itself first. Empty if it has no address.
#[derive(Debug, Default)]
pub(super) struct QueryNodes {
    known: Mutex<Vec<QueryNode>>,
    /// When a call has last failed, by address.
    failed: Mutex<HashMap<String, Instant>>,
}

impl QueryNodes {
    pub(super) fn all(&self) -> Vec<QueryNode> {
        self.known.lock().clone()
    }

    /// The addresses of those that have not failed lately.
    pub(super) fn working(&self) -> Vec<String> {
        let addresses = self.all().into_iter().map(|node| node.address);
        addresses.filter(|address| !self.has_failed(address)).collect()
    }

    /// The working node that holds a log object, unless it is this one.
    pub(super) fn other_holder(&self, object: &LogObject) -> Option<String> {
        let known = self.known.lock();
        let working: Vec<&QueryNode> =
            known.iter().filter(|node| !self.has_failed(&node.address)).collect();
        let place = holder_of(object, working.iter().copied());
        (place > 0).then(|| working[place].address.clone())
    }

    pub(super) fn has_failed(&self, address: &str) -> bool {
        self.failed.lock().get(address).is_some_and(|at| at.elapsed() < AVOIDED_FOR)
    }

    pub(super) fn note_failure(&self, address: String) {
        let mut failed = self.failed.lock();
        failed.retain(|_, at| at.elapsed() < AVOIDED_FOR);
        failed.insert(address, Instant::now());
    }
}

/// The place of the holder of a log object among some nodes. A query node holds the objects that
/// it has written, because it has decoded them already.
pub(super) fn holder_of<'a>(
    object: &LogObject,
    nodes: impl Iterator<Item = &'a QueryNode> + Clone,
) -> usize {
    let writer = nodes.clone().position(|node| node.session == object.session);
    writer.unwrap_or_else(|| first_in_rank(object.version, nodes.map(|node| node.address.as_str())))
}

/// The open query nodes with an address. They run this version, because plans and scans are not
/// portable between versions.
pub(super) async fn read(connection: &mut Connection) -> Result<Vec<QueryNode>, CallError> {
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

impl Node {
    /// Reads the query nodes anew. Returns the addresses of those that have not failed lately, this
    /// node first. None if it has no address.
    pub(crate) fn read_query_nodes(&self) -> Result<Vec<String>, CatalogError> {
        if self.session.advertised.is_some() {
            self.set_query_nodes(self.catalog.transaction(read)?);
        }
        Ok(self.query_nodes.working())
    }

    pub(super) fn set_query_nodes(&self, mut nodes: Vec<QueryNode>) {
        let Some(address) = self.session.advertised.clone() else { return };
        nodes.retain(|node| node.address != address && node.silent_for < self.settings.lease() / 2);
        let session = self.catalog.session() as u64;
        nodes.insert(0, QueryNode { session, address, silent_for: Duration::ZERO });
        *self.query_nodes.known.lock() = nodes;
    }
}

#[cfg(test)]
impl QueryNode {
    pub(super) fn of_session(session: u64) -> QueryNode {
        QueryNode { session, address: format!("http://node-{session}"), ..QueryNode::default() }
    }
}
