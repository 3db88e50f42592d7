//! Sends the batches of an import, several at once, and reports on them in the order of the inputs.
//!
//! The answers come in any order. So each message for the user waits until the server has answered
//! all batches before it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use needle_ingest::TextNotice;

use super::super::client::{Client, Parameters};
use super::delivery::Delivery;
use super::input::Input;
use super::order::RecordTimes;
use super::queue::{self, Queue, Ticket};
use super::sender::{Report, Sender};
use super::tally::Tally;
use super::threads::RequestThreads;
use super::{BATCH_BYTES, Batch, SendCommand, Sink};
use crate::terminal::note;

/// A server on a local disk answers sooner.
const SLOW_ANSWER: Duration = Duration::from_millis(75);
/// The import reads no further while so many reports wait for an earlier one.
const WAITING_MAX: usize = 1024;

/// Sends batches and counts what became of them.
pub(super) struct Uploader<'a> {
    delivery: Arc<Delivery>,
    command: Arc<SendCommand>,
    progress: &'a ProgressBar,
    /// The input that is being read.
    current: Option<Current>,
    queue: Queue<Arc<Request>>,
    threads: RequestThreads<Outcome>,
    /// What is not printed and counted yet, the oldest first.
    waiting: VecDeque<Waiting>,
    /// Whether the last answer took so long that decoding a batch here costs less than waiting.
    /// `None` before the first answer.
    is_slow: Option<bool>,
    /// Whether a request has failed. Then no further one starts.
    has_failed: bool,
    /// The name of the input whose request has stopped the import.
    stopped_at: Option<String>,
    pub(super) tally: Tally,
}

struct Current {
    /// Counted from 0.
    number: u64,
    /// Each batch gets its key and its own sender from it.
    sender: Arc<Sender>,
    /// The number of its batches so far.
    batches: u64,
    /// Whether the next batch is read while the server has not answered.
    reads_ahead: bool,
}

struct Request {
    of_input: Arc<Sender>,
    batch: Batch,
    key: String,
}

struct Outcome {
    report: Report,
    /// The name of the input, and why its batch could not be sent.
    failure: Option<(String, anyhow::Error)>,
    took: Duration,
}

/// A batch or a message.
struct Waiting {
    ticket: Option<Ticket>,
    outcome: Option<Outcome>,
}

impl<'a> Uploader<'a> {
    /// Creates an uploader for a server.
    pub(super) fn new(
        client: &Client,
        progress: &'a ProgressBar,
        command: &SendCommand,
    ) -> Uploader<'a> {
        Uploader {
            delivery: Arc::new(Delivery::new(command, client.clone(), progress.clone())),
            command: Arc::new(command.clone()),
            progress,
            current: None,
            queue: Queue::new(queue::requests_max()),
            threads: RequestThreads::new(),
            waiting: VecDeque::new(),
            is_slow: None,
            has_failed: false,
            stopped_at: None,
            tally: Tally::default(),
        }
    }

    /// Makes `input` the source of the following batches.
    pub(super) fn begin(&mut self, input: &Input) -> anyhow::Result<()> {
        // Nobody takes the answers while the reader waits for a pipe. The server of this process
        // answers at once.
        let reads_ahead = input.is_file() && !self.command.is_in_process;
        if !reads_ahead {
            self.finish()?;
        }

        // The same batch of the same file is the same, also in another run; what comes through a
        // pipe never is.
        let origin = match &input.resolved {
            Some(path) => path.as_os_str().as_encoded_bytes().to_vec(),
            None => uuid::Uuid::new_v4().as_bytes().to_vec(),
        };
        let sender = Sender::new(&self.delivery, &self.command, input, &origin);
        let number = self.current.as_ref().map_or(0, |earlier| earlier.number + 1);
        self.current = Some(Current { number, sender: Arc::new(sender), batches: 0, reads_ahead });
        Ok(())
    }

    /// Prints a message behind those about the batches so far.
    pub(super) fn say(&mut self, text: String) {
        self.add_report(Report { notes: vec![text], ..Report::default() });
    }

    /// Waits for the answers to all batches.
    pub(super) fn finish(&mut self) -> anyhow::Result<()> {
        self.wait_while(|_| true)
    }

    /// Says what was sent before an error.
    pub(super) fn so_far(&self) -> String {
        let current = self.current.as_ref().map(|current| current.sender.name.as_str());
        self.tally.so_far(self.stopped_at.as_deref().or(current).unwrap_or_default())
    }

    fn current(&mut self) -> &mut Current {
        self.current.as_mut().expect("an input begins before it is read")
    }

    /// Sends batches while `must_wait` is true. After a failure it waits for all requests that have
    /// started, because the server may store their records.
    fn wait_while(&mut self, must_wait: impl Fn(&Self) -> bool) -> anyhow::Result<()> {
        self.advance(Duration::ZERO);
        while self.queue.has_requests() && (self.has_failed || must_wait(self)) {
            self.advance(Duration::MAX);
        }
        if self.has_failed { self.stop() } else { Ok(()) }
    }

    /// Waits up to `timeout` for answers, and starts the requests that have waited for them.
    fn advance(&mut self, timeout: Duration) {
        for (ticket, outcome) in self.threads.wait(timeout) {
            self.queue.finish(ticket);
            self.take(ticket, outcome);
        }
        while !self.has_failed
            && let Some((ticket, request)) = self.queue.start()
        {
            self.threads.spawn(ticket, move || request.send());
        }
        self.print_ready();
    }

    /// Keeps the outcome of a request until its turn.
    fn take(&mut self, ticket: Ticket, outcome: Outcome) {
        self.is_slow = Some(outcome.took >= SLOW_ANSWER);
        self.has_failed |= outcome.failure.is_some();

        // The bar may show why a request has waited.
        let name = self.current().sender.name.clone();
        self.progress.set_message(name);

        let waiting = self.waiting.iter_mut().find(|waiting| waiting.ticket == Some(ticket));
        waiting.expect("each batch waits for its answer").outcome = Some(outcome);
    }

    /// Puts a report behind the batches so far. Nothing behind a failure is printed.
    fn add_report(&mut self, report: Report) {
        if self.has_failed {
            return;
        }
        let outcome = Outcome { report, failure: None, took: Duration::ZERO };
        self.waiting.push_back(Waiting { ticket: None, outcome: Some(outcome) });
        self.print_ready();
    }

    /// Prints and counts the reports before the first batch that has no answer or has failed.
    fn print_ready(&mut self) {
        let is_ready =
            |it: &mut Waiting| it.outcome.as_ref().is_some_and(|it| it.failure.is_none());
        while let Some(Waiting { outcome: Some(outcome), .. }) = self.waiting.pop_front_if(is_ready)
        {
            self.print(outcome.report);
        }
    }

    fn print(&mut self, report: Report) {
        for text in &report.notes {
            self.progress.suspend(|| note(text));
        }
        self.tally.add(report.tally);
    }

    /// Returns the first failure, and counts all batches that the server has answered. It prints
    /// nothing about those behind the failure, because timing decides which of them were sent.
    fn stop(&mut self) -> anyhow::Result<()> {
        let mut stopped = Ok(());
        for Waiting { outcome, .. } in std::mem::take(&mut self.waiting) {
            let Some(Outcome { report, failure, .. }) = outcome else { continue };
            if stopped.is_err() {
                self.tally.add(report.tally);
                continue;
            }
            self.print(report);
            if let Some((name, error)) = failure {
                self.stopped_at = Some(name);
                stopped = Err(error);
            }
        }
        stopped
    }

    /// Returns the times of a batch, if it is worth decoding to overlap with others of its file.
    fn times_of(&mut self, batch: &Batch) -> anyhow::Result<Option<RecordTimes>> {
        let file = self.current().number;
        let is_alone = !self.queue.has_file(file) && batch.body.len() < BATCH_BYTES / 2;
        if is_alone {
            return Ok(None);
        }

        // The first answer shows how slow the server is.
        self.wait_while(|uploader| uploader.is_slow.is_none())?;
        if self.is_slow != Some(true) {
            return Ok(None);
        }
        Ok(RecordTimes::of(batch, &self.current().sender.parameters))
    }
}

impl Sink for Uploader<'_> {
    fn batch(&mut self, batch: Batch) -> anyhow::Result<()> {
        let reads_ahead = self.current().reads_ahead;
        let times = if reads_ahead { self.times_of(&batch)? } else { None };

        let current = self.current();
        current.batches += 1;
        let input = current.number;
        let body_bytes = batch.body.len();
        let key = current.sender.key(current.batches, &batch);
        let request = Arc::new(Request { of_input: current.sender.clone(), batch, key });
        let ticket = self.queue.push(input, request, body_bytes, times);
        self.waiting.push_back(Waiting { ticket: Some(ticket), outcome: None });

        if !reads_ahead {
            return self.finish();
        }
        self.wait_while(|it| it.queue.is_full() || it.waiting.len() >= WAITING_MAX)
    }

    fn describe(&mut self, parameters: Parameters) {
        let sender = Arc::get_mut(&mut self.current().sender);
        sender.expect("no batch has the sender yet").describe(parameters);
    }

    fn reject(&mut self, line: u64, reason: &str) {
        let mut report = Report::default();
        report.reject(&self.current().sender.name, line, reason);
        self.add_report(report);

        // A file may have millions of such lines. The next batch, or the end, returns a failure.
        while self.waiting.len() >= WAITING_MAX && self.queue.has_requests() {
            self.advance(Duration::MAX);
        }
    }

    fn notice(&mut self, file: &str, notice: TextNotice) {
        self.tally.add_text_notice(file, notice);
    }
}

impl Request {
    fn send(&self) -> Outcome {
        let began = Instant::now();
        let mut sender = self.of_input.for_batch(&self.key);
        let sent = sender.send(&self.batch, self.key.clone());
        let failure = sent.err().map(|error| (sender.name, error));
        Outcome { report: sender.report, failure, took: began.elapsed() }
    }
}
