//! Sends the batches of an input, and counts what became of their records.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use indicatif::ProgressBar;
use needle_api::ImportAnswer;
use needle_ingest::TextNotice;
use serde::Deserialize;
use ureq::http::StatusCode;

use super::super::client::{Client, Parameters, Response};
use super::super::output::{commas, plural};
use super::super::response_reader::Received;
use super::delivery::{DELETED_HEADER, Delivery};
use super::input::Input;
use super::order::RecordTimes;
use super::{Batch, Format, SendCommand, Sink, Target, lines, parameters, protobuf};
use crate::terminal::note;

/// Requests of a file that wait for their answers at once. A cluster answers in a quarter second.
const IN_FLIGHT_MAX: usize = 8;
/// A server on a local disk answers sooner.
const SLOW_ANSWER: Duration = Duration::from_millis(75);

/// A batch, and what became of its request.
struct Answered {
    batch: Batch,
    response: anyhow::Result<Response>,
    took: Duration,
}

/// Sends batches and counts what became of them.
pub(super) struct Uploader<'a> {
    delivery: Arc<Delivery>,
    progress: &'a ProgressBar,
    command: &'a SendCommand,
    /// Of the lines of this input.
    parameters: Parameters,
    service: Option<String>,
    name: String,
    /// What batches of this input are told apart from others by.
    origin: blake3::Hasher,
    ordinal: u64,
    /// Whether the batches of this input need not wait for each other.
    may_overlap: bool,
    /// Whether the last answer took so long that decoding a batch here costs less than waiting.
    is_slow: bool,
    /// The oldest first.
    in_flight: VecDeque<(RecordTimes, JoinHandle<Answered>)>,
    /// What an older server assumed was said for this input.
    warned: bool,
    /// What the server had to assume, how often, and of which files.
    notices: BTreeMap<String, (u64, BTreeSet<String>)>,
    /// What was guessed or replaced in the text of which files.
    text_notices: Vec<(TextNotice, BTreeSet<String>)>,
    /// Repeated records that may have been deleted. They count as rejected.
    deleted: u64,
    files_with_deleted: BTreeSet<String>,
    /// Records taken.
    pub(super) accepted: u64,
    /// Those of them that the server had stored before.
    pub(super) repeats: u64,
    /// Accepted records that a drop rule has matched.
    pub(super) dropped: u64,
    /// Records refused, by the server or before.
    pub(super) rejected: u64,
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

impl<'a> Uploader<'a> {
    /// A delivery to a server.
    pub(super) fn new(
        client: &'a Client,
        progress: &'a ProgressBar,
        command: &'a SendCommand,
    ) -> Uploader<'a> {
        Uploader {
            delivery: Arc::new(Delivery::new(client.clone(), progress.clone())),
            progress,
            command,
            parameters: Vec::new(),
            service: None,
            name: String::new(),
            origin: blake3::Hasher::new(),
            ordinal: 0,
            may_overlap: false,
            is_slow: false,
            in_flight: VecDeque::new(),
            warned: false,
            notices: BTreeMap::new(),
            text_notices: Vec::new(),
            deleted: 0,
            files_with_deleted: BTreeSet::new(),
            accepted: 0,
            repeats: 0,
            dropped: 0,
            rejected: 0,
        }
    }

    /// What follows comes from `input`.
    pub(super) fn begin(&mut self, input: &Input) {
        self.service = self.command.service.clone().or_else(|| input.service.clone());
        self.parameters = parameters(self.command, input);
        self.name = input.name();
        self.ordinal = 0;
        self.warned = false;
        self.may_overlap = input.is_file() && !self.command.follow && !self.command.is_in_process;
        self.origin = blake3::Hasher::new();
        // The same batch of the same file is the same, also in another run; what comes through a
        // pipe never is.
        match &input.resolved {
            Some(path) => self.origin.update(path.as_os_str().as_encoded_bytes()),
            None => self.origin.update(uuid::Uuid::new_v4().as_bytes()),
        };
    }

    /// What follows comes from `input` and is one batch: sent again with the same id, it is the
    /// same.
    pub(super) fn begin_with_id(&mut self, input: &Input, id: &str) {
        self.begin(input);
        self.origin = blake3::Hasher::new();
        self.origin.update(id.as_bytes());
    }

    /// What was sent before an error.
    pub(super) fn so_far(&self) -> String {
        let rejected = if self.rejected > 0 {
            format!(", {} rejected", commas(self.rejected))
        } else {
            String::new()
        };
        format!(
            "{}: stopped with {} accepted{rejected}; sent again within 15 minutes, these are not \
                stored twice",
            self.name,
            plural(self.accepted, "record")
        )
    }

    /// What the server had to assume, a sentence each.
    pub(super) fn notices(&self) -> Vec<String> {
        let sentence = |notice: &str, count: u64, files: &BTreeSet<String>| {
            let whose = format!(" in {}", names(files));
            Some(match notice {
                "record_without_time" => {
                    let (have, stand) =
                        if count == 1 { ("has", "stands") } else { ("have", "stand") };
                    format!(
                        "{}{whose} {have} no time and {stand} at the time of the import",
                        plural(count, "record")
                    )
                }
                "time_without_zone" => {
                    format!(
                        "{}{whose} without a time zone read as UTC (change with --timezone)",
                        plural(count, "timestamp")
                    )
                }
                _ => return None,
            })
        };
        self.notices
            .iter()
            .filter_map(|(notice, (count, files))| sentence(notice, *count, files))
            .collect()
    }

    /// Whether some records stand at the time of the import.
    pub(super) fn has_records_without_time(&self) -> bool {
        self.notices.contains_key("record_without_time")
    }

    /// What was guessed or replaced in the text of the files, a sentence each.
    pub(super) fn text_notices(&self) -> Vec<String> {
        let notices = self.text_notices.iter();
        notices.map(|(notice, files)| lines::sentence(*notice, &names(files))).collect()
    }

    /// Says why repeated records were not stored after a deletion, and how to store them.
    pub(super) fn deletion_notice(&self) -> Option<String> {
        (self.deleted > 0).then(|| {
            format!(
                "{}: {} may be missing: the server has stored them before and skips them now, but \
                 records of their service and time were deleted since. Check with `needle grep`. \
                 --resend-deleted stores them again, and doubles those that still exist",
                names(&self.files_with_deleted),
                plural(self.deleted, "record")
            )
        })
    }

    /// Waits for the answers to all batches. After an error it still counts the others.
    pub(super) fn finish(&mut self) -> anyhow::Result<()> {
        let mut finished = Ok(());
        while !self.in_flight.is_empty() {
            finished = finished.and(self.finish_oldest());
        }
        finished
    }

    fn finish_oldest(&mut self) -> anyhow::Result<()> {
        let Some((_, oldest)) = self.in_flight.pop_front() else { return Ok(()) };
        self.answered(oldest.join().unwrap_or_else(|panic| resume_unwind(panic)))
    }

    /// The call that sends a batch.
    fn request(&mut self, batch: Batch) -> impl FnOnce() -> Answered + Send + use<> {
        let (key, delivery) = (self.key(&batch), self.delivery.clone());
        let parameters = self.parameters.clone();
        let resends_deleted = self.command.resend_deleted;
        move || {
            let began = Instant::now();
            let response = match resends_deleted {
                true => delivery.send_replacing_deleted(&batch, &parameters, key),
                false => delivery.send(&batch, &parameters, key),
            };
            Answered { batch, response, took: began.elapsed() }
        }
    }

    fn deliver(&mut self, batch: Batch) -> anyhow::Result<()> {
        let request = self.request(batch);
        self.answered(request())
    }

    /// Stands for the batch: equal for every attempt, different for every other batch.
    fn key(&mut self, batch: &Batch) -> String {
        self.ordinal += 1;
        let mut hasher = self.origin.clone();
        hasher.update(&self.ordinal.to_le_bytes());
        hasher.update(self.service.as_deref().unwrap_or_default().as_bytes());
        hasher.update(self.command.timezone.as_deref().unwrap_or_default().as_bytes());
        if self.command.format == Format::Raw {
            hasher.update(b"\0raw");
        }
        hasher.update(&batch.body);
        hasher.finalize().to_hex()[..32].to_owned()
    }

    fn taken(&mut self, batch: &Batch, mut response: Response) -> anyhow::Result<()> {
        // The route for lines has these numbers in its body.
        let header = |name: &str| response.headers().get(name)?.to_str().ok()?.parse().ok();
        self.repeats += header("needle-repeats").unwrap_or(0);
        self.dropped += header("needle-dropped").unwrap_or(0);
        // A follower repeats a batch only as a retry, like any shipper.
        let deleted = header(DELETED_HEADER).filter(|_| !self.command.follow);
        match batch.target {
            Target::Lines => {
                let answer: Received<ImportAnswer> =
                    self.delivery.client.parse("/api/v1/logs", response)?;
                self.accepted += answer.accepted as u64;
                self.repeats += answer.repeats.unwrap_or(0) as u64;
                self.dropped += answer.dropped.unwrap_or(0) as u64;
                // An older server says it in words.
                if let Some(warning) = answer.warning.as_ref().filter(|_| {
                    answer.notices.is_none()
                        && !self.command.quiet
                        && !std::mem::replace(&mut self.warned, true)
                }) {
                    let text =
                        format!("{}: from line {} on: {warning}", self.name, batch.first_line);
                    self.progress.suspend(|| note(&text));
                }
                // `send --follow` prints no summary.
                let has_summary = !self.command.follow || self.command.is_in_process;
                for (notice, count) in answer.notices.iter().flatten().filter(|_| has_summary) {
                    let (counted, files) = self.notices.entry(notice.clone()).or_default();
                    *counted += count;
                    files.insert(self.name.clone());
                }
                for rejected in &answer.rejected {
                    self.reject(batch.line_in_file(rejected.line as u64), &rejected.reason);
                }
                self.rejected += answer.rejected_more.unwrap_or(0) as u64;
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
            self.reject_deleted(deleted);
        }
        Ok(())
    }

    /// Counts repeats as rejected, because the server may no longer have them.
    fn reject_deleted(&mut self, records: u64) {
        self.accepted = self.accepted.saturating_sub(records);
        self.repeats = self.repeats.saturating_sub(records);
        self.rejected += records;
        self.deleted += records;
        self.files_with_deleted.insert(self.name.clone());
    }

    fn otlp_taken(&mut self, batch: &Batch, rejected: u64, message: &str) {
        self.accepted += batch.records.saturating_sub(rejected);
        self.rejected += rejected;
        if rejected > 0 {
            let text = format!(
                "{}: from {} {} on: {} rejected: {message}",
                self.name,
                batch.target.unit(),
                batch.first_line,
                plural(rejected, "record")
            );
            self.progress.suspend(|| note(&text));
        }
    }
}

impl Uploader<'_> {
    fn answered(&mut self, Answered { batch, response, took }: Answered) -> anyhow::Result<()> {
        let response = response?;
        self.is_slow = took >= SLOW_ANSWER;
        let status = response.status();
        if status.is_success() {
            self.taken(&batch, response)?;
            self.progress.set_message(self.name.clone());
            return Ok(());
        }
        // What one resource is refused for says nothing about the others, and a batch that is too
        // large may have only one large line.
        let may_be_in_part = status == StatusCode::PAYLOAD_TOO_LARGE
            || status == StatusCode::BAD_REQUEST && batch.target != Target::Lines;
        if let Some(halves) = may_be_in_part.then(|| batch.halves()).flatten() {
            drop(batch);
            return halves.into_iter().try_for_each(|half| self.deliver(half));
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
            self.rejected += records - 1;
            let which = match records {
                1 => String::new(),
                _ => format!("{} from here on ", plural(records, "record")),
            };
            self.reject(batch.first_line, &format!("{which}refused: {error:#}"));
            return Ok(());
        }
        bail!(error)
    }
}

impl Sink for Uploader<'_> {
    fn batch(&mut self, batch: Batch) -> anyhow::Result<()> {
        let may_overlap = self.may_overlap && self.is_slow;
        let times = may_overlap.then(|| RecordTimes::of(&batch, &self.parameters)).flatten();
        let Some(times) = times else {
            self.finish()?;
            return self.deliver(batch);
        };
        while self.in_flight.len() == IN_FLIGHT_MAX
            || !self.in_flight.iter().all(|(other, _)| times.are_apart_from(other))
        {
            self.finish_oldest()?;
        }
        let request = std::thread::spawn(self.request(batch));
        self.in_flight.push_back((times, request));
        Ok(())
    }

    fn reject(&mut self, line: u64, reason: &str) {
        self.rejected += 1;
        self.progress.suspend(|| note(&format!("{}:{line}: {reason}", self.name)));
    }

    fn notice(&mut self, file: &str, notice: TextNotice) {
        match self.text_notices.iter_mut().find(|(known, _)| *known == notice) {
            Some((_, files)) => files.extend([file.to_owned()]),
            None => self.text_notices.push((notice, BTreeSet::from([file.to_owned()]))),
        }
    }
}

/// The name of one file, or the number of several.
fn names(files: &BTreeSet<String>) -> String {
    match (files.first(), files.len()) {
        (Some(file), 1) => file.clone(),
        (_, files) => format!("{files} files"),
    }
}
