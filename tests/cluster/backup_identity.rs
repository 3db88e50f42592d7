//! Only a folder or a cluster that has had the records of a backup can update it.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Output;

use tempfile::TempDir;

use crate::copies::assert_refused;
use crate::harness::{Server, needle, run, stdout_of};
use crate::nodes::Cluster;
use crate::records::lines;
use crate::servers::{copy, files_below};

const OTHER_RECORDS: &str = "may have other records than";
const LOST: &str = "may have records that were lost to damage in";
const IDENTITY: &str = "_needle/identity";

/// A stopped server, and a folder for its backups.
struct Machine {
    server: Server,
    backups: TempDir,
}

impl Machine {
    /// Stores ten records, and makes the backup `nightly`.
    fn with_backup() -> Machine {
        let mut server = Server::start();
        server.send_lines(&lines(0..10));
        server.kill();
        let machine = Machine { server, backups: tempfile::tempdir().unwrap() };
        machine.assert_updates(10);
        machine
    }

    fn store(&mut self, records: Range<u64>) {
        self.server.start_again();
        self.server.send_lines(&lines(records));
        self.server.kill();
    }

    /// Stores records, and stops the server cleanly, which flushes them.
    fn store_in_shard(&mut self, records: Range<u64>) {
        self.server.start_again();
        self.server.send_lines(&lines(records));
        self.server.stop();
    }

    fn lose_disk(&self) {
        fs::remove_dir_all(self.server.data()).unwrap();
    }

    fn backup(&self, name: &str) -> PathBuf {
        self.backups.path().join(name)
    }

    fn run(&self, arguments: &[&str], backup: &str) -> Output {
        run(needle(arguments).arg(self.backup(backup)).arg("--data").arg(self.server.data()))
    }

    fn update(&self) -> Output {
        self.run(&["backup", "--update"], "nightly")
    }

    #[track_caller]
    fn assert_updates(&self, records: u64) {
        let report = stdout_of(&self.update());
        assert!(report.contains(&format!("with {records} records")), "{report}");
    }
}

#[test]
fn a_new_folder_at_the_same_path_is_refused_and_a_restored_one_updates() {
    let mut machine = Machine::with_backup();
    machine.lose_disk();
    machine.store(100..115);
    assert_refused(&machine.update(), OTHER_RECORDS);

    machine.lose_disk();
    stdout_of(&machine.run(&["restore"], "nightly"));
    machine.assert_updates(10);
    machine.store(10..20);
    machine.assert_updates(20);
}

#[test]
fn a_folder_that_has_lost_a_frame_of_its_log_is_refused() {
    let mut machine = Machine::with_backup();
    machine.store(10..20);
    let folder = machine.server.data().join("_needle/wal");
    let log = folder.join(files_below(&folder).iter().min().unwrap());
    let mut bytes = fs::read(&log).unwrap();
    bytes[150] ^= 4;
    fs::write(&log, bytes).unwrap();

    machine.store_in_shard(20..30);
    assert_refused(&machine.update(), LOST);
}

#[test]
fn a_folder_from_an_older_backup_or_snapshot_is_refused() {
    let mut machine = Machine::with_backup();
    stdout_of(&machine.run(&["backup"], "older"));
    machine.server.start_again();
    machine.server.send_lines(&lines(10..15));
    machine.server.process().signal(rustix::process::Signal::STOP);
    copy(machine.server.data(), &machine.backup("snapshot"));
    machine.server.process().signal(rustix::process::Signal::CONT);
    machine.server.send_lines(&lines(15..20));
    machine.assert_updates(20);
    machine.server.kill();

    machine.lose_disk();
    stdout_of(&machine.run(&["restore"], "older"));
    machine.store(100..150);
    assert_refused(&machine.update(), OTHER_RECORDS);

    machine.lose_disk();
    copy(&machine.backup("snapshot"), machine.server.data());
    machine.store(100..150);
    assert_refused(&machine.update(), OTHER_RECORDS);
}

#[test]
fn a_backup_without_an_identity_is_updated_only_from_its_source() {
    let mut machine = Machine::with_backup();
    let of_backup = machine.backup("nightly").join(IDENTITY);
    fs::remove_file(machine.server.data().join(IDENTITY)).unwrap();
    fs::remove_file(&of_backup).unwrap();
    machine.assert_updates(10);

    fs::remove_file(&of_backup).unwrap();
    machine.store(10..20);
    machine.assert_updates(20);

    fs::remove_file(&of_backup).unwrap();
    machine.lose_disk();
    machine.store(100..150);
    assert_refused(&machine.update(), OTHER_RECORDS);
}

#[test]
fn a_new_folder_does_not_continue_an_interrupted_backup() {
    let mut machine = Machine::with_backup();
    let source = machine.server.data().canonicalize().unwrap();
    let marker = serde_json::json!({"command": "backup", "source": source});
    fs::write(machine.backup("nightly/_needle/unfinished-copy"), marker.to_string()).unwrap();
    machine.lose_disk();
    machine.store(100..150);
    assert_refused(&machine.run(&["backup"], "nightly"), OTHER_RECORDS);
    fs::remove_file(machine.backup("nightly/_needle/catalog.db")).unwrap();
    assert_refused(&machine.update(), OTHER_RECORDS);
}

#[test]
fn the_identity_outlasts_a_torn_write_and_a_repair_and_its_damage_stops_no_server() {
    let mut machine = Machine::with_backup();
    let data = machine.server.data().to_owned();
    fs::write(data.join("_needle/identity.tmp"), "{\"epo").unwrap();
    fs::remove_file(data.join("_needle/catalog.db")).unwrap();
    run(needle(&["repair", "--data"]).arg(&data));
    machine.store(10..20);
    machine.assert_updates(20);

    fs::write(data.join(IDENTITY), "{\"epo").unwrap();
    let report = stdout_of(&run(needle(&["check", "--data"]).arg(&data)));
    assert!(report.contains("note _needle/identity: is damaged"), "{report}");
    machine.store(20..30);
    assert_refused(&machine.update(), OTHER_RECORDS);
}

#[test]
fn a_cluster_at_the_same_address_updates_only_a_backup_whose_records_it_has_had() {
    let cluster = Cluster::on_files();
    let store = |records| cluster.node("ingest").send(&lines(records));
    let update = || cluster.run(&["backup", "--update", &cluster.path("nightly")]);
    let lose_catalog = || cluster.postgres.sql("drop schema needle cascade");
    let lose_all = || {
        lose_catalog();
        fs::remove_dir_all(cluster.path("store")).unwrap();
    };
    store(0..10);
    cluster.succeeds(&["backup", &cluster.path("older")]);
    copy(cluster.path("store").as_ref(), cluster.path("old-store").as_ref());
    store(10..20);
    stdout_of(&update());

    lose_all();
    store(100..150);
    assert_refused(&update(), OTHER_RECORDS);

    lose_all();
    cluster.succeeds(&["restore", &cluster.path("older")]);
    store(100..150);
    assert_refused(&update(), OTHER_RECORDS);

    lose_all();
    fs::rename(cluster.path("old-store"), cluster.path("store")).unwrap();
    cluster.succeeds(&["repair", "--force"]);
    assert_refused(&update(), OTHER_RECORDS);

    lose_all();
    cluster.succeeds(&["restore", &cluster.path("nightly")]);
    store(20..30);
    stdout_of(&update());
    lose_catalog();
    cluster.succeeds(&["repair", "--force"]);
    assert!(stdout_of(&update()).contains("with 30 records"));
}

#[test]
fn a_backup_without_epochs_is_updated_from_a_source_that_lists_all_its_shards() {
    let mut machine = Machine::with_backup();
    machine.store_in_shard(10..20);
    machine.assert_updates(20);
    fs::remove_file(machine.backup("nightly").join(IDENTITY)).unwrap();
    machine.assert_updates(20);

    machine.store(20..30);
    machine.assert_updates(30);
    fs::remove_file(machine.backup("nightly").join(IDENTITY)).unwrap();
    assert_refused(&machine.update(), "or needle 0.2.0 has written the backup");
}

#[test]
fn a_folder_whose_repair_has_lost_records_updates_only_later_backups() {
    for fault in ["missing", "damaged", "missing with the catalog"] {
        let mut machine = Machine::with_backup();
        machine.store_in_shard(10..20);
        machine.store_in_shard(20..30);
        machine.assert_updates(30);
        let data = machine.server.data().to_owned();
        let shards = files_below(&data).into_iter().filter(|path| path.ends_with(".parquet"));
        let shard = data.join(shards.min().unwrap());
        fs::remove_file(&shard).unwrap();
        // A repair would recover the records from the log.
        fs::remove_dir_all(data.join("_needle/wal")).unwrap();
        run(needle(&["repair", "--dry-run", "--data"]).arg(&data));
        machine.assert_updates(30);
        match fault {
            "missing" => {}
            "damaged" => fs::write(&shard, "damaged").unwrap(),
            _ => fs::remove_file(data.join("_needle/catalog.db")).unwrap(),
        }

        run(needle(&["repair", "--data"]).arg(&data));
        assert_refused(&machine.update(), LOST);
        fs::remove_file(machine.backup("nightly").join(IDENTITY)).unwrap();
        assert_refused(&machine.update(), LOST);

        stdout_of(&machine.run(&["backup"], "later"));
        machine.store(30..40);
        stdout_of(&run(needle(&["repair", "--data"]).arg(&data)));
        stdout_of(&machine.run(&["backup", "--update"], "later"));
    }
}

#[test]
fn a_cluster_whose_repair_has_lost_records_updates_only_later_backups() {
    let cluster = Cluster::on_files();
    let update = |name| cluster.run(&["backup", "--update", &cluster.path(name)]);
    let node = cluster.node("all");
    node.send(&lines(0..10));
    node.flush(false);
    stdout_of(&update("nightly"));

    fs::remove_dir_all(cluster.path("store/default")).unwrap();
    let report = String::from_utf8(cluster.run(&["check"]).stdout).unwrap();
    assert!(report.contains("if --store is an incomplete copy"), "{report}");
    cluster.run(&["repair", "--dry-run"]);
    stdout_of(&update("nightly"));
    cluster.run(&["repair"]);
    assert_refused(&update("nightly"), LOST);

    stdout_of(&update("later"));
    node.send(&lines(10..20));
    cluster.succeeds(&["repair"]);
    stdout_of(&update("later"));
}
