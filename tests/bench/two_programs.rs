//! Measures an earlier program and a new one in turn on the same records.
//!
//! In each round, both start on an empty folder, receive the records and answer the questions.
//! So the chance layout of the shards or of a process's memory affects only one round.

use std::path::PathBuf;

use needle_test_support::text_lines::Form;

use crate::baseline::Baseline;
use crate::comparison::{Comparison, Round, Sample};
use crate::harness::say;
use crate::measurements::{LIVE_RECORDS, NOTHING_IS_SEALED, flush_and_merge};
use crate::pair::{Failure, Pair};
use crate::queries::{CheckedQuery, Expected, run_queries};
use crate::questions::{Question, Sent};
use crate::server_process::Program;
use crate::teams::Teams;
use crate::workload::{Batch, Signal, Workload};
use crate::{lines, load, paired_cost, real_logs};

const INGEST_CPU: &str = "ingest, CPU a record";
const QUERY_MEMORY: &str = "peak memory, with queries";

/// The programs to compare, and the size of the run.
pub(crate) struct Setup {
    pub(crate) files: Pair<PathBuf>,
    pub(crate) seed: u64,
    /// The number of OTLP logs, and that of the text lines of all forms together.
    pub(crate) logs: usize,
    pub(crate) spans: usize,
    /// The numbers of rounds, as in `comparison::STAGES`.
    pub(crate) stages: &'static [usize],
    pub(crate) core: Option<usize>,
    /// The folder of the public data.
    pub(crate) data: Option<PathBuf>,
}

/// The records of one folder, and the questions about them.
pub(crate) struct Dataset {
    pub(crate) name: String,
    pub(crate) records: usize,
    pub(crate) is_flushed: bool,
    pub(crate) requests: Requests,
    pub(crate) questions: Vec<Question>,
}

pub(crate) enum Requests {
    /// Several clients send the records while they are generated.
    Otlp(Workload),
    /// One client sends these, so the number of syncs does not depend on chance.
    Batches(Vec<(Signal, Vec<Batch>)>),
    Lines {
        content_type: &'static str,
        bodies: Vec<String>,
    },
}

/// The cost of storing a dataset.
struct Ingest {
    cpu_microseconds_each: f64,
    disk_bytes_each: f64,
    memory_megabytes: f64,
}

/// Compares the programs on logs and spans, in shards and in memory, and on lines of text and JSON.
pub(crate) fn compare(setup: &Setup) -> Comparison {
    let mut comparison = Comparison::default();
    let mut add = |dataset: Dataset| {
        comparison.add(setup.stages, |round| dataset.measure(setup, round));
    };
    for (signal, records) in [(Signal::Logs, setup.logs), (Signal::Spans, setup.spans)] {
        let workload = Workload { signal, seed: setup.seed, records };
        add(Dataset::in_shards(workload));
        add(Dataset::in_memory(Workload { records: records.min(LIVE_RECORDS), ..workload }));
    }
    for form in Form::ALL.into_iter().chain(Form::JSON) {
        add(Dataset::of_lines(form, setup.seed, setup.logs.div_ceil(Form::ALL.len())));
    }
    let teams = Teams::generate(setup.seed, setup.logs, 4);
    add(Dataset::of_bodies("100 teams", (setup.logs, teams.bodies()), teams.questions()));
    if let Some(lines) = setup.data.as_deref().and_then(real_logs::bodies) {
        add(Dataset::of_bodies("Train Ticket", lines, Vec::new()));
    }
    comparison
}

/// Compares the programs on these datasets, whatever sizes the setup has.
pub(crate) fn compare_on(setup: &Setup, datasets: &[Dataset]) -> Comparison {
    let mut comparison = Comparison::default();
    for dataset in datasets {
        comparison.add(setup.stages, |round| dataset.measure(setup, round));
    }
    comparison
}

impl Dataset {
    fn in_shards(workload: Workload) -> Dataset {
        Dataset {
            name: format!("{:?}", workload.signal),
            records: workload.records,
            is_flushed: true,
            questions: Sent { workload: &workload, baseline: &Baseline::measure(&workload) }
                .questions(),
            requests: Requests::Otlp(workload),
        }
    }

    fn in_memory(workload: Workload) -> Dataset {
        let baseline = Baseline::measure(&workload);
        Dataset {
            name: format!("{:?} in memory", workload.signal),
            records: workload.records,
            is_flushed: false,
            questions: Sent { workload: &workload, baseline: &baseline }.questions_in_memory(),
            requests: Requests::Otlp(workload),
        }
    }

    fn of_lines(form: Form, seed: u64, records: usize) -> Dataset {
        let bodies = lines::bodies(form, seed, records);
        let questions = lines::questions(form, &bodies);
        Dataset::of_bodies(&format!("{form:?} lines"), (records, bodies), questions)
    }

    fn of_bodies(
        name: &str,
        (records, bodies): (usize, Vec<String>),
        questions: Vec<Question>,
    ) -> Dataset {
        let requests = Requests::Lines { content_type: lines::TEXT, bodies };
        Dataset { name: name.to_owned(), records, is_flushed: true, questions, requests }
    }

    /// Runs one round. If a program cannot start or store the records, that is the only sample.
    fn measure(&self, setup: &Setup, round: &Round) -> Vec<Sample> {
        say(&format!("{}: round {}", self.name, round.number + 1));
        self.samples(setup, round)
            .unwrap_or_else(|failure| vec![self.sample(INGEST_CPU, "µs", Err(failure))])
    }

    fn samples(&self, setup: &Setup, round: &Round) -> Result<Vec<Sample>, Failure> {
        let turn = round.number;
        let settings = if self.is_flushed { "" } else { NOTHING_IS_SEALED };
        let start = |file: &PathBuf| Program::start_file(file, settings, setup.core);
        let programs = setup.files.in_turn(turn, start).both()?;

        // Programs that share a core at the same time meet the same changes in its speed. Two
        // generators with their clients would overload the other core.
        let ingest = match self.requests {
            Requests::Otlp(_) => programs.in_turn(turn, |program| self.ingest(program)).both()?,
            _ => programs.at_once(|program| self.ingest(program)).both()?,
        };
        let mut samples = vec![
            self.sample(INGEST_CPU, "µs", Ok(ingest.map(|it| it.cpu_microseconds_each))),
            self.sample("peak memory, ingest", "MB", Ok(ingest.map(|it| it.memory_megabytes))),
        ];
        if self.is_flushed {
            let bytes = ingest.map(|it| it.disk_bytes_each);
            samples.push(self.sample("bytes on disk a record", "B", Ok(bytes)));
        }

        // The peak memory depends on all questions.
        let asks_all = round.needs(&self.full_name(QUERY_MEMORY));
        for question in &self.questions {
            if asks_all || round.needs(&self.full_name(&question.name)) {
                let cpu = paired_cost::measure(&programs, &question.asked, turn);
                samples.push(self.sample(&question.name, "ms", cpu));
            }
        }
        if asks_all {
            samples.push(self.sample(QUERY_MEMORY, "MB", programs.map(peak_megabytes).both()));
        }
        Ok(samples)
    }

    /// Sends the records, and checks that the program has all of them.
    fn ingest(&self, program: &Program) -> Result<Ingest, String> {
        // The fixed size of an empty folder would hide a growth of the records in a small run.
        let (empty_bytes, _) = program.disk_bytes();
        let before = program.cpu();
        match &self.requests {
            Requests::Otlp(workload) => _ = load::send(program, workload),
            Requests::Batches(signals) => {
                for (signal, batches) in signals {
                    let sender = load::Sender::of(program, *signal);
                    for batch in batches {
                        sender.send(&batch.body);
                    }
                }
            }
            Requests::Lines { content_type, bodies } => lines::send(program, content_type, bodies)?,
        }
        if self.is_flushed {
            flush_and_merge(program);
        }
        let cpu = program.cpu().since(&before);
        let (disk_bytes, _) = program.disk_bytes();
        let ingest = Ingest {
            cpu_microseconds_each: cpu.as_secs_f64() * 1e6 / self.records as f64,
            disk_bytes_each: disk_bytes.saturating_sub(empty_bytes) as f64 / self.records as f64,
            memory_megabytes: peak_megabytes(program)?,
        };
        let count = CheckedQuery::count("*", Expected::Count(self.records));
        run_queries(program, &[count]).wrong.map_or(Ok(ingest), Err)
    }

    fn sample(&self, name: &str, unit: &'static str, values: Result<Pair<f64>, Failure>) -> Sample {
        Sample { name: self.full_name(name), unit, values }
    }

    fn full_name(&self, figure: &str) -> String {
        format!("{}, {figure}", self.name)
    }
}

fn peak_megabytes(program: &Program) -> Result<f64, String> {
    let bytes = program.peak_data_bytes().ok_or("the server has ended")?;
    Ok(bytes as f64 / 1e6)
}
