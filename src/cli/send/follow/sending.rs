//! Sends a batch of a followed file as an import would. Several threads may do that at once.

use std::io::Cursor;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use indicatif::ProgressBar;

use super::super::delivery::Delivery;
use super::super::detect::{self, DetectedFormat};
use super::super::input::{self, Input, Unreadable};
use super::super::learning::LearnedLogs;
use super::super::sender::Sender;
use super::super::tally::Tally;
use super::super::{Batch, LineBody, SendCommand, Sink, otlp, protobuf, read_from};
use super::outbox::{BatchKind, PendingBatch};
use crate::cli::client::{Client, Outage};
use crate::exit::TimedOut;
use crate::missing_input;
use crate::terminal::note;

/// Time after which a batch is tried again that the server did not take.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct BatchSender {
    command: Arc<SendCommand>,
    delivery: Arc<Delivery>,
    progress: ProgressBar,
    /// Whether the server has taken a batch of this run, so that its address and token are right.
    has_delivered: AtomicBool,
    learned: LearnedLogs,
}

impl BatchSender {
    pub(super) fn new(command: &SendCommand, client: &Client, bar: &ProgressBar) -> BatchSender {
        BatchSender {
            command: Arc::new(command.clone()),
            delivery: Arc::new(Delivery::new(command, client.clone(), bar.clone())),
            progress: bar.clone(),
            has_delivered: AtomicBool::new(false),
            learned: LearnedLogs::default(),
        }
    }

    /// Sends a batch through any outage. A refusal is final until the server has taken a batch.
    pub(super) fn send_until_stored(&self, batch: &PendingBatch) -> anyhow::Result<()> {
        loop {
            let Err(error) = self.send(batch) else { return Ok(()) };
            let may_pass = error.is::<Outage>() || self.has_delivered.load(Ordering::Relaxed);
            if !may_pass || error.is::<TimedOut>() {
                return Err(error);
            }
            self.delivery.note_retry(&error);
            self.delivery.client.pause(RETRY_INTERVAL)?;
        }
    }

    /// Sends a batch, and prints what is wrong with it. Each attempt has the same keys.
    pub(super) fn send(&self, batch: &PendingBatch) -> anyhow::Result<Tally> {
        let input = batch.log.input();
        let mut sender = Sender::new(&self.delivery, &self.command, &input, batch.id.as_bytes());
        if matches!(batch.kind, BatchKind::Lines) {
            sender.describe(self.learned.describe(&self.command, &input, &batch.body));
        }
        let sent = read(&self.command, &input, batch, &mut sender);

        let mut report = sender.report;
        let outcome = match sent {
            Ok(()) => {
                self.has_delivered.store(true, Ordering::Relaxed);
                Ok(report.tally)
            }
            Err(error) if error.is::<Unreadable>() => {
                missing_input::note_loss();
                report.notes.push(format!("{error:#}"));
                Ok(report.tally)
            }
            Err(error) => Err(error),
        };
        for text in &report.notes {
            self.progress.suspend(|| note(text));
        }
        outcome
    }
}

/// Passes the records of a batch to a sink.
pub(super) fn read(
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
