//! Ends all faults, and does what the manual tells an operator: run `repair` when `check` or a node
//! asks for it. The cluster must then accept records, answer completely, and be sound.

use std::time::{Duration, Instant};

use super::backups::Backups;
use super::clients::{ROLES, nodes_with};
use super::deployment::Deployment;
use crate::random::Random;

/// A cluster that takes longer hangs. No test measures time with this.
const DEADLINE: Duration = Duration::from_secs(120);
/// A node may ask for a repair for a moment after it, until it has read the catalog again.
const ASKS_AFTER_REPAIR: Duration = Duration::from_secs(10);

/// With `is_unattended`, nobody runs `check` until the nodes have found the lost commits.
pub(super) fn recover(on: &mut Deployment<'_>, backups: &mut Backups, is_unattended: bool) {
    on.note("the faults end");
    on.repaired = None;
    on.store.end_faults();
    (0..ROLES.len()).for_each(|node| on.set_frozen(node, false));
    for running in std::mem::take(&mut on.commands) {
        on.finish(running);
    }
    backups.wait_for_running(on);
    if on.clients.ledger().has_loss() {
        // Nodes cannot tell an empty database from a wrong address.
        let is_empty =
            on.cluster.postgres.sql("select to_regnamespace('needle')").trim().is_empty();
        if is_unattended && !is_empty {
            on.note("wait until the nodes find what is lost");
            attend(on, |on| works(on).and_then(|()| has_everything(on)));
        } else {
            is_sound_or_repair(on);
        }
    }
    attend(on, works);
    if !is_sound_or_repair(on) {
        attend(on, works);
        assert_eq!(on.run(&["check"]), Some(0), "the cluster is not sound after a repair");
    }
    on.clients.ledger().recovered();
    attend(on, works);
    backups.continue_unfinished(on);
}

/// Merges all shards, and audits the cluster with new processes.
pub(super) fn merge_and_restart(on: &mut Deployment<'_>) {
    on.note("merge all shards, and restart all nodes");
    attend(on, |on| on.clients.flush(nodes_with("query")[0], true));
    (0..ROLES.len()).for_each(|node| on.kill(node));
    attend(on, answers);
    (0..ROLES.len()).for_each(|node| on.stop(node));
    assert_eq!(on.run(&["check"]), Some(0), "the cluster is not sound at the end");
}

/// Waits for a condition, and runs `repair` if the nodes ask for it. One repair must be enough.
fn attend(on: &mut Deployment<'_>, condition: impl Fn(&mut Deployment<'_>) -> Result<(), String>) {
    let until = Instant::now() + DEADLINE;
    while let Err(reason) = condition(on) {
        assert!(Instant::now() < until, "the cluster does not recover: {reason}");
        if reason.contains("needle repair") {
            assert!(on.clients.ledger().has_loss(), "no commit is lost, but: {reason}");
            if let Some(repaired) = on.repaired {
                assert!(repaired.elapsed() < ASKS_AFTER_REPAIR, "after a repair: {reason}");
            } else {
                on.note(&format!("a node asks for a repair: {reason}"));
                repair(on);
            }
        }
        on.pause(300);
    }
}

/// Runs `check`, and `repair` if it finds damage. Returns whether the cluster was sound.
fn is_sound_or_repair(on: &mut Deployment<'_>) -> bool {
    let code = on.run(&["check"]);
    if code != Some(0) {
        assert_eq!(code, Some(2), "check does not examine the cluster");
        repair(on);
    }
    code == Some(0)
}

fn repair(on: &mut Deployment<'_>) {
    // With 2 it reports a possible loss. The oracle decides whether there is one.
    let code = on.run(&["repair"]);
    assert!(matches!(code, Some(0 | 2)), "repair ends with {code:?}");
    on.repaired = Some(Instant::now());
}

/// Whether all nodes run, acknowledge records and answer completely.
fn works(on: &mut Deployment<'_>) -> Result<(), String> {
    let answered = answers(on);
    let random = &mut Random::of(on.clients.ledger().batches(), 0);
    let sent = nodes_with("ingest").into_iter().map(|node| on.clients.send_one(node, random));
    all(sent.chain([answered]))
}

fn answers(on: &mut Deployment<'_>) -> Result<(), String> {
    (0..ROLES.len()).for_each(|node| on.start_node(node));
    let started = all((0..ROLES.len()).map(|node| on.bring_up(node, 2_000)));
    let audits = nodes_with("query").into_iter().map(|node| on.clients.audit(node).map(drop));
    all(audits.chain([started]))
}

/// Whether an answer also holds what is in doubt.
fn has_everything(on: &mut Deployment<'_>) -> Result<(), String> {
    let begun = Instant::now();
    let records = on.clients.audit(nodes_with("query")[0])?;
    on.clients.ledger().expectation_without_doubt(begun).judge(&records)
}

/// Joins all errors, because any of them may ask for a repair.
fn all(results: impl Iterator<Item = Result<(), String>>) -> Result<(), String> {
    let errors: Vec<String> = results.filter_map(Result::err).collect();
    if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
}
