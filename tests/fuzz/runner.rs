//! Runs a target with generated inputs, for a number of runs and a duration.

use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::{Finding, Mutator, Target, try_input, watch};

/// An input that takes longer hangs.
const HANG: Duration = Duration::from_secs(60);

/// The size of a run, which ends when it has reached both minimums.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// The seed of the inputs.
    pub seed: u64,
    /// The minimum number of inputs.
    pub runs: u64,
    /// The minimum duration.
    pub duration: Duration,
}

/// Tests a target. Returns the number of runs, or what is wrong with which input.
pub fn drive(target: &Target, effort: Effort) -> Result<u64, (Finding, Vec<u8>)> {
    let seeds = (target.seeds)();
    assert!(!seeds.is_empty(), "{} has no seeds", target.name);
    // One-time initialization must not count as memory of an input.
    for seed in &seeds {
        // Both engines would cut a longer seed, and only test how it is rejected.
        assert!(
            seed.len() <= target.bytes_max,
            "{} has a seed of {} bytes",
            target.name,
            seed.len()
        );
        (target.read)(seed);
    }
    watch();
    let watched = Watchdog::start(target.name);
    let began = Instant::now();
    let mut mutator = Mutator::new(effort.seed, target.words, target.bytes_max);
    let mut done = 0;
    while done < effort.runs || began.elapsed() < effort.duration {
        let input = mutator.input(&seeds);
        watched.begin(&input);
        try_input(target, &input).map_err(|finding| (finding, input))?;
        done += 1;
    }
    Ok(done)
}

/// Ends the process if an input hangs, and reports the input.
struct Watchdog {
    inputs: Option<Sender<Vec<u8>>>,
    thread: Option<JoinHandle<()>>,
}

impl Watchdog {
    fn start(target: &'static str) -> Watchdog {
        let (sender, inputs) = channel::<Vec<u8>>();
        let thread = std::thread::spawn(move || {
            let mut last = None;
            loop {
                match inputs.recv_timeout(HANG) {
                    Ok(input) => last = Some(input),
                    Err(RecvTimeoutError::Disconnected) => return,
                    Err(RecvTimeoutError::Timeout) => {
                        let Some(input) = last.take() else { continue };
                        eprintln!(
                            "{target}: an input of {} bytes takes longer than {HANG:?}: {}",
                            input.len(),
                            keep(target, &input).display()
                        );
                        std::process::exit(1);
                    }
                }
            }
        });
        Watchdog { inputs: Some(sender), thread: Some(thread) }
    }

    fn begin(&self, input: &[u8]) {
        // The receiver only ends with this sender.
        let _ = self.inputs.as_ref().expect("it is there until it is dropped").send(input.to_vec());
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.inputs = None;
        let _ = self.thread.take().expect("it is joined once").join();
    }
}

/// Writes an input to a file for `make soak IN=libfuzzer INPUT=`, and returns its path.
pub fn keep(target: &str, input: &[u8]) -> PathBuf {
    let path =
        std::env::temp_dir().join(format!("needle-fuzz-{target}-{:08x}", crc32fast::hash(input)));
    // If the file cannot be written, there is still the message.
    let _ = std::fs::write(&path, input);
    path
}
