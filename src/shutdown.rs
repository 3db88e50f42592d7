//! Waits for signals that stop the program, and limits the time of a shutdown.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};

use crate::{exit, missing_input, temporary_folder, terminal};

/// How long the last warning may delay the exit. A write to a full pipe blocks until its reader
/// reads (pipe(7)).
const WARNING_WAIT_MAX: Duration = Duration::from_millis(500);

/// The signals that stop the program. They are registered before anything is served, so none is
/// missed.
pub(crate) struct Signals {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
}

impl Signals {
    /// Registers SIGINT (Ctrl-C) and SIGTERM.
    pub(crate) fn listen() -> io::Result<Signals> {
        Ok(Signals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for a signal and returns its name.
    pub(crate) async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }
}

/// Whether a command handles Ctrl-C itself.
static IS_CTRL_C_HANDLED: AtomicBool = AtomicBool::new(false);

/// Keeps [`remove_folder_at_signal`] from ending the process at Ctrl-C.
pub(crate) fn take_over_ctrl_c() {
    IS_CTRL_C_HANDLED.store(true, Ordering::Relaxed);
}

/// Calls `handle` for each Ctrl-C, on a thread of its own.
pub(crate) fn on_ctrl_c(handle: impl Fn() + Send + 'static) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut interrupts = runtime.block_on(async { signal(SignalKind::interrupt()) })?;
    take_over_ctrl_c();
    let watch = move || {
        while runtime.block_on(interrupts.recv()).is_some() {
            handle();
        }
    };
    std::thread::Builder::new().name("ctrl-c".to_owned()).spawn(watch).map(drop)
}

/// Removes the temporary folder at a signal that would end the process, and exits. `exit_code` gets
/// the code that a shell reports for the signal. It needs a runtime.
pub(crate) fn remove_folder_at_signal(exit_code: fn(i32) -> i32) -> io::Result<()> {
    // With a handler, a write beyond `ulimit -f` fails and does not end the process (setrlimit(2)).
    drop(signal(SignalKind::from_raw(rustix::process::Signal::XFSZ.as_raw()))?);

    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
        if kind == SignalKind::hangup() && is_ignored(kind) {
            continue;
        }
        let mut signals = signal(kind)?;
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                if kind != SignalKind::interrupt() || !IS_CTRL_C_HANDLED.load(Ordering::Relaxed) {
                    temporary_folder::remove_and_exit(exit_code(128 + kind.as_raw_value()));
                }
            }
        });
    }
    Ok(())
}

/// Whether a signal is ignored, as SIGHUP is under `nohup`. Only Linux tells (proc_pid_status(5)).
fn is_ignored(kind: SignalKind) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (kind.as_raw_value() - 1) & 1 == 1)
}

/// Ends a command that follows at Ctrl-C.
pub(crate) fn exit_at_ctrl_c() -> io::Result<()> {
    on_ctrl_c(|| exit_interrupted())
}

/// Exits with 128 + SIGINT like a shell, unless the command lacks input.
pub(crate) fn exit_interrupted() -> ! {
    // The printing thread holds this lock while it writes whole lines.
    let _stdout = io::stdout().lock();
    temporary_folder::remove_and_exit(missing_input::exit_code(130))
}

/// Whether Ctrl-C is ignored, as it is in a background job of a script.
pub(crate) fn is_ctrl_c_ignored() -> bool {
    is_ignored(SignalKind::interrupt())
}

/// Returns a flag that SIGTERM sets. The process exits at the latest so long afterwards.
/// Without a handler, process 1 of a container ignores the signal (pid_namespaces(7)).
pub(crate) fn watch_sigterm(wait_max: Duration) -> io::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let mut terminate = runtime.block_on(async { signal(SignalKind::terminate()) })?;
    let is_terminated = Arc::<AtomicBool>::default();
    let flag = is_terminated.clone();
    std::thread::Builder::new().name("sigterm".to_owned()).spawn(move || {
        runtime.block_on(terminate.recv());
        flag.store(true, Ordering::Relaxed);
        std::thread::sleep(wait_max);
        std::process::exit(missing_input::exit_code(0));
    })?;
    Ok(is_terminated)
}

/// Ends the process after `timeout`, unless it has ended by then. `failure` is the error that
/// caused the shutdown, if there is one.
///
/// A timeout in the runtime cannot do this. A runtime that is dropped waits for its blocking tasks
/// (<https://docs.rs/tokio/1/tokio/runtime/struct.Runtime.html#shutdown>), and a store for its
/// threads. Both may wait for a disk or a server that does not answer.
pub(crate) fn exit_after(timeout: Duration, failure: Option<&anyhow::Error>) {
    let code = if failure.is_some() { exit::FAILURE.into() } else { 0 };
    let failure = failure.map(|error| format!("{error:#}"));
    run_after(timeout, move || {
        let seconds = timeout.as_secs_f64();
        tracing::warn!(
            "the shutdown was not complete after {seconds} s: acknowledged records are in the log \
             and are restored at the next start"
        );
        if let Some(failure) = failure {
            terminal::note(&failure);
        }
        std::process::exit(code);
    });
    run_after(timeout.saturating_add(WARNING_WAIT_MAX), move || std::process::exit(code));
}

/// Runs `action` in a new thread after `delay`.
fn run_after(delay: Duration, action: impl FnOnce() + Send + 'static) {
    let started = std::thread::Builder::new().name("shutdown".to_owned()).spawn(move || {
        std::thread::sleep(delay);
        action();
    });
    if let Err(error) = started {
        tracing::warn!(%error, "the shutdown may exceed its time limit");
    }
}
