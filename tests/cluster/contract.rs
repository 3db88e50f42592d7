//! Runs the same rules on every catalog and every object store.

use std::process::Command;

use needle_storage::{ClusterSettings, contract};

use crate::harness::{run, stdout_of};
use crate::nodes::Cluster;

/// Clients of object stores read the environment, so a test runs again in a process that has it.
const CHILD: &str = "CONTRACT_TEST_CHILD";

#[test]
fn sqlite_and_local_files_keep_the_contract() {
    contract::of_one_machine(tempfile::tempdir().unwrap().path()).unwrap();
}

#[test]
fn postgresql_s3_and_shared_folders_keep_the_contract() {
    if std::env::var_os(CHILD).is_some() {
        let [store, catalog] =
            ["NEEDLE_STORE", "NEEDLE_CATALOG"].map(|name| std::env::var(name).unwrap());
        return contract::of_cluster(&ClusterSettings { store, catalog, ..Default::default() })
            .unwrap();
    }
    assert_kept(&Cluster::start());
    assert_kept(&Cluster::on_files());
}

/// Runs the contract on an empty cluster.
pub(crate) fn assert_kept(cluster: &Cluster) {
    let mut again = Command::new(std::env::current_exe().unwrap());
    again.args(["contract::postgresql", "--nocapture"]).env(CHILD, "1").envs(cluster.environment());
    assert!(stdout_of(&run(&mut again)).contains("1 passed"));
}
