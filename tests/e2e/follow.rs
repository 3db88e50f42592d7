//! Tests `needle send --follow`: every line is stored once, through rotation and kills.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use rustix::process::Signal;

use crate::harness::{Process, Server, poll};

/// Starts to follow a folder.
fn follow(server: &Server, folder: &Path) -> Process {
    let state = folder.with_file_name("positions.json");
    let arguments =
        ["send", "--follow", folder.to_str().unwrap(), "--state", state.to_str().unwrap()];
    Process::spawn(&mut server.command(&arguments))
}

/// A line of a log; each has its own number.
fn line(number: usize) -> String {
    format!("2026-12-23 10:00:00.{number:06} INFO line {number}\n")
}

fn append(path: &Path, lines: std::ops::Range<usize>) {
    let mut file = File::options().append(true).create(true).open(path).unwrap();
    file.write_all(lines.map(line).collect::<String>().as_bytes()).unwrap();
}

fn count(server: &Server) -> usize {
    let answer = server.get("/api/v1/count", &[("q", "kind:log")]).expect(200);
    answer["count"].as_u64().unwrap().try_into().unwrap()
}

/// Waits for the last line, and checks that all lines before it are stored once.
#[track_caller]
fn assert_all(server: &Server, lines: usize) {
    poll(&format!("{lines} lines"), || (count(server) >= lines).then_some(()));
    let mut numbers: Vec<usize> = server
        .search("kind:log")
        .iter()
        .map(|record| {
            let text = record["body"].as_str().unwrap();
            text.rsplit(' ').next().unwrap().parse().unwrap()
        })
        .collect();
    numbers.sort_unstable();
    let expected: Vec<usize> = (0..lines).collect();
    assert_eq!(numbers, expected, "each line once");
}

/// `app.log` becomes `app.log.1`, this one `app.log.2`, and so on.
fn rename(log: &Path) {
    let number = |number: usize| log.with_extension(format!("log.{number}"));
    let last = (1..).find(|at| !number(*at).exists()).unwrap();
    for at in (1..last).rev() {
        fs::rename(number(at), number(at + 1)).unwrap();
    }
    fs::rename(log, number(1)).unwrap();
}

#[test]
fn sigterm_ends_it_with_success_and_the_next_run_goes_on() {
    let server = Server::start();
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("logs");
    fs::create_dir(&folder).unwrap();
    for lines in [0..10, 10..20] {
        append(&folder.join("app.log"), lines.clone());
        let mut follower = follow(&server, &folder);
        assert_all(&server, lines.end);
        follower.signal(Signal::TERM);
        assert_eq!(follower.wait(), Some(0));
    }
}

#[test]
fn it_waits_for_a_server_that_starts_later_and_loses_no_deleted_log() {
    let mut server = Server::start();
    let address = server.process().address("http");
    server.kill();
    let place = tempfile::tempdir().unwrap();
    let folder = place.path().join("shop");
    fs::create_dir(&folder).unwrap();
    let log = folder.join("app.log");
    append(&log, 0..10);

    let follower = follow(&server, &folder);
    follower.wait_for_text("waiting to retry");
    assert!(follower.stderr().contains("refuses connections"), "{}", follower.stderr());
    append(&log, 10..20);
    fs::remove_file(&log).unwrap();
    server.start_again_with(&["--http", &address]);
    assert_all(&server, 20);
}

#[test]
fn a_stop_during_an_outage_keeps_the_lines_of_logs_that_are_deleted_around_it() {
    for (signal, code) in [(Signal::TERM, 0), (Signal::INT, 130)] {
        let mut server = Server::start();
        let address = server.process().address("http");
        server.kill();
        let place = tempfile::tempdir().unwrap();
        let folder = place.path().join("shop");
        fs::create_dir(&folder).unwrap();
        let log = folder.join("app.log");
        append(&log, 0..10);

        let mut follower = follow(&server, &folder);
        follower.wait_for_text("waiting to retry");
        append(&log, 10..20);
        fs::remove_file(&log).unwrap();
        append(&log, 20..30);
        follower.signal(signal);
        assert_eq!(follower.wait(), Some(code));
        fs::remove_file(&log).unwrap();

        server.start_again_with(&["--http", &address]);
        let _again = follow(&server, &folder);
        assert_all(&server, 30);
    }
}

#[test]
fn a_renamed_log_is_read_to_its_end() {
    let server = Server::start();
    let place = tempfile::tempdir().unwrap();
    let folder = place.path().join("shop");
    fs::create_dir(&folder).unwrap();
    let log = folder.join("app.log");
    append(&log, 0..10);
    let _follower = follow(&server, &folder);
    assert_all(&server, 10);
    let mut open = File::options().append(true).open(&log).unwrap();
    rename(&log);
    append(&log, 10..20);
    assert_all(&server, 20);
    // A program writes to the renamed file until it is told to open the new one.
    open.write_all(line(20).as_bytes()).unwrap();
    assert_all(&server, 21);
    assert_eq!(server.search("service:shop").len(), 21, "the folder names the service");
}

#[test]
fn a_copied_and_truncated_log_is_read_to_its_end() {
    let server = Server::start();
    let place = tempfile::tempdir().unwrap();
    let folder = place.path().join("shop");
    fs::create_dir(&folder).unwrap();
    let log = folder.join("app.log");
    append(&log, 0..1000);
    let mut follower = follow(&server, &folder);
    assert_all(&server, 1000);
    follower.kill();
    append(&log, 1000..1010);
    fs::copy(&log, folder.join("app.log.1")).unwrap();
    File::options().write(true).truncate(true).open(&log).unwrap();
    append(&log, 1010..1020);
    let _follower = follow(&server, &folder);
    assert_all(&server, 1020);
    fs::copy(&log, folder.join("app.log.2")).unwrap();
    File::options().write(true).truncate(true).open(&log).unwrap();
    append(&log, 1020..1021);
    assert_all(&server, 1021);
}

#[test]
fn kills_and_rotations_lose_and_repeat_nothing() {
    const ROUNDS: usize = 12;
    const LINES: usize = 400;
    let server = Server::start();
    let place = tempfile::tempdir().unwrap();
    let folder = place.path().join("shop");
    fs::create_dir(&folder).unwrap();
    let log = folder.join("app.log");
    append(&log, 0..LINES);
    for round in 1..ROUNDS {
        let mut follower = follow(&server, &folder);
        let begin = round * LINES;
        for part in 0..4 {
            let lines = LINES / 4;
            append(&log, begin + part * lines..begin + (part + 1) * lines);
            // Up to two rotations in a round, also while nothing follows.
            if (round + part) % 3 == 0 {
                rename(&log);
            }
            if part == round % 4 {
                let stored = count(&server);
                poll("another batch", || {
                    (count(&server) > stored || stored >= begin).then_some(())
                });
                follower.kill();
            }
        }
    }
    if !log.exists() {
        append(&log, 0..0);
    }
    let _follower = follow(&server, &folder);
    assert_all(&server, ROUNDS * LINES);
}

#[test]
fn only_one_process_follows_with_the_same_positions() {
    let server = Server::start();
    let place = tempfile::tempdir().unwrap();
    let folder = place.path().join("shop");
    fs::create_dir(&folder).unwrap();
    append(&folder.join("app.log"), 0..1);
    let _follower = follow(&server, &folder);
    assert_all(&server, 1);
    let mut second = follow(&server, &folder);
    assert_eq!(second.wait(), Some(2));
    poll("the reason", || second.stderr().contains("--state").then_some(()));
}
