//! Tests a disk that is full, fails, is slow, or writes less than requested.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::harness::{Process, StopOnDrop, let_pass, poll, request, try_get, try_post};
use crate::oracle::Verdict;
use crate::program::{Life, Tally, live, mounted, start};
use crate::random::Random;
use crate::volume::{Fault, Operation, Trap, errno};

const JSON_LINES: [(&str, &str); 1] = [("content-type", "application/x-ndjson")];

/// A random fault that does not end the program.
pub(crate) fn any_error(random: &mut Random) -> Trap {
    let error = *random.pick(&[errno::EIO, errno::ENOSPC]);
    let (operation, path, fault) = *random.pick(&[
        (Operation::Write, "/wal/", Fault::Fails(error)),
        (Operation::Write, "/wal/", Fault::Fails(errno::EINTR)),
        (Operation::Write, "/wal/", Fault::Short),
        (Operation::Length, "/wal/", Fault::Fails(error)),
        (Operation::Create, "/wal/", Fault::Fails(error)),
        (Operation::Remove, "/wal/", Fault::Fails(errno::EIO)),
        (Operation::SyncFolder, "/wal", Fault::Fails(errno::EIO)),
        (Operation::Sync, "/wal/", Fault::Fails(errno::EIO)),
        (Operation::Sync, "/wal/", Fault::Slow(Duration::from_millis(200))),
        (Operation::Write, ".parquet.tmp", Fault::Fails(error)),
        (Operation::Write, ".parquet.tmp", Fault::Short),
        (Operation::Sync, ".parquet.tmp", Fault::Fails(errno::EIO)),
        (Operation::Rename, ".parquet.tmp", Fault::Fails(errno::EIO)),
        (Operation::SyncFolder, "/default/", Fault::Fails(errno::EIO)),
        (Operation::Remove, ".parquet", Fault::Fails(errno::EIO)),
        (Operation::Write, "/catalog.db", Fault::Fails(error)),
        (Operation::Write, "/catalog.db", Fault::Short),
        (Operation::Sync, "/catalog.db", Fault::Fails(errno::EIO)),
        (Operation::Write, "/ids/", Fault::Fails(error)),
        (Operation::Rename, "/ids/", Fault::Fails(errno::EIO)),
    ]);
    Trap {
        operation: Some(operation),
        path,
        fault,
        skipped: random.below(4),
        times: random.between(1, 4),
    }
}

/// Causes one fault after the other on several volumes. The program is only restarted if it says
/// that this is necessary.
pub(crate) fn fail_at_random(seed: u64, errors: u64, until: Instant) -> (Verdict, Tally, u64) {
    let (mut verdict, mut tally, mut happened) = (Verdict::default(), Tally::default(), 0);
    while happened < errors && Instant::now() < until {
        let number = 20_000 + happened;
        let of_this = (errors - happened).min(20);
        let (found, ended) = live(seed, number, false, |life, process| {
            for _ in 0..of_this {
                fail_once(life, process);
            }
        });
        assert!(found.is_good(), "SEED={seed}, volume {number}: {found}");
        verdict.add(&found);
        tally.add(ended);
        happened += of_this;
    }
    (verdict, tally, happened)
}

fn fail_once(life: &mut Life<'_>, process: &mut Process) {
    let trap = any_error(&mut life.random);
    life.mounted.volume().traps = vec![trap];
    let deadline = Instant::now() + Duration::from_millis(700);
    poll("the errors", || {
        (life.mounted.volume().traps[0].times == 0 || Instant::now() > deadline).then_some(())
    });
    life.mounted.volume().traps.clear();
    assert!(!process.has_ended(), "an error of the disk ended the program:\n{}", process.stderr());
    let readiness = readiness(&process.url());
    if readiness.contains("restart needle") {
        let with_cut = life.random.happens(0.5);
        life.end(process, with_cut);
        *process = life.start();
    }
}

fn readiness(url: &str) -> String {
    try_get(&format!("{url}/readyz"), &[]).unwrap().text()
}

/// Fault 30: after a failed sync, the server acknowledges nothing until it is restarted.
#[test]
fn after_a_failed_sync_the_server_rejects_records_until_a_restart() {
    let mounted = mounted();
    let settings = settings("");
    let process = start(&mounted.data(), settings.path(), |_| {}).unwrap();
    assert_eq!(send(&process.url(), 1), 200);
    mounted.volume().traps = vec![Trap {
        operation: Some(Operation::Sync),
        path: "/wal/",
        fault: Fault::Fails(errno::EIO),
        skipped: 0,
        times: 1,
    }];
    assert_eq!(send(&process.url(), 2), 503, "its sync failed");
    assert_eq!(send(&process.url(), 3), 503, "a later successful sync does not matter");
    let readiness = try_get(&format!("{}/readyz", process.url()), &[]).unwrap();
    assert_eq!(readiness.status, 503);
    assert!(readiness.text().contains("restart needle"), "{}", readiness.text());
    assert!(found(&process.url()).contains(&1), "stored records can be read");
    drop(process);
    let process = start(&mounted.data(), settings.path(), |_| {}).unwrap();
    for number in [2, 3] {
        assert_eq!(send(&process.url(), number), 200, "rejected records can be sent again");
    }
    assert_eq!(found(&process.url()), [1, 2, 3]);
}

/// Fault 32.
#[test]
fn short_and_interrupted_writes_are_completed() {
    let mounted = mounted();
    let settings = settings("");
    let process = start(&mounted.data(), settings.path(), |_| {}).unwrap();
    for (number, fault) in
        [Fault::Short, Fault::Fails(errno::EINTR), Fault::Short].into_iter().enumerate()
    {
        mounted.volume().traps =
            vec![Trap { operation: Some(Operation::Write), path: "", fault, skipped: 0, times: 3 }];
        assert_eq!(send(&process.url(), number as u64), 200, "{fault:?}");
        assert_eq!(
            try_post(&format!("{}/api/v1/admin/flush", process.url()), &[], b"").unwrap().status,
            200
        );
        assert_eq!(mounted.volume().traps[0].times, 0, "{fault:?} happened");
    }
    assert_eq!(found(&process.url()), [0, 1, 2]);
}

/// Fault 31: requests wait for the disk. If too many are waiting, further ones are rejected with a
/// retry hint. No record is lost, and the server continues without a restart.
#[test]
fn the_server_waits_for_a_stalled_disk_with_bounded_memory() {
    let mounted = mounted();
    // In a long run, the disk stalls for as long as real ones do.
    let stall =
        Duration::from_secs(if std::env::var("FAULTS").is_ok_and(|count| !count.is_empty()) {
            30
        } else {
            4
        });
    let settings = settings("[storage]\nflush_bytes = 100000\nmemtable_bytes_max = 300000\n");
    let process = start(&mounted.data(), settings.path(), |_| {}).unwrap();
    assert_eq!(send(&process.url(), 0), 200);
    let before = resident_bytes(&process);
    mounted.volume().traps = vec![Trap {
        operation: Some(Operation::Sync),
        path: "/wal/",
        fault: Fault::Slow(stall),
        skipped: 0,
        times: 1,
    }];
    let (accepted, pushed_back, most) = (AtomicU64::new(0), AtomicU64::new(0), AtomicU64::new(0));
    let (is_over, address) = (AtomicBool::new(false), process.url());
    std::thread::scope(|scope| {
        for sender in 1..=64_u64 {
            let (accepted, pushed_back, is_over, address) =
                (&accepted, &pushed_back, &is_over, &address);
            scope.spawn(move || {
                for number in 0.. {
                    let batch = sender * 100_000 + number;
                    loop {
                        match post(address, &large(batch)).status {
                            200 => {
                                accepted.fetch_add(1, Ordering::Relaxed);
                                break;
                            }
                            429 | 503 => _ = pushed_back.fetch_add(1, Ordering::Relaxed),
                            status => panic!("unexpected status {status}"),
                        }
                    }
                    if is_over.load(Ordering::Relaxed) {
                        return;
                    }
                }
            });
        }
        let stop = StopOnDrop(&is_over);
        let end = Instant::now() + stall + Duration::from_secs(2);
        poll("the end of the stall", || {
            most.fetch_max(resident_bytes(&process), Ordering::Relaxed);
            (Instant::now() > end).then_some(())
        });
        drop(stop);
    });
    let (accepted, pushed_back, more) =
        (accepted.into_inner(), pushed_back.into_inner(), most.into_inner().saturating_sub(before));
    println!(
        "a stall of {stall:?}: {accepted} accepted, {pushed_back} rejected with a retry hint, {} \
         MB more memory",
        more / 1_000_000
    );
    assert!(pushed_back > 0, "the queue was never full");
    assert!(more < 400_000_000, "{more} bytes more");
    let all = try_get(&format!("{address}/api/v1/aggregate"), &[("q", "service:large | count()")])
        .unwrap()
        .expect(200);
    assert_eq!(all["rows"][0][0], accepted * 100, "all accepted records are stored once: {all}");
}

/// Faults 25 to 28, on a file system that is really full: records are rejected with a retry hint,
/// queries succeed, expired records free space, and the server continues without a restart.
#[test]
fn a_full_disk_rejects_records_answers_queries_and_frees_space() {
    let disk = Tmpfs::of("size=9m");
    let settings = settings(
        "[storage]
flush_bytes = 2000000
memtable_bytes_max = 8000000
flush_interval_ms = 200
wal_segment_bytes = 1000000
disk_reserve_bytes = 500000
clock_trust_ms = 1000
[retention]
logs = \"40s\"
",
    );
    let process = start(&disk.data(), settings.path(), |_| {}).unwrap();
    let address = process.url();
    let (mut sent, mut refusal, mut said) = (0_u64, None, String::new());
    poll("a full disk", || {
        let answer = post(&address, &incompressible(sent));
        match answer.status {
            200 => sent += 1,
            429 | 503 => refusal = Some(answer),
            status => panic!("unexpected status {status}: {}", answer.text()),
        }
        said = readiness(&address);
        (refusal.is_some() && said.contains("No space left")).then_some(())
    });
    let refusal = refusal.expect("it was refused");
    assert!(!refusal.header("retry-after").is_empty(), "{refusal:?}");
    println!("full after {sent} batches: {}; {said}", refusal.text());
    let counted = try_get(&format!("{address}/api/v1/search"), &[("q", "*"), ("limit", "1")])
        .unwrap()
        .expect(200);
    assert_eq!(counted["completeness"]["state"], "complete", "queries succeed: {counted}");
    poll("room again", || {
        // The records expire after 40 s, and each try costs half a megabyte.
        let_pass(Duration::from_millis(500));
        (post(&address, &incompressible(1_000_000 + sent)).status == 200).then_some(())
    });
    poll("it is ready again", || {
        try_get(&format!("{address}/readyz"), &[])
            .is_ok_and(|answer| answer.status == 200)
            .then_some(())
    });
    assert!(!process.has_ended());
}

#[test]
fn a_confirmed_retention_frees_a_full_disk_without_a_trusted_clock() {
    let disk = Tmpfs::of("size=9m");
    let storage = "[storage]\nwal_segment_bytes = 700000\ndisk_reserve_bytes = 500000";
    let process = start(&disk.data(), settings(storage).path(), |_| {}).unwrap();
    for batch in 0..4 {
        post(&process.url(), &incompressible(batch)).expect(200);
    }
    request("POST", &format!("{}/api/v1/admin/flush", process.url())).expect(200);
    drop(process);

    // The records must be older than the retention.
    let_pass(Duration::from_secs(1));
    let shorter = settings(&format!("retention = '1s'\n{storage}"));
    let process = start(&disk.data(), shorter.path(), |_| {}).unwrap();
    std::fs::write(disk.path().join("filler"), vec![0; 9 << 20]).unwrap_err();

    let route = format!("{}/api/v1/admin/retention", process.url());
    let preview = request("GET", &route).expect(200);
    let confirmation = format!("{route}?change={}", preview["change"].as_str().unwrap());
    assert_eq!(request("POST", &confirmation).expect(200)["matched"], 2_000);
    // This is more than the reserve file frees.
    poll("free space", || {
        let space = rustix::fs::statvfs(disk.path()).unwrap();
        (space.f_bavail * space.f_frsize > 600_000).then_some(())
    });
}

/// A server with default sizes on a disk that another program has filled.
struct FullDisk {
    process: Process,
    disk: Tmpfs,
}

impl FullDisk {
    /// The store has one shard of 8,000 records and several megabytes. Half of them are old.
    fn with_one_shard() -> FullDisk {
        let disk = Tmpfs::of("size=64m");
        let process = start(&disk.data(), settings("").path(), |_| {}).unwrap();
        for batch in 0..16 {
            let (service, age) = if batch < 8 { ("old", 9 * 86_400_000) } else { ("new", 0) };
            let lines = String::from_iter(incompressible(batch).lines().map(|line| {
                let mut line: Value = serde_json::from_str(line).unwrap();
                line["time"] = json!(line["time"].as_u64().unwrap() - age);
                line["service"] = json!(service);
                line["request_id"] = json!(format!("order-000{batch}"));
                format!("{line}\n")
            }));
            post(&process.url(), &lines).expect(200);
        }
        request("POST", &format!("{}/api/v1/admin/flush?merge=true", process.url())).expect(200);
        FullDisk { process, disk }
    }

    /// Takes all free space.
    fn fill(&self) {
        let mut filler = std::fs::File::options();
        let mut filler = filler.create(true).append(true).open(self.disk.path().join("filler"));
        std::io::copy(&mut std::io::repeat(0), filler.as_mut().unwrap()).unwrap_err();
    }

    /// Kills the server, and starts it on the full disk.
    fn restart(&mut self, text: &str) {
        self.process.kill();
        self.fill();
        self.process = start(&self.disk.data(), settings(text).path(), |_| {}).unwrap();
    }

    fn call(&self, method: &str, route: &str) -> Value {
        request(method, &format!("{}/api/v1/{route}", self.process.url())).expect(200)
    }

    fn count(&self, service: &str) -> Value {
        self.call("GET", &format!("count?q=service:{service}"))["count"].take()
    }

    fn wait_for_room(&self, batch: u64) {
        let lines = incompressible(batch);
        poll("room", || (post(&self.process.url(), &lines).status == 200).then_some(()));
    }
}

#[test]
fn deletions_free_a_disk_that_another_program_has_filled() {
    let mut full = FullDisk::with_one_shard();

    // The first deletion also has the file of the log. The others have only the reserve.
    for (parameter, records) in
        [("id=order-0000", 500), ("id=order-0001", 500), ("q=service:old", 3_000)]
    {
        full.fill();
        assert_eq!(full.call("DELETE", &format!("records?{parameter}"))["deleted"], records);
        full.call("POST", "admin/flush?merge=true");
    }
    full.wait_for_room(100);

    full.restart("");
    assert_eq!(["old", "new", "filler"].map(|it| full.count(it)), [0, 4_000, 500]);
}

#[test]
fn a_crash_during_a_purge_of_a_full_disk_loses_neither_records_nor_the_reserve() {
    let mut full = FullDisk::with_one_shard();
    full.call("DELETE", "records?q=service:none");
    full.fill();
    full.call("DELETE", "records?q=service:old");

    // The reserve shrinks when the purge has failed for lack of space, and begins again.
    let reserve = full.disk.data().join("_needle/reserve");
    let length = || reserve.metadata().unwrap().len();
    let whole = length();
    poll("the purge", || (length() != whole).then_some(()));
    full.restart("");

    full.call("POST", "admin/flush?merge=true");
    assert_eq!(["old", "new"].map(|it| full.count(it)), [0, 4_000]);
}

#[test]
fn a_deletion_makes_room_after_senders_have_filled_the_log() {
    let mut full = FullDisk::with_one_shard();
    full.fill();
    let is_accepted =
        |batch: &u64| post(&full.process.url(), &incompressible(*batch)).status == 200;
    let accepted = (100..).take_while(is_accepted).count() as u64;

    assert_eq!(full.call("DELETE", "records?q=service:filler")["deleted"], 500 * accepted);
    full.wait_for_room(1_000);
    full.restart("");
    assert_eq!(["old", "new", "filler"].map(|it| full.count(it)), [4_000, 4_000, 500]);
}

#[test]
fn a_confirmed_retention_rewrites_the_only_shard_of_a_full_disk() {
    let mut full = FullDisk::with_one_shard();
    full.call("DELETE", "records?id=order-00015");
    full.call("POST", "admin/flush?merge=true");
    full.restart("retention = '7d'");
    full.fill();
    assert_eq!(post(&full.process.url(), &incompressible(100)).status, 503);

    let change = full.call("GET", "admin/retention")["change"].take();
    let route = format!("admin/retention?change={}", change.as_str().unwrap());
    assert_eq!(full.call("POST", &route)["matched"], 4_000);
    full.wait_for_room(100);
    assert_eq!(["old", "new", "filler"].map(|it| full.count(it)), [0, 3_500, 500]);
}

/// Fault 35: a file system on which no more files can be created.
#[test]
fn a_disk_without_free_inodes_rejects_records_until_files_are_removed() {
    let disk = Tmpfs::of("size=64m,nr_inodes=26");
    let fillers = ["log", "shard", "run"].map(|name| disk.path().join(name));
    fillers.iter().for_each(|filler| std::fs::write(filler, "").unwrap());
    let settings = settings(
        "[storage]\nflush_bytes = 50000\nmemtable_bytes_max = 1000000\nflush_interval_ms = 50\n\
         wal_segment_bytes = 100000\nmerge_rows_max = 1\n",
    );
    let process = start(&disk.data(), settings.path(), |_| {}).unwrap();
    let address = process.url();
    let (mut sent, mut number) = (Vec::new(), 0);
    poll("a file that could not be made", || {
        match send(&address, number) {
            200 => sent.push(number),
            429 | 503 => {}
            status => panic!("unexpected status {status}"),
        }
        number += 1;
        // Timing decides whether the log or a shard is the first without a file.
        readiness(&address).contains("No space left").then_some(())
    });
    assert_eq!(found(&address), sent, "it answers");
    fillers.iter().for_each(|filler| std::fs::remove_file(filler).unwrap());
    poll("it is ready again", || {
        try_get(&format!("{address}/readyz"), &[])
            .is_ok_and(|answer| answer.status == 200)
            .then_some(())
    });
    assert_eq!(found(&address), sent);
}

/// A small tmpfs. It is unmounted when this is dropped.
struct Tmpfs(tempfile::TempDir);

impl Tmpfs {
    fn of(options: &str) -> Tmpfs {
        let folder = tempfile::tempdir().unwrap();
        let mount = std::process::Command::new("mount")
            .args(["-t", "tmpfs", "-o", options, "needle-test"])
            .arg(folder.path())
            .output()
            .unwrap();
        assert!(mount.status.success(), "{mount:?}");
        Tmpfs(folder)
    }

    fn path(&self) -> &std::path::Path {
        self.0.path()
    }

    fn data(&self) -> std::path::PathBuf {
        self.path().join("data")
    }
}

impl Drop for Tmpfs {
    fn drop(&mut self) {
        let _ = std::process::Command::new("umount").arg("-l").arg(self.path()).status();
    }
}

fn settings(text: &str) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    file
}

fn post(url: &str, body: &str) -> crate::harness::Answer {
    try_post(&format!("{url}/api/v1/logs"), &JSON_LINES, body.as_bytes()).unwrap()
}

/// Sends a record, and returns the status of the response.
fn send(url: &str, number: u64) -> u16 {
    post(
        url,
        &json!({"time": 1_780_000_000_000_u64 + number, "service": "one",
        "msg": number.to_string()})
        .to_string(),
    )
    .status
}

/// The numbers of the records that were sent individually, ascending.
fn found(url: &str) -> Vec<u64> {
    crate::senders::wait_replayed(url);
    let records = crate::harness::search_at(
        url,
        &[("q", "service:one"), ("limit", "1000"), ("order", "asc")],
    );
    records.iter().map(|record| record["body"].as_str().unwrap().parse().unwrap()).collect()
}

fn large(batch: u64) -> String {
    let line = |number: u64| {
        json!({"time": 1_780_000_000_000_u64 + batch, "service": "large",
        "msg": format!("{batch} {number} {}", "x".repeat(300))})
    };
    (0..100).map(|number| format!("{}\n", line(number))).collect()
}

/// 500 records with the current time and about a kilobyte each, which can hardly be compressed.
fn incompressible(batch: u64) -> String {
    let now =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_millis()
            as u64;
    let mut random = Random::of(batch, 9);
    let mut text = || (0..60).map(|_| format!("{:016x}", random.number())).collect::<String>();
    let line = |text: String| -> Value { json!({"time": now, "service": "filler", "msg": text}) };
    (0..500).map(|_| format!("{}\n", line(text()))).collect()
}

/// The memory of a process.
fn resident_bytes(process: &Process) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() * 1024
}
