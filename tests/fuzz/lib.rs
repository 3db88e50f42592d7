//! Tests everything that reads external data with random and damaged inputs: from the network, from
//! the disk, from users, and for their terminals.
//!
//! A target is a function that reads bytes and panics if something is wrong. A seeded mutator runs
//! the targets in `make test` and `make soak` (`tests.rs`). libFuzzer runs them in `make soak
//! IN=libfuzzer` (`guided.rs`), where it measures which code an input reaches. Each bug that is
//! found gets a regression test in the fixed crate.
#![allow(clippy::unwrap_used, clippy::print_stderr)]

mod examples;
mod files;
mod fix_checksums;
mod limits;
mod mutate;
pub mod runner;
mod targets;

pub use files::beginnings;
pub use limits::{Finding, try_input, watch};
pub use mutate::{Mutator, Random};
use needle_test_support::workload;
pub use targets::TARGETS;

/// A function that reads bytes, with its inputs and limits.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The name for `FUZZ_TARGET`.
    pub name: &'static str,
    /// Reads an input, and panics if something is wrong.
    pub read: fn(&[u8]),
    /// Initial inputs.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Words that are inserted into inputs.
    pub words: &'static [&'static str],
    /// The maximum length of an input.
    pub bytes_max: usize,
    /// The memory that any input can use. In addition, it can use [`limits::TIMES_MAX`] times its
    /// length.
    pub memory_bytes: usize,
    /// The number of runs in `make soak`.
    pub soak_runs: u64,
}
