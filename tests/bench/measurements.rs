//! Measures logs or spans in this order: ingest, flush and merge, queries, restart, crash.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::baseline::Baseline;
use crate::crash;
use crate::harness::say;
use crate::load::{self, Sender, agent};
use crate::queries::{self, CheckedQuery, Cost, Expected, run_once, run_queries};
use crate::questions::{Asked, Question, Sent};
use crate::server_process::Program;
use crate::table::{Table, megabytes, microseconds_each, milliseconds, thousands};
use crate::workload::{Signal, Workload};

const STARTS: usize = 5;
const VISIBLE_RECORDS: usize = 100;

/// Records for the queries in memory. By default, a smaller number would already be flushed.
pub(crate) const LIVE_RECORDS: usize = 100_000;
pub(crate) const NOTHING_IS_SEALED: &str = "[storage]\nflush_bytes = 500_000_000\n\
    memtable_bytes_max = 1_000_000_000\nflush_interval_ms = 3_600_000\n";

// The names of the rows that the manual shows.
pub(crate) const INGEST_CPU: &str = "ingest, CPU per record, with flushes and merges";
pub(crate) const DISK_BYTES: &str = "bytes on disk a record";
pub(crate) const INGEST_MEMORY: &str = "peak memory, ingest";
pub(crate) const QUERY_MEMORY: &str = "peak memory, with queries";
pub(crate) const RATE: &str = "records a second from four senders that share the machine";
pub(crate) const RATE_LIMIT: &str = "records a second that the busiest single thread allows";
pub(crate) const SENT_BYTES: &str = "bytes of OTLP a record";

/// How much to measure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    /// Ingest, and the queries of flushed records.
    Shards,
    /// Also the queries of records in memory, restarts and a crash.
    All,
}

/// The goals for the figures.
#[derive(Clone, Copy)]
struct Goals {
    load: &'static str,
    merged: &'static str,
    disk: &'static str,
    memory: &'static str,
}

fn goals(signal: Signal) -> Goals {
    match signal {
        Signal::Logs => {
            Goals { load: "<= 7 µs", merged: "<= 10 µs", disk: "<= 42", memory: "<= 200 MB" }
        }
        Signal::Spans => {
            Goals { load: "<= 7 µs", merged: "<= 11 µs", disk: "<= 52", memory: "<= 250 MB" }
        }
    }
}

struct Run<'run> {
    workload: &'run Workload,
    baseline: &'run Baseline,
    goals: Goals,
    program: Program,
    table: Table,
}

/// All figures for logs or for spans.
pub(crate) struct Measured {
    pub(crate) baseline: Baseline,
    pub(crate) table: Table,
    /// The parts of the largest shard, as printed by `needle shard`.
    pub(crate) shard: String,
}

/// Sends the workload to a new server, and measures it.
pub(crate) fn measure(workload: &Workload, depth: Depth, core: Option<usize>) -> Measured {
    let started = Instant::now();
    let step = |what: &str| {
        say(&format!("[{:4} s] {:?}: {what}", started.elapsed().as_secs(), workload.signal));
    };
    step("measuring the baseline");
    let baseline = Baseline::measure(workload);
    let program = Program::start("", core).expect("the program starts");
    let mut run = Run {
        workload,
        baseline: &baseline,
        goals: goals(workload.signal),
        program,
        table: Table::default(),
    };
    step("sending");
    run.ingest();
    let shard = run.program.largest_shard();
    step("queries");
    run.measure_queries();
    if depth == Depth::Shards {
        return Measured { table: run.table, baseline, shard };
    }
    step("queries in memory");
    run.measure_memtable(core);
    step("starting again");
    run.start_again();
    run.visible();
    let mut table = run.table;
    drop(run.program);
    step("killing");
    crash::measure(workload, &baseline, core, &mut table);
    Measured { baseline, table, shard }
}

impl Run<'_> {
    fn ingest(&mut self) {
        let (baseline, records) = (self.baseline, self.baseline.records);
        let before = self.program.cpu();
        let load = load::send(&self.program, self.workload);
        let loaded = self.program.cpu().since(&before);
        let before_merge = self.program.cpu();
        flush_and_merge(&self.program);
        let merging = self.program.cpu().since(&before_merge);
        let merged = self.program.cpu().since(&before);
        let rewritten = self.program.metric("needle_storage_merged_records_total").unwrap_or(0.0);
        let (disk, disk_with_log) = self.program.disk_bytes();
        let each = |bytes: u64| format!("{:.1}", bytes as f64 / records as f64);
        let rate = |taken: Duration| {
            // A thread of a small run may take less than a tick.
            let seconds = taken.as_secs_f64().max(0.001);
            thousands((records as f64 / seconds / 100.0).round() as usize * 100)
        };
        let (busiest, busiest_cpu) = self.program.busiest_single_thread();
        let table = &mut self.table;
        table.add(
            "ingest, CPU a record, during load",
            microseconds_each(loaded, records),
            self.goals.load,
            baseline_cpu(baseline, 1),
        );
        table.add(
            INGEST_CPU,
            microseconds_each(merged, records),
            self.goals.merged,
            baseline_cpu(baseline, 3),
        );
        table.add(
            "the last flush and merges after the load, CPU per record",
            microseconds_each(merging, records),
            "",
            "",
        );
        table.add(
            "write amplification: times a record was written into a shard",
            format!("{:.2}", 1.0 + rewritten / records as f64),
            "",
            "",
        );
        table.add(RATE, rate(load.taken), "", "");
        table.add(RATE_LIMIT, rate(busiest_cpu), "", "");
        table.add("that thread", busiest, "", "");
        table.add("batches that had to be retried", load.pushed_back.to_string(), "", "");
        table.add(SENT_BYTES, (baseline.sent_bytes / records).to_string(), "", "");
        table.add(DISK_BYTES, each(disk), self.goals.disk, each(baseline.zstd[&3].bytes as u64));
        table.add("the same with the write-ahead log", each(disk_with_log), "", "");
        table.add(
            INGEST_MEMORY,
            megabytes(self.program.peak_memory_bytes()),
            self.goals.memory,
            "",
        );
    }

    fn measure_queries(&mut self) {
        for question in (Sent { workload: self.workload, baseline: self.baseline }).questions() {
            self.table.add_cost(&question.name, &cost(&self.program, &question), question.goal);
        }
        let memory = self.program.peak_memory_bytes();
        self.table.add(QUERY_MEMORY, megabytes(memory), self.goals.memory, "");
    }

    /// The same queries on records in memory, in a new program that does not flush.
    fn measure_memtable(&mut self, core: Option<usize>) {
        let workload =
            Workload { records: self.workload.records.min(LIVE_RECORDS), ..*self.workload };
        let baseline = Baseline::measure(&workload);
        let program = Program::start(NOTHING_IS_SEALED, core).expect("the program starts");
        load::send(&program, &workload);
        for question in (Sent { workload: &workload, baseline: &baseline }).questions_in_memory() {
            let name = format!("of {} records in memory: {}", workload.records, question.name);
            self.table.add_cost(&name, &cost(&program, &question), "");
        }
    }

    fn start_again(&mut self) {
        let start = |program: &mut Program| {
            program.restart();
            program.start
        };
        let mut starts: Vec<Duration> = (0..STARTS).map(|_| start(&mut self.program)).collect();
        starts.sort_unstable();
        let taken = format!(
            "{} (of {STARTS}: at most {})",
            milliseconds(queries::share(&starts, 0.5)),
            milliseconds(starts[STARTS - 1])
        );
        self.table.add("start with data, until ready", taken, "<= 0.1 s", "");
    }

    /// Sends single records, and searches for each as soon as it is acknowledged.
    fn visible(&mut self) {
        let more =
            Workload { seed: self.workload.seed + 1, records: VISIBLE_RECORDS, ..*self.workload };
        let sender = Sender::of(&self.program, more.signal);
        let mut sent = BTreeMap::<u64, usize>::new();
        let (mut at_once, mut times) = (0, Vec::new());
        for batch in more.batches_of(1) {
            sender.send(&batch.body);
            let acknowledged = Instant::now();
            let journey = batch.origins[0].journey;
            let expected = sent.entry(journey).or_default();
            *expected += 1;
            let ids = more.ids(journey);
            let id = if more.signal == Signal::Logs { ids.request } else { ids.trace_hex() };
            let query = CheckedQuery::journey(&id, Expected::Journey(*expected));
            at_once += usize::from(
                run_queries(&self.program, std::slice::from_ref(&query)).wrong.is_none(),
            );
            times.push(acknowledged.elapsed());
        }
        times.sort_unstable();
        let figure = format!(
            "{at_once} of {VISIBLE_RECORDS} found by an immediate query, which took {}",
            milliseconds(queries::share(&times, 0.5))
        );
        self.table.add("acknowledgement to visible", figure, "0", "");
    }
}

fn cost(program: &Program, question: &Question) -> Cost {
    match &question.asked {
        Asked::Once(queries) => run_queries(program, queries),
        Asked::Repeatable(query) => run_once(program, query),
    }
}

fn baseline_cpu(baseline: &Baseline, level: i32) -> String {
    microseconds_each(baseline.cpu(level), baseline.records)
}

/// Flushes, and merges until no merge is due.
pub(crate) fn flush_and_merge(program: &Program) {
    let url = format!("{}/api/v1/admin/flush?merge=true", program.api());
    let status = agent().post(url).send_empty().expect("an answer over HTTP").status();
    assert_eq!(status, 200, "the server could not flush and merge");
}
