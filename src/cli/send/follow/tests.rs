use std::collections::HashSet;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{BodyFormat, RawRequest};

use super::super::queue::Ticket;
use super::super::tests::{Collected, command};
use super::super::{Signal, Target, input};
use super::outbox::PendingBatch;
use super::sending::read;
use super::*;

/// A folder of logs, a follower, a server and a clock.
pub(super) struct World {
    _folder: tempfile::TempDir,
    root: PathBuf,
    command: &'static SendCommand,
    follower: Option<Follower<'static>>,
    pub(super) now: Timestamp,
    pub(super) limits: Limits,
    /// Whether the requests stay open until the test has them stored and answered.
    pub(super) is_slow: bool,
    /// The requests without an answer.
    pub(super) requests: Vec<(Ticket, Arc<PendingBatch>)>,
    /// The follower is killed after so many more batches, before it learns that the last is stored.
    pub(super) batches_left: usize,
    /// What happened, for the message of a failure.
    pub(super) events: Vec<String>,
    pub(super) stored: Vec<PendingBatch>,
    ids: HashSet<String>,
}

impl World {
    /// `arguments` are flags, and paths within the folder.
    pub(super) fn new(arguments: &[&str]) -> World {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        let whole = |text: &&str| match text.starts_with('-') {
            true => (*text).to_owned(),
            false => root.join(text).display().to_string(),
        };
        let arguments: Vec<String> = arguments.iter().map(whole).collect();
        let command = command(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
        World {
            _folder: folder,
            root,
            command: Box::leak(Box::new(command)),
            follower: None,
            now: Timestamp::now(),
            limits: Limits { open_max: 100, requests_max: 100 },
            is_slow: false,
            requests: Vec::new(),
            batches_left: usize::MAX,
            events: arguments,
            stored: Vec::new(),
            ids: HashSet::new(),
        }
    }

    pub(super) fn at(&self, name: &str) -> PathBuf {
        let path = self.root.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        path
    }

    pub(super) fn open(&self, name: &str) -> File {
        File::options().append(true).create(true).open(self.at(name)).unwrap()
    }

    pub(super) fn write(&mut self, mut file: &File, bytes: &[u8]) {
        file.write_all(bytes).unwrap();
        self.now += Duration::from_millis(1);
        file.set_modified(self.now.try_into().unwrap()).unwrap();
        self.now += Duration::from_millis(1);
    }

    pub(super) fn append(&mut self, name: &str, bytes: impl AsRef<[u8]>) {
        self.write(&self.open(name), bytes.as_ref());
    }

    pub(super) fn rename(&self, name: &str, new: &str) {
        fs::rename(self.at(name), self.at(new)).unwrap();
    }

    pub(super) fn remove(&self, name: &str) {
        fs::remove_file(self.at(name)).unwrap();
    }

    pub(super) fn truncate(&mut self, name: &str) {
        self.open(name).set_len(0).unwrap();
        self.append(name, "");
    }

    pub(super) fn bytes(&self, name: &str) -> Vec<u8> {
        fs::read(self.at(name)).unwrap()
    }

    pub(super) fn link(&self, name: &str, target: &str) {
        std::os::unix::fs::symlink(self.at(target), self.at(name)).unwrap();
    }

    fn compress(&mut self, name: &str, new: &str) {
        self.append(new, gzip(&self.bytes(name)));
        self.remove(name);
    }

    pub(super) fn kill(&mut self) {
        self.follower = None;
        self.requests.clear();
    }

    /// Reads once, and searches before if asked to. Starts the follower if it does not run.
    pub(super) fn poll(&mut self, searches: bool) {
        self.now += POLL_INTERVAL;
        let (now, is_new) = (self.now, self.follower.is_none());
        let mut follower = self.follower.take().unwrap_or_else(|| {
            let journal = self.journal();
            Follower::new(self.command, journal, self.limits, now).unwrap()
        });
        let event = if is_new { "start" } else { ["read", "search"][usize::from(searches)] };
        self.events.push(event.to_owned());
        if searches || is_new {
            follower.search(now);
        }
        follower.poll();
        follower.read(&|| now).unwrap();
        self.requests.extend(std::iter::from_fn(|| follower.start()));
        self.follower = Some(follower);
        while !self.is_slow && !self.requests.is_empty() {
            self.answer(0);
        }
    }

    /// Lets the server store the batch of a request, without an answer.
    pub(super) fn store(&mut self, request: usize) {
        let (_, batch) = &self.requests[request];
        if self.ids.insert(batch.id.clone()) {
            let name = batch.log.path.file_name().unwrap_or_default().display();
            self.events.push(format!("sent {name}:{}", batch.first_line));
            self.stored.push(PendingBatch::clone(batch));
        }
    }

    /// Lets the server store the batch of a request, and answer.
    pub(super) fn answer(&mut self, request: usize) {
        self.store(request);
        self.batches_left -= 1;
        if self.batches_left == 0 {
            self.batches_left = usize::MAX;
            return self.kill();
        }
        let follower = self.follower.as_mut().unwrap();
        follower.finish(self.requests.remove(request).0).unwrap();
        self.requests.extend(std::iter::from_fn(|| follower.start()));
    }

    /// A child that another test starts holds the lock of the last run until it runs its program.
    fn journal(&self) -> Journal {
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            match Journal::open(Some(&self.at("state")), "") {
                Ok(journal) => return journal,
                Err(error) => assert!(Instant::now() < deadline, "{error:#}"),
            }
        }
    }

    /// Follows for so many seconds.
    pub(super) fn run(&mut self, seconds: u64) {
        (0..seconds * 4).for_each(|count| self.poll(count % 4 == 0));
    }

    /// The lines that the server has, without headers, in the order of their arrival.
    pub(super) fn lines(&self) -> Vec<String> {
        let lines = self.stored.iter().flat_map(|batch| {
            let lines = std::str::from_utf8(&batch.body).unwrap().lines();
            lines.skip(batch.head_lines as usize).map(str::to_owned)
        });
        lines.collect()
    }

    /// Follows for a while, restarts, and expects these lines in any order.
    #[track_caller]
    fn expect(&mut self, expected: &[&str]) {
        self.run(5);
        self.kill();
        self.run(5);
        let (mut lines, mut expected) = (self.lines(), expected.to_vec());
        lines.sort_unstable();
        expected.sort_unstable();
        assert_eq!(lines, expected);
    }

    /// The records that the server would store of the followed batches.
    fn followed_records(&self) -> Vec<String> {
        let mut sink = Collected::default();
        for batch in &self.stored {
            read(self.command, &batch.log.input(), batch, &mut sink).unwrap();
        }
        records(sink)
    }

    /// The same for an import.
    fn imported_records(&self) -> Vec<String> {
        let mut sink = Collected::default();
        for input in input::find(&self.command.files).unwrap().inputs {
            let reader = input.open(&ProgressBar::hidden()).unwrap();
            super::super::read_from(self.command, &input, reader, &mut sink).unwrap();
        }
        records(sink)
    }
}

pub(super) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(bytes).unwrap();
    gzip.finish().unwrap()
}

fn records(sink: Collected) -> Vec<String> {
    assert_eq!(sink.rejected, []);
    let previewer = needle_ingest::Previewer::new(needle_ingest::IngestSettings::default());
    let mut records = Vec::new();
    for batch in sink.batches {
        let request = RawRequest {
            tenant: Tenant::default(),
            format: match batch.target {
                Target::OtlpJson(Signal::Logs) => BodyFormat::OtlpLogsJson,
                Target::OtlpProtobuf(Signal::Logs) => BodyFormat::OtlpLogsProtobuf,
                _ => BodyFormat::TextLogs,
            },
            arrival: UnixNanos(1_797_000_000_000_000_000),
            service: None,
            timezone: None,
            options: Vec::new(),
            body: batch.body.into(),
        };
        let decoded = previewer.preview(request).unwrap().decoded;
        let view = needle_storage::model::RecordsView::new(decoded.signal, &decoded.records);
        records.extend((0..view.len()).map(|row| match view.record(row) {
            needle_storage::model::Record::Log(log) => {
                format!("{:?}", (log.common.time, log.severity, log.body, log.common.attributes))
            }
            span => format!("{span:?}"),
        }));
    }
    records
}

/// Appends the parts with a pause and a restart behind each, and compares with an import.
#[track_caller]
fn assert_like_import(flags: &[&str], parts: &[&[u8]], count: usize) {
    let mut world = World::new(&[flags, &["logs"]].concat());
    for part in parts {
        world.append("logs/app.log", part);
        world.run(3);
        world.kill();
    }
    let records = world.followed_records();
    assert_eq!(records, world.imported_records());
    assert_eq!(records.len(), count, "{records:#?}");
}

#[test]
fn a_followed_file_has_the_records_of_its_import() {
    let row = b"2026-12-01T10:00:00Z,error,one\n";
    assert_like_import(&[], &[b"time,level,message\n", row, &row[..9], &row[9..]], 2);
    let (first, second) =
        (b"#Fields: date time a\n2026-12-01 10:00:00 1\n", b"#Fields: date time b\n");
    assert_like_import(&[], &[first, second, b"2026-12-01 10:00:01 2\n"], 2);
    let text = "\u{feff}2026-12-01 10:00:00 INFO Zoë\r\n2026-12-01 10:00:00 INFO Жук\r\n";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_like_import(&[], &[&utf16[..1], &utf16[1..61], &utf16[61..75], &utf16[75..]], 2);
    let line = b"2026-12-01 10:00:00 INFO \xe4\xe0\n";
    assert_like_import(&["--encoding=windows-1251"], &[line, line], 2);
    assert_like_import(
        &[],
        &[b"{\n \"msg\": \"a\"\n}\n{\n \"level\": \"warn\",\n", b" \"msg\": \"b\"\n}\n"],
        2,
    );
    let part = b"2026-12-01T10:00:00.1Z stdout P INFO \xe6\x94\xaf\xe4\n";
    assert_like_import(&[], &[part, b"2026-12-01T10:00:00.1Z stdout F \xbb\x98\n"], 1);
}

#[test]
fn otlp_files_are_followed_as_they_are_imported() {
    let json =
        br#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"a"}}]}]}]}"#;
    assert_like_import(&[], &[&json[..5], &json[5..], b"\n", json, b"\n"], 2);
    let field = |tag: u8, value: &[u8]| [&[tag, value.len() as u8], value].concat();
    let record = [&[0x10, 9][..], &field(0x2a, &field(0x0a, b"a"))].concat();
    let request = field(0x0a, &field(0x12, &field(0x12, &record)));
    let framed = |message: &[u8]| [&(message.len() as u32).to_be_bytes(), message].concat();
    let compressed = |message: &[u8]| framed(&zstd::encode_all(message, 1).unwrap());
    for message in [framed(&request), compressed(&request), compressed(json)] {
        assert_like_import(&[], &[&message, &message[..6], &message[6..], &message], 3);
    }
}

#[test]
fn a_record_is_sent_when_the_next_one_begins_or_nothing_follows() {
    let mut world = World::new(&["a.log"]);
    world.append("a.log", "2026-12-23 10:00:00 one\n  more\n2026-12-23 10:00:01 two\n  mo");
    world.poll(true);
    assert!(world.lines().is_empty(), "the next line may belong to it");
    world.append("a.log", "re\ncut");
    world.poll(true);
    assert_eq!(world.lines().len(), 2);
    world.run(8);
    assert_eq!(world.lines().len(), 4, "a line without its end waits");
    world.run(3);
    world.append("a.log", "\n");
    world.expect(&[
        "2026-12-23 10:00:00 one",
        "  more",
        "2026-12-23 10:00:01 two",
        "  more",
        "cut",
    ]);
}

#[test]
fn a_line_that_ends_with_a_buffer_waits_for_the_next() {
    let mut world = World::new(&["a.log"]);
    world.append("a.log", format!("{}\nhal", "x".repeat(4092)));
    world.run(30);
    world.append("a.log", "f\n");
    world.expect(&[&"x".repeat(4092), "half"]);
}

#[test]
fn files_that_cannot_be_followed_stop_nothing() {
    let mut world = World::new(&["", "fifo", "missing/a.log"]);
    assert!(std::process::Command::new("mkfifo").arg(world.at("fifo")).status().unwrap().success());
    world.link("dangling.log", "nothing");
    world.link("loop", "loop");
    world.append("wtmp", b"\x07\0\0\0\x05\0\0pts/0\0\0\0\0root\0\0\0\n".repeat(3));
    world.append("lastlog", vec![0; 300_000]);
    world.append("app.log", "one\n");
    let name: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"caf\xe9.log");
    // Some file systems take only UTF-8.
    let odd = fs::write(world.root.join(name), "two\n").is_ok();
    world.run(2);
    world.append("broken.gz", b"\x1f\x8bnothing");
    world.append("missing/a.log", "three\n");
    world.expect(&["one", "three", "two"][..2 + usize::from(odd)]);
}

#[test]
fn files_are_closed_and_opened_again() {
    let mut world = World::new(&["logs"]);
    world.limits.open_max = 2;
    for line in ["one\n", "two\n"] {
        (0..20).for_each(|job| world.append(&format!("logs/job{job}.log"), line));
        world.run(2);
    }
    world.expect(&["one", "two"].repeat(20));
}

#[test]
fn live_files_with_rotated_names_are_sent_and_archives_are_not() {
    let mut world = World::new(&["logs"]);
    world.append("logs/app.log.2.gz", gzip(b"archive\n"));
    world.append("logs/app.log.1", "archive\n");
    world.append("logs/app-2026-11-30.log", "archive\n");
    world.append("logs/app-2026-12-01.log", "daily\n");
    world.append("logs/app.log", "app\n");
    world.append("logs/shop.log.0", "java\n");
    world.append("logs/10.0.0.1", "host\n");
    world.run(2);
    world.append("logs/app-2026-12-01.log", "more\n");
    world.rename("logs/app.log.2.gz", "logs/app.log.3.gz");
    world.compress("logs/app.log.1", "logs/app.log.2.gz");
    world.expect(&["daily", "more", "app", "java", "host"]);
}

#[test]
fn equal_logs_are_both_sent_and_a_copy_is_not() {
    let mut world = World::new(&["logs"]);
    let line = "2026-12-01 10:00:00 started";
    for name in ["logs/worker.log", "logs/worker-1.log", "logs/b/worker.log"] {
        world.append(name, format!("{line}\n"));
        world.run(2);
    }
    world.append("logs/worker.log.bak", world.bytes("logs/worker.log"));
    world.run(2);
    world.kill();
    world.append("logs/moved.txt", world.bytes("logs/b/worker.log"));
    world.remove("logs/b/worker.log");
    world.append("logs/moved.txt", "more\n");
    world.expect(&[line, line, line, "more"]);
}

/// The output of a job. Two of them differ only in the middle.
fn report(result: &str, lines: usize) -> String {
    let filler = "closing a connection of the job\n".repeat(lines);
    format!("{filler}{result}\n{filler}")
}

impl World {
    fn overwrite(&mut self, name: &str, text: &str) {
        self.truncate(name);
        self.append(name, text);
    }

    /// Follows for a while, restarts, and expects these middle lines of reports.
    #[track_caller]
    fn expect_results(&mut self, expected: &[&str]) {
        self.run(5);
        self.kill();
        self.run(5);
        let mut results = self.lines();
        results.retain(|line| !line.starts_with("closing"));
        assert_eq!(results, expected);
    }
}

#[test]
fn a_file_that_differs_only_in_its_middle_is_no_copy_and_no_successor() {
    for name in ["logs/other.log", "logs/job.log.1", "logs/job.log.1.gz"] {
        for is_removed in [false, true] {
            let mut world = World::new(&["logs"]);
            world.append("logs/job.log", report("success", 20));
            world.run(3);
            if is_removed {
                world.kill();
                world.remove("logs/job.log");
            }
            let text = report("failure", 20).into_bytes();
            world.append(name, if name.ends_with("gz") { gzip(&text) } else { text });
            world.expect_results(&["success", "failure"]);
        }
    }
}

#[test]
fn each_run_that_overwrites_a_log_is_sent() {
    for (lines, is_down) in [(20, false), (20, true), (2000, false), (70_000, true)] {
        let mut world = World::new(&["logs"]);
        for result in ["success", "failure", "success"] {
            world.overwrite("logs/job.log", &report(result, lines));
            world.run(3);
            if is_down {
                world.kill();
            }
        }
        // Only the time changes.
        world.append("logs/job.log", "");
        world.expect_results(&["success", "failure", "success"]);
    }
}

#[test]
fn a_longer_run_that_overwrites_a_small_log_is_sent() {
    for (lines, seconds) in [(20, 3), (2000, 12)] {
        let mut world = World::new(&["logs"]);
        world.append("logs/job.log", report("success", lines));
        world.run(seconds);
        world.overwrite("logs/job.log", &(report("failure", lines) + "more\n"));
        world.expect_results(&["success", "failure", "more"]);
    }
}

#[test]
fn a_large_log_that_grows_is_not_read_again() {
    let mut world = World::new(&["logs"]);
    world.append("logs/job.log", report("success", 70_000));
    world.run(12);
    world.kill();
    // Only a follower that read the middle again would see this change.
    world.overwrite("logs/job.log", &(report("changed", 70_000) + "more\n"));
    world.expect_results(&["success", "more"]);
}

#[test]
fn equal_runs_under_names_of_their_own_are_all_sent() {
    let mut world = World::new(&["logs"]);
    for name in ["logs/run-1.log", "logs/run-2.log"] {
        world.append(name, report("success", 20));
        world.run(3);
    }
    world.kill();
    world.remove("logs/run-1.log");
    world.append("logs/run-3.log", report("success", 20));
    world.expect_results(&["success"; 3]);
}

#[test]
fn a_file_that_was_written_and_rotated_unseen_names_its_log() {
    let mut world = World::new(&["logs"]);
    for name in ["a", "b", "c", "live"] {
        world.append(&format!("logs/app/{name}.log"), format!("app/{name}.log\n"));
    }
    world.run(3);
    world.kill();
    world.rename("logs/app/a.log", "logs/app/a.log.3");
    world.append("logs/app/a.log.2.gz", gzip(b"app/a.log second\n"));
    world.append("logs/app/a.log.1", "app/a.log third\n");
    world.rename("logs/app/b.log", "logs/old/b.log.2");
    world.append("logs/old/b.log.1", "app/b.log second\n");
    world.rename("logs/app/c.log", "logs/app/c.2.log");
    world.append("logs/app/c.1.log", "app/c.log second\n");
    world.append("logs/app/1.log.20261225-225523", "app/1.log\n");
    world.append("logs/app/1.log", "");
    world.append("logs/app/live.1.log", "app/live.1.log\n");
    world.append("logs/shop/a.log.1", "shop/a.log.1\n");
    world.run(3);
    assert_eq!(world.stored.len(), 11);
    for PendingBatch { log, body, .. } in &world.stored {
        let name = std::str::from_utf8(body).unwrap().split_whitespace().next().unwrap();
        assert_eq!(log.path, world.at(&format!("logs/{name}")));
        let (folder, file) = name.split_once('/').unwrap();
        let stem = file.split('.').next().filter(|stem| *stem != "1");
        assert_eq!(log.service.as_deref(), stem.or(Some(folder)));
    }
}

#[test]
fn a_file_without_a_log_beside_it_is_sent_and_skipped_files_are_named() {
    let mut world = World::new(&["logs"]);
    let sent = ["php8.2", "log", "log.10.0.0.7", "alone.log.1", "app.log"];
    for name in sent.iter().chain(&["app.log.1"]) {
        world.append(&format!("logs/{name}"), format!("{name}\n"));
    }
    world.append("logs/gone.log.gz", gzip(b"archive\n"));
    world.expect(&sent);
    let summary = world.follower.as_ref().unwrap().summary();
    let [one, other] = ["logs/app.log.1", "logs/gone.log.gz"].map(|name| world.at(name));
    assert!(summary.ends_with(&format!(": {}, {}", one.display(), other.display())), "{summary}");
}

#[test]
fn a_named_log_is_found_under_any_name_in_its_folder() {
    let mut world = World::new(&["logs/app.log"]);
    world.append("logs/app.log", "one\n");
    world.run(2);
    world.kill();
    world.append("logs/app.log", "two\n");
    world.rename("logs/app.log", "logs/yesterday");
    world.append("logs/app.log", "three\n");
    world.expect(&["one", "two", "three"]);
}

#[test]
fn a_file_that_is_replaced_by_a_longer_copy_goes_on() {
    let mut world = World::new(&["logs"]);
    world.append("logs/app.log", "one\n");
    world.run(2);
    world.append("new", "one\ntwo\n");
    world.rename("new", "logs/app.log");
    world.expect(&["one", "two"]);
}

#[test]
fn a_deleted_log_is_read_while_it_is_written() {
    let mut world = World::new(&["logs"]);
    let file = world.open("logs/app.log");
    world.write(&file, b"one\n");
    world.run(2);
    world.remove("logs/app.log");
    world.run(20);
    world.write(&file, b"two\n");
    world.expect(&["one", "two"]);
}

#[test]
fn a_writer_that_keeps_its_offset_after_a_truncation_loses_nothing() {
    let mut world = World::new(&["logs"]);
    world.append("logs/app.log", "one\n");
    for (length, line) in [(3 << 20, "two\n"), (4 << 20, "three\n")] {
        world.run(3);
        world.truncate("logs/app.log");
        world.open("logs/app.log").set_len(length).unwrap();
        world.append("logs/app.log", line);
    }
    world.expect(&["one", "two", "three"]);
}

#[test]
fn the_rest_of_a_log_is_sent_when_its_link_leads_to_the_next() {
    let mut world = World::new(&["current"]);
    world.append("logs/monday", "one\n");
    world.link("current", "logs/monday");
    world.run(2);
    world.kill();
    world.append("logs/monday", "two\n");
    world.append("logs/tuesday", "three\n");
    world.append("logs/other", "not asked for\n");
    world.remove("current");
    world.link("current", "logs/tuesday");
    world.expect(&["one", "two", "three"]);
}

#[test]
fn a_journal_in_the_first_format_continues() {
    let mut world = World::new(&["logs"]);
    world.append("logs/app.log.3", "sent and forgotten\n");
    world.append("logs/app.log", "sent\npending\nrest\n");
    let utf16: Vec<u8> = "\u{feff}a\nb\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    world.append("logs/wide.log", &utf16);
    let base64 = |bytes: &[u8]| base64::engine::general_purpose::STANDARD.encode(bytes);
    let position = |path: &Path, sent: &[u8]| {
        serde_json::json!({
            "path": path, "service": "app", "offset": sent.len(), "lines": 1, "tail": base64(sent),
        })
    };
    let (log, wide) = (world.at("logs/app.log"), world.at("logs/wide.log"));
    let end = position(&log, b"sent\npending\n");
    let state = serde_json::json!({
        "positions": [position(&log, b"sent\n"), position(&wide, &utf16[..5])],
        "pending": {
            "id": "7",
            "begin": position(&log, b"sent\n"),
            "batch": {"end": end, "head_lines": 0, "body": base64(b"pending\n")},
        },
    });
    world.append("state", state.to_string());
    world.compress("logs/app.log", "logs/app.log.2.gz");
    world.append("logs/app.log.1", "missed\n");
    world.append("logs/app.log", "new\n");
    world.expect(&["pending", "rest", "missed", "new", "b"]);
    assert_eq!(world.stored[0].id, "7");
}

#[test]
fn the_batches_of_a_journal_of_version_0_2_are_sent_in_their_order() {
    let mut world = World::new(&["logs"]);
    let folder = world.at("logs/app.log").parent().unwrap().display().to_string();
    world.append("logs/app.log", "sent\none\ntwo\nrest\n");
    world.append("state", include_str!("journal-0.2.0.jsonl").replace("/logs", &folder));
    world.is_slow = true;
    world.run(2);
    assert_eq!(Vec::from_iter(world.requests.iter().map(|(_, batch)| &batch.id)), ["b"]);
    world.is_slow = false;
    world.run(3);
    assert_eq!(world.lines(), ["one", "two", "rest"]);
}

#[test]
fn a_log_without_an_answer_stops_no_other_and_outlasts_rewrites_of_the_journal() {
    let mut world = World::new(&["logs"]);
    world.is_slow = true;
    world.append("logs/stuck.log", "first\n");
    world.run(2);
    world.append("logs/stuck.log", "second\n");

    // These batches make the journal so long that the follower rewrites it.
    world.append("logs/busy.log", format!("{}\n", "x".repeat(99_999)).repeat(160));
    for _ in 0..12 {
        world.poll(true);
        assert_eq!(world.requests[0].1.body, b"first\n");
        if world.requests.len() > 1 {
            world.answer(1);
        }
    }
    assert_eq!(world.lines().len(), 160);
    assert!(world.bytes("state").len() < 16_000_000);

    world.kill();
    world.is_slow = false;
    world.run(3);
    assert_eq!(world.lines()[160..], ["first", "second"]);
}

#[test]
fn a_backlog_stays_in_its_files_and_the_logs_take_turns() {
    let mut world = World::new(&["logs"]);
    world.is_slow = true;
    let lines = format!("{}\n", "x".repeat(99_999)).repeat(90);
    (0..6).for_each(|job| world.append(&format!("logs/job{job}.log"), &lines));
    world.run(1);
    let bytes: usize = world.requests.iter().map(|(_, batch)| batch.body.len()).sum();
    assert!((16 << 20..21 << 20).contains(&bytes), "{bytes}");

    // The last log comes before the second batch of the first.
    world.answer(0);
    world.poll(false);
    assert!(world.requests.last().unwrap().1.log.path.ends_with("job5.log"));
}

#[test]
fn a_busy_log_does_not_wait_for_all_quiet_ones() {
    let mut world = World::new(&["logs"]);
    world.is_slow = true;
    world.limits.requests_max = 4;
    world.append("logs/busy.log", format!("{}\n", "x".repeat(99_999)).repeat(250));

    for round in 0..24 {
        for job in 0..40 {
            world.append(&format!("logs/quiet{job}.log"), format!("{{\"n\":{round}{job}}}\n"));
        }
        world.now += Duration::from_secs(2);
        world.poll(false);
        world.answer(0);
    }
    let of_busy = world.stored.iter().filter(|batch| batch.log.path.ends_with("busy.log")).count();
    assert!(of_busy >= 6, "{:?}", world.events);
}

/// A follower whose server answers nothing, with one request for `logs/a.log`.
fn world_in_outage() -> World {
    let mut world = World::new(&["logs"]);
    (world.is_slow, world.limits.requests_max) = (true, 1);
    world.append("logs/a.log", "a 0\n");
    world.run(3);
    assert_eq!(world.requests.len(), 1);
    world
}

#[test]
fn files_that_come_and_go_during_an_outage_are_sent_also_after_a_restart() {
    for restarts in [false, true] {
        let mut world = world_in_outage();
        world.append("logs/b.log", "b 0\n");
        world.rename("logs/a.log", "logs/a.log.1");
        world.append("logs/a.log", "a 1\n");
        world.run(1);
        ["logs/a.log", "logs/a.log.1", "logs/b.log"].iter().for_each(|name| world.remove(name));
        world.run(90);
        if restarts {
            world.kill();
        }
        world.is_slow = false;
        world.expect(&["a 0", "a 1", "b 0"]);
    }
}

#[test]
fn compressed_copies_that_come_and_go_during_an_outage_are_sent() {
    let mut world = world_in_outage();
    let copy = |number: u32| format!("logs/a.log.{number}.gz");
    for number in 1..=4 {
        world.append("logs/a.log", format!("a {number}\n"));
        world.run(1);
        world.append(&copy(number), gzip(&world.bytes("logs/a.log")));
        world.truncate("logs/a.log");
        world.run(1);
    }
    (1..=4).for_each(|number| world.remove(&copy(number)));
    world.run(90);
    world.is_slow = false;
    world.expect(&["a 0", "a 1", "a 2", "a 3", "a 4"]);
}
