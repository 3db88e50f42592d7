//! `needle send --follow`: sends what is appended to files, also through rotation and restarts.
//!
//! A file is known by its content, so a log may be renamed, copied, truncated or compressed at any
//! time (`tracker`). Batches are written to the journal before they are sent, together with
//! the positions behind them. A run that was killed in between sends the same batches with the same
//! keys again, and the server stores them once. Many logs have a request at once, and each has at
//! most one (`follower`).

mod content;
mod documents;
mod followed_file;
mod follower;
mod in_process;
mod journal;
mod listing;
mod outbox;
mod position;
mod rotation;
mod sending;
mod successor;
mod tracker;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::ensure;
use indicatif::ProgressBar;
use jiff::Timestamp;

use super::super::client::Client;
use super::threads::RequestThreads;
use super::{SendCommand, queue};
use crate::exit::ExitStatus;
use crate::shutdown;
use crate::terminal::note;
use follower::{Follower, Limits};
pub(super) use in_process::run_in_process;
use journal::Journal;
use sending::BatchSender;

/// Time between two reads of the files, if they have nothing new.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time between two searches for new files.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);
/// After SIGTERM, a batch has this long to reach the server. Otherwise the next run sends it.
const STOP_WAIT_MAX: Duration = Duration::from_secs(3);

/// Follows files until a signal, or until `--timeout`.
pub(super) fn run(command: &SendCommand) -> anyhow::Result<ExitStatus> {
    let is_stdin = command.files.iter().any(|file| file.as_os_str() == "-");
    ensure!(
        !is_stdin && !command.files.is_empty(),
        "--follow needs files or folders; a pipe is always followed: leave out --follow"
    );
    let is_terminated = shutdown::watch_sigterm(STOP_WAIT_MAX)?;
    let is_interrupted = Arc::<AtomicBool>::default();
    if !shutdown::is_ctrl_c_ignored() {
        let flag = is_interrupted.clone();
        shutdown::on_ctrl_c(move || {
            flag.store(true, Ordering::Relaxed);
            std::thread::sleep(STOP_WAIT_MAX);
            shutdown::exit_interrupted();
        })?;
    }

    // During an outage, each rotated and each deleted log stays open.
    crate::server::raise_descriptor_limit();
    let client = Client::new(&command.server)?;
    let journal = Journal::open(command.state.as_deref(), client.url())?;
    let positions = journal.path().display().to_string();
    let limits = Limits { open_max: open_files_max(), requests_max: queue::requests_max() };
    let mut follower = Follower::new(command, journal, limits, Timestamp::now())?;
    follower.search(Timestamp::now());
    if !command.quiet {
        note(&format!("{}; positions are in {positions}", follower.summary()));
    }

    let sender = Arc::new(BatchSender::new(command, &client, &ProgressBar::hidden()));
    let threads = RequestThreads::new();
    let is_set = |flag: &AtomicBool| flag.load(Ordering::Relaxed);
    let is_done = || client.is_overdue() || is_set(&is_terminated) || is_set(&is_interrupted);
    let outcome = follow(&mut follower, &sender, &threads, &is_done);
    if is_done() {
        follower.save_rest(Timestamp::now())?;
    }
    if is_set(&is_interrupted) {
        shutdown::exit_interrupted();
    }
    outcome?;

    // What is not stored before the process ends stays in the journal.
    loop {
        if !client.is_overdue() {
            start_requests(&mut follower, &sender, &threads);
        }
        if !follower.has_requests() {
            return Ok(ExitStatus::Found);
        }
        finish_requests(&mut follower, &threads, Duration::MAX)?;
    }
}

/// Sends what is appended until `is_done`.
fn follow(
    follower: &mut Follower<'_>,
    sender: &Arc<BatchSender>,
    threads: &Requests,
    is_done: &dyn Fn() -> bool,
) -> anyhow::Result<()> {
    let mut searched = Instant::now();
    let mut polled = Instant::now();
    while !is_done() {
        if searched.elapsed() >= SEARCH_INTERVAL {
            follower.search(Timestamp::now());
            searched = Instant::now();
        }
        if polled.elapsed() >= POLL_INTERVAL {
            follower.poll();
            polled = Instant::now();
        }
        follower.read(&Timestamp::now)?;
        start_requests(follower, sender, threads);

        // An answer ends the wait, because the next batch of its log can then be read.
        let until_poll = POLL_INTERVAL.saturating_sub(polled.elapsed());
        let timeout = if follower.can_read() { Duration::ZERO } else { until_poll };
        finish_requests(follower, threads, timeout)?;
    }
    Ok(())
}

type Requests = RequestThreads<anyhow::Result<()>>;

fn start_requests(follower: &mut Follower<'_>, sender: &Arc<BatchSender>, threads: &Requests) {
    while let Some((ticket, batch)) = follower.start() {
        let sender = sender.clone();
        threads.spawn(ticket, move || sender.send_until_stored(&batch));
    }
}

/// Waits so long for an answer, and notes all that have come.
fn finish_requests(
    follower: &mut Follower<'_>,
    threads: &Requests,
    timeout: Duration,
) -> anyhow::Result<()> {
    let mut outcome = Ok(());
    for (ticket, sent) in threads.wait(timeout) {
        outcome = outcome.and(sent.and_then(|()| follower.finish(ticket)));
    }
    outcome
}

/// Returns how many logs are kept open. Others are opened when they have changed.
fn open_files_max() -> usize {
    const OPEN_MAX: u64 = 4096;
    (queue::spare_descriptors() / 2).min(OPEN_MAX) as usize
}

#[cfg(test)]
mod model_tests;
#[cfg(test)]
mod tests;
