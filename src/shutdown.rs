//! Waits for signals that stop the program, and limits the time of a shutdown.

use std::io;
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};

use crate::{exit, terminal};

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

/// Ends the process after `timeout`, unless it has ended by then. `failure` is the error that
/// caused the shutdown, if there is one.
///
/// A timeout in the runtime cannot do this. A runtime that is dropped waits for its blocking tasks
/// (<https://docs.rs/tokio/1/tokio/runtime/struct.Runtime.html#shutdown>), and a store for its
/// threads. Both may wait for a disk or a server that does not answer.
pub(crate) fn exit_after(timeout: Duration, failure: Option<&anyhow::Error>) {
    let failure = failure.map(|error| format!("{error:#}"));
    let timer = move || {
        std::thread::sleep(timeout);
        let seconds = timeout.as_secs_f64();
        tracing::warn!(
            "the shutdown was not complete after {seconds} s: acknowledged records are in the log \
             and are restored at the next start"
        );
        let Some(failure) = failure else { std::process::exit(0) };
        terminal::note(&failure);
        std::process::exit(exit::FAILURE.into());
    };
    if let Err(error) = std::thread::Builder::new().name("shutdown".to_owned()).spawn(timer) {
        tracing::warn!(%error, "the shutdown has no time limit");
    }
}
