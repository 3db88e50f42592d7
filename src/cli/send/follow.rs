//! `needle send --follow`: sends what is appended to files, also through rotation and restarts.
//!
//! A file is known by its content, so a log may be renamed, copied, truncated or compressed at any
//! time (`tracker`). Batches are written to the journal before they are sent, together with
//! the positions behind them. A run that was killed in between sends the same batches with the same
//! keys again, and the server stores them once.

mod content;
mod documents;
mod followed_file;
mod in_process;
mod journal;
mod listing;
mod outbox;
mod position;
mod rotation;
mod successor;
mod tracker;

use std::io::Cursor;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::ensure;
use indicatif::ProgressBar;
use jiff::Timestamp;

use super::super::client::Client;
use super::super::output::plural;
use super::detect::{self, DetectedFormat};
use super::input::{self, Input, Unreadable};
use super::upload::Uploader;
use super::{Batch, LineBody, SendCommand, Sink, otlp, protobuf, read_from};
use crate::exit::{ExitStatus, TimedOut};
use crate::terminal::note;
pub(super) use in_process::run_in_process;
use journal::Journal;
use outbox::{BatchKind, Outbox, PendingBatch};
use tracker::Tracker;

/// Time between two reads of the files, if they have nothing new.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time between two searches for new files.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);
/// Time after which a batch is tried again that the server did not take.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// After SIGTERM, a batch has this long to reach the server. Otherwise the next run sends it.
const STOP_WAIT_MAX: Duration = Duration::from_secs(3);

/// Follows files until a signal, or until `--timeout`.
pub(super) fn run(command: &SendCommand) -> anyhow::Result<ExitStatus> {
    let is_stdin = command.files.iter().any(|file| file.as_os_str() == "-");
    ensure!(
        !is_stdin && !command.files.is_empty(),
        "--follow needs files or folders; a pipe is always followed: leave out --follow"
    );
    let is_terminated = crate::shutdown::watch_sigterm(STOP_WAIT_MAX)?;
    let client = Client::new(&command.server)?;
    let progress = ProgressBar::hidden();
    let mut uploader = Uploader::new(&client, &progress, command);
    let mut has_delivered = false;
    let mut send = |batch: &PendingBatch| loop {
        match upload(command, batch, &mut uploader) {
            Ok(()) => {
                has_delivered = true;
                break Ok(());
            }
            Err(error) if error.is::<Unreadable>() => {
                note(&format!("{error:#}"));
                break Ok(());
            }
            Err(error) if !has_delivered || error.is::<TimedOut>() => break Err(error),
            Err(error) => {
                note(&format!("{error:#}; trying again in {} s", RETRY_INTERVAL.as_secs()));
                std::thread::sleep(RETRY_INTERVAL);
            }
        }
    };
    let journal = Journal::open(command.state.as_deref(), client.url())?;
    let positions = journal.path().display().to_string();
    let mut follower = Follower::new(command, journal, open_files_max(), Timestamp::now())?;
    follower.search(Timestamp::now());
    if !command.quiet {
        note(&format!("{}; positions are in {positions}", follower.summary()));
    }
    follower.run(&|| client.is_overdue() || is_terminated.load(Ordering::Relaxed), &mut send)?;
    Ok(ExitStatus::Found)
}

/// How many logs are kept open. Others are opened when they have changed.
fn open_files_max() -> usize {
    /// For the standard streams, the journal, connections and the search.
    const RESERVED: u64 = 16;
    const OPEN_MAX: u64 = 4096;
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    (limit.unwrap_or(u64::MAX).saturating_sub(RESERVED) / 2).min(OPEN_MAX) as usize
}

/// Returns when the server has stored a batch.
type SendBatch<'s> = dyn FnMut(&PendingBatch) -> anyhow::Result<()> + 's;

struct Follower<'a> {
    tracker: Tracker<'a>,
    journal: Option<Journal>,
    outbox: Outbox,
}

impl<'a> Follower<'a> {
    /// Continues where the last run stopped.
    fn new(
        command: &'a SendCommand,
        mut journal: Journal,
        open_max: usize,
        now: Timestamp,
    ) -> anyhow::Result<Follower<'a>> {
        let mut state = journal.read()?;
        let outbox = Outbox::of(std::mem::take(&mut state.batches));
        let tracker = Tracker::new(command, state, journal.files(), open_max, now);
        Ok(Follower { tracker, journal: Some(journal), outbox })
    }

    fn summary(&self) -> String {
        const NAMED_MAX: usize = 5;
        let (followed, skipped) = self.tracker.sent_and_skipped();
        let names = skipped.iter().take(NAMED_MAX).map(|path| path.display().to_string());
        let names = names.collect::<Vec<_>>().join(", ");
        let archives = match skipped.len() {
            0 => String::new(),
            count => format!(
                ", not {} (`needle send` imports them): {names}{}",
                plural(count as u64, "older file"),
                if count > NAMED_MAX { " and others" } else { "" }
            ),
        };
        format!("following {}{archives}", plural(followed, "file"))
    }

    /// Sends what is appended, until `is_done`.
    fn run(&mut self, is_done: &dyn Fn() -> bool, send: &mut SendBatch<'_>) -> anyhow::Result<()> {
        let mut searched = Instant::now();
        while !is_done() {
            if !self.send_new(&Timestamp::now, send)? {
                std::thread::sleep(POLL_INTERVAL);
            }
            if searched.elapsed() >= SEARCH_INTERVAL {
                self.search(Timestamp::now());
                searched = Instant::now();
            }
        }
        Ok(())
    }

    /// Finds new, renamed and changed files.
    fn search(&mut self, now: Timestamp) {
        self.tracker.search(now, &mut self.outbox);
    }

    /// Reads up to a batch of each file and sends it. Returns whether a file has more.
    fn send_new(
        &mut self,
        clock: &dyn Fn() -> Timestamp,
        send: &mut SendBatch<'_>,
    ) -> anyhow::Result<bool> {
        let mut has_more = false;
        for index in 0..self.tracker.len() {
            has_more |= self.tracker.read(index, clock(), &mut self.outbox);
            if self.outbox.is_full() {
                self.commit(send)?;
            }
        }
        self.commit(send)?;
        Ok(has_more)
    }

    fn commit(&mut self, send: &mut SendBatch<'_>) -> anyhow::Result<()> {
        let (notes, batches) = self.outbox.take();
        notes.iter().for_each(|text| note(text));
        let Some(journal) = &mut self.journal else { return batches.iter().try_for_each(send) };
        journal.save(self.tracker.arguments(), self.tracker.positions(), &batches)?;
        for batch in &batches {
            send(batch)?;
            journal.mark_sent(&batch.id)?;
        }
        Ok(())
    }
}

/// Sends a batch as an import would. Each attempt has the same keys.
fn upload(
    command: &SendCommand,
    batch: &PendingBatch,
    uploader: &mut Uploader<'_>,
) -> anyhow::Result<()> {
    let input = batch.log.input();
    uploader.begin_with_id(&input, &batch.id);
    read(command, &input, batch, uploader)
}

fn read(
    command: &SendCommand,
    input: &Input,
    batch: &PendingBatch,
    sink: &mut dyn Sink,
) -> anyhow::Result<()> {
    let PendingBatch { first_line, head_lines, is_one_line, .. } = *batch;
    let lines = batch.body.clone();
    let body = LineBody { lines, first_line, is_one_line, ..LineBody::default() };
    match batch.kind {
        BatchKind::Lines => sink.batch(Batch { head_lines, ..Batch::of_lines(body) }),
        BatchKind::OtlpJson => otlp::send(body, sink),
        BatchKind::Documents => read_from(command, input, Box::new(Cursor::new(body.lines)), sink),
        BatchKind::Messages => {
            let name = input.name();
            let mut reader = input::decompressed(Box::new(Cursor::new(body.lines)))
                .map_err(|error| Unreadable::new(&name, error))?;
            match detect::format(command, input, &mut reader)?.0 {
                DetectedFormat::OtlpProtobuf => protobuf::read(&name, &mut reader, sink),
                _ => otlp::read(&name, &mut reader, first_line, sink),
            }
        }
    }
}

#[cfg(test)]
mod model_tests;
#[cfg(test)]
mod tests;
