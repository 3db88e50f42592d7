//! Measures everything that `docs/performance.md` shows.

use crate::measurements::{self, Depth};
use crate::table::Table;
use crate::workload::{Signal, Workload};
use crate::{causes, harness, lines, pages, server_process};

/// The seed and the numbers of records of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Input {
    pub(crate) seed: u64,
    pub(crate) logs: usize,
    pub(crate) spans: usize,
    /// The lines of each format.
    pub(crate) lines: usize,
    /// The records among which `why` searches for faults.
    pub(crate) causes: usize,
}

impl Input {
    /// The input of the figures in the manual.
    pub(crate) const PUBLISHED: Input = Input {
        seed: 1,
        logs: 2_000_000,
        spans: 2_400_000,
        lines: lines::LINES_MAX,
        causes: causes::RECORDS,
    };
}

/// The results of one run.
#[derive(Debug)]
pub(crate) struct Overview {
    pub(crate) input: Input,
    /// The output of `needle --version`, which names the commit.
    pub(crate) version: String,
    pub(crate) machine: String,
    pub(crate) logs: Table,
    pub(crate) spans: Table,
    pub(crate) lines: Table,
    pub(crate) pages: Table,
    pub(crate) causes: Table,
}

impl Overview {
    /// Runs the measurements one after the other, each on an empty data folder.
    pub(crate) fn measure(input: Input, core: Option<usize>) -> Overview {
        let seed = input.seed;
        let otlp = |signal, records| {
            measurements::measure(&Workload { signal, seed, records }, Depth::Shards, core).table
        };
        let version = harness::needle(&["--version"]).output().expect("the program starts");
        Overview {
            input,
            version: String::from_utf8_lossy(&version.stdout).trim().to_owned(),
            machine: server_process::machine(core),
            logs: otlp(Signal::Logs, input.logs),
            spans: otlp(Signal::Spans, input.spans),
            lines: lines::measure(seed, input.lines, core),
            pages: pages::measure(seed, (input.logs, input.spans), core),
            causes: causes::measure(seed, input.causes, core),
        }
    }

    /// Describes each wrong answer, also those of queries that the manual does not show.
    pub(crate) fn wrong(&self) -> Vec<String> {
        [&self.logs, &self.spans, &self.lines, &self.pages, &self.causes].map(Table::wrong).concat()
    }
}
