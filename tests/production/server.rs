//! Runs the program under a cap on its memory, and reads what it uses.

use std::fs;
use std::path::Path;
use std::process::Command;

use needle_test_support::harness::{self, FREE_PORTS, Process};
use needle_test_support::memory_limit::Cage;
use tempfile::TempDir;

use crate::series::Measure;

const MEMORY_CAP_BYTES: u64 = 1 << 30;
const MIB: f64 = (1 << 20) as f64;

/// The program, and the folder in which it runs.
pub(crate) struct Installation {
    program: String,
    folder: TempDir,
    cage: Cage,
}

/// The listeners of one process.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Addresses {
    pub(crate) http: String,
    pub(crate) otlp_http: String,
    pub(crate) otlp_grpc: String,
    pub(crate) forward: String,
}

impl Addresses {
    pub(crate) fn of(process: &Process) -> Addresses {
        let url = |listener| format!("http://{}", process.address(listener));
        Addresses {
            http: url("http"),
            otlp_http: url("otlp-http"),
            otlp_grpc: url("otlp-grpc"),
            forward: process.address("forward"),
        }
    }
}

impl Installation {
    /// `name` is that of its control group.
    pub(crate) fn new(name: &str) -> Installation {
        Installation {
            program: std::env::var("PROGRAM").expect("`make soak` sets PROGRAM"),
            // The default folder may be a tmpfs, whose files would count as memory.
            folder: tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap(),
            cage: Cage::with_limit(name, MEMORY_CAP_BYTES),
        }
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.path().join(name), text).unwrap();
    }

    pub(crate) fn serve(&self, flags: &[&str]) -> Process {
        let mut command = self.cage.command(&self.program);
        command.current_dir(&self.folder).arg("serve").args(flags);
        Process::serve(command.args(FREE_PORTS).arg("--forward=127.0.0.1:0"))
    }

    /// Runs a command that must succeed, and returns its output.
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(&self.program);
        harness::stdout_of(&harness::run(command.current_dir(&self.folder).args(arguments)))
    }

    /// Reads what a server uses now, from the kernel (proc_pid_status(5)).
    pub(crate) fn resources(&self, process: &Process) -> [(Measure, f64); 4] {
        let status = fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap();
        let field = |name: &str| -> f64 {
            let value = status.lines().find_map(|line| line.strip_prefix(name));
            let value = value.expect("the server runs; the kernel may have killed it at the cap");
            value.trim_end_matches("kB").trim().parse().unwrap()
        };
        let files = fs::read_dir(format!("/proc/{}/fd", process.id())).unwrap();
        [
            (Measure::MemoryMib, (field("RssAnon:") + field("VmSwap:")) / 1_024.0),
            (Measure::Threads, field("Threads:")),
            (Measure::OpenFiles, files.count() as f64),
            (Measure::DiskMib, bytes_below(&self.folder.path().join("data")) as f64 / MIB),
        ]
    }
}

/// The size of all files below a path. The server may delete some meanwhile.
fn bytes_below(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_below(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.len()),
    }
}
