//! Sends batches of one input, one after the other, and reports what became of their records.
//!
//! A sender prints nothing, so several can run at once while the output keeps its order.

use std::sync::Arc;

use anyhow::{Context, bail};
use needle_api::ImportAnswer;
use needle_ingest::TextNotice;
use serde::Deserialize;
use ureq::http::StatusCode;

use super::super::client::{Parameters, Response};
use super::super::output::plural;
use super::super::response_reader::Received;
use super::delivery::{DELETED_HEADER, Delivery};
use super::input::Input;
use super::tally::Tally;
use super::{Batch, Format, SendCommand, Sink, Target, parameters, protobuf};

/// What became of some batches.
#[derive(Default)]
pub(super) struct Report {
    pub(super) tally: Tally,
    /// Messages for the user, such as the rejected lines.
    pub(super) notes: Vec<String>,
}

impl Report {
    /// Counts and names a line of a file that is not stored.
    pub(super) fn reject(&mut self, file: &str, line: u64, reason: &str) {
        self.tally.reject(1);
        self.notes.push(format!("{file}:{line}: {reason}"));
    }
}

/// Sends batches of one input.
pub(super) struct Sender {
    delivery: Arc<Delivery>,
    command: Arc<SendCommand>,
    /// Of the lines of this input.
    pub(super) parameters: Parameters,
    service: Option<String>,
    pub(super) name: String,
    /// What the keys of its batches are derived from.
    origin: Vec<u8>,
    /// The number of batches that it has got as a sink.
    ordinal: u64,
    pub(super) report: Report,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
struct OtlpAnswer {
    partial_success: Option<PartialSuccess>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
struct PartialSuccess {
    rejected_spans: Option<serde_json::Value>,
    rejected_log_records: Option<serde_json::Value>,
    error_message: String,
}

impl Sender {
    /// Creates a sender for an input. Two senders with the same `origin` give the same batches the
    /// same keys, so the server stores them once.
    pub(super) fn new(
        delivery: &Arc<Delivery>,
        command: &Arc<SendCommand>,
        input: &Input,
        origin: &[u8],
    ) -> Sender {
        Sender {
            delivery: delivery.clone(),
            command: command.clone(),
            parameters: parameters(command, input),
            service: command.service.clone().or_else(|| input.service.clone()),
            name: input.name(),
            origin: origin.to_owned(),
            ordinal: 0,
            report: Report::default(),
        }
    }

    /// Returns a sender for the batch with this key alone. The keys of its halves follow from that
    /// key, so they do not depend on the answers to other batches.
    pub(super) fn for_batch(&self, key: &str) -> Sender {
        Sender {
            delivery: self.delivery.clone(),
            command: self.command.clone(),
            parameters: self.parameters.clone(),
            service: self.service.clone(),
            name: self.name.clone(),
            origin: key.into(),
            ordinal: 0,
            report: Report::default(),
        }
    }

    /// Sends a batch until the server has taken or refused all its records.
    pub(super) fn send(&mut self, batch: &Batch, key: String) -> anyhow::Result<()> {
        let response = match self.command.resend_deleted {
            true => self.delivery.send_replacing_deleted(batch, &self.parameters, key)?,
            false => self.delivery.send(batch, &self.parameters, key)?,
        };
        let status = response.status();
        if status.is_success() {
            return self.taken(batch, response);
        }

        // needle refuses records in JSON or protobuf. Any other 400 is about the address, as that
        // of a port with TLS is, so `--follow` must not go past these lines.
        let content_type = response.headers().get("content-type");
        let is_of_route = content_type.is_some_and(|it| it.as_bytes().starts_with(b"application/"));
        if status == StatusCode::BAD_REQUEST && !is_of_route {
            return Err(self.delivery.client.refusal(response).1);
        }

        // What one resource is refused for says nothing about the others, and a batch that is too
        // large may have only one large line.
        let may_be_in_part = status == StatusCode::PAYLOAD_TOO_LARGE
            || status == StatusCode::BAD_REQUEST && batch.target != Target::Lines;
        if let Some(halves) = may_be_in_part.then(|| batch.halves()).flatten() {
            return halves.into_iter().try_for_each(|half| self.batch(half));
        }

        // OTLP does not retry 500, but a proxy may answer it during an outage.
        if status == StatusCode::INTERNAL_SERVER_ERROR {
            return Err(self.delivery.client.unavailable(response));
        }

        let (_, error) = self.delivery.client.refusal(response);
        // These speak about this batch; all else (no permission, no such route) speaks about every
        // one.
        if matches!(
            status,
            StatusCode::BAD_REQUEST
                | StatusCode::PAYLOAD_TOO_LARGE
                | StatusCode::UNPROCESSABLE_ENTITY
        ) {
            let lines = batch.body.split_inclusive(|byte| *byte == b'\n').count() as u64;
            let lines = lines.saturating_sub(batch.head_lines);
            let records = if batch.pieces.is_empty() { lines } else { batch.records }.max(1);
            // One of them is counted where it is named.
            self.report.tally.reject(records - 1);
            let which = match records {
                1 => String::new(),
                _ => format!("{} from here on ", plural(records, "record")),
            };
            self.reject(batch.first_line, &format!("{which}refused: {error:#}"));
            return Ok(());
        }
        bail!(error)
    }

    /// Returns the key of the batch with this number, counted from 1. It is equal for every
    /// attempt, and different for every other batch.
    pub(super) fn key(&self, ordinal: u64, batch: &Batch) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.origin);
        hasher.update(&ordinal.to_le_bytes());
        hasher.update(self.service.as_deref().unwrap_or_default().as_bytes());
        hasher.update(self.command.timezone.as_deref().unwrap_or_default().as_bytes());
        if self.command.format == Format::Raw {
            hasher.update(b"\0raw");
        }
        hasher.update(&batch.body);
        hasher.finalize().to_hex()[..32].to_owned()
    }

    /// Counts the records of a batch that the server has taken.
    fn taken(&mut self, batch: &Batch, mut response: Response) -> anyhow::Result<()> {
        // The route for lines has these numbers in its body.
        let header = |name: &str| response.headers().get(name)?.to_str().ok()?.parse().ok();
        self.report.tally.repeats += header("needle-repeats").unwrap_or(0);
        self.report.tally.dropped += header("needle-dropped").unwrap_or(0);
        // A follower repeats a batch only as a retry, like any shipper.
        let deleted = header(DELETED_HEADER).filter(|_| !self.command.follow);
        match batch.target {
            Target::Lines => {
                let answer: Received<ImportAnswer> =
                    self.delivery.client.parse("/api/v1/logs", response)?;
                self.report.tally.accepted += answer.accepted as u64;
                self.report.tally.repeats += answer.repeats.unwrap_or(0) as u64;
                self.report.tally.dropped += answer.dropped.unwrap_or(0) as u64;

                for (notice, count) in answer.notices.iter().flatten() {
                    self.report.tally.add_notice(&self.name, notice, *count);
                }

                for rejected in &answer.rejected {
                    self.reject(batch.line_in_file(rejected.line as u64), &rejected.reason);
                }
                self.report.tally.reject(answer.rejected_more.unwrap_or(0) as u64);
            }
            Target::OtlpJson(_) | Target::Zipkin | Target::Jaeger => {
                let answer: OtlpAnswer = self.delivery.client.parse("/v1", response)?;
                let partial = answer.partial_success.unwrap_or_default();
                let number = |value: &Option<serde_json::Value>| match value {
                    Some(serde_json::Value::Number(number)) => number.as_u64().unwrap_or(0),
                    Some(serde_json::Value::String(digits)) => digits.parse().unwrap_or(0),
                    _ => 0,
                };
                let rejected =
                    number(&partial.rejected_spans) + number(&partial.rejected_log_records);
                self.otlp_taken(batch, rejected, &partial.error_message);
            }
            Target::OtlpProtobuf(_) => {
                let bytes =
                    response.body_mut().read_to_vec().context("the answer cannot be read")?;
                let (rejected, message) = protobuf::partial_success(&bytes);
                self.otlp_taken(batch, rejected, &message);
            }
        }
        if let Some(deleted) = deleted {
            self.report.tally.reject_deleted(&self.name, deleted);
        }
        Ok(())
    }

    fn otlp_taken(&mut self, batch: &Batch, rejected: u64, message: &str) {
        self.report.tally.accepted += batch.records.saturating_sub(rejected);
        self.report.tally.reject(rejected);
        if rejected > 0 {
            let text = format!(
                "{}: from {} {} on: {} rejected: {message}",
                self.name,
                batch.target.unit(),
                batch.first_line,
                plural(rejected, "record")
            );
            self.report.notes.push(text);
        }
    }
}

impl Sink for Sender {
    fn batch(&mut self, batch: Batch) -> anyhow::Result<()> {
        self.ordinal += 1;
        self.send(&batch, self.key(self.ordinal, &batch))
    }

    fn describe(&mut self, parameters: Parameters) {
        self.parameters.extend(parameters);
    }

    fn reject(&mut self, line: u64, reason: &str) {
        self.report.reject(&self.name, line, reason);
    }

    fn notice(&mut self, file: &str, notice: TextNotice) {
        self.report.tally.add_text_notice(file, notice);
    }
}
