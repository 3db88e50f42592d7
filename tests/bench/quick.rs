//! Lists the records and questions of `make bench IN=quick`. They are few enough for two dev
//! builds.

use needle_test_support::text_lines::Form;

use crate::baseline::Baseline;
use crate::questions::{Question, Sent};
use crate::two_programs::{Dataset, Requests};
use crate::workload::{Signal, Workload};
use crate::{lines, pages};

#[derive(Clone, Copy)]
struct Size {
    records: usize,
    batch_records: usize,
}

const SMALL_BATCHES: Size = Size { records: 3_000, batch_records: 10 };
/// Each of the 15 agents of the workload fills about one batch.
const LARGE_BATCHES: Size = Size { records: 15_000, batch_records: 1_000 };
/// The number of logs for the pages, and that of spans.
const PAGES: Size = Size { records: 3_000, batch_records: 1_000 };

pub(crate) fn datasets(seed: u64) -> Vec<Dataset> {
    let logs = Workload { signal: Signal::Logs, seed, records: LARGE_BATCHES.records };
    let questions = Sent { workload: &logs, baseline: &Baseline::measure(&logs) }.quick_questions();
    let both = [Signal::Logs, Signal::Spans];
    let pages = pages::all(&workloads(&both, seed, PAGES));
    let pages = pages.into_iter().map(|page| Question::once(&page.name, vec![page.query]));
    vec![
        of_otlp(&both, seed, Size { records: SMALL_BATCHES.records / 2, ..SMALL_BATCHES }),
        Dataset { questions, ..of_otlp(&[Signal::Logs], seed, LARGE_BATCHES) },
        of_lines(Form::Json, seed, SMALL_BATCHES),
        of_lines(Form::Json, seed, LARGE_BATCHES),
        of_lines(Form::Java, seed, SMALL_BATCHES),
        of_lines(Form::Java, seed, LARGE_BATCHES),
        Dataset {
            name: "Pages".to_owned(),
            questions: pages.collect(),
            ..of_otlp(&both, seed, PAGES)
        },
    ]
}

fn workloads(signals: &[Signal], seed: u64, size: Size) -> Vec<Workload> {
    signals.iter().map(|&signal| Workload { signal, seed, records: size.records }).collect()
}

fn of_otlp(signals: &[Signal], seed: u64, size: Size) -> Dataset {
    let batches = |it: Workload| (it.signal, it.batches_of(size.batch_records).collect());
    Dataset {
        name: format!("OTLP in batches of {}", size.batch_records),
        records: signals.len() * size.records,
        is_flushed: true,
        requests: Requests::Batches(
            workloads(signals, seed, size).into_iter().map(batches).collect(),
        ),
        questions: Vec::new(),
    }
}

fn of_lines(form: Form, seed: u64, size: Size) -> Dataset {
    let (name, content_type) = match form {
        Form::Json => ("JSON", "application/x-ndjson"),
        _ => ("Text", lines::TEXT),
    };
    let all = Vec::from_iter((0..size.records as u64).map(|at| form.line(seed, at)));
    let bodies = Vec::from_iter(all.chunks(size.batch_records).map(|batch| batch.join("\n")));
    Dataset {
        name: format!("{name} in batches of {}", size.batch_records),
        records: size.records,
        is_flushed: true,
        questions: vec![Question::repeatable(lines::SCAN, lines::scan(form, &bodies))],
        requests: Requests::Lines { content_type, bodies },
    }
}
