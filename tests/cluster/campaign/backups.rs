//! Makes backups in good and in bad places. Each one that was finished must still restore at the
//! end, whatever has happened beside it.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use needle_test_support::oracle::{Answer, Batch};

use super::deployment::{Deployment, Running};
use super::ledger::Expectation;
use crate::harness::{Server, needle, run, stdout_of};
use crate::random::Random;

#[derive(Default)]
pub(super) struct Backups {
    places: u64,
    running: Vec<Backup>,
    /// The places of backups that were killed or have failed.
    unfinished: Vec<String>,
    finished: Vec<(String, Expectation)>,
}

struct Backup {
    place: String,
    begun: Instant,
    command: Running,
}

impl Backups {
    pub(super) fn make(&mut self, on: &mut Deployment<'_>, random: &mut Random) {
        self.places += 1;
        let beside = format!("s3://needle/backup-{}", self.places);
        let below = format!("s3://needle/logs/backups/{}", self.places);
        match random.below(8) {
            0 => self.running.push(begin(on, &beside)),
            1 => self.run(on, &beside),
            // It is right to refuse this place.
            2 => self.run(on, &below),
            3 | 4 => self.move_by_hand(on, &below),
            5 => add_foreign_backup(on, &below),
            _ => self.interrupt(on, &beside, random),
        }
    }

    fn run(&mut self, on: &mut Deployment<'_>, place: &str) {
        let backup = begin(on, place);
        self.finish(on, backup);
    }

    fn finish(&mut self, on: &mut Deployment<'_>, Backup { place, begun, command }: Backup) {
        if on.finish(command) == Some(0) {
            self.finished.push((place, on.clients.ledger().expectation(begun)));
        } else if place.starts_with("s3://needle/backup-") {
            self.unfinished.push(place);
        }
    }

    /// Kills a backup after some writes, and may put another one below it. The recovery continues
    /// the first.
    fn interrupt(&mut self, on: &mut Deployment<'_>, place: &str, random: &mut Random) {
        let (mut backup, writes) = (begin(on, place), random.between(2, 4));
        let write = format!("PUT /{}/", place.trim_start_matches("s3://"));
        on.wait(20_000, |on| {
            on.store.count(&write) >= writes || backup.command.process.has_ended()
        });
        backup.command.process.kill();
        self.finish(on, backup);
        match random.below(3) {
            0 => self.run(on, &format!("{place}/inner")),
            1 => self.move_by_hand(on, &format!("{place}/moved")),
            _ => {}
        }
    }

    fn move_by_hand(&mut self, on: &mut Deployment<'_>, place: &str) {
        let folder = on.cluster.path(&format!("backup-{}", self.places));
        self.run(on, &folder);
        if let Some((moved, _)) = self.finished.last_mut().filter(|(last, _)| *last == folder) {
            upload(on, Path::new(&folder), place);
            place.clone_into(moved);
        }
    }

    pub(super) fn wait_for_running(&mut self, on: &mut Deployment<'_>) {
        for backup in std::mem::take(&mut self.running) {
            self.finish(on, backup);
        }
    }

    /// Repeats the commands that did not succeed. A command may refuse its place: another backup
    /// may lie inside or around it, or the kill may have come after the last write.
    pub(super) fn continue_unfinished(&mut self, on: &mut Deployment<'_>) {
        for place in std::mem::take(&mut self.unfinished) {
            let Backup { place, begun, command } = begin(on, &place);
            match on.finish(command) {
                Some(0) => self.finished.push((place, on.clients.ledger().expectation(begun))),
                code => assert_eq!(code, Some(78), "the backup to {place} does not go on"),
            }
        }
    }

    /// Restores each finished backup on one machine, and audits it. Returns their number.
    pub(super) fn restore_all(&self, on: &mut Deployment<'_>) -> usize {
        for (place, expectation) in &self.finished {
            on.note(&format!("restore {place}"));
            let folder = tempfile::tempdir().unwrap();
            let mut restore = on.command(&["restore", place]);
            restore.env_remove("NEEDLE_STORE").env_remove("NEEDLE_CATALOG");
            stdout_of(&run(restore.env_remove("NEEDLE_CONFIG").env("NEEDLE_DATA", folder.path())));
            if let Err(wrong) = expectation.judge(&Server::start_on(folder).search("*")) {
                panic!("the backup in {place} has {wrong}");
            }
        }
        self.finished.len()
    }
}

fn begin(on: &mut Deployment<'_>, place: &str) -> Backup {
    Backup { place: place.to_owned(), begun: Instant::now(), command: on.spawn(&["backup", place]) }
}

/// Puts the folder of another server in a place. Its records must never show in the cluster.
fn add_foreign_backup(on: &mut Deployment<'_>, place: &str) {
    let (mut other, no) = (Server::start(), Answer::No);
    let batch = Batch { producer: 999_999, first: 0, records: 5, answer: no, deletion: no };
    other.post("/api/v1/logs", "application/x-ndjson", batch.body()).expect(200);
    other.flush();
    other.stop();
    let folder = tempfile::tempdir().unwrap();
    stdout_of(&run(needle(&["backup", "--data"]).args([other.data(), folder.path()])));
    on.note("another server makes a backup");
    upload(on, folder.path(), place);
}

/// Copies the files of a folder to the S3 server, without needle and without faults.
fn upload(on: &mut Deployment<'_>, folder: &Path, place: &str) {
    on.note(&format!("move the backup to {place} by hand"));
    let mut curl = Command::new("curl");
    curl.args([
        "--disable",
        "--silent",
        "--show-error",
        "--fail",
        "--fail-early",
        "--noproxy",
        "*",
    ]);
    curl.args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--user"]);
    let variables = BTreeMap::from_iter(on.cluster.environment());
    curl.arg(format!("{}:{}", variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]));
    // S3 requires this header, and curl 7 does not add it.
    curl.args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
    let top = place.replace("s3:/", &on.cluster.s3().url());
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for path in std::fs::read_dir(next).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else {
                let url = format!("{top}/{}", path.strip_prefix(folder).unwrap().display());
                curl.arg("--upload-file").arg(path).arg(url);
            }
        }
    }
    stdout_of(&run(&mut curl));
}
