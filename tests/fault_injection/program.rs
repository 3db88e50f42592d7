//! Runs the program on a mounted volume, kills it by faults of its disk, and restarts it.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use crate::fuse::Mounted;
use crate::harness::{FREE_PORTS, Process, for_each_page_at, needle, poll, try_get, try_post};
use crate::oracle::{Oracle, Verdict};
use crate::random::Random;
use crate::senders::{GoneOnDrop, Round, found_record, wait_replayed};
use crate::volume::Trap;

/// With these settings, there are many flushes, merges and new log files, and every start replays
/// the log in the background.
pub(crate) const SETTINGS: &str = "[storage]
flush_bytes = 200000
memtable_bytes_max = 2000000
flush_interval_ms = 100
wal_segment_bytes = 8192
blocking_replay_bytes_max = 5000
disk_reserve_bytes = 65536
";

const SENDERS: u64 = 3;
/// The maximum time to wait for a fault. If the program does not run such an operation, it is
/// killed at any moment.
const TRAP_WAIT: Duration = Duration::from_secs(4);

/// Starts the program on a folder. Returns `None` if it ends before it is ready.
pub(crate) fn start(
    data: &Path,
    settings: &Path,
    before: impl FnOnce(&Process),
) -> Option<Process> {
    let mut command = needle(&["serve", "--data"]);
    let process = Process::spawn(command.arg(data).arg("--config").arg(settings).args(FREE_PORTS));
    before(&process);
    process.becomes_ready().then_some(process)
}

/// A volume with the program, and the results of all requests.
pub(crate) struct Life<'a> {
    pub(crate) mounted: Mounted,
    settings: tempfile::NamedTempFile,
    round: &'a Round,
    pub(crate) random: Random,
    /// Number of kills, by a fault or not, and how many of them were power cuts.
    pub(crate) kills: u64,
    pub(crate) hits: u64,
    pub(crate) cuts: u64,
    pub(crate) starts_in_vain: u64,
}

impl<'a> Life<'a> {
    pub(crate) fn new(mounted: Mounted, round: &'a Round, random: Random) -> Life<'a> {
        let settings = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(settings.path(), SETTINGS).unwrap();
        Life { mounted, settings, round, random, kills: 0, hits: 0, cuts: 0, starts_in_vain: 0 }
    }

    /// Starts the program, and tells its address to the clients.
    pub(crate) fn start(&mut self) -> Process {
        let process = self.try_start().expect("a start without a fault");
        self.round.address.set(Some(process.url()));
        process
    }

    fn try_start(&mut self) -> Option<Process> {
        let volume = &self.mounted;
        start(&volume.data(), self.settings.path(), |process| {
            volume.volume().victim = Some(process.id());
        })
    }

    /// Waits until a fault kills the program, and restarts it, optionally after a power cut.
    /// Returns whether the fault occurred.
    pub(crate) fn kill_at(&mut self, process: &mut Process, trap: Trap, with_cut: bool) -> bool {
        self.mounted.volume().traps = vec![trap];
        let deadline = Instant::now() + TRAP_WAIT;
        poll("a kill", || (process.has_ended() || Instant::now() > deadline).then_some(()));
        self.end(process, with_cut);
        let started = self.try_start();
        let is_started = started.is_some();
        if let Some(started) = started {
            self.round.address.set(Some(started.url()));
            *process = started;
        }
        is_started
    }

    /// Starts the program several times, and kills it during the start or soon after.
    pub(crate) fn kill_starts(
        &mut self,
        process: &mut Process,
        times: u64,
        with_cut: bool,
        trap: impl Fn(&mut Random) -> Trap,
    ) {
        let target = self.round.acknowledged.load(Ordering::Relaxed) + 30;
        poll("acknowledgements", || {
            (self.round.acknowledged.load(Ordering::Relaxed) >= target).then_some(())
        });
        self.end(process, with_cut);
        for _ in 0..times {
            let trap = trap(&mut self.random);
            self.mounted.volume().traps = vec![trap];
            let started = self.try_start();
            self.starts_in_vain += u64::from(started.is_none());
            if let Some(mut started) = started {
                let deadline = Instant::now() + Duration::from_millis(300);
                poll("a kill", || (started.has_ended() || Instant::now() > deadline).then_some(()));
                self.end(&mut started, with_cut);
            } else {
                self.after_end(with_cut);
            }
        }
        *process = self.start();
    }

    /// Kills the program immediately.
    pub(crate) fn end(&mut self, process: &mut Process, with_cut: bool) {
        self.round.address.set(None);
        process.kill();
        self.after_end(with_cut);
    }

    fn after_end(&mut self, with_cut: bool) {
        self.kills += 1;
        self.hits += std::mem::take(&mut self.mounted.volume().hits);
        if with_cut {
            self.cuts += 1;
            self.mounted.cut(&mut self.random);
        } else {
            self.mounted.volume().recover();
        }
    }
}

/// Runs the program with active clients. Then reads and checks all records, before and after
/// merging all shards.
pub(crate) fn live(
    seed: u64,
    number: u64,
    ignores_syncs: bool,
    act: impl FnOnce(&mut Life<'_>, &mut Process),
) -> (Verdict, Tally) {
    let mounted = mounted();
    mounted.volume().ignores_syncs = ignores_syncs;
    let is_long_run = ["FAULTS", "DURATION"].into_iter().any(|name| crate::number(name).is_some());
    let round = Round { is_light: !is_long_run, ..Round::default() };
    let mut life = Life::new(mounted, &round, Random::of(seed, number));
    let mut oracle = Oracle::default();
    let mut process = life.start();
    std::thread::scope(|scope| {
        let senders: Vec<_> = (0..SENDERS)
            .map(|sender| {
                let (round, random) = (&round, Random::of(seed ^ (sender + 1), number));
                scope.spawn(move || round.send((sender + 1) * 1_000_000_000, random))
            })
            .collect();
        scope.spawn(|| round.press());
        let gone = GoneOnDrop(&round);
        act(&mut life, &mut process);
        round.stop.store(true, Ordering::Relaxed);
        // There will be no more responses.
        let gone = (!process.has_ended()).then_some(gone);
        senders.into_iter().for_each(|sender| oracle.batches.extend(sender.join().unwrap()));
        drop(gone);
    });
    let verdict = match ignores_syncs {
        true if process.has_ended() => oracle.judge(std::iter::empty()),
        true => judge_what_is_there(&oracle, &process.url()),
        false => judge(&oracle, &process.url()),
    };
    assert!(life.mounted.volume().bytes() > 0);
    (
        verdict,
        Tally {
            kills: life.kills,
            hits: life.hits,
            cuts: life.cuts,
            starts_in_vain: life.starts_in_vain,
        },
    )
}

/// The counts for one or more volumes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) kills: u64,
    pub(crate) hits: u64,
    pub(crate) cuts: u64,
    pub(crate) starts_in_vain: u64,
}

impl Tally {
    pub(crate) fn add(&mut self, other: Tally) {
        self.kills += other.kills;
        self.hits += other.hits;
        self.cuts += other.cuts;
        self.starts_in_vain += other.starts_in_vain;
    }
}

/// Compares all records of the server at `url` with the sent ones.
pub(crate) fn judge(oracle: &Oracle, url: &str) -> Verdict {
    wait_replayed(url);
    let judge = || {
        let mut audit = oracle.audit();
        for_each_page_at(url, &[("q", "*"), ("limit", "5000")], &mut |page| {
            page.iter().for_each(|record| audit.add(&found_record(record)));
        });
        audit.verdict()
    };
    let verdict = judge();
    let merged = try_post(&format!("{url}/api/v1/admin/flush?merge=true"), &[], b"").unwrap();
    assert_eq!(merged.status, 200, "{}", merged.text());
    let later = judge();
    assert!(
        later == verdict || !verdict.is_good(),
        "after merging everything: {later}, before: {verdict}"
    );
    verdict
}

/// The same for a server that reports missing data.
fn judge_what_is_there(oracle: &Oracle, url: &str) -> Verdict {
    let found = try_get(&format!("{url}/api/v1/search"), &[("q", "*"), ("limit", "10000")])
        .unwrap()
        .expect(200);
    oracle.judge(found["records"].as_array().unwrap().iter().map(found_record))
}

/// A mounted volume.
pub(crate) fn mounted() -> Mounted {
    Mounted::new().expect("this user may mount FUSE file systems")
}
