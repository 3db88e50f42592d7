//! Brings a second database with the same catalog into play: as a drill, as a second primary, or
//! as the new home of the catalog.

use std::time::Instant;

use super::clients::{ROLES, nodes_with};
use super::deployment::{Deployment, LEASE_MS};
use super::failover::replace_primary;
use crate::harness::Process;
use crate::random::Random;
use crate::servers::Postgres;

/// Runs `check`, `repair` and a node on a copy. The cluster works, so it has to refuse them.
pub(super) fn drill(on: &mut Deployment<'_>, random: &mut Random) {
    let copy = on.cluster.postgres.copy_by_dump();
    on.note("a restore drill begins");
    on.pause(random.between(0, LEASE_MS));
    let mut node = on.cluster.serve("all");
    node.env("NEEDLE_DATA", on.cluster.path("drill")).env("NEEDLE_CATALOG", copy.url());
    let node = Process::spawn(&mut node);
    on.run(&["check", "--catalog", &copy.url()]);
    assert_eq!(on.run(&["repair", "--catalog", &copy.url()]), Some(78));
    assert!(!node.is_ready(), "{}", node.stderr());
}

/// Lets some nodes reach a promoted standby for a while, and then the primary again.
pub(super) fn split(on: &mut Deployment<'_>, random: &mut Random) {
    let begun = Instant::now();
    let second = Postgres::standby_of(on.cluster.postgres.port);
    second.promote();
    // With the next entry of the journal, the primary is ahead. Otherwise either side could win.
    let journalled = on.journal_entries();
    on.wait(10 * LEASE_MS, |on| on.journal_entries() > journalled + 1);
    let moved = [*random.pick(&nodes_with("ingest")[..2]), *random.pick(&nodes_with("index")[..1])];
    on.note(&format!("nodes {moved:?} reach a second primary"));
    on.clients.ledger().lose_commits(begun);
    moved.iter().for_each(|node| on.nodes[*node].relay.point_to(Some(second.port)));
    on.pause(random.between(LEASE_MS, 4 * LEASE_MS));
    on.note("the second primary is gone");
    moved.iter().for_each(|node| on.nodes[*node].relay.point_to(Some(on.cluster.postgres.port)));
    on.clients.ledger().lose_commits(begun);
}

/// Moves the catalog to another server by a dump.
pub(super) fn move_catalog(on: &mut Deployment<'_>) {
    on.note("the catalog moves by a dump");
    let begun = Instant::now();
    on.nodes.iter().for_each(|node| node.relay.point_to(None));
    let copy = on.cluster.postgres.copy_by_dump();
    replace_primary(on, copy);
    // A commit may have been on its way.
    on.clients.ledger().lose_commits(begun);
    (0..ROLES.len()).for_each(|node| on.nodes[node].relay.point_to(Some(on.cluster.postgres.port)));
}
